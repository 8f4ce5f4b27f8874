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


def declare_carts(node: Node, is_serial: bool, emails: list[str]) -> Database:
    """Cart n belongs to user n, and box n to cart n. So they are equal in all clusters."""
    db = declare(node)
    if is_serial:
        declare_table(node, "carts", {"id": ID, "user": {"type": "integer"}})
    for collection, field, to in (("carts", "user", "users"), ("boxes", "cart", "carts"), ("apples", "box", "boxes"),
                                  ("wines", "box", "boxes")):  # fmt: skip
        db.refer(collection, field, to)
    db.load("users", ({"id": n, "email": email} for n, email in enumerate(emails, 1)))
    db.load("carts", ({"id": n, "user": n} for n in (1, 2)))
    db.load("boxes", ({"id": n, "cart": n} for n in (1, 2)))
    return db


@pytest.mark.parametrize("is_serial", [True, False])
def test_equal_rows_differ_if_their_ancestors_do(make_cluster: MakeCluster, node: Node, is_serial: bool) -> None:
    source = make_cluster(1).start().wait_leader()
    old = declare_carts(source, is_serial, ["first@example.com", "same@example.com"])
    for collection in ("apples", "wines"):
        old.load(collection, ({"id": n, "box": n} for n in (1, 2)))
    file = source.folder / "all"
    command(source, "backup", file)
    db, expected = declare_carts(node, is_serial, ["visitor@example.com", "same@example.com"]), {"apples/1", "wines/1"}

    limited = new_token(node, "till", "wines", "boxes", "users")
    assert rejected(node, file, "--dry-run", "--tables=wines", CORACLE_TOKEN=limited) == {"wines/1", "wines/2"}
    assert rejected(node, file, "--dry-run", "--tables=apples,wines") == expected
    for collection, field in (("carts", "user"), ("boxes", "cart")):
        assert rejected(node, file) == expected and db.get("apples/2") and db.get("wines/2")
        db.delete(f"{collection}/references/{field}")  # the backup's suffices
    assert "descends from a serial id" in command(node, "restore", file, *KEEP, status=1).stderr
    assert rejected(node, file, "--same-ids") == set() and db.get("wines/1")


def test_a_renamed_field_hides_no_ancestor(make_cluster: MakeCluster, node: Node) -> None:
    source = make_cluster(1).start().wait_leader()
    declare_carts(source, True, ["first@example.com", "same@example.com"]).load(
        "boxes", [{"id": 3, "cart": 1}, {"id": 4, "cart": 2}])  # fmt: skip
    file = source.folder / "all"
    command(source, "backup", file)
    db = declare_carts(node, True, ["visitor@example.com", "same@example.com"])
    schema = {"properties": {"id": ID, "owner": {"type": "integer", "x-renamed-from": "user"}}}
    db.put("carts/schema/current?table=true&existing=fill", schema)
    assert rejected(node, file, "--dry-run") == {"boxes/3"}
    assert db.delete("carts/references/owner").status == 204
    assert rejected(node, file, "--dry-run") == {"boxes/3", "boxes/4"}


def test_a_long_chain_is_restored_and_searched_up_to_a_limit(make_cluster: MakeCluster, node: Node) -> None:
    source, length = make_cluster(1).start().wait_leader(), 17_000
    for each in (source, node):
        declare_table(each, "steps", {"id": ID, "after": {"type": ["integer", "null"]}})
    old = Database(source)
    old.load("steps", ({"id": n, "after": n - 1 or None} for n in range(1, length + 1)))
    old.load("votes", [{"id": "far", "step": length}, {"id": "near", "step": 100}])
    for db in (old, Database(node)):
        db.refer("steps", "after", "steps")
        db.refer("votes", "step", "steps")
    file = source.folder / "all"
    command(source, "backup", file)
    assert rejected(node, file, "--tables=steps") == set()
    assert rejected(node, file) == {"votes/far"}
    assert "too many ancestors" in command(node, "restore", file, *KEEP, status=1).stderr
    assert rejected(node, file, "--same-ids") == set()
