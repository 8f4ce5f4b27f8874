"""The arguments and results of calls with a filter. Collections, db.read() and transactions share them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Generic, Literal, NamedTuple, Optional, TypeVar, Union
from urllib.parse import unquote

from .arguments import _LEFT_OUT, Id, _collection_name, _fields, _flag, _optional_count, _query, _segment, _wrong
from .buckets import _encode_buckets
from .calls import _R
from .cluster import _Cluster
from .errors import Document
from .field_rules import _rules_of
from .filters import _encode_filter, _filtered_collections, _refuse_ne_with_list, _Selection
from .joins import _AddedFields, _joined_collections, _Joining, _masked_error
from .loading import _load_document
from .names import _conditions_in, _has_names_to_check, _listed_paths, _require_query_names, _sort_paths, _Steps, _steps
from .values import _stringify

T = TypeVar("T", bound=Any)  # A dict or a model. With this bound, generic code may still read fields of a T.
_Stored = TypeVar("_Stored", covariant=True)

_WHERE_BYTES_MAX = 4096  # A read has 8 KiB for all but its `filter`.


class _Named(Generic[_Stored]):
    """A collection of either client."""

    _coracle_kind = "collection"
    name: str


_Source = Union[_Named[Any], Id]
Expand = Mapping[str, _Source]
Collation = Optional[Literal["caseless"]]
Nulls = Optional[Literal["last"]]
Words = Optional[Literal["all", "any", "typing"]]

if TYPE_CHECKING:
    class Page(NamedTuple, Generic[_R]):
        documents: list[_R]
        total: int

    class Row(NamedTuple, Generic[T]):
        document: T
        expanded: Document

    class CursorPage(NamedTuple, Generic[_R]):
        documents: list[_R]
        next: str | None

    class Scored(NamedTuple, Generic[T]):
        document: T
        score: float
        expanded: Document
else:
    class Page(NamedTuple):  # Before Python 3.11, a named tuple cannot be generic.
        documents: list
        total: int  # The number of all matches, without the limit and the offset.

    class Row(NamedTuple):
        document: dict
        expanded: dict  # For each field of `expand`: a document, None, or a list of these.

    class CursorPage(NamedTuple):
        documents: list
        next: Optional[str]  # The cursor of the next page, which needs no escaping in a URL. None on the last page.

    class Scored(NamedTuple):
        document: dict
        score: float  # A greater score is better.
        expanded: dict  # It is empty without `expand`.

    for _generic in (Page, Row, CursorPage, Scored):
        _generic.__class_getitem__ = classmethod(type(list[int]))


class _Query(NamedTuple):
    """The documents of a collection that a filter and further parameters of the API choose."""

    collection: str
    selection: _Selection
    parameters: Document  # A parameter that is None is left out.
    limit: int | None = None  # It counts for all pages together.
    is_grouped: bool = False
    expanded: Sequence[str] = ()  # The collections that `expand` names.
    load: Callable[[Document], Any] | None = None  # It makes a model, a Row or a Scored of each document of a page.
    joining: _Joining | None = None  # `load` uses it, if the query has `join`, `compute` or `into`.

    def with_parameters(self, **more: object) -> _Query:
        return _Query(self.collection, self.selection, {**self.parameters, **more}, *self[3:])

    def related_collections(self) -> list[str]:
        """Returns those of `join` and $has."""
        return [*_filtered_collections(self.selection.whole), *_joined_collections(self.parameters.get("join") or {})]

    def url(self, path: str) -> str:
        conditions, rest, *_ = self.selection
        return path + _query(conditions, **self.parameters, filter=rest)

    def as_read(self) -> Document:
        """Returns a read of /v1/reads, which a transaction's check takes too."""
        conditions, rest, whole = self.selection
        read: Document = {"path": _segment(self.collection)}
        if conditions and len(",".join(conditions)) <= _WHERE_BYTES_MAX:
            read.update(where=[unquote(each) for each in conditions], filter=rest)
        else:
            read.update(filter=whole)
        return {name: value for name, value in {**read, **self.parameters}.items() if value is not None}


def _model_of(collection: object) -> Any:
    return getattr(collection, "_model", None)


def _document_path(collection: object, id: object) -> str:
    return f"{_segment(_collection_name(collection))}/{_segment(id)}"


def _encode_expand(expand: object) -> tuple[str | None, list[str]]:
    """Returns the parameter, and the collections that it names."""
    if expand is None:
        return None, []
    if not (isinstance(expand, Mapping) and expand and all(isinstance(field, str) for field in expand)):
        raise _wrong("expand", expand, 'a dict with a collection for at least one field, such as {"user": "users"}')
    names = [_collection_name(collection) for collection in expand.values()]
    for name in names:
        if "," in name or ":" in name:
            raise TypeError(f'expand has "{name}", which is no name of a collection.')
    return ",".join(f"{_stringify(field)}:{name}" for field, name in zip(expand, names)), names


def _load(collection: object, found: Any) -> Any:
    """Returns a document, or an expansion's list of them, as the collection's model if it has one."""
    if isinstance(found, list):
        return [_load(collection, each) for each in found]
    return _load_document(_model_of(collection), found)


def _load_row(collection: object, expand: Any, row: Document) -> Row[Any]:
    expanded = {field: _load(expand.get(field), found) for field, found in row["expanded"].items()}
    return Row(_load(collection, row["document"]), expanded)


class _ModelLoader:
    """Makes an instance of each whole document of a page. A page may also come with its _Instances already."""

    def __init__(self, model: Any) -> None:
        self.model = model

    def __call__(self, document: Document) -> Any:
        return _load_document(self.model, document)


def _loader(collection: object, fields: object, expand: object = None) -> Callable[[Document], Any] | None:
    has_model = _model_of(collection) is not None
    if has_model and fields is not None:
        raise TypeError("A model would show its defaults in place of the other fields. Use `into`, or db[name].")
    if expand is not None:
        return lambda row: _load_row(collection, expand, row)
    return _ModelLoader(_model_of(collection)) if has_model else None


def _joining_of(
    db: _Cluster, collection: object, expand: object, join: object, compute: object, into: object
) -> _Joining | None:
    if join is None and compute is None and into is None:
        return None
    if expand is not None:
        raise TypeError('expand does not work with join, compute or into. Write it as a join with "one".')
    return _Joining(collection, join, compute, into, db._time_format)


def _added_fields(db: _Cluster, collection: object, join: object, compute: object) -> _AddedFields | None:
    return None if join is None and compute is None else _AddedFields(collection, join, compute, db._time_format)


def _order(sort: object, collation: object, nulls: object) -> Document:
    if collation not in (None, "caseless"):
        raise _wrong("collation", collation, '"caseless" or None')
    if nulls not in (None, "last"):
        raise _wrong("nulls", nulls, '"last" or None')
    return {"sort": _fields("sort", sort), "collation": collation, "nulls": nulls}


def _words(q: object, search: object) -> Document:
    """An empty search box finds everything."""
    if q is not None and not isinstance(q, str):
        raise _wrong("q", q, "a string")
    fields = _fields("search", search)
    return {"q": q, "search": fields} if q and q.strip() else {}


def _ranked(query: _Query, match: object, words: object, with_score: object = False) -> _Query:
    """Adds a ranked search. An empty search box finds everything, with the score 0."""
    if match is not None and not isinstance(match, str):
        raise _wrong("match", match, "a string")
    if words not in (None, "all", "any", "typing"):
        raise _wrong("words", words, '"all", "any" or "typing"')
    has_scores, has_words = _flag("with_score", with_score), bool(match and match.strip())
    if has_words:
        query = query.with_parameters(match=match, words=words, **{"with": "score" if has_scores else None})
    load: Callable[[Document], Any] = query.load or (lambda document: document)

    def load_scored(row: Document) -> Scored[Any]:
        document, expanded = load(row) if query.expanded else (load(row["document"] if has_words else row), {})
        return Scored(document, float(row["score"]) if has_words else 0.0, expanded)

    return query._replace(load=load_scored) if has_scores else query


def _matches(
    db: _Cluster, collection: object, filter: object, q: object, search: object, added: _AddedFields | None = None,
    **parameters: object,
) -> _Query:
    filter = {} if filter is None else filter
    if added:
        selection = added.encode_filter(filter)
        parameters.update(added.parameters())
        added.require_names(*_parameter_paths(parameters | _words(q, search)))
        return _Query(_collection_name(collection), selection, {**_words(q, search), **parameters})

    selection = _encode_filter(filter, db._time_format, _model_of(collection))
    query = _Query(_collection_name(collection), selection, {**_words(q, search), **parameters})
    _require_parameter_names(query, collection)
    return query


def _require_parameter_names(query: _Query, collection: object) -> None:
    if _has_names_to_check(model := _model_of(collection)):
        _require_query_names(model, *_parameter_paths(query.parameters))


def _parameter_paths(given: Document) -> tuple[list[_Steps], list[_Steps]]:
    """Returns the paths that the parameters compare, and those that they order or add up."""
    sorted_by = [] if "group" in given else _sort_paths(given.get("sort"))  # The order of groups names their totals.
    totals = _listed_paths(*map(given.get, ("sum", "min", "max", "avg")))
    return list(_listed_paths(*map(given.get, ("group", "count_distinct", "search")))), [*sorted_by, *totals]


def _matches_to_change(
    db: _Cluster, collection: object, filter: object, q: object, search: object, sort: object, collation: object,
    nulls: object,
) -> _Query:
    """A change needs a filter, and an empty search box must not change everything."""
    if q is None or (isinstance(q, str) and not (q := q.strip())):
        raise TypeError("q is blank or None, so it would select every document. Give it a word, or leave it out.")
    q = None if q is _LEFT_OUT else q
    if q is None and search is not None:
        raise TypeError("search only names the fields in which q is looked for, but q is missing.")
    name, selection = _collection_name(collection), _encode_filter(filter, db._time_format, _model_of(collection))
    _refuse_ne_with_list(selection.whole)
    query = _Query(name, selection, {**_words(q, search), **_order(sort, collation, nulls)})
    _require_parameter_names(query, collection)
    return query


def _list_query(
    db: _Cluster, collection: object, filter: object, sort: object, collation: object, nulls: object, limit: object,
    offset: object, fields: object, expand: object, q: object, search: object, join: object, compute: object,
    into: object, *, counts: bool,
) -> _Query:
    encoded, expanded = _encode_expand(expand)
    joining = _joining_of(db, collection, expand, join, compute, into)
    query = _matches(
        db, collection, filter, q, search, joining, **_order(sort, collation, nulls),
        offset=_optional_count("offset", offset), fields=_fields("fields", fields), expand=encoded,
        count=None if counts else False,
    )
    load: Callable[[Document], Any] | None
    if joining:
        if fields is not None:
            joining.require_fields(query.parameters["fields"])
        if joining.loads_plainly():
            load = _ModelLoader(joining.model) if joining.model else None
        else:
            load = joining.load
    else:
        load = _loader(collection, fields, expand)
    most = _optional_count("limit", limit)
    return _Query(query.collection, query.selection, query.parameters, most, False, expanded, load, joining)


def _first_query(
    db: _Cluster, collection: object, filter: object, sort: object, collation: object, nulls: object, offset: object,
    fields: object, expand: object, q: object, search: object, join: object, compute: object, into: object,
) -> _Query:
    """An unset variable must not return an arbitrary document."""
    if filter is None:
        raise _wrong("The filter", filter, "a dict. {} matches all documents")
    return _list_query(
        db, collection, filter, sort, collation, nulls, 1, offset, fields, expand, q, search, join, compute, into,
        counts=False,
    )


def _count_query(
    db: _Cluster, collection: object, filter: object, q: object, search: object, join: object, compute: object
) -> _Query:
    added = _added_fields(db, collection, join, compute)
    # The request returns one document. Beside `fields`, a node would refuse its joins of whole documents.
    return _matches(db, collection, filter, q, search, added, fields=None if added else "id")._replace(limit=0)


def _path_of_group_column(name: str) -> _Steps:
    """Returns the field whose values a column of the groups has."""
    path = _steps(name)
    return path[1:] if len(path) > 1 and path[0] in ("group", "min", "max") else path


def _encode_having(db: _Cluster, having: object, added: _AddedFields | None, period_field: str | None) -> Document:
    if not isinstance(having, Mapping):
        raise _wrong("having", having, 'a filter on the columns of the groups, such as {"count": gt(1)}')
    conditions = added.with_times_as_text(having, _path_of_group_column) if added else having
    encoded = _encode_filter(conditions, db._time_format).whole

    # A node knows a period by its edge, and not by the name that the client gives it.
    for path, _ in _conditions_in(encoded) if period_field else ():
        if ".".join(path) in (period_field, f"group.{period_field}"):
            raise TypeError(f'having cannot choose among the periods of "{period_field}". Use the filter for that.')
    return encoded


def _groups_query(
    db: _Cluster, collection: object, filter: object, sort: object, collation: object, nulls: object, limit: object,
    offset: object, q: object, search: object, *, by: object, buckets: object, having: object, join: object,
    compute: object, **totals: object,
) -> _Query:
    if not (by or any(totals.values())):
        raise TypeError("groups() needs by, sum, min, max, avg or count_distinct.")
    fields_of_totals = {name: _fields(name, fields) for name, fields in totals.items()}
    group = _fields("by", by)
    added = _added_fields(db, collection, join, compute)
    shows_masked = added.shows_masked if added else _rules_of(collection).shows_masked
    if any(map(shows_masked, _listed_paths(group, *fields_of_totals.values()))):
        raise _masked_error("groups()")
    edges, periods = _encode_buckets(buckets, group, db._time_format, added)
    query = _matches(
        db, collection, filter, q, search, added, group=group, buckets=edges, **fields_of_totals,
        **_order(sort, collation, nulls), offset=_optional_count("offset", offset),
    )
    if having is not None:
        query = query.with_parameters(having=_encode_having(db, having, added, periods.field if periods else None))
    if periods:
        query = query._replace(load=periods.rename)
    return query._replace(limit=None if limit == "all" else _optional_count("limit", limit), is_grouped=True)
