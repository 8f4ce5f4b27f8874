"""Goal: a table of SQLModel is read with its types, and the client refuses what it would drop or could not validate.
`make test-pydantic` has SQLModel; without it, the tests are skipped."""

from dataclasses import make_dataclass
from datetime import date
from decimal import Decimal
from typing import Any, Optional

import pydantic
import pytest
from test_model_faults import db, of, plain  # noqa: F401
from test_model_validators import WRITES

from coracle import compute, json_schema

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

DAY, TOTAL = date(2026, 3, 1), Decimal("19.9")
STORED = {"day": "2026-03-01", "total": 19.9}


@pytest.fixture(scope="module")
def tables() -> tuple[type, type]:
    sqlmodel = pytest.importorskip("sqlmodel")

    class Line(sqlmodel.SQLModel, table=True):
        id: Optional[int] = sqlmodel.Field(default=None, primary_key=True)
        day: date = DAY
        bill_id: Optional[str] = sqlmodel.Field(default=None, foreign_key="bill.id")

    class Bill(sqlmodel.SQLModel, table=True):
        id: str = sqlmodel.Field(primary_key=True)
        day: date
        total: Decimal
        items: list[Line] = sqlmodel.Relationship()
        values: list[Line] = sqlmodel.Relationship(sa_relationship_kwargs={"viewonly": True})

    return Bill, Line


def test_a_relationship_may_be_named_like_a_method_of_dict(of: Any, plain: Any, tables: Any, caplog: Any) -> None:
    Bill, _ = tables
    plain.put("a", {**STORED, "items": [{"id": 1}]})
    plain.put("b", {"bill": {"id": "a", **STORED}})
    nested = of(make_dataclass("Holder", [("bill", Bill)])).get("b").bill
    for bill in (of(Bill).get("a"), of(Bill).update("a", lambda same: same), nested):
        assert (bill.day, bill.total, bill.items, bill.values) == (DAY, TOTAL, [], [])
    assert not caplog.messages


def test_a_value_that_does_not_fit_is_not_read(of: Any, plain: Any, tables: Any) -> None:
    Bill, Line = tables
    with pytest.raises(ValueError, match="A generated id is a string"):
        of(Line).add(Line())
    with pytest.raises(pydantic.ValidationError, match="id"):
        of(Line).get(plain.add({})["id"])
    plain.put("a", {**STORED, "day": "soon"})
    with pytest.raises(pydantic.ValidationError, match="day"):
        of(Bill).get("a")
    plain.put("b", {"day": "2026-03-01"})
    with pytest.raises(pydantic.ValidationError, match="total"):
        of(Bill).get("b")


def test_a_computed_decimal(of: Any, plain: Any, tables: Any) -> None:
    Bill, _ = tables
    plain.put("a", STORED)
    raised = compute({"if": [{"day": DAY}, {"round": [{"times": ["total", Decimal("1.07")]}, 2]}, "total"]})
    assert of(Bill).patch("a", {"total": raised}).total == Decimal("21.29")
    with pytest.raises(TypeError, match="only a node evaluates"):
        of(Bill).patch("a", {"day": raised})


def test_a_table_within_a_model_is_refused(of: Any, plain: Any, tables: Any) -> None:
    Bill, _ = tables
    plain.put("a", {"bills": [{"id": "a", **STORED}]})
    with pytest.raises(TypeError, match="does not validate Bill within Folder"):
        of(pydantic.create_model("Folder", bills=(list[Bill], ...))).get("a")


@pytest.mark.parametrize("write", WRITES)
def test_a_relationship_is_refused(db: Any, of: Any, plain: Any, tables: Any, write: str) -> None:
    Bill, Line = tables
    stored = plain.put("a", {**STORED, "total": 1})
    with pytest.raises(ValueError, match='relationship "items" of Bill cannot be stored'):
        WRITES[write](db, of(Bill), Bill(id="a", day=DAY, total=TOTAL, items=[Line(id=1)]))
    assert list(plain.list()) == [stored]
    WRITES[write](db, of(Bill), bill := Bill(id="a", day=DAY, total=TOTAL, items=[]))
    assert plain.get(bill.id) == {"id": bill.id, **STORED}


def test_add_sets_the_id_of_its_instance(db: Any, of: Any, plain: Any, tables: Any) -> None:
    _, Line = tables
    plain.schema({"properties": {"id": {"type": "integer", "x-serial": True}, "day": {}, "bill_id": {}}}, table=True)
    lines = [Line() for _ in range(4)]
    of(Line).add(lines[0])
    of(Line).add_all(lines[1:3])
    db.transaction(lambda tx: tx.insert(of(Line), lines[3]))
    assert [line.id for line in lines] == [each["id"] for each in plain.list()] == [1, 2, 3, 4]


@pytest.fixture(scope="module")
def rowers() -> Any:
    sqlmodel = pytest.importorskip("sqlmodel")

    class Rower(sqlmodel.SQLModel, table=True):
        id: str = sqlmodel.Field(primary_key=True)
        digest: str = sqlmodel.Field(exclude=True)
        since: date = sqlmodel.Field(default=DAY, exclude=True)
        tries: int = sqlmodel.Field(default=0, exclude=True)
        mate_id: Optional[str] = sqlmodel.Field(default=None, foreign_key="rower.id")
        mate: Optional["Rower"] = sqlmodel.Relationship(sa_relationship_kwargs={"remote_side": "Rower.id"})

    return Rower


@pytest.mark.parametrize("write", WRITES)
def test_excluded_columns(db: Any, of: Any, plain: Any, rowers: Any, write: str) -> None:
    storing = of(rowers)
    plain.schema(json_schema(rowers), table=True)
    assert "digest" in plain.get_schema()["required"] and plain.get_schema()["properties"]["tries"]["default"] == 0
    plain.put("a", {"digest": "old", "since": "2020-01-01", "tries": 3})
    WRITES[write](db, storing, new := rowers(id="a", digest="new", since=DAY))
    found = storing.get(new.id)
    assert (found.digest, found.since, found.tries) == ("new", DAY, 0 if write == "add" else 3)
    assert "digest" not in found.model_dump()


def test_a_relationship_must_agree_with_its_key(of: Any, plain: Any, rowers: Any) -> None:
    plain.put("a", {"digest": "", "mate_id": "b"})
    of(rowers).update("a", lambda old: old.mate or old)
    of(rowers).update("a", lambda old: setattr(old, "mate", rowers(id="b")) or old)
    for mate, advice in ((None, 'set "mate_id" to None'), (rowers(id="c"), 'set "mate_id" in its place')):
        with pytest.raises(ValueError, match=advice):
            of(rowers).update("a", lambda old: setattr(old, "mate", mate) or old)
