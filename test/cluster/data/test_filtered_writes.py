"""PATCH and DELETE by filter on three nodes: claims, other writers, and the way through a follower."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import wait_until
from filtered_work import JOBS, claim_all, count, job_lines, patch_all_beside_others

NDJSON = {"Content-Type": "application/x-ndjson", "Prefer": "return=minimal"}
INCREMENT = '[{"op":"increment","path":"/n","value":1,"from":0}]'


@pytest.fixture
def nodes(make_cluster):
    """The leader, and two followers that forward."""
    leader, followers = make_cluster(3, ["--follower-writes", "forward"]).start().wait_formed()
    return [leader, *followers]


def fill(node, lines):
    answer = node.request("POST", JOBS, lines, NDJSON)
    assert (answer.status, answer.body) == (200, b""), answer


def test_each_job_is_claimed_once(nodes):
    assert nodes[0].request("PUT", f"{JOBS}/indexes/state,due").status == 201
    fill(nodes[0], job_lines(1000))
    claim_all(nodes, 32, 1000)


def test_a_patch_of_all_loses_no_edit(nodes):
    fill(nodes[0], job_lines(10_000))
    patch_all_beside_others(nodes[1], "jobs", [f"job{n}" for n in range(10_000)])


def test_busy_documents_get_their_patch(nodes):
    """Goal: documents that always have a patch under way do not stop a change by filter."""
    leader, done, rounds = nodes[0], threading.Event(), []
    fill(leader, job_lines(20))
    increments = [("PATCH", f"{JOBS}/job{n % 20}", INCREMENT, None) for n in range(60)]

    def keep_busy():
        with leader.connect() as connection:
            while not done.is_set():
                rounds.append([answer.status for answer in connection.pipeline(increments)])

    with ThreadPoolExecutor(4) as pool:
        clients = [pool.submit(keep_busy) for _ in range(4)]
        try:
            wait_until("they are at work", lambda: rounds)
            answer = leader.request("PATCH", f"{JOBS}?state:eq=ready&limit=all", '{"state":"held"}')
            claims = [leader.request("PATCH", f"{JOBS}?id=job{n}&limit=1", "{}").json()["changed"] for n in range(5)]
        finally:
            done.set()
    assert answer.json() == {"changed": 20} and not any(client.exception() for client in clients)
    assert claims == 5 * [1]
    assert count(leader, f"{JOBS}?state:eq=held&n:eq={3 * len(rounds)}") == 20


def test_a_follower_relays_large_responses_and_keeps_the_order(nodes):
    follower = nodes[1]
    fill(nodes[0], job_lines(40))
    answer = follower.request("PATCH", f"{JOBS}?state:eq=ready&limit=1000", json.dumps({"text": "x" * 100_000}))
    assert answer.json()["changed"] == len(answer.json()["documents"]) == 40
    with follower.connect() as connection:
        new = ("PUT", f"{JOBS}/new", '{"state":"new"}', None)
        answers = connection.pipeline([new, ("DELETE", f"{JOBS}?state:eq=new&limit=all", None, None), new])
    assert [answer.status for answer in answers] == [201, 200, 201] and answers[1].json() == {"changed": 1}
    assert count(follower, f"{JOBS}?id:exists=true") == 41
