"""Goal: a row of SQLAlchemy's session is stored with all its columns, and a copy of an instance loses none."""

from typing import Optional

import pytest
from test_model_faults import db, of, plain  # noqa: F401
from test_model_validators import WRITES

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

sqlmodel = pytest.importorskip("sqlmodel")
orm = pytest.importorskip("sqlalchemy.orm")


class Base(sqlmodel.SQLModel, registry=orm.registry()):
    pass


class Club(Base, table=True):
    id: str = sqlmodel.Field(primary_key=True)
    logo: bytes = b""


class Player(Base, table=True):
    id: str = sqlmodel.Field(primary_key=True)
    age: Optional[int] = None
    password: str = sqlmodel.Field(default="", exclude=True)
    club_id: Optional[str] = sqlmodel.Field(default=None, foreign_key="club.id")
    club: Optional[Club] = sqlmodel.Relationship()


OLD = {"id": "a", "age": 1, "password": "old", "club_id": "c"}
NEW = {"id": "a", "age": 40, "password": "new", "club_id": None}
OVERWRITES = [name for name in WRITES if name != "add"]
DEFERRED = [orm.defer(Player.age), orm.defer(Player.password)]


@pytest.fixture
def session(plain):
    plain.add(OLD)
    engine = sqlmodel.create_engine("sqlite://")
    Base.metadata.create_all(engine)
    with sqlmodel.Session(engine) as session:
        session.add(Player(**NEW))
        session.commit()
        session.expunge_all()
        yield session


@pytest.mark.parametrize("write", OVERWRITES)
@pytest.mark.parametrize("state", ["loaded", "deferred", "expired", "detached", "transient"])
def test_a_row_is_stored_with_all_its_columns(db, of, plain, session, write, state):
    row = session.get(Player, "a", options=DEFERRED if state == "deferred" else [])
    {"expired": session.expire, "detached": session.expunge, "transient": orm.make_transient}.get(state, id)(row)
    WRITES[write](db, of(Player), row)
    assert plain.get("a") == NEW


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("is_transient", [False, True])
def test_a_column_that_cannot_be_loaded_is_refused(db, of, plain, session, write, is_transient):
    row = session.get(Player, "a", options=DEFERRED)
    (orm.make_transient if is_transient else session.expunge)(row)
    with pytest.raises(ValueError, match='"age" of this Player is deferred or expired'):
        WRITES[write](db, of(Player), row)
    assert list(plain.list()) == [OLD]


@pytest.mark.parametrize("write", OVERWRITES)
@pytest.mark.parametrize("copy", [dict, Player.model_validate, lambda fields: Player(**fields)])
def test_a_dump_keeps_the_excluded_column(db, of, plain, write, copy):
    fields = {**of(Player).add(OLD).model_dump(), "age": 9}
    WRITES[write](db, of(Player), copy(fields))
    assert plain.get("a") == {**OLD, "age": 9}
    WRITES[write](db, of(Player), copy({**fields, "password": ""}))
    assert plain.get("a")["password"] == ""


def test_the_refusal_of_a_copy_says_how_to_keep_the_foreign_key(of, plain):
    player = of(Player).add(OLD)
    with pytest.raises(ValueError, match=r"To keep it, .*sqlmodel_update\(\), or copy it from its model_dump"):
        of(Player).put("a", Player.model_validate(player, update={"age": 9}))
    of(Player).put("a", Player.model_validate(player.model_dump(), update={"age": 9}))
    assert plain.get("a") == {**OLD, "age": 9}
    of(Player).put("a", player.sqlmodel_update({"age": 8}))
    assert plain.get("a") == {**OLD, "age": 8}


def test_binary_data_needs_an_encoding(of, plain):
    class Picture(Base, table=True):
        model_config = {"ser_json_bytes": "base64", "val_json_bytes": "base64"}
        id: str = sqlmodel.Field(primary_key=True)
        data: bytes

    with pytest.raises(ValueError, match="bytes that are not UTF-8.*val_json_bytes"):
        of(Club).add(Club(id="a", logo=b"\x89PNG"))
    of(Picture).add(Picture(id="a", data=b"\x89PNG"))
    assert of(Picture).update("a", lambda same: same).data == b"\x89PNG"
