"""Keeps the stored values that a model hides from the function of update().

A validator may mask, cap or round a value on each read. The function returns that output, although it has not touched
the value. update() would store it within a changed array, and where the stored value would now read differently.
The fields of the option `masked` always keep their values, also in other writes. For the others the client guesses.

A model also hides the fields that it lacks. If a changed array lost them, a table would reset them to their defaults.
"""

from __future__ import annotations

import functools
import itertools
import json
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Any, NamedTuple

from .derived import _changed_paths, _is_blank, _warn_of_differences
from .errors import Document, _is_from_signal, _warn_once
from .field_rules import _FieldRules, _rule_path
from .layouts import _ABSENT, _Layout, _layout_of, _value_at, _with_value, _with_values
from .models import _dump_model, _is_model, _key_text, _Path
from .round_trips import _fields_of, _Judge, _ThroughJson, _without_keys
from .warning_checks import _only_warning

_find_mask = re.compile("[*\N{BULLET}]{2}").search


class _InstanceState:
    """An instance at one moment. update() takes this before and after its function, which may change the instance."""

    def __init__(self, instance: object, dump: Any, unknown: Sequence[_Path] = ()) -> None:
        self.dump = dump
        self.unknown = unknown  # the stored fields within arrays that the model lacks, and that must stay
        self.elements: dict[_Path, object] = {}  # the nested objects and arrays, by their stored paths
        layout = _layout_of(type(instance))
        if unknown or "validator" in layout.deep_traits:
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


class _HiddenValue(NamedTuple):
    old_path: _Path
    path: _Path  # An element of an array may have moved.
    stored: Any
    shown: Any

    @property
    def is_masked(self) -> bool:
        return bool(_find_mask(str(self.shown))) and not _find_mask(str(self.stored))


class _EnclosingObjects:
    """The nested models in a document's JSON. Their other fields tell equal masks apart."""

    def __init__(self, model: Any, document: Document) -> None:
        self._texts = {
            path: _sorted_json(value) for path, value in _all_parts(document, ())
            if path and isinstance(value, dict) and functools.reduce(_Layout.child, path, _layout_of(model)).own_fields
        }

    def is_model(self, path: _Path) -> bool:
        return path in self._texts

    def around(self, path: _Path) -> dict[_Path, tuple[str, _Path]]:
        """Describes each model around the value, and the value's place in it. The innermost model is first."""
        ends = [end for end in reversed(range(len(path))) if self.is_model(path[:end])]
        return {path[:end]: (self._texts[path[:end]], path[end:]) for end in ends}


class _HiddenValues:
    def __init__(
        self, rules: _FieldRules, stored: Document, before: _InstanceState, new: object, after: Document,
        read: Callable[[Document], object], through_json: _ThroughJson,
    ) -> None:
        self._rules, self._model = rules, rules.model
        self._stored, self._before, self._new, self._after = stored, before, new, after
        self._read, self._through_json = read, through_json
        self._new_elements = _InstanceState(new, after, before.unknown).elements

    def restore(self, document: Document) -> Document:
        return self._restore_unknown(self.restore_masked(self._restore_validated(document)))

    def restore_masked(self, document: Document) -> Document:
        """Gives the fields of the option `masked` their stored values, unless the program has assigned others."""
        if not self._rules.masked:
            return document
        stored, before, after = self._through_json([self._stored, self._before.dump, self._after])
        old_paths = self._masked_origins(stored, before, after)
        values = {path: _value_at(self._stored, old) for path, old in old_paths.items()}
        # The program may have run the validator itself, as with dataclasses.replace(). That is no assignment.
        shown = self._shown(_with_values(document, values))
        kept = {}
        for path, old in old_paths.items():
            given, got = _value_at(after, path), _value_at(before, old)
            if given in (got, _value_at(shown, path)):
                document = _with_value(document, path, values[path])
                kept[path] = old
            elif given and isinstance(got, (list, dict)) and isinstance(values[path], (list, dict)):
                if len(got) < len(values[path]) and not _is_model(type(self._before.elements.get(old))):
                    raise self._mask_error(path)  # The change would drop the hidden elements.
        document = self._restore_copies(document, stored, before, after, kept)
        self._refuse_masks(stored, before, self._through_json(document))
        return document

    def _masked_origins(self, stored: Document, before: Document, after: Document) -> dict[_Path, _Path]:
        """Returns the old path of each masked value by its new path, each before those within it."""
        new_path = self._path_follower(lambda _: None)  # _restore_copies() judges the doubtful cases.
        followed = {old: new_path(old) for old in _common_parts(stored, before, ()) if self._rules.is_masked(old)}
        origins = {path: old for old, path in followed.items() if path}
        # An object brings its own values, also if it replaces another one or is now in several places.
        for path, old in self._same_objects.items():
            names = form if isinstance(form := _value_at(after, path), dict) else ()
            for inner in [(), *((name,) for name in names)]:
                origins.pop(path + inner, None)
                if followed.get(old + inner):
                    origins[path + inner] = old + inner
        return {path: origins[path] for path, _ in _all_parts(after, ()) if path in origins}

    @functools.cached_property
    def _same_objects(self) -> dict[_Path, _Path]:
        """The old path of each object or array that the function of update() has got and returned, by its new path."""
        old_paths = {id(each): path for path, each in self._before.elements.items() if each != ()}  # () is shared.
        return {path: old_paths[id(each)] for path, each in self._new_elements.items() if id(each) in old_paths}

    def _restore_copies(
        self, document: Document, stored: Document, before: Document, after: Document, kept: dict[_Path, _Path]
    ) -> Document:
        """Recognizes masks by their values, and raises if one may stand for several stored values. `kept` has the old
        paths of the values that are restored already."""
        sources, objects = self._mask_sources(stored, before), _EnclosingObjects(self._model, after)
        staying, settled = set(kept.values()), set(kept)
        for path, given in _all_parts(after, ()):
            if not self._rules.is_masked(path) or (_sorted_json(given),) not in sources:
                continue
            around = objects.around(path)
            key = (_sorted_json(given), *around.values())
            while key not in sources:  # The sources with the most equal objects around them are the candidates.
                key = key[:-1]
            candidates = sources[key]
            in_known_object = not around or next(iter(around)) in self._same_objects
            in_copy = len(key) > 1 and not in_known_object
            if path in kept:
                if in_copy:  # Another object with the same mask may have taken this place.
                    rivals = candidates.keys() - staying if kept[path] in candidates else candidates.keys()
                    if any(candidates[old] != _value_at(stored, kept[path]) for old in rivals):
                        raise self._mask_error(path)
                continue
            if any(path[:end] in settled for end in range(len(path))):
                continue
            if any(isinstance(step, int) for step in path) and not self._is_in_changed_array(path, document):
                continue
            if not in_copy:
                candidates = sources[key[:1]]
            hidden = [old for old, value in candidates.items() if value != given]
            if not hidden:
                continue
            if _is_blank(given) and not in_copy and (in_known_object or staying.issuperset(hidden)):
                continue  # The program has cleared the field, or has left it empty.
            # A new object may have the mask of another by chance, and a number may be meant as it is.
            is_copied = in_copy or (in_known_object and isinstance(given, str))
            real = candidates[hidden[0]]
            if not is_copied or real is _ABSENT or any(value != real for value in candidates.values()):
                raise self._mask_error(path)
            document = _with_value(document, path, _value_at(self._stored, hidden[0]))
            settled.add(path)
        return document

    def _mask_sources(self, stored: Document, before: Document) -> dict[tuple[object, ...], dict[_Path, Any]]:
        """Returns the stored values by how a read shows them: alone, and with each further object around them.
        A value is _ABSENT if a validator sorts or filters its array, so that its place is unknown."""
        sources: dict[tuple[object, ...], dict[_Path, Any]] = defaultdict(dict)
        objects = _EnclosingObjects(self._model, before)
        unaltered = {(_rule_path(self._model, path), repr(value)) for path, value in _leaves(stored, ())}
        shown_twice = self._shown(before)  # A copy may have run the validator again, which changes a hash.

        @functools.cache
        def keeps_order(array: _Path) -> bool:
            elements = _value_at(self._stored, array)
            return not isinstance(elements, list) or self._keeps_order(elements, _value_at(before, array), array)

        for path, shown in _all_parts(before, ()):
            if not self._rules.is_masked(path):
                continue
            real, has_parts = _value_at(stored, path), isinstance(shown, (dict, list))
            if not all(keeps_order(path[:i]) for i, step in enumerate(path) if isinstance(step, int)):
                if has_parts or (_rule_path(self._model, path), repr(shown)) in unaltered:
                    continue
                real = _ABSENT
            elif real is _ABSENT:
                real = shown  # A default hides nothing.
            if has_parts and type(real) is type(shown) and (len(real) == len(shown) or objects.is_model(path)):
                continue  # Each of its parts is a source.
            key = (_sorted_json(shown), *objects.around(path).values())
            for end in range(len(key)):
                sources[key[:end + 1]][path] = real
            if real != shown and isinstance(again := _value_at(shown_twice, path), str):
                sources[(_sorted_json(again),)][path] = real
        return sources

    def _refuse_masks(self, stored: Document, before: Document, document: Document) -> None:
        """Raises if a stored value is gone and a mask has come, as in a changed copy of an array's element."""
        def masked_values(holder: Document) -> Counter[tuple[_Path, str]]:
            return Counter(
                (_rule_path(self._model, path), repr(value)) for path, value in _leaves(holder, ())
                if self._rules.is_masked(path)
            )

        old, shown, new = map(masked_values, (stored, before, document))
        masks, lost = shown - old, old - new
        for field, text in new - old:
            is_mask = (field, text) in masks and any(each[0] == field for each in lost & (old - shown))
            if is_mask or (_find_mask(text) and any(each[0] == field for each in lost)):
                raise self._mask_error(field)

    def _mask_error(self, path: _Path) -> ValueError:
        return ValueError(
            f'The write would replace a stored "{".".join(_rule_path(self._model, path))}" with its mask, so nothing '
            "was written. The client cannot tell which value the mask stands for. Assign the real value, use patch(), "
            "or let update() change or move the objects that it has read, without copying them."
        )

    @_only_warning()
    def warn_of_kept(self, document: Document) -> None:
        """Warns of the stored values that stay although the function has returned others. They may be outdated."""
        layout = _layout_of(self._model)
        if "validator" not in layout.deep_traits:
            return
        kept, after = self._through_json([document, self._after])
        paths = []
        for path in _changed_paths(layout, kept, after):
            given = _value_at(self._after, path)
            is_converted = isinstance(_value_at(after, path), str) and not isinstance(given, (str, Enum))  # as a time
            if path[:1] not in ((), ("id",), ("_id",)) and not is_converted and not _find_mask(str(given)):
                paths.append(path)
        _warn_of_differences(self._model, self._rules, paths)

    def _restore_unknown(self, document: Document) -> Document:
        """Gives each object that is still there its unknown fields back."""
        lost = [path for path in self._before.unknown if self._is_in_changed_array(path, document)]
        if not lost:
            return document
        after, new_path = self._through_json(self._after), self._path_follower(self._warn_of_reset)
        values = {}
        for old in lost:
            if (path := new_path(old[:-1])) and isinstance(_value_at(document, path), dict):
                # Another member of a union has other fields.
                if isinstance(self._new_elements.get(path), (dict, type(self._before.elements.get(old[:-1])))):
                    if _value_at(after, (*path, old[-1])) is _ABSENT:
                        values[(*path, old[-1])] = _value_at(self._stored, old)
        restored = _with_values(document, values)
        if self._reads_alike(restored, document, self._new):
            return restored
        self._warn_of_reset(lost[0][:-1])  # A validator takes such a field for a sign of an old format.
        return document

    def _path_follower(self, warn: Callable[[_Path], None]) -> Callable[[_Path], _Path | None]:
        """Returns a function that tells where a stored value is now, or None. `warn` learns of the doubtful cases."""
        before, after = self._through_json([self._before.dump, self._after])
        new_paths = {id(each): path for path, each in self._new_elements.items()}

        @functools.cache
        def keeps_order(array: _Path) -> bool:
            shown = _value_at(before, array)
            return isinstance(shown, list) and self._keeps_order(_value_at(self._stored, array), shown, array)

        @functools.cache
        def new_positions(array: _Path, path: _Path) -> dict[int, int]:
            arrays = _value_at(self._stored, array), _value_at(before, array), _value_at(after, path)
            if not isinstance(arrays[2], list):
                return {}
            return dict(self._kept_elements(*arrays, array, path, warn))

        def new_path(old: _Path) -> _Path | None:
            if not old:
                return ()
            if not all(keeps_order(old[:i]) for i, step in enumerate(old) if isinstance(step, int)):
                warn(old)
                return None
            if moved := new_paths.get(id(self._before.elements.get(old))):
                return moved
            if (parent := new_path(old[:-1])) is None:
                return None
            step = new_positions(old[:-1], parent).get(old[-1]) if isinstance(old[-1], int) else old[-1]
            return None if step is None else (*parent, step)

        return new_path

    def _is_in_changed_array(self, path: _Path, document: Document) -> bool:
        array = tuple(itertools.takewhile(lambda step: isinstance(step, str), path))
        return _value_at(document, array) is not _value_at(self._stored, array)

    def _warn_of_reset(self, path: _Path) -> None:
        message = (
            'update() may reset the fields within "%s" that %s lacks, since it cannot tell which element had them. Add '
            "them to the model, change the elements in place, or use patch()."
        )
        name = self._model.__name__
        _warn_once(message, ".".join(_without_keys(_layout_of(self._model), path)), name, key=name)

    def _restore_validated(self, document: Document) -> Document:
        """Returns the document with the hidden values in place of the validators' output, and warns of the others."""
        layout = _layout_of(self._model)
        if "validator" not in layout.deep_traits:
            return document
        try:
            before, after = self._through_json([self._before.dump, self._after])
        except (TypeError, ValueError):  # The function may have replaced a value that JSON cannot hold.
            return document
        fields = defaultdict(list)  # All elements of an array share their reads.
        for value in self._find_all(layout, self._through_json(self._stored), before, after):
            if self._rules.has_rule(value.path):
                continue
            if not _is_blank(value.stored) and _value_at(document, value.path) not in (value.stored, _ABSENT):
                fields[_without_keys(layout, value.path)].append(value)
        for values in fields.values():
            if not self._have_old_format(values):
                document = self._restore_field(document, values)
        return document

    def _have_old_format(self, values: list[_HiddenValue]) -> bool:
        """Tells whether the values mean something else in a document that the model has written, such as euros where
        it has cents. update() must store their conversion."""
        written = self._before.dump
        mixed = _with_values(written, {value.old_path: value.stored for value in values})
        return not self._reads_alike(mixed, written, self._read(self._stored))

    def _restore_field(self, document: Document, values: list[_HiddenValue]) -> Document:
        def restored(chosen: list[_HiddenValue]) -> Document:
            return _with_values(document, {value.path: value.stored for value in chosen})

        # If a stored value would show again, the function's value wins: a cap that is lifted cannot be told from a
        # lowest price so far. Only a mask is never meant to be stored.
        masked = [value for value in values if value.is_masked]
        if masked and self._shown(restored(masked)) is not _ABSENT:
            document = restored(masked)
        without, with_all = self._shown(document), self._shown(restored(values))
        unseen = [
            each for each in values if _value_at(with_all, each.path) in (each.shown, _value_at(without, each.path))
        ]
        if self._reads_alike(restored(unseen), document, self._new):
            document = restored(unseen)
        if any(_value_at(document, value.path) != value.stored for value in values):
            self._warn(values[0].path)
        return document

    def _find_all(self, layout: _Layout, stored: Any, before: Any, after: Any) -> Iterable[_HiddenValue]:
        """Like _find(), but also follows the objects that have moved to another field, key or array."""
        found: dict[_Path, _HiddenValue] = {}
        followed: set[tuple[_Path, _Path]] = set()  # the old and the new path of each object around a found value
        keeps_order: dict[_Path, bool] = {}

        def follow(old_path: _Path, path: _Path) -> None:
            inner = _value_at(stored, old_path), _value_at(before, old_path), _value_at(after, path)
            inner_layout = functools.reduce(_Layout.child, path, layout)
            if inner[0] is _ABSENT or not _is_altered(inner_layout, inner[0], inner[1]):
                return
            for array in (old_path[:i] for i, step in enumerate(old_path) if isinstance(step, int)):
                if array not in keeps_order:
                    keeps_order[array] = self._keeps_order(_value_at(stored, array), _value_at(before, array), array)
                if not keeps_order[array]:
                    return self._warn(path)
            for value in self._find(inner_layout, *inner, old_path, path):
                found[value.path] = value
                for up in range(len(value.path) - len(path) + 1):
                    followed.add((value.old_path[:len(value.old_path) - up], value.path[:len(value.path) - up]))

        follow((), ())
        old_paths = {id(each): path for path, each in self._before.elements.items() if _value_at(before, path)}
        for path, each in self._new_elements.items():
            has_moved = id(each) in old_paths and self._before.elements.get(path) is not each
            if has_moved and (old_paths[id(each)], path) not in followed:
                follow(old_paths[id(each)], path)
        return found.values()

    def _find(
        self, layout: _Layout, stored: Any, before: Any, after: Any, old_path: _Path, path: _Path
    ) -> Iterator[_HiddenValue]:
        """Yields the stored values that the function has got in another form, and has not changed."""
        if not _is_altered(layout, stored, before):
            return
        steps: list[tuple[Any, Any]] = []
        are_dicts = all(isinstance(each, dict) for each in (stored, before, after))
        if are_dicts and (before != after or layout.own_fields or stored.keys() == before.keys()):
            steps = [(name, name) for name in stored if name in before and name in after]
        elif before == after:
            yield _HiddenValue(old_path, path, _value_at(self._stored, old_path), before)
        elif all(isinstance(each, list) for each in (stored, before, after)) and after:
            steps = self._kept_elements(stored, before, after, old_path, path, self._warn)
        for old, new in steps:
            inner = stored[old], before[old], after[new]
            yield from self._find(layout.child(new), *inner, (*old_path, old), (*path, new))

    def _kept_elements(
        self, stored: list[Any], before: list[Any], after: list[Any], old_path: _Path, path: _Path,
        warn: Callable[[_Path], None],
    ) -> list[tuple[int, int]]:
        """Returns the old and the new position of each element that is still there: as the same object, or else with
        the same values. It never guesses, since an element must not get the hidden values of another."""
        if not self._keeps_order(stored, before, old_path):
            warn(path)
            return []
        objects = {old: self._before.elements.get((*old_path, old)) for old in range(len(before))}
        positions = {id(each): old for old, each in objects.items() if each is not None}
        pairs, old_by_value, new_by_value = [], defaultdict(list), defaultdict(list)
        for new, element in enumerate(after):
            if (position := positions.get(id(self._new_elements.get((*path, new))))) is not None:
                pairs.append((position, new))
            else:
                new_by_value[repr(element)].append(new)
        for old in sorted(objects.keys() - dict(pairs).keys()):
            old_by_value[repr(before[old])].append(old)
        for text, olds in old_by_value.items():
            news = new_by_value[text]
            if len(olds) == len(news) or (olds == news[:len(olds)] and after[:len(before)] == before):
                pairs += zip(olds, news)
        if len(pairs) < len(after) and any(stored[old] != before[old] for old in objects.keys() - dict(pairs).keys()):
            warn(path)  # A new element may be a changed copy of one that is gone.
        return pairs

    def _keeps_order(self, stored: list[Any], before: list[Any], path: _Path) -> bool:
        """Tells whether a read leaves each element of the array in its place. A validator may sort them."""
        if len(stored) != len(before):
            return False
        rotated = _with_value(self._stored, path, stored[1:] + stored[:1])
        return bool(_value_at(self._shown(rotated), path) == before[1:] + before[:1])

    def _shown(self, document: Document) -> Any:
        """Returns the JSON of the instance that a read gives, or _ABSENT."""
        try:
            return self._through_json(_dump_model(self._read(document)))
        except Exception as error:  # A validator may raise anything.
            if _is_from_signal(error):
                raise
            return _ABSENT

    def _reads_alike(self, document: Document, other: Document, instance: object) -> bool:
        """Tells whether each value of the document reads as in the other one, or as the instance has it."""
        judge = _Judge(instance, self._through_json, lambda: self._read(other))
        return not judge.wrong_paths(lambda: self._read(document))

    @functools.cached_property
    def _has_rules_for_all(self) -> bool:
        """Tells whether the options `derived` and `masked` name all that the validators have altered."""
        stored, before = self._through_json([self._stored, self._before.dump])
        altered = list(_changed_paths(_layout_of(self._model), stored, before))
        return bool(altered) and all(map(self._rules.has_rule, altered))

    @_only_warning()
    def _warn(self, path: _Path) -> None:
        if self._has_rules_for_all:
            return
        message = (
            'update() replaces the stored "%s" with what the validators of %s have made of it. To keep stored values '
            "as they are, name them in the collection's option masked, or use patch(). If they are meant to be "
            "replaced, name them in derived."
        )
        name = self._model.__name__
        _warn_once(message, ".".join(_without_keys(_layout_of(self._model), path)), name, key=name)


def _sorted_json(value: Any) -> str:
    return json.dumps(value, sort_keys=True, default=repr)


def _all_parts(value: Any, path: _Path) -> Iterator[tuple[_Path, Any]]:
    """Yields the value, and then all values within it."""
    yield path, value
    if isinstance(value, (dict, list)):
        for step, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _all_parts(inner, (*path, step))


def _leaves(value: Any, path: _Path) -> Iterator[tuple[_Path, Any]]:
    return ((at, part) for at, part in _all_parts(value, path) if not (part and isinstance(part, (dict, list))))


def _common_parts(stored: Any, shown: Any, path: _Path) -> Iterator[_Path]:
    """Yields the paths that both values have, each before those within it."""
    yield path
    if isinstance(stored, dict) and isinstance(shown, dict):
        for name in (name for name in stored if name in shown):
            yield from _common_parts(stored[name], shown[name], (*path, name))
    elif isinstance(stored, list) and isinstance(shown, list) and len(stored) == len(shown):
        for index, pair in enumerate(zip(stored, shown)):
            yield from _common_parts(*pair, (*path, index))


def _is_altered(layout: _Layout, stored: Any, shown: Any) -> bool:
    """Compares JSON. It skips the order of an array, defaults, and the fields that a model lacks."""
    if stored == shown:
        return False
    if isinstance(stored, dict) and isinstance(shown, dict) and (layout.own_fields or stored.keys() == shown.keys()):
        return any(_is_altered(layout.child(name), stored[name], shown[name]) for name in stored if name in shown)
    if isinstance(stored, list) and isinstance(shown, list) and len(stored) == len(shown):
        is_reordered = sorted(map(repr, stored)) == sorted(map(repr, shown))
        return not is_reordered and any(_is_altered(layout.child("*"), *pair) for pair in zip(stored, shown))
    return True
