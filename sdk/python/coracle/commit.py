"""Sends a transaction's operations, and finds out what has become of them if the leader has no index for an upsert.

The cluster does not remember such a refusal for the idempotency key. Another leader may have committed the request
already, or may still do so. That holds even at the client's first attempt, since a follower resends requests by itself.
See docs/internals/http.md."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from typing import Any

from .arguments import _LEFT_OUT, _conditions, _query, _segment
from .clock import _backoff_seconds
from .cluster import _MINIMAL, _Cluster
from .errors import CoracleError, Document, Unavailable
from .messages import Reply
from .queries import _document_path
from .values import _Encoded, _stringify


def _operation(
    method: str, collection: str, id: object, if_revision: object = _LEFT_OUT, if_missing: object = False, /,
    **fields: Any,
) -> Document:
    for header, value in _conditions(if_revision, if_missing).items():
        fields[header.lower().replace("-", "_")] = value
    path = _segment(collection) if method == "post" else _document_path(collection, id)
    return {"method": method, "path": path, **fields}


def _closing_operations(path: str) -> list[Document]:
    """They never write, since one of the checks fails. The cluster then remembers the key as refused."""
    checks = [{"method": "check", "path": path, condition: "*"} for condition in ("if_match", "if_none_match")]
    return [*checks, {"method": "delete", "path": path}]


async def _send_commit(
    db: _Cluster, writes: list[str], checks: list[Document], collection: str, options: Document,
    receive: Callable[[Reply], None] | None, unlock: str | None = None,
) -> CoracleError | None:
    """Returns the leader's refusal if an upsert lacks its index, and no copy of the request can ever take effect.
    `collection` is one that the writes change. `receive` asks for the stored documents, and gets the response. `unlock`
    is the preference that releases the transaction's locks."""
    headers = {**({} if receive else _MINIMAL), "Idempotency-Key": os.urandom(16).hex()}
    if unlock:
        headers["Prefer"] = unlock if receive else f"{headers['Prefer']}, {unlock}"
    # The checks come last, so that an error's `operation` counts the program's own writes.
    texts = [*writes, _stringify(checks).removeprefix("[").removesuffix("]")] if checks else writes
    commit = _Encoded(f'{{"operations":[{",".join(texts)}]}}')

    async def error_of(body: object) -> CoracleError | None:
        try:
            reply = await db._request("POST", "/v1/transactions" + _query(**options), body, headers=headers)
        except CoracleError as error:
            return error
        if receive:
            receive(reply)
        return None

    if (refusal := await error_of(commit)) is None:
        return None
    if refusal.code != "unique_index_needed":
        raise refusal

    deadline = time.monotonic() + db.retry_seconds
    cause = await error_of({"operations": _closing_operations(_document_path(collection, 0))}) or refusal
    if cause.code == "transaction_failed":
        return refusal
    # A copy was committed or refused, and its replay tells which.
    attempts, may_repeat = 0, cause.code == "idempotency_key_reused"
    while may_repeat and time.monotonic() < deadline:
        await db._runtime.sleep(_backoff_seconds(attempts))
        if (error := await error_of(commit)) is None:
            return None
        cause = error
        if cause.code in ("transaction_failed", "schema_violated"):
            raise cause
        attempts, may_repeat = attempts + 1, cause.code == "unique_index_needed"
    detail = f"The transaction may have taken effect, but the leader cannot tell: {cause}"
    unknown = Unavailable({"code": "outcome_unknown", "detail": detail})
    unknown.outcome_unknown = True
    raise unknown from cause
