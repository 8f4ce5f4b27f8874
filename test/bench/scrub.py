#!/usr/bin/env python3
"""What the scrub costs: writes a second while all nodes scrub without a break, against --scrub-interval off.

    python3 -B test/bench/scrub.py BUILD/coracle [--documents 1000000] [--rounds 15] [--seconds 2] [--connections 64]

Two clusters of three nodes on this machine take turns, and the other one is stopped meanwhile. Each has imported the
documents, and wrk replaces 10,000 more. The nodes have the default election timeout. The run fails if the scrubbing
cluster holds an election while it runs, or reports damage."""

import statistics
from argparse import Namespace

from measure import Failure, compare_rates, import_documents, parser_of, run_benchmark, write_documents

import monitoring
from cluster import Maker
from history_cost import DOCUMENTS, PUT
from load_clients import wrk
from node import Node


def scrubbed_bytes(node: Node) -> float:
    return monitoring.parse(node.get("/metrics").body.decode())[1]["coracle_scrub_read_bytes_total", ()]


def measure(make_cluster: Maker, options: Namespace) -> None:
    path = make_cluster.folder / "documents.ndjson"
    write_documents(path, options.documents)
    clusters = {}
    for scrubs in (False, True):
        cluster = clusters[scrubs] = make_cluster(3, ["--scrub-interval", "1s" if scrubs else "off"]).start()
        import_documents(cluster.wait_formed()[0], path)
        for node in cluster.nodes:
            node.pause()
    speeds = []
    costs_us: dict[bool, list[float]] = {False: [], True: []}  # of the nodes' processor time, for each write

    def rate(scrubs: bool, _: int = 0) -> float:
        cluster = clusters[scrubs]
        for node in cluster.nodes:
            node.resume()
        leader, _ = cluster.wait_formed()
        term, read_bytes = leader.view()["term"], scrubbed_bytes(leader)
        used_s = sum(node.processor_s() for node in cluster.nodes)
        load = wrk(make_cluster.folder, leader.port, PUT, DOCUMENTS, options.connections, options.seconds)
        costs_us[scrubs].append(1e6 * (sum(node.processor_s() for node in cluster.nodes) - used_s) / load.requests)
        if scrubs:
            speeds.append((scrubbed_bytes(leader) - read_bytes) / load.seconds)
            if any(node.view()["term"] != term or node.logged("scrub:") for node in cluster.nodes):
                raise Failure("the scrub has caused an election, or has reported damage")
        for node in cluster.nodes:
            node.pause()
        return load.rate

    for scrubs in clusters:
        rate(scrubs)  # creates the documents
    compare_rates("Writes during a scrub", rate, options.rounds)
    if not any(speeds):
        raise Failure("the leader has not scrubbed")
    plain_us, scrubbing_us = (statistics.median(costs_us[scrubs]) for scrubs in (False, True))
    print(f"Processor time for a write: {scrubbing_us:.0f} µs, and {plain_us:.0f} without")
    print(f"The leader scrubbed {sum(speeds) / len(speeds) / 1e6:.1f} MB a second meanwhile, and no election was held")


if __name__ == "__main__":
    run_benchmark(
        measure,
        parser_of(__doc__, documents=1_000_000, rounds=15, seconds=2, connections=64).parse_args(),
        elections=True,
    )
