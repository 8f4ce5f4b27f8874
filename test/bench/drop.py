#!/usr/bin/env python3
"""Measures the slowest write to one collection while another, large collection is dropped.

    python3 test/bench/drop.py BUILD/coracle [--documents 1000000]

Three nodes run on this machine. One client writes small documents at the leader, one after the other. It does so for
some seconds before the drop, which shows the machine's own delays, and then from the drop on. Each period is ten
seconds long. Freeing many millions of documents can take longer than that."""

import argparse
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from measure import ClusterMaker, Failure, ask, import_documents, parser_of, run_benchmark, write_documents

from lines import wait_settled
from node import Node

PERIOD_S = 10.0


def time_writes(leader: Node) -> list[tuple[float, float]]:
    """Returns the duration of each write in milliseconds, with the second of the period at which it began."""
    connection = leader.connect()
    writes, start = [], time.perf_counter()
    while (begin := time.perf_counter()) < start + PERIOD_S:
        answer = connection.request("PUT", "/v1/collections/other/one", "{}")
        if answer.status not in (200, 201):
            raise Failure(f"a write got {answer}")
        writes.append(((time.perf_counter() - begin) * 1000, begin - start))
    return writes


def report(period: str, writes: list[tuple[float, float]]) -> None:
    slowest = ", ".join(f"{ms:.1f} ms (at {at:.2f} s)" for ms, at in sorted(writes, reverse=True)[:3])
    print(f"  {period}: {len(writes)} writes, median {statistics.median_low(writes)[0]:.2f} ms; slowest {slowest}")


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    lines = make_cluster.folder / "in"
    write_documents(lines, options.documents)
    leader, followers = make_cluster().start().wait_formed()
    import_documents(leader, lines)
    lines.unlink()
    wait_settled([leader, *followers])
    os.sync()  # the import's own snapshots are not to be measured
    print(f"{options.documents} documents", flush=True)

    report("before the drop", time_writes(leader))
    with ThreadPoolExecutor(1) as pool:
        writes = pool.submit(time_writes, leader)
        ask(leader, "DELETE", "/v1/collections/d")
        report("from the drop on", writes.result())


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000).parse_args())
