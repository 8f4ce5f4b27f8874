"""One node at a time has a bad disk, which flips bytes and loses files. A running node must repair that. A starting
node must repair it too, or refuse to start, and is then emptied as the manual says. A stopping node must
first finish its repair."""

import collections
import contextlib
import itertools
import json
import os
import random
import re
from pathlib import Path
from typing import NamedTuple

import monitoring
from client import wait_until
from cluster import Cluster
from node import Node
from process import run

# A pattern is drawn first, or nearly all harm would go to the history's many files.
PATTERNS = ["meta-?", "commit", "log/spare", "log/0*", "log/0*", "snapshot/0*", "history/*.log", "history/*.snapshot",
            "history/*.times"]
NEEDED = ["log/0*", "snapshot/0*"]  # by a start
SCRUB_DEADLINE_S = 300  # a scrub slows down with the machine
NEIGHBOURS = 64  # the bytes on each side of a flipped one, by which it is recognised


class Flip(NamedTuple):
    path: Path
    offset: int
    content: bytes  # from that offset on, with the flipped byte

    def is_in(self, path: Path) -> bool:
        with open(path, "rb") as file:
            return os.pread(file.fileno(), len(self.content), self.offset) == self.content


def metric(node: Node, name: str) -> int:
    return int(monitoring.parse(node.get("/metrics").body.decode())[1][name, ()])


class Disks:
    def __init__(self, cluster: Cluster, dice: random.Random, counts: collections.Counter[str]) -> None:
        self.cluster, self.dice, self.counts = cluster, dice, counts
        self.victim = dice.choice(cluster.nodes)  # changes only while no undo needs the histories
        self.flips: list[Flip] = []
        self.harmed_start = 0  # the victim's last start before the harm

    def flip(self, path: Path) -> None:
        with open(path, "r+b", buffering=0) as file:
            content = bytearray(file.read())
            # The zeros at a file's end hold no data.
            at = self.dice.randrange(len(content.rstrip(b"\0")))
            content[at] ^= 1 << self.dice.randrange(8)
            os.pwrite(file.fileno(), content[at:at + 1], at)
        offset = max(0, at - NEIGHBOURS)
        self.flips.append(Flip(path, offset, bytes(content[offset:at + NEIGHBOURS])))
        print(f"(flipped byte {at} of {path})")
        self.counts["flipped bytes"] += 1

    def delete(self, path: Path) -> None:
        path.unlink()
        print(f"(deleted {path})")
        self.counts["deleted files"] += 1

    def harm(self) -> None:
        self.harmed_start = self.victim.starts
        self.counts["damaged running nodes" if self.victim.is_running else "damaged stopped nodes"] += 1
        for harm in self.dice.choices([self.flip, self.delete], k=self.dice.randint(1, 3)):
            paths = sorted(self.victim.data_dir.glob(self.dice.choice(PATTERNS)))
            # The node may lack such a file, or be replacing it, or not have written to it yet.
            with contextlib.suppress(IndexError, FileNotFoundError, ValueError):
                harm(self.dice.choice(paths))

    def stop_during_repair(self) -> None:
        """Damages a file that a start needs, and sends SIGTERM as soon as the node can know that. The node must then
        start from its own directory, with every entry that it had."""
        node, harm = self.victim, self.dice.choice([self.flip, self.delete])
        applied, logged_n = node.view()["applied"], len(node.log())
        passes, looks = metric(node, "coracle_scrubs_total") + 2, itertools.count(1)
        with contextlib.suppress(IndexError, FileNotFoundError, ValueError):  # as in harm()
            harm(self.dice.choice(sorted(node.data_dir.glob(self.dice.choice(NEEDED)))))

        # A stop looks for deleted files by itself, but only the scrub finds a flipped byte. Its repair takes
        # milliseconds, so most looks read only the log.
        def has_looked() -> bool:
            has_found = "scrub: " in node.log()[logged_n:]
            return has_found or (next(looks) % 200 == 0 and metric(node, "coracle_scrubs_total") >= passes)

        if self.flips:
            wait_until(f"{node} has looked at its files", has_looked, SCRUB_DEADLINE_S, every_s=0.001)
        status = node.stop()
        print(f"(stopped {node} with status {status})")

        # The other nodes of a starved machine may elect no leader for longer than a stop waits.
        if node.logged("giving up the repair of the damaged files: the snapshot has to wait for a leader"):
            assert status == (1 if node.logged("will not start again") else 0), node.log()
            self.counts["abandoned repairs"] += 1
            self.harmed_start = node.starts
            node.start()
            self.wait_repaired()
            return

        assert status == 0, node.log()
        found = json.loads(run(node.folder, "inspect", "--json", node.data_dir).stdout)
        assert (found["next_start"]["last_index"] or 0) >= applied, (applied, found, node.log())
        if node.logged("stops when it has repaired"):
            self.counts["stops during repairs"] += 1
            self.counts["stops during repairs of flipped bytes"] += bool(self.flips)
        node.start()
        self.cluster.wait_formed()
        if self.flips:  # a snapshot may have moved the file into the history
            self.harmed_start = node.starts
            self.wait_repaired()

    def empty_if_refused(self) -> None:
        node = self.victim
        node.expected_down = True
        wait_until(f"{node} is ready or has ended", lambda: not node.is_running or node.get("/readyz").status == 200)
        if node.is_running:
            node.expected_down = False
            return
        assert node.starts > self.harmed_start, f"the damage has ended {node}:\n{node.log()}"
        assert node.exit_status() == 1 and re.search("damaged|missing", node.log()), node.log()
        print(f"(refused: {node.log()})")
        self.counts["refused starts"] += 1
        node.wipe()
        node.start()

    def wait_repaired(self) -> None:
        """Afterwards no file has a flipped byte, and the node survives a crash."""
        node = self.victim
        self.empty_if_refused()
        self.cluster.wait_formed()
        passes = metric(node, "coracle_scrubs_total") + 2  # the first may have begun before the harm

        def is_repaired() -> bool:
            self.cluster.check_alive()
            if metric(node, "coracle_scrubs_total") < passes or metric(node, "coracle_disk_damaged_files") > 0:
                return False
            files = [path for path in node.data_dir.rglob("*") if path.is_file()]
            left = [(flip.path, path) for flip in self.flips for path in files if flip.is_in(path)]
            assert not left, f"flipped bytes are left: {left}"
            return True

        wait_until(f"{node} has repaired its files", is_repaired, SCRUB_DEADLINE_S, every_s=0.2)
        self.counts["repairs by the scrub"] += metric(node, "coracle_disk_repairs_total")
        self.flips.clear()
        node.kill()
        run(node.folder, "inspect", node.data_dir, status=0)
        node.start()
        self.cluster.wait_formed()
