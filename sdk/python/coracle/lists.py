"""Reads that take several requests: the pages of a list, and the changes of a collection."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Sequence
from typing import Any, NamedTuple

from .arguments import _query, _segment
from .cluster import _Cluster
from .errors import Document


class Changes(NamedTuple):
    changes: list[Document]  # The events, as docs/changes.md describes them.
    position: str  # Pass it as `since` to continue behind them.


def _collection_path(name: object) -> str:
    return f"/v1/collections/{_segment(name)}"


async def _find_current_node(db: _Cluster, collection: str, **options: Any) -> None:
    """Only a node that is in contact with the leader can answer a read."""
    await db._request("GET", f"{_collection_path(collection)}?limit=1&count=false&fields=id", **options)


class _Pages:
    """Follows the links of a list until it has given `limit` documents."""

    def __init__(self, db: _Cluster, path: str, selection: Sequence[str], limit: int | None, **parameters: object):
        self._db, self._path, self._left = db, path, limit
        self._next = _query(selection, limit=1000 if limit is None else min(max(limit, 1), 1000), **parameters)
        self.total = 0  # The number of matches, as the first response that counts them gives it.

    async def fetch(self) -> list[Any]:
        reply = await self._db._request("GET", self._path + self._next)
        self.total = self.total or int(reply.headers.get("X-Total-Count", 0))
        link = re.search(r'(\?[^>]*)>; rel="next"', reply.headers.get("Link", ""))
        documents: list[Any] = reply.body[:self._left]
        self._next, self._left = link[1] if link else "", self._left and self._left - len(documents)
        return documents

    async def rest(self) -> AsyncIterator[Any]:
        while self._next and self._left != 0:
            for document in await self.fetch():
                yield document


async def _follow(
    db: _Cluster, collection: str, selection: Sequence[str], fields: str | None, since: str | None
) -> AsyncIterator[Changes]:
    """The first batch comes at once, even if it is empty, since its position tells where the changes begin."""
    is_first = is_quiet = True
    while True:
        if is_quiet:  # A node that is cut off reports no changes, and no error either.
            await _find_current_node(db, collection)
        query = _query(selection, collection=collection, since=since, fields=fields, wait_ms=0 if is_first else None)
        news = (await db._request("GET", f"/v1/changes{query}", attempt_seconds=db.attempt_seconds + 5)).body
        since, is_quiet = news["position"], not news["changes"]
        if is_first or not is_quiet:
            yield Changes(news["changes"], news["position"])
        is_first = False
