"""The commands for documents, locks and backups at nodes of 0.1.0-build3. It is run as old_nodes.py is, with that
program."""

# pytest finds the imported tests and fixtures.
# flake8: noqa: F401

import itertools
import json
import subprocess

import pytest
from client import wait_until
from cluster import Maker
from documents import put_until_accepted, wait_same
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from process import BINARY, clean_environment
from commands.test_document_commands import (
    coracle,
    nodes,
    test_a_write_whose_response_is_504_takes_effect_once,
    test_bytes_stay_as_they_are,
    test_conditions,
    test_pages_and_a_closed_pipe,
    test_watch_resumes_at_another_node,
)
from commands.test_lock_command import hold, test_holders_take_turns, test_it_renews_until_the_lock_is_replaced


@pytest.fixture(scope="module")
def shared_trio(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("old"))
    cluster = of_old_nodes(maker(3)).start()
    cluster.wait_formed()
    yield cluster
    maker.close()


def test_backups_between_the_versions(make_cluster, tmp_path):
    """Goal: either command backs up either node, and either command restores that into either node. The new command
    notices a changed letter for an old node too. An old member is not bothered with the time of a backup."""
    clusters = {OLD_BINARY: of_old_nodes(make_cluster(1)), BINARY: make_cluster(1)}
    alone = {binary: cluster.start().wait_leader() for binary, cluster in clusters.items()}

    def command(binary, node, *words, **more):
        words = [binary, *words, "--node", node.address]
        return subprocess.run(words, env=clean_environment(tmp_path), capture_output=True, text=True, **more)

    for node in alone.values():
        assert node.request("PUT", "/v1/collections/items/a?expires_in=900", '{"n":1}').status == 201
        assert node.request("PUT", "/v1/collections/items/indexes/n").status == 201
        assert node.request("POST", "/v1/tokens", '{"name":"shop","may":"read"}').status == 201
    file = tmp_path / "all"
    for saver, source, restorer, target in itertools.product(alone, alone.values(), repeat=2):
        done = command(saver, source, "backup", "--tokens", "--overwrite", file)
        assert (done.returncode, done.stderr) == (0, ""), done
        assert target.request("DELETE", "/v1/collections/items").status == 204
        done = command(restorer, target, "restore", "--existing=replace", file)
        assert done.returncode == 0 and target.get("/v1/collections/items/a").json()["n"] == 1, done

    file.write_text(file.read_text().replace('"n":1', '"n":2'))
    restore = BINARY, alone[OLD_BINARY], "restore", "--existing=replace"
    for done in (command(*restore, file), command(*restore, "-", input=file.read_text())):
        assert done.returncode == 1 and "was changed or damaged" in done.stderr, done
    assert "1 document is restored" in done.stdout
    assert command(*restore, "--edited", file).returncode == 0

    cluster = of_old_nodes(make_cluster(3)).start()
    _, upgraded = cluster.wait_formed()
    for node in upgraded:
        restart_as(cluster, node, BINARY)
    (old,) = set(cluster.nodes) - set(upgraded)
    cluster.make_leader(upgraded[0])
    version = upgraded[0].view()["protocol_version"]
    assert command(BINARY, upgraded[1], "backup", "--overwrite", file).returncode == 0
    wait_until("the leader has saved the time", (upgraded[0].data_dir / "last-backup").exists)
    put_until_accepted(cluster.nodes, "after", "{}")
    wait_same(cluster.nodes)
    assert upgraded[0].view()["protocol_version"] == version < 10
    restart_as(cluster, upgraded[0], OLD_BINARY)
