"""Goal: `coracle undo` keeps transactions whole, says when it cannot, and refuses what it would have to guess.
Method: real requests and commands. test_undo_change_model.py has the sizes and the kinds of requests."""

import json

import pytest
from client import wait_until
from lines import NDJSON, export_lines
from process import run
from recovery.test_history_command import changes, numbers
from recovery.test_undo import ITEMS, ask_at_terminal, fill, ok, set_numbers, undo, words


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, ["--max-document-bytes=4096"]).start().wait_leader()


def move(node, names, **headers):
    """Moves items to the archive in one transaction, and returns its revision."""
    operations = [{"method": "delete", "path": f"items/{name}"} for name in names]
    operations += [{"method": "put", "path": f"archive/{name}", "body": {}} for name in names]
    return ok(node.request("POST", "/v1/transactions", json.dumps({"operations": operations}), headers)).revision


def counts(node):
    return tuple(len(export_lines(node, collection).splitlines()) for collection in ("items", "archive"))


def add_token(node, name, may, **more):
    return ok(node.request("POST", "/v1/tokens", json.dumps({"name": name, "may": may, **more}))).json()["token"]


def test_each_route_names_its_request_and_token(make_cluster):
    """Goal: also where a schema and a unique index turn writes into transactions, and with the longest name."""
    node, name = make_cluster(1).start().wait_leader(), "n" * 64
    headers = {"Authorization": f"Bearer {add_token(node, name, 'manage')}"}
    ok(node.request("PUT", ITEMS + "/indexes/mail?unique=true"))
    ok(node.request("PUT", ITEMS + "/schema/current", '{"required":["id"]}'))
    backup = '{"coracle_backup":1}\n{"collection":"items","document":{"id":"r"}}\n{"end":true,"documents":1}\n'
    requests = [
        ("restore", "POST", "/v1/collections?existing=replace", backup, NDJSON),
        ("write", "PUT", ITEMS + "/a", "{}"),
        ("write", "PUT", ITEMS + "/b", json.dumps({"large": "x" * 300_000})),
        ("write", "POST", ITEMS, '{"id":"c"}'),
        ("write", "PATCH", ITEMS + "/a", '{"n":1}'),
        ("write", "DELETE", ITEMS + "/b", None),
        ("import", "POST", ITEMS, '{"id":"d"}\n', NDJSON),
        ("import", "POST", ITEMS, "id,n\ne,1\nf,2\n", "text/csv"),
        ("transaction", "POST", "/v1/transactions", '{"operations":[{"method":"delete","path":"items/c"}]}'),
        ("claim", "PATCH", ITEMS + "?id:eq=a&limit=1", '{"n":2}'),
        ("claim", "DELETE", ITEMS + "?id:eq=a&limit=1", None),
        ("patch-by-filter", "PATCH", ITEMS + "?id:exists=true&limit=2", '{"n":3}'),
        ("patch-by-filter", "PATCH", ITEMS + "?filter=body&limit=all", '{"filter":{"n":3},"patch":{"n":4}}'),
        ("delete-by-filter", "DELETE", ITEMS + "?id:eq=d&limit=all", None),
        ("delete-by-filter", "DELETE", ITEMS + "?filter=body&limit=all", '{"filter":{"id":"e"}}'),
        ("drop", "DELETE", ITEMS + "?drop=true&wait_ms=5000", None),
    ]
    for _, method, path, body, *media in requests:
        ok(node.request(method, path, body, headers | {"Content-Type": media[0]} if media else headers))
    # The kind follows from the path, the media type and `limit`, so these must not be further ways to write.
    assert node.request("POST", ITEMS, "[{},{}]").status == 400
    assert node.request("DELETE", ITEMS + "?id:eq=f&_limit=5").status == 400
    wait_until("the drop", lambda: changes(node, "items")[-1]["kind"] == "drop")
    writes = [row for row in changes(node, "items")[1:] if row["kind"] != "setting"]
    assert [(row["token"], row["request"]) for row in writes] == [(name, r[0]) for r in requests]


@pytest.mark.parametrize("method", ["POST", "PATCH", "DELETE"])
def test_a_change_whose_batches_have_several_entries(node, method):
    for field in "nopqrst":
        ok(node.request("PUT", f"{ITEMS}/indexes/{field}"))
    names = [f"i{n}" for n in range(300)]
    before, original = fill(node, dict.fromkeys(names, 0)), export_lines(node, "items")
    if method == "POST":
        lines = "".join(json.dumps({"id": name}) + "\n" for name in names)
        ok(node.request(method, ITEMS + "?existing=replace", lines, {"Content-Type": NDJSON}))
    else:
        limit = "all" if method == "PATCH" else len(names)  # A delete without a limit would be one entry.
        ok(node.request(method, f"{ITEMS}?n:eq=0&limit={limit}", '{"n":1}' if method == "PATCH" else None))
    assert undo(node, before + 3)["written"] == len(names)
    assert export_lines(node, "items") == original


def test_a_closed_cluster(make_cluster):
    """Goal: a token that may write only one collection takes back no half. The cluster's secret has a name too."""
    cluster = make_cluster(1).start()
    node, secret = cluster.wait_leader(), {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    half, whole = (add_token(node, c[-1], "write", collections=c) for c in (["items"], ["items", "archive"]))
    fill(node, {"a": 1})
    moved = move(node, "a")
    run(node.folder, "token", "set", "anyone", "--may", "nothing", "--yes", "--node", node.address, status=0, **secret)
    assert "may not" in run(node.folder, *words(node, moved, "--yes"), status=6, CORACLE_TOKEN=half).stderr
    assert undo(node, moved, **secret)["written"] == 2
    assert undo(node, "--token", "(host)", "--to", moved, CORACLE_TOKEN=whole)["written"] == 2


def test_a_transaction_comes_back_in_one_revision(node):
    before = fill(node, {"a": 1, "b": 2})
    moved = move(node, "ab")
    for part in (["items", "--to", before], ["archive", "--to", before, "--until", moved], [moved, "--tables=items"],
                 [moved, "--where", "id:eq=a"], [moved, "--keep-new"]):  # fmt: skip
        assert "This splits transactions" in run(node.folder, *words(node, *part, "--dry-run"), status=0).stdout
    assert numbers(node, "items", "a")[-1] == moved

    assert undo(node, moved) == {"restore": 2, "delete": 2, "written": 4}
    assert (counts(node), node.view()["applied"]) == ((2, 0), moved + 1)
    assert undo(node, moved + 1)["written"] == 4
    assert counts(node) == (0, 2)


@pytest.mark.parametrize("size", [1, 3000])
def test_a_write_after_the_count_leaves_the_whole_transaction(node, size):
    fill(node, dict.fromkeys("abc", "x" * size))
    moved = move(node, "abc")
    terminal = ask_at_terminal(node, moved)
    assert ("written in parts" in terminal.text) == (size > 1)
    ok(node.put("c", '{"late":true}', "archive"))
    assert terminal.end(b"y\n")[0] == 4 and f"  coracle undo {moved} --node" in terminal.text
    assert undo(node, moved, status=4) == {"keep_later": 1, "keep_transaction": 5}
    assert counts(node) == (0, 3)
    assert undo(node, moved, "--split-transactions", status=4)["written"] == 5


@pytest.mark.parametrize("size, restored", [(1, 0), (3000, 2)])
def test_a_rejected_restoration_deletes_nothing_and_is_resumed(node, size, restored):
    fill(node, {"a": "x" * size, "b": "x" * size, "c": ["x" * size]})
    moved = move(node, "abc")
    ok(node.request("PUT", ITEMS + "/schema/current", '{"properties":{"n":{"type":"string"}}}'))
    assert undo(node, moved, status=4)["rejected"] == 6 - restored
    assert counts(node) == (restored, 3)
    ok(node.request("DELETE", ITEMS + "/schema/current"))
    assert undo(node, moved)["written"] == 6 - restored
    assert counts(node) == (3, 0)


def test_a_batch_is_no_transaction(node):
    fill(node, {"a": 1, "b": 2})
    moved = move(node, "ab", Prefer="change=x, change-kind=batch")
    ok(node.put("a", '{"late":true}', "archive"))
    assert undo(node, moved, status=4)["written"] == 3


def test_transactions_that_hold_each_others_unique_values(node):
    ok(node.request("PUT", ITEMS + "/indexes/n?unique=true"))
    before = fill(node, {name: n for n, name in enumerate("abcde")})
    original = export_lines(node, "items")
    for values in ({"a": 10, "b": 11}, {"c": 0, "d": 13}, {"e": 1}, {"a": 2, "b": 4}):
        set_numbers(node, values)
    assert undo(node, "--token", "anyone", "--to", before) == {"revert": 5, "written": 5}
    assert export_lines(node, "items") == original


def test_a_deletion_just_before_the_deadline_is_no_expiry(node):
    for name, seconds in (("a", 20), ("b", 1)):
        ok(node.request("PUT", f"{ITEMS}/{name}?expires_in={seconds}", "{}"))
    deleted_n = ok(node.request("DELETE", ITEMS + "?id:eq=a&limit=all")).json()["changed"]
    rows = wait_until("both are gone", lambda: len(found := changes(node, "items")) == 5 and found)
    assert sum(row.get("deleted", 0) for row in rows) == deleted_n
    expiry = next(row for row in rows if row.get("request") == "expiry")
    assert "expired" in run(node.folder, *words(node, expiry["revision"]), status=1).stderr


def test_what_names_no_change_is_refused(node):
    filled = fill(node, {"a": 1})
    for status, text, arguments in [
        (2, "coracle history", ["items"]),
        (2, "name a collection", ["--to", 1]),
        (2, "--to is missing", ["--token", "anyone"]),
        (2, "--token", ["--token", "", "--to", 1]),
        (2, "leave out", [filled, "--until", 9]),
        (2, "leave out", [filled, "--token", "anyone"]),
        (2, "takes no id", [filled, "a"]),
        (2, "excludes --declarations", [filled, "--where", "n:eq=1", "--keep-writes"]),
        (2, "--to is missing", ["--where", "n:eq=1"]),
        (1, "neither a document nor", [1]),
        (1, "not in this node's history", [filled + 1]),
        (3, "that token", ["--token", "nobody", "--to", 1]),
    ]:
        assert text in run(node.folder, *words(node, "--yes", *arguments), status=status).stderr
    assert counts(node) == (1, 0)
