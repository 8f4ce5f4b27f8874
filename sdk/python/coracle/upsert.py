"""upsert() of a collection: a transaction with one tx.upsert(), whose result and errors are those of a single write."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .cluster import _Cluster
from .errors import CoracleError, _error_of_problem
from .messages import Reply
from .queries import _load
from .transaction import _run_transaction, _Transaction


async def _committed_document(db: _Cluster, path: str, reply: Reply) -> Any:
    """Returns the document that a commit has stored, or None if the response is a replay and that version is gone."""
    if reply.body and (document := reply.body.get("results", [{}])[0].get("body")):
        return document
    with suppress(CoracleError):  # The write has succeeded, so the call must not fail.
        current = await db._request("GET", f"/v1/collections/{path}", lane="read")
        if current.revision == reply.revision:
            return current.body
    return None


async def _upsert_alone(
    db: _Cluster, begin: Callable[[], _Transaction], collection: object, key: object, create: object, update: object
) -> Any:
    commits: list[tuple[str, Reply]] = []

    def upsert(tx: Any) -> object:
        tx._receive = lambda reply: commits.append((tx._writes.step(0).path, reply))
        return tx.upsert(collection, key, create=create, update=update)

    try:
        expected = await _run_transaction(db, begin, upsert)
    except CoracleError as error:
        if error.code == "transaction_failed" and "problem" in error.problem:
            raise _error_of_problem(error.problem["problem"]) from None
        raise
    # The commit has checked the read, so the stored document differs from the expected one at most in its timestamps.
    stored = await _committed_document(db, *commits[0]) if commits else None
    return expected if stored is None else _load(collection, stored)
