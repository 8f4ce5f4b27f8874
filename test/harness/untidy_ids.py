"""Ids that are easily confused, and their spellings in JSON, for tests of references and joins."""

from __future__ import annotations

import json
import random
import re
from typing import Any

# Some look like numbers, some differ only in case or composition, and two are longer than the key of an index.
TEXT_IDS = [
    "01", "1.0", "1.5", "1e0", "-0", "true", "null", "oar", "Oar", "\u00e9", "e\u0301", "船⛵🚣", "a/b c", "\"'\\",
    "9007199254740993", "x" * 300 + "1", "x" * 300 + "2",
]


def respell(r: random.Random, id: int | str) -> Any:
    """Returns a value that names the same document."""
    if not re.fullmatch(r"0|-?[1-9]\d*", str(id)):
        return id
    return r.choice([int(id), str(id), float(id) if abs(int(id)) < 2**53 else int(id)])


def id_named_by(value: Any) -> str | None:
    if isinstance(value, str):
        return value
    return str(int(value)) if type(value) in (int, float) and value == int(value) else None


def to_json(r: random.Random, value: Any) -> bytes:
    """Writes text with or without escapes, and 7.0 in several ways."""
    text = json.dumps(value, ensure_ascii=r.random() < 0.5)
    return re.sub(r"\.0(?=[,\]}])", lambda _: r.choice([".0", ".00", "e0", ".0E+0"]), text).encode()
