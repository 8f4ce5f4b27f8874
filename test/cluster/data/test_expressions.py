"""Goal: `if` and `round` give the right numbers in queries and in the patch operation `compute`, and each mistake is
refused without a change. Method: a few products, in a plain collection and in a table. test_random_computes.py and
test_random_reports.py compare with PostgreSQL."""

import itertools
import json
from urllib.parse import urlencode

import pytest
from cluster import Maker
from related import Database, refusal

TABLE = {"properties": {
    "id": {"type": "integer"}, "kind": {"type": "string"}, "price": {"type": "number", "minimum": 0},
    "discount": {"type": ["number", "null"]}, "since": {"type": "string", "format": "date-time"},
    "tags": {"type": "array", "items": {"type": "string"}}, "net": {"type": "number"}, "shelf": {"type": "integer"},
}}
PRODUCTS = [
    {"id": 1, "kind": "oar", "price": 19.95, "discount": 2, "since": "2026-01-01T23:30:00.000Z", "tags": ["wood"]},
    {"id": 2, "kind": "oar", "price": 1.005, "discount": None, "since": "2026-01-02T00:30:00.000Z", "tags": []},
    {"id": 3, "kind": "sail", "price": 250, "since": "2026-03-01T00:00:00.000Z", "tags": ["red", "wood"]},
]
RAISE = {"round": [{"times": ["price", 1.1]}, 2]}
numbers = itertools.count()


@pytest.fixture(scope="module")
def db(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("expressions"))
    database = Database(maker(1, ["--storage=memory"]).start().wait_leader())
    database.load("shelves", [{"id": 7}])
    yield database
    maker.close()


def new_products(db, is_table):
    name = f"products{next(numbers)}"
    if is_table:
        db.put(f"{name}/schema/current?table=true", TABLE)
    db.load(name, [each | {"shelf": 7} for each in PRODUCTS])
    return name


@pytest.fixture(params=["plain", "table"])
def products(db, request):
    return new_products(db, request.param == "table")


def compute(path, value, **more):
    return {"op": "compute", "path": path, "value": value} | more


def patch_all(db, collection, *operations, **parameters):
    return db.send("PATCH", f"{collection}?{urlencode({'id:exists': 'true', 'limit': 'all'} | parameters)}", operations)


def values(db, collection, field):
    return [each.get(field) for each in db.query(collection).json()]


@pytest.mark.parametrize("expression, results", [
    (RAISE, [21.95, 1.11, 275]),
    ({"round": ["price", -1]}, [20, 0, 250]),
    ({"if": [{"kind": "oar"}, "price", 0]}, [19.95, 1.005, 0]),
    ({"if": [{"tags": {"contains": "wood"}}, 1, {"if": [{"price": {"lt": 2}}, 2, 3]}]}, [1, 2, 1]),
    ({"if": [{"tags": {"any": {"prefix": "r"}}}, 1, 0]}, [0, 0, 1]),
    ({"if": [{"since": {"lt": "2026-01-02T01:00:00+01:00"}}, 1, 0]}, [1, 0, 0]),
    ({"if": [{"since": {"lte": "2026-01-02"}}, 1, 0]}, [1, 1, 0]),
    ({"if": [{"$or": [{"id": "3"}, {"discount": {"ltField": "price"}}]}, 1, 0]}, [1, 0, 1]),
    ({"if": [{"discount": {"isNull": True}}, "price", {"minus": ["price", "discount"]}]}, [17.95, 1.005, 250]),
])
def test_an_expression_has_one_result_in_a_query_a_join_and_a_patch(db, products, expression, results):
    assert [each["x"] for each in db.query(products, compute={"x": expression}).json()] == results
    total = pytest.approx(sum(results))
    assert db.query(products, compute={"x": expression}, sum="x").json()[0]["sum"]["x"] == total
    join = {"x": {"sum": products, "by": "shelf", "of": expression}}
    assert db.query("shelves", join=join).json()[0]["x"] == total

    assert patch_all(db, products, compute("/net", expression)).status == 200
    assert values(db, products, "net") == results


def test_a_null_branch_leaves_its_document_out_of_an_average(db, products):
    answer = db.query(products, compute={"x": {"if": [{"price": {"gt": 2}}, "price", None]}}, avg="x")
    assert answer.json()[0]["avg"] == {"x": 134.975}


def test_an_if_tests_parents_and_earlier_results(db, products):
    expressions = {"x": RAISE, "y": {"if": [{"x": {"gt": 20}, "place.id": 7}, 1, 0]}}
    answer = db.query(products, join={"place": {"one": "shelves", "by": "shelf"}}, compute=expressions, sum="y")
    assert answer.json()[0]["sum"] == {"y": 2}


def test_a_table_converts_the_times_of_an_if(db):
    products = new_products(db, True)
    expression = {"if": [{"since": "2026-01-02T01:30+01:00"}, 1, 0]}
    assert [each["x"] for each in db.query(products, compute={"x": expression}).json()] == [0, 1, 0]
    assert patch_all(db, products, compute("/net", expression)).status == 200
    assert values(db, products, "net") == [0, 1, 0]


def test_compute_sees_the_earlier_operations(db, products):
    operations = [{"op": "add", "path": "/discount", "value": 5}, compute("/price", {"times": ["price", 2]}),
                  compute("/net", {"minus": ["price", "discount"]})]
    assert db.send("PATCH", f"{products}/1", operations).json()["net"] == 34.9
    assert db.transact(("patch", f"{products}/3", operations)).status == 200
    assert values(db, products, "net") == [34.9, None, 495]


def test_compute_replaces_an_element_and_makes_parents(db):
    db.put("shapes/1", {"sides": [3, 4]})
    operations = [compute("/sides/0", {"plus": ["sides.0", "/sides/1"]}), compute("/a/b", "sides.0", parents=True)]
    assert db.send("PATCH", "shapes/1", operations).json() == {"id": "1", "sides": [7, 4], "a": {"b": 7}}
    for path in ("/sides/2", "/sides/-", "/c/d", "", "/id"):
        assert db.send("PATCH", "shapes/1", [compute(path, 2)]).status == 422


@pytest.mark.parametrize("value, words", [
    ({"minus": ["price", "discount"]}, '"discount" is null or missing'),
    ({"if": [{"kind": "oar"}, None, 1]}, "its if gives null"),
    ({"times": ["price", 1e44]}, "more than 45 digits"),
])
def test_a_result_that_is_no_number_changes_nothing(db, products, value, words):
    answer = patch_all(db, products, compute("/net", 1), compute("/price", value))
    assert (answer.status, answer.json()["code"], answer.json()["operation"]) == (422, "patch_not_applicable", 1)
    assert "fails for 2 of 3 matches" in answer.json()["detail"] and words in answer.json()["detail"]
    assert values(db, products, "net") == [None] * 3


def test_a_price_in_text_is_unfit_unless_its_branch_is_not_taken(db):
    db.load("texts", [{"id": 1, "price": "19.90"}, {"id": 2, "price": 10}])
    assert 'the document "1" has a string in "price"' in patch_all(db, "texts", compute("/net", RAISE)).json()["detail"]
    assert patch_all(db, "texts", compute("/net", {"if": [{"price": {"gte": 0}}, RAISE, 0]})).status == 200
    assert values(db, "texts", "net") == [0, 11]


def test_a_table_checks_the_result(db):
    products = new_products(db, True)
    assert patch_all(db, products, compute("/price", {"minus": ["price", 2]})).json()["code"] == "schema_violated"
    assert values(db, products, "price") == [19.95, 1.005, 250]


@pytest.mark.parametrize("value", [
    {"ifNull": ["discuont", 0]},
    {"if": [{"knid": "oar"}, 1, 0]},
    {"if": [{"price": {"gtField": "Discount"}}, 1, 0]},
])
def test_a_bulk_update_refuses_a_wrong_name_that_would_go_unnoticed(db, products, value):
    patch = [compute("/net", value)]
    for parameters in ({}, {"dry_run": "true"}):
        message = refusal(patch_all(db, products, *patch, **parameters))
        assert "which no document has" in message or "is unknown" in message
    assert values(db, products, "net") == [None] * 3


@pytest.mark.parametrize("filter", [
    {"category": {"ne": "oar"}}, {"price": {"ne": "250"}}, {"since": {"lt": "now"}},
    {"$not": {"since": {"gte": "now"}}}, {"tags": {"ne": "wood"}},
])
def test_an_if_that_holds_by_mistake_changes_nothing(db, products, filter):
    patch = [compute("/net", {"if": [filter, 1, 0]})]
    for answer in (patch_all(db, products, *patch), db.send("PATCH", f"{products}/3", patch)):
        assert "may hold by mistake" in answer.json()["detail"] or "strict schema" in answer.json()["detail"]
    assert values(db, products, "net") == [None] * 3


def test_an_if_takes_a_missing_field_where_it_says_so(db, products):
    filter = {"$or": [{"discount": {"ne": 2}}, {"discount": {"isNull": True}}]}
    assert patch_all(db, products, compute("/net", {"if": [filter, 1, 0]})).status == 200
    assert values(db, products, "net") == [0, 1, 1]


def test_a_guard_refuses_the_same_name(db):
    patch = [compute("/net", {"ifNull": ["discuont", 0]})]
    message = refusal(db.read(new_products(db, False), filter={"kind": "oar"}, guard=patch))
    assert "the patch reads the field discuont" in message and "Did you mean discount" in message


def test_a_new_name_passes_if_it_is_no_slip_or_the_patch_writes_it(db):
    products = new_products(db, False)
    operations = [compute("/price2", {"plus": [{"ifNull": ["bonus", 1]}, "price"]}), compute("/net", "price2")]
    assert patch_all(db, products, *operations).status == 200
    assert values(db, products, "net") == [20.95, 2.005, 251]


@pytest.mark.parametrize("value, words", [
    ({"round": ["price"]}, "an integer from -45 to 45"),
    ({"round": ["price", 46]}, "an integer from -45 to 45"),
    ({"round": ["price", 1.5]}, "an integer from -45 to 45"),
    ({"round": ["price", "2"]}, "an integer from -45 to 45"),
    ({"if": ["price", 1, 0]}, "a filter and two operands"),
    ({"if": [{"kind": "oar"}, 1]}, "a filter and two operands"),
    ({"if": [{"kind": "oar"}, 1, 0, 2]}, "a filter and two operands"),
    ({"if": [{"kind": None}, 1, 0]}, "compared with null"),
    ({"if": [{"$has": {"one": "shelves", "by": "shelf"}}, 1, 0]}, "takes no $has"),
    ({"plus": ["price", None]}, "null is no expression"),
    ("price * 2", "looks like a formula"),
    ({"plus": [1] * 65}, "64 operands"),
    ({"plus": [{"if": [{"$or": [{"price": n} for n in range(60)]}, 1, 0]}] * 5}, "256 conditions together"),
])
def test_a_wrong_expression_is_refused_everywhere(db, products, value, words):
    assert words in refusal(db.read(products, compute={"x": value}))
    assert words in refusal(db.send("PATCH", f"{products}/1", [compute("/net", value)]))


@pytest.mark.parametrize("value, words", [
    ({"ifNull": ["kind", 0]}, "takes only numbers"),
    ({"if": [{"knid": "oar"}, 1, 0]}, 'Did you mean \\"kind\\"'),
    ({"if": [{"price": {"prefix": "1"}}, 1, 0]}, "is a number"),
])
def test_a_table_checks_an_expression_everywhere(db, value, words):
    products = new_products(db, True)
    join = {"x": {"sum": products, "by": "shelf", "of": value}}
    for answer in (db.query(products, compute={"x": value}), db.query("shelves", join=join),
                   db.send("PATCH", f"{products}/1", [compute("/net", value)])):
        assert words in json.dumps(refusal(answer))


@pytest.mark.parametrize("filter", [{}, {"kind": {"ne": None}}, {"kind": {"notIn": []}}])
def test_a_patch_refuses_a_filter_from_an_unset_variable(db, products, filter):
    assert "In an if, " in refusal(db.send("PATCH", f"{products}/1", [compute("/net", {"if": [filter, 1, 0]})]))


def test_a_patch_has_at_most_64_expressions(db, products):
    assert db.send("PATCH", f"{products}/1", [compute("/net", "price")] * 64).status == 200
    assert "64 expressions" in refusal(db.send("PATCH", f"{products}/1", [compute("/net", "price")] * 65))
