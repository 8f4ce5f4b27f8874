"""The names under which a model stores and reads its fields, at every depth.

pydantic can write a field under one name and read it under another. The client stores the name that pydantic writes,
and renames the field before pydantic reads it."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import types
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any, Literal, NamedTuple, get_args, get_origin, get_type_hints

from .library_checks import _pydantic_of, _require_supported_library
from .models import _is_model
from .paths import _ABSENT, _Path, _value_at, _with_value
from .sqlmodels import _is_sql_table

# These traits can make a read differ from the instance. A "raw validator" gets the JSON before it is
# converted. An "unstored input" is an excluded field or an InitVar.
_Trait = Literal["validator", "raw validator", "serializer", "union", "unstored input", "constraint"]

# The keys of a core schema or its configuration that limit a value, and those that change one.
_CONSTRAINTS = (
    "gt", "ge", "lt", "le", "multiple_of", "min_length", "max_length", "pattern", "max_digits", "decimal_places",
    "now_op", "tz_constraint", "str_min_length", "str_max_length",
)
_NORMALIZATIONS = ("strip_whitespace", "to_lower", "to_upper")
# pydantic's dump with Python's values has these kinds in the form that the client encodes.
_DIRECT_KINDS = (
    "model", "model-fields", "definitions", "definition-ref", "default", "nullable", "list", "str", "int", "float",
    "bool", "datetime",
)
_TEMPORAL_KINDS = ("datetime", "date", "time", "timedelta")


class _Field(NamedTuple):
    name: str  # in Python
    stored: str
    inputs: list[_Path]  # The model reads the first of these that a document has. A computed field has none.
    layout: _Layout
    tags: list[Any] | None = None  # the values of a Literal
    is_excluded: bool = False
    is_argument: bool = True  # A read sets a dataclass's field(init=False) after __post_init__().
    is_required: bool = False

    @property
    def is_renamed(self) -> bool:
        return bool(self.inputs) and (self.stored,) not in self.inputs

    @property
    def other_names(self) -> set[str]:
        return {self.name, *(path[0] for path in self.inputs if len(path) == 1)} - {self.stored}


class _Layout:
    """Describes an object with `fields`, an array or a dict with `elements`, or a union of `options`. Any other value
    has none of these. The layout of a recursive model contains itself."""

    def __init__(self, options: Iterable[_Layout] = (), elements: _Layout | None = None) -> None:
        self.options, self.elements = list(options), elements
        self.fields: list[_Field] = []
        self.kind: str | None = None  # its type in a core schema of pydantic 2
        self.cls: type | None = None  # its class, if that kind is "model"
        self.extra = "ignore"  # or "allow" or "forbid"
        self.extras: _Layout | None = None  # It describes the allowed extra fields, if they have a type.
        self.is_strict = False
        self.traits: set[_Trait] = set()
        self.sql_table: type | None = None  # its class, if that is a table of SQLModel
        self.is_text_duration = False  # It is stored as text such as "PT9S", which does not sort by its length.
        self.is_direct = True  # Apart from its parts, it needs nothing of pydantic's JSON.
        self._children: dict[object, _Layout] = {}

    def add_validator(self, is_raw: bool) -> None:
        self.traits.add("validator")
        if is_raw:
            self.traits.add("raw validator")

    def _reach(self, is_deep: bool) -> Iterator[_Layout]:
        found, seen = [self], {self}
        for layout in found:
            yield layout
            inner = [layout.elements, layout.extras, *(field.layout for field in layout.fields)] if is_deep else []
            for other in (*layout.options, *inner):
                if other and other not in seen:
                    seen.add(other)
                    found.append(other)

    @functools.cached_property
    def choices(self) -> list[_Layout]:
        return [each for each in self._reach(False) if each.fields or each.elements]

    @functools.cached_property
    def own_fields(self) -> list[_Field]:
        """The fields of all members of a union."""
        return [field for choice in self.choices for field in choice.fields]

    @functools.cached_property
    def deep_fields(self) -> list[_Field]:
        return [field for layout in self._reach(True) for field in layout.fields]

    @functools.cached_property
    def deep_traits(self) -> set[_Trait]:
        return {trait for layout in self._reach(True) for trait in layout.traits}

    @functools.cached_property
    def deep_sql_tables(self) -> list[type]:
        return [layout.sql_table for layout in self._reach(True) if layout.sql_table]

    @functools.cached_property
    def alters_values(self) -> bool:
        """Tells whether the program's code may show another value than the stored one."""
        return not self.deep_traits.isdisjoint(("validator", "serializer"))

    @functools.cached_property
    def forbids_extra(self) -> bool:
        return any(layout.extra == "forbid" for layout in self._reach(True))

    @functools.cached_property
    def has_own_code(self) -> bool:
        """Like alters_values, but without the code of its parts."""
        return any(not each.traits.isdisjoint(("validator", "serializer")) for each in self._reach(False))

    @functools.cached_property
    def names_behind_raw_validators(self) -> set[str]:
        """The program's code sees whether these fields are missing. That of a dataclass gets their defaults."""
        raw = [each for each in self._reach(True) if "raw validator" in each.traits and each.kind != "dataclass"]
        return {field.name for each in raw for field in each.deep_fields}

    @functools.cached_property
    def has_strict_types(self) -> bool:
        return any(layout.is_strict for layout in self._reach(True))

    @functools.cached_property
    def is_plain(self) -> bool:
        """Tells whether the types of its fields say all about the model."""
        return self.deep_traits <= {"union"} and not self.forbids_extra

    @functools.cached_property
    def reads_own_values(self) -> bool:
        """Tells whether it reads a dump with Python's times and numbers just as it reads that dump's JSON."""
        return not (self.is_ambiguous or self.alters_values or self.sql_table or self.kind == "dataclass")

    @functools.cached_property
    def dumps_directly(self) -> bool:
        """Tells whether it is a plain model of pydantic 2 whose dump with Python's values is the whole document. Its
        instances share nothing with the documents that they are read from."""
        are_direct = all(each.is_direct and each.extra != "allow" and not each.sql_table for each in self._reach(True))
        is_model = any(each.kind == "model-fields" for each in self.choices)
        return is_model and are_direct and self.is_plain and not self.is_ambiguous

    @functools.cached_property
    def takes_stored_form(self) -> bool:
        """Tells whether pydantic 2 can get a stored value as it is, and reads it right at the first try."""
        needs_care = self.has_renamed or self.mixes_days_and_times or self.mixes_kinds_of_classes
        return not (needs_care or self.deep_sql_tables)

    @functools.cached_property
    def shown_leaves(self) -> set[str]:
        """The stored names of the fields that an instance shows, and that have no fields of their own."""
        names = {field.stored for field in self.own_fields if not field.is_excluded}
        return {name for name in names if not self.child(name).deep_fields}

    @functools.cached_property
    def has_text_durations(self) -> bool:
        return any(layout.is_text_duration for layout in self._reach(True))

    def may_be_text_duration(self) -> bool:
        """A serializer around the duration may write a number."""
        choices = list(self._reach(False))
        return any(each.is_text_duration for each in choices) and all("serializer" not in x.traits for x in choices)

    @functools.cached_property
    def is_ambiguous(self) -> bool:
        """Tells whether a document can be misread even without validators. Only pydantic drops the fields of a
        subclass on purpose, so any class within a dataclass counts."""
        has_class = any(field.layout.deep_fields for field in self.fields) and self.kind == "dataclass"
        return has_class or self.has_renamed or not self.deep_traits.isdisjoint(("union", "serializer"))

    @functools.cached_property
    def counts_extra(self) -> bool:
        """Tells whether a spare field would favour a member of this union, and no validator can be looking for it."""
        has_validator = any("raw validator" in each.traits for each in self._reach(False))
        return not has_validator and any(each.extra == "allow" for each in self.choices)

    @functools.cached_property
    def has_renamed(self) -> bool:
        return any(field.is_renamed for field in self.deep_fields)

    @functools.cached_property
    def has_unstored_names(self) -> bool:
        return any(field.other_names or not field.inputs for field in self.deep_fields)

    @functools.cached_property
    def mixes_days_and_times(self) -> bool:
        unions = [layout for layout in self._reach(True) if layout.kind == "union"]
        return any({"date", "datetime"} <= {each.kind for each in union._reach(False)} for union in unions)

    @functools.cached_property
    def mixes_kinds_of_classes(self) -> bool:
        """Tells whether a union holds a model of pydantic, and also a dataclass or a TypedDict."""
        unions = [{each.kind for each in union._reach(True)} for union in self._reach(True) if union.kind == "union"]
        return any("model" in kinds and kinds & {"dataclass", "typed-dict"} for kinds in unions)

    @functools.cached_property
    def _by_name(self) -> dict[object, list[_Field]]:
        stored: dict[object, list[_Field]] = {}
        other: dict[object, list[_Field]] = {}
        for field in self.own_fields:
            stored.setdefault(field.stored, []).append(field)
            for name in field.other_names:
                other.setdefault(name, []).append(field)
        return {**other, **stored}

    def named(self, name: object) -> list[_Field]:
        """Returns the fields that are stored under the name, or else those that have it as another name."""
        return self._by_name.get(name, [])

    def reads(self, name: str) -> bool:
        return any(field.stored == name or (name,) in field.inputs for field in self.own_fields)

    def hides(self, name: str) -> bool:
        """Tells whether no instance would show a stored field of this name."""
        takes_any = self.named("__root__") or any(each.elements or each.extra == "allow" for each in self.choices)
        return not takes_any and all(path[0] != name for field in self.own_fields for path in field.inputs)

    def child(self, step: object) -> _Layout:
        step = step if self.named(step) else None
        if step not in self._children:
            elements = [each.elements for each in self.choices if each.elements]
            found = [field.layout for field in self.named(step)] + elements
            self._children[step] = found[0] if len(found) == 1 else _Layout(found) if found else _NO_LAYOUT
        return self._children[step]

    def choice_for(self, value: dict[str, Any]) -> _Layout:
        """Returns the member of a union that has most likely written the object."""
        def distance(choice: _Layout) -> float:
            if choice.kind == "dict":
                return 0.5  # Only a model with exactly these fields is more likely.
            tags = [(value[each.stored], each.tags) for each in choice.fields if each.tags and each.stored in value]
            names = {field.stored for field in choice.fields if field.inputs}
            return len(names ^ value.keys()) + 1000 * sum(tag not in allowed for tag, allowed in tags)

        choices = [each for each in self.choices if each.fields or each.kind == "dict"] or [_NO_LAYOUT]
        return choices[0] if len(choices) == 1 else min(choices, key=distance)


_NO_LAYOUT = _Layout()
_layout_of: Callable[[Any], _Layout] = functools.lru_cache(maxsize=1024)(lambda model: _layout_of_hint(model, {}))


def _layout_of_hint(hint: Any, known: dict[Any, _Layout]) -> _Layout:
    cls = get_origin(hint) or hint
    if not _is_model(cls):
        if hasattr(cls, "__value__") and cls not in known:  # `type Lines = list[Line]`, which may be recursive
            known[cls] = _Layout()
            known[cls].options.append(_layout_of_hint(cls.__value__, known))
        inner = _Layout(_layout_of_hint(each, known) for each in get_args(hint))
        if isinstance(cls, type) and hasattr(cls, "__iter__"):
            inner = _Layout(elements=inner)
        return _Layout([inner, known[cls]]) if hasattr(cls, "__value__") else inner
    if cls in known:
        return known[cls]
    _require_supported_library(cls, _layout_of)
    layout = known[cls] = _Layout()
    if hasattr(cls, "model_validate"):
        cls.model_rebuild(raise_errors=False)  # A model may have deferred its schema.
        layout.options.append(_CoreSchema(cls, known).layout(cls.__pydantic_core_schema__, {}))
        layout.sql_table = cls if _is_sql_table(cls) else None
    elif hasattr(cls, "parse_obj"):
        by_name = cls.__config__.allow_population_by_field_name
        for name, field in cls.__fields__.items():
            inputs: list[_Path] = [(field.alias,), (name,)] if by_name else [(field.alias,)]
            inner, is_excluded = _layout_of_old_field(field, known), getattr(field.field_info, "exclude", None) is True
            layout.fields.append(
                _Field(name, field.alias, inputs, inner, is_excluded=is_excluded, is_required=field.required)
            )
        layout.extra = cls.__config__.extra
        has_init = _has_own_init(cls)
        if has_init or cls.__pre_root_validators__ or cls.__post_root_validators__:
            layout.add_validator(has_init or bool(cls.__pre_root_validators__))
        if getattr(cls, "__exclude_fields__", None):  # since pydantic 1.9
            layout.traits.add("unstored input")
        if any(getattr(cls.__config__, f"anystr_{name}", False) for name in ("strip_whitespace", "lower", "upper")):
            layout.add_validator(False)
        if cls.__config__.min_anystr_length or cls.__config__.max_anystr_length:
            layout.traits.add("constraint")
        if cls.__config__.json_encoders:
            layout.traits.add("serializer")
    else:
        hints = _known_hints(cls)
        for field in dataclasses.fields(cls):
            name, inner = field.name, _layout_of_hint(hints.get(field.name), known)
            has_default = field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING
            is_required = field.init and not has_default
            layout.fields.append(_Field(name, name, [(name,)], inner, is_argument=field.init, is_required=is_required))
        layout.kind = "dataclass"
        is_validated = _pydantic_of(cls) is not None
        if is_validated or hasattr(cls, "__post_init__") or _has_own_assignments(cls):
            layout.add_validator(is_validated)
        if any(each is dataclasses.InitVar or isinstance(each, dataclasses.InitVar) for each in hints.values()):
            layout.traits.add("unstored input")
    return layout


def _has_own_assignments(cls: Any) -> bool:
    """Tells whether the program's code gets the values of a dataclass. A generated method has no file."""
    methods = [method for method in (cls.__init__, cls.__setattr__) if inspect.isfunction(method)]
    attributes = [inspect.getattr_static(cls, field.name, None) for field in dataclasses.fields(cls)]
    return any(inspect.getfile(method) != "<string>" for method in methods) or any(
        hasattr(each, "__set__") and not isinstance(each, types.MemberDescriptorType) for each in attributes
    )


def _has_own_init(cls: Any) -> bool:
    """Takes a model of pydantic. SQLAlchemy gives each table a constructor, to which no read passes a value."""
    own_classes = [each for each in cls.__mro__[:-1] if not (_is_of_library(each) or _is_sql_table(each))]
    return any("__init__" in vars(each) for each in own_classes)


def _known_hints(cls: type) -> dict[str, Any]:
    """A dataclass that is only written needs no hints, so they may be any text."""
    with suppress(NameError, TypeError, AttributeError, SyntaxError):
        return get_type_hints(cls)
    return {}


def _is_of_library(cls: type) -> bool:
    return cls.__module__.startswith(("pydantic.", "sqlmodel."))


def _layout_of_old_field(field: Any, known: dict[Any, _Layout]) -> _Layout:
    """Takes a field of pydantic 1. Its shape is 1 unless it is a container."""
    inner = _Layout(_layout_of_old_field(each, known) for each in field.sub_fields or ())
    inner = inner if field.sub_fields else _layout_of_hint(field.type_, known)
    layout = _Layout([inner]) if field.shape == 1 else _Layout(elements=inner)
    if field.sub_fields and field.shape == 1:
        layout.traits.add("union")
    for validator in field.class_validators.values():
        layout.add_validator(validator.pre)
    if hasattr(field.type_, "__get_validators__") and not (_is_model(field.type_) or _is_of_library(field.type_)):
        layout.add_validator(True)
    for cls in (field.type_, field.outer_type_):  # pydantic makes a class of a field's constraints.
        if hasattr(cls, "__get_validators__") and not (_is_model(cls) or _is_model(get_origin(cls))):
            layout.traits.add("constraint")
            if any(getattr(cls, name, None) for name in (*_NORMALIZATIONS, "curtail_length")):
                layout.add_validator(False)
    return layout


class _CoreSchema:
    """Converts the core schema of a model of pydantic 2, in which all generators of aliases have run already."""

    def __init__(self, model: type, known: dict[Any, _Layout]) -> None:
        self._model, self._known = model, known

    def layout(self, schema: Any, config: Any) -> _Layout:
        kind, cls, config = schema.get("type"), schema.get("cls"), schema.get("config", config)
        layout = self._definition(schema["ref"]) if "ref" in schema else _Layout()
        layout.kind, layout.cls = kind, cls if kind == "model" else None
        self._note_traits(layout, schema, config)
        if kind in ("union", "tagged-union", "json-or-python"):
            layout.traits.add("union")
        self._inner(schema, config, "definitions")
        if kind == "definition-ref":
            layout.options = [self._definition(schema["schema_ref"])]
        elif kind == "model" and cls is not self._model and getattr(cls, "__pydantic_complete__", False):
            layout.options = [_layout_of_hint(cls, self._known)]  # pydantic uses that class's schema too.
        elif kind in ("model-fields", "typed-dict", "dataclass-args"):
            fields = schema["fields"]
            fields = fields if isinstance(fields, dict) else {field["name"]: field for field in fields}
            layout.fields = [self._field(name, field, config) for name, field in fields.items()]
            for field in schema.get("computed_fields") or ():
                name = field["property_name"]
                layout.fields.append(_Field(name, field.get("alias") or name, [], _Layout()))
            layout.extra = schema.get("extra_behavior") or config.get("extra_fields_behavior") or "ignore"
            if extras := self._inner(schema, config, "extras_schema", "extras_keys_schema"):
                layout.extras = _Layout(extras)
                layout.traits.add("constraint")
            if any(field.get("serialization_exclude") or field.get("init_only") for field in fields.values()):
                layout.traits.add("unstored input")
            if any(field.get("serialization_exclude_if") for field in fields.values()):
                layout.is_direct = False
        elif kind in ("dict", "arguments") or "items_schema" in schema:
            layout.elements = _Layout(self._inner(schema, config, "values_schema", "items_schema", "arguments_schema"))
        elif kind != "json":  # Its value is stored as text.
            keys = ("schema", "choices", "lax_schema", "json_schema", "steps", "arguments_schema")
            layout.options = self._inner(schema, config, *keys)
        return layout

    def _note_traits(self, layout: _Layout, schema: Any, config: Any) -> None:
        kind, cls = schema.get("type"), schema.get("cls")
        has_init = bool(schema.get("custom_init")) and _has_own_init(cls)
        is_raw = kind in ("function-before", "function-wrap", "function-plain") or has_init
        # pydantic's own hook for private attributes sets no field.
        hook = getattr(getattr(cls, "model_post_init", None), "__name__", "")
        has_hook = schema.get("post_init") and hook != "init_private_attributes"
        normalizes = kind == "str" and any(schema.get(name, config.get(f"str_{name}")) for name in _NORMALIZATIONS)
        if is_raw or kind == "function-after" or has_hook or normalizes:
            layout.add_validator(is_raw)
        if any(name in schema or (kind == "str" and name in config) for name in _CONSTRAINTS):
            layout.traits.add("constraint")
        layout.is_strict = bool(schema.get("strict", config.get("strict")))

        # pydantic does not read all forms that these options write.
        is_encoded = kind == "bytes" and config.get("ser_json_bytes", "utf8") != "utf8"
        is_scaled = kind in _TEMPORAL_KINDS and config.get("ser_json_temporal") == "milliseconds"
        if "serialization" in schema or is_encoded or is_scaled:
            layout.traits.add("serializer")
        forms = config.get("ser_json_temporal", "iso8601"), config.get("ser_json_timedelta", "iso8601")
        layout.is_direct = kind in _DIRECT_KINDS and forms[0] == "iso8601" and "polymorphic_serialization" not in config
        layout.is_text_duration = kind == "timedelta" and set(forms) == {"iso8601"} and "serialization" not in schema

    def _definition(self, ref: str) -> _Layout:
        return self._known.setdefault((self._model, ref), _Layout())

    def _inner(self, schema: Any, config: Any, *keys: str) -> list[_Layout]:
        found: list[Any] = []
        for key in keys:
            value = schema.get(key) or []
            found += value if not isinstance(value, dict) else value.values() if key == "choices" else [value]
        found = [each[0] if isinstance(each, tuple) else each for each in found]  # A choice may have a label.
        return [self.layout(each, config) for each in found if isinstance(each, dict)]

    def _field(self, name: str, field: Any, config: Any) -> _Field:
        alias = field.get("validation_alias") if config.get("validate_by_alias", True) else None
        paths = [[alias]] if isinstance(alias, str) else alias or []
        paths = [paths] if paths and isinstance(paths[0], str) else paths  # An AliasPath stands alone.
        if not paths or config.get("populate_by_name") or config.get("validate_by_name"):
            paths = [*paths, [name]]
        is_required = field["schema"]["type"] != "default" and field.get("required", True)
        schema = field["schema"]["schema"] if field["schema"]["type"] == "default" else field["schema"]
        tags = [getattr(tag, "value", tag) for tag in schema["expected"]] if schema["type"] == "literal" else None
        stored = field.get("serialization_alias") or name
        layout, is_excluded = self.layout(field["schema"], config), bool(field.get("serialization_exclude"))
        return _Field(name, stored, list(map(tuple, paths)), layout, tags, is_excluded, is_required=is_required)


def _as_input(layout: _Layout, value: Any) -> Any:
    """Returns a stored value with the names that its model reads. A field that has such a name already keeps it."""
    if not layout.has_renamed or not isinstance(value, (dict, list)):
        return value
    if isinstance(value, list):
        elements = layout.child("*")
        return [_as_input(elements, each) for each in value]
    counts_extra, layout = layout.counts_extra, layout.choice_for(value)
    value = {name: _as_input(layout.child(name), inner) for name, inner in value.items()}
    renamed = [field for field in layout.fields if field.is_renamed and field.stored in value]
    taken = {field.stored for field in layout.fields if field.inputs and not field.is_renamed}
    rest = {name: inner for name, inner in value.items() if name in taken or all(name != f.stored for f in renamed)}
    # A validator of the model may look for the stored name.
    result = value if layout.extra == "ignore" and not counts_extra else rest
    for field in renamed:
        free = [path for path in field.inputs if path[0] not in taken]
        if free and all(_value_at(rest, path) is _ABSENT for path in field.inputs):
            path = free[0] if any(path[0] in value for path in free) else min(free, key=len)
            result = _with_value(result, path, value[field.stored])
    return result
