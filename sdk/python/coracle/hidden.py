"""Keeps the stored values that a model hides: the fields of the option `masked`, and those that it lacks or excludes.

A program that saves an instance returns the masks that it has got, and nothing for the other fields. Each such value
belongs to an object, which the program may have moved or copied. If that object cannot be found for certain, the write
is refused."""

from __future__ import annotations

import functools
import itertools
import json
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from .errors import Document
from .field_rules import _FieldRules, _rule_path
from .layouts import _ABSENT, _Layout, _layout_of, _value_at, _with_value, _with_values, _without_values
from .models import _is_model, _key_text, _Path
from .round_trips import _fields_of, _ThroughJson

_find_mask = re.compile("[*\N{BULLET}]{2}").search


def _hidden_paths(layout: _Layout, value: Any, path: _Path = ()) -> Iterator[_Path]:
    """Yields the paths of the stored fields that the model lacks or excludes."""
    if not layout.deep_fields:
        return
    if isinstance(value, list):
        elements = layout.child("*")
        for index, inner in enumerate(value):
            if not (isinstance(inner, dict) and inner.keys() <= elements.shown_leaves):
                yield from _hidden_paths(elements, inner, (*path, index))
    elif isinstance(value, dict):
        stores_excluded = layout.sql_table and not path
        for name, inner in value.items():
            if name in layout.shown_leaves:
                continue
            fields = layout.named(name)
            if all(each.is_excluded for each in fields) and (not stores_excluded if fields else layout.hides(name)):
                if path or name != "id":
                    yield (*path, name)
            elif isinstance(inner, (dict, list)):
                yield from _hidden_paths(layout.child(name), inner, (*path, name))


class _InstanceState:
    """An instance at one moment. update() takes this before and after its function, which may change the instance."""

    def __init__(self, instance: object, dump: Any, hidden: Sequence[_Path] = ()) -> None:
        self.instance, self.dump = instance, dump  # The instance is None if the model cannot read the document.
        self.hidden = hidden  # from _hidden_paths()
        self.elements: dict[_Path, object] = {}  # the nested objects and arrays, by their stored paths
        layout = _layout_of(type(instance))
        if hidden or layout.alters_values:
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
    """`new` is the program's document, and `after` its dump. `shown` returns the JSON that a read of a document would
    give, or _ABSENT."""

    def __init__(
        self, rules: _FieldRules, stored: Document, before: _InstanceState, new: object, after: Document,
        shown: Callable[[Document], Any], through_json: _ThroughJson,
    ) -> None:
        self._rules, self._model = rules, rules.model
        self._stored, self._before, self._after = stored, before, after
        self._shown, self._through_json = shown, through_json
        self._new_elements = _InstanceState(new, after, before.hidden).elements

    def restore(self, document: Document) -> Document:
        return self._restore_masked(self._restore_hidden(document))

    def _restore_masked(self, document: Document) -> Document:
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
        result = self._through_json(document)
        self._refuse_masks(stored, before, result)
        self._refuse_removals(stored, before, result)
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
            is_blank = not given and given is not False
            if is_blank and not in_copy and (in_known_object or staying.issuperset(hidden)):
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
            if is_mask or (_find_mask(text) and any(each[0] == field and not _find_mask(each[1]) for each in lost)):
                raise self._mask_error(field)

    def _refuse_removals(self, stored: Document, before: Document, document: Document) -> None:
        """Raises if a value that reads as None is gone, and its object is still there. The program may have meant that
        mask, since None in a patch removes a field, and a dump may leave it out."""
        def values_of(whole: Document, field: _Path) -> list[Any]:
            objects = ((at, part) for at, part in _all_parts(whole, ()) if isinstance(part, dict))
            name = field[-1]
            return [part.get(name, _ABSENT) for at, part in objects if _rule_path(self._model, (*at, name)) == field]

        cleared = {
            _rule_path(self._model, path) for path, value in _all_parts(before, ())
            if value is None and _value_at(stored, path) not in (None, _ABSENT) and self._rules.is_masked(path)
        }
        for field in (field for field in cleared if field[-1] != "*"):
            old, new = values_of(stored, field), values_of(document, field)
            if new.count(_ABSENT) > old.count(_ABSENT) and any(each is not None and each not in new for each in old):
                raise ValueError(
                    f'The write would remove a stored "{".".join(field)}", which {self._model.__name__} shows as None, '
                    "so nothing was written. To keep it, put() the instance, or leave the field out of a patch. To "
                    "erase it, use the collection without its model."
                )

    def _mask_error(self, path: _Path) -> ValueError:
        return ValueError(
            f'The write would replace a stored "{".".join(_rule_path(self._model, path))}" with its mask, so nothing '
            "was written. The client cannot tell which value the mask stands for. Assign the real value, use patch(), "
            "or let update() change or move the objects that it has read, without copying them."
        )

    def _restore_hidden(self, document: Document) -> Document:
        """Gives each object that is still there the fields back that the model lacks or excludes."""
        holders: dict[_Path, list[str]] = defaultdict(list)  # the names of those fields, by their objects' old paths
        for path in self._before.hidden:
            if len(path) > 1:  # The document itself never moves.
                holders[path[:-1]].append(path[-1])
        if not holders:
            return document

        after, doubts = self._through_json(self._after), set[_Path]()
        new_path, origins = self._path_follower(doubts.add), {}
        for old, names in holders.items():
            if any(isinstance(step, int) for step in old) and not self._is_in_changed_array(old, document):
                continue
            if moved := new_path(old):
                origins[moved] = old
            elif any(old[:end] in doubts for end in range(len(old) + 1)) and not self._is_given(old, names, after):
                raise self._hidden_error((*old, names[0]))

        # An object brings its own fields, also if it replaces another one or is now in several places.
        for path, old in self._same_objects.items():
            origins[path] = old
            if path != old:
                stale = [(*path, name) for name in holders.get(path, ()) if _value_at(after, (*path, name)) is _ABSENT]
                document = _without_values(document, stale)

        for path, old in origins.items():
            # Another member of a union has other fields.
            is_alike = isinstance(self._new_elements.get(path), (dict, type(self._before.elements.get(old))))
            if old in holders and is_alike and isinstance(_value_at(document, path), dict):
                names = [name for name in holders[old] if _value_at(after, (*path, name)) is _ABSENT]
                values = {(*path, name): _value_at(self._stored, (*old, name)) for name in names}
                document = _with_values(document, values)
        return document

    def _is_given(self, holder: _Path, names: list[str], after: Document) -> bool:
        """A dict may have these fields itself."""
        return all(_value_at(after, (*holder, name)) is not _ABSENT for name in names)

    def _hidden_error(self, path: _Path) -> ValueError:
        field = ".".join([*_rule_path(self._model, path[:-1]), path[-1]])
        return ValueError(
            f'The write may lose the stored "{field}", which {self._model.__name__} lacks or excludes, so nothing was '
            "written. The client cannot tell which element has it. Let update() change the elements in place, use "
            "patch() with their positions, or use the collection without its model."
        )

    def _path_follower(self, doubt: Callable[[_Path], None]) -> Callable[[_Path], _Path | None]:
        """Returns a function that tells where a stored value is now, or None. `doubt` gets the old path of each array
        whose elements cannot all be followed."""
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
            return dict(self._kept_elements(*arrays, array, path, doubt))

        def new_path(old: _Path) -> _Path | None:
            if not old:
                return ()
            if not all(keeps_order(old[:i]) for i, step in enumerate(old) if isinstance(step, int)):
                doubt(old)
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

    def _kept_elements(
        self, stored: list[Any], before: list[Any], after: list[Any], old_path: _Path, path: _Path,
        doubt: Callable[[_Path], None],
    ) -> list[tuple[int, int]]:
        """Returns the old and the new position of each element that is still there: as the same object, or else with
        the same values. It never guesses, since an element must not get the hidden values of another."""
        if not self._keeps_order(stored, before, old_path):
            doubt(old_path)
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
            doubt(old_path)  # A new element may be a changed copy of one that is gone.
        return pairs

    def _keeps_order(self, stored: list[Any], before: list[Any], path: _Path) -> bool:
        """Tells whether a read leaves each element of the array in its place. A validator may sort them."""
        if len(stored) != len(before):
            return False
        if self._before.instance is None or not _layout_of(self._model).alters_values:
            return True
        rotated = _with_value(self._stored, path, stored[1:] + stored[:1])
        return bool(_value_at(self._shown(rotated), path) == before[1:] + before[:1])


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
