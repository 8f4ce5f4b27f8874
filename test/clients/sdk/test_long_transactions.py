"""Goal: the requests of a long transaction do not grow, and its reads still show one moment and its own writes.
test_dependencies.py tests the hashes on which that rests."""

import json
from typing import Any

from conftest import Client
from operators import op
from test_cases import increment, stored
from test_ordered_writes import DONE, READS, SPELT, TIME, declare, language  # noqa: F401
from test_reads import fill
from test_transactions import begin, end


def look_up_and_add(client: Client, name: str, numbers: range = range(14)) -> None:
    for n in numbers:
        assert client.tx("first", name, {"mail": f"m{n}"}) is None
        client.tx("add", name, {"id": f"own{n}", "mail": f"m{n}"})


def write_beside(cluster: Any, method: str, path: str, document: Any = None) -> None:
    response = cluster.leader.request(method, f"/v1/collections/{path}", document and json.dumps(document))
    assert response.status < 300, response.body


def test_requests_do_not_grow_beside_other_writes(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = begin(connect([proxy]))
    for n in range(40):
        proxy.node = cluster.nodes[n % 3]
        look_up_and_add(client, name, range(n, n + 1))
        write_beside(cluster, "PUT", f"{name}/counter", {"mail": f"other{n}", "n": n})
    sizes = [len(body) for request, body in zip(proxy.seen, proxy.bodies) if request == READS]
    assert len(sizes) == 40 and sizes[-1] <= sizes[15] < sizes[8]

    # A late read shows the newest state, so a busy document causes no conflict.
    proxy.node = cluster.leader
    assert client.tx("get", name, "counter")["n"] == 39
    assert end(client) == DONE and len(stored(cluster, name)) == 41


def test_the_next_read_finds_that_an_omitted_one_has_changed(connect: Any, cluster: Any, name: str) -> None:
    changes = [
        ("PUT", "/new", {"mail": "m5"}), ("PUT", "/own5", {"n": 1}), ("PATCH", "/a", {"mail": "moved"}),
        ("DELETE", "/a", None), ("DELETE", "/b", None), ("DELETE", "?drop=true", None),
    ]
    client = connect()
    for i, (method, path, document) in enumerate(changes):
        collection = f"{name}{i}"
        fill(cluster.leader, collection, [{"id": "a", "mail": "a"}, {"id": "b", "mail": "b"}])
        look_up_and_add(begin(client), collection)
        assert client.tx("first", collection, {"mail": "a"}) and client.tx("count", collection, {"mail": "b"}) == 1
        look_up_and_add(client, collection, range(20, 23))
        write_beside(cluster, method, collection + path, document)
        assert client.begin("tx", "count", f"{name}-other", {}).error()["code"] == "transaction_conflict"
        assert end(client) == {"run": 2} and end(client) == DONE


def test_reads_of_related_documents_are_omitted_until_one_changes(
    connect: Any, cluster: Any, proxy: Any, name: str,
) -> None:
    boats, oars = f"{name}-boats", f"{name}-oars"
    client, link = connect([proxy]), {"many": oars, "by": "boat"}
    ways = [
        (lambda n: client.begin("tx", "get", boats, n, join={"oars": link}), ("PUT", f"{oars}/new", {"boat": 5})),
        (lambda n: client.begin("tx", "count", boats, {"id": n, "$has": link}), ("DELETE", f"{oars}/6")),
        (lambda n: client.begin("tx", "list", oars, {"id": n}, expand={"boat": boats}), ("DELETE", f"{boats}/7")),
        (lambda n: client.begin("tx", "get", boats, n, join={"oars": link}), ("DELETE", f"{oars}?drop=true")),
    ]
    fill(cluster.leader, boats, [{"id": n} for n in range(24)])
    fill(cluster.leader, oars, [{"id": n, "boat": n} for n in range(24)])
    for read, change in ways:
        begin(client)
        for n in range(24):
            read(n).result()
            write_beside(cluster, "PUT", f"{name}/counter", {"n": n})
        assert [len(json.loads(body)["reads"]) for body in proxy.bodies[-4:]] == [2] * 4
        write_beside(cluster, *change)
        assert read(24).error()["code"] == "transaction_conflict"
        assert end(client) == {"run": 2} and end(client) == DONE


def test_omitted_writes_are_seen(connect: Any, cluster: Any, name: str) -> None:
    fill(cluster.leader, name, [{"id": id, "mail": id} for id in "abc"])
    client = begin(connect(combine_writes=True))
    client.tx("delete", name, "a")
    client.tx("put", name, "b", {"mail": "moved"})
    look_up_and_add(client, name)
    client.tx("patch", name, "own3", {"mail": "changed"})
    for mail, id in {"a": None, "b": None, "c": "c", "moved": "b", "m2": "own2", "m3": None, "changed": "own3"}.items():
        assert client.tx("first", name, {"mail": mail}) == (id and {"id": id, "mail": mail})
    assert end(client) == DONE


def test_a_new_schema_changes_omitted_writes(connect: Any, cluster: Any, name: str) -> None:
    """The lookups before the schema saw own writes without its defaults, so they conflict. The next run sees them."""
    def begin_with_writes() -> Any:
        client = begin(connect())
        client.tx("add", name, {"id": "a", "at": SPELT})
        look_up_and_add(client, name)
        return client

    client = begin_with_writes()
    declare(cluster, name, {"mail": {"type": "string", "default": "none"}, "at": TIME})
    assert client.begin("tx", "count", f"{name}-other", {}).error()["code"] == "transaction_conflict"
    client = begin_with_writes()
    assert client.tx("first", name, {"mail": "none"})["id"] == "a"
    for at, count in (("2020-01-01T00:00Z", 0), ("2026-03-01T12:00+01:00", 1)):
        assert client.tx("count", name, {"at": at}) == count


def test_an_error_names_the_write_among_omitted_ones(connect: Any, cluster: Any, name: str) -> None:
    declare(cluster, name, {"mail": {"type": "string"}, "n": {"default": 0}})
    client = begin(connect(combine_writes=True))
    look_up_and_add(client, name)
    client.tx("patch", name, "own5", {"n": increment(-1, min=0)})
    assert "Operation 14 " in str(client.begin("tx", "first", name, {"mail": "x"}).error())


def test_a_read_follows_small_patches_of_large_documents(connect: Any, cluster: Any, name: str) -> None:
    fill(cluster.leader, name, [{"id": n, "position": n, "text": "x" * 4096} for n in range(260)])
    client = begin(connect())
    for n in range(260):
        client.tx("patch", name, n, {"position": -n})
    assert client.tx("first", name, {"position": op.lt(0)}, sort="position")["id"] == 259
    assert end(client) == DONE
