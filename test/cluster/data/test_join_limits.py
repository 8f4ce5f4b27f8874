"""Goal: a join that multiplies is refused clearly on a node with 64 MiB, while other requests go on.
The unit tests of relation/ have the results of joins, and their other limits."""

import json
import time
from typing import Any

import pytest
from background import Background
from cluster import Maker
from lines import import_lines
from process import is_sanitized

pytestmark = pytest.mark.skipif(is_sanitized(), reason="sanitizers need more memory")


def siblings(levels: int, options: dict[str, str]) -> dict[str, Any]:
    """Each level has a thousand times the documents of the one before."""
    if levels == 0:
        return {}
    cards = {"many": "cards", "by": "listId", "join": siblings(levels - 1, options), **options}
    return {"list": {"one": "lists", "by": "listId", "join": {"cards": cards}}}


def test_a_multiplying_join_is_refused(make_cluster: Maker) -> None:
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    node.wrapper = ["prlimit", f"--data={64 << 20}"]
    cluster.start().wait_leader()
    cards = "".join(json.dumps({"id": n, "listId": 1, "text": "x" * 500}) + "\n" for n in range(1000))
    assert import_lines(node, "cards", cards.encode(), "", ["-H", "Prefer: return=minimal"]) == []
    assert node.put("1", "{}", "lists").status == 201
    served = []

    def use_another_collection() -> None:
        assert node.put("a", "{}").status in (200, 201)
        assert node.get("/v1/collections/items?sort=id").status == 200
        served.append(True)

    with Background([use_another_collection], pause_s=0.002) as others:
        for options, reason in ({"fields": "id,list"}, "more than 100,000 documents"), ({}, "8 MiB that this node has"):
            others.wait_for(1, lambda: len(served))
            begun = time.monotonic()
            read = {"path": "cards", "join": siblings(4, options)}
            answer = node.request("POST", "/v1/reads", json.dumps({"reads": [read]}))
            print(f"refused after {time.monotonic() - begun:.3f} s: {answer.json()['detail']}")
            assert answer.status == 400 and reason in answer.json()["detail"], answer
        others.wait_for(1, lambda: len(served))
