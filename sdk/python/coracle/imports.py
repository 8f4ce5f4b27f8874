"""Stores many documents as imports. They have no idempotency key, so the ids make a repetition safe.
The attempts are numbered, so that an abandoned one cannot undo later writes."""

from __future__ import annotations

import functools
import time
from collections.abc import Awaitable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from .arguments import _name, _query, _segment, _wrong
from .attempts import _new_attempt_id
from .clock import _backoff_seconds, _new_id
from .cluster import _Cluster
from .errors import Conflict, CoracleError, Document, Unavailable, _ignoring, _unavailable
from .field_rules import _FieldRules
from .fields_since import _FieldsSince
from .filters import _encode_filter
from .matches import _collection_path
from .merges import _Merge
from .microseconds import _knowing_digits
from .model_patches import _merged_dict, _patch_between
from .model_writes import _GivenDocument
from .models import _is_model
from .queries import _Query
from .rewrites import _Rewrite, _Rewriter
from .serial_ids import _provisional_id, _reserve_ids
from .silence import _Silence
from .sqlmodels import _give_sql_id, _is_sql_table
from .timestamps import _without_unset_timestamps
from .values import _Encoded, _parse_exactly, _stringify

_BATCH_LINES_MAX, _BATCH_CHARACTERS_MAX = 1000, 512 * 1024


class _Line(NamedTuple):
    number: int  # The position of the document among those that were given, from 0.
    id: str | int
    text: str
    has_new_id: bool  # The client has made the id, so no other document can have it.
    is_given_id: bool = True


class _Dependent(NamedTuple):
    """A document whose result depends on the stored one."""

    number: int
    given: _GivenDocument
    merge: _Merge | None  # It is None for a dict, and unless the import merges.


async def _import(
    db: _Cluster, collection: str, rules: _FieldRules, documents: object, options: Document
) -> list[str | int]:
    if not isinstance(documents, Iterable) or isinstance(documents, (str, bytes, Mapping, Awaitable)):
        raise _wrong("The argument of add_all()", documents, "a list or another iterable of documents")
    job, of_sqlmodel = _Import(db, collection, rules, options), {}
    for number, each in enumerate(documents):  # Each is encoded at once, since a generator may reuse its document.
        await _knowing_digits(db, functools.partial(job.add, each))
        if _is_sql_table(type(each)):
            of_sqlmodel[number] = each
    ids = await job.run()
    for number, instance in of_sqlmodel.items():
        _give_sql_id(instance, ids[number])
    return ids


class _Import:
    """An import has no conditions. So if a model needs the stored documents, only the new ones are imported, and a
    _Rewriter writes the others."""

    def __init__(self, db: _Cluster, collection: str, rules: _FieldRules, options: Document) -> None:
        self._db, self._collection, self._rules, self._existing = db, collection, rules, options["existing"]
        self._reads_first = bool(rules.model and self._existing) and (self._existing == "merge" or not rules.is_plain)
        self._path = _collection_path(collection)
        self._url = self._path + _query(**{**options, "existing": None if self._reads_first else self._existing})
        self._lines: list[_Line] = []
        self._ids: list[str | int | None] = []  # The ids of the documents that are stored.
        self._failures: list[Document] = []
        self._missing_parents: dict[int, str] = {}  # Each of these lines refers to a missing id of this collection.
        self._in_doubt: set[int] = set()  # An attempt may have stored these lines.
        self._change = f"change={_new_id()}"  # With this id, an undo takes all batches back together.
        self._attempt_id, self._fields_since = _new_attempt_id(), _FieldsSince()

        self._dependents: dict[str, list[_Dependent]] = {}  # by their ids; the last line of each is sent for all
        self._rewrites: dict[int, _Rewrite] = {}  # The documents of these lines are stored already.
        self._unnumbered: dict[int, _GivenDocument] = {}  # These lines may derive a value from a serial id.
        expiry = {name: value for name, value in options.items() if name != "existing"}
        self._rewriter = _Rewriter(db, _Query(collection, _encode_filter({}), {}), expiry, self._change)

    async def add(self, document: object) -> None:
        db, rules, number = self._db, self._rules, len(self._lines)
        given = _GivenDocument(db, rules, document)
        has_id = given.fields.get("id") is not None
        provisional = await _provisional_id(db, self._collection, rules, given.fields) if rules.model else None
        merges_instance = self._existing == "merge" and _is_model(type(document))
        if is_dependent := has_id and (self._reads_first or merges_instance):
            given.fields = dict(_without_unset_timestamps(type(document), given.fields))
        if rules.model and not (is_dependent and self._existing == "merge"):
            await given.ask_table(self._collection, provisional, checks_extra=number == 0)  # It adds the same to each.

        body = given.fields if is_dependent else _without_unset_timestamps(type(document), given.body(provisional))
        line = _encode_line(db, number, body)
        self._lines.append(line if has_id else line._replace(is_given_id=False))
        self._ids.append(None)
        if is_dependent:
            merge = _Merge(document, given.fields) if merges_instance else None
            self._dependents.setdefault(str(line.id), []).append(_Dependent(number, given, merge))
        elif rules.derived and not has_id:
            self._unnumbered[number] = given

    async def _prepare_dependents(self) -> None:
        rows = await self._rewriter.read(self._dependents)
        for id, dependents in self._dependents.items():
            last = dependents[-1].number
            if not self._reads_first:  # Without a model, the node merges. It must only not get the unset fields.
                stored = rows[id]["document"] if id in rows else {}
                for number, given, merge in dependents:
                    assert merge
                    self._lines[number] = _encode_line(self._db, number, merge.as_patch(stored))
                    stored = {**given.fields, **stored}
            elif id in rows:
                self._rewrites[last] = self._rewriter.prepare(id, rows[id], functools.partial(self._write_for, id))
            else:
                if self._existing == "merge":  # Only a new document must be readable by itself.
                    await dependents[0].given.ask_table(self._collection, id, checks_extra=last == 0)
                self._lines[last] = _encode_line(self._db, last, self._result_for(id, None))
        if not self._reads_first:
            self._dependents.clear()

    def _result_for(self, id: str, stored: Document | None) -> Document:
        """A document may be merged into one that the same call stores."""
        for _, given, merge in self._dependents[id]:
            if merge:
                stored = given.merged_into(id, stored, merge)
            elif self._existing == "merge":
                stored = _merged_dict(self._db, self._rules, id, stored, given)
            else:
                stored = given.body(id, stored)
        assert stored is not None
        return stored

    def _write_for(self, id: str, stored: Document | None) -> tuple[str, object]:
        """A merge is a patch, since it keeps the document's time to live."""
        result = self._result_for(id, stored)
        if stored is not None and self._existing == "merge":
            return "patch", _patch_between(self._db, stored, result)
        return "put", result

    def _note_rewrite(self, id: str, error: CoracleError | None) -> None:
        line = self._lines[self._dependents[id][-1].number]
        if error:
            self._note_failure(line, error.problem)
        else:
            self._note_stored(line)

    def _note_stored(self, line: _Line) -> None:
        self._ids[line.number] = line.id
        for each in self._dependents.get(str(line.id), ()):
            self._ids[each.number] = self._lines[each.number].id

    async def run(self) -> list[str | int]:
        try:
            await self._prepare_dependents()
            if self._collection in self._db._schema_kinds.serial:
                await self._give_numbers()
            replaced = {each.number for dependents in self._dependents.values() for each in dependents[:-1]}
            await self._send([number for number in range(len(self._lines)) if number not in replaced])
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
            if given := self._unnumbered.get(line.number):
                body = _without_unset_timestamps(self._rules.model, {**given.body(id), "id": id})
            else:
                body = {**_parse_exactly(line.text.encode()), "id": id}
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

    async def _send(self, numbers: list[int]) -> None:
        for batch in self._batches(number for number in numbers if number not in self._rewrites):
            await self._store(batch)
        rewrites = [self._rewrites[number] for number in numbers if number in self._rewrites]
        await self._rewriter.send(rewrites, self._note_rewrite)

    def _batches(self, numbers: Iterable[int]) -> Iterator[list[_Line]]:
        batch: list[_Line] = []
        size = 0
        for line in (self._lines[number] for number in numbers):
            batch.append(line)
            size += len(line.text)
            if len(batch) == _BATCH_LINES_MAX or size >= _BATCH_CHARACTERS_MAX:
                yield batch
                batch, size = [], 0
        if batch:
            yield batch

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
                    self._note_stored(line)
                elif result["code"] == "document_exists" and (id := str(line.id)) in self._dependents:
                    # Another client has created it since the read. _send() goes on with the rewrites.
                    rewrite = await self._rewriter.prepare_again(id, functools.partial(self._write_for, id))
                    if isinstance(rewrite, CoracleError):
                        self._note_failure(line, rewrite.problem)
                    else:
                        self._rewrites[line.number] = rewrite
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
