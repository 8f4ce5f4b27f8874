"""The option `by` of add_all(). The node finds each row's document by that key.

The node also refuses a repeated key, but only within one request. So rows whose keys may be equal for any index form a
group, and a group stays in one batch."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from .arguments import _wrong
from .cluster import _Cluster
from .errors import Document
from .names import _require_stored_names, _steps
from .values import _parse_exactly, _stringify

_find_key_time = re.compile(r":\d\d").search
_match_key_time = re.compile(r"(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d(?::\d\d)?)(?:\.(\d+))?([Zz]|[-+]\d\d:\d\d)$").match


def _rough_form(value: object) -> object:
    """Returns what two JSON values share if an index may take them for equal."""
    if not isinstance(value, str):
        return repr(value) if isinstance(value, (list, dict)) else value
    if value[4:5] == "-" and (found := _match_key_time(value)):
        day, clock, fraction, zone = found.groups("")
        try:
            moment = datetime.fromisoformat(f"{day}T{clock}{'+00:00' if zone in 'Zz' else zone}")
        except ValueError:
            return value
        return moment, fraction.ljust(3, "0")[:3]
    return value.casefold()


def _names_of_key(by: object) -> Sequence[str]:
    names = by.split(",") if isinstance(by, str) else by
    if not isinstance(names, Sequence) or not names or not all(isinstance(name, str) and name for name in names):
        raise _wrong("by", by, "a field's name, or a list of names")
    return names


class _ImportKey:
    """Lines are known by their numbers."""

    def __init__(self, db: _Cluster, model: Any, by: object) -> None:
        names = _names_of_key(by)
        self.parameter, self._db, self._paths = ",".join(names), db, [_steps(name) for name in names]
        if model:
            _require_stored_names(model, self._paths)
        self._first_lines: dict[object, tuple[int, list[object]]] = {}  # of each group, by its rough key
        self._groups: dict[int, dict[str, int]] = {}  # for each line in one: its lines, by their exact keys

    def _values_of(self, row: Mapping[str, Any]) -> list[Any]:
        values = []
        for steps in self._paths:
            value: Any = row
            for step in steps:
                if isinstance(value, (dict, Mapping)):
                    value = value.get(step)
                else:
                    is_element = isinstance(value, (list, tuple)) and step.isdecimal() and int(step) < len(value)
                    value = value[int(step)] if is_element else None
            if type(value) is not str and type(value) is not int:
                value = _parse_exactly(_stringify(value, self._db._time_format).encode())
            values.append(str(value) if steps == ("id",) and value is not None else value)
        return values

    def are_plain_and_distinct(self, rows: Sequence[Any]) -> bool:
        """Tells quickly that all rows are dicts, and that no index can take two of their keys for equal. It may say no
        although they are."""
        if {*map(type, rows)} != {dict} or any(len(steps) > 1 or steps == ("id",) for steps in self._paths):
            return False
        if not {type(row["id"]) for row in rows if "id" in row} <= {int, str, type(None)}:
            return False
        columns: list[Iterable[object]] = []
        for (name,) in self._paths:
            values = [row.get(name) for row in rows]
            kinds = {*map(type, values)}
            if kinds != {int} and (kinds != {str} or _find_key_time("\n".join(values))):
                return False
            columns.append(values if kinds == {int} else map(str.casefold, values))
        return len({*(columns[0] if len(columns) == 1 else zip(*columns))}) == len(rows)

    def part_of(self, row: Mapping[str, Any]) -> Document:
        """Returns only the id and the key of a row."""
        part: Document = {"id": row.get("id")}
        for steps, value in zip(self._paths, self._values_of(row)):
            holder = part
            for step in steps[:-1]:
                holder = holder.setdefault(step, {})
            holder[steps[-1]] = value
        return part

    def note(self, number: int, row: Mapping[str, Any]) -> int | None:
        """Adds the line to the group of its key. Returns an earlier line if that has the very same key: this needs no
        node, and thousands of such lines would not fit into a batch."""
        values = self._values_of(row)
        if None in values or "" in values:
            return None  # The node refuses it.
        rough = _rough_form(values[0]) if len(values) == 1 else tuple(map(_rough_form, values))
        first, first_values = self._first_lines.setdefault(rough, (number, values))
        if first == number:
            return None

        group = self._groups.setdefault(first, {_stringify(first_values): first})
        earlier = group.setdefault(_stringify(values), number)
        if earlier != number:
            return earlier
        self._groups[number] = group
        return None

    def group_of(self, number: int) -> Iterable[int]:
        return self._groups[number].values() if number in self._groups else (number,)

    def grouped(self, numbers: Iterable[int]) -> Iterator[list[int]]:
        """Each line brings the other lines of its group along, if they are among `numbers`."""
        numbers = list(numbers)
        waiting = self._groups.keys() & numbers
        for number in numbers:
            if number not in self._groups:
                yield [number]
            elif number in waiting:
                yield [each for each in self.group_of(number) if each in waiting]
                waiting.difference_update(self.group_of(number))
