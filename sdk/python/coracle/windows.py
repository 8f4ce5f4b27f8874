"""Reads the window of a live list as of one moment.

Most windows fit into one page. The pages of a longer one are of different moments, so the changes since before the
first page are applied to them. Writes never make this begin again. The node's order stays, and the client only finds
the place of each document that those changes have moved."""

from __future__ import annotations

import heapq
import json
import re
import unicodedata
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from functools import cmp_to_key
from typing import Any

from .cluster import _Cluster
from .errors import CoracleError, Document
from .fields_since import _FieldsSince
from .lists import _FIELDS_MAX, _find_current_node
from .matches import _LONG_PAGE_MAX, _fetch_changes, _fetch_page
from .names import _listed_paths, _Steps
from .patches import _is_position, _pointer
from .queries import _Query

_SPARE_ROWS = 16  # These are for documents that leave the window while it is read.
_find_sort_keys = re.compile(r'(-?)("(?:[^"\\]|\\.)*"|[^,]+)').findall

# An ISO time with a zone, as a node reads it in filter/iso_time.c.
_ZONED_BYTES_MAX = 100
_match_zoned_time = re.compile(
    r"(?P<year>\d{4})-(?P<month>\d\d)-(?P<day>\d\d)[Tt ](?P<hour>\d\d):(?P<minute>\d\d)"
    r"(:(?P<second>\d\d)(\.(?P<fraction>\d+))?)?"
    r"( UTC|([Zz]| ?(?P<sign>[-+])(?P<hours>[01]\d|2[0-3])(:?(?P<minutes>[0-5]\d))?)(\[.*\])?)",
    re.ASCII | re.DOTALL,
).fullmatch


async def _read_window(db: _Cluster, query: _Query, fields_since: _FieldsSince) -> list[Document]:
    """Returns rows with a `document` and its `revision`."""
    while True:
        size = min(query.limit or _LONG_PAGE_MAX, _LONG_PAGE_MAX)
        page = await _fetch_page(db, query.with_parameters(limit=size), fields_since)
        rows: list[Document] = page["documents"]
        if page["next"] is None or len(rows) == query.limit:
            return rows
        try:
            # The page above has checked the fields. A restarted node would refuse cursors with an old revision.
            return await _read_long_window(db, query, _FieldsSince())
        except CoracleError as error:
            # The last document of a page had very long sort values, and has changed.
            if "The list cannot continue" not in str(error):
                raise


async def _read_long_window(db: _Cluster, query: _Query, fields_since: _FieldsSince) -> list[Document]:
    given, limit = query.parameters, query.limit or 2**53
    sort = _find_sort_keys(given["sort"] or "")
    keys = [(steps, bool(minus)) for minus, name in sort for steps in _listed_paths(name)]
    order = _row_order(keys, given["collation"] == "caseless", given["nulls"] == "last")
    paths = list(_listed_paths(given["fields"]))
    roots = _root_fields([*paths, *(steps for steps, _ in keys)]) if paths else None
    words = {name: given.get(name) for name in ("q", "search")}
    feed = query._replace(parameters={"collection": query.collection, "fields": roots, **words})
    position = (await _fetch_changes(db, feed, fields_since, None, 0, lane="slow"))["position"]
    rows: list[Document] = []
    changed: dict[str, Document | None] = {}  # It has the latest state of each document that has changed.
    after, is_complete, missing = None, False, limit
    while True:
        enough = len(rows) + missing + _SPARE_ROWS
        while not is_complete and len(rows) < enough:
            size = min(enough - len(rows), _LONG_PAGE_MAX)
            page = await _fetch_page(db, query.with_parameters(fields=roots, limit=size, after=after), fields_since)
            rows += page["documents"]
            after, is_complete = page["next"], page["next"] is None
        is_behind = True  # The changes may come from a node that has not reached the moment of the last page.
        while is_behind:
            revision = await _find_current_node(db, query.collection, lane="slow")
            seconds = db.attempt_seconds + 60
            news = await _fetch_changes(db, feed, fields_since, position, 0, attempt_seconds=seconds, lane="slow")
            position = news["position"]
            is_behind = int(position.partition("-")[2]) < revision
            for change in news["changes"]:
                if "id" in change:
                    changed[change["id"]] = change if "document" in change else None
                else:  # After a reset or a drop, the changes have all matches.
                    rows, changed, is_complete = [], {}, True
        current = _merge_changed(rows, changed, order, is_complete)[:limit]
        missing = limit - len(current)
        if is_complete or missing == 0:
            return [{**row, "document": _project(row["document"], paths)} for row in current] if paths else current


def _merge_changed(
    rows: list[Document], changed: dict[str, Document | None], order: Callable[[Document], Any], is_complete: bool
) -> list[Document]:
    """Unless the rows are complete, the result ends where they end, since unread documents follow there."""
    unplaced, kept = dict(changed), []
    for row in rows:
        id = str(row["document"]["id"])
        if id not in changed:
            kept.append(row)
        elif (latest := unplaced.get(id)) and order(latest) == order(row):
            kept.append(latest)
            del unplaced[id]
    moved = [row for row in unplaced.values() if row and (is_complete or order(row) <= order(rows[-1]))]
    return list(heapq.merge(kept, sorted(moved, key=order), key=order))


# ---- Fields


def _root_fields(paths: Sequence[_Steps]) -> str | None:
    """Names whole top-level fields, since parts of an array would lose their positions."""
    roots = {name if name.isidentifier() else json.dumps(_pointer([name])) for name, *_ in paths}
    return ",".join(sorted(roots)) if len(roots) <= _FIELDS_MAX else None


def _named_parts(value: Any) -> Document:
    if isinstance(value, list):
        return {str(index): part for index, part in enumerate(value)}
    return value if isinstance(value, dict) else {}


def _project(value: Any, paths: Sequence[_Steps]) -> Any:
    """Keeps what a node returns for `fields`."""
    is_list, kept = isinstance(value, list), {}
    for name, part in _named_parts(value).items():
        rests = [path[1:] for path in paths if path[0] == name or (is_list and path[0] == "*")]
        if is_list:  # A name looks into each element.
            rests += [path for path in paths if path[0] != "*" and not _is_position(path[0])]
        if () in rests:
            kept[name] = part
        elif rests and isinstance(part, (list, dict)):
            kept[name] = _project(part, rests)
    return list(kept.values()) if is_list else kept


# ---- The order of a list


def _row_order(keys: Sequence[tuple[_Steps, bool]], is_caseless: bool, nulls_last: bool) -> Callable[[Document], Any]:
    """Takes the path of each field of `sort`, and whether it descends. Returns a key for sorted()."""
    def compare(first: Document, second: Document) -> int:
        for steps, descends in keys:
            a, b = (_sort_value(row["document"], steps, is_caseless, nulls_last) for row in (first, second))
            if a is None or b is None:
                if a is not b:
                    return 1 if a is None else -1
            elif a != b:
                return 1 if (a < b) == descends else -1
        first_id, second_id = str(first["document"]["id"]), str(second["document"]["id"])
        return (first_id > second_id) - (first_id < second_id)

    return cmp_to_key(compare)


def _sort_value(value: Any, steps: _Steps, is_caseless: bool, nulls_last: bool) -> tuple[int, Any] | None:
    """Returns the rank of a field's type, and what a node compares within that type. A missing field has neither."""
    for step in steps:
        if step not in (parts := _named_parts(value)):
            return None
        value = parts[step]
    if value is None and nulls_last:
        return None
    if value is None or isinstance(value, bool):
        return 0, (None, False, True).index(value)
    if not isinstance(value, str):
        return (3, 0) if isinstance(value, (list, dict)) else (1, value)

    # A time stands at its instant, unless it is an id. Two spellings of one instant compare as they are written.
    texts = [value] if steps == ("id",) else [_in_utc(value), value]
    if is_caseless:
        texts = [re.sub("[\u0300-\u036f]", "", unicodedata.normalize("NFD", text)).lower() for text in texts]
    return 2, [text.encode(errors="replace") for text in texts]


def _in_utc(text: str) -> str:
    """Returns a time with a zone in the form 2026-03-01T09:30:00.000000000Z, and any other text as it is."""
    found = _match_zoned_time(text)
    if not found or len(text.encode(errors="replace")) > _ZONED_BYTES_MAX:
        return text
    year, month, day, hour, minute, second, hours, minutes = (
        int(found[name] or 0) for name in ("year", "month", "day", "hour", "minute", "second", "hours", "minutes")
    )

    # datetime lacks the year 0, but the calendar repeats every 400 years.
    shift = year - year % 400 - 2000
    try:
        local = datetime(year - shift, month, day, hour, minute, second)
    except ValueError:
        return text
    utc = local - timedelta(hours=hours, minutes=minutes) * (-1 if found["sign"] == "-" else 1)
    if not 0 <= utc.year + shift <= 9999:
        return text
    nanoseconds = (found["fraction"] or "").ljust(9, "0")[:9]
    return f"{utc.year + shift:04}-{utc:%m-%dT%H:%M:%S}.{nanoseconds}Z"
