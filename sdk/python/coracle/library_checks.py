"""Refuses a version of pydantic or SQLModel that the client would misunderstand.

Neither library promises a way to ask whether a model has validators, or which columns a relationship joins. The client
reads that from attributes that a release may change. So before its first model of a library, it describes some models
of its own, and compares the result with what they are known to have."""

from __future__ import annotations

import dataclasses
import functools
import sys
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Any, Optional, cast

from .models import _attempt
from .paths import _ABSENT
from .sqlmodels import _is_sql_table

_SUPPORTED_VERSIONS = "pydantic 1.8 to 1.10 and 2.8 to 2.14, and SQLModel 0.0.31 to 0.0.37 with SQLAlchemy 2.0"

_Describe = Callable[[Any], Any]  # It returns the layout of a model.
_Findings = Iterator[tuple[str, bool]]  # Each has a feature, and whether the client has understood it.


def _pydantic_of(cls: Any) -> Any:
    """Returns the module that validates a model or a dataclass, or None. pydantic 2 has a copy of version 1."""
    cls = getattr(cls, "__pydantic_model__", cls)  # A dataclass of version 1 has a model.
    for module in filter(None, map(sys.modules.get, ("pydantic", "pydantic.v1"))):
        if issubclass(cls, module.BaseModel):
            return module
    return sys.modules.get("pydantic") if hasattr(cls, "__pydantic_validator__") else None


def _require_supported_library(cls: Any, describe: _Describe) -> None:
    pydantic = _pydantic_of(cls)
    if pydantic is None or cls.__module__ == __name__:  # The check describes its own models too.
        return
    sqlmodel = sys.modules["sqlmodel"] if _is_sql_table(cls) else None
    if feature := _misunderstood_feature(pydantic, sqlmodel, describe):
        versions = f"pydantic {pydantic.VERSION}"
        if sqlmodel:
            versions += f", SQLModel {sqlmodel.__version__} and SQLAlchemy {sys.modules['sqlalchemy'].__version__}"
        raise TypeError(
            f"With {versions}, Coracle's client cannot recognize a model's {feature}. It supports "
            f"{_SUPPORTED_VERSIONS}. Install one of these, or a newer client."
        )


@functools.cache
def _misunderstood_feature(pydantic: Any, sqlmodel: Any, describe: _Describe) -> str | None:
    """`sqlmodel` is None unless the model is one of its tables, which needs both libraries."""
    if not sqlmodel:
        return _first_miss(_pydantic_findings(pydantic, describe), "fields")
    of_pydantic = _misunderstood_feature(pydantic, None, describe)
    return of_pydantic or _first_miss(_sqlmodel_findings(sqlmodel), "relationships")


def _first_miss(findings: _Findings, after_error: str) -> str | None:
    """A finding raises if the library lacks an attribute. `after_error` then names the feature."""
    misses = (feature for feature, is_understood in findings if not is_understood)
    miss = _attempt(next, misses, None)
    return after_error if miss is _ABSENT else cast(Optional[str], miss)


def _pydantic_findings(pydantic: Any, describe: _Describe) -> _Findings:
    def model(hints: dict[str, Any], **attributes: Any) -> Any:
        namespace = {"__module__": __name__, "__annotations__": hints, **attributes}
        return type(pydantic.BaseModel)("Sample", (pydantic.BaseModel,), namespace)

    def has_trait(trait: str, hint: Any = str, **attributes: Any) -> bool:
        return trait in describe(model({"n": hint}, **attributes)).deep_traits

    inner = model({"price": Decimal}, price=pydantic.Field(Decimal(1), alias="Price"))
    outer = describe(model({"lines": list[inner]}))  # type: ignore[valid-type]
    fields = [(field.stored, field.inputs, field.is_required) for field in outer.deep_fields]
    yield "fields", fields == [("lines", [("lines",)], True), ("Price", [("Price",)], False)]
    yield "plain types", outer.is_plain
    yield "constraints", has_trait("constraint", pydantic.conint(ge=0))

    def unchanged(cls: type, values: object) -> object:
        return values

    if not hasattr(inner, "model_validate"):
        yield "validators", has_trait("validator", check=pydantic.validator("n", allow_reuse=True)(lambda cls, n: n))
        yield "validators", has_trait("raw validator", check=pydantic.root_validator(pre=True)(unchanged))
        return

    yield "validators", has_trait("raw validator", check=pydantic.model_validator(mode="before")(unchanged))
    yield "validators", has_trait("validator", check=pydantic.field_validator("n")(unchanged))
    yield "validators", has_trait("validator", model_post_init=lambda self, _: None)
    yield "validators", has_trait("validator", __init__=lambda self: None)
    yield "serializers", has_trait("serializer", write=pydantic.field_serializer("n")(lambda self, n: n))
    yield "excluded fields", has_trait("unstored input", n=pydantic.Field(exclude=True))
    yield "strict types", describe(model({"n": pydantic.StrictInt})).has_strict_types
    yield "extra fields", describe(model({}, model_config={"extra": "forbid"})).forbids_extra
    yield "root", pydantic.RootModel.__pydantic_root_model__ is True
    state = {"__dict__", "__pydantic_fields_set__", "__pydantic_extra__", "__pydantic_private__"}
    yield "state", state == inner().__getstate__().keys()

    checked = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Sample", [("n", int)]))
    yield "dataclasses", _pydantic_of(checked) is pydantic and list(checked.__pydantic_fields__) == ["n"]


def _sqlmodel_findings(sqlmodel: Any) -> _Findings:
    """The tables have their own registry, so that the program's SQL database gets none of them."""
    def table(name: str, hints: dict[str, Any], **attributes: Any) -> Any:
        attributes["id"] = sqlmodel.Field(primary_key=True)
        namespace = {"__module__": __name__, "__annotations__": {"id": int, **hints}, **attributes}
        return type(base)(name, (base,), namespace, table=True)

    base = type(sqlmodel.SQLModel)("Base", (sqlmodel.SQLModel,), {}, registry=sys.modules["sqlalchemy.orm"].registry())
    parent = table("Parent", {})
    hints = {"key": int, "parent": Optional[parent]}
    child = table("Child", hints, key=sqlmodel.Field(foreign_key="parent.id"), parent=sqlmodel.Relationship())
    relationship, pair = child.__mapper__.relationships["parent"], (parent.__table__.c.id, child.__table__.c.key)
    yield "tables", _is_sql_table(child) and not _is_sql_table(base)
    yield "relationships", relationship.synchronize_pairs == [pair] and relationship.local_remote_pairs == [pair[::-1]]
    yield "relationships", not relationship.secondary_synchronize_pairs
