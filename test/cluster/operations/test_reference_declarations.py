"""Goal: a reference is stored only if the documents, the schema and the token allow it, and stays usable afterwards.
Method: requests to a real cluster. Each case has collections of its own."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from cluster import Cluster
from node import Node
from related import indexes_of, refer, send, store


@pytest.fixture(scope="module")
def node(shared_trio: Cluster) -> Node:
    return shared_trio.wait_leader()


def test_a_reference_is_declared_replaced_and_removed(node: Node) -> None:
    path, shown = "cards/references/listId", {"collection": "cards", "field": "listId", "to": "lists"}
    assert "lists has no documents" in send(node, "PUT", path + "?to=lists&dry_run=true", 200)["warnings"][0]
    assert send(node, "GET", path, 404)["code"] == "reference_not_found"
    store(node, "lists", [{"id": 7}])
    store(node, "cards", [{"listId": value} for value in (7, 7.0, "7", None)] + [{}])
    assert send(node, "PUT", path + "?to=lists", 201) == shown | {"on_delete": "refuse"}
    revision = node.get("/v1/references").headers["coracle-revision"]
    send(node, "PUT", "cards/references/%2FlistId?to=lists", 200)
    assert node.get("/v1/references").headers["coracle-revision"] == revision
    send(node, "PUT", path + "?to=lists&on_delete=cascade", 200)
    assert send(node, "PUT", path + "?to=others", 409)["orphans"] == 3
    assert send(node, "GET", path, 200) == shown | {"on_delete": "cascade"}
    assert shown | {"on_delete": "cascade"} in node.get("/v1/references").json()
    send(node, "DELETE", path, 204)
    send(node, "DELETE", path, 404)
    send(node, "DELETE", "cards/indexes/listId", 204)


def test_orphans_are_named_and_nothing_is_stored(node: Node) -> None:
    store(node, "owners", [{"id": 1}, {"id": "true"}])
    values = [2, "01", 1.5, True, "", [1], {"id": 1}, -1, "x" * 600, 1e300, "1.0", " 1"]
    store(node, "pets", [{"id": f"p{i:02}", "owner": {"id": value}} for i, value in enumerate(values)])
    problem = send(node, "PUT", "pets/references/owner.id?to=owners", 409)
    assert (problem["code"], problem["orphans"]) == ("documents_violate_reference", len(values))
    assert problem["documents"] == [{"id": f"p{i:02}"} for i in range(10)] and "unverified" not in problem
    send(node, "GET", "pets/references/owner.id", 404)
    assert indexes_of(node, "pets") == []


def test_a_reference_keeps_one_index_that_begins_with_its_field(node: Node) -> None:
    send(node, "PUT", "lines/indexes/order,n", 201)
    send(node, "PUT", "lines/indexes/n,product", 201)
    for field in ("order", "product", "id"):
        send(node, "PUT", f"lines/references/{field}?to=orders", 201)
    assert indexes_of(node, "lines") == ["n,product", "order,n", "product"]
    for index in ("order,n", "product"):
        assert send(node, "DELETE", f"lines/indexes/{index}", 409)["code"] == "reference_conflict"
    send(node, "PUT", "lines/indexes/order", 201)
    send(node, "DELETE", "lines/indexes/order,n", 204)


def test_parents_must_not_expire_but_children_may(node: Node) -> None:
    send(node, "PUT", "sessions/a?expires_in=600", 201, {})
    assert send(node, "PUT", "visits/references/session?to=sessions", 409)["code"] == "parent_cannot_expire"
    send(node, "PUT", "sessions/references/user?to=users", 201)


@pytest.mark.parametrize("name,rule,allows", [
    ("free", {}, True),
    ("typed", {"type": "integer"}, False),
    ("nullable", {"type": ["integer", "null"]}, True),
    ("union", {"anyOf": [{"$ref": "#/$defs/key"}, {"type": "null"}]}, True),
    ("named", {"allOf": [{"$ref": "#/$defs/key"}, {}]}, False),
    ("listed", {"enum": [1, 2]}, False),
    ("negated", {"not": {"type": "null"}}, False),
    ("nonzero", {"not": {"const": 0}}, True),
    ("branched", {"if": {"type": "string"}, "then": {"minLength": 1}, "else": {"type": "integer"}}, False),
    ("twice", {"oneOf": [{"type": ["integer", "null"]}, {"type": ["string", "null"]}]}, False),
])
def test_on_delete_null_needs_a_field_that_allows_null(node: Node, name: str, rule: Any, allows: bool) -> None:
    owner = {"anyOf": [{"type": "object", "properties": {"id": rule}}, {"type": "null"}]}
    schema = {"properties": {"owner": owner}, "$defs": {"key": {"type": "integer"}}}
    reference, status = f"{name}/references/owner.id?to=users&on_delete=null", 201 if allows else 409
    send(node, "PUT", f"{name}/schema/current", 201, schema)
    send(node, "PUT", reference, status)
    send(node, "DELETE", f"{name}/schema/current", 204)
    send(node, "PUT", reference, 200 if allows else 201)
    send(node, "PUT", f"{name}/schema/current?existing=keep", status, schema)


INTEGER, NULLABLE = ({"properties": {"owner": {"type": types}}} for types in ("integer", ["integer", "null"]))


@pytest.mark.parametrize("name,schema,allows", [
    ("pattern", {"patternProperties": {"^own": {"type": "integer"}}}, False),
    ("other-pattern", {"patternProperties": {"^x-": {"type": "string"}}}, True),
    ("rest", {"patternProperties": {"^x-": {}}, "additionalProperties": {"type": ["integer", "string"]}}, False),
    ("unevaluated", {"unevaluatedProperties": {"type": ["integer", "string"]}}, False),
    ("closed", {"allOf": [NULLABLE], "unevaluatedProperties": False}, True),
    ("alternative", {"anyOf": [INTEGER, NULLABLE | {"required": ["draft"]}]}, False),
    ("alternatives", {"oneOf": [NULLABLE | {"required": [name]} for name in "ab"]}, True),
    ("then", {"if": {"required": ["paid"]}, "then": INTEGER}, False),
    ("other-then", NULLABLE | {"if": {"required": ["paid"]}, "then": {"required": ["owner"]}}, True),
    ("tested", {"if": INTEGER, "else": {"required": ["reason"]}}, False),
    ("dependent", {"dependentSchemas": {"a": {}, "paid": INTEGER}}, False),
])
def test_on_delete_null_needs_null_in_each_rule_that_may_apply(
    node: Node, name: str, schema: Any, allows: bool
) -> None:
    send(node, "PUT", f"{name}/schema/current", 201, schema)
    send(node, "PUT", f"{name}/references/owner?to=users&on_delete=null", 201 if allows else 409)


def test_a_restore_keeps_a_reference_whose_null_a_rule_may_refuse(node: Node) -> None:
    schema, rule = {"properties": {"owner": {"not": {"type": "null"}}}}, {"to": "users", "on_delete": "null"}
    lines = [
        {"coracle_backup": 10, "revision": 1, "documents": 0},
        {"collection": "older", "schema": json.dumps(schema)},
        {"collection": "older", "references": {"owner": rule}},
        {"end": True, "documents": 0},
    ]
    backup = "".join(json.dumps(line) + "\n" for line in lines)
    answer = node.request("POST", "/v1/collections?existing=replace", backup, {"Content-Type": "application/x-ndjson"})
    assert answer.status == 200, answer.body
    send(node, "PUT", "older/references/owner?to=users&on_delete=null", 200)
    send(node, "PUT", "older/schema/current", 200, schema)


@pytest.mark.parametrize("target,code", [
    ("a", "invalid_parameter"),
    ("a?to=~tokens", "invalid_collection"),
    ("a?to=b&on_delete=restrict", "invalid_parameter"),
    ("id?to=b&on_delete=null", "invalid_parameter"),
    ("a.*?to=b", "invalid_member"),
    ("a,b?to=b", "invalid_member"),
    ("tags[]?to=b", "invalid_member"),
    ("misspelt?to=b", "invalid_field"),
])
def test_bad_declarations(node: Node, target: str, code: str) -> None:
    node.request("PUT", "/v1/collections/strict/schema/current?strict=true", '{"properties":{"a":{}}}')
    assert send(node, "PUT", "strict/references/" + target, 400)["code"] == code


def test_a_limited_token_needs_both_collections(make_cluster: Callable[..., Cluster]) -> None:
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    refer(node, "hidden", "list", "lists")
    rights = json.dumps({"name": "app", "may": "write", "collections": ["cards", "lists"]})
    headers = {"Authorization": "Bearer " + node.request("POST", "/v1/tokens", rights).json()["token"]}
    for path in ("cards/references/a?to=hidden", "cards/references/a?to=x&dry_run=true", "x/references/a?to=lists"):
        send(node, "PUT", path, 403, headers=headers)
    send(node, "PUT", "cards/references/list?to=lists", 201, headers=headers)
    for path, accept in (("/v1/references", "application/json"), ("/v1/collections", "application/x-ndjson")):
        shown = node.get(path, headers=headers | {"Accept": accept}).body
        assert b'"to":"lists"' in shown and b"hidden" not in shown

    backup = '{"coracle_backup":10}\n{"collection":"cards","references":{"a":{"to":"hidden"}}}\n{"end":true}\n'
    restored = node.request("POST", "/v1/collections", backup, headers | {"Content-Type": "application/x-ndjson"})
    assert restored.code == "not_allowed"
    send(node, "GET", "cards/references/a", 404)
