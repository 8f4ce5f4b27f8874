"""Goal: with the file of declarations(), Coracle keeps the keys of SQLModel's tables, and joins fill their
relationships. The same random writes go to Coracle, and through SQLAlchemy's session to SQLite.

CORACLE_SQL_WRITES is their number, and CORACLE_SEED chooses them."""

import importlib.util
import json
import os
import random
import subprocess
from pathlib import Path
from typing import Annotated, Any, Optional

import pytest
from test_model_faults import db  # noqa: F401

from coracle import CoracleError, DefaultNow, Serial, declarations, is_null, renamed_from

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

if importlib.util.find_spec("sqlmodel"):
    from related_sqlmodels import MODELS, Base, Hero, Numbered, Team
    from sqlalchemy import CheckConstraint, Index, text
    from sqlalchemy.exc import IntegrityError
    from sqlalchemy.orm import registry
    from sqlmodel import Field, Relationship, Session, SQLModel, create_engine, select
else:
    pytestmark = pytest.mark.skip(reason="it needs SQLModel, which `make test-pydantic` has")


@pytest.fixture
def tables(cluster: Any, db: Any, tmp_path: Path) -> dict[Any, Any]:
    (file := tmp_path / "coracle.json").write_text(json.dumps(declarations(*MODELS)))
    for action in ("apply", "diff"):
        command = [os.environ["CORACLE_BIN"], "declarations", action, file, "--node", cluster.leader.url]
        subprocess.run(command, check=True)
    for model in MODELS:
        db[model.__tablename__].drop()
    return {model: db.collection(model.__tablename__, model=model) for model in MODELS}


def related(hero: Any) -> Any:
    mates = hero.team and [each.id for each in hero.team.heroes]
    return hero.id, mates, hero.mentor and hero.mentor.code, {power.id for power in hero.powers}


@pytest.mark.filterwarnings("ignore:Column .* is marked as a member")
def test_random_writes_agree_with_sqlite(tables: Any, caplog: Any) -> None:
    print("seed", seed := int(os.environ.get("CORACLE_SEED", 1)))
    draw, engine = random.Random(seed), create_engine("sqlite://")
    with engine.connect() as connection:
        connection.execute(text("PRAGMA foreign_keys=ON"))
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        for model in reversed(MODELS):
            rows = [model(**dict.fromkeys(model.model_fields, id)) for id in (1, 2, 3)]
            tables[model].add_all(rows)
            session.add_all(rows)
            session.commit()
    refusals = set()
    for _ in range(int(os.environ.get("CORACLE_SQL_WRITES", 100))):
        model, code = draw.choice(MODELS), None
        with Session(engine) as session:
            rows = session.exec(select(model)).all()
            try:
                if rows and draw.random() < 0.3:
                    session.delete(row := draw.choice(rows))
                    columns = row.model_dump().items()
                    tables[model].delete_all({name: is_null() if value is None else value for name, value in columns})
                else:
                    values = {name: draw.choice([1, 2, 3, 4] + [None] * (name != "id")) for name in model.model_fields}
                    session.expunge_all()
                    session.add(model(**values))
                    tables[model].add(model(**values))
            except CoracleError as error:
                refusals.add(code := error.code)
            except ValueError:  # The model refuses None for a required field.
                code = "unfit"
            try:
                session.commit()
                assert code is None
            except IntegrityError:
                assert code is not None
        with Session(engine) as session:
            for each in MODELS if code is None else ():
                both = tables[each].list(), session.exec(select(each))
                ours, theirs = (sorted(json.dumps(row.model_dump(), sort_keys=True) for row in side) for side in both)
                assert ours == theirs
            joined = tables[Hero].list(join=["team.heroes", "mentor", "powers"])
            assert list(map(related, joined)) == list(map(related, session.exec(select(Hero).order_by(Hero.id))))
    assert refusals >= {"reference_missing", "still_referenced", "schema_violated", "document_exists"}
    assert not caplog.get_records("setup")  # The declarations leave nothing out.


def test_a_joined_instance_is_written_back_without_a_copy(db: Any, tables: Any, caplog: Any) -> None:
    class HeroWithTeam(SQLModel):
        code: int
        team: Optional[Numbered]

    heroes, team = tables[Hero], tables[Team].add(Team())
    [id] = heroes.add_all([Hero(code=1, team_id=team.id)])
    assert db.transaction(lambda tx: tx.insert(heroes, Hero(code=5))).id == id + 1
    with db.transaction() as tx:
        hero = tx.get(heroes, id, join=["team"])
        hero.code = 2
        tx.put(heroes, id, hero)
    assert db["hero"].get(id) == {"id": id, "code": 2, "team_id": team.id, "mentor_id": None}
    assert heroes.get(id, join=["team"], into=HeroWithTeam) == HeroWithTeam(code=2, team={"id": team.id})
    assert heroes.get(id, join={"team": {"one": "team", "by": "team_id"}}, into=Hero).team.id == team.id
    assert not caplog.messages
    hero.team = Team()
    with pytest.raises(ValueError, match='relationship "team" of Hero cannot be stored'):
        heroes.put(id, hero)
    with pytest.raises(TypeError, match="It has: team, mentor, powers"):
        heroes.get(id, join=["teams"])
    with pytest.raises(TypeError, match="Remove order_by"):
        heroes.get(id, join=["powers.heroes"])


def test_the_clients_types_work_in_a_table(db: Any, name: str, caplog: Any) -> None:
    class Other(SQLModel, registry=registry()):
        pass

    class Visit(Other, table=True):
        id: Serial = Field(default=None, primary_key=True)
        at: DefaultNow = None
        code: Annotated[str, renamed_from("pin")] = Field(exclude=True)

    schema = declarations(Visit)["collections"]["visit"]["schema"]
    visits = db.collection(name, model=Visit)
    visits.schema(Visit, table=True)
    assert visits.get_schema() == schema and schema["properties"]["code"]["x-renamed-from"] == "pin"
    visit = visits.add(Visit(code="x"))
    assert (visit.id, visit.code) == (1, "x") and visit.at and not caplog.messages


def test_what_cannot_be_declared_is_refused(db: Any, name: str) -> None:
    class Other(SQLModel, registry=registry()):
        pass

    class Account(Other, table=True):
        __table_args__ = (
            CheckConstraint("credit >= 0"), Index("lower", text("lower(login)"), unique=True),
            Index("partial", "credit", unique=True, sqlite_where=text("credit > 0")),
        )
        login: str = Field(primary_key=True)
        credit: int = 0
        boss: Optional[str] = Field(default=None, foreign_key="account.login")

    with pytest.raises(ValueError) as refusal:
        declarations(Account)
    for part in ("check (credit >= 0)", "key (lower(login))", "key (account.credit)", "foreign key (boss)"):
        assert part in str(refusal.value)
    with pytest.raises(ValueError, match=r"the primary key \(login\).*the foreign key \(boss\)"):
        db[name].schema(Account, table=True)


def test_a_relationship_with_a_condition_does_not_delete_all_children() -> None:
    class Other(SQLModel, registry=registry()):
        id: int = Field(primary_key=True)

    class Post(Other, table=True):
        author_id: int = Field(foreign_key="author.id")
        is_draft: bool

    class Author(Other, table=True):
        drafts: list[Post] = Relationship(cascade_delete=True, sa_relationship_kwargs={
            "primaryjoin": "and_(Author.id == Post.author_id, Post.is_draft)",
        })

    with pytest.raises(ValueError, match="cannot follow Author.drafts"):
        declarations(Author, Post)


def test_a_cascade_does_not_delete_what_a_session_keeps() -> None:
    def declare(**options: Any) -> Any:
        class Other(SQLModel, registry=registry()):
            id: int = Field(primary_key=True)

        class Post(Other, table=True):
            author_id: Optional[int] = Field(default=None, foreign_key="author.id", ondelete="CASCADE")

        class Author(Other, table=True):
            posts: list[Post] = Relationship(**options)

        return declarations(Author, Post)["collections"]["post"]["references"]["author_id"]["on_delete"]

    with pytest.raises(ValueError, match='passive_deletes="all"'):
        declare()
    assert declare(passive_deletes="all") == declare(cascade_delete=True) == "cascade"
