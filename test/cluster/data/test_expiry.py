"""Documents expire by the real clock: not before their time, on every node, and across restarts."""

import json
import time

import pytest
from client import DEADLINE_S, wait_until
from lines import import_lines

ITEMS = "/v1/collections/items"
LEFT = "coracle-expires-in"


def wait_gone(node, document_id):
    """When a read first said so."""
    wait_until(f"{document_id} expires", lambda: node.get(f"{ITEMS}/{document_id}").status == 404)
    return time.monotonic()


def within_its_second(node, document_id, method, body=None, query=""):
    """Stores a document for one second, and returns the response to a request within that second. A busy machine can
    miss the second. Only the clock decides on another attempt, never the response."""
    path, deadline = f"{ITEMS}/{document_id}", time.monotonic() + DEADLINE_S
    while (begin := time.monotonic()) < deadline:
        created = node.request("PUT", f"{path}?expires_in=1", "{}")
        answer = node.request(method, path + query, body)
        if time.monotonic() < begin + 1:
            assert (created.status, created.header(LEFT), answer.status) == (201, "1", 200), (created, answer)
            return answer
        assert node.request("DELETE", path).status in (204, 404)
    pytest.fail("two requests never fitted into one second")


def test_what_expires_and_what_stays(trio):
    """Goal: whichever way a document was written, it is there for all of its second, and gone some time later, for
    readers of a follower too; one that was written or renewed since is not."""
    leader, (follower, _) = trio.wait_formed()
    begin = time.monotonic()
    assert within_its_second(leader, "patched", "PATCH", '{"n":1}').header(LEFT) == "1"
    assert within_its_second(leader, "renewed", "PATCH", "{}", "?expires_in=100").header(LEFT) == "100"
    assert within_its_second(leader, "replaced", "PUT", "{}").header(LEFT) is None
    assert within_its_second(leader, "put", "GET").header(LEFT) == "1"
    operation = {"method": "post", "path": "items", "expires_in": 1, "body": {"id": "of a transaction"}}
    assert leader.request("POST", "/v1/transactions", json.dumps({"operations": [operation]})).status == 200
    import_lines(leader, "items", b'{"id":"imported"}\n', "expires_in=1")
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
