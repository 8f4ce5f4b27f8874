"""Tells which stored object has become which object of a write.

An instance lacks some stored values: the masked ones, and the fields that its model does not know. They belong to their
objects, and a program may move those. Only update() knows an object by its identity. In any other write, an array's
element must equal the one that was read."""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .errors import Document
from .layouts import _Layout, _layout_of
from .models import _is_model, _key_text
from .paths import _Path, _all_parts, _value_at, _with_value
from .round_trips import _ThroughJson, _fields_of


class _InstanceState:
    """An instance at one moment. update() takes this before and after its function, which may change the instance."""

    def __init__(self, instance: object, dump: Any, unknown: Sequence[_Path] = ()) -> None:
        self.instance, self.dump = instance, dump  # The instance is None if the model cannot read the document.
        self.unknown = unknown  # from _unknown_paths()
        self.elements: dict[_Path, object] = {}  # the nested objects and arrays, by their stored paths
        layout = _layout_of(type(instance))
        if unknown or layout.alters_values:
            self._find_elements(layout, instance, dump, ())

    def _find_elements(self, layout: _Layout, value: Any, form: Any, path: _Path) -> None:
        children: dict[Any, Any] = {}
        if isinstance(form, list) and isinstance(value, (list, tuple)):
            children = dict(enumerate(value))
        elif isinstance(form, dict) and isinstance(value, Mapping):
            children = {_key_text(key): child for key, child in value.items()}
        elif isinstance(form, dict) and _is_model(type(value)):
            values = _fields_of(value)
            children = {field.stored: values.get(field.name) for field in layout.choice_for(form).fields}
        for step, child in children.items():
            if isinstance(child_form := _value_at(form, (step,)), (dict, list)):
                self.elements[(*path, step)] = child
                self._find_elements(layout.child(step), child, child_form, (*path, step))


class _Edit:
    """The model reads `stored` as `before`, and the program has made `after` of that. The write would store `document`.
    `shown` returns the JSON that a read of a document would give, or _ABSENT."""

    def __init__(
        self, model: Any, stored: Document, before: _InstanceState, after: _InstanceState, document: Document,
        shown: Callable[[Document], Any], through_json: _ThroughJson,
    ) -> None:
        self.model, self.stored, self.before, self.after, self.shown = model, stored, before, after, shown
        # Values are compared as JSON. `stored` keeps the exact ones, which go back into the document.
        self.old, self.read, self.given, self._result = through_json([stored, before.dump, after.dump, document])

        old_paths = {id(each): path for path, each in before.elements.items() if each != ()}  # () is shared.
        self._same_objects = {at: old_paths[id(each)] for at, each in after.elements.items() if id(each) in old_paths}
        moved = [path for path, old in self._same_objects.items() if path != old]
        self._around_moves = {path[:end] for path in moved for end in range(len(path) + 1)}

        self.origins: dict[_Path, _Path] = {}  # the old path of each value that has one, by its new path
        self._untouched: set[_Path] = set()  # These stay as they are stored, so their parts are not in `origins`.
        self.keeps_order = functools.cache(self._try_order)
        self._follow(self.given, (), ())

    def is_untouched(self, path: _Path) -> bool:
        return any(path[:end] in self._untouched for end in range(len(path) + 1))

    def _follow(self, value: Any, path: _Path, old: _Path | None) -> None:
        """Notes the origins of a given value and its parts. `old` is the origin that its holder suggests."""
        if path in self._same_objects:
            old = self._same_objects[path]
        elif old and isinstance(value, dict) and self._equals_another(value, old):
            old = None  # It may be the other object that it now equals.

        stays = old == path and path not in self._around_moves
        if stays and _value_at(self._result, path) == _value_at(self.old, path):
            self._untouched.add(path)
            return

        # In an array that a read sorts or filters, a position that was read is not the stored one.
        if old is not None and not all(self.keeps_order(old[:i]) for i, at in enumerate(old) if isinstance(at, int)):
            old = None
        if old is not None:
            self.origins[path] = old

        if isinstance(value, dict):
            for name, inner in value.items():
                self._follow(inner, (*path, name), None if old is None else (*old, name))
        elif isinstance(value, list):
            equals = {} if old is None else self._equal_elements(value, path, old)
            for position, inner in enumerate(value):
                self._follow(inner, (*path, position), equals.get(position))

    def _equals_another(self, value: Document, old: _Path) -> bool:
        return value not in (_value_at(self.read, old), _value_at(self.old, old)) and repr(value) in self._read_objects

    @functools.cached_property
    def _read_objects(self) -> set[str]:
        return {repr(value) for path, value in _all_parts(self.read) if path and value and isinstance(value, dict)}

    def _equal_elements(self, elements: list[Any], path: _Path, old: _Path) -> dict[int, _Path]:
        """Returns the old path of each element that equals an old one, unless several equal ones could be meant."""
        stored, read = _value_at(self.old, old), _value_at(self.read, old)
        if not self.keeps_order(old):
            return {}
        same = {at: self._same_objects.get((*path, at)) for at in range(len(elements))}
        taken = set(same.values())

        olds, news = defaultdict(list), defaultdict(list)
        for at in (at for at in range(len(stored)) if (*old, at) not in taken):
            for text in {repr(stored[at]), repr(read[at])}:  # A patch has the stored elements.
                olds[text].append((*old, at))
        for at in (at for at in same if same[at] is None):
            news[repr(elements[at])].append(at)

        # Equal elements can be paired in their order, unless some have gone or come between them.
        is_appended = elements[:len(stored)] in (stored, read)
        certain = [text for text in news if is_appended or len(news[text]) == len(olds[text])]
        return {at: origin for text in certain for at, origin in zip(news[text], olds[text])}

    def _try_order(self, array: _Path) -> bool:
        """Tells whether a read leaves each element of the array in its place. A validator may sort or filter them."""
        stored, read = _value_at(self.stored, array), _value_at(self.read, array)
        if not (isinstance(stored, list) and isinstance(read, list) and len(stored) == len(read)):
            return False
        if self.before.instance is None or not _layout_of(self.model).alters_values:
            return True
        rotated = _with_value(self.stored, array, stored[1:] + stored[:1])
        return bool(_value_at(self.shown(rotated), array) == read[1:] + read[:1])
