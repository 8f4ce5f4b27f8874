"""Goal: a sum, an average or an expression refuses a value that is no number, names its document and its field, and
does so with any index or with none. Method: one invoice of 200 has its amount as text. One copy of the invoices has
indexes. Each filter that an error shows is sent. The unit tests compare random reads under all plans."""

import json
from collections.abc import Iterator

import pytest
from client import wait_until
from cluster import Maker
from lines import NDJSON
from related import Database, json_after, refusal

COPIES = pytest.mark.parametrize("invoices", ["bare", "indexed"])
DUE = {"due": {"minus": [10, {"ifNull": ["amount", 0]}]}}


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    maker = Maker(tmp_path_factory.mktemp("unfit"))
    database = Database(maker(1, ["--storage=memory"]).start().wait_leader())
    database.load("customers", [{"id": n, "rate": "2" if n == 3 else 2} for n in range(20)])
    for copy in ("bare", "indexed"):
        database.load(copy, [
            {"id": f"i{n:03}", "n": n, "customer": n // 10, "amount": "19.90" if n == 150 else 1} for n in range(200)
        ])
    for index in ("n", "amount", "customer,amount"):
        database.put(f"indexed/indexes/{index}")
    wait_until("built", lambda: all(each["state"] == "ready" for each in database.node.get("/v1/indexes").json()))
    yield database
    maker.close()


@COPIES
@pytest.mark.parametrize("parameters, total", [
    ({"sum": "amount"}, {"amount": 199}),
    ({"avg": "amount", "sum": "n"}, {"n": 19750}),
    ({"sum": "amount", "group": "customer", "limit": 1}, {"amount": 10}),
    ({"sum": "due", "compute": DUE}, {"due": 9 * 199}),
])
def test_a_total_names_the_document_and_shows_a_filter(db, invoices, parameters, total):
    message = refusal(db.query(invoices, **parameters))
    assert 'takes only numbers, but the document "i150" has a string in "amount".' in message
    assert message in refusal(db.read(invoices, **parameters))
    assert db.query(invoices, **parameters, filter=json_after("add ", message)).json()[0]["sum"] == total
    assert db.query(invoices, **parameters, filter={"n": {"lt": 150}}).status == 200


@COPIES
@pytest.mark.parametrize("of", ["amount", {"times": ["amount", 1]}])
def test_a_join_fails_only_for_the_parent_of_the_value(db, invoices, of):
    join = {"sum": invoices, "by": "customer", "of": of}
    assert len(db.query("customers", join={"paid": join}, filter={"id": {"ne": 15}}).json()) == 19
    for parameters in ({}, {"sort": "paid", "limit": 1}, {"sum": "paid"}):
        message = refusal(db.query("customers", join={"paid": join}, **parameters))
        assert f'The join "paid" takes only numbers, but the document "i150" of "{invoices}"' in message
    answer = db.read("customers/15", join={"paid": join | {"filter": json_after("add ", message)}})
    assert answer.json()["results"][0]["document"]["paid"] == 9


def test_an_operand_of_a_parent_names_the_parent(db):
    join, compute = {"one": "customers", "by": "customer"}, {"fee": {"times": ["n", "payer.rate"]}}
    message = refusal(db.query("bare", join={"payer": join}, compute=compute, sum="fee"))
    assert 'the document "3" of "customers" has a string in "rate"' in message and 'of the join "payer"' in message
    join["filter"] = json_after("add ", message)
    answer = db.query("bare", join={"payer": join}, compute=compute, sum="fee")
    assert answer.json()[0]["sum"]["fee"] == 2 * (sum(range(200)) - sum(range(30, 40)))


@COPIES
@pytest.mark.parametrize("parameters, status", [
    ({"limit": 150, "count": False}, 200),
    ({"limit": 151, "count": False}, 400),
    ({"limit": 1, "count": False, "offset": 160}, 400),
    ({"limit": 1, "count": False, "after": [160, "i160"]}, 200),
    ({"limit": 1}, 400),
])
def test_a_page_fails_if_the_value_may_change_it(db, invoices, parameters, status):
    assert db.query(invoices, compute=DUE, filter={"due": 9}, sort="n", **parameters).status == status


@pytest.mark.parametrize("media, fields", [(NDJSON, "id"), ("text/csv", "id,due")])
def test_an_export_fails(db, media, fields):
    for parameters in ({"filter": {"n": 150}}, {"filter": {"due": 9, "n": {"gte": 150}}, "offset": 5}):
        assert '"i150"' in refusal(db.having("Accept", media).query("bare", compute=DUE, fields=fields, **parameters))


@pytest.mark.parametrize("id, value, path, in_total, in_expression", [
    ("flag", True, "v", "a boolean in", "a boolean in"),
    ("object", {"a": 1}, "v", "an object in", "an object in"),
    ("array", [1, None, 2], "v", 3, "an array in"),
    ("texts", [1, "2"], "v", "an element that is no number in", "an array in"),
    ("inner", [[1]], "v", "an element that is no number in", "an array in"),
    ("lines", [{"n": 1}, {}, {"n": 2}], "v.n", 3, "an array on the path"),
    ("first", [{"n": 1}, {"n": "2"}], "v.0.n", 1, 1),
    ("null", None, "v", 0, 7),
    ("missing", "text", "v.n", 0, 7),
])
def test_each_type_of_value(db, id, value, path, in_total, in_expression):
    db.put(f"values/{id}", {"v": value})
    own = {"filter": {"id": id}}
    expression = {"ifNull": [path, 7]}
    for answer, name, wanted in [
        (db.query("values", sum=path, **own), None, in_total),
        (db.query("values", join={"x": {"sum": "values", "by": "id", "of": path}}, **own), "x", in_total),
        (db.query("values", compute={"x": expression}, **own), "x", in_expression),
        (db.query("values", join={"x": {"sum": "values", "by": "id", "of": expression}}, **own), "x", in_expression),
    ]:
        if isinstance(wanted, str):
            assert f'has {wanted} "{path}"' in refusal(answer)
        else:
            assert (answer.json()[0][name] if name else answer.json()[0]["sum"][path]) == wanted
    if value is True:
        others = json_after("add ", refusal(db.query("values", sum=path, **own)))
        assert db.query("values", sum=path, filter=own["filter"] | others).json()[0]["count"] == 0


@COPIES
def test_an_overlay_counts_in_place_of_the_stored_value(db, invoices):
    mended = [{"path": f"{invoices}/i150", "document": {"amount": 2}}]
    [result] = db.read(invoices, sum="amount", overlay=mended).json()["results"]
    assert result["documents"][0]["sum"] == {"amount": 201}
    assert db.node.request("POST", "/v1/transactions", json.dumps({"operations": result["checks"]})).status == 200
    spoilt = [*mended, {"path": f"{invoices}/new", "document": {"amount": "3"}}]
    assert 'the document "new"' in refusal(db.read(invoices, sum="amount", overlay=spoilt))


def test_a_check_does_not_pass_over_a_new_unfit_value(db):
    db.put("checked/a", {"amount": 1})
    etag = db.read("checked", sum="amount").json()["results"][0]["etag"]
    db.put("checked/a", {"amount": [1, "5"]})
    check = {"method": "check", "path": "checked", "sum": "amount", "if_match": etag}
    answer = db.node.request("POST", "/v1/transactions", json.dumps({"operations": [check]}))
    assert 'the document "a"' in refusal(answer)
