"""A collection's options `derived` and `masked`.

A validator that sets a status looks like one that hides a phone number. Only the program knows which value to store.
derived.py and masks.py apply these rules."""

from __future__ import annotations

import difflib
import functools
import itertools
from collections.abc import Iterable, Mapping
from typing import Any

from .arguments import Fields, _wrong
from .layouts import _Layout, _layout_of
from .names import _holder_of, _Steps, _steps
from .paths import _Path
from .read_objects import _masked_models


class _FieldRules:
    """A collection's model, or None, and its rules. A rule is a path of stored names, with "*" for the elements of an
    array or a dict. It also covers the values within that field."""

    def __init__(self, model: Any = None, derived: Fields = None, masked: Fields = None) -> None:
        self.model = model
        self.derived, self.masked = self._parse("derived", derived), self._parse("masked", masked)
        if self.masked:
            _masked_models.add(model)
        for one, other in itertools.product(self.derived, self.masked):
            if one[:len(other)] == other[:len(one)]:
                raise ValueError(
                    f'derived has "{".".join(one)}", and masked has "{".".join(other)}". A write stores either the '
                    "validator's value or the old one, so give each field to only one option."
                )

    @functools.cached_property
    def is_plain(self) -> bool:
        """Tells whether a whole document can be written without reading the stored one."""
        return self.model is None or (_layout_of(self.model).is_plain and not self.derived and not self.masked)

    def is_derived(self, path: _Path) -> bool:
        return self._covers(self.derived, path)

    def is_masked(self, path: _Path) -> bool:
        return self._covers(self.masked, path)

    def shows_masked(self, path: _Steps) -> bool:
        """Tells whether a query's path leads into a masked field, or to a value that holds one."""
        if not self.masked:
            return False
        layout, steps = _layout_of(self.model), list[str]()
        for step in path:
            holder = _holder_of(layout, step)  # A query may leave out the * of an array.
            steps += [step] if holder is layout else ["*", step]
            layout = holder.child(step)
        field = _rule_path(self.model, tuple(steps))
        return any(field[:len(rule)] == rule[:len(field)] for rule in self.masked)

    def has_rule(self, path: _Path) -> bool:
        return self.is_derived(path) or self.is_masked(path)

    def leads_to_derived(self, path: _Path) -> bool:
        return self._covers([rule[:len(path)] for rule in self.derived], path)

    def _covers(self, rules: list[_Path], path: _Path) -> bool:
        field = _rule_path(self.model, path) if rules else ()
        return any(field[:len(rule)] == rule for rule in rules)

    def _parse(self, option: str, given: object) -> list[_Path]:
        if given is None:
            return []
        texts = list(given) if isinstance(given, Iterable) and not isinstance(given, (str, Mapping)) else [given]
        if not all(isinstance(text, str) for text in texts):
            raise _wrong(option, given, 'a list of fields, such as ["status", "lines.*.amount"]')
        if texts and self.model is None:
            raise TypeError(f"{option} names fields of a model, so the collection needs the option model too.")
        return [self._resolve(option, text) for text in texts]

    def _resolve(self, option: str, text: str) -> _Path:
        steps, layout = list(_steps(text)), _layout_of(self.model)
        for index, step in enumerate(steps):
            layout = _without_root(layout)
            holder = f'"{".".join(steps[:index])}"' if index else self.model.__name__
            if mistake := _mistake_in_step(layout, holder, step):
                raise ValueError(f'{option} has "{text}", but {mistake}')
            layout = layout.child(step)
        while steps[-1:] == ["*"]:
            steps.pop()
        path = _rule_path(self.model, tuple(steps))
        if path in (("id",), ("_id",)):
            raise ValueError(f'{option} has "{text}", but the id of a document never changes. Leave it out.')
        return path


_NO_RULES = _FieldRules()


def _rules_of(collection: object) -> _FieldRules:
    return getattr(collection, "_rules", _NO_RULES)


def _rule_path(model: Any, path: _Path) -> _Path:
    """Returns the rule that names a value of an instance or of a document."""
    layout, steps = _layout_of(model), []
    for step in (step for step in path if step != "__root__"):
        layout = _without_root(layout)
        fields = layout.named(step)
        steps.append(fields[0].stored if fields else "*")
        layout = layout.child(step)
    return tuple(steps)


def _without_root(layout: _Layout) -> _Layout:
    """pydantic 1 stores a model with the field __root__ as that field's value."""
    return layout.child("__root__") if layout.named("__root__") else layout


def _mistake_in_step(layout: _Layout, holder: str, step: str) -> str | None:
    if fields := layout.named(step):
        is_stored = any(field.inputs and (layout.sql_table or not field.is_excluded) for field in fields)
        return None if is_stored else f'"{step}" is computed or excluded, and so not stored. Make it an ordinary field.'
    if step == "*" and any(choice.elements for choice in layout.choices):
        return None
    if names := [field.stored for field in layout.own_fields]:
        similar = difflib.get_close_matches(step, names, 1)
        advice = f'Did you mean "{similar[0]}"?' if similar else f"Its fields are {', '.join(names)}."
        return f'{holder} has no field "{step}". {advice}'
    if layout.deep_fields:
        return f'{holder} is an array or a dict. Write * for its elements, as in "lines.*.amount".'
    return f"the model has no fields within {holder}. End the path there."
