"""Goal: both databases return each value of a random cluster, and a table survives the way to SQLite and back.

CORACLE_SEED chooses the first seed, and CORACLE_EXPORTS the number of clusters."""

import base64
import os
import random
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from cluster import Maker
from exports import Document, Exported, Refused, Sqlite, backup_of, documents_in, dump, is_same, quoted
from lines import NDJSON
from node import Node
from related import Database, command

FIRST_SEED = int(os.environ.get("CORACLE_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("CORACLE_EXPORTS", "10")))

PLAIN_NAMES = ["name", "order", "select", "Größe", "a b", "it's", 'say "x"', "back\\slash", ":var", "rowid", "n1", "n2"]
ODD_NAMES = ["Name", "NAME", "ID", "", "_", "xmin", "a.b", "a\nb", "\0", "other_fields", "é" * 40, "é" * 41, "\\."]
COLLECTIONS = ["t", "T", "t_2", "t_pkey", "user", "a.b", "a-b", "sqlite_stat1", "pg_type", "x" * 64, "x" * 65]
PIECES = ["", "a", "A", "é", "É", "🚣", " ", "\n", "\r", "\t", "\\", "\\.", "\\N", "'", '"', ":x", "\x1b", "1.10",
          "null"]


class Values:
    def __init__(self, dice: random.Random) -> None:
        self.dice = dice

    def text(self) -> str:
        return "".join(self.dice.choices(PIECES, k=self.dice.randrange(4)))

    def integer(self) -> int:
        return self.dice.choice([0, -1, 2**53 + 1, 2**63 - 1, -2**63, self.dice.randrange(1000)])

    def double(self) -> Decimal:
        fraction = self.dice.random() * 10.0 ** self.dice.randrange(-320, 300)
        return Decimal(repr(self.dice.choice([fraction, self.dice.randrange(9999) / 100])))

    def long(self) -> Decimal:
        digits = self.dice.randrange(10 ** self.dice.choice([1, 15, 16, 17, 19, 60]))
        return Decimal(f"{self.dice.choice('+-')}{digits}e{self.dice.choice([0, 0, -2, -17, 5, 400, -400])}")

    def boolean(self) -> bool:
        return self.dice.random() < 0.5

    def date(self) -> str:
        return f"{self.dice.choice([1, 1582, 1969, 2026, 9999]):04}-{self.dice.randint(1, 12):02}-10"

    def time(self) -> str:
        return f"{self.date()}T02:30:59.{self.dice.randrange(1000):03}{self.dice.choice(['Z', '+05:30'])}"

    def blob(self) -> str:
        return base64.b64encode(self.dice.randbytes(self.dice.randrange(5))).decode()

    def nested(self) -> Any:
        items = [self.mixed() for _ in range(self.dice.randrange(3))]
        return items if self.boolean() else dict(zip(self.dice.sample(PLAIN_NAMES + ODD_NAMES, 2), items))

    def mixed(self) -> Any:
        return self.dice.choice([self.text, self.integer, self.long, self.boolean, self.nested, lambda: None])()


SCHEMAS: dict[str, dict[str, Any]] = {
    "text": {"type": ["string"]}, "integer": {"type": ["integer"]}, "double": {"type": ["number"]},
    "long": {"type": ["number"]}, "boolean": {"type": ["boolean"]}, "date": {"type": ["string"], "format": "date"},
    "time": {"type": ["string"], "format": "date-time"}, "blob": {"type": ["string"], "contentEncoding": "base64"},
    "nested": {"type": ["array", "object"]}, "mixed": {"type": ["string", "number", "boolean", "array", "object"]}}


def fill_collection(node: Node, dice: random.Random, name: str, ids: list[Any], parent_ids: list[Any], is_table: bool,
                    field_names: list[str]) -> None:
    values, db = Values(dice), Database(node)
    kinds = {field: dice.choice(list(SCHEMAS)) for field in dice.sample(field_names, dice.randrange(9))}
    shares = {field: dice.choice([1, 1, 0.5, 0.05]) for field in kinds}
    if is_table:
        fields = {field: SCHEMAS[kind] | {"type": SCHEMAS[kind]["type"] + ["null"]} for field, kind in kinds.items()}
        fields["parent"] = {"type": ["string" if isinstance(parent_ids[0], str) else "integer", "null"]}
        if all(isinstance(id_, int) for id_ in ids):
            fields["id"] = {"type": "integer", "x-serial": True}
        db.put(f"{name}/schema/current?table=true", {"properties": fields})
    lines = []
    for id_ in ids:
        fields = {field: getattr(values, kind)() for field, kind in kinds.items() if dice.random() < shares[field]}
        candidates = [other for other in parent_ids if not is_table or isinstance(other, type(parent_ids[0]))]
        members = [*fields.items(), ("id", id_), ("parent", dice.choice([*candidates, None]))]
        lines.append(dump(dict(dice.sample(members, len(members)))) + "\n")
    answer = node.request("POST", f"/v1/collections/{name}", "".join(lines).encode(),
                          {"Content-Type": NDJSON, "Prefer": "return=minimal"})
    assert (answer.status, answer.body) == (200, b"")
    for field in sorted({"n1", "n2", "name"} & set(kinds)):
        # Duplicates refuse some of these.
        assert db.send("PUT", f"{name}/indexes/{field}?unique={dice.choice(['true', 'caseless'])}").status in (201, 409)


def make_cluster_data(node: Node, dice: random.Random, is_tidy: bool) -> list[str]:
    """A tidy cluster has only tables, and only names and ids that SQLite and its import keep. Each collection has
    a parent, so each cluster has a cycle."""
    names = dice.sample(COLLECTIONS[2:7] if is_tidy else COLLECTIONS, 5)
    makers: list[Callable[[int], Any]] = [lambda n: 3 * n + 1, lambda n: f"\\é'{n}"]
    if not is_tidy:
        makers += [lambda n: n if n % 2 else str(n), lambda n: 10**18 * (n + 1)]
    ids = {name: list(map(dice.choice(makers), range(dice.randint(1, 40)))) for name in names}
    parents = {name: dice.choice(names) for name in names}
    for name in names:
        fill_collection(node, dice, name, ids[name], ids[parents[name]], is_tidy or dice.random() < 0.5,
                        PLAIN_NAMES if is_tidy else PLAIN_NAMES + ODD_NAMES)
    for name in names:
        Database(node).refer(name, "parent", parents[name], dice.choice(["refuse", "cascade", "null"]))
    return names


def check_cluster(export: Callable[..., Exported], make_cluster: Maker, seed: int) -> None:
    print(f"CORACLE_SEED={seed}")
    cluster = make_cluster(1, ["--storage=memory"]).start()
    node = cluster.wait_leader()
    names = make_cluster_data(node, random.Random(seed), is_tidy=False)
    db = export(node)
    db.check_values(documents_in(backup_of(node)))
    assert not db.has_note("reference|duplicates", "left_behind")
    with pytest.raises(Refused):
        db.sql(f"UPDATE {quoted(db.table_of(names[0]))} SET parent = '-5'")
    make_cluster.end(cluster)


def test_one_cluster(export: Callable[..., Exported], make_cluster: Maker) -> None:
    check_cluster(export, make_cluster, 0)


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_more_clusters(export: Callable[..., Exported], make_cluster: Maker, seed: int) -> None:
    check_cluster(export, make_cluster, seed)


def check_returned(original: Document, returned: Document, types: dict[str, str]) -> None:
    """The manual names two differences: a missing field is null, and a long number is a string."""
    assert returned.keys() == types.keys()
    for name, value in returned.items():
        is_long_number = types[name] == "" and isinstance(value, str)
        assert is_same(Decimal(value) if is_long_number else value, original.get(name)), (name, value, original)


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_there_and_back(make_cluster: Maker, tmp_path: Path, seed: int) -> None:
    print(f"CORACLE_SEED={seed}")
    first, second = (make_cluster(1, ["--storage=memory"]).start().wait_leader() for _ in range(2))
    make_cluster_data(first, random.Random(seed), is_tidy=True)
    command(first, "export", "--file", tmp_path / "shop.db")
    command(second, "import", tmp_path / "shop.db", "--yes")
    originals, returned = documents_in(backup_of(first)), documents_in(backup_of(second))
    assert originals.keys() == returned.keys()
    for name, documents in originals.items():
        assert len(documents) == len(returned[name])
        types = Sqlite(tmp_path / "shop.db", {}).types(name)
        for pair in zip(documents, returned[name]):
            check_returned(*pair, types)
    assert first.get("/v1/references").json() == second.get("/v1/references").json()
