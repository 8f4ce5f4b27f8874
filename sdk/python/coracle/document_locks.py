"""Asks the leader for document locks, so that transactions which would conflict run one after another.

- A retry locks the read that has conflicted.
- A first run locks the reads of a kind that has recently conflicted in this client, if its function wrote the last
  time. It shares the locks of the kinds that the function only checked then.
- Each request for locks names all that the transaction wants. The commit releases them.

Locks only save work: the commit's checks keep a transaction correct, with or without them."""

from __future__ import annotations

import functools
import math
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple

from .clock import _backoff_seconds
from .cluster import _Cluster
from .errors import CoracleError, Document
from .matches import _fetch_reads
from .values import _Encoded, _stringify

_RECENT_SECONDS = 60  # With 10, a lone client forgot its conflicts too soon, and lost a tenth in TPC-C.
_HISTORY_MAX = 1024
_LOCK_SECONDS = 1  # Locks last this long, plus twice the time of the last run.
_LOCK_SECONDS_MAX = 10  # the node's limit for lock_ms
_LOCK_WAIT_SECONDS = 5  # After this time, the leader answers without the locks.
_LOCKS_MAX = 256  # the node's limit for one transaction
_LOCK_NAME_LENGTH_MAX = 1000
_CONFLICTS_FOR_COLLECTION = 3
_BY_IDS = "id:in="

_LockMode = Literal["shared", "exclusive"]


class _Habit(NamedTuple):
    """A function's last run that wrote: the kinds of reads that it changed, and how long it took."""

    changed: frozenset[object]
    run_seconds: float


def _kind_of_read(read: Document) -> object:
    """Reads of one kind differ only in their ids or values."""
    conditions = [condition.partition("=")[0] for condition in read.get("where", ())]
    return read["path"].partition("/")[0], read.get("fields"), *conditions


def _lock_names(key: str, read: Document) -> list[str]:
    """A read by ids locks its documents, and another query a name of its own. An id that needs escapes gets a name that
    other reads do not use, which costs only time."""
    path, where = read["path"], read.get("where", ())
    if "/" in path or len(key) > _LOCK_NAME_LENGTH_MAX:
        return [path]
    if len(where) != 1 or not where[0].startswith(_BY_IDS):
        return [f"{path}/{key}"]
    return [f"{path}/{id}" for id in where[0].removeprefix(_BY_IDS).replace('"', "").split(",")]


def _remember(history: dict[object, Any], key: object, value: object) -> None:
    if len(history) >= _HISTORY_MAX:
        history.clear()
    history[key] = value


class _DocumentLocks:
    """The locks of one transaction across its runs. Use it as a context manager. `function` is the program's."""

    def __init__(self, db: _Cluster, function: object = None) -> None:
        self._db = db
        self._function = function.func if isinstance(function, functools.partial) else function
        self._habit_key: object = None  # It names the function together with its first reads.
        self._habit: _Habit | None = None
        self._modes: dict[str, _LockMode] = {}  # The locks that it wants.
        self._must_ask = False  # The next request must ask for them.
        self._ticket: int | None = None  # The leader's number for the transaction keeps its place in the queues.
        self._may_hold = self._was_granted = self._has_left = False
        self._conflicts = 0
        self._run_began, self._run_seconds = time.monotonic(), 0.0
        self._deadline = self._run_began + db.retry_seconds

    def __enter__(self) -> _DocumentLocks:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is not GeneratorExit:  # The garbage collector ends an abandoned transaction, maybe without its loop.
            self._leave()

    def before_reads(self, reads: Mapping[str, Document]) -> None:
        """Chooses the locks for these reads, which are given by their keys."""
        if not self._db._conflicted_at:
            return
        if self._habit_key is None:
            # Programs make a new closure for each call, so only the code identifies a function.
            code = getattr(self._function, "__code__", type(self._function))
            self._habit_key = id(code), frozenset(map(_kind_of_read, reads.values()))
            self._habit = self._db._habits.get(self._habit_key)
            self._run_seconds = self._run_seconds or (self._habit.run_seconds if self._habit else 0)
        for key, read in reads.items() if self._habit else ():
            self._want_if_busy(key, read)

    async def fetch_reads(self, reads: Sequence[Document], is_exact: bool = False, **options: Any) -> Any:
        """Like _fetch_reads(), but takes the chosen locks first."""
        if not self._must_ask:
            return await _fetch_reads(self._db, reads, is_exact, **options)

        body: Document = {"reads": reads, "exclusive": [], "shared": []}
        for name, mode in self._modes.items():
            body[mode].append(name)
        self._must_ask = False
        lock_ms = round(1000 * min(_LOCK_SECONDS + 2 * self._run_seconds, _LOCK_SECONDS_MAX))
        began = time.monotonic()
        reply = await self._db._request(
            "POST", f"/v1/reads?lock={self._ticket or 'new'}&lock_ms={lock_ms}",
            _Encoded(_stringify(body, self._db._time_format), is_exact=True) if is_exact else body,
            # A holder must not wait for a place behind the transactions that wait for its locks.
            lane="poll" if self._may_hold else "lock",
            attempt_seconds=self._db.attempt_seconds + _LOCK_WAIT_SECONDS, **options,
        )

        waited_seconds = time.monotonic() - began
        self._ticket, self._was_granted = reply.body["lock"], reply.body["locked"]
        self._run_began += waited_seconds
        self._deadline += waited_seconds
        self._may_hold = self._may_hold or self._was_granted
        if self._has_left:  # The function has not awaited this read.
            self._leave()
        return reply.body

    async def before_update(self, path: str) -> None:
        """Takes the lock of a document that will be read and written, if it has recently conflicted."""
        if self._has_conflicted(path):
            self._want(path, "exclusive")
        if self._must_ask:
            await self.fetch_reads([])

    def learn(self, changed_reads: Callable[[], Iterable[Document] | None]) -> None:
        """Notes what a finished run changes. `changed_reads` returns None if it writes nothing."""
        if self._habit_key is None:
            return
        changed, seconds = changed_reads(), time.monotonic() - self._run_began
        self._habit = None if changed is None else _Habit(frozenset(map(_kind_of_read, changed)), seconds)
        _remember(self._db._habits, self._habit_key, self._habit)

    def unlock_preference(self) -> str | None:
        """Returns the preference by which a write releases the locks, if there are any."""
        may_hold, self._may_hold = self._may_hold, False
        return f"unlock={self._ticket}" if may_hold else None

    async def after_conflict(self, changed: str, reads: Mapping[str, Document]) -> bool:
        """Chooses the locks of the next run, or returns False if the time is up. `changed` is the key of the read that
        has conflicted."""
        now, path = time.monotonic(), reads[changed]["path"]
        if now >= self._deadline:
            return False
        self._run_seconds = now - self._run_began
        for each in (_kind_of_read(reads[changed]), path):
            _remember(self._db._conflicted_at, each, now)
        for key in [changed, *reads]:
            self._want_if_busy(key, reads[key])
        self._conflicts += 1
        if self._conflicts >= _CONFLICTS_FOR_COLLECTION:
            self._want(path, "exclusive")  # Queries with different filters meet at the lock of their collection.
        self._must_ask = True

        # Without locks, as for a token that only reads, nothing else would spread the retries.
        if self._conflicts > 1 and not self._was_granted:
            await self._db._runtime.sleep(_backoff_seconds(self._conflicts - 2))
        self._run_began = time.monotonic()
        return True

    def _leave(self) -> None:
        """Releases locks that no commit has released. They expire anyway, so this neither waits nor retries."""
        self._has_left = True
        if self.unlock_preference():
            self._db._runtime.spawn(self._release(), "coracle unlock")

    async def _release(self) -> None:
        with suppress(CoracleError):
            await self._db._request(
                "POST", f"/v1/reads?lock={self._ticket}", {"reads": []}, lane="urgent", retry_seconds=0,
                attempt_seconds=_LOCK_SECONDS,
            )

    def _has_conflicted(self, key: object) -> bool:
        """Takes a kind of read, or a path."""
        return time.monotonic() < self._db._conflicted_at.get(key, -math.inf) + _RECENT_SECONDS

    def _want_if_busy(self, key: str, read: Document) -> None:
        kind = _kind_of_read(read)
        if self._has_conflicted(kind):
            for name in _lock_names(key, read):
                self._want(name, "shared" if self._habit and kind not in self._habit.changed else "exclusive")

    def _want(self, name: str, mode: _LockMode) -> None:
        if self._modes.get(name) not in (mode, "exclusive") and len(self._modes) < _LOCKS_MAX:
            self._modes[name] = mode
            self._must_ask = True
