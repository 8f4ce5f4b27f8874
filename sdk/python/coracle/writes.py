"""The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Sequence
from urllib.parse import unquote

from .cluster import _Cluster
from .combine import _blame, _combine, _needs_base, _replay, _WriteStep
from .errors import CoracleError, Document
from .ids import _get_by_ids
from .lists import _Pages
from .patches import _DottedName
from .queries import Page, _document_path, _Query
from .snapshot import _Snapshot
from .values import _parse_exactly, _stringify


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
        self._steps: dict[int, _WriteStep] = {}  # The operations that have been parsed again.
        self._bases: dict[str, Document] = {}  # The stored documents that were read, by their paths.
        # After combine(), the steps of each operation of the commit, and their text if they are several.
        self._combined: list[tuple[list[_WriteStep], str | None]] | None = None

    def steps(self, count: int | None = None) -> list[_WriteStep]:
        """Returns the first `count` writes, or all."""
        texts = self.texts[:count]
        for number in range(len(self._steps), len(texts)):
            write = _parse_exactly(texts[number].encode())
            name, _, id = map(unquote, write["path"].partition("/"))
            id = id or str(write["body"]["id"])
            path = _document_path(name, id)
            self._steps[number] = _WriteStep(write, number, name, id, path, self.dotted.get(number, ()))
        return [self._steps[number] for number in range(len(texts))]

    async def overlay(self, steps: Iterable[_WriteStep]) -> list[Document]:
        """Returns the documents as these steps leave them, for the field `overlay` of a read."""
        documents = _by_document(steps)
        await self._read_bases(own[0] for own in documents if own[0].write["method"] == "patch")
        return [{"path": own[0].path, "document": _replay(own, self._bases.get(own[0].path))[0]} for own in documents]

    async def combine(self, must_stay_alone: Container[int]) -> None:
        """Leaves one write for each document."""
        documents = _by_document(self.steps())
        for own in documents:
            if len(own) > 1 and any(step.number in must_stay_alone for step in own):
                detail = f"{own[1].describe()} is a second write to the document of a lock or a job. Leave it out."
                problem = {"code": "duplicate_operation", "status": 400, "detail": detail, "operation": own[1].number}
                raise CoracleError(problem)
        dependent = {own[0].path: own[0] for own in documents if len(own) > 1 and _needs_base(own)}
        await self._read_bases(dependent.values())
        self._combined = []
        for own in documents:
            if len(own) == 1:
                self._combined.append((own, None))
            elif write := _combine(own, self._bases[own[0].path] if own[0].path in dependent else None):
                self._combined.append((own, _stringify(write)))

    def operations(self) -> list[str]:
        if self._combined is None:
            return self.texts
        return [text or self.texts[own[0].number] for own, text in self._combined]

    def renumber(self, problem: Document) -> None:
        """Makes the error of one of these operations name the program's own call."""
        if self._combined and 0 <= problem.get("operation", -1) < len(self._combined):
            step = _blame(self._combined[problem["operation"]][0], problem.get("problem", {}))
            detail = re.sub(r"^Operation \d+ \(.*?\)", lambda _: step.describe(), problem["detail"])
            problem.update(operation=step.number, detail=detail)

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
