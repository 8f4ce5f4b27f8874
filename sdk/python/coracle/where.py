"""The option `where` of a call for one document. A document that does not match it counts as missing."""

from __future__ import annotations

from typing import Any

from .arguments import Id, _name, _query
from .cluster import _Cluster
from .errors import Document
from .filters import _encode_filter, _Selection
from .operators import Filter


class _NoWhere(dict[str, Any]):
    """The default of `where`. None is refused, since an unset variable must not reach another tenant's document."""

    def __repr__(self) -> str:
        return "<no filter>"


_NO_WHERE: Filter = _NoWhere()


def _encode_where(db: _Cluster, model: Any, where: Filter | None) -> _Selection:
    if where is None:
        raise TypeError("where is None, so every document would match. Give it a condition, or leave it out.")
    selection = _encode_filter(where, db._time_format, model)
    if not where:
        raise TypeError("where is empty, so every document would match. Give it a condition.")
    return selection


def _query_with_where(db: _Cluster, model: Any, where: Filter, /, **parameters: object) -> str:
    """Returns the query of a document's URL."""
    if where is _NO_WHERE:
        return _query(**parameters)
    conditions, rest, _ = _encode_where(db, model, where)
    return _query(conditions, **parameters, filter=rest)


def _filter_of_write(db: _Cluster, model: Any, where: Filter) -> Document:
    """Returns the field `filter` of a transaction's write, or no field."""
    return {} if where is _NO_WHERE else {"filter": _encode_where(db, model, where).whole}


def _filter_of_document(db: _Cluster, model: Any, id: Id, where: Filter) -> Filter:
    """A read of /v1/reads takes a filter only for a list. Returns the filter of a list with at most this document."""
    if where is _NO_WHERE:
        return {"id": _name(id, "An id")}
    _encode_where(db, model, where)
    return {"$and": [{"id": _name(id, "An id")}, where]}
