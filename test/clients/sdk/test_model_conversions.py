"""Goal: a dict or a patch stores what an instance with the same data would store. No change loses a time to
live, or another task's upsert."""

import asyncio
import math
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from typing import Any, NamedTuple, Optional, Union
from uuid import UUID

import pydantic
import pytest
from pydantic import BaseModel, Field
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401
from test_random_model_writes import PATCHES, in_transaction
from typing_extensions import TypedDict

from coracle import AsyncCoracle, CoracleError, increment

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


class Fee(BaseModel):
    fee: Decimal


class Gift(BaseModel):
    giver: str


class Size(TypedDict):
    width: int


class Span(NamedTuple):
    days: int


class Sale(BaseModel):
    id: Optional[str] = None
    price: Decimal = Decimal(0)
    n: int = 0
    sizes: list[int] = []
    seats: set[int] = set()
    either: Union[int, list[int]] = 0
    paid: Union[Fee, Gift, None] = None
    at: Optional[datetime] = None
    link: Optional[UUID] = None
    pair: Optional[tuple[int, bool]] = None
    size: Optional[Size] = None
    span: Optional[Span] = None


class CheckedSale(Sale):
    left: int = Field(0, ge=0)


def replacing(write: Any) -> Any:
    return lambda db, to, fields: db[to.name].delete("a") and write(db, to, {"id": "a", **fields})


WRITES = {
    **PATCHES,
    "add": replacing(lambda db, to, new: to.add(new)),
    "add_all": replacing(lambda db, to, new: to.add_all([new])),
    "upsert_all": replacing(lambda db, to, new: to.upsert_all([new], by="id", update={"price": 1})),
    "tx.add": replacing(lambda db, to, new: db.transaction(lambda tx: tx.add(to, new))),
    "tx.insert_all": replacing(lambda db, to, new: db.transaction(lambda tx: tx.insert_all(to, [new]))),
    "tx.upsert_all": replacing(lambda db, to, new: db.transaction(lambda tx: tx.upsert_all(to, [new], by="id"))),
    "put": lambda db, to, new: to.put("a", new),
    "update": lambda db, to, new: to.update("a", lambda _: new),
    "tx.put": lambda db, to, new: db.transaction(lambda tx: tx.put(to, "a", new)),
    "replace": lambda db, to, new: to.add_all([{"id": "a", **new}], existing="replace"),
    "merge": lambda db, to, new: to.add_all([{"id": "a", **new}], existing="merge"),
}
VALUES = [
    ("price", "0.3"), ("n", 4.0), ("sizes", [True, 4.0, "5"]), ("seats", ["2", 2]), ("either", True),
    ("either", [4.0]), ("paid", {"fee": "0.3"}), ("at", "2026-06-01T12:00:00+02:00"),
    ("link", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"), ("pair", ["1", 1]), ("size", {"width": "2"}), ("span", ["3"]),
]


@pytest.mark.parametrize("model", [Sale, CheckedSale])
@pytest.mark.parametrize("write", WRITES)
def test_a_value_is_stored_as_by_an_instance(db: Any, of: Any, plain: Any, write: str, model: Any) -> None:
    for name, value in VALUES:
        plain.put("a", {})
        WRITES[write](db, of(model), {name: value})
        of(model).put("b", model(**{name: value}))
        assert repr(plain.get("a")[name]) == repr(plain.get("b")[name]), name


@pytest.mark.parametrize("options", [{}, {"strict": True}, {"table": True}])
@pytest.mark.parametrize("kind, right", [("number", 0.3), ("string", "0.3")])
def test_a_decimal_has_the_form_that_the_schema_takes(db: Any, plain: Any, options: Any, kind: str, right: Any) -> None:
    class Priced(BaseModel):
        id: Optional[str] = None
        price: Decimal = Decimal(0)

    plain.schema({"properties": {"id": {"type": "string"}, "price": {"type": kind}}}, **options)
    for name, write in WRITES.items():
        plain.put("a", {})
        write(db, db.collection(plain.name, model=Priced), {"price": "0.3"})
        assert plain.get("a")["price"] == right, name


@needs_pydantic_2
def test_a_strict_field_refuses_another_type(db: Any, of: Any, plain: Any) -> None:
    class Strict(Sale):
        model_config = pydantic.ConfigDict(strict=True)

    class StrictField(Sale):
        n: pydantic.StrictInt = 0

    @pydantic.dataclasses.dataclass(config={"strict": True})
    class Part:
        n: int

    class StrictPart(Sale):
        part: Optional[Part] = None

    for model, field, value in [
        (Strict, "n", "5"), (StrictField, "n", "5"), (Strict, "pair", ["1", True]), (Strict, "span", ["3"]),
        (StrictPart, "part", {"n": "5"}),
    ]:
        for name, write in WRITES.items():
            plain.put("a", {})
            with pytest.raises((ValueError, CoracleError), match=f'"{field}.*" of Strict.* is strict'):
                write(db, of(model), {field: value})
            assert field not in (plain.get("a") or {}), name

    plain.put("a", {"n": "5"})  # A stored value does not stop the writes of others.
    assert of(Strict).patch("a", {"price": "0.3", "at": "2026-06-01T12:00:00+02:00"}).n == 5
    assert of(Strict).put("a", {"price": "0.3", "at": "2026-06-01T12:00:00Z"}).price == Decimal("0.3")


@dataclass
class Tag:
    name: str
    uses: int = 0
    id: Optional[str] = None


class CheckedTag(BaseModel):
    name: str
    uses: int = Field(0, ge=0)
    id: Optional[str] = None


@pytest.mark.parametrize("model", [Tag, CheckedTag])
def test_a_change_keeps_the_time_to_live(db: Any, of: Any, plain: Any, model: Any) -> None:
    tags = of(model)
    plain.index("name", unique=True)
    plain.put("a", {"name": "x"}, expires_in=3600)
    for name, write in {
        **PATCHES,
        "update": lambda db, to, _: to.update("a", lambda old: model(name="x", uses=old.uses + 1)),
        "upsert_all": lambda db, to, patch: to.upsert_all([{"name": "x"}], by="name", update=patch),
        "tx.upsert": in_transaction(lambda tx, to, patch: tx.upsert(to, {"name": "x"}, create={}, update=patch)),
        "merge": lambda db, to, _: to.add_all([model(id="a", name="x", uses=50)], existing="merge"),
        "merge by key": lambda db, to, _: to.add_all([{"name": "x", "uses": 60}], existing="merge", by="name"),
        "put": lambda db, to, _: to.put("a", model(name="x", uses=70), expires_in="keep"),
    }.items():
        uses = plain.get("a").get("uses")
        write(db, tags, {"uses": increment()})
        assert plain.get("a")["uses"] != uses and plain.time_left("a") < math.inf, name


@pytest.mark.parametrize("model", [Tag, CheckedTag])
def test_concurrent_upserts_lose_nothing(cluster: Any, plain: Any, model: Any) -> None:
    async def write() -> None:
        async with AsyncCoracle(cluster.leader.url) as other:
            tags, count = other.collection(plain.name, model=model), {"by": "name", "update": {"uses": increment()}}

            async def in_transaction(tx: Any) -> None:
                upserted, inserted = await asyncio.gather(
                    tx.upsert_all(tags, rows, **count), tx.insert_all(tags, [model(name="y"), {"name": "z"}])
                )
                assert [tag.name for tag in upserted + inserted] == [*"abayz"]

            rows = [model(name="a", uses=1), {"name": "b", "uses": 1.0}, {"name": "a", "uses": 1}]
            await asyncio.gather(
                tags.upsert_all(rows, **count), tags.upsert_all(rows, **count),
                other.transaction(in_transaction, combine_writes=True),
            )

    plain.index("name", unique=True)
    asyncio.run(write())
    assert [(tag["name"], tag["uses"]) for tag in plain.list(sort="name")] == [("a", 6), ("b", 3), ("y", 0), ("z", 0)]
