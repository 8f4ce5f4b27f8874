"""Goal: a join, a $has or an expansion that contradicts a reference is refused on every route, and the error shows
the right one. Method: shelves and readers both refer to libraries, and all three have the same ids, so a wrong join
would find documents. Each form that an error shows is sent."""

import json
from collections.abc import Iterator

import pytest
from cluster import Maker
from related import Database, command, json_after, refusal

WRONG_CHILDREN, WRONG_PARENT = {"many": "readers", "by": "library"}, {"one": "readers", "by": "library"}
LIBRARY = {"one": "libraries", "by": "library"}
CAUSE = 'compares "library" of "shelves" with the ids of "readers", but that field refers to "libraries".'


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    maker = Maker(tmp_path_factory.mktemp("references"))
    database = Database(maker(1, ["--storage=memory"]).start().wait_leader())
    database.load("libraries", [{"id": 1}, {"id": 2}])
    for name in ("shelves", "readers"):
        database.load(name, [{"id": 1, "library": 2}, {"id": 2, "library": 1}])
        database.refer(name, "library", "libraries")
    database.refer("loans", "shelf", "shelves")
    database.refer("loans", "reader", "readers")
    database.load("loans", [{"id": 1, "shelf": 1, "reader": 2}])
    yield database
    maker.close()


@pytest.mark.parametrize("outer, wrong, result", [
    ("shelves", WRONG_CHILDREN, {"id": 2, "it": [{"id": 1, "library": 2}]}),
    ("shelves", {"one": "readers", "by": "/library"}, {"id": 2, "it": [{"id": 1, "library": 2}]}),
    ("shelves", {"count": "readers", "by": "library"}, {"id": 2, "it": 1}),
    ("shelves", {"sum": "readers", "by": "library", "of": {"times": ["id", 7]}}, {"id": 2, "it": 7}),
    ("shelves", {"one": "halls", "by": "library"}, {"id": 2}),
    ("shelves", {"one": "libraries", "by": "id"}, {"id": 2}),
    ("libraries", {"max": "shelves", "by": "id", "of": "id"}, 2),
    ("shelves", {"count": "loans", "by": "reader"}, 1),
    ("loans", {"one": "readers", "by": "shelf"}, {"id": 2, "library": 1}),
])
def test_the_error_shows_the_right_join(db, outer, wrong, result):
    message = refusal(db.query(outer, join={"it": wrong}))
    assert message.startswith('The join "it" compares ') and message in refusal(db.read(outer, join={"it": wrong}))
    assert db.query(outer, join={"it": json_after("Write ", message)}).json()[0]["it"] == result


def test_the_error_shows_the_right_has_and_expansion(db):
    right = json_after("Write ", refusal(db.query("shelves", filter={"$not": {"$has": WRONG_CHILDREN}})))
    assert right == LIBRARY | {"filter": {"$has": WRONG_CHILDREN}}
    assert len(db.query("shelves", filter={"$has": right}).json()) == 2
    assert f"{CAUSE} Write expand=library:libraries." in refusal(db.query("shelves", expand="library:readers"))


def test_each_route_refuses(db):
    join, has = {"it": WRONG_PARENT}, {"$has": WRONG_PARENT}
    nested = {"it": LIBRARY | {"join": {"inner": {"many": "shelves", "by": "library", "join": join}}}}
    check = {"method": "check", "path": "shelves/1", "join": join, "if_match": f'"{"0" * 32}"'}
    for answer in [
        db.query("shelves", join=nested), db.query("shelves", join=join, explain=True),
        db.query("shelves", filter=has, group="library"), db.read("shelves/1", join=join),
        *(db.having("Accept", media).query("shelves", filter=has) for media in ("application/x-ndjson", "text/csv")),
    ]:
        assert CAUSE in refusal(answer)
    problem = db.node.request("POST", "/v1/transactions", json.dumps({"operations": [check]})).json()["problem"]
    assert problem["status"] == 400 and CAUSE in problem["detail"]
    for words in [("list", "shelves", "--join", json.dumps(join)), ("export", "shelves", json.dumps(has))]:
        result = command(db.node, *words, status=None)
        assert result.returncode != 0 and CAUSE in " ".join(result.stderr.split()), result.stderr


def test_right_reads_pass(db):
    for name in ("logos", "charters"):
        db.refer(name, "id", "libraries")
    for name, other in (("hens", "eggs"), ("eggs", "hens")):
        db.refer(name, "id", other)
    for collection, parameters in [
        ("shelves", {"join": {"it": LIBRARY}, "filter": {"$has": LIBRARY}}),
        ("shelves", {"expand": "library:libraries,library.*:readers,other:readers"}),
        ("libraries", {"join": {"it": {"many": "shelves", "by": "library"}}}),
        ("shelves", {"join": {"it": {"one": "logos", "by": "library"}}}),
        ("shelves", {"join": {"it": {"one": "readers", "by": "id"}}}),
        ("logos", {"join": {"a": {"many": "shelves", "by": "library"}, "b": {"one": "charters", "by": "id"}}}),
        ("hens", {"join": {"it": {"one": "hens", "by": "id"}}}),
    ]:
        assert db.query(collection, **parameters).status == 200, parameters
    assert "refers to" in refusal(db.query("shelves", join={"it": {"one": "hens", "by": "library"}}))


def test_a_limited_token_does_not_learn_the_name_of_the_parents(db):
    grant = json.dumps({"name": "shelves", "may": "read", "collections": ["shelves", "readers"]})
    limited = db.having("Authorization", "Bearer " + db.node.request("POST", "/v1/tokens", grant).json()["token"])
    for parameters in ({"join": {"it": WRONG_PARENT}}, {"expand": "library:readers"}):
        message = refusal(limited.query("shelves", **parameters))
        assert "refers to another collection" in message and "libraries" not in message
    assert limited.query("readers", join={"it": {"many": "logos", "by": "id"}}).status == 403
