"""Goal: references survive backups, restarts and recovery, and none counts as verified while it may have orphans.
Method: real nodes. A restore whose body is held back shows the state while it runs."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from client import request_bytes, wait_until
from cluster import Cluster
from node import Node
from related import command, documents_of, refer, send, store

NDJSON = {"Content-Type": "application/x-ndjson"}
RESTORE = "/v1/collections?existing=replace"
REFERENCE = "cards/references/list"
CONFLICT = 4


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return make_cluster(1, ["--expect", "1", "--compact-bytes", "20000"]).start().wait_leader()


def backup_with(*lines: Any) -> str:
    n = sum("document" in line for line in lines)
    whole = [{"coracle_backup": 10, "documents": n}, *lines, {"end": True, "documents": n}]
    return "".join(json.dumps(line) + "\n" for line in whole)


def card(number: int, parent: Any) -> Any:
    return {"collection": "cards", "document": {"id": number, "list": parent}}


def references(on_delete: str, field: str = "list") -> Any:
    return {"collection": "cards", "references": {field: {"to": "lists", "on_delete": on_delete}}}


def test_backups_snapshots_and_recovery_keep_references(node: Node, make_cluster: Callable[..., Cluster]) -> None:
    store(node, "lists", [{"id": 1}])
    refer(node, "cards", "list", "lists")
    store(node, "cards", [{"id": n, "list": 1} for n in range(1000)])
    declared = node.get("/v1/references").json()
    command(node, "backup", node.folder / "backup")

    other = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    assert "References added: cards/list" in command(other, "restore", node.folder / "backup").stdout
    assert documents_of(other) == documents_of(node) and other.get("/v1/references").json() == declared

    wait_until("a snapshot has them", lambda: "have references" in command(node, "inspect", node.data_dir).stdout)
    revision = node.view()["applied"]
    send(node, "DELETE", REFERENCE, 204)
    node.stop()
    other.stop()
    other.wipe()
    command(node, "recover", node.data_dir, "--until", revision, "--into", other.data_dir)
    other.start().wait_ready()
    assert other.get("/v1/references").json() == declared
    assert send(other, "PUT", "cards/new", 409, {"list": 2})["code"] == "reference_missing"


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_reference_is_unverified_while_a_restore_runs(node: Node, is_interrupted: bool) -> None:
    refer(node, "cards", "list", "lists")
    refer(node, "untouched", "list", "lists")
    backup = backup_with(card(1, 7), {"collection": "lists", "document": {"id": 7}})
    request = request_bytes("POST", RESTORE, backup, NDJSON)
    cut = request.index(b'{"collection": "lists"')
    with node.connect() as connection:
        connection.send(request[:cut])
        wait_until("the child is stored", lambda: "cards/1" in documents_of(node))
        assert [each.get("unverified") for each in node.get("/v1/references").json()] == [True, None]
        send(node, "PUT", "cards/2", 409, {"list": 7})
        send(node, "PUT", "lists/7", 201, {})
        problem = send(node, "PUT", REFERENCE + "?to=lists&on_delete=cascade", 409)
        assert (problem["code"], problem["unverified"]) == ("write_conflict", True)
        if not is_interrupted:
            connection.send(request[cut:])
            assert connection.answer().json() == {"documents": 2, "created": 1, "replaced": 1}
    assert ("unverified" in send(node, "GET", REFERENCE, 200)) == is_interrupted
    command(node, "reference", "--verify")
    assert "unverified" not in send(node, "GET", REFERENCE, 200)


def test_orphans_stay_and_are_reported_until_they_are_corrected(node: Node) -> None:
    restored = command(node, "restore", "-", "--output", "json", input=backup_with(references("cascade"), card(5, 7)))
    assert json.loads(restored.stdout)["unverified_references"][0]["documents"] == [{"id": "5"}]
    assert "The first orphans: 5" in restored.stderr and "cards/5" in documents_of(node)
    assert "coracle reference --verify cards list" in " ".join(command(node, "status", status=None).stdout.split())
    file = command(node, "declarations").stdout
    assert "verify the reference list" in command(node, "declarations", "diff", "-", input=file, status=CONFLICT).stdout
    assert "Orphans: 5" in command(node, "reference", "--verify", "cards", "list", status=CONFLICT).stderr
    send(node, "PUT", "lists/7", 201, {})
    command(node, "declarations", "apply", "-", input=file)
    assert "unverified" not in command(node, "status", status=None).stdout


def test_orphans_of_one_reference_do_not_stop_the_verification_of_others(node: Node) -> None:
    send(node, "PUT", "cards/references/owner?to=users", 201)
    orphan = {"collection": "cards", "document": {"id": 5, "list": 7, "owner": 8}}
    command(node, "restore", "-", "--existing", "replace", input=backup_with(references("cascade"), orphan))
    assert command(node, "reference", "--verify", status=CONFLICT).stderr.count("Orphans: 5") == 2
    send(node, "PUT", "users/8", 201, {})
    command(node, "reference", "--verify", status=CONFLICT)
    assert [each.get("unverified") for each in node.get("/v1/references").json()] == [True, None]


def test_a_restore_replaces_a_reference_together_with_its_schema(node: Node) -> None:
    outcomes = []
    for on_delete, types in (("null", ["integer", "null"]), ("cascade", "integer")) * 2:
        schema = {"collection": "cards", "schema": json.dumps({"properties": {"list": {"type": types}}})}
        response = node.request("POST", RESTORE, backup_with(schema, references(on_delete)), NDJSON)
        assert response.status == 200 and send(node, "GET", REFERENCE, 200)["on_delete"] == on_delete, response.body
        outcomes.append(response.json()["reference_outcomes"]["cards/list"])
    assert outcomes == ["added", "replaced", "replaced", "replaced"]
    kept = node.request("POST", "/v1/collections", backup_with(references("refuse")), NDJSON)
    assert kept.json()["reference_outcomes"] == {"cards/list": "kept"}


def test_a_restore_lets_no_parent_expire(node: Node) -> None:
    backup = backup_with(references("cascade"), {"collection": "lists", "expires_in": 600, "document": {"id": 7}})
    assert node.request("POST", RESTORE, backup, NDJSON).code == "parent_cannot_expire"
    send(node, "DELETE", "lists/7", 204)
    refer(node, "cards", "list", "lists")
    assert node.request("POST", RESTORE, backup, NDJSON).code == "parent_cannot_expire"
    assert documents_of(node) == {}


def test_bad_lines_are_refused(node: Node) -> None:
    bad = [references("restrict"), references("null", "id"), references("cascade", "a.*"), references("cascade", "")]
    for line in bad + [{"collection": "cards", "references": value} for value in ([], {"a": {}}, {"a": "lists"})]:
        assert node.request("POST", RESTORE, backup_with(line), NDJSON).code == "invalid_backup", line
    assert node.get("/v1/references").json() == []
