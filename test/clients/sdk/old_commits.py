"""Goal: a transaction with content etags takes effect once in a cluster that has a node of 0.4.0, whose program is
CORACLE_OLD_BIN. As the leader, that node answers 400 to such a commit, even to one that has taken effect."""

import os

import pytest
from client import wait_until
from test_cases import increment, kind, stored
from test_reads import fill
from test_transactions import begin, end

COMMIT = "POST /v1/transactions"


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """`leader` is the node behind the proxy. While it follows, it forwards writes."""
    cluster = make_module_cluster(3, ["--follower-writes", "forward"])
    cluster.leader, _, cluster.old = cluster.nodes
    cluster.old.binary = os.environ["CORACLE_OLD_BIN"]
    cluster.start().wait_formed()
    return cluster


@pytest.fixture(autouse=True)
def item(cluster, name):
    cluster.make_leader(cluster.leader)
    fill(cluster.leader, name, [{"id": "oar", "price": 20, "sold": 0}])


def sell(client, name):
    assert client.tx("get", name, "oar", only_fields="price") == {"id": "oar", "price": 20}
    client.tx("patch", name, "oar", {"sold": increment(1)})
    return client


def sold(cluster, name):
    return stored(cluster, name)[0]["sold"]


def test_a_lost_response_is_replayed_by_the_next_new_leader(connect, cluster, proxy, name):
    client = sell(begin(connect([proxy])), name)
    proxy.once(COMMIT, lambda: cluster.make_leader(cluster.old))
    client.begin("end", result="sold")

    def repeats_after_closing():
        closings = [n for n, body in enumerate(proxy.bodies) if b'"delete"' in (body or b"")]
        return closings and len(proxy.bodies) > closings[0] + 2

    wait_until("the old leader has refused a repeat", repeats_after_closing)
    cluster.make_leader(cluster.leader)
    assert client.result() == "sold" and sold(cluster, name) == 1


def test_a_lost_response_stays_unknown_under_an_old_leader(connect, cluster, proxy, name):
    client = sell(begin(connect([proxy], retry_seconds=1)), name)
    proxy.once(COMMIT, lambda: cluster.make_leader(cluster.old))
    error = end(client)
    assert (*kind(error), error["unknown"]) == ("Unavailable", "outcome_unknown", True)
    assert sold(cluster, name) == 1


def test_a_late_copy_has_no_effect_after_the_fallback(connect, cluster, proxy, name):
    client = sell(begin(connect([proxy])), name)
    cluster.make_leader(cluster.old)
    proxy.once(COMMIT, "keep")
    assert end(client) == {"run": 2}
    assert end(sell(client, name)) == {"result": None}
    cluster.make_leader(cluster.leader)
    assert proxy.kept.get()().code == "idempotency_key_reused" and sold(cluster, name) == 1


def test_reads_fall_back_without_mixing_their_forms(connect, cluster, proxy, name):
    client = sell(begin(connect([proxy], retry_seconds=0)), name)
    proxy.node = cluster.old
    assert kind(client.begin("tx", "get", name, "other").error()) == ("Conflict", "transaction_conflict")
    assert end(client) == {"run": 2}
    assert end(sell(client, name)) == {"result": None}

    cluster.make_leader(cluster.old)
    client = begin(connect([cluster.old]))
    assert client.tx("patch_all", name, {"price": 20}, {"sold": increment(1)}) == 1
    assert end(client) == {"result": None} and sold(cluster, name) == 2
