"""Goal: a transaction of 1,000 writes and 1,000 checks works with keys, indexes, schemas, changes and undo."""

import json

from documents import wait_same
from lines import export_lines
from recovery.test_undo import ITEMS, fill, ok, undo

N = 1000
NUMBERS = {f"d{n:03}": n for n in range(N)}
CHECKS = [{"method": "check", "path": f"items/{name}", "if_match": "*"} for name in NUMBERS]
SHIFTS = [{"method": "patch", "path": f"items/{name}", "body": {"n": n + 1}} for name, n in NUMBERS.items()]
DELETES = [{"method": "delete", "path": f"items/{name}"} for name in NUMBERS]


def transact(node, operations, key=None):
    headers = {"Idempotency-Key": key} if key else {}
    return node.request("POST", "/v1/transactions", json.dumps({"operations": operations}), headers)


def test_outcomes_and_their_replays_through_a_follower(make_cluster):
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, (follower, _) = cluster.wait_formed()
    ok(leader.request("PUT", ITEMS + "/indexes/n?unique=true"))
    ok(leader.request("PUT", ITEMS + "/schema/current", '{"properties":{"n":{"type":"integer"}}}'))
    fill(leader, NUMBERS)
    original = export_lines(leader, "items")
    for at, mistake, code in (
        (127, {"path": "items/none"}, "precondition_failed"),
        (128, {"path": "items/none"}, "precondition_failed"),  # In its old place in a note, 128 means no operation.
        (1998, {"body": {"n": "text"}}, "schema_violated"),
        (1999, {"body": {"n": 1}}, "not_unique"),
    ):
        operations = CHECKS + SHIFTS
        operations[at] = operations[at] | mistake
        for replayed in (None, "true"):
            reply = transact(follower, operations, str(at))
            assert (reply.json()["operation"], reply.json()["problem"]["code"]) == (at, code)
            assert reply.headers.get("idempotency-replayed") == replayed
    assert transact(follower, SHIFTS[:-1] + DELETES[:1]).json()["code"] == "duplicate_operation"
    assert export_lines(leader, "items") == original

    first, again = (ok(transact(follower, CHECKS + SHIFTS, "good")) for _ in range(2))
    assert [each["body"]["n"] for each in first.json()["results"][N:]] == list(range(1, N + 1))
    assert again.headers["etag"] == first.headers["etag"]
    assert follower.get(ITEMS + "?n:lte=1").json() == [{"id": "d000", "n": 1}]
    wait_same(cluster.nodes)


def test_it_is_followed_and_undone_as_one(make_cluster):
    node = make_cluster(1).start().wait_leader()
    ok(node.request("PUT", ITEMS + "/indexes/n?unique=true"))
    fill(node, NUMBERS)
    before = node.get("/v1/changes?collection=items&since=0").json()["position"]
    original = export_lines(node, "items")
    deleted = ok(transact(node, DELETES)).revision
    changes = node.get(f"/v1/changes?collection=items&since={before}").json()["changes"]
    assert [(each["id"], each["revision"]) for each in changes] == [(name, deleted) for name in NUMBERS]

    assert undo(node, deleted) == {"restore": N, "written": N}
    assert node.view()["applied"] == deleted + 1
    node.kill()
    node.start().wait_ready()
    assert export_lines(node, "items") == original
