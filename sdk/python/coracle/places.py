"""The types that a model gives to the places in its documents, and the comparison of two documents by those types."""

from __future__ import annotations

import dataclasses
import functools
import sys
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from decimal import Decimal
from typing import Any, NamedTuple, Optional, get_args, get_origin

from .defaults import _DeclaredField
from .layouts import _Layout, _known_hints, _layout_of
from .loading import _ARRAYS, _UNIONS, _load_value, _resolve
from .models import _SCALARS, _attempt, _described_fields, _is_model, _key_text
from .patches import _field_name
from .paths import _ABSENT, _Path
from .preview import _is_equal


class _TypedPlace(NamedTuple):
    """A field of `owner`, or a value within one. Its hint is Any where the model leaves the type open."""

    owner: Any
    hint: Any
    field: _DeclaredField | None = None  # It is None within a field.
    steps: tuple[str, ...] = ()  # from the top of the document

    def types(self) -> list[Any]:
        """Returns the members of a union, or the only type, without their annotations."""
        if type(self.hint) is type and self.hint in _SCALARS:
            return [self.hint]
        try:
            hint = _resolve(self.hint)
            return [_resolve(each) for each in get_args(hint)] if get_origin(hint) in _UNIONS else [hint]
        except NameError:  # `type Day = date` is evaluated only now, and may name what only a type checker imports.
            return [Any]

    def only_type(self) -> Any:
        """Returns the type beside None, or Any if there are several."""
        if isinstance(self.hint, type) and self.hint is self.owner:  # the top of a document
            return self.hint
        types = [each for each in self.types() if each is not type(None)]  # noqa: E721
        return types[0] if len(types) == 1 else Any

    def allows_none(self) -> bool:
        return any(each in (Any, object, type(None)) for each in self.types())

    def child(self, step: object) -> _TypedPlace:
        owner, hint, field, _ = self._child_type(step)
        return _TypedPlace(owner, hint, field, (*self.steps, _field_name(_key_text(step))))

    def _child_type(self, step: object) -> _TypedPlace:
        hint = self.only_type()
        if _is_model(hint):
            return _places_of_fields(hint).get(step) or _TypedPlace(hint, _hint_of_extras(hint))
        origin, inner = get_origin(hint), get_args(hint)
        if inner and origin in (dict, Mapping):
            return _TypedPlace(self.owner, inner[1])
        if inner and origin in _ARRAYS and (origin is not tuple or ... in inner):
            return _TypedPlace(self.owner, inner[0])

        # Each part of a tuple, a NamedTuple or a TypedDict has its own type.
        is_typed_dict = hasattr(hint, "__total__")
        named = _known_hints(hint) if is_typed_dict or hasattr(hint, "_fields") else {}
        by_step = named if is_typed_dict else {str(at): each for at, each in enumerate(named.values() or inner)}
        return _TypedPlace(self.owner, by_step.get(str(step), Any) if named or origin is tuple else Any)


@functools.lru_cache(maxsize=1024)
def _places_of_fields(model: Any) -> dict[object, _TypedPlace]:
    """Returns the fields by their stored names."""
    if hasattr(model, "model_validate"):
        hints = {name: field.rebuild_annotation() for name, field in model.model_fields.items()}
    elif hasattr(model, "parse_obj"):
        fields = model.__fields__.items()
        hints = {name: Optional[each.outer_type_] if each.allow_none else each.outer_type_ for name, each in fields}
    else:
        hints = _known_hints(model)
    declared = [_declared_field(model, each.name, each.stored) for each in _layout_of(model).own_fields]
    return {each.stored: _TypedPlace(model, hints[each.name], each) for each in declared if each.name in hints}


@functools.lru_cache(maxsize=1024)
def _hint_of_extras(model: Any) -> Any:
    """With `__pydantic_extra__: dict[str, int]`, a model of pydantic 2 gives its undeclared fields a type."""
    if not any(choice.extras for choice in _layout_of(model).choices):
        return Any
    return (get_args(_known_hints(model).get("__pydantic_extra__")) or [Any])[-1]


def _declared_field(model: Any, name: str, stored: str) -> _DeclaredField:
    """Takes a dataclass, or a model of either pydantic."""
    field = _described_fields(model).get(name)
    default, factory = getattr(field, "default", _ABSENT), getattr(field, "default_factory", None)
    if factory is dataclasses.MISSING:
        factory = None
    is_undefined = default is dataclasses.MISSING or type(default).__name__ == "PydanticUndefinedType"
    if is_undefined or factory or getattr(field, "required", False):
        default = _ABSENT
    return _DeclaredField(model, name, stored, default, factory, False)


@functools.lru_cache(maxsize=1024)
def _list_adapter(owner: Any, hint: Any) -> Any:
    """Takes a model of pydantic 2. In a list, even a model takes its owner's configuration."""
    return sys.modules["pydantic"].TypeAdapter(list[hint], config=owner.model_config)


@functools.lru_cache(maxsize=1024)
def _type_reader(owner: Any, hint: Any) -> Callable[[Any], object]:
    """Returns a function that reads a value of the type, without the owner's validators."""
    if dataclasses.is_dataclass(owner):
        return functools.partial(_load_value, hint)
    if hasattr(owner, "model_validate"):
        adapter = _list_adapter(owner, hint)
        return lambda value: adapter.validate_python([value], strict=False)[0]
    field_class = type(next(iter(owner.__fields__.values())))
    field = field_class(name="value", type_=hint, class_validators=None, model_config=owner.__config__)

    def read(value: object) -> object:
        result, errors = field.validate(value, {}, loc="value")
        if errors:
            raise ValueError("The value does not fit.")
        return result

    return read


def _altered_paths(model: Any, stored: Any, shown: Any) -> list[_Path]:
    """Compares the JSON of a document with that of its instance, and returns where the model has changed a value. A
    field that only one of them has is no change, and neither is another spelling of the same value."""
    def visit(layout: _Layout, old: Any, new: Any, path: _Path) -> Iterator[_Path]:
        if isinstance(old, dict) and isinstance(new, dict):
            if old.keys() == new.keys() or layout.choice_for(new).fields:
                for name in (name for name in old if name in new and (path or name not in ("id", "_id"))):
                    yield from visit(layout.child(name), old[name], new[name], (*path, name))
                return
        elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            inner = [each for i in range(len(old)) for each in visit(layout.child("*"), old[i], new[i], (*path, i))]
            if not (inner and _is_unordered(model, path) and _is_other_spelling(model, path, old, new)):
                yield from inner
            return
        if not _is_equal(old, new) and not _is_other_spelling(model, path, old, new):
            yield path

    return list(visit(_layout_of(model), stored, shown, ()))


def _place_at(model: Any, path: _Path) -> _TypedPlace:
    return functools.reduce(_TypedPlace.child, path, _TypedPlace(model, model))


def _is_unordered(model: Any, path: _Path) -> bool:
    """An array of an unknown type may be a set."""
    hint = _place_at(model, path).only_type()
    return hint is Any or _ARRAYS.get(get_origin(hint) or hint) in (set, frozenset)


def _is_other_spelling(model: Any, path: _Path, old: Any, new: Any) -> bool:
    """Tells whether the type alone makes one value of both, such as of a time in two zones, or of 5 and "5"."""
    place = _place_at(model, path)
    hint = place.only_type()
    if isinstance(old, list) and isinstance(new, list):
        is_set = _ARRAYS.get(get_origin(hint) or hint) in (set, frozenset)
        if (hint is Any and len(old) == len(new)) or is_set:
            if set(map(repr, old)) == set(map(repr, new)):
                return True
        if not is_set:
            return False
    # Such a type reads its values through validators, or keeps each as it is.
    if old is None or new is None or str in getattr(hint, "__mro__", ()) or _is_model(hint):
        return False

    def read(value: Any) -> object:
        if hint is Any and isinstance(value, str):  # Within a union, the model may still read a time or a number.
            is_time = value[4:5] == "-"
            value = datetime.fromisoformat(value.replace("Z", "+00:00")) if is_time else Decimal(value)
        elif hint is not Any:
            value = _type_reader(place.owner, hint)(value)
        if isinstance(value, datetime):  # The client writes milliseconds.
            return value.replace(microsecond=value.microsecond // 1000 * 1000)
        return Decimal(str(value)) if type(value) is float else value

    return _attempt(lambda: bool(read(old) == read(new))) is True
