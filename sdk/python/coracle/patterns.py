"""Makes the patterns in a model's JSON Schema match what the model accepts. pydantic runs them with Rust's engine or
with `re`, where "é" is a word character, and copies them unchanged. A node reads them as JavaScript does."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Optional

_PatternUses = dict[str, set[Optional[int]]]  # the flags with which a model runs each pattern; None for Rust's engine

_PATTERN_BYTES_MAX = 4096
_LOOKAROUNDS_MAX = 12
_RUST_CLASSES = {
    r"\d": r"\p{Nd}",
    r"\s": r"\t-\r\x85\p{Z}",
    r"\w": r"\p{L}\p{M}\p{Nd}\p{Nl}\p{Pc}\u200c\u200dⒶ-ⓩ🄰-🅉🅐-🅩🅰-🆉",
    "[:alnum:]": "0-9A-Za-z", "[:alpha:]": "A-Za-z", "[:ascii:]": r"\x00-\x7f", "[:blank:]": r"\t ",
    "[:cntrl:]": r"\x00-\x1f\x7f", "[:digit:]": "0-9", "[:graph:]": "!-~", "[:lower:]": "a-z", "[:print:]": " -~",
    "[:punct:]": r"!-/:-@\[-`{-~", "[:space:]": r"\t-\r ", "[:upper:]": "A-Z", "[:word:]": r"\w",
    "[:xdigit:]": "0-9A-Fa-f",
}
_RE_CLASSES = {r"\d": r"\p{Nd}", r"\s": r"\t-\r\x1c-\x1f\x85\p{Z}", r"\w": r"\p{L}\p{N}_"}
_split_pattern = re.compile(r"\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]|\\.|\(\?P<|\(\?[a-zA-Z-]|.", re.DOTALL).findall
_split_class = re.compile(r"\[:\w+:\]|&&|--|~~|\\.|.", re.DOTALL).findall


class _Untranslatable(Exception):
    """The pattern has flags, or operations on classes."""


def _translate_class(text: str, classes: dict[str, str]) -> str:
    is_negated = text.startswith("[^")
    members, complements, previous = "", [], ""
    for item in _split_class(text[1 + is_negated:-1]):
        is_set_operation = classes is _RUST_CLASSES and item in ("[", "&&", "--", "~~")
        if is_set_operation or (item.startswith("[:") and item not in classes):
            raise _Untranslatable
        if item in (r"\D", r"\S", r"\W"):
            complements.append(f"[^{classes[item.lower()]}]")
        elif item in ("]", "^") or (item == "-" and previous.lower() in classes):
            members += "\\" + item
        else:
            members += classes.get(item, item)
        previous = item
    if not complements:
        return f"[^{members}]" if is_negated else f"[{members}]"
    union = "|".join([f"[{members}]", *complements] if members else complements)
    return f"(?:(?!{union})[^])" if is_negated else f"(?:{union})"


def _translate_pattern(source: str, flags: int | None) -> str:
    """`flags` is None for Rust's engine."""
    classes = _RUST_CLASSES if flags is None else _RE_CLASSES
    word = _translate_class(r"[\w]", classes)
    replacements = {
        ".": r"[^\n]", "(?P<": "(?<", r"\A": "^", r"\z": "$", r"\Z": "$", "$": "$" if flags is None else r"(?=\n?$)",
        r"\b": f"(?:(?<={word})(?!{word})|(?<!{word})(?={word}))",
        r"\B": f"(?:(?<={word})(?={word})|(?<!{word})(?!{word}))",
    }
    if flags is None:
        replacements.update({r"\<": f"(?<!{word})(?={word})", r"\>": f"(?<={word})(?!{word})"})
    elif flags & ~(re.UNICODE | re.ASCII):
        raise _Untranslatable
    elif flags & re.ASCII:
        return source
    pattern = ""
    for part in _split_pattern(source):
        if part in replacements:
            pattern += replacements[part]
        elif part.startswith("(?"):
            raise _Untranslatable
        elif part.startswith("["):
            pattern += _translate_class(part, classes)
        else:
            pattern += _translate_class(f"[{part}]", classes) if part.lower() in classes else part
    if len(pattern.encode()) > _PATTERN_BYTES_MAX or len(re.findall(r"\(\?<?[=!]", pattern)) > _LOOKAROUNDS_MAX:
        raise _Untranslatable
    return pattern


def _pattern_holders(value: object, uses_re: bool = False) -> Iterator[tuple[dict[str, Any], bool]]:
    """Yields each part of a JSON Schema or a core schema that has a pattern, and whether its model uses `re`."""
    if isinstance(value, dict):
        if isinstance(value.get("config"), dict):
            uses_re = value["config"].get("regex_engine") == "python-re"
        if isinstance(value.get("pattern"), (str, re.Pattern)):
            yield value, uses_re
        value = list(value.values())
    if isinstance(value, (list, tuple)):
        for inner in value:
            yield from _pattern_holders(inner, uses_re)


def _pattern_uses(model: object) -> _PatternUses:
    """Only the core schema of pydantic 2 knows a pattern's engine and flags."""
    uses: _PatternUses = {}
    for holder, uses_re in _pattern_holders(getattr(model, "__pydantic_core_schema__", None)):
        if holder.get("type") == "str":
            given = re.compile(holder["pattern"]) if uses_re else holder["pattern"]
            uses.setdefault(getattr(given, "pattern", given), set()).add(getattr(given, "flags", None))
    return uses


def _correct_patterns(schema: object, uses: _PatternUses) -> None:
    """Changes a model's JSON Schema. Patterns that the model does not run, such as a Decimal's, were written for JSON
    Schema, and stay."""
    for holder, source in [(each, each["pattern"]) for each, _ in _pattern_holders(schema) if each["pattern"] in uses]:
        try:
            holder["pattern"] = "|".join(sorted({_translate_pattern(source, flags) for flags in uses[source]}))
        except _Untranslatable:
            raise ValueError(
                f"A node would give the pattern /{source}/ another meaning. Write it without flags and operations on "
                "classes, or check it in a validator."
            ) from None
