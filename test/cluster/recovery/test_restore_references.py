"""Goal: references survive backups, restarts and recovery, and none counts as verified while it may have orphans.
Method: real nodes. A restore whose body is held back shows the state while it runs."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from client import Answer, request_bytes, wait_until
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
def test_a_child_waits_for_its_parent_and_the_reference_stays_verified(node: Node, is_interrupted: bool) -> None:
    refer(node, "cards", "list", "lists")
    backup = backup_with(card(3, 7), card(1, None), {"collection": "lists", "document": {"id": 7}})
    request = request_bytes("POST", RESTORE, backup, NDJSON)
    cut = request.index(b'{"collection": "lists"')
    with node.connect() as connection:
        connection.send(request[:cut])
        wait_until("a card is stored", lambda: "cards/1" in documents_of(node))
        assert "cards/3" not in documents_of(node) and "unverified" not in send(node, "GET", REFERENCE, 200)
        if not is_interrupted:
            connection.send(request[cut:])
            assert connection.answer().json() == {"documents": 3, "created": 3, "replaced": 0}
    assert "unverified" not in send(node, "GET", REFERENCE, 200)
    assert ("cards/3" in documents_of(node)) != is_interrupted


def test_no_request_verifies_a_reference_that_may_get_orphans(node: Node) -> None:
    """The backup's reference will replace the cluster's, so its children need no list."""
    refer(node, "cards", "list", "lists")
    refer(node, "untouched", "list", "lists")
    other = {"collection": "cards", "references": {"list": {"to": "boards"}}}
    request = request_bytes("POST", RESTORE, backup_with(other, card(1, 7)), NDJSON)
    with node.connect() as connection:
        connection.send(request[:request.index(b'{"end"')])
        wait_until("the child is stored", lambda: "cards/1" in documents_of(node))
        assert [each.get("unverified") for each in node.get("/v1/references").json()] == [True, None]
        send(node, "PUT", "cards/2", 409, {"list": 7})
        send(node, "PUT", "lists/7", 201, {})
        problem = send(node, "PUT", REFERENCE + "?to=lists&on_delete=cascade", 409)
        assert (problem["code"], problem["unverified"]) == ("write_conflict", True)
    assert "unverified" in send(node, "GET", REFERENCE, 200)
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


def rejections_of(node: Node, backup: str, path: str = RESTORE) -> dict[str, str]:
    answer = node.request("POST", path, backup, NDJSON).json()
    assert "unverified_references" not in answer, answer
    return {each["id"]: each["detail"] for each in answer.get("rejections", [])}


def test_chains_and_cycles_are_restored_unless_they_hang_on_nothing(node: Node) -> None:
    """Each child comes before its parent, and the chains are longer than a restore has rounds."""
    refer(node, "cards", "list", "cards")
    refer(node, "cards", "other", "cards")
    sound = [card(n, n + 1) for n in range(1, 50)] + [card(50, None), card(60, 61), card(61, 60), card(62, 62)]
    lost = [card(n, n + 1) for n in range(100, 150)] + [card(160, 161), card(161, 160), card(170, True)]
    lost[-2]["document"]["other"] = 100
    for path in (RESTORE + "&dry_run=true", RESTORE):
        rejected = rejections_of(node, backup_with(*lost, *sound), path)
        assert rejected.keys() == {str(line["document"]["id"]) for line in lost}
    assert list(documents_of(node).values()) == sorted((line["document"] for line in sound), key=lambda d: str(d["id"]))


@pytest.mark.parametrize("length, last_parent", [(3, 1), (50, None), (50, 1)])
@pytest.mark.parametrize("rival", [{"id": 900, "name": "taken"}, None], ids=["stored", "restored"])
def test_a_unique_index_leaves_no_orphan_in_a_cycle_or_a_long_chain(node: Node, length: int, last_parent: Any,
                                                                    rival: Any) -> None:  # fmt: skip
    """Card 3 cannot have its name, which a stored card has, or the card of an earlier cycle."""
    refer(node, "cards", "list", "cards")
    send(node, "PUT", "cards/indexes/name?unique=true", 201)
    sound = [card(100, 101), card(101, 100)]
    chain = [card(n, n + 1) for n in range(1, length)] + [card(length, last_parent)]
    chain[2]["document"]["name"] = "taken"
    if rival:
        store(node, "cards", [rival])
    else:
        sound[0]["document"]["name"] = "taken"

    rejected = rejections_of(node, backup_with(*sound, *chain))
    assert rejected.keys() == {str(n) for n in range(1, (length if last_parent else 3) + 1)}
    assert "the unique index name" in rejected["3"] and "cards/101" in documents_of(node)
    assert "unverified" not in send(node, "GET", REFERENCE, 200)
    send(node, "DELETE", "cards/indexes/name", 204)
    assert rejections_of(node, backup_with(*sound, *chain)) == {}


def test_a_repeat_lets_in_only_the_orphans_that_both_sides_have_had(node: Node) -> None:
    """An interrupted restore has left the reference unverified."""
    refer(node, "cards", "list", "lists")

    def repeat(*lines: Any) -> Answer:
        other = {"collection": "cards", "references": {"list": {"to": "boards"}}}
        cut = backup_with(other, card(1, None)).rpartition('{"end"')[0]
        assert node.request("POST", RESTORE, cut, NDJSON).code == "incomplete_backup"
        assert send(node, "GET", REFERENCE, 200)["unverified"]
        return node.request("POST", RESTORE, backup_with(*lines), NDJSON)

    assert repeat(references("cascade"), card(5, 7)).code == "reference_missing"
    unverified = references("cascade")
    unverified["references"]["list"]["unverified"] = True
    assert repeat(unverified, card(5, 7)).status == 200
    assert repeat(card(5, 7)).status == 200, "it is no new orphan"


@pytest.mark.long
def test_more_children_than_the_node_can_hold_come_before_their_parents(node: Node) -> None:
    refer(node, "cards", "list", "lists")
    cards = [{"collection": "cards", "document": {"id": n, "list": 7, "text": "x" * 500_000}} for n in range(150)]
    parent = {"collection": "lists", "document": {"id": 7}}
    backup = backup_with(references("cascade"), *cards, parent)

    # Although the backup has the parent, the cluster may reject it.
    send(node, "PUT", "lists/schema/current?strict=true", 201, {"required": ["title"]})
    assert len(rejections_of(node, backup)) == 150 and documents_of(node) == {}
    send(node, "DELETE", "lists/schema/current", 204)

    (detail,) = set(rejections_of(node, backup).values())
    assert "Restore the backup again" in detail and "remove the reference first" in detail
    assert rejections_of(node, backup) == {}

    for collection in ("cards", "lists"):
        send(node, "DELETE", collection + "?drop=true", 204)
    send(node, "DELETE", REFERENCE, 204)
    assert rejections_of(node, backup) == {} and "unverified" not in send(node, "GET", REFERENCE, 200)


def test_orphans_of_one_reference_do_not_stop_the_verification_of_others(node: Node) -> None:
    orphan = {"collection": "cards", "document": {"id": 5, "list": 7, "owner": 8}}
    both = {"collection": "cards", "references": {"list": {"to": "lists"}, "owner": {"to": "users"}}}
    command(node, "restore", "-", input=backup_with(both, orphan))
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
