#!/usr/bin/env python3
"""The time and memory of `coracle import` for a SQLite database, against the same documents as NDJSON.

    python3 -B test/bench/sqlite.py BUILD/coracle [--rows 1000000] [--rounds 3] [--before OLD/coracle]

Each import gets a new node. The NDJSON goes into the same table, which is declared beforehand. --before compares an
idle node's memory with that of another program."""

import argparse
import sqlite3
import time
from contextlib import closing
from pathlib import Path
from statistics import median

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark, run_command

SCHEMA = "/v1/collections/orders/schema/current"
TABLE = """CREATE TABLE orders (id integer PRIMARY KEY, customer integer NOT NULL, note text, price real NOT NULL,
                                paid boolean NOT NULL DEFAULT 0, created datetime NOT NULL)"""
ROWS = """WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT ?)
          INSERT INTO orders SELECT n, n * 7919 % 50000, 'Leave it at door number ' || n, n % 9973 / 100.0, n % 2,
                                    datetime(1700000000 + 61 * n, 'unixepoch') FROM c"""
LINES = """SELECT json_object('id', id, 'customer', customer, 'note', note, 'price', price,
                              'paid', json(iif(paid, 'true', 'false')),
                              'created', replace(created, ' ', 'T') || '.000Z') FROM orders"""


def write_files(database: Path, ndjson: Path, rows: int) -> None:
    with closing(sqlite3.connect(database)) as db, db, ndjson.open("w") as lines:
        db.execute(TABLE).execute(ROWS, [rows])
        lines.writelines(line + "\n" for line, in db.execute(LINES))


def measure_imports(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    database, ndjson = make_cluster.folder / "shop.db", make_cluster.folder / "orders.ndjson"
    write_files(database, ndjson, options.rows)
    seconds: dict[Path, list[float]] = {database: [], ndjson: []}
    schema = None
    for file in in_turns([database, ndjson], options.rounds):
        cluster = make_cluster(1, ["--expect", "1"]).start()
        node = cluster.wait_leader()
        if file == ndjson:
            ask(node, "PUT", SCHEMA + "?table=true", schema)
        words = ["import", file] + (["--timezone=UTC"] if file == database else [])
        begin = time.monotonic()
        usage = run_command(node, *words)
        seconds[file].append(time.monotonic() - begin)
        print(f"{file.name:14}{seconds[file][-1]:6.2f} s; command{usage}; node{node.processor_s():6.2f} s of CPU")
        if ask(node, "GET", "/v1/collections")[0]["count"] != options.rows:
            raise Failure("rows are missing")
        if schema is None:
            schema = ask(node, "GET", SCHEMA)
            print(f"{'  repeated':24}command{run_command(node, *words)}")
        make_cluster.end(cluster)
    print(f"The database takes {median(seconds[database]) / median(seconds[ndjson]):.2f} times as long as its NDJSON.")


def measure_idle_node(make_cluster: ClusterMaker, binary: str) -> None:
    cluster = make_cluster(1, ["--expect", "1"])
    cluster.nodes[0].binary = binary
    node = cluster.start().wait_leader()
    if "libsqlite3" in Path(f"/proc/{node.pid}/maps").read_text():
        raise Failure("the node has loaded libsqlite3")
    resident, own = (node.memory_bytes(field) // 1024 for field in ("VmRSS", "RssAnon"))
    print(f"An idle node of {binary}: {resident:,} KiB, of which {own:,} are not from files")
    make_cluster.end(cluster)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    measure_imports(make_cluster, options)
    for binary in filter(None, [make_cluster.binary, options.before]):
        measure_idle_node(make_cluster, binary)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=1_000_000, rounds=3, before="").parse_args())
