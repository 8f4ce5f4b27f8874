"""Reads a model back before it is written, and chooses a form that gives the same values.

A model may change or omit values on purpose. So a value is wrong only if it differs both from the given one, and from
the one that pydantic reads from its own JSON."""

from __future__ import annotations

import dataclasses
import functools
import json
from collections import deque
from collections.abc import Callable, Hashable, Mapping
from contextlib import suppress
from datetime import datetime
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple, NoReturn

from .errors import _is_from_signal
from .layouts import _Layout, _as_input, _layout_of
from .loading import _load_pydantic, _load_value
from .models import (
    _described_fields, _dump_model, _is_dataclass, _is_model, _key_text, _pydantic_dumps, _with_own_forms,
)
from .paths import _ABSENT, _Path
from .sqlmodels import _excluded_columns, _load_columns

_Facts = dict[_Path, Any]  # Each value within an instance, in a form that can be compared. It is empty after an error.
_ThroughJson = Callable[[Any], Any]  # It writes a value as the client does, and parses the text.


def _fields_of(instance: Any) -> dict[str, Any]:
    """Returns the values that an instance of a model is meant to store."""
    cls: Any = type(instance)
    described, excluded = _described_fields(cls), _excluded_fields(cls)
    if _is_dataclass(cls):
        values = {name: getattr(instance, name, None) for name in described}
    elif hasattr(instance, "model_dump"):
        values = {name: value for name, value in vars(instance).items() if name in described}
        for name, value in (instance.model_extra or {}).items():
            if not _layout_of(cls).named(name):  # Otherwise it is only a copy of a field.
                values[name] = value
    else:
        values = vars(instance)
    return {name: value for name, value in values.items() if name not in excluded} if excluded else values


@functools.lru_cache(maxsize=1024)
def _excluded_fields(model: Any) -> list[str]:
    fields = getattr(model, "__pydantic_fields__", {}) if _is_dataclass(model) else _described_fields(model)
    infos = {name: getattr(field, "field_info", field) for name, field in fields.items()}  # Only pydantic 1 nests them.
    return [name for name, info in infos.items() if getattr(info, "exclude", None) is True]


def _facts_of(instance: object, through_json: _ThroughJson, as_text: bool = False) -> _Facts:
    """Times and numbers count as equal if the client stores them alike. `as_text` makes a UUID or the like equal to
    its text, and a member of an Enum to its value."""
    facts: _Facts = {}

    def add(path: _Path, value: Any) -> None:
        inner: Any = ()
        value = value.value if as_text and isinstance(value, Enum) else value
        if value is None or type(value) in (str, int):
            facts[path] = value
        elif isinstance(value, (bool, Enum)):
            facts[path] = type(value), value
        elif isinstance(value, (float, Decimal)):
            facts[path] = Decimal(str(value))
        elif isinstance(value, datetime):
            facts[path] = through_json(value)
        elif isinstance(value, (set, frozenset)):
            facts[path] = frozenset(frozenset(_facts_of(each, through_json, as_text).items()) for each in value)
        elif isinstance(value, (list, tuple, deque)):
            facts[path], inner = list, enumerate(value)
        elif isinstance(value, Mapping):
            facts[path], inner = dict, ((_key_text(key) if as_text else key, each) for key, each in value.items())
        elif _is_model(type(value)):
            facts[path], inner = type(value), _fields_of(value).items()
        elif as_text:
            facts[path] = str(value)
        else:
            facts[path] = value if isinstance(value, Hashable) else repr(value)  # An array of numpy has no plain ==.
        for step, each in inner:
            add((*path, step), each)

    add((), instance)
    return facts


class _Judge:
    """Tells which values of an instance read back wrong. `reference` reads it in a way that is known to be right."""

    def __init__(
        self, instance: object, through_json: _ThroughJson, reference: Callable[[], object], as_text: bool = False
    ) -> None:
        self._through_json, self._reference, self._as_text = through_json, reference, as_text
        self.given = self.facts(lambda: instance)

    def facts(self, read: Callable[[], object]) -> _Facts:
        try:
            return _facts_of(read(), self._through_json, self._as_text)
        except Exception as error:  # A validator may raise anything, and an instance may contain itself.
            if _is_from_signal(error):
                raise
            return {}

    def wrong_paths(self, read: Callable[[], object]) -> list[_Path]:
        # A value that differs between the two references is random or the present time, so nothing can be said of it.
        first, found, last = self.facts(self._reference), self.facts(read), self.facts(self._reference)
        if not first or not found:
            return [()] if first else []
        wrong = []
        for path in {**first, **found}:
            expected = first.get(path, _ABSENT)
            if expected == last.get(path, _ABSENT):
                if found.get(path, _ABSENT) not in (expected, self.given.get(path, _ABSENT)):
                    wrong.append(path)
        return wrong


class _Misread(NamedTuple):
    """A value that would read back wrong. The path begins at `model`, which may be nested in a dataclass."""

    model: type
    path: _Path
    advice: str


def _raise_misread(misread: _Misread) -> NoReturn:
    model, path, advice = misread
    field = ".".join("*" if isinstance(step, int) else str(step) for step in path)
    what = f'The field "{field}" of {model.__name__}' if path else f"This {model.__name__}"
    raise ValueError(f"{what} would not be read back as it is, so nothing was written. {advice}")


def _checked_dump(instance: Any, through_json: _ThroughJson, is_read: bool = False) -> Any:
    """`is_read` means that the collection's model will read the instance back. Otherwise a dict may be all it needs."""
    form, misreads = _dump_and_misreads(instance, through_json, is_read)
    if misreads and is_read:
        _raise_misread(misreads[0])
    return form


def _dump_and_misreads(
    instance: Any, through_json: _ThroughJson, checks: bool = False, is_document: bool = False
) -> tuple[Any, list[_Misread]]:
    """Like _dump_model(), but chooses the forms that read back best. Validators may be slow or have effects, so without
    `checks` it reads only the models that have a choice of forms. A whole document of SQLModel has its excluded columns
    too."""
    misreads: list[_Misread] = []

    def dump_pydantic(value: Any) -> Any:
        form, wrong = _best_form(value, through_json, checks, is_document and value is instance)
        advice = (
            "Check its aliases, unions and validators: they get a time in UTC and to milliseconds, a Decimal as a "
            "number, and a UUID as text. In a union, give similar classes a field with a Literal of its own, and put a "
            "model before a dict, with union_mode='left_to_right'."
        )
        misreads.extend(_Misread(type(value), path, advice) for path in wrong)
        return form

    form, model = _dump_model(instance, dump_pydantic), type(instance)
    if checks and dataclasses.is_dataclass(instance) and _has_nested_model(_layout_of(model)):
        # Other differences come from __post_init__(), or from a value that has another type than its hint.
        judge = _Judge(instance, through_json, lambda: instance)
        for path, found in judge.facts(lambda: _load_value(model, through_json(form))).items():
            given: Any = judge.given.get(path)
            if _is_model(found) and _is_model(given) and found is not given:
                advice = "Name both classes in a union, and give each a field with a Literal of its own."
                misreads.append(_Misread(model, path, f"{given.__name__} would become {found.__name__}. {advice}"))
    return form, misreads


def _has_nested_model(layout: _Layout) -> bool:
    return any(field.layout.deep_fields for field in layout.own_fields)


def _form_matters(layout: _Layout, written: Any, value: Any) -> bool:
    """Tells whether a model may read a time or a number differently in the client's form than as pydantic writes it."""
    if layout.deep_traits.isdisjoint(("raw validator", "union")):
        # pydantic 1 writes a Decimal as a float.
        return _is_serialized(written, value) and not (isinstance(value, Decimal) and written == float(value))
    has_offset = isinstance(value, datetime) and bool(value.utcoffset())
    return has_offset or _is_serialized(written, value) or _with_fraction(value) is not value


def _is_serialized(written: Any, value: Any) -> bool:
    return not (_is_iso_text(written, value) or written == str(value) or written == value)


def _best_form(instance: Any, through_json: _ThroughJson, checks: bool, is_document: bool) -> tuple[Any, list[_Path]]:
    """Returns the form in which to store a model of pydantic, and the paths that still read back wrong. A time or a
    number that is only rounded does not count, and neither does a value that is read as its text."""
    model: Any = type(instance)
    layout = _layout_of(model)
    if layout.sql_table:
        _load_columns(instance)
    dumped, native = _pydantic_dumps(instance)
    if layout.sql_table and is_document:
        for dump, columns in zip((dumped, native), _excluded_columns(instance)):
            dump.update(columns)

    def own_form(_: _Path, written: Any, value: Any) -> Any:
        nonlocal checks
        checks = checks or _form_matters(layout, written, value)
        return value

    own = _with_own_forms(dumped, native, own_form)
    if not checks:
        return own, []

    def read_json(form: object) -> object:
        if not hasattr(model, "model_validate"):
            return model.parse_obj(json.loads(json.dumps(form)))
        return model.model_validate_json(json.dumps(_as_input(layout, form)))

    def read_own_json() -> object:
        if layout.has_renamed and hasattr(model, "model_validate"):  # No renaming helps two fields that share a name.
            with suppress(Exception):
                if _facts_of(model.model_validate_json(instance.model_dump_json()), through_json) == judge.given:
                    return instance
        return read_json(dumped)

    read = functools.partial(_load_pydantic, model)

    def wrong_paths(judge: _Judge, form: object) -> list[_Path]:
        return judge.wrong_paths(lambda: read(through_json(form)))

    def rounded(_: _Path, written: Any, value: Any) -> Any:
        if _is_iso_text(written, value) and value.utcoffset() is not None:
            return value.isoformat(timespec="milliseconds")  # It keeps its offset, since another hour counts.
        return str(through_json(value)) if isinstance(value, Decimal) and written == str(value) else written

    try:
        stored = through_json(own)
    except (TypeError, ValueError):  # The caller meets the same error, unless the value is a change within a patch.
        return own, []
    judge = _Judge(instance, through_json, read_own_json)
    if (found := judge.facts(lambda: read(stored))) == judge.given:
        return own, []
    if not (wrong := wrong_paths(judge, own)):  # pydantic itself may take another member of a union.
        return own, [path for path, cls in found.items() if _is_other_class(judge.given.get(path), cls)]
    if (form := _form_with_serializers(layout, dumped, native, functools.partial(wrong_paths, judge))) is not _ABSENT:
        return form, []

    if not found:  # update() may keep the wrong values as they are stored, but the others must be readable.
        serialized = _with_own_forms(dumped, native, lambda _, text, it: text if _is_serialized(text, it) else it)
        if judge.facts(lambda: read(through_json(serialized))):
            return serialized, wrong_paths(judge, serialized)

    read_rounded = functools.partial(read_json, _with_own_forms(dumped, native, rounded))
    lenient = _Judge(instance, through_json, read_rounded, as_text=True)
    # A document does not tell a model from a dict with the same fields, whatever the form.
    dicts = [path for path in wrong if found.get(path) is dict and _is_model(judge.given.get(path))]
    if all(any(path[:len(each)] == each for each in dicts) for path in wrong):
        return own, dicts
    if not lenient.facts(read_rounded) or judge.wrong_paths(lambda: read_json(dumped)):
        return own, wrong
    if not wrong_paths(lenient, own):
        return own, []
    form = _form_with_serializers(layout, dumped, native, functools.partial(wrong_paths, lenient))
    return (own, wrong) if form is _ABSENT else (form, [])


def _is_other_class(given: Any, found: Any) -> bool:
    """pydantic reads a subclass as its declared base on purpose, and a generic class with its arguments."""
    return _is_model(given) and _is_model(found) and not (issubclass(given, found) or issubclass(found, given))


def _form_with_serializers(layout: _Layout, dumped: Any, native: Any, wrong_paths: Callable[[Any], object]) -> Any:
    """Returns _ABSENT if no form reads back right."""
    # Let the serializers have their way, and then give as many fields as possible the client's form, for filters.
    ways: dict[_Path, Callable[[Any], Any] | None] = {}

    def choose(path: _Path, written: Any, value: Any) -> Any:
        path = _without_keys(layout, path)
        if _is_serialized(written, value):
            ways.setdefault(path, None)
        way = ways.get(path, _with_fraction)
        paths[path] = None
        return way(value) if way else written

    paths: dict[_Path, None] = {}
    build = functools.partial(_with_own_forms, dumped, native, choose)
    build()  # This finds the fields that have a serializer, so that all values of each get the same form.
    if wrong_paths(build()):
        return _ABSENT
    for path in paths:
        for ways[path] in (lambda value: value, _with_fraction, None):
            if not ways[path] or not wrong_paths(build()):
                break
    return build()


def _without_keys(layout: _Layout, path: _Path) -> _Path:
    """All values of a dict get the same form."""
    return (path[0] if layout.named(path[0]) else "*", *_without_keys(layout.child(path[0]), path[1:])) if path else ()


def _is_iso_text(text: object, value: object) -> bool:
    return isinstance(value, datetime) and str(text).replace("Z", "+00:00") == value.isoformat()


def _with_fraction(value: Any) -> Any:
    """A validator may take an integer for cents. As 20.0, the price keeps the unit of its neighbour 19.99."""
    return Decimal(f"{value:f}.0") if isinstance(value, Decimal) and "." not in f"{value:f}" else value
