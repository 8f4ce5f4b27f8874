"""Goal: a lone upsert() with an update is one request, and gives the same results and errors as its transaction.
Method: a proxy counts the requests. It makes a client use the transaction by refusing the operation."""

import json
import random
import threading

import pytest
from conftest import Proxy
from test_cases import kind, methods_of, stored
from test_upsert import ADA, COUNT, USERS

COMMIT = "POST /v1/transactions"


@pytest.fixture
def refusing_proxy(cluster):
    with Proxy(cluster.leader) as proxy:
        proxy.refuses = lambda body: b'"method":"upsert"' in (body or b"")
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        yield proxy
        proxy.shutdown()


def operations_sent(proxy):
    """Returns the method of each commit's first operation."""
    commits = [json.loads(body) for seen, body in zip(proxy.seen, proxy.bodies) if seen == COMMIT]
    return [commit["operations"][0]["method"] for commit in commits]


@pytest.mark.parametrize("upserts", [100, pytest.param(2000, marks=pytest.mark.long)])
def test_each_is_at_most_one_request(connect, cluster, name, proxy, upserts):
    assert cluster.leader.request("PUT", f"/v1/collections/{name}/indexes/email?unique=true").status == 201
    client, keys = connect([proxy]), [{"email": f"user{n}@example.org"} for n in range(upserts // 2)]
    calls = keys * 2
    for start in range(0, len(calls), 4):
        client.upserts(name, calls[start:start + 4], create={"n": 1}, update=COUNT)
    assert set(proxy.seen) == {COMMIT} and len(proxy.seen) <= upserts
    assert client.collection(name, "count", {"n": 2}) == client.collection(name, "count") == len(keys)


def draw_call(dice):
    email, time = dice.choice(["ada", "ADA", "bob", "cy", 7]), dice.choice(["11:00:00Z", "12:00:00+01:00", "13:00:00Z"])
    keys = [{"email": email}] * 6 + [{"id": dice.choice([1, "1", "2", "x"])}] * 2
    keys += [{"seen": f"2026-03-01T{time}"}, {"n": 3}, {"id": "1", "email": email}, {"emial": email}]
    creates = [{}, {"n": 1}] * 4 + [{"n": "x"}, {"nn": 1}, {"id": 1}, {"id": ""}, {"seen": "2026-03-01T11:00:00Z"}]
    updates = [COUNT, {"n": 1}] * 3 + [{"n": None}, {"n": "x"}, {"n": {"$increment": [1, {"max": 2}]}}]
    updates += [[{"op": "test", "path": "/n", "value": 1}], [{"op": "remove", "path": "/none"}], [{"op": "jump"}], []]
    updates += [{"email": "bob"}, {"$set": {"n": 1}}, {"n.m": COUNT["n"]}, {"seen": "2026-03-01T13:00:00Z"}]
    return dice.choice(keys), {"create": dice.choice(creates), "update": dice.choice(updates)}


@pytest.mark.parametrize("is_table", [False, True])
@pytest.mark.parametrize("calls", [40, pytest.param(600, marks=pytest.mark.long)])
def test_both_ways_agree(connect, cluster, name, proxy, refusing_proxy, is_table, calls):
    def run(through, collection):
        client, dice, outcomes, generated = connect([through]), random.Random(calls), [], {}
        if is_table:
            properties = {field: each for field, each in USERS["properties"].items() if "x-timestamp" not in each}
            client.collection(collection, "schema", {"properties": properties}, table=True)
        for index in ("email", "seen"):
            client.collection(collection, "index", index, unique="caseless" if index == "email" else True)

        def masked(document):
            """Generated ids differ, and a refused transaction leaves a gap among serial ones."""
            return document | {"id": generated.setdefault(document["id"], len(generated))}

        for n in range(calls):
            key, options = draw_call(dice)
            if n % 20 == 0:  # Given ids stay below the generated ones.
                client.collection(collection, "drop")
                client.collection(collection, "put", 1000 * (n + 1), {})
            event = client.begin("collection", collection, "upsert", key, **options).event()
            outcomes.append((key, options, masked(event["result"]) if "result" in event else kind(event)))
        return [*outcomes, sorted(map(masked, stored(cluster, collection)), key=lambda each: each["id"])]

    pairs = zip(run(proxy, f"{name}-operation"), run(refusing_proxy, f"{name}-transaction"))
    for by_operation, by_transaction in pairs:
        assert by_operation == by_transaction
    assert operations_sent(proxy).count("upsert") > calls / 2
    assert {"post", "patch"} <= set(operations_sent(refusing_proxy))


def test_without_an_update_it_only_reads(connect, name, proxy):
    call, _ = methods_of(connect([proxy]), name)
    call("index", "email", unique=True)
    assert call("upsert", ADA) == call("upsert", ADA)
    assert operations_sent(proxy) == ["post"]


def test_a_token_that_only_reads(connect, make_cluster, name):
    cluster = make_cluster(1)
    cluster.start()
    cluster.leader, _ = cluster.wait_formed()
    manage, _ = methods_of(connect([cluster.leader]), name)
    manage("index", "email", unique=True)
    ada = manage("put", "ada", {**ADA, "n": 1})
    token = cluster.leader.request("POST", "/v1/tokens", '{"name":"reader","may":"read"}').json()["token"]

    call, fail = methods_of(connect([cluster.leader], token=token), name)
    for key in ADA, {"email": "bob@example.org"}:
        error = fail("upsert", key, create={}, update=COUNT)
        assert (error["code"], error["unknown"]) == ("not_allowed", False)
    assert call("upsert", ADA, create={}) == ada
    assert stored(cluster, name) == [ada]


def test_a_missing_index_closes_the_key_and_is_remembered(connect, cluster, name, proxy):
    call, _ = methods_of(connect([proxy]), name)
    proxy.once(COMMIT, "keep")
    assert [call("upsert", ADA, create={"n": 1}, update=COUNT)["n"] for _ in range(2)] == [1, 2]
    assert operations_sent(proxy) == ["upsert", "upsert", "check", "post", "patch"]

    call("index", "email", unique=True)
    late_copy = proxy.kept.get()()
    assert late_copy.code == "idempotency_key_reused" and stored(cluster, name)[0]["n"] == 2


def test_a_replay_gives_the_own_result_of_the_operation(connect, cluster, name, proxy):
    call, _ = methods_of(connect([proxy]), name)
    call("index", "email", unique=True)
    for create in ({"n": 1}, {"n": 2}):
        proxy.once(COMMIT, lambda: cluster.leader.request("DELETE", f"/v1/collections/{name}?drop=true"))
        assert call("upsert", ADA, create=create, update=COUNT)["n"] == create["n"]
    assert stored(cluster, name) == [] and operations_sent(proxy) == ["upsert"] * 4


@pytest.mark.parametrize("is_table", [False, True])
def test_the_transaction_checks_only_which_document_has_the_key(connect, cluster, name, proxy, is_table):
    call, _ = methods_of(connect([proxy]), name)
    if is_table:
        call("schema", USERS, table=True)
    call("put", 1, {**ADA, "n": 0})

    def after_each_read(change):
        proxy.after = lambda seen: seen.startswith("POST /v1/reads") and change()

    def patch(body):
        return cluster.leader.request("PATCH", f"/v1/collections/{name}/1", json.dumps(body))

    after_each_read(lambda: patch([{"op": "increment", "path": "/n", "value": 10}]))
    patched = call("upsert", ADA, create={}, update=COUNT)
    assert [patched] == stored(cluster, name) and patched["n"] > 10

    after_each_read(lambda: patch({"email": "bob@example.org"}))
    assert call("upsert", ADA, create={"n": 0}, update=COUNT)["id"] != patched["id"]
    assert call("get", 1)["n"] == patched["n"]


@pytest.mark.parametrize("patches_n, outcome", [(0, 1), (1, "outcome_unknown")])
def test_the_transaction_does_not_guess_its_result(connect, cluster, name, proxy, patches_n, outcome):
    """The commit's response is a replay without a body, and the document has changed since. The client knows its result
    only if it has checked the whole document, as it does until a conflict."""
    client, path, commits = connect([proxy]), f"/v1/collections/{name}/1", []
    assert cluster.leader.request("PUT", path, json.dumps({**ADA, "n": 0})).status == 201
    client.collection(name, "upsert", ADA, create={}, update={"n": 0})  # The client learns that the key has no index.

    def add(number):
        return cluster.leader.request("PATCH", path, json.dumps([{"op": "increment", "path": "/n", "value": number}]))

    def interfere(seen):
        # The read with the overlay is the last before a commit.
        if seen.startswith("POST /v1/reads") and b'"overlay"' in proxy.bodies[-1] and len(commits) < patches_n:
            add(10)
        elif seen == COMMIT:
            commits.append(seen)
            if len(commits) == patches_n:  # This one has met a conflict.
                proxy.once(COMMIT, b"")
            elif len(commits) > patches_n:
                add(100)

    proxy.after = interfere
    if not patches_n:
        proxy.once(COMMIT, b"")
    event = client.begin("collection", name, "upsert", ADA, create={}, update=COUNT).event()
    assert (event["result"]["n"] if "result" in event else event["code"]) == outcome
    assert stored(cluster, name)[0]["n"] == 10 * patches_n + 1 + 100
