"""Predicts which of its reads a transaction will change, from earlier transactions of the same function whose reads had
the same shape. A wrong prediction costs only time."""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .errors import Document

_PREDICTED_REQUESTS_MAX = 4
_PREDICTED_READS_MAX = 64  # of one request
_HISTORIES_MAX = 1024
_RUNS_AFTER_MISS = 16  # So a function that often writes nothing does not wait.
_BY_IDS = "id:in="

# The keys of the reads that a transaction surely changes, of those that it may change, and of the others that its
# commit checks. All are empty if it only reads.
_ChangedReads = tuple[Sequence[str], Sequence[str], Sequence[str]]


class _History(NamedTuple):
    """How many more transactions must write, and must change each read, until the client expects that again."""

    until_writes: int
    until_changes: list[int]


def _document_keys(key: str, read: Document) -> list[str]:
    """Returns the keys of the documents that a read names. Ids that need escapes get keys that no write has."""
    path, where = read["path"], read.get("where", ())
    if "/" in path:
        return [key]
    if "fields" in read or len(where) != 1 or not where[0].startswith(_BY_IDS):
        return []
    return [f"{path}/{id}" for id in where[0].removeprefix(_BY_IDS).replace('"', "").split(",")]


def _count_down(left: int, has_happened: bool) -> int:
    return max(left - 1, 0) if has_happened else _RUNS_AFTER_MISS


class _Predictor:
    """The predictions for one transaction. Threads share `histories`, so its entries are replaced, never changed."""

    def __init__(self, histories: dict[object, _History], function: object) -> None:
        self._histories = histories
        # Programs make a new closure for each call, so only the code identifies a function.
        if isinstance(function, functools.partial):
            function = function.func
        self._shape: object = id(getattr(function, "__code__", type(function)))
        self._requests: list[tuple[object, dict[str, list[str]]]] = []  # Each has its shape, and its reads' documents.

    def predict(self, reads: Mapping[str, Document]) -> _ChangedReads | None:
        """Takes the reads of the next request by their keys. Returns None unless a write is expected."""
        if len(self._requests) >= _PREDICTED_REQUESTS_MAX or len(reads) > _PREDICTED_READS_MAX:
            return None
        self._shape = self._shape, *[(read["path"].partition("/")[:2], read.get("fields")) for read in reads.values()]
        documents_of = {key: _document_keys(key, read) for key, read in reads.items()}
        self._requests.append((self._shape, documents_of))

        history = self._histories.get(self._shape)
        if history is None or history.until_writes:
            return None
        sure, possible, checked = [], [], []
        for (key, documents), until_changes in zip(documents_of.items(), history.until_changes):
            if until_changes == 0:
                sure += documents
                possible.append(key)
            else:
                checked += [key, *documents]
        return sure, possible, checked

    def learn(self, changes: _ChangedReads, was_slow: bool) -> None:
        """After a slow run, the next transaction gets no prediction."""
        sure, possible = set(changes[0]), changes[1]
        if len(self._histories) > _HISTORIES_MAX:
            self._histories.clear()
        for shape, documents_of in self._requests:
            last = self._histories.get(shape) or _History(0, [0] * len(documents_of))
            until_changes = [
                _count_down(left, sure.issuperset(documents) if documents else key in possible)
                for (key, documents), left in zip(documents_of.items(), last.until_changes)
            ]
            until_writes = max(_count_down(last.until_writes, any(changes)), 1 if was_slow else 0)
            self._histories[shape] = _History(until_writes, until_changes)
