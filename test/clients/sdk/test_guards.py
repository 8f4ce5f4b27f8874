"""Goal: a client's filter means the same in a URL and in JSON, and a change by filter is refused before its first write
if it selects more than it can mean. Method: each client sends such filters, plainly and nested in $and."""

import re

from operators import op
from test_cases import methods_of, stored
from test_transactions import begin, end

FORMS = (dict, lambda conditions: {"$and": [conditions]}, lambda conditions: {"$or": [conditions, {"id": "none"}]})


def assert_finds(call, conditions, ids):
    for wrap in FORMS:
        assert "".join(document["id"] for document in call("list", wrap(conditions))) == ids, wrap(conditions)


def test_a_number_in_a_range_matches_only_numbers(connect, name):
    call, _ = methods_of(connect(), name)
    call("add_all", [{"id": id, "price": price} for id, price in zip("abcd", (3, "19.90", "4.50", 7))])
    assert_finds(call, {"price": op.lt(5)}, "a")
    assert_finds(call, {"price": op.gt(2.5).lte(7)}, "ad")
    assert_finds(call, {"price": op.lt("2")}, "b")
    assert call("delete_all", {"price": op.lt(5)}) == 1


def test_null_and_missing_fields(connect, name):
    call, fail = methods_of(connect(), name)
    call("add_all", [{"id": "a"}, *({"id": id, "v": value} for id, value in zip("bcd", (None, "null", 5)))])
    assert_finds(call, {"v": op.is_null()}, "ab")
    assert_finds(call, {"v": op.exists().is_null()}, "b")
    assert_finds(call, {"v": op.is_not_null()}, "cd")
    assert_finds(call, {"v": op.is_not_null().not_in([5])}, "c")
    assert "list" in fail("delete_all", {"v": op.not_in("null,5")})["message"]
    assert call("patch_all", {"$or": [{"v": op.exists().is_null()}, {"v": op.is_in([5])}]}, {"seen": True}) == 2
    assert call("delete_all", {"v": op.is_not_null()}) == 2
    assert call("delete_all", {"v": op.is_null()}) == 2


def test_a_doubtful_change_is_refused_before_its_first_write(connect, cluster, name):
    client = connect()
    call, fail = methods_of(client, name)
    documents = [
        {"id": "a", "status": "done", "user": None, "tags": "old"}, {"id": "b", "status": "open", "tags": ["keep"]}
    ]
    call("add_all", documents)
    for conditions in {"stauts": op.ne("open")}, {"tags": op.ne("keep")}:
        for method, *patch in ["delete_all"], ["patch_all", {"old": True}]:
            for wrap in FORMS[:2]:
                assert fail(method, wrap(conditions), *patch)["problem"]["status"] == 400, conditions
            assert begin(client).begin("tx", method, name, conditions, *patch).error()["problem"]["status"] == 400
            assert "error" in end(client)
    assert re.search("notIn|not_in", fail("delete_all", {"id": op.ne(["a"])})["message"])
    assert stored(cluster, name) == documents


def test_negations_that_are_meant(connect, name):
    call, _ = methods_of(connect(), name)
    for conditions in {"status": op.ne("open")}, {"user": op.is_null()}, {"n": op.lt(5)}:
        assert call("delete_all", conditions) == 0  # The collection is new.
    call("add_all", [{"id": "a", "n": 1, "tags": [1], "ok": True}, {"id": "b", "n": 2, "tags": [2], "ok": False}])
    for conditions in (
        {"n": op.ne(1)}, {"ok": op.ne(True)}, {"tags": op.not_contains(1)}, {"tags": op.some(op.ne(1))}
    ):
        for wrap in FORMS:
            assert call("patch_all", wrap(conditions), {"seen": True}) == 1, wrap(conditions)
    assert call("patch_all", {"version": op.ne(2)}, {"version": 2}) == 2


def test_blank_values_that_are_meant(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("add_all", [{"id": "a", "name": "a b\n", "tags": [""]}, {"id": "b", "name": "", "tags": ["t"]}])
    for wrap in dict, lambda conditions: {"$and": [conditions]}:
        for conditions in (
            {"name": op.contains(" ")}, {"name": op.contains("\n")}, {"name": op.not_contains(" ")},
            {"name": op.gt("")}, {"tags": op.contains("")},
        ):
            assert call("patch_all", wrap(conditions), {"seen": True}) == 1
        assert "every string contains" in fail("delete_all", wrap({"name": op.contains("")}))["message"]
        for condition in op.contains_any([" "]), op.contains_any(["x", ""]), op.not_contains(""), op.gte(""):
            assert "empty or blank" in fail("delete_all", wrap({"tags": condition}))["message"]
    assert len(stored(cluster, name)) == 2
