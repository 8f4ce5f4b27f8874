#!/usr/bin/env python3
"""Measures what a unique index costs: the slowest other write while it is declared, and the rate of writes with it.

    python3 test/bench/unique.py BUILD/coracle [--documents 1000000]

Three nodes run on this machine, with two equal collections of orders. One of them gets a unique index on `created`.
Meanwhile one client writes small documents, one after the other; the same period before shows the machine's own
delays. Then PUTs replace orders in each collection in turn, always with a new value in that field."""

import argparse
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from measure import ClusterMaker, ask, import_documents, in_turns, parser_of, run_benchmark, wait

import orders
from cluster import STEADY
from lines import wait_settled
from load_clients import write_until, wrk
from node import Node

CONNECTIONS = 64
INDEX = "/v1/collections/unique/indexes/created"
VALUES_PER_TURN = 10**8  # more than one turn of writes can use


def report_writes(period: str, starts: list[float], ends: list[float]) -> None:
    times_ms = [(end - start) * 1000 for start, end in zip(starts, ends)]
    median, slowest = statistics.median(times_ms), max(times_ms)
    print(f"  {period}: {len(times_ms)} other writes, median {median:.2f} ms, slowest {slowest:.1f} ms", flush=True)


def declare(entry: Node, nodes: list[Node]) -> float:
    """Returns the seconds until the response. It ends when each node has also built the index for its lists."""
    begin = time.perf_counter()
    while (answer := entry.request("PUT", f"{INDEX}?unique=true")).code == "outcome_unknown":
        continue
    took_s = time.perf_counter() - begin
    assert answer.status in (200, 201), answer
    wait("it is built", lambda: all(ask(node, "GET", INDEX)["state"] == "ready" for node in nodes), every_s=0.05)
    return took_s


def replacement(collection: str, documents: int, turn: int) -> str:
    """Returns the arguments of wrk.format() for a PUT that gives an order a value that none has had."""
    first = orders.FIRST_CREATED + documents + turn * VALUES_PER_TURN
    return f"""
        "PUT", string.format("/v1/collections/{collection}/o%07d", n * 7919 % {documents}),
        {{["Content-Type"] = "application/json", Prefer = "return=minimal"}},
        string.format('{{"user":"u%d","status":"paid","stage":"live","total":%d.5,"created":%d,'
          .. '"note":"Order x100077 by phone","tags":["t77","all"]}}', n % {orders.USERS}, n % 1000, {first} + n)"""


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    lines = orders.write_orders(make_cluster.folder / "orders", options.documents)
    cluster = make_cluster(3, STEADY).start()
    leader = cluster.wait_formed()[0]
    rates: dict[str, list[float]] = {"plain": [], "unique": []}
    for collection in rates:
        import_documents(leader, lines, collection)
    wait_settled(cluster.nodes)
    os.sync()  # the import's own snapshots are not to be measured
    print(f"{options.documents} orders in each of two collections", flush=True)

    end = time.perf_counter() + 3 * options.seconds
    report_writes("before", *write_until(leader.port, 1, 1, lambda now: now > end))
    with ThreadPoolExecutor(1) as pool:
        declared = pool.submit(declare, leader, cluster.nodes)
        report_writes("while declaring", *write_until(leader.port, 1, 1, lambda _: declared.done()))
    memory = ask(leader, "GET", INDEX)["memory_bytes"] / options.documents
    print(f"  the declaration took {declared.result():.2f} s; the index takes {memory:.0f} bytes a document")

    for turn, collection in enumerate(in_turns(list(rates), options.rounds)):
        request = replacement(collection, options.documents, turn)
        load = wrk(make_cluster.folder, leader.port, request, VALUES_PER_TURN, CONNECTIONS, options.seconds)
        rates[collection].append(load.requests / load.seconds)
    ratios = [unique / plain for unique, plain in zip(rates["unique"], rates["plain"])]
    print(
        f"  PUTs a second at {CONNECTIONS} connections: {statistics.median(rates['unique']):.0f} with the index, "
        f"{statistics.median(rates['plain']):.0f} without any; ratio {statistics.median(ratios):.2f} "
        f"({min(ratios):.2f} to {max(ratios):.2f} in {options.rounds} rounds)"
    )


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000, rounds=15, seconds=1.0).parse_args())
