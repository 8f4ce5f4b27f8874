"""Goal: the clients fold their writes where a node of 0.6.0 refuses ordered ones. Its program is CORACLE_OLD_BIN.
Method: that node leads, and a strict collection gets a text that looks like a time. That node also gives no
dependencies, so a long transaction must send it everything."""

import os
from typing import Any

import pytest
from test_cases import stored
from test_long_transactions import look_up_and_add, write_beside
from test_ordered_writes import COMMIT, DONE, SPELT, declare, language  # noqa: F401
from test_transactions import begin, end


@pytest.fixture(scope="module")
def cluster(make_module_cluster: Any) -> Any:
    cluster = make_module_cluster(3, ["--follower-writes", "forward"])
    cluster.leader, cluster.new, _ = cluster.nodes
    cluster.leader.binary = os.environ["CORACLE_OLD_BIN"]
    cluster.start().wait_formed()
    cluster.make_leader(cluster.leader)
    return cluster


def test_the_clients_fold(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = connect([proxy], combine_writes=True)
    old = cluster.leader
    for node, read in ((old, None), (old, "get"), (old, "first"), (cluster.new, "get")):
        collection, proxy.node = f"{name}-{node.port}-{read}", node
        declare(cluster, collection, {"text": {"type": "string"}, "n": {}}, "strict=true")
        writes = [["put", collection, "a", {"text": SPELT}, {}], ["patch", collection, "a", {"n": 1}, {}]]
        document = {"id": "a", "text": SPELT, "n": 1}
        begin(client)
        for write in writes:
            client.tx(*write[:-1])
        if read:
            assert client.tx(read, collection, "a" if read == "get" else {"n": 1}) == document
        assert end(client) == DONE and stored(cluster, collection) == [document]

        proxy.seen.clear()
        client.transaction(writes)
        assert proxy.seen == [COMMIT]


def test_a_long_transaction_moves_between_versions(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = begin(connect([proxy]))
    for i, node in enumerate((cluster.new, cluster.leader, cluster.new)):
        proxy.node = node
        assert i == 0 or client.tx("first", name, {"mail": "m3"})["id"] == "own3"
        look_up_and_add(client, name, range(14 * i, 14 * (i + 1)))
    proxy.node = cluster.leader
    write_beside(cluster, "PUT", f"{name}/new", {"mail": "m5"})
    assert client.begin("tx", "first", name, {"mail": "x"}).error()["code"] == "transaction_conflict"


def test_an_old_node_needs_whole_documents(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = begin(connect([proxy]))
    for id in "ab":
        write_beside(cluster, "PUT", f"{name}/{id}", {"text": "x" * 530_000})
        client.tx("patch", name, id, {"n": 1})
    assert client.begin("tx", "count", name, {}).error()["code"] == "transaction_too_large"
