#!/usr/bin/env python3
"""How soon a restarted node has its indexes, and how much memory it takes to build them.

    python3 test/bench/index_build.py BUILD/coracle [--documents 1000000] [--restarts 3] [--keep FOLDER]

One node holds the orders of orders.py, with six indexes. Each restart measures the time until /readyz says 200,
and until all indexes are ready. Other processes on the machine distort the time on the clock, so the processor time
is printed too. The last round removes the indexes and declares them again. The exit status is 1 if a list changes.

--keep leaves the data directory in FOLDER, and a later run uses it again. `make bench NAME=turns` checks the work of
each turn of a build."""

import argparse
import re
import time
from pathlib import Path
from typing import Any

from measure import ClusterMaker, Failure, ask, import_documents, parser_of, run_benchmark, wait
from orders import ORDERS, WORDS, indexed_lists, write_orders

from node import Node

INDEXES = ["user", "status", "created", "tags", "total", WORDS]
BUILD_DEADLINE_S = 900.0


def declare_and_wait(node: Node) -> None:
    """Asks /v1/indexes, which older versions of the program have too."""
    for name in INDEXES:
        ask(node, "PUT", f"{ORDERS}/indexes/{name}")

    def are_ready() -> bool:
        return [index["state"] for index in ask(node, "GET", "/v1/indexes")] == ["ready"] * len(INDEXES)

    wait("the indexes are ready", are_ready, deadline_s=BUILD_DEADLINE_S, every_s=0.01)


def start(node: Node) -> None:
    node.start()
    wait("the node is ready", lambda: node.get("/readyz").status == 200, deadline_s=BUILD_DEADLINE_S, every_s=0.005)


def pages(node: Node, documents: int) -> list[Any]:
    return [ask(node, "GET", query.target) for query in indexed_lists(documents)]


def reset_peak_memory(node: Node) -> None:
    Path(f"/proc/{node.pid}/clear_refs").write_text("5")


def print_memory_and_turns(node: Node) -> None:
    peak, final = node.memory_bytes("VmHWM"), node.memory_bytes()
    turn_s = re.findall(r"^coracle_loop_turn_longest_seconds\S* (\S+)", node.get("/metrics").body.decode(), re.M)[0]
    print(f"  memory: at most {peak >> 20} MiB during the build, which is {peak / final:.2f} times the final "
          f"{final >> 20} MiB; longest turn of the last minutes {float(turn_s) * 1000:.1f} ms", flush=True)


def measure_restart(node: Node) -> None:
    if node.is_running:
        node.stop()
    begin = time.perf_counter()
    start(node)
    ready_s, ready_cpu_s, start_peak = time.perf_counter() - begin, node.processor_s(), node.memory_bytes("VmHWM")
    reset_peak_memory(node)
    declare_and_wait(node)  # an interrupted run may have removed some
    built_s, built_cpu_s = time.perf_counter() - begin, node.processor_s()
    print(f"ready after {ready_s:.2f} s and at most {start_peak >> 20} MiB; indexes after {built_s:.2f} s, "
          f"{built_s / ready_s:.1f} times as long")
    print(f"  processor: {ready_cpu_s:.2f} s and {built_cpu_s:.2f} s, {built_cpu_s / ready_cpu_s:.1f} times as much")
    print_memory_and_turns(node)


def measure_declaration(node: Node) -> None:
    for name in INDEXES:
        ask(node, "DELETE", f"{ORDERS}/indexes/{name}")
    reset_peak_memory(node)
    begin, begin_cpu_s = time.perf_counter(), node.processor_s()
    declare_and_wait(node)
    print(f"declared again in {time.perf_counter() - begin:.2f} s; processor: {node.processor_s() - begin_cpu_s:.2f} s")
    print_memory_and_turns(node)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    node = make_cluster(1).nodes[0]
    if options.keep:
        node.data_dir = Path(options.keep).resolve() / str(options.documents)
        node.data_dir.parent.mkdir(parents=True, exist_ok=True)
    if not node.data_dir.exists():
        start(node)
        lines = write_orders(node.folder / "orders.ndjson", options.documents)
        import_documents(node, lines, "orders")
        lines.unlink()
        for name in INDEXES:
            ask(node, "PUT", f"{ORDERS}/indexes/{name}")
        node.stop()

    print(f"{options.documents} orders, with the indexes {' '.join(INDEXES)}")
    for _ in range(options.restarts):
        measure_restart(node)
    before = pages(node, options.documents)
    measure_declaration(node)
    if pages(node, options.documents) != before:
        raise Failure("a list has changed")
    node.stop()


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000, restarts=3, keep="").parse_args())
