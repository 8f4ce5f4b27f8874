"""Goal: the last release sorts times by their text, and this build by their instants. A walk through the pages of both
is refused if the field has times in several forms, and otherwise finds every document. Method: a cluster has a node of
each release, and each gets the other's links."""

import json
from urllib.parse import quote

import pytest
from client import wait_until
from last_release import OLD_BINARY, restart_as, start_old_cluster
from lines import NDJSON
from process import BINARY

EVENTS = "/v1/collections/events"
PARENT = "join=" + quote(json.dumps({"parent": {"one": "events", "by": "next"}}))
QUERIES = [f"{EVENTS}?{query}&limit=20" for query in ("sort=at", "sort=-at&count=false", f"sort=parent.at&{PARENT}")]


def store(node, events):
    lines = "\n".join(map(json.dumps, events)).encode()
    assert node.request("POST", EVENTS, lines, {"Content-Type": NDJSON}).status == 200


def walk(nodes, path):
    """Asks the nodes in turn. Returns the ids, or None if a page is refused."""
    ids = []
    while path:
        answer = nodes[len(ids) // 20 % len(nodes)].get(path)
        if answer.status == 400:
            return None
        ids += [document["id"] for document in answer.json()]
        link = answer.header("Link")
        path = link and link[1:link.index(">")]
    return ids


@pytest.mark.parametrize("zone", ["Z", "+08:00"])
@pytest.mark.parametrize("indexes", [[], ["at", "next"]])
def test_a_walk_that_mixes_two_orders_is_refused(make_cluster, zone, indexes):
    cluster = make_cluster(2, ["--expect=2"])
    old = start_old_cluster(cluster)
    new, = (node for node in cluster.nodes if node is not old)
    restart_as(cluster, new, BINARY)
    assert old.binary == OLD_BINARY
    leader = cluster.wait_leader()
    for index in indexes:
        assert leader.request("PUT", f"{EVENTS}/indexes/{index}").status < 300
    store(leader, [{"id": n, "next": n + 1, "at": f"2026-03-01T09:{n % 60:02}:{n // 60:02}{zone}"} for n in range(600)])
    wait_until("the indexes are built", lambda: all(
        each["state"] == "ready" for node in (old, new) for each in node.get("/v1/indexes").json()))

    for path in QUERIES:
        assert len(walk([old], path)) == 600 and walk([old], path) == walk([old, new], path) == walk([new, old], path)

    store(leader, [{"id": 600, "at": "2026-03-01T23:00:00+23:00"}])
    for path in QUERIES:
        assert walk([old, new], path) is None and walk([new, old], path) is None, path
        assert len(set(walk([new], path))) == 601
