"""Helpers for the tests with nodes of the last release. CORACLE_OLD_BIN is its program, which old_binary.sh builds.
That takes minutes, so the names of these tests do not begin with test_, and `make test-medium` leaves them out."""

import os

import pytest
from client import wait_until
from process import BINARY
from related import command
from releases import LAST_RELEASE, protocol_of

OLD_BINARY = os.environ["CORACLE_OLD_BIN"]
OLD_PROTOCOL, NEW_PROTOCOL = LAST_RELEASE.protocol, protocol_of(BINARY)
WITH_NEW_PROTOCOL = pytest.mark.skipif(OLD_PROTOCOL == NEW_PROTOCOL, reason="the protocol is the last release's")
FORWARD = ["--follower-writes=forward"]
STATES_EVERY = 1024  # log entries between two states that nodes compare


def of_old_nodes(cluster):
    for node in cluster.nodes:
        node.binary = OLD_BINARY
    return cluster


def start_old_cluster(cluster):
    """Returns the leader. A cluster gets its protocol version with its first write."""
    leader = of_old_nodes(cluster).start().wait_leader()
    wait_until("all are members", lambda: len(leader.view()["members"]) == len(cluster.nodes))
    # With --expect, writes get 503 until the members have become voters.
    wait_until("the first write is accepted", lambda: leader.put("old", "{}").status in (200, 201))
    wait_protocol(cluster.nodes, OLD_PROTOCOL)
    return leader


def restart_as(cluster, node, binary):
    assert (status := node.stop()) == 0, status
    node.binary = binary
    node.start()
    cluster.wait_formed()


def wait_protocol(nodes, version):
    wait_until(f"all have protocol {version}", lambda: {node.view()["protocol_version"] for node in nodes} == {version})


def finish_upgrade(node):
    """A leader that has just been elected refuses until it knows each member's version."""
    wait_until("the upgrade is finished", lambda: command(node, "upgrade", "--finish", status=None).returncode == 0)


def compare_states(leader):
    """Writes until the nodes have compared their states. A node whose state differs exits."""
    goal = leader.view()["applied"] // STATES_EVERY + 1
    with leader.connect() as connection:
        while leader.view()["applied"] < goal * STATES_EVERY:
            answers = connection.pipeline([("PUT", "/v1/collections/items/x", '{"x":1}', None)] * 100)
            assert all(answer.status in (200, 201) for answer in answers)


def token_names(node):
    return [entry["name"] for entry in node.get("/v1/tokens").json()["tokens"]]
