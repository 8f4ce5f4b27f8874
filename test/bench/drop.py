#!/usr/bin/env python3
"""Measures the slowest write to one collection while another, large collection is dropped.

    python3 test/bench/drop.py BUILD/coracle [--documents 1000000]

Three nodes run on this machine. One client writes small documents at the leader, one after the other. It does so for
some seconds before the drop, which shows the machine's own delays, and then from the drop on. The second period is
long enough for the nodes to free the documents and to take the snapshot that follows."""

import argparse
import http.client
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from nodes import NDJSON, Cluster, Failure, body_of, conclude, curl, new_folder, view_of

PERIOD_S = 10.0


def time_writes(port: int) -> list[tuple[float, float]]:
    """Returns the duration of each write in milliseconds, with the second of the period at which it began."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    writes, start = [], time.perf_counter()
    while (begin := time.perf_counter()) < start + PERIOD_S:
        connection.request("PUT", "/v1/collections/other/one", "{}", {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read()
        if response.status not in (200, 201):
            raise Failure(f"a write got {response.status}: {text[:300]!r}")
        writes.append(((time.perf_counter() - begin) * 1000, begin - start))
    return writes


def report(period: str, writes: list[tuple[float, float]]) -> None:
    slowest = ", ".join(f"{ms:.1f} ms (at {at:.2f} s)" for ms, at in sorted(writes, reverse=True)[:3])
    print(f"  {period}: {len(writes)} writes, median {statistics.median_low(writes)[0]:.2f} ms; slowest {slowest}")


def measure(cluster: Cluster, documents: int) -> None:
    with open(cluster.folder / "in", "w") as lines:
        lines.writelines(body_of(n, 1) + "\n" for n in range(documents))
    for node in cluster.nodes:
        node.start()
    leader = cluster.wait_formed()
    url = f"http://127.0.0.1:{leader.port}/v1/collections/d"
    headers = ["-H", f"Content-Type: {NDJSON}", "-H", "Prefer: return=minimal"]
    if failed := curl("-X", "POST", "-T", str(cluster.folder / "in"), *headers, url):
        raise Failure(f"the import failed: {failed[:300]!r}")
    (cluster.folder / "in").unlink()
    cluster.wait("all is applied", lambda: len({view_of(n)["applied"] for n in cluster.nodes}) == 1)
    os.sync()  # the import's own snapshots are not to be measured
    print(f"{documents} documents", flush=True)

    report("before the drop", time_writes(leader.port))
    with ThreadPoolExecutor(1) as pool:
        writes = pool.submit(time_writes, leader.port)
        curl("-X", "DELETE", url)
        report("from the drop on", writes.result())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("binary")
    parser.add_argument("--documents", type=int, default=1_000_000)
    options = parser.parse_args()
    binary = os.path.abspath(options.binary)
    cluster = Cluster(binary, new_folder(binary, "drop"), 3)
    return conclude(cluster.nodes, cluster.folder, lambda: measure(cluster, options.documents))


if __name__ == "__main__":
    sys.exit(main())
