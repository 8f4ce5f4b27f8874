"""upsert() of a collection, whose result and errors are those of a single write.

With an update and without a model, it is one operation upsert. Otherwise, and if the node refuses the operation, it is
a transaction with one tx.upsert(). That needs no unique index, and its errors are the ones that programs know.

After a conflict, that transaction checks only which document has the key, so that patches cannot starve it. Only the
response then tells the result. So this needs a collection without a model."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from .arguments import _collection_name, _segment
from .cluster import _Cluster
from .commit import _send_commit
from .errors import CoracleError, Document, _error_of_problem, _unavailable
from .field_rules import _rules_of
from .messages import Reply
from .model_patches import _prepare_patch
from .queries import _document_path, _load
from .transaction import _run_transaction, _Transaction
from .upsert_keys import _UpsertKey, _require_create
from .values import _stringify

_MISSING_INDEX_SECONDS = 60
_MISSING_INDEXES_MAX = 1000
# With these statuses, no node has looked at the document. A transaction may succeed, or fail for another reason.
_REFUSALS_OF_REQUEST = (400, 403, 413)


def _unknown_result(name: str) -> CoracleError:
    """The response is a replay, and that version is gone. Any other error would invite a second write."""
    cause = ConnectionError("The document was stored, but cannot be read back.")
    return _unavailable(f'upsert() in "{name}"', cause, outcome_unknown=True)


async def _upsert_at_node(db: _Cluster, collection: object, given_key: object, create: object, update: object) -> Any:
    """Returns the stored document. Returns None if the upsert needs a transaction; no copy of the operation can take
    effect then."""
    name, rules = _collection_name(collection), _rules_of(collection)
    key = _UpsertKey(db, rules, given_key)
    index = (name, *key.names)
    # Beside other fields, a node takes 7 and "7" for two ids.
    if time.monotonic() < db._missing_indexes.get(index, 0) or (key.id is not None and len(key.names) > 1):
        return None

    new = key.new_document(create).fields
    patch = await _prepare_patch(db, collection, update)
    key.check_patch(patch.body)
    if patch.dotted:  # Only the stored document tells such a name from a path.
        return None

    if "id" in new:  # A transaction stores it as the first field too.
        new = {"id": new["id"], **new}
    fields: Document = {"key": key.values, "create": new, "update": patch.body}
    operation = _stringify({"method": "upsert", "path": _segment(name), **fields}, db._time_format)
    replies: list[Reply] = []
    try:
        refusal = await _send_commit(db, [operation], [], _document_path(name, 0), False, {}, replies.append)
    except CoracleError as error:
        # A failed test is an ordinary result, such as "sold out". For other refusals, a transaction gives the error.
        of_write = error.problem.get("problem") if error.code == "transaction_failed" else None
        if of_write and of_write.get("code") in ("patch_test_failed", "increment_out_of_range"):
            raise _error_of_problem(of_write) from None
        if of_write or (error.status in _REFUSALS_OF_REQUEST and not error.outcome_unknown):
            return None
        raise
    if refusal:
        if len(db._missing_indexes) >= _MISSING_INDEXES_MAX:
            db._missing_indexes.clear()
        db._missing_indexes[index] = time.monotonic() + _MISSING_INDEX_SECONDS
        return None

    if not replies[0].body:
        raise _unknown_result(name)
    return replies[0].body["results"][0]["body"]


async def _upsert_alone(
    db: _Cluster, begin: Callable[[], _Transaction], collection: object, key: object, create: object, update: object
) -> Any:
    if update is not None:
        _require_create(create)

    # Nothing may be written that a model cannot read, and that depends on the stored document.
    may_patch_any_version = update is not None and not _rules_of(collection).model
    if may_patch_any_version and (document := await _upsert_at_node(db, collection, key, create, update)) is not None:
        return document

    commits: list[Reply] = []
    has_run = checks_only_ids = False

    def upsert(tx: Any) -> object:
        nonlocal has_run, checks_only_ids
        checks_only_ids = tx._snapshot.checks_only_ids = has_run and may_patch_any_version
        has_run = True
        tx._receive = commits.append
        return tx.upsert(collection, key, create=create, update=update)

    try:
        expected = await _run_transaction(db, begin, upsert)
    except CoracleError as error:
        if error.code == "transaction_failed" and "problem" in error.problem:
            raise _error_of_problem(error.problem["problem"]) from None
        raise
    stored = commits[0].body["results"][0].get("body") if commits and commits[0].body else None
    if stored is None and checks_only_ids:
        raise _unknown_result(_collection_name(collection))
    # The commit has checked the read, so the stored document differs from the expected one at most in its timestamps.
    return expected if stored is None else _load(collection, stored)
