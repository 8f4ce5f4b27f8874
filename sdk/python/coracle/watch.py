"""Tells live lists, workers and waiting locks when to look again.

The long poll carries only ids. Each reader fetches what it needs by itself, so readers may have different filters, and
one reader's errors stay its own. Only a live list that has the poll to itself gets its documents from the poll.

The readers of an AsyncCoracle share one poll. A thread polls for itself, since another thread's poll could not be
interrupted to include it."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .arguments import _query
from .calls import _Blocking
from .cluster import _Cluster
from .errors import Document, _is_from_signal
from .fields_since import _FieldsSince
from .lists import _find_current_node
from .runtime import _running_loop

_POLL_SECONDS = 5
_NOTICE_IDS_MAX = 100
_POLL_COLLECTIONS_MAX = 48  # so that the longest names fit into a URL


class _Notice(NamedTuple):
    """Something may have changed up to the position `end`, but nothing did until `start`. Without `end`, the poll has
    failed. `ids` has the changed documents if they are known and few, each with False if it is gone or cannot match."""

    start: str | None = None
    end: str | None = None
    ids: dict[Any, bool] | None = None
    changes: list[Document] | None = None  # all changes from `start` to `end`, as the watch's _Wish has described them


class _Wish(NamedTuple):
    """The request by which a reader would fetch the changes after a notice."""

    since: str
    fields: str | None
    fields_since: _FieldsSince


def _is_earlier(first: str | None, second: str | None) -> bool:
    """A position is CLUSTER-REVISION. Those of different clusters have no order."""
    cluster, _, revision = (first or "").partition("-")
    other_cluster, _, other_revision = (second or "").partition("-")
    return cluster == other_cluster and int(revision or 0) < int(other_revision or 0)


class _Watch:
    """Follows one collection, or the document `id` in it, until it is closed. Its first notice says that it has begun.

    Make a watch only after a request for the collection has succeeded, since a bad one makes the shared poll fail."""

    def __init__(self, db: _Cluster, collection: str, filters: Sequence[str], id: str | None = None) -> None:
        self.collection, self.filters, self.id = collection, filters, id
        self.is_waiting = False
        self.wish: _Wish | None = None
        self._db, self._bell = db, db._runtime.new_event()
        self._notice: _Notice | None = None
        self._poll = _Poll(db) if isinstance(db, _Blocking) else _shared_poll(db, collection)
        self._poll.add(self)

    async def next(self, seconds: float, wish: _Wish | None = None) -> _Notice | None:
        """Returns the notice of all changes since the last call, or None if there is none in time."""
        self.wish = wish
        if self._notice is None and isinstance(self._db, _Blocking):
            await self._poll.ask(seconds)
        elif self._notice is None:
            self.is_waiting = True
            try:
                self._poll.start()
                await self._db._runtime.wait(self._bell, seconds)
            finally:
                self.is_waiting = False
        notice, self._notice = self._notice, None
        self._bell.clear()
        return notice

    def notify(self, notice: _Notice) -> None:
        earlier, ids = self._notice or notice, notice.ids
        ids = {**earlier.ids, **ids} if earlier.ids and ids else None
        changes = None if self._notice else notice.changes
        self._notice = _Notice(earlier.start, notice.end, ids if ids and len(ids) <= _NOTICE_IDS_MAX else None, changes)
        self.is_waiting = False
        self._bell.set()

    def is_alone(self) -> bool:
        """No other reader of the poll follows the collection."""
        return len(self._poll.watches[self.collection]) == 1

    def close(self) -> None:
        self._poll.remove(self)


class _Poll:
    def __init__(self, db: _Cluster) -> None:
        self._db, self.loop = db, _running_loop()
        self.watches: dict[str, set[_Watch]] = {}
        self._position: str | None = None
        self._was_quiet = False  # The node has kept quiet for a whole poll.
        self._asked: tuple[list[str], Sequence[str]] = [], ()  # The collections and filters of the latest request.
        self._cancel: Callable[[], object] | None = None  # It is set while the poll runs in the background.

    def add(self, watch: _Watch) -> None:
        self.watches.setdefault(watch.collection, set()).add(watch)
        if self._position:
            watch.notify(_Notice(end=self._position))
        collections, filters = self._asked
        if self._cancel and (watch.collection not in collections or (filters and filters != watch.filters)):
            self._stop()
            self.start()

    def remove(self, watch: _Watch) -> None:
        self.watches[watch.collection].remove(watch)
        if not self.watches[watch.collection]:
            del self.watches[watch.collection]
        if not self.watches:
            self._stop()

    def start(self) -> None:
        self._cancel = self._cancel or self._db._runtime.spawn(self._run(), "coracle poll")

    def _stop(self) -> None:
        if self._cancel:
            self._cancel()
        self._cancel = None

    def _all(self) -> list[_Watch]:
        return [watch for watches in self.watches.values() for watch in watches]

    async def _run(self) -> None:
        while any(watch.is_waiting for watch in self._all()):
            await self.ask(_POLL_SECONDS)
        self._cancel = None

    async def ask(self, seconds: float) -> None:
        watches, start, db = self._all(), self._position, self._db
        is_uniform = len(self.watches) == 1 and all(watch.filters == watches[0].filters for watch in watches)
        collections, filters = self._asked = list(self.watches), watches[0].filters if is_uniform else ()
        wait_ms = math.ceil(seconds * 1000) if start else 0
        fields: str | None = "id"
        fields_since = _FieldsSince(int(start.partition("-")[2]) if start and filters else 0)
        served = None  # This watch gets the changes themselves. It must not have seen any of them.
        if start and len(watches) == 1 and (wish := watches[0].wish) and not _is_earlier(start, wish.since):
            served, fields, fields_since = watches[0], wish.fields, wish.fields_since
        query = _query(filters, collection=",".join(collections), since=start, fields=fields, wait_ms=wait_ms)
        headers = fields_since.headers()
        once: dict[str, Any] = {"retry_seconds": 0, "caller_repeats": True}
        try:
            if self._was_quiet:  # A node that is cut off reports no changes, and no error either.
                await _find_current_node(db, collections[0], lane="poll", **once)
            # A short wait has a deadline behind it, so it is not patient with a node that hangs.
            patience = seconds + (db.attempt_seconds if seconds >= _POLL_SECONDS else 2)
            path = f"/v1/changes{query}"
            news = (await db._request("GET", path, headers=headers, attempt_seconds=patience, **once)).body
        except Exception as error:  # Each reader now looks for itself, and so learns whether the error concerns it.
            if isinstance(db, _Blocking) and _is_from_signal(error):
                raise
            await db._runtime.sleep(0.25)
            self._position, self._was_quiet = None, False
            for watch in self._all():
                watch.notify(_Notice())
            return
        self._position, self._was_quiet = news["position"], wait_ms >= _POLL_SECONDS * 1000 and not news["changes"]
        changed: dict[str | None, dict[str | None, bool]] = {}  # A reset has no collection, and a drop has no id.
        for change in news["changes"]:
            changed.setdefault(change.get("collection"), {})[change.get("id")] = "document" in change
        for watch in self._all():
            ids = changed.get(watch.collection)
            if not start or None in changed or (ids and None in ids):
                watch.notify(_Notice(start, self._position))
            elif ids and (watch.id is None or watch.id in ids):
                watch.notify(_Notice(start, self._position, ids, news["changes"] if watch is served else None))


def _shared_poll(db: _Cluster, collection: str) -> _Poll:
    db._polls = [poll for poll in db._polls if poll.watches]
    polls: list[_Poll] = [poll for poll in db._polls if poll.loop is _running_loop()]
    fitting = [poll for poll in polls if collection in poll.watches]
    fitting += [poll for poll in polls if len(poll.watches) < _POLL_COLLECTIONS_MAX]
    if not fitting:
        fitting.append(_Poll(db))
        db._polls.append(fitting[0])
    return fitting[0]
