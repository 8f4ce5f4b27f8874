"""Changes many documents whose results a model must check. Each is written only if it is unchanged since its read.

All results are made before the first write, so a document that the model refuses stops the call in time. Transactions
only bundle the writes: if one is refused, its writes are sent singly, and a changed document is read again.

A revision says nothing about related documents. So with $has, each write also checks that its match still holds."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

from .arguments import _LEFT_OUT, _segment
from .clock import _backoff_seconds
from .cluster import _MINIMAL, _Cluster
from .commit import _operation
from .errors import CoracleError, Document, Unavailable, _error_of_problem, _is_from_signal
from .filters import _encode_filter
from .ids import _IDS_PER_LIST
from .lists import _Pages
from .operators import is_in
from .queries import _Query
from .values import _Encoded, _stringify

_BUNDLE_WRITES_MAX, _BUNDLE_CHARACTERS_MAX = 200, 200 * 1024
_OUTDATED = ("precondition_failed", "document_not_found")

# It takes the stored document or None, and returns the method and the body of the write, or None for no write.
_MakeWrite = Callable[["Document | None"], "tuple[str, object] | None"]


class _Rewrite(NamedTuple):
    id: str
    make: _MakeWrite
    operation: str | None  # With $has, it includes the check. It is None if nothing is to be written.


class _Rewriter:
    """A document that does not match the query counts as missing. `change` is the preference that names the change."""

    def __init__(self, db: _Cluster, query: _Query, options: Document, change: str) -> None:
        self._db, self._query, self._has_relations = db, query, bool(query.related_collections())
        self._options = {name: value for name, value in options.items() if name != "timestamps"}
        self._url = "/v1/transactions" + ("?timestamps=keep" if "timestamps" in options else "")
        self._headers = {"Prefer": f"{_MINIMAL['Prefer']}, {change}, change-kind=batch"}

    async def read(self, ids: Iterable[str]) -> dict[str, Document]:
        """Returns rows with a `document` and its `revision`, by their ids."""
        rows, distinct = {}, list(dict.fromkeys(ids))
        words = {name: self._query.parameters.get(name) for name in ("q", "search")}
        for start in range(0, len(distinct), _IDS_PER_LIST):
            of_ids = _encode_filter({"id": is_in(distinct[start:start + _IDS_PER_LIST])})
            selection = self._query.selection.narrowed(of_ids)
            query = _Query(self._query.collection, selection, {**words, "with": "revision", "count": False})
            rows.update({str(row["document"]["id"]): row for row in (await _Pages(self._db, query).all()).documents})
        return rows

    def prepare(self, id: str, row: Mapping[str, Document] | None, make: _MakeWrite) -> _Rewrite:
        write = make(row["document"] if row else None)
        if write is None:
            return _Rewrite(id, make, None)
        conditions = row["revision"] if row else _LEFT_OUT, not row
        operation = _operation(write[0], self._query.collection, id, *conditions, body=write[1], **self._options)
        text = _stringify(operation, self._db._time_format)
        if self._has_relations:
            path, filter = _segment(self._query.collection), {"$and": [{"id": id}, self._query.selection.whole]}
            text += "," + _stringify({"method": "check", "path": path, "filter": filter, "if_match": "*"})
        return _Rewrite(id, make, text)

    async def prepare_again(self, id: str, make: _MakeWrite) -> _Rewrite | CoracleError:
        """Reads a document that another client has changed. If its result is refused now, this returns the reason,
        since the caller must also tell what it has written already."""
        row = (await self.read([id])).get(id)
        try:
            return self.prepare(id, row, make)
        except CoracleError as error:
            return error
        except Exception as error:  # A validator may raise anything.
            if _is_from_signal(error):
                raise
            detail = f'Another client has changed "{id}" meanwhile, and the model refuses the result: {error}'
            refusal = _error_of_problem({"code": "model_refused", "status": 409, "detail": detail})
            refusal.__cause__ = error
            return refusal

    async def send(
        self, rewrites: list[_Rewrite], on_end: Callable[[str, CoracleError | None], None],
        writes_max: int = _BUNDLE_WRITES_MAX,
    ) -> None:
        """`on_end` gets the id of each document that is written or refused, and the error of a single write."""
        for bundle in _bundles(rewrites, writes_max):
            refusal = await self._refusal_of(bundle) if len(bundle) > 1 else None
            # Single writes would take the last room of a full node, and still leave the change incomplete.
            if len(bundle) > 1 and (not refusal or refusal.status == 507):
                for each in bundle:
                    on_end(each.id, refusal)
            else:
                for each in bundle:
                    await self._send_alone(each, on_end)

    async def _send_alone(self, rewrite: _Rewrite, on_end: Callable[[str, CoracleError | None], None]) -> None:
        deadline, conflicts = time.monotonic() + self._db.retry_seconds, 0
        while rewrite.operation:
            refusal = await self._refusal_of([rewrite])
            if not refusal or refusal.code not in _OUTDATED or (conflicts and time.monotonic() >= deadline):
                return on_end(rewrite.id, refusal)
            await self._db._runtime.sleep(_backoff_seconds(conflicts))
            conflicts += 1
            again = await self.prepare_again(rewrite.id, rewrite.make)
            if isinstance(again, CoracleError):
                return on_end(rewrite.id, again)
            rewrite = again

    async def _refusal_of(self, bundle: list[_Rewrite]) -> CoracleError | None:
        """Raises the errors after which a write may still take effect, or which all other writes would get too."""
        body = _Encoded(f'{{"operations":[{",".join(each.operation or "" for each in bundle)}]}}')
        try:
            await self._db._request("POST", self._url, body, headers=self._headers)
        except CoracleError as error:
            if isinstance(error, Unavailable) or error.outcome_unknown or error.status in (401, 403):
                raise
            return _error_of_problem(error.problem["problem"]) if "problem" in error.problem else error
        return None


def _bundles(rewrites: list[_Rewrite], writes_max: int) -> Iterator[list[_Rewrite]]:
    bundle: list[_Rewrite] = []
    size = 0
    for rewrite in (each for each in rewrites if each.operation):
        bundle.append(rewrite)
        size += len(rewrite.operation or "")
        if len(bundle) == writes_max or size >= _BUNDLE_CHARACTERS_MAX:
            yield bundle
            bundle, size = [], 0
    if bundle:
        yield bundle
