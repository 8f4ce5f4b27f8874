"""The types of the times that a table sets, as in `created: CreatedAt = None`."""

from __future__ import annotations

import functools
import sys
import types
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Annotated, Any, Optional, get_args, get_origin, get_type_hints

from .errors import Document
from .layouts import _layout_of
from .loading import _UNIONS, _resolve
from .models import _is_model
from .values import _kind_of


class _Timestamp:
    _coracle_kind = "timestamp"

    def __init__(self, event: str) -> None:
        self.event = event

    def __get_pydantic_json_schema__(self, core_schema: object, handler: Callable[[object], Document]) -> Document:
        return {**handler(core_schema), "x-timestamp": self.event}


# They allow None, since a new instance has no time yet, and a table invents none for its old documents.
CreatedAt = Annotated[Optional[datetime], _Timestamp("created")]
UpdatedAt = Annotated[Optional[datetime], _Timestamp("updated")]
DefaultNow = Annotated[Optional[datetime], _Timestamp("default")]  # It is set only if you leave it None.


def _hint_parts(hint: Any) -> Iterator[Any]:
    """Yields the members of a union, and their annotations."""
    if get_origin(hint) in (Annotated, *_UNIONS):
        for inner in get_args(hint):
            yield from _hint_parts(inner)
    else:
        yield _resolve(hint)


def _field_hint_parts(model: Any, name: str) -> list[Any]:
    if hasattr(model, "model_validate"):
        field = model.model_fields[name]
        return [*_hint_parts(field.annotation), *field.metadata]
    # pydantic 1.8 forgets annotations. This hint is resolved alone, since another one may name a local class.
    for base in model.__mro__:
        if name in getattr(base, "__annotations__", {}):
            holder: Any = types.SimpleNamespace(__annotations__={name: base.__annotations__[name]})
            names = getattr(sys.modules.get(base.__module__), "__dict__", {})
            with suppress(NameError, TypeError, AttributeError, SyntaxError):
                return list(_hint_parts(get_type_hints(holder, names, include_extras=True)[name]))
    return []


def _timestamp_event(model: Any, name: str) -> str | None:
    """Returns "created", "updated" or "default" if the field has one of these types."""
    return next((part.event for part in _field_hint_parts(model, name) if _kind_of(part) == "timestamp"), None)


def _has_timestamp_keyword(model: Any, name: str) -> bool:
    keywords = None
    if hasattr(model, "model_validate"):
        keywords = model.model_fields[name].json_schema_extra
    elif hasattr(model, "parse_obj"):
        keywords = model.__fields__[name].field_info.extra
    return isinstance(keywords, dict) and "x-timestamp" in keywords


@functools.lru_cache(maxsize=1024)
def _stored_timestamps(model: Any) -> dict[str, str | None]:
    """Returns the result of _timestamp_event() for each of them."""
    fields = _layout_of(model).own_fields if _is_model(model) else []
    if hasattr(model, "model_validate"):  # The layout also has computed fields, and those within a RootModel.
        fields = [field for field in fields if field.name in model.model_fields]
    return {
        field.stored: _timestamp_event(model, field.name) for field in fields
        if _timestamp_event(model, field.name) or _has_timestamp_keyword(model, field.name)
    }


def _fields_with_default_now(model: Any) -> list[str]:
    return [name for name, event in _stored_timestamps(model).items() if event == "default"]


def _without_unset_timestamps(model: Any, body: Mapping[str, Any]) -> Mapping[str, Any]:
    """An import would keep their null. All other writes replace it."""
    names = _stored_timestamps(model)
    if not names:
        return body
    return {name: value for name, value in body.items() if value is not None or name not in names}
