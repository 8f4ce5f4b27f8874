"""JSON that keeps all digits, and refuses what it cannot hold."""

from __future__ import annotations

import functools
import json
import re
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import date, datetime, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, Literal, get_args

from .clock import _new_id
from .errors import Document
from .microseconds import _target_paths
from .models import _is_model
from .round_trips import _checked_dump


def _kind_of(value: object) -> str | None:
    """A program may have two copies of this client, such as the package and the single file. So classes whose objects
    are passed to calls have a mark. No JSON can imitate an attribute of a class."""
    return getattr(type(value), "_coracle_kind", None)


class _Change:
    """An operation of a JSON patch that does not know its path yet. It is no dataclass and has no __dict__, since
    pydantic and FastAPI would turn those into plain fields, which a patch would then store."""

    __slots__ = ("operation",)
    _coracle_kind = "change"

    def __init__(self, operation: Document) -> None:
        self.operation = operation

    def __eq__(self, other: Any) -> bool:
        if _kind_of(other) != "change":
            return NotImplemented
        return bool(self.operation == other.operation)

    def __reduce__(self) -> tuple[type, tuple[Document]]:
        return type(self), (self.operation,)  # The oldest protocols of pickle cannot save slots.

    def __repr__(self) -> str:
        return f"{self.operation['op']}({self.operation['value']!r})"


@dataclass
class _Encoded:
    """A body that is sent as it is. The response to NDJSON is read as a list."""

    text: str | bytes
    is_ndjson: bool = False
    is_exact: bool = False  # The response is read with _parse_exactly().


def _is_uuid(value: object) -> bool:
    """A program that has a UUID has imported the module. Others need not pay for that."""
    return "uuid" in sys.modules and isinstance(value, sys.modules["uuid"].UUID)


def _describe(value: object) -> str:
    """Names a value in an error. Of an object it tells only the class, since its fields may be secret."""
    if value is None or isinstance(value, (str, int, float, Decimal)):
        return f"{value!r:.60}"
    return "something that was not awaited" if hasattr(value, "__await__") else f"of the type {type(value).__name__}"


# ---- Writing

_TimeFormat = Literal["javascript", "isoformat"]

_MARK = _new_id()  # json.dumps() sees a Decimal as a string that begins with this
_split_at_decimals = re.compile(f'"{_MARK}([^"]+)"').split


def _utc_text(time: datetime, is_exact: bool) -> str:
    return time.astimezone(timezone.utc).isoformat("T", "microseconds" if is_exact else "milliseconds")[:-6] + "Z"


def _encode_other(time_format: _TimeFormat, value: Any) -> object:
    if type(value) is datetime and time_format == "javascript" and not value.microsecond % 1000:
        if (text := value.isoformat("T", "milliseconds"))[23:] == "+00:00":  # A time that was read needs no conversion.
            return text[:23] + "Z"
    if isinstance(value, Decimal) and value.is_finite():
        return f"{_MARK}{value}"
    if isinstance(value, datetime) and value.utcoffset() is not None:
        # Times are compared as text, so each moment must have one spelling.
        if time_format == "isoformat":
            return value.astimezone(timezone.utc).isoformat()
        return _utc_text(value, value.microsecond % 1000 != 0 and bool(_target_paths(value)))
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Enum):
        return value.value
    if _is_uuid(value):
        return str(value)
    if _is_model(type(value)):
        return _checked_dump(value, _THROUGH_JSON[time_format])
    if _kind_of(value) == "change":
        changes = "increment(), compute(), include(), exclude() and set_to()"
        raise TypeError(f"{changes} work only in a patch, as the value of a field.")
    if _kind_of(value) == "operators":
        raise TypeError("An operator such as gt() works only in a filter, as the value of a field.")
    raise TypeError(f"JSON cannot hold a value that is {_describe(value)}. Convert it first.")


_ENCODERS = {
    each: json.JSONEncoder(
        ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=functools.partial(_encode_other, each)
    )
    for each in get_args(_TimeFormat)
}


def _stringify(value: object, time_format: _TimeFormat = "javascript") -> str:
    """A value that comes from the program needs its client's `time_format`."""
    if type(value) is int:  # A filter has many, and the encoder is slow to start.
        return repr(value)
    if type(value) is bool:
        return "true" if value else "false"
    text = _ENCODERS[time_format].encode(value)
    return "".join(_split_at_decimals(text)) if _MARK in text else text


# ---- Reading

_INT_DIGITS_MAX = 1000  # int() refuses very long numbers
_INT_STRIDE = 20  # A very long integer shows even if only one of so many bytes is looked at.
_SAMPLE_BYTES = 4096  # The beginning of a text stands for all of it.
_BYTES_PER_FRACTION_MIN = 50  # A search of so many bytes for long numbers takes as long as the check of one fraction.
_SHAPES = bytes.maketrans(b"123456789.+-E", b"000000000000e")
_find_long_exponent = re.compile(rb"e000+(?![^,\]}\s])").search  # A UUID or a hash may look alike, but goes on.


def _parse_float(text: str) -> float | Decimal:
    if len(text) <= 15 and "e" not in text and "E" not in text:  # A float holds any number of 15 digits.
        return float(text)
    number = float(text)
    return number if repr(number) == text or Decimal(repr(number)) == Decimal(text) else Decimal(text)


def _parse_int(text: str) -> int | Decimal:
    return int(text) if len(text) <= _INT_DIGITS_MAX else Decimal(text)


def _may_have_long_integer(data: bytes | bytearray) -> bool:
    digits = b"0" * (_INT_DIGITS_MAX // _INT_STRIDE)
    return len(data) > _INT_DIGITS_MAX and digits in data[::_INT_STRIDE].translate(_SHAPES)


def _needs_checked_fractions(data: bytes | bytearray) -> bool:
    """A few fractions are simply checked one by one. Among many, one search for a long one is quicker."""
    if data.count(b".", 0, _SAMPLE_BYTES) * _BYTES_PER_FRACTION_MIN <= min(len(data), _SAMPLE_BYTES):
        return True
    shape = data.translate(_SHAPES)
    # A float holds any number of 15 digits whose exponent is small.
    return b"0" * 16 in shape or _find_long_exponent(shape) is not None


def _json_parser(parse_float: Callable[[str], Any] | None) -> Callable[[bytes | bytearray], Any]:
    """Returns a function that parses JSON. Without `parse_float`, a fraction is a float unless that would round it."""
    unchecked = json.JSONDecoder()
    checks_fractions = json.JSONDecoder(parse_float=parse_float or _parse_float)
    careful = json.JSONDecoder(parse_float=parse_float or _parse_float, parse_int=_parse_int)

    def parse(data: bytes | bytearray) -> Any:
        text = data.decode()
        if _may_have_long_integer(data):
            decoder = careful
        else:
            decoder = checks_fractions if parse_float or _needs_checked_fractions(data) else unchecked
        if text[:1] == "{" and text[-1] == "}":  # This saves the search for spaces, a third of a small document's time.
            value, end = decoder.raw_decode(text)
            if end == len(text):
                return value
        return decoder.decode(text)

    return parse


_parse_exactly = _json_parser(Decimal)  # for values that go back to a node


def _through_json(time_format: _TimeFormat, value: object, parse: Callable[[bytes], Any] = _json_parser(None)) -> Any:
    """Returns the value as a read would give it."""
    return parse(_stringify(value, time_format).encode())


_THROUGH_JSON = {each: functools.partial(_through_json, each) for each in get_args(_TimeFormat)}
