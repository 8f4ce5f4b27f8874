"""Capped nodes with sixteen unique indexes, in which a document of 700 bytes takes 62 KB."""

import json
import re
import resource

import pytest
from client import document_path, wait_until
from process import is_sanitized
from storage.test_memory_cap import MIB, cap

INDEXES = 16
pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]


def declare(node):
    for number in range(INDEXES):
        assert node.request("PUT", f"/v1/collections/plans/indexes/owner{number},slots?unique=true").status == 201


def write(node, first, count):
    def body(number):
        return {"slots": list(range(128)), **{f"owner{index}": number for index in range(INDEXES)}}

    operations = [{"method": "put", "path": f"plans/{n}", "body": body(n)} for n in range(first, first + count)]
    return node.request("POST", "/v1/transactions", json.dumps({"operations": operations}, separators=(",", ":")))


def take_snapshot(node):
    assert node.request("POST", "/v1/cluster/forget").status == 202
    node.wait_logged("has deleted its log")


def wait_for_memory_and_continue(node, what, last):
    """Starts the node with too little memory, and raises the limit by just as much as the node asks for."""
    cap(node, 32)
    node.start()
    node.wait_logged(what)
    missing = int(re.findall(r"needs (?:about )?(\d+) MiB more memory", node.log())[-1])
    assert node.is_running and missing < 32
    hard = resource.getrlimit(resource.RLIMIT_DATA)[1]
    resource.prlimit(node.pid, resource.RLIMIT_DATA, ((32 + missing) * MIB, hard))
    wait_until("it serves", lambda: node.get(document_path("plans", str(last))).status == 200)


@pytest.mark.parametrize("has_snapshot", [False, True])
def test_a_start_waits_for_memory(make_cluster, has_snapshot):
    cluster = make_cluster(1)
    node = cluster.start().wait_leader()
    declare(node)
    assert write(node, 0, 500).status == 200
    if has_snapshot:
        take_snapshot(node)
    assert node.stop() == 0
    wait_for_memory_and_continue(node, "to load its snapshot" if has_snapshot else "to apply log entry", 499)


def start_unequal_nodes(cluster):
    """The leader has memory for all documents, and the others for a part."""
    leader, *followers = cluster.nodes
    for node, mebibytes in zip(cluster.nodes, (400, 40, 48)):
        cap(node, mebibytes)
    cluster.wait_leader([leader.start()])
    for node in followers:
        node.start()
    assert cluster.wait_formed()[0] is leader
    declare(leader)
    return leader, followers


def test_the_leader_takes_what_a_majority_holds(make_cluster):
    cluster = make_cluster(3)
    leader, (_, larger) = start_unequal_nodes(cluster)
    refusal = write(leader, 0, 1000)
    assert refusal.status == 507 and f"which {larger.name} does not have" in refusal.json()["detail"]
    assert write(leader, 0, 300).status == 200
    wait_until("a majority has them", lambda: larger.get(document_path("plans", "299")).status == 200)
    wait_until("they are deleted", lambda: leader.request("DELETE", "/v1/collections/plans?drop=true").status == 204)
    wait_until("writes are back", lambda: write(leader, 0, 1).status == 200)
    assert all(node.is_running for node in cluster.nodes)


@pytest.mark.parametrize("files", [0, 8])
def test_a_chunk_of_a_snapshot_waits_for_memory(make_cluster, files):
    """Method: a chunk adds 11 MB to the unique tables. It is the first, or follows those of large documents."""
    cluster = make_cluster(1)
    leader = cluster.start().wait_leader()
    declare(leader)
    for number in range(files):
        assert leader.put(str(number), json.dumps({"text": "x" * 1_000_000}), "files").status == 201
    assert write(leader, 0, 400).status == 200
    take_snapshot(leader)
    follower = cluster.new_node("b")
    cap(follower, 20 + files)
    follower.start()
    wait_until("it stops", lambda: follower.logged("memory is low") or not follower.is_running)
    assert follower.is_running
    resource.prlimit(follower.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
    wait_until("it serves", lambda: follower.get(document_path("plans", "399")).status == 200)
