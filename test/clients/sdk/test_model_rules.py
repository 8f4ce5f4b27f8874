"""Goal: every write of a whole document stores the validators' values of derived fields, and keeps the stored values of
masked ones. Each test changes an order through its model, and looks at the stored document."""

import asyncio
import copy
from collections.abc import Callable
from dataclasses import dataclass, field, make_dataclass, replace
from datetime import datetime
from typing import Any, Optional

import pytest
from pydantic import BaseModel, Field, create_model
from test_model_faults import db, needs_exclude, of, plain
from test_model_hidden_values import ALTERATIONS, CONTACTS, Contact, Team, altering, setting
from test_model_patches import PATCHES
from test_model_validators import derives

from coracle import AsyncCoracle, increment

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F401, F811


@dataclass
class Line:
    n: int
    amount: int = 0

    def __post_init__(self) -> None:
        self.amount = self.n * 10


@dataclass
class Order:
    id: Optional[str]
    lines: list[Line]
    card: str
    paid: int = 0
    status: str = "open"

    def __post_init__(self) -> None:
        self.card = self.card[-2:]
        if self.paid >= sum(line.amount for line in self.lines):
            self.status = "paid"


class ValidatedLine(BaseModel):
    n: int
    amount: int = 0
    multiply = derives("amount", lambda line: line["n"] * 10)


class ValidatedOrder(BaseModel):
    id: Optional[str]
    lines: list[ValidatedLine]
    card: str
    paid: int = 0
    status: str = "open"
    shorten = derives("card", lambda order: order["card"][-2:])
    close = derives("status", lambda it: "paid" if it["paid"] >= sum(x.amount for x in it["lines"]) else it["status"])


RULES = {"derived": ["status", "lines.*.amount"], "masked": ["card"]}
OPEN = {"id": "a", "lines": [{"n": 1, "amount": 10}], "card": "4111", "paid": 0, "status": "open"}
PAID = {**OPEN, "lines": [{"n": 2, "amount": 20}], "paid": 20, "status": "paid"}
CHANGES = {
    "update": lambda db, to, change: to.update("a", change),
    "put": lambda db, to, change: to.put("a", change(to.get("a"))),
    "replace": lambda db, to, change: to.add_all([change(to.get("a"))], existing="replace"),
    "merge": lambda db, to, change: to.add_all([change(to.get("a"))], existing="merge"),
    "tx.get": lambda db, to, change: db.transaction(lambda tx: tx.put(to, "a", change(tx.get(to, "a")))),
    "tx.list": lambda db, to, change: db.transaction(lambda tx: tx.put(to, "a", change(tx.list(to)[0]))),
}
both_models = pytest.mark.parametrize("model", [Order, ValidatedOrder])


def pay(order: Any) -> Any:
    order.lines[0].n, order.paid = 2, 20
    return order


@both_models
@pytest.mark.parametrize("write", CHANGES)
def test_a_change_follows_the_rules(db: Any, plain: Any, model: type, write: str, caplog: Any) -> None:
    orders = db.collection(plain.name, model=model, **RULES)
    plain.put("a", OPEN)
    CHANGES[write](db, orders, pay)
    assert plain.get("a") == PAID
    CHANGES[write](db, orders, setting(card="5511"))
    assert plain.get("a") == {**PAID, "card": "5511"} and not caplog.messages


@both_models
def test_new_documents_follow_the_rules(db: Any, plain: Any, model: type, caplog: Any) -> None:
    orders = db.collection(plain.name, model=model, **RULES)
    new = setting(id=None, card="4111")(pay(orders.put("a", {**OPEN, "lines": [{"n": 2}], "paid": 20})))
    new.status = "open"
    orders.add(new)
    orders.put("b", new)
    orders.add_all([new], existing="merge")
    db.transaction(lambda tx: (tx.add(orders, new), tx.put(orders, "c", new, if_missing=True)))
    assert [{**each, "id": "a"} for each in plain.list()] == [PAID] * 6 and not caplog.messages


def test_asyncio(cluster: Any, plain: Any) -> None:
    async def main() -> None:
        async with AsyncCoracle(cluster.leader.url) as db:
            orders = db.collection(plain.name, model=Order, **RULES)
            await orders.update("a", pay)
            await orders.put("b", pay(await orders.get("b")))
            async with db.transaction() as tx:
                tx.put(orders, "c", pay(await tx.get(orders, "c")))

    plain.add_all({**OPEN, "id": id} for id in "abc")
    asyncio.run(main())
    assert list(plain.list()) == [{**PAID, "id": id} for id in "abc"]


@both_models
@pytest.mark.parametrize("write", CHANGES)
def test_without_rules_a_changed_field_is_refused(db, of, plain, model, write):
    stored = plain.put("a", {**OPEN, "card": ""})
    with pytest.raises(ValueError, match=r'derived=\["status"\].*masked=\["status"\]'):
        CHANGES[write](db, of(model), setting(paid=10))
    assert plain.get("a") == stored

    # A write that leaves the value alone needs no rule. The others give each field, so they may mean the new value.
    stored = plain.put("a", {**OPEN, "note": "stays"})
    if write == "update":
        CHANGES[write](db, of(model), setting(paid=5))
        stored["paid"] = 5
    else:
        with pytest.raises(ValueError, match=r'derived=\["card"\].*masked=\["card"\]'):
            CHANGES[write](db, of(model), setting(paid=5))
    assert plain.get("a") == stored


def test_another_spelling_gets_no_warning(of: Any, plain: Any, caplog: Any) -> None:
    class Dated(ValidatedLine):
        at: datetime

    plain.put("a", {"n": "1", "amount": 10.0, "at": "2026-01-01T12:00:00+01:00"})
    of(Dated).update("a", lambda same: same)
    assert not caplog.messages


@both_models
@pytest.mark.parametrize("call", PATCHES)
def test_a_patch_follows_the_rules(db, of, plain, model, call):
    stored, changes = plain.put("a", {**OPEN, "note": "stays"}), {"paid": increment(20), "lines": {"0": {"n": 2}}}
    with pytest.raises(ValueError, match="nothing was written"):
        PATCHES[call](db, of(model), changes)
    assert plain.get("a") == stored
    PATCHES[call](db, of(model, **RULES), {**changes, "card": "11"})
    assert plain.get("a") == {**PAID, "note": "stays"}


@pytest.mark.parametrize("write", ["update", "put"])
@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ALTERATIONS)
def test_a_mask_comes_and_goes(db: Any, plain: Any, kind: str, library: str, write: str, caplog: Any) -> None:
    value, alter = ALTERATIONS[kind]
    model = altering(library, alter)
    models = db.collection(plain.name, model=model, masked="value", derived="total")
    plain.put("a", {"value": value, "private": False, "n": 1, "total": 10})
    for change in (setting(private=True), setting(n=2), setting(private=False)):
        CHANGES[write](db, models, change)
    assert plain.get("a") == {"id": "a", "value": value, "private": False, "n": 2, "total": 20} and not caplog.messages


@pytest.mark.parametrize("masked", ["contacts.*.phone", "contacts"])
@pytest.mark.parametrize("write, change, phones", [
    ("update", lambda old: [setting(phone="4")(old[0]), old[1], setting(name="Cy")(old[2])], "4 2 3"),
    ("update", lambda old: [old[0], old[2], old[1]], None),
    ("update", lambda old: [setting(name="Cy")(old[2]), setting(phone="4")(old[0])], None),
    ("update", lambda old: [replace(old[0], name="Cy"), *old[1:]], None),
    ("put", lambda old: [*old[1:], setting(phone="4")(Contact("Cy", ""))], None),
    ("put", lambda old: [setting(phone="4")(old[0]), *old[1:]], "4 2 3"),
    ("put", lambda old: [setting(name="Cy")(old[0]), *old[1:]], None),
    ("put", lambda old: old[:2], None),
])
def test_an_element_keeps_its_value_or_the_write_fails(
    db: Any, plain: Any, masked: str, write: str, change: Callable[[Any], Any], phones: Optional[str], caplog: Any
) -> None:
    teams = db.collection(plain.name, model=Team, masked=[masked])
    plain.put("a", {"contacts": CONTACTS})
    try:
        CHANGES[write](db, teams, lambda team: Team(change(team.contacts)))
    except ValueError as error:
        assert phones is None and '"contacts.*.phone" with its mask' in str(error)
    else:
        assert phones
    assert [each["phone"] for each in plain.get("a")["contacts"]] == (phones or "1 2 3").split()
    assert not caplog.messages


def wallets(db: Any, plain: Any, library: str, alter: Callable[[Any], Any]) -> Any:
    model: Any = altering(library, alter)
    hints = {"id": str, "main": Optional[model], "spare": list[model]}
    if library == "dataclass":
        wallet = make_dataclass("Wallet", hints.items())
    else:
        wallet = create_model("Wallet", **{name: (hint, ...) for name, hint in hints.items()})
    return db.collection(plain.name, model=wallet, masked=["main.value", "spare.*.value"])


def card(value: object, n: int = 1) -> dict[str, Any]:
    return {"value": value, "private": True, "n": n, "total": n * 10}


def moving(move: Callable[[Any, Any], dict[str, Any]]) -> Callable[[Any], Any]:
    return lambda wallet: setting(**move(wallet.main, wallet.spare))(wallet)


MOVES = {
    "to_field": lambda main, spare: {"main": spare[0], "spare": []},
    "to_array": lambda main, spare: {"main": None, "spare": [*spare, main]},
    "swap": lambda main, spare: {"main": spare[0], "spare": [main]},
    "share": lambda main, spare: {"main": spare[0], "spare": spare * 2},
    "copy": lambda main, spare: {"main": main, "spare": [*spare, copy.copy(main)]},
}
both_libraries = pytest.mark.parametrize("library", ["dataclass", "pydantic"])


@both_libraries
@pytest.mark.parametrize("write", CHANGES)
def test_a_moved_object_is_refused(db: Any, plain: Any, library: str, write: str) -> None:
    models = wallets(db, plain, library, lambda number: "xx" + number[-2:])
    old = {"main": card("1111"), "spare": [card("2222")]}
    for name, move in MOVES.items():
        plain.put("a", old)
        with pytest.raises(ValueError, match="with its mask.* without its model"):
            CHANGES[write](db, models, moving(move))
        assert plain.get("a") == {"id": "a", **old}, name

        plain.update("a", lambda stored: move(stored["main"], stored["spare"]))
        assert plain.get("a") == {"id": "a", **move(**old)}, name


@pytest.mark.parametrize("write", ["update", "put"])
@pytest.mark.parametrize("kind", ALTERATIONS)
def test_no_kind_of_mask_is_copied(db: Any, plain: Any, kind: str, write: str) -> None:
    value, alter = ALTERATIONS[kind]
    plain.put("a", {"main": card(value), "spare": []})
    models = wallets(db, plain, "dataclass", alter)
    with pytest.raises(ValueError, match="with its mask"):
        CHANGES[write](db, models, moving(MOVES["copy"]))
    assert plain.get("a") == {"id": "a", "main": card(value), "spare": []}


@both_libraries
@pytest.mark.parametrize("move, n", [("to_field", 1), ("to_field", 2), ("to_array", 1), ("swap", 2), ("share", 2)])
def test_equal_masks_do_not_move(db: Any, plain: Any, library: str, move: str, n: int) -> None:
    models = wallets(db, plain, library, lambda _: "hidden")
    old = {"main": card("1111"), "spare": [card("2222", n)]}
    plain.put("a", old)
    for write in CHANGES:
        with pytest.raises(ValueError, match="with its mask"):
            CHANGES[write](db, models, moving(MOVES[move]))
    assert plain.get("a") == {"id": "a", **old}


@pytest.mark.parametrize("kind", ["constant", "cleared", "hash", "cap", "shortened"])
def test_a_new_object_does_not_get_the_value_of_another(db: Any, plain: Any, kind: str) -> None:
    value, alter = ALTERATIONS[kind]
    old = plain.put("a", {"main": card(value), "spare": []})
    change = moving(lambda main, _: {"main": None, "spare": [replace(main, n=2)]})
    with pytest.raises(ValueError, match="with its mask"):
        wallets(db, plain, "dataclass", alter).update("a", change)
    assert plain.get("a") == old


@pytest.mark.parametrize("write", ["update", "put"])
def test_a_text_does_not_move_without_an_object(db: Any, plain: Any, write: str) -> None:
    @dataclass
    class Numbers:
        main: str
        spare: list[str]

        def __post_init__(self) -> None:
            self.main, self.spare = self.main[-2:], [each[-2:] for each in self.spare]

    plain.put("a", {"main": "1111", "spare": ["2222"]})
    with pytest.raises(ValueError, match="with its mask"):
        CHANGES[write](db, db.collection(plain.name, model=Numbers, masked=["main", "spare"]), moving(MOVES["swap"]))
    assert plain.get("a") == {"id": "a", "main": "1111", "spare": ["2222"]}


def test_an_element_of_a_sorted_array_cannot_be_followed(db: Any, plain: Any) -> None:
    @dataclass
    class Sorted:
        main: Optional[Contact]
        spare: list[Contact]

        def __post_init__(self) -> None:
            self.spare.sort(key=lambda contact: contact.name)

    old = plain.put("a", {"main": None, "spare": CONTACTS[:2]})
    models = db.collection(plain.name, model=Sorted, masked=["main.phone", "spare.*.phone"])
    models.update("a", lambda same: same)
    with pytest.raises(ValueError, match="with its mask"):
        models.update("a", moving(MOVES["to_field"]))
    assert plain.get("a") == old


def test_hidden_elements_are_not_dropped(db: Any, plain: Any) -> None:
    models = db.collection(plain.name, model=altering("dataclass", lambda numbers: numbers[:1]), masked=["value"])
    plain.put("a", {"value": [1, 2], "private": True, "n": 1, "total": 10})
    with pytest.raises(ValueError, match="with its mask"):
        models.update("a", setting(value=[1, 3]))


def test_a_transaction_reads_what_it_keeps(db: Any, plain: Any) -> None:
    orders = db.collection(plain.name, model=Order, **RULES)
    order = orders.put("a", OPEN)
    db.transaction(lambda tx: tx.put(orders, "a", pay(order)))
    assert plain.get("a") == PAID


@pytest.mark.parametrize("path", ["by_shop.*.net_amount", "byShop.*.netAmount", "/byShop/*/netAmount", "byShop"])
@pytest.mark.parametrize("write", ["update", "put", "tx.get"])
def test_aliases(db: Any, plain: Any, path: str, write: str, caplog: Any) -> None:
    class Sale(BaseModel):
        n: int
        net_amount: int = Field(alias="netAmount")
        multiply = derives("net_amount", lambda sale: sale["n"] * 10)

    class Day(BaseModel):
        by_shop: dict[str, Sale] = Field(alias="byShop")

    plain.put("a", {"byShop": {"x": {"n": 1, "netAmount": 10}}})
    days = db.collection(plain.name, model=Day, derived=[path])
    CHANGES[write](db, days, lambda day: setting(n=2)(day.by_shop["x"]) and day)
    assert plain.get("a")["byShop"] == {"x": {"n": 2, "netAmount": 20}} and not caplog.messages


def test_a_sorted_array_and_a_field_without_an_argument(db: Any, plain: Any) -> None:
    @dataclass
    class Sorted:
        lines: list[Line]
        count: int = field(init=False)

        def __post_init__(self) -> None:
            self.lines, self.count = sorted(self.lines, key=lambda line: line.n), len(self.lines)

    plain.put("a", Sorted([]))
    change = setting(lines=[Line(2), Line(1)])
    with pytest.raises(ValueError, match="Name the whole array"):
        db.collection(plain.name, model=Sorted, derived=["lines.*.amount"]).update("a", change)
    db.collection(plain.name, model=Sorted, derived=["lines", "count"]).update("a", change)
    assert plain.get("a") == {"id": "a", "lines": [vars(Line(1)), vars(Line(2))], "count": 2}


@both_models
@pytest.mark.parametrize("options, message", [
    ({"derived": ["staus"]}, 'Did you mean "status"'),
    ({"masked": ["lines.*.price"]}, "Its fields are n, amount"),
    ({"derived": ["lines.amount"]}, "Write * for its elements"),
    ({"derived": ["lines.0.amount"]}, "Write * for its elements"),
    ({"masked": ["card.number"]}, "End the path there"),
    ({"masked": [""]}, 'no field ""'),
    ({"derived": ["id"]}, "never changes"),
    ({"derived": ["card"], "masked": ["card"]}, "only one option"),
    ({"derived": ["lines.*.amount"], "masked": ["lines"]}, "only one option"),
    ({"derived": True}, "a list of fields"),
    ({"derived": ["status"], "model": None}, "needs the option model"),
])
def test_a_wrong_rule_is_refused(db: Any, model: type, options: dict[str, Any], message: str) -> None:
    with pytest.raises((TypeError, ValueError)) as raised:
        db.collection("orders", **{"model": model, **options})
    assert message in str(raised.value)


@needs_exclude
def test_an_excluded_field_is_refused(db: Any) -> None:
    class User(BaseModel):
        password: str = Field("", exclude=True)

    with pytest.raises(ValueError, match="not stored"):
        db.collection("users", model=User, derived=["password"])


def test_a_join_does_not_reveal_a_masked_field(db: Any, name: str) -> None:
    @dataclass
    class Parcel:
        order: Order

    orders, parcels = db.collection(name, model=Order, **RULES), db[f"{name}-parcels"]
    orders.add(OPEN)
    parcels.put("a", {})
    join = {"order": {"one": orders, "by": "id"}}
    for read in (
        lambda: orders.get("a", join={"parcels": {"count": parcels, "by": "id"}}),
        lambda: list(parcels.list(join=join)),
        lambda: parcels.first({}, join={"same": {"many": parcels, "by": "id", "join": join}}),
        lambda: db.transaction(lambda tx: tx.get(parcels, "a", join=join)),
        lambda: db.read(lambda view: [view.page(parcels, {}, join=join)]),
    ):
        with pytest.raises(TypeError, match="would show the masked fields"):
            read()
    assert parcels.get("a", join=join, into=Parcel).order.card == "11"
    assert parcels.get("a", join={"order": {"one": db[name], "by": "id"}})["order"] == OPEN
    assert parcels.get("a", join={"orders": {"count": orders, "by": "id"}})["orders"] == 1


def test_a_model_without_the_mask_does_not_reveal_it(db: Any, name: str) -> None:
    def holder(**hints: Any) -> Any:
        return make_dataclass("Holder", hints.items())

    orders, parcels = db.collection(name, model=Order, **RULES), db[f"{name}-parcels"]
    orders.add(OPEN)
    parcels.put("a", {})
    one, many = {"one": orders, "by": "id"}, {"many": orders, "by": "id"}
    for read in (
        lambda: orders.first({}, fields="card", into=holder(card=str)),
        lambda: parcels.get("a", join={"order": one}, into=holder(order=dict)),
        lambda: parcels.get("a", join={"order": one}, into=holder(order=Optional[holder(card=str)])),
        lambda: parcels.get("a", join={"orders": many}, into=holder(orders=list[holder(card=str)])),
    ):
        with pytest.raises(TypeError, match="would show the masked fields"):
            read()
    assert orders.first({}, fields="paid", into=holder(paid=int)).paid == 0
    assert parcels.get("a", join={"orders": many}, into=holder(orders=list[Order])).orders[0].card == "11"
    assert parcels.get("a", join={"order": {**one, "fields": "paid"}}, into=holder(order=dict)).order == {"paid": 0}
