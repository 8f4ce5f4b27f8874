"""Goal: no write stores what a model's validators refuse, and none converts a value twice. If a validator changes a
value, the collection's options say which to store, or the write is refused."""

from dataclasses import InitVar, dataclass
from datetime import date, datetime, timezone
from decimal import Decimal
from hashlib import md5
from typing import Optional, Union

import pydantic
import pytest
from pydantic import BaseModel, Field
from test_model_faults import IS_NEW, Customer, changed, db, needs_exclude, needs_pydantic_2, of, plain

from coracle import include, increment, json_patch, set_to

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F401, F811

WRITES = {
    "add": lambda db, models, new: models.add(changed_id(new, "b")),
    "put": lambda db, models, new: models.put("a", new),
    "update": lambda db, models, new: models.update("a", lambda _: new),
    "replace": lambda db, models, new: models.add_all([new], existing="replace"),
    "merge": lambda db, models, new: models.add_all([new], existing="merge"),
    "transaction": lambda db, models, new: db.transaction(lambda tx: tx.put(models, "a", new)),
}


def changed_id(instance, id):
    instance.id = id
    return instance


def derives(name, compute):
    """Returns a validator that sets a field from the dict of all fields."""
    if IS_NEW:
        return pydantic.model_validator(mode="after")(lambda self: setattr(self, name, compute(vars(self))) or self)

    def derive(cls: type, values: dict[str, object]) -> dict[str, object]:
        return {**values, name: compute(values)}

    derive.__name__ = f"derive_{name}"  # pydantic 1.10 keeps only one validator of each name.
    return pydantic.root_validator(skip_on_failure=True, allow_reuse=True)(derive)


class Line(BaseModel):
    n: int = Field(ge=0)
    price: Decimal = Decimal(0)
    multiply = derives("price", lambda line: line["n"] * Decimal("2.5"))


class Order(BaseModel):
    id: str
    lines: list[Line]
    total: Decimal = Decimal(0)
    add_up = derives("total", lambda order: Decimal(sum(line.price for line in order["lines"])))


@dataclass
class Cart:
    id: str
    lines: list[Line]
    total: Decimal = Decimal(0)

    def __post_init__(self):
        self.total = sum(line.price for line in self.lines)


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("model", [Order, Cart])
def test_a_changed_instance_is_validated(db, of, plain, model, write):
    order = of(model).add(model(id="a", lines=[Line(n=1)]))
    before = list(plain.list())
    order.lines[0].n = -1
    with pytest.raises(pydantic.ValidationError if model is Order else ValueError):
        WRITES[write](db, of(model), order)
    order.lines[0].n = 4
    with pytest.raises(ValueError, match='changes "lines.*.price"'):
        WRITES[write](db, of(model), order)
    assert list(plain.list()) == before
    WRITES[write](db, of(model, derived=["lines.*.price", "total"]), order)
    assert plain.get(order.id) == {"id": order.id, "lines": [{"n": 4, "price": 10}], "total": 10}


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("error", [AssertionError, KeyError])
def test_any_error_of_a_model_comes_before_the_write(db, of, plain, write, error):
    @dataclass
    class Stock:
        left: int
        id: Optional[str] = None

        def __post_init__(self):
            if self.left < 0:
                raise error("left")

    stock = of(Stock).put("a", Stock(0))
    stock.left = -1
    with pytest.raises(error):
        WRITES[write](db, of(Stock), stock)
    with pytest.raises(error):
        of(Stock).add(changed_id(stock, None))
    assert list(plain.list()) == [{"id": "a", "left": 0}]


def consuming(derive, replace):
    """Returns a model that derives a value from a secret, and then replaces the secret."""
    @dataclass
    class Account:
        id: str
        secret: str
        derived: object = None

        def __post_init__(self):
            self.derived, self.secret = derive(self.secret), replace(self.secret)

    return Account


CONSUMING = {
    "cleared": consuming("H({})".format, lambda _: ""),
    "masked": consuming(lambda number: number.startswith("4"), lambda number: "****" + number[-4:].zfill(4)),
    "length": consuming(len, lambda text: md5(text.encode()).hexdigest()),
    "tag": consuming(lambda text: f"H({text})"[:3], "H({})".format),
}


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("kind", CONSUMING)
def test_a_fresh_instance_keeps_its_values(db, of, plain, kind, write):
    model = CONSUMING[kind]
    plain.put("a", model("a", ""))
    fresh = model("a", "41112222")
    with pytest.raises(ValueError, match="A validator of Account changes"):
        WRITES[write](db, of(model), fresh)
    rules = {"masked": ["secret", "derived"]}
    if kind == "masked" or (kind, write) == ("cleared", "add"):
        with pytest.raises(ValueError, match="To store only the mask, name the field in derived"):
            WRITES[write](db, of(model, **rules), fresh)
        rules = {"derived": "secret", "masked": "derived"}
    WRITES[write](db, of(model, **rules), fresh)
    assert plain.get(fresh.id) == vars(fresh)


def test_a_value_stays_if_the_stored_one_is_misread_too(of, plain):
    card = CONSUMING["masked"]
    cards = of(card, masked="derived")
    cards.add(card("a", "41112222"))
    cards.add_all([card("a", "41113333")], existing="merge")
    assert plain.get("a") == {"id": "a", "secret": "****3333", "derived": True}


@pytest.mark.parametrize("write", [*WRITES, "patch"])
def test_an_assigned_password_is_stored_as_its_hash_or_not_at_all(db, of, plain, write):
    class User(BaseModel):
        id: str
        password: str
        hashed = derives("password", lambda user: user["password"] if "#" in user["password"] else "#new")

    def change(users):
        user = changed(users.get("a"), password="plain text")
        return users.patch("a", {"password": user.password}) if write == "patch" else WRITES[write](db, users, user)

    plain.put("a", {"password": "#old"})
    with pytest.raises(ValueError, match='derived=."password".* masked=."password"') as refusal:
        change(of(User))
    assert "plain text" not in str(refusal.value) and [each["password"] for each in plain.list()] == ["#old"]
    change(of(User, derived="password"))
    assert plain.count({"password": "#new"}) == 1 and plain.count({"password": "plain text"}) == 0


def test_only_whole_instances_of_the_own_model_are_refused(of, plain):
    class Stock(BaseModel):
        left: int = Field(0, ge=0)

    with pytest.raises(pydantic.ValidationError):
        of(Stock).add(changed(Stock(), left=-1))
    assert plain.count() == 0 and plain.put("a", changed(Stock(), left=-1))["left"] == -1
    plain.put("a", {"lines": []})
    of(Order).add_all([(Order.model_construct if IS_NEW else Order.construct)(id="a")], existing="merge")
    assert plain.get("a") == {"id": "a", "lines": [], "total": 0}


@pytest.mark.parametrize("write", sorted(WRITES.keys() - {"update"}))
@needs_exclude
def test_no_call_stores_an_unreadable_instance(db, of, plain, write):
    class Hidden(BaseModel):
        id: str
        password: str = Field(exclude=True)

    class Hashed(BaseModel):
        id: str
        password: str = Field(max_length=3)
        hashed = derives("password", lambda user: f"hash({user['password']})")

    @dataclass
    class Guest:
        id: str
        password: InitVar[str]

    for model in (Hidden, Guest, Hashed):
        with pytest.raises((TypeError, ValueError)):
            WRITES[write](db, of(model), model(id="a", password="x"))
    assert plain.count() == 0


def test_validators_run_only_for_the_own_model(db, of, plain):
    runs = []

    class Invoice(BaseModel):
        id: Optional[str] = None
        at: datetime = datetime.now(timezone.utc)
        prices: list[Decimal] = [Decimal(20), Decimal("19.99")]
        number: int = 0
        count = derives("number", lambda _: runs.append(1) or 7)

    invoice = Invoice()
    plain.put("a", invoice)
    plain.patch("a", {"last": invoice, "all": [invoice]})
    plain.add_all([invoice])
    assert len(runs) == 1
    of(Invoice).add_all([invoice])
    assert len(runs) == 3, "one read chooses the forms, and one checks the document with its id"


@pytest.mark.parametrize("write", WRITES)
def test_no_password_is_hashed_twice(db, of, plain, write):
    class Login(BaseModel):
        password: str
        hashed = derives("password", lambda login: f"hash({login['password']})")

    class User(Order):
        login: Login

    plain.put("a", {"lines": [], "login": {"password": "old"}})
    user = User(id="a", lines=[Line(n=2)], login={"password": "x"})
    user.lines.append(Line(n=2))
    for rules in ({"derived": "total"}, {"derived": ["total", "login.password"]}):
        with pytest.raises(ValueError, match='"login.password"'):
            WRITES[write](db, of(User, **rules), user)
    WRITES[write](db, of(User, derived="total", masked="login.password"), user)
    assert (plain.get(user.id)["login"], plain.get(user.id)["total"]) == ({"password": "hash(x)"}, 10)


@needs_exclude
def test_a_value_from_an_input_that_is_not_stored_stays(of, plain):
    class User(BaseModel):
        password: str = Field("", exclude=True)
        hash: str = ""
        hashed = derives("hash", lambda user: f"hash({user['password']})")

    @dataclass
    class Guest:
        password: InitVar[str] = ""
        hash: str = ""

        def __post_init__(self, password):
            self.hash = f"hash({password})"

    for model in (User, Guest):
        with pytest.raises(ValueError, match='changes "hash"'):
            of(model).add(model(password="x"))
        of(model, masked="hash").put("a", model(password="x"))
        assert plain.get("a") == {"id": "a", "hash": "hash(x)"} and plain.delete("a")


def test_nothing_is_derived_from_an_id_that_is_not_the_real_one(of, plain):
    class Post(BaseModel):
        id: Optional[str] = None
        slug: Optional[str] = None
        name = derives("slug", lambda post: post["slug"] or post["id"])

    with pytest.raises(ValueError, match='changes "slug"'):
        of(Post).add(Post())
    post = of(Post, derived="slug").add(Post())
    assert post.slug == post.id == plain.get(post.id)["slug"]


@pytest.mark.parametrize("patch", [
    {"password": "secret"}, {"address": set_to({"password": "secret"})},
    json_patch([{"op": "add", "path": "/address/password", "value": "secret"}]),
])
def test_a_patch_stores_no_field_that_the_model_lacks(db, of, plain, patch):
    stored = plain.put("a", Customer(id="a"))
    for write in (of(Customer).patch, lambda *values: db.transaction(lambda tx: tx.patch(of(Customer), *values))):
        with pytest.raises(TypeError, match='"password", which Customer lacks') as refusal:
            write("a", patch)
        assert "secret" not in str(refusal.value) and plain.get("a") == stored


def test_none_in_a_patch_does_not_bring_the_default_back(db, of, plain):
    for write in (of(Customer).patch, lambda *values: db.transaction(lambda tx: tx.patch(of(Customer), *values))):
        plain.put("a", {"stray": 1, "address": {"floor": 3, "note": "old", "rooms": {"other": 2}}})
        write("a", {"id": "a", "stray": None, "credit": increment(), "tags": include("new")})
        write("a", {"address": {"note": None, "floor": None, "rooms": {"any": 1, "other": None}}})
        address = {"floor": None, "rooms": {"any": 1}}
        assert plain.get("a") == {"id": "a", "credit": 1, "tags": ["new"], "address": address}


@needs_pydantic_2
def test_a_union_with_a_model_that_allows_any_field(of):
    class Other(BaseModel, extra="allow"):
        cents: int = 0

    class Card(BaseModel):
        cents: int = Field(validation_alias="amount")
        charge: str

    class Bill(BaseModel):
        payment: Union[Card, Other]

    for payment in (Card(amount=9, charge="ch_1"), Other(cents=9, note="x")):
        assert of(Bill).put("a", Bill(payment=payment)).payment == payment


@needs_pydantic_2
def test_a_union_of_a_model_and_a_dict(of):
    class Cash(BaseModel):
        day: date

    class Bill(BaseModel):
        payment: Union[Cash, dict]

    class Ordered(BaseModel):
        payment: Union[Cash, dict] = Field(union_mode="left_to_right")

    cash, as_dict = Cash(day="2026-06-01"), {"day": "2026-06-01"}
    assert of(Ordered).put("a", Ordered(payment=cash)).payment == cash
    bill = Bill(payment=as_dict)
    assert of(Bill).put("a", bill) == bill
    if bill.payment == as_dict:  # That depends on pydantic's version.
        with pytest.raises(ValueError, match="left_to_right"):
            of(Bill).put("a", Bill(payment=cash))


@needs_pydantic_2
def test_a_strict_schema_has_the_stored_names(of, plain):
    @pydantic.dataclasses.dataclass
    class Part:
        size: int = Field(serialization_alias="Size")

    class Bill(BaseModel, populate_by_name=True):
        paid: int = Field(serialization_alias="paidAt")
        due: int = Field(validation_alias="dueAt")
        name: str = Field(validation_alias=pydantic.AliasChoices("old_name", "name"))
        parts: list[Union[Part, "Bill"]] = []

    bill = Bill(paid=1, due=2, name="x", parts=[Part(size=3), Bill(paid=4, due=5, name="y")])
    plain.schema(Bill, strict=False)
    assert plain.get_schema() == Bill.model_json_schema()
    for strict in (True, None):
        assert plain.schema(Bill, strict=strict)["strict"]
        assert of(Bill).put("a", bill) == bill
        assert plain.count({"paidAt": 1, "due": 2, "name": "x", "parts.*.Size": 3, "parts.*.paidAt": 4}) == 1
