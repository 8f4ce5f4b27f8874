"""Every write through a model passes this file, and follows one rule: dump, read back, compare, and otherwise refuse.
So it stores a document that reads back as the call's result, or raises before anything is sent.

    _GivenDocument   a whole document of the program, for add(), put(), update() and add_all()
    _StoredDocument  the document that a write changes, and how the model shows it

A new document, and each whole one of a plain model, needs only the first. Any other write reads the document, lets
_StoredDocument make the result, and is sent on condition that the document is unchanged. The steps are:

1. A document in an old format gets the values that the model has converted.
2. The program's changes are applied. All other values stay as they are stored, also those that no instance shows.
   A value that put() or a merge gives counts as a change even if the stored one reads the same.
3. The fields of the option `masked` get their stored values, and those of `derived` the validators' values. A new value
   must not be a mask.
4. The model reads the result, which may raise. New values get their types' forms, and missing fields their defaults.
5. The write is refused if a validator changes a field that neither option names.

The client never guesses in step 5. A validator that sets a status looks like one that hides a phone number.

A write skips these steps if shapes.py shows that they would change nothing."""

from __future__ import annotations

import copy
import functools
import json
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from typing import Any, cast

from .arguments import _name
from .clock import _new_id
from .cluster import _Cluster
from .conversions import _Conversion, _require_strict_types
from .decimals import _decimals_as_text, _PatchDecimal
from .derived import _with_computed, _with_derived
from .dumps import _direct_dump, _dump_document, _exact_dump
from .edits import _Edit, _InstanceState
from .errors import Document, _is_from_signal
from .field_rules import _FieldRules, _rule_path
from .layouts import _Layout, _layout_of
from .loading import _load_document
from .masks import (
    _Serialized, _held_values, _masked_attributes, _new_mask_error, _refuse_masked_assignments, _refuse_new_masks,
    _serialized_values, _values_with_same_mask, _with_masked_values,
)
from .merges import _given_fields, _is_unset, _Merge
from .models import _attempt
from .names import _require_stored_names, _value_paths
from .patch_bases import _patched_as_read, _require_same_elements
from .patch_values import _decimal_texts_in
from .paths import _ABSENT, _Path, _is_within, _leaves, _value_at, _with_missing_fields, _with_values, _without_values
from .places import _altered_paths, _place_at, _places_of_fields
from .queries import _document_path
from .read_objects import _was_read
from .replays import _completed_document
from .round_trips import _dump_and_misreads, _facts_of, _Misread, _raise_misread
from .shapes import _shape_of_model
from .spellings import _with_written_keys, _with_written_spellings
from .timestamps import _fields_with_default_now, _stored_timestamps
from .unknown_fields import _unknown_paths, _with_unknown_fields
from .values import _THROUGH_JSON, _stringify

_GENERATED_ID = _new_id()  # A document is checked with this id if the cluster will generate one.
_NAMED_FIELDS_MAX = 8

# It tells whether a write gives the value at a path. An update() or a patch has none, since it gives only its changes.
_Gives = Callable[[_Path], bool]


class _GivenDocument:
    """`fields` is a copy, since the program may reuse its document. Until body(), a caller may add an id or a key."""

    def __init__(self, db: _Cluster, rules: _FieldRules, document: object, id: object = None) -> None:
        self._db, self._rules, self._model = db, rules, rules.model
        self._document, self.is_instance = document, type(document) is self._model
        self.completed: Document = {}  # The table's defaults, if the model needs them to read the document.
        self.text_fields: set[_Path] = set()  # The schema takes the Decimals of these fields only as text.
        self._excluded: Document = {}  # The values that the program has given to fields which no dump has.
        self._unset_columns: list[str] = []  # SQLModel's excluded columns, if the program has given them no value
        self._serialized: dict[_Path, _Serialized] = {}
        self._misreads: list[_Misread] = []
        self._exact: Document | None = None  # It is `fields` while all but the id are sure to read back as they are.
        if self._model is None:
            is_dict = isinstance(document, (dict, Mapping))
            self.fields = dict(cast(Document, document)) if is_dict else _dump_document(db, document, id, False)[0]
            return
        if rules.is_plain and (exact := _exact_dump(self._model, document)) is not None:
            self.fields = self._exact = exact
            return

        layout = _layout_of(self._model)
        checks = self.is_instance and (layout.is_ambiguous or not rules.is_plain)
        self.fields, self._misreads = _dump_document(db, document, id, checks)
        self._facts = _facts_of(document, _THROUGH_JSON[db._time_format]) if self._misreads else {}
        if not self.is_instance:
            _require_stored_names(self._model, _value_paths(self.fields))
            # The id is needed before the other defaults, which body() adds.
            place = _places_of_fields(self._model).get("id")
            if id is None and "id" not in self.fields and place and place.field and place.field.factory:
                if (default := _attempt(place.field.factory)) is not _ABSENT:
                    self.fields["id"] = default
        elif "unstored input" in layout.deep_traits and not layout.sql_table:
            given = _given_fields(document)
            names = [field.name for field in layout.own_fields if field.is_excluded and field.name in given]
            self._excluded = {name: copy.deepcopy(getattr(document, name)) for name in names}

        if layout.sql_table and "unstored input" in layout.deep_traits:  # A copy from model_dump() lacks these columns.
            self._unset_columns = [
                field.stored for field in layout.own_fields if field.is_excluded
                and (_is_unset(document, field.name) if self.is_instance else field.stored not in self.fields)
            ]
        if rules.masked and "serializer" in layout.deep_traits:
            self._serialized = _serialized_values(rules, document, self.fields)

    def needs_table(self, id: object, checks_extra: bool = True) -> bool:
        """Tells whether body() must come after ask_table()."""
        if self._model is None or self._exact is not None:
            return False
        return bool(self._decimal_texts) or self._needs_additions(id, checks_extra)

    @functools.cached_property
    def _decimal_texts(self) -> list[_PatchDecimal]:
        return [] if self.is_instance else _decimal_texts_in(self._model, self.fields)

    def _needs_additions(self, id: object, checks_extra: bool) -> bool:
        """Tells whether the fields that a table adds may decide if the model can read the document. The model may
        require them, or forbid them."""
        if checks_extra and _layout_of(self._model).forbids_extra:
            return True
        if self.is_instance:
            return False
        return _attempt(_StoredDocument(self._db, self._rules, id).read, self.fields) is _ABSENT

    async def ask_for_decimals(self, collection: str) -> None:
        if self._decimal_texts:
            await self._db._schema_kinds.load(self._db, {collection})
            texts = await _decimals_as_text(self._db, collection, self._decimal_texts)
            self.text_fields = {_rule_path(self._model, each.steps) for each in texts}

    async def ask_table(self, collection: str, id: object, checks_extra: bool = True) -> None:
        if self._model is None or self._exact is not None:
            return
        await self.ask_for_decimals(collection)
        if not self._needs_additions(id, checks_extra):
            return
        await self._db._schema_kinds.load(self._db, {collection})
        if self._db._schema_kinds.of(collection) == "table":
            path = _document_path(collection, self.fields.get("id", _GENERATED_ID if id is None else id))
            self.completed = await _completed_document(self._db, path, self.fields)
            del self.completed["id"]

    def is_exact(self, id: object) -> bool:
        """Tells whether `fields` need no trial read. `id` counts if they have none."""
        shape = _shape_of_model(self._model) if self.fields is self._exact else None
        return shape is not None and shape.reads_id(self.fields.get("id", id))

    def body(self, id: object = None, stored: Document | None = None) -> Document:
        """Returns the document to store in place of `stored`. Without `id`, it may have none either."""
        if self._model is None:
            return self.fields
        if stored is None and self.is_exact(_GENERATED_ID if id is None else id):
            return self.fields
        layout = _layout_of(self._model)
        if self.is_instance and self._rules.is_plain and stored is None and layout.reads_own_values:
            with suppress(TypeError, ValueError):  # pydantic takes times and numbers as they are, which saves the JSON.
                found = _load_document(self._model, {"id": _GENERATED_ID if id is None else _name(id), **self.fields})
                if _has_same_values(self._document, self.fields, found):
                    return self.fields

        fields = self.fields
        if self._rules.derived and id is None and "id" not in fields:  # A value may be derived from the id.
            fields = {"id": _new_id(), **fields}
        old = _StoredDocument(self._db, self._rules, id, stored, self.completed)
        return self.written_over(old, fields, fields, gives=lambda _: True)

    def written_over(
        self, stored: _StoredDocument, fields: Document, instance: object, gives: _Gives | None = None
    ) -> Document:
        """`instance` has the `fields`. If it is made of objects that `stored` has shown, those can be followed."""
        stored.require_excluded(self._excluded)
        fields = stored.without_serializers(stored.with_columns(fields, self._unset_columns), self._serialized)
        try:
            document = stored.replaced(fields, instance, self.text_fields, gives)
        except (TypeError, ValueError):
            if self._misreads:  # The client's own forms have caused the error.
                _raise_misread(self._misreads[0])
            raise
        stored.require_real_values(self._document, fields, gives)

        # A misread does not count if the value is unchanged, and so keeps its stored form.
        if self._misreads:
            found = _facts_of(stored.read(document), _THROUGH_JSON[self._db._time_format])
            wrong = [path for path in self._facts if found.get(path, _ABSENT) != self._facts[path]]
            ends = {path[start:] for path in wrong if not self._rules.has_rule(path) for start in range(len(path))}
            for misread in self._misreads:
                if misread.path in ends:
                    _raise_misread(misread)
        return document

    def merged_into(self, id: object, stored: Document | None, merge: _Merge) -> Document:
        """Takes an instance. A dict is merged as a patch is."""
        old = _StoredDocument(self._db, self._rules, id, stored, self.completed)
        if stored and self.is_exact(None) and old.has_written_form:
            return merge.into(stored, stored, {})
        fields = old.merged(merge)
        return self.written_over(old, fields, fields, merge.gives)


def _given_row(db: _Cluster, rules: _FieldRules, row: object, rows: object) -> _GivenDocument:
    """For a call that takes all rows before it encodes them. A generator may reuse the parts of its row."""
    given = _GivenDocument(db, rules, row)
    if rules.model is None and not isinstance(rows, (list, tuple)):
        given.fields = copy.deepcopy(given.fields)
    return given


class _StoredDocument:
    """`stored` is None if the write creates the document. `id` is None if the cluster will generate that. `completed`
    has the fields that a table will add, if the model needs to know them."""

    def __init__(
        self, db: _Cluster, rules: _FieldRules, id: object, stored: Document | None = None,
        completed: Document | None = None,
    ) -> None:
        self._db, self._rules, self._model, self._layout = db, rules, rules.model, _layout_of(rules.model)
        self._stored = stored or {}
        self._id = self._stored.get("id", None if id is None else _name(id))
        self._completed = completed or {}

    def read(self, document: Document) -> Any:
        """Returns the instance that a read would give. The model's code gets a copy of the document."""
        return self._load({"id": _GENERATED_ID if self._id is None else self._id, **document})

    def _load(self, document: Document) -> Any:
        value = self._db._parse(_stringify(document, self._db._time_format).encode())
        value = _with_missing_fields(value, copy.deepcopy(self._completed)) if self._completed else value
        return _load_document(self._model, value)

    def _dump(self, instance: object) -> Any:
        if (fields := _direct_dump(instance)) is not None:
            return fields
        return _dump_and_misreads(instance, _THROUGH_JSON[self._db._time_format], is_document=True)[0]

    def _json(self, value: Any) -> Any:
        """Returns the value as a read would give it. A validator may make an object that JSON cannot hold, such as a
        Path, which is compared by its text."""
        try:
            return _THROUGH_JSON[self._db._time_format](value)
        except (TypeError, ValueError):
            if isinstance(value, dict):
                return {name: self._json(inner) for name, inner in value.items()}
            return list(map(self._json, value)) if isinstance(value, list) else str(value)

    def _shown(self, document: Document) -> Any:
        """Returns the JSON of the instance that a read would give, or _ABSENT."""
        return _attempt(lambda: self._json(self._dump(self.read(document))))

    # ---- The document before the write

    def instance(self) -> Any:
        """Returns the instance that the function of update() may change, or raises the model's error."""
        own = self._stored if self._layout.dumps_directly else self._db._parse(_stringify(self._stored).encode())
        instance = _load_document(self._model, own)
        if not self.has_written_form:  # Otherwise no hidden value has to follow its object, so a second read will do.
            self._before = self._state_of(instance)
        return instance

    @functools.cached_property
    def has_written_form(self) -> bool:
        """Tells whether an instance would write each field that it has read just as that is stored."""
        shape = _shape_of_model(self._model) if self._rules.is_plain else None
        return shape is not None and self._db._time_format == "javascript" and shape.is_written_form(self._stored)

    def _state_of(self, instance: object) -> _InstanceState:
        return _InstanceState(instance, self._dump(instance), list(_unknown_paths(self._layout, self._stored)))

    @functools.cached_property
    def _before(self) -> _InstanceState:
        if self._stored and (state := _attempt(lambda: self._state_of(self.read(self._stored)))) is not _ABSENT:
            return cast(_InstanceState, state)
        # A write may repair an unreadable document. Its known fields then count as shown.
        unknown = list(_unknown_paths(self._layout, self._stored))
        return _InstanceState(None, _without_values(self._stored, unknown), unknown)

    def _in_current_format(self) -> Document:
        """A validator may convert old documents, such as from euros to cents. Next to a changed value, an old one would
        make it convert that too. A value belongs to the old format if the converted document reads differently with it.
        A masked value reads the same with and without its mask, so it stays."""
        stored, dump = self._stored, self._before.dump
        if not self._layout.alters_values or self._before.instance is None:
            return stored
        shown = self._json(dump)
        altered = [
            path for path in _altered_paths(self._model, self._json(stored), shown)
            if not self._rules.is_masked(path) and not any(_is_within(each, path) for each in self._before.unknown)
        ]
        converted = self._with_defaults(_with_values(stored, {path: _value_at(dump, path) for path in altered}), dump)
        if converted == stored or self._shown(converted) != shown:
            return stored

        for paths in self._by_field([path for path in altered if not self._rules.is_derived(path)]).values():
            unconverted = _with_values(converted, {path: _value_at(stored, path) for path in paths})
            if self._shown(unconverted) == shown:
                converted = unconverted
        return converted

    def _respelt(self, old: Document, gives: _Gives) -> Document:
        """Spells the given values as the model writes them. One that a validator changes is left to the rules."""
        dump, altered = self._before.dump, set[_Path]()
        if self._layout.alters_values:
            altered.update(_altered_paths(self._model, self._json(old), self._json(dump)))

        def may_change(path: _Path) -> bool:
            return gives(path) and path not in altered and not self._rules.has_rule(path)

        return _with_written_spellings(self._model, old, dump, may_change, self._json)

    def require_excluded(self, given: Document) -> None:
        """No write of an instance changes an excluded field. That must not look as if it had."""
        names = [name for name in given if self._layout.named(name)[0].stored in self._stored]
        old = _attempt(self.read, self._stored) if names else _ABSENT
        for name in names if old is not _ABSENT else ():
            if getattr(old, name) != given[name]:
                raise ValueError(
                    f'{self._model.__name__} excludes "{name}", so the stored value would stay. Nothing was written. '
                    "Change it with patch()."
                )

    def require_real_values(self, given: object, document: Document, gives: _Gives | None = None) -> None:
        """Raises if an instance within `given` may have masked a new value. `document` has the values of `given`."""
        def shows(other: object, path: _Path) -> bool:
            shown = self._shown(_with_values(document, {path: other}))
            return bool(_value_at(shown, path) == _value_at(document, path))

        if not (self._rules.masked and self._layout.alters_values):
            return
        held = _held_values(self._rules, given, document)
        has_instance = type(given) is self._model or any(holder is not None for _, holder in held.values())
        if self._stored and has_instance:
            _refuse_masked_assignments(self._rules)

        before = self._before  # update() knows its own objects, even if they cannot be noted as read.
        own = {id(each) for each in (before.instance, *before.elements.values())}
        for path, (value, holder) in held.items():
            stored = _value_at(self._stored, path)
            # A dict masks nothing, and without_serializers() takes care of a value that its dump changes.
            if holder is None or value == stored or value != _value_at(document, path) or (gives and not gives(path)):
                continue
            is_read = id(holder) in own or _was_read(holder)
            if is_read and stored is not _ABSENT and value == _value_at(before.dump, path):
                continue
            has_old_mask = not is_read and stored is not _ABSENT and shows(stored, path)
            is_shared = any(shows(other, path) for other in _values_with_same_mask(value))
            if has_old_mask or (is_shared and shows(value, path)):
                raise _new_mask_error(self._rules, path)

    def with_columns(self, fields: Document, names: list[str]) -> Document:
        """Returns the fields with the stored values of these columns."""
        kept = {name: self._before.dump[name] for name in names if name in self._stored and name in self._before.dump}
        return {**fields, **kept} if kept else fields

    def without_serializers(self, fields: Document, serialized: dict[_Path, _Serialized]) -> Document:
        """A serializer may mask a value that the instance still has. Returns the fields with such values in place of
        their masks. Any other serializer keeps its result, since it may encrypt."""
        def read_values(document: Document) -> dict[_Path, Any]:
            instance = _attempt(self.read, document)
            return {} if instance is _ABSENT else _masked_attributes(self._rules, instance, self._dump(instance))

        if not serialized:
            return fields
        # _with_masked_values() takes care of a value that is unchanged, or that a validator has masked.
        old = read_values(self._stored) if self._stored else {}
        stored = [value for _, value in _leaves(self._stored)]
        masks = [value for value in old.values() if value not in stored]
        values = {
            path: value for path, (written, value) in serialized.items()
            if _value_at(fields, path) == written and value != old.get(path, _ABSENT) and value not in masks
        }
        as_written, as_given = read_values(fields), read_values(_with_values(fields, values))
        return _with_values(fields, {
            path: value for path, value in values.items()
            if as_given.get(path, _ABSENT) == value != as_written.get(path, _ABSENT)
        })

    # ---- The kinds of writes

    def replaced(
        self, fields: Document, instance: object, text_fields: Container[_Path], gives: _Gives | None
    ) -> Document:
        old = self._in_current_format()
        if old and gives:
            old = self._respelt(old, gives)
        may_alter = self._layout.alters_values
        document = _merge_edits(self._layout, old, self._before.dump, fields, may_alter) if old else fields
        return self._checked(old, document, fields, instance, text_fields, fills_none=True, gives=gives)

    async def updated(self, collection: str, new: object) -> Document:
        """Takes the result of the function that has got instance()."""
        given = _GivenDocument(self._db, self._rules, new, self._id)
        if given.is_exact(None) and self.has_written_form:
            return {**self._stored, **given.fields}
        for name in _fields_with_default_now(type(new)):  # As in SQL, an update gives no default.
            given.fields.setdefault(name, None)
        await given.ask_for_decimals(collection)
        return given.written_over(self, given.fields, new)

    def merged(self, merge: _Merge) -> Document:
        """Returns the fields of the instance that a merge means."""
        dump = self._before.dump
        return merge.into(dump, self._in_current_format(), _Merge(self._before.instance, dump).classes)

    def patched(
        self, apply: Callable[[Document], Document], text_fields: Container[_Path] | None = None
    ) -> Document | None:
        """`apply` returns a patched copy of a document. Returns the document to store, or None if that is just what the
        patch makes of the stored one. Without `text_fields`, the patch has given its Decimals their forms already."""
        old, stored = self._in_current_format(), self._stored or {"id": self._id}
        result = _patched_as_read(self._model, old or stored, apply, is_new=not old)
        has_parts = any(isinstance(value, (dict, list)) for value in old.values())
        if has_parts and self._before.instance is not None:
            shown = {**self._json(self._before.dump), "id": self._id}
            _require_same_elements(self._model, old, result, shown, _attempt(apply, shown))
        document = self._checked(old, result, result, result, text_fields, fills_none=False)
        as_sent = _attempt(apply, stored)
        is_same = document == as_sent and _stringify(document) == _stringify(as_sent)  # With ==, True and 1.0 equal 1.
        return None if is_same else document

    # ---- The result

    def _checked(
        self, old: Document, document: Document, given: Document, instance: object,
        text_fields: Container[_Path] | None, fills_none: bool, gives: _Gives | None = None,
    ) -> Document:
        """`document` is `old` after the program's changes, which has meant it to read as `given`."""
        def stays_text(path: _Path) -> bool:
            if text_fields is None:
                return _place_at(self._model, path).only_type() is Decimal
            return _rule_path(self._model, path) in text_fields

        document = self._with_unshown_values(old, document, given, instance)
        if self._rules.derived:
            document = _with_derived(self._rules, document, self._read_or_explain, self._dump, self._json)

        found = self._read_or_explain(document)
        document = _with_computed(self._layout, document, old, found)
        compares = self._layout.alters_values or self._layout.is_ambiguous
        if type(instance) is self._model and not compares and _has_same_values(instance, given, found):
            return document

        # A default that is not stored would be missing for filters, or differ from read to read.
        dump = self._dump(found)
        if not _is_spelt_alike(document, dump):
            if self._layout.has_strict_types:
                _require_strict_types(self._model, *self._json([document, old, dump]))
            document = _Conversion(self._model, self._json, stays_text).of(document, old, dump)
        complete = self._with_defaults(document, dump, fills_none)
        if compares:
            shown = self._json(dump if complete == document else self._dump(self._read_or_explain(complete)))
            if complete != document:
                self._require_harmless_defaults(self._json(dump), shown)
            self._require_rules(self._json(old), self._json(complete), self._json(given), shown, gives)
        return complete

    def _with_unshown_values(self, old: Document, document: Document, given: Document, instance: object) -> Document:
        """Gives the document the stored values that no instance shows: unknown fields, and those behind masks."""
        has_masks = self._rules.masked and self._layout.alters_values

        # The unknown fields of the document itself have stayed, since only nested objects can move.
        if old and (has_masks or any(len(path) > 1 for path in self._before.unknown)):
            after = _InstanceState(instance, given, self._before.unknown)
            edit = _Edit(self._model, old, self._before, after, document, self._shown, self._json)
            document = _with_unknown_fields(edit, document)
            if has_masks:
                document = _with_masked_values(self._rules, edit, document)

        if has_masks:
            _refuse_new_masks(self._rules, old, document, self._shown)
        return document

    def _require_harmless_defaults(self, without: Document, shown: Document) -> None:
        """Takes the reads of a document without and with its defaults. A validator may take a missing field for an old
        format, which the stored default would hide."""
        for path in _altered_paths(self._model, without, shown):
            if not self._rules.has_rule(path):
                raise self._needs_rule(path)

    def _read_or_explain(self, document: Document) -> Any:
        """An unreadable document would make every list of the collection fail. The error stays the model's own, since
        programs catch pydantic's ValidationError."""
        _stringify(document, self._db._time_format)  # A value that JSON cannot hold is no error of the model.
        try:
            return self.read(document)
        except Exception as error:
            if _is_from_signal(error):
                raise
            if not self._stored and "id" not in document and _attempt(self._load, document) is not _ABSENT:
                raise self._id_error() from error
            if hasattr(error, "add_note"):  # since Python 3.11
                error.add_note("The collection's model could not read the document back, so nothing was written.")
            raise

    def _id_error(self) -> ValueError:
        which = "A generated id is a string, which" if self._id is None else f'The id "{self._id}"'
        message = f"{which} does not fit {self._model.__name__}. Nothing was written. Give another id."
        if self._id is None:
            message += " For the ids 1, 2, 3, declare a table with `id: Serial = None`, and use add() or tx.insert()."
        return ValueError(message)

    def _with_defaults(self, document: Document, dump: Document, fills_none: bool = False) -> Document:
        def fill(layout: _Layout, value: Any, full: Any) -> Any:
            if isinstance(value, list) and isinstance(full, list) and len(value) == len(full):
                return [fill(layout.child("*"), *pair) for pair in zip(value, full)] if layout.deep_fields else value
            if not (isinstance(value, dict) and isinstance(full, dict)):
                return value
            missing = [name for name in full if name not in value and layout.named(name)]
            defaults = {name: full[name] for name in missing if fills_none or full[name] is not None}
            return {name: fill(layout.child(name), inner, full.get(name)) for name, inner in value.items()} | defaults

        of_cluster = {"id", "_id", *_stored_timestamps(self._model), *self._completed}
        return dict(fill(self._layout, document, {name: dump[name] for name in dump if name not in of_cluster}))

    def _require_rules(
        self, old: Document, new: Document, given: Document, shown: Document, gives: _Gives | None
    ) -> None:
        """Refuses to store `new`, which reads as `shown`, if the model changes a value and no option says which to
        store. All documents are JSON."""
        rules, before = self._rules, self._json(self._before.dump)
        masks = {
            path: _value_at(before, path) for path in _altered_paths(self._model, old, before)
            if not rules.has_rule(path)
        }

        def stays(path: _Path) -> bool:
            return path in masks and _value_at(new, path) == _value_at(old, path)

        # A read must show what is stored. Only a value that the write leaves alone may be shown as before.
        for path in _altered_paths(self._model, new, shown):
            if rules.is_derived(path):
                raise ValueError(
                    f'{self._model.__name__} changes the derived "{self._field_of(path)}" again at each read, so '
                    "nothing was written. Make its validator leave its own result alone, or name the field in masked."
                )
            is_left_alone = stays(path) and not (gives and gives(path))
            if not rules.is_masked(path) and not (is_left_alone and _value_at(shown, path) == masks[path]):
                raise self._needs_rule(path)

        # The program has never seen the value behind a mask, so only a new value in the same place may replace it.
        for path, mask in masks.items():
            if stays(path):
                if _value_at(given, path) == mask != _value_at(shown, path):
                    raise self._needs_rule(path)
            elif not _is_assigned(path, old, new) or _value_at(new, path) in masks.values():
                raise self._needs_rule(path)

        for path in self._new_masks(old, new, shown):
            raise self._needs_rule(path)

    def _new_masks(self, old: Document, new: Document, shown: Document) -> Iterator[_Path]:
        """The program may have run a validator itself, as a constructor does. Its output then looks like an assignment.
        Yields the places in which the model would have changed the stored value too."""
        def values_by_field(document: Document) -> dict[_Path, dict[_Path, Any]]:
            leaves = dict(_leaves(document))
            return {field: {at: leaves[at] for at in paths} for field, paths in self._by_field(list(leaves)).items()}

        if not old or not self._layout.alters_values:
            return
        new_values = values_by_field(new)
        for field, values in values_by_field(old).items():
            now = new_values.get(field, {})
            lost = [value for value in values.values() if value is not None and value not in now.values()]
            if not lost or self._rules.has_rule(next(iter(values))):
                continue
            # An element may have moved, so any lost value of the field can stand for its old one.
            trial = {}
            for at in (at for at in now if now[at] != values.get(at)):
                alike = [values[at]] if values.get(at) in lost else [x for x in lost if isinstance(x, type(now[at]))]
                trial.update({at: each for each in alike[:1]})
            for path, value in self._altered_in_trial(new, trial):
                if any(isinstance(step, int) for step in path) or value == _value_at(shown, path):
                    if not self._computes_again(old, {at: now[path] for at in values if values[at] in lost}):
                        yield path
                    break

        # A validator may also shorten an array or a dict, or replace it.
        for path in _altered_paths(self._model, old, new):
            if isinstance(_value_at(old, path), (list, dict)) and not self._rules.has_rule(path):
                for at, value in self._altered_in_trial(new, {path: _value_at(old, path)}):
                    if at == path and value == _value_at(shown, path) and not self._computes_again(old, {at: value}):
                        yield path

    def _computes_again(self, old: Document, others: dict[_Path, Any]) -> bool:
        """Tells whether the old document reads as its own values even with these in their places, as a total does.
        Replacing such a value loses nothing."""
        shown = self._shown(_with_values(old, others))
        return all(_value_at(shown, path) == _value_at(old, path) for path in others)

    def _altered_in_trial(self, document: Document, values: dict[_Path, Any]) -> list[tuple[_Path, Any]]:
        """Returns those of the values that a read of the document would change, as it would show them."""
        trial = _with_values(document, values)
        shown = self._shown(trial) if values else _ABSENT
        altered = [] if shown is _ABSENT else _altered_paths(self._model, trial, shown)
        return [(path, _value_at(shown, path)) for path in altered if path in values]

    def _field_of(self, path: _Path) -> str:
        return ".".join(_rule_path(self._model, path)).rstrip(".*")

    def _by_field(self, paths: list[_Path]) -> dict[_Path, list[_Path]]:
        """All elements of an array share one trial."""
        fields: dict[_Path, list[_Path]] = {}
        for path in paths:
            fields.setdefault(_rule_path(self._model, path), []).append(path)
        return fields

    def _needs_rule(self, path: _Path) -> ValueError:
        """No message shows a value, since it may be secret."""
        model, field = self._model.__name__, self._field_of(path)
        if "validator" not in self._layout.deep_traits:
            return ValueError(
                f'{model} would not read "{field}" back as it writes it, so nothing was written. Check its '
                "serializers, unions and aliases, and options such as ser_json_bytes."
            )
        names = json.dumps([field], ensure_ascii=False)
        message = (
            f'A validator of {model} changes "{field}", so nothing was written. Give the collection derived={names} to '
            f"store the validator's value, or masked={names} to store the given or stored one."
        )
        if self._before.unknown:
            unknown = ", ".join(".".join(map(str, each)) for each in self._before.unknown[:_NAMED_FIELDS_MAX])
            message += f" If one of the fields {unknown} marks an old format, convert the document without the model."
        return ValueError(message)


def _is_spelt_alike(document: Document, dump: Document) -> bool:
    """A quick test that a read has converted no value."""
    return repr([*document.values()]) == repr([*map(dump.get, document)])


def _has_same_values(instance: object, fields: Document, found: object) -> bool:
    """A quick test for an instance with these fields, and its read. pydantic lets a program assign a value of any
    type. It compares nested instances slowly, so dumps are compared where they are cheap."""
    if (dump := _direct_dump(found)) is not None and {**dump, "id": None} == {**fields, "id": None}:
        return True
    one, other = getattr(instance, "__dict__", {}), getattr(found, "__dict__", {})
    return _attempt(lambda: {**one, "id": None} == {**other, "id": None}) is True


def _is_assigned(path: _Path, old: Document, new: Document) -> bool:
    """Tells whether a single value replaces another. An element of an array may be another one by now."""
    values = _value_at(old, path), _value_at(new, path)
    is_single = all(value is not _ABSENT and not isinstance(value, (list, dict)) for value in values)
    return is_single and not any(isinstance(step, int) for step in path)


def _merge_edits(layout: _Layout, stored: Any, before: Any, after: Any, may_alter: bool) -> Any:
    """Applies the difference between two dumps of a model to the stored value. Fields that the model lacks stay.
    `may_alter` tells whether the program's code may have changed a value or a key of `before`."""
    if not all(isinstance(each, dict) for each in (stored, before, after)):
        return stored if repr(before) == repr(after) else after  # With ==, True would equal 1.
    if not may_alter:  # A key in another spelling would stay beside the new one, and could not be removed.
        stored = _with_written_keys(layout, stored, before)
    merged = {name: value for name, value in stored.items() if name in after or name not in before}

    def edited(name: str, old: Any) -> Any:
        is_new = old is _ABSENT or name not in before
        return after[name] if is_new else _merge_edits(layout.child(name), old, before[name], after[name], may_alter)

    merged.update({name: edited(name, stored.get(name, _ABSENT)) for name in after})

    # Another program may have stored a field under another name. Reads or filters would find the old value there.
    fields = layout.choice_for(after).fields if layout.has_unstored_names else []
    for field in (field for field in fields if field.stored in after):
        present = [path for path in field.inputs if _value_at(merged, path) is not _ABSENT]
        for path in present:
            if path in (present[0], (field.name,)) and path[0] not in ("id", *(each.stored for each in fields)):
                merged = _with_values(merged, {path: edited(field.stored, _value_at(merged, path))})
    return merged
