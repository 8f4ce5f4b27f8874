"""Goal: an undo changes no value that a later write may have meant, unless an option names it. The exit status 0 means
that the whole mistake is gone. Each printed command works as printed, and a second run changes nothing.

Method: one real node. A random mistake changes two texts and a balance. Random writers of every kind follow, and a
model notes what each has done to each field. The undo runs without options, and then as it advises.

CORACLE_WRITER_SEEDS chooses the seeds, such as 1..200."""

import json
import os
from collections import defaultdict
from copy import deepcopy
from itertools import count
from random import Random

import pytest
from commands.test_table_commands import CONFLICT
from node import Node
from process import run
from recovery.test_undo import words
from recovery.test_undo_later_patches import ALL, last_number, plus, transact, write
from related import Database, Document
from shop_mistakes import printed_undos

FIRST, LAST = map(int, os.environ.get("CORACLE_WRITER_SEEDS", "1..8").split(".."))
IDS = [f"d{number:02}" for number in range(24)]
GOOD, WRONG = {"state": "open", "plan": "free", "n": 10}, {"state": "paid", "plan": "pro", "n": 1010}
AMOUNT = 1000  # of the mistake
REPEATED, INCREMENTED, CHANGED = "repeated", "incremented", "changed"
OPTIONS = {REPEATED: "--revert-repeated", INCREMENTED: "--subtract"}


class Story:
    def __init__(self, node: Node, seed: int) -> None:
        self.node, self.db, self.dice = node, Database(node), Random(seed)
        self.fresh = count(5000, 100)  # No write returns to an earlier value by chance.
        self.effects: dict[tuple[str, str], set[str]] = defaultdict(set)  # of the later writes, by id and field
        self.corrected: set[str] = set()  # the ids with a counter-entry

    def read(self) -> dict[str, Document]:
        return {document["id"]: document for document in self.db.get("items?limit=100")}

    def make_mistake(self) -> int:
        self.db.load("items", [{"id": name, "code": name, "note": 0} | GOOD for name in IDS])
        write(self.node, "PUT", "items/indexes/code?unique=true")
        kind = self.dice.choice(["patch", "increment", "merge", "replace"])
        if kind in ("merge", "replace"):
            self.db.load(f"items?existing={kind}", [document | WRONG for document in self.read().values()])
            return last_number(self.node)
        texts = [{"op": "replace", "path": f"/{field}", "value": WRONG[field]} for field in ("state", "plan")]
        return write(self.node, "PATCH", ALL, WRONG if kind == "patch" else texts + plus(AMOUNT))

    # ---- The later writers

    def choose_fields(self, name: str, is_whole: bool) -> Document:
        """Returns what a writer sends. It always has a new note, since a sync writes nothing for an equal row."""
        stored = self.db.get(f"items/{name}")
        fields = (stored if is_whole else {}) | {"note": next(self.fresh)}
        for field in self.dice.sample(list(WRONG), self.dice.choice([0, 1, 1, 2])):
            fields[field] = self.dice.choice([stored[field], stored[field], next(self.fresh)])
        for field in fields.keys() & WRONG.keys():
            self.effects[name, field].add(REPEATED if fields[field] == stored[field] else CHANGED)
        return fields

    def patch(self, names: list[str]) -> None:
        for name in names:
            way, fields = self.dice.choice(["single", "bulk", "claim", "upsert"]), self.choose_fields(name, False)
            paths = {"single": f"items/{name}", "bulk": f"items?id:eq={name}&limit=all",
                     "claim": f"items?id:eq={name}&limit=1"}
            if way == "upsert":
                transact(self.node, {"method": "upsert", "path": "items", "key": {"code": name}, "create": {},
                                     "update": fields})
            else:
                write(self.node, "PATCH", paths[way], fields)

    def put(self, names: list[str]) -> None:
        """With its condition, this is the request of a client's update()."""
        etag = self.db.send("GET", f"items/{names[0]}").header("etag")
        db = self.dice.choice([self.db, self.db.having("If-Match", etag)])
        db.put(f"items/{names[0]}", self.choose_fields(names[0], True))

    def merge(self, names: list[str]) -> None:
        key = self.dice.choice(["id", "code"])
        rows = [{key: name} | self.choose_fields(name, False) for name in names]
        self.db.load("items?existing=merge" + "&by=code" * (key == "code"), rows)

    def merge_notes(self, names: list[str]) -> None:
        """All rows have the same fields, and one creates a document."""
        rows = [{"id": name, "note": next(self.fresh)} for name in [*names, f"new{next(self.fresh)}"]]
        self.db.load("items?existing=merge", rows)

    def replace(self, names: list[str]) -> None:
        key = self.dice.choice(["", "&by=code"])
        self.db.load(f"items?existing=replace{key}", [self.choose_fields(names[0], True)])

    def increment(self, names: list[str]) -> None:
        amount = self.dice.choice([1, 2, -AMOUNT])
        write(self.node, "PATCH", f"items?id:in={','.join(names[1:])}&limit=all", plus(amount))
        write(self.node, "PATCH", f"items/{names[0]}", plus(amount))
        for name in names:
            self.effects[name, "n"].add(INCREMENTED)
        if amount == -AMOUNT:
            self.corrected.update(names)

    def write_later(self) -> None:
        writers = [self.patch, self.put, self.merge, self.merge_notes, self.replace, self.increment, self.increment]
        for writer in self.dice.sample(writers * 2, self.dice.choice([1, 2, 7, 14])):
            writer(self.dice.sample(IDS, 3))

    # ---- The judge

    def check(self, command: list[str], before: dict[str, Document]) -> list[list[str]]:
        """Runs an undo twice, and returns the commands that it prints."""
        allowed = [set(), *({effect} for effect, option in OPTIONS.items() if option in command)]
        left = {(name, field) for name in IDS for field in WRONG if self.effects[name, field] not in allowed}
        right = deepcopy(before)
        for name, field in self.effects.keys() - left:
            is_sum = self.effects[name, field] == {INCREMENTED}
            right[name][field] = before[name][field] - AMOUNT if is_sum else GOOD[field]

        status = CONFLICT if left else 0
        shown = run(self.node.folder, *command, status=status).stdout
        print(command, shown, sep="\n")
        assert self.read() == right

        revision = last_number(self.node)
        report = json.loads(run(self.node.folder, *command, "--output=json", status=status).stdout)
        assert last_number(self.node) == revision
        assert {note["id"] for note in report["later_writes"]} == {name for name, _ in left}
        sums = {name for name, field in left if self.effects[name, field] == {INCREMENTED}}
        assert {note["id"] for note in report["maybe_corrected"]} == sums & self.corrected

        has_repeated = any(self.effects[key] == {REPEATED} for key in left)
        assert ("revert_repeated" in report, "subtract" in report) == (has_repeated, bool(sums))
        printed = printed_undos(shown)
        assert printed == [printed_undos("  " + report[name])[0] for name in ("revert_repeated", "subtract")
                           if name in report]
        return printed


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_no_later_value_is_changed_without_its_option(make_cluster, seed: int) -> None:
    print(f"CORACLE_WRITER_SEEDS={seed}..{seed}")
    story = Story(make_cluster(1).start().wait_leader(), seed)
    number = story.make_mistake()
    story.write_later()

    before, commands = story.read(), [words(story.node, number, "--yes")]
    while commands:
        commands = story.check(story.dice.choice(commands), before)
