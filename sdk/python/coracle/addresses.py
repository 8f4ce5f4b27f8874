"""The rules of both transports for choosing a connection. One name or one address may stand for several nodes, as a
balancer's does. Only a new connection can then get away from a node that has failed."""

from __future__ import annotations

import select
import time
from collections.abc import Iterator, Sequence
from typing import Any

from .errors import _is_peer_failure
from .messages import _Node, _Response

_IDLE_SECONDS_MAX = 4  # A NAT or a balancer forgets idle connections without telling either side.
_FAILED_ADDRESSES_MAX = 64


def _addresses_to_try(node: _Node, found: Sequence[Any], seconds: float) -> Iterator[tuple[Any, Any, float]]:
    """Takes the result of getaddrinfo(). Yields the arguments of socket(), the address, and its share of the time.
    The address that has failed last comes last."""
    order = {address: position for position, address in enumerate(node.failed_addresses)}
    for *kind, _, address in sorted(found, key=lambda each: order.get(each[4], -1)):
        yield kind, address, max(seconds / len(found), min(seconds, 2))


def _note_failure(node: _Node, address: object) -> None:
    others = [each for each in node.failed_addresses if each != address]
    node.failed_addresses = [*others, address][-_FAILED_ADDRESSES_MAX:]


def _shows_failure(response: _Response) -> bool:
    """A busy node works, and new connections would add to its load."""
    return _is_peer_failure(response[0]) and b'"code":"busy"' not in response[2]


def _is_stale(connection: Any, idle_since: float) -> bool:
    """Tells whether an idle socket is closed or too old. A write that was sent on it would have an unknown outcome.
    `idle_since` is a time of day, since the monotonic clock may stand still while the machine is suspended."""
    idle_seconds = time.time() - idle_since
    if not 0 <= idle_seconds < _IDLE_SECONDS_MAX:
        return True
    if idle_seconds < 0.001:  # Calls in a tight loop save the system call.
        return False
    if not hasattr(select, "poll"):  # Windows lacks it. Elsewhere select() refuses high descriptors.
        return bool(select.select([connection], [], [], 0)[0])
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))
