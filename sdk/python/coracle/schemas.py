"""The types and requests of a collection's schema."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol, TypedDict, Union

from .arguments import _wrong
from .cluster import _Cluster
from .errors import CoracleError, Violation
from .matches import _collection_path, _too_old
from .messages import Reply


class _Model(Protocol):
    """The class of a pydantic model."""

    def model_json_schema(self) -> dict[str, Any]: ...


Schema = Union[Mapping[str, Any], bool, _Model]


class SchemaCheck(TypedDict):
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
