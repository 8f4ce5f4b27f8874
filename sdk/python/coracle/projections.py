"""Refuses a read with `fields` if its model has a field that the read leaves out, at any level of its joins.

The model would show its default there, and a write of that instance would store it."""

from __future__ import annotations

from typing import Any, NamedTuple

from .errors import Document
from .field_rules import _without_root
from .layouts import _Field, _Layout, _layout_of
from .loading import _has_id_alias
from .names import _listed_paths
from .patches import _is_position
from .paths import _Path
from .relationships import _related_models


class _Projection(NamedTuple):
    """What a read returns of one value."""

    paths: frozenset[_Path]  # The empty path stands for the whole value. Without any path, it is not read.
    joins: dict[str, _Projection]  # It is empty if the value and all its joins are whole.

    @property
    def is_whole(self) -> bool:
        return () in self.paths and not self.joins

    def at(self, path: _Path) -> _Projection:
        if not path:
            return self
        if path[0] in self.joins:
            return self.joins[path[0]].at(path[1:])
        paths = frozenset(each[1:] for each in self.paths if each[:1] in ((), path[:1]))
        return _Projection(paths, {}).at(path[1:])

    def of_elements(self) -> _Projection:
        """A * leads to every element of an array, and a name looks into every element. A position leaves others out."""
        paths = (path for path in self.paths if not (path and _is_position(path[0])))
        return _Projection(frozenset(path[1:] if path[:1] == ("*",) else path for path in paths), self.joins)


def _projection(fields: str | None, parts: Document, outer: frozenset[_Path] = frozenset()) -> _Projection:
    """A join without its own `fields` gets `outer`: the names that the outer `fields` has within it."""
    own = _Projection(frozenset(_listed_paths(fields)) if fields else outer or frozenset([()]), {})
    joins = {
        name: _projection(part.get("fields"), part.get("join", {}), own.at((name,)).of_elements().paths)
        for name, part in parts.items()
    }
    return own if own.is_whole and all(each.is_whole for each in joins.values()) else own._replace(joins=joins)


def _require_chosen_fields(model: Any, fields: str | None, parts: Document) -> None:
    """`parts` has the joins, and an empty part for each computed field."""
    projection = _projection(fields, parts)
    if ("id",) in projection.paths and _has_id_alias(model):
        projection = projection._replace(paths=projection.paths | {("_id",)})
    if (path := _unread_path(_layout_of(model), projection)) is not None:
        what = f'"{".".join(path)}", which the read leaves out, at least in part' if path else 'extra="allow"'
        raise TypeError(
            f"{model.__name__} has {what}. Choose more fields, or read into a model that has only the chosen ones."
        )


def _unread_path(layout: _Layout, projection: _Projection) -> _Path | None:
    """Returns the path of a value that the model shows, and of which the read leaves out at least a part."""
    if projection.is_whole:
        return None
    layout, is_partial = _without_root(layout), () not in projection.paths
    if is_partial and (not layout.deep_fields or any(choice.extra == "allow" for choice in layout.choices)):
        return ()

    for choice in layout.choices:
        if choice.elements:
            if choice.kind == "dict" and is_partial:
                return ()
            if (path := _unread_path(choice.elements, projection.of_elements())) is not None:
                return path
        for field in (field for field in choice.fields if field.inputs):
            if (path := _unread_path_in_field(field, projection)) is not None:
                return path

    # The relationships of SQLModel are no fields.
    for name, related in _related_models(layout.sql_table, projection.joins).items() if layout.sql_table else ():
        if (path := _unread_path(_layout_of(related), projection.joins[name])) is not None:
            return (name, *path)
    return None


def _unread_path_in_field(field: _Field, projection: _Projection) -> _Path | None:
    nested = [path for path in field.inputs if len(path) > 1]
    if field.stored in projection.joins and not (nested or field.layout.deep_fields):
        return None  # A dict may take what a join has chosen, since that is not stored in the document.

    # A default would hide a value under a name that was not read. Without a default, the model raises then.
    aliases = [path for path in field.inputs if path != (field.name,)]
    sources = list(dict.fromkeys(aliases if nested else [(field.stored,), *aliases]))
    if field.is_required:
        sources = [path for path in (*sources, *field.inputs) if projection.at(path).paths][:1] or sources
    for source in sources:
        inner = _unread_path(field.layout, projection.at(source)) if projection.at(source).paths else ()
        if inner is not None:
            return (*map(str, source), *inner)
    return None
