"""Each status that openapi.json has for POST /v1/reads. test_reads.py has the results."""

import pytest
from client import wait_until
from data.test_reads import READS, results

ONE = '{"reads":[{"path":"items/a"}]}'


@pytest.mark.parametrize(
    "status, method, query, body, headers",
    [
        (200, "POST", "", ONE, {"Idempotency-Key": "ignored"}),
        (204, "OPTIONS", "", None, {}),
        (400, "POST", "?limit=1", ONE, {}),
        (403, "POST", "", ONE, {"Origin": "https://example.org"}),
        (403, "OPTIONS", "", None, {"Host": "example.org"}),
        (406, "POST", "", ONE, {"Accept": "text/csv"}),
        (413, "POST", "", ONE + " " * 1048576, {}),
        (415, "POST", "", ONE, {"Content-Type": "text/plain"}),
        (504, "POST", "?min_revision=999999999&wait_ms=1", ONE, {}),
    ],
    ids=lambda value: str(value)[:12],
)
def test_statuses(shared_trio, status, method, query, body, headers):
    _, (follower, _) = shared_trio.wait_formed()
    assert follower.request(method, READS + query, body, headers).status == status


def test_only_stale_reads_work_without_a_leader(trio):
    leader, (follower, other) = trio.wait_formed()
    leader.put("a", "{}")
    found = results(follower, {"path": "items"})
    leader.kill()
    other.kill()
    wait_until("it has no leader", lambda: follower.request("POST", READS + "?wait_ms=0", ONE).status == 503)
    assert results(follower, {"path": "items"}, query="?consistency=stale") == found


def test_a_closed_cluster_needs_a_token(make_cluster):
    node = make_cluster(1).start().wait_leader()
    token = node.request("POST", "/v1/tokens", '{"name":"admin","may":"manage"}').json()["token"]
    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    assert node.request("POST", READS, ONE).status == 401
    assert node.request("POST", READS, ONE, {"Authorization": f"Bearer {token}"}).status == 200
