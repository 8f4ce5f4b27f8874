"""Goal: a patch takes both dumps of a model, and never stores a value for which the call raises the model's error."""

from dataclasses import make_dataclass
from datetime import date, time, timedelta
from decimal import Decimal
from typing import Any, Optional

import pytest
from pydantic import BaseModel, HttpUrl, ValidationError, validator
from test_model_faults import IS_NEW, db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import Coracle, CoracleError, exclude, include, increment, json_patch, set_to

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

SITE = "https://example.org/a"


class Stop(BaseModel):
    fee: Decimal = Decimal(0)
    site: Optional[HttpUrl] = None
    pauses: list[timedelta] = []


class Tour(BaseModel):
    price: Decimal = Decimal(5)
    start: time = time(9)
    site: Optional[HttpUrl] = None
    tags: set[str] = set()
    end: Stop = Stop()
    stops: list[Stop] = []


PATCHES = {
    "patch": lambda db, tours, changes: tours.patch("a", changes),
    "claim": lambda db, tours, changes: tours.claim({"id": "a"}, changes),
    "patch_all": lambda db, tours, changes: tours.patch_all({"id": "a"}, changes),
    "tx.patch": lambda db, tours, changes: db.transaction(lambda tx: tx.patch(tours, "a", changes)),
    "tx.patch_all": lambda db, tours, changes: db.transaction(lambda tx: tx.patch_all(tours, {"id": "a"}, changes)),
}


@pytest.fixture
def tours(of: Any) -> Any:
    of(Tour).schema(Tour, table=True)
    of(Tour).put("a", Tour())
    return of(Tour)


@pytest.mark.parametrize("call", PATCHES)
@pytest.mark.parametrize("mode", ["python", pytest.param("json", marks=needs_pydantic_2)])
def test_a_dump(cluster: Any, tours: Any, plain: Any, call: str, mode: str, caplog: Any) -> None:
    stop = Stop(fee="1.25", site=SITE, pauses=[90])
    new = Tour(price="7.5", start="10:30", site=SITE, tags={"x"}, end=stop, stops=[stop])
    with Coracle(cluster.leader.url) as other:  # It does not know yet that this is a table.
        changes = new.model_dump(mode=mode, exclude_unset=True) if IS_NEW else new.dict(exclude_unset=True)
        PATCHES[call](other, other.collection(tours.name, model=Tour), changes)
    tours.put("b", new)
    assert plain.get("a") == plain.get("b") | {"id": "a"} and not caplog.messages


def test_a_decimal_is_a_number_outside_a_table_too(of: Any, plain: Any) -> None:
    of(Tour).patch("a", {"price": "7.5"}, create=True)
    assert plain.get("a")["price"] == 7.5


class Fare(BaseModel):
    fee: Decimal = Decimal(0)


class Ticket(BaseModel):
    price: Decimal
    tax: Optional[Decimal] = None
    fare: Optional[Fare] = None
    fares: list[Fare] = []
    by_zone: dict[str, Decimal] = {}


TEXT, NUMBER = {"type": "string"}, {"type": "number"}
TICKETS = {
    "$defs": {"a/fare": {"type": "object", "properties": {"fee": TEXT}}},
    "properties": {
        "price": {**TEXT, "pattern": "^[0-9]+[.][0-9]{2}$"}, "tax": {"anyOf": [NUMBER, {"type": "null"}]},
        "fare": {"anyOf": [{"$ref": "#/$defs/a~1fare"}, {"properties": {"free": {}}}, {"type": "null"}]},
        "fares": {"type": "array", "items": {"allOf": [{"$ref": "#/$defs/a~1fare"}]}},
        "by_zone": {"properties": {"1": NUMBER}, "additionalProperties": TEXT},
    },
}


@pytest.mark.parametrize("call", PATCHES)
@pytest.mark.parametrize("form", [str, Decimal])
def test_a_decimal_is_text_where_a_table_takes_no_number(cluster: Any, plain: Any, call: str, form: Any) -> None:
    plain.schema(TICKETS, table=True)
    plain.put("a", {"price": "1.00"})
    price, fare = form("20.90"), {"fee": form("20.90")}
    merge = {"price": price, "tax": price, "fare": fare, "fares": [fare], "by_zone": {"1": price, "2": price}}
    operations = json_patch([
        {"op": "add", "path": "/fares/-", "value": fare}, {"op": "replace", "path": "/fares/0/fee", "value": price},
    ])
    with Coracle(cluster.leader.url) as other:  # At first, it does not know that this is a table.
        for changes in (merge, operations, {"fares": include({"fee": form("1.0")}), "fare": set_to(fare)}):
            PATCHES[call](other, other.collection(plain.name, model=Ticket), changes)
    assert plain.get("a") == {
        "id": "a", "price": "20.90", "tax": 20.9, "fare": {"fee": "20.90"}, "by_zone": {"1": 20.9, "2": "20.90"},
        "fares": [{"fee": "20.90"}, {"fee": "20.90"}, {"fee": "1.0"}],
    }


def test_each_kind_of_schema_for_a_decimal(of: Any, plain: Any) -> None:
    for price, options, given, stored in [
        (TEXT, {}, "2.50", "2.50"), (TEXT, {"strict": True}, "2.50", "2.50"),
        ({"type": ["string", "number"]}, {"strict": True}, "2.50", 2.5),
        ({"type": ["string", "number"]}, {"table": True}, "2.50", 2.5), ({}, {"table": True}, "2.50", 2.5),
        ({"oneOf": [TEXT, {"type": "integer"}]}, {"table": True}, "2.50", "2.50"),
        ({"oneOf": [TEXT, {"type": "integer"}]}, {"table": True}, "2.00", 2),
        ({"enum": ["2.50", 0.1]}, {"table": True}, "2.50", "2.50"),
        ({"enum": ["0.1", 0.1]}, {"table": True}, "0.1", 0.1),
    ]:
        plain.schema({"properties": {"price": price}}, **options)
        plain.put("a", {})
        of(Ticket).patch("a", {"price": given})
        assert plain.get("a")["price"] == stored and plain.delete("a") and plain.remove_schema()


@pytest.mark.parametrize("combines", [False, True])
def test_a_transaction_reads_its_decimals(db: Any, of: Any, plain: Any, combines: bool) -> None:
    plain.schema(TICKETS, table=True)
    plain.put("a", {"price": "1.00"})
    for price in ("2.50", "3.50"):
        with db.transaction(combine_writes=combines) as tx:
            tx.patch(of(Ticket), "a", changes := {"price": price, "tax": price})
            changes.clear()
            assert tx.get(plain, "a")["price"] == price and tx.count(plain, {"tax": float(price)}) == 1
        assert plain.get("a")["price"] == price


def test_a_migration_to_numbers_counts_at_once(cluster: Any, plain: Any) -> None:
    with Coracle(cluster.leader.url) as other:
        for price, stored in ((TEXT, "2.50"), (NUMBER, 2.5)):
            plain.schema({"properties": {"price": price}}, table=True)
            other.collection(plain.name, model=Ticket).patch("a", {"price": "2.50"}, create=True)
            assert plain.get("a")["price"] == stored and plain.delete("a")


@pytest.mark.parametrize("hidden, changes, stored", [
    (["/v1/schemas"], {"price": "2.50"}, {"price": "2.50"}),
    ([".*/schema/current"], {"price": "2.50", "tax": "2.50"}, {"price": "2.50", "tax": 2.5}),
    ([".*/schema/current"], {"fares": include({"fee": "2.50"})}, {"price": "1.00", "fares": [{"fee": "2.50"}]}),
    ([".*/schema/current", ".*sum="], {"tax": "2.50"}, {"price": "1.00", "tax": 2.5}),
])
def test_a_proxy_may_hide_the_schema(proxy: Any, plain: Any, hidden: Any, changes: Any, stored: Any) -> None:
    plain.schema(TICKETS, table=True)
    plain.put("a", {"price": "1.00"})
    for path in hidden:
        proxy.once(f"GET {path}", 403)
    with Coracle(proxy.url) as other:
        other.collection(plain.name, model=Ticket).patch("a", changes)
    assert plain.get("a") == {"id": "a", **stored}


@pytest.mark.parametrize("call", PATCHES)
def test_an_unreadable_value_is_refused(db: Any, tours: Any, call: str) -> None:
    wrong, before = {"site": "example.org"}, tours.read("a")
    operation = {"op": "replace", "path": "/end/site", "value": "example.org"}
    nested = [{"end": wrong}, {"end": set_to(wrong)}, {"stops": [wrong]}, {"stops": include(wrong)}]
    for changes in (wrong, json_patch([operation]), *nested):
        with pytest.raises(ValidationError):
            PATCHES[call](db, tours, changes)
        assert tours.read("a") == before and tours.count() == 1


def test_a_checked_patch_has_the_nodes_errors(tours: Any) -> None:
    for code, call in {
        "increment_out_of_range": lambda: tours.patch("a", {"price": increment(-9, min=0)}),
        "document_not_found": lambda: tours.patch("b", {"site": "example.org"}),
        "precondition_failed": lambda: tours.patch("a", {"site": SITE}, if_revision=1),
    }.items():
        with pytest.raises(CoracleError) as raised:
            call()
        assert raised.value.code == code


@pytest.mark.filterwarnings("ignore:Pydantic V1")
def test_a_validator_may_convert_the_value(of: Any) -> None:
    class Post(BaseModel):
        tags: list[str]
        _split = validator("tags", pre=True)(lambda cls, value: value.split())

    with pytest.raises(ValueError, match='changes "tags"'):
        of(Post).patch("a", {"tags": "x y"}, create=True)
    assert of(Post, masked="tags").patch("a", {"tags": "x y"}, create=True).tags == ["x", "y"]


def test_a_dataclass(of: Any, plain: Any) -> None:
    with pytest.raises(ValueError, match="does not fit Trip"):
        of(make_dataclass("Trip", [("day", date)])).patch("a", {"day": "soon"}, create=True)
    assert plain.count() == 0


@pytest.mark.parametrize("call", PATCHES)
def test_a_compared_decimal_is_text_too(db: Any, of: Any, plain: Any, call: str) -> None:
    plain.schema(TICKETS, table=True)
    plain.put("a", {"price": "1.10", "tax": 2.5, "fares": [{"fee": "1.10"}, {"fee": "2.20"}, {"fee": "3.30"}]})
    ticket = of(Ticket).get("a")
    for changes in [
        {"fares": exclude({"fee": Decimal("1.10")})},
        json_patch([
            {"op": "test", "path": "/price", "value": ticket.price},
            {"op": "test", "path": "/tax", "value": ticket.tax},
            {"op": "exclude", "path": "/fares", "value": {"fee": "2.20"}},
        ]),
    ]:
        PATCHES[call](db, of(Ticket), changes)
    assert plain.get("a")["fares"] == [{"fee": "3.30"}]


@pytest.mark.parametrize("call", PATCHES)
@pytest.mark.parametrize("form", [str, Decimal])
def test_a_dataclass_stores_no_text_that_it_cannot_read(db: Any, of: Any, plain: Any, call: str, form: Any) -> None:
    plain.schema(TICKETS, table=True)
    stored, priced = plain.put("a", {"price": "1.00"}), of(make_dataclass("Priced", [("price", Decimal)]))
    with pytest.raises(CoracleError, match="price"):
        PATCHES[call](db, priced, {"price": form("2.50")})
    assert plain.get("a") == stored
