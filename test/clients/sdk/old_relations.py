"""Goal: with a node of 0.7.0, whose program is CORACLE_OLD_BIN, each call that needs 0.8.0 says so and changes nothing.
tx.insert and upsert work there too."""

import os
from typing import Any

import pytest
from test_cases import increment, methods_of, stored
from test_relations import DONE, SERIAL
from test_transactions import begin, end


@pytest.fixture(scope="module")
def cluster(make_module_cluster: Any) -> Any:
    cluster = make_module_cluster(1)
    cluster.nodes[0].binary = os.environ["CORACLE_OLD_BIN"]
    cluster.leader, cluster.followers = cluster.start().wait_formed()
    return cluster


def test_an_old_node(connect: Any, cluster: Any, name: str) -> None:
    client = connect()
    call, fail = methods_of(client, name)
    begin(client)
    document = client.tx("insert", name, {"n": 1})
    assert end(client) == DONE

    id, link = document["id"], {"one": name, "by": "n"}
    begin(client, timestamps="keep")
    client.tx("patch", name, id, {"n": 2})
    errors = [
        end(client),
        fail("patch", id, {"n": 2}, timestamps="keep"),
        fail("patch_all", {"n": 1}, {"n": 2}, timestamps="keep"),
        fail("claim", {"n": 1}, {"n": 2}, timestamps="keep"),
        fail("delete_all", {"n": 1}, atomic=False),
        fail("schema", {"properties": SERIAL}, table=True),
        fail("reference", "n", name),
        fail("get", id, join={"other": link}),
        fail("list", {}, join={"other": link}),
        fail("count", {"$not": {"$has": link}}),
    ]
    assert [error for error in errors if error.get("code") != "cluster_too_old"] == []
    assert stored(cluster, name) == [document] and call("get_schema") is None


def test_upsert(connect: Any, cluster: Any, name: str) -> None:
    call, _ = methods_of(connect(), name)
    call("schema", {"properties": {"email": {"type": "string"}, "n": SERIAL["n"]}}, table=True)
    call("index", "email", unique="caseless")
    ada = call("upsert", {"email": "ada@example.org"})
    patched = call("upsert", {"email": "ADA@example.org"}, create={}, update={"n": increment(1)})
    assert [patched] == stored(cluster, name) == [{**ada, "n": 1}]
