"""Goal: a read with only_fields, and a change by filter, conflict only with writes that change what they return."""

import json
from dataclasses import dataclass

import pytest
from operators import op
from test_cases import increment, kind, methods_of, stored
from test_python import run
from test_reads import fill
from test_transactions import begin, end

from coracle import AsyncCoracle, Coracle, json_patch, set_to

SHOP = {"id": "a/b %", "tax": 7, "sales": 0, "place": {"city": "Ulm", "visits": 0}, "owner": "ada"}


def test_each_read_depends_only_on_its_fields(connect, cluster, name):
    fill(cluster.leader, name, [SHOP, {"id": "ada"}])
    client, id = connect(), SHOP["id"]
    call, _ = methods_of(client, name)
    for tax, (read, options, shape) in enumerate((
        (["get", name, id], {}, lambda part: part),
        (["get_many", name, [id, "none"]], {}, lambda part: [part, None]),
        (["first", name, {"owner": "ada"}], {"sort": "-tax"}, lambda part: part),
        (["list", name, {"owner": "ada"}], {"expand": {"owner": name}},
         lambda part: [{"document": part, "expanded": {"owner": {"id": "ada"}}}]),
    ), 7):
        begin(client)
        for change, outcome in (({"tax": tax + 1}, {"run": 2}), ({"place": {"visits": tax}}, {"result": None})):
            part = {"id": id, "tax": call("get", id)["tax"], "place": {"city": "Ulm"}}
            assert client.tx(*read, only_fields=["tax", "id", "place.city"], **options) == shape(part)
            call("patch", id, {"sales": increment(1)})
            assert client.tx("get", name, "ada") == {"id": "ada"}, "this request confirms the first read"
            client.tx("patch", name, id, {"sales": increment(100)})
            call("patch", id, change)
            assert end(client) == outcome, read
    assert call("get", id)["sales"] == 408


def test_other_fields_of_one_document_are_another_read(connect, cluster, name):
    client = connect()
    call, _ = methods_of(client, name)
    call("put", "a", {"x": 0, "y": 0, "z": 0})
    begin(client)
    for number, (field, outcome) in enumerate((("x", {"run": 2}), ("y", {"run": 3}), ("z", {"result": None}))):
        assert [list(client.tx("get", name, "a", only_fields=each)) for each in "xy"] == [["id", "x"], ["id", "y"]]
        client.tx("put", name, "log", {"n": number})
        call("patch", "a", {field: 1})
        assert end(client) == outcome

    assert begin(client).tx("get", name, "new", only_fields="x") is None
    client.tx("put", name, "new", {"x": 1})
    call("put", "new", {"y": 1})
    assert end(client) == {"run": 2}


def test_put_needs_the_whole_document(connect, cluster, name):
    fill(cluster.leader, name, [{"id": id, "n": 1, "other": 1} for id in ("a", 7, "c", "d", "e")])
    client = begin(connect())
    client.tx("get", name, "a", only_fields="n")
    client.tx("list", name, {"id": op.is_in([7, "c", "d"])}, only_fields="n", expand={"other": name})
    client.tx("get", name, "c")
    client.tx("get_many", name, ["d"])
    client.tx("list", name, {"id": "e"}, fields="id")
    assert client.begin("tx", "list", name, {}, fields="n", only_fields="n").error()["error"] == "misuse"
    for id in ("a", 7, "7"):
        assert "Use patch()" in client.begin("tx", "put", name, id, {"n": 2}).error()["message"]
    for id in "cde":
        client.tx("put", name, id, {"n": 2})
    assert client.tx("get", name, "c", only_fields="n") == {"id": "c", "n": 2}
    assert end(client) == {"result": None}
    assert [each["n"] for each in stored(cluster, name)] == [1, 1, 2, 2, 2]


@pytest.mark.parametrize("field, patch, lost", [
    ("lines.*.qty", lambda lines: {"lines": lines[::-1]}, "lines.*.parts"),
    ("lines.*.qty", lambda lines: {"lines": {0: set_to(lines[0])}}, "lines.*.parts"),
    ("lines.*.qty", lambda lines: json_patch([{"op": "add", "path": "/lines", "value": lines}]), "lines.*.parts"),
    ("lines.*.parts.*.n", lambda lines: {"lines": {0: {"parts": lines[0]["parts"]}}}, "lines.*.parts.*.sku"),
    ("lines.*.qty", lambda lines: {"lines": lines[1:]}, None),
    ("lines.*.qty", lambda lines: {"lines": {0: lines[0]}}, None),
    ("lines.*.qty", lambda lines: {"lines": [{**line, "qty": 5} for line in lines]}, "lines.*.parts"),
    ("lines.*.qty", lambda lines: {"lines": [{"qty": 1, "parts": []}], "before": lines}, None),
    ("lines.*.qty", lambda lines: json_patch([{"op": "add", "path": "/lines/0", "value": lines[0]}]), None),
    ("lines.1", lambda lines: {"lines": lines}, None),
    ("lines", lambda lines: {"lines": lines}, None),
])
def test_a_patch_keeps_the_unread_fields_of_elements(cluster, field, patch, lost):
    def change(tx):
        tx.patch("partial", 1, patch(tx.first("partial", {}, only_fields=field)["lines"]))

    with Coracle(cluster.leader.url) as db:
        before = db["partial"].put(1, {"lines": [{"qty": 1, "parts": [{"n": 1, "sku": "oar"}]}, {"qty": 2}]})
        if lost is None:
            return db.transaction(change)
        with pytest.raises(TypeError) as refusal:
            db.transaction(change)
        assert f'would remove "{lost}"' in str(refusal.value) and db["partial"].get(1) == before


def test_a_model_refuses_only_fields(cluster, name):
    @dataclass
    class Shop:
        tax: int = 0

    with Coracle(cluster.leader.url) as db, db.transaction() as tx:
        shops = db.collection(name, model=Shop)
        for read, argument in ((tx.get, "a"), (tx.get_many, ["a"]), (tx.first, {}), (tx.list, {})):
            with pytest.raises(TypeError, match="A model would show its defaults"):
                read(shops, argument, only_fields="tax")


def test_changes_by_filter_commit_beside_a_counter(connect, cluster, name):
    fill(cluster.leader, name, [{"id": id, "post": 1, "likes": 0, "example.org": 0} for id in "ab"])
    client = connect()
    call, _ = methods_of(client, name)
    for changes in ({"hidden": True}, {"example.org": increment(1)}):
        assert begin(client).tx("patch_all", name, {"post": 1}, changes) == 2
        call("patch", "a", {"likes": increment(1)})
        assert end(client) == {"result": None}
    assert call("get", "a") == {"id": "a", "post": 1, "likes": 2, "hidden": True, "example.org": 1}

    assert begin(client).tx("delete_all", name, {"post": 1}) == 2
    call("patch", "b", {"post": 2})
    assert end(client) == {"run": 2}
    assert client.tx("delete_all", name, {"post": 1}) == 1
    call("patch", "a", {"likes": increment(1)})
    assert end(client) == {"result": None} and [each["id"] for each in stored(cluster, name)] == ["b"]


def test_the_guard_holds_until_the_commit(connect, cluster, name):
    fill(cluster.leader, name, [{"id": "a", "tags": "old"}])
    client = begin(connect())
    assert client.tx("delete_all", name, {"tags": op.ne("keep")}) == 1
    client.collection(name, "patch", "a", {"tags": ["keep"]})
    assert end(client) == {"run": 2}
    assert client.begin("tx", "delete_all", name, {"tags": op.ne("keep")}).error()["error"] == "CoracleError"
    assert "error" in end(client) and len(stored(cluster, name)) == 1


def test_a_second_write_tells_how_to_add_up(connect, name):
    sale = ["patch", name, "oar", {"left": increment(-1)}, {}]
    error = connect().begin("transaction", [sale, sale]).error()
    assert error["code"] == "duplicate_operation" and "sum the quantities" in error["message"]


def test_a_loop_of_gets_repeats_few_reads_and_sees_one_state(connect, cluster, proxy, name):
    fill(cluster.leader, name, [{"id": n, "n": 0} for n in range(42)])
    client = begin(connect([proxy]))
    call, _ = methods_of(client, name)
    for run_number, write in enumerate((["patch", name, 40, {"n": 1}, {}], ["delete", name, 40, {}]), 2):
        for n in range(40):
            client.tx("get", name, n)
            if n == 20:
                call("patch", 30, {"n": run_number})  # The read of this one must confirm all earlier reads.
        assert [len(json.loads(body)["reads"]) for body in proxy.bodies[-12:]] == [1, 1, 31, *9 * [1]]
        client.transaction([["patch", name, 0, {"n": increment(1)}, {}], write])
        assert client.tx("get", name, 41) == {"id": 41, "n": 0}
        assert kind(client.begin("tx", "get", name, 40).error()) == ("Conflict", "transaction_conflict")
        assert end(client) == {"run": run_number}


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_asyncio_returns_no_count_from_before_a_delete_that_was_not_awaited(cluster, name):
    async def count_after_delete(tx):
        tx.delete_all(name, {"n": 1})
        return await tx.count(name)

    async def main():
        async with AsyncCoracle(cluster.leader.url) as db:
            with pytest.raises(TypeError, match="not awaited"):
                await db.transaction(count_after_delete)

    run(main())
