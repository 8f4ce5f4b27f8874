"""Goal: all clients change the documents that `$has` chooses, and never one whose related documents have changed
meanwhile. Method: members and their bookings. A transaction's function or a proxy stops, and the test books."""

import asyncio
import json
from typing import Any

import pytest
from operators import op
from pydantic import BaseModel, Field
from test_cases import methods_of, stored
from test_python_tables import client, run  # noqa: F401
from test_transactions import begin, end

from coracle import AsyncCoracle, Coracle, increment

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

MEMBERS = {"properties": {"id": {"type": "integer"}, "level": {"type": "integer"}}}
BOOKINGS = {"properties": {"member": {"type": "integer"}, "state": {"type": "string"}, "trip": True}}


@pytest.fixture
def bookings(cluster: Any, name: str) -> str:
    """Of the members 1, 2 and 3 in the collection `name`, only 1 has a booking."""
    with Coracle(cluster.leader.url) as db:
        members, bookings = db[name], db[f"{name}-bookings"]
        members.schema(MEMBERS, table=True)
        bookings.schema(BOOKINGS, table=True)
        bookings.reference("member", members, on_delete="cascade")
        members.add_all({"id": id, "level": 0} for id in (1, 2, 3))
        bookings.put("a", {"member": 1, "state": "open"})
    return bookings.name


def without(bookings: str, **more: Any) -> dict[str, Any]:
    return {"$not": {"$has": {"many": bookings, "by": "member", **more}}}


def levels(cluster: Any, name: str) -> dict[int, int]:
    return {each["id"]: each["level"] for each in stored(cluster, name)}


def test_bulk_changes(connect: Any, cluster: Any, name: str, bookings: str) -> None:
    client = connect()
    call, fail = methods_of(client, name)
    assert call("patch_all", without(bookings, filter={"state": "open"}), {"level": 1}) == 2
    of_beginners = {"$has": {"one": name, "by": "member", "filter": {"level": op.lt(1)}}}
    assert client.collection(bookings, "patch_all", of_beginners, {"state": "late"}) == 1

    assert fail("claim", without(bookings), {"level": 2})["error"] == "misuse"
    assert fail("delete_all", without(bookings, filter={"state": op.ne(["late"])}))["error"] == "misuse"
    assert fail("delete_all", without(bookings, filter={"stat": "late"}))["error"] == "CoracleError"
    assert fail("delete_all", without(bookings), sort="level", limit=1)["error"] == "CoracleError"
    assert levels(cluster, name) == {1: 0, 2: 1, 3: 1}

    # This filter is too long for a URL.
    assert call("delete_all", {**without(bookings), "id": op.not_in(list(range(3, 3000)))}) == 1
    assert call("delete_all", without(bookings)) == 1
    assert levels(cluster, name) == {1: 0}


def test_a_transaction_repeats_after_a_booking(connect: Any, cluster: Any, name: str, bookings: str) -> None:
    client = connect()
    for member, method, changes in ((2, "patch_all", [{"level": 1}]), (3, "delete_all", [])):
        begin(client)
        assert client.tx(method, name, without(bookings), *changes) == 4 - member
        cluster.leader.put(f"by{member}", json.dumps({"member": member, "state": "open"}), bookings)
        assert end(client) == {"run": 2}
        assert client.tx(method, name, without(bookings), *changes) == 3 - member
        assert end(client) == {"result": None}
    assert levels(cluster, name) == {1: 0, 2: 0, 3: 1}


def test_earlier_writes_of_the_transaction(connect: Any, cluster: Any, name: str, bookings: str) -> None:
    """$has would miss them, so the change is refused, and fails its transaction."""
    client = connect()
    for write in (["put", bookings, "b", {"member": 2, "state": "open"}], ["patch", name, 2, {"level": 1}]):
        begin(client, combine_writes=True).tx(*write)
        assert "would not show" in client.begin("tx", "delete_all", name, without(bookings)).error()["message"]
        assert end(client)["error"] == "misuse"
    assert levels(cluster, name) == {1: 0, 2: 0, 3: 0} and len(stored(cluster, bookings)) == 1

    # A cascade changes the bookings too.
    client.collection(bookings, "reference", "trip", f"{name}-trips", on_delete="cascade")
    client.collection(f"{name}-trips", "put", "a", {})
    client.collection(bookings, "patch", "a", {"trip": "a"})
    begin(client).tx("delete", f"{name}-trips", "a")
    assert client.begin("tx", "delete_all", name, without(bookings)).error()["code"] == "invalid_read"
    assert "error" in end(client)

    # Writes to other collections may come first, and any may follow.
    begin(client).tx("put", f"{name}-log", "a", {})
    assert client.tx("delete_all", name, without(bookings)) == 2
    client.tx("patch", bookings, "a", {"state": "paid"})
    assert end(client) == {"result": None} and levels(cluster, name) == {1: 0}


def test_a_change_that_begins_with_one_of_the_bookings(cluster: Any, name: str, bookings: str) -> None:
    """Member 2 gets the booking, and must not be deleted with it. JavaScript has this case in relations.test.js."""
    def both(tx: Any) -> Any:
        moving = tx.patch_all(bookings, {"member": 1}, {"member": 2})
        return asyncio.gather(moving, tx.delete_all(name, without(bookings)))

    async def main() -> None:
        async with AsyncCoracle(cluster.leader.url) as db:
            await db.transaction(both)

    with pytest.raises(TypeError, match="would not show"):
        asyncio.run(main())
    assert len(levels(cluster, name)) == 3


class Member(BaseModel):
    id: int
    level: int = Field(ge=0)


def test_a_model_that_reads_first(cluster: Any, proxy: Any, name: str, bookings: str, client: Any, run: Any) -> None:
    """A booking leaves the member's own revision as it is."""
    def book(seen: str) -> None:
        if seen == "POST /v1/reads":
            cluster.leader.put("b", '{"member": 2, "state": "open"}', bookings)

    proxy.after = book
    members = client(proxy.url).collection(name, model=Member)
    assert run(members.patch_all(without(bookings), {"level": increment()})) == 1
    assert levels(cluster, name) == {1: 0, 2: 0, 3: 1}
