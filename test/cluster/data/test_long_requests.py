"""Goal: on real nodes, long requests meet a real rename, and take no wrong document. In a serial table, they take the
documents that a page shows. Method: the requests go to a follower. test_schema_changes.c has all combinations."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import full_nodes
import pytest
from client import wait_until
from cluster import Maker
from lines import NDJSON, results_of
from process import is_sanitized, run
from related import Database
from test_changes import EVENTS, LINES, Stream

SERIAL = {"id": {"type": "integer", "x-serial": True}}
FIRST, RENAMED = {"keep": {}}, {"pinned": {"x-renamed-from": "keep"}}
USED_AGAIN = {"pinned": {}, "keep": {"default": False}}
CSV = {"Accept": "text/csv"}


@pytest.fixture(scope="module")
def db(tmp_path_factory) -> Iterator[Database]:
    maker = Maker(tmp_path_factory.mktemp("long"))
    yield Database(maker(3, ["--follower-writes", "forward"]).start().wait_formed()[1][0])
    maker.close()


def declare(db, name, fields):
    db.put(f"{name}/schema/current?table=true&existing=fill", {"properties": SERIAL | fields})


def test_a_bulk_delete_keeps_what_it_was_to_keep(db):
    """The children make the delete slow. The result must also be right if it ends before the rename."""
    declare(db, "projects", FIRST)
    db.load("projects", ({"id": n, "keep": n % 4 == 0} for n in range(1, 2001)))
    db.load("tasks", ({"id": n, "project": 1 + n % 2000} for n in range(30000)))
    db.refer("tasks", "project", "projects")
    with ThreadPoolExecutor() as pool:
        deleting = pool.submit(db.delete, "projects?keep:ne=true&limit=all")
        wait_until("the delete has begun", lambda: db.get("projects/1") is None, every_s=0)
        declare(db, "projects", RENAMED)
        answer = deleting.result()
    assert db.count("projects", "pinned:eq=true") == 500
    assert db.count("projects") == 2000 - answer.json()["changed"]
    assert answer.status == 200 or answer.json()["problem"]["code"] == "invalid_field"


@pytest.mark.parametrize("name, others, headers, code", [
    ("lines", "", LINES, "invalid_field"), ("events", ",unrelated", EVENTS, "schema_replaced")])
def test_a_stream_ends_with_the_problem(db, name, others, headers, code):
    declare(db, name, FIRST)
    db.load(name, [{"keep": True}, {"keep": False}])
    with Stream(db.node, f"?since=0&collection={name}{others}&keep:ne=true", headers) as stream:
        assert [event.get("id") for event in stream.changes()] == [None, "2"]
        declare(db, name, FIRST | {"note": {}})
        db.put(f"{name}/3", {})
        assert [event["id"] for event in stream.changes()] == ["3"]
        declare(db, name, RENAMED)
        rest = stream.process.stdout.read()
        assert stream.process.wait() == 0
    assert "document" not in rest
    assert json.loads(rest[rest.index('{"problem"'):])["problem"]["code"] == code


def test_an_import_that_pauses_misses_no_rename(db):
    declare(db, "imported", FIRST)

    def body():
        yield b'{"id":1,"keep":true}\n'
        wait_until("the first line is stored", lambda: db.get("imported/1"))
        declare(db, "imported", RENAMED)
        declare(db, "imported", USED_AGAIN)
        yield b'{"id":2,"keep":true}\n{"id":3}\n'

    results = results_of(db.node.request("POST", "/v1/collections/imported", body(), {"Content-Type": NDJSON}).body)
    assert [result.get("code") for result in results] == [None, "schema_replaced", None]
    assert db.get("imported") == [{"id": 1, "pinned": True, "keep": False}, {"id": 3, "keep": False}]


def ids_in_csv(db, target):
    return [int(row.split(",")[0]) for row in db.node.get(target, headers=CSV).body.decode().split()[1:]]


def check_serial_order(db, name, ids):
    """Each limit takes the next of these ids, which have no `done` yet."""
    def pending():
        return [row["id"] for row in db.get(f"{name}?done:ne=true&limit=1")]

    target = f"/v1/collections/{name}"
    assert ids_in_csv(db, f"{target}?fields=id") == ids
    assert ids_in_csv(db, f"{target}?after={ids[8]}&limit=3") == ids[9:12]
    taken = 0
    for method, limit in [("DELETE", 3), ("DELETE", 1), ("PATCH", 1), ("PATCH", 700), ("DELETE", 700), ("PATCH", 1)]:
        answer = db.send(method, f"{name}?done:ne=true&limit={limit}", {"done": True} if method == "PATCH" else None)
        assert (answer.status, answer.json()["changed"]) == (200, limit), answer.body
        assert [row["id"] for row in answer.json()["documents"]] == ids[taken:taken + limit]
        taken += limit
        assert pending() == [ids[taken]]


@pytest.mark.parametrize("name", ["indexed", "unindexed"])
def test_limits_and_csv_follow_the_pages(db, name):
    """Without the index, which a full node gives up, a scan sorts the ids in several passes."""
    ids = list(range(1, 17001))
    declare(db, name, {"done": {"type": "boolean"}})
    if name == "unindexed":
        assert db.delete(f"{name}/indexes/id").status == 204
    db.load(name, ({"id": n} for n in ids))
    check_serial_order(db, name, ids)


@pytest.mark.long
def test_serial_order_has_no_limit_of_its_own(db):
    """A sorted export or change can have only 100,000 documents."""
    ids = list(range(1, 120001))
    declare(db, "large", {})
    db.load("large", ({"id": n} for n in ids))
    assert ids_in_csv(db, "/v1/collections/large") == ids
    assert db.delete("large?id:exists=true&limit=119999").json() == {"changed": 119999}
    assert db.get("large") == [{"id": 120000}]


def start_small_node(make_cluster):
    cluster = make_cluster(1, ["--expect", "1"])
    full_nodes.cap(cluster.nodes[0], 64)
    return Database(cluster.start().wait_leader())


@pytest.mark.long
@pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")
def test_a_full_node_deletes_in_the_order_of_the_pages(make_cluster):
    db = start_small_node(make_cluster)
    declare(db, "articles", {"text": {}})
    stored = full_nodes.fill(db.node, make=lambda n: {"id": n + 1, "text": "x" * 300})
    deleted = 0
    for limit in (1, 3, 20000):
        answer = wait_until("a delete", lambda: (
            a := db.delete(f"articles?id:exists=true&limit={limit}")).status != 503 and a, full_nodes.PATIENCE_S)
        assert answer.status == 200, answer.body
        deleted += limit
        assert db.get("articles?limit=1&fields=id") == [{"id": deleted + 1}]
    assert full_nodes.count(db.node) == stored - deleted


@pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")
@pytest.mark.parametrize("has_early_match", [False, True])
def test_an_export_names_the_index_that_its_has_needs(make_cluster, has_early_match):
    """After an early match the response has begun, so only the command can find the reason."""
    def address(n):
        return "https://charts.example/" + "sheet/" * 70 + str(n)

    def linked(inner):
        return {"$has": {"many": "links", "by": "to", "filter": inner}}

    db = start_small_node(make_cluster)
    db.load("pages", [{"id": "a", "text": "x" * 70000}] * has_early_match + [{"id": address(n)} for n in range(20)])
    db.load("links", ({"id": n, "to": address(n), "broken": False} for n in range(22000)))
    wanted = json.dumps({"$or": [{"id": "a"}, {"$and": [linked({"broken": False}), linked({"id": {"gte": 0}})]}]})
    done = run(db.node.folder, "export", "pages", wanted, status=2, CORACLE_NODE=db.node.address)
    assert "memory" in done.stderr and "Declare the index to,broken of links" in done.stderr
    assert ("incomplete" in done.stdout) == has_early_match
    assert "Declare the index" in db.send("GET", f"pages?filter={quote(wanted)}").json()["detail"]
