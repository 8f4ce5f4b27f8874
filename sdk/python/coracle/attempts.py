"""Numbers the attempts of the writes that no idempotency key protects. The leader can then refuse an attempt that
arrives after a later one. docs/internals/http.md has the rules."""

from __future__ import annotations

import itertools
import os
import re

from .errors import CoracleError
from .messages import _Request

# Documents, collections and transactions. Requests for other paths ignore a key.
_KEYED_PATH = re.compile(r"/v1/(?:collections/[^/?]+(?:/[^/?]+)?|transactions)(?:\?|$)")
_ATTEMPT = re.compile(r"(\battempt=[^.,\s]+)[^,\s]*")


def _new_attempt_id() -> str:
    """Returns a preference for requests that are sent one after the other. Each ends the attempts before it."""
    return f"attempt={os.urandom(16).hex()}"


def _takes_effect_once(request: _Request) -> bool:
    """Tells whether a late copy of the write is harmless as it is."""
    if "idempotency-key" in request.headers:
        return bool(_KEYED_PATH.match(request.path))
    return "*" not in request.headers.get("if-match", "*")


class _Attempts:
    def __init__(self) -> None:
        self._numbers = itertools.count(1)
        self._stamp = "0"  # The leader tells its stamp when it refuses another.

    def number(self, request: _Request) -> None:
        """Prepares the write's next attempt."""
        line = request.headers.get("prefer", "")
        if not (line and _ATTEMPT.search(line)):
            if not request.may_repeat or _takes_effect_once(request):
                return
            start = f"{line.rstrip()}," if line else "Prefer:"
            line = f"{start} {_new_attempt_id()}\r\n"
        end = f".{next(self._numbers)}.{self._stamp}"
        request.headers["prefer"] = _ATTEMPT.sub(lambda found: found[1] + end, line)

    def learn_stamp(self, error: CoracleError) -> bool:
        """Takes the stamp, and returns True, if the error is the leader's refusal of an attempt."""
        stamp = str(error.problem.get("stamp"))
        if error.code != "stale_attempt" or not re.fullmatch(r"\w+", stamp, re.ASCII):
            return False
        self._stamp = stamp
        return True
