"""Nodes that are filled until 507, with 0.4.0 and with today's program. It is run as old_nodes.py is."""

import pytest
from client import wait_until
from full_nodes import ARTICLES, PATIENCE_S, article, cap, check_documents, check_indexes, declare, fill, findings
from full_nodes import index_states
from old_nodes import OLD_BINARY
from old_protocol_10 import PATIENT
from old_way_back import replace_all
from process import BINARY

pytestmark = pytest.mark.limit_s(900)


def start_capped(make_cluster, size, binary, mebibytes):
    cluster = make_cluster(size, PATIENT)
    for node in cluster.nodes:
        node.binary = binary
        cap(node, mebibytes)
    declare(cluster.start().wait_formed()[0])
    return cluster


def test_a_node_holds_a_tenth_more(make_cluster, measured):
    """Goal: 256 MiB hold a tenth more articles than with 0.4.0, also after a crash, and the health warns in time."""
    old, = start_capped(make_cluster, 1, OLD_BINARY, 256).nodes
    before = fill(old)
    assert old.stop() == 0

    node, = start_capped(make_cluster, 1, BINARY, 256).nodes
    warnings = []
    stored = fill(node, lambda: warnings.append("memory_nearly_full" in findings(node)))
    measured(f"256 MiB hold {stored} articles of 1 KB, and {before} with 0.4.0: {stored / before:.3f} times as many")
    assert not any(warnings[:len(warnings) // 2]) and all(warnings[-len(warnings) // 10:])
    node.kill()
    node.start()
    check_indexes(node, stored)
    assert stored >= before * 1.1


def test_full_nodes_are_upgraded_and_go_back(make_cluster, measured):
    """Goal: today's program builds the indexes of three full nodes. 0.4.0 loads their documents again, also after
    today's program has filled them further."""
    cluster = start_capped(make_cluster, 3, OLD_BINARY, 100)
    stored = before = fill(cluster.wait_leader())
    for fills_further in (False, True):
        leader = replace_all(cluster, cluster.nodes, BINARY)
        for node in cluster.nodes:
            check_indexes(node, stored)
        if fills_further:
            stored = fill(leader)
        replace_all(cluster, cluster.nodes, OLD_BINARY)
        for node in cluster.nodes:
            check_documents(node, stored)
    states = [wait_until("builds end", lambda: "building" not in (s := index_states(n)) and s) for n in cluster.nodes]
    measured(f"three nodes of 100 MiB went from {before} to {stored} articles; the indexes of 0.4.0 are then {states}")
    assert stored > before


def ticket(number):
    """An article with what people type into a help desk: codes, addresses, versions and apostrophes."""
    code, version = f"KT-{number % 97}-{number}", f"{number % 9}.{number % 40}"
    return article(number) | {"title": f"{code} for kim.lee{number % 5000}@example.org: O'Neil's Wi-Fi {version}"}


def test_a_full_node_keeps_a_search_of_all_its_text(make_cluster, measured):
    """Goal: today's terms take more memory than those of 0.4.0, but the index of a full node still fits. The search
    is the node's only index, so nothing can give way for it."""
    cluster = make_cluster(1, PATIENT)
    (node,) = cluster.nodes
    node.binary = OLD_BINARY
    cap(node, 100)
    cluster.start().wait_leader()
    path = f"{ARTICLES}/search/current"
    assert node.request("PUT", path, '{"fields":{"title":3,"text":1},"language":"english"}').status == 201
    stored = fill(node, make=ticket)

    def search_bytes():
        wait_until("the build ends", lambda: node.get("/readyz?indexes=true").status == 200, PATIENCE_S)
        found = node.get(f"{ARTICLES}?match=wi-fi&limit=1&wait_ms=60000")
        assert found.status == 200 and int(found.header("x-total-count")) == stored, found
        return node.get(path).json()["memory_bytes"]

    before = search_bytes()
    replace_all(cluster, cluster.nodes, BINARY)
    measured(f"the search of {stored} tickets takes {search_bytes()} bytes, and {before} with 0.4.0")
