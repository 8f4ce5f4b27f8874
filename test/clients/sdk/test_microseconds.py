"""Goal: both Python clients keep a datetime's microseconds in a table with "x-digits": 6, and cut them elsewhere."""

import asyncio
import dataclasses
from datetime import datetime, timedelta, timezone
from typing import Optional

import pytest
from pydantic import VERSION, BaseModel, Field, validator
from test_python_tables import client, run  # noqa: F401

from coracle import AsyncCoracle, Coracle, CoracleError, gt, ne

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

TIME = {"type": "string", "format": "date-time"}
EVENTS = {"properties": {"at": TIME | {"x-digits": 6}, "day": TIME, "parent": {"type": "string"}}}
AT = datetime(2026, 2, 1, 1, 0, 0, 123456, tzinfo=timezone(timedelta(hours=1)))
EXACT, CUT = "2026-02-01T00:00:00.123456Z", "2026-02-01T00:00:00.123Z"


@dataclasses.dataclass
class Event:
    id: str
    at: datetime


class Checked(BaseModel):
    id: str
    at: datetime

    @validator("at")
    def is_recent(cls, at):
        assert at.year > 2000
        return at


def with_digits(digits):
    keywords = {"x-digits": digits}
    return Field(None, **keywords) if VERSION.startswith("1.") else Field(None, json_schema_extra=keywords)


@pytest.fixture
def owner(cluster, name):
    with Coracle(cluster.leader.url) as db:
        db[name].schema(EVENTS, table=True)
        yield db


@pytest.fixture
def fresh(cluster, client, run):
    """fresh(call) runs the call with a client that knows no schema yet."""
    def call(function):
        db = client(cluster.leader.url)
        try:
            return run(function(db))
        finally:
            run(db.close())

    return call


def collected(items):
    async def collect():
        return [each async for each in items]

    return collect() if hasattr(items, "__aiter__") else list(items)


def test_every_write_keeps_them(owner, fresh, name):
    owner[name].index("at")
    writes = [
        lambda db: db[name].put("a", {"at": AT}),
        lambda db: db[name].add({"id": "a", "at": AT}),
        lambda db: db[name].patch("a", {"at": AT}, create=True),
        lambda db: db[name].upsert({"at": AT}, create={"id": "a"}),
        lambda db: db[name].add_all(each for each in [{"id": "first"}, {"id": "a", "at": AT}]),
        lambda db: db.transaction(lambda tx: tx.put(name, "a", {"at": AT})),
        lambda db: db.transaction(lambda tx: tx.insert(name, {"id": "a", "at": AT})),
    ]
    for model in (Event, Checked):
        event = model(id="a", at=AT)
        writes += [
            lambda db, event=event: db.collection(name, model=type(event)).put("a", event),
            lambda db, event=event: db.collection(name, model=type(event)).add_all([event]),
            lambda db, it=event: db.transaction(lambda tx: tx.put(db.collection(name, model=type(it)), "a", it)),
        ]
    for number, write in enumerate(writes):
        fresh(write)
        assert owner[name].get("a") == {"id": "a", "at": EXACT}, number
        owner[name].delete("a")
    assert owner[name].get("first")


def test_other_fields_and_collections_are_cut(owner, fresh, name):
    assert fresh(lambda db: db[name].put("a", {"day": AT}))["day"] == CUT
    assert fresh(lambda db: db[name].count({"day": AT})) == 1
    assert fresh(lambda db: db[f"{name}-free"].put("a", {"at": AT}))["at"] == CUT
    fresh(lambda db: db.transaction(lambda tx: tx.put(f"{name}-free", "b", {"at": AT})))
    assert owner[f"{name}-free"].get("b")["at"] == CUT


def test_every_filter_keeps_them(owner, fresh, name):
    owner[name].put("a", {"at": EXACT, "day": CUT, "parent": "p"})
    owner[f"{name}-parents"].put("p", {})
    assert len(fresh(lambda db: collected(db[name].list({"at": AT})))) == 1
    assert fresh(lambda db: db[name].count({"at": gt(AT)})) == 0
    assert fresh(lambda db: db[name].delete_all({"at": ne(AT)})) == 0
    assert list(fresh(lambda db: db.read(lambda view: [view.count(name, {"at": AT})]))) == [1]
    assert fresh(lambda db: db.transaction(lambda tx: tx.count(name, {"at": AT}))) == 1
    has = {"$has": {"many": name, "by": "parent", "filter": {"at": AT}}}
    assert fresh(lambda db: db[f"{name}-parents"].count(has)) == 1
    for field in ("at", "day"):
        edges = [AT.replace(microsecond=0), AT + timedelta(1)]
        assert [row["count"] for row in fresh(lambda db: db[name].groups(by=field, buckets=edges))] == [1]


def test_a_block_that_has_cut_them_commits_nothing(owner, cluster, name):
    async def write(db):
        async with db.transaction() as tx:
            tx.put(name, "a", {"at": AT})

    async def write_twice():
        async with AsyncCoracle(cluster.leader.url) as db:
            with pytest.raises(ValueError, match="keeps microseconds, so nothing was committed"):
                await write(db)
            assert await db[name].get("a") is None
            await write(db)

    asyncio.run(write_twice())
    assert owner[name].get("a")["at"] == EXACT


def test_a_model_must_name_the_digits_of_its_table(owner, name):
    class Silent(BaseModel):
        at: Optional[datetime] = None

    class Exact(BaseModel):
        at: Optional[datetime] = with_digits(6)

    class Cutting(BaseModel):
        at: Optional[datetime] = with_digits(3)

    for options in ({}, {"table": True, "existing": "fill"}):
        with pytest.raises(ValueError, match='keeps microseconds in "at"'):
            owner[name].schema(Silent, **options)
    for model, stored in ((Exact, EXACT), (Cutting, CUT)):
        owner[name].schema(model, existing="fill")
        assert owner[name].put("a", {"at": AT})["at"] == stored


def test_formats_gives_a_table_its_mark(owner, name):
    schema = {"properties": {"key": {"type": "string", "format": "uuid"}}}
    owner[name].schema(schema, formats=False)
    owner[name].delete(owner[name].add({"key": "none"})["id"])
    owner[name].schema(schema, formats=True)
    with pytest.raises(CoracleError, match="UUID"):
        owner[name].add({"key": "none"})
