#!/usr/bin/env python3
"""What the search for near keys adds to `coracle import --by` of a CSV file, against an older release.

    python3 -B test/bench/import_by_csv.py BUILD/coracle [--rows 1000000] [--beside VERSION|COMMIT|PROGRAM]

Each program has its own node, with a serial table and a unique index on e-mail addresses. They import each file in
turns. The first file fills the table. The second has all rows in random order and one new row in a hundred, so all
stored keys are read, and compared with all of the file's. The third has only ten new rows. The memory is the peak of
the command, which holds the file too. The last file shows what a row costs the node if the schema refuses it."""

import argparse
import random
from collections.abc import Iterable
from pathlib import Path

from measure import ClusterMaker, Failure, ask, parser_of, run_benchmark

from import_by import FIELDS, Cost, merge
from node import Node
from previous import old_program
from releases import LAST_RELEASE

REFUSAL_ROWS_MAX = 20_000


def start_node(make_cluster: ClusterMaker, program: str) -> Node:
    make_cluster.binary = program
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    ask(node, "PUT", "/v1/collections/users/schema/current?table=true", {"properties": FIELDS})
    ask(node, "PUT", "/v1/collections/users/indexes/email?unique=true")
    return node


def write_rows(path: Path, rows: Iterable[tuple[int, object]]) -> Path:
    with path.open("w") as file:
        file.write("email,points\n")
        file.writelines(f"user{number}@example.org,{points}\n" for number, points in rows)
    return path


def compare(title: str, nodes: list[Node], file: Path, stored_n: int) -> Cost:
    """Returns the cost for the new program, whose node is the first."""
    new, old = (merge(node, file, "email") for node in nodes)
    for node in nodes:
        if int(node.get("/v1/collections/users?limit=1").header("x-total-count")) != stored_n:
            raise Failure(f"{title}: {node.binary} has missed or doubled rows")
    print(f"{title}: {new.seconds:.2f} s against {old.seconds:.2f} s ({new.seconds / old.seconds:.2f} times), "
          f"{new.processor_s:.2f} s of CPU against {old.processor_s:.2f} s ({new.processor_s / old.processor_s:.2f} "
          f"times), {new.peak_bytes / 2**20:.0f} MiB against {old.peak_bytes / 2**20:.0f} MiB", flush=True)
    return new


def node_seconds(node: Node, file: Path, status: int) -> float:
    before_s = node.processor_s()
    merge(node, file, "email", status)
    return float(node.processor_s() - before_s)


def compare_refusals(nodes: list[Node], file: Path, rows_n: int) -> None:
    for every in (100, 10, 1):
        ratios = []
        for node in nodes:
            good_s = node_seconds(node, write_rows(file, ((number, 1) for number in range(rows_n))), 0)
            rows = ((number, 1 if number % every else 1.5) for number in range(rows_n))
            extra_s = node_seconds(node, write_rows(file, rows), 1) - good_s * (1 - 1 / every)
            ratios.append(extra_s * every / good_s)
        print(f"one row in {every} is refused: each costs the node {ratios[0]:.0f} good ones against {ratios[1]:.0f}")


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    nodes = [start_node(make_cluster, program) for program in (options.binary, old_program(options))]
    file, rows_n = make_cluster.folder / "rows.csv", options.rows
    compare("into an empty table", nodes, write_rows(file, ((number, 0) for number in range(rows_n))), rows_n)

    numbers = list(range(rows_n + rows_n // 100))
    random.Random(1).shuffle(numbers)
    whole = compare("all rows again", nodes, write_rows(file, ((number, 1) for number in numbers)), len(numbers))
    whole_file_bytes = file.stat().st_size

    new_rows = ((len(numbers) + number, 1) for number in range(10))
    few = compare("ten new rows", nodes, write_rows(file, new_rows), len(numbers) + 10)
    growth_bytes = whole.peak_bytes - few.peak_bytes
    print(f"memory for each row with its stored key: {growth_bytes / len(numbers):.0f} bytes, "
          f"of which the file has {whole_file_bytes / len(numbers):.0f}")
    compare_refusals(nodes, file, min(rows_n, REFUSAL_ROWS_MAX))


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=1_000_000, beside=LAST_RELEASE.version).parse_args())
