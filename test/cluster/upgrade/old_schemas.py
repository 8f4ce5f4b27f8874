"""Schemas in a cluster mixed with 0.2.0. It is run as old_nodes.py is, with that program."""

from client import wait_until
from documents import wait_same
from old_nodes import OLD_BINARY, restart_as
from old_protocol_10 import start_mixed
from process import BINARY

SCHEMA = "/v1/collections/items/schema/current"
NAMED = '{"required":["name"]}'


def test_refused_until_all_are_upgraded(make_cluster):
    """Goal: each upgraded node names the old one, whoever leads, and the cluster's version stays."""
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY)
    *upgraded, old = cluster.nodes
    for leader in (old, upgraded[0]):
        cluster.make_leader(leader)
        for node in upgraded:
            refused = node.request("PUT", SCHEMA, NAMED)
            detail = refused.json()["detail"]
            assert refused.code == "cluster_too_old" and (f" {old.name}, " in detail or f" {old.name} (" in detail)
            assert node.request("DELETE", SCHEMA).status == (409 if leader is old else 404)
            assert node.get(SCHEMA).code == "schema_not_found"
    assert upgraded[0].view()["protocol_version"] == 10

    restart_as(cluster, old, BINARY)
    wait_until("all are known", lambda: old.request("PUT", SCHEMA, NAMED).status == 201)
    assert [node.put("a", "{}").code for node in cluster.nodes] == 3 * ["schema_violated"]
    assert old.view()["protocol_version"] == 11
    wait_same(cluster.nodes)
