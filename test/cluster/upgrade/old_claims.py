"""Claims in a cluster mixed with 0.2.0. It is run as old_nodes.py is, with that program."""

import json

import pytest
from client import wait_until
from old_nodes import of_old_nodes, restart_as
from process import BINARY, run
from recovery.test_forget import ADDRESS, claim_address, erase_address, forget, grep, write_address


def lead(cluster, node):
    """Makes the node the leader, and waits until it knows the versions of all."""
    leader, _ = cluster.wait_formed()
    run(node.folder, "lead", node.name, "--node", leader.address)
    wait_until("all are known", lambda: all(each["protocol_version"] for each in node.view()["members"]))
    cluster.wait_formed()


@pytest.mark.parametrize("claiming", ["old", "new"])
def test_a_claim_is_replayed_by_both_and_erased_after_the_upgrade(make_cluster, claiming):
    cluster = of_old_nodes(make_cluster(3, ["--follower-writes", "forward"]))
    old, new, other = cluster.nodes
    new.binary = other.binary = BINARY
    cluster.start()
    first, second = (old, new) if claiming == "old" else (new, old)
    lead(cluster, first)
    write_address(first)
    claimed = claim_address(second).json()
    assert claimed["documents"][0]["id"] == ADDRESS
    lead(cluster, second)
    assert [claim_address(node).json() for node in cluster.nodes] == 3 * [claimed]

    erase_address(second)
    told = run(new.folder, "forget", "--node", new.address, "--output", "json", status=1)
    assert json.loads(told.stdout)["keeps_claimed_ids"] and "upgrade and start all nodes" in told.stderr
    assert all(grep(node) for node in cluster.nodes) and new.view()["protocol_version"] == 10

    restart_as(cluster, old, BINARY)
    lead(cluster, new)
    forget(new)
    assert [grep(node) for node in cluster.nodes] == [[], [], []] and new.view()["protocol_version"] == 11
    assert claim_address(new).code == "document_changed"


def test_forget_says_what_old_nodes_cannot_tell(make_cluster):
    node, _ = of_old_nodes(make_cluster(1)).start().wait_formed()
    assert "the first 16 bytes of its id" in run(node.folder, "forget", "--node", node.address).stdout
