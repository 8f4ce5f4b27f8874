"""Goal: `coracle undo` takes back what users wrote to a table, and never what the table itself has added.
Method: real requests and commands; the stored documents are compared afterwards."""

import json
import shlex
import subprocess
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

import pytest
from client import wait_until
from cluster import Cluster
from lines import import_lines
from node import Node
from process import BINARY, clean_environment, run
from recovery.test_history_command import changes
from recovery.test_undo import ITEMS, fill, ok, seconds_left, undo, words
from recovery.test_undo_change import add_token

pytestmark = pytest.mark.long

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

    assert undo(node, mistake, CORACLE_TOKEN=token) == {"revert": 2, "written": 2}
    undone = node.view()["applied"]
    assert stored(node, "seen") == before | {"a": before["a"] | {"note": "later"}}
    assert all(document["seen"] > seen for document in stored(node).values())
    assert undo(node, mistake) == {"unchanged": 2}
    assert undo(node, undone) == {"revert": 2, "written": 2}
    assert stored(node, *STAMPS) == {"a": {"n": 0, "note": "later"}, "b": {"n": 0}}


@pytest.mark.parametrize("is_range", [False, True])
def test_created_comes_back_and_a_partial_undo_continues(node: Node, is_range: bool) -> None:
    declare(node, **STAMPS)
    write(node, "PUT", "/a", '{ "seen" : null , "id" : "a", "n" : 1.10 }')
    write(node, "PUT", "/b", '{"n":2 , "s\\u0065en":null\n}')
    to = write(node, "PUT", "/c?expires_in=900", "{}")
    before = stored(node, "seen")
    write(node, "DELETE", "/a")
    until = write(node, "DELETE", "?drop=true")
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
    write(node, "PUT", "/b", '{"n":2}')
    write(node, "PUT", "/a", '{"paid":true}')
    mistake = write(node, "PUT", "/a", "{}")
    last = declare(node, paid=PAID)
    wait_until("the history has it", lambda: changes(node)[-1]["revision"] == last)
    begun, filling, finished = changes(node)[-3:]
    assert (begun["change"], finished["change"]) == ("began to fill a table", "declared a table")
    assert (filling["request"], filling["replaced"]) == ("fill", 2)

    # The filled values also stay once the table has ended.
    declare(node, "strict=false")
    assert undo(node, "items", "--to", mistake) == {"unchanged": 2}
    assert undo(node, "items", "--to", mistake, "--until", last, "--only-bulk") == {}
    assert undo(node, mistake) == {"revert": 1, "written": 1}
    assert stored(node) == {"a": {"paid": True}, "b": {"n": 2, "paid": False}}


def test_a_deletion_before_a_drop_that_was_undone(node: Node) -> None:
    fill(node, {"a": 1, "b": 2})
    deletion = write(node, "DELETE", "/a")
    drop = write(node, "DELETE", "?drop=true")
    declare(node, paid=PAID, **STAMPS)
    for mistake in (drop, deletion):
        assert undo(node, mistake) == {"restore": 1, "written": 1}
    assert stored(node, "seen") == {"a": {"n": 1, "paid": False}, "b": {"n": 2, "paid": False}}


def test_an_undo_recognises_a_time_that_a_strict_schema_has_converted(node: Node) -> None:
    to = write(node, "PUT", "/a", '{"due":"2026-03-01T12:00:00+01:00"}')
    mistake = write(node, "DELETE", "/a")
    declare(node, "strict=true", due=TIME)
    assert undo(node, mistake) == {"restore": 1, "written": 1}
    assert stored(node) == {"a": {"due": "2026-03-01T11:00:00.000Z"}}
    assert undo(node, mistake) == undo(node, "items", "--to", to) == {"unchanged": 1}


def both_forms(mistake: int) -> list[tuple[Any, ...]]:
    """The command has two ways to plan: from the writes of a range, and from two states."""
    return [(mistake,), ("items", "--to", mistake - 1)]


def lines_with(**fields: Any) -> dict[str, Any]:
    line = {"type": "object", "properties": {"sku": {}} | fields}
    return {"anyOf": [{"type": "array", "items": line}, {"type": "null"}]}


@pytest.mark.parametrize("form", [0, 1])
def test_defaults_that_the_table_has_lost_are_left_out(node: Node, form: int) -> None:
    """Goal: for a removed field, also in an array, another type and another enum. Other defaults stay as filled."""
    write(node, "PUT", "/a", '{"n":1.10,"lines":[{"sku":1},{}]}')
    drop = write(node, "DELETE", "?drop=true")
    declare(node, important=PAID, rank=PAID, paid=PAID, state={"default": "opne"}, lines=lines_with(**{"a/~b": PAID}))
    corrected = {"rank": {"type": "integer", "default": 3}, "state": {"enum": ["open"], "default": "open"}}
    declare(node, urgent=PAID, paid=PAID | {"default": True}, lines=lines_with(), **corrected, **STAMPS)

    assert undo(node, *both_forms(drop)[form]) == {"restore": 1, "written": 1}
    added = {"paid": False, "urgent": False, "rank": 3, "state": "open"}
    assert stored(node, "seen") == {"a": {"n": 1.1, "lines": [{"sku": 1}, {}]} | added}
    assert [undo(node, *arguments) for arguments in both_forms(drop)] == [{"unchanged": 1}] * 2


@pytest.mark.parametrize("form", [0, 1])
def test_without_a_schema_documents_come_back_without_defaults(node: Node, form: int) -> None:
    """Goal: at any depth, with all other bytes, and with a remark that names the way to get them."""
    write(node, "PUT", "/a", '{"n":1.10, "box":{ }, "lines":[{"k":1 },{"paid":true}] }')
    before = node.get(ITEMS).body
    drop = write(node, "DELETE", "?drop=true")
    inner = {"type": "object", "properties": {"paid": PAID, "sent": PAID, "k": {}}}
    declare(node, paid=PAID, box=inner, lines={"type": "array", "items": inner})
    write(node, "DELETE", "/schema/current")

    def plan(*options: str) -> str:
        return run(node.folder, *words(node, *both_forms(drop)[form], "--dry-run", *options)).stdout

    assert "--keep-defaults adds them" in plan("--output", "text")
    assert json.loads(plan("--output", "json"))["omits_defaults"]
    assert "defaults" not in plan("--output", "text", "--keep-defaults")
    assert undo(node, *both_forms(drop)[form]) == {"restore": 1, "written": 1}
    assert node.get(ITEMS).body == before
    assert [undo(node, *arguments) for arguments in both_forms(drop)] == [{"unchanged": 1}] * 2


@pytest.mark.parametrize("form", [0, 1])
def test_without_a_schema_documents_get_the_names_of_their_neighbours(node: Node, form: int) -> None:
    """Goal: swaps, removals and converted times apply. Only the deleted document lacks the default."""
    for name in ("deleted", "patched", "untouched"):
        write(node, "PUT", f"/{name}", '{"n":1, "a":1, "b":2, "fax":3, "due":"2026-03-01T12:00:00+01:00"}')
    operations = [
        {"method": "delete", "path": "items/deleted"},
        {"method": "patch", "path": "items/patched", "body": {"n": 0}},
    ]
    mistake = ok(node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))).revision
    for new, old, other in [("c", "a", "b"), ("a", "b", "c"), ("b", "c", "a")]:
        fields = {"n": {}, "paid": PAID, "due": TIME, new: {"x-renamed-from": old}, other: {}}
        schema = json.dumps({"properties": fields, "x-removed": ["fax"]})
        ok(node.request("PUT", f"{ITEMS}/schema/current?table=true&extended=true&existing=fill", schema))
    write(node, "DELETE", "/schema/current")

    assert undo(node, *both_forms(mistake)[form])["written"] == 2
    documents = stored(node)
    assert (documents["deleted"]["a"], documents["deleted"]["b"]) == (2, 1) and "paid" not in documents["deleted"]
    assert documents["deleted"] | {"paid": False} == documents["patched"] == documents["untouched"]


@pytest.mark.parametrize("form", [0, 1])
def test_without_a_schema_a_document_keeps_its_filling(node: Node, form: int) -> None:
    fill(node, {"a": 1, "b": 2})
    mistake = write(node, "PATCH", "/a", '{"n":0}')
    declare(node, paid=PAID)
    write(node, "DELETE", "/schema/current")
    assert undo(node, *both_forms(mistake)[form])["written"] == 1
    assert stored(node) == {"a": {"n": 1, "paid": False}, "b": {"n": 2, "paid": False}}


def printed_commands(node: Node, *arguments: Any) -> list[str]:
    shown = run(node.folder, *words(node, "--yes", *arguments), status=4).stdout
    return [line for line in shown.splitlines() if line.startswith("  coracle ")]


def run_printed(node: Node, line: str, status: int = 0) -> None:
    script = f'coracle() {{ {shlex.quote(BINARY)} "$@"; }}; {line}'
    variables = clean_environment(node.folder)
    done = subprocess.run(["sh", "-c", script], cwd=node.folder, env=variables, capture_output=True)
    assert done.returncode == status, done


@pytest.mark.parametrize("kind, form", [("strict=false", 0), ("strict=true", 1), ("table=true", 0), ("table=true", 1)])
def test_the_printed_commands_bring_kept_documents_back(node: Node, kind: str, form: int) -> None:
    write(node, "PUT", "/kept", '{"mail":"far too long"}')
    write(node, "PUT", "/valid", '{"mail":"a"}')
    stamps = STAMPS if kind == "table=true" else {}  # Only a table may declare them.
    declare(node, f"{kind}&existing=keep", mail={"type": "string", "maxLength": 3}, **stamps)
    before, schema = stored(node), node.get(ITEMS + "/schema/current").json()
    drop = write(node, "DELETE", "?drop=true")

    for line in printed_commands(node, *both_forms(drop)[form]):
        run_printed(node, line)
    assert stored(node, "seen") == before and node.get(ITEMS + "/schema/current").json() == schema
    [row] = node.get("/v1/schemas").json()
    assert (row.get("strict", False), row.get("table", False)) == (kind != "strict=false", kind == "table=true")


def test_a_stored_value_of_a_removed_field_is_not_dropped(node: Node) -> None:
    write(node, "PUT", "/a", '{"legacy":7}')
    drop = write(node, "DELETE", "?drop=true")
    declare(node, paid=PAID)
    removal, second_undo, declaration = printed_commands(node, drop)
    run_printed(node, removal)
    run_printed(node, second_undo)
    assert stored(node) == {"a": {"legacy": 7, "paid": False}}
    run_printed(node, declaration, status=4)
    write(node, "PATCH", "/a", '{"legacy":null}')
    run_printed(node, declaration)


@pytest.mark.parametrize("form", [0, 1])
def test_keep_timestamps_brings_the_same_bytes_back(node: Node, form: int) -> None:
    declare(node, **STAMPS)
    write(node, "PUT", "/a?expires_in=900", '{ "seen" : null , "n" : 1.10 }')
    write(node, "PUT", "/b", "{}")
    write(node, "PUT", "/c", "{}")
    before = node.get(ITEMS).body
    arguments = both_forms(write(node, "DELETE", "?drop=true"))[form]
    shown = run(node.folder, *words(node, *arguments, "--dry-run"), status=0).stdout
    assert ("--keep-timestamps" in shown) == ("--to" in arguments)  # the number of a drop implies it

    arguments += ("--keep-timestamps",)
    assert "updated" not in run(node.folder, *words(node, *arguments, "--yes", "--where=id:eq=a"), status=0).stdout
    assert undo(node, *arguments) == {"restore": 2, "unchanged": 1, "written": 2}
    assert node.get(ITEMS).body == before
    assert undo(node, *arguments) == {"unchanged": 3}


def test_keep_timestamps_with_other_writes(node: Node) -> None:
    """Goal: a restored document has the time of its last good write, and that of an existing one stays."""
    declare(node, **STAMPS)
    fill(node, {"deleted": 1, "changed": 2})
    job = {"Prefer": "change=job"}
    mistake = ok(node.request("PATCH", ITEMS + "/deleted", '{"n":0}', headers=job)).revision
    ok(node.request("PATCH", ITEMS + "/changed", '{"n":0}', headers=job))
    write(node, "PATCH", "/changed", '{"note":"good"}')
    write(node, "PATCH", "/deleted", '{"note":"good"}')
    before = stored(node)
    ok(node.request("DELETE", ITEMS + "/deleted", headers=job))
    ok(node.request("PUT", ITEMS + "/created", "{}", headers=job))

    assert undo(node, mistake, "--keep-timestamps")["written"] == 3
    assert stored(node) == {"deleted": before["deleted"] | {"n": 1}, "changed": before["changed"] | {"n": 2}}


def test_keep_timestamps_holds_a_dropped_table_only_once(node: Node) -> None:
    declare(node, **STAMPS)
    import_lines(node, "items", (json.dumps({"note": "x" * 20_000}) + "\n").encode() * 300)  # 6 MB
    drop = write(node, "DELETE", "?drop=true")
    assert undo(node, drop, "--keep-timestamps", "--dry-run", "--replay-mib=10") == {"restore": 300}


@pytest.mark.parametrize("keeps_schema", [False, True])
def test_a_default_does_not_replace_a_renamed_value(node: Node, keeps_schema: bool) -> None:
    write(node, "PUT", "/d", '{"a":1}')
    deletion = write(node, "DELETE", "/d")
    declare(node, a={}, x={"default": 9})
    declare(node, x={"default": 9, "x-renamed-from": "a"})
    if not keeps_schema:
        write(node, "DELETE", "/schema/current")
    assert undo(node, deletion) == {"restore": 1, "written": 1}
    assert stored(node) == {"d": {"x": 1}}
