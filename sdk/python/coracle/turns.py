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
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Literal

from .calls import _Blocking
from .cluster import _Cluster
from .errors import Document
from .predictions import _Predictor
from .runtime import _running_loop

_TURN_SECONDS = 1  # A turn lasts this long, plus twice the time of the transaction's last run.
_TURN_SECONDS_MAX = 10
_TICK_SECONDS = 0.005  # A tick lasts this long, plus twice the usual time of a commit.
_TICK_SECONDS_PER_LINE = 0.00002  # Each tick examines all lines, which must remain a small part of the work.
_TICK_SECONDS_MAX = 0.1
_EARLY_TICKS = 3  # Unlike a clock, ticks hardly advance while the whole process is held up.
_SLOW_RUN_SECONDS = 0.002  # A run of this time, plus that of three commits, makes its lines slow.
_LAST_COMMIT_WEIGHT = 0.125  # in the usual time of a commit
_LAST_COLLISION_WEIGHT = 0.03  # in the rate of collisions
_EARLY_COLLISION_RATE = 0.3  # Below this rate, early turns cost more time than the runs that they save.
_EARLY_WAITING_MAX = 32  # A prediction may be wrong, so it makes nobody wait behind a longer line.
_SHARERS_SEARCHED_MAX = 64  # So the start of a turn stays cheap in a long line.
_PAUSE_RUNS_MAX = 64
_PAUSE_SECONDS_MAX = 0.25
_URGENT_SECONDS = 1  # After this time of conflicts, a transaction skips most pauses.
_SKIPPED_PAUSES_MAX = 0.8
_RECENT_WRITES_MAX = 4096

# The keys of a turn's lines. It shares a line if it only checks that read.
_Modes = dict[str, Literal["shared", "exclusive"]]

_tickets = itertools.count()


class _WaitingLine:
    """The transactions that contend for one read."""

    width = 1  # So many may run at once without sharing. It grows while they do not change the read's result.
    etag: str | None = ""  # The last successful transaction has read this.
    succeeded_at = 0.0
    succeeded_tick = 0
    is_slow = False  # Then a transaction which only checks the read can commit between two changes.

    def __init__(self, key: str) -> None:
        self.key = key
        self.waiting: list[_Turn] = []  # The oldest is first.
        self.running: set[_Turn] = set()
        self.sharing: set[_Turn] = set()  # These are among the running ones.

    def has_room_for(self, turn: _Turn) -> bool:
        return len(self.running) - (len(self.sharing) if turn.shares(self) else 0) < self.width


class _Contention:
    """The lines of a client in one process, or in one event loop. The mutex guards them and their turns."""

    def __init__(self, db: _Cluster) -> None:
        self.lines: dict[str, _WaitingLine] = {}
        self.mutex = threading.RLock()  # The garbage collector may end an abandoned transaction at any time.
        self.commit_seconds = 0.0
        self.tick = 0
        self._runtime = db._runtime
        self._stop_timer: Callable[[], object] | None = None

    @property
    def tick_seconds(self) -> float:
        seconds = _TICK_SECONDS + 2 * self.commit_seconds + len(self.lines) * _TICK_SECONDS_PER_LINE
        return min(seconds, _TICK_SECONDS_MAX)

    def extend(self, turn: _Turn, modes: _Modes) -> bool:
        """Gives a transaction that is not waiting further lines, if nobody is in them. `modes` include its own."""
        added = [key for key, mode in modes.items() if not turn.lines or turn.modes.get(key) != mode]
        if not self.lines.keys().isdisjoint(added):
            return False
        if not turn.lines:
            turn.start(self.tick)
        turn.modes = modes
        for key in added:
            turn.lines.append(line := _WaitingLine(key))
            self.lines[key] = line
            self._run_in(line, turn)
        return True

    def move(self, turn: _Turn, modes: _Modes) -> None:
        """Takes the turn out of its lines and into these, and starts every transaction whose turn has come."""
        for line in turn.lines:
            if turn in line.running:
                line.sharing.discard(turn)
                line.running.remove(turn)
            elif turn in line.waiting:  # A signal's exception may have interrupted the last move.
                line.waiting.remove(turn)
        lines = [self.lines.get(key) or self.lines.setdefault(key, _WaitingLine(key)) for key in modes]
        changed = turn.lines + lines
        turn.lines, turn.modes, turn.is_running, turn.tick = lines, modes, False, self.tick
        for line in lines:
            bisect.insort(line.waiting, turn)
        for line in changed:
            if line.waiting:
                first = line.waiting[0]
                if all(each.waiting[:1] == [first] and each.has_room_for(first) for each in first.lines):
                    self._start(first, changed)
                    for shared in filter(first.shares, first.lines):
                        self._start_sharers(shared, changed)
            elif not line.running:
                self.lines.pop(line.key, None)
        if not self.lines and self._stop_timer:
            self._stop_timer()
            self.lines, self._stop_timer = {}, None

    def _start_sharers(self, line: _WaitingLine, changed: list[_WaitingLine]) -> None:
        """Starts the others that share a line along with its first. They pass only lines whose first must wait for this
        one anyway, so the oldest transaction is never passed."""
        def may_pass(turn: _Turn, other: _WaitingLine) -> bool:
            return other.has_room_for(turn) and turn in other.waiting and line.key in other.waiting[0].modes

        for turn in line.waiting[:_SHARERS_SEARCHED_MAX]:
            if turn.shares(line) and all(may_pass(turn, each) for each in turn.lines):
                self._start(turn, changed)

    def _start(self, turn: _Turn, changed: list[_WaitingLine]) -> None:
        """`changed` gets the lines in which another transaction may now be first."""
        turn.start(self.tick)
        for line in turn.lines:
            line.waiting.remove(turn)
            self._run_in(line, turn)
        changed += turn.lines

    def _run_in(self, line: _WaitingLine, turn: _Turn) -> None:
        line.running.add(turn)
        if turn.shares(line):
            line.sharing.add(turn)

    def start_timer(self) -> None:
        self._stop_timer = self._stop_timer or self._runtime.spawn(self._run_timer(self.lines), "coracle turns")

    async def _run_timer(self, lines: dict[str, _WaitingLine]) -> None:
        """A thread cannot be cancelled, so it ends with `lines`, which are replaced once they are empty."""
        while lines:
            await self._runtime.sleep(self.tick_seconds)
            with self.mutex:
                if lines:
                    self.tick += 1
                    self._cancel_stalled_turns()
                    self._expire_turns()

    def _cancel_stalled_turns(self) -> None:
        """Cancels the early turns that run for too long, or wait in lines that stand still."""
        standing = [line for line in self.lines.values() if self.tick - line.succeeded_tick >= _EARLY_TICKS]
        turns = [*{turn for line in standing for turn in line.waiting}, *self._running_turns()]
        for turn in [each for each in turns if each.is_early and self._is_stalled(each)]:
            for line in turn.lines:
                line.is_slow = True
            turn.leave()

    def _is_stalled(self, turn: _Turn) -> bool:
        """The longer its lines have moved while it waited, the longer they may stand still. Otherwise one slow commit
        would dissolve a long line."""
        successes = [] if turn.is_running else [line.succeeded_tick for line in turn.lines]
        moved_tick = max([turn.tick, *successes])
        return self.tick - moved_tick >= _EARLY_TICKS + (moved_tick - turn.tick) / 2

    def _expire_turns(self) -> None:
        """A function may be stuck, or wait for a nested transaction. Two others take its place, since they may be so
        too."""
        now = time.monotonic()
        for turn in self._running_turns():
            if turn.ends_at <= now:
                for line in turn.lines:
                    line.width += 1
                modes = turn.modes
                turn.leave()
                turn.modes = modes  # So it does not wait for these lines again before its commit.
                turn.ticket = next(_tickets)

    def _running_turns(self) -> set[_Turn]:
        return {turn for line in self.lines.values() for turn in line.running}


class _Turn:
    """The state of one transaction across its runs. Use it as a context manager. `function` is the program's."""

    def __init__(self, db: _Cluster, function: object = None) -> None:
        scope = os.getpid() if isinstance(db, _Blocking) else _running_loop()
        self._all: _Contention = db._contention.get(scope) or db._contention.setdefault(scope, _Contention(db))
        self._db, self._runtime, self._written_at = db, db._runtime, db._written_at
        self._predictor = _Predictor(db._histories, function)
        self.ticket, self.ends_at = next(_tickets), 0.0
        self.lines: list[_WaitingLine] = []  # It waits or runs in these.
        self.modes: _Modes = {}  # Those of its last turn, even if that has expired.
        self.is_running = False
        self.is_early = False  # It waits or runs only because of a prediction.
        self.tick = 0  # It has begun to wait or to run in this tick.
        self._may_be_early = db._collision_rate >= _EARLY_COLLISION_RATE
        self._checked: Sequence[str] = ()  # Its last complete run has only checked these reads.
        self._wake: Callable[[], None] = lambda: None
        self._run_began, self._run_seconds = time.monotonic(), 0.0
        self._deadline = self._run_began + db.retry_seconds
        self._conflicts = 0
        self._has_collided = False
        self._lost_seconds = 0.0  # in runs that have conflicted, and in pauses

    def __lt__(self, other: _Turn) -> bool:
        return self.ticket < other.ticket

    def __enter__(self) -> _Turn:
        return self

    def __exit__(self, *_: object) -> None:
        with self._all.mutex:
            self.leave()

    async def before_reads(self, reads: Mapping[str, Document]) -> None:
        """Takes an early turn in the first run, if the transaction is expected to write and to collide."""
        with self._all.mutex:
            changes = self._predictor.predict(reads) if self._may_be_early else None
            if not (modes := changes and self._modes_for(*changes)):
                return
            added = [self._all.lines.get(key) for key in modes if key not in self.modes]
            if any(line and len(line.waiting) >= _EARLY_WAITING_MAX for line in added):
                return
            self.is_early = True
            started = None if self._all.extend(self, modes) else self._enter(modes)
        try:
            await self._wait(started, is_early=True)
        except BaseException:  # The function may cancel this read, and go on.
            with self._all.mutex:
                self._cancel_if_early()
            raise

    async def give_way(self, sure: Sequence[str], possible: Sequence[str] = (), checked: Sequence[str] = ()) -> bool:
        """Comes before a commit with these _ChangedReads. Returns True if it had to wait, so its reads are outdated."""
        with self._all.mutex:
            self._end_run()
            self._checked = checked
            self._predictor.learn((sure, possible, checked), self._run_seconds > _EARLY_TICKS * self._all.tick_seconds)
            if not (modes := self._modes_for(sure, possible, ())):
                return False
            # A finished run is worth more than a prediction. But where others wait, the run is probably outdated.
            for key in sure:
                if (line := self._all.lines.get(key)) and not line.waiting:
                    for other in line.running.copy():
                        other._cancel_if_early()
            started = None if self._all.extend(self, modes) else self._enter(modes)
        return await self._wait(started)

    async def after_conflict(self, changed: str, keys: Iterable[str], path: str) -> bool:
        """Waits until the next run may begin, or returns False if the time is up. `changed` is the one among the run's
        reads `keys` that has conflicted, and `path` is its document or collection."""
        if time.monotonic() >= self._deadline:
            return False
        self._conflicts += 1
        is_own_conflict = self._written_at.get(path, -1) >= self._run_began
        self._has_collided = self._has_collided or is_own_conflict
        is_wider = self._conflicts % 3 == 0 and path != changed
        with self._all.mutex:
            # The first run may have ended before the reads for which it has waited.
            modes = self.modes.copy() if self.is_early else {}
            self._end_run()
            self._lost_seconds += self._run_seconds
            if line := self._all.lines.get(changed):
                line.width = 1
            for key in [changed, *(each for each in keys if each in self._all.lines)]:
                modes[key] = "shared" if key in self._checked else "exclusive"
            if is_wider:  # Lists with different filters meet in the line of their collection.
                modes[path] = "exclusive"
            is_alone = self.is_running and all(len(each.running) == 1 for each in self.lines)
            started = None if is_alone and modes.keys() == self.modes.keys() else self._enter(modes)
        if not (await self._wait(started) or is_wider or is_own_conflict):
            await self._pause()
        self._run_began = time.monotonic()
        return True

    def succeed(self, etags: Mapping[str, str | None], written_paths: Iterable[str] = ()) -> None:
        now = time.monotonic()
        if len(self._written_at) > _RECENT_WRITES_MAX:
            self._written_at.clear()
        self._written_at.update(dict.fromkeys(written_paths, now))
        if not self.is_running:
            return
        commit_seconds = now - self._run_began - self._run_seconds
        self._all.commit_seconds += (commit_seconds - self._all.commit_seconds) * _LAST_COMMIT_WEIGHT
        self._db._collision_rate += (int(self._has_collided) - self._db._collision_rate) * _LAST_COLLISION_WEIGHT
        is_slow = self._run_seconds > _SLOW_RUN_SECONDS + 3 * self._all.commit_seconds
        for line in self.lines:
            line.succeeded_at, line.succeeded_tick = now, self._all.tick
            if not self.shares(line):
                etag = etags.get(line.key, "")
                line.width = line.width + 1 if etag != "" and etag == line.etag else 1
                line.etag, line.is_slow = etag, is_slow

    def shares(self, line: _WaitingLine) -> bool:
        return self.modes.get(line.key) == "shared"

    async def _wait(self, started: Any, is_early: bool = False) -> bool:
        """Takes the result of _enter(), and returns whether it had to wait."""
        if started is None:
            return False
        self._has_collided = True
        began, lines = time.monotonic(), self.lines
        await self._runtime.resolve(started.wait())
        self._run_began = time.monotonic()
        # An ordinary wait counts from when the line has stopped making progress, and an early one not at all.
        counts_from = self._run_began if is_early else max([began, *(line.succeeded_at for line in lines)])
        self._deadline += counts_from - began
        return True

    async def _pause(self) -> None:
        """The conflict came from another process. A run that follows its refusal at once has the best chance, since it
        begins together with the winner's next one."""
        if self._conflicts > 1 and random.random() >= min(self._lost_seconds / _URGENT_SECONDS, _SKIPPED_PAUSES_MAX):
            runs = min(4 ** self._conflicts, _PAUSE_RUNS_MAX)
            seconds = min(runs * self._run_seconds, _PAUSE_SECONDS_MAX) * random.uniform(0.5, 1.5)
            self._lost_seconds += seconds
            await self._runtime.sleep(seconds)

    # ---- The callers of these methods hold the mutex.

    def start(self, tick: int) -> None:
        self._wake()
        self.is_running, self.tick = True, tick
        self.ends_at = time.monotonic() + min(_TURN_SECONDS + 2 * self._run_seconds, _TURN_SECONDS_MAX)

    def leave(self) -> None:
        self._wake()
        self._may_be_early = self.is_early = False
        if self.lines:
            self._all.move(self, {})

    def _modes_for(self, sure: Sequence[str], possible: Sequence[str], checked: Sequence[str]) -> _Modes | None:
        """Returns its modes together with those for these _ChangedReads, or None if it needs no further turn."""
        modes, lines = self.modes.copy(), self._all.lines
        for key in checked:
            is_busy = not lines[key].is_slow if key in lines else key in self._written_at
            if is_busy:
                modes.setdefault(key, "shared")
        for key in [*sure, *(lines.keys() & possible)]:
            modes[key] = "exclusive"
        return modes if modes != self.modes and time.monotonic() < self._deadline else None

    def _end_run(self) -> None:
        """An early turn becomes an ordinary one. A read that nothing awaits may still be waiting for it."""
        self._run_seconds = time.monotonic() - self._run_began
        if self.is_early and self.is_running:
            self.start(self.tick)
        else:
            self._cancel_if_early()
        self._may_be_early = self.is_early = False

    def _cancel_if_early(self) -> None:
        """The transaction goes on as if there had been no prediction."""
        if self.is_early:
            self.leave()

    def _enter(self, modes: _Modes) -> object:
        """Returns the event to wait for, or None if it has its turn at once."""
        self._all.move(self, modes)
        if self.is_running:
            return None
        started = self._runtime.new_event()
        self._wake = started.set
        self._all.start_timer()
        return started
