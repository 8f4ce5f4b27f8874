"""The ids 1, 2, 3 of a serial table. The node numbers a single new document itself. An import and a transaction must
know their ids before they are sent, so they reserve numbers."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from .arguments import _query
from .cluster import _Cluster
from .errors import _ignoring
from .field_rules import _FieldRules
from .ids import _is_integer_id
from .keywords import _field_keywords
from .layouts import _layout_of
from .matches import _collection_path
from .timestamps import _field_hint_parts

_SERIAL_ID_MAX = 2**53 - 1
_PROVISIONAL_ID = 1  # A new instance is checked with this id, before it has its number.


def _is_serial_id(id: str) -> bool:
    return bool(_is_integer_id(id)) and 0 < int(id) <= _SERIAL_ID_MAX


async def _reserve_ids(db: _Cluster, collection: str, count: int, given: Iterable[object] = ()) -> int | None:
    """Returns the first of `count` new numbers above the `given` ids, or None if the collection is no serial table."""
    after = max((int(id) for id in map(str, given) if _is_serial_id(id)), default=0)
    path = f"{_collection_path(collection)}/ids/next{_query(count=count, after=after)}"
    with _ignoring("not_serial"):
        reply = await db._request("POST", path)
        db._schema_kinds.note_tables([collection])
        db._schema_kinds.serial.add(collection)
        return int(reply.body["first"])
    db._schema_kinds.serial.discard(collection)
    return None


@dataclass(eq=False)
class _Insert:
    collection: str
    lacks_id: bool
    ended: Any  # This event is set once the insert is among the writes, or has failed.
    has_asked: bool = False
    number: int | None = None  # It stays None if the collection has no serial ids.


async def _reserve_for(db: _Cluster, insert: _Insert, waiting: list[_Insert], given: Iterable[object]) -> None:
    """Numbers the insert, and those that wait behind it. It stops at one with its own id, since later numbers must lie
    above that."""
    later = (each for each in waiting[waiting.index(insert):] if each.collection == insert.collection)
    inserts = list(itertools.takewhile(lambda each: each.lacks_id and not each.has_asked, later))
    first = await _reserve_ids(db, insert.collection, len(inserts), given)
    for position, each in enumerate(inserts):
        each.has_asked, each.number = True, first and first + position


def _lacks_id(document: object) -> bool:
    if isinstance(document, (dict, Mapping)):
        return document.get("id") is None
    name = _id_field(type(document))
    return name is None or getattr(document, name, None) is None


def _id_field(model: Any) -> str | None:
    fields = _layout_of(model).named("id") or _layout_of(model).named("_id")
    return fields[0].name if fields else None


@functools.lru_cache(maxsize=1024)
def _id_type(model: Any) -> str | None:
    """Returns "serial" for the type Serial, and "integer" for another id that takes no text."""
    name = _id_field(model)
    if name is None or name not in getattr(model, "model_fields", [name]):  # It may be computed.
        return None
    if "x-serial" in _field_keywords(model, name):
        return "serial"
    classes = [part for part in _field_hint_parts(model, name) if isinstance(part, type)]
    return "integer" if any(issubclass(cls, int) for cls in classes) and str not in classes else None


async def _provisional_id(db: _Cluster, collection: str, rules: _FieldRules, document: object) -> int | None:
    """Returns a number if the document will get one, and if that matters to the collection's model."""
    id_type = _id_type(rules.model)
    if not (id_type or rules.derived) or not _lacks_id(document):
        return None
    if not db._schema_kinds.knows({collection}):
        await db._schema_kinds.load(db, {collection})
    if collection in db._schema_kinds.serial:
        return _PROVISIONAL_ID
    # That answer may be outdated. So the leader is asked before the model refuses a generated string.
    if id_type and await _reserve_ids(db, collection, 0) is not None:
        return _PROVISIONAL_ID
    _refuse_undeclared_serial(collection, rules.model)
    return None


def _refuse_undeclared_serial(collection: str, model: Any) -> None:
    if _id_type(model) == "serial":
        raise ValueError(
            f'{model.__name__} has a Serial id, but "{collection}" is no table with serial ids. Nothing was written. '
            f"Declare it with schema({model.__name__}, table=True)."
        )
