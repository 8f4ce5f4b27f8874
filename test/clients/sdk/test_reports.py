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


def test_reports(connect: Any, cluster: Any, name: str) -> None:
    client, customers, invoices = connect(), f"{name}-customers", f"{name}-invoices"
    client.collection(customers, "add_all", CUSTOMERS)
    client.collection(invoices, "add_all", INVOICES)
    added = {"join": {"customer": {"one": customers, "by": "to"}}, "compute": OWED}
    read_lists(client, invoices, added)
    read_groups(client, invoices, added)
    total_children(client, customers, invoices)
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
