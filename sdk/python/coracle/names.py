"""Finds the names in a call that its model knows, but does not store: a field that has an alias, or a computed field.

Such a name is never translated, since documents that were made with model_dump() do have it. A patch may also
have names that its model does not know at all."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .arguments import _query, _segment
from .cluster import _Cluster
from .errors import _given_warnings, _warn_once
from .filters import Filter, _encode_filter
from .layouts import _Layout, _layout_of
from .patches import _pointer
from .values import _kind_of
from .warning_checks import _only_warning

_Steps = tuple[str, ...]

_WARNINGS_MAX = 1000  # The names in a patch may come from a user.
_find_names = re.compile(r'"(?:[^"\\]|\\.)*"|[^,]+').findall


class _UnstoredName(NamedTuple):
    model: str
    parents: _Steps
    name: str
    stored: str | None  # A computed field has none.
    is_removed: bool = False  # A patch removes this field, and the call has no other use of the name.

    def spelt(self, last: str) -> str:
        return ".".join([*self.parents, last])

    def begins(self, path: _Steps) -> bool:
        return path[:len(self.parents) + 1] == (*self.parents, self.name)

    def advice(self) -> str:
        if self.stored is None:
            return f'{self.model} computes "{self.spelt(self.name)}", and does not store it. Make it an ordinary field.'
        return f'{self.model} stores "{self.spelt(self.name)}" as "{self.spelt(self.stored)}". Use that name.'

    def check(self, document: Any) -> None:
        """Refuses a change of a document that has only the alias."""
        holders = [document]
        for step in self.parents:
            holders = [inner for holder in holders for inner in _children(holder, step)]
        holders += [element for holder in holders if isinstance(holder, list) for element in holder]
        if any(isinstance(each, dict) and self.stored in each and self.name not in each for each in holders):
            raise TypeError(f'Nothing was changed. "{document["id"]}" has the field under its alias: {self.advice()}')


def _is_name(step: str) -> bool:
    """A name looks into the elements of an array."""
    return step != "*" and not step.isdigit()


def _holder_of(layout: _Layout, step: str) -> _Layout:
    """Returns the layout in which a query looks for the step. With pydantic 1, a dict looks like an array here."""
    is_array = any(choice.elements and choice.kind != "dict" for choice in layout.choices)
    return layout.child("*") if is_array and not layout.named(step) and layout.child("*").named(step) else layout


def _children(holder: Any, step: str) -> list[Any]:
    if isinstance(holder, list) and _is_name(step):
        return [inner for each in holder for inner in _children(each, step)]
    if isinstance(holder, list):
        return [each for index, each in enumerate(holder) if step in ("*", str(index))]
    return [holder[step]] if isinstance(holder, dict) and step in holder else []


def _steps(path: str) -> _Steps:
    if path.startswith("/"):
        return tuple(step.replace("~1", "/").replace("~0", "~") for step in path.split("/")[1:])
    return tuple(path.split("."))


def _listed_paths(*lists: str | None) -> Iterator[_Steps]:
    """Takes parameters such as `fields`, in which a name may have quotes."""
    for name in (name for names in lists if names for name in _find_names(names)):
        with suppress(ValueError):  # The node refuses a broken name.
            yield _steps(json.loads(name) if name.startswith('"') else name)


def _sort_paths(sort: str | None) -> Iterator[_Steps]:
    return _listed_paths(sort and re.sub("(^|,)-", r"\1", sort))


def _filter_paths(encoded: Any, parents: _Steps = (), with_exists: bool = True) -> Iterator[_Steps]:
    for key, value in encoded.items():
        if key in ("$and", "$or"):
            for inner in value:
                yield from _filter_paths(inner, parents, with_exists)
        elif value is None and not (parents and key in ("eq", "ne")):  # Within `any`, those two test an element.
            yield (*parents, *_steps(key))
        elif not isinstance(value, dict):
            continue
        elif key == "$not" or (key == "any" and parents):
            yield from _filter_paths(value, parents if key == "$not" else (*parents, "*"), with_exists)
        else:
            if with_exists or "exists" not in value:
                yield (*parents, *_steps(key))
            yield from _filter_paths(value.get("any", {}), (*parents, *_steps(key), "*"), with_exists)


def _patch_paths(changes: object, parents: _Steps = ()) -> Iterator[_Steps]:
    if isinstance(changes, Mapping):
        for name, inner in changes.items():
            yield (steps := (*parents, str.__str__(name) if isinstance(name, str) else str(name)))
            yield from _patch_paths(inner, steps)
    elif isinstance(changes, (list, tuple)) and not parents:
        pointers = [each.get(key) for each in changes if isinstance(each, Mapping) for key in ("path", "from")]
        yield from (_steps(pointer) for pointer in pointers if isinstance(pointer, str))


@_only_warning()
def _warn_of_hidden_changes(model: Any, changes: object, is_table: bool) -> None:
    """Warns where a read with the model will not show what a patch stores. The values may be secret."""
    def warn(message: str, layout: _Layout, name: str) -> None:
        if len(_given_warnings) < _WARNINGS_MAX:
            _warn_once(message, json.dumps(name[:100]), model.__name__, key=(layout, name[:100]))

    def visit(layout: _Layout, value: Any, is_merged: bool) -> None:
        if not layout.deep_fields:
            return
        if _kind_of(value) == "change" and value.operation["op"] in ("add", "include"):
            visit(layout if value.operation["op"] == "add" else layout.child("*"), value.operation["value"], False)
        for each in value if isinstance(value, (list, tuple)) else ():
            visit(layout.child("*"), each, False)
        for key, inner in value.items() if isinstance(value, Mapping) else ():
            fields = layout.named(name := str.__str__(key) if isinstance(key, str) else str(key))
            if inner is not None and not fields and layout.hides(name) and (layout is not root or name != "id"):
                warn("A patch stores the field %s, which %s lacks. Leave it out, or add it to the model.", layout, name)
            elif inner is None and is_merged and not is_table:  # A table stores null or the default, or refuses.
                if any(field.stored == name and not field.defaults_to_none for field in fields):
                    warn(
                        "None in a patch removes the field %s, except in a table. %s then reads its default or fails. "
                        "Leave it out to keep the value, or write set_to(None).", layout, name,
                    )
            visit(layout.child(name), inner, is_merged)

    root = _layout_of(model)
    if isinstance(changes, Mapping):
        visit(root, changes, True)
    for operation in changes if isinstance(changes, (list, tuple)) else ():
        if isinstance(operation, Mapping) and operation.get("op") in ("add", "replace"):
            value = operation.get("value")
            for step in reversed(_steps(str(operation["path"])) if operation.get("path") else ()):
                value = {step: value}
            visit(root, value, False)


def _unstored_names(model: Any, *parts: Iterable[_Steps]) -> list[_UnstoredName]:
    """Also warns of the aliases. The `parts` of a call are its filter and its patch. If one of them has both names of
    a field, the program knows of them, as a migration does."""
    if model is None or not _layout_of(model).has_unstored_names:
        return []
    used = [dict.fromkeys(path[:end + 1] for path in paths for end in range(len(path))) for paths in parts]
    found = []
    for path in {path: None for paths in used for path in paths if path != ("id",)}:
        layout, parents, name = _layout_of(model), path[:-1], path[-1]
        for step in parents:
            layout = _holder_of(layout, step).child(step)
        fields = _holder_of(layout, name).named(name)
        has_both = any(path in paths and (*parents, field.stored) in paths for paths in used for field in fields)
        if fields and not any(field.inputs for field in fields):
            found.append(_UnstoredName(model.__name__, parents, name, None))
        elif fields and not has_both:
            found.append(_UnstoredName(model.__name__, parents, name, fields[0].stored))
            _warn_once("%s", found[-1].advice(), key=(model.__name__, name))
    return found


async def _check_computed(db: _Cluster, collection: str, names: Sequence[_UnstoredName]) -> None:
    """Refuses a query on a computed field that no document has. A program may store such fields itself."""
    async def finds(filter: Filter) -> bool:
        selection = _encode_filter(filter)
        query = _query(selection.conditions, filter=selection.rest, limit=1, count=False, fields="id")
        return bool((await db._request("GET", f"/v1/collections/{_segment(collection)}{query}")).body)

    for name in names:
        field = _pointer([*name.parents, name.name])
        if name.stored is not None or (collection, field) in db._stored_computed_fields:
            continue
        has_parent = {_pointer(name.parents): {"isNull": False}} if name.parents else {}
        is_missing = await finds({**has_parent, field: {"exists": False}})
        if await finds({field: {"exists": True}}):
            db._stored_computed_fields.add((collection, field))
            if is_missing:
                _warn_once('Some documents of "%s" lack a field of the query: %s', collection, name.advice(), key=name)
        elif is_missing:
            raise TypeError(f'No document of "{collection}" has a field of the query: {name.advice()}')
