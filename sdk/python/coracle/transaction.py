"""Writes that take effect together, or not at all."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from .arguments import Expiry, Id, _conditions, _document, _segment, _write_options
from .claim import _WRITE_ATTEMPTS_MAX, _Claim, _new_job
from .clock import _new_id
from .cluster import _MINIMAL, _Cluster
from .collection import AsyncCollection
from .errors import _MISMATCH, Conflict, Document
from .patches import Patch, _EncodedPatch
from .values import _Encoded, _stringify

if TYPE_CHECKING:
    from .jobs import _Job
    from .lock import _Lock


class Transaction:
    """Collects writes. Its methods take the options of those of a Collection. They send nothing, so with AsyncCoracle
    they are not awaited."""

    def __init__(self, db: _Cluster) -> None:
        self._db = db
        self._operations: list[str] = []  # They are encoded at once, since the caller may reuse a document.
        self._locks: dict[int, _Lock[Any]] = {}  # The operation at each index tests that lock.
        self._claims: dict[int, _Claim] = {}  # The operation at each index finishes that job.
        self._unchecked: list[tuple[Id, Id, _EncodedPatch]] = []  # These patches have dotted names.
        self._is_sent = False

    def add(self, collection: Id, document: Mapping[str, Any], *, expires_in: int | None = None) -> str | int:
        """Returns the document's id."""
        given = _document(document).get("id")
        id: str | int = _new_id() if given is None else given  # a replayed response would not tell the id
        body = {"id": id, **{field: value for field, value in document.items() if field != "id"}}
        self._append(_operation("post", [collection], body=body, **_write_options(expires_in)))
        return id

    def put(
        self, collection: Id, id: Id, document: Mapping[str, Any], *, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int | None = None, if_missing: bool = False,
    ) -> None:
        options = _write_options(expires_in, renew)
        self._append(_operation("put", [collection, id], if_revision, if_missing, body=_document(document), **options))

    def patch(
        self, collection: Id, id: Id, changes: Patch, *, create: bool = False, expires_in: Expiry = None,
        renew: bool | None = None, if_revision: int | None = None,
    ) -> None:
        patch, options = _EncodedPatch(changes), _write_options(expires_in, renew, create)
        self._append(_operation("patch", [collection, id], if_revision, body=patch.body, **options))
        if patch.dotted:
            self._unchecked.append((collection, id, patch))

    def delete(self, collection: Id, id: Id, *, if_revision: int | None = None) -> None:
        self._append(_operation("delete", [collection, id], if_revision))

    def push(self, queue: Id, data: object, *, id: str | None = None, delay_seconds: float = 0) -> str:
        """Adds a job to the queue, and returns its id."""
        return str(self.add(queue, _new_job(data, id, delay_seconds)))

    def holding(self, lock: _Lock[Any]) -> None:
        """The transaction fails with lock_lost unless the lock is still held."""
        lock.check()
        self.patch(lock._collection, lock.name, lock._test)
        self._locks[len(self._operations) - 1] = lock

    def finish(self, job: _Job[Any]) -> None:
        """Finishes the job with this transaction, which fails with job_lost if the job is no longer this worker's."""
        self.delete(job._claim.queue, job.id)  # _commit() adds the condition
        self._claims[len(self._operations) - 1] = job._claim

    def _append(self, operation: str) -> None:
        if self._is_sent:
            raise RuntimeError("The transaction was sent already. Use it only inside its with block.")
        self._operations.append(operation)

    async def _commit(self) -> None:
        self._is_sent = True
        for collection, id, patch in self._unchecked:
            await AsyncCollection[Document](self._db, collection)._check_names(id, patch)
        for attempts_left in reversed(range(_WRITE_ATTEMPTS_MAX if self._operations else 0)):
            for index, claim in self._claims.items():
                self._operations[index] = _operation("delete", [claim.queue, claim.job["id"]], claim.revision)
            body = _Encoded(f'{{"operations":[{",".join(self._operations)}]}}')
            try:
                await self._db._request("POST", "/v1/transactions", body, headers=_MINIMAL)
                break
            except Conflict as error:
                index = error.problem.get("operation", -1)
                is_mismatch = error.problem.get("problem", {}).get("code") in _MISMATCH
                if is_mismatch and index in self._locks:
                    raise self._locks[index]._lose() from error
                if not (is_mismatch and index in self._claims):
                    raise
                if not (attempts_left and await self._claims[index].refresh()):
                    raise self._claims[index].loss() from error
        for claim in self._claims.values():
            claim.is_settled = True


def _operation(
    method: str, path: Sequence[Id], if_revision: object = None, if_missing: object = False, /, **fields: Any
) -> str:
    for header, value in _conditions(if_revision, if_missing).items():
        fields[header.lower().replace("-", "_")] = value
    return _stringify({"method": method, "path": "/".join(map(_segment, path)), **fields})
