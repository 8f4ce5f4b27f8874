"""Goal: a transaction's reads show its writes, and with combine_writes it may write a document several times.
test_random_transactions.py mixes all calls; here are the examples, the errors and the limits."""

import json

from operators import op
from test_cases import increment, methods_of, stored
from test_reads import fill
from test_transactions import ACCOUNTS, begin, end

DONE = {"result": None}


def test_a_cart_with_one_article_twice_needs_no_read(connect, cluster, proxy, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = connect([proxy], combine_writes=True)
    cart = [["patch", name, id, {"n": increment(-n, min=0)}, {}] for id, n in (("a", 10), ("b", 1), ("a", 30))]
    client.transaction([*cart, ["patch", name, "a", {"sold": {"to": "ada"}}, {}]])
    error = client.begin("transaction", cart).error()
    assert (error["problem"]["operation"], error["problem"]["problem"]["code"]) == (2, "increment_out_of_range")
    assert f'Operation 2 (the first is 0), the patch of "{name}/a", failed' in error["message"]
    assert stored(cluster, name) == [{"id": "a", "n": 20, "sold": {"to": "ada"}}, {"id": "b", "n": 39}]
    assert "POST /v1/reads" not in proxy.seen


def test_moving_a_card_and_renumbering_its_list(connect, cluster, name):
    fill(cluster.leader, name, [{"id": n, "list": "todo" if n == 3 else "done", "at": n} for n in range(4)])
    client = begin(connect(), combine_writes=True)
    client.tx("patch", name, 3, {"list": "done", "at": 0.5})
    for at, card in enumerate(client.tx("list", name, {"list": "done"}, sort="at")):
        client.tx("patch", name, card["id"], {"at": at})
    assert end(client) == DONE
    assert stored(cluster, name) == [{"id": id, "list": "done", "at": at} for id, at in enumerate([0, 2, 3, 1])]


def test_editing_an_expense_and_summing_the_balances(connect, cluster, name):
    fill(cluster.leader, name, [{"id": n, "expense": n // 2, "user": "ab"[n % 2], "owes": 0.1} for n in range(4)])
    client = begin(connect())
    assert client.tx("delete_all", name, {"expense": 1}) == 2
    client.tx("add", name, {"expense": 1, "user": "a", "owes": 0.2})
    assert [each["sum"]["owes"] for each in client.tx("groups", name, {}, by="user", sum="owes")] == [0.3, 0.1]
    assert end(client) == DONE


def test_a_transfer_to_oneself_is_refused_without_the_option(connect, cluster, name):
    fill(cluster.leader, name, ACCOUNTS)
    for client in (begin(connect()), begin(connect(combine_writes=True), combine_writes=False)):
        client.tx("put", name, "a", {"n": 50})
        client.tx("put", name, "a", {"n": 70})
        error = end(client)
        assert error["code"] == "duplicate_operation" and "combinewrites" in error["message"].replace("_", "").lower()
    assert stored(cluster, name) == ACCOUNTS


def test_get_gives_the_id_that_the_commit_stores(connect, cluster, name):
    fill(cluster.leader, name, [{"id": 1}, {"id": "2"}])
    client = begin(connect(combine_writes=True))
    for id in (1, 2, 3, "a"):
        client.tx("put", name, id, {"n": 5})
    client.tx("patch", name, 4, {"n": 5}, create=True)
    found = [client.tx("get", name, id) for id in (1, 2, 3, 4, "a")]
    client.tx("put", name, 1, found[0])
    assert end(client) == DONE
    assert [each["id"] for each in found[:2]] == [1, "2"] and found == stored(cluster, name)


def test_first_expands_an_own_document(connect, cluster, name):
    fill(cluster.leader, name, [{"id": "a", "to": "b"}])
    client = begin(connect())
    client.tx("put", name, "b", {"n": 1})
    assert client.tx("first", name, {"id": "a"}, expand={"to": name})["expanded"] == {"to": {"id": "b", "n": 1}}
    assert end(client) == DONE


def test_each_write_keeps_its_conditions(connect, cluster, name):
    fill(cluster.leader, name, ACCOUNTS)
    client = connect(combine_writes=True)
    revision = client.collection(name, "read", "a")[1]
    put, delete = ["put", name, "a", {"n": 1}, {}], ["delete", name, "a", {}]
    cancelled = [["add", name, {"id": "new"}, {}], ["delete", name, "new", {}]]
    for writes, operation, code in (
        ([["add", name, {"id": "a"}, {}], delete], 0, "document_exists"),
        ([["add", name, {"id": "a"}, {}], put], 0, "document_exists"),
        ([["put", name, "a", {}, {"if_revision": revision + 1}], put], 0, "precondition_failed"),
        ([put, ["patch", name, "a", {}, {"if_revision": revision + 1}], put], 1, "precondition_failed"),
        ([["patch", name, "a", {"n": increment(-61, min=0)}, {}], delete], 0, "increment_out_of_range"),
        ([delete, ["patch", name, "a", {}, {}]], 1, "document_not_found"),
        ([["put", name, "c", {}, {"expires_in": "keep"}], ["put", name, "c", {}, {}]], 0, "document_not_found"),
        ([*cancelled, put, ["delete", name, "c", {}]], 3, "document_not_found"),
    ):
        problem = client.begin("transaction", writes).error()["problem"]
        assert (problem["operation"], problem["problem"]["code"]) == (operation, code), writes
    for mistake in ({"$inc": {"n": 1}}, {"at.x": 1}, {"at.x": increment(1)}):
        writes = [["put", name, "a", {"at": {}}, {}], ["patch", name, "a", mistake, {}], put]
        error = client.begin("transaction", writes).error()
        assert next(iter(mistake)) in error["message"]
        assert error["error"] == "misuse" or error["problem"]["operation"] == 1, error
    client.transaction(cancelled)
    assert stored(cluster, name) == ACCOUNTS
    client.transaction([put, ["delete", name, "a", {"if_revision": revision}]])
    assert stored(cluster, name) == ACCOUNTS[1:]


def test_a_document_that_is_put_again_and_again_is_sent_once(connect, cluster, name):
    client, text = connect(combine_writes=True), "x" * 400_000
    puts = [["put", name, "a", {"text": text, "n": n}, {}] for n in range(4)]
    client.transaction(puts)
    assert stored(cluster, name) == [{"id": "a", "text": text, "n": 3}]
    too_low = ["patch", name, "a", {"n": increment(-4, min=0)}, {}]
    assert client.begin("transaction", [*puts, too_low, puts[0]]).error()["problem"]["operation"] == 4


def test_a_document_takes_a_thousand_patches(connect, cluster, name):
    client, count = connect(combine_writes=True), ["patch", name, "a", {"n": increment(1)}, {"create": True}]
    client.transaction([count] * 1000)
    error = client.begin("transaction", [count] * 1001).error()
    assert error["code"] == "transaction_too_large" and "summing the increments" in error["message"]
    assert stored(cluster, name) == [{"id": "a", "n": 1000}]


def test_combined_patches_equal_separate_ones(connect, cluster, name):
    patches = [
        {}, {"a": {}}, {"a": {"b": None}}, {"a": {"b": {"c": 1}}}, {"a": {"1": 5}}, {"a": {"-": 1}}, {"a": [{"b": 1}]},
        {"a": None}, {"a": 1, "x/~": 2}, [{"op": "copy", "from": "/exact", "path": "/a"}],
    ]
    pairs = [(first, second) for first in patches for second in patches]
    client = connect(combine_writes=True)
    for collection in name, f"{name}-apart":
        fill(cluster.leader, collection, [{"id": id, "a": [1, 2], "exact": 1.0} for id in range(len(pairs))])

    def commits(collection, id, patches):
        writes = [["patch", collection, id, each, {}] for each in patches]
        return "result" in client.begin("transaction", writes).event()

    # Many of these objects do not fit their value. Then both ways must fail.
    fitting = {id for id, pair in enumerate(pairs) if commits(name, id, pair)}
    assert fitting == {id for id, pair in enumerate(pairs) if all(commits(f"{name}-apart", id, [one]) for one in pair)}
    assert len(fitting) > len(pairs) / 3
    combined, apart = ([one for one in stored(cluster, at) if one["id"] in fitting] for at in (name, f"{name}-apart"))
    assert combined == apart
    assert all(isinstance(each["exact"], float) for each in stored(cluster, name))


def test_locks_and_jobs_keep_their_documents_and_their_errors(connect, cluster, name):
    client = connect(combine_writes=True)
    twice = [["patch", f"{name}-log", "a", {"n": increment(1)}, {"create": True}]] * 2
    assert "token" in client.begin("lock", name).event()
    error = client.begin("transaction", [["holding", {}], ["delete", "locks", name, {}]]).error()
    assert error["code"] == "duplicate_operation"
    client.collection("locks", "delete", name)
    client.begin("transaction", [*twice, ["holding", {}]])
    assert next(event for event in iter(client.event, None) if "error" in event)["code"] == "lock_lost"

    worker = connect(combine_writes=True)
    id = worker.push(name, 1)
    assert "job" in worker.begin("work", name).event()
    assert worker.begin("finish", [["put", name, id, {}, {}]]).error()["code"] == "duplicate_operation"
    worker.finish(twice)
    assert (stored(cluster, name), stored(cluster, f"{name}-log")) == ([], [{"id": "a", "n": 2}])


def test_other_fields_and_later_pages_are_no_conflict(connect, cluster, name):
    fill(cluster.leader, name, [{"id": n, "n": n} for n in range(9)])
    client = begin(connect())
    call, _ = methods_of(client, name)
    client.tx("put", name, 0, {"n": 1.5, "tax": 7})
    assert client.tx("list", name, {}, sort="n", limit=2, only_fields="tax") == [{"id": 1}, {"id": 0, "tax": 7}]
    call("patch", 1, {"sales": 1})
    call("delete", 8)
    assert end(client) == DONE


def test_a_strict_schema_checks_the_paths_and_converts_the_times(connect, cluster, name):
    fields = {"at": {"type": "string", "format": "date-time"}, "to": {"type": "array", "items": {"type": "integer"}}}
    schema = json.dumps({"type": "object", "properties": fields})
    assert cluster.leader.request("PUT", f"/v1/collections/{name}/schema/current?strict=true", schema).status == 201
    times = [f"2026-03-01T0{hour}:00:00.000Z" for hour in range(6)]
    fill(cluster.leader, name, [{"id": hour, "at": at, "to": [hour]} for hour, at in enumerate(times)])
    client, early = begin(connect()), {"at": op.lt("2026-03-01T06:00:00+03:00")}
    client.tx("patch", name, 2, {"at": times[4]})
    assert client.begin("tx", "count", name, {"ta": 1}).error()["code"] == "invalid_field"
    assert client.tx("groups", name, early, max="at")[0]["max"] == {"at": times[1]}
    assert client.tx("groups", name, early, avg="to.*")[0]["avg"] == {"to.*": 0.5}
    rows = client.tx("list", name, early, sort="-to.0", only_fields="at", expand={"to.*": name})
    assert [row["document"]["id"] for row in rows] == [1, 0]
    assert end(client) == DONE


def test_a_thousand_writes_and_long_lists(connect, cluster, name):
    fill(cluster.leader, name, [{"id": n, "n": n, "text": "x" * (0 if n < 1000 else 60_000)} for n in range(1040)])
    client = begin(connect(combine_writes=True))
    for _ in range(2):
        assert client.tx("patch_all", name, {"text": ""}, {"n": increment(1000)}) == 1000
    listed = client.tx("list", name, {}, sort="n", only_fields="text")
    assert [each["id"] for each in listed] == [*range(1000, 1040), *range(1000)]
    assert end(client) == DONE

    # The matches before this one fill more than the page of one check.
    begin(client).tx("delete", name, 1000)
    assert client.tx("first", name, {"n": op.gt(0)}, sort="n", offset=38, only_fields="text")["id"] == 1039
    client.collection(name, "patch", 1039, {"text": "changed"})
    assert end(client) == {"run": 2}
    patched = client.tx("patch_all", name, {"n": op.lt(2000)}, {"seen": True})
    assert client.tx("count", name, {"seen": True}) == patched
    for id in "ab":
        client.tx("put", name, id, {"text": "x" * 530_000})
    assert client.begin("tx", "count", name, {}).error()["code"] == "transaction_too_large"


def test_checks_do_not_grow_with_the_square_of_the_writes(connect, proxy, name):
    client = begin(connect([proxy]))
    for n in range(10):
        client.tx("put", name, f"own{n}", {})
        assert len(client.tx("list", name, {})) == n + 1
    assert end(client) == DONE
    commit = proxy.bodies[proxy.seen.index("POST /v1/transactions")]
    assert commit.count(b'own0"') == 2 and len(json.loads(commit)["operations"]) == 21
