#!/usr/bin/env python3
"""Measures the time and memory of `coracle undo`, and how much it delays another client.

    python3 test/bench/undo.py BUILD/coracle [--rows 100000] [--rounds 5] [--history 1000] [--documents 100000,1000000]

The first part compares three undos with a restore of the same table, which has --rows orders. Each run has a new single
node. Its figure is the processor time of the command and the node together. --rounds 0 leaves this part out.

The second part undoes the delete of one document, on a node with --history megabytes of older history and on one
without. That node has had the same writes, and then its folder `history` was deleted. --history 0 leaves this part out.

In the third part, three nodes run on this machine, and the command runs beside a follower. For each size of
--documents, a collection of documents of 140 bytes is imported. A drop of it is undone, and then a patch of all its
documents. A dry run comes first, and shows the part that reads the history. One client writes small documents at the
leader, one after the other: before the mistakes, and during each command. --documents '' leaves this part out.

The exit status is 1 if other documents come back than were imported."""

import argparse
import json
import resource
import shlex
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from measure import DEADLINE_S, ClusterMaker, Failure, check_export, import_documents, parser_of, run_benchmark
from measure import ask, in_turns, run_command, write_documents

from background import Background
from lines import wait_settled
from node import Node

QUIET_S = 2.0
HISTORY_ROUNDS = 5
MISTAKES = {
    "drop": ("DELETE", "?drop=true", None),
    "patch": ("PATCH", "?id:exists=true&limit=all", '{"generation":2}'),
}

ORDER = {
    "id": {"type": "integer", "x-serial": True},
    "customer": {"type": "string"},
    "total": {"type": "number"},
    "state": {"enum": ["open", "paid"], "default": "open"},
    "created": {"type": "string", "format": "date-time", "x-timestamp": "created"},
    "updated": {"type": "string", "format": "date-time", "x-timestamp": "updated"},
}
RESTORE = "restore"
TABLE_MISTAKES = {
    "undo of a patch": ["patch", "orders", "--where", "id:exists=true", '{"total":0}'],
    "undo of a drop": ["drop", "orders"],
    "undo of a drop with declarations": ["drop", "orders", "--declarations"],
}


# ---- Beside a restore


def output_of(node: Node, *words: object) -> str:
    done = subprocess.run(
        [node.binary, *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        raise Failure(f"{words}: {done.stdout}{done.stderr}")
    return done.stdout


def processor_s_of_commands() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def wait_idle(node: Node) -> float:
    """Returns the node's processor time, once it has ended the work that follows a command, such as a snapshot."""
    while True:
        before_s = node.processor_s()
        time.sleep(0.2)
        if node.processor_s() - before_s < 0.002:
            return float(node.processor_s())


def export_orders(node: Node) -> str:
    """Leaves `updated` out, since the undo of a patch sets it."""
    return output_of(node, "export", "orders", "--fields=id,customer,total,state,created", "--node", node.address)


def measure_way_back(make_cluster: ClusterMaker, rows: Path, way: str) -> tuple[float, float]:
    """Makes the mistake, and returns the processor seconds of the command and of the node for taking it back."""
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    ask(node, "PUT", "/v1/collections/orders/schema/current?table=true", {"properties": ORDER, "required": ["total"]})
    import_documents(node, rows, "orders")
    orders = export_orders(node)

    if way == RESTORE:
        backup = rows.with_name("backup")
        backup.write_text(output_of(node, "backup", "-", "--node", node.address))
        output_of(node, "drop", "orders", "--declarations", "--yes", "--node", node.address)
        words = ["restore", str(backup), "--node", node.address]
    else:
        report = output_of(node, *TABLE_MISTAKES[way], "--yes", "--output=json", "--node", node.address)
        words = [*shlex.split(json.loads(report)["undo"])[1:], "--data-dir", str(node.data_dir)]

    node_before_s, command_before_s = wait_idle(node), processor_s_of_commands()
    output_of(node, *words, "--yes")
    spent_s = processor_s_of_commands() - command_before_s, wait_idle(node) - node_before_s
    if export_orders(node) != orders:
        raise Failure(f"the {way} has brought other orders back")
    make_cluster.end(cluster)
    return spent_s


def compare_with_restore(make_cluster: ClusterMaker, rows_n: int, rounds: int) -> None:
    rows = make_cluster.folder / "orders"
    with open(rows, "w") as lines:
        lines.writelines(
            json.dumps({"id": n, "customer": f"customer{n % 5000}@example.com", "total": n % 900 + 0.5}) + "\n"
            for n in range(1, rows_n + 1)
        )
    runs: dict[str, list[tuple[float, float]]] = {way: [] for way in (RESTORE, *TABLE_MISTAKES)}
    for way in in_turns(list(runs), rounds):
        runs[way].append(measure_way_back(make_cluster, rows, way))

    print(f"{rows_n} rows of a table, processor seconds, medians of {rounds} rounds")
    print(f"  {'':34}command    node    both  times a restore")
    for way, spent in runs.items():
        command_s, node_s = (statistics.median(part) for part in zip(*spent))
        ratios = [sum(own) / sum(restore) for own, restore in zip(spent, runs[RESTORE])]
        print(
            f"  {way:34}{command_s:7.3f}{node_s:8.3f}{statistics.median(map(sum, spent)):8.3f}"
            f"  {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})",
            flush=True,
        )


# ---- After a long history


def undo_one_delete(node: Node) -> tuple[float, float]:
    """Returns the seconds of the command, and its processor seconds. A command's delete has a change id, so the undo
    must find out where that change begins."""
    ask(node, "PUT", "/v1/collections/notes/a", {"n": 1})
    report = output_of(node, "delete", "notes", "--where", "n:eq=1", "--yes", "--output=json", "--node", node.address)
    wait_idle(node)
    begin_s, before_s = time.perf_counter(), processor_s_of_commands()
    output_of(node, *shlex.split(json.loads(report)["undo"])[1:], "--yes", "--data-dir", node.data_dir)
    spent_s = time.perf_counter() - begin_s, processor_s_of_commands() - before_s
    ask(node, "GET", "/v1/collections/notes/a")
    return spent_s


def write_history(node: Node, megabytes: int) -> Path:
    """Replaces a thousand documents again and again, in transactions. Returns the folder of the history."""
    folder = Path(node.data_dir, "history")
    puts = [{"method": "put", "path": f"other/d{n}", "body": {"text": "x" * 970}} for n in range(1000)]
    while sum(file.stat().st_size for file in folder.glob("*.log")) < megabytes * 1e6:
        ask(node, "POST", "/v1/transactions", {"operations": puts}, {"Prefer": "return=minimal"})
    wait_idle(node)
    return folder


def compare_histories(make_cluster: ClusterMaker, megabytes: int) -> None:
    clusters = {name: make_cluster(1).start() for name in ("with", "without")}
    nodes = {name: cluster.wait_leader() for name, cluster in clusters.items()}
    for name, node in nodes.items():
        folder = write_history(node, megabytes)
        node.stop()
        if name == "without":
            shutil.rmtree(folder)
        node.start().wait_ready()

    runs: dict[str, list[tuple[float, float]]] = {name: [] for name in nodes}
    for name in in_turns(list(nodes), HISTORY_ROUNDS):
        runs[name].append(undo_one_delete(nodes[name]))
    for cluster in clusters.values():
        make_cluster.end(cluster)

    with_s, without_s = ([statistics.median(part) for part in zip(*spent)] for spent in runs.values())
    print(f"the undo of one document, medians of {HISTORY_ROUNDS} rounds")
    print(f"  {'':34}seconds  processor")
    print(f"  {f'with {megabytes} MB of older history':34}{with_s[0]:7.3f}{with_s[1]:11.3f}")
    print(f"  {'without':34}{without_s[0]:7.3f}{without_s[1]:11.3f}")
    print(f"  {'ratio':34}{with_s[0] / without_s[0]:7.2f}{with_s[1] / without_s[1]:11.2f}", flush=True)


# ---- Beside another client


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
    if options.rounds > 0:
        compare_with_restore(make_cluster, options.rows, options.rounds)
    if options.history > 0:
        compare_histories(make_cluster, options.history)
    for documents in filter(None, options.documents.split(",")):
        measure_size(make_cluster, int(documents))


if __name__ == "__main__":
    parser = parser_of(__doc__, rows=100000, rounds=5, history=1000, documents="100000,1000000")
    run_benchmark(measure, parser.parse_args(), elections=True)
