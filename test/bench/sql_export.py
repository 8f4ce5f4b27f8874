#!/usr/bin/env python3
"""The time and memory of `coracle export --format sqlite`, against a backup and its import by the program sqlite3.

    python3 -B test/bench/sql_export.py BUILD/coracle [--rows 1000000] [--rounds 3]

The rows are a serial table with a reference and its index. sqlite3 reads the backup's lines into a temporary table, and
takes them apart with its JSON operators. It fills the same tables as the export, and writes no journal either."""

import argparse
import sqlite3
import time
from contextlib import closing
from pathlib import Path
from statistics import median

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark, run_command, run_measured
from sqlite import ROWS, TABLE

CUSTOMERS = """CREATE TABLE customers (id integer PRIMARY KEY);
               WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c LIMIT 50000)
               INSERT INTO customers SELECT n FROM c"""
IMPORT = r"""PRAGMA journal_mode = OFF;
{tables}
CREATE TEMP TABLE lines (line TEXT);
.mode ascii
.separator "\037" "\n"
.import {backup} lines
INSERT INTO customers SELECT line->>'$.document.id' FROM lines WHERE line GLOB '{{"collection":"customers","doc*';
INSERT INTO orders SELECT {fields} FROM lines WHERE line GLOB '{{"collection":"orders","doc*';
{indexes}
"""


def script_like(exported: Path, backup: Path) -> str:
    with closing(sqlite3.connect(exported)) as db:
        schema = db.execute("SELECT type, sql || ';' FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'").fetchall()
        columns = db.execute("SELECT name FROM pragma_table_info('orders')").fetchall()
    return IMPORT.format(tables="\n".join(sql for kind, sql in schema if kind == "table"), backup=backup,
                         indexes="\n".join(sql for kind, sql in schema if kind == "index"),
                         fields=", ".join(f"line->>'$.document.{name}'" for name, in columns))


def totals_of(file: Path) -> tuple:
    with closing(sqlite3.connect(file)) as db:
        return db.execute("SELECT count(*), sum(customer), sum(length(note)), max(created) FROM orders").fetchone()


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    source, exported, copied, backup, script = (
        make_cluster.folder / name for name in ("source.db", "exported.db", "copied.db", "backup", "import.sql"))
    with closing(sqlite3.connect(source)) as db, db:
        db.executescript(CUSTOMERS).execute(TABLE).execute(ROWS, [options.rows])
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    run_command(node, "import", source, "--timezone=UTC")
    ask(node, "PUT", "/v1/collections/orders/references/customer?to=customers")

    seconds: dict[str, list[float]] = {"export": [], "sqlite3": []}
    for way in in_turns(list(seconds), options.rounds):
        for file in [exported] if way == "export" else [backup, copied]:
            file.unlink(missing_ok=True)
        begin = time.monotonic()
        if way == "export":
            usage = run_command(node, "export", "--file", exported)
        else:
            script.write_text(script_like(exported, backup))
            usage = run_command(node, "backup", backup) + " and" + run_measured(
                "sqlite3", "-bail", copied, f".read {script}")
        seconds[way].append(time.monotonic() - begin)
        print(f"{way:12}{seconds[way][-1]:6.2f} s;{usage}")
    if totals_of(exported) != totals_of(copied) or totals_of(exported)[0] != options.rows:
        raise Failure("the two databases differ")
    print(f"{'postgresql':21}{run_command(node, 'export', '--format=postgresql', '--file', script, '--overwrite')}")
    ratio = median(seconds["export"]) / median(seconds["sqlite3"])
    print(f"The export takes {ratio:.2f} times as long as the backup and its import by sqlite3.")


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=1_000_000, rounds=3).parse_args())
