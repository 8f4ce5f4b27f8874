"""Turns the relationships of SQLModel into the parts of a join, and fills them from its result.

A related class is in the collection that has its table's name. A relationship with a link model joins the links, and
then the document at the other end of each."""

from __future__ import annotations

import operator
import sys
from collections.abc import Iterable
from typing import Any

from .arguments import _wrong
from .errors import Document
from .loading import _load_document
from .sqlmodels import _JOINED_RELATIONSHIPS, _sql_state, _stored_column

_LINK_TARGET = "$target"  # No field or relationship of a class can have this name.


def _relationship_parts(model: Any, paths: Iterable[object], collections: dict[Any, str]) -> Document:
    """Takes paths such as "team.heroes". `collections` has the classes that are known to be in other collections."""
    inner_paths: dict[str, list[str]] = {}
    for path in paths:
        if not isinstance(path, str):
            raise _wrong("An element of join", path, 'the name of a relationship, such as "team" or "team.heroes"')
        name, *rest = path.split(".", 1)
        inner_paths.setdefault(name, []).extend(rest)
    return {name: _relationship_part(model, name, inner, collections) for name, inner in inner_paths.items()}


def _relationship_part(model: Any, name: str, inner_paths: list[str], collections: dict[Any, str]) -> Document:
    def unsupported(reason: str, advice: str = f"Write the join as a dict, with into={model.__name__}.") -> TypeError:
        return TypeError(f'The relationship "{name}" of {model.__name__} {reason}. {advice}')

    def referring_field(condition: Any, pairs: list[Any], parent: Any, child: Any) -> str:
        """`pairs` has the referenced column and the foreign key, unless the relationship is only for viewing."""
        if getattr(condition, "operator", None) is not operator.eq:
            raise unsupported("has another condition than one foreign key")
        sides = condition.left, condition.right
        for referenced, key in pairs or [(one, other) for one in sides for other in sides if other.references(one)]:
            if _stored_column(parent, referenced) == "id":
                return _stored_column(child, key) if child else str(key.name)
        raise unsupported('has no foreign key to a field "id"')

    relationships = model.__mapper__.relationships
    if name not in relationships:
        known = ", ".join(relationships.keys()) or "none"
        raise TypeError(f'{model.__name__} has no relationship "{name}". It has: {known}.')
    relationship = relationships[name]
    related, condition = relationship.mapper.class_, (relationship.primaryjoin, relationship.synchronize_pairs)
    collection = collections.get(related, related.__table__.name)
    inner = _relationship_parts(related, inner_paths, collections) or None
    if relationship.direction.name == "MANYTOONE":
        return {"one": collection, "by": referring_field(*condition, related, model), "join": inner}

    child = related  # This class has the foreign key to `model`.
    if (links := relationship.secondary) is not None:
        child = _model_of_table(model, links)
        by = referring_field(relationship.secondaryjoin, relationship.secondary_synchronize_pairs, related, child)
        collection, inner = links.name, {_LINK_TARGET: {"one": collection, "by": by, "join": inner}}
    sort = [_sort_field(child, each) for each in relationship.order_by or ()]
    if None in sort:
        reason = f'is ordered by something other than the columns of "{collection}"'
        raise unsupported(reason, "A join cannot sort by that. Remove order_by, and sort the list in Python.")
    kind = "many" if relationship.uselist else "first"
    return {kind: collection, "by": referring_field(*condition, model, child), "sort": sort or None, "join": inner}


def _model_of_table(other_model: Any, table: object) -> Any:
    """Returns None if the table has no class."""
    return next((each.class_ for each in other_model.__mapper__.registry.mappers if each.local_table is table), None)


def _sort_field(model: Any, expression: Any) -> str | None:
    """Returns None unless the expression is one of the model's columns, with or without a direction."""
    operators = sys.modules["sqlalchemy.sql.operators"]
    direction = getattr(expression, "modifier", None)
    column = expression.element if direction in (operators.asc_op, operators.desc_op) else expression
    if model is None or getattr(column, "table", None) is not model.__table__:
        return None
    return ("-" if direction is operators.desc_op else "") + _stored_column(model, column)


def _without_links(found: Any, parts: Document) -> Any:
    """Takes a document, a list of them, or None. Each link is replaced by the document at its other end."""
    if isinstance(found, list):
        return [document for each in found if (document := _without_links(each, parts)) is not None]
    if found is None:
        return None
    joined = {name: _without_links(found[name], part.get("join", {})) for name, part in parts.items()}
    return joined[_LINK_TARGET] if _LINK_TARGET in joined else found | joined


def _load_with_relationships(model: Any, found: Any, parts: Document) -> Any:
    if isinstance(found, list):
        return [_load_with_relationships(model, each, parts) for each in found]
    if found is None:
        return None
    if _LINK_TARGET in parts:
        parts = parts[_LINK_TARGET].get("join", {})
    related_models = _related_models(model, parts)
    instance = _load_document(model, {name: value for name, value in found.items() if name not in related_models})
    _sql_state(instance).info[_JOINED_RELATIONSHIPS] = list(related_models)
    for name, related_model in related_models.items():
        related = _load_with_relationships(related_model, found[name], parts[name].get("join", {}))
        # An assignment would count as a change, and would give the other side an incomplete list.
        sys.modules["sqlalchemy.orm.attributes"].set_committed_value(instance, name, related)
    return instance


def _related_models(model: Any, names: Iterable[str]) -> dict[str, Any]:
    """Returns the class of each of these names that is a relationship."""
    relationships = model.__mapper__.relationships
    return {name: relationships[name].mapper.class_ for name in names if name in relationships}
