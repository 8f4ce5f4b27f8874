"""Turns a filter into the two forms that nodes take: conditions in a URL, and JSON.

A filter means the same in both. In a URL, a number or a boolean also equals its text, so the JSON names that text too.
Conditions go into the URL where they can, since that form is shorter. But a URL has no types, so None and the number of
a range are sent only in JSON. No mistake may drop or change a condition, since that could widen a delete."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Any, Literal, NamedTuple

from .arguments import _collection_name, _escaped, _wrong
from .errors import Document
from .microseconds import _for_related
from .names import _listed_paths, _require_filter_names, _require_query_names
from .values import _encode_other, _is_uuid, _stringify, _TimeFormat

Filter = Mapping[str, Any]

# An "alternative" stands directly in the outermost $or, and an "element" anywhere in an `any`.
_Place = Literal["top", "alternative", "nested", "element"]

_LIST_VALUES_MAX = 10_000
_LISTS = (list, tuple, set, frozenset)
_JUNCTIONS = ("$and", "$or", "$not")
_LIST_OPERATORS = ("in", "notIn", "containsAny", "inCaseless")
_BOOLEAN_OPERATORS = ("exists", "isNull")
_TEXT_OPERATORS = ("prefix", "startsWith", "endsWith", "eqCaseless", "inCaseless")
_ORDER_OPERATORS = ("lt", "lte", "gt", "gte")
_SEARCH_OPERATORS = ("contains", "notContains", "containsAny")
_FIELD_OPERATORS = ("eqField", "neField", "ltField", "lteField", "gtField", "gteField")
_OPERATORS = {
    "eq", "ne", "any", *_LIST_OPERATORS, *_BOOLEAN_OPERATORS, *_TEXT_OPERATORS, *_ORDER_OPERATORS, *_SEARCH_OPERATORS,
    *_FIELD_OPERATORS,
}


class _Selection(NamedTuple):
    """`conditions` and `rest` together are the filter, and so is `whole` alone."""

    conditions: list[str]  # These are query parameters.
    rest: Document | None
    whole: Document

    def with_field(self, field: str) -> _Selection:
        """Selects only those of the documents that have the field."""
        return self.narrowed(_encode_filter({field: {"exists": True}}))

    def narrowed(self, other: _Selection) -> _Selection:
        """Selects only those of the documents that the other selection has too."""
        rest = {"$and": [self.rest, other.rest]} if self.rest and other.rest else self.rest or other.rest
        return _Selection(self.conditions + other.conditions, rest, {"$and": [self.whole, other.whole]})


class _Part(NamedTuple):
    """One condition, or one of $and, $or and $not. `key` and `value` are its entry in the JSON form."""

    key: str
    value: Any
    url: Sequence[str] = ()  # It is empty if a URL cannot hold the part with the same meaning.


def _encode_filter(conditions: object, time_format: _TimeFormat = "javascript", model: Any = None) -> _Selection:
    parts = _parts(conditions, "top", time_format)
    only_in_json, whole = [part for part in parts if not part.url], _join(parts)
    _require_filter_names(model, whole)
    return _Selection([each for part in parts for each in part.url], _join(only_in_json) or None, whole)


def _join(parts: Sequence[_Part]) -> Document:
    joined = {part.key: part.value for part in parts}
    return joined if len(joined) == len(parts) else {"$and": [{part.key: part.value} for part in parts]}


def _parts(conditions: object, place: _Place, time_format: _TimeFormat) -> list[_Part]:
    if not isinstance(conditions, (dict, Mapping)):
        raise _wrong("The filter", conditions, 'a dict, such as {"status": "open"}')
    parts = []
    for key, value in conditions.items():
        if not isinstance(key, str):
            raise _wrong("A field of the filter", key, "a string")
        key = str.__str__(key)
        if key in _JUNCTIONS:
            parts.append(_junction(key, value, place, time_format))
        elif _is_has(key, value):
            if place == "element":
                raise TypeError('$has does not work within "any". Give its "by" a path such as "lines.*.item_id".')
            parts.append(_Part(key, _encode_relation("$has", value, ("one", "many"), time_format)[1]))
        elif isinstance(value, Mapping):
            if not value:
                raise TypeError(f'The filter on "{key}" has no operator.')
            own = [_condition(key, operator, operand, place, time_format) for operator, operand in value.items()]
            # A range of numbers is one part, since two parts on one field need an $and.
            if len(own) > 1 and all(name in _ORDER_OPERATORS and not part.url for name, part in zip(value, own)):
                own = [_Part(key, {name: bound for part in own for name, bound in part.value.items()})]
            parts += own
        elif place == "element" and key in _OPERATORS:
            parts.append(_condition(None, key, value, place, time_format))
        elif isinstance(value, _LISTS):
            raise TypeError(f'The filter on "{key}" is a {type(value).__name__}. Write {{"in": ...}} or {{"eq": ...}}.')
        elif value is None:
            # This matches as isNull does. But only in this form can a node refuse a change by an unset variable.
            parts.append(_Part(key, None))
        else:
            parts.append(_condition(key, "eq", value, place, time_format))
    return parts


def _is_has(key: str, value: object) -> bool:
    """Without "one" or "many", $has is a field."""
    return key == "$has" and isinstance(value, Mapping) and ("one" in value or "many" in value)


def _encode_relation(what: str, given: Any, kinds: Sequence[str], time_format: _TimeFormat) -> tuple[str, Document]:
    """Takes $has or a part of a join. Returns its kind, and a copy with the collection's name and the filter's JSON."""
    found = [kind for kind in kinds if kind in given] if isinstance(given, Mapping) else []
    if len(found) != 1:
        raise TypeError(f"{what} must be a dict that has a collection under one of the keys {', '.join(kinds)}.")
    if not isinstance(given.get("by"), str):
        raise TypeError(f'{what} needs "by": the name of the field that holds the id.')
    [kind] = found
    relation: Document = {kind: _collection_name(given[kind]), **{key: given[key] for key in given if key != kind}}
    model = getattr(given[kind], "_model", None)
    if kind != "one":
        _require_query_names(model, _listed_paths(given["by"]))
    if "filter" in given:  # None is refused, since an unset variable must not widen a check of permissions.
        selection = _for_related(relation[kind], lambda: _encode_filter(given["filter"], time_format, model))
        relation["filter"] = selection.whole
    return kind, relation


def _filtered_collections(encoded: Document) -> Iterator[str]:
    """Yields the collection of each $has."""
    for key, value in encoded.items():
        if _is_has(key, value):
            yield value["one" if "one" in value else "many"]
            yield from _filtered_collections(value.get("filter", {}))
        elif key in _JUNCTIONS:
            for inner in value if isinstance(value, list) else [value]:
                yield from _filtered_collections(inner)


def _refuse_has(encoded: Document, message: str) -> None:
    if any(_filtered_collections(encoded)):
        raise TypeError(message)


def _refuse_ne_with_list(encoded: Document) -> None:
    """In a change, such a filter is nearly always meant as notIn, and would select every document."""
    for key, value in encoded.items():
        for inner in (value if isinstance(value, list) else [value]) if key in _JUNCTIONS else ():
            _refuse_ne_with_list(inner)
        if key not in _JUNCTIONS and isinstance(value, dict):
            if isinstance(value.get("ne"), list):
                raise TypeError(f'The filter on "{key}" has a list for ne, which takes one value. Use notIn.')
            _refuse_ne_with_list(value.get("any", {}))


def _key_of_field(name: str) -> str:
    """$and, $or and $not are always operators, so a filter needs a JSON pointer for a field of such a name."""
    return f"/{name}" if name in _JUNCTIONS else name


def _junction(key: str, value: object, place: _Place, time_format: _TimeFormat) -> _Part:
    inner: _Place = place if place == "element" else "alternative" if (key, place) == ("$or", "top") else "nested"
    if key == "$not" and isinstance(value, Mapping):
        return _Part(key, _join(_parts(value, inner, time_format)))
    if key == "$not" or not isinstance(value, Iterable) or isinstance(value, (str, Mapping)):
        takes = "a filter" if key == "$not" else "a list of filters"
        raise _wrong(f"The value of {key}", value, f'{takes}. For a field of that name, write "/{key}"')
    filters = [_parts(each, inner, time_format) for each in value]
    joined = [_join(parts) for parts in filters]
    if inner != "alternative" or not all(len(parts) == 1 and parts[0].url for parts in filters):
        return _Part(key, joined)
    return _Part(key, joined, [each for [part] in filters for each in part.url] or ["id:exists=false"])


def _condition(field: str | None, operator: object, operand: Any, place: _Place, time_format: _TimeFormat) -> _Part:
    """Without a field, the operator tests an element itself."""
    name = "any" if field is None else field
    if not isinstance(operator, str) or not (operator.isascii() and operator.isalpha()):
        raise _wrong(f'An operator in the filter on "{name}"', operator, 'a name such as "eq" or "lt"')
    operator = str.__str__(operator)
    if operator == "any":
        return _Part(*_entry(field, operator, _join(_parts(operand, "element", time_format))))
    if operator in _FIELD_OPERATORS:
        if not isinstance(operand, str):
            raise _wrong(f'The value of {operator} in the filter on "{name}"', operand, "the name of another field")
        return _Part(*_entry(field, operator, str.__str__(operand)))
    if operator in ("eq", "ne") and isinstance(operand, (list, tuple, Mapping)):
        # This is a copy, since the caller may change the value between two pages.
        return _Part(*_entry(field, operator, json.loads(_stringify(operand, time_format), parse_float=Decimal)))
    is_list = operator in _LIST_OPERATORS and isinstance(operand, _LISTS)
    values = [_scalar(name, operator, value, time_format) for value in (operand if is_list else [operand])]
    # A node would see a list of one value, which excludes nothing if that is None or a text such as "ada,bob".
    if not is_list and operator in _LIST_OPERATORS:
        raise TypeError(f'The filter on "{name}" has a single value in place of the list for {operator}. Pass a list.')
    texts = [_stringify(value) for value in values]
    if operator in _ORDER_OPERATORS and not isinstance(values[0], str):
        return _Part(*_entry(field, operator, values[0]))
    spellings = [text for value, text in zip(values, texts) if value is not None and not isinstance(value, str)]
    entry = _widened_entry(field, operator, values, spellings, is_list)
    if place in ("nested", "element") or "null" in texts:
        return _Part(*entry)
    return _Part(*entry, _in_url(name, operator, texts, ":or" if place == "alternative" else ""))


def _entry(field: str | None, operator: str, operand: object) -> tuple[str, Any]:
    return (operator, operand) if field is None else (field, {operator: operand})


def _widened_entry(
    field: str | None, operator: str, values: list[Any], spellings: list[str], is_list: bool
) -> tuple[str, Any]:
    """Returns a condition that also takes the `spellings`, which are the numbers and booleans as text."""
    def entry_with(some: list[Any]) -> tuple[str, Any]:
        return _entry(field, operator, some if is_list else some[0])

    if not spellings or operator in _BOOLEAN_OPERATORS:
        return entry_with(values)
    if operator in _TEXT_OPERATORS:
        return entry_with([value for value in values if isinstance(value, str)] + spellings)
    with_list = {"eq": "in", "ne": "notIn"}.get(operator, operator)
    if field is not None and with_list in _LIST_OPERATORS and len(values) + len(spellings) <= _LIST_VALUES_MAX:
        return _entry(field, with_list, values + spellings)
    junction = "$and" if operator in ("ne", "notIn", "notContains") else "$or"
    return junction, [dict([entry_with(values)]), dict([entry_with(spellings)])]


def _in_url(field: str, operator: str, texts: list[str], suffix: str) -> list[str]:
    """Returns the query parameters, or none if a URL would change the condition's meaning. Strings keep their quotes,
    so that no text is read as a number or a list."""
    if not texts:
        # A URL cannot hold an empty list. Every document has an id, so this condition matches none. An empty notIn
        # stays in JSON, where a node can see that it would make a change select everything.
        return [] if operator == "notIn" else [f"id:exists{suffix}=false"]
    if "=" in field:  # A read's `where` ends a name at its first "=".
        return []

    name, values = _escaped(field), ",".join(map(_escaped, texts))
    return [f"{name}:{operator}{suffix}={values}"]


def _scalar(field: str, operator: str, operand: object, time_format: _TimeFormat) -> object:
    """Returns a date or a UUID as text, and any other valid operand as it is."""
    if type(operand) in (str, int) and operator not in _BOOLEAN_OPERATORS:
        return operand
    value, takes = operand.value if isinstance(operand, Enum) else operand, ""
    if value is not None and not isinstance(value, (str, int, float, Decimal, date)) and not _is_uuid(value):
        takes = "a string, a number, a boolean, a date or None"
    elif (value is None or isinstance(value, bool)) and operator in _ORDER_OPERATORS + _TEXT_OPERATORS:
        takes = "a string, a number or a date"  # A node would compare with the text "null" or "false".
    elif operator in _SEARCH_OPERATORS and value is None:
        takes = f'a string, a number or a boolean. {{"{field}.*": {{"eq": None}}}} finds None in an array'
    elif operator in _BOOLEAN_OPERATORS and not isinstance(value, bool):
        takes = "True or False"
    if takes:
        raise _wrong(f'The value of {operator} in the filter on "{field}"', value, takes)
    if value is None or isinstance(value, (str, int, float, Decimal)):
        return value
    return _encode_other(time_format, value)
