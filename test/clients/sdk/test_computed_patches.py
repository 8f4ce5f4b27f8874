"""Goal: compute() works alike in all clients and in each call that patches, once, and whatever the order of the keys.
Method: one process of each client changes prices. The last tests use Python's models; relations.test.js has zod's."""

from dataclasses import dataclass
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any, Optional

import pytest
from operators import op
from pydantic import BaseModel, Field
from test_cases import increment, kind, methods_of, stored
from test_python_tables import client, run  # noqa: F401
from test_transactions import begin, end

import coracle

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


def compute(expression: Any) -> dict[str, Any]:
    return {"$compute": expression}


DOUBLE = {"price": compute({"times": ["price", 2]})}


def test_each_call_that_patches(connect: Any, cluster: Any, name: str) -> None:
    client = connect()
    call, fail = methods_of(client, name)
    call("add_all", [{"id": "a", "price": 0.95, "left": 3}, {"id": "b", "price": 10, "left": 0}])
    raised = compute({"round": [{"times": ["price", 1.1]}, 2]})
    assert call("patch", "a", {"price": raised, "left": increment(1)}) == {"id": "a", "price": 1.05, "left": 4}
    assert call("patch", "a", {"worth": {"net": compute({"times": ["price", "left"]})}})["worth"] == {"net": 4.2}
    assert call("patch_all", {"price": op.gt(0)}, {"price": compute({"if": [{"left": op.gt(0)}, 1, "price"]})}) == 2
    assert call("claim", {"left": 0}, DOUBLE)[0]["price"] == 20
    assert [call("upsert", {"id": "c"}, create={"price": 3}, update=DOUBLE)["price"] for _ in range(2)] == [3, 6]
    assert kind(fail("patch", "b", {"price": compute("cost")})) == ("CoracleError", "patch_not_applicable")

    begin(client, combine_writes=True).tx("patch", name, "a", DOUBLE)
    assert client.tx("get", name, "a")["price"] == 2
    assert client.tx("patch_all", name, {"price": op.lt(10)}, DOUBLE) == 2
    assert client.tx("upsert", name, {"id": "a"}, create={}, update=DOUBLE)["price"] == 8
    assert client.tx("groups", name, {}, sum="price")[0]["sum"] == {"price": 40}
    assert end(client) == {"result": None}
    assert [each["price"] for each in stored(cluster, name)] == [8, 20, 12]


def test_a_lost_response_changes_a_price_once(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = connect([proxy])
    call, _ = methods_of(client, name)
    call("put", "a", {"price": 1})
    for request, write in (
        ("PATCH", lambda: call("patch", "a", DOUBLE)),
        ("PATCH", lambda: call("patch_all", {"price": op.gt(0)}, DOUBLE)),
        ("POST /v1/transactions", lambda: call("upsert", {"id": "a"}, create={}, update=DOUBLE)),
        ("POST /v1/transactions", lambda: client.transaction([["patch", name, "a", DOUBLE, {}]])),
    ):
        proxy.once(request, "lose")
        write()
    assert stored(cluster, name) == [{"id": "a", "price": 16}]


def test_the_order_of_keys_decides_nothing(connect: Any, name: str) -> None:
    call, fail = methods_of(connect(), name)
    document = call("put", "a", {"n": 1, "m": 2, "size": {"x": 3, "y": 4}, "lines": [{"n": 5}]})
    for expression, other in (
        ("n", {"n": 7}), ({"plus": [1, "n"]}, {"n": compute("m")}), ("size.x", {"size": None}),
        ("/size/x", {"size": {"x": increment(1)}}), ({"if": [{"$not": {"n": 1}}, 1, 2]}, {"n": None}),
        ({"if": [{"m": op.gt_field("n")}, 1, 2]}, {"n": 7}), ({"if": [{"lines.n": 5}, 1, 2]}, {"lines": {0: {"n": 7}}}),
        ({"if": [{"lines": op.some({"n": 5})}, 1, 2]}, {"lines": []}),
        ({"if": [{"lines": op.some({"n": op.gt_field("m")})}, 1, 2]}, {"lines": {0: {"m": 7}}}),
    ):
        for changes in ({"r": compute(expression), **other}, {**other, "r": compute(expression)}):
            assert "same patch changes" in fail("patch", "a", changes)["message"]
    assert call("get", "a") == document

    assert call("patch", "a", {"size": {"x": compute("size.y"), "z": 1}})["size"] == {"x": 4, "y": 4, "z": 1}
    beside = {"r": compute({"if": [{"lines.n": 5}, "n", 0]}), "lines": {0: {"m": 7}}, 7: None}
    assert call("patch", "a", beside)["r"] == 1
    in_order = [{"op": "add", "path": "/n", "value": 7}, {"op": "compute", "path": "/m", "value": "n"}]
    assert call("patch", "a", in_order)["m"] == 7


def test_json_stays_data(connect: Any, name: str) -> None:
    call, fail = methods_of(connect(), name)
    call("put", "a", {"n": 1})
    for value in ({"times": ["n", 2]}, {"op": "compute", "value": "n"}, {"operation": {"op": "compute", "value": "n"}}):
        assert call("patch", "a", {"v": value, "m": compute("n")})["v"] == value
        call("patch", "a", {"v": None})
    for value in (None, {"gt": 0}, [1], op.eq(None)):
        assert fail("patch", "a", {"m": compute({"if": [{"n": value}, 1, 2]})})["error"] == "misuse"
    assert fail("put", "a", DOUBLE)["error"] == fail("patch", "a", {"m": compute(op.gt(1))})["error"] == "misuse"


# ---- Python's models

class Item(BaseModel):
    cents: int = Field(0, alias="netCents")
    left: int = 0
    weight: float = 0
    tax: Decimal = Decimal(0)
    note: str = ""
    since: Optional[datetime] = None


@dataclass
class Checked:
    left: int = 0

    def __post_init__(self) -> None:
        assert self.left >= 0


def test_a_model_takes_the_results_that_must_fit(cluster: Any, name: str, client: Any, run: Any) -> None:
    db, compute = client(cluster.leader.url), coracle.compute
    items, checked = db.collection(name, model=Item), db.collection(name, model=Checked)
    run(items.put("a", Item(netCents=105, left=2, weight=0.5)))
    raised = {"times": ["netCents", Decimal("1.1")]}
    assert run(items.patch("a", {"netCents": compute({"round": [raised, 0]})})).cents == 116
    assert run(items.patch("a", {"left": compute({"if": [{"weight": 0.5}, {"plus": ["left", 1]}, None]})})).left == 3
    item = run(items.patch("a", {"weight": compute({"times": ["weight", "left"]}), "tax": compute(raised)}))
    assert (item.weight, item.tax) == (1.5, Decimal("127.6"))

    for words, collection, changes in (
        ("only a node", items, {"netCents": compute(raised)}),
        ("only a node", items, {"left": compute({"ifNull": ["weight", 0]})}),
        ("only a node", items, {"note": compute("left")}),
        ("only a node", checked, {"left": compute(1)}),
        ("only a node", checked, coracle.json_patch([{"op": "compute", "path": "/left", "value": 1}])),
        ('as "netCents"', items, {"cents": compute(1)}),
        ('as "netCents"', items, {"weight": compute("cents")}),
        ('as "netCents"', items, {"weight": compute({"if": [{"cents": 1}, 1, 2]})}),
        ("lacks", items, {"lft": compute(1)}),
        ("lacks", items, coracle.json_patch([{"op": "compute", "path": "/lft", "value": 1}])),
    ):
        for call in (
            lambda: collection.patch("a", changes),
            lambda: collection.patch_all({"left": -1}, changes),
            lambda: collection.upsert({"id": "a"}, create={}, update=changes),
            lambda: db.transaction(lambda tx: tx.patch(collection, "a", changes)),
        ):
            with pytest.raises(TypeError, match=words):
                run(call())
    assert run(items.get("a")) == item


def test_a_model_refuses_a_misspelt_operand(cluster: Any, name: str, client: Any, run: Any) -> None:
    class Offer(BaseModel):
        price: float
        discount: Optional[float] = None

    offers = client(cluster.leader.url).collection(name, model=Offer)
    run(offers.put("a", Offer(price=10, discount=3)))
    for misspelt in {"ifNull": ["discuont", 0]}, {"if": [{"Discount": coracle.gt(0)}, 1, 0]}:
        with pytest.raises(TypeError, match="which Offer lacks"):
            run(offers.patch("a", {"price": coracle.compute({"minus": ["price", misspelt]})}))
    net = coracle.compute({"minus": ["price", {"ifNull": ["discount", 0]}]})
    assert run(offers.patch("a", {"price": net})).price == 7


def test_the_filter_of_an_if_keeps_microseconds(cluster: Any, name: str, client: Any, run: Any) -> None:
    moment = datetime(2026, 3, 1, 0, 0, 0, 123456, timezone.utc)
    time = {"type": "string", "format": "date-time", "x-digits": 6}
    with coracle.Coracle(cluster.leader.url) as db:
        db[name].schema({"properties": {"at": time, "n": {"type": "integer"}}}, table=True)
        db[name].put("a", {"at": moment, "n": 0})
        db[f"{name}-links"].put("a", {"to": "a"})

    def is_then(path: str) -> dict[str, Any]:
        return {"if": [{path: moment}, 1, 2]}

    assert run(client(cluster.leader.url)[name].patch("a", {"n": coracle.compute(is_then("at"))}))["n"] == 1
    join = {"c": {"one": name, "by": "to"}, "sum": {"sum": name, "by": "id", "of": is_then("at")}}
    link = run(client(cluster.leader.url)[f"{name}-links"].get("a", join=join, compute={"x": is_then("c.at")}))
    assert (link["sum"], link["x"]) == (1, 1)
