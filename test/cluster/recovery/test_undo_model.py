"""Goal: `coracle undo --until` brings back each field that only the mistake changed, loses no other write, lists the
rest, and writes nothing when it is repeated. Method: random writes go to a real node before, during and after a random
mistake. A model sees the collection after each request, and remembers what the mistake has overwritten in each field.

CORACLE_UNDO_SEEDS chooses the seeds, such as 1..500."""

import json
import os
import random

import pytest
from lines import NDJSON, collection_path
from process import run

FIRST, LAST = map(int, os.environ.get("CORACLE_UNDO_SEEDS", "1..6").split(".."))
SEEDS_PER_NODE = 25  # each undo replays the node's whole log
IDS = [f"d{number:02}" for number in range(48)]
EMAILS = [f"{number}@example.org" for number in range(150)]
VALUES = {
    "plan": ["free", "pro", None, 7],
    "tags": [[], ["a"], ["a", "b"], ["b", "a"], [{"x": 1}]],
    "extra": [{"x": 1}, {"x": 2}, "text"],
    "address.city": ["Kiel", "Oslo", 'a "b"'],
    "address.zip": [1, 2, 3.5],
    "email": EMAILS,
}
FIELDS = [*VALUES, "hours"]  # the last is the time to live
MISSING = "(missing)"
MERGE = {"Content-Type": "application/merge-patch+json"}  # so that an object may replace a text


def nest(fields):
    document = {"address": {}}
    for name, value in fields.items():
        if value != MISSING and name != "hours":
            (document["address"] if "." in name else document)[name.split(".")[-1]] = value
    return document


def flatten(row):
    document = row["document"] | {f"address.{name}": value for name, value in row["document"]["address"].items()}
    assert document.keys() <= {"id", "address", *VALUES}
    return {name: document.get(name, MISSING) for name in VALUES} | {"hours": round((row["expires_in"] or 0) / 3600)}


def may_be_computed(value):
    """A number may be a counter, and an array may get elements. Their old values can come back by chance."""
    if isinstance(value, dict):
        return any(map(may_be_computed, value.values()))
    return isinstance(value, (int, float, list))


class Model:
    """`owed` has what an undo must put back: for each id some fields, or None if the mistake has created it."""

    def __init__(self):
        self.documents, self.owed, self.listed = {}, {}, set()
        self.first = {}  # the version that --where is about
        self.repeated = {}  # by id: the owed fields that stay, unless a further write sets them right

    def keep_repeated(self, name):
        for field in self.repeated.pop(name, set()) & (self.owed.get(name) or {}).keys():
            del self.owed[name][field]
            self.listed.add(name)

    def wanted(self, name):
        owed = self.owed.get(name, {})
        return None if owed is None else (self.documents.get(name, {}) | owed or None)

    def mistake(self, name, new):
        self.keep_repeated(name)
        wanted = self.wanted(name)
        self.first.setdefault(name, wanted or new)
        self.owed[name] = wanted and {f: wanted[f] for f in FIELDS if new is None or wanted[f] != new[f]}
        if wanted is None and new is None:
            del self.owed[name]

    def good_write(self, name, new, is_import, named):
        """`named` has the fields of a patch, or is None for a replacement."""
        old, wanted = self.documents.get(name), self.wanted(name)
        if named is None:
            named = FIELDS
        if None in (old, new, wanted):
            if wanted != old and (wanted != new or (not is_import and new and may_be_computed(nest(new)))):
                self.listed.add(name)
            self.owed.pop(name, None)
            return
        for field in [f for f in self.owed.get(name, {}) if old[f] != new[f] or f in named]:
            if old[field] == new[field] and field != "hours":
                self.repeated.setdefault(name, set()).add(field)
                continue
            is_by_chance = not is_import and field != "hours" and may_be_computed(new[field])
            if self.owed[name].pop(field) != new[field] or is_by_chance:
                self.listed.add(name)


class Story:
    def __init__(self, node, seed):
        self.node, self.random, self.collection = node, random.Random(seed), f"c{seed}"
        self.model, self.revisions, self.hours, self.is_import = Model(), {}, 0, False
        self.named = []
        self.is_unique = self.random.random() < 0.5
        if self.is_unique:
            assert self.send("PUT", "/indexes/email?unique=true").status == 201

    def send(self, method, rest="", body=None, headers=None):
        answer = self.node.request(method, collection_path(self.collection) + rest, body, headers or {})
        assert answer.status < 300 or answer.status in (404, 409), answer
        return answer

    def read(self):
        answer = self.send("GET", "?limit=1000&with=revision,expires_in")
        self.revision = int(answer.header("coracle-revision"))
        rows = {row["document"]["id"]: row for row in answer.json()}
        return {name: flatten(row) for name, row in rows.items()}, {name: row["revision"] for name, row in rows.items()}

    def observe(self, is_mistake):
        documents, revisions = self.read()
        for name in IDS:
            if revisions.get(name) != self.revisions.get(name):
                if is_mistake:
                    self.model.mistake(name, documents.get(name))
                else:
                    self.model.good_write(name, documents.get(name), self.is_import, self.named)
        self.model.documents, self.revisions, self.is_import = documents, revisions, False
        self.named = []

    def expiry(self):
        """Each time to live is another number of hours, so the model can tell them apart."""
        self.hours += 1
        return f"expires_in={3600 * self.hours}" if self.random.random() < 0.2 else ""

    def fields(self):
        return {name: self.random.choice(values) for name, values in VALUES.items() if self.random.random() < 0.8}

    def patch(self, names):
        chosen = {name: self.random.choice([*VALUES[name], None]) for name in self.random.sample(names, 2)}
        self.named = list(chosen)
        return json.dumps(nest(chosen))

    def load(self, names):
        lines = "".join(json.dumps({"id": name} | nest(self.fields())) + "\n" for name in names)
        self.send("POST", f"?existing=replace&{self.expiry()}", lines, {"Content-Type": NDJSON})
        self.is_import, self.named = True, None

    def single_write(self):
        name, kind = self.random.choice(IDS), self.random.random()
        current = self.model.documents.get(name)
        if kind < 0.1:
            self.send("DELETE", f"/{name}")
        elif kind < 0.2 or current is None:
            self.send("PUT", f"/{name}?{self.expiry()}", json.dumps(nest(self.fields())))
            self.named = None
        elif kind < 0.4:  # a client reads and writes the document, and spells it anew
            fields = list((current | {"plan": self.random.choice(VALUES["plan"])}).items())
            self.random.shuffle(fields)
            self.send("PUT", f"/{name}", json.dumps(nest(dict(fields)), indent=1))
            self.named = None
        else:
            self.send("PATCH", f"/{name}?{self.expiry()}", self.patch(list(VALUES)), MERGE)

    def bulk_write(self, drops):
        """The change is large enough to be told from single writes."""
        present, kind = sorted(self.model.documents), self.random.random()
        least = 32 if self.is_unique else 2
        if kind < drops:
            self.send("DELETE", "?drop=true")
        elif kind < 0.6 and len(present) >= least:
            last = self.random.choice(present[least - 1:])
            self.send("PATCH", f"?id:lte={last}&limit=all&{self.expiry()}", self.patch(list(VALUES)[:-1]), MERGE)
        elif kind < 0.75 and len(present) >= 5:
            self.send("DELETE", f"?id:in={','.join(self.random.sample(present, 5))}&limit=all")
        else:
            self.load(self.random.sample(IDS, self.random.randint(2, 15)))

    def good_writes(self, most, in_bulk=0.0):
        for _ in range(self.random.randint(0, most)):
            self.bulk_write(0) if self.random.random() < in_bulk else self.single_write()
            self.observe(is_mistake=False)

    def undo(self, options):
        words = ["--node", self.node.address, "--data-dir", self.node.data_dir, "--yes", "--diff", "--output=json"]
        done = run(self.node.folder, "undo", self.collection, *words, *options)
        assert done.returncode in (0, 4), done.stderr
        report = json.loads(done.stdout)
        assert (done.returncode == 4) == bool(report["later_writes"] or report["failures"]), report
        return report

    def check(self):
        model, is_interleaved = self.model, self.random.random() < 0.5
        self.load(IDS[:42])
        self.observe(is_mistake=False)
        self.good_writes(8)
        options = ["--to", self.revision, "--include-expiring"] + ["--only-bulk"] * is_interleaved
        for step in range(self.random.randint(1, 3)):
            if step > 0 and is_interleaved:
                self.good_writes(15)
            self.bulk_write(0.15) if step == 0 or is_interleaved or self.random.random() < 0.5 else self.single_write()
            self.observe(is_mistake=True)
        options += ["--until", self.revision]
        self.good_writes(30, in_bulk=0.04)

        for name in IDS:
            model.keep_repeated(name)
        selected = set(model.first)
        if self.random.random() < 0.25:
            options += ["--where", self.random.choice(["plan:eq=pro", '{"plan": "pro"}'])]
            selected = {name for name in selected if model.first[name]["plan"] == "pro"}
        expected = {name: model.wanted(name) if name in selected else model.documents.get(name) for name in IDS}
        report = self.undo(options)
        assert {entry["id"] for entry in report["later_writes"]} == model.listed & selected
        assert {c["id"] for c in report["changes"]} == {n for n in IDS if expected[n] != model.documents.get(n)}

        documents, revisions = self.read()
        left = {name for name in IDS if documents.get(name) != expected[name]}
        assert left >= {failure["id"] for failure in report["failures"]} and len(left) == report["result"]["not_unique"]
        for name in left:
            assert self.is_unique and revisions.get(name) == self.revisions.get(name)
            assert any(other["email"] == expected[name]["email"] for other in documents.values())

        self.observe(is_mistake=False)
        if not left:  # new writes could free a unique value
            self.good_writes(10)
        assert self.undo(options)["result"]["written"] == 0
        assert self.read()[1] == self.revisions
        return report["result"]["written"], len(report["later_writes"]), len(left)


@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_NODE))
def test_only_the_mistake_is_undone(make_cluster, measured, first):
    node = make_cluster(1, ["--compact-bytes=40000"]).start().wait_leader()
    counts = []
    for seed in range(first, min(first + SEEDS_PER_NODE, LAST + 1)):
        print(f"CORACLE_UNDO_SEEDS={seed}..{seed}")
        counts.append(Story(node, seed).check())
    measured("undo: {} documents written, {} listed, {} not unique".format(*map(sum, zip(*counts))))
