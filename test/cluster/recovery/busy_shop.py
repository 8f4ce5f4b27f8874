"""The shop of test_undo_mistakes.py, and the two programs that never stop using its cluster.

Owners have items. Both are tables with serial ids and a unique index, and an item is deleted with its owner. The notes
are a plain collection."""

import json
import threading
import uuid
from dataclasses import dataclass
from itertools import count
from random import Random

from client import DEADLINE_S, request_following, wait_until
from related import Database, command
from shop import ID, declare_table
from shop_mistakes import UPDATED

SHOP = ("owners", "items", "notes")
ROWS = {"owners": [1, 2, 3], "items": list(range(1, 9)), "notes": [f"n{n}" for n in range(1, 9)]}
NUMBER = {"type": "integer", "default": 0}
FIELDS = {
    "owners": {"id": ID, "name": {"type": "string"}, "price": NUMBER, "views": NUMBER},
    "items": {"id": ID, "name": {"type": "string"}, "owner": {"type": "integer"}, "price": NUMBER, "views": NUMBER,
              "state": {"type": "string", "default": "new"}, "updated": UPDATED},
}  # fmt: skip
UNUSED_NOTE = "notes/n9"  # the writer tries it too, but only a mistake creates it
RESTORED_NOTE = "notes/n8"  # the writer never creates it, so that a restore can
WHOLE = "(whole)"  # stands for a field in writes that create or delete a document
WRONG = -1  # the price that mistakes set
VIEW = [{"op": "increment", "path": "/views", "value": 1}]


def row(collection, key):
    own = {"owner": key % 3 + 1, "state": "old"} if collection == "items" else {}
    return {"id": key, "name": f"{collection}-{key}", "price": 10, "views": 0} | own


def build_shop(node, is_first):
    db = Database(node)
    if not is_first:
        command(node, "drop", ",".join(SHOP), "--declarations", "--yes")
    for collection in SHOP:
        if collection in FIELDS:
            declare_table(node, collection, FIELDS[collection], required=["name"])
        db.load(collection, (row(collection, key) for key in ROWS[collection]))
        db.put(f"{collection}/indexes/name?unique=true")
    db.put("items/indexes/state")
    db.put("items/search/current", {"fields": {"name": 1}})
    db.refer("items", "owner", "owners", "cascade")


def send_surely(cluster, method, path, body=None):
    """Repeats a request with its key until its outcome is known."""
    headers, turns = {"Idempotency-Key": uuid.uuid4().hex}, count()
    text = None if body is None else json.dumps(body)

    def attempt():
        node = cluster.nodes[next(turns) % len(cluster.nodes)]
        answer = request_following(node, method, f"/v1/collections/{path}", text, headers, DEADLINE_S)
        is_open = answer.status == 307 or answer.status >= 500 or answer.code == "idempotency_key_in_flight"
        return not is_open and answer

    return wait_until(f"{method} {path}", attempt)


@dataclass
class Write:
    """An acknowledged write."""

    path: str
    field: str  # or WHOLE
    value: object  # a field's value, a whole document, or None for a delete. For `views`, the count that was returned
    revision: int


class Writer:
    """Counts views, and adds rows. If it `contests`, it also makes writes that can stand in the way of an undo."""

    def __init__(self, cluster, seed, contests):
        self.cluster, self.dice, self.contests = cluster, Random(seed), contests
        self.writes = []
        self.lock = threading.RLock()  # one request at a time, so `writes` has the order of the log
        self.prices = count(1000 + self.dice.randrange(10**9))

    def send(self, method, path, body, field, value):
        with self.lock:
            answer = send_surely(self.cluster, method, path, body)
            if answer.status // 100 != 2:
                assert answer.status in (404, 409, 422), answer  # the mistake may have removed or forbidden it
                return
            if method == "POST":
                key = answer.header("location").rpartition("/")[2]
                path, value = f"{path}/{key}", {"id": int(key) if key.isdigit() else key} | value
            if field == "views" and answer.body:
                value = answer.json()["views"]
            self.writes.append(Write(path, field, value, answer.revision or int(answer.header("coracle-change"))))

    def view(self, path):
        self.send("PATCH", path, VIEW, "views", None)

    def set_price(self, path):
        price = next(self.prices)
        self.send("PATCH", path, {"price": price}, "price", price)

    def set_wrong_price(self, path: str) -> None:
        """Sets the value that a mistake may have set, but on purpose."""
        self.send("PATCH", path, {"price": WRONG}, "price", WRONG)

    def add(self, collection, name=None):
        own = {"owner": self.dice.choice(ROWS["owners"]), "state": "added"} if collection == "items" else {}
        body = {"name": name or f"added-{next(self.prices)}", "views": 0} | own
        self.send("POST", collection, body, WHOLE, ({"price": 0} if collection in FIELDS else {}) | body)

    def step(self):
        collection = self.dice.choice(["owners", "items", "items", "notes", "notes"])
        key, luck = self.dice.choice(ROWS[collection]), self.dice.random()
        path = f"{collection}/{key}"
        if luck < 0.15:
            self.add(collection)
        elif luck < 0.78 or not self.contests:
            self.view(path)
        elif luck < 0.85:
            self.set_wrong_price(path)
        elif luck < 0.93:
            self.set_price(self.dice.choice([path, path, UNUSED_NOTE]))
        elif luck < 0.95:
            self.add("owners", row("owners", 2)["name"])  # it is refused, unless the mistake has freed that name
        elif luck < 0.97 and collection != "owners" and key in ROWS[collection][3:]:  # mistakes name the first three
            self.send("DELETE", path, None, WHOLE, None)
        elif collection == "notes" and path != RESTORED_NOTE:
            note = row("notes", key) | {"price": next(self.prices)}
            self.send("PUT", path, note, WHOLE, note)


class Declarer:
    """Declares and removes indexes and schemas in collections of its own."""

    def __init__(self, cluster, seed):
        self.cluster, self.dice = cluster, Random(seed)
        self.declared = {}  # by path: the title of a schema, or None for an index
        self.titles = count()
        self.lock = threading.Lock()

    def step(self):
        with self.lock:
            what = self.dice.choice(["indexes/a", "indexes/b", "schema/current"])
            path = f"other{self.dice.randrange(2)}/{what}"
            if path in self.declared and self.dice.random() < 0.6:
                assert send_surely(self.cluster, "DELETE", path).status in (200, 204, 404)
                del self.declared[path]
                return
            title = f"t{next(self.titles)}" if what == "schema/current" else None
            answer = send_surely(self.cluster, "PUT", path, title and {"title": title})
            assert answer.status in (200, 201), answer
            self.declared[path] = title
