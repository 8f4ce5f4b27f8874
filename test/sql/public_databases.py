#!/usr/bin/env python3
"""`coracle sql` answers questions on the sample databases Chinook and Sakila as PostgreSQL does.

    test/sql/public_databases.py build/release/coracle FOLDER

The folder has their SQLite files, as chinook.db.gz and sakila.db.gz. Method: `coracle import` takes each to a node of
its own, and this script copies its rows to PostgreSQL. Both answer questions.sql. Numbers must be exactly equal."""

import argparse
import gzip
import json
import re
import sqlite3
import subprocess
import sys
from contextlib import closing
from decimal import Decimal
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "bench"))
from measure import ClusterMaker, Failure, parser_of, run_benchmark, run_command  # noqa: E402
from postgres import find_postgres, running_postgres  # noqa: E402

TYPES = {"INT": "bigint", "NUMERIC|DECIMAL": "numeric", "TIME": "timestamp", "": "text"}
CHOICE = re.compile(r"\{([^{}]*) \| ([^{}]*)\}")


def literal_of(value: object) -> str:
    return "NULL" if value is None else "'" + str(value).replace("'", "''") + "'"


def script_of(database: Path) -> str:
    """Returns the tables for PostgreSQL. As in an import, a single primary key is named id."""
    statements = []
    with closing(sqlite3.connect(database)) as db:
        for table, in db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall():
            columns = db.execute("SELECT name, type, pk FROM pragma_table_info(?)", [table]).fetchall()
            has_one_key = sum(key > 0 for _, _, key in columns) == 1
            definitions = [("id" if key and has_one_key else name) + " "
                           + next(own for pattern, own in TYPES.items() if re.search(pattern, type_))
                           for name, type_, key in columns]
            statements.append(f"CREATE TABLE {table} ({', '.join(definitions)});")
            rows = [f"({', '.join(map(literal_of, row))})" for row in db.execute(f"SELECT * FROM {table}")]
            if rows:
                statements.append(f"INSERT INTO {table} VALUES {', '.join(rows)};")
    return "\n".join(statements) + "ANALYZE;"


def questions_on(name: str) -> list[tuple[str, str]]:
    text = Path(__file__).with_name("questions.sql").read_text()
    return re.findall(rf"^-- {name}: (.*)\n([^;]*);", text, flags=re.M)


def rows_of(command: list[Any], statement: str, **settings: Any) -> list[list[Any]]:
    done = subprocess.run(command, input=statement, capture_output=True, encoding="utf-8", check=False, **settings)
    if done.returncode != 0:
        raise Failure(f"{statement[:500]}\n{done.stderr}")
    return [list(json.loads(line, parse_float=Decimal).values()) for line in done.stdout.splitlines()]


def compare(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    psql = [find_postgres() / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1"]
    results = []
    for name in "chinook", "sakila":
        database = make_cluster.folder / f"{name}.db"
        database.write_bytes(gzip.decompress((options.folder / f"{name}.db.gz").read_bytes()))
        node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
        run_command(node, "import", database, "--timezone=UTC", "--yes")
        with running_postgres(locale="C.UTF-8") as server:
            account = {f"PG{key.upper()}": str(value) for key, value in server.connection.items()}
            rows_of(psql, script_of(database), env=account)
            for title, statement in questions_on(name):
                for_postgres = CHOICE.sub(r"\2", statement)
                expected = rows_of(psql, f"SELECT row_to_json(r) FROM ({for_postgres}) r", env=account)
                found = rows_of([options.binary, "sql", "--node", node.address], CHOICE.sub(r"\1", statement))
                results.append(found == expected != [])
                print(f"{'equal' if results[-1] else 'DIFFERENT':10}{len(found):6} rows  {name}: {title}")
                for ours, theirs in [pair for pair in zip(found, expected) if pair[0] != pair[1]][:3]:
                    print(f"    {ours} in place of {theirs}")
    print(f"{sum(results)} of {len(results)} answers are equal.")
    if not all(results):
        raise Failure("some answers differ, or are empty")


if __name__ == "__main__":
    parser = parser_of(__doc__)
    parser.add_argument("folder", type=Path)
    run_benchmark(compare, parser.parse_args())
