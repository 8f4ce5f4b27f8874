"""Writes that take effect together or not at all, and only if all that the transaction has read is still so."""

from __future__ import annotations

import builtins
import copy
import functools
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, Optional, TypeVar, cast

from .arguments import (
    _LEFT_OUT, Expiry, Fields, Id, Timestamps, _collection_name, _count, _fields, _flag, _function, _name, _rows_of,
    _segment, _timestamps_option, _write_options,
)
from .buckets import Buckets
from .calls import _Awaiting, _Blocking, _call
from .claim import _WRITE_ATTEMPTS_MAX, _Claim, _new_job
from .clock import _new_id
from .cluster import _Cluster
from .collection import AsyncCollection
from .combine import _WriteStep
from .commit import _operation, _send_commit
from .decimals import _TableBody
from .document_locks import _DocumentLocks
from .errors import _MISMATCH, Conflict, CoracleError, Document, _is_from_signal
from .field_rules import _FieldRules, _rules_of
from .filters import trusted_filter
from .ids import _get_by_ids
from .import_keys import _names_of_key
from .joins import Compute, Join, _joined_collections, _Joining
from .lists import _Pages
from .matches import _LONG_PAGE_MAX
from .messages import Reply
from .microseconds import _CutTimes, _exact_times, _exact_times_in_write, _require_right_cuts, _TimeTarget
from .model_patches import _checked_patch, _CollectionPatch, _encode_patch, _table_additions
from .model_writes import _given_row, _GivenDocument
from .models import _Storable
from .operators import Filter
from .partial import _PartialElements
from .patch_values import _decimals_in
from .patches import Patch, _EncodedPatch, _pointer
from .queries import (
    Collation, Expand, Nulls, Page, _count_query, _document_path, _first_query, _groups_query, _list_query, _load,
    _matches_to_change, _model_of, _Query, _Source,
)
from .serial_ids import _id_type, _Insert, _lacks_id, _refuse_undeclared_serial, _reserve_for
from .signatures import (
    _AsyncTransactionFirst, _AsyncTransactionGet, _AsyncTransactionGetMany, _AsyncTransactionInsert,
    _AsyncTransactionInsertAll, _AsyncTransactionList, _AsyncTransactionUpsert, _AsyncTransactionUpsertAll,
    _TransactionFirst, _TransactionGet, _TransactionGetMany, _TransactionInsert, _TransactionInsertAll,
    _TransactionList, _TransactionUpsert, _TransactionUpsertAll,
)
from .snapshot import _Snapshot
from .sqlmodels import _give_sql_id
from .transaction_upserts import _WaitingUpserts
from .upsert_keys import Key, _Upsert, _upsert_of_call, _upsert_of_row
from .values import _stringify
from .where import _NO_WHERE, _filter_of_document, _filter_of_write
from .writes import _Writes

if TYPE_CHECKING:
    from .jobs import _Job
    from .lock import _Lock

_WRITES_MAX = 1000
_FIELDS_TEXT_MAX = 300  # So there are fewer names than the 64 that a node takes.
_ONE_WRITE = (
    " A transaction may write each document once. If two ids may be equal, as in a cart, set the option "
    "combine_writes, or sum the quantities first. If they must differ, as in a transfer, refuse the request."
)
_ChangeMethod = TypeVar("_ChangeMethod", bound=Callable[..., Any])
# A function that collects one write, and its document if that is new.
_NumberedWrite = tuple[Optional[_GivenDocument], Callable[[], None]]


def _required(change: _ChangeMethod) -> _ChangeMethod:
    """Counts a write that reads as soon as it is called, so that the commit notices a missing await."""

    @functools.wraps(change)
    def begin(tx: _Transaction, *arguments: Any, **options: Any) -> Any:
        tx._unfinished_changes += 1
        return change(tx, *arguments, **options)

    return cast(_ChangeMethod, begin)


def _part_parameters(collection: _Source, only_fields: Fields, fields: Fields = None) -> Document:
    """Returns the parameters of a read with only_fields. It has the id, by which put() knows the document."""
    if only_fields is None:
        return {}
    if _model_of(collection) is not None:
        raise TypeError("A model would show its defaults in place of the other fields. Use db[name] with only_fields.")
    if fields is not None:
        raise TypeError("Pass either fields or only_fields.")
    names = _fields("only_fields", only_fields)
    return {"fields": f"id,{names}" if names else "id", "etag": "content"}


def _fields_for_paths(patch: _EncodedPatch) -> str | None:
    """Returns the id and all fields that the check of dotted names looks at, or None if it cannot name them."""
    names = ["id", *(name for each in patch.dotted for name in each.parents[:1] or (each.name, each.first_step))]
    fields = ",".join(_stringify(_pointer([name])) for name in dict.fromkeys(names))
    return None if "*" in names or "" in names or len(fields) > _FIELDS_TEXT_MAX else fields


def _asks_for_nothing(query: _Query) -> bool:
    return query.limit == 0 and query.parameters.get("count") is False


class _Transaction:
    """Here `list` is a method, so the type is spelt `builtins.list`."""

    def __init__(self, db: _Cluster, combine_writes: bool | None = None, timestamps: Timestamps = None) -> None:
        self._options = _timestamps_option(timestamps)
        self._db, self._snapshot = db, _Snapshot(db)
        self._writes = _Writes(db, self._snapshot)
        self._operations = self._writes.texts
        self._combines = db._combines_writes if combine_writes is None else _flag("combine_writes", combine_writes)
        self._repeats = 0  # The number of writes to documents that already had one.
        self._rewritten: set[tuple[str, str]] = set()  # The collections and ids of those documents.
        self._is_combined = False
        self._targets: dict[str, dict[str, int]] = {}  # The index of each document's last write, by collection and id.
        self._deletes: dict[str, dict[str, int]] = {}  # Those of these writes that are deletes.
        self._is_partial: dict[tuple[str, str], bool] = {}  # Whether a document was read only with only_fields.
        self._partial_elements = _PartialElements()
        self._unfinished_changes = 0
        self._change_mutex, self._upserts = db._runtime.new_mutex(), _WaitingUpserts(db)
        self._inserts: list[_Insert] = []  # They wait for the mutex, in the order of their calls.
        self._receive: Callable[[Reply], None] | None = None  # It gets the commit's response, with the documents.
        self._locks: dict[int, _Lock[Any]] = {}  # The operation at each index tests that lock.
        self._claims: dict[int, _Claim] = {}  # The operation at each index finishes that job.
        self._unchecked: list[tuple[str, Id, _EncodedPatch, Filter]] = []  # These have dotted names.
        # A write cannot wait for its stored document. So the model checks these before the next read or the commit.
        # Each is a whole document or a patch, by its index.
        self._model_writes: dict[int, tuple[_FieldRules, _GivenDocument | None]] = {}
        self._model_mutex = db._runtime.new_mutex()
        self._cut_collections: set[str] = set()  # Their times were cut before their schemas were known.

    # ---- Reads

    @_call
    @_exact_times
    async def get(
        self, collection: _Source, id: Id, *, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[Any] | None = None, where: Filter = _NO_WHERE,
    ) -> Any:
        """Returns the document, or None. Like every read, it shows the transaction's earlier writes. With only_fields,
        here and in the other reads, it has only these fields and its id, and a change of the others is no conflict.

        A read with `join`, `compute` or $has must come before the transaction's writes to any of its collections."""
        part = _part_parameters(collection, only_fields)
        if where is not _NO_WHERE or compute is not None:
            filter = _filter_of_document(self._db, _model_of(collection), id, where)
            query = _first_query(
                self._db, collection, filter, None, None, None, None, None, None, None, None, join, compute, into
            )
            return next(iter((await self._list(collection, query, part)).documents), None)
        if join is not None or into is not None:
            joining = _Joining(collection, join, None, into, self._db._time_format)
            joining.require_fields(part.get("fields"))
            return await self._get_joined(collection, id, part, joining)
        return _load(collection, await self._get(_collection_name(collection), _name(id), part))

    async def _get_joined(self, collection: _Source, id: Id, part: Document, joining: _Joining) -> Any:
        name = _collection_name(collection)
        if joining.parts:
            self._require_unwritten(name, *_joined_collections(joining.parts))
            read = {"path": _document_path(name, id), **part, "join": joining.parts}
            document = (await self._snapshot.read(read, deleted=self._deleted_from()))["document"]
            if document is not None:
                self._note_read(name, joining.without_added(document), part, {})
        else:
            document = await self._get(name, _name(id), part)
        return joining.load(document)

    def _require_unwritten(self, *names: str) -> None:
        for name in names:
            if name in self._targets:
                raise TypeError(
                    f'A call with join, compute or $has would not show the transaction\'s writes to "{name}". Read '
                    "before them, or read each collection by itself."
                )

    def _deleted_from(self, written: int | None = None) -> builtins.list[str]:
        """Returns the collections from which the first `written` writes, or all, delete. A node refuses a read that
        would miss their cascades."""
        end = len(self._operations) if written is None else written
        return [name for name, ids in self._deletes.copy().items() if min(ids.values(), default=end) < end]

    async def _get(self, name: str, id: str, part: Document) -> Any:
        self._snapshot.require_open()
        if self._model_writes and id in self._targets.get(name, ()):
            await self._check_model_writes()
        own = self._targets.get(name, {}).get(id)
        step = None if own is None else self._writes.step(own)
        method = step.write["method"] if step else None
        # No cascade changes a deleted document, and the commit refuses a new child of a deleted parent.
        deleted = [] if method in ("delete", "post") else self._deleted_from()
        if step and (part or self._combines or (method == "put" and deleted)):
            return await self._get_overlaid(name, id, part, deleted)
        if step and method != "patch":
            return await self._writes.preview(step)
        document = (await self._snapshot.read({"path": _document_path(name, id), **part}, deleted=deleted))["document"]
        if document is not None:
            self._note_read(name, document, part, {})
        return await self._writes.preview(step, document) if step else document

    async def _get_overlaid(self, name: str, id: str, part: Document, deleted: builtins.list[str]) -> Any:
        async def read(overlay: builtins.list[Document]) -> Any:
            if all(step.write["method"] == "delete" for step in steps):
                return None
            overlaid = {"path": path, **part, "overlay": overlay}
            document = (await self._snapshot.read(overlaid, deleted=deleted))["document"]
            if document is not None:
                self._note_read(name, document, part, {path: overlay[0]})
            return document

        path = _document_path(name, id)
        steps = [step for step in self._writes.steps() if step.path == path]
        return await self._writes.read_overlaid(steps, read)

    @_call
    async def get_many(
        self, collection: _Source, ids: Iterable[Id], *, only_fields: Fields = None
    ) -> builtins.list[Any]:
        part, written = _part_parameters(collection, only_fields), len(self._operations)
        return await _get_by_ids(self._db, collection, ids, lambda query: self._list(collection, query, part, written))

    @_call
    @_exact_times
    async def first(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, offset: int | None = None, fields: Fields = None, expand: Expand | None = None,
        q: str | None = None, search: Fields = None, only_fields: Fields = None, join: Join | None = None,
        compute: Compute | None = None, into: type[Any] | None = None,
    ) -> Any:
        query = _first_query(
            self._db, collection, filter, sort, collation, nulls, offset, fields, expand, q, search, join, compute, into
        )
        page = await self._list(collection, query, _part_parameters(collection, only_fields, fields))
        return next(iter(page.documents), None)

    @_call
    @_exact_times
    async def list(
        self, collection: _Source, filter: Filter | None = None, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | None = None, offset: int | None = None, fields: Fields = None,
        expand: Expand | None = None, q: str | None = None, search: Fields = None, only_fields: Fields = None,
        join: Join | None = None, compute: Compute | None = None, into: type[Any] | None = None,
    ) -> builtins.list[Any]:
        """Returns all matches at once."""
        query = _list_query(
            self._db, collection, filter, sort, collation, nulls, limit, offset, fields, expand, q, search, join,
            compute, into, counts=False,
        )
        return (await self._list(collection, query, _part_parameters(collection, only_fields, fields))).documents

    async def _list(self, collection: _Source, query: _Query, part: Document, written: int | None = None) -> Page[Any]:
        def note(row: Document) -> Any:
            if query.joining:
                self._note_read(query.collection, query.joining.without_added(row), part, own)
                return query.joining.load(row)
            self._note_read(query.collection, row["document"] if query.expanded else row, part, own)
            return query.load(row) if query.load else row

        own: dict[str, Document] = {}
        if query.joining and part:
            query.joining.require_fields(part["fields"])
        if query.parameters.get("fields") is not None:
            return await self._read(query, written)
        return await self._read(query.with_parameters(**part)._replace(load=note), written, own)

    def _note_read(self, name: str, document: Document, part: Document, own: dict[str, Document]) -> None:
        """`own` has the entries of the read's overlay, by their paths."""
        id = str(document["id"])
        self._is_partial[name, id] = bool(part) and self._is_partial.get((name, id), True)
        if part:
            path = _document_path(name, id)
            self._partial_elements.note_read(path, part["fields"], document, own.get(path))

    @_call
    @_exact_times
    async def count(
        self, collection: _Source, filter: Filter | None = None, *, q: str | None = None, search: Fields = None,
        join: Join | None = None, compute: Compute | None = None,
    ) -> int:
        return (await self._read(_count_query(self._db, collection, filter, q, search, join, compute))).total

    @_call
    @_exact_times
    async def groups(
        self, collection: _Source, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None,
        min: Fields = None, max: Fields = None, avg: Fields = None, count_distinct: Fields = None, sort: Fields = None,
        collation: Collation = None, nulls: Nulls = None, limit: int | None = None, offset: int | None = None,
        q: str | None = None, search: Fields = None, buckets: Buckets = None, having: Filter | None = None,
        join: Join | None = None, compute: Compute | None = None,
    ) -> builtins.list[Document]:
        query = _groups_query(
            self._db, collection, filter, sort, collation, nulls, limit, offset, q, search, by=by, buckets=buckets,
            having=having, join=join, compute=compute, sum=sum, min=min, max=max, avg=avg,
            count_distinct=count_distinct,
        )
        return (await self._read(query)).documents

    async def _read(
        self, query: _Query, written: int | None = None, entries: dict[str, Document] | None = None
    ) -> Page[Any]:
        """Shows the first `written` writes, or all. `entries` gets the overlay's entries by their paths."""
        async def read(overlay: builtins.list[Document]) -> Page[Any]:
            if entries is not None:
                entries.update({each["path"]: each for each in overlay})
            own = {"overlay": overlay} if overlay else {}
            pages = _Pages(self._db, query, _LONG_PAGE_MAX)
            return await pages.all(lambda page: self._snapshot.read(page.as_read() | own, deleted=deleted))

        deleted = self._deleted_from(written)
        if _asks_for_nothing(query):  # No write can change this result.
            self._snapshot.require_open()
            return Page([], 0)
        related = query.related_collections()
        if related or query.parameters.get("compute"):
            self._require_unwritten(query.collection, *related)
        names = [name for name in (query.collection, *query.expanded) if name in self._targets]
        if not names:
            return await read([])
        await self._check_model_writes()
        steps = [step for step in self._writes.steps(written) if step.collection in names]
        return await self._writes.read_overlaid(steps, read)

    # ---- Writes

    @_exact_times_in_write
    def add(self, collection: _Source, document: _Storable, *, expires_in: int | None = None) -> str | int:
        """Returns the document's id. It cannot wait for a serial id, so use insert() for those."""
        rules = _rules_of(collection)
        if _id_type(rules.model) == "serial" and _lacks_id(document):
            raise TypeError("tx.add() returns at once, so it cannot know a serial id. Use tx.insert().")
        id = self._add(collection, _GivenDocument(self._db, rules, document), expires_in)
        _give_sql_id(document, id)
        return id

    def _add(self, collection: _Source, given: _GivenDocument, expires_in: int | None) -> str | int:
        waits = given.needs_table(None)
        fields = given.fields if waits else given.body()
        id: str | int = _new_id() if fields.get("id") is None else fields["id"]
        self._append("post", collection, id, body={"id": id, **fields} | {"id": id}, **_write_options(expires_in))
        if waits:
            self._check_later(collection, given)
        return id

    def _check_later(self, collection: _Source, given: _GivenDocument | None = None) -> None:
        self._model_writes[len(self._operations) - 1] = _rules_of(collection), given

    async def _check_model_writes(self) -> None:
        """Gives the waiting writes the bodies that their models have checked. The stored documents become reads of the
        transaction, so it commits only if they are unchanged. A refused write keeps waiting, and so fails the commit
        even if the program catches the error."""
        if not self._model_writes:
            return
        async with self._model_mutex:
            while waiting := self._model_writes.copy():
                await self._writes.use_table_bodies()
                async for step, stored in self._writes.with_stored_documents(waiting):
                    with _TimeTarget(self._db, step.collection, self._cut_collections):
                        if (body := await self._checked_body(step, stored, *waiting[step.number])) is not None:
                            self._writes.replace_body(step, body)
                    del self._model_writes[step.number]

    async def _checked_body(
        self, step: _WriteStep, stored: Document | None, rules: _FieldRules, given: _GivenDocument | None
    ) -> object:
        """Returns None if the write stays as it is."""
        def apply(document: Document) -> Document:
            return step.patched(copy.deepcopy(document))

        if given is None:
            if stored is None and not step.write.get("create"):  # The commit reports that.
                return None
            added = None if stored else await _table_additions(self._db, rules, step.collection, step.id, apply)
            return _checked_patch(self._db, rules, step.id, stored, apply, added)
        if step.write["method"] == "post":
            given.fields = {"id": step.write["body"]["id"], **given.fields}
        await given.ask_table(step.collection, step.id)
        return given.body(step.id, None if rules.is_plain else stored)

    @_call
    @_exact_times_in_write
    @_required
    async def insert(self, collection: _Source, document: _Storable, *, expires_in: int | None = None) -> Any:
        """Like add(), but returns the document with its id and a table's defaults. The commit sets the timestamps
        anew. A serial id is reserved at once, so a run that fails or is repeated leaves a gap."""
        return (await self._insert(collection, [document], expires_in))[0]

    @_call
    @_exact_times_in_write
    @_required
    async def insert_all(
        self, collection: _Source, documents: Iterable[_Storable], *, expires_in: int | None = None
    ) -> builtins.list[Any]:
        """Like insert() for each document, but with shared requests. Returns the documents in their order. If it fails
        after its first write, the whole transaction fails."""
        return await self._insert(collection, documents, expires_in)

    async def _insert(self, collection: _Source, documents: object, expires_in: int | None) -> builtins.list[Any]:
        def write(document: object, given: _GivenDocument) -> None:
            id = self._add_numbered(collection, given, expires_in)
            ids.append(_name(id))
            _give_sql_id(document, id)

        ids: builtins.list[str] = []
        writes: builtins.list[_NumberedWrite] = []
        try:
            name, rules = _collection_name(collection), _rules_of(collection)
            for document in _rows_of("insert_all", documents):
                given = _given_row(self._db, rules, document, documents)
                writes.append((given, functools.partial(write, document, given)))
            await self._write_in_order(name, writes)
        finally:
            if len(ids) in (0, len(writes)):
                self._unfinished_changes -= 1

        replayed = await self._replay_together(name, ids)
        return [_load(collection, replayed.get(id) or await self._get(name, id, {})) for id in ids]

    async def _write_in_order(self, name: str, writes: builtins.list[_NumberedWrite]) -> None:
        """Gives each new document its serial id, if it needs one, and calls its function. Inserts that begin together
        share a reservation, and are numbered in the order of their calls."""
        self._snapshot.require_open()
        ended = self._db._runtime.new_event()
        inserts = {given: _Insert(name, _lacks_id(given.fields), ended) for given, _ in writes if given}
        self._inserts += inserts.values()
        try:
            if isinstance(self._db, _Awaiting) and any(each.lacks_id for each in self._inserts):
                await self._db._runtime.sleep(0)  # The other tasks of a gather() add their inserts now.
            async with self._change_mutex:
                for given, write in writes:
                    if given and (insert := inserts[given]).lacks_id:
                        if not insert.has_asked:
                            await _reserve_for(self._db, insert, self._inserts.copy(), self._writes.created_ids(name))
                        if insert.number:
                            given.fields["id"] = insert.number
                    write()
        finally:
            for insert in inserts.values():
                self._inserts.remove(insert)
            ended.set()

    def _add_numbered(self, collection: _Source, given: _GivenDocument, expires_in: int | None = None) -> str | int:
        """For the functions of _write_in_order()."""
        if _lacks_id(given.fields):
            _refuse_undeclared_serial(_collection_name(collection), _rules_of(collection).model)
        return self._add(collection, given, expires_in)

    async def _replay_together(self, name: str, ids: builtins.list[str]) -> dict[str, Document]:
        """Returns those of these written documents that one read can show. Each of the others needs its own call."""
        if len(ids) < 2:
            return {}
        await self._check_model_writes()
        return await self._writes.replay_together(name, set(ids))

    @_call
    @_exact_times_in_write
    @_required
    async def upsert(
        self, collection: _Source, key: Key, *, create: _Storable | None = None, update: Patch | None = None
    ) -> Any:
        """Like a collection's upsert(), but the result is that of insert() or get(). It waits for earlier upserts and
        inserts, and those that begin together share their requests. Patching a document twice needs combine_writes. If
        it fails, the whole transaction fails."""
        return (await self._upsert([_upsert_of_call(self._db, collection, key, create, update)]))[0]

    @_call
    @_exact_times_in_write
    @_required
    async def upsert_all(
        self, collection: _Source, rows: Iterable[_Storable], *, by: str | Sequence[str], update: Patch | None = None
    ) -> builtins.list[Any]:
        """Like upsert() for each row, but with shared requests. A row is the `create` of its upsert, and has its key in
        the fields `by`. Returns the documents in the order of the rows."""
        names, rules = _names_of_key(by), _rules_of(collection)
        given = (_given_row(self._db, rules, row, rows) for row in _rows_of("upsert_all", rows))
        return await self._upsert([_upsert_of_row(self._db, collection, row, names, update) for row in given])

    async def _upsert(self, upserts: builtins.list[_Upsert]) -> builtins.list[Any]:
        await self._upserts.run(self, upserts)
        results = [each.result() for each in upserts]
        self._unfinished_changes -= 1
        return results

    async def _wait_for_inserts(self, name: str) -> None:
        """An insert that still waits for its id is not among the writes, so no read would show it."""
        runtime = self._db._runtime
        if isinstance(self._db, _Awaiting):
            await runtime.sleep(0)  # An insert that the program has made a task begins now.
        for insert in self._inserts.copy():
            if insert.collection == name:
                await runtime.resolve(insert.ended.wait())

    async def _get_patched(self, name: str, id: str, found: Document) -> Any:
        """Takes the document as it was read before its last write, a patch."""
        await self._check_model_writes()
        if (name, id) in self._rewritten:
            return await self._get_overlaid(name, id, {}, [])
        return await self._writes.preview(self._writes.step(self._targets[name][id]), found)

    @_exact_times_in_write
    def put(
        self, collection: _Source, id: Id, document: _Storable, *, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int = _LEFT_OUT, if_missing: bool = False,
        where: Filter = _NO_WHERE,
    ) -> None:
        """With `where`, here and in patch() and delete(), the commit fails unless the stored document matches. Such a
        write must be the only one to its document.

        If a model needs the stored document to check a write, its error comes from the next read or the commit."""
        options, rules = _write_options(expires_in, renew), _rules_of(collection)
        given = _GivenDocument(self._db, rules, document, id)
        if self._is_partial.get((_collection_name(collection), _name(id))):
            raise TypeError(f'"{id}" was read with only_fields, so put() would remove its other fields. Use patch().')
        options |= _filter_of_write(self._db, rules.model, where)
        waits = not (rules.is_plain or _flag("if_missing", if_missing)) or given.needs_table(id)
        body = given.fields if waits else given.body(id)
        self._append("put", collection, id, if_revision, if_missing, body=body, **options)
        if waits:
            self._check_later(collection, given)

    @_exact_times_in_write
    def patch(
        self, collection: _Source, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int = _LEFT_OUT, where: Filter = _NO_WHERE,
    ) -> None:
        patch, options = _encode_patch(self._db, collection, changes), _write_options(expires_in, renew, create)
        options |= _filter_of_write(self._db, _model_of(collection), where)
        self._patch(collection, id, changes, patch, options, if_revision)

    def _patch(
        self, collection: _Source, id: Id, changes: Patch, patch: _CollectionPatch, options: Document,
        if_revision: int = _LEFT_OUT,
    ) -> None:
        needs_read = patch.needs_read(id if "create" in options else None)
        self._append("patch", collection, id, if_revision, body=patch.body, **options)
        if needs_read:
            self._check_later(collection)
        self._note_table_form(collection, changes)
        self._partial_elements.note_patch(_document_path(_collection_name(collection), id), changes)
        if patch.dotted:
            self._writes.dotted[len(self._operations) - 1] = patch.dotted
            where = trusted_filter(options["filter"]) if "filter" in options else _NO_WHERE  # It is in JSON by now.
            self._unchecked.append((_collection_name(collection), id, patch, where))

    def _note_table_form(self, collection: _Source, changes: Patch) -> None:
        """patch() cannot wait to learn whether the collection's schema needs Decimals as text."""
        rules = _rules_of(collection)
        if rules.model and _decimals_in(rules.model, changes):
            table_body = _TableBody()
            for is_table in (True, False):
                body = _CollectionPatch(self._db, rules, changes, is_table, table_body.placeholder).body
                table_body.templates[is_table] = _stringify(body, self._db._time_format)
            self._writes.table_bodies[len(self._operations) - 1] = table_body

    @_exact_times_in_write
    def delete(
        self, collection: _Source, id: Id, *, if_revision: int = _LEFT_OUT, where: Filter = _NO_WHERE
    ) -> None:
        self._append("delete", collection, id, if_revision, **_filter_of_write(self._db, _model_of(collection), where))
        self._is_partial.pop((_collection_name(collection), _name(id)), None)  # It has no fields left to lose.

    @_call
    @_exact_times_in_write
    @_required
    async def patch_all(
        self, collection: _Source, filter: Filter, changes: Patch, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | Literal["all"] = "all", q: str = _LEFT_OUT, search: Fields = None,
        expires_in: Expiry = None, renew: bool | None = None,
    ) -> int:
        """Lists the matches, patches each, and returns their number. If it fails, as with transaction_too_large
        beyond 1,000 writes, the whole transaction fails."""
        query = _matches_to_change(self._db, collection, filter, q, search, sort, collation, nulls)
        patch, options = _encode_patch(self._db, collection, changes), _write_options(expires_in, renew)
        query = query.with_parameters(fields=_fields_for_paths(patch), guard=patch.body)
        needs_read = patch.needs_read()

        def write(document: Document) -> None:
            for name in patch.dotted:
                name.check(document)
            self._append("patch", collection, document["id"], body=patch.body, **options)
            if needs_read:
                self._check_later(collection)
            self._note_table_form(collection, changes)
            self._partial_elements.note_patch(_document_path(query.collection, document["id"]), changes)

        return await self._change_all(query, limit, write)

    @_call
    @_exact_times_in_write
    @_required
    async def delete_all(
        self, collection: _Source, filter: Filter, *, sort: Fields = None, collation: Collation = None,
        nulls: Nulls = None, limit: int | Literal["all"] = "all", q: str = _LEFT_OUT, search: Fields = None,
    ) -> int:
        """Like patch_all(). An empty filter is an error."""
        query = _matches_to_change(self._db, collection, filter, q, search, sort, collation, nulls)
        query = query.with_parameters(fields="id", guard="delete")
        return await self._change_all(query, limit, lambda document: self.delete(collection, document["id"]))

    async def _change_all(self, query: _Query, limit: object, write: Callable[[Document], None]) -> int:
        """Changes that begin together choose their matches from the same state. But a match that was written meanwhile
        may match no longer, so the change then chooses again. Without combine_writes the commit refuses such a pair.
        A $has cannot choose again, so it is refused if a related collection was written meanwhile."""
        most = _WRITES_MAX + 1 if limit == "all" else min(_count("limit", limit, "all"), _WRITES_MAX + 1)
        written = len(self._operations)
        query = query.with_parameters(count=False, etag="content")._replace(limit=most)
        documents = await self._list_to_change(query, written)
        async with self._change_mutex:
            self._require_unwritten(*query.related_collections())
            ids = self._targets.get(query.collection, {})
            while self._combines and any(ids.get(str(each["id"]), -1) >= written for each in documents):
                written = len(self._operations)
                documents = await self._list_to_change(query, written)
            self._require_few_writes(query.collection, documents)
            for document in documents:
                write(document)
            self._unfinished_changes -= 1
        return len(documents)

    async def _list_to_change(self, query: _Query, written: int) -> builtins.list[Document]:
        try:
            return (await self._read(query, written)).documents
        except CoracleError as error:
            # A strict schema may have "example.com", but no field "example".
            if error.code == "invalid_field" and "," in str(query.parameters.get("fields")):
                return await self._list_to_change(query.with_parameters(fields=None), written)
            raise

    def _require_few_writes(self, name: str, matches: builtins.list[Document]) -> None:
        ids = self._targets.get(name, {})
        saved = self._repeats + sum(str(each["id"]) in ids for each in matches) if self._combines else 0
        if len(self._operations) + len(matches) - saved > _WRITES_MAX:
            detail = (
                f'With the matches in "{name}", the transaction would have more than {_WRITES_MAX} writes, '
                "so it has no effect. Change them in several transactions, with a limit."
            )
            raise CoracleError({"code": "transaction_too_large", "detail": detail})

    def push(self, queue: Id, data: object, *, id: str | None = None, delay_seconds: float = 0) -> str:
        """Adds a job to the queue, and returns its id."""
        return str(self.add(queue, _new_job(data, id, delay_seconds)))

    def holding(self, lock: _Lock[Any]) -> None:
        """The transaction fails with lock_lost unless the lock is still held."""
        lock.check()
        self.patch(lock._collection, lock.name, lock._test)
        self._locks[len(self._operations) - 1] = lock

    def finish(self, job: _Job[Any]) -> None:
        """Finishes the job with this transaction, which fails with job_lost if the job is no longer this worker's."""
        self.delete(job._claim.queue, job.id)  # _commit() adds the condition
        self._claims[len(self._operations) - 1] = job._claim

    def _append(self, method: str, collection: object, id: object, /, *conditions: object, **fields: Any) -> None:
        if self._snapshot.is_closed or self._is_combined:
            raise RuntimeError("The transaction has ended. Use it only inside its function or its with block.")
        name = _collection_name(collection)
        self._operations.append(_stringify(_operation(method, name, id, *conditions, **fields), self._db._time_format))
        ids = self._targets.setdefault(name, {})
        with suppress(TypeError):  # add() leaves other ids, such as a date, to the node. get() cannot name them.
            if (key := _name(id)) in ids:
                self._repeats += 1
                self._rewritten.add((name, key))
            ids[key] = len(self._operations) - 1
            if method == "delete":
                self._deletes.setdefault(name, {})[key] = ids[key]
            elif name in self._deletes:  # The document is replaced, and keeps its children.
                self._deletes[name].pop(key, None)

    # ---- The commit

    async def _combine(self) -> None:
        """Ends the writes, if some must be combined."""
        await self._writes.use_table_bodies()
        await self._check_model_writes()
        await _require_right_cuts(self._db, self._cut_collections)
        if self._combines and self._repeats and not self._unfinished_changes:
            self._is_combined = True
            await self._writes.combine({*self._locks, *self._claims})

    def _reads_it_changes(self) -> Iterable[Document] | None:
        """Returns the reads that its writes may change, or None if it has no writes."""
        paths = set(map(_segment, self._targets))
        paths.update(_document_path(name, id) for name, ids in self._targets.items() for id in ids)
        return [read for read in self._snapshot.reads.values() if read["path"] in paths] if self._operations else None

    async def _commit(self) -> None:
        """Without writes there is nothing to send, since the last read has confirmed all others."""
        if self._unfinished_changes:
            raise TypeError(
                "delete_all() or patch_all() has failed or was not awaited, so nothing is committed. "
                "The same holds for upsert(), upsert_all() and insert_all(), and insert() must be awaited too."
            )
        assert not self._model_writes
        for collection, id, patch, where in self._unchecked:
            await AsyncCollection[Document](self._db, collection)._check_names(id, patch, where)
        await self._partial_elements.check(self._db)
        for attempts_left in reversed(range(_WRITE_ATTEMPTS_MAX)):
            for index, claim in self._claims.items():
                self._operations[index] = claim.deletion()
            try:
                await self._send()
                break
            except Conflict as error:
                index = error.problem.get("operation", -1)
                is_mismatch = error.problem.get("problem", {}).get("code") in _MISMATCH
                if is_mismatch and index in self._locks:
                    raise self._locks[index]._lose() from error
                if not (is_mismatch and index in self._claims):
                    raise
                if not (attempts_left and await self._claims[index].refresh()):
                    raise self._claims[index].loss() from error
        for claim in self._claims.values():
            claim.is_settled = True

    async def _send(self) -> None:
        """Like _send_commit(), with the errors that the program gets."""
        writes = self._writes.operations()
        if not writes:
            return
        checks, collection = self._snapshot.checks(), next(iter(self._targets))
        try:
            unlock = self._snapshot.locks.unlock_preference()
            await _send_commit(self._db, writes, checks, collection, self._options, self._receive, unlock)
        except CoracleError as error:
            if error.code == "duplicate_operation":
                error.problem["detail"] += _ONE_WRITE
            check = error.problem.get("operation", -1) - len(writes)
            self._writes.renumber(error.problem)
            # Only this refusal is final for the key. After any other, a lost copy of the request may still commit.
            if check >= 0 and error.code == "transaction_failed":
                raise self._snapshot.outdate(check) from error
            raise


class Transaction(_Transaction, _Blocking):
    """Reads, and collects writes. Its methods are those of a Collection, with the collection or its name first."""

    get: _TransactionGet  # type: ignore[assignment]
    get_many: _TransactionGetMany  # type: ignore[assignment]
    first: _TransactionFirst  # type: ignore[assignment]
    insert: _TransactionInsert  # type: ignore[assignment]
    insert_all: _TransactionInsertAll  # type: ignore[assignment]
    list: _TransactionList  # type: ignore[assignment]
    upsert: _TransactionUpsert  # type: ignore[assignment]
    upsert_all: _TransactionUpsertAll  # type: ignore[assignment]


class AsyncTransaction(_Transaction, _Awaiting):
    """A Transaction whose reads are awaited. Of its writes, only insert, upsert and those that end in _all are."""

    get: _AsyncTransactionGet  # type: ignore[assignment]
    get_many: _AsyncTransactionGetMany  # type: ignore[assignment]
    first: _AsyncTransactionFirst  # type: ignore[assignment]
    insert: _AsyncTransactionInsert  # type: ignore[assignment]
    insert_all: _AsyncTransactionInsertAll  # type: ignore[assignment]
    list: _AsyncTransactionList  # type: ignore[assignment]
    upsert: _AsyncTransactionUpsert  # type: ignore[assignment]
    upsert_all: _AsyncTransactionUpsertAll  # type: ignore[assignment]


async def _run_transaction(db: _Cluster, begin: Callable[[], _Transaction], function: Callable[[Any], object]) -> Any:
    """Runs the function and commits, again and again while its reads are outdated."""
    _function("The argument of transaction()", function, db)
    with _DocumentLocks(db, function) as locks:
        while True:
            tx = begin()
            snapshot = tx._snapshot
            snapshot.locks = locks
            try:
                result = await db._runtime.resolve(function(tx))
                await snapshot.settle(tx._combine)
                locks.learn(tx._reads_it_changes)
                await tx._commit()
                return result
            except _CutTimes:
                continue
            except Exception as error:  # The function may have turned the conflict into an error of its own.
                if not snapshot.conflict or _is_from_signal(error):
                    raise
            finally:
                snapshot.is_closed = True
            if not await locks.after_conflict(snapshot.changed, snapshot.reads):
                raise snapshot.conflict
