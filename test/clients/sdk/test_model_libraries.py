"""Goal: the client refuses a version of pydantic or SQLModel that it would misunderstand, before it writes anything.

Method: a new process changes the library as a release might, and then stores an instance."""

import os
import subprocess
import sys

import pytest
from conftest import ROOT
from test_model_faults import IS_NEW, db, plain  # noqa: F401

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

PROGRAM = """
import sys, pydantic, coracle
{change}
{model}
coracle.Coracle(sys.argv[1]).collection(sys.argv[2], model=User).add(User(id="a"))
"""
MODEL = "class User(pydantic.BaseModel):\n    id: str"
TABLE = "class User(sqlmodel.SQLModel, table=True):\n    id: str = sqlmodel.Field(primary_key=True)"

# Each class gets a core schema in which a word has another spelling.
RENAMING = """
def renamed(part):
    if isinstance(part, dict):
        return {{renamed(key): renamed(value) for key, value in part.items()}}
    return list(map(renamed, part)) if isinstance(part, list) else "other" if part == "{}" else part
def rename(cls, **options):
    cls.__pydantic_core_schema__ = renamed(cls.__pydantic_core_schema__)
pydantic.BaseModel.__pydantic_init_subclass__ = classmethod(rename)
"""
NEW_CHANGES = {
    "validators": RENAMING.format("function-after"), "serializers": RENAMING.format("serialization"),
    "constraints": RENAMING.format("ge"), "excluded fields": RENAMING.format("serialization_exclude"),
    "fields": RENAMING.format("fields"),
}
OLD_CHANGES = {"validators": "pydantic.root_validator = lambda **options: classmethod"}
CHANGES = NEW_CHANGES if IS_NEW else OLD_CHANGES


def run(cluster, plain, change, model):
    command = [sys.executable, "-B", "-c", PROGRAM.format(change=change, model=model), cluster.leader.url, plain.name]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "sdk/python")}
    return subprocess.run(command, env=environment, capture_output=True, text=True).stderr


def test_the_installed_version_passes(cluster, plain):
    assert run(cluster, plain, "", MODEL) == "" and plain.count() == 1


@pytest.mark.parametrize("feature", CHANGES)
def test_a_changed_pydantic_is_refused(cluster, plain, feature):
    assert f"cannot recognize a model's {feature}. It supports pydantic" in run(cluster, plain, CHANGES[feature], MODEL)
    assert plain.count() == 0


def test_a_changed_sqlalchemy_is_refused(cluster, plain):
    pytest.importorskip("sqlmodel")
    change = """
import sqlalchemy.orm, sqlmodel
sqlalchemy.orm.RelationshipProperty.local_remote_pairs = property(lambda self: self.synchronize_pairs, lambda *_: None)
"""
    assert "cannot recognize a model's relationships" in run(cluster, plain, change, TABLE) and plain.count() == 0
    assert run(cluster, plain, "import sqlmodel", TABLE) == "" and plain.count() == 1
