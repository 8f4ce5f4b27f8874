"""Snapshots of version 0.1.0 whose list of members was overwritten with other bytes, before their checksums were made:
the documents in them are whole, and no node is told to give them up."""

import json
import tarfile
from pathlib import Path

import pytest
from client import wait_until
from documents import documents, wait_same
from lost_members import lose_members, write_a_segment
from process import run

pytestmark = pytest.mark.elections

FOLDER = Path(__file__).parent / "old_data"


def coracle(*words):
    return run("/nowhere", *words, status=0).stdout


def test_one_that_was_written_so(make_cluster):
    """Goal: a directory that a node of that version left behind, and refused to start on, is recovered. The same fault
    has changed one of its documents, of which people are told."""
    (node,) = make_cluster(1).nodes
    with tarfile.open(FOLDER / "members_lost.tar.xz") as archive:
        archive.extractall(node.data_dir)
    (snapshot,) = json.loads(coracle("inspect", "--json", node.data_dir))["snapshots"]
    assert (snapshot["documents"], snapshot["members"], snapshot["damaged"]) == (40, None, False)
    assert "because of a bug in version 0.1.0; the first is a/36" in coracle("recover", node.data_dir, "--yes")
    node.start().wait_ready()
    assert node.request("DELETE", "/v1/collections/a/36").status == 204
    assert len(documents(node)) == 39


@pytest.mark.long
def test_all_have_lost_their_members(make_cluster):
    """Goal: with a leader there, a node gets the list again and writes another snapshot. With none, each says what to
    do; `coracle recover` makes one of them the first of a new cluster, with every document, and others join that."""
    cluster = make_cluster(3, ["--compact-bytes", "4096"]).start()
    leader, (follower, _) = cluster.wait_formed()
    write_a_segment(leader, cluster.nodes)
    kept = wait_same(cluster.nodes)

    assert follower.stop() == 0
    lose_members(follower)
    follower.start()
    follower.wait_logged("has lost the list of members .*\\. The list of members is requested")
    cluster.wait_formed()
    assert wait_same(cluster.nodes) == kept

    write_a_segment(leader, cluster.nodes)
    kept = wait_same(cluster.nodes)
    for node in cluster.nodes:
        node.kill()
        lose_members(node)
    snapshots = json.loads(coracle("inspect", "--json", leader.data_dir))["snapshots"]
    snapshot = max(snapshots, key=lambda one: one["index"])  # the kill may have come before an older one was removed
    assert snapshot["documents"] == len(kept) and snapshot["members"] is None
    cluster.start()
    ready = wait_until("it says what to do", lambda: "coracle recover" in leader.get("/readyz").json()["detail"])
    assert ready and documents(leader, stale=True).keys() == kept.keys()  # it may not know that the last are committed
    for node in cluster.nodes:
        node.kill()
    assert "The list of members is lost." in coracle("recover", leader.data_dir, "--yes")
    for node in cluster.nodes:
        if node is not leader:
            node.wipe()
    cluster.start().wait_formed()
    assert wait_same(cluster.nodes) == kept
