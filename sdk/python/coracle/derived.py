"""Finds the values that a model's validators derive, such as a total, and that a changed instance has not renewed.
Reads would show the new value, but filters and sums would have the old one.

Every write of a whole document renews the fields of the option `derived`. For other fields the client must guess.
That a read gives another value does not make the given one stale: a validator may have hashed, masked or cleared what
it was derived from. So only update(), which knows the stored document, renews those. Other writes warn.
A value that depends on its own stored value, as under a mask or a cap, is not derived, and stays."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from .errors import Document, _given_warnings, _is_from_signal, _warn_once
from .field_rules import _FieldRules, _rule_path
from .layouts import _ABSENT, _Layout, _layout_of, _value_at, _with_values
from .models import _is_model, _Path
from .round_trips import _dump_and_misreads, _Facts, _facts_of, _Judge, _ThroughJson, _without_keys
from .warning_checks import _only_warning

# ---- The option `derived`


def _with_derived(
    rules: _FieldRules, document: Document, read: Callable[[Document], object], through_json: _ThroughJson
) -> Document:
    """Returns the document with the validators' values in its derived fields. An unreadable one stays as it is."""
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
            if not is_derived:
                array = ".".join(_rule_path(rules.model, path))
                raise ValueError(
                    f'{rules.model.__name__} sorts or filters "{array}", so the client cannot tell which element gets '
                    f'which derived value. Nothing was written. Name the whole array: derived=["{array}"].'
                )
        return new if is_derived else old

    if not rules.derived:
        return document
    root = _layout_of(rules.model)
    try:
        fresh = _dump_and_misreads(read(_only_arguments(rules, root, document, ())), through_json)[0]
    except Exception as error:  # Each call has its own way to report an unreadable document.
        if _is_from_signal(error):
            raise
        return document
    return dict(renewed(root, document, fresh, ()))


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


# ---- Fields without a rule


def _read_differently(given: _Facts, dump: Document, found: object, through_json: _ThroughJson) -> dict[_Path, Any]:
    """Returns the values in which `found` differs from the program's instance, which `given` and `dump` describe."""
    if "validator" not in _layout_of(type(found)).deep_traits:
        return {}
    try:
        facts = _facts_of(found, through_json)
        if facts == given or any(_is_other_class(given.get(path), each) for path, each in facts.items()):
            return {}
        return _changed_values(dump, found, through_json)
    except Exception as error:  # A serializer may raise anything.
        if _is_from_signal(error):
            raise
        return {}


def _derived_values(
    rules: _FieldRules, given: _Facts, dump: Document, stored: Document, document: Document, found: object,
    read: Callable[[Document], object], through_json: _ThroughJson,
) -> dict[_Path, Any]:
    """Returns the values to set in `document`, which replaces `stored` and reads as `found`. It renews none if the
    program has set one of them, since the others may be derived from that one."""
    values = _read_differently(given, dump, found, through_json)
    values = {path: value for path, value in values.items() if _value_at(document, path) not in (_ABSENT, value)}
    values = {path: value for path, value in values.items() if not rules.has_rule(path)}
    renewed: dict[_Path, Any] = {}
    try:
        if values and "unstored input" not in _layout_of(type(found)).deep_traits:
            old = read(stored)
            before, after = through_json(_dump_and_misreads(old, through_json)[0]), through_json(dump)
            if all(_value_at(before, path) == _value_at(after, path) for path in values):
                lossless = _lossless_values(values, stored, old, before, read, through_json)
                again = read(_with_values(document, lossless))
                if _facts_of(again, through_json) == _facts_of(found, through_json):
                    renewed = lossless
    except Exception as error:  # A validator may refuse the stored document, or its own result.
        if _is_from_signal(error):
            raise
    _warn_of_differences(type(found), rules, [path for path in values if path not in renewed])
    return renewed


def _lossless_values(
    values: dict[_Path, Any], stored: Document, old: object, before: Document, read: Callable[[Document], object],
    through_json: _ThroughJson,
) -> dict[_Path, Any]:
    """Returns the new values that overwrite nothing but blanks, or what the model can compute again. The test puts
    them into the stored document, which must still read as `old`: a total comes back, and a masked number does not."""
    layout, judge = _layout_of(type(old)), _Judge(old, through_json, lambda: old)
    misread = {_without_keys(layout, path) for path in _changed_values(stored, old, through_json)}
    fields: dict[_Path, dict[_Path, Any]] = {}  # All elements of an array share one read.
    for path, value in values.items():
        fields.setdefault(_without_keys(layout, path), {})[path] = value
    lossless: dict[_Path, Any] = {}
    for field, candidates in fields.items():
        if any(field[:len(other)] == other[:len(field)] for other in misread):
            continue
        tried = {**lossless, **candidates}
        overwriting = {path: value for path, value in tried.items() if not _is_blank(_value_at(before, path))}
        if judge.facts(lambda: read(_with_values(stored, overwriting))) == judge.given:
            lossless = tried
    return lossless


def _is_blank(value: object) -> bool:
    """A validator may leave a field blank until it can derive it, such as the average of no ratings."""
    return not value and value is not False


@_only_warning()
def _warn_of_differences(model: type, rules: _FieldRules, paths: Iterable[_Path]) -> None:
    """Names each field once."""
    message = (
        '%s reads another "%s" than it stores, since its validators run again on each read. Give the collection '
        "derived=%s to store the validators' values, or masked=%s to keep the stored ones. A validator that hashes "
        "needs neither: it must leave its own result unchanged."
    )
    examples: dict[str, _Path] = {}
    for path in paths:
        field = ".".join(_rule_path(model, path)).rstrip(".*")
        if not rules.has_rule(path) and (message, (model.__name__, field)) not in _given_warnings:
            examples.setdefault(field, path)
    if examples:
        (first, path), fields = next(iter(examples.items())), json.dumps(list(examples), ensure_ascii=False)
        _warn_once(message, model.__name__, ".".join(map(str, path)), fields, fields, key=(model.__name__, first))
        _given_warnings.update((message, (model.__name__, field)) for field in examples)


@_only_warning()
def _warn_of_read(model: type, rules: _FieldRules, given: _Facts, found: _Facts) -> None:
    """Compares only facts, and so runs none of the model's code. Another type is a conversion, such as to text."""
    if "validator" in _layout_of(model).deep_traits:
        pairs = {path: (given[path], new) for path, new in found.items() if path in given and path != ("id",)}
        _warn_of_differences(model, rules, [
            path for path, (old, new) in pairs.items()
            if old != new and not isinstance(new, type) and isinstance(old, str) == isinstance(new, str)
        ])


def _changed_values(document: Document, found: object, through_json: _ThroughJson) -> dict[_Path, Any]:
    fresh = _dump_and_misreads(found, through_json)[0]
    paths = _changed_paths(_layout_of(type(found)), through_json(document), through_json(fresh))
    return {path: _value_at(fresh, path) for path in paths if path and path[0] not in ("id", "_id")}


def _is_other_class(given: Any, found: Any) -> bool:
    is_class = isinstance(given, type) and isinstance(found, type)
    return is_class and _is_model(found) and not issubclass(given, found)


def _changed_paths(layout: _Layout, old: Any, new: Any, path: _Path = ()) -> Iterator[_Path]:
    """Compares two dumps as JSON. It skips what changes without a validator: the order of a set, the fields of a
    subclass, and the conversion between a value and its text."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and (old.keys() == new.keys() or layout.choice_for(new).fields):
        for name in (name for name in old if name in new):
            yield from _changed_paths(layout.child(name), old[name], new[name], (*path, name))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        if sorted(map(repr, old)) != sorted(map(repr, new)):
            for index, each in enumerate(old):
                yield from _changed_paths(layout.child("*"), each, new[index], (*path, index))
    elif old is None or new is None or isinstance(old, str) == isinstance(new, str):
        yield path
