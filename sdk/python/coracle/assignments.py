"""Reads from a method's bytecode whether it can assign certain fields of its instance.

Any use of `self` that is not known here counts as an assignment. So the instructions of a newer Python can only make
the client run a validator that it could have skipped."""

from __future__ import annotations

import dis
import types
from collections.abc import Container
from typing import Any


def _may_assign(method: object, names: Container[str], fields: Container[str]) -> bool:
    """`fields` are all those of the class. Another attribute may be a method or a property, which can do anything."""
    if not isinstance(method, types.FunctionType) or not method.__code__.co_argcount:
        return True
    code = method.__code__
    own_name = code.co_varnames[0]
    if own_name in code.co_cellvars or "super" in code.co_names:  # An inner function or a base gets the instance.
        return True

    instructions = list(dis.get_instructions(code))
    for instruction, following in zip(instructions, instructions[1:]):
        # From Python 3.13 on, one instruction may load two variables. The next one uses the last of them.
        variables = instruction.argval if isinstance(instruction.argval, tuple) else (instruction.argval,)
        if "FAST" not in instruction.opname or own_name not in variables:
            continue
        if own_name in variables[:-1]:
            return True

        use, attribute = following.opname, following.argval
        reads_field = use in ("LOAD_ATTR", "LOAD_METHOD") and attribute in fields
        assigns_other_field = use == "STORE_ATTR" and attribute in fields and attribute not in names
        if not (reads_field or assigns_other_field or use == "RETURN_VALUE"):
            return True
    return False


def _assigns_alike(method: Any, fields: Container[str]) -> bool:
    """Tells whether each call of the method that returns has read and assigned the same fields."""
    if _may_assign(method, (), fields):
        return False
    has_handlers = bool(getattr(method.__code__, "co_exceptiontable", b""))  # Before Python 3.11, they are jumps.
    return not has_handlers and not any(each.is_jump_target for each in dis.get_instructions(method))
