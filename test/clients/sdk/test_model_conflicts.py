"""Goal: a plain model writes in one request. Any other reads first, and writes only if the document is unchanged.
Method: a proxy counts the requests, or lets another client write right after the read."""

import asyncio
import threading
from datetime import datetime
from typing import Optional

import pytest
from pydantic import BaseModel, Field
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import AsyncCoracle, Conflict, Coracle, CoracleError, gte, increment, ne

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


class Stock(BaseModel):
    id: Optional[str] = None
    left: int = Field(0, ge=0)
    owner: Optional[str] = None


class PlainStock(BaseModel):
    left: int
    days: Optional[int] = 30


WRITES = {
    "put": lambda db, stock: stock.put("a", Stock(left=4)),
    "patch": lambda db, stock: stock.patch("a", {"left": increment(-1)}),
    "claim": lambda db, stock: stock.claim({"id": "a"}, {"left": increment(-1)}),
    "patch_all": lambda db, stock: stock.patch_all({"id": "a"}, {"left": increment(-1)}),
    "replace": lambda db, stock: stock.add_all([Stock(id="a", left=4)], existing="replace"),
    "merge": lambda db, stock: stock.add_all([Stock(id="a", left=4)], existing="merge"),
    "tx.put": lambda db, stock: db.transaction(lambda tx: tx.put(stock, "a", Stock(left=4))),
    "tx.patch": lambda db, stock: db.transaction(lambda tx: tx.patch(stock, "a", {"left": increment(-1)})),
}


def after_first_read(proxy, plain, write):
    def once(seen):
        if seen.startswith((f"GET /v1/collections/{plain.name}", "POST /v1/reads")):
            proxy.after = lambda seen: None
            write()

    proxy.after = once


def test_a_plain_model_writes_in_one_request(proxy, plain):
    plain.put("a", {"left": 1, "unknown": 1})
    with Coracle(proxy.url) as other:
        stock = other.collection(plain.name, model=PlainStock)
        stock.put("a", PlainStock(left=5))
        stock.patch("a", {"left": increment(-1), "days": 7})
        other.transaction(lambda tx: tx.patch(stock, "a", {"left": 3}))
    writes = [seen.split()[0] for seen in proxy.seen]
    assert writes == ["PUT", "PATCH", "POST"] and plain.get("a") == {"id": "a", "left": 3, "days": 7}


@pytest.mark.parametrize("changes", [
    {"left": None}, {"left": "many"}, {"days": {"n": 1}},
    pytest.param({"left": increment(0.5)}, marks=needs_pydantic_2),  # Version 1 cuts the fraction off.
])
def test_a_plain_model_refuses_a_patch_that_does_not_fit(of, plain, changes):
    stored = plain.put("a", {"left": 1})
    with pytest.raises(ValueError):
        of(PlainStock).patch("a", changes)
    with pytest.raises(ValueError):
        of(PlainStock).patch("b", {"days": 1}, create=True)
    assert list(plain.list()) == [stored]


@pytest.mark.parametrize("write", WRITES)
def test_a_write_in_between_is_kept(proxy, plain, write):
    plain.put("a", {"left": 9})
    after_first_read(proxy, plain, lambda: plain.put("a", {"left": 5, "newer": True}))
    with Coracle(proxy.url) as other:
        WRITES[write](other, other.collection(plain.name, model=Stock))
    assert {"left": 4, "newer": True}.items() <= plain.get("a").items()


@pytest.mark.parametrize("write", ["put", "replace", "merge", "tx.put"])
def test_a_document_that_is_created_in_between_is_kept(proxy, plain, write):
    after_first_read(proxy, plain, lambda: plain.put("a", {"newer": True}))
    with Coracle(proxy.url) as other:
        WRITES[write](other, other.collection(plain.name, model=Stock))
    assert {"left": 4, "newer": True}.items() <= plain.get("a").items()


@pytest.mark.parametrize("write", ["patch", "claim", "patch_all", "tx.patch"])
def test_the_model_checks_the_version_that_is_changed(proxy, plain, write):
    plain.put("a", {"left": 9})
    after_first_read(proxy, plain, lambda: plain.put("a", {"left": 0}))
    with Coracle(proxy.url) as other, pytest.raises(ValueError, match="left"):
        WRITES[write](other, other.collection(plain.name, model=Stock))
    assert plain.get("a")["left"] == 0


def test_the_programs_own_conditions_hold(db, of, plain):
    stock, stored = of(Stock), plain.put("a", {"left": -1, "owner": "ada", "newer": True})
    other, revision = {"owner": "bob"}, plain.read("a")[1]
    for code, write in (
        ("precondition_failed", lambda: stock.put("a", Stock(), if_revision=revision + 9)),
        ("precondition_failed", lambda: stock.put("a", Stock(), if_missing=True)),
        ("document_not_found", lambda: stock.put("a", Stock(), where=other)),
        ("document_not_found", lambda: stock.put("b", Stock(), expires_in="keep")),
        ("document_not_found", lambda: stock.patch("a", {"owner": "cy"}, where=other)),
        ("transaction_failed", lambda: db.transaction(lambda tx: tx.patch(stock, "a", {"owner": "cy"}, where=other))),
    ):
        with pytest.raises(CoracleError) as caught:
            write()
        assert caught.value.code == code and list(plain.list()) == [stored]

    # A put repairs a document that the model cannot read.
    assert stock.put("a", Stock(left=1), if_revision=revision, where={"owner": "ada"}) == Stock(id="a", left=1)
    assert plain.get("a")["newer"]


def test_a_bulk_change_is_checked_before_its_first_write(of, plain):
    stored = [{"id": f"{n:03}", "left": int(n < 449), "owner": str(n)} for n in range(450)]
    plain.add_all(stored)
    with pytest.raises(ValueError, match="left"):
        of(Stock).patch_all({"left": gte(0)}, {"left": increment(-1)})
    with pytest.raises(ValueError, match="left"):
        of(Stock).add_all([{"id": "new"}, {"id": "000", "left": -1}], existing="merge")
    with pytest.raises(CoracleError, match="stauts"):
        of(Stock).patch_all({"stauts": ne("open")}, {"left": 0})
    assert list(plain.list()) == stored
    assert of(Stock).patch_all({"left": 1}, {"left": increment(-1)}, limit=440, sort="-id", expires_in=600) == 440
    assert plain.count({"left": 1}) == 9 and plain.time_left("448") <= 600 < plain.time_left("000")

    # The node refuses one document of a bundle.
    plain.index("owner", unique=True)
    with pytest.raises(Conflict) as caught:
        of(Stock).add_all([Stock(id="000", owner="1"), Stock(id="002", left=7), Stock(id="new")], existing="merge")
    assert caught.value.problem["ids"] == [None, "002", "new"] and plain.get("002")["left"] == 7


def test_each_document_is_claimed_once(of, plain):
    plain.add_all({"id": str(n), "left": 1} for n in range(40))
    claimed = []

    def work():
        while found := of(Stock).claim({"left": 1}, {"left": increment(-1)}):
            claimed.append(found[0].id)

    workers = [threading.Thread(target=work) for _ in range(4)]
    for step in (threading.Thread.start, threading.Thread.join):
        for worker in workers:
            step(worker)
    assert sorted(claimed, key=int) == list(map(str, range(40)))


def test_each_of_a_transactions_writes_sees_the_earlier_ones(db, of, plain):
    def take(tx, count):
        tx.put(of(Stock), "a", Stock(left=2))
        for _ in range(count):
            tx.patch(of(Stock), "a", {"left": increment(-1)})

    plain.put("a", {"newer": True})
    with pytest.raises(ValueError, match="left"):
        db.transaction(lambda tx: take(tx, 3), combine_writes=True)
    db.transaction(lambda tx: take(tx, 2), combine_writes=True)
    assert plain.get("a") == {"id": "a", "newer": True, "left": 0, "owner": None}


def test_a_merged_dict_is_a_patch(of, plain):
    plain.put("a", {"left": 1, "days": 7, "newer": {"kept": 1, "gone": 2}})
    changes = {"days": None, "newer": {"gone": None, "new": 3}}
    of(PlainStock).add_all([{"id": "a", **changes}, {"id": 7, "left": 2}, {"id": 7, "left": 3}], existing="merge")
    assert plain.get("a") == {"id": "a", "left": 1, "days": None, "newer": {"kept": 1, "new": 3}}
    assert plain.get(7) == {"id": 7, "left": 3, "days": 30}


def test_a_model_may_require_a_field_that_only_the_table_sets(db, of, plain):
    class Entry(BaseModel):
        left: int = Field(ge=0)
        created: datetime

    created = {"type": "string", "format": "date-time", "x-timestamp": "created"}
    plain.schema({"properties": {"left": {"type": "integer"}, "created": created}}, table=True)
    entries, new = of(Entry), {"left": 1}
    for write in (
        lambda: entries.add(new), lambda: entries.put("a", new), lambda: entries.patch("b", new, create=True),
        lambda: entries.add_all([new]), lambda: entries.add_all([{"id": "c", **new}], existing="merge"),
        lambda: entries.upsert({"id": "d"}, create=new), lambda: db.transaction(lambda tx: tx.add(entries, new)),
        lambda: db.transaction(lambda tx: tx.patch(entries, "e", new, create=True)),
    ):
        write()
    assert len(list(entries.list())) == 8


def test_asyncio_checks_writes_that_begin_together(cluster, plain):
    async def main():
        async with AsyncCoracle(cluster.leader.url) as db:
            stock = db.collection(plain.name, model=Stock)
            takes = [stock.patch("a", {"left": increment(-1)}) for _ in range(12)]
            results = await asyncio.gather(*takes, return_exceptions=True)
            assert sum(isinstance(each, ValueError) for each in results) == 2
            async with db.transaction() as tx:
                for id in "bcd":
                    tx.put(stock, id, Stock(left=1))
                found = await asyncio.gather(tx.get(plain, "b"), tx.list(plain, {"left": 1}), tx.get(plain, "d"))
                assert found[0]["newer"] and len(found[1]) == 3

    plain.add_all([{"id": "a", "left": 10}, {"id": "b", "newer": True}])
    asyncio.run(main())
    assert plain.get("a")["left"] == 0 and plain.get("b")["newer"]


@pytest.mark.parametrize("exists", [True, False])
def test_a_merge_lists_the_document_that_another_writer_has_made_unfit(proxy, plain, exists):
    plain.add_all({"id": id} for id in ("abc" if exists else "ac"))
    after_first_read(proxy, plain, lambda: plain.put("b", {"left": -1}))
    with Coracle(proxy.url) as other, pytest.raises(Conflict, match="(?s)1 of 3 documents.*left") as caught:
        stock = other.collection(plain.name, model=Stock)
        stock.add_all([{"id": id, "owner": "ada"} for id in "abc"], existing="merge")
    assert caught.value.problem["ids"] == ["a", None, "c"]
    assert [(each["id"], each["code"]) for each in caught.value.problem["failures"]] == [("b", "model_refused")]
    assert [each["id"] for each in plain.list({"owner": "ada"})] == ["a", "c"]


def test_a_patch_all_that_stops_names_what_it_has_changed(proxy, plain):
    plain.add_all({"id": id, "left": 1} for id in "abc")
    after_first_read(proxy, plain, lambda: plain.put("b", {"left": 0}))
    with Coracle(proxy.url) as other, pytest.raises(Conflict, match='after 1 of 3 documents.*"b"') as caught:
        other.collection(plain.name, model=Stock).patch_all({"left": gte(0)}, {"left": increment(-1)})
    assert (caught.value.code, caught.value.problem["ids"]) == ("change_incomplete", ["a"])
    assert [each["left"] for each in plain.list()] == [0, 0, 1]


def test_a_patch_all_takes_no_part_of_the_last_room(make_cluster):
    node, _ = make_cluster(1, ["--max-data-bytes", "4000"]).start().wait_formed()
    with Coracle(node.url) as other:
        stock = other.collection("stock", model=Stock)
        stock.add_all(Stock(id=id) for id in "abcdef")
        with pytest.raises(CoracleError) as caught:
            stock.patch_all({"left": 0}, {"owner": "x" * 1000})
        assert caught.value.status == 507 and not any(each.owner for each in stock.list())
