"""The options `join`, `compute` and `into` of a read. A join is a dict of parts, or a list of a SQLModel's
relationships."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any, Union

from .arguments import _collection_name, _fields, _optional_count, _wrong
from .calls import _R
from .errors import Document
from .expressions import Expression, _encode_expression, _encode_for_model, _operand_paths
from .field_rules import _rules_of
from .filters import _JUNCTIONS, _encode_filter, _encode_relation, _filtered_collections, _Selection
from .layouts import _Layout, _layout_of
from .loading import _load_document
from .microseconds import _for_related
from .models import _is_model
from .names import _filter_paths, _listed_paths, _require_query_names, _sort_paths, _Steps, _steps
from .operators import Operators
from .projections import _require_chosen_fields
from .relationships import _load_with_relationships, _relationship_parts, _without_links
from .sqlmodels import _is_sql_table
from .values import _encode_other, _kind_of, _TimeFormat

_Relationships = Union[list[str], tuple[str, ...]]
Join = Union[Mapping[str, Mapping[str, Any]], _Relationships]
Compute = Mapping[str, Expression]

_DOCUMENT_KINDS = ("one", "many", "first")
_JOIN_KINDS = (*_DOCUMENT_KINDS, "count", "count_distinct", "sum", "avg", "min", "max")


class _AddedFields:
    """The fields that a read adds to the documents of a collection. `parts` and `expressions` are the parameters `join`
    and `compute`, as a node takes them."""

    def __init__(self, collection: object, join: Any, compute: object, time_format: _TimeFormat) -> None:
        own_model = getattr(collection, "_model", None)
        self._has_relationships = isinstance(join, (list, tuple)) and _is_sql_table(own_model)
        if self._has_relationships:
            join = _relationship_parts(own_model, join, {own_model: _collection_name(collection)})
        self._collection, self._join, self._time_format = collection, join, time_format
        self.parts = {} if join is None else _encode_join(own_model, join, time_format)
        if not isinstance(compute, (Mapping, type(None))):
            raise _wrong("compute", compute, 'a dict such as {"owed": {"minus": ["total", "paid"]}}')
        self.expressions: Document = {}
        for name, given in (compute or {}).items():
            self.expressions[name] = _encode_expression(given, lambda filter: self.encode_filter(filter).whole)
        self.require_names(_operand_paths(list(self.expressions.values())))

    def parameters(self) -> Document:
        return {"join": self.parts or None, "compute": self.expressions or None}

    def has(self, name: str) -> bool:
        return name in self.parts or name in self.expressions

    def locate(self, path: _Steps) -> tuple[object, _Steps]:
        """Returns the collection that stores a path's value, and the path there. A number that the node works out has
        no collection."""
        if path and path[0] in self.expressions:
            return None, path
        return _locate(self._collection, self._join, path)

    def require_names(self, compared: Iterable[_Steps] = (), ordered: Iterable[_Steps] = ()) -> None:
        """Lets the model that stores a path check its name."""
        for source, path in map(self.locate, compared):
            _require_query_names(getattr(source, "_model", None), [path])
        for source, path in map(self.locate, ordered):
            _require_query_names(getattr(source, "_model", None), ordered=[path])

    def encode_filter(self, filter: object) -> _Selection:
        selection = _encode_filter(self.with_times_as_text(filter), self._time_format)
        self.require_names(*_filter_paths(selection.whole))
        return selection

    def shows_masked(self, path: _Steps) -> bool:
        """Tells whether the value is masked, or is computed from a masked one."""
        pending, seen = [path], {path}
        while pending:
            source, steps = self.locate(each := pending.pop())
            if _rules_of(source).shows_masked(steps) or _has_masked_total(self._join, each[:1]):
                return True
            operands = set(_operand_paths(self.expressions.get(each[0]))) - seen
            pending += operands
            seen |= operands
        return False

    def encode_for(self, path: _Steps, encode: Callable[[_Steps], _R]) -> _R:
        """Encodes values that are compared with the path. The table that stores it decides whether times keep their
        microseconds. `encode` gets the path in that table."""
        source, steps = self.locate(path)
        return encode(steps) if source in (None, self._collection) else _for_related(source, lambda: encode(steps))

    def with_times_as_text(self, filter: Any, path_of: Callable[[str], _Steps] = _steps) -> Any:
        """Returns the filter with the times for joined fields already encoded. It leaves mistakes to the encoder."""
        if not self.parts or not isinstance(filter, Mapping):
            return filter

        def convert(key: object, value: Any) -> object:
            if key in _JUNCTIONS and isinstance(value, Iterable) and not isinstance(value, (str, Mapping)):
                return [self.with_times_as_text(each, path_of) for each in value]
            if key in _JUNCTIONS:
                return self.with_times_as_text(value, path_of)
            if isinstance(key, str) and path_of(key)[0] in self.parts:
                return self.encode_for(path_of(key), lambda _: _with_texts(value, self._time_format))
            return value

        return {key: convert(key, value) for key, value in filter.items()}


class _Joining(_AddedFields):
    """Also loads the documents that have these fields."""

    def __init__(
        self, collection: object, join: object, compute: object, into: object, time_format: _TimeFormat
    ) -> None:
        if into is not None and not _is_model(into):
            raise _wrong("into", into, "a dataclass or a pydantic model")
        super().__init__(collection, join, compute, time_format)
        self.model: Any = into  # Without one, the results are dicts.
        if self._has_relationships:
            self.model = into or getattr(collection, "_model", None)
        self._is_sql_table = _is_sql_table(self.model)
        _refuse_unmasking(collection, self._join, _layout_of(self.model))
        self.require_fields(None)  # A join may choose fields too.
        # No validator of the collection's model knows these values, so `into` does not help.
        for name in self.expressions:
            if self.shows_masked((name,)):
                raise _masked_error(f'The computed "{name}"')
        if _has_masked_total(self._join, self.parts):
            raise _masked_error("A total of the join")

    def require_fields(self, fields: str | None) -> None:
        """Takes the fields that the read chooses of the outermost document."""
        if self.model is not None:
            _require_chosen_fields(self.model, fields, {**self.parts, **dict.fromkeys(self.expressions, {})})

    def without_added(self, document: Document) -> Document:
        return {name: value for name, value in document.items() if not self.has(name)}

    def load(self, document: Document | None) -> Any:
        if document is not None and self._has_relationships:
            document = _without_links(document, self.parts)
        if self._is_sql_table:
            return _load_with_relationships(self.model, document, self.parts)
        return _load_document(self.model, document)

    def loads_plainly(self) -> bool:
        """Tells whether load() does no more than read the document with the model, if there is one."""
        return not (self._has_relationships or self._is_sql_table)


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
        if isinstance(of := part.get("of"), Mapping):
            part["of"] = _for_related(part[kind], lambda: _encode_for_model(of, time_format, related))
        ordered = _operand_paths(of) if isinstance(of, str) and kind != "count_distinct" else ()
        _require_query_names(related, _operand_paths(part.get("of")), [*_sort_paths(part["sort"]), *ordered])
        parts[name] = {option: value for option, value in part.items() if value is not None}
    return parts


def _locate(collection: object, join: Any, path: _Steps) -> tuple[object, _Steps]:
    """Follows a path through a valid join."""
    if not (join and path and path[0] in join):
        return collection, path
    part = join[path[0]]
    [kind] = part.keys() & _JOIN_KINDS
    if kind in ("min", "max"):
        return part[kind], _steps(str(part.get("of")))
    return _locate(part[kind], part.get("join"), path[1:]) if kind in _DOCUMENT_KINDS else (None, path)


def _with_texts(value: Any, time_format: _TimeFormat) -> object:
    """Returns a condition with each time as text."""
    if _kind_of(value) == "operators":
        return Operators(tuple((name, _with_texts(operand, time_format)) for name, operand in value._conditions))
    if isinstance(value, Mapping):
        return {key: _with_texts(inner, time_format) for key, inner in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        texts = [_with_texts(inner, time_format) for inner in value]
        return texts if isinstance(value, (list, tuple)) else set(texts)
    return _encode_other(time_format, value) if isinstance(value, datetime) else value


def _refuse_unmasking(collection: object, join: Any, layout: _Layout, fields: object = None) -> None:
    """Takes a valid join, and the layout of what its documents become. Only that model's validators run on them."""
    for rule in _rules_of(collection).masked:
        chosen = {path[0] for path in _listed_paths(_fields("fields", fields)) if path}
        if (not chosen or rule[0] in chosen) and _shows_as_stored(layout, rule):
            name = _collection_name(collection)
            raise TypeError(
                f'The read would show the masked fields of "{name}", since no validator gets "{".".join(rule)}". Pass '
                f'`into` with a model that masks or lacks them, or use db["{name}"] to get the stored values.'
            )

    for name, part in (join or {}).items():
        [kind] = part.keys() & _JOIN_KINDS
        # A class may mask the whole join, or lack it. SQLModel reads a relationship with the related class.
        if kind in _DOCUMENT_KINDS and not (layout.own_fields and (layout.has_own_code or layout.hides(name))):
            inner = layout.child(name)
            is_array = any(choice.elements and choice.kind != "dict" for choice in inner.choices)
            _refuse_unmasking(part[kind], part.get("join"), inner.child("*") if is_array else inner, part.get("fields"))


def _shows_as_stored(layout: _Layout, path: _Steps) -> bool:
    """Tells whether the value reaches the program without passing a validator or a serializer."""
    for step in path:
        if layout.has_own_code or (layout.own_fields and not layout.named(step) and layout.hides(step)):
            return False
        layout = layout.child(step)
    return not layout.alters_values


def _has_masked_total(join: Any, names: Iterable[str]) -> bool:
    """Looks at these parts of a valid join, and at the parts within them."""
    for part in (join[name] for name in names if join and name in join):
        [kind] = part.keys() & _JOIN_KINDS
        operands, inner = _operand_paths(part.get("of")), part.get("join") or {}
        if any(map(_rules_of(part[kind]).shows_masked, operands)) or _has_masked_total(inner, inner):
            return True
    return False


def _masked_error(what: str) -> TypeError:
    return TypeError(
        f"{what} would show the masked fields as they are stored. Leave them out, or use the collection without its "
        "model."
    )


def _joined_collections(parts: Document) -> Iterator[str]:
    for part in parts.values():
        yield from (part[kind] for kind in _JOIN_KINDS if kind in part)
        yield from _filtered_collections(part.get("filter", {}))
        yield from _joined_collections(part.get("join", {}))
