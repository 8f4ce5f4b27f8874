"""The exact types of a simple model of pydantic 2. They spare its writes the trial reads of model_writes.py.

An instance whose values have exactly the declared types reads back as it is. A stored document that is spelt as the
client would write it loses nothing when an instance's values replace its own. pydantic reads a page of such
documents straight from its bytes. Anything else takes the general way."""

from __future__ import annotations

import functools
import re
import sys
import types
from collections.abc import Callable
from datetime import datetime
from typing import Any

from .errors import Document
from .layouts import _Layout, _layout_of

_TYPES_OF_KINDS = {"str": str, "int": int, "float": float, "bool": bool, "datetime": datetime, "list": list}
_SKIPPED_AFTER_FAILURE = 20  # At most one document in about so many is then read twice.
_is_written_time = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", re.ASCII).fullmatch


class _OtherShape(Exception):
    """A value does not have its declared type, or a model has a type that no shape describes."""


class _ExactShape:
    """Describes a scalar, an array with `elements`, or an object with `fields`."""

    def __init__(self, layout: _Layout, enclosing: tuple[_Layout, ...] = ()) -> None:
        cls, self.types = None, set[type]()
        while layout.kind not in _TYPES_OF_KINDS and layout.kind != "model-fields":
            if layout in enclosing or len(layout.options) != 1:  # A recursive model would have no end.
                raise _OtherShape
            if layout.kind == "nullable":
                self.types.add(type(None))
            if cls and layout.cls not in (None, cls):
                raise _OtherShape
            cls, enclosing, layout = cls or layout.cls, (*enclosing, layout), layout.options[0]
        if bool(cls) != (layout.kind == "model-fields") or (layout.kind == "list" and not layout.elements):
            raise _OtherShape  # It is a RootModel, or a list of anything.

        self._is_time = layout.kind == "datetime"
        own_type = cls or _TYPES_OF_KINDS[str(layout.kind)]
        self._json_types = self.types | {dict if cls else str if self._is_time else own_type}
        self.types.add(own_type)
        self._elements = layout.elements and _ExactShape(layout.elements, enclosing)
        self._is_scalar = not (cls or self._elements)

        self.fields = {field.name: _ExactShape(field.layout, enclosing) for field in layout.fields}
        self._names = tuple(self.fields)
        self._field_types = [(name, shape.types) for name, shape in self.fields.items()]
        self._field_json_types = [(name, shape._json_types) for name, shape in self.fields.items()]
        self._times = [name for name, shape in self.fields.items() if shape._is_time]
        self._nested = [(name, shape) for name, shape in self.fields.items() if not shape._is_scalar]

    def dump(self, instance: object) -> Document | None:
        """Returns a copy of the fields, or None unless all values have exactly their declared types."""
        try:
            return self._copy_object(instance) if type(instance) in self.types else None
        except _OtherShape:
            return None

    def _copy_object(self, instance: object) -> Document:
        fields = instance.__dict__.copy()
        if tuple(fields) != self._names:
            raise _OtherShape
        for name, allowed in self._field_types:
            if type(fields[name]) not in allowed:
                raise _OtherShape
        for name, shape in self._nested:
            if (value := fields[name]) is not None:
                fields[name] = shape._copy_array(value) if shape._elements else shape._copy_object(value)
        return fields

    def _copy_array(self, values: list[Any]) -> list[Any]:
        shape = self._elements
        assert shape
        if not shape.types.issuperset(map(type, values)):
            raise _OtherShape
        if shape._is_scalar:
            return values.copy()
        copy = shape._copy_array if shape._elements else shape._copy_object
        return [None if each is None else copy(each) for each in values]

    def is_written_form(self, stored: Document) -> bool:
        """Tells whether the document has each field as the time format "javascript" writes it. Only its top level may
        have further fields."""
        try:
            return self._is_written({name: stored[name] for name in self._names})
        except KeyError:
            return False

    def _is_written(self, value: Any) -> bool:
        """Takes a value of one of its JSON types."""
        if value is None:
            return True
        if self._is_scalar:
            return not self._is_time or _is_written_time(value) is not None
        if shape := self._elements:
            return shape._json_types.issuperset(map(type, value)) and all(map(shape._is_written, value))
        if tuple(value) != self._names:
            return False
        for name, allowed in self._field_json_types:
            if type(value[name]) not in allowed:
                return False
        for name in self._times:
            if value[name] is not None and not _is_written_time(value[name]):
                return False
        for name, shape in self._nested:
            if not shape._is_written(value[name]):
                return False
        return True

    def reads_id(self, id: object) -> bool:
        """Tells whether the model surely takes this id."""
        return "id" not in self.fields or (type(id) in (str, int) and type(id) in self.fields["id"].types)


@functools.lru_cache(maxsize=1024)
def _shape_of_model(model: Any) -> _ExactShape | None:
    """Returns None unless the model dumps directly, and has no aliases, computed fields or own ways to convert."""
    layout = _layout_of(model)
    if not layout.dumps_directly or layout.has_unstored_names:
        return None
    if not all(method.__module__.startswith("pydantic.") for method in (model.model_dump, model.model_validate)):
        return None
    try:
        return _ExactShape(layout)
    except _OtherShape:
        return None


class _Instances(list[Any]):
    """The documents of a page, as instances that have their stored ids."""


@functools.lru_cache(maxsize=1024)
def _page_reader(model: Any) -> Callable[[bytes | bytearray], _Instances | None] | None:
    """Returns a function that reads an array of documents, or gives None if a value needs a conversion."""
    def read(data: bytes | bytearray) -> _Instances | None:
        try:
            return _Instances(adapter.validate_json(data, strict=True))
        except (TypeError, ValueError):
            return None

    shape = _shape_of_model(model)
    if not shape or "id" not in shape.fields or not (shape.reads_id(0) or shape.reads_id("")):
        return None
    # Most strings differ from document to document, so pydantic's cache of them would cost more than it saves.
    adapter = sys.modules["pydantic"].TypeAdapter(types.GenericAlias(list, model), config={"cache_strings": False})
    return read


@functools.lru_cache(maxsize=1024)
def _document_reader(model: Any) -> Callable[[bytearray], Any] | None:
    """Like _page_reader(), for one document."""
    read_page, skipped = _page_reader(model), 0

    def read(data: bytearray) -> Any:
        nonlocal skipped
        assert read_page
        if skipped > 0:
            skipped -= 1
        elif instances := read_page(b"[%b]" % data):
            return instances[0]
        else:  # The next documents probably need the same conversion, and would all be read twice.
            skipped = _SKIPPED_AFTER_FAILURE
        return None

    return read if read_page else None
