"""A retry with an idempotency key gets the first response with its body, and waits while its first attempt runs.
The body never shows another token's old documents, or any that have expired or were forgotten."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import request_bytes, wait_until

ITEMS, TRANSACTIONS = "/v1/collections/items", "/v1/transactions"
SERIAL = {"properties": {"id": {"type": "integer", "x-serial": True}, "item": {"type": "string"}}}


class Write:
    """Sends a write with its key, and keeps the first response."""

    def __init__(self, node, key, method, path, body=None, headers=None):
        self.request = (method, path, None if body is None else json.dumps(body))
        self.headers = {"Idempotency-Key": key, **(headers or {})}
        self.first = node.request(*self.request, self.headers)
        assert self.first.status < 300 and self.first.header("idempotency-replayed") is None, self.first

    def replay(self, node, headers=None):
        again = node.request(*self.request, self.headers | (headers or {}))
        assert (again.status, again.header("idempotency-replayed")) == (self.first.status, "true"), again
        assert [again.header(h) for h in ("etag", "location")] == [self.first.header(h) for h in ("etag", "location")]
        return again.body

    def is_repeated(self, node):
        return self.replay(node) == self.first.body != b""


def transact(node, key, *operations, headers=None):
    return Write(node, key, "POST", TRANSACTIONS, {"operations": operations}, headers)


def put(path, **body):
    return {"method": "put", "path": path, "body": body}


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def drop(node, *collections):
    for name in collections:
        assert node.request("DELETE", f"/v1/collections/{name}").status == 204


def write_megabytes(node, megabytes):
    for _ in range(2 * megabytes):
        assert node.put("large", json.dumps({"text": "x" * 500_000}), "ballast").status in (200, 201)


def write_each_kind(node):
    """Returns the writes whose ids a retry can tell, and a transaction that generates ids. None changes another's."""
    assert node.request("PUT", "/v1/collections/orders/schema/current?table=true", json.dumps(SERIAL)).status < 300
    for name in "abcde":
        assert node.put(name, '{"n":1}').status == 201
    known = [
        Write(node, "put", "PUT", ITEMS + "/new", {"n": 2}),
        Write(node, "replace", "PUT", ITEMS + "/a", {"n": 2}),
        Write(node, "patch", "PATCH", ITEMS + "/b", {"m": 3}),
        Write(node, "create", "PATCH", ITEMS + "/created?create=true", {"m": 3}),
        Write(node, "post", "POST", ITEMS, {"n": 4}),
        Write(node, "serial", "POST", "/v1/collections/orders", {"item": "oar"}),
        transact(
            node, "mixed", put("items/c", n=5), {"method": "check", "path": "items/none", "if_none_match": "*"},
            put("items/other", n=6), {"method": "delete", "path": "items/d"},
            {"method": "patch", "path": "items/e", "body": {"m": 7}},
        ),
    ]  # fmt: skip
    assert [result["status"] for result in known[-1].first.json()["results"]] == [200, 200, 201, 204, 200]
    posts = [{"method": "post", "path": name, "body": {"item": "sail"}} for name in ("orders", "items", "orders")]
    return known, transact(node, "generated", *posts)


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().wait_formed()[0]


# ---- Bodies ----


def test_a_replay_has_the_first_body(make_cluster):
    """Method: the documents are unchanged, then deleted, then on the disk alone, and then the leader dies."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, followers = cluster.wait_formed()
    known, generated = write_each_kind(leader)

    def check(node):
        assert [w.headers for w in (*known, generated) if not w.is_repeated(node)] == []

    check(leader)
    drop(leader, "items", "orders")
    check(followers[0])
    write_megabytes(leader, 3)
    check(leader)
    leader.kill()
    cluster.wait_leader()
    check(followers[0])
    assert followers[0].get(ITEMS).json() == []


def test_a_minimal_replay_has_no_body(node):
    minimal = {"Prefer": "return=minimal"}
    assert Write(node, "post", "POST", ITEMS, {}).replay(node, minimal) == b""
    write = transact(node, "transaction", put("items/a"), headers=minimal)
    assert write.first.status == 204 and write.replay(node) == b""


@pytest.mark.parametrize("size", [120, 121, 1000])
def test_each_put_keeps_its_status(node, size):
    """Goal: also where the key's note has too few bits, and the documents are gone."""
    transact(node, "some", *(put(f"items/{i}") for i in range(size) if i % 7 in (0, 3, 4)))
    write = transact(node, "all", *(put(f"items/{i}", n=i) for i in range(size)))
    assert {result["status"] for result in write.first.json()["results"]} == {200, 201}
    drop(node, "items")
    assert write.is_repeated(node)


def test_after_compaction_only_unchanged_documents_come_back(make_cluster):
    cluster = make_cluster(1, ["--compact-bytes", "100000"]).start()
    node, _ = cluster.wait_formed()
    known, generated = write_each_kind(node)
    wait_until("the entries are gone", lambda: write_megabytes(node, 1) or generated.replay(node) == b"")
    node.stop()
    node.start()
    cluster.wait_formed()
    assert all(write.is_repeated(node) for write in known)
    drop(node, "items", "orders")
    assert {write.replay(node) for write in known} == {b""}


# ---- What a replay must not show ----


def test_another_token_gets_no_old_version(node):
    ada, bob = (bearer(node.request("POST", "/v1/tokens", json.dumps({"name": name, "may": "write"})).json()["token"])
                for name in ("ada", "bob"))  # fmt: skip
    writes = []
    for name, method in (("a", "PATCH"), ("b", "PATCH"), ("c", None)):
        assert node.put(name, '{"secret":"private"}').status == 201
        patch = {"method": "patch", "path": f"items/{name}", "body": {}}
        writes.append(Write(node, name, method, f"{ITEMS}/{name}", {}, ada) if method else
                      transact(node, name, patch, headers=ada))  # fmt: skip
    assert all(write.replay(node, bob) == write.first.body for write in writes)  # Bob can read these anyway.

    assert node.put("a", "{}").status == 200
    for name in "bc":
        assert node.request("DELETE", f"{ITEMS}/{name}").status == 204
    for write in writes:
        assert b"private" in write.replay(node)
        assert write.replay(node, bob) == b""
        assert node.request(*write.request, {"Idempotency-Key": write.headers["Idempotency-Key"]}).body == b""


def test_the_actions_of_references_stay_hidden(node):
    assert node.request("PUT", "/v1/collections/notes/references/item?to=items&on_delete=null").status < 300
    assert node.put("a", "{}").status == 201
    assert node.put("n", '{"item":"a","text":"private"}', "notes").status == 201
    write = transact(node, "delete", {"method": "delete", "path": "items/a"}, put("items/b"))
    drop(node, "notes", "items")
    assert write.is_repeated(node) and len(write.first.json()["results"]) == 2


def test_a_forget_erases_the_bodies_of_replays(node):
    erased = [Write(node, "put", "PUT", ITEMS + "/a", {"n": 1}), transact(node, "transaction", put("items/b", n=1))]
    kept = Write(node, "kept", "PUT", "/v1/collections/kept/a", {"n": 1})
    drop(node, "items")
    assert all(write.is_repeated(node) for write in erased)
    assert node.request("POST", "/v1/cluster/forget").status < 300
    assert [write.replay(node) for write in erased] == [b"", b""]
    assert kept.is_repeated(node)


def test_an_expired_document_does_not_come_back(node):
    """Method: the time to live comes from the write itself, from an earlier one, or from a later one."""
    lasting = Write(node, "lasting", "PUT", ITEMS + "/lasting?expires_in=3600", {"n": 1})
    assert node.request("PATCH", ITEMS + "/lasting", '{"n":2}').status == 200
    assert node.request("PUT", ITEMS + "/earlier?expires_in=3600", "{}").status == 201
    writes = [
        Write(node, "own", "PUT", ITEMS + "/own?expires_in=1", {"n": 1}),
        Write(node, "earlier", "PATCH", ITEMS + "/earlier", {"n": 1}),
        transact(node, "later", put("items/later", n=1)),
    ]
    for name in ("earlier", "later"):
        assert node.request("PATCH", f"{ITEMS}/{name}?expires_in=1", "{}").status == 200
    wait_until("they expire", lambda: len(node.get(ITEMS).json()) == 1)
    assert [write.replay(node) for write in writes] == [b""] * 3

    for name in ("own", "earlier", "later"):
        assert node.put(name, "{}").status == 201
    assert [write.replay(node) for write in writes] == [b""] * 3
    assert lasting.is_repeated(node)


def test_a_replayed_claim_gives_no_job_to_two_workers(node):
    claim = ITEMS + "?state:eq=ready&limit=1"
    assert node.put("job", '{"state":"ready"}').status == 201
    first = Write(node, "first", "PATCH", claim, {"state": "first"})
    assert first.replay(node) == first.first.body
    assert node.put("job", '{"state":"ready"}').status == 200
    assert Write(node, "second", "PATCH", claim, {"state": "second"}).first.json()["changed"] == 1
    again = node.request(*first.request, first.headers)
    assert (again.status, again.code) == (409, "document_changed")


# ---- Waiting for the first attempt ----


@pytest.fixture
def stalled(make_cluster):
    """The leader, a follower, a connection whose write with the key "k" cannot commit, and the paused majority."""
    cluster = make_cluster(5, ["--follower-writes", "forward"]).start()
    leader, (follower, *paused) = cluster.wait_formed()
    assert follower.put("warm", "{}", "other").status == 201
    for node in paused:
        node.pause()
    with leader.connect() as first:
        first.send(request_bytes("POST", ITEMS, '{"n":1}', {"Idempotency-Key": "k"}))
        wait_until("the first attempt runs", lambda: retry(leader, "{", "?wait_ms=0").status == 409)
        yield leader, follower, first, paused
    for node in paused:
        node.resume()


def retry(node, body, query=""):
    return node.request("POST", ITEMS + query, body, {"Idempotency-Key": "k"})


@pytest.mark.deadlines
def test_a_retry_waits_for_its_first_attempt(stalled):
    leader, follower, first, paused = stalled
    large = json.dumps({"text": "x" * 200_000})
    with ThreadPoolExecutor(6) as pool:
        same = [pool.submit(retry, node, '{"n":1}') for node in (leader, follower)]
        others = [pool.submit(retry, node, body) for node in (leader, follower) for body in ('{"n":2}', large)]

        # Other clients get their answers meanwhile, also over the follower's shared connection.
        for node in (leader, follower):
            late = retry(node, '{"n":1}', "?wait_ms=200")
            assert (late.status, late.code, late.header("retry-after")) == (409, "idempotency_key_in_flight", "1")
            assert node.request("POST", ITEMS, "{").code == "invalid_json"
        assert not any(each.done() for each in same + others)

        for node in paused:
            node.resume()
        stored = first.answer()
        assert [(each.result().status, each.result().body) for each in same] == [(201, stored.body)] * 2
        assert [each.result().code for each in others] == ["idempotency_key_reused"] * 4
    assert leader.get(ITEMS).json() == [stored.json()]
