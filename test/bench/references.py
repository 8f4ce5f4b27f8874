#!/usr/bin/env python3
"""Writes with references, beside PostgreSQL with the same foreign keys and indexes.

Cards refer to one of 1,000 lists and one of 1,000 users. One node stands beside one PostgreSQL server, and both sync
each commit. The contestants take turns, and a figure is the median of the rounds. Processor time is the server's.

- Inserts come from 64 connections of wrk or pgbench, whose statements are prepared. Both servers number the cards.
- A cascade deletes a list with 1,000 cards, on an open connection, among the cards of the import.
- The rows "no references" have the same table and indexes. With `--older PROGRAM`, plain documents are also posted to
  an older release, and to this program while other collections have references.
- A delete in parts runs on a new node, which has one list with so many cards.

`--only` is a regular expression for the table's rows."""

import argparse
import json
import os
import re
import statistics
import subprocess
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from load_clients import wrk
from measure import ClusterMaker, Failure, import_documents, in_turns, parser_of, run_benchmark
from postgres import Postgres, find_postgres, running_postgres

from node import Node
from related import Database

PARENTS = 1000
CONNECTIONS = 64
EXPECTED_POSTGRES_RATE = 15_000  # only sets the length of a run
CASCADED = 1000
CASCADES = range(PARENTS + 1, PARENTS + 11)  # the lists that a round deletes
INTEGER = {"type": "integer"}
FIELDS = {"id": INTEGER | {"x-serial": True}, "list": INTEGER, "owner": INTEGER, "title": {"type": "string"}}
TABLES = f"""
    CREATE TABLE lists (id int PRIMARY KEY); INSERT INTO lists SELECT generate_series(1, {PARENTS});
    CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users SELECT generate_series(1, {PARENTS});
    CREATE TABLE cards (id serial PRIMARY KEY, list int REFERENCES lists ON DELETE CASCADE,
                        owner int REFERENCES users ON DELETE CASCADE, title text);
    CREATE INDEX ON cards (list); CREATE INDEX ON cards (owner); ANALYZE lists, users"""
INSERT = "INSERT INTO cards (list, owner, title)"

Cost = tuple[float, float]  # the seconds and the processor seconds of one operation


def processor_s(pid: int) -> float:
    """Counts a process with its threads, and its running and ended children."""
    try:
        ended = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]))
        threads = sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    except (FileNotFoundError, ProcessLookupError):
        return 0
    children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, check=False).stdout.split()
    return ended / os.sysconf("SC_CLK_TCK") + threads / 1e9 + sum(processor_s(int(child)) for child in children)


def cost_of(pid: int, work: Callable[[], object], operations: int) -> Cost:
    used, began = processor_s(pid), time.perf_counter()
    work()
    return (time.perf_counter() - began) / operations, (processor_s(pid) - used) / operations


def card(number: int, list_id: int) -> dict[str, object]:
    return {"list": list_id, "owner": number * 7 % PARENTS + 1, "title": "Buy new oars"}


class CoracleSide:
    def __init__(self, node: Node, folder: Path) -> None:
        self.node, self.folder, self.db = node, folder, Database(node)

    def declare(self) -> None:
        for table in ("cards", "loose"):
            self.db.put(f"{table}/schema/current?table=true", {"properties": FIELDS})
        for field, parents in (("list", "lists"), ("owner", "users")):
            self.db.load(parents, ({"id": n + 1} for n in range(PARENTS)))
            self.db.refer("cards", field, parents)
            self.db.put(f"loose/indexes/{field}")

    def insert(self, collection: str, seconds: float) -> Cost:
        self.db.delete(f"{collection}?drop=true")
        parent = f"math.random({PARENTS})"
        body = f"""string.format('{{"list":%d,"owner":%d,"title":"Buy new oars"}}', {parent}, {parent})"""
        request = f'"POST", "/v1/collections/{collection}", {{["Content-Type"] = "application/json"}}, {body}'
        used = processor_s(self.node.pid)
        load = wrk(self.folder, self.node.port, request, 1, CONNECTIONS, seconds)
        return 1 / load.rate, (processor_s(self.node.pid) - used) / load.requests

    def import_cards(self, collection: str, file: Path, cards: int) -> Cost:
        self.db.delete(f"{collection}?drop=true")
        return cost_of(self.node.pid, lambda: import_documents(self.node, file, collection), cards)

    def add_list(self, list_id: int, cards: int) -> None:
        self.db.put(f"lists/{list_id}", {})
        self.db.load("cards", (card(n, list_id) for n in range(cards)))

    def delete(self, paths: list[str]) -> None:
        with self.node.connect() as connection:
            for path in paths:
                if (answer := connection.request("DELETE", f"/v1/collections/{path}")).status >= 300:
                    raise Failure(str(answer))

    def cascade(self) -> Cost:
        for list_id in CASCADES:
            self.add_list(list_id, CASCADED)
        return cost_of(self.node.pid, partial(self.delete, [f"lists/{n}" for n in CASCADES]), len(CASCADES))


class PostgresSide:
    def __init__(self, server: Postgres, folder: Path) -> None:
        self.pid, self.folder, self.programs = server.pid, folder, find_postgres()
        self.variables = {f"PG{name.upper()}": str(value) for name, value in server.connection.items()}
        self.psql = subprocess.Popen(
            [self.programs / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=self.variables,
        )

    def run(self, statements: str) -> None:
        """Each statement is a transaction of its own."""
        print(f"{statements}; SELECT 'done';", file=self.psql.stdin, flush=True)
        if self.psql.stdout.readline() != "done\n":
            raise Failure("psql has failed")

    def run_pgbench(self, inserts_each: int) -> tuple[float, float]:
        """Returns the rate, and all processor time."""
        script = self.folder / "insert.sql"
        choices = "".join(f"\\set {name} random(1, {PARENTS})\n" for name in ("list", "owner"))
        script.write_text(f"{choices}{INSERT} VALUES (:list, :owner, 'Buy new oars') RETURNING *;\n")
        command = [self.programs / "pgbench", "-n", "-Mprepared", f"-c{CONNECTIONS}", f"-t{inserts_each}", "-f", script]
        used = processor_s(self.pid)
        output = subprocess.check_output(command, text=True, env=self.variables)
        return float(re.findall(r"tps = ([\d.]+)", output)[0]), processor_s(self.pid) - used

    def insert(self, seconds: int) -> Cost:
        """A run of one insert for each connection measures the cost of connecting, which does not count."""
        inserts_each = seconds * EXPECTED_POSTGRES_RATE // CONNECTIONS
        self.run("TRUNCATE cards")
        _, connecting = self.run_pgbench(1)
        rate, used = self.run_pgbench(1 + inserts_each)
        return 1 / rate, (used - connecting) / (inserts_each * CONNECTIONS)

    def add_cards(self, list_id: object, cards: int) -> None:
        self.run(f"{INSERT} SELECT {list_id}, n * 7 % {PARENTS} + 1, 'Buy new oars' FROM generate_series(1, {cards}) n")

    def cascade(self, ending: str = "") -> Cost:
        for list_id in CASCADES:
            self.run(f"INSERT INTO lists VALUES ({list_id})")
            self.add_cards(list_id, CASCADED)
        self.run("VACUUM ANALYZE cards")
        deletes = "".join(f"DELETE FROM lists WHERE id = {n};" for n in CASCADES)
        return cost_of(self.pid, partial(self.run, deletes + ending), len(CASCADES))


def compare(title: str, contestants: dict[str, Callable[[], Cost]], options: argparse.Namespace) -> None:
    if not re.search(options.only, title):
        return
    costs: dict[str, list[Cost]] = {name: [] for name in contestants}
    for name in in_turns(list(contestants), options.rounds):
        costs[name].append(contestants[name]())
    for name, measured in costs.items():
        seconds, processor = map(statistics.median, zip(*measured))
        print(f"| {title + ': ' + name:50} | {1 / seconds:9,.0f} | {processor * 1e6:9,.1f} |", flush=True)


def start_node(make_cluster: ClusterMaker, binary: str) -> CoracleSide:
    cluster = make_cluster(1)
    cluster.nodes[0].binary = binary
    return CoracleSide(cluster.start().wait_formed()[0], make_cluster.folder)


def delete_in_parts(ours: CoracleSide, cards: int) -> None:
    ours.declare()
    ours.add_list(1, cards)
    Path(f"/proc/{ours.node.pid}/clear_refs").write_text("5")  # resets the peak
    before = ours.node.memory_bytes()
    seconds, processor = cost_of(ours.node.pid, partial(ours.delete, ["lists?id:eq=1&limit=all&atomic=false"]), 1)
    mebibytes = (ours.node.memory_bytes("VmHWM") - before) / 2**20
    print(f"{cards:,} cards in parts: {seconds:.3f} s, {processor:.3f} s of CPU, {mebibytes:.1f} MiB more memory")


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    ours, seconds = start_node(make_cluster, options.binary), options.seconds
    ours.declare()
    file = make_cluster.folder / "cards.ndjson"
    file.write_text("".join(json.dumps(card(n, n % PARENTS + 1)) + "\n" for n in range(options.cards)))
    tables = {"Coracle": "cards", "no references": "loose"}
    print(f"| {'':50} |  a second | µs of CPU |\n|---|--:|--:|")
    with running_postgres() as server:
        theirs = PostgresSide(server, make_cluster.folder)
        with theirs.psql:
            theirs.run(TABLES)
            inserts = {name: partial(ours.insert, table, seconds) for name, table in tables.items()}
            compare("inserts", inserts | {"PostgreSQL": partial(theirs.insert, seconds)}, options)
            imports = {name: partial(ours.import_cards, table, file, options.cards) for name, table in tables.items()}
            compare("imported cards", imports, options)
            ours.import_cards("cards", file, options.cards)
            theirs.run("TRUNCATE cards")
            theirs.add_cards(f"n % {PARENTS} + 1", options.cards)
            cascades = {"Coracle": ours.cascade, "PostgreSQL": theirs.cascade}
            cascades["PostgreSQL, with its VACUUM"] = partial(theirs.cascade, "VACUUM cards")
            compare("cascades of 1,000", cascades, options)
    if options.older:
        sides = {"Coracle": start_node(make_cluster, options.binary), "older": start_node(make_cluster, options.older)}
        sides["Coracle"].declare()
        posts = {name: partial(side.insert, "plain", seconds) for name, side in sides.items()}
        compare("plain documents", posts, options)
    print()
    for cards in (options.cards // 10, options.cards):
        delete_in_parts(start_node(make_cluster, options.binary), cards)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=5, seconds=2, cards=100_000, only="", older="").parse_args())
