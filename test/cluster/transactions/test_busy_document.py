"""Documents that many clients change at once: nobody gets a conflict, and memory stays bounded.

    CORACLE_BUSY_ROUNDS=100    patches that each connection sends (3 if not set)"""

import json
import os
import resource
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from client import document_path, request_bytes
from process import is_sanitized

ROUNDS = int(os.environ.get("CORACLE_BUSY_ROUNDS", "3"))
INCREMENT = [{"op": "increment", "path": "/n", "value": 1}]
MIB = 1 << 20


def patch_of(document_id, headers=None):
    return request_bytes("PATCH", document_path("items", document_id), json.dumps(INCREMENT), headers)


def crowd(node, connections_n, request, rounds):
    """Sends the request over all connections at once, in each round. Returns the count of each status."""
    statuses = Counter()
    with ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(connections_n)]
        for _ in range(rounds):
            for connection in connections:
                connection.send(request)
            statuses.update(connection.answer().status for connection in connections)
    return statuses


@pytest.fixture
def cluster(make_cluster):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return make_cluster(3, ["--follower-writes", "forward"]).start()


def test_a_thousand_connections_and_a_transaction_over_two_documents(cluster):
    """Goal: at 1,000 connections to all nodes every patch counts once, and so does every transaction over both."""
    leader, _ = cluster.wait_formed()
    for name in "ab":
        assert leader.put(name, '{"n":0}').status == 201
    operations = [{"method": "patch", "path": f"items/{name}", "body": INCREMENT} for name in "ab"]
    both = request_bytes("POST", "/v1/transactions", json.dumps({"operations": operations}))
    with ThreadPoolExecutor(7) as pool:
        crowds = [pool.submit(crowd, node, 167, patch_of(name), ROUNDS) for node in cluster.nodes for name in "ab"]
        crowds.append(pool.submit(crowd, leader, 2, both, 5 * ROUNDS))
        assert sum((done.result() for done in crowds), Counter()) == {200: 1012 * ROUNDS}
    for name in "ab":
        assert leader.get(document_path("items", name)).json()["n"] == 511 * ROUNDS


@pytest.mark.long
def test_a_busy_document_of_a_megabyte(cluster, measured):
    """Goal: 120 waiting patches do not put 120 copies of their document into the leader's memory."""
    leader, _ = cluster.wait_formed()
    assert leader.put("large", json.dumps({"n": 0, "text": "x" * 1_000_000})).status == 201
    before = leader.memory_bytes("VmHWM")
    patch, rounds = patch_of("large", {"Prefer": "return=minimal"}), max(1, ROUNDS // 20)
    with ThreadPoolExecutor(3) as pool:
        statuses = pool.map(lambda node: crowd(node, 40, patch, rounds), cluster.nodes)
        assert sum(statuses, Counter()) == {204: 120 * rounds}
    grown = leader.memory_bytes("VmHWM") - before
    measured(f"the leader's peak memory grew by {grown / MIB:.0f} MiB")
    assert is_sanitized() or grown < 48 * MIB
    assert leader.get(document_path("items", "large")).json()["n"] == 120 * rounds
