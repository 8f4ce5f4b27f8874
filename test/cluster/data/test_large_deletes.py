"""Deletes by filter of many indexed documents, which take large entries and sweep the indexes.
CORACLE_DELETED sets the size of the largest."""

import json
import os
import random
import re
from collections import Counter
from pathlib import Path
from typing import Callable

import pytest
from background import Background
from client import wait_until
from cluster import Cluster, Maker
from node import Node
from process import run
from related import Database, Document

pytestmark = pytest.mark.long

DELETED = int(os.environ.get("CORACLE_DELETED", "100000"))
INDEXES = ["i.n", "i.kind", "i.kind,i.n", "i.size,i.kind", "i.tags", "i.owner"]


def make_item(dice: random.Random, n: int) -> Document:
    """The indexes are on the fields below `i`. The same values stand below `plain`."""
    values = {"n": n, "kind": dice.choice("abcde"), "size": dice.randrange(300), "owner": dice.randrange(20),
              "tags": dice.sample(range(40), dice.randrange(4))}
    return {"id": f"d{n}", "i": values, "plain": values, "mail": f"m{n}"}


def load_items(db: Database, count: int) -> None:
    dice = random.Random(count)
    for name in INDEXES:
        db.put(f"items/indexes/{name}")
    db.put("items/indexes/mail?unique=true")
    for first in range(0, count, 5000):
        db.load("items", (make_item(dice, n) for n in range(first, min(count, first + 5000))))


def wait_for_indexes(cluster: Cluster) -> None:
    for node in cluster.nodes:
        wait_until(f"{node.name} has its indexes", lambda at=node: at.get("/readyz?indexes=true").status == 200)


def draw_read(dice: random.Random, count: int) -> dict:
    """A read of the indexed fields: a page, groups, or a join."""
    conditions = [("i.n", {"gte": dice.randrange(count)}), ("i.kind", {"eq": dice.choice("abcde")}),
                  ("i.size", {"lt": dice.randrange(300)}), ("i.tags", {"contains": dice.randrange(40)})]
    matches = dict(dice.sample(conditions, dice.randint(1, 2)))
    return dice.choice([
        {"path": "items", "filter": matches, "fields": "id", "limit": 20, "count": True,
         "sort": dice.choice(["i.n", "-i.n", "i.size", "i.kind,i.n"])},
        {"path": "items", "filter": matches, "group": dice.choice(["i.kind", "i.owner"]), "sum": "i.size"},
        {"path": "owners", "join": {"items": {"count": "items", "by": "i.owner", "filter": matches}}},
    ])


def compare_reads(node: Node, dice: random.Random, count: int) -> int:
    """Asks one snapshot with and without indexes, and returns its revision."""
    read = json.dumps(draw_read(dice, count))
    plain = re.sub(r"\bi\.", "plain.", read)
    answer = node.request("POST", "/v1/reads", '{"reads": [%s, %s]}' % (read, plain))
    assert answer.status == 200, (read, answer.body)
    found = json.loads(answer.body.replace(b'"plain.', b'"i.'))
    first, second = ((result["documents"], result.get("count")) for result in found["results"])
    assert first == second, read
    return found["revision"]


def count_largest_entry(node: Node, position: str) -> int:
    """Returns the most changes that one revision after the position has."""
    counts: Counter[int] = Counter()
    while True:
        page = node.get(f"/v1/changes?since={position}&wait_ms=0").json()
        counts.update(change["revision"] for change in page["changes"])
        if len(page["changes"]) < 100:
            return max(counts.values())
        position = page["position"]


def test_reads_agree_during_and_after_large_deletes(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: indexes change no answer on any node, while other clients write, build and drop; nor after a replay. An
    undo brings all documents back."""
    count = 8000
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    db = Database(leader)
    db.load("owners", ({"id": n} for n in range(20)))
    load_items(db, count)
    wait_for_indexes(cluster)
    revisions: list[int] = []
    dice = random.Random(1)

    def reader(node: Node) -> Callable[[], None]:
        own_dice = random.Random(node.name)
        return lambda: revisions.append(compare_reads(node, own_dice, count))

    def disturb() -> None:
        item = make_item(dice, dice.randrange(count - 1000, count))
        assert db.delete(f"items/{item['id']}").status == 204
        db.put(f"items/{item['id']}", item)
        if dice.randrange(5) == 0:
            name = dice.choice(INDEXES[1:])
            assert db.delete(f"items/indexes/{name}").status == 204
            db.put(f"items/indexes/{name}")

    with Background([disturb, *map(reader, cluster.nodes)]) as clients:
        for condition in ("i.n:lt=2000", "i.size:lt=100&i.n:lt=7000", "i.n:lt=7000"):
            clients.wait_for(10, lambda: len(revisions))
            expected = db.count("items", condition.replace("i.", "plain."))
            position = leader.get("/v1/changes?since=0&collection=owners&wait_ms=0").json()["position"]
            deleted = db.delete(f"items?{condition}&limit=all")
            assert deleted.json() == {"changed": expected}
            assert count_largest_entry(leader, position) == expected
        clients.wait_for(10, lambda: len(revisions))
    db.put("items/new", {"mail": "m0"})
    assert db.send("PUT", "items/other", {"mail": f"m{count - 1}"}).status == 409

    followers[0].kill()
    followers[0].start()
    db.node = cluster.wait_formed()[0]
    wait_for_indexes(cluster)
    for _ in range(20):
        compare_reads(followers[0], dice, count)
    before = deleted.header("coracle-revision-before")
    run(tmp_path, "undo", "items", "--to", before, "--yes", "--data-dir", db.node.data_dir, "--node", db.node.address,
        status=None)
    assert db.count("items", "i.n:lt=7000") == db.count("items", "plain.n:lt=7000") == expected


def longest_turn_s(node: Node) -> float:
    return float(re.search(rb"^coracle_loop_turn_longest_seconds\S* (\S+)", node.get("/metrics").body, re.M)[1])


@pytest.mark.elections
def test_a_large_delete_causes_no_election(trio: Cluster, measured: Callable[[str], None]) -> None:
    leader = trio.wait_leader()
    db = Database(leader)
    load_items(db, DELETED + DELETED // 3)
    wait_for_indexes(trio)
    db.node = leader = trio.wait_leader()
    term, before = leader.view()["term"], [longest_turn_s(node) for node in trio.nodes]
    assert db.delete(f"items?i.n:lt={DELETED}&limit=all").json() == {"changed": DELETED}
    for node in trio.nodes:
        assert Database(node).count("items", "i.n:gte=0") == DELETED // 3
        assert node.view()["term"] == term
    longest = max(map(longest_turn_s, trio.nodes))
    measured(f"longest turn: {max(before) * 1000:.1f} ms before {DELETED:,} deletes, and {longest * 1000:.1f} ms after")
