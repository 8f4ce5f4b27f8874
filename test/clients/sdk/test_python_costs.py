"""Goal: the shortcuts that make the Python client cheap change no result."""

import gc
import json
import random
import sys
import threading
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Optional

import pytest
from client import wait_until
from pydantic import BaseModel
from test_model_faults import changed, db, of, plain  # noqa: F401

from coracle import Coracle, calls, gte, increment, model_patches, values

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

NOON = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)


class Scan(BaseModel):
    at: datetime
    temp: float = 0.5


class Parcel(BaseModel):
    id: Optional[str] = None
    tries: int = 0
    scans: list[Scan] = []


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_plain_model_still_checks_assigned_values(of, plain):
    parcels, parcel = of(Parcel), Parcel(id="a", scans=[Scan(at=NOON)])
    parcels.add(parcel)
    for wrong in ({"tries": "many"}, {"tries": None}, {"scans": [{"temp": 1}]}):
        with pytest.raises(ValueError, match="tries|scans"):
            parcels.add_all([changed(parcel, id="b", **wrong)])
        with pytest.raises(ValueError, match="tries|scans"):
            parcels.update("a", lambda old: changed(old, **wrong))
    parcels.put("a", changed(parcel, tries="7", scans=[{"at": NOON}]))
    assert list(plain.list()) == [{"id": "a", "tries": 7, "scans": [{"at": "2026-03-01T12:00:00.000Z", "temp": 0.5}]}]


def test_an_update_in_place_keeps_unknown_fields(of, plain):
    def change(parcel):
        parcel.scans[0].temp = 2.5
        parcel.scans.insert(0, Scan(at=NOON))
        return parcel

    scan = {"at": "2026-03-01T12:00:00.000Z", "temp": 0.5}
    plain.put("a", {"tries": 1, "scans": [scan | {"by": "Ada"}, scan], "note": "old"})
    of(Parcel).update("a", change)
    scans = [scan, scan | {"temp": 2.5, "by": "Ada"}, scan]
    assert plain.get("a") == {"id": "a", "tries": 1, "scans": scans, "note": "old"}


def test_a_long_import_into_a_serial_table_is_sent_once(plain, proxy):
    plain.schema({"properties": {"id": {"type": "integer", "x-serial": True}, "n": {"type": "integer"}}}, table=True)
    with Coracle(proxy.url) as counted:
        ids = counted[plain.name].add_all([{"id": None, "n": n} if n % 2 else {"n": n} for n in range(60)])
    assert plain.get_many(ids) == [{"id": n + 1, "n": n} for n in range(60)]
    assert sum(b'"n":59' in (body or b"") for body in proxy.bodies) == 1


def test_a_live_list_keeps_its_order(plain):
    dice, expected = random.Random(1), {f"{n}": 0 for n in range(0, 1200, 2)}
    plain.add_all([{"id": id, "n": 0} for id in expected])
    lists = plain.live({"n": gte(0)})
    next(lists).clear()  # Each list is the caller's own.
    for n in range(1, 30):
        id = str(dice.randrange(12))
        if id in expected and dice.random() < 0.5:
            del expected[id]
            plain.patch(id, {"n": -1})
        else:
            expected[id] = plain.put(id, {"n": n})["n"]
        assert [(each["id"], each["n"]) for each in next(lists)] == sorted(expected.items())
    lists.close()


def test_a_lock_starts_its_threads_only_if_it_is_still_held(db, name, monkeypatch):
    def threads():
        return [each for each in threading.enumerate() if each.name == f"coracle lock {name}"]

    delayed = []
    with monkeypatch.context() as patch:
        patch.setattr(db._runtime, "call_soon", delayed.append)
        with db.lock(name):
            pass
    [start] = delayed
    start()
    assert not threads()

    with db.lock(name):
        wait_until("the lock is renewed and watched", lambda: len(threads()) == 2)


def test_a_live_list_gets_its_documents_from_its_poll(plain, proxy):
    with Coracle(proxy.url) as counted:
        lists = counted[plain.name].live({"n": gte(0)})
        next(lists)
        for n in range(2):  # The first change also starts the poll.
            plain.put("a", {"n": n})
            next(lists)
        proxy.seen.clear()
        plain.put("a", {"n": 2})
        assert next(lists) == [{"id": "a", "n": 2}]
        plain.put("a", {"n": -1})
        assert next(lists) == []
        lists.close()
    assert len(proxy.seen) == 2


@pytest.mark.parametrize("number", ["1e400", "1E-400", "2.5e+999", "0.12345678901234567890", "1e99", "2.5", "12"])
def test_a_number_keeps_its_digits_wherever_it_stands(number):
    for text in ("%s", "[%s]", "[%s,1]", '{"hash":"3e1234f","n":%s}', "[%s\n]", '{"n":%s} '):
        data = (text % number).encode()
        assert repr(values._json_parser(None)(data)) == repr(json.loads(data, parse_float=values._parse_float))


@pytest.mark.parametrize("filler", ['"text"', "0.5"])
def test_a_long_number_is_found_among_few_and_many_fractions(filler):
    for number in ("1e400", "0.12345678901234567890", "1234567.8901234", "7" * 1000, "7" * 1001, "-" + "7" * 1000):
        for count in (*range(25), 2000):
            data = f"[{f'{filler},' * count}{number}]".encode()
            expected = json.loads(data, parse_float=values._parse_float, parse_int=values._parse_int)
            assert repr(values._json_parser(None)(data)) == repr(expected)


def test_a_time_in_utc_is_spelt_as_any_other():
    dice, east = random.Random(1), timezone(timedelta(hours=2))
    for _ in range(2000):
        time = datetime(1, 1, 2, tzinfo=timezone.utc) + timedelta(milliseconds=dice.randrange(3 * 10**14))
        assert values._stringify(time) == values._stringify(time.astimezone(east))


def test_a_model_reads_single_documents_with_and_without_conversions(of, plain):
    parcels = of(Parcel)
    plain.add_all([{"id": "exact", "tries": 7}, {"id": "text", "tries": "7"}, {"id": "wrong", "tries": "many"}])
    for id in ["exact", "text", *25 * ["exact"], "text"]:
        assert parcels.get(id) == parcels.patch(id, {"scans": []}) == Parcel(id=id, tries=7)
    with pytest.raises(ValueError, match="The patch was stored"):
        parcels.patch("wrong", {"scans": []})


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_an_import_checks_each_instance(of, plain):
    parcels = of(Parcel)
    ids = parcels.add_all([Parcel(tries=1), Parcel(tries=2), Parcel(id="a", tries=3), changed(Parcel(), tries="4")])
    assert [each["tries"] for each in plain.get_many(ids)] == [1, 2, 3, 4]


def test_a_header_is_found_without_parsing_all(db):
    headers = db.request("GET", "/livez").headers
    names = ["content-TYPE", "Server", "Type", "Missing"]
    quick = [headers.get(name, "none") for name in names]
    assert headers.items() and quick == [headers.get(name, "none") for name in names]


class Counter(BaseModel):
    n: int
    start: int = 5
    share: float = 0
    note: Optional[str] = None
    price: Decimal = Decimal(1)
    scans: list[Scan] = []


def test_a_simple_patch_is_encoded_as_any_other(db, of, plain, monkeypatch):
    def outcome(collection, changes):
        try:
            patch = model_patches._encode_patch(db, collection, changes)
            return repr(patch.body), patch.dotted, patch.needs_read()
        except (TypeError, ValueError) as error:
            return repr(error)

    names = [*Counter.__annotations__, "id", "other", "a.b", 7]
    given = [1, 1.5, "1", True, None, {"0": 1}, increment(1), increment(0.5), increment(1, start=2)]
    cases = [(each, {name: value}) for each in (plain, of(Counter)) for name in names for value in given]
    quick = [outcome(*case) for case in cases]
    monkeypatch.setattr(model_patches, "_is_simple_patch", lambda *_: False)
    assert quick == [outcome(*case) for case in cases]


def test_the_collector_ends_an_abandoned_loop_quietly(monkeypatch):
    async def numbers():
        yield 1

    gc.collect()
    monkeypatch.setattr(sys, "unraisablehook", (errors := []).append)
    cycle = [calls._iterate(numbers())]
    cycle.append(cycle)
    next(cycle[0])
    del cycle
    gc.collect()
    assert not errors


@pytest.mark.parametrize("parse_float", [None, float, Decimal])
def test_a_read_of_own_writes_has_exact_checks(cluster, plain, parse_float):
    prices = [Decimal("1.50"), Decimal("0.12345678901234567890")]
    plain.add_all([{"id": f"stored{n}", "price": price} for n, price in enumerate(prices)])
    with Coracle(cluster.leader.address, parse_float=parse_float) as own, own.transaction() as tx:
        inserted = tx.insert_all(plain.name, [{"price": price} for price in prices])
        assert [len(tx.list(plain.name, {"price": price})) for price in prices] == [2, 2]
    assert repr(inserted) == repr([own[plain.name].get(each["id"]) for each in inserted])
