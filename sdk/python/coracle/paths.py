"""The values within a document, by their paths. No function here changes its argument."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from .errors import Document

_Path = tuple[Any, ...]  # The keys and indexes that lead to a value.

_ABSENT: Any = object()


def _value_at(value: Any, path: _Path) -> Any:
    for step in path:
        if isinstance(value, list) and isinstance(step, int) and -len(value) <= step < len(value):
            value = value[step]
        else:
            value = value.get(step, _ABSENT) if isinstance(value, dict) else _ABSENT
    return value


def _with_value(holder: Any, path: _Path, value: object) -> Any:
    """Returns a copy that has the value at the path. It creates the objects and arrays on the way."""
    if not path:
        return value
    step, inner = path[0], _with_value(_value_at(holder, path[:1]), path[1:], value)
    if isinstance(step, str):
        return {**(holder if isinstance(holder, dict) else {}), step: inner}
    elements = list(holder) if isinstance(holder, list) else []
    elements += [None] * (max(step + 1, -step) - len(elements))
    elements[step] = inner
    return elements


def _with_values(document: Document, values: dict[_Path, Any]) -> Document:
    for path, value in values.items():
        document = _with_value(document, path, value)
    return document


def _without_values(document: Document, paths: Iterable[_Path]) -> Document:
    """Returns a copy that lacks these fields of objects."""
    for path in paths:
        if isinstance(holder := _value_at(document, path[:-1]), dict):
            document = _with_value(document, path[:-1], {name: holder[name] for name in holder if name != path[-1]})
    return document


def _with_missing_fields(given: Any, complete: Any) -> Any:
    if isinstance(given, list) and isinstance(complete, list) and len(given) == len(complete):
        return list(map(_with_missing_fields, given, complete))
    if not (isinstance(given, dict) and isinstance(complete, dict) and complete):
        return given
    return {**complete, **{name: _with_missing_fields(value, complete.get(name)) for name, value in given.items()}}


def _all_parts(value: Any, path: _Path = ()) -> Iterator[tuple[_Path, Any]]:
    """Yields the value, and then all values within it."""
    yield path, value
    if isinstance(value, (dict, list)):
        for step, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _all_parts(inner, (*path, step))


def _leaves(value: Any) -> Iterator[tuple[_Path, Any]]:
    return ((at, part) for at, part in _all_parts(value) if not (part and isinstance(part, (dict, list))))


def _is_within(path: _Path, outer: _Path) -> bool:
    return path[:len(outer)] == outer
