#!/usr/bin/env python3
"""Measures the time and memory of `coracle undo`, and how much it delays another client.

    python3 test/bench/undo.py BUILD/coracle [--documents 100000,1000000]

Three nodes run on this machine, and the command runs beside a follower. For each size, a collection of documents of 140
bytes is imported. A drop of it is undone, and then a patch of all its documents. A dry run comes first, and shows the
part that reads the history. One client writes small documents at the leader, one after the other: before the mistakes,
and during each command. The exit status is 1 if other bytes come back than were imported."""

import argparse
import statistics
import time
from collections.abc import Callable

from measure import DEADLINE_S, ClusterMaker, Failure, check_export, import_documents, parser_of, run_benchmark
from measure import run_command, write_documents

from background import Background
from lines import wait_settled
from node import Node

QUIET_S = 2.0
MISTAKES = {"drop": ("DELETE", "", None), "patch": ("PATCH", "?id:exists=true&limit=all", '{"generation":2}')}


def beside_a_client(leader: Node, what: str, work: Callable[[], str | None]) -> float:
    """Prints what the work returns and how long the client's writes took meanwhile. Returns the work's seconds."""
    connection, writes_ms = leader.connect(), []

    def write() -> None:
        begin = time.perf_counter()
        answer = connection.request("PUT", "/v1/collections/other/one", "{}")
        if answer.status not in (200, 201):
            raise Failure(f"a write got {answer}")
        writes_ms.append((time.perf_counter() - begin) * 1000)

    with Background([write], pause_s=0.002) as client:
        client.wait_for(1, lambda: len(writes_ms))
        begin = time.perf_counter()
        note = work()
        took_s = time.perf_counter() - begin
    writes_ms.sort()
    print(
        f"  {what:15}{took_s:6.2f} s{note or '':26}  other writes: median {statistics.median(writes_ms):.1f} ms, "
        f"99% {writes_ms[len(writes_ms) * 99 // 100]:.1f} ms, slowest {writes_ms[-1]:.0f} ms",
        flush=True,
    )
    return took_s


def undo(host: Node, revision: str, option: str) -> str:
    return run_command(host, "undo", "d", "--to", revision, option, "--data-dir", host.data_dir)


def measure_size(make_cluster: ClusterMaker, documents: int) -> None:
    imported = make_cluster.folder / "in"
    size = write_documents(imported, documents)
    cluster = make_cluster().start()
    leader, (host, _) = cluster.wait_formed()
    print(f"{documents} documents, {size / 1e6:.0f} MB", flush=True)
    beside_a_client(leader, "nothing", lambda: time.sleep(QUIET_S))
    import_s = beside_a_client(leader, "import", lambda: import_documents(leader, imported))
    for mistake, (method, query, body) in MISTAKES.items():
        answer = leader.request(method, "/v1/collections/d" + query, body, timeout_s=DEADLINE_S)
        if answer.status // 100 != 2:
            raise Failure(f"the {mistake} got {answer}")
        revision = answer.header("coracle-revision-before")
        wait_settled(cluster.nodes)
        beside_a_client(leader, f"{mistake}: dry run", lambda: undo(host, revision, "--dry-run"))
        undo_s = beside_a_client(leader, f"{mistake}: undo", lambda: undo(host, revision, "--yes"))
        print(f"  {'':15}{undo_s / import_s:6.1f} times as long as the import")
        check_export(leader, imported)
    make_cluster.end(cluster)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    for documents in options.documents.split(","):
        measure_size(make_cluster, int(documents))


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents="100000,1000000").parse_args(), elections=True)
