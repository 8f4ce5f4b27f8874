"""Lists that follow the changes of a collection."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

from .arguments import _query
from .cluster import _Cluster
from .errors import Document, Unavailable, _log
from .lists import _find_current_node
from .matches import _fetch_changes
from .queries import _Query
from .watch import _POLL_SECONDS, _Notice, _Watch


async def _live(db: _Cluster, query: _Query) -> AsyncIterator[list[Any]]:
    # The poll only tells when to look, so it needs no more than the conditions that every node takes.
    words = {name: query.parameters.get(name) for name in ("q", "search")}
    collection, filters = query.collection, _query(query.selection.conditions, **words)[1:]
    documents: dict[str, Any] = {}
    since = "0"
    notice: _Notice | None = _Notice()
    watch: _Watch | None = None
    try:
        while True:
            if notice and notice.end != since and not _is_earlier(notice.end, since):
                if notice.start and _is_earlier(since, notice.start):
                    since = notice.start
                seconds = db.attempt_seconds + (60 if since == "0" else 5)
                try:
                    if not notice.end:  # A node that is cut off reports no changes, and no error either.
                        await _find_current_node(db, collection)
                    news = await _fetch_changes(db, query, since, 0, attempt_seconds=seconds, lane="slow")
                except Unavailable as error:
                    _log.warning("%s", error)
                    await db._runtime.sleep(1)
                    notice = _Notice()
                    continue
                since = news["position"]
                if _apply_changes(news["changes"], documents):
                    yield [documents[id] for id in sorted(documents)]
            watch = watch or _Watch(db, collection, [filters] if filters else [])
            if notice and _is_earlier(since, notice.end):  # This node lags behind the one that has answered the poll.
                await db._runtime.sleep(0.05)
            else:
                notice = await watch.next(_POLL_SECONDS)
    finally:
        if watch:
            watch.close()


def _is_earlier(first: str | None, second: str | None) -> bool:
    """A position is CLUSTER-REVISION. Those of different clusters have no order."""
    cluster, _, revision = (first or "").partition("-")
    other_cluster, _, other_revision = (second or "").partition("-")
    return cluster == other_cluster and int(revision or 0) < int(other_revision or 0)


def _apply_changes(changes: list[Document], documents: dict[str, Any]) -> bool:
    """Returns whether the documents have changed."""
    has_changed = False
    for change in changes:
        if "document" in change:
            documents[change["id"]] = change["document"]
        elif "id" not in change:  # a reset, or a drop
            documents.clear()
        elif documents.pop(change["id"], None) is None:
            continue
        has_changed = True
    return has_changed
