#!/usr/bin/env python3
"""What `coracle import --by` costs, against a merge by id: time, and the command's memory for each row.

    python3 -B test/bench/import_by.py BUILD/coracle [--rows 1000000] [--rounds 1] [--unique true|caseless]
                                       [--by email|shop,email]

One node has a serial table with a unique index on e-mail addresses. The command merges a new value into every row, by
id and by address in turns, from NDJSON in random order. The memory for each row is the growth of the command's peak
from 20,000 rows to all. A CSV file is held in memory besides, with or without --by."""

import argparse
import os
import random
import statistics
import subprocess
import time
from pathlib import Path
from typing import Any, NamedTuple

from measure import ClusterMaker, Failure, ask, import_documents, in_turns, parser_of, run_benchmark

from node import Node

FIELDS = {"id": {"type": "integer", "x-serial": True}, "email": {"type": "string"}, "points": {"type": "integer"},
          "shop": {"type": "integer"}}
KEYS = {"id": '"id":{0}', "email": '"email":"user{0}@example.org"',
        "shop,email": '"shop":{0},"email":"user{0}@example.org"'}


def write_rows(path: Path, key: str, numbers: list[int], points: int) -> Path:
    with path.open("w") as file:
        file.writelines(f'{{{KEYS[key].format(number)},"points":{points}}}\n' for number in numbers)
    return path


class Cost(NamedTuple):
    seconds: float
    processor_s: float  # of command and node
    peak_bytes: int  # of the command


def run_import(node: Node, words: list[Any], exit_status: int = 0, piped: Path | None = None) -> Cost:
    began_s, node_before_s, peak_bytes = time.monotonic(), node.processor_s(), 0
    with subprocess.Popen(["cat", piped or os.devnull], stdout=subprocess.PIPE) as source, subprocess.Popen(
            [node.binary, "import", *words, "--node", node.address], stdin=source.stdout, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL) as command:
        # The peak that wait4() reports would include this process's memory before the exec.
        while (ended := os.wait4(command.pid, os.WNOHANG))[0] == 0:
            status = Path(f"/proc/{command.pid}/status").read_text().partition("VmHWM:")[2]
            peak_bytes = int(status.split()[0]) * 1024 if status else peak_bytes
            time.sleep(min(0.005, (time.monotonic() - began_s) / 50))
        command.returncode = os.waitstatus_to_exitcode(ended[1])
    if command.returncode != exit_status:
        raise Failure(f"the import has failed: {words}")
    processor_s = ended[2].ru_utime + ended[2].ru_stime + node.processor_s() - node_before_s
    return Cost(time.monotonic() - began_s, processor_s, peak_bytes)


def merge(node: Node, file: Path, key: str, exit_status: int = 0) -> Cost:
    by_key = [f"--by={key}"] if key != "id" else []
    return run_import(node, [file, "--collection=users", "--existing=merge", *by_key], exit_status)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    file, numbers = make_cluster.folder / "rows.ndjson", list(range(1, options.rows + 1))
    ask(node, "PUT", "/v1/collections/users/schema/current?table=true", {"properties": FIELDS})
    ask(node, "PUT", f"/v1/collections/users/indexes/{options.by}?unique={options.unique}")
    import_documents(node, write_rows(file, options.by, numbers, 0), "users")
    random.Random(1).shuffle(numbers)

    results: dict[str, list[Cost]] = {key: [] for key in ("id", options.by)}
    for points, key in enumerate(in_turns(list(results), options.rounds), 1):
        results[key].append(merge(node, write_rows(file, key, numbers, points), key))
        if int(node.get(f"/v1/collections/users?points:eq={points}").header("x-total-count")) != options.rows:
            raise Failure(f"the merge by {key} has missed rows")
    medians = {key: [statistics.median(values) for values in zip(*runs)] for key, runs in results.items()}
    for key, (seconds, processor_s, peak_bytes) in medians.items():
        print(f"by {key:5}: {seconds:5.1f} s, {processor_s:5.1f} s of CPU, {peak_bytes / 2**20:4.0f} MiB")

    few = numbers[:min(20_000, options.rows // 2)]
    growth_bytes = medians[options.by][2] - merge(node, write_rows(file, options.by, few, 0), options.by)[2]
    time_ratio, processor_ratio = (medians[options.by][i] / medians["id"][i] for i in (0, 1))
    print(f"--by takes {time_ratio:.2f} times the time, {processor_ratio:.2f} times the CPU, "
          f"and {growth_bytes / (options.rows - len(few)):.0f} bytes for each row")


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rows=1_000_000, rounds=1, unique="true", by="email").parse_args())
