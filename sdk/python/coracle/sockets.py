"""The transport of Coracle: blocking sockets. A thread has a connection to itself for the time of a request."""

from __future__ import annotations

import os
import socket
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import suppress

from .errors import _NotSent
from .messages import Reply, _Node, _Parser, _Request, _Response


class _Sockets:
    def __init__(self) -> None:
        self._idle: dict[_Node, list[tuple[socket.socket, _Parser]]] = defaultdict(list)
        self._pid = os.getpid()

    def admit(self, send: Callable[[_Request], Awaitable[Reply]], request: _Request) -> Awaitable[Reply]:
        return send(request)  # The program's threads bound the calls.

    async def exchange(self, node: _Node, request: _Request) -> _Response:
        if self._pid != os.getpid():  # After a fork, the connections are the parent's.
            self.close_idle()
            self._pid = os.getpid()
        idle, seconds = self._idle[node], request.attempt_seconds
        try:
            connection, parser = idle.pop()
        except IndexError:
            connection, parser = _connect(node, seconds), _Parser()
        try:
            if connection.gettimeout() != seconds:
                connection.settimeout(seconds)
            try:
                connection.sendall(request.encode(node))
            except (BrokenPipeError, ConnectionResetError):
                pass  # A node that rejects a large body may close the connection early. Its response says why.
            parser.method, response = request.method, None
            while response is None:
                data = connection.recv(65536)
                parser.buffer += data
                parser.has_ended = not data
                response = next(parser.responses)
        except BaseException:
            connection.close()
            raise
        if parser.is_reusable and not parser.buffer:
            idle.append((connection, parser))
        else:
            connection.close()
        return response

    def close_idle(self, node: _Node | None = None) -> None:
        for idle in [self._idle[node]] if node else list(self._idle.values()):
            with suppress(IndexError):
                while True:
                    idle.pop()[0].close()


def _connect(node: _Node, seconds: float) -> socket.socket:
    try:
        plain = socket.create_connection((node.host, node.port), seconds)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return node.tls.wrap_socket(plain, server_hostname=node.host) if node.tls else plain
    except OSError as error:
        raise _NotSent(error) from error
