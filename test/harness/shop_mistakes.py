"""One mistake for each kind of command that changes documents or declarations, in the shop of shop.py."""

import json
import re
import shlex
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

from node import Node
from related import Database, command, documents_of
from shop import declarations_of, declare_table, make_shop

UPDATED = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
PERSON = {"name": {"type": "string"}, "phone": {"type": ["string", "null"]}, "updated": UPDATED}

Words = list[Any]


def prepare(node: Node) -> None:
    """Adds the table `people` to the shop. It has timestamps, and no references."""
    make_shop(node)
    declare_table(node, "people", PERSON)
    Database(node).load("people", ({"id": f"p{n}", "name": f"N{n}", "phone": f"555-{n}"} for n in range(3)))


def state_of(node: Node) -> tuple[dict[str, Any], list[Any]]:
    return documents_of(node), declarations_of(node)


def file_of(node: Node, name: str, text: str) -> Path:
    path = Path(node.folder) / name
    path.write_text(text)
    return path


def remove_field(node: Node) -> Words:
    schema = {"properties": {"name": PERSON["name"], "updated": UPDATED}, "x-removed": ["phone"]}
    return ["schema", "people", "--set", file_of(node, "people.json", json.dumps(schema)), "--table", "--fill"]


def prune(node: Node) -> Words:
    file = {"collections": {"invoices": {}, "notes": {"indexes": {"text": {}}}}}
    return ["declarations", "apply", file_of(node, "wanted.json", json.dumps(file)), "--prune"]


def restore_dropped_table(node: Node) -> Words:
    backup = Path(node.folder) / "night.ndjson"
    command(node, "backup", backup)
    command(node, "drop", "customers,invoices", "--declarations", "--yes")
    return ["restore", backup, "--existing=keep", "--tables=customers,invoices", "--yes"]


def import_database(node: Node) -> Words:
    path = Path(node.folder) / "pets.sqlite"
    with closing(sqlite3.connect(path)) as db:
        db.executescript(
            """CREATE TABLE owners (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
               CREATE TABLE pets (id INTEGER PRIMARY KEY, owner INTEGER REFERENCES owners);
               INSERT INTO owners VALUES (1, 'Ada'); INSERT INTO pets VALUES (1, 1), (2, 1);"""
        )
    return ["import", path, "--yes"]


def import_csv(node: Node) -> Words:
    return ["import", file_of(node, "notes.csv", "id,text\na,new\nb,other\n"), "--existing=replace", "--yes"]


def import_by_key(node: Node) -> Words:
    Database(node).put("notes/indexes/text?unique=true")
    rows = file_of(node, "notes.csv", "text,size\nold,1\nnew,2\n")
    return ["import", rows, "--by=text", "--existing=merge", "--yes"]


def always(line: str) -> Callable[[Node], Words]:
    return lambda node: shlex.split(line)


# Each function prepares its mistake, and returns the command that makes it and prints its undo.
MISTAKES: dict[str, Callable[[Node], Words]] = {
    "patch": always("""patch notes --where text:eq=old '{"text": "new"}' --yes"""),
    "quiet patch": always("""patch people --where name:ne=N0 '{"phone": null}' --keep-timestamps --yes"""),
    "delete": always("delete people --where name:ne=N0 --yes"),
    "cascade": always("delete customers --where id:eq=1 --yes"),
    "drop": always("drop people --yes"),
    "removal": always("drop customers,invoices,people --declarations --yes"),
    "field": remove_field,
    "schema": always("schema people --remove"),
    "index": always("index remove customers email"),
    "search": always("index remove customers --ranked"),
    "reference": always("reference invoices customer --remove"),
    "declarations": prune,
    "restore": restore_dropped_table,
    "sqlite": import_database,
    "csv": import_csv,
    "csv by key": import_by_key,
}


def printed_undos(text: str) -> list[list[str]]:
    """Returns the arguments of each undo that is printed on a line of its own."""
    return [shlex.split(line) for line in re.findall(r"^  coracle (undo .*)", text, re.M)]


def is_short(words: list[str]) -> bool:
    """Returns true if only options for the connection follow the number."""
    return words[1].isdigit() and set(words[2::2]) <= {"--node", "--data-dir"}
