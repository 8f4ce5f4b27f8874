"""Goal: the clients for JavaScript and Python do the same, and lose or double no write. Each case runs once for each
of them, against real nodes; locks and queues are shared with a client in the other language."""

import functools
import json
import signal
from types import SimpleNamespace

import pytest
from client import document_path, wait_until
from lines import import_lines
from operators import op, trusted
from process import free_port

UNDEFINED = {"$undefined": True}


def increment(value, **bounds):
    return {"$increment": [value, bounds]}


def methods_of(client, name):
    """Returns call(method, ...) for the collection, and fail(method, ...), which returns the error."""

    def fail(*values, **options):
        return client.begin("collection", name, *values, **options).error()

    return functools.partial(client.collection, name), fail


def stored(cluster, name):
    return cluster.leader.get(f"/v1/collections/{name}").json()


def kind(error):
    return error["error"], error.get("code")


# ---- Documents


def test_documents(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    added = call("add", {"n": 1})
    assert call("get", added["id"]) == added == {"id": added["id"], "n": 1}
    assert (call("delete", added["id"]), call("delete", added["id"]), call("get", added["id"])) == (True, False, None)

    for id in ("a/b", "100%", "%2F", "a b?c#d&e+f", "Ölçü 船", "indexes", 17):
        assert call("put", id, {"n": 1}) == call("get", id)
        assert cluster.leader.get(document_path(name, str(id))).status == 200
    for id in ("", ".", "..", None, UNDEFINED, 1.5, {"a": 1}):
        assert fail("delete", id)["error"] == "misuse"
    assert call("count") == 7

    document, revision = call("read", 17)
    assert kind(fail("put", 17, {}, if_missing=True)) == ("Conflict", "precondition_failed")
    call("put", 17, {"n": 2}, if_revision=revision)
    assert fail("delete", 17, if_revision=revision)["problem"]["current"] == {**document, "n": 2}
    assert kind(fail("patch", "missing", {"n": 1})) == ("CoracleError", "document_not_found")
    assert kind(fail("add", {"text": "x" * 3_000_000})) == ("CoracleError", "document_too_large")

    call("index", "email", unique="caseless")
    call("add", {"id": "ada", "email": "ada@example.org"})
    error = fail("add", {"email": "Ada@example.org"})
    assert (*kind(error), error["problem"]["other_id"], error["unknown"]) == ("Conflict", "not_unique", "ada", False)
    call("drop")
    assert stored(cluster, name) == []


def test_numbers_keep_their_digits(connect, cluster, name):
    client = connect()
    call, fail = methods_of(client, name)
    long, decimal = "12345678901234567890", "12345678901234567890.10"
    text = f'"text":"\\":{long}"'
    plain = '"plain":[0.30000000000000004,1.50,1e3]'
    cluster.leader.put("a", f'{{"long":{long},"decimal":{decimal},{plain},{text}}}', name)
    exact = {"long": {"$exact": long}, "decimal": {"$exact": decimal}}
    assert call("get", "a") == {"id": "a", **exact, "plain": [0.30000000000000004, 1.5, 1000], "text": f'":{long}'}

    client.begin("update", name, "a").event()
    client.send({"more": True})
    client.result()
    assert f'"long":{long},"decimal":{decimal},'.encode() in cluster.leader.get(document_path(name, "a")).body
    assert (call("count", exact), call("count", {"long": {"$exact": "12345678901234567891"}})) == (1, 0)
    assert call("patch", "a", {"long": increment(1)})["long"] == {"$exact": "12345678901234567891"}
    assert fail("patch", "a", {"long": {"$nan": True}})["error"] == "misuse"


def test_patches(connect, name):
    call, fail = methods_of(connect(), name)
    call("put", "a", {"tags": ["old"], "address": {"city": "Oslo", "zip": "0150"}, "gone": 1})
    plain = {"address": {"city": "Bergen"}, "gone": None, "never": None, "a/b~": [1]}
    expected = {"id": "a", "tags": ["old", "vip"], "address": {"city": "Bergen", "zip": "0150"}, "a/b~": [1], "n": 2}
    assert call("patch", "a", {**plain, "tags": {"$include": "vip"}, "n": increment(2)}) == expected
    assert call("patch", "a", plain) == expected
    assert call("patch", "a", {"tags": {"$exclude": "old"}})["tags"] == ["vip"]
    assert call("patch", "a", [{"op": "move", "from": "/n", "path": "/m"}])["m"] == 2
    assert fail("put", "a", {"n": increment(1)})["error"] == "misuse"

    limiter = {"create": True, "expires_in": 600, "renew": False}
    assert call("patch", "rate", {"n": increment(1, max=1)}, **limiter)["n"] == 1
    assert kind(fail("patch", "rate", {"n": increment(1, max=1)}, **limiter)) == ("Conflict", "increment_out_of_range")


def test_update_starts_again_and_keeps_the_expiry(connect, cluster, name):
    client = connect()
    client.collection(name, "put", "a", {"n": 1}, expires_in=600)
    assert client.begin("update", name, "a").event()["read"]["n"] == 1
    cluster.leader.request("PATCH", document_path(name, "a"), '{"n":2}')
    client.send({"mine": True})
    assert client.event()["read"]["n"] == 2
    client.send({"mine": True})
    assert client.result() == {"id": "a", "n": 2, "mine": True}
    assert cluster.leader.get(document_path(name, "a")).header("coracle-expires-in")


def test_filters(connect, name):
    call, fail = methods_of(connect(), name)
    values = {"a": 150, "b": "150", "c": 'x,"y"&z=+%', "d": None, "e": "", "f": "2026-06-01T12:00:00Z"}
    for id, value in values.items():
        call("put", id, {"v": value})

    def found(conditions, **options):
        return "".join(document["id"] for document in call("list", conditions, **options))

    assert [found({"v": values[id]}) for id in "bce"] == list("bce")
    assert found({"v": op.is_in(["150", values["c"]])}, sort="-id") == "cb"
    assert found({"v": op.gte({"$date": "2026-06-01"}).lt({"$date": "2026-06-02"})}) == "f"
    assert found({"$or": [{"v": ""}, {"id": op.lt("b")}]}) == "ae"
    assert (found({"v": op.is_in([])}), found({"$or": []}), found({"v": op.not_in([])})) == ("", "", "abcdef")
    assert (found({}, q="&z=", search="v"), found({}, q=" ", search="v")) == ("c", "abcdef")

    for wrong in (UNDEFINED, {}, op.ne(UNDEFINED), op.is_in([1, UNDEFINED]), [1]):
        assert fail("delete_all", {"id": op.exists(), "v": wrong})["error"] == "misuse"
    for wrong in (UNDEFINED, None):
        assert fail("delete_all", wrong)["error"] == "misuse"
    for everything in ({}, {"$or": [{}]}, {"$and": []}, {"$not": {}}, {"id": op.not_in([])}):
        assert fail("delete_all", everything)["problem"]["status"] == 400
    assert call("delete_all", {"v": op.eq({"ne": ""})}) == 0  # an object from a user is a value, not an operator
    assert "limit" in fail("delete_all", {"id": "a"}, limit=None)["message"]
    assert kind(fail("list", trusted({"v": {"greater": 1}}))) == ("CoracleError", "invalid_parameter")
    assert call("delete_all", {"v": op.is_in([])}) == 0
    assert call("patch_all", {"id": op.lt("c")}, {"n": increment(1)}) == 2
    assert call("delete_all", {"n": 1}, sort="-id", limit=1) == 1
    assert found({}) == "acdef"


def test_pages_and_groups(connect, cluster, name):
    call, _ = methods_of(connect(), name)
    import_lines(cluster.leader, name, b"".join(b'{"id":%d,"n":%d,"odd":%d}\n' % (n, n, n % 2) for n in range(2100)))
    assert call("list", {}, sort="-n", fields="n") == [{"n": n} for n in reversed(range(2100))]
    for limit in (0, 3, 1000, 1001):
        assert [each["n"] for each in call("list", {}, sort=["n"], offset=5, limit=limit)] == list(range(5, 5 + limit))
    assert call("groups", {"n": op.is_in([1, 2, 4, 8])}, by="odd", sum="n", avg="n", sort="-count") == [
        {"group": {"odd": 0}, "count": 3, "sum": {"n": 14}, "avg": {"n": 14 / 3}},
        {"group": {"odd": 1}, "count": 1, "sum": {"n": 1}, "avg": {"n": 1}},
    ]


def test_transactions(connect, cluster, proxy, name):
    client = connect([proxy])
    proxy.once("POST /v1/transactions", "lose")
    count = ["patch", name, "count", {"n": increment(1)}, {"create": True}]
    id, _, job = client.transaction([["add", name, {"a": 1}, {}], count, ["push", f"{name}.q", "mail", {}]])
    documents = [{"id": id, "a": 1}, {"id": "count", "n": 1}]
    assert (stored(cluster, name), stored(cluster, f"{name}.q")[0]["id"]) == (documents, job)

    error = client.begin("transaction", [count, ["put", name, id, {}, {"if_missing": True}]]).error()
    assert (*kind(error), error["problem"]["operation"]) == ("Conflict", "transaction_failed", 1)
    assert client.begin("transaction", [count, ["delete", name, "", {}]]).error()["error"] == "misuse"
    assert (client.transaction([]), stored(cluster, name)) == ([], documents)


def test_live_list(connect, cluster, proxy, name):
    cluster.leader.put("b", '{"open":true}', name)
    client = connect([proxy, cluster.followers[0]]).begin("live", name, {"open": True})

    def shown():
        return [document["id"] for document in client.event()["shown"]]

    assert shown() == ["b"]
    proxy.once("GET /v1/changes", "lose")
    cluster.leader.put("a", '{"open":true}', name)
    assert shown() == ["a", "b"]
    cluster.leader.put("c", '{"open":false}', name)
    cluster.leader.put("b", '{"open":false}', name)
    assert shown() == ["a"]
    cluster.leader.request("DELETE", f"/v1/collections/{name}?drop=true")
    assert shown() == []


# ---- Failures


@pytest.mark.parametrize("fault", ["lose", 504])
def test_a_write_takes_effect_once(connect, cluster, proxy, name, fault):
    call, _ = methods_of(connect([proxy]), name)
    for method in ("POST", "PUT", "PATCH", "DELETE"):
        proxy.once(method, fault)
    added = call("add", {"n": 1})
    assert call("put", "a", {"n": 1}, if_missing=True) == {"id": "a", "n": 1}
    assert call("patch", "a", {"n": increment(1)}) == {"id": "a", "n": 2}
    assert stored(cluster, name) == [added, {"id": "a", "n": 2}]
    assert call("delete", "a") is True

    proxy.once("PATCH", lambda: cluster.leader.put("a", '{"n":7}', name))
    patched = call("patch", "a", {"n": increment(1)}, create=True)
    assert patched == {"id": "a", "n": 1}, "7 is the number of another client"


def test_a_change_by_filter_takes_effect_once(connect, cluster, proxy, name):
    call, _ = methods_of(connect([proxy]), name)
    call("put", "a", {"n": 0})
    proxy.once("PATCH", 504)
    assert call("patch_all", {"n": op.lt(9)}, {"n": increment(1)}) == 1
    assert stored(cluster, name) == [{"id": "a", "n": 1}]
    proxy.once("DELETE", 504)
    assert call("delete_all", {"n": 1}) == 1


def test_an_error_says_that_an_earlier_attempt_may_still_arrive(connect, proxy, name):
    _, fail = methods_of(connect([proxy]), name)
    proxy.once("PATCH", "keep")
    assert [fail("patch", "missing", {"n": 1})["unknown"] for _ in range(2)] == [True, False]


@pytest.mark.parametrize("options", [{}, {"attempt_seconds": 0.3}])
@pytest.mark.deadlines
def test_dead_and_hanging_nodes(connect, cluster, proxy, name, options):
    dead, paused = SimpleNamespace(url=f"127.0.0.1:{free_port()}"), cluster.followers[0]
    client = connect([dead, paused, cluster.followers[1]], **options)
    paused.pause()
    try:
        client.collection(name, "patch", "a", {"n": increment(1)}, create=True)
    finally:
        paused.resume()
    assert stored(cluster, name) == [{"id": "a", "n": 1}]

    proxy.cut()
    for node, code in ((dead, "unavailable"), (proxy, "outcome_unknown")):
        client.connect([node.url], retry_seconds=0.05, attempt_seconds=0.1)
        error = client.begin("collection", name, "add", {}).error()
        assert (*kind(error), error["unknown"]) == ("Unavailable", code, node is proxy)
        assert node.url in error["message"]


@pytest.fixture(scope="module")
def closed(make_module_cluster):
    """A closed cluster whose followers redirect, with a token for the collections mail*, and one that has expired."""
    leader, followers = make_module_cluster(3, ["--follower-writes", "redirect"]).start().wait_formed()

    def new_token(**rights):
        body = json.dumps({"may": "write", **rights})
        return wait_until("a token", lambda: leader.request("POST", "/v1/tokens", body).json()["token"])

    tokens = {"limited": new_token(name="limited", collections=["mail*"]), "expired": new_token(name="b", expires_in=1)}
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    headers = {"Authorization": f"Bearer {tokens['expired']}"}
    for node in (leader, followers[0]):
        wait_until("the token expires", lambda: node.get("/v1/collections", headers=headers).status == 401)
    return SimpleNamespace(follower=followers[0], **tokens)


def test_tokens(connect, closed, language, name):
    client = connect([closed.follower], token=closed.limited + "\n")
    assert kind(client.begin("collection", "other", "add", {}).error()) == ("CoracleError", "not_allowed")
    client.push(f"mail-{language}", "mail")
    assert client.begin("work", f"mail-{language}").event()["job"] == "mail"

    client = connect([closed.follower], token=closed.expired, retry_seconds=3600)
    assert kind(client.begin("collection", name, "add", {}).error()) == ("CoracleError", "token_needed")
    assert kind(client.begin("lock", name).error()) == ("CoracleError", "token_needed")
    client.connect([closed.follower.url], token="secret\nword")
    error = client.begin("collection", name, "get", 1).error()
    assert error["error"] == "misuse" and "secret" not in error["message"]


# ---- Locks


def test_a_lock_passes_from_one_holder_to_the_next(connect, cluster, proxy, name):
    first, second = connect([proxy]), connect(other=True)
    for pattern in ("PUT", "POST /v1/transactions", "DELETE"):
        proxy.once(pattern, "lose")
    token = first.begin("lock", name, seconds=600).event()["token"]
    assert kind(second.begin("lock", name, wait_seconds=0).error()) == ("Conflict", "lock_held")
    second.begin("lock", name)
    first.transaction([["holding"], ["put", name, "a", {}, {}]])
    assert second.events.empty()
    first.end()
    assert second.event()["token"] > token
    second.end()
    assert cluster.leader.get(document_path("locks", name)).status == 404


@pytest.mark.deadlines
def test_a_holder_that_is_cut_off_is_told_before_another_begins(connect, cluster, proxy, name):
    first, second = connect([proxy]), connect(other=True)
    token = first.begin("lock", name, seconds=2).event()["token"]
    wait_until("a renewal", lambda: cluster.leader.get(document_path("locks", name)).revision > token)
    proxy.cut()
    assert second.begin("lock", name).event()["token"] > token
    assert json.loads(first.events.get_nowait()) == {"lost": True}
    assert kind(first.begin("end").error()) == ("Conflict", "lock_lost")


def test_a_holder_that_was_replaced_writes_and_releases_nothing(connect, cluster, name):
    client = connect()
    client.begin("lock", name, seconds=600).event()
    cluster.leader.put(name, '{"holder":"another"}', "locks")
    client.begin("transaction", [["holding"], ["put", name, "a", {}, {}]])
    assert {event.get("code") for event in (client.event(), client.event())} == {"lock_lost", None}
    assert kind(client.begin("end").error()) == ("Conflict", "lock_lost")
    assert (stored(cluster, name), cluster.leader.get(document_path("locks", name)).status) == ([], 200)


# ---- Queues


def test_jobs_run_in_order_and_fail_after_their_tries(connect, cluster, name):
    pusher, worker = connect(other=True), connect()
    pusher.push(name, "later", delay_seconds=3600)
    pusher.push(name, "good", id="a")
    pusher.push(name, "bad", id="b")
    assert kind(pusher.begin("push", name, "again", id="a").error()) == ("Conflict", "document_exists")
    assert worker.begin("work", name, tries=2).event() == {"job": "good", "tries": 1}
    assert worker.begin("end").event() == {"job": "bad", "tries": 1}
    assert worker.begin("end", fail="no").event() == {"job": "bad", "tries": 2}
    worker.end(fail="not at all", stop=True)
    later, bad = stored(cluster, name)
    assert (later["state"], bad["state"], bad["tries"]) == ("ready", "failed", 2) and "not at all" in bad["error"]
    assert stored(cluster, f"{name}.workers") == []


@pytest.mark.deadlines
def test_the_job_of_a_killed_worker_is_done_by_another(connect, cluster, name):
    first, second = connect(), connect(other=True)
    first.push(name, "mail")
    assert first.begin("work", name, seconds=1).event()["job"] == "mail"
    first.process.kill()
    assert second.begin("work", name, seconds=2).event() == {"job": "mail", "tries": 2}
    second.end(stop=True)
    assert stored(cluster, name) == []


@pytest.mark.deadlines
def test_the_job_of_a_paused_worker_is_finished_once(connect, cluster, name):
    first, second = connect(), connect(other=True)
    first.push(name, "mail")
    first.begin("work", name, seconds=1).event()
    first.process.send_signal(signal.SIGSTOP)
    second.begin("work", name, seconds=2).event()
    first.process.send_signal(signal.SIGCONT)
    assert kind(first.begin("finish", [["put", f"{name}.sent", "first", {}, {}]]).error()) == ("Conflict", "job_lost")
    second.finish([["put", f"{name}.sent", "second", {}, {}]])
    assert (stored(cluster, name), stored(cluster, f"{name}.sent")) == ([], [{"id": "second"}])


@pytest.mark.deadlines
def test_lost_and_late_claims_leave_no_job_behind(connect, cluster, proxy, name):
    worker, claim = connect([proxy]), rf"PATCH /v1/collections/{name}\?"
    worker.push(name, "lost")
    proxy.once(claim, "lose")
    proxy.once("POST /v1/transactions", "lose")
    assert worker.begin("work", name, seconds=2, tries=1).event() == {"job": "lost", "tries": 1}

    def arrive_late():
        cluster.leader.put("late", '{"data":"late","state":"ready","due":0,"tries":0}', name)
        proxy.kept.get()()

    # The retry of the next claim finds nothing. The claim itself arrives while the worker waits, and gets a job.
    proxy.once(claim, "keep")
    proxy.once("GET /v1/changes", arrive_late)
    assert worker.begin("end").event() == {"job": "late", "tries": 1}


def test_a_job_that_kills_its_workers_fails(connect, cluster, name):
    cluster.leader.put("a", '{"data":"poison","state":"running","worker":"dead","due":0,"tries":2}', name)
    connect().begin("work", name, tries=2)
    wait_until("the job fails", lambda: stored(cluster, name)[0]["state"] == "failed")
