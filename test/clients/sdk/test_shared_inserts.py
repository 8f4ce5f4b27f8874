"""Goal: inserts that start together share one exact reservation and one read, and each still gets its own document or
error. Method: a proxy counts the requests. Threads start one after another, so their count has no bound here."""

import re

import pytest
from test_cases import stored
from test_relations import DONE, SERIAL
from test_transactions import begin, end

TABLE = {"properties": {**SERIAL, "parent": {"type": "integer"}, "text": {"type": "string"}}}


def all_of(cluster, name):
    return cluster.leader.get(f"/v1/collections/{name}?limit=1000").json()


@pytest.mark.parametrize("combine_writes", [False, True])
def test_copying_rows_with_their_children(connect, cluster, language, name, proxy, combine_writes):
    client, children = connect([proxy]), f"{name}-children"
    for table in (name, children):
        client.collection(table, "schema", TABLE, table=True)
    client.collection(children, "reference", "parent", name)
    client.collection(name, "add_all", [{"text": f"row {n}"} for n in range(50)])
    client.collection(children, "add_all", [{"parent": n % 50 + 1} for n in range(100)])

    proxy.seen.clear()
    begin(client, combine_writes=combine_writes)
    old_rows, old_children = client.tx("list", name, {}), client.tx("list", children, {})
    new_rows = client.tx_together([["insert", name, {"text": row["text"]}, {}] for row in old_rows])
    new_ids = {old["id"]: new["id"] for old, new in zip(old_rows, new_rows)}
    copies = [{"parent": new_ids[child["parent"]]} for child in old_children]
    new_children = client.tx_together([["insert", children, copy, {}] for copy in copies])
    assert end(client) == DONE

    assert [row["text"] for row in new_rows] == [row["text"] for row in old_rows]
    for table, new in ((name, new_rows), (children, new_children)):
        ids = [each["id"] for each in new]
        assert (sorted(ids) if language == "python" else ids) == list(range(len(new) + 1, 2 * len(new) + 1))
        assert all_of(cluster, table)[len(new):] == sorted(new, key=lambda each: each["id"])
    print(len(proxy.seen), "requests")
    if language != "python":
        assert len(proxy.seen) <= 15, proxy.seen
        assert re.findall(r"/ids/next\?count=(\d+)", " ".join(proxy.seen)) == ["50", "100"]
        assert proxy.seen.count("POST /v1/reads") == 4
    assert client.collection(name, "add", {})["id"] == 101


def test_reads_of_written_documents_keep_their_own_results(connect, name):
    client = connect()
    client.collection(name, "schema", TABLE, table=True)
    client.collection(name, "add_all", [{"n": 1}, {"n": 2}, {"n": 3}])
    begin(client, combine_writes=True)
    client.tx("patch", name, 1, {"n": {"$increment": [5, {}]}})
    client.tx("put", name, 2, {"text": "b"})
    client.tx("delete", name, 3)
    results = client.tx_together([["get", name, id, {}] for id in (1, 2, 3, 1)])
    assert results == [{"id": 1, "n": 6}, {"id": 2, "n": 0, "text": "b"}, None, {"id": 1, "n": 6}]

    client.tx("patch", name, 2, {"n": {"$increment": [5, {"max": 1}]}})
    error = client.begin("tx_together", [["get", name, id, {}] for id in (1, 2)]).error()
    assert (error["problem"]["operation"], error["problem"]["problem"]["code"]) == (3, "increment_out_of_range")


def test_documents_beyond_one_page(connect, name):
    client, text = connect(), "x" * 400_000
    client.collection(name, "schema", TABLE, table=True)
    ids = client.collection(name, "add_all", [{"text": text}] * 8)
    begin(client)
    for id in ids:
        client.tx("patch", name, id, {"n": id})
    results = client.tx_together([["get", name, id, {}] for id in ids])
    assert results == [{"id": id, "n": id, "text": text} for id in ids]


@pytest.mark.parametrize("language", ["js", "async"])
def test_a_refused_list_is_read_one_by_one(connect, cluster, name, proxy):
    client = connect([proxy])
    client.collection(name, "schema", TABLE, table=True)
    begin(client)
    proxy.once("POST /v1/reads", 403)
    inserts = [["insert", name, {"id": id}, {}] for id in (1, 2)]
    assert client.tx_together(inserts) == [{"id": 1, "n": 0}, {"id": 2, "n": 0}]
    assert end(client) == DONE
    assert len(stored(cluster, name)) == 2
