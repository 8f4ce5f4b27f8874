"""The Python client of Coracle, for Python 3.9 or later.

    db = Coracle(["db1:8001", "db2:8001", "db3:8001"])
    ticket = db["tickets"].add({"subject": "The printer is on fire"})

docs/sdk.md is the manual. Every request passes Coracle.request(), which retries it at other nodes. Locks and queues
follow docs/locks.md, so they work together with other clients. This file also works alone, saved as coracle.py.
"""

from __future__ import annotations

import http.client
import json
import logging
import math
import os
import random
import re
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from types import TracebackType
from typing import Any, Generic, Literal, NamedTuple, TypeVar, Union, cast, overload
from urllib.parse import quote, urlsplit

__version__ = "0.3.0"
__all__ = [
    "Collection", "Conflict", "Coracle", "CoracleError", "Job", "Lock", "Queue", "Reply", "Transaction", "Unavailable",
    "exclude", "include", "increment",
]

T = TypeVar("T", bound=Mapping[str, Any])
Document = dict[str, Any]
Id = Union[str, int]
Number = Union[int, float, Decimal]
Fields = Union[str, Sequence[str], None]
Filter = Mapping[str, Any]
Patch = Union[Mapping[str, Any], Sequence[Mapping[str, Any]]]
Expiry = Union[int, Literal["keep"], None]

_MINIMAL = {"Prefer": "return=minimal"}
_log = logging.getLogger("coracle")


# ---- Errors


class CoracleError(Exception):
    """`code` is a code of the API, or unavailable, unexpected_response, lock_held, lock_lost or job_lost."""

    def __init__(self, problem: Document) -> None:
        super().__init__(problem)
        self.problem = problem  # the whole response, with fields such as other_id
        self.code: str = problem["code"]
        self.status: int | None = problem.get("status")
        self.revision: int | None = None  # of problem["current"]
        self.outcome_unknown = False  # the write may have taken effect, or may still do so

    def __str__(self) -> str:
        return " ".join(problem["detail"] for problem in (self.problem, self.problem.get("problem")) if problem)


class Conflict(CoracleError):
    """The stored documents do not allow the write, or a lock or a job belongs to another client."""


class Unavailable(CoracleError):
    """No node has completed the request in time."""


# These codes say that a document is not the one that a conditional write has expected.
_MISMATCH = ("precondition_failed", "document_not_found", "patch_test_failed")


@contextmanager
def _ignoring(*codes: str) -> Iterator[None]:
    try:
        yield
    except CoracleError as error:
        if error.code not in codes:
            raise


# ---- Ids and time

_last_id = 0


def _new_id() -> str:
    """Returns a ULID that is greater than the one before."""
    global _last_id
    number = max(time.time_ns() // 1_000_000 << 80, _last_id) + int.from_bytes(os.urandom(8), "big") + 1
    _last_id = number
    return "".join("0123456789ABCDEFGHJKMNPQRSTVWXYZ"[number >> shift & 31] for shift in range(125, -1, -5))


def _stopwatch() -> Callable[[], float]:
    """Returns a function that tells the seconds since now. It uses two clocks, since the monotonic one may stand still
    while the machine sleeps, and the other one may be set back."""
    monotonic, wall = time.monotonic(), time.time()
    return lambda: max(time.monotonic() - monotonic, time.time() - wall)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _back_off(failures: int) -> None:
    """The pause is random, so that clients that have failed together do not retry together."""
    time.sleep(min(0.005 * (1 << min(failures, 10)), 0.25) * random.uniform(0.5, 1.5))


# ---- JSON that keeps all digits

_MARK = _new_id()  # json.dumps() sees a Decimal as a string that begins with this


def _parse_float(text: str) -> float | Decimal:
    number = float(text)
    return number if repr(number) == text or Decimal(repr(number)) == Decimal(text) else Decimal(text)


def _parse_int(text: str) -> int | Decimal:
    return int(text) if len(text) <= 1000 else Decimal(text)  # int() refuses very long numbers


def _encode_other(value: object) -> object:
    if isinstance(value, Decimal) and value.is_finite():
        return f"{_MARK}{value}"
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, _Change):
        raise TypeError(f"{value.operation['op']}() works only in a patch.")
    raise TypeError(f"JSON has no such value: {value!r}")


_parse = json.JSONDecoder(parse_float=_parse_float, parse_int=_parse_int).decode
_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_encode_other)


def _stringify(value: object) -> str:
    text = _encoder.encode(value)
    return re.sub(f'"{_MARK}([^"]+)"', r"\1", text) if _MARK in text else text


# ---- Paths, filters and patches


def _segment(name: object) -> str:
    """Rejects a name or an id that would give another path, which no node could notice."""
    if isinstance(name, bool) or not isinstance(name, (str, int)) or name in ("", ".", ".."):
        raise TypeError(f'{name!r} is no valid name or id. Use an integer, or a string other than "", "." and "..".')
    return quote(format(name), safe="")


def _query(filters: Sequence[str] = (), /, **parameters: object) -> str:
    """Leaves out None, and joins sequences with commas."""
    pairs = list(filters)
    for name, value in parameters.items():
        if value is not None:
            text = ",".join(value) if isinstance(value, (list, tuple)) else value
            pairs.append(f"{name}={quote(text if isinstance(text, str) else _stringify(text), safe='')}")
    return "?" + "&".join(pairs) if pairs else ""


def _encode_filter(conditions: object, suffix: str = "") -> list[str]:
    """Returns a filter's query parameters. No mistake may drop a condition, since that would widen a delete."""
    if not isinstance(conditions, Mapping):
        raise TypeError('A filter is a dict, such as {"status": "open"}.')
    encoded = []
    for field, condition in conditions.items():
        if field == "$or" and not suffix:
            alternatives = [_encode_filter(alternative, ":or") for alternative in condition]
            if any(len(alternative) != 1 for alternative in alternatives):
                raise TypeError("$or takes filters with one condition each.")
            encoded += [alternative[0] for alternative in alternatives] or ["id:exists=false"]
            continue
        operators = condition if isinstance(condition, Mapping) else {"eq": condition}
        if not operators:
            raise TypeError(f'The filter on "{field}" has no operator.')
        for operator, operand in operators.items():
            is_list = operator in ("in", "notIn", "containsAny") and isinstance(operand, (list, tuple, set, frozenset))
            texts = [_encode_operand(field, value) for value in (operand if is_list else [operand])]
            if texts:
                encoded.append(f"{quote(field, safe='')}:{quote(operator, safe='')}{suffix}={','.join(texts)}")
            else:  # A URL cannot hold an empty list. Every document has an id, so this matches all of them, or none.
                encoded.append(f"id:exists{suffix}={_stringify(operator == 'notIn')}")
    return encoded


def _encode_operand(field: str, value: object) -> str:
    """Strings keep their quotes, so that no text is read as a number or a list."""
    if value is not None and not isinstance(value, (str, int, float, Decimal, date)):
        raise TypeError(f'The filter on "{field}" is no string, number, boolean, date or None: {value!r}')
    return quote(_stringify(value), safe="")


def _selection(conditions: Filter | None, q: str | None, search: Fields) -> list[str]:
    """An empty search box finds everything."""
    words = [_query(q=q, search=search)[1:]] if q and q.strip() else []
    return _encode_filter({} if conditions is None else conditions) + words


@dataclass(frozen=True)
class _Change:
    """An operation of a JSON patch that does not know its path yet."""

    operation: Document


def increment(value: Number = 1, *, min: Number | None = None, max: Number | None = None, start: Number = 0) -> _Change:
    """Adds to a number atomically. A missing field counts as `start`. Passing `min` or `max` is a Conflict."""
    bounds = {name: bound for name, bound in (("min", min), ("max", max)) if bound is not None}
    return _Change({"op": "increment", "value": value, "from": start, **bounds})


def include(value: object) -> _Change:
    """Appends the value to an array, unless it is there."""
    return _Change({"op": "include", "value": value})


def exclude(value: object) -> _Change:
    """Removes the value from an array."""
    return _Change({"op": "exclude", "value": value})


def _has_change(value: object) -> bool:
    return isinstance(value, _Change) or (isinstance(value, Mapping) and any(map(_has_change, value.values())))


def _to_operations(value: object, path: str = "") -> Iterator[Document]:
    """Yields the JSON patch that has the effect of a merge patch."""
    if isinstance(value, _Change):
        yield {**value.operation, "path": path}
    elif isinstance(value, Mapping):
        for field, inner in value.items():
            yield from _to_operations(inner, f"{path}/{str(field).replace('~', '~0').replace('/', '~1')}")
    else:
        yield {"op": "add", "path": path, "value": value}
        if value is None:  # To remove a missing field is an error, so it was added first.
            yield {"op": "remove", "path": path}


def _encode_patch(changes: Patch) -> object:
    return list(_to_operations(changes)) if _has_change(changes) else changes


def _conditions(if_revision: int | None, if_missing: bool = False) -> dict[str, str]:
    headers = {} if if_revision is None else {"If-Match": f'"{if_revision}"'}
    return {**headers, "If-None-Match": "*"} if if_missing else headers


# ---- The cluster


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: Any  # the parsed JSON; the response to a repeated write may have none

    @property
    def revision(self) -> int:
        return int(self.headers.get("ETag", "0").strip('W/"'))  # a proxy that compresses puts W/ in front


class _Node:
    """An address, and the connections to it that no thread is using."""

    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        self.url = (url if "://" in url else f"http://{url}").rstrip("/")
        parts = urlsplit(self.url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
            raise ValueError(f'"{url}" is no address of a node. Write HOST:PORT, or a URL.')
        self._host, self._prefix = parts.netloc, parts.path
        self.tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self._idle: list[http.client.HTTPConnection] = []
        self._pid = os.getpid()

    def connect(self, seconds: float) -> http.client.HTTPConnection:
        if self._pid != os.getpid():  # after a fork, the connections are the parent's
            self.close()
            self._pid = os.getpid()
        try:
            connection = self._idle.pop()
        except IndexError:
            if self.tls:
                connection = http.client.HTTPSConnection(self._host, timeout=seconds, context=self.tls)
            else:
                connection = http.client.HTTPConnection(self._host, timeout=seconds)
            connection.connect()
        if connection.timeout != seconds:
            connection.timeout = seconds
            connection.sock.settimeout(seconds)
        return connection

    def exchange(
        self, connection: http.client.HTTPConnection, method: str, path: str, body: bytes | None, headers: Document
    ) -> Reply:
        """Returns a successful response, and raises any other."""
        try:
            # A node that rejects a large body may close the connection early. Its response says why.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, self._prefix + path, body, headers)
            response = connection.getresponse()
            text = response.read()
        except BaseException:
            connection.close()
            raise
        if not response.will_close:
            self._idle.append(connection)
        if response.status < 300:
            return Reply(response.status, response.headers, _parse(text.decode()) if text else None)
        problem = {"code": "unexpected_response", "detail": f"The response has the status {response.status}."}
        with suppress(ValueError, TypeError):  # a proxy's error page is no JSON
            problem.update(_parse(text.decode()))
        has_failed_test = problem["code"] in ("patch_test_failed", "increment_out_of_range")
        kind = Conflict if response.status in (409, 412) or has_failed_test else CoracleError
        error = kind({**problem, "status": response.status})
        if "current" in problem:
            error.revision = Reply(response.status, response.headers, None).revision
        if response.status == 307:
            error.problem["location"] = response.headers.get("Location", "")
        raise error

    def close(self) -> None:
        with suppress(IndexError):
            while True:
                self._idle.pop().close()


class Coracle:
    """A client of one cluster. Make one, and share it among threads.

    A node is HOST:PORT or a URL. `token` is CORACLE_TOKEN by default; a function is called before each attempt. A
    request waits `attempt_seconds` for one node, and begins no further attempt after `retry_seconds`."""

    def __init__(
        self, nodes: str | Sequence[str], *, token: str | Callable[[], str | None] | None = None,
        retry_seconds: float = 30, attempt_seconds: float = 8, tls: ssl.SSLContext | None = None,
    ) -> None:
        self._nodes = [_Node(url.strip(), tls) for url in (nodes.split(",") if isinstance(nodes, str) else nodes)]
        if not self._nodes:
            raise ValueError('Name at least one node, such as "127.0.0.1:8001".')
        self._known = {node.url: node for node in self._nodes}  # also the leaders that redirects have named
        self._node = self._nodes[0]  # requests go here until it fails
        self._turn = 0
        self._moving = threading.Lock()
        self.token = os.environ.get("CORACLE_TOKEN") if token is None else token
        self.retry_seconds = retry_seconds
        self.attempt_seconds = attempt_seconds

    def __enter__(self) -> Coracle:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        for node in list(self._known.values()):
            node.close()

    def __getitem__(self, name: str) -> Collection[Document]:
        return Collection(self, name)

    @overload
    def collection(self, name: str) -> Collection[Document]: ...

    @overload
    def collection(self, name: str, shape: type[T]) -> Collection[T]: ...

    def collection(self, name: str, shape: object = None) -> Collection[Any]:
        """Like db[name]. With a TypedDict as `shape`, a type checker knows the documents' fields."""
        return Collection(self, name)

    def queue(self, name: str, *, tries: int = 5, seconds: int = 30) -> Queue:
        """A job is tried `tries` times. A worker counts as dead when it was silent for `seconds`."""
        return Queue(self, name, tries, seconds)

    @contextmanager
    def transaction(self) -> Iterator[Transaction]:
        """Sends the collected writes at the end of the block, all or none. An exception in the block sends none."""
        tx = Transaction(self)
        yield tx
        tx._commit()

    @contextmanager
    def lock(
        self, name: str, *, seconds: int = 30, wait_seconds: float = math.inf,
        on_lost: Callable[[], object] | None = None,
    ) -> Iterator[Lock]:
        """Waits for the lock, renews it during the block, and releases it. Raises lock_held after `wait_seconds`, and
        lock_lost at the end of the block if it was lost. `on_lost` is called in another thread when it is lost."""
        lock = _wait_for_lock(self, name, seconds, wait_seconds, on_lost)
        try:
            yield lock
            lock.check()
        finally:
            lock._release()

    def request(
        self, method: str, path: str, body: object = None, *, headers: Mapping[str, str] | None = None,
        retry: Literal["key", "plain", "never"] = "key", retry_seconds: float | None = None,
        attempt_seconds: float | None = None,
    ) -> Reply:
        """Sends any request of the HTTP API, and raises unless it succeeds. `retry` says how to repeat a write that
        may have taken effect: with an idempotency key, without one, or never."""
        is_write = method not in ("GET", "HEAD")
        data = None if body is None else _stringify(body).encode()
        sent = {} if data is None else {"Content-Type": "application/json"}
        if is_write and retry == "key":
            sent["Idempotency-Key"] = os.urandom(16).hex()
        sent.update(headers or {})

        deadline = time.monotonic() + (self.retry_seconds if retry_seconds is None else retry_seconds)
        failures, outcome_unknown = 0, False
        while True:
            self._authorize(sent)
            node, connection = self._node, None
            try:
                connection = node.connect(attempt_seconds or self.attempt_seconds)
                return node.exchange(connection, method, path, data, sent)
            except (OSError, http.client.HTTPException) as error:
                outcome_unknown |= is_write and connection is not None
                self._leave(node)
                cause: Exception = error
            except CoracleError as error:
                is_unknown = error.status in (500, 502, 504) or error.code == "idempotency_key_in_flight"
                outcome_unknown |= is_write and is_unknown
                if error.status in (408, 500, 502, 503, 504) or error.code == "not_leader":
                    self._leave(node, error.problem.get("location", ""))
                elif error.code not in ("idempotency_key_in_flight", "write_conflict"):
                    # These statuses are final. After any other, an earlier attempt may still take effect.
                    error.outcome_unknown = outcome_unknown and error.status not in (409, 412)
                    raise
                cause = error
            is_first_redirect = failures == 0 and isinstance(cause, CoracleError) and cause.status == 307
            if not is_first_redirect and (time.monotonic() >= deadline or (outcome_unknown and retry == "never")):
                raise _unavailable(f"{method} {node.url}{path.partition('?')[0]}", cause, outcome_unknown) from cause
            if failures:
                _back_off(failures)
            failures += 1

    def _authorize(self, headers: dict[str, str]) -> None:
        token = ((self.token() if callable(self.token) else self.token) or "").strip()
        if token:
            if not (token.isascii() and token.isprintable()):  # the error of http.client would quote the token
                raise ValueError("The token has a character that no token has.")
            headers["Authorization"] = f"Bearer {token}"

    def _leave(self, node: _Node, location: str = "") -> None:
        """Moves on to the leader at `location`, or to the next node. Of several threads that fail at one node, only
        the first moves on."""
        leader = re.match("https://[^/]+" if node.tls else "https?://[^/]+", location)
        node.close()  # its other connections are likely to be dead too
        with self._moving:
            if leader:
                self._node = self._known.get(leader[0]) or self._known.setdefault(leader[0], _Node(leader[0], node.tls))
            for _ in self._nodes:
                if self._node is node:
                    self._turn += 1
                    self._node = self._nodes[self._turn % len(self._nodes)]


def _unavailable(request: str, cause: Exception, outcome_unknown: bool) -> Unavailable:
    detail = f"{request} failed{', but may have taken effect' if outcome_unknown else ''}: {cause}"
    code = "outcome_unknown" if outcome_unknown else "unavailable"
    error = Unavailable({**getattr(cause, "problem", {}), "code": code, "detail": detail})
    error.outcome_unknown = outcome_unknown
    return error


# ---- Collections


class Collection(Generic[T]):
    def __init__(self, db: Coracle, name: str) -> None:
        self._db = db
        self._path = f"/v1/collections/{_segment(name)}"
        self.name = name

    def get(self, id: Id) -> T | None:
        reply = self._get(id)
        return None if reply is None else cast(T, reply.body)

    def read(self, id: Id) -> tuple[T, int] | None:
        """Returns the document and its revision, for `if_revision`."""
        reply = self._get(id)
        return None if reply is None else (reply.body, reply.revision)

    def _get(self, id: Id) -> Reply | None:
        try:
            return self._db.request("GET", f"{self._path}/{_segment(id)}")
        except CoracleError as error:
            if error.code != "document_not_found":
                raise
            return None

    def add(self, document: T, *, expires_in: int | None = None) -> T:
        """Stores a new document, and returns it. The cluster makes an id if it has none."""
        reply = self._db.request("POST", self._path + _query(expires_in=expires_in), document)
        # A replayed response has no body.
        return cast(T, reply.body or {"id": reply.headers.get("Location", "").rpartition("/")[2], **document})

    def put(
        self, id: Id, document: T, *, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None, if_missing: bool = False,
    ) -> T:
        """Creates or replaces the document. Without `expires_in`, it becomes permanent."""
        path = f"{self._path}/{_segment(id)}{_query(expires_in=expires_in, renew=renew)}"
        reply = self._db.request("PUT", path, document, headers=_conditions(if_revision, if_missing))
        return cast(T, reply.body or {"id": str(id), **document})

    def patch(
        self, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None, renew: bool | None = None,
        if_revision: int | None = None,
    ) -> T | None:
        """Sets fields; None removes one. Returns the patched document, or None if the response was lost and that
        version is gone already."""
        path = f"{self._path}/{_segment(id)}{_query(create=create or None, expires_in=expires_in, renew=renew)}"
        reply = self._db.request("PATCH", path, _encode_patch(changes), headers=_conditions(if_revision))
        if reply.body:
            return cast(T, reply.body)
        # The response is a replay. A later version would be wrong here, such as another client's number of a counter.
        with suppress(CoracleError):
            if (current := self.read(id)) and current[1] == reply.revision:
                return current[0]
        return None

    def update(self, id: Id, change: Callable[[T], T]) -> T:
        """Replaces the document by the result of `change`, which runs again if another write came in between."""
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        while True:
            reply = self._db.request("GET", f"{self._path}/{_segment(id)}")
            document = change(reply.body)
            if document is None:
                raise TypeError("The function of update() must return the new document.")
            try:
                return self.put(id, document, if_revision=reply.revision, expires_in="keep")
            except Conflict as error:
                if error.code != "precondition_failed" or time.monotonic() >= deadline:
                    raise
            _back_off(failures)
            failures += 1

    def delete(self, id: Id, *, if_revision: int | None = None) -> bool:
        """Returns whether the document existed."""
        with _ignoring("document_not_found"):
            self._db.request("DELETE", f"{self._path}/{_segment(id)}", headers=_conditions(if_revision))
            return True
        return False

    def count(self, filter: Filter | None = None, *, q: str | None = None, search: Fields = None) -> int:
        reply = self._db.request("GET", self._path + _query(_selection(filter, q, search), limit=1, fields="id"))
        return int(reply.headers["X-Total-Count"])

    def groups(
        self, filter: Filter | None = None, *, by: Fields = None, sum: Fields = None, min: Fields = None,
        max: Fields = None, avg: Fields = None, sort: Fields = None, limit: int | None = None, q: str | None = None,
        search: Fields = None,
    ) -> list[Document]:
        if not (by or sum or min or max or avg):
            raise TypeError("groups() needs by, sum, min, max or avg.")
        selection = _selection(filter, q, search)
        query = _query(selection, group=by, sum=sum, min=min, max=max, avg=avg, sort=sort, limit=limit)
        groups: list[Document] = self._db.request("GET", self._path + query).body
        for group in groups if avg else ():  # An average is rounded anyway, so it is a float.
            group["avg"] = {field: None if value is None else float(value) for field, value in group["avg"].items()}
        return groups

    def live(
        self, filter: Filter | None = None, *, fields: Fields = None, q: str | None = None, search: Fields = None
    ) -> Iterator[list[T]]:
        """Yields all matching documents in the order of their ids, now and after each change. Outages are logged."""
        selection = _selection(filter, q, search)
        documents: dict[str, T] = {}
        since, is_quiet = "0", True
        while True:
            try:
                if is_quiet:  # A node that is cut off reports no changes, and no error either.
                    self._find_current_node()
                path = "/v1/changes" + _query(selection, collection=self.name, since=since, fields=fields)
                news = self._db.request("GET", path, attempt_seconds=self._db.attempt_seconds + 5).body
            except Unavailable as error:
                _log.warning("%s", error)
                time.sleep(1)
                continue
            since, is_quiet, has_changed = news["position"], not news["changes"], False
            for change in news["changes"]:
                if "document" in change:
                    documents[change["id"]] = change["document"]
                elif "id" not in change:  # a reset, or a drop
                    documents.clear()
                elif documents.pop(change["id"], None) is None:
                    continue
                has_changed = True
            if has_changed:
                yield [documents[id] for id in sorted(documents)]

    def patch_all(
        self, filter: Filter, changes: Patch, *, sort: Fields = None, limit: int | Literal["all"] = "all",
        timeout_seconds: float = 300,
    ) -> int:
        """Returns the number of changed documents. This is no transaction. Unlike other writes, it is not repeated if
        a node fails meanwhile: it raises outcome_unknown."""
        return self._change_all("PATCH", filter, _encode_patch(changes), sort, limit, timeout_seconds)

    def delete_all(
        self, filter: Filter, *, sort: Fields = None, limit: int | Literal["all"] = "all", timeout_seconds: float = 300
    ) -> int:
        """Like patch_all(). An empty filter is an error."""
        return self._change_all("DELETE", filter, None, sort, limit, timeout_seconds)

    def _change_all(self, method: str, filter: Filter, body: object, sort: Fields, limit: Id, seconds: float) -> int:
        """A change by filter takes no idempotency key, so it is not repeated once it may have begun."""
        # The limit is always sent, since a DELETE without any parameter would drop the collection.
        path = self._path + _query(_encode_filter(filter), sort=sort, limit=str(limit))
        self._find_current_node()
        reply = self._db.request(method, path, body, headers=_MINIMAL, retry="never", attempt_seconds=seconds)
        return int(reply.body["changed"])

    def _find_current_node(self) -> None:
        """Only a node that is in contact with the leader can answer a read."""
        self._db.request("GET", f"{self._path}?limit=1&count=false&fields=id")

    def drop(self) -> None:
        self._db.request("DELETE", self._path)

    def index(self, fields: str | Sequence[str], *, unique: bool | Literal["caseless"] = False) -> None:
        """Declares an index, unless it exists. "*" is the index of words."""
        name = _segment(fields if isinstance(fields, str) else ",".join(fields))
        self._db.request("PUT", f"{self._path}/indexes/{name}{_query(unique=unique or None)}", retry="plain")

    def _paginate(self, selection: Sequence[str], limit: int | None, **parameters: object) -> Iterator[Any]:
        query = _query(selection, limit=min(limit or 1000, 1000), count=False, **parameters)
        while limit != 0:
            reply = self._db.request("GET", self._path + query)
            yield from reply.body[:limit]
            link = re.search(r'(\?[^>]*)>; rel="next"', reply.headers.get("Link", ""))
            if not link:
                return
            query, limit = link[1], limit and max(limit - len(reply.body), 0)

    # This method comes last, since its name hides the built-in list from the annotations that follow it.
    def list(
        self, filter: Filter | None = None, *, sort: Fields = None, limit: int | None = None, offset: int | None = None,
        fields: Fields = None, q: str | None = None, search: Fields = None,
    ) -> Iterator[T]:
        """Yields all matching documents. Pages are fetched as they are needed."""
        if limit is not None and limit < 0:
            raise ValueError(f"The limit is {limit}; it must not be negative.")
        return self._paginate(_selection(filter, q, search), limit, sort=sort, offset=offset, fields=fields)


class _Watch:
    """Tells a client that waits when to look again. It hides errors, since the client looks for itself afterwards."""

    def __init__(self, db: Coracle, collection: str, conditions: Filter) -> None:
        self._db, self._collection, self._filters = db, collection, _encode_filter(conditions)
        self._since: str | None = None

    def wait(self, seconds: float = 1) -> None:
        """Waits until a matching document may have changed, for at most a second. The first call returns at once."""
        wait_ms = math.ceil(min(seconds, 1) * 1000)
        query = _query(self._filters, collection=self._collection, since=self._since, fields="id", wait_ms=wait_ms)
        try:
            reply = self._db.request("GET", f"/v1/changes{query}", retry_seconds=0, attempt_seconds=3)
            self._since = reply.body["position"]
        except CoracleError:
            time.sleep(0.25)


# ---- Transactions


class Transaction:
    """Collects writes. Its methods take the options of those of a Collection."""

    def __init__(self, db: Coracle) -> None:
        self._db = db
        self._operations: list[Document] = []
        self._errors: dict[int, Callable[[], Conflict]] = {}  # what to raise if the operation at an index fails
        self._jobs: list[Job] = []
        self._is_sent = False

    def add(self, collection: str, document: Mapping[str, Any], *, expires_in: int | None = None) -> Id:
        """Returns the document's id."""
        id: Id = document["id"] if "id" in document else _new_id()  # a replayed response would not tell the id
        self._append("post", [collection], body={"id": id, **document}, expires_in=expires_in)
        return id

    def put(
        self, collection: str, id: Id, document: Mapping[str, Any], *, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int | None = None, if_missing: bool = False,
    ) -> None:
        options = {"expires_in": expires_in, "renew": renew, "if_none_match": "*" if if_missing else None}
        self._append("put", [collection, id], if_revision, body=document, **options)

    def patch(
        self, collection: str, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int | None = None,
    ) -> None:
        options = {"expires_in": expires_in, "renew": renew, "create": create or None}
        self._append("patch", [collection, id], if_revision, body=_encode_patch(changes), **options)

    def delete(self, collection: str, id: Id, *, if_revision: int | None = None) -> None:
        self._append("delete", [collection, id], if_revision)

    def push(self, queue: str, data: object, *, id: str | None = None, delay_seconds: float = 0) -> str:
        """Adds a job to the queue, and returns its id."""
        return str(self.add(queue, _new_job(data, id, delay_seconds)))

    def holding(self, lock: Lock) -> None:
        """The transaction fails with lock_lost unless the lock is still held."""
        lock.check()
        self._errors[len(self._operations)] = lock._lose
        self.patch(lock._collection, lock.name, lock._test)

    def finish(self, job: Job) -> None:
        """Finishes the job with this transaction, which fails with job_lost if the job is no longer this worker's."""
        detail = f'The job "{job.id}" was put back or changed, so this worker cannot finish it.'
        self._errors[len(self._operations)] = lambda: Conflict({"code": "job_lost", "detail": detail})
        self._jobs.append(job)
        self.delete(job._queue.jobs.name, job.id, if_revision=job._revision)

    def _append(self, method: str, path: Sequence[Id], if_revision: int | None = None, /, **fields: object) -> None:
        if self._is_sent:
            raise RuntimeError("The transaction was sent already. Use it only inside its with block.")
        fields.update(method=method, path="/".join(map(_segment, path)))
        fields["if_match"] = _conditions(if_revision).get("If-Match")
        # This makes a copy, since the caller may reuse the document.
        self._operations.append(_parse(_stringify({name: v for name, v in fields.items() if v is not None})))

    def _commit(self) -> None:
        self._is_sent = True
        if not self._operations:
            return
        try:
            self._db.request("POST", "/v1/transactions", {"operations": self._operations}, headers=_MINIMAL)
        except Conflict as error:
            explain = self._errors.get(error.problem.get("operation", -1))
            if explain and error.problem["problem"]["code"] in _MISMATCH:
                raise explain() from error
            raise
        for job in self._jobs:
            job._is_settled = True


# ---- Locks

# These are parts of a lock's time to live.
_RENEW_AFTER, _ATTEMPT_FOR, _LOST_AFTER = 1 / 4, 1 / 5, 4 / 5


class Lock:
    """`token` is the fencing token, which is greater than those of all earlier holders. The event `lost` is set when
    the lock is lost, which leaves a fifth of its seconds to stop, and when it is released."""

    def __init__(
        self, db: Coracle, collection: str, name: str, seconds: int, on_lost: Callable[[], object] | None = None
    ) -> None:
        self.name, self.token, self.lost = name, 0, threading.Event()
        self._db, self._collection, self._seconds, self._on_lost = db, collection, seconds, on_lost
        self._path = f"/v1/collections/{_segment(collection)}/{_segment(name)}"
        self._holder = _new_id()
        self._test = [{"op": "test", "path": "/holder", "value": self._holder}]
        self._revision = 0
        self._age = _stopwatch()  # since the take, or the last successful renewal, was sent
        self._renewal_error: Exception | None = None

    @property
    def held(self) -> bool:
        """This reads the clock, since the threads of a busy program run late."""
        if self._age() >= self._seconds * _LOST_AFTER:
            self.lost.set()
        return not self.lost.is_set()

    def check(self) -> None:
        """Raises lock_lost unless the lock is held."""
        if not self.held:
            raise self._lose() from self._renewal_error

    def _lose(self) -> Conflict:
        self.lost.set()
        detail = f'The lock "{self.name}" is no longer held. Another client may have it now.'
        return Conflict({"code": "lock_lost", "detail": detail})

    def _take(self) -> bool:
        """Returns False if somebody else has the lock."""
        with _ignoring(*_MISMATCH):
            headers = {"If-None-Match": "*", "Idempotency-Key": self._holder}
            self.token = self._revision = self._send("PUT", {"holder": self._holder}, headers).revision
            while self._age() >= self._seconds * _RENEW_AFTER:
                self._renew(None)
            # The time has a thread of its own, since no timeout limits all that a renewal may wait for.
            for run in (self._keep, self._watch_time):
                threading.Thread(target=run, name=f"coracle lock {self.name}", daemon=True).start()
            return True
        return False

    def _wait_for_age(self, part: float) -> bool:
        """Returns whether the lock is held. Wakes up once a second, to notice that the machine has slept."""
        while self.held and (left := self._seconds * part - self._age()) > 0:
            self.lost.wait(min(left, 1))
        return self.held

    def _watch_time(self) -> None:
        while self._wait_for_age(_LOST_AFTER):
            pass  # a renewal has succeeded at the last moment
        if on_lost := self._on_lost:
            on_lost()

    def _keep(self) -> None:
        """Each attempt is a request of its own, so that the new time counts from the attempt that has succeeded."""
        while self._wait_for_age(_RENEW_AFTER):
            try:
                self._renew(0)
            except Exception as error:  # also one of the function that gives the token
                self._renewal_error = error
                if isinstance(error, CoracleError) and error.code in _MISMATCH:
                    self.lost.set()
                self.lost.wait(min(self._seconds / 50, 0.25))

    def _renew(self, retry_seconds: float | None) -> None:
        age = _stopwatch()
        self._revision = self._send("PATCH", self._test, {}, retry_seconds).revision
        self._age = age

    def _release(self) -> None:
        """A failure does no harm, since the lock expires."""
        retry_seconds = 0.0
        if self.held:
            retry_seconds, self._on_lost = min(self._seconds / 2, self._db.retry_seconds), None
        self.lost.set()
        revision: int | None = self._revision
        while revision:  # Renewals and transactions change the revision, and their responses may be lost.
            try:
                self._send("DELETE", None, _conditions(revision), retry_seconds)
                return
            except CoracleError as error:
                revision = error.revision if error.problem.get("current", {}).get("holder") == self._holder else None

    def _send(self, method: str, body: object, headers: dict[str, str], retry_seconds: float | None = None) -> Reply:
        return self._db.request(
            method, self._path + _query(expires_in=self._seconds if body else None), body, headers=headers,
            retry="plain", retry_seconds=retry_seconds,
            attempt_seconds=min(max(self._seconds, 1) * _ATTEMPT_FOR, self._db.attempt_seconds),
        )


def _wait_for_lock(
    db: Coracle, name: str, seconds: int, wait_seconds: float, on_lost: Callable[[], object] | None
) -> Lock:
    deadline, is_first = time.monotonic() + wait_seconds, True
    watch = _Watch(db, "locks", {"id": name})
    while True:
        try:
            # A take that fails is still a write, so a client that waits reads first.
            if is_first or db["locks"].get(name) is None:
                lock = Lock(db, "locks", name, seconds, on_lost)
                if lock._take():
                    return lock
        except Unavailable:
            if time.monotonic() >= deadline:
                raise
        if (left := deadline - time.monotonic()) <= 0:
            raise Conflict({"code": "lock_held", "detail": f'Another client holds the lock "{name}".'})
        is_first = False
        watch.wait(left)


# ---- Queues


def _new_job(data: object, id: str | None, delay_seconds: float) -> Document:
    job = {"data": data, "state": "ready", "due": _now_ms() + round(delay_seconds * 1000), "tries": 0}
    return job if id is None else {"id": id, **job}


class Job:
    """`with job:` finishes the job at the end of the block. An exception in the block is logged, and fails the job.

    `tries` is 1 in the first try. The event `lost` is set when the worker has lost contact, so that the job may go to
    another."""

    def __init__(self, queue: Queue, stored: Document, revision: int, lost: threading.Event) -> None:
        self.id: str = stored["id"]
        self.data: Any = stored.get("data")
        self.tries: int = stored["tries"]
        self.lost = lost
        self._queue, self._revision, self._is_settled = queue, revision, False

    def __enter__(self) -> Job:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> bool:
        try:
            if error is None and not self._is_settled:
                self.finish()
        except CoracleError as failure:
            error = failure
        if not isinstance(error, Exception):
            return False  # KeyboardInterrupt and SystemExit end the worker
        _log.error('The job "%s" has failed in try %d.', self.id, self.tries, exc_info=error)
        with suppress(Unavailable):  # it is put back later
            self.fail(f"{type(error).__name__}: {error}")
        return True

    def finish(self) -> None:
        """Raises job_lost if the job is no longer this worker's. Transaction.finish() writes results with it."""
        with self._queue._db.transaction() as tx:
            tx.finish(self)

    def fail(self, message: str) -> None:
        """The job is tried again later, unless this was its last try."""
        if not self._is_settled:
            self._is_settled = True
            state = "ready" if self.tries < self._queue._tries else "failed"
            due = _now_ms() + min(2 ** (self.tries - 1), 3600) * 1000
            text = message[:1000].encode(errors="replace").decode()
            self._queue._give_up(self.id, self._revision, state=state, due=due, error=text)


class Queue:
    """A loop over the queue is a worker. It waits for jobs until stop() is called, and logs outages."""

    def __init__(self, db: Coracle, name: str, tries: int, seconds: int) -> None:
        self.jobs = db[name]  # those that are not finished
        self._db, self._tries, self._seconds, self._is_stopped = db, tries, seconds, False

    def push(self, data: object, *, id: str | None = None, delay_seconds: float = 0) -> str:
        """Returns the job's id. While a job with this `id` exists, a push is a Conflict."""
        return str(self.jobs.add(_new_job(data, id, delay_seconds))["id"])

    def stop(self) -> None:
        """Ends the loops after their current jobs. Other threads and signal handlers may call this."""
        self._is_stopped = True

    def __iter__(self) -> Iterator[Job]:
        while not self._is_stopped:
            try:
                with _ignoring("too_many_indexes", "store_full"):  # claims work without the index, but scan
                    self.jobs.index(["state", "due"])
                alive = Lock(self._db, f"{self.jobs.name}.workers", _new_id(), self._seconds)
                if alive._take():
                    try:
                        yield from self._work(alive)
                    finally:
                        alive._release()
            except CoracleError as error:
                if not isinstance(error, Unavailable) and error.status != 507:
                    raise
                _log.warning("%s", error)
                time.sleep(1)

    def _work(self, alive: Lock) -> Iterator[Job]:
        """Yields jobs for as long as the worker holds the lock that shows that it is alive."""
        ran: set[str] = set()  # the jobs since the last look for abandoned ones
        watch, next_look = None, time.monotonic()
        while alive.held and not self._is_stopped:
            if time.monotonic() >= next_look:
                self._put_back_abandoned(alive, ran)
                ran, next_look = set(), time.monotonic() + self._seconds * _RENEW_AFTER
            job = self._claim(alive)
            if job is None or not alive.held:
                watch = watch or _Watch(self._db, self.jobs.name, {"state": "ready"})
                watch.wait()
            elif job.tries > self._tries:
                error = "Its worker did not finish it."
                self._give_up(job.id, job._revision, state="failed", tries=job.tries - 1, error=error)
            else:
                watch = None  # the changes during the job are of no interest
                ran.add(job.id)
                yield job
                job.fail("The loop went on without finishing the job. Use `with job:`.")

    def _claim(self, alive: Lock) -> Job | None:
        query = _query(_encode_filter({"state": "ready", "due": {"lte": _now_ms()}}), sort="due", limit=1)
        changes = _encode_patch({"state": "running", "worker": alive.name, "tries": increment(1)})
        with _ignoring("document_changed"):
            reply = self._db.request("PATCH", self.jobs._path + query, changes)
            if reply.body["changed"]:
                return Job(self, reply.body["documents"][0], reply.revision, alive.lost)
        return None

    def _put_back_abandoned(self, alive: Lock, ran: set[str]) -> None:
        """Jobs are listed first: a worker exists before its claims, so one that is missing afterwards is gone for
        good."""
        filters = _encode_filter({"state": "running"})
        running = list(self.jobs._paginate(filters, None, fields="id,worker,tries", **{"with": "revision"}))
        workers = self._db[alive._collection].list({"id": {"ne": alive.name}})
        others = {worker["id"] for worker in workers} if running else set()
        for row in running:
            job = row["document"]
            if job.get("worker") not in others:
                # A claim that a hanging node passes on late gets a job of which this worker has never heard.
                was_never_run = job.get("worker") == alive.name and job["id"] not in ran
                self._give_up(job["id"], row["revision"], state="ready", tries=job.get("tries", 0) - was_never_run)

    def _give_up(self, id: str, revision: int, **changes: object) -> None:
        """Does nothing if the job has changed since that revision."""
        with _ignoring(*_MISMATCH):
            self.jobs.patch(id, {**changes, "worker": None}, if_revision=revision)
