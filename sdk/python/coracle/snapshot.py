"""The reads of one run of a transaction.

Each request asks for the etags of the earlier reads too, and fails if one has changed. So the program only ever sees a
state that has existed, and whatever it returns or raises rests on reads that were confirmed together. After many reads,
a request leaves the earlier ones out if its results already were so at the last confirmation, or if no write since
then has touched them (dependencies.py).

A read with an overlay is not repeated. The node names plain reads on which its result depends, and these count as the
transaction's reads. Reads of written documents that wait together, as those of inserts do, become one such list."""

from __future__ import annotations

import copy
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import unquote

from .calls import _R, _Awaiting
from .cluster import _Cluster
from .dependencies import _OverlayDependencies, _ReadDependencies
from .document_locks import _DocumentLocks
from .errors import Conflict, CoracleError, Document, Unavailable, _is_from_signal
from .matches import _PAGE_MAX, _is_of_one_document
from .values import _stringify

_READS_MAX = 1000
_REPEATED_READS_MAX = 16  # So many earlier reads cost less than the risk of a second request.
_PARTIAL_REQUESTS_MAX = 2  # If writes touch an omitted read so often, the next request has all reads.
_OVERLAID_KEY = ""  # A read with an overlay is not kept, so it needs no key of its own.
_REFUSED = (400, 413, 422)  # The node lacks the memory for a long page.
_CONTINUATION_SECONDS = 1
_LOOP_TURNS = 3  # A new task reaches its first read within so many turns of the event loop, also through gather().


def _is_long(read: Document) -> bool:
    """Groups have no field count here, and a node takes any limit for them."""
    return "count" in read and read["limit"] > _PAGE_MAX


def _key_of_read(read: Document) -> str:
    """Only a whole document has its path as its key, since any write to it changes that read."""
    return str(read["path"]) if _is_of_one_document(read) and "etag" not in read else _stringify(read)


def _read_without(read: Document, *names: str) -> Document:
    return {name: value for name, value in read.items() if name not in names}


def _require_few_reads(count: int) -> None:
    if count > _READS_MAX:
        advice = 'One query, such as {"id": is_in(ids)}, reads many documents at a time.'
        raise TypeError(f"A transaction may make {_READS_MAX} different reads. {advice}")


def _raise_if_overlay_is_too_large(error: CoracleError, path: str) -> None:
    if error.status == 413 and "overlay" not in error.problem:
        detail = (
            f'The read of "{path}" must send the documents that the transaction has written there, and they exceed the '
            "size of a request (--max-document-bytes). Read before the writes, or write fewer documents."
        )
        raise CoracleError({"code": "transaction_too_large", "status": 413, "detail": detail}) from error


class _Results(NamedTuple):
    by_key: dict[str, Document]
    revision: int
    written: list[str] | None


@dataclass(eq=False)
class _Reader:
    read: Document
    caller: object  # its thread or task
    is_exact: bool  # Its result goes back to a node, so its numbers must not pass the client's parse_float.
    deleted: Sequence[str] = ()  # the collections from which the transaction has deleted before this read
    outcome: Document | Exception | None = None
    is_alone: bool = False  # No list of written documents can serve it.

    def reads_own_document(self) -> bool:
        """Tells whether it only waits for a whole document after its ordered writes."""
        if self.outcome is not None or self.is_alone or self.read.keys() != {"path", "overlay"}:
            return False
        overlay = self.read["overlay"]
        return len(overlay) == 1 and overlay[0]["path"] == self.read["path"]


class _Snapshot:
    def __init__(self, db: _Cluster) -> None:
        self.conflict: Conflict | None = None  # It is set when something that was read has changed.
        self.is_closed = False  # Reads that end later fail, and change nothing here.
        self._db, self._mutex = db, db._runtime.new_mutex()
        self._kinds = db._schema_kinds
        self.locks = _DocumentLocks(db)  # _run_transaction() replaces them by those that all runs share.
        self.reads: dict[str, Document] = {}  # by _key_of_read()
        self.etags: dict[str, str | None] = {}
        self.checked_paths: set[str] = set()  # The written documents whose stored state these reads cover.
        self._is_exact = False  # for the readers of the current request
        # By their keys, the field "deleted" of those readers. A kept read lacks it, since it stands for stored state.
        self._deleted: dict[str, set[str]] = {}
        self.changed = ""  # the key of the read that has caused the conflict
        # The run depends only on which documents its lists have, so a lone upsert patches whatever version is stored.
        self.checks_only_ids = False
        self._revision = -1  # At this revision, all reads gave their results.
        self._read_dependencies, self._overlay_dependencies = _ReadDependencies(), _OverlayDependencies()
        self._readers: list[_Reader] = []  # They wait for their results.
        self._late: list[_Reader] | None = None  # They have had no result yet when the function returned.

    async def read(self, read: Document, is_exact: bool = False, deleted: Sequence[str] = ()) -> Document:
        """Returns the result. One request is under way at a time, so that each confirms all before it. Reads that wait
        together share the next one, except those with an overlay, which may fill one."""
        reader = _Reader(read, self._db._runtime.caller(), is_exact or "overlay" in read, deleted)
        with self._waiting(reader):
            if isinstance(self._db, _Awaiting):
                await self._db._runtime.sleep(0)  # The other tasks of a gather() add their reads now.
            async with self._mutex:
                while reader.reads_own_document():
                    await self._serve_own_documents(reader)
                if reader.outcome is None:
                    others = [each for each in self._readers.copy() if each.outcome is None and not each.is_exact]
                    self._is_exact = reader.is_exact
                    await self._serve([reader] if reader.is_exact else others)
        if isinstance(reader.outcome, dict):
            return reader.outcome
        assert reader.outcome is not None
        raise reader.outcome

    async def read_own_documents(self, entries: list[Document]) -> dict[str, Document]:
        """Takes entries with ordered writes. Returns, by their paths, those of their documents that lists can show."""
        caller = self._db._runtime.caller()
        readers = [_Reader({"path": each["path"], "overlay": [each]}, caller, is_exact=True) for each in entries]
        with self._waiting(*readers):
            async with self._mutex:
                for reader in readers:
                    while reader.reads_own_document():
                        await self._serve_own_documents(reader)
                    if isinstance(reader.outcome, Exception):
                        raise reader.outcome
        return {each.read["path"]: each.outcome["document"] for each in readers if isinstance(each.outcome, dict)}

    @contextmanager
    def _waiting(self, *readers: _Reader) -> Iterator[None]:
        self._readers.extend(readers)
        if self._late is not None:
            self._late.extend(readers)
        try:
            yield
        finally:
            for reader in readers:
                self._readers.remove(reader)

    async def settle(self, finish: Callable[[], Awaitable[None]]) -> None:
        """Waits for reads that the function has left to other threads or tasks, and for the writes that follow them.
        Those may never come if such a read fails, so its error ends the transaction. `finish` may make the last
        reads."""
        self._late, runtime = self._readers.copy(), self._db._runtime
        while True:
            for _ in range(_LOOP_TURNS if isinstance(self._db, _Awaiting) else 0):
                await runtime.sleep(0)
            late, self._late = self._late, []
            if not late:
                break
            while any(reader in self._readers for reader in late):
                await runtime.sleep(0.001)
            for reader in late:
                if isinstance(reader.outcome, Exception):
                    raise reader.outcome
            # The time is limited, since a thread of a pool never ends.
            await runtime.join([reader.caller for reader in late], _CONTINUATION_SECONDS)
        if not self.conflict:
            await finish()
        self.is_closed = True
        if self.conflict:  # The program has caught it.
            raise self.conflict

    def _note_deleted(self, readers: Iterable[_Reader]) -> None:
        self._deleted = {}
        for reader in readers:
            if reader.deleted:
                key = _OVERLAID_KEY if "overlay" in reader.read else _key_of_read(reader.read)
                self._deleted.setdefault(key, set()).update(reader.deleted)

    async def _serve(self, readers: list[_Reader]) -> None:
        """If this is cancelled, the next of the readers sends the request again."""
        self._note_deleted(readers)
        try:
            if "overlay" in readers[0].read:
                readers[0].outcome = await self._confirm_overlaid(readers[0].read)
                return
            keys = [_key_of_read(each.read) for each in readers]
            results = await self._confirm(dict(zip(keys, (reader.read for reader in readers))))
        except Exception as error:
            if _is_from_signal(error):
                raise
            for reader in readers:
                reader.outcome = error
            return
        readers_of = Counter(keys)
        for key, reader in zip(keys, readers):  # Two readers must not share a document, which either may change.
            reader.outcome = copy.deepcopy(results[key]) if readers_of[key] > 1 else results[key]

    async def _serve_own_documents(self, first: _Reader) -> None:
        """Serves the reader, and the like ones of its collection, with one list. If that is refused, each reads alone,
        and so gets its own error."""
        await self._let_others_join()
        collection = first.read["path"].partition("/")[0]
        readers: dict[str, _Reader] = {}  # by their ids
        for reader in filter(_Reader.reads_own_document, [first, *self._readers]):
            name, _, id = reader.read["path"].partition("/")
            if name == collection and len(readers) < _PAGE_MAX:
                readers.setdefault(unquote(id), reader)
        page: Document = {"documents": [], "next": None}
        if len(readers) > 1:
            read = {"path": collection, "filter": {"id": {"in": [*readers]}}, "count": False, "limit": len(readers)}
            overlay = [each.read["overlay"][0] for each in readers.values()]
            self._note_deleted(readers.values())
            try:
                page = await self._confirm_overlaid({**read, "overlay": overlay})
            except Unavailable as error:
                for reader in readers.values():
                    reader.outcome = error
            except CoracleError:
                pass
        for document in page["documents"]:
            readers[str(document["id"])].outcome = {"document": document}
        for reader in readers.values():  # A large page ends early. The other readers then share the next list.
            reader.is_alone = page["next"] is None or not page["documents"]

    async def _let_others_join(self) -> None:
        """Calls that have started together come apart: load_kinds() polls, and a mutex frees one task in each turn."""
        runtime, waiting = self._db._runtime, 0
        while any(not reader.read for reader in self._readers.copy()):
            await runtime.sleep(0.001)
        while isinstance(self._db, _Awaiting) and waiting < len(self._readers):
            waiting = len(self._readers)
            for _ in range(_LOOP_TURNS):
                await runtime.sleep(0)

    async def _confirm(self, wanted: dict[str, Document]) -> dict[str, Document]:
        self.require_open()
        unchecked = [key for key, read in wanted.items() if self.checks_only_ids and "/" not in read["path"]]
        for key in unchecked:  # A read of its ids goes with it, and takes its place among the checks.
            ids = {**wanted[key], "fields": "id", "etag": "content"}
            wanted = {**wanted, _key_of_read(ids): ids}
        self.locks.before_reads(wanted)
        _require_few_reads(len(self.reads) + sum(key not in self.reads for key in wanted))
        tries_alone = len(self.reads) > _REPEATED_READS_MAX and all(map(_is_of_one_document, wanted.values()))
        results = (await self._fetch_unchanged(wanted) if tries_alone else None) or await self._fetch_all(wanted)
        for key, read in wanted.items():
            if _is_long(read):  # This limit gives the same etag, and a check examines nothing behind the page.
                read = {**read, "limit": max(len(results[key]["documents"]), _PAGE_MAX)}
            if key not in unchecked:
                self.reads[key], self.etags[key] = read, results[key]["etag"]
        return results

    async def _confirm_overlaid(self, read: Document) -> Document:
        self.require_open()
        _require_few_reads(len(self.reads) + 1)
        self._is_exact = self._db._parse_float is not None  # Its checks go back to a node, so they must not be rounded.
        try:
            result, sent = await self._fetch_overlaid(read)
        except CoracleError as error:
            # An ordered write may have failed only because its document has changed since it was read.
            if "overlay" in error.problem and self.reads:
                await self._fetch_all({})
            _raise_if_overlay_is_too_large(error, read["path"])
            raise
        checks = [(_read_without(check, "method", "if_match"), check["if_match"]) for check in result.pop("checks")]
        if self.checks_only_ids:
            checks = []
        added = {key: check for check in checks if (key := _key_of_read(check[0])) not in self.reads}
        _require_few_reads(len(self.reads) + len(added))
        for key, check in added.items():
            self.reads[key], self.etags[key] = check
        self.checked_paths.update(own["path"] for own in sent)
        self._overlay_dependencies.note_result(read, sent, result.pop("dependencies", None))
        return dict(self._db._parse(_stringify(result).encode())) if self._db._parse_float else result

    async def _fetch_overlaid(self, read: Document) -> tuple[Document, list[Document]]:
        """Sends the overlay's new entries, and then more until the result shows that no other bears on it. Returns
        the result and those entries."""
        sent = self._overlay_dependencies.unknown_entries(read)
        while True:
            marked = [{**own, "checked": True} if own["path"] in self.checked_paths else own for own in sent]
            try:
                result = (await self._fetch_all({_OVERLAID_KEY: {**read, "overlay": marked}}))[_OVERLAID_KEY]
            except CoracleError as error:
                if self.conflict or isinstance(error, Unavailable) or len(sent) == len(read["overlay"]):
                    raise
                # An omitted entry may hide the document that has failed the read. And an error numbers the sent ones.
                sent = read["overlay"]
                continue
            needed = self._overlay_dependencies.needed_entries(read, sent, result.get("dependencies"))
            if len(needed) == len(sent):
                return result, sent
            sent = needed

    async def _fetch_unchanged(self, wanted: dict[str, Document]) -> dict[str, Document] | None:
        """Returns the results only if the documents have not changed since the last confirmation."""
        results, revision, _ = await self._send(wanted, wanted, None)
        self.require_open()
        # A missing document has no revision, and neither has a read with a content etag.
        return results if all(each.get("revision", revision) <= self._revision for each in results.values()) else None

    async def _fetch_all(self, wanted: dict[str, Document]) -> dict[str, Document]:
        """Returns the results, or raises if an earlier read has changed."""
        since = self._revision if len(self.reads) > _REPEATED_READS_MAX else None
        attempts = 0
        while True:
            earlier = self._reads_to_repeat(wanted, attempts)
            attempts += 1
            # A read that is repeated keeps the limit that its etag belongs to.
            results, revision, written = await self._fetch({**wanted, **earlier}, wanted, since)
            self.require_open()
            for key in earlier:
                if results[key]["etag"] != self.etags[key]:
                    raise self.outdate(list(self.reads).index(key))

            if since is not None:
                touched = self._read_dependencies.note_writes(results.values(), written)
                if touched is None:  # A schema may have changed.
                    self._overlay_dependencies.clear()
                confirms_all = len(earlier) == len(self.reads) or (touched is not None and touched.issubset(earlier))
                if not confirms_all:
                    continue
                for key, result in results.items():
                    if key != _OVERLAID_KEY:
                        self._read_dependencies.note_result(key, result.get("dependencies"))
            self._revision = revision
            return results

    def _reads_to_repeat(self, wanted: dict[str, Document], attempts: int) -> dict[str, Document]:
        """Leaving reads out risks a second request, so it must save at least half of them."""
        omissible = self._read_dependencies.omissible
        if attempts >= _PARTIAL_REQUESTS_MAX or 2 * len(omissible) < len(self.reads):
            return self.reads
        return {key: read for key, read in self.reads.items() if key not in omissible or key in wanted}

    async def _fetch(self, reads: dict[str, Document], wanted: dict[str, Document], since: int | None) -> _Results:
        """Most lists fit a short page, which needs little memory. A longer list is read again as a whole, since it
        would have to stay unchanged between two pages."""
        long = [key for key, read in wanted.items() if key not in self.reads and _is_long(read)]
        shortened = {key: {**reads[key], "limit": _PAGE_MAX} for key in long}
        results = await self._send({**reads, **shortened}, wanted, since)
        pages = [results.by_key[key] for key in long]
        if any(page["next"] is not None and len(page["documents"]) == _PAGE_MAX for page in pages):
            try:
                return await self._send(reads, wanted, since)
            except CoracleError as error:
                if error.status not in _REFUSED:
                    raise
        return results

    async def _send(self, reads: dict[str, Document], wanted: dict[str, Document], since: int | None) -> _Results:
        """Asks only for the etags of the reads that are not `wanted`. `since` asks for the writes after that
        revision."""
        def brief(key: str, read: Document) -> Document:
            if key in wanted:
                return {**read, "deleted": sorted(self._deleted[key])} if key in self._deleted else read
            if "guard" in read:
                read = {**read, "guard": True}
            if "/" in read["path"]:
                return read if "etag" in read or "join" in read else {**read, "fields": "id"}
            return {**read, "documents": False}

        options = {} if since is None else {"headers": {"Prefer": f"written-since={since}"}}
        reply = await self.locks.fetch_reads([brief(*each) for each in reads.items()], self._is_exact, **options)
        self._kinds.note_tables(reply.get("tables", ()))
        return _Results(dict(zip(reads, reply["results"])), reply["revision"], reply.get("written"))

    async def load_kinds(self, collections: set[str]) -> None:
        if not self._kinds.knows(collections):
            await self.before_commit(lambda: self._kinds.load(self._db, collections))

    async def before_commit(self, request: Callable[[], Awaitable[_R]]) -> _R:
        """Like a read, the request holds back the commit, since writes may follow it."""
        reader = _Reader({}, self._db._runtime.caller(), is_exact=True)
        with self._waiting(reader):
            try:
                return await request()
            except Exception as error:
                reader.outcome = error
                raise

    def require_open(self) -> None:
        if self.is_closed:
            raise TypeError("The transaction has ended. Make all its reads inside its function or its with block.")
        if self.conflict:
            raise self.conflict

    def checks(self) -> list[Document]:
        """Returns the operations that make a commit fail if a read has changed. A missing document has no etag."""
        checks = []
        for read, etag in zip(self.reads.values(), self.etags.values()):
            if etag is None:  # A missing document has no content to compare.
                read = _read_without(read, "etag")
            checks.append({"method": "check", **read, **{"if_match" if etag else "if_none_match": etag or "*"}})
        return checks

    def outdate(self, index: int) -> Conflict:
        """Notes that a read has changed, and returns the conflict."""
        self.changed = list(self.reads)[index]
        path = self.reads[self.changed]["path"]
        detail = f'Another write has changed "{path}" since the transaction read it. The transaction had no effect.'
        self.conflict = Conflict({"code": "transaction_conflict", "status": 409, "detail": detail})
        return self.conflict
