"""Goal: in all clients, a document that does not match the option `where` counts as missing."""

from operators import op
from test_cases import kind, methods_of, stored

MINE, OTHER = {"tenant": 1}, {"tenant": 2}
IN_JSON = {"$not": {"tenant": op.ne(1)}}


def test_calls_for_one_document(connect, cluster, name):
    client = connect()
    call, fail = methods_of(client, name)
    document = call("put", 7, {"id": 7, **OTHER})
    for where in (MINE, IN_JSON):
        assert [call(method, 7, where=where) for method in ("get", "read", "time_left")] == [None] * 3
        assert call("get", 7, where=where, join={"same": {"one": name, "by": "id"}}) is None
        assert call("delete", 7, where=where) is False
        for method, id in (("put", 7), ("put", 8), ("patch", 7)):
            assert fail(method, id, MINE, where=where)["code"] == "document_not_found"
        assert client.begin("update", name, 7, where=where).error()["code"] == "document_not_found"
    for wrong in ({}, "tenant", []):
        assert {fail(method, 7, where=wrong)["error"] for method in ("get", "delete")} == {"misuse"}
    assert fail("delete", 7, filter=MINE)["error"] == "misuse"
    assert fail("patch", 8, {}, where=MINE, create=True)["code"] == "invalid_parameter"
    assert stored(cluster, name) == [document]

    assert call("get", 7, where=OTHER) == call("read", 7, where=OTHER)[0] == document
    assert call("get", "7", where=OTHER, expand={"id": name}) == {"document": document, "expanded": {"id": document}}
    assert call("patch", 7, MINE, where=OTHER) == {"id": 7, **MINE}
    assert call("put", 7, {**MINE, "n": 1}, where=IN_JSON)["n"] == 1
    assert call("delete", 7, where=MINE) is True


def test_an_update_ends_when_its_document_changes_the_tenant(connect, cluster, name):
    client, (other, _) = connect(), methods_of(connect(), name)
    other("put", "a", MINE)
    assert client.begin("update", name, "a", where=MINE).event() == {"read": {"id": "a", **MINE}}
    document = other("put", "a", OTHER)
    client.send(MINE)
    assert client.error()["code"] == "document_not_found"
    assert stored(cluster, name) == [document]


def test_transactions(connect, cluster, name):
    client = connect()
    call, _ = methods_of(client, name)
    document = call("put", "a", OTHER)
    for write in (["put", name, "a", MINE], ["patch", name, "a", MINE], ["delete", name, "a"]):
        client.begin("transact").event()
        assert client.tx("get", name, "a", where=MINE) is None
        assert client.tx("get", name, "a", where=OTHER) == document
        client.tx(*write, where=MINE)
        assert kind(client.begin("end").error()) == ("Conflict", "transaction_failed")

    client.begin("transact", combine_writes=True).event()
    client.tx("patch", name, "a", {"n": 1})
    client.tx("patch", name, "a", {"n": 2}, where=MINE)
    assert client.begin("end").error()["code"] == "duplicate_operation"
    assert stored(cluster, name) == [document]

    client.begin("transact").event()
    client.tx("patch", name, "a", MINE, where=OTHER)
    assert client.tx("get", name, "a", where=MINE, only_fields="tenant") == {"id": "a", **MINE}
    client.end()
    assert stored(cluster, name) == [{"id": "a", **MINE}]
