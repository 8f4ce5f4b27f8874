"""Goal: each printed undo works after the next snapshot, or its question has warned; and with room it does not warn.

Method: each node has a small disk, which the data fills to some percent. After the change, ordinary writes continue
until every node has a newer snapshot. Then the printed undo runs. CORACLE_UNDO_DISK_MIB selects the whole sweep, on
disks of that size and with the default options."""

import contextlib
import itertools
import json
import os
import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from subprocess import CompletedProcess

import mounts
import pytest
import related
from client import wait_until
from cluster import Cluster
from commands.test_bulk_commands import MakeCluster, ask
from commands.test_table_commands import ITEMS, command
from node import Node

MIB = 1 << 20
DOCUMENT_BYTES = 20_000
UNDO_LIMIT_S = 600
TEXT = "x" * DOCUMENT_BYTES
MINIMAL = {"Prefer": "return=minimal"}
CHANGES = {
    "drop": ("drop", "items"),
    "delete": ("delete", "items", "--where", "half:eq=0"),
    "patch": ("patch", "items", "--where", "price:eq=1", '{"price":0}'),
    "delete-one": ("delete", "items", "--where", "id:eq=0"),
    "null": ("delete", "prices", "--where", "id:eq=1"),  # One delete sets a null in all items.
}
if "CORACLE_UNDO_DISK_MIB" in os.environ:
    DISK_MIB, OPTIONS = int(os.environ["CORACLE_UNDO_DISK_MIB"]), []
    CASES = list(itertools.product((1, 3), (10, 25, 40, 60), ("drop", "delete", "patch", "null")))
else:
    DISK_MIB, OPTIONS = 160, ["--compact-bytes", "4M"]
    CASES = [(1, 8, "patch"), (1, 10, "delete-one"), (1, 25, "drop"), (1, 25, "patch"), (1, 25, "null")]
StartOnDisks = Callable[..., Cluster]
REASON = mounts.why_not()
pytestmark = [pytest.mark.long, pytest.mark.skipif(REASON is not None, reason=str(REASON))]


@pytest.fixture
def start_on_disks(make_cluster: MakeCluster, tmp_path: Path) -> Iterator[StartOnDisks]:
    def start(*sizes_mib: int) -> Cluster:
        cluster = make_cluster(len(sizes_mib), OPTIONS)
        for node, size_mib in zip(cluster.nodes, sizes_mib):
            node.data_dir = stack.enter_context(mounts.Tmpfs(tmp_path / f"disk-{node.name}", size_mib)).point / "data"
        stack.callback(cluster.kill_all)
        cluster.start().wait_formed()
        wait_until("the disks are measured", lambda: all(node.view()["history"] for node in cluster.nodes))
        return cluster

    mounts.enter_namespace()
    with contextlib.ExitStack() as stack:
        yield start


def fill(node: Node, count: int) -> None:
    for first in range(0, count, 100):
        numbers = range(first, min(first + 100, count))
        lines = "\n".join(json.dumps({"id": n, "half": n % 2, "price": 1, "text": TEXT}) for n in numbers)
        answer = node.request("POST", ITEMS, lines, MINIMAL | {"Content-Type": "application/x-ndjson"})
        assert (answer.status, answer.body) == (200, b""), answer


def snapshot_index(node: Node) -> int:
    return max((int(path.name, 16) for path in (node.data_dir / "snapshot").glob("0*")), default=0)


def write_until_snapshot(cluster: Cluster, node: Node) -> bool:
    """Returns False if the disk fills first."""
    revision, body = node.view()["commit"], json.dumps({"text": "x" * 100_000})
    with node.connect() as connection:
        while any(snapshot_index(other) < revision for other in cluster.nodes):
            wait_until("no snapshot is being written", lambda: not any(map(is_writing_snapshot, cluster.nodes)))
            if connection.request("PUT", "/v1/collections/others/a", body, MINIMAL).status // 100 != 2:
                return False
    return True


def is_writing_snapshot(node: Node) -> bool:
    return any((node.data_dir / "snapshot").glob("[!0]*"))


def wait_trimmed(node: Node) -> None:
    """The node trims its history whenever it measures it, and each measurement has another reach."""
    before = node.view()["history"]
    wait_until("the history is measured again", lambda: node.view()["history"] != before)


@pytest.mark.parametrize("nodes, percent, change", CASES)
def test_the_undo_works_or_the_question_has_warned(
    start_on_disks: StartOnDisks, measured: Callable[[str], None], nodes: int, percent: int, change: str
) -> None:
    cluster = start_on_disks(*[DISK_MIB] * nodes)
    node, count = cluster.wait_leader(), DISK_MIB * MIB * percent // 100 // DOCUMENT_BYTES
    fill(node, count)
    if change == "null":
        related.store(node, "prices", [{"id": 1}])
        related.refer(node, "items", "price", "prices", "null")
    wait_trimmed(node)
    findings = [finding["code"] for finding in node.view()["health"]["findings"]]
    terminal = ask(node, *CHANGES[change])
    has_warned = "warning: an undo may be" in terminal.text
    if has_warned:
        assert "history_at_risk" in findings
    is_complete = terminal.end(b"y\n")[0] == 0
    has_snapshot = is_complete and write_until_snapshot(cluster, node)
    wait_trimmed(node)

    (line,) = re.findall(r"coracle (undo [^\r\n]*)", terminal.text)
    undo = [*shlex.split(line), "--timeout=5" if has_warned else "--timeout=300"]  # it waits while a disk is full

    def run_undo(on: Node, option: str) -> CompletedProcess[str]:
        return command(node, *undo, option, "--data-dir", on.data_dir, status=None, timeout=UNDO_LIMIT_S)

    keepers = [other for other in cluster.nodes if run_undo(other, "--dry-run").returncode == 0]
    done = run_undo(node, "--yes")
    works = done.returncode == 0 and int(command(node, "count", "items", "price:eq=1").stdout) == count
    measured(
        f"{change} at {percent} %: warned {has_warned}, complete {is_complete}, snapshot {has_snapshot}, "
        f"kept on {len(keepers)} of {nodes}, undone {works}"
    )
    assert has_warned or (has_snapshot and works and len(keepers) == nodes), done
    has_room = percent <= (25 if change == "drop" else 10)
    assert not (has_warned and has_room)


def test_scripts_and_status_learn_which_node_has_room(start_on_disks: StartOnDisks) -> None:
    cluster = start_on_disks(56, 1024)
    small, large = cluster.nodes
    fill(cluster.wait_leader(), 30)
    wait_trimmed(small)
    for option in ("--dry-run", "--yes"):
        assert f"possible only on {large.name}," in command(small, *CHANGES["patch"], option).stderr
    status = command(small, "status").stdout
    assert re.findall(r"Node (\S+) may be unable to undo", status) == [small.name]
