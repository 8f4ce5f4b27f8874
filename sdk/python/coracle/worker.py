"""Claims the jobs of a queue, one at a time, by the rules of docs/internals/clients.md."""

from __future__ import annotations

import functools
import os
import random
import threading
import time
from typing import Any

from .arguments import _query
from .attempts import _new_attempt_id
from .claim import _NO_FIT, _Claim
from .clock import _new_id, _now_ms
from .cluster import _Cluster
from .collection import AsyncCollection
from .errors import CoracleError, Document, _ignoring, _log
from .fields_since import _FieldsSince
from .filters import _encode_filter
from .lease import _RENEW_AFTER, _Lease
from .lists import _Pages
from .lock import _Lock
from .operators import exists, lte, prefix
from .queries import _Query
from .watch import _Watch

_UNFINISHED = "Its worker did not finish it."
# A program may give a job any value as its error. With ne(), or without exists(False), a node would find some of these
# ambiguous, and refuse every claim while that job is the first.
_NO_SUSPECT = {"$or": [{"error": exists(False)}, {"$not": {"error": prefix(_UNFINISHED)}}]}
_READY = _encode_filter({"state": "ready"}).conditions
_SKIP_SECONDS = 5
_NOW_MARK = 987_654_321_987_654_321_987_654_321  # No job is due then.
_ONE_MORE = {"op": "increment", "value": 1, "from": 0, "path": "/tries"}

# A job whose workers keep dying is a suspect. A process runs one suspect at a time, so that the job that ends the
# process does not use up the tries of its neighbours. Only the holder of the process's turn may claim a suspect.
_suspects_turns: dict[int, threading.Lock] = {}


def _concerns_one_job(error: CoracleError) -> bool:
    return error.code in _NO_FIT or (error.status in (400, 409, 422) and error.code != "schema_replaced")


def _claimable(now_ms: int, due_after: float | None) -> Document:
    """A collection of the queue's name may have documents that are no jobs."""
    due = lte(now_ms) if due_after is None else lte(now_ms).gt(due_after)
    return {"state": "ready", "due": due, "$or": [{"tries": exists()}, {"data": exists()}]}


@functools.lru_cache(maxsize=16)
def _claim_query(due_after: float | None, takes_suspects: bool) -> str:
    """Only the time differs from one claim to the next, so the query has _NOW_MARK in its place."""
    wanted = {**_claimable(_NOW_MARK, due_after), **({} if takes_suspects else {"$and": [_NO_SUSPECT]})}
    conditions, rest, _ = _encode_filter(wanted)
    return _query(conditions, filter=rest, sort="due", limit=1)


class _Worker:
    def __init__(self, db: _Cluster, queue: str, tries: float, seconds: int) -> None:
        self._db, self._tries, self._seconds = db, tries, seconds
        self._jobs = AsyncCollection[Document](db, queue)
        self._workers = AsyncCollection[Document](db, f"{queue}.workers")
        self._alive: _Lock[Any] | None = None  # It shows that this worker is alive. A full store has no room for it.
        self._lease: _Lease[Any] | None = None  # It holds the current job, if that was claimed without the lock.
        self._watch: _Watch | None = None
        self._turn = _suspects_turns.setdefault(os.getpid(), threading.Lock())
        self._has_turn = self._has_index = False
        self._ran: set[str] = set()  # The jobs that were run since the last look for abandoned ones.
        self._next_look = time.monotonic()
        # Each claim renews it, since a node that has restarted cannot vouch for the time before.
        self._fields_since = _FieldsSince()
        self._skipped_due, self._skip_until = 0, 0.0  # Claims skip a job that cannot be written, and those before it.

    async def next(self) -> tuple[_Claim, _Lease[Any]] | None:
        """Returns a job to run, or None after at most a second of waiting. Call end_job() after either."""
        await self._prepare()
        self._has_turn = self._turn.acquire(blocking=False)
        try:
            claim = await self._claim()
        except CoracleError as error:
            if error.code == "store_full":
                await self._skip_first()
            if _concerns_one_job(error) and "id" in error.problem:
                await self._set_aside(error.problem["id"], error)
            elif error.code != "document_changed":
                raise
            return None
        if claim is None or claim.job.get("error") != _UNFINISHED:
            self._end_turn()
        if claim is None:
            self._watch = self._watch or _Watch(self._db, self._jobs.name, _READY)
            await self._watch.next(random.uniform(0.8, 1))  # so that no worker always misses the suspects' turn
            return None
        self.stop_watching()  # The changes during the job are of no interest.
        lease, tries = self._lease or self._alive, claim.job["tries"]
        if lease is None or not lease.held:
            await claim.give_up("ready", tries=tries - 1)
            return None
        if tries > self._tries:
            # With an error, this is a failed job that was set to ready by hand. Otherwise its last try was abandoned.
            if claim.job.get("error") is None:  # A table stores null in place of a missing error.
                await claim.give_up("failed", _UNFINISHED, tries=tries - 1)
                return None
            await claim.patch({"error": None})
        self._ran.add(claim.job["id"])
        return claim, lease

    def end_job(self) -> None:
        self._end_turn()
        if self._lease:
            self._lease.lost.set()
        self._lease = None

    def _end_turn(self) -> None:
        if self._has_turn:
            self._has_turn = False
            self._turn.release()

    def stop_watching(self) -> None:
        if self._watch:
            self._watch.close()
        self._watch = None

    async def close(self) -> None:
        self.stop_watching()
        if self._alive:
            await self._alive._release()
        self._alive = None

    async def _prepare(self) -> None:
        if not (self._alive and self._alive.held):
            await self.close()
            with _ignoring("too_many_indexes", "store_full"):  # Claims work without the index, but scan.
                if not self._has_index:
                    await self._jobs.index(["state", "due"])
                    self._has_index = True
            with _ignoring(*_NO_FIT):
                lock: _Lock[Any] = _Lock(self._db, self._workers.name, _new_id(), self._seconds)
                self._alive = lock if await lock._take() else None
        if time.monotonic() >= self._next_look:
            await self._put_back_abandoned()
            self._ran, self._next_look = set(), time.monotonic() + self._seconds * _RENEW_AFTER

    def _due_after(self) -> float | None:
        return self._skipped_due if time.monotonic() < self._skip_until else None

    async def _claim(self) -> _Claim | None:
        if self._alive:
            with _ignoring(*_NO_FIT):
                return await self._send_claim(state="running", worker=self._alive.name)

        async def postpone(**options: Any) -> None:
            assert claim
            await claim.postpone(self._seconds, **options)

        # The worker's id does not fit. So the job stays ready, and is postponed for as long as it runs.
        self._lease = _Lease(self._db, self._seconds, postpone)
        if claim := await self._send_claim(due=_now_ms() + self._seconds * 1000):
            self._lease._keep_renewing(f"job {claim.job['id']}")
        return claim

    async def _send_claim(self, **changes: Any) -> _Claim | None:
        query = _claim_query(self._due_after(), self._has_turn).replace(str(_NOW_MARK), str(_now_ms()))
        patch = [*({"op": "add", "path": f"/{name}", "value": value} for name, value in changes.items()), _ONE_MORE]
        # A node does not remember that a key has found nothing, so a late copy could claim a job that nobody runs.
        headers = self._fields_since.headers(_new_attempt_id())
        reply = await self._db._request("PATCH", self._jobs._path + query, patch, headers=headers)
        self._fields_since = _FieldsSince()
        self._fields_since.note(reply)
        if not reply.body["changed"]:
            return None
        return _Claim(self._db, self._jobs.name, reply.body["documents"][0], reply.revision)

    async def _skip_first(self) -> None:
        """The store is so full that the next job cannot even be postponed. The error does not name that job."""
        async for job in self._jobs.list(_claimable(_now_ms(), self._due_after()), sort="due", limit=1, fields="due"):
            self._skip(job)

    def _skip(self, job: Document) -> None:
        self._skipped_due, self._skip_until = job["due"], time.monotonic() + _SKIP_SECONDS

    async def _set_aside(self, id: str, error: CoracleError) -> None:
        """Gets a job that cannot be claimed out of the way."""
        stored = await self._jobs.read(id)
        if stored is None or stored[0].get("state") != "ready":
            return
        claim = _Claim(self._db, self._jobs.name, *stored)
        try:
            if error.code == "not_unique":  # A unique index may allow the job later, when another one has ended.
                return await claim.give_up("ready", due=_now_ms() + 1000)
            await claim.give_up("failed", f"It cannot be claimed. {error}")
        except CoracleError as failure:
            if not _concerns_one_job(failure):
                raise
            self._skip(claim.job)
        _log.error('The job "%s" cannot be claimed. %s', id, error)

    async def _put_back_abandoned(self) -> None:
        """Jobs are listed first: a worker exists before its claims, so one that is missing afterwards is gone for
        good."""
        running = await self._running_jobs()
        living = {worker["id"] async for worker in self._workers.list(fields="id")} if running else set()
        for row in running:
            worker = row["document"].get("worker")
            is_own = self._alive is not None and worker == self._alive.name
            if is_own or str(worker) not in living:
                try:
                    await self._put_back(_Claim(self._db, self._jobs.name, row["document"], row["revision"]), is_own)
                except CoracleError as error:
                    if not _concerns_one_job(error):
                        raise
                    _log.error('The job "%s" cannot be put back. %s', row["document"]["id"], error)

    async def _running_jobs(self) -> list[Document]:
        selection = _encode_filter({"state": "running", "due": exists(), "tries": exists()})
        parameters = {"fields": "id,state,worker,tries,due", "with": "revision", "count": False}
        try:
            return (await _Pages(self._db, _Query(self._jobs.name, selection, parameters)).all()).documents
        except CoracleError as error:
            if error.code != "invalid_field" or await self._allows_running():
                raise
            return []

    async def _allows_running(self) -> bool:
        """A table refuses the filter if its enum lacks that state. Its jobs are then postponed while they run."""
        with _ignoring("invalid_field"):
            await self._jobs.first({"state": "running"}, fields="id")
            return True
        return False

    async def _put_back(self, claim: _Claim, is_own: bool) -> None:
        tries = claim.job["tries"] if isinstance(claim.job["tries"], int) else 0
        # A claim that a hanging node passes on late gets a job of which this worker has never heard.
        if is_own and claim.job["id"] not in self._ran:
            await claim.give_up("ready", tries=tries - 1)
        elif tries >= self._tries:
            await claim.give_up("failed", _UNFINISHED)
        else:  # One death is usually a restart, after which the jobs should run side by side again.
            await claim.give_up("ready", _UNFINISHED if tries >= min(2, self._tries - 1) else None)
