"""Turns a model of pydantic 1 or 2 into the JSON Schema of a plain collection, a strict one, or a table."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from enum import Flag
from typing import Any, Protocol, Union

from .arguments import _flag, _wrong
from .calls import _checks_options
from .defaults import _DeclaredField, _TableRules
from .errors import Document, _log
from .keywords import _has_table_keywords, _removed_names
from .layouts import _layout_of
from .models import _is_model
from .paths import _ABSENT
from .patterns import _correct_patterns, _pattern_uses, _PatternUses


class _Model(Protocol):
    """The class of a model of pydantic 2."""

    def model_json_schema(self) -> dict[str, Any]: ...


class _OldModel(Protocol):
    """The class of a model of pydantic 1."""

    def schema_json(self) -> str: ...


Schema = Union[Mapping[str, Any], bool, _Model, _OldModel]


@_checks_options
def json_schema(model: _Model | _OldModel, *, table: bool = True, strict: bool = False) -> Document:
    """Returns the JSON Schema that schema() sends for a table, and logs the client's warnings. With table=False, it
    is the one for a plain or a `strict` schema.

    Tables and strict schemas use the stored names. A plain schema uses the names that pydantic accepts as input, such
    as a `validation_alias`. All use pydantic's input types, except that a table refuses a `Decimal` as text. If your
    documents have other names or types, edit the result. A table also checks `max_digits` and `decimal_places`. It
    stores a `NaiveDatetime` as text, any integer for a `Flag`, and any value for a field with `SkipJsonSchema`.

    A table does not get these defaults. The field is required instead, and the client warns. If the field is Optional,
    the call raises a ValueError, since a table would store null in it.
    - A value with a date, a time, a year from 2026 to 2099, or a Unix time in these years that is no round number. It
      may come from the clock. Values of an Enum or Literal count as constants.
    - The default of a field that a model with extra="allow" also reads under another name. It would hide that value.

    A before-validator or __init__ may fill a missing field in any way. So the call raises a ValueError for the defaults
    of such a model, unless json_schema_extra declares them. Declare the table from a base class without that code.

    A table refuses the values of these defaults, and the client warns:
    - default_factory=datetime.utcnow or datetime.now, whose times have no zone. Use CreatedAt, or
      `lambda: datetime.now(UTC)`.
    - `name: str = None` in pydantic 2. Write Optional[str]."""
    if not _has_json_schema(model):
        raise _wrong("The model", model, "a model of pydantic")
    schema, warnings = _schema_of_model(model, bool(_flag("table", table)), bool(_flag("strict", strict)))
    for sentence in warnings:
        _log.warning("%s", sentence)
    return schema


def _is_old_model(model: object) -> bool:
    return _is_model(model) and hasattr(model, "schema_json") and not hasattr(model, "model_validate")


def _has_json_schema(model: object) -> bool:
    return hasattr(model, "model_json_schema") or _is_old_model(model)


def _stores_other_names(model: object) -> bool:
    fields = _layout_of(model).deep_fields if _is_model(model) else []
    return any(field.inputs and field.inputs[0] != (field.stored,) for field in fields)


def _schema_of_model(model: Any, is_table: bool, is_strict: bool) -> tuple[Document, list[str]]:
    """Returns the schema and the warnings."""
    if not is_table and _is_model(model) and _has_table_keywords(model):
        raise ValueError("Serial, renamed_from() and removed_fields() work only in a table. Pass table=True.")
    if _is_model(model):
        _layout_of(model)  # It refuses an unsupported version of pydantic.
    rules, patterns = _TableRules(model), None
    if _is_old_model(model) and (is_table or not hasattr(model, "model_json_schema")):
        old = _OldSchema(model, rules if is_table else None)
        schema, patterns = old.schema, old.patterns
    elif is_table and hasattr(model, "model_validate"):
        schema = model.model_json_schema(schema_generator=_generator_for_table(rules))
    elif is_strict and _stores_other_names(model):
        schema = model.model_json_schema(schema_generator=_generator_with_stored_names())
    else:  # A plain schema keeps the names for validation, which programs may rely on.
        schema = model.model_json_schema()
    if is_table and _removed_names(model):
        schema["x-removed"] = _removed_names(model)
    if refusals := rules.refusals():
        raise ValueError(" ".join(refusals))
    _correct_patterns(schema, _pattern_uses(model) if patterns is None else patterns)
    return schema, rules.warnings


def _limit_digits(schema: Document, digits: int | None, places: int | None) -> None:
    """Adds a Decimal's max_digits and decimal_places. A node compares multipleOf exactly."""
    def rules_for(places: int) -> Document:
        rules = {"multipleOf": float(f"1e{-places}")}
        if digits is not None:
            rules.update(exclusiveMinimum=-10 ** (digits - places), exclusiveMaximum=10 ** (digits - places))
        return rules

    if places is not None:
        for keyword, value in rules_for(places).items():
            if schema.setdefault(keyword, value) != value:
                schema.setdefault("allOf", []).append({keyword: value})
    elif digits is not None:  # The point may be anywhere.
        schema["anyOf"] = [{"type": "number", **rules_for(each)} for each in range(digits + 1)]


def _allow_combined_flags(schema: Document) -> None:
    """pydantic lists only the single members of a Flag."""
    schema.pop("enum", None)
    schema.pop("const", None)
    schema["type"] = "integer"


# ---- pydantic 2


def _generator_with_stored_names() -> Any:
    """pydantic's schema for serialization has these names too, but also other types, and the computed fields."""
    base = sys.modules["pydantic.json_schema"].GenerateJsonSchema

    def renamed(name: str, field: Any) -> Any:
        stored = field.get("serialization_alias") or name
        return {**field, "name": stored, "validation_alias": stored}

    def generate_inner(self: object, schema: Any) -> Any:
        if schema.get("type") == "dataclass-args":
            schema = {**schema, "fields": [renamed(field["name"], field) for field in schema["fields"]]}
        elif schema.get("type") in ("model-fields", "typed-dict"):
            fields = (renamed(*each) for each in schema["fields"].items())
            schema = {**schema, "fields": {field["name"]: field for field in fields}}
        return base.generate_inner(self, schema)

    return type("StoredNames", (base,), {"generate_inner": generate_inner})


def _generator_for_table(rules: _TableRules) -> Any:
    base = _generator_with_stored_names()
    owners: list[Any] = []  # the core schemas of the classes that are being described, from the outermost

    def generate_inner(self: object, schema: Any) -> Any:
        is_class = schema.get("type") in ("model", "dataclass")
        if is_class:
            owners.append(schema)
        try:
            result = base.generate_inner(self, schema)
        finally:
            if is_class:
                owners.pop()
        if schema.get("type") in ("model-fields", "dataclass-args"):
            for field in _declared_fields(owners[-1]["cls"], schema["fields"]):
                if not field.is_excluded:  # The client also stores a field with SkipJsonSchema.
                    result["properties"].setdefault(field.stored, {})
                if field.stored in result["properties"]:
                    rules.apply(field, result)
        return result

    def default_schema(self: Any, schema: Any) -> Any:
        return self.generate_inner(schema["schema"])

    def decimal_schema(self: Any, schema: Any) -> Any:
        """pydantic also allows text, which sums would skip."""
        names = [name for name in ("multiple_of", "le", "ge", "lt", "gt") if schema.get(name) is not None]
        bounds: Document = {name: float(schema[name]) for name in names}
        result = self.float_schema({"type": "float", **bounds})
        _limit_digits(result, schema.get("max_digits"), schema.get("decimal_places"))
        return result

    def writes_number(schema: Any) -> bool:
        """pydantic's schema for validation names text, whatever the model writes."""
        config: Document = next((each["config"] for each in reversed(owners) if "config" in each), {})
        is_float = schema["type"] == "timedelta" and config.get("ser_json_timedelta") == "float"
        return bool(is_float or config.get("ser_json_temporal", "iso8601") != "iso8601")

    def temporal_schema(self: Any, schema: Any) -> Any:
        of_base = getattr(base, f"{schema['type']}_schema")
        return {"type": "number"} if writes_number(schema) else of_base(self, schema)

    def datetime_schema(self: Any, schema: Any) -> Any:
        """The format date-time needs a zone."""
        if writes_number(schema):
            return {"type": "number"}
        if schema.get("tz_constraint") == "naive":
            return {"type": "string", "pattern": r"^[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(:[0-9]{2}){2}(\.[0-9]+)?$"}
        return base.datetime_schema(self, schema)

    def enum_schema(self: Any, schema: Any) -> Any:
        result = base.enum_schema(self, schema)
        if issubclass(schema["cls"], Flag):
            _allow_combined_flags(result)
        return result

    methods = (generate_inner, default_schema, decimal_schema, datetime_schema, enum_schema)
    temporal = dict.fromkeys(("date_schema", "time_schema", "timedelta_schema"), temporal_schema)
    return type("TableSchema", (base,), {method.__name__: method for method in methods} | temporal)


def _declared_fields(owner: type, core_fields: Any) -> list[_DeclaredField]:
    by_name = core_fields if isinstance(core_fields, dict) else {field["name"]: field for field in core_fields}
    return [
        _DeclaredField(
            owner, name, stored=field.get("serialization_alias") or name,
            default=field["schema"].get("default", _ABSENT), factory=field["schema"].get("default_factory"),
            is_excluded=bool(field.get("serialization_exclude") or field.get("init_only")),
        )
        for name, field in by_name.items()
    ]


# ---- pydantic 1


class _OldSchema:
    """pydantic 1 has no generator to extend, and its schemas never allow None. So this walks through the fields and
    their schemas together, and corrects each schema in place."""

    def __init__(self, model: Any, rules: _TableRules | None) -> None:
        self.schema: Document = json.loads(model.schema_json())
        self.patterns: _PatternUses = {}
        self._rules = rules
        self._followed: set[str] = set()
        self._correct_class(model, self.schema)

    def _correct_class(self, cls: Any, schema: Document) -> None:
        model = getattr(cls, "__pydantic_model__", cls)  # A dataclass and a TypedDict have one.
        reference = schema.get("allOf", [schema])[0].get("$ref")
        if self._rules and reference and Flag in getattr(cls, "__mro__", ()):
            _allow_combined_flags(self.schema["definitions"][reference.rpartition("/")[2]])
        if not _is_old_model(model) or reference in self._followed:
            return
        if reference:
            self._followed.add(reference)
            schema = self.schema["definitions"][reference.rpartition("/")[2]]
        if "__root__" in model.__fields__:
            schema.pop("default", None)
            self._correct_value(model.__fields__["__root__"], schema)
            return
        if model.__config__.extra == "allow":
            schema.setdefault("additionalProperties", True)

        is_typed_dict = hasattr(cls, "__total__")  # Its missing keys stay missing.
        for field in model.__fields__.values():
            if field.alias not in schema.get("properties", {}):
                continue
            own = schema["properties"][field.alias]
            keywords = own.pop("json_schema_extra", {}) if self._rules else {}  # pydantic 1 takes it for a keyword.
            self._correct_value(field, own)
            if self._rules and not is_typed_dict:
                own.pop("default", None)
                own.update(keywords)
                self._rules.apply(_old_declared_field(model, field), schema)

    def _correct_value(self, field: Any, schema: Document) -> None:
        if field.sub_fields:  # the members of a union, or the elements of a container
            keywords = [name for name in ("anyOf", "oneOf", "items", "additionalProperties") if name in schema]
            parts = schema[keywords[0]] if keywords else list(schema.get("patternProperties", {}).values())
            for inner, part in zip(field.sub_fields, parts if isinstance(parts, list) else [parts]):
                self._correct_value(inner, part)
        else:
            self._correct_class(field.type_, schema)
            if self._rules and hasattr(field.type_, "max_digits"):
                _limit_digits(schema, field.type_.max_digits, field.type_.decimal_places)
        if isinstance(schema.get("items"), list):  # pydantic 1.8 omits the length of a tuple.
            schema.update(minItems=len(schema["items"]), maxItems=len(schema["items"]))
        if regex := getattr(field.type_, "regex", None):
            self.patterns.setdefault(getattr(regex, "pattern", regex), set()).add(getattr(regex, "flags", 0))
        if field.allow_none:
            _allow_null(schema)


def _old_declared_field(model: type, field: Any) -> _DeclaredField:
    default = _ABSENT if field.required or field.default_factory else field.default
    is_excluded = getattr(field.field_info, "exclude", None) is True  # since pydantic 1.9
    return _DeclaredField(model, field.name, field.alias, default, field.default_factory, is_excluded)


def _allow_null(schema: Document) -> None:
    annotations = ("title", "description", "default", "x-timestamp", "x-serial", "x-renamed-from")
    rules = {keyword: schema.pop(keyword) for keyword in list(schema) if keyword not in annotations}
    if list(rules) == ["anyOf"]:
        schema["anyOf"] = [*rules["anyOf"], {"type": "null"}]
    elif rules:
        schema["anyOf"] = [rules, {"type": "null"}]
