#!/usr/bin/env python3
"""Transactions that all read and write one document: at once, beside their rate one after another.

    python3 -B test/bench/contention.py BUILD/coracle [--transactions 3000] [--rounds 1] [--clients js,asyncio,threads]

It uses the leader of three nodes. A process with threads has up to 32 of them. Rounds are interleaved, and the medians
are shown. It fails if a transaction throws or is lost. It needs Node.js."""

import argparse
import json
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark

from cluster import STEADY

HERE = Path(__file__).resolve().parent
COUNTER = "/v1/collections/counters/popular"
PROCESSES = 8
COMMANDS = {
    "js": ["node", HERE / "contention.mjs"],
    "asyncio": [sys.executable, "-B", HERE / "contention_client.py", "asyncio"],
    "threads": [sys.executable, "-B", HERE / "contention_client.py", "threads"],
}


def run_case(leader: object, processes: list[subprocess.Popen], count: int, callers: int) -> tuple[float, float, float]:
    """Each process makes `count` transactions. Returns the rate, the runs of a transaction, and the slowest time."""
    ask(leader, "PUT", COUNTER, {"n": 0})
    began, total = time.monotonic(), count * len(processes)
    for process in processes:
        print(json.dumps({"count": count, "callers": callers}), file=process.stdin, flush=True)
    outcomes = [json.loads(process.stdout.readline()) for process in processes]
    rate = total / (time.monotonic() - began)
    thrown, counted = sum(each["thrown"] for each in outcomes), ask(leader, "GET", COUNTER)["n"]
    if thrown or counted != total:
        raise Failure(f"of {total} transactions, {thrown} have thrown, and {counted} were counted")
    return rate, sum(each["runs"] for each in outcomes) / total, max(each["slowest"] for each in outcomes)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    leader, _ = make_cluster(3, STEADY).start().wait_formed()
    total, share = options.transactions, options.transactions // PROCESSES
    cases = {  # the processes, and the transactions and callers of each
        "one after another": (1, total // 3, 1),
        "at once, from one process": (1, total, total),
        f"at once, from {PROCESSES} processes": (PROCESSES, share, share),
        "two processes, one caller each": (2, total // 6, 1),
    }
    for client in options.clients.split(","):
        results: dict[str, list[tuple[float, float, float]]] = {name: [] for name in cases}
        with ExitStack() as stack:
            command, pipes = [*COMMANDS[client], leader.url], {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            processes = [stack.enter_context(subprocess.Popen(command, text=True, **pipes)) for _ in range(PROCESSES)]
            run_case(leader, processes, 10, 1)  # All have started after this.
            run_case(leader, processes[:1], total // 6, 1)  # A cold client would flatter the ratios.
            for name in in_turns(list(cases), options.rounds):
                number, count, callers = cases[name]
                results[name].append(run_case(leader, processes[:number], count, callers))
        print(f"{client:<34} a second   ratio   runs each   slowest")
        for name, rounds in results.items():
            rate, runs, slowest = map(median, zip(*rounds))
            ratio = median(ours[0] / base[0] for ours, base in zip(rounds, results["one after another"]))
            print(f"  {name:<32} {rate:8,.0f} {ratio:7.2f} {runs:11.1f} {slowest:7.2f} s", flush=True)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, transactions=3000, rounds=1, clients=",".join(COMMANDS)).parse_args())
