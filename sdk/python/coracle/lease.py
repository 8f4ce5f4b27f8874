"""The clock of something that is held for a time, and renewed in the background: a lock, or a job without a worker."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Generic

from .clock import _stopwatch
from .cluster import _Cluster
from .errors import _MISMATCH, CoracleError
from .runtime import _E

# These are parts of the time to live.
_RENEW_AFTER, _ATTEMPT_FOR, _LOST_AFTER = 1 / 4, 1 / 5, 4 / 5


class _Lease(Generic[_E]):
    """Make it before the request that takes it is sent. `send_renewal` takes the options of a request."""

    def __init__(self, db: _Cluster, seconds: int, send_renewal: Callable[..., Awaitable[object]]) -> None:
        self.lost: _E = db._runtime.new_event()
        self._db, self._seconds, self._send_renewal = db, seconds, send_renewal
        self._attempt_seconds = min(seconds * _ATTEMPT_FOR, db.attempt_seconds)
        self._age = _stopwatch()  # since the take, or the last successful renewal, was sent
        self._renewal_error: Exception | None = None
        self._on_lost: Callable[[], object] | None = None

    @property
    def held(self) -> bool:
        """This reads the clock, since the threads and tasks of a busy program run late."""
        if self._age() >= self._seconds * _LOST_AFTER:
            self.lost.set()
        return not self.lost.is_set()

    def _keep_renewing(self, name: str) -> None:
        """Most locks are released at once, so their threads or tasks never start. The time is watched apart, since no
        timeout limits all that a renewal may wait for."""
        def start() -> None:
            for run in (self._keep, self._watch_time):
                self._db._runtime.spawn(run(), f"coracle {name}")

        def start_if_held() -> None:
            try:
                if self.held:
                    start()
            except RuntimeError as error:  # No thread can start, so the holder must stop.
                self._renewal_error = error
                self.lost.set()

        if self._on_lost:  # Without a thread, nothing could call it. So the take must fail then.
            start()
        else:
            self._db._runtime.call_soon(start_if_held)

    async def _wait_for_age(self, part: float) -> bool:
        """Returns whether it is held. Wakes up once a second, to notice that the machine has slept."""
        while self.held and (left := self._seconds * part - self._age()) > 0:
            await self._db._runtime.wait(self.lost, min(left, 1))
        return self.held

    async def _watch_time(self) -> None:
        while await self._wait_for_age(_LOST_AFTER):
            pass  # a renewal has succeeded at the last moment
        if on_lost := self._on_lost:
            await self._db._runtime.resolve(on_lost())

    async def _keep(self) -> None:
        """Each attempt is a request of its own, so that the new time counts from the attempt that has succeeded."""
        while await self._wait_for_age(_RENEW_AFTER):
            try:
                await self._renew(retry_seconds=0, caller_repeats=True, attempt_seconds=self._attempt_seconds)
            except Exception as error:  # also one of the function that gives the token
                self._renewal_error = error
                if isinstance(error, CoracleError) and error.code in (*_MISMATCH, "job_lost"):
                    self.lost.set()
                await self._db._runtime.wait(self.lost, min(self._seconds / 50, 0.25))

    async def _renew(self, **limits: Any) -> None:
        age = _stopwatch()
        await self._send_renewal(retry="plain", lane="urgent", **limits)
        self._age = age
