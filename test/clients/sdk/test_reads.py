"""Goal: a filter means the same in every call, at every depth and length, and several reads come from one request."""

import json

import pytest
from lines import import_lines
from operators import op
from test_cases import kind, methods_of

DOCUMENTS = [
    {"id": "5", "v": 150, "w": None, "name": "Bea", "tags": [1], "lines": [{"p": "oar", "n": 1}, {"p": 7, "n": 3}]},
    {"id": "a", "v": "150", "w": "null", "name": "adam", "tags": ["1"], "lines": [{"p": "oar", "n": 3}], "$not": 1},
    {"id": "b", "v": True, "name": "ADAM", "tags": [None], "size": {"x": 1, "y": 2}, "a=b": 1},
    {"id": "c", "v": "true", "w": 0, "name": "carl", "tags": ["null"], "at": "2026-06-01"},
]
FLAT = [
    ({"id": 5}, "5"), ({"v": 150}, "5a"), ({"v": "150"}, "a"), ({"v": True}, "bc"), ({"v": op.ne(150)}, "bc"),
    ({"v": op.is_in([150, "true"])}, "5ac"), ({"v": op.not_in([150, True])}, ""), ({"at": op.gte("2026")}, "c"),
    ({"v": op.gt(149).lt(151)}, "5"), ({"at": op.prefix(2026)}, "c"), ({"tags": op.contains(1)}, "5a"),
    ({"tags": op.not_contains(1)}, "bc"), ({"tags": op.contains_any([1])}, "5a"), ({"lines.*.p": 7}, "5"),
    ({"/$not": 1}, "a"), ({"/$not": op.gt(0)}, "a"), ({"a=b": 1}, "b"), ({"v": op.not_in([]), "w": 0}, "c"),
    ({"$or": [{"id": 5}, {"v": True}]}, "5bc"), ({"$or": []}, ""), ({"w": op.exists().is_null()}, "5"),
    ({"w": op.is_not_null()}, "ac"), ({"$or": [{"w": op.is_null()}, {"w": 0}]}, "5bc"), ({"w": "null"}, "a"),
]
NESTED = [
    ({"$or": [{"v": 150, "w": op.is_null()}, {"$not": {"w": op.exists()}}]}, "5b"),
    ({"$and": [{"$or": [{"v": 150}, {"v": True}]}, {"$or": [{"id": "a"}, {"id": "b"}]}]}, "ab"),
    ({"w": op.is_null()}, "5b"), ({"name": op.eq_caseless("Adam")}, "ab"),
    ({"name": op.in_caseless(["BEA", 1])}, "5"), ({"name": op.in_caseless([])}, ""), ({"v": op.eq_caseless(150)}, "a"),
    ({"$or": [{"w": op.is_not_null()}, {"name": op.eq_caseless("bea")}]}, "5ac"), ({"tags.*": op.is_null()}, "b"),
    ({"lines": op.some({"p": "oar", "n": op.gt(2)})}, "a"), ({"tags": op.some(op.gt(0).lt(2))}, "5"),
    ({"size": op.eq({"y": 2, "x": 1})}, "b"), ({"tags": op.eq([1])}, "5"), ({"tags": op.ne(["1"])}, "5bc"),
    ({"v": op.eq({"ne": 0})}, ""), ({"tags": op.some(op.is_null())}, "b"), ({"tags": op.eq([None])}, "b"),
]


def fill(node, name, documents=DOCUMENTS):
    import_lines(node, name, "".join(f"{json.dumps(document)}\n" for document in documents).encode())


def ids(documents):
    return "".join(document["id"] for document in documents)


def test_a_filter_has_one_meaning(connect, cluster, name):
    fill(cluster.leader, name)
    client = connect()
    call, _ = methods_of(client, name)
    for conditions, expected in FLAT + NESTED:
        nested = {"$and": [{"$not": {"$not": {"$and": [conditions]}}}]}
        pages = client.read([["page", name, conditions, {}], ["page", name, nested, {}]])
        found = [call("list", conditions), call("list", nested), *(documents for documents, _ in pages)]
        assert [ids(documents) for documents in found] == [expected] * 4, conditions


def test_not_negates_a_field_that_is_named_like_an_operator(connect, cluster, name):
    fill(cluster.leader, name, [
        {"id": "a", "exists": True, "prefix": "Dr"}, {"id": "b", "exists": False, "prefix": "Mr"},
        {"id": "c", "exists": False, "prefix": "Ms"},
    ])
    call, _ = methods_of(connect(), name)
    for conditions, expected in [
        ({"$not": {"prefix": "Dr"}}, "bc"), ({"$not": {"exists": False}}, "a"),
        ({"$not": {"exists": False, "prefix": "Mr"}}, "ac"),
        ({"$or": [{"$not": {"exists": False}}, {"id": "b"}]}, "ab"),
    ]:
        assert ids(call("list", conditions)) == expected, conditions
    assert call("patch_all", {"$not": {"prefix": "Dr"}}, {"n": 1}) == 2
    assert call("delete_all", {"$not": {"exists": False}}) == 1
    assert ids(call("list", {})) == "bc"


@pytest.mark.parametrize("key", ["$and", "$or", "$not"])
def test_a_field_that_is_named_like_a_junction_needs_a_pointer(connect, cluster, name, key):
    fill(cluster.leader, name, [{"id": "a", key: 1}, {"id": "b", key: 2}])
    call, fail = methods_of(connect(), name)
    for value in 1, None, "x", [{"id": "a"}] if key == "$not" else {"eq": 1}, op.eq(1):
        for conditions in {key: value}, {"$or": [{key: value}]}:
            error = fail("delete_all", conditions)
            assert error["error"] == "misuse" and f'"/{key}"' in error["message"], conditions
    assert ids(call("list", {f"/{key}": 2})) == ids(call("list", {"$not": {f"/{key}": 1}})) == "b"
    # An upsert's key has only fields.
    assert call("upsert", {key: 2}, create={}, update={"n": 1}) == {"id": "b", key: 2, "n": 1}


def test_every_call_takes_a_nested_filter(connect, cluster, name):
    fill(cluster.leader, name)
    client, (conditions, _) = connect(), NESTED[0]
    call, _ = methods_of(client, name)
    assert call("count", conditions) == call("patch_all", conditions, {"n": 2}) == 2
    assert call("patch_all", {"w": 0, "id": op.not_in([])}, {}) == 1
    assert call("groups", conditions, sum="n") == [{"group": {}, "count": 2, "sum": {"n": 4}}]
    assert ids(call("page", {}, sort="name", collation="caseless")[0]) == "ab5c"
    assert call("claim", conditions, {"n": 3}, sort="name", collation="caseless")[0]["id"] == "b"
    events = connect().begin("changes", name, conditions, since=0).event()["changes"]
    assert {event["id"] for event in events if "document" in event} == {"5", "b"}
    live = connect().begin("live", name, conditions)
    assert ids(live.event()["shown"]) == "5b"
    assert call("delete_all", {**conditions, "n": 3}) == 1
    assert ids(live.event()["shown"]) == "5"


def test_ten_thousand_ids(connect, cluster, name):
    fill(cluster.leader, name, [{"id": n if n % 2 else str(n), "n": n} for n in range(1100)])
    client = connect()
    call, fail = methods_of(client, name)
    numbers = list(range(10, 10010))
    many = {"id": op.is_in(numbers)}
    assert [document["n"] for document in call("list", many, sort="-n", offset=1)] == list(range(1098, 9, -1))
    assert call("count", many) == call("groups", many, max="n")[0]["count"] == 1090
    assert call("claim", many, {"taken": True}, sort="n")[0]["n"] == 10
    assert call("delete_all", {"id": op.not_in(numbers)}) == 10
    assert kind(fail("count", {"id": op.is_in(list(range(10001)))})) == ("CoracleError", "invalid_parameter")
    assert "8 KiB" in client.begin("changes", name, many).error()["message"]
    assert client.begin("read", [["page", name, {}, {"limit": 1001}]]).error()["code"] == "result_too_large"
    client.begin("transact").event()
    assert len(client.tx("list", name, many)) == 1090


def test_a_page_is_one_request(connect, cluster, proxy, name):
    users, products = f"{name}-users", f"{name}-products"
    ada, oar = {"id": "ada"}, {"id": "oar"}
    lines = [{"p": "oar"}, {}]
    orders = [{"id": "1", "user": "gone", "total": 1}, {"id": "2", "user": "ada", "total": 2, "lines": lines}]
    for collection, documents in ((users, [ada]), (products, [oar]), (name, orders)):
        fill(cluster.leader, collection, documents)
    client, expand = connect([proxy]), {"user": users, "lines.*.p": products}
    rows = [
        {"document": orders[0], "expanded": {"user": None, "lines.*.p": []}},
        {"document": orders[1], "expanded": {"user": ada, "lines.*.p": [oar, None]}},
    ]
    proxy.once("POST /v1/reads", "lose")
    assert client.read({
        "page": ["page", name, {}, {"sort": "-total", "limit": 1, "expand": expand}],
        "totals": ["groups", name, {}, {"avg": "total"}],
        "count": ["count", name, {"total": 2}, {}],
        "user": ["get", users, "ada", {}],
        "nobody": ["get", users, "gone", {"expand": expand}],
    }) == {
        "page": [rows[1:], 2], "totals": [{"group": {}, "count": 2, "avg": {"total": 1.5}}], "count": 1, "user": ada,
        "nobody": None,
    }
    assert client.read([]) == [] and proxy.seen == ["POST /v1/reads"] * 2
    call, fail = methods_of(client, name)
    assert (call("list", {}, expand=expand), call("get", 2, expand=expand)) == (rows, rows[1])
    assert fail("groups", {}, by="user", expand=expand)["error"] == fail("list", {}, expand="user")["error"] == "misuse"


def test_a_lost_read_leaves_no_doubt(connect, proxy, name):
    proxy.once("POST /v1/reads", "lose")
    error = connect([proxy], retry_seconds=0).begin("read", [["count", name, {}, {}]]).error()
    assert (error["code"], error["unknown"]) == ("unavailable", False)
