"""Turns documents into dataclasses, and into the models of pydantic 1 and 2."""

from __future__ import annotations

import copy
import dataclasses
import functools
import json
import sys
import types
from collections import abc
from contextlib import suppress
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from typing import Any, Final, Literal, TypeVar, Union, get_args, get_origin, get_type_hints

from .errors import Document
from .layouts import _as_input, _layout_of
from .models import _dump_model, _is_model, _key_text, _pydantic_dumps, _with_own_forms
from .read_objects import _masked_models, _note_read
from .sqlmodels import _converted_column, _load_sql_table

_UNIONS = (Union, getattr(types, "UnionType", Union))  # Python 3.9 has no `int | None`.
_ARRAYS: dict[Any, type] = {
    list: list, tuple: tuple, set: set, frozenset: frozenset, abc.Sequence: list, abc.MutableSequence: list,
    abc.Collection: list, abc.Iterable: list, abc.Set: set, abc.MutableSet: set,
}


def _has_id_alias(model: type) -> bool:
    """Models that were written for MongoDB call their id "_id"."""
    layout = _layout_of(model)
    return any(field.stored == "_id" != field.name for field in layout.named("_id")) and all(
        field.stored != "id" for field in layout.own_fields
    )


@functools.lru_cache(maxsize=1024)
def _takes_stored_documents(model: Any) -> bool:
    """Tells whether it is a model of pydantic 2 that needs none of the steps of _load_adapted()."""
    if not hasattr(model, "model_validate") or model.model_config.get("extra") == "forbid":
        return False
    return _layout_of(model).takes_stored_form and not _has_id_alias(model)


def _load_document(model: Any, document: Any) -> Any:
    """Returns the document as an instance of the model, if there are both."""
    if model is None or document is None:
        return document
    instance = _validate(model, document) if _takes_stored_documents(model) else _load_adapted(model, document)
    return _note_read(instance) if model in _masked_models else instance


def _load_adapted(model: Any, document: Any) -> Any:
    if hasattr(model, "model_validate"):
        extra = model.model_config.get("extra")
    elif hasattr(model, "parse_obj"):
        extra = model.__config__.extra
    else:
        return _load_value(model, document)
    id = document.get("id")
    has_id_alias = id is not None and _has_id_alias(model)
    if extra == "forbid" and (has_id_alias or not _layout_of(model).reads("id")):
        document = {name: value for name, value in document.items() if name != "id"}
    if has_id_alias and document.get("_id") is None:
        with suppress(TypeError, ValueError):  # The field may have another type than the id.
            return _load_pydantic(model, {**document, "_id": id})
    return _load_pydantic(model, document)


def _load_patched(model: Any, document: Document) -> Any:
    """A patch that reads nothing may meet a document that was unreadable before. The model's own error would mean that
    nothing was written."""
    try:
        return _load_document(model, document)
    except (TypeError, ValueError) as error:
        raise ValueError(
            f'The patch was stored, so do not repeat it. But the model cannot read "{document["id"]}". Correct '
            f"that document with the collection without its model. The cause is: {error}"
        ) from error


def _load_pydantic(model: Any, value: Any) -> Any:
    if not hasattr(model, "model_validate"):
        return model.parse_obj(value)
    layout = _layout_of(model)
    renamed = _as_input(layout, value)
    if layout.sql_table:
        return _load_sql_table(model, renamed)
    for table in layout.deep_sql_tables:
        if name := _converted_column(table):
            raise TypeError(
                f'SQLModel does not validate {table.__name__} within {model.__name__}, so its "{name}" would have the '
                "wrong type. Nest a class without table=True."
            )
    if layout.mixes_days_and_times:  # Only from JSON does pydantic read a day as a date, and not as midnight.
        with suppress(TypeError, ValueError):
            return model.model_validate_json(json.dumps(renamed, default=str))
    if not layout.mixes_kinds_of_classes:
        return _validate(model, renamed)
    try:
        return _load_mixed_unions(model, value, renamed)
    except (TypeError, ValueError) as error:
        return _validate_as_json(model, renamed, error)


def _validate(model: Any, value: Any) -> Any:
    try:
        return model.model_validate(value, strict=False)  # JSON has no dates, which a strict model would demand.
    except (TypeError, ValueError) as error:
        return _validate_as_json(model, value, error)


def _validate_as_json(model: Any, value: Any, error: Exception) -> Any:
    """Some types are read only from JSON, such as a key that is a number. `error` is that of the first try."""
    with suppress(TypeError, ValueError):
        return model.model_validate_json(json.dumps(value))
    raise error


def _load_mixed_unions(model: Any, value: Any, renamed: Any) -> Any:
    """From a dict, newer versions of pydantic take a union's model even if another class has more of the fields. From
    JSON they do not, but they settle ties differently. So the result from JSON counts only if it loses less."""
    def lost(instance: object) -> tuple[int, int]:
        """A stored value has the client's form, or else that of its serializer."""
        dumped, native = _pydantic_dumps(instance)
        return _count_changes(known, _with_own_forms(dumped, native))[0], _count_changes(known, dumped)[0]

    layout, known = _layout_of(model), value
    if isinstance(value, dict) and layout.own_fields:  # An id that the model lacks is no reason for a second read.
        known = {name: inner for name, inner in value.items() if layout.named(name)}
    from_dict = model.model_validate(copy.deepcopy(renamed), strict=False)  # A validator may change its input.
    with suppress(TypeError, ValueError):
        if lost(from_dict)[0]:
            return min(from_dict, model.model_validate_json(json.dumps(renamed, default=str)), key=lost)
    return from_dict


def _substitute(hint: Any, generic: Any, arguments: tuple[Any, ...]) -> Any:
    """Returns the hint with the arguments of a generic class or alias in place of its type variables."""
    given = dict(zip(getattr(generic, "__parameters__", ()), arguments))
    if isinstance(hint, TypeVar):
        return given.get(hint, hint)
    if given and get_origin(hint) and getattr(hint, "__parameters__", ()):
        return hint[tuple(given.get(each, each) for each in hint.__parameters__)]
    return hint


def _resolve(hint: Any) -> Any:
    """Returns the type behind a NewType, Final, Annotated, or `type Day = date`."""
    while True:
        origin = get_origin(hint)
        if hasattr(hint, "__supertype__"):
            hint = hint.__supertype__
        elif origin is Final or hasattr(hint, "__metadata__"):
            hint = get_args(hint)[0]
        elif hasattr(origin or hint, "__value__"):
            hint = _substitute((origin or hint).__value__, origin, get_args(hint))
        else:
            return hint


def _load_value(hint: Any, value: Any) -> Any:
    """Converts JSON to the type that a hint names. It raises a TypeError or a ValueError if the value does not fit."""
    if hint is type(value) and not isinstance(value, (dict, list)):
        return value
    hint = _resolve(hint)
    cls, inner = get_origin(hint) or hint, get_args(hint)
    if cls in _UNIONS:
        return _load_union(inner, value)
    if cls is Literal:
        for allowed in inner:
            if getattr(allowed, "value", allowed) == value:
                return allowed
        raise ValueError(f"The value is none of {inner}.")
    if hasattr(cls, "model_validate") or hasattr(cls, "parse_obj"):
        return _load_pydantic(cls, value)
    if isinstance(value, dict) and dataclasses.is_dataclass(cls):
        return _load_dataclass(cls, inner, value)
    if isinstance(value, dict) and inner and cls in (dict, abc.Mapping, abc.MutableMapping):
        return {_load_key(inner[0], name): _load_value(inner[1], each) for name, each in value.items()}
    if isinstance(value, list) and cls in _ARRAYS:
        hints = inner if cls is tuple and inner and ... not in inner else (inner[:1] or (Any,)) * len(value)
        if len(hints) != len(value):
            raise ValueError(f"The array has {len(value)} elements, but must have {len(hints)}.")
        return _ARRAYS[cls](map(_load_value, hints, value))
    return _load_scalar(cls, value)


def _load_key(hint: Any, name: str) -> Any:
    """JSON has only strings as keys, so a number, a boolean or None is there as its text."""
    try:
        return _load_value(hint, name)
    except (TypeError, ValueError) as error:
        with suppress(TypeError, ValueError):
            return _load_value(hint, json.loads(name))
        raise error


def _load_scalar(cls: Any, value: Any) -> Any:
    uuid = getattr(sys.modules.get("uuid"), "UUID", None)
    if Enum in getattr(cls, "__mro__", ()):
        return cls(value)
    if isinstance(value, str) and cls in (datetime, date):
        return cls.fromisoformat(value.replace("Z", "+00:00"))  # Python reads the Z only from 3.11 on.
    if isinstance(value, str) and cls in (uuid, int):  # An id or a key is text, even if it was given as an integer.
        return cls(value)
    if type(value) in (int, float, Decimal) and cls in (float, Decimal):
        return cls(str(value))
    if type(value) in (float, Decimal) and cls is int and value == int(value):
        return int(value)
    known = (str, int, float, bool, type(None), list, tuple, set, frozenset, dict, Decimal, datetime, date, uuid)
    if (cls in known or _is_model(cls)) and not isinstance(value, cls):
        raise TypeError(f"The value is of the type {type(value).__name__}, but must be of the type {cls.__name__}.")
    return value


def _load_union(hints: tuple[Any, ...], value: Any) -> Any:
    """Takes the first type that would store the same value again, or else the first that loses the least of it."""
    hints = tuple(map(_resolve, hints))
    if type(value) in hints:
        return value
    types = [hint for hint in hints if hint is not type(None)]  # noqa: E721
    if len(types) == 1:
        return _load_value(types[0], value)
    fitting, refusal = [], None
    for hint in types:
        try:
            loaded = _load_value(hint, value)
        except (TypeError, ValueError) as error:
            refusal = error
            continue
        lost, added = 0, 1
        with suppress(TypeError, ValueError):  # A secret cannot be stored again.
            lost, added = _count_changes(value, _dump_model(loaded))
        # A TypedDict takes any value unchecked, so a class that fits comes first.
        added += sum(not isinstance(value, dict) or key not in value for key in getattr(hint, "__required_keys__", ()))
        if not lost and not added:
            return loaded
        fitting.append((lost, loaded))
    if refusal and not fitting:
        raise refusal
    return min(fitting, key=lambda each: each[0])[1]


def _count_changes(stored: Any, dumped: Any) -> tuple[int, int]:
    """Returns how many values of `stored` the dump lacks or has as another type, and how many fields it adds."""
    if isinstance(stored, dict) and isinstance(dumped, dict):
        dumped = {_key_text(name): inner for name, inner in dumped.items()}
        counts = [_count_changes(stored[name], dumped[name]) for name in stored if name in dumped]
        counts.append((len(stored.keys() - dumped.keys()), len(dumped.keys() - stored.keys())))
    elif isinstance(stored, list) and isinstance(dumped, list):
        counts = [*map(_count_changes, stored, dumped), (abs(len(stored) - len(dumped)), 0)]
    else:
        is_day = isinstance(dumped, datetime) and len(str(stored)) <= len("2026-06-01")
        is_text = isinstance(stored, str) and type(dumped) is int
        return int(is_day or is_text or (isinstance(dumped, float) and str(dumped) != str(stored))), 0
    return sum(lost for lost, _ in counts), sum(added for _, added in counts)


_hints_of = functools.lru_cache(maxsize=256)(get_type_hints)


def _load_dataclass(cls: Any, type_arguments: tuple[Any, ...], document: Document) -> Any:
    hints, described = _hints_of(cls), getattr(cls, "__pydantic_fields__", {})
    arguments: Document = {}
    others: Document = {}
    for field in dataclasses.fields(cls):
        if field.name not in document:
            continue
        value, hint = document[field.name], hints[field.name]
        try:
            if value is not None or field.default is not None:  # `name: str = None` allows None too.
                value = _load_value(_substitute(hint, cls, type_arguments) if type_arguments else hint, value)
        except (TypeError, ValueError) as error:
            raise ValueError(f'The field "{field.name}" does not fit {cls.__name__}: {error}') from error
        alias = getattr(described.get(field.name), "validation_alias", None)  # A dataclass of pydantic takes this.
        (arguments if field.init else others)[alias if field.init and isinstance(alias, str) else field.name] = value
    instance = cls(**arguments)
    for name, value in others.items():
        object.__setattr__(instance, name, value)  # The class may be frozen.
    return instance
