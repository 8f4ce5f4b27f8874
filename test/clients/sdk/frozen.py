"""Freezes a node under every kind of call, for test_silence.py and for `make bench NAME=failover`.

Each kind has a client of its own, so that it must notice the silence by itself."""

import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from conftest import Client

from client import wait_until
from node import Node

KINDS = ["read", "write", "transaction", "lock", "claim", "live list", "changes", "worker"]
# Each name has the driver's language, and the client's options.
VARIANTS = {
    "js-sockets": ("js", {"transport": "sockets"}), "js-fetch": ("js", {"transport": "fetch"}),
    "python": ("python", {}), "asyncio": ("async", {}),
}
ADD_ONE = {"n": {"$increment": [1, {}]}}
# The client's first event with this field shows that it has continued.
SIGNS = {"lock": "token", "live list": "shown", "changes": "changes", "worker": "job"}


def write_at_new_leader(others: list[Node], collection: str, document: str) -> None:
    wait_until("a write", lambda: any(node.put("first", document, collection).status in (200, 201) for node in others))


def seconds_to_continue(connect: Callable[[], Client], frozen: Node, others: list[Node], name: str) -> dict[str, float]:
    """Returns the time from the freeze to the cluster's next write, and to the result of each kind."""
    with ThreadPoolExecutor(len(KINDS)) as threads:
        clients = {kind: connect() for kind in KINDS}
        for kind, client in clients.items():
            for _ in range(5):  # The client finds the leader meanwhile.
                client.collection(name, "put", kind, {"n": 0})
        assert clients["live list"].begin("live", f"{name}-jobs", {}).event() == {"shown": []}
        assert "position" in clients["changes"].begin("changes", f"{name}-jobs", {}).event()
        clients["worker"].serve(f"{name}-jobs")
        time.sleep(random.uniform(0.1, 0.6))  # Their long polls begin, and the freeze falls anywhere between probes.

        def wait_for(kind: str) -> float:
            event = clients[kind].event()
            assert SIGNS.get(kind, "result") in event, (kind, event)
            return time.monotonic() - began

        frozen.pause()
        began = time.monotonic()
        try:
            clients["read"].begin("collection", name, "get", "read")
            clients["write"].begin("collection", name, "patch", "write", ADD_ONE)
            clients["transaction"].begin("increments", name, "transaction", 1)
            clients["lock"].begin("lock", name)
            clients["claim"].begin("collection", name, "claim", {"id": "claim"}, ADD_ONE)
            ends = threads.map(wait_for, KINDS)
            job = '{"data":1,"state":"ready","due":0,"tries":0}'
            write_at_new_leader(others, f"{name}-jobs", job)
            return {"cluster": time.monotonic() - began, **dict(zip(KINDS, ends))}
        finally:
            frozen.resume()


def check_single_effects(node: Node, name: str) -> None:
    """Call it when the frozen node is back, and has read its copies of the writes."""
    counts = {each["id"]: each["n"] for each in node.get(f"/v1/collections/{name}?n:gt=0").json()}
    assert counts == {"write": 1, "transaction": 1, "claim": 1}, counts
