"""The classes of SQLModel that have table=True. Only their model_validate() validates: their constructor and
model_validate_json() take each value as it is. Their relationships are not fields, so no dump has them."""

from __future__ import annotations

import copy
import functools
import sys
from contextlib import suppress
from typing import Any

from .errors import Document, _warn_once
from .warning_checks import _only_warning

_JOINED_RELATIONSHIPS = "coracle_joined"  # Under this key, an instance's state has the names that a join has filled.


def _is_sql_table(cls: Any) -> bool:
    return hasattr(cls, "__sqlmodel_relationships__") and bool(getattr(cls, "model_config", {}).get("table"))


def _load_sql_table(model: Any, document: object, is_partial: bool) -> Any:
    """A table's instance may hold values that do not fit, such as a generated id in a field for an int. Programs store
    and read such instances, so those values only cause a warning."""
    if not isinstance(document, dict):
        raise TypeError(f"The value is of the type {type(document).__name__}, but {model.__name__} needs an object.")
    with suppress(TypeError, ValueError, AttributeError):
        return model.model_validate(_as_table_input(model, copy.deepcopy(document)), strict=False)
    relationships = model.__sqlmodel_relationships__
    instance = model(**{name: value for name, value in document.items() if name not in relationships})
    unfit = [] if is_partial else [name for name in model.model_fields if name not in vars(instance)]
    for name in [name for name in model.model_fields if name in instance.model_fields_set]:
        try:
            model.__pydantic_validator__.validate_assignment(instance, name, getattr(instance, name), strict=False)
        except (TypeError, ValueError, AttributeError):  # A validator may meet a field that is not converted yet.
            unfit.append(name)
    if unfit:
        message = 'The field "%s" of a document does not fit %s, and is read as it is. Correct the value or its type.'
        _warn_once(message, unfit[0], model.__name__, key=(model.__name__, unfit[0]))
    return instance


def _as_table_input(model: Any, document: Document) -> Document:
    """SQLModel takes each relationship from an attribute of its input, and would find a method such as dict.items."""
    names = [name for name in model.__sqlmodel_relationships__ if hasattr(dict, name)]
    return _DictWithoutMethods(document, names) if names else document


class _DictWithoutMethods(dict[str, Any]):
    def __init__(self, document: Document, hidden_names: list[str]) -> None:
        super().__init__(document)
        self._hidden_names = hidden_names

    def __getattribute__(self, name: str) -> Any:
        if name in super().__getattribute__("_hidden_names"):
            raise AttributeError(name)
        return super().__getattribute__(name)


@_only_warning()
def _warn_of_relationships(instance: Any) -> None:
    model = type(instance)
    # The attribute would ask the SQL database for a relationship that is not loaded.
    for name in (name for name in model.__sqlmodel_relationships__ if name in vars(instance)):
        state, value = instance._sa_instance_state, vars(instance)[name]
        if name in state.info.get(_JOINED_RELATIONSHIPS, ()):
            is_lost = state.attrs[name].history.has_changes()
        else:
            is_lost = bool(value)
        relationship = model.__mapper__.relationships[name]
        if value is None and relationship.direction.name == "MANYTOONE":
            keys = [_field_of_column(model, column) for column in relationship.local_columns]
            if name in state.committed_state and vars(instance).get(keys[0]) is not None:  # None was assigned.
                message = 'None in the relationship "%s" of %s leaves its foreign key as it is. Set "%s" to None.'
                _warn_once(message, name, model.__name__, keys[0], key=(model.__name__, name))
        elif is_lost:
            message = 'The relationship "%s" of %s is not stored. Store its objects yourself, and set the foreign keys.'
            _warn_once(message, name, model.__name__, key=(model.__name__, name))


def _field_of_column(model: Any, column: object) -> str:
    """Returns the name in Python, which may differ from that in SQL."""
    return str(model.__mapper__.get_property_by_column(column).key)


def _stored_name(model: Any, field: str) -> str:
    return str(model.model_fields[field].serialization_alias or field)


def _stored_column(model: Any, column: Any) -> str:
    return _stored_name(model, _field_of_column(model, model.__table__.columns[column.key]))


@functools.lru_cache(maxsize=1024)
def _excluded_adapters(model: Any) -> dict[str, Any]:
    """Returns a TypeAdapter for each column with exclude=True. In SQLModel, that only hides it from responses."""
    fields = model.model_fields.items() if _is_sql_table(model) else ()
    return {
        name: sys.modules["pydantic"].TypeAdapter(field.rebuild_annotation()) for name, field in fields if field.exclude
    }


def _excluded_columns(instance: Any) -> tuple[Document, Document]:
    """Returns what _pydantic_dumps() leaves out, in the same two forms."""
    model: Any = type(instance)
    dumped, native = {}, {}
    for name, adapter in _excluded_adapters(model).items():
        if name in vars(instance):
            stored, value = _stored_name(model, name), vars(instance)[name]
            dumped[stored] = adapter.dump_python(value, mode="json", by_alias=True, round_trip=True)
            native[stored] = adapter.dump_python(value, by_alias=True, round_trip=True)
    return dumped, native


def _excluded_warnings(model: Any) -> list[str]:
    if not _is_sql_table(model):
        return []
    return [
        f"{model.__name__}.{name} has exclude=True, so it is not stored, unlike in SQL. To store it, give the "
        "collection the option store_excluded=True." for name, field in model.model_fields.items() if field.exclude
    ]


def _ignored_key_warnings(model: Any) -> list[str]:
    """A schema cannot declare these keys."""
    if not _is_sql_table(model):
        return []

    def names(key: Any) -> str:
        fields = {column: name for name, column in model.__mapper__.columns.items()}
        return ", ".join(fields.get(each) or _sql_text(each) for each in getattr(key, "expressions", key.columns))

    keys: list[str] = []
    with _only_warning():
        table = model.__table__
        keys += [f"the primary key ({names(table.primary_key)})"] if names(table.primary_key) != "id" else []
        keys += sorted(f"the unique key ({names(each)})" for each in _unique_keys(table))
        keys += sorted(f"the foreign key ({names(each)})" for each in table.foreign_key_constraints)
    if not keys:
        return []
    advice = "Declare them with coracle.declarations(), or with index(unique=True) and reference()."
    return [f"A schema ignores these keys of {model.__name__}: {', '.join(keys)}. {advice}"]


def _sql_text(expression: object) -> str:
    """An expression may have a text only in the dialect of one database."""
    with _only_warning():
        return str(expression)
    return "a formula"


def _unique_keys(table: Any) -> list[Any]:
    constraints = [each for each in table.constraints if isinstance(each, sys.modules["sqlalchemy"].UniqueConstraint)]
    return constraints + [index for index in table.indexes if index.unique]


def _is_filled_by_sql(model: Any, name: str) -> bool:
    """Tells whether SQLAlchemy or its database would give the field a value that the model does not give."""
    column = model.__mapper__.columns.get(name) if _is_sql_table(model) and hasattr(model, "__mapper__") else None
    if column is None:
        return False
    if column.onupdate is not None or column.server_onupdate is not None:
        return True
    field = model.model_fields[name]
    has_own_value = not field.is_required() and field.default is not None
    is_counter = column.primary_key and not column.foreign_keys and field.default is None
    return not has_own_value and (is_counter or column.default is not None or column.server_default is not None)
