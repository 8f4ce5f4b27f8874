"""Lets the transactions of one client take turns where they conflict. docs/internals/clients.md has the rules.

Turns only save work: the commit's checks keep a transaction correct, with or without its turn. Nothing can deadlock,
since a waiting transaction holds no turn, and all lines have the same order."""

from __future__ import annotations

import bisect
import itertools
import os
import random
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from .calls import _Blocking
from .cluster import _Cluster
from .runtime import _running_loop

_TURN_SECONDS = 1  # A turn lasts this long, plus twice the time of the transaction's last run.
_TURN_SECONDS_MAX = 10
_PAUSE_RUNS_MAX = 64
_PAUSE_SECONDS_MAX = 0.25
_URGENT_SECONDS = 1  # After this time of conflicts, a transaction skips most pauses.
_SKIPPED_PAUSES_MAX = 0.8
_RECENT_WRITES_MAX = 4096

_tickets = itertools.count()


class _WaitingLine:
    """The transactions that contend for one read."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.waiting: list[_Turn] = []  # The oldest is first.
        self.running: set[_Turn] = set()
        self.width = 1  # So many may run at once. It grows while they do not change the read's result.
        self.etag: str | None = ""  # The last successful transaction has read this.
        self.succeeded_at = 0.0


class _Contention:
    """The lines of a client in one process, or in one event loop. The mutex guards them and their turns."""

    def __init__(self, db: _Cluster) -> None:
        self.lines: dict[str, _WaitingLine] = {}
        self.mutex = threading.Lock()
        self._runtime = db._runtime
        self._stop_timer: Callable[[], object] | None = None

    def line_of(self, key: str) -> _WaitingLine:
        return self.lines.get(key) or self.lines.setdefault(key, _WaitingLine(key))

    def move(self, turn: _Turn, lines: list[_WaitingLine]) -> None:
        """Takes the turn out of its lines and into these, and starts every transaction whose turn has come."""
        for line in turn.lines:
            if turn in line.running:
                line.running.remove(turn)
            elif turn in line.waiting:  # A signal's exception may have interrupted the last move.
                line.waiting.remove(turn)
        changed, turn.lines = turn.lines + lines, lines
        for line in lines:
            bisect.insort(line.waiting, turn)
        for line in changed:
            if line.waiting:
                first = line.waiting[0]
                if all(each.waiting[:1] == [first] and len(each.running) < each.width for each in first.lines):
                    first.start()
                    changed += first.lines
            elif not line.running:
                self.lines.pop(line.key, None)
        if not self.lines and self._stop_timer:
            self._stop_timer()
            self.lines, self._stop_timer = {}, None

    def start_timer(self) -> None:
        self._stop_timer = self._stop_timer or self._runtime.spawn(self._expire_turns(self.lines), "coracle turns")

    async def _expire_turns(self, lines: dict[str, _WaitingLine]) -> None:
        """A function may be stuck, or wait for a nested transaction. Two others take its place, since they may be so
        too. A thread cannot be cancelled, so it ends with `lines`, which are replaced once they are empty."""
        while lines:
            await self._runtime.sleep(0.1)
            with self.mutex:
                now = time.monotonic()
                for turn in {each for line in lines.values() for each in line.running if each.ends_at <= now}:
                    for line in turn.lines:
                        line.width += 1
                    self.move(turn, [])
                    turn.ticket = next(_tickets)


class _Turn:
    """The state of one transaction across its runs. Use it as a context manager."""

    def __init__(self, db: _Cluster) -> None:
        scope = os.getpid() if isinstance(db, _Blocking) else _running_loop()
        self._all: _Contention = db._contention.get(scope) or db._contention.setdefault(scope, _Contention(db))
        self._runtime, self._written_at = db._runtime, db._written_at
        self.ticket, self.ends_at = next(_tickets), 0.0
        self.lines: list[_WaitingLine] = []  # It waits or runs in these.
        self._keys: set[str] = set()  # The keys of its last turn, even if that has expired.
        self._started: Any = None  # an event
        self._run_began, self._run_seconds = time.monotonic(), 0.0
        self._deadline = self._run_began + db.retry_seconds
        self._conflicts = 0
        self._lost_seconds = 0.0  # in runs that have conflicted, and in pauses

    def __lt__(self, other: _Turn) -> bool:
        return self.ticket < other.ticket

    def __enter__(self) -> _Turn:
        return self

    def __exit__(self, *_: object) -> None:
        if self.lines:
            with self._all.mutex:
                self._all.move(self, [])

    async def give_way(self, keys: Iterable[str], others: Iterable[str] = ()) -> bool:
        """Comes before a commit that surely changes the reads `keys`, which get a line at once, and may change the
        `others`. Returns True if it had to wait, so they are outdated."""
        added = {*keys, *(key for key in others if key in self._all.lines)} - self._keys
        if not added or time.monotonic() >= self._deadline:
            return False
        self._run_seconds = time.monotonic() - self._run_began
        return await self._take(self._keys | added)

    async def after_conflict(self, changed: str, keys: Iterable[str], path: str) -> bool:
        """Waits until the next run may begin, or returns False if the time is up. `changed` is the one among the run's
        reads `keys` that has conflicted, and `path` is its document or collection."""
        if time.monotonic() >= self._deadline:
            return False
        self._run_seconds = time.monotonic() - self._run_began
        self._lost_seconds += self._run_seconds
        self._conflicts += 1
        if line := self._all.lines.get(changed):
            line.width = 1
        wanted = {changed, *(key for key in keys if key in self._all.lines)}
        is_own_conflict = self._written_at.get(path, -1) >= self._run_began
        if self._conflicts % 3 == 0 and path != changed:
            await self._take({*wanted, path})  # Lists with different filters meet in the line of their collection.
        elif not await self._take(wanted) and not is_own_conflict:
            await self._pause()
        self._run_began = time.monotonic()
        return True

    def succeed(self, etags: Mapping[str, str | None], written_paths: Iterable[str] = ()) -> None:
        if len(self._written_at) > _RECENT_WRITES_MAX:
            self._written_at.clear()
        self._written_at.update(dict.fromkeys(written_paths, time.monotonic()))
        for line in self.lines:
            etag = etags.get(line.key, "")
            line.width = line.width + 1 if etag != "" and etag == line.etag else 1
            line.etag, line.succeeded_at = etag, time.monotonic()

    def start(self) -> None:
        self._started.set()
        self.ends_at = time.monotonic() + min(_TURN_SECONDS + 2 * self._run_seconds, _TURN_SECONDS_MAX)
        for line in self.lines:
            line.running.add(line.waiting.pop(0))

    async def _pause(self) -> None:
        """The conflict came from another process. A run that follows its refusal at once has the best chance, since it
        begins together with the winner's next one."""
        if self._conflicts > 1 and random.random() >= min(self._lost_seconds / _URGENT_SECONDS, _SKIPPED_PAUSES_MAX):
            runs = min(4 ** self._conflicts, _PAUSE_RUNS_MAX)
            seconds = min(runs * self._run_seconds, _PAUSE_SECONDS_MAX) * random.uniform(0.5, 1.5)
            self._lost_seconds += seconds
            await self._runtime.sleep(seconds)

    async def _take(self, keys: set[str]) -> bool:
        """Returns whether it had to wait."""
        began, self._keys = time.monotonic(), keys
        with self._all.mutex:
            lines = [self._all.line_of(key) for key in keys]
            if len(lines) != len(self.lines) or any(line.running != {self} for line in lines):
                self._started = self._runtime.new_event()
                self._all.move(self, lines)
            if self._started.is_set():
                return False
            self._all.start_timer()
        await self._runtime.resolve(self._started.wait())
        # The wait counts only from when the line has stopped making progress.
        self._deadline += max(0, *(line.succeeded_at - began for line in lines))
        self._run_began = time.monotonic()
        return True
