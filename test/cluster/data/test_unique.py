"""Unique indexes on real nodes: sign-ups while leaders are killed, and what must survive restarts and recovery.

    CORACLE_TORTURE_ROUNDS=20       leaders that are killed (2 if not set; make torture NAME=unique)
    CORACLE_UNIQUE_CLIENTS=64       (8)
    CORACLE_UNIQUE_ADDRESSES=1000   that are on offer in each round (60)
    CORACLE_TORTURE_SEED=7          (1)"""

import collections
import itertools
import json
import os
import random
import time

import pytest
from background import Background
from client import NETWORK_ERRORS, request_bytes, wait_until
from documents import wait_same
from lines import NDJSON
from process import run

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "2"))
CLIENTS = int(os.environ.get("CORACLE_UNIQUE_CLIENTS", "8"))
ADDRESSES = int(os.environ.get("CORACLE_UNIQUE_ADDRESSES", "60"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
USERS = "/v1/collections/users"
INDEX = f"{USERS}/indexes/mail"
OPTIONS = ["--compact-bytes", "20000", "--follower-writes", "forward"]  # so that nodes start from snapshots
STATES_EVERY = 1024  # log entries between two state hashes that nodes compare; a node that differs ends
WAYS = ("post", "put", "patch", "transaction", "ndjson", "csv")


class SignUps(Background):
    """Clients that sign up with the addresses of the current round. Nobody gives an address back, so the documents
    at the end show whether each answer was right."""

    def __init__(self, nodes):
        self.nodes, self.round = nodes, 0
        self.numbers = itertools.count()
        self.accepted, self.rejected = [], []  # of (way, id, address), and with the other document's id
        dice = [random.Random(f"{SEED} {client}") for client in range(CLIENTS)]
        super().__init__([lambda one=one: self.sign_up(one) for one in dice])

    def sign_up(self, dice):
        way, name = dice.choice(WAYS), f"u{next(self.numbers)}"
        address = f"user{dice.randrange(ADDRESSES)}@round{self.round}.example"
        user = {"id": name, "mail": dice.choice((address, address.upper()))}
        try:
            status, problem = self.write(dice.choice(self.nodes), way, user)
        except NETWORK_ERRORS:
            status = 503
        if status >= 500:  # it may have taken effect or not
            time.sleep(0.02)
        elif status in (200, 201):
            self.accepted.append((way, name, address))
        else:
            assert (status, problem["code"], problem["index"]) == (409, "not_unique", "mail"), (way, problem)
            self.rejected.append((way, name, address, problem["other_id"]))

    @staticmethod
    def write(node, way, user):
        """Returns the status, and the object that describes a failure."""
        path, text = f"{USERS}/{user['id']}", json.dumps(user)
        if way == "patch" and (empty := node.request("PUT", path, "{}")).status != 201:
            return empty.status, empty.json()
        operations = [{"method": "put", "path": f"users/{user['id']}", "body": user}]
        answer = node.request(*{
            "post": ("POST", USERS, text),
            "put": ("PUT", path, text),
            "patch": ("PATCH", path, text),
            "transaction": ("POST", "/v1/transactions", json.dumps({"operations": operations})),
            "ndjson": ("POST", USERS, text + "\n", {"Content-Type": NDJSON}),
            "csv": ("POST", USERS, f"id,mail\n{user['id']},{user['mail']}\n", {"Content-Type": "text/csv"}),
        }[way])  # fmt: skip
        body = answer.json()
        return body.get("status", answer.status), body.get("problem", body)

    def wait_more(self):
        self.wait_for(ADDRESSES, lambda: len(self.accepted) + len(self.rejected))

    def check(self, documents):
        users = [json.loads(body) for (collection, _), (body, _) in documents.items() if collection == "users"]
        addresses = [user["mail"].lower() for user in users if "mail" in user]
        assert len(addresses) == len(set(addresses)), collections.Counter(addresses).most_common(3)
        owners = {user["mail"].lower(): user["id"] for user in users if "mail" in user}
        for way, name, address in self.accepted:
            assert owners.get(address) == name, (way, name, address)
        for way, name, address, other in self.rejected:
            assert name != other == owners.get(address), (way, name, address, other)


@pytest.mark.elections
@pytest.mark.long
@pytest.mark.limit_s(120 + 30 * ROUNDS)
def test_sign_ups_while_leaders_are_killed(make_cluster, measured):
    """Goal: no address is given twice, no free one is refused, and the nodes have the same state hash."""
    dice = random.Random(SEED)
    cluster = make_cluster(3, OPTIONS).start()
    assert cluster.wait_formed()[1][0].request("PUT", f"{INDEX}?unique=caseless").status == 201
    with SignUps(cluster.nodes) as work:
        for number in range(ROUNDS):
            work.round = number
            work.wait_more()
            leader, followers = cluster.wait_formed()
            leader.kill()
            work.wait_more()
            leader.start()
            cluster.wait_formed()
            if number % 2 == 1:
                follower = dice.choice(followers)
                follower.kill()
                follower.start()
            work.wait_more()
    with cluster.wait_formed()[0].connect() as connection:
        connection.pipeline([("PUT", "/v1/collections/other/one", "{}")] * STATES_EVERY)
    work.check(wait_same(cluster.nodes))
    ways = dict(collections.Counter(way for way, *_ in work.rejected))
    assert ways.keys() == set(WAYS), ways
    measured(f"{CLIENTS} clients, {ROUNDS} leaders killed, seed {SEED}: {len(work.accepted)} signed up; refused {ways}")


def import_users(node, n):
    lines = "".join(f'{{"id":"u{i:06}","mail":"m{i}"}}\n' for i in range(n))
    assert node.request("POST", USERS, lines, {"Content-Type": NDJSON, "Prefer": "return=minimal"}).body == b""


def assert_taken(node, number):
    answer = node.request("POST", USERS, json.dumps({"mail": f"m{number}"}))
    assert (answer.code, answer.json().get("other_id")) == ("not_unique", f"u{number:06}"), answer


def test_a_check_outlives_its_leader_and_its_client(make_cluster):
    """Goal: the next leader finishes the check, although nobody asks again."""
    users = 40_000
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, followers = cluster.wait_formed()
    import_users(leader, users)
    with leader.connect() as connection:
        connection.send(request_bytes("PUT", f"{INDEX}?unique=true"))
        wait_until("it is declared", lambda: leader.get(INDEX).status == 200, every_s=0)
        leader.kill()
    leader.start()
    for node in cluster.nodes:
        wait_until(f"{node} enforces it", lambda node=node: node.get(INDEX).json().get("unique"))
    cluster.wait_formed()
    assert_taken(followers[0], 0)
    assert_taken(leader, users - 1)


def test_commands_keep_uniqueness(make_cluster, tmp_path):
    """Goal: import names the other document. Backup and restore, inspect and recover all know the index."""
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    secret = ["--secret-file", cluster.folder / "secret"]
    import_users(node, 10)
    assert node.request("PUT", f"{INDEX}?unique=true").status == 201
    (tmp_path / "users.csv").write_text("id,mail\nnew,free\ntwin,m3\n")
    imported = run(tmp_path, "import", tmp_path / "users.csv", "--node", node.address, *secret, status=1)
    assert 'The document "u000003" has the same value' in imported.stdout + imported.stderr

    run(tmp_path, "backup", tmp_path / "backup", "--node", node.address, *secret, status=0)
    until = node.view()["applied"]
    assert node.request("DELETE", INDEX).status == 204
    assert node.request("DELETE", USERS + "?drop=true").status == 204
    restored = run(tmp_path, "restore", tmp_path / "backup", "--node", node.address, *secret, status=0)
    assert "token" not in restored.stdout + restored.stderr
    assert_taken(node, 3)

    assert node.request("DELETE", INDEX).status == 204
    assert node.stop() == 0
    assert "declare-unique users/mail" in run(tmp_path, "inspect", node.data_dir, "--log", status=0).stdout
    run(tmp_path, "recover", node.data_dir, "--until", until, "--yes", status=0)
    assert "1 of the indexes are unique" in run(tmp_path, "inspect", node.data_dir, status=0).stdout
    assert_taken(node.start().wait_ready(), 3)
