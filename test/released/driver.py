"""Runs steps with the Python client that PYTHONPATH names. It reads a step from each line, and prints its status, the
variable `result`, and the message of an error. All steps share one module.

A step may call `meanwhile()` once. That prints its name, and waits for a line."""

import ast
import asyncio
import contextlib
import dataclasses
import inspect
import json
import logging
import sys
from collections.abc import Callable
from datetime import datetime
from types import ModuleType, SimpleNamespace
from typing import Any

import coracle
import pydantic

IMPORTS = """
import asyncio, copy, coracle, dataclasses, enum, json, pickle, pydantic
from coracle import *
from coracle import merge_patch, set_to
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, Literal, Optional, Union
from uuid import UUID
"""


def validator(rules: Callable[[Any], None]) -> Any:
    """Runs a method after validation, in either version of pydantic."""
    def of_values(cls: type, values: dict[str, Any]) -> dict[str, Any]:
        return vars(of_instance(SimpleNamespace(**values)))

    def of_instance(self: Any) -> Any:
        rules(self)
        return self

    if pydantic.VERSION.startswith("1."):
        return pydantic.root_validator(skip_on_failure=True, allow_reuse=True)(of_values)
    return pydantic.model_validator(mode="after")(of_instance)


def with_revision(pair: tuple[Any, int] | None) -> Any:
    """Names the revision, so that it is masked."""
    return pair and {"class": type(pair).__name__, "document": pair[0], "revision": pair[1]}


def meanwhile() -> None:
    print(json.dumps("meanwhile"), flush=True)
    sys.stdin.readline()


def fields_of(instance: Any) -> dict[str, Any]:
    """Returns the fields that are set. A partly read instance lacks some."""
    if hasattr(instance, "__dict__"):
        return {name: each for name, each in vars(instance).items() if name != "_sa_instance_state"}  # SQLAlchemy's own
    fields = {}
    for field in dataclasses.fields(instance):
        with contextlib.suppress(AttributeError):
            fields[field.name] = object.__getattribute__(instance, field.name)
    return fields


def describe(value: Any) -> Any:
    """Returns JSON that also shows the types."""
    if isinstance(value, dict):
        return {str(name): describe(each) for name, each in value.items()}
    if isinstance(value, list):
        return [describe(each) for each in value]
    if isinstance(value, tuple):
        fields = value._asdict() if hasattr(value, "_asdict") else dict(enumerate(value))
        return {"class": type(value).__name__, **describe(fields)}
    if dataclasses.is_dataclass(value) or isinstance(value, pydantic.BaseModel):
        return {"class": type(value).__name__, **describe(fields_of(value))}
    if isinstance(value, datetime):
        return f"datetime {value.isoformat(timespec='microseconds')}"
    return value if value is None or type(value) in (str, int, float, bool) else repr(value)


def main() -> None:
    logging.disable()
    module = sys.modules["program"] = ModuleType("program")
    names = vars(module)
    exec(IMPORTS, names)
    names.update(validator=validator, with_revision=with_revision, meanwhile=meanwhile)
    for line in sys.stdin:
        source, node, token = json.loads(line)
        names.update(node=node, token=token, result=None)
        code = compile(source, "step", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        try:
            if inspect.iscoroutine(running := eval(code, names)):
                asyncio.run(running)
            status, result, message = "ok", names["result"], ""
        except coracle.CoracleError as error:
            status, message = f"{error.status} {error.code} {type(error).__name__}", str(error)
            result = {"problem": error.problem, "violation": error.violation, "unknown": error.outcome_unknown}
            result["revision"] = getattr(error, "revision", None)
        except Exception as error:
            status, result, message = type(error).__name__, None, str(error)
        print(json.dumps([status, json.dumps(describe(result)), message]), flush=True)


main()
