"""The transport of Coracle: blocking sockets. A thread has a connection to itself for the time of a request."""

from __future__ import annotations

import os
import selectors
import socket
import ssl
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from typing import Any

from .addresses import _addresses_to_try, _is_stale, _note_failure, _shows_failure
from .calls import _R
from .errors import _is_from_signal, _NotSent
from .messages import Reply, _Node, _Parser, _Request, _Response
from .silence import _OVERDUE_SECONDS


class _Sockets:
    def __init__(self) -> None:
        # Each connection comes with its peer's address, and the time of its last use.
        self._idle: dict[_Node, list[tuple[socket.socket, object, _Parser, float]]] = defaultdict(list)
        self._pid = os.getpid()

    def admit(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Awaitable[Reply]:
        return send(request)  # The program's threads bound the calls.

    async def exchange(self, node: _Node, request: _Request) -> _Response:
        if self._pid != os.getpid():  # After a fork, the connections are the parent's.
            self.close_idle()
            self._pid = os.getpid()
        seconds = request.attempt_seconds
        connection, address, parser = self._take(node, request)
        try:
            try:
                unsent: bytes | memoryview = request.encode(node)
                while (sent := _watched(node, request, connection, seconds, connection.send, unsent)) < len(unsent):
                    unsent = memoryview(unsent)[sent:]
            except (BrokenPipeError, ConnectionResetError):
                pass  # A node that rejects a large body may close the connection early. Its response says why.
            parser.method, response = request.method, None
            while response is None:
                data = _watched(node, request, connection, seconds, connection.recv, 65536)
                if data:
                    node.heard_at = time.monotonic()
                parser.buffer += data
                parser.has_ended = not data
                response = next(parser.responses)
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError):
                _note_failure(node, address)
            raise
        if has_failed := _shows_failure(response):
            _note_failure(node, address)
        if parser.is_reusable and not parser.buffer and not has_failed:
            self._idle[node].append((connection, address, parser, time.time()))
        else:
            connection.close()
        return response

    def _take(self, node: _Node, request: _Request) -> tuple[socket.socket, object, _Parser]:
        while True:
            try:
                connection, address, parser, idle_since = self._idle[node].pop()
            except IndexError:
                break
            if not _is_stale(connection, idle_since):
                return connection, address, parser
            connection.close()
        try:
            return *_connect(node, request), _Parser()
        except OSError as error:
            if _is_from_signal(error):
                raise
            raise _NotSent(error) from error

    def close_idle(self, node: _Node | None = None) -> None:
        for idle in [self._idle[node]] if node else list(self._idle.values()):
            with suppress(IndexError):
                while True:
                    idle.pop()[0].close()


def _watched(
    node: _Node, request: _Request, connection: socket.socket, seconds: float, step: Callable[..., _R], *values: Any
) -> _R:
    """Gives a blocking step of the connection that many seconds, and interrupts it to check on the node."""
    deadline = time.monotonic() + seconds
    timeout = min(seconds, _OVERDUE_SECONDS) if request.check else seconds
    while True:
        if connection.gettimeout() != timeout:
            connection.settimeout(timeout)
        try:
            return step(*values)
        except socket.timeout as error:
            left = deadline - time.monotonic()
            if not request.check or left <= 0 or error.errno or _is_from_signal(error):
                raise
        timeout = min(left, request.check(node, request))


def _finish_connecting(connection: socket.socket) -> None:
    """connect() itself cannot be continued after a timeout."""
    with selectors.DefaultSelector() as selector:
        selector.register(connection, selectors.EVENT_WRITE)
        if not selector.select(connection.gettimeout()):
            raise socket.timeout("timed out")
    if code := connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
        raise OSError(code, os.strerror(code))


def _connect(node: _Node, request: _Request) -> tuple[socket.socket, object]:
    failure = OSError(f"{node.host} has no address.")
    found = socket.getaddrinfo(node.host, node.port, 0, socket.SOCK_STREAM)
    for kind, address, share in _addresses_to_try(node, found, request.attempt_seconds):
        try:
            with ExitStack() as cleanup:
                connection = cleanup.enter_context(socket.socket(*kind))
                connection.setblocking(False)
                with suppress(BlockingIOError):
                    connection.connect(address)
                _watched(node, request, connection, share, _finish_connecting, connection)
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if node.tls:
                    secure = node.tls.wrap_socket(connection, server_hostname=node.host, do_handshake_on_connect=False)
                    connection = cleanup.enter_context(secure)
                    _watched(node, request, secure, share, secure.do_handshake)
                cleanup.pop_all()
            return connection, address
        except OSError as error:
            if _is_from_signal(error):
                raise
            _note_failure(node, address)
            if not isinstance(failure, ssl.SSLError):  # A bad certificate says more than another address's refusal.
                failure = error
    raise failure
