"""Unsets the fields of a model that a read has left out through `fields`, at any level of its joins.

A model gives each missing field its default. That is right only if the read has asked for the field.

All rows of a read lack the same fields. So what follows from the read and a class is worked out once, as a _Plan."""

from __future__ import annotations

import copy
import dataclasses
import functools
import operator
import types
from collections import deque
from typing import Any, NamedTuple

from .computed import (
    _computed_fields, _computes_alike, _may_compute_from_input, _may_compute_later, _may_share_instances, _option_of,
)
from .errors import Document
from .layouts import _Field, _Layout, _layout_of
from .loading import _has_id_alias
from .models import _is_model, _key_text, _Path
from .names import _listed_paths
from .patches import _is_position
from .sqlmodels import _is_sql_table
from .unread import (
    _PYDANTIC_SLOTS, _described_fields, _is_set, _partial_class, _partial_instances, _Unread, _unset_fields,
)

_ARRAY_CLASSES = (list, tuple, set, frozenset, deque)
_JSON_SCALARS = frozenset((str, int, float, bool, type(None)))

_JoinedFields = tuple[tuple[str, "_Projection"], ...]  # the name of each join, and what it reads


class _Projection:
    """What a read returns of one value. Equal reads share one from _shared_projection(), and so their plans."""

    def __init__(self, paths: frozenset[_Path], parts: _JoinedFields, is_document: bool) -> None:
        self.paths = paths  # The empty path stands for the whole value. Without any path, it is not read.
        self.parts = dict(parts)  # the joins that add to it
        self.is_document = is_document  # The value is a document, or the list of documents that a join has found.
        self.has_all_fields = () in paths
        self.is_whole: bool = self.has_all_fields and all(part.is_whole for part in self.parts.values())

    @functools.cached_property
    def _children(self) -> dict[object, _Projection]:
        """Has each step that the read names."""
        children: dict[object, _Projection] = {}
        for step in {path[0] for path in self.paths if path}:
            paths = frozenset(path[1:] for path in self.paths if path[:1] in ((), (step,)))
            children[step] = _shared_projection(paths, (), False)
        children.update(self.parts.items())
        return children

    def child(self, step: object) -> _Projection:
        return self._children.get(step, _READ_WHOLE if self.has_all_fields else _NOT_READ)

    def at(self, path: _Path) -> _Projection:
        if not path:
            return self
        return (self.elements if isinstance(path[0], int) else self.child(path[0])).at(path[1:])

    @functools.cached_property
    def elements(self) -> _Projection:
        """A read by positions closes the gaps in an array. So only the fields of all those positions count."""
        if self.is_document:
            return self
        positions = {path[0] for path in self.paths if path and _is_position(path[0])}
        paths = [self.child(position).paths for position in positions] or [frozenset()]
        shared = frozenset(
            path for path in frozenset().union(*paths)
            if all(any(path[:len(other)] == other for other in each) for each in paths)
        )
        return _shared_projection(self.every_element.paths | shared, (), False)

    @functools.cached_property
    def every_element(self) -> _Projection:
        """A * leads to every element of an array, and a name looks into every element."""
        named = frozenset(path for path in self.paths if path and path[0] != "*" and not _is_position(path[0]))
        return _shared_projection(self.child("*").paths | named, (), False)


_shared_projection = functools.lru_cache(maxsize=1024)(_Projection)
_READ_WHOLE = _shared_projection(frozenset([()]), (), False)
_NOT_READ = _shared_projection(frozenset(), (), False)


def _projection(fields: str | None, parts: Document, outer_paths: frozenset[_Path] = frozenset()) -> _Projection:
    """A join without its own `fields` gets `outer_paths`: the names that the outer `fields` has within it."""
    paths = frozenset(_listed_paths(fields)) if fields else outer_paths or frozenset([()])
    joined = []
    for name, part in parts.items():
        within = [path[1:] for path in paths if path[:1] == (name,) and () not in paths]
        if "many" in part or "*" in part.get("by", ""):  # "cards.*.title" means "cards.title".
            within = [path[1:] if path[:1] == ("*",) else path for path in within]
        joined.append((name, _projection(part.get("fields"), part.get("join", {}), frozenset(within))))
    return _shared_projection(paths, tuple(joined), True)


class _PlannedField(NamedTuple):
    name: str
    stored: str | None  # The one field of a root model has none, since it is the whole value.
    projection: _Projection
    is_built_anew: bool = False  # The model makes its value from the stored one. No code of the program chooses it.
    varies: bool = False  # What is read of it depends on whether the document has given it a value.


class _Lack(NamedTuple):
    """What one instance lacks."""

    fields: tuple[str, ...]
    parts: tuple[str, ...]


class _Plan:
    """What a read leaves out of each instance of one model. `given` has those of the `varying` fields to which the
    document has given a value."""

    def __init__(self, model: Any, projection: _Projection, given: frozenset[str]) -> None:
        layout = _layout_of(model)
        self.model, self.projection = model, projection
        self.is_sql_table, self.is_dataclass = _is_sql_table(model), dataclasses.is_dataclass(model)
        may_be_shared = _may_replace_value(layout) or _may_share_instances(model)
        self.builds_new_instances = _has_plain_constructor(model) and not may_be_shared
        self.revalidates = _option_of(model, "revalidate_instances") not in (None, "never")

        # pydantic remembers which fields the input has given a value.
        is_version_2 = hasattr(model, "model_dump")
        self.given_fields = operator.attrgetter("__pydantic_fields_set__" if is_version_2 else "__fields_set__")

        fields = _planned_fields(model, projection, given)
        self.partly_read = [each for each in fields if each.projection.paths and not each.projection.is_whole]
        self.unread = tuple(each.name for each in fields if not each.projection.paths)
        self.varying = frozenset(each.name for each in fields if each.varies)
        lacks_extra = not projection.has_all_fields and any(choice.extra == "allow" for choice in layout.choices)
        self.extra_parts = ("its extra fields",) if lacks_extra else ()

        self.may_compute_from_input = bool(self.unread) and _may_compute_from_input(model)
        self.may_compute_later = bool(self.unread) and _may_compute_later(model, self.unread)
        # A validator may use an unread field of an inner instance, which only some rows have.
        self._computes_alike = self.may_compute_later and not self.partly_read and _computes_alike(model, self.unread)
        self._lack_of_all: _Lack | None = None

        depends_on_row = self.partly_read or self.varying or self.may_compute_from_input or self.may_compute_later
        needs_more = depends_on_row or self.is_sql_table or self.revalidates
        self.only_unsets = bool(self.unread) and not needs_more

    def lack_after_validators(self, instance: object, source: object) -> _Lack:
        """The unread fields that the validators compute stay. Unless those have no branches, each row needs a trial."""
        if self._lack_of_all:
            return self._lack_of_all
        computed, described = _computed_fields(instance, source, list(self.unread)), _described_fields(self.model)
        lack = _Lack(
            tuple(name for name in self.unread if name not in computed),
            tuple(f'"{name}"' for name in self.unread if name in computed and _prefers_stored_value(described[name])),
        )
        if computed and self._computes_alike:  # An empty result may be a failure that only this row has caused.
            self._lack_of_all = lack
        return lack

    @functools.cached_property
    def slots(self) -> list[tuple[Any, bool]]:
        """Each slot of the model, and whether it has a set or a dict with the state of pydantic."""
        attributes = [each for cls in self.model.__mro__ for each in vars(cls).values()]
        slots = [each for each in attributes if isinstance(each, types.MemberDescriptorType)]
        return [(slot, slot.__name__ in _PYDANTIC_SLOTS) for slot in slots]

    @functools.cached_property
    def usual_class(self) -> type:
        """The class of an instance that computes no unread field, and lacks no part of another."""
        return _partial_class(_Unread(self.model, self.unread, self.extra_parts))


@functools.lru_cache(maxsize=1024)
def _plan_of(cls: type, projection: _Projection, given: frozenset[str] = frozenset()) -> _Plan | None:
    return _Plan(cls, projection, given) if _is_model(cls) else None


def _planned_fields(model: Any, projection: _Projection, given: frozenset[str]) -> list[_PlannedField]:
    layout, names = _layout_of(model), _described_fields(model)
    if getattr(model, "__pydantic_root_model__", False) or "__root__" in names:
        return [_PlannedField(name, None, projection) for name in names]

    has_validator = any("validator" in each.traits for each in _outer_layouts(layout))
    planned = {}
    for field in (field for field in layout.own_fields if field.inputs):
        if_given, otherwise = (_of_field(model, field, projection, is_given) for is_given in (True, False))
        planned[field.name] = _PlannedField(
            field.name, field.stored, if_given if field.name in given else otherwise,
            is_built_anew=not (has_validator or field.is_renamed or _may_replace_value(field.layout)),
            varies=if_given is not otherwise and not dataclasses.is_dataclass(model),
        )
    return [planned[name] for name in names if name in planned]


def _has_plain_constructor(model: Any) -> bool:
    """A layout knows the __init__() of a model of pydantic. That of a dataclass has no file if it is generated."""
    if model.__new__ is not object.__new__ or type(model).__call__ is not type.__call__:
        return False
    file = getattr(getattr(model.__init__, "__code__", None), "co_filename", None)
    return not dataclasses.is_dataclass(model) or file == "<string>"


def _outer_layouts(layout: _Layout) -> list[_Layout]:
    """Looks into unions, arrays and dicts, but not into fields."""
    found = [layout]
    for each in found:
        found += [inner for inner in (*each.options, each.elements) if inner and inner not in found]
    return found


def _may_replace_value(layout: _Layout) -> bool:
    """A validator may return any value. The one of a class is its __post_init__(), which can only change fields."""
    return any(
        "raw validator" in each.traits or ("validator" in each.traits and each.kind not in ("dataclass", "model"))
        for each in _outer_layouts(layout)
    )


def _without_unread(value: Any, projection: _Projection, source: Any, is_new: bool) -> Any:
    """Returns the value with unset fields in place of the defaults of the unread ones. `source` is its JSON.

    `is_new` means that no code of the program has chosen the value. A validator may return an instance that others
    share, so that must not be changed in place."""
    cls: type = type(value)
    if projection.is_whole or cls in _JSON_SCALARS:
        return value

    if plan := _plan_of(cls, projection):
        # An instance without a source is the default of a field, which other instances share.
        is_new = is_new and plan.builds_new_instances and isinstance(source, dict)
        if plan.only_unsets:
            value = value if is_new else _own_copy(value, plan)
            _unset_fields((value,), plan.usual_class)
            return value
        return _instance_without_unread(value, plan, source, is_new)

    if cls in _ARRAY_CLASSES:
        # A validator may have added or removed elements. Their sources are unknown then.
        sources = source if isinstance(source, list) and len(source) == len(value) else [None] * len(value)
        return cls(_elements_without_unread(value, projection.elements, sources, is_new))

    if isinstance(value, dict):
        value = copy.copy(value)
        for key, inner in value.items():
            if type(inner) not in _JSON_SCALARS:
                name = _key_text(key)
                value[key] = _without_unread(inner, projection.child(name), _source_at(source, name), is_new)
    return value


def _elements_without_unread(elements: Any, projection: _Projection, sources: list[Any], is_new: bool) -> list[Any]:
    # pydantic builds the many instances of a join so quickly that a few calls for each would double the time.
    classes = set(map(type, elements))
    plan = _plan_of(classes.pop(), projection) if len(classes) == 1 else None
    if plan and plan.only_unsets and plan.builds_new_instances and is_new and set(map(type, sources)) == {dict}:
        _unset_fields(elements, plan.usual_class)
        return list(elements)  # A set must not keep the old hashes.
    return [_without_unread(each, projection, at, is_new) for each, at in zip(elements, sources)]


def _source_at(source: object, name: str | None) -> Any:
    if name is None:
        return source
    return source.get(name) if isinstance(source, dict) else None


def _instance_without_unread(instance: Any, plan: _Plan, source: object, is_new: bool) -> Any:
    if plan.varying:
        plan = _plan_of(plan.model, plan.projection, plan.varying.intersection(plan.given_fields(instance))) or plan

    if plan.is_sql_table:
        _unset_in_relationships(instance, plan.projection, source)
    elif not is_new:
        instance = _own_copy(instance, plan)

    parts: tuple[str, ...] = ()
    holds_partial = False
    for name, stored, inner, is_built_anew, _ in plan.partly_read:
        if not _is_set(instance, name):
            continue
        loaded = getattr(instance, name)
        value = _without_unread(loaded, inner, _source_at(source, stored), is_new and is_built_anew)
        if value is not loaded:
            object.__setattr__(instance, name, value)
        if inner.is_document:  # A join's result is not stored in the document.
            continue
        # The dump of pydantic does not call that of an inner instance, so the outer one must give its warning.
        if not plan.is_dataclass and not holds_partial:
            holds_partial = hasattr(type(value), "_coracle_unread") or any(_partial_instances(value))
        if _lacks_parts(value, inner):
            parts += (f'a part of "{name}"',)

    unread = plan.unread
    may_compute = plan.may_compute_later or (plan.may_compute_from_input and _has_given(instance, plan))
    if may_compute and not parts:  # A validator would not notice that it uses only a part of a dict.
        unread, parts = plan.lack_after_validators(instance, source)

    lacks_something = unread or parts or plan.extra_parts
    if lacks_something and plan.revalidates:
        _refuse_revalidation(plan.model)
    if lacks_something or holds_partial:
        is_usual = unread is plan.unread and not parts
        cls = plan.usual_class if is_usual else _partial_class(_Unread(plan.model, unread, parts + plan.extra_parts))
        _unset_fields((instance,), cls)
    return instance


def _has_given(instance: Any, plan: _Plan) -> bool:
    """Tells whether a validator may have put an unread field into the input. A dataclass does not remember that."""
    return plan.is_dataclass or not plan.given_fields(instance).isdisjoint(plan.unread)


def _own_copy(instance: Any, plan: _Plan) -> Any:
    """copy.copy() takes longer than building the instance did. Only a class with its own __new__() needs it."""
    if plan.model.__new__ is not object.__new__:
        return copy.copy(instance)
    own = object.__new__(plan.model)
    if hasattr(instance, "__dict__"):
        own.__dict__.update(instance.__dict__)
    for slot, is_of_pydantic in plan.slots:
        try:
            value = slot.__get__(instance)
        except AttributeError:
            continue
        slot.__set__(own, value.copy() if is_of_pydantic and value is not None else value)
    return own


def _unset_in_relationships(instance: Any, projection: _Projection, source: object) -> None:
    """The tables of SQLModel are changed in place, since SQLAlchemy's state belongs to one instance."""
    for name in projection.parts.keys() & instance.__sqlmodel_relationships__.keys() & vars(instance).keys():
        related = vars(instance)[name]
        if isinstance(related, list):  # SQLAlchemy has its own class of lists.
            related = list(related)
        _without_unread(related, projection.child(name), _source_at(source, name), False)


def _refuse_revalidation(model: Any) -> None:
    """pydantic would build the new instance without any call that could refuse it."""
    raise TypeError(
        f"{model.__name__} has revalidate_instances, so validating a partly read instance would give its unread fields "
        "their defaults. Read all its fields, or read into a model that has only the chosen ones."
    )


def _prefers_stored_value(field: object) -> bool:
    """A whole read replaces what __post_init__() has put into a field with init=False. So that may be only a first
    value, such as an empty history, which a write must not store."""
    return isinstance(field, dataclasses.Field) and not field.init


def _of_field(model: type, field: _Field, projection: _Projection, is_given: bool) -> _Projection:
    """A model may read a field from several places. Another than the stored name counts only if it gave a value."""
    paths: list[_Path] = [(field.stored,)]
    if is_given:
        paths += field.inputs
        if field.stored == "_id" and _has_id_alias(model):
            paths.append(("id",))
    elif not all(projection.at(path).paths for path in field.inputs if len(path) > 1):
        paths = []
    return next((found for found in map(projection.at, paths) if found.paths), _NOT_READ)


def _lacks_parts(value: Any, projection: _Projection) -> bool:
    """Tells whether a write of the value would lose stored keys or elements. An instance knows that by itself."""
    cls: type = type(value)
    if projection.has_all_fields or _plan_of(cls, projection):
        return False
    if not isinstance(value, _ARRAY_CLASSES):
        return True
    elements = projection.every_element
    return not elements.paths or any(_lacks_parts(each, elements) for each in value)
