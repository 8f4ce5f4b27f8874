"""Turns filters into query parameters. No mistake may drop or change a condition, since that could widen a delete."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Any
from urllib.parse import quote

from .arguments import _fields, _query, _wrong
from .errors import _log
from .values import _is_uuid, _stringify

Filter = Mapping[str, Any]

_LIST_OPERATORS = ("in", "notIn", "containsAny")
# A node would compare these operators' None, True and False as text.
_ORDER_OPERATORS = ("lt", "lte", "gt", "gte", "prefix", "startsWith", "endsWith")
_SEARCH_OPERATORS = ("contains", "notContains", "containsAny")

_has_warned_of_negation = False


def _encode_filter(conditions: object, suffix: str = "") -> list[str]:
    if not isinstance(conditions, Mapping):
        raise _wrong("The filter", conditions, 'a dict, such as {"status": "open"}')
    encoded = []
    for field, condition in conditions.items():
        if not isinstance(field, str):
            raise _wrong("A field of the filter", field, "a string")
        if field == "$or" and not suffix:
            is_list = isinstance(condition, Iterable)
            alternatives = [_encode_filter(alternative, ":or") for alternative in condition] if is_list else [[]]
            if any(len(alternative) != 1 for alternative in alternatives):
                raise TypeError("$or takes filters with one condition each.")
            encoded += [alternative[0] for alternative in alternatives] or ["id:exists=false"]
            continue
        operators = condition if isinstance(condition, Mapping) else {"eq": condition}
        if not operators:
            raise TypeError(f'The filter on "{field}" has no operator.')
        for operator, operand in operators.items():
            encoded += _encode_condition(field, operator, operand, suffix)
    return encoded


def _encode_condition(field: str, operator: object, operand: Any, suffix: str) -> list[str]:
    if not isinstance(operator, str) or not (operator.isascii() and operator.isalpha()):
        raise _wrong(f'An operator in the filter on "{field}"', operator, 'a name such as "eq" or "lt"')
    name, operator = quote(field, safe=""), str.__str__(operator)
    is_list = operator in _LIST_OPERATORS and isinstance(operand, (list, tuple, set, frozenset))
    texts = [_encode_operand(field, operator, value) for value in (operand if is_list else [operand])]
    if not texts:  # A URL cannot hold an empty list. Every document has an id, so this matches all of them, or none.
        return [f"id:exists{suffix}={_stringify(operator == 'notIn')}"]
    encoded = [f"{name}:{operator}{suffix}={','.join(texts)}"]
    # In a URL, null also matches the text "null". A second condition takes that back, where there can be one.
    if operator in ("eq", "in") and "null" in texts and "%22null%22" not in texts and not suffix and "*" not in field:
        encoded.append(f"{name}:ne=%22null%22")
    return encoded


def _encode_operand(field: str, operator: str, operand: object) -> str:
    """Strings keep their quotes, so that no text is read as a number or a list."""
    value, takes = operand.value if isinstance(operand, Enum) else operand, ""
    if value is not None and not isinstance(value, (str, int, float, Decimal, date)) and not _is_uuid(value):
        takes = "a string, a number, a boolean, a date or None"
    elif operator in _ORDER_OPERATORS and (value is None or isinstance(value, bool)):
        takes = "a string, a number or a date"
    elif operator in _SEARCH_OPERATORS and value is None:
        takes = f'a string, a number or a boolean. {{"{field}.*": None}} finds None in an array'
    elif operator == "exists" and not isinstance(value, bool):
        takes = "True or False"
    if takes:
        raise _wrong(f'The value of {operator} in the filter on "{field}"', value, takes)
    return quote(_stringify(value), safe="")


def _words(q: object, search: object) -> list[str]:
    """An empty search box finds everything."""
    if q is not None and not isinstance(q, str):
        raise _wrong("q", q, "a string")
    fields = _fields("search", search)
    return [_query(q=q, search=fields)[1:]] if q and q.strip() else []


def _selection(conditions: object, q: object, search: object) -> list[str]:
    """Returns the parameters that choose the documents of a read."""
    return _encode_filter({} if conditions is None else conditions) + _words(q, search)


def _selection_to_change(conditions: object, q: object, search: object) -> list[str]:
    """A change needs a filter, and an empty search box must not change everything."""
    if isinstance(q, str) and not (q := q.strip()):
        raise TypeError("q is blank, so it would select every document. Give it a word, or leave it out.")
    if q is None and search is not None:
        raise TypeError("search only names the fields in which q is looked for, but q is missing.")
    return _encode_filter(conditions) + _words(q, search)


def _warn_of_negation(selection: Sequence[str]) -> None:
    global _has_warned_of_negation
    # The condition that _encode_condition() adds to a None is not the program's.
    own = (each for each in selection if not each.endswith(":ne=%22null%22"))
    if not _has_warned_of_negation and any(re.match("(?!id:)[^:=]*:(ne|notIn)[:=]", each) for each in own):
        _has_warned_of_negation = True
        _log.warning(
            "delete_all() with ne or notIn also deletes documents that lack the field, or have an array in it. "
            'To select by None use {"isNull": False}, and for arrays use notContains.'
        )
