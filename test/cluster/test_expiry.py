"""Documents expire by the real clock: not before their time, on every node, and across restarts."""

import json
import time

import pytest
from client import wait_until
from lines import import_lines

ITEMS = "/v1/collections/items"
LEFT = "coracle-expires-in"


def wait_gone(node, document_id):
    """When a read first said so."""
    wait_until(f"{document_id} expires", lambda: node.get(f"{ITEMS}/{document_id}").status == 404)
    return time.monotonic()


def test_what_expires_and_what_stays(trio):
    """Goal: whichever way a document was written, it is there for all of its second, and gone some time later, for
    readers of a follower too; one that was written or renewed since is not."""
    leader, (follower, _) = trio.wait_formed()
    begin = time.monotonic()
    for document_id in ("put", "patched", "renewed", "replaced"):
        answer = leader.request("PUT", f"{ITEMS}/{document_id}?expires_in=1", "{}")
        assert (answer.status, answer.header(LEFT)) == (201, "1"), answer
    operation = {"method": "post", "path": "items", "expires_in": 1, "body": {"id": "of a transaction"}}
    assert leader.request("POST", "/v1/transactions", json.dumps({"operations": [operation]})).status == 200
    import_lines(leader, "items", b'{"id":"imported"}\n', "expires_in=1")
    assert leader.request("PATCH", f"{ITEMS}/patched", '{"n":1}').header(LEFT) == "1"
    assert leader.request("PATCH", f"{ITEMS}/renewed?expires_in=100", "{}").header(LEFT) == "100"
    assert leader.put("replaced", "{}").header(LEFT) is None
    for document_id in ("put", "patched", "of%20a%20transaction", "imported"):
        assert wait_gone(follower, document_id) >= begin + 1, document_id
    assert [document["id"] for document in follower.get(ITEMS).json()] == ["renewed", "replaced"]
    assert 1 < int(follower.get(f"{ITEMS}/renewed").header(LEFT)) <= 100
    assert follower.get(f"{ITEMS}/replaced").header(LEFT) is None


def left_of(node, document_id):
    """Seconds, rounded up; 0: it is gone."""
    answer = wait_until("a read is answered", lambda: (a := node.get(f"{ITEMS}/{document_id}")).status < 500 and a)
    return int(answer.header(LEFT)) if answer.status == 200 else 0


def test_time_goes_on_over_restarts(trio):
    """Goal: all nodes are restarted, one after the other, and the lock has lived as long as it has."""
    leader, followers = trio.wait_formed()
    assert leader.request("PUT", f"{ITEMS}/lock?expires_in=60", "{}").status == 201
    time.sleep(2.1)
    for node in (*followers, leader):
        assert node.stop() == 0
        node.start()
        trio.wait_formed()
    assert 0 < left_of(trio.wait_leader(), "lock") <= 58


@pytest.mark.parametrize("has_hung", [False, True])
def test_time_goes_on_in_a_node_alone(make_cluster, has_hung):
    """Goal: it is stopped and started, and does not begin to count anew, even if it had no processor just before."""
    node = make_cluster(1).start().wait_leader()
    assert node.request("PUT", f"{ITEMS}/lock?expires_in=60", "{}").status == 201
    if has_hung:
        node.pause()
    time.sleep(1.1)
    node.terminate()
    if has_hung:
        node.resume()
    assert node.exit_status() == 0
    node.start()
    assert 0 < left_of(node, "lock") <= 59
