"""Goal: in both clients only functions are operators, and a value from a user is never more than a value.

Method: each function runs against a few documents, and each mistake must show its remedy. Random JSON then stands in a
field's place in every call that takes a filter. The call must be refused, or select exactly the equal documents."""

import json
import os
import random
from urllib.parse import urlencode

import pytest
from operators import op, trusted
from test_cases import methods_of, stored
from test_reads import ids
from test_transactions import begin, end
from test_values import plain

DOCUMENTS = [
    {"id": "a", "n": 1, "m": 2, "name": "Ada", "tags": [1, 7], "lines": [{"sku": "oar", "n": 1}, {"n": 2}]},
    {"id": "b", "n": 2, "m": 2, "name": "adam", "tags": [3], "lines": [{"sku": "oar", "n": 2}], "phones": ["+49 1"]},
    {"id": "c", "n": 3, "m": 2, "name": "Bea", "tags": [0], "note": None, "phones": [{"prefix": "+49"}]},
]


def refill(node, name, documents):
    """Makes these the collection's only documents."""
    old = node.get(f"/v1/collections/{name}").json()
    writes = [{"method": "put", "path": f"{name}/{each['id']}", "body": each} for each in documents if each not in old]
    added = {each["id"] for each in old} - {each["id"] for each in documents}
    writes += [{"method": "delete", "path": f"{name}/{id}"} for id in added]
    assert not writes or node.request("POST", "/v1/transactions", json.dumps({"operations": writes})).status == 200


# ---- The functions

SELECTIONS = [
    ("n", op.eq(2), "b"), ("n", op.ne(2), "ac"), ("n", op.is_in([1, 3]), "ac"), ("n", op.not_in([1, 3]), "b"),
    ("n", op.lt(2), "a"), ("n", op.lte(2), "ab"), ("n", op.gt(2), "c"), ("n", op.gte(2), "bc"),
    ("name", op.eq_caseless("ADA"), "a"), ("name", op.in_caseless(["ADA", "bea"]), "ac"),
    ("name", op.contains("DA"), "ab"), ("tags", op.contains_any([3, 7]), "ab"), ("tags", op.not_contains(3), "ac"),
    ("name", op.prefix("Ad"), "a"), ("name", op.starts_with("Ad"), "ab"), ("name", op.ends_with("A"), "ac"),
    ("note", op.exists(), "c"), ("note", op.exists(False), "ab"), ("note", op.is_null(), "abc"),
    ("note", op.exists().is_null(), "c"), ("phones", op.is_not_null(), "bc"),
    ("n", op.eq_field("m"), "b"), ("n", op.ne_field("m"), "ac"), ("n", op.lt_field("m"), "a"),
    ("n", op.lte_field("m"), "ab"), ("n", op.gt_field("m"), "c"), ("n", op.gte_field("m"), "bc"),
    # Each condition of a chain counts, also if its operator is repeated.
    ("n", op.gt(1).lt(3), "b"), ("n", op.gt(2).gt(1), "c"), ("n", op.gt(1).gt(2).lt(9), "c"),
    ("n", op.ne(1).ne(2), "c"), ("name", op.contains("m").contains("a"), "b"),
    ("tags", op.some(op.lt(2)).some(op.gt(2)), "a"),
    ("tags", op.some(op.gt(2).gt(5)), "a"), ("tags", op.some(op.gt(1).lt(5)), "b"),
    ("tags", op.some({"$or": [op.gt(5), op.lt(1)]}), "ac"), ("tags", op.some({"$not": op.gt(0)}), "c"),
    ("lines", op.some({"sku": "oar", "n": op.gt(1)}), "b"), ("lines.*", op.eq({"n": 2, "sku": "oar"}), "b"),
    ("phones", op.some({"prefix": "+49"}), "c"), ("phones", op.some(op.prefix("+49 ")), "b"),
]


def test_each_function(connect, cluster, name):
    refill(cluster.leader, name, DOCUMENTS)
    call, _ = methods_of(connect(), name)
    for field, chain, expected in SELECTIONS:
        for conditions in {field: chain}, {"$or": [{field: chain}]}, {"$and": [{field: chain}]}:
            assert ids(call("list", conditions)) == expected, conditions


NULL_FORMS = ["is_null()", "exists().is_null()", "is_not_null()"]
MISTAKES = [
    ({"gte": 10, "lt": 20}, ["gte(10).lt(20)", "eq("]), ({"in": [1]}, ["is_in("]), ({"any": {"gt": 1}}, ["some("]),
    ({"isNull": False}, ["is_not_null()"]), ({"x": 1}, ["eq("]), ({}, ["eq("]), ([1], ["is_in(", "eq("]),
    (op.some({"n": {"gt": 1}}), ["gt(1)"]), (op.some(op.eq({"ne": ""})), [".*", "eq("]),
    (op.some(op.some(op.gt(1))), [".*", "some("]),
    (None, NULL_FORMS), (op.some({"n": None}), NULL_FORMS), (op.some(op.eq(None)), NULL_FORMS),
    *((getattr(op, function)(None), NULL_FORMS) for function in ("eq", "ne", "lt", "prefix", "contains", "not_in")),
    *((getattr(op, function)([1, None]), NULL_FORMS) for function in ("is_in", "not_in", "contains_any")),
]


def test_a_mistake_shows_its_remedy(connect, proxy, name):
    _, fail = methods_of(connect([proxy]), name)
    for value, remedies in MISTAKES:
        error = fail("count", {"v": value})
        assert error["error"] == "misuse" and all(plain(each) in plain(error["message"]) for each in remedies), error
    for document in {"n": op.gt(1)}, {"n": [{"m": op.is_null()}]}:
        for call in ["add", document], ["put", "a", document], ["patch", "a", document], ["upsert", document]:
            assert fail(*call)["error"] == "misuse", call
    for conditions in op.gt(1), {"$not": op.gt(1)}, {"$or": [op.gt(1)]}, {"n": op.eq({"m": op.gt(1)})}:
        assert fail("count", conditions)["error"] == "misuse", conditions
    assert not [request for request in proxy.seen if name in request]


def test_a_saved_filter_means_what_it_means_to_a_node(connect, cluster, name):
    refill(cluster.leader, name, DOCUMENTS)
    call, fail = methods_of(connect(), name)
    for saved in (
        {"n": {"gt": 1, "lt": 3}}, {"$or": [{"n": 1}, {"$not": {"note": {"exists": False}}}]}, {"tags": {"eq": [3]}},
        {"phones": {"any": {"prefix": "+49"}}}, {"phones": {"any": {"prefix": {"eq": "+49"}}}},
        {"lines": {"any": {"sku": "oar", "n": {"gt": 1}, "exists": True}}},
        {"tags": {"any": {"$or": [{"gt": 5}, {"lt": 1}]}}},
        {"$has": {"one": name, "by": "id", "filter": {"n": {"gte": 2}}}},
    ):
        expected = cluster.leader.get(f"/v1/collections/{name}?{urlencode({'filter': json.dumps(saved)})}").json()
        assert call("list", trusted(saved)) == call("list", {"$and": [trusted(saved)]}) == expected != [], saved
    assert ids(call("list", trusted({"n": {"$and": [{"ne": 1}, {"ne": 2}]}}))) == "c"
    for saved in None, "{}", {"n": None}, {"n": {"ne": None}}, {"n": {"in": [None]}}, {"n": {}}, {"n": [1]}:
        assert fail("count", trusted(saved))["error"] == "misuse", saved


# ---- Random JSON

SCALARS = [None, True, 0, 1, 2.5, "", "a", "1", "null", "a,b", '"a"', '{"ne":""}', "a&v:ne=b"]
KEYS = [
    "eq", "ne", "gt", "gte", "lt", "in", "notIn", "contains", "prefix", "exists", "isNull", "any", "neField", "$or",
    "$and", "$not", "$has", "$ne", "one", "v", "conditions", "_conditions", "_coracle_kind", "toJSON",
]


def draw_json(chance, depth=3):
    kind = chance.choice(["scalar", "scalar", "object", "object", "array"]) if depth else "scalar"
    if kind == "scalar":
        return chance.choice(SCALARS)
    values = [draw_json(chance, depth - 1) for _ in range(chance.choice([0, 1, 1, 1, 2]))]
    return values if kind == "array" else {chance.choice(KEYS): value for value in values}


def is_equal(stored_value, given):
    """A number or a boolean also equals its text."""
    texts = [json.dumps(given, sort_keys=True)]
    if isinstance(given, (int, float)):
        texts.append(json.dumps(texts[0]))
    return json.dumps(stored_value, sort_keys=True) in texts


# Each puts a value into a filter. A document has its value in `v`, and under an operator's name in `lines`.
PLACES = [
    lambda value: {"v": value},
    lambda value: {"$or": [{"v": value}, {"id": "none"}]},
    lambda value: {"$not": {"$not": {"v": value}}},
    lambda value: {"lines": op.some({"gte": value})},
    lambda value: {"v": op.is_in([value])},
    lambda value: {"v": op.eq(value)},
]


class Refused(Exception):
    pass


def calls_with_a_filter(client, node, name, documents, conditions, target):
    """Returns a function for each call, which gives the ids that the call has taken. The first table has the calls
    for all matches, and the second those for the document `target`."""
    def run(*command, **options):
        event = client.begin(*command, **options).event()
        if event.get("error") == "misuse":
            raise Refused
        if "read" in event:  # update() has found its document.
            client.send({"seen": True})
            event = client.event()
        assert "result" in event or event["code"] in ("document_not_found", "transaction_failed"), event
        return event.get("result")

    def call(*values, **options):
        return run("collection", name, *values, **options)

    def tx(method, *values, **options):
        begin(client)
        try:
            return run("tx", method, name, *values, **options)
        finally:
            end(client)

    def changed(_result):
        now = node.get(f"/v1/collections/{name}").json()
        refill(node, name, documents)
        return ids(each for each in documents if each not in now)

    def found(result):
        return target if result else ""

    def grouped(groups):
        return ids(each["group"] for each in groups)

    related, seen = {"by": "id", "filter": conditions}, {"seen": True}
    narrowed = {"$and": [conditions, {"id": target}]}
    return {
        "list": lambda: ids(call("list", conditions)),
        "page": lambda: ids(call("page", conditions)[0]),
        "paginate": lambda: ids(call("paginate", conditions)["documents"]),
        "groups": lambda: grouped(call("groups", conditions, by="id")),
        "join": lambda: ids(each for each in call("list", {}, join={"it": {"one": name, **related}}) if each["it"]),
        "$has": lambda: ids(call("list", {"$has": {"many": name, **related}})),
        "db.read": lambda: ids(run("read", [["page", name, conditions, {}]])[0][0]),
        "patch_all": lambda: changed(call("patch_all", conditions, seen)),
        "delete_all": lambda: changed(call("delete_all", conditions)),
        "tx.list": lambda: ids(tx("list", conditions)),
        "tx.groups": lambda: grouped(tx("groups", conditions, by="id")),
        "tx.patch_all": lambda: changed(tx("patch_all", conditions, seen)),
        "tx.delete_all": lambda: changed(tx("delete_all", conditions)),
    }, {
        "first": lambda: found(call("first", narrowed)),
        "count": lambda: found(call("count", narrowed)),
        "claim": lambda: changed(call("claim", narrowed, seen)),
        "get": lambda: found(call("get", target, where=conditions)),
        "read": lambda: found(call("read", target, where=conditions)),
        "put": lambda: changed(call("put", target, seen, where=conditions)),
        "patch": lambda: changed(call("patch", target, seen, where=conditions)),
        "update": lambda: changed(run("update", name, target, where=conditions)),
        "delete": lambda: changed(call("delete", target, where=conditions)),
        "tx.first": lambda: found(tx("first", narrowed)),
        "tx.count": lambda: found(tx("count", narrowed)),
        "tx.get": lambda: found(tx("get", target, where=conditions)),
        "tx.put": lambda: changed(tx("put", target, seen, where=conditions)),
        "tx.patch": lambda: changed(tx("patch", target, seen, where=conditions)),
        "tx.delete": lambda: changed(tx("delete", target, where=conditions)),
    }


@pytest.fixture
def chance():
    print("seed", seed := int(os.environ.get("CORACLE_SEED", 1)))
    return random.Random(seed)


def test_random_json_selects_only_equal_documents(connect, cluster, name, chance):
    values = [*SCALARS, *(draw_json(chance) for _ in range(12))]
    documents = [{"id": chr(ord("a") + n), "v": each, "lines": [{"gte": each}]} for n, each in enumerate(values)]
    documents.append({"id": "z", "lines": [1, "a"]})
    refill(cluster.leader, name, documents)
    client = connect([cluster.leader])

    for place in PLACES * 6:
        value = chance.choice(values) if chance.random() < 0.5 else draw_json(chance)
        is_refused = value is None or (isinstance(value, (list, dict)) and place is not PLACES[-1])
        equal = ids(each for each in documents if "v" in each and is_equal(each["v"], value))
        target = chance.choice(chance.choice([equal or "z", ids(documents)]))
        for_all, for_one = calls_with_a_filter(client, cluster.leader, name, documents, place(value), target)
        for calls, expected in (for_all, equal), (for_one, target if target in equal else ""):
            for method, take in calls.items():
                try:
                    taken = take()
                except Refused:
                    taken = "refused"
                assert taken == ("refused" if is_refused else expected), (method, place(value))
    assert stored(cluster, name) == documents


def test_random_json_in_the_other_calls(connect, cluster, name, chance):
    """These take fewer kinds of filters, or never end."""
    documents = [{"id": chr(ord("a") + n), "v": each} for n, each in enumerate(SCALARS)]
    refill(cluster.leader, name, documents)
    client = connect([cluster.leader])
    call, fail = methods_of(client, name)

    for value in [*SCALARS, *(draw_json(chance) for _ in range(60))]:
        conditions = {"v": value}
        if value is None or isinstance(value, (list, dict)):
            errors = [
                fail("groups", {}, by="v", having=conditions), fail("explain", conditions), fail("upsert", conditions),
                fail("time_left", "a", where=conditions), client.begin("changes", name, conditions).error(),
                client.begin("live", name, conditions).error(),
                client.begin("live", name, conditions, window={"limit": 5}).error(),
            ]
            assert {error["error"] for error in errors} == {"misuse"}, value
        else:
            groups = call("groups", {}, by=["id", "v"], having=conditions)
            assert [each["group"] for each in groups] == [each for each in documents if is_equal(each["v"], value)]

    for value in chance.sample(SCALARS[1:], 2):
        equal = [each for each in documents if is_equal(each["v"], value)]
        assert connect().begin("live", name, {"v": value}).event()["shown"] == equal
        events = connect().begin("changes", name, {"v": value}, since=0).event()["changes"]
        assert sorted(event["id"] for event in events if "document" in event) == list(ids(equal))
