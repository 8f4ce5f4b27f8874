"""Cascades at their limits: too large for one entry, through a killed leader, on a full disk, and without their
index. CORACLE_DESCENDANTS sets the size of the largest."""

import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable

import full_nodes
import mounts
import pytest
from client import NETWORK_ERRORS, wait_until
from cluster import Cluster, Maker
from process import is_sanitized, run
from related import Database

DESCENDANTS = int(os.environ.get("CORACLE_DESCENDANTS", "10000"))
IN_PARTS = "boards?id:eq=1&limit=all&atomic=false"


def make_board(db: Database, descendants: int) -> None:
    """A hundredth of them are lists. Each list is in a cycle with its cover, and a note refers to a card."""
    lists = descendants // 100
    db.refer("lists", "board", "boards")
    db.refer("cards", "list", "lists")
    db.refer("lists", "cover", "cards", "refuse")
    db.refer("notes", "card", "cards", "null")
    db.put("boards/1", {})
    db.load("lists", ({"id": n, "board": 1} for n in range(lists)))
    db.load("cards", ({"id": n, "list": n % lists} for n in range(descendants - lists)))
    db.load("lists?existing=merge", ({"id": n, "cover": n} for n in range(lists)))
    db.put("notes/n", {"card": 0})


def count_descendants(db: Database) -> int:
    return db.count("lists") + db.count("cards")


def check_no_orphan(db: Database) -> None:
    for reference in db.node.get("/v1/references").json():
        orphans = 'filter={"%(field)s":{"gte":0},"$not":{"$has":{"one":"%(to)s","by":"%(field)s"}}}' % reference
        assert db.count(reference["collection"], orphans) == 0


def test_the_largest_entry(make_cluster: Maker) -> None:
    """Goal: 10,000 operations have one revision in the feed, and survive a restart. One more is refused."""
    cluster = make_cluster(1).start()
    db = Database(cluster.wait_formed()[0])
    make_board(db, 9999)
    assert db.delete("boards/1").code == db.transact(("delete", "boards/1")).code == "cascade_too_large"
    db.delete("notes/n")
    position = db.node.get("/v1/changes?since=0&collection=boards&wait_ms=0").json()["position"]
    keyed = db.having("Idempotency-Key", "board")
    assert keyed.delete("boards/1").status == 204
    changes: list[dict] = []
    while len(changes) < 10_000:
        page = db.node.get(f"/v1/changes?since={position}").json()
        changes, position = changes + page["changes"], page["position"]
    assert len(changes) == 10_000 and len({change["revision"] for change in changes}) == 1
    cluster.kill_all()
    cluster.start().wait_formed()
    assert keyed.delete("boards/1").header("idempotency-replayed") == "true"
    assert count_descendants(db) == 0


def test_parts_begin_only_if_all_can_go(make_cluster: Maker) -> None:
    db = Database(make_cluster(1).start().wait_formed()[0])
    db.refer("boards", "after", "boards")
    db.refer("pins", "board", "boards", "refuse")
    db.load("boards", ({"id": n + 1, "after": n or None} for n in range(10_001)))
    db.put("pins/p", {"board": 2})
    assert db.delete(IN_PARTS).code == "still_referenced"
    db.delete("pins/p")
    db.put("boards/1", {"after": 10_001})
    assert "cycle" in db.delete(IN_PARTS).json()["detail"]
    db.put("boards/1", {"after": 3000})
    assert db.delete(IN_PARTS).json() == {"changed": 1, "cascaded": {"boards": 10_000}}


@pytest.mark.long
@pytest.mark.elections
def test_a_delete_in_parts_and_its_undo(trio: Cluster, tmp_path: Path, measured: Callable[[str], None]) -> None:
    """Goal: a killed leader leaves no orphan, the same request finishes the delete, and one undo takes both back."""
    leader = trio.wait_leader()
    db = Database(leader, {"Prefer": "change=board"})
    make_board(Database(leader), DESCENDANTS)
    term = leader.view()["term"]
    assert "atomic=false" in db.delete("boards/1").json()["detail"]
    counted = db.delete("boards?id:eq=1&limit=all&dry_run=true").json()
    assert counted["too_large"] and sum(counted["cascaded"].values()) == count_descendants(db) == DESCENDANTS
    assert leader.view()["term"] == term

    with ThreadPoolExecutor() as pool:
        first = pool.submit(db.delete, IN_PARTS)
        wait_until("it has begun", lambda: db.get("notes/n")["card"] is None, every_s=0)
        leader.kill()
        assert first.exception() is None or isinstance(first.exception(), NETWORK_ERRORS)
    db.node = trio.wait_leader()
    term, left = db.node.view()["term"], count_descendants(db)
    check_no_orphan(db)
    assert db.delete(IN_PARTS).status == 200
    assert count_descendants(db) == db.count("boards") == 0

    began = time.monotonic()
    undo = ["undo", str(db.send("GET", "notes/n").revision), "--yes", "--data-dir", db.node.data_dir]
    run(tmp_path, *undo, "--node", db.node.address, status=0)
    measured(f"{left:,} of {DESCENDANTS:,} were left after the kill; the undo took {time.monotonic() - began:.1f} s")
    assert (count_descendants(db), db.get("notes/n")["card"]) == (DESCENDANTS, 0)
    assert db.node.view()["term"] == term


@pytest.mark.skipif(mounts.why_not() is not None, reason="file systems cannot be mounted here")
def test_a_cascade_works_on_a_full_disk(make_cluster: Maker, tmp_path: Path) -> None:
    mounts.enter_namespace()
    cluster = make_cluster(1)
    with mounts.Tmpfs(tmp_path / "disk", 64) as disk:
        cluster.nodes[0].data_dir = disk.point / "data"
        db = Database(cluster.start().wait_formed()[0], {"Prefer": "return=minimal"})
        make_board(db, 500)
        db.load("notes", ({"card": n} for n in range(5)))
        wait_until("it is full", lambda: db.send("POST", "logs", {"text": "x" * 900_000}).status == 507, every_s=0)
        assert db.delete("lists/0").status == db.transact(("delete", "lists/1")).status == 204
        assert db.delete("lists?id:eq=2&limit=1").status == db.delete(IN_PARTS).status == 200
        assert (count_descendants(db), db.count("notes", "card:gte=0")) == (0, 0)
        assert db.send("PUT", "notes/n", {}).status == 507
        make_cluster.end(cluster)


@pytest.mark.long
def test_a_cascade_works_on_a_full_node_without_its_index(make_cluster: Maker) -> None:
    """Method: the node restarts with less memory. The chain's ids are in no order, so mere scans would be slow."""
    if is_sanitized():
        pytest.skip("sanitizers do not work under a memory limit")
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    full_nodes.cap(node, 96)
    db = Database(cluster.start().wait_formed()[0])
    db.put("cards/indexes/after,title")  # it is large, and serves the reference too
    db.refer("cards", "after", "cards")
    db.refer("notes", "card", "cards", "null")
    chain = random.Random(1).sample(range(5000), 5000)
    db.load("cards", ({"id": card, "after": after} for card, after in zip(chain, [None, *chain])))
    # These are more than the checks of a transaction may examine.
    db.load("cards", ({"id": n, "after": None, "title": os.urandom(55).hex()} for n in range(5000, 110_000)))
    db.put("notes/n", {"card": chain[-1]})
    full_nodes.fill(node)
    assert node.stop() == 0
    full_nodes.cap(node, 76)
    cluster.start().wait_formed()

    def is_evicted() -> bool:
        return db.get("cards/indexes/after,title")["state"] == "memory_short"

    wait_until("the index is evicted", is_evicted)
    full_nodes.fill(node)  # the eviction may have left room for documents
    wait_until("the index stays evicted", is_evicted)
    assert db.delete(f"cards/{chain[0]}").status == 204
    assert (db.count("cards"), db.get("notes/n")["card"]) == (105_000, None)
