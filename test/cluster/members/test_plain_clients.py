"""Plain HTTP clients without a retry loop write at forwarding followers, while the leader changes.

With a key, each write succeeds with its whole body, however the leader ends. Without one, a planned change leaves no
outcome unknown. Each write is stored once."""

import itertools
import json

import pytest
from background import Background

ORDERS = "/v1/collections/orders"
WRITERS = 8


class Writers:
    """Sends posts, transactions and patches in turn, and notes the documents of their responses."""

    def __init__(self, has_keys):
        self.has_keys = has_keys
        self.numbers = itertools.count()
        self.documents = []

    def write(self, node):
        number = next(self.numbers)
        order = {"number": number}
        method, path, body, status = [
            ("POST", ORDERS, order, 201),
            ("POST", "/v1/transactions", {"operations": [{"method": "post", "path": "orders", "body": order}]}, 200),
            ("PATCH", f"{ORDERS}/{number}?create=true", order, 201),
        ][number % 3]
        answer = node.request(method, path, json.dumps(body), {"Idempotency-Key": str(number)} if self.has_keys else {})
        assert answer.status == status, answer
        self.documents.append(answer.json()["results"][0]["body"] if status == 200 else answer.json())

    def check(self, node):
        lines = node.get(ORDERS, headers={"Accept": "application/x-ndjson"}).body.splitlines()
        stored = sorted(map(json.loads, lines), key=lambda order: order["number"])
        assert stored == sorted(self.documents, key=lambda order: order["number"])


def kill(leader, _):
    leader.kill()


def stop(leader, _):
    leader.stop()


def transfer(leader, successor):
    assert leader.request("POST", "/v1/cluster/leader", json.dumps({"name": successor.name})).status == 200


def change_leaders(make_cluster, change, times, has_keys):
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    writers = Writers(has_keys)
    for _ in range(times):
        leader, followers = cluster.wait_formed()
        with Background([lambda node=followers[i % 2]: writers.write(node) for i in range(WRITERS)]) as load:
            load.wait_for(40, lambda: len(writers.documents))
            change(leader, followers[0])
            load.wait_for(40, lambda: len(writers.documents))
        if not leader.is_running:
            leader.start()
    writers.check(cluster.wait_formed()[0])


@pytest.mark.elections
@pytest.mark.parametrize("times", [2, pytest.param(10, marks=pytest.mark.long)])
@pytest.mark.parametrize("change", [kill, stop])
def test_a_key_is_enough(make_cluster, change, times):
    change_leaders(make_cluster, change, times, has_keys=True)


@pytest.mark.elections
@pytest.mark.parametrize("times", [2, pytest.param(20, marks=pytest.mark.long)])
@pytest.mark.parametrize("change", [stop, transfer])
def test_a_planned_change_needs_no_key(make_cluster, change, times):
    change_leaders(make_cluster, change, times, has_keys=False)
