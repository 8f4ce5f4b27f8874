"""Finds the values that a model's validators derive, such as a total, and that a changed instance has not renewed.
Reads would show the new value, but filters and sums would have the old one."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .errors import Document, _is_from_signal, _warn_once
from .layouts import _ABSENT, _Layout, _layout_of, _value_at, _with_value
from .models import _is_model, _Path
from .round_trips import _dump_and_misreads, _Facts, _facts_of, _ThroughJson


def _with_values(document: Document, values: dict[_Path, Any]) -> Document:
    for path, value in values.items():
        document = _with_value(document, path, value)
    return document


def _derived_values(
    given: _Facts, dump: Document, document: Document, found: object, read: Callable[[Document], object],
    through_json: _ThroughJson,
) -> dict[_Path, Any]:
    """Returns the values to set in `document`, which reads as `found`. `given` and `dump` describe the program's
    instance. A value counts only if another read leaves it unchanged, so that no password is hashed twice."""
    model = type(found)
    layout = _layout_of(model)
    if "validator" not in layout.deep_traits:
        return {}
    try:
        facts = _facts_of(found, through_json)
        if facts == given or any(_is_other_class(given.get(path), each) for path, each in facts.items()):
            return {}
        fresh = _dump_and_misreads(found, through_json)[0]
        values = {
            path: _value_at(fresh, path) for path in _changed_paths(layout, through_json(dump), through_json(fresh))
            if path and path[0] not in ("id", "_id") and _value_at(document, path) is not _ABSENT
        }
        while values:
            again = _dump_and_misreads(read(_with_values(document, values)), through_json)[0]
            stable = {path: value for path, value in values.items() if _value_at(again, path) == value}
            if len(stable) == len(values):
                break
            values = stable
    except Exception as error:  # A validator may refuse its own result.
        if _is_from_signal(error):
            raise
        return {}
    if values and "unstored input" in layout.deep_traits:  # The given value may come from it, and be the right one.
        name = ".".join(map(str, next(iter(values))))
        message = '%s reads another "%s" than it stores. If the stored value is outdated, set it before the write.'
        _warn_once(message, model.__name__, name, key=model.__name__)
        return {}
    return values


def _is_other_class(given: Any, found: Any) -> bool:
    is_class = isinstance(given, type) and isinstance(found, type)
    return is_class and _is_model(found) and not issubclass(given, found)


def _changed_paths(layout: _Layout, old: Any, new: Any, path: _Path = ()) -> Iterator[_Path]:
    """Compares two dumps as JSON. It skips what changes without a validator: the order of a set, the fields of a
    subclass, and the conversion between a value and its text."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and (old.keys() == new.keys() or layout.choice_for(new).fields):
        for name in (name for name in old if name in new):
            yield from _changed_paths(layout.child(name), old[name], new[name], (*path, name))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        if sorted(map(repr, old)) != sorted(map(repr, new)):
            for index, each in enumerate(old):
                yield from _changed_paths(layout.child("*"), each, new[index], (*path, index))
    elif old is None or new is None or isinstance(old, str) == isinstance(new, str):
        yield path
