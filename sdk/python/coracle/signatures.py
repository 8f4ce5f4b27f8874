"""The types of the methods whose result depends on their arguments. They serve only type checkers: calls.py derives the
types of both clients' methods from one definition, but cannot carry overloads along."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Mapping, Sequence
from typing import Any, Literal, Protocol, TypeVar, overload

from .arguments import Fields, Id
from .calls import _R
from .errors import Document
from .joins import Compute, Join, _Relationships
from .models import _Storable
from .operators import Filter
from .patches import Patch
from .queries import Collation, Expand, Nulls, Row, T, Words, _Named, _Source
from .reads import Read, View
from .upsert_keys import Key

_Plain = TypeVar("_Plain", covariant=True)
_Expanded = TypeVar("_Expanded", covariant=True)
_WithScore = TypeVar("_WithScore", covariant=True)
_Joined = TypeVar("_Joined", covariant=True)  # Its documents are Any, since a type variable takes no argument.
_T1 = TypeVar("_T1")
_T2 = TypeVar("_T2")
_T3 = TypeVar("_T3")
_T4 = TypeVar("_T4")
_T5 = TypeVar("_T5")
_Later = Coroutine[Any, Any, _R]
_Stream = AsyncGenerator[_R, None]
_Choose = Callable[[View], _R]


class _Get(Protocol[_Plain, _Expanded, _Joined]):
    @overload
    def __call__(
        self, id: Id, *, expand: None = None, join: _Relationships | None = None, where: Filter = ...
    ) -> _Plain: ...

    @overload
    def __call__(self, id: Id, *, expand: Expand, where: Filter = ...) -> _Expanded: ...

    @overload
    def __call__(
        self, id: Id, *, join: Join, compute: Compute | None = None, into: type[Any] | None = None,
        where: Filter = ...,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, id: Id, *, compute: Compute, into: type[Any] | None = None, where: Filter = ...
    ) -> _Joined: ...

    @overload
    def __call__(self, id: Id, *, into: type[Any], where: Filter = ...) -> _Joined: ...


class _List(Protocol[_Plain, _Expanded, _WithScore, _Joined]):
    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, expand: None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        join: _Relationships | None = None,
    ) -> _Plain: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None,
    ) -> _Expanded: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        with_score: Literal[True],
    ) -> _WithScore: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None,
        join: Join, compute: Compute | None = None, into: type[Any] | None = None, with_score: bool = False,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None,
        compute: Compute, into: type[Any] | None = None, with_score: bool = False,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = ..., offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None,
        into: type[Any],
    ) -> _Joined: ...


class _First(Protocol[_Plain, _Expanded, _Joined]):
    @overload
    def __call__(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: None = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, join: _Relationships | None = None,
    ) -> _Plain: ...

    @overload
    def __call__(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None,
    ) -> _Expanded: ...

    @overload
    def __call__(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, join: Join, compute: Compute | None = None,
        into: type[Any] | None = None,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, compute: Compute, into: type[Any] | None = None,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, into: type[Any],
    ) -> _Joined: ...


class _Paginate(Protocol[_Plain, _Expanded, _Joined]):
    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, expand: None = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, join: _Relationships | None = None,
    ) -> _Plain: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, expand: Expand, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None,
    ) -> _Expanded: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, join: Join, compute: Compute | None = None,
        into: type[Any] | None = None,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, compute: Compute, into: type[Any] | None = None,
    ) -> _Joined: ...

    @overload
    def __call__(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, into: type[Any],
    ) -> _Joined: ...


class _TransactionGet(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], id: Id, *, only_fields: Fields = None, join: _Relationships | None = None,
        where: Filter = ...,
    ) -> T | None: ...

    @overload
    def __call__(
        self, collection: Id, id: Id, *, only_fields: Fields = None, where: Filter = ...
    ) -> Document | None: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[_R], where: Filter = ...,
    ) -> _R | None: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, join: Join, compute: Compute | None = None,
        where: Filter = ...,
    ) -> Document | None: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, compute: Compute, where: Filter = ...
    ) -> Document | None: ...


class _AsyncTransactionGet(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], id: Id, *, only_fields: Fields = None, join: _Relationships | None = None,
        where: Filter = ...,
    ) -> _Later[T | None]: ...

    @overload
    def __call__(
        self, collection: Id, id: Id, *, only_fields: Fields = None, where: Filter = ...
    ) -> _Later[Document | None]: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[_R], where: Filter = ...,
    ) -> _Later[_R | None]: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, join: Join, compute: Compute | None = None,
        where: Filter = ...,
    ) -> _Later[Document | None]: ...

    @overload
    def __call__(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, compute: Compute, where: Filter = ...
    ) -> _Later[Document | None]: ...


class _TransactionGetMany(Protocol):
    @overload
    def __call__(self, collection: _Named[T], ids: Iterable[Id], *, only_fields: Fields = None) -> list[T | None]: ...
    @overload
    def __call__(self, collection: Id, ids: Iterable[Id], *, only_fields: Fields = None) -> list[Document | None]: ...


class _TransactionFirst(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, expand: None = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: _Relationships | None = None,
    ) -> T | None: ...

    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None,
        search: Fields = None, only_fields: Fields = None,
    ) -> Row[T] | None: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: None = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None,
    ) -> Document | None: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None, search: Fields = None,
        only_fields: Fields = None,
    ) -> Row[Document] | None: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, join: Join | None = None, compute: Compute | None = None,
        into: type[_R],
    ) -> _R | None: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, join: Join, compute: Compute | None = None,
    ) -> Document | None: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, compute: Compute,
    ) -> Document | None: ...


class _AsyncTransactionGetMany(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], ids: Iterable[Id], *, only_fields: Fields = None
    ) -> _Later[list[T | None]]: ...

    @overload
    def __call__(
        self, collection: Id, ids: Iterable[Id], *, only_fields: Fields = None
    ) -> _Later[list[Document | None]]: ...


class _AsyncTransactionFirst(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, expand: None = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: _Relationships | None = None,
    ) -> _Later[T | None]: ...

    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None,
        search: Fields = None, only_fields: Fields = None,
    ) -> _Later[Row[T] | None]: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: None = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None,
    ) -> _Later[Document | None]: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: Expand, q: str | None = None, search: Fields = None,
        only_fields: Fields = None,
    ) -> _Later[Row[Document] | None]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, join: Join | None = None, compute: Compute | None = None,
        into: type[_R],
    ) -> _Later[_R | None]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, join: Join, compute: Compute | None = None,
    ) -> _Later[Document | None]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, q: str | None = None,
        search: Fields = None, only_fields: Fields = None, compute: Compute,
    ) -> _Later[Document | None]: ...


class _TransactionList(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        expand: None = None, q: str | None = None, search: Fields = None, only_fields: Fields = None,
        join: _Relationships | None = None,
    ) -> list[T]: ...

    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None, expand: Expand,
        q: str | None = None, search: Fields = None, only_fields: Fields = None,
    ) -> list[Row[T]]: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, only_fields: Fields = None,
    ) -> list[Any]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[_R],
    ) -> list[_R]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: Join,
        compute: Compute | None = None,
    ) -> list[Document]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, compute: Compute,
    ) -> list[Document]: ...


class _AsyncTransactionList(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        expand: None = None, q: str | None = None, search: Fields = None, only_fields: Fields = None,
        join: _Relationships | None = None,
    ) -> _Later[list[T]]: ...

    @overload
    def __call__(
        self, collection: _Named[T], filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None, expand: Expand,
        q: str | None = None, search: Fields = None, only_fields: Fields = None,
    ) -> _Later[list[Row[T]]]: ...

    @overload
    def __call__(
        self, collection: Id, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, only_fields: Fields = None,
    ) -> _Later[list[Any]]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[_R],
    ) -> _Later[list[_R]]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: Join,
        compute: Compute | None = None,
    ) -> _Later[list[Document]]: ...

    @overload
    def __call__(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, compute: Compute,
    ) -> _Later[list[Document]]: ...


class _TransactionInsert(Protocol):
    @overload
    def __call__(self, collection: _Named[T], document: _Storable, *, expires_in: int | None = None) -> T: ...

    @overload
    def __call__(self, collection: Id, document: _Storable, *, expires_in: int | None = None) -> Document: ...


class _AsyncTransactionInsert(Protocol):
    @overload
    def __call__(self, collection: _Named[T], document: _Storable, *, expires_in: int | None = None) -> _Later[T]: ...

    @overload
    def __call__(self, collection: Id, document: _Storable, *, expires_in: int | None = None) -> _Later[Document]: ...


class _TransactionUpsert(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], key: Key, *, create: _Storable | None = None, update: Patch | None = None
    ) -> T: ...

    @overload
    def __call__(
        self, collection: Id, key: Key, *, create: _Storable | None = None, update: Patch | None = None
    ) -> Document: ...


class _AsyncTransactionUpsert(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], key: Key, *, create: _Storable | None = None, update: Patch | None = None
    ) -> _Later[T]: ...

    @overload
    def __call__(
        self, collection: Id, key: Key, *, create: _Storable | None = None, update: Patch | None = None
    ) -> _Later[Document]: ...


class _TransactionInsertAll(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], documents: Iterable[_Storable], *, expires_in: int | None = None
    ) -> list[T]: ...

    @overload
    def __call__(
        self, collection: Id, documents: Iterable[_Storable], *, expires_in: int | None = None
    ) -> list[Document]: ...


class _AsyncTransactionInsertAll(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], documents: Iterable[_Storable], *, expires_in: int | None = None
    ) -> _Later[list[T]]: ...

    @overload
    def __call__(
        self, collection: Id, documents: Iterable[_Storable], *, expires_in: int | None = None
    ) -> _Later[list[Document]]: ...


class _TransactionUpsertAll(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], rows: Iterable[_Storable], *, by: str | Sequence[str], update: Patch | None = None
    ) -> list[T]: ...

    @overload
    def __call__(
        self, collection: Id, rows: Iterable[_Storable], *, by: str | Sequence[str], update: Patch | None = None
    ) -> list[Document]: ...


class _AsyncTransactionUpsertAll(Protocol):
    @overload
    def __call__(
        self, collection: _Named[T], rows: Iterable[_Storable], *, by: str | Sequence[str], update: Patch | None = None
    ) -> _Later[list[T]]: ...

    @overload
    def __call__(
        self, collection: Id, rows: Iterable[_Storable], *, by: str | Sequence[str], update: Patch | None = None
    ) -> _Later[list[Document]]: ...


class _ReadTogether(Protocol):
    """An overload for tuples of any length would match the others too, and mypy would then infer Any."""

    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1]]], /) -> tuple[_T1]: ...

    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1], Read[_T2]]], /) -> tuple[_T1, _T2]: ...

    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3]]], /) -> tuple[_T1, _T2, _T3]: ...

    @overload
    def __call__(
        self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3], Read[_T4]]], /
    ) -> tuple[_T1, _T2, _T3, _T4]: ...

    @overload
    def __call__(
        self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3], Read[_T4], Read[_T5]]], /
    ) -> tuple[_T1, _T2, _T3, _T4, _T5]: ...

    @overload
    def __call__(self, choose: _Choose[list[Read[_T1]]], /) -> list[_T1]: ...

    @overload
    def __call__(self, choose: _Choose[Mapping[_T1, Read[Any]]], /) -> dict[_T1, Any]: ...


class _AsyncReadTogether(Protocol):
    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1]]], /) -> _Later[tuple[_T1]]: ...

    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1], Read[_T2]]], /) -> _Later[tuple[_T1, _T2]]: ...

    @overload
    def __call__(self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3]]], /) -> _Later[tuple[_T1, _T2, _T3]]: ...

    @overload
    def __call__(
        self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3], Read[_T4]]], /
    ) -> _Later[tuple[_T1, _T2, _T3, _T4]]: ...

    @overload
    def __call__(
        self, choose: _Choose[tuple[Read[_T1], Read[_T2], Read[_T3], Read[_T4], Read[_T5]]], /
    ) -> _Later[tuple[_T1, _T2, _T3, _T4, _T5]]: ...

    @overload
    def __call__(self, choose: _Choose[list[Read[_T1]]], /) -> _Later[list[_T1]]: ...

    @overload
    def __call__(self, choose: _Choose[Mapping[_T1, Read[Any]]], /) -> _Later[dict[_T1, Any]]: ...
