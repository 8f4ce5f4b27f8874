"""Goal: a count asks for no document, and a list in an order without an index needs few passes over its matches.
Method: a proxy shows the limit of each request, and loses or refuses some of them."""

import json
import re

from client import wait_until
from operators import op
from test_cases import methods_of
from test_reads import fill

DOCUMENTS = [{"id": f"d{n:04}", "rank": n * 7 % 1009} for n in range(6000)]
BY_RANK = sorted(DOCUMENTS, key=lambda document: document["rank"])


def limits_of(proxy):
    """Returns the limits of the requests since the last call."""
    limits = [
        int(json.loads(body)["reads"][0]["limit"] if body else re.search(r"limit=(\d+)", request)[1])
        for request, body in zip(proxy.seen, proxy.bodies)
    ]
    del proxy.seen[:], proxy.bodies[:]
    return limits


def test_a_count_asks_for_no_document(connect, cluster, proxy, name):
    fill(cluster.leader, name, DOCUMENTS[:10])
    call, _ = methods_of(client := connect([proxy]), name)
    high = {"rank": op.gt(40)}
    assert (call("count", high), call("page", high, limit=0)) == (4, [[], 4])
    assert client.read([["count", name, high, {}]]) == [4]
    client.begin("transact").event()
    assert client.tx("count", name, high) == 4
    client.end()
    assert limits_of(proxy) == [1, 1, 0, 0]  # a GET takes no lower limit, so it has a header

    path = f"/v1/collections/{name}?rank:gt=40&limit=1"
    answer = cluster.leader.request("GET", path, None, {"Prefer": "documents=none"})
    assert (answer.json(), answer.headers["x-total-count"]) == ([], "4") and "link" not in answer.headers


def test_pages_grow_only_without_an_index(connect, cluster, proxy, name):
    fill(cluster.leader, name, DOCUMENTS)
    call, _ = methods_of(connect([proxy]), name)
    assert (call("list", {}, sort="rank"), limits_of(proxy)) == (BY_RANK, [1000, 6000])
    ranks = [{"rank": document["rank"]} for document in BY_RANK[5:2505]]
    assert call("list", {}, sort="rank", fields="rank", offset=5, limit=2500) == ranks
    assert limits_of(proxy) == [1000, 1500]

    proxy.once("POST", "lose")
    assert (call("list", {}, sort="rank"), limits_of(proxy)) == (BY_RANK, [1000, 6000, 6000])
    proxy.once("POST", 403)
    assert (call("list", {}, sort="rank"), limits_of(proxy)) == (BY_RANK, [1000, 6000, 1000, 2000, 4000])

    methods_of(connect(), name)[0]("index", "rank")
    wait_until("the index is ready", lambda: cluster.leader.get("/readyz?indexes=true").status == 200)
    assert (call("list", {}, sort="rank"), limits_of(proxy)) == (BY_RANK, [1000] * 6)


def test_the_limit_follows_what_fits_into_a_page(connect, cluster, proxy, name):
    fill(cluster.leader, name, [{**document, "text": "x" * 1200} for document in DOCUMENTS])
    call, _ = methods_of(connect([proxy]), name)
    assert [found["id"] for found in call("list", {}, sort="rank")] == [document["id"] for document in BY_RANK]
    first, second, *later = limits_of(proxy)
    assert (first, second) == (1000, 6000) and len(later) == 2 and max(later) < 4000


def test_the_pages_of_a_search_grow(connect, cluster, proxy, name):
    fill(cluster.leader, name, [{"id": n, "body": "raft" + " log" * (n % 3)} for n in range(3300)])
    methods_of(connect(), name)[0]("declare_search", {"body": 1})
    found = connect([proxy]).collection(name, "list", {}, match="raft")
    assert ([each["id"] % 3 for each in found], limits_of(proxy)) == (sorted([0, 1, 2] * 1100), [1000, 2000, 4000])


def test_explain_runs_a_page_a_list_or_a_count(connect, cluster, name):
    fill(cluster.leader, name, DOCUMENTS[:1200])
    call, _ = methods_of(connect(), name)
    for options, counts, returned in [
        ({}, True, 100), ({"count": False}, False, 1000), ({"count": False, "limit": 5}, False, 5),
        ({"limit": 0}, True, 0),
    ]:
        plan = call("explain", {"rank": op.gte(0)}, **options)
        assert (plan["count"] is not None, plan["returned"]) == (counts, returned), options


def test_a_count_and_a_long_list(connect, cluster, name):
    fill(cluster.leader, name, DOCUMENTS)
    call, _ = methods_of(connect(), name)
    assert (call("count", {"rank": 0}), call("list", {}, sort="rank")) == (6, BY_RANK)
