"""Losing nodes: the leader or a follower killed, and the leader stopped and woken. Nothing acknowledged is
lost, and there is one leader to a term."""

import itertools
import os
import time

import kernel
import pytest
from background import Background
from client import document_path, request_bytes, wait_until
from documents import Writer, documents, put_until_accepted, wait_same
from process import kill_together

pytestmark = pytest.mark.elections

ELECTION_TIMEOUT_S = 0.5  # the default


def test_kill_the_leader_with_a_thousand_documents(trio, measured):
    """Goal: after `kill -9` of the leader a write through the new one succeeds and every document is still
    there; the old one, started again on its old port, is a follower with the same documents."""
    leader, followers = trio.wait_formed()
    with leader.connect() as connection:
        puts = [("PUT", document_path("kept", f"{i:04}"), '{"id":"%04d"}' % i, {}) for i in range(1000)]
        answers = connection.pipeline(puts)
    expected = {("kept", f"{i:04}"): (puts[i][2].encode(), a.header("etag")) for i, a in enumerate(answers)}
    assert {a.status for a in answers} == {201}
    leader.kill()
    answer, took_s = put_until_accepted(followers, "after", '{"id":"after"}')
    measured(f"kill -9 of the leader to the next accepted write: {1000 * took_s:.0f} ms")
    expected["items", "after"] = (b'{"id":"after"}', answer.header("etag"))
    assert wait_same(followers) == expected

    leader.start()
    new, others = trio.wait_formed()
    assert leader in others
    assert wait_same(trio.nodes) == expected
    assert new.put("once more", "{}").status == 201
    assert len(wait_same(trio.nodes)) == 1002
    trio.check_one_leader_per_term()


def test_kill_each_leader_in_turn_under_load(trio):
    """Goal: nothing acknowledged is lost over three failovers with a client that writes all the time."""
    with Writer(trio.nodes) as writer:
        for _ in range(3):
            writer.wait_more()
            leader, _ = trio.wait_formed()
            leader.kill()
            writer.wait_more()
            leader.start()
            trio.wait_formed()
        writer.wait_more()
    trio.wait_formed()
    writer.check_kept(wait_same(trio.nodes))
    trio.check_one_leader_per_term()


def test_stop_and_wake_the_leader(trio):
    """Goal: a leader that hangs is replaced after the election timeout although it still holds the address;
    when it wakes it steps down, follows, and no write that anyone was told is done is lost. Method: SIGSTOP
    for more than two election timeouts, with a writer at work and a write waiting inside the sleeping
    leader."""
    old, followers = trio.wait_formed()
    with Writer(trio.nodes) as writer, old.connect() as sleeping:
        writer.wait_more()
        old.pause()
        sleeping.send(request_bytes("PUT", "/v1/collections/items/asleep", '{"id":"asleep"}'))
        begin = time.monotonic()
        new = trio.wait_leader(followers)
        writer.wait_more()
        time.sleep(max(0.0, 3 * ELECTION_TIMEOUT_S - (time.monotonic() - begin)))
        old.resume()
        slept = sleeping.answer()
        leader, others = trio.wait_formed()
        assert leader is new and old in others
        writer.wait_more()
    found = wait_same(trio.nodes)
    writer.check_kept(found)
    if slept.status == 201:
        assert ("items", "asleep") in found
    else:
        assert slept.status in (307, 503, 504), slept
    # A follower does not hold the address.
    wait_until("the address is the new leader's", lambda: leader.holds_election_port)
    assert len(kernel.udp_inodes(trio.election_port)) == 1
    trio.check_one_leader_per_term()


def test_stop_and_wake_a_follower(trio):
    """Goal: a follower that hangs disturbs nobody, not even when it wakes and has heard no leader for
    long."""
    leader, followers = trio.wait_formed()
    term = leader.about()["term"]
    followers[0].pause()
    time.sleep(3 * ELECTION_TIMEOUT_S)
    assert leader.put("meanwhile", "{}").status == 201
    followers[0].resume()
    assert trio.wait_formed()[0] is leader
    assert ("items", "meanwhile") in wait_same(trio.nodes)
    assert leader.about()["term"] == term


def test_five_nodes_lose_two_at_once(make_cluster):
    """Goal: five nodes carry on without the leader and a follower killed at the same instant."""
    cluster = make_cluster(5)
    cluster.start_together()
    leader, followers = cluster.wait_formed()
    with Writer(cluster.nodes) as writer:
        writer.wait_more()
        kill_together([leader, followers[0]])
        writer.wait_more()
        leader.start()
        followers[0].start()
        cluster.wait_formed()
        writer.wait_more()
    writer.check_kept(wait_same(cluster.nodes))
    assert len(documents(leader)) == len(documents(followers[0]))
    cluster.check_one_leader_per_term()


def test_keyed_writes_through_a_follower_outlive_their_leaders(trio, measured):
    """Goal: a client of one follower never hears that a leader was killed: each write with a key is answered with 201,
    and has made one document. KILLS=10 kills more of them."""
    _, (follower, _) = trio.wait_formed()
    answers, keys = [], itertools.count()  # (status, seconds)

    def post():
        key, began = str(next(keys)), time.monotonic()
        headers = {"Idempotency-Key": key, "Via": "1.1 proxy"}
        answer = follower.request("POST", "/v1/collections/posts", '{"key":%s}' % key, headers)
        answers.append((answer.status, time.monotonic() - began))

    def wait_more_answers():
        before = len(answers)
        wait_until("more writes are answered", lambda: len(answers) >= before + 20)

    with Background([post] * 20, pause_s=0.2):  # a hundred writes a second, as a proxy would send them
        for _ in range(int(os.environ.get("KILLS", "2"))):
            leader, _ = trio.wait_formed()
            if leader is follower:
                handed = leader.request("POST", "/v1/cluster/leader")  # to one that is in contact again
                assert handed.status == 200, handed
                leader, _ = trio.wait_formed()
            wait_more_answers()
            leader.kill()
            wait_more_answers()
            leader.start()
    trio.wait_formed()
    assert {status for status, _ in answers} == {201}
    stored = follower.get("/v1/collections/posts?limit=1").header("x-total-count")
    assert int(stored) == len(answers)
    longest_s = max(took_s for _, took_s in answers)
    measured(f"{len(answers)} keyed writes through a follower, longest wait {1000 * longest_s:.0f} ms")


def test_a_deposed_leader_that_wakes_answers_nothing_old(trio):
    """Goal: a leader is stopped, and the others elect another and write. It wakes and is read from at once, on an old
    connection, on one in its backlog and on a new one. It must never answer what was overwritten."""
    read = request_bytes("GET", "/v1/collections/items/x")
    for number in range(2):
        old, others = trio.wait_formed()
        assert old.put("x", '{"n":-1}').status in (200, 201)
        with old.connect() as before:
            assert before.request("GET", "/v1/collections/items/x").json()["n"] == -1
            old.pause()
            assert trio.wait_leader(others).put("x", '{"n":%d}' % number).status == 200
            with old.connect() as waiting:
                waiting.send(read)
                before.send(read)
                old.resume()
                answers = [old.get("/v1/collections/items/x"), before.answer(), waiting.answer()]
        assert all(a.json()["n"] == number if a.status == 200 else a.status in (503, 504) for a in answers), answers


def test_a_pipeline_keeps_its_order_when_its_follower_takes_over(make_cluster):
    """Goal: a follower that has forwarded a PATCH and a PUT, and then leads itself, applies them in that order."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, followers = cluster.wait_formed()
    for follower in followers:
        assert follower.put(follower.name, "{}").status == 201
    leader.pause()
    with followers[0].connect() as first, followers[1].connect() as second:
        for follower, connection in zip(followers, (first, second)):
            for method in ("PATCH", "PUT"):
                key = {"Idempotency-Key": f"{follower.name}-{method}"}
                connection.send(request_bytes(method, f"/v1/collections/items/{follower.name}", "{}", key))
        for connection in (first, second):
            patched, replaced = connection.answer(), connection.answer()
            assert (patched.status, replaced.status) == (200, 200) and patched.revision < replaced.revision
    leader.kill()
