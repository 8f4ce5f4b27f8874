"""Goal: a model never shows its default for a field that a read has left out. Each kind of model is read with `fields`
in each place that takes them. A model with a further field is refused, and one with just those is read whole."""

import dataclasses
import importlib.util
import sys
from datetime import date
from typing import Any, Optional

import pydantic
import pytest
from pydantic import BaseModel, Field
from test_model_faults import IS_NEW, db, needs_pydantic_2, of, plain  # noqa: F401

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

STORED = {"id": "bo", "name": "Bo", "born": "1990-05-01", "may_log_in": False}
CHOSEN = ["id", "name", "born", "nick"]


class Account(BaseModel):
    name: str
    id: Optional[str] = None
    born: Optional[date] = None
    nick: str = "none"
    may_log_in: bool = True


@dataclasses.dataclass
class PlainAccount:
    name: str
    id: Optional[str] = None
    born: Optional[date] = None
    nick: str = "none"
    may_log_in: bool = True


@dataclasses.dataclass(frozen=True, **({"slots": True} if sys.version_info >= (3, 11) else {}))
class FrozenAccount:
    name: str
    id: Optional[str] = None
    born: Optional[date] = None
    nick: str = "none"
    may_log_in: bool = True


ACCOUNTS = [Account, PlainAccount, FrozenAccount]
HAS_SQLMODEL = importlib.util.find_spec("sqlmodel")
needs_sqlmodel = pytest.mark.skipif(not HAS_SQLMODEL, reason="it needs SQLModel, which `make test-pydantic` has")

if HAS_SQLMODEL:
    import sqlmodel
    from sqlalchemy.orm import registry

    class Base(sqlmodel.SQLModel, registry=registry()):
        id: Optional[str] = sqlmodel.Field(default=None, primary_key=True)

    class SqlAccount(Base, table=True):
        name: str
        born: Optional[date] = None
        nick: str = "none"
        may_log_in: bool = True
        notes: list["SqlNote"] = sqlmodel.Relationship(back_populates="account")

    class SqlNote(Base, table=True):
        text: str
        account_id: str = sqlmodel.Field(foreign_key="sqlaccount.id")
        account: SqlAccount = sqlmodel.Relationship(back_populates="notes")

    ACCOUNTS.append(SqlAccount)


@pytest.fixture
def notes(db: Any, plain: Any) -> Any:
    plain.add(STORED)
    notes = db[f"{plain.name}-notes"]
    notes.add({"id": "n", "text": "Hello", "account_id": "bo"})
    return notes


def holder(kind: str, **fields: Any) -> Any:
    if kind == "dataclass":
        return dataclasses.make_dataclass("Holder", fields.items())
    return pydantic.create_model("Holder", **{name: (hint, ...) for name, hint in fields.items()})


def reads_into(db, plain, notes, model, fields):
    """Returns a function for each way to read the account with these fields."""
    part = {"one": plain, "by": "account_id", "fields": fields}
    reads = [
        lambda: plain.first({}, fields=fields, into=model),
        lambda: next(plain.list(fields=",".join(fields), into=model)),
        lambda: db.read(lambda view: [view.page(plain, {}, fields=fields, into=model)])[0].documents[0],
        lambda: db.transaction(lambda tx: tx.first(plain, {}, fields=fields, into=model)),
        lambda: db.transaction(lambda tx: tx.get(plain, "bo", only_fields=fields, into=model)),
        lambda: db.transaction(lambda tx: tx.list(plain, only_fields=fields, into=model))[0],
    ]

    def joined(kind):
        note = holder(kind, text=str, account=Optional[model])
        options, outer = {"join": {"account": part}, "into": note}, ["text", *(f"account.{name}" for name in fields)]
        deep = {"notes": {"many": notes, "by": "account_id", "join": {"account": part}}}
        return [
            lambda: notes.get("n", **options).account, lambda: notes.paginate(**options).documents[0].account,
            lambda: db.transaction(lambda tx: tx.get(notes, "n", **options)).account,
            lambda: plain.get("bo", join=deep, into=holder(kind, notes=list[note])).notes[0].account,
            lambda: notes.first({}, fields=outer, join={"account": {**part, "fields": None}}, into=note).account,
        ]

    # pydantic does not validate a nested table of SQLModel, and version 1 cannot hold a dataclass with slots.
    fits_pydantic = model is Account or (IS_NEW and model in ACCOUNTS[:3])
    return reads + joined("dataclass") + (joined("pydantic") if fits_pydantic else [])


@pytest.mark.parametrize("model", ACCOUNTS)
def test_a_model_with_a_further_field_is_refused(db, plain, notes, model):
    for read in reads_into(db, plain, notes, model, CHOSEN):
        with pytest.raises(TypeError, match='may_log_in", which the read leaves out.* only the chosen ones'):
            read()


@pytest.mark.parametrize("model", ACCOUNTS)
def test_a_model_of_just_the_chosen_fields(db, of, plain, notes, model, caplog):
    plain.patch("bo", {"secret": "x"})
    for read in reads_into(db, plain, notes, model, [*CHOSEN, "may_log_in"]):
        account = read()
        assert type(account) is model and (account.born, account.nick) == (date(1990, 5, 1), "none")
        assert account.may_log_in is False
    of(model).update("bo", lambda _: account)
    assert plain.get("bo") == {**STORED, "nick": "none", "secret": "x"} and not caplog.messages


def test_the_refusal_does_not_depend_on_the_documents(plain):
    with pytest.raises(TypeError, match='Account has "id"'):
        plain.first({}, fields="name", into=Account)


@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
def test_paths_into_fields(plain, library):
    Line, Item = holder(library, item=str, count=int), holder(library, item=str)
    Order = holder(library, lines=list[Line], notes=dict[str, str], gift=Line)
    line = {"item": "oar", "count": 2}
    plain.put("a", {"lines": [line] * 2, "notes": {"x": "1", "y": "2"}, "gift": line})
    for fields, unread in [
        ("lines.*.item,notes,gift", "lines.count"), ("lines.item,notes,gift", "lines.count"),
        ("lines.0,lines.1.item,notes,gift", "lines.item"), ("lines.1,notes,gift", "lines.item"),
        ("lines,notes,gift.item", "gift.count"), ("lines,notes.x,gift", "notes"),
    ]:
        with pytest.raises(TypeError, match=f'has "{unread}"'):
            plain.first({}, fields=fields, into=Order)
    for fields in ("lines.*.item,gift.item", "lines.item,gift"):
        summary = plain.first({}, fields=fields, into=holder(library, lines=list[Item], gift=Item))
        assert [each.item for each in (*summary.lines, summary.gift)] == ["oar"] * 3


def test_a_validator_computes_nothing_from_an_unread_field(plain):
    @dataclasses.dataclass
    class Line:
        price: int
        count: int = 1
        total: int = dataclasses.field(init=False)

        def __post_init__(self):
            self.total = self.price * self.count

    plain.put("a", {"price": 3, "count": 2})
    for fields, unread in (("price,total", "count"), ("price,count", "total")):
        with pytest.raises(TypeError, match=f'has "{unread}"'):
            plain.first({}, fields=fields, into=Line)
    assert plain.first({}, fields="price,count,total", into=Line).total == 6


def test_fields_have_their_stored_names(plain):
    class Bill(BaseModel):
        key: Optional[str] = Field(None, alias="_id")
        is_paid: bool = Field(False, alias="isPaid")

    plain.put("a", {"isPaid": True})
    bill = plain.first({}, fields="id,isPaid", into=Bill)
    assert (bill.key, bill.is_paid) == ("a", True)
    with pytest.raises(TypeError, match='has "isPaid"'):
        plain.first({}, fields="id,is_paid", into=Bill)


@needs_pydantic_2
@pytest.mark.parametrize("alias", ["fullName", ("name", "fullName")])
def test_a_default_hides_no_other_name(plain, alias):
    class Person(BaseModel):
        name: str = Field("none", validation_alias=alias if isinstance(alias, str) else pydantic.AliasChoices(*alias))

    plain.put("a", {"fullName": "Ada"})
    for fields, unread in (("name", "fullName"), ("fullName", "name")):
        with pytest.raises(TypeError, match=f'has "{unread}"'):
            plain.first({}, fields=fields, into=Person)
    assert plain.first({}, fields="name,fullName", into=Person).name == "Ada"


@needs_pydantic_2
def test_a_field_that_is_read_from_another_place(plain, notes):
    class Row(BaseModel):
        title: str = Field(validation_alias="text")
        author: str = Field("nobody", validation_alias=pydantic.AliasPath("account", "name"))

    join = {"account": {"one": plain, "by": "account_id"}}
    assert vars(notes.first({}, fields="text,account.name", join=join, into=Row)) == {"title": "Hello", "author": "Bo"}
    with pytest.raises(TypeError, match='has "account.name"'):
        notes.first({}, fields="text,account.born", join=join, into=Row)


def test_only_a_join_may_be_a_dict_of_some_fields(plain, notes):
    class Open(BaseModel, extra="allow"):
        name: str

    with pytest.raises(TypeError, match='Open has extra="allow"'):
        plain.first({}, fields="name", into=Open)
    join = {"account": {"one": plain, "by": "account_id", "fields": "name"}}
    assert notes.get("n", join=join, into=holder("dataclass", account=dict)).account == {"name": "Bo"}


@needs_sqlmodel
def test_relationships(db, plain, notes, caplog):
    def read(account_fields, note_fields):
        inner = {"notes": {"many": notes, "by": "account_id", "fields": note_fields}}
        join = {"account": {"one": plain, "by": "account_id", "fields": account_fields, "join": inner}}
        return notes.get("n", join=join, into=SqlNote)

    whole = [*CHOSEN, "may_log_in"]
    for *fields, unread in ((CHOSEN, "id,text,account_id", "account.may_log_in"), (whole, "id", "account.notes.text")):
        with pytest.raises(TypeError, match=f'SqlNote has "{unread}"'):
            read(*fields)
    note = read(whole, "id,text,account_id")
    assert note.account.may_log_in is False and note.account.notes[0].text == "Hello"
    note.text = "Bye"
    db.collection(notes.name, model=SqlNote).put("n", note)
    assert notes.get("n") == {"id": "n", "text": "Bye", "account_id": "bo"} and not caplog.messages
