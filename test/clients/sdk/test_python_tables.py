"""Goal: both Python clients work on tables, also after lost responses, during a filling, and with a limited token.

CORACLE_FILLED is the number of documents that are filled while a leader dies."""

import asyncio
import inspect
import json
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from application_models import Article
from client import wait_until
from test_model_faults import db, plain  # noqa: F401

from coracle import AsyncCoracle, Conflict, Coracle, CoracleError, Unavailable, exists, is_null

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

NDJSON = "application/x-ndjson"
TIME = {"type": "string", "format": "date-time"}
STAMPS = {event: {**TIME, "x-timestamp": event} for event in ("created", "updated")}
STRICT_BILLS = {"properties": {"state": {"enum": ["open", "paid"], "default": "open"}, "due": TIME}}
BILLS = {"properties": STRICT_BILLS["properties"] | STAMPS}
SENT, STORED_DUE = {"due": "2026-03-01T12:00:00+01:00"}, "2026-03-01T11:00:00.000Z"


@pytest.fixture(params=[Coracle, AsyncCoracle])
def client(request: Any) -> Any:
    return request.param


@pytest.fixture
def run() -> Iterator[Callable[[Any], Any]]:
    """run(call) gives the result of a call of either client."""
    loop = asyncio.new_event_loop()
    yield lambda result: loop.run_until_complete(result) if inspect.isawaitable(result) else result
    for task in asyncio.all_tasks(loop):
        task.cancel()
        loop.run_until_complete(asyncio.wait([task]))
    loop.run_until_complete(loop.shutdown_asyncgens())
    loop.close()


def next_of(items: Any) -> Any:
    return items.__anext__() if inspect.isasyncgen(items) else next(items)


def table_of_jobs(*states: str) -> dict[str, Any]:
    text, number = {"type": ["string", "null"], "default": None}, {"type": "integer"}
    fields = {"data": {}, "state": {"enum": states}, "due": number, "tries": number, "worker": text, "error": text}
    return {"properties": {**fields, **STAMPS}}


# ---- Lost responses


@pytest.mark.parametrize("meanwhile", ["nothing", "patch", "delete"])
def test_a_replay_gives_a_complete_document(client: Any, run: Any, proxy: Any, plain: Any, meanwhile: str) -> None:
    bills, stored = client(proxy.url)[plain.name], {}

    def interfere() -> None:
        stored.update(plain.first({}))
        if meanwhile == "patch":
            plain.patch(stored["id"], {"state": "paid"})
        elif meanwhile == "delete":
            plain.delete(stored["id"])

    plain.schema(BILLS, table=True)
    for write in (lambda: bills.add(SENT), lambda: bills.add({"id": 7, **SENT}), lambda: bills.put("a", SENT)):
        proxy.once("PUT|POST", interfere)
        bill = run(write())
        assert bill == stored and (bill["state"], bill["due"]) == ("open", STORED_DUE)
        plain.delete(bill["id"])


def test_a_replay_without_a_strict_schema_needs_no_read(client: Any, run: Any, proxy: Any, plain: Any) -> None:
    proxy.once("PUT", "lose")
    proxy.once("GET", 403)
    assert run(client(proxy.url)[plain.name].put("a", {"n": 1})) == {"id": "a", "n": 1}
    assert proxy.rules.pop() == ("GET", 403)


KEEPING: dict[str, Any] = {"expires_in": 3600, "renew": False}


def lose_the_body(proxy: Any, plain: Any) -> None:
    """Loses the response to a put of "a" that keeps a time to live. Its replay has no body once that is gone."""

    def delete_and_put_back() -> None:
        document = plain.get("a")
        plain.delete("a")
        plain.put("a", document)

    proxy.once("PUT", delete_and_put_back)


def test_a_strict_replay_succeeds_without_its_read(client: Any, run: Any, proxy: Any, plain: Any) -> None:
    plain.schema(STRICT_BILLS, strict=True)
    lose_the_body(proxy, plain)
    proxy.once("POST /v1/reads", 403)
    assert run(client(proxy.url)[plain.name].put("a", {"due": STORED_DUE}, **KEEPING)) == plain.get("a")
    assert not proxy.rules


def test_a_replay_that_cannot_be_read_is_no_refusal(client: Any, run: Any, proxy: Any, plain: Any) -> None:
    plain.schema(BILLS, table=True)
    lose_the_body(proxy, plain)
    proxy.once("POST /v1/reads", 403)
    with pytest.raises(Unavailable, match="was stored") as caught:
        run(client(proxy.url)[plain.name].put("a", SENT, **KEEPING))
    assert caught.value.outcome_unknown and plain.get("a")


@pytest.mark.parametrize("kind", ["strict", "table"])
def test_add_all_recognises_its_completed_documents(client: Any, run: Any, proxy: Any, plain: Any, kind: str) -> None:
    plain.schema(BILLS if kind == "table" else STRICT_BILLS, **{kind: True})
    plain.put("other", {**SENT, "state": "paid"})
    proxy.once("POST", "lose")
    with pytest.raises(Conflict) as caught:
        run(client(proxy.url)[plain.name].add_all([{"id": "own", **SENT}, {"id": "other", **SENT}]))
    assert caught.value.problem["ids"] == ["own", None]


# ---- Filling


def test_a_filling_outlasts_the_time_for_retries(client: Any, run: Any, proxy: Any, plain: Any) -> None:
    plain.put("a", {})
    bills = client(proxy.url, retry_seconds=1e-6)[plain.name]
    for fault in ("lose", 504):
        proxy.once("PUT", fault)
    assert run(bills.schema(BILLS, table=True, existing="fill"))["table"]
    assert plain.count({"state": "open"}) == 1

    proxy.once("PUT", "lose")
    with pytest.raises(Unavailable) as caught:
        run(client(proxy.url, retry_seconds=0)[plain.name].schema(BILLS, existing="fill"))
    assert caught.value.outcome_unknown


@pytest.mark.elections
def test_a_filling_continues_after_a_killed_leader(client: Any, run: Any, make_cluster: Any) -> None:
    cluster, size = make_cluster(3), int(os.environ.get("CORACLE_FILLED", 10000))
    leader, followers = cluster.start().wait_formed()
    urls = [node.url for node in (leader, *followers)]
    with Coracle(urls) as other, ThreadPoolExecutor() as pool:
        other["bills"].add_all({"id": n} for n in range(size))
        filling = pool.submit(lambda: run(client(urls)["bills"].schema(BILLS, table=True, existing="fill")))
        wait_until("the table is stored", other["bills"].get_schema, every_s=0.001)
        leader.kill()
        assert filling.result()["table"]
        assert other["bills"].count({"state": "open", "updated": exists(False)}) == size
    make_cluster.end(cluster)


@pytest.mark.parametrize("reader", ["live", "window", "worker"])
def test_readers_wait_for_a_filling(client: Any, run: Any, make_cluster: Any, reader: str, caplog: Any) -> None:
    """A restored backup gives a table that stays unfinished."""
    cluster, schema = make_cluster(1), table_of_jobs("ready", "running", "failed")
    schema["properties"]["state"]["default"] = "ready"
    node, _ = cluster.start().wait_formed()
    node.request("PUT", "/v1/collections/mail/a", '{"data":1,"due":0,"tries":0}')
    head, rest = node.request("GET", "/v1/collections", None, {"Accept": NDJSON}).body.decode().split("\n", 1)
    table = json.dumps({"collection": "mail", "strict": True, "table": "unfinished", "schema": json.dumps(schema)})
    restore = "/v1/collections?existing=replace&edited=true"
    assert node.request("POST", restore, f"{head}\n{table}\n{rest}", {"Content-Type": NDJSON}).status == 200
    own = client(node.url)

    def read() -> list[str]:
        if reader == "worker":
            return [id for id, _ in work(own.queue("mail"), run, 1)]
        lists = own["mail"].live({"state": "ready"}, window={"limit": 5} if reader == "window" else None)
        return [job["id"] for job in run(next_of(lists))]

    with Coracle(node.url) as other, ThreadPoolExecutor() as pool:
        reading = pool.submit(read)
        try:
            wait_until("the reader waits", lambda: "fill" in caplog.text or reading.done())
        finally:
            other["mail"].schema(schema, existing="fill")
        assert reading.result() == ["a"] and "fill" in caplog.text
    make_cluster.end(cluster)


# ---- With a limited token


@pytest.fixture(scope="module")
def closed_node(make_module_cluster: Any) -> tuple[str, str]:
    node, _ = make_module_cluster(1).start().wait_formed()

    def new_token(**rights: Any) -> str:
        return wait_until("a token", lambda: node.request("POST", "/v1/tokens", json.dumps(rights)).json()["token"])

    token = new_token(name="shop", may="write", collections=["test_*", "locks"])
    admin = {"Authorization": f"Bearer {new_token(name='admin', may='manage')}"}
    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}', admin).status == 200
    return node.url, token


@pytest.fixture
def limited(client: Any, closed_node: tuple[str, str]) -> Any:
    return client(closed_node[0], token=closed_node[1])


def work(queue: Any, run: Any, count: int) -> list[tuple[str, int]]:
    """Runs that many jobs, and returns their ids and tries. A job fails if its data says so."""
    seen = []

    def handle(job: Any) -> None:
        seen.append((job.id, job.tries))
        if len(seen) == count:
            queue.stop()
        if job.data == "fail":
            raise ValueError("on purpose")

    run(queue.work(handle))
    return seen


@pytest.mark.parametrize("states", [("ready", "running", "failed"), ("ready", "failed")])
def test_a_queue(limited: Any, run: Any, name: str, states: tuple[str, ...]) -> None:
    jobs, queue = limited[name], limited.queue(name)
    run(jobs.schema(table_of_jobs(*states), table=True))
    run(limited[f"{name}.workers"].schema({"properties": {"holder": {}, **STAMPS}}, table=True))
    run(queue.push("fail", id="a"))
    assert work(limited.queue(name, tries=2), run, 1) == [("a", 1)]
    run(jobs.patch("a", {"due": 0}))
    assert work(limited.queue(name, tries=2), run, 1) == [("a", 2)]
    for retry in (lambda: queue.retry("a"), queue.retry_all):
        assert run(jobs.count({"state": "failed", "worker": is_null(), "error": "ValueError: on purpose"})) == 1
        assert run(retry()) and run(jobs.get("a"))["error"] is None
        assert work(limited.queue(name, tries=1), run, 1) == [("a", 1)]

    # A job whose last try was abandoned has null as its error, and must not run again.
    run(jobs.put("spent", {"data": 1, "state": "ready", "due": 0, "tries": 1}))
    run(jobs.put("b", {"data": 1, "state": states[-2], "due": 1, "tries": 0, "worker": "gone"}))
    assert work(limited.queue(name, tries=1), run, 1) == [("b", 1)]
    assert run(jobs.get("spent"))["state"] == "failed" and run(jobs.get("b")) is None


def test_a_lock(limited: Any, run: Any, name: str) -> None:
    locks = limited["locks"]
    run(locks.schema({"properties": {"holder": {"type": "string"}, "kind": {"default": 1}, **STAMPS}}, table=True))

    def enter(block: Any) -> Any:
        return run(block.__aenter__()) if isinstance(limited, AsyncCoracle) else block.__enter__()

    lock = enter(block := limited.lock(name))
    with pytest.raises(Conflict, match="Another client"):
        enter(limited.lock(name, wait_seconds=0))
    run(limited.transaction(lambda tx: (tx.holding(lock), tx.put(name, "a", {}))))
    assert run(locks.get(name))["kind"] == 1 and 0 < run(locks.time_left(name)) <= 30
    leave = block.__aexit__ if isinstance(limited, AsyncCoracle) else block.__exit__
    run(leave(None, None, None))
    assert run(locks.get(name)) is None


def test_claims_expiry_and_live_lists(limited: Any, run: Any, name: str) -> None:
    bills = limited[name]
    run(bills.put("a", SENT, expires_in=1000))
    run(bills.schema(BILLS, table=True, existing="fill"))
    lists = [bills.live({"state": "open"}, window=window) for window in (None, {"sort": "due", "limit": 5})]

    def shown() -> list[list[str]]:
        return [[bill["due"] for bill in run(next_of(each))] for each in lists]

    assert shown() == [[STORED_DUE]] * 2
    for misspelt in (lambda: next_of(bills.live({"state": "payed"})), lambda: bills.claim({"state": "payed"}, SENT)):
        with pytest.raises(CoracleError, match='"paid"'):
            run(misspelt())
    assert run(bills.claim({"state": "open"}, {"state": "paid"}))[0]["updated"]
    assert shown() == [[], []]
    run(bills.update("a", lambda bill: SENT))
    assert shown() == [[STORED_DUE]] * 2 and run(bills.time_left("a")) <= 1000
    run(bills.put("a", SENT, expires_in=1))
    wait_until("the document expires", lambda: run(next_of(lists[0])) == [])


def test_a_model_finds_its_table(limited: Any, run: Any, name: str) -> None:
    for options in ({"table": True}, {}):
        run(limited[name].schema(Article, **options))
        assert run(limited[name].get_schema())["required"] == ["published"]
