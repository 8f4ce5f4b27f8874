"""Goal: a write stores the values that it gives, even if the stored ones read the same. It loses no digits or unknown
fields by that, and is refused if a validator makes the difference."""

from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, Optional
from uuid import UUID

import pytest
from pydantic import BaseModel, Field
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401
from test_model_validators import derives

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

KEY = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
WRITES = {
    "put": lambda db, to, new: to.put("a", new),
    "tx.put": lambda db, to, new: db.transaction(lambda tx: tx.put(to, "a", new)),
    "replace": lambda db, to, new: to.add_all([new], existing="replace"),
    "merge": lambda db, to, new: to.add_all([new], existing="merge"),
}


class Part(BaseModel):
    n: int


class Limited(BaseModel):
    id: str
    key: Optional[UUID] = None
    n: int = 0
    weight: float = 0
    at: Optional[datetime] = None
    seats: set[int] = set()
    stock: dict[int, int] = {}
    parts: list[Part] = []
    left: int = Field(0, ge=0)


class Validated(Limited):
    name: str = ""
    lower = derives("name", lambda it: it["name"].lower())


@pytest.mark.parametrize("model", [Limited, Validated])
@pytest.mark.parametrize("write", WRITES)
def test_a_given_value_replaces_another_spelling(db: Any, of: Any, plain: Any, write: str, model: Any) -> None:
    for name, stored, right in [
        ("key", KEY.upper(), KEY), ("n", "5", 5), ("n", True, 1), ("weight", "0.000015", 0.000015),
        ("at", "2026-06-01T12:00:00+02:00", "2026-06-01T10:00:00.000Z"), ("seats", ["2", 2], [2]),
        ("parts", [{"n": "1", "note": "x"}, {"n": 1}], [{"n": 1, "note": "x"}, {"n": 1}]),
    ]:
        plain.put("a", {name: stored, "note": "stays"})
        WRITES[write](db, of(model), model(id="a", **{name: stored}))
        assert repr(plain.get("a")[name]) == repr(right) and plain.get("a")["note"] == "stays", name


def test_a_dict_and_a_key_get_the_written_spelling(of: Any, plain: Any) -> None:
    stored = plain.put("a", {"n": "5", "stock": {"07": "1"}})
    of(Limited).put("a", Limited(**stored))
    assert plain.get("a")["stock"] == {"7": 1}
    for stock in ({"7": 2}, {}):
        plain.put("a", stored)
        of(Limited).update("a", lambda _: Limited(id="a", stock=stock))
        assert plain.get("a")["stock"] == stock
    of(Limited).put("a", plain.put("a", {"n": "5"}))
    assert plain.get("a")["n"] == 5


@pytest.mark.parametrize("model", [Limited, Validated])
@pytest.mark.parametrize("write", WRITES)
def test_a_saved_instance_loses_no_digits(db: Any, of: Any, plain: Any, write: str, model: Any) -> None:
    for weight in (Decimal("0.12345678901234567890123"), 2**53 + 1):
        plain.put("a", {"weight": weight, "at": "2026-06-01T10:00:00.123456Z", "n": "5"})
        WRITES[write](db, of(model), of(model).get("a"))
        assert [plain.get("a")[name] for name in ("weight", "at", "n")] == [weight, "2026-06-01T10:00:00.123456Z", 5]


def test_a_merge_leaves_an_unset_field_alone(of: Any, plain: Any) -> None:
    plain.put("a", {"n": "5", "name": "Ann"})
    of(Validated).add_all([Validated(id="a", left=1)], existing="merge")
    assert [plain.get("a")[name] for name in ("n", "left")] == ["5", 1]


@pytest.mark.parametrize("write", WRITES)
def test_a_value_that_a_validator_changes_needs_a_rule(db: Any, of: Any, plain: Any, write: str) -> None:
    class User(BaseModel):
        id: str
        password: str
        hashed = derives("password", lambda user: "#hash")

    stored, user = plain.put("a", {"password": "plain"}), User(id="a", password="plain")
    with pytest.raises(ValueError, match='derived=."password".* masked=."password"'):
        WRITES[write](db, of(User), user)
    with pytest.raises(ValueError, match="is a mask"):
        WRITES[write](db, of(User, masked="password"), user)
    WRITES[write](db, of(User, masked="password"), of(User).get("a"))
    assert plain.get("a") == stored
    WRITES[write](db, of(User, derived="password"), user)
    assert plain.get("a")["password"] == "#hash"


@needs_pydantic_2
@pytest.mark.parametrize("least", [None, 0])
@pytest.mark.parametrize("write", WRITES)
def test_a_duration_becomes_a_number(db: Any, of: Any, plain: Any, write: str, least: Any) -> None:
    class Job(BaseModel, ser_json_timedelta="float"):
        id: str
        wait: timedelta
        tries: int = Field(0, ge=least)

    for as_dict in (False, True):
        stored = plain.put("a", {"wait": "PT10M"})
        WRITES[write](db, of(Job), stored if as_dict and write != "merge" else of(Job).get("a"))
        assert plain.get("a")["wait"] == 600
