"""The types and requests of a collection's schema."""

from __future__ import annotations

import math
import time
from collections.abc import Mapping
from typing import Any, TypedDict

from .arguments import _query, _wrong
from .attempts import _new_attempt_id
from .cluster import _Cluster
from .defaults import _CONSTANT_ADVICE
from .errors import CoracleError, Document, Unavailable, Violation, _log
from .lists import _find_current_node
from .matches import _collection_path
from .messages import Reply
from .microseconds import _microsecond_paths, _require_same_digits
from .model_schemas import _has_json_schema, _schema_of_model, _stores_other_names
from .schema_kinds import _list_schemas
from .sqlmodels import _refuse_keys

_DECLARATION_SECONDS = 300
_FILLING_ATTEMPT_SECONDS = 3600  # It ends only a connection that has vanished. The next attempt continues the filling.
_FILLING_INTERRUPTIONS_MAX = 20


class _SchemaWarnings(TypedDict, total=False):
    """Pointers to the keywords that check nothing, and a sentence for each part of the schema that is not checked.
    `strict` is present if the schema is strict, and `table` if it is a table."""

    strict: bool
    table: bool
    incomplete: int  # the number of stored documents that the table would change
    filling: list[str]  # pointers to their fields
    filled: int  # the number of documents that the last attempt has filled
    extended: bool  # The table has serial ids, a default of now, or removed or renamed fields.
    serial: bool
    removed_values: dict[str, int]  # the number of values that a filling removes, by field
    moved_values: dict[str, int]  # the same for the old names of renamed fields
    in_use: str  # in a dry run: why a field cannot be removed
    no_room: str  # in a dry run: why the filling would be refused now
    ignored: list[str]
    warnings: list[str]


class SchemaCheck(_SchemaWarnings):
    """How many existing documents were checked, how many violate the schema, and the first ten of those."""

    collection: str
    checked: int
    violations: int
    documents: list[Violation]


async def _request_schema(db: _Cluster, collection: str, method: str, query: str = "", **options: Any) -> Reply | None:
    """Returns None if the collection has no schema."""
    try:
        path = f"{_collection_path(collection)}/schema/current{query}"
        return await db._request(method, path, retry="plain", **options)
    except CoracleError as error:
        if error.code != "schema_not_found":
            raise
        return None
    finally:
        if method != "GET":
            db._schema_kinds.expire()
            db._schema_kinds.forget_microseconds(collection)


async def _is_strict(db: _Cluster, collection: str) -> bool:
    schemas = await _list_schemas(db, collection) or []
    return any(each["collection"] == collection and each.get("strict") for each in schemas)


async def _staying_table(db: _Cluster, collection: str, options: Document) -> Reply | None:
    """Returns the stored table, unless there is none, or the options end it."""
    if options["table"] is False or options["strict"] is False:
        return None
    reply = await _request_schema(db, collection, "GET")
    return reply if reply is not None and "Coracle-Table" in reply.headers else None


async def _schema_to_send(db: _Cluster, collection: str, schema: object, options: Document) -> tuple[Any, list[str]]:
    """Returns the JSON Schema and the client's warnings. Without an option, the collection stays what it is."""
    if isinstance(schema, (Mapping, bool)):
        return schema, []
    if not _has_json_schema(schema):
        raise _wrong("The schema", schema, "a JSON Schema as a dict, or a model of pydantic")
    _refuse_keys(schema)
    table = await _staying_table(db, collection, options)
    is_table, is_strict = bool(options["table"]) or table is not None, options["strict"]
    if is_strict is None and not is_table and _stores_other_names(schema):
        is_strict = await _is_strict(db, collection)
    converted, warnings = _schema_of_model(schema, is_table, bool(is_strict))
    if table is not None:
        _require_same_digits(collection, table.body, converted)
    return converted, warnings


async def _fill_table(db: _Cluster, collection: str, query: str, body: object, seconds: float) -> Reply | None:
    """A request's own retries count from its start, so they may be over when a leader dies. The same request continues
    the filling. So it is repeated if the cluster recovers within the client's `retry_seconds`."""
    deadline, interruptions = time.monotonic() + seconds, 0
    headers = {"Prefer": _new_attempt_id()}
    try:
        while True:
            try:
                return await _request_schema(
                    db, collection, "PUT", query, body=body, headers=headers, caller_repeats=db.retry_seconds > 0,
                    attempt_seconds=min(seconds, _FILLING_ATTEMPT_SECONDS),
                    retry_seconds=min(seconds, db.retry_seconds),
                )
            except Unavailable as error:
                seconds = deadline - time.monotonic()
                has_begun = error.outcome_unknown or interruptions > 0
                if not has_begun or not db.retry_seconds or seconds <= 0 or interruptions == _FILLING_INTERRUPTIONS_MAX:
                    raise
            interruptions += 1
            await _find_current_node(db, collection)
    except CoracleError as error:
        error.outcome_unknown |= interruptions > 0
        raise


def _name_violating_fields(problem: Document) -> None:
    """A traceback shows only the detail. That asks for a default, although the model may have a computed one."""
    paths = {each["path"] for each in problem["documents"] if each.get("rule") == "required"}
    if paths:
        problem["detail"] = (
            f"The schema was not declared, because stored documents lack {', '.join(sorted(paths))}. A table fills a "
            f"field only with a constant default, and calls no default_factory. {_CONSTANT_ADVICE} To store computed "
            'values, declare the model with existing="keep", and call update(id, lambda same: same) for each document.'
        )
    elif problem["documents"]:
        first = problem["documents"][0]
        problem["detail"] += f' The first document is "{first["id"]}": {first["detail"]}'


async def _declare_schema(
    db: _Cluster, collection: str, schema: object, options: Document, seconds: float | None
) -> Any:
    body, sentences = await _schema_to_send(db, collection, schema, options)
    query = _query(**options)
    await _find_current_node(db, collection)  # A node that hangs must not get the long attempt.
    try:
        if options["existing"] == "fill" and not options["dry_run"]:
            reply = await _fill_table(db, collection, query, body, seconds or math.inf)
        else:
            seconds = seconds or _DECLARATION_SECONDS
            reply = await _request_schema(db, collection, "PUT", query, body=body, attempt_seconds=seconds)
        if _microsecond_paths(body):  # A transaction's writes cannot ask.
            await db._schema_kinds.load_microseconds(db, collection)
        check = reply.body if reply else {}
        sentences += check.get("warnings", [])
        return {**check, "warnings": sentences} if sentences else check
    except CoracleError as error:
        sentences += error.problem.get("warnings", [])  # An ignored "nullable" may be why documents violate it.
        if error.code == "documents_violate_schema" and error.problem.get("table") and _has_json_schema(schema):
            _name_violating_fields(error.problem)
        raise
    finally:
        for sentence in sentences:
            _log.warning('The schema of "%s": %s', collection, sentence)
