"""Goal: an undo keeps a field that a later write may have set to the mistaken value. With --subtract, it takes a
mistake out of a sum that later writes have only incremented.

Method: one real node. CORACLE_SUM_SEEDS chooses the seeds of the last test, such as 1..50."""

import json
import os
from decimal import Decimal
from hashlib import blake2b
from itertools import count
from random import Random

import pytest
from background import Background
from commands.test_table_commands import CONFLICT
from lines import NDJSON
from node import Node
from process import run
from recovery.test_offline import inspect, inspect_log
from recovery.test_undo import ask_at_terminal, words
from related import Database, command, documents_of
from shop import declare_table
from terminal import Terminal

pytestmark = pytest.mark.long

FIRST, LAST = map(int, os.environ.get("CORACLE_SUM_SEEDS", "1..2").split(".."))
ALL = "items?id:exists=true&limit=all"
PAID = {"status": "paid"}
SUBTRACT = "--subtract=n"


@pytest.fixture
def node(make_cluster) -> Node:
    return make_cluster(1).start().wait_leader()


def write(node: Node, method: str, path: str, body: object = None) -> int:
    """Returns the number for an undo of the write."""
    answer = Database(node).send(method, path, body)
    assert answer.status // 100 == 2, answer
    return int(answer.header("coracle-change") or answer.revision or node.view()["applied"])


def transact(node: Node, *operations: dict) -> int:
    answer = node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
    assert answer.status == 200, answer
    return node.view()["applied"]


def plus(amount: float, path: str = "/n", **more: object) -> list[dict]:
    return [{"op": "increment", "path": path, "value": amount} | more]


def undo(node: Node, *arguments: object, status: int | None = 0) -> dict[str, dict[str, str]]:
    """Returns the lists that are not empty. Each has the reasons by id."""
    done = run(node.folder, *words(node, "--yes", "--diff", "--output=json", *arguments), status=status)
    report = json.loads(done.stdout)
    names = ("later_writes", "kept_transactions", "failures")
    return {name: {note["id"]: note["reason"] for note in report[name]} for name in names if report[name]}


def listed(node: Node, *arguments: object, status: int = 0) -> dict[str, list[str]]:
    return {name: sorted(notes) for name, notes in undo(node, *arguments, status=status).items()}


def values(node: Node, field: str) -> dict[str, object]:
    documents = json.loads(Database(node).send("GET", "items?limit=1000").body, parse_float=Decimal)
    return {document["id"]: document.get(field) for document in documents}


def last_number(node: Node) -> int:
    return node.view()["applied"]


# ---- Repeated fields


def test_each_kind_of_patch_keeps_its_field(node: Node) -> None:
    kept = ["merge", "add", "replace", "copy", "transaction", "ordered", "upsert", "claim", "escaped", "put", "bulk"]
    Database(node).load("items", [{"id": name, "name": name, "status": "sent", "was": "paid"}
                                  for name in [*kept, "note", "test", "untouched"]])
    write(node, "PUT", "items/indexes/name?unique=true")
    mistake = write(node, "PATCH", ALL, PAID)

    write(node, "PATCH", "items/merge", PAID)
    for op in ("add", "replace", "test"):
        write(node, "PATCH", f"items/{op}", [{"op": op, "path": "/status", "value": "paid"}])
    write(node, "PATCH", "items/copy", [{"op": "copy", "from": "/was", "path": "/status"}])
    assert node.request("PATCH", "/v1/collections/items/escaped", r'{"st\u0061tus":"p\u0061id"}').status == 200
    transact(node,
             {"method": "patch", "path": "items/note", "body": {"note": "called"}},
             {"method": "put", "path": "others/a", "body": {}},
             {"method": "patch", "path": "items/transaction", "body": PAID},
             {"method": "patch", "path": "items/ordered",
              "writes": [{"method": "patch", "body": PAID}, {"method": "patch", "body": {"note": "x"}}]},
             {"method": "upsert", "path": "items", "key": {"name": "upsert"}, "create": {}, "update": PAID})
    write(node, "PATCH", "items?name:eq=claim&limit=1", PAID)
    write(node, "PUT", "items/put", {"name": "put"} | PAID)
    write(node, "PATCH", "items?name:eq=bulk&limit=all", PAID)

    assert listed(node, mistake, status=CONFLICT) == {"later_writes": sorted(kept)}
    assert sorted(name for name, status in values(node, "status").items() if status == "paid") == sorted(kept)
    assert "--revert-repeated" in undo(node, mistake, status=CONFLICT)["later_writes"]["merge"]

    assert listed(node, mistake, "--revert-repeated") == {}
    assert listed(node, mistake) == {} and set(values(node, "status").values()) == {"sent"}


@pytest.mark.parametrize("is_table", [False, True])
def test_a_replacement_keeps_all_fields(node: Node, is_table: bool) -> None:
    kept = ["import", "note", "put", "renewed", "transaction"]
    if is_table:
        stamp = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
        declare_table(node, "items", {"status": {"type": "string"}, "note": {"type": "string"}, "seen": stamp})
    Database(node).load("items", [{"id": name, "status": "sent", "note": ""} for name in kept])
    mistake, same = write(node, "PATCH", ALL, PAID), {"note": ""} | PAID

    write(node, "PUT", "items/put", same)
    transact(node, {"method": "put", "path": "items/transaction", "body": same})
    write(node, "PUT", "items/note", {"note": "called"} | PAID)
    write(node, "PUT", "items/renewed?expires_in=9999", same)
    line = json.dumps({"id": "import"} | same)
    assert node.request("POST", "/v1/collections/items?existing=replace", line, {"Content-Type": NDJSON}).status == 200

    assert listed(node, mistake, status=CONFLICT) == {"later_writes": kept}
    assert values(node, "status") == dict.fromkeys(kept, "paid")
    assert "status was set to the same value" in undo(node, mistake, status=CONFLICT)["later_writes"]["put"]

    assert listed(node, mistake, "--revert-repeated") == {}
    assert listed(node, mistake) == {} and set(values(node, "status").values()) == {"sent"}
    assert values(node, "note")["note"] == "called"


def test_a_replacement_keeps_its_time_to_live(node: Node) -> None:
    for name in ("put", "patch"):
        to = write(node, "PUT", f"items/{name}?expires_in=9999", {"n": 1})
    for name in ("put", "patch"):
        until = write(node, "PUT", f"items/{name}", {"n": 1})
    write(node, "PUT", "items/put", {"n": 2})
    write(node, "PATCH", "items/patch", {"n": 2})

    def expiring() -> list[str]:
        return [row["document"]["id"] for row in Database(node).get("items?with=expires_in") if row["expires_in"]]

    period = ["items", "--to", to, "--until", until]
    assert listed(node, *period, status=CONFLICT) == {"later_writes": ["put"]} and expiring() == ["patch"]
    assert listed(node, *period, "--revert-repeated") == {} and expiring() == ["patch", "put"]


@pytest.mark.parametrize("answer, status, value", [(b"y\n", 0, "sent"), (b"\n", CONFLICT, "paid")])
def test_a_terminal_asks_about_repeated_fields(node: Node, answer: bytes, status: int, value: str) -> None:
    Database(node).load("items", [{"id": name, "status": "sent"} for name in "ab"])
    mistake = write(node, "PATCH", ALL, PAID)
    write(node, "PUT", "items/a", PAID)

    terminal = Terminal(node.folder, *words(node, mistake))
    terminal.wait("Revert those fields too?")
    os.write(terminal.fd, answer)
    terminal.wait("Continue?")
    assert terminal.end(b"y\n")[0] == status and values(node, "status") == {"a": value, "b": "sent"}, terminal.text
    assert (f"coracle undo {mistake} --revert-repeated" in terminal.text) == (status == CONFLICT)


def test_only_the_named_fields_stay(node: Node) -> None:
    good = {"id": "a", "gone": 1, "size": {"w": 1, "h": 1}, "box": {"w": 1}, "tags": [], "a/b~": 1, "a": {"b": 1}}
    wrong = {"id": "a", "size": {"w": 2, "h": 2}, "box": {"w": 2}, "tags": ["x"], "a/b~": 2, "a": {"b": 2}}
    write(node, "PUT", "items/a", good)
    mistake = write(node, "PUT", "items/a", wrong)
    write(node, "PATCH", "items/a", {"gone": None, "size": {"w": 2.0}, "a/b~": 2})
    write(node, "PATCH", "items/a", [{"op": "include", "path": "/tags", "value": "x"},
                                     {"op": "replace", "path": "/box", "value": {"w": 2}}])
    assert listed(node, mistake, status=CONFLICT) == {"later_writes": ["a"]}
    assert Database(node).get("items/a") == wrong | {"size": {"w": 2, "h": 1}, "a": {"b": 1}}


def test_a_mistake_that_ran_twice_stays_at_first(node: Node) -> None:
    Database(node).load("items", [{"id": "a", "status": "sent"}])
    first, second = write(node, "PATCH", ALL, PAID), write(node, "PATCH", ALL, PAID)
    assert listed(node, second) == {} and listed(node, first, status=CONFLICT) == {"later_writes": ["a"]}
    assert listed(node, first, "--revert-repeated") == {} and values(node, "status") == {"a": "sent"}


@pytest.mark.parametrize("is_import", [False, True])
def test_two_mistakes_go_if_the_newer_is_undone_first(node: Node, is_import: bool) -> None:
    """Goal: also in a document in which the newer one has only repeated the older, so that its undo writes nothing
    there. That does not hold if the user has left documents out, or has taken that undo back."""
    Database(node).load("items", [{"id": name, "status": "sent"} for name in "abc"])
    first = write(node, "PATCH", "items/a", PAID)
    if is_import:
        Database(node).load("items?existing=replace", [{"id": name} | PAID for name in "abc"])
    second = last_number(node) if is_import else write(node, "PATCH", ALL, PAID)

    undo(node, second, "--where=id:eq=b")
    assert listed(node, first, status=CONFLICT) == {"later_writes": ["a"]}
    undo(node, second)
    undo(node, last_number(node))
    assert listed(node, first, status=CONFLICT) == {"later_writes": ["a"]}

    assert listed(node, second) == {} and listed(node, first) == {}
    assert values(node, "status") == dict.fromkeys("abc", "sent")


@pytest.mark.parametrize("is_batch", [False, True])
def test_a_bulk_command_keeps_only_its_fields(node: Node, is_batch: bool) -> None:
    """Goal: also if it sends its patches in transactions."""
    write(node, "PUT", "items/a", {"status": "sent", "n": 1})
    mistake = write(node, "PATCH", ALL, PAID | {"n": 2})
    if is_batch:
        job = Database(node, {"Prefer": "change=job, change-kind=batch"})
        assert job.transact(("patch", "items/a", PAID)).status == 200
    else:
        command(node, "patch", "items", "--where=id:exists=true", json.dumps(PAID), "--yes")
    assert listed(node, mistake, status=CONFLICT) == {"later_writes": ["a"]}
    assert Database(node).get("items/a") == {"id": "a", "status": "paid", "n": 1}


@pytest.mark.parametrize("method, path, body, last_line", [
    ("PATCH", ALL, PAID, "Reverted items/1, items/2, items/3 and 2 more"),
    ("DELETE", "lists/a", None, "Reverted items/1, items/2, items/3 and 2 more"),
    ("DELETE", "tags?drop=true", None, "Restored tags/1"),
    ("DELETE", "items/1", None, "Restored items/1, tags/1"),
    ("PUT", "tags/2", {}, "Deleted tags/2"),
])
def test_one_number_is_enough_beside_patches_of_other_fields(node: Node, method, path, body, last_line) -> None:
    db = Database(node)
    db.put("lists/a", {})
    db.load("items", [{"id": str(n), "list": "a", "status": "sent"} for n in range(1, 6)])
    db.put("tags/1", {"item": "1"})
    db.refer("items", "list", "lists", "null")
    db.refer("tags", "item", "items")
    before = documents_of(node)
    mistake = write(node, method, path, body)

    write(node, "PATCH", "items/2", {"note": 1})
    write(node, "PATCH", "items?id:in=3,4&limit=all", {"note": 1})
    db.load("items?existing=merge", [{"id": "5", "note": 1}])
    shown = run(node.folder, *words(node, mistake, "--yes"), status=0).stdout
    assert last_line in shown.splitlines()[-3:], shown
    assert documents_of(node) == before | {f"items/{n}": before[f"items/{n}"] | {"note": 1} for n in range(2, 6)}


def test_a_patch_that_was_undone_keeps_no_field(node: Node) -> None:
    write(node, "PUT", "items/a", {"status": "sent"})
    first, second = write(node, "PATCH", "items/a", PAID), write(node, "PATCH", "items/a", {"status": "void", "n": 1})
    write(node, "PATCH", "items/a", {"n": 2})
    undo(node, second, status=CONFLICT)
    assert listed(node, first) == {} and values(node, "status") == {"a": "sent"}


def test_an_undo_that_was_undone_keeps_no_field(node: Node) -> None:
    """The increments keep both undos from cancelling out as a whole."""
    write(node, "PUT", "items/a", {"status": "sent", "n": 0})
    mistake = write(node, "PATCH", "items/a", [*plus(1000), {"op": "add", "path": "/status", "value": "paid"}])
    write(node, "PATCH", "items/a", plus(1))
    assert listed(node, mistake, SUBTRACT) == {}
    first_undo = last_number(node)
    write(node, "PATCH", "items/a", plus(1))
    assert listed(node, first_undo, SUBTRACT) == {}
    assert (values(node, "status"), values(node, "n")) == ({"a": "paid"}, {"a": 1002})

    assert listed(node, mistake, SUBTRACT) == {}
    assert (values(node, "status"), values(node, "n")) == ({"a": "sent"}, {"a": 2})


def test_notes_follow_a_rename(node: Node) -> None:
    number = {"type": "integer"}
    declare_table(node, "items", {"id": {"type": "string"}, "p": number, "n": number})
    write(node, "PUT", "items/a", {"p": 1, "n": 1})
    mistake = write(node, "PATCH", ALL, {"p": 100, "n": 100})
    write(node, "PATCH", "items/a", [{"op": "add", "path": "/p", "value": 100}, *plus(1)])
    renamed = {"price": number | {"x-renamed-from": "p"}, "count": number | {"x-renamed-from": "n"}}
    declare_table(node, "items", {"id": {"type": "string"}} | renamed)
    write(node, "PATCH", "items/a", plus(1, "/count"))
    for _ in range(2):
        assert listed(node, mistake, "--subtract=count", status=CONFLICT) == {"later_writes": ["a"]}
        assert Database(node).get("items/a") == {"id": "a", "price": 100, "count": 3}


def test_patches_after_the_count_stay_too(node: Node) -> None:
    """Goal: the undo cannot see them before it writes, so it looks again afterwards."""
    Database(node).load("items", [{"id": name, "status": "sent", "n": 1} for name in ("paid", "set", "sum")])
    mistake = write(node, "PATCH", ALL, PAID | {"n": 100})
    write(node, "PATCH", ALL, plus(1))

    terminal = ask_at_terminal(node, mistake, SUBTRACT)
    write(node, "PATCH", "items/paid", PAID)
    write(node, "PATCH", "items/set", {"n": 50})
    write(node, "PATCH", "items/sum", plus(1))
    assert terminal.end(b"y\n")[0] == CONFLICT, terminal.text
    assert "items/paid: the field status" in terminal.text and "items/set: the field n" in terminal.text
    assert "items/sum: the field" not in terminal.text
    for _ in range(2):
        assert values(node, "status") == {"paid": "paid", "set": "sent", "sum": "sent"}
        assert values(node, "n") == {"paid": 2, "set": 50, "sum": 3}
        assert listed(node, mistake, status=CONFLICT) == {"later_writes": ["paid", "set"]}


def test_a_repeat_brings_back_what_an_interrupted_undo_has_overwritten(node: Node) -> None:
    """Method: the test sends the patch of an undo that has counted before the payment, and has then stopped."""
    write(node, "PUT", "items/a", {"status": "sent"})
    mistake = write(node, "PATCH", "items/a", PAID)
    write(node, "PATCH", "items/a", PAID)
    hashes = ((name, blake2b(name.encode(), digest_size=16).digest()) for name in map(str, count()))
    marked = next(name for name, digest in hashes if digest[:2] == bytes(2))
    prefer = f"change={marked}, change-kind=undo, undoes={mistake - 1}.{mistake}.1.{mistake}"
    assert Database(node, {"Prefer": prefer}).send("PATCH", "items/a", {"status": "sent"}).status == 200
    for _ in range(2):
        assert listed(node, mistake, status=CONFLICT) == {"later_writes": ["a"]}
        assert values(node, "status") == {"a": "paid"}


def test_inspect_shows_the_notes(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 1})
    mistake = write(node, "PATCH", "items/a", [{"op": "add", "path": "/s", "value": "x"}, *plus(7, min=0.5)])
    write(node, "PATCH", ALL, plus(1))
    undo(node, mistake, SUBTRACT)
    write(node, "PATCH", ALL, PAID)
    node.stop()
    patch, bulk, undone, plain = [entry for entry in inspect_log(node) if "origin" in entry][-4:]
    assert patch["notes"] == [{"sets": "/s"}, {"increments": "/n", "min": "0.5"}]
    assert bulk["operations"][0]["notes"] == [{"increments": "/n"}]
    assert plain["operations"][0]["notes"] == [{"sets": "/status"}]
    assert undone["origin"]["undoes"] == {"since": mistake - 1, "until": mistake, "choice": f"{1:016}"}
    text = inspect(node, "--log").stdout
    assert ", sets /s, increments /n" in text and f"takes back writes of revisions {mistake} to {mistake}" in text


# ---- Sums


def test_a_sum_loses_the_mistake(node: Node) -> None:
    cases = {  # the value before the mistake, the mistake, the later patches, and the result
        "decimal": (0.1, plus(1e15), [plus(0.2), plus(0.01)], Decimal("0.31")),
        "set": (50, {"n": 0}, [plus(-3), plus(-4)], 43),
        "passes": (5, plus(1), [plus(-1)], 4),
        "new": (None, {"n": 100}, [plus(1, **{"from": 10})], 11),
        "removed": (50, {"n": None}, [plus(1, **{"from": 10})], 51),
        "twice": (1, plus(100), [plus(1) + plus(2)], 4),
        "recovers": (5, plus(100), [plus(-50, min=0), plus(60)], 15),
        # These stay.
        "min": (5, plus(100), [plus(-50, min=0), plus(1, min=-1000)], 56),
        "max": (5, plus(-100), [plus(50, max=10)], -45),
        "overwritten": (5, plus(100), [plus(1), {"n": 7}, plus(1)], 8),
        "mixed": (5, plus(100), [[{"op": "add", "path": "/n", "value": 7}, *plus(1)]], 8),
        "text": ("five", {"n": 5}, [plus(1)], 6),
        "missing": (None, {"n": 100}, [plus(1)], 101),
    }
    Database(node).load("items", [{"id": k} | ({} if case[0] is None else {"n": case[0]}) for k, case in cases.items()])
    to = last_number(node)
    for name, (_, mistake, _, _) in cases.items():
        until = write(node, "PATCH", f"items/{name}", mistake)
    for name, (_, _, later, _) in cases.items():
        for patch in later:
            write(node, "PATCH", f"items/{name}", patch)

    period = ["items", "--to", to, "--until", until, SUBTRACT]
    for _ in range(2):
        assert listed(node, *period, status=CONFLICT) == {"later_writes": sorted(list(cases)[7:])}
        assert values(node, "n") == {name: case[3] for name, case in cases.items()}

    # A deposit makes room for the undo.
    write(node, "PATCH", "items/min", plus(44))
    assert "min" not in listed(node, *period, status=CONFLICT)["later_writes"] and values(node, "n")["min"] == 0


def test_only_the_named_sums_lose_the_mistake(node: Node) -> None:
    """Goal: the preview shows each subtraction, and marks a document that somebody has corrected."""
    def add(amount: int) -> list[dict]:
        return [*plus(amount, "/next"), *plus(amount, "/cash/a b")]

    Database(node).load("items", [{"id": name, "next": 1, "cash": {"a b": 10}} for name in ("ada", "bob")])
    mistake = write(node, "PATCH", ALL, add(1000))
    write(node, "PATCH", ALL, add(1))
    write(node, "PATCH", "items/ada", plus(-1000, "/cash/a b"))

    shown = run(node.folder, *words(node, mistake, "--subtract=cash.a b", "--dry-run", "--yes"), status=0).stdout
    assert "items/ada: cash.a b goes from 11 to -989" in shown and "items/bob: cash.a b goes from 1011 to 11" in shown
    assert "items/ada: a later increment cancels" in shown and "may correct 1 document a second time" in shown
    assert f"coracle undo {mistake} --subtract 'cash.a b,next'" in shown and "--yes" not in shown

    for _ in range(2):
        undo(node, mistake, "--subtract=cash.a b", "--where=id:notIn=ada", status=CONFLICT)
        assert Database(node).get("items") == [{"id": key, "next": 1002, "cash": {"a b": 11}} for key in ("ada", "bob")]


@pytest.mark.parametrize("newer", [plus(20), plus(-20), {"n": 0}, {"n": 100}])
def test_a_write_and_its_subtraction_cancel_out(node: Node, newer: object) -> None:
    """Goal: the older mistake then goes without a warning. An undo that has left the newer one in the field, or that
    was undone itself, cancels nothing."""
    write(node, "PUT", "items/a", {"n": 100, "status": "sent"})
    first, second = write(node, "PATCH", ALL, plus(20)), write(node, "PATCH", ALL, newer)
    write(node, "PATCH", "items/a", plus(5))
    undo(node, second, SUBTRACT)
    undo(node, last_number(node), SUBTRACT)
    if isinstance(newer, dict):
        assert undo(node, first, SUBTRACT, status=CONFLICT)["later_writes"].keys() == {"a"}
        assert values(node, "n") == {"a": newer["n"] + 5}

    assert listed(node, second, SUBTRACT) == {} and values(node, "n") == {"a": 125}
    for _ in range(2):
        shown = run(node.folder, *words(node, first, SUBTRACT, "--yes"), status=0).stdout
        assert "corrected" not in shown and "Warning" not in shown and values(node, "n") == {"a": 105}, shown


def test_a_value_that_an_undo_has_left_still_counts(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 100, "status": "sent"})
    first, second = write(node, "PATCH", ALL, plus(20)), write(node, "PATCH", ALL, PAID | {"n": 0})
    write(node, "PATCH", "items/a", plus(5))
    undo(node, second, status=CONFLICT)
    assert undo(node, first, SUBTRACT, status=CONFLICT) == {"later_writes": {"a": "the field n was changed since"}}
    assert Database(node).get("items/a") == {"id": "a", "n": 5, "status": "sent"}


def test_an_increment_that_ran_twice_goes_by_both_numbers(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 10})
    first, second = write(node, "PATCH", ALL, plus(100)), write(node, "PATCH", ALL, plus(100))
    assert listed(node, second) == {} and listed(node, first) == {} and values(node, "n") == {"a": 10}


@pytest.mark.parametrize("options", [[], ["--split-transactions"]])
def test_no_advice_splits_a_corrected_transaction(node: Node, options: list[str]) -> None:
    def book(amount: int) -> int:
        return transact(node, {"method": "patch", "path": "items/a", "body": plus(amount)},
                        {"method": "put", "path": f"journal/{amount}", "body": {}})

    write(node, "PUT", "items/a", {"n": 100})
    mistake, _ = book(50), book(-50)
    shown = run(node.folder, *words(node, mistake, SUBTRACT, "--dry-run", *options), status=0).stdout
    assert "its whole transaction may be corrected already" in shown and "--where" not in shown, shown


def test_the_offered_command_drops_a_misspelt_field(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 1})
    mistake = write(node, "PATCH", ALL, plus(100))
    write(node, "PATCH", ALL, plus(1))
    shown = run(node.folder, *words(node, mistake, "--subtract=nn", "--yes"), status=CONFLICT).stdout
    assert f"coracle undo {mistake} --subtract n " in shown, shown


def test_the_reason_tells_that_a_new_document_is_gone_too(node: Node) -> None:
    write(node, "PUT", "items/a", PAID)
    mistake = write(node, "DELETE", "items?drop=true")
    write(node, "PUT", "items/a", {})
    assert undo(node, mistake, status=CONFLICT)["later_writes"] == {"a": "it was created again since"}
    write(node, "DELETE", "items/a")
    assert undo(node, mistake, status=CONFLICT)["later_writes"] == {"a": "it was created again since, and then deleted"}


@pytest.mark.parametrize("options, status, n", [([], CONFLICT, 111), ([SUBTRACT], 0, 11)])
def test_the_first_increment_may_come_after_the_count(node: Node, options: list[str], status: int, n: int) -> None:
    write(node, "PUT", "items/a", {"n": 10})
    terminal = ask_at_terminal(node, write(node, "PATCH", "items/a", plus(100)), *options)
    write(node, "PATCH", "items/a", plus(1))
    assert terminal.end(b"y\n")[0] == status and values(node, "n") == {"a": n}, terminal.text


def test_a_limit_holds_after_the_count(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 10})
    mistake = write(node, "PATCH", "items/a", plus(100))
    write(node, "PATCH", "items/a", plus(-1, min=0))
    terminal = ask_at_terminal(node, mistake, SUBTRACT)
    write(node, "PATCH", "items/a", plus(-50, min=0))
    assert terminal.end(b"y\n")[0] == CONFLICT and values(node, "n") == {"a": 59}, terminal.text


def test_a_transfer_is_taken_back_beside_later_ones(node: Node) -> None:
    def transfer(amount: int, source: str, target: str) -> int:
        return transact(node, {"method": "patch", "path": f"items/{source}", "body": plus(-amount, min=0)},
                        {"method": "patch", "path": f"items/{target}", "body": plus(amount)})

    Database(node).load("items", [{"id": name, "n": 100} for name in "abc"])
    mistake = transfer(80, "a", "b")
    transfer(10, "c", "a")
    transfer(150, "b", "c")
    assert listed(node, mistake, SUBTRACT, status=CONFLICT) == {"later_writes": ["b"], "kept_transactions": ["a"]}
    transfer(60, "c", "b")
    assert listed(node, mistake, SUBTRACT) == {} and values(node, "n") == {"a": 110, "b": 10, "c": 180}


def test_two_undos_at_once_subtract_once(node: Node) -> None:
    write(node, "PUT", "items/a", {"n": 0})
    mistake = write(node, "PATCH", "items/a", plus(100))
    write(node, "PATCH", "items/a", plus(1))
    terminal = ask_at_terminal(node, mistake, SUBTRACT)
    undo(node, mistake, SUBTRACT)
    assert terminal.end(b"y\n")[0] == 0 and values(node, "n") == {"a": 1}, terminal.text
    assert listed(node, mistake) == {} and values(node, "n") == {"a": 1}


def test_overlapping_undos_subtract_once(node: Node) -> None:
    to = write(node, "PUT", "items/a", {"n": 0})
    first, second, third = (write(node, "PATCH", "items/a", plus(amount)) for amount in (100, 200, 400))
    write(node, "PATCH", "items/a", plus(1))
    undo(node, first, SUBTRACT)
    assert listed(node, "items", "--to", to, "--until", second, SUBTRACT) == {} and values(node, "n") == {"a": 401}
    assert listed(node, second, SUBTRACT, status=CONFLICT) == {"later_writes": ["a"]}
    assert values(node, "n") == {"a": 401}
    assert listed(node, third, SUBTRACT) == {} and values(node, "n") == {"a": 1}


def test_a_sum_comes_out_right_beside_its_writer(node: Node) -> None:
    Database(node).load("items", [{"id": str(n), "n": 0} for n in range(5)])
    mistake = write(node, "PATCH", ALL, plus(1000))
    rounds = [write(node, "PATCH", ALL, plus(0.25))]
    with Background([lambda: rounds.append(write(node, "PATCH", ALL, plus(0.25)))], pause_s=0.001):
        assert listed(node, mistake, SUBTRACT) == {} and listed(node, mistake) == {}
    assert set(values(node, "n").values()) == {Decimal(len(rounds)) / 4}


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_sums_follow_a_model(node: Node, seed: int) -> None:
    """Method: increments, and undos of them and of undos, in any order. An increment and its undos form a family. The
    undo of any member may only change whether that increment counts."""
    print(f"CORACLE_SUM_SEEDS={seed}..{seed}")
    dice = Random(seed)
    write(node, "PUT", "items/a", {"n": 0})
    counts: dict[int, bool] = {}  # by amount; each is a power of two
    members: list[tuple[int, int, bool]] = []  # the number, the amount, and whether that counts afterwards
    for _ in range(30):
        if not members or dice.random() < 0.35:
            amount = 2 ** len(counts)
            counts[amount] = True
            members.append((write(node, "PATCH", dice.choice([ALL, "items/a"]), plus(amount)), amount, True))
            print(members[-1])
            continue

        number, amount, has_counted = dice.choice(members[-5:] if dice.random() < 0.7 else members)
        family = [member[0] for member in members if member[1] == amount]
        before, was = last_number(node), values(node, "n")
        lists = undo(node, number, SUBTRACT, status=None)
        print(f"undo {number}: {was} -> {values(node, 'n')}", lists, last_number(node))
        if last_number(node) > before:
            counts[amount] = not has_counted
            members.append((last_number(node), amount, not has_counted))
        assert values(node, "n") == {"a": sum(each for each in counts if counts[each])}
        if number == family[0]:
            assert not counts[amount] and not lists, "the undo of an increment always works"
        if number == family[-1]:
            assert counts[amount] != has_counted or lists
