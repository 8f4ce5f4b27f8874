"""Stores many documents as imports. import_sender.py makes each line take effect once.

With `by`, the key takes the place of the id: the node makes the ids, and leaves a repeated line's document alone. If a
model needs the stored documents, they are found first."""

from __future__ import annotations

import functools
import itertools
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from .arguments import _name, _query, _rows_of
from .clock import _backoff_seconds, _new_id
from .cluster import _Cluster
from .combine import _difference
from .dumps import _exact_dump
from .errors import Conflict, CoracleError, Document, Unavailable, _unavailable
from .field_rules import _FieldRules
from .filters import _encode_filter
from .import_keys import _ImportKey
from .import_sender import _LOST_FAILURE, _LOST_SUCCESS, _ImportBatch, _ImportSender
from .matches import _collection_path
from .merges import _Merge
from .microseconds import _knowing_digits, _UnknownDigits
from .model_patches import _merged_dict
from .model_writes import _GENERATED_ID, _GivenDocument
from .models import _is_model
from .preview import _is_equal
from .queries import _Query
from .rewrites import _BUNDLE_WRITES_MAX, _Rewrite, _Rewriter
from .serial_ids import _provisional_id, _reserve_ids
from .shapes import _shape_of_model
from .silence import _Silence
from .sqlmodels import _give_sql_id, _is_sql_table
from .timestamps import _stored_timestamps, _without_unset_timestamps
from .values import _Encoded, _parse_exactly, _stringify

_BATCH_LINES_MAX, _BATCH_BYTES_MAX = 1000, 512 * 1024
_BATCH_BY_KEY_BYTES_MAX = 2048 * 1024
_FOUND_LINES_MAX = 10_000
_BLIND_LINES_MAX = 50
_PENDING_ID = _new_id()  # It stands for a new id, until the import knows whether that is a string or a number.


@dataclass(eq=False)
class _Line:
    number: int  # The position of the document among those that were given, from 0.
    id: Any  # With a key, it is None until the node has answered.
    text: bytes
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
    documents = _rows_of("add_all", documents)
    job, of_sqlmodel = _Import(db, collection, rules, options), {}
    if isinstance(documents, (list, tuple)):
        documents = documents[await job.send_plain_rows(documents):]
    # Each is encoded at once, since a generator may reuse its document.
    for number, each in enumerate(documents, job.stored_n):
        if job.add_unchecked(each):
            continue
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
        self._key = None if options["by"] is None else _ImportKey(db, rules.model, options["by"])
        existing, by = None if self._reads_first else self._existing, self._key and self._key.parameter
        self._sender = _ImportSender(db, self._path + _query(**{**options, "existing": existing, "by": by}))
        self._lines: list[_Line] = []
        self._ids: list[str | int | None] = []  # The ids of the documents that are stored.
        self._failures: list[Document] = []
        self._missing_parents: dict[int, str] = {}  # Each of these lines refers to a missing id of this collection.
        self._in_doubt: set[int] = set()  # An attempt may have stored these lines.
        self._lost_ids: list[int] = []  # These lines are stored, but their ids are unknown.

        self._dependents: dict[str, list[_Dependent]] = {}  # by their ids; the last line of each is sent for all
        self._rewrites: dict[int, _Rewrite] = {}  # The documents of these lines are stored already.
        self._unnumbered: dict[int, _GivenDocument] = {}  # These lines may derive a value from a serial id.
        self._unfound: dict[int, _Dependent] = {}  # Their keys have yet to find their documents, or have found none.
        self._refused: set[int] = set()  # These lines have failed because of their keys, and are not sent.
        self.stored_n = 0  # The first lines, which send_plain_rows() has stored.
        self._last_plain: _ImportBatch | None = None  # It has sent these next lines too, but they need a closer look.
        self._permanent: set[str] = set()  # The keys have found these documents without a time to live.
        self._stand_in_id: object = None  # The model has checked the last document without an id with this one.
        self._renews = "expires_in" in options
        of_writes = {name: value for name, value in options.items() if name not in ("existing", "by")}
        self._rewriter = _Rewriter(db, _Query(collection, _encode_filter({}), {}), of_writes, self._sender.change)

    async def send_plain_rows(self, rows: Sequence[Any]) -> int:
        """Sends a list of dicts with distinct keys, and encodes each batch in one call. It stops at the first batch
        that is not stored whole, or lacks an id, and returns the number of rows before it. The others then take the
        usual way."""
        if self._rules.model or not self._key or not self._key.are_plain_and_distinct(rows):
            return 0
        try:
            starts = range(0, len(rows), _BATCH_LINES_MAX)
            bodies = [_stringify(rows[at:at + _BATCH_LINES_MAX], self._db._time_format).encode() for at in starts]
            if any(len(body) > _BATCH_BY_KEY_BYTES_MAX for body in bodies):
                return 0
        except (TypeError, ValueError, _UnknownDigits):
            return 0

        for start, body in zip(starts, bodies):
            batch = _ImportBatch(body, min(_BATCH_LINES_MAX, len(rows) - start))
            try:
                await self._sender.send(batch)
            except CoracleError as error:
                error.problem.update(ids=[*self._ids, *[None] * (len(rows) - start)], failures=[])
                raise
            results = (batch.results.get(line, _LOST_FAILURE) for line in range(1, batch.count + 1))
            ids = [each["id"] for each in results if each["status"] < 300 and each is not _LOST_SUCCESS]
            if len(ids) < batch.count:
                self._last_plain = batch
                break
            self._ids += ids

        self.stored_n = len(self._ids)
        if self.stored_n < len(rows):
            self._lines = [_Line(number, id, b"", False) for number, id in enumerate(self._ids)]
        return self.stored_n

    def _append(self, line: _Line, row: Mapping[str, Any]) -> None:
        earlier = self._key.note(line.number, row) if self._key else None
        self._lines.append(line)
        self._ids.append(None)
        if earlier is not None:
            detail = f"The document at index {earlier} has the same key."
            self._note_failure(line, {"status": 422, "code": "key_repeated", "detail": detail})
            self._refused.add(line.number)

    def add_unchecked(self, document: object) -> bool:
        """Adds a document that needs neither a model's check nor a stored document. Returns False for any other, and if
        a time in it needs the schema."""
        row = self._exact_fields(document) if self._rules.model else document if type(document) is dict else None
        if row is None:
            return False
        try:
            line = _encode_line(self._db, len(self._lines), row, not self._key, row.get("id") is not None)
            self._append(line, row)
        except _UnknownDigits:
            return False
        return True

    def _exact_fields(self, document: object) -> Mapping[str, Any] | None:
        """Returns None unless it is a new instance that is sure to read back as it is."""
        model = self._rules.model
        shape = _shape_of_model(model) if self._rules.is_plain and not self._existing else None
        if shape and (fields := _exact_dump(model, document)) is not None:
            if shape.reads_id(fields.get("id", self._stand_in_id)):
                return _without_unset_timestamps(model, fields)
        return None

    async def add(self, document: object) -> None:
        db, rules, number = self._db, self._rules, len(self._lines)
        given = _GivenDocument(db, rules, document)
        has_id = given.fields.get("id") is not None
        provisional = await _provisional_id(db, self._collection, rules, given.fields) if rules.model else None
        if not has_id:
            self._stand_in_id = provisional or _GENERATED_ID
        merges_instance = self._existing == "merge" and _is_model(type(document))
        is_dependent = (has_id or self._key is not None) and (self._reads_first or merges_instance)
        if is_dependent and (timeless := _without_unset_timestamps(type(document), given.fields)) is not given.fields:
            given.fields = dict(timeless)
        if rules.model and not (is_dependent and self._existing == "merge"):
            await given.ask_table(self._collection, provisional, checks_extra=number == 0)  # It adds the same to each.
        elif rules.model:
            await given.ask_for_decimals(self._collection)

        body = given.fields if is_dependent else _without_unset_timestamps(type(document), given.body(provisional))
        # With a key, the node makes the id, unless the model may derive a value from it.
        makes_id = not self._key or bool(rules.derived and not is_dependent)
        self._append(line := _encode_line(db, number, body, makes_id, is_given_id=has_id), body)
        if is_dependent:
            dependent = _Dependent(number, given, _Merge(document, given.fields) if merges_instance else None)
            if not self._key:
                self._dependents.setdefault(str(line.id), []).append(dependent)
            elif number not in self._refused:
                self._unfound[number] = dependent
        elif rules.derived and not has_id:
            self._unnumbered[number] = given

    async def _find_by_key(self, key: _ImportKey) -> dict[str, Document]:
        """Gives the lines whose results depend on the stored documents their ids, and returns those documents' rows.
        A line that finds none becomes a new document."""
        rows: dict[str, Document] = {}
        parts = {
            number: _Line(number, None, _stringify(key.part_of(each.given.fields)).encode(), False)
            for number, each in self._unfound.items()
        }
        for batch in self._batches(parts, parts, _FOUND_LINES_MAX, _BATCH_BYTES_MAX):
            for line, result in zip(batch, await self._find(key, "documents", batch)):
                if result["status"] == 200:
                    rows[self._aim_at(line.number, result["id"])] = result
                    if "expires" not in result:
                        self._permanent.add(str(result["id"]))
                elif result["status"] != 404:
                    self._note_failure(self._lines[line.number], result)
                    self._refused.add(line.number)
                    del self._unfound[line.number]

        for number, given, _ in self._unfound.values() if self._reads_first else ():
            own_id = given.fields.get("id")
            provisional = await _provisional_id(self._db, self._collection, self._rules, given.fields)
            id = provisional if own_id is None else own_id
            await given.ask_table(self._collection, id, checks_extra=number == 0)
            if given.is_exact(id):  # Its line is right as it is.
                continue
            line = _encode_line(self._db, number, given.body(id), makes_id=bool(self._rules.derived))
            self._lines[number] = line
            if own_id is None and line.id is not None:
                line.is_given_id, self._unnumbered[number] = False, given
        return rows

    async def _find(self, key: _ImportKey, wanted: str, batch: list[_Line]) -> list[Document]:
        """A lookup has no effect, so it is repeated until one response has all results."""
        url, fields_since = self._path + _query(by=key.parameter, find=wanted), self._sender.fields_since
        body = _Encoded(_ndjson_of(batch), is_ndjson=True)
        deadline = time.monotonic() + self._db.retry_seconds
        for failures in itertools.count():
            reply = await self._db._request("POST", url, body, headers=fields_since.headers(), retry="plain")
            results: list[Document] = fields_since.note(reply).body
            if len(results) == len(batch) and not any(map(_needs_retry, results)):
                break
            if time.monotonic() >= deadline:
                raise _unavailable(f"POST {self._path}", ConnectionError("No node has found the documents."), False)
            await self._db._runtime.sleep(_backoff_seconds(failures))
        return results

    def _aim_at(self, number: int, id: str | int) -> str:
        """Makes a line with a key depend on the document with this id."""
        dependent = self._unfound.pop(number)
        dependent.given.fields["id"] = id
        self._lines[number].id, self._lines[number].is_given_id = id, True
        self._dependents[str(id)] = [dependent]
        return str(id)

    async def _prepare_dependents(self) -> None:
        rows = await self._find_by_key(self._key) if self._key else await self._rewriter.read(self._dependents)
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

    def _write_for(self, id: str, stored: Document | None) -> tuple[str, object] | None:
        """A merge is a patch, since it keeps the document's time to live."""
        result = self._result_for(id, stored)
        merges = self._existing == "merge"
        # A replacement removes a time to live. If the document is read again, it may have got one.
        may_skip = self._key is not None and not self._renews and (merges or id in self._permanent)
        self._permanent.discard(id)
        if stored is None or not (may_skip or merges):
            return "put", result

        old, new = _differing_fields(self._db, stored, result)
        if may_skip and self._is_unchanged(old, new, result):
            return None
        return ("patch", _difference(old, new)) if merges else ("put", result)

    def _is_unchanged(self, old: Document, new: Document, result: Document) -> bool:
        """`new` is a part of `result`. The table would set the timestamps, except for a default time that the result
        has."""
        events = _stored_timestamps(self._rules.model)
        blanks = {name: None for name, event in events.items() if event != "default" or name not in result}
        return _is_equal(old | blanks, new | blanks)

    def _note_rewrite(self, id: str, error: CoracleError | None) -> None:
        line = self._lines[self._dependents[id][-1].number]
        if error:
            self._note_failure(line, error.problem)
        else:
            self._note_stored(line, {"id": id})

    def _note_stored(self, line: _Line, result: Document) -> None:
        id = self._ids[line.number] = result["id"] if line.id is None else line.id
        if id is None:
            self._lost_ids.append(line.number)
        for each in self._dependents.get(str(id), ()) if self._dependents else ():
            self._ids[each.number] = self._lines[each.number].id

    async def run(self) -> list[str | int]:
        try:
            await self._prepare_dependents()
            # A serial table would refuse the first batch for its ids, which costs more than asking.
            if sum(line.has_new_id for line in self._lines) > _BLIND_LINES_MAX:
                await self._db._schema_kinds.load(self._db, {self._collection})
            if self._collection in self._db._schema_kinds.serial:
                await self._give_numbers()
            self._give_new_ids()
            replaced = {each.number for dependents in self._dependents.values() for each in dependents[:-1]}
            left_out = replaced | self._refused
            numbers = range(self.stored_n, len(self._lines))
            if sent := self._last_plain:
                await self._store([self._lines[number] for number in numbers[:sent.count]], sent)
                numbers = numbers[sent.count:]
            await self._send([number for number in numbers if number not in left_out])
            await self._repeat_orphans()
        except CoracleError as error:
            error.problem.update(ids=self._ids, failures=self._failures)
            error.outcome_unknown |= bool(self._lost_ids)
            raise
        if self._failures:
            self._failures.sort(key=lambda failure: int(failure["index"]))
            first = self._failures[0]
            detail = (
                f"{len(self._failures)} of {len(self._lines)} documents were not stored; the others were. "
                f"The first of them has the index {first['index']}."
            )
            problem = {"code": "import_incomplete", "detail": detail, "ids": self._ids, "failures": self._failures}
            refusal = (Conflict if first["status"] == 409 else CoracleError)({**problem, "problem": first})
            refusal.outcome_unknown = bool(self._lost_ids)
            raise refusal
        if self._lost_ids:
            detail = (
                f"add_all() has stored all documents, but cannot tell the id of the one at index {self._lost_ids[0]}. "
                "A response was lost, and no document has its key any more."
            )
            unknown = Unavailable({"code": "outcome_unknown", "detail": detail, "ids": self._ids, "failures": []})
            unknown.outcome_unknown = True
            raise unknown
        return cast("list[str | int]", self._ids)

    def _give_new_ids(self) -> None:
        for line in self._lines:
            if line.id is _PENDING_ID:
                line.id = _new_id()
                line.text = line.text.replace(_PENDING_ID.encode(), line.id.encode())

    async def _give_numbers(self, taken: Iterable[_Line] = ()) -> bool:
        """Reserves serial ids in place of the generated strings, and of the `taken` numbers. Returns False if the
        collection has no serial ids."""
        open_lines = (line for line in self._lines if not line.is_given_id and self._ids[line.number] is None)
        by_number = {line.number: line for line in (*taken, *(x for x in open_lines if isinstance(x.id, str)))}
        lines = [by_number[number] for number in sorted(by_number)]
        if not lines:
            return True
        ids = (line.id for line in self._lines if not line.has_new_id)
        first = await _reserve_ids(self._db, self._collection, len(lines), ids)
        if first is None:
            return False
        for id, line in enumerate(lines, first):
            self._lines[line.number] = self._numbered(line, id)
            self._in_doubt.discard(line.number)
        return True

    def _numbered(self, line: _Line, id: int) -> _Line:
        if given := self._unnumbered.get(line.number):
            body = _without_unset_timestamps(self._rules.model, {**given.body(id), "id": id})
        elif line.has_new_id:
            before, _, after = line.text.rpartition(f'"{line.id}"'.encode())
            line.id, line.text, line.has_new_id, line.is_given_id = id, b"%b%d%b" % (before, id, after), False, False
            return line
        else:
            body = {**_parse_exactly(line.text), "id": id}
        return _encode_line(self._db, line.number, body, is_given_id=False)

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
        imported = [number for number in numbers if number not in self._rewrites]
        bytes_max = _BATCH_BY_KEY_BYTES_MAX if self._key else _BATCH_BYTES_MAX
        for batch in self._batches(self._lines, imported, _BATCH_LINES_MAX, bytes_max):
            await self._store(batch)

        rewrites = [self._rewrites[number] for number in numbers if number in self._rewrites]
        for unchanged in (each for each in rewrites if not each.operation):
            self._note_rewrite(unchanged.id, None)
        await self._rewriter.send(rewrites, self._note_rewrite, _BATCH_LINES_MAX if self._key else _BUNDLE_WRITES_MAX)

    def _batches(
        self, lines: Mapping[int, _Line] | list[_Line], numbers: Iterable[int], lines_max: int, bytes_max: int
    ) -> Iterator[list[_Line]]:
        batch: list[_Line] = []
        size = 0
        for group in self._key.grouped(numbers) if self._key else zip(numbers):
            for number in group:
                batch.append(lines[number])
                size += len(lines[number].text) + 1
            if len(batch) >= lines_max or size >= bytes_max:
                yield batch
                batch, size = [], 0
        if batch:
            yield batch

    def _note_failure(self, line: _Line, result: Document) -> None:
        problem = {name: result.get(name) for name in ("status", "code", "detail")}
        problem.update({name: result[name] for name in ("path", "rule", "reference") if name in result})
        if result.get("reference", {}).get("to") == self._collection and "other_id" in result:
            self._missing_parents[line.number] = str(result["other_id"])
        self._failures.append({"index": line.number, "id": None if line.id is _PENDING_ID else line.id, **problem})

    async def _send_batch(self, batch: list[_Line]) -> _ImportBatch:
        sent = _ImportBatch(_ndjson_of(batch), len(batch))
        try:
            await self._sender.send(sent)
        except CoracleError as error:
            error.outcome_unknown |= any(line.number in self._in_doubt for line in batch)
            for number, result in sent.results.items():
                if result["status"] < 300:
                    self._note_stored(batch[number - 1], result)
            raise
        return sent

    async def _recover_results(self, batch: list[_Line], results: dict[int, Document]) -> set[int]:
        """Finds out what a lost response has said. The keys lead to the ids that the node has made. A refused line has
        had no effect, so sending it again tells the reason. This returns such lines."""
        if not any(result is _LOST_SUCCESS or result is _LOST_FAILURE for result in results.values()):
            return set()
        try:
            found = await self._find(self._key, "ids", batch) if self._key else []
        except CoracleError as error:
            error.outcome_unknown = True
            raise
        for number, result in enumerate(found, 1):
            # Without the rest of its group, a line with a repeated key would be stored.
            is_repeated = results[number] is _LOST_FAILURE and result.get("code") == "key_repeated"
            if is_repeated or (results[number] is _LOST_SUCCESS and result["status"] == 200):
                results[number] = result

        # A line must not overwrite a later one with its id.
        lines = list(enumerate(batch, 1))
        last_stored = {str(line.id): n for n, line in lines if line.id is not None and results[n]["status"] < 300}
        return {x.number for n, x in lines if results[n] is _LOST_FAILURE and last_stored.get(str(x.id), 0) < n}

    async def _store(self, batch: list[_Line], sent: _ImportBatch | None = None) -> None:
        """With `sent`, the first attempt is made already."""
        sent = sent or await self._send_batch(batch)
        deadline, failures = time.monotonic() + self._db.retry_seconds, 0
        extended = deadline + self._db.attempt_seconds
        while True:
            sent = sent or await self._send_batch(batch)
            results, cause, sent = sent.results, sent.cause, None
            if isinstance(cause, _Silence):
                deadline = extended
            again, unnumbered = [], {}
            undecided = await self._recover_results(batch, results)
            for number, line in enumerate(batch, 1):
                result = results[number]
                if result["status"] == 504:
                    self._in_doubt.add(line.number)
                if result["status"] < 300:
                    self._note_stored(line, result)
                elif _needs_retry(result):
                    again.append(line)
                    cause = CoracleError({"detail": "A document was not stored.", **result})
                elif line.number in undecided:
                    again.append(line)
                elif result["code"] == "document_exists" and (id := self._id_of_rival(line, result)):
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
                batch = [self._lines[number] for number in sorted(line.number for line in (*again, *unnumbered))]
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

    def _id_of_rival(self, line: _Line, result: Document) -> str | None:
        """Returns the id of the document that a line has met, if the line can be written over it."""
        if not self._key:
            return str(line.id) if str(line.id) in self._dependents else None
        has_met_key = line.id is None and line.number in self._unfound and self._reads_first
        return self._aim_at(line.number, result["id"]) if has_met_key else None


def _differing_fields(db: _Cluster, old: Document, new: Document) -> list[Document]:
    """Returns both documents as a node would get them, without the id and the fields that have the same JSON."""
    def is_same(one: object, other: object) -> bool:
        if type(one) is type(other) and type(one) in (str, int, bool):
            return one == other
        return _stringify(one, db._time_format) == _stringify(other, db._time_format)

    same = {"id", *(name for name, value in new.items() if name in old and is_same(old[name], value))}
    parts = [{name: each[name] for name in each if name not in same} for each in (old, new)]
    return list(_parse_exactly(_stringify(parts, db._time_format).encode()))


def _needs_retry(result: Document) -> bool:
    return result["status"] in (503, 504) or result.get("code") in ("not_leader", "write_conflict")


def _ndjson_of(lines: list[_Line]) -> bytes:
    return b"\n".join([*[line.text for line in lines], b""])


def _encode_line(
    db: _Cluster, number: int, document: Mapping[str, Any], makes_id: bool = True, is_given_id: bool = True
) -> _Line:
    id = document.get("id")
    if has_new_id := makes_id and id is None:
        document = {**document, "id": (id := _PENDING_ID)}
    text = _stringify(document, db._time_format).encode()  # A lone surrogate must fail before the first batch is sent.
    if not (id is None or has_new_id or type(id) is int):
        id = _name(id, "The id of a document")
    return _Line(number, id, text, has_new_id, is_given_id or id is None)
