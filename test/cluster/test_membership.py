"""Who belongs to a cluster, with real processes: visitors, members taken out, a majority whose election address
somebody else holds, a second cluster beside the first, a data directory that two processes have."""

import shutil
import subprocess

import pytest
from client import wait_until
from node import BINARY, Node

pytestmark = pytest.mark.elections


def roles(node):
    return {m["name"]: m["role"] for m in node.view()["members"]}


def command(node, *words):
    """What the program prints, asked at that node."""
    return subprocess.run(
        [BINARY, *words, "--node", node.address], capture_output=True, text=True, timeout=60, check=True
    ).stdout


def ended(nodes):
    for node in nodes:
        node.kill()


def test_visitors_leave_no_trace(trio):
    """Two more come and are stopped with Ctrl-C; then one of the three dies, and writes go on."""
    leader, (follower, _) = trio.wait_formed()
    visitors = [trio.new_node(name).start() for name in ("v", "w")]
    wait_until("both are learners", lambda: list(roles(leader).values()).count("learner") == 2)
    assert "coracle resize 5" in command(follower, "members")
    for visitor in visitors:
        visitor.stop()
    ended([follower])
    wait_until("a write", lambda: leader.put("x", '{"id":"x"}').status in (200, 201))


def test_members_by_hand(trio):
    """A fourth gets a vote, then the place of one that is gone for good."""
    leader, (gone, kept) = trio.wait_formed()
    trio.nodes.append(trio.new_node("d").start())
    wait_until("d is there", lambda: "d" in roles(leader))
    assert "size 4, 4 voters" in command(kept, "resize", "4")
    ended([gone])
    assert "is out of the cluster" in command(kept, "remove", gone.name, "--wait-ms", "0")
    assert set(roles(leader)) == {leader.name, kept.name, "d"}
    assert "size 3, 3 voters; 1 may fail" in command(kept, "resize", "3")


def test_a_hung_process_holds_the_address(trio):
    """Two of three have ended, the third takes the election address and hangs; the two come back, and elect."""
    leader, (hung, other) = trio.wait_formed()
    assert leader.put("x", '{"id":"x"}').status == 201
    ended([leader, other])
    wait_until("the third has it", lambda: hung.holds_election_port)
    hung.pause()
    for node in (leader, other):
        node.start()
    wait_until("a leader", lambda: leader.get("/v1/collections/items/x").status == 200)
    assert not leader.holds_election_port and not other.holds_election_port
    hung.resume()


def test_a_second_cluster_has_the_address(trio):
    """All are down, one has lost its disk and starts first: it founds another. The two with all data go on."""
    first, (second, lost) = trio.wait_formed()
    assert first.put("x", '{"id":"x"}').status == 201
    ended(trio.nodes)
    lost.wipe()
    lost.start()
    wait_until("another cluster", lambda: lost.put("y", '{"id":"y"}').status == 201)
    first.start()
    second.start()
    wait_until("a leader", lambda: first.get("/v1/collections/items/x").status == 200)
    for node in (first, lost):
        node.wait_logged("two established clusters at one election address")


def test_a_copied_data_directory(trio, tmp_path):
    """The newer process is heard, and the others tell the one who looks into their logs."""
    leader, (follower, _) = trio.wait_formed()
    folder = tmp_path / "copy"
    shutil.copytree(follower.data_dir, folder / "data")
    copy = Node(folder, trio.election_port, follower.name, trio.options).start()
    leader.wait_logged(f"two processes run with the data of {follower.name}")
    copy.stop()
