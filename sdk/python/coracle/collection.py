"""The documents of one collection."""

from __future__ import annotations

import builtins
import copy
import math
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Container, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, cast

from .arguments import (
    Expiry, Fields, Id, Timestamps, _collection_name, _conditions, _count, _fields, _flag, _function, _name, _positive,
    _query, _segment, _timeout, _timestamps_option, _write_options, _wrong,
)
from .buckets import Buckets
from .calls import _Awaiting, _Blocking, _call, _loop
from .clock import _backoff_seconds, _new_id
from .cluster import _Cluster
from .commit import _operation
from .cursors import _paginate
from .decimals import _decimals_as_text, _PatchDecimal
from .documents import (
    _dump_in_patch, _load_written, _returned_document, _try_read, _updated, _warn_of_outdated, _with_rules,
)
from .errors import Conflict, CoracleError, Document, Unavailable, _ignoring, _is_final, _pass_on_warning, _unavailable
from .field_rules import _NO_RULES, _FieldRules
from .filters import Filter
from .hidden import _InstanceState
from .ids import _get_by_ids
from .imports import _import
from .joins import Join
from .layouts import _layout_of, _unknown_paths
from .lists import Changes, _check_unstored, _DistinctPages, _find_current_node, _follow, _Pages
from .live import Window, _live, _live_window, _window_query
from .loading import _has_id_alias, _load_document
from .matches import _changes_query, _collection_path, _send_bulk_change, _send_change
from .messages import Reply
from .model_schemas import Schema
from .models import _dump_model, _is_model, _with_own_forms
from .names import _filter_paths, _listed_paths, _patch_paths, _UnstoredName, _unstored_names, _warn_of_hidden_changes
from .patch_values import _decimals_in, _refuse_unreadable, _unfit_field, _warn_of_unfit, _with_stored_forms
from .patches import Patch, _EncodedPatch, _may_remove_fields, _pointer, _require_patch
from .queries import (
    Collation, CursorPage, Expand, Page, Row, Scored, T, Words, _count_query, _document_path, _first_query,
    _groups_query, _list_query, _loader, _matches, _matches_to_change, _model_of, _Named, _order, _Query, _ranked,
    _Source, _with_unstored,
)
from .reads import View, _explain, _read_together
from .references import OnDelete, Reference, _declare_reference, _reference_path, _request_references
from .replays import _completed_document, _replayed_document
from .schemas import SchemaCheck, _declare_schema, _request_schema
from .serial_ids import _is_serial_id, _provisional_id, _reserve_ids
from .signatures import _First, _Get, _Later, _List, _Paginate, _Stream
from .silence import _Silence
from .sqlmodels import _excluded_columns
from .turns import _Turn
from .upsert_keys import Key
from .where import _filter_of_write, _query_with_where

if TYPE_CHECKING:
    from .client import _Client


def _encode_patch(
    db: _Cluster, collection: object, changes: object, as_text: Container[_PatchDecimal] = ()
) -> _EncodedPatch:
    _require_patch(changes)
    is_table = db._schema_kinds.of(_collection_name(collection)) == "table"
    if model := _model_of(collection):
        _warn_of_hidden_changes(model, changes, is_table)
        changes = _with_stored_forms(model, changes, lambda each, given: each.in_table(as_text) if is_table else given)
    return _EncodedPatch(_dump_in_patch(db, model, changes, is_table))


async def _prepare_patch(
    db: _Cluster, collection: object, changes: object, reads_result: bool = False
) -> _EncodedPatch:
    """With a model, a table needs fewer removals, no warning of them, and its own form of Decimals. A call that reads
    its result must not store a form for which it would then raise."""
    model, name = _model_of(collection), _collection_name(collection)
    decimals = _decimals_in(model, changes) if model else []
    if decimals or (model and _may_remove_fields(changes)):
        await db._schema_kinds.load(db, {name})
    decimals = [each for each in decimals if not (reads_result and each.needs_number)]
    return _encode_patch(db, collection, changes, await _decimals_as_text(db, name, decimals))


def _aliased_names(collection: object, changes: object) -> list[_UnstoredName]:
    return [name for name in _unstored_names(_model_of(collection), _patch_paths(changes)) if name.stored]


class _Collection(_Named[T]):
    """Here `list` is a method, so the type is spelt `builtins.list`."""

    def __init__(
        self, db: _Cluster, name: Id, model: type[T] | None = None, derived: Fields = None, masked: Fields = None,
        store_excluded: bool = False,
    ) -> None:
        if model is not None and not _is_model(model):
            raise _wrong("model", model, "a dataclass or a pydantic model. A TypedDict is the second argument")
        self._db, self._model, self._rules = db, model, _FieldRules(model, derived, masked, store_excluded)
        self.name = _name(name)
        self._path = _collection_path(name)

    def _load(self, document: object) -> T:
        return cast(T, _load_document(self._model, document))

    async def _is_table(self) -> bool:
        await self._db._schema_kinds.load(self._db, {self.name})
        return self._db._schema_kinds.of(self.name) == "table"

    # ---- One document

    @_call
    async def get(
        self, id: Id, *, where: Filter | None = None, expand: Expand | None = None, join: Join | None = None,
        into: type[Any] | None = None,
    ) -> Any:
        """Returns the document, or None. `expand` maps fields to the collections of their ids, and gives a Row.

        With `where`, here and in the other calls for one document, a document that does not match this filter counts as
        missing, and nothing is created. None means no filter, and {} is an error.

        `join` adds related documents, here and in lists: {"owner": {"one": "users", "by": "owner_id"}}. In place of
        "one", a part has "many" for all children, "first" for the first, or "count". It takes "filter", "fields",
        "sort", "limit" and "join". The results are dicts, or instances of the model `into`. A table of SQLModel also
        takes a list of its relationships, such as ["team.heroes"], and then gives its own instances."""
        if expand is not None or join is not None or into is not None:
            read = View(self._db)._document(self, id, where, expand, join, into)
            return (await _read_together(self._db, lambda _: [read]))[0]
        reply = await self._get(id, where)
        return None if reply is None else self._load(reply.body)

    @_call
    async def get_many(self, ids: Iterable[Id]) -> builtins.list[T | None]:
        """Returns the document of each id, or None in its place. It takes any number of ids."""
        return await _get_by_ids(self._db, self, ids, lambda query: _Pages(self._db, query).all())

    @_call
    async def read(self, id: Id, *, where: Filter | None = None) -> tuple[T, int] | None:
        """Returns the document and its revision, for `if_revision`."""
        reply = await self._get(id, where)
        return None if reply is None else (self._load(reply.body), reply.revision)

    @_call
    async def time_left(self, id: Id, *, where: Filter | None = None) -> float | None:
        """Returns the seconds until the document expires: math.inf if it is permanent, and None if it is missing."""
        reply = await self._get(id, where)
        return None if reply is None else float(reply.headers.get("Coracle-Expires-In", math.inf))

    def _url(self, id: Id, where: Filter | None, /, **parameters: object) -> str:
        query = _query_with_where(self._db, where, **parameters) if parameters or where is not None else ""
        return f"{self._path}/{_segment(id)}{query}"

    async def _get(self, id: Id, where: Filter | None = None) -> Reply | None:
        try:
            return await self._db._request("GET", self._url(id, where), lane="read")
        except CoracleError as error:
            if error.code != "document_not_found":
                raise
            return None

    @_call
    async def add(self, document: T, *, expires_in: int | None = None) -> T:
        """Stores a new document, and returns it. The cluster makes an id if it has none."""
        number = await _provisional_id(self._db, self.name, self._rules, document) if self._model else None
        body = _returned_document(self._db, self._rules, document, number)
        if number and self._rules.derived:  # A value may be derived from the id.
            body = {**body, "id": await _reserve_ids(self._db, self.name, 1)}
        body = _with_rules(self._db, self._rules, body)
        id: Any = body.get("id")
        await self._check_readable(document, number if id is None else id)
        reply = await self._db._request("POST", self._path + _query(**_write_options(expires_in)), body)
        if not reply.body and id is None:
            id = reply.headers.get("Location", "").rpartition("/")[2]
            body = {**body, "id": int(id) if _is_serial_id(id) else id}
        stored = reply.body or await _replayed_document(self._db, self.name, id, body, reply)
        return cast(T, _load_written(self._db, self._model, stored, body))

    def _body(self, document: object, id: Id, stored: Document | None) -> Mapping[str, Any]:
        body = _returned_document(self._db, self._rules, document, id)
        return _with_rules(self._db, self._rules, body, id, stored)

    async def _check_readable(self, document: object, id: Id | None) -> None:
        """In a table, raises the model's error before the write. _returned_document() checks only its own instances."""
        if self._model is None or type(document) is self._model or not await self._is_table():
            return
        body = dict(_returned_document(self._db, _NO_RULES, document, id))
        if body.get("id") is None:
            body["id"] = _new_id() if id is None else _name(id)
        if isinstance(_try_read(self._db, self._model, body), Exception):  # The table may add what is missing.
            completed = await _completed_document(self._db, _document_path(self, body["id"]), body)
            _load_written(self._db, self._model, completed, body)

    @_call
    async def put(
        self, id: Id, document: T, *, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None, if_missing: bool = False, timestamps: Timestamps = None,
        where: Filter | None = None,
    ) -> T:
        """Creates or replaces the document. Without `expires_in`, it becomes permanent. With timestamps="keep", here
        and in the other writes, a table leaves its `updated` alone."""
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        conditions = _conditions(if_revision, if_missing)
        await self._check_readable(document, id)
        old = await self._get(id, where) if self._rules.masked and not if_missing else None
        return await self._put(id, self._body(document, id, old.body if old else None), options, conditions, where)

    async def _put(
        self, id: Id, document: object, options: Document, conditions: dict[str, str], where: Filter | None
    ) -> T:
        path = self._url(id, where, **options)
        body = _returned_document(self._db, self._rules, document, id)
        reply = await self._db._request("PUT", path, body, headers=conditions)
        stored = reply.body or await _replayed_document(self._db, self.name, id, body, reply)
        return cast(T, _load_written(self._db, self._model, stored, body))

    @_call
    async def patch(
        self, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None, timestamps: Timestamps = None, where: Filter | None = None,
    ) -> T | None:
        """Sets fields; None removes one, unless a table allows null there. Returns the patched document, or None if
        the response was lost, and its replay has no body.

        An instance as a field's value writes all its fields, also its defaults, and a dict within it replaces the
        stored dict. If the field's type is a union of classes, the other classes' fields are removed. An instance's
        None is stored as null. Outside a table, it removes the field instead if the default is None, or if the
        collection has no model.

        If a class writes a field under one name and reads it under another, a patch with its instance removes the other
        name. A strict schema refuses that, and so may a table within a transaction. Pass such an instance in
        `set_to`."""
        options = _write_options(expires_in, renew, create)
        path = self._url(id, where, **options, **_timestamps_option(timestamps))
        patch, conditions = await _prepare_patch(self._db, self, changes, reads_result=True), _conditions(if_revision)
        if patch.dotted:
            await self._check_names(id, patch, where)
        if aliased := _aliased_names(self, changes):
            await self._check_aliases(id, aliased, where)
        if _unfit_field(self._db, self._model, changes):
            operation = _operation("patch", self.name, id, if_revision, body=patch.body, **options)
            await _refuse_unreadable(self._db, self._model, self.name, operation | _filter_of_write(self._db, where))
        reply = await self._db._request("PATCH", path, patch.body, headers=conditions)
        if reply.body:
            _warn_of_outdated(self._db, self._rules, reply.body)
            return self._load(reply.body)
        return None  # A replay may lack its body.

    async def _check_names(self, id: Id, patch: _EncodedPatch, where: Filter | None) -> None:
        if stored := await self._get(id, where):
            for name in patch.dotted:
                name.check(stored.body)

    async def _check_aliases(self, id: Id, names: Sequence[_UnstoredName], where: Filter | None) -> None:
        if stored := await self._get(id, where):
            for name in names:
                name.check(stored.body)

    @_call
    async def update(
        self, id: Id, change: Callable[[T], T | Awaitable[T]], *, expires_in: Expiry = "keep",
        renew: bool | None = None, timestamps: Timestamps = None, where: Filter | None = None,
    ) -> T:
        """Replaces the document by the result of `change`, which runs again if another write came in between. The
        document keeps its time to live, unless you give `expires_in`.

        Stored fields that the model lacks stay, except within an array that you change. In a table they stay there too,
        in each element that is the same object or an unambiguous, equal copy; a changed copy gets a warning. If a
        validator upgrades an old format, the old fields that would trigger it again are removed.

        The collection's options `derived` and `masked` say which of the validators' values to store. Without them, a
        value such as a total is recomputed if it was correct for the old document, does not depend on its old value,
        and you have not set a derived field yourself. If the model has an excluded field or an InitVar, the old value
        stays, with a warning. Only `derived` recomputes a dataclass's field(init=False), which gets no warning."""
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        _function("The second argument of update()", change, self._db)
        key = _document_path(self, id)
        with _Turn(self._db, change) as turn:
            await turn.before_reads({key: {"path": key}})
            while True:
                reply = await self._db._request("GET", self._url(id, where))
                document = await self._changed(reply.body, change)
                if await turn.give_way([key]):
                    continue
                try:
                    stored = await self._put(id, document, options, _conditions(reply.revision), where)
                    turn.succeed({}, [key])
                    return stored
                except Conflict as error:
                    if error.code != "precondition_failed" or not await turn.after_conflict(key, [], key):
                        raise

    async def _changed(self, stored: Document, change: Callable[[T], object]) -> object:
        """Returns the document that update() stores. It keeps the fields that a model does not know."""
        old = self._load(copy.deepcopy(stored) if self._model else stored)
        before = None
        if self._model:
            in_arrays = [path for path in _unknown_paths(_layout_of(self._model), stored) if int in map(type, path)]
            dump = _dump_model(old)
            if self._rules.stores_excluded:
                dump |= _with_own_forms(*_excluded_columns(old))
            before = _InstanceState(old, dump, in_arrays if in_arrays and await self._is_table() else ())
        new = await self._db._runtime.resolve(change(old))
        if new is None:
            raise TypeError("The function of update() must return the new document.")
        return _updated(self._db, self._rules, stored, before, new) if before else new

    @_call
    async def upsert(self, key: Key, *, create: T | Mapping[str, Any] | None = None, update: Patch | None = None) -> T:
        """Patches the document that has the key with `update`, or adds one with the key and `create`. Returns the
        stored document. The key's values match as in a unique index, and two matches raise ambiguous_key. Neither
        option may give a field of the key another value. A new document does not get `update`, so `update` needs
        `create`. Pass `create={}` if the key is all that it needs.

        With a model, `create` is an instance, or a dict that gets the model's defaults. Name fields as they are stored,
        so by their aliases. If the model cannot read the result, nothing is written."""
        return cast(T, await cast("_Client[Any, Any]", self._db)._upsert(self, key, create, update))

    @_call
    async def delete(self, id: Id, *, if_revision: int | None = None, where: Filter | None = None) -> bool:
        """Returns whether the document existed."""
        with _ignoring("document_not_found"):
            await self._db._request("DELETE", self._url(id, where), headers=_conditions(if_revision))
            return True
        return False

    # ---- Reading many

    @_loop
    def list(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        limit: int | None = None, offset: int | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, match: str | None = None, words: Words = None,
        with_score: bool = False, join: Join | None = None, into: type[Any] | None = None,
    ) -> AsyncIterator[Any]:
        """Yields all matching documents, with `expand` a Row for each, and with `with_score` a Scored. Pages are
        fetched as they are needed. `match` searches the fields of declare_search(), best matches first."""
        query = _list_query(
            self._db, self, filter, sort, collation, limit, offset, fields, expand, q, search, join, into, counts=False
        )
        return _DistinctPages(self._db, _ranked(query, match, words, with_score)).each()

    @_call
    async def page(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, limit: int = 100,
        offset: int | None = None, fields: Fields = None, expand: Expand | None = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, with_score: bool = False,
        join: Join | None = None, into: type[Any] | None = None,
    ) -> Page[Any]:
        """Returns up to `limit` matching documents or rows, and the number of all matches."""
        limit = _count("limit", limit)
        query = _list_query(
            self._db, self, filter, sort, collation, limit, offset, fields, expand, q, search, join, into, counts=True
        )
        return await _DistinctPages(self._db, _ranked(query, match, words, with_score)).all()

    @_call
    async def paginate(
        self, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None, limit: int = 100,
        cursor: str | None = None, fields: Fields = None, expand: Expand | None = None, q: str | None = None,
        search: Fields = None, match: str | None = None, words: Words = None, join: Join | None = None,
        into: type[Any] | None = None,
    ) -> CursorPage[Any]:
        """Returns a page, and the cursor of the next. `cursor` may come from a user: a bad one is invalid_cursor."""
        limit = _positive("limit", limit)
        query = _list_query(
            self._db, self, filter, sort, collation, limit, None, fields, expand, q, search, join, into, counts=False
        )
        return await _paginate(self._db, _ranked(query, match, words), self._rules, cursor)

    @_call
    async def first(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, offset: int | None = None,
        fields: Fields = None, expand: Expand | None = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, join: Join | None = None, into: type[Any] | None = None,
    ) -> Any:
        """Returns the first match in the order of `sort`, or None."""
        query = _first_query(self._db, self, filter, sort, collation, offset, fields, expand, q, search, join, into)
        return next(iter((await _Pages(self._db, _ranked(query, match, words)).all()).documents), None)

    @_call
    async def count(
        self, filter: Filter | None = None, *, q: str | None = None, search: Fields = None, match: str | None = None,
        words: Words = None,
    ) -> int:
        """Returns the number of matching documents."""
        query = _count_query(self._db, self, filter, q, search)
        return (await _Pages(self._db, _ranked(query, match, words)).all()).total

    @_call
    async def groups(
        self, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None, min: Fields = None,
        max: Fields = None, avg: Fields = None, sort: Fields = None, collation: Collation = None,
        limit: int | None = None, offset: int | None = None, q: str | None = None, search: Fields = None,
        match: str | None = None, words: Words = None, buckets: Buckets = None,
    ) -> builtins.list[Document]:
        """Returns the count, and the sums, extremes and averages of the matching documents, for each value of `by`."""
        query = _groups_query(
            self._db, self, filter, sort, collation, limit, offset, q, search,
            by=by, buckets=buckets, sum=sum, min=min, max=max, avg=avg,
        )
        return (await _Pages(self._db, _ranked(query, match, words)).all()).documents

    @_call
    async def explain(self, /, filter: Filter | None = None, **options: object) -> Document:
        """Runs page() or groups() with these arguments, and tells how the node has found the documents. With
        count=False it runs the first page of list(), and with limit=0 it runs count()."""
        return await _explain(self._db, self, filter, options)

    @_loop
    def changes(
        self, filter: Filter | None = None, *, since: str | Literal[0] | None = None, fields: Fields = None,
        q: str | None = None, search: Fields = None,
    ) -> AsyncIterator[Changes]:
        """Yields the changes after the position `since`, in batches. With 0 all documents come first; with None the
        changes begin now."""
        if since is not None and not isinstance(since, str) and (type(since) is not int or since != 0):
            raise _wrong("since", since, "the position of an earlier batch, 0 or None")
        query = _changes_query(_matches(self._db, self, filter, q, search, fields=_fields("fields", fields)))
        return _follow(self._db, query, "0" if since == 0 else since)

    @_loop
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
        return _live_window(self._db, _with_unstored(_window_query(query, window), self))

    # ---- Writing many

    @_call
    async def add_all(
        self, documents: Iterable[T], *, expires_in: int | None = None,
        existing: Literal["replace", "merge"] | None = None,
    ) -> builtins.list[str | int]:
        """Stores the documents, and returns their ids. This is no transaction: if some are refused, the others are
        stored, and the error import_incomplete lists both. A document may refer to a later one.

        With existing="merge", an instance's None works as in patch(), but a None inside a dict removes its key. Each
        document that gets a new null needs a separate request. A merge writes all fields of a dataclass. With pydantic,
        a field that you have not set keeps its stored value. Its default is written instead in these cases:
        - The default is computed, as with `default_factory=now` or the field's `validate_default`. An empty container
          does not count as computed.
        - The field is a `Literal` of one value.
        - Keeping the stored value would change how the model reads the merged document. For example, an old `version`
          would make a validator upgrade the document, or a validator would now cap the value. The client warns once of
          such a reset."""
        if existing not in (None, "replace", "merge"):
            raise _wrong("existing", existing, '"replace" or "merge"')
        options = {"existing": existing, **_write_options(expires_in)}
        return await _import(self._db, self.name, self._rules, documents, options)

    @_call
    async def patch_all(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, collation: Collation = None,
        limit: int | Literal["all"] = "all", q: str | None = None, search: Fields = None, expires_in: Expiry = None,
        renew: bool | None = None, timestamps: Timestamps = None, timeout_seconds: float = 300,
    ) -> int:
        """Returns the number of changed documents. This is no transaction. If a node fails, the call continues at
        another, but a sorted one raises change_incomplete."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation, changes)
        query = query.with_parameters(**_write_options(expires_in, renew), **_timestamps_option(timestamps))
        _warn_of_unfit(self._db, self._model, changes)
        return await self._change_all(query, await _prepare_patch(self._db, self, changes), limit, timeout_seconds)

    @_call
    async def delete_all(
        self, filter: Filter, *, sort: Fields = None, collation: Collation = None, limit: int | Literal["all"] = "all",
        q: str | None = None, search: Fields = None, atomic: bool = True, timeout_seconds: float = 300,
    ) -> int:
        """Like patch_all(). An empty filter is an error. Each match is deleted together with all that its references
        cascade to. If that is too much for one write, atomic=False deletes in steps, children first."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation)
        if _flag("atomic", atomic) is False:
            query = query.with_parameters(atomic=False)
        return await self._change_all(query, None, limit, timeout_seconds)

    async def _change_all(self, query: _Query, patch: _EncodedPatch | None, limit: object, seconds: float) -> int:
        # The limit is always sent, since a DELETE without any parameter would drop the collection.
        limit = str(limit) if limit is None else limit if limit == "all" else _count("limit", limit, "all")
        seconds = _timeout("timeout_seconds", seconds)
        await self._check_filter(query)
        method, changes = ("PATCH", await self._checked_body(query, patch)) if patch else ("DELETE", None)

        def send(url: str, body: object) -> Awaitable[Reply]:
            return _send_bulk_change(self._db, method, url, body, seconds)

        await _find_current_node(self._db, self.name)
        return int((await _send_change(query.with_parameters(limit=limit), changes, send)).body["changed"])

    async def _check_filter(self, query: _Query) -> None:
        """Refuses a change whose filter would miss a value that the model shows."""
        await _check_unstored(self._db, query)
        if not self._model or not _has_id_alias(self._model):
            return
        if ("_id",) in _filter_paths(query.selection.whole, with_exists=False) and await self._is_table():
            without = _count_query(self._db, self.name, {"_id": {"isNull": True}}, None, None)
            if (await _Pages(self._db, without).all()).total:
                raise TypeError('Nothing was changed, since some documents have no id in "_id". Filter on "id".')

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
    async def claim(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, collation: Collation = None, q: str | None = None,
        search: Fields = None, expires_in: Expiry = None, renew: bool | None = None, timestamps: Timestamps = None,
    ) -> tuple[T, int] | None:
        """Patches the first matching document that no other client is about to change. Returns it with its revision,
        or None if nothing matches."""
        query = _matches_to_change(self._db, self, filter, q, search, sort, collation, changes)
        options = _write_options(expires_in, renew) | _timestamps_option(timestamps)
        patch = await _prepare_patch(self._db, self, changes, reads_result=True)
        await self._check_filter(query)
        body = await self._checked_body(query, patch)
        if _unfit_field(self._db, self._model, changes):
            first = query.with_parameters(fields="id", count=False)._replace(limit=1)
            for match in (await _Pages(self._db, first).all()).documents:
                operation = _operation("patch", self.name, match["id"], body=body)
                await _refuse_unreadable(self._db, self._model, self.name, operation)
        return await _send_change(query.with_parameters(limit=1, **options), body, self._send_claim)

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
            return self._load(reply.body["documents"][0]), reply.revision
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
    async def index(
        self, fields: str | Sequence[str], *, unique: bool | Literal["caseless", "ascii", "unicode"] = False,
        arrays: Literal["refuse", "skip"] | None = None, collation: Collation = None,
    ) -> None:
        """Declares an index, unless it exists. "*" is the index of words. With `collation` it serves that order too.

        unique="caseless" keeps the stored one of "ascii" and "unicode", and otherwise means "unicode". `arrays` says
        what a unique index does with a document in which a path meets an array without *; a new one refuses."""
        name = _segment(_name(_fields("The index's list of fields", fields), "The index's list of fields"))
        _unstored_names(self._model, _listed_paths(_fields("fields", fields)))  # It warns of an alias.
        uniqueness = unique if unique in ("caseless", "ascii", "unicode") else _flag("unique", unique) or None
        if arrays not in (None, "refuse", "skip"):
            raise _wrong("arrays", arrays, '"refuse", "skip" or None')
        query = _query(unique=uniqueness, arrays=arrays, **_order(None, collation))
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
        _unstored_names(self._model, _listed_paths(_name(field, "The field of a reference")))  # It warns of an alias.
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
        _unstored_names(self._model, _listed_paths(*map(str, fields)))  # It warns of an alias.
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
        strict: bool | None = None, table: bool | None = None, nullable: bool = False,
        timeout_seconds: float | None = None,
    ) -> SchemaCheck:
        """Declares the JSON Schema, or pydantic model, that all later writes must fit. If existing documents violate
        it, this raises documents_violate_schema, unless `existing` is "keep". A dry run only checks them. `nullable`
        allows None where the schema has that keyword of OpenAPI. A `strict` schema refuses unknown fields, also in
        queries, and compares times as times. Later schemas stay strict, until `strict` is False.

        A `table` is strict, and also stores defaults and timestamps. It stays one until `table` is False. With
        existing="fill", old documents get the defaults too. That has no timeout by default; else it is 300 seconds.

        Live lists and workers that filter on a field wait while it is filled. Old documents get None for a new
        timestamp. Warnings go to the logger "coracle", and into the result's "warnings". A dataclass works only within
        a model of pydantic; for a collection of dataclasses, write the JSON Schema yourself."""
        if existing not in ("check", "keep", "fill"):
            raise _wrong("existing", existing, '"check", "keep" or "fill"')
        options = {
            "table": None if table is None else _flag("table", table),
            "existing": existing,
            "strict": None if strict is None else _flag("strict", strict),
            "dry_run": _flag("dry_run", dry_run) or None,
            "nullable": _flag("nullable", nullable) or None,
        }
        seconds = None if timeout_seconds is None else _timeout("timeout_seconds", timeout_seconds)
        check = await _declare_schema(self._db, self.name, schema, options, seconds, self._rules.stores_excluded)
        return cast(SchemaCheck, check)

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
    defaults; use db[name] to read some fields. A document that does not fit the model raises a ValueError or TypeError.
    patch() and claim() raise it before they write if a value does not fit its field's type; other patches only warn.
    If the result is unreadable for another reason, the write has taken effect. A table keeps most such documents out.
    If a table has a field that the model forbids, only add() and put() work, with a warning.

    The client builds a dataclass from its type hints. It understands nested and generic classes, containers, unions,
    aliases such as `type Day = date`, dates, times, UUIDs, Enums and Decimals. Fields of other types get the JSON as it
    is.

    If a field's type is a union, a value keeps its JSON type where possible: a string stays a string in `Union[date,
    str]`. Otherwise the client chooses the type that loses the least data, and in a tie the first one. A document does
    not name its class, so give similar classes a field such as `kind: Literal["card"]`. The client refuses to write an
    instance that would be read back as another class, even as its base class.

    Writing
    -------
    Before the client writes an instance of the collection's model, it checks that a read would return the same values.
    The check runs the validators again, so they should have no side effects. `add_all`, `tx.add` and `tx.put` skip the
    check for a dataclass without nested models. These calls construct a new instance of such a dataclass only if its
    `id` is `None`.
    - If the model refuses the document, `add`, `put` and `update` raise the model's error and write nothing. For
      example, `item.left -= 1` may break the rule `ge=0`. `add_all` and a transaction store the document and warn once,
      since a program may use a model only to write. In a table, `add` and `put` also check a dict in this way.
    - If a validator or `__post_init__` would change a value on a read, the call stores the value that you gave, and
      warns once. The options `derived` and `masked` of db.collection() change that.
    - If the client's conversions would change a value, the call raises a `ValueError` and writes nothing. For example,
      a validator of pydantic may derive the local day from a time, which the client converts to UTC. Harmless changes
      pass, such as `19.9` for `Decimal("19.90")`. A dataclass whose `__post_init__` derives such a value only gets the
      warning.

    For an instance inside a patch, the client checks only the last case, its own conversions. If the instance's class
    is not the collection's model, a failed check is only a warning.

    put() and add_all(existing="replace") remove the stored fields that the model lacks. update(), patch() and
    add_all(existing="merge") keep them.

    Aliases
    -------
    Suppose that paid_at has the alias paidAt. The client does not translate names, because documents made by
    model_dump() do have paid_at. It warns when you use paid_at, and refuses a write whose filter or patch uses it if a
    selected document has only paidAt. A filter or patch with both names is not checked, so that you can migrate. To
    remove a stray field, call patch_all({"paid_at": {"exists": True}}, {"paid_at": None})."""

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
