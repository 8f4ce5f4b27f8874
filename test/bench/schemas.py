#!/usr/bin/env python3
"""Measures what a schema costs: the slowest other write while it is declared, and the rate of writes with it.

    python3 test/bench/schemas.py BUILD/coracle [--documents 1000000] [--before PROGRAM]

Three nodes run on this machine, with two equal collections of documents with ten fields. One collection gets a schema
for all ten. Meanwhile one client writes to that collection, one document after the other; the same period before
shows the machine's own delays. Then PUTs replace documents in each collection in turn. With --before, a cluster of
another program, such as one without schemas, takes its turns too."""

import argparse
import json
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from measure import ClusterMaker, ask, import_documents, in_turns, parser_of, run_benchmark

from cluster import STEADY
from lines import wait_settled
from load_clients import write_until, wrk
from node import Node
from unique import report_writes

CONNECTIONS = 64
CHECKED, PLAIN = "d", "plain"  # write_until() writes to the first
FIELDS = (
    '"user":"u%d","status":"paid","total":%d.5,"count":3,"created":1700000000,"gift":false,"mail":"ada@example.org",'
    '"note":"Order by phone","tags":["t77","all"],"city":null'
)
PROPERTIES = {
    "user": {"type": "string", "minLength": 1, "maxLength": 40},
    "status": {"enum": ["open", "paid", "sent"]},
    "total": {"type": "number", "minimum": 0},
    "count": {"type": "integer", "minimum": 1, "maximum": 1000},
    "created": {"type": "integer"},
    "gift": {"type": "boolean"},
    "mail": {"type": "string", "pattern": "^[^@ ]+@[^@ ]+$"},
    "note": {"type": "string"},
    "tags": {"type": "array", "items": {"type": "string"}, "maxItems": 10},
    "city": {"type": ["string", "null"]},
}
ORDER = {"type": "object", "properties": PROPERTIES, "required": list(PROPERTIES), "additionalProperties": False}


def replacement(collection: str, documents: int) -> str:
    """Returns the arguments of wrk.format() for a PUT that replaces a document."""
    return f"""
        "PUT", string.format("/v1/collections/{collection}/o%07d", n * 7919 % {documents}),
        {{["Content-Type"] = "application/json", Prefer = "return=minimal"}},
        string.format('{{{FIELDS}}}', n % 1000, n % 977)"""


def start(make_cluster: ClusterMaker, options: argparse.Namespace, binary: str) -> Node:
    """Returns the leader of a cluster with both collections."""
    lines = make_cluster.folder / "orders"
    with open(lines, "w") as file:
        file.writelines(f'{{"id":"o{n:07}",{FIELDS % (n % 1000, n % 977)}}}\n' for n in range(options.documents))
    cluster = make_cluster(3, STEADY)
    for node in cluster.nodes:
        node.binary = binary
    leader: Node = cluster.start().wait_formed()[0]
    for collection in (CHECKED, PLAIN):
        import_documents(leader, lines, collection)
    wait_settled(cluster.nodes)
    os.sync()  # the import's own snapshots are not to be measured
    return leader


def declare(leader: Node) -> float:
    """Returns the seconds until the response. The schema also admits the documents of write_until()."""
    begin = time.perf_counter()
    ask(leader, "PUT", f"/v1/collections/{CHECKED}/schema/current", {"anyOf": [ORDER, {"required": ["filling"]}]})
    return time.perf_counter() - begin


def report_ratio(what: str, rates: list[float], others: list[float]) -> None:
    ratios = [rate / other for rate, other in zip(rates, others)]
    print(
        f"  PUTs a second {what}: {statistics.median(rates):.0f} and {statistics.median(others):.0f}; ratio "
        f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f} in {len(ratios)} rounds)"
    )


def compare(
    make_cluster: ClusterMaker, options: argparse.Namespace, what: str, targets: list[tuple[Node, str]]
) -> None:
    rates: dict[int, list[float]] = {0: [], 1: []}
    for side in in_turns([0, 1], options.rounds):
        node, collection = targets[side]
        request = replacement(collection, options.documents)
        load = wrk(make_cluster.folder, node.port, request, options.documents, CONNECTIONS, options.seconds)
        rates[side].append(load.requests / load.seconds)
    report_ratio(what, rates[0], rates[1])


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    leader = start(make_cluster, options, options.binary)
    print(f"{options.documents} documents in each of two collections; {CONNECTIONS} connections", flush=True)
    if options.before:
        before = start(make_cluster, options, options.before)
        compare(make_cluster, options, "without a schema, now and before", [(leader, PLAIN), (before, PLAIN)])

    end = time.perf_counter() + 3 * options.seconds
    report_writes("before declaring", *write_until(leader.port, 1, 1, lambda now: now > end))
    with ThreadPoolExecutor(1) as pool:
        declared = pool.submit(declare, leader)
        report_writes("while declaring", *write_until(leader.port, 1, 1, lambda _: declared.done()))
    print(f"  the declaration took {declared.result():.2f} s", flush=True)

    ask(leader, "PUT", f"/v1/collections/{CHECKED}/schema/current?existing=keep", ORDER)
    print(f"  the schema has {len(json.dumps(ORDER))} bytes")
    compare(make_cluster, options, "with and without a schema", [(leader, CHECKED), (leader, PLAIN)])


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000, rounds=15, seconds=1.0, before="").parse_args())
