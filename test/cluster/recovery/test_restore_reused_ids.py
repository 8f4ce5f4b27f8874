"""Goal: `restore --existing keep` gives no document to a row that has only got the serial id of its parent.
Method: a real node gets the tables of another cluster's backup, and other rows in them."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cluster import Cluster
from node import Node
from related import Database, command, documents_of
from shop import ID, declare_table, new_token

KEEP = ("--existing", "keep")
USER = {"id": ID, "email": {"type": "string"}}
CHILDREN = ("orders", "visits")  # a backup has the one before the users, and the other after them
MakeCluster = Callable[..., Cluster]


def declare(node: Node) -> Database:
    db = Database(node)
    declare_table(node, "users", USER)
    for collection in CHILDREN:
        db.refer(collection, "user", "users", "refuse")
    db.refer("lines", "order", "orders")
    return db


@pytest.fixture
def old(make_cluster: MakeCluster) -> Node:
    """Order n and visit n belong to user n, and line n to order n."""
    node = make_cluster(1).start().wait_leader()
    db = declare(node)
    db.load("users", ({"id": n, "email": f"u{n}@example.com"} for n in (1, 2, 3)))
    for collection in CHILDREN:
        db.load(collection, ({"id": n, "user": n} for n in (1, 2, 3)))
    db.load("lines", ({"id": n, "order": n} for n in (1, 2, 3)))
    command(node, "backup", node.folder / "night.ndjson")
    return node


@pytest.fixture
def file(old: Node) -> Path:
    return old.folder / "night.ndjson"


@pytest.fixture
def node(make_cluster: MakeCluster) -> Node:
    return make_cluster(1).start().wait_leader()


def rejected(node: Node, *words: Any, **more: Any) -> set[str]:
    done = command(node, "restore", *words, *KEEP, "--output=json", status=None, **more)
    paths = {f"{each['collection']}/{each['id']}" for each in json.loads(done.stdout).get("rejections", [])}
    assert done.returncode == (1 if paths else 0), done.stderr
    return paths


def test_only_the_descendants_of_other_rows_are_rejected(old: Node, file: Path, node: Node) -> None:
    db = declare(node)
    db.put("users/1", {"email": "visitor@example.com"})
    assert node.request("PUT", "/v1/collections/users/2", '{ "email": "u2@example.com", "id": 2 }').status == 201
    before, expected = documents_of(node), {"orders/1", "visits/1", "lines/1"}

    assert rejected(node, file, "--dry-run") == expected and documents_of(node) == before
    assert rejected(node, "-", input=file.read_text()) == expected
    restored = {path: document for path, document in documents_of(old).items() if path not in expected}
    assert documents_of(node) == restored | before
    assert not any("unverified" in reference for reference in node.get("/v1/references").json())

    assert "use --same-ids" in command(node, "restore", file, *KEEP, status=1).stderr, "a repeat decides alike"
    assert rejected(node, file, "--same-ids") == set() and db.get("lines/1")
    command(node, "restore", file, "--same-ids", status=2)


def test_the_parents_are_compared_although_they_are_not_chosen(file: Path, node: Node) -> None:
    db = declare(node)
    db.load("users", [{"id": 1, "email": "visitor@example.com"}, {"id": 2, "email": "u2@example.com"}])
    assert rejected(node, file, "--tables=orders,visits") == {"orders/1", "visits/1", "orders/3", "visits/3"}
    assert set(documents_of(node)) == {"users/1", "users/2", "orders/2", "visits/2"}


def test_the_declarations_of_the_backup_suffice(file: Path, node: Node) -> None:
    Database(node).put("users/1", {"email": "visitor@example.com"})
    assert rejected(node, file) == {"orders/1", "visits/1", "lines/1"}
    assert not any("unverified" in reference for reference in node.get("/v1/references").json())


def test_a_row_that_the_backup_lacks_is_another_one(file: Path, node: Node) -> None:
    declare(node).put("users/1", {"email": "visitor@example.com"})
    text = "".join(line for line in file.read_text().splitlines(keepends=True) if "u1@" not in line)
    assert rejected(node, "-", "--edited", input=text) == {"orders/1", "visits/1", "lines/1"}


def test_a_repeat_knows_the_rows_that_a_newer_table_has_completed(file: Path, node: Node) -> None:
    declare(node)
    fields = {"mail": {"type": "string", "x-renamed-from": "email"}, "plan": {"type": "string", "default": "free"}}
    declare_table(node, "users", {"id": ID} | fields)
    assert rejected(node, file, "--tables=users") == set()
    assert rejected(node, file) == set() and len(documents_of(node)) == 12


def test_only_a_backup_that_names_this_cluster_is_trusted(old: Node, file: Path) -> None:
    db = Database(old)
    assert json.loads(file.read_text().splitlines()[0])["cluster"] == old.view()["cluster_id"]
    db.put("users/1", {"email": "changed@example.com"})
    db.delete("visits/1")
    nameless = re.sub(r',"cluster":"\w+"', "", file.read_text())
    assert rejected(old, "-", "--edited", input=nameless) == {"visits/1"}
    assert rejected(old, file) == set() and db.get("visits/1")


def test_a_token_compares_no_row_that_it_may_not_read(file: Path, node: Node) -> None:
    declare(node).put("users/1", {"email": "u1@example.com"})
    words = (file, "--tables=visits", "--dry-run")
    assert "visits/1" in rejected(node, *words, CORACLE_TOKEN=new_token(node, "till", "visits"))
    assert "visits/1" not in rejected(node, *words, CORACLE_TOKEN=new_token(node, "shop", "visits", "users"))
