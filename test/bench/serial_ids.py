#!/usr/bin/env python3
"""What serial ids cost: posts a second, and memory, against the same table with ULIDs.

    python3 -B test/bench/serial_ids.py BUILD/coracle [--rounds 9] [--seconds 2] [--connections 64] [--documents N]

wrk posts to two tables of one cluster of three nodes, in turns. Then two single nodes import the same documents
without ids, and report their memory."""

import argparse

from measure import ClusterMaker, Failure, ask, compare_rates, import_documents, parser_of, run_benchmark

from load_clients import wrk
from node import Node

DOCUMENT = '{"name":"abcdefgh","price":12.5}'
IDS = {"ulids": {"type": "string"}, "serial": {"type": "integer", "x-serial": True}}


def declare(leader: Node, table: str) -> None:
    fields = {"id": IDS[table], "name": {"type": "string"}, "price": {"type": "number"}}
    ask(leader, "PUT", f"/v1/collections/{table}/schema/current?table=true", {"properties": fields})


def measure_rates(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    cluster = make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    for table in IDS:
        declare(leader, table)

    def rate(is_serial: bool, _: int) -> float:
        path = "/v1/collections/" + ("serial" if is_serial else "ulids")
        post = f""""POST", "{path}", {{["Content-Type"] = "application/json"}}, '{DOCUMENT}'"""
        return wrk(make_cluster.folder, leader.port, post, 1, options.connections, options.seconds).rate

    compare_rates("Posts with serial ids", rate, options.rounds)
    last = leader.get("/v1/collections/serial?sort=-id&limit=1")
    if last.json()[0]["id"] != int(last.header("x-total-count")):
        raise Failure("the ids have a gap")
    make_cluster.end(cluster)


def measure_memory(make_cluster: ClusterMaker, documents: int) -> None:
    file = make_cluster.folder / "documents.ndjson"
    file.write_text(f"{DOCUMENT}\n" * documents)
    for table in IDS:
        cluster = make_cluster(1, ["--expect", "1"]).start()
        node = cluster.wait_leader()
        declare(node, table)
        import_documents(node, file, table)
        index_mib = sum(index["memory_bytes"] for index in ask(node, "GET", "/v1/indexes")) / 2**20
        print(f"{documents:,} ids, {table}: {node.memory_bytes() / 2**20:.0f} MiB, with {index_mib:.1f} for indexes")
        make_cluster.end(cluster)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    measure_rates(make_cluster, options)
    measure_memory(make_cluster, options.documents)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=9, seconds=2, connections=64, documents=1_000_000).parse_args())
