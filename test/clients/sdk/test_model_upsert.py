"""Goal: upsert() works with dataclasses, pydantic and SQLModel as add() and patch() do, in both Python clients."""

import asyncio
import importlib.util
import uuid
from dataclasses import dataclass, field
from datetime import datetime, timezone
from decimal import Decimal
from typing import Optional

import pytest
from pydantic import BaseModel, Field, validator
from test_model_faults import db, plain  # noqa: F401
from test_python_tables import client, run  # noqa: F401

from coracle import AsyncCoracle, CoracleError, CreatedAt, Serial, increment

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

ADA = {"email": "ada@example.org"}
NOON = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)


class User(BaseModel):
    id: Serial = None
    email: str
    name: str
    visits: int = 0
    credit: Decimal = Decimal(0)
    token: uuid.UUID = Field(default_factory=uuid.uuid4)
    paid_at: Optional[datetime] = Field(None, alias="paidAt")
    created: CreatedAt = None


@dataclass
class Visit:
    at: datetime
    page: Optional[str] = None
    tags: list[str] = field(default_factory=list)
    id: Optional[str] = None


def test_pydantic_in_a_table(cluster, client, run, name, plain):
    users = client(cluster.leader.url).collection(name, model=User)
    run(users.schema(User, table=True))
    ada = run(users.upsert(ADA, create={"name": "Ada"}))
    assert (ada.id, ada.name) == (1, "Ada") and ada.created and ada == run(users.get(1))
    again = run(users.upsert(ADA, create=User(**ADA, name="Eve"), update={"visits": increment(), "credit": "1.50"}))
    assert (again.name, again.visits, again.credit, again.token) == ("Ada", 1, Decimal("1.5"), ada.token)
    bob = run(users.upsert({"paidAt": NOON}, create=User(email="bob@example.org", name="Bob")))
    assert (bob.id, bob.paid_at) == (2, NOON) and run(users.upsert({"paidAt": NOON})) == bob

    before = list(plain.list())
    with pytest.raises(TypeError, match="contradicts the key"):
        run(users.upsert({"email": "cy@example.org"}, create=ada))
    for key, create in (({"paid_at": NOON}, None), (ADA, {"paid_at": NOON})):
        with pytest.raises(TypeError, match='stores "paid_at" as "paidAt"'):
            run(users.upsert(key, create=create))
    with pytest.raises(ValueError, match="name"):
        run(users.upsert({"email": "cy@example.org"}))
    with pytest.raises(ValueError, match="visits"):
        run(users.upsert(ADA, create={}, update={"visits": "many"}))
    assert list(plain.list()) == before


def test_with_a_unique_index_the_model_checks_as_in_a_patch(cluster, client, run, name):
    """Goal: the operation upsert, which the index would allow, does not take the place of the model's check."""
    class Stock(BaseModel):
        email: str
        visits: int = Field(0, ge=0)

    class Named(BaseModel):
        email: str
        name: str
        visits: int = 0

    db = client(cluster.leader.url)
    documents, users, stock = db[name], db.collection(name, model=Named), db.collection(name, model=Stock)
    run(documents.index("email", unique=True))
    run(documents.add({**ADA, "visits": 0, "name": ["no text"]}))

    for collection, update in ((stock, {"visits": increment(-1)}), (stock, {"visits": -1}), (users, {"visits": "x"})):
        with pytest.raises(ValueError, match="visits|name"):
            run(collection.upsert(ADA, create={"name": "Ada"}, update=update))
    with pytest.raises(ValueError, match="name"):
        run(users.upsert({"email": "bob@example.org"}, create={}, update={"visits": 1}))
    assert run(documents.count()) == run(documents.count({"visits": 0})) == 1

    # A plain model reads nothing first, so it cannot know that the document was unreadable before.
    with pytest.raises(ValueError, match="The patch was stored"):
        run(users.upsert(ADA, create={"name": "Ada"}, update={"visits": 1}))
    assert run(documents.first(ADA))["visits"] == 1


def test_the_text_of_a_serial_id(cluster, client, run, name):
    users = client(cluster.leader.url).collection(name, model=User)
    run(users.schema(User, table=True))
    assert run(users.upsert({"id": "7"}, create={**ADA, "name": "Ada"})).id == 7
    assert run(users.upsert({"id": "8"}, create=User(**ADA, name="Ada"))).id == 8


def test_it_finds_an_insert_whose_task_has_not_begun(cluster, name):
    async def main():
        async with AsyncCoracle(cluster.leader.url) as db, db.transaction() as tx:
            inserted = asyncio.create_task(tx.insert(name, ADA))
            assert await tx.upsert(name, ADA) == await inserted

    asyncio.run(main())


def test_a_dataclass(db, name, plain):
    visits = db.collection(name, model=Visit)
    first = visits.upsert({"at": NOON})
    assert plain.get(first.id) == {"id": first.id, "at": "2026-03-01T12:00:00.000Z", "page": None, "tags": []}
    second = db.transaction(lambda tx: tx.upsert(visits, {"page": "home", "id": "b"}, create=Visit(NOON, tags=["new"])))
    assert second == visits.get("b") == Visit(NOON, "home", ["new"], "b")


def test_add_all_refuses_a_key_without_an_index(plain):
    with pytest.raises(CoracleError, match="unique index"):
        plain.add_all([ADA], by="email", existing="merge")
    assert plain.count() == 0


def test_the_alias_of_the_id(db, name):
    class Note(BaseModel):
        key: str = Field(alias="_id")
        text: str = ""

    notes = db.collection(name, model=Note)
    assert notes.upsert({"_id": "a"}).key == "a"
    assert notes.upsert({"_id": "a"}, create={}, update={"text": "b"}) == notes.get("a") == Note(_id="a", text="b")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_derived_key_is_not_doubled(db, name, plain):
    class Member(BaseModel):
        email: str
        _lower = validator("email", allow_reuse=True)(lambda value: value.lower())

    members = db.collection(name, model=Member, derived="email")
    with pytest.raises(TypeError, match='key\'s "email"'):
        members.upsert({"email": "ADA@example.org"})
    assert members.upsert(ADA) == members.upsert(ADA) and plain.count() == 1


def test_a_caught_failure_commits_nothing(db, name, plain):
    visits = db.collection(name, model=Visit)
    with pytest.raises(ValueError, match="does not fit"), db.transaction() as tx, pytest.raises(ValueError):
        tx.upsert(visits, {"at": "never"})
    assert plain.count() == 0


@pytest.mark.skipif(not importlib.util.find_spec("sqlmodel"), reason="it needs SQLModel, which `make test-pydantic` has")
def test_sqlmodel(db, name):
    import sqlmodel

    class Subscriber(sqlmodel.SQLModel, table=True):
        id: Serial = sqlmodel.Field(default=None, primary_key=True)
        email: str
        visits: int = 0
        secret: str = sqlmodel.Field(default="", exclude=True)

    accounts = db.collection(name, model=Subscriber)
    accounts.schema(Subscriber, table=True)
    assert accounts.upsert(ADA, create=Subscriber(secret="a")).id == 1
    assert accounts.upsert({"email": "bob@example.org"}, create={"secret": "b"}).secret == "b"
    ada = accounts.upsert(ADA, create={}, update={"visits": increment()})
    assert (ada.id, ada.visits, ada.secret) == (1, 1, "a")
