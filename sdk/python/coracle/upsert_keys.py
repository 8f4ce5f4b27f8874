"""The key of an upsert: how it finds its document, and how a new or patched document keeps it.

A write that lost the key would make each repetition of the upsert add another document. So it is refused."""

from __future__ import annotations

import re
from collections.abc import Container, Mapping, Sequence
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple

from .arguments import _name, _wrong
from .cluster import _Cluster
from .errors import Document
from .field_rules import _FieldRules
from .filters import _key_of_field, _Selection
from .loading import _has_id_alias
from .model_writes import _GivenDocument
from .names import _require_stored_names, _Steps, _steps
from .patches import _operations_of_merge
from .preview import _is_equal
from .schema_kinds import _read_unless_hidden
from .values import _is_uuid, _parse_exactly, _stringify

Key = Mapping[str, Any]

_begins_as_time = re.compile(r"\d{4}-\d\d-\d\d[Tt ]\d\d:", re.ASCII).match
_find_letter = re.compile(r"[A-Za-z\x80-\U0010ffff]").search
_KEY_VALUES = 'a string, a number, a boolean or a time. Name a nested field by its path, such as "address.city"'


class _KeyField(NamedTuple):
    name: str
    steps: _Steps
    value: Any  # in its JSON form

    def is_value(self, value: object) -> bool:
        """The ids 7 and "7" name one document."""
        return str(self.value) == str(value) if self.steps == ("id",) else _is_equal(self.value, value)

    def has_case(self) -> bool:
        return isinstance(self.value, str) and bool(_find_letter(self.value)) and not _begins_as_time(self.value)

    def is_changed_at(self, pointer: object, operation: Document) -> bool:
        if not isinstance(pointer, str) or operation.get("op") == "test":
            return False
        steps = _steps(pointer) if pointer else ()
        if self.steps[:len(steps)] != steps:
            return steps[:len(self.steps)] == self.steps
        value = _nested_value(operation.get("value"), self.steps[len(steps):])
        return not (operation.get("op") in ("add", "replace") and self.is_value(value))


def _as_json(db: _Cluster, value: object) -> Any:
    """Returns a copy of the value, as a node would get it."""
    return _parse_exactly(_stringify(value, db._time_format).encode())


def _nested_value(holder: Any, steps: Sequence[str]) -> Any:
    for step in steps:
        if isinstance(holder, list):
            holder = {str(position): element for position, element in enumerate(holder)}
        holder = holder.get(step) if isinstance(holder, dict) else None
    return holder


def _is_same_time(a: object, b: object) -> bool:
    """A table stores a time in UTC, to the millisecond."""
    try:
        first, second = (datetime.fromisoformat(str(each).upper().replace("Z", "+00:00")) for each in (a, b))
        return abs(first - second) < timedelta(milliseconds=1)
    except (TypeError, ValueError):  # Before Python 3.11, only the node can read some spellings.
        return bool(_begins_as_time(str(a)) and _begins_as_time(str(b)))


def _require_create(create: object) -> None:
    """This raises even if the document exists, so that a program learns of the mistake before a new key meets it."""
    if create is None:
        raise TypeError(
            "upsert() has update but no create, so a new document would not get the values of update. "
            "Put them into create too, or pass create={} if the key is all that it needs."
        )


class _UpsertKey:
    def __init__(self, db: _Cluster, rules: _FieldRules, key: object) -> None:
        if not isinstance(key, Mapping) or not key:
            raise _wrong("The key of upsert()", key, 'a dict with at least one field, such as {"email": email}')
        self._db, self._rules = db, rules
        self._fields = [self._field(name, value) for name, value in key.items()]
        self.names = [field.name for field in self._fields]
        self.values = {field.name: field.value for field in self._fields}
        self.id = next((field.value for field in self._fields if field.steps == ("id",)), None)
        _require_stored_names(rules.model, [field.steps for field in self._fields])

    def _field(self, name: object, given: object) -> _KeyField:
        if not isinstance(name, str):
            raise _wrong("A field of the key", name, "a string")
        name = "id" if name == "_id" and self._rules.model and _has_id_alias(self._rules.model) else str.__str__(name)
        steps, what = _steps(name), f'The value of "{name}" in the key of upsert()'
        value = given.value if isinstance(given, Enum) else given
        if "*" in steps:
            raise TypeError(f'The key of upsert() has "{name}". Name a single value, without *.')
        if steps == ("id",):
            _name(value, what)
        elif not isinstance(value, (str, int, float, Decimal, date)) and not _is_uuid(value):
            raise _wrong(what, value, _KEY_VALUES)
        return _KeyField(name, steps, _as_json(self._db, value))

    def selection(self, caseless: Container[str]) -> _Selection:
        """Unlike a program's filter, this one takes no number as text. The fields in `caseless` ignore case."""
        def condition(field: _KeyField) -> Document:
            if field.name in caseless:
                return {"eqCaseless": field.value}
            return {"eq": str(field.value) if field.steps == ("id",) else field.value}

        whole = {_key_of_field(field.name): condition(field) for field in self._fields}
        return _Selection([], whole, whole)

    def is_key_of(self, document: Document, foldings: Mapping[str, str]) -> bool:
        """The filter ignores case in every alphabet, so it also finds documents that an ascii index tells from the
        key. Only ASCII letters have a case in bytes."""
        def fold(value: object) -> bytes:
            return str(value).encode(errors="surrogatepass").lower()

        in_ascii = (field for field in self._fields if foldings.get(field.name) == "ascii")
        return all(fold(_nested_value(document, field.steps)) == fold(field.value) for field in in_ascii)

    async def foldings(self, collection: str) -> dict[str, str]:
        """Returns "ascii" or "unicode" for the fields of each caseless unique index that has only fields of the key.
        The answer is not kept, since an outdated one could choose another user's document. If a proxy hides the
        indexes, there are none, and the commit refuses another spelling as not unique."""
        foldings: dict[str, str] = {}
        if not any(field.has_case() for field in self._fields):
            return foldings
        rows = await _read_unless_hidden(self._db, collection, "GET", "/v1/indexes")
        own = {field.steps: field for field in self._fields}
        for index in rows if isinstance(rows, list) else ():
            if isinstance(index, dict) and (index.get("collection"), index.get("unique")) == (collection, "caseless"):
                indexed = set(map(_steps, index["fields"]))
                for field in (own[steps] for steps in indexed if indexed <= own.keys()):
                    if field.has_case() and foldings.get(field.name) != "unicode":
                        foldings[field.name] = index.get("folding", "ascii")
        return foldings

    def new_document(self, create: object) -> _GivenDocument:
        """Returns `create` with the key. A None among its fields is no value."""
        if isinstance(create, Mapping) and self.id is not None and create.get("id") is None:
            create = {**create, "id": self.id}  # Otherwise the model's factory would give it another.
        given = _GivenDocument(self._db, self._rules, {} if create is None else create, self.id)
        given.fields = document = _as_json(self._db, given.fields)
        for field in self._fields:
            holder: Any = document
            for depth, step in enumerate(field.steps, 1):
                if isinstance(holder, dict) and holder.get(step) is None:
                    holder[step] = field.value if depth == len(field.steps) else {}
                holder = _nested_value(holder, [step])
            if not field.is_value(holder):
                advice = "Leave that field out."
                raise TypeError(f'The option create of upsert() contradicts the key\'s "{field.name}". {advice}')
        return given

    def check_patch(self, body: object) -> None:
        """Refuses a patch that may change a field of the key."""
        patch = _as_json(self._db, body)
        operations = patch if isinstance(patch, list) else _operations_of_merge(patch)[0]
        for operation in (each for each in operations if isinstance(each, dict)):
            pointers = [operation.get("path"), operation.get("from") if operation.get("op") == "move" else None]
            for field in self._fields:
                if any(field.is_changed_at(pointer, operation) for pointer in pointers):
                    advice = "Leave that field out, or use patch()."
                    raise TypeError(f'The option update of upsert() would change the key\'s "{field.name}". {advice}')

    def check_created(self, created: Document) -> None:
        """A table converts times and sets its timestamps, and a model may derive a field."""
        for field in self._fields:
            stored = _nested_value(created, field.steps)
            is_rounded = isinstance(stored, float) and isinstance(field.value, Decimal) and stored == float(field.value)
            if not (field.is_value(stored) or is_rounded or _is_same_time(field.value, stored)):
                raise TypeError(
                    f'The new document would have {stored!r:.60} in the key\'s "{field.name}". Choose a field that '
                    "neither the table nor the model sets, or give the key that value."
                )
