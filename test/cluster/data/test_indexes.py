"""Indexes on members, in a cluster: every node has them, whatever it was when they were declared."""

import json

from client import wait_until
from lines import check_created, collection_path, import_lines

MANY = 5000
PRICE = "/v1/collections/items/indexes/price"
QUERIES = ["price:eq=7", "price:lt=20&sort=-price&limit=50", "sort=-price,id&limit=30&fields=id,price", "price:in=1,2"]


def is_ready(node):
    answer = node.get(PRICE + "?consistency=stale")
    return answer.status == 200 and answer.json()["state"] == "ready" and answer.json()


def lists(node):
    answers = [node.get(collection_path("items", query)) for query in QUERIES]
    assert all(answer.status == 200 for answer in answers), answers
    return [(answer.header("x-total-count"), json.loads(answer.body)) for answer in answers]


def test_all_nodes_have_it(make_cluster):
    """Goal: an index is declared while a node is out, and built by every node, also by one that was restarted or gets a
    snapshot; and lists stay the same."""
    cluster = make_cluster(3, ["--compact-bytes", "20000"]).start()
    leader, followers = cluster.wait_formed()
    lines = [json.dumps({"id": f"{n:05}", "price": n * 7919 % 1000}).encode() for n in range(MANY)]
    check_created(import_lines(leader, "items", b"\n".join(lines)), MANY)
    before = lists(leader)

    gone = followers[0]
    assert gone.stop() == 0
    made = leader.request("PUT", PRICE)
    assert made.status == 201 and made.json()["member"] == "price"
    gone.start()
    leader, followers = cluster.wait_formed()
    assert followers[0].get("/v1/indexes").json()[0]["collection"] == "items"
    for node in cluster.nodes:
        assert wait_until(f"{node.name} to build it", lambda at=node: is_ready(at))["documents"] == MANY
        assert lists(node) == before

    gone.stop()
    gone.start()
    leader, _ = cluster.wait_formed()
    assert wait_until("it to be built again", lambda: is_ready(gone))["documents"] == MANY
    assert leader.put("dear", '{"price": 7}').status == 201
    for n in range(300):  # so that a snapshot is due
        assert leader.put("filler", json.dumps({"text": "x" * 200, "n": n}), collection="others").status < 300
    changed = lists(leader)
    assert changed[0][0] == str(int(before[0][0]) + 1)
    gone.stop()
    gone.wipe()
    gone.start()
    leader, _ = cluster.wait_formed()
    wait_until("a snapshot", lambda: gone.logged("installed the leader's snapshot"))
    for node in cluster.nodes:
        assert wait_until(f"{node.name} to build it", lambda at=node: is_ready(at))["documents"] == MANY + 1
        assert lists(node) == changed
    assert leader.request("DELETE", PRICE).status == 204
    assert [node.get("/v1/indexes").json() for node in cluster.nodes] == [[]] * 3
    assert lists(leader) == changed
