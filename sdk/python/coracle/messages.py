"""HTTP/1.1 without I/O: the address of a node, the bytes of a request, and a parser for responses."""

from __future__ import annotations

import http.client
import math
import os
import re
import ssl
import warnings
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import suppress
from typing import Any, Literal, NamedTuple
from urllib.parse import urlsplit

# The kind of connection that a request takes in AsyncCoracle; pipelines.py has the rules.
_Lane = Literal["read", "write", "lock", "slow", "poll", "urgent"]

_HEAD_BYTES_MAX = 1 << 20
_USUAL_STATUSES = ("http/1.1 200", "http/1.1 201", "http/1.1 204")
_is_token = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+").fullmatch
_is_path = re.compile(r"/[!-~]*").fullmatch
_is_header_value = re.compile(r"[\t -~\x80-\xff]*").fullmatch
_is_loopback = re.compile(r"(localhost|127[.\d]+|\[::1\])([:/].*)?", re.IGNORECASE).fullmatch
_match_status = re.compile(r"HTTP/1\.([01]) ([1-5][0-9][0-9])").match
_match_chunk_size = re.compile(rb"[0-9A-Fa-f]{1,15}").match
_find_framing = re.compile(r"\r\n(content-length|transfer-encoding|connection|keep-alive):[ \t]*([^\r]*)").findall


def _tls_with_authority(ca: str | os.PathLike[str]) -> ssl.SSLContext:
    """Returns a context that trusts only `ca`, which is a file's name or a text in PEM."""
    source = os.fsdecode(ca)
    is_text = "-----BEGIN" in source
    try:
        return ssl.create_default_context(cadata=source) if is_text else ssl.create_default_context(cafile=source)
    except OSError as error:
        raise ValueError(f"The option ca cannot be used: {'its text' if is_text else source}: {error}") from None


def _default_tls() -> ssl.SSLContext:
    """CORACLE_CA may have been set for Coracle's commands and another cluster, so it only adds an authority."""
    context = ssl.create_default_context()
    if file := os.environ.get("CORACLE_CA"):
        try:
            context.load_verify_locations(file)
        except OSError as error:
            warnings.warn(f"CORACLE_CA cannot be used: {file}: {error}", stacklevel=2)
    return context


class _Node:
    """The address of a node."""

    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        # A program that names an authority expects encryption. Loopback needs none, and may be a TLS tunnel's end.
        scheme = "https" if (tls or os.environ.get("CORACLE_CA")) and not _is_loopback(url) else "http"
        self.url = (url if "://" in url else f"{scheme}://{url}").rstrip("/")
        is_valid = False
        with suppress(ValueError):  # Its message may quote a part of a password.
            parts = urlsplit(self.url)
            self.host, self.prefix = parts.hostname or "", parts.path
            self.port = parts.port or (443 if parts.scheme == "https" else 80)
            self.authority = parts.netloc if parts.netloc.isascii() else parts.netloc.encode("idna").decode()
            is_valid = parts.scheme in ("http", "https") and bool(self.host) and parts.port != 0
        if "@" in url and (not is_valid or "@" in self.authority):
            raise ValueError("The address of a node takes no user name or password. Use the option `token`.")
        if not is_valid or not _is_path(f"/{self.authority}{self.prefix}"):
            shown = re.sub(r":(?!//).+", ":...", url)  # A comma in a password ends the address before its @.
            raise ValueError(f'"{shown}" is no address of a node. Write HOST:PORT, or a URL.')
        self.tls = (tls or _default_tls()) if parts.scheme == "https" else None
        self.is_new = True  # No attempt at this node has ended yet.
        self.heard_at = -math.inf  # The monotonic time at which its latest bytes have come.
        self.silent_at = -math.inf  # Likewise, when it has last failed a probe.
        self.failed_addresses: list[object] = []  # Socket addresses of `host`; the latest failure is last.


class _Request:
    """What all attempts of a request share. `headers` maps names in lower case to whole lines."""

    retry_seconds = 0.0  # No further attempt begins after this time.
    may_repeat = True  # It may be sent again after an attempt whose outcome is unknown.
    caller_repeats = False  # It leaves a silent node although it has no retries of its own.
    may_be_hidden = False  # A proxy may never pass its path on, so only a node's own errors are retried.
    leaves_until = 0.0  # After this monotonic time, it keeps waiting for a silent node.
    sent_at = 0.0  # Its latest attempt has begun then.
    is_ndjson = False  # Its body and its response have one value on each line.
    is_exact = False  # as in _Encoded
    # It gets the body of a success first, and may return None to leave that to the client's parser.
    read_body: Callable[[bytearray], object] | None = None
    shape = ""  # It replaces the shape that the method and the path suggest.

    def __init__(
        self, method: str, path: str, headers: dict[str, str], body: bytes, attempt_seconds: float, lane: _Lane | None
    ) -> None:
        if not _is_path(path):
            raise ValueError(f"The path {path!r} must begin with a slash, and be percent-encoded.")
        if body or method in ("POST", "PUT", "PATCH"):
            headers["content-length"] = f"Content-Length: {len(body)}\r\n"
        self.method, self.path, self.headers, self.body = method, path, headers, body
        self.attempt_seconds, self.lane = attempt_seconds, lane
        # The transport calls this while the attempt is overdue. It returns the seconds until the next call, or raises
        # TimeoutError to end the attempt.
        self.check: Callable[[_Node, _Request], float] | None = None
        self.is_write = method not in ("GET", "HEAD") and not path.startswith("/v1/reads")

    def describe(self, node: _Node) -> str:
        return f"{self.method} {node.url}{self.path.partition('?')[0]}"

    def encode(self, node: _Node) -> bytes:
        host = "" if "host" in self.headers else f"Host: {node.authority}\r\n"
        head = f"{self.method} {node.prefix}{self.path} HTTP/1.1\r\n{host}{''.join(self.headers.values())}\r\n"
        return head.encode("latin-1") + self.body


def _header_lines(headers: Mapping[str, object]) -> dict[str, str]:
    """No message quotes a value, since it may be a secret."""
    lines = {}
    for name, given in headers.items():
        if not _is_token(name):
            raise ValueError(f"{name!r} is no name of a header.")
        if isinstance(given, bool) or not isinstance(given, (str, bytes, int)):
            raise TypeError(f"The header {name} must be a string, not {type(given).__name__}.")
        value = "%d" % given if isinstance(given, int) else given if isinstance(given, str) else given.decode("latin-1")
        if not _is_header_value(value):
            raise ValueError(f"The header {name} has a character that HTTP does not allow.")
        key = name.lower()
        if key in lines:
            raise ValueError(f"The header {name} is given twice.")
        if key not in ("content-length", "transfer-encoding"):  # Wrong framing would shift the requests that follow.
            lines[key] = "".join((name, ": ", value, "\r\n"))  # Formatting would give the name of an enum's member.
    return lines


class _Headers(http.client.HTTPMessage):
    """Parses its whole text only when that is needed, since most calls look at one header or none."""

    def __init__(self, head: str) -> None:
        self._head = head

    def get(self, name: str, failobj: Any = None) -> Any:
        if "_headers" in self.__dict__:  # The program may have changed them.
            return super().get(name, failobj)
        start = self._head.lower().find(f"\r\n{name.lower()}:")
        return failobj if start < 0 else self._head[start + len(name) + 3:].partition("\r\n")[0].strip(" \t")

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # pickle and copy ask an empty object for these
            raise AttributeError(name)
        message = http.client.HTTPMessage()
        for line in self._head.split("\r\n")[1:]:
            field, _, value = line.partition(":")
            message.set_raw(field, value.strip(" \t"))
        self.__dict__ = {**vars(message), **vars(self)}
        return object.__getattribute__(self, name)


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: Any  # the parsed JSON; the response to a repeated write may have none

    @property
    def revision(self) -> int:
        return int(self.headers.get("ETag", "0").strip('W/"'))  # a proxy that compresses puts W/ in front


_Response = tuple[int, str, bytearray]  # the status, the head and the body


class _Parser:
    """Reads the responses of one connection. Append what arrives to `buffer`, and call next() on `responses`, which
    gives None while it needs more. It raises ConnectionError if the bytes are no response, or end too early."""

    def __init__(self) -> None:
        self.buffer = bytearray()
        self.method = ""  # The method of the request whose response comes next.
        self.has_ended = False  # The peer has closed the connection.
        self.is_reusable = True  # The last response allows another request.
        self.depth = 1  # The peer takes this many requests at a time.
        self.responses = self._read_responses()

    def _read_responses(self) -> Iterator[_Response | None]:
        buffer = self.buffer
        while True:
            while (end := buffer.find(b"\r\n\r\n")) < 0:
                self._expect_more(_HEAD_BYTES_MAX)
                yield None
            head = buffer[:end].decode("latin-1")
            del buffer[:end + 4]
            # A node's usual head ends with the length or has no body, and needs no closer look.
            framed = head + "\r\ncontent-length: 0" if head[9:12] == "204" else head
            rest, _, digits = framed.lower().rpartition("\r\ncontent-length: ")
            is_usual = rest.startswith(_USUAL_STATUSES) and digits.isdecimal() and len(digits) < 9
            if is_usual and "connection:" not in rest and "transfer-encoding:" not in rest and self.method != "HEAD":
                if len(buffer) >= (size := int(digits)):
                    body = buffer[:size]
                    del buffer[:size]
                    yield int(head[9:12]), head, body
                    continue
            if not (first := _match_status(head)):
                raise ConnectionError("The response is not HTTP/1.1.")
            if (status := int(first[2])) >= 200:
                framing = dict(_find_framing(head.lower()))
                self.is_reusable = first[1] == "1" and "close" not in framing.get("connection", "")
                # A proxy may copy Keep-Alive, but it then does not name that header in its own Connection.
                sign = re.search(r"\bpipeline=([0-9]{1,6})", framing.get("keep-alive", ""))
                if sign and "keep-alive" in framing.get("connection", ""):
                    self.depth = max(int(sign[1]), 1)
                has_body = status not in (204, 304) and self.method != "HEAD"
                yield status, head, (yield from self._read_body(framing)) if has_body else bytearray()

    def _read_body(self, framing: dict[str, str]) -> Generator[None, None, bytearray]:
        if "chunked" in framing.get("transfer-encoding", ""):
            return (yield from self._read_chunks())
        if "content-length" in framing:
            if not (digits := framing["content-length"].rstrip()).isdecimal() or len(digits) > 18:
                raise ConnectionError("The response has an invalid Content-Length.")
            return (yield from self._read_bytes(int(digits)))
        self.is_reusable = False
        while not self.has_ended:
            yield None
        return (yield from self._read_bytes(len(self.buffer)))

    def _read_chunks(self) -> Generator[None, None, bytearray]:
        body = bytearray()
        while True:
            if not (digits := _match_chunk_size((yield from self._read_line()))):
                raise ConnectionError("The response has an invalid chunk.")
            if (size := int(digits[0], 16)) == 0:
                break
            body += (yield from self._read_bytes(size + 2))[:size]
        while (yield from self._read_line()):
            pass  # a trailer
        return body

    def _read_line(self) -> Generator[None, None, bytearray]:
        while (end := self.buffer.find(b"\r\n")) < 0:
            self._expect_more(_HEAD_BYTES_MAX)
            yield None
        return (yield from self._read_bytes(end + 2))[:end]

    def _read_bytes(self, size: int) -> Generator[None, None, bytearray]:
        while len(self.buffer) < size:
            self._expect_more(size)
            yield None
        data = self.buffer[:size]
        del self.buffer[:size]
        return data

    def _expect_more(self, bytes_max: int) -> None:
        if self.has_ended:
            raise ConnectionError("The connection was closed before the response was complete.")
        if len(self.buffer) > bytes_max:
            raise ConnectionError("The response has a line that is too long.")
