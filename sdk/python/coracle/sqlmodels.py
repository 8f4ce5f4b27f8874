"""The classes of SQLModel that have table=True. Only their model_validate() validates: their constructor and
model_validate_json() take each value as it is. Their relationships are not fields, so no dump has them."""

from __future__ import annotations

import copy
import functools
import sys
import types
from contextlib import suppress
from typing import Any, get_args

from .errors import Document, _is_from_signal
from .models import _binary_error

_JOINED_RELATIONSHIPS = "coracle_joined"  # Under this key, an instance's state has the names that a join has filled.


def _is_sql_table(cls: Any) -> bool:
    is_sqlmodel = "sqlmodel" in sys.modules and isinstance(cls, type(sys.modules["sqlmodel"].SQLModel))
    return is_sqlmodel and bool(cls.model_config.get("table"))


def _sql_state(instance: object) -> Any:
    """Returns SQLAlchemy's InstanceState, or None. Programs remove it from an instance before they pass vars() on."""
    return sys.modules["sqlalchemy"].inspect(instance, raiseerr=False) if _is_sql_table(type(instance)) else None


def _load_sql_table(model: Any, document: object) -> Any:
    if not isinstance(document, dict):
        raise TypeError(f"The value is of the type {type(document).__name__}, but {model.__name__} needs an object.")
    return model.model_validate(_as_table_input(model, copy.deepcopy(document)), strict=False)


@functools.lru_cache(maxsize=1024)
def _converted_column(model: Any) -> str | None:
    """Returns a field whose type JSON lacks, such as a date."""
    def is_json(hint: Any) -> bool:
        inner = get_args(hint)
        return all(map(is_json, inner)) if inner else hint in (str, int, float, bool, type(None), Any, list, dict)

    return next((name for name, field in model.model_fields.items() if not is_json(field.annotation)), None)


def _give_sql_id(instance: Any, id: object) -> None:
    """Gives a new instance its id, as SQLModel's session does. Programs use that in the foreign keys of children."""
    if _is_sql_table(type(instance)) and "id" in type(instance).model_fields and vars(instance).get("id") is None:
        instance.id = id


def _is_session_row(instance: Any) -> bool:
    """A session fills a row without pydantic, which then takes all its fields for unset. make_transient() removes the
    row's identity, but a constructor would have assigned each column."""
    state = _sql_state(instance)
    if state is None:
        return False
    return bool(state.has_identity or state.unmodified & vars(instance).keys() & type(instance).model_fields.keys())


def _load_columns(instance: Any) -> None:
    """A dump lacks the deferred and expired columns of a row, so a write would store their defaults."""
    model = type(instance)
    for name in (name for name in model.model_fields if name not in vars(instance)):
        if model.model_fields[name].is_required() and not _is_session_row(instance):
            continue  # The constructor has not got it. The model's own error says that.
        cause = None
        try:
            getattr(instance, name)
        except Exception as error:  # The session may be closed, or need `await`.
            if _is_from_signal(error):
                raise
            cause = error
        if name not in vars(instance):
            raise ValueError(
                f'The column "{name}" of this {model.__name__} is deferred or expired, and cannot be loaded. Nothing '
                f'was written. Load it first, as with session.refresh(row, ["{name}"]), or use patch().'
            ) from cause


def _as_table_input(model: Any, document: Document) -> Document:
    """SQLModel takes each relationship from an attribute of its input, and would find a method such as dict.items."""
    names = [name for name in model.__mapper__.relationships.keys() if hasattr(dict, name)]
    return _DictWithoutMethods(document, names) if names else document


class _DictWithoutMethods(dict[str, Any]):
    def __init__(self, document: Document, hidden_names: list[str]) -> None:
        super().__init__(document)
        self._hidden_names = hidden_names

    def __getattribute__(self, name: str) -> Any:
        if name in super().__getattribute__("_hidden_names"):
            raise AttributeError(name)
        return super().__getattribute__(name)


def _refuse_relationships(instance: Any) -> None:
    """SQLModel's session would store the related objects, and set the foreign keys. A write stores one document."""
    model, state = type(instance), _sql_state(instance)
    # The attribute would ask the SQL database for a relationship that is not loaded.
    for name in (name for name in model.__mapper__.relationships.keys() if name in vars(instance)):
        value, relationship = vars(instance)[name], model.__mapper__.relationships[name]
        if state and name in state.info.get(_JOINED_RELATIONSHIPS, ()) and not state.attrs[name].history.has_changes():
            continue
        if relationship.direction.name != "MANYTOONE":
            is_lost = bool(value) or bool(state and state.attrs[name].history.deleted)
            advice = "Store its objects yourself, and set their foreign keys."
        else:
            key, target = relationship.local_remote_pairs[0]
            field = _field_of_column(model, key)
            advice = f'Store its object first, and set "{field}" in its place.'
            if value is None:
                is_assigned = bool(state and state.attrs[name].history.has_changes())
                is_lost = is_assigned and vars(instance).get(field) is not None
                advice = (
                    f'It is None, but "{field}" is not. To remove the link, set "{field}" to None too. To keep it, '
                    "change the instance with sqlmodel_update(), or copy it from its model_dump(): model_validate() "
                    "of an instance assigns None to each relationship that was not joined."
                )
            else:
                id = vars(value).get(_field_of_column(type(value), target))
                is_lost = id is None or id != vars(instance).get(field)
        if is_lost:
            raise ValueError(
                f'The relationship "{name}" of {model.__name__} cannot be stored, so nothing was written. {advice}'
            )


def _field_of_column(model: Any, column: object) -> str:
    """Returns the name in Python, which may differ from that in SQL."""
    return str(model.__mapper__.get_property_by_column(column).key)


def _stored_name(model: Any, field: str) -> str:
    return str(model.model_fields[field].serialization_alias or field)


def _stored_column(model: Any, column: Any) -> str:
    return _stored_name(model, _field_of_column(model, model.__table__.columns[column.key]))


@functools.lru_cache(maxsize=1024)
def _excluded_adapters(model: Any) -> dict[str, Any]:
    """Returns a TypeAdapter for a list of each column with exclude=True. In SQLModel, that only hides the column from
    responses. In a list, a value takes its owner's configuration."""
    fields = model.model_fields.items() if _is_sql_table(model) else ()
    hints = {name: types.GenericAlias(list, field.rebuild_annotation()) for name, field in fields if field.exclude}
    return {name: sys.modules["pydantic"].TypeAdapter(hint, config=model.model_config) for name, hint in hints.items()}


def _excluded_columns(instance: Any) -> tuple[Document, Document]:
    """Returns what _pydantic_dumps() leaves out, in the same two forms."""
    model: Any = type(instance)
    dumped, native = {}, {}
    for name, adapter in _excluded_adapters(model).items():
        if name in vars(instance):
            stored, value = _stored_name(model, name), vars(instance)[name]
            try:
                [dumped[stored]] = adapter.dump_python([value], mode="json", by_alias=True, round_trip=True)
            except UnicodeDecodeError as error:
                raise _binary_error(model) from error
            [native[stored]] = adapter.dump_python([value], by_alias=True, round_trip=True)
    return dumped, native


def _refuse_keys(model: Any) -> None:
    """A schema cannot declare these keys."""
    if not _is_sql_table(model):
        return

    def names(key: Any) -> str:
        fields = {column: name for name, column in model.__mapper__.columns.items()}
        return ", ".join(fields.get(each) or _sql_text(each) for each in getattr(key, "expressions", key.columns))

    table = model.__table__
    keys = [f"the primary key ({names(table.primary_key)})"] if names(table.primary_key) != "id" else []
    keys += sorted(f"the unique key ({names(each)})" for each in _unique_keys(table))
    keys += sorted(f"the foreign key ({names(each)})" for each in table.foreign_key_constraints)
    if keys:
        raise ValueError(
            f"A schema cannot declare these keys of {model.__name__}: {', '.join(keys)}. Use coracle.declarations(). "
            f"To declare only the fields, pass json_schema({model.__name__})."
        )


def _sql_text(expression: object) -> str:
    """An expression may have a text only in the dialect of one database."""
    with suppress(sys.modules["sqlalchemy"].exc.SQLAlchemyError):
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
