"""Goal: upserts that begin together, upsert_all() and insert_all() share their requests, and give the results and
errors of single calls. Method: a proxy counts the requests, and a second collection gets the same rows one by one."""

import asyncio
import contextvars
import json
import random
from datetime import datetime, timezone
from decimal import Decimal

import pytest
from pydantic import BaseModel, Field
from test_model_faults import db, plain  # noqa: F401
from test_python_tables import client, run  # noqa: F401

from coracle import AsyncCoracle, Conflict, Coracle, CoracleError, Serial, Unavailable, gt, increment, ne

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

COMMIT, COUNT = "POST /v1/transactions", {"n": increment()}
TEXT = {"type": "string"}
TABLE = {"properties": {
    "id": {"type": "integer", "x-serial": True}, "code": TEXT, "shop": {"type": "integer"}, "size": {"type": "number"},
    "at": {"type": "string", "format": "date-time"}, "place": {"type": "object", "properties": {"city": TEXT}},
    "n": {"type": "integer", "default": 0, "maximum": 100},
}}

# Each kind of key has its fields, the uniqueness of its index, and spellings of its nth value.
KEYS = {
    "text": ("code", True, lambda n: [{"code": f"c{n}"}, {"code": f"C{n}"}]),
    "unicode": ("code", "unicode", lambda n: [{"code": f"öz{n}"}, {"code": f"ÖZ{n}"}, {"code": str(n)}]),
    "ascii": ("code", "ascii", lambda n: [{"code": f"öz{n}"}, {"code": f"öZ{n}"}]),
    "number": ("size", True, lambda n: [{"size": n}, {"size": float(n)}, {"size": Decimal(f"{n}.10")}]),
    "time": ("at", True, lambda n: [{"at": f"{2000 + n}-03-01T{at}"} for at in ("11:00:00Z", "12:00:00+01:00")]),
    "nested": ("place.city", True, lambda n: [{"place": {"city": f"c{n}"}}]),
    "several": ("shop,code", "unicode", lambda n: [{"shop": n, "code": code} for code in ("a", "A", "b")]),
    "id": ("id", None, lambda n: [{"id": n + 1}]),
}


class Item(BaseModel):
    id: Serial = None
    code: str
    n: int = 0


class Stock(Item):
    n: int = Field(0, le=1)


def key_of(row, by):
    return {name: row["place"]["city"] if name == "place.city" else row[name] for name in by.split(",")}


def declare(collection, by="code", unique=True, is_table=True):
    if is_table:
        collection.schema(TABLE, table=True)
    if unique:
        collection.index(by, unique=unique)
    return collection


def comparable(documents):
    """Generated strings differ between two collections, but the order in which they appear does not."""
    ids = {}
    return [
        {**each, "id": ids.setdefault(each["id"], len(ids))} if isinstance(each["id"], str) else each
        for each in documents
    ]


def gathered(url, begin_calls, **options):
    """Returns the results or errors of calls that begin together."""
    async def main():
        async with AsyncCoracle(url, **options) as db:
            return await asyncio.gather(*begin_calls(db), return_exceptions=True)

    return asyncio.run(main())


def upsert_in_transaction(way, url, name, rows, by, update):
    async def together(tx):
        return await asyncio.gather(*(tx.upsert(name, key_of(row, by), create=row, update=update) for row in rows))

    if way == "gather":
        [results] = gathered(url, lambda db: [db.transaction(together)], combine_writes=True)
        return results
    with Coracle(url, combine_writes=True) as db, db.transaction() as tx:
        if way == "all":
            return tx.upsert_all(name, rows, by=by, update=update)
        return [tx.upsert(name, key_of(row, by), create=row, update=update) for row in rows]


# ---- In a transaction


@pytest.mark.parametrize("is_table", [False, True])
@pytest.mark.parametrize("kind", KEYS)
def test_a_transaction_gives_the_results_of_single_upserts(cluster, db, name, kind, is_table):
    (by, unique, spellings), dice = KEYS[kind], random.Random(kind)
    rows = [dice.choice(spellings(dice.randrange(8))) | {"n": n} for n in range(24)]
    for update in (COUNT, None):
        outcomes = []
        for way in ("single", "all", "gather"):
            collection = declare(db[f"{name}-{way}-{bool(update)}"], by, unique, is_table)
            collection.add_all([spellings(n)[0] | {"n": 50} for n in range(0, 8, 2)])
            results = upsert_in_transaction(way, cluster.leader.url, collection.name, rows, by, update)
            stored = sorted(collection.list(), key=lambda each: json.dumps(key_of(each, by), default=str))
            outcomes.append(comparable([*results, *stored]))
        assert outcomes[0] == outcomes[1] == outcomes[2]


@pytest.mark.parametrize("way", ["all", "gather"])
@pytest.mark.parametrize("kind", KEYS)
def test_200_rows_need_few_requests(plain, proxy, kind, way):
    by, unique, spellings = KEYS[kind]
    declare(plain, by, unique).add_all([spellings(n)[0] for n in range(0, 180, 2)])
    rows = [spellings(n)[n % 3 % len(spellings(n))] for n in range(180)]
    results = upsert_in_transaction(way, proxy.url, plain.name, rows + rows[:20], by, COUNT)
    assert len(proxy.seen) < 20, proxy.seen
    assert [each["n"] + 1 for each in results[:20]] == [each["n"] for each in results[180:]]
    assert plain.get_many(each["id"] for each in results[20:]) == results[20:]


@pytest.mark.parametrize("way", ["all", "gather"])
@pytest.mark.parametrize("is_table", [False, True])
def test_600_rows(cluster, plain, way, is_table):
    declare(plain, is_table=is_table).add_all([{"code": f"c{n}", "n": 1} for n in range(0, 600, 2)])
    rows = [{"code": f"c{n}", "n": 0} for n in range(600)]
    results = upsert_in_transaction(way, cluster.leader.url, plain.name, rows, "code", COUNT)
    assert [(each["code"], each["n"]) for each in results] == [(f"c{n}", 0 if n % 2 else 2) for n in range(600)]
    assert plain.get_many(each["id"] for each in results) == results


def test_they_find_earlier_writes(db, plain):
    old, gone = declare(plain).add_all([{"code": "old"}, {"code": "gone"}])
    with db.transaction(combine_writes=True) as tx:
        inserted = tx.insert_all(plain, ({"code": code} for code in "ab"))
        tx.patch(plain, old, {"code": "renamed"})
        tx.delete(plain, gone)
        rows = [{"code": code} for code in ("b", "old", "renamed", "gone", "a")]
        results = tx.upsert_all(plain, rows, by="code", update=COUNT)
    assert inserted == [{"id": 3, "code": "a", "n": 0}, {"id": 4, "code": "b", "n": 0}]
    assert [(each["id"], each["n"]) for each in results] == [(4, 1), (5, 0), (1, 1), (6, 0), (3, 1)]
    assert list(plain.list(sort="id")) == sorted(results, key=lambda each: each["id"])


def test_two_keys_that_lead_to_one_document(db, plain):
    plain.put("a", {"members": [{"user": "ada"}, {"user": "bob"}], "n": 0})
    with db.transaction(combine_writes=True) as tx:
        rows = [{"members": {"user": user}} for user in ("ada", "bob")]
        assert [each["n"] for each in tx.upsert_all(plain, rows, by="members.user", update=COUNT)] == [1, 2]


@pytest.mark.parametrize("code, conflicts", [("new", True), ("old", True), ("other", False)])
def test_only_a_write_of_one_of_the_keys_is_a_conflict(db, plain, code, conflicts):
    declare(plain, unique=False).add_all([{"code": "old"}, {"code": "other"}])
    runs = []

    def work(tx):
        runs.append(tx.upsert_all(plain, [{"code": "old"}, {"code": "new"}], by="code", update=COUNT))
        if len(runs) == 1:
            plain.upsert({"code": code}, create={}, update=COUNT)

    db.transaction(work)
    assert len(runs) == 1 + conflicts and list(plain.list({"code": ne("other")}, sort="id")) == runs[-1]


def test_each_upsert_of_a_transaction_has_its_own_error(cluster, plain):
    declare(plain, unique=False).add_all([{"code": "twice"}, {"code": "twice"}, {"code": "full", "n": 9}])
    outcomes = []

    async def work(tx):
        update = {"n": increment(1, max=9)}
        keys = [{"code": code} for code in ("a", "twice", "full", "b")]
        calls = (tx.upsert(plain.name, key, create={}, update=update) for key in keys)
        outcomes.extend(await asyncio.gather(*calls, return_exceptions=True))

    [failure] = gathered(cluster.leader.url, lambda db: [db.transaction(work)])
    codes = [each["code"] if isinstance(each, dict) else each.code for each in outcomes]
    assert codes == ["a", "ambiguous_key", "increment_out_of_range", "b"]
    assert "nothing is committed" in str(failure) and plain.count() == 3


def test_a_cancelled_upsert_fails_its_transaction(cluster, plain):
    async def work(tx):
        first, second = (asyncio.create_task(tx.upsert(plain.name, {"code": code})) for code in "ab")
        for _ in range(3):
            await asyncio.sleep(0)
        first.cancel()
        await asyncio.gather(first, second, return_exceptions=True)

    [failure] = gathered(cluster.leader.url, lambda db: [db.transaction(work)])
    assert "nothing is committed" in str(failure) and plain.count() == 0


def test_insert_all(db, plain, proxy):
    declare(plain)
    with Coracle(proxy.url) as counted, counted.transaction() as tx:
        items = tx.insert_all(counted.collection(plain.name, model=Item), [Item(code=f"c{n}") for n in range(200)])
        assert tx.insert_all(plain.name, []) == tx.upsert_all(plain.name, [], by="code") == []
    assert items == [Item(id=n + 1, code=f"c{n}") for n in range(200)] and proxy.seen.count("POST /v1/reads") == 1
    assert len(proxy.seen) <= 5

    with pytest.raises(TypeError, match="nothing is committed"), db.transaction() as tx, pytest.raises(TypeError):
        tx.insert_all(plain, [{"code": "fine"}, {"code": object()}])
    assert plain.count() == 200


# ---- Outside a transaction


@pytest.mark.parametrize("model", [None, Item, Stock])
@pytest.mark.parametrize("unique", [True, False])
def test_upsert_all_shares_requests(client, run, plain, proxy, model, unique):
    declare(plain, unique=unique).add_all([{"code": f"c{n}"} for n in range(0, 300, 2)])
    items = client(proxy.url).collection(plain.name, model=model)
    rows = ({"code": f"c{n}"} for n in [*range(300), 1])
    results = [dict(each) for each in run(items.upsert_all(rows, by=["code"], update=COUNT))]
    assert [(each["code"], each["n"]) for each in results] == [*((f"c{n}", 1 - n % 2) for n in range(300)), ("c1", 1)]
    assert plain.get_many(each["id"] for each in results[2:]) == results[2:]
    assert len(proxy.seen) < 25
    if unique and model is not Stock:
        assert [seen for seen in proxy.seen if "/schema" not in seen] == [COMMIT] * 3


@pytest.mark.parametrize("update", [COUNT, None])
def test_upserts_that_begin_together_share_requests(plain, proxy, update):
    async def upsert_together(db):
        items = db.collection(plain.name, model=Item)
        await items.delete((await items.add(Item(code="first"))).id)  # The client learns the collection's kind.
        return await asyncio.gather(*(items.upsert({"code": code}, create={}, update=update) for code in codes))

    declare(plain)
    codes = [f"c{n % 90}" for n in range(100)]
    [results] = gathered(proxy.url, lambda db: [upsert_together(db)])
    assert [each.code for each in results] == codes and plain.count() == 90
    assert sum(each.n for each in results) == plain.count({"n": 1}) == (10 if update else 0)
    assert not update or proxy.seen.count(COMMIT) == 2


@pytest.mark.parametrize("unique", [True, False])
def test_each_has_its_own_error(cluster, plain, unique):
    declare(plain, unique=unique).add_all([{"code": "full", "n": 9}, {"code": "old"}])
    rows = [{"code": "a"}, {"code": "full"}, {"code": "old"}, {"code": "bad", "n": 101}, {"code": "b"}]
    update, codes = {"n": increment(1, max=9)}, ["increment_out_of_range", "schema_violated"]

    with pytest.raises(Conflict, match="2 of 5 upserts") as raised:
        plain.upsert_all(rows, by="code", update=update)
    problem = raised.value.problem
    assert (raised.value.code, raised.value.outcome_unknown) == ("upsert_incomplete", False)
    assert [(each["index"], each["error"].code) for each in problem["failures"]] == list(zip((1, 3), codes))
    assert [each and each["n"] for each in problem["documents"]] == [0, None, 1, None, 0]

    results = gathered(cluster.leader.url, lambda db: (
        db[plain.name].upsert(key_of(row, "code"), create=row, update=update) for row in rows
    ))
    outcomes = [each.code if isinstance(each, CoracleError) else each["n"] for each in results]
    assert outcomes == [1, codes[0], 2, codes[1], 1]


def test_a_mistake_in_any_row_writes_nothing(plain):
    for rows, options, message in [
        ([{"code": "a"}, {"n": 1}], {"by": "code"}, 'has no "code"'), ([{"code": "a"}], {"by": []}, "by"),
        ([{"code": "a"}], {"by": "code", "update": {"code": "b"}}, "would change the key"),
        ({"code": "a"}, {"by": "code"}, "a list or another iterable"),
    ]:
        with pytest.raises(TypeError, match=message):
            plain.upsert_all(rows, **options)
    assert plain.count() == 0 and plain.upsert_all([], by="code") == []


def test_a_generator_may_reuse_its_row(cluster, client, run, plain):
    def rows():
        row = {"place": {}, "at": datetime(2026, 3, 1, 12, 0, 0, 123456, timezone.utc)}
        for row["place"]["city"] in "ab":
            yield row

    results = run(client(cluster.leader.url)[plain.name].upsert_all(rows(), by="place.city", update=COUNT))
    assert [each["place"]["city"] for each in results] == ["a", "b"]


def test_a_lost_response_repeats_no_upsert(plain, proxy):
    declare(plain).add({"code": "a"})
    proxy.once(COMMIT, "lose")
    results = gathered(proxy.url, lambda db: (
        db[plain.name].upsert({"code": code}, create={}, update=COUNT) for code in "ab"
    ))
    assert results == list(plain.list(sort="id")) and [each["n"] for each in results] == [1, 0]

    proxy.once(COMMIT, "lose")
    with Coracle(proxy.url, retry_seconds=0) as impatient, pytest.raises(Unavailable) as raised:
        impatient[plain.name].upsert_all([{"code": code} for code in "aba"], by="code", update=COUNT)
    assert raised.value.outcome_unknown and [each["index"] for each in raised.value.problem["failures"]] == [0, 1]
    assert [each["n"] for each in plain.list(sort="id")] == [2, 1]


@pytest.mark.parametrize("by", ["code", "id"])
def test_the_replay_of_a_full_batch_has_all_results(plain, proxy, by):
    rows = [{"id": n + 1, "code": f"c{n}"} for n in range(200)]
    declare(plain).add_all(rows[::2])
    proxy.once(COMMIT, lambda: plain.patch_all({"id": gt(0)}, {"n": 9}))
    with Coracle(proxy.url) as losing:
        assert [each["n"] for each in losing[plain.name].upsert_all(rows, by=by, update=COUNT)] == [1, 0] * 100
    assert plain.count({"n": 9}) == 200


def test_large_documents_split_their_batch(plain):
    rows = [{"code": f"c{n}"} for n in range(8)]
    declare(plain, is_table=False).add_all([row | {"text": "x" * 900_000} for row in rows])
    assert [each["n"] for each in plain.upsert_all(rows, by="code", update=COUNT)] == [1] * 8


@pytest.mark.parametrize("cancelled", [0, 1])
def test_a_cancelled_upsert_leaves_the_others_alone(cluster, plain, cancelled):
    async def main():
        async with AsyncCoracle(cluster.leader.url) as db:
            calls = (db[plain.name].upsert({"code": code}, create={}, update=COUNT) for code in "abc")
            tasks = list(map(asyncio.create_task, calls))
            await asyncio.sleep(0)
            tasks.pop(cancelled).cancel()
            return await asyncio.gather(*tasks)

    declare(plain)
    assert asyncio.run(main()) == list(plain.list(sort="id"))


def test_tasks_with_their_own_tokens_share_nothing(plain, proxy):
    user, asked = contextvars.ContextVar("user"), []

    async def upsert(db, code):
        user.set(code)
        return await db[plain.name].upsert({"code": code}, create={}, update=COUNT)

    declare(plain)
    gathered(proxy.url, lambda db: (upsert(db, code) for code in "ab"), token=lambda: asked.append(user.get()))
    assert set(asked) == {"a", "b"} and proxy.seen == [COMMIT] * 2 and plain.count() == 2
