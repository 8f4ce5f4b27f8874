"""Finds the unread fields that a model computes from the fields that were read.

The value alone does not tell: `if self.tags is None: self.tags = []` is only another way to give a default. So the
model's validators run again, on copies in which each use of an unread field raises."""

from __future__ import annotations

import copy
import inspect
import types
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NoReturn

from .errors import _is_from_signal
from .layouts import _layout_of
from .unread import _bare_copy, _is_set, _set_values, _UnreadField, _unset_fields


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


@contextmanager
def _until_failure() -> Iterator[None]:
    """A validator may raise anything. Then its results are not known to be right."""
    try:
        yield
    except Exception as error:
        if _is_from_signal(error):
            raise


def _computed_fields(instance: Any, source: object, unread: list[str]) -> set[str]:
    """`source` is the JSON of the instance. If a validator of the whole model uses an unread field, it may have put
    that default into any other. Then no field counts as computed."""
    with _until_failure():
        missing = _missing_after_input_validators(type(instance), source, unread)
        missing = _missing_after_field_validators(instance, missing)
        missing = _missing_after_root_validators(instance, missing)
        missing = _missing_after_instance_validators(instance, missing)
        return {name for name in unread if name not in missing and _is_set(instance, name)}
    return set()


def _model_validators(model: Any, mode: str) -> list[Callable[..., Any]]:
    """Returns those of pydantic 2."""
    declared = getattr(getattr(model, "__pydantic_decorators__", None), "model_validators", {})
    return [each.func for each in declared.values() if each.info.mode == mode]


def _call_validator(validator: Callable[..., Any], value: object, values: _KnownValues) -> Any:
    """In pydantic 2, a validator may take a second argument."""
    if len(inspect.signature(validator).parameters) == 1:
        return validator(value)
    return validator(value, types.SimpleNamespace(data=values, context=None))


def _known_values(instance: object, missing: list[str]) -> _KnownValues:
    return _KnownValues(copy.deepcopy(_set_values(instance)) | dict.fromkeys(missing, _UnknownValue()))


def _is_unknown(values: Any, name: str) -> bool:
    return isinstance(dict.get(values, name, _UnknownValue()), _UnknownValue)


def _missing_after_input_validators(model: Any, source: object, missing: list[str]) -> list[str]:
    validators = _model_validators(model, "before")[::-1]  # pydantic runs the last one first.
    validators += [types.MethodType(each, model) for each in getattr(model, "__pre_root_validators__", ())]
    if not validators or not isinstance(source, dict):
        return missing
    keys = {field.name: field.stored for field in _layout_of(model).own_fields}
    values = copy.deepcopy(source) | {keys[name]: _UnknownValue() for name in missing}
    for validator in validators:
        values = _call_validator(validator, _KnownValues(values), _KnownValues())
    return [name for name in missing if _is_unknown(values, keys[name])]


def _missing_after_field_validators(instance: Any, missing: list[str]) -> list[str]:
    for name in list(missing):
        with _until_failure():  # This validator can have changed only its own field.
            if not isinstance(_validated_default(instance, name, missing), _UnknownValue):
                missing = [each for each in missing if each != name]
    return missing


def _validated_default(instance: Any, name: str, missing: list[str]) -> object:
    model, value = type(instance), _UnknownValue()
    if hasattr(model, "model_validate"):
        if model.model_fields[name].validate_default or model.model_config.get("validate_default"):
            for each in model.__pydantic_decorators__.field_validators.values():
                if name in each.info.fields:
                    value = _call_validator(each.func, value, _known_values(instance, missing))
    elif hasattr(model, "parse_obj") and (field := model.__fields__[name]).validate_always:
        for validator in [*(field.pre_validators or ()), *(field.post_validators or ())]:
            value = validator(model, value, _known_values(instance, missing), field, model.__config__)
    return value


def _missing_after_root_validators(instance: Any, missing: list[str]) -> list[str]:
    """Runs those of pydantic 1."""
    for _, validator in getattr(instance, "__post_root_validators__", ()):
        values = validator(type(instance), _known_values(instance, missing))
        missing = [name for name in missing if _is_unknown(values, name)]
    return missing


def _missing_after_instance_validators(instance: Any, missing: list[str]) -> list[str]:
    model = type(instance)
    hooks: list[Callable[[Any], object]] = []
    if hasattr(model, "__post_init__"):  # A read gives each InitVar its default.
        declared = getattr(model, "__dataclass_fields__", {}).values()
        init_vars = [each.default for each in declared if each._field_type.name == "_FIELD_INITVAR"]
        hooks.append(lambda trial: trial.__post_init__(*init_vars))
    if getattr(model, "__pydantic_post_init__", None):
        hooks.append(lambda trial: trial.model_post_init(None))
    validators = _model_validators(model, "after")
    if not hooks and not validators:
        return missing
    trial = _bare_copy(instance, model, copy.deepcopy(_set_values(instance)))
    if hasattr(model, "_sa_class_manager"):  # An assignment needs SQLAlchemy's state.
        model._sa_class_manager.setup_instance(trial)
    _unset_fields(trial, missing, ())
    for hook in hooks:
        hook(trial)
    for validator in validators:
        _call_validator(validator, trial, _KnownValues())
    return [name for name in missing if not _is_set(trial, name)]
