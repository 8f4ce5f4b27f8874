"""The argument `buckets` of groups(). Nodes have no time zones, so the client turns days and months into edges."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone, tzinfo
from decimal import Decimal
from typing import Any, Literal, NamedTuple, Union

from .arguments import Number, _wrong
from .errors import Document
from .joins import _AddedFields
from .microseconds import _target_paths
from .names import _Steps, _steps
from .values import _encode_other, _kind_of, _TimeFormat, _utc_text

_PERIODS_MAX = 3999
_PERIOD_NAME_LENGTHS = {"day": 10, "week": 10, "month": 7, "year": 4}


@dataclass(frozen=True)
class Periods:
    """The periods of a calendar, from the one that has `first` to the one that has `last`. Weeks begin on Monday.

    The field holds ISO 8601 times or plain dates, or with `epoch` numbers since 1970."""

    _coracle_kind = "periods"
    every: Literal["day", "week", "month", "year"]
    time_zone: str | tzinfo
    first: date | str
    last: date | str
    epoch: Literal["seconds", "milliseconds"] | None = None


Buckets = Union[Sequence[Number], Sequence[Union[str, date]], Periods, None]


class _PeriodNames(NamedTuple):
    field: str
    by_edge: dict[object, str]

    def rename(self, row: Document) -> Document:
        """Returns the group with its period's name in place of the edge."""
        name = self.by_edge.get(row["group"].get(self.field))
        return {**row, "group": {**row["group"], self.field: name}} if name else row


def _time_zone(given: object) -> tzinfo:
    from zoneinfo import ZoneInfo  # Few programs need it.

    if isinstance(given, tzinfo):
        # A zone of pytz has a wrong offset if it is simply put into a datetime.
        if not getattr(given, "zone", None):
            return given
        given = str(given)
    if not isinstance(given, str):
        raise _wrong("time_zone", given, 'a tzinfo, or a name such as "Europe/Berlin"')
    try:
        return timezone.utc if given == "UTC" else ZoneInfo(given)
    except (KeyError, OSError) as error:
        raise ValueError(f"The time zone {given!r} is unknown. Check its name, or install tzdata.") from error


def _calendar_day(what: str, given: Any, zone: tzinfo) -> date:
    if isinstance(given, datetime):
        return (given.astimezone(zone) if given.tzinfo else given).date()
    with suppress(TypeError, ValueError):
        return given if isinstance(given, date) else date.fromisoformat(given)
    raise _wrong(what, given, 'a date, a datetime, or a day such as "2026-12-31"')


def _first_day_of_period(every: str, day: date, n: int) -> date:
    """Returns the first day of the period that is `n` periods after that of `day`."""
    if every == "year":
        return date(day.year + n, 1, 1)
    if every == "month":
        years, month = divmod(day.month - 1 + n, 12)
        return date(day.year + years, month + 1, 1)
    return day + timedelta(7 * n - day.weekday() if every == "week" else n)


def _edge_of_moment(moment: datetime, epoch: str | None) -> object:
    if epoch:
        return int(moment.timestamp()) * (1000 if epoch == "milliseconds" else 1)
    # Without its last zeros, a time sorts before all its spellings, such as 23:00Z and 23:00:00.000+00:00.
    return re.sub(r"(((T00)?:00)?:00)?\+00:00$", "", moment.astimezone(timezone.utc).isoformat())


def _mark_edge(edge: object, day: str) -> object:
    """West of Greenwich, a plain date sorts before the moment at which its day begins. The mark tells a node to count
    it for that day."""
    return f"{edge} day" if str(edge).startswith(f"{day}T") else edge


def _names_of_periods(periods: Periods) -> dict[object, str]:
    if periods.every not in _PERIOD_NAME_LENGTHS:
        raise _wrong("every", periods.every, '"day", "week", "month" or "year"')
    if periods.epoch not in (None, "seconds", "milliseconds"):
        raise _wrong("epoch", periods.epoch, '"seconds", "milliseconds" or None')
    zone = _time_zone(periods.time_zone)
    first, last = _calendar_day("first", periods.first, zone), _calendar_day("last", periods.last, zone)
    if last < first:
        raise ValueError("In buckets, `last` is before `first`.")
    days = {}
    for n in range(_PERIODS_MAX + 1):
        day = _first_day_of_period(periods.every, first, n)
        # If the clocks skip or repeat midnight, this has the offset from before that. A day that the zone has skipped
        # has the same edge as the next, which replaces it.
        start = datetime(day.year, day.month, day.day, tzinfo=zone)
        days[_edge_of_moment(start, periods.epoch)] = day.isoformat()
        if day > last:
            return {_mark_edge(edge, text): text[:_PERIOD_NAME_LENGTHS[periods.every]] for edge, text in days.items()}
    raise ValueError(f"buckets can have {_PERIODS_MAX} periods. Choose longer periods, or a shorter time.")


def _encode_edge(edge: object, steps: _Steps, time_format: _TimeFormat) -> object:
    """A time keeps its microseconds if its field does."""
    if not isinstance(edge, date):
        return edge
    if not (isinstance(edge, datetime) and edge.utcoffset() is not None and (paths := _target_paths(edge))):
        return _encode_other(time_format, edge)
    names = [step for step in steps if step != "*" and not step.isdigit()]
    return _utc_text(edge, is_exact=any(names == [step for step in path if step != "*"] for path in paths))


def _encode_buckets(
    buckets: Any, by: str | None, time_format: _TimeFormat, added: _AddedFields | None
) -> tuple[list[object] | None, _PeriodNames | None]:
    """Returns the edges, and their names if they are those of periods."""
    if buckets is None:
        return None, None
    if not (field := re.match(r'("(?:\\.|[^"\\])*")|[^,]+', by or "")):
        raise TypeError("buckets divides the first field of `by`, but `by` is missing.")
    if _kind_of(buckets) == "periods":
        names = _names_of_periods(buckets)
        return list(names), _PeriodNames(json.loads(field[1]) if field[1] else field[0], names)
    if not isinstance(buckets, Sequence) or isinstance(buckets, (str, bytes)):
        raise _wrong("buckets", buckets, "a list of edges such as [0, 10, 100], or Periods(...)")
    for edge in buckets:
        if isinstance(edge, bool) or not isinstance(edge, (int, float, Decimal, str, date)):
            raise _wrong("An edge of buckets", edge, "a number, a string or a date")

    def encode(steps: _Steps) -> list[object]:
        return [_encode_edge(edge, steps, time_format) for edge in buckets]

    path = _steps(json.loads(field[1]) if field[1] else field[0])
    return (added.encode_for(path, encode) if added else encode(path)), None
