"""Goal: no single job, full store or dying process stops a queue or harms other jobs, a wait for a lock ends in time,
and live lists share one poll. Each case runs once for each client, against real nodes."""

import json
import time
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

import pytest
from client import document_path, wait_until
from operators import trusted
from process import free_port

UNFINISHED = "Its worker did not finish it."
DOCUMENT_BYTES_MAX = 2**20
SHARING = ["js", "async"]  # the clients whose live lists share a poll


def stored(node, name, query=""):
    return {document.pop("id"): document for document in node.get(f"/v1/collections/{name}{query}").json()}


def compact(document):
    return json.dumps(document, separators=(",", ":"))


def put_job(node, name, id, **fields):
    job = {"id": id, "data": id, "state": "ready", "due": 10**12, "tries": 0, **fields}
    assert node.put(id, compact(job), name).status in (200, 201)


def edit(node, name, id, **changes):
    assert node.request("PATCH", document_path(name, id), json.dumps(changes)).status == 200


def events(client, count):
    """Returns the next events, without the results of commands."""
    found = []
    while len(found) < count:
        if "result" not in (event := client.event()):
            found.append(event)
    return found


def started(client, count):
    return sorted(event["job"] for event in events(client, count))


# ---- Jobs that change


def test_a_job_that_notes_its_progress_ends_once(connect, cluster, name):
    node, worker = cluster.leader, connect()
    for id in "abc":
        put_job(node, name, id, data={"progress": 0} if id == "b" else id)
    assert worker.begin("work", name, tries=1).event()["job"] == "a"
    edit(node, name, "a", progress=50)
    worker.finish([["patch", f"{name}.sent", "n", {"n": {"$increment": [1, {}]}}, {"create": True}]])
    assert worker.begin("end").event()["job"] == {"progress": 0}
    edit(node, name, "b", data={"progress": 50})
    assert worker.begin("end").event()["job"] == "c"
    edit(node, name, "c", progress=50)
    worker.end(fail="no", stop=True)
    assert [(id, job["state"], job["progress"]) for id, job in stored(node, name).items()] == [("c", "failed", 50)]
    assert stored(node, f"{name}.sent") == {"n": {"n": 1}}


def test_a_worker_does_not_finish_a_new_job_with_the_same_id(connect, cluster, name):
    worker = connect()
    put_job(cluster.leader, name, "a")
    worker.begin("work", name).event()
    put_job(cluster.leader, name, "a", data="new")
    assert worker.begin("finish", []).error()["code"] == "job_lost"
    assert worker.begin("end").event() == {"job": "new", "tries": 1}


def test_failed_jobs_run_again(connect, cluster, name):
    node, worker = cluster.leader, connect()
    for id in "abc":
        put_job(node, name, id, state="failed", tries=2, error="down", due=10**13)
    put_job(node, name, "waiting", due=10**13, tries=1)
    node.put("no-job", '{"state":"failed"}', name)
    before = stored(node, name)
    assert [worker.queue(name, "retry", id) for id in ("a", "a", "waiting", "no-job", "gone")] == [True] + 4 * [False]
    edit(node, name, "b", state="ready", due=0)
    assert worker.begin("work", name, tries=2).event() == {"job": "b", "tries": 3}
    assert worker.begin("end").event() == {"job": "a", "tries": 1}
    assert worker.queue(name, "retry_all") == 1
    assert worker.begin("end").event() == {"job": "c", "tries": 1}
    worker.end(stop=True)
    assert stored(node, name) == {id: before[id] for id in ("waiting", "no-job")}


def test_documents_that_are_no_jobs_stay(connect, cluster, name):
    others = {"a": {"state": "running", "worker": "host-7"}, "b": {"state": "ready", "due": 5}}
    for id, document in others.items():
        cluster.leader.put(id, json.dumps(document), name)
    cluster.leader.put("c", '{"data":"written by hand","state":"ready","due":6}', name)
    worker = connect()
    assert worker.begin("work", name).event() == {"job": "written by hand", "tries": 1}
    worker.end(stop=True)
    assert stored(cluster.leader, name) == others


# ---- Jobs that cannot be written


def test_no_job_blocks_those_behind_it(connect, cluster, name):
    node, worker = cluster.leader, connect()

    def put_large(id, free_bytes, due):
        size = len(compact({"id": id, "data": id, "state": "ready", "due": due, "tries": 0, "text": ""}))
        put_job(node, name, id, due=due, text="x" * (DOCUMENT_BYTES_MAX - size - free_bytes))

    put_large("a-unwritable", 0, due=0)
    put_job(node, name, "b-edited", tries="0")
    put_large("c-unclaimable", 0, due=10**12)
    put_large("d-no-room-for-error", 200, due=10**12)
    put_job(node, name, "e")
    assert worker.begin("work", name, tries=1).event() == {"job": "c-unclaimable", "tries": 1}
    assert worker.begin("end", fail="long " * 200).event()["job"] == "d-no-room-for-error"
    assert worker.begin("end", fail="long " * 200).event()["job"] == "e"
    worker.end(stop=True)
    jobs = stored(node, name, "?fields=id,state,error")
    assert [job["state"] for job in jobs.values()] == ["ready", "failed", "failed", "failed"], jobs
    assert "cannot be claimed" in jobs["b-edited"]["error"] and "long" in jobs["d-no-room-for-error"]["error"]


def test_a_job_waits_while_a_unique_index_rejects_its_claim(connect, cluster, name):
    node, worker = cluster.leader, connect()
    worker.collection(name, "index", ["state", "user"], unique=True)
    put_job(node, name, "first", user="ada")
    worker.begin("serve", name, concurrency=2)
    assert started(worker, 1) == ["first"]
    put_job(node, name, "second", user="ada")
    put_job(node, name, "third", user="bob")
    assert started(worker, 1) == ["third"]
    assert started(worker.begin("release", "first").begin("release", "third"), 1) == ["second"]


@pytest.mark.deadlines
def test_a_full_store_is_worked_off(connect, make_cluster):
    limit = 4000
    node, _ = make_cluster(1, ["--max-data-bytes", str(limit)]).start().wait_formed()
    put_job(node, "mail", "a-short-due", due=0)
    for id in "bc":
        put_job(node, "mail", id)
    for size in (2**n for n in range(11, -1, -1)):  # leaves no byte free
        text = stored(node, "filler").get("f", {}).get("text", "")
        node.put("f", compact({"id": "f", "text": text + "x" * size}), "filler")

    first, second = connect([node]), connect([node])
    assert first.begin("work", "mail", seconds=2).event() == {"job": "b", "tries": 1}
    due = stored(node, "mail")["b"]["due"]
    wait_until("a renewal", lambda: stored(node, "mail")["b"]["due"] > due)
    assert second.begin("work", "mail").event() == {"job": "c", "tries": 1}
    first.process.kill()
    node.request("DELETE", document_path("mail", "a-short-due"))
    assert second.begin("end").event() == {"job": "b", "tries": 2}
    second.end(stop=True)
    assert stored(node, "mail") == {}


# ---- Several jobs at once


@pytest.mark.deadlines
def test_a_worker_runs_several_jobs_at_once(connect, cluster, name):
    node, worker = cluster.leader, connect()
    for id in "abcd":
        put_job(node, name, id)
    assert started(worker.begin("serve", name, concurrency=3, seconds=2), 3) == list("abc")
    assert [job["state"] for job in stored(node, name).values()] == 3 * ["running"] + ["ready"]
    assert started(worker.begin("release", "b"), 1) == ["d"]

    # The worker has a free place again. It puts back an abandoned job, but none of its own.
    worker.begin("release", "d")
    put_job(node, name, "e", state="running", worker="dead", tries=1)
    assert events(worker, 1) == [{"job": "e", "tries": 2}]
    assert {id: job["tries"] for id, job in stored(node, name).items()} == {"a": 1, "c": 1, "e": 2}


def test_jobs_whose_workers_keep_dying_do_not_share_a_process(connect, cluster, name):
    node, worker = cluster.leader, connect()
    for id, tries in {"a": 2, "b": 2, "once": 1, "spent": 5}.items():
        put_job(node, name, id, state="running", worker="dead", tries=tries)
    put_job(node, name, "z")
    worker.begin("serve", name, concurrency=2).begin("serve", name, concurrency=3)
    suspect, *others = started(worker, 3)
    waiting = {"a": "b", "b": "a"}[suspect]
    assert others == ["once", "z"]
    put_job(node, name, "later", due=10**12 + 1, error={"from": "another program"})
    assert started(worker, 1) == ["later"]
    put_job(node, name, "last", due=10**12 + 2, error=["from", "another program"])
    assert started(worker, 1) == ["last"]
    jobs = stored(node, name)
    assert (jobs[waiting]["state"], jobs[waiting]["tries"]) == ("ready", 2)
    assert (jobs["spent"]["state"], jobs["spent"]["error"]) == ("failed", UNFINISHED)
    assert events(worker.begin("release", suspect), 1) == [{"job": waiting, "tries": 3}]


def test_a_last_try_that_an_older_worker_has_put_back_is_not_repeated(connect, cluster, name):
    put_job(cluster.leader, name, "a", tries=1)
    put_job(cluster.leader, name, "b")
    assert connect().begin("work", name, tries=1).event()["job"] == "b"
    assert stored(cluster.leader, name)["a"]["error"] == UNFINISHED


# ---- Locks


def test_the_wait_for_a_lock_ends_while_no_node_answers(connect, name):
    client = connect([SimpleNamespace(url=f"127.0.0.1:{free_port()}")], retry_seconds=3600)
    assert client.begin("lock", name, wait_seconds=0).error()["code"] == "unavailable"


@pytest.mark.deadlines
def test_one_try_for_a_lock_gets_past_a_hanging_node(connect, cluster, proxy, name):
    proxy.cut()
    client = connect([proxy, cluster.leader], attempt_seconds=3600)
    assert "token" in client.begin("lock", name, seconds=3600, wait_seconds=0).event()


# ---- Live lists


def record_polls(proxy):
    """Returns a list that gets the collections of each long poll."""
    polls = []

    class Handler(proxy.RequestHandlerClass):
        def do_GET(self):
            parameters = parse_qs(urlsplit(self.path).query)
            if self.path.startswith("/v1/changes") and parameters["wait_ms"] != ["0"]:
                polls.append(set(parameters["collection"][0].split(",")))
            self.handle_any()

    proxy.RequestHandlerClass = Handler
    return polls


def shown(client, count):
    return {event["list"]: [each["id"] for each in event["shown"]] for event in events(client, count)}


def test_live_lists_share_one_poll(connect, cluster, language, proxy, name):
    node, polls, client, other = cluster.leader, record_polls(proxy), connect([proxy]), f"{name}.other"
    node.put("a", '{"open":true}', name)
    assert shown(client.begin("follow", "open", name, {"open": True}), 1) == {"open": ["a"]}
    wait_until("a poll", lambda: polls)
    assert shown(client.begin("follow", "closed", name, {"open": False}), 1) == {"closed": []}
    node.put("b", '{"open":false}', name)
    assert shown(client, 1) == {"closed": ["b"]}
    assert shown(client.begin("follow", "other", other, {}), 1) == {"other": []}
    node.put("c", "{}", other)
    assert shown(client, 1) == {"other": ["c"]}

    wait_until("a poll for all lists", lambda: language not in SHARING or {name, other} in polls)
    node.put("a", '{"open":false}', name)
    assert shown(client, 2) == {"open": [], "closed": ["a", "b"]}
    polls.clear()
    proxy.once(r"GET /v1/changes.*wait_ms=[1-9]", "lose")
    node.put("d", "{}", other)
    assert shown(client, 1) == {"other": ["c", "d"]}
    wait_until("the poll that fails", lambda: not proxy.rules)
    node.request("DELETE", f"/v1/collections/{name}?drop=true")
    assert shown(client, 2) == {"open": [], "closed": []}
    assert language not in SHARING or all(poll == {name, other} for poll in polls)


def test_more_live_collections_than_one_poll_takes(connect, cluster):
    client, names = connect(), [f"{time.time_ns()}-{n}".ljust(128, "x") for n in range(66)]
    for name in names:
        client.begin("follow", name, name, {})
    assert shown(client, len(names)) == {name: [] for name in names}
    for name in (names[0], names[-1]):
        cluster.leader.put("a", "{}", name)
        assert shown(client, 1) == {name: ["a"]}


def test_a_bad_list_does_not_stop_the_others(connect, make_cluster):
    node, _ = make_cluster(1).start().wait_formed()

    def allow(*collections):
        body = json.dumps({"may": "read", "collections": collections})
        wait_until("the rights change", lambda: node.request("PUT", "/v1/tokens/anyone", body, admin).status == 200)

    body = '{"name":"admin","may":"manage"}'
    token = wait_until("a token", lambda: node.request("POST", "/v1/tokens", body).json()["token"])
    admin = {"Authorization": f"Bearer {token}"}
    allow("good", "revoked")
    client, seen = connect([node]), {}

    def wait_for(**expected):
        while not expected.items() <= seen.items():
            (event,) = events(client, 1)
            seen[event["list"]] = event.get("failed") or len(event["shown"])
            assert not isinstance(seen.get("good"), str)

    for name in ("good", "revoked", "secret"):
        client.begin("follow", name, name, {})
    client.begin("follow", "malformed", "good", trusted({"a": {"greater": 1}}))
    wait_for(good=0, revoked=0, secret="token_needed", malformed="invalid_parameter")
    allow("good")
    for count, id in enumerate("ab", 1):
        node.request("PUT", document_path("good", id), "{}", admin)
        wait_for(good=count, revoked="token_needed")


# ---- Arguments


def test_wrong_arguments_are_refused_before_anything_is_sent(connect, proxy, name):
    nan, date, promise = {"$nan": True}, {"$date": "2026-06-01"}, {"$promise": 1}
    no_counts = (0, -1, 1.5, True, None, nan, date, "soon")
    calls = [
        *(("name", "lock", [wrong], {}) for wrong in (None, "", 1.5, ["a"])),
        *(("seconds", command, [name], {"seconds": wrong}) for command in ("lock", "work") for wrong in no_counts),
        *(("wait", "lock", [name], {"wait_seconds": wrong}) for wrong in (True, nan, date, "soon")),
        *(("tries", "work", [name], {"tries": wrong}) for wrong in no_counts),
        *(("concurrency", "serve", [name], {"concurrency": wrong}) for wrong in no_counts),
        *(("delay", "push", [name, 1], {"delay_seconds": wrong}) for wrong in (True, nan, date, "soon")),
        *(("id", "push", [name, 1], {"id": wrong}) for wrong in ("", 1.5, True)),
        *(("JSON", "push", [name, wrong], {}) for wrong in (nan, promise)),
        ("delay", "transaction", [[["push", name, 1, {"delay_seconds": date}]]], {}),
        ("delay", "push", [name, 1], {"delay": 60}),
        ("timeout", "lock", [name], {"timeout": 1}),
        ("retries", "work", [name], {"retries": 1}),
        ("id", "queue", [name, "retry", None], {}),
        ("retry", "queue", [name, "retry_all", {"data": 1}], {}),
        ("filter", "live", [name, "open"], {}),
    ]
    client = connect([proxy], retry_seconds=0, attempt_seconds=1)
    proxy.once(".", "keep")
    for word, command, values, options in calls:
        error = client.begin(command, *values, **options).error()
        assert error["error"] == "misuse" and word in error["message"], (command, values, options, error)
    assert proxy.rules.pop(), "a request was sent"
