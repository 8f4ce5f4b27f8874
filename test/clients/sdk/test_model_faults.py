"""Goal: what a program stores with a model, it reads back, and no name of a model makes a change hit other documents.
Each test has a model with which that is hard. Those that need pydantic 2 are skipped with pydantic 1.

With CORACLE_PYDANTIC=1 or 2, the file fails unless that version is the installed one."""

import enum
import os
import sys
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, Literal, Optional, Union
from uuid import UUID

import pydantic
import pytest
from conftest import ROOT
from typing_extensions import TypedDict

sys.path.append(str(ROOT / "sdk/python"))

from coracle import (  # noqa: E402
    AsyncCoracle, Coracle, CoracleError, errors, exists, gt, increment, is_null, json_patch, lt, ne, some,
)
from pydantic import BaseModel, Field  # noqa: E402

assert pydantic.VERSION.startswith(os.environ.get("CORACLE_PYDANTIC", "")), "Debian 12 has pydantic 1, and 13 has 2"

IS_NEW = pydantic.VERSION >= "2"
needs_pydantic_2 = pytest.mark.skipif(not IS_NEW, reason="it needs pydantic 2")
needs_exclude = pytest.mark.skipif(pydantic.VERSION.startswith("1.8."), reason="Field(exclude=True) needs pydantic 1.9")
BY_NAME = {"populate_by_name" if IS_NEW else "allow_population_by_field_name": True}
before_validation = pydantic.model_validator(mode="before") if IS_NEW else pydantic.root_validator(pre=True)


def needs_pydantic(*version):
    is_older = tuple(map(int, pydantic.VERSION.split(".")[:2])) < version
    return pytest.mark.skipif(is_older, reason=f"it needs pydantic {version}")


@pytest.fixture
def db(cluster):
    errors._given_warnings.clear()
    with Coracle(cluster.leader.url) as db:
        yield db


@pytest.fixture
def plain(db, name):
    return db[name]


@pytest.fixture
def of(db, name):
    """of(Model) is the collection `plain` with a model."""
    return lambda model, **rules: db.collection(name, model=model, **rules)


def changed(instance, **values):
    return instance.model_copy(update=values) if IS_NEW else instance.copy(update=values)


@pytest.mark.parametrize("client", [Coracle, AsyncCoracle])
def test_a_model_in_place_of_a_shape_is_refused(cluster, name, client):
    other = client(cluster.leader.url)
    other.collection(name, TypedDict("Shape", {"price": int}))
    with pytest.raises(TypeError, match="Write model=Item"):
        other.collection(name, Item)


# ---- update()


class Item(BaseModel):
    version: int = 2
    price: int

    @before_validation
    def to_cents(cls, old):
        return {"price": old["price"] * 100} if old.get("version") == 1 or "currency" in old else old


@pytest.mark.parametrize("rules", [{}, {"derived": "price"}, {"derived": ["price", "version"]}])
@pytest.mark.parametrize("write", [
    lambda items: items.update("oar", lambda item: Item(price=item.price + 50)),
    lambda items: items.put("oar", Item(price=2050)), lambda items: items.patch("oar", {"price": increment(50)}),
], ids=["update", "put", "patch"])
def test_a_write_converts_an_old_document_once(of, plain, rules, write):
    plain.put("oar", {"version": 1, "price": 20, "note": "kept"})
    assert write(of(Item, **rules)).price == 2050
    assert plain.get("oar") == {"id": "oar", "version": 2, "price": 2050, "note": "kept"}

    # No write removes a field that the model lacks, and this one would convert the new price too.
    stored = plain.put("oar", {"currency": "EUR", "price": 20})
    with pytest.raises(ValueError, match='"price"'):
        write(of(Item, **rules))
    assert plain.get("oar") == stored


def test_a_stored_default_does_not_hide_an_old_format(of, plain):
    class Fare(BaseModel):
        price: int
        version: int = 2

        @before_validation
        def to_cents(cls, old):
            return old if "version" in old else {"price": old["price"] * 100}

    for write in (of(Fare).add, lambda new: of(Fare).put("a", new), lambda new: of(Fare).add_all([new])):
        with pytest.raises(ValueError, match='changes "price"'):
            write({"price": 3})
    assert plain.count() == 0
    assert of(Fare, derived="price").put("a", {"price": 3}).price == plain.get("a")["price"] == 300

    plain.put("a", {"price": 3})
    assert of(Fare).patch("a", {"price": increment(50)}).price == plain.get("a")["price"] == 350


def test_an_update_converts_within_a_dataclass_and_an_array(of, plain):
    @dataclass
    class Cart:
        items: list[Item]
        version: int = 2
        total: int = 0

        def __post_init__(self):
            self.version, self.total = 2, self.total * (100 if self.version == 1 else 1)

    plain.put("a", {"items": [{"version": 1, "price": 20}], "version": 1, "total": 20})
    assert of(Cart).update("a", lambda cart: Cart(cart.items, 2, cart.total + 50)) == Cart([Item(price=2000)], 2, 2050)


def test_an_invalid_result_is_not_stored(of, plain):
    plain.put("oar", {"price": 20})
    with pytest.raises(ValueError):
        of(Item).update("oar", lambda item: changed(item, price="much"))
    assert plain.get("oar")["price"] == 20


class Stay(BaseModel):
    start: datetime
    end: datetime
    price: Decimal = Decimal(0)
    summary: str = ""
    n: int = 0

    @before_validation
    def summarize(cls, values):
        start, end = (datetime.fromisoformat(str(values[name]).replace("Z", "+00:00")) for name in ("start", "end"))
        if end <= start:
            raise ValueError("It must end after its start.")
        return {**values, "summary": f"{start.date()}, {end - start}, {values.get('price', 0)} EUR"}


@pytest.mark.parametrize("stored", [
    {"start": "2026-03-01T23:30:00-05:00", "end": "2026-03-02T08:00:00-05:00"},
    {"start": "2026-03-01T00:00:00.000100Z", "end": "2026-03-01T00:00:00.000900Z"},
    {"start": "2026-03-01T00:00:00.123456Z", "end": "2026-03-01T00:00:09.654321Z"},
    {"start": "2026-03-01T00:00:00Z", "end": "2026-03-02T00:00:00Z", "price": "19.90"},
])
def test_an_update_is_judged_by_what_it_stores(of, plain, stored, caplog):
    plain.put("a", stored)
    before = of(Stay).get("a")
    assert of(Stay).update("a", lambda stay: changed(stay, n=1)) == changed(before, n=1)
    assert stored.items() <= plain.get("a").items() and not caplog.messages
    with pytest.raises(ValueError, match='"summary" of Stay'):
        of(Stay).update("a", lambda _: Stay(start="2026-04-01T23:30:00-05:00", end="2026-04-03T00:00:00Z"))
    with pytest.raises(ValueError, match="This Stay would not be read back"):
        of(Stay).update("a", lambda _: Stay(start="2026-04-01T00:00:00.000100Z", end="2026-04-01T00:00:00.000900Z"))
    assert plain.get("a")["n"] == 1


@needs_exclude
def test_a_model_may_change_and_omit_values(of, plain):
    class Login(BaseModel):
        n: int
        seen: Any = None
        password: str = Field("", exclude=True)

        @before_validation
        def stamp(cls, values):
            return {**values, "n": values["n"] + 1, "seen": os.urandom(8).hex()}

    with pytest.raises(ValueError, match='changes "n"'):
        of(Login).put("a", Login(n=0))
    logins = of(Login, masked=["n", "seen"])
    assert logins.put("a", Login(n=0, password="secret")).n == 2 and "password" not in plain.get("a")
    logins.patch("a", {"password": "stored"})
    assert logins.update("a", lambda _: Login(n=10)).n == 12 and logins.put("a", logins.get("a"))
    with pytest.raises(ValueError, match='excludes "password"'):
        logins.update("a", lambda login: changed(login, password="another"))
    assert plain.get("a")["password"] == "stored"


# ---- Aliases


@needs_pydantic_2
@pytest.mark.parametrize("kind, stored", [("serialization_alias", "creditCents"), ("validation_alias", "credit_cents")])
def test_an_alias_of_one_direction(of, plain, kind, stored):
    class Account(BaseModel):
        credit_cents: int = Field(0, **{kind: "creditCents"})

    def add_one(account):
        return changed(account, credit_cents=account.credit_cents + 1)

    assert of(Account).put("a", changed(Account(), credit_cents=5000)).credit_cents == 5000
    assert plain.get("a") == {"id": "a", stored: 5000}
    for name in ("creditCents", "credit_cents"):
        plain.put("a", {name: 5000})
        assert of(Account).update("a", add_one).credit_cents == 5001
        assert plain.get("a") == {"id": "a", name: 5001, stored: 5001}
    plain.put("a", {stored: "much"})
    with pytest.raises(ValueError):
        of(Account).get("a")


@needs_pydantic_2
def test_aliases_that_cannot_be_read_back(of, plain):
    class Person(BaseModel):
        first: str = Field(serialization_alias="name")
        last: str = Field(serialization_alias="name")

    class Report(BaseModel):
        days: Annotated[int, pydantic.PlainSerializer(lambda n: f"{n} d")] = Field(0, serialization_alias="duration")

    with pytest.raises(ValueError, match='"first" of Person would not be read back'):
        of(Person).put("a", Person(first="Ada", last="King"))
    with pytest.raises(ValueError):
        of(Report).put("a", Report(days=3))
    assert plain.count() == 0


class Line(BaseModel, **BY_NAME):
    unit_price: int = Field(1, alias="unitPrice")


class Order(BaseModel, **BY_NAME):
    paid_at: Optional[str] = Field(None, alias="paidAt")
    best_line: Line = Field(Line(), alias="bestLine")
    lines: list[Line] = [Line()]
    by_day: dict[str, Optional[Line]] = {"monday": Line()}
    n: int = 0


UNPAID = {"paid_at": is_null()}
MISTAKES = [
    ("delete_all", [UNPAID], {}), ("patch_all", [UNPAID, {"n": 1}], {}), ("patch_all", [{}, {"paid_at": "now"}], {}),
    ("delete_all", [{"$or": [{"n": 7}, {"$not": {"/paid_at": exists()}}]}], {}),
    ("patch_all", [UNPAID, {"paidAt": "now"}], {}), ("delete_all", [{"n": 0}], {"sort": "-paid_at", "limit": 1}),
    ("delete_all", [{"lines.*.unit_price": ne(1)}], {}), ("delete_all", [{"best_line.unitPrice": ne(1)}], {}),
    ("delete_all", [{"lines": some({"unit_price": is_null()})}], {}),
    ("delete_all", [{"lines.unit_price": ne(1)}], {}), ("delete_all", [{"paid_at": "2026"}], {}),
    ("patch", ["a", {"paid_at": None}], {}), ("patch", ["a", {"bestLine": {"unit_price": increment()}}], {}),
    ("patch", ["a", {"by_day": {"monday": {"unit_price": 2}}}], {}),
    ("patch", ["a", json_patch([{"op": "add", "path": "/lines/0/unit_price", "value": 2}])], {}),
    ("patch", ["a", {"lines": [{"unit_price": 2}]}], {}), ("put", ["a", {"paid_at": "now"}], {}),
    ("delete", ["a"], {"where": UNPAID}), ("get", ["a"], {"where": UNPAID}),
]


def test_the_python_name_of_an_aliased_field_is_refused(db, of, plain):
    orders = of(Order)
    orders.put("a", Order(paid_at="2026-03-01"))
    stored = plain.get("a")
    for method, values, options in MISTAKES:
        with pytest.raises(TypeError, match='Order stores ".*" as '):
            getattr(orders, method)(*values, **options)
        with pytest.raises(TypeError, match="Order stores"):
            db.transaction(lambda tx: getattr(tx, method)(orders, *values, **options))
    with pytest.raises(TypeError, match='"paid_at" as "paidAt"'):
        orders.claim(UNPAID, {"n": 1})
    assert plain.get("a") == stored


def test_documents_with_the_names_of_the_model_work(of, plain):
    plain.put("paid", {"paid_at": "2026-03-01"})
    assert of(Order).get("paid").paid_at == "2026-03-01"
    assert of(Order).update("paid", lambda order: changed(order, paid_at=None)).paid_at is None


@pytest.mark.parametrize("read", [
    lambda orders: orders.count(UNPAID), lambda orders: orders.page(sort="paid_at"),
    lambda orders: orders.groups(by="paid_at"), lambda orders: orders.index("paid_at", unique=True),
    lambda orders: next(orders.live(window={"sort": "paid_at"})), lambda orders: orders.reference("paid_at", "days"),
    lambda orders: orders.count({"$has": {"one": orders, "by": "id", "filter": UNPAID}}),
    lambda orders: orders.first({}, join={"same": {"many": orders, "by": "paid_at"}}),
])
def test_a_read_refuses_that_name_too(of, read):
    assert of(Order).count({"paidAt": is_null(), "id": "a"}) == 0
    with pytest.raises(TypeError, match='Order stores "paid_at" as "paidAt". Use that name.'):
        read(of(Order))


# ---- Times and numbers


@needs_pydantic_2
@pytest.mark.parametrize("is_cents, stored", [(lambda v: isinstance(v, int), 20.0), (lambda v: True, 2000)])
def test_a_price_in_cents(of, plain, is_cents, stored):
    class Offer(BaseModel):
        at: datetime
        price: Annotated[
            Decimal, pydantic.PlainSerializer(lambda v: int(v * 100), when_used="json"),
            pydantic.BeforeValidator(lambda v: Decimal(str(v)) / 100 if is_cents(v) else v),
        ]

    offer = Offer(at="2026-06-01T14:00:00+02:00", price=2000)
    assert of(Offer).put("a", offer) == offer
    assert repr(plain.get("a")) == repr({"id": "a", "at": "2026-06-01T12:00:00.000Z", "price": stored})
    assert repr(plain.put("b", {"offer": offer})["offer"]["price"]) == repr(stored)


def test_a_time_that_would_change_a_value_is_refused(db, of, plain):
    class Shift(BaseModel):
        at: datetime
        hour: str = ""

        @before_validation
        def local_hour(cls, values):
            return {**values, "hour": str(values["at"])[11:13]}

    shift = Shift(at=datetime(2026, 6, 1, 14, tzinfo=timezone(timedelta(hours=2))))
    for write in (
        lambda: of(Shift).add(shift), lambda: of(Shift).add_all([shift]),
        lambda: db.transaction(lambda tx: tx.put(of(Shift), "a", shift)),
    ):
        with pytest.raises(ValueError, match='"hour" of Shift'):
            write()
    assert plain.count() == 0
    assert plain.add(shift)["hour"] == "14"  # It may be read only as a dict.


def test_a_value_that_follows_a_rounded_time_needs_a_rule(of, plain):
    stay = Stay(start="2026-03-01T00:00:00.123456Z", end="2026-03-01T00:00:09.654321Z", price=Decimal("19.90"))
    with pytest.raises(ValueError, match='changes "summary"'):
        of(Stay).add(stay)
    summary = of(Stay, derived="summary").add(stay).summary
    assert summary == plain.first({})["summary"] == "2026-03-01, 0:00:09.531000, 19.9 EUR"


@needs_pydantic(2, 12)
def test_the_forms_of_newer_options(of, plain):
    class Job(BaseModel, ser_json_temporal="milliseconds"):
        timeout: timedelta

    class Photo(BaseModel, ser_json_bytes="base64"):
        data: bytes

    for instance in (Job(timeout=90), Photo(data=b"a photo")):
        with pytest.raises(ValueError, match="back as it writes it"):
            of(type(instance)).put("a", instance)
    assert plain.count() == 0

    class User(BaseModel):
        active: bool = Field(True, exclude_if=lambda value: not value)
        others: list["User"] = []  # noqa: F821

    user = User(active=False, others=[User(active=False)])
    assert of(User).put("a", user) == user and plain.delete("a")

    for option in ({"ser_json_timedelta": "float"}, {"ser_json_temporal": "seconds"}):
        class Run(BaseModel, **option):
            took: timedelta

        of(Run).schema(Run, table=True)
        of(Run).put("a", Run(took=90))
        assert plain.get("a") == {"id": "a", "took": 90} and of(Run).first({}, sort="took")


@needs_pydantic_2
def test_a_duration_as_text_has_no_order(of):
    class Run(BaseModel):
        took: Optional[timedelta]
        laps: list[timedelta] = []

    runs = of(Run)
    runs.add(Run(took=9))
    for query in (
        lambda: runs.page(sort="-took"), lambda: runs.count({"took": lt("PT10M")}), lambda: runs.groups(min="took"),
        lambda: runs.count({"laps": some(gt("PT1S"))}), lambda: runs.delete_all({"$not": {"took": gt("P")}}),
    ):
        with pytest.raises(TypeError, match="9 seconds come after 10 minutes"):
            query()
    assert runs.count({"took": "PT9S"}) == 1


@needs_pydantic_2
def test_a_value_may_become_its_text(of):
    class Link(BaseModel):
        to: Union[UUID, str]
        days: list[Union[date, str]]

    link = Link(to=UUID(int=5), days=[date(2026, 6, 1)])
    assert of(Link).add(link) == Link(to=str(link.to), days=["2026-06-01"])


# ---- Dataclasses


@dataclass
class Cash:
    cents: int


@dataclass
class Card:
    cents: int
    charge: str = ""


@dataclass
class Voucher:
    cents: int


@dataclass
class Sale:
    payments: list[Union[Cash, Card, Voucher]] = field(default_factory=list)
    last: Union[Card, Cash, None] = None
    fee: Optional[Cash] = None
    id: Optional[int] = None


def test_a_union_keeps_the_class(of, plain):
    sales = of(Sale)
    sales.put(1, Sale([Card(900, "ch_1")], Cash(5)))
    sale = sales.update(1, lambda old: Sale([*old.payments, Cash(100)], old.last))
    assert sale == Sale([Card(900, "ch_1"), Cash(100)], Cash(5), id=1)
    plain.put(2, {"payments": [{"cents": 1, "charge": "ch_2", "unknown": 1}]})
    assert sales.get(2).payments == [Card(1, "ch_2")]
    with pytest.raises(ValueError, match="Voucher would become Cash"):
        sales.put(3, Sale([Voucher(1)]))
    with pytest.raises(ValueError, match="Card would become Cash"):
        sales.put(3, Sale(fee=Card(1)))


class Coins(BaseModel):
    cents: int


class Cheque(TypedDict):
    cents: int
    due: date


@needs_pydantic_2
@pytest.mark.parametrize("hint, payment", [
    (Union[Coins, Card], Card(9, "ch_1")),
    (Union[Coins, Card], Coins(cents=9)),
    (Union[Coins, Cheque], Cheque(cents=9, due=date(2026, 6, 1))),
    (Union[list[Coins], list[Card]], [Card(9, "ch_1")]),
    (dict[str, Union[Coins, Card, None]], {"a": Card(9, "ch_1"), "b": Coins(cents=1)}),
], ids=["dataclass", "model", "typed_dict", "lists", "nested"])
def test_a_union_of_a_model_and_another_class(of, plain, hint, payment):
    Bill = pydantic.create_model("Bill", payment=(hint, Field(serialization_alias="paid")), n=(int, 0))
    bills, bill = of(Bill), Bill.model_construct(payment=payment)
    assert bills.put("a", bill).payment == payment
    plain.patch("a", {"unknown": 1})
    assert bills.update("a", lambda old: changed(old, n=1)).payment == payment
    assert plain.get("a") == {**bill.model_dump(mode="json", by_alias=True), "id": "a", "n": 1, "unknown": 1}


@pytest.mark.parametrize("payment", [Coins(cents=9), Card(9, "ch_1"), date(2026, 6, 1), {"cents": 9, "due": "soon"}])
def test_a_typed_dict_takes_only_values_with_its_keys(of, payment):
    @dataclass
    class Bill:
        payment: Union[Cheque, Coins, Card, date]

    read = of(Bill).put("a", Bill(payment)).payment
    assert (type(read), read) == (type(payment), payment)


@needs_pydantic_2
def test_an_instance_that_pydantic_reads_as_another_class_is_refused(of, plain):
    class Tokens(BaseModel):
        cents: int

    class Bill(BaseModel):
        payment: Union[Coins, Tokens]

    with pytest.raises(ValueError, match='"payment" of Bill would not be read back.* a Literal of its own'):
        of(Bill).add(Bill(payment=Tokens(cents=9)))
    assert plain.count() == 0


@needs_pydantic_2
def test_a_tie_in_such_a_union_is_read_once_and_from_a_dict(of, plain):
    """Version 0.5.0 read it so, and from JSON pydantic may take the other class."""
    reads = []

    class Bill(BaseModel):
        payment: Annotated[Union[Cash, Coins], pydantic.AfterValidator(lambda read: reads.append(read) or read)]

    stored = plain.put("a", {"payment": {"cents": 9}})
    assert of(Bill).get("a") == Bill.model_validate(stored) and len(reads) == 2


def test_keys_and_aliases_of_types(of):
    typing = pytest.importorskip("typing" if sys.version_info >= (3, 12) else "typing_extensions")
    if not hasattr(typing, "TypeAliasType"):
        pytest.skip("this Python has no `type Day = date`")
    Level, Day = enum.IntEnum("Level", "LOW"), typing.TypeAliasType("Day", date)

    @dataclass
    class Plan:
        days: dict[Level, Optional[Day]]

    plan = Plan({Level.LOW: date(2026, 6, 1)})
    assert repr(of(Plan).put("a", plan)) == repr(plan)


# ---- Ids


def test_an_id_that_would_not_fit_is_refused(db, of, plain):
    class Ticket(BaseModel):
        id: Optional[int] = None

    for model in (Sale, Ticket):
        for write in (
            lambda: of(model).add(model()), lambda: of(model).add_all([model()]), lambda: of(model).put("a", model()),
            lambda: db.transaction(lambda tx: tx.add(of(model), model())),
        ):
            with pytest.raises(ValueError, match="does not fit"):
                write()
        assert plain.count() == 0
        assert of(model).put(5, model()).id == 5 and of(model).add(model(id=6)).id == 6
        plain.drop()


@pytest.mark.parametrize("extra", ["ignore", "forbid"])
def test_an_id_with_the_alias_of_mongodb(of, extra):
    class User(BaseModel, extra=extra):
        id: Optional[str] = Field(None, alias="_id")

    users = of(User)
    user = users.add(User())
    assert user.id and users.get(user.id) == users.first({"id": user.id}) == users.update(user.id, changed) == user
    assert users.add(User(_id="ada")) == users.get("ada") and users.add_all([User(_id="bo")]) == ["bo"]


# ---- Merges


class Address(BaseModel):
    city: str = "Bonn"
    floor: Optional[int] = 1
    note: Optional[str] = None
    rooms: dict[str, int] = {}


class Customer(BaseModel):
    id: str
    name: str = ""
    credit: int = 0
    tags: list[str] = []
    address: Address = Address()


def test_a_merging_import_keeps_unset_fields(of, plain):
    customers = of(Customer)
    plain.put("a", {"credit": 500, "tags": ["old"], "address": {"city": "Ulm", "floor": 3}})
    given = Customer(id="a", name="Ada", address=Address(floor=4))
    given.tags.append("new")
    assert customers.add_all([given, Customer(id="b")], existing="merge") == ["a", "b"]
    assert customers.get("a") == changed(given, credit=500, address=Address(city="Ulm", floor=4))
    assert customers.count({"credit": 0, "address.city": "Bonn"}) == 1
    customers.add_all([Customer(id="a", address=Address(floor=None))], existing="merge")
    assert customers.get("a") == changed(given, credit=500, address=Address(city="Ulm", floor=None))


def test_a_merging_import_replaces_a_member_of_a_union_and_keeps_the_rest(of, plain):
    class ByCard(BaseModel):
        kind: Literal["card"] = "card"
        fee: int = 0

    class ByBank(BaseModel):
        kind: Literal["bank"] = "bank"
        fee: int = 0

    class Account(BaseModel):
        version: int = 2
        price: int
        id: str
        pay: Union[ByCard, ByBank]
        token: str = Field(default_factory=lambda: os.urandom(8).hex())
        low: int = 0
        high: int = 100
        credit: int = 0
        status: Literal["open", "closed"] = "open"

        @before_validation
        def to_cents(cls, old):
            if old.get("low", 0) > old.get("high", 100):
                raise ValueError("The range is empty.")
            return {**old, "version": 2, "price": old["price"] * 100} if old.get("version") == 1 else old

    plain.put("a", {"version": 1, "price": 5, "pay": {"kind": "card", "fee": 3}, "token": "x", "high": 5, "credit": 9})
    plain.patch("a", {"status": "closed"})
    given = Account(id="a", price=700, pay=ByBank(), low=50)
    with pytest.raises(ValueError, match="range is empty"):
        of(Account).add_all([given], existing="merge")
    given.low = 2
    of(Account).add_all([given], existing="merge")
    assert of(Account).get("a") == changed(given, token="x", high=5, credit=9, status="closed")


@needs_pydantic(2, 10)
def test_a_merging_import_leaves_computed_defaults_alone(of, plain):
    class Post(BaseModel):
        id: str
        name: str
        is_long: bool = Field(False, validate_default=True)
        slug: str = Field(default_factory=lambda fields: fields["name"].lower())

        @pydantic.field_validator("is_long")
        def measure(cls, value, info):
            return value or len(info.data["name"]) > 3

    of(Post).put("a", Post(id="a", name="Older"))
    of(Post).add_all([Post(id="a", name="New")], existing="merge")
    assert plain.get("a") == {"id": "a", "name": "New", "is_long": True, "slug": "older"}


def test_a_merging_import_stores_none(of, plain):
    @dataclass
    class Seat:
        id: int
        guest: Optional[str]
        row: Optional[int] = 5
        note: Optional[str] = None

    seats = [Seat(1, "Ada"), Seat(2, None), Seat(3, "Bo", None), Seat(4, None), Seat(4, "Cy"), Seat(4, None)]
    plain.put(3, {"guest": "Al", "row": 1, "note": "old", "unknown": "kept"})
    for _ in range(2):
        assert of(Seat).add_all(seats, existing="merge", expires_in=600) == [1, 2, 3, 4, 4, 4]
        assert list(of(Seat).list()) == seats[:4] and plain.time_left(2) <= 600
    assert plain.get(2) == {"id": 2, "guest": None, "row": 5, "note": None} and plain.get(3)["unknown"] == "kept"

    plain.schema({"properties": {"row": {"type": "integer"}}}, existing="keep")
    with pytest.raises(CoracleError) as caught:
        of(Seat).add_all([Seat(5, "Di", None), Seat(6, None)], existing="merge")
    assert caught.value.code == "import_incomplete" and caught.value.problem["ids"] == [None, 6]
    assert [(each["index"], each["path"]) for each in caught.value.problem["failures"]] == [(0, "/row")]


def test_a_model_in_a_patch_is_read_back(db, of, plain):
    address = Address(floor=None, rooms={"new": 1})
    for patch in (of(Customer).patch, lambda *values: db.transaction(lambda tx: tx.patch(of(Customer), *values))):
        plain.put("a", {"address": {"floor": 3, "note": "old", "rooms": {"old": 1}, "unknown": "kept"}})
        patch("a", {"address": address})
        assert plain.get("a")["address"] == {"city": "Bonn", "floor": None, "rooms": {"new": 1}, "unknown": "kept"}
    of(Sale).put(1, Sale(last=Card(1, "ch_1")))
    assert of(Sale).patch(1, {"last": Cash(2)}).last == Cash(2)


# ---- Computed fields


@needs_pydantic_2
def test_computed_fields(db, of, plain):
    class Visit(BaseModel):
        start: int
        later: list["Visit"] = []  # noqa: F821

        @pydantic.computed_field
        def end(self) -> int:
            return self.start + 2

    visits, late = of(Visit), {"end": gt(11)}
    visits.put("a", Visit(start=10, later=[Visit(start=20)]))
    for query in (
        lambda: visits.count(late), lambda: visits.paginate(sort="end"), lambda: visits.groups(sum="end"),
        lambda: visits.first({"later.*.end": 22}), lambda: visits.delete_all({"$not": late}),
        lambda: db.transaction(lambda tx: tx.count(visits, late)), lambda: db.read(lambda v: [v.count(visits, late)]),
        lambda: next(visits.live(late)), lambda: next(visits.changes(late)), lambda: visits.claim(late, {}),
    ):
        with pytest.raises(TypeError, match='Visit computes ".*end"'):
            query()
    assert plain.count({"end": exists(False)}) == 1
    visits.update("a", changed)
    assert "end" not in plain.get("a")

    plain.put("b", Visit(start=10, later=[Visit(start=20)]).model_dump())
    visits.update("b", lambda _: Visit(start=0, later=[Visit(start=5)]))
    assert plain.get("b") == {"id": "b", **Visit(start=0, later=[Visit(start=5)]).model_dump()}
