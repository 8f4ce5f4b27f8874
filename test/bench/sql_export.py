#!/usr/bin/env python3
"""The time and memory of `coracle export --format sqlite`, against a backup and its import by the program sqlite3.

    python3 -B test/bench/sql_export.py BUILD/coracle [--rows 1000000] [--rounds 3] [--collections 10000]

The rows are a serial table with a reference and its index. sqlite3 reads the backup's lines into a temporary table, and
takes them apart with its JSON operators. It fills the same tables as the export, and writes no journal either.
Then `coracle sql` answers three questions, against the export of their tables and the same query by sqlite3.

The second part exports that many collections and a tenth of them, in both formats: a node's plain collections, and a
backup's serial tables with an index each. It compares the command's processor time. --rows 0 skips the first part."""

import argparse
import json
import resource
import sqlite3
import time
from contextlib import closing
from pathlib import Path
from statistics import median

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark, run_command, run_measured
from node import Node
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
QUESTIONS = {  # their tables, and the statement
    "totals": ("orders", "SELECT strftime('%Y-%m', created), sum(price * customer), avg(price) FROM orders GROUP BY 1"),
    "subquery": ("customers,orders",
                 "SELECT max((SELECT sum(price) FROM orders WHERE customer = c.id)) FROM customers c"),
    "window": ("orders", "SELECT *, sum(price) OVER (ORDER BY created) AS s FROM orders ORDER BY s DESC LIMIT 10"),
}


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


def measure_rows(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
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
    measure_questions(node, exported, options.rounds)


def measure_questions(node: Node, file: Path, rounds: int) -> None:
    for name, (tables, statement) in QUESTIONS.items():
        seconds: dict[str, list[float]] = {"sql": [], "export": []}
        for way in in_turns(list(seconds), rounds):
            if way == "sql":
                used = processor_seconds(node.binary, "sql", statement, "--node", node.address)
            else:
                used = processor_seconds(node.binary, "export", "--tables", tables, "--file", file, "--overwrite",
                                         "--node", node.address) + processor_seconds("sqlite3", file, statement)
            seconds[way].append(used)
        ours, theirs = median(seconds["sql"]), median(seconds["export"])
        print(f"{name:12}coracle sql takes {ours:.2f} s of CPU, and the export with the query {theirs:.2f} s: "
              f"{ours / theirs:.2f} times as long")


def write_backup(file: Path, collections_n: int, has_tables: bool) -> None:
    schema = json.dumps({"properties": {"id": {"type": "integer", "x-serial": True}, "name": {"type": "string"}}})
    declarations = [{"strict": True, "table": True, "extended": "serial", "schema": schema}, {"index": "name"}]
    documents = [{"document": {"id": n, "name": f"boat {n}"}} for n in (1, 2, 3)]
    lines = [{"collection": f"c{n:06}"} | line for n in range(collections_n)
             for line in (declarations if has_tables else []) + documents]
    end = {"end": True, "documents": len(documents) * collections_n}
    file.write_text("".join(json.dumps(line, separators=(",", ":")) + "\n"
                            for line in [{"coracle_backup": 10}, *lines, end]))


def processor_seconds(*words: object) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    run_measured(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measure_collections(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    counts = [options.collections // 10, options.collections]
    sources: dict[tuple[str, int], list[object]] = {}
    for count in counts:
        plain, tables = (make_cluster.folder / f"{name}{count}.backup" for name in ("plain", "tables"))
        write_backup(plain, count, has_tables=False)
        write_backup(tables, count, has_tables=True)
        node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
        run_command(node, "restore", plain)
        sources["collections", count] = ["--node", node.address]
        sources["tables", count] = ["--from", tables]

    export = [options.binary, "export", "--file", make_cluster.folder / "many", "--overwrite"]
    for format_ in "sqlite", "postgresql":
        for kind in "collections", "tables":
            seconds: dict[int, list[float]] = {count: [] for count in counts}
            for count in in_turns(counts, options.rounds):
                seconds[count].append(processor_seconds(*export, "--format", format_, *sources[kind, count]))
            few, many = (median(seconds[count]) for count in counts)
            print(f"{format_:12}{counts[0]:,} {kind} take {few:.3f} s of CPU, and {counts[1]:,} take {many:.3f} s: "
                  f"{many / few:.1f} times as long")


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    if options.rows > 0:
        measure_rows(make_cluster, options)
    measure_collections(make_cluster, options)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=1_000_000, rounds=3, collections=10_000).parse_args())
