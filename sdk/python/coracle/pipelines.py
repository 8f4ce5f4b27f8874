"""The transport of AsyncCoracle. Each request takes a lane, and each lane has its own connections to a node.

    read, write   one document, or a transaction. The calls of one turn of the event loop leave in one write, if the
                  node has said in Keep-Alive that it takes them so. Otherwise each connection carries one at a time.
                  After a call that was alone, the next one leaves at once.
    urgent        renewals and releases of locks: likewise, but without a bound on the calls
    slow          lists, imports, changes by filter, large bodies: one call on each connection
    lock          reads that may wait for document locks: likewise
    poll          long polls: likewise, but without a bound on the calls

A gate bounds the calls of a lane that are under way. The others wait in front of it, and none of their timers runs.
Slow calls of one shape pass a narrower gate first, so that a burst of reports holds back no lookup.
A cancelled call keeps its position on its connection, so that later responses still reach their own calls."""

from __future__ import annotations

import copy
import math
import re
import socket
import ssl
import sys
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, Any

from .addresses import _addresses_to_try, _is_stale, _note_failure, _shows_failure
from .errors import CoracleError, Unavailable, _NotSent, _unavailable
from .messages import Reply, _Lane, _Node, _Parser, _Request, _Response
from .silence import _OVERDUE_SECONDS

if TYPE_CHECKING:
    import asyncio

_CALLS_MAX = {"read": 1024, "write": 1024, "lock": 24, "slow": 48, "poll": math.inf, "urgent": math.inf}
_CALLS_OF_SHAPE_MAX = 16
_PIPELINES_MAX = 4  # connections of a quick lane to a node that takes pipelined requests
_CONNECTIONS_MAX = 32  # the same for any other peer
_IDLE_MAX = _CALLS_MAX["slow"]  # the idle connections that any lane keeps
_QUICK_BODY_BYTES_MAX = 65536

_is_document = re.compile(r"/v1/collections/[^/?]+/[^/?]+(\?.*)?").fullmatch
_is_collection = re.compile(r"/v1/collections/[^/?]+(\?.*)?").fullmatch
_is_post = re.compile(r"/v1/transactions|/v1/collections/[^/?]+(\?.*)?").fullmatch


def _lane_of(request: _Request) -> _Lane:
    if not request.is_write:
        return "read" if _is_document(request.path) else "poll" if request.path.startswith("/v1/changes") else "slow"
    # A write that cannot be repeated must not share the fate of a pipeline.
    is_quick = request.may_repeat and not request.is_ndjson and len(request.body) <= _QUICK_BODY_BYTES_MAX
    return "write" if is_quick and (_is_post if request.method == "POST" else _is_document)(request.path) else "slow"


def _shape_of(request: _Request) -> str:
    """Returns the method, the collection and the names of the parameters. Of a filter in JSON, the first field
    counts. All other routes are one shape."""
    if not _is_collection(request.path):
        return ""
    return request.method + re.sub("=(?!%7B%22)[^&]*|%22%3A[^&]*", "", request.path)


class _Gate:
    """A semaphore that also knows how the calls behind it fare."""

    def __init__(self, loop: asyncio.AbstractEventLoop, places: float) -> None:
        self._loop = loop
        self._waiting: deque[asyncio.Future[None]] = deque()
        self.places = places  # While a place is free, no call waits.
        self._outage: CoracleError | None = None  # A call has given up with this, and no node has answered since.

    async def run(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Reply:
        if self.places:
            self.places -= 1
        else:
            await self._wait(request)
        try:
            reply = await send(request)
            self._outage = None
            return reply
        except CoracleError as error:
            has_tried_long = isinstance(error, Unavailable) and request.may_repeat and request.retry_seconds > 0
            self._outage = error if has_tried_long else None
            raise
        finally:
            self._leave()

    async def _wait(self, request: _Request) -> None:
        turn, began = self._loop.create_future(), time.monotonic()
        self._waiting.append(turn)
        try:
            await turn
            # Otherwise each batch of waiting calls would spend its own time on the same outage.
            if self._outage and time.monotonic() - began >= max(request.retry_seconds, request.attempt_seconds):
                cause = ConnectionError("No node has answered the calls before it.")
                raise _unavailable(f"{request.method} {request.path.partition('?')[0]}", cause, False) from self._outage
        except BaseException:
            if not turn.cancel() and not turn.cancelled():  # The place was handed over already.
                self._leave()
            raise

    def _leave(self) -> None:
        while self._waiting:
            if not (turn := self._waiting.popleft()).done():
                return turn.set_result(None)
        self.places += 1


_Call = tuple[_Request, "asyncio.Future[_Response]"]


def _fail_calls(calls: deque[_Call], new_error: Callable[[], OSError]) -> None:
    """Each call gets an error of its own, since an error collects the tracebacks of all that raise it."""
    while calls:
        if not (future := calls.popleft()[1]).done():
            future.set_exception(new_error())


class _Connection:
    """A protocol in the sense of asyncio. A call's time counts from its sending, or from the last byte that came."""

    def __init__(self, pool: _Pool, address: object) -> None:
        self._pool, self._address, self._parser = pool, address, _Parser()
        self._has_failed = False  # It takes no further call, and is closed after its last response.
        self._idle_since: float | None = None  # the time of day; None before the first response
        self.calls: deque[_Call] = deque()  # They were sent, and their responses come in this order.
        self._sent_at: deque[float] = deque()
        self._heard_at = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._alarm_at = math.inf

    def connection_made(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._pool.connections.append(self)

    def take(self, waiting: deque[_Call]) -> None:
        """Sends as many of the calls as the peer takes."""
        if self._has_failed:
            return
        # The event loop may have been blocked or stopped, and so have missed that the peer has closed the connection.
        if not self.calls and self._idle_since:
            plain = None if self._transport.is_closing() else self._transport.get_extra_info("socket")
            if plain is None or _is_stale(plain, self._idle_since):
                return self.close()
        parts, seconds, now = [], math.inf, time.monotonic()
        depth = self._parser.depth if self._pool.is_quick else 1
        while waiting and len(self.calls) < depth:
            request, future = call = waiting.popleft()
            if not future.done():
                parts.append(request.encode(self._pool.node))
                self.calls.append(call)
                self._sent_at.append(now)
                seconds = min(seconds, request.attempt_seconds)
        if parts:
            if now + seconds < self._alarm_at:
                self._set_alarm(now + seconds)
            self._transport.write(b"".join(parts))

    def data_received(self, data: bytes) -> None:
        parser, calls = self._parser, self.calls
        parser.buffer += data
        self._heard_at, self._idle_since = time.monotonic(), time.time()
        if data:
            self._pool.node.heard_at = self._heard_at
        try:
            while calls:
                request, future = calls[0]
                parser.method = request.method
                if (response := next(parser.responses)) is None:
                    break
                calls.popleft()
                self._sent_at.popleft()
                self._pool.depth = parser.depth
                if not future.done():
                    future.set_result(response)
                if _shows_failure(response):
                    self._has_failed = True
                    _note_failure(self._pool.node, self._address)
                if not parser.is_reusable:
                    raise ConnectionError("The connection was closed before the response came.")
        except ConnectionError as error:
            return self.close(error)
        if not calls and (self._has_failed or parser.buffer or len(self._pool.connections) > _IDLE_MAX):
            self.close()
        self._pool.flush_soon()

    def eof_received(self) -> None:
        self._parser.has_ended = True
        self.data_received(b"")
        self.close()

    def connection_lost(self, error: Exception | None) -> None:
        self.close(error if isinstance(error, OSError) else None)

    def pause_writing(self) -> None:
        """The bound on the calls is a bound on the buffer too."""

    def resume_writing(self) -> None:
        pass

    def close(self, cause: OSError | None = None) -> None:
        if self in self._pool.connections:
            self._pool.connections.remove(self)
            self._transport.abort()
            if self._timer:
                self._timer.cancel()
            if cause and self.calls:
                _note_failure(self._pool.node, self._address)
            _fail_calls(self.calls, lambda: copy.copy(cause) or ConnectionError("The connection was closed."))
            self._pool.flush_soon()

    def _set_alarm(self, at: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._alarm_at, self._timer = at, self._pool.loop.call_later(at - time.monotonic(), self._check_time)

    def _check_time(self) -> None:
        """One timer serves all calls, since a timer for each would cost as much as parsing its response."""
        self._alarm_at = math.inf
        if self.calls:
            times = zip(self.calls, self._sent_at)
            due = min(max(sent_at, self._heard_at) + request.attempt_seconds for (request, _), sent_at in times)
            if due > time.monotonic():
                return self._set_alarm(due)
            if self._pool.is_quick:  # They would wait for this node as long again.
                _fail_calls(self._pool.waiting, lambda: _NotSent(TimeoutError("timed out")))
            self.close(TimeoutError("timed out"))


class _Pool:
    """The connections of one lane to one node."""

    def __init__(self, loop: asyncio.AbstractEventLoop, node: _Node, is_quick: bool) -> None:
        self.loop, self.node, self.is_quick = loop, node, is_quick
        self.connections: list[_Connection] = []
        self.waiting: deque[_Call] = deque()  # They are not sent yet.
        self.depth = 0  # The peer takes this many requests at a time; 0 until its first response.
        self._opening: set[asyncio.Task[None]] = set()
        self._will_flush = self._will_check = False
        self._was_alone = False  # The last call that was sent had no other beside it.

    def send(self, request: _Request) -> Awaitable[_Response]:
        future: asyncio.Future[_Response] = self.loop.create_future()
        if not self.is_quick:
            future.add_done_callback(self._close_if_cancelled)
        self.waiting.append((request, future))
        if self._was_alone and not self._will_flush and self._has_one_call():
            self._flush()  # A program that awaits call after call saves a turn of the event loop for each.
        else:
            self.flush_soon()
        if request.check and not self._will_check:
            self._will_check = True
            self.loop.call_later(_OVERDUE_SECONDS, self._check_node)
        return future

    def _check_node(self) -> None:
        """Ends the attempts that leave a silent node. One timer serves all calls."""
        seconds = math.inf
        for calls in [self.waiting, *(connection.calls for connection in self.connections)]:
            for request, future in calls:
                try:
                    if request.check and not future.done():
                        seconds = min(seconds, request.check(self.node, request))
                except TimeoutError as error:
                    future.set_exception(_NotSent(error) if calls is self.waiting else error)
        self.waiting = deque(call for call in self.waiting if not call[1].done())
        self._will_check = seconds < math.inf
        if self._will_check:
            self.loop.call_later(seconds, self._check_node)

    def flush_soon(self) -> None:
        if self.waiting and not self._will_flush:
            self._will_flush = True
            self.loop.call_soon(self._flush)

    def _has_one_call(self) -> bool:
        for connection in self.connections:
            if connection.calls:
                return False
        return len(self.waiting) == 1

    def _flush(self) -> None:
        self._will_flush, self._was_alone = False, self._has_one_call()
        for connection in list(self.connections):
            connection.take(self.waiting)
            if not self.waiting:
                return
        wanted = len(self.waiting)
        if self.is_quick:
            limit = 1 if self.depth == 0 else _CONNECTIONS_MAX if self.depth == 1 else _PIPELINES_MAX
            wanted = min(wanted, limit - len(self.connections))
        for _ in range(wanted - len(self._opening)):
            self._opening.add(self._start(self._open(self.waiting[-1][0].attempt_seconds)))

    def _start(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Other connections may serve the calls first. The program may then end before this task, which is no fault."""
        task = self.loop.create_task(coroutine)
        task._log_destroy_pending = False  # type: ignore[attr-defined]
        return task

    async def _open(self, seconds: float) -> None:
        import asyncio

        task: Any = asyncio.current_task()  # When the program ends, there is no event loop to ask.
        try:
            await self._connect_to_any(seconds)
        except Exception as error:
            cause = TimeoutError("timed out") if isinstance(error, asyncio.TimeoutError) else error
            _fail_calls(self.waiting, lambda: _NotSent(cause))
        finally:
            self._opening.discard(task)
        self.flush_soon()

    async def _connect_to_any(self, seconds: float) -> None:
        import asyncio

        node = self.node
        try:  # An IP address needs no thread of the loop, all of which the program may have occupied.
            found = socket.getaddrinfo(node.host, node.port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
        except socket.gaierror:
            lookup = self.loop.getaddrinfo(node.host, node.port, type=socket.SOCK_STREAM)
            found = await asyncio.wait_for(lookup, seconds)
        failure: Exception = OSError(f"{node.host} has no address.")
        for kind, address, share in _addresses_to_try(node, found, seconds):
            try:
                return await asyncio.wait_for(self._start(self._connect(kind, address)), share)
            except (OSError, asyncio.TimeoutError) as error:
                _note_failure(node, address)
                if not isinstance(failure, ssl.SSLError):  # A bad certificate says more than another address's refusal.
                    failure = error
        raise failure

    async def _connect(self, kind: Any, address: Any) -> None:
        with ExitStack() as cleanup:
            plain = cleanup.enter_context(socket.socket(*kind))
            plain.setblocking(False)
            await self.loop.sock_connect(plain, address)
            cleanup.pop_all()
        new_connection: Any = lambda: _Connection(self, address)  # noqa: E731
        name = self.node.host if self.node.tls else None
        await self.loop.create_connection(new_connection, sock=plain, ssl=self.node.tls, server_hostname=name)

    def _close_if_cancelled(self, future: asyncio.Future[_Response]) -> None:
        """A node stops its work on a request when the connection is closed."""
        if future.cancelled():
            for connection in [each for each in self.connections if each.calls and each.calls[0][1] is future]:
                connection.close()

    def close_unused(self) -> None:
        """Closes the connections on which no call waits for a response."""
        for connection in list(self.connections):
            if all(future.done() for _, future in connection.calls):
                connection.close()
        for task in () if self.waiting else list(self._opening):
            task.cancel()
            self._opening.discard(task)


class _Lanes:
    """The gates and connections of a client in one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.gates = {lane: _Gate(loop, places) for lane, places in _CALLS_MAX.items()}
        self.pools: dict[tuple[_Node, _Lane | None], _Pool] = {}
        self._shapes: dict[str, _Gate] = {}  # Only shapes with a call under way have a gate.
        # The loop may not be running when the client is collected, so the generator must not use it then.
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(hooks.firstiter, lambda _: None)
        self._closer = self._close_at_shutdown()
        first_step: Any = self._closer.__anext__()
        sys.set_asyncgen_hooks(*hooks)
        with suppress(StopIteration):
            first_step.send(None)

    async def _close_at_shutdown(self) -> AsyncIterator[None]:
        """The program may never close its client. asyncio.run() closes all generators that have begun, and so this."""
        try:
            yield
        finally:
            for pool in self.pools.values():
                pool.close_unused()

    async def run_slow(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Reply:
        shape = request.shape or _shape_of(request)
        gate = self._shapes.setdefault(shape, _Gate(self.loop, _CALLS_OF_SHAPE_MAX))
        try:
            return await gate.run(lambda _: self.gates["slow"].run(send, request), request)
        finally:
            if gate.places == _CALLS_OF_SHAPE_MAX and self._shapes.get(shape) is gate:
                del self._shapes[shape]


class _Pipelines:
    def __init__(self) -> None:
        import asyncio

        self._get_loop = asyncio.get_running_loop
        self._by_loop: dict[asyncio.AbstractEventLoop, _Lanes] = {}

    def _lanes(self) -> _Lanes:
        """A client may outlive an event loop, or serve several, but a connection belongs to one."""
        loop = self._get_loop()
        if (lanes := self._by_loop.get(loop)) is None:
            for ended in [other for other in list(self._by_loop) if other.is_closed()]:
                self._by_loop.pop(ended, None)
            lanes = self._by_loop[loop] = _Lanes(loop)
        return lanes

    def admit(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Awaitable[Reply]:
        lane = request.lane = request.lane or _lane_of(request)
        if lane == "slow":
            return self._lanes().run_slow(send, request)
        # Calls that are under way together have no order. This also asks for a pipeline.
        given = request.headers.get("prefer")
        request.headers["prefer"] = f"{given[:-2]}, order=any\r\n" if given else "Prefer: order=any\r\n"
        return self._lanes().gates[lane].run(send, request)

    def exchange(self, node: _Node, request: _Request) -> Awaitable[_Response]:
        lanes = self._lanes()
        if (pool := lanes.pools.get((node, request.lane))) is None:
            is_quick = request.lane not in ("lock", "slow", "poll")
            pool = lanes.pools[node, request.lane] = _Pool(lanes.loop, node, is_quick)
        return pool.send(request)

    def close_idle(self, node: _Node | None = None) -> None:
        for pool in self._lanes().pools.values():
            if node is None or pool.node is node:
                pool.close_unused()
