"""The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit."""

from __future__ import annotations

import functools
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Container, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple
from urllib.parse import unquote

from .calls import _R
from .cluster import _Cluster
from .combine import (
    _blame, _combined_operation, _ends_with_delete, _follow_conditions, _needs_base, _ordered_entry, _WriteStep,
)
from .decimals import _decimals_as_text, _TableBody
from .errors import Conflict, CoracleError, Document
from .ids import _get_by_ids, _is_integer_id
from .lists import _Pages
from .matches import _fetch_reads
from .patches import _DottedName
from .queries import Page, _document_path, _Query
from .snapshot import _Snapshot
from .values import _parse_exactly, _stringify


class _Operation(NamedTuple):
    steps: list[_WriteStep]
    text: str | None  # A single write has its own text, which may still change.


class _Overlay(NamedTuple):
    steps: list[_WriteStep]
    entries: dict[str, Document]  # by their paths


def _includes_patch(steps: list[_WriteStep]) -> bool:
    return any(step.write["method"] == "patch" for step in steps)


def _second_write(step: _WriteStep, target: str) -> CoracleError:
    detail = f"{step.describe()} is a second write to {target}"
    return CoracleError({"code": "duplicate_operation", "status": 400, "detail": detail, "operation": step.number})


@contextmanager
def _blaming_overlay(steps: list[_WriteStep]) -> Iterator[None]:
    """Raises the error that the commit would give, if one of these writes fails a read."""
    try:
        yield
    except CoracleError as error:
        if "overlay" not in error.problem:
            raise
        problem = dict(error.problem)
        step = _blame(_by_document(steps)[problem.pop("overlay")], problem)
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
        self._kinds = db._schema_kinds
        self._combined: list[_Operation] | None = None  # combine() sets it.
        self._last_overlays: dict[int, _Overlay] = {}  # by the numbers of their first steps
        self._without_paths: set[int] = set()  # The numbers of the dotted patches that have passed their check.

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

    async def read_overlaid(self, steps: list[_WriteStep], read: Callable[[list[Document]], Awaitable[_R]]) -> _R:
        """Calls `read` with an overlay that shows these steps."""
        if not steps:
            return await read([])
        await self.use_table_bodies()
        overlay = await self._overlay_of(steps)
        with _blaming_overlay(steps):
            return await read(overlay)

    async def _overlay_of(self, steps: list[_WriteStep]) -> list[Document]:
        """Extends the last overlay of the same collections where it can. The entries of unchanged documents then keep
        their identity, by which the snapshot knows them."""
        last = self._last_overlays.get(steps[0].number)
        if last is None or last.steps != steps[:len(last.steps)]:
            last = _Overlay([], {})
        changed = steps[len(last.steps):]
        paths = {step.path for step in changed}
        if not last.entries.keys().isdisjoint(paths):
            changed = [step for step in steps if step.path in paths]
        documents = _by_document(changed)
        await self._read_bases(own[0] for own in documents if own[0].write["method"] == "patch")
        for own in documents:
            await self._require_valid(own, self._bases.get(own[0].path))

        # Each document keeps the position of its first write, by which an error names it.
        entries = last.entries | {own[0].path: _ordered_entry(own) for own in documents}
        self._last_overlays[steps[0].number] = _Overlay(steps, entries)
        return list(entries.values())

    async def preview(self, step: _WriteStep, stored: Document | None = None) -> Any:
        """Returns the document after its only write, whose conditions are left to the commit. A patch needs the stored
        document."""
        method = step.write["method"]
        if method == "delete" or (method == "patch" and stored is None and not step.write.get("create")):
            return None
        await self.use_table_bodies()
        try:
            return (await self._replay_at_node([[step]]))["document"]
        except Conflict as error:
            if error.code != "transaction_failed":
                raise
            raise Conflict(error.problem["problem"]) from None

    async def replay_together(self, collection: str, ids: Container[str]) -> dict[str, Document]:
        """Returns those of these written documents that a shared read can show. The others are left to their own reads,
        which then give their own errors."""
        await self.use_table_bodies()
        documents = _by_document(step for step in self.steps() if step.collection == collection and step.id in ids)
        await self._read_bases(own[0] for own in documents if len(own) > 1 and own[0].write["method"] == "patch")

        replayed = [own for own in documents if not _follow_conditions(own, self._bases.get(own[0].path)).failure]
        shown = await self._snapshot.read_own_documents([_ordered_entry(own) for own in replayed])
        return {own[0].id: shown[own[0].path] for own in replayed if own[0].path in shown}

    async def stored_id(self, collection: str, id: str) -> object:
        """A schema may make a number of the id in a path."""
        if not _is_integer_id(id):
            return id
        await self._snapshot.load_kinds({collection})
        if collection not in self._kinds.with_schema and not self._kinds.of(collection):
            return id
        path = _document_path(collection, id)
        reply = await _fetch_reads(self._db, [{"path": path, "overlay": [{"path": path, "document": {}}]}])
        return reply["results"][0]["document"]["id"]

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

        repeated = [own for own in documents if len(own) > 1]
        dependent = [own[0] for own in repeated if _needs_base(own)]
        await self._read_bases(dependent)
        bases = {step.path: self._bases[step.path] for step in dependent}
        for own in repeated:
            await self._require_valid(own, bases.get(own[0].path))

        # The commit leaves out the patches before a last delete, but they must succeed.
        deleted = [own for own in repeated if _ends_with_delete(own) and _includes_patch(own)]
        for collection in dict.fromkeys(own[0].collection for own in deleted):
            await self._replay_at_node([own for own in deleted if own[0].collection == collection])

        self._combined = []
        for own in documents:
            if len(own) == 1:
                self._combined.append(_Operation(own, None))
            elif operation := _combined_operation(own, bases.get(own[0].path)):
                self._combined.append(_Operation(own, _stringify(operation)))

    def operations(self) -> list[str]:
        """Returns the operations of the commit."""
        if self._combined is None:
            return self.texts
        return [text or self.texts[steps[0].number] for steps, text in self._combined]

    def renumber(self, problem: Document) -> None:
        """Makes the error of one of these operations name the program's own call."""
        if self._combined and 0 <= problem.get("operation", -1) < len(self._combined):
            # A malformed write is refused before any runs, so its error has no inner problem.
            step = _blame(self._combined[problem["operation"]].steps, problem.get("problem", problem))
            detail = re.sub(r"^Operation \d+ \(.*?\)", lambda _: step.describe(), problem["detail"])
            problem.update(operation=step.number, detail=detail)

    async def _require_valid(self, steps: list[_WriteStep], base: Document | None) -> None:
        """Raises the errors of a document's writes that a node's replay would not find."""
        passed, failure, _ = _follow_conditions(steps, base)
        # Mere patches must not depend on a read. The commit checks their names against the stored document.
        if base is not None or steps[0].write["method"] != "patch":
            await self._reject_paths(passed, base)
        if failure is None:
            return
        if _includes_patch(passed):  # An earlier patch may fail first.
            await self._replay_at_node([passed])
        raise failure

    async def _reject_paths(self, steps: list[_WriteStep], base: Document | None) -> None:
        """Checks each dotted patch against the version that it changes."""
        for at, step in enumerate(steps):
            if step.dotted and step.number not in self._without_paths:
                before = await self._replay_at_node([steps[:at]]) if at > 0 else base
                for name in step.dotted:
                    name.check((before or {}).get("document") or {})
                self._without_paths.add(step.number)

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
