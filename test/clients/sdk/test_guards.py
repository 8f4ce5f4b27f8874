"""Goal: a change by filter stops before a document that matches by accident, and takes the blank values that are
meant. Method: each client sends such changes, as conditions in a URL and nested in JSON."""

from test_cases import methods_of, stored


def test_a_price_is_not_compared_as_text(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("add_all", [{"id": "b", "price": "19.90"}, {"id": "d", "day": "20240301", "price": "7.50"}])
    cheap = {"price": {"lt": 5}}
    for conditions in cheap, {"$and": [cheap]}, {"$not": {"price": {"gte": 5}}}:
        for method, *patch in ["delete_all"], ["patch_all", {"sale": True}], ["claim", {"sale": True}]:
            problem = fail(method, conditions, *patch)["problem"]
            assert (problem["code"], problem["id"], problem["changed"]) == ("invalid_parameter", "b", 0)

    # An index finds the matches without reading them.
    assert cluster.leader.request("PUT", f"/v1/collections/{name}/indexes/price").status == 201
    call("add_all", [{"id": "a", "price": 3}, {"id": "c", "price": "4.50"}])
    problem = fail("delete_all", cheap)["problem"]
    assert (problem["code"], problem["id"], problem["changed"]) == ("change_incomplete", "b", 1)
    assert [document["id"] for document in stored(cluster, name)] == ["b", "c", "d"]
    assert call("delete_all", {"day": {"lt": 2025}}) == 1
    assert call("delete_all", {"price": {"lt": "5"}}) == 2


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
