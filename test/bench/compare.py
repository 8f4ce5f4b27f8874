#!/usr/bin/env python3
"""Coracle side by side with the two ceilings and, where they are installed, Redis and etcd: `make bench`.

    python3 test/bench/compare.py BUILD/coracle BUILD/coracle-ceiling [--only writes,reads] [--beside old=BINARY]

Each contestant is three processes on this machine, with their data in $TMPDIR. Contestants take turns within a round,
and every other round reverses their order, so a machine that changes its speed affects all of them. A refused or
failed request ends the run with status 1; only a failover and the rows that count refusals may refuse writes. A
missed target does not fail the run.

contestants.py has the servers, load_clients.py the clients, and report.py the tables and the picture. This file has the
parts of a run, except distance.py; checks.py has the loads of one."""

import argparse
import bisect
import math
import os
import shutil
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from measure import (
    DEADLINE_S, DOCUMENT_BYTES, ClusterMaker, Failure, in_turns, parser_of, receive_until, run_benchmark, wait,
)  # fmt: skip

import checks
import hosts
import report
from client import NETWORK_ERRORS
from contestants import Ceiling, Contestant, Coracle, Etcd, Redis
from distance import measure_distance
from failover import quantile
from load_clients import Load, write_until
from report import CONNECTIONS, MILLION, Figures

LONG_ROUNDS_MAX = 3  # of imports, snapshots and distance, where a round takes many seconds
WARM_UP_S = 0.1  # of each kind of load, before its rounds
REST_SECONDS = 2  # times --seconds: before memory is read, and of writes after a snapshot
AFTERMATH_S = 0.25  # counts as part of a snapshot: the node removes the old log then
REFILL_SHARE = 0.75  # of the documents are imported again, which brings the next snapshot near
CEILING_MIB_A_SECOND = 64  # reserved for each second of writes; far more than the ceiling writes


class Run:
    """The options and figures of a run. Each part is a method, which starts its own servers."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.figures = Figures()
        self.long_rounds = min(options.rounds, LONG_ROUNDS_MAX)

    def contestants(self, ability: str) -> list[Contestant]:
        """New ones, which are yet to be started."""
        options = self.options
        writing_s = options.rounds * len(options.connections) * options.seconds
        everybody = [
            *(Coracle(name, binary) for name, binary in options.coracles.items()),
            Ceiling(options.ceiling, min(1024, math.ceil(writing_s * CEILING_MIB_A_SECOND))),
            Redis(),
            Etcd(),
        ]
        return [each for each in everybody if ability in each.abilities and each.name.lower() not in options.without]

    @contextmanager
    def started(self, contestants: list[Contestant]) -> Iterator[list[Contestant]]:
        with ExitStack() as stack:
            yield [stack.enter_context(contestant) for contestant in contestants]

    def measure(self, row: str, contestant: Contestant, kind: str, work: Callable[[], Load]) -> None:
        """Records the rate and latency of the work, and the processor time that it takes of the servers."""
        leader, followers = contestant.roles(kind)
        before = [node.processor_s() for node in (leader, *followers)]
        try:
            load = work()
        except Failure as failure:
            raise Failure(f"{contestant.name}, {row}: {failure}") from None
        contestant.settle()
        spent_s = [node.processor_s() - start for node, start in zip((leader, *followers), before)]
        requests = load.requests or math.nan
        self.figures.add(row, contestant.name, rate=requests / load.seconds, median_ms=load.median_ms)
        self.figures.add(row, contestant.name, leader_us=spent_s[0] * 1e6 / requests, refused=load.refused)
        if followers:
            self.figures.add(row, contestant.name, follower_us=statistics.mean(spent_s[1:]) * 1e6 / requests)

    # ---- requests

    def requests(self, kinds: list[str], connection_counts: list[int]) -> None:
        seconds = self.options.seconds
        with self.started(self.contestants(kinds[0])) as contestants:
            for contestant in contestants:
                contestant.fill(self.options.few_documents)
                contestant.settle()
            for kind, connections in ((kind, count) for kind in kinds for count in connection_counts):
                able = [contestant for contestant in contestants if kind in contestant.abilities]
                for contestant in able if seconds > WARM_UP_S else []:
                    contestant.load(kind, connections, WARM_UP_S)
                    contestant.settle()
                for contestant in in_turns(able, self.options.rounds):
                    row = report.request_row(kind, connections)
                    self.measure(row, contestant, kind, lambda: contestant.load(kind, connections, seconds))

    def writes(self) -> None:
        self.requests(["write"], self.options.connections)

    def way(self) -> None:
        """Means, since they add up. A connection has one write under way, so the rate tells the client's mean."""
        with self.started(self.contestants("coracle")) as coracles:
            for coracle in coracles:
                coracle.fill(self.options.few_documents)
            for coracle in in_turns(coracles, self.options.rounds):
                before = coracle.timings()
                load = coracle.load("write", CONNECTIONS, self.options.seconds)
                stages = {"client": (CONNECTIONS * load.seconds, float(load.requests))}
                for stage, (seconds, n) in coracle.timings().items():
                    stages[stage] = (seconds - before[stage][0], n - before[stage][1])
                means = {stage: 1e6 * seconds / (n or math.nan) for stage, (seconds, n) in stages.items()}
                per_sync = load.requests / (stages["leader_sync"][1] or math.nan)
                self.figures.add(report.WAY, coracle.name, per_sync=per_sync, **means)

    def reads(self) -> None:
        self.requests(["stale", "linearizable"], self.options.connections)

    def lists(self) -> None:
        self.requests(["list"], [CONNECTIONS])

    def patches(self) -> None:
        """All rows take turns within a round, since each is compared with a row of PUTs."""
        seconds, contestants = self.options.seconds, self.contestants("counter")
        for coracle in (each for each in contestants if isinstance(each, Coracle)):
            coracle.options = ["--follower-writes", "forward"]
        turns = [(*row, each) for each in contestants for row in report.PATCH_ROWS if row[0] in each.abilities]
        with self.started(contestants):
            for contestant in contestants:
                contestant.fill(self.options.few_documents)
            for kind, connections, contestant in turns if seconds > WARM_UP_S else []:
                contestant.load(kind, connections, WARM_UP_S)
                contestant.settle()
            for kind, connections, contestant in in_turns(turns, self.options.rounds):
                row = report.request_row(kind, connections)
                self.measure(row, contestant, kind, lambda: contestant.load(kind, connections, seconds))

    def checks(self) -> None:
        """Only the first Coracle takes part, since older versions have no checks. All rows take turns in a round."""
        with Coracle("Coracle", self.options.coracles["Coracle"]) as coracle:
            checks.prepare(coracle, self.options.few_documents)
            for kind, connections in report.CHECK_ROWS:
                checks.load(coracle, kind, connections, min(WARM_UP_S, self.options.seconds))
            for kind, connections in in_turns(list(report.CHECK_ROWS), self.options.rounds):
                row = report.request_row(kind, connections)

                def work() -> Load:
                    if kind != "busy scan":
                        return checks.load(coracle, kind, connections, self.options.seconds)
                    with checks.steady_writes(coracle) as rate:
                        load = checks.load(coracle, kind, connections, self.options.seconds)
                        self.figures.add(row, coracle.name, writes_beside=rate())
                    return load

                self.measure(row, coracle, kind, work)

    def changes(self) -> None:
        """One write at a time goes to the leader. The next one follows when a follower's stream has told of it."""

        def follow(contestant: Contestant) -> Load:
            took_ms: list[float] = []
            with contestant.changes() as (stream, change):
                begin = now = time.perf_counter()
                while not took_ms or now < begin + self.options.seconds / 2:
                    sent_at = now
                    receive_until(stream, change(len(took_ms)))
                    now = time.perf_counter()
                    took_ms.append((now - sent_at) * 1000)
            return Load(len(took_ms), now - begin, statistics.median(took_ms))

        with self.started(self.contestants("changes")) as contestants:
            for contestant in in_turns(contestants, self.options.rounds):
                self.measure(report.CHANGES, contestant, "write", lambda: follow(contestant))

    def distance(self) -> None:
        measure_distance(self.options, self.figures, self.long_rounds)

    # ---- imports and memory

    def imports(self) -> None:
        """Every round imports into empty servers, which then show what memory the documents take."""
        for number in in_turns(list(range(len(self.contestants("import")))), self.long_rounds):
            with self.contestants("import")[number] as contestant:
                documents = math.ceil(self.options.documents * contestant.import_share)
                send = contestant.prepare_import(documents)

                def timed() -> Load:
                    begin = time.perf_counter()
                    send()
                    return Load(documents, time.perf_counter() - begin, math.nan)

                self.measure(report.IMPORT, contestant, "write", timed)
                time.sleep(REST_SECONDS * min(1, self.options.seconds))
                self.record_memory(report.memory_row(documents), contestant)

    def record_memory(self, row: str, contestant: Contestant) -> None:
        leader, followers = contestant.roles("write")
        self.figures.add(
            row,
            contestant.name,
            leader_mib=leader.memory_bytes() / 2**20,
            follower_mib=max(node.memory_bytes() for node in followers) / 2**20,
            peak_mib=max(node.memory_bytes("VmHWM") for node in contestant.nodes) / 2**20,
        )

    def overwrite(self) -> None:
        for contestant in self.contestants("coracle"):
            with contestant:
                contestant.fill(self.options.few_documents)
                contestant.load("write", CONNECTIONS, self.options.overwrite_seconds)
                self.record_memory(report.overwrite_row(self.options), contestant)

    # ---- snapshots

    def snapshot(self) -> None:
        """A node takes a snapshot when its log is larger than its documents. Writes go on until all three have."""
        documents = self.options.documents
        coracles = self.contestants("coracle")
        for coracle in coracles if documents < MILLION else []:
            coracle.options = ["--compact-bytes", str(max(4096, documents * DOCUMENT_BYTES // 2))]
        with self.started(coracles):
            filled = set()
            for coracle in in_turns(coracles, self.long_rounds):
                coracle.prepare_import(int(documents * REFILL_SHARE) if coracle in filled else documents)()
                filled.add(coracle)
                coracle.settle()
                wait("no snapshot is under way", lambda: not is_taking_snapshot(coracle.snapshot_files()))
                self.write_through_snapshot(coracle)

    def write_through_snapshot(self, coracle: Coracle) -> None:
        first = latest = coracle.snapshot_files()
        busy_at: list[float] = []  # looks that saw a snapshot under way, and the looks just before them
        previous = time.perf_counter()
        deadline, end = previous + 3 * DEADLINE_S, math.inf

        def is_done(now: float) -> bool:
            nonlocal latest, previous, end
            files = coracle.snapshot_files()
            if files != latest or is_taking_snapshot(files):
                busy_at.extend((previous, now))
            latest, previous = files, now
            if end == math.inf and all(set(new) - set(old) - {"incoming"} for old, new in zip(first, files)):
                end = now + REST_SECONDS * self.options.seconds
            if end == math.inf and now > deadline:
                raise Failure(f"{coracle.name} took no snapshot within {3 * DEADLINE_S:.0f} s")
            return now >= end

        during_ms: list[float] = []
        without_ms: list[float] = []
        port = coracle.roles("write")[0].port
        for sent_at, answered_at in zip(*write_until(port, self.options.documents, CONNECTIONS, is_done)):
            look = bisect.bisect_left(busy_at, sent_at - AFTERMATH_S)
            is_during = look < len(busy_at) and busy_at[look] <= answered_at
            (during_ms if is_during else without_ms).append((answered_at - sent_at) * 1000)
        for row, took_ms in ((report.DURING_SNAPSHOT, during_ms), (report.WITHOUT_SNAPSHOT, without_ms)):
            self.figures.add(row, coracle.name, writes=len(took_ms))
            for name, part in (("p50_ms", 0.5), ("p999_ms", 0.999), ("slowest_ms", 1)):
                self.figures.add(row, coracle.name, **{name: quantile(took_ms, part) if took_ms else math.nan})

    # ---- failover

    def lose_leaders(self, contestants: list[Contestant], rows: dict[str, signal.Signals], rounds: int) -> None:
        benches = {contestant: contestant.failover_bench() for contestant in contestants}
        for row, signal_number in rows.items():
            for contestant in in_turns(contestants, rounds):
                bench = benches[contestant]
                self.figures.add(row, contestant.name, failover_ms=bench.round(signal_number)[0] * 1000)
                bench.run_until("the client has its last answer", bench.client_is_done)
                contestant.settle()
        for contestant, bench in benches.items():
            if missing := bench.missing():
                raise Failure(f"{contestant.name} lacks acknowledged writes: {' '.join(missing[:10])}")

    def with_peers(self, ability: str) -> list[Contestant]:
        """Nodes on several hosts need --peers, and then choose their next leader in another way."""
        contestants = self.contestants(ability)
        for coracle in (each for each in contestants if isinstance(each, Coracle)):
            coracle.has_peers = True
        return contestants

    def failover(self) -> None:
        with self.started(self.with_peers("failover")) as contestants:
            self.lose_leaders(contestants, {"SIGKILL": signal.SIGKILL, "SIGSTOP": signal.SIGSTOP}, self.options.rounds)
        with self.started(self.contestants("coracle")) as coracles:
            self.lose_leaders(coracles, {"SIGKILL, without `--peers`": signal.SIGKILL}, self.options.rounds)

    def kills(self) -> None:
        with self.started(self.with_peers("coracle")) as coracles:
            for coracle in coracles:
                coracle.prepare_import(self.options.documents)()
                coracle.settle()
            self.lose_leaders(coracles, {report.kills_row(self.options): signal.SIGKILL}, self.options.kills)


def is_taking_snapshot(files: list[list[str]]) -> bool:
    """The names are those of docs/internals/disk-format.md. A second snapshot is the old one, which is about to go."""
    return any("incoming" in names or len(names) > 1 for names in files)


PARTS = {
    "writes": Run.writes,
    "way": Run.way,
    "reads": Run.reads,
    "lists": Run.lists,
    "patches": Run.patches,
    "checks": Run.checks,
    "changes": Run.changes,
    "distance": Run.distance,
    "import": Run.imports,
    "overwrite": Run.overwrite,
    "snapshot": Run.snapshot,
    "failover": Run.failover,
    "kills": Run.kills,
}
PARTS_WITH_WRK = ("writes", "way", "reads", "lists", "patches", "checks", "distance", "overwrite")
OTHERS = ("ceiling", "redis", "etcd")


def names_of(known: tuple[str, ...]) -> Callable[[str], list[str]]:
    def names(text: str) -> list[str]:
        if unknown := [name for name in text.split(",") if name not in known]:
            raise argparse.ArgumentTypeError(f"'{unknown[0]}' is none of {', '.join(known)}")
        return text.split(",")

    return names


def count(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def counts(text: str) -> list[int]:
    return sorted({count(word) for word in text.split(",")})


def duration(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def read_options() -> argparse.Namespace:
    parser = parser_of(__doc__)
    add = parser.add_argument
    add("ceiling", help="the program coracle-ceiling")
    add("--only", type=names_of(tuple(PARTS)), default=list(PARTS), metavar="PART,...",
        help=f"of {', '.join(PARTS)}; import measures memory too")
    add("--without", type=names_of(OTHERS), default=[], metavar="NAME,...", help=f"leaves out {', '.join(OTHERS)}")
    add("--beside", action="append", default=[], metavar="NAME=BINARY", help="a further Coracle; may be repeated")
    add("--connections", type=counts, default=[1, 64, 256], metavar="N,...", help="of writes and reads (1,64,256)")
    add("--rounds", type=count, default=5, help=f"(5); at most {LONG_ROUNDS_MAX} of the long parts")
    add("--seconds", type=duration, default=1.0, help="of load for each contestant in a round (1)")
    add("--documents", type=count, default=MILLION, help="of import, snapshot and kills (1000000)")
    add("--few-documents", type=count, default=10_000, help="of the other parts (10000)")
    add("--overwrite-seconds", type=duration, default=60.0, help="(60)")
    add("--link-ms", type=count, default=40, help="the round trip in the part distance (40)")
    add("--link-mbit", type=count, default=200, help="the rate of each link there, in Mbit/s (200)")
    add("--kills", type=count, default=50, help="rounds of the part kills (50)")
    add("--write", nargs="?", type=Path, const=report.PAGE, metavar="FILE",
        help="rewrites the tables in test/bench/results.md, or in FILE, and their picture")
    options = parser.parse_args()

    options.coracles = {"Coracle": options.binary}
    for name, _, binary in (text.partition("=") for text in options.beside):
        if not name or not binary or name in options.coracles or name.lower() in OTHERS:
            parser.error("--beside takes NAME=BINARY, with a name that no other contestant has")
        options.coracles[name] = binary
    for binary in (*options.coracles.values(), options.ceiling):
        if not os.path.isfile(binary) or not os.access(binary, os.X_OK):
            parser.error(f"{binary} is no program")
    options.coracles = {name: os.path.abspath(binary) for name, binary in options.coracles.items()}
    options.ceiling = os.path.abspath(options.ceiling)
    if options.write and not report.has_markers(options.write):
        parser.error(f"{options.write} must have the lines {report.BEGIN} and {report.END}")
    return options


def leave_out_missing(options: argparse.Namespace) -> list[str]:
    """Returns the names and versions of the other servers that take part."""
    versions = []
    for server in (Redis(), Etcd()):
        if server.name.lower() in options.without:
            continue
        if all(shutil.which(program) for program in server.programs):
            versions.append(f"{server.name} {server.version()}")
        else:
            print(f"{server.name} is left out. To get it: apt-get install {server.packages}", file=sys.stderr)
            options.without.append(server.name.lower())
    if not shutil.which("wrk") and (parts := [part for part in options.only if part in PARTS_WITH_WRK]):
        print(f"Left out without wrk: {', '.join(parts)}. To get it: apt-get install wrk", file=sys.stderr)
        options.only = [part for part in options.only if part not in parts]
    if "distance" in options.only and (reason := hosts.why_not()):
        print(f"The part distance is left out: {reason}", file=sys.stderr)
        options.only.remove("distance")
    return versions


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    folder = make_cluster.folder
    versions = leave_out_missing(options)
    run = Run(options)
    try:
        for name in (name for name in PARTS if name in options.only):
            begin = time.perf_counter()
            PARTS[name](run)
            print(f"{name} took {time.perf_counter() - begin:.0f} s", file=sys.stderr, flush=True)
    except NETWORK_ERRORS as error:
        raise Failure(f"{name}: {error!r}") from error
    finally:
        # A failure in a late part leaves the figures of the earlier ones.
        text = report.text(run.figures, options, versions, folder)
        print(text, *report.targets_section(run.figures, options), sep="\n\n", flush=True)
    # The picture is drawn in every run, so that the smoke test covers it.
    picture = report.picture(run.figures, folder)
    if options.write:
        report.write(options.write, text, picture)


if __name__ == "__main__":
    run_benchmark(measure, read_options(), elections=True)
