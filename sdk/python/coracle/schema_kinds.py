"""Remembers which collections are tables or strict, since that decides how models and exact numbers are written.

This knowledge may be a minute old. A node also names the tables in each response to a transaction's read."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from .errors import CoracleError, Unavailable
from .microseconds import _HIDDEN_PATHS, _microsecond_paths, _TimePath

if TYPE_CHECKING:
    from .cluster import _Cluster

_SCHEMA_LIST_SECONDS = 60
_NEEDED_NAMES_MAX = 1000  # Further names cause no request of their own.
_SHARED_REQUEST_SECONDS = 1  # A transaction waits so long for another's request, and then sends its own.
_SHARED_REQUEST_POLL_SECONDS = 0.005
_HIDDEN_PATH_TRIES = 3
# After these refusals, no schema matters: there is none, or the node will refuse the call too.
_NOTHING_TO_READ = ("schema_not_found", "token_needed", "not_allowed", "host_not_allowed")


class _NoNodeAnswered(Exception):
    """A request with `may_be_hidden` has got a proxy's error, or no response."""


async def _read_unless_refused(db: _Cluster, *request: Any, may_be_hidden: bool = False) -> object:
    """Returns {} if there is nothing to read, and None after another refusal or a proxy's own response."""
    try:
        reply = await db._request(*request, lane="read", may_be_hidden=may_be_hidden)
    except Unavailable:
        raise
    except (CoracleError, json.JSONDecodeError, UnicodeDecodeError) as error:
        return {} if getattr(error, "code", None) in _NOTHING_TO_READ else None
    return reply.body if "Coracle-Revision" in reply.headers else None


async def _read_unless_hidden(db: _Cluster, collection: str, *request: Any) -> Any:
    """`request` is a method, a path and perhaps a body. Returns None if a proxy hides the path."""
    for _ in range(_HIDDEN_PATH_TRIES):
        try:
            return await _read_unless_refused(db, *request, may_be_hidden=True)
        except _NoNodeAnswered:
            # A lost node looks the same. The path counts as hidden only if it keeps failing while a read gets through.
            first_id = f"/v1/collections/{quote(collection, '')}?limit=1&count=false&fields=id"
            await _read_unless_refused(db, "GET", first_id)
    return None


async def _list_schemas(db: _Cluster, collection: str) -> list[dict[str, Any]] | None:
    """Returns None if a proxy hides the list, or if the node refuses it."""
    rows = await _read_unless_hidden(db, collection, "GET", "/v1/schemas")
    return rows if isinstance(rows, list) else None


class _SchemaKinds:
    """It has no mutex, since threads, event loops and forked processes may share it."""

    def __init__(self) -> None:
        self._kinds: dict[str, str] = {}
        self.with_schema: set[str] = set()
        self.serial: set[str] = set()  # The tables with serial ids.
        self.table_schemas: dict[str, object] = {}  # Those that patches have needed since the last list.
        self._needed: set[str] = set()  # The collections that transactions have asked for.
        self._microseconds: dict[str, tuple[set[_TimePath], float]] = {}  # Each answer has the time of its expiry.
        self._is_list_hidden = False
        self._asked: set[str] = set()  # The collections that ask_if_table() has read since the last list.
        self._expires_at = -math.inf
        self._loads_until = -math.inf

    def of(self, collection: str) -> str | None:
        """Returns "table", "strict" or None."""
        return self._kinds.get(collection)

    async def load(self, db: _Cluster, collections: set[str]) -> None:
        """Asks a node if one of the collections is new here, or if the last answer is old."""
        shared_until = self._loads_until
        while not self.knows(collections) and time.monotonic() < min(shared_until, self._loads_until):
            await db._runtime.sleep(_SHARED_REQUEST_POLL_SECONDS)
        if self.knows(collections):
            return
        self._loads_until = time.monotonic() + _SHARED_REQUEST_SECONDS
        try:
            await self._fetch(db, collections)
        finally:
            self._loads_until = -math.inf

    async def load_table_schema(self, db: _Cluster, collection: str) -> object:
        """Returns None if a proxy hides the schema."""
        path = f"/v1/collections/{quote(collection, '')}/schema/current"
        schema = await _read_unless_hidden(db, collection, "GET", path)
        self.table_schemas[collection] = schema = schema if isinstance(schema, dict) else None
        return schema

    def microseconds_of(self, collection: str) -> tuple[set[_TimePath], bool]:
        """Returns the fields that were last known to keep microseconds, and whether that answer is current."""
        paths, expires_at = self._microseconds.get(collection, (set(), -math.inf))
        return paths, time.monotonic() < expires_at

    async def load_microseconds(self, db: _Cluster, collection: str) -> set[_TimePath]:
        paths, is_current = self.microseconds_of(collection)
        if is_current:
            return paths
        schema = await self.load_table_schema(db, collection)
        if schema is None and await self.ask_if_table(db, collection):
            paths = _HIDDEN_PATHS
        elif paths := _microsecond_paths(schema):
            # Outside a table with formats, the keyword is a note.
            rows = [row for row in await _list_schemas(db, collection) or [] if row["collection"] == collection]
            if any(not row.get("table") or row.get("formats") is False for row in rows):
                paths = set()
        if len(self._microseconds) >= _NEEDED_NAMES_MAX:
            self._microseconds.clear()
        self._microseconds[collection] = paths, time.monotonic() + _SCHEMA_LIST_SECONDS
        return paths

    def forget_microseconds(self, collection: str) -> None:
        self._microseconds.pop(collection, None)

    def may_be_hidden_table(self, collection: str) -> bool:
        return self._is_list_hidden and collection not in self._asked and self.of(collection) is None

    async def ask_if_table(self, db: _Cluster, collection: str) -> bool:
        """Learns it from a read, unless a proxy hides that too. Returns whether it may be a table."""
        read = {"path": f"{quote(collection, '')}/0", "fields": "id"}
        reply = await _read_unless_hidden(db, collection, "POST", "/v1/reads", {"reads": [read]})
        tables = reply.get("tables", ()) if reply else ()
        self.note_tables(tables)
        self._asked.add(collection)
        return reply is None or collection in tables

    def expire(self) -> None:
        """Makes the next transaction ask again."""
        self._expires_at = -math.inf

    def note_tables(self, names: Iterable[str]) -> None:
        self._kinds.update(dict.fromkeys(names, "table"))

    def knows(self, collections: set[str]) -> bool:
        if not collections:
            return True
        has_asked = collections <= self._needed or len(self._needed) >= _NEEDED_NAMES_MAX
        return has_asked and time.monotonic() < self._expires_at

    async def _fetch(self, db: _Cluster, collections: set[str]) -> None:
        if (schemas := await _list_schemas(db, min(collections))) is not None:
            strict = [each for each in schemas if each.get("strict")]
            self._kinds = {each["collection"]: "table" if each.get("table") else "strict" for each in strict}
            self.with_schema = {each["collection"] for each in schemas}
            self.serial = {each["collection"] for each in schemas if each.get("serial")}
        self.table_schemas, self._asked, self._is_list_hidden = {}, set(), schemas is None
        if len(self._needed) < _NEEDED_NAMES_MAX:
            self._needed |= collections
        self._expires_at = time.monotonic() + _SCHEMA_LIST_SECONDS
