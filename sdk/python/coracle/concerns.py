"""Asks a node whether written documents match the filters of live lists. The lists of an AsyncCoracle share one
request."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from .cluster import _Cluster
from .errors import Document
from .fields_since import _FieldsSince
from .filters import _encode_filter
from .operators import is_in
from .queries import _Query
from .runtime import _running_loop
from .values import _stringify

_QUESTION_READS_MAX = 1000
_QUESTION_LENGTH_MAX = 200 * 1024  # A request may have 1 MiB by default, and a character several bytes.


class _Question:
    def __init__(self, db: _Cluster, fields_since: _FieldsSince) -> None:
        self.reads: list[Document] = []
        self.length = 0
        self.fields_since = fields_since  # It is that of the oldest list.
        self.answer: Document | None = None
        self.has_ended = db._runtime.new_event()
        self._db, self._loop = db, _running_loop()
        db._questions[self._loop] = self
        db._runtime.spawn(self._ask(), "coracle poll")

    def close(self) -> None:
        """Further reads go into another request."""
        if self._db._questions.get(self._loop) is self:
            del self._db._questions[self._loop]

    async def _ask(self) -> None:
        try:
            await self._db._runtime.sleep(0)
            self.close()
            with suppress(Exception):
                body, headers = {"reads": self.reads}, self.fields_since.headers()
                reply = await self._db._request(
                    "POST", "/v1/reads", body, headers=headers, retry_seconds=0, caller_repeats=True
                )
                self.answer = reply.body
        finally:
            self.close()
            self.has_ended.set()


async def _find_no_match(db: _Cluster, query: _Query, fields_since: _FieldsSince, ids: Sequence[str]) -> int | None:
    """Returns a revision at which none of the documents matches. Returns None if one matches, or if the node does not
    tell. The list then fetches its changes, and so learns whether an error concerns it."""
    selection = query.selection.narrowed(_encode_filter({"id": is_in(list(ids))}))
    words = {name: query.parameters.get(name) for name in ("q", "search")}
    read = _Query(query.collection, selection, {**words, "limit": 0}).as_read()
    question: _Question = db._questions.get(_running_loop()) or _Question(db, fields_since)
    if fields_since.revision < question.fields_since.revision:
        question.fields_since = fields_since
    index = len(question.reads)
    question.reads.append(read)
    question.length += len(_stringify(read))
    if index + 1 == _QUESTION_READS_MAX or question.length > _QUESTION_LENGTH_MAX:
        question.close()
    await db._runtime.wait(question.has_ended, db.attempt_seconds)
    answer = question.answer
    return answer["revision"] if answer and answer["results"][index]["count"] == 0 else None
