"""The key of an upsert: how it finds its document, and how a new or patched document keeps it.

A write that lost the key would make each repetition of the upsert add another document. So it is refused."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Container, Hashable, Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple

from .arguments import _name, _wrong
from .calls import _R
from .cluster import _Cluster
from .errors import Document, Unavailable, _is_from_signal
from .field_rules import _FieldRules, _rules_of
from .filters import _key_of_field, _Selection
from .import_keys import _rough_form
from .loading import _has_id_alias
from .model_patches import _CollectionPatch
from .model_writes import _GivenDocument
from .names import _require_stored_names, _Steps, _steps
from .preview import _is_equal
from .schema_kinds import _read_unless_hidden
from .values import _is_uuid, _parse_exactly, _stringify

Key = Mapping[str, Any]

_begins_as_time = re.compile(r"\d{4}-\d\d-\d\d[Tt ]\d\d:", re.ASCII).match
_find_letter = re.compile(r"[A-Za-z\x80-\U0010ffff]").search
_FILTER_CONDITIONS_MAX = 250  # A node takes 256.
_KEYS_PER_LIST = 1000
_KEY_VALUES = 'a string, a number, a boolean or a time. Name a nested field by its path, such as "address.city"'


class _KeyField(NamedTuple):
    name: str
    steps: _Steps
    value: Any  # in its JSON form

    def is_value(self, value: object) -> bool:
        """The ids 7 and "7" name one document."""
        if self.steps == ("id",) or (type(value) is str and type(self.value) is str):
            return str(self.value) == str(value)
        return _is_equal(self.value, value)

    def has_case(self) -> bool:
        return isinstance(self.value, str) and bool(_find_letter(self.value)) and not _begins_as_time(self.value)

    def form(self, value: object, is_caseless: bool) -> Hashable:
        """Returns what two values of this field share if a node may take them for equal."""
        if self.steps == ("id",) and not is_caseless:
            return str(value)
        if isinstance(value, str):
            return _rough_form(value) if is_caseless or _begins_as_time(value) else value
        if isinstance(value, (list, dict)):
            return None
        return (value,) if isinstance(value, bool) else Decimal(repr(value)) if isinstance(value, float) else value

    def condition(self, caseless: Container[str]) -> tuple[str, Any]:
        """Returns the end of the operator's name, and its value. Unlike a program's filter, it takes no number as
        text."""
        if self.name in caseless and self.has_case():
            return "Caseless", self.value
        return "", str(self.value) if self.steps == ("id",) else self.value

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
    if (type(value) is str and value.isascii()) or (type(value) is int and abs(value) < 2**63):
        return value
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
        if not isinstance(key, (dict, Mapping)) or not key:
            raise _wrong("The key of upsert()", key, 'a dict with at least one field, such as {"email": email}')
        self._db, self.rules = db, rules
        self.fields = [self._field(name, value) for name, value in key.items()]
        self.names = [field.name for field in self.fields]
        self.values = {field.name: field.value for field in self.fields}
        self.id = next((field.value for field in self.fields if field.steps == ("id",)), None)
        _require_stored_names(rules.model, [field.steps for field in self.fields])

    def _field(self, name: object, given: object) -> _KeyField:
        if not isinstance(name, str):
            raise _wrong("A field of the key", name, "a string")
        name = "id" if name == "_id" and self.rules.model and _has_id_alias(self.rules.model) else str.__str__(name)
        steps, what = _steps(name), f'The value of "{name}" in the key of upsert()'
        value = given.value if isinstance(given, Enum) else given
        if "*" in steps:
            raise TypeError(f'The key of upsert() has "{name}". Name a single value, without *.')
        if steps == ("id",):
            _name(value, what)
        elif not isinstance(value, (str, int, float, Decimal, date)) and not _is_uuid(value):
            raise _wrong(what, value, _KEY_VALUES)
        return _KeyField(name, steps, _as_json(self._db, value))

    def has_case(self) -> bool:
        return any(field.has_case() for field in self.fields)

    def may_be_derived(self) -> bool:
        return any(self.rules.is_derived(field.steps) for field in self.fields)

    def spelling(self) -> str:
        return repr(self.values)

    def form(self, caseless: Container[str], document: Document | None = None) -> Hashable:
        """Keys with different forms are different. With `document`, it is the form of that document's key."""
        return tuple([
            field.form(_nested_value(document, field.steps) if document else field.value, field.name in caseless)
            for field in self.fields
        ])

    def is_key_of(self, document: Document, foldings: Mapping[str, str]) -> bool:
        """The filter ignores case in every alphabet, so it also finds documents that an ascii index tells from the
        key. Only ASCII letters have a case in bytes."""
        def fold(value: object) -> bytes:
            return str(value).encode(errors="surrogatepass").lower()

        in_ascii = (field for field in self.fields if foldings.get(field.name) == "ascii" and field.has_case())
        return all(fold(_nested_value(document, field.steps)) == fold(field.value) for field in in_ascii)

    def new_document(self, create: object) -> _GivenDocument:
        """Returns `create` with the key. A None among its fields is no value."""
        if self.id is not None and isinstance(create, Mapping) and create.get("id") is None:
            create = {**create, "id": self.id}  # Otherwise the model's factory would give it another.
        return self.added_to(_GivenDocument(self._db, self.rules, {} if create is None else create, self.id))

    def added_to(self, given: _GivenDocument) -> _GivenDocument:
        for field in self.fields:
            value = _as_json(self._db, _nested_value(given.fields, field.steps))
            if value is None or not field.is_value(value):
                break
        else:
            return given

        given.fields = document = _as_json(self._db, given.fields)
        for field in self.fields:
            holder: Any = document
            for depth, step in enumerate(field.steps, 1):
                if isinstance(holder, dict) and holder.get(step) is None:
                    holder[step] = field.value if depth == len(field.steps) else {}
                holder = _nested_value(holder, [step])
            if not field.is_value(holder):
                advice = "Leave that field out."
                raise TypeError(f'The option create of upsert() contradicts the key\'s "{field.name}". {advice}')
        return given

    def check_patch(self, patch: _CollectionPatch) -> None:
        """Refuses a patch that may change a field of the key."""
        if patch.simple_names is not None and all(field.steps[0] not in patch.simple_names for field in self.fields):
            return
        for operation in patch.operations:
            pointers = [operation.get("path"), operation.get("from") if operation.get("op") == "move" else None]
            for field in self.fields:
                if any(field.is_changed_at(pointer, operation) for pointer in pointers):
                    advice = "Leave that field out, or use patch()."
                    raise TypeError(f'The option update of upsert() would change the key\'s "{field.name}". {advice}')

    def check_created(self, created: Document) -> None:
        """A table converts times and sets its timestamps, and a model may derive a field."""
        for field in self.fields:
            stored = _nested_value(created, field.steps)
            is_rounded = isinstance(stored, float) and isinstance(field.value, Decimal) and stored == float(field.value)
            if not (field.is_value(stored) or is_rounded or _is_same_time(field.value, stored)):
                raise TypeError(
                    f'The new document would have {stored!r:.60} in the key\'s "{field.name}". Choose a field that '
                    "neither the table nor the model sets, or give the key that value."
                )


async def _find_foldings(db: _Cluster, collection: str, keys: Sequence[_UpsertKey]) -> dict[str, str]:
    """Takes keys with the same fields. Returns "ascii" or "unicode" for the fields of each caseless unique index that
    has only fields of these keys. The answer is not kept, since an outdated one could choose another user's document.
    If a proxy hides the indexes, there are none, and the commit refuses another spelling as not unique."""
    foldings: dict[str, str] = {}
    with_case = {field.name for key in keys for field in key.fields if field.has_case()}
    if not with_case:
        return foldings
    rows = await _read_unless_hidden(db, collection, "GET", "/v1/indexes")
    own = {field.steps: field.name for field in keys[0].fields}
    for index in rows if isinstance(rows, list) else ():
        if isinstance(index, dict) and (index.get("collection"), index.get("unique")) == (collection, "caseless"):
            indexed = set(map(_steps, index["fields"]))
            for name in (own[steps] for steps in indexed if indexed <= own.keys()):
                if name in with_case and foldings.get(name) != "unicode":
                    foldings[name] = index.get("folding", "ascii")
    return foldings


class _Upsert:
    """One upsert, with the result or the error that it ends with."""

    def __init__(self, collection: Any, key: _UpsertKey, new: _GivenDocument, update: Any) -> None:
        self.collection, self.key, self.new, self.update = collection, key, new, update
        self.id = ""  # of its document, once a transaction knows that
        self.has_ended = False
        self.value: Any = None
        self.error: Exception | None = None
        self.on_abandon: Callable[[], object] | None = None

    def succeed(self, value: object) -> None:
        self.has_ended, self.value = True, value

    def fail(self, error: Exception) -> None:
        """An upsert that has ended stays as it is."""
        if not self.has_ended:
            self.has_ended, self.error = True, error

    def abandon(self) -> None:
        """Its caller waits no longer. If it has not ended, nobody may begin to work on it."""
        if not self.has_ended:
            self.fail(RuntimeError("An upsert of the transaction was interrupted, so nothing is committed."))
            if self.on_abandon:
                self.on_abandon()

    def own_errors(self) -> _OwnErrors:
        return _OwnErrors(self)

    def result(self) -> Any:
        assert self.has_ended
        if self.error:
            raise self.error
        return self.value


class _OwnErrors:
    """An error of the block fails only this upsert, unless the others would meet it too."""

    def __init__(self, upsert: _Upsert) -> None:
        self._upsert = upsert

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not isinstance(error, Exception) or isinstance(error, Unavailable) or _is_from_signal(error):
            return False
        self._upsert.fail(error)
        return True


def _upsert_of_call(db: _Cluster, collection: object, given_key: object, create: object, update: object) -> _Upsert:
    key = _UpsertKey(db, _rules_of(collection), given_key)
    if update is not None:
        _require_create(create)
    return _Upsert(collection, key, key.new_document(create), update)


def _upsert_of_row(
    db: _Cluster, collection: object, given: _GivenDocument, by: Sequence[str], update: object
) -> _Upsert:
    """The row has its key in the fields `by`."""
    values = {name: _nested_value(given.fields, _steps(name)) for name in by}
    if None in values.values():  # The path may lead through an instance or a tuple.
        values = {name: _nested_value(_as_json(db, given.fields), _steps(name)) for name in by}
    for name in (name for name in by if values[name] is None):
        _require_stored_names(_rules_of(collection).model, [_steps(name)])
        raise TypeError(f'A row of upsert_all() has no "{name}". Each row needs all fields of `by`.')
    key = _UpsertKey(db, _rules_of(collection), values)
    return _Upsert(collection, key, key.added_to(given), update)


def _in_rounds(items: Iterable[_R], form: Callable[[_R], Hashable]) -> list[list[_R]]:
    """The first round has the first item of each form, the second round the second, and so on."""
    rounds: list[list[_R]] = []
    counts: Counter[Hashable] = Counter()
    for item in items:
        own = form(item)
        number = counts[own]
        counts[own] = number + 1
        if number == len(rounds):
            rounds.append([])
        rounds[number].append(item)
    return rounds


def _key_selections(upserts: list[_Upsert], caseless: Container[str]) -> Iterator[tuple[list[_Upsert], _Selection]]:
    """Takes keys with the same fields. Yields as many upserts as fit into one filter, with the filter that selects
    their documents. Keys that differ only in their last field share an alternative."""
    def selection() -> _Selection:
        filters: list[Document] = [
            {**first, last: {f"in{kind}": values} if len(values) > 1 else {f"eq{kind}": values[0]}}
            for (_, kind), (first, values) in alternatives.items()
        ]
        whole = filters[0] if len(filters) == 1 else {"$or": filters}
        return _Selection([], whole, whole)

    if not upserts:
        return
    *names, last = map(_key_of_field, upserts[0].key.names)
    alternatives: dict[tuple[str, str], tuple[Document, list[Any]]] = {}
    part: list[_Upsert] = []
    for upsert in upserts:
        is_full = len(part) == _KEYS_PER_LIST or (len(alternatives) + 1) * (len(names) + 2) > _FILTER_CONDITIONS_MAX
        if part and is_full:
            yield part, selection()
            alternatives, part = {}, []
        *conditions, (kind, value) = (field.condition(caseless) for field in upsert.key.fields)
        first = {name: {f"eq{each[0]}": each[1]} for name, each in zip(names, conditions)}
        alternatives.setdefault((repr(conditions), kind), (first, []))[1].append(value)
        part.append(upsert)
    yield part, selection()
