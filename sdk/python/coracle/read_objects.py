"""Remembers which instances a read has made, for the models of collections with the option `masked`.

A constructor masks a new value just as a read masks the stored one. Only the object's origin tells them apart."""

from __future__ import annotations

import weakref
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from .models import _is_model

_masked_models: set[object] = set()
_read_objects: weakref.WeakValueDictionary[int, object] = weakref.WeakValueDictionary()


def _referent(instance: object) -> object:
    """pydantic 1 allows no weak reference to an instance, but to a set that each has of its own."""
    return instance if hasattr(instance, "__weakref__") else getattr(instance, "__fields_set__", instance)


def _was_read(instance: object) -> bool:
    return id(_referent(instance)) in _read_objects


def _note_read(value: Any) -> Any:
    """Notes each instance within the value, and returns the value."""
    parts: Any = ()
    if isinstance(value, (list, tuple)):
        parts = value
    elif isinstance(value, Mapping):
        parts = value.values()
    elif _is_model(type(value)) and not _was_read(value):  # A model's code may link an instance to its holder.
        with suppress(TypeError):  # A dataclass with slots has no weak references.
            _read_objects[id(_referent(value))] = _referent(value)
            parts = getattr(value, "__dict__", {}).values()
    for part in parts:
        _note_read(part)
    return value
