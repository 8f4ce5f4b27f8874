"""Goal: code that only warns never makes a call fail. Each model here has something that such a check cannot handle."""

import dataclasses
import importlib.util
import logging
import warnings
from datetime import datetime
from pathlib import Path
from typing import Annotated, Any, Optional, Union

import pytest
from pydantic import BaseModel, Field as ModelField, create_model
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import Coracle, declarations, json_schema

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

HAS_SQLMODEL = importlib.util.find_spec("sqlmodel")
needs_sqlmodel = pytest.mark.skipif(not HAS_SQLMODEL, reason="it needs SQLModel, which `make test-pydantic` has")

if HAS_SQLMODEL:
    import sqlalchemy
    from sqlalchemy.ext.compiler import compiles
    from sqlalchemy.orm import registry
    from sqlmodel import Field, Relationship, SQLModel


@dataclasses.dataclass
class Upload:
    file: Union[str, Path]
    downloads: int
    is_popular: bool = False

    def __post_init__(self) -> None:
        self.file = Path(self.file)


def test_a_value_that_json_cannot_hold(db: Any, of: Any, plain: Any) -> None:
    plain.put("a", {"file": "firth.pdf", "downloads": 0})
    assert of(Upload).update("a", lambda old: dataclasses.replace(old, downloads=1)) == Upload("firth.pdf", 1)
    assert db.collection(plain.name, model=Upload, derived=["file"]).patch("a", {"downloads": 2}).downloads == 2
    assert plain.get("a") == {"id": "a", "file": "firth.pdf", "downloads": 2, "is_popular": False}


@pytest.mark.parametrize("hint", ["Unknown", "int.missing", "int[str]", "a number"])
def test_hints_that_cannot_be_evaluated(db: Any, of: Any, plain: Any, hint: str) -> None:
    items = of(dataclasses.make_dataclass("Item", [("n", hint)]))
    plain.put("a", {"n": 1})
    items.index("n")
    assert items.patch_all({"n": 1}, {"n": 2}) == 1
    db.transaction(lambda tx: tx.patch(items, "a", {"n": 3}))
    assert items.get("a", join={"same": {"one": items, "by": "id"}})["same"]["n"] == 3


@needs_pydantic_2
def test_a_type_that_works_only_within_its_model(of: Any, plain: Any) -> None:
    class Scaled:
        def __get_pydantic_core_schema__(self, source: Any, handler: Any) -> Any:
            assert {"n": 10}[handler.field_name]
            return handler(source)

    class Item(BaseModel):
        n: Annotated[int, Scaled()]

    assert of(Item).patch("a", {"n": 1}, create=True).n == 1 and of(Item).patch_all({"n": 1}, {"n": 2}) == 1


def test_a_program_may_turn_warnings_into_errors(tmp_path: Path, monkeypatch: Any) -> None:
    def as_warning(record: logging.LogRecord) -> None:
        warnings.warn(record.getMessage())

    monkeypatch.setattr(logging.getLogger("coracle"), "filters", [as_warning])
    monkeypatch.setenv("CORACLE_CA", str(tmp_path / "missing"))
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        with pytest.raises(UserWarning, match="without a zone"):
            json_schema(create_model("Event", at=(datetime, ModelField(default_factory=datetime.now))))
        with pytest.raises(UserWarning, match="CORACLE_CA cannot be used"):
            Coracle("https://127.0.0.1:1")


@needs_sqlmodel
def test_an_excluded_column_of_an_unknown_class(db: Any, of: Any, plain: Any) -> None:
    class Base(SQLModel, registry=registry()):
        model_config = {"arbitrary_types_allowed": True}

    class Vector:
        pass

    class Article(Base, table=True):
        id: str = Field(primary_key=True)
        embedding: Optional[Vector] = Field(default=None, sa_type=sqlalchemy.PickleType, exclude=True)

    with pytest.raises(ValueError, match="Vector"):
        of(Article).add(Article(id="a", embedding=Vector()))
    of(Article).add(Article(id="a"))
    of(Article).add_all([Article(id="b")])
    db.transaction(lambda tx: tx.put(of(Article), "c", Article(id="c")))
    of(Article).update("a", lambda same: same)
    assert list(plain.list()) == [{"id": id, "embedding": None} for id in "abc"]


@needs_sqlmodel
def test_indexes_on_expressions(of: Any) -> None:
    class Base(SQLModel, registry=registry()):
        pass

    class Folded(sqlalchemy.ColumnElement):
        inherit_cache = True

    compiles(Folded, "postgresql")(lambda *_, **__: "casefold(email)")

    class Member(Base, table=True):
        __table_args__ = (
            sqlalchemy.Index("lower", sqlalchemy.func.lower(sqlalchemy.column("email")), unique=True),
            sqlalchemy.Index("text", sqlalchemy.text("upper(email)"), unique=True),
            sqlalchemy.Index("folded", Folded(), unique=True),
        )
        id: str = Field(primary_key=True)
        email: str = Field(unique=True)

    with pytest.raises(ValueError) as refusal:
        of(Member).schema(Member, table=True)
    for key in ("lower(email)", "upper(email)", "a formula", "email"):
        assert f"the unique key ({key})" in str(refusal.value)
    with pytest.raises(ValueError, match=r"\(a formula\) cannot be declared"):
        declarations(Member)


@needs_sqlmodel
def test_a_relationship_of_an_instance_without_a_state(of: Any, plain: Any) -> None:
    class Base(SQLModel, registry=registry()):
        id: str = Field(primary_key=True)

    class Shelf(Base, table=True):
        pass

    class Book(Base, table=True):
        shelf_id: Optional[str] = Field(default=None, foreign_key="shelf.id")
        shelf: Optional[Shelf] = Relationship()

    book = Book(id="a", shelf=None)
    del vars(book)["_sa_instance_state"]  # Programs do this before they pass vars() on.
    plain.add_all([book])
    assert plain.get("a") == {"id": "a", "shelf_id": None}
