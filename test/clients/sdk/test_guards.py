"""Goal: a client's filter means the same in a URL and in JSON, and a change by filter is refused before its first write
if it selects more than it can mean. Method: each client sends such filters, plainly and nested in $and."""

from test_cases import methods_of, stored
from test_transactions import begin, end

FORMS = (dict, lambda conditions: {"$and": [conditions]}, lambda conditions: {"$or": [conditions, {"id": "none"}]})


def assert_finds(call, conditions, ids):
    for wrap in FORMS:
        assert "".join(document["id"] for document in call("list", wrap(conditions))) == ids, wrap(conditions)


def test_a_number_in_a_range_matches_only_numbers(connect, name):
    call, _ = methods_of(connect(), name)
    call("add_all", [{"id": id, "price": price} for id, price in zip("abcd", (3, "19.90", "4.50", 7))])
    assert_finds(call, {"price": {"lt": 5}}, "a")
    assert_finds(call, {"price": {"gt": 2.5, "lte": 7}}, "ad")
    assert_finds(call, {"price": {"lt": "2"}}, "b")
    assert call("delete_all", {"price": {"lt": 5}}) == 1


def test_a_plain_null_also_means_a_missing_field(connect, name):
    call, fail = methods_of(connect(), name)
    call("add_all", [{"id": "a"}, *({"id": id, "v": value} for id, value in zip("bcd", (None, "null", 5)))])
    assert_finds(call, {"v": None}, "ab")
    assert_finds(call, {"v": {"eq": None}}, "b")
    assert_finds(call, {"v": {"in": [None, 5]}}, "bd")
    assert_finds(call, {"v": {"ne": None}}, "cd")
    assert_finds(call, {"v": {"notIn": [None, 5]}}, "c")
    for no_list in None, "null,5":
        assert "in place of the list" in fail("delete_all", {"v": {"notIn": no_list}})["message"]
    assert call("patch_all", {"v": {"in": [None, 5]}}, {"seen": True}) == 2
    assert call("delete_all", {"v": {"ne": None}}) == 2
    assert call("delete_all", {"v": {"isNull": True}}) == 2


def test_a_doubtful_change_is_refused_before_its_first_write(connect, cluster, name):
    client = connect()
    call, fail = methods_of(client, name)
    documents = [
        {"id": "a", "status": "done", "user": None, "tags": "old"}, {"id": "b", "status": "open", "tags": ["keep"]}
    ]
    call("add_all", documents)
    for conditions in {"stauts": {"ne": "open"}}, {"user": None}, {"tags": {"ne": "keep"}}:
        for method, *patch in ["delete_all"], ["patch_all", {"old": True}]:
            for wrap in FORMS[:2]:
                assert fail(method, wrap(conditions), *patch)["problem"]["status"] == 400, conditions
            assert begin(client).begin("tx", method, name, conditions, *patch).error()["problem"]["status"] == 400
            assert "error" in end(client)
    assert "notIn" in fail("delete_all", {"id": {"ne": ["a"]}})["message"]
    assert stored(cluster, name) == documents


def test_negations_that_are_meant(connect, name):
    call, _ = methods_of(connect(), name)
    for conditions in {"status": {"ne": "open"}}, {"user": None}, {"n": {"lt": 5}}:
        assert call("delete_all", conditions) == 0  # The collection is new.
    call("add_all", [{"id": "a", "n": 1, "tags": [1], "ok": True}, {"id": "b", "n": 2, "tags": [2], "ok": False}])
    for conditions in (
        {"n": {"ne": 1}}, {"ok": {"ne": True}}, {"tags": {"notContains": 1}}, {"tags": {"any": {"ne": 1}}}
    ):
        for wrap in FORMS:
            assert call("patch_all", wrap(conditions), {"seen": True}) == 1, wrap(conditions)
    assert call("patch_all", {"version": {"ne": 2}}, {"version": 2}) == 2


def test_blank_values_that_are_meant(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("add_all", [{"id": "a", "name": "a b\n", "tags": [""]}, {"id": "b", "name": "", "tags": ["t"]}])
    for wrap in dict, lambda conditions: {"$and": [conditions]}:
        for field, operator, value in (
            ("name", "contains", " "), ("name", "contains", "\n"), ("name", "notContains", " "), ("name", "gt", ""),
            ("tags", "contains", ""),
        ):
            assert call("patch_all", wrap({field: {operator: value}}), {"seen": True}) == 1
        assert "every string contains" in fail("delete_all", wrap({"name": {"contains": ""}}))["message"]
        for condition in {"containsAny": [" "]}, {"containsAny": ["x", ""]}, {"notContains": ""}, {"gte": ""}:
            assert "empty or blank" in fail("delete_all", wrap({"tags": condition}))["message"]
    assert len(stored(cluster, name)) == 2
