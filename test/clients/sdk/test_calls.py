"""Goal: add_all, page, changes, claim and time_left do the same in both clients, also when responses are lost and
nodes fail."""

import pytest
from lines import import_lines
from operators import op
from test_cases import increment, kind, methods_of, stored


def test_add_all(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    ids = call("add_all", [{"n": n} for n in range(2100)], expires_in=600)
    assert call("list") == [{"id": id, "n": n} for n, id in enumerate(ids)]
    assert 0 < call("time_left", ids[-1]) <= 600
    call("drop")

    assert (call("add_all", []), call("add_all", [{"id": 1, "a": "x\ny"}, {"id": "b", "a": 1}])) == ([], [1, "b"])
    error = fail("add_all", [{"id": "c"}, {"id": 1}, {"id": "d", "text": "x" * 1_200_000}, {"id": "e"}])
    assert (*kind(error), error["unknown"]) == ("Conflict", "import_incomplete", False)
    assert error["problem"]["ids"] == ["c", None, None, "e"]
    failures = [(each["index"], each["id"], each["code"]) for each in error["problem"]["failures"]]
    assert failures == [(1, 1, "document_exists"), (2, "d", "document_too_large")]
    call("add_all", [{"id": 1, "b": 2}], existing="merge")
    call("add_all", [{"id": "b", "b": 2}], existing="replace")
    assert stored(cluster, name) == [{"id": 1, "a": "x\ny", "b": 2}, {"id": "b", "b": 2}, {"id": "c"}, {"id": "e"}]


LEADER_LOST = b'{"line":1,"status":504,"code":"outcome_unknown"}\n{"line":2,"status":504,"code":"outcome_unknown"}\n'


@pytest.mark.parametrize("fault", ["lose", 504, LEADER_LOST, b'{"line":1,"sta'], ids=["lose", "504", "lines", "cut"])
def test_add_all_stores_each_document_once(connect, cluster, proxy, name, fault):
    call, fail = methods_of(connect([proxy]), name)
    proxy.once("POST", fault)
    new, own = call("add_all", [{"n": 1}, {"n": 2.5, "id": "own"}])
    assert stored(cluster, name) == [{"id": new, "n": 1}, {"id": own, "n": 2.5}]

    proxy.once("POST", fault)
    error = fail("add_all", [{"id": "more"}, {"id": "own", "n": 3}])
    assert (*kind(error), error["problem"]["ids"]) == ("Conflict", "import_incomplete", ["more", None])


def test_add_all_tells_how_far_it_came(connect, proxy, name):
    _, fail = methods_of(connect([proxy], retry_seconds=0), name)
    proxy.once("POST", b'{"line":1,"status":201}\n{"line":2,"status":504,"code":"outcome_unknown","detail":"Lost."}\n')
    error = fail("add_all", [{"id": "a"}, {"id": "b"}])
    assert (*kind(error), error["unknown"]) == ("Unavailable", "outcome_unknown", True)
    assert error["problem"]["ids"] == ["a", None]


@pytest.mark.elections
def test_add_all_and_changes_outlive_the_leader(connect, make_cluster, name):
    leader, followers = make_cluster(3).start().wait_formed()
    writer, reader = connect([leader, *followers]), connect([leader, *followers])
    reader.begin("changes", name, {}, fields="id").event()
    writer.begin("collection", name, "add_all", [{"n": n} for n in range(5000)])

    def next_ids():
        return {change["id"] for change in reader.event()["changes"] if "document" in change}

    seen = next_ids()
    leader.kill()
    ids = writer.result()
    assert writer.collection(name, "count") == len(ids) == 5000
    while seen != set(ids):
        seen |= next_ids()


def test_page(connect, cluster, name):
    call, _ = methods_of(connect(), name)
    import_lines(cluster.leader, name, b"".join(b'{"id":%d,"n":%d}\n' % (n, n) for n in range(1200)))

    def page(conditions, **options):
        documents, total = call("page", conditions, **options)
        return [document["n"] for document in documents], total

    assert page({"n": op.lt(50)}, sort="-n", offset=10, limit=3, fields="n") == ([39, 38, 37], 50)
    assert page({}, sort="n") == (list(range(100)), 1200)
    assert page({}, sort="n", offset=5, limit=1100) == (list(range(5, 1105)), 1200)
    assert (page({}, limit=0), page({}, offset=1200), page({"n": -1})) == (([], 1200), ([], 1200), ([], 0))

    import_lines(cluster.leader, name, b"".join(b'{"n":%d,"text":"%s"}\n' % (-n, b"x" * 800_000) for n in range(1, 6)))
    assert page({"n": op.lt(0)}, sort="n", limit=4) == ([-5, -4, -3, -2], 5), "a node's page ends at 2 MiB"


def test_changes(connect, cluster, proxy, name):
    def events(client):
        batch = client.event()
        kinds = ("document", "deleted", "left", "reset")
        return [(each.get("id"), *(k for k in kinds if k in each)) for each in batch["changes"]], batch["position"]

    cluster.leader.put("old", '{"open":true}', name)
    client = connect([proxy, cluster.followers[0]]).begin("changes", name, {"open": True})
    first, start = events(client)
    proxy.once("GET /v1/changes", "lose")
    cluster.leader.put("a", '{"open":true}', name)
    assert (first, events(client)[0]) == ([], [("a", "document")])
    cluster.leader.put("old", '{"open":false}', name)
    assert events(client)[0] == [("old", "left")]

    assert events(connect().begin("changes", name, {}, since=start))[0] == [("a", "document"), ("old", "document")]
    assert events(connect().begin("changes", name, {"open": True}, since=0))[0] == [(None, "reset"), ("a", "document")]


def test_claim(connect, cluster, proxy, name):
    call, fail = methods_of(connect([proxy]), name)
    call("add_all", [{"id": id, "free": True, "n": 0} for id in "abc"])
    claim = ("claim", {"free": True}, {"free": False, "n": increment(1)})
    assert call(*claim, sort="-id") == call("read", "c")

    proxy.once("PATCH", "lose")
    assert call(*claim) == call("read", "a")
    proxy.once("PATCH", lambda: cluster.leader.put("b", '{"n":7}', name))
    assert kind(fail(*claim)) == ("Conflict", "document_changed")
    assert ([document["n"] for document in stored(cluster, name)], call(*claim)) == ([1, 7, 1], None)

    proxy.once("PATCH", "keep")
    error = fail(*claim)
    assert (*kind(error), error["unknown"]) == ("Unavailable", "outcome_unknown", True)
    call("put", "late", {"free": True})
    assert proxy.kept.get()().json()["changed"] == 1, "so the client was right not to return nothing"


def test_time_left(connect, name):
    call, _ = methods_of(connect(), name)
    call("put", "session", {}, expires_in=600)
    call("put", "user", {})
    assert 500 < call("time_left", "session") <= 600
    assert (call("time_left", "user"), call("time_left", "missing")) == ({"$infinity": True}, None)
