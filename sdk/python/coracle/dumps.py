"""Turns the documents and patches of a program into plain values, before any stored document is known."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from .arguments import _name, _wrong
from .cluster import _Cluster
from .errors import Document
from .layouts import _NO_LAYOUT, _Field, _Layout, _layout_of
from .loading import _has_id_alias
from .models import _SCALARS, _is_model
from .patches import _REMOVAL, _has_change
from .paths import _ABSENT
from .places import _declared_field
from .round_trips import _checked_dump, _dump_and_misreads, _fields_of, _Misread
from .shapes import _shape_of_model
from .sqlmodels import _refuse_relationships
from .timestamps import _fields_with_default_now
from .values import _THROUGH_JSON, _Change


def _direct_dump(instance: Any) -> Document | None:
    """Returns None unless its class dumps directly, and all values have their declared types. A program may assign
    others. pydantic can tell that since 2.7."""
    if not _layout_of(type(instance)).dumps_directly:
        return None
    try:
        fields: Document = instance.model_dump(by_alias=True, round_trip=True, warnings="error")
    except (TypeError, ValueError):
        return None
    return fields


def _exact_dump(model: Any, instance: object) -> Document | None:
    """Like _dump_document(), for an instance that is sure to read back as it is. Returns None for any other."""
    shape = _shape_of_model(model)
    if not shape or (fields := shape.dump(instance)) is None:
        return None
    for name in _fields_with_default_now(model):
        if fields[name] is None:
            return None
    if fields.get("id", _ABSENT) is None:
        del fields["id"]
    return fields


def _dump_document(db: _Cluster, document: object, id: object, checks: bool) -> tuple[Document, list[_Misread]]:
    """Returns a copy of the document's fields. `id` is None for a new document. With `checks`, it also finds the values
    that the client's own forms would change."""
    cls = type(document)
    misreads: list[_Misread] = []
    fields: object = None if checks else _direct_dump(document)
    if fields is None and (isinstance(document, (dict, Mapping)) or _is_model(cls)):
        fields, misreads = _dump_and_misreads(document, _THROUGH_JSON[db._time_format], checks, is_document=True)
    if not isinstance(fields, dict):
        advice = ". add_all() stores several" if cls is list else ""
        raise _wrong("The document", document, f"a dict, or an instance of a dataclass or a pydantic model{advice}")
    if _layout_of(cls).sql_table:
        _refuse_relationships(document)

    for name in _fields_with_default_now(cls):  # A table would store their null.
        if fields.get(name, _ABSENT) is None:
            del fields[name]
    if id is None and "_id" in fields and _has_id_alias(cls):
        with suppress(TypeError):
            _name(fields["_id"])
            fields["id"] = fields["_id"]
    if fields.get("id", _ABSENT) is None:
        del fields["id"]
    return fields, misreads


def _stored_fields(layout: _Layout, instance: Any, form: Document) -> Iterator[tuple[_Field, Any]]:
    """Yields each field of the instance that its dump has, with its value."""
    values = _fields_of(instance)
    if layout.sql_table:
        values = vars(instance) | values  # The dump may have the excluded columns too.
    for field in layout.choice_for(form).fields:
        if field.name in values and field.stored in form:
            yield field, values[field.name]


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

    for field, inner in _stored_fields(layout, value, form):
        # None removes a field, which is then read as its default.
        default = _declared_field(type(value), field.name, field.stored).default
        if form[field.stored] is None and default is not None:
            patch[field.stored] = _Change({"op": "add", "value": None})
        else:
            patch[field.stored] = _as_replacement(field.layout, inner, form[field.stored], is_table)
    return patch
