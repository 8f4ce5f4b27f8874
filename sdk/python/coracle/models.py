"""Turns dataclasses and the models of pydantic 1 and 2 into documents, and back. pydantic is never imported."""

from __future__ import annotations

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
from typing import Any, ClassVar, Literal, Protocol, Union, get_args, get_origin, get_type_hints

from .errors import Document

_UNIONS = (Union, getattr(types, "UnionType", Union))  # Python 3.9 has no `int | None`.


class _Dataclass(Protocol):
    __dataclass_fields__: ClassVar[dict[str, Any]]


class _InferredDataclass(Protocol):
    """mypy 1.0 needs this form where it infers the class from another call."""

    @property
    def __dataclass_fields__(self) -> dict[str, Any]: ...


class _PydanticModel(Protocol):
    def json(self) -> str: ...


_Storable = Union[abc.Mapping[str, Any], _Dataclass, _InferredDataclass, _PydanticModel]


def _is_model(cls: object) -> bool:
    marks = ("__dataclass_fields__", "model_validate", "parse_obj")
    return isinstance(cls, type) and any(hasattr(cls, mark) for mark in marks)


# ---- Writing


def _dump_model(value: Any) -> Any:
    """Returns a copy of the value, with dicts in place of models and lists in place of sets."""
    if isinstance(value, abc.Mapping):
        return {name: _dump_model(inner) for name, inner in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [_dump_model(inner) for inner in value]
    if not _is_model(type(value)):
        return value
    if dataclasses.is_dataclass(value):
        return {field.name: _dump_model(getattr(value, field.name)) for field in dataclasses.fields(value)}
    if hasattr(value, "model_dump"):
        dump = functools.partial(value.model_dump, by_alias=True, round_trip=True)
        return _with_own_forms(dump(mode="json"), dump())
    return _with_own_forms(json.loads(value.json(by_alias=True)), value.dict(by_alias=True))


def _with_own_forms(dumped: Any, native: Any) -> Any:
    """Returns pydantic's JSON, but leaves times and numbers to the client, so that filters and sums work on them."""
    if isinstance(dumped, dict) and isinstance(native, dict) and len(dumped) == len(native):
        return {name: _with_own_forms(dumped[name], native.get(name, at)) for name, at in zip(dumped, native.values())}
    if isinstance(dumped, list) and isinstance(native, (list, tuple, set, frozenset)) and len(dumped) == len(native):
        if isinstance(native, (list, tuple)) or all(isinstance(each, (datetime, Decimal)) for each in native):
            return [_with_own_forms(*pair) for pair in zip(dumped, native)]
    if hasattr(native, "get_secret_value") and dumped == "**********":
        raise TypeError("pydantic would store asterisks in place of a secret. Give that field a serializer.")
    is_own = isinstance(native, (Decimal, float)) or (isinstance(native, datetime) and isinstance(dumped, str))
    return native if is_own else dumped


def _merge_edits(stored: Any, before: Any, after: Any) -> Any:
    """Applies the difference between two dumps of a model to the stored value. Fields that the model lacks stay."""
    if not all(isinstance(each, dict) for each in (stored, before, after)):
        return stored if repr(before) == repr(after) else after  # With ==, True would equal 1.
    # JSON has only strings as keys.
    before, after = (dict(zip(json.loads(json.dumps(dict.fromkeys(each))), each.values())) for each in (before, after))
    merged = {name: value for name, value in stored.items() if name in after or name not in before}
    for name, value in after.items():
        merged[name] = _merge_edits(stored[name], before[name], value) if name in stored and name in before else value
    return merged


# ---- Reading


def _load_document(model: Any, document: Any) -> Any:
    """Returns the document as an instance of the model, if there are both."""
    if model is None or document is None:
        return document
    if hasattr(model, "model_validate"):
        fields, extra = model.model_fields, model.model_config.get("extra")
    elif hasattr(model, "parse_obj"):
        fields, extra = model.__fields__, model.__config__.extra
    else:
        return _load_value(model, document)
    if extra == "forbid" and all((field.alias or name) != "id" for name, field in fields.items()):
        document = {name: value for name, value in document.items() if name != "id"}
    return _load_value(model, document)


def _load_value(hint: Any, value: Any) -> Any:
    """Converts JSON to the type that a hint names. It raises a TypeError or a ValueError if the value does not fit."""
    while hasattr(hint, "__supertype__"):  # a NewType
        hint = hint.__supertype__
    cls, inner = get_origin(hint) or hint, get_args(hint)
    if cls in _UNIONS:
        return _load_union(inner, value)
    if cls is Literal:
        for allowed in inner:
            if getattr(allowed, "value", allowed) == value:
                return allowed
        raise ValueError(f"The value is none of {inner}.")
    if hasattr(cls, "model_validate"):
        return cls.model_validate(value, strict=False)  # JSON has no dates, which a strict model would demand.
    if hasattr(cls, "parse_obj"):
        return cls.parse_obj(value)
    if isinstance(value, dict) and dataclasses.is_dataclass(cls):
        return _load_dataclass(cls, value)
    if isinstance(value, dict) and inner and cls in (dict, abc.Mapping, abc.MutableMapping):
        return {_load_value(inner[0], name): _load_value(inner[1], each) for name, each in value.items()}
    if isinstance(value, list) and cls in (list, tuple, set, frozenset, abc.Sequence):
        hints = inner if cls is tuple and inner and ... not in inner else (inner[:1] or (Any,)) * len(value)
        if len(hints) != len(value):
            raise ValueError(f"The array has {len(value)} elements, but must have {len(hints)}.")
        return (list if cls is abc.Sequence else cls)(map(_load_value, hints, value))
    return _load_scalar(cls, value)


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
    if type(value) in hints:
        return value
    *others, last = (hint for hint in hints if hint is not type(None))  # noqa: E721
    for hint in others:
        with suppress(TypeError, ValueError):
            return _load_value(hint, value)
    return _load_value(last, value)


_hints_of = functools.lru_cache(maxsize=256)(get_type_hints)


def _load_dataclass(cls: Any, document: Document) -> Any:
    hints = _hints_of(cls)
    arguments: Document = {}
    others: Document = {}
    for field in dataclasses.fields(cls):
        if field.name not in document:
            continue
        value = document[field.name]
        try:
            if value is not None or field.default is not None:  # `name: str = None` allows None too.
                value = _load_value(hints[field.name], value)
        except (TypeError, ValueError) as error:
            raise ValueError(f'The field "{field.name}" does not fit {cls.__name__}: {error}') from error
        (arguments if field.init else others)[field.name] = value
    instance = cls(**arguments)
    for name, value in others.items():
        object.__setattr__(instance, name, value)  # The class may be frozen.
    return instance
