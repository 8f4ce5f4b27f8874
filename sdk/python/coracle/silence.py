"""Tells a silent node from a slow call. A frozen process or a vanished host closes no connection, so its calls would
wait a whole attempt. sdk/js/src/silence.js has the rules.

The waiting calls drive the probes, so a client whose calls are quick has no thread or task for them."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from .messages import _Node, _Request, _Response
from .runtime import _Runtime

_OVERDUE_SECONDS = 0.25  # for a call, and for a probe
_QUIET_SECONDS = 0.5  # A node that has responded within this time gets no probe.
_PATIENCE_SECONDS = 0.5
_PROBE_EXTRA_SECONDS = 2  # A probe ends this long after the patience.
_DEPARTURES_KEPT_SECONDS = 20
_DETOUR_SECONDS = 1
_CHECK_EVERY_SECONDS = 0.05  # while a probe is under way


class _Silence(TimeoutError):
    """Ends an attempt early. The node may only have paused, so the call gets the time of one more attempt."""


class _Suspicion:
    """A probe of one node, and those of the others if it is overdue."""

    def __init__(self, began: float, patience: float) -> None:
        self.began, self.decides_at, self.ends_at = began, began + patience, began + patience + _PROBE_EXTRA_SECONDS
        self.has_asked_others = False
        self.better: _Node | None = None  # The first other node that has responded.
        self.cancels: list[Callable[[], object]] = []

    def end(self) -> None:
        self.ends_at = -math.inf
        for cancel in self.cancels:
            with suppress(RuntimeError):  # The event loop of the probe has ended.
                cancel()


class _Monitor:
    def __init__(
        self, nodes: Sequence[_Node], runtime: _Runtime[Any],
        exchange: Callable[[_Node, _Request], Awaitable[_Response]],
    ) -> None:
        self._nodes, self._runtime, self._exchange = nodes, runtime, exchange
        self._suspicions: dict[_Node, _Suspicion] = {}
        self._departures: list[float] = []
        self._deciding = threading.Lock()

    def watch(self, node: _Node, request: _Request) -> None:
        """Call it before each attempt."""
        request.sent_at = time.monotonic()
        request.check = self._check if len(self._nodes) > 1 or node is not self._nodes[0] else None

    def instead_of(self, node: _Node) -> _Node:
        """Followers redirect to a silent leader until they have elected another, so it is avoided for a while."""
        suspicion = self._suspicions.get(node)
        if suspicion and suspicion.better and time.monotonic() < node.silent_at + _DETOUR_SECONDS:
            return suspicion.better
        return node

    def stop(self) -> None:
        for suspicion in list(self._suspicions.values()):
            suspicion.end()

    def _check(self, node: _Node, request: _Request) -> float:
        now = time.monotonic()
        due = max(request.sent_at + _OVERDUE_SECONDS, node.heard_at + _QUIET_SECONDS)
        if node.silent_at < request.sent_at and now >= due and self._deciding.acquire(blocking=False):
            try:
                self._advance(node, now)
            finally:
                self._deciding.release()
        if node.silent_at < request.sent_at:
            return due - now if now < due else _CHECK_EVERY_SECONDS
        if now < request.leaves_until:
            raise _Silence("The node is silent, while another one responds.")
        return math.inf

    def _advance(self, node: _Node, now: float) -> None:
        suspicion = self._suspicions.get(node)
        if not suspicion or node.heard_at >= suspicion.began or now >= suspicion.ends_at:
            if suspicion:
                suspicion.end()
            # A client that leaves nodes again and again probably mistakes a slow link for silence.
            self._departures = [at for at in self._departures if now < at + _DEPARTURES_KEPT_SECONDS]
            suspicion = self._suspicions[node] = _Suspicion(now, _PATIENCE_SECONDS * max(len(self._departures), 1) ** 2)
            self._start_probe(node, suspicion, is_other=False)
        elif not suspicion.has_asked_others and now >= suspicion.began + _OVERDUE_SECONDS:
            suspicion.has_asked_others = True
            for other in self._nodes:
                if other is not node:
                    self._start_probe(other, suspicion, is_other=True)
        elif suspicion.better and now >= suspicion.decides_at:
            node.silent_at = now
            self._departures.append(now)
            suspicion.end()

    def _start_probe(self, node: _Node, suspicion: _Suspicion, is_other: bool) -> None:
        asked_at = time.monotonic()
        # Only the node of a long call is asked again soon.
        lines = {"connection": "Connection: close\r\n"} if is_other else {}
        request = _Request("GET", "/livez", lines, b"", max(suspicion.ends_at - asked_at, _OVERDUE_SECONDS), "poll")

        async def probe() -> None:
            with suppress(OSError):
                status, _, _ = await self._exchange(node, request)  # The transport sets `heard_at`.
                if is_other and status < 500 and not suspicion.better:  # A proxy says 502 for a node that is down.
                    now = time.monotonic()
                    # A slow link or a busy program delays both probes.
                    suspicion.decides_at = max(suspicion.decides_at, now + 2 * (now - asked_at))
                    node.is_new, suspicion.better = False, node

        coroutine = probe()
        try:
            suspicion.cancels.append(self._runtime.spawn(coroutine, "coracle probe"))
        except RuntimeError:  # No thread can start, as while the program ends.
            coroutine.close()
            suspicion.end()
