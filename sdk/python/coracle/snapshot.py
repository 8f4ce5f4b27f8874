"""The reads of one run of a transaction.

Each request repeats the earlier reads, and fails if one of them has changed. So the program only ever sees a state that
has existed, and whatever it returns or raises rests on reads that were confirmed together."""

from __future__ import annotations

import copy
from dataclasses import dataclass

from .calls import _Awaiting
from .cluster import _Cluster
from .errors import Conflict, Document
from .matches import _send_reads
from .queries import _Query
from .values import _stringify

_READS_MAX = 100


@dataclass(eq=False)
class _Reader:
    read: Document
    outcome: Document | Exception | None = None


class _Snapshot:
    def __init__(self, db: _Cluster) -> None:
        self.conflict: Conflict | None = None  # It is set when something that was read has changed.
        self.is_closed = False  # Reads that end later fail, and change nothing here.
        self._db, self._mutex = db, db._runtime.new_mutex()
        self._seen: dict[str, tuple[Document, str | None]] = {}  # Each read with its etag, by the read's JSON.
        self._readers: list[_Reader] = []

    async def read(self, read: Document) -> Document:
        """Returns the result. One request is under way at a time, so that each confirms all before it. Reads that wait
        together share the next one."""
        self._readers.append(reader := _Reader(read))
        try:
            if isinstance(self._db, _Awaiting):
                await self._db._runtime.sleep(0)  # The other tasks of a gather() add their reads now.
            async with self._mutex:
                if reader.outcome is None:
                    await self._serve([each for each in self._readers.copy() if each.outcome is None])
        finally:
            self._readers.remove(reader)
        if isinstance(reader.outcome, dict):
            return reader.outcome
        assert reader.outcome is not None
        raise reader.outcome

    async def read_page(self, query: _Query) -> Document:
        return await self.read(query.as_read())

    async def _serve(self, readers: list[_Reader]) -> None:
        """If this is cancelled, the next of the readers sends the request again."""
        try:
            keys = [_stringify(reader.read) for reader in readers]
            results = await self._confirm(dict(zip(keys, (reader.read for reader in readers))))
        except Exception as error:
            for reader in readers:
                reader.outcome = error
            return
        for key, reader in zip(keys, readers):  # Two readers must not share a document, which either may change.
            reader.outcome = copy.deepcopy(results[key]) if keys.count(key) > 1 else results[key]

    async def _confirm(self, wanted: dict[str, Document]) -> dict[str, Document]:
        self.require_open()
        # A document's etag is its revision, so its fields need not be sent again.
        reads = {
            key: {**read, "fields": "id"} if "/" in read["path"] else read for key, (read, _) in self._seen.items()
        }
        reads.update(wanted)
        if len(reads) > _READS_MAX:
            advice = 'One list, such as of {"id": {"in": ids}}, reads up to 1,000 documents at a time.'
            raise TypeError(f"A transaction may make {_READS_MAX} different reads. {advice}")
        results = dict(zip(reads, await _send_reads(self._db, list(reads.values()))))
        self.require_open()
        for index, (key, (_, etag)) in enumerate(self._seen.items()):
            if results[key]["etag"] != etag:
                raise self.outdate(index)
        self._seen.update({key: (read, results[key]["etag"]) for key, read in wanted.items()})
        return results

    def require_open(self) -> None:
        if self.is_closed:
            raise TypeError("The transaction has ended. Make all its reads inside its function or its with block.")
        if self.conflict:
            raise self.conflict

    def checks(self) -> list[Document]:
        """Returns the operations that make a commit fail if a read has changed. A missing document has no etag."""
        return [
            {"method": "check", **read, **({"if_none_match": "*"} if etag is None else {"if_match": etag})}
            for read, etag in self._seen.values()
        ]

    def outdate(self, index: int) -> Conflict:
        """Notes that a read has changed, and returns the conflict."""
        path = list(self._seen.values())[index][0]["path"]
        detail = f'Another write has changed "{path}" since the transaction read it. The transaction had no effect.'
        self.conflict = Conflict({"code": "transaction_conflict", "status": 409, "detail": detail})
        return self.conflict
