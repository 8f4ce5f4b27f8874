"""Goal: each value of a SQLite database arrives unchanged, or converted as the plan says. If the plan accepts a
database, the node accepts all of it.

Method: a seed makes tables with every declared type, with keys, unique indexes and references, and fills them with
mixed, extreme and missing values. Each question gets an answer, and some suggestions are pasted. The test reads the
plan, and computes each document without the program. CORACLE_SQLITE_SEEDS=1..100 chooses the seeds."""

import base64
import json
import math
import os
import random
import re
import sqlite3
import uuid
from contextlib import closing, suppress
from datetime import datetime, timedelta, timezone
from decimal import ROUND_HALF_UP, Decimal, InvalidOperation
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from cluster import Maker
from sqlite_move import Move, advised_options, evidence

FIRST_SEED, LAST_SEED = map(int, os.environ.get("CORACLE_SQLITE_SEEDS", "1..3").split(".."))
TABLES, ROWS_MAX = 12, 8
NOON_S, NEVER_S = 1772366400, 253402300799
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
ZONES = ["UTC", "Europe/Berlin", "America/New_York", "Pacific/Kiritimati"]


def quoted(*texts: str) -> list[str]:
    return ["'" + text.replace("'", "''") + "'" for text in texts]


def numbers(*values: float) -> list[str]:
    return list(map(repr, values))


# Values in SQL. A column takes most of its values from one kind.
KINDS = {
    "flags": ["0", "1", *quoted("t", "F", "true", "false")],
    "bits": ["0", "1"],
    "small": numbers(-1, 0, 1, 2, 3, 7) + quoted("7", "07", "1") + ["7.0"],
    "ids": numbers(1, 2, 3, 4, 5),
    "huge": numbers(2**63 - 1, -2**63, 2**53 - 1, 2**53, 2**53 + 1, 2**62, 4611686018427388000, float(2**62), 1e19),
    "reals": numbers(0.1, 1.5, -0.0, 5e-324, 1.7976931348623157e308, 1e22, 1e-7) + ["9e999", "-9e999"],
    "seconds": numbers(NOON_S, NOON_S + 1, 0, -1, 10**9, NEVER_S, -62135596800),
    "fractions": numbers(NOON_S + 0.125, NOON_S + 0.1251, NOON_S, 0.0),
    "milliseconds": numbers(NOON_S * 1000, NOON_S * 1000 + 1, 0, 4 * 10**10, NEVER_S * 1000 + 999),
    "microseconds": numbers(NOON_S * 10**6, NOON_S * 10**6 + 1, -NOON_S * 10**6 - 1, NEVER_S * 10**6 + 999999),
    "nanoseconds": numbers(NOON_S * 10**9, NOON_S * 10**9 + 999999, 2**63 - 1, -2**63),
    "julian": numbers(2461101.25, 2461101.0, 2461100.5, 0, 1721425.5, 5373484.25, 5373484.5),
    "ticks": numbers(638448912001234567, 638764272007654321, 0, 3155378975999999999),
    "days": numbers(45352, 45352.5, 20240301, 99991231),
    "times": quoted("2026-03-01 12:00:00", "2026-03-01T12:00:00.0001", "2026-03-01 12:00:00.0002", "2026-10-25 02:30",
                    "2026-03-01T13:00:00+01:00", "2026-03-01T12:00:00Z", "1880-01-01 00:00:00", ""),
    "last times": quoted("0001-01-01 00:00:00", "9999-12-31 23:59:59.999999", "0000-01-01 00:00:00", "2026-03-01 12:00",
                         "9999-12-31T23:59:59-01:00", "0000-00-00 00:00:00", "2026-03-01 23:59:60"),
    "dates": quoted("2026-03-01", "2026-03-01 00:00:00", "2024-02-29", "0001-01-01", "9999-12-31", "0000-01-01", ""),
    "objects": quoted("[]", "[ ]", "{}", ' {"a" :\n[1, 1.0]}', '{"id":7}', '["\\u0000", "\\ud83d\\ude00"]',
                      "[1e400]", "[" + "9" * 1200 + "]", "[1e" + "9" * 20 + "]", "[" * 63 + "]" * 63),
    "scalars": quoted("null", "true", '"a"', '"\\u0061"', "1.0", "-0", "9" * 1200, "1e" + "9" * 20, "0." + "1" * 1200),
    "bad json": quoted('{"a":1,"a":2}', '{"a":1,"\\u0061":2}', '["\\ud83d"]', "[" * 64 + "]" * 64, "[1,]", "[NaN]",
                       "\ufeff[]", "[] []", "[" * 5000 + "]" * 5000),
    "text": quoted("", "a", "A", "é", "É", "a/b", ".", "..", "\n", "\x7f", "\u2028😀", '"\\', "x" * 512, "x" * 513,
                   "AP8=", "ap8=") + ["('a' || char(0) || 'b')", "(char(0))", "(printf('%.20000c', char(1)))"],
    "bytes": ["x''", "x'00ff'", "x'6a9f'", "'AP8='", "(CAST(x'00ff' AS text))", "(CAST(x'eda080' AS text))",
              "(CAST(x'00d84100' AS text))", "(CAST(x'00d841dc' AS text))", "(zeroblob(384))", "(zeroblob(385))",
              "(zeroblob(60000))"],
    "uuids": quoted("9b1deb4d3b7d4bad9bdd2b0d7b3dcb6d", "9B1DEB4D3B7D4BAD9BDD2B0D7B3DCB6D", "0" * 32),
}
TIME_KINDS = ["seconds", "fractions", "milliseconds", "microseconds", "nanoseconds", "julian", "ticks", "days", "times",
              "last times", "dates"]
# Each declared type, and the kinds that it usually has.
TYPES = {
    "": KINDS, "ANY": KINDS, "TEXT": KINDS, "VARCHAR(9)": KINDS, "CLOB": KINDS, "NUMERIC": KINDS, "TIME": KINDS,
    "INTEGER": ["bits", "ids", "huge", *TIME_KINDS], "BIGINT": ["huge", *TIME_KINDS], "REAL": ["reals", "huge"],
    "DOUBLE": ["reals", "julian"], "DECIMAL(9,2)": ["reals", "small"], "BLOB": ["bytes", "huge"],
    "BOOLEAN": ["flags"], "tinyint(1)": ["flags"], "DATE": ["dates", "days", "times"], "DATETIME": TIME_KINDS,
    "TIMESTAMP": TIME_KINDS, "JSON": ["objects", "scalars", "bad json"], "JSON TEXT": ["objects", "scalars"],
    "UUID": ["uuids"], "char(32)": ["uuids"],
}
NOWS = ["CURRENT_TIMESTAMP", "(datetime('now', 'localtime'))", "(strftime('%s', 'now'))", "(julianday('now'))"]


# ---- Making a database ----

def draw_values(draw: random.Random, declared: str) -> list[str]:
    kind = KINDS[draw.choice(list(TYPES[declared] if draw.random() < 0.85 else KINDS))]
    values = draw.sample(kind, draw.randint(1, len(kind)))
    if draw.random() < 0.15:
        values.append(draw.choice(draw.choice(list(KINDS.values()))))
    return values + ["NULL"] * (draw.random() < 0.3)


def make_table(draw: random.Random, db: sqlite3.Connection, number: int, keys: dict[str, list[str]]) -> None:
    """Columns have different names in all tables. `keys` has the values that each table's key may take."""
    table, columns, rules, values = f"t{number}", [], [], {}
    has_key = draw.random() < 0.7
    for position in range(draw.randint(1, 6)):
        name, declared = f"c{number}x{position}{draw.choice(['', '', '_at'])}", draw.choice(list(TYPES))
        values[name], words = draw_values(draw, declared), []
        if position == 0 and has_key:
            if draw.random() < 0.4:
                declared, values[name] = "INTEGER", KINDS[draw.choice(["ids", "huge"])]
            keys[table] = values[name]
            words.append("PRIMARY KEY")
        if keys and draw.random() < 0.15:
            parent = draw.choice(list(keys))
            values[name] = keys[parent][:1] + ["NULL"]
            words.append(f"REFERENCES {parent} ON DELETE {draw.choice(['CASCADE', 'SET NULL', 'SET DEFAULT'])}")
        if draw.random() < 0.25:
            words.append(f"DEFAULT {draw.choice(values[name] if draw.random() < 0.7 else NOWS)}")
        words += [word for word in ("NOT NULL", "UNIQUE", "COLLATE NOCASE") if draw.random() < 0.15]
        columns.append(" ".join([name, declared, *words]))
    for i in range(draw.choice([0, 0, 1, 2])):
        names = draw.sample(list(values), draw.randint(1, min(2, len(values))))
        parts = ", ".join(draw.choice(["{}", "{}", "lower({})"]).format(name) for name in names)
        condition = draw.choice(["", f"WHERE {names[0]} IS NOT NULL"])
        rules.append(f"CREATE UNIQUE INDEX i{number}x{i} ON {table} ({parts}) {condition}")
    storage = "WITHOUT ROWID" if has_key and draw.random() < 0.3 else ""
    for statement in f"CREATE TABLE {table} ({', '.join(columns)}) {storage}", *rules:
        db.execute(statement)
    for row in range(draw.randint(0, ROWS_MAX)):
        cells = [choices[row % len(choices)] for choices in values.values()]
        with suppress(sqlite3.IntegrityError):
            db.execute(f"INSERT INTO {table} VALUES ({', '.join(cells)})")


def make_database(draw: random.Random, file: Path) -> None:
    with closing(sqlite3.connect(file)) as db, db:
        db.executescript(f"PRAGMA synchronous = OFF; PRAGMA encoding = '{draw.choice(['UTF-8'] * 4 + ['UTF-16le'])}'")
        keys: dict[str, list[str]] = {}
        for number in range(TABLES):
            make_table(draw, db, number, keys)


# ---- The documents that a plan promises ----

def number(text: str) -> tuple[str, Any]:
    """In Python, True equals 1. The tuple keeps them apart."""
    try:
        return "number", Decimal(text)
    except InvalidOperation:
        return "number", text


def parse(text: str) -> Any:
    return json.loads(text, parse_int=number, parse_float=number)


def text_or_bytes(data: bytes) -> Any:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return bytearray(data)


def time_of_text(text: str, zone: str) -> datetime:
    time = datetime.fromisoformat(re.sub(r"\.\d+", lambda digits: digits[0].ljust(7, "0"), text).replace("Z", "+00:00"))
    if time.tzinfo is not None:
        return time.astimezone(timezone.utc)
    return min(time.replace(tzinfo=ZoneInfo(zone), fold=fold).astimezone(timezone.utc) for fold in (0, 1))


def time_of_number(value: float, unit: str) -> datetime:
    ms_in = {"seconds": 1000, "milliseconds": 1, "microseconds": Decimal("1e-3"), "nanoseconds": Decimal("1e-6")}
    if unit == "Julian days":
        return EPOCH + timedelta(milliseconds=round((Decimal(value) - Decimal("2440587.5")) * 86_400_000))
    us = Decimal(repr(value)) * ms_in[unit] * 1000
    # SQLite's own strftime() rounds a half up, and Python's round() would round it to an even number.
    whole_us = math.floor(us) if isinstance(value, int) else int(us.to_integral_value(ROUND_HALF_UP))
    return EPOCH + timedelta(microseconds=whole_us)


class Plan:
    def __init__(self, text: str) -> None:
        self.times = {name.partition(".")[2]: cells for name, cells in evidence(text).items()}
        self.ids = {cells[0]: cells[2] for cells in (re.split("  +", line) for line in text.splitlines()[1:TABLES + 1])}
        converted = text.partition("\nConverted:\n")[2].partition("\n\n")[0].replace("\n    ", " ")
        self.topics = {title: self.columns_in(notes)
                       for title, _, notes in (line.strip().partition(":") for line in converted.splitlines())}

    def columns_in(self, notes: str) -> set[str]:
        """Reads `t1 (id, c1x2), t2 (c2x0)`."""
        return {self.ids[table] if field == "id" else field
                for table, fields in re.findall(r"(\w+) \((.*?)\)", notes) for field in fields.split(", ")}

    def says(self, topic: str, column: str) -> bool:
        return column in self.topics.get(topic, set())

    def convert_time(self, column: str, value: Any) -> str:
        readings = self.times[column][0].split(", ")
        time = time_of_text(value, readings[-1]) if isinstance(value, str) else time_of_number(value, readings[0])
        has_microseconds = self.says("times with microseconds", column)
        assert has_microseconds or time.microsecond % 1000 == 0
        return time.isoformat(timespec="microseconds" if has_microseconds else "milliseconds").replace("+00:00", "Z")

    def convert(self, column: str, value: Any) -> Any:
        if value is None or (value in ("", 0) and self.says("0 to null" if value == 0 else "'' to null", column)):
            return None
        if column in self.times:
            return self.convert_time(column, value)
        if self.says("booleans", column):
            return {"0": False, "f": False, "false": False, "1": True, "t": True, "true": True}[str(value).lower()]
        if self.says("dates", column):
            assert value[10:] in ("", " 00:00:00")
            return value[:10]
        if isinstance(value, str):
            if self.says("UUIDs, with hyphens", column):
                return str(uuid.UUID(value))
            return parse(value) if self.says("JSON", column) else value
        if isinstance(value, (bytes, bytearray)):
            what = "blobs" if isinstance(value, bytes) else "texts that are not UTF-8"
            assert self.says(f"{what} to base64", column)
            return base64.b64encode(value).decode()
        return number(repr(value).replace("inf", "9e999"))

    def documents(self, db: sqlite3.Connection, table: str) -> list[dict[str, Any]]:
        key = self.ids[table]
        query = db.execute({"(rowid)": "SELECT rowid AS id, * FROM {}",
                            "(key order)": "SELECT row_number() OVER (), * FROM (SELECT * FROM {} ORDER BY 1)",
                            }.get(key, "SELECT * FROM {}").format(table))
        names = [description[0] for description in query.description]
        return [{"id" if i == 0 else name: self.convert(name, value) for i, (name, value) in enumerate(zip(names, row))}
                for row in query]


def check_evidence(plan: Plan, documents: list[dict[str, Any]]) -> None:
    for column in plan.times.keys() & (documents[0].keys() if documents else set()):
        times = [document[column] for document in documents if document[column] is not None]
        earliest, latest, stored = plan.times[column][1:]
        if not times:
            assert [earliest, latest, stored] == ["-"] * 3
            continue
        assert [earliest, latest] == [time[:16].replace("T", " ") for time in (min(times), max(times))]
        value = stored if stored[4:5] == "-" else json.loads(stored)
        assert plan.convert_time(column, value)[:16] == max(times)[:16]


@pytest.mark.parametrize("seed", range(FIRST_SEED, LAST_SEED + 1))
def test_values_arrive_as_the_plan_says(make_cluster: Maker, tmp_path: Path, seed: int) -> None:
    print(f"seed {seed}")
    draw = random.Random(seed)
    move = Move(make_cluster(1, ["--expect=1", "--storage=memory"]).start().wait_leader(), tmp_path)
    make_database(draw, move.file)
    options = f"--timezone={draw.choice(ZONES)}"
    options = move.answer(options, choice=draw.choice([0, -1]))
    options += "".join(f" {option}" for option in advised_options(move.paste(f"{options} --dry-run"))
                       if draw.random() < 0.5 and ("=" not in option or option.partition("=")[2] not in options))
    options = move.answer(options)
    text = move.paste(options)
    print(options, text, sep="\n")

    plan = Plan(text)
    with closing(sqlite3.connect(move.file)) as db:
        db.text_factory = text_or_bytes
        for table in plan.ids:
            wanted = plan.documents(db, table)
            stored = parse(move.send("GET", f"{table}?limit=100").body)
            assert sorted(stored, key=lambda row: repr(row["id"])) == sorted(wanted, key=lambda row: repr(row["id"]))
            check_evidence(plan, wanted)
    assert "\n0 created" in "\n" + move.paste(options)
