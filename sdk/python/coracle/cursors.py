"""paginate(): pages whose cursor may go to a browser, and come back changed.

A cursor is the list's order, a newline and the node's `after`, in base64url. Only `after` reaches the node, as one JSON
string, so a forged cursor can choose nothing but a position in the caller's own list."""

from __future__ import annotations

import base64
import re
from typing import Any

from .cluster import _Cluster
from .errors import CoracleError
from .lists import _Pages
from .matches import _send_reads
from .field_rules import _FieldRules
from .names import _listed_paths, _sort_paths, _Steps
from .queries import CursorPage, _Query
from .values import _stringify

_AFTER_BYTES_MAX = 4098  # This counts it as a JSON string. A node gives no longer one.
_is_cursor_text = re.compile(r"[-\w]{1,8192}", re.ASCII).fullmatch
_is_cursor_refusal = re.compile(r"parameter after\b|^The list cannot continue").search


def _invalid_cursor() -> CoracleError:
    detail = "The cursor is damaged, outdated, or belongs to another order. Begin again without a cursor."
    return CoracleError({"code": "invalid_cursor", "status": 400, "detail": detail})


def _encode_cursor(text: str) -> str:
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode_cursor(cursor: object, order: str) -> str:
    """Returns the node's `after`."""
    if not isinstance(cursor, str) or not _is_cursor_text(cursor) or len(cursor) % 4 == 1:
        raise _invalid_cursor()
    after = base64.urlsafe_b64decode(cursor + "=" * (-len(cursor) % 4)).decode(errors="replace")[len(order):]
    if len(_stringify(after).encode()) > _AFTER_BYTES_MAX or _encode_cursor(order + after) != cursor:
        raise _invalid_cursor()
    return after


def _leads_to(field: _Steps, path: _Steps) -> bool:
    return len(field) <= len(path) and all(step in (other, "*") for step, other in zip(field, path))


def _require_visible_sort(query: _Query, rules: _FieldRules) -> None:
    """A cursor holds the stored sort values of its page's last document, and its reader can decode them."""
    fields = [("id",), *_listed_paths(query.parameters["fields"])] if query.parameters.get("fields") else [()]
    for path in _sort_paths(query.parameters.get("sort")):
        name = ".".join(path)
        is_added = query.joining and query.joining.has(path[0])
        if not is_added and not any(_leads_to(field, path) for field in fields):
            raise TypeError(
                f'paginate() sorts by "{name}", which the option fields leaves out, but its cursor would show it. '
                "Add it to fields, or sort by another field."
            )
        if query.joining.shows_masked(path) if query.joining else rules.shows_masked(path):
            raise TypeError(f'paginate() sorts by the masked "{name}", but its cursor would show it. Use page().')


async def _paginate(db: _Cluster, query: _Query, rules: _FieldRules, cursor: object) -> CursorPage[Any]:
    _require_visible_sort(query, rules)
    names = "sort", "collation", "nulls", "match"
    sort, collation, nulls, match = (query.parameters.get(name) or "" for name in names)
    order = f"{sort};{collation};{match and 'match'}{nulls and ';nulls'}\n"
    after = None if cursor in (None, "") else _decode_cursor(cursor, order)
    pages = _Pages(db, query.with_parameters(after=after))
    try:
        [result] = await _send_reads(db, [pages.next_query().as_read()])
    except CoracleError as error:
        if after and error.status == 400 and _is_cursor_refusal(str(error)):
            raise _invalid_cursor() from error
        raise
    return CursorPage(pages.take(result).documents, result["next"] and _encode_cursor(order + result["next"]))
