"""Goal: the shortcuts that make the Python client cheap change no result."""

import random
import threading
from datetime import datetime, timezone
from typing import Optional

import pytest
from client import wait_until
from pydantic import BaseModel
from test_model_faults import changed, db, of, plain  # noqa: F401

from coracle import Coracle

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
    lists = plain.live({"n": {"gte": 0}})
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
