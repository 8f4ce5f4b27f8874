#!/usr/bin/env python3
"""`coracle import` against an older release, and its --prune against PostgreSQL's MERGE.

    python3 -B test/bench/files.py BUILD/coracle [--rows 100000] [--rounds 3] [--beside VERSION|COMMIT|PROGRAM]

Each program has its own node, and they import each file in turns. The table has the medians: the time, the processor
time of command and node together, and the command's peak memory. For the sync, psql copies the same CSV file into a
temporary table, and merges that. A tenth of its rows is new, a tenth has changed, and a tenth of the table is
dropped."""

import argparse
import json
import os
import random
import statistics
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark
from postgres import find_postgres, running_postgres

from import_by import Cost, run_import
from node import Node
from previous import old_program
from releases import LAST_RELEASE
from sync import processor_s

Row = dict[str, Any]
FIELDS = {"id": {"type": "integer", "x-serial": True}, "sku": {"type": "string"}, "name": {"type": "string"},
          "price": {"type": "integer", "minimum": 0}, "part_of": {"type": ["integer", "null"]}}
BY_KEY = ["--by=sku", "--existing=merge"]
TABLE = "CREATE TABLE items (id bigserial PRIMARY KEY, sku text UNIQUE, name text, price int, part_of int)"
MERGE = """MERGE INTO items i
    USING (SELECT coalesce(feed.sku, old.sku) AS sku, feed.name, feed.price, feed.sku IS NULL AS is_lacking
           FROM feed FULL JOIN items old ON old.sku = feed.sku) f ON i.sku = f.sku
    WHEN MATCHED AND f.is_lacking THEN DELETE
    WHEN MATCHED AND (i.name, i.price) IS DISTINCT FROM (f.name, f.price) THEN UPDATE SET name = f.name, price = f.price
    WHEN NOT MATCHED THEN INSERT (sku, name, price) VALUES (f.sku, f.name, f.price)"""


class Case(NamedTuple):
    title: str
    file: str
    rows: list[Row]
    options: list[str]
    stored: list[Row] = []
    declarations: int = 0  # 1 is a table, 2 adds a unique key, and 3 a reference to the table itself
    status: int = 0


def write(path: Path, rows: list[Row]) -> Path:
    if path.suffix == ".csv":
        path.write_text("".join(",".join(map(str, cells)) + "\n" for cells in [rows[0], *map(dict.values, rows)]))
    else:
        path.write_text("".join(json.dumps(row) + "\n" for row in rows))
    return path


def products(count: int) -> list[Row]:
    return [{"sku": f"SKU-{n * 7919 % count:07}", "name": f"Product number {n}", "price": n % 500}
            for n in range(count)]


def cases(count: int) -> list[Case]:
    dice, keyed = random.Random(1), products(count)
    plain = [{"id": n, **row} for n, row in enumerate(keyed, 1)]
    changed = [row | {"price": 1000} for row in plain]
    tree = dice.sample([row | {"part_of": dice.randrange(1, row["id"] + 1)} for row in plain], count)
    faulty = [row | {"price": -1} if row["id"] % 10 == 0 else row for row in plain]
    return [
        Case("ten rows", "rows.ndjson", plain[:10], []),
        Case("new documents", "rows.ndjson", plain, []),
        Case("from a pipe", "-", plain, []),
        Case("CSV, generated ids", "rows.csv", keyed, ["--new-ids"]),
        Case("CSV into a serial table", "rows.csv", keyed, [], declarations=2),
        Case("the same file again", "rows.ndjson", plain, [], plain),
        Case("replace", "rows.ndjson", changed, ["--existing=replace"], plain),
        Case("merge", "rows.ndjson", changed, ["--existing=merge"], plain),
        Case("CSV by a key", "rows.csv", [row | {"price": 1000} for row in keyed], BY_KEY, plain, 2),
        Case("dry run by a key", "rows.csv", keyed, [*BY_KEY, "--dry-run"], plain, 2),
        Case("a tenth rejected", "rows.ndjson", faulty, [], declarations=1, status=1),
        Case("a tree in random order", "rows.ndjson", tree, [], declarations=3),
    ]


def prepare(node: Node, name: str, folder: Path, case: Case) -> None:
    path = f"/v1/collections/{name}"
    steps = [(f"{path}/schema/current?table=true", {"properties": FIELDS}), (f"{path}/indexes/sku?unique=true", None),
             (f"{path}/references/part_of?to={name}", None)]
    for target, body in steps[:case.declarations]:
        ask(node, "PUT", target, body)
    if case.stored:
        run_import(node, [write(folder / "stored.ndjson", case.stored), f"--collection={name}"])


def print_row(title: str, costs: list[list[Cost]]) -> None:
    new, old = ([statistics.median(values) for values in zip(*runs)] for runs in costs)
    cells = [f"{new[i] * 1000:.0f} / {old[i] * 1000:.0f} = {new[i] / old[i]:.2f}" for i in (0, 1)]
    print(f"| {title:24} | {cells[0]:20} | {cells[1]:20} | {new[2] / 2**20:.0f} / {old[2] / 2**20:.0f} |", flush=True)


def compare_releases(start: Callable[[str], Node], programs: list[str], folder: Path, options: Any) -> None:
    for case in cases(options.rows):
        file = write(folder / case.file.replace("-", "piped.ndjson"), case.rows)
        nodes, costs = [start(program) for program in programs], [list[Cost]() for _ in programs]
        for turn, side in enumerate(in_turns([0, 1], options.rounds)):
            prepare(nodes[side], f"items{turn}", folder, case)
            words = [case.file if case.file == "-" else file, f"--collection=items{turn}", *case.options]
            costs[side].append(run_import(nodes[side], words, case.status, file if case.file == "-" else None))
        print_row(case.title, costs)
        for node in nodes:
            node.stop()


def compare_sync(node: Node, folder: Path, options: Any) -> None:
    count = options.rows
    everything = products(count + count // 10)
    stored, feed = everything[:count], [row | {"price": 1000} if n % 10 == 0 else row
                                        for n, row in enumerate(everything[count // 10:])]
    old_file, new_file = write(folder / "old.csv", stored), write(folder / "new.csv", feed)
    costs: list[list[Cost]] = [[], []]
    with running_postgres() as postgres:
        account = os.environ | {f"PG{name.upper()}": str(value) for name, value in postgres.connection.items()}
        command = [find_postgres() / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1"]

        def psql(preparation: str, script: str) -> Cost:
            """One session does both, since the time of a process that has ended no longer counts."""
            marks, pipe = [], subprocess.PIPE
            with subprocess.Popen(command, env=account, stdin=pipe, stdout=pipe, text=True) as run:
                assert run.stdin and run.stdout
                for commands in (preparation, script):
                    print(f"{commands};\n\\echo done", file=run.stdin, flush=True)
                    if run.stdout.readline() != "done\n":
                        raise Failure("psql has failed")
                    marks.append((time.monotonic(), processor_s(postgres.pid) + processor_s(run.pid)))
            return Cost(marks[1][0] - marks[0][0], marks[1][1] - marks[0][1], 0)

        for turn, side in enumerate(in_turns([0, 1], options.rounds)):
            if side == 0:
                prepare(node, f"items{turn}", folder, Case("", "", [], [], stored, 2))
                costs[0].append(run_import(node, [new_file, f"--collection=items{turn}", *BY_KEY, "--prune"]))
                if int(node.get(f"/v1/collections/items{turn}?limit=1").header("x-total-count")) != len(feed):
                    raise Failure("the sync has missed rows")
                continue
            costs[1].append(psql(f"SET client_min_messages = warning; DROP TABLE IF EXISTS items; {TABLE};\n"
                                 f"\\copy items (sku, name, price) FROM '{old_file}' CSV HEADER\nVACUUM ANALYZE items",
                                 "CREATE TEMPORARY TABLE feed (sku text, name text, price int);\n"
                                 f"\\copy feed FROM '{new_file}' CSV HEADER\nANALYZE feed; {MERGE}"))
    print_row("sync / PostgreSQL", costs)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    def start(program: str) -> Node:
        make_cluster.binary = program
        node: Node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
        return node

    print(f"{options.rows} rows. Milliseconds and MiB: this program / the older one.\n")
    print("| import                   | time                 | processor time       | memory |\n|---|---|---|---|")
    compare_releases(start, [options.binary, old_program(options)], make_cluster.folder, options)
    compare_sync(start(options.binary), make_cluster.folder, options)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=100_000, rounds=3, beside=LAST_RELEASE.version).parse_args())
