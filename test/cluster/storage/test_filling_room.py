"""Goal: a filling finishes and leaves room for writes, or is refused before it changes anything. Its dry run agrees.
Method: documents take some tenths of a small node's memory or disk. Dry runs find the longest default that is accepted,
which makes the hardest filling. CORACLE_FILLING_SWEEP=all tries each tenth, each kind of index, and followers."""

import contextlib
import itertools
import json
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import mounts
import pytest
from client import request_following, wait_until
from cluster import Cluster
from full_nodes import MIB, PATIENCE_S, cap
from lines import NDJSON, results_of
from node import Node
from process import is_sanitized, run

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]

MakeCluster = Callable[..., Cluster]
EVENTS = "/v1/collections/events"
SCHEMA = EVENTS + "/schema/current"
SIZE_MIB = int(os.environ.get("CORACLE_FILLING_MIB", 48))
BATCH, DOCUMENT_BYTES = 500, 400
DRIFT_BYTES = SIZE_MIB * MIB // 24  # by which the measured room may change between two requests
INDEXES = {
    "none": [],
    "plain": ["indexes/at", "indexes/note", "indexes/n,tenant", "indexes/tags", "indexes/*"],
    "unique": ["indexes/tenant,n?unique=true", "indexes/at?unique=true"],
    "search": ["search/current"],
}
INDEXES["all"] = INDEXES["plain"] + INDEXES["unique"] + INDEXES["search"]
CASES = [("memory", 1, "all", 5), ("disk", 1, "none", 3), ("disk", 1, "none", 6)]
if os.environ.get("CORACLE_FILLING_SWEEP") == "all":
    CASES = [
        *itertools.product(["memory", "disk"], [1], ["none", "all"], range(1, 11)),
        *itertools.product(["memory"], [1], ["plain", "unique", "search"], [3, 7]),
        *itertools.product(["memory", "disk", "followers"], [3], ["none", "all"], [3, 7]),
    ]


def send(node: Node, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> Any:
    """Repeats only what a client would repeat."""
    def attempt() -> Any:
        answer = request_following(node, method, path, body, headers, PATIENCE_S)
        return answer.status not in (503, 504) and answer

    return wait_until(f"an answer to {method} {path}", attempt, PATIENCE_S)


def table(length: int) -> dict[str, Any]:
    """It converts a time, and adds three fields."""
    note = " ".join(f"word{n}" for n in range(length))[:length]
    added = {"note": {"default": note}, "tenant": {"default": "first"}, "tags": {"default": ["a", "b"]}}
    return {"properties": {"at": {"type": "string", "format": "date-time"}, "n": True, "text": True, **added}}


def declare(node: Node, length: int, more: str = "", path: str = SCHEMA) -> Any:
    return send(node, "PUT", f"{path}?table=true&existing=fill{more}", json.dumps(table(length)))


def event(n: int) -> str:
    at = f"{2000 + n // 3600}-03-01T10:{n // 60 % 60:02}:{n % 60:02}Z"
    return f'{{"id":"e{n:07}","at":"{at}","n":{n * 7919 % 1_000_003},"text":"w{n % 997} {"x" * (250 + n % 100)}"}}\n'


def load(node: Node, is_enough: Callable[[int], bool], path: str = EVENTS) -> int:
    """Returns about the number of documents. It stops early if the node is full."""
    stored = 0
    while stored == 0 or not is_enough(stored):
        lines = "".join(map(event, range(stored, stored + BATCH)))
        headers = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
        answer = send(node, "POST", path + "?existing=replace", lines, headers)
        if answer.status == 507 or any(line["status"] == 507 for line in results_of(answer.body)):
            break
        if not answer.body:
            stored += BATCH
    return stored


def longest_accepted(node: Node, refused: int, precision: int = 1) -> int:
    """Searches below a length that cannot fit. Returns -1 if dry runs accept no default at all."""
    accepted = -1
    while refused - accepted > precision:
        length = (accepted + refused) // 2 if accepted >= 0 else 0
        answer = declare(node, length, "&dry_run=true")
        assert answer.status in (200, 507), answer
        if answer.status == 200 and "warnings" not in answer.json():
            accepted = length
        else:
            refused = length
    return accepted


def finishes(node: Node, length: int) -> bool:
    """Returns False for a refusal that has changed nothing, and fails for any third outcome."""
    answer = declare(node, length)
    if answer.status == 507 and "unfinished" not in answer.json():
        assert send(node, "GET", SCHEMA).status == 404
        assert send(node, "GET", EVENTS + "?tenant:eq=first&limit=1").json() == []
        return False
    assert answer.status in (200, 201), answer
    assert send(node, "GET", EVENTS + "?tenant:ne=first&at:gte=2000&limit=1").json() == []
    wait_until("others can write", lambda: send(node, "POST", "/v1/collections/orders", "{}").status == 201)
    return True


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[Callable[[Node], mounts.Tmpfs]]:
    """Gives nodes small disks. Name it before make_cluster, so that the nodes end first."""
    with contextlib.ExitStack() as stack:
        def give(node: Node) -> mounts.Tmpfs:
            if reason := mounts.why_not():
                pytest.skip(reason)
            mounts.enter_namespace()
            disk = stack.enter_context(mounts.Tmpfs(tmp_path / f"disk-{node.name}", SIZE_MIB))
            node.data_dir = disk.point / "data"
            cap(node, 5 * SIZE_MIB)  # this makes the segments small
            return disk

        yield give


def start_loaded(cluster: Cluster, disks: Any, limit: str, indexes: str, tenths: int) -> tuple[Node, int]:
    """Returns the leader, and about the number of its documents."""
    leader = cluster.nodes[0]
    for node in cluster.nodes:
        if limit == "disk":
            disks(node)
        elif limit == "memory" or node is not leader:
            cap(node, SIZE_MIB)
    cluster.start().wait_formed()
    cluster.make_leader(leader)
    for index in INDEXES[indexes]:
        body = '{"fields":{"text":1,"note":1}}' if index == "search/current" else None
        assert send(leader, "PUT", f"{EVENTS}/{index}", body).status in (200, 201)

    def is_enough(stored: int) -> bool:
        if limit == "disk":
            return stored * DOCUMENT_BYTES >= SIZE_MIB * MIB * tenths // 10
        # So small a node refuses writes once its documents and indexes take half of its limit.
        rows = leader.get("/v1/indexes").json() + leader.get("/v1/searches").json()
        return stored * DOCUMENT_BYTES + sum(row["memory_bytes"] for row in rows) >= SIZE_MIB * MIB * tenths // 20

    return leader, load(leader, is_enough)


@pytest.mark.limit_s(3 * PATIENCE_S)
@pytest.mark.parametrize(("limit", "nodes", "indexes", "tenths"), CASES)
def test_a_filling_finishes_or_changes_nothing(
    disks: Any, make_cluster: MakeCluster, measured: Any, limit: str, nodes: int, indexes: str, tenths: int
) -> None:
    leader, stored = start_loaded(make_cluster(nodes), disks, limit, indexes, tenths)
    drift = DRIFT_BYTES // stored + 1
    longest = longest_accepted(leader, SIZE_MIB * MIB // stored, drift // 4)
    assert longest >= 0 or tenths > 3
    assert not finishes(leader, longest + drift)
    filled = next((length for length in (longest, longest - drift) if length >= 0 and finishes(leader, length)), None)
    assert filled is not None or longest < drift
    outcome = "refused" if filled is None else f"a default of {filled} characters is filled"
    measured(f"{limit}, {nodes} nodes, indexes {indexes}, {tenths}/10, {stored} documents: {outcome}")


@pytest.fixture
def limited(make_cluster: MakeCluster) -> Node:
    return make_cluster(1, ["--max-data-bytes", str(4 * MIB)]).start().wait_leader()


def test_the_limit_on_data_is_exact(limited: Node) -> None:
    load(limited, lambda stored: stored == 9000)
    longest = longest_accepted(limited, 128)
    assert "--max-data-bytes" in declare(limited, longest + 1, "&dry_run=true").json()["no_room"]
    assert not finishes(limited, longest + 1) and finishes(limited, longest)


def test_two_fillings_cannot_take_the_same_room(limited: Node) -> None:
    paths = [EVENTS, EVENTS + "2"]
    for path in paths:
        load(limited, lambda stored: stored == 2000, path)
    length = longest_accepted(limited, 2048, 256)
    with ThreadPoolExecutor() as pool:
        statuses = pool.map(lambda path: declare(limited, length, path=path + "/schema/current").status, paths)
        assert sorted(statuses) == [201, 507]
    assert ["unfinished" in row for row in limited.get("/v1/schemas").json()] == [False]


def test_a_deployment_without_room_changes_nothing(limited: Node) -> None:
    load(limited, lambda stored: stored == 1000)
    file = json.dumps({"collections": {name: {"table": True, "schema": table(5000)} for name in ("a", "events")}})
    options = {"input": file, "CORACLE_NODE": limited.address}
    assert "would be refused now" in run(limited.folder, "declarations", "diff", "-", **options).stdout
    assert "--max-data-bytes" in run(limited.folder, "declarations", "apply", "-", "--fill", status=1, **options).stderr
    assert limited.get("/v1/schemas").json() == []


@pytest.mark.parametrize("limit", ["memory", "disk"])
def test_a_full_node_has_a_way_back(disks: Any, make_cluster: MakeCluster, limit: str) -> None:
    """Method: a backup brings an unfinished table, and another collection then takes all room."""
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    if limit == "disk":
        disks(node)
    else:
        cap(node, SIZE_MIB)
    cluster.start().wait_leader()
    load(node, lambda stored: stored == 2000)
    backup = [
        {"coracle_backup": 9, "documents": 0},
        {"collection": "events", "strict": True, "table": "unfinished", "schema": json.dumps(table(4000))},
        {"end": True, "documents": 0},
    ]
    lines = "".join(json.dumps(line) + "\n" for line in backup)
    restored = send(node, "POST", "/v1/collections?existing=replace", lines, {"Content-Type": NDJSON})
    assert restored.json().get("unfinished_tables") == ["events"], restored
    assert node.put("new", "{}", "events").status == 201
    load(node, lambda _: False, "/v1/collections/ballast")

    query = EVENTS + "?at:gte=2000&limit=1"
    refusal = declare(node, 4000)
    assert refusal.status == 507 and "remove the schema" in node.get(query).json()["detail"]
    run(node.folder, "schema", "--remove", "events", status=0, CORACLE_NODE=node.address)
    assert node.get(query).status == 200
    if limit == "memory":
        assert "coracle schema --remove" in refusal.json()["detail"]
        assert send(node, "PATCH", EVENTS + "?tenant:eq=first&limit=all", '{"note":null}').status == 200
        assert "note" not in node.get(EVENTS + "/new").json()


@pytest.mark.parametrize("tenths", [4, 10])
def test_a_rename_has_room_for_its_indexes(disks: Any, make_cluster: MakeCluster, tenths: int) -> None:
    """The documents keep their size, so only the copies of their indexes need room."""
    node, _ = start_loaded(make_cluster(1, ["--expect", "1"]), disks, "memory", "unique", tenths)
    schema = {"properties": {"on": {"x-renamed-from": "at"}, "m": {"x-renamed-from": "n"}, "text": True}}
    answer = send(node, "PUT", f"{SCHEMA}?table=true&existing=fill", json.dumps(schema))
    indexes = [row["member"] for row in node.get("/v1/indexes").json()]
    if tenths == 10:
        assert (answer.status, send(node, "GET", SCHEMA).status, indexes) == (507, 404, ["at", "tenant,n"])
    else:
        assert (answer.status, indexes) == (201, ["on", "tenant,m"])
