#!/usr/bin/env python3
"""A sync of a product feed by its unique key: the clients' addAll() beside PostgreSQL's batched ON CONFLICT.

    python3 -B test/bench/sync.py BUILD/coracle [--rows 50000] [--rounds 5]

Both servers have a table with serial ids, a unique `sku`, and four further columns, and both sync each commit.
PostgreSQL gets 1,000 rows in each prepared statement, as arrays for unnest(), and skips equal rows. Each round loads
the feed into an empty table, syncs it with all prices changed, and syncs it again unchanged.

The table has the medians of the rounds: the time, and the processor time of server and client together. JavaScript
uses the npm package postgres. Python uses psycopg 3, and is left out without it."""

import argparse
import contextlib
import importlib
import importlib.util
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark
from postgres import Postgres, running_postgres

from node import Node
from process import die_with_parent

sys.path.append(str(Path(__file__).resolve().parents[2] / "sdk/python"))

from coracle import Coracle  # noqa: E402

BATCH_ROWS = 1000
COLUMNS = {"sku": "string", "name": "string", "price": "integer", "stock": "integer", "active": "boolean"}
SCHEMA = {"properties": {"id": {"type": "integer", "x-serial": True}} | {k: {"type": v} for k, v in COLUMNS.items()}}
CREATE = """DROP TABLE IF EXISTS products; CREATE TABLE products
    (id bigserial PRIMARY KEY, sku text UNIQUE, name text, price int, stock int, active boolean)"""
UPSERT = """INSERT INTO products AS p (sku, name, price, stock, active)
    SELECT * FROM unnest({}::text[], {}::text[], {}::int[], {}::int[], {}::boolean[])
    ON CONFLICT (sku) DO UPDATE
    SET (name, price, stock, active) = (excluded.name, excluded.price, excluded.stock, excluded.active)
    WHERE (p.name, p.price, p.stock, p.active)
      IS DISTINCT FROM (excluded.name, excluded.price, excluded.stock, excluded.active)"""
PRICES = {"new rows": 1, "all changed": 2, "unchanged": 2}

Row = dict[str, object]
# It takes the server and the price, syncs the feed, and returns the time and the client's processor time.
Sync = Callable[[str, int], tuple[float, float]]


def feed(rows: int, price: int) -> list[Row]:
    numbers = (n * 7919 % rows for n in range(rows))  # A feed is rarely sorted by its key.
    return [{"sku": f"SKU-{n:07}", "name": f"Product number {n}", "price": price, "stock": n % 100, "active": n % 9 > 0}
            for n in numbers]


def processor_s(pid: int) -> float:
    """Returns the time of a process, its threads and its children. One that has ended no longer counts."""
    total = 0.0
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            total += int((task / "schedstat").read_text().split()[0]) / 1e9
            total += sum(processor_s(int(child)) for child in (task / "children").read_text().split())
    return total


@contextlib.contextmanager
def in_python(node: Node, postgres: Postgres, rows: int) -> Iterator[Sync]:
    settings = {"dbname" if name == "database" else name: value for name, value in postgres.connection.items()}
    products = Coracle(node.url).collection("products")
    with importlib.import_module("psycopg").connect(autocommit=True, prepare_threshold=0, **settings) as connection:
        def sync(server: str, price: int) -> tuple[float, float]:
            if server == "PostgreSQL" and price == 1:
                connection.execute(CREATE, prepare=False)
            given = feed(rows, price)
            began, processor_began = time.monotonic(), time.process_time()
            if server == "Coracle":
                products.add_all(given, by="sku", existing="merge")
            for start in range(0, rows, BATCH_ROWS) if server == "PostgreSQL" else ():
                arrays = [[row[name] for row in given[start:start + BATCH_ROWS]] for name in COLUMNS]
                connection.execute(UPSERT.format(*["%b"] * len(COLUMNS)), arrays)
            return time.monotonic() - began, time.process_time() - processor_began

        yield sync


@contextlib.contextmanager
def in_javascript(node: Node, postgres: Postgres, rows: int) -> Iterator[Sync]:
    settings = {"url": node.url, "connection": postgres.connection, "create": CREATE, "batchRows": BATCH_ROWS,
                "upsert": UPSERT.format(*(f"${n + 1}" for n in range(len(COLUMNS)))), "feed": feed(rows, 0)}
    command = ["node", str(Path(__file__).with_name("sync.mjs"))]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as script:
        def sync(server: str, price: int) -> tuple[float, float]:
            assert script.stdout
            print(json.dumps([server, price]), file=script.stdin, flush=True)
            if not (line := script.stdout.readline()):
                raise Failure("see the messages above")
            seconds, client_s = json.loads(line)
            return seconds, client_s

        print(json.dumps(settings), file=script.stdin, flush=True)
        yield sync


def compare(language: str, sync: Sync, node: Node, postgres: Postgres, options: argparse.Namespace) -> None:
    pids = {"Coracle": node.pid, "PostgreSQL": postgres.pid}
    figures: dict[tuple[str, str], list[tuple[float, float, float]]] = {}
    for server in in_turns(list(pids), options.rounds):
        if server == "Coracle":
            node.request("DELETE", "/v1/collections/products?drop=true")
        for name, price in PRICES.items():
            revision = node.get("/v1/collections/products?limit=1").header("coracle-revision")
            before_s = processor_s(pids[server])
            seconds, client_s = sync(server, price)
            server_s = processor_s(pids[server]) - before_s
            figures.setdefault((name, server), []).append((seconds, server_s + client_s, server_s))

            stored = node.get(f"/v1/collections/products?price:eq={price}&limit=1")
            if server == "Coracle" and int(stored.header("x-total-count")) != options.rows:
                raise Failure(f"the sync has missed rows: {name}")
            if name == "unchanged" and stored.header("coracle-revision") != revision:
                raise Failure("an unchanged feed was written")

    for name in PRICES:
        ours, theirs = ([statistics.median(each) * 1000 for each in zip(*figures[name, server])] for server in pids)
        cells = [f"{mine:.0f} / {other:.0f} = {mine / other:.2f}" for mine, other in zip(ours, theirs)]
        print(f"| {language + ', ' + name:23} | {' | '.join(cell.ljust(18) for cell in cells)} |")


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    ask(node, "PUT", "/v1/collections/products/schema/current?table=true", SCHEMA)
    ask(node, "PUT", "/v1/collections/products/indexes/sku?unique=true")
    print(f"{options.rows} rows. Milliseconds: Coracle / PostgreSQL.\n")
    print("| sync                    | time               | processor time     | of the server      |")
    print("|---|---|---|---|")
    with running_postgres() as postgres:
        with in_javascript(node, postgres, options.rows) as sync:
            compare("JavaScript", sync, node, postgres, options)
        if importlib.util.find_spec("psycopg") is None:
            print("Python is left out, since psycopg is not installed.")
            return
        with in_python(node, postgres, options.rows) as sync:
            compare("Python", sync, node, postgres, options)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=50_000, rounds=5).parse_args())
