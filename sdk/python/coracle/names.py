"""Refuses the names in a call that its model knows, but that a node cannot use: the Python name of a field that has an
alias, a computed field, and the order of a duration that is stored as text.

Such a name is never translated, since documents that were made with model_dump() do have it. A program reaches those
through the collection without its model."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from .layouts import _Layout, _layout_of
from .loading import _has_id_alias
from .paths import _ABSENT
from .places import _places_of_fields
from .values import _kind_of

_Steps = tuple[str, ...]

_STORING_OPERATIONS = ("add", "replace", "increment", "compute", "copy", "move")

_find_names = re.compile(r'"(?:[^"\\]|\\.)*"|[^,]+').findall
_is_range = re.compile("[lg]te?(Field)?").fullmatch


def _holder_of(layout: _Layout, step: str) -> _Layout:
    """Returns the layout in which a query looks for the step. With pydantic 1, a dict looks like an array here."""
    is_array = any(choice.elements and choice.kind != "dict" for choice in layout.choices)
    return layout.child("*") if is_array and not layout.named(step) and layout.child("*").named(step) else layout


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


def _conditions_in(encoded: Any, parents: _Steps = ()) -> Iterator[tuple[_Steps, Iterable[str]]]:
    """Yields the path and the operators of each condition of a filter in JSON. One in a JSON patch may be malformed."""
    for key, value in encoded.items() if isinstance(encoded, Mapping) else ():
        if key in ("$and", "$or", "$not"):
            for inner in value if isinstance(value, list) else [value]:
                yield from _conditions_in(inner, parents)
        elif not isinstance(value, dict):  # Within `any`, an operator tests the element itself.
            yield parents, [key]
        else:
            yield (*parents, *_steps(key)), value
            for operator, other in value.items():
                if str(operator).endswith("Field") and isinstance(other, str):
                    yield (*parents, *_steps(other)), [operator]
            yield from _conditions_in(value.get("any", {}), (*parents, *_steps(key), "*"))


def _value_paths(value: Any, parents: _Steps = ()) -> Iterator[_Steps]:
    """Yields the path of each field in a document or a patch."""
    if _kind_of(value) == "json patch":
        for operation in (each for each in value if isinstance(each, Mapping)):
            pointers = [operation[key] for key in ("from", "path") if isinstance(operation.get(key), str)]
            for steps in (_steps(pointer) if pointer else () for pointer in pointers):
                yield steps
                yield from _value_paths(operation.get("value"), steps)
    elif _kind_of(value) == "change":
        is_element = value.operation["op"] in ("include", "exclude")
        yield from _value_paths(value.operation.get("value"), (*parents, "*") if is_element else parents)
    elif isinstance(value, (list, tuple)):
        for inner in value:
            yield from _value_paths(inner, (*parents, "*"))
    elif isinstance(value, Mapping):
        for name, inner in value.items():
            yield (steps := (*parents, str.__str__(name) if isinstance(name, str) else str(name)))
            yield from _value_paths(inner, steps)


def _layouts_along(model: Any, path: _Steps) -> Iterator[tuple[_Layout, str]]:
    """Yields each step with the layout that has it."""
    layout = _layout_of(model)
    for step in path:
        layout = _holder_of(layout, step)
        yield layout, step
        layout = layout.child(step)


def _require_stored_names(model: Any, paths: Iterable[_Steps]) -> None:
    if model is None or not _layout_of(model).has_unstored_names:
        return
    for path in (path for path in paths if path != ("id",)):
        for depth, (layout, step) in enumerate(_layouts_along(model, path)):
            fields, name = layout.named(step), ".".join(path[:depth + 1])
            if fields and not any(field.inputs for field in fields):
                advice = "Make it an ordinary field."
                raise TypeError(f'{model.__name__} computes "{name}", and does not store it. {advice}')
            if fields and fields[0].stored != step:
                stored = ".".join([*path[:depth], fields[0].stored])
                raise TypeError(f'{model.__name__} stores "{name}" as "{stored}". Use that name.')


def _has_names_to_check(model: Any) -> bool:
    return model is not None and (_layout_of(model).has_unstored_names or _layout_of(model).has_text_durations)


def _require_query_names(model: Any, compared: Iterable[_Steps] = (), ordered: Iterable[_Steps] = ()) -> None:
    """Takes the paths that a query compares or indexes, and those that it orders or adds up."""
    if not _has_names_to_check(model):
        return
    ordered = list(ordered)
    paths = [*compared, *ordered]
    _require_stored_names(model, paths)
    alias = _places_of_fields(model).get("_id") if ("_id",) in paths and _has_id_alias(model) else None
    if alias and alias.field and alias.field.default is not _ABSENT:
        raise TypeError(f'{model.__name__} shows the id as "_id", but stores a generated one only as "id". Use that.')

    for path in filter(None, ordered):
        holder, step = list(_layouts_along(model, path))[-1]
        if holder.child(step).may_be_text_duration():
            raise TypeError(
                f'{model.__name__} stores the duration "{".".join(path)}" as text, in which 9 seconds come after 10 '
                'minutes. Give the model ser_json_timedelta="float", and put() each document again.'
            )


def _filter_paths(encoded: Any) -> tuple[list[_Steps], list[_Steps]]:
    """Returns the paths that a filter in JSON compares, and those among them that it orders."""
    conditions = list(_conditions_in(encoded))
    ranges = [path for path, operators in conditions if any(map(_is_range, operators))]
    return [path for path, _ in conditions], ranges


def _require_filter_names(model: Any, encoded: Any) -> None:
    if _has_names_to_check(model):
        _require_query_names(model, *_filter_paths(encoded))


def _require_known_operands(model: Any, paths: Iterable[_Steps]) -> None:
    """Takes the paths that compute() reads. ifNull and `if` would take a misspelt one for a missing field."""
    for path in (path for path in paths if model is not None and path != ("id",)):
        for layout, step in _layouts_along(model, path):
            if layout.deep_fields and not layout.named(step) and layout.hides(step):
                raise TypeError(
                    f"compute() reads the field {json.dumps(step[:100])}, which {model.__name__} lacks. Correct it, "
                    "add it to the model, or use the collection without its model."
                )


def _require_known_fields(model: Any, changes: object) -> None:
    """A patch with a field that the model lacks has no effect that a read would show. It may be misspelt, or be a
    password that the model would have hashed."""
    def visit(layout: _Layout, value: Any, path: _Steps) -> None:
        if not layout.deep_fields:
            return
        if _kind_of(value) == "change" and value.operation["op"] in ("add", "include"):
            visit(layout if value.operation["op"] == "add" else layout.child("*"), value.operation["value"], path)
        for each in value if isinstance(value, (list, tuple)) else ():
            visit(layout.child("*"), each, path)
        for key, inner in value.items() if isinstance(value, Mapping) else ():
            name = str.__str__(key) if isinstance(key, str) else str(key)
            if inner is not None and not layout.named(name) and layout.hides(name) and (path or name != "id"):
                raise TypeError(
                    f"The patch has the field {json.dumps(name[:100])}, which {model.__name__} lacks. Leave it out, "
                    "add it to the model, or use the collection without its model."
                )
            visit(layout.child(name), inner, (*path, name))

    if isinstance(changes, Mapping):
        visit(_layout_of(model), changes, ())
    for operation in changes if isinstance(changes, list) else ():
        if isinstance(operation, Mapping) and operation.get("op") in _STORING_OPERATIONS:
            value = True if operation["op"] == "compute" else operation.get("value", True)
            for step in reversed(_steps(str(operation["path"])) if operation.get("path") else ()):
                value = {step: value}
            visit(_layout_of(model), value, ())
