"""The expressions of computed fields, of totals, and of compute() in a patch. Only a node evaluates them."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, Union

from .calls import _checks_options
from .errors import Document
from .filters import _encode_filter
from .names import _conditions_in, _Steps, _steps
from .patches import _is_position
from .values import _Change, _stringify, _TimeFormat

Expression = Union[str, int, float, Decimal, Mapping[str, Sequence[Any]]]


def _encode_expression(expression: object, encode_filter: Callable[[object], Document]) -> Any:
    """Returns a copy in which the filter of each `if` is JSON. The node checks all else."""
    def encode(value: object, operator: object = None) -> object:
        if isinstance(value, Mapping):
            return {name: encode(operands, name) for name, operands in value.items()}
        if isinstance(value, (list, tuple)):
            filters = 1 if operator == "if" else 0
            return [*map(encode_filter, value[:filters]), *map(encode, value[filters:])]
        return value

    return json.loads(_stringify(encode(expression)), parse_float=Decimal)


def _encode_for_model(expression: object, time_format: _TimeFormat, model: Any) -> object:
    """Takes an expression that reads only stored fields."""
    return _encode_expression(expression, lambda filter: _encode_filter(filter, time_format, model).whole)


def _operand_paths(expression: object, operator: object = None) -> Iterator[_Steps]:
    """Yields the paths that an expression reads, also in its filters."""
    if isinstance(expression, str):
        yield _steps(expression)
    elif isinstance(expression, Mapping):
        for name, operands in expression.items():
            yield from _operand_paths(operands, name)
    elif isinstance(expression, (list, tuple)):
        for at, each in enumerate(expression):
            is_filter = (operator, at) == ("if", 0)
            yield from (path for path, _ in _conditions_in(each)) if is_filter else _operand_paths(each)


# ---- In a patch


@_checks_options
def compute(expression: Expression) -> _Change:
    """Stores the result of an expression, such as {"round": [{"times": ["price", 1.1]}, 2]}. Its paths begin at the top
    of the document, and may not name another field that the same patch changes. A string in it is a path, so convert a
    user's value to a number first."""
    return _Change({"op": "compute", "value": expression})


def _may_overlap(read: _Steps, written: _Steps, is_top: bool = True) -> bool:
    if not read or not written:
        return True
    if read[0] in (written[0], "*"):
        return _may_overlap(read[1:], written[1:], False)
    # In a filter, a name also looks into the elements of an array.
    is_element = not is_top and _is_position(written[0]) is not None and not _is_position(read[0])
    return is_element and _may_overlap(read, written[1:], False)


def _refuse_dependent_fields(computation: Document, operations: list[Document]) -> None:
    """A node applies the operations in their order, but the order of a dict's keys must not decide the result."""
    reads = set(_operand_paths(computation["value"]))
    for other in operations:
        if other is not computation and any(_may_overlap(read, _steps(other["path"])) for read in reads):
            raise TypeError(
                f'compute() for "{computation["path"]}" reads "{other["path"]}", which the same patch changes. Write '
                "the new value into the expression, or choose the order of the operations with json_patch()."
            )


def _gives_integer(expression: object, is_integer_field: Callable[[_Steps], bool]) -> bool:
    """Tells whether the result is an integer for any document."""
    if isinstance(expression, str):
        return is_integer_field(_steps(expression))
    if not isinstance(expression, Mapping):
        return expression is None or type(expression) is int  # A node stores no result that is null.

    def is_whole(operator: str, operands: Sequence[Any]) -> bool:
        if operator == "round" and len(operands) == 2 and type(operands[1]) is int and operands[1] <= 0:
            return True
        return all(_gives_integer(each, is_integer_field) for each in operands[operator == "if":])

    return all(isinstance(each, (list, tuple)) and is_whole(operator, each) for operator, each in expression.items())
