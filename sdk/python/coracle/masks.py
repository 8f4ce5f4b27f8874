"""The option `masked`: a field keeps its stored value, unless the program assigns another.

A mask stands for the stored value only at the path where a read has shown it, and only in a dict or in an instance that
a read has made. Anywhere else the write is refused. So it is if a new value is a mask already: a constructor runs the
validators, and an instance may come from another document.

If only a serializer masks a value, the instance still has the real one, which is stored."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .edits import _Edit
from .errors import Document
from .field_rules import _FieldRules, _rule_path
from .layouts import _layout_of
from .models import _SCALARS, _is_model, _key_text
from .paths import _ABSENT, _Path, _all_parts, _leaves, _value_at, _with_value, _with_values
from .places import _altered_paths, _place_at
from .round_trips import _fields_of


# ---- Stored values


def _with_masked_values(rules: _FieldRules, edit: _Edit, document: Document) -> Document:
    """Returns the document with the stored values in place of their masks."""
    masks = _masks_of(rules, edit, document)

    # The elements of an array have no other identity than their positions.
    shifted = {mask: path for mask, paths in masks.items() for path in paths if _is_in_resized_array(edit, path)}
    # These masks hide no value that the write removes.
    kept = {
        mask for mask, paths in masks.items()
        if all(_is_at(edit, path, mask) or _value_at(edit.given, path) == _value_at(edit.old, path) for path in paths)
    }
    hidden = set[_Path]().union(*masks.values())

    for path, given in (part for part in _all_parts(edit.given) if rules.is_masked(part[0])):
        mask, stored = _mask_key(path, given), _value_at(edit.old, path)
        if mask in shifted:
            raise _moved_mask_error(rules, shifted[mask])
        if edit.is_untouched(path):
            continue
        if path in masks.get(mask, ()) and _stays_in_place(edit, path):
            document = _with_value(document, path, _value_at(edit.stored, path))
        elif mask in masks and not (given == stored and mask in kept):  # A real value may equal another's mask.
            raise _moved_mask_error(rules, path)
        elif given and path in hidden and _has_fewer_parts(_value_at(edit.read, path), stored):
            raise _moved_mask_error(rules, path)  # The new value would drop the hidden elements.

    for path in (path for path in hidden if _value_at(edit.read, path) is None):
        if isinstance(holder := _value_at(document, path[:-1]), dict) and path[-1] not in holder:
            raise _removed_value_error(rules, path)
    return document


def _masks_of(rules: _FieldRules, edit: _Edit, document: Document) -> dict[object, set[_Path]]:
    """Returns the paths of the stored values that each mask hides."""
    outermost = [path for path, _ in _all_parts(edit.old) if rules.is_masked(path) and not rules.is_masked(path[:-1])]
    values = {path: _value_at(edit.stored, path) for path in outermost if _value_at(document, path) is not _ABSENT}

    # The program may have run the validators itself, as with dataclasses.replace(). That is no assignment.
    masks, hidden = defaultdict(set), []
    for shown in (edit.read, edit.shown(_with_values(document, values))):
        for path in _altered_paths(rules.model, edit.old, shown):
            if rules.is_masked(path):
                masks[_mask_key(path, _value_at(shown, path))].add(path)
                hidden.append(path)

    # They may also have got a mask, of which a hash makes yet another one.
    shown_twice = edit.shown(edit.read) if hidden else _ABSENT
    for path in hidden:
        if isinstance(again := _value_at(shown_twice, path), str) and again != _value_at(edit.old, path):
            masks[_mask_key(path, again)].add(path)
    return dict(masks)


def _mask_key(path: _Path, value: object) -> object:
    """A blank is a mask only in a field of the same name, so that a program can clear the others."""
    text = json.dumps(value, sort_keys=True, default=repr)
    return text if value else (text, path[-1:] if isinstance(path[-1], str) else ())


def _is_at(edit: _Edit, path: _Path, mask: object) -> bool:
    return _mask_key(path, _value_at(edit.given, path)) == mask


def _is_in_resized_array(edit: _Edit, path: _Path) -> bool:
    arrays = [path[:end] for end, step in enumerate(path) if isinstance(step, int)]
    pairs = [(_value_at(edit.read, array), _value_at(edit.given, array)) for array in arrays]
    return any(not isinstance(new, list) or len(old) != len(new) for old, new in pairs)


def _stays_in_place(edit: _Edit, path: _Path) -> bool:
    """Tells whether the value is in the object or array that has had it."""
    holder = path[:-1]
    return edit.origins.get(holder) == holder and (not isinstance(path[-1], int) or edit.keeps_order(holder))


def _has_fewer_parts(shown: Any, stored: Any) -> bool:
    return isinstance(shown, (list, dict)) and isinstance(stored, (list, dict)) and len(shown) < len(stored)


def _refuse_masked_assignments(rules: _FieldRules) -> None:
    """With validate_assignment, a new value becomes a mask at once. It would often look like the unchanged old one."""
    for rule in rules.masked:
        owner = _place_at(rules.model, rule).owner
        if hasattr(owner, "model_config"):
            validates = owner.model_config.get("validate_assignment")
        else:
            validates = hasattr(owner, "parse_obj") and owner.__config__.validate_assignment
        if validates and "validator" in _layout_of(owner).deep_traits:
            raise ValueError(
                f'{owner.__name__} has validate_assignment, which would mask a new "{".".join(rule)}" before it is '
                "stored. Nothing was written. Use patch(), or give the collection a model without that option."
            )


def _moved_mask_error(rules: _FieldRules, path: _Path) -> ValueError:
    return ValueError(
        f'The write would replace a stored "{".".join(_rule_path(rules.model, path))}" with its mask, so nothing was '
        "written. A masked value keeps its path, and an array with masks keeps its elements. To change an element, use "
        "update() or patch(). To add, remove or move one, use the collection without its model."
    )


def _removed_value_error(rules: _FieldRules, path: _Path) -> ValueError:
    """The program may have meant the mask, since None in a patch removes a field, and a dump may leave it out."""
    return ValueError(
        f'The write would remove a stored "{".".join(_rule_path(rules.model, path))}", which {rules.model.__name__} '
        "shows as None, so nothing was written. To keep it, put() the instance, or leave the field out of a patch. To "
        "erase it, use the collection without its model."
    )


# ---- New values


class _Serialized(NamedTuple):
    written: Any  # by a serializer
    value: Any  # in the instance


def _masked_attributes(rules: _FieldRules, instance: object, dump: Any) -> dict[_Path, Any]:
    """Returns the single values of the masked fields as the instance has them, by their paths in its dump."""
    return {path: value for path, (value, _) in _held_values(rules, instance, dump).items()}


def _held_values(rules: _FieldRules, instance: object, dump: Any) -> dict[_Path, tuple[Any, object]]:
    """Like _masked_attributes(), but each value comes with the innermost instance around it, or None."""
    found: dict[_Path, tuple[Any, object]] = {}

    def visit(value: Any, form: Any, path: _Path, holder: object) -> None:
        value = value.get_secret_value() if hasattr(value, "get_secret_value") else value
        children: dict[Any, Any] = {}
        if type(value) in _SCALARS:
            if form is not _ABSENT and rules.is_masked(path):
                found[path] = value, holder
        elif isinstance(value, (list, tuple)) and isinstance(form, list) and len(value) == len(form):
            children = dict(enumerate(value))
        elif isinstance(value, Mapping):
            children = {_key_text(key): child for key, child in value.items()}
        elif _is_model(type(value)):
            holder, values, layout = value, _fields_of(value), _layout_of(type(value))
            values = vars(value) | values if layout.sql_table else values  # It stores its excluded columns too.
            children = {field.stored: values[field.name] for field in layout.own_fields if field.name in values}
        for step, child in children.items():
            visit(child, _value_at(form, (step,)), (*path, step), holder)

    visit(instance, dump, (), None)
    return found


def _serialized_values(rules: _FieldRules, instance: object, dump: Document) -> dict[_Path, _Serialized]:
    """Returns the masked values that a serializer has changed."""
    values = _masked_attributes(rules, instance, dump)
    pairs = {path: _Serialized(_value_at(dump, path), value) for path, value in values.items()}
    return {path: pair for path, pair in pairs.items() if pair.written != pair.value}


def _refuse_new_masks(rules: _FieldRules, old: Document, new: Document, shown: Callable[[Document], Any]) -> None:
    """Raises if `new` has a mask that `old` lacks. A text is a mask if a read shows it as it is, and shows another text
    as the same. `shown` returns the JSON that a read of a document would give, or _ABSENT."""
    def texts_of(document: Document) -> dict[_Path, str]:
        leaves = _leaves(document)
        return {path: text for path, text in leaves if text and isinstance(text, str) and rules.is_masked(path)}

    def shown_alike(texts: dict[_Path, str], change: Callable[[str], str]) -> dict[_Path, str]:
        """Returns the texts that a read also shows for their changed forms. All share one read."""
        trial = shown(_with_values(new, {path: change(text) for path, text in texts.items()})) if texts else _ABSENT
        return {path: text for path, text in texts.items() if _value_at(trial, path) == text}

    stored = set(texts_of(old).values())
    suspects = shown_alike({path: text for path, text in texts_of(new).items() if text not in stored}, str)

    # The mask of an empty default hides nothing, unless all values have that mask.
    of_empty = shown_alike(suspects, lambda _: "")
    of_any = shown_alike(of_empty, lambda text: "7" * (len(text) + 8))
    suspects = {path: text for path, text in suspects.items() if path in of_any or path not in of_empty}

    for trial in range(len(_likely_hidden_positions("*"))):
        for path in shown_alike(suspects, lambda text: _with_other_digit(text, _likely_hidden_positions(text)[trial])):
            raise _new_mask_error(rules, path)


def _values_with_same_mask(value: object) -> list[object]:
    """Returns values that a read is likely to show as this blank or number, if that is a mask."""
    if value in (None, ""):
        return ["77777777"]  # Digits also fit a field for numbers.
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return [value + 1, value - 1, value + 10 ** 9]  # A mask may cap a number, round it, or keep its last digits.
    return []


def _new_mask_error(rules: _FieldRules, path: _Path) -> ValueError:
    return ValueError(
        f'The new "{".".join(_rule_path(rules.model, path))}" is a mask of {rules.model.__name__}, so nothing was '
        "written. A constructor and a read both mask the value. Give the real one in a dict. To keep the stored one, "
        "use patch(), or change the instance that you have read, and no copy of it. To copy or move a document, use "
        "the collection without its model. To store only the mask, name the field in derived."
    )


def _likely_hidden_positions(text: str) -> list[int]:
    first_symbol = next((position for position, character in enumerate(text) if not character.isalnum()), 0)
    return [first_symbol, 0, len(text) // 2, len(text) - 1]


def _with_other_digit(text: str, position: int) -> str:
    return text[:position] + ("3" if text[position] == "7" else "7") + text[position + 1:]
