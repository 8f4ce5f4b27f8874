"""Unique indexes in a cluster mixed with 0.1.0-build3. It is run as old_nodes.py is, with that program."""

import pytest
from client import wait_until
from documents import wait_same
from old_nodes import OLD_BINARY, restart_as, start_mixed
from process import BINARY

INDEX = "/v1/collections/items/indexes/mail"


@pytest.mark.parametrize("leading", [OLD_BINARY, BINARY])
def test_refused_until_all_are_upgraded(make_cluster, leading):
    """Goal: no node makes a plain index instead, and an upgraded node names the old one."""
    cluster, _ = start_mixed(make_cluster, leading, BINARY if leading == OLD_BINARY else OLD_BINARY)
    (old,) = [node for node in cluster.nodes if node.binary == OLD_BINARY]
    for node in cluster.nodes:
        refused = node.request("PUT", f"{INDEX}?unique=true")
        if node is old:
            assert refused.code == "invalid_parameter", refused
        else:
            detail = refused.json()["detail"]
            assert refused.code == "cluster_too_old" and (f" {old.name}, " in detail or f" {old.name} (" in detail)
        assert node.get(INDEX).status == 404
    assert cluster.nodes[2].request("PUT", INDEX).status == 201

    restart_as(cluster, old, BINARY)
    wait_until("all are known", lambda: old.request("PUT", f"{INDEX}?unique=true").status == 201)
    assert [node.put(node.name, '{"mail":"x"}').status for node in cluster.nodes] == [200, 409, 409]
    wait_same(cluster.nodes)
