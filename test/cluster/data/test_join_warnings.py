"""Goal: a join, a $has or an expansion that compares a reference with the ids of another collection keeps its result,
and warns on every route. Method: shelves and readers both refer to libraries, and all three have the same ids."""

import json
from collections.abc import Iterator
from urllib.parse import quote, unquote, urlencode

import pytest
from cluster import Maker
from related import Database, command

WARNING = (
    'The field "library" of "{}" refers to "libraries". This read compares it with the ids of "{}" '
    "and may match unrelated documents. Check its field and its collection."
)
OF_READERS, OF_SHELVES = WARNING.format("readers", "shelves"), WARNING.format("shelves", "readers")
WRONG_CHILDREN, WRONG_PARENT = {"many": "readers", "by": "library"}, {"one": "readers", "by": "library"}
LIBRARY = {"one": "libraries", "by": "library"}


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    """It asks a follower, which forwards writes."""
    maker = Maker(tmp_path_factory.mktemp("warnings"))
    _, (follower, _) = maker(3, ["--follower-writes", "forward"]).start().wait_formed()
    database = Database(follower)
    database.load("libraries", [{"id": 1}, {"id": 2}])
    for name in ("shelves", "readers"):
        database.load(name, [{"id": 1, "library": 2}, {"id": 2, "library": 1}])
        database.refer(name, "library", "libraries")
    yield database
    maker.close()


def query(db, collection, **parameters):
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in parameters.items()}
    answer = db.send("GET", f"{collection}?{urlencode(texts)}")
    assert answer.status == 200, answer.body
    return answer


def read(db, *reads):
    answer = db.node.request("POST", "/v1/reads", json.dumps({"reads": reads}), db.headers)
    assert answer.status == 200, answer.body
    return answer


def warnings_of(answer):
    header = answer.header("coracle-warning")
    return header.split(", ") if header else []


@pytest.mark.parametrize("parameters, warning", [
    ({"join": {"it": WRONG_PARENT}}, OF_SHELVES),
    ({"join": {"it": {"one": "readers", "by": "/library"}}}, OF_SHELVES),
    *(({"join": {"it": {kind: "readers", "by": "library"}}}, OF_READERS) for kind in ("many", "first", "count")),
    ({"join": {"it": LIBRARY | {"join": {"inner": {"many": "shelves", "by": "library", "join": {"x": WRONG_PARENT}}}}}},
     OF_SHELVES),
    ({"filter": {"$has": WRONG_PARENT}}, OF_SHELVES),
    ({"filter": {"$not": {"$has": WRONG_CHILDREN}}, "group": "library"}, OF_READERS),
    ({"expand": "library:readers"}, OF_SHELVES),
])
def test_each_form_warns_in_the_header_and_in_its_plan(db, parameters, warning):
    assert warnings_of(query(db, "shelves", **parameters)) == [warning]
    assert warnings_of(read(db, {"path": "shelves", **parameters})) == [warning]
    assert query(db, "shelves", explain=True, **parameters).json()["warning"] == warning
    plans = read(db, {"path": "shelves", "explain": True, **parameters}, {"path": "shelves", "explain": True}).json()
    assert [result["plan"].get("warning") for result in plans["results"]] == [warning, None]


def test_a_join_by_id_beside_a_reference_warns(db):
    warning = (
        'This read compares the ids of "shelves" with those of "libraries" and may match unrelated documents. '
        'Write "library" in by to follow their reference.'
    )
    for outer, join in (("shelves", {"one": "libraries"}), ("libraries", {"sum": "shelves", "of": "id"})):
        assert query(db, outer, join={"it": join | {"by": "id"}}).header("coracle-warning") == warning
    assert warnings_of(query(db, "shelves", join={"it": {"one": "readers", "by": "id"}})) == []


def test_each_route_warns_once_and_keeps_its_result(db):
    has = {"$has": WRONG_CHILDREN | {"filter": {"id": 1}}}
    page = query(db, "shelves", filter=has)
    assert (page.json(), warnings_of(page)) == ([{"id": 2, "library": 1}], [OF_READERS])
    for media in ("application/x-ndjson", "text/csv"):
        assert warnings_of(query(db.having("Accept", media), "shelves", filter=has)) == [OF_READERS]
    document = {"path": "shelves/1", "join": {"a": WRONG_PARENT, "b": WRONG_PARENT}}
    assert warnings_of(read(db, document, {"path": "shelves", "filter": has}, document)) == [OF_SHELVES, OF_READERS]

    etag = read(db, document).json()["results"][0]["etag"]
    for if_match, status in ((etag, 200), (f'"{"0" * (len(etag) - 2)}"', 409)):
        check = {"method": "check", **document, "if_match": if_match}
        operations = [check, {"method": "post", "path": "log", "body": {}}]
        answer = db.node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
        assert (answer.status, warnings_of(answer)) == (status, [OF_SHELVES]), answer.body

    # Bulk writes cannot make the mistake.
    for method, body in (("DELETE", None), ("PATCH", {"n": 1})):
        assert db.send(method, "shelves?limit=all&" + urlencode({"filter": json.dumps(has)}), body).status == 400


def test_right_reads_have_no_warning(db):
    for name in ("logos", "charters"):
        db.refer(name, "id", "libraries")
    for name, other in (("hens", "eggs"), ("eggs", "hens")):
        db.refer(name, "id", other)
    for collection, parameters in [
        ("shelves", {"join": {"it": LIBRARY}, "filter": {"$has": LIBRARY}}),
        ("shelves", {"expand": "library:libraries,library.*:readers,other:readers"}),
        ("libraries", {"join": {"it": {"many": "shelves", "by": "library"}}}),
        ("shelves", {"join": {"it": {"one": "logos", "by": "library"}}}),
        ("logos", {"join": {"a": {"many": "shelves", "by": "library"}, "b": {"one": "charters", "by": "id"}}}),
        ("hens", {"join": {"it": {"one": "hens", "by": "id"}}}),
    ]:
        answer = query(db, collection, explain=True, **parameters)
        assert warnings_of(answer) == [] and "warning" not in answer.json(), parameters
    assert len(warnings_of(query(db, "shelves", join={"it": {"one": "hens", "by": "library"}}))) == 1


def test_names_stay_text_in_a_header_of_limited_size(db):
    children, parents, field = "c" * 128, "p" * 128, "%0A" + "ä" * 126
    db.refer(children, quote(field), parents)
    reads = [{"path": children, "join": {"it": {"one": f"{n:0128}", "by": field}}} for n in range(40)]
    [warning] = warnings_of(read(db, *reads))
    assert warning.isascii() and len(warning) <= 1400 and f'"{field}"' in unquote(warning)
    many = read(db, *({"path": "shelves", "expand": f"library:other{n}"} for n in range(500)))
    assert len(many.header("coracle-warning")) <= 1400 and warnings_of(many)[0] == WARNING.format("shelves", "other0")


def test_the_commands_warn_once(db):
    db.load("shelves", [{"id": n, "library": 1} for n in range(3, 1100)])
    has = json.dumps({"$has": WRONG_PARENT})
    for words in [
        ("list", "shelves", "--join", json.dumps({"it": WRONG_PARENT}), "--limit", "1099"),
        ("list", "shelves", "--expand", "library:readers"), ("count", "shelves", has),
        ("export", "shelves", has),
    ]:
        result = command(db.node, *words)
        assert result.stderr.count(f"coracle {words[0]}: warning: {OF_SHELVES}\n") == 1, result.stderr
        assert "warning" not in result.stdout


def test_a_limited_token_does_not_learn_the_name_of_the_parents(db):
    grant = json.dumps({"name": "shelves", "may": "read", "collections": ["shelves", "readers"]})
    limited = db.having("Authorization", "Bearer " + db.node.request("POST", "/v1/tokens", grant).json()["token"])
    answer = query(limited, "shelves", join={"it": WRONG_PARENT}, explain=True)
    unnamed = OF_SHELVES.replace('"libraries"', "another collection")
    assert warnings_of(answer) == [answer.json()["warning"]] == [unnamed]
    refused = limited.send("GET", "readers?" + urlencode({"join": json.dumps({"it": {"many": "logos", "by": "id"}})}))
    assert (refused.status, warnings_of(refused)) == (403, [])
