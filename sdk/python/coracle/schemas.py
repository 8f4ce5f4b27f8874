"""The types and requests of a collection's schema."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol, TypedDict, Union

from .arguments import _wrong
from .cluster import _Cluster
from .errors import CoracleError, Violation, _log
from .lists import _find_current_node
from .matches import _collection_path, _too_old
from .messages import Reply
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


async def _declare_schema(db: _Cluster, collection: str, schema: object, query: str, seconds: float) -> Any:
    body = _json_schema(schema)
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
