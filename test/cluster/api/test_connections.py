"""Connections: pipelining in order, the limit on their number, and clients that read nothing or vanish."""

import socket

import pytest
from client import Connection, document_path, request_bytes, wait_until
from documents import wait_same


def test_a_hundred_pipelined_requests_in_order(trio):
    """Goal: writes and reads mixed, sent in one go, are answered in order, and each read sees the writes
    before it on the connection."""
    leader, _ = trio.wait_formed()
    requests, expected = [], []
    for i in range(20):
        path, body = f"/v1/collections/items/{i}", '{"id":"%d","n":%d}' % (i, i)
        requests += [("GET", path), ("PUT", path, body), ("GET", path), ("DELETE", path), ("GET", path)]
        expected += [(404, None), (201, body), (200, body), (204, ""), (404, None)]
    with leader.connect() as connection:
        connection.send(b"".join(request_bytes(*r) for r in requests))
        answers = [connection.answer() for _ in requests]
    assert [a.status for a in answers] == [status for status, _ in expected]
    assert all(body is None or a.body.decode() == body for a, (_, body) in zip(answers, expected))
    assert wait_same(trio.nodes) == {}


def test_many_connections_at_once(trio):
    """Goal: writes from 50 connections at the same time all succeed, and all nodes agree on the outcome."""
    leader, _ = trio.wait_formed()
    connections = [leader.connect() for _ in range(50)]
    try:
        for round_ in range(10):
            for i, connection in enumerate(connections):
                connection.send(request_bytes("PUT", document_path("many", f"{i}"), '{"n":%d}' % round_))
            assert {c.answer().status for c in connections} <= {200, 201}
    finally:
        for connection in connections:
            connection.socket.close()
    found = wait_same(trio.nodes)
    assert len(found) == 50 and all(b'"n":9' in body for body, _ in found.values())


def test_a_client_that_does_not_read(trio):
    """Goal: answers that nobody reads pile up for one client only, within bounds: others are served, and the
    cluster replicates. Method: pipeline requests for a large document until the node takes no more, and leave
    them."""
    leader, _ = trio.wait_formed()
    assert leader.put("big", b'{"s":"' + b"x" * 900_000 + b'"}').status == 201
    wait_same(trio.nodes)
    with leader.connect() as greedy:
        greedy.socket.settimeout(1)
        sent = 0
        try:
            while sent < 64 << 20:
                sent += greedy.socket.send(request_bytes("GET", "/v1/collections/items/big") * 100)
        except TimeoutError:
            pass
        assert sent < 64 << 20, "the node buffered requests without a bound"
        assert leader.memory_bytes() < 512 << 20
        assert leader.put("other", "{}").status == 201
        assert trio.wait_formed()[0] is leader
    assert leader.put("another", "{}").status == 201
    assert len(wait_same(trio.nodes)) == 3


def reset(connection):
    """Ends it as a process does that is killed with answers unread."""
    linger = b"\x01\0\0\0\0\0\0\0"  # on, 0 s: close() resets
    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
    connection.socket.close()


@pytest.mark.elections
def test_connections_over_the_limit(make_cluster):
    """Goal: while --max-connections clients wait for answers, one beyond them is refused, and none of them. When one
    goes another may come. Probes are answered in any case, however many others connect and send half a request. A
    cluster at its limit keeps its leader and replicates. Method: reads of a revision that is yet to be written."""
    places = 8
    cluster = make_cluster(3, ["--max-connections", str(places)]).start()
    leader, _ = cluster.wait_formed()
    for node in cluster.nodes:
        revision = int(leader.put("x", "{}").header("coracle-revision")) + 1
        target = f"/v1/collections/items/x?consistency=stale&min_revision={revision}&wait_ms=60000"
        waiting = []
        for _ in range(places):  # each asks at once: one that was idle for 200 ms would make room for the next
            waiting.append(node.connect())
            waiting[-1].send(request_bytes("GET", target))
        wait_until("all places are taken", lambda: node.get("/v1/collections").status == 503)
        for _ in range(5):
            answer = node.get("/v1/collections")
            assert (answer.status, answer.code) == (503, "too_many_connections")
            assert "--max-connections" in answer.json()["detail"]
        others = []
        for i in range(300):
            others.append(node.connect())
            if i % 2:
                others[-1].send(b"GET /livez HTTP/1.1\r\nHo")
            if i % 10 == 0:
                assert [node.get(path).status for path in ("/livez", "/readyz", "/metrics")] == [200] * 3
        for connection in others:
            connection.socket.close()
        reset(waiting.pop(0))
        wait_until("a write finds a place", lambda: leader.put("x", "{}").status in (200, 201))
        assert [c.answer().status for c in waiting] == [200] * (places - 1)
        for connection in waiting:
            connection.socket.close()
    assert cluster.wait_formed()[0] is leader


@pytest.mark.parametrize("limit", [7, 15])
def test_too_few_open_files_to_start(make_cluster, limit):
    """Goal: the node ends with status 1 and says why."""
    (node,) = make_cluster(1).nodes
    node.wrapper = ["prlimit", f"--nofile={limit}:{limit}"]
    assert node.start_to_fail() == 1 and "open files" in node.log()


def test_more_idle_clients_than_open_files(make_cluster):
    """Goal: however many clients connect and ask for nothing, every node has descriptors left for its disk and its
    streams, and places for those who write. Method: large writes, which need new files, to each of three nodes that
    may have 256 files open and have 260 idle clients."""
    cluster = make_cluster(3, ["--follower-writes", "forward"])
    for node in cluster.nodes:
        node.wrapper = ["prlimit", "--nofile=256:256"]
    cluster.start().wait_formed()
    idle = [node.connect() for node in cluster.nodes for _ in range(260)]
    try:
        body = '{"s":"' + "x" * 900_000 + '"}'
        statuses = [cluster.nodes[i % 3].put(f"{i}", body).status for i in range(24)]
        assert statuses == [201] * 24
        assert idle[-1].request("GET", "/livez").status == 200
        cluster.check_alive()
    finally:
        for connection in idle:
            connection.socket.close()


def test_a_client_that_half_closes(trio):
    """Goal: a client may end its sending side when it has asked; its answers still come."""
    leader, _ = trio.wait_formed()
    with Connection(leader.port) as connection:
        put = request_bytes("PUT", "/v1/collections/items/1", "{}")
        connection.send(put + request_bytes("GET", "/livez"))
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.answer().status == 201
        assert connection.answer().status == 200
        assert connection.is_closed()


def test_a_client_that_vanishes(trio):
    """Goal: a connection reset while its writes are under way harms nobody; the writes take effect or do
    not."""
    leader, _ = trio.wait_formed()
    for i in range(50):
        connection = leader.connect()
        connection.send(request_bytes("PUT", f"/v1/collections/items/{i}", "{}") * 5)
        reset(connection)
    assert leader.put("after", "{}").status == 201
    assert ("items", "after") in wait_same(trio.nodes)
