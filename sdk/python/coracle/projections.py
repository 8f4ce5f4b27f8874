"""Unsets the fields of a model that a read has left out through `fields`, at any level of its joins.

A model gives each missing field its default. That is right only if the read has asked for the field."""

from __future__ import annotations

import copy
import dataclasses
from collections import deque
from typing import Any, NamedTuple

from .computed import _computed_fields
from .errors import Document, _warn_once
from .layouts import _Field, _layout_of
from .loading import _has_id_alias
from .models import _is_model, _key_text, _Path
from .names import _listed_paths
from .patches import _is_position
from .sqlmodels import _is_sql_table
from .unread import _described_fields, _is_set, _partial_instances, _unset_fields

_ARRAY_CLASSES = (list, tuple, set, frozenset, deque)


class _Projection(NamedTuple):
    """What a read returns of one value."""

    paths: frozenset[_Path]  # The empty path stands for the whole value. Without any path, it is not read.
    parts: Document  # the joins that add to it
    is_document: bool = False  # The value is a document, or the list of documents that a join has found.

    @property
    def has_all_fields(self) -> bool:
        return () in self.paths

    @property
    def is_whole(self) -> bool:
        return self.has_all_fields and all(self.child(name).is_whole for name in self.parts)

    def child(self, step: object) -> _Projection:
        if part := self.parts.get(str(step)):
            return _projection(part.get("fields"), part.get("join", {}))
        return _Projection(frozenset(path[1:] for path in self.paths if path[:1] in ((), (step,))), {})

    def at(self, path: _Path) -> _Projection:
        if not path:
            return self
        return (self.elements() if isinstance(path[0], int) else self.child(path[0])).at(path[1:])

    def elements(self) -> _Projection:
        """A read by positions closes the gaps in an array. So only the fields of all those positions count."""
        if self.is_document:
            return self
        positions = {path[0] for path in self.paths if path and _is_position(path[0])}
        paths = [self.child(position).paths for position in positions] or [frozenset()]
        shared = frozenset(
            path for path in frozenset().union(*paths)
            if all(any(path[:len(other)] == other for other in each) for each in paths)
        )
        return _Projection(self.child("*").paths | shared, {})


def _projection(fields: str | None, parts: Document) -> _Projection:
    return _Projection(frozenset(_listed_paths(fields) if fields else [()]), parts, True)


def _without_unread(value: Any, projection: _Projection, source: Any) -> Any:
    """Returns the value with unset fields in place of the defaults of the unread ones. `source` is its JSON."""
    if projection.is_whole:
        return value
    if _is_model(type(value)):
        return _instance_without_unread(value, projection, source)
    if type(value) in _ARRAY_CLASSES:
        elements = projection.elements()
        return type(value)(_without_unread(each, elements, at) for each, at in _with_sources(value, source))
    if isinstance(value, dict):
        value = copy.copy(value)
        for key, inner in value.items():
            value[key] = _without_unread(inner, projection.child(_key_text(key)), _source_at(source, _key_text(key)))
    return value


def _source_at(source: object, name: str) -> Any:
    return source.get(name) if isinstance(source, dict) else None


def _with_sources(elements: Any, source: object) -> list[tuple[Any, Any]]:
    """A validator may have added or removed elements. Their sources are unknown then."""
    if isinstance(source, list) and len(source) == len(elements):
        return list(zip(elements, source))
    return [(each, None) for each in elements]


def _instance_without_unread(instance: Any, projection: _Projection, source: object) -> Any:
    model = type(instance)
    if _is_sql_table(model):
        for name in projection.parts.keys() & model.__sqlmodel_relationships__.keys() & vars(instance).keys():
            related, at = vars(instance)[name], _source_at(source, name)
            for each, at in _with_sources(related, at) if isinstance(related, list) else [(related, at)]:
                _without_unread(each, projection.child(name), at)
    else:
        instance = copy.copy(instance)  # It may be the default of a field, which other instances share.
        if hasattr(instance, "__dict__"):
            object.__setattr__(instance, "__dict__", dict(vars(instance)))  # A copy of pydantic 1 shares this.

    layout, names = _layout_of(model), _described_fields(instance)
    if getattr(model, "__pydantic_root_model__", False) or "__root__" in names:
        inner, sources = dict.fromkeys(names, projection), dict.fromkeys(names, source)
    else:
        inner = {field.name: _of_field(instance, field, projection) for field in layout.own_fields if field.inputs}
        sources = {field.name: _source_at(source, field.stored) for field in layout.own_fields}
    unread = [name for name in names if name in inner and not inner[name].paths]
    unread_parts = []
    holds_partial = False
    for name in (name for name in names if name in inner and inner[name].paths and _is_set(instance, name)):
        if not inner[name].is_whole:
            value = _without_unread(getattr(instance, name), inner[name], sources[name])
            object.__setattr__(instance, name, value)
            holds_partial |= not inner[name].is_document and any(_partial_instances(value))
            if _lacks_parts(value, inner[name]):
                unread_parts.append(f'a part of "{name}"')
    if unread and not unread_parts:  # A validator would not notice that it uses only a part of a dict.
        computed = _computed_fields(instance, source, unread)
        unread_parts = [f'"{name}"' for name in unread if name in computed and _prefers_stored_value(names[name])]
        unread = [name for name in unread if name not in computed]
    if not projection.has_all_fields and any(choice.extra == "allow" for choice in layout.choices):
        unread_parts.append("its extra fields")
    if unread or unread_parts:
        _warn_of_revalidation(model)
    # The dump of pydantic does not call that of an inner instance, so the outer one must give its warning.
    if unread or unread_parts or (holds_partial and not dataclasses.is_dataclass(model)):
        _unset_fields(instance, unread, unread_parts)
    return instance


def _warn_of_revalidation(model: Any) -> None:
    """pydantic builds the new instance without any call that could refuse it."""
    if getattr(model, "model_config", {}).get("revalidate_instances", "never") != "never":
        message = (
            "%s has revalidate_instances, so validating a partly read instance gives its unread fields their defaults. "
            "Do not store the result, or read all its fields."
        )
        _warn_once(message, model.__name__, key=model.__name__)


def _prefers_stored_value(field: object) -> bool:
    """A whole read replaces what __post_init__() has put into a field with init=False. So that may be only a first
    value, such as an empty history, which a write must not store."""
    return isinstance(field, dataclasses.Field) and not field.init


def _of_field(instance: Any, field: _Field, projection: _Projection) -> _Projection:
    """A model may read a field from several places. Another than the stored name counts only if it gave a value."""
    given = instance.model_fields_set if hasattr(instance, "model_dump") else getattr(instance, "__fields_set__", ())
    paths: list[_Path] = [(field.stored,)]
    if field.name in given:
        paths += field.inputs
        if field.stored == "_id" and _has_id_alias(type(instance)):
            paths.append(("id",))
    elif not all(projection.at(path).paths for path in field.inputs if len(path) > 1):
        paths = []
    return next((found for found in map(projection.at, paths) if found.paths), _Projection(frozenset(), {}))


def _lacks_parts(value: Any, projection: _Projection) -> bool:
    """Tells whether a write of the value would lose stored keys or elements. An instance knows that by itself, and a
    join's result is not stored in the document."""
    if projection.has_all_fields or projection.is_document or _is_model(type(value)):
        return False
    if not isinstance(value, _ARRAY_CLASSES):
        return True
    elements = projection.child("*")
    return not elements.paths or any(_lacks_parts(each, elements) for each in value)
