"""Goal: a write keeps a stored value that a validator masks, caps or rounds, and renews one that it derives. Without the
options `masked` and `derived`, it is refused. Each test changes one thing, and looks at the stored document."""

import re
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field, make_dataclass, replace
from typing import Any

import pydantic
import pytest
from test_model_faults import db, of, plain  # noqa: F401
from test_model_validators import derives

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

PHONE = "+44 20 7946 0123"
ALTERATIONS = {
    "mask": (PHONE, lambda phone: "****" + phone[-4:]),
    "constant": (PHONE, lambda _: "hidden"),
    "cleared": (PHONE, lambda _: None),
    "hash": (PHONE, "hash({})".format),
    "cap": (100, lambda number: min(number, 50)),
    "rounding": (19.99, round),
    "forced": (False, lambda _: True),
    "shortened": ([1, 2, 3], lambda numbers: numbers[:1]),
    "capped_elements": ([1, 2, 3], lambda numbers: [min(each, 2) for each in numbers]),
    "fewer_keys": ({"a": 1, "b": 2}, lambda names: {"a": names["a"]}),
}


def setting(**values: object) -> Callable[[Any], Any]:
    def change(instance: Any) -> Any:
        for name, value in values.items():
            setattr(instance, name, value)
        return instance

    return change


def altering(library: str, alter: Callable[[Any], Any]) -> type:
    """Returns a model that alters its value while it is private, and derives a total."""
    @dataclass
    class Plain:
        value: Any
        private: bool
        n: int
        total: int

        def __post_init__(self) -> None:
            self.value, self.total = alter(self.value) if self.private else self.value, self.n * 10

    class Validated(pydantic.BaseModel):
        value: Any
        private: bool
        n: int
        total: int
        hide = derives("value", lambda own: alter(own["value"]) if own["private"] else own["value"])
        multiply = derives("total", lambda own: own["n"] * 10)

    return Plain if library == "dataclass" else Validated


@pytest.mark.parametrize("place", ["document", "object", "array", "dict"])
@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ALTERATIONS)
def test_an_altered_value_stays_and_a_total_is_renewed(of: Any, plain: Any, kind: str, library: str, place: str):
    value, alter = ALTERATIONS[kind]
    model = altering(library, alter)
    hint, wrap, find = {
        "document": (None, lambda inner: inner, lambda outer: outer),
        "object": (model, lambda inner: {"inner": inner}, lambda outer: outer.inner),
        "array": (list[model], lambda inner: {"inner": [inner]}, lambda outer: outer.inner[0]),
        "dict": (dict[str, model], lambda inner: {"inner": {"key": inner}}, lambda outer: outer.inner["key"]),
    }[place]
    if hint and library == "dataclass":
        model = make_dataclass("Outer", [("inner", hint)])
    elif hint:
        model = pydantic.create_model("Outer", inner=(hint, ...))
    plain.put("a", wrap({"value": value, "private": False, "n": 1, "total": 10}))
    at = {"document": "", "object": "inner."}.get(place, "inner.*.")
    with pytest.raises(ValueError, match=re.escape(f'masked=["{at}value"]')) as refusal:
        of(model).update("a", lambda outer: setting(private=True)(find(outer)) and outer)
    assert "7946" not in str(refusal.value)
    models = of(model, masked=f"{at}value", derived=f"{at}total")
    for n in (2, 3):  # The second function already gets the altered value.
        result = models.update("a", lambda outer: setting(private=True, n=n)(find(outer)) and outer)
        assert plain.get("a") == {"id": "a", **wrap({"value": value, "private": True, "n": n, "total": n * 10})}
        assert find(result).value == alter(value)


@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ["mask", "cap", "cleared", "hash"])
def test_a_value_is_no_longer_altered(of, plain, kind, library):
    value, alter = ALTERATIONS[kind]
    stored = plain.put("a", {"value": value, "private": True, "n": 1, "total": 10})
    with pytest.raises(ValueError, match='changes "value"'):
        of(altering(library, alter)).update("a", setting(private=False))
    assert plain.get("a") == stored
    result = of(altering(library, alter), masked="value").update("a", setting(private=False))
    assert result.value == plain.get("a")["value"] == value


@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ALTERATIONS)
def test_a_mask_that_the_program_has_made_is_no_assignment(of, plain, kind, library):
    value, alter = ALTERATIONS[kind]
    model, fields = altering(library, alter), {"value": value, "private": False, "n": 1, "total": 10}
    stored = plain.put("a", fields)
    with pytest.raises(ValueError, match='changes "value"'):
        of(model).put("a", model(**{**fields, "private": True}))
    assert plain.get("a") == stored
    # The model can compute the old total again, so a new one loses nothing.
    assert of(model).put("a", model(**{**fields, "n": 2})).total == plain.get("a")["total"] == 20


def test_a_highest_value_so_far_is_not_forgotten(of: Any) -> None:
    @dataclass
    class Player:
        score: int
        best: int

        def __post_init__(self) -> None:
            self.best = max(self.best, self.score)

    of(Player).put("a", Player(10, 10))
    players = of(Player, derived="best")
    assert [players.update("a", setting(score=score)).best for score in (20, 5, 30, 1)] == [20, 20, 30, 30]


@pytest.mark.parametrize("blank", [None, 0])
def test_a_blank_is_filled(of: Any, plain: Any, blank: object, caplog: Any) -> None:
    @dataclass
    class Book:
        ratings: list[int]
        average: Any = blank

        def __post_init__(self) -> None:
            if self.ratings:
                self.average = sum(self.ratings) / len(self.ratings)

    of(Book).put("a", Book([]))
    for ratings, average in (([4], 4), ([4, 2], 3)):
        of(Book, derived="average").update("a", setting(ratings=ratings))
        assert plain.get("a")["average"] == average and not caplog.messages


@dataclass
class Contact:
    name: str
    phone: str

    def __post_init__(self) -> None:
        self.phone = "hidden"


@dataclass
class Team:
    contacts: list[Contact] = field(default_factory=list)


CONTACTS = [{"name": "Bob", "phone": "1"}, {"name": "Ada", "phone": "2"}, {"name": "Ada", "phone": "3"}]


@pytest.mark.parametrize("change, phones", [
    pytest.param(lambda old: [old[0], setting(name="Cy")(old[1]), old[2]], "1 2 3", id="rename"),
    pytest.param(lambda old: [setting(phone="4")(old[0]), *old[1:]], "4 2 3", id="assign"),
    pytest.param(lambda old: [replace(each) for each in old], None, id="copies"),
    pytest.param(lambda old: [setting(phone="4")(Contact("Cy", ""))], "4", id="no_mask_stays"),
    pytest.param(lambda old: [*old, setting(phone="4")(Contact("Cy", ""))], None, id="append"),
    pytest.param(lambda old: [setting(phone="4")(Contact("Ada", "")), *old], None, id="insert"),
    pytest.param(lambda old: [old[0], old[2]], None, id="remove"),
    pytest.param(lambda old: old[::-1], None, id="reverse"),
    pytest.param(lambda old: [old[0], old[2], old[1]], None, id="no_visible_change"),
    pytest.param(lambda old: [replace(old[0]), replace(old[2])], None, id="ambiguous_copy"),
    pytest.param(lambda old: [Contact("Cy", ""), *old[1:]], None, id="replace"),
])
def test_elements_keep_their_own_values(of, plain, change, phones):
    plain.put("a", {"contacts": CONTACTS})
    with suppress(ValueError):
        of(Team).update("a", lambda team: Team(change(team.contacts)))
    assert plain.get("a")["contacts"] == CONTACTS
    with nullcontext() if phones else pytest.raises(ValueError, match="mask.* without its model"):
        of(Team, masked="contacts.*.phone").update("a", lambda team: Team(change(team.contacts)))
    assert [each["phone"] for each in plain.get("a")["contacts"]] == (phones or "1 2 3").split()


@pytest.mark.parametrize("kind", ["sorted", "filtered"])
def test_no_element_gets_the_value_of_another(of: Any, plain: Any, kind: str) -> None:
    @dataclass
    class Rearranged(Team):
        def __post_init__(self) -> None:
            shown = [each for each in self.contacts if kind == "sorted" or each.name != "Bob"]
            self.contacts = sorted(shown, key=lambda each: each.name)

    plain.put("a", {"contacts": CONTACTS})
    for rules in ({}, {"masked": "contacts.*.phone"}):
        with pytest.raises(ValueError, match="nothing was written"):
            of(Rearranged, **rules).update("a", lambda team: Rearranged(team.contacts[:1]))
    assert plain.get("a")["contacts"] == CONTACTS


def test_a_long_array_needs_no_more_reads(of: Any, plain: Any) -> None:
    sizes = []

    @dataclass
    class Counted(Team):
        def __post_init__(self) -> None:
            sizes.append(len(self.contacts))

    for copies in (1, 100):
        plain.put("a", {"contacts": CONTACTS * copies})
        teams = of(Counted, masked="contacts.*.phone")
        teams.update("a", lambda team: setting(name="Cy")(team.contacts[0]) and team)
        assert plain.get("a")["contacts"] == [{**CONTACTS[0], "name": "Cy"}, *(CONTACTS * copies)[1:]]
    assert sum(size > 3 for size in sizes) <= len(sizes) / 2


@pytest.mark.parametrize("write", ["put", "patch"])
def test_a_transaction_stores_no_new_mask(db: Any, of: Any, plain: Any, write: str) -> None:
    models = of(altering("pydantic", ALTERATIONS["mask"][1]), masked="value")
    plain.put("a", {"value": PHONE, "private": False, "n": 1, "total": 10})
    with db.transaction() as tx:
        hidden = setting(private=True)(tx.get(models, "a"))
        getattr(tx, write)(models, "a", hidden if write == "put" else {"private": True})
    assert plain.get("a")["value"] == PHONE and models.get("a").value == "****0123"


def test_a_merge_keeps_a_capped_value(of: Any, plain: Any) -> None:
    class Account(pydantic.BaseModel):
        id: str
        limit: int
        credit: int = 0
        if pydantic.VERSION >= "2":
            cap = pydantic.field_validator("credit")(lambda value, info: min(value, info.data["limit"]))
        else:
            cap = pydantic.validator("credit", allow_reuse=True)(lambda value, values: min(value, values["limit"]))

    plain.put("a", {"limit": 100, "credit": 100})
    with pytest.raises(ValueError, match='changes "credit"'):
        of(Account).add_all([Account(id="a", limit=50)], existing="merge")
    of(Account, masked="credit").add_all([Account(id="a", limit=50)], existing="merge")
    assert plain.get("a") == {"id": "a", "limit": 50, "credit": 100}


@dataclass
class Office:
    head: Contact
    deputy: Contact
    present: list[Contact]
    away: list[Contact]
    desks: dict[str, Contact]


@pytest.mark.parametrize("move", [
    pytest.param(lambda it: it.away.append(it.present.pop(0)), id="array"),
    pytest.param(lambda it: it.desks.update(door=it.desks.pop("window")), id="key"),
    pytest.param(lambda it: setting(deputy=it.head)(it), id="field"),
    pytest.param(lambda it: setting(head=it.deputy, deputy=it.head)(it), id="swap"),
    pytest.param(lambda it: setting(away=it.present, present=[])(it), id="whole"),
    pytest.param(lambda it: setting(head=it.present.pop())(it), id="promotion"),
])
@pytest.mark.parametrize("write, names", [("update", "ABCDE"), ("update", "AAAAA"), ("put", "ABCDE")])
def test_a_mask_does_not_move(of: Any, plain: Any, move: Any, write: str, names: str) -> None:
    def change(office: Office) -> Office:
        move(office)
        return office

    head, deputy, *present, seated = [{"name": name, "phone": str(i)} for i, name in enumerate(names, 1)]
    old = plain.put("a", {"head": head, "deputy": deputy, "present": present, "away": [], "desks": {"window": seated}})
    offices = of(Office, masked=[f"{place}.phone" for place in ["head", "deputy", "present.*", "away.*", "desks.*"]])
    with pytest.raises(ValueError, match="with its mask"):
        offices.update("a", change) if write == "update" else offices.put("a", change(offices.get("a")))
    assert plain.get("a") == old


def test_an_array_of_masks_is_not_stored(of: Any, plain: Any) -> None:
    plain.put("a", {"value": [PHONE], "private": True, "n": 1, "total": 10})
    model = altering("pydantic", lambda phones: ["***"] * len(phones))
    of(model, masked="value").update("a", setting(private=False))
    assert plain.get("a")["value"] == [PHONE]
