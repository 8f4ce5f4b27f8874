"""Goal: the Python clients make no change that nobody meant, and keep working, in the surroundings that programs have:
a second copy of the client, proxies and balancers, signals and cancellations. The clients run in this process."""

import asyncio
import dataclasses
import importlib.util
import signal
import socket
import sys
import threading
import time
from datetime import datetime, timedelta, timezone

import pytest
from client import DEADLINE_S, LOOPBACK
from test_cases import stored
from test_python import Relay, ask, db, run, scripted  # noqa: F401

from coracle import AsyncCoracle, Coracle, CoracleError, eq, include, increment, is_in, ne, some

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


@pytest.fixture
def second_copy(cluster, tmp_path, monkeypatch):
    """The served file as a module of its own, which has given no warning yet."""
    (tmp_path / "second.py").write_bytes(cluster.leader.get("/client.py").body)
    spec = importlib.util.spec_from_file_location("second", tmp_path / "second.py")
    monkeypatch.setitem(sys.modules, "second", module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    return module


def response(status, body="", header="Server: proxy"):
    return f"HTTP/1.0 {status} Status\r\n{header}\r\n\r\n{body}".encode()


# ---- Values and filters


def test_objects_of_a_second_copy(db, cluster, second_copy, name):
    imitation = {"_coracle_kind": "change", "operation": {"op": "increment", "value": 1}}
    db[name].put("a", {"n": 41})
    with db.transaction() as tx:
        tx.patch(second_copy.Coracle("unused:1")[name], "a", {"n": second_copy.increment()})
    assert db[name].patch("a", {"m": imitation}) == {"id": "a", "n": 42, "m": imitation}
    with pytest.raises(TypeError, match="only in a patch"):
        db[name].put("a", {"n": second_copy.increment()})


def test_converters_do_not_turn_a_change_into_fields(db, name):
    changes = dataclasses.asdict(dataclasses.make_dataclass("Changes", ["n"])(increment(2)))
    assert changes == {"n": increment(2)} and db[name].patch("a", changes, create=True)["n"] == 2
    assert not hasattr(increment(), "__dict__"), "FastAPI's encoder would take it"


def test_a_change_that_excludes_no_id_is_refused(proxy, name):
    things, slip = Coracle(proxy.url)[name], {"id": ne(["a", "b"])}
    for each in (slip, {"$not": {"/id": eq({"id": "a"})}}, {"n": 1, "$or": [{"n": 2}, {"$not": {"$not": slip}}]}):
        for call, *patch in ([things.delete_all], [things.patch_all, {"n": 0}], [things.claim, {"n": 0}]):
            with pytest.raises((CoracleError, TypeError), match="notIn|not_in"):
                call(each, *patch)
    assert things.count(slip) == 0


def test_times_in_the_form_of_isoformat(cluster, name):
    at, text = datetime(2026, 6, 1, 21, 0, 0, 250, timezone(timedelta(hours=9))), "2026-06-01T12:00:00.000250+00:00"
    document = {"at": at, "all": [at]}
    with Coracle(cluster.leader.url, time_format="isoformat") as db:
        db[name].put("a", document)
        db[name].add_all([{"id": "b", **document}])
        db.transaction(lambda tx: tx.patch(name, "c", {"at": at, "all": include(at)}, create=True))
        assert stored(cluster, name) == [{"id": id, "at": text, "all": [text]} for id in "abc"]
        for each in ({"at": at}, {"all": eq([at])}, {"$and": [{"all": some(is_in([at]))}]}):
            assert db.transaction(lambda tx: tx.count(name, each)) == db[name].patch_all(each, {"n": increment()}) == 3
    with pytest.raises(TypeError, match="isoformat"):
        Coracle("unused:1", time_format="iso")


def test_a_sorted_list_gives_each_document_once(db, name):
    db[name].add_all({"id": n, "n": n, "price": 2 * n} for n in range(1003))
    for options in ({}, {"fields": "n"}, {"fields": ["n", "id"]}, {"fields": "n", "expand": {"n": name}}):
        db[name].patch(0, {"price": 0})
        rows = db[name].list(sort="price", limit=1002, **options)
        first = next(rows)
        db[name].patch(0, {"price": 2001})
        found = [getattr(row, "document", row) for row in (first, *rows)]
        assert [each["n"] for each in found] == list(range(1002))
        assert {"id" in each for each in found} == {options.get("fields") != "n"}
    assert list(db[name].list(sort="n", limit=1, fields=["n", *(f"f{n}" for n in range(63))])) == [{"n": 0}]


def test_a_client_whose_request_is_replaced_leaves_a_silent_node(cluster, proxy, name):
    with Coracle([proxy.url, cluster.leader.url], attempt_seconds=60) as db:
        errors, request = [], db.request

        def trace(*values, **named):
            try:
                return request(*values, **named)
            except CoracleError as error:
                errors.append(str(error))
                raise

        db.request = trace
        db[name].put("a", {})
        proxy.cut()
        assert db[name].claim({"id": "a"}, {"n": 1})[0] == {"id": "a", "n": 1}
        assert "is silent" in errors[0]


def test_the_batches_of_an_import_share_a_change_id(db, name):
    calls, request = [], db.request
    db.request = lambda *values, **named: calls.append((values[:2], named)) or request(*values, **named)
    for count in (1001, 1):
        db[name].add_all(count * [{}])
    assert calls[0] == (("GET", "/v1/schemas"), {})  # A replacement gets no private option.
    changes = [named["headers"]["Prefer"].split(", ")[0] for _, named in calls[1:]]
    assert changes[0] == changes[1] != changes[2] and changes[0].startswith("change=")


# ---- Proxies and connections


def test_only_a_node_can_say_that_nothing_was_written(ask):
    for status, body in ((503, "Backend fetch failed"), (503, '{"code":14}'), (408, ""), (524, "")):
        with scripted(response(status, body)) as address, pytest.raises(CoracleError) as caught:
            ask(address, {"retry_seconds": 1, "attempt_seconds": 5}, "PATCH", "/", retry="never")
        assert (caught.value.code, caught.value.status) == ("outcome_unknown", status)
        with scripted(response(status, body), response(204)) as address:
            assert ask(address, {}, "PATCH", "/").status == 204, "a write with a key is repeated"
    for code in ("no_leader", "busy"):
        with scripted(response(503, f'{{"code":"{code}"}}'), response(204)) as address:
            assert ask(address, {}, "PATCH", "/", retry="never").status == 204


def test_a_redirect_of_a_proxy_is_not_followed(ask, cluster, proxy, name):
    for status in (302, 307):
        redirect = response(status, header=f"Location: {proxy.url}/back-soon")
        with scripted(redirect) as address, pytest.raises(CoracleError) as caught:
            ask(address, {}, "DELETE", "/")
        assert (caught.value.code, caught.value.outcome_unknown) == ("unexpected_response", True)
        with scripted(redirect, redirect) as address:
            assert ask([address, cluster.leader.url], {}, "GET", f"/v1/collections/{name}").body == []
    assert proxy.seen == []


def test_the_other_addresses_of_a_name(ask, cluster, monkeypatch, name):
    """The first host drops handshakes, since its backlog is full. The second hangs, and the third has no leader."""
    with socket.create_server((LOOPBACK, 0), backlog=0) as silent, socket.create_connection(silent.getsockname()), \
            socket.create_server((LOOPBACK, 0)) as hanging, scripted(*500 * [response(503)]) as failing:
        ports = [silent.getsockname()[1], hanging.getsockname()[1], int(failing.split(":")[1]), cluster.leader.port]
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (LOOPBACK, port)) for port in ports]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
        assert ask("localhost:1", {"attempt_seconds": 0.2}, "GET", f"/v1/collections/{name}").body == []


@pytest.mark.parametrize("kind", [Coracle, AsyncCoracle])
@pytest.mark.parametrize("fate", ["closed", "forgotten"])
def test_a_dead_idle_connection_is_not_used(kind, fate, monkeypatch):
    """The event loop is blocked while the peer closes the connection, so it has not noticed that."""
    accepted, clock = [], time.time

    def serve():
        for _ in range(2):
            accepted.append(server.accept()[0])
            accepted[-1].recv(65536)
            accepted[-1].sendall(b"HTTP/1.1 204 No Content\r\n\r\n")

    async def main(db):
        for _ in range(2):
            reply = db.request("PATCH", "/", retry="never")
            assert (await reply if kind is AsyncCoracle else reply).status == 204
            if fate == "closed":
                accepted[0].close()
            monkeypatch.setattr(time, "time", lambda: clock() + (1 if fate == "closed" else 60))

    with socket.create_server((LOOPBACK, 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        run(main(kind(f"{LOOPBACK}:{server.getsockname()[1]}")))


def test_a_pipeline_that_is_never_idle_leaves_a_failing_node(cluster, name):
    class Balancer(Relay):
        """Its first connection leads to a node without a leader, which is always one response behind."""

        has_failed = False

        async def serve(self, reader, writer):
            if self.has_failed:
                return await super().serve(reader, writer)
            self.has_failed = True
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 204 No Content\r\nConnection: keep-alive\r\nKeep-Alive: pipeline=256\r\n\r\n")
            await reader.readuntil(b"\r\n\r\n")
            while await reader.read(1):
                await reader.readuntil(b"\r\n\r\n")
                writer.write(b'HTTP/1.1 503 Unavailable\r\nContent-Length: 20\r\n\r\n{"code":"no_leader"}')

    async def main():
        async with Balancer(cluster.leader) as balancer, AsyncCoracle(balancer.url, attempt_seconds=600) as db:
            await db[name].get("a")
            assert await next(asyncio.as_completed([db[name].get(id) for id in "ab"])) is None

    run(main())


# ---- Interruptions


@pytest.mark.parametrize("kind", [LookupError, TimeoutError])
def test_the_exception_of_a_signal_handler_arrives(db, proxy, name, kind):
    has_run, waiting = threading.Event(), Coracle(proxy.url)

    def handler(*_):
        has_run.set()
        raise kind("time limit")

    def interrupt():
        has_run.clear()
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        has_run.wait(DEADLINE_S)

    def lock(name):
        with waiting.lock(name, wait_seconds=DEADLINE_S):
            pass

    db["locks"].put(name, {})
    before = signal.signal(signal.SIGUSR1, handler)
    try:
        for request, lock_name in (("GET /v1/changes", name), ("PUT", f"{name}-free")):
            proxy.once(request, interrupt)
            with pytest.raises(kind, match="time limit"):
                lock(lock_name)
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert db["locks"].get(f"{name}-free") is None


def test_an_interrupt_while_the_renewals_begin_releases_the_lock(db, name, monkeypatch):
    threads, start = [], threading.Thread.start

    def interrupted_start(thread):
        start(thread)
        threads.append(thread)
        raise KeyboardInterrupt

    monkeypatch.setattr(threading.Thread, "start", interrupted_start)
    with pytest.raises(KeyboardInterrupt), db.lock(name, seconds=3600):
        pass
    threads[0].join(DEADLINE_S)
    assert db["locks"].get(name) is None and not threads[0].is_alive()


def test_a_holder_that_is_cancelled_at_each_await_releases_its_lock(cluster, name):
    """anyio cancels in this way."""

    async def hold(db, has_begun):
        async with db.lock(name, seconds=3600):
            has_begun.set()
            await asyncio.Event().wait()

    async def main():
        async with AsyncCoracle(cluster.leader.url) as db:
            holder = asyncio.create_task(hold(db, has_begun := asyncio.Event()))
            await has_begun.wait()
            while holder.cancel():
                await asyncio.sleep(0)
            async with db.lock(name):
                assert holder.cancelled()

    run(main())
