"""Goal: the shortcuts of shapes.py change no result.

Each call runs with two models that have the same fields. One has its own model_dump(), and so takes the general way."""

import copy
import random
from datetime import datetime, timedelta, timezone
from typing import Any, Callable, Optional

import pytest
from pydantic import BaseModel
from test_model_faults import db, needs_pydantic_2  # noqa: F401

from coracle import shapes

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

pytestmark = [needs_pydantic_2, pytest.mark.filterwarnings("ignore::UserWarning")]

NOON = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)
STORED_NOON = "2026-03-01T12:00:00.000Z"
ODD_JSON = [None, True, 1, 2.0, 2.5, 2**70, "7", "text", "2026-03-01T14:00:00+02:00", "2026-03-01", [], [None], {}]
ODD_VALUES = [*ODD_JSON, NOON.astimezone(timezone(timedelta(hours=2))), NOON.replace(tzinfo=None), (1,), NOON.date()]


class Scan(BaseModel):
    at: datetime
    temp: float = 0.5


class Quick(BaseModel):
    id: Optional[str] = None
    tries: int = 0
    fragile: bool = False
    note: Optional[str] = "none"
    last: Optional[Scan] = None
    scans: list[Scan] = []
    grid: list[list[Optional[int]]] = []


class General(Quick):
    def model_dump(self, **options: Any) -> Any:
        return super().model_dump(**options)


def document(dice: random.Random) -> dict[str, Any]:
    def scan() -> dict[str, Any]:
        return {"at": STORED_NOON, "temp": dice.choice([1.5, 2.5])}

    return {
        "id": "a", "tries": dice.randrange(2), "fragile": dice.random() < 0.5, "note": dice.choice([None, "x"]),
        "last": dice.choice([None, scan()]), "scans": [scan() for _ in range(dice.randrange(3))], "grid": [[1, None]],
    }


def spoil(dice: random.Random, objects: list[dict[str, Any]], values: list[Any]) -> None:
    """Half of the time, one of the objects loses a field, or gets an odd or unknown one."""
    fields = dice.choice(objects)
    name, chance = dice.choice([name for name in fields if name != "id"]), dice.random()
    if chance < 0.1:
        del fields[name]
    elif chance < 0.5:
        fields["unknown" if chance < 0.2 else name] = copy.deepcopy(dice.choice(values))


def outcome(collection: Any, plain: Any, seed: int) -> object:
    dice, model = random.Random(seed), collection._model
    stored, given = document(dice), document(dice)
    spoil(dice, [stored, *stored["scans"], stored["last"] or stored], ODD_JSON)
    plain.put("a", stored)
    instance = model(**{name: value for name, value in given.items() if name == "id" or dice.random() < 0.8})
    spoil(dice, [vars(each) for each in (instance, *instance.scans)], ODD_VALUES)

    calls: list[Callable[[], Any]] = [
        lambda: vars(collection.put("a", instance)),
        lambda: vars(collection.update("a", lambda _: instance)),
        lambda: vars(collection.update("a", lambda old: old.model_copy(update={"tries": 9}))),
        lambda: collection.add_all([instance], existing="merge"),
        lambda: collection.add_all([instance], existing="merge", by="id"),
        lambda: [(vars(each), sorted(each.model_fields_set)) for each in collection.list(sort="tries")],
    ]
    try:
        result = repr(calls[seed % len(calls)]())
    except (AttributeError, TypeError, ValueError) as error:
        result = type(error).__name__
    return result, repr(plain.get("a"))


def test_the_shortcuts_give_what_the_general_way_gives(db: Any, name: str) -> None:
    assert shapes._shape_of_model(Quick) and shapes._page_reader(Quick) and not shapes._shape_of_model(General)
    quick, general = (db.collection(name, model=model) for model in (Quick, General))
    for seed in range(600):
        assert outcome(quick, db[name], seed) == outcome(general, db[name], seed), seed


def test_a_recursive_model_has_no_shape() -> None:
    class Tree(BaseModel):
        children: list["Tree"] = []

    assert shapes._shape_of_model(Tree) is None
