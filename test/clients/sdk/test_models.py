"""Goal: dataclasses and pydantic's models are stored in the client's own forms, come back equal from every call, and
lose no stored field in an update. The tests take the pydantic that is installed, in version 1 or 2."""

import asyncio
import enum
import sys
import uuid
from dataclasses import dataclass, field, replace
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Literal, Optional, Union

import pydantic
import pytest
from conftest import ROOT

sys.path.append(str(ROOT / "sdk/python"))

from coracle import AsyncCoracle, Coracle, increment  # noqa: E402

NOON = datetime(2026, 6, 1, 14, tzinfo=timezone(timedelta(hours=2)))
PRICE = Decimal("0.10000000000000000001")


class Colour(enum.Enum):
    RED = "red"


@dataclass(frozen=True)
class Line:
    price: Decimal
    kind: Literal["line"] = "line"


@dataclass
class Refund:
    price: Decimal
    kind: Literal["refund"] = "refund"


@dataclass
class Order:
    id: Optional[str] = None
    n: int = 0
    paid: Optional[datetime] = None
    lines: list[Union[Line, Refund]] = field(default_factory=list)
    by_year: dict[int, Line] = field(default_factory=dict)
    colours: frozenset[Colour] = frozenset()
    key: Optional[tuple[uuid.UUID, date]] = None
    parent: Optional["Order"] = None


@pytest.fixture
def db(cluster):
    with Coracle(cluster.leader.url) as db:
        yield db


@pytest.fixture
def orders(db, name):
    return db.collection(name, model=Order)


@pytest.fixture
def plain(db, name):
    return db[name]


def test_every_call_returns_the_model(cluster, db, orders, plain):
    lines, key = [Line(PRICE), Refund(Decimal("19.99"))], (uuid.uuid4(), NOON.date())
    given = Order(None, 1, NOON, lines, {2026: lines[0]}, frozenset(Colour), key, Order())
    order = orders.add(given)
    assert order == replace(given, id=plain.first({"paid": "2026-06-01T12:00:00.000Z"})["id"]) and given.id is None
    id, expand = order.id, {"id": orders}
    assert orders.add_all([order], existing="replace") == [id]

    async def get_later():
        async with AsyncCoracle(cluster.leader.url) as later:
            return await later.collection(orders.name, model=Order).get(id)

    found = [
        orders.get(id), orders.read(id)[0], orders.first({}), *orders.get_many([id]), *orders.list(sort="n"),
        *orders.page().documents, *orders.paginate().documents, *next(orders.live()), *next(orders.live(window={})),
        orders.put(id, order), orders.patch(id, {"lines": lines}), orders.update(id, lambda old: old),
        orders.claim({"n": 1}, {})[0], orders.get(id, expand=expand).document, asyncio.run(get_later()),
        plain.first({}, expand=expand).expanded["id"], next(orders.list(with_score=True)).document,
        *db.read(lambda view: [view.get(orders, id)]),
    ]
    assert found == [order] * 18
    assert plain.put("b", Order(n=1))["n"] == 1


def test_an_update_keeps_what_the_model_lacks(orders, plain):
    by_year = {"2025": {"price": 1}, "2026": {"price": 2, "note": "kept"}}
    plain.put("a", {"paid": "2026-06-01T12:00:00.123456Z", "note": "kept", "by_year": by_year})

    def change(order):
        order.n += 1
        order.by_year = {2026: Line(3)}
        return order

    assert orders.update("a", change).n == 1
    stored = plain.get("a")
    assert (stored["note"], stored["paid"]) == ("kept", "2026-06-01T12:00:00.123456Z")
    assert stored["by_year"] == {"2026": {"price": 3, "note": "kept", "kind": "line"}}


def test_transactions_and_patches(db, orders, plain):
    order = orders.put("a", Order(paid=NOON))
    with db.transaction() as tx:
        assert [tx.get(orders, "a"), tx.first(orders, {}), *tx.get_many(orders, ["a"]), *tx.list(orders)] == [order] * 4
        id = tx.add(orders, Order(n=2))
        assert tx.get(orders, id) == Order(id, 2)
    for more in ({}, {"n": increment()}):
        plain.put("b", {"line": {"note": "kept"}})
        assert plain.patch("b", {"line": Line(1), **more})["line"] == {"note": "kept", "price": 1, "kind": "line"}


def test_mistakes(db, orders, plain):
    for mistake in (
        lambda: db.collection("a", model=dict), lambda: orders.add(Order), lambda: orders.list(fields="n"),
        lambda: orders.add(Order(n=increment())), lambda: orders.patch("a", Order(n=1)),
    ):
        with pytest.raises(TypeError):
            mistake()
    plain.put("a", {"parent": {"paid": 5}})
    with pytest.raises(ValueError, match='"parent" does not fit Order: The field "paid"'):
        orders.get("a")


def test_pydantic(db, plain):
    class Visit(pydantic.BaseModel):
        at: datetime
        price: Decimal

    class User(pydantic.BaseModel, extra="forbid"):
        full_name: str = pydantic.Field(alias="fullName")
        home: pydantic.AnyUrl
        pause: timedelta
        tags: set[str]
        visits: list[Visit]
        secret: Optional[pydantic.SecretStr] = None
        ratio: float = 0

    users = db.collection(plain.name, model=User)
    visits = [Visit(at=NOON, price=PRICE)]
    values = dict(fullName="Ada", home="https://example.org/", pause=90, tags={"a"}, visits=visits)
    assert users.put("ada", User(**values)) == users.first({"fullName": "Ada", "visits.*.at": NOON}) == User(**values)
    assert plain.get("ada")["visits"] == [{"at": "2026-06-01T12:00:00.000Z", "price": PRICE}]
    assert users.update("ada", lambda user: user.tags.add("b") or user).tags == {"a", "b"}
    with pytest.raises(TypeError, match="asterisks"):
        users.add(User(**values, secret="password"))
    with pytest.raises(ValueError):
        users.add(User(**values, ratio=float("nan")))
    plain.patch("ada", {"home": None})
    with pytest.raises(pydantic.ValidationError):
        users.get("ada")
