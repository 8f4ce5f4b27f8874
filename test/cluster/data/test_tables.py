"""Tables on real nodes: their declaration, timestamps, filling, limits, backups and ordered writes."""

import json

import pytest
from cluster import Maker
from lines import NDJSON

TIME = {"type": ["string", "null"], "format": "date-time"}
STAMPS = {name: TIME | {"x-timestamp": name} for name in ("created", "updated")}
COUNTER = {"n": {"type": "integer", "default": 10}}
LONG_AGO = "2001-01-01T00:00:00.000Z"
INCREMENT = {"method": "patch", "body": [{"op": "increment", "path": "/n", "value": 1}]}
PUT_EMPTY, DELETE = {"method": "put", "body": {}}, {"method": "delete"}


class Collection:
    def __init__(self, node, name):
        self.node, self.name = node, name

    def send(self, method, path="", body=None, headers=None):
        text = None if body is None else json.dumps(body)
        return self.node.request(method, f"/v1/collections/{self.name}{path}", text, headers)

    def declare(self, fields, query="table=true", **rules):
        return self.send("PUT", f"/schema/current?{query}", {"properties": fields, **rules})

    def add_all(self, documents, query=""):
        text = "".join(json.dumps(document) + "\n" for document in documents)
        answer = self.node.request("POST", f"/v1/collections/{self.name}?{query}", text, {"Content-Type": NDJSON})
        return [json.loads(line) for line in answer.body.splitlines()]

    def all(self):
        return self.send("GET", "?limit=1000").json()

    def marks(self):
        rows = [row for row in self.node.get("/v1/schemas").json() if row["collection"] == self.name]
        return [mark for row in rows for mark in ("strict", "table", "unfinished") if row.get(mark)]

    def commit(self, method, headers=None, **fields):
        operation = {"method": method, "path": f"{self.name}/a", **fields}
        return self.node.request("POST", "/v1/transactions", json.dumps({"operations": [operation]}), headers)

    def read(self, **entry):
        read = {"path": self.name, "overlay": [{"path": f"{self.name}/a", **entry}]}
        return self.node.request("POST", "/v1/reads", json.dumps({"reads": [read]}))


@pytest.fixture(scope="module")
def follower(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("tables"))
    yield maker(3, ["--follower-writes", "forward"]).start().wait_formed()[1][0]
    maker.close()


@pytest.fixture
def items(follower, request):
    return Collection(follower, request.node.name)


def restore(node, text, query=""):
    return node.request("POST", f"/v1/collections?{query}", text, {"Content-Type": NDJSON})


def backup(node):
    return node.request("GET", "/v1/collections", None, {"Accept": NDJSON}).body.decode()


def test_the_mark_stays_until_a_parameter_removes_it(items):
    assert items.declare(COUNTER, "table=true&strict=false").status == 400
    assert items.declare(COUNTER, "strict=true&existing=fill").status == 400
    table = ["strict", "table"]
    for query, marks in [("table=false", []), ("table=true", table), ("", table), ("strict=true", table),
                         ("table=false", ["strict"]), ("table=true", table), ("strict=false", [])]:
        assert items.declare(COUNTER, query).status < 300
        assert items.marks() == marks, query
        assert ("n" in items.send("PUT", "/a", {}).json()) == (marks == table)
        items.send("DELETE", "/a")


def test_an_import_says_whether_a_completed_line_is_stored(items):
    line = {"id": "a", "at": "2001-01-01T01:00:00+01:00"}
    for fields, query in [({"at": TIME}, "strict=true"), ({"at": TIME} | COUNTER | STAMPS, "table=true")]:
        items.send("DELETE", "/a")
        items.declare(fields, query)
        assert items.add_all([line])[0]["status"] == 201
        assert items.all()[0]["at"] == LONG_AGO
        assert [one["equal"] for one in items.add_all([line, line | {"at": "2001-01-01T01:00:00Z"}])] == [True, False]


def test_only_imports_and_undos_change_created(items):
    items.declare(COUNTER | STAMPS)
    first = items.send("PUT", "/a", {"created": None, "updated": LONG_AGO}).json()
    assert first["created"] == first["updated"] > LONG_AGO
    old = {"id": "a", "created": LONG_AGO, "updated": LONG_AGO}
    assert {items.send("PATCH", path, old).status for path in ("/a", "?id:eq=a&limit=all")} == {422}
    assert items.send("GET", "/a").json() == first
    for write in (lambda: items.send("PUT", "/a", old), lambda: items.commit("put", body=old),
                  lambda: items.commit("put", writes=[PUT_EMPTY | {"body": one} for one in ({"created": 5}, old)]),
                  lambda: items.add_all([old], "existing=merge"),
                  lambda: items.add_all([{"id": "a"}, {"id": "a"}], "existing=replace")):
        revision = items.send("GET", "/a").revision
        write()
        now = items.send("GET", "/a")
        assert now.revision > revision
        assert now.json()["created"] == first["created"] and now.json()["updated"] >= first["updated"]
    items.commit("put", {"Prefer": "change=u, change-kind=undo"}, body=old)
    assert items.all()[0]["created"] == LONG_AGO < items.all()[0]["updated"]
    items.add_all([old], "existing=replace&timestamps=keep")
    assert items.all() == [old | {"n": 10}]


def test_timestamps_keep_leaves_updated_alone(items):
    def commit(method, **fields):
        body = json.dumps({"operations": [{"method": method, "path": f"{items.name}/a", **fields}]})
        return items.node.request("POST", "/v1/transactions?timestamps=keep", body)

    items.declare(COUNTER | STAMPS | {"text": {"type": "string"}})
    old, other = dict.fromkeys(STAMPS, LONG_AGO), dict.fromkeys(STAMPS, "2002-02-02T00:00:00.000Z")
    writes = [
        lambda n: items.send("PUT", "/a?timestamps=keep", n | old),
        lambda n: items.send("PUT", "/a?timestamps=keep", n | other | {"text": "x" * 100_000}),
        lambda n: items.send("PUT", "/a?timestamps=keep", n),
        lambda n: items.send("PATCH", "/a?timestamps=keep", n | {"updated": other["updated"]}),
        lambda n: items.send("PATCH", "?id=a&limit=1&timestamps=keep", n),
        lambda n: items.send("PATCH", "?id=a&limit=all&timestamps=keep", n),
        lambda n: commit("put", body=n),
        lambda n: commit("patch", body=n),
        lambda n: commit("put", writes=[PUT_EMPTY, {"method": "patch", "body": n}]),
        lambda n: commit("put", writes=[DELETE, {"method": "put", "body": old}, {"method": "patch", "body": n}]),
    ]
    for n, write in enumerate(writes):
        assert write({"n": n}).status < 300
        assert items.send("GET", "?fields=id,n,created,updated").json() == [{"id": "a", "n": n} | old]
    undone = items.send("PUT", "/a?timestamps=keep", other, {"Prefer": "change=1, change-kind=undo"})
    assert undone.json() == {"id": "a", "n": 10} | other | {"updated": LONG_AGO}

    new = items.send("PATCH", "/b?create=true&timestamps=keep", {"updated": None}).json()
    assert new["created"] > LONG_AGO and new["updated"] is None
    assert items.send("PATCH", "/b?timestamps=keep", {}).json() == new


def test_timestamps_keep_needs_no_table_and_belongs_to_the_keyed_request(items):
    key = {"Idempotency-Key": items.name}
    assert items.send("PUT", "/a?timestamps=keep", {"updated": 1}, key).json() == {"id": "a", "updated": 1}
    assert items.send("PUT", "/a?timestamps=keep", {"updated": 1}, key).status < 300
    assert items.send("PUT", "/a", {"updated": 1}, key).json()["code"] == "idempotency_key_reused"
    assert items.send("PUT", "/a?timestamps=true", {}).status == 400
    for path in ("/a?", "?", "?id=a&limit=all&", "?limit=all&"):
        assert items.send("DELETE", path + "timestamps=keep").status == 400


def test_a_put_with_timestamps_keeps_its_conditions_and_expiry(follower):
    outcomes = []
    for items, fields in [(Collection(follower, "unstamped"), {}), (Collection(follower, "stamped"), STAMPS)]:
        items.declare(fields | {"id": {"type": "integer"}})
        answers = [items.send("PUT", f"/1?{query}", {}, headers) for query, headers in [
            ("expires_in=keep", {}), ("", {"If-Match": "*"}), ("expires_in=900&renew=false", {}),
            ("", {"If-None-Match": "*"}), ("", {"If-Match": '"1"'}), ("expires_in=keep", {"If-Match": "*"}), ("", {})]]
        outcomes.append([(one.status, bool(one.header("Coracle-Expires-In")), one.json().get("id")) for one in answers])
    assert outcomes[0] == outcomes[1] and outcomes[0][-2:] == [(200, True, 1), (200, False, 1)]


def test_filling_asks_first_and_invents_no_time(items):
    items.add_all([{"id": "a", "updated": "2001-01-01T00:00:00Z"}], "expires_in=900")
    complete = items.send("PUT", "/b", {"n": 1, "created": None})
    for query, status in [("", 409), ("&existing=keep", 409), ("&existing=fill&dry_run=true", 200)]:
        answer = items.declare(COUNTER | STAMPS, "table=true" + query)
        assert (answer.status, answer.json()["incomplete"], items.marks()) == (status, 1, [])
    never_null = {"created": STAMPS["created"] | {"type": "string"}}
    refused = items.declare(COUNTER | STAMPS | never_null, "table=true&existing=fill", required=["created"])
    assert "nullable" in refused.json()["documents"][0]["detail"]

    assert items.declare(COUNTER | STAMPS, "table=true&existing=fill", required=["created"]).json()["filled"] == 1
    assert items.all()[0] == {"id": "a", "n": 10, "created": None, "updated": LONG_AGO}
    assert items.send("GET", "/a").header("Coracle-Expires-In")
    assert items.send("GET", "/b").revision == complete.revision
    assert items.send("PATCH", "/a", {"n": 2}).json()["created"] is None
    assert items.send("PATCH", "/a", {"created": LONG_AGO}).json()["created"] == LONG_AGO


def test_unique_values_count_the_completed_documents(items):
    assert items.send("PUT", "/indexes/n?unique=true").status == 201
    for documents in ([{"id": "a"}, {"id": "b"}], [{"id": "a"}, {"id": "b", "n": 10}]):
        items.add_all(documents, "existing=replace")
        refused = items.declare(COUNTER, "table=true&existing=fill")
        assert [one["rule"] for one in refused.json()["documents"]] == ["unique"]
        assert (items.all(), items.marks()) == (documents, [])
    items.send("PUT", "/b", {"n": 11})
    assert items.declare(COUNTER, "table=true&existing=fill").status == 201
    assert items.send("PUT", "/c", {}).code == "not_unique"


def test_large_defaults_fit_batches_or_are_refused(items):
    text = {"text": {"default": "x" * 30_000}}
    documents = [{"id": f"{n:03}"} for n in range(300)]
    items.add_all(documents[:100])
    assert items.declare(text | {"parts": {"items": {"properties": text}}}, "table=true&existing=fill").status == 201
    assert {one["status"] for one in items.add_all(documents[100:200])} == {201}
    lines = [{"collection": items.name, "document": one} for one in documents[200:]]
    lines = [{"coracle_backup": 1, "documents": 100}, *lines, {"end": True, "documents": 100}]
    assert restore(items.node, "".join(json.dumps(line) + "\n" for line in lines), "existing=replace").status == 200
    assert items.send("GET", "?text:prefix=x&fields=id&limit=1000").json() == documents

    assert items.send("PUT", "/a", {"parts": [{}] * 100_000}).code == "document_too_large"
    posts = json.dumps({"operations": [{"method": "post", "path": items.name, "body": {}}] * 1000})
    assert items.node.request("POST", "/v1/transactions", posts).code == "transaction_too_large"
    overlay = [{"path": f"{items.name}/{n}", "document": {}} for n in range(1000)]
    reads = json.dumps({"reads": [{"path": items.name, "overlay": overlay}]})
    assert items.node.request("POST", "/v1/reads", reads).code == "transaction_too_large"


def test_a_filling_that_would_not_fit_changes_nothing(make_cluster):
    items = Collection(make_cluster(1, ["--max-data-bytes", "2000000"]).start().wait_formed()[0], "items")
    items.add_all([{}] * 1000)
    dry_run = items.declare({"text": {"default": "x" * 3000}}, "table=true&existing=fill&dry_run=true")
    assert "--max-data-bytes" in dry_run.json()["warnings"][0]
    assert items.declare({"text": {"default": "x" * 3000}}, "table=true&existing=fill").code == "store_full"
    assert items.marks() == []
    assert items.declare({"text": {"default": "x" * 1800}}, "table=true&existing=fill").json()["filled"] == 1000


def test_a_full_database_takes_a_transaction_that_frees_what_it_adds(make_cluster):
    items = Collection(make_cluster(1, ["--max-data-bytes", "2000"]).start().wait_formed()[0], "items")
    document = {"text": "x" * 1200}
    items.send("PUT", "/z", document)
    assert items.commit("put", body=document).code == "store_full"
    swap = [{"method": "put", "path": "items/a", "body": document}, {"method": "delete", "path": "items/z"}]
    assert items.node.request("POST", "/v1/transactions", json.dumps({"operations": swap})).status == 200


def test_backups_and_restarts_keep_a_table_as_it_is(make_cluster):
    clusters = [make_cluster(1).start() for _ in range(3)]
    items, copy, unfinished = (Collection(cluster.wait_formed()[0], "items") for cluster in clusters)
    items.send("PUT", "/old", {})
    items.declare(COUNTER | STAMPS, "table=true&existing=fill")
    items.send("PUT", "/new", {"n": 1})
    text = backup(items.node)
    assert text.startswith('{"coracle_backup":11,')
    for query in ("", "existing=replace"):
        assert restore(copy.node, text, query).status == 200
        assert (copy.all(), copy.marks()) == (items.all(), ["strict", "table"])

    copy.declare(COUNTER | STAMPS | {"later": {"default": 1}}, "existing=fill")
    assert b"Remove the collection's schema" in restore(copy.node, text, "existing=replace").body
    copy.send("DELETE", "/schema/current")
    assert restore(copy.node, text, "existing=replace").status == 200 and copy.all() == items.all()

    text = text.replace(',"n":10', "")
    assert restore(unfinished.node, text, "edited=true").code == "documents_need_filling"
    text = text.replace('"table":true', '"table":"unfinished"')
    assert restore(unfinished.node, text, "edited=true&existing=replace").status == 200
    unfinished.node.kill()
    unfinished.node.start()
    clusters[2].wait_formed()
    assert "unfinished" in unfinished.marks() and '"table":"unfinished"' in backup(unfinished.node)
    assert unfinished.send("GET", "/schema/current").header("Coracle-Table") == "unfinished"
    assert unfinished.send("DELETE", "?n:ne=10&limit=all").code == "field_being_filled"
    assert unfinished.declare(COUNTER | STAMPS, "").code == "documents_need_filling"
    assert unfinished.declare(COUNTER | STAMPS, "existing=fill").json()["filled"] == 1
    assert (unfinished.all(), unfinished.marks()) == (items.all(), ["strict", "table"])


def test_overlays_and_commits_complete_after_each_write(items):
    items.declare(COUNTER)
    assert items.read(document={}).json()["results"][0]["documents"] == [{"id": "a", "n": 10}]
    remove = {"method": "patch", "body": {"n": None}}
    for method, writes, n in [("post", [PUT_EMPTY, INCREMENT], 11), ("patch", [INCREMENT] * 2, 13),
                              ("patch", [remove, INCREMENT], 11), ("put", [DELETE, INCREMENT, INCREMENT], 12)]:
        read = items.read(writes=writes).json()
        assert items.commit(method, {"Prefer": "folded"}, writes=writes).status == 200
        assert items.all() == read["results"][0]["documents"] == [{"id": "a", "n": n}]
        assert read["tables"] == [items.name]
    assert items.read(writes=[INCREMENT, DELETE]).json()["results"][0]["documents"] == []
    assert items.commit("post", writes=[PUT_EMPTY]).json()["problem"]["code"] == "document_exists"
    assert items.commit("put", {"Prefer": "return=minimal, folded"}, body={"n": 1}).json()["tables"] == [items.name]

    failing = [PUT_EMPTY, {"method": "patch", "body": [{"op": "test", "path": "/n", "value": 12}]}]
    for problem in (items.read(writes=failing).json(), items.commit("put", writes=failing).json()["problem"]):
        assert (problem["code"], problem["write"]) == ("patch_test_failed", 1)
    for writes in ([], {}, [1], [{}], [{"method": "put"}], [PUT_EMPTY | {"if_match": "*"}], [PUT_EMPTY] * 1001,
                   [{"method": "put", "body": {"id": "b"}}], [{"method": "patch", "body": {"$set": {}}}]):
        assert [items.read(writes=writes).status, items.commit("put", writes=writes).status] == [400, 400]
    assert items.commit("put", writes=[DELETE]).status == 400
    assert items.all() == [{"id": "a", "n": 12}]


def test_the_retry_of_a_folded_commit_is_replayed_behind_a_table(items):
    headers = {"Prefer": "folded", "Idempotency-Key": "folded"}
    assert items.commit("put", headers, body={"n": 1}).status == 200
    items.declare(COUNTER)
    assert items.commit("put", headers, body={"n": 1}).header("Idempotency-Replayed") == "true"


def test_an_outdated_schema_fails_its_condition_before_any_document_is_judged(items):
    """The outdated schema lacks a field that documents have. Their refusal would advise removing that field."""
    path, newer = "/schema/current?existing=fill", {"properties": COUNTER | {"colour": {"default": "red"}}}
    assert items.declare(COUNTER).status == 201 and items.send("PUT", "/a", {}).status == 201
    seen = {"If-Match": items.send("GET", "/schema/current").header("etag")}
    for _ in range(2):  # as after a lost response
        assert items.send("PUT", path, newer, seen).status == 200
    assert items.send("PUT", path, {"properties": COUNTER | {"size": {"default": 1}}}, seen).status == 412
    assert items.all() == [{"id": "a", "n": 10, "colour": "red"}]
