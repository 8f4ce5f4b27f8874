"""Goal: the functions of `dataclasses` work on a partly read instance, and none of them turns an unread field into its
default. Each kind of dataclass is read without its field `secret`."""

import copy
import dataclasses
import inspect
import pickle
import sys
from dataclasses import InitVar, asdict, astuple, dataclass, field, fields, replace
from typing import Any, ClassVar, Optional

import pydantic
import pytest
from test_model_faults import db, needs_pydantic_2, plain  # noqa: F401

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

STORED = {"id": "ada", "name": "Ada", "secret": "hash", "town": "Kiel"}
READ = {"name": "Ada", "town": "Kiel"}


def user_class(name, **options):
    declared = [("name", str), ("secret", Optional[str], field(default=None)), ("town", str, field(default=""))]
    cls = dataclasses.make_dataclass(name, declared, **options)
    cls.__module__, globals()[name] = __name__, cls  # pickle finds a class by its name.
    return cls


@dataclass
class WithOtherDeclarations:
    table: ClassVar[str] = "users"
    name: str
    secret: str = field(default_factory=str)
    town: str = ""
    greeting: InitVar[str] = "Hello"

    def __post_init__(self, greeting):
        self.name = self.name.strip()


User = user_class("User")
USERS = [User, user_class("Frozen", frozen=True), WithOtherDeclarations]
if sys.version_info >= (3, 11):
    USERS += [user_class("Slots", slots=True), user_class("FrozenSlots", slots=True, frozen=True)]
    USERS += [user_class("Keywords", kw_only=True)]


@pytest.fixture
def read(plain):
    plain.add(STORED)
    return lambda model, names="name,town": plain.first({}, fields=names, into=model)


def assert_lacks_secret(user, plain):
    with pytest.raises(TypeError, match='"secret" of this .* was not read'):
        user.secret
    with pytest.raises(TypeError, match='was read without "secret"'):
        plain.put("ada", user)
    assert plain.get("ada") == STORED


@pytest.mark.parametrize("model", USERS)
def test_a_dump_has_the_fields_that_were_read(read, plain, model, caplog):
    user = read(model)
    for each in (user, copy.copy(user), copy.deepcopy(user), pickle.loads(pickle.dumps(user))):
        assert asdict(each) == READ and astuple(each) == ("Ada", "Kiel")
        assert each == user == model(**READ) and "'Kiel'" in repr(each) and "secret" not in repr(each)
        assert_lacks_secret(each, plain)
    [warning] = caplog.messages
    assert f'{model.__name__} lack "secret"' in warning


@pytest.mark.parametrize("model", USERS)
def test_a_program_sees_all_declared_fields(read, model, caplog):
    user, declared = read(model), model.__dataclass_fields__
    assert fields(user) == fields(type(user)) == fields(model) and not caplog.messages
    seen = user.__dataclass_fields__
    assert "secret" in seen and seen.get("secret") is declared["secret"] and len(seen) == len(declared)
    assert list(seen.items()) == list(zip(seen, seen.values())) == list(dict(seen).items()) == list(declared.items())


@needs_pydantic_2
def test_a_native_serializer_gets_the_fields_that_were_read(read):
    assert pydantic.TypeAdapter(Any).dump_python(read(User)) == READ


@pytest.mark.parametrize("model", USERS)
def test_replace_keeps_a_field_unread(read, plain, model, caplog):
    user = read(model)
    for moved in (replace(user, town="Oslo"), replace(replace(user), town="Oslo")):
        assert isinstance(moved, model) and (moved.name, moved.town, user.town) == ("Ada", "Oslo", "Kiel")
        assert_lacks_secret(moved, plain)
        assert_lacks_secret(pickle.loads(pickle.dumps(moved)), plain)
    if hasattr(copy, "replace"):
        assert_lacks_secret(copy.replace(user, town="Oslo"), plain)
    with pytest.raises(TypeError, match="unexpected keyword"):
        replace(user, city="Oslo")

    plain.put("ada", replace(replace(read(model, "name"), secret="new"), town="Oslo"))
    assert plain.get("ada") == STORED | {"secret": "new", "town": "Oslo"} and not caplog.messages


@pytest.mark.parametrize("model", USERS)
def test_its_class_builds_whole_instances(read, plain, model):
    built = type(read(model))(name="Bo")
    assert asdict(built) == asdict(model(name="Bo")) == asdict(replace(built))
    assert inspect.signature(type(built)) == inspect.signature(model)
    plain.put("bo", built)


def test_ordered_instances_can_be_sorted(read):
    model = user_class("Ordered", order=True)
    ada, bo = read(model), model("Bo")
    assert sorted([bo, ada, read(model, "name")]) == [model("Ada"), ada, bo] and ada <= read(model) < bo and bo > ada


def test_an_assigned_field_is_dumped_and_replaced(read, caplog):
    user = read(User)
    user.secret = "new"
    assert astuple(user) == astuple(replace(user)) == ("Ada", "new", "Kiel") and not caplog.messages


def test_joined_and_nested_instances(db, plain, read):
    @dataclass
    class Post:
        author: User
        readers: list[User]
        notes: dict[str, str]
        title: str = ""

    posts = db[f"{plain.name}-posts"]
    posts.put("p", {"title": "Oars", "by": "ada", "readers": [STORED], "notes": {"a": "1", "b": "2"}})
    join = {"author": {"one": plain, "by": "by", "fields": "name,town"}}
    post = posts.first({}, fields="by,readers.*.name,notes.a", join=join, into=Post)
    renamed = replace(post, title="Sails")
    assert asdict(post) == {"author": READ, "readers": [{"name": "Ada"}], "notes": {"a": "1"}}
    assert astuple(renamed) == (("Ada", "Kiel"), [("Ada",)], {"a": "1"}, "Sails")
    assert_lacks_secret(renamed.author, plain)
    with pytest.raises(TypeError, match='was read without a part of "notes"'):
        posts.put("p", renamed)


@pytest.mark.parametrize("star", ["", "*."])
def test_fields_names_the_fields_of_a_join(db, plain, read, star):
    @dataclass
    class Post:
        author: User
        readers: list[User]

    posts = db[f"{plain.name}-posts"]
    posts.put("p", {"by": "ada", "read_by": ["ada"]})
    join = {"author": {"one": plain, "by": "by"}, "readers": {"one": plain, "by": "read_by.*"}}
    fields = ["author.name", "author.town", f"readers.{star}name", f"readers.{star}town"]
    post = posts.first({}, fields=fields, join=join, into=Post)
    assert asdict(post) == {"author": READ, "readers": [READ]}
    assert_lacks_secret(post.author, plain)
    assert_lacks_secret(post.readers[0], plain)
    post = posts.first({}, fields="author,author.name,readers", join=join, into=Post)
    assert post.author.secret == post.readers[0].secret == STORED["secret"]


def test_replace_computes_no_field_from_a_default(plain):
    @dataclass
    class Line:
        price: int
        count: int = 1
        note: str = ""
        total: int = field(init=False)

        def __post_init__(self):
            self.total = self.price * self.count

    def read(names):
        return plain.first({}, fields=names, into=Line)

    plain.put("a", {"price": 3, "count": 2, "note": "gift", "total": 6})
    assert asdict(replace(read("price,count"), price=4)) == {"price": 4, "count": 2, "total": 8}
    assert asdict(replace(read("price"), count=5)) == {"price": 3, "count": 5, "total": 15}
    assert asdict(replace(read("price,total"), price=4)) == {"price": 4}
    plain.put("a", replace(read("price,note"), count=3))
    assert plain.get("a")["total"] == 9


def test_a_field_that_is_no_argument(plain):
    @dataclass
    class Page:
        title: str
        text: str = ""
        views: int = field(default=0, init=False)

    plain.put("a", {"title": "Home", "text": "Welcome", "views": 7})
    plain.put("b", {"title": "New"})
    assert asdict(replace(plain.first({}, fields="title", into=Page), title="Start")) == {"title": "Start"}
    with pytest.raises(TypeError, match='was read without "views"'):
        plain.put("a", replace(plain.first({}, fields="title,text", into=Page), title="Start"))
    pages = plain.list(fields="title,views", into=Page)
    assert list(map(astuple, pages)) == [("Home", 7), ("New", 0)]
