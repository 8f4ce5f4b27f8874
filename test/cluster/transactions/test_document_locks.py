"""Document locks, over plain HTTP: they order transactions that would conflict, and hold up nothing else.

A request that should wait gets a connection of its own, on which the test sees that no response has come."""

import contextlib
import itertools
import json
import random
import time

import pytest
from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, request_bytes, wait_until

SEED = 1
FORWARD = ["--follower-writes", "forward"]
COUNTER = "counters/a"
LONGEST = "new&lock_ms=10000&wait_ms=60000"
QUIET_S = 0.2


def reads_of(exclusive=(COUNTER,), shared=()):
    return json.dumps({"exclusive": exclusive, "shared": shared, "reads": [{"path": COUNTER}]})


def take(node, lock=LONGEST, headers=None, **names):
    answer = node.request("POST", f"/v1/reads?lock={lock}", reads_of(**names), headers)
    assert answer.status == 200, answer
    return answer.json()


def begin_wait(stack, node, lock=LONGEST):
    connection = stack.enter_context(node.connect())
    connection.send(request_bytes("POST", f"/v1/reads?lock={lock}", reads_of()))
    assert connection.is_quiet(QUIET_S)
    return connection


def commit_of(read, *others):
    """Returns the arguments of a request that adds 1 to the counter as it was read, and releases the locks."""
    [result] = read["results"]
    put = {"method": "put", "path": COUNTER, "if_match": result["etag"], "body": {"n": result["document"]["n"] + 1}}
    return "POST", "/v1/transactions", json.dumps({"operations": [put, *others]}), {"Prefer": f"unlock={read['lock']}"}


def is_free(node):
    """A lock that is granted here expires at once."""
    return take(node, "new&lock_ms=1&wait_ms=200")["locked"]


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(3, FORWARD).start()
    leader, _ = cluster.wait_formed()
    assert leader.put("a", '{"n":0}', "counters").status == 201
    wait_until("the cluster has the newest protocol", lambda: all(map(is_free, cluster.nodes)))
    return cluster


@pytest.mark.deadlines
def test_transactions_at_all_nodes_wait_for_each_other_and_plain_requests_do_not(cluster):
    leader, followers = cluster.wait_formed()
    with contextlib.ExitStack() as stack:
        read = take(followers[0])
        waiting = [begin_wait(stack, node) for node in cluster.nodes]
        for node in cluster.nodes:
            assert node.get(f"/v1/collections/{COUNTER}").json()["n"] == 0
            assert node.request("POST", "/v1/reads", json.dumps({"reads": [{"path": COUNTER}]})).status == 200
            assert node.request("PATCH", f"/v1/collections/{COUNTER}", "{}").status == 200
            assert take(node, exclusive=[f"counters/{node.name}-other"])["locked"]

        # The plain writes have passed the lock, so this commit fails. It releases the lock all the same.
        assert followers[0].request(*commit_of(read)).code == "transaction_failed"
        for number, (node, connection) in enumerate(zip(cluster.nodes, waiting)):
            read = connection.answer().json()
            assert read["locked"] and read["results"][0]["document"]["n"] == number
            assert node.request(*commit_of(read)).status == 200
    assert is_free(leader)


@pytest.mark.deadlines
def test_a_hanging_client_delays_the_next_by_its_own_time_and_a_dead_one_leaves_the_queue(cluster):
    leader, followers = cluster.wait_formed()
    began = time.monotonic()
    hanging = take(leader, "new&lock_ms=1500")
    with contextlib.ExitStack() as stack:
        for node in (leader, followers[0]):
            begin_wait(stack, node)
    read = take(followers[1], "new&wait_ms=8000")  # Each dead client has asked for ten seconds.
    assert read["locked"] and time.monotonic() - began >= 1.49
    assert leader.request(*commit_of(read)).status == 200
    assert leader.request(*commit_of(hanging)).code == "transaction_failed"


@pytest.mark.deadlines
def test_a_request_replaces_the_locks_of_its_transaction(cluster):
    leader, (follower, _) = cluster.wait_formed()
    first, second = (take(leader, exclusive=[], shared=[COUNTER]) for _ in range(2))
    assert first["locked"] and second["locked"] and first["lock"] < second["lock"] and not is_free(leader)
    assert take(leader, first["lock"], exclusive=["counters/b"])["lock"] == first["lock"]
    release = follower.request("POST", f"/v1/reads?lock={second['lock']}", '{"reads":[]}').json()
    assert (release["locked"], release["results"]) == (False, []) and is_free(leader)

    # A refused request keeps no lock, of which its client could not know.
    body = json.dumps({"exclusive": [COUNTER], "reads": [{"path": COUNTER, "unknown": 1}]})
    assert leader.request("POST", f"/v1/reads?lock={LONGEST}", body).status == 400 and is_free(leader)


@pytest.mark.deadlines
def test_a_token_takes_no_lock_that_it_cannot_write_and_releases_only_its_own(cluster):
    leader, (follower, _) = cluster.wait_formed()

    def new_token(name, may):
        rights = json.dumps({"name": name, "may": may, "collections": ["counters"]})
        return {"Authorization": "Bearer " + leader.request("POST", "/v1/tokens", rights).json()["token"]}

    reader, writer = new_token("reader", "read"), new_token("writer", "write")
    for node in (leader, follower):
        for headers, names in ((reader, [COUNTER]), (writer, [COUNTER, "secrets/a"])):
            read = take(node, LONGEST, headers, exclusive=names)
            assert not read["locked"] and read["results"][0]["status"] == 200 and is_free(leader)

    held = take(follower, LONGEST, writer)
    assert held["locked"] and leader.request(*commit_of(held)).status == 200 and not is_free(leader)
    assert follower.request("POST", f"/v1/reads?lock={held['lock']}", '{"reads":[]}', writer).status == 200
    assert is_free(leader)


@pytest.mark.deadlines
def test_locks_are_bounded_and_mistakes_are_refused(cluster):
    leader, _ = cluster.wait_formed()
    granted = [take(leader, exclusive=[f"c/{n}-{k}" for k in range(256)])["locked"] for n in range(130)]
    assert granted[:127] == 127 * [True] and granted[128:] == 2 * [False]

    too_many = reads_of([f"c/{k}" for k in range(256)], ["c/a"])
    for query, body, code in [
        ("lock=new", too_many, "invalid_read"), ("lock=new", reads_of("c/a"), "invalid_read"),
        ("lock=new", reads_of([1]), "invalid_read"), ("lock=new", reads_of([""]), "invalid_read"),
        ("lock=new", '{"exclusive":[]}', "invalid_read"), ("wait_ms=100", reads_of(), "invalid_read"),
        ("wait_ms=100", '{"reads":[]}', "invalid_read"), ("lock=true", reads_of(), "invalid_parameter"),
        ("lock_ms=5", reads_of(), "invalid_parameter"), ("lock=new&lock_ms=10001", reads_of(), "invalid_parameter"),
    ]:
        assert leader.request("POST", f"/v1/reads?{query}", body).code == code, (query, body)


def test_a_follower_that_rejects_writes_still_serves_the_reads(make_cluster):
    leader, (follower, _) = make_cluster(3, ["--follower-writes", "reject"]).start().wait_formed()
    assert leader.put("a", '{"n":0}', "counters").status == 201
    wait_until("the cluster has the newest protocol", lambda: is_free(leader))
    read = take(follower)
    assert not read["locked"] and read["results"][0]["document"]["n"] == 0


class Clerks(Background):
    """Each transaction takes the counter's next number, and stores it under an id of its own. Some clerks die with
    their locks, and some hang until the locks have expired."""

    def __init__(self, nodes):
        self.nodes, self.dice, self.ids = nodes, random.Random(SEED), itertools.count()
        self.taken = []  # of each confirmed transaction: when it began, when it ended, its id and its number
        super().__init__(8 * [self.take_number])

    def ask(self, *request):
        deadline = time.monotonic() + DEADLINE_S
        while time.monotonic() < deadline:
            with contextlib.suppress(*NETWORK_ERRORS):
                answer = self.dice.choice(self.nodes).request(*request, timeout_s=1)
                if answer.status not in (503, 504) and answer.code != "idempotency_key_in_flight":
                    return answer
            time.sleep(0.02)
        raise AssertionError(f"{request} was not answered")

    def take_number(self):
        began, name, fate = time.monotonic(), f"n{next(self.ids)}", self.dice.random()
        read = self.ask("POST", "/v1/reads?lock=new&lock_ms=50", reads_of()).json()
        if fate < 0.05:
            return
        if fate < 0.1:
            time.sleep(0.1)
        number = read["results"][0]["document"]["n"]
        *request, headers = commit_of(read, {"method": "put", "path": f"numbers/{name}", "body": {"n": number}})
        answer = self.ask(*request, headers | {"Idempotency-Key": name})
        if answer.status == 200:
            self.taken.append((began, time.monotonic(), name, number))
        else:
            assert answer.code == "transaction_failed", answer


@pytest.mark.elections
def test_numbers_follow_real_time_while_leaders_are_killed_and_frozen(cluster):
    """Goal: transactions are strictly serializable. Each number is given once, and a transaction that begins after
    another has ended gets a higher one."""
    print("seed", SEED)
    with Clerks(cluster.nodes) as clerks:
        for begin, end in (("kill", "start"), ("pause", "resume")):
            leader, followers = cluster.wait_formed()
            clerks.wait_for(30, lambda: len(clerks.taken))
            getattr(leader, begin)()
            cluster.wait_leader(followers)
            clerks.wait_for(10, lambda: len(clerks.taken))
            getattr(leader, end)()
        clerks.wait_for(30, lambda: len(clerks.taken))

    leader, _ = cluster.wait_formed()
    reads = json.dumps({"reads": [{"path": COUNTER}, {"path": "numbers", "limit": 50_000}]})
    counter, numbers = leader.request("POST", "/v1/reads", reads).json()["results"]
    assert {each["id"]: each["n"] for each in numbers["documents"]} == {name: n for *_, name, n in clerks.taken}
    in_order = sorted(clerks.taken, key=lambda each: each[3])
    assert [each[3] for each in in_order] == list(range(counter["document"]["n"]))
    latest_beginnings = itertools.accumulate((each[0] for each in in_order), max)
    assert all(began <= ended for began, (_, ended, *_) in zip(latest_beginnings, in_order))
