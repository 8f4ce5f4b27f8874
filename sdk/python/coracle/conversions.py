"""Gives the values of a dict or a patch the forms in which an instance stores them. Otherwise a read would show 5, but
filters, sorts and sums would work on the stored "5"."""

from __future__ import annotations

import functools
import json
import sys
from collections.abc import Callable
from datetime import timedelta
from decimal import Decimal
from typing import Any, Union, get_origin

from .errors import Document
from .layouts import _as_input, _layout_of
from .loading import _ARRAYS
from .models import _attempt, _is_model
from .paths import _ABSENT, _Path, _value_at
from .places import _TypedPlace, _place_at, _type_reader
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
            if is_flat and any(map(_has_set_type, _possible_places(self._model, path))):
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
            """The dump has a UUID or the like as text, and may have a duration as a number."""
            read = [(_attempt(reader, form), form) for form in dumped]
            return {value if isinstance(form, str) or type(value) is timedelta else form: form for value, form in read}

        values, converted = self._through_json(given), dict[int, Any]()
        for place in _possible_places(self._model, path):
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
                    converted[index] = forms[read]
        return [converted.get(index, each) for index, each in enumerate(given)]


def _require_strict_types(model: Any, document: Any, old: Any, dump: Any, *, path: _Path = ()) -> None:
    """A read is never strict, since JSON has no dates. But a strict field must not take "5" for an integer. All values
    are JSON, and `dump` is that of a read of `document`."""
    cls = _place_at(model, path).only_type()
    if not (_is_model(cls) and hasattr(cls, "__pydantic_validator__")):  # A dataclass may hold pydantic's classes.
        steps = document if isinstance(document, dict) else range(len(document)) if isinstance(document, list) else ()
        for step in steps:
            parts = [_value_at(each, (step,)) for each in (document, old, dump)]
            _require_strict_types(model, *parts, path=(*path, step))
        return

    # The write has not caused an error that the stored document has too, or that the model's own dump would have.
    excused = [*_strict_errors(cls, old), *_strict_errors(cls, dump)]
    for place, value in _strict_errors(cls, document):
        if (place, value) not in excused:
            raise ValueError(
                f'The field "{".".join(map(str, (*path, *place)))}" of {model.__name__} is strict, and has got a value '
                "of another type, so nothing was written. Convert it to the field's type first."
            )


def _strict_errors(cls: Any, value: Any) -> list[tuple[_Path, str]]:
    """Returns the place and the value of each error that pydantic finds in the JSON."""
    def validate() -> list[tuple[_Path, str]]:
        try:
            _strict_adapter(cls).validate_json(json.dumps(_as_input(_layout_of(cls), value), default=float))
        except sys.modules["pydantic"].ValidationError as error:
            return [(each["loc"], repr(each["input"])) for each in error.errors()]
        return []

    # The value may be absent, and a validator may raise anything.
    errors: list[tuple[_Path, str]] = _attempt(validate)
    return [] if errors is _ABSENT else errors


@functools.lru_cache(maxsize=1024)
def _strict_adapter(cls: Any) -> Any:
    return sys.modules["pydantic"].TypeAdapter(cls)


def _possible_places(model: Any, path: _Path) -> list[_TypedPlace]:
    """Within a union, there is a place for each member."""
    places = [_TypedPlace(model, model)]
    for step in path:
        places = [place._replace(hint=each).child(step) for place in places for each in place.types()]
    return places


def _has_set_type(place: _TypedPlace) -> bool:
    hint = place.only_type()
    return _ARRAYS.get(get_origin(hint) or hint) in (set, frozenset)
