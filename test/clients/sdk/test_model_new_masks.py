"""Goal: a masked field gets the real value if the client has it. No write stores a mask in its place."""

from dataclasses import asdict, dataclass, field, make_dataclass
from typing import Optional

import pydantic
import pytest
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401
from test_model_hidden_values import ALTERATIONS, altering, setting
from test_model_rules import CHANGES
from test_model_validators import WRITES

from coracle import exclude, include

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

MASKS = {
    "stars": lambda text: "**" + text[-4:],
    "letters": lambda text: "xx" + text[-2:],
    "middle": lambda text: text[:2] + "-" * (len(text) - 4) + text[-2:],
    "end": lambda text: text[:4] + "...",
    "constant": lambda text: "hidden",
}
STORED = {"id": "a", "cards": [{"number": "41112222", "label": ""}]}


def wallets_with(of, mask):
    @dataclass
    class Card:
        number: str = ""
        label: str = ""

        def __post_init__(self):
            self.number = mask(self.number)

    @dataclass
    class Wallet:
        id: str
        cards: list[Card] = field(default_factory=list)

    return of(Wallet, masked="cards.*.number"), Card


@pytest.mark.parametrize("mask", MASKS)
def test_a_mask_is_not_stored_as_a_new_value(db, of, plain, mask):
    wallets, Card = wallets_with(of, MASKS[mask])
    wallets.add(STORED)
    moved = wallets.get("a")
    moved.id = "b"
    for write in (
        lambda: db.transaction(lambda tx: (tx.put(wallets, "b", moved), tx.delete(wallets, "a"))),
        lambda: wallets.add(moved),
        lambda: wallets.add_all([{"id": "b", "cards": [vars(moved.cards[0])]}]),
        lambda: wallets.update("a", lambda old: old.cards.append(Card("53334444", "new")) or old),
        lambda: wallets.patch("a", {"cards": include(Card("53334444", "new"))}),
        lambda: wallets.patch("a", {"cards": exclude(moved.cards[0])}),
    ):
        with pytest.raises(ValueError, match="mask"):
            write()
        assert list(plain.list()) == [STORED]

    wallets.patch("a", {"cards": include({"number": "53334444"})})
    wallets.patch("a", {"cards": exclude({"number": "41112222", "label": ""})})
    assert plain.get("a")["cards"] == [{"number": "53334444", "label": ""}]


@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind, new", [
    ("mask", "+1 555 0123"), ("constant", "new"), ("cleared", "new"), ("cap", 70), ("rounding", 20.01),
])
def test_a_new_value_with_the_old_mask_is_not_lost(db, of, plain, library, kind, new):
    old, alter = ALTERATIONS[kind]
    inner, fields = altering(library, alter), {"private": True, "n": 1, "total": 10}
    outer = make_dataclass("Outer", [("id", str), ("inner", inner)])
    models = of(outer, masked="inner.value")
    stored = plain.put("a", {"inner": {"value": old, **fields}})
    writes = [lambda: models.patch("a", {"inner": inner(value=new, **fields)})] if kind != "cleared" else []
    writes.append(lambda: models.put("a", {"inner": inner(value=new, **fields)}))
    for change in (lambda _: outer("a", inner(value=new, **fields)), setting(inner=inner(value=new, **fields))):
        writes += [lambda write=write, change=change: write(db, models, change) for write in CHANGES.values()]
    for write in writes:
        with pytest.raises(ValueError, match="is a mask"):
            write()
        assert plain.get("a") == stored

    # An object that was read keeps the stored value, also within a new one, and takes an assignment.
    models.put("a", outer("a", models.get("a").inner))
    assert plain.get("a") == stored
    models.put("a", outer("a", setting(value=new)(models.get("a").inner)))
    assert plain.get("a")["inner"]["value"] == new


@pytest.mark.parametrize("alter", [lambda n: min(n, 50), lambda n: round(n, -3), lambda n: n % 100])
def test_a_masked_number_is_not_stored(of, plain, alter):
    model, fields = altering("dataclass", alter), {"value": 1234, "private": True, "n": 1, "total": 10}
    models = of(model, masked="value")
    with pytest.raises(ValueError, match="is a mask"):
        models.put("a", model(**fields))
    stale = models.put("a", fields)
    assert plain.get("a")["value"] == 1234

    models.patch("a", {"value": 7})
    with pytest.raises(ValueError, match="is a mask"):
        models.put("a", stale)
    assert plain.get("a")["value"] == 7


def test_a_value_that_hides_nothing_is_stored(of, plain):
    wallets, Card = wallets_with(of, lambda text: text if text == "cash" else "**" + text[-4:])
    wallets.add({"id": "a", "cards": [Card("cash"), Card()]})
    assert [card["number"] for card in plain.get("a")["cards"]] == ["cash", "**"]


@needs_pydantic_2
@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("number", ["49998888", "49992222", "41112222"])
def test_a_serializer_does_not_mask_the_stored_value(db, of, plain, write, number):
    class Payer(pydantic.BaseModel):
        id: Optional[str] = None
        card: str
        hide = pydantic.field_serializer("card")(lambda self, text: MASKS["stars"](text))

    payers = of(Payer, masked="card")
    payer = payers.add(Payer(id="a", card="41112222"))
    payers.put("a", payer.model_dump())
    assert plain.get("a")["card"] == "41112222"

    payer.card = number
    WRITES[write](db, payers, payer)
    assert plain.get(payer.id)["card"] == number
    payers.update("a", lambda old: setattr(old, "card", "50001111") or old)
    assert plain.get("a")["card"] == "50001111"
    with pytest.raises(ValueError, match="is a mask"):
        payers.put("c", payer.model_dump(exclude={"id"}))


@needs_pydantic_2
def test_a_serializer_that_encrypts_keeps_its_result(of, plain):
    class Payer(pydantic.BaseModel):
        card: str
        encrypt = pydantic.field_serializer("card")(lambda self, text: "#" + text[::-1])
        decrypt = pydantic.field_validator("card")(lambda cls, text: text[:0:-1] if text[0] == "#" else text)

    assert of(Payer, masked="card").put("a", Payer(card="4123")).card == "4123"
    assert plain.get("a")["card"] == "#3214"


@pytest.mark.filterwarnings("ignore:.*validator")
def test_an_assignment_is_not_masked_in_silence(of, plain):
    class Payer(pydantic.BaseModel, validate_assignment=True):
        card: str
        id: Optional[str] = None
        hide = pydantic.validator("card", allow_reuse=True)(lambda cls, text: MASKS["stars"](text))

    payers, stored = of(Payer, masked="card"), plain.put("a", {"card": "41112222"})
    with pytest.raises(ValueError, match="validate_assignment.* Use patch"):
        payers.update("a", lambda old: setattr(old, "card", "55552222") or old)
    read = payers.get("a")
    read.card = "55552222"
    for write in (
        lambda: payers.put("a", read),
        lambda: payers.add_all([read], existing="replace"),
        lambda: payers.add_all([read], existing="merge"),
    ):
        with pytest.raises(ValueError, match="validate_assignment.* Use patch"):
            write()
    assert plain.get("a") == stored

    payers.patch("a", {"card": "55552222"})
    assert plain.get("a")["card"] == "55552222"
    payers.put("a", {"card": "66662222"})
    assert plain.get("a")["card"] == "66662222"


@dataclass
class User:
    name: str = ""
    pin: Optional[int] = None
    id: Optional[str] = None

    def __post_init__(self):
        self.pin = None


@dataclass
class Club:
    users: list[User]
    head: Optional[User] = None


def test_none_as_a_mask_loses_no_value(db, of, plain):
    users = of(User, masked="pin")
    user, stored = users.put("a", {"name": "Ada", "pin": 1234}), plain.get("a")
    for write in (
        lambda: users.patch("a", asdict(user)),
        lambda: db.transaction(lambda tx: tx.patch(users, "a", {"pin": None})),
        lambda: users.add_all([asdict(user)], existing="merge"),
        lambda: users.put("a", {"name": "Ada"}),
        lambda: users.add(User("Bob", 5678)),
        lambda: users.put("b", User("Bob", 5678)),
    ):
        with pytest.raises(ValueError, match="shows as None|is a mask"):
            write()
        assert list(plain.list()) == [stored]

    users.put("a", user)
    users.patch("a", {"name": "Eve"})
    assert plain.get("a") == {**stored, "name": "Eve"} and users.add({"name": "Bob", "pin": None})


def test_none_as_a_mask_within_an_object(of, plain):
    clubs = of(Club, masked=["users.*.pin", "head.pin"])
    stored = plain.put("a", {"users": [{"name": "Ada", "pin": 1}], "head": {"name": "Bob", "pin": 2}})
    for changes in ({"head": clubs.get("a").head}, {"users": [{"name": "Ada"}]}):
        with pytest.raises(ValueError, match="shows as None"):
            clubs.patch("a", changes)
    assert plain.get("a") == stored
    clubs.patch("a", {"users": [], "head": None})
    assert plain.get("a") == {"id": "a", "users": []}


def test_no_report_shows_a_masked_value(db, of, plain):
    users, clubs = of(User, masked="pin"), of(Club, masked="users.*.pin")
    plain.put("a", {"name": "Ada", "pin": 1234})
    total = {"n": {"sum": users, "by": "id", "of": "pin"}}
    for read in (
        lambda: users.get("a", compute={"n": {"plus": ["pin", 0]}}, into=User),
        lambda: plain.get("a", join=total, into=User),
        lambda: plain.groups(by="n", join=total),
        lambda: plain.groups(max="user.pin", join={"user": {"one": users, "by": "id"}}),
        lambda: users.groups(sum="n", compute={"n": {"plus": ["pin", 0]}}),
        lambda: users.groups(by="pin"),
        lambda: db.transaction(lambda tx: tx.groups(users, max="pin")),
        lambda: clubs.groups(by="users"),
        lambda: clubs.groups(by="users.pin"),
        lambda: next(users.changes(since=0)),
    ):
        with pytest.raises(TypeError, match="would show the masked fields"):
            read()
    assert users.groups(by="name")[0]["count"] == users.count({"pin": 1234}) == 1
    assert next(users.changes(since=0, fields="name"))
