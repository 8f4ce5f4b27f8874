"""db.read(): several reads in one request, as of one moment."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Generic, Literal, NoReturn, TypeVar, overload

from .arguments import Fields, Id, _count, _flag, _wrong
from .buckets import Buckets
from .calls import _R, _check_all_options, _option_names, _unknown_option
from .cluster import _Cluster
from .errors import CoracleError, Document
from .joins import Compute, Join, _Relationships
from .lists import _Pages
from .matches import _PAGE_MAX, _send_reads
from .microseconds import _exact_times, _knowing_digits
from .operators import Filter
from .queries import (
    Collation, Expand, Nulls, Page, Row, Scored, T, Words, _count_query, _document_path, _encode_expand, _first_query,
    _groups_query, _joining_of, _list_query, _load, _load_row, _model_of, _Named, _Query, _ranked, _Source,
)
from .where import _NO_WHERE, _filter_of_document

_Result = TypeVar("_Result", covariant=True)


class Read(Generic[_Result]):
    """Describes a read. db.read() returns its result in its place."""

    def __init__(self, request: Document, finish: Callable[[Document], _Result]) -> None:
        self._request, self._finish = request, finish

    def __bool__(self) -> NoReturn:
        raise TypeError("A view only describes reads. Return this one from the function, and test its result.")


class View:
    """Describes the reads of db.read(). Its methods are those of a collection, with the collection or its name first.
    They send nothing, so with AsyncCoracle they are not awaited."""

    def __init__(self, db: _Cluster) -> None:
        self._db = db

    @overload
    def get(
        self, collection: _Named[T], id: Id, *, expand: None = None, join: _Relationships | None = None,
        where: Filter = _NO_WHERE,
    ) -> Read[T | None]: ...

    @overload
    def get(
        self, collection: _Named[T], id: Id, *, expand: Expand, where: Filter = _NO_WHERE
    ) -> Read[Row[T] | None]: ...

    @overload
    def get(
        self, collection: Id, id: Id, *, expand: None = None, where: Filter = _NO_WHERE
    ) -> Read[Document | None]: ...

    @overload
    def get(
        self, collection: Id, id: Id, *, expand: Expand, where: Filter = _NO_WHERE
    ) -> Read[Row[Document] | None]: ...

    @overload
    def get(
        self, collection: _Source, id: Id, *, join: Join | None = None, compute: Compute | None = None, into: type[_R],
        where: Filter = _NO_WHERE,
    ) -> Read[_R | None]: ...

    @overload
    def get(
        self, collection: _Source, id: Id, *, join: Join, compute: Compute | None = None, where: Filter = _NO_WHERE
    ) -> Read[Any | None]: ...

    @overload
    def get(
        self, collection: _Source, id: Id, *, compute: Compute, where: Filter = _NO_WHERE
    ) -> Read[Any | None]: ...

    def get(
        self, collection: _Source, id: Id, *, expand: Expand | None = None, join: Join | None = None,
        compute: Compute | None = None, into: type[Any] | None = None, where: Filter = _NO_WHERE,
    ) -> Read[Any]:
        return self._document(collection, id, where, expand, join, compute, into)

    @_exact_times
    def _document(
        self, collection: _Source, id: Id, where: Filter, expand: object, join: object, compute: object,
        into: object,
    ) -> Read[Any]:
        if where is not _NO_WHERE or compute is not None:
            filter = _filter_of_document(self._db, _model_of(collection), id, where)
            query = _first_query(
                self._db, collection, filter, None, None, None, None, None, expand, None, None, join, compute, into
            )
            return self._one_page(query, lambda page: next(iter(page.documents), None))
        request: Document = {"path": _document_path(collection, id)}
        if joining := _joining_of(self._db, collection, expand, join, compute, into):
            if joining.parts:
                request["join"] = joining.parts
            load = joining.load
            return Read(request, lambda result: load(result["document"]))
        if encoded := _encode_expand(expand)[0]:
            request["expand"] = encoded
            return Read(request, lambda result: result["document"] and _load_row(collection, expand, result))
        return Read(request, lambda result: _load(collection, result["document"]))

    @overload
    def page(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None, expand: None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        join: _Relationships | None = None,
    ) -> Read[Page[T]]: ...

    @overload
    def page(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None, expand: Expand,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
    ) -> Read[Page[Row[T]]]: ...

    @overload
    def page(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, match: str | None = None,
        words: Words = None, with_score: Literal[True],
    ) -> Read[Page[Scored[T]]]: ...

    @overload
    def page(
        self, collection: Id, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, match: str | None = None,
        words: Words = None, with_score: bool = False,
    ) -> Read[Page[Any]]: ...

    @overload
    def page(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, join: Join | None = None,
        compute: Compute | None = None, into: type[_R],
    ) -> Read[Page[_R]]: ...

    @overload
    def page(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, with_score: bool = False, join: Join,
        compute: Compute | None = None, into: type[Any] | None = None,
    ) -> Read[Page[Any]]: ...

    @overload
    def page(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, with_score: bool = False,
        compute: Compute, into: type[Any] | None = None,
    ) -> Read[Page[Any]]: ...

    @_exact_times
    def page(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int = 100, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, match: str | None = None,
        words: Words = None, with_score: bool = False, join: Join | None = None, compute: Compute | None = None,
        into: type[Any] | None = None,
    ) -> Read[Page[Any]]:
        limit = _count("limit", limit)
        query = _list_query(
            self._db, collection, filter, sort, collation, nulls, limit, offset, fields, expand, q, search, join,
            compute, into, counts=True,
        )
        return self._one_page(_ranked(query, match, words, with_score), lambda page: page)

    @_exact_times
    def count(
        self, collection: _Source, filter: Filter | None = None, *, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, join: Join | None = None, compute: Compute | None = None,
    ) -> Read[int]:
        query = _count_query(self._db, collection, filter, q, search, join, compute)
        return self._one_page(_ranked(query, match, words), lambda page: page.total)

    @_exact_times
    def groups(
        self, collection: _Source, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None,
        min: Fields = None, max: Fields = None, avg: Fields = None, count_distinct: Fields = None, sort: Fields = None,
        collation: Collation = None, nulls: Nulls = None, limit: int | None = None, offset: int | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        buckets: Buckets = None, having: Filter | None = None, join: Join | None = None, compute: Compute | None = None,
    ) -> Read[list[Document]]:
        query = _groups_query(
            self._db, collection, filter, sort, collation, nulls, limit, offset, q, search, by=by, buckets=buckets,
            having=having, join=join, compute=compute, sum=sum, min=min, max=max, avg=avg,
            count_distinct=count_distinct,
        )
        return self._one_page(_ranked(query, match, words), lambda page: page.documents)

    def _one_page(self, query: _Query, pick: Callable[[Page[Any]], _R]) -> Read[_R]:
        def finish(result: Document) -> _R:
            pages = _Pages(self._db, query)
            page = pages.take(result)
            if not pages.is_complete:  # A further page would be of a later moment.
                detail = f'The read of "{query.collection}" exceeds 1,000 documents or 2 MiB. Lower its limit.'
                raise CoracleError({"code": "result_too_large", "detail": detail})
            return pick(page)

        return Read(_Pages(self._db, query).next_query().as_read(), finish)


_check_all_options(View)


async def _explain(db: _Cluster, collection: _Named[Any], filter: Filter | None, options: Document) -> Document:
    known = list(dict.fromkeys(["count", *_option_names(View.page), *_option_names(View.groups)]))
    for name in options:
        if name not in known:
            raise _unknown_option("explain", name, known)

    is_grouped = any(options.get(name) for name in ("by", "sum", "min", "max", "avg", "count_distinct"))
    is_list = _flag("count", options.pop("count", None)) is False and not is_grouped
    if is_list and options.get("limit") is None:
        options["limit"] = _PAGE_MAX
    describe: Any = View(db).groups if is_grouped else View(db).page
    read = {**describe(collection, filter, **options)._request, "explain": True}
    [result] = await _send_reads(db, [{**read, "count": False} if is_list else read])
    plan: Document = result["plan"]
    return plan


async def _read_together(db: _Cluster, choose: Callable[[View], object]) -> Any:
    if not callable(choose):
        raise _wrong("The argument of read()", choose, "a function, such as lambda view: (view.get(...), ...)")
    chosen = await _knowing_digits(db, lambda: db._runtime.resolve(choose(View(db))))
    if not isinstance(chosen, (tuple, list, Mapping)):
        raise _wrong("The result of read()'s function", chosen, "a tuple, a list or a dict of the view's reads")
    reads = list(chosen.values() if isinstance(chosen, Mapping) else chosen)
    for read in reads:
        if not isinstance(read, Read):
            raise _wrong("A value that read()'s function has returned", read, "a read of its view")
    results = await _send_reads(db, [read._request for read in reads]) if reads else []
    values = [read._finish(result) for read, result in zip(reads, results)]
    if isinstance(chosen, Mapping):
        return dict(zip(chosen, values))
    return tuple(values) if isinstance(chosen, tuple) else values
