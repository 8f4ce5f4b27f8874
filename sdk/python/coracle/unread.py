"""Instances of which a read has returned only some fields. The others are unset: reading one raises, and so does
storing the instance.

Such an instance gets a subclass of its model, since a dataclass shows its class's default for a missing attribute. The
subclass also stays with each copy, and with the result of dataclasses.replace()."""

from __future__ import annotations

import copy
import dataclasses
import functools
import sys
import types
from abc import ABCMeta
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import date, datetime
from decimal import Decimal
from typing import Any, NamedTuple, SupportsIndex

from .errors import _is_from_signal, _warn_once

_NO_DEFAULT = object()
_PYDANTIC_SLOTS = ("__pydantic_fields_set__", "__pydantic_extra__", "__pydantic_private__", "__fields_set__")
_IMMUTABLE = frozenset((str, int, float, bool, type(None), bytes, Decimal, date, datetime))

# dataclasses.replace() passes each InitVar of an instance to its class. This one tells the class which instance it is.
_ORIGINAL = "_coracle_original"
_ORIGINAL_FIELD = vars(
    dataclasses.make_dataclass("Original", [(_ORIGINAL, dataclasses.InitVar, dataclasses.field(default=None))])
)["__dataclass_fields__"][_ORIGINAL]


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
        if name == "__dataclass_fields__":
            return _InstanceFields(self, super().__getattribute__(name))
        return super().__getattribute__(name)

    @property
    def _coracle_original(self) -> object:
        return self

    # The model's own forms of these methods may read all fields.

    def __repr__(self) -> str:
        try:
            return super().__repr__()
        except _UnreadField:
            described = _described_fields(self._coracle_unread.model)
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


class _InstanceFields(Mapping[str, Any], dict[str, Any]):  # type: ignore[misc]
    """The __dataclass_fields__ of a partly read instance. A program sees all fields, also through fields(), since it
    may want to assign the unread ones. Only dumps and replace() skip those:

    - asdict(), astuple() and replace() take the fields from values().
    - Serializers that are not written in Python, such as orjson, use the entries of the dict itself."""

    def __init__(self, instance: Any, declared: dict[str, Any]) -> None:
        unset = _unset_names(instance)
        self._instance, self._declared = instance, declared
        self._read = {name: field for name, field in declared.items() if name not in unset}
        super().__init__(self._read)  # type: ignore[call-arg]

    def __getitem__(self, name: str) -> Any:
        return self._declared[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._declared)

    def __len__(self) -> int:
        return len(self._declared)

    def values(self) -> Any:
        """Only the callers tell a dump and a replace() from a program's own question."""
        caller = sys._getframe(1)
        if caller.f_globals is not vars(dataclasses):
            return self._declared.values()
        if caller.f_code is not dataclasses.fields.__code__:
            return [*self._read.values(), _ORIGINAL_FIELD]

        is_for_dump = caller.f_back is not None and caller.f_back.f_globals is vars(dataclasses)
        if not is_for_dump:
            return self._declared.values()
        _warn_of_fields(self._instance)
        return self._read.values()


def _replaced(original: Any, arguments: dict[str, Any]) -> Any:
    """Finishes dataclasses.replace(). The arguments are the fields that were read, and the changes."""
    model, _, parts = type(original)._coracle_unread
    described = _described_fields(model)
    instance = model(**arguments)

    unset = [name for name in _unset_names(original) if name not in arguments]
    if not any(described[name].init for name in unset):
        # The constructor has got all its arguments. So what it has assigned is the same as for a whole instance.
        unset = [name for name in unset if not _is_set(instance, name)]
    elif hasattr(model, "__post_init__"):
        after_trial = _unset_after_post_init(instance, unset)
        # A trial would not notice that __post_init__() uses only a part of a dict.
        unset = [name for name in described if name in after_trial or (parts and name in unset)]

    if unset or parts:
        _unset_fields([instance], _partial_class(_Unread(model, tuple(unset), parts)))
    return instance


def _unset_after_post_init(instance: Any, unset: list[str]) -> list[str]:
    """If __post_init__() uses an unset field, it may have put that default into any field that is no argument."""
    model: type = type(instance)
    try:
        trial = _trial_copy(instance, unset)
        _post_init_of(model)(trial)
    except Exception as error:
        if _is_from_signal(error):
            raise
        return [name for name, field in _described_fields(model).items() if name in unset or not field.init]
    return _unset_names(trial)


def _post_init_of(model: Any) -> Callable[[Any], object]:
    """Returns a function that runs __post_init__(). Like a read, it gives each InitVar its default."""
    declared = getattr(model, "__dataclass_fields__", {}).values()
    init_vars = [each.default for each in declared if each._field_type.name == "_FIELD_INITVAR"]
    return lambda instance: instance.__post_init__(*init_vars)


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
    of_metaclass: dict[str, Any] = {"mro": mro}
    if getattr(model, "__hash__") is None:
        namespace["__hash__"] = None
    if dataclasses.is_dataclass(model):
        namespace |= _dataclass_attributes(model)
        of_metaclass["__call__"] = _constructor_with_replace(model)
    else:
        name = "model_dump" if hasattr(model, "model_dump") else "dict"
        namespace[name] = _dump_with_warning(getattr(model, name))
    if "_sa_class_manager" in vars(model):  # SQLAlchemy does not look for it in a base.
        namespace["_sa_class_manager"] = vars(model)["_sa_class_manager"]
    metaclass: Any = type("PartialClass", (type(model),), of_metaclass)
    # The model's own metaclass would build another model, and SQLModel's another table.
    plain: Any = ABCMeta if isinstance(model, ABCMeta) else type
    subclass: type = plain.__new__(metaclass, model.__name__, (model,), namespace)
    return subclass


def _dataclass_attributes(model: Any) -> dict[str, Any]:
    def comparison(compare: Callable[[Any, Any], Any]) -> Callable[[Any, Any], Any]:
        return lambda self, other: compare(_with_defaults(self), _with_defaults(other))

    attributes = {
        "__setstate__": _set_dataclass_state,
        "__dataclass_fields__": model.__dataclass_fields__,  # orjson does not look for it in a base.
    }
    if model.__dataclass_params__.order:  # The generated methods read all fields, like that of ==.
        for name in ("__lt__", "__le__", "__gt__", "__ge__"):
            attributes[name] = comparison(getattr(model, name))
    return attributes


def _constructor_with_replace(model: Any) -> Callable[..., Any]:
    """Only replace() gets a partly read instance from the subclass. A program's own call builds a whole one."""
    @functools.wraps(model.__init__)
    def construct(cls: Any, /, *arguments: Any, **named: Any) -> Any:
        if _ORIGINAL in named:
            return _replaced(named.pop(_ORIGINAL), named)
        return type(model).__call__(cls, *arguments, **named)

    return construct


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


def _warn_of_fields(instance: object) -> None:
    """Like a dump of pydantic, the result of asdict() is right for a response, and no write can recognize it."""
    if missing := [name for name in _missing_of(instance) if name != '"id"']:
        message = (
            "asdict() and astuple() of this %s lack %s, which was not read. Storing their result would lose "
            "that value, also within an array of a patch. Use update(), or patch() with the changed fields."
        )
        _warn_once(message, type(instance).__name__, missing[0], key=type(instance).__name__)


@functools.lru_cache(maxsize=1024)
def _described_fields(model: Any) -> Mapping[str, Any]:
    if dataclasses.is_dataclass(model):
        return {field.name: field for field in dataclasses.fields(model)}
    return dict(model.model_fields if hasattr(model, "model_validate") else model.__fields__)


@functools.lru_cache(maxsize=1024)
def _slots_of(model: Any) -> Mapping[str, Any]:
    """Returns the slots that hold fields, or the state of pydantic."""
    found = {name: getattr(model, name, None) for name in (*_described_fields(model), *_PYDANTIC_SLOTS)}
    return {name: slot for name, slot in found.items() if isinstance(slot, types.MemberDescriptorType)}


def _is_set(instance: Any, name: str) -> bool:
    """A default in the class does not count."""
    cls: Any = type(instance)
    slot = _slots_of(cls).get(name)
    if slot is None:
        return name in object.__getattribute__(instance, "__dict__")
    try:
        slot.__get__(instance)
    except AttributeError:
        return False
    return True


def _set_values(instance: Any) -> dict[str, Any]:
    cls: Any = type(instance)
    values, slots = getattr(instance, "__dict__", ()), _slots_of(cls)
    return {
        name: getattr(instance, name) for name in _described_fields(cls)
        if (_is_set(instance, name) if name in slots else name in values)
    }


def _unset_names(instance: Any) -> list[str]:
    """Returns the unread fields of a partly read instance that have not been assigned since."""
    return [name for name in type(instance)._coracle_unread.fields if not _is_set(instance, name)]


def _copied_values(instance: object) -> dict[str, Any]:
    values = _set_values(instance)
    return values if _IMMUTABLE.issuperset(map(type, values.values())) else copy.deepcopy(values)


def _bare_copy(instance: object, model: type, values: dict[str, Any]) -> Any:
    """Returns an instance of the model with these fields. Neither its validators nor SQLAlchemy see it."""
    bare: Any = object.__new__(model)
    for name in _slots_of(model):
        if name in _PYDANTIC_SLOTS and hasattr(instance, name):
            object.__setattr__(bare, name, copy.copy(getattr(instance, name)))
    if dataclasses.is_dataclass(model):
        _set_dataclass_state(bare, getattr(instance, "__dict__", {}) | values)
    else:
        vars(bare).update(values)
    return bare


def _trial_copy(instance: Any, unread: Iterable[str]) -> Any:
    """Returns a deep copy on which validators can run again. It raises if they use one of these fields."""
    model = type(instance)
    trial = _bare_copy(instance, model, _copied_values(instance))
    if "_sa_class_manager" in vars(model):  # An assignment needs SQLAlchemy's state.
        model._sa_class_manager.setup_instance(trial)
    _unset_fields([trial], _partial_class(_Unread(model, tuple(unread), ())))
    return trial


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
    cls, described = type(value), _described_fields(unread.model)
    if "_coracle_defaults" not in vars(cls):  # A factory may give another value each time, but a hash must stay.
        type.__setattr__(cls, "_coracle_defaults", {name: _default_of(described[name]) for name in unread.fields})
    values = cls._coracle_defaults | _set_values(value)
    return _bare_copy(value, unread.model, {name: values[name] for name in described if name in values})


def _give_default_id(document: Any) -> None:
    """A write cannot lose an id, which only says where the document goes. So it does not need the stored one."""
    if hasattr(type(document), "_coracle_unread") and _missing_of(document) == ['"id"']:
        if (id := _default_of(_described_fields(document._coracle_unread.model)["id"])) is _NO_DEFAULT:
            return
        if dataclasses.is_dataclass(document):
            object.__setattr__(document, "id", id)
        else:
            vars(document)["id"] = id


def _unset_fields(instances: Iterable[object], partial_class: Any) -> None:
    """Takes instances of one model, and a class from _partial_class()."""
    names, assign = partial_class._coracle_unread.fields, object.__setattr__
    for instance in instances:
        values = getattr(instance, "__dict__", {})
        for name in names:
            if name in values:
                del values[name]  # `del instance.name` would be a change for SQLAlchemy, and a frozen class refuses it.
            elif _is_set(instance, name):
                object.__delattr__(instance, name)
        assign(instance, "__class__", partial_class)


def _missing_of(instance: Any) -> list[str]:
    """Describes what a partly read instance still lacks."""
    return [*(f'"{name}"' for name in _unset_names(instance)), *type(instance)._coracle_unread.parts]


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
    cls: Any = type(instance)
    for name, field in _described_fields(cls).items():
        if getattr(getattr(field, "field_info", field), "exclude", None) is True:
            unstored.add(name)
    values = vars(instance) | (getattr(instance, "__pydantic_extra__", None) or {})
    return [value for name, value in values.items() if name not in unstored]
