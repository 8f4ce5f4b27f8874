"""A small model of the order of sorts (docs/reference/queries.md), and random values for it: times in many forms and
zones, dates, and strings that only look like them. It shares no code with the node."""

import random
import re
from datetime import datetime, timedelta
from typing import Any

MISSING = object()
ZONED = re.compile(r"(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(?:(:\d\d)(?:\.(\d+))?)?"
                   r"(?:[Zz]| UTC| ?([+-])(\d\d):?(\d\d)?)(?:\[.*\])?")

# A form has a separator, the digits of the fraction (None: no seconds either), a zone, and its offset in minutes.
Form = tuple[str, int | None, str, int]
UTC_ZONES = [("Z", 0), ("+00:00", 0)]
OTHER_ZONES = [("z", 0), (" UTC", 0), ("+00", 0), ("+01:00", 60), ("-05:00", -300), ("+0530", 330), ("+14", 840),
               (" -1200", -720), ("+01:00[Europe/Paris]", 60), ("+00:19", 19)]
MIDNIGHT = datetime(2026, 3, 1)
ODD_VALUES = ["2026-02-28", "2026-03-01", "2026-03-02", "2026-03", "2026", "2026-03-01-b", "2026-02-28T23:59:60Z",
              "2026-03-01T00:29:60+01:00", "2026-03-01T00:00:00 CET", "2026-02-30T00:00:00Z", "", "12", "never",
              "Never", "+", None, 5, True]


def in_utc(text: str) -> str:
    """Returns the text by which a string sorts. That is the string itself, unless it is a time with a zone."""
    time = ZONED.fullmatch(text)
    if not time:
        return text
    day, minute, second, fraction, sign, offset_hours, offset_minutes = time.groups(default="")
    try:
        local = datetime.fromisoformat(f"{day}T{minute}{second}")
    except ValueError:
        return text
    offset = timedelta(hours=int(offset_hours or 0), minutes=int(offset_minutes or 0))
    utc = local + offset if sign == "-" else local - offset
    return f"{utc.isoformat()}.{fraction[:9]:0<9}Z"


def value_key(value: Any, is_id: bool = False, is_caseless: bool = False) -> tuple:
    if not isinstance(value, str):
        return (0, 0) if value is None else (1 if isinstance(value, bool) else 2, value)
    texts = [value] if is_id else [in_utc(value), value]
    return 3, [text.lower() if is_caseless else text for text in texts]


def sort_documents(documents: list[dict], sort: str, is_caseless: bool = False) -> list[dict]:
    """A name with a dot is a field of its own here, so a test can add the results of joins to its documents."""
    ordered = sorted(documents, key=lambda document: str(document["id"]))
    for key in reversed(sort.split(",")):
        name = key.lstrip("-")
        present = [document for document in ordered if name in document]
        present.sort(key=lambda document: value_key(document[name], name.endswith("id"), is_caseless),
                     reverse=key != name)
        ordered = present + [document for document in ordered if name not in document]
    return ordered


def extreme_of(kind: str, documents: list[dict], name: str) -> Any:
    """`kind` is min or max."""
    values = [document[name] for document in documents if type(document.get(name)) in (int, str)]
    return {"min": min, "max": max}[kind](values, key=lambda value: value_key(value, name == "id"), default=None)


def draw_form(r: random.Random, zones: list[tuple[str, int]]) -> Form:
    if zones == UTC_ZONES:
        return "T", r.choice([0, 3, 6, 9]), *r.choice(zones)
    return r.choice("TTT t"), r.choice([None, 0, 0, 3, 6, 12]), *r.choice(zones)


def draw_time(r: random.Random, form: Form) -> str:
    """Many times lie near midnight, or in one second, since the orders differ there."""
    separator, digits, zone, offset_minutes = form
    seconds = r.choice([0, 1, -1, r.randrange(-3600, 3600), r.randrange(-90_000, 90_000), r.randrange(-10**6, 10**6)])
    local = MIDNIGHT + timedelta(seconds=seconds, minutes=offset_minutes)
    fraction = "." + r.choice(["0" * 12, "5" + "0" * 11, f"{r.randrange(10**12):012}"])[:digits] if digits else ""
    return local.isoformat(separator, "minutes" if digits is None else "seconds") + fraction + zone


# An index gives the order of the first three, so they take other ways through the node than the rest.
VARIETIES = ["one form in UTC", "one offset", "no zone", "one stray time", "UTC", "zones", "zones and dates",
             "anything"]


def draw_values(r: random.Random, variety: str, n: int) -> list[Any]:
    """Returns the values of a field in n documents. A few are MISSING."""
    all_zones, no_zone = UTC_ZONES + OTHER_ZONES, [("", 0)]
    zones = {"one offset": OTHER_ZONES[:-1], "no zone": no_zone, "zones": all_zones, "zones and dates": all_zones,
             "anything": all_zones + 3 * no_zone}.get(variety, UTC_ZONES)
    forms = [draw_form(r, zones) for _ in range(1 if variety.startswith("one") else 12)]
    others = {"anything": ODD_VALUES, "no zone": ODD_VALUES, "zones and dates": ODD_VALUES[:4]}
    odd = others.get(variety, ["never", None, 5]) + [MISSING]

    values = [r.choice(odd) if r.random() < 0.1 else draw_time(r, r.choice(forms)) for _ in range(n)]
    if variety == "one stray time":
        values[r.randrange(n)] = draw_time(r, draw_form(r, OTHER_ZONES))
    return values
