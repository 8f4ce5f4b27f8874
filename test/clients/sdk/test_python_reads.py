"""Goal: the Python forms of filters, reads and transactions are right: tuples and other Python values, the with block,
and reads from several threads or tasks. The clients run in this process."""

import asyncio
import enum
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from decimal import Decimal

import pytest
from test_python import run

from coracle import AsyncCoracle, Conflict, Coracle, CoracleError, Row, eq, gte, increment, is_in


@pytest.fixture
def db(cluster):
    with Coracle(cluster.leader.url) as db:
        yield db


def test_python_values_in_nested_filters(db, name):
    colour, key, things = enum.Enum("Colour", {"RED": "red"}).RED, uuid.uuid4(), db[name]
    values = {"colour": colour, "key": key, "day": date(2026, 6, 1), "price": Decimal("0.10000000000000000001")}
    things.add_all([{"id": "a", **values, "pair": (1, values["price"])}, {"id": "b", "price": 0.1}])
    filters = [{field: is_in({value})} for field, value in values.items()]
    for conditions in [values, *filters, {"pair": eq((1, values["price"]))}]:
        assert [found["id"] for found in things.list({"$and": (each for each in [conditions])})] == ["a"], conditions

    pair = [1, values["price"]]
    found = things.list({"pair": eq(pair)})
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


def test_a_change_by_filter_chooses_again_if_its_match_was_written(db, cluster, name):
    def take(tx):
        return tx.patch_all(name, {"n": gte(1)}, {"n": increment(-1)})

    def drop(tx):
        return tx.delete_all(name, {"n": 2})

    async def reset(tx):
        tx.put(name, 1, {"n": 0})

    async def together(calls):
        async with AsyncCoracle(cluster.leader.url, combine_writes=True) as client:
            return await client.transaction(lambda tx: asyncio.gather(*(call(tx) for call in calls)))

    for calls, results, left in (
        ([take, drop, lambda tx: tx.count(name, {"n": 2})], [1, 0, 1], [1]),
        ([drop, take], [1, 0], []),
        ([take] * 4, [1, 1, 0, 0], [0]),
        ([take, reset], [0, None], [0]),
    ):
        db[name].put(1, {"n": 2})
        assert (run(together(calls)), [each["n"] for each in db[name].list()]) == (results, left)


@pytest.mark.parametrize("write", ["put", "patch"])
@pytest.mark.parametrize("read, which", [("get", 1), ("first", {})])
def test_a_patch_keeps_the_fields_of_own_elements(db, name, write, read, which):
    def rewrite(line):
        with db.transaction(combine_writes=True) as tx:
            getattr(tx, write)(name, 1, {"lines": [line]})
            tx.patch(name, 1, {"lines": getattr(tx, read)(name, which, only_fields="lines.*.qty")["lines"]})

    db[name].put(1, {})
    with pytest.raises(TypeError, match=r'remove "lines.\*.sku"'):
        rewrite({"qty": 1, "sku": 2})
    rewrite({"qty": 1})


def test_writes_of_a_task_that_was_not_awaited(db, cluster, name):
    tasks = []

    async def later(tx, id, sort):
        found, _ = await asyncio.gather(tx.list(f"{name}-other", sort=sort), tx.get(name, "missing"))
        tx.put(name, f"{id}-second", {"n": len(found) + await tx.count(f"{name}-other")})

    def begin(tx, id, sort=None):
        tx.put(name, id, {})
        tasks.append(asyncio.create_task(later(tx, id, sort)))

    async def main():
        async with AsyncCoracle(cluster.leader.url) as client:
            await client.transaction(lambda tx: begin(tx, "a"))
            async with client.transaction() as tx:
                begin(tx, "b")
            with pytest.raises(CoracleError, match="sort"):
                await client.transaction(lambda tx: begin(tx, "c", list("abcde")))
            await asyncio.gather(*tasks, return_exceptions=True)

    run(main())
    assert [each["id"] for each in db[name].list()] == ["a", "a-second", "b", "b-second"]


def test_a_burst_of_threads_takes_few_runs(db, name):
    runs, all_have_read = [], threading.Barrier(40)

    def add_one(document):
        runs.append(document)
        if document["n"] == 0:
            all_have_read.wait()
        return {"n": document["n"] + 1}

    def call(n):
        if n % 2:
            return db[name].update("a", add_one)
        db.transaction(lambda tx: tx.put(name, "a", add_one(tx.get(name, "a"))))

    db[name].put("a", {"n": 0})
    with ThreadPoolExecutor(40) as threads:
        list(threads.map(call, range(40)))
    assert db[name].get("a")["n"] == 40 and len(runs) < 3 * 40


def test_a_nested_transaction_gets_past_the_outer_turn(db, name):
    seen = []

    def outer(tx):
        seen.append(tx.get(name, "a")["n"])
        tx.put(name, "a", {"n": seen[-1] + 1})
        if len(seen) <= 2:
            db.transaction(lambda inner: inner.put(name, "a", {"n": inner.get(name, "a")["n"] + 10}))

    db[name].put("a", {"n": 0})
    db.transaction(outer)
    assert (seen, db[name].get("a")["n"]) == ([0, 10, 20], 21)


@pytest.mark.parametrize("id", ["id", "/id", '"id"', '"/id"'])
def test_a_sorted_list_has_the_id_in_any_spelling(db, name, id):
    db[name].put("a", {"n": 1, "a,id,b": 2})
    assert list(db[name].list(sort="n", fields=["n", id])) == [{"id": "a", "n": 1}]
    assert list(db[name].list(sort="n", fields='"a,id,b"')) == [{"a,id,b": 2}]
