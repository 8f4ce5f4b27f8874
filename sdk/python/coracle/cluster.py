"""Sends a request to the nodes, and retries it."""

from __future__ import annotations

import math
import os
import re
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from typing import Any, Literal, Protocol

from .arguments import _flag, _function, _seconds, _timeout, _wrong
from .attempts import _Attempts
from .calls import _call, _checks_options
from .clock import _backoff_seconds
from .errors import (
    _NOT_RUN, CoracleError, _error_of_problem, _is_final, _is_from_signal, _is_peer_failure, _NotSent, _unavailable,
)
from .leaders import _LeaderSearch
from .messages import Reply, _header_lines, _Headers, _is_token, _Lane, _Node, _Request, _Response, _tls_with_authority
from .runtime import _Runtime
from .schema_kinds import _NoNodeAnswered, _SchemaKinds
from .silence import _Monitor, _Silence
from .values import _Encoded, _json_parser, _parse_exactly, _stringify, _TimeFormat

_MINIMAL = {"Prefer": "return=minimal"}
_JSON_TYPE_LINE, _NDJSON_TYPE_LINE = "Content-Type: application/json\r\n", "Content-Type: application/x-ndjson\r\n"
_REDIRECTS = (301, 302, 303, 307, 308)
_GREETING_SECONDS = 1  # A node that was never asked gets this long to show that it is alive.
_PREDECESSOR = re.compile(r"\n(?i:coracle-predecessor): *([0-9a-f]{32})\b")
_PREDECESSORS_MAX = 8
# A new stamp is no failure, so a call is repeated at once for it, even without retries. This limits how often.
_NEW_STAMPS_MAX = 3

# A program's replacement of request() takes no private option. So this has them, with their method and path.
_private_options: ContextVar[tuple[tuple[str, ...], dict[str, Any]]] = ContextVar("coracle", default=((), {}))


class _Transport(Protocol):
    def admit(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Awaitable[Reply]:
        """Calls `send`, which makes all attempts, once there is a place for the request."""

    def exchange(self, node: _Node, request: _Request) -> Awaitable[_Response]:
        """Makes one attempt. Raises OSError if no response comes, and _NotSent if the node cannot have seen it."""

    def close_idle(self, node: _Node | None = None) -> None: ...


class _Cluster:
    _runtime: _Runtime[Any]
    _transport: _Transport

    @_checks_options
    def __init__(
        self, nodes: str | Sequence[str], *,
        token: str | Callable[[], str | None | Awaitable[str | None]] | None = None,
        retry_seconds: float = 30, attempt_seconds: float = 8, tls: ssl.SSLContext | None = None,
        parse_float: Callable[[str], Any] | None = None, time_format: _TimeFormat = "javascript",
        ca: str | os.PathLike[str] | None = None, combine_writes: bool = False,
    ) -> None:
        if time_format not in ("javascript", "isoformat"):
            raise _wrong("time_format", time_format, '"javascript" or "isoformat"')
        if tls and not isinstance(tls, ssl.SSLContext):
            raise _wrong("tls", tls, "an ssl.SSLContext")
        if ca and tls:
            raise ValueError("Give either `ca` or `tls`.")
        if ca:
            tls = _tls_with_authority(ca)
        if parse_float is not None:
            _function("parse_float", parse_float, self)
        self._nodes = [_Node(url.strip(), tls) for url in (nodes.split(",") if isinstance(nodes, str) else nodes)]
        if not self._nodes:
            raise ValueError('Name at least one node, such as "127.0.0.1:8001".')
        self._known = {node.url: node for node in self._nodes}  # also the leaders that redirects have named
        self._node = self._nodes[0]  # Requests that are not for the leader go here until it fails.
        self._turn = 0
        self._predecessors: list[str] = []  # Clusters that recoveries have replaced refuse a request that names them.
        self._missing_indexes: dict[tuple[str, ...], float] = {}  # Until when an upsert's key counts as having none.
        self._attempts = _Attempts()
        self._schema_kinds = _SchemaKinds()
        self._moving = threading.Lock()
        self._combines_writes = bool(_flag("combine_writes", combine_writes))
        self._parse_float, self._parse = parse_float, _json_parser(parse_float)
        self._time_format = time_format
        self.token = os.environ.get("CORACLE_TOKEN") if token is None else token
        self.retry_seconds = _seconds("retry_seconds", retry_seconds)
        self.attempt_seconds = _timeout("attempt_seconds", math.inf if attempt_seconds is None else attempt_seconds)
        self._polls: list[Any] = []  # The long polls that readers share; watch.py keeps them.
        self._questions: dict[object, Any] = {}  # concerns.py keeps the unsent request of each event loop here.
        self._upsert_groups: dict[object, Any] = {}  # upsert.py keeps the upserts that begin together here.
        self._conflicted_at: dict[object, float] = {}  # document_locks.py notes here which reads have conflicted,
        self._habits: dict[object, Any] = {}  # and here what the program's functions have changed.
        self._set_up()
        self._leader_search = _LeaderSearch(self._nodes, self._runtime, self._transport.exchange)
        self._monitor = _Monitor(self._nodes, self._runtime, self._transport.exchange)

    def _set_up(self) -> None:
        """Makes the runtime and the transport."""
        raise NotImplementedError

    @_call
    async def request(
        self, method: str, path: str, body: object = None, *, headers: Mapping[str, str] | None = None,
        retry: Literal["key", "plain", "never"] = "key", retry_seconds: float | None = None,
        attempt_seconds: float | None = None,
    ) -> Reply:
        """Sends any request of the HTTP API, and raises unless it succeeds. `retry` says how to repeat a write that
        may have taken effect: with an idempotency key, without one, or never."""
        if retry not in ("key", "plain", "never"):
            raise _wrong("retry", retry, '"key", "plain" or "never"')
        if not _is_token(method):
            raise ValueError(f"{method!r} is no method of HTTP.")
        call, private = _private_options.get()
        return await self._send(
            method, path, body, headers=dict(headers or {}), retry=retry,
            retry_seconds=None if retry_seconds is None else _seconds("retry_seconds", retry_seconds),
            attempt_seconds=_timeout("attempt_seconds", attempt_seconds) if attempt_seconds else None,
            **(private if call == (method, path) else {}),
        )

    def _send(
        self, method: str, path: str, body: object = None, *, headers: Mapping[str, str] | None = None,
        retry: str = "key", retry_seconds: float | None = None, attempt_seconds: float | None = None,
        lane: _Lane | None = None, shape: str = "", caller_repeats: bool = False, may_be_hidden: bool = False,
        read_body: Callable[[bytearray], object] | None = None,
    ) -> Awaitable[Reply]:
        lines, data, is_ndjson, is_exact = _header_lines(headers) if headers else {}, b"", False, False
        if isinstance(body, _Encoded):
            data = body.text if isinstance(body.text, bytes) else body.text.encode()
            is_ndjson, is_exact = body.is_ndjson, body.is_exact
        elif body is not None:
            data = _stringify(body, self._time_format).encode()
        if body is not None and "content-type" not in lines:
            lines["content-type"] = _NDJSON_TYPE_LINE if is_ndjson else _JSON_TYPE_LINE

        request = _Request(method, path, lines, data, attempt_seconds or self.attempt_seconds, lane)
        if request.is_write and retry == "key" and "idempotency-key" not in lines:
            lines["idempotency-key"] = f"Idempotency-Key: {os.urandom(16).hex()}\r\n"
        request.retry_seconds = self.retry_seconds if retry_seconds is None else retry_seconds
        request.may_repeat, request.shape = retry != "never", shape
        request.is_ndjson, request.is_exact = is_ndjson, is_exact
        request.caller_repeats, request.may_be_hidden, request.read_body = caller_repeats, may_be_hidden, read_body
        return self._transport.admit(self._try_nodes, request)

    # This is request() for the client's own calls, which may name a lane and a shape.
    _request = _send

    async def _try_nodes(self, request: _Request) -> Reply:
        deadline = time.monotonic() + request.retry_seconds
        extended = deadline + request.attempt_seconds if request.retry_seconds else deadline
        may_repeat = request.may_repeat or not request.is_write
        request.leaves_until = math.inf if request.caller_repeats else deadline if may_repeat else -math.inf
        failures, foreign_redirects, new_stamps, outcome_unknown = 0, 0, 0, False
        while True:
            if token := await self._runtime.resolve(self.token()) if callable(self.token) else self.token:
                _authorize(request, token)
            if self._predecessors:
                request.headers["coracle-predecessor"] = f"Coracle-Predecessor: {','.join(self._predecessors)}\r\n"
            if request.is_write:
                self._attempts.number(request)
            node = self._leader_search.node_for(request) or self._node
            if node.silent_at > -math.inf and (better := self._monitor.instead_of(node)) is not node:
                self._leave(node)
                node = better
            try:
                if node.is_new:
                    await self._greet(node, request)
                self._monitor.watch(node, request)
                response = await self._transport.exchange(node, request)
                self._leader_search.note_response(node, request, response)
                return self._read(request, response)
            except OSError as error:
                if _is_from_signal(error):
                    raise
                outcome_unknown |= request.is_write and not isinstance(error, _NotSent)
                self._leave(node)
                cause: Exception = error.args[0] if isinstance(error, _NotSent) else error
                if isinstance(cause, _Silence):
                    deadline, request.leaves_until = extended, max(request.leaves_until, extended)
            except CoracleError as error:
                if self._attempts.learn_stamp(error):
                    new_stamps += 1
                    if new_stamps <= _NEW_STAMPS_MAX:
                        continue
                    outcome_unknown = True  # This may be a proxy's second copy of an attempt that has run.
                elif error.code in _NOT_RUN:
                    self._leave(node, error.problem.get("location", ""), is_alive=error.code == "busy")
                elif _is_peer_failure(error.status or 0):
                    outcome_unknown |= request.is_write
                    self._leave(node)
                elif error.status in _REDIRECTS and error.code != "https_required":
                    # A proxy may name its status page after it has lost the response. That page must get no token.
                    error.outcome_unknown = outcome_unknown = request.is_write
                    self._leave(node)
                    foreign_redirects += 1
                    if foreign_redirects >= len(self._nodes):
                        raise
                elif error.code == "idempotency_key_in_flight":
                    outcome_unknown |= request.is_write
                elif error.code != "write_conflict":
                    error.outcome_unknown = outcome_unknown and not _is_final(error)
                    raise
                cause = error
            problem = cause.problem if isinstance(cause, CoracleError) else {}
            if request.may_be_hidden and problem.get("code") not in _NOT_RUN:
                raise _NoNodeAnswered from cause
            is_first_redirect = failures == 0 and problem.get("code") == "not_leader" and problem["status"] == 307
            if not is_first_redirect and (time.monotonic() >= deadline or (outcome_unknown and not request.may_repeat)):
                raise _unavailable(request.describe(node), cause, outcome_unknown) from cause
            if problem.get("code") == "busy":  # Quick retries would add to the load.
                await self._runtime.sleep(_backoff_seconds(failures, first=0.05, longest=1))
            elif failures:
                await self._runtime.sleep(_backoff_seconds(failures))
            failures += 1

    async def _greet(self, node: _Node, request: _Request) -> None:
        """A frozen node accepts connections, and would cost each new client a whole attempt. So the first request to a
        node is one that a living node answers at once. Any response will do."""
        try:
            if len(self._nodes) > 1 and min(request.attempt_seconds, request.retry_seconds) > _GREETING_SECONDS:
                greeting = _Request("GET", "/livez", {}, b"", _GREETING_SECONDS, request.lane)
                await self._transport.exchange(node, greeting)
        except OSError as error:
            if isinstance(error, _NotSent) or _is_from_signal(error):
                raise
            raise _NotSent(error) from error
        finally:
            node.is_new = False

    def _read(self, request: _Request, response: _Response) -> Reply:
        """Returns a successful response, and raises any other."""
        status, head, data = response
        if (predecessor := _PREDECESSOR.search(head)) and predecessor[1] not in self._predecessors:
            self._predecessors = [predecessor[1], *self._predecessors][:_PREDECESSORS_MAX]
        if status < 300:
            if request.is_ndjson:
                whole_lines = data[:max(data.rfind(b"\n"), 0)]
                return Reply(status, _Headers(head), self._parse(b"[%b]" % whole_lines.replace(b"\n", b",")))
            if request.read_body and (body := request.read_body(data)) is not None:
                return Reply(status, _Headers(head), body)
            parse = _parse_exactly if request.is_exact else self._parse
            return Reply(status, _Headers(head), parse(data) if data else None)
        problem = {"code": "unexpected_response", "detail": f"The response has the status {status}."}
        with suppress(ValueError, TypeError):  # a proxy's error page is no JSON
            problem.update(self._parse(data))
        error = _error_of_problem({**problem, "status": status})
        if "current" in problem:
            error.revision = Reply(status, _Headers(head), None).revision
        if status == 307:
            error.problem["location"] = _Headers(head).get("Location", "")
        elif status == 403 and error.code == "not_leader":  # A follower that rejects writes names the leader too.
            error.problem["location"] = (error.problem.get("leader") or {}).get("http", "")
        raise error

    def _leave(self, node: _Node, location: str = "", is_alive: bool = False) -> None:
        """Moves on to the leader at `location`, or to the next node. Of several calls that fail at one node, only the
        first moves on."""
        leader = re.match("https://[^/]+" if node.tls else "https?://[^/]+", location)
        self._leader_search.note_failure(node)
        if not is_alive:
            self._transport.close_idle(node)  # its other connections are likely to be dead too
        with self._moving:
            with suppress(ValueError):  # The location is no address.
                if leader:
                    url = leader[0]
                    self._node = self._known.get(url) or self._known.setdefault(url, _Node(url, node.tls))
            if self._node is node:
                self._node = self._monitor.instead_of(node)
            for _ in self._nodes:
                if self._node is node:
                    self._turn += 1
                    self._node = self._nodes[self._turn % len(self._nodes)]


def _authorize(request: _Request, token: object) -> None:
    """No message quotes the token."""
    if not isinstance(token, str):
        raise TypeError(f"The token must be a string, not {type(token).__name__}.")
    if token := token.strip():
        if not (token.isascii() and token.isprintable()):
            raise ValueError("The token has a character that no token has.")
        request.headers["authorization"] = f"Authorization: Bearer {token}\r\n"
