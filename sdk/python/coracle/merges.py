"""Merges a document into a stored one, for add_all(existing="merge")."""

from __future__ import annotations

from collections.abc import Container, Mapping
from typing import Any, cast

from .dumps import _stored_fields
from .errors import Document
from .layouts import _layout_of
from .models import _attempt, _described_fields, _is_dataclass, _is_model, _key_text
from .paths import _ABSENT, _Path, _value_at
from .sqlmodels import _is_session_row


class _Merge:
    """Knows which fields an instance has left unset. It takes that from the instance at once, since a generator may
    change the instance afterwards."""

    def __init__(self, document: object, fields: Document) -> None:
        self._fields = fields
        self._unset: set[_Path] = set()
        self.classes: dict[_Path, type] = {}  # of the instances within the document
        self._find_fields(document, fields, ())

    def _find_fields(self, value: Any, form: Any, path: _Path) -> None:
        if isinstance(form, dict) and isinstance(value, Mapping):
            for name, inner in ((_key_text(key), inner) for key, inner in value.items()):
                self._find_fields(inner, form.get(name), (*path, name))
        elif isinstance(form, dict) and _is_model(type(value)):
            self.classes[path] = type(value)
            given = _given_fields(value)
            for field, inner in _stored_fields(_layout_of(type(value)), value, form):
                if field.name not in given and (*path, field.stored) != ("id",) and _is_unset(value, field.name):
                    self._unset.add((*path, field.stored))
                if isinstance(form[field.stored], dict):
                    self._find_fields(inner, form[field.stored], (*path, field.stored))

    def gives(self, path: _Path) -> bool:
        is_unset = any(path[:end + 1] in self._unset for end in range(len(path)))
        return not is_unset and _value_at(self._fields, path) is not _ABSENT

    def into(self, shown: Document, stored: Document, old_classes: Mapping[_Path, type]) -> Document:
        """Returns `shown`, which is the dump of the stored document, with the given values."""
        def merge(old: Any, new: Document, path: _Path) -> Document:
            # Another member of a union takes nothing from the old one.
            old_class, new_class = old_classes.get(path), self.classes.get(path)
            is_replaced = bool(path and old_class and new_class) and old_class is not new_class
            result = dict(old) if isinstance(old, dict) and not is_replaced else {}
            for name, value in new.items():
                inner = (*path, name)
                if inner in self._unset and name in result and _value_at(stored, inner) is not _ABSENT:
                    continue
                if value is None and path not in self.classes:  # In a dict, None removes a key.
                    result.pop(name, None)
                else:
                    result[name] = merge(result.get(name), value, inner) if isinstance(value, dict) else value
            return result

        return merge(shown, self._fields, ())

    def as_patch(self, stored: Document) -> Document:
        """Returns the given fields without the unset ones that are stored. It serves a collection without a model."""
        def given(value: Any, path: _Path) -> Any:
            if not isinstance(value, dict):
                return value
            kept = {name for name in value if _value_at(stored, (*path, name)) is not _ABSENT}
            return {
                name: given(inner, (*path, name)) for name, inner in value.items()
                if name not in kept or (*path, name) not in self._unset
            }

        return dict(given(self._fields, ()))


def _given_fields(instance: Any) -> Container[str]:
    """Only pydantic knows which fields the program has left unset."""
    model: Any = type(instance)
    if _is_dataclass(model):
        return _described_fields(model)
    if _is_session_row(instance):
        return set(vars(instance))
    return cast(set[str], instance.model_fields_set if hasattr(instance, "model_dump") else instance.__fields_set__)


def _is_unset(instance: Any, name: str) -> bool:
    model: Any = type(instance)
    field = _described_fields(model).get(name)
    if field is None or name in _given_fields(instance):
        return False

    # pydantic does not notice if a program changes a default in place.
    value = getattr(instance, name)
    if not isinstance(value, (list, dict, set)) and not _is_model(type(value)):
        return True
    # A default that differs each time shows no change.
    first, second = (_attempt(field.default_factory or (lambda: field.default)) for _ in range(2))
    return type(first) is not type(value) or _attempt(lambda: value == first or first != second) is not False
