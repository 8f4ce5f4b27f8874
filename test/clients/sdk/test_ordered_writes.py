"""Goal: a transaction's reads and combined writes have a table's defaults and a strict collection's times. The client
needs no knowledge of the schemas for that. test_random_tables.py mixes all calls; here are the examples and the
errors."""

import asyncio
import json
from typing import Any

import pytest
from operators import op
from test_cases import closed, increment, kind, stored  # noqa: F401
from test_python import run
from test_reads import fill
from test_transactions import begin, end

from coracle import AsyncCoracle, Coracle

DONE = {"result": None}
COMMIT, READS = "POST /v1/transactions", "POST /v1/reads"
COUNTER = {"n": {"type": "integer", "default": 10, "maximum": 99}}
TIME = {"type": "string", "format": "date-time"}
SPELT, STORED = "2026-03-01 14:00+03", "2026-03-01T11:00:00.000Z"


@pytest.fixture(params=["js", "python"])
def language(request: Any) -> str:
    """AsyncCoracle runs the same code as Coracle. test_random_tables.py has all three clients."""
    return request.param


def declare(cluster: Any, name: str, fields: dict = COUNTER, query: str = "table=true") -> None:
    schema = json.dumps({"type": "object", "properties": fields})
    response = cluster.leader.request("PUT", f"/v1/collections/{name}/schema/current?{query}", schema)
    assert response.status in (200, 201), response.body


def counted(name: str, amount: int = 1, id: str = "a") -> list:
    return [["put", name, id, {}, {}], ["patch", name, id, {"n": increment(amount, min=0)}, {}]]


def test_each_write_is_completed(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    declare(cluster, name)
    client = connect([proxy], combine_writes=True)
    client.transaction(counted(name))
    client.transaction([["patch", name, "a", change, {}] for change in ({"n": None}, {"n": increment(2)})])
    client.transaction([*counted(f"{name}-plain"), ["add", name, {"id": 5}, {}]])
    assert stored(cluster, name) == [{"id": 5, "n": 10}, {"id": "a", "n": 12}]
    assert proxy.seen == [COMMIT] * 3

    begin(client, combine_writes=False).tx("put", name, "a", {})
    client.tx("patch", name, "b", {"n": increment(1)}, create=True)
    assert [client.tx("get", name, id)["n"] for id in "ab"] == [10, 11]
    assert client.tx("count", name, {"n": op.gte(10)}) == 3
    assert end(client) == DONE


def test_errors_name_the_programs_call(connect: Any, cluster: Any, name: str) -> None:
    declare(cluster, name)
    fill(cluster.leader, name, [{"id": "a"}])
    client = connect(combine_writes=True)
    put, too_low = counted(name, -11)
    add, delete = ["add", name, {"id": "a"}, {}], ["delete", name, "a", {}]
    cancelled = [*counted(name, -10, "b"), ["delete", name, "b", {}]]
    for writes, operation, code in (
        ([*cancelled, put, too_low, put], 4, "increment_out_of_range"),
        ([*cancelled, too_low, delete], 3, "increment_out_of_range"),
        ([put, too_low, add], 1, "increment_out_of_range"),
        ([put, add, too_low], 1, "document_exists"),
        ([add, put], 0, "document_exists"),
        ([delete, too_low], 1, "document_not_found"),
        ([["put", name, "a", {}, {"if_revision": 1}], put], 0, "precondition_failed"),
        (counted(name, 90), 1, "schema_violated"),
    ):
        error = client.begin("transaction", writes).error()
        assert (error["problem"]["operation"], error["problem"]["problem"]["code"]) == (operation, code), writes
        assert f'Operation {operation} (the first is 0), the {writes[operation][0]} of "{name}/a"' in error["message"]

    for combines, code in ((True, "transaction_failed"), (False, "increment_out_of_range")):
        begin(client, combine_writes=combines).tx("put", name, "b", {})
        client.tx(*too_low[:-1])
        assert client.begin("tx", "count", name, {}).error()["problem"]["operation"] == 1
        assert kind(client.begin("tx", "get", name, "a").error()) == ("Conflict", code)
        assert end(client)["problem"]["operation"] == 1
    assert stored(cluster, name) == [{"id": "a", "n": 10}]

    # A patch that fails only on a newer version is a conflict.
    begin(client).tx("patch", name, "a", {"n": increment(-10, min=0)})
    assert client.tx("get", name, "a")["n"] == 0
    client.collection(name, "patch", "a", {"n": 1})
    assert client.begin("tx", "get", name, "a").error()["code"] == "transaction_conflict"


def test_only_a_strict_schema_converts_times(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    declare(cluster, name, {"at": {"type": "array", "items": TIME}}, "strict=true")
    client = connect([proxy], combine_writes=True)
    for collection, shown in ((f"{name}-plain", [SPELT, STORED]), (name, [STORED])):
        proxy.seen.clear()
        begin(client).tx("put", collection, "a", {"at": [SPELT]})
        client.tx("patch", collection, "a", {"at": {"$include": STORED}})
        assert client.tx("get", collection, "a")["at"] == shown
        assert end(client) == DONE and stored(cluster, collection)[0]["at"] == shown
        assert proxy.seen == [READS, COMMIT]


def test_a_new_table_counts_at_once(connect: Any, cluster: Any, name: str) -> None:
    client = connect(combine_writes=True)
    client.transaction(counted(name))
    declare(cluster, name)
    client.transaction(counted(name, -1))
    begin(client).tx("put", name, "b", {})
    assert client.tx("get", name, "b") == {"id": "b", "n": 10}
    assert end(client) == DONE and [each["n"] for each in stored(cluster, name)] == [9, 10]

    # These cancel out, and fail only in a table.
    writes = [["patch", name, "c", {"n": increment(1, max=5)}, {"create": True}], ["delete", name, "c", {}]]
    assert client.begin("transaction", writes).error()["problem"]["problem"]["code"] == "increment_out_of_range"


def test_a_function_runs_again_if_a_default_that_it_has_read_changes(connect: Any, cluster: Any, name: str) -> None:
    client = connect(combine_writes=True)
    for method, options in (("put", {}), ("patch", {"create": True})):
        table = f"{name}-{method}"
        declare(cluster, table)
        begin(client).tx(method, table, "a", {}, **options)
        assert client.tx("get", table, "a")["n"] == 10
        declare(cluster, table, {"n": {"default": 20}})
        assert end(client) == {"run": 2}
        client.tx(method, table, "a", {}, **options)
        assert client.tx("get", table, "a")["n"] == 20
        declare(cluster, table, {"n": {"default": 20}})  # This changes nothing.
        assert client.tx("count", table, {"n": 20}) == 1
        assert end(client) == DONE


def test_a_limited_token(connect: Any, closed: Any, language: str) -> None:  # noqa: F811
    name = f"mail-{language}"
    early, late = (connect([closed.follower], token=closed.limited, combine_writes=True) for _ in range(2))
    early.transaction(counted(name))
    late.collection(name, "schema", {"properties": COUNTER}, table=True)
    for amount, client in enumerate((early, late)):
        client.transaction(counted(name, amount))
        assert client.collection(name, "get", "a")["n"] == 10 + amount
    assert early.begin("transaction", counted("other")).error()["problem"]["status"] == 403


# ---- Only in Python; javascript/ordered_writes.test.js has the counterparts


def test_the_commit_waits_for_a_task_that_reads_an_own_write(cluster: Any, name: str) -> None:
    async def copy(tx: Any) -> None:
        tx.put(name, "b", {"n": (await tx.get(name, "a"))["n"] + 1})

    async def main() -> None:
        async with AsyncCoracle(cluster.leader.url) as db, db.transaction() as tx:
            tx.put(name, "a", {})
            task = asyncio.create_task(copy(tx))
        await task

    declare(cluster, name)
    run(main())
    assert [each["n"] for each in stored(cluster, name)] == [10, 11]


def test_elements_of_an_own_document_that_were_read_in_part(cluster: Any, name: str) -> None:
    declare(cluster, name, {"lines": {"default": [{"qty": 1, "sku": "oar"}]}})
    with Coracle(cluster.leader.url, combine_writes=True) as db:
        with pytest.raises(TypeError, match=r'would remove "lines.\*.sku"'), db.transaction() as tx:
            tx.patch(name, "a", {}, create=True)
            tx.patch(name, "a", tx.get(name, "a", only_fields="lines.*.qty"))
