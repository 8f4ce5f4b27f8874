"""Sends a transaction's operations, and finds out what has become of them if the leader is too old for a content check.

Such a leader answers 400 before it looks up the idempotency key. A newer leader may have committed the request already,
even at the client's first attempt, since a follower resends requests by itself. See docs/internals/http.md."""

from __future__ import annotations

import os
import time

from .clock import _backoff_seconds
from .cluster import _MINIMAL, _Cluster
from .errors import CoracleError, Document, Unavailable
from .values import _Encoded, _stringify


def _closing_operations(path: str) -> list[Document]:
    """They never write, since one of the checks fails. The cluster then remembers the key as refused."""
    checks = [{"method": "check", "path": path, condition: "*"} for condition in ("if_match", "if_none_match")]
    return [*checks, {"method": "delete", "path": path}]


async def _send_commit(db: _Cluster, writes: list[str], checks: list[Document], writable_path: str) -> bool:
    """Returns False if the leader is too old for a content check, and no copy of the request can ever take effect."""
    headers = {**_MINIMAL, "Idempotency-Key": os.urandom(16).hex()}
    # The checks come last, so that an error's `operation` counts the program's own writes.
    commit = _Encoded(f'{{"operations":[{",".join([*writes, *map(_stringify, checks)])}]}}')

    async def error_of(body: object) -> CoracleError | None:
        try:
            await db._request("POST", "/v1/transactions", body, headers=headers)
        except CoracleError as error:
            return error
        return None

    def is_too_new(error: CoracleError) -> bool:
        check = error.problem.get("operation", -1) - len(writes)
        return error.code == "invalid_read" and check >= 0 and "etag" in checks[check]

    if (cause := await error_of(commit)) is None:
        return True
    if not is_too_new(cause):
        raise cause

    deadline = time.monotonic() + db.retry_seconds
    cause = await error_of({"operations": _closing_operations(writable_path)}) or cause
    if cause.code == "transaction_failed":
        return False
    # A copy was committed or refused, and only a newer leader tells which.
    attempts, may_repeat = 0, cause.code == "idempotency_key_reused"
    while may_repeat and time.monotonic() < deadline:
        await db._runtime.sleep(_backoff_seconds(attempts))
        if (cause := await error_of(commit)) is None:
            return True
        if cause.code in ("transaction_failed", "schema_violated"):
            raise cause
        attempts, may_repeat = attempts + 1, is_too_new(cause)
    detail = f"The transaction may have taken effect, but a leader before version 0.5.0 cannot tell: {cause}"
    unknown = Unavailable({"code": "outcome_unknown", "detail": detail})
    unknown.outcome_unknown = True
    raise unknown from cause
