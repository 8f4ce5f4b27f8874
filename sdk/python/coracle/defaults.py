"""Decides which defaults of a model become the defaults of a table, and warns of fields that a table cannot store.

A table gets only constant defaults, in the form in which the client stores them. A field with any other default is
required, and the model fills it."""

from __future__ import annotations

import dataclasses
import re
import sys
import time
from collections.abc import Iterator
from datetime import datetime, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple, get_origin

from .errors import Document, _is_from_signal
from .layouts import _ABSENT
from .models import _is_model, _pydantic_dumps, _with_own_forms
from .sqlmodels import _is_filled_by_sql
from .timestamps import _field_hint_parts, _timestamp_event
from .values import _through_json

_DAY_SECONDS = 24 * 3600
_NEAR_CLOCK_SECONDS = 400 * _DAY_SECONDS  # A default may be an expiry in a year.
_find_date_or_time = re.compile(r"^\d{4}-\d\d-\d\d|^\d\d[./]\d\d[./]\d\d$|(?<![\w:])\d\d:\d\d:\d\d(?!:)").search
_is_time_with_zone = re.compile(r"\d{4}-\d\d-\d\d.\d\d:\d\d.*(Z|[-+]\d\d:?\d\d)").fullmatch
_TIME_ADVICE = "For a timestamp, use CreatedAt or UpdatedAt, or else default_factory=lambda: datetime.now(UTC)."


class _DeclaredField(NamedTuple):
    owner: Any  # the model or dataclass that has the field
    name: str  # in Python
    stored: str
    default: Any  # or _ABSENT
    factory: Any  # or None
    is_excluded: bool


class _TableRules:
    def __init__(self, model: object) -> None:
        self._model = model
        self.warnings: list[str] = []

    def apply(self, field: _DeclaredField, holder: Document) -> None:
        """Changes `holder`, the schema of the field's object, which lacks the defaults that pydantic would write."""
        schema = holder["properties"][field.stored]
        required = holder.setdefault("required", [])
        if field.is_excluded:  # The client never stores it.
            holder["required"] = [name for name in required if name != field.stored]
            return
        if field.owner is self._model and field.stored == "id":  # A table never gives the id a default.
            return

        if event := _timestamp_event(field.owner, field.name):
            # Optional[CreatedAt] would have one nullable pair within another.
            schema["anyOf"] = [{"type": "string", "format": "date-time"}, {"type": "null"}]
            schema["x-timestamp"] = event
        is_timestamp = "x-timestamp" in schema
        for problem in _problems_of_field(field, is_timestamp):
            self._warn(field, problem)

        if field.default is _ABSENT and field.factory is None:
            return
        default = _ABSENT if is_timestamp else self._constant_default(field, schema)
        if default is not _ABSENT:
            schema["default"] = default
        elif field.stored not in required:
            required.append(field.stored)

    def _constant_default(self, field: _DeclaredField, schema: Document) -> Any:
        """Returns the default as it is stored, or _ABSENT."""
        if field.factory is not None:
            if not _is_safe_to_call(field.factory):
                return _ABSENT
            first, second = _stored_result(field, field.factory), _stored_result(field, field.factory)
            return first if first == second and not _holds_clock_value(first) else _ABSENT

        form = _stored_result(field, lambda: field.default)
        is_listed = isinstance(field.default, Enum) or "enum" in schema or "const" in schema
        if form is _ABSENT:
            self._warn(field, "has a default that cannot be written as JSON by itself, so the field is required.")
        elif not is_listed and _holds_clock_value(form):
            problem = "has a default that may come from the clock, so the field is required. Use a default_factory."
            self._warn(field, f"{problem} {_TIME_ADVICE}")
            return _ABSENT
        return form

    def _warn(self, field: _DeclaredField, problem: str) -> None:
        sentence = f"{field.owner.__name__}.{field.name} {problem}"
        if sentence not in self.warnings:  # pydantic may describe a class several times.
            self.warnings.append(sentence)


# ---- Constant defaults


def _is_safe_to_call(factory: Any, callers: tuple[Any, ...] = ()) -> bool:
    """Any other factory may have effects, such as taking an invoice's number. A model calls its own factories."""
    if (get_origin(factory) or factory) in (list, dict, set):
        return True
    if not _is_model(factory) or factory in callers:
        return False
    if dataclasses.is_dataclass(factory):  # A default in a dataclass may be a Field() of pydantic.
        fields = [each for field in dataclasses.fields(factory) for each in (field, field.default)]
    else:
        described = factory.model_fields if hasattr(factory, "model_validate") else factory.__fields__
        fields = [*described.values(), *factory.__private_attributes__.values()]
    inner = [getattr(field, "default_factory", None) for field in fields]
    return all(_is_safe_to_call(each, (*callers, factory)) for each in inner if callable(each))


def _stored_result(field: _DeclaredField, make_value: Any) -> Any:
    """Returns the JSON that the client stores if the field has the function's result, or _ABSENT if that fails."""
    try:
        value = make_value()
        if hasattr(field.owner, "parse_obj"):
            instance = _instance_with_only(field.owner, field.name, value)
        else:  # Only pydantic 2 has no model for a dataclass.
            instance = sys.modules["pydantic"].RootModel({field.stored: value})
        dumped, native = (each[field.stored] for each in _pydantic_dumps(instance))
        return _with_sorted_sets(_through_json("javascript", _with_own_forms(dumped, native)), native)
    except Exception as error:  # A validator or a serializer may raise anything.
        if _is_from_signal(error):
            raise
        return _ABSENT


def _instance_with_only(model: Any, name: str, value: object) -> object:
    """Its dump uses the model's serializers. model_construct() would call the factories of the other fields."""
    state: Document = {"__dict__": {name: value}}
    if hasattr(model, "model_validate"):
        state.update(__pydantic_fields_set__={name}, __pydantic_extra__={}, __pydantic_private__=None)
    else:
        state.update(__fields_set__={name})
    instance = object.__new__(model)
    for attribute, each in state.items():
        object.__setattr__(instance, attribute, each)
    return instance


def _with_sorted_sets(form: Any, native: Any) -> Any:
    """A set has another order in each process, but the schema must stay the same."""
    if isinstance(form, list) and isinstance(native, (set, frozenset)):
        return sorted(form, key=repr)
    if isinstance(form, list) and isinstance(native, (list, tuple)) and len(form) == len(native):
        return list(map(_with_sorted_sets, form, native))
    if isinstance(form, dict) and isinstance(native, dict) and len(form) == len(native):
        return dict(zip(form, map(_with_sorted_sets, form.values(), native.values())))
    return form


def _holds_clock_value(form: object) -> bool:
    """Python computes a default such as time.time() once, so only its value can tell where it came from."""
    if isinstance(form, dict):
        return _holds_clock_value([*form, *form.values()])
    if isinstance(form, list):
        return any(map(_holds_clock_value, form))
    if isinstance(form, str):
        numbers = [Decimal(digits) for digits in re.findall("[0-9]+", form)]
        return bool(_find_date_or_time(form)) or _holds_clock_value(numbers)
    if isinstance(form, (int, float, Decimal)):
        return _is_near_clock(Decimal(form))
    return False


def _is_near_clock(number: Decimal) -> bool:
    """The number may be Unix time in any unit down to nanoseconds, or this year as in 2026 and 20260301."""
    now = int(time.time())
    if any(abs(number / 1000**power - now) < _NEAR_CLOCK_SECONDS for power in range(4)):
        return True
    years = "|".join(str(time.gmtime(now + shift).tm_year) for shift in (-_DAY_SECONDS, _DAY_SECONDS))  # in any zone
    return bool(re.fullmatch(f"({years})([01][0-9]([0-9][0-9])*)?", str(number)))


# ---- Warnings


def _problems_of_field(field: _DeclaredField, is_timestamp: bool) -> Iterator[str]:
    """Yields the ends of sentences that begin with the field's name."""
    classes = [part for part in _field_hint_parts(field.owner, field.name) if isinstance(part, type)]
    classes = [cls for cls in classes if cls is not type(None)]  # noqa: E721
    if classes == [datetime]:
        if _gives_time_without_zone(field.factory):
            yield f"gets a time without a zone, which a table refuses. {_TIME_ADVICE}"
        form = _stored_result(field, lambda: datetime.now(timezone.utc))
        if form is not _ABSENT and not _is_time_with_zone(str(form)):
            yield "has a serializer whose result is no time with a zone, which a table refuses. Remove the serializer."
    if classes == [Decimal] and isinstance(_stored_result(field, lambda: Decimal("1.5")), str):
        yield 'has a serializer that writes text, but a table needs a number. Give the serializer when_used="json".'
    for secret in (cls for cls in classes if cls.__name__ == "SecretStr"):
        if _stored_result(field, lambda: secret("example")) is _ABSENT:
            yield "is a secret, which pydantic would store as asterisks. Give the field a serializer."
    if not is_timestamp and _is_filled_by_sql(field.owner, field.name):
        yield "is set by SQL, which Coracle does not run. Give the field a default, or the type CreatedAt or UpdatedAt."


def _gives_time_without_zone(factory: Any) -> bool:
    """The factory must not be called. So this recognises the usual functions by the names in their code."""
    if factory in (datetime.now, datetime.utcnow, datetime.today):
        return True
    code = getattr(factory, "__code__", None)
    if code is None or code.co_argcount or code.co_freevars:  # A variable may hold a zone.
        return False
    names = set(code.co_names)
    if ("tzinfo",) in code.co_consts:  # No name of a zone follows in replace(tzinfo=None).
        return bool(code.co_names[-1:] == ("replace",))
    reads_clock = not names.isdisjoint({"datetime", "dt"}) and not names.isdisjoint({"now", "utcnow", "today"})
    return reads_clock and names <= {"datetime", "dt", "now", "utcnow", "today", "timedelta", "replace"}
