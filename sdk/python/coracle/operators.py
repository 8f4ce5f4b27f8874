"""The operators of filters. Only these functions make one, so a value from a user is never more than a value.

They only record their arguments. filters.py checks those, since it can name the field in its errors."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence, Set
from datetime import date
from enum import Enum
from typing import TYPE_CHECKING, Any, NoReturn, TypedDict, Union

from .arguments import Number
from .values import _kind_of

if TYPE_CHECKING:
    from uuid import UUID

    _Scalar = Union[str, Number, date, UUID, Enum]
    _Scalars = Union[Sequence[_Scalar], Set[_Scalar]]
    _WholeValue = Union[_Scalar, Sequence[Any], Mapping[str, Any]]

    class _Has(TypedDict, total=False):
        one: object
        many: object
        by: str
        filter: Filter

    # The types cannot tell $not from a field, so they take a dict as a value only if it has nothing but operators. A
    # $not that stands alone takes any filter.
    _Not = TypedDict("_Not", {"$not": "Filter"})
    _Alternatives = Sequence[Union["Filter", "Operators"]]
    Filter = Union[Mapping[str, Union[_Scalar, "Operators", _Alternatives, _Has, Mapping[str, "Operators"]]], _Not]
else:
    Filter = Mapping[str, Any]  # Libraries that read a program's annotations could not resolve the names above.


class Operators:
    """The conditions on one field, which must all hold. Each method returns a longer chain, as in gte(10).lt(20).

    It is no dataclass and has no __dict__, since pydantic and FastAPI would turn those into plain fields."""

    __slots__ = ("_conditions",)
    _coracle_kind = "operators"

    def __init__(self, conditions: tuple[tuple[str, Any], ...]) -> None:
        self._conditions = conditions  # Each has the node's name of an operator, and its value.

    def _and(self, operator: str, operand: object) -> Operators:
        return Operators((*self._conditions, (operator, operand)))

    def __bool__(self) -> NoReturn:
        raise TypeError("An operator is neither true nor false. Chain several, as in gt(1).lt(5), or use $or or $not.")

    def __eq__(self, other: Any) -> bool:
        if _kind_of(other) != "operators":
            return NotImplemented
        return bool(self._conditions == other._conditions)

    def __repr__(self) -> str:
        return ".".join(_call_text(*condition) for condition in self._conditions)

    def eq(self, value: _WholeValue) -> Operators:
        """Matches an equal value. A dict or a list is compared as a whole."""
        return self._and("eq", value)

    def ne(self, value: _WholeValue) -> Operators:
        """Matches any other value. In a read, it also matches a missing field."""
        return self._and("ne", value)

    def lt(self, bound: _Scalar) -> Operators:
        return self._and("lt", bound)

    def lte(self, bound: _Scalar) -> Operators:
        return self._and("lte", bound)

    def gt(self, bound: _Scalar) -> Operators:
        return self._and("gt", bound)

    def gte(self, bound: _Scalar) -> Operators:
        return self._and("gte", bound)

    def is_in(self, values: _Scalars) -> Operators:
        return self._and("in", values)

    def not_in(self, values: _Scalars) -> Operators:
        return self._and("notIn", values)

    def eq_caseless(self, text: _Scalar) -> Operators:
        return self._and("eqCaseless", text)

    def in_caseless(self, texts: _Scalars) -> Operators:
        return self._and("inCaseless", texts)

    def contains(self, value: _Scalar) -> Operators:
        """Matches an array with this element, or a string with this text, ignoring case and accents."""
        return self._and("contains", value)

    def contains_any(self, values: _Scalars) -> Operators:
        return self._and("containsAny", values)

    def not_contains(self, value: _Scalar) -> Operators:
        return self._and("notContains", value)

    def prefix(self, text: _Scalar) -> Operators:
        """Matches a string that begins with exactly this text. starts_with() and ends_with() ignore case."""
        return self._and("prefix", text)

    def starts_with(self, text: _Scalar) -> Operators:
        return self._and("startsWith", text)

    def ends_with(self, text: _Scalar) -> Operators:
        return self._and("endsWith", text)

    def exists(self, flag: bool = True) -> Operators:
        """Matches a field that is present, even if it is null. exists(False) matches a missing one."""
        return self._and("exists", flag)

    def is_null(self) -> Operators:
        """Matches a field that is null or missing. exists().is_null() matches only a stored null."""
        return self._and("isNull", True)

    def is_not_null(self) -> Operators:
        return self._and("isNull", False)

    def some(self, filter: Filter | Operators) -> Operators:
        """Matches an array if one element passes: some({"sku": "oar", "n": gt(1)}), or some(gt(5))."""
        return self._and("any", filter)

    def eq_field(self, field: str) -> Operators:
        """Compares with another field of the same document, as do the five methods below."""
        return self._and("eqField", field)

    def ne_field(self, field: str) -> Operators:
        return self._and("neField", field)

    def lt_field(self, field: str) -> Operators:
        return self._and("ltField", field)

    def lte_field(self, field: str) -> Operators:
        return self._and("lteField", field)

    def gt_field(self, field: str) -> Operators:
        return self._and("gtField", field)

    def gte_field(self, field: str) -> Operators:
        return self._and("gteField", field)


# Each function is the method of an empty chain.
_EMPTY_CHAIN = Operators(())
eq, ne, is_in, not_in = _EMPTY_CHAIN.eq, _EMPTY_CHAIN.ne, _EMPTY_CHAIN.is_in, _EMPTY_CHAIN.not_in
lt, lte, gt, gte = _EMPTY_CHAIN.lt, _EMPTY_CHAIN.lte, _EMPTY_CHAIN.gt, _EMPTY_CHAIN.gte
eq_caseless, in_caseless = _EMPTY_CHAIN.eq_caseless, _EMPTY_CHAIN.in_caseless
contains, contains_any, not_contains = _EMPTY_CHAIN.contains, _EMPTY_CHAIN.contains_any, _EMPTY_CHAIN.not_contains
prefix, starts_with, ends_with = _EMPTY_CHAIN.prefix, _EMPTY_CHAIN.starts_with, _EMPTY_CHAIN.ends_with
exists, is_null, is_not_null = _EMPTY_CHAIN.exists, _EMPTY_CHAIN.is_null, _EMPTY_CHAIN.is_not_null
some = _EMPTY_CHAIN.some
eq_field, ne_field = _EMPTY_CHAIN.eq_field, _EMPTY_CHAIN.ne_field
lt_field, lte_field = _EMPTY_CHAIN.lt_field, _EMPTY_CHAIN.lte_field
gt_field, gte_field = _EMPTY_CHAIN.gt_field, _EMPTY_CHAIN.gte_field


def _function_name(operator: str) -> str:
    return {"in": "is_in", "any": "some"}.get(operator) or re.sub("([A-Z])", r"_\1", operator).lower()


def _call_text(operator: str, operand: object) -> str:
    if operator == "isNull":
        return "is_null()" if operand else "is_not_null()"
    return "exists()" if operator == "exists" and operand is True else f"{_function_name(operator)}({operand!r})"
