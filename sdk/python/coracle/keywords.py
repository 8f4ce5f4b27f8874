"""How a model says that its table has serial ids, or that a field was renamed or removed."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any, Optional, TypeVar

from .arguments import _wrong
from .calls import _checks_options
from .errors import Document
from .timestamps import _field_hint_parts
from .values import _kind_of

_Class = TypeVar("_Class", bound=type)


class _Keywords:
    """An annotation that adds keywords to its field in a table's schema."""

    _coracle_kind = "keywords"

    def __init__(self, keywords: Document) -> None:
        self.keywords = keywords


# Write `id: Serial = None`, since a new instance has no number yet.
Serial = Annotated[Optional[int], _Keywords({"x-serial": True})]


def _old_names(call: str, names: tuple[str, ...]) -> list[str]:
    for name in names:
        if not isinstance(name, str):
            raise _wrong(f"An argument of {call}()", name, "the stored name of a field")
    return list(names)


@_checks_options
def renamed_from(name: str, /, *older: str) -> _Keywords:
    """Names a field's former names, as in `title: Annotated[str, renamed_from("subject")]`. schema(existing="fill")
    then moves the stored values."""
    names = _old_names("renamed_from", (name, *older))
    return _Keywords({"x-renamed-from": names if older else name})


@_checks_options
def removed_fields(name: str, /, *others: str) -> Callable[[_Class], _Class]:
    """Decorates a model with the fields that it no longer has. schema(existing="fill") then removes their stored
    values."""
    names = _old_names("removed_fields", (name, *others))

    def decorate(model: _Class) -> _Class:
        setattr(model, "__coracle_removed__", sorted({*_removed_names(model), *names}))
        return model

    return decorate


def _removed_names(model: object) -> list[str]:
    return list(getattr(model, "__coracle_removed__", ()))


def _field_keywords(model: Any, name: str) -> Document:
    parts = [part for part in _field_hint_parts(model, name) if _kind_of(part) == "keywords"]
    return {keyword: value for part in parts for keyword, value in part.keywords.items()}


def _has_table_keywords(model: Any) -> bool:
    names = model.model_fields if hasattr(model, "model_validate") else getattr(model, "__fields__", ())
    return bool(_removed_names(model)) or any(_field_keywords(model, name) for name in names)
