"""Decides which defaults of a model become the defaults of a table, and warns of values that a table will refuse.

A table gets only constant defaults, in the form in which the client stores them. A field with any other default is
required, and the model fills it. If such a field takes None, a table would fill it with null, so it is refused."""

from __future__ import annotations

import dataclasses
import re
import sys
from collections.abc import Iterator
from datetime import datetime, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple, get_origin

from .errors import Document, _is_from_signal
from .keywords import _field_keywords
from .layouts import _layout_of
from .loading import _has_id_alias
from .models import _attempt, _is_model, _pydantic_dumps, _with_own_forms
from .paths import _ABSENT
from .sqlmodels import _excluded_columns, _is_filled_by_sql, _is_sql_table
from .timestamps import _field_hint_parts, _timestamp_event
from .values import _through_json

# A default in these ranges may come from the clock. They are fixed, so that a model gives the same table in every year.
_CLOCK_SECONDS = range(1_767_225_600, 4_102_444_800)  # from 2026 to 2099
_is_clock_stamp = re.compile("20(2[6-9]|[3-9][0-9])([01][0-9]([0-9][0-9])*)?").fullmatch  # as in 2026 and 20260301
_find_date_or_time = re.compile(r"^\d{4}-\d\d-\d\d|^\d\d[./]\d\d[./]\d\d$|(?<![\w:])\d\d:\d\d:\d\d(?!:)").search
_is_time_with_zone = re.compile(r"\d{4}-\d\d-\d\d.\d\d:\d\d.*(Z|[-+]\d\d:?\d\d)").fullmatch
_is_whole_minute = re.compile(r"\d\d:\d\d:00(Z|[-+]\d\d:\d\d)?").fullmatch
_UUID_PATTERN = "^[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}$"
_find_random_uuid = re.compile(r"[0-9a-f]{8}-?[0-9a-f]{4}-?[1467][0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}").search
_CONSTANT_ADVICE = 'To declare a constant, add json_schema_extra={"default": ...} to its Field().'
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
        self._refusals: list[str] = []
        self._filled_by_code: dict[str, None] = {}  # an ordered set of fields

    def refusals(self) -> list[str]:
        """A validator may give a missing field another value than its default. The table would hide that for good."""
        if not self._filled_by_code:
            return self._refusals
        return [
            *self._refusals,
            f"A before-validator or __init__() may fill {', '.join(self._filled_by_code)} in another way than a table "
            "would. Declare the table from a base class without that code, in which the fields that it fills are "
            f"required. {_CONSTANT_ADVICE}",
        ]

    def apply(self, field: _DeclaredField, holder: Document) -> None:
        """Changes `holder`, the schema of the field's object, which lacks the defaults that pydantic would write."""
        schema = holder["properties"][field.stored]
        required = holder.setdefault("required", [])
        if field.is_excluded and not (_is_sql_table(self._model) and field.owner is self._model):
            holder["required"] = [name for name in required if name != field.stored]
            return
        schema.update(_field_keywords(field.owner, field.name))
        if field.owner is self._model and self._apply_to_id(field, schema):
            return

        if event := _timestamp_event(field.owner, field.name):
            # Optional[CreatedAt] would have one nullable pair within another.
            schema["anyOf"] = [{"type": "string", "format": "date-time"}, {"type": "null"}]
            schema["x-timestamp"] = event
        is_timestamp = "x-timestamp" in schema
        # A check that only warns must not fail the call, whatever the program's code raises.
        if (problems := _attempt(lambda: list(_problems_of_field(field, schema)))) is not _ABSENT:
            for problem in problems:
                self._warn(field, problem)

        if not is_timestamp and "default" not in schema and _is_filled_by_sql(field.owner, field.name):
            self._refuse(field, f"is set by SQL, which Coracle does not run. {_advice_for_sql(field)}")

        # A table fills a missing field with its default, or with null. refusals() explains the danger.
        is_filled = field.default is not _ABSENT or field.factory is not None or _names_null(schema)
        is_behind_validator = field.name in _layout_of(self._model).names_behind_raw_validators
        if is_filled and is_behind_validator and not is_timestamp and "default" not in schema:
            self._filled_by_code[f"{field.owner.__name__}.{field.name}"] = None
            return

        # A default in the schema comes from json_schema_extra.
        if "default" in schema or (field.default is _ABSENT and field.factory is None):
            if "default" not in schema and _names_null(schema) and (source := self._other_source(field)):
                self._refuse(field, f"would get null in the table, which would hide {source}. Remove Optional.")
            return

        default = _ABSENT if is_timestamp else self._constant_default(field, schema)
        if default is not _ABSENT and (source := self._other_source(field)):
            if default is None:  # The field stays missing, which filters take for null.
                return
            self._warn(field, f"gets no default in the table, which would hide {source}. {_CONSTANT_ADVICE}")
            default = _ABSENT
        if default is not _ABSENT:
            schema["default"] = default
        elif _names_null(schema) and not is_timestamp:
            problem = "is Optional, and the table cannot take its default, so documents would lack it or get null."
            self._refuse(field, f"{problem} To require it, remove Optional. {_CONSTANT_ADVICE}")
        elif field.stored not in required:
            required.append(field.stored)

    def _apply_to_id(self, field: _DeclaredField, schema: Document) -> bool:
        """Returns whether the field shows the document's id, which never gets a default."""
        if field.stored == "_id" and _has_id_alias(field.owner) and field.default is not _ABSENT:
            return True
        if field.stored != "id":
            return False
        if schema.get("x-serial"):
            _forbid_null(schema)
        if _find_random_uuid(str(field.default)):
            self._warn(field, "has one UUID as the default of all instances. Write Field(default_factory=uuid4).")
        for option in schema.get("anyOf", [schema]):
            if field.factory is not None and option.get("format", "").startswith("uuid"):
                # Each instance has its id. The format only warns of generated ids, whereas the pattern refuses them.
                del option["format"]
                option["pattern"] = _UUID_PATTERN
        return True

    def _other_source(self, field: _DeclaredField) -> str | None:
        """Describes what the model reads if a document lacks the field, unless that is the default."""
        for layout in _layout_of(field.owner).choices:
            stored = {"id", *(each.stored for each in layout.fields)}
            for name in (path[0] for each in layout.named(field.stored) for path in each.inputs):
                # A table refuses any other name.
                if name != field.stored and (layout.extra == "allow" or name in stored):
                    return f'a value under its other name "{name}"'
        return None

    def _constant_default(self, field: _DeclaredField, schema: Document) -> Any:
        """Returns the default as it is stored, or _ABSENT."""
        if field.factory is not None:
            if not _is_safe_to_call(field.factory):
                return _ABSENT
            first, second = _stored_result(field, field.factory), _stored_result(field, field.factory)
            is_constant = first == second and not _holds_clock_value(first) and not _find_random_uuid(str(first))
            return first if is_constant else _ABSENT

        form = _stored_result(field, lambda: field.default)
        is_listed = isinstance(field.default, Enum) or "enum" in schema or "const" in schema
        # As text, a whole minute may come from strftime().
        is_time_as_text = isinstance(field.default, str) and _is_whole_minute(field.default)
        if form is _ABSENT:
            self._warn(field, "has a default that cannot be written as JSON by itself, so the table omits it.")
        elif not is_listed and _find_random_uuid(str(form)):
            problem = "has a default with a random UUID, which all instances share, so the table omits it."
            self._warn(field, f"{problem} Use a default_factory, such as uuid4. {_CONSTANT_ADVICE}")
        elif not is_listed and (is_time_as_text or _holds_clock_value(form)):
            problem = "has a default that may come from the clock, so the table omits it."
            self._warn(field, f"{problem} {_CONSTANT_ADVICE} {_TIME_ADVICE}")
        else:
            return form
        return _ABSENT

    def _warn(self, field: _DeclaredField, problem: str) -> None:
        _note_problem(self.warnings, field, problem)

    def _refuse(self, field: _DeclaredField, problem: str) -> None:
        _note_problem(self._refusals, field, problem)


def _note_problem(sentences: list[str], field: _DeclaredField, problem: str) -> None:
    sentence = f"{field.owner.__name__}.{field.name} {problem}"
    if sentence not in sentences:  # pydantic may describe a class several times.
        sentences.append(sentence)


def _advice_for_sql(field: _DeclaredField) -> str:
    if field.owner.__mapper__.columns[field.name].primary_key:
        return 'A table numbers only "id", so rename the field to that, or make it required.'
    return "Give the field a default, or the type CreatedAt or UpdatedAt. DefaultNow is SQL's DEFAULT now()."


def _names_null(schema: Document) -> bool:
    is_null = schema.get("type") == "null" or None in schema.get("enum", ())
    return is_null or any(map(_names_null, schema.get("anyOf", ())))


def _forbid_null(schema: Document) -> None:
    others = [option for option in schema.get("anyOf", ()) if option != {"type": "null"}]
    if len(others) == 1:
        del schema["anyOf"]
        schema.update(others[0])
    elif others:
        schema["anyOf"] = others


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
        dumps = _excluded_columns(instance) if field.is_excluded else _pydantic_dumps(instance)
        dumped, native = (each[field.stored] for each in dumps)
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
    if isinstance(form, str) and not _is_whole_minute(form):
        numbers = [Decimal(digits) for digits in re.findall("[0-9]+", form)]
        return bool(_find_date_or_time(form)) or _holds_clock_value(numbers)
    if isinstance(form, (int, float, Decimal)):
        return _may_be_clock(Decimal(form))
    return False


def _may_be_clock(number: Decimal) -> bool:
    """The number may be a year, a date in digits, or Unix time in any unit down to nanoseconds. A limit is more likely
    if it is next to a power of two, or has at most three leading digits."""
    if not number.is_finite() or not 0 < number < _CLOCK_SECONDS.stop * 1000**3:
        return False
    whole = int(number)
    if whole == number and (whole & (whole - 1) == 0 or whole & (whole + 1) == 0):
        return False
    is_round = whole == number and len(str(whole).rstrip("0")) <= 3
    is_unix_time = not is_round and any(whole // 1000**power in _CLOCK_SECONDS for power in range(4))
    return is_unix_time or bool(_is_clock_stamp(str(number)))


# ---- Warnings


def _problems_of_field(field: _DeclaredField, schema: Document) -> Iterator[str]:
    """Yields the ends of sentences that begin with the field's name. Each foretells that the table refuses a write."""
    parts = _field_hint_parts(field.owner, field.name)
    if schema and any(type(part).__name__ == "SkipJsonSchema" for part in parts):
        yield "has a type in SkipJsonSchema, whose values a table refuses. Remove SkipJsonSchema."
    classes = [part for part in parts if isinstance(part, type) and part is not type(None)]  # noqa: E721
    if classes == [datetime]:
        if field.factory in (datetime.now, datetime.utcnow, datetime.today):
            yield f"gets a time without a zone, which a table refuses. {_TIME_ADVICE}"
        form = _stored_result(field, lambda: datetime.now(timezone.utc))
        if form is not _ABSENT and not _is_time_with_zone(str(form)):
            yield "has a serializer whose result is no time with a zone, which a table refuses. Remove the serializer."
    if classes == [Decimal] and isinstance(_stored_result(field, lambda: Decimal("1.5")), str):
        yield 'has a serializer that writes text, but a table needs a number. Give the serializer when_used="json".'
    for secret in (cls for cls in classes if cls.__name__ == "SecretStr"):
        if _stored_result(field, lambda: secret("example")) is _ABSENT:
            yield "is a secret, which pydantic would store as asterisks. Give the field a serializer."
