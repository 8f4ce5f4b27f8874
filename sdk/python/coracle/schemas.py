"""The types and requests of a collection's schema."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any, Protocol, TypedDict, Union

from .arguments import _wrong
from .cluster import _Cluster
from .errors import CoracleError, Violation, _log
from .layouts import _layout_of
from .lists import _find_current_node
from .matches import _collection_path, _too_old
from .messages import Reply
from .models import _is_model
from .patterns import _correct_patterns


class _Model(Protocol):
    """The class of a pydantic model."""

    def model_json_schema(self) -> dict[str, Any]: ...


Schema = Union[Mapping[str, Any], bool, _Model]


class _SchemaWarnings(TypedDict, total=False):
    """Pointers to the keywords that check nothing, and a sentence for each part of the schema that is not checked.
    `strict` is present if the schema is strict."""

    strict: bool
    ignored: list[str]
    warnings: list[str]


class SchemaCheck(_SchemaWarnings):
    """How many existing documents were checked, how many violate the schema, and the first ten of those."""

    collection: str
    checked: int
    violations: int
    documents: list[Violation]


def _json_schema(schema: object) -> object:
    """A model's schema for validation allows a Decimal both as a number and as a string, so either dump passes."""
    if isinstance(schema, (Mapping, bool)):
        return schema
    if hasattr(schema, "model_json_schema"):
        return schema.model_json_schema()
    raise _wrong("The schema", schema, "a JSON Schema as a dict, or a model of pydantic 2")


def _stores_other_names(model: object) -> bool:
    fields = _layout_of(model).deep_fields if _is_model(model) else []
    return any(field.inputs and field.inputs[0] != (field.stored,) for field in fields)


def _schema_with_stored_names(model: Any) -> object:
    """pydantic's schema for serialization has these names too, but also other types, and the computed fields."""
    base = sys.modules["pydantic.json_schema"].GenerateJsonSchema

    def renamed(name: str, field: Any) -> Any:
        stored = field.get("serialization_alias") or name
        return {**field, "name": stored, "validation_alias": stored}

    def generate_inner(self: object, schema: Any) -> Any:
        if schema.get("type") == "dataclass-args":
            schema = {**schema, "fields": [renamed(field["name"], field) for field in schema["fields"]]}
        elif schema.get("type") in ("model-fields", "typed-dict"):
            fields = (renamed(*each) for each in schema["fields"].items())
            schema = {**schema, "fields": {field["name"]: field for field in fields}}
        return base.generate_inner(self, schema)

    return model.model_json_schema(schema_generator=type("StoredNames", (base,), {"generate_inner": generate_inner}))


async def _request_schema(db: _Cluster, collection: str, method: str, query: str = "", **options: Any) -> Reply | None:
    """Returns None if the collection has no schema."""
    try:
        path = f"{_collection_path(collection)}/schema/current{query}"
        return await db._request(method, path, retry="plain", **options)
    except CoracleError as error:
        if error.code == "not_found":
            raise _too_old("A schema") from error
        if error.code != "schema_not_found":
            raise
        return None


async def _is_strict(db: _Cluster, collection: str) -> bool:
    try:
        reply = await db._request("GET", "/v1/schemas")
    except CoracleError as error:
        if error.status not in (403, 404):  # The token may only write, or the node is too old.
            raise
        return False
    return any(each["collection"] == collection and each.get("strict") for each in reply.body)


async def _declare_schema(
    db: _Cluster, collection: str, schema: object, is_strict: bool | None, query: str, seconds: float
) -> Any:
    body = _json_schema(schema)
    # A plain schema keeps the names for validation, which programs may rely on.
    if _stores_other_names(schema) and (await _is_strict(db, collection) if is_strict is None else is_strict):
        body = _schema_with_stored_names(schema)
    sentences = [] if body is schema else _correct_patterns(body, schema)
    await _find_current_node(db, collection)  # A node that hangs must not get the long attempt.
    try:
        reply = await _request_schema(db, collection, "PUT", query, body=body, attempt_seconds=seconds)
        check = reply.body if reply else {}
        sentences += check.get("warnings", [])
        return {**check, "warnings": sentences} if sentences else check
    except CoracleError as error:
        sentences += error.problem.get("warnings", [])  # An ignored "nullable" may be why documents violate it.
        raise
    finally:
        for sentence in sentences:
            _log.warning('The schema of "%s": %s', collection, sentence)
