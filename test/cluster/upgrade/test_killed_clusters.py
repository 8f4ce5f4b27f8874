"""Today's nodes continue from the clusters of old releases that old_data/killed.py has stored."""

import contextlib
import json

import pytest
from client import wait_until
from documents import documents, wait_same
from old_data.killed import KEEPS_CLAIMED_IDS, RELEASES, inspect, unpack
from old_data.make import documents_of
from process import run
from recovery.test_undo import undo
from storage.test_disk_full import Disk, full_ones, namespace, needs_mounts  # noqa: F401
from test_old_data import check_keys, wait_raised

HASHES_LOGGED = ["--log-level", "debug"]
OPTIONS = ["--history", "3650d", *HASHES_LOGGED]


def recover(node, until):
    """Returns the directory, and the description of the snapshot that has the node's store at that revision."""
    into = node.folder / f"until-{until}"
    run(node.folder, "recover", node.data_dir, "--until", until, "--into", into, status=0)
    (snapshot,) = inspect(node, into)["snapshots"]
    return into, snapshot


def compare_hashes(cluster):
    """A leader sends the hash of its store after a second without writes. A follower with another hash exits."""

    def all_agree():
        cluster.check_alive()
        leader = cluster.wait_leader()
        line = f"has the leader's hash at log index {leader.view()['applied']}\n"
        return all(line in node.log() for node in cluster.running if node is not leader)

    wait_until("the followers have the leader's hash", all_agree)


def expected_documents(then, has_tail):
    return documents_of(then["documents"] + then["tail"] * has_tail)


@pytest.mark.parametrize("protocol", RELEASES)
def test_each_log_gives_the_hash_of_its_release(make_cluster, protocol):
    """Method: the raise changes the hash, so no node runs. `recover` applies each log up to its last entry."""
    cluster = make_cluster(3)
    states = unpack(protocol, cluster)["states"]
    assert [recover(node, state["index"])[1]["state_hash"] for node, state in zip(cluster.nodes, states)] == [
        state["hash"] for state in states
    ]


@pytest.mark.parametrize("first", ["ab", "ac", "bc"])
@pytest.mark.parametrize("protocol", RELEASES)
def test_a_pair_rises_and_the_third_node_agrees(make_cluster, protocol, first):
    """Goal: a leads each of its pairs, and commits its tail. Without it, c catches up from b, and the tail is lost."""
    cluster = make_cluster(3, OPTIONS)
    then = unpack(protocol, cluster)
    expected = expected_documents(then, has_tail="a" in first)
    pair = [node for node in cluster.nodes if node.name in first]
    (third,) = set(cluster.nodes) - set(pair)

    for node in pair:
        node.start()
    wait_raised(cluster)
    compare_hashes(cluster)
    assert wait_same(pair) == expected

    third.start()
    leader = wait_raised(cluster)
    compare_hashes(cluster)
    check_keys(leader, then["keyed"])
    assert wait_same(cluster.nodes) == expected


def undo_old_drop(node, then):
    """The drop is the release's last committed entry."""
    drop = then["dropped"][0]["revision"]
    listed = run(node.folder, "history", "--data-dir", node.data_dir, "--output=json", "dropped", status=0)
    assert [(row["kind"], row["revision"]) for row in json.loads(listed.stdout)["changes"]][-1] == ("drop", drop)
    assert undo(node, "dropped", "--to", drop - 1) == {"restore": 2, "written": 2}
    for row in then["dropped"]:
        assert node.get(f"/v1/collections/dropped/{row['id']}").body.decode() == row["body"]


def undo_new_delete(leader, node):
    path = "/v1/collections/items/first-a"
    before = node.get(path).body
    number = leader.request("DELETE", path).header("coracle-change")
    assert undo(node, number) == {"restore": 1, "written": 1}
    assert node.get(path).body == before


@pytest.mark.parametrize("protocol", RELEASES)
def test_all_three_rise_and_keep_their_past(make_cluster, protocol):
    """Goal: `history`, `undo` and `recover --until` read the log on both sides of the raise, and so does a restart."""
    cluster = make_cluster(3, OPTIONS)
    then = unpack(protocol, cluster)
    a, b, _ = cluster.nodes
    cluster.start()
    leader = wait_raised(cluster)
    compare_hashes(cluster)
    found = wait_same(cluster.nodes)
    has_tail = ("items", "tail") in found  # a or b may have won the election
    assert found == expected_documents(then, has_tail)
    check_keys(leader, then["keyed"])

    if has_tail and protocol == KEEPS_CLAIMED_IDS:
        for node in cluster.nodes:
            node.wait_logged("forget: this node has deleted its log")
    else:
        committed = then["states"][1]
        assert recover(a, committed["index"])[1]["state_hash"] == committed["hash"]
        undo_old_drop(a, then)

    found, revision = wait_same(cluster.nodes), b.view()["applied"]
    undo_new_delete(leader, b)
    recovered = make_cluster(1)
    recovered.nodes[0].data_dir = recover(b, revision)[0]
    recovered.start()
    assert documents(wait_raised(recovered)) == found

    found = wait_same(cluster.nodes)
    cluster.kill_all()
    cluster.start()
    check_keys(wait_raised(cluster), then["keyed"])
    assert wait_same(cluster.nodes) == found


@needs_mounts
def test_a_cluster_rises_on_full_disks(make_cluster, tmp_path):
    """Goal: the raise needs no free space, though clients cannot write."""
    cluster = make_cluster(3, HASHES_LOGGED)
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(Disk(tmp_path / node.name)) for node in cluster.nodes]
        stack.callback(cluster.kill_all)
        for node, disk in zip(cluster.nodes, disks):
            node.data_dir = disk.point / "data"
        then = unpack(12, cluster)
        for node, disk in zip(cluster.nodes, disks):
            (node.data_dir / "log/spare").unlink()  # a disk is full when this segment does not fit
            disk.take_the_rest()

        cluster.start()
        wait_raised(cluster)
        wait_until("all report it", lambda: len(full_ones(cluster.wait_leader())) == 3)
        assert cluster.wait_leader().put("refused", "{}").code == "disk_full"
        found = wait_same(cluster.nodes)
        assert found == expected_documents(then, has_tail=("items", "tail") in found)

        for disk in disks:
            disk.give_back()
        wait_until("it takes writes", lambda: cluster.wait_leader().put("accepted", "{}").status == 201)
        compare_hashes(cluster)
        make_cluster.end(cluster)
