"""The upserts of a transaction. Those that wait together share their requests, and get the results that they would get
one by one.

A *run* is a sequence of upserts with one collection and the same key fields. Such upserts bear on each other only if
their keys are equal. So a run is split into *rounds* of different keys. A round lists the documents of all its keys,
reserves the new ids, collects the writes in the order of the calls, and reads the written documents."""

from __future__ import annotations

import copy
import functools
import itertools
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from .arguments import _collection_name, _name
from .cluster import _Cluster
from .errors import Conflict, CoracleError, Document, Unavailable
from .model_patches import _CollectionPatch, _prepare_patch
from .queries import _load, _Query
from .upsert_keys import _find_foldings, _in_rounds, _key_selections, _Upsert, _UpsertKey

if TYPE_CHECKING:
    from .transaction import _Transaction


class _WaitingUpserts:
    def __init__(self, db: _Cluster) -> None:
        self._mutex = db._runtime.new_mutex()
        self._upserts: list[_Upsert] = []  # in the order of their calls

    async def run(self, tx: _Transaction, upserts: Sequence[_Upsert]) -> None:
        """Ends these upserts of one collection. The caller that has the mutex also serves those of other callers."""
        self._upserts += upserts
        try:
            async with self._mutex:  # Otherwise two upserts with one key could both find nothing.
                while not all(each.has_ended for each in upserts):
                    await self._serve_next_run(tx, _collection_name(upserts[0].collection))
        finally:
            for each in upserts:
                each.abandon()

    async def _serve_next_run(self, tx: _Transaction, name: str) -> None:
        await tx._wait_for_inserts(name)
        count = len(self._upserts)  # Other threads may append meanwhile.
        waiting = [each for each in self._upserts[:count] if not each.has_ended]
        self._upserts[:count] = waiting
        own = [each for each in waiting if _collection_name(each.collection) == name]
        run = list(itertools.takewhile(lambda each: each.key.names == own[0].key.names, own))
        # A model may store another key than the patch has left, and the next upsert must find that.
        run = list(itertools.takewhile(lambda each: not each.key.may_be_derived(), run)) or own[:1]

        try:
            await _UpsertRun(tx, name, run).serve()
        except Exception as error:
            for each in run:
                each.fail(error)
            raise
        finally:  # Their writes may be collected already.
            for each in run:
                each.abandon()


class _UpsertRun:
    def __init__(self, tx: _Transaction, name: str, upserts: list[_Upsert]) -> None:
        self._tx, self._db, self._name, self._upserts = tx, tx._db, name, upserts
        self._foldings: dict[str, str] | None = None
        self._patches: dict[_Upsert, _CollectionPatch] = {}
        self._ids: dict[str, str] = {}  # The id that each spelling of a key has led to.
        self._latest: dict[str, Document] = {}  # The last result for each of these ids.

    async def serve(self) -> None:
        await self._prepare_patches()
        upserts = [each for each in self._upserts if not each.has_ended]
        caseless = await self._known_foldings() if len(upserts) > 1 else {}
        rounds = _in_rounds(upserts, lambda each: each.key.form(caseless))
        while rounds:
            found = await self._find(rounds.pop(0))
            # Different keys may still lead to one document, as through an array. The later ones then look again.
            by_id = _in_rounds(found, lambda each: str(document["id"]) if (document := found[each]) else each)
            rounds[:0] = by_id[1:]
            found = {each: found[each] for own in by_id[:1] for each in own}

            await self._write(found)
            await self._show(found, remembers=bool(rounds))

    async def _prepare_patches(self) -> None:
        prepared: dict[tuple[int, int], _CollectionPatch] = {}  # Many upserts have the very same patch.
        for each in (each for each in self._upserts if each.update is not None):
            with each.own_errors():
                if (same := (id(each.key.rules), id(each.update))) not in prepared:
                    prepared[same] = await _prepare_patch(self._db, each.collection, each.update)
                each.key.check_patch(prepared[same])
                self._patches[each] = prepared[same]

    async def _known_foldings(self) -> dict[str, str]:
        if self._foldings is None:
            self._foldings = await _find_foldings(self._db, self._name, [each.key for each in self._upserts])
        return self._foldings

    # ---- The look-up

    async def _find(self, round: list[_Upsert]) -> dict[_Upsert, Document | None]:
        """Returns the document of each upsert that has not failed, or None if its key is new."""
        matches: dict[_Upsert, list[Document]] = {each: [] for each in round}
        for each in round if self._ids else ():
            if id := self._ids.get(each.key.spelling()):
                matches[each] = [copy.deepcopy(self._latest[id])]

        # A caseless index allows no other spelling beside an exact match, so only a miss needs to know the indexes.
        await self._look_up([each for each in round if not matches[each]], {}, matches)
        missed = [each for each in round if not matches[each] and not each.has_ended and each.key.has_case()]
        if missed and (foldings := await self._known_foldings()):
            await self._look_up(missed, foldings, matches)

        for each, documents in matches.items():
            if len(documents) > 1:
                each.fail(self._ambiguity(each.key, documents))
        return {each: next(iter(matches[each]), None) for each in round if not each.has_ended}

    async def _look_up(
        self, upserts: list[_Upsert], foldings: dict[str, str], matches: dict[_Upsert, list[Document]]
    ) -> None:
        """Only the node knows exactly what matches a key. So if a list's documents or its refusal cannot be assigned to
        the keys, each half of the keys gets a list of its own."""
        for part, selection in _key_selections(upserts, foldings):
            # Other spellings may come before the one that an ascii index means.
            limit = None if "ascii" in foldings.values() else len(part) + 1
            query = _Query(self._name, selection, {"count": False}, limit=limit)
            try:
                documents = (await self._tx._list(self._name, query, {})).documents
            except CoracleError as error:
                if isinstance(error, (Unavailable, Conflict)):
                    raise
                if len(part) == 1:
                    part[0].fail(error)
                    continue
            else:
                owners = self._owners(part, documents)
                if len(part) == 1 or (len(owners) == len(documents) != limit):
                    for owner, document in zip(owners, documents):
                        if owner.key.is_key_of(document, foldings):
                            matches[owner].append(document)
                    continue
            for half in part[:len(part) // 2], part[len(part) // 2:]:
                await self._look_up(half, foldings, matches)

    def _owners(self, upserts: list[_Upsert], documents: list[Document]) -> list[_Upsert]:
        """Returns the upsert whose key has found each document. It leaves out those that it cannot tell."""
        if len(upserts) == 1:
            return upserts * len(documents)
        caseless = self._foldings or {}
        by_form = {each.key.form(caseless): each for each in upserts}
        assert len(by_form) == len(upserts)
        forms = (upserts[0].key.form(caseless, document) for document in documents)
        return [by_form[form] for form in forms if form in by_form]

    def _ambiguity(self, key: _UpsertKey, matches: list[Document]) -> Conflict:
        ids = [each["id"] for each in matches[:2]]
        detail = (
            f'The key of upsert() matches several documents of "{self._name}", such as "{ids[0]}" and "{ids[1]}". '
            f"Remove the duplicates, and declare a unique index on {','.join(key.names)}."
        )
        return Conflict({"code": "ambiguous_key", "status": 409, "detail": detail, "ids": ids})

    # ---- The writes and their results

    async def _write(self, found: dict[_Upsert, Document | None]) -> None:
        tx = self._tx

        def write(upsert: _Upsert, document: Document | None) -> None:
            with upsert.own_errors():
                if document is None:
                    upsert.id = _name(tx._add_numbered(upsert.collection, upsert.new))
                    return
                upsert.id = _name(document["id"])
                if upsert.update is not None:
                    tx._patch(upsert.collection, upsert.id, upsert.update, self._patches[upsert], {})

        for each in (each for each in found if found[each] is None and each.key.id is not None):
            if isinstance(id := each.new.fields["id"], str):  # As in put(), "7" may become 7.
                each.new.fields["id"] = await tx._writes.stored_id(self._name, id)
        await tx._write_in_order(self._name, [
            (None if document else each.new, functools.partial(write, each, document))
            for each, document in found.items()
        ])

    async def _show(self, found: dict[_Upsert, Document | None], remembers: bool) -> None:
        """With `remembers`, a later round may have the same keys."""
        tx, upserts = self._tx, [each for each in found if not each.has_ended]
        written = [each.id for each in upserts if found[each] is None or each.update is not None]
        replayed = await tx._replay_together(self._name, written)
        for each in upserts:
            with each.own_errors():
                document: Any = found[each]
                if document is None:
                    document = replayed.get(each.id) or await tx._get(self._name, each.id, {})
                    each.key.check_created(document)
                elif each.update is not None:
                    document = replayed.get(each.id) or await tx._get_patched(self._name, each.id, document)

                if remembers:
                    self._ids[each.key.spelling()], self._latest[each.id] = each.id, copy.deepcopy(document)
                each.succeed(_load(each.collection, document))
