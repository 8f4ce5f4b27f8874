"""Goal: in every client, upsert() finds its document as a unique index would, never doubles it, and returns what is
stored. Method: each case runs through the drivers; a proxy loses or refuses requests, and one case kills the leader."""

import functools
import itertools
import json

import pytest
from background import Background
from conftest import Client
from test_cases import closed, kind, methods_of, stored  # noqa: F401
from test_relations import AGAIN, DONE, SERIAL
from test_transactions import begin, end

# flake8 takes the imported fixture for a name that a test redefines.
# flake8: noqa: F811

TIME = {"type": "string", "format": "date-time"}
STAMPS = {event: {**TIME, "x-timestamp": event} for event in ("created", "updated")}
USERS = {"properties": {**SERIAL, "email": {"type": "string"}, "seen": TIME, **STAMPS}}
COUNT = {"n": {"$increment": [1, {}]}}
ADA = {"email": "ada@example.org"}


def without_id(document):
    return {field: value for field, value in document.items() if field != "id"}


def test_it_creates_then_patches_or_keeps(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    created = call("upsert", ADA, create={"n": 5}, update=COUNT)
    assert without_id(created) == {**ADA, "n": 5}
    assert call("upsert", ADA, create={"n": 5}, update=COUNT) == {**created, "n": 6}
    revision = call("read", created["id"])[1]
    assert call("upsert", ADA, create={"n": 0}) == {**created, "n": 6}
    error = fail("upsert", ADA, create={}, update={"n": {"$increment": [1, {"max": 6}]}})
    assert kind(error) == ("Conflict", "increment_out_of_range")
    assert call("read", created["id"])[1] == revision
    assert call("upsert", ADA, create={}, update=[{"op": "remove", "path": "/n"}]) == {"id": created["id"], **ADA}
    assert stored(cluster, name) == [{"id": created["id"], **ADA}]


@pytest.mark.parametrize("is_in_transaction", [False, True])
@pytest.mark.parametrize("options", [{}, {"create": None}], ids=["missing", "null"])
def test_update_without_create_is_refused(connect, name, is_in_transaction, options):
    client = connect()

    def upsert(user, **given):
        if not is_in_transaction:
            return without_id(client.collection(name, "upsert", {"user": user}, **given))
        document = begin(client).tx("upsert", name, {"user": user}, **given)
        assert end(client) == DONE
        return without_id(document)

    dark = {"theme": "dark"}
    assert upsert("ada") == upsert("ada", update=None) == {"user": "ada"}
    assert upsert("bob", create={}, update=dark) == {"user": "bob"}

    for user in ("ada", "cy"):
        call = (begin(client), "tx", "upsert", name) if is_in_transaction else (client, "collection", name, "upsert")
        refusal = call[0].begin(*call[1:], {"user": user}, update=dark, **options).error()
        assert refusal["error"] == "misuse" and "has update but no create" in refusal["message"]
        assert not is_in_transaction or "error" in end(client)
    assert client.collection(name, "count") == 2 and client.collection(name, "count", dark) == 0


def test_values_match_as_in_a_unique_index(connect, cluster, name):
    call, _ = methods_of(connect(), name)
    values = [7, "7", True, "true", 1, "null", "", "a", "A", {"$exact": "9007199254740993"}, {"$exact": "9007199254740992"}]
    keys = [{"v": value, "team": 1} for value in values] + [{"v": 7, "team": 2}]
    keys += [{"at": {"$time": "2026-03-01T12:00:00+01:00"}}, {"a.b": 1, "a.c": 2}, {"/a.b": 1}, {"$not": 1}]
    ids = [call("upsert", key)["id"] for key in keys]
    assert [call("upsert", key, create={}, update=COUNT)["id"] for key in keys] == ids
    assert len(stored(cluster, name)) == len(keys)
    assert call("upsert", {"v": {"$exact": "7.0"}, "team": 1})["id"] == ids[0]
    assert call("upsert", {"at": {"$time": "2026-03-01T11:00:00+00:00"}})["id"] == ids[-4]
    assert [without_id(call("get", id)) for id in ids[-3:-1]] == [{"a": {"b": 1, "c": 2}, "n": 1}, {"a.b": 1, "n": 1}]


def test_a_key_with_the_id(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    assert call("upsert", {"id": 7}, create={"id": "7", "team": 1}) == {"id": "7", "team": 1}
    assert call("upsert", {"id": 7, "team": 1}, create={}, update=COUNT) == {"id": "7", "team": 1, "n": 1}
    assert call("upsert", {"id": 8}) == call("upsert", {"id": "8"}) == {"id": 8}
    assert kind(fail("upsert", {"id": 7, "team": 2}, create={}, update=COUNT)) == ("Conflict", "document_exists")
    assert stored(cluster, name) == [{"id": "7", "team": 1, "n": 1}, {"id": 8}]


@pytest.mark.parametrize("is_table", [False, True])
def test_the_text_of_an_id_becomes_a_number_as_in_put(connect, cluster, name, is_table):
    call, _ = methods_of(connect(), name)
    call("schema", USERS if is_table else {"properties": {"id": {"type": "integer"}}}, table=is_table)
    assert [call("upsert", {"id": "77"}, create={"n": 1}, update=COUNT)["n"] for _ in range(2)] == [1, 2]
    assert [each["id"] for each in stored(cluster, name)] == [77]


def test_only_a_caseless_index_within_the_key_ignores_case(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    ada = call("upsert", {"team": 1, "nick": "ada", "site": "a"})
    call("index", "team,nick", unique="caseless")
    assert call("upsert", {"/nick": "ADA", "team": 1}, create={}, update=COUNT) == {**ada, "n": 1}
    assert call("upsert", {"team": 1, "nick": "Ada", "site": "a"})["id"] == ada["id"]
    assert kind(fail("upsert", {"team": 1, "nick": "Ada", "site": "A"})) == ("Conflict", "not_unique")
    assert call("upsert", {"nick": "ADA"})["id"] != ada["id"]
    assert cluster.leader.request("DELETE", f"/v1/collections/{name}/indexes/team,nick").status == 204
    assert call("upsert", {"team": 1, "nick": "ADA"})["id"] != ada["id"]


@pytest.mark.parametrize("unique", ["ascii", "unicode"])
def test_a_key_is_matched_by_the_rule_of_its_index(connect, cluster, name, unique):
    """The key has a field beside the index, so the client itself looks for the document."""
    call, _ = methods_of(connect(), name)
    call("index", "nick", unique=unique)
    nicks = ["ÉÖa", "Éöa", "éÖa", "éöA", "éöa", "Ив", "ив"]
    ids = [call("upsert", {"nick": nick, "site": 1})["id"] for nick in nicks]
    assert [ids.index(each) for each in ids] == ([0, 1, 2, 3, 3, 5, 6] if unique == "ascii" else [0, 0, 0, 0, 0, 5, 5])
    assert [call("upsert", {"nick": nick})["id"] for nick in nicks] == ids


def test_two_matches_are_an_error(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("add_all", twins := [{"id": "a", **ADA}, {"id": "b", **ADA}])
    error = fail("upsert", ADA, create={}, update=COUNT)
    assert kind(error) == ("Conflict", "ambiguous_key") and "unique index on email" in error["message"]
    assert stored(cluster, name) == twins


def test_mistakes_write_nothing(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    keys = [{}, "ada", {"v": None}, {"v": {"eq": 1}}, {"v": [1]}, {"v.*": 1}, {"v": {"$nan": 0}}, {"v": {"$undefined": 0}}]
    for key in [*keys, {"id": True}, {"a": 1, "a.b": 1}]:
        assert fail("upsert", key)["error"] == "misuse", key
    assert fail("upsert", ADA, nick="ada")["error"] == "misuse"
    key = {"n": 7, "a.b": "x"}
    for create in ({"n": "7"}, {"a": {"b": "X"}}, {"a": 1}, {"n": [7]}):
        assert "contradicts the key" in fail("upsert", key, create=create)["message"]
    moved = [{"op": "move", "from": "/n", "path": "/m"}]
    for update in ({"n": 8}, {"n": None}, COUNT, {"a": None}, {"a": {"$setTo": {"c": 1}}}, {"n": {"x": 1}}, moved):
        assert "would change the key" in fail("upsert", key, create={}, update=update)["message"]
    assert stored(cluster, name) == []

    whole = {"n": 7, "a": {"b": "x", "c": 1}}
    assert without_id(call("upsert", key, create={"n": None, "a": {"c": 1}}, update=whole)) == whole
    assert without_id(call("upsert", key, create=whole, update=whole)) == whole


def test_a_table_numbers_and_completes_the_document(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("schema", USERS, table=True)
    call("index", "email,seen", unique="caseless")
    key = {**ADA, "seen": "2026-03-01T12:00:00+01:00"}
    created = call("upsert", key, create={}, update=COUNT)
    assert [created] == stored(cluster, name)
    assert (created["id"], created["n"], created["seen"]) == (1, 0, "2026-03-01T11:00:00.000Z")
    patched = call("upsert", {**key, "email": "ADA@example.org"}, create={}, update=COUNT)
    assert (patched["id"], patched["n"]) == (1, 1)

    for options in ({"create": {"n": "x"}}, {"create": {"nn": 1}}):
        assert fail("upsert", {"email": "bob@example.org"}, **options)["code"] == "schema_violated"
    assert fail("upsert", key, create={}, update={"n": "x"})["violation"]["path"] == "/n"
    assert fail("upsert", {"emial": "x"})["code"] == "invalid_field"
    assert 'key\'s "updated"' in fail("upsert", {"updated": "2020-01-01T00:00:00Z"})["message"]
    assert [patched] == stored(cluster, name)


@pytest.mark.parametrize("is_table", [False, True])
def test_in_a_transaction(connect, cluster, name, is_table):
    client = connect()
    if is_table:
        client.collection(name, "schema", USERS, table=True)
    upsert = ["upsert", name, ADA, {"create": {"n": 1}, "update": COUNT}]
    results = begin(client, combine_writes=True).tx_together([upsert] * 3)
    assert sorted(each["n"] for each in results) == [1, 2, 3] and stored(cluster, name) == []
    assert end(client) == DONE

    begin(client).tx_together([upsert] * 2)
    assert end(client)["code"] == "duplicate_operation"
    begin(client).tx("upsert", name, ADA, create={}, update=COUNT)
    assert client.tx("upsert", name, ADA)["n"] == 4
    assert end(client) == DONE
    assert [(each["id"], each["n"]) for each in stored(cluster, name)] == [(results[0]["id"], 4)]


@pytest.mark.parametrize("language", ["js", "async"])  # Threads have no order of calls.
@pytest.mark.parametrize("is_table", [False, True])
def test_it_finds_the_inserts_that_were_called_before_it(connect, cluster, name, is_table):
    client, keys = connect(), [ADA, {"email": "bob@example.org"}]
    if is_table:
        client.collection(name, "schema", USERS, table=True)
    results = begin(client).tx_together([[method, name, key, {}] for key in keys for method in ("insert", "upsert")])
    assert end(client) == DONE
    ids = [each["id"] for each in results]
    assert ids[::2] == ids[1::2] and sorted(ids[::2]) == [each["id"] for each in stored(cluster, name)]


@pytest.mark.parametrize("other", ["ada@example.org", "ADA@example.org"])
def test_a_rival_that_comes_first_is_found(connect, cluster, name, other):
    client, rival = connect(), connect(other=True)
    if other != ADA["email"]:
        client.collection(name, "index", "email", unique="caseless")
    begin(client).tx("upsert", name, ADA, create={}, update=COUNT)
    first = rival.collection(name, "upsert", {"email": other})
    assert end(client) == AGAIN
    client.tx("upsert", name, ADA, create={}, update=COUNT)
    assert end(client) == DONE
    assert stored(cluster, name) == [{**first, "n": 1}]


def test_a_lost_response_gives_the_own_result(connect, cluster, name, proxy):
    call, _ = methods_of(connect([proxy]), name)
    call("schema", USERS, table=True)
    for n in range(2):
        proxy.once("POST /v1/transactions", "lose")
        assert [call("upsert", ADA, create={}, update=COUNT)] == stored(cluster, name)
        assert stored(cluster, name)[0]["n"] == n
    proxy.once("POST /v1/transactions", lambda: cluster.leader.request("PATCH", f"/v1/collections/{name}/1", '{"n":9}'))
    assert call("upsert", ADA, create={}, update=COUNT)["n"] == 2
    assert [each["n"] for each in stored(cluster, name)] == [9]


def test_hidden_indexes_double_nothing(connect, cluster, name, proxy):
    call, fail = methods_of(connect([proxy]), name)
    call("index", "email", unique="caseless")
    for pattern in ("GET /v1/indexes", "GET /v1/indexes"):
        proxy.once(pattern, 403)
    ada = call("upsert", ADA)
    assert kind(fail("upsert", {"email": "ADA@example.org"})) == ("Conflict", "not_unique")
    assert stored(cluster, name) == [ada]


def test_a_limited_token(connect, closed, name):
    call, _ = methods_of(connect([closed.follower], token=closed.limited), f"mail-{name}")
    call("index", "email", unique="caseless")
    assert call("upsert", ADA)["id"] == call("upsert", {"email": "ADA@example.org"}, create={}, update=COUNT)["id"]


@pytest.mark.parametrize("is_table", [False, True])
def test_twenty_callers_through_a_killed_leader(make_cluster, is_table):
    """Each upsert counts, and returns its count. The plain collection has no index; the table has a caseless one."""
    cluster = make_cluster(3).start()
    cluster.wait_formed()
    clients = [Client(language) for language in ("js", "js", "python", "async")]
    rounds, results = [0] * len(clients), []

    def upsert_five(position, spellings):
        # The processes move through the keys together, so they race to create each.
        emails = [next(spellings)(f"user{min(rounds) + n % 2}@example.org") for n in range(5)]
        keys = [{"email": email} for email in emails]
        results.extend(clients[position].upserts("users", keys, create={"n": 1}, update=COUNT))
        rounds[position] += 1

    try:
        for client in clients:
            client.connect([node.url for node in cluster.nodes])
        if is_table:
            clients[0].collection("users", "schema", USERS, table=True)
            clients[0].collection("users", "index", "email", unique="caseless")
        spellings = itertools.cycle([str.lower, str.upper] if is_table else [str.lower])
        with Background([functools.partial(upsert_five, each, spellings) for each in range(len(clients))]) as callers:
            callers.wait_for(2, lambda: min(rounds))
            cluster.wait_leader().kill()
            callers.wait_for(2, lambda: min(rounds))
    finally:
        for client in clients:
            client.process.kill()
            client.process.wait()

    lines = cluster.wait_leader().get("/v1/collections/users", headers={"Accept": "application/x-ndjson"}).body
    users = [json.loads(line) for line in lines.splitlines()]
    assert len({user["email"].lower() for user in users}) == len(users)
    counts = sorted((user["id"], n) for user in users for n in range(1, user["n"] + 1))
    assert sorted((each["id"], each["n"]) for each in results) == counts
    print(f"{len(results)} upserts of {len(users)} keys")
