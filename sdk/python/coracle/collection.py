"""The documents of one collection."""

from __future__ import annotations

import builtins
import math
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Generic, Literal, NamedTuple, TypeVar, cast
from urllib.parse import quote

from .arguments import (
    Expiry, Fields, Id, _conditions, _count, _document, _fields, _flag, _function, _name, _optional_count, _query,
    _segment, _timeout, _write_options, _wrong,
)
from .calls import _Awaiting, _Blocking, _call, _loop
from .clock import _backoff_seconds
from .cluster import _MINIMAL, _Cluster
from .errors import Conflict, CoracleError, Document, Unavailable, _ignoring, _is_final, _unavailable
from .filters import Filter, _selection, _selection_to_change, _warn_of_negation
from .imports import _Import
from .lists import Changes, _collection_path, _find_current_node, _follow, _Pages
from .live import _live
from .messages import Reply
from .patches import Patch, _EncodedPatch, _pointer

T = TypeVar("T", bound=Mapping[str, Any])

if TYPE_CHECKING:
    class Page(NamedTuple, Generic[T]):
        documents: list[T]
        total: int
else:
    class Page(NamedTuple):  # Before Python 3.11, a named tuple cannot be generic.
        documents: list
        total: int  # The number of all matches, without the limit and the offset.


class _Collection(Generic[T]):
    """Here `list` is a method, so the type is spelt `builtins.list`."""

    def __init__(self, db: _Cluster, name: Id) -> None:
        self._db = db
        self.name = _name(name)
        self._path = _collection_path(name)

    # ---- One document

    @_call
    async def get(self, id: Id) -> T | None:
        """Returns the document, or None."""
        reply = await self._get(id)
        document: T | None = None if reply is None else reply.body
        return document

    @_call
    async def read(self, id: Id) -> tuple[T, int] | None:
        """Returns the document and its revision, for `if_revision`."""
        reply = await self._get(id)
        return None if reply is None else (reply.body, reply.revision)

    @_call
    async def time_left(self, id: Id) -> float | None:
        """Returns the seconds until the document expires: math.inf if it is permanent, and None if it is missing."""
        reply = await self._get(id)
        return None if reply is None else float(reply.headers.get("Coracle-Expires-In", math.inf))

    async def _get(self, id: Id) -> Reply | None:
        try:
            return await self._db._request("GET", f"{self._path}/{_segment(id)}", lane="read")
        except CoracleError as error:
            if error.code != "document_not_found":
                raise
            return None

    @_call
    async def add(self, document: T, *, expires_in: int | None = None) -> T:
        """Stores a new document, and returns it. The cluster makes an id if it has none."""
        reply = await self._db._request("POST", self._path + _query(**_write_options(expires_in)), _document(document))
        if reply.body:
            return cast(T, reply.body)
        # A replayed response has no body.
        id = document.get("id")
        return cast(T, {**document, "id": reply.headers.get("Location", "").rpartition("/")[2] if id is None else id})

    @_call
    async def put(
        self, id: Id, document: T, *, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None, if_missing: bool = False,
    ) -> T:
        """Creates or replaces the document. Without `expires_in`, it becomes permanent."""
        return await self._put(id, document, _write_options(expires_in, renew), _conditions(if_revision, if_missing))

    async def _put(self, id: Id, document: T, options: Document, conditions: dict[str, str]) -> T:
        path = f"{self._path}/{_segment(id)}{_query(**options) if options else ''}"
        reply = await self._db._request("PUT", path, _document(document), headers=conditions)
        return cast(T, reply.body or {"id": _name(id), **document})

    @_call
    async def patch(
        self, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None,
    ) -> T | None:
        """Sets fields; None removes one. Returns the patched document, or None if the response was lost and that
        version is gone already."""
        path = f"{self._path}/{_segment(id)}{_query(**_write_options(expires_in, renew, create))}"
        patch, conditions = _EncodedPatch(changes), _conditions(if_revision)
        if patch.dotted:
            await self._check_names(id, patch)
        reply = await self._db._request("PATCH", path, patch.body, headers=conditions)
        if reply.body:
            return cast(T, reply.body)
        # The response is a replay. A later version would be wrong here, such as another client's number of a counter.
        with suppress(CoracleError):
            if (current := await self._get(id)) and current.revision == reply.revision:
                return cast(T, current.body)
        return None

    async def _check_names(self, id: Id, patch: _EncodedPatch) -> None:
        if stored := await self._get(id):
            for name in patch.dotted:
                name.check(stored.body)

    @_call
    async def update(
        self, id: Id, change: Callable[[T], T | Awaitable[T]], *, expires_in: Expiry = "keep", renew: bool | None = None
    ) -> T:
        """Replaces the document by the result of `change`, which runs again if another write came in between."""
        options = _write_options(expires_in, renew)
        _function("The second argument of update()", change, self._db)
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        while True:
            reply = await self._db._request("GET", f"{self._path}/{_segment(id)}")
            document: T | None = await self._db._runtime.resolve(change(reply.body))
            if document is None:
                raise TypeError("The function of update() must return the new document.")
            try:
                return await self._put(id, document, options, _conditions(reply.revision))
            except Conflict as error:
                if error.code != "precondition_failed" or time.monotonic() >= deadline:
                    raise
            await self._db._runtime.sleep(_backoff_seconds(failures))
            failures += 1

    @_call
    async def delete(self, id: Id, *, if_revision: int | None = None) -> bool:
        """Returns whether the document existed."""
        with _ignoring("document_not_found"):
            await self._db._request("DELETE", f"{self._path}/{_segment(id)}", headers=_conditions(if_revision))
            return True
        return False

    # ---- Reading many

    @_loop
    def list(
        self, filter: Filter | None = None, *, sort: Fields = None, limit: int | None = None, offset: int | None = None,
        fields: Fields = None, q: str | None = None, search: Fields = None,
    ) -> AsyncIterator[T]:
        """Yields all matching documents. Pages are fetched as they are needed."""
        selection = [*_selection(filter, q, search), "count=false"]
        return self._pages(selection, sort, _optional_count("limit", limit), offset, fields).rest()

    @_call
    async def page(
        self, filter: Filter | None = None, *, sort: Fields = None, limit: int = 100, offset: int | None = None,
        fields: Fields = None, q: str | None = None, search: Fields = None,
    ) -> Page[T]:
        """Returns up to `limit` matching documents, and the number of all matches."""
        pages = self._pages(_selection(filter, q, search), sort, _count("limit", limit), offset, fields)
        documents = await pages.fetch()
        return Page(documents + [document async for document in pages.rest()], pages.total)

    def _pages(
        self, selection: Sequence[str], sort: Fields, limit: int | None, offset: object, fields: Fields
    ) -> _Pages:
        return _Pages(
            self._db, self._path, selection, limit, sort=_fields("sort", sort),
            offset=_optional_count("offset", offset), fields=_fields("fields", fields),
        )

    @_call
    async def count(self, filter: Filter | None = None, *, q: str | None = None, search: Fields = None) -> int:
        """Returns the number of matching documents."""
        reply = await self._db._request("GET", self._path + _query(_selection(filter, q, search), limit=1, fields="id"))
        return int(reply.headers["X-Total-Count"])

    @_call
    async def groups(
        self, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None, min: Fields = None,
        max: Fields = None, avg: Fields = None, sort: Fields = None, limit: int | None = None,
        offset: int | None = None, q: str | None = None, search: Fields = None,
    ) -> builtins.list[Document]:
        """Returns the count, and the sums, extremes and averages of the matching documents, for each value of `by`."""
        if not (by or sum or min or max or avg):
            raise TypeError("groups() needs by, sum, min, max or avg.")
        query = _query(
            _selection(filter, q, search), group=_fields("by", by), sum=_fields("sum", sum), min=_fields("min", min),
            max=_fields("max", max), avg=_fields("avg", avg), sort=_fields("sort", sort),
            limit=limit if cast(object, limit) == "all" else _optional_count("limit", limit),
            offset=_optional_count("offset", offset),
        )
        groups: builtins.list[Document] = (await self._db._request("GET", self._path + query)).body
        convert = self._db._parse_float or float  # An average is rounded anyway, so it is a float.
        for group in groups if avg else ():
            group["avg"] = {field: None if mean is None else convert(str(mean)) for field, mean in group["avg"].items()}
        return groups

    @_loop
    def changes(
        self, filter: Filter | None = None, *, since: str | Literal[0] | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None,
    ) -> AsyncIterator[Changes]:
        """Yields the changes after the position `since`, in batches. With 0 all documents come first; with None the
        changes begin now."""
        if since is not None and not isinstance(since, str) and (type(since) is not int or since != 0):
            raise _wrong("since", since, "the position of an earlier batch, 0 or None")
        selection = _selection(filter, q, search)
        return _follow(self._db, self.name, selection, _fields("fields", fields), "0" if since == 0 else since)

    @_loop
    def live(
        self, filter: Filter | None = None, *, fields: Fields = None, q: str | None = None, search: Fields = None
    ) -> AsyncIterator[builtins.list[T]]:
        """Yields all matching documents in the order of their ids, now and after each change. Outages are logged."""
        return _live(self._db, self.name, _selection(filter, q, search), _fields("fields", fields))

    # ---- Writing many

    @_call
    async def add_all(
        self, documents: Iterable[T], *, expires_in: int | None = None,
        existing: Literal["replace", "merge"] | None = None,
    ) -> builtins.list[str | int]:
        """Stores the documents, and returns their ids. This is no transaction: if some are refused, the others are
        stored, and the error import_incomplete lists both."""
        if existing not in (None, "replace", "merge"):
            raise _wrong("existing", existing, '"replace" or "merge"')
        query = _query(existing=existing, **_write_options(expires_in))
        return await _Import(self._db, self._path, query, documents).run()

    @_call
    async def patch_all(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, limit: int | Literal["all"] = "all",
        q: str | None = None, search: Fields = None, expires_in: Expiry = None, renew: bool | None = None,
        timeout_seconds: float = 300,
    ) -> int:
        """Returns the number of changed documents. This is no transaction. Unlike other writes, it is not repeated if
        a node fails meanwhile: it raises outcome_unknown."""
        selection, options = _selection_to_change(filter, q, search), _write_options(expires_in, renew)
        return await self._change_all(selection, _EncodedPatch(changes), sort, limit, timeout_seconds, options)

    @_call
    async def delete_all(
        self, filter: Filter, *, sort: Fields = None, limit: int | Literal["all"] = "all", q: str | None = None,
        search: Fields = None, timeout_seconds: float = 300,
    ) -> int:
        """Like patch_all(). An empty filter is an error."""
        selection = _selection_to_change(filter, q, search)
        _warn_of_negation(selection)
        return await self._change_all(selection, None, sort, limit, timeout_seconds, {})

    async def _change_all(
        self, selection: Sequence[str], patch: _EncodedPatch | None, sort: Fields, limit: object, seconds: float,
        options: Document,
    ) -> int:
        """A change by filter takes no idempotency key, so it is not repeated once it may have begun."""
        # The limit is always sent, since a DELETE without any parameter would drop the collection.
        limit = str(limit) if limit is None else limit if limit == "all" else _count("limit", limit, "all")
        path = self._path + _query(selection, sort=_fields("sort", sort), limit=limit, **options)
        seconds = _timeout("timeout_seconds", seconds)
        method, body = ("PATCH", await self._checked_body(selection, patch)) if patch else ("DELETE", None)
        await _find_current_node(self._db, self.name)
        reply = await self._db._request(method, path, body, headers=_MINIMAL, retry="never", attempt_seconds=seconds)
        return int(reply.body["changed"])

    async def _checked_body(self, selection: Sequence[str], patch: _EncodedPatch) -> object:
        """Checks the patch's dotted names against a sample of the documents that could give them another meaning."""
        for pointer in {_pointer([*name.parents, name.first_step]) for name in patch.dotted}:
            query = _query([*selection, f"{quote(pointer, safe='')}:exists=true"], limit=100, count=False)
            for stored in (await self._db._request("GET", self._path + query)).body:
                for name in patch.dotted:
                    name.check(stored)
        return patch.body

    @_call
    async def claim(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, q: str | None = None, search: Fields = None,
        expires_in: Expiry = None, renew: bool | None = None,
    ) -> tuple[T, int] | None:
        """Patches the first matching document that no other client is about to change. Returns it with its revision,
        or None if nothing matches."""
        selection, options = _selection_to_change(filter, q, search), _write_options(expires_in, renew)
        path = self._path + _query(selection, sort=_fields("sort", sort), limit=1, **options)
        body = await self._checked_body(selection, _EncodedPatch(changes))
        key = {"Idempotency-Key": os.urandom(16).hex()}
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        while True:  # request() would repeat it too, but would not tell that it has.
            left = max(deadline - time.monotonic(), 0)
            try:
                reply = await self._db._request("PATCH", path, body, headers=key, retry="never", retry_seconds=left)
                break
            except CoracleError as error:
                error.outcome_unknown |= failures > 0 and not _is_final(error)
                if not (isinstance(error, Unavailable) and error.outcome_unknown and time.monotonic() < deadline):
                    raise
            await self._db._runtime.sleep(_backoff_seconds(failures))
            failures += 1
        if reply.body["changed"]:
            return reply.body["documents"][0], reply.revision
        if failures:  # The cluster does not remember an empty result, so the lost attempt may still get a document.
            cause = ConnectionError("A response was lost, and nothing matches now.")
            raise _unavailable(f"PATCH {self._path}", cause, outcome_unknown=True)
        return None

    # ---- The collection

    @_call
    async def drop(self) -> None:
        """Deletes all documents. delete_all() takes a filter."""
        await self._db._request("DELETE", self._path)

    @_call
    async def index(self, fields: str | Sequence[str], *, unique: bool | Literal["caseless"] = False) -> None:
        """Declares an index, unless it exists. "*" is the index of words."""
        name = _segment(_name(_fields("The index's list of fields", fields), "The index's list of fields"))
        query = _query(unique=unique if unique == "caseless" else _flag("unique", unique) or None)
        await self._db._request("PUT", f"{self._path}/indexes/{name}{query}", retry="plain")


class Collection(_Collection[T], _Blocking):
    """The documents of one collection. Get it with db[name]."""


class AsyncCollection(_Collection[T], _Awaiting):
    """A Collection whose calls are awaited, and whose lists are read with `async for`."""
