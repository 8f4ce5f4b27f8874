"""The classes of SQLModel that have table=True. Only their model_validate() validates: their constructor and
model_validate_json() take each value as it is. Their relationships are not fields, so no dump has them."""

from __future__ import annotations

import copy
from contextlib import suppress
from typing import Any

from .errors import Document, _warn_once


def _is_sql_table(cls: Any) -> bool:
    return hasattr(cls, "__sqlmodel_relationships__") and bool(getattr(cls, "model_config", {}).get("table"))


def _load_sql_table(model: Any, document: object) -> Any:
    """A table's instance may hold values that do not fit, such as a generated id in a field for an int. Programs store
    and read such instances, so those values only cause a warning."""
    if not isinstance(document, dict):
        raise TypeError(f"The value is of the type {type(document).__name__}, but {model.__name__} needs an object.")
    with suppress(TypeError, ValueError, AttributeError):
        return model.model_validate(_as_table_input(model, copy.deepcopy(document)), strict=False)
    relationships = model.__sqlmodel_relationships__
    instance = model(**{name: value for name, value in document.items() if name not in relationships})
    unfit = [name for name in model.model_fields if name not in vars(instance)]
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


def _warn_of_relationships(instance: object) -> None:
    for name in getattr(type(instance), "__sqlmodel_relationships__", ()):
        if vars(instance).get(name):  # The attribute would ask the SQL database for a relationship that is not loaded.
            message = 'The relationship "%s" of %s is not stored. Store its objects yourself, and set the foreign keys.'
            _warn_once(message, name, type(instance).__name__, key=(type(instance).__name__, name))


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
