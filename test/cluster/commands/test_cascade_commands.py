"""Goal: `coracle delete` tells what goes with a delete, and one `coracle undo` brings it all back, but never cascades.
Method: real nodes and commands. CORACLE_DESCENDANTS sets the size of the cascade whose leader is killed."""

import json
import os
import random
import re
import shlex
import time
from collections.abc import Callable
from typing import Any

import pytest
from client import wait_until
from cluster import Cluster
from commands.test_bulk_commands import Proxy
from fake_node import FakeNode
from node import Node
from process import begin
from related import command, documents_of, refer, send, store
from terminal import Terminal

pytestmark = pytest.mark.long

CONFLICT = 4
DESCENDANTS = int(os.environ.get("CORACLE_DESCENDANTS", 10_500))
SEEDS = int(os.environ.get("CORACLE_CASCADE_SEEDS", 1))


def declare_wall(node: Node) -> Node:
    """The names sort children before their parents. A wall's cover closes a cycle."""
    refer(node, "lists", "wall", "walls")
    refer(node, "cards", "list", "lists")
    refer(node, "cards", "after", "cards")
    refer(node, "walls", "cover", "cards", "null")
    refer(node, "alerts", "card", "cards", "null")
    return node


def fill_wall(node: Node, cards_n: int, text: str = "") -> None:
    store(node, "walls", [{"id": 1}, {"id": 2}])
    store(node, "lists", [{"id": n, "wall": 1} for n in range(3)] + [{"id": 9, "wall": 2}])
    store(node, "cards", [{"id": n, "list": n % 3, "text": text} for n in range(cards_n)])
    store(node, "alerts", [{"id": "a", "card": 0}, {"id": "b", "card": "1"}])
    send(node, "PATCH", "walls/1", 200, {"cover": 2})


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return declare_wall(make_cluster(1, ["--expect", "1"]).start().wait_leader())


def revision_of(node: Node) -> int:
    return int(node.get("/v1/references").header("coracle-revision"))


def undo(node: Node, *words: Any, **more: Any) -> Any:
    options = ("--data-dir", node.data_dir, "--yes", "--output", "json")
    return json.loads(command(node, "undo", *words, *options, **more).stdout)


def transact(node: Node, documents: dict[str, Any]) -> None:
    operations = [{"method": "put", "path": path, "body": body} for path, body in documents.items()]
    response = node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
    assert response.status == 200, response.body


def test_a_delete_counts_by_collection_and_prints_its_undo(node: Node) -> None:
    fill_wall(node, 5)
    before = documents_of(node)
    counts = {"cascaded": {"cards": 5, "lists": 3}, "nulled": {"alerts": 2}}
    for selection in (["1"], ["--where", "cover:eq=2"]):
        assert json.loads(command(node, "delete", "walls", *selection, "--dry-run").stdout).items() >= counts.items()
    text = command(node, "delete", "walls", "1", "--dry-run", "--output", "text").stdout
    assert "5 documents of cards" in text and "null in:\n  2 documents of alerts" in text
    assert documents_of(node) == before

    deleted = json.loads(command(node, "delete", "walls", "--where", "id:exists=true", "--yes").stdout)
    assert documents_of(node).keys() == {"alerts/a", "alerts/b"}
    undo(node, *shlex.split(deleted["undo"])[2:])
    assert documents_of(node) == before


def test_a_terminal_asks_before_one_delete_cascades(node: Node) -> None:
    fill_wall(node, 5)
    assert Terminal(node.folder, "delete", "cards", "4", "--node", node.address).end(b"")[0] == 0
    for answer, status in ((b"n\n", 200), (b"y\n", 404)):
        terminal = Terminal(node.folder, "delete", "walls", "1", "--node", node.address)
        terminal.wait("Continue?")
        terminal.end(answer)
        assert "4 documents of cards" in terminal.text
        send(node, "GET", "cards/0", status)
    assert re.search(r"coracle undo \d+ ", terminal.text)


def test_matches_that_go_with_another_match_cost_few_requests(node: Node) -> None:
    store(node, "cards", [{"id": n, "after": 0 if n % 2 else None} for n in range(1500)])
    command(node, "drop", "cards", "--dry-run")  # children in the same collection refuse no drop
    start = revision_of(node)
    report = json.loads(command(node, "delete", "cards", "--where", "id:exists=true", "--yes").stdout)
    assert report["changed"] + report["skipped"] == 1500 and documents_of(node) == {}
    assert revision_of(node) - start < 20
    assert "cascaded" not in report, "each child is a match, and counts only as that"


def test_a_refusing_child_stops_the_command_before_any_delete(node: Node) -> None:
    fill_wall(node, 3)
    refer(node, "bills", "list", "lists", "refuse")
    store(node, "bills", [{"id": "unpaid", "list": 9}])
    before = documents_of(node)
    for words in (["2"], ["2", "--dry-run"], ["--where", "id:exists=true", "--yes"]):
        assert "unpaid" in command(node, "delete", "walls", *words, status=CONFLICT).stderr
    command(node, "drop", "walls", "--yes", status=CONFLICT)
    assert "4 documents of lists" in command(node, "drop", "walls", "--dry-run", status=CONFLICT).stderr
    command(node, "put", "cards", "7", '{"list":77}', status=CONFLICT)
    assert documents_of(node) == before


ADVICE = {
    "store_full": (507, "The size includes cascades and nulls, which a bulk delete with atomic=false writes in parts."),
    "busy": (503, "Try again, delete in parts with atomic=false, delete some of the children first."),
}


@pytest.mark.parametrize("code", ADVICE)
@pytest.mark.parametrize("selection", [["1"], ["--where", "id:exists=true"]], ids=["id", "where"])
def test_a_node_that_is_short_of_memory_gets_parts(
    node: Node, fake_node: Callable[..., FakeNode], selection: list[str], code: str
) -> None:
    """A proxy stands for that node. At first it refuses the parts too."""
    status, advice = ADVICE[code]
    takes_parts = False

    def refusal(status: int, code: str) -> Any:
        return status, {"type": "about:blank", "code": code, "detail": f"No memory. {advice}"}, {}

    class ShortOfMemory(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> Any:
            method, path = request
            if "atomic=false" in path and not takes_parts:
                return refusal(507, "store_full")
            is_atomic = path == "/v1/transactions" or (method == "DELETE" and "limit=all" not in path)
            return refusal(status, code) if is_atomic else super().get(request, default)

    fill_wall(node, 5)
    words = ("delete", "walls", *selection, "--yes", "--atomic=false")
    address = ShortOfMemory(fake_node("p"), node, lambda _: False).address
    errors = command(node, *words, status=1, CORACLE_NODE=address).stderr
    assert "No memory." in errors and "atomic" not in errors
    takes_parts = True
    report = json.loads(command(node, *words, CORACLE_NODE=address).stdout)
    assert report["changed"] == report["matched"] and "cards/0" not in documents_of(node)


def test_an_undo_brings_back_a_cascade_that_is_larger_than_a_request(node: Node) -> None:
    fill_wall(node, 300, "x" * 5000)
    transact(node, {f"cards/ring{n}": {"list": 0, "after": f"ring{(n + 1) % 200}"} for n in range(200)})
    transact(node, {f"cards/{n}": {"list": 1, "after": n + 1 if n < 799 else None} for n in range(500, 800)})
    before = documents_of(node)
    command(node, "delete", "walls", "1")
    revision = revision_of(node)
    assert json.loads(command(node, "history", "--json").stdout)["changes"][-1]["number"] == revision
    assert undo(node, "walls", "--to", revision - 1, "--dry-run")["splits_transactions"]
    send(node, "PATCH", "alerts/a", 200, {"seen": True})
    before["alerts/a"]["seen"] = True
    assert undo(node, revision)["result"]["written"] == 806
    assert documents_of(node) == before
    assert 2 < revision_of(node) - revision < 20


def test_an_undo_of_inserts_deletes_children_first_and_never_cascades(node: Node) -> None:
    start = revision_of(node)
    fill_wall(node, 300)
    transact(node, {"lists/8": {"wall": 2}, "cards/x": {"list": 8}})
    mistake = ("--token", "anyone", "--to", start, "--until", revision_of(node))
    send(node, "PUT", "cards/later", 201, {"list": 9})
    reasons = {each["id"]: each["reason"] for each in undo(node, *mistake, status=CONFLICT)["failures"]}
    assert reasons == {
        "9": "cards/later refers to it, and an undo never cascades", "2": "its child lists/9 was left as it is",
    }
    assert documents_of(node).keys() == {"walls/2", "lists/9", "cards/later"}


def test_an_undo_gives_no_children_to_a_document_that_took_their_parents_id(node: Node) -> None:
    fill_wall(node, 6)
    before = documents_of(node)
    send(node, "DELETE", "walls/1", 204)
    deletion = revision_of(node)
    send(node, "PUT", "walls/1", 201, {"owner": "another"})
    creation, taken = revision_of(node), documents_of(node)
    assert undo(node, deletion, status=CONFLICT)["result"]["rejected"] == 11
    assert documents_of(node) == taken
    undo(node, creation)
    undo(node, deletion)
    assert documents_of(node) == before

    # A field that became null stays so, until the user names the child's collection.
    send(node, "DELETE", "cards/0", 204)
    deletion = revision_of(node)
    send(node, "PUT", "cards/0", 201, {"text": "another"})
    assert undo(node, deletion, status=CONFLICT)["result"]["rejected"] == 1
    assert undo(node, deletion, "--tables=alerts")["result"]["written"] == 1

    # An equal document is the old parent.
    send(node, "DELETE", "walls/2", 204)
    deletion = revision_of(node)
    store(node, "walls", [{"id": 2}])
    assert undo(node, deletion)["result"]["written"] == 1


def test_the_children_of_a_rejected_parent_wait_for_the_next_undo(node: Node) -> None:
    fill_wall(node, 30)
    send(node, "PUT", "lists/indexes/name?unique=true", 201)
    send(node, "PATCH", "lists/0", 200, {"name": "todo"})
    before = documents_of(node)
    send(node, "DELETE", "walls/1", 204)
    revision = revision_of(node)
    send(node, "PUT", "lists/new", 201, {"name": "todo"})
    result = undo(node, revision, status=CONFLICT)["result"]
    assert (result["not_unique"], result["rejected"]) == (1, 11)
    send(node, "DELETE", "lists/new", 204)
    undo(node, revision)
    assert documents_of(node) == before


@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_writes_with_unique_values_are_undone(node: Node, seed: int) -> None:
    """The orders that transactions, references and a unique index ask for may contradict each other."""
    chance, ids = random.Random(seed), range(400)
    things = [{"id": n, "name": n, "up": n // 3 if n > 30 else None, "see": chance.choice(ids)} for n in ids]
    store(node, "things", things)
    refer(node, "things", "up", "things")
    refer(node, "things", "see", "things", "null")
    send(node, "PUT", "things/indexes/name?unique=true", 201)
    before, start = documents_of(node), revision_of(node)

    def operation(n: int) -> Any:
        body = {"id": n, "name": chance.randrange(600), chance.choice(["up", "see"]): chance.randrange(500)}
        return {"path": f"things/{n}"} | chance.choice([{"method": "put", "body": body}] * 3 + [{"method": "delete"}])

    with node.connect() as connection:
        for _ in range(400):
            operations = [operation(n) for n in chance.sample(range(500), chance.choice([1, 1, 2]))]
            connection.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
    options = ["--delete-new"] if seed % 2 else ["--token", "anyone"]
    assert undo(node, "things", "--to", start, *options)["result"]["written"] > 128
    assert documents_of(node) == before


@pytest.mark.parametrize("n,text_bytes", [(1001, 0), (3, 400_000)])
def test_a_cycle_that_exceeds_a_request_names_its_remedy(node: Node, n: int, text_bytes: int) -> None:
    store(node, "ring", [{"id": i, "next": (i + 1) % n, "text": "x" * text_bytes} for i in range(n)])
    refer(node, "ring", "next", "ring")
    send(node, "DELETE", "ring/0", 204)
    revision = revision_of(node)
    assert "remove one of these" in undo(node, revision, status=CONFLICT)["failures"][0]["reason"]
    command(node, "reference", "ring", "next", "--remove")
    assert undo(node, revision)["result"]["written"] == n


@pytest.mark.elections
@pytest.mark.limit_s(300)
def test_a_large_delete_survives_its_leader_and_is_undone(make_cluster: Callable[..., Cluster], measured: Any) -> None:
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    fill_wall(declare_wall(leader), DESCENDANTS)
    before = documents_of(leader)
    for selection in (["1"], ["--where", "cover:eq=2", "--yes"]):
        assert "--atomic=false" in command(leader, "delete", "walls", *selection, status=CONFLICT).stderr
    assert documents_of(leader) == before

    start = revision_of(leader)
    addresses = ",".join(node.address for node in [leader, *followers])
    with begin(leader.folder, "delete", "walls", "1", "--atomic=false", "--node", addresses) as deletion:
        wait_until("the first parts are deleted", lambda: revision_of(leader) > start + 2)
        leader.kill()
        output, errors = deletion.communicate(timeout=120)
    assert deletion.returncode == 0 and json.loads(output)["changed"] == 1, errors
    leader = cluster.wait_leader(followers)
    assert documents_of(leader).keys() == {"walls/2", "lists/9", "alerts/a", "alerts/b"}

    term, began = leader.view()["term"], time.monotonic()
    undo(leader, start + 2, timeout=120)
    measured(f"undo of {DESCENDANTS} descendants: {time.monotonic() - began:.2f} s")
    assert documents_of(leader) == before and leader.view()["term"] == term
