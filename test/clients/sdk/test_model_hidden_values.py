"""Goal: update() keeps a stored value that a validator masks, caps or rounds, or else warns. It still renews the values
that a validator derives. Each test changes one thing through a model, and looks at the stored document."""

from collections.abc import Callable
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
def test_an_altered_value_stays_and_a_total_is_renewed(
    of: Any, plain: Any, kind: str, library: str, place: str, caplog: Any
) -> None:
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
    for n in (2, 3):  # The second function already gets the altered value.
        result = of(model).update("a", lambda outer: setting(private=True, n=n)(find(outer)) and outer)
        assert plain.get("a") == {"id": "a", **wrap({"value": value, "private": True, "n": n, "total": n * 10})}
        assert find(result).value == alter(value)
    assert len(caplog.messages) == 1 and "reads another" in caplog.text and "7946" not in caplog.text


@pytest.mark.parametrize("library", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ["mask", "cap", "cleared", "hash"])
def test_a_value_is_no_longer_altered(of: Any, plain: Any, kind: str, library: str, caplog: Any) -> None:
    value, alter = ALTERATIONS[kind]
    plain.put("a", {"value": value, "private": True, "n": 1, "total": 10})
    result = of(altering(library, alter)).update("a", setting(private=False))
    assert result.value == plain.get("a")["value"] == (value if kind == "mask" else alter(value))
    assert ('replaces the stored "value"' in caplog.text) == (kind != "mask")


def test_a_highest_value_so_far_is_not_forgotten(of: Any) -> None:
    @dataclass
    class Player:
        score: int
        best: int

        def __post_init__(self) -> None:
            self.best = max(self.best, self.score)

    of(Player).put("a", Player(10, 10))
    assert [of(Player).update("a", setting(score=score)).best for score in (20, 5, 30, 1)] == [20, 20, 30, 30]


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
        of(Book).update("a", setting(ratings=ratings))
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


@pytest.mark.parametrize("change, phones, warns", [
    pytest.param(lambda old: [*old, Contact("Cy", "")], "1 2 3 hidden", False, id="append"),
    pytest.param(lambda old: [Contact("Ada", ""), *old], "hidden 1 2 3", False, id="insert"),
    pytest.param(lambda old: [old[0], old[2]], "1 3", False, id="remove"),
    pytest.param(lambda old: old[::-1], "3 2 1", False, id="reverse"),
    pytest.param(lambda old: [old[0], old[2], old[1]], "1 3 2", False, id="no_visible_change"),
    pytest.param(lambda old: [setting(name="Cy")(old[1])], "2", False, id="rename"),
    pytest.param(lambda old: [setting(phone="4")(old[0]), old[1]], "4 2", False, id="assign"),
    pytest.param(lambda old: [replace(each) for each in old[1:]], "2 3", False, id="copies"),
    pytest.param(lambda old: [replace(old[0]), replace(old[2])], "1 hidden", True, id="ambiguous_copy"),
    pytest.param(lambda old: [Contact("Cy", ""), *old[1:]], "hidden 2 3", True, id="replace"),
])
def test_elements_keep_their_own_values(
    of: Any, plain: Any, change: Callable[[Any], Any], phones: str, warns: bool, caplog: Any
) -> None:
    plain.put("a", {"contacts": CONTACTS})
    of(Team).update("a", lambda team: Team(change(team.contacts)))
    assert [each["phone"] for each in plain.get("a")["contacts"]] == phones.split()
    assert ('replaces the stored "contacts"' in caplog.text) == warns


@pytest.mark.parametrize("kind", ["sorted", "filtered"])
def test_no_element_gets_the_value_of_another(of: Any, plain: Any, kind: str, caplog: Any) -> None:
    @dataclass
    class Rearranged(Team):
        def __post_init__(self) -> None:
            shown = [each for each in self.contacts if kind == "sorted" or each.name != "Bob"]
            self.contacts = sorted(shown, key=lambda each: each.name)

    plain.put("a", {"contacts": CONTACTS})
    of(Rearranged).update("a", lambda team: Rearranged(team.contacts[:1]))
    assert plain.get("a")["contacts"] == [{"name": "Ada", "phone": "hidden"}]
    assert 'replaces the stored "contacts"' in caplog.text


def test_a_long_array_needs_no_more_reads(of: Any, plain: Any) -> None:
    sizes = []

    @dataclass
    class Counted(Team):
        def __post_init__(self) -> None:
            sizes.append(len(self.contacts))

    for copies in (1, 100):
        plain.put("a", {"contacts": CONTACTS * copies})
        of(Counted).update("a", lambda team: Counted(team.contacts[1:]))
        assert plain.get("a")["contacts"] == (CONTACTS * copies)[1:]
    assert sum(size > 3 for size in sizes) == len(sizes) / 2


@pytest.mark.parametrize("write", ["put", "patch"])
def test_a_transaction_stores_no_new_mask(db: Any, of: Any, plain: Any, write: str) -> None:
    models = of(altering("pydantic", ALTERATIONS["mask"][1]))
    plain.put("a", {"value": PHONE, "private": False, "n": 1, "total": 10})
    with db.transaction() as tx:
        hidden = setting(private=True)(tx.get(models, "a"))
        getattr(tx, write)(models, "a", hidden if write == "put" else {"private": True})
    assert plain.get("a")["value"] == PHONE and models.get("a").value == "****0123"


def test_a_merge_warns_if_it_resets_a_capped_value(of: Any, plain: Any, caplog: Any) -> None:
    class Account(pydantic.BaseModel):
        id: str
        limit: int
        credit: int = 0
        if pydantic.VERSION >= "2":
            cap = pydantic.field_validator("credit")(lambda value, info: min(value, info.data["limit"]))
        else:
            cap = pydantic.validator("credit", allow_reuse=True)(lambda value, values: min(value, values["limit"]))

    plain.put("a", {"limit": 100, "credit": 100})
    of(Account).add_all([Account(id="a", limit=50)], existing="merge")
    assert plain.get("a")["credit"] == 0 and 'resets the stored "credit"' in caplog.text


@dataclass
class Office:
    head: Contact
    deputy: Contact
    present: list[Contact]
    away: list[Contact]
    desks: dict[str, Contact]


@pytest.mark.parametrize("move, phones", [
    pytest.param(lambda it: it.away.append(it.present.pop(0)), "1 2 4 3 5", id="array"),
    pytest.param(lambda it: it.desks.update(door=it.desks.pop("window")), "1 2 3 4 5", id="key"),
    pytest.param(lambda it: setting(deputy=it.head)(it), "1 1 3 4 5", id="field"),
    pytest.param(lambda it: setting(head=it.deputy, deputy=it.head)(it), "2 1 3 4 5", id="swap"),
    pytest.param(lambda it: setting(away=it.present, present=[])(it), "1 2 3 4 5", id="whole"),
    pytest.param(lambda it: setting(head=it.present.pop())(it), "4 2 3 5", id="promotion"),
])
@pytest.mark.parametrize("names", ["ABCDE", "AAAAA"])
def test_a_hidden_value_moves_with_its_object(of: Any, plain: Any, move: Any, phones: str, names: str) -> None:
    def change(office: Office) -> Office:
        move(office)
        return office

    head, deputy, *present, seated = [{"name": name, "phone": str(i)} for i, name in enumerate(names, 1)]
    plain.put("a", {"head": head, "deputy": deputy, "present": present, "away": [], "desks": {"window": seated}})
    of(Office).update("a", change)
    stored = plain.get("a")
    contacts = [stored["head"], stored["deputy"], *stored["present"], *stored["away"], *stored["desks"].values()]
    assert [each["phone"] for each in contacts] == phones.split()


def test_an_array_of_masks_is_not_stored(of: Any, plain: Any) -> None:
    plain.put("a", {"value": [PHONE], "private": True, "n": 1, "total": 10})
    of(altering("pydantic", lambda phones: ["***"] * len(phones))).update("a", setting(private=False))
    assert plain.get("a")["value"] == [PHONE]
