"""Sends the requests that have a filter, in a form that fits their length."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, cast
from urllib.parse import unquote

from .arguments import _query, _segment
from .calls import _R
from .clock import _new_id
from .cluster import _MINIMAL, _Cluster
from .errors import CoracleError, Document, Unavailable, _is_final, _unavailable
from .fields_since import _FieldsSince
from .filters import _refuse_has
from .messages import Reply
from .queries import _ModelLoader, _Query
from .shapes import _page_reader
from .values import _Encoded, _stringify

_PAGE_MAX = 1000  # This holds for a GET.
_LONG_PAGE_MAX = 50_000
_URL_BYTES_MAX = 8192
_SHORT_URL_BYTES_MAX = 7000  # This leaves room for the cursor in Link.

_find_cursor = re.compile(r'[?&]after=([^&>]*)[^>]*>; rel="next"').search
_find_examined = re.compile(r"examined;desc=(\d+)").search


def _collection_path(name: object) -> str:
    return f"/v1/collections/{_segment(name)}"


def _is_of_one_document(read: Document) -> bool:
    return "/" in read["path"] and "join" not in read


def _shape_of_read(read: Document) -> object:
    conditions = [condition.partition("=")[0] for condition in read.get("where", ())]
    return read["path"].partition("/")[0], conditions, *read.get("filter", ()), *read


async def _send_reads(db: _Cluster, reads: Sequence[Document]) -> list[Document]:
    """Returns the results, which are all of one moment."""
    results: list[Document] = (await _fetch_reads(db, reads))["results"]
    return results


async def _fetch_reads(db: _Cluster, reads: Sequence[Document], is_exact: bool = False, **options: Any) -> Any:
    """Returns the `results`, and the `revision` that they show."""
    are_documents = all(map(_is_of_one_document, reads))
    shape = "" if are_documents else str([_shape_of_read(read) for read in reads])
    body = _Encoded(_stringify({"reads": reads}, db._time_format), is_exact=True) if is_exact else {"reads": reads}
    reply = await db._request(
        "POST", "/v1/reads", body, lane="read" if are_documents else "slow", shape=shape, **options
    )
    return reply.body


async def _fetch_page(db: _Cluster, query: _Query, fields_since: _FieldsSince) -> Document:
    """Returns a page in the form of a read's result. That of a GET also tells how many documents were `examined`,
    and may have _Instances as its documents.

    Only a read of /v1/reads can return a long page. If it is refused, a GET with the highest limit takes its place.
    A GET has a limit of at least 1, so a header tells the node that a count needs no document."""
    limit = query.parameters["limit"]
    preferences = ["documents=none"] if limit == 0 and not query.is_grouped else []
    has_instances = isinstance(query.load, _ModelLoader) and not query.parameters.get("with") and not db._parse_float
    read_body = _page_reader(cast(_ModelLoader, query.load).model) if has_instances else None

    async def get(url: str) -> Document:
        _, headers, documents = fields_since.note(
            await db._request("GET", url, headers=fields_since.headers(*preferences), read_body=read_body)
        )
        cursor = _find_cursor(headers.get("Link", ""))
        examined = _find_examined(headers.get("Server-Timing", ""))
        return {
            "documents": documents, "count": int(headers.get("X-Total-Count", 0)),
            "next": unquote(cursor[1]) if cursor else None, "examined": int(examined[1]) if examined else 0,
        }

    async def post() -> Document:
        body = await _fetch_reads(db, [query.as_read()], headers=fields_since.headers())
        fields_since.revision = fields_since.revision or body["revision"]
        page: Document = body["results"][0]
        return page

    is_long = not query.is_grouped and limit > _PAGE_MAX
    if is_long:
        try:
            return await post()
        except CoracleError as error:
            # The node lacks the memory, or a proxy passes only GET.
            if not 400 <= (error.status or 0) < 500:
                raise
    if is_long or limit == 0:
        query = query.with_parameters(limit=_PAGE_MAX if is_long else 1)
    url = query.url(_collection_path(query.collection))
    return await (post() if len(url) > _SHORT_URL_BYTES_MAX else get(url))


async def _send_change(query: _Query, patch: object, send: Callable[[str, object], Awaitable[_R]]) -> _R:
    """Sends a change by filter, or a claim. `send` takes the URL and the body. A delete has no patch."""
    path = _collection_path(query.collection)
    url = query.url(path)
    if len(url) <= _SHORT_URL_BYTES_MAX:
        return await send(url, patch)

    body: Document = {"filter": query.selection.whole}
    if patch is not None:
        body["patch"] = patch
    return await send(path + _query(**query.parameters, filter="body"), body)


async def _send_bulk_change(db: _Cluster, method: str, url: str, body: object, seconds: float) -> Reply:
    """A retry continues the change. The time for retries begins at the first failure, since the change may have run
    for minutes by then. It ends with the call's timeout."""
    headers, deadline = {**_MINIMAL, "Idempotency-Key": _new_id()}, time.monotonic() + seconds
    repeats = db.retry_seconds > 0
    try:
        return await db._request(
            method, url, body, headers=headers, retry="never", attempt_seconds=seconds, caller_repeats=repeats
        )
    except Unavailable as error:
        left = deadline - time.monotonic()
        if not (error.outcome_unknown and repeats and left > 0):
            raise
    try:
        return await db._request(
            method, url, body, headers=headers, attempt_seconds=left, retry_seconds=min(db.retry_seconds, left)
        )
    except CoracleError as error:
        if isinstance(error, Unavailable) and not error.outcome_unknown:
            raise _unavailable(f"{method} {url.partition('?')[0]}", error, outcome_unknown=True) from error
        error.outcome_unknown |= not _is_final(error)
        raise


def _changes_query(query: _Query) -> _Query:
    _refuse_has(query.selection.whole, "changes() and live() follow one collection, so they cannot use $has.")
    query = query.with_parameters(collection=query.collection)
    if len(query.with_parameters(since=0, wait_ms=0).url("/v1/changes")) > _URL_BYTES_MAX:
        raise TypeError("The filter of changes() or live() must fit into a URL of 8 KiB. Use a shorter, wider one.")
    return query


async def _fetch_changes(
    db: _Cluster, query: _Query, fields_since: _FieldsSince, since: str | None, wait_ms: int | None, **options: Any
) -> Any:
    query = query.with_parameters(since=since, wait_ms=wait_ms)
    options["headers"] = fields_since.headers()
    reply = await db._request("GET", query.url("/v1/changes"), **options)
    return fields_since.note(reply).body
