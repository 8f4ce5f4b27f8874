"""The stored form of a job, and a worker's hold on one. Its writes succeed only while the job is still the worker's."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from typing import Any

from .arguments import _conditions, _name, _seconds, _segment, _wrong
from .clock import _now_ms
from .cluster import _MINIMAL, _Cluster
from .commit import _operation, _send_commit
from .errors import _MISMATCH, Conflict, CoracleError, Document, _ignoring
from .matches import _collection_path
from .values import _stringify

_WRITE_ATTEMPTS_MAX = 100
# The job does not fit into a document, the store, or the queue's schema. With fewer fields it may.
_NO_FIT = ("document_too_large", "store_full", "schema_violated")


def _new_job(data: object, id: object, delay_seconds: object) -> Document:
    if math.isinf(delay := _seconds("delay_seconds", delay_seconds)):
        raise _wrong("delay_seconds", delay, "finite")
    job = {"data": data, "state": "ready", "due": _now_ms() + round(delay * 1000), "tries": 0}
    return job if id is None else {"id": _name(id, "The id of a job"), **job}


class _Claim:
    def __init__(self, db: _Cluster, queue: str, job: Document, revision: int) -> None:
        self.db, self.queue, self.job, self.revision = db, queue, job, revision
        self.is_settled = False  # The job has been finished or failed.
        self._path = f"{_collection_path(queue)}/{_segment(job['id'])}"
        self._dues = [job.get("due")]  # The job has one of these, since the response to a renewal may be lost.

    def loss(self) -> Conflict:
        detail = f'The job "{self.job["id"]}" was put back or removed, so this worker cannot finish it.'
        return Conflict({"code": "job_lost", "detail": detail})

    async def refresh(self, **options: Any) -> bool:
        """Takes the job's new revision if only other fields have changed, such as its progress."""
        with _ignoring("document_not_found"):
            reply = await self.db._request("GET", self._path, **options)
            is_same = all(reply.body.get(field) == self.job.get(field) for field in ("state", "worker", "tries"))
            if is_same and reply.body.get("due") in self._dues:
                self.revision = reply.revision
                return True
        return False

    async def postpone(self, seconds: int, **options: Any) -> None:
        self._dues.append(_now_ms() + seconds * 1000)
        await self.patch({"due": self._dues[-1]}, **options)

    async def patch(self, changes: Document, **options: Any) -> None:
        async def send() -> None:
            headers = {**_MINIMAL, **_conditions(self.revision)}
            self.revision = (await self.db._request("PATCH", self._path, changes, headers=headers, **options)).revision

        await self._write(send, **options)

    def deletion(self) -> str:
        """Returns the operation by which a transaction finishes the job."""
        return _stringify(_operation("delete", self.queue, self.job["id"], self.revision))

    async def finish(self) -> None:
        """Commits a transaction that has no other write, and so needs no snapshot and no locks."""
        await self._write(lambda: _send_commit(self.db, [self.deletion()], [], self.queue, {}, None))
        self.is_settled = True

    async def _write(self, send: Callable[[], Awaitable[object]], **options: Any) -> None:
        for _ in range(_WRITE_ATTEMPTS_MAX):
            try:
                await send()
                return
            except CoracleError as error:
                if error.problem.get("problem", error.problem).get("code") not in _MISMATCH:
                    raise
            if not await self.refresh(**options):
                break
        raise self.loss()

    async def give_up(self, state: str, message: str | None = None, **changes: Any) -> None:
        """Ends the claim without finishing the job. Does nothing if the job is no longer this worker's."""
        # The state matters more than the message. A failed job needs no time, which makes room for the longer state.
        shorter = {**changes, "due": 0} if state == "failed" else changes
        versions: list[Document] = [changes, shorter]
        if message is not None:
            text = message[:1000].encode(errors="replace").decode()
            versions = [{**changes, "error": text}, {**shorter, "error": text[:40]}]
        versions.append({**shorter, "error": None})
        for version in versions:
            try:
                return await self.patch({"state": state, **version, "worker": None})
            except CoracleError as error:
                if error.code == "job_lost":
                    return
                if error.code not in _NO_FIT or version is versions[-1]:
                    raise
