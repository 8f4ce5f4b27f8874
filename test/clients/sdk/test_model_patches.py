"""Goal: a patch takes both dumps of a model, and never stores a value for which the call raises the model's error."""

from dataclasses import make_dataclass
from datetime import date, time, timedelta
from decimal import Decimal
from typing import Any, Optional

import pytest
from pydantic import BaseModel, HttpUrl, ValidationError, validator
from test_model_faults import IS_NEW, db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import Coracle, CoracleError, include, set_to

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

SITE = "https://example.org/a"


class Stop(BaseModel):
    fee: Decimal = Decimal(0)
    site: Optional[HttpUrl] = None
    pauses: list[timedelta] = []


class Tour(BaseModel):
    price: Decimal = Decimal(5)
    start: time = time(9)
    site: Optional[HttpUrl] = None
    tags: set[str] = set()
    end: Stop = Stop()
    stops: list[Stop] = []


PATCHES = {
    "patch": lambda db, tours, changes: tours.patch("a", changes),
    "claim": lambda db, tours, changes: tours.claim({"id": "a"}, changes),
    "patch_all": lambda db, tours, changes: tours.patch_all({"id": "a"}, changes),
    "tx.patch": lambda db, tours, changes: db.transaction(lambda tx: tx.patch(tours, "a", changes)),
    "tx.patch_all": lambda db, tours, changes: db.transaction(lambda tx: tx.patch_all(tours, {"id": "a"}, changes)),
}


@pytest.fixture
def tours(of: Any) -> Any:
    of(Tour).schema(Tour, table=True)
    of(Tour).put("a", Tour())
    return of(Tour)


@pytest.mark.parametrize("call", PATCHES)
@pytest.mark.parametrize("mode", ["python", pytest.param("json", marks=needs_pydantic_2)])
def test_a_dump(cluster: Any, tours: Any, plain: Any, call: str, mode: str, caplog: Any) -> None:
    stop = Stop(fee="1.25", site=SITE, pauses=[90])
    new = Tour(price="7.5", start="10:30", site=SITE, tags={"x"}, end=stop, stops=[stop])
    with Coracle(cluster.leader.url) as other:  # It does not know yet that this is a table.
        changes = new.model_dump(mode=mode, exclude_unset=True) if IS_NEW else new.dict(exclude_unset=True)
        PATCHES[call](other, other.collection(tours.name, model=Tour), changes)
    tours.put("b", new)
    assert plain.get("a") == plain.get("b") | {"id": "a"} and not caplog.messages


def test_a_decimal_stays_text_outside_a_table(of: Any, plain: Any) -> None:
    of(Tour).patch("a", {"price": "7.5"}, create=True)
    assert plain.get("a")["price"] == "7.5"


@pytest.mark.parametrize("call", ["patch", "claim"])
def test_an_unreadable_value_is_refused(db: Any, tours: Any, call: str) -> None:
    wrong, before = {"site": "example.org"}, tours.read("a")
    operation = {"op": "replace", "path": "/end/site", "value": "example.org"}
    nested = [{"end": wrong}, {"end": set_to(wrong)}, {"stops": [wrong]}, {"stops": include(wrong)}]
    for changes in (wrong, [operation], *nested):
        with pytest.raises(ValidationError):
            PATCHES[call](db, tours, changes)
        assert tours.read("a") == before and tours.count() == 1


@pytest.mark.parametrize("call", ["patch_all", "tx.patch", "tx.patch_all"])
def test_the_other_calls_warn(db: Any, tours: Any, plain: Any, call: str, caplog: Any) -> None:
    PATCHES[call](db, tours, {"site": "example.org"})
    assert plain.get("a")["site"] == "example.org" and "does not fit the type of Tour.site" in caplog.text


def test_the_nodes_errors_come_first(tours: Any) -> None:
    for code, call in {
        "schema_violated": lambda: tours.patch("a", {"price": "much"}),
        "document_not_found": lambda: tours.patch("b", {"site": "example.org"}),
        "precondition_failed": lambda: tours.patch("a", {"site": "example.org"}, if_revision=1),
    }.items():
        with pytest.raises(CoracleError) as raised:
            call()
        assert raised.value.code == code


@pytest.mark.filterwarnings("ignore:Pydantic V1")
def test_a_validator_may_convert_the_value(of: Any) -> None:
    class Post(BaseModel):
        tags: list[str]
        _split = validator("tags", pre=True)(lambda cls, value: value.split())

    assert of(Post).patch("a", {"tags": "x y"}, create=True).tags == ["x", "y"]


def test_a_dataclass(of: Any, plain: Any) -> None:
    with pytest.raises(ValueError, match="does not fit Trip"):
        of(make_dataclass("Trip", [("day", date)])).patch("a", {"day": "soon"}, create=True)
    assert plain.count() == 0
