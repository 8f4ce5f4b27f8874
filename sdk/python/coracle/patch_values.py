"""Compares the values of a patch with the types of the collection's model.

A patch from model_dump() has values that JSON cannot hold, or a Decimal as text. They get the form in which an instance
stores them. A patch whose values fit their types keeps any document of a plain model readable, so it needs no
read. model_writes.py checks the result of every other patch."""

from __future__ import annotations

import dataclasses
import functools
import json
import re
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from typing import Any, get_args, get_origin

from .cluster import _Cluster
from .conversions import _is_stored_alike
from .decimals import _ARRAY_END, _PatchDecimal
from .defaults import _stored_result
from .errors import Document
from .expressions import _gives_integer
from .layouts import _layout_of
from .loading import _ARRAYS
from .models import _SCALARS, _attempt, _dump_model, _is_model, _with_own_forms
from .names import _steps
from .patch_bases import _default_at, _fields_with_parts
from .patches import _PLAIN_TYPES, set_to
from .paths import _ABSENT, _Path, _leaves, _value_at
from .places import _TypedPlace, _place_at, _places_of_fields, _type_reader
from .values import _THROUGH_JSON, _Change, _kind_of, _stringify

_ConvertValue = Callable[[_TypedPlace, Any], Any]

_is_number_text = re.compile(r"[-+.\deE]+").fullmatch


def _map_patch(model: Any, changes: object, written: _ConvertValue, compared: _ConvertValue | None = None) -> Any:
    """Returns a copy of the patch in which `written` has replaced each value that is written as a whole, and `compared`
    each that is only compared with a stored one."""
    def in_operation(place: _TypedPlace, operation: Mapping[str, Any]) -> Document:
        op = operation.get("op")
        convert = written if op in ("add", "replace", "include") else compared if op in ("exclude", "test") else None
        if "value" not in operation or not convert:
            return _with_start(place, operation) if op == "increment" else dict(operation)
        target = place.child(_ARRAY_END) if op in ("include", "exclude") else place
        return {**operation, "value": convert(target, operation["value"])}

    def in_merge(place: _TypedPlace, value: Any) -> Any:
        if _kind_of(value) == "change":
            return _Change(in_operation(place, value.operation))
        if isinstance(value, Mapping):
            return {name: in_merge(place.child(name), inner) for name, inner in value.items()}
        return written(place, value)

    root = _TypedPlace(model, model)
    if isinstance(changes, (list, tuple)):
        return [
            in_operation(functools.reduce(_TypedPlace.child, _steps(str(each.get("path"))), root), each)
            if isinstance(each, Mapping) else each for each in changes
        ]
    return in_merge(root, changes) if isinstance(changes, Mapping) else changes


def _with_start(place: _TypedPlace, increment: Mapping[str, Any]) -> Document:
    """A missing number is read as its default, so an increment starts there."""
    default = _default_at(place)
    is_number = type(default) in (int, float, Decimal) and Decimal(default).is_finite()
    return {**increment, "from": default} if is_number and default and not increment.get("from") else dict(increment)


# ---- Stored forms


def _with_stored_forms(model: Any, changes: object, decimal_form: Callable[[_PatchDecimal, Any], object]) -> Any:
    """Converts only the values that JSON or a table would refuse. `decimal_form` also gets the value as it is given."""
    def convert(place: _TypedPlace, value: Any, is_compared: bool = False) -> Any:
        if is_compared and isinstance(value, str):  # A table that takes both forms may hold this very text.
            return value
        if isinstance(value, (str, Decimal)) and _is_stored_decimal(place, value):
            text = str.__str__(value) if isinstance(value, str) else str(value)
            is_in_dataclass = dataclasses.is_dataclass(model) and dataclasses.is_dataclass(place.owner)
            return decimal_form(_PatchDecimal(place.steps, text, is_compared or not is_in_dataclass), value)
        if type(value) in _SCALARS or _is_model(type(value)):
            return value
        if isinstance(value, Mapping):
            return {name: convert(place.child(name), inner, is_compared) for name, inner in value.items()}
        if isinstance(value, (list, tuple, set, frozenset)):
            return [convert(place.child(position), inner, is_compared) for position, inner in enumerate(value)]
        try:
            _stringify(value)
        except TypeError:
            return _pydantic_form(place, value)
        return value

    return _map_patch(model, changes, convert, functools.partial(convert, is_compared=True))


def _decimals_in(model: Any, changes: object) -> list[_PatchDecimal]:
    decimals: list[_PatchDecimal] = []
    if not _layout_of(model).dumps_directly:  # Such a model has no Decimals.
        _with_stored_forms(model, changes, lambda decimal, _: decimals.append(decimal))
    return decimals


def _decimal_texts_in(model: Any, document: Document) -> list[_PatchDecimal]:
    """Returns the Decimals that a whole document has as text."""
    def is_decimal(path: _Path, text: str) -> bool:
        return bool(_is_number_text(text)) and _is_stored_decimal(_place_at(model, path), text)

    texts = [] if _layout_of(model).dumps_directly else [x for x in _leaves(document) if isinstance(x[1], str)]
    return [_PatchDecimal(tuple(map(str, path)), text, True) for path, text in texts if is_decimal(path, text)]


def _is_stored_decimal(place: _TypedPlace, value: str | Decimal) -> bool:
    """Tells whether the value is a number for a Decimal. A text is none if an instance would store text here."""
    if Decimal not in getattr(place.only_type(), "__mro__", ()):
        return False
    try:
        number = Decimal(value)
    except InvalidOperation:
        return False
    stays_text = isinstance(value, str) and place.field and isinstance(_stored_result(place.field, lambda: number), str)
    return number.is_finite() and not stays_text


def _pydantic_form(place: _TypedPlace, value: object) -> object:
    """Returns the value itself if the model cannot write it either."""
    if dataclasses.is_dataclass(place.owner):
        return value
    if place.field and (form := _stored_result(place.field, lambda: value)) is not _ABSENT:
        return form
    with suppress(TypeError, ValueError):
        if not hasattr(place.owner, "model_validate"):
            return _with_own_forms(json.loads(json.dumps(value, default=place.owner.__json_encoder__)), value)
        adapter = sys.modules["pydantic"].TypeAdapter(Any, config=place.owner.model_config)
        return _with_own_forms(adapter.dump_python(value, mode="json"), value)
    return value


def _with_nulls(model: Any, changes: Any) -> Any:
    """None in a patch removes a field, which is then read as its default. So None is stored where the field has another
    default, and refused where the field cannot take it."""
    def convert(places: list[_TypedPlace], value: Any) -> Any:
        """Within a union, there is a place for each member."""
        if isinstance(value, Mapping):
            members = [place._replace(hint=each) for place in places for each in place.types()]
            return {name: convert([each.child(name) for each in members], inner) for name, inner in value.items()}
        fields = [place for place in places if place.field and place.field.default is not None]
        if value is not None or not fields or fields[0].steps == ("id",):
            return value
        if any(map(_takes_none, fields)):
            return set_to(None)
        if any(place.field and place.field.default is None for place in places):
            return None
        raise ValueError(
            f'The patch has None for "{".".join(fields[0].steps)}", which {model.__name__} does not allow, so nothing '
            "was written. To keep the stored value, leave the field out, as model_dump(exclude_unset=True) does. To "
            "reset it, give the default's value."
        )

    return convert([_TypedPlace(model, model)], changes)


def _takes_none(place: _TypedPlace) -> bool:
    """A type such as Literal["a", None] takes it without being Optional."""
    return place.allows_none() or _attempt(lambda: _type_reader(place.owner, place.hint)(None)) is None


# ---- Patches that need no read


def _is_simple_patch(model: Any, changes: object) -> bool:
    """Tells whether the patch only sets or increments top-level fields with strings, numbers and booleans of their
    declared types. It then needs no conversion, and fits any document of a plain model."""
    if type(changes) is not dict:
        return False
    fields = _scalar_fields(model) if model else {}
    for name, value in changes.items():
        declared, starts_at_zero = fields.get(name, (None, False))
        if type(value) is _Change and value.operation["op"] == "increment":
            are_whole = type(value.operation["value"]) is int and type(value.operation["from"]) is int
            fits = not model or (starts_at_zero and (declared is float or (declared is int and are_whole)))
        else:
            fits = type(value) is declared if model else type(value) in _PLAIN_TYPES
        if not fits or type(name) is not str:
            return False
    return True


@functools.lru_cache(maxsize=1024)
def _scalar_fields(model: Any) -> dict[object, tuple[type, bool]]:
    """Returns the type of each such field, and whether an increment may ignore its default."""
    if _layout_of(model).has_unstored_names or not _layout_of(model).is_plain:
        return {}
    return {
        name: (place.only_type(), not place.field.factory and place.field.default in (_ABSENT, None, 0))
        for name, place in _places_of_fields(model).items() if place.field and place.only_type() in _PLAIN_TYPES
    }


def _fits_any_document(db: _Cluster, model: Any, changes: Any) -> bool:
    """Tells whether a plain model reads each of its documents as the patch means it. It says no if in doubt."""
    def fits(place: _TypedPlace, value: Any, is_present: bool) -> bool:
        if place.field and _depends_on_read(place, value):
            return False
        if _kind_of(value) == "change":
            return _operation_fits(db, model, place, value.operation)
        if value is None:
            return _may_be_missing(place)
        if not isinstance(value, Mapping):
            return _value_fits(db, place, value)
        if not (_takes_parts(place, is_present) or (_is_model(place.only_type()) and _value_fits(db, place, value))):
            return False
        is_dict = get_origin(place.only_type()) in (dict, Mapping)
        children = [(place.child(name), inner) for name, inner in value.items()]
        return all(fits(child, inner, not is_dict and _is_always_present(child)) for child, inner in children)

    def as_merge(operation: Any) -> Any:
        value: Any = _Change(dict(operation))
        for step in reversed(_steps(operation["path"])):
            value = {step: value}
        return value

    root = _TypedPlace(model, model)
    if isinstance(changes, Mapping):
        return fits(root, changes, True)
    return _attempt(lambda: all(each["path"] and fits(root, as_merge(each), True) for each in changes)) is True


def _value_fits(db: _Cluster, place: _TypedPlace, value: object) -> bool:
    if place.hint is Any or (place.hint is type(value) and type(value) in _SCALARS):
        return True

    def keeps_types() -> bool:
        through_json = _THROUGH_JSON[db._time_format]
        given = through_json(value)
        read = _type_reader(place.owner, place.hint)(given)
        if repr(read) == repr(given):  # With ==, True would equal 1.
            return True
        dump = _dump_model(read)
        if isinstance(read, (set, frozenset)):
            return sorted(map(repr, through_json(dump))) == sorted(map(repr, given))
        pairs = [(path, leaf, _value_at(dump, path)) for path, leaf in _leaves(given)]
        return all(
            # An empty object may get defaults. A Decimal in a patch has got its form already.
            form is _ABSENT or isinstance(leaf, (dict, list)) or _is_stored_alike(leaf, form, through_json)
            or (isinstance(form, Decimal) and functools.reduce(_TypedPlace.child, path, place).only_type() is Decimal)
            for path, leaf, form in pairs
        )

    return _attempt(keeps_types) is True


def _depends_on_read(place: _TypedPlace, value: Any) -> bool:
    """Tells whether the patch of a field may need its default, or the value that is stored under an alias."""
    assert place.field
    layout, name = _layout_of(place.owner), place.field.stored
    has_parts = name in _fields_with_parts(place.owner)
    if not (has_parts or layout.has_unstored_names):
        return False

    op = value.operation.get("op") if _kind_of(value) == "change" else "remove" if value is None else None
    is_replaced = op in ("add", "replace") or not (op or isinstance(value, Mapping))
    inputs = next(field.inputs for field in layout.named(name))
    aliases = [path for path in inputs if path not in ((name,), (place.field.name,))]
    if aliases and not (is_replaced and inputs[0] == (name,)):
        return True
    return has_parts and not is_replaced and op != "remove"


def _operation_fits(db: _Cluster, model: Any, place: _TypedPlace, operation: Document) -> bool:
    op, hint = operation.get("op"), place.only_type()
    if op in ("add", "replace"):
        return _value_fits(db, place, operation.get("value"))
    if op == "remove":
        return _may_be_missing(place)
    if op == "increment":
        are_whole = all(type(operation.get(name, 0)) is int for name in ("value", "from"))
        return place.hint is Any or hint in (float, Decimal) or (hint is int and are_whole)
    if op == "compute":
        is_whole = _gives_integer(operation.get("value"), lambda path: _place_at(model, path).only_type() is int)
        return place.hint is Any or hint in (float, Decimal) or (hint is int and is_whole)
    if op in ("include", "exclude"):
        is_array = place.hint is Any or _ARRAYS.get(get_origin(hint) or hint) in (list, set, frozenset)
        element = place.child(_ARRAY_END)
        if op == "exclude":  # A stored object may have more or fewer fields than its instance.
            return is_array and not any(map(_is_model, element.types()))
        return is_array and _value_fits(db, element, operation.get("value"))
    return op == "test"


def _may_be_missing(place: _TypedPlace) -> bool:
    """Any other factory would give each read another value."""
    return not place.field or place.field.default is not _ABSENT or place.field.factory in (list, dict, set)


def _has_constant_defaults(model: Any) -> bool:
    return all(_may_be_missing(each) for each in _places_of_fields(model).values() if each.field and each.field.factory)


def _is_always_present(place: _TypedPlace) -> bool:
    is_required = not place.field or (place.field.default is _ABSENT and not place.field.factory)
    return is_required and not place.allows_none()


def _takes_parts(place: _TypedPlace, is_present: bool) -> bool:
    """Tells whether a dict in a patch may name only some parts of the value. If the value is missing, that dict becomes
    the whole value."""
    hint = place.only_type()
    origin, inner = get_origin(hint) or hint, get_args(hint)
    if _is_model(hint):
        fields = _places_of_fields(hint)
        is_root_model = "__root__" in fields or getattr(hint, "__pydantic_root_model__", False)
        return not is_root_model and (is_present or all(map(_may_be_missing, fields.values())))
    if origin in (dict, Mapping):
        return not inner or inner[0] is str
    return place.hint is Any or (origin is list and is_present)
