"""What a step has done, without the values that differ in each run, and how two outcomes differ."""

import csv
import json
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from functools import lru_cache
from typing import Any

ABSENT = "<absent>"
PROSE = re.compile(r"/(detail|warnings?|hint|label|columns/\d+/note)$")  # Text for people may be reworded.
DAY_S = 86400
BYTE_ORDER_MARK = "\ufeff"  # begins each CSV export
GENERATED_ID = re.compile(r"\b0[0-9A-HJKMNP-TV-Z]{25}\b")
TIME = re.compile(r"(20(?:2[6-9]|[3-9]\d)-\d\d-\d\d)[T ]\d\d:\d\d:\d\d(?:\.\d+)?")  # generated data is older
DUE = re.compile(r'(?<="due":) ?(\d{13})\b')
DEADLINE = re.compile(r'(?<=_at_ms":) ?(\d{13})\b')
TIME_TO_LIVE = re.compile(r'(expires[_-]in\w*": ?)"?(\d+)(?:\.\d+)?"?')
REVISION = re.compile(r'("(?:revision|etag|if_match)": ?)(?:"\\"(\d{1,9})\\""|"(\d{1,9})"|(\d+))')
RANDOM = [
    (re.compile(r"127\.0\.0\.1:\d+"), "<address>"),
    (re.compile(r"cor_[\w-]+"), "<token>"),
    (re.compile(r"\b(?=\d*[a-f])[0-9a-f]{16,}\b|\b\d{32}\b"), "<hash>"),
    (re.compile(r'"(position|checksum|holder|worker|stamp|record)": ?"[^"]*"'), r'"\1":"<opaque>"'),
    (re.compile(r'"(coracle-(?:staleness|revision)[\w-]*)": "\d+"'), r'"\1":"<number>"'),
    (re.compile(r"^(\(revision\) +)\d+$", re.M), r"\1<number>"),
    (re.compile(r"^id: .*", re.M), "id: <opaque>"),
    (re.compile(r"(revision|--change|--to|--until)[ =]\d+"), r"\1 <number>"),
    (re.compile(r'"state":"(?:ready|building|waiting)","documents":\d+'), '"state":"<any>","documents":"<any>"'),
    (re.compile(r'"(memory_bytes|bytes|to|from|until)":\d+'), r'"\1":"<any>"'),
    (re.compile(r"after=v2\.[\w-]+"), "after=<sealed>"),
    (GENERATED_ID, "<id>"),
]


@dataclass
class Outcome:
    status: str  # "ok", or how the call has failed: "404 not_found", "exit 3", "TypeError"
    returned: dict[str, str]
    stored: dict[str, str] = field(default_factory=dict)  # the lines of a backup that the step has changed
    routes: set[str] = field(default_factory=set)
    message: str = ""  # only shown
    has_stderr: bool = False  # of a command

    def documents(self) -> list[dict[str, Any]]:
        """Returns what a read has returned as JSON, NDJSON or CSV."""
        text = next(self.returned[part] for part in ("body", "stdout", "result") if part in self.returned)
        if text.startswith(BYTE_ORDER_MARK):
            return list(csv.DictReader(text.removeprefix(BYTE_ORDER_MARK).splitlines()))
        if text.startswith("["):
            return json.loads(text)
        lines = [json.loads(line) for line in text.splitlines()]
        is_from_reads = len(lines) == 1 and "results" in lines[0]
        return lines[0]["results"][0]["documents"] if is_from_reads else lines

    def read_ids(self) -> list[str]:
        return [str(each["id"]) for each in self.documents()]

    def written_ids(self) -> list[str]:
        return [key.partition("/")[2] for key in self.stored]


def days_until(milliseconds: re.Match[str]) -> str:
    return f'"<in {round((int(milliseconds[1]) / 1000 - time.time()) / DAY_S)} days>"'


def round_times_to_live(text: str) -> str:
    """Programs give round times of several days, so two digits stay the same for over an hour."""
    text = DEADLINE.sub(days_until, text)  # Each backup derives it anew, so its last digits vary.
    return TIME_TO_LIVE.sub(lambda match: f'{match[1]}"<{int(match[2]):.1e}>"', text)


def times_in(text: str) -> set[str]:
    return {match[0] for match in TIME.finditer(text)}


def mask(text: str, earlier_times: set[str], written: range) -> str:
    """Replaces ids, times and revisions. It still shows whether a time or revision is from this step, whose
    revisions are `written`."""
    def of_revision(match: re.Match[str]) -> str:
        number = int(match[2] or match[3] or match[4])
        age = "new" if number in written else "other"
        return f'{match[1]}"<{age if number else 0} {"etag" if match[2] else "text" if match[3] else "number"}>"'

    def of_time(match: re.Match[str]) -> str:
        if abs(datetime.fromisoformat(match[1]).timestamp() - time.time()) > 3 * DAY_S:
            return match[0]
        return "<earlier>" if match[0][:23] in earlier_times else "<now>"

    text = TIME.sub(of_time, REVISION.sub(of_revision, round_times_to_live(text)))
    return mask_random_values(DUE.sub(days_until, text))


@lru_cache(maxsize=1024)  # The sides mostly return the same text.
def mask_random_values(text: str) -> str:
    for pattern, replacement in RANDOM:
        text = pattern.sub(replacement, text)
    return text


def fields_of(text: str) -> set[str]:
    """Returns the paths in JSON, or the names and types of metrics."""
    def walk(value: Any, path: str) -> Iterator[str]:
        if isinstance(value, dict):
            for name, each in value.items():
                if not name.endswith("unix_ms"):  # The history knows the time of only some writes.
                    yield f"{path}/{name}"
                if name not in ("findings", "events"):  # These tell of the machine, for example of its slow disk.
                    yield from walk(each, f"{path}/{name}")
        elif isinstance(value, list):
            for each in value:
                yield from walk(each, path)

    return {*walk(parse(text), ""), *re.findall(r"^# TYPE (.*)", text, re.M)}


@dataclass(repr=False)
class Number:
    """Keeps the spelling, since 12.50 must not become 12.5."""
    text: str

    def __repr__(self) -> str:
        return self.text


def parse(text: str) -> Any:
    """Returns the value of JSON, the lines of other text, or None for a single line."""
    try:
        return json.loads(text, parse_int=Number, parse_float=Number)
    except ValueError:
        return [parse(line) or line for line in text.split("\n")] if "\n" in text else None


def differences(path: str, old: Any, new: Any) -> Iterator[tuple[str, Any, Any]]:
    """Yields the smallest parts that differ, so that a reason for one part excuses no other."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old | new:
            if not PROSE.search(f"{path}/{name}") or (name == "detail" and name not in new):
                yield from differences(f"{path}/{name}", old.get(name, ABSENT), new.get(name, ABSENT))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for position, pair in enumerate(zip(old, new)):
            yield from differences(f"{path}/{position}", *pair)
    elif isinstance(old, str) and isinstance(new, str) and parse(old) and parse(new) and parse(old) != parse(new):
        yield from differences(path, parse(old), parse(new))
    else:
        yield path, old, new
