"""Compares the values of a patch with the types of the collection's model.

A patch from model_dump() has values that JSON cannot hold, or a Decimal as text. They get the form in which an instance
stores them. A value that does not fit its type would make every list of the collection fail, so it is not sent."""

from __future__ import annotations

import dataclasses
import functools
import json
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from typing import Any, NamedTuple, get_args, get_origin

from .clock import _new_id
from .cluster import _Cluster
from .decimals import _ARRAY_END, _PatchDecimal
from .defaults import _DeclaredField, _stored_result
from .documents import _try_read
from .errors import CoracleError, Document, _is_from_signal, _warn_once
from .layouts import _ABSENT, _known_hints, _layout_of
from .loading import _ARRAYS, _UNIONS, _load_value, _resolve
from .matches import _fetch_reads
from .models import _SCALARS, _is_model, _key_text, _with_own_forms
from .names import _steps
from .patches import _field_name
from .queries import _document_path
from .values import _THROUGH_JSON, _Change, _kind_of, _stringify
from .warning_checks import _only_warning


class _TypedPlace(NamedTuple):
    """A field of `owner`, or a value within one. Its hint is Any where the model leaves the type open."""

    owner: Any
    hint: Any
    field: _DeclaredField | None = None  # It is None within a field.
    steps: tuple[str, ...] = ()  # from the top of the document

    def only_type(self) -> Any:
        """Returns the type without its annotations and without None, or Any if there are several."""
        try:
            hint = _resolve(self.hint)
            if get_origin(hint) not in _UNIONS:
                return hint
            members = [each for each in get_args(hint) if each is not type(None)]  # noqa: E721
            return _resolve(members[0]) if len(members) == 1 else Any
        except NameError:  # `type Day = date` is evaluated only now, and may name what only a type checker imports.
            return Any

    def child(self, step: object) -> _TypedPlace:
        return self._child_type(step)._replace(steps=(*self.steps, _field_name(_key_text(step))))

    def _child_type(self, step: object) -> _TypedPlace:
        hint = self.only_type()
        if _is_model(hint):
            return _places_of_fields(hint).get(step) or _TypedPlace(hint, Any)
        origin, inner = get_origin(hint), get_args(hint)
        if inner and origin in (dict, Mapping):
            return _TypedPlace(self.owner, inner[1])
        has_one_type = inner and origin in _ARRAYS and (origin is not tuple or ... in inner)
        return _TypedPlace(self.owner, inner[0] if has_one_type else Any)


@functools.lru_cache(maxsize=1024)
def _places_of_fields(model: Any) -> dict[object, _TypedPlace]:
    """Returns the fields by their stored names."""
    fields = _layout_of(model).own_fields
    if hasattr(model, "model_validate"):
        hints = {name: field.rebuild_annotation() for name, field in model.model_fields.items()}
    elif hasattr(model, "parse_obj"):
        hints = {name: field.outer_type_ for name, field in model.__fields__.items()}
    else:
        hints = _known_hints(model)
    declared = [_DeclaredField(model, each.name, each.stored, _ABSENT, None, False) for each in fields]
    return {each.stored: _TypedPlace(model, hints[each.name], each) for each in declared if each.name in hints}


_ConvertValue = Callable[[_TypedPlace, Any], Any]


def _map_patch(model: Any, changes: object, written: _ConvertValue, compared: _ConvertValue | None = None) -> Any:
    """Returns a copy of the patch in which `written` has replaced each value that is written as a whole, and `compared`
    each that is only compared with a stored one."""
    def in_operation(place: _TypedPlace, operation: Mapping[str, Any]) -> Document:
        op = operation.get("op")
        convert = written if op in ("add", "replace", "include") else compared if op in ("exclude", "test") else None
        if "value" not in operation or not convert:
            return dict(operation)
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


# ---- Stored forms


def _with_stored_forms(model: Any, changes: object, decimal_form: Callable[[_PatchDecimal, Any], object]) -> Any:
    """Converts only the values that JSON or a table would refuse. `decimal_form` also gets the value as it is given."""
    def convert(place: _TypedPlace, value: Any, is_compared: bool = False) -> Any:
        if is_compared and isinstance(value, str):  # A table that takes both forms may hold this very text.
            return value
        if isinstance(value, (str, Decimal)) and _is_stored_decimal(place, value):
            text = str.__str__(value) if isinstance(value, str) else str(value)
            is_in_dataclass = dataclasses.is_dataclass(model) and dataclasses.is_dataclass(place.owner)
            needs_number = is_in_dataclass and not is_compared
            may_be_text = isinstance(value, str) or not needs_number
            return decimal_form(_PatchDecimal(place.steps, text, needs_number, may_be_text), value)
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
    _with_stored_forms(model, changes, lambda decimal, _: decimals.append(decimal))
    return decimals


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


# ---- Values that do not fit


@functools.lru_cache(maxsize=1024)
def _type_reader(owner: Any, hint: Any) -> Callable[[Any], object]:
    """Returns a function that reads a value of the type, without the owner's validators."""
    if dataclasses.is_dataclass(owner):
        return functools.partial(_load_value, hint)
    if hasattr(owner, "model_validate"):
        # In a list, even a model takes its owner's configuration.
        adapter = sys.modules["pydantic"].TypeAdapter(list[hint], config=owner.model_config)
        return lambda value: adapter.validate_python([value], strict=False)
    field_class = type(next(iter(owner.__fields__.values())))
    field = field_class(name="value", type_=hint, class_validators=None, model_config=owner.__config__)

    def read(value: object) -> None:
        if field.validate(value, {}, loc="value")[1]:
            raise ValueError("The value does not fit.")

    return read


def _unfit_field(db: _Cluster, model: Any, changes: object) -> str | None:
    """Describes the first field whose value does not fit its type. A validator of the model may still convert it."""
    unfit: list[_TypedPlace] = []

    def check(place: _TypedPlace, value: Any) -> None:
        if value is None or place.hint is Any or place.hint is type(value) or _is_model(type(value)):
            return
        with _only_warning():  # pydantic may be unable to use the type alone, or sending may fail.
            read, stored = _type_reader(place.owner, place.hint), _THROUGH_JSON[db._time_format](value)
            try:
                read(stored)
            except Exception as error:  # A type's validator may raise anything.
                if _is_from_signal(error):
                    raise
                unfit.append(place)

    if model is not None:
        _map_patch(model, _with_stored_forms(model, changes, lambda decimal, _: Decimal(decimal.text)), check)
    if not unfit:
        return None
    owner, _, field, _ = unfit[0]
    return f"{owner.__name__}.{field.name}" if field else f"an element in {owner.__name__}"


def _warn_of_unfit(db: _Cluster, model: Any, changes: object) -> None:
    """This is for the calls that return no instance. A program may use them to migrate to another model."""
    if field := _unfit_field(db, model, changes):
        message = "A patch's value does not fit the type of %s, so reads with this model may fail. Validate it first."
        _warn_once(message, field, key=field)


async def _refuse_unreadable(db: _Cluster, model: Any, collection: str, operation: Document) -> None:
    """Raises the model's error if the node would store the result of this patch, and the model could not read it."""
    path = operation["path"]
    overlay = [{"path": path, "writes": [{"method": "patch", "body": operation["body"]}]}]
    try:
        [result] = (await _fetch_reads(db, [{"path": path, "overlay": overlay}]))["results"]
    except (CoracleError, ValueError):  # The patch fails, or a proxy hides the route.
        return
    error = _try_read(db, model, result["document"])
    if isinstance(error, Exception) and await _node_accepts(db, collection, operation):
        if hasattr(error, "add_note"):  # since Python 3.11
            error.add_note("The collection's model could not read the patched document, so nothing was written.")
        raise error


async def _node_accepts(db: _Cluster, collection: str, operation: Document) -> bool:
    """Programs catch the node's own errors, such as schema_violated, so those come first. A write has no dry run. This
    transaction serves as one, since its second operation always fails."""
    failing = {"method": "delete", "path": _document_path(collection, _new_id()), "if_match": "*"}
    try:
        await db._request("POST", "/v1/transactions", {"operations": [operation, failing]})
    except CoracleError as error:
        return error.problem.get("operation") == 1
    return False
