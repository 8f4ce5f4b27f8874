"""Instances of which a read has returned only some fields. The others are unset: reading one raises, and so does
storing the instance.

Such an instance gets a subclass of its model, since a dataclass shows its class's default for a missing attribute. The
subclass also stays with each copy."""

from __future__ import annotations

import copy
import dataclasses
import functools
import types
from abc import ABCMeta
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple, SupportsIndex

from .errors import _warn_once

_NO_DEFAULT = object()
_PYDANTIC_SLOTS = ("__pydantic_fields_set__", "__pydantic_extra__", "__pydantic_private__", "__fields_set__")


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
        return self is other or bool(_with_defaults(self) == _with_defaults(other))

    def __hash__(self) -> int:
        return hash(_with_defaults(self))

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
    else:
        name = "model_dump" if hasattr(model, "model_dump") else "dict"
        namespace[name] = _dump_with_warning(getattr(model, name))
    if "_sa_class_manager" in vars(model):  # SQLAlchemy does not look for it in a base.
        namespace["_sa_class_manager"] = vars(model)["_sa_class_manager"]
    metaclass: Any = type("PartialClass", (type(model),), {"mro": mro})
    # The model's own metaclass would build another model, and SQLModel's another table.
    plain: Any = ABCMeta if isinstance(model, ABCMeta) else type
    subclass: type = plain.__new__(metaclass, model.__name__, (model,), namespace)
    return subclass


def _dump_with_warning(dump: Callable[..., Any]) -> Callable[..., Any]:
    """A dump is right for a response, so it must not raise. But no write can tell it from another dict."""
    @functools.wraps(dump)
    def warn_and_dump(self: Any, *arguments: Any, **options: Any) -> Any:
        if options.get("include") is None:  # Otherwise the program knows that it gets only some fields.
            _warn_of_dump(self, bool(options.get("exclude_unset")))
        return dump(self, *arguments, **options)

    return warn_and_dump


def _warn_of_dump(instance: object, is_for_patch: bool) -> None:
    model = type(instance).__name__
    for each, is_in_array in _partial_instances(instance):
        missing = [name for name in _missing_of(each) if each is not instance or name != '"id"']
        if missing and is_in_array:
            message = (
                "A dump of %s has an array whose elements were read without %s. Even a patch replaces a whole array, "
                "so read all of it before you store it."
            )
            _warn_once(message, model, missing[0], key=model)
        elif missing and not is_for_patch:
            message = (
                "A dump of %s lacks %s, which was not read. Storing it as a document would lose that value. "
                "Use update(), or patch() with exclude_unset=True."
            )
            _warn_once(message, model, missing[0], key=model)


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


def _bare_copy(instance: object, model: type, values: dict[str, Any]) -> Any:
    """Returns an instance of the model with these fields. Neither its validators nor SQLAlchemy see it."""
    bare: Any = object.__new__(model)
    for name in _PYDANTIC_SLOTS:
        if isinstance(getattr(model, name, None), types.MemberDescriptorType) and hasattr(instance, name):
            object.__setattr__(bare, name, copy.copy(getattr(instance, name)))
    if dataclasses.is_dataclass(model):
        _set_dataclass_state(bare, getattr(instance, "__dict__", {}) | values)
    else:
        vars(bare).update(values)
    return bare


def _default_of(field: Any) -> Any:
    """Takes a field of a dataclass, or of either pydantic."""
    if field.default_factory not in (None, dataclasses.MISSING):
        return _NO_DEFAULT if getattr(field, "default_factory_takes_validated_data", False) else field.default_factory()
    is_required = field.is_required() if hasattr(field, "is_required") else field.default is dataclasses.MISSING
    return _NO_DEFAULT if is_required else field.default


def _with_defaults(value: Any) -> Any:
    """Returns what a partly read instance is compared as. So it equals one that was built from the same fields."""
    unread = getattr(type(value), "_coracle_unread", None)
    if not unread:
        return value
    cls, described = type(value), _described_fields(value)
    if "_coracle_defaults" not in vars(cls):  # A factory may give another value each time, but a hash must stay.
        type.__setattr__(cls, "_coracle_defaults", {name: _default_of(described[name]) for name in unread.fields})
    values = cls._coracle_defaults | _set_values(value)
    return _bare_copy(value, unread.model, {name: values[name] for name in described if name in values})


def _give_default_id(document: Any) -> None:
    """A write cannot lose an id, which only says where the document goes. So it does not need the stored one."""
    if hasattr(type(document), "_coracle_unread") and _missing_of(document) == ['"id"']:
        if (id := _default_of(_described_fields(document)["id"])) is _NO_DEFAULT:
            return
        if dataclasses.is_dataclass(document):
            object.__setattr__(document, "id", id)
        else:
            vars(document)["id"] = id


def _unset_fields(instance: object, fields: Iterable[str], parts: Iterable[str]) -> None:
    unread = _Unread(type(instance), tuple(fields), tuple(parts))
    for name in unread.fields:
        if name in getattr(instance, "__dict__", ()):
            del vars(instance)[name]  # `del` would be a change for SQLAlchemy, and a frozen class refuses it.
        elif _is_set(instance, name):
            object.__delattr__(instance, name)
    object.__setattr__(instance, "__class__", _partial_class(unread))


def _missing_of(instance: Any) -> list[str]:
    """Describes what a partly read instance still lacks."""
    unread = type(instance)._coracle_unread
    return [*(f'"{name}"' for name in unread.fields if not _is_set(instance, name)), *unread.parts]


def _require_whole(value: Any) -> None:
    """Raises if the value is or contains a partly read instance. An instance whose unread fields have all been assigned
    gets its model as its class again."""
    instances = [each for each, _ in _partial_instances(value)]
    for each in instances:
        if missing := _missing_of(each):
            raise TypeError(
                f"This {type(each).__name__} was read without {missing[0]}, so it cannot be stored. "
                "Nothing was written. Use patch() or update(), or read all its fields."
            )
    for each in instances:
        object.__setattr__(each, "__class__", type(each)._coracle_unread.model)


def _partial_instances(value: Any) -> Iterator[tuple[Any, bool]]:
    """Yields each partly read instance within the value, and whether an array holds it."""
    if not _partial_class.cache_info().currsize:  # Most programs need no search.
        return
    found, seen = [(value, False)], set()
    for each, is_in_array in found:
        if type(each) in (str, int, float) or id(each) in seen:
            continue
        seen.add(id(each))
        if hasattr(type(each), "_coracle_unread"):
            yield each, is_in_array
        if isinstance(each, Mapping):
            found += [(inner, is_in_array) for inner in each.values()]
        elif isinstance(each, (list, tuple, set, frozenset, deque)):
            found += [(inner, True) for inner in each]
        elif hasattr(type(each), "__dataclass_fields__"):
            found += [(inner, is_in_array) for inner in _set_values(each).values()]
        elif hasattr(type(each), "model_validate") or hasattr(type(each), "parse_obj"):
            found += [(inner, is_in_array) for inner in _stored_values(each)]


def _stored_values(instance: Any) -> list[Any]:
    """Takes a model of pydantic. Its excluded fields are not stored, and neither are the relationships of SQLModel."""
    unstored = set(getattr(instance, "__sqlmodel_relationships__", ()))
    for name, field in _described_fields(instance).items():
        if getattr(getattr(field, "field_info", field), "exclude", None) is True:
            unstored.add(name)
    values = vars(instance) | (getattr(instance, "__pydantic_extra__", None) or {})
    return [value for name, value in values.items() if name not in unstored]
