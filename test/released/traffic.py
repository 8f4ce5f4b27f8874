"""HTTP messages, and the proxy that notes which routes a call uses. With http.client and http.server, parsing headers
would take most of the suite's time."""

import contextlib
import re
import socket
import socketserver
import threading
import time
from typing import BinaryIO, NamedTuple
from urllib.parse import parse_qsl

from client import DEADLINE_S, LOOPBACK

IDLE_S_MAX = 1  # long before a node closes the connection
DATA_PATHS = {
    "/v1/collections/{collection}", "/v1/collections/{collection}/{id}", "/v1/reads", "/v1/transactions", "/v1/changes",
}


class Message(NamedTuple):
    words: list[str]  # of the first line
    headers: dict[str, str]
    body: bytes

    @property
    def status(self) -> int:
        return int(self.words[1])

    def __bytes__(self) -> bytes:
        headers = {name: value for name, value in self.headers.items() if name not in ("transfer-encoding", "expect")}
        if self.body or "transfer-encoding" in self.headers:
            headers["content-length"] = str(len(self.body))
        lines = [" ".join(self.words), *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        return "\r\n".join(lines).encode() + self.body


START_PAGE = Message(["HTTP/1.1", "200", "OK"], {"content-type": "text/html"}, b"<!doctype html><title>Shop</title>")
FORBIDDEN = Message(["HTTP/1.1", "403", "Forbidden"], {"content-type": "text/html"}, b"<h1>Forbidden</h1>")


def read_head(stream: BinaryIO) -> Message:
    words, headers = stream.readline().decode().split(), {}
    if not words:
        raise ConnectionError("the connection was closed")
    while line := stream.readline().decode().strip():
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()
    return Message(words, headers, b"")


def read_body(stream: BinaryIO, head: Message, until: bytes | None = None) -> Message:
    if "transfer-encoding" not in head.headers:
        return head._replace(body=stream.read(int(head.headers.get("content-length", 0))))
    body = b""
    while not (until and until in body):
        size = int(stream.readline() or b"0", 16)
        body += stream.read(size + 2)[:size]
        if size == 0:
            break
    return head._replace(body=body)


class Connections:
    """Keeps connections to a node open. Threads may share it."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.idle: list[tuple[socket.socket, BinaryIO, float]] = []

    def take(self) -> tuple[socket.socket, BinaryIO]:
        with contextlib.suppress(IndexError):
            connection, stream, used_at = self.idle.pop()
            if time.monotonic() - used_at < IDLE_S_MAX:
                return connection, stream
        connection = socket.create_connection((LOOPBACK, self.port), DEADLINE_S)
        return connection, connection.makefile("rb")

    def exchange(self, request: Message) -> Message:
        """An endless change feed is read up to its first position."""
        method, target = request.words[:2]
        connection, stream = self.take()
        connection.sendall(bytes(request._replace(headers={"host": f"{LOOPBACK}:{self.port}", **request.headers})))
        head = read_head(stream)
        is_endless = target.startswith("/v1/changes") and head.headers.get("content-type") != "application/json"
        response = head if method == "HEAD" else read_body(stream, head, b'"position"' if is_endless else None)
        if not is_endless and response.status < 300 and "close" != head.headers.get("connection"):
            self.idle.append((connection, stream, time.monotonic()))
        return response


class Balancer:
    """Sends each request to the next node."""

    def __init__(self, ports: list[int]) -> None:
        self.nodes = [Connections(port) for port in ports]
        self.turn = 0

    def exchange(self, request: Message) -> Message:
        self.turn += 1
        return self.nodes[self.turn % len(self.nodes)].exchange(request)


def path_of(target: str) -> str:
    """Returns the path as openapi.json writes it."""
    path = re.sub(r"^/v1/collections/[^/]+", "/v1/collections/{collection}", target.partition("?")[0])
    path = re.sub(r"(?<=\{collection\})/[^/]+$", "/{id}", path)
    path = re.sub(r"/indexes/.+", "/indexes/{member}", path)
    path = re.sub(r"/references/.+", "/references/{field}", path)
    return re.sub(r"^(/v1/tokens|/v1/cluster/members|/page)/[^/]+", r"\1/{id}", path)


def is_write(request: Message) -> bool:
    return request.words[0] not in ("GET", "HEAD") and not request.words[1].startswith("/v1/reads")


def needs_of(request: Message) -> set[str]:
    """Returns the route, and each thing about the request that a proxy, an older node or a retry could mind."""
    method, target = request.words[:2]
    route = f"{method} {path_of(target)}"
    if method == "PATCH" and re.match(r"/v1/collections/(locks|\w+\.workers)/", target):
        return set()  # Only a slow run renews its lease.
    needs = {route}
    for name, value in parse_qsl(target.partition("?")[2]):
        if name == "expires_in" and value.isdecimal():
            value = f"{int(value):.1e}"  # An undo sends the time that is left.
        if ":" not in name and name != "wait_ms":
            needs.add(f"{route} with {name}" + (f"={value}" if name in ("consistency", "expires_in") else ""))
    if is_write(request) and "idempotency-key" not in request.headers:
        needs.add(f"{route} without a key")
    return needs


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128
    node: Balancer

    def __init__(self) -> None:
        super().__init__((LOOPBACK, 0), Forwarder)
        self.address = f"{LOOPBACK}:{self.server_address[1]}"
        self.routes: set[str] = set()
        self.passed_paths: set[str] | None = None  # None passes all
        self.other_response = FORBIDDEN
        self.polled_paths: set[str] = set()  # passed, but not noted
        self.loses_response = self.has_written = False
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Forwarder(socketserver.StreamRequestHandler):
    server: Proxy
    disable_nagle_algorithm = True

    def handle(self) -> None:
        proxy = self.server
        with contextlib.suppress(ConnectionError):
            while True:
                head = read_head(self.rfile)
                if "expect" in head.headers:
                    self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n")
                request = read_body(self.rfile, head)
                path = path_of(request.words[1])
                proxy.has_written |= is_write(request)
                if is_write(request) or path not in proxy.polled_paths:
                    proxy.routes.update(needs_of(request))
                    if proxy.passed_paths is not None and path not in proxy.passed_paths:
                        self.wfile.write(bytes(proxy.other_response))
                        continue
                response = proxy.node.exchange(request)
                if proxy.loses_response and is_write(request) and response.status < 300:
                    proxy.loses_response = False
                    return
                self.wfile.write(bytes(response))
