#!/usr/bin/env python3
"""Transactions that conflict: on one document, and in the workload of TPC-C beside PostgreSQL.

    python3 -B test/bench/contention.py BUILD/coracle [--part counter|tpcc] [--transactions 3000] [--rounds 1]

In the part `counter`, all transactions read and write one document on the leader of three nodes: at once, beside their
rate one after another. In some rows they change two of several documents, as transfers do. A process with threads has
up to 32 of them. contention_tpcc.py has the other part.

Rounds are interleaved, and the medians are shown. It fails if a transaction throws or is lost. It needs Node.js."""

import argparse
import itertools
import json
import os
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark

from contention_tpcc import SDK, measure_tpcc

HERE = Path(__file__).resolve().parent
COUNTERS = "/v1/collections/counters?limit=1000"
PROCESSES = 8
COMMANDS = {
    "js": ["node", HERE / "contention.mjs"],
    "asyncio": [sys.executable, "-B", HERE / "contention_client.py", "asyncio"],
    "threads": [sys.executable, "-B", HERE / "contention_client.py", "threads"],
}


def sum_of_counters(leader: object) -> int:
    return sum(each["n"] for each in ask(leader, "GET", COUNTERS))


def run_case(
    leader: object, processes: list[subprocess.Popen], count: int, callers: int, counters: int = 1, seconds: float = 0
) -> tuple[float, float, float]:
    """Each process makes `count` transactions. Returns the rate, the runs of a transaction, and the slowest time."""
    job = {"count": count, "callers": callers, "counters": counters, "seconds": seconds}
    before = sum_of_counters(leader)
    began, total = time.monotonic(), count * len(processes)
    for process in processes:
        print(json.dumps(job), file=process.stdin, flush=True)
    outcomes = [json.loads(process.stdout.readline()) for process in processes]
    rate = total / (time.monotonic() - began)
    thrown, counted = sum(each["thrown"] for each in outcomes), (sum_of_counters(leader) - before) / min(counters, 2)
    if thrown or counted != total:
        raise Failure(f"of {total} transactions, {thrown} have thrown, and {counted} were counted")
    return rate, sum(each["runs"] for each in outcomes) / total, max(each["slowest"] for each in outcomes)


def measure_counter(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    cluster = make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    total, share = options.transactions, options.transactions // PROCESSES
    cases = {  # the processes, and the further arguments of run_case()
        "one after another": (1, total // 3, 1),
        "at once, from one process": (1, total, total),
        f"at once, from {PROCESSES} processes": (PROCESSES, share, share),
        "two processes, one caller each": (2, total // 6, 1),
        "20 callers": (1, total // 3, 20),
        "20 callers, two of 10": (1, total // 3, 20, 10),
        "20 callers, two of 1,000": (1, total // 3, 20, 1000),
        "20 callers, two of 10, for 20 ms": (1, total // 15, 20, 10, 0.02),
    }
    sdks = {"": SDK, ", beside": options.beside} if options.beside else {"": SDK}
    for client, label in itertools.product(options.clients.split(","), sdks):
        results: dict[str, list[tuple[float, float, float]]] = {name: [] for name in cases}
        with ExitStack() as stack:
            command = [*COMMANDS[client], leader.url, sdks[label]]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            processes = [stack.enter_context(subprocess.Popen(command, text=True, **pipes)) for _ in range(PROCESSES)]
            run_case(leader, processes, 10, 1)  # All have started after this.
            run_case(leader, processes[:1], total // 6, 1)  # A cold client would flatter the ratios.
            for name in in_turns(list(cases), options.rounds):
                number, *arguments = cases[name]
                results[name].append(run_case(leader, processes[:number], *arguments))
        print(f"{client + label:<34} a second   ratio   runs each   slowest")
        for name, rounds in results.items():
            rate, runs, slowest = map(median, zip(*rounds))
            ratio = median(ours[0] / base[0] for ours, base in zip(rounds, results["one after another"]))
            print(f"  {name:<32} {rate:8,.0f} {ratio:7.2f} {runs:11.1f} {slowest:7.2f} s", flush=True)
    make_cluster.end(cluster)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    if options.part != "tpcc" and not (options.only or options.kill or options.old):
        measure_counter(make_cluster, options)
    if options.part != "counter":
        measure_tpcc(make_cluster, options)


if __name__ == "__main__":
    parser = parser_of(__doc__, transactions=3000, rounds=1, clients=",".join(COMMANDS))
    parser.add_argument("--part", choices=["counter", "tpcc"], help="(both)")
    parser.add_argument("--beside", type=os.path.abspath, metavar="SDK", help="also measure another folder sdk")
    tpcc = parser.add_argument_group("TPC-C")
    tpcc.add_argument("--warehouses", type=int, default=2, help="(2)")
    tpcc.add_argument("--scale", type=float, default=0.1, help="of the items and customers (0.1)")
    tpcc.add_argument("--warm-up", type=int, help="transactions of each client (a sixth of --transactions)")
    tpcc.add_argument("--only", default="", help="a regular expression for rows, such as plain")
    tpcc.add_argument("--kill", action="store_true", help="kill the leader of three nodes nine times in each row")
    tpcc.add_argument("--old", type=os.path.abspath, metavar="PROGRAM", help="one of three nodes runs this program")
    run_benchmark(measure, parser.parse_args())
