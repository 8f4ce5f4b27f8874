"""Goal: a model as applications write it becomes a table, and stores its smallest instance with its defaults. If it
cannot, the declaration names the field to change. No value of the clock becomes a default."""

import importlib.util
import json
import re
from typing import Any

import pytest
from application_models import EXAMPLES
from test_model_faults import IS_NEW, db, of, plain  # noqa: F401

from coracle import CoracleError, json_schema

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

if importlib.util.find_spec("sqlmodel"):
    importlib.import_module("application_sqlmodels")


def root_of(schema: Any) -> Any:
    if "$ref" not in schema:
        return schema
    _, definitions, name = schema["$ref"].split("/")
    return schema[definitions][name]


@pytest.mark.filterwarnings("ignore:.*(utcnow|Pydantic serializer)")
@pytest.mark.parametrize("model", EXAMPLES)
def test_a_model(of: Any, plain: Any, model: Any, caplog: Any) -> None:
    values, computed, warning, is_storable, write_error, refusal = EXAMPLES[model]
    if refusal:
        with pytest.raises(ValueError, match=refusal):
            json_schema(model)
        return
    # A schema takes no keys, which a class of SQLModel may have.
    warnings = plain.schema(json_schema(model), table=True).get("warnings", []) + caplog.messages
    if warning:
        assert any(re.search(warning, sentence) for sentence in warnings), warnings
    else:
        assert not warnings

    fields = root_of(json.loads(json.dumps(json_schema(model, table=True))))["properties"]
    defaults = {name for name, field in fields.items() if "default" in field}
    required = root_of(model.model_json_schema() if IS_NEW else model.schema()).get("required", [])
    assert fields.keys() - defaults - {"id", *required} == computed

    instance = model(**values)
    if not is_storable:
        with pytest.raises((CoracleError, TypeError, ValueError), match=write_error or None):
            of(model).add(instance)
        return
    assert isinstance(of(model).add(instance), model)

    # Another program, which sends no defaults, stores the same document.
    stored = plain.first({})
    given = {name: value for name, value in stored.items() if name not in defaults or name in values}
    completed = plain.put(stored["id"], given)
    for document in (stored, completed):
        document.pop("updated", None)
        document.get("roles", []).sort()  # a set
    assert completed == stored
