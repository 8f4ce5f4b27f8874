"""Goal: a transaction that reads sees one state, commits only on that state, and takes effect once. The driver stops
in each run of the function, so that the test can write in between."""

import json
import random

from operators import op
from test_cases import increment, kind, methods_of, stored
from test_reads import fill

ACCOUNTS = [{"id": "a", "n": 60}, {"id": "b", "n": 40}]


def begin(client, **options):
    assert client.begin("transact", **options).event() == {"run": 1}
    return client


def end(client, **options):
    return client.begin("end", **options).event()


def test_concurrent_increments_all_count(connect, cluster, name):
    clients = [connect().begin("increments", name, "c", 12) for _ in range(2)]
    assert [client.result() for client in clients] == [None, None]
    assert stored(cluster, name) == [{"id": "c", "n": 24}]


def test_each_kind_of_read_is_checked(connect, cluster, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = connect()
    call, _ = methods_of(client, name)
    rich = {"n": op.gt(50)}
    for read, options, write in (
        (["get", name, "a"], {}, ["patch", "a", {"n": 61}]),
        (["get", name, "new"], {}, ["put", "new", {"n": 0, "owner": "b"}]),
        (["list", name, rich], {}, ["put", "c", {"n": 51}]),
        (["list", name, {"id": "new"}], {"expand": {"owner": name}}, ["patch", "b", {"n": 41}]),
        (["count", name, rich], {}, ["delete", "c"]),
        (["groups", name, rich], {"sum": "n"}, ["patch", "a", {"n": 62}]),
    ):
        before = begin(client).tx(*read, **options)
        client.tx("add", f"{name}-log", {})
        call(*write)
        assert end(client) == {"run": 2}, read
        assert client.tx(*read, **options) != before
        client.tx("add", f"{name}-log", {})
        call("put", "unrelated", {"n": 0})
        assert end(client, result=7) == {"result": 7}, read
    assert len(stored(cluster, f"{name}-log")) == 6


def test_a_list_with_the_limit_0_is_empty(connect, cluster, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = begin(connect())
    assert client.tx("list", name, {}, limit=0) == client.tx("groups", name, {}, by="n", limit=0) == []
    assert client.tx("count", name, {}) == 2


def test_a_long_list_is_one_read(connect, cluster, proxy, name):
    fill(cluster.leader, name, [{"id": f"{n:04}"} for n in range(2100)])
    client = begin(connect([proxy]))
    assert len(client.tx("list", name, {}, fields="id")) == 2100
    assert proxy.seen == 2 * ["POST /v1/reads"], "a short page, and then the whole list"
    for outcome in ({"run": 2}, {"result": None}):
        client.tx("add", f"{name}-log", {"n": len(client.tx("list", name, {}, fields="id"))})
        assert len(client.tx("list", name, {}, limit=1050)) == 1050
        if "run" in outcome:
            client.collection(name, "put", "last", {})
        assert end(client) == outcome
    assert [each["n"] for each in stored(cluster, f"{name}-log")] == [2101]


def test_a_list_that_exceeds_a_page(connect, cluster, name):
    fill(cluster.leader, name, [{"id": f"{n:04}", "text": "x" * 1900} for n in range(1200)])
    client = begin(connect())
    client.tx("add", f"{name}-log", {"n": len(client.tx("list", name, {}))})
    assert client.tx("count", name, {}) == 1200
    assert end(client) == {"result": None} and stored(cluster, f"{name}-log")[0]["n"] == 1200


def test_the_function_sees_no_mixed_state(connect, cluster, proxy, name):
    """Neither a result nor an error comes out of a run whose reads do not fit together."""
    fill(cluster.leader, name, ACCOUNTS)
    client, other = begin(connect([proxy])), connect()
    for run, ending in enumerate(({"result": 1}, {"fail": "The sum is wrong."}), 2):
        client.tx("get", name, "a")
        other.transaction([["patch", name, id, {"n": increment(n)}, {}] for id, n in (("a", -1), ("b", 1))])
        for _ in range(2):
            assert kind(client.begin("tx", "get", name, "b").error()) == ("Conflict", "transaction_conflict")
        assert end(client, **ending) == {"run": run}
    assert [client.tx("get", name, id)["n"] for id in "ab"] == [58, 42]
    assert end(client, fail="Too little.")["message"] == "Too little."
    assert {line.partition("?")[0] for line in proxy.seen} == {"POST /v1/reads"}  # so the right to read is enough


def test_only_a_changed_read_repeats_the_function(connect, cluster, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = begin(connect())
    client.tx("get", name, "a")
    client.tx("add", name, {"id": "b"})
    error = end(client)
    assert (kind(error), error["problem"]["operation"]) == (("Conflict", "transaction_failed"), 0)

    impatient = begin(connect(retry_seconds=0))
    impatient.tx("delete", name, impatient.tx("get", name, "a")["id"])
    client.collection(name, "patch", "a", {"n": 0})
    assert kind(end(impatient)) == ("Conflict", "transaction_conflict")
    assert impatient.begin("tx", "get", name, "b").error()["error"] == "misuse"


def test_get_sees_own_writes(connect, cluster, name):
    """The client's idea of each write is compared with what the node stores."""
    old = {"n": 0.1, "big": 10**20, "tags": ["x", 10], "o": {"p": 1, "q": [1, 2, 3]}, "a/b": None}
    patches = [
        {"n": None, "o": {"p": None, "r": {"s": None}}, "tags": []},
        {"n": increment(0.2), "big": increment(-1), "new": increment(-0.5), "o": {"p": increment(2, max=3)}},
        {"tags": {"$exclude": 10.0}, "a/b": {"$include": {"k": 1}}, "none": {"$exclude": 1},
         "o": {"q": {"$include": 2}}},
        [
            {"op": "test", "path": "/o", "value": {"q": [1, 2, 3], "p": 1}},
            {"op": "move", "from": "/o/q/0", "path": "/o/q/2"}, {"op": "copy", "from": "/o", "path": "/tags/-"},
            {"op": "replace", "path": "/o/q/1", "value": 9}, {"op": "remove", "path": "/a~1b"},
        ],
    ]
    fill(cluster.leader, name, [{"id": id, **old} for id in "0123pd"])
    client = begin(connect())
    for id, patch in enumerate(patches):
        client.tx("patch", name, id, patch)
    client.tx("patch", name, "c", {"n": increment(1)}, create=True)
    client.tx("put", name, "p", {"n": 1})
    client.tx("delete", name, "d")
    ids = [*"0123cpd", client.tx("add", name, {"n": 2})]
    seen = [client.tx("get", name, id) for id in ids]
    assert client.tx("get_many", name, ids) == seen
    assert end(client) == {"result": None}
    assert seen == [client.collection(name, "get", id) for id in ids]

    begin(client).tx("patch", name, "p", {"n": increment(1, max=1)})
    assert kind(client.begin("tx", "get", name, "p").error()) == ("Conflict", "increment_out_of_range")


def test_get_after_a_random_patch_agrees_with_the_node(connect, cluster, name):
    chance = random.Random(1)
    old = {"n": 0.1, "t": True, "z": None, "a": [1, True, {"k": 1.0}, {}, None], "o": {"a": [2], "~/": 1}}
    paths = ["/n", "/t", "/z", "/x", "/x/y", "/a", "/a/0", "/a/1", "/a/2/k", "/a/5", "/a/-", "/o", "/o/a", "/o/~0~1"]
    values = [1, 0.2, True, None, {"k": 1}, [2], {"$exact": "1.0e-30"}]

    def operation():
        op = chance.choice(["add", "remove", "replace", "copy", "move", "test", "increment", "include", "exclude"])
        if op == "increment":
            return {"op": op, "path": chance.choice(paths), "value": chance.choice([1, 0.2, values[-1]]), "from": 5}
        other = {"from": chance.choice(paths)} if op in ("copy", "move") else {"value": chance.choice(values)}
        return {"op": op, "path": chance.choice(paths), **({} if op == "remove" else other)}

    def outcome(*command):
        event = client.begin(*command).event()
        assert event.get("error") != "misuse", event
        return json.dumps(event.get("result", "refused"), sort_keys=True)  # Unlike ==, the text tells True from 1.

    rare = [
        {"op": "exclude", "path": "/x/y", "value": 1}, {"op": "include", "path": "/a/-", "value": 1},
        {"op": "increment", "path": "/a/5", "value": 1, "from": 0}, {"op": "increment", "path": "/n", "value": "1"},
        {"op": "increment", "path": "/n", "value": 1, "max": "9"}, {"op": "move", "from": "/a/2", "path": "/a/2/k"},
        {"op": "add", "path": "/x"}, {"op": "add", "path": "/~2", "value": 1}, {"op": "remove", "path": "n"},
        {"op": "remove", "path": ""}, {"op": "replace", "path": "", "value": []}, None,
        {"op": "replace", "path": "", "value": {}}, {"op": "remove", "path": "/id"},
        {"op": "replace", "path": "/id", "value": "other"},
        *({"op": "add", "path": path, "value": 1, "parents": True} for path in ("/x/y/z", "/z/y", "/t/y", "/a/4/y")),
    ]
    patches = [{"id": "other"}, {"id": None}, *([each] for each in rare)]
    patches += [[operation() for _ in range(chance.randint(1, 2))] for _ in range(100)]
    fill(cluster.leader, name, [{"id": str(id), **old} for id in range(len(patches))])
    client = connect()
    for id, patch in enumerate(patches):
        begin(client).tx("patch", name, id, patch)
        seen = outcome("tx", "get", name, id)
        assert end(client, fail="Undo.")["message"] == "Undo."
        assert seen == outcome("collection", name, "patch", id, patch), patch


def test_lost_responses(connect, cluster, proxy, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = connect([proxy])
    call, _ = methods_of(client, name)

    def add_one(client):
        client.tx("put", name, "a", {"n": client.tx("get", name, "a")["n"] + 1})

    # The commit has changed what it has read, and is still no conflict when it is repeated.
    add_one(begin(client))
    proxy.once("POST /v1/transactions", "lose")
    assert end(client) == {"result": None}

    # The refusal of the second copy is final, so the first cannot commit when its check holds again.
    begin(client).tx("get", name, "c")
    client.tx("add", f"{name}-log", {})
    call("put", "c", {})
    proxy.once("POST /v1/transactions", "keep")
    assert (end(client), end(client)) == ({"run": 2}, {"result": None})
    call("delete", "c")
    assert proxy.kept.get()().status == 409 and stored(cluster, f"{name}-log") == []

    # Without a final answer, the function does not run again.
    impatient = begin(connect([proxy], retry_seconds=0))
    add_one(impatient)
    proxy.once("POST /v1/transactions", "lose")
    assert kind(end(impatient)) == ("Unavailable", "outcome_unknown")
    assert call("get", "a")["n"] == 62


def test_a_job_finishes_with_reads_under_a_lock(connect, cluster, name):
    client, results = connect(), f"{name}-results"
    id = client.push(name, 1)
    assert "job" in client.begin("work", name).event()
    assert "token" in client.begin("lock", name).event()
    assert client.begin("finish_reading").event() == {"run": 1}
    for run, outcome in enumerate(({"run": 2}, {"result": None})):
        client.tx("holding")
        client.tx("put", results, "r", {"others": client.tx("count", results, {})})
        if run == 0:
            client.collection(results, "put", "other", {})
        else:
            client.collection(name, "patch", id, {"progress": 50})
        assert end(client) == outcome
    assert stored(cluster, name) == [] and stored(cluster, results)[1] == {"id": "r", "others": 1}

    begin(client).tx("holding")
    client.tx("get", results, "r")
    client.collection("locks", "delete", name)
    events = [end(client), client.event()]
    assert {"lost": True} in events and "lock_lost" in [event.get("code") for event in events]
