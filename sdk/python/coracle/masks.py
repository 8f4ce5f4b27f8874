"""The new values of the option `masked`. hidden.py keeps the stored ones.

A new value may be a mask already: a constructor runs the validators, a dump runs the serializers, and an instance may
come from another document. The real value is stored if the instance still has it. Otherwise the write is refused."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .errors import Document
from .field_rules import _FieldRules, _rule_path
from .hidden import _leaves
from .layouts import _ABSENT, _layout_of, _value_at, _with_values
from .models import _SCALARS, _is_model, _key_text, _Path
from .round_trips import _fields_of


class _Serialized(NamedTuple):
    written: Any  # by a serializer
    value: Any  # in the instance


def _masked_attributes(rules: _FieldRules, instance: object, dump: Any) -> dict[_Path, Any]:
    """Returns the single values of the masked fields as the instance has them, by their paths in its dump."""
    found: dict[_Path, Any] = {}

    def visit(value: Any, form: Any, path: _Path) -> None:
        value = value.get_secret_value() if hasattr(value, "get_secret_value") else value
        children: dict[Any, Any] = {}
        if type(value) in _SCALARS:
            if form is not _ABSENT and rules.is_masked(path):
                found[path] = value
        elif isinstance(value, (list, tuple)) and isinstance(form, list) and len(value) == len(form):
            children = dict(enumerate(value))
        elif isinstance(value, Mapping):
            children = {_key_text(key): child for key, child in value.items()}
        elif _is_model(type(value)):
            values, layout = _fields_of(value), _layout_of(type(value))
            values = vars(value) | values if layout.sql_table else values  # It stores its excluded columns too.
            children = {field.stored: values[field.name] for field in layout.own_fields if field.name in values}
        for step, child in children.items():
            visit(child, _value_at(form, (step,)), (*path, step))

    visit(instance, dump, ())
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
        leaves = _leaves(document, ())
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


def _refuse_blank_masks(rules: _FieldRules, new: Document, shown: Callable[[Document], Any]) -> None:
    """Takes a new document from an instance. Raises if it has None or an empty text where a read would show that for
    a real value too, since a constructor or a read may then have dropped one."""
    for path, blank in _leaves(new, ()):
        if blank in (None, "") and rules.is_masked(path):
            # Digits also fit a field for numbers.
            if _value_at(shown(_with_values(new, {path: "77777777"})), path) == blank:
                raise _new_mask_error(rules, path)


def _new_mask_error(rules: _FieldRules, path: _Path) -> ValueError:
    return ValueError(
        f'The new "{".".join(_rule_path(rules.model, path))}" is a mask of {rules.model.__name__}, so nothing was '
        "written. A constructor and a read both mask the value. Give the real one in a dict, or assign it to the "
        "instance. To copy or move a document, use the collection without its model. To store only the mask, name the "
        "field in derived."
    )


def _likely_hidden_positions(text: str) -> list[int]:
    first_symbol = next((position for position, character in enumerate(text) if not character.isalnum()), 0)
    return [first_symbol, 0, len(text) // 2, len(text) - 1]


def _with_other_digit(text: str, position: int) -> str:
    return text[:position] + ("3" if text[position] == "7" else "7") + text[position + 1:]
