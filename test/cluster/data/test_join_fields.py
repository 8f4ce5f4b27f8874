"""Goal: beside `fields`, a join returns only what was asked for, on every route. Method: users and their teams have
secrets. Each form that an error shows is sent."""

import json
import re
from collections.abc import Iterator

import pytest
from cluster import Maker
from lines import NDJSON
from related import Database, command, json_after, refusal

ADA = {"id": 1, "name": "Ada", "hash": "secret", "teamId": 1}
TEAM = {"id": 1, "name": "Reds", "key": "secret"}
AUTHOR = {"one": "users", "by": "authorId"}
WITH_TEAM = AUTHOR | {"join": {"team": {"one": "teams", "by": "teamId"}}}


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    maker = Maker(tmp_path_factory.mktemp("fields"))
    database = Database(maker(1, ["--storage=memory"]).start().wait_leader())
    database.load("teams", [TEAM])
    database.load("users", [ADA])
    database.load("posts", [{"id": 1, "title": "Oars", "authorId": 1, "author": "stored", "readerIds": [1]}])
    yield database
    maker.close()


@pytest.mark.parametrize("fields, join, author", [
    ("title,author.name", AUTHOR, {"name": "Ada"}),
    ("title,/author/name,author.id", AUTHOR, {"id": 1, "name": "Ada"}),
    ("title,author", AUTHOR, ADA),
    ("author.name,title,author", AUTHOR, ADA),
    ("title", AUTHOR | {"fields": "name"}, {"name": "Ada"}),
    ("title,author.name", AUTHOR | {"filter": {"id": 2}}, None),
    ("title,author.name", {"one": "users", "by": "readerIds.*"}, [{"name": "Ada"}]),
    ("title,author.*.name", {"many": "users", "by": "id"}, [{"name": "Ada"}]),
    ("title", {"count": "users", "by": "id"}, 1),
    ("title,author.team.name", WITH_TEAM, {"team": {"name": "Reds"}}),
    ("title,author.name,author.team", WITH_TEAM, {"name": "Ada", "team": TEAM}),
    ("title,author", WITH_TEAM, ADA | {"team": TEAM}),
    ("title", WITH_TEAM | {"fields": "name,team.name"}, {"name": "Ada", "team": {"name": "Reds"}}),
])
def test_each_route_returns_the_named_fields(db, fields, join, author):
    parameters, post = {"fields": fields, "join": {"author": join}}, {"title": "Oars", "author": author}
    assert db.query("posts", **parameters).json() == [post]
    assert db.read("posts/1", **parameters).json()["results"][0]["document"] == post
    assert db.having("Accept", NDJSON).query("posts", **parameters).json() == post


def test_the_error_shows_the_used_fields_and_the_bare_name(db):
    parameters = {"join": {"author": WITH_TEAM}, "sort": "author.name", "filter": {"author.team.name": "Reds"}}
    message = refusal(db.query("posts", fields="title", **parameters))
    named, whole = re.findall(r"fields=(\S+)", message)
    assert named == "title,author.teamId,author.name,author.team.name" and whole == "title,author"
    assert b"secret" not in db.query("posts", fields=named, **parameters).body
    assert db.query("posts", fields=named, **parameters).json()[0]["author"]["team"] == {"name": "Reds"}
    assert db.query("posts", fields=whole, **parameters).json() == [{"title": "Oars", "author": ADA | {"team": TEAM}}]
    message = refusal(db.query("posts", fields="author.name", join={"author": WITH_TEAM}))
    assert re.findall(r"fields=(\S+)", message) == ["author.name,author.team.id", "author.name,author.team"]


def test_each_route_refuses_whole_documents(db):
    nested = {"author": WITH_TEAM | {"fields": "name"}}
    csv = db.having("Accept", "text/csv")
    for answer in [db.query("posts", join=nested), db.read("posts/1", join=nested), csv.query("posts", join=nested),
                   csv.query("posts", join=nested, fields="author"),
                   db.having("Accept", NDJSON).query("posts", join=nested)]:
        assert json_after('as in "fields":', refusal(answer)) == "name,team.id"
    words = ("list", "posts", "--join", json.dumps({"author": AUTHOR}), "--fields")
    assert "fields=title,author.id" in command(db.node, *words, "title", status=None).stderr
    table = command(db.node, *words, "title,author.name", "--output", "text").stdout
    assert table.split() == ["title", "author.name", "Oars", "Ada"]


def test_the_columns_of_csv_show_nothing_else(db):
    answer = db.having("Accept", "text/csv").query("posts", fields="title", join={"author": AUTHOR}, sort="author.name")
    assert answer.body.decode("utf-8-sig").split() == ['"title"', '"Oars"']


@pytest.mark.parametrize("parameters, words", [
    ({"fields": "author.hash", "join": {"author": AUTHOR | {"fields": "name"}}}, "one of the two places"),
    ({"fields": "author.name", "join": {"author": AUTHOR}, "sort": "author.hash"}, "Add it to fields."),
    ({"fields": "author.*", "join": {"author": AUTHOR}}, "no position or *"),
    ({"fields": "all.0.name", "join": {"all": {"many": "users", "by": "id"}}}, "no position or *"),
    ({"fields": "n.name", "join": {"n": {"count": "users", "by": "id"}}}, "gives one value"),
])
def test_unclear_paths_are_refused(db, parameters, words):
    assert words in refusal(db.query("posts", **parameters))


def test_a_strict_schema_checks_the_names_in_its_join(db):
    db.put("editors/schema/current?strict=true", {"properties": {"name": {"type": "string"}}})
    join = {"editor": {"one": "editors", "by": "authorId"}}
    assert 'Did you mean "name"?' in refusal(db.query("posts", fields="editor.nmae", join=join))
