"""Patches, and the changes that a merge patch cannot express."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, NamedTuple, Union

from .arguments import Number, _wrong
from .calls import _checks_options
from .errors import Document
from .models import _dump_model, _is_model
from .values import _Change, _kind_of, _stringify


class JsonPatch(list[Mapping[str, Any]]):
    """The result of json_patch(). No parsed JSON has this class, so a user's body can only name fields."""

    _coracle_kind = "json patch"


Patch = Union[Mapping[str, Any], JsonPatch]

_PLAIN_TYPES = (str, int, float, bool)  # They are much quicker to recognise than a Mapping is to rule out.
_match_path = re.compile(r"([^.\[\]]+)[.\[\]]+[^.\[\]]").match

# An operation on this name only makes its parents.
_ELEMENTS = "$elements"
_is_position = re.compile("0|[1-9][0-9]{0,18}").fullmatch

# Removes a field also where a table would store None.
_REMOVAL = _Change({"op": "remove"})


@_checks_options
def increment(value: Number = 1, *, min: Number | None = None, max: Number | None = None, start: Number = 0) -> _Change:
    """Adds to a number atomically. A missing field counts as `start`. Passing `min` or `max` is a Conflict."""
    bounds = {name: bound for name, bound in (("min", min), ("max", max)) if bound is not None}
    for name, number in {"value": value, "start": start, **bounds}.items():
        if isinstance(number, bool) or not isinstance(number, (int, float, Decimal)) or not Decimal(number).is_finite():
            raise _wrong(f"The {name} of increment()", number, "a number")
    return _Change({"op": "increment", "value": value, "from": start, **bounds})


@_checks_options
def include(value: object) -> _Change:
    """Appends the value to an array, unless it is there."""
    return _Change({"op": "include", "value": value})


@_checks_options
def exclude(value: object) -> _Change:
    """Removes the value from an array."""
    return _Change({"op": "exclude", "value": value})


@_checks_options
def set_to(value: object) -> _Change:
    """Stores exactly this value: None does not remove the field, and a dict is not merged."""
    return _Change({"op": "add", "value": value})


@_checks_options
def json_patch(operations: Sequence[Mapping[str, Any]]) -> JsonPatch:
    """Makes a patch of operations, such as [{"op": "move", "from": "/a", "path": "/b"}]. These can reach any field, so
    do not take them from a user."""
    if not isinstance(operations, (list, tuple)):
        raise _wrong("The argument of json_patch()", operations, "a list of operations")
    return JsonPatch(operations)


def _require_patch(changes: object) -> None:
    if not isinstance(changes, (dict, Mapping)) and _kind_of(changes) != "json patch":
        raise _wrong("The patch", changes, 'a dict such as {"n": increment(1)}. For operations, use json_patch([...])')


def _pointer(steps: Sequence[str]) -> str:
    return "".join(["/" + step.replace("~", "~0").replace("/", "~1") for step in steps])


class _DottedName(NamedTuple):
    """A name such as "address.city". It may be a field's name, or a path that was meant to lead into "address"."""

    parents: tuple[str, ...]
    name: str
    first_step: str

    def check(self, stored: Any) -> None:
        """A node applies this rule to merge patches, but cannot see it in their operations."""
        for parent in self.parents:
            stored = stored.get(parent) if isinstance(stored, dict) else None
        inner = stored.get(self.first_step) if isinstance(stored, dict) and self.name not in stored else None
        if isinstance(inner, (dict, list)):
            nested = "..."
            for step in reversed([*self.parents, *re.findall(r"[^.\[\]]+", self.name)]):
                nested = f'{{"{step}": {nested}}}'
            remedy = "Use a JSON patch for an element of an array." if isinstance(inner, list) else f"Write {nested}."
            raise TypeError(f'The patch would add a field "{self.name}", and not change "{self.first_step}". {remedy}')


class _EncodedPatch:
    """`body` is what to send. The caller must check the `dotted` names against the stored documents first."""

    def __init__(self, changes: object) -> None:
        self.dotted: list[_DottedName] = []
        self.body: object = list(self._operations(changes, ())) if _has_change(changes) else _as_dicts(changes)

    def _operations(self, value: Any, steps: tuple[str, ...]) -> Iterator[Document]:
        """Yields the JSON patch that has the effect of a merge patch. With "merge", the node applies the rules of a
        merge patch. At the top, only a dotted name needs them."""
        nested = {"parents": True, "merge": 0} if len(steps) > 1 or "." in "".join(steps) else {}
        if value is _REMOVAL:  # To remove a missing field is an error.
            yield {"op": "add", "path": _pointer(steps), "value": False, **nested}
        if _kind_of(value) == "change":
            yield {**value.operation, "path": _pointer(steps), **nested}
        elif type(value) is not dict and _is_model(type(value)):
            yield from self._operations(_dump_model(value), steps)
        elif isinstance(value, (dict, Mapping)):
            # An empty object needs an operation that only makes its parents.
            for field, inner in value.items() or [(_ELEMENTS, exclude(None))]:
                name = field if type(field) is str else _field_name(field)
                if path := _match_path(name):
                    self.dotted.append(_DottedName(steps, name, path[1]))
                yield from self._operations(inner, (*steps, name))
        else:
            yield {"op": "add", "path": _pointer(steps), "value": value, **nested}
            if value is None:  # To remove a missing field is an error, so it was added first.
                yield {"op": "remove", "path": _pointer(steps), **nested}


def _operations_of_merge(body: Document) -> tuple[list[Document], list[_DottedName]]:
    """Returns the JSON patch for a merge patch as it is sent, and its dotted names."""
    patch = _EncodedPatch({})
    operations = list(patch._operations(body, ())) if body else []
    return operations, patch.dotted


def _as_dicts(value: object) -> object:
    """Returns a copy of the merge patch, in which each mapping is a dict."""
    if type(value) in _PLAIN_TYPES or not isinstance(value, Mapping):
        return value
    return {field: _as_dicts(inner) for field, inner in value.items()}


def _has_change(value: object) -> bool:
    if type(value) in _PLAIN_TYPES:
        return False
    return _kind_of(value) == "change" or isinstance(value, (dict, Mapping)) and any(map(_has_change, value.values()))


def _may_remove_fields(value: object) -> bool:
    """Tells whether a merge patch has None or an instance of a model."""
    if type(value) in _PLAIN_TYPES or type(value) is _Change:
        return False
    if isinstance(value, (dict, Mapping)):
        return any(map(_may_remove_fields, value.values()))
    return value is None or _is_model(type(value))


def _field_name(field: object) -> str:
    """Returns the name that JSON gives the key, so that a patch means the same with and without a change."""
    if isinstance(field, str):
        return str.__str__(field)
    return _stringify(field) if field is None or isinstance(field, (int, float)) else str(field)
