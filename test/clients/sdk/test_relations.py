"""Goal: all clients give serial ids, migrate tables, declare references and read with joins alike.
Method: one process of each client runs all cases, through a proxy that can lose a response."""

from typing import Any

from operators import op
from test_cases import kind, methods_of, stored
from test_ordered_writes import language  # noqa: F401
from test_transactions import begin, end

TIME = {"type": "string", "format": "date-time"}
LONG_AGO = "2020-01-01T00:00:00.000Z"
SERIAL = {"id": {"type": "integer", "x-serial": True}, "n": {"type": "integer", "default": 0}}
DONE, AGAIN = {"result": None}, {"run": 2}


def test_tables(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = connect([proxy])
    add_with_serial_ids(client, proxy, f"{name}-add")
    insert_in_transactions(client, cluster, f"{name}-insert")
    use_integer_ids(client, f"{name}-integer")
    migrate(client, proxy, f"{name}-migrate")


def add_with_serial_ids(client: Any, proxy: Any, name: str) -> None:
    call, _ = methods_of(client, name)
    call("schema", {"properties": SERIAL}, table=True)
    assert call("add", {}) == {"id": 1, "n": 0}
    proxy.once("POST", "lose")
    assert call("add", {"n": 2}) == {"id": 2, "n": 2}

    # The given id comes in the second batch. The reservation and the first numbered batch lose their responses.
    proxy.once("POST .*/ids/next", lambda: proxy.once(f"POST /v1/collections/{name}[?]", "lose"))
    *ids, given = call("add_all", [{"n": n} for n in range(1001)] + [{"id": 50}])
    assert given == 50 < ids[0] and ids == list(range(ids[0], ids[0] + 1001))
    assert [each["id"] for each in call("list", {})] == [1, 2, 50, *ids]


def insert_in_transactions(client: Any, cluster: Any, name: str) -> None:
    client.collection(name, "schema", {"properties": SERIAL}, table=True)
    assert "tx.insert" in client.begin("transaction", [["add", name, {}, {}]]).error()["message"]
    begin(client)
    assert client.tx("insert", name, {"id": 5}) == {"id": 5, "n": 0}
    assert client.tx("insert", name, {"n": 6}) == {"id": 6, "n": 6}
    plain = client.tx("insert", f"{name}-plain", {"n": 1})
    cluster.leader.put("20", "{}", name)  # is no conflict
    assert end(client) == DONE
    assert [each["id"] for each in stored(cluster, name)] == [5, 6, 20] and stored(cluster, f"{name}-plain") == [plain]


def use_integer_ids(client: Any, prefix: str) -> None:
    for level in ({}, {"strict": True}, {"table": True}):
        name = "-".join([prefix, *level])
        call, _ = methods_of(client, name)
        call("schema", {"properties": {"id": {"type": "integer"}, "n": {}}}, **level)
        begin(client)
        client.tx("put", name, 7, {"n": 1})
        client.tx("patch", name, 8, {"n": 1}, create=True)
        inside = [client.tx("get", name, id) for id in (7, 8)]
        assert end(client) == DONE and inside == call("list", {}) == [{"id": 7, "n": 1}, {"id": 8, "n": 1}], level
        if level:
            assert call("delete_all", {"n": 1, "id": op.not_in(["7"])}) == 1


def migrate(client: Any, proxy: Any, name: str) -> None:
    call, _ = methods_of(client, name)
    updated = {"updated": {**TIME, "x-timestamp": "updated"}}
    call("schema", {"properties": {"old": {}, "x-removed": {}, **updated}}, table=True)
    call("put", "a", {"old": 1, "x-removed": 1, "updated": LONG_AGO}, timestamps="keep")
    schema = {"properties": {"n": {"x-renamed-from": "old"}, **updated}, "x-removed": ["x-removed"]}
    report = call("schema", schema, existing="fill")
    assert report["moved_values"] == {"old": 1}

    assert call("patch_all", {"n": 1}, {"n": 2}, timestamps="keep") == 1
    call("claim", {"n": 2}, {"n": 3}, timestamps="keep")
    call("patch", "a", {"n": 4}, timestamps="keep")
    client.begin("update", name, "a", timestamps="keep").event()
    client.send({"n": 5})
    client.result()
    begin(client, timestamps="keep")
    client.tx("patch", name, "a", {"n": 6})
    assert end(client) == DONE and call("get", "a") == {"id": "a", "n": 6, "updated": LONG_AGO}
    assert client.begin("collection", name, "patch", "a", {}, timestamps="kept").error()["error"] == "misuse"


def test_references(connect: Any, cluster: Any, proxy: Any, name: str) -> None:
    client = connect([proxy], combine_writes=True)
    declare_and_obey(client, cluster, proxy, f"{name}-lists", f"{name}-cards")
    import_children_first(client, proxy, f"{name}-tree")


def test_reads_after_a_cascading_delete(connect: Any, cluster: Any, name: str) -> None:
    albums, photos, posts, totals = (f"{name}-{each}" for each in ("albums", "photos", "posts", "totals"))
    client = connect(combine_writes=True)
    client.transaction([
        ["put", albums, 1, {}, {}], ["put", albums, 2, {}, {}], ["put", posts, "p", {"photo": "a"}, {}],
        ["put", photos, "a", {"album": 1, "n": 900}, {}], ["put", photos, "b", {"album": 2, "n": 50}, {}],
    ])
    client.collection(photos, "reference", "album", albums, on_delete="cascade")
    client.collection(posts, "reference", "photo", photos, on_delete="null")

    def assert_refused(*call: Any, **options: Any) -> None:
        problem = client.begin("tx", *call, **options).event()["problem"]
        assert problem["code"] == "invalid_read" and f'deleted from "{albums}"' in problem["detail"], call

    # Each kind of read is refused, also one that was made before, and one of a document that is written.
    for combines in (False, True):
        begin(client, combine_writes=combines).tx("get", photos, "a")
        client.tx("put", posts, "p", {"photo": "a"})
        client.tx("delete", albums, 1)
        for collection, id in ((photos, "a"), (posts, "p")):
            assert_refused("get", collection, id)
            assert_refused("get_many", collection, [id])
            assert_refused("list", collection, {})
            assert_refused("count", collection, {})
            assert_refused("groups", collection, {}, sum="n")
        assert_refused("list", totals, {}, expand={"photo": photos})
        assert client.tx("get", albums, 1) is None and client.tx("count", albums, {}) == 1
        assert client.tx("list", totals, {}) == []

        # A parent that is created again keeps its children.
        if combines:
            client.tx("put", albums, 1, {})
            assert client.tx("count", photos, {}) == 2
        assert end(client) == DONE
        client.transaction([
            ["put", albums, 1, {}, {}], ["put", photos, "a", {"album": 1, "n": 900}, {}],
            ["put", posts, "p", {"photo": "a"}, {}],
        ])

    # The form that the refusal names. The earlier read is still checked, and a new child needs no read.
    [group] = begin(client).tx("groups", photos, {"album": op.ne(1)}, sum="n")
    client.tx("delete", albums, 1)
    client.tx("put", totals, "me", group["sum"])
    assert client.tx("insert", photos, {"id": "c", "album": 2}) == {"id": "c", "album": 2}
    assert client.tx("count", albums, {}) == 1 and end(client) == DONE
    assert stored(cluster, totals) == [{"id": "me", "n": 50}]
    assert [each["id"] for each in stored(cluster, photos)] == ["b", "c"]


def declare_and_obey(client: Any, cluster: Any, proxy: Any, lists: str, cards: str) -> None:
    (call, fail), (call_lists, fail_lists) = methods_of(client, cards), methods_of(client, lists)
    call("put", "a", {"list": 1})
    assert kind(fail("reference", "list", lists)) == ("Conflict", "documents_violate_reference")
    assert fail("reference", "list", lists, on_delete="restrict")["error"] == "misuse"
    call_lists("put", 1, {})
    call("reference", "list", lists)
    call("reference", "list", lists, on_delete="null", dry_run=True)
    assert call("get_references") == [{"collection": cards, "field": "list", "to": lists, "on_delete": "refuse"}]
    proxy.once("POST", "lose")
    error = fail("add", {"list": 2})
    assert (*kind(error), error["unknown"]) == ("Conflict", "reference_missing", False)
    assert kind(fail_lists("delete", 1)) == ("Conflict", "still_referenced")

    # A refusal names the program's own write, and is no reason for another run.
    begin(client)
    client.tx("get", lists, 1)
    for n in (1, 2):
        client.tx("patch", cards, "a", {"n": n})
    client.tx("delete", lists, 1)
    problem = end(client)["problem"]
    assert (problem["operation"], problem["problem"]["code"]) == (2, "still_referenced")

    # A replaced parent keeps its children.
    call("reference", "list", lists, on_delete="cascade")
    client.transaction([["delete", lists, 1, {}], ["put", lists, 1, {}, {}]])
    begin(client)
    client.tx("delete", lists, 1)
    assert end(client) == DONE and stored(cluster, cards) == []

    # Another client's cascade is a conflict.
    client.transaction([["put", cards, "a", {"list": 1}, {}], ["put", lists, 1, {}, {}]])
    begin(client)
    client.tx("put", f"{cards}-copies", "a", client.tx("get", cards, "a"))
    assert cluster.leader.request("DELETE", f"/v1/collections/{lists}/1").status == 204
    assert end(client) == AGAIN and client.tx("get", cards, "a") is None and end(client) == DONE
    assert [call("remove_reference", "list") for _ in range(2)] == [True, False] and call("get_references") == []


def import_children_first(client: Any, proxy: Any, name: str) -> None:
    call, fail = methods_of(client, name)
    call("reference", "parent", name, on_delete="cascade")
    chain = [{"id": n, "parent": n + 1} for n in range(1010)]
    proxy.seen.clear()
    problem = fail("add_all", [{"id": "orphan", "parent": "nobody"}, *chain, {"id": 1010}])["problem"]
    assert [(each["id"], each["code"]) for each in problem["failures"]] == [("orphan", "reference_missing")]
    assert call("count") == 1011 and len(proxy.seen) < 12
    assert call("delete_all", {"id": 1010}, atomic=False) == 1 and "atomic=false" in proxy.seen[-1]
    assert call("count") == 0


def test_joins(connect: Any, cluster: Any, name: str) -> None:
    client, lists, cards = connect(), f"{name}-lists", f"{name}-cards"
    client.collection(lists, "add_all", [{"id": 1, "title": "a"}, {"id": 2, "title": "b", "$has": 1}])
    client.collection(cards, "add_all", [{"id": n, "list": 1, "n": n} for n in (1, 2, 3)])
    read_in_each_way(client, lists, cards)
    refuse_misuse(client, lists, cards)
    decide_in_transactions(client, cluster, lists, cards)


def read_in_each_way(client: Any, lists: str, cards: str) -> None:
    call, _ = methods_of(client, lists)
    parent = {"parent": {"one": lists, "by": "list", "fields": "title"}}
    join = {
        "top": {"many": cards, "by": "list", "sort": ["-n"], "limit": 1, "fields": ["n"], "join": parent},
        "size": {"count": cards, "by": "list", "filter": {"n": op.gt(1)}},
    }
    joined = {"id": 1, "title": "a", "top": [{"n": 3, "parent": {"title": "a"}}], "size": 2}
    has = {"$has": {"many": cards, "by": "list", "filter": {"n": 2}}}
    assert call("get", 1, join=join) == call("first", has, join=join) == joined and call("get", 9, join=join) is None
    assert call("list", {"$or": [has, {"title": "c"}]}, join=join, sort="title") == [joined]
    reads = [["get", lists, 1, {"join": join}], ["page", lists, has, {"join": join}], ["count", lists, has, {}]]
    assert client.read(reads) == [joined, [[joined], 1], 1]
    cursor = call("paginate", {}, join=join, limit=1)["next"]
    assert call("paginate", {}, join=join, fields="id", cursor=cursor)["documents"] == [{"id": 2, "top": [], "size": 0}]
    assert call("groups", {"$not": has}, by="title") == [{"group": {"title": "b"}, "count": 1}]
    assert call("count", has) == call("count", {"$has": 1}) == 1
    assert len(call("explain", has, join=join)["parts"]) == 4


def refuse_misuse(client: Any, lists: str, cards: str) -> None:
    _, fail = methods_of(client, lists)
    link = {"many": cards, "by": "list"}
    has = {"title": "a", "$not": {"$has": link}}
    errors = [fail("claim", has, {"n": 1})]
    errors += [client.begin(command, lists, has).error() for command in ("live", "changes")]
    for wrong in ({"many": cards}, {**link, "one": cards}, {**link, "where": {"n": 1}}):
        errors += [fail("list", {}, join={"cards": wrong}), fail("count", {"$has": wrong})]
    assert [error for error in errors if error["error"] != "misuse" and error["code"] != "invalid_parameter"] == []
    assert fail("list", {}, join={"list": link})["code"] == "invalid_parameter"


def decide_in_transactions(client: Any, cluster: Any, lists: str, cards: str) -> None:
    size = {"join": {"size": {"count": cards, "by": "list"}}}
    has = {"$has": {"many": cards, "by": "list"}}
    for method, argument, options in (("get", 2, size), ("list", {}, size), ("count", has, {})):
        begin(client)
        before = client.tx(method, lists, argument, **options)
        assert "size" not in client.tx("get", lists, 2)
        client.tx("put", f"{lists}-log", "a", {})
        cluster.leader.put("new", '{"list": 2}', cards)
        assert end(client) == AGAIN

        assert client.tx(method, lists, argument, **options) != before
        client.tx("delete", cards, "new")
        assert client.tx("count", cards, {"list": 2}) == 0
        assert client.begin("tx", method, lists, argument, **options).error()["error"] == "misuse"
        assert end(client) == DONE

    # A long transaction leaves earlier reads out, but must not see two versions of a card.
    begin(client)
    for id in range(20):
        client.tx("get", cards, id)
    cluster.leader.put("1", '{"list": 2}', cards)
    assert client.begin("tx", "get", lists, 2, **size).error()["code"] == "transaction_conflict"
    assert end(client) == AGAIN and end(client) == DONE
