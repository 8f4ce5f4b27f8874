"""Stories of SQLite databases that keep times as numbers. A column has a unit, the times of some span of years, and
one odd value. The import is repeated, since a newer version must also accept the table that an older one has made."""

import re
from collections.abc import Callable
from datetime import datetime, timedelta
from itertools import product
from typing import NamedTuple

from generators.commands import OUTPUT_JSON, command, sqlite_files
from generators.shop import Shop
from programs import Step, Story

EPOCH = datetime(1970, 1, 1)
JULIAN_DAY_OF_EPOCH = 2440587.5
UNITS = {
    "seconds": timedelta(seconds=1), "milliseconds": timedelta(milliseconds=1),
    "microseconds": timedelta(microseconds=1), "Julian days": timedelta(days=1),
}
SPANS = {"births": (1940, 2010), "orders": (2020, 2025), "contracts": (1995, 2060)}
DECLARATIONS = ["seen DATETIME", "seen TIMESTAMP", "seen DATETIME NOT NULL DEFAULT 0", "seen_at INTEGER"]


def number_of(time: datetime, unit: str) -> str:
    if unit == "Julian days":
        return repr((time - EPOCH) / UNITS[unit] + JULIAN_DAY_OF_EPOCH)
    return str((time - EPOCH) // UNITS[unit])


def between(shop: Shop, first: datetime, last: datetime) -> datetime:
    return first + timedelta(seconds=shop.randrange(int((last - first).total_seconds())))


def near(time: datetime, days: int) -> Callable[[Shop, str], str]:
    return lambda shop, unit: number_of(between(shop, time, time + timedelta(days)), unit)


def in_other_unit(shop: Shop, unit: str) -> str:
    return near(datetime(2024, 1, 1), 365)(shop, shop.choice([other for other in UNITS if other != unit]))


# Near 1970, the numbers of a fine unit are as small as today's numbers of a coarse one.
ODD_VALUES: dict[str, Callable[[Shop, str], str]] = {
    "a day before 1970": near(EPOCH - timedelta(30), 30),
    "the first hour of 1970": lambda shop, unit: number_of(between(shop, EPOCH, EPOCH + timedelta(hours=1)), unit),
    "a day early in 1970": near(EPOCH, 30),
    "a day in the 1970s": near(EPOCH, 3650),
    "a day long ago": near(datetime(1700, 1, 1), 70000),
    "a day beyond 32 bits": near(datetime(2038, 1, 19), 30),
    "a day for never": lambda shop, unit: number_of(shop.one(datetime(9999, 12, 31), datetime(2999, 1, 1)), unit),
    "a value for none": lambda shop, unit: shop.one("0", "-1", "''", "NULL"),
    "another unit": in_other_unit,
}
COLUMNS = list(product(SPANS, UNITS, ODD_VALUES))


class Column(NamedTuple):
    unit: timedelta
    odd: float | None  # None for '' and NULL
    others: list[float]

    def near_1970(self) -> list[float]:
        """Returns the values within a month of that year's start. Some of the ordinary births lie there by chance."""
        values = self.others if self.odd is None else [self.odd, *self.others]
        return [each for each in values if abs(each) < timedelta(31) / self.unit]


def column_in(step: Step) -> Column:
    """Reads a story's column back from its script."""
    script = step.files["old.sql"].decode()
    unit, odd = re.match(r"-- \w+ in ([\w ]+), with .*: (.*)", script).groups()
    others = re.findall(r"\((.*?)\)", script.partition("VALUES")[2])
    others.remove(odd)
    return Column(UNITS[unit], None if odd in ("''", "NULL") else float(odd), [float(each) for each in others])


def story(shop: Shop) -> Story:
    (span, unit, odd), table = shop.in_turn(*COLUMNS), f"boats_{shop.turn}"
    first, last = (datetime(year, 1, 1) for year in SPANS[span])
    values = [number_of(between(shop, first, last), unit) for _ in range(shop.one(12, 30))]
    odd_value = ODD_VALUES[odd](shop, unit)
    values.insert(shop.randrange(len(values)), odd_value)
    declaration = shop.choice([each for each in DECLARATIONS if "NULL" not in values or "NOT NULL" not in each])
    script = "\n".join([
        f"-- {span} in {unit}, with {odd}: {odd_value}",
        f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, {declaration});",
        f"INSERT INTO {table} ({declaration.split()[0]}) VALUES ({'), ('.join(values)});",
    ])
    options = {"timezone": "UTC", "yes": True, **OUTPUT_JSON}
    return [command(["import", "old.db"], options, files=sqlite_files(script))] * 2


STORIES = {story: len(COLUMNS) // 2}
