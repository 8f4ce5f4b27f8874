"""Makes the bodies of writes from instances of models, so that a later read gives the same instance.

A stored document may have more than its model knows. An update and a patch keep that."""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from .arguments import _name, _wrong
from .clock import _new_id
from .cluster import _Cluster
from .derived import (
    _changed_paths, _derived_values, _read_differently, _warn_of_differences, _warn_of_read, _with_derived,
)
from .errors import Document, _is_from_signal, _warn_once
from .field_rules import _NO_RULES, _FieldRules, _rule_path
from .hidden import _HiddenValues, _InstanceState
from .layouts import (
    _ABSENT, _NO_LAYOUT, _Field, _Layout, _layout_of, _unknown_paths, _value_at, _with_value, _with_values,
)
from .loading import _has_id_alias, _load_document
from .models import _SCALARS, _dump_model, _is_model, _Path, _pydantic_dumps, _with_own_forms
from .patches import _REMOVAL, _has_change
from .round_trips import (
    _checked_dump, _dump_and_misreads, _Facts, _fields_of, _Judge, _Misread, _OnRead, _report, _ThroughJson,
)
from .sqlmodels import _excluded_warnings
from .timestamps import _fields_with_default_now
from .unread import _give_default_id, _require_whole
from .values import _THROUGH_JSON, _Change, _stringify
from .warning_checks import _only_warning


def _document(db: _Cluster, rules: _FieldRules, document: object, id: object = None) -> Mapping[str, Any]:
    """Returns the body that stores a document in a collection with these rules. A new document has no `id`.

    A program may use its model only to write. So an unreadable instance is stored, and no read is made just to warn."""
    model = rules.model
    _give_default_id(document)
    _require_whole(document)
    if type(document) is not model or isinstance(document, Mapping):
        return _returned_document(db, _NO_RULES, document, id)
    if _is_simple(_layout_of(model)) and not dataclasses.is_dataclass(model):
        fields = _dump_document(db, rules, document, id, False)[0]
        _drop_null_id(fields)
        with _only_warning():
            _load_document(model, _with_id(fields, id))
            return fields
    reads: list[tuple[_Facts, _Facts]] = []
    fields, misreads = _dump_document(db, rules, document, id, True, lambda given, found: reads.append((given, found)))
    is_readable = all(found for _, found in reads)
    if _drop_null_id(fields):
        found = _try_read(db, model, _with_id(fields, id))
        _check_id(db, model, fields, id, found)
        is_readable = not isinstance(found, Exception)
    _report(misreads, True)
    if not is_readable:
        message = "%s cannot read one of its instances back. It is stored, but reads with this model may fail."
        _warn_once(message, model.__name__, key=model.__name__)
    for read in reads:
        _warn_of_read(model, rules, *read)
    return fields


def _returned_document(db: _Cluster, rules: _FieldRules, document: object, id: object = None) -> Mapping[str, Any]:
    """Like _document(), for a call that returns an instance. It would fail after the write if it could not read it."""
    if isinstance(document, (dict, Mapping)):
        return document
    fields, misreads = _dump_document(db, rules, document, id, False)
    _drop_null_id(fields)
    _report(misreads, type(document) is rules.model)
    if type(document) is rules.model:
        _read_back(db, rules, document, fields, id)
    return fields


def _dump_document(
    db: _Cluster, rules: _FieldRules, document: object, id: object, checks: bool, on_read: _OnRead | None = None
) -> tuple[Document, list[_Misread]]:
    _give_default_id(document)
    cls, through_json = type(document), _THROUGH_JSON[db._time_format]
    fields: object = None
    misreads: list[_Misread] = []
    if _is_model(cls):
        fields, misreads = _dump_and_misreads(document, through_json, checks, on_read, rules.stores_excluded)
        for sentence in () if rules.stores_excluded else _excluded_warnings(cls):
            _warn_once("%s", sentence, key=sentence)
    if not isinstance(fields, dict):
        advice = ". add_all() stores several" if cls is list else ""
        raise _wrong("The document", document, f"a dict, or an instance of a dataclass or a pydantic model{advice}")
    for name in _fields_with_default_now(cls):  # A table would store their null.
        if fields.get(name, _ABSENT) is None:
            del fields[name]
    if id is None and "_id" in fields and _has_id_alias(cls):
        with suppress(TypeError):
            _name(fields.get("_id"))
            fields["id"] = fields["_id"]
    return fields, misreads


def _drop_null_id(fields: Document) -> bool:
    is_null = fields.get("id", _ABSENT) is None
    if is_null:
        del fields["id"]
    return is_null


def _with_id(fields: Document, id: object) -> Document:
    return fields if "id" in fields else {"id": _new_id() if id is None else _name(id), **fields}


def _is_simple(layout: _Layout) -> bool:
    return not layout.is_ambiguous and "validator" not in layout.deep_traits


def _check_id(db: _Cluster, model: Any, fields: Document, id: object, found: object) -> None:
    """Refuses an id that is the only reason why a read has given the error `found`."""
    if isinstance(found, (TypeError, ValueError)) and isinstance(_try_read(db, model, fields), model):
        which = "A generated id is a string, which" if id is None else f'The id "{_name(id)}"'
        message = f"{which} does not fit {model.__name__}. Nothing was written. Give another id."
        if id is None:
            message += " For the ids 1, 2, 3, declare a table with `id: Serial = None`, and use add() or tx.insert()."
        raise ValueError(message) from found


def _try_read(db: _Cluster, model: Any, document: Mapping[str, Any]) -> Any:
    """Returns the instance that a read would give, or its error."""
    stored = db._parse(_stringify(document, db._time_format).encode())
    try:
        return _load_document(model, stored)
    except Exception as error:  # A validator may raise anything.
        if _is_from_signal(error):
            raise
        return error


def _read_back(db: _Cluster, rules: _FieldRules, instance: object, fields: Document, id: object) -> None:
    """Refuses an unreadable instance, and warns if it reads differently. Most instances need only one read."""
    model, through_json = type(instance), _THROUGH_JSON[db._time_format]
    layout, has_new_id = _layout_of(model), id is None and "id" not in fields
    known_id = {} if id is None else {"id": _name(id)}

    def read(document: Document) -> Any:
        return _try_read(db, model, {**known_id, **document})

    with_id, is_simple = _with_id(fields, id), _is_simple(layout)
    if is_simple and layout.kind != "dataclass":
        with suppress(TypeError, ValueError):  # pydantic's own rules take times and numbers as they are, without JSON.
            _load_document(model, with_id)
            return
    found = read(with_id)
    if isinstance(found, Exception):
        # This explains an error that the client's own forms have caused.
        _checked_dump(instance, through_json, True, rules.stores_excluded)
        if "id" not in fields:
            _check_id(db, model, fields, id, found)
        # The document would make every list of the collection fail. The error stays the model's own, since programs
        # catch pydantic's ValidationError.
        if hasattr(found, "add_note"):  # since Python 3.11
            found.add_note("The collection's model could not read this instance back, so nothing was written.")
        raise found
    if is_simple:
        return
    judge = _Judge(instance, through_json, lambda: instance)
    any_id: _Facts = {("id",): None}
    if judge.facts(lambda: found) | any_id == judge.given | any_id:
        return
    if has_new_id and (layout.reads("id") or _has_id_alias(model) or "raw validator" in layout.deep_traits):
        found = read(fields)  # The cluster will generate another id, so nothing may be derived from this one.
    differences = _read_differently(judge.given, fields, found, through_json)
    has_own_forms = bool(differences) and repr(through_json(fields)) != repr(fields)
    if has_own_forms or layout.is_ambiguous or "unstored input" in layout.deep_traits:
        # The difference may come from the client's own forms.
        _checked_dump(instance, through_json, True, rules.stores_excluded)
    _warn_of_differences(model, rules, differences)


def _load_written(db: _Cluster, model: Any, stored: Document, sent: Mapping[str, Any]) -> Any:
    """A table may add fields that the model forbids. An error would make the program repeat a successful write."""
    try:
        return _load_document(model, stored)
    except (TypeError, ValueError):
        given = {"id": None, **_THROUGH_JSON[db._time_format](sent)}
        added = [path for path in _unknown_paths(_layout_of(model), stored) if _value_at(given, path) is _ABSENT]
        if not added:
            raise
    known = copy.deepcopy(stored)
    for path in added:
        del _value_at(known, path[:-1])[path[-1]]
    instance = _load_document(model, known)
    message = 'The table adds the field "%s", so reads with %s fail. Add it to the model, or remove extra="forbid".'
    _warn_once(message, added[0][-1], model.__name__, key=model.__name__)
    return instance


# ---- The options `derived` and `masked`


def _with_rules(
    db: _Cluster, rules: _FieldRules, body: Mapping[str, Any], id: object = None, stored: Document | None = None
) -> Mapping[str, Any]:
    """Returns the body of a whole document with the masked values of `stored`, and with renewed derived values."""
    if not rules.derived and not rules.masked:
        return body
    through_json, document = _THROUGH_JSON[db._time_format], _dump_model(body)
    if rules.derived and id is None and document.get("id") is None:
        document["id"] = _new_id()  # The model may require an id, or derive a value from it.
    known_id = {} if id is None else {"id": _name(id)}

    def read(document: Document) -> Any:
        return _load_document(rules.model, through_json({**known_id, **document}))

    # No mask can have come from a document that the model cannot read.
    if rules.masked and stored and not isinstance(old := _try_read(db, rules.model, stored), Exception):
        before = _InstanceState(old, _dump_model(old))
        document = _HiddenValues(rules, stored, before, document, document, read, through_json).restore_masked(document)
    return _with_derived(rules, document, read, through_json)


@_only_warning()
def _warn_of_outdated(db: _Cluster, rules: _FieldRules, stored: Document) -> None:
    """Checks the result of a patch. The node has applied it, and cannot run validators."""
    if not rules.derived:
        return
    old, new = _THROUGH_JSON[db._time_format]([stored, _with_rules(db, rules, stored)])
    for path in _changed_paths(_layout_of(rules.model), old, new):
        name, field = rules.model.__name__, ".".join(_rule_path(rules.model, path))
        message = 'A patch has left the derived "%s" of %s outdated. Use update(), or set it in the patch.'
        _warn_once(message, field, name, key=(name, field))


# ---- update()


def _updated(db: _Cluster, rules: _FieldRules, stored: Document, before: _InstanceState, new: object) -> Document:
    """Returns a document that reads as `new`, and keeps as much of the stored one as it can."""
    model, through_json = rules.model, _THROUGH_JSON[db._time_format]
    after: Any = new
    misreads: list[_Misread] = []
    if not isinstance(new, Mapping):
        after, misreads = _dump_document(db, rules, new, stored["id"], True)
        _drop_null_id(after)
        for name in _fields_with_default_now(type(new)):  # As in SQL, an update gives no default.
            after.setdefault(name, None)

    def read(document: Document) -> Any:
        return _load_document(model, through_json({"id": stored["id"], **document}))

    try:
        result = _edited(rules, through_json, read, stored, before, _dump_model(after), new)
    except (TypeError, ValueError):
        _report(misreads, type(new) is model)
        raise
    if misreads:  # They may concern only values that the function has not changed, and that keep their stored form.
        judge = _Judge(new, through_json, lambda: new)
        if wrong := judge.wrong_paths(lambda: read(result)):
            ends = {path[start:] for path in wrong for start in range(len(path))}
            _report([each for each in misreads if each.path in ends or wrong == [()]], type(new) is model)
    return result


def _edited(
    rules: _FieldRules, through_json: _ThroughJson, read: Callable[[Document], Any], stored: Document,
    before: _InstanceState, after: Document, new: object,
) -> Document:
    def restored(document: Document) -> Document:
        document = hidden.restore(document)
        hidden.warn_of_kept(document)
        document = _with_derived(rules, document, read, through_json)
        if rules.derived and has_computed:
            document = _with_computed(layout, document, [stored], _dump_with_computed(read(document)))
        return document

    def renewed(document: Document) -> Document:
        found = read(document)  # An invalid result must fail before it is stored.
        if type(found) is not type(new):
            return document
        derived = _derived_values(rules, judge.given, after, stored, document, found, read, through_json)
        document = _with_values(document, derived)
        if derived and has_computed:
            document = _with_computed(layout, document, [stored], _dump_with_computed(found))
        return document

    layout, hidden = _layout_of(rules.model), _HiddenValues(rules, stored, before, new, after, read, through_json)
    merged: Document = _merge_edits(layout, stored, before.dump, after)
    computed = {field.stored for field in layout.deep_fields if not field.inputs}
    has_computed = bool(computed) and not computed.isdisjoint(_names_within(stored))
    if has_computed:
        full = _dump_with_computed(new if _is_model(type(new)) else read(after))
        merged = _with_computed(layout, merged, [stored], full)
    judge = _Judge(new, through_json, lambda: read(kept))
    if judge.given and judge.facts(lambda: read(merged)) == judge.given:
        return restored(merged)
    # The model may need a stored field that it does not write.
    kept: Document = after if judge.facts(lambda: read(after)) else {**merged, **after}
    if not judge.wrong_paths(lambda: read(merged)):
        return renewed(restored(merged))
    # A validator converts old documents, and takes something that was kept for a sign of one.
    for path, value in _differences(after, merged):
        if not judge.wrong_paths(lambda: read(_with_value(kept, path, value))):
            kept = _with_value(kept, path, value)
    return renewed(restored(kept))


def _merge_edits(layout: _Layout, stored: Any, before: Any, after: Any) -> Any:
    """Applies the difference between two dumps of a model to the stored value. Fields that the model lacks stay."""
    if not all(isinstance(each, dict) for each in (stored, before, after)):
        return stored if repr(before) == repr(after) else after  # With ==, True would equal 1.
    merged = {name: value for name, value in stored.items() if name in after or name not in before}

    def edited(name: str, old: Any) -> Any:
        is_new = old is _ABSENT or name not in before
        return after[name] if is_new else _merge_edits(layout.child(name), old, before[name], after[name])

    merged.update({name: edited(name, stored.get(name, _ABSENT)) for name in after})
    # Another program may have stored a field under another name. Reads or filters would find the old value there.
    fields = layout.choice_for(after).fields if layout.has_unstored_names else []
    for field in (field for field in fields if field.stored in after):
        present = [path for path in field.inputs if _value_at(merged, path) is not _ABSENT]
        for path in present:
            if path in (present[0], (field.name,)) and path[0] not in ("id", *(each.stored for each in fields)):
                merged = _with_value(merged, path, edited(field.stored, _value_at(merged, path)))
    return merged


def _differences(base: Any, other: Any, path: _Path = ()) -> Iterator[tuple[_Path, Any]]:
    if isinstance(base, dict) and isinstance(other, dict):
        for name, value in other.items():
            yield from _differences(base.get(name, _ABSENT), value, (*path, name))
    elif repr(base) != repr(other):
        yield path, other


def _names_within(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
    for inner in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _names_within(inner)


def _dump_with_computed(instance: object) -> Any:
    return _dump_model(instance, lambda value: _with_own_forms(*_pydantic_dumps(value, round_trip=False)))


def _with_computed(layout: _Layout, merged: Any, stored: list[Any], full: Any) -> Any:
    """Renews the computed fields that are stored. Within an array, `stored` has all old elements, since nothing tells
    which of them has become this one."""
    if isinstance(merged, list) and isinstance(full, list) and len(merged) == len(full):
        elements = [element for each in stored if isinstance(each, list) for element in each]
        return [_with_computed(layout.child("*"), each, elements, fresh) for each, fresh in zip(merged, full)]
    if not (isinstance(merged, dict) and isinstance(full, dict)):
        return merged
    stored = [each for each in stored if isinstance(each, dict)]
    merged = {
        name: _with_computed(layout.child(name), value, [each.get(name) for each in stored], full.get(name))
        if isinstance(value, (dict, list)) else value for name, value in merged.items()
    }
    for field in layout.choice_for(merged).fields:
        if not field.inputs and field.stored in full and any(field.stored in each for each in stored):
            merged[field.stored] = full[field.stored]
    return merged


# ---- Merge patches


def _stored_fields(layout: _Layout, instance: Any, form: Document) -> Iterator[tuple[_Field, Any, bool]]:
    """Yields each field of the instance that its dump has, its value, and whether a merge would lose that value: None
    removes a field, which is then read as its default."""
    values, cls = _fields_of(instance), type(instance)
    if layout.sql_table:
        values = vars(instance) | values  # The dump may have the excluded columns too.
    if dataclasses.is_dataclass(cls):
        defaults = {field.name: field.default for field in dataclasses.fields(cls)}
    else:
        described = cls.model_fields if hasattr(cls, "model_validate") else cls.__fields__
        defaults = {
            name: _ABSENT if field.default_factory or getattr(field, "required", False) else field.default
            for name, field in described.items()
        }
    for field in layout.choice_for(form).fields:
        if field.name in values and field.stored in form:
            is_lost = form[field.stored] is None and defaults.get(field.name) is not None
            yield field, values[field.name], is_lost


def _dump_in_patch(db: _Cluster, model: Any, changes: Any, is_table: bool) -> Any:
    """Returns the patch with dicts in place of its instances. If the collection has a model, the patch leaves nothing
    behind that would make such an instance read back differently."""
    def convert(layout: _Layout, value: Any) -> Any:
        if type(value) in _SCALARS:
            return value
        if isinstance(value, Mapping):
            return {name: convert(layout.child(name), inner) for name, inner in value.items()}
        if not _is_model(type(value)):
            return value
        form = _checked_dump(value, _THROUGH_JSON[db._time_format], bool(layout.own_fields))
        return _as_replacement(layout, value, form, is_table) if layout.own_fields else form

    if not isinstance(changes, Mapping):
        return changes
    return convert(_layout_of(model) if model else _NO_LAYOUT, changes)


def _as_replacement(layout: _Layout, value: Any, form: Any, is_table: bool) -> Any:
    if not isinstance(form, dict):
        return form
    own = layout.choice_for(form).fields
    if not (own and _is_model(type(value))):  # The old keys of a dict must not stay.
        return form if _has_change(form) else _Change({"op": "add", "value": form})
    # The stored object may be another member of a union, or have a field under a name that is read first.
    stale = {field.stored for field in layout.own_fields}
    if not is_table or layout.choice_for(form).extra == "allow":  # A table refuses to remove an unknown field.
        stale.update(name for field in own if field.is_renamed for name in field.other_names)
    patch = {**dict.fromkeys(sorted(stale - {field.stored for field in own}), _REMOVAL if is_table else None), **form}
    for field, inner, is_lost in _stored_fields(layout, value, form):
        replacement = _as_replacement(field.layout, inner, form[field.stored], is_table)
        patch[field.stored] = _Change({"op": "add", "value": None}) if is_lost else replacement
    return patch
