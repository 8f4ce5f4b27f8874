"""The documents of one collection."""

from __future__ import annotations

import builtins
import functools
import math
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, cast

from .arguments import (
    _LEFT_OUT, Expiry, Fields, Id, Timestamps, _conditions, _count, _fields, _flag, _function, _name, _positive, _query,
    _segment, _timeout, _timestamps_option, _write_options, _wrong,
)
from .buckets import Buckets
from .calls import _R, _Awaiting, _Blocking, _call, _loop
from .clock import _backoff_seconds, _new_id
from .cluster import _Cluster
from .cursors import _paginate
from .document_locks import _DocumentLocks
from .errors import (
    Conflict, CoracleError, Document, Unavailable, _ignoring, _is_final, _pass_on_warning, _unavailable,
)
from .field_rules import _FieldRules
from .filters import _refuse_has
from .ids import _get_by_ids
from .imports import _import
from .joins import Compute, Join, _masked_error
from .lists import Changes, _DistinctPages, _find_current_node, _follow, _Pages
from .live import Window, _live, _live_window, _window_query
from .loading import _load_document, _load_patched
from .matches import _changes_query, _collection_path, _fetch_reads, _send_bulk_change, _send_change
from .messages import Reply
from .microseconds import _exact_times, _exact_times_in_bulk, _exact_times_in_loop
from .model_patches import _CollectionPatch, _prepare_patch
from .model_schemas import Schema
from .model_writes import _GivenDocument, _StoredDocument
from .models import _is_model
from .names import _listed_paths, _require_query_names
from .operators import Filter
from .patches import Patch, _EncodedPatch, _pointer
from .queries import (
    Collation, CursorPage, Expand, Nulls, Page, Row, Scored, T, Words, _count_query, _document_path, _first_query,
    _groups_query, _list_query, _loader, _matches, _matches_to_change, _Named, _order, _Query, _ranked,
    _require_parameter_names, _Source,
)
from .reads import View, _explain, _read_together
from .references import OnDelete, Reference, _declare_reference, _reference_path, _request_references
from .replays import _replayed_document
from .rewrites import _OUTDATED, _Rewriter
from .schemas import SchemaCheck, _declare_schema, _request_schema
from .serial_ids import _is_serial_id, _provisional_id, _reserve_ids
from .shapes import _document_reader
from .signatures import _First, _Get, _Later, _List, _Paginate, _Stream
from .silence import _Silence
from .sqlmodels import _give_sql_id, _is_sql_table
from .upsert_keys import Key
from .where import _NO_WHERE, _query_with_where

if TYPE_CHECKING:
    from .client import _Client

_CLAIM_CANDIDATES_MAX = 32


def _bulk_limit(limit: object) -> int | str:
    return "all" if limit == "all" else _count("limit", limit, "all")


def _unparsed(body: bytearray) -> bytearray | None:
    return body or None


class _Collection(_Named[T]):
    """Here `list` is a method, so the type is spelt `builtins.list`."""

    def __init__(
        self, db: _Cluster, name: Id, model: type[T] | None = None, derived: Fields = None, masked: Fields = None
    ) -> None:
        if model is not None and not _is_model(model):
            raise _wrong("model", model, "a dataclass or a pydantic model. A TypedDict is the second argument")
        self._db, self._model, self._rules = db, model, _FieldRules(model, derived, masked)
        self.name = _name(name)
        self._path = _collection_path(name)
        # A request with this option leaves the JSON to _load(), since a model may read it faster by itself.
        self._read_body = _unparsed if model and not db._parse_float else None

    def _load(self, document: Any, load: Callable[[Any, Any], Any] = _load_document) -> T:
        model: Any = self._model
        if type(document) is bytearray:
            if (read := _document_reader(model)) and (loaded := read(document)) is not None:
                return cast(T, loaded)
            document = self._db._parse(document)
        return cast(T, load(model, document) if model else document)

    def _load_patched(self, document: object) -> T:
        return self._load(document, _load_patched)

    # ---- One document

    @_call
    @_exact_times
    async def get(
        self, id: Id, *, where: Filter = _NO_WHERE, expand: Expand | None = None, join: Join | None = None,
        compute: Compute | None = None, into: type[Any] | None = None,
    ) -> Any:
        """Returns the document, or None. `expand` maps fields to the collections of their ids, and gives a Row.

        With `where`, here and in the other calls for one document, a document that does not match this filter counts as
        missing, and nothing is created. None and {} are errors.

        `join` adds related documents, here and in queries: {"owner": {"one": "users", "by": "owner_id"}}. In place of
        "one", a part has "many" for all children, "first" for the first, or "count". It takes "filter", "fields",
        "sort", "nulls", "limit" and "join". "sum", "avg", "min", "max" and "count_distinct" give a total of the
        children's field "of". `compute` adds the results of expressions: {"owed": {"minus": ["total", "paid"]}}.
        Filters, sorts and groups may name both.

        The results are dicts, or instances of the model `into`. A table of SQLModel also takes a list of its
        relationships as `join`, such as ["team.heroes"], and then gives its own instances."""
        if expand is not None or join is not None or compute is not None or into is not None:
            read = View(self._db)._document(self, id, where, expand, join, compute, into)
            return (await _read_together(self._db, lambda _: [read]))[0]
        reply = await self._get(id, where, self._read_body)
        return None if reply is None else self._load(reply.body)

    @_call
    async def get_many(self, ids: Iterable[Id]) -> builtins.list[T | None]:
        """Returns the document of each id, or None in its place. It takes any number of ids."""
        return await _get_by_ids(self._db, self, ids, lambda query: _Pages(self._db, query).all())

    @_call
    @_exact_times
    async def read(self, id: Id, *, where: Filter = _NO_WHERE) -> tuple[T, int] | None:
        """Returns the document and its revision, for `if_revision`."""
        reply = await self._get(id, where, self._read_body)
        return None if reply is None else (self._load(reply.body), reply.revision)

    @_call
    @_exact_times
    async def time_left(self, id: Id, *, where: Filter = _NO_WHERE) -> float | None:
        """Returns the seconds until the document expires: math.inf if it is permanent, and None if it is missing."""
        reply = await self._get(id, where)
        return None if reply is None else float(reply.headers.get("Coracle-Expires-In", math.inf))

    def _url(self, id: Id, where: Filter, /, **parameters: object) -> str:
        has_query = parameters or where is not _NO_WHERE
        query = _query_with_where(self._db, self._model, where, **parameters) if has_query else ""
        return f"{self._path}/{_segment(id)}{query}"

    async def _get(
        self, id: Id, where: Filter = _NO_WHERE, read_body: Callable[[bytearray], object] | None = None
    ) -> Reply | None:
        try:
            return await self._db._request("GET", self._url(id, where), lane="read", read_body=read_body)
        except CoracleError as error:
            if error.code != "document_not_found":
                raise
            return None

    @_call
    @_exact_times
    async def add(self, document: T, *, expires_in: int | None = None) -> T:
        """Stores a new document, and returns it. The cluster makes an id if it has none. A table of SQLModel also
        gets that id in the given instance."""
        path = self._path + _query(**_write_options(expires_in))
        given = _GivenDocument(self._db, self._rules, document)
        number = await _provisional_id(self._db, self.name, self._rules, given.fields) if self._model else None
        if number and self._rules.derived:  # A value may be derived from the id.
            given.fields["id"] = await _reserve_ids(self._db, self.name, 1)
        await given.ask_table(self.name, number)
        body = given.body(number)

        gets_id = _is_sql_table(type(document))
        reply = await self._db._request("POST", path, body, read_body=None if gets_id else self._read_body)
        id: Any = body.get("id")
        if not reply.body and id is None:
            id = reply.headers.get("Location", "").rpartition("/")[2]
            body = {**body, "id": int(id) if _is_serial_id(id) else id}
        stored = reply.body or await _replayed_document(self._db, self.name, id, body, reply)
        if gets_id:
            _give_sql_id(document, stored["id"])
        return self._load(stored)

    @_call
    @_exact_times
    async def put(
        self, id: Id, document: T, *, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int = _LEFT_OUT, if_missing: bool = False, timestamps: Timestamps = None,
        where: Filter = _NO_WHERE,
    ) -> T:
        """Creates or replaces the document. Without `expires_in`, it becomes permanent. With timestamps="keep", here
        and in the other writes, a table leaves its `updated` alone.

        With a model that is not plain, the stored fields that it lacks or excludes stay."""
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        conditions = _conditions(if_revision, if_missing)
        path, given = self._url(id, where, **options), _GivenDocument(self._db, self._rules, document, id)
        await given.ask_table(self.name, id)
        if self._rules.is_plain or "If-None-Match" in conditions:
            return await self._put(id, path, given.body(id), conditions)

        async def prepare(stored: Document | None) -> Document:
            return given.body(id, stored)

        return await self._write_if_unchanged(id, where, prepare, functools.partial(self._put, id, path), conditions)

    async def _put(self, id: Id, path: str, body: Document, conditions: dict[str, str]) -> T:
        reply = await self._db._request("PUT", path, body, headers=conditions, read_body=self._read_body)
        return self._load(reply.body or await _replayed_document(self._db, self.name, id, body, reply))

    async def _write_if_unchanged(
        self, id: Id, where: Filter, prepare: Callable[[Any], Awaitable[Any]],
        send: Callable[[Any, dict[str, str]], Awaitable[_R]], conditions: dict[str, str], may_create: bool = True,
    ) -> _R:
        """Reads the document, and sends the body that `prepare` makes of it, until no other write comes in between.
        The program's own `conditions` name the revision already, so they get one attempt."""
        key, url = _document_path(self, id), self._url(id, where)
        with _DocumentLocks(self._db) as locks:
            while True:
                await locks.before_update(key)
                reply = await (self._get(id, where) if may_create else self._db._request("GET", url))
                body = await prepare(reply.body if reply else None)

                unchanged = _conditions(reply.revision) if reply else _conditions(_LEFT_OUT, True)
                unlock = locks.unlock_preference()
                try:
                    return await send(body, {**(conditions or unchanged), **({"Prefer": unlock} if unlock else {})})
                except CoracleError as error:
                    # If the read has found nothing either, a 404 is the write's own answer.
                    is_outdated = error.code in _OUTDATED and (reply or error.code == "precondition_failed")
                    if conditions or not is_outdated or not await locks.after_conflict(key, {key: {"path": key}}):
                        raise

    @_call
    @_exact_times
    async def patch(
        self, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int = _LEFT_OUT, timestamps: Timestamps = None, where: Filter = _NO_WHERE,
    ) -> T | None:
        """Sets fields; None removes one, unless a table allows null there, or the model's field takes None and has
        another default. Returns the patched document, or None if the response was lost, and its replay has no body.

        An instance as a field's value writes all its fields, also its defaults, and a dict within it replaces the
        stored dict. If the field's type is a union of classes, the other classes' fields are removed. An instance's
        None is stored as null. Outside a table, it removes the field instead if the default is None, or if the
        collection has no model.

        If a class writes a field under one name and reads it under another, a patch with its instance removes the other
        name. A strict schema refuses that, and so may a table within a transaction. Pass such an instance in
        `set_to`."""
        options = _write_options(expires_in, renew, create)
        path = self._url(id, where, **options, **_timestamps_option(timestamps))
        creates, conditions = "create" in options, _conditions(if_revision)
        patch = await _prepare_patch(self._db, self, changes, creates)
        if not patch.needs_read(id if creates else None):
            if patch.dotted:
                await self._check_names(id, patch, where)
            return await self._patch(path, patch.body, conditions)

        async def prepare(stored: Document | None) -> object:
            return patch.body_for(id, stored) if stored else await patch.body_for_new(self.name, id)

        send = functools.partial(self._patch, path)
        return await self._write_if_unchanged(id, where, prepare, send, conditions, creates)

    async def _patch(self, path: str, body: object, conditions: dict[str, str]) -> T | None:
        reply = await self._db._request("PATCH", path, body, headers=conditions, read_body=self._read_body)
        return self._load_patched(reply.body) if reply.body else None  # A replay may lack its body.

    async def _check_names(self, id: Id, patch: _EncodedPatch, where: Filter) -> None:
        if stored := await self._get(id, where):
            for name in patch.dotted:
                name.check(stored.body)

    @_call
    @_exact_times
    async def update(
        self, id: Id, change: Callable[[T], T | Awaitable[T]], *, expires_in: Expiry = "keep",
        renew: bool | None = None, timestamps: Timestamps = None, where: Filter = _NO_WHERE,
    ) -> T:
        """Replaces the document by the result of `change`, which runs again if another write came in between. The
        document keeps its time to live, unless you give `expires_in`.

        Stored fields that the model lacks or excludes stay. In an array they stay with each element that is the same
        object or an unambiguous, equal copy. If one may have become a changed copy, the call raises a ValueError."""
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        _function("The second argument of update()", change, self._db)

        async def prepare(stored: Document) -> Document:
            old = _StoredDocument(self._db, self._rules, id, stored) if self._model else None
            new = await self._db._runtime.resolve(change(old.instance() if old else cast(T, stored)))
            if new is None:
                raise TypeError("The function of update() must return the new document.")
            return await old.updated(self.name, new) if old else _GivenDocument(self._db, self._rules, new, id).fields

        send = functools.partial(self._put, id, self._url(id, where, **options))
        return await self._write_if_unchanged(id, where, prepare, send, {}, False)

    @_call
    @_exact_times
    async def upsert(self, key: Key, *, create: T | Mapping[str, Any] | None = None, update: Patch | None = None) -> T:
        """Patches the document that has the key with `update`, or adds one with the key and `create`. Returns the
        stored document. The key's values match as in a unique index, and two matches raise ambiguous_key. Neither
        option may give a field of the key another value. A new document does not get `update`, so `update` needs
        `create`. Pass `create={}` if the key is all that it needs.

        With a model, `create` is an instance, or a dict that gets the model's defaults. Name fields as they are stored,
        so by their aliases. The model checks the write as it does for add() and patch().

        In AsyncCoracle, upserts that begin together share their requests. Each has its own result or error."""
        return cast(T, await cast("_Client[Any, Any]", self._db)._upserts.one(self, key, create, update))

    @_call
    @_exact_times_in_bulk
    async def upsert_all(
        self, rows: Iterable[T | Mapping[str, Any]], *, by: str | Sequence[str], update: Patch | None = None
    ) -> builtins.list[T]:
        """Like upsert() for each row, but with shared requests. A row is the `create` of its upsert, and has its key in
        the fields `by`. Returns the stored documents in the order of the rows.

        It is not atomic. If some upserts fail, the others take effect, and the call raises upsert_incomplete. Its
        `problem` has the `documents`, with None for each failed row, and the `failures` with `index` and `error`."""
        return await cast("_Client[Any, Any]", self._db)._upserts.all(self, rows, by, update)

    @_call
    @_exact_times
    async def delete(self, id: Id, *, if_revision: int = _LEFT_OUT, where: Filter = _NO_WHERE) -> bool:
        """Returns whether the document existed."""
        with _ignoring("document_not_found"):
            await self._db._request("DELETE", self._url(id, where), headers=_conditions(if_revision))
            return True
        return False

    # ---- Reading many

    @_loop
    @_exact_times_in_loop
    def list(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | None = None, offset: int | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        with_score: bool = False, join: Join | None = None, compute: Compute | None = None,
        into: type[Any] | None = None,
    ) -> AsyncIterator[Any]:
        """Yields all matching documents, with `expand` a Row for each, and with `with_score` a Scored. Pages are
        fetched as they are needed. `match` searches the fields of declare_search(), best matches first."""
        query = _list_query(
            self._db, self, filter, sort, collation, nulls, limit, offset, fields, expand, q, search, join, compute,
            into, counts=False,
        )
        return _DistinctPages(self._db, _ranked(query, match, words, with_score)).each(isinstance(self, _Blocking))

    @_call
    @_exact_times
    async def page(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, offset: int | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        with_score: bool = False, join: Join | None = None, compute: Compute | None = None,
        into: type[Any] | None = None,
    ) -> Page[Any]:
        """Returns up to `limit` matching documents or rows, and the number of all matches."""
        limit = _count("limit", limit)
        query = _list_query(
            self._db, self, filter, sort, collation, nulls, limit, offset, fields, expand, q, search, join, compute,
            into, counts=True,
        )
        return await _DistinctPages(self._db, _ranked(query, match, words, with_score)).all()

    @_call
    @_exact_times
    async def paginate(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int = 100, cursor: str | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        join: Join | None = None, compute: Compute | None = None, into: type[Any] | None = None,
    ) -> CursorPage[Any]:
        """Returns a page, and the cursor of the next. `cursor` may come from a user: a bad one is invalid_cursor."""
        limit = _positive("limit", limit)
        query = _list_query(
            self._db, self, filter, sort, collation, nulls, limit, None, fields, expand, q, search, join, compute, into,
            counts=False,
        )
        return await _paginate(self._db, _ranked(query, match, words), self._rules, cursor)

    @_call
    @_exact_times
    async def first(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        offset: int | None = None, fields: Fields = None, expand: Expand | None = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, join: Join | None = None,
        compute: Compute | None = None, into: type[Any] | None = None,
    ) -> Any:
        """Returns the first match in the order of `sort`, or None."""
        query = _first_query(
            self._db, self, filter, sort, collation, nulls, offset, fields, expand, q, search, join, compute, into
        )
        return next(iter((await _Pages(self._db, _ranked(query, match, words)).all()).documents), None)

    @_call
    @_exact_times
    async def count(
        self, filter: Filter | None = None, *, q: str | None = None, search: Fields = None, match: str | None = None,
        words: Words = None, join: Join | None = None, compute: Compute | None = None,
    ) -> int:
        """Returns the number of matching documents."""
        query = _count_query(self._db, self, filter, q, search, join, compute)
        return (await _Pages(self._db, _ranked(query, match, words)).all()).total

    @_call
    @_exact_times
    async def groups(
        self, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None, min: Fields = None,
        max: Fields = None, avg: Fields = None, count_distinct: Fields = None, sort: Fields = None,
        collation: Collation = None, nulls: Nulls = None, limit: int | None = None, offset: int | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        buckets: Buckets = None, having: Filter | None = None, join: Join | None = None, compute: Compute | None = None,
    ) -> builtins.list[Document]:
        """Returns the count, and the sums, extremes, averages and distinct counts of the matches, for each value
        of `by`. `having` is a filter on the groups, such as {"sum.total": gt(100)}."""
        query = _groups_query(
            self._db, self, filter, sort, collation, nulls, limit, offset, q, search, by=by, buckets=buckets,
            having=having, join=join, compute=compute, sum=sum, min=min, max=max, avg=avg,
            count_distinct=count_distinct,
        )
        return (await _Pages(self._db, _ranked(query, match, words)).all()).documents

    @_call
    @_exact_times
    async def explain(self, /, filter: Filter | None = None, **options: object) -> Document:
        """Runs page() or groups() with these arguments, and tells how the node has found the documents. With
        count=False it runs the first page of list(), and with limit=0 it runs count()."""
        return await _explain(self._db, self, filter, options)

    @_loop
    @_exact_times_in_loop
    def changes(
        self, filter: Filter | None = None, *, since: str | Literal[0] | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None,
    ) -> AsyncIterator[Changes]:
        """Yields the changes after the position `since`, in batches. With 0 all documents come first; with None the
        changes begin now."""
        if since is not None and not isinstance(since, str) and (type(since) is not int or since != 0):
            raise _wrong("since", since, "the position of an earlier batch, 0 or None")
        names = _fields("fields", fields)
        if any(map(self._rules.shows_masked, _listed_paths(names) if names else [()])):
            raise _masked_error("changes() gives dicts, which")
        query = _changes_query(_matches(self._db, self, filter, q, search, fields=names))
        return _follow(self._db, query, "0" if since == 0 else since)

    @_loop
    @_exact_times_in_loop
    def live(
        self, filter: Filter | None = None, *, fields: Fields = None, q: str | None = None, search: Fields = None,
        window: Window | None = None,
    ) -> AsyncIterator[builtins.list[T]]:
        """Yields all matching documents in the order of their ids, or those of the window, now and after each change.
        Outages are logged."""
        query = _matches(self._db, self, filter, q, search, fields=_fields("fields", fields))
        query = query._replace(load=_loader(self, fields))
        changes = _changes_query(query)  # A window's poll needs a filter that fits into a URL too.
        if window is None:
            return _live(self._db, changes)
        query = _window_query(query, window)
        _require_parameter_names(query, self)
        return _live_window(self._db, query)

    # ---- Writing many

    @_call
    @_exact_times_in_bulk
    async def add_all(
        self, documents: Iterable[T], *, expires_in: int | None = None,
        existing: Literal["replace", "merge"] | None = None, by: Fields = None, timestamps: Timestamps = None,
    ) -> builtins.list[str | int]:
        """Stores the documents, and returns their ids. This is no transaction: if some are refused, the others are
        stored, and the error import_incomplete lists both. A document may refer to a later one.

        The model checks all documents before the first is written.

        With `by`, each document is found by these fields, which need a unique index. Equal documents are not written
        again. With timestamps="keep", a changed document gets the given time in `updated`.

        With existing="merge", an instance's None is stored, but a None inside a dict removes its key. A merge writes
        all fields of a dataclass. With pydantic, a field that you have not set keeps its stored value, and gets its
        default only if the document lacks it."""
        if existing not in (None, "replace", "merge"):
            raise _wrong("existing", existing, '"replace" or "merge"')
        options = {"existing": existing, "by": by, **_write_options(expires_in), **_timestamps_option(timestamps)}
        return await _import(self._db, self.name, self._rules, documents, options)

    @_call
    @_exact_times_in_bulk
    async def patch_all(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | Literal["all"] = "all", q: str = _LEFT_OUT, search: Fields = None, expires_in: Expiry = None,
        renew: bool | None = None, timestamps: Timestamps = None, timeout_seconds: float = 300,
    ) -> int:
        """Returns the number of changed documents. This is no transaction. If a node fails, the call continues at
        another, but a sorted one raises change_incomplete.

        If a model must check the results, the call reads all matches first, and checks them before its first write.
        If it must stop later, change_incomplete has the changed `ids`, and the reason in `problem`."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation, nulls)
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        most, seconds = _bulk_limit(limit), _timeout("timeout_seconds", timeout_seconds)
        patch = await _prepare_patch(self._db, self, changes)
        if patch.needs_read():
            return await self._patch_each(query, patch, options, None if most == "all" else int(most), seconds)
        return await self._change_all(query.with_parameters(**options), patch, most, seconds)

    async def _matching_rows(
        self, query: _Query, patch: _EncodedPatch, limit: int | None, seconds: float | None = None
    ) -> builtins.list[Document]:
        """Returns the matches with their revisions. The node checks the filter as it does for a change."""
        async def fetch(page: _Query) -> Document:
            reply = await _fetch_reads(self._db, [page.as_read()], attempt_seconds=seconds)
            return cast(Document, reply["results"][0])

        query = query.with_parameters(guard=patch.body, count=False, **{"with": "revision"})._replace(limit=limit)
        rows = (await _Pages(self._db, query).all(fetch)).documents if limit != 0 else []
        # A write can move a document from one page into a later one.
        return [*{str(row["document"]["id"]): row for row in rows}.values()]

    async def _patch_each(
        self, query: _Query, patch: _CollectionPatch, options: Document, limit: int | None, seconds: float
    ) -> int:
        def make(stored: Document | None) -> tuple[str, object] | None:
            return None if stored is None else ("patch", patch.body_for(stored["id"], stored))

        def note_end(id: str, error: CoracleError | None) -> None:
            if error:
                error.problem["id"] = id
                raise error
            changed.append(id)

        rewriter = _Rewriter(self._db, query, options, f"change={_new_id()}")
        rows, changed = await self._matching_rows(query, patch, limit, seconds), builtins.list[str]()
        try:
            await rewriter.send([rewriter.prepare(str(row["document"]["id"]), row, make) for row in rows], note_end)
        except CoracleError as error:
            error.problem["changed"] = len(changed)
            if not changed:
                if error.code == "model_refused" and error.__cause__:
                    raise error.__cause__ from None  # Like any error of a model, it means that nothing was written.
                raise
            detail = f"patch_all() has stopped after {len(changed)} of {len(rows)} documents, which stay changed."
            if isinstance(error, Unavailable) or error.outcome_unknown:
                error.problem["detail"] = f"{detail} {error.problem['detail']}"
                raise
            problem = {"code": "change_incomplete", "status": 409, "detail": detail, "changed": len(changed)}
            raise Conflict({**problem, "ids": changed, "problem": error.problem}) from error
        return len(changed)

    @_call
    @_exact_times
    async def delete_all(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        limit: int | Literal["all"] = "all", q: str = _LEFT_OUT, search: Fields = None, atomic: bool = True,
        timeout_seconds: float = 300,
    ) -> int:
        """Like patch_all(). An empty filter is an error. Each match is deleted together with all that its references
        cascade to. If that is too much for one write, atomic=False deletes in steps, children first."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation, nulls)
        if _flag("atomic", atomic) is False:
            query = query.with_parameters(atomic=False)
        return await self._change_all(query, None, _bulk_limit(limit), _timeout("timeout_seconds", timeout_seconds))

    async def _change_all(self, query: _Query, patch: _EncodedPatch | None, limit: int | str, seconds: float) -> int:
        method, changes = ("PATCH", await self._checked_body(query, patch)) if patch else ("DELETE", None)

        def send(url: str, body: object) -> Awaitable[Reply]:
            return _send_bulk_change(self._db, method, url, body, seconds)

        await _find_current_node(self._db, self.name)
        return int((await _send_change(query.with_parameters(limit=limit), changes, send)).body["changed"])

    async def _checked_body(self, query: _Query, patch: _EncodedPatch) -> object:
        """Checks the patch's dotted names against a sample of the documents that could give them another meaning."""
        for pointer in {_pointer([*name.parents, name.first_step]) for name in patch.dotted}:
            parameters = {"q": query.parameters.get("q"), "search": query.parameters.get("search"), "count": False}
            sample = _Query(self.name, query.selection.with_field(pointer), parameters, limit=100)
            with _ignoring("invalid_field"):  # Under a strict schema, no document has such a field.
                for stored in (await _Pages(self._db, sample).all()).documents:
                    for name in patch.dotted:
                        name.check(stored)
        return patch.body

    @_call
    @_exact_times_in_bulk
    async def claim(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, collation: Collation = None, nulls: Nulls = None,
        q: str = _LEFT_OUT, search: Fields = None, expires_in: Expiry = None, renew: bool | None = None,
        timestamps: Timestamps = None,
    ) -> tuple[T, int] | None:
        """Patches the first matching document that no other client is about to change. Returns it with its revision,
        or None if nothing matches."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation, nulls)
        _refuse_has(query.selection.whole, "claim() cannot use $has. Find the match in a transaction, and change it.")
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        patch = await _prepare_patch(self._db, self, changes)
        if patch.needs_read():
            return await self._claim_checked(query, patch, options)
        body = await self._checked_body(query, patch)
        return await _send_change(query.with_parameters(limit=1, **options), body, self._send_claim)

    async def _claim_checked(self, query: _Query, patch: _CollectionPatch, options: Document) -> tuple[T, int] | None:
        """If another client has changed the first match, the next one is tried. So workers spread over the matches."""
        deadline, conflicts = time.monotonic() + self._db.retry_seconds, 0
        while rows := await self._matching_rows(query, patch, min(2**conflicts, _CLAIM_CANDIDATES_MAX)):
            for row in rows:
                id = row["document"]["id"]
                body, conditions = patch.body_for(id, row["document"]), _conditions(row["revision"])
                url = self._url(id, _NO_WHERE, **options)
                try:
                    reply = await self._db._request("PATCH", url, body, headers=conditions)
                except CoracleError as error:
                    if error.code not in _OUTDATED or (conflicts and time.monotonic() >= deadline):
                        raise
                    continue
                if not reply.body:  # Any other error would invite a second claim.
                    cause = ConnectionError("The document was stored, but cannot be read back.")
                    raise _unavailable(f"PATCH {self._path}", cause, outcome_unknown=True)
                return self._load(reply.body), reply.revision
            conflicts += 1
        return None

    async def _send_claim(self, path: str, body: object) -> tuple[T, int] | None:
        key = {"Idempotency-Key": os.urandom(16).hex()}
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        extended = deadline + self._db.attempt_seconds
        while True:  # request() would repeat it too, but would not tell that it has.
            left = max(deadline - time.monotonic(), 0)
            try:
                reply = await self._db._request(
                    "PATCH", path, body, headers=key, retry="never", retry_seconds=left, caller_repeats=left > 0
                )
                break
            except CoracleError as error:
                error.outcome_unknown |= failures > 0 and not _is_final(error)
                if isinstance(error.__cause__, _Silence):
                    deadline = extended
                if not (isinstance(error, Unavailable) and error.outcome_unknown and time.monotonic() < deadline):
                    raise
            await self._db._runtime.sleep(_backoff_seconds(failures))
            failures += 1
        if reply.body["changed"]:
            return self._load_patched(reply.body["documents"][0]), reply.revision
        if failures:  # The cluster does not remember an empty result, so the lost attempt may still get a document.
            cause = ConnectionError("A response was lost, and nothing matches now.")
            raise _unavailable(f"PATCH {self._path}", cause, outcome_unknown=True)
        return None

    # ---- The collection

    @_call
    async def drop(self) -> None:
        """Deletes all documents. delete_all() takes a filter."""
        await self._db._request("DELETE", f"{self._path}?drop=true")

    @_call
    async def index(
        self, fields: str | Sequence[str], *, unique: bool | Literal["caseless", "ascii", "unicode"] = False,
        arrays: Literal["refuse", "skip"] | None = None, collation: Collation = None,
    ) -> None:
        """Declares an index, unless it exists. "*" is the index of words. With `collation` it serves that order too.

        unique="caseless" keeps the stored one of "ascii" and "unicode", and otherwise means "unicode". `arrays` says
        what a unique index does with a document in which a path meets an array without *; a new one refuses."""
        name = _segment(_name(_fields("The index's list of fields", fields), "The index's list of fields"))
        _require_query_names(self._model, _listed_paths(_fields("fields", fields)))
        uniqueness = unique if unique in ("caseless", "ascii", "unicode") else _flag("unique", unique) or None
        if arrays not in (None, "refuse", "skip"):
            raise _wrong("arrays", arrays, '"refuse", "skip" or None')
        query = _query(unique=uniqueness, arrays=arrays, **_order(None, collation, None))
        reply = await self._db._request("PUT", f"{self._path}/indexes/{name}{query}", retry="plain")
        _pass_on_warning(self.name, reply.body)

    @_call
    async def reference(
        self, field: str, to: _Source, *, on_delete: OnDelete = "refuse", dry_run: bool = False,
        timeout_seconds: float = 300,
    ) -> Reference:
        """Declares that the field is missing, None, or the id of a document in `to`. Other writes then raise
        reference_missing. If stored documents have no such parent, this raises documents_violate_reference.

        `on_delete` says what the delete of a parent does: "refuse" raises still_referenced, "cascade" deletes its
        children too, and "null" sets their field to None. The reference brings its index."""
        _require_query_names(self._model, _listed_paths(_name(field, "The field of a reference")))
        seconds = _timeout("timeout_seconds", timeout_seconds)
        return await _declare_reference(self._db, self.name, field, to, on_delete, dry_run, seconds)

    @_call
    async def get_references(self) -> builtins.list[Reference]:
        """Returns the references that this collection's fields have."""
        references = await _request_references(self._db, "GET", "/v1/references")
        return [each for each in references if each["collection"] == self.name]

    @_call
    async def remove_reference(self, field: str) -> bool:
        """Returns whether the field had a reference. Its index stays."""
        with _ignoring("reference_not_found"):
            await _request_references(self._db, "DELETE", _reference_path(self.name, field))
            return True
        return False

    @_call
    async def declare_search(self, fields: Mapping[str, float], *, language: str = "none") -> None:
        """Declares the fields that `match` searches, each with its weight, in place of any others. With a language,
        such as "english", a word also finds its other forms."""
        if not isinstance(fields, Mapping):
            raise _wrong("fields", fields, 'a dict with a weight for each field, such as {"title": 3, "body": 1}')
        _require_query_names(self._model, _listed_paths(*map(str, fields)))
        if reply := await self._request_search("PUT", body={"fields": fields, "language": language}):
            _pass_on_warning(self.name, reply.body)

    @_call
    async def get_search(self) -> Document | None:
        """Returns the declared fields and language, or None."""
        reply = await self._request_search("GET")
        return None if reply is None else reply.body

    @_call
    async def remove_search(self) -> bool:
        """Returns whether the collection had a search."""
        return await self._request_search("DELETE") is not None

    async def _request_search(self, method: str, **options: Any) -> Reply | None:
        try:
            return await self._db._request(method, f"{self._path}/search/current", retry="plain", **options)
        except CoracleError as error:
            if error.code != "search_not_found":
                raise
            return None

    @_call
    async def schema(
        self, schema: Schema, *, existing: Literal["check", "keep", "fill"] = "check", dry_run: bool = False,
        strict: bool | None = None, table: bool | None = None, formats: bool | None = None, nullable: bool = False,
        timeout_seconds: float | None = None,
    ) -> SchemaCheck:
        """Declares the JSON Schema, or pydantic model, that all later writes must fit. If existing documents violate
        it, this raises documents_violate_schema, unless `existing` is "keep". A dry run only checks them. `nullable`
        allows None where the schema has that keyword of OpenAPI. A `strict` schema refuses unknown fields, also in
        queries, and compares times as times. Later schemas stay strict, until `strict` is False.

        A `table` is strict, and also stores defaults and timestamps. It stays one until `table` is False. With
        existing="fill", old documents get the defaults too. That has no timeout by default; else it is 300 seconds.
        `formats` says whether a table checks UUIDs and obeys "x-digits". A new one does, and an old one keeps its rule.

        Live lists and workers that filter on a field wait while it is filled. Old documents get None for a new
        timestamp. Warnings go to the logger "coracle", and into the result's "warnings". A dataclass works only within
        a model of pydantic; for a collection of dataclasses, write the JSON Schema yourself."""
        if existing not in ("check", "keep", "fill"):
            raise _wrong("existing", existing, '"check", "keep" or "fill"')
        options = {
            "table": None if table is None else _flag("table", table),
            "existing": existing,
            "strict": None if strict is None else _flag("strict", strict),
            "formats": None if formats is None else _flag("formats", formats),
            "dry_run": _flag("dry_run", dry_run) or None,
            "nullable": _flag("nullable", nullable) or None,
        }
        seconds = None if timeout_seconds is None else _timeout("timeout_seconds", timeout_seconds)
        return cast(SchemaCheck, await _declare_schema(self._db, self.name, schema, options, seconds))

    @_call
    async def get_schema(self) -> Document | bool | None:
        """Returns the JSON Schema, or None."""
        reply = await _request_schema(self._db, self.name, "GET")
        return None if reply is None else reply.body

    @_call
    async def remove_schema(self) -> bool:
        """Returns whether the collection had a schema."""
        return await _request_schema(self._db, self.name, "DELETE") is not None


class Collection(_Collection[T], _Blocking):
    """The documents of one collection. Get it with db[name].

    The rest of this text is about collections with a model.

    Reading
    -------
    A field with the alias _id counts as the id. `fields` and `only_fields` are refused, since the model would fill in
    defaults. To read some fields, use db[name], or pass `into` with a model of just those. A document that does not fit
    the model raises a ValueError or TypeError.

    The client builds a dataclass from its type hints. It understands nested and generic classes, containers, unions,
    aliases such as `type Day = date`, dates, times, UUIDs, Enums and Decimals. Fields of other types get the JSON as it
    is.

    If a field's type is a union, a value keeps its JSON type where possible: a string stays a string in `Union[date,
    str]`. Otherwise the client chooses the type that loses the least data, and in a tie the first one. A document does
    not name its class, so give similar classes a field such as `kind: Literal["card"]`. The client refuses to write an
    instance that would be read back as another class, even as its base class.

    Writing
    -------
    Before each write, the client checks that the model can read the result, and raises the model's error otherwise. The
    check runs the validators again, so they should have no side effects. A field that the document lacks is stored with
    its default.
    - If a validator or `__post_init__` changes a value, the options `derived` and `masked` of db.collection() say which
      to store. For a field in neither, the call raises a `ValueError` and writes nothing.
    - If the client's conversions would change a value, the call raises a `ValueError` and writes nothing. For example,
      a validator of pydantic may derive the local day from a time, which the client converts to UTC. Harmless changes
      pass, such as `19.9` for `Decimal("19.90")`.

    A model is plain if it has no validators, serializers, constraints or excluded fields, and allows unknown ones. Its
    put() replaces the document in one request. Its patch is one request too if the types show that the values fit. If
    the stored document was unreadable before, such a patch takes effect, and a ValueError then says so.

    Any other model reads the document first, and writes only if that is unchanged. Its put() keeps the stored fields
    that the model lacks or excludes. To erase those, use db[name].

    Aliases
    -------
    Suppose that paid_at has the alias paidAt. Filters, patches, indexes and dicts must use paidAt, and paid_at raises a
    TypeError. Documents made by model_dump() do have paid_at; use db[name] to migrate them."""

    get: _Get[T | None, Row[T] | None, Any]  # type: ignore[assignment]
    list: _List[Iterator[T], Iterator[Row[T]], Iterator[Scored[T]], Iterator[Any]]  # type: ignore[assignment]
    page: _List[Page[T], Page[Row[T]], Page[Scored[T]], Page[Any]]  # type: ignore[assignment]
    paginate: _Paginate[CursorPage[T], CursorPage[Row[T]], CursorPage[Any]]  # type: ignore[assignment]
    first: _First[T | None, Row[T] | None, Any]  # type: ignore[assignment]


class AsyncCollection(_Collection[T], _Awaiting):
    """A Collection whose calls are awaited, and whose lists are read with `async for`."""

    get: _Get[_Later[T | None], _Later[Row[T] | None], _Later[Any]]  # type: ignore[assignment]
    list: _List[_Stream[T], _Stream[Row[T]], _Stream[Scored[T]], _Stream[Any]]  # type: ignore[assignment]
    page: _List[  # type: ignore[assignment]
        _Later[Page[T]], _Later[Page[Row[T]]], _Later[Page[Scored[T]]], _Later[Page[Any]]
    ]
    paginate: _Paginate[  # type: ignore[assignment]
        _Later[CursorPage[T]], _Later[CursorPage[Row[T]]], _Later[CursorPage[Any]]
    ]
    first: _First[_Later[T | None], _Later[Row[T] | None], _Later[Any]]  # type: ignore[assignment]
