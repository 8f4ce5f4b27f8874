#!/usr/bin/env python3
"""What lists of orders cost with and without indexes, beside SQLite and, where it is installed, MongoDB.

    python3 test/bench/lists.py BUILD/coracle [--documents 1000000] [--only scans,writes]

Coracle is three nodes on this machine, MongoDB is one, and SQLite runs in this process. This program is the client of
all three. A list asks for 20 documents. Coracle also counts all matches, and the others do not. Contestants take turns
within a round, and a figure is the median of the rounds. The exit status is 1 if an index changes an answer, or if two
databases return different documents.

orders.py has the documents, the lists and the databases. This file has the parts of a run."""

import argparse
import itertools
import json
import math
import os
import random
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cached_property, partial
from pathlib import Path

from measure import DEADLINE_S, ClusterMaker, Failure, ask, compare_rates, in_turns, parser_of, run_benchmark, wait

import orders
from client import Answer, Connection
from load_clients import wrk
from orders import FIRST_PAGE, ORDERS, WORDS, Coracle, MongoDB, Query, SQLite
from report import table

FIELDS = ["user", "status", "created", "tags", "total"]
COMPOUNDS = ["status,created", "user,created"]
NO_MATCH = orders.equal("status", "none")
SKEWED_FIELDS = ["stage", "created"]  # of the filter and of the order
SKEWS = {"5% match, all old": "past", "0.1% match, all old": "held", "none match": "none", "95% match": "live"}
NODES = 3
SCANNERS = 4
LIST_VALUES_MAX = 10_000
CONNECTIONS = 64
TURN_S = 0.03  # a contestant repeats a list for so long in each round
SLOW_MS = 500  # a list that takes longer gets three rounds at most, and one in MongoDB or SQLite
IDLE_SHARE = 0.1  # of a processor; a server that uses less has finished its background work

Row = Sequence[str | float]
Calls = dict[str, Callable[[], object]]


def print_table(title: str, head: list[str], rows: list[Row]) -> None:
    """Prints a Markdown table. NaN stands for a contestant that is left out."""

    def cell(value: str | float) -> str:
        if isinstance(value, str):
            return value
        if math.isnan(value):
            return "-"
        return f"{value:,.0f}" if isinstance(value, int) or value >= 100 else f"{value:.3g}"

    print(f"\n{title}\n\n{table(head, [[cell(value) for value in row] for row in rows])}", flush=True)


def repeat_ms(call: Callable[[], object], seconds: float) -> list[float]:
    """Returns the time of each call. There is at least one."""
    times: list[float] = []
    end = time.perf_counter() + seconds
    while (begin := time.perf_counter()) < end or not times:
        call()
        times.append((time.perf_counter() - begin) * 1000)
    return times


@contextmanager
def scanning(coracle: Coracle) -> Iterator[None]:
    """Other clients scan the orders meanwhile, each one list after the other."""
    is_over = threading.Event()

    def scan() -> None:
        with Connection(coracle.leader.port, DEADLINE_S) as connection:
            while not is_over.is_set():
                if (answer := connection.request("GET", NO_MATCH.target)).status != 200:
                    raise Failure(f"a scan was refused: {answer}")

    with ThreadPoolExecutor(SCANNERS) as pool:
        scanners = [pool.submit(scan) for _ in range(SCANNERS)]
        try:
            time.sleep(TURN_S)  # until the scans have begun
            yield
        finally:
            is_over.set()
        for scanner in scanners:
            scanner.result()


class Run:
    """The servers of a run. Each part is a method that prints its table."""

    def __init__(self, maker: ClusterMaker, options: argparse.Namespace, stack: ExitStack) -> None:
        self.maker, self.options, self.documents = maker, options, options.documents
        self.lines = orders.write_orders(maker.folder / "orders", self.documents)
        self.coracles: list[Coracle] = []
        self.peers: dict[str, MongoDB | SQLite] = {}
        self.declared: set[tuple[object, str]] = set()
        self.memory_rows: dict[str, Row] = {}
        self.scanned: dict[str, Answer] = {}  # by target
        has_peers = any(part in PEER_INDEXES for part in options.only)
        # MongoDB needs the longest, so it loads and builds its indexes while the others load.
        with ThreadPoolExecutor() as pool:
            loads = []
            if has_peers and MongoDB.is_installed():
                self.peers["MongoDB"] = mongodb = MongoDB(maker.folder / "mongodb")
                stack.callback(mongodb.end)
                names = {name for part in options.only for name in PEER_INDEXES.get(part, [])}
                loads.append(pool.submit(mongodb.load, self.lines, sorted(names)))
            self.plain = self.start()  # a part that gives it an index removes it again
            if has_peers:
                self.peers["SQLite"] = SQLite(self.lines)
            for load in loads:
                load.result()
        os.sync()  # otherwise the kernel would write during a measurement
        size = self.lines.stat().st_size // self.documents - 1
        print("; ".join([f"{self.documents:,} orders of {size} bytes", *(p.version for p in self.peers.values())]))

    def start(self, lines: Path | None = None) -> Coracle:
        self.coracles.append(Coracle(self.maker, NODES, lines or self.lines))
        return self.coracles[-1]

    @cached_property
    def indexed(self) -> Coracle:
        """The cluster that keeps the indexes of earlier parts."""
        return self.start()

    @cached_property
    def small(self) -> Coracle:
        """A cluster with a tenth of the orders."""
        return self.start(lines=orders.write_orders(self.maker.folder / "few", self.documents // 10))

    def declare_and_weigh(self, name: str) -> None:
        """Adds an index to the indexed cluster. The leader's resident memory checks its own count."""
        leader = self.indexed.leader
        resident, begin_s = leader.memory_bytes(), leader.processor_s()
        self.indexed.declare([name])
        took_s, grown = leader.processor_s() - begin_s, leader.memory_bytes() - resident
        counted = next(index["memory_bytes"] for index in ask(leader, "GET", "/v1/indexes") if index["member"] == name)
        text_bytes = self.lines.stat().st_size - self.documents
        self.memory_rows[name] = [name, counted / self.documents, grown / self.documents, counted / text_bytes, took_s]

    def declare(self, names: list[str], *databases: Coracle | MongoDB | SQLite) -> None:
        """Makes those indexes that no earlier part has made."""

        def declare_missing(database: Coracle | MongoDB | SQLite) -> None:
            for name in (name for name in names if (database, name) not in self.declared):
                if database is self.indexed:
                    self.declare_and_weigh(name)
                else:
                    database.declare([name])
                self.declared.add((database, name))

        self.settle()
        with ThreadPoolExecutor() as pool:
            list(pool.map(declare_missing, databases))

    def keep_only(self, names: list[str]) -> None:
        """Gives the indexed cluster exactly these indexes."""
        others = {(owner, name) for owner, name in self.declared if owner is self.indexed and name not in names}
        self.indexed.remove([name for _, name in others])
        self.declared -= others
        self.declare(names, self.indexed)

    def settle(self) -> None:
        """Waits until no server is busy, such as with a snapshot or a checkpoint."""
        nodes = [node for coracle in self.coracles for node in coracle.cluster.nodes]
        nodes += [peer.server for peer in self.peers.values() if isinstance(peer, MongoDB)]

        def is_idle() -> bool:
            before = [node.processor_s() for node in nodes]
            time.sleep(0.1)
            return all(node.processor_s() - start < 0.1 * IDLE_SHARE for node, start in zip(nodes, before))

        wait("the servers are idle", is_idle)
        for coracle in self.coracles:
            coracle.reconnect()

    def medians_ms(self, calls: Calls) -> dict[str, float]:
        rounds: dict[str, list[float]] = {name: [] for name in calls}
        self.settle()
        for name in in_turns(list(calls), self.options.rounds):
            if len(rounds[name]) < (1 if name in self.peers else 3) or min(rounds[name]) < SLOW_MS:
                rounds[name].append(statistics.median(repeat_ms(calls[name], TURN_S)))
        return {"MongoDB": math.nan} | {name: statistics.median(times) for name, times in rounds.items()}

    def scan(self, query: Query) -> Answer:
        if query.target not in self.scanned:
            self.plain.reconnect()
            self.scanned[query.target] = self.plain.request("GET", query.target)
        return self.scanned[query.target]

    def checked(self, query: Query, databases: dict[str, Coracle | MongoDB | SQLite]) -> Calls:
        """Compares their answers with that of a scan, and returns the calls that ask them."""
        expected = self.scan(query)
        for name, database in databases.items():
            if isinstance(database, Coracle):
                database.reconnect()
                answer = database.request("GET", query.target)
                is_same = answer.body == expected.body
                is_same &= answer.header("X-Total-Count") == expected.header("X-Total-Count")
            else:
                page = database.page(query)
                is_same = (page if query.sort else sorted(page, key=lambda order: order["id"])) == expected.json()
            if not is_same:
                raise Failure(f"{query.name}: {name} answers differently from a scan")
        return {name: partial(database.page, query) for name, database in databases.items()}

    # ---- the parts

    def scans(self) -> None:
        rows: list[Row] = []
        late = orders.recent(self.documents)
        for query in (NO_MATCH, orders.OPEN, late, orders.TAGGED, orders.indexed_lists(self.documents)[-1]):
            # The peers answer `contains` and `q` from indexes only.
            peers = self.peers if query is NO_MATCH else {}
            ms = self.medians_ms(self.checked(query, {"Coracle": self.plain} | peers))
            rows.append([query.name, ms["Coracle"], ms["MongoDB"], ms.get("SQLite", math.nan)])
        print_table("Without indexes, in ms:", ["list", "Coracle", "MongoDB", "SQLite"], rows)

    def neighbours(self) -> None:
        self.settle()
        requests = {"GET": (f"{ORDERS}/o0000000", None), "PUT": ("/v1/collections/others/a", '{"total":1}')}
        figures: dict[tuple[str, bool], list[float]] = {}
        for is_busy in in_turns([False, True], self.options.rounds):
            with scanning(self.plain) if is_busy else ExitStack():
                for method, (target, body) in requests.items():
                    times = repeat_ms(partial(self.plain.request, method, target, body), self.options.seconds / 4)
                    figures.setdefault((f"{method}, median", is_busy), []).append(statistics.median(times))
                    figures.setdefault((f"{method}, mean", is_busy), []).append(statistics.mean(times))
        rows: list[Row] = []
        for row in dict.fromkeys(row for row, _ in figures):
            idle, busy = (statistics.median(figures[row, is_busy]) for is_busy in (False, True))
            rows.append([row, idle, busy, busy / idle])
        head = ["request", "idle", "beside scans", "beside scans / idle"]
        print_table(f"One client beside {SCANNERS} clients that scan, in ms:", head, rows)

    def compare_lists(self, names: list[str], lists: Callable[[int], list[Query]]) -> None:
        """Each row has its own times for "no filter" and for fewer orders, because the machine's speed changes."""
        few = self.documents // 10
        self.declare(names, self.small, self.indexed, *self.peers.values())
        rows: list[Row] = []
        for query, small_query in zip([FIRST_PAGE, *lists(self.documents)], [FIRST_PAGE, *lists(few)]):
            calls = self.checked(query, {"Coracle": self.indexed} | self.peers)
            calls |= {"few": partial(self.small.page, small_query), "first": partial(self.indexed.page, FIRST_PAGE)}
            ms = self.medians_ms(calls)
            matches = int(self.indexed.request("GET", query.target).header("X-Total-Count"))
            times = [ms[name] for name in ("Coracle", "MongoDB", "SQLite", "first", "few")]
            ratios = [ms["Coracle"] / ms[name] for name in ("MongoDB", "first", "few")]
            rows.append([query.name or "no filter", matches, self.indexed.plan(query)["examined"], *times, *ratios])
        head = ["list", "matches", "examined", "Coracle", "MongoDB", "SQLite", "no filter", f"{few:,} orders"]
        head += ["Coracle / MongoDB", "/ no filter", f"/ {few:,} orders"]
        print_table(f"After adding the indexes {' '.join(names)}, in ms:", head, rows)

    def indexes(self) -> None:
        self.compare_lists(PEER_INDEXES["indexes"], orders.indexed_lists)

    def skewed(self) -> None:
        """A cluster that has only one of the two indexes cannot choose. Without the count, a walk can stop early."""
        self.declare(SKEWED_FIELDS, self.indexed, *self.peers.values())
        queries = {skew: orders.equal("stage", stage, "-created", has_count=False) for skew, stage in SKEWS.items()}
        both: dict[str, dict[str, float]] = {}
        for skew, query in queries.items():
            both[skew] = self.medians_ms(self.checked(query, {"both": self.indexed} | self.peers))
        cells: dict[str, list[str | float]] = {skew: [] for skew in queries}
        ratios = dict.fromkeys(queries, 0.0)
        for field in SKEWED_FIELDS:
            self.plain.declare([field])
            for skew, query in queries.items():
                ms = self.medians_ms(self.checked(query, {"both": self.indexed, "one": self.plain}))
                cells[skew] += [ms["one"], ms["both"], self.plain.plan(query)["page"]["method"]]
                ratios[skew] = max(ratios[skew], ms["both"] / ms["one"])
            self.plain.remove([field])
        rows: list[Row] = []
        for skew, ms in both.items():
            plan = self.indexed.plan(queries[skew])["page"]["method"]
            rows.append([skew, ms["both"], plan, *cells[skew], ratios[skew], ms["MongoDB"], ms["SQLite"]])
        self.indexed.remove(["stage"])  # a collection has eight indexes at most
        self.declared.remove((self.indexed, "stage"))
        head = ["data", "both indexes", "plan"]
        head += [text for field in SKEWED_FIELDS for text in (f"only {field}", "both meanwhile", "plan")]
        head += ["both / the better"]
        print_table("Skewed data, stage:eq=…&sort=-created&count=false, in ms:", [*head, "MongoDB", "SQLite"], rows)

    def compound(self) -> None:
        self.compare_lists(COMPOUNDS, orders.compound_lists)

    def processor_ms(self, calls: Calls) -> dict[str, float]:
        """Returns the leader's processor time for each call. Other work on the machine disturbs it least."""
        rounds: dict[str, list[float]] = {name: [] for name in calls}
        self.settle()
        for name in in_turns(list(calls), self.options.rounds):
            before = self.plain.leader.processor_s()
            n = len(repeat_ms(calls[name], self.options.seconds / 5))
            rounds[name].append((self.plain.leader.processor_s() - before) * 1000 / n)
        return {name: statistics.median(times) for name, times in rounds.items()}

    def lookups(self) -> None:
        """Each request names other orders, so few are in the processor's caches. Only their ids are unique text."""
        coracle, rng = self.plain, random.Random(1)
        self.settle()
        while coracle.leader.request("PUT", f"{ORDERS}/indexes/id?unique=caseless").code == "outcome_unknown":
            continue  # the check of the documents goes on
        coracle.declare(["id?unique=caseless"])

        def read(operator: str, n: int) -> None:
            letter = "o" if operator == "in" else "O"
            ids = [f"{letter}{number:07}" for number in rng.sample(range(self.documents), n)]
            body = {"reads": [{"path": "orders", "filter": {"id": {operator: ids}}, "limit": orders.PAGE}]}
            if coracle.request("POST", "/v1/reads", json.dumps(body)).json()["results"][0]["count"] != n:
                raise Failure(f"{operator} does not find all of {n} orders")

        def get(parameter: str, n: int) -> None:
            target = f"{ORDERS}?limit={orders.PAGE}&{parameter}{rng.randrange(self.documents - orders.PAGE):07}"
            if len(coracle.request("GET", target).json()) != n:
                raise Failure(f"{target} does not return {n} orders")

        many = min(LIST_VALUES_MAX, self.documents)
        pairs = [
            {f"{op}, {n:,} ids": partial(read, op, n) for n in (many, many // 10)} for op in ("in", "inCaseless")
        ] + [{"eqCaseless": partial(get, "id:eqCaseless=O", 1), "a plain page": partial(get, "after=o", orders.PAGE)}]
        rows: list[Row] = []
        for pair in pairs:
            (first, a), (second, b) = self.processor_ms(pair).items()
            rows.append([first, a, second, b, a / b])
        coracle.remove(["id"])
        print_table("Lookups, in ms of the leader's processor:", ["list", "ms", "beside", "ms", "ratio"], rows)

    def memory(self) -> None:
        names = [*FIELDS, *COMPOUNDS, WORDS]
        self.declare(names, self.indexed)
        head = ["index", "bytes per document", "by resident memory", "index / documents' JSON", "build, processor s"]
        print_table("Memory of indexes:", head, [self.memory_rows[name] for name in names])

    def writes(self) -> None:
        """This part is the last, because it changes the orders."""
        turns = itertools.count(1)

        def rate(has_indexes: bool, _: int) -> float:
            self.settle()
            port = (self.indexed if has_indexes else self.plain).leader.port
            request = orders.overwrite(self.documents, next(turns))
            return wrk(self.maker.folder, port, request, self.documents, CONNECTIONS, self.options.seconds).rate

        print(f"\nPUTs that replace orders, at {CONNECTIONS} connections:\n")
        for label, names in (("five indexes and words", [*FIELDS, WORDS]), ("five indexes", FIELDS)):
            self.keep_only(names)
            compare_rates(f"With {label}", rate, self.options.rounds)


# In this order, because the databases keep the indexes that a part has made.
PARTS = ("scans", "neighbours", "indexes", "skewed", "compound", "lookups", "memory", "writes")
# The parts in which the peers take part, and the indexes that they need there.
PEER_INDEXES = {"scans": [], "indexes": [*FIELDS, WORDS], "skewed": SKEWED_FIELDS, "compound": COMPOUNDS}


def measure(maker: ClusterMaker, options: argparse.Namespace) -> None:
    with ExitStack() as stack:
        begin = time.perf_counter()
        run = Run(maker, options, stack)
        print(f"loading ended after {time.perf_counter() - begin:.0f} s", file=sys.stderr, flush=True)
        for part in (part for part in PARTS if part in options.only):
            getattr(run, part)()
            print(f"{part} ended after {time.perf_counter() - begin:.0f} s", file=sys.stderr, flush=True)


def read_options() -> argparse.Namespace:
    parser = parser_of(__doc__, documents=1_000_000, rounds=5, seconds=1.0)
    parser.add_argument("--only", default=",".join(PARTS), metavar="PART,...", help=f"of {', '.join(PARTS)}")
    options = parser.parse_args()
    options.only = options.only.split(",")
    if unknown := [part for part in options.only if part not in PARTS]:
        parser.error(f"'{unknown[0]}' is none of {', '.join(PARTS)}")
    if not (1000 <= options.documents <= 2_000_000 and options.rounds >= 1 and options.seconds > 0):
        parser.error("--documents takes 1000 to 2000000; --rounds and --seconds must be positive")
    return options


if __name__ == "__main__":
    run_benchmark(measure, read_options())
