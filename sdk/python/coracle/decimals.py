"""Chooses the form of each Decimal in a patch or a dict. It becomes a number, so that sums and ranges find it, unless
the collection's schema takes only text there."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Sequence
from decimal import Decimal
from typing import Any, NamedTuple
from urllib.parse import unquote

from .arguments import _query
from .clock import _new_id
from .cluster import _Cluster
from .errors import CoracleError, Document, Unavailable
from .matches import _collection_path
from .names import _steps
from .patches import _is_position, _pointer
from .values import _stringify

_SUM_FIELDS_MAX = 16
_PLACEHOLDER = _new_id()
_ARRAY_END = "-"  # As in a JSON patch, this step stands for an element that is appended.
_KEYWORDS_WITH_PARTS = {
    "$ref", "allOf", "anyOf", "oneOf", "properties", "patternProperties", "additionalProperties",
    "unevaluatedProperties", "items", "prefixItems",
}


class _PatchDecimal(NamedTuple):
    steps: tuple[str, ...]
    text: str
    may_be_text: bool  # The model can read it from text.

    def stored_form(self, as_text: Container[_PatchDecimal]) -> str | Decimal:
        return self.text if self in as_text else Decimal(self.text)


class _TableBody:
    """A transaction encodes a patch at once, and cannot wait for the schema. So this body has placeholders."""

    def __init__(self) -> None:
        self.decimals: list[_PatchDecimal] = []
        self.templates: dict[bool, str] = {}  # by whether the collection is a table

    def placeholder(self, decimal: _PatchDecimal, _: object) -> str:
        self.decimals.append(decimal)
        return f"{_PLACEHOLDER}{len(self.decimals) - 1}"

    def text(self, as_text: Container[_PatchDecimal], is_table: bool) -> str:
        forms = [_stringify(decimal.stored_form(as_text)) for decimal in self.decimals]
        return re.sub(f'"{_PLACEHOLDER}([0-9]+)"', lambda found: forms[int(found[1])], self.templates[is_table])


async def _decimals_as_text(db: _Cluster, collection: str, decimals: Sequence[_PatchDecimal]) -> set[_PatchDecimal]:
    """Returns those for which the schema takes text and no number."""
    def as_text(schema: object) -> set[_PatchDecimal]:
        return {
            each for each in set(decimals)
            if _SchemaSearch(schema, each.steps, Decimal(each.text)).is_refused()
            and not _SchemaSearch(schema, each.steps, each.text).is_refused()
        }

    kinds, decimals = db._schema_kinds, [each for each in decimals if each.may_be_text]
    if decimals and kinds.may_be_hidden_table(collection):
        await kinds.ask_if_table(db, collection)
    if not decimals or not (kinds.of(collection) or collection in kinds.with_schema):
        return set()
    schema = kinds.table_schemas.get(collection)
    # Text needs a current schema, since another program may just have migrated the table to numbers.
    if collection not in kinds.table_schemas or (schema is not None and as_text(schema)):
        schema = await kinds.load_table_schema(db, collection)
    if schema is None:
        return await _without_sums(db, collection, decimals) if kinds.of(collection) else set()
    return as_text(schema)


async def _without_sums(db: _Cluster, collection: str, decimals: Sequence[_PatchDecimal]) -> set[_PatchDecimal]:
    """A proxy may hide the schema. An ordinary query tells nearly the same: a table sums no field without numbers."""
    async def refused(fields: list[str]) -> set[str]:
        query = _query(["id=0"], sum=",".join(map(_stringify, fields)))
        try:
            await db._request("GET", _collection_path(collection) + query, lane="read")
        except Unavailable:
            raise
        except (CoracleError, ValueError) as error:  # The proxy may refuse this too, or answer with no JSON.
            if getattr(error, "code", None) == "invalid_field":
                return set(fields) if len(fields) == 1 else {each for one in fields for each in await refused([one])}
        return set()

    pointers = {
        each: _pointer(["0" if step == _ARRAY_END else step for step in each.steps])
        for each in decimals if "*" not in each.steps  # No query can name the key "*".
    }
    distinct, without_numbers = sorted(set(pointers.values())), set()
    for start in range(0, len(distinct), _SUM_FIELDS_MAX):
        without_numbers |= await refused(distinct[start:start + _SUM_FIELDS_MAX])
    return {each for each, pointer in pointers.items() if pointer in without_numbers}


class _SchemaSearch:
    """Tells whether a table certainly refuses a value at some steps, by its type or by a list of the allowed values.
    A part of the schema gives None if it does not describe that place. In a table, the other parts then decide."""

    def __init__(self, schema: object, steps: tuple[str, ...], value: str | Decimal) -> None:
        self._root, self._steps, self._value = schema, steps, value
        self._results: dict[tuple[int, int], bool | None] = {}

    def is_refused(self) -> bool:
        return self._allows(self._root, 0) is False

    def _allows(self, schema: Any, depth: int) -> bool | None:
        """`schema` describes the value after `depth` steps."""
        if not isinstance(schema, dict):
            return schema is not False
        key = id(schema), depth
        if key not in self._results:
            self._results[key] = None  # A schema may refer to itself.
            results = set(self._conditions(schema, depth)) - {None}
            self._results[key] = all(results) if results else None
        return self._results[key]

    def _any_allows(self, schemas: Iterable[object], depth: int) -> bool | None:
        results = {self._allows(schema, depth) for schema in schemas} - {None}
        return any(results) if results else None

    def _conditions(self, schema: Document, depth: int) -> Iterator[bool | None]:
        if "$ref" in schema:
            yield self._allows(self._referenced(schema["$ref"]), depth)
        for part in schema.get("allOf", ()):
            yield self._allows(part, depth)
        for keyword in schema.keys() & {"anyOf", "oneOf"}:
            yield self._any_allows(schema[keyword], depth)
        if depth == len(self._steps):
            yield self._allows_value(schema)
            return
        step = self._steps[depth]
        is_object = _has_type(schema, "object")
        is_array = _has_type(schema, "array") and (step == _ARRAY_END or bool(_is_position(step)))
        if not (is_object or is_array) or _KEYWORDS_WITH_PARTS.isdisjoint(schema):
            yield is_object or is_array
        else:
            fields = _field_schemas(schema, step) if is_object else []
            yield self._any_allows(fields + (_element_schemas(schema, step) if is_array else []), depth + 1)

    def _allows_value(self, schema: Document) -> bool:
        value = self._value
        if isinstance(value, str):
            has_type = _has_type(schema, "string")
        else:
            has_type = _has_type(schema, "number") or (_has_type(schema, "integer") and value == value.to_integral())
        listed = [schema["const"]] if "const" in schema else schema.get("enum", [value])
        return has_type and value in [Decimal(str(each)) if isinstance(each, float) else each for each in listed]

    def _referenced(self, reference: str) -> object:
        """Returns True, which allows everything, unless the reference is a pointer."""
        if reference != "#" and not reference.startswith("#/"):
            return True
        found: Any = self._root
        try:
            for step in _steps(unquote(reference[1:])) if reference != "#" else ():
                found = found[int(step) if isinstance(found, list) else step]
        except (LookupError, TypeError, ValueError):  # The pointer begins at an inner $id.
            return True
        return found


def _has_type(schema: Document, name: str) -> bool:
    types = schema.get("type", name)
    return name in types if isinstance(types, list) else bool(name == types)


def _field_schemas(schema: Document, name: str) -> list[object]:
    """Returns the schemas that may describe the field. Python's patterns differ from a node's, so each may match."""
    if name in schema.get("properties", {}):
        return [schema["properties"][name]]
    others = schema.get("additionalProperties", schema.get("unevaluatedProperties", False))
    return [*schema.get("patternProperties", {}).values(), *([] if others is False else [others])]


def _element_schemas(schema: Document, step: str) -> list[object]:
    first, rest = schema.get("prefixItems", []), schema.get("items")
    if isinstance(rest, list):  # before draft 2020-12
        first, rest = rest, schema.get("additionalItems")
    if step != _ARRAY_END and int(step) < len(first):
        return [first[int(step)]]
    others = [True if rest is None else rest] if first or rest is not None else []
    return [*first, *others] if step == _ARRAY_END else others
