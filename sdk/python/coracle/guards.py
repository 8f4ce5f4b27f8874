"""Finds the filters of a change that probably select more than was meant. It refuses a filter that cannot be right,
and warns of the others, since migrations use them on purpose."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from .errors import Document, _warn_once
from .filters import _refuse_has

_OPPOSITES = {"eq": "ne", "ne": "eq", "in": "notIn", "notIn": "in"}
_ID_FIELDS = ("id", "/id")


def _pass_on_warning(collection: str, declaration: Document | None) -> None:
    """Logs the node's warning about an index or a search."""
    if declaration and "warning" in declaration:
        _warn_once(f'In "{collection}": {declaration["warning"]}')


def _comparisons(encoded: Document, is_negated: bool = False) -> Iterator[tuple[str, str | None, Any]]:
    """Yields the field, operator and operand of each condition outside `any`. Under $not, it yields the opposite
    operator, or None if there is none."""
    for key, value in encoded.items():
        if isinstance(value, list):
            for inner in value:
                yield from _comparisons(inner, is_negated)
        elif key == "$not":
            yield from _comparisons(value, not is_negated)
        else:
            for operator, operand in value.items():
                yield key, _OPPOSITES.get(operator) if is_negated else operator, operand


def _check_change(collection: str, encoded: Document) -> None:
    _refuse_has(encoded, "A change by filter cannot use $has. List the matches in a transaction, and change each.")
    for field, operator, operand in _comparisons(encoded):
        if operator == "ne" and isinstance(operand, (list, dict)):
            if field in _ID_FIELDS:
                raise TypeError(
                    'The filter compares "id" with a whole array or object, which no id equals, so it would exclude '
                    "nothing. For several ids, use notIn."
                )
            problem = "compares a whole array or object. For several values use notIn, and for a reference its id."
        elif operator == "notIn" and operand is None:
            problem = "has None in place of a list, so it excludes only null. Is a variable unset?"
        elif operator == "gt" and operand == "":
            problem = 'has gt "", which matches every string that is not empty. Is a variable unset?'
        else:
            continue
        _warn_once(f'In a change of "%s", the filter on "%s" {problem}', collection, field)


def _check_delete(encoded: Document) -> None:
    """An id is never missing, and never an array."""
    if any(operator in ("ne", "notIn") and field not in _ID_FIELDS for field, operator, _ in _comparisons(encoded)):
        _warn_once(
            "delete_all() with ne or notIn also deletes documents that lack the field, or have an array in it. "
            'To select by None use {"isNull": False}, and for arrays use notContains.'
        )
