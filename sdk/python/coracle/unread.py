"""Instances of which a read has returned only some fields. The others are unset: reading one raises, and so does
storing the instance.

Such an instance gets a subclass of its model, since a dataclass shows its class's default for a missing attribute. The
subclass also stays with each copy."""

from __future__ import annotations

import dataclasses
import functools
import types
from abc import ABCMeta
from collections import deque
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple, SupportsIndex


class _UnreadField(TypeError):
    """It is no AttributeError, for which pydantic's from_attributes would take a default again."""


class _Unread(NamedTuple):
    """What the instances of one subclass lack."""

    model: type
    fields: tuple[str, ...]
    parts: tuple[str, ...]  # Each names something else that is missing, such as some keys of a dict.


class _PartialInstance:
    __slots__ = ()
    _coracle_unread: _Unread

    def __init_subclass__(cls) -> None:
        """Hides the model's own hook, which may register each subclass, or need arguments."""

    def __getattribute__(self, name: str) -> Any:
        unread = type(self)._coracle_unread
        if name in unread.fields and not _is_set(self, name):
            raise _UnreadField(
                f'"{name}" of this {unread.model.__name__} was not read. Add it to the fields of the read or its join.'
            )
        return super().__getattribute__(name)

    # The model's own forms of these methods may read all fields.

    def __repr__(self) -> str:
        try:
            return super().__repr__()
        except _UnreadField:
            described = _described_fields(self)
            shown = [name for name in _set_values(self) if getattr(described[name], "repr", True)]
            return f"{type(self).__name__}({', '.join(f'{name}={getattr(self, name)!r}' for name in shown)})"

    def __eq__(self, other: object) -> bool:
        try:
            return super().__eq__(other)
        except _UnreadField:
            return type(other) is type(self) and _set_values(other) == _set_values(self)

    def __hash__(self) -> int:
        try:
            return super().__hash__()
        except _UnreadField:
            described = _described_fields(self)
            compared = [name for name in _set_values(self) if getattr(described[name], "compare", True)]
            return hash(tuple(getattr(self, name) for name in compared))

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        """pickle cannot find the subclass by its name."""
        unread = type(self)._coracle_unread
        if dataclasses.is_dataclass(self):
            return _new_partial, (unread,), getattr(self, "__dict__", {}) | _set_values(self)
        return _new_partial, (unread,), getattr(self, "__getstate__")()


def _new_partial(unread: _Unread) -> object:
    return object.__new__(_partial_class(unread))


def _set_dataclass_state(instance: object, values: dict[str, Any]) -> None:
    for name, value in values.items():
        object.__setattr__(instance, name, value)  # The class may be frozen, or have slots.


@functools.lru_cache(maxsize=1024)
def _partial_class(unread: _Unread) -> type:
    """Only a subclass with a single base can replace the class of an existing instance. So _PartialInstance is no base,
    but is put into the order in which methods are found."""
    def mro(cls: type) -> list[type]:
        return [cls, _PartialInstance, *model.__mro__]

    model = unread.model
    namespace: dict[str, Any] = {
        "__slots__": (), "__module__": model.__module__, "__qualname__": model.__qualname__, "_coracle_unread": unread,
    }
    if getattr(model, "__hash__") is None:
        namespace["__hash__"] = None
    if dataclasses.is_dataclass(model):
        namespace["__setstate__"] = _set_dataclass_state
    if "_sa_class_manager" in vars(model):  # SQLAlchemy does not look for it in a base.
        namespace["_sa_class_manager"] = vars(model)["_sa_class_manager"]
    metaclass: Any = type("PartialClass", (type(model),), {"mro": mro})
    # The model's own metaclass would build another model, and SQLModel's another table.
    plain: Any = ABCMeta if isinstance(model, ABCMeta) else type
    subclass: type = plain.__new__(metaclass, model.__name__, (model,), namespace)
    return subclass


def _described_fields(instance: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(instance):
        return {field.name: field for field in dataclasses.fields(instance)}
    cls = type(instance)
    return dict(cls.model_fields if hasattr(cls, "model_validate") else cls.__fields__)


def _is_set(instance: object, name: str) -> bool:
    """A default in the class does not count."""
    slot = getattr(type(instance), name, None)
    if not isinstance(slot, types.MemberDescriptorType):
        return name in vars(instance)
    try:
        slot.__get__(instance)
    except AttributeError:
        return False
    return True


def _set_values(instance: object) -> dict[str, Any]:
    return {name: getattr(instance, name) for name in _described_fields(instance) if _is_set(instance, name)}


def _unset_fields(instance: object, fields: Iterable[str], parts: Iterable[str]) -> None:
    unread = _Unread(type(instance), tuple(fields), tuple(parts))
    for name in unread.fields:
        if name in getattr(instance, "__dict__", ()):
            del vars(instance)[name]  # `del` would be a change for SQLAlchemy, and a frozen class refuses it.
        elif _is_set(instance, name):
            object.__delattr__(instance, name)
    object.__setattr__(instance, "__class__", _partial_class(unread))


def _require_whole(value: Any) -> None:
    """Raises if the value is or contains a partly read instance. An instance whose unread fields have all been assigned
    gets its model as its class again."""
    if not _partial_class.cache_info().currsize:  # Most programs need no search.
        return
    found, seen = [value], set()
    for each in found:
        if type(each) in (str, int, float) or id(each) in seen:
            continue
        seen.add(id(each))
        if unread := getattr(type(each), "_coracle_unread", None):
            if missing := [*(f'"{name}"' for name in unread.fields if not _is_set(each, name)), *unread.parts]:
                raise TypeError(
                    f"This {unread.model.__name__} was read without {missing[0]}, so it cannot be stored. "
                    "Nothing was written. Use patch() or update(), or read all its fields."
                )
            object.__setattr__(each, "__class__", unread.model)
        if isinstance(each, Mapping):
            found += each.values()
        elif isinstance(each, (list, tuple, set, frozenset, deque)):
            found += each
        elif hasattr(type(each), "__dataclass_fields__"):
            found += _set_values(each).values()
        elif hasattr(type(each), "model_validate") or hasattr(type(each), "parse_obj"):
            found += _stored_values(each)


def _stored_values(instance: Any) -> list[Any]:
    """Takes a model of pydantic. Its excluded fields are not stored, and neither are the relationships of SQLModel."""
    unstored = set(getattr(instance, "__sqlmodel_relationships__", ()))
    for name, field in _described_fields(instance).items():
        if getattr(getattr(field, "field_info", field), "exclude", None) is True:
            unstored.add(name)
    values = vars(instance) | (getattr(instance, "__pydantic_extra__", None) or {})
    return [value for name, value in values.items() if name not in unstored]
