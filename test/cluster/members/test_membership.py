"""Changes of membership by the commands, and a data directory that two processes use."""

import shutil

from client import wait_until
from node import Node
from process import run


def roles(node):
    return {m["name"]: m["role"] for m in node.view()["members"]}


def command(node, *words):
    """What the program prints, asked at that node."""
    return run(node.folder, *words, "--node", node.address, status=0).stdout


def test_members_by_hand(trio):
    """A fourth gets a vote, then the place of one that is gone for good."""
    leader, (gone, kept) = trio.wait_formed()
    trio.nodes.append(trio.new_node("d").start())
    wait_until("d is there", lambda: "d" in roles(leader))
    assert "coracle resize " in command(kept, "members")
    assert "size 4, 4 voters" in command(kept, "resize", "4")
    gone.kill()
    assert "was removed from the cluster" in command(kept, "remove", gone.name, "--wait-ms", "0")
    assert set(roles(leader)) == {leader.name, kept.name, "d"}
    assert "size 3, 3 voters; 1 may fail" in command(kept, "resize", "3")


def test_a_copied_data_directory(trio, tmp_path):
    """The copy exits beside its original. If it has started alone, the leader names the two processes."""
    leader, (follower, _) = trio.wait_formed()
    folder = tmp_path / "copy"
    shutil.copytree(follower.data_dir, folder / "data")
    copy = Node(folder, trio.election_port, follower.name, trio.options)
    assert copy.start_to_fail() == 3 and copy.logged("this node is a copy")
    follower.wait_logged(f"A copy of node {follower.name} was started")

    follower.pause()
    assert copy.start_to_fail() == 3  # The mark stays.
    assert "no longer counts as a copy" in run(folder, "recover", copy.data_dir, "--unfence", status=0).stdout
    copy.start().wait_logged("ready: open")
    leader.wait_logged(f"updating member {follower.name}")
    assert leader.put("a", "{}").status == 201 and copy.get("/v1/collections/items/a").status == 200
    copy.stop()
    copy.start().wait_logged("ready: open")  # Its log now has its own address.
    follower.resume()
    leader.wait_logged(f"two processes run with the data of {follower.name}")
    assert "copied_node" in [finding["code"] for finding in leader.view()["health"]["findings"]]
    copy.stop()
