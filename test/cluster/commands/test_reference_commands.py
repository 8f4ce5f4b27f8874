"""Goal: `coracle reference` and `coracle declarations` manage references, and one `apply` reaches any file.
Method: real nodes and commands. After each apply, `diff` must find nothing, for the file and for a new dump."""

import json
from collections.abc import Callable
from subprocess import CompletedProcess
from typing import Any

import pytest
from cluster import Cluster
from node import Node
from related import command, indexes_of, send, store

USAGE, MISSING, CONFLICT = 2, 3, 4
CASCADE = {"references": {"list": {"to": "lists", "on_delete": "cascade"}}}
NULL = {"references": {"list": {"to": "lists", "on_delete": "null"}}}
NULLABLE = {"type": ["integer", "null"]}


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    store(node, "lists", [{"id": 1}])
    store(node, "cards", [{"id": 5, "list": 1}])
    return node


def apply(node: Node, cards: Any, *options: str, status: int = 0) -> CompletedProcess[str]:
    file = json.dumps({"collections": {"cards": cards}})
    done = command(node, "declarations", "apply", "-", *options, input=file, status=status)
    if status == 0:
        for text in (file, command(node, "declarations").stdout):
            command(node, "declarations", "diff", "-", input=text)
    return done


def table(**properties: Any) -> dict[str, Any]:
    return {"table": True, "schema": {"properties": {"id": {"type": "integer", "x-serial": True}} | properties}}


def test_the_command_declares_lists_and_removes(node: Node) -> None:
    misspelt = command(node, "reference", "cards", "list", "--to", "list", status=CONFLICT).stderr
    assert "Orphans: 5" in misspelt and "Check its name" in misspelt and "delete" not in misspelt
    command(node, "reference", "cards", "list", "--to", "lists", "--dry-run")
    command(node, "reference", "cards", "list", status=MISSING)
    assert 'collection "list" has no' in command(node, "reference", "list", "--output", "text").stdout
    command(node, "reference", "cards", "list", "--to", "lists", "--on-delete", "null")
    assert json.loads(command(node, "reference").stdout) == send(node, "GET", "cards/references/list", 200)
    listed = command(node, "reference", "cards", "--output", "text").stdout
    assert listed.splitlines()[1].split() == ["cards", "list", "lists", "null", "verified"]
    warnings = command(node, "reference", "cards", "lst", "--to", "lsts").stderr
    assert warnings.count("warning") == 2
    for status in (0, MISSING):
        command(node, "reference", "cards", "list", "--remove", status=status)
    for words in ("cards --remove", "cards a --on-delete null", "cards a --to b --on-delete set", "cards a,b --to b"):
        command(node, "reference", *words.split(), status=USAGE)


def test_the_index_of_a_reference_is_no_difference(node: Node) -> None:
    apply(node, CASCADE)
    assert json.loads(command(node, "declarations").stdout) == {"collections": {"cards": CASCADE}}
    assert "matches" in apply(node, {"references": {"/list": CASCADE["references"]["list"]}}, "--prune").stdout
    apply(node, {}, status=CONFLICT)
    unique = {"list": {"unique": True}}
    for before, after in (({"list,n": {}}, {}), (unique, {}), (unique, {"list": {}})):
        apply(node, {}, "--prune")
        apply(node, CASCADE | {"indexes": before})
        assert indexes_of(node, "cards") == list(before)
        apply(node, CASCADE | {"indexes": after}, "--prune")
        assert indexes_of(node, "cards") == ["list"]


def test_a_field_and_its_reference_begin_and_cease_to_allow_null(node: Node) -> None:
    required, nullable = table(list={"type": "integer"}), table(list=NULLABLE)
    for cards in (required | CASCADE, nullable | NULL, required | CASCADE, nullable | NULL, required):
        apply(node, cards, "--prune")
    assert indexes_of(node, "cards") == ["id"]
    assert "nullable" in apply(node, required | NULL, status=CONFLICT).stderr


def test_an_undo_brings_back_a_reference_that_a_new_declaration_could_not_have(node: Node) -> None:
    path = "cards/references/list"
    send(node, "PUT", "cards/schema/current", 201, {"properties": {"list": {"not": {"type": "null"}}}})
    url = f"/v1/collections/{path}?to=lists&on_delete=null"
    assert node.request("PUT", url).status == 409
    assert node.request("PUT", url, None, {"Prefer": "handling=lenient"}).status == 201
    removal = node.request("DELETE", f"/v1/collections/{path}").header("coracle-revision")
    command(node, "undo", removal, "--data-dir", node.data_dir, "--yes")
    assert send(node, "GET", path, 200)["on_delete"] == "null"


def test_a_wrong_file_changes_nothing(node: Node) -> None:
    for references in ([], {"a": "lists"}, {"a": {}}, {"a": {"to": "b", "on_delete": None}}, {"a.*": {"to": "b"}}):
        assert "line 1" in apply(node, {"references": references}, status=USAGE).stderr
    apply(node, table(list=NULLABLE) | {"references": {"lst": {"to": "lists"}}}, status=USAGE)
    apply(node, {"indexes": {"n": {}}, "references": {"list": {"to": "others"}}}, status=CONFLICT)
    assert json.loads(command(node, "declarations").stdout) == {"collections": {}}


def test_declarations_follow_a_renamed_field_and_go_with_a_removed_one(node: Node) -> None:
    def on(field: str) -> dict[str, Any]:
        reference = {field: NULL["references"]["list"]}
        return {"references": reference, "indexes": {f"text,{field}": {}}, "search": {"fields": {field: 1, "text": 1}}}

    apply(node, table(list=NULLABLE, text={}) | on("list"))
    renamed = table(column=NULLABLE | {"x-renamed-from": "list"}, text={})
    for name, old in on("list").items():
        assert 'write "column"' in apply(node, renamed | {name: old}, "--fill", status=USAGE).stderr
    assert "Made 1 change" in apply(node, renamed | on("column"), "--fill").stdout

    removed = table(text={}) | {"search": {"fields": {"text": 1}}}
    removed["schema"]["x-removed"] = ["column"]
    assert "--prune" in apply(node, removed, "--fill", status=CONFLICT).stderr
    apply(node, removed, "--prune", status=CONFLICT)
    send(node, "GET", "cards/references/column", 200)
    apply(node, removed, "--fill", "--prune")
    assert send(node, "GET", "cards/5", 200) == {"id": 5} and indexes_of(node, "cards") == ["id"]


def test_keywords_stay_notes_until_the_file_says_otherwise(node: Node) -> None:
    cards = table(list=NULLABLE)
    apply(node, cards | {"extended": False})
    assert "only as notes" in apply(node, cards).stderr
    assert "+ extended" in apply(node, cards | {"extended": True}).stdout
    assert send(node, "POST", "cards", 201, {})["id"] == 6
