"""Every route that writes obeys references, and deletes carry out their actions. All cases share one node.
The races between writes are in the unit test test_reference_races.c."""

import json
import random
from typing import Iterator

import pytest
from background import Background
from client import Answer
from cluster import Maker
from node import Node
from related import Database, backup_of
from test_tables import restore


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("references"))
    yield maker(1).start().wait_formed()[0]
    maker.close()


@pytest.fixture
def db(node: Node) -> Iterator[Database]:
    """Lists 1 and 2, with the card "a" in the first."""
    database = Database(node)
    database.refer("cards", "list", "lists")
    database.load("lists", [{"id": 1}, {"id": 2}])
    database.put("cards/a", {"list": 1})
    yield database
    for reference in node.get("/v1/references").json():
        assert database.delete("{collection}/references/{field}".format(**reference)).status == 204
    for name in ("lists", "cards", "notes", "pins"):
        assert database.delete(f"{name}?drop=true").status == 204
        database.delete(f"{name}/schema/current")


def cause(answer: Answer) -> tuple[int, str]:
    assert answer.code == "transaction_failed", answer.body
    return answer.json()["operation"], answer.json()["problem"]["code"]


def declare_unfinished(db: Database, name: str, schema: dict, **more: bool) -> None:
    """Only a restore declares a table without starting its filling."""
    first, *_, last = backup_of(db.node)
    table = {"collection": name, "strict": True, "table": "unfinished", **more, "schema": json.dumps(schema)}
    backup = "".join(json.dumps(line) + "\n" for line in (first, table, last))
    assert restore(db.node, backup, "existing=replace&edited=true").json()["unfinished_tables"] == [name]


def test_every_route_refuses_a_missing_parent(db: Database) -> None:
    orphan = {"list": 9}
    for method, path in [
        ("PUT", "cards/a"), ("POST", "cards"), ("PATCH", "cards/a"), ("PATCH", "cards/b?create=true"),
        ("PATCH", "cards?list:eq=1&limit=1"), ("PATCH", "cards?list:eq=1&limit=all"),
    ]:
        for body in (orphan, {"text": "x" * 200_000} | orphan):
            problem = db.send(method, path, body).json()
            assert (problem["status"], problem["code"], problem["other_id"]) == (409, "reference_missing", "9")
            assert problem["reference"] == {"collection": "cards", "field": "list", "to": "lists"}
    assert cause(db.transact(("put", "lists/3", {}), ("post", "cards", orphan))) == (1, "reference_missing")
    ordered = {"method": "put", "path": "cards/a", "writes": [{"method": "put", "body": orphan}]}
    answer = db.node.request("POST", "/v1/transactions", json.dumps({"operations": [ordered]}))
    assert cause(answer) == (0, "reference_missing")
    for existing in ("fail", "replace", "merge"):
        failures = db.failures_of_import(f"cards?existing={existing}", [{"list": 2}, orphan, {"list": 2}])
        assert [(line["line"], line["code"]) for line in failures] == [(2, "reference_missing")]
    assert db.count("cards", "list:eq=9") == 0


def test_a_default_and_a_filling_need_their_parent(db: Database) -> None:
    db.put("cards/b", {})
    schema = {"type": "object", "properties": {"list": {"type": "integer", "default": 9}}}
    declaration = "cards/schema/current?table=true&existing=fill"
    for query, status in (("&dry_run=true", 200), ("", 409)):
        answer = db.send("PUT", declaration + query, schema)
        assert answer.status == status
        assert [(each["id"], each["rule"]) for each in answer.json()["documents"]] == [("b", "reference")]
    assert db.send("GET", "cards/schema/current").status == 404

    declare_unfinished(db, "cards", schema)
    assert db.send("PUT", declaration, schema).status == 409
    assert db.send("POST", "cards", {}).code == "reference_missing"
    assert db.delete("lists/1").code == "field_being_filled"
    db.put("lists/9", {})
    db.put(declaration, schema)
    assert db.get("cards/b")["list"] == 9


def test_values_and_paths(db: Database) -> None:
    for value in (True, 1.5, "", "01", [1], {"id": 1}):
        assert db.send("POST", "cards", {"list": value}).code == "reference_missing"
    long = "x" * 300  # an index does not tell such ids apart
    db.load("lists", [{"id": long + "1"}, {"id": long + "2"}])
    db.load("cards", [{"list": value} for value in (1.0, "1", long + "1", long + "2", None)] + [{}])
    db.put("cards/huge", {"numbers": [0] * 200_000, "list": 1})
    db.refer("pins", "id", "lists")
    db.refer("notes", "on.list", "lists", "null")
    db.put("pins/1", {})
    db.put("notes/n", {"on": {"list": 1, "page": 2}})
    assert db.send("PUT", "pins/9", {}).code == "reference_missing"
    assert db.delete("lists/1").status == db.delete(f"lists/{long}1").status == 204
    assert (db.count("cards"), db.count("pins"), db.get("notes/n")["on"]) == (3, 0, {"list": None, "page": 2})


def test_only_surviving_children_refuse(db: Database) -> None:
    db.refer("pins", "card", "cards", "refuse")
    db.put("pins/p", {"card": "a", "list": 1})
    for path in ("lists/1", "lists?id:eq=1&limit=1", "lists?id:eq=1&limit=all&dry_run=true", "cards?drop=true"):
        problem = db.delete(path).json()
        assert (problem["status"], problem["code"], problem["other_id"]) == (409, "still_referenced", "p")
    assert cause(db.transact(("delete", "lists/2"), ("delete", "lists/1"))) == (1, "still_referenced")
    assert db.having("If-Match", '"1"').delete("lists/1").status == 412
    assert db.delete("lists/9").status == 404
    db.refer("pins", "list", "lists")
    assert db.delete("lists/1").status == 204
    assert db.count("pins") == db.count("cards") == 0


def test_only_the_final_state_of_a_transaction_counts(db: Database) -> None:
    db.refer("notes", "list", "lists", "null")
    db.refer("notes", "card", "cards", "null")
    db.refer("lists", "cover", "cards")
    assert db.transact(("put", "cards/b", {"list": 1}), ("put", "lists/1", {"cover": "b"})).status == 200
    db.load("cards", [{"id": name, "list": 1} for name in ("moved", "deleted")])
    db.load("notes", [{"id": name, "list": 1, "card": "a"} for name in ("n", "patched")])
    for collection in ("cards", "notes"):
        assert cause(db.transact(("delete", "lists/1"), ("post", collection, {"list": 1}))) == (1, "reference_missing")

    results = db.transact(
        ("patch", "cards/a", {"n": 1}), ("delete", "lists/1"), ("put", "cards/moved", {"list": 3}),
        ("delete", "cards/deleted"), ("patch", "notes/patched", {"n": 1}), ("put", "lists/3", {}),
    ).json()["results"]
    assert [result["status"] for result in results] == [204, 204, 200, 204, 200, 201]
    assert results[4]["body"] == {"id": "patched", "list": None, "card": None, "n": 1}
    assert db.get("cards") == [{"id": "moved", "list": 3}]
    assert db.get("notes/n") == {"id": "n", "list": None, "card": None}


@pytest.mark.parametrize("path, status", [("lists/1", 204), ("lists?id:eq=1&limit=1", 200)])
def test_keyed_retries(db: Database, path: str, status: int) -> None:
    refused, done = (db.having("Idempotency-Key", f"{name} {path}") for name in ("refused", "done"))
    db.refer("cards", "list", "lists", "refuse")
    assert refused.delete(path).code == "still_referenced"
    db.refer("cards", "list", "lists")
    assert refused.delete(path).code == "still_referenced"
    assert done.delete(path).status == status
    db.put("lists/1", {})
    retry = done.delete(path)
    assert (retry.status, retry.header("idempotency-replayed")) == (status, "true")
    assert (db.count("lists"), db.count("cards")) == (2, 0)


def test_a_null_changes_only_its_field_and_updated(db: Database) -> None:
    time = {"type": "string", "format": "date-time"}
    fields = {
        "list": {"type": ["integer", "null"]}, "n": {"type": "integer", "minimum": 0},
        "created": time | {"x-timestamp": "created"}, "updated": time | {"x-timestamp": "updated"},
    }
    old = {"id": "n", "list": 1, "n": -1, "created": "2001-01-01T00:00:00.000Z", "updated": "2002-01-01T00:00:00.000Z"}
    db.put("notes/n?expires_in=1000", old)
    db.put("notes/schema/current?table=true&existing=keep", {"type": "object", "properties": fields})
    db.refer("notes", "list", "lists", "null")
    assert db.delete("lists/1").status == 204
    answer = db.send("GET", "notes/n")
    assert answer.json()["updated"] > "2020"
    assert answer.json() == old | {"list": None, "updated": answer.json()["updated"]}
    assert 0 < int(answer.header("coracle-expires-in")) <= 1000


@pytest.mark.parametrize("way", ["1", "?id:eq=1&limit=1", "?id:eq=1&limit=all", "?id:eq=1&limit=all&atomic=false", ""])
def test_a_null_leaves_the_other_fields_of_an_unfinished_table_to_its_filling(db: Database, way: str) -> None:
    time = {"type": "string", "format": "date-time"}
    fields = {
        "list": {}, "card": {"default": "gone"}, "pin": {"x-renamed-from": "tack"}, "due": time,
        "updated": time | {"x-timestamp": "updated", "x-renamed-from": "changed"},
    }
    old = {"id": "n", "list": 1, "tack": "gone", "due": "2001-01-01 00:00Z"}
    db.put("notes/n", old | {"changed": "2002-01-01T00:00:00.000Z"})
    assert db.delete("cards/a").status == 204  # A cascade to it would need the field that is being filled.
    for field in ("list", "card", "pin"):
        db.refer("notes", field, f"{field}s", "null")
    declare_unfinished(db, "notes", {"properties": fields}, extended=True)

    assert db.delete("lists?id:eq=1&limit=all&dry_run=true").json()["nulled"] == {"notes": 1}
    path = f"lists{way}" if "?" in way else f"lists/{way}"
    answer = db.delete(path) if way else db.transact(("delete", "lists/1"))
    assert answer.status < 300, answer.body
    updated = db.get("notes/n")["updated"]
    assert updated > "2020" and db.get("notes/n") == old | {"list": None, "updated": updated}

    declaration = "notes/schema/current?table=true&extended=true&existing=fill"
    assert db.send("PUT", declaration, {"properties": fields}).status == 409
    for parent in ("cards/gone", "pins/gone"):
        db.put(parent, {})
    db.put(declaration, {"properties": fields})
    filled = {"id": "n", "list": None, "card": "gone", "pin": "gone", "due": "2001-01-01T00:00:00.000Z"}
    assert db.get("notes/n") == filled | {"updated": updated}


def test_parents_cannot_expire(db: Database) -> None:
    for method, path in [("PUT", "lists/1?"), ("POST", "lists?"), ("PATCH", "lists?id:eq=1&limit=all&")]:
        assert db.send(method, path + "expires_in=9", {}).code == "parent_cannot_expire"
    assert db.failures_of_import("lists?expires_in=9", [{}])[0]["code"] == "parent_cannot_expire"
    db.put("lists/1?expires_in=keep", {})
    db.put("cards/b?expires_in=9", {"list": 1})


def test_a_drop_never_cascades(db: Database) -> None:
    db.refer("lists", "within", "lists", "refuse")
    db.put("lists/2", {"within": 1})
    assert db.delete("lists?drop=true").code == "still_referenced"
    db.put("cards/a", {"list": None})
    dropped = db.delete("lists?drop=true")
    assert dropped.status == 204 and dropped.header("coracle-revision-before")


@pytest.mark.parametrize("kind", ["undo", "undo-transaction"])
def test_an_undo_never_cascades(db: Database, kind: str) -> None:
    undo = db.having("Prefer", f"change=1, change-kind={kind}")
    for action in ("cascade", "null"):
        db.refer("cards", "list", "lists", action)
        assert undo.delete("lists/1").code == "still_referenced"
        assert cause(undo.transact(("delete", "lists/1"))) == (0, "still_referenced")
    assert undo.transact(("delete", "lists/1"), ("delete", "cards/a")).status == 200


def test_a_limited_token_changes_and_reads_nothing_foreign(db: Database) -> None:
    grant = json.dumps({"name": "lists", "may": "write", "collections": ["lists", "notes"]})
    limited = db.having("Authorization", "Bearer " + db.node.request("POST", "/v1/tokens", grant).json()["token"])
    db.put("cards/secret", {"list": 2})
    bulk = "lists?id:eq=2&limit="
    for action, status in (("cascade", 403), ("null", 403), ("refuse", 409)):
        db.refer("cards", "list", "lists", action)
        paths = ("lists/2", bulk + "1", bulk + "all&atomic=false", bulk + "all&dry_run=true")
        for answer in [*map(limited.delete, paths), limited.transact(("delete", "lists/2"))]:
            assert answer.status == status and b"secret" not in answer.body and b"cards" not in answer.body
    assert b"cards" not in limited.delete("lists?drop=true").body
    assert db.get("cards/secret")["list"] == 2
    db.refer("notes", "card", "cards")
    limited.put("notes/n", {"card": "secret"})
    limited.put("lists/3", {})
    assert limited.delete("lists/3").status == 204


def test_a_bulk_delete_counts_and_stops_at_a_refusal(db: Database) -> None:
    db.refer("cards", "copy", "lists")
    db.refer("notes", "card", "cards", "null")
    db.refer("pins", "list", "lists", "refuse")
    db.load("lists", ({"id": n, "old": True} for n in range(100, 500)))
    db.load("cards", ({"id": n, "list": n, "copy": 599 - n} for n in range(100, 500)))
    db.put("notes/n", {"card": 100})
    path = "lists?old:eq=true&limit=all"
    expected = {"changed": 400, "cascaded": {"cards": 400}, "nulled": {"notes": 1}, "dry_run": True}
    assert db.delete(path + "&dry_run=true").json() == expected
    assert db.count("cards") == 401
    db.put("pins/p", {"list": 177})
    problem = db.delete(path).json()
    assert (problem["changed"], problem["id"], problem["problem"]["code"]) == (77, "177", "still_referenced")
    db.delete("pins/p")
    assert db.delete(path).json() == {"changed": 323, "cascaded": {"cards": 400 - 2 * 77}}
    for wrong in (db.delete("lists?dry_run=true"), db.send("PATCH", path + "&atomic=false", {})):
        assert wrong.code == "invalid_parameter"


def test_nulls_count_towards_the_size_of_an_entry(db: Database) -> None:
    db.refer("notes", "list", "lists", "null")
    db.load("notes", [{"list": 1, "text": "x" * 900_000}] * 5)
    assert db.delete("lists/1").json()["limit"] == 4 << 20
    assert db.delete("lists?id:eq=1&limit=1&dry_run=true").json()["too_large"]
    assert db.delete("lists?id:eq=1&limit=1&atomic=false").json()["nulled"] == {"notes": 5}


def test_an_import_may_refer_to_later_lines(db: Database) -> None:
    db.refer("notes", "after", "notes")
    chain = [{"id": n, "after": n - 1 if n else None} for n in range(2000)]
    random.Random(1).shuffle(chain)
    cycle = [{"id": "x", "after": "y"}, {"id": "y", "after": "x"}]
    others = [{"id": "lost", "after": "z"}, {"id": "self", "after": "self"}, {"id": "w", "after": 5}, {"id": "w"}]
    failures = db.failures_of_import("notes?existing=replace", cycle + others + chain)
    assert sorted((line["line"], line["code"]) for line in failures) == [(n, "reference_missing") for n in (1, 2, 3)]
    assert db.delete("notes?id:eq=0&limit=all").json()["cascaded"] == {"notes": 1999}
    assert db.get("notes") == [{"id": "self", "after": "self"}, {"id": "w"}]


@pytest.mark.parametrize("path", ["lists/1", "lists?id:eq=1&limit=all"])
def test_a_cascade_ends_while_16_clients_write(db: Database, path: str) -> None:
    db.refer("notes", "list", "lists", "null")
    db.load("cards", ({"id": n, "list": 1} for n in range(2000)))
    db.load("notes", ({"id": n, "list": 1} for n in range(20)))
    answers = []

    def write() -> None:
        n = random.randrange(20)
        answers.append(db.send(*random.choice([
            ("PATCH", f"cards/{n}", {"n": n}), ("PUT", f"cards/{n}", {"list": 1}), ("POST", "cards", {"list": 1}),
            ("PATCH", f"notes/{n}", {"n": n}), ("PATCH", "lists/1", {"n": n}),
        ])))

    with Background([write] * 16) as clients:
        clients.wait_for(50, lambda: len(answers))
        assert db.delete(path).status in (200, 204)
        clients.wait_for(50, lambda: len(answers))
    assert {answer.code for answer in answers} <= {None, "reference_missing", "document_not_found"}
    assert (db.count("cards"), db.count("notes", "list:eq=1"), db.count("notes")) == (0, 0, 20)
