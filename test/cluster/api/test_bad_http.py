"""Malformed HTTP on real sockets: the response arrives although the node closes the connection, and nothing changes.
test/unit/web/http has the full tables of what the parser rejects."""

import contextlib
import itertools
import random

import pytest
from client import request_bytes
from documents import wait_same

KEPT = "/v1/collections/items/kept"
PUT = f"PUT {KEPT} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
MALFORMED = {  # one request for each problem code
    "malformed_request": (400, PUT + "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n{}"),
    "document_too_large": (413, PUT + "Content-Length: 1048577\r\nExpect: 100-continue\r\n\r\n"),
    "uri_too_long": (414, "GET /" + "a" * 20000),
    "expectation_failed": (417, PUT + "Content-Length: 2\r\nExpect: miracles\r\n\r\n{}"),
    "headers_too_large": (431, PUT + "A: " + "b" * 20000),
    "not_implemented": (501, "BREW / HTTP/1.1\r\nHost: localhost\r\n\r\n"),
    "http_version_not_supported": (505, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
}


@pytest.fixture(autouse=True)
def undisturbed(shared_trio):
    """After each test the cluster has the same leader, term and documents as before."""
    leader, _ = shared_trio.wait_formed()
    leader.put("kept", "{}")
    before = wait_same(shared_trio.nodes), leader.about()["term"]
    yield
    assert shared_trio.wait_formed()[0] is leader
    assert (wait_same(shared_trio.nodes), leader.about()["term"]) == before


@pytest.mark.parametrize("code", MALFORMED)
def test_malformed_is_answered_and_closed(shared_trio, code):
    """Goal: earlier requests are answered first, then the error, and a request hidden behind it is not read."""
    status, text = MALFORMED[code]
    for node in shared_trio.nodes:
        with node.connect() as connection:
            connection.send(request_bytes("GET", "/livez") + text.encode() + request_bytes("DELETE", KEPT))
            assert connection.answer().status == 200
            answer = connection.answer()
            assert (answer.status, answer.code, answer.closes) == (status, code, True), answer
            assert connection.is_closed()


def test_a_request_cut_off_changes_nothing(shared_trio):
    """Goal: a write takes effect only when all of it has arrived. Method: the connection ends at every tenth byte."""
    leader, _ = shared_trio.wait_formed()
    data = request_bytes("PUT", KEPT, '{"changed":true}')
    for cut in [*range(1, len(data) - 1, 10), len(data) - 1]:
        with leader.connect() as connection:
            connection.send(data[:cut])


def test_http_1_0(shared_trio):
    """Goal: an old client is served, and its connection is closed after the response."""
    with shared_trio.nodes[0].connect() as connection:
        connection.send(b"GET /livez HTTP/1.0\r\n\r\n")
        assert connection.answer().status == 200
        assert connection.is_closed()


def test_413_reaches_a_client_that_keeps_sending(shared_trio):
    """Goal: most clients send the whole body before they read. They still learn why it was rejected."""
    for node in shared_trio.nodes:
        with node.connect() as connection:
            with contextlib.suppress(OSError):  # the node may close before all is sent
                connection.send(request_bytes("PUT", KEPT, " " * 3_000_000))
            assert connection.answer().code == "document_too_large"


def test_frames_after_a_rejected_upgrade_are_not_read_as_frames(shared_trio):
    """Goal: bytes behind a rejected request for a replication stream never reach the frame parser. The node closes the
    connection, or rejects them as HTTP."""
    upgrade, dice = {"Connection": "Upgrade", "Upgrade": "coracle-replication/1"}, random.Random(7)
    tails = (b"\xff" * 64, b"\0" * 16, dice.randbytes(5000), b"\x10\0\0\0\x01\0\0\0" + dice.randbytes(24))
    tokens = ({}, {"Authorization": "Bearer " + "ab" * 32})
    for node, token, tail in itertools.product(shared_trio.nodes, tokens, tails):
        with node.connect() as connection:
            connection.send(request_bytes("GET", "/v1/replication", None, upgrade | token) + tail)
            assert connection.answer().status in (401, 403)
            while not connection.is_closed(within_s=0.05):
                assert connection.answer().status == 400


def test_letters_in_a_query_need_no_encoding(shared_trio):
    """Goal: UTF-8 is taken as curl sends it, and repeated only in ASCII. Another encoding gets a remedy."""
    leader, followers = shared_trio.wait_formed()

    def send(node, method, query, encoding="utf-8"):
        with node.connect() as connection:
            head = f"{method} /v1/collections/items?{query} HTTP/1.1\r\nHost: {node.address}\r\n\r\n"
            connection.send(head.encode(encoding))
            return connection.answer()

    assert send(leader, "GET", "id:in=Köln,kept").json() == [{"id": "kept"}]
    redirect = send(followers[0], "DELETE", "limit=1&town:eq=Köln")
    assert redirect.status == 307 and redirect.header("Location").endswith("town:eq=K%C3%B6ln"), redirect
    assert "not in UTF-8" in send(leader, "GET", "q=Köln", "latin-1").json()["detail"]
    assert send(leader, "GET", "q=" + "ö" * 2000).status == 414
