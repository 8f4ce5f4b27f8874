"""Goal: delete_all and patch_all in a transaction change exactly the matches at its commit, or nothing at all."""

import asyncio

import pytest
from operators import op
from test_cases import increment, kind, stored
from test_python import run
from test_reads import fill
from test_transactions import begin, end

from coracle import AsyncCoracle, lt


def test_a_new_match_makes_it_run_again(connect, cluster, name):
    ids = [7, 2**70, "a/b %", "2026-06-01T00:00:00.000Z"]
    fill(cluster.leader, name, [{"id": "other"}, *({"id": id, "of": 1} for id in ids)])
    client = begin(connect())
    assert client.tx("delete_all", name, {"of": 1}) == 4
    client.collection(name, "put", "late", {"of": 1})
    assert end(client) == {"run": 2}
    assert client.tx("delete_all", name, {"of": 1}) == 5
    assert client.tx("get", name, "late") is None
    assert end(client) == {"result": None} and stored(cluster, name) == [{"id": "other"}]


def test_the_limit_counts_all_writes(connect, cluster, name):
    fill(cluster.leader, name, [{"id": f"{n:04}", "n": n} for n in range(1001)])
    client = connect()
    error = begin(client).begin("tx", "delete_all", name, {"n": op.gte(0)}).error()
    assert error["code"] == "transaction_too_large" and "error" in end(client)

    begin(client).tx("put", f"{name}-log", "a", {})
    assert client.begin("tx", "delete_all", name, {"n": op.gte(1)}).error()["code"] == "transaction_too_large"
    assert "error" in end(client), "although the function has caught the error"
    assert (client.collection(name, "count", {}), stored(cluster, f"{name}-log")) == (1001, [])

    options = {"sort": "-n", "limit": 1000, "expires_in": 3600}
    assert begin(client).tx("patch_all", name, {"n": op.gte(0)}, {"n": increment(5)}, **options) == 1000
    assert end(client) == {"result": None}
    rows = cluster.leader.get(f"/v1/collections/{name}?limit=2&with=expires_in").json()
    assert [(row["document"]["n"], bool(row.get("expires_in"))) for row in rows] == [(0, False), (6, True)]


def test_it_has_the_guards_of_a_change_by_filter(connect, cluster, name):
    documents = [{"id": "a", "price": "19.90", "stock": {"left": 1}}]
    fill(cluster.leader, name, documents)
    client = connect()
    filters = [{}, {"id": op.not_in([])}, {"$or": [{}, {"id": "b"}]}, {"id": op.ne(["a"])}]
    filters += [{"stock": op.ne(5)}, {"price": op.contains("")}]
    calls = [(["delete_all", each], {}) for each in filters]
    calls += [(["delete_all", {"id": "a"}], options) for options in ({"q": " "}, {"offset": 1})]
    calls.append((["patch_all", {"id": "a"}, {"stock.left": increment(1)}], {}))
    for (method, *values), options in calls:
        outside = client.begin("collection", name, method, *values, **options).error()
        assert kind(begin(client).begin("tx", method, name, *values, **options).error()) == kind(outside), values
        assert "error" in end(client)
    assert stored(cluster, name) == documents


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_asyncio_notices_a_missing_await_and_reads_1000_documents(cluster, name):
    fill(cluster.leader, name, [{"id": n, "n": n} for n in range(1000)])

    async def main():
        async with AsyncCoracle(cluster.leader.url) as db:
            with pytest.raises(TypeError, match="not awaited"):
                async with db.transaction() as tx:
                    tx.delete_all("comments", {"of": 0})
                    tx.delete(name, 0)
            async with db.transaction() as tx:
                for document in await asyncio.gather(*(tx.get(name, n) for n in range(1000))):
                    tx.patch(name, document["id"], {"n": -1 - document["n"]})
            assert await db[name].count({"n": lt(0)}) == 1000

    run(main())
