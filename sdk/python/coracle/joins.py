"""The options `join` and `into` of a read. A join is a dict of parts, or a list of a SQLModel's relationships."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Union

from .arguments import _collection_name, _fields, _optional_count, _wrong
from .errors import Document
from .field_rules import _rules_of
from .filters import _encode_relation, _filtered_collections
from .loading import _load_document
from .models import _is_model
from .names import _listed_paths, _require_query_names, _sort_paths
from .projections import _Projection, _projection, _without_unread
from .relationships import _load_with_relationships, _relationship_parts, _without_links
from .sqlmodels import _is_sql_table
from .values import _TimeFormat

_Relationships = Union[list[str], tuple[str, ...]]
Join = Union[Mapping[str, Mapping[str, Any]], _Relationships]

_JOIN_KINDS = ("one", "many", "first", "count")


class _Joining:
    """`parts` is the join as a node takes it."""

    def __init__(self, collection: object, join: object, into: object, time_format: _TimeFormat) -> None:
        if into is not None and not _is_model(into):
            raise _wrong("into", into, "a dataclass or a pydantic model")
        own_model = getattr(collection, "_model", None)
        self.model: Any = into  # Without one, the results are dicts.
        self._has_relationships = False
        if isinstance(join, (list, tuple)) and _is_sql_table(own_model):
            self.model, self._has_relationships = into or own_model, True
            join = _relationship_parts(own_model, join, {own_model: _collection_name(collection)})
        self.parts = {} if join is None else _encode_join(own_model, join, time_format)
        self._is_sql_table = _is_sql_table(self.model)
        self._projections: dict[str | None, _Projection] = {}  # by the fields of the outermost document
        if self.model is None:
            _refuse_unmasking(collection, join)

    def load(self, document: Document | None, fields: str | None = None) -> Any:
        """`fields` are those of the outermost document, if the read has chosen some."""
        if document is not None and self._has_relationships:
            document = _without_links(document, self.parts)
        if self.model is None:
            return document
        if self._is_sql_table:
            instance = _load_with_relationships(self.model, document, self.parts, fields)
        else:
            instance = _load_document(self.model, document)
        if fields not in self._projections:
            self._projections[fields] = _projection(fields, self.parts)
        return _without_unread(instance, self._projections[fields], document, True)


def _encode_join(model: Any, join: object, time_format: _TimeFormat) -> Document:
    """The node checks which options a part may have."""
    if not isinstance(join, Mapping):
        example = '{"owner": {"one": "users", "by": "owner_id"}}'
        raise _wrong("join", join, f"a dict such as {example}, or for a table of SQLModel a list of its relationships")
    parts = {}
    for name, given in join.items():
        kind, part = _encode_relation(f'The join "{name}"', given, _JOIN_KINDS, time_format)
        related = getattr(given[kind], "_model", None)
        part.update({option: _fields(option, given.get(option)) for option in ("fields", "sort")})
        part["limit"] = _optional_count("limit", given.get("limit"))
        if given.get("join") is not None:
            part["join"] = _encode_join(related, given["join"], time_format)
        _require_query_names(model, _listed_paths(part["by"] if kind == "one" else None))
        _require_query_names(related, ordered=_sort_paths(part["sort"]))
        parts[name] = {option: value for option, value in part.items() if value is not None}
    return parts


def _refuse_unmasking(collection: object, join: Any) -> None:
    """Takes a valid join whose results are dicts. No validator runs on these, so nothing would mask their values."""
    if _rules_of(collection).masked:
        name = _collection_name(collection)
        raise TypeError(
            f'A join gives dicts, which would show the masked fields of "{name}". Pass `into` with a model that masks '
            f'them, or use db["{name}"] to get the stored values.'
        )
    for part in (join or {}).values():
        for kind in part.keys() & {"one", "many", "first"}:
            _refuse_unmasking(part[kind], part.get("join"))


def _joined_collections(parts: Document) -> Iterator[str]:
    for part in parts.values():
        yield from (part[kind] for kind in _JOIN_KINDS if kind in part)
        yield from _filtered_collections(part.get("filter", {}))
        yield from _joined_collections(part.get("join", {}))


def _without_joined(document: Document, parts: Document | None) -> Document:
    return {name: value for name, value in document.items() if name not in parts} if parts else document
