"""Goal: `coracle undo` takes back what users wrote to a table, and never what the table itself has added.
Method: real requests and commands; the stored documents are compared afterwards."""

import json
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

import pytest
from client import wait_until
from cluster import Cluster
from node import Node
from process import run
from test_history_command import changes, history
from test_undo import ITEMS, fill, ok, seconds_left, undo, words
from test_undo_change import add_token

TIME = {"type": ["string", "null"], "format": "date-time"}
STAMPS = {"born": TIME | {"x-timestamp": "created"}, "seen": TIME | {"x-timestamp": "updated"}}
PAID = {"type": "boolean", "default": False}


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return make_cluster(1).start().wait_leader()


def declare(node: Node, query: str = "table=true&existing=fill", **fields: Any) -> int:
    schema = {"properties": fields | {"n": {"type": "number"}, "note": {"type": "string"}}}
    ok(node.request("PUT", f"{ITEMS}/schema/current?{query}", json.dumps(schema)))
    return node.view()["applied"]


def write(node: Node, method: str, path: str, body: str | None = None) -> int:
    """Returns the revision once the clock has moved on, so that each write has another timestamp."""

    def now() -> str:
        return datetime.now(timezone.utc).isoformat(timespec="milliseconds")

    ok(node.request(method, ITEMS + path, body))
    written = now()
    wait_until("the next millisecond", lambda: now() > written, every_s=0.001)
    return node.view()["applied"]


def stored(node: Node, *left_out: str) -> dict[str, Any]:
    return {
        document["id"]: {name: value for name, value in document.items() if name not in ("id", *left_out)}
        for document in node.get(ITEMS).json()
    }


def test_updated_is_no_conflict(node: Node) -> None:
    """Goal: also in a transaction, with a limited token, in a repeated undo, and in the undo of an undo."""
    declare(node, **STAMPS)
    fill(node, {"a": 1, "b": 2})
    before = stored(node, "seen")
    operations = [{"method": "patch", "path": f"items/{name}", "body": {"n": 0}} for name in "ab"]
    mistake = ok(node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))).revision
    token = add_token(node, "shop", "write", collections=["items"])
    write(node, "PATCH", "/a", '{"note":"first"}')
    write(node, "PATCH", "/a", '{"note":"later"}')
    seen = stored(node)["a"]["seen"]

    assert undo(node, "--change", mistake, CORACLE_TOKEN=token) == {"revert": 2, "written": 2}
    undone = node.view()["applied"]
    assert stored(node, "seen") == before | {"a": before["a"] | {"note": "later"}}
    assert all(document["seen"] > seen for document in stored(node).values())
    assert undo(node, "--change", mistake) == {"unchanged": 2}
    assert undo(node, "--change", undone) == {"revert": 2, "written": 2}
    assert stored(node, *STAMPS) == {"a": {"n": 0, "note": "later"}, "b": {"n": 0}}


@pytest.mark.parametrize("is_range", [False, True])
def test_created_comes_back_and_a_partial_undo_continues(node: Node, is_range: bool) -> None:
    declare(node, **STAMPS)
    write(node, "PUT", "/a", '{ "seen" : null , "id" : "a", "n" : 1.10 }')
    write(node, "PUT", "/b", '{"n":2 , "s\\u0065en":null\n}')
    to = write(node, "PUT", "/c?expires_in=900", "{}")
    before = stored(node, "seen")
    write(node, "DELETE", "/a")
    until = write(node, "DELETE", "")
    moments = ("--to", to, "--until", until) if is_range else ("--to", to)

    assert undo(node, "items", "a", *moments) == {"restore": 1, "written": 1}
    assert undo(node, "items", *moments) == {"unchanged": 1, "restore": 2, "written": 2}
    assert undo(node, "items", *moments) == {"unchanged": 3}
    assert stored(node, "seen") == before and all(document["seen"] for document in stored(node).values())
    assert b'"n" : 1.10' in node.get(ITEMS + "/a").body and seconds_left(node, "items", "c") > 0


@pytest.mark.parametrize("form", ["before the filling", "over the filling", "whole documents"])
def test_a_mistake_from_before_the_table(node: Node, form: str) -> None:
    """Goal: old versions get the values that the fillings stored, although the default has changed since."""
    to = fill(node, {"changed": 1, "deleted": 2, "untouched": 3})
    write(node, "PATCH", "/changed", '{"n":0}')
    write(node, "DELETE", "/deleted")
    until = write(node, "PUT", "/created", "{}")
    declare(node, paid=PAID)
    last = declare(node, color={"default": "red"}, paid=PAID | {"default": True}, **STAMPS)
    ends = {"before the filling": ["--until", until], "over the filling": ["--until", last]}
    arguments = ["items", "--to", to, *ends.get(form, ["--delete-new"])]

    shown = run(node.folder, *words(node, *arguments, "--diff", "--yes"), status=0).stdout
    assert "revert changed\n  n: 0 -> 1\ndelete created" in shown and "Written: 3 of 3." in shown
    assert "later write" not in shown
    numbers = {"changed": 1, "deleted": 2, "untouched": 3}
    assert stored(node, "seen") == {name: {"n": n, "paid": False, "color": "red"} for name, n in numbers.items()}
    assert "seen" not in stored(node)["untouched"]
    assert undo(node, *arguments).keys() == {"unchanged"}


def test_a_filling_is_no_mistake_and_no_later_write(node: Node) -> None:
    fill(node, {"b": 2})
    write(node, "PUT", "/a", '{"paid":true}')
    mistake = write(node, "PUT", "/a", "{}")
    last = declare(node, paid=PAID)
    wait_until("the history has it", lambda: changes(node)[-1]["revision"] == last)
    begun, filling, finished = changes(node)[-3:]
    assert (begun["change"], finished["change"]) == ("began to fill a table", "declared a table")
    assert (filling["request"], filling["replaced"]) == ("fill", 2)
    for subject in ([], ["items"], ["items", "a"]):
        shown = history(node, *subject).stdout
        assert f"--change {mistake} " in shown and "take back the fill" not in shown
    assert "table's defaults" in run(node.folder, *words(node, "--change", filling["revision"]), status=1).stderr

    # The filled values also stay once the table has ended.
    declare(node, "strict=false")
    assert undo(node, "items", "--to", mistake) == {"unchanged": 2}
    assert undo(node, "items", "--to", mistake, "--until", last, "--only-bulk") == {}
    assert undo(node, "--change", mistake) == {"revert": 1, "written": 1}
    assert stored(node) == {"a": {"paid": True}, "b": {"n": 2, "paid": False}}


def test_a_deletion_before_a_drop_that_was_undone(node: Node) -> None:
    fill(node, {"a": 1, "b": 2})
    deletion = write(node, "DELETE", "/a")
    drop = write(node, "DELETE", "")
    declare(node, paid=PAID, **STAMPS)
    for mistake in (drop, deletion):
        assert undo(node, "--change", mistake) == {"restore": 1, "written": 1}
    assert stored(node, "seen") == {"a": {"n": 1, "paid": False}, "b": {"n": 2, "paid": False}}


def test_an_undo_recognises_a_time_that_a_strict_schema_has_converted(node: Node) -> None:
    to = write(node, "PUT", "/a", '{"due":"2026-03-01T12:00:00+01:00"}')
    mistake = write(node, "DELETE", "/a")
    declare(node, "strict=true", due=TIME)
    assert undo(node, "--change", mistake) == {"restore": 1, "written": 1}
    assert stored(node) == {"a": {"due": "2026-03-01T11:00:00.000Z"}}
    assert undo(node, "--change", mistake) == undo(node, "items", "--to", to) == {"unchanged": 1}
