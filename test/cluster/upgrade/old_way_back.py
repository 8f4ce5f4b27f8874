"""Upgrades from 0.4.0 or a later release, and the way back to it. It is run as old_nodes.py is, with such a program."""

import re
from collections.abc import Callable

import process
import pytest
from client import wait_until
from cluster import Cluster, Maker
from documents import Writer, documents, wait_same
from old_data.make import TEN_YEARS_S, fill, use_every_feature, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, start_mixed
from old_protocol_11 import HINT, command, version, write_in_every_way
from process import BINARY
from releases import protocol_of
from test_old_data import check_declarations, check_keys, check_searches, undo_mistakes
from data.test_declarations import restore
from members.test_standby import add_standby, wait_copied
from recovery.test_forget import forget
from storage.test_scrub import SCRUBS, flip, newest, take_snapshot, wait_repaired, zero


def old_protocol() -> int:
    return protocol_of(OLD_BINARY)


@EITHER
def test_each_version_leads_and_sends_its_snapshot(make_cluster, founder, other):
    """Goal: every feature works under either leader, and a node of the other version has all of it from a snapshot.
    The nodes have the same state, and no write of a client that runs throughout is lost. The cluster has the old
    protocol version from its start, and the upgrade cannot be finished."""
    cluster, keyed, parts = start_mixed(make_cluster, founder, other, PATIENT), [], []
    a, _, c = cluster.nodes
    assert version(a) == old_protocol()
    with Writer(cluster.nodes) as writer:
        for part, leader, emptied in (("first", a, c), ("second", c, a)):
            cluster.make_leader(leader)
            refusal = command(leader, "upgrade", "--finish", status=1).stderr
            too_old = f"leader is too old for {protocol_of(BINARY)}"
            assert (too_old if leader.binary == OLD_BINARY else "(older version)") in refusal
            parts.append(use_every_feature(leader, part, keyed))
            for node in cluster.nodes:
                write_in_every_way(node)
            write_until_snapshot(leader, leader, leader.view()["applied"])
            assert emptied.stop() == 0
            emptied.wipe()
            emptied.start()
            cluster.wait_formed()
            assert emptied.logged("installed the leader's snapshot")
            check_searches(emptied, parts)
            check_keys(emptied, keyed)
            compare_states(leader)
            writer.wait_more()
    writer.check_kept(wait_same(cluster.nodes))

    assert version(c) == old_protocol() and "versions differ" in command(c, "status").stdout
    older = re.findall(rf"(\w+) has protocol version {old_protocol()}: upgrade it", command(c, "upgrade").stdout)
    assert sorted(older) == [node.name for node in cluster.nodes if node.binary == OLD_BINARY]


def replace_all(cluster, voters, binary):
    """Restarts one node after the other with that program, and returns the leader."""
    for node in cluster.nodes:
        assert node.stop() == 0
        node.binary = binary
        node.start().wait_ready()
        wait_until("all are in contact", lambda: all(m["up"] for m in cluster.wait_leader(voters).view()["members"]))
    return cluster.wait_leader(voters)


def token_names(node):
    return [entry["name"] for entry in node.get("/v1/tokens").json()["tokens"]]


def test_a_cluster_with_every_feature_goes_back(make_cluster, monkeypatch, tmp_path):
    """Goal: the old release has all that today's program wrote into snapshots, logs, histories and a backup. Its own
    commands restore that backup, and undo from that history."""
    cluster = make_cluster(3, [*PATIENT, *COMPACT])
    voters, standby = list(cluster.nodes), add_standby(cluster)
    of_old_nodes(cluster)
    for node in voters:
        node.start()
    writing, _ = cluster.wait_formed(voters)
    wait_copied(writing, standby.start())
    keyed = fill(writing, "first")
    writing = replace_all(cluster, voters, BINARY)
    forget(writing, "--yes")
    parts = [use_every_feature(writing, "first", keyed)]
    declared = writing.view()["applied"]
    for node in cluster.nodes:
        write_until_snapshot(writing, node, declared)
    keyed += fill(writing, "second")
    parts.append(use_every_feature(writing, "second", keyed))
    expected, tokens = wait_same(cluster.nodes), token_names(writing)
    command(writing, "backup", "--tokens", tmp_path / "backup", status=0)

    leader = replace_all(cluster, voters, OLD_BINARY)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the commands
    assert wait_same(cluster.nodes) == expected
    for node in cluster.nodes:
        assert node.about()["protocol_version"] == version(node) == old_protocol() and token_names(node) == tokens
        check_searches(node, parts)
    check_keys(leader, keyed)

    restored = of_old_nodes(make_cluster(1)).start().wait_leader()
    command(restored, "restore", tmp_path / "backup", status=0)
    assert {key: body for key, (body, _) in documents(restored).items()} == {k: b for k, (b, _) in expected.items()}
    for node in (leader, restored):
        assert token_names(node) == tokens
        assert TEN_YEARS_S - 3600 < int(node.get("/v1/collections/sessions/first").header("coracle-expires-in"))
        check_declarations(node, parts)

    undo_mistakes(writing, parts)
    compare_states(leader)
    wait_copied(leader, standby)
    wait_same(cluster.nodes)


def test_only_finishing_closes_the_way_back(make_cluster, tmp_path):
    """Goal: the backup of a new cluster raises no other cluster, and the old release restores it too. After `coracle
    upgrade --finish` that release refuses the directory without harming it, and cannot join."""
    source = make_cluster(1).start().wait_leader()
    parts = [use_every_feature(source, "first", [])]
    assert version(source) == protocol_of(BINARY)
    command(source, "backup", "--tokens", tmp_path / "backup", status=0)

    cluster = of_old_nodes(make_cluster(1)).start()
    cluster.wait_formed()
    for binary in (BINARY, OLD_BINARY, BINARY):
        node = replace_all(cluster, cluster.nodes, binary)
        assert restore(node, (tmp_path / "backup").read_bytes(), "?existing=replace").status == 200
        assert version(node) == old_protocol()
    assert HINT in command(node, "status").stdout
    told = command(node, "upgrade", "--finish", status=0).stdout
    assert f"finished: the cluster has protocol version {protocol_of(BINARY)}" in told

    assert node.stop() == 0
    node.binary = OLD_BINARY
    assert node.start_to_fail() == 1 and node.logged("cannot read. Upgrade this node")
    node.binary = BINARY
    node.start().wait_ready()
    check_searches(node, parts)
    standby = add_standby(cluster)
    standby.binary = OLD_BINARY
    standby.start().wait_logged("upgrade it")


def kill_leader_twice(cluster: Cluster, writer: Writer) -> None:
    """Each new leader takes writes before the killed one returns."""
    for _ in range(2):
        leader = cluster.wait_leader()
        leader.kill()
        writer.wait_more()
        leader.start()
        cluster.wait_formed()


@pytest.mark.elections
def test_elections_keep_the_way_back(make_cluster: Callable[..., Cluster]) -> None:
    """Goal: a new cluster with one old voter can go back, even after new nodes alone have elected leaders. No write is
    lost, also when the upgrade is finished in the middle of a term, and further elections follow."""
    cluster = make_cluster(3, COMPACT)
    founder, second, old = cluster.nodes
    old.binary = OLD_BINARY
    cluster.wait_leader([founder.start()])
    old.start()
    second.start()
    cluster.wait_formed()
    with Writer(cluster.nodes) as writer:
        writer.wait_more()
        restart_as(cluster, old, BINARY)
        kill_leader_twice(cluster, writer)
        for binary in (OLD_BINARY, BINARY):
            for node in cluster.nodes:
                restart_as(cluster, node, binary)
                writer.wait_more()
                assert version(node) == old_protocol()

        # A leader that has just been elected refuses until it knows each member's version.
        wait_until("the upgrade is finished", lambda: command(old, "upgrade", "--finish").returncode == 0)
        writer.wait_more()
        kill_leader_twice(cluster, writer)
    writer.check_kept(wait_same(cluster.nodes))
    assert [version(node) for node in cluster.nodes] == [protocol_of(BINARY)] * 3


def test_an_empty_and_a_recovered_cluster_go_back(make_cluster: Callable[..., Cluster]) -> None:
    """Goal: neither counts as a new cluster when today's program takes its first write."""
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    assert node.put("before", "{}").status == 201
    revision = node.view()["applied"]
    assert node.put("mistake", "{}").status == 201
    assert node.stop() == 0
    process.run(node.folder, "recover", node.data_dir, "--until", str(revision), "--yes", status=0)
    node.start().wait_ready()
    assert node.put("after", "{}").status == 201
    restart_as(cluster, node, OLD_BINARY)
    assert documents(node).keys() == {("items", "before"), ("items", "after")}


def test_a_repaired_directory_goes_back(make_cluster: Maker) -> None:
    """Goal: the old release reads a rewritten snapshot, an empty segment, and both rewritten meta files."""
    cluster = of_old_nodes(make_cluster(1))
    node = cluster.start().wait_leader()
    assert node.stop() == 0
    options, node.binary = node.options, BINARY
    node.options = [*options, *SCRUBS]
    take_snapshot(cluster, node.start().wait_ready())
    expected = documents(node)
    for pattern, harm in (("snapshot/0*", flip), ("log/0*", flip), ("meta-1", zero), ("meta-2", zero)):
        path = newest(node, pattern)
        harm(path)
        wait_repaired(node, path)
    assert node.stop() == 0
    node.options, node.binary = options, OLD_BINARY
    assert documents(node.start().wait_ready()) == expected
