"""Stores many documents as imports. They have no idempotency key, so the ids make a repetition safe.
The attempts are numbered, so that an abandoned one cannot undo later writes."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from .arguments import _name, _query, _segment, _wrong
from .attempts import _new_attempt_id
from .clock import _backoff_seconds, _new_id
from .cluster import _MINIMAL, _Cluster
from .documents import _document, _with_rules
from .errors import Conflict, CoracleError, Document, Unavailable, _ignoring, _unavailable
from .field_rules import _FieldRules
from .fields_since import _FieldsSince
from .ids import _get_by_ids
from .lists import _Pages
from .matches import _collection_path
from .merges import _Merge, _with_result
from .models import _dump_model, _is_model
from .patches import _EncodedPatch, _has_change
from .serial_ids import _provisional_id, _reserve_ids
from .silence import _Silence
from .timestamps import _without_unset_timestamps
from .values import _THROUGH_JSON, _Encoded, _parse_exactly, _stringify

_BATCH_LINES_MAX, _BATCH_CHARACTERS_MAX = 1000, 512 * 1024


class _Line(NamedTuple):
    number: int  # The position of the document among those that were given, from 0.
    id: str | int
    text: str
    has_new_id: bool  # The client has made the id, so no other document can have it.
    is_patch: bool = False  # The text is a JSON patch, since a merging import cannot store null.
    is_given_id: bool = True


async def _import(
    db: _Cluster, collection: str, rules: _FieldRules, documents: object, options: Document
) -> list[str | int]:
    if not isinstance(documents, Iterable) or isinstance(documents, (str, bytes, Mapping, Awaitable)):
        raise _wrong("The argument of add_all()", documents, "a list or another iterable of documents")
    lines: list[_Line] = []
    dependent: list[tuple[_Line, _Merge | Document]] = []  # These lines depend on their stored documents.
    for number, each in enumerate(documents):  # Each is encoded at once, since a generator may reuse its document.
        provisional = await _provisional_id(db, collection, rules, each) if rules.model else None
        body = _without_unset_timestamps(type(each), _document(db, rules, each, provisional))
        existing = None if body.get("id") is None else options["existing"]
        line = _encode_line(db, number, body if existing == "merge" or provisional else _with_rules(db, rules, body))
        lines.append(line._replace(is_given_id=False) if body.get("id") is None else line)
        if existing == "merge" and _is_model(type(each)):
            dependent.append((line, _Merge(rules.model, each, body, _THROUGH_JSON[db._time_format])))
        elif existing == "replace" and rules.masked:
            dependent.append((line, _dump_model(body)))
    found = await _get_by_ids(db, collection, [line.id for line, _ in dependent], lambda query: _Pages(db, query).all())
    earlier: Document = {}  # A document may be merged into one that the same call stores.
    for (line, given), stored in zip(dependent, found):
        stored = earlier.get(str(line.id)) or stored or {}
        if isinstance(given, _Merge):
            patch, merged = given.into(stored)
            earlier[str(line.id)] = _with_rules(db, rules, merged, stored=stored)
            body = _with_result(patch, merged, earlier[str(line.id)])
        else:
            body = _with_rules(db, rules, given, stored=stored)
        if _has_change(body):
            text = _stringify(_EncodedPatch(body).body, db._time_format)
            lines[line.number] = line._replace(text=text, is_patch=True)
        else:
            lines[line.number] = _encode_line(db, line.number, body)
    return await _Import(db, collection, rules, options, lines).run()


class _Import:
    def __init__(
        self, db: _Cluster, collection: str, rules: _FieldRules, options: Document, lines: list[_Line]
    ) -> None:
        self._db, self._collection, self._rules = db, collection, rules
        self._path = _collection_path(collection)
        self._url = self._path + _query(**options)
        self._patch_query = _query(**{**options, "existing": None, "create": True})
        self._lines = lines
        self._ids: list[str | int | None] = [None] * len(self._lines)  # The ids of the documents that are stored.
        self._failures: list[Document] = []
        self._missing_parents: dict[int, str] = {}  # Each of these lines refers to a missing id of this collection.
        self._in_doubt: set[int] = set()  # An attempt may have stored these lines.
        self._change = f"change={_new_id()}"  # With this id, an undo takes all batches back together.
        self._attempt_id, self._fields_since = _new_attempt_id(), _FieldsSince()

    async def run(self) -> list[str | int]:
        try:
            if self._collection in self._db._schema_kinds.serial:
                await self._give_numbers()
            await self._send(range(len(self._lines)))
            await self._repeat_orphans()
        except CoracleError as error:
            error.problem.update(ids=self._ids, failures=self._failures)
            raise
        if self._failures:
            self._failures.sort(key=lambda failure: int(failure["index"]))
            first = self._failures[0]
            detail = (
                f"{len(self._failures)} of {len(self._lines)} documents were not stored; the others were. "
                f"The first of them has the index {first['index']}."
            )
            problem = {"code": "import_incomplete", "detail": detail, "ids": self._ids, "failures": self._failures}
            raise (Conflict if first["status"] == 409 else CoracleError)({**problem, "problem": first})
        return [line.id for line in self._lines]

    async def _give_numbers(self, taken: Iterable[_Line] = ()) -> bool:
        """Reserves serial ids in place of the generated strings, and of the `taken` numbers. Returns False if the
        collection has no serial ids."""
        open_lines = (line for line in self._lines if not line.is_given_id and self._ids[line.number] is None)
        lines = sorted({*taken, *(line for line in open_lines if isinstance(line.id, str))})
        if not lines:
            return True
        first = await _reserve_ids(self._db, self._collection, len(lines), (line.id for line in self._lines))
        if first is None:
            return False
        for id, line in enumerate(lines, first):
            body = _with_rules(self._db, self._rules, {**_parse_exactly(line.text.encode()), "id": id})
            self._lines[line.number] = _encode_line(self._db, line.number, body)._replace(is_given_id=False)
            self._in_doubt.discard(line.number)
        return True

    def _needs_number(self, line: _Line, result: Document) -> bool:
        """Another client may have given its document an id that was reserved here."""
        if line.is_given_id:
            return False
        if isinstance(line.id, str):
            return result.get("rule") == "x-serial"
        return result["code"] == "document_exists" and line.number not in self._in_doubt

    async def _repeat_orphans(self) -> None:
        """A line may refer to one in a later batch. So the lines without a parent are sent again while that helps. A
        line must not overwrite a later one of the same id."""
        while self._missing_parents:
            parents = self._missing_parents
            last_stored = {str(id): number for number, id in enumerate(self._ids) if id is not None}
            children: dict[str, list[int]] = {}
            for number in sorted(parents):
                if last_stored.get(str(self._lines[number].id), -1) < number:
                    children.setdefault(parents[number], []).append(number)
            ready = sorted(number for parent in children.keys() & last_stored.keys() for number in children.pop(parent))
            for number in ready:  # The list grows, so that each line follows its parent.
                ready += children.pop(str(self._lines[number].id), [])
            repeated = set(ready)
            self._failures = [each for each in self._failures if each["index"] not in repeated]
            self._missing_parents = {number: id for number, id in parents.items() if number not in repeated}
            await self._send(ready)
            # A line with several references may have found one parent, and now miss another.
            if self._missing_parents == parents:
                return

    async def _send(self, numbers: Iterable[int]) -> None:
        for batch in self._batches(numbers):
            await (self._patch(batch[0]) if batch[0].is_patch else self._store(batch))

    def _batches(self, numbers: Iterable[int]) -> Iterator[list[_Line]]:
        batch: list[_Line] = []
        size = 0
        for line in (self._lines[number] for number in numbers):
            if line.is_patch and batch:
                yield batch
                batch = []
            batch.append(line)
            size += len(line.text)
            if line.is_patch or len(batch) == _BATCH_LINES_MAX or size >= _BATCH_CHARACTERS_MAX:
                yield batch
                batch, size = [], 0
        if batch:
            yield batch

    async def _patch(self, line: _Line) -> None:
        url = f"{self._path}/{_segment(line.id)}{self._patch_query}"
        headers = self._fields_since.headers(_MINIMAL["Prefer"], self._change)
        try:
            self._fields_since.note(await self._db._request("PATCH", url, _Encoded(line.text), headers=headers))
            self._ids[line.number] = line.id
        except CoracleError as error:
            if isinstance(error, Unavailable) or error.status in (401, 403):  # These end a batch too.
                raise
            self._note_failure(line, error.problem)

    def _note_failure(self, line: _Line, result: Document) -> None:
        problem = {name: result.get(name) for name in ("status", "code", "detail")}
        problem.update({name: result[name] for name in ("path", "rule", "reference") if name in result})
        if result.get("reference", {}).get("to") == self._collection and "other_id" in result:
            self._missing_parents[line.number] = str(result["other_id"])
        self._failures.append({"index": line.number, "id": line.id, **problem})

    async def _store(self, batch: list[_Line]) -> None:
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        extended = deadline + self._db.attempt_seconds
        while True:
            body = _Encoded("".join(line.text for line in batch), is_ndjson=True)
            cause: Exception = ConnectionError("The response has ended early.")
            left = deadline - time.monotonic()
            headers = self._fields_since.headers(self._change, self._attempt_id)
            try:
                reply = await self._db._request(
                    "POST", self._url, body, headers=headers, retry="never",
                    retry_seconds=max(left, self._db.retry_seconds), caller_repeats=left > 0,
                )
                results = {result.get("line"): result for result in self._fields_since.note(reply).body}
            except Unavailable as error:
                if not error.outcome_unknown:
                    error.outcome_unknown = any(line.number in self._in_doubt for line in batch)
                    raise
                results, cause = {}, error.__cause__ if isinstance(error.__cause__, Exception) else error
                if isinstance(cause, _Silence):
                    deadline = extended
            again, unnumbered = [], {}
            for number, line in enumerate(batch, 1):
                result = results.get(number)
                if result is None or result["status"] == 504:
                    self._in_doubt.add(line.number)
                if result is None:
                    again.append(line)
                elif result["status"] in (503, 504) or result.get("code") in ("not_leader", "write_conflict"):
                    again.append(line)
                    cause = CoracleError({"detail": "A document was not stored.", **result})
                elif result["status"] < 300 or await self._was_stored_before(line, result):
                    self._ids[line.number] = line.id
                elif self._needs_number(line, result):
                    unnumbered[line] = result
                else:
                    self._note_failure(line, result)
            if unnumbered and await self._give_numbers(unnumbered):
                batch = [self._lines[line.number] for line in sorted([*again, *unnumbered])]
                continue
            for line, refusal in unnumbered.items():
                self._note_failure(line, refusal)
            if not (batch := again):
                return
            if time.monotonic() >= deadline:
                is_unknown = any(line.number in self._in_doubt for line in batch)
                raise _unavailable(f"POST {self._path}", cause, is_unknown) from cause
            await self._db._runtime.sleep(_backoff_seconds(failures))
            failures += 1

    async def _was_stored_before(self, line: _Line, result: Document) -> bool:
        if result["code"] != "document_exists":
            return False
        if not line.has_new_id and line.number in self._in_doubt:
            if "equal" in result:  # The node has completed the line, so only the node can compare it.
                return bool(result["equal"])
            with _ignoring("document_not_found"):
                stored = (await self._db._request("GET", f"{self._path}/{_segment(line.id)}")).body
                return bool({**stored, "id": None} == {**self._db._parse(line.text.encode()), "id": None})
        return line.has_new_id


def _encode_line(db: _Cluster, number: int, document: Mapping[str, Any]) -> _Line:
    if has_new_id := document.get("id") is None:
        document = {**document, "id": _new_id()}
    text = _stringify(document, db._time_format) + "\n"
    text.encode()  # A lone surrogate must fail before the first batch is sent.
    id = document["id"]
    return _Line(number, id if type(id) is int else _name(id, "The id of a document"), text, has_new_id)
