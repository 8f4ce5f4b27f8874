"""Turns tables of SQLModel into the content of a file for `coracle declarations apply`."""

from __future__ import annotations

import operator
import sys
from typing import Any

from .arguments import _wrong
from .calls import _checks_options
from .defaults import _forbid_null
from .errors import Document, _log
from .model_schemas import _schema_of_model
from .relationships import _model_of_table, _sort_field
from .sqlmodels import _is_sql_table, _sql_text, _stored_column, _unique_keys

_INDEX_FIELDS_MAX = 4
_SQL_ACTIONS = {"CASCADE": "cascade", "SET NULL": "null", "RESTRICT": "refuse", "NO ACTION": "refuse"}


@_checks_options
def declarations(*models: type) -> Document:
    """Returns the declarations for these tables of SQLModel. It raises a ValueError that names each key, check and
    cascade that they cannot carry.

    Each collection has its table's name, and gets the schema, indexes and references. An integer primary key `id`
    becomes a serial id, and a primary key of other fields a unique index. A reference follows `cascade_delete`, or else
    `ondelete`. Without these it does what SQLAlchemy's session does: if the parent has a relationship, links are
    deleted, and children get None where that is allowed. Otherwise the delete is refused."""
    collections = {}
    for model in dict.fromkeys(models):
        if not isinstance(model, type) or not _is_sql_table(model):
            raise _wrong("An argument of declarations()", model, "a class of SQLModel with table=True")
        table = _SqlTable(model)
        if table.name in collections:
            raise ValueError(f'Two of the classes have the table "{table.name}". Give one another __tablename__.')
        collections[table.name] = table.declaration()
        if table.refusals:
            advice = f"Change the class, or write its declaration yourself, with json_schema({model.__name__})."
            raise ValueError(f"{model.__name__} cannot be declared. {' '.join(sorted(table.refusals))} {advice}")
        for sentence in sorted(table.warnings):
            _log.warning("%s", sentence)
    return {"collections": collections}


class _SqlTable:
    def __init__(self, model: Any) -> None:
        self._model, self._table = model, model.__table__
        self.name = str(self._table.name)
        self.warnings: list[str] = []
        self.refusals: list[str] = []

    def declaration(self) -> Document:
        for constraint in self._table.constraints.union(*(column.constraints for column in self._table.columns)):
            if isinstance(constraint, sys.modules["sqlalchemy"].CheckConstraint):
                self._refuse(f"The check ({_sql_text(constraint.sqltext)}) is SQL. Use a rule such as Field(ge=0).")
        for each in self._model.__mapper__.relationships:
            if each.cascade.delete and each.direction.name != "ONETOMANY":
                self._refuse(f'The cascade of "{each.key}" cannot be declared, since a delete reaches only children.')
        keys = {"indexes": self._indexes(), "references": self._references()}
        # SQLAlchemy keeps keys in sets, but the file must be the same each time.
        ordered = {name: dict(sorted(entries.items())) for name, entries in keys.items() if entries}
        return {"table": True, "schema": self._schema(), **ordered}

    def _schema(self) -> Document:
        schema, warnings = _schema_of_model(self._model, True, True)
        self.warnings += warnings
        for column in self._table.columns:
            name = _stored_column(self._model, column)
            field = schema["properties"][name]
            if name == "id":
                if self._fields(self._table.primary_key) != "id":
                    self._refuse('"id" is not its primary key, but must be unique here. Otherwise rename it.')
                elif column is self._table.autoincrement_column:
                    _forbid_null(field)
                    field["x-serial"] = True
            elif not column.nullable and "x-timestamp" not in field:
                _forbid_null(field)
                if "default" in field and field["default"] is None:
                    del field["default"]
                    schema["required"].append(name)
        return schema

    def _indexes(self) -> Document:
        indexes: Document = {}
        unique = [self._table.primary_key, *_unique_keys(self._table)]
        for key in [*(index for index in self._table.indexes if not index.unique), *unique]:
            is_unique, expressions = key in unique, getattr(key, "expressions", key.columns)
            what = f"The {'unique key' if is_unique else 'index'} ({', '.join(map(_sql_text, expressions))})"
            fields = [name.removeprefix("-") for each in expressions if (name := _sort_field(self._model, each))]
            is_partial = any(name.endswith("_where") and key.kwargs[name] is not None for name in key.kwargs)
            note = self._refuse if is_unique else self._warn  # Without an ordinary index, a query is only slower.
            if len(fields) < len(expressions) or (is_unique and is_partial):
                note(f"{what} cannot be declared, since it has a formula or a condition.")
            elif len(fields) > _INDEX_FIELDS_MAX:
                note(f"{what} cannot be declared, since it has more than {_INDEX_FIELDS_MAX} fields.")
            elif fields != ["id"]:
                indexes[",".join(fields)] = {"unique": True} if is_unique else {}
                if is_unique and any(getattr(column.type, "collation", None) for column in key.columns):
                    self._refuse(f'{what} has a collation. To ignore case, an index needs "unique": "caseless".')
        return indexes

    def _references(self) -> Document:
        references = {}
        for constraint in self._table.foreign_key_constraints:
            key, field = constraint.elements[0], self._fields(constraint.columns)
            parent = _model_of_table(self._model, key.column.table)
            target = _stored_column(parent, key.column) if parent else key.column.name
            if len(constraint.elements) > 1 or target != "id":
                self._refuse(f'The foreign key ({field}) cannot be declared, since a reference names only an "id".')
            else:
                references[field] = {"to": str(key.column.table.name), "on_delete": self._action(key, field, parent)}
        return references

    def _action(self, key: Any, field: str, parent: Any) -> str:
        """A session acts on the parent's relationships before the database sees the delete."""
        in_session = None
        for relationship in parent.__mapper__.relationships if parent else ():
            uses_key = any(column is key.parent for _, column in relationship.synchronize_pairs)
            if not uses_key or relationship.viewonly or relationship.direction.name == "MANYTOONE":
                continue
            conditions = [each for each in (relationship.primaryjoin, relationship.secondaryjoin) if each is not None]
            if any(getattr(each, "operator", None) is not operator.eq for each in conditions):
                self._refuse(f"A delete cannot follow {relationship}, since a reference cannot have its condition.")
                continue
            if relationship.cascade.delete:
                return "cascade"
            if not relationship.passive_deletes:
                in_session = "null" if key.parent.nullable else "refuse"
                if relationship.secondary is not None:
                    in_session = "cascade"
        if key.ondelete is None:
            return in_session or "refuse"
        action = _SQL_ACTIONS.get(key.ondelete.upper())
        if action is None or (action == "null" and not key.parent.nullable):
            self._refuse(f'"{field}" cannot have ondelete="{key.ondelete}".')
            return "refuse"
        if in_session not in (None, action):
            # A cascade would delete the rows that the program's session keeps today.
            note = self._refuse if (in_session, action) == ("null", "cascade") else self._warn
            advice = f'To make both agree, give the relationship of {parent.__name__} passive_deletes="all".'
            note(f'"{field}" follows ondelete="{key.ondelete}", unlike SQLAlchemy\'s session. {advice}')
        return action

    def _fields(self, columns: Any) -> str:
        return ",".join(_stored_column(self._model, column) for column in columns)

    def _refuse(self, sentence: str) -> None:
        self.refusals.append(sentence)

    def _warn(self, sentence: str) -> None:
        self.warnings.append(f"{self._model.__name__}: {sentence}")
