"""Sends the batches of one add_all(), and reads their results.

Each batch has an idempotency key, so a retry continues it, and no line takes effect twice. The retry's response lacks
the results of earlier attempts, but its summary says which of their lines have failed.

The attempts are also numbered, so a batch that changes nothing needs no log entry."""

from __future__ import annotations

import itertools
import time

from .attempts import _new_attempt_id
from .clock import _backoff_seconds, _new_id
from .cluster import _Cluster
from .errors import CoracleError, Document, Unavailable, _unavailable
from .fields_since import _FieldsSince
from .silence import _Silence
from .values import _Encoded

# These stand for results that were lost with their response. The id, or the reason for the failure, is unknown.
_LOST_SUCCESS: Document = {"status": 200, "id": None}
_LOST_FAILURE: Document = {
    "status": 409, "code": "import_incomplete",
    "detail": "The node has refused the document, but the reason was lost with the response.",
}


class _ImportBatch:
    """The text of some lines, and what is known about them so far."""

    def __init__(self, text: bytes, count: int) -> None:
        self.text, self.count = text, count
        self.results: dict[int, Document] = {}  # by their lines, from 1
        self.is_whole = False  # The last response has a result for each line.
        self.cause: Exception = ConnectionError("The response has ended early.")  # of missing results


class _ImportSender:
    def __init__(self, db: _Cluster, url: str) -> None:
        self._db, self._url = db, url
        self.change = f"change={_new_id()}"  # With this id, an undo takes all batches back together.
        self.fields_since, self._attempt_id = _FieldsSince(), _new_attempt_id()

    async def send(self, batch: _ImportBatch) -> None:
        """Gives each line its result, or raises."""
        url, key = f"{self._url}{'&' if '?' in self._url else '?'}summary=true", {"Idempotency-Key": _new_id()}
        request, seconds_left = f"POST {url.partition('?')[0]}", self._db.retry_seconds
        for failures in itertools.count():
            try:
                summary = await self._attempt(url, key, batch, seconds_left)
            except CoracleError as error:
                # An earlier attempt may have stored lines, even if this one has not.
                if failures and isinstance(error, Unavailable):
                    raise _unavailable(request, error, True) from error
                error.outcome_unknown |= failures > 0
                raise
            if summary:
                if not batch.is_whole:
                    _fill_from_summary(request, batch, summary)
                return

            # The time for retries begins at the first failure. They also get the time that a silent node has not used.
            if failures == 0:
                deadline = time.monotonic() + self._db.retry_seconds
                deadline += self._db.attempt_seconds if isinstance(batch.cause, _Silence) else 0
            if (seconds_left := deadline - time.monotonic()) <= 0:
                raise _unavailable(request, batch.cause, True) from batch.cause
            await self._db._runtime.sleep(_backoff_seconds(failures))

    async def _attempt(
        self, url: str, headers: dict[str, str], batch: _ImportBatch, seconds_left: float
    ) -> Document | None:
        """Notes the results, and returns the summary if the response has one."""
        try:
            reply = await self._db._request(
                "POST", url, _Encoded(batch.text, is_ndjson=True), retry="never", caller_repeats=seconds_left > 0,
                headers=self.fields_since.headers(self.change, self._attempt_id) | headers,
                retry_seconds=max(seconds_left, self._db.retry_seconds),
            )
        except Unavailable as error:
            if not error.outcome_unknown:
                raise
            batch.cause = error.__cause__ if isinstance(error.__cause__, Exception) else error
            return None

        lines: list[Document] = self.fields_since.note(reply).body
        is_result = lines and "line" in lines[-1] and lines[-1].get("code") != "change_interrupted"
        last = lines.pop() if lines and not is_result else {}
        batch.results.update({result["line"]: result for result in lines})
        batch.is_whole = len(lines) == batch.count
        return last.get("summary")


def _fill_from_summary(request: str, batch: _ImportBatch, summary: Document) -> None:
    """Gives each line a result that agrees with the summary of a retry."""
    failed = set(summary.get("failed_lines", ()))
    if len(failed) != summary["failed"]:
        cause = ConnectionError(f"A response was lost, so it is unknown which {summary['failed']} documents failed.")
        raise _unavailable(request, cause, True)
    for line in range(1, batch.count + 1):
        result = batch.results.get(line)
        if result is None or (result["status"] >= 300) != (line in failed):
            batch.results[line] = _LOST_FAILURE if line in failed else _LOST_SUCCESS
