"""Finds the document that add() or put() has stored, if the response was a replay without a body. It may differ
from the one that was sent: a strict schema converts times, and a table adds defaults and timestamps."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .arguments import Id, _name
from .cluster import _Cluster
from .errors import CoracleError, _unavailable
from .matches import _fetch_reads
from .messages import Reply
from .queries import _document_path


async def _completed_document(db: _Cluster, path: str, sent: Mapping[str, Any]) -> Any:
    """Writes nothing. A node completes the document of an overlay as it does for a put."""
    reply = await _fetch_reads(db, [{"path": path, "overlay": [{"path": path, "document": sent}]}])
    return reply["results"][0]["document"]


async def _replayed_document(db: _Cluster, collection: str, id: Id, sent: Mapping[str, Any], replay: Reply) -> Any:
    if not replay.headers.get("Coracle-Strict"):
        return {"id": _name(id), **sent}
    path = _document_path(collection, id)
    try:
        # That version is gone, or the replay would have shown it.
        return await _completed_document(db, path, sent)
    except CoracleError as error:
        # Outside a table, the sent document differs at most in the spelling of its times.
        if replay.headers.get("Coracle-Strict") != "table":
            return {"id": _name(id), **sent}
        # Any other error would tell the program that it may repeat the write.
        cause = ConnectionError(f"The document was stored, but cannot be read back. {error}")
        raise _unavailable(f'The write of "{path}"', cause, outcome_unknown=True) from error
