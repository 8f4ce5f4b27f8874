"""Goal: serial ids, references, joins and a rename stay right on nodes that have no memory left. Method: articles fill
three small nodes. Then parents are deleted, one at a time, until the rename of the referring field just fits."""

import collections
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

import full_nodes
import pytest
from client import Answer, wait_until
from cluster import Cluster
from full_nodes import ARTICLES, PATIENCE_S
from lines import NDJSON, results_of
from process import is_sanitized
from related import Database, command

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]

TOPICS = 30
SCHEMA = "articles/schema/current?table=true&existing=fill"
FIELDS = {"id": {"type": "integer", "x-serial": True}, "author": {}, "unindexed": {}, "text": {}}
RENAMED = {"properties": FIELDS | {"topic_id": {"x-renamed-from": "topic"}}}


def send(cluster: Cluster, method: str, path: str, body: object = None, may_be_too_large: bool = False) -> Answer:
    """Repeats only what a client would repeat."""
    def attempt() -> Any:
        answer = Database(cluster.wait_leader()).send(method, path, body)
        if may_be_too_large and b"too little free memory for this read" in answer.body:
            return answer
        assert answer.status not in (307, 503, 504) and answer.code != "change_incomplete", answer.body
        return answer

    return wait_until(f"an answer to {method} {path}", attempt, PATIENCE_S, 0.1)


def export(cluster: Cluster) -> list[Any]:
    def attempt() -> Any:
        answer = cluster.wait_leader().get(ARTICLES, headers={"Accept": NDJSON})
        return answer.status == 200 and results_of(answer.body)

    return wait_until("an export", attempt, PATIENCE_S)


def count_by_join(cluster: Cluster, kind: str, by: str) -> dict[int, int]:
    """A full node may refuse to return all its articles at once. It advises smaller pages, so those must work."""
    part = {kind: "articles", "by": by} | ({"fields": "id", "sort": "-id"} if kind == "many" else {})
    path = "topics?join=" + quote(json.dumps({"found": part}))
    pages = [send(cluster, "GET", f"{path}&offset={offset}&limit=10").json() for offset in range(0, TOPICS, 10)]
    topics = [each for page in pages for each in page]
    whole = send(cluster, "GET", path, may_be_too_large=kind == "many")
    assert whole.status == 503 or whole.json() == topics
    return {each["id"]: len(each["found"]) if kind == "many" else each["found"] for each in topics}


@pytest.mark.parametrize("text_bytes", [0, 600])
def test_relations_on_full_nodes(make_cluster: Callable[..., Cluster], text_bytes: int) -> None:
    cluster = make_cluster(3)
    for node in cluster.nodes:
        full_nodes.cap(node, 40)
    db = Database(cluster.start().wait_formed()[0])
    db.put(SCHEMA, {"properties": FIELDS | {"topic": {}}})
    db.put("articles/indexes/topic,id?unique=true")
    db.load("topics", ({"id": n} for n in range(TOPICS)))
    db.put("authors/1", {})
    db.refer("articles", "topic", "topics")
    db.refer("articles", "author", "authors", "null")
    same = {"author": 1, "text": "x" * text_bytes}
    full_nodes.fill(db.node, make=lambda n: same | {"topic": n % TOPICS, "unindexed": n % TOPICS})
    articles = export(cluster)

    reserved = send(cluster, "POST", "articles/ids/next?count=3").json()
    assert reserved["first"] > max(each["id"] for each in articles)
    with ThreadPoolExecutor(4) as pool:
        parts = [(kind, by) for kind in ("count", "many") for by in ("topic", "unindexed")]
        for counts in pool.map(lambda part: count_by_join(cluster, *part), parts):
            assert counts == collections.Counter(each["topic"] for each in articles)

    # Each null is longer than the id that it replaces.
    assert send(cluster, "DELETE", "authors?id:eq=1&limit=all&atomic=false").status == 200
    cluster.kill_all()
    cluster.start().wait_formed()
    deleted = 0
    while (answer := send(cluster, "PUT", SCHEMA, RENAMED)).status == 507:
        assert (gone := send(cluster, "DELETE", f"topics/{deleted}")).status in (204, 404), (answer.body, gone.body)
        deleted += 1
    assert answer.status == 200 and deleted > 0, answer.body

    left = [each for each in articles if each["topic"] >= deleted]
    for each in left:
        each.update(topic_id=each.pop("topic"), author=None)
    assert export(cluster) == left
    assert send(cluster, "GET", "articles/references/topic_id").json().get("unverified") is None
    assert send(cluster, "POST", "articles/ids/next").json()["first"] > reserved["last"]


@pytest.mark.parametrize(("action", "text_bytes"), [("cascade", 0), ("null", 5000)])
def test_a_full_node_survives_large_deletes_at_once(
    make_cluster: Callable[..., Cluster], action: str, text_bytes: int
) -> None:
    """Neighbouring articles have different authors, so each delete changes every leaf of the node's trees."""
    authors = 48
    cluster = make_cluster(1)
    full_nodes.cap(cluster.nodes[0], 40)
    db = Database(cluster.start().wait_formed()[0])
    db.put(SCHEMA, {"properties": FIELDS})
    db.load("authors", ({"id": n} for n in range(authors)))
    db.refer("articles", "author", "authors", action)
    db.put("articles/1", {"author": None})
    stored = full_nodes.fill(db.node, make=lambda n: {"author": n % authors, "text": "x" * text_bytes})
    with ThreadPoolExecutor(authors) as pool:
        assert set(pool.map(lambda n: send(cluster, "DELETE", f"authors/{n}").status, range(authors))) == {204}
    assert [each["author"] for each in export(cluster)] == [None] * (stored if action == "null" else 1)


@pytest.mark.parametrize("selection", [["1"], ["--where", "id:exists=true"]], ids=["id", "where"])
def test_a_command_deletes_in_parts_on_a_full_node(make_cluster: Callable[..., Cluster], selection: list[str]) -> None:
    """The nulls would fit into one entry, but the memory has no room for its copies."""
    cluster = make_cluster(1)
    full_nodes.cap(cluster.nodes[0], 64)
    db = Database(cluster.start().wait_formed()[0])
    db.load("agents", [{"id": 1}, {"id": 2}])
    db.refer("tickets", "agent", "agents", "null")
    for part in range(9):
        db.load("tickets", ({"id": part * 100 + n, "agent": 1, "text": "t" * 4000} for n in range(100)))
    full_nodes.fill(db.node)
    command(db.node, "delete", "agents", *selection, "--yes", "--atomic=false", timeout=PATIENCE_S)
    assert db.get("agents/1") is None and db.count("tickets", "agent:isNull=true") == 900
