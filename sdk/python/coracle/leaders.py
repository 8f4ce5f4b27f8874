"""Finds the leader among the given nodes. A follower would ask the leader about each write and each default read."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from .messages import _Node, _Request, _Response
from .runtime import _Runtime

_SEARCH_AFTER_RESPONSES = 3  # A shorter program would gain nothing from finding the leader.
_SEARCH_EVERY_SECONDS = 5
_SEARCH_SECONDS = 2
_PROBE_HEADERS = ("authorization", "coracle-predecessor")

_is_data_path = re.compile(r"/v1/(?:collections|reads|changes)\b").match
_is_stale_read = re.compile(r"[?&]consistency=stale(?:&|$)").search
_find_term = re.compile(r"\n(?i:coracle-term): *(\d+)").search
_has_leader_role = re.compile(r"\n(?i:coracle-role): *leader\b").search


def _term_of(head: str) -> int:
    return int(found[1]) if (found := _find_term(head)) else 0


class _LeaderSearch:
    def __init__(
        self, nodes: Sequence[_Node], runtime: _Runtime[Any],
        exchange: Callable[[_Node, _Request], Awaitable[_Response]],
    ) -> None:
        self._nodes, self._runtime, self._exchange = nodes, runtime, exchange
        self._leader: _Node | None = None  # It is one of the given nodes.
        self._responses = 0
        self._term, self._next_at = 0, 0.0  # These are of the latest search.
        self._cancel: Callable[[], object] = lambda: None

    def node_for(self, request: _Request) -> _Node | None:
        """Returns the leader, if it is known and the request is for it. Other paths tell of the node itself."""
        leader, path = self._leader, request.path
        return leader if leader and (request.is_write or (_is_data_path(path) and not _is_stale_read(path))) else None

    def note_response(self, node: _Node, request: _Request, response: _Response) -> None:
        """Begins a search in each new term, and now and then while no leader is found. No call waits for it."""
        status, head, _ = response
        self._responses += 1
        if len(self._nodes) == 1 or status >= 500 or self._responses < _SEARCH_AFTER_RESPONSES:
            return
        term = _term_of(head)
        if not term or (term == self._term and self._leader):
            return
        if term <= self._term and time.monotonic() < self._next_at:
            return
        self._term, self._next_at = term, time.monotonic() + _SEARCH_EVERY_SECONDS
        # The response to a forwarded write has the leader's role.
        self._leader = node if not request.is_write and _has_leader_role(head) and node in self._nodes else None
        if not self._leader:
            # A node tells its role only to a client with some right, so the probe has the request's token.
            lines = {name: line for name, line in request.headers.items() if name in _PROBE_HEADERS}
            self._cancel = self._runtime.spawn(self._find(node, lines, term), "coracle probe")

    def note_failure(self, node: _Node) -> None:
        if self._leader is node:
            self._leader, self._next_at = None, time.monotonic() + _SEARCH_EVERY_SECONDS

    def stop(self) -> None:
        with suppress(RuntimeError):  # The event loop of the search has ended.
            self._cancel()

    async def _find(self, first: _Node, lines: dict[str, str], term: int) -> None:
        lines["connection"] = "Connection: close\r\n"  # The program may close its client meanwhile.
        probe = _Request("GET", "/livez", lines, b"", _SEARCH_SECONDS, "poll")
        for node in sorted(self._nodes, key=lambda each: each is not first):
            with suppress(OSError):
                status, head, _ = await self._exchange(node, probe)
                if status == 200 and _has_leader_role(head) and _term_of(head) >= term == self._term:
                    node.is_new, self._leader = False, node
                    return
