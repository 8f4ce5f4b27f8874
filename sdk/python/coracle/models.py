"""Turns dataclasses and the models of pydantic 1 and 2 into documents. pydantic is never imported."""

from __future__ import annotations

import copy
import dataclasses
import functools
import json
import sys
import types
from collections import abc
from collections.abc import Callable
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from typing import Any, ClassVar, Protocol, Union

from .errors import _is_from_signal
from .paths import _ABSENT, _Path

_ChooseForm = Callable[[_Path, Any, Any], Any]  # It gets a time or a number as pydantic writes it, and as it is.

_SCALARS = {str, int, float, bool, type(None), Decimal, datetime, date}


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
    return isinstance(cls, type) and (
        hasattr(cls, "model_validate") or hasattr(cls, "parse_obj") or hasattr(cls, "__dataclass_fields__")
    )


# pydantic's classes are slow to deny an attribute.
_is_dataclass: Callable[[Any], bool] = functools.lru_cache(maxsize=1024)(dataclasses.is_dataclass)


@functools.lru_cache(maxsize=1024)
def _described_fields(model: Any) -> abc.Mapping[str, Any]:
    """Returns the library's own description of each field, by its name in Python."""
    if dataclasses.is_dataclass(model):
        return {field.name: field for field in dataclasses.fields(model)}
    return dict(model.model_fields if hasattr(model, "model_validate") else model.__fields__)


def _attempt(function: Callable[..., Any], *values: Any) -> Any:
    """Returns _ABSENT if the function raises. A model's code may raise anything."""
    try:
        return function(*values)
    except Exception as error:
        if _is_from_signal(error):
            raise
        return _ABSENT


def _key_text(key: Any) -> Any:
    """Returns the text that JSON has for a key of a dict. Keys of other types stay, and fail when they are written."""
    key = key.value if isinstance(key, Enum) else key
    if key is None or isinstance(key, (int, float)):
        return json.dumps(key)
    return str(key) if type(key) in (date, getattr(sys.modules.get("uuid"), "UUID", None)) else key


def _pydantic_dumps(value: Any, round_trip: bool = True) -> tuple[Any, Any]:
    """Returns pydantic's JSON, and the same with Python's values. Without `round_trip`, they have computed fields."""
    options = {"by_alias": True, "round_trip": round_trip}
    try:
        if not hasattr(value, "model_dump"):
            return json.loads(value.json(by_alias=True)), value.dict(by_alias=True)
        dumped = value.model_dump(mode="json", **options)
    except UnicodeDecodeError as error:
        raise _binary_error(type(value)) from error
    try:
        native = value.model_dump(**options)
    except TypeError:  # A set of models would become a set of dicts.
        native = _without_sets(value).model_dump(warnings=False, **options)
    model: Any = type(value)
    if _may_omit_fields(model):
        _add_omitted_fields(value, dumped, native)
    return dumped, native


def _binary_error(model: type) -> ValueError:
    advice = "Encode them as text, such as base64."
    if hasattr(model, "model_dump"):
        advice = 'Set ser_json_bytes="base64" and val_json_bytes="base64" in the model_config of their class.'
    return ValueError(f"This {model.__name__} has bytes that are not UTF-8, so nothing was written. {advice}")


@functools.lru_cache(maxsize=1024)
def _may_omit_fields(model: Any) -> bool:
    """Tells whether a field has exclude_if, at any depth."""
    parts, seen = [model.__pydantic_core_schema__], set()
    for part in parts:
        if isinstance(part, (dict, list, tuple)) and id(part) not in seen:
            seen.add(id(part))
            if isinstance(part, dict) and part.get("serialization_exclude_if"):
                return True
            parts += part.values() if isinstance(part, dict) else part
    return False


def _add_omitted_fields(value: Any, dumped: Any, native: Any) -> None:
    """exclude_if is meant for responses. In a document, the missing field would be read as its default."""
    if isinstance(dumped, list) and isinstance(native, (list, tuple)) and isinstance(value, abc.Collection):
        for parts in zip(value, dumped, native):
            _add_omitted_fields(*parts)
    elif isinstance(value, abc.Mapping) and isinstance(dumped, dict) and isinstance(native, dict):
        for parts in zip(value.values(), dumped.values(), native.values()):
            _add_omitted_fields(*parts)
    elif getattr(value, "__pydantic_root_model__", False):
        _add_omitted_fields(value.root, dumped, native)
    elif isinstance(dumped, dict) and isinstance(native, dict):
        for name, field in getattr(type(value), "__pydantic_fields__", {}).items():
            stored = field.serialization_alias or name
            if stored not in dumped and getattr(field, "exclude_if", None) and not field.exclude:
                # In a list, the value takes its owner's configuration.
                config = getattr(value, "model_config", None)
                hint = types.GenericAlias(list, field.rebuild_annotation())
                adapter = sys.modules["pydantic"].TypeAdapter(hint, config=config)
                for dump, mode in ((dumped, "json"), (native, "python")):
                    [dump[stored]] = adapter.dump_python([getattr(value, name)], mode=mode, by_alias=True)
            if stored in dumped:
                _add_omitted_fields(getattr(value, name), dumped[stored], native.get(stored))


def _without_sets(value: Any) -> Any:
    """Returns a copy with lists in place of the sets of models."""
    if isinstance(value, dict):
        return {name: _without_sets(inner) for name, inner in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map(_without_sets, value))
    if isinstance(value, (set, frozenset)) and any(_is_model(type(each)) for each in value):
        return list(map(_without_sets, value))
    if _is_model(type(value)) and hasattr(value, "__dict__"):
        value = copy.copy(value)
        vars(value).update(_without_sets(vars(value)))
    return value


def _with_own_forms(dumped: Any, native: Any, choose: _ChooseForm | None = None, path: _Path = ()) -> Any:
    """Returns pydantic's JSON, but leaves times and numbers to the client, so that filters and sums work on them."""
    if type(native) in (str, int):
        return dumped
    if isinstance(dumped, dict) and isinstance(native, dict) and len(dumped) == len(native):
        form = dict(dumped)
        for name, at in zip(dumped, native.values()):
            if type(inner := native.get(name, at)) not in (str, int):
                form[name] = _with_own_forms(dumped[name], inner, choose, (*path, name))
        return form
    if isinstance(dumped, list) and isinstance(native, (list, tuple, set, frozenset)) and len(dumped) == len(native):
        if isinstance(native, (list, tuple)) or all(isinstance(each, (datetime, Decimal)) for each in native):
            return [_with_own_forms(each, at, choose, (*path, "*")) for each, at in zip(dumped, native)]
    if dumped == "**********" and hasattr(native, "get_secret_value"):
        raise TypeError("pydantic would store asterisks in place of a secret. Give that field a serializer.")
    if isinstance(native, (Decimal, float)) or (isinstance(native, datetime) and isinstance(dumped, str)):
        return choose(path, dumped, native) if choose else native
    return dumped


def _dump_model(value: Any, dump_pydantic: Callable[[Any], Any] | None = None) -> Any:
    """Returns a copy of the value, with dicts in place of models and lists in place of sets."""
    if type(value) in _SCALARS:
        return value
    if isinstance(value, abc.Mapping):
        return {_key_text(name): _dump_model(inner, dump_pydantic) for name, inner in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [_dump_model(inner, dump_pydantic) for inner in value]
    if not _is_model(type(value)):
        return value
    if dataclasses.is_dataclass(value):
        return {each.name: _dump_model(getattr(value, each.name), dump_pydantic) for each in dataclasses.fields(value)}
    return dump_pydantic(value) if dump_pydantic else _with_own_forms(*_pydantic_dumps(value))
