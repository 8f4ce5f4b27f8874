"""Goal: a write and its undo cancel out, and `undo` and `history` hide nothing. Method: short stories with a real node.
test_undo_series_model.py has the random ones."""

import json
import re

import pytest
from client import wait_until
from lines import export_lines
from process import run
from test_history_command import changes, history
from test_undo import ITEMS, fill, ok, revision_before, undo, words


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().wait_leader()


def drop(node):
    return revision_before(node, "DELETE", ITEMS + "?drop=true") + 1


def take_back(node, revision):
    """Returns a revision of the undo."""
    assert undo(node, revision)["written"]
    return node.view()["applied"]


def test_mistakes_are_undone_with_the_newest_first(node):
    """Goal: also if a drop has come while documents were missing. No undo writes anything a second time, though the
    undo of the import leaves the same documents as an undo of the drop's undo would."""
    filled = fill(node, dict.fromkeys("abc", 1))
    original = export_lines(node, "items")
    deleted = ok(node.request("DELETE", ITEMS + "/a")).header("coracle-revision")
    dropped = drop(node)
    assert undo(node, deleted, status=4) == {"keep_later": 1}
    mistakes = [fill(node, dict.fromkeys("bcd", 2)), dropped, deleted]
    for revision in mistakes:
        take_back(node, revision)
    assert export_lines(node, "items") == original
    take_back(node, filled)
    for revision in [*mistakes, filled]:
        assert undo(node, revision).keys() == {"unchanged"}


def test_a_repeated_undo_takes_nothing_from_a_recreated_document(node):
    """Method: a field of the recreated document gets its old value again, so the undo changes only another one."""
    before = ok(node.put("a", '{"kept":"old","undone":"old"}')).revision
    drop(node)
    ok(node.put("a", '{"kept":"new","undone":"new"}'))
    last = ok(node.put("a", '{"kept":"old","undone":"new"}')).revision
    assert undo(node, "items", "--to", before, "--until", last)["written"] == 1
    assert undo(node, "items", "--to", before, "--until", last) == {"unchanged": 1}


def test_an_undo_is_undone(node):
    fill(node, dict.fromkeys("ab", 1))
    original, dropped = export_lines(node, "items"), drop(node)
    for _ in range(2):
        take_back(node, take_back(node, dropped))
        assert not export_lines(node, "items")
    take_back(node, dropped)
    assert export_lines(node, "items") == original


def test_undos_without_a_mark_cancel_writes_too(node):
    """Method: these requests are those of version 0.4.0. It undoes the second mistake, that undo, and the mistake
    again."""
    fill(node, {"a": 1})
    first, second = (ok(node.put("a", json.dumps({"n": n}))).revision for n in (2, 3))
    for number, (n, counts) in enumerate([(2, "unchanged"), (3, "revert"), (2, "unchanged")]):
        ok(node.put("a", json.dumps({"n": n}), headers={"Prefer": f"change=old{number}, change-kind=undo"}))
        assert undo(node, second, "--dry-run") == {counts: 1}
    take_back(node, first)
    assert node.get(ITEMS + "/a").json()["n"] == 1


def test_a_deadline_survives_several_undos(node):
    """Goal: each undo rounds the deadline up, and a repeated one does not take that for a change."""
    ok(node.request("PUT", ITEMS + "/a?expires_in=1000", "{}"))
    drops = []
    for _ in range(4):
        drops.append(drop(node))
        take_back(node, drops[-1])
    assert undo(node, drops[0]) == {"unchanged": 1}


def test_each_document_that_is_left_has_its_line(node):
    fill(node, {"counter": 5} | {f"d{number}": "x" for number in range(25)})
    before = revision_before(node, "PATCH", ITEMS + "?id:exists=true&limit=all", '{"n":6}')
    ok(node.put("counter", '{"n":5}'))
    ok(node.request("PUT", ITEMS + "/schema/current", '{"properties":{"n":{"type":"integer"}}}'))
    text = run(node.folder, *words(node, before + 1, "--yes", "--diff"), status=4).stdout
    assert "  items/counter: another write has set the field n back since\n" in text
    assert len(re.findall(r"(?m)^  items/d\d+: ", text)) == 25, text
    assert len(undo(node, before + 1, status=4)["failures"]) == 25

    locked = ok(node.request("PUT", ITEMS + "/lock?expires_in=1000", "{}")).revision
    text = run(node.folder, *words(node, locked, "--yes"), status=4).stdout
    assert "  items/lock: it has a time to live\n" in text


def test_where_looks_into_arrays(node):
    before = fill(node, {"a": [{"user": "ada"}], "b": [{"user": "bob"}]})
    for form in ([drop(node)], ["items", "--to", before]):
        assert undo(node, *form, "--dry-run", "--where", "n.user:ne=ada") == {"restore": 1}
        assert undo(node, *form, "--dry-run", "--where", "n.user:ne=eve") == {"restore": 2}
        assert undo(node, *form, "--dry-run", "--where", "n.*.user:ne=ada") == {"restore": 1}
    assert not export_lines(node, "items")


def test_history_keeps_a_migration_apart(node):
    """Method: the migration's single writes alternate with those of an application, which goes on afterwards."""
    token = ok(node.request("POST", "/v1/tokens", '{"name":"migration","may":"write"}')).json()["token"]
    requests = []
    for number in range(200):
        requests.append(("PUT", f"/v1/collections/{'ab'[number % 2]}/d{number}", "{}", {}))
        if 50 <= number < 150:
            requests.append(("PUT", f"{ITEMS}/d{number}", "{}", {"Authorization": f"Bearer {token}"}))
    with node.connect() as connection:
        assert {answer.status for answer in connection.pipeline(requests)} == {201}
    take_back(node, drop(node))
    rows = wait_until("the undo", lambda: (found := changes(node))[-1].get("created") == 100 and found)
    assert [(row["collection"], row["created"]) for row in rows if row.get("token") == "migration"] == [("items", 100)]
    assert "(several)" not in history(node).stdout
