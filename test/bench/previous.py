#!/usr/bin/env python3
"""Compares the processor time and memory of this program with those of a released one.

    python3 test/bench/previous.py BUILD/coracle [--beside VERSION|COMMIT|PROGRAM] [--only PATTERN]

Each program has three nodes. Both get the same requests at the same time, on one core. The exit status is 1 if a row
is worse by more than a tenth and by more than its spread, or if a response is wrong.

A run takes a few minutes, and tolerates a busy machine. The first one builds the old release from git, with the
same optimisation. Each row is a workload of previous_rows.py, usually on 50,000 orders.

- Rounds: Both programs get the same requests at the same time. Their six nodes and the client share one core, so
  the machine's speed affects both alike. One round warms up. Seven more count, or three if a round handles all
  documents.
- Requests: A fixed number of requests goes over one connection, in bursts of up to 50. So the nodes' batches do not
  depend on the machine's speed. A wrong response, or a difference between the programs' documents, fails the run.
- Time: The processes' CPU clocks give the time, including the kernel's share. A round ends when all threads sleep,
  so the work of followers and indexes counts. Waiting, such as for an extra sync, does not count: only the other
  benchmarks show it.
- Memory: The benchmark waits until memory stops falling. It then reads the nodes' median resident memory without
  mapped files, and the highest peak of any node.
- Ratios: A ratio is new ÷ old within a round, and the output has the median of the rounds. A row has two ratios:
  the time of all nodes and of the leader, or resident and peak memory. The *spread* is the ratio's interquartile
  range.
- Repeats: If a ratio plus half its spread exceeds 1.05, the row runs up to twice more, on fresh nodes. All rounds
  count.
- The rows "between scans": Before each round, every node scans five fields without an index. Only the writes are
  timed, to show how much a node's cache of scans slows them.
- The row "50 fields in turn": Each request filters and sorts by the next of 50 numeric fields, without an index.

The verdicts:

- `WORSE`: One of the row's ratios exceeds 1 by more than a tenth and by more than its spread.
- `unclear`: A ratio exceeds 1.1, but its spread is larger than its distance from 1. Repeat the row with `--only`,
  and raise `--rounds` or `--work`.
- `better`: The row's first ratio is below 1 by more than a tenth and by more than its spread.
- `does more`: The row would be `WORSE`, but the old program skips a check or gives a wrong result. The ratio is the
  cost of the mend, and does not fail the run.
- `only in the new program`: The old program lacks the feature."""

import argparse
import itertools
import math
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from functools import cache
from multiprocessing.pool import ThreadPool
from pathlib import Path
from typing import NamedTuple

from measure import ClusterMaker, Failure, parser_of, run_benchmark

from previous_rows import ROWS, Data, Nodes, Row
from releases import LAST_RELEASE
from report import number, table

OLD_BINARY = Path(__file__).resolve().parents[1] / "cluster" / "upgrade" / "old_binary.sh"
PASSES_MAX = 3  # a suspicious row is measured so often, each time with fresh nodes
BULK_ROUNDS_MAX = 3  # of a row that handles all documents in each round

Sample = dict[str, float]  # by quantity


class Ratio(NamedTuple):
    """New divided by old, over the rounds of a row."""

    median: float
    spread: float  # the width of the middle half of the rounds

    @classmethod
    def of(cls, ratios: list[float]) -> "Ratio":
        low, median, high = statistics.quantiles(ratios, method="inclusive") if len(ratios) > 1 else ratios * 3
        return cls(median, high - low)

    def verdict(self, tolerance: float) -> str:
        """One wild round decides nothing, and neither does a median that lies within the spread.

        >>> [Ratio.of(each).verdict(0.1) for each in ([1.2], [1, 1.05, 9], [1.1, 1.15, 1.2], [0.8, 1.15, 1.5], [0.8])]
        ['WORSE', '', 'WORSE', 'unclear', 'better']
        """
        if self.median - 1 <= tolerance:
            return "better" if 1 - self.median > max(tolerance, self.spread) else ""
        return "WORSE" if self.median - 1 > self.spread else "unclear"

    def is_suspicious(self, tolerance: float) -> bool:
        """Tells whether other nodes might give a median beyond the tolerance."""
        return self.median - 1 + self.spread / 2 > tolerance / 2


class Result:
    """The samples of a row. Those at the same position are from one round."""

    def __init__(self, does_more: bool) -> None:
        self.does_more = does_more
        self.new: list[Sample] = []
        self.old: list[Sample] = []  # empty if the old program lacks the row

    def ratios(self) -> dict[str, Ratio]:
        pairs = list(zip(self.new, self.old))
        return {name: Ratio.of([new[name] / old[name] for new, old in pairs]) for name in self.old[0]} if pairs else {}

    def verdict(self, tolerance: float) -> str:
        verdicts = [ratio.verdict(tolerance) for ratio in self.ratios().values()]
        if not verdicts:
            return "only in the new program"
        if self.does_more and "WORSE" in verdicts:
            return "does more"
        return next((verdict for verdict in ("WORSE", "unclear") if verdict in verdicts), verdicts[0])

    def cells(self) -> list[str]:
        """Returns both medians of the first quantity, and the ratios of both quantities."""
        medians = [[next(iter(sample.values())) for sample in samples] for samples in (self.new, self.old)]
        ratios = [f"{ratio.median:.2f} ({ratio.spread:.2f})" for ratio in self.ratios().values()] or ["", ""]
        return [*(number(statistics.median(each)) if each else "" for each in medians), *ratios, str(len(self.new))]


def version_of(program: str) -> tuple[int, ...]:
    text = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    return tuple(map(int, re.findall(r"(\d+)\.(\d+)\.(\d+)", text)[0]))


def old_program(options: argparse.Namespace) -> str:
    if os.path.isfile(options.beside):
        return os.path.abspath(options.beside)
    command = ["sh", str(OLD_BINARY), os.path.dirname(options.binary), options.beside, "optimised"]
    built = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode != 0:
        raise Failure(f"{options.beside} is not a program, nor a release or commit that can be built")
    return built.stdout.strip()


@cache
def pool() -> ThreadPool:
    """A node dies with the thread that has started it, so these threads stay. They do not delay the exit."""
    return ThreadPool(2)


def at_both(clusters: list[Nodes], work: Callable[[Nodes], object]) -> list[object]:
    """Does the work at both clusters at once, and returns when they are idle."""
    return pool().map(lambda nodes: (work(nodes), nodes.wait_idle())[0], clusters)


def measure_time(row: Row, clusters: list[Nodes], first: int, options: argparse.Namespace) -> list[list[Sample]]:
    """Returns each cluster's samples. The requests are numbered from `first`. One more round warms up."""
    count = math.ceil(row.requests * options.work) or options.documents
    rounds = options.rounds if row.requests else min(options.rounds, BULK_ROUNDS_MAX)
    samples: dict[Nodes, list[Sample]] = {nodes: [] for nodes in clusters}
    for turn in range(1 + rounds):
        prepared = at_both(clusters, row.between) if row.between else [None]
        before = {nodes: nodes.processor_s() for nodes in clusters}
        numbers = range(first + turn * count, first + (turn + 1) * count)
        outcomes = at_both(clusters[::-1] if turn % 2 else clusters, lambda nodes: row.work(nodes, numbers))
        for nodes in clusters:
            us = {pid: (s - before[nodes].get(pid, 0)) * 1e6 / count for pid, s in nodes.processor_s().items()}
            samples[nodes].append({"all nodes": sum(us.values()), "leader": us[nodes.leader.pid]})
        if outcomes[0] != outcomes[-1] or prepared[0] != prepared[-1]:
            raise Failure("the two programs give different responses")
    return [each[1:] for each in samples.values()]


def measure_memory(clusters: list[Nodes]) -> list[list[Sample]]:
    """A node trims its heap by a timer, which may catch a few MiB by chance. The median leaves such a node out."""
    at_both(clusters, Nodes.wait_memory_steady)
    return [[{"resident": statistics.median(each.mib("RssAnon")), "peak": max(each.mib("VmHWM"))}] for each in clusters]


def measure_rows(
    maker: ClusterMaker, options: argparse.Namespace, programs: list[str], data: Data, results: dict[Row, Result]
) -> None:
    """Adds to the results of these rows, with fresh nodes that hold their data."""
    clusters = [Nodes(maker, program, options.documents) for program in programs if version_of(program) >= data.since]
    at_both(clusters, Nodes.start)
    at_both(clusters, data.load)
    for position, (row, result) in enumerate(results.items()):
        try:
            at_both(clusters, row.prepare)
            samples = measure_time(row, clusters, position * 10**7, options) if row.work else measure_memory(clusters)
        except Failure as failure:
            raise Failure(f"{row.name}: {failure}") from None
        for kept, added in zip((result.new, result.old), samples):
            kept += added
    for nodes in clusters:
        maker.end(nodes.cluster)


def print_results(results: dict[Row, Result], tolerance: float) -> None:
    for title, quantities, is_time in (
        ("µs of processor time of all three nodes, for a request or a document", ["ratio", "leader's ratio"], True),
        ("MiB of a node's resident memory", ["ratio", "peak's ratio"], False),
    ):
        rows = [row for row in results if bool(row.work) == is_time]
        if lines := [[row.name, *results[row].cells(), results[row].verdict(tolerance)] for row in rows]:
            print(f"\n{title}. A ratio is new ÷ old, with its spread in brackets.\n")
            print(table(["row", "new", "old", *quantities, "rounds", "verdict"], lines))


def measure(maker: ClusterMaker, options: argparse.Namespace) -> None:
    due = [row for row in ROWS if re.search(options.only, row.name)]
    if not due:
        raise Failure(f"--only matches none of these rows: {'; '.join(row.name for row in ROWS)}")
    programs = [options.binary, old_program(options)]
    print(f"new: {programs[0]}\nold: {programs[1]}", flush=True)
    # Two cores differ in speed and load. The threads and nodes that start later inherit this choice.
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    old_version = version_of(programs[1])
    results = {row: Result(old_version < row.does_more_since) for row in due}
    for _ in range(PASSES_MAX):
        for data, rows in itertools.groupby(due, lambda row: row.data):
            begin, chosen = time.monotonic(), {row: results[row] for row in rows}
            measure_rows(maker, options, programs, data, chosen)
            print(f"{time.monotonic() - begin:3.0f} s: {'; '.join(row.name for row in chosen)}", file=sys.stderr)
        due = [row for row in due if any(r.is_suspicious(options.tolerance) for r in results[row].ratios().values())]
    print_results(results, options.tolerance)
    if worse := [row.name for row, result in results.items() if result.verdict(options.tolerance) == "WORSE"]:
        sys.exit(f"\nWorse by more than {options.tolerance:.0%} and by more than their spread: {'; '.join(worse)}")
    print(f"\nNo row is worse by more than {options.tolerance:.0%} and by more than its spread.")


def read_options() -> argparse.Namespace:
    parser = parser_of(__doc__)
    add = parser.add_argument
    add("--beside", default=LAST_RELEASE.version, metavar="VERSION|COMMIT|PROGRAM",
        help=f"the old program ({LAST_RELEASE.version})")
    add("--only", type=re.compile, default="", metavar="PATTERN", help="the rows that this regular expression matches")
    add("--documents", type=int, default=50_000, help="of the large collections (50000)")
    add("--rounds", type=int, default=7, help="of a row on one set of nodes (7)")
    add("--work", type=float, default=1.0, help="multiplies the requests of a round (1)")
    add("--tolerance", type=float, default=0.1, help="how much worse a row may be (0.1)")
    options = parser.parse_args()
    if not (1000 <= options.documents <= 2_000_000 and options.rounds >= 1 and options.work > 0):
        parser.error("--documents takes 1000 to 2000000; --rounds and --work must be positive")
    return options


if __name__ == "__main__":
    run_benchmark(measure, read_options())
