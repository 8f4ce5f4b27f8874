"""Goal: a read with `fields` works out once what its rows lack, and still treats each row by its own values. The tests
count the calls of Python functions, which do not depend on the machine."""

import asyncio
import dataclasses
import sys
from typing import Optional

import pydantic
import pytest
from test_model_faults import IS_NEW, db, needs_pydantic_2, plain  # noqa: F401
from typing_extensions import TypedDict

from coracle import AsyncCoracle

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

ROWS = 100
CALLS_PER_ROW = 20  # A row has two instances. Planning for them, or one trial of a validator, takes more.


@dataclasses.dataclass
class Plain:
    name: str
    town: str = ""


@dataclasses.dataclass(frozen=True)
class Frozen:
    name: str
    town: str = ""


@dataclasses.dataclass
class Checked(Plain):
    def __post_init__(self):
        if not self.name:
            raise ValueError("The name is empty.")


@dataclasses.dataclass
class Computing(Plain):
    def __post_init__(self):
        self.town = self.name.upper()


class Model(pydantic.BaseModel):
    name: str
    town: str = ""


class Shape(TypedDict):
    name: str


AUTHORS = [Plain, Frozen, Checked, Computing, Model, Shape]
if IS_NEW:
    class Validated(Model):
        _visits: int = 0
        before = pydantic.model_validator(mode="before")(classmethod(lambda cls, values: values))
        after = pydantic.model_validator(mode="after")(lambda self: self)

    AUTHORS.append(Validated)


def calls_of(read):
    """Counts the calls within this thread."""
    calls = []
    sys.setprofile(lambda frame, event, _: event == "call" and calls.append(None))
    try:
        assert len(read()) == ROWS
    finally:
        sys.setprofile(None)
    return len(calls)


@pytest.mark.parametrize("author", AUTHORS)
def test_choosing_fields_adds_few_calls(cluster, db, plain, author):
    plain.put("ada", {"name": "Ada"})
    posts = db[f"{plain.name}-posts"]
    posts.add_all([{"by": "ada"}] * ROWS)
    if issubclass(author, pydantic.BaseModel):
        post = pydantic.create_model("Post", author=(author, ...))
    else:
        post = dataclasses.make_dataclass("Post", [("author", author)])

    async def read_async(options):
        async with AsyncCoracle(cluster.leader.url) as other:
            return [each async for each in other[posts.name].list(**options)]

    part = {"one": plain.name, "by": "by"}
    whole, chosen = ({"join": {"author": each}, "into": post} for each in (part, part | {"fields": "name"}))
    for read in [
        lambda options: list(posts.list(**options)),
        lambda options: posts.paginate(limit=ROWS, **options).documents,
        lambda options: db.transaction(lambda tx: tx.list(posts, **options)),
        lambda options: asyncio.run(read_async(options)),
    ]:
        read(chosen)
        added = calls_of(lambda: read(chosen)) - calls_of(lambda: read(whole))
        assert ROWS < added < CALLS_PER_ROW * ROWS


def set_town(self):
    self.town = ""


def with_branch(self):
    if self.name == "Bo":
        self.town = ""


def with_handler(self):
    try:
        {"Bo": 1}[self.name]
        self.town = ""
    except KeyError:
        pass


def with_function(self):
    self.name == "Bo" and set_town(self)


def with_method(self):
    self.name == "Bo" and self.set_town()


def with_setattr(self):
    self.name == "Bo" and setattr(self, "town", "")


def with_inner_function(self):
    [set_town(self) for _ in range(self.name == "Bo")]


def with_other_name(self):
    other = self
    with_branch(other)


@pytest.mark.parametrize(
    "hook", [with_branch, with_handler, with_function, with_method, with_setattr, with_inner_function, with_other_name]
)
def test_only_some_rows_compute_a_field(plain, hook):
    """The computed value equals the default, so only the assignment tells them apart."""
    methods = {"__post_init__": hook, "set_town": set_town}
    model = dataclasses.make_dataclass("User", [], bases=(Plain,), namespace=methods)
    plain.add_all([{"id": str(number), "name": name} for number, name in enumerate(["Bo", "Ada", "Bo"])])
    found = map(dataclasses.asdict, plain.list(fields="name", into=model))
    assert list(found) == [{"name": "Bo", "town": ""}, {"name": "Ada"}, {"name": "Bo", "town": ""}]


@pytest.mark.parametrize("field", ["members.*.name", "members.name"])
def test_only_some_rows_use_an_unread_field_of_an_element(plain, field):
    @dataclasses.dataclass
    class Team:
        members: list[Plain]
        towns: str = ""

        def __post_init__(self):
            self.towns = ",".join(member.town for member in self.members)

    plain.add_all([{"id": "a", "members": []}, {"id": "b", "members": [{"name": "Ada", "town": "Kiel"}]}])
    empty, staffed = plain.list(fields=field, into=Team)
    assert empty.towns == "" and staffed.members[0].name == "Ada"
    with pytest.raises(TypeError, match='"towns" of this Team was not read'):
        staffed.towns


def test_the_hook_of_a_base_computes_a_field(plain):
    @dataclasses.dataclass
    class Derived(Computing):
        def __post_init__(self):
            super().__post_init__()

    plain.add({"name": "Ada"})
    assert plain.first({}, fields="name", into=Derived).town == "ADA"


def test_an_instance_that_the_program_shares_stays_whole(plain):
    shared = Plain("Ada", "Kiel")

    @dataclasses.dataclass
    class ByHook:
        authors: list[Plain]

        def __post_init__(self):
            self.authors = [shared]

    @dataclasses.dataclass(init=False)
    class ByConstructor:
        authors: list[Plain]

        def __init__(self, authors):
            self.authors = [shared]

    @dataclasses.dataclass
    class BySetter:
        authors: list[Plain]

        def __setattr__(self, name, value):
            super().__setattr__(name, [shared])

    @dataclasses.dataclass
    class ByDefault:
        editors: list[Plain] = dataclasses.field(default_factory=lambda: [shared])

    plain.add({"authors": [{"name": "Ada"}]})
    for model in (ByHook, ByConstructor, BySetter, ByDefault):
        post = plain.first({}, fields="authors.*.name,editors.*.name", into=model)
        assert dataclasses.astuple(post) == ([("Ada",)],)
        assert type(shared) is Plain and shared.town == "Kiel"


def test_an_instance_that_a_validator_shares_stays_whole(plain):
    shared = Model(name="Ada")

    class Post(pydantic.BaseModel):
        author: Model
        choose = (pydantic.field_validator if IS_NEW else pydantic.validator)("author")(lambda cls, value: shared)

    plain.add({"author": {"name": "Ada"}})
    author = plain.first({}, fields="author.name", into=Post).author
    with pytest.raises(TypeError, match="was not read"):
        author.town
    author.town = "Oslo"
    assert type(shared) is Model and shared.town == ""
    assert (shared.model_fields_set if IS_NEW else shared.__fields_set__) == {"name"}


@needs_pydantic_2
def test_only_some_rows_have_a_field_under_its_other_name(plain):
    class User(pydantic.BaseModel):
        town: Optional[str] = pydantic.Field(None, validation_alias=pydantic.AliasChoices("town", "city"))

    plain.add_all([{"id": "a", "city": "Kiel"}, {"id": "b", "town": "Oslo"}, {"id": "c", "city": "Bonn"}])
    found = [user.model_dump() for user in plain.list(fields="city", into=User)]
    assert found == [{"town": "Kiel"}, {}, {"town": "Bonn"}]
