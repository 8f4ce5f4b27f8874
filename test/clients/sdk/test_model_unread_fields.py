"""Goal: a model never shows or stores its default for a field that a read has left out. Each kind of model is read with
`fields` in each place that takes them, and then given to each write."""

import copy
import dataclasses
import importlib.util
import pickle
import sys
from datetime import date
from typing import Any, Optional

import pydantic
import pytest
from pydantic import BaseModel, Field
from test_model_faults import IS_NEW, changed, db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import set_to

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


def assert_partial(account: Any, model: type) -> None:
    assert isinstance(account, model) and (account.name, account.born, account.nick) == ("Bo", date(1990, 5, 1), "none")
    assert "'Bo'" in repr(account) and "may_log_in" not in repr(account)
    with pytest.raises(TypeError, match=f'"may_log_in" of this {model.__name__} was not read'):
        account.may_log_in


@pytest.mark.parametrize("model", ACCOUNTS)
def test_each_read(db: Any, plain: Any, notes: Any, model: type, caplog: Any) -> None:
    part = {"one": plain, "by": "account_id", "fields": CHOSEN}
    found = [
        plain.first({}, fields=CHOSEN, into=model), *plain.list(fields=",".join(CHOSEN), into=model),
        *db.read(lambda view: [view.page(plain, {}, fields=CHOSEN, into=model)])[0].documents,
        db.transaction(lambda tx: tx.first(plain, {}, fields=CHOSEN, into=model)),
        db.transaction(lambda tx: tx.get(plain, "bo", only_fields=CHOSEN, into=model)),
        *db.transaction(lambda tx: tx.list(plain, only_fields=CHOSEN, into=model)),
    ]
    # pydantic does not validate a nested table of SQLModel, and version 1 cannot hold a dataclass with slots.
    for kind in ["dataclass", *(["pydantic"] if model is Account or (IS_NEW and model in ACCOUNTS[:3]) else [])]:
        note = holder(kind, text=str, account=Optional[model])
        options = {"join": {"account": part}, "into": note}
        deep = {"notes": {"many": notes, "by": "account_id", "join": {"account": part}}}
        found += [
            notes.get("n", **options).account, notes.paginate(**options).documents[0].account,
            db.transaction(lambda tx: tx.get(notes, "n", **options)).account,
            plain.get("bo", join=deep, into=holder(kind, notes=list[note])).notes[0].account,
        ]
    for account in found:
        assert_partial(account, model)
    assert not caplog.messages
    whole = plain.first({}, fields=[*CHOSEN, "may_log_in"], into=model)
    assert type(whole) is model and whole.may_log_in is False


@pytest.mark.parametrize("model", ACCOUNTS)
def test_each_write(db: Any, of: Any, plain: Any, notes: Any, model: type) -> None:
    accounts, read = of(model), plain.first({}, fields=CHOSEN, into=model)
    for account in (read, copy.copy(read), copy.deepcopy(read), pickle.loads(pickle.dumps(read))):
        assert_partial(account, model)
        for write in [
            lambda: accounts.put("bo", account), lambda: plain.put("bo", account), lambda: notes.add(account),
            lambda: accounts.add_all([account], existing="replace"), lambda: accounts.update("bo", lambda _: account),
            lambda: accounts.add_all([account], existing="merge"), lambda: notes.add({"copies": [account]}),
            lambda: notes.add(holder("dataclass", copy=Any)(account)), lambda: notes.patch("n", {"copy": account}),
            lambda: notes.add(holder("pydantic", copies=Any)(copies={"a": [account]})),
            lambda: notes.patch_all({"id": "n"}, {"copy": set_to(account)}),
            lambda: db.transaction(lambda tx: tx.put(accounts, "bo", account)),
            lambda: db.transaction(lambda tx: tx.insert(notes, account)),
            lambda: db.queue(notes.name).push(account),
        ]:
            with pytest.raises(TypeError, match=f'{model.__name__} was read without "may_log_in"'):
                write()
    assert plain.get("bo") == STORED and list(notes.list()) == [{"id": "n", "text": "Hello", "account_id": "bo"}]


@pytest.mark.parametrize("model", ACCOUNTS)
def test_an_assigned_field_counts_as_read(of: Any, plain: Any, notes: Any, model: type) -> None:
    account = plain.first({}, fields=CHOSEN[1:], into=model)
    if model is FrozenAccount:
        again = plain.first({}, fields=CHOSEN[1:], into=model)
        assert len({account, again}) == 1
        account = dataclasses.replace(account, id="bo", may_log_in=False)
    else:
        account.id, account.may_log_in = "bo", False
    assert of(model).put("bo", account) == account and plain.get("bo") == STORED | {"nick": "none"}


def test_paths_into_fields(of: Any, plain: Any) -> None:
    @dataclasses.dataclass(frozen=True)
    class Line:
        item: str = ""
        count: int = 1

    @dataclasses.dataclass
    class Order:
        lines: list[Line]
        notes: dict[str, str]
        gift: Line = Line()

    stored = plain.put("a", {"lines": [{"item": "oar", "count": 2}] * 2, "notes": {"x": "1", "y": "2"}})
    for fields, unread in [
        ("lines.*.item,notes,gift", lambda order: order.lines[1].count),
        ("lines.0,lines.1.item,notes,gift", lambda order: order.lines[1].count),
        ("lines,notes,gift.item", lambda order: order.gift.count),
        ("lines.1,notes,gift", None), ("lines,notes.x,gift", None),
    ]:
        order = plain.first({}, fields=fields, into=Order)
        assert (order.lines[0].item, order.notes["x"], order.gift.item) == ("oar", "1", "")
        if unread:
            with pytest.raises(TypeError, match='"count" of this Line'):
                unread(order)
        with pytest.raises(TypeError, match="was read without"):
            of(Order).put("a", order)
    assert plain.get("a") == stored and Order([], {}).gift.count == 1


def test_a_computed_field_stays_unless_a_default_may_be_in_it(plain: Any) -> None:
    @dataclasses.dataclass
    class Line:
        price: int
        count: int = 1
        total: int = dataclasses.field(init=False)

        def __post_init__(self) -> None:
            self.total = self.price * self.count

    plain.put("a", {"price": 3, "count": 2})
    assert plain.first({}, fields="price,count", into=Line) == Line(3, 2)
    with pytest.raises(TypeError, match="was not read"):
        plain.first({}, fields="price", into=Line).total


def test_a_first_value_is_not_stored(of: Any, plain: Any) -> None:
    @dataclasses.dataclass
    class Page:
        title: str
        history: list[str] = dataclasses.field(init=False)
        first: dataclasses.InitVar[str] = "new"

        def __post_init__(self, first: str) -> None:
            self.history = [first]

    stored = plain.put("a", {"title": "Home", "history": ["new", "renamed"]})
    page = plain.first({}, fields="title", into=Page)
    with pytest.raises(TypeError, match='was read without "history"'):
        of(Page).put("a", page)
    assert page == Page("Home") and plain.get("a") == stored


def test_fields_have_their_stored_names(plain: Any) -> None:
    class Bill(BaseModel):
        key: Optional[str] = Field(None, alias="_id")
        is_paid: bool = Field(False, alias="isPaid")

    plain.put("a", {"isPaid": True})
    bill = plain.first({}, fields="id,isPaid", into=Bill)
    assert (bill.key, bill.is_paid) == ("a", True)
    with pytest.raises(TypeError, match="was not read"):
        changed(plain.first({}, fields="id,is_paid", into=Bill), key="b").is_paid


def test_the_models_hook_for_subclasses_does_not_run(plain: Any, notes: Any) -> None:
    class Registered(Account):
        def __init_subclass__(cls) -> None:
            raise AssertionError

    assert_partial(plain.first({}, fields=CHOSEN, into=Registered), Registered)


@needs_pydantic_2
def test_another_model_gets_no_default_from_it(plain: Any, notes: Any) -> None:
    account = plain.first({}, fields=CHOSEN, into=PlainAccount)
    with pytest.raises(pydantic.ValidationError, match="was not read"):
        Account.model_validate(account, from_attributes=True)
    assert "may_log_in" not in plain.first({}, fields=CHOSEN, into=Account).model_dump()


@needs_sqlmodel
def test_relationships(db: Any, plain: Any, notes: Any, caplog: Any) -> None:
    inner = {"notes": {"many": notes, "by": "account_id", "fields": "id"}}
    join = {"account": {"one": plain, "by": "account_id", "fields": CHOSEN, "join": inner}}
    note = notes.get("n", join=join, into=SqlNote)
    assert_partial(note.account, SqlAccount)
    assert note.account.notes[0].id == "n"
    with pytest.raises(TypeError, match='"text" of this SqlNote was not read'):
        note.account.notes[0].text
    note.text = "Bye"
    db.collection(notes.name, model=SqlNote).put("n", note)
    assert notes.get("n") == {"id": "n", "text": "Bye", "account_id": "bo"} and not caplog.messages


@pytest.mark.parametrize("model", ACCOUNTS)
def test_it_equals_an_instance_of_the_same_fields(plain: Any, notes: Any, model: type) -> None:
    account, built = plain.first({}, fields="name", into=model), model(name="Bo")
    assert account == built and built == account and account == plain.first({}, fields="name", into=model)
    assert account != model(name="Al") and account != model(name="Bo", may_log_in=False) and account != "Bo"
    if model is FrozenAccount:
        assert account in {built}
    with pytest.raises(TypeError, match="was not read"):
        account.may_log_in


@pytest.mark.parametrize("model", ACCOUNTS)
def test_a_write_does_not_need_the_id(db: Any, of: Any, plain: Any, notes: Any, model: type) -> None:
    def read() -> Any:
        return plain.first({}, fields=[*CHOSEN[1:], "may_log_in"], into=model)

    with pytest.raises(TypeError, match="was not read"):
        read().id
    of(model).put("bo", read())
    db.transaction(lambda tx: tx.put(of(model), "bo", read()))
    of(model).update("bo", lambda _: read())
    assert plain.get("bo") == STORED | {"nick": "none"}
    added = db.collection(notes.name, model=model).add(read())
    assert added.id not in (None, "bo") and added.may_log_in is False


def labelled_models(label_of: Any) -> list[type]:
    """Each model sets its label in another way. `label_of` gets a function that reads a field."""
    @dataclasses.dataclass
    class PostInit:
        name: str
        may_log_in: bool = True
        label: str = ""

        def __post_init__(self) -> None:
            self.label = label_of(lambda name: getattr(self, name))

    class Labelled(BaseModel):
        name: str
        may_log_in: bool = True
        label: str = Field("", **({"validate_default": True} if IS_NEW else {}))

    def with_label(cls: Any, values: Any) -> Any:
        return {**values, "label": label_of(values.get)}

    def set_label(self: Any) -> Any:
        PostInit.__post_init__(self)
        return self

    if IS_NEW:
        validators = [
            pydantic.model_validator(mode="before")(classmethod(with_label)),
            pydantic.model_validator(mode="after")(set_label),
            pydantic.field_validator("label")(lambda value, info: label_of(info.data.get)),
        ]
    else:
        validators = [
            pydantic.root_validator(pre=True, allow_reuse=True)(with_label),
            pydantic.root_validator(allow_reuse=True)(with_label),
            pydantic.validator("label", always=True, allow_reuse=True)(lambda cls, v, values: label_of(values.get)),
        ]
    return [PostInit, *(type("Labelled", (Labelled,), {"validator": each}) for each in validators)]


def test_a_field_that_is_computed_from_read_ones_stays(plain: Any, notes: Any) -> None:
    join = {"account": {"one": plain, "by": "account_id", "fields": "name"}}
    for model in labelled_models(lambda field: field("name").upper()):
        account = notes.get("n", join=join, into=holder("dataclass", account=model)).account
        assert account.label == "BO"
        with pytest.raises(TypeError, match="was not read"):
            account.may_log_in
        assert type(plain.first({}, fields="name,may_log_in", into=model)) is model


@pytest.mark.parametrize("unread", ["may_log_in", "label"])
def test_a_field_that_is_computed_from_a_default_is_unread(plain: Any, notes: Any, unread: str) -> None:
    for model in labelled_models(lambda field: "yes" if field(unread) else "no"):
        with pytest.raises(TypeError, match='"label" of this .* was not read'):
            plain.first({}, fields="name", into=model).label


@needs_sqlmodel
def test_a_table_computes_a_field_too(plain: Any, notes: Any) -> None:
    class SqlLabelled(Base, table=True):
        name: str
        label: str = ""

        @pydantic.model_validator(mode="after")
        def set_label(self) -> Any:
            self.label = self.name.upper()
            return self

    assert plain.first({}, fields="name", into=SqlLabelled).label == "BO"


def test_a_dump_warns_once_of_what_a_write_would_lose(plain: Any, caplog: Any) -> None:
    class Item(BaseModel):
        sku: str = ""
        count: int = 1

    class Basket(BaseModel):
        credit: int = 0
        items: list[Item] = []

    def dump(fields: str, **options: Any) -> Any:
        basket = plain.first({}, fields=fields, into=Basket)
        return basket.model_dump(**options) if IS_NEW else basket.dict(**options)

    stored = plain.put("a", {"credit": 50, "items": [{"sku": "oar", "count": 7}]})
    assert dump("items", exclude_unset=True) == dump("items", include={"items"}) and not caplog.messages
    assert dump("items") == dump("items") == {"items": stored["items"]}
    assert dump("credit,items.*.sku", exclude_unset=True) == {"credit": 50, "items": [{"sku": "oar"}]}
    document, array = caplog.messages
    assert 'Basket lacks "credit"' in document and 'elements were read without "count"' in array


@needs_pydantic_2
def test_revalidation_is_refused(plain: Any, notes: Any) -> None:
    class Revalidated(Account, revalidate_instances="always"):
        pass

    with pytest.raises(TypeError, match="revalidate_instances"):
        plain.first({}, fields=CHOSEN, into=Revalidated)
