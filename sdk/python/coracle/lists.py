"""Reads that take several requests: the pages of a list, and the changes of a collection."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, NamedTuple

from .calls import _Several
from .cluster import _Cluster
from .errors import Document
from .fields_since import _FieldsSince
from .matches import _LONG_PAGE_MAX, _PAGE_MAX, _collection_path, _fetch_changes, _fetch_page
from .names import _listed_paths
from .queries import Page, _Query
from .shapes import _Instances

_COSTLY_FACTOR = 4  # A page is costly if the node examines so many documents for each that it returns.
_FIELDS_MAX = 64


class Changes(NamedTuple):
    changes: list[Document]  # The events, as docs/changes.md describes them.
    position: str  # Pass it as `since` to continue behind them.


async def _find_current_node(db: _Cluster, collection: str, **options: Any) -> int:
    """Only a node that is in contact with the leader can answer a read. Behind a balancer, each lane may have
    another node. Returns the revision that the node has reached."""
    reply = await db._request("GET", f"{_collection_path(collection)}?limit=1&count=false&fields=id", **options)
    return int(reply.headers.get("Coracle-Revision", 0))


class _Pages:
    """Follows the pages of documents or groups up to the query's limit. A node ends a page early if it is large."""

    def __init__(self, db: _Cluster, query: _Query, size: int = _PAGE_MAX) -> None:
        self._db, self._query, self._left, self._size = db, query, query.limit, size
        self._position: Document = {}
        self._fields_since = _FieldsSince()
        self.is_complete = False

    def next_query(self) -> _Query:
        limit = self._left if self._query.is_grouped or self._left == 0 else min(self._left or self._size, self._size)
        return self._query.with_parameters(limit=limit, **self._position)

    def take(self, result: Document) -> Page[Any]:
        """Takes the page out of a result of next_query(), and moves on."""
        are_loaded = type(result["documents"]) is _Instances
        query, cursor, documents = self._query, result["next"], result.pop("documents")[:self._left]
        self._left = self._left and self._left - len(documents)
        self._position = {"offset": cursor} if query.is_grouped else {"after": cursor, "offset": None, "count": False}
        self.is_complete = cursor is None or self._left == 0
        if (load := query.load) and not are_loaded:
            for at, row in enumerate(documents):  # Each row is freed at once, so the garbage collector runs less often.
                documents[at] = load(row)
        convert = self._db._parse_float or float  # An average is rounded anyway, so it is a float.
        for group in documents if query.parameters.get("avg") else ():
            group["avg"] = {field: None if mean is None else convert(str(mean)) for field, mean in group["avg"].items()}
        return Page(documents, result.get("count", 0))

    async def _next(self, fetch: Callable[[_Query], Awaitable[Document]] | None = None) -> Page[Any]:
        query = self.next_query()
        return self.take(await (fetch(query) if fetch else _fetch_page(self._db, query, self._fields_since)))

    async def all(self, fetch: Callable[[_Query], Awaitable[Document]] | None = None) -> Page[Any]:
        """`fetch` replaces the request for a page."""
        page = await self._next(fetch)
        while not self.is_complete:
            page.documents.extend((await self._next(fetch)).documents)
        return page

    async def each(self, is_blocking: bool) -> AsyncIterator[Any]:
        """`is_blocking` is about the collection, since the blocking client uses awaiting collections within."""
        while not self.is_complete and self._left != 0:
            documents = (await self._next()).documents
            for document in [_Several(documents)] if is_blocking else documents:
                yield document


class _DistinctPages(_Pages):
    """Gives each document once. In a sorted list, a write can move a document from one page into a later one."""

    def __init__(self, db: _Cluster, query: _Query) -> None:
        fields = query.parameters.get("fields") or "id"
        has_id = fields == "id" or ("id",) in _listed_paths(fields)
        can_have_id = has_id or fields.count(",") + 1 < _FIELDS_MAX
        order = query.parameters.get("sort") or ("score" if "match" in query.parameters else "id")
        self._is_sorted = order not in ("id", "-id")
        self._skips_repeats = can_have_id and self._is_sorted
        self._hides_id = self._skips_repeats and not has_id
        self._given_ids: set[str] = set()
        super().__init__(db, query.with_parameters(fields=f"id,{fields}") if self._hides_id else query)

    def take(self, result: Document) -> Page[Any]:
        if self._is_sorted:
            self._size = self._next_size(len(result["documents"]), result.get("examined"))
        if self._skips_repeats:
            self._remove_repeats(result["documents"])
        return super().take(result)

    def _next_size(self, returned: int, examined: int | None) -> int:
        """In an order without an index, each page costs the node a pass over all matches, so the pages become long. A
        limit far above what fits into a page would only make the node sort more."""
        if returned < _PAGE_MAX:
            return _PAGE_MAX
        # A search passes over the matches of other pages without examining them.
        if returned < self._size or examined is None or "match" in self._query.parameters:
            return min(2 * returned, _LONG_PAGE_MAX)
        return min(examined, _LONG_PAGE_MAX) if examined > _COSTLY_FACTOR * returned else _PAGE_MAX

    def _remove_repeats(self, rows: list[Any]) -> None:
        if type(rows) is _Instances:
            ids = [str(each.id) for each in rows]
        else:
            is_wrapped = self._query.expanded or self._query.parameters.get("with")
            documents = [row["document"] for row in rows] if is_wrapped else rows
            ids = [str(each.pop("id") if self._hides_id else each["id"]) for each in documents]
        if not self._given_ids.isdisjoint(ids):
            rows[:] = [row for row, id in zip(rows, ids) if id not in self._given_ids]
        self._given_ids.update(ids)


async def _follow(db: _Cluster, query: _Query, since: str | None) -> AsyncIterator[Changes]:
    """The first batch comes at once, even if it is empty, since its position tells where the changes begin."""
    is_first = is_quiet = True
    fields_since = _FieldsSince()
    while True:
        if is_quiet:  # A node that is cut off reports no changes, and no error either.
            await _find_current_node(db, query.collection, lane="poll")
        wait_ms = 0 if is_first else None
        news = await _fetch_changes(db, query, fields_since, since, wait_ms, attempt_seconds=db.attempt_seconds + 5)
        since, is_quiet = news["position"], not news["changes"]
        if is_first or not is_quiet:
            yield Changes(news["changes"], news["position"])
        is_first = False
