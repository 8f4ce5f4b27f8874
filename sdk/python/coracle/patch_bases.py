"""A patch must change the document that the model shows. The stored one may lack a field that has a default, have a
field under an alias, or have other elements than a read shows."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable
from typing import Any

from .defaults import _stored_result
from .errors import Document
from .field_rules import _rule_path
from .layouts import _Field, _Layout, _layout_of
from .models import _attempt, _dump_model, _is_model
from .paths import _ABSENT, _Path, _value_at, _with_value, _without_values
from .places import _TypedPlace, _places_of_fields
from .preview import _is_equal


def _default_at(place: _TypedPlace) -> Any:
    """Returns the default of a field, or _ABSENT."""
    if not place.field:
        return _ABSENT
    return _attempt(place.field.factory) if place.field.factory else place.field.default


def _default_with_parts(place: _TypedPlace) -> Any:
    """Returns the stored form of a default that is an array or an object, if it reads differently from an empty one.
    Otherwise it returns _ABSENT."""
    if not place.field or place.field.factory in (list, dict, set, place.only_type()):
        return _ABSENT
    if not place.field.factory and (place.field.default is _ABSENT or not place.field.default):
        return _ABSENT
    default = _default_at(place)
    if _is_model(type(default)):
        if type(default) is place.only_type() and default == _attempt(type(default)):
            return _ABSENT
    elif not (isinstance(default, (list, tuple, set, frozenset, dict)) and default):
        return _ABSENT
    is_dataclass = dataclasses.is_dataclass(place.owner)
    return _attempt(_dump_model, default) if is_dataclass else _stored_result(place.field, lambda: default)


@functools.lru_cache(maxsize=1024)
def _fields_with_parts(model: Any) -> frozenset[object]:
    """Returns the stored names of the fields for which _default_with_parts() has a result."""
    places = _places_of_fields(model).items()
    return frozenset(name for name, place in places if _default_with_parts(place) is not _ABSENT)


def _patched_as_read(model: Any, stored: Document, apply: Callable[[Document], Document], is_new: bool) -> Document:
    layout, root = _layout_of(model), _TypedPlace(model, model)
    base = _under_stored_names(layout, stored) if layout.has_unstored_names else stored
    base = _with_default_parts(root, base, base, is_new)
    result = apply(base)

    # Only the result shows which objects the patch creates.
    if (wider := _with_default_parts(root, base, result, True)) != base:
        result = apply(wider)
    return dict(_under_read_names(layout, base, result)) if layout.has_unstored_names else result


def _with_default_parts(place: _TypedPlace, old: Any, new: Any, only_arrays: bool) -> Any:
    """Returns `old` with the missing defaults of each object that `new` has. A new object gets `only_arrays`, since a
    dict that it is given must replace its default."""
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [_with_default_parts(place.child(0), *pair, only_arrays) for pair in zip(old, new)]
    if not isinstance(new, dict) or not (old is None or isinstance(old, dict)):
        return old

    filled, hint = dict(old or {}), place.only_type()
    for name in _fields_with_parts(hint) - filled.keys() if _is_model(hint) else ():
        default = _default_with_parts(place.child(name))
        if isinstance(default, list) or (isinstance(default, dict) and not only_arrays):
            filled[name] = default
    for name, inner in new.items():
        if isinstance(inner, (dict, list)):
            if (value := _with_default_parts(place.child(name), filled.get(name), inner, only_arrays)) is not None:
                filled[name] = value
    return filled or old


def _present_inputs(choice: _Layout, field: _Field, holder: Document) -> list[_Path]:
    """Returns the paths at which the object has the field, in the order in which the model looks for them. A name that
    belongs to another field does not count."""
    taken = {"id", *(each.stored for each in choice.fields)} - {field.stored}
    return [path for path in field.inputs if path[0] not in taken and _value_at(holder, path) is not _ABSENT]


def _under_stored_names(layout: _Layout, value: Any) -> Any:
    """Returns a copy in which the stored name of each field has the value that the model reads."""
    if isinstance(value, list):
        return [_under_stored_names(layout.child("*"), each) for each in value]
    if not isinstance(value, dict):
        return value
    choice, renamed = layout.choice_for(value), dict(value)
    for field in choice.fields:
        for path in _present_inputs(choice, field, value)[:1]:
            if path[0] != field.stored:
                renamed[field.stored] = _value_at(value, path)
    return {name: _under_stored_names(layout.child(name), inner) for name, inner in renamed.items()}


def _under_read_names(layout: _Layout, old: Any, new: Any) -> Any:
    """Returns `new` with each changed field also where the model reads it."""
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [_under_read_names(layout.child("*"), *pair) for pair in zip(old, new)]
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    choice = layout.choice_for(new)
    new = {name: _under_read_names(layout.child(name), old.get(name), inner) for name, inner in new.items()}
    for field in choice.fields:
        value = new.get(field.stored, _ABSENT)
        if _is_equal(value, old.get(field.stored, _ABSENT)):
            continue
        paths = _present_inputs(choice, field, new)
        if value is _ABSENT:
            new = _without_values(new, paths)
        elif paths and paths[0][0] != field.stored:
            new = _with_value(new, paths[0], value)
    return new


def _require_same_elements(model: Any, old: Any, new: Any, shown: Any, meant: Any, path: _Path = ()) -> None:
    """The patch makes `new` of `old`, and `meant` of what a read shows. exclude() and include() compare stored values,
    so they miss an element that a read shows differently."""
    if all(isinstance(each, dict) for each in (old, new, shown, meant)):
        for name in old:
            _require_same_elements(model, old[name], new.get(name), shown.get(name), meant.get(name), (*path, name))
    elif all(isinstance(each, list) for each in (old, new, shown, meant)) and len(old) == len(shown):
        if len(meant) < len(new):
            raise ValueError(
                f'The patch names an element of "{".".join(_rule_path(model, path))}" as {model.__name__} shows it, '
                "but the stored one has masked, missing or further fields. Nothing was written. Change the array with "
                "update()."
            )
        for at in range(min(len(old), len(new))):
            _require_same_elements(model, old[at], new[at], shown[at], meant[at], (*path, at))
