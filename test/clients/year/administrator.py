"""The administrator types commands, and leaders die and disks fail while they run. After a failure, the administrator
does only what the manual says."""

import collections
import functools
import json
import random
import re
import shlex
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from client import DEADLINE_S, Answer, request_following, wait_until
from cluster import Cluster
from disks import Disks
from node import Node
from process import begin, kill_together, run
from terminal import Terminal

INTERRUPTED, INCOMPLETE = (1, 5, -signal.SIGKILL), 4  # exit statuses
UNDOS_MAX = 50
FAULTS = {"dead leader": 4, "dead leader and command": 3, "dead cluster": 2, "frozen leader": 1}  # with their weights
# A fault comes after up to so many changes of progress().
CHANGES_MAX = {
    "import": 12, "merge": 1, "restore": 6, "undo": 3, "declarations": 2, "delete": 1, "backup": 0, "forget": 0,
    "export": 0, "patch": 1, "schema": 1, "drop": 3, "index": 0, "reference": 0, "sync": 1, "patchAll": 1,
    "rise by an amount": 1, "rise by a formula": 1, "prune": 1, "sql": 0,
}
LAST_ARCHIVE = "status:prefix=archive&sort=-status&limit=1&fields=status"
BAD_DISK_SHARE = 0.1  # of the faults, which come just after some damage


class Undo(NamedTuple):
    words: list[str]
    is_printed: bool
    since: int  # the revisions around the mistake
    until: int


def has_number(undo: Sequence[str]) -> bool:
    return len(undo) > 1 and undo[1].isdigit()


def is_of_clerk(row: dict[str, Any]) -> bool:
    """In the history, a clerk's bulk change has a single order."""
    return row.get("collection") == "orders" and "id" in row


def printed_undo(output: str, was_calm: bool) -> list[str]:
    """Returns the arguments of the undo that a command has printed. Only a fault excuses one without a number: the
    response that names the change may be lost."""
    printed = re.search(r"^ +coracle (undo .*)", output, re.MULTILINE)
    words = shlex.split(printed[1]) if printed else []
    assert has_number(words) or not was_calm, output
    return words


class Administrator:
    def __init__(self, cluster: Cluster, dice: random.Random, documents: int) -> None:
        self.cluster, self.dice, self.documents = cluster, dice, documents
        self.counts: collections.Counter[str] = collections.Counter()
        self.disks = Disks(cluster, dice, self.counts)

    def connected(self, words: Sequence[Any]) -> list[Any]:
        """A command that Coracle has printed names its cluster already."""
        if "--secret-file" in words:
            return [*words]
        addresses = ",".join(node.address for node in self.dice.sample(self.cluster.nodes, 3))
        return [*words, f"--node={addresses}", f"--secret-file={self.cluster.folder / 'secret'}"]

    def calmly(self, *words: Any, status: int | None = 0) -> subprocess.CompletedProcess[str]:
        return run(self.cluster.folder, *self.connected(words), status=status)

    def show_calmly(self, *words: Any) -> str:
        """Prints and returns the command's output."""
        done = self.calmly(*words)
        print("$ coracle", *words, f"\n{done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def request(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Answer:
        """Sends what a script with curl would send, to any node, and again while the cluster is unavailable."""
        def attempt() -> Answer | None:
            node, text = self.dice.choice(self.cluster.nodes), None if body is None else json.dumps(body)
            response = request_following(node, method, f"/v1/collections/{path}", text, headers, DEADLINE_S)
            return None if response.status in (307, 503, 504) else response

        response = wait_until(f"{method} {path}", attempt)
        print("$ curl -X", method, path, headers or "", f"\n{response.status} {response.body[:200]!r}")
        return response

    def declarations(self) -> str:
        return self.calmly("declarations", "dump").stdout

    def progress(self, node: Node) -> object:
        """Returns a value that changes as a command proceeds, but seldom by the clerks' few writes."""
        counts, first_article, *declared = (
            node.get(f"/v1/{name}?consistency=stale").json()
            for name in ("collections", "collections/articles/1", "schemas", "references", "indexes")
        )
        last_archive = node.get(f"/v1/collections/orders?{LAST_ARCHIVE}&consistency=stale").body
        size = 8 * sum(each["count"] for each in counts) // self.documents
        return size, first_article.get("cents"), first_article.get("unit"), declared, last_archive

    def strike(self, leader: Node, kind: str, command: subprocess.Popen[str], may_kill: bool) -> None:
        """Takes the leader away in one of several ways, and waits until the cluster is whole again."""
        (fault,) = self.dice.choices([*FAULTS], [*FAULTS.values()])
        self.counts[fault] += 1
        if has_bad_disk := self.dice.random() < BAD_DISK_SHARE:
            self.disks.harm()
        self.counts[f"faults during {kind}"] += command.poll() is None
        print(f"({fault})")
        if fault == "frozen leader":
            leader.pause()
            self.cluster.wait_leader([node for node in self.cluster.nodes if node is not leader])
            leader.resume()
        else:
            if fault == "dead leader and command" and may_kill:
                command.kill()
            victims = self.cluster.nodes if fault == "dead cluster" else [leader]
            kill_together(victims)
            for node in victims:
                node.start()
        if has_bad_disk:
            self.disks.wait_repaired()
        self.cluster.wait_formed()

    def strike_during(self, kind: str, start: Callable[[], subprocess.Popen[str]], may_kill: bool) -> tuple[int, str]:
        """Starts a program, and strikes while it runs. Returns its exit status and output."""
        leader = self.cluster.wait_leader()
        seen, changes_left = self.progress(leader), self.dice.randint(0, CHANGES_MAX[kind])
        with start() as command:
            try:
                while changes_left and command.poll() is None:
                    time.sleep(0.002)
                    previous, seen = seen, self.progress(leader)
                    changes_left -= previous != seen
                time.sleep(0.03 * self.dice.random() ** 3)
                self.strike(leader, kind, command, may_kill)
                output = "".join(part or "" for part in command.communicate(timeout=DEADLINE_S))
            finally:
                command.kill()
        return command.returncode, output

    def attempt(self, *words: Any) -> tuple[int, str]:
        """Strikes during a command, and returns its exit status and output."""
        print("$ coracle", *words)
        kind = "prune" if "--prune" in words else "merge" if "--by" in words else words[0]
        self.counts["undos by number under fire"] += kind == "undo" and has_number(words)
        start = functools.partial(begin, self.cluster.folder, *self.connected(words))
        status, output = self.strike_during(kind, start, may_kill=True)
        print(f"{output}exit status {status}")
        return status, output

    def under_fire(self, *words: Any, again_with: Sequence[str] = (), accepted: Sequence[int] = (0,)) -> str:
        """Returns the command's output. After an interruption, one repetition must do."""
        status, output = self.attempt(*words)
        if status in INTERRUPTED:
            self.counts[f"repeated {words[0]}"] += 1
            again = self.calmly(*words, *again_with, status=None)
            status, output = again.returncode, again.stdout + again.stderr
            print(f"$ again\n{output}exit status {status}")
        assert status in accepted, output
        return output

    def revision(self) -> int:
        return self.cluster.wait_leader().view()["applied"]

    def next_id(self, table: str) -> int:
        path = f"/v1/collections/{table}/ids/next"
        return wait_until("a number", lambda: self.cluster.wait_leader().request("POST", path).json()["first"])

    def find_history(self, since: int, until: int) -> tuple[Node, list[dict[str, Any]]]:
        """Returns a node that has these revisions, and their rows. A snapshot from the leader leaves a gap, and the
        bad disk may get one at any time."""
        for node in self.dice.sample([node for node in self.cluster.nodes if node is not self.disks.victim], 2):
            words = [f"--data-dir={node.data_dir}", f"--since={since}", f"--until={until}", "--limit=100000"]
            history = run(self.cluster.folder, "history", *words, "--output=json")
            rows = json.loads(history.stdout)["changes"] if history.returncode == 0 else []
            if rows and all(row["kind"] not in ("unknown", "state") or row["last_revision"] <= since for row in rows):
                return node, rows
        raise AssertionError(f"no node has the whole history: {history}")

    def in_bulk_by_mistake(self, *words: Any, is_calm: bool = False) -> Undo:
        """Runs a bulk change or an import to its end. A repeated command has made two changes, and its printed undo
        would take back only the second."""
        since, words = self.revision(), (*words, "--yes", "--output=text")
        repetitions = self.counts[f"repeated {words[0]}"]
        output = self.show_calmly(*words) if is_calm else self.under_fire(*words)
        printed = printed_undo(output, is_calm) if self.counts[f"repeated {words[0]}"] == repetitions else []
        return Undo(printed, bool(printed), since, self.revision())

    def undo_at_terminal(self, undo: Undo, hesitate: Callable[[], None]) -> None:
        """The undo counts the documents and asks. They are written again while the administrator hesitates."""
        node, _ = wait_until("a history", lambda: self.find_history(undo.since, undo.until))
        terminal = Terminal(self.cluster.folder, *undo.words, f"--data-dir={node.data_dir}")
        answer = b"n\n"
        try:
            wait_until("the undo asks", lambda: "Continue?" in terminal.read())
            hesitate()
            answer = b"y\n"
        finally:
            status, _ = terminal.end(answer)
            print("$ coracle", *undo.words, f"\n{terminal.text}")
        assert status == 0 and re.search(r"Written: ([\d,]+) of \1\.", terminal.text), terminal.text

    def undo_bulk_changes(self, undo: Undo, may_conflict: bool) -> None:
        """Without a printed undo, the history names the changes. The newest is undone first."""
        node, rows = wait_until("a history", lambda: self.find_history(undo.since, undo.until))
        commands = [undo.words] if undo.is_printed else [
            ["undo", str(row["number"]), *self.dice.choice([[], ["--keep-timestamps"]])]
            for row in reversed(rows) if row["kind"] == "bulk" and not is_of_clerk(row)
        ]
        for words in commands:
            if not may_conflict:
                self.undo_completely(words, node)
                continue
            for _ in range(UNDOS_MAX):
                output = self.under_fire(*words, f"--data-dir={node.data_dir}", "--yes", accepted=(0, INCOMPLETE))
                # The null that a clerk's delete puts into a customer counts as a write of all their fields.
                if "If no later write has meant it" in output:
                    self.counts["undos with --revert-repeated"] += 1
                    words = [*words, "--revert-repeated"]
                elif "after the count" not in output:
                    break

    def by_mistake(self, table: str, *words: Any) -> Undo:
        """Runs a command that changes the table's declarations, perhaps only in part, and returns its undo. A fault
        may keep the command from printing one. The undo is then written as in the manual."""
        since, words = self.revision(), (*words, "--output=text")
        if is_calm := self.dice.random() < 0.5:
            output = self.show_calmly(*words)
        else:
            status, output = self.attempt(*words)
            assert status in (0, *INTERRUPTED), output
        if printed := printed_undo(output, is_calm):
            return Undo(printed, True, since, self.revision())
        self.next_id("shops")  # so the range is never empty
        until = self.revision()
        revisions = ["--to", str(since), "--until", str(until)]
        scope = "--only-bulk" if words[0] == "drop" else "--keep-writes"
        return Undo(["undo", "--declarations", *revisions, f"--tables={table}", scope], False, since, until)

    def undo_declarations(self, undo: Undo) -> None:
        node, _ = wait_until("a history", lambda: self.find_history(undo.since, undo.until))
        self.undo_completely(undo.words, node)

    def undo_completely(self, words: list[str], node: Node) -> None:
        """Adds only what stands for the node's host, and for the answer to the question."""
        words = [*words, f"--data-dir={node.data_dir}", "--yes"]
        status, output = self.attempt(*words)
        # The directory of a dead node lacks the clerks' newest writes, and the undo then asks for a repetition.
        wants_newer_copy = "take a new copy" in output or "with a newer copy" in output
        if status in INTERRUPTED or (status == INCOMPLETE and wants_newer_copy):
            self.counts["repeated undo"] += 1
            print(f"$ again\n{self.calmly(*words).stdout}")
        else:
            assert status == 0, output

    def replace_disks(self, nodes: list[Node]) -> None:
        kill_together(nodes)
        for node in nodes:
            node.wipe()
            node.start()
        self.cluster.wait_formed()
