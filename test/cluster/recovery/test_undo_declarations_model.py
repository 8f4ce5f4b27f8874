"""Goal: the undo that a command prints takes one mistake on related tables back.
Documents and declarations are then as before, and other clients' later writes stay. That also holds if the undo loses
its leader, or is stopped by Ctrl+C and repeated.
Method: each seed makes its own tables, one mistake and some later writes. A proxy counts the undo's changes, and
disturbs it after one of them.

The seeds of `Reshuffle` rename, add and remove fields under few names, and also take the undo back.

CORACLE_DECLARATION_SEEDS chooses the seeds, such as 1..500. The seed's remainder chooses the mistake."""

import json
import os
import random
import re
import shlex
import signal
import sqlite3
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from client import DEADLINE_S
from cluster import Cluster
from commands.test_bulk_commands import Proxy
from fake_node import FakeNode
from node import Node
from process import begin
from related import Database, command, documents_of, indexes_of
from shop import ID, declarations_of, declare_table

FIRST, LAST = map(int, os.environ.get("CORACLE_DECLARATION_SEEDS", "1..7").split(".."))
SEEDS_PER_CLUSTER = 14  # each undo replays the node's whole log
MISTAKES = ("restore", "drop", "rename", "remove", "refer", "prune", "import_database")
TEXT = {"type": "string"}
SEEN = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
PHONES = [TEXT, {"type": ["string", "null"]}, TEXT | {"default": "none"}]


class Story:
    def __init__(self, node: Node, seed: int) -> None:
        self.node, self.db, self.random = node, Database(node), random.Random(seed)
        self.seed = seed
        self.customers, self.invoices, self.shops = (f"{name}{seed}" for name in ("customers", "invoices", "shops"))
        self.fields: dict[str, dict[str, Any]] = {
            self.customers: {"id": ID, "email": TEXT, "phone": self.random.choice(PHONES), "city": TEXT, "seen": SEEN},
            self.invoices: {"id": ID, "customer": {"type": "integer"}, "total": {"type": "number"}},
        }
        self.new_names: dict[str, str | None] = {}  # of fields, while the mistake is in force; None for a removed one
        self.is_stamped: set[str] = set()  # the documents whose `seen` may change

    # ---- Before the mistake ----

    def schema_of(self, table: str) -> dict[str, Any]:
        fields = self.fields[table]
        return {"type": "object", "properties": fields, "required": [name for name in fields if name != "note"]}

    def declare(self, table: str) -> None:
        declare_table(self.node, table, self.fields[table], required=self.schema_of(table)["required"])

    def customer(self, number: int) -> dict[str, Any]:
        return {"id": number, "email": f"c{number}@example.com", "phone": f"555-{number}", "city": "Kiel"}

    def build(self) -> None:
        db, count = self.db, self.random.randint(4, 9)
        self.declare(self.customers)
        self.declare(self.invoices)
        db.put(f"{self.customers}/indexes/email?unique={self.random.choice(['true', 'caseless'])}")
        db.put(f"{self.customers}/indexes/city,email")
        db.put(f"{self.customers}/search/current", {"fields": {"email": 2, "city": 1}})
        db.refer(self.invoices, "customer", self.customers, "cascade")
        db.load(self.shops, ({"id": n} for n in range(1, 20)))
        db.load(self.customers, (self.customer(n) for n in range(1, count + 1)))
        db.load(self.invoices, ({"id": n, "customer": n % count + 1, "total": n} for n in range(1, 2 * count)))
        command(self.node, "backup", self.node.folder / f"{self.seed}.ndjson")

        # The backup is older than these changes.
        self.fields[self.invoices]["note"] = TEXT
        self.declare(self.invoices)
        db.refer(self.invoices, "customer", self.customers, "refuse")
        assert db.send("PATCH", f"{self.invoices}/2", {"note": "paid in cash"}).status == 200
        assert db.send("PATCH", f"{self.customers}/2", {"phone": "555-new"}).status == 200
        assert db.delete(f"{self.invoices}/3").status == 204

    # ---- The mistakes. Each returns the command's output. ----

    def run(self, *words: Any, **more: Any) -> str:
        done = command(self.node, *words, **more)
        return done.stdout + done.stderr

    def restore(self) -> str:
        self.is_stamped.add(f"{self.customers}/2")
        file, tables = self.node.folder / f"{self.seed}.ndjson", f"{self.customers},{self.invoices}"
        return self.run("restore", file, "--existing=replace", "--tables", tables, "--yes")

    def drop(self) -> str:
        return self.run("drop", self.customers, self.invoices, "--declarations", "--yes", "--output=text")

    def change_field(self, table: str, name: str, new_name: str | None) -> str:
        schema = self.schema_of(table)
        rules = schema["properties"][name]
        schema["properties"] = {key: value for key, value in schema["properties"].items() if key != name}
        schema["required"].remove(name)
        if new_name is None:
            schema["x-removed"] = [name]
        else:
            schema["properties"][new_name] = rules | {"x-renamed-from": name}
            schema["required"].append(new_name)
        self.new_names[name] = new_name
        return self.run("schema", table, "--set", "-", "--fill", input=json.dumps(schema))

    def rename(self) -> str:
        choices = [(self.customers, "email"), (self.customers, "seen"), (self.invoices, "customer")]
        return self.change_field(*self.random.choice(choices), "other")

    def remove(self) -> str:
        return self.change_field(self.customers, "phone", None)

    def refer(self) -> str:
        changes = [("--to", self.customers, "--on-delete=cascade"), ("--to", self.shops), ("--remove",)]
        return self.run("reference", self.invoices, "customer", *self.random.choice(changes), "--output=text")

    def prune(self) -> str:
        weakened = {"table": True, "schema": self.schema_of(self.customers), "indexes": {"email": {}, "phone": {}}}
        file = {"collections": {self.customers: self.random.choice([{}, weakened]), self.invoices: {}}}
        return self.run("declarations", "apply", "-", "--prune", input=json.dumps(file))

    def import_database(self) -> str:
        path, n = self.node.folder / f"{self.seed}.db", self.seed
        with sqlite3.connect(path) as database:
            database.executescript(f"""
                CREATE TABLE boats{n} (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
                CREATE TABLE oars{n} (id INTEGER PRIMARY KEY, boat INTEGER REFERENCES boats{n});
                INSERT INTO boats{n} VALUES (1, 'Dory'), (2, 'Punt');
                INSERT INTO oars{n} VALUES (1, 1), (2, 1), (3, 2);""")
        return self.run("import", path)

    # ---- After the mistake ----

    def named_now(self, document: dict[str, Any]) -> dict[str, Any]:
        names = {name: self.new_names.get(name, name) for name in document}
        return {new_name: document[name] for name, new_name in names.items() if new_name is not None}

    def write_later(self, mistake: str, expected: dict[str, Any]) -> None:
        """Makes other clients' writes, and notes in `expected` what they would have stored without the mistake."""
        new_customer, path = self.customer(15), f"{self.customers}/15"
        self.db.put(path, self.named_now(new_customer))
        self.is_stamped.add(path)
        expected[path] = new_customer
        if mistake == "remove":
            rules = self.fields[self.customers]["phone"]
            del new_customer["phone"]
            new_customer |= {"phone": rules.get("default")} if rules != TEXT else {}
        self.db.put(f"{self.shops}/later", {})
        expected[f"{self.shops}/later"] = {"id": "later"}
        if mistake == "drop":
            return
        for path, patch in [
            (f"{self.customers}/{self.random.randint(1, 4)}", {"city": "Riga"}),
            (f"{self.customers}/3", {"email": "new@example.com"}),
            (f"{self.invoices}/{self.random.choice([1, 2])}", {"total": 99}),
        ]:
            assert self.db.send("PATCH", path, self.named_now(patch)).status == 200
            expected[path] |= patch
            self.is_stamped.add(path)
        assert self.db.delete(f"{self.invoices}/4").status == 204
        del expected[f"{self.invoices}/4"]

    def without_stamps(self, documents: dict[str, Any]) -> dict[str, Any]:
        own = {path: document for path, document in documents.items() if re.match(rf"\D+{self.seed}/", path)}
        return {path: document | ({"seen": None} if path in self.is_stamped else {}) for path, document in own.items()}

    def tables(self) -> set[str]:
        return {row["collection"] for row in self.node.get("/v1/schemas").json() if row.get("table")}

    def prepare(self) -> list[str]:
        """Returns the words of the undo."""
        self.build()
        self.expected, self.declarations = documents_of(self.node), declarations_of(self.node)
        tables_before, mistake = self.tables(), MISTAKES[self.seed % len(MISTAKES)]
        output = getattr(self, mistake)()
        self.lasting_tables = tables_before & self.tables()
        self.write_later(mistake, self.expected)
        line = re.findall(r"coracle (undo \d+.*)", output)[0]
        print(f"CORACLE_DECLARATION_SEEDS={self.seed}..{self.seed}: {mistake}, {line}")
        return [*shlex.split(re.sub(r" --(node|data-dir) \S+", "", line)), "--yes"]

    def check(self) -> None:
        assert declarations_of(self.node) == self.declarations
        assert self.without_stamps(documents_of(self.node)) == self.without_stamps(self.expected)


@dataclass(eq=False)
class Field:
    rules: dict[str, Any]
    old_name: str | None = None  # None for a new field
    names: tuple[str, ...] = ()  # the earlier ones, which the schema still mentions
    is_declared_again: bool = False


class Reshuffle:
    """One change of several schemas, in which fields take each other's names."""

    NUMBER, WORDS = {"type": "integer", "default": 1}, {"type": ["string", "null"]}
    OLD = {"price": NUMBER, "stock": NUMBER, "shop": NUMBER, "code": WORDS, "title": WORDS, "seen": SEEN}

    def __init__(self, node: Node, seed: int) -> None:
        self.node, self.db, self.random = node, Database(node), random.Random(seed)
        self.table, self.shops = f"goods{seed}", f"stores{seed}"
        self.fields = {name: Field(rules, name) for name, rules in self.OLD.items()}
        self.removed: list[str] = []
        self.values = iter(range(2, 99))  # all differ, and each is the id of a shop

    def value_of(self, field: Field) -> Any:
        return next(self.values) if field.rules["type"] == "integer" else f"word {next(self.values)}"

    def new_values(self) -> dict[str, Any]:
        return {name: self.value_of(field) for name, field in self.fields.items() if field.rules != SEEN}

    def declare(self, db: Database) -> str:
        properties = {name: field.rules | ({"x-renamed-from": field.names} if field.names else {})
                      for name, field in self.fields.items()}
        schema = {"properties": properties, "required": list(properties)}
        schema |= {"x-removed": self.removed} if self.removed else {}
        print(json.dumps(schema))
        answer = db.send("PUT", f"{self.table}/schema/current?table=true&existing=fill", schema)
        assert answer.status in (200, 201), answer.body
        return answer.header("coracle-change")

    def state(self) -> tuple[dict[str, Any], list[Any]]:
        documents = {path: each for path, each in documents_of(self.node).items() if path.startswith(self.table + "/")}
        return documents, [line for line in declarations_of(self.node) if line["collection"] == self.table]

    def build(self) -> None:
        self.db.load(self.shops, ({"id": n} for n in range(1, 99)))
        self.declare(self.db)
        self.db.load(self.table, ({"id": f"g{n}"} | self.new_values() for n in range(4)))
        for index in ("code?unique=true", "price,stock", "seen"):
            self.db.put(f"{self.table}/indexes/{index}")
        self.db.put(f"{self.table}/search/current", {"fields": {"title": 2, "code": 1}})
        self.db.refer(self.table, "shop", self.shops, "refuse")

    # ---- The mistake ----

    def searched(self) -> dict[str, int]:
        return (self.db.get(f"{self.table}/search/current") or {"fields": {}})["fields"]

    def remove(self, db: Database, name: str) -> None:
        db.delete(f"{self.table}/references/{name}")
        for index in indexes_of(self.node, self.table):
            if name in index.split(","):
                assert db.delete(f"{self.table}/indexes/{index}").status == 204
        if name in (searched := self.searched()):
            del searched[name]
            db.send("PUT" if searched else "DELETE", f"{self.table}/search/current",
                    {"fields": searched} if searched else None)
        del self.fields[name]
        self.removed.append(name)

    def take_name(self, name: str, field: Field) -> None:
        self.removed = [each for each in self.removed if each != name]
        for each in (*self.fields.values(), field):
            each.names = tuple(earlier for earlier in each.names if earlier != name)
        self.fields[name] = field

    def change_schema(self, db: Database) -> str:
        """One schema touches a field only once, and uses no name that it frees."""
        free = [name for name in (*self.OLD, "a", "b") if name not in self.fields]
        self.random.shuffle(free)
        free.sort(key=lambda name: name in self.OLD)
        added = []
        for name in self.random.sample(list(self.fields), self.random.randint(1, 3)):
            action = self.random.choice(["rename"] * 4 + ["add", "add", "remove"])
            if action == "remove" and self.fields[name].rules != SEEN and len(self.fields) > 3:
                self.remove(db, name)
            elif action == "add" and free:
                added.append(free.pop())
                self.take_name(added[-1], Field(self.random.choice([self.NUMBER, self.WORDS])))
            elif free:
                field = self.fields.pop(name)
                field.names += (name,)
                self.take_name(free.pop(), field)
        number = self.declare(db)

        for name in added:
            field, is_text = self.fields[name], self.fields[name].rules == self.WORDS
            if self.OLD.get(name) == field.rules and all(each.old_name != name for each in self.fields.values()):
                field.old_name, field.is_declared_again = name, True
            if self.random.random() < 0.6:
                db.put(f"{self.table}/indexes/{name}" + ("?unique=true" if is_text else ""))
            if self.random.random() < 0.5 and is_text:
                db.put(f"{self.table}/search/current", {"fields": self.searched() | {name: 3}})
            elif self.random.random() < 0.4 and not is_text:
                db.refer(self.table, name, self.shops, "cascade")
        return number

    def make_mistake(self) -> str:
        db = self.db.having("Prefer", f"change=mistake-in-{self.table}")
        numbers = []
        for _ in range(self.random.randint(2, 5)):
            numbers.append(self.change_schema(db))
            if self.random.random() < 0.3:
                patch = dict([self.random.choice(list(self.new_values().items()))])
                assert db.send("PATCH", f"{self.table}/g0?timestamps=keep", patch).status == 200
        return next(number for number in numbers if number)

    # ---- After the mistake ----

    def as_before(self, values: dict[str, Any]) -> dict[str, Any]:
        return {old: value for name, value in values.items() if name != "id" and (old := self.fields[name].old_name)}

    def write_later(self, expected: dict[str, Any]) -> None:
        path = f"{self.table}/later"
        self.db.put(path, self.new_values())
        defaults = {name: rules.get("default") for name, rules in self.OLD.items()}
        expected[path] = {"id": "later"} | defaults | self.as_before(self.db.get(path))

        # A new value in a field that was declared again would conflict with the old one.
        values = [each for each in self.new_values().items() if not self.fields[each[0]].is_declared_again]
        path, patch = f"{self.table}/g1", dict(self.random.sample(values, min(2, len(values))))
        patched = self.db.send("PATCH", path, patch).json()
        stamps = {name: patched[name] for name, field in self.fields.items() if field.rules == SEEN}
        expected[path] |= self.as_before(patch | stamps)
        assert self.db.delete(f"{self.table}/g2").status == 204
        del expected[f"{self.table}/g2"]

    def check(self, documents: dict[str, Any], declarations: list[Any]) -> None:
        assert self.state()[1] == declarations
        assert self.state()[0] == documents


class Disturber(Proxy):
    """Calls `disturb` once the node has answered so many requests that may change something."""

    def __init__(self, fake: FakeNode, node: Node, requests: int, disturb: Callable[[], Any]) -> None:
        super().__init__(fake, node, lambda _: False)
        self.requests_left, self.disturb = requests, disturb

    def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
        response = super().get(request, default)
        if request[0] != "GET" and response[0] // 100 == 2:
            self.requests_left -= 1
            if self.requests_left == 0:
                self.disturb()
                return 502, "", {}
        return response


def seeds_from(first: int) -> range:
    return range(first, min(first + SEEDS_PER_CLUSTER, LAST + 1))


@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_CLUSTER))
def test_the_undo_survives_ctrl_c(
    make_cluster: Callable[..., Cluster], fake_node: Callable[..., FakeNode], first: int
) -> None:
    node, fake = make_cluster(1).start().wait_leader(), fake_node("p")
    for seed in seeds_from(first):
        story = Story(node, seed)
        words = [*story.prepare(), "--data-dir", str(node.data_dir)]
        # An undo with fewer requests runs to its end, and the repeated one must then change nothing.
        Disturber(fake, node, story.random.randint(1, 8), lambda: undo.send_signal(signal.SIGINT))
        undo = begin(node.folder, *words, "--node", fake.address)
        output = undo.communicate(timeout=DEADLINE_S)
        assert undo.returncode in (0, 1, -signal.SIGINT), output
        has_old_rows = story.db.get(f"{story.customers}/1") is not None and MISTAKES[seed % len(MISTAKES)] == "drop"
        assert story.lasting_tables | ({story.customers} if has_old_rows else set()) <= story.tables()
        if undo.returncode == 0:
            story.check()
        command(node, *words)
        story.check()


@pytest.mark.long
@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_CLUSTER))
def test_reused_names_go_back_and_forth(
    make_cluster: Callable[..., Cluster], fake_node: Callable[..., FakeNode], first: int
) -> None:
    node, fake = make_cluster(1).start().wait_leader(), fake_node("p")
    options = ["--data-dir", str(node.data_dir), "--yes", "--delete-later-values"]

    def undo(number: str, requests: int) -> str | None:
        """Returns the undo's own number, unless Ctrl+C has stopped it after so many requests."""
        Disturber(fake, node, requests, lambda: process.send_signal(signal.SIGINT))
        process = begin(node.folder, "undo", number, *options, "--node", fake.address)
        output = process.communicate(timeout=DEADLINE_S)
        print(*output)
        assert process.returncode in (0, 1, -signal.SIGINT)
        own = re.search(r"This undo has the number (\d+)", output[0])
        return own[1] if own and process.returncode == 0 else None

    for seed in seeds_from(first):
        print(f"CORACLE_DECLARATION_SEEDS={seed}..{seed}")
        story = Reshuffle(node, seed)
        story.build()
        expected = story.state()
        number = story.make_mistake()
        story.write_later(expected[0])
        mistaken = story.state()

        # Each undo takes the one before it back, or the last repeats the first. An interrupted one may be
        # taken back too. It is then repeated, and ends the story.
        first_number = number
        for wanted in (expected, mistaken, expected):
            if wanted is expected and story.random.random() < 0.5:
                number = first_number
            state, revision = story.state(), node.view()["applied"]
            own = undo(number, story.random.randint(1, 24))
            # Values cannot tell what an undo of an undo has done once it was taken back, so it stays in force.
            if own is None and story.random.random() < 0.5 and number == first_number and story.state() != state:
                print(command(node, "undo", revision + 1, *options).stdout)
                story.check(*state)
            if own is None:
                print(command(node, "undo", number, *options).stdout)
            story.check(*wanted)
            assert "nothing to write" in command(node, "undo", number, *options).stdout
            if own is None:
                break
            number = own


@pytest.mark.long
@pytest.mark.deadlines
@pytest.mark.parametrize("first", range(FIRST, LAST + 1, SEEDS_PER_CLUSTER))
def test_the_undo_survives_its_leader(
    make_cluster: Callable[..., Cluster], fake_node: Callable[..., FakeNode], first: int
) -> None:
    cluster, fake = make_cluster(3).start(), fake_node("p")
    for seed in seeds_from(first):
        cluster.wait_formed()
        leader = cluster.wait_leader()
        others = [node for node in cluster.running if node is not leader]
        story = Story(leader, seed)
        words = [*story.prepare(), "--data-dir", str(others[0].data_dir)]
        Disturber(fake, leader, story.random.randint(1, 4), leader.kill)
        command(others[0], *words, "--node", ",".join([fake.address, *(node.address for node in others)]))
        story.node = others[0]
        story.check()
        if not leader.is_running:
            leader.start().wait_ready()
