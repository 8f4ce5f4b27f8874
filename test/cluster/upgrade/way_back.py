"""Goal: until the upgrade is finished, the last release reads the rare files too, and today's backups.
rolling_upgrade.py has the ordinary snapshots, logs and histories."""

import process
import pytest
from client import wait_until
from documents import documents, wait_same
from last_release import OLD_BINARY, restart_as, start_old_cluster, token_names
from old_data.make import declare_features, use_every_feature, use_protocol_17
from process import BINARY, run
from recovery.test_forget import erase_address, forget, grep, write_address
from recovery.test_undo_cost import OPTIONS as COMPACTS_OFTEN
from recovery.test_undo_cost import add_segments, kept
from related import command
from storage.test_lost_entries import lose_paid_order
from storage.test_scrub import SCRUBS, flip, newest, take_snapshot, wait_repaired, zero
from test_old_data import check_declarations, check_sums


@pytest.fixture
def cluster(make_cluster):
    """One node, which was upgraded from the last release."""
    cluster = make_cluster(1)
    restart_as(cluster, start_old_cluster(cluster), BINARY)
    return cluster


def test_a_repaired_directory(cluster):
    """It has a rewritten snapshot, an empty segment, and both meta files rewritten."""
    (node,) = cluster.nodes
    options, node.options = node.options, [*node.options, *SCRUBS]
    restart_as(cluster, node, BINARY)
    take_snapshot(cluster, node)
    expected = documents(node)
    for pattern, harm in (("snapshot/0*", flip), ("log/0*", flip), ("meta-1", zero), ("meta-2", zero)):
        path = newest(node, pattern)
        harm(path)
        wait_repaired(node, path)

    node.options = options
    restart_as(cluster, node, OLD_BINARY)
    assert documents(node) == expected


def test_an_empty_and_a_recovered_cluster(make_cluster):
    """Neither counts as a new cluster when today's program takes its first write."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.binary = OLD_BINARY
    cluster.start().wait_formed()
    restart_as(cluster, node, BINARY)
    assert node.put("before", "{}").status == 201
    revision = node.view()["applied"]
    assert node.put("mistake", "{}").status == 201

    assert node.stop() == 0
    run(node.folder, "recover", node.data_dir, "--until", revision, "--yes", status=0)
    assert node.start().wait_ready().put("after", "{}").status == 201
    restart_as(cluster, node, OLD_BINARY)
    assert documents(node).keys() == {("items", "before"), ("items", "after")}


def test_a_directory_after_a_forget(cluster):
    (node,) = cluster.nodes
    write_address(node)
    erase_address(node)
    forget(node, "--yes")
    expected = documents(node)

    restart_as(cluster, node, OLD_BINARY)
    assert documents(node) == expected and grep(node) == []


def test_a_history_with_summaries(cluster, monkeypatch):
    """The last release neither takes them for damage, nor for a copy of forgotten documents."""
    (node,) = cluster.nodes
    node.options = [*node.options, *COMPACTS_OFTEN]
    restart_as(cluster, node, BINARY)
    write_address(node)
    add_segments(node, 1)
    erase_address(node)

    restart_as(cluster, node, OLD_BINARY)
    assert kept(node, "summary-*")
    with monkeypatch.context() as old_commands:
        old_commands.setattr(process, "BINARY", OLD_BINARY)
        forget(node, "--yes")
    assert grep(node) == [] and not kept(node, "*.log")

    restart_as(cluster, node, BINARY)
    wait_until("the summaries are gone too", lambda: not kept(node, "summary-*"))


@pytest.mark.elections
def test_a_directory_with_a_lost_entry(make_cluster):
    """The old release reads the file that today's start has installed, waits too, and catches up."""
    trio = make_cluster(3)
    start_old_cluster(trio)
    for node in trio.nodes:
        restart_as(trio, node, BINARY)

    holder, loser, behind, _ = lose_paid_order(trio)
    loser.start().wait_logged("cannot become leader until then")
    assert loser.stop() == 0
    for node in trio.nodes:
        node.binary = OLD_BINARY
    behind.start()
    loser.start().wait_logged("cannot become leader until then")
    holder.start()
    loser.wait_logged("has recovered all log entries")
    assert ("items", "paid") in wait_same(trio.nodes)


def test_a_backup(cluster, make_cluster, monkeypatch, tmp_path):
    (node,) = cluster.nodes
    parts = []
    for part in ("first", "second"):
        declare_features(node, "repaired", part)
        use_protocol_17(node, part, [])
        parts.append(use_every_feature(node, part, []))
    command(node, "backup", "--tokens", tmp_path / "backup")

    restored = start_old_cluster(make_cluster(1))
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the command
    command(restored, "restore", tmp_path / "backup", "--existing=replace", "--tokens")
    saved, found = ({key: body for key, (body, _) in documents(each).items()} for each in (node, restored))
    assert found == saved and token_names(restored) == token_names(node)
    check_declarations(restored, parts)
    check_sums(restored)
