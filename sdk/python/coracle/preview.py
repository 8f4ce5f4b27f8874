"""Applies a patch as a node does, so that a transaction can read what it has patched, and a model can check a
patch's result. The node's result is the one that is stored."""

from __future__ import annotations

import copy
import decimal
import re
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from .errors import Conflict, Document
from .patches import _is_position

_MISSING: Any = object()
_SUM_DIGITS_MAX = 1000
_NULL_FOR_ELEMENT = "None removes no element of an array"
_is_pointer = re.compile("(/([^/~]|~[01])*)*").fullmatch


def _patch_error(reason: str, code: str = "patch_not_applicable") -> Conflict:
    detail = f"The patch does not fit its document: {reason}."
    return Conflict({"code": code, "status": 422, "detail": detail})


def _as_decimal(value: object) -> Decimal | None:
    return Decimal(str(value)) if isinstance(value, (int, float, Decimal)) and not isinstance(value, bool) else None


def _is_equal(a: object, b: object) -> bool:
    """Unlike ==, this takes True for no number, and a float for the decimal number that it prints as."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(_is_equal(a[field], b[field]) for field in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(_is_equal, a, b))
    x, y = _as_decimal(a), _as_decimal(b)
    return a == b if x is None and y is None else x == y


def _merge(target: object, patch: object) -> Any:
    if not isinstance(patch, dict):
        return patch
    if isinstance(target, list):
        if not patch or any(_child(target, name) is _MISSING for name in patch):
            raise _patch_error("a dict for an array must name existing elements. To replace the array, use set_to()")
        for name, value in patch.items():
            if value is None:
                raise _patch_error(_NULL_FOR_ELEMENT)
            target[int(name)] = _merge(target[int(name)], value)
        return target
    merged = {} if target is None else target
    if not isinstance(merged, dict):
        raise _patch_error("it has a dict for a value that is no dict. To replace that, use set_to()")
    for field, value in patch.items():
        if value is None:
            merged.pop(field, None)
        else:
            merged[field] = _merge(merged.get(field), value)
    return merged


def _child(holder: object, step: str) -> Any:
    if isinstance(holder, list) and _is_position(step) and int(step) < len(holder):
        return holder[int(step)]
    return holder.get(step, _MISSING) if isinstance(holder, dict) else _MISSING


class _Slot:
    """The place that a JSON pointer names, and its value before any change. `root` has the document under ""."""

    def __init__(self, root: Document, pointer: object, operation: Document | None = None) -> None:
        if not isinstance(pointer, str) or not _is_pointer(pointer):
            raise _patch_error(f"{pointer!r} is no JSON pointer", "invalid_patch")
        steps = [step.replace("~1", "/").replace("~0", "~") for step in pointer.split("/")]
        given = operation or {}
        makes_parents = given.get("parents") is True and given.get("op") not in ("copy", "move")
        self._step, self.merges = steps[-1], makes_parents and _as_decimal(given.get("merge")) is not None
        self._holder: Any = root
        for step in steps[:-1]:
            if makes_parents and isinstance(self._holder, dict) and self._holder.get(step) is None:
                self._holder[step] = {}
            elif self.merges and _child(self._holder, step) is None:
                self._holder[int(step)] = {}
            self._holder = _child(self._holder, step)
        self.pointer, self.value = pointer, _child(self._holder, self._step)

    def is_element(self) -> bool:
        return isinstance(self._holder, list) and self.value is not _MISSING

    def existing(self) -> Any:
        if self.value is _MISSING:
            raise _patch_error(f'"{self.pointer}" is missing')
        return self.value

    def elements(self) -> list[Any]:
        if self.value is None or (self.value is _MISSING and isinstance(self._holder, dict)):
            return []
        if not isinstance(self.value, list):
            raise _patch_error(f'"{self.pointer}" is no array')
        return self.value

    def add(self, value: object) -> None:
        holder, step = self._holder, self._step
        if isinstance(holder, dict):
            holder[step] = value
        elif isinstance(holder, list) and (step == "-" or (_is_position(step) and int(step) <= len(holder))):
            holder.insert(len(holder) if step == "-" else int(step), value)
        else:
            raise _patch_error(f'there is no place for "{self.pointer}"')

    def set(self, value: object) -> None:
        if isinstance(self._holder, list):
            self.remove()  # This fails for a missing element, which only `add` may create.
        self.add(value)

    def remove(self) -> Any:
        self.existing()
        return self._holder.pop(int(self._step) if isinstance(self._holder, list) else self._step)


def _incremented(slot: _Slot, operation: Document) -> Decimal:
    if any(_as_decimal(operation[name]) is None for name in ("from", "min", "max") if name in operation):
        raise _patch_error("from, min and max must be numbers", "invalid_patch")
    start = _as_decimal(operation.get("from") if slot.value is _MISSING else slot.value)
    step, low, high = (_as_decimal(operation.get(name)) for name in ("value", "min", "max"))
    if start is None or step is None:
        raise _patch_error(f'"{slot.pointer}" or its increment is no number')
    context = decimal.Context(prec=_SUM_DIGITS_MAX, traps=[])
    total = context.add(start, step)
    if context.flags[decimal.Inexact]:
        raise _patch_error(f'the sum in "{slot.pointer}" is too long')
    if (low is not None and total < low) or (high is not None and total > high):
        raise _patch_error(f'"{slot.pointer}" would pass its limit', "increment_out_of_range")
    return total


def _operate(document: Document, patch: list[Any], parse: Callable[[bytes], Any]) -> Any:
    root = {"": document}
    for operation in patch:
        if not isinstance(operation, dict):
            raise _patch_error("an operation is no dict", "invalid_patch")
        op, value = operation.get("op"), operation.get("value")
        slot = _Slot(root, operation.get("path"), operation)
        if "value" not in operation and op not in ("remove", "copy", "move"):
            raise _patch_error(f"the operation {op!r} has no value", "invalid_patch")
        if op == "add":
            (slot.set if slot.merges else slot.add)(value)
        elif op == "remove":
            if slot.merges and slot.is_element():
                raise _patch_error(_NULL_FOR_ELEMENT)
            slot.remove()
        elif op == "replace":
            slot.existing()
            slot.set(value)
        elif op == "copy":
            slot.add(copy.deepcopy(_Slot(root, operation.get("from")).existing()))
        elif op == "move":
            if slot.pointer.startswith(f"{operation.get('from')}/"):
                raise _patch_error(f'"{slot.pointer}" is inside the value that moves')
            moved = _Slot(root, operation.get("from")).remove()
            _Slot(root, slot.pointer).add(moved)  # The removal may have shifted an array.
        elif op == "test":
            if not _is_equal(slot.value, value):
                raise _patch_error(f'"{slot.pointer}" has another value', "patch_test_failed")
        elif op == "increment":
            slot.set(parse(f"{_incremented(slot, operation):f}".encode()))
        elif op in ("include", "exclude"):
            others = [each for each in slot.elements() if not _is_equal(each, value)]
            if (len(others) == len(slot.elements())) == (op == "include"):
                slot.set([*others, value] if op == "include" else others)
        else:
            raise _patch_error(f"the operation {op!r} is unknown", "invalid_patch")
    return root.get("")


def _apply_patch(document: Document, patch: object, parse: Callable[[bytes], Any]) -> Document:
    """Returns the patched document. It may change both arguments. `parse` gives sums the client's types of numbers."""
    id = document["id"]
    result = _operate(document, patch, parse) if isinstance(patch, list) else _merge(document, patch)
    if not isinstance(result, dict) or str(result.get("id", id)) != str(id):
        raise _patch_error("the result is no document with this id")
    return {"id": id, **result}
