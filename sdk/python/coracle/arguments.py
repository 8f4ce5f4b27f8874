"""Checks arguments before anything is sent, and turns them into the parts of a request.

The client checks types; names of fields and ranges are left to the node. Numbers may come as text, as they do from a
URL or the environment."""

from __future__ import annotations

import inspect
import math
import re
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from enum import Enum
from typing import TYPE_CHECKING, Any, Literal, Union
from urllib.parse import quote

from .calls import _Blocking
from .values import _describe, _is_uuid, _kind_of, _stringify

if TYPE_CHECKING:
    from uuid import UUID

Id = Union[str, int, "UUID", Enum]
Number = Union[int, float, Decimal]
Fields = Union[str, Sequence[str], None]
Expiry = Union[int, Literal["keep"], None]
Timestamps = Union[Literal["keep"], None]

_is_plain_segment = re.compile(r"[-\w][-.\w]*", re.ASCII).fullmatch
_ESCAPES = [quote(bytes([code]), safe="") for code in range(256)]


def _wrong(what: str, value: object, takes: str) -> TypeError:
    return TypeError(f"{what} is {_describe(value)}, but must be {takes}.")


def _name(name: object, what: str = "A name or an id") -> str:
    """Returns the text of a name or an id. It rejects one that would give another path, which no node could notice."""
    if type(name) is str and name not in ("", ".", ".."):
        return name
    if type(name) is int:
        return str(name)
    value = name.value if isinstance(name, Enum) else name
    if isinstance(value, str) and value not in ("", ".", ".."):
        return str.__str__(value)  # A subclass may print itself as something else.
    if isinstance(value, int) and not isinstance(value, bool):
        return int.__repr__(value)
    if _is_uuid(value):
        return str(value)
    raise _wrong(what, name, 'an integer, or a string other than "", "." and ".."')


def _collection_name(collection: Any) -> str:
    return _name(collection.name if _kind_of(collection) == "collection" else collection, "The name of a collection")


def _segment(name: object) -> str:
    if type(name) is int:
        return str(name)
    return name if type(name) is str and _is_plain_segment(name) else _escaped(_name(name))


def _escaped(text: str) -> str:
    """Like quote(), which is slow to start."""
    return text.encode().decode("latin-1").translate(_ESCAPES)


def _count(what: str, value: object, word: str = "") -> int:
    """`word` is only for the message: it is what the argument takes beside numbers."""
    if type(value) is int and 0 <= value < 2**63:
        return value
    takes = "a whole number that is not negative" + (word and f', or "{word}"')
    if isinstance(value, str) and value.isascii() and value.isdigit():
        return int(value)
    if isinstance(value, bool) or not isinstance(value, (int, float, Decimal)) or not math.isfinite(value) or value % 1:
        raise _wrong(what, value, takes)
    if value < 0:
        raise ValueError(*_wrong(what, value, takes).args)
    return int(value)


def _optional_count(what: str, value: object) -> int | None:
    return None if value is None else _count(what, value)


def _positive(what: str, value: object) -> int:
    if type(value) is int and 0 < value < 2**63:
        return value
    with suppress(TypeError, ValueError):
        if count := _count(what, value):
            return count
    raise _wrong(what, value, "a whole number above 0")


def _seconds(what: str, value: Any) -> float:
    """It may be negative, as the time until a deadline is once that has passed."""
    with suppress(TypeError, ValueError):
        if not isinstance(value, bool) and not math.isnan(float(value)):
            return float(value)
    raise _wrong(what, value, "a number of seconds")


def _timeout(what: str, value: object) -> float:
    if (seconds := _seconds(what, value)) <= 0:
        raise _wrong(what, value, "a number of seconds above 0")
    return min(seconds, 2e6)  # Sockets and timers refuse much longer times.


def _flag(what: str, value: object) -> bool | None:
    if value is not None and value not in (True, False, "true", "false"):
        raise _wrong(what, value, "True or False")
    return None if value is None else value in (True, "true")


def _fields(what: str, value: object) -> str | None:
    """A set has no order, and a dict or a pair may be an order in MongoDB's form."""
    if value is None or isinstance(value, str):
        return value
    is_list = isinstance(value, Iterable) and not isinstance(value, (Mapping, set, frozenset, bytes))
    names: list[Any] = list(value) if is_list else [value]  # type: ignore[call-overload]
    if not all(isinstance(name, str) or (type(name) is int and name >= 0) for name in names):
        example = '["team", "-created"]. A minus descends' if what == "sort" else '["team", "created"]'
        raise _wrong(what, value, f"a field's name or a list of names, such as {example}")
    return ",".join(name if isinstance(name, str) else str(name) for name in names)


def _function(what: str, value: object, db: object) -> None:
    if not callable(value):
        raise _wrong(what, value, "a function")
    if isinstance(db, _Blocking) and inspect.iscoroutinefunction(value):
        raise TypeError(f"{what} is an `async def` function, which only AsyncCoracle can wait for.")


def _write_options(expires_in: object, renew: object = None, create: object = None) -> dict[str, Any]:
    """Returns the options of a write that are given. A URL and a transaction have the same names for them."""
    options: dict[str, Any] = {}
    if expires_in is not None:
        options["expires_in"] = "keep" if expires_in == "keep" else _count("expires_in", expires_in, "keep")
    if renew is not None:
        options["renew"] = _flag("renew", renew)
    if create is not None and create is not False and _flag("create", create):
        options["create"] = True
    return options


def _timestamps_option(timestamps: object) -> dict[str, Any]:
    if timestamps not in (None, "keep"):
        raise _wrong("timestamps", timestamps, '"keep" or None')
    return {"timestamps": timestamps} if timestamps else {}


class _LeftOut:
    """The default of a condition. None is refused, since an unset variable must not drop the condition."""

    def __repr__(self) -> str:
        return "<no condition>"


_LEFT_OUT: Any = _LeftOut()


def _conditions(if_revision: object, if_missing: object = False) -> dict[str, str]:
    if if_revision is None:
        raise TypeError("if_revision is None, so any version would match. Give it a revision, or leave it out.")
    headers = {} if if_revision is _LEFT_OUT else {"If-Match": f'"{_count("if_revision", if_revision)}"'}
    if if_missing is not False and _flag("if_missing", if_missing):
        headers["If-None-Match"] = "*"
    return headers


def _query(filters: Sequence[str] = (), /, **parameters: object) -> str:
    """Leaves out the parameters that are None."""
    pairs = list(filters)
    for name, value in parameters.items():
        if value is not None:
            pairs.append(f"{name}={_escaped(value if isinstance(value, str) else _stringify(value))}")
    return "?" + "&".join(pairs) if pairs else ""


def _rows_of(call: str, rows: object) -> Iterable[object]:
    if not isinstance(rows, Iterable) or isinstance(rows, (str, bytes, Mapping, Awaitable)):
        raise _wrong(f"The argument of {call}()", rows, "a list or another iterable of documents")
    return rows
