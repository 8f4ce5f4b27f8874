"""A stored value may have another spelling than its model writes, such as "5" for 5, or a UUID in upper case. A read
shows no difference, but filters and sums do. So a write that gives the value must not keep the stored spelling."""

from __future__ import annotations

import re
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from .conversions import _has_set_type, _is_stored_alike, _possible_places
from .errors import Document
from .layouts import _Layout, _layout_of
from .models import _attempt
from .paths import _ABSENT, _Path, _leaves
from .round_trips import _ThroughJson
from .unknown_fields import _unknown_paths

_MILLISECOND_DIGITS = 3
_find_fractions = re.compile(r"\.(\d*[1-9])").findall


def _with_written_spellings(
    model: Any, stored: Document, dump: Document, may_change: Callable[[_Path], bool], through_json: _ThroughJson
) -> Document:
    """`dump` is that of a read of `stored`. The fields that the model lacks stay, and so does a number or a time with
    more digits than the dump has."""
    def visit(layout: _Layout, old: Any, new: Any, path: _Path) -> Any:
        if new is _ABSENT or path in (("id",), ("_id",)) or repr(old) == repr(new) or not may_change(path):
            return old

        if isinstance(old, dict) and isinstance(new, dict):
            old = _with_written_keys(layout, old, new)
            return {key: visit(layout.child(key), old[key], new.get(key, _ABSENT), (*path, key)) for key in old}
        if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            if not any(map(_has_set_type, _possible_places(model, path))):
                return [visit(layout.child("*"), *pair, (*path, i)) for i, pair in enumerate(zip(old, new))]
        elif _is_stored_alike(old, new, through_json):
            return old

        # It is a single value, or one whose parts have no fixed places, such as a set.
        return old if any(_unknown_paths(layout, old, path)) or _loses_digits(old, through_json(new)) else new

    return dict(visit(_layout_of(model), stored, dump, ()))


def _with_written_keys(layout: _Layout, stored: Document, dump: Document) -> Document:
    """The keys of a dict have types too, such as UUID. A read keeps their order. No validator may have changed them."""
    is_dict = bool(layout.choices) and not layout.own_fields
    if not is_dict or len(stored) != len(dump) or stored.keys() == dump.keys():
        return stored
    return dict(zip(dump, stored.values()))


def _loses_digits(stored: Any, written: Any) -> bool:
    """A float rounds a long number, and the client cuts a time to milliseconds."""
    old, new = ([str(value) for _, value in _leaves(each)] for each in (stored, written))
    old_numbers, new_numbers = _numbers_among(old), _numbers_among(new)
    if old_numbers and new_numbers:
        return not old_numbers <= new_numbers
    return _longest_fraction(old) > max(_longest_fraction(new), _MILLISECOND_DIGITS)


def _numbers_among(texts: list[str]) -> set[Decimal]:
    numbers = (_attempt(Decimal, text) for text in texts)
    return {each for each in numbers if each is not _ABSENT and each.is_finite()}


def _longest_fraction(texts: list[str]) -> int:
    return max((len(digits) for text in texts for digits in _find_fractions(text)), default=0)
