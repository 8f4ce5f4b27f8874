"""The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit."""

from __future__ import annotations

import functools
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Container, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

from .calls import _R
from .cluster import _Cluster
from .combine import (
    _ORDERED_WRITES_MAX, _blame, _ends_with_delete, _fold_writes, _follow_conditions, _needs_base, _needs_order,
    _order_writes, _ordered_entry, _replay, _WriteStep,
)
from .decimals import _decimals_as_text, _TableBody
from .errors import Conflict, CoracleError, Document
from .ids import _get_by_ids, _is_integer_id
from .lists import _Pages
from .patches import _DottedName
from .preview import _apply_patch
from .queries import Page, _document_path, _Query
from .schema_kinds import _read_unless_hidden
from .snapshot import _Snapshot
from .values import _parse_exactly, _stringify


@dataclass
class _DocumentWrites:
    steps: list[_WriteStep]
    base: Document | None
    folded: Document | None = None  # It keeps the result of _fold_writes().


@dataclass(frozen=True)
class _Overlay:
    steps: list[_WriteStep]
    collections: set[str]
    form: object  # see _form_of()
    entries: dict[str, Document]  # by their paths


def _includes_patch(steps: list[_WriteStep]) -> bool:
    return any(step.write["method"] == "patch" for step in steps)


def _second_write(step: _WriteStep, target: str) -> CoracleError:
    detail = f"{step.describe()} is a second write to {target}"
    return CoracleError({"code": "duplicate_operation", "status": 400, "detail": detail, "operation": step.number})


@contextmanager
def _blaming_overlay(steps: list[_WriteStep]) -> Iterator[None]:
    """Raises the error that folding gives, if one of these writes fails a read as an ordered write."""
    try:
        yield
    except CoracleError as error:
        if "overlay" not in error.problem:
            raise
        problem = dict(error.problem)
        step = _by_document(steps)[problem.pop("overlay")][problem.pop("write")]
        raise step.failure(problem) from None


def _by_document(steps: Iterable[_WriteStep]) -> list[list[_WriteStep]]:
    documents: dict[str, list[_WriteStep]] = {}
    for step in steps:
        documents.setdefault(step.path, []).append(step)
    return list(documents.values())


class _Writes:
    def __init__(self, db: _Cluster, snapshot: _Snapshot) -> None:
        self._db, self._snapshot = db, snapshot
        self.texts: list[str] = []  # The operations are encoded at once, since the caller may reuse a document.
        self.dotted: dict[int, Sequence[_DottedName]] = {}  # of the patch at each index
        self.table_bodies: dict[int, _TableBody] = {}  # A schema may need this body for the patch at each index.
        self._steps: dict[int, _WriteStep] = {}  # The operations that have been parsed again.
        self._bases: dict[str, Document] = {}  # The stored documents that were read, by their paths.
        self._kinds, self._table_mutex = db._schema_kinds, db._runtime.new_mutex()
        self._combined: list[_DocumentWrites] | None = None  # combine() sets it.
        self._sent: list[list[_WriteStep]] = []  # The steps of each operation of a combined commit.
        self._last_overlays: dict[int, _Overlay] = {}  # by the numbers of their first steps
        self._sends_patches = False  # An overlay of whole documents was too large.

    def steps(self, count: int | None = None) -> list[_WriteStep]:
        """Returns the first `count` writes, or all."""
        return [self._steps.get(number) or self.step(number) for number in range(len(self.texts[:count]))]

    def step(self, number: int) -> _WriteStep:
        if number not in self._steps:
            write = _parse_exactly(self.texts[number].encode())
            name, _, id = map(unquote, write["path"].partition("/"))
            id = id or str(write["body"]["id"])
            path = _document_path(name, id)
            self._steps[number] = _WriteStep(write, number, name, id, path, self.dotted.get(number, ()))
        return self._steps[number]

    def created_ids(self, collection: str) -> list[str]:
        """Returns the ids of the documents that the writes may create."""
        steps = [step for step in self.steps() if step.collection == collection]
        return [step.id for step in steps if step.write["method"] in ("post", "put") or step.write.get("create")]

    async def use_table_bodies(self) -> None:
        """Gives the Decimals in patches their forms. This must come before a node sees the patches."""
        waiting: dict[str, dict[int, _TableBody]] = {}
        for number, body in self.table_bodies.copy().items():
            waiting.setdefault(self.step(number).collection, {})[number] = body
        await self._snapshot.load_kinds(set(waiting))
        for name, bodies in waiting.items():
            decimals = [decimal for body in bodies.values() for decimal in body.decimals]
            as_text = await self._snapshot.before_commit(functools.partial(_decimals_as_text, self._db, name, decimals))
            is_table = self._kinds.of(name) == "table"
            if not (is_table or as_text):  # The patches have the right form already.
                continue
            for number, body in bodies.items():
                if self.table_bodies.pop(number, None):  # A concurrent read may have been faster.
                    write = self.step(number).write  # Callers hold the step already, so it is changed in place.
                    write["body"] = _parse_exactly(body.text(as_text, is_table).encode())
                    self.texts[number] = _stringify(write)

    async def with_stored_documents(self, numbers: Container[int]) -> AsyncIterator[tuple[_WriteStep, Document | None]]:
        """Yields each of these writes with the document that it changes. The caller may replace its body meanwhile."""
        documents = [own for own in _by_document(self.steps()) if any(step.number in numbers for step in own)]
        firsts = [own[0] for own in documents if own[0].number in numbers and own[0].write["method"] != "post"]
        await self._read_bases(step for step in firsts if "filter" not in step.write)
        for own in documents:
            for at, step in enumerate(own):
                if step.number in numbers:
                    yield step, await self._document_before(step, [self.step(each.number) for each in own[:at]])

    async def _document_before(self, step: _WriteStep, earlier: list[_WriteStep]) -> Any:
        if step.write["method"] == "post":
            return None
        if "filter" in step.write:  # A model's error may show values, so it must not see a document that is not meant.
            filter = {"$and": [{"id": {"eq": step.id}}, step.write["filter"]]}
            read = {"path": step.path.partition("/")[0], "filter": filter, "count": False, "limit": 1}
            return next(iter((await self._snapshot.read(read, is_exact=True))["documents"]), None)
        if not earlier:
            return self._bases[step.path].get("document")
        result = await self.read_overlaid(earlier, lambda own: self._snapshot.read({"path": step.path, "overlay": own}))
        return result["document"]

    def replace_body(self, step: _WriteStep, body: object) -> None:
        self.texts[step.number] = _stringify({**step.write, "body": body}, self._db._time_format)
        self.dotted.pop(step.number, None)
        self.table_bodies.pop(step.number, None)
        del self._steps[step.number]

    async def read_overlaid(
        self, steps: list[_WriteStep], read: Callable[[list[Document]], Awaitable[_R]], is_for_program: bool = False
    ) -> _R:
        """Calls `read` with an overlay that shows these steps. With `is_for_program`, the overlay's documents may reach
        the program without passing a node."""
        async def work() -> _R:
            overlay = await (self._entries_of(steps, True) if is_for_program else self._overlay_of(steps))
            with _blaming_overlay(steps):
                return await read(overlay)

        if not steps:
            return await read([])
        await self.use_table_bodies()
        has_sent_patches = self._sends_patches
        try:
            return await work()
        except CoracleError as error:
            if has_sent_patches or error.code != "transaction_too_large" or not _includes_patch(steps):
                raise
        self._sends_patches = True
        return await work()

    async def _overlay_of(self, steps: list[_WriteStep]) -> list[Document]:
        """Extends the last overlay of the same collections where it can. The entries of unchanged documents then keep
        their identity, by which the snapshot knows them."""
        last = self._last_overlays.get(steps[0].number)
        if last is None or last.form != self._form_of(last.collections) or last.steps != steps[:len(last.steps)]:
            last = _Overlay([], set(), None, {})
        changed = steps[len(last.steps):]
        paths = {step.path for step in changed}
        if not last.entries.keys().isdisjoint(paths):
            changed = [step for step in steps if step.path in paths]
        collections = last.collections | {step.collection for step in changed}
        form = self._form_of(collections)
        # Each document keeps the position of its first write, by which an error names it.
        entries = last.entries | {entry["path"]: entry for entry in await self._entries_of(changed, False)}
        if form != self._form_of(collections):
            return await self._overlay_of(steps)
        self._last_overlays[steps[0].number] = _Overlay(steps, collections, form, entries)
        return list(entries.values())

    def _form_of(self, collections: set[str]) -> object:
        """Returns all that decides whether writes are folded."""
        return self._sends_patches, {name: self._kinds.of(name) for name in collections}

    async def _entries_of(self, steps: list[_WriteStep], is_for_program: bool) -> list[Document]:
        def depends_on_kind(own: list[_WriteStep]) -> bool:  # A node completes the document of a single put by itself.
            return len(own) > 1 or _includes_patch(own) or (is_for_program and not _ends_with_delete(own))

        async def entry_of(own: list[_WriteStep]) -> Document:
            base = self._bases.get(own[0].path)
            if depends_on_kind(own):
                if self._needs_order(own):
                    await self._require_conditions(own, base)
                    return _ordered_entry(own)
                self._snapshot.folded.add(own[0].collection)
            folded = {"path": own[0].path, "document": _replay(own, base)[0]}
            if self._sends_patches and not is_for_program and len(own) <= _ORDERED_WRITES_MAX:
                return min(folded, _ordered_entry(own), key=lambda entry: len(_stringify(entry)))
            return folded

        documents = _by_document(steps)
        await self._snapshot.load_kinds({own[0].collection for own in documents if depends_on_kind(own)})
        await self._read_bases(own[0] for own in documents if own[0].write["method"] == "patch")
        for own in documents:
            if is_for_program and depends_on_kind(own):
                await self._find_hidden_table(own[0].collection)
        return [await entry_of(own) for own in documents]

    async def preview(self, step: _WriteStep, stored: Document | None = None) -> Any:
        """Returns the document after its only write, whose conditions are left to the commit. A patch needs the stored
        document, and may change it."""
        method = step.write["method"]
        if method == "delete" or (method == "patch" and stored is None and not step.write.get("create")):
            return None
        await self._snapshot.load_kinds({step.collection})
        await self._find_hidden_table(step.collection)
        await self.use_table_bodies()

        if self._needs_order([step]):
            try:
                return (await self._replay_at_node([[step]]))["document"]
            except Conflict as error:
                if error.code != "transaction_failed":
                    raise
                raise Conflict(error.problem["problem"]) from None
        self._snapshot.folded.add(step.collection)
        body = self._db._parse(self.texts[step.number].encode())["body"]
        if method == "patch":
            base = stored or {"id": await self.stored_id(step.collection, step.id)}
            return _apply_patch(base, body, self._db._parse)
        return {"id": body["id"] if "id" in body else await self.stored_id(step.collection, step.id), **body}

    async def replay_together(self, collection: str, ids: Container[str]) -> dict[str, Document]:
        """Returns those of these written documents that a node must replay, and can show in a shared read. The others
        are left to their own reads, which then give their own errors."""
        await self._snapshot.load_kinds({collection})
        await self._find_hidden_table(collection)
        await self.use_table_bodies()
        documents = _by_document(step for step in self.steps() if step.collection == collection and step.id in ids)
        await self._read_bases(own[0] for own in documents if len(own) > 1 and own[0].write["method"] == "patch")

        replayed = [
            own for own in documents
            if self._needs_order(own) and not _follow_conditions(own, self._bases.get(own[0].path)).failure
        ]
        shown = await self._snapshot.read_own_documents([_ordered_entry(own) for own in replayed])
        return {own[0].id: shown[own[0].path] for own in replayed if own[0].path in shown}

    async def stored_id(self, collection: str, id: str) -> object:
        """A schema may make a number of the id in a path."""
        if (collection in self._kinds.with_schema or self._kinds.of(collection)) and _is_integer_id(id):
            path = _document_path(collection, id)
            read = {"path": path, "overlay": [{"path": path, "document": {}}]}
            reply = await _read_unless_hidden(self._db, collection, "POST", "/v1/reads", {"reads": [read]})
            if isinstance(reply, dict) and "results" in reply:
                return reply["results"][0]["document"]["id"]
        return id

    async def _find_hidden_table(self, collection: str) -> None:
        """Comes before the program gets a written document that no node has seen. A table's defaults would be missing,
        and a with block cannot run again once the commit has told that."""
        async def ask() -> None:
            async with self._table_mutex:  # Inserts that begin together need only one answer.
                if self._kinds.may_be_hidden_table(collection):
                    await self._kinds.ask_if_table(self._db, collection)

        if self._kinds.may_be_hidden_table(collection):
            await self._snapshot.before_commit(ask)

    async def combine(self, must_stay_alone: Container[int]) -> None:
        """Leaves one write for each document."""
        documents = _by_document(self.steps())
        for own in documents:
            if len(own) > 1 and any(step.number in must_stay_alone for step in own):
                raise _second_write(own[1], "the document of a lock or a job. Leave it out.")
            # One write could not tell which version of the document each filter is meant for.
            if len(own) > 1 and any("filter" in step.write for step in own):
                remedy = "Test the document with tx.get() and where, and leave where out of the writes."
                raise _second_write(own[1], f"a document that has a write with where. {remedy}")
        dependent = {own[0].path: own[0] for own in documents if len(own) > 1 and _needs_base(own)}
        collections = {own[0].collection for own in documents if len(own) > 1}
        await self._snapshot.load_kinds(collections)
        await self._read_bases(dependent.values())
        bases = {path: self._bases[path] for path in dependent}
        combined = [_DocumentWrites(own, bases.get(own[0].path)) for own in documents]
        others = {name for name in collections if self._kinds.of(name) != "table"}
        try:
            await self._prepare(combined)
        except Conflict as error:
            # A patch that fails here may succeed in a table.
            if error.code != "transaction_failed" or not await self._snapshot.finds_new_table(others):
                raise
            await self._prepare(combined)
        self._combined = combined

    def operations(self) -> tuple[list[str], bool]:
        """Returns the operations of the commit, and whether they rest on folded writes. Their form depends on what the
        client knows by now."""
        repeated = [each.steps for each in self._combined or () if len(each.steps) > 1]
        folded_paths = {steps[0].path for steps in repeated if not self._needs_order(steps)}
        is_folded = bool(self._snapshot.folded or folded_paths)
        if self._combined is None:
            return [self._single_operation(number, is_folded) for number in range(len(self.texts))], is_folded
        texts, self._sent = [], []
        for each in self._combined:
            if len(each.steps) == 1:
                texts.append(self._single_operation(each.steps[0].number, is_folded))
            else:
                if each.steps[0].path in folded_paths:
                    write = each.folded or _fold_writes(each.steps, each.base)
                else:
                    write = _order_writes(each.steps, each.base)
                if write is None:
                    continue
                texts.append(_stringify(write))
            self._sent.append(each.steps)
        return texts, is_folded

    def renumber(self, problem: Document) -> None:
        """Makes the error of one of these operations name the program's own call."""
        if 0 <= problem.get("operation", -1) < len(self._sent):
            step = _blame(self._sent[problem["operation"]], problem.get("problem", {}))
            detail = re.sub(r"^Operation \d+ \(.*?\)", lambda _: step.describe(), problem["detail"])
            problem.update(operation=step.number, detail=detail)

    def _needs_order(self, steps: list[_WriteStep]) -> bool:
        return _needs_order(steps, self._kinds.of(steps[0].collection))

    def _single_operation(self, number: int, is_folded: bool) -> str:
        """In a commit with folded writes, a node takes no plain body for a table."""
        if is_folded:
            step = self.step(number)
            if "body" in step.write and self._kinds.of(step.collection) == "table":
                return _stringify(_order_writes([step], None))
        return self.texts[number]

    async def _prepare(self, combined: list[_DocumentWrites]) -> None:
        """Folds the writes that need no order, and raises the errors that the commit would not find."""
        deleted: dict[str, list[list[_WriteStep]]] = {}
        for each in (each for each in combined if len(each.steps) > 1):
            if self._needs_order(each.steps):
                await self._require_conditions(each.steps, each.base)
                if _ends_with_delete(each.steps) and _includes_patch(each.steps):
                    deleted.setdefault(each.steps[0].collection, []).append(each.steps)
            else:
                each.folded = _fold_writes(each.steps, each.base)
        # The commit leaves out the patches before a last delete, but they must succeed.
        for documents in deleted.values():
            await self._replay_at_node(documents)

    async def _require_conditions(self, steps: list[_WriteStep], base: Document | None) -> None:
        passed, failure, _ = _follow_conditions(steps, base)
        if failure is None:
            return
        if _includes_patch(passed):  # An earlier patch may fail first.
            await self._replay_at_node([passed])
        raise failure

    async def _replay_at_node(self, documents: list[list[_WriteStep]]) -> Document:
        """Reads the first of a collection's documents, and raises if a write of any fails."""
        overlay = [_ordered_entry(own) for own in documents]
        with _blaming_overlay([step for own in documents for step in own]):
            return await self._snapshot.read({"path": overlay[0]["path"], "overlay": overlay})

    async def _read_bases(self, steps: Iterable[_WriteStep]) -> None:
        unread = [step for step in steps if step.path not in self._bases]
        for name in dict.fromkeys(step.collection for step in unread):
            own = [step for step in unread if step.collection == name]
            if len(own) == 1:
                rows = [await self._snapshot.read({"path": own[0].path}, is_exact=True)]
            else:
                rows = await _get_by_ids(self._db, name, [step.id for step in own], self._list_bases)
            self._bases.update({step.path: row or {} for step, row in zip(own, rows)})
            self._snapshot.checked_paths.update(step.path for step in own)

    async def _list_bases(self, query: _Query) -> Page[Document]:
        pages = _Pages(self._db, query.with_parameters(**{"with": "revision"}))
        rows = (await pages.all(lambda page: self._snapshot.read(page.as_read(), is_exact=True))).documents
        return Page([{**row, "id": row["document"]["id"]} for row in rows], 0)
