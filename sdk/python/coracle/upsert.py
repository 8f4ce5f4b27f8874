"""upsert() and upsert_all() of a collection. Each upsert has the result and the errors of a single write.

With an update, it is the node's operation upsert, unless a model must see the stored document. Otherwise, and if the
node refuses the operation, it is a transaction with tx.upsert(). That needs no unique index, and its errors are the
ones that programs know.

Upserts with different keys share one commit, a *batch*. If a batch is refused for good, each half is sent by itself.
So in the end only an upsert that is alone gets an error of its own, and none takes effect twice.

After a conflict, the transaction of a single upsert checks only which document has the key, so that patches cannot
starve it. Only the response then tells the result. So this needs a collection without a model."""

from __future__ import annotations

import copy
import functools
import time
from collections.abc import Callable, Iterator
from typing import Any

from .arguments import _collection_name, _rows_of, _segment
from .calls import _Awaiting, _run
from .cluster import _Cluster
from .commit import _send_commit
from .errors import (
    Conflict, CoracleError, Document, Unavailable, _error_of_problem, _is_final, _is_from_signal, _unavailable,
)
from .field_rules import _rules_of
from .import_keys import _names_of_key
from .loading import _load_patched
from .messages import Reply
from .microseconds import _knowing_digits, _TimeTarget
from .model_patches import _CollectionPatch, _prepare_patch
from .model_writes import _given_row
from .queries import _load
from .runtime import _running_loop
from .serial_ids import _provisional_id
from .transaction import _run_transaction, _Transaction
from .upsert_keys import _in_rounds, _Upsert, _upsert_of_call, _upsert_of_row
from .values import _stringify

_MISSING_INDEX_SECONDS = 60
_MISSING_INDEXES_MAX = 1000
_BATCH_UPSERTS_MAX, _BATCH_UPSERT_CHARACTERS_MAX = 200, 256 * 1024
# With these statuses, no node has looked at the document. A transaction may succeed, or fail for another reason.
_REFUSALS_OF_REQUEST = (400, 403, 413)

_Batch = dict[_Upsert, str]  # Each upsert has the node's operation, or "" if it needs a transaction.


class _BatchRefused(Exception):
    """No copy of the batch can take effect."""


def _unknown_result(name: str) -> CoracleError:
    """The response is a replay, and that version is gone. Any other error would invite a second write."""
    cause = ConnectionError("The document was stored, but cannot be read back.")
    return _unavailable(f'upsert() in "{name}"', cause, outcome_unknown=True)


def _is_refusal_of_request(error: CoracleError) -> bool:
    return error.status in _REFUSALS_OF_REQUEST and not error.outcome_unknown


async def _upsert_operation(db: _Cluster, upsert: _Upsert, patch: _CollectionPatch | None) -> str:
    """Returns "" if the upsert needs a transaction."""
    if patch is None:
        return ""
    name, key, new = _collection_name(upsert.collection), upsert.key, upsert.new.fields
    key.check_patch(patch)
    # Only the stored document tells a dotted name from a path. Beside other fields, a node takes 7 and "7" for two ids.
    if patch.dotted or patch.needs_read() or (key.id is not None and len(key.names) > 1):
        return ""

    if key.rules.model:
        try:
            new = upsert.new.body(await _provisional_id(db, name, key.rules, new))
        except Exception as error:  # It counts only if the key is new, and a table's defaults may still help.
            if isinstance(error, CoracleError) or _is_from_signal(error):
                raise
            return ""
    if "id" in new:  # A transaction stores it as the first field too.
        new = {"id": new["id"], **new}
    fields: Document = {"key": key.values, "create": new, "update": patch.body}
    return _stringify({"method": "upsert", "path": _segment(name), **fields}, db._time_format)


def _upsert_batches(upserts: _Batch) -> Iterator[_Batch]:
    """Takes upserts with one collection and the same key fields. Those of one key keep their order."""
    for round in _in_rounds(upserts, lambda each: each.key.form(caseless=each.key.names)):
        batch: _Batch = {}
        size = 0
        for upsert in round:
            is_full = len(batch) == _BATCH_UPSERTS_MAX or size + len(upserts[upsert]) > _BATCH_UPSERT_CHARACTERS_MAX
            if batch and (is_full or bool(size) != bool(upserts[upsert])):
                yield batch
                batch, size = {}, 0
            batch[upsert] = upserts[upsert]
            size += len(upserts[upsert])
        yield batch


class _LoneUpserts:
    def __init__(self, db: _Cluster, begin: Callable[[], _Transaction]) -> None:
        self._db, self._begin = db, begin

    async def one(self, collection: object, key: object, create: object, update: object) -> Any:
        db, upsert = self._db, _upsert_of_call(self._db, collection, key, create, update)
        patch = None if update is None else await _prepare_patch(db, collection, update)
        operation = await _upsert_operation(db, upsert, patch)
        # A function may give each task another token.
        if isinstance(db, _Awaiting) and not callable(db.token):
            await self._join_others(upsert, operation)
        else:
            await self._send({upsert: operation})
        return upsert.result()

    async def all(self, collection: object, rows: object, by: object, update: object) -> list[Any]:
        async def add(row: object) -> None:
            upsert = _upsert_of_row(db, collection, _given_row(db, _rules_of(collection), row, rows), names, update)
            upserts[upsert] = await _upsert_operation(db, upsert, patch)

        db, names = self._db, _names_of_key(by)
        if patch := None if update is None else await _prepare_patch(db, collection, update):
            _stringify(patch.body, db._time_format)  # A time may make the call begin again, which needs all rows.
        upserts: _Batch = {}
        for row in _rows_of("upsert_all", rows):  # A mistake in any row raises before the first is sent.
            await _knowing_digits(db, functools.partial(add, row))

        try:
            for batch in _upsert_batches(upserts):
                await self._send(batch)
        except CoracleError as error:  # The later batches would fail in the same way.
            error.problem.update(_outcomes_of(upserts))
            raise
        if failed := [(index, each.error) for index, each in enumerate(upserts) if each.error]:
            index, first = failed[0]
            detail = (
                f"{len(failed)} of {len(upserts)} upserts have failed; the others have taken effect. "
                f"The first of them has the index {index}: {first}"
            )
            kind = Conflict if isinstance(first, Conflict) else CoracleError
            incomplete = kind({"code": "upsert_incomplete", "detail": detail, **_outcomes_of(upserts)})
            incomplete.outcome_unknown = any(getattr(error, "outcome_unknown", False) for _, error in failed)
            raise incomplete from first
        return [each.value for each in upserts]

    # ---- Upserts that begin together

    async def _join_others(self, upsert: _Upsert, operation: str) -> None:
        """The first upsert of a group waits for one turn of the event loop, and then starts the batches of all."""
        db, ended = self._db, self._db._runtime.new_event()
        place = (_running_loop(), db.token, _collection_name(upsert.collection), *upsert.key.names)
        group: dict[_Upsert, tuple[str, Any]] = db._upsert_groups.setdefault(place, {})
        group[upsert] = operation, ended
        try:
            if len(group) == 1:
                try:
                    await db._runtime.sleep(0)
                except BaseException:
                    del group[upsert]
                    raise
                finally:  # The others do not depend on this task.
                    del db._upsert_groups[place]
                    is_alone = [*group] == [upsert]
                    if not is_alone:
                        self._start(group)
                if is_alone:
                    return await self._send({upsert: operation})
            await ended.wait()
        finally:
            upsert.abandon()

    def _start(self, group: dict[_Upsert, tuple[str, Any]]) -> None:
        async def send(batch: _Batch) -> None:
            failure: Exception = _unavailable("upsert()", ConnectionError("Its task was cancelled."), True)
            try:
                await self._send(batch)
            except Exception as error:
                failure = error
            finally:
                for each in batch:
                    each.fail(failure)
                    group[each][1].set()

        def stop_if_unwanted(batch: _Batch, cancel: Callable[[], object]) -> None:
            if all(each.has_ended for each in batch):
                cancel()

        for batch in _upsert_batches({each: operation for each, (operation, _) in group.items()}):
            stop = functools.partial(stop_if_unwanted, batch, self._db._runtime.spawn(send(batch), "coracle upserts"))
            for each in batch:
                each.on_abandon = stop

    # ---- One batch

    async def _send(self, batch: _Batch) -> None:
        """Ends the upserts. It raises an error that is not about any one of them, and leaves the unsent ones open."""
        batch = {each: operation for each, operation in batch.items() if not each.has_ended}  # without cancelled ones
        if not batch:
            return
        upserts = list(batch)
        try:
            if not (batch[upserts[0]] and await self._send_operations(batch)):
                await self._transact(upserts)
            return
        except _BatchRefused:
            assert len(upserts) > 1
        except Exception as error:
            for each in upserts:
                each.fail(error)
            if len(upserts) > 1 or isinstance(error, Unavailable) or _is_from_signal(error):
                raise
            return

        for half in upserts[:len(upserts) // 2], upserts[len(upserts) // 2:]:
            await self._send({each: batch[each] for each in half})

    async def _send_operations(self, batch: _Batch) -> bool:
        """Returns False if the upserts need a transaction; no copy of the operations can take effect then."""
        db, first = self._db, next(iter(batch))
        name = _collection_name(first.collection)
        index = (name, *first.key.names)
        if time.monotonic() < db._missing_indexes.get(index, 0):
            return False

        replies: list[Reply] = []
        try:
            refusal = await _send_commit(db, [*batch.values()], [], name, {}, replies.append)
        except CoracleError as error:
            if len(batch) > 1 and (_is_final(error) or _is_refusal_of_request(error)):
                raise _BatchRefused from error
            # A failed test is an ordinary result, such as "sold out". For other refusals, a transaction has the error.
            of_write = error.problem.get("problem") if error.code == "transaction_failed" else None
            if of_write and of_write.get("code") in ("patch_test_failed", "increment_out_of_range"):
                raise _error_of_problem(of_write) from None
            if of_write or _is_refusal_of_request(error):
                return False
            raise
        if refusal:
            if len(db._missing_indexes) >= _MISSING_INDEXES_MAX:
                db._missing_indexes.clear()
            db._missing_indexes[index] = time.monotonic() + _MISSING_INDEX_SECONDS
            return False

        if not replies[0].body:
            raise _unknown_result(name)
        for upsert, result in zip(batch, replies[0].body["results"]):
            with upsert.own_errors():
                upsert.succeed(_load_patched(upsert.key.rules.model, result["body"]))
        return True

    async def _transact(self, upserts: list[_Upsert]) -> None:
        """Several upserts get one run. Otherwise a conflict of any one of them would hold back all."""
        first, is_shared = upserts[0], len(upserts) > 1
        may_patch_any_version = first.update is not None and not first.key.rules.model
        commits: list[Reply] = []
        run: list[_Upsert] = []
        checks_only_ids = False

        async def upsert(tx: _Transaction) -> None:
            nonlocal run, checks_only_ids
            if run and is_shared:
                raise _BatchRefused
            checks_only_ids = tx._snapshot.checks_only_ids = bool(run) and may_patch_any_version
            run = [_Upsert(each.collection, each.key, copy.copy(each.new), each.update) for each in upserts]
            for each in run:  # A run gives it an id.
                each.new.fields = dict(each.new.fields)
            tx._receive = commits.append
            tx._unfinished_changes += 1
            try:
                with _TimeTarget(self._db, first.collection, tx._cut_collections):
                    await tx._upsert(run)
            except Exception as error:
                if is_shared and not (isinstance(error, Unavailable) or _is_from_signal(error)):
                    raise _BatchRefused from error
                raise

        def function(tx: _Transaction) -> object:
            if isinstance(tx, _Awaiting):
                return upsert(tx)
            return _run(upsert(tx))

        try:
            await _run_transaction(self._db, self._begin, function)
        except CoracleError as error:
            if is_shared and (_is_final(error) or _is_refusal_of_request(error)):
                raise _BatchRefused from error
            if error.code == "transaction_failed" and "problem" in error.problem:
                raise _error_of_problem(error.problem["problem"]) from None
            raise

        results = commits[0].body["results"] if commits and commits[0].body else []
        stored = {str(each["body"]["id"]): each["body"] for each in results if each.get("body")}
        for given, done in zip(upserts, run):
            if checks_only_ids and done.id not in stored:
                raise _unknown_result(_collection_name(first.collection))
            # The commit has checked the read, so the stored document differs from the expected one at most in its
            # timestamps.
            with given.own_errors():
                given.succeed(_load(given.collection, stored[done.id]) if done.id in stored else done.value)


def _outcomes_of(upserts: _Batch) -> Document:
    failures = [{"index": index, "error": each.error} for index, each in enumerate(upserts) if each.error]
    return {"documents": [each.value for each in upserts], "failures": failures}
