"""Bulk patches and fillings skip the check of documents that are known to be valid. Each case runs on two tables, and
must give the same answers and bytes. The second table counts its fields, so each of its documents is checked."""

import json
from typing import Any, Callable

import pytest
from cluster import Maker
from node import Node

Json = dict[str, Any]
INTEGER, TIME = {"type": "integer"}, {"type": "string", "format": "date-time"}
FIELDS: Json = {"n": INTEGER | {"maximum": 50}, "m": INTEGER | {"maximum": 50}, "at": TIME, "optional": INTEGER,
                "inner": {"type": "object", "properties": {"x": INTEGER}}}
PAID = {"paid": {"type": "boolean", "default": False}}


class Twins:
    def __init__(self, node: Node) -> None:
        self.node = node

    def send(self, method: str, path: str, body: Callable[[str], str | None]) -> Json:
        """Returns the first table's answer, with its status."""
        answers = []
        for table in "quick", "exact":
            text = body(table)
            answer = self.node.request(method, f"/v1/collections/{table}{path}", text and text.encode(),
                                       {"Content-Type": "application/json"})
            fields = json.loads(answer.body.replace(table.encode(), b"table") or "{}")
            stored = self.node.get(f"/v1/collections/{table}?limit=100").body
            answers.append(({k: v for k, v in fields.items() if "revision" not in k}, answer.status, stored))
        assert answers[0] == answers[1]
        return {**answers[0][0], "status": answers[0][1]}

    def declare(self, fields: Json, existing: str = "fill", **keywords: object) -> Json:
        schema = {"type": "object", "properties": fields, **keywords}
        return self.send("PUT", f"/schema/current?table=true&existing={existing}",
                         lambda table: json.dumps(schema | ({"minProperties": 1} if table == "exact" else {})))

    def put(self, name: str, text: str) -> None:
        assert self.send("PUT", f"/{name}", lambda _: text)["status"] < 300

    def patch(self, patch: Json | list[Json]) -> Json:
        return self.send("PATCH", "?id:ne=z&limit=all", lambda _: json.dumps(patch))

    def load(self) -> None:
        self.put("a", '{"n":1,"m":1,"at":"2026-01-01T00:00:00Z","optional":1,"inner":{}}')
        self.put("b", '{"m":2, "n":2 ,"at":"2026-01-01T00:00:00Z","inner":{"x":1}\n}')
        self.put("c", '{"\\u006e":3,"m":40,"inner":{}}')
        self.put("d", '{"n":4,"m":4,"at":"2026-01-01T00:00:00Z","inner":{}}')


def failed_ids(answer: Json) -> list[str]:
    assert answer["changed"] == 0
    return [failure["id"] for failure in answer["failures"]]


@pytest.fixture
def twins(make_cluster: Maker) -> Twins:
    return Twins(make_cluster(1).start().wait_leader())


def test_patches_agree(twins: Twins) -> None:
    twins.declare(FIELDS)
    twins.load()
    patches: list[tuple[Json, bool]] = [
        ({"n": 7}, True), ({"m": 8, "n": 9}, True), ({"n": 51}, False), ({"n": "x"}, False), ({"optional": 2}, True),
        ({"at": "2026-01-01T01:00:00+01:00"}, True), ({"at": "2027-01-01T00:00:00.000Z"}, True), ({"id": "a"}, False),
        ({"optional": None}, True)]
    for patch, passes in patches:
        assert (twins.patch(patch)["status"] == 200) == passes, patch


def operation(op: str, path: str, value: object, **fields: object) -> Json:
    return {"op": op, "path": path, "value": value, **fields}


def test_patches_agree_if_only_their_changes_are_checked(twins: Twins) -> None:
    fields = FIELDS | PAID | {"inner": {"type": "object", "properties": {"x": INTEGER, "y": INTEGER | {"default": 1}}}}
    twins.declare(fields, required=["n", "m"])
    twins.load()
    patches: list[tuple[Json | list[Json], bool]] = [
        ([operation("increment", "/n", 1)], True), ([operation("increment", "/m", 11)], False),
        ([operation("increment", "/n", 0.5)], False), ([operation("increment", "/n", 1, max=4)], False),
        ([operation("compute", "/n", {"plus": ["n", 1]}), operation("compute", "/optional", "n")], True),
        ([operation("compute", "/n", {"times": ["m", 2]})], False), ([operation("add", "/unknown", 1)], False),
        ([operation("add", "/at", "2026-01-01T01:00:00+01:00")], True), ([operation("add", "/inner", {})], True),
        ({"inner": {"x": 2, "y": None}}, True), ({"inner": {"x": "2"}}, False), ({"paid": None}, True),
        ({"m": None}, False), ([{"op": "remove", "path": "/n"}], False), ([], True)]
    for patch, passes in patches:
        assert (twins.patch(patch)["status"] == 200) == passes, patch
        for name in "bc":
            twins.send("PATCH", f"/{name}", lambda _: json.dumps(patch))
        twins.load()


def test_a_transaction_repeats_only_equal_patches(twins: Twins) -> None:
    twins.declare(FIELDS)
    twins.load()
    twice, thrice = ([operation("compute", "/n", {"times": ["m", factor]})] for factor in (2, 3))

    def commit(**patches: list[Json]) -> int:
        operations = [{"method": "patch", "path": f"quick/{name}", "body": body} for name, body in patches.items()]
        return twins.node.request("POST", "/v1/transactions", json.dumps({"operations": operations}).encode(),
                                  {"Content-Type": "application/json"}).status

    assert commit(a=twice, b=twice, c=twice) == 409
    assert commit(a=twice, b=twice, d=thrice) == 200
    assert [row["n"] for row in json.loads(twins.node.get("/v1/collections/quick").body)] == [2, 4, 3, 12]


def test_a_patch_meets_rules_that_span_fields(twins: Twins) -> None:
    rule = {"if": {"properties": {"n": {"const": 7}}}, "then": {"properties": {"m": {"maximum": 3}}}}
    twins.declare(FIELDS, "check", **rule)
    twins.load()
    assert failed_ids(twins.patch({"n": 7})) == ["c", "d"]


@pytest.mark.parametrize("fills", [False, True])
def test_a_kept_document_is_still_refused(twins: Twins, fills: bool) -> None:
    twins.declare(FIELDS)
    twins.load()
    twins.put("d", '{"n":4,"m":45}')
    tighter = FIELDS | {"m": INTEGER | {"maximum": 40}}
    twins.declare(tighter, "keep")
    twins.put("a", '{"n":1,"m":1}')
    if fills:
        assert twins.declare(tighter | PAID)["violations"] == 1
    else:
        assert failed_ids(twins.patch({"n": 7})) == ["d"]
        assert failed_ids(twins.patch([operation("increment", "/n", 1)])) == ["d"]
        assert twins.send("PATCH", "/d", lambda _: '{"n":7}')["status"] == 422


@pytest.mark.parametrize("keeps_reference", [False, True])
def test_a_null_of_a_reference_is_still_refused(twins: Twins, keeps_reference: bool) -> None:
    fields = FIELDS | {"owner": {"type": ["string", "null"], "not": {"const": None}}}
    twins.declare(fields)
    twins.node.request("PUT", "/v1/collections/owners/o", b"{}", {"Content-Type": "application/json"})
    # A node refuses to declare such a reference, but a backup of 0.11.0 may have one.
    references = {"owner": {"to": "owners", "on_delete": "null"}}
    lines = [{"collection": table, "references": references} for table in ("quick", "exact")]
    lines = [{"coracle_backup": 10, "revision": 1, "documents": 0}, *lines, {"end": True, "documents": 0}]
    backup, headers = "".join(json.dumps(line) + "\n" for line in lines), {"Content-Type": "application/x-ndjson"}
    assert twins.node.request("POST", "/v1/collections?existing=replace", backup, headers).status == 200
    twins.put("a", '{"n":1}')
    twins.put("b", '{"n":1,"owner":"o"}')
    assert twins.node.request("DELETE", "/v1/collections/owners/o").status < 300
    for table in () if keeps_reference else ("quick", "exact"):
        assert twins.node.request("DELETE", f"/v1/collections/{table}/references/owner").status < 300

    assert failed_ids(twins.patch({"n": 7})) == ["b"]
    refusal = twins.declare(fields | PAID)
    assert refusal["code"] == "reference_conflict" if keeps_reference else refusal["violations"] == 1


@pytest.mark.parametrize("fields, keywords, passes", [
    (PAID, {}, True),
    (PAID | {"tags": {"type": "array", "default": [1]}}, {"required": ["paid"]}, True),
    ({"note": {"type": ["string", "null"]}}, {"required": ["note"]}, True),
    ({"note": {"type": "string"}}, {}, True),
    ({"note": {"type": "string"}}, {"required": ["note"]}, False),
    (PAID, {"required": ["optional"]}, False),
    (PAID | {"m": INTEGER | {"maximum": 3}}, {}, False),
    ({"optional": INTEGER | {"default": 5}}, {}, True),
    (PAID | {"inner": {"type": "object", "properties": {"x": INTEGER | {"default": 5}}}}, {}, True),
])
def test_fillings_agree(twins: Twins, fields: Json, keywords: Json, passes: bool) -> None:
    twins.declare(FIELDS)
    twins.load()
    twins.declare(FIELDS | fields, "check&dry_run=true", **keywords)
    assert (twins.declare(FIELDS | fields, "fill", **keywords)["status"] == 200) == passes


def test_a_filling_reaches_the_inner_objects_of_a_recursive_table(twins: Twins) -> None:
    fields = FIELDS | {"child": {"$ref": "#"}}
    twins.declare(fields)
    twins.put("a", '{"n":1}')
    twins.put("b", '{"child":{"n":2}}')
    assert twins.declare(fields | PAID)["filled"] == 2


def test_a_filling_keeps_the_values_of_a_field_that_was_allowed(twins: Twins) -> None:
    twins.declare(FIELDS, additionalProperties=True)
    twins.put("a", '{"n":1}')
    twins.put("b", '{"paid":true}')
    assert twins.declare(FIELDS | PAID, additionalProperties=True)["filled"] == 1


def test_a_filling_refuses_a_default_that_must_be_unique(twins: Twins) -> None:
    twins.declare(FIELDS)
    twins.load()
    twins.declare(FIELDS | {"code": INTEGER})
    assert twins.send("PUT", "/indexes/code?unique=true", lambda _: None)["status"] < 300
    assert twins.declare(FIELDS | {"code": INTEGER | {"default": 1}})["violations"] == 3
