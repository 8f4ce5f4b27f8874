"""Queues and their jobs, as programs see them.
They follow docs/internals/clients.md, so they work together with other clients."""

from __future__ import annotations

import functools
import math
import os
import threading
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import suppress
from types import TracebackType
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .arguments import Id, _function, _positive, _segment
from .calls import _Awaiting, _Blocking, _call, _iterate, _run
from .claim import _NO_FIT, _Claim, _new_job
from .clock import _now_ms
from .cluster import _Cluster
from .collection import AsyncCollection, Collection
from .errors import _MISMATCH, CoracleError, Document, Unavailable, _ignoring, _is_outage, _log
from .operators import Filter, exists
from .patches import JsonPatch
from .runtime import _E
from .worker import _Worker

if TYPE_CHECKING:
    import asyncio  # noqa: F401


class _Job(Generic[_E]):
    def __init__(self, claim: _Claim, lost: _E, tries_max: float) -> None:
        self.id: str = claim.job["id"]
        self.data: Any = claim.job.get("data")
        self.tries: int = claim.job["tries"]
        self.lost = lost
        self._claim, self._tries_max, self._pid = claim, tries_max, os.getpid()

    @_call
    async def finish(self) -> None:
        """Raises job_lost if the job is no longer this worker's. Transaction.finish() writes results with it."""
        await self._claim.finish()

    @_call
    async def fail(self, message: str) -> None:
        """The job is tried again later, unless this was its last try."""
        await self._fail(str(message))

    async def _fail(self, message: str) -> None:
        if not self._claim.is_settled:
            self._claim.is_settled = True
            due = _now_ms() + min(2 ** min(self.tries - 1, 12), 3600) * 1000
            await self._claim.give_up("ready" if self.tries < self._tries_max else "failed", message, due=due)

    async def _leave_block(self, error: BaseException | None) -> bool:
        """Returns whether the error is dealt with."""
        if os.getpid() != self._pid:  # A forked child leaves the block too, but the job is its parent's.
            return False
        try:
            if error is None and not self._claim.is_settled:
                await self._claim.finish()
        except CoracleError as failure:
            error = failure
        if not isinstance(error, Exception):
            return False  # KeyboardInterrupt, SystemExit and a cancellation end the worker
        _log.error('The job "%s" has failed in try %d.', self.id, self.tries, exc_info=error)
        with suppress(Unavailable), _ignoring(*_NO_FIT):  # it is put back later
            await self._fail(f"{type(error).__name__}: {error}")
        return True


class Job(_Job[threading.Event], _Blocking):
    """`with job:` finishes the job at the end of the block. An exception in the block is logged, and fails the job.

    `tries` is 1 in the first try. The event `lost` is set when the worker has lost contact, so that the job may go to
    another."""

    def __enter__(self) -> Job:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> bool:
        return _run(self._leave_block(error))


class AsyncJob(_Job["asyncio.Event"], _Awaiting):
    """A Job of AsyncCoracle, for `async with job:`. Its `lost` is an asyncio.Event."""

    async def __aenter__(self) -> AsyncJob:
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> bool:
        return await self._leave_block(error)


_J = TypeVar("_J", bound=_Job[Any])


def _retry_patch() -> JsonPatch:
    """It fails for a job that has not failed, and for a document that is no job."""
    return JsonPatch([
        {"op": "test", "path": "/state", "value": "failed"},
        {"op": "replace", "path": "/state", "value": "ready"},
        {"op": "replace", "path": "/due", "value": _now_ms()},
        {"op": "replace", "path": "/tries", "value": 0},
        {"op": "add", "path": "/error", "value": None},  # To remove a missing field is an error.
        {"op": "remove", "path": "/error"},
    ])


class _Queue(Generic[_J]):
    _job_class: type[_J]

    def __init__(self, db: _Cluster, name: Id, tries: float, seconds: int) -> None:
        self._db, self._jobs, self._is_stopped = db, AsyncCollection[Document](db, name), False
        self._tries = tries if tries == math.inf else _positive("tries", tries)
        self._seconds = _positive("seconds", seconds)

    @_call
    async def push(self, data: object, *, id: Id | None = None, delay_seconds: float = 0) -> str:
        """Returns the job's id. While a job with this `id` exists, a push is a Conflict."""
        return str((await self._jobs.add(_new_job(data, id, delay_seconds)))["id"])

    @_call
    async def retry(self, id: Id) -> bool:
        """Gives a failed job all its tries again. Returns False if no job with this id has failed."""
        with _ignoring(*_MISMATCH, "patch_not_applicable"):
            await self._db._request("PATCH", f"{self._jobs._path}/{_segment(id)}", _retry_patch())
            return True
        return False

    @_call
    async def retry_all(self) -> int:
        """Retries all failed jobs, and returns their number."""
        failed: Filter = {"state": "failed", "due": exists(), "tries": exists()}
        return await self._jobs.patch_all(failed, _retry_patch())

    @_call
    async def work(self, handler: Callable[[_J], object], *, concurrency: int = 1) -> None:
        """Calls the handler for each job, as within `with job:`, and for up to `concurrency` jobs at once. Returns
        after stop(), when the running jobs have ended."""
        _function("The handler of work()", handler, self._db)
        errors: list[BaseException] = []

        async def run_one_worker() -> None:
            jobs = self._take_jobs(lambda: bool(errors))
            try:
                async for job in jobs:
                    try:
                        await self._db._runtime.resolve(handler(job))
                    except Exception as error:
                        await job._leave_block(error)
                    else:
                        await job._leave_block(None)
            except BaseException as error:
                errors.append(error)
            await jobs.aclose()

        await self._db._runtime.run_all([run_one_worker() for _ in range(_positive("concurrency", concurrency))])
        if errors:
            raise errors[0]

    def stop(self) -> None:
        """Ends the loops after their current jobs. Other threads and signal handlers may call this."""
        self._is_stopped = True

    async def _take_jobs(self, should_end: Callable[[], bool] = lambda: False) -> AsyncGenerator[_J, None]:
        worker, pid = _Worker(self._db, self._jobs.name, self._tries, self._seconds), os.getpid()
        try:
            while not self._is_stopped and not should_end():
                try:
                    if claimed := await worker.next():
                        job = self._job_class(claimed[0], claimed[1].lost, self._tries)
                        yield job
                        if os.getpid() != pid:  # A forked child must not go on under its parent's name.
                            return
                        await job._fail("The loop went on without finishing the job. Use `with job:`.")
                except CoracleError as error:
                    is_passing = _is_outage(error) or error.status == 507
                    if not is_passing and error.code not in ("job_lost", "schema_violated"):
                        raise
                    _log.warning("%s", error)
                    worker.end_job()
                    worker.stop_watching()
                    await self._db._runtime.sleep(1)
                finally:
                    worker.end_job()
        finally:
            await worker.close()


class Queue(_Queue[Job], _Blocking):
    """A loop over the queue is a worker. It waits for jobs until stop() is called, and logs outages."""

    _job_class = Job

    @functools.cached_property
    def jobs(self) -> Collection[Document]:
        """The jobs that are not finished."""
        return Collection(self._db, self._jobs.name)

    def __iter__(self) -> Iterator[Job]:
        return _iterate(self._take_jobs())


class AsyncQueue(_Queue[AsyncJob], _Awaiting):
    """A Queue of AsyncCoracle, for `async for job in queue`."""

    _job_class = AsyncJob

    @property
    def jobs(self) -> AsyncCollection[Document]:
        """The jobs that are not finished."""
        return self._jobs

    def __aiter__(self) -> AsyncGenerator[AsyncJob, None]:
        return self._take_jobs()
