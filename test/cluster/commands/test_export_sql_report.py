"""Goal: the report of an export to SQL names each change of a type or a spelling, and no change that did not happen.

Method: a node stores random collections. The real database says what each cell has become, and the test derives from
that which lines the report must have. CORACLE_SEED chooses the first seed, and CORACLE_EXPORTS the number of seeds."""

import base64
import json
import os
import random
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

import pytest
from cluster import Maker
from exports import Document, Exported, Postgresql, Refused, Sqlite, backup_of, is_same, parse, quoted
from lines import NDJSON
from node import Node
from related import Database

FIRST_SEED = int(os.environ.get("CORACLE_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("CORACLE_EXPORTS", "20")))


@dataclass(frozen=True)
class Number:
    """A number of JSON with its spelling."""
    text: str


def read(text: str | bytes) -> Any:
    return json.loads(text, parse_int=Number, parse_float=Number)


def write(value: Any, escapes: bool = False) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"{write(name, escapes)}:{write(item, escapes)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(write(item, escapes) for item in value) + "]"
    return value.text if isinstance(value, Number) else json.dumps(value, ensure_ascii=escapes)


def numbers(text: str) -> list[Number]:
    return list(map(Number, text.split()))


# ---- Random collections

TIME = {"format": "date-time"}
DATE = {"format": "date"}
BASE64 = {"contentEncoding": "base64"}
JSON_TYPES = ["string", "number", "boolean", "array", "object"]

# Each kind has a type, other keywords, and values. A field takes only a few values, so that most changes are absent.
KINDS: dict[str, tuple[str, dict[str, str], list[Any]]] = {
    "text": ("string", {}, ["", "dark", "7", "1.10", "null", '"x"', "Köln 🚣", "a\tb\n\\N", "\x85\u202e"]),
    "text with U+0000": ("string", {}, ["a\0b", "\0", "a"]),
    "integer": ("integer", {}, numbers(f"0 -1 42 {2**53 + 1} {2**63 - 1} {-2**63}")),
    "odd integer": ("integer", {}, numbers(f"-0 2.0 1e3 1E+2 7 {2**63} {10**30} 1e30")),
    "double": ("number", {}, numbers("0.5 19.9 5.0 -2.25 0.0 0.30000000000000004 0.0000001 1000000.0")),
    "double near an exponent": ("number", {}, numbers(f"0.0001 -0.00001 {10**15 - 1}.0 {10**15}.0 {10**20}.0")),
    "odd double": ("number", {}, numbers("19.90 5 -0.0 -0 0.00 1e22 1.5e-7 5e-324 1.7976931348623157e308 100.10")),
    "exact": ("number", {}, numbers(f"0.10000000000000001 12345678901234567890.10 {2**53 + 1} 1e400 1e-400 0.5 -0.0")),
    "huge": ("number", {}, numbers("1e131072 0e-16384 1.5")),
    "boolean": ("boolean", {}, [True, False]),
    "time": ("string", TIME, ["2026-03-01T09:00:00.000Z", "1969-12-31T23:59:59.999Z", "0000-02-29T00:00:00.000Z",
                              "9999-12-31T23:59:59.999Z"]),
    "odd time": ("string", TIME, ["2026-03-01T09:00:00Z", "2026-03-01T09:00:00.123+05:30", "2026-03-01T09:00:00.120Z"]),
    "date": ("string", DATE, ["2026-03-01", "1582-10-10", "0000-01-01"]),
    "blob": ("string", BASE64, ["", "AP8=", "ABEiM0RVRneImaq7zN3u/w==", "1234"]),
    "odd blob": ("string", BASE64, ["AP9=", "AP8", "AP8="]),
    "array": ("array", {}, [[], numbers("1"), numbers("1e3 1.50"), ["ö", None], ["\0"], numbers("1e131072")]),
    "object": ("object", {}, [{}, {"b": Number("1"), "a": "🚣"}, {"ö": {"": True}}, {"\0": None}]),
}

# Each kind of key has a schema, and makes the n-th id. None leaves that to the node.
KEYS: dict[str, tuple[dict[str, Any], Callable[[int], Any]]] = {
    "generated": ({"type": "string"}, lambda n: None),
    "serial": ({"type": "integer", "x-serial": True}, lambda n: Number(str(n + 1))),
    "integer": ({"type": "integer"}, lambda n: Number(str(3 * n))),
    "long": ({"type": "integer"}, lambda n: Number(str(4 * 10**18 * n + 1))),
    "text": ({"type": "string"}, lambda n: f"é'{n}"),
    "digits": ({"type": "string"}, str),
    "mixed": ({"type": ["string", "integer"]}, lambda n: Number(str(n)) if n % 2 else str(n)),
    "blob": ({"type": "string"} | BASE64, lambda n: base64.b64encode(bytes([n, 255])).decode()),
    "time": ({"type": "string"} | TIME, lambda n: f"2026-03-01T09:00:{n:02}.000Z"),
    "date": ({"type": "string"} | DATE, lambda n: f"2026-03-{n + 1:02}"),
}
NAMES = ["a", "b", "c", "d", "e", "A", "Größe", "it's", "xmin", "other_fields", "a\0b", "", "é" * 40]


@dataclass
class Collection:
    name: str
    properties: dict[str, dict[str, Any]]  # of its schema
    is_serial: bool
    documents: list[Document] = field(default_factory=list)  # as the node has stored them


def make_field(dice: random.Random, allows_nul: bool) -> tuple[dict[str, Any], list[Any]]:
    """Returns a schema, which may allow more types than the values have, and the values."""
    choices = [kind for name, kind in KINDS.items() if allows_nul or "U+0000" not in name]
    kinds = dice.sample(choices, dice.choice([1, 1, 1, 2, 3]))
    values = [dice.choice(pool) for _, _, pool in kinds for _ in range(dice.randint(1, 3))]
    types = {name for name, _, _ in kinds} | set(dice.choice([[], [], [], [dice.choice(JSON_TYPES)], JSON_TYPES]))
    keywords = kinds[0][1] if len(kinds) == 1 else {}
    return {"type": [*sorted(types), "null"]} | keywords, values + [None] * (dice.random() < 0.3)


def make_reference(dice: random.Random, parent: Collection) -> tuple[dict[str, Any], list[Any]]:
    """7, 7.0 and "7" refer to the same parent."""
    ids = [document["id"] for document in parent.documents]
    if "id" in parent.properties and dice.random() < 0.5:
        return {name: value for name, value in parent.properties["id"].items() if name != "x-serial"}, ids

    texts = [each.text if isinstance(each, Number) else each for each in ids]
    spellings = dice.sample([str, Number, lambda digits: Number(digits + ".0")], dice.randint(1, 2))
    values = [dice.choice(spellings)(text) if text.isdigit() else text for text in texts]
    return {"type": ["string", "integer"]}, values


def make_collection(node: Node, dice: random.Random, name: str, parent: Collection | None,
                    allows_nul: bool) -> Collection:
    key = dice.choice(list(KEYS))
    modes = [None, None, "?strict=false", "?strict=true", "?table=true"]
    mode = "?table=true" if key == "serial" else dice.choice(modes)
    fields = {each: make_field(dice, allows_nul) for each in dice.sample(NAMES, dice.randrange(8))}
    if parent:
        fields["parent"] = make_reference(dice, parent)
    properties = {"id": KEYS[key][0]} | {each: schema for each, (schema, _) in fields.items()}
    if mode is not None:
        Database(node).put(f"{name}/schema/current{mode}", {"properties": properties})

    shares = {each: dice.choice([1, 1, 0.6, 0.08]) for each in fields}
    lines = []
    for n in range(dice.choice([1, 3, 12, 25])):
        document = {each: dice.choice(values) for each, (_, values) in fields.items() if dice.random() < shares[each]}
        if key != "generated":
            document["id"] = KEYS[key][1](n)
        lines.append(write(document, escapes=dice.random() < 0.5) + "\n")
    answer = node.request("POST", f"/v1/collections/{name}", "".join(lines).encode(),
                          {"Content-Type": NDJSON, "Prefer": "return=minimal"})
    assert (answer.status, answer.body) == (200, b""), (properties, mode, answer.body)
    if parent:
        Database(node).refer(name, "parent", parent.name)

    stored = [line.get("document") or read(line["text"]) for line in map(read, backup_of(node).splitlines())
              if line.get("collection") == name and ("document" in line or "text" in line)]
    return Collection(name, properties if mode is not None else {}, key == "serial", stored)


# ---- What a database has made of a value. Each function asserts that the value itself has survived.

def change_to_json(stored: Any, text: str, change: str) -> str:
    assert is_same(parse(text), parse(write(stored)))
    return change


def change_of_number(stored: Any, shown: str) -> str | None:
    if isinstance(stored, str):
        assert shown == stored
        return "string to number"
    assert Decimal(shown) == Decimal(stored.text)
    return None if shown == stored.text else "spelling"


def change_to_text(stored: Any, text: str) -> str | None:
    if isinstance(stored, Number):
        assert Decimal(text) == Decimal(stored.text)
        return "number to text"
    assert text == stored
    return None


def change_in_sqlite(stored: Any, cell: Any, column_type: str) -> str | None:
    if column_type == "JSON TEXT":
        return change_to_json(stored, cell, "JSON text")
    if isinstance(stored, bool):
        assert repr(cell) == str(int(stored))
        return "boolean"
    if isinstance(cell, bytes):
        assert base64.b64encode(cell).decode() == stored
        return "bytes"
    if isinstance(cell, float):
        change = change_of_number(stored, repr(cell))
        # sqlite3 shows 15 digits, where Python shows up to 17.
        return change or (None if f"{cell:.15g}" == repr(cell).removesuffix(".0") else "spelling")
    return change_of_number(stored, str(cell)) if isinstance(cell, int) else change_to_text(stored, cell)


def change_in_postgresql(stored: Any, text: str, column_type: str) -> str | None:
    if column_type in ("json", "jsonb"):
        return change_to_json(stored, text, "jsonb" if column_type == "jsonb" else "JSON text")
    if column_type == "boolean":
        assert text == write(stored)
        return None
    if column_type == "bytea":
        assert base64.b64encode(bytes.fromhex(text[2:])).decode() == stored
        return "bytes"
    if column_type in ("date", "timestamp with time zone"):
        expected = re.sub(r"\.?0*Z", "+00:00", stored)
        assert re.sub(r"^0001(.*) BC$", r"0000\1", text) == expected
        return "date" if column_type == "date" else "time"
    return change_to_text(stored, text) if column_type == "text" else change_of_number(stored, text)


def cells_of(db: Exported, table: str, types: dict[str, str]) -> list[Document]:
    """PostgreSQL gives each cell as its text, and a time in the ISO style whatever the session prefers."""
    if isinstance(db, Sqlite):
        return [dict(zip(types, row)) for row in db.sql(f"SELECT * FROM {quoted(table)}")]
    texts = [f"to_json({quoted(name)}) #>> '{{}}'" if kind.startswith(("date", "time")) else f"{quoted(name)}::text"
             for name, kind in types.items()]
    selected = ", ".join(f"{text} AS c{n}" for n, text in enumerate(texts))
    return [dict(zip(types, row)) for row in db.sql(f"SELECT {selected} FROM {quoted(table)}")]


# ---- What the report says

FORMS = {
    "true and false are 1 and 0": "boolean",
    "base64 is decoded to bytes": "bytes",
    "times are timestamptz, shown in the session's zone": "time",
    "dates have the type date": "date",
    "values are JSON text": "JSON text",
    "values are jsonb, which reorders fields and respells numbers": "jsonb",
    "some numbers keep their value, but not their spelling": "spelling",
    "null and a missing field are both NULL": "null",
}
CONVERSIONS = {
    "has integers, like the ids that it refers to": {"string to number"},
    "has text, like the ids that it refers to": {"number to text"},
    "is text, since it has both strings and integers": {"number to text"},
    "has no type, and holds as text the numbers that SQLite would round": {"no type", "number to text"},
    "has no type, so that long numbers can stay exact": {"no type"},
    "has no type, since it has both strings and numbers": {"no type", "several types"},
    "has no type, since its schema allows another type": {"no type"},
    "stays base64 text instead of bytes, since it holds ids": {"format lost"},
    "stays text despite its format, since it holds ids": {"format lost"},
    "is text, since some of its values lack the declared format, or spell it another way": {"format lost"},
    "is JSON, since it has several types": {"several types"},
    "is JSON, since its schema allows another type": {"scalars in JSON"},
    "is json, since jsonb and numeric cannot hold U+0000 or so large a number": {"not jsonb"},
    "is not JSON, and its strings have no quotes, since it has no other values": {"JSON lost"},
    "is not JSON, since all its values have one type": {"JSON lost"},
}
OTHER_FIELDS = "the fields without a column are in the JSON column "


def notes_on(db: Exported, collection: Collection, kind: str) -> list[str]:
    return [note.partition(": ")[2] for note in db.report[kind] if note.startswith(collection.name + ": ")]


def read_report(db: Exported, collection: Collection) -> tuple[dict[str, set[str]], dict[str, str], str | None]:
    """Returns the changes of each column, the new names, and the column for other fields. It knows every line."""
    changes: dict[str, set[str]] = {}
    renamed, other_fields = {}, None
    for note in notes_on(db, collection, "other_forms"):
        form, _, columns = note.partition(": ")
        for column in columns.split(", "):
            changes.setdefault(column, set()).add(FORMS[form])
    for note in notes_on(db, collection, "converted"):
        if names := re.fullmatch(r'the column for "(.*)" is named "(.*)"', note):
            renamed[names[1].replace("?", "\0")] = names[2]
        elif note.startswith(OTHER_FIELDS):
            other_fields = note.removeprefix(OTHER_FIELDS)
        else:
            column, _, conversion = note.partition(" ")
            changes.setdefault(column, set()).update(CONVERSIONS[conversion])
    return changes, renamed, other_fields


# ---- The comparison

def changes_of_type(column_type: str, schema: dict[str, Any], values: list[Any], holds_ids: bool) -> set[str]:
    """Returns the ways in which a column's type is not the one that its schema and values promise."""
    types = {type(value) for value in values}
    if column_type == "json":
        return {"not jsonb"}
    if column_type in ("JSON TEXT", "jsonb"):
        if len(types) > 1:
            return {"several types"}
        return {"scalars in JSON"} if types - {list, dict} else set()
    if column_type == "" and not holds_ids and len(types) > 1:
        return {"no type", "several types"}

    changes = {"no type"} if column_type == "" else set()
    if column_type.lower() == "text" and schema.keys() & {"format", "contentEncoding"}:
        return {"format lost"}
    if set(schema.get("type", [])) >= set(JSON_TYPES):
        changes.add("JSON lost")
    return changes


def check_columns(db: Exported, collection: Collection) -> None:
    reported, renamed, other_fields = read_report(db, collection)
    types = db.types(collection.name)
    change_of = change_in_sqlite if isinstance(db, Sqlite) else change_in_postgresql
    rows = {str(row["id"]): row for row in cells_of(db, collection.name, types)}
    assert len(rows) == len(collection.documents) and set(renamed.values()) <= set(types)

    old_names = {new: old for old, new in renamed.items()}
    fields = {column: old_names.get(column, column) for column in types if column != other_fields}
    found: dict[str, set[str | None]] = {column: set() for column in types}
    for document in collection.documents:
        row = rows[write(document["id"]) if isinstance(document["id"], Number) else document["id"]]
        others = {name: value for name, value in document.items() if name not in fields.values()}
        assert other_fields or not others
        for column, cell in row.items():
            stored = (others or None) if column == other_fields else document.get(fields[column])
            assert (cell is None) == (stored is None), (column, stored, cell)
            if cell is not None:
                found[column].add(change_of(stored, cell, types[column]))

    for column, name in fields.items():
        present = [document[name] for document in collection.documents if name in document]
        if None in present and len(present) < len(collection.documents):
            found[column].add("null")
        values = [value for value in present if value is not None]
        schema = collection.properties.get(name, {})
        found[column] |= changes_of_type(types[column], schema, values, name in ("id", "parent"))

    happened = {column: changes - {None} for column, changes in found.items() if changes - {None}}
    assert reported == happened, (collection, types)


def check_generated_ids(db: Exported, node: Node, collection: Collection) -> None:
    """The report has a line exactly if the node gives a new document an id, and the database does not do the same."""
    answer = Database(node).send("POST", collection.name, {})
    try:
        db.sql(f"INSERT INTO {quoted(collection.name)} DEFAULT VALUES")
        expected = [] if collection.is_serial else ["generated ids: a new row gets a number instead"]
    except Refused:
        expected = ["generated ids: an INSERT must give the id"]
    notes = [note for note in notes_on(db, collection, "left_behind") if "generated ids" in note]
    assert notes == (expected if answer.status == 201 else []), (collection, answer.body)


def check_seed(request: pytest.FixtureRequest, export: Callable[..., Exported], make_cluster: Maker, seed: int) -> None:
    print(f"CORACLE_SEED={seed}")
    dice = random.Random(seed)
    cluster = make_cluster(1, ["--storage=memory"]).start()
    node = cluster.wait_leader()

    # U+0000 in a column of text stops an export to PostgreSQL, which has its own test.
    allows_nul = request.node.callspec.params["export"] == "sqlite"
    collections: list[Collection] = []
    for n in range(8):
        collections.append(make_collection(node, dice, f"t{n}", dice.choice([None, *collections]), allows_nul))

    db = export(node)
    assert isinstance(db, Sqlite if allows_nul else Postgresql) and not db.has_note("reference", "left_behind")
    for collection in collections:
        check_columns(db, collection)
    for collection in collections:
        check_generated_ids(db, node, collection)
    make_cluster.end(cluster)


@pytest.mark.parametrize("seed", [1001, 1002, 1003])
def test_a_few_seeds(request: pytest.FixtureRequest, export: Callable[..., Exported], make_cluster: Maker,
                     seed: int) -> None:
    check_seed(request, export, make_cluster, seed)


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_more_seeds(request: pytest.FixtureRequest, export: Callable[..., Exported], make_cluster: Maker,
                    seed: int) -> None:
    check_seed(request, export, make_cluster, seed)
