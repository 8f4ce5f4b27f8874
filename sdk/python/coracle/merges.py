"""Merges an instance of a model into a stored document, for add_all(existing="merge")."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple, get_args, get_origin

from .documents import _stored_fields
from .errors import Document, _warn_once
from .layouts import _ABSENT, _Layout, _layout_of, _value_at, _with_value
from .loading import _load_document
from .models import _is_model, _key_text, _Path
from .patches import set_to
from .round_trips import _Judge, _ThroughJson
from .warning_checks import _only_warning


class _UnsetField(NamedTuple):
    path: _Path  # within the instance
    stored: _Path
    inputs: list[_Path]  # The model may also read it from there.
    default: object  # as it would be stored


class _Merge:
    """It takes all that it needs from the instance at once, since a generator may change the instance afterwards."""

    def __init__(self, model: Any, instance: object, body: Mapping[str, Any], through_json: _ThroughJson) -> None:
        self._model, self._body, self._through_json = model or type(instance), body, through_json
        self._unset: list[_UnsetField] = []
        self._nulls: list[_Path] = []  # These fields are None, but a missing field is not read as None.
        self._find_fields(_layout_of(type(instance)), instance, body, (), ())
        if model is None or not isinstance(instance, model):
            self._nulls.clear()  # The instance is only a patch, in which None removes a field.
        self._stored: Document = {}
        self._judge = _Judge(instance, through_json, lambda: self._read(self._merged([], self._nulls)))

    def _find_fields(self, layout: _Layout, value: Any, form: Any, path: _Path, at: _Path) -> None:
        if isinstance(form, dict) and isinstance(value, Mapping):
            for key, inner in value.items():
                name = _key_text(key)
                self._find_fields(layout.child(name), inner, form.get(name), (*path, key), (*at, name))
        elif isinstance(form, dict) and _is_model(type(value)):
            for field, inner, is_lost in _stored_fields(layout, value, form):
                inner_path, stored = (*path, field.name), (*at, field.stored)
                if stored != ("id",) and _has_plain_default(value, field.name):
                    inputs = [(*at, *each) for each in field.inputs]
                    self._unset.append(_UnsetField(inner_path, stored, inputs, form[field.stored]))
                if is_lost:
                    self._nulls.append(stored)
                self._find_fields(field.layout, inner, form[field.stored], inner_path, stored)

    def into(self, stored: Document) -> tuple[Document, Document]:
        """Returns the patch and its result. The patch has set_to(None) where a field must become null."""
        self._stored = stored
        kept, nulls = self._fields_to_keep(), self._nulls
        if nulls:
            with_nulls = self._facts(self._merged(kept, nulls))
            if not with_nulls or with_nulls == self._facts(self._merged(kept, [])):
                nulls = []
        patch = self._patch(kept)
        self._warn_of(kept)
        for path in nulls:
            if _value_at(patch, path) is None:
                is_null = _value_at(stored, path) is None
                patch = _without(patch, path) if is_null else _with_value(patch, path, set_to(None))
        return patch, self._merged(kept, nulls)

    @_only_warning()
    def _warn_of(self, kept: Sequence[_UnsetField]) -> None:
        """One program expects a merge to write the defaults, and another expects the stored values to stay."""
        for field in self._unset:
            stored, name = _value_at(self._stored, field.stored), self._model.__name__
            if stored is _ABSENT or self._through_json(stored) == self._through_json(field.default):
                continue
            if field in kept:
                message = 'A merging add_all() keeps the stored "%s", which this %s has not set. To reset it, set it.'
            elif self._facts(self._stored).get(field.path, _ABSENT) == self._through_json(field.default):
                continue  # It was read as the default already, such as the version of an upgraded document.
            else:
                message = (
                    'A merging add_all() resets the stored "%s" to its default, since %s would otherwise read the '
                    "document differently. To keep the value, pass a dict."
                )
            _warn_once(message, ".".join(field.stored), name, key=name)

    def _fields_to_keep(self) -> list[_UnsetField]:
        """An unset field keeps its stored value if it then reads as before, and all else as if it were written."""
        candidates = [
            field for field in self._unset
            if any(_value_at(self._stored, at) is not _ABSENT for at in (field.stored, *field.inputs))
        ]
        before = self._facts(self._stored) if candidates else {}

        def can_keep(fields: list[_UnsetField]) -> bool:
            merged, paths = self._merged(fields, self._nulls), {field.path for field in fields}
            found = self._facts(merged)
            for path in paths if before and found else ():
                if any(found.get(at) != before.get(at) for at in (path[:-1], path)):  # The first is a class.
                    return False
            wrong = self._judge.wrong_paths(lambda: self._read(merged))
            return all(
                any(path[:end + 1] in paths for end in range(len(path)))
                and (not before or found.get(path) == before.get(path)) for path in wrong
            )

        if not candidates or can_keep(candidates):
            return candidates
        kept: list[_UnsetField] = []
        for field in candidates:
            if can_keep([*kept, field]):
                kept.append(field)
        return kept

    def _patch(self, kept: Sequence[_UnsetField]) -> Document:
        patch = dict(self._body)
        for field in kept:
            patch = _without(patch, field.stored)
        return patch

    def _merged(self, kept: Sequence[_UnsetField], nulls: Sequence[_Path]) -> Document:
        def merge(target: Any, patch: Any, at: _Path) -> Any:
            if not isinstance(patch, dict):
                return patch
            result = dict(target) if isinstance(target, dict) else {}
            for name, value in patch.items():
                result[name] = merge(result.get(name), value, (*at, name))
                if value is None and (*at, name) not in nulls:
                    del result[name]
            return result

        return dict(merge(self._stored, self._patch(kept), ()))

    def _read(self, document: Document) -> object:
        return _load_document(self._model, self._through_json(document))

    def _facts(self, document: Document) -> dict[_Path, Any]:
        return self._judge.facts(lambda: self._read(document))


def _with_result(patch: Document, merged: Document, wanted: Mapping[str, Any]) -> Document:
    """Takes a patch that gives `merged`, and returns one that gives `wanted`."""
    changed = {name: value for name, value in wanted.items() if repr(value) != repr(merged.get(name, _ABSENT))}
    exact = {name: set_to(value) for name, value in changed.items() if value is None or isinstance(value, dict)}
    return {**patch, **changed, **exact}


def _without(holder: Any, path: _Path) -> Any:
    """Returns a copy that lacks the field at the path."""
    if path[0] not in holder:
        return holder
    if len(path) > 1:
        return {**holder, path[0]: _without(holder[path[0]], path[1:])}
    return {name: value for name, value in holder.items() if name != path[0]}


def _has_plain_default(instance: Any, name: str) -> bool:
    """Tells whether a field of pydantic is unset, and its value says nothing. A Literal of one value names a
    class or a version, and a factory or a validator may compute the value."""
    if dataclasses.is_dataclass(instance):
        return False
    is_new, value = hasattr(instance, "model_dump"), getattr(instance, name)
    field = (type(instance).model_fields if is_new else instance.__fields__).get(name)
    if field is None or name in (instance.model_fields_set if is_new else instance.__fields_set__):
        return False
    hint = field.annotation if is_new else field.outer_type_
    if get_origin(hint) is Literal and len(get_args(hint)) == 1:
        return False
    if field.validate_default if is_new else field.validate_always:
        return False
    with suppress(TypeError, ValueError):  # A factory may need the other fields, and an array of numpy has no plain ==.
        if field.default_factory:
            return isinstance(value, (list, tuple, dict, set, frozenset)) and not value and not field.default_factory()
        return bool(value == field.default)  # The program may have changed the default in place.
    return False
