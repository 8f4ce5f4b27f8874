"""Time, and the ids that are made from it."""

from __future__ import annotations

import os
import random
import time
from collections.abc import Callable

_ID_DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
_ID_DIGIT_PAIRS = [first + second for first in _ID_DIGITS for second in _ID_DIGITS]

_last_id = 0


def _new_id() -> str:
    """Returns a ULID that is greater than the one before."""
    global _last_id
    number = max(time.time_ns() // 1_000_000 << 80, _last_id) + int.from_bytes(os.urandom(8), "big") + 1
    _last_id = number
    return "".join([_ID_DIGIT_PAIRS[number >> shift & 1023] for shift in range(120, -1, -10)])


def _stopwatch() -> Callable[[], float]:
    """Returns a function that tells the seconds since now. It uses two clocks, since the monotonic one may stand still
    while the machine sleeps, and the other one may be set back."""
    monotonic, wall = time.monotonic(), time.time()
    return lambda: max(time.monotonic() - monotonic, time.time() - wall)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _backoff_seconds(failures: int, first: float = 0.005, longest: float = 0.25) -> float:
    """The pause is random, so that clients that have failed together do not retry together."""
    return min(first * (1 << min(failures, 10)), longest) * random.uniform(0.5, 1.5)
