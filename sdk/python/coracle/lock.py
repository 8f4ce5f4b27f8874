"""Locks follow docs/internals/clients.md, so they work together with other clients."""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

from .arguments import _conditions, _segment
from .calls import _Blocking, _checks_options
from .cluster import _Cluster
from .errors import _MISMATCH, Conflict, CoracleError, Unavailable, _ignoring, _is_from_signal
from .filters import _encode_filter
from .lease import _RENEW_AFTER, _Lease
from .matches import _collection_path
from .patches import JsonPatch
from .runtime import _E, _running_loop
from .watch import _Watch

if TYPE_CHECKING:
    import asyncio  # noqa: F401

_FAILOVER_SECONDS = 3  # Even the shortest wait has this long to find a node that answers.

# The holders of locks that the blocking client has taken within an event loop, each with that loop.
_loop_of_holder: dict[str, object] = {}


class _Lock(_Lease[_E]):
    def __init__(
        self, db: _Cluster, collection: str, name: str, seconds: int, on_lost: Callable[[], object] | None = None
    ) -> None:
        super().__init__(db, seconds, lambda **options: self._write("PATCH", self._test, **options))
        self.name, self.token, self._on_lost = name, 0, on_lost
        self._collection, self._path = collection, f"{_collection_path(collection)}/{_segment(name)}"
        self._holder, self._pid = os.urandom(16).hex(), os.getpid()
        self._test = JsonPatch([{"op": "test", "path": "/holder", "value": self._holder}])
        self._revision = 0

    @_checks_options
    def check(self) -> None:
        """Raises lock_lost unless the lock is held."""
        if not self.held:
            raise self._lose() from self._renewal_error

    def _lose(self) -> Conflict:
        self.lost.set()
        detail = f'The lock "{self.name}" is no longer held. Another client may have it now.'
        return Conflict({"code": "lock_lost", "detail": detail})

    async def _take(self, deadline: float = math.inf) -> bool:
        """Returns False if somebody else has the lock."""
        try:
            headers = {"If-None-Match": "*", "Idempotency-Key": self._holder}
            limits = _limits_until(deadline, self._db, self._attempt_seconds)
            await self._write("PUT", {"holder": self._holder}, headers=headers, **limits)
            self.token = self._revision
            while self._age() >= self._seconds * _RENEW_AFTER:
                await self._renew(**_limits_until(deadline, self._db, self._attempt_seconds))
                if time.monotonic() >= deadline:
                    break
            if not self.held:
                return False
            self._keep_renewing(f"lock {self.name}")
            return True
        except CoracleError as error:
            if error.code in _MISMATCH:
                return False
            if error.outcome_unknown:  # The request may have arrived. A node that has just failed is not waited for.
                self._db._runtime.spawn(self._delete(0), f"coracle lock {self.name}")
            raise
        except BaseException as error:
            self._on_lost = None
            self.lost.set()  # The renewals may have begun.
            if self._revision or not isinstance(error, Exception) or _is_from_signal(error):
                await self._db._runtime.clean_up(self._delete(0))
            raise

    async def _release(self) -> None:
        if os.getpid() != self._pid:  # A forked child leaves the block too, but the lock is its parent's.
            return
        _loop_of_holder.pop(self._holder, None)
        retry_seconds = 0.0
        if self.held:
            retry_seconds, self._on_lost = min(self._seconds / 2, self._db.retry_seconds), None
        self.lost.set()
        await self._db._runtime.clean_up(self._delete(retry_seconds))

    async def _delete(self, retry_seconds: float) -> None:
        """A failure does no harm, since the lock expires."""
        revision: int | None = self._revision or 1
        while revision:  # Renewals and transactions change the revision, and their responses may be lost.
            try:
                await self._db._request(
                    "DELETE", self._path, headers=_conditions(revision), retry="plain", lane="urgent",
                    retry_seconds=retry_seconds, attempt_seconds=self._attempt_seconds,
                )
                return
            except CoracleError as error:
                revision = error.revision if error.problem.get("current", {}).get("holder") == self._holder else None

    async def _write(self, method: str, body: object, **options: Any) -> None:
        path = f"{self._path}?expires_in={self._seconds}"
        self._revision = (await self._db._request(method, path, body, **options)).revision


class Lock(_Lock[threading.Event]):
    """`token` is the fencing token, which is greater than those of all earlier holders. The event `lost` is set when
    the lock is lost, which leaves a fifth of its seconds to stop, and when it is released."""


class AsyncLock(_Lock["asyncio.Event"]):
    """A Lock of AsyncCoracle. Its `lost` is an asyncio.Event. Code that blocks the event loop delays its renewals."""


_L = TypeVar("_L", bound=_Lock[Any])


def _limits_until(deadline: float, db: _Cluster, attempt_seconds: float) -> dict[str, Any]:
    """Returns the options of a request that should end near the deadline, and still get past a node that hangs."""
    left = max(deadline - time.monotonic(), _FAILOVER_SECONDS)
    return {"retry_seconds": min(left, db.retry_seconds), "attempt_seconds": min(left / 2, attempt_seconds)}


async def _wait_for_lock(
    kind: type[_L], db: _Cluster, name: str, seconds: int, wait_seconds: float,
    on_lost: Callable[[], object] | None,
) -> _L:
    deadline = time.monotonic() + wait_seconds
    blocked_loop = _running_loop() if isinstance(db, _Blocking) else None
    watch: _Watch | None = None
    try:
        while True:
            try:
                # A take that fails is still a write, so a client that waits reads first.
                if watch is None or (holder := await _read_holder(db, name, deadline)) is None:
                    lock = kind(db, "locks", name, seconds, on_lost)
                    if await lock._take(deadline):
                        if blocked_loop:
                            _loop_of_holder[lock._holder] = blocked_loop
                        return lock
                elif blocked_loop and _loop_of_holder.get(holder) is blocked_loop and wait_seconds == math.inf:
                    raise RuntimeError(
                        f'The wait for the lock "{name}" would never end: it blocks the event loop in which the holder '
                        "runs. In asyncio, use AsyncCoracle and `async with db.lock(...)`."
                    )
            except Unavailable:
                if time.monotonic() >= deadline:
                    raise
            if (left := deadline - time.monotonic()) <= 0:
                raise Conflict({"code": "lock_held", "detail": f'Another client holds the lock "{name}".'})
            watch = watch or _Watch(db, "locks", _encode_filter({"id": name}).conditions, name)
            await watch.next(min(left, 1))
    finally:
        if watch:
            watch.close()


async def _read_holder(db: _Cluster, name: str, deadline: float) -> str | None:
    with _ignoring("document_not_found"):
        path = f"{_collection_path('locks')}/{_segment(name)}"
        reply = await db._request("GET", path, **_limits_until(deadline, db, db.attempt_seconds))
        return str(reply.body.get("holder"))
    return None
