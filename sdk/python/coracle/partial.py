"""A read with only_fields may return the elements of an array without some of their fields. A patch replaces an array
as a whole, so it would remove those fields if it stored such elements again, or copies of them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from .cluster import _Cluster
from .errors import CoracleError, Document
from .matches import _fetch_reads
from .patches import _is_position
from .paths import _Path
from .values import _kind_of, _parse_exactly, _stringify


class _PartialRead(NamedTuple):
    path: str
    fields: str
    text: str  # the document as it was returned
    own_text: str | None  # the overlay's entry, if the transaction had written the document


def _starred_path(steps: _Path) -> str:
    """Elements may move, so all positions count as the same."""
    return ".".join("*" if _is_position(step) else step for step in map(str, steps))


def _elements_in(value: Any, steps: _Path, is_element: bool = False) -> Iterator[tuple[object, _Path]]:
    """Yields the dicts that are elements of arrays, at any depth of a document or a merge patch, with their paths."""
    if _kind_of(value) == "change":
        if value.operation["op"] == "add":
            yield from _elements_in(value.operation["value"], steps, True)
    elif isinstance(value, Mapping):
        if is_element:
            yield value, steps
        for name, child in value.items():
            yield from _elements_in(child, (*steps, name))
    elif isinstance(value, (list, tuple)):
        for position, child in enumerate(value):
            yield from _elements_in(child, (*steps, position), True)


def _elements_in_patch(changes: Any) -> Iterator[tuple[object, _Path]]:
    if isinstance(changes, Mapping):
        yield from _elements_in(changes, ())
        return
    for operation in (each for each in changes if isinstance(each, Mapping)):
        steps = [step.replace("~1", "/").replace("~0", "~") for step in str(operation.get("path")).split("/")]
        # "add" inserts a single element, and so replaces none.
        if operation.get("op") == "replace" or (operation.get("op") == "add" and not _is_position(steps[-1])):
            yield from _elements_in(operation.get("value"), tuple(steps[1:]), True)


def _field_paths(value: object) -> set[str]:
    """Returns the paths of a value's fields. Elements of inner arrays are checked on their own."""
    if not isinstance(value, Mapping):
        return set()
    return {*map(str, value), *(f"{name}.{path}" for name, child in value.items() for path in _field_paths(child))}


def _lost_field(part: Any, whole: Any, steps: _Path, patched: frozenset[str]) -> str | None:
    """Returns a stored field that the element at `steps` has neither in the read nor in the patch."""
    candidates = [whole]
    for step in steps:
        alike = [stored for stored in candidates if type(stored) is type(part)]
        if isinstance(part, dict):
            candidates = [stored.get(step) for stored in alike]
        else:  # If the read has left out elements, this one may be any of the stored ones.
            candidates = [each for stored in alike for each in ([stored[step]] if len(stored) == len(part) else stored)]
        part = part[step]
    returned, stored_paths = _field_paths(part), [_field_paths(each) for each in candidates if isinstance(each, dict)]
    lost = [paths - returned - patched for paths in stored_paths if returned <= paths]
    return min(lost[0]) if lost and all(lost) else None


async def _document_of_entry(db: _Cluster, text: str) -> Any:
    """Returns the whole document of an overlay's entry, or None if its ordered writes no longer succeed."""
    entry = _parse_exactly(text.encode())
    try:
        return (await _fetch_reads(db, [{"path": entry["path"], "overlay": [entry]}]))["results"][0]["document"]
    except CoracleError as error:
        if "overlay" not in error.problem:
            raise
        return None  # The stored document has changed, which the commit will report.


class _PartialElements:
    def __init__(self) -> None:
        # The elements that were read, by their documents and starred paths, and then by their id(). Holding each
        # element keeps that unique.
        self._returned: dict[tuple[str, str], dict[int, tuple[object, _PartialRead, _Path]]] = {}
        self._reused: dict[_PartialRead, set[tuple[_Path, frozenset[str]]]] = {}

    def note_read(self, path: str, fields: str, document: Document, own: Document | None) -> None:
        if "." in fields or "/" in fields:
            read = _PartialRead(path, fields, _stringify(document), None if own is None else _stringify(own))
            for each, steps in _elements_in(document, ()):
                self._returned.setdefault((path, _starred_path(steps)), {})[id(each)] = each, read, steps

    def note_patch(self, path: str, changes: object) -> None:
        for element, target in _elements_in_patch(changes) if self._returned else ():
            returned = self._returned.get((path, _starred_path(target)), {})
            patched = frozenset(_field_paths(element))
            # A dict that no read has returned may be a copy of any of them.
            for _, read, steps in [returned[id(element)]] if id(element) in returned else returned.values():
                self._reused.setdefault(read, set()).add((steps, patched))

    async def check(self, db: _Cluster) -> None:
        """Raises if a patch would remove fields that the program has not seen."""
        for (path, fields, text, own_text), elements in self._reused.items():
            if own_text:
                part, whole = db._parse(text.encode()), await _document_of_entry(db, own_text)
            else:
                reply = await _fetch_reads(db, [{"path": path, "fields": fields}, {"path": path}])
                part, whole = (result["document"] for result in reply["results"])
                if _stringify(part) != text:  # The commit will report the conflict.
                    continue
            for steps, patched in sorted(elements, key=repr):
                if (lost := _lost_field(part, whole, steps, patched)) is not None:
                    raise TypeError(
                        f'The patch of "{path}" would remove "{_starred_path(steps)}.{lost}", which only_fields has '
                        f'left out. Nothing was written. Read all of "{steps[0]}", or patch single elements by their '
                        "position."
                    )
