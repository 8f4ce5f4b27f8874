"""Goal: all clients read reports alike: joined and computed fields, totals of children, and `having`.
Method: one process of each client runs all cases on invoices and their customers. The last tests use Python's models."""

import re
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any, Optional

import pytest
from operators import op
from pydantic import BaseModel, Field
from test_cases import methods_of
from test_python_tables import client, run  # noqa: F401
from test_transactions import begin, end

from coracle import Coracle, is_in, ne_field

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

OWED = {"owed": {"minus": ["total", {"ifNull": ["paid", 0]}]}}
CUSTOMERS = [{"id": 1, "name": "Zoe"}, {"id": 2, "name": "Ada"}, {"id": 3, "name": "Bo"}]
INVOICES = [
    {"id": 1, "to": 1, "total": 0.3, "paid": 0.1},
    {"id": 2, "to": 2, "total": 5, "paid": 5},
    {"id": 3, "to": 1, "total": 7},
    {"id": 4, "to": None, "total": 1, "paid": 0},
]


def ids(documents: Any) -> list[Any]:
    return [each["id"] for each in documents]


def test_reports(connect: Any, cluster: Any, name: str, language: str) -> None:
    client, customers, invoices = connect(), f"{name}-customers", f"{name}-invoices"
    client.collection(customers, "add_all", CUSTOMERS)
    client.collection(invoices, "add_all", INVOICES)
    added = {"join": {"customer": {"one": customers, "by": "to"}}, "compute": OWED}
    read_lists(client, invoices, added)
    read_groups(client, invoices, added)
    total_children(client, customers, invoices)
    count_distinct(client, customers, invoices, "countDistinct" if language == "js" else "count_distinct")
    sort_nulls_last(client, connect(other=True), customers, invoices)
    choose_and_round(client, customers, invoices, added)
    refuse_misuse(client, invoices, added)
    decide_in_transactions(client, cluster, customers, invoices, added)


def read_lists(client: Any, invoices: str, added: Any) -> None:
    call, _ = methods_of(client, invoices)
    first, is_open = {**INVOICES[0], "customer": CUSTOMERS[0], "owed": 0.2}, {"owed": op.gt(0)}
    assert call("get", 1, **added) == call("first", {"customer.name": "Zoe"}, sort="owed", **added) == first
    assert call("get", 9, **added) is None and call("get", 1, where={"paid": 0}, **added) is None
    assert call("list", {"owed": 7}, compute=OWED, fields="id") == [{"id": 3, "owed": 7}]
    assert ids(call("list", is_open, sort=["customer.name", "-owed"], **added)) == [3, 1, 4]
    assert call("count", {"$or": [{"owed": 0}, {"customer": op.is_null()}]}, **added) == 2
    assert call("explain", is_open, **added)["returned"] == 3
    assert ids(call("list", {"paid": op.lt_field("total")})) == [1, 4]
    assert ids(call("list", {"$not": {"owed": op.ne_field("total")}}, compute=OWED)) == [3, 4]

    paging = {"sort": ["customer.name", "-owed"], "fields": "id,customer.name", "limit": 2, **added}
    page = call("paginate", {}, **paging)
    assert ids(page["documents"] + call("paginate", {}, cursor=page["next"], **paging)["documents"]) == [2, 3, 1, 4]
    reads = [["get", invoices, 1, added], ["page", invoices, {"owed": 0.2}, added], ["count", invoices, is_open, added]]
    assert client.read(reads) == [first, [[first], 1], 3]


def read_groups(client: Any, invoices: str, added: Any) -> None:
    call, _ = methods_of(client, invoices)
    options = {"by": "customer.name", "sum": "owed", "sort": "-sum.owed", **added}
    zoe = {"group": {"customer.name": "Zoe"}, "count": 2, "sum": {"owed": 7.2}}
    assert [each["sum"]["owed"] for each in call("groups", {}, **options)] == [7.2, 1, 0]
    for having in ({"sum.owed": op.gt(1)}, {"count": 2}, {"customer.name": "Zoe"}, {"$not": {"count": op.is_in([1])}}):
        assert call("groups", {}, having=having, **options) == [zoe]
    assert client.read([["groups", invoices, {}, {"having": {"count": 2}, **options}]]) == [[zoe]]
    assert call("groups", {}, by="to", having={"count": 2}) == [{"group": {"to": 1}, "count": 2}]
    ranges = call("groups", {}, by="owed", buckets=[0, 1, 10], compute=OWED)
    assert ranges == [{"group": {"owed": 0}, "count": 2}, {"group": {"owed": 1}, "count": 2}]


def total_children(client: Any, customers: str, invoices: str) -> None:
    call, _ = methods_of(client, customers)
    join = {kind: {kind: invoices, "by": "to", "of": "total"} for kind in ("sum", "avg", "min", "max")}
    join["open"] = {"sum": invoices, "by": "to", "of": "total", "filter": {"paid": op.ne_field("total")}}
    assert call("list", {}, join=join, fields="id", sort="-sum") == [
        {"id": 1, "sum": 7.3, "avg": 3.65, "min": 0.3, "max": 7, "open": 7.3},
        {"id": 2, "sum": 5, "avg": 5, "min": 5, "max": 5, "open": 0},
        {"id": 3, "sum": 0, "avg": None, "min": None, "max": None, "open": 0},
    ]
    assert call("get", 2, join=join)["max"] == 5
    doubled = {"sum": invoices, "by": "to", "of": {"times": ["total", 2]}}
    assert call("get", 1, join={"doubled": doubled})["doubled"] == 14.6


def count_distinct(client: Any, customers: str, invoices: str, distinct: str) -> None:
    """`distinct` is the client's spelling."""
    call, _ = methods_of(client, invoices)
    total, totals, paid = {distinct: ["total", "paid"]}, f"{distinct}.total", f"{distinct}.paid"
    assert call("groups", {}, **{distinct: "to"}) == [{"group": {}, "count": 4, distinct: {"to": 2}}]
    zoe = {"group": {"to": 1}, "count": 2, distinct: {"total": 2, "paid": 1}}
    assert call("groups", {}, by="to", sort=[paid, f"-{totals}"], limit=1, **total) == [zoe]
    for having in ({totals: op.gt(1)}, {"$not": {"$or": [{totals: 1}]}}, {paid: op.lt_field(totals)}):
        assert client.read([["groups", invoices, {}, {"by": "to", "having": having, **total}]]) == [[zoe]]
    assert call("explain", {}, **total)["examined"] == 4
    join = {"amounts": {distinct: invoices, "by": "to", "of": "total"}}
    assert [each["amounts"] for each in client.collection(customers, "list", {}, join=join)] == [2, 1, 0]

    begin(client).tx("patch", invoices, 4, {"to": 3})
    assert client.tx("groups", invoices, {}, **{distinct: "to"})[0][distinct] == {"to": 3}
    assert "would not show" in client.begin("tx", "list", customers, {}, join=join).error()["message"]
    assert "error" in end(client, fail="cancelled")


def sort_nulls_last(client: Any, other: Any, customers: str, invoices: str) -> None:
    call, fail = methods_of(client, invoices)
    last = {"sort": "to", "nulls": "last"}
    assert ids(call("list", {}, sort="to")) == [4, 1, 3, 2] and ids(call("list", {}, **last)) == [1, 3, 2, 4]
    assert call("first", {}, **last) == client.read([["page", invoices, {}, last]])[0][0][0] == INVOICES[0]
    assert [each["group"]["to"] for each in call("groups", {}, by="to", **last)] == [1, 2, None]
    assert call("claim", {"total": op.gt(0)}, {"total": 0.3}, **last)[0] == INVOICES[0]
    assert call("patch_all", {"total": op.gt(0)}, {"total": 0.3}, limit=1, **last) == 1
    assert "nulls" in fail("list", {}, sort="to", nulls="first")["message"]

    cursor = call("paginate", {}, limit=2, **last)["next"]
    assert ids(other.collection(invoices, "paginate", {}, cursor=cursor, **last)["documents"]) == [2, 4]
    assert fail("paginate", {}, sort="to", cursor=cursor)["code"] == "invalid_cursor"

    call("patch", 3, {"paid": {"$setTo": None}})
    first = {"first": invoices, "by": "to", "sort": "paid", "fields": "id"}
    found = client.collection(customers, "get", 1, join={"a": first, "b": {**first, "nulls": "last"}})
    assert (found["a"], found["b"]) == ({"id": 3}, {"id": 1})
    call("patch", 3, {"paid": None})

    begin(client).tx("put", invoices, 1, {"id": 1, "to": None})
    assert ids(client.tx("list", invoices, {}, **last)) == [3, 2, 1, 4]
    assert client.tx("delete_all", invoices, {"id": op.is_in([3, 4])}, limit=1, **last) == 1
    assert client.tx("first", invoices, {}, **last)["id"] == 2
    assert "error" in end(client, fail="cancelled")


def choose_and_round(client: Any, customers: str, invoices: str, added: Any) -> None:
    call, fail = methods_of(client, invoices)
    late = {"if": [{"customer.name": "Zoe", "owed": op.gt(0).lt(5)}, {"round": [{"times": ["owed", 1.25]}, 1]}, None]}
    options = {**added, "compute": {**OWED, "late": late}}
    assert [each["late"] for each in call("list", {}, **options)] == [0.3, None, None, None]
    assert call("groups", {}, sum="late", **options)[0]["sum"] == {"late": 0.3}
    unpaid = {"sum": invoices, "by": "to", "of": {"if": [{"paid": op.is_null()}, "total", 0]}}
    assert client.collection(customers, "get", 1, join={"unpaid": unpaid})["unpaid"] == 7
    for value in (None, {"gt": 0}):
        wrong = {"plus": [1, {"if": [{"paid": value}, 1, 0]}]}
        assert fail("list", {}, compute={"x": wrong})["error"] == "misuse"
        assert fail("list", {}, join={"x": {**unpaid, "of": wrong}})["error"] == "misuse"


def refuse_misuse(client: Any, invoices: str, added: Any) -> None:
    call, fail = methods_of(client, invoices)
    for option, value in {**added, "having": {"count": 1}}.items():
        given = {option: value}
        errors = [fail("delete_all", {"to": 1}, **given), fail("patch_all", {"to": 1}, {"total": 0}, **given)]
        errors += [client.begin(command, invoices, {}, **given).error() for command in ("live", "changes")]
        assert all(option in error["message"] for error in errors), errors
    assert "having" in fail("list", {}, having={"count": 1})["message"]
    assert "having" in fail("groups", {}, by="to", having="count > 1")["message"]
    assert "compute" in fail("list", {}, compute="total - paid")["message"]
    assert re.search("ltField|lt_field", fail("delete_all", {"paid": op.lt_field(5)})["message"])
    assert "divide" in fail("list", {}, compute={"half": {"divide": ["total", 2]}})["message"]
    assert call("list", {}) == INVOICES


def decide_in_transactions(client: Any, cluster: Any, customers: str, invoices: str, added: Any) -> None:
    """A change of a parent alone makes each report run again."""
    for number, (method, options) in enumerate((("list", {}), ("count", {}), ("groups", {"sum": "owed"}))):
        begin(client)
        assert client.tx(method, invoices, {"customer.name": "Ada"}, **options, **added)
        client.tx("put", f"{invoices}-log", "a", {"n": number})
        cluster.leader.put("2", '{"name": "Eve"}', customers)
        assert end(client) == {"run": 2}
        assert end(client) == {"result": None}
        cluster.leader.put("2", '{"name": "Ada"}', customers)

    # `having` sees the transaction's own writes. A computed field would not, so its read is refused.
    begin(client)
    assert client.tx("get", invoices, 1, compute=OWED)["owed"] == 0.2
    client.tx("patch", invoices, 1, {"paid": 0.3})
    assert client.tx("groups", invoices, {}, by="to", sum="paid", having={"sum.paid": 0.3})[0]["group"] == {"to": 1}
    for method, argument in (("get", 1), ("count", {"owed": 0})):
        assert "would not show" in client.begin("tx", method, invoices, argument, compute=OWED).error()["message"]


# ---- Python's models

class Customer(BaseModel):
    full_name: str = Field(alias="fullName")
    pin: int = 0


@dataclass
class Invoice:
    total: int
    to: Optional[int] = None


@dataclass
class DoubledInvoice(Invoice):
    twice: int = 0


def test_the_model_of_the_parent_checks_its_paths(cluster: Any, name: str, client: Any, run: Any) -> None:
    db = client(cluster.leader.url)
    customers, invoices = db.collection(f"{name}-c", model=Customer), db.collection(name, model=Invoice)
    run(customers.add({"id": 1, "fullName": "Ada", "pin": 7}))
    run(invoices.add({"id": 1, "to": 1, "total": 2}))
    join, twice = {"c": {"one": customers, "by": "to"}}, {"twice": {"times": ["total", 2]}}
    assert run(invoices.count({"c.fullName": "Ada"}, join=join)) == 1
    assert run(invoices.get(1, compute=twice)) == {"id": 1, "to": 1, "total": 2, "twice": 4}
    assert run(invoices.get(1, compute=twice, into=DoubledInvoice)) == DoubledInvoice(2, 1, 4)
    assert run(invoices.first({}, compute=twice, fields="total,to", into=DoubledInvoice)).twice == 4
    for call in (
        lambda: invoices.count({"c.full_name": "Ada"}, join=join),
        lambda: invoices.count({"total": ne_field("c.full_name")}, join=join),
        lambda: invoices.page(sort="c.full_name", join=join),
        lambda: invoices.groups(by="c.full_name", join=join),
        lambda: invoices.groups(count_distinct="c.full_name", join=join),
        lambda: invoices.page(compute={"x": {"if": [{"c.full_name": "Ada"}, 1, 0]}}, join=join),
        lambda: invoices.page(join={"x": {"sum": customers, "by": "pin", "of": {"if": [{"full_name": "Ada"}, 1, 0]}}}),
        lambda: invoices.page(join={"last": {"max": customers, "by": "pin", "of": "full_name"}}),
    ):
        with pytest.raises(TypeError, match='as "fullName"'):
            run(call())

    masking = db.collection(customers.name, model=Customer, masked=["pin"])
    masked = {"join": {"c": {"one": masking, "by": "to"}}, "into": Invoice}
    with pytest.raises(TypeError, match="cursor would show"):
        run(invoices.paginate(sort="c.pin", **masked))
    with pytest.raises(TypeError, match="masked fields"):
        run(invoices.page(compute={"next": {"plus": ["c.pin", 1]}}, **masked))
    with pytest.raises(TypeError, match="masked fields"):
        run(invoices.page(compute={"guess": {"if": [{"c.pin": 7}, 1, 0]}}, **masked))
    with pytest.raises(TypeError, match="masked fields"):
        run(invoices.page(join={"top": {"max": masking, "by": "id", "of": "pin"}}))


def test_the_table_of_the_parent_decides_on_microseconds(cluster: Any, name: str, client: Any, run: Any) -> None:
    plain, moment = Coracle(cluster.leader.url), datetime(2026, 3, 1, 0, 0, 0, 123456, timezone.utc)
    time = {"type": "string", "format": "date-time", "x-digits": 6}
    plain[f"{name}-c"].schema({"properties": {"since": time}}, table=True)
    plain[f"{name}-c"].add({"id": "a", "since": moment})
    plain[name].add({"to": "a", "at": moment})

    invoices, join = client(cluster.leader.url)[name], {"c": {"one": f"{name}-c", "by": "to"}}
    assert run(invoices.count({"at": moment, "$or": [{"c.since": is_in({moment})}]}, join=join)) == 1
    assert len(run(invoices.groups(max="c.since", having={"max.c.since": moment}, join=join))) == 1
    [group] = run(invoices.groups(by="c.since", buckets=[moment, moment.replace(year=2027)], join=join))
    assert group["group"] == {"c.since": "2026-03-01T00:00:00.123456Z"}
