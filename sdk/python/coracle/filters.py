"""Turns a filter into the two forms that nodes take: conditions in a URL, and JSON.

A filter means the same in both. In a URL, a number or a boolean also equals its text, so the JSON names that text too.
Conditions go into the URL where they can, since that form is shorter. But a URL has no types, so the number of a
range is sent only in JSON. No mistake may drop or change a condition, since that could widen a delete."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Any, Literal, NamedTuple

from .arguments import _collection_name, _escaped, _wrong
from .calls import _checks_options
from .errors import Document
from .microseconds import _for_related
from .names import _listed_paths, _require_filter_names, _require_query_names
from .operators import Filter, Operators, _function_name, exists
from .values import _encode_other, _is_uuid, _kind_of, _stringify, _TimeFormat

# An "alternative" stands directly in the outermost $or, and an "element" anywhere in some().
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
        return self.narrowed(_encode_filter({field: exists()}))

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


def _parts(conditions: Any, place: _Place, time_format: _TimeFormat) -> list[_Part]:
    if not isinstance(conditions, (dict, Mapping)):
        if place == "element" and _kind_of(conditions) == "operators":
            return [_condition(None, name, operand, place, time_format) for name, operand in conditions._conditions]
        example = '{"sku": "oar"}, or an operator such as eq(5)' if place == "element" else '{"status": "open"}'
        raise _wrong("The filter", conditions, f"a dict, such as {example}")
    parts = []
    for key, value in conditions.items():
        if not isinstance(key, str):
            raise _wrong("A field of the filter", key, "a string")
        key = str.__str__(key)
        if key in _JUNCTIONS:
            parts.append(_junction(key, value, place, time_format))
        elif type(value) in (str, int):  # These are the most common, and the tests below are slower.
            parts.append(_condition(key, "eq", value, place, time_format))
        elif _kind_of(value) == "operators":
            parts += _chain_parts(key, value, place, time_format)
        elif _is_has(key, value):
            if place == "element":
                raise TypeError('$has does not work within some(). Give its "by" a path such as "lines.*.item_id".')
            parts.append(_Part(key, _encode_relation("$has", value, ("one", "many"), time_format)[1]))
        elif isinstance(value, (Mapping, *_LISTS)):
            raise _container_error(key, value, time_format)
        else:
            parts.append(_condition(key, "eq", value, place, time_format))
    return parts


def _chain_parts(field: str, chain: Operators, place: _Place, time_format: _TimeFormat) -> list[_Part]:
    parts = [_condition(field, operator, operand, place, time_format) for operator, operand in chain._conditions]

    # A range of numbers is one part, since two parts on one field need an $and. A repeated operator does need that.
    if len(parts) > 1 and not any(part.url for part in parts):
        if len({operator for operator, _ in chain._conditions if operator in _ORDER_OPERATORS}) == len(parts):
            return [_Part(field, {operator: bound for part in parts for operator, bound in part.value.items()})]
    return parts


def _container_error(field: str, value: Any, time_format: _TimeFormat) -> TypeError:
    """A dict or a list may come from a user, so the program must say what it means."""
    problem = f'The filter on "{field}" is a {type(value).__name__}'
    if not isinstance(value, Mapping):
        return TypeError(f"{problem}. Write is_in(values) for any of its values, or eq(values) for the whole array.")
    if not value or not _OPERATORS.issuperset(value):
        return TypeError(
            f'{problem}. Write eq(value) to compare the whole value, a path such as "{field}.name" for a field in it, '
            "or an operator such as lt(5)."
        )
    chain = _saved_chain(field, value)
    _chain_parts(field, chain, "nested", time_format)  # This raises if the call that the error shows would fail too.
    return TypeError(
        f"{problem}, but only functions are operators. Write {chain!r:.500}, or eq(value) to compare the whole value."
    )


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
                raise TypeError(f'The filter on "{key}" has a list for ne(), which takes one value. Use not_in().')
            _refuse_ne_with_list(value.get("filter" if _is_has(key, value) else "any", {}))


def _key_of_field(name: str) -> str:
    """$and, $or and $not are always operators, so a filter needs a JSON pointer for a field of such a name."""
    return f"/{name}" if name in _JUNCTIONS else name


def _junction(key: str, value: object, place: _Place, time_format: _TimeFormat) -> _Part:
    inner: _Place = place if place == "element" else "alternative" if (key, place) == ("$or", "top") else "nested"
    if key == "$not" and (isinstance(value, Mapping) or (place, _kind_of(value)) == ("element", "operators")):
        return _Part(key, _join(_parts(value, inner, time_format)))
    if key == "$not" or not isinstance(value, Iterable) or isinstance(value, (str, Mapping)):
        takes = "a filter" if key == "$not" else "a list of filters"
        raise _wrong(f"The value of {key}", value, f'{takes}. For a field of that name, write "/{key}"')
    filters = [_parts(each, inner, time_format) for each in value]
    joined = [_join(parts) for parts in filters]
    if inner != "alternative" or not all(len(parts) == 1 and parts[0].url for parts in filters):
        return _Part(key, joined)
    return _Part(key, joined, [each for [part] in filters for each in part.url] or ["id:exists=false"])


def _condition(field: str | None, operator: str, operand: Any, place: _Place, time_format: _TimeFormat) -> _Part:
    """Without a field, the operator tests an element itself."""
    name = "some()" if field is None else field
    is_whole = operator in ("eq", "ne") and isinstance(operand, (list, tuple, Mapping))
    # A node would take the operator's name for a field of the element, and the dict for that field's operators.
    if field is None and (operator == "any" or (is_whole and isinstance(operand, Mapping))):
        call = f"{_function_name(operator)}(...)"
        raise TypeError(f'some() cannot have this {call} for the element itself. Use a path: {{"lines.*": {call}}}.')
    if operator == "any":
        return _Part(*_entry(field, operator, _join(_parts(operand, "element", time_format))))
    if operator in _FIELD_OPERATORS:
        if not isinstance(operand, str):
            raise _wrong_operand(name, operator, operand, "the name of another field")
        return _Part(*_entry(field, operator, str.__str__(operand)))
    if is_whole:
        # This is a copy, since the caller may change the value between two pages.
        return _Part(*_entry(field, operator, json.loads(_stringify(operand, time_format), parse_float=Decimal)))

    is_list = operator in _LIST_OPERATORS
    if is_list and not isinstance(operand, _LISTS):  # As a list of one value, "ada,bob" would exclude nothing.
        raise _wrong_operand(name, operator, operand, "a list")
    values = [_scalar(name, operator, value, time_format) for value in (operand if is_list else [operand])]
    texts = [_stringify(value) for value in values]
    if operator in _ORDER_OPERATORS and not isinstance(values[0], str):
        return _Part(*_entry(field, operator, values[0]))
    spellings = [text for value, text in zip(values, texts) if not isinstance(value, str)]
    entry = _widened_entry(field, operator, values, spellings, is_list)
    if place in ("nested", "element"):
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
    value = operand.value if isinstance(operand, Enum) else operand
    if operator in _BOOLEAN_OPERATORS and not isinstance(value, bool):
        raise _wrong_operand(field, operator, value, "True or False")
    if isinstance(value, bool) and operator in _ORDER_OPERATORS + _TEXT_OPERATORS:
        # A node would compare with the text "false".
        raise _wrong_operand(field, operator, value, "a string, a number or a date")
    if isinstance(value, (str, int, float, Decimal)):
        return value
    if not isinstance(value, date) and not _is_uuid(value):
        raise _wrong_operand(field, operator, value, "a string, a number, a boolean or a date")
    return _encode_other(time_format, value)


def _wrong_operand(field: str, operator: str, operand: object, takes: str) -> TypeError:
    if operand is not None:
        return _wrong(f'The value of {_function_name(operator)}() in the filter on "{field}"', operand, takes)
    forms = "is_null() for null or a missing field, exists().is_null() for a stored null alone, or is_not_null()"
    if operator in _SEARCH_OPERATORS or "*" in field:
        forms += ". For null in an array, give the array some(is_null())"
    if operator in ("in", "notIn"):
        forms += ". Beside a list, write is_not_null().not_in(values), or an $or of is_null() and is_in(values)"
    return TypeError(f'The filter on "{field}" has None, which is no value. Is a variable unset? Write {forms}.')


# ---- Saved filters


@_checks_options
def trusted_filter(filter: Mapping[str, Any]) -> Filter:
    """Turns a saved filter in JSON, such as {"price": {"lt": 5}}, into one with functions. Each dict in it becomes
    operators, so put no value from a user into it."""
    if not isinstance(filter, Mapping):
        raise _wrong("The argument of trusted_filter()", filter, 'a dict, such as {"status": "open"}')
    converted: Filter = _saved_filter(filter, False)
    return converted


def _saved_filter(saved: Any, is_element: bool) -> Any:
    """It leaves mistakes to the encoder."""
    if not isinstance(saved, Mapping):
        return saved
    converted: Document = {}
    on_element: Document = {}
    for key, value in saved.items():
        if key in _JUNCTIONS and isinstance(value, Iterable) and not isinstance(value, (str, Mapping)):
            converted[key] = [_saved_filter(each, is_element) for each in value]
        elif key in _JUNCTIONS:
            converted[key] = _saved_filter(value, is_element)
        elif _is_has(key, value):
            converted[key] = {**value, "filter": _saved_filter(value["filter"], False)} if "filter" in value else value
        elif isinstance(value, Mapping):
            converted[key] = _saved_chain(key, value)
        elif is_element and key in _OPERATORS and _kind_of(value) != "operators":
            on_element[key] = value
        else:
            converted[key] = value
    if not on_element:
        return converted
    chain = _saved_chain("any", on_element)
    return {"$and": [chain, converted]} if converted else chain


def _saved_chain(field: str, saved: Any) -> Operators:
    """An unknown operator passes, since the node's error suggests the right one."""
    if not isinstance(saved, Mapping) or not saved:
        raise TypeError(f'The filter on "{field}" has no operator.')
    conditions: list[tuple[str, Any]] = []
    for name, operand in saved.items():
        if name == "$and" and isinstance(operand, list) and operand:  # JavaScript saves a repeated operator so.
            conditions += [condition for each in operand for condition in _saved_chain(field, each)._conditions]
        elif isinstance(name, str) and name.isascii() and name.isalpha():
            conditions.append((str.__str__(name), _saved_filter(operand, True) if name == "any" else operand))
        else:
            raise _wrong(f'An operator in the filter on "{field}"', name, 'a name such as "eq" or "lt"')
    return Operators(tuple(conditions))
