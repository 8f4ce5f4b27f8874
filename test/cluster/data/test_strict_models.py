"""Goal: under a strict schema from pydantic 1 or 2, a model can be stored, and each of its paths and values finds
it."""

import json
import sys
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any, List, Literal, Optional, Union
from uuid import UUID

import pytest

sys.path.append(str(Path(__file__).resolve().parents[3] / "sdk/python"))

from coracle import (  # noqa: E402
    Coracle, CoracleError, Periods, eq, gte, increment, is_in, is_null, lte, ne, not_contains, some,
)

pydantic = pytest.importorskip("pydantic")
IS_OLD = pydantic.VERSION < "2"
AT = datetime(2026, 3, 29, 3, 0, 0, 250000, timezone(timedelta(hours=2)))


class Card(pydantic.BaseModel):
    kind: Literal["card"]
    amount: Decimal


class Bill(pydantic.BaseModel):
    kind: Literal["bill"]
    due: Optional[datetime]
    amount: dict[str, int]


class Topic(pydantic.BaseModel):
    since: date
    below: List["Topic"] = []  # pydantic 1.8 does not resolve a name within list[].


if IS_OLD:
    Topic.update_forward_refs()


class Order(pydantic.BaseModel):
    created_at: datetime = pydantic.Field(alias="createdAt")
    key: UUID
    count: Optional[int]
    flags: list[bool]
    code: Union[int, list[float], str]
    payment: Union[Card, Bill] = pydantic.Field(discriminator="kind")
    visits: dict[str, list[datetime]]
    place: tuple[float, datetime]
    topic: Optional[Topic] = pydantic.Field(description="In version 1, this makes the reference an allOf.")
    free: Any


def orders():
    topic = {"since": AT.date(), "below": [{"since": AT.date(), "below": [{"since": AT.date()}]}]}
    first = {"createdAt": AT, "key": UUID(int=7), "count": 5, "flags": [True], "code": 5, "visits": {"a.b": [AT]},
             "payment": {"kind": "card", "amount": "19.90"}, "place": (1.5, AT), "topic": topic, "free": [{"a": None}]}
    yield first
    yield first | {"code": [1.5], "payment": {"kind": "bill", "due": AT, "amount": {"eur": 1}}, "free": "null"}
    if not IS_OLD:  # The schemas of version 1 do not allow None, strict or not.
        yield first | {"code": "x", "count": None, "topic": None,
                       "payment": {"kind": "bill", "due": None, "amount": {}}}


def filters_for(path, value):
    if value is None:
        yield {path: is_null()}
        return
    yield from ({path: eq(value)}, {"$not": {path: ne(value)}})
    if isinstance(value, dict):
        for name, part in value.items():
            yield from filters_for(f"{path}/{name}", part)
    elif isinstance(value, list):
        for number, part in enumerate(value):
            yield from (*filters_for(f"{path}/{number}", part), *filters_for(f"{path}/*", part))
            if part is None:
                yield {path: some(is_null())}
            elif not isinstance(part, (dict, list)):
                yield from ({path: some(eq(part))}, {"$not": {path: not_contains(part)}})
    else:
        yield {path: is_in([value])}
        if not isinstance(value, bool):
            yield from ({path: lte(value)}, {"$and": [{path: gte(value)}]})
        if str(value).endswith("Z"):
            yield from ({path: AT}, {path: AT.isoformat()})


def test_every_path_and_value_can_be_asked_for(make_cluster):
    node, _ = make_cluster(1).start().wait_formed()
    with Coracle(node.address) as db:
        plain = db["orders"]
        schema = json.loads(Order.schema_json()) if IS_OLD else Order
        if pydantic.VERSION.startswith("1.8."):  # It omits a tuple's length, which allows further elements of any type.
            schema["properties"]["place"]["maxItems"] = 2
        assert plain.schema(schema, strict=True)["strict"]
        for order in orders():
            plain.put("a", Order(**order))
            for name, value in plain.get("a").items():
                for one in filters_for(f"/{name}", value):
                    assert plain.count(one) == 1, one
        for field in ("createdAt", "visits.none", "topic.since"):
            for zone in ("America/St_Johns", "Asia/Tokyo"):
                assert plain.groups(by=field, buckets=Periods("day", zone, "2026-03-28", "2026-03-30"))
        with pytest.raises(CoracleError, match='Did you mean "createdAt"'):
            plain.count({"created_at": AT})


def test_a_field_with_a_dot_can_be_counted_up_by_filter(make_cluster):
    node, _ = make_cluster(1).start().wait_formed()
    with Coracle(node.address) as db:
        sites, visit = db["sites"], {"a.org": increment(1)}
        sites.schema({"properties": {"a.org": {"type": "integer"}}}, strict=True)
        sites.put("a", {"a.org": 0})
        sites.patch_all({"id": "a"}, visit)
        db.transaction(lambda tx: tx.patch_all(sites, {"id": "a"}, visit))
        assert sites.get("a")["a.org"] == 2
