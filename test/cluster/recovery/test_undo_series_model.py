"""Goal: after any series of mistakes, undos and undos of undos, each document is right or listed, and the exit status 0
means that all are right. Method: random requests set fields, count, append, transfer, import, delete and drop. Any of
them may be taken back, also an undo, and also twice. The model keeps the operations and not their results. A document
is right if it is what the operations give that no undo has taken back. The values are few, so they often return.

A write that gives a field the value that it has is no operation, but `undo` may keep and list its document. So it may
with a document that the mistake has created, once another undo has subtracted from it (docs/reference/history.md).

CORACLE_SERIES_SEEDS chooses the seeds, such as 1..500."""

import json
import os
import random
from collections import Counter
from dataclasses import dataclass, field

import pytest
from lines import NDJSON, collection_path
from process import run

pytestmark = pytest.mark.long

FIRST, LAST = map(int, os.environ.get("CORACLE_SERIES_SEEDS", "1..10").split(".."))
SEEDS_PER_NODE = 20  # each undo reads the node's whole log
IDS = [f"d{number}" for number in range(8)]
VALUES = {"credits": [4, 5, 6], "tags": [[], ["a"]], "state": ["open", "paid", "sent"], "plan": ["free", "pro"]}
WHOLE = "(whole)"  # stands for a field in operations that create or delete a document
PARTS = [*VALUES, WHOLE]


@dataclass(eq=False)
class Request:
    revision: int = 0
    operations: dict = field(default_factory=dict)  # by (id, field): a function from the old value to the new one
    written: set = field(default_factory=set)  # the ids, also of documents that it has left as they were
    is_atomic: bool = False
    is_drop: bool = False
    target: "Request" = None  # of an undo
    taken: set = field(default_factory=set)  # the pairs (id, field) that an undo has taken back
    subtracted: set = field(default_factory=set)  # the ids from which an undo has subtracted


def taken_back(requests):
    """Returns the pairs (id, field) of each request that do not count."""
    void = {request: set() for request in requests}
    for request in reversed(requests):
        if request.target:
            void[request.target] |= request.taken - void[request]
    return void


def outcomes(requests, name):
    """Returns what a document may be. There are two answers if it was missing at a drop that is undone in part."""
    void, documents = taken_back(requests), [None]
    for request in requests:
        for (other, part), operation in request.operations.items():
            if other == name and (name, part) not in void[request]:
                documents = [operation(d) if part == WHOLE else d and d | {part: operation(d[part])} for d in documents]
        if request.is_drop and (name, WHOLE) not in request.operations:
            stays = {key not in void[request] for key in request.operations}
            documents = documents * (False in stays) + [None] * (True in stays)
    return documents


def constant(value):
    return lambda _: value


class Story:
    def __init__(self, node, seed):
        self.node, self.random, self.collection = node, random.Random(seed), f"c{seed}"
        self.requests, self.documents, self.revisions, self.counts = [], {}, {}, Counter()
        self.first = {}  # the first version of each document

    def send(self, method, rest="", body=None, headers=None):
        path = rest if rest.startswith("/v1/") else collection_path(self.collection) + rest
        answer = self.node.request(method, path, body and (body if headers else json.dumps(body)), headers)
        assert answer.status < 300, answer
        return answer

    def read(self):
        """Returns the revision, and the ids of the documents that were written since the last call."""
        answer, old = self.send("GET", "?with=revision"), self.revisions
        self.revisions = {row["document"]["id"]: row["revision"] for row in answer.json()}
        self.documents = {row["document"].pop("id"): row["document"] for row in answer.json()}
        written = {name for name in IDS if old.get(name) != self.revisions.get(name)}
        return int(answer.header("coracle-revision")), written

    def record(self, request, label):
        request.revision, request.written = self.read()
        print(request.revision, label, {name: self.documents.get(name) for name in sorted(request.written)})
        if request.written:
            self.requests.append(request)

    # ---- Ordinary requests

    def some(self, names):
        return self.random.sample(sorted(names), self.random.randint(1, len(names)))

    def replacements(self, documents):
        operations = {}
        for name, new in documents.items():
            old = self.documents.get(name)
            if old is None:
                operations[name, WHOLE] = constant(new)
            else:
                operations |= {(name, part): constant(value) for part, value in new.items() if value != old[part]}
        return operations

    def make_document(self, name):
        """Half of them are the first version again, as after a restore."""
        new = {part: self.random.choice(values) for part, values in VALUES.items()}
        return self.random.choice([new, self.first.setdefault(name, new)])

    def load(self, names=None):
        documents = {name: self.make_document(name) for name in names or self.some(IDS)}
        lines = "".join(json.dumps({"id": name} | document) + "\n" for name, document in documents.items())
        self.send("POST", "?existing=replace", lines, {"Content-Type": NDJSON})
        return Request(operations=self.replacements(documents))

    def put(self):
        name = self.random.choice(IDS)
        document = self.make_document(name)
        self.send("PUT", f"/{name}", document)
        return Request(operations=self.replacements({name: document}))

    def patch(self):
        names, amount = self.some(self.documents), self.random.choice([1, -1])
        parts = self.random.sample(list(VALUES), self.random.choice([1, 1, 2]))
        if "tags" in parts and amount < 0:
            names = [name for name in names if self.documents[name]["tags"]]
        patch, operations = [], {}
        for part in parts:
            value = self.random.choice(VALUES[part])
            if part == "credits":
                patch.append({"op": "increment", "path": "/credits", "value": amount})
                operations |= {(name, part): lambda n: n + amount for name in names}
            elif part == "tags":
                append, remove = {"op": "add", "path": "/tags/-", "value": "a"}, {"op": "remove", "path": "/tags/0"}
                patch.append(append if amount > 0 else remove)
                operations |= {(name, part): lambda tags: tags + ["a"] if amount > 0 else tags[1:] for name in names}
            else:
                patch.append({"op": "replace", "path": f"/{part}", "value": value})
                operations |= {(name, part): constant(value) for name in names if self.documents[name][part] != value}
        if names:
            self.send("PATCH", f"?id:in={','.join(names)}&limit=all", patch)
        return Request(operations=operations)

    def transfer(self):
        amounts = dict(zip(self.random.sample(sorted(self.documents), 2), (1, -1)))
        self.send("POST", "/v1/transactions", {"operations": [
            {"method": "patch", "path": f"{self.collection}/{name}",
             "body": [{"op": "increment", "path": "/credits", "value": amount}]} for name, amount in amounts.items()
        ]})  # fmt: skip
        operations = {(name, "credits"): lambda n, amount=amount: n + amount for name, amount in amounts.items()}
        return Request(operations=operations, is_atomic=True)

    def delete(self):
        names = self.some(self.documents)
        self.send("DELETE", f"?id:in={','.join(names)}&limit=all")
        return Request(operations={(name, WHOLE): constant(None) for name in names})

    def drop(self):
        self.send("DELETE", "?drop=true")
        return Request(operations={(name, WHOLE): constant(None) for name in self.documents}, is_drop=True)

    def write(self):
        kinds = [self.load, self.put]
        if len(self.documents) >= 2:
            kinds += [self.patch] * 6 + [self.transfer, self.transfer, self.delete, self.drop]
        kind = self.random.choice(kinds)
        self.record(kind(), kind.__name__)

    # ---- Undos

    def may_stay(self, target, name):
        """Returns false if the target is an ordinary request, and all later ones of the document are undone."""
        void, later = taken_back(self.requests), self.requests[self.requests.index(target) + 1:]
        if (name, WHOLE) in target.operations and any(name in request.subtracted for request in later):
            return True
        for request in later:
            keys = {key for key in request.operations if key[0] == name or request.is_drop}
            if not request.target and (keys - void[request] or (name in request.written and not keys)):
                return True
        return target.target is not None

    def undo(self, target):
        words = ["--node", self.node.address, "--data-dir", self.node.data_dir, "--yes", "--diff", "--output=json"]
        done = run(self.node.folder, "undo", target.revision, "--subtract=credits", *words)
        assert done.returncode in (0, 4), done.stderr
        report, before = json.loads(done.stdout), self.documents
        listed = {entry["id"] for entry in report["later_writes"] + report["kept_transactions"]}
        assert (done.returncode == 4) == bool(listed) and not report["failures"], report

        names = target.written
        complete = Request(target=target, taken={(name, part) for name in names for part in PARTS})
        right = {name: outcomes([*self.requests, complete], name) for name in names}
        assert all(self.may_stay(target, entry["id"]) for entry in report["later_writes"]), report

        subtracted = {entry["id"] for entry in report["subtractions"]}
        request = Request(target=target, is_atomic=target.is_atomic, subtracted=subtracted)
        self.record(request, f"undo of {target.revision}, which lists {sorted(listed)}")
        assert request.written <= names and not (target.is_atomic and listed and request.written)
        for name in names - listed:
            assert self.documents.get(name) in right[name], name
        for name in request.written:
            old, new = before.get(name), self.documents.get(name)
            is_respelled = not any(key[0] == name for key in target.operations.keys() | target.taken)
            assert old != new or is_respelled
            request.taken |= {(name, part) for part in PARTS if not (old and new) or old.get(part) != new.get(part)}
            if name in listed and old and new:  # what is written of it is right too
                assert all(new[p] in (old[p], *(d[p] for d in right[name] if d)) for p in VALUES) or None in right[name]
        written_n = len(request.written)
        self.counts.update(written=written_n, listed=len(listed), redone=written_n * bool(target.target))

    def check(self):
        self.record(self.load(IDS), "load")
        for _ in range(18):
            if self.random.random() < 0.5:
                self.write()
                continue
            void = taken_back(self.requests)
            standing = [request for request in self.requests if request.operations.keys() - void[request]]
            choices = self.random.choice([standing[-1:], standing[-1:], self.requests[-1:], self.requests[-6:]])
            self.undo(self.random.choice(choices or self.requests))
        return self.counts


@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_NODE))
@pytest.mark.limit_s(1200)  # It runs hundreds of commands.
def test_each_document_is_right_or_listed(make_cluster, measured, first):
    node, counts = make_cluster(1).start().wait_leader(), Counter()
    for seed in range(first, min(first + SEEDS_PER_NODE, LAST + 1)):
        print(f"CORACLE_SERIES_SEEDS={seed}..{seed}")
        counts += Story(node, seed).check()
    measured("undo: {0[written]} documents written, {0[redone]} by undos of undos, {0[listed]} listed".format(counts))
