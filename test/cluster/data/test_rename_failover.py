"""Goal: a unique field is renamed under writes, through a killed leader. No value is lost or doubled, and the filling
changes no `updated`. An earlier delete can be undone, and the earlier backup restores.
Method: three real nodes, and the commands. CORACLE_RENAME_DOCUMENTS sets the size."""

import contextlib
import http.client
import json
import os
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from client import wait_until
from cluster import Cluster
from lines import NDJSON
from node import Node
from process import begin
from test_tables import LONG_AGO, STAMPS, Collection

DOCUMENTS = int(os.environ.get("CORACLE_RENAME_DOCUMENTS", 4000))
PATIENCE_S = 60 + DOCUMENTS // 1000
OTHERS = {"visits": {"type": "integer"}, "updated": STAMPS["updated"]}
NEW = {"properties": OTHERS | {"email": {"type": "string", "x-renamed-from": "mail"}}}


def key_of(n: int) -> str:
    return f"{n:07}"


def user(key: str, field: str = "email") -> dict[str, Any]:
    return {"id": key, field: f"{key}@example.org", "updated": LONG_AGO}


class Writer:
    """Patches documents, and tries to give a second document the value of another, under both names."""

    def __init__(self, node: Node) -> None:
        self.users = Collection(node, "users")
        self.must_stop = threading.Event()
        self.tried: set[str] = set()
        self.patched: set[str] = set()
        self.refusals: Counter[str] = Counter()

    def run(self) -> None:
        draw = random.Random(1)
        while not self.must_stop.wait(draw.random() / 100):
            key, other = map(key_of, draw.sample(range(1, DOCUMENTS), 2))
            taken = {draw.choice(["mail", "email"]): user(other)["email"]}
            self.tried.add(key)
            with contextlib.suppress(OSError, http.client.HTTPException):
                if self.users.send("PATCH", f"/{key}", {"visits": 1}).status == 200:
                    self.patched.add(key)
                for answer in (self.users.send("POST", "", taken), self.users.send("PATCH", f"/{key}", taken)):
                    assert answer.status >= 400, answer
                    self.refusals[answer.code] += 1


def check_users(node: Node, tried: set[str], patched: set[str]) -> None:
    lines = node.request("GET", "/v1/collections/users", None, {"Accept": NDJSON}).body.splitlines()
    assert len(lines) == DOCUMENTS
    for n, line in enumerate(lines):
        key, document = key_of(n), json.loads(line)
        is_patched = key in patched or (key in tried and "visits" in document)
        assert document == user(key) | ({"visits": 1, "updated": document["updated"]} if is_patched else {})
    assert [(row["member"], row["unique"]) for row in node.get("/v1/indexes").json()] == [("email", True)]


@pytest.mark.elections
@pytest.mark.limit_s(PATIENCE_S)
def test_a_rename_survives_a_killed_leader(make_cluster: Any, tmp_path: Path) -> None:
    cluster: Cluster = make_cluster(3, ["--follower-writes", "forward"]).start()

    def command(*words: str) -> str:
        nodes = ",".join(node.address for node in cluster.running)
        with begin(tmp_path, *words, "--node", nodes) as process:
            said = process.communicate()
        assert process.returncode == 0, said
        return said[0]

    cluster.wait_formed()
    (tmp_path / "old.json").write_text(json.dumps({"properties": OTHERS | {"mail": {"type": "string"}}}))
    (tmp_path / "new.json").write_text(json.dumps(NEW))
    with open(tmp_path / "users.ndjson", "w") as file:
        file.writelines(json.dumps(user(key_of(n), "mail")) + "\n" for n in range(DOCUMENTS))
    command("schema", "users", "--set", "old.json", "--table")
    command("index", "add", "users", "mail", "--unique")
    command("import", "users.ndjson", "--yes")
    command("backup", "before")
    undo = json.loads(command("delete", "users", "--where", f'id:eq="{key_of(0)}"', "--yes"))["undo"].split()

    leader, followers = cluster.wait_formed()
    writer, began = Writer(followers[0]), time.monotonic()
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(writer.run)
        renaming = pool.submit(command, "schema", "users", "--set", "new.json", "--fill")
        try:
            path = f"/v1/collections/users/{key_of(DOCUMENTS // 4)}?consistency=stale"
            wait_until("a quarter is filled", lambda: renaming.done() or "email" in leader.get(path).json(),
                       deadline_s=PATIENCE_S, every_s=DOCUMENTS / 1e7)
            leader.kill()
            said = renaming.result()
        finally:
            writer.must_stop.set()
        writing.result()
    print(f"{said}{time.monotonic() - began:.1f} s, {len(writer.patched)} patches, refused: {dict(writer.refusals)}")

    command(*undo[1:undo.index("--node")], "--yes", "--data-dir", str(followers[0].data_dir))
    check_users(cluster.wait_leader(), writer.tried, writer.patched)
    command("restore", "before", "--existing", "replace")
    check_users(cluster.wait_leader(), set(), set())
