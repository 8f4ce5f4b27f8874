"""The databases that `coracle export` writes, and a comparison of their rows with the documents of a backup."""

from __future__ import annotations  # the tests of pydantic 1.8 load this file with Python 3.9

import base64
import contextlib
import itertools
import json
import re
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from client import DEADLINE_S
from node import Node
from process import run

Document = dict[str, Any]
TARGETS = ["sqlite", pytest.param("postgresql", marks=pytest.mark.long)]
CHANGES_OF_IDS = "is text, since it has both", "has text, like the ids", "has integers, like the ids"
MIXED = " has no type, since "
NUMBERS = itertools.count()  # of files and schemas


class Refused(Exception):
    """The database has refused a statement."""


def parse(text: str | bytes) -> Any:
    return json.loads(text, parse_float=Decimal, parse_int=Decimal)


def dump(value: Any) -> str:
    """Writes JSON in which a Decimal keeps its digits."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(name)}:{dump(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(dump, value)) + "]"
    return str(value) if isinstance(value, Decimal) else json.dumps(value, ensure_ascii=False)


def is_same(a: Any, b: Any) -> bool:
    """Unlike Python's ==, this tells true from 1."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(is_same(a[name], b[name]) for name in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(is_same, a, b))
    return isinstance(a, bool) == isinstance(b, bool) and a == b


def id_of(value: Any) -> str:
    return value if isinstance(value, str) else str(int(value))


def quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def backup_of(node: Node) -> bytes:
    return node.get("/v1/collections", headers={"Accept": "application/x-ndjson"}).body


def documents_in(backup: bytes) -> dict[str, list[Document]]:
    collections: dict[str, list[Document]] = {}
    for line in map(parse, backup.splitlines()):
        if "document" in line or "text" in line:
            collections.setdefault(line["collection"], []).append(line.get("document") or parse(line["text"]))
    return collections


class Exported:
    """A database with the result of one export."""

    def __init__(self, file: Path, report: dict[str, Any]) -> None:
        self.file, self.report = file, report

    def sql(self, statement: str) -> list[tuple]:
        """Commits one statement, and returns its rows. It may raise Refused."""
        raise NotImplementedError

    def types(self, table: str) -> dict[str, str]:
        """Returns the columns in their order."""
        raise NotImplementedError

    def rows(self, table: str) -> list[Document]:
        """Returns each value as a document would have it."""
        raise NotImplementedError

    def has_note(self, pattern: str, kind: str = "converted") -> bool:
        return any(re.search(pattern, note) for note in self.report[kind])

    def table_of(self, collection: str) -> str:
        prefix = f"{collection}: the table is named "
        names = [json.loads(note[len(prefix):]) for note in self.report["converted"] if note.startswith(prefix)]
        return names[0] if names else collection

    def check_values(self, collections: dict[str, list[Document]]) -> None:
        """Each document has one row with exactly its values."""
        assert self.report["documents"] == sum(map(len, collections.values()))
        for collection, documents in collections.items():
            rows = self.rows(self.table_of(collection))
            by_id = {id_of(row["id"]): row for row in rows}
            assert len(by_id) == len(rows) == len(documents), collection
            notes = [n.partition(": ")[2] for n in self.report["converted"] if n.startswith(collection + ": ")]
            for document in documents:
                check_row(by_id[id_of(document["id"])], document, notes)


def check_row(row: Document, document: Document, notes: list[str]) -> None:
    has_others = any(note.startswith("the fields without a column") for note in notes)
    others = (row.popitem()[1] or {}) if has_others else {}
    assert is_same(others, {name: document[name] for name in others})
    renamed = []
    for name, value in document.items():
        if name in others or value is None:
            continue
        if name not in row:
            renamed.append(value)
        elif any(note.startswith(f"{name} {change}") for note in notes for change in CHANGES_OF_IDS):
            assert id_of(row.pop(name)) == id_of(value)
        else:
            assert is_same(row[name], value), (name, row[name], value)
            del row[name]
    assert len(renamed) <= sum(note.startswith("the column for") for note in notes)
    for name, value in row.items():
        if value is not None:
            matches = [i for i, expected in enumerate(renamed) if is_same(value, expected)]
            assert matches, (name, value, renamed)
            del renamed[matches[0]]
    assert renamed == []


class Sqlite(Exported):
    def sql(self, statement: str) -> list[tuple]:
        with contextlib.closing(sqlite3.connect(self.file, isolation_level=None)) as db:
            db.executescript("PRAGMA foreign_keys = ON; PRAGMA synchronous = OFF")
            try:
                return db.execute(statement).fetchall()
            except sqlite3.IntegrityError as error:
                raise Refused(error) from None

    def types(self, table: str) -> dict[str, str]:
        return {column[1]: column[2] for column in self.sql(f"PRAGMA table_info({quoted(table)})")}

    def rows(self, table: str) -> list[Document]:
        readers: dict[str, Callable[[Any], Any]] = {
            "JSON TEXT": parse, "BOOLEAN": {0: False, 1: True}.__getitem__, "REAL": lambda n: Decimal(repr(n)),
            "BLOB": lambda blob: base64.b64encode(blob).decode(), "": lambda n: Decimal(str(n)),
            "mixed": lambda value: value if isinstance(value, str) else Decimal(repr(value))}
        types = self.types(table)
        # Only the report tells whether the text in a column without a type stands for strings or for numbers.
        for collection, _, note in (note.partition(": ") for note in self.report["converted"]):
            if self.table_of(collection) == table and MIXED in note:
                types[note.partition(MIXED)[0]] = "mixed"
        return [{name: readers[kind](value) if value is not None and kind in readers else value
                 for (name, kind), value in zip(types.items(), row)}
                for row in self.sql(f"SELECT * FROM {quoted(table)}")]


class Postgresql(Exported):
    environment: dict[str, str]

    def psql(self, *arguments: object) -> str:
        done = subprocess.run(["psql", "-XqAt", *map(str, arguments)], env=self.environment, cwd=self.file.parent,
                              capture_output=True, encoding="utf-8", timeout=DEADLINE_S, check=False)
        if done.returncode != 0 and "violates" in done.stderr:
            raise Refused(done.stderr)
        assert (done.returncode, done.stderr) == (0, "")
        return done.stdout

    def objects(self, statement: str) -> list[Document]:
        return parse(self.psql("-c", "SET timezone = UTC", "-c", "SET client_encoding = UTF8",
                               "-c", f"WITH rows_ AS ({statement}) SELECT coalesce(json_agg(rows_), '[]') FROM rows_"))

    def sql(self, statement: str) -> list[tuple]:
        if statement.startswith("SELECT") or "RETURNING" in statement:
            return [tuple(row.values()) for row in self.objects(statement)]
        self.psql("-c", statement)
        return []

    def types(self, table: str) -> dict[str, str]:
        return dict(self.sql("SELECT attname, format_type(atttypid, NULL) FROM pg_attribute WHERE attnum > 0 AND "
                             f"attrelid = '{quoted(table)}'::regclass ORDER BY attnum"))

    def rows(self, table: str) -> list[Document]:
        def read_date(text: str) -> str:
            return re.sub(r"^0001(.*) BC$", r"0000\1", text)

        def read_time(text: str) -> str:
            seconds, _, fraction = read_date(text).removesuffix("+00:00").partition(".")
            return f"{seconds}.{fraction:0<3}Z"

        readers = {"timestamp with time zone": read_time, "date": read_date,
                   "bytea": lambda text: base64.b64encode(bytes.fromhex(text[2:])).decode()}
        types = self.types(table)
        return [{name: readers[types[name]](value) if value is not None and types[name] in readers else value
                 for name, value in row.items()} for row in self.objects(f"TABLE {quoted(table)}")]


@pytest.fixture(scope="module")
def postgres_environment() -> Iterator[dict[str, str]]:
    """The variables for psql on a new server. Their settings are those that a script must not rely on."""
    sys.path.append(str(Path(__file__).parents[1] / "bench"))
    from postgres import find_postgres, running_postgres

    with running_postgres() as server:
        yield {f"PG{name.upper()}": str(value) for name, value in server.connection.items()} | {
            "PATH": str(find_postgres()), "PGTZ": "Asia/Kolkata", "PGDATESTYLE": "German", "PGCLIENTENCODING": "LATIN1",
            "PGOPTIONS": "-c standard_conforming_strings=off -c synchronous_commit=off"}


@pytest.fixture(params=TARGETS)
def export(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[..., Exported]:
    """export(node or backup's path, options...) exports into a new SQLite file, or a new schema of PostgreSQL."""

    def export_from(source: Node | Path, *options: object, **variables: str) -> Exported:
        name = f"export{next(NUMBERS)}"
        file = tmp_path / name
        origin = ["--from", source] if isinstance(source, Path) else ["--node", source.address]
        done = run(tmp_path, "export", "--format", request.param, "--file", file, *origin, *options, status=0,
                   **variables)
        if request.param == "sqlite":
            sqlite = Sqlite(file, json.loads(done.stdout))
            assert sqlite.sql("PRAGMA integrity_check") == [("ok",)] and sqlite.sql("PRAGMA foreign_key_check") == []
            return sqlite
        postgresql = Postgresql(file, json.loads(done.stdout))
        postgresql.environment = dict(request.getfixturevalue("postgres_environment"))
        postgresql.environment["PGOPTIONS"] += f" -c search_path={name}"
        assert postgresql.psql("-c", f"CREATE SCHEMA {name}", "-f", file) == ""
        return postgresql

    return export_from
