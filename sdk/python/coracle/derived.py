"""Renews the stored values that a model computes: the fields of the option `derived`, and pydantic's computed fields.
Reads would show the new value anyway, but filters and sums would have the old one."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .errors import Document
from .field_rules import _FieldRules, _rule_path
from .layouts import _Layout, _layout_of
from .models import _dump_model, _pydantic_dumps, _with_own_forms
from .paths import _ABSENT, _Path, _value_at
from .round_trips import _ThroughJson
from .unknown_fields import _unknown_paths


def _with_derived(
    rules: _FieldRules, document: Document, read: Callable[[Document], object], dump: Callable[[object], Any],
    through_json: _ThroughJson,
) -> Document:
    """Returns the document with the validators' values in its derived fields."""
    def renewed(layout: _Layout, old: Any, new: Any, path: _Path) -> Any:
        if not rules.leads_to_derived(path):
            return old
        is_derived = rules.is_derived(path)

        # Objects and arrays are renewed part by part where possible, so that the fields that the model lacks stay.
        if isinstance(old, dict) and isinstance(new, dict) and (layout.own_fields or not is_derived):
            values = {key: renewed(layout.child(key), old.get(key, _ABSENT), new[key], (*path, key)) for key in new}
            return {**old, **{key: value for key, value in values.items() if value is not _ABSENT}}
        if isinstance(old, list) and isinstance(new, list):
            if not _is_rearranged(rules, through_json(old), through_json(new), path):
                return [renewed(layout.child("*"), *pair, (*path, i)) for i, pair in enumerate(zip(old, new))]
            _require_replaceable(rules, layout, old, path)

        # A validator may only have turned a value into an object of its own, such as a Path.
        return new if is_derived and (old is _ABSENT or through_json(old) != through_json(new)) else old

    root = _layout_of(rules.model)
    return dict(renewed(root, document, dump(read(_only_arguments(rules, root, document, ()))), ()))


def _require_replaceable(rules: _FieldRules, layout: _Layout, elements: list[Any], path: _Path) -> None:
    """Takes an array whose elements a read has moved."""
    array = ".".join(_rule_path(rules.model, path))
    cause = f'{rules.model.__name__} sorts or filters "{array}", so the client cannot tell which element gets'
    if not rules.is_derived(path):
        advice = f'Name the whole array: derived=["{array}"].'
        raise ValueError(f"{cause} which derived value. Nothing was written. {advice}")
    for unknown in _unknown_paths(layout, elements, path):
        raise ValueError(f'{cause} the stored "{unknown[-1]}". Nothing was written. Add that field to the model.')


def _only_arguments(rules: _FieldRules, layout: _Layout, value: Any, path: _Path) -> Any:
    """Leaves out each derived field(init=False), since a read would prefer its old value to the computed one."""
    if all(field.is_argument for field in layout.deep_fields) or not isinstance(value, (dict, list)):
        return value
    if isinstance(value, list):
        return [_only_arguments(rules, layout.child("*"), each, (*path, "*")) for each in value]
    return {
        name: _only_arguments(rules, layout.child(name), inner, (*path, name)) for name, inner in value.items()
        if all(field.is_argument for field in layout.named(name)) or not rules.is_derived((*path, name))
    }


def _is_rearranged(rules: _FieldRules, old: list[Any], new: list[Any], path: _Path) -> bool:
    """Tells whether a read has added, removed or moved elements. A move shows in a field that has the same values in
    another order. A derived field of the elements proves nothing, since it may be their position."""
    if len(old) != len(new):
        return True
    for name in {name for each in new if isinstance(each, dict) for name in each}:
        if rules.is_derived(path) or not rules.is_derived((*path, "*", name)):
            before, after = ([repr(_value_at(each, (name,))) for each in array] for array in (old, new))
            if before != after and sorted(before) == sorted(after):
                return True
    return False


def _with_computed(layout: _Layout, document: Document, stored: Document, instance: object) -> Document:
    """Renews those computed fields of the instance that another program has stored."""
    def renewed(layout: _Layout, value: Any, olds: list[Any], full: Any) -> Any:
        """Within an array, `olds` has all old elements, since nothing tells which of them has become this one."""
        if isinstance(value, list) and isinstance(full, list) and len(value) == len(full):
            elements = [element for each in olds if isinstance(each, list) for element in each]
            return [renewed(layout.child("*"), each, elements, fresh) for each, fresh in zip(value, full)]
        if not (isinstance(value, dict) and isinstance(full, dict)):
            return value

        olds = [each for each in olds if isinstance(each, dict)]
        value = {
            name: renewed(layout.child(name), inner, [each.get(name) for each in olds], full.get(name))
            for name, inner in value.items()
        }
        for field in layout.choice_for(value).fields:
            if not field.inputs and field.stored in full and any(field.stored in each for each in olds):
                value[field.stored] = full[field.stored]
        return value

    computed = {field.stored for field in layout.deep_fields if not field.inputs}
    if not computed or computed.isdisjoint(_names_within(stored)):
        return document
    full = _dump_model(instance, lambda value: _with_own_forms(*_pydantic_dumps(value, round_trip=False)))
    return dict(renewed(layout, document, [stored], full))


def _names_within(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
    for inner in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _names_within(inner)
