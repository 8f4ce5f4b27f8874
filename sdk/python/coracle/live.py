"""Lists that follow the changes of a collection."""

from __future__ import annotations

import bisect
from collections.abc import AsyncIterator, Container, Mapping
from typing import Any, TypedDict

from .arguments import Fields, _positive, _query, _wrong
from .cluster import _Cluster
from .concerns import _find_no_match
from .errors import CoracleError, Document, _is_outage, _log
from .fields_since import _FieldsSince
from .lists import _find_current_node
from .matches import _fetch_changes
from .queries import Collation, Nulls, _order, _Query
from .watch import _POLL_SECONDS, _is_earlier, _Notice, _Watch, _Wish
from .windows import _read_window

_CHANGES_IN_PLACE_MAX = 500  # Each may shift a whole list. For more, one sort is cheaper.


class Window(TypedDict, total=False):
    """A live list with a window has only the first `limit` matches in this order."""

    sort: Fields
    collation: Collation
    nulls: Nulls
    limit: int


def _watch_matches(db: _Cluster, query: _Query) -> _Watch:
    words = {name: query.parameters.get(name) for name in ("q", "search")}
    filters = _query(query.selection.conditions, **words, filter=query.selection.rest)[1:]
    return _Watch(db, query.collection, [filters] if filters else [])


async def _pass_over(
    db: _Cluster, query: _Query, fields_since: _FieldsSince, watch: _Watch, notice: _Notice, held: Container[str]
) -> str | None:
    """A list stays as it is if it has none of the changed documents, and none of them matches. Returns a position at
    which that was found, or None if the list must look."""
    if not notice.end or not notice.ids or any(id in held for id in notice.ids):
        return None
    written = [id for id, may_match in notice.ids.items() if may_match]
    if not written:
        return notice.end
    if watch.is_alone() or not (query.selection.whole or query.parameters.get("q")):  # Asking would save no request.
        return None
    revision = await _find_no_match(db, query, fields_since, written)
    return None if revision is None else f"{notice.end.partition('-')[0]}-{revision}"


def _window_query(query: _Query, window: object) -> _Query:
    if not isinstance(window, Mapping) or set(window) - {"sort", "collation", "nulls", "limit"}:
        raise _wrong("window", window, 'a dict with no other keys than "sort", "collation", "nulls" and "limit"')
    fields, limit = query.parameters["fields"], window.get("limit")
    parameters = {"fields": fields and f"{fields},id", "with": "revision", "count": False}
    order = _order(window.get("sort"), window.get("collation"), window.get("nulls"))
    query = query.with_parameters(**parameters, **order)
    return query._replace(limit=None if limit is None else _positive("The limit of the window", limit))


async def _live_window(db: _Cluster, query: _Query) -> AsyncIterator[list[Any]]:
    """Only the node knows which document moves up when one leaves the window, so each change reads it again."""
    shown, fields_since = None, _FieldsSince()
    watch: _Watch | None = None
    try:
        while True:
            try:
                rows = await _read_window(db, query, fields_since)
            except CoracleError as error:
                if not _is_outage(error):
                    raise
                _log.warning("%s", error)
                await db._runtime.sleep(1)
                continue
            versions = [(row["document"]["id"], row["revision"]) for row in rows]
            if versions != shown:
                shown = versions
                yield [query.load(row["document"]) if query.load else row["document"] for row in rows]
            watch = watch or _watch_matches(db, query)
            held = {str(id) for id, _ in versions}
            notice = None
            while not notice or await _pass_over(db, query, fields_since, watch, notice, held):
                notice = await watch.next(_POLL_SECONDS)
    finally:
        if watch:
            watch.close()


class _LiveDocuments:
    """Keeps the documents in the order of their ids, so that one change needs no sort."""

    def __init__(self, query: _Query) -> None:
        self._load = query.load
        self.by_id: dict[str, Any] = {}
        self._ids: list[str] = []
        self._sorted: list[Any] | None = []  # It has the documents of those ids, or is None until the next sort.

    def apply(self, changes: list[Document]) -> bool:
        """Returns whether the documents have changed."""
        if len(changes) > _CHANGES_IN_PLACE_MAX:
            self._sorted = None
        has_changed = False
        for change in changes:
            if "document" in change:
                self._put(change["id"], self._load(change["document"]) if self._load else change["document"])
            elif "id" not in change:  # a reset, or a drop
                self.by_id, self._sorted = {}, None
            elif change["id"] in self.by_id:
                self._remove(change["id"])
            else:
                continue
            has_changed = True
        return has_changed

    def _put(self, id: str, document: object) -> None:
        if self._sorted is not None:
            at = bisect.bisect_left(self._ids, id)
            end = at + (id in self.by_id)
            self._ids[at:end], self._sorted[at:end] = [id], [document]
        self.by_id[id] = document

    def _remove(self, id: str) -> None:
        if self._sorted is not None:
            at = bisect.bisect_left(self._ids, id)
            del self._ids[at], self._sorted[at]
        del self.by_id[id]

    def in_order(self) -> list[Any]:
        """Returns a list that the caller may keep and change."""
        if self._sorted is None:
            self._ids = sorted(self.by_id)
            self._sorted = [self.by_id[id] for id in self._ids]
        return self._sorted.copy()


async def _news_after(db: _Cluster, query: _Query, fields_since: _FieldsSince, since: str, notice: _Notice) -> Any:
    if notice.changes is not None and notice.start == since:
        return {"changes": notice.changes, "position": notice.end}
    if not notice.end:  # A node that is cut off reports no changes, and no error either.
        await _find_current_node(db, query.collection)
    seconds = db.attempt_seconds + (60 if since == "0" else 5)
    return await _fetch_changes(db, query, fields_since, since, 0, attempt_seconds=seconds, lane="slow")


async def _live(db: _Cluster, query: _Query) -> AsyncIterator[list[Any]]:
    documents = _LiveDocuments(query)
    since, is_shown, fields_since = "0", True, _FieldsSince()
    earliest = ""  # A document that was passed over may match until this position, so no earlier state is shown.
    notice: _Notice | None = _Notice()
    watch: _Watch | None = None
    try:
        while True:
            if notice and notice.end != since and not _is_earlier(notice.end, since):
                if notice.start and _is_earlier(since, notice.start):
                    since = notice.start
                try:
                    news = await _news_after(db, query, fields_since, since, notice)
                except CoracleError as error:
                    if not _is_outage(error):
                        raise
                    _log.warning("%s", error)
                    await db._runtime.sleep(1)
                    notice = _Notice()
                    continue
                since = news["position"]
                if documents.apply(news["changes"]):
                    is_shown = False
                if not is_shown and not _is_earlier(since, earliest):
                    is_shown = True
                    yield documents.in_order()
            watch = watch or _watch_matches(db, query)
            if notice and _is_earlier(since, notice.end):  # This node lags behind the one that has answered the poll.
                await db._runtime.sleep(0.05)
            elif not is_shown:
                notice = _Notice(end=earliest)
                await db._runtime.sleep(0.05)
            elif notice := await watch.next(_POLL_SECONDS, _Wish(since, query.parameters["fields"], fields_since)):
                if position := await _pass_over(db, query, fields_since, watch, notice, documents.by_id):
                    if notice.end and _is_earlier(since, notice.end):
                        since = notice.end
                    earliest, notice = earliest if _is_earlier(position, earliest) else position, None
    finally:
        if watch:
            watch.close()
