"""Goal: the Python forms of filters, reads and transactions are right: tuples and other Python values, the with block,
and reads from several threads or tasks. The clients run in this process."""

import asyncio
import enum
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from decimal import Decimal

import pytest
from test_python import run

from coracle import AsyncCoracle, Conflict, Coracle, Row


@pytest.fixture
def db(cluster):
    with Coracle(cluster.leader.url) as db:
        yield db


def test_python_values_in_nested_filters(db, name):
    colour, key, things = enum.Enum("Colour", {"RED": "red"}).RED, uuid.uuid4(), db[name]
    values = {"colour": colour, "key": key, "day": date(2026, 6, 1), "price": Decimal("0.10000000000000000001")}
    things.add_all([{"id": "a", **values, "pair": (1, values["price"])}, {"id": "b", "price": 0.1}])
    filters = [{field: {"in": {value}}} for field, value in values.items()]
    for conditions in [values, *filters, {"pair": {"eq": (1, values["price"])}}]:
        assert [found["id"] for found in things.list({"$and": (each for each in [conditions])})] == ["a"], conditions

    pair = [1, values["price"]]
    found = things.list({"pair": {"eq": pair}})
    pair.clear()
    assert len(list(found)) == 1


def test_read_keeps_the_shape(db, name):
    things = db[name]
    a = things.put("a", {"other": "a"})
    row, count = both = db.read(lambda view: (view.get(things, "a", expand={"other": things}), view.count(name)))
    assert (type(both), type(row), row.document, row.expanded, count) == (tuple, Row, a, {"other": a}, 1)
    for mistake in (lambda view: view.count(name), lambda view: [1], lambda view: [view.get(name, "b") or 1], []):
        with pytest.raises(TypeError):
            db.read(mistake)


def test_a_with_block_raises_the_conflict(db, name):
    things = db[name]
    with pytest.raises(Conflict) as caught, db.transaction() as tx:
        tx.put(things, "b", {"has_seen": tx.get(things, "a")})
        things.put("a", {})
    assert (caught.value.code, things.get("b")) == ("transaction_conflict", None)
    with db.transaction() as tx:
        tx.put(things, "b", {"has_seen": tx.get(things, "a")})
    assert things.get("b")["has_seen"] == {"id": "a"}
    with pytest.raises(RuntimeError):
        tx.delete(things, "b")


def test_reads_of_threads_are_all_checked(db, name):
    runs = []

    def read_all(tx):
        with ThreadPoolExecutor(8) as threads:
            runs.append(sum(found is not None for found in threads.map(lambda id: tx.get(name, id), range(8))))
        if len(runs) <= 8:
            db[name].put(len(runs) - 1, {})
        tx.put(name, "count", {"n": runs[-1]})

    db.transaction(read_all)
    assert runs == list(range(9)) and db[name].get("count")["n"] == 8


def test_gathered_reads_share_a_request(db, proxy, name):
    db[name].put("a", {})

    async def read_all(tx):
        cancelled, *others = [asyncio.ensure_future(tx.get(name, id)) for id in "baa"]
        await asyncio.sleep(0)
        cancelled.cancel()
        return await asyncio.gather(*others, tx.count(name))

    async def main():
        async with AsyncCoracle(proxy.url) as later:
            await later.transaction(lambda tx: asyncio.gather(tx.get(name, "a"), tx.count(name), tx.list(name)))
            assert proxy.seen == ["POST /v1/reads"]
            return await later.transaction(read_all)

    first, second, count = run(main())
    assert (first, second, count) == ({"id": "a"}, {"id": "a"}, 1) and first is not second
