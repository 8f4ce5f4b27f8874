"""Goal: a table of SQLModel is read with its types, and the client warns of what SQLModel drops or does not validate.
`make test-pydantic` has SQLModel; without it, the tests are skipped."""

from dataclasses import make_dataclass
from datetime import date
from decimal import Decimal
from typing import Any, Optional

import pydantic
import pytest
from test_model_faults import db, of, plain  # noqa: F401
from test_model_validators import WRITES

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


def test_a_value_that_does_not_fit_leaves_the_others_converted(of: Any, plain: Any, tables: Any, caplog: Any) -> None:
    Bill, Line = tables
    line = of(Line).add(Line())
    assert line.day == DAY and plain.get(line.id) and '"id" of a document does not fit Line' in caplog.text
    plain.put("a", {**STORED, "day": "soon"})
    bill = of(Bill).get("a")
    assert (bill.day, bill.total, bill.items) == ("soon", TOTAL, []) and '"day" of a document' in caplog.text
    assert of(Line).update(line.id, lambda old: setattr(old, "bill_id", "a") or old).bill_id == "a"
    plain.put("b", {"day": "2026-03-01"})
    assert of(Bill).get("b").day == DAY and '"total" of a document' in caplog.text


def test_a_table_within_a_model_is_warned_of(of: Any, plain: Any, tables: Any, caplog: Any) -> None:
    Bill, _ = tables
    plain.put("a", {"bills": [{"id": "a", **STORED}]})
    of(pydantic.create_model("Folder", bills=(list[Bill], ...))).get("a")
    assert "does not validate Bill within Folder" in caplog.text


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("lines", [0, 1])
def test_a_dropped_relationship_is_warned_of(
    db: Any, of: Any, plain: Any, tables: Any, write: str, lines: int, caplog: Any
) -> None:
    Bill, Line = tables
    plain.put("a", {**STORED, "total": 1})
    bill = Bill(id="a", day=DAY, total=TOTAL, items=[Line(id=1)] * lines)
    WRITES[write](db, of(Bill), bill)
    assert plain.get(bill.id) == {"id": bill.id, **STORED}
    assert caplog.text.count('relationship "items" of Bill is not stored') == len(caplog.messages) == lines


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
def test_excluded_columns(db: Any, of: Any, plain: Any, rowers: Any, write: str, caplog: Any) -> None:
    storing = db.collection(plain.name, model=rowers, store_excluded=True)
    assert "store_excluded" in str(plain.schema(rowers, table=True)["warnings"])
    assert "store_excluded" not in str(storing.schema(rowers)["warnings"])
    assert "digest" in plain.get_schema()["required"] and plain.get_schema()["properties"]["tries"]["default"] == 0
    plain.put("a", {"digest": "old", "since": "2020-01-01", "tries": 3})
    caplog.clear()
    WRITES[write](db, storing, new := rowers(id="a", digest="new", since=DAY))
    found = storing.get(new.id)
    assert (found.digest, found.since, found.tries) == ("new", DAY, 3 if write == "merge" else 0)
    assert len(caplog.messages) == (write == "merge") and "digest" not in found.model_dump()

    plain.remove_schema()
    plain.delete("b")
    WRITES[write](db, of(rowers), rowers(id="a", digest="lost"))
    assert not plain.count({"digest": "lost"}) and "store_excluded=True" in caplog.text


def test_a_cleared_relationship_is_warned_of(of: Any, plain: Any, rowers: Any, caplog: Any) -> None:
    plain.put("a", {"digest": "", "mate_id": "b"})
    of(rowers).update("a", lambda old: old.mate or old)
    assert "mate" not in caplog.text
    of(rowers).update("a", lambda old: setattr(old, "mate", None) or old)
    assert 'Set "mate_id" to None' in caplog.text
