"""A follower forwards the writes of all its clients over one connection. No request or answer may end it, and a
request without rights is refused at the follower before its body is sent."""

import json
import socket

import pytest
from client import DEADLINE_S, LOOPBACK, request_bytes

ITEMS = "/v1/collections/items"


@pytest.fixture
def nodes(make_cluster):
    """A cluster, its leader and a follower."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    cluster.wait_formed()
    leader = cluster.wait_leader()
    return cluster, leader, next(node for node in cluster.running if node is not leader)


def test_a_large_answer_comes_through(nodes):
    """Goal: the answer to a small transaction may be several times as large as a document."""
    _, leader, follower = nodes
    for number in range(3):
        assert leader.put(str(number), json.dumps({"text": "x" * 1000000})).status == 201
    patches = [{"method": "patch", "path": f"items/{number}", "body": {"n": 1}} for number in range(3)]
    answer = follower.request("POST", "/v1/transactions", json.dumps({"operations": patches}))
    assert answer.status == 200 and len(answer.body) > 3000000


def test_a_follower_refuses_before_the_body(nodes):
    """Goal: also where only the leader can tell that the token is not new, and has no new rights."""
    _, leader, follower = nodes
    token = "shop-" + "s" * 32
    rights = {"name": "shop", "may": "write", "collections": ["shop"], "token": token}
    assert leader.request("POST", "/v1/tokens", json.dumps(rights)).status == 201
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"read"}').status == 200
    assert follower.get("/v1/collections").status == 200  # it has applied both
    for shown, collection, status in ((token, "items", 403), ("made-up", "items", 401), (token, "shop", 100)):
        with socket.create_connection((LOOPBACK, follower.port), DEADLINE_S) as connection:
            connection.sendall(
                f"PUT /v1/collections/{collection}/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {shown}\r\n"
                "Content-Length: 1000000\r\nExpect: 100-continue\r\n\r\n".encode()
            )
            assert connection.makefile("rb").readline().split()[1] == b"%d" % status


def test_a_leader_with_a_lower_limit_keeps_the_connection(nodes):
    """Goal: a document that only the leader finds too large fails alone."""
    cluster, _, follower = nodes
    follower.stop()
    follower.options = [*follower.options, "--max-document-bytes", "2000000"]
    follower.start()
    cluster.wait_formed()
    with follower.connect() as connection:
        large = json.dumps({"text": "x" * 1500000})
        connection.send(request_bytes("PUT", f"{ITEMS}/b", large) + request_bytes("PUT", f"{ITEMS}/c", "{}"))
        assert [connection.answer().status for _ in range(2)] == [413, 201]
