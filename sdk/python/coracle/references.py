"""The types and requests of a collection's references."""

from __future__ import annotations

from typing import Any, Literal, TypedDict, get_args

from .arguments import _collection_name, _flag, _name, _query, _segment, _wrong
from .cluster import _Cluster
from .errors import _log
from .lists import _find_current_node
from .matches import _collection_path

OnDelete = Literal["refuse", "cascade", "null"]


class _ReferenceState(TypedDict, total=False):
    unverified: bool  # New writes obey the reference, but stored documents may not. Declare it again to check them.
    warnings: list[str]


class Reference(_ReferenceState):
    """In the documents of `collection`, `field` is missing, None, or the id of a document in `to`."""

    collection: str
    field: str
    to: str
    on_delete: OnDelete


def _reference_path(collection: str, field: object) -> str:
    return f"{_collection_path(collection)}/references/{_segment(_name(field, 'The field of a reference'))}"


async def _request_references(db: _Cluster, method: str, path: str, **options: Any) -> Any:
    return (await db._request(method, path, retry="plain", **options)).body


async def _declare_reference(
    db: _Cluster, collection: str, field: object, to: object, on_delete: object, dry_run: object, seconds: float
) -> Reference:
    if on_delete not in get_args(OnDelete):
        raise _wrong("on_delete", on_delete, '"refuse", "cascade" or "null"')
    query = _query(to=_collection_name(to), on_delete=on_delete, dry_run=_flag("dry_run", dry_run) or None)
    path = _reference_path(collection, field) + query
    await _find_current_node(db, collection)  # A node that hangs must not get the long attempt.
    reference: Reference = await _request_references(db, "PUT", path, attempt_seconds=seconds)
    for sentence in reference.get("warnings", []):
        _log.warning('The reference "%s" of "%s": %s', field, collection, sentence)
    return reference
