"""A retry with an idempotency key gets the first response with its body, and waits while its first attempt runs.
The body never shows another token's old documents, or any that have expired or were forgotten."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote

import pytest
from client import request_bytes, wait_until

HEADERS = ("etag", "location", "coracle-change", "coracle-actions", "coracle-revision-before")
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
        assert [again.header(name) for name in HEADERS] == [self.first.header(name) for name in HEADERS]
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
        assert node.request("DELETE", f"/v1/collections/{name}?drop=true").status == 204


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


def refer(node, collection, field, on_delete):
    path = f"/v1/collections/{collection}/references/{field}?to=items&on_delete={on_delete}"
    assert node.request("PUT", path).status < 300


def test_after_compaction_the_history_has_the_first_body(make_cluster):
    """Method: so much is written that the segment of the entries moves to the history, and the node restarts."""
    cluster = make_cluster(1, ["--compact-bytes", "100000"]).start()
    node, _ = cluster.wait_formed()
    known, generated = write_each_kind(node)
    writes = [*known, generated, Write(node, "pop", "DELETE", ITEMS + "?n:eq=2&limit=1")]
    drop(node, "items", "orders")

    def has_old_segment():
        return any(Path(node.data_dir, "history").glob("*.log"))

    wait_until("the history has the entries", lambda: write_megabytes(node, 4) or has_old_segment())
    assert [w.headers for w in writes if not w.is_repeated(node)] == []
    node.stop()
    node.start()
    cluster.wait_formed()
    assert [w.headers for w in writes if not w.is_repeated(node)] == []


def test_without_a_history_only_unchanged_documents_outlast_a_compaction(make_cluster):
    cluster = make_cluster(1, ["--compact-bytes", "100000", "--history", "off"]).start()
    node, _ = cluster.wait_formed()
    known, generated = write_each_kind(node)
    wait_until("the entries are gone", lambda: write_megabytes(node, 4) or generated.replay(node) == b"")
    node.stop()
    node.start()
    cluster.wait_formed()
    assert all(write.is_repeated(node) for write in known)
    drop(node, "items", "orders")
    assert {write.replay(node) for write in known} == {b""}


def test_a_replay_counts_the_actions_of_its_delete(node):
    refer(node, "lines", "item", "cascade")
    refer(node, "notes", "item", "null")
    for name in "abc":
        assert node.put(name, json.dumps({"name": name})).status == 201
        for child, collection in ((name + "1", "lines"), (name + "2", "lines"), (name, "notes")):
            assert node.put(child, json.dumps({"item": name}), collection).status == 201
    single = Write(node, "single", "DELETE", ITEMS + "/a")
    pop = Write(node, "pop", "DELETE", ITEMS + "?name:eq=b&limit=1")
    minimal = Write(node, "minimal", "DELETE", ITEMS + "?name:eq=c&limit=1", headers={"Prefer": "return=minimal"})
    assert single.first.header("coracle-actions") == "3" and single.replay(node) == b""
    assert minimal.first.json() == {"changed": 1, "cascaded": {"lines": 2}, "nulled": {"notes": 1}}
    assert pop.first.json() == {**minimal.first.json(), "documents": [{"id": "b", "name": "b"}]}
    assert pop.is_repeated(node) and minimal.is_repeated(node)


def test_a_replay_names_the_change_that_its_client_has_named(node):
    named = {"Prefer": "change=checkout"}
    writes = [Write(node, "put", "PUT", ITEMS + "/a", {}, named), transact(node, "all", put("items/b"), headers=named)]
    assert all(write.first.header("coracle-change") and write.is_repeated(node) for write in writes)


def test_a_replay_has_the_write_that_its_own_cascade_has_deleted(node):
    assert node.put("cart", "{}").status == 201
    assert node.put("line", '{"item":"cart"}', "lines").status == 201
    refer(node, "lines", "item", "cascade")
    write = transact(
        node, "checkout", {"method": "patch", "path": "lines/line", "body": {"sold": True}},
        {"method": "delete", "path": "items/cart"}, {"method": "post", "path": "orders", "body": {}},
    )  # fmt: skip
    assert [result["status"] for result in write.first.json()["results"]] == [204, 204, 201]
    assert write.is_repeated(node)


@pytest.mark.parametrize("has_created", [True, False])
def test_a_replayed_upsert_shows_its_own_document(node, has_created):
    """Method: the index becomes caseless, so that the key finds an older document."""
    assert node.request("PUT", ITEMS + "/indexes/login?unique=true").status == 201
    assert node.put("old", '{"login":"ada"}').status == 201
    assert has_created or node.put("new", '{"login":"ADA"}').status == 201
    upsert = {"method": "upsert", "path": "items", "key": {"login": "ADA"}, "create": {"id": "new"}}
    write = transact(node, "upsert", upsert)
    assert node.request("DELETE", ITEMS + "/new").status == 204
    assert node.request("PUT", ITEMS + "/indexes/login?unique=caseless").status < 300
    assert write.is_repeated(node)


def test_a_replayed_delete_by_filter_has_its_document(node):
    for due in range(4):
        assert node.put(f"job{due}", json.dumps({"due": due, "mail": "ada@example.org"})).status == 201
    pops = [Write(node, f"pop{i}", "DELETE", f"{ITEMS}?due:lte=5&sort=due&limit=1{options}")
            for i, options in enumerate(("", "&fields=id", "&with=revision"))]  # fmt: skip
    assert all(f'"job{i}"'.encode() in pop.first.body for i, pop in enumerate(pops))
    assert all(pop.is_repeated(node) for pop in pops)
    assert [job["id"] for job in node.get(ITEMS).json()] == ["job3"]


def import_jobs(node, jobs_n, text=""):
    lines = "".join(json.dumps({"id": f"job{i}", "due": -i, "text": text}) + "\n" for i in range(jobs_n))
    assert node.request("POST", ITEMS, lines, {"Content-Type": "application/x-ndjson"}).status == 200


@pytest.mark.parametrize("method, body", [("DELETE", None), ("PATCH", {"done": True})])
def test_a_replayed_bulk_change_lists_its_documents(node, method, body):
    """Method: the documents need several entries, which leave the memory."""
    import_jobs(node, 900, "x" * 2000)
    writes = [Write(node, order, method, f"{ITEMS}?done:exists=false&limit=400{order}", body)
              for order in ("&sort=due", "&fields=id")]  # fmt: skip
    assert [len(write.first.json()["documents"]) for write in writes] == [400, 400]
    assert all(write.is_repeated(node) for write in writes)
    drop(node, "items")
    write_megabytes(node, 3)
    assert all(write.is_repeated(node) for write in writes)


def test_workers_that_race_for_jobs_each_get_their_own_again(node):
    import_jobs(node, 800)
    with ThreadPoolExecutor(4) as pool:
        pop = ITEMS + "?due:lte=0&sort=due&limit=20"
        pops = list(pool.map(lambda number: Write(node, f"pop{number}", "DELETE", pop), range(32)))
    assert len({job["id"] for pop in pops for job in pop.first.json()["documents"]}) == 32 * 20
    assert all(pop.is_repeated(node) for pop in pops)


@pytest.mark.parametrize("ids", ["id:eq=7", "id=7", "filter=" + quote('{"id":{"in":[7,"7"]}}')])
def test_a_filter_that_names_one_id_makes_no_claim(node, ids):
    assert node.request("POST", ITEMS, '{"id":7,"tenant":1,"paid":0}').status == 201
    pay = [{"op": "increment", "path": "/paid", "value": 10}]
    write = Write(node, "pay", "PATCH", f"{ITEMS}?{ids}&tenant:eq=1&limit=1", pay)
    assert write.is_repeated(node)
    assert node.request("PATCH", ITEMS + "/7", '{"note":"called"}').status == 200
    assert write.is_repeated(node) and node.get(ITEMS + "/7").json()["paid"] == 10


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
    for limit in 1, 2:
        assert node.put("d", '{"secret":"private"}').status == 201
        pop = Write(node, f"pop{limit}", "DELETE", f"{ITEMS}?id:eq=d&limit={limit}", headers=ada)
        assert b"private" in pop.replay(node) and pop.replay(node, bob) == b'{"changed":1}'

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
    pops = [Write(node, f"pop{limit}", "DELETE", f"{ITEMS}?n:eq=1&limit={limit}") for limit in (1, 2)]
    drop(node, "items")
    assert all(write.is_repeated(node) for write in (*erased, *pops))
    assert node.request("POST", "/v1/cluster/forget").status < 300
    assert [write.replay(node) for write in erased] == [b"", b""]
    assert kept.is_repeated(node) and {pop.replay(node) for pop in pops} == {b'{"changed":1}'}


def test_an_expired_version_does_not_come_back(node):
    """Method: the time to live comes from the write itself, or from an earlier one."""
    lasting = Write(node, "lasting", "PUT", ITEMS + "/lasting?expires_in=3600", {"n": 1})
    assert node.request("PATCH", ITEMS + "/lasting", '{"n":2}').status == 200
    lasting_pop = Write(node, "lasting pop", "DELETE", ITEMS + "?id:eq=lasting&limit=1")
    pops = []
    while not pops or pops[-1].first.json()["changed"] == 0:  # On a slow machine, it may expire first.
        assert node.request("PUT", ITEMS + "/popped?expires_in=1", "{}").status == 201
        pops.append(Write(node, f"pop{len(pops)}", "DELETE", ITEMS + "?id:eq=popped&limit=1"))
    assert node.request("PUT", ITEMS + "/earlier?expires_in=3600", "{}").status == 201
    writes = [
        Write(node, "own", "PUT", ITEMS + "/own?expires_in=1", {"n": 1}),
        Write(node, "earlier", "PATCH", ITEMS + "/earlier", {"n": 1}),
    ]
    assert node.request("PATCH", ITEMS + "/earlier?expires_in=1", "{}").status == 200
    wait_until("they expire", lambda: node.get(ITEMS).json() == [])
    assert [write.replay(node) for write in writes] == [b""] * 2

    for name in ("own", "earlier"):
        assert node.put(name, "{}").status == 201
    assert [write.replay(node) for write in writes] == [b""] * 2
    assert pops[-1].replay(node) == b'{"changed":1}'
    assert lasting.is_repeated(node) and lasting_pop.is_repeated(node)


@pytest.mark.parametrize("ids", ["", "&id:in=job,other"])
def test_a_replayed_claim_gives_no_job_to_two_workers(node, ids):
    claim = ITEMS + "?state:eq=ready&limit=1" + ids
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
