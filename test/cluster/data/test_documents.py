"""Documents through the leader, read back from every node: the same bytes and the same ETags."""

import re

from client import document_path, request_bytes, wait_until
from documents import documents, wait_same


def read_everywhere(cluster, path, expected):
    """Waits until each node answers GET with these bytes; the one ETag that they all must give."""

    def etag(node):
        answer = node.get(path)
        return answer.header("etag") if (answer.status, answer.body) == (200, expected) else None

    etags = {wait_until(f"{n} has {path}", lambda n=n: etag(n)) for n in cluster.nodes}
    assert len(etags) == 1, etags
    return etags.pop()


def test_create_read_update_delete(trio):
    """Goal: the life of one document, seen from every node."""
    leader, followers = trio.wait_formed()
    created = leader.request("POST", "/v1/collections/items", b'{"name":"oar","price":1.50}')
    assert created.status == 201
    path = created.header("location")
    document_id = created.json()["id"]
    assert path == f"/v1/collections/items/{document_id}"
    # The id goes in front, and the client's own bytes follow.
    assert created.body == b'{"id":"%s","name":"oar","price":1.50}' % document_id.encode()
    assert re.fullmatch(r"[0-9A-HJKMNP-TV-Z]{26}", document_id), "a ULID"
    assert re.fullmatch(r'"\d+"', created.header("etag"))
    assert read_everywhere(trio, path, created.body) == created.header("etag")

    replacement = b'{"id":"%s","name":"paddle"}' % document_id.encode()
    replaced = leader.request("PUT", path, replacement)
    assert (replaced.status, replaced.body) == (200, replacement)
    assert replaced.revision > created.revision
    assert read_everywhere(trio, path, replacement) == replaced.header("etag")

    assert leader.request("DELETE", path).status == 204
    for node in trio.nodes:
        gone = wait_until("it is gone", lambda node=node: (a := node.get(path)).status == 404 and a)
        assert gone.code == "document_not_found"
    assert leader.request("DELETE", path).status == 404
    assert documents(leader) == {}


def test_a_thousand_documents_are_identical_on_all_three(trio, measured):
    """Goal: 1,000 documents written through the leader, pipelined on one connection, are the same on all
    three nodes: ids, bytes, and the ETags that the writes were answered with."""
    leader, followers = trio.wait_formed()
    bodies = {f"d{i:04}": b'{"id":"d%04d","n":%d,"pad":"%s"}' % (i, i, b"x" * (i % 300)) for i in range(1000)}
    with leader.connect() as connection:
        puts = [("PUT", document_path("thousand", i), b, {}) for i, b in bodies.items()]
        answers = connection.pipeline(puts)
    assert {a.status for a in answers} == {201}
    expected = {("thousand", i): (b, a.header("etag")) for (i, b), a in zip(bodies.items(), answers)}
    assert len({etag for _, etag in expected.values()}) == 1000
    wait_same(trio.nodes)
    for node in trio.nodes:
        assert documents(node) == expected
    with leader.connect() as connection:
        answers = connection.pipeline([("DELETE", document_path("thousand", i), None, {}) for i in bodies])
    assert {a.status for a in answers} == {204}
    assert wait_same(trio.nodes) == {}
    assert all(n.get("/v1/collections").json() == [] for n in followers)


def test_large_documents(trio):
    """Goal: a document of the full size gets everywhere, one byte more is refused and the connection told."""
    leader, _ = trio.wait_formed()
    limit = 1024 * 1024
    frame = b'{"id":"big","s":""}'
    body = frame[:-2] + b"x" * (limit - len(frame)) + frame[-2:]
    assert len(body) == limit
    put = leader.put("big", body)
    assert put.status == 201
    read_everywhere(trio, "/v1/collections/items/big", body)
    with leader.connect() as connection:
        connection.send(request_bytes("PUT", "/v1/collections/items/big", body + b" ")[:500])
        refused = connection.answer()
        assert (refused.status, refused.code) == (413, "document_too_large")
        assert refused.closes and connection.is_closed()
    assert read_everywhere(trio, "/v1/collections/items/big", body) == put.header("etag")
