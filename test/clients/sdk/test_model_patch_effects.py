"""Goal: a patch changes the document as its model shows it, and stores values that filters find."""

from dataclasses import dataclass, field
from typing import Literal, Optional

import pydantic
import pytest
from pydantic import BaseModel, Field
from test_model_faults import db, needs_pydantic_2, of, plain  # noqa: F401
from test_model_validators import WRITES
from test_random_model_writes import PATCHES

from coracle import Coracle, exclude, include, increment, json_patch

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


class Limits(BaseModel):
    days: int = 1
    seats: int = 2
    roles: list[str] = ["guest"]


class Account(BaseModel):
    id: Optional[str] = None
    active: bool = True
    credits: int = 10
    sizes: list[int] = []
    tags: list[str] = ["user", "new"]
    limits: Limits = Limits(days=5)
    spare: Optional[Limits] = None
    teams: list[Limits] = []


class CheckedAccount(Account):
    left: int = Field(0, ge=0)


@dataclass
class Member:
    id: str
    credits: int = 10
    tags: list[str] = field(default_factory=lambda: ["user"])


@pytest.mark.parametrize("write", PATCHES)
@pytest.mark.parametrize("model", [Account, CheckedAccount])
@pytest.mark.parametrize("changes, name, right", [
    ({"credits": "5"}, "credits", 5),
    ({"active": "false"}, "active", False),
    ({"active": 0}, "active", False),
    ({"sizes": ["5"]}, "sizes", [5]),
    ({"sizes": include("5")}, "sizes", [5]),
    ({"credits": increment(-1)}, "credits", 9),
    ({"tags": include("x")}, "tags", ["user", "new", "x"]),
    ({"tags": exclude("new")}, "tags", ["user"]),
    ({"limits": {"seats": increment()}}, "limits", {"days": 5, "seats": 3, "roles": ["guest"]}),
    ({"spare": {"roles": include("x")}}, "spare", {"days": 1, "seats": 2, "roles": ["guest", "x"]}),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_patch_starts_at_defaults_and_stores_declared_types(db, of, plain, write, model, changes, name, right):
    plain.put("a", {})
    PATCHES[write](db, of(model), changes)
    stored = plain.get("a")[name]
    assert stored == right and type(stored) is type(right)


def test_a_new_document_starts_at_the_defaults_too(of, plain):
    changes = {"credits": increment(-1), "tags": include("x")}
    assert of(Member).patch("a", changes, create=True) == Member("a", 9, ["user", "x"])
    of(Account).add({"id": "b", "credits": "5"})
    assert plain.get("b")["credits"] == 5


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.parametrize("write", WRITES)
def test_an_assigned_value_is_stored_with_its_declared_type(db, of, plain, write):
    account = of(Account).add(Account(id="a"))
    account.credits = "5"
    WRITES[write](db, of(Account), account)
    assert plain.get(account.id)["credits"] == 5


def test_an_increment_from_a_default_is_one_request(proxy, plain):
    plain.put("a", {})
    with Coracle(proxy.url) as other:
        changes = {"credits": increment(-1), "sizes": include(1), "tags": ["a"], "teams": include(Limits())}
        assert other.collection(plain.name, model=Account).patch("a", changes).credits == 9
    assert [seen.split()[0] for seen in proxy.seen] == ["PATCH"]


def test_exclude_does_not_miss_an_element_in_silence(of, plain):
    accounts, stored = of(Account), plain.put("a", {"teams": [{"days": 3}, Limits()]})
    with pytest.raises(ValueError, match='names an element of "teams"'):
        accounts.patch("a", {"teams": exclude(accounts.get("a").teams[0])})
    assert plain.get("a") == stored
    assert accounts.patch("a", {"teams": exclude(Limits())}).teams == [Limits(days=3)]


@needs_pydantic_2
@pytest.mark.parametrize("write", PATCHES)
@pytest.mark.parametrize("names", [("old", "n"), ("n", "old"), ("old",)])
@pytest.mark.parametrize("change, right", [(7, 7), (increment(), 6), ("remove", 0)])
def test_a_patch_changes_the_name_that_the_model_reads(db, of, plain, write, names, change, right):
    class Counter(BaseModel):
        id: Optional[str] = None
        n: int = Field(0, validation_alias=pydantic.AliasChoices(*names))

    plain.put("a", {"old": 5})
    changes = json_patch([{"op": "remove", "path": "/n"}]) if change == "remove" else {"n": change}
    PATCHES[write](db, of(Counter), changes)
    assert of(Counter).get("a").n == plain.get("a")["n"] == right


NONE_WRITES = {
    **PATCHES, "merge": lambda db, to, changes: to.add_all([{"id": "a", **changes}], existing="merge"),
    "upsert_all": lambda db, to, changes: to.upsert_all([{"id": "a"}], by="id", update=changes),
}


@pytest.mark.parametrize("write", NONE_WRITES)
@pytest.mark.parametrize("is_table", [False, True])
@pytest.mark.parametrize("model, changes, name", [
    (Account, {"active": None}, "active"), (CheckedAccount, {"credits": 1, "active": None}, "active"),
    (Account, {"limits": {"seats": None}}, "limits.seats"), (Member, {"tags": None}, "tags"),
])
def test_none_does_not_bring_a_default_back(db, of, plain, write, is_table, model, changes, name):
    if is_table:
        plain.schema(CheckedAccount, table=True, existing="fill")
    stored = plain.put("a", {"active": False, "tags": [], "limits": {"seats": 9}})
    with pytest.raises(ValueError, match=f'None for "{name}", which {model.__name__} does not allow'):
        NONE_WRITES[write](db, of(model), changes)
    assert plain.get("a") == stored


@needs_pydantic_2
def test_none_is_stored_in_a_literal_that_has_it(of, plain):
    class Lamp(BaseModel):
        colour: Literal["red", None] = "red"

    assert of(Lamp).patch("a", {"colour": None}, create=True).colour is None and plain.get("a")["colour"] is None


@needs_pydantic_2
@pytest.mark.parametrize("write", PATCHES)
def test_extra_fields_have_their_type(db, of, plain, write):
    class Scores(BaseModel, extra="allow"):
        __pydantic_extra__: dict[str, int]
        id: str

    stored = plain.put("a", {"ada": 1})
    for wrong in ("many", increment(0.5), [1]):
        with pytest.raises(pydantic.ValidationError):
            PATCHES[write](db, of(Scores), {"ada": wrong})
        assert plain.get("a") == stored
    PATCHES[write](db, of(Scores), {"bo": "5", "ada": None})
    assert plain.get("a") == {"id": "a", "bo": 5}


def test_the_error_after_a_stored_patch_says_so(of, plain):
    plain.put("a", {"active": "perhaps"})
    for write in ("patch", "claim"):
        with pytest.raises(ValueError, match="The patch was stored"):
            PATCHES[write](None, of(Account), {"credits": increment()})
    assert plain.get("a")["credits"] == 12


def test_a_star_import_has_all_kinds_of_changes():
    names = {}
    exec("from coracle import *", names)
    assert {"increment", "include", "exclude", "set_to", "json_patch", "Serial"} <= names.keys()


def test_a_star_import_has_the_periods_of_buckets():
    names = {}
    exec("from coracle import *", names)
    assert "Periods" in names
