"""Cases are written as text, which keeps the spelling of numbers and allows invalid JSON. Most use the collection c."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from generators.shop import NDJSON
from programs import Step, request

Steps = Iterator[Step]


def cases(text: str) -> list[str]:
    """Splits at line breaks, and at two or more spaces."""
    return re.split(r"\s*\n\s*| {2,}", text.strip(), flags=re.ASCII)


def send(method: str, target: str, body: Any = None, headers: dict[str, str] | None = None) -> Step:
    """The target may have a query, and needs no escapes. A refusal must stay as it is."""
    path = quote(target if target[0] == "/" else f"/v1/collections/{target}", safe="/?&=:,*%")
    return request(method, path, None, body.encode() if isinstance(body, str) else body, headers, is_mistake=True)


def shell(line: str, body: str = "") -> Step:
    return Step("shell", line, body=body.encode(), is_mistake=True)


def reset(step: Step) -> Step:
    return replace(step, is_reset=True)


def store(values: Iterable[str]) -> Step:
    """Writes each value into the field v of its own document."""
    lines = [f'{{"id":"d{number}","v":{value}}}\n' for number, value in enumerate(values)]
    return send("POST", "c?existing=replace", "".join(lines) + '{"id":"missing"}\n', NDJSON)


def declare(schema: Any, level: str = "") -> Steps:
    """Empties the collection, and gives it a schema. The level is a parameter such as table=true."""
    yield send("DELETE", "c")
    yield send("DELETE", "c/schema/current")
    yield send("PUT", f"c/schema/current?{level}", schema)


def numbered(form: str, count: int, separator: str = ",") -> str:
    return separator.join(form.replace("#", str(number)) for number in range(count))


LEVELS = ["", "strict=true", "table=true"]
MIXED = cases(r"""
    null  true  false  0  -0.0  -1  0.3  5  5.0  5.5  10  1e1  9007199254740992  9007199254740993  1e-7
    ""  " "  "5"  "10"  "true"  "null"  "a"  "\u0061"  "A"  "ab"  "Ba"  "a,b"  "é"  "É"  "🚣"  "_"  "2024-03-01"
    []  [5]  ["a","b"]  ["a","a"]  [5,5.0,"5"]  [null]  [[5]]  [{"a":5},{"a":1,"b":2}]  {}  {"a":5}  {"b":2,"a":null}
""")
TIMES = cases("""
    2024-03-01  2024-02-29  2023-02-29  1900-02-29  2000-02-29  2024-04-31  2024-13-01  2024-3-1  2024-03  2024
    2024-03-01T11:00Z  2024-03-01T11:00:00  2024-03-01t11:00:00z  2024-03-01 11:00:00Z  2024-03-01T11:00:00.5Z
    2024-03-01T11:00:00.123000Z  2024-03-01T11:00:00.9999Z  2024-03-01T00:00:00+14:00  2023-12-31T23:45:00-00:30
    2024-03-01T11:00:00+0545  2024-03-01T11:00:00+24:00  2024-03-01T24:00:00Z  2016-12-31T23:59:60Z
    1969-12-31T23:59:59.999Z  0000-01-01T00:00:00Z  9999-12-31T23:59:59Z  9999-12-31T23:59:59-01:00
""")
