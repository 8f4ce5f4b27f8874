"""get_many(): any number of documents by their ids."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from .arguments import _name, _wrong
from .cluster import _Cluster
from .errors import Document
from .operators import is_in
from .queries import Page, _load, _matches, _Query

_IDS_PER_LIST = 1000  # so that the longest ids fit into one filter
_is_integer_id = re.compile("0|-?[1-9][0-9]{0,254}").fullmatch


async def _get_by_ids(
    db: _Cluster, collection: object, given: object, read: Callable[[_Query], Awaitable[Page[Any]]]
) -> list[Any]:
    """Returns the document of each id, or None in its place. `read` returns all matches of a query."""
    if not isinstance(given, Iterable) or isinstance(given, (str, bytes, Mapping, Awaitable)):
        raise _wrong("The list of get_many()", given, "a list of ids")
    ids = [_name(id, "An id") for id in given]
    values = list(dict.fromkeys(ids))
    found: Document = {}
    for start in range(0, len(values), _IDS_PER_LIST):
        filter = {"id": is_in(values[start:start + _IDS_PER_LIST])}
        page = await read(_matches(db, collection, filter, None, None, count=False))
        found.update({str(document["id"]): _load(collection, document) for document in page.documents})
    return [found.get(id) for id in ids]
