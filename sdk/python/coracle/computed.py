"""Finds the unread fields that a model computes from the fields that were read.

The value alone does not tell: `if self.tags is None: self.tags = []` is only another way to give a default. So the
model's validators run again, on copies in which each use of an unread field raises."""

from __future__ import annotations

import copy
import functools
import inspect
import types
from collections.abc import Callable
from typing import Any, NamedTuple, NoReturn

from .assignments import _assigns_alike, _may_assign
from .errors import _is_from_signal
from .layouts import _is_of_pydantic, _layout_of
from .unread import _copied_values, _described_fields, _is_set, _post_init_of, _slots_of, _trial_copy, _UnreadField


class _UnknownValue:
    """Stands for an unread field in a dict."""

    def _refuse(self, *_: object) -> NoReturn:
        raise _UnreadField

    __bool__ = __eq__ = __ne__ = __str__ = __repr__ = __format__ = _refuse
    __class__: Any = property(_refuse)  # isinstance() asks for it.


class _KnownValues(dict[str, Any]):
    """A missing key counts as unread too, since the stored document may have it."""

    def __getitem__(self, name: str) -> Any:
        value = super().get(name, _UnknownValue())
        if isinstance(value, _UnknownValue):
            raise _UnreadField
        return value

    def __contains__(self, name: Any) -> bool:
        self.__getitem__(name)
        return True

    def get(self, name: str, default: Any = None) -> Any:
        return self[name]

    def setdefault(self, name: str, default: Any = None) -> Any:
        return self[name]


class _Validators(NamedTuple):
    """The code of a model that can set a field which the document lacks."""

    of_input: list[Callable[..., Any]]
    of_defaults: frozenset[str]  # the fields whose default is validated
    of_values: list[Callable[..., Any]]  # the root validators of pydantic 1
    hooks: list[Callable[[Any], object]]
    of_instance: list[Callable[..., Any]]


@functools.lru_cache(maxsize=1024)
def _validators_of(model: Any) -> _Validators:
    of_input = _model_validators(model, "before")[::-1]  # pydantic runs the last one first.
    of_input += [types.MethodType(each, model) for each in getattr(model, "__pre_root_validators__", ())]
    of_defaults = frozenset(name for name in _described_fields(model) if _validates_default(model, name))
    of_values = [validator for _, validator in getattr(model, "__post_root_validators__", ())]

    hooks = [_post_init_of(model)] if hasattr(model, "__post_init__") else []
    if getattr(model, "__pydantic_post_init__", None):
        hooks.append(lambda trial: trial.model_post_init(None))
    return _Validators(of_input, of_defaults, of_values, hooks, _model_validators(model, "after"))


def _validates_default(model: Any, name: str) -> bool:
    if hasattr(model, "model_validate"):
        return bool(model.model_fields[name].validate_default or model.model_config.get("validate_default"))
    return hasattr(model, "parse_obj") and bool(model.__fields__[name].validate_always)


def _may_compute_from_input(model: Any) -> bool:
    """Such a validator can compute only a field that pydantic then counts as given."""
    return bool(_validators_of(model).of_input)


def _may_compute_later(model: Any, unread: tuple[str, ...]) -> bool:
    """Tells whether code that runs after the defaults are filled in can set one of these fields, for any document."""
    validators = _validators_of(model)
    if validators.of_values or not validators.of_defaults.isdisjoint(unread):
        return True

    watched = _described_fields(model) if _has_own_setter(model) else unread
    return any(_may_assign(method, watched, _plain_fields(model)) for method in _instance_methods(model))


def _computes_alike(model: Any, unread: tuple[str, ...]) -> bool:
    """Tells whether the model computes the same fields for each document."""
    validators = _validators_of(model)
    if validators.of_input or validators.of_values or not validators.of_defaults.isdisjoint(unread):
        return False
    methods = _instance_methods(model)
    return not _has_own_setter(model) and all(_assigns_alike(method, _plain_fields(model)) for method in methods)


def _may_share_instances(model: Any) -> bool:
    """Tells whether the model's code can keep a new instance elsewhere, or give it a value that others have too."""
    fields = _plain_fields(model)
    is_frozen = hasattr(model, "__dataclass_params__") and model.__dataclass_params__.frozen  # Its setter only raises.
    has_descriptors = len(fields) < len(_described_fields(model))
    if has_descriptors or (_has_own_setter(model) and not is_frozen):
        return True
    return any(_may_assign(method, (), fields) for method in _instance_methods(model))


def _option_of(model: Any, name: str) -> Any:
    """Returns an option of pydantic 2. In another class, model_config may be an ordinary field."""
    return model.model_config.get(name) if hasattr(model, "model_validate") else None


def _instance_methods(model: Any) -> list[Any]:
    """Returns the program's methods that get each new instance."""
    methods = [*_validators_of(model).of_instance]
    if hasattr(model, "__post_init__"):
        methods.append(model.__post_init__)
    # Without a model_post_init() of the program, pydantic may have its own, which sets no field.
    if getattr(model, "__pydantic_post_init__", None) and model.model_post_init.__name__ != "init_private_attributes":
        methods.append(model.model_post_init)
    return methods


def _has_own_setter(model: Any) -> bool:
    """With one, the assignment of any field can set others."""
    has_method = any("__setattr__" in vars(each) for each in model.__mro__[:-1] if not _is_of_pydantic(each))
    return has_method or bool(_option_of(model, "validate_assignment"))


def _plain_fields(model: Any) -> list[str]:
    """Leaves out the fields that are properties or other descriptors, since their code can set any field."""
    slots = _slots_of(model)
    return [
        name for name in _described_fields(model)
        if name in slots or not hasattr(inspect.getattr_static(model, name, None), "__set__")
    ]


def _computed_fields(instance: Any, source: object, unread: list[str]) -> set[str]:
    """`source` is the JSON of the instance. If a validator of the whole model uses an unread field, it may have put
    that default into any other. Then no field counts as computed."""
    model: type = type(instance)
    validators, missing = _validators_of(model), unread
    try:
        if validators.of_input and isinstance(source, dict):
            missing = _missing_after_input_validators(model, validators, source, missing)
        if validators.of_defaults:
            missing = _missing_after_field_validators(instance, validators, missing)
        if validators.of_values:
            missing = _missing_after_root_validators(instance, validators, missing)
        if validators.hooks or validators.of_instance:
            missing = _missing_after_instance_validators(instance, validators, missing)
    except Exception as error:  # A validator may raise anything. Then its results are not known to be right.
        if _is_from_signal(error):
            raise
        return set()
    return {name for name in unread if name not in missing and _is_set(instance, name)}


def _model_validators(model: Any, mode: str) -> list[Callable[..., Any]]:
    """Returns those of pydantic 2."""
    declared = getattr(getattr(model, "__pydantic_decorators__", None), "model_validators", {})
    return [each.func for each in declared.values() if each.info.mode == mode]


@functools.lru_cache(maxsize=1024)
def _takes_info(validator: Callable[..., Any]) -> bool:
    """In pydantic 2, a validator may take a second argument."""
    return len(inspect.signature(validator).parameters) != 1


def _call_validator(validator: Callable[..., Any], value: object, values: _KnownValues) -> Any:
    if not _takes_info(validator):
        return validator(value)
    return validator(value, types.SimpleNamespace(data=values, context=None))


def _known_values(instance: object, missing: list[str]) -> _KnownValues:
    return _KnownValues(_copied_values(instance) | dict.fromkeys(missing, _UnknownValue()))


def _is_unknown(values: Any, name: str) -> bool:
    return isinstance(dict.get(values, name, _UnknownValue()), _UnknownValue)


def _missing_after_input_validators(
    model: type, validators: _Validators, source: dict[str, Any], missing: list[str]
) -> list[str]:
    keys = {field.name: field.stored for field in _layout_of(model).own_fields}
    values = copy.deepcopy(source) | {keys[name]: _UnknownValue() for name in missing}
    for validator in validators.of_input:
        values = _call_validator(validator, _KnownValues(values), _KnownValues())
    return [name for name in missing if _is_unknown(values, keys[name])]


def _missing_after_field_validators(instance: Any, validators: _Validators, missing: list[str]) -> list[str]:
    for name in [name for name in missing if name in validators.of_defaults]:
        try:
            if not isinstance(_validated_default(instance, name, missing), _UnknownValue):
                missing = [each for each in missing if each != name]
        except Exception as error:  # This validator can have changed only its own field.
            if _is_from_signal(error):
                raise
    return missing


def _validated_default(instance: Any, name: str, missing: list[str]) -> object:
    model, value = type(instance), _UnknownValue()
    if hasattr(model, "model_validate"):
        for each in model.__pydantic_decorators__.field_validators.values():
            if name in each.info.fields:
                value = _call_validator(each.func, value, _known_values(instance, missing))
    else:
        field = model.__fields__[name]
        for validator in [*(field.pre_validators or ()), *(field.post_validators or ())]:
            value = validator(model, value, _known_values(instance, missing), field, model.__config__)
    return value


def _missing_after_root_validators(instance: Any, validators: _Validators, missing: list[str]) -> list[str]:
    for validator in validators.of_values:
        values = validator(type(instance), _known_values(instance, missing))
        missing = [name for name in missing if _is_unknown(values, name)]
    return missing


def _missing_after_instance_validators(instance: Any, validators: _Validators, missing: list[str]) -> list[str]:
    trial = _trial_copy(instance, missing)
    for hook in validators.hooks:
        hook(trial)
    for validator in validators.of_instance:
        _call_validator(validator, trial, _KnownValues())
    return [name for name in missing if not _is_set(trial, name)]
