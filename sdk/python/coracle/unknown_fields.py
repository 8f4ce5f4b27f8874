"""Keeps the stored fields that a model lacks or excludes, such as those of a newer program."""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from .edits import _Edit
from .errors import Document
from .field_rules import _rule_path
from .layouts import _Layout, _layout_of
from .paths import _ABSENT, _Path, _all_parts, _value_at, _with_values, _without_values


def _unknown_paths(layout: _Layout, value: Any, path: _Path = ()) -> Iterator[_Path]:
    if not layout.deep_fields:
        return
    if isinstance(value, list):
        elements = layout.child("*")
        for index, inner in enumerate(value):
            if not (isinstance(inner, dict) and inner.keys() <= elements.shown_leaves):
                yield from _unknown_paths(elements, inner, (*path, index))
    elif isinstance(value, dict):
        stores_excluded = layout.sql_table and not path
        for name, inner in value.items():
            if name in layout.shown_leaves:
                continue
            fields = layout.named(name)
            if all(each.is_excluded for each in fields) and (not stores_excluded if fields else layout.hides(name)):
                if path or name != "id":
                    yield (*path, name)
            elif isinstance(inner, (dict, list)):
                yield from _unknown_paths(layout.child(name), inner, (*path, name))


def _with_unknown_fields(edit: _Edit, document: Document) -> Document:
    """Gives each nested object of the write the unknown fields of the stored one that it comes from."""
    holders: dict[_Path, list[str]] = defaultdict(list)  # the names of those fields, by their objects' old paths
    for path in (path for path in edit.before.unknown if len(path) > 1):
        holders[path[:-1]].append(path[-1])
    _refuse_changed_copies(edit, holders)

    def not_given(path: _Path, names: list[str]) -> list[str]:
        return [name for name in names if _value_at(edit.given, (*path, name)) is _ABSENT]

    for path, old in edit.origins.items():
        if path != old:  # The object that was here has taken its fields along.
            document = _without_values(document, [(*path, name) for name in not_given(path, holders.get(path, []))])
        # Another member of a union has other fields.
        is_alike = isinstance(edit.after.elements.get(path), (dict, type(edit.before.elements.get(old))))
        if old in holders and is_alike and isinstance(_value_at(document, path), dict):
            values = {(*path, name): _value_at(edit.stored, (*old, name)) for name in not_given(path, holders[old])}
            document = _with_values(document, values)
    return document


def _refuse_changed_copies(edit: _Edit, holders: dict[_Path, list[str]]) -> None:
    """Raises if an object with unknown fields is gone, and the write has a new one of its class that lacks them."""
    def classes_at(path: _Path) -> frozenset[_Layout]:
        return frozenset(functools.reduce(_Layout.child, path, _layout_of(edit.model)).choices)

    kept = set(edit.origins.values())
    gone = [old for old in holders if old not in kept and not edit.is_untouched(old)]
    if not gone:
        return
    new_objects = [
        (classes_at(path), value) for path, value in _all_parts(edit.given)
        if isinstance(value, dict) and path not in edit.origins and not edit.is_untouched(path)
    ]
    # One object stands for all with the same classes and names, so that long arrays take linear time.
    for (classes, names), old in {(classes_at(old), tuple(holders[old])): old for old in gone}.items():
        suspects = [value for others, value in new_objects if others & classes]
        # A patch of an element has kept the element's own fields.
        if any(not value.keys() & names for value in suspects):
            field = ".".join([*_rule_path(edit.model, old), names[0]])
            raise ValueError(
                f'The write may lose the stored "{field}", which {edit.model.__name__} lacks or excludes, so nothing '
                "was written. The client cannot tell which object has it. Let update() change the objects in place, "
                "use patch() with their positions, or use the collection without its model."
            )
