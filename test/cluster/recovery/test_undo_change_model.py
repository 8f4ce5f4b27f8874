"""Goal: `coracle undo NUMBER` and `--token` take back exactly the mistake, list what they leave, and split no
transaction. Method: one token makes a mistake of 1 to 5,000 documents, by any kind of request. Two others make bulk
changes and transfers meanwhile, the leader changes, and later writes hit some of the same documents. A model works out
the result from the documents before and after the mistake.

CORACLE_CHANGE_SEEDS chooses the seeds, such as 1..300. They take the kinds of mistakes in turn."""

import json
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from client import wait_until
from lines import NDJSON, export_lines
from process import run

pytestmark = pytest.mark.long

FIRST, LAST = map(int, os.environ.get("CORACLE_CHANGE_SEEDS", "21..26").split(".."))
SEEDS_PER_CLUSTER = 2  # each undo replays the whole log
MISTAKES = [
    "single_write", "patch_by_filter", "move", "merging_import", "claim", "delete_by_filter",
    "deployment", "restore", "drop", "wrong_transfer", "import_command", "job_across_leaders",
]  # fmt: skip
ACCOUNTS, BALANCE = 16, 100
SCHEMA = {"required": ["email"], "properties": {"price": {"type": "integer"}}}


def add(field, amount):
    return [{"op": "increment", "path": f"/{field}", "value": amount}]


def ndjson(rows):
    return "".join(json.dumps(row) + "\n" for row in rows)


@contextmanager
def meanwhile(work):
    is_over = threading.Event()

    def repeat():
        work()
        while not is_over.wait(0.005):
            work()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            is_over.set()
        running.result()


class Story:
    """A document is named by its path. The ids of the mistake begin with m, and those of others' work with o."""

    def __init__(self, cluster, tokens, seed):
        self.cluster, self.tokens, self.random = cluster, tokens, random.Random(seed)
        self.kind = MISTAKES[seed % len(MISTAKES)]
        self.items, self.archive, self.accounts = (f"{name}{seed}" for name in ("items", "archive", "accounts"))
        self.size = min(5000, int(8000 ** self.random.random()))
        self.ids = [f"m{number:04}" for number in range(self.size)]
        self.node = self.random.choice(cluster.nodes)
        self.groups = []  # the documents of the mistake's transactions; those that overlap are joined

    def send(self, token, method, path, body=None, may_fail=False, **headers):
        headers["Authorization"] = f"Bearer {self.tokens[token]}"
        if isinstance(body, str):
            headers["Content-Type"] = NDJSON
        elif body is not None:
            body = json.dumps(body)
        answer = self.node.request(method, path if path[0] == "/" else f"/v1/collections/{path}", body, headers)
        # A change by filter whose leader steps down between two batches wraps its 503 in a 409.
        is_interrupted = answer.status == 409 and answer.json().get("problem", {}).get("status") == 503
        if not (may_fail and (answer.status in (503, 504) or is_interrupted)):
            assert answer.status < 300 and b'"code"' not in answer.body, answer
        return answer

    def revision(self):
        return int(self.send("shop", "GET", f"{self.items}?limit=1").header("coracle-revision"))

    def read(self):
        return {f"{collection}/{document['id']}": document for collection in (self.items, self.archive, self.accounts)
                for document in map(json.loads, export_lines(self.node, collection).splitlines())}  # fmt: skip

    def transact(self, token, operations, **options):
        self.send(token, "POST", "/v1/transactions", {"operations": operations}, **options)
        paths = {operation["path"] for operation in operations}
        if token == "intern":
            joined = paths.union(*(group for group in self.groups if group & paths))
            self.groups = [group for group in self.groups if not group & paths] + [joined]
        return paths

    def transfer(self, token, prefix, dice, **options):
        """All amounts are equal, so a later transfer often brings an old balance back."""
        paths = [f"{self.accounts}/{prefix}{number}" for number in dice.sample(range(ACCOUNTS), 2)]
        operations = [{"method": "patch", "path": path, "body": add("balance", n)} for path, n in zip(paths, (1, -1))]
        return self.transact(token, operations, **options)

    def change_leader(self):
        leader, followers = self.cluster.wait_formed()
        run(leader.folder, "lead", followers[0].name, "--node", leader.address, status=0)
        self.cluster.wait_formed()

    # ---- The mistakes

    def wrong_rows(self):
        """A fifth of them are new."""
        ids = [name + "new" * (self.random.random() < 0.2) for name in self.ids]
        return [{"id": name, "email": f"wrong-{name}", "price": -1} for name in ids]

    def single_write(self):
        path, row = f"{self.items}/{self.ids.pop()}", {"email": f"wrong{len(self.ids)}", "price": -1}
        self.send("intern", *self.random.choice([
            ("PUT", path, row), ("PATCH", path, {"price": -1}), ("DELETE", path),
            ("POST", self.items, row | {"id": f"mnew{len(self.ids)}"}),
        ]))  # fmt: skip

    def claim(self):
        self.send("intern", "PATCH", f"{self.items}?id:prefix=m&limit=1", {"price": -1})

    def patch_by_filter(self):
        order = self.random.choice(["", "&sort=-price"])
        self.send("intern", "PATCH", f"{self.items}?id:prefix=m&limit=all{order}", {"price": -1})

    def delete_by_filter(self):
        self.send("intern", "DELETE", f"{self.items}?id:prefix=m&limit=all")

    def merging_import(self):
        self.send("intern", "POST", f"{self.items}?existing=merge", ndjson(self.wrong_rows()))

    def import_command(self):
        file = self.node.folder / "wrong.ndjson"
        file.write_text(ndjson(self.wrong_rows()))
        words = ["import", file, "--collection", self.items, "--existing=replace", "--node", self.node.address]
        run(self.node.folder, *words, status=0, CORACLE_TOKEN=self.tokens["intern"])

    def restore(self):
        rows = self.wrong_rows()
        lines = [{"collection": name, "document": row} for name in (self.archive, self.items) for row in rows]
        backup = ndjson([{"coracle_backup": 1}, *lines, {"end": True, "documents": len(lines)}])
        self.send("intern", "POST", "/v1/collections?existing=replace", backup)

    def drop(self):
        self.send("intern", "DELETE", self.items + "?drop=true")

    def move(self):
        moved, self.ids = self.ids[:64], self.ids[64:]
        self.transact("intern", [{"method": "delete", "path": f"{self.items}/{name}"} for name in moved] + [
            {"method": "put", "path": f"{self.archive}/{name}", "body": {"price": -1}} for name in moved
        ])  # fmt: skip

    def wrong_transfer(self):
        self.transfer("intern", "m", self.random)

    def job_across_leaders(self):
        rows, path = self.wrong_rows(), f"{self.items}?existing=replace"
        self.send("intern", "POST", path, ndjson(rows[::2]), Prefer=f"change={self.items}")
        self.change_leader()
        self.send("intern", "POST", path, ndjson(rows[1::2] or rows), Prefer=f"change={self.items}")

    def deployment(self):
        for _ in range(20):
            if self.ids:
                self.random.choice([self.single_write, self.move, self.wrong_transfer])()

    # ---- The story

    def prepare(self):
        if self.random.random() < 0.5:
            self.send("shop", "PUT", f"{self.items}/indexes/email?unique=true")
        if self.random.random() < 0.5:
            self.send("shop", "PUT", f"{self.items}/schema/current", SCHEMA)
        self.others = self.archive if self.kind == "drop" else self.items
        for collection, ids in ((self.items, self.ids), (self.others, [f"o{number}" for number in range(140)])):
            self.send("shop", "POST", collection, ndjson({"id": i, "email": i, "price": n} for n, i in enumerate(ids)))
        accounts = [{"id": f"{prefix}{number}", "balance": BALANCE} for prefix in "mo" for number in range(ACCOUNTS)]
        self.send("bank", "POST", self.accounts, ndjson(accounts))

    def other_bulk_change(self):
        """It changes the same field as the mistake, and even passes the same change id."""
        path = f"{self.others}?id:prefix=o&limit=all"
        self.send("shop", "PATCH", path, add("price", 1), may_fail=True, Prefer=f"change={self.items}")

    def write_later(self, before, after, wrong):
        """Returns the documents in which a write has overtaken the mistake, and those that only got a note."""
        overtaken, noted = set(), set()
        for _ in range(self.random.randint(0, 4)):
            self.transfer("bank", "m", self.random)  # It only increments, so it overtakes nothing.
        items = sorted(path for path in wrong if not path.startswith(self.accounts))
        for path in self.random.sample(items, min(len(items), self.random.choice([0, 1, 5]))):
            if path in before and path in after and self.random.random() < 0.5:
                self.send("shop", "PATCH", path, {"note": "later"})
                noted.add(path)
            else:
                self.send("shop", "PUT", path, {"email": f"later-{path}", "price": -2})
                overtaken.add(path)
        return overtaken, noted

    def find_options(self, since):
        if self.kind == "deployment":
            return ["--token", "intern", "--to", since]
        words = ["history", "--token=intern", "--since", since, "--until", self.revision(), "--output=json"]
        text = wait_until("the history", lambda: run(self.node.folder, *words, "--data-dir", self.node.data_dir).stdout)
        _, row = json.loads(text)["changes"]
        return [row[self.random.choice(["revision", "last_revision"])]]

    def undo(self, options, status):
        words = ["--node", self.node.address, "--data-dir", self.node.data_dir, "--yes", "--diff", "--output=json"]
        return json.loads(run(self.node.folder, "undo", *words, "--subtract=balance", *options, status=status).stdout)

    def check(self):
        self.prepare()
        before, since, dice = self.read(), self.revision(), random.Random(self.random.random())
        with meanwhile(lambda: self.transfer("bank", "o", dice, may_fail=True)):
            with meanwhile(self.other_bulk_change):
                getattr(self, self.kind)()
            self.change_leader()
            after = self.read()
            wrong = {path for path in {*before, *after} if "/m" in path and before.get(path) != after.get(path)}
            overtaken, noted = self.write_later(before, after, wrong)
            left = overtaken.union(*(group & wrong for group in self.groups if group & overtaken))
            latest = self.read()
            expected = latest | {path: before.get(path) for path in wrong - left}
            for path in (path for path in wrong - left if path.startswith(self.accounts)):
                excess = after[path]["balance"] - before[path]["balance"]
                expected[path] = latest[path] | {"balance": latest[path]["balance"] - excess}
            expected |= {path: before[path] | {"note": "later"} for path in noted}
            options = self.find_options(since)
            report = self.undo(options, 4 if left else 0)

        def named(field):
            return {f"{entry['collection']}/{entry['id']}" for entry in report[field]}

        now, busy = self.read(), f"{self.accounts}/o"
        assert [p for p in {*now, *expected} if now.get(p) != expected.get(p) and not p.startswith(busy)] == []
        assert sum(document.get("balance", 0) for document in now.values()) == 2 * ACCOUNTS * BALANCE
        assert named("changes") == wrong - left
        assert named("later_writes") == overtaken and named("kept_transactions") == left - overtaken
        assert not (report["failures"] or report["splits_transactions"] or report["may_miss_writes"])
        assert self.undo(options, 4 if left else 0)["changes"] == []
        return len(wrong - left), len(left)


@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_CLUSTER))
def test_exactly_the_mistake_comes_back(trio, measured, first):
    leader, tokens, counts = trio.wait_leader(), {}, []
    for name in ("intern", "shop", "bank"):
        tokens[name] = leader.request("POST", "/v1/tokens", json.dumps({"name": name, "may": "write"})).json()["token"]
    for seed in range(first, min(first + SEEDS_PER_CLUSTER, LAST + 1)):
        story = Story(trio, tokens, seed)
        print(f"CORACLE_CHANGE_SEEDS={seed}..{seed}: {story.kind} of {story.size}")
        counts.append(story.check())
    measured("undo: {} documents taken back, {} left".format(*map(sum, zip(*counts))))
