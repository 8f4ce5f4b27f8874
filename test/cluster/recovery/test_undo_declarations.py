"""Goal: `coracle undo --declarations` takes back what the mistake has declared, and nothing that others have.
Method: one real node, and a table for each case. test_undo_declarations_model.py has the seeded mistakes."""

import json
import re
import shlex
import sqlite3
import threading
from collections.abc import Callable
from typing import Any

import pytest
from client import DEADLINE_S, wait_until
from cluster import Cluster
from commands.test_bulk_commands import DENIED, Proxy
from commands.test_table_commands import CONFLICT, USAGE
from fake_node import FakeNode
from node import Node
from process import begin
from recovery.test_history_command import changes, history, numbers
from related import Database, command, documents_of
from shop import declarations_of, declare_table, new_token

TEXT = {"type": "string"}
TIME = {"type": ["string", "null"], "format": "date-time"}
PERSON = {"name": TEXT, "phone": {"type": ["string", "null"]}}


class People:
    """The table `people`, with three documents."""

    def __init__(self, node: Node, fields: dict[str, Any] | None = PERSON, **keywords: Any) -> None:
        self.node, self.db = node, Database(node)
        if fields is not None:
            self.declare(fields, **keywords)
        self.db.load("people", ({"id": f"p{n}", "name": f"N{n}", "phone": f"555-{n}"} for n in range(3)))
        self.mark()

    def mark(self) -> None:
        self.to, self.before = self.revision(), self.state()

    def revision(self) -> int:
        return self.node.view()["applied"]

    def state(self) -> Any:
        return documents_of(self.node), declarations_of(self.node)

    def declare(self, fields: dict[str, Any], removed: str | None = None, **keywords: Any) -> int:
        declare_table(self.node, "people", fields, **keywords | ({"x-removed": [removed]} if removed else {}))
        return self.revision()

    def undo(self, *words: Any, status: int = 0, **more: Any) -> str:
        done = command(self.node, "undo", "--data-dir", self.node.data_dir, "--yes", *words, status=status, **more)
        return done.stdout + done.stderr

    def take_back(self, until: int, *words: Any, **more: Any) -> str:
        return self.undo("--to", self.to, "--until", until, "--declarations", "--keep-writes", *words, **more)

    def undo_last_change(self) -> None:
        self.undo(numbers(self.node)[-1])


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return make_cluster(1).start().wait_leader()


def test_values_return_to_a_field_that_was_declared_again(node: Node) -> None:
    people = People(node, required=["phone"])
    people.declare({"name": TEXT}, removed="phone")
    people.declare(PERSON, required=["phone"])
    emptied = people.state()
    left = json.loads(people.undo("people", "--to", people.to, "--output=json", status=CONFLICT))["left_declarations"]
    assert left == ["people: bring back the values of phone"] and people.state() == emptied
    assert "dry run" in people.undo("people", "--to", people.to, "--declarations", "--dry-run")
    assert people.state() == emptied
    people.undo("people", "--to", people.to, "--declarations")
    assert people.state() == people.before


@pytest.mark.parametrize("is_declared_again", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_removal_that_was_taken_back_spares_older_versions(node: Node, is_declared_again: bool) -> None:
    people = People(node)
    start = people.to
    people.db.delete("people/p1")
    deletion = people.to = people.revision()
    until = people.declare({"name": TEXT}, removed="phone")
    if is_declared_again:
        people.declare(PERSON)
    people.take_back(until)
    people.undo(deletion)
    assert people.state() == people.before
    assert "nothing to write" in people.undo("people", "--to", start)


def test_the_history_says_what_changed_and_an_undo_can_be_undone(node: Node) -> None:
    people = People(node)
    last = people.declare({"title": TEXT | {"x-renamed-from": "name"}, "paid": {"default": False}}, removed="phone")
    mistaken = people.state()
    wait_until("the history has it", lambda: changes(node)[-1]["revision"] == last)
    begun, filling = changes(node)[-3:-1]
    assert begun["details"] == "renamed name to title; added paid; removed phone"
    assert begun["details"] in history(node, "people").stdout

    shown = people.undo(filling["number"])
    assert "title back to name" in shown and "remove the field paid" in shown and people.state() == people.before
    people.undo("people", "--to", last, "--declarations")
    assert people.state() == mistaken


@pytest.mark.parametrize("mistake", ["removal", *(pytest.param(m, marks=pytest.mark.long) for m in ("rename", "drop"))])
def test_an_undo_and_its_undo_have_numbers(node: Node, mistake: str) -> None:
    people = People(node, PERSON | {"seen": TIME | {"x-timestamp": "updated"}})
    fields = {"name": TEXT, "seen": TIME | {"x-timestamp": "updated"}}
    if mistake == "drop":
        command(node, "drop", "people", "--declarations", "--yes")
    elif mistake == "rename":
        people.declare(fields | {"mobile": PERSON["phone"] | {"x-renamed-from": "phone"}})
    else:
        people.declare(fields, removed="phone")
    mistaken = people.state()
    shown = people.undo("people", "--to", people.to, "--declarations", "--keep-timestamps")
    assert "coracle undo" not in shown  # users run the commands that an undo prints, in order to finish it
    for expected in (mistaken, people.before):
        people.undo_last_change()
        assert people.state() == expected


def test_a_script_deletes_later_values_only_if_it_says_so(node: Node) -> None:
    people = People(node)
    until = people.declare(PERSON | {"paid": {"default": False}, "note": TEXT})
    for name, patch in [("p0", {"paid": True, "note": "a"}), ("p1", {"note": "b"}), ("p2", {"paid": True})]:
        people.db.send("PATCH", f"people/{name}", patch)
    people.db.send("PATCH", "people/p2", {"paid": False})
    written = people.state()
    shown = people.take_back(until, status=CONFLICT)
    assert "paid, and DELETE its values, including 1 that" in shown and "--delete-later-values" in shown
    assert json.loads(people.take_back(until, "--dry-run", "--output=json"))["later_values"] == 3
    assert people.state() == written

    people.take_back(until, "--delete-later-values")
    assert people.state() == people.before
    people.undo_last_change()
    assert people.state() == written


def test_a_repeated_undo_takes_no_default_for_a_later_value(node: Node) -> None:
    """Method: a restore declares the schema that an undo leaves if it is interrupted before its filling."""
    people = People(node)
    stamp = TIME | {"x-timestamp": "created"}
    until = people.declare(PERSON | {"rank": {"default": 5}, "joined": stamp, "any": True})
    people.db.put("people/later", {"name": "L", "phone": None})
    people.db.put("people/own", {"name": "O", "phone": None, "rank": 6})
    interim = {"properties": PERSON, "x-removed": ["rank", "joined", "any"],
               "x-undo": {"first": people.to + 1, "last": until}}
    line = {"collection": "people", "strict": True, "table": "unfinished", "extended": True,
            "schema": json.dumps(interim)}
    backup = "".join(json.dumps(each) + "\n" for each in ({"coracle_backup": 10}, line, {"end": True, "documents": 0}))
    command(node, "restore", "-", "--existing=replace", "--edited", "--yes", input=backup, status=None)
    assert "unfinished" in node.get("/v1/schemas").json()[0]
    assert "would delete 1 value " in people.take_back(until, status=CONFLICT)


def test_a_write_during_the_undo_gets_no_default_for_its_value(node: Node, fake_node: Callable[..., FakeNode]) -> None:
    people, fake = People(node, PERSON | {"phone": TEXT | {"default": "none"}}), fake_node("p")
    until = people.declare({"name": TEXT}, removed="phone")
    names = ["C", "B", "A"]

    class Racer(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            if request[1].startswith("/v1/transactions") and names:
                patch = {"name": names.pop()}
                for path in ("people/p0", "people/p1"):
                    people.db.send("PATCH", path, patch)
                    people.before[0][path] |= patch
            return super().get(request, default)

    Racer(fake, node, lambda _: False)
    report = json.loads(people.take_back(until, "--node", fake.address, "--output=json", "--diff"))
    assert not names and people.state() == people.before
    assert report["plan"]["revert"] == report["result"]["written"] == len(report["changes"]) == 3
    assert report["later_writes"] == []


@pytest.mark.long
@pytest.mark.long
@pytest.mark.parametrize("event, status", [("returns", 0), ("stays down", CONFLICT), ("dies", 5)])
def test_a_write_during_the_undo_while_the_node_of_its_directory_is_down(
    make_cluster: Callable[..., Cluster], fake_node: Callable[..., FakeNode], event: str, status: int
) -> None:
    """Goal: only the directory of a node that stays down counts as a copy, and a repetition mends what is left.
    Method: a proxy holds the undo's first write, while a client writes and the follower returns or dies."""
    leader, (follower, _) = make_cluster(3).start().wait_formed()
    people, fake = People(leader, PERSON | {"phone": TEXT | {"default": "none"}}), fake_node("p")
    until = people.declare({"name": TEXT}, removed="phone")
    wait_until("the follower has all", lambda: history(follower, "--until", until, status=None).returncode == 0)
    is_held, is_released = threading.Event(), threading.Event()

    class Holder(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            if request[1].startswith("/v1/transactions"):
                is_held.set()
                is_released.wait(DEADLINE_S)
            return super().get(request, default)

    Holder(fake, leader, lambda _: False)
    if event != "dies":
        follower.kill()
        people.db.put("others/later", {})
        people.before[0]["others/later"] = {"id": "later"}
    words = ["undo", "--to", people.to, "--until", until, "--declarations", "--keep-writes", "--yes",
             "--data-dir", follower.data_dir]
    with begin(leader.folder, *words, "--node", fake.address, *(["--timeout=3s"] if event == "dies" else [])) as undo:
        assert is_held.wait(DEADLINE_S)
        if event == "returns":
            follower.start().wait_ready()
        else:
            follower.kill()
        for path in ("people/p0", "people/p1"):
            assert people.db.send("PATCH", path, {"name": "A"}).status == 200
            people.before[0][path] |= {"name": "A"}
        if event == "dies":  # only a second count can tell the undo what to do about a deleted document
            people.db.delete("people/p2")
            del people.before[0]["people/p2"]
        is_released.set()
        output = undo.communicate(timeout=DEADLINE_S)
    assert undo.returncode == status, output
    if event == "stays down":
        assert people.db.get("people/p0").get("phone") != "555-0"
    if event != "returns":
        follower.start().wait_ready()
        command(leader, *words)
    assert people.state() == people.before


def test_the_undo_names_what_later_documents_keep(node: Node) -> None:
    people = People(node, PERSON | {"plan": {"default": "free"}})
    until = people.declare(PERSON | {"plan": {"default": "gold"}})
    assert 'keep the default "gold" of the field "plan"' in people.take_back(until)

    people.mark()
    people.db.delete("people/schema/current")
    until = people.revision()
    people.db.put("people/odd", {"name": 7})
    shown = people.take_back(until, status=CONFLICT)
    assert "people/odd: " in shown and "--fill" not in shown and "next write" not in shown
    people.db.delete("people/odd")
    people.take_back(until)
    assert people.state() == people.before


def test_a_declaration_that_was_changed_again_stays(node: Node) -> None:
    people = People(node)
    people.db.put("people/indexes/name")
    people.db.put("people/search/current", {"fields": {"name": 1}})
    until = people.declare({"name": TEXT}, removed="phone")
    people.db.put("people/indexes/name?unique=true")
    later = people.declare({"name": TEXT, "note": TEXT})
    documents, declarations = people.state()
    shown = people.take_back(until, status=CONFLICT)
    assert "the index name was changed again" in shown and "the table was changed again" in shown
    assert people.state() == (documents, [line for line in declarations if "search" not in line])

    people.undo("people", "--to", later - 1, "--declarations")
    people.take_back(until, status=CONFLICT)
    assert people.state()[0] == people.before[0]


def test_a_limited_token_changes_no_foreign_declaration(node: Node) -> None:
    people = People(node)
    token = new_token(node, "staff", "people")
    people.db.put("secrets/indexes/code")
    until = people.declare({"name": TEXT}, removed="phone")
    mistaken = people.state()
    people.take_back(until, status=DENIED, CORACLE_TOKEN=token)
    assert people.state() == mistaken
    people.take_back(until, "--tables=people", CORACLE_TOKEN=token)
    assert people.state() == (people.before[0], [{"collection": "secrets", "index": "code"}, *people.before[1]])

    for wrong in (["people", "p1"], ["--token=staff"], ["--where=id:eq=p1"], ["--tables=a,,b"], ["a", "--tables=b"]):
        people.take_back(until, *wrong, status=USAGE)


def test_a_schema_of_the_mistake_that_rejects_old_documents(node: Node) -> None:
    """Goal: the plain undo names the option, which also takes a changed type back."""
    people = People(node)
    people.db.delete("people?drop=true")
    people.declare(PERSON | {"phone": {"type": "integer"}})
    people.db.put("people/p1", {"name": "N1", "phone": 5551})
    shown = people.undo("people", "--to", people.to, status=CONFLICT)
    [line] = re.findall(r"^  coracle (.*)", shown, re.M)
    command(node, *shlex.split(line))
    assert people.state() == people.before


@pytest.mark.long
@pytest.mark.parametrize("first_schema", [None, "strict=false", "strict=true"])
def test_a_first_table_loses_its_defaults_and_converted_times(node: Node, first_schema: str | None) -> None:
    people = People(node, None)
    people.db.put("people/p3", {"name": "N3", "due": "2026-03-01T12:00:00+01:00"})
    if first_schema is not None:
        people.db.put(f"people/schema/current?{first_schema}", {"properties": PERSON | {"due": {}}})
    people.mark()
    fields = {"title": {"x-renamed-from": "name"}, "due": TIME, "paid": {"default": False}}
    people.take_back(people.declare(fields, removed="phone"))
    assert people.state() == people.before


@pytest.mark.long
def test_an_import_has_only_its_own_declarations(node: Node) -> None:
    people = People(node, None)
    people.db.put("people/indexes/name")
    assert "declarations" not in json.loads(people.undo(people.to, "--dry-run", "--json"))

    people.db.put("people/p3", {})
    people.mark()
    path = node.folder / "boats.db"
    with sqlite3.connect(path) as database:
        database.executescript("CREATE TABLE boats (a); CREATE INDEX i ON boats (a); INSERT INTO boats VALUES (1)")
    command(node, "import", path)
    rows = people.db.send("GET", "boats/1").header("etag").strip('"')
    assert "boats: remove the table" in people.undo(rows, "--dry-run")
    people.undo(rows)
    assert people.state() == people.before


@pytest.mark.long
def test_a_removed_timestamp_returns(node: Node) -> None:
    people = People(node, PERSON | {"seen": TIME | {"x-timestamp": "updated"}})
    until = people.declare(PERSON, removed="seen")
    for _ in range(2):
        people.take_back(until)
        assert people.state() == people.before


@pytest.mark.long
def test_swapped_names_are_taken_back_together_or_one_at_a_time(node: Node) -> None:
    people = People(node)
    revisions = [people.to]
    for new, old, other in [("c", "name", "phone"), ("name", "phone", "c"), ("phone", "c", "name")]:
        revisions.append(people.declare({new: {"x-renamed-from": old}, other: {}}))
    swapped = people.state()
    [own] = re.findall(r"This undo has the number (\d+)", people.take_back(revisions[-1]))
    assert people.state() == people.before
    people.undo(own)
    assert people.state() == swapped
    for people.to, until in reversed(list(zip(revisions, revisions[1:]))):
        people.take_back(until)
    assert people.state() == people.before


@pytest.mark.long
def test_documents_that_break_their_own_schema_return_with_it(node: Node) -> None:
    people = People(node)
    short = {"properties": PERSON | {"name": TEXT | {"maxLength": 1}}}
    people.db.put("people/schema/current?existing=keep", short)
    people.mark()
    command(node, "drop", "people", "--declarations", "--yes")
    assert "3 documents break a rule" in people.undo("people", "--to", people.to, "--declarations")
    assert people.state() == people.before


@pytest.mark.long
def test_a_refused_declaration_keeps_no_other_away(node: Node) -> None:
    people = People(node)
    people.db.put("people/indexes/name?unique=true")
    people.db.put("people/indexes/phone")
    people.mark()
    for name in ("name", "phone"):
        people.db.delete(f"people/indexes/{name}")
    until = people.revision()
    people.db.put("people/twin", {"name": "N1"})
    report = people.take_back(until, "--output=json", status=CONFLICT).splitlines()[0]
    [refusal] = json.loads(report)["refused_declarations"]
    assert "the index name of people" in refusal and people.db.get("people/indexes/phone") is not None
    people.db.delete("people/twin")
    people.take_back(until)
    assert people.state() == people.before


@pytest.mark.long
def test_a_write_during_the_filling_loses_no_value(node: Node) -> None:
    """Goal: a patch that comes before the filling removes the field itself."""
    count = 20_000
    people = People(node)
    people.db.load("people", ({"id": f"q{n:05}", "name": "N", "phone": str(n)} for n in range(count)))
    people.mark()
    is_filled = threading.Event()

    def patch_from_the_end() -> None:
        for n in reversed(range(count)):
            assert people.db.send("PATCH", f"people/q{n:05}", {"name": "later"}).status == 200
            people.before[0][f"people/q{n:05}"]["name"] = "later"
            if is_filled.is_set():
                return

    patcher = threading.Thread(target=patch_from_the_end)
    patcher.start()
    until = people.declare({"name": TEXT}, removed="phone")
    is_filled.set()
    patcher.join()
    people.take_back(until)
    assert people.state() == people.before
