"""Gives the values of a dict or a patch the forms in which an instance stores them. Otherwise a read would show 5, but
filters, sorts and sums would work on the stored "5"."""

from __future__ import annotations

import functools
import json
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Union, get_origin

from .errors import Document
from .layouts import _ABSENT, _value_at
from .loading import _ARRAYS
from .models import _Path
from .places import _attempt, _list_adapter, _type_reader, _TypedPlace
from .round_trips import _ThroughJson

_JSON_TYPES = {str: "string", int: "number", float: "number", Decimal: "number", bool: "boolean"}


def _is_stored_alike(given: object, read: object, through_json: _ThroughJson) -> bool:
    """Takes a single value, and what a read makes of it. 4 may stand for the float 4.0, but 4.0 for no integer."""
    if type(given) is type(read) and given == read:
        return True
    old, new = through_json(given), through_json(read)
    if type(read) is int and type(old) is not int:
        return False
    return _JSON_TYPES.get(type(old)) == _JSON_TYPES.get(type(new)) and bool(old == new)


class _Conversion:
    """`stays_text` tells whether the text of a Decimal at a path must stay, since the schema takes no number there."""

    def __init__(self, model: Any, through_json: _ThroughJson, stays_text: Callable[[_Path], bool]) -> None:
        self._model, self._through_json, self._stays_text = model, through_json, stays_text

    def of(self, document: Document, old: Document, dump: Document) -> Document:
        """Converts the values that differ from those of `old`. `dump` is that of a read of the document."""
        converted: Document = self._converted(document, old, dump, ())
        return converted

    def _converted(self, given: Any, old: Any, dump: Any, path: _Path) -> Any:
        def child(step: Any) -> Any:
            return self._converted(given[step], _value_at(old, (step,)), _value_at(dump, (step,)), (*path, step))

        if dump is _ABSENT or path in (("id",), ("_id",)):
            return given
        if isinstance(given, dict):
            return {name: child(name) for name in given} if isinstance(dump, dict) else given
        if isinstance(given, list):
            if not isinstance(dump, list) or repr(given) in (repr(dump), repr(old)):
                return given
            is_flat = not any(isinstance(each, (dict, list)) for each in given)
            if is_flat and any(map(_has_set_type, self._places(path))):
                return self._converted_set(given, dump, path)
            return list(map(child, range(len(given)))) if len(given) == len(dump) else given

        if given is None or isinstance(dump, (dict, list)) or _is_stored_alike(given, dump, self._through_json):
            return given
        if old is not _ABSENT and _is_stored_alike(given, old, self._through_json):
            return given
        return self._converted_values([given], [dump], path)[0]

    def _converted_set(self, given: list[Any], dump: list[Any], path: _Path) -> list[Any]:
        """The dump has another order, and each element only once."""
        elements = self._converted_values(given, dump, (*path, 0))
        return list({repr(each): each for each in elements}.values())

    def _converted_values(self, given: list[Any], dumped: list[Any], path: _Path) -> list[Any]:
        """Replaces each value by the dumped one that the type alone makes of it. Any other comes from a validator or a
        serializer, and so is left to the options `derived` and `masked`."""
        def forms_by_value(reader: Callable[[Any], object]) -> dict[object, Any]:
            """The dump has a UUID or the like as text."""
            return {_attempt(reader, form) if isinstance(form, str) else form: form for form in dumped}

        values, converted = self._through_json(given), dict[int, Any]()
        for place in self._places(path):
            reader = _attempt(lambda: _type_reader(place.owner, Union[tuple(place.types())]))
            if reader is _ABSENT or (forms := _attempt(forms_by_value, reader)) is _ABSENT:
                continue
            for index, value in enumerate(values):
                read = _attempt(reader, value)
                # An option such as str_to_lower counts as a validator.
                if read is _ABSENT or (isinstance(value, str) and isinstance(read, str)):
                    continue
                if isinstance(value, str) and isinstance(read, Decimal) and self._stays_text(path):
                    continue
                if index not in converted and _attempt(forms.__contains__, read) is True:
                    self._require_strict_type(place, value, path)
                    converted[index] = forms[read]
        return [converted.get(index, each) for index, each in enumerate(given)]

    def _places(self, path: _Path) -> list[_TypedPlace]:
        """Within a union, there is a place for each member."""
        places = [_TypedPlace(self._model, self._model)]
        for step in path:
            places = [place._replace(hint=each).child(step) for place in places for each in place.types()]
        return places

    def _require_strict_type(self, place: _TypedPlace, value: object, path: _Path) -> None:
        """A read is never strict, since JSON has no dates. But a strict field must not take "5" for an integer."""
        if not hasattr(place.owner, "model_validate"):
            return
        adapter, text = _attempt(_list_adapter, place.owner, place.hint), json.dumps([value], default=float)
        if adapter is _ABSENT or _attempt(adapter.validate_json, text) is not _ABSENT:
            return
        if _attempt(functools.partial(adapter.validate_json, strict=False), text) is not _ABSENT:
            raise ValueError(
                f'The field "{".".join(map(str, path))}" of {self._model.__name__} is strict, and has got a value of '
                f"the type {type(value).__name__}, so nothing was written. Convert it to the field's type first."
            )


def _has_set_type(place: _TypedPlace) -> bool:
    hint = place.only_type()
    return _ARRAYS.get(get_origin(hint) or hint) in (set, frozenset)
