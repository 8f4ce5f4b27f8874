"""A side is one version at work: its nodes, its commands and both its clients. It runs steps."""

import contextlib
import json
import os
import re
import select
import shutil
import socket
import sqlite3
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

from client import DEADLINE_S, LOOPBACK, wait_until
from cluster import Cluster
from node import Node
from outcomes import GENERATED_ID, Outcome, mask, round_times_to_live, times_in
from process import clean_environment, die_with_parent
from programs import RESTART, SNAPSHOT, Program, Step, request
from traffic import Balancer, Connections, Message, Proxy

HERE = Path(__file__).resolve().parent
NDJSON = "application/x-ndjson"
PERMITTED = ["items", "users", "orders", "many", "locks", "mail*", "boats*", "trips"]
TRANSPORT_HEADERS = {"date", "server", "connection", "content-length", "transfer-encoding"}
LIST_HEADERS = {"access-control-expose-headers", "access-control-allow-headers", "allow", "vary"}
REMEMBERED = {
    "next": re.compile(r"<(/v1/[^>]*)>; rel"),
    "etag": re.compile(r'"etag":"\\"(\w+)'),
    "position": re.compile(r'"position": ?"([^"]+)'),
    "token": re.compile(r"(cor_[\w-]+)"),
    "undo": re.compile(r'"undo":"(coracle undo [^"]+)'),
}
PLACEHOLDER = re.compile(rf"@(start|last|{'|'.join(REMEMBERED)})\b")
COUNTER_LINE = re.compile(r'^\{"collection":"([^"]+)","counter":(\d+)', re.M)
DOCUMENT_LINE = re.compile(r'\{"collection":"([^"]+)",.*?"(?:document|text)":.*?"id\\?": ?\\?"?([^",}\\]*)')


class Side:
    def __init__(self, name: str, source: Path, binary: Path, folder: Path) -> None:
        self.name, self.source, self.binary, self.folder = name, source, binary, folder
        self.commands = binary  # the program that shells run
        self.founder: Path | None = None  # The nodes begin with this program, and are then restarted with `binary`.
        self.proxy = Proxy()
        self.down = socket.socket()  # holds a port, but never listens
        self.down.bind((LOOPBACK, 0))
        self.drivers: dict[str, subprocess.Popen[str]] = {}
        self.earlier_times: set[str] = set()
        self.remembered: dict[str, str] = {}

    # ---- A program's nodes

    def start(self, program: Program) -> None:
        """Each program gets new nodes, so that it can be repeated alone."""
        self.admin_token = self.token = ""
        (self.folder / "files").mkdir(parents=True)
        (self.folder / "coracle").symlink_to(self.commands)
        needs_disk = any("$DATA" in step.text or step.meanwhile for story in program.stories for step in story)
        needs_disk = needs_disk or self.founder is not None
        options = ["--cors-origin=http://shop.test", "--storage=" + ("disk" if needs_disk else "memory")]
        self.is_balanced = program.access == "balanced"
        if self.is_balanced:
            options.append("--follower-writes=forward")  # A redirect would lead a client past the balancer.
        self.cluster = Cluster(self.folder, 3 if program.access in ("follower", "balanced") else 1, options)
        for node in self.cluster.nodes:
            node.binary = str(self.founder or self.binary)
        self.cluster.nodes[0].start()

    def set_up(self, program: Program) -> bool:
        """Returns False if this version refuses the program's declarations."""
        self.leader, *followers = self.cluster.nodes
        self.leader.wait_ready()
        for node in followers:
            node.start().wait_ready()
        if followers:
            self.cluster.wait_formed()
        if self.founder:
            self.upgrade_nodes()
        self.node = self.cluster.nodes[-1]
        self.connect()
        if any(self.send(step).status >= 300 for step in program.setup):
            return False
        if program.access in ("token", "reader"):
            rights = {"may": "write" if program.access == "token" else "read", "collections": PERMITTED}
            self.admin_token, self.token = (
                json.loads(self.manage(request("POST", "/v1/tokens", body=token)))["token"]
                for token in ({"name": "admin", "may": "manage"}, {"name": "shop", **rights})
            )
            self.manage(request("PUT", "/v1/tokens/anyone", body={"may": "nothing"}))
        self.read_state()
        return True

    def upgrade_nodes(self) -> None:
        for node in self.cluster.nodes:
            node.stop()
            node.binary = str(self.binary)
            node.start().wait_ready()
        self.cluster.make_leader(self.leader)

    def connect(self) -> None:
        self.proxy.node = Balancer([node.port for node in (self.cluster.nodes if self.is_balanced else [self.node])])
        self.to_leader = Connections(self.leader.port)

    def take_snapshot(self) -> None:
        """`forget` is the only request that causes one at once."""
        self.manage(request("POST", "/v1/cluster/forget"))
        view = request("GET", "/v1/cluster")
        wait_until(f"{self.name} has a snapshot", lambda: json.loads(self.manage(view))["forget"]["done"])

    def restart(self) -> None:
        self.node.stop()
        self.node.start().wait_ready()
        self.connect()

    def stop(self) -> None:
        for node in self.cluster.nodes:
            node.kill()
        shutil.rmtree(self.folder)

    def close(self) -> None:
        self.down.close()
        for driver in self.drivers.values():
            driver.kill()
            driver.wait()

    # ---- What is stored

    def manage(self, step: Step) -> str:
        response = self.send(step, self.admin_token)
        assert response.status < 300, f"{self.name} refuses {step}: {response.body!r}"
        return response.body.decode()

    def read_state(self) -> None:
        headers = {"Accept": NDJSON, "Prefer": "confirm-later"}
        self.backup = self.manage(request("GET", "/v1/collections?tokens=true", headers=headers))
        first, *lines, _ = round_times_to_live(self.backup).rstrip("\n").split("\n")
        self.revision, self.lines = json.loads(first)["revision"], set(lines)

    def wait_for_indexes(self) -> None:
        """Each node builds its indexes in the background. Until then, its queries scan, and their headers say so."""
        headers = {"Authorization": f"Bearer {self.admin_token}"} if self.admin_token else {}

        def has_built(node: Node) -> bool:
            return all(index["state"] == "ready" for index in node.request("GET", "/v1/indexes", None, headers).json())

        wait_until(f"{self.name} has built its indexes", lambda: all(map(has_built, self.cluster.nodes)))

    def restore(self, backup: str) -> None:
        """Replaces all documents and declarations. The counters of serial ids never go back."""
        for line in map(json.loads, re.findall(r'^\{"collection":"[^"]+","references":.*', self.backup, re.M)):
            for field in line["references"]:
                self.manage(request("DELETE", f"{line['collection']}/references/{field}"))
        for listing, path in [
            ("schemas", "{collection}/schema/current"), ("searches", "{collection}/search/current"),
            ("indexes", "{collection}/indexes/{member}"), ("collections", "{name}"),
        ]:
            for each in json.loads(self.manage(request("GET", f"/v1/{listing}"))):
                self.manage(request("DELETE", path.format(**each)))
        self.manage(request("POST", "/v1/collections", {"tokens": False}, backup.encode(), {"Content-Type": NDJSON}))
        self.read_state()
        self.wait_for_indexes()
        self.remembered = {}

    def counters(self) -> dict[str, int]:
        return {table: int(counter) for table, counter in COUNTER_LINE.findall(self.backup)}

    def skip_ids(self, table: str, last: int) -> None:
        self.manage(request("POST", f"{table}/ids/next", {"count": 0, "after": last}))
        self.read_state()

    # ---- Steps

    def begin_story(self) -> None:
        self.remembered = {"start": str(self.revision)}
        self.steps_n = 0
        self.read_ids: list[str] | None = []  # for the story's pair; None after a read has failed
        shutil.rmtree(self.folder / "files")
        (self.folder / "files").mkdir()

    def can_fill(self, step: Step) -> bool:
        return set(PLACEHOLDER.findall(f"{step.text} {step.headers} {step.body!r}")) <= self.remembered.keys()

    def fill(self, text: str) -> str:
        def revision_of(match: re.Match[str]) -> str:
            response = self.send(request("GET", f"/v1/collections/{quote(match[1])}"), self.admin_token)
            return response.headers.get("etag", "1").strip('"')

        text = re.sub(r"@revision\((.*?)\)", revision_of, text).replace("@latest", str(self.revision))
        text = text.replace("@down", f"{LOOPBACK}:{self.down.getsockname()[1]}")
        return PLACEHOLDER.sub(lambda match: self.remembered[match[1]], text)

    def run(self, step: Step) -> Outcome:
        headers = {name: self.fill(value) for name, value in step.headers.items()}
        body = self.fill(step.body.decode(errors="surrogateescape")).encode(errors="surrogateescape")
        follows_link = "@next" in step.text
        step = replace(step, text=self.fill(step.text), headers=headers, body=body)
        if follows_link:
            del self.remembered["next"]  # The last page has no link to replace it.
        lines, revision = self.lines, self.revision
        self.earlier_times |= times_in(self.backup.partition("\n")[2])
        self.proxy.routes, self.proxy.has_written = set(), False
        self.proxy.polled_paths = {"/livez", *step.polled_paths}  # A client probes a slow node.
        self.steps_n += 1
        self.proxy.node.turn = self.steps_n  # A step begins at the same node on all sides.

        outcome = {"http": self.run_request, "shell": self.run_command}.get(step.language, self.run_call)(step)

        outcome.routes = set(self.proxy.routes)
        may_write_directly = step.language in ("http", "shell") and not step.text.startswith("GET ")
        if self.proxy.has_written or may_write_directly or step.meanwhile:
            self.read_state()
        # A node also takes revisions by itself, when it logs its clock.
        written = range(revision + 1, self.revision + 1) if lines != self.lines else range(0)
        for part, text in outcome.returned.items():
            self.remembered |= {name: found[1] for name, each in REMEMBERED.items() if (found := each.search(text))}
            outcome.returned[part] = mask(text, self.earlier_times, written)
        outcome.stored = {key_of(line): "<deleted>" for line in lines - self.lines}
        self.has_new_ids = any(GENERATED_ID.search(key_of(line)) for line in self.lines - lines)
        for number, line in enumerate(sorted(mask(each, self.earlier_times, written) for each in self.lines - lines)):
            outcome.stored[key_of(line).replace("<id>", f"<id {number}>")] = line
        if any(key.startswith("index ") for key in outcome.stored):
            self.wait_for_indexes()
        if step.pair == "read":
            self.note_rows(outcome)
        return outcome

    def note_rows(self, outcome: Outcome) -> None:
        if outcome.status != "ok":
            self.read_ids = None
        elif self.read_ids is not None and (ids := outcome.read_ids()):
            self.read_ids += ids
            self.remembered["last"] = ids[-1]

    def send(self, step: Step, token: str = "") -> Message:
        """Follows a redirect, as `curl -L` does."""
        headers = ({"Authorization": f"Bearer {token}"} if token else {}) | step.headers
        message = Message([*step.text.split(), "HTTP/1.1"], headers, step.body)
        response = self.proxy.node.exchange(message)
        if response.status == 307:
            location = response.headers["location"]
            assert urlsplit(location).port == self.leader.port, f"{self.name} redirects to {location}"
            response = self.to_leader.exchange(message)
            response.headers["redirected to"] = location.replace(message.words[1], "<target>")
        return response

    def run_request(self, step: Step) -> Outcome:
        response = self.send(step, self.token)
        body = response.body.decode(errors="replace")
        headers = {name: value for name, value in sorted(response.headers.items()) if name not in TRANSPORT_HEADERS}
        for name in headers.keys() & LIST_HEADERS:
            headers[name] = dict.fromkeys(sorted(headers[name].lower().split(", ")), True)
        code = re.search(r'"code":"(\w+)"|$', body)[1]
        status = "ok" if response.status < 400 else f"{response.status} {code}"
        return Outcome(status, {"status": str(response.status), "headers": json.dumps(headers), "body": body})

    def run_command(self, step: Step) -> Outcome:
        files = self.folder / "files"
        for name, data in step.files.items():
            (files / name).write_bytes(data)
        variables = clean_environment(files) | {
            "PATH": f"{self.folder}:{os.environ['PATH']}", "LANG": "C.UTF-8", "TZ": "UTC",
            "CORACLE_NODE": self.proxy.address, "CORACLE_TOKEN": self.token,
            "NODE": self.node.address, "DATA": str(self.node.data_dir),
        }
        done = subprocess.run(
            ["sh", "-c", step.text], cwd=files, env=variables, input=step.body, capture_output=True, timeout=DEADLINE_S,
        )
        returned = {"stdout": done.stdout.decode(errors="replace").replace(str(self.folder), "<folder>")}
        for file in files.iterdir():
            if file.is_file() and file.read_bytes() != step.files.get(file.name):
                returned[file.name] = text_of(file)
        status = f"exit {done.returncode}" if done.returncode else "ok"
        return Outcome(status, returned, message=done.stderr.decode(errors="replace"), has_stderr=done.stderr != b"")

    def run_call(self, step: Step) -> Outcome:
        if step.language not in self.drivers:
            python = step.language == "python"
            command = [sys.executable, "-B", HERE / "driver.py"] if python else ["node", HERE / "driver.mjs"]
            variables = {"PYTHONPATH": str(self.source / "sdk/python"), "PYTHONHASHSEED": "0", "TZ": "EST5"}
            self.drivers[step.language] = subprocess.Popen(
                [*command, self.source], env=clean_environment(self.folder) | variables,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", preexec_fn=die_with_parent,
            )
        answer = self.ask_driver(step.language, [step.text, self.proxy.address, self.token or None])
        if answer == "meanwhile":
            try:
                for event in step.meanwhile:
                    self.run_event(event)
            finally:
                answer = self.ask_driver(step.language, "continue")  # Even after a failure, it must end its step.
        status, result, message = answer
        return Outcome(status, {"result": result}, message=message)

    def ask_driver(self, language: str, question: Any) -> Any:
        driver = self.drivers[language]
        print(json.dumps(question), file=driver.stdin, flush=True)
        has_answer = select.select([driver.stdout], [], [], DEADLINE_S)[0]
        if not has_answer or not (line := driver.stdout.readline()):
            self.drivers.pop(language).kill()
            raise TimeoutError(f"the client of {self.name} hangs or has exited")
        return json.loads(line)

    def run_event(self, event: Step) -> None:
        if event == SNAPSHOT:
            self.take_snapshot()
        elif event == RESTART:
            self.restart()
        else:
            self.manage(event)


def text_of(file: Path) -> str:
    """Returns a SQLite database as SQL, in which times can be masked."""
    data = file.read_bytes()
    if not data.startswith(b"SQLite format 3"):
        return data.decode(errors="replace")
    with contextlib.closing(sqlite3.connect(file)) as database:
        return "\n".join(database.iterdump())


def key_of(line: str) -> str:
    """Names what a line of a backup is about."""
    if document := DOCUMENT_LINE.match(line):
        return f"{document[1]}/{document[2]}"
    fields = json.loads(line)
    kinds = ("token", "index", "schema", "search", "references", "counter", *fields)
    kind = next(name for name in kinds if name in fields)
    return f"{kind} {fields.get('collection') or fields[kind]} {fields.get('index', '')}".strip()
