"""Goal: what only the Python clients have is right: their transports, threads, forks and event loops, and Python's own
values. The clients run in this process, against real nodes; a scripted server stands in for odd proxies."""

import ast
import asyncio
import copy
import enum
import http.client
import inspect
import os
import pickle
import pydoc
import re
import socket
import ssl
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta, timezone
from decimal import Decimal

import pytest
from certificates import Authority
from client import DEADLINE_S, LOOPBACK, document_path
from conftest import DRIVERS, ROOT
from test_cases import stored

sys.path.append(str(ROOT / "sdk/python"))

import coracle  # noqa: E402
from coracle import (  # noqa: E402
    AsyncCoracle, Conflict, Coracle, CoracleError, Unavailable, contains, increment, ne, prefix,
)
from coracle.messages import _Parser  # noqa: E402

CALLS = int(os.environ.get("CORACLE_SDK_CALLS", 3000))  # at once, while nodes fail


@pytest.fixture
def db(cluster):
    with Coracle(cluster.leader.url) as db:
        yield db


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, DEADLINE_S + CALLS / 100))


@pytest.fixture(params=["python", "async"])
def ask(request):
    """ask(nodes, options, method, path, ...) makes one request with a new client."""

    def plain(nodes, options, *values, **named):
        with Coracle(nodes, **options) as db:
            return db.request(*values, **named)

    async def awaiting(nodes, options, *values, **named):
        async with AsyncCoracle(nodes, **options) as db:
            return await db.request(*values, **named)

    return plain if request.param == "python" else lambda *values, **named: run(awaiting(*values, **named))


@contextmanager
def scripted(*responses):
    """Yields the address of a server that sends each response on a connection of its own, and closes that."""

    def serve():
        for response in responses:
            with server.accept()[0] as connection:
                connection.recv(65536)
                connection.sendall(response)

    with socket.create_server((LOOPBACK, 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        yield f"{LOOPBACK}:{server.getsockname()[1]}"


def run_program(text, path=ROOT / "sdk/python"):
    environment = {**os.environ, "PYTHONPATH": str(path), "CORACLE_TOKEN": ""}
    command = [DRIVERS["python"][0], "-B", "-c", text]
    return subprocess.check_output(command, env=environment, text=True, timeout=DEADLINE_S).split()


# ---- The package


def test_both_clients_have_the_same_documented_calls():
    for name in ("Coracle", "Collection", "Queue", "Job", "Lock"):
        plain, awaiting = getattr(coracle, name), getattr(coracle, f"Async{name}")
        public = {each for each in dir(plain) if each[0] != "_"}
        assert public == {each for each in dir(awaiting) if each[0] != "_"}
        for each in public - {"jobs", "held"}:
            parameters = [list(inspect.signature(getattr(kind, each)).parameters) for kind in (plain, awaiting)]
            assert parameters[0] == parameters[1] and getattr(plain, each).__doc__
            assert not inspect.iscoroutinefunction(getattr(plain, each))
    shown = pydoc.render_doc(Coracle("a:1")["c"].put, renderer=pydoc.plaintext)
    assert "put(id: 'Id', document: 'T', *, expires_in" in shown and "Creates or replaces" in shown
    assert "async" not in shown


def global_names(node, statement=None):
    """Yields each name that a module binds, with what it imports, or else with its top-level statement."""
    if isinstance(node, (ast.Import, ast.ImportFrom)):
        for each in node.names:
            name = each.name.partition(".")[0]
            yield each.asname or name, (getattr(node, "module", None), name)
    elif isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
        yield node.name, statement
    elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        yield node.id, statement
    elif not isinstance(node, ast.comprehension):
        for child in ast.iter_child_nodes(node):
            yield from global_names(child, statement or child)


def test_the_served_file_works_alone(cluster, tmp_path, name):
    text = cluster.leader.get("/client.py").body.decode()
    meanings = {}
    for each, meaning in global_names(ast.parse(text)):
        assert meanings.setdefault(each, meaning) == meaning, f"one source hides the name {each} of another"
    (tmp_path / "coracle.py").write_text(text)
    program = f"""
import sys, coracle
print(coracle.Coracle("{cluster.leader.url}")["{name}"].put("a", {{"n": 1}})["n"], "asyncio" in sys.modules)
import asyncio
async def main():
    async with coracle.AsyncCoracle("{cluster.leader.url}") as db, db.lock("{name}"):
        print((await db["{name}"].get("a"))["n"], coracle.Conflict.__module__)
asyncio.run(main())"""
    assert run_program(program, tmp_path) == ["1", "False", "1", "coracle"]


def test_errors_and_replies_can_be_pickled(db, name):
    reply = db.request("PUT", document_path(name, "a"), {})
    for each in (pickle.loads(pickle.dumps(reply)), copy.deepcopy(reply), reply):
        status, headers, body = each
        assert isinstance(headers, http.client.HTTPMessage) and headers.get_content_type() == "application/json"
        assert (status, body, headers["etag"], headers["missing"]) == (201, {"id": "a"}, f'"{reply.revision}"', None)
        assert dict(headers)["Server"].startswith("coracle/")
    with pytest.raises(Conflict) as caught:
        db[name].delete("a", if_revision=1)
    error = pickle.loads(pickle.dumps(caught.value))
    assert (type(error), vars(error), error.revision) == (Conflict, vars(caught.value), reply.revision)
    assert Conflict.__module__ == "coracle"


@pytest.mark.parametrize("protocol", range(pickle.HIGHEST_PROTOCOL + 1))
def test_a_change_can_be_pickled(protocol):
    assert pickle.loads(pickle.dumps(increment(2, max=5), protocol)) == increment(2, max=5)


def test_a_subclass_sees_every_request(cluster, name):
    methods = []

    class Traced(Coracle):
        def request(self, method, *values, **options):
            methods.append(method)
            return super().request(method, *values, **options)

    with Traced(cluster.leader.url) as db, db.lock(name), db.transaction() as tx:
        tx.put(name, "a", {"n": db[name].count()})
    assert methods == ["PUT", "GET", "POST", "DELETE"]


def test_a_blocking_call_behaves_like_plain_code(db, name):
    db[name].add_all({"id": id} for id in "ab")
    with pytest.raises(StopIteration), db.lock(name):
        db[name].update("a", lambda _: next(iter([])))

    async def begin():
        documents = db[name].list()
        return next(documents), documents

    first, rest = asyncio.run(begin())
    assert [first, *rest] == [{"id": "a"}, {"id": "b"}], "the end of the event loop must not end the list"
    with pytest.raises(TypeError, match="AsyncCoracle"):
        db.queue(name).work(asyncio.sleep)


# ---- Values


def test_enums_and_uuids_are_their_values(db, cluster, name):
    Name, Number = enum.Enum("Name", {"A": name}, type=str), enum.IntEnum("Number", {"SIXTY": 60})
    id = uuid.uuid4()
    db[Name.A].put(id, {"owner": id}, expires_in=Number.SIXTY)
    db[Name.A].patch(id, {Name.A: increment(), True: increment(), Number.SIXTY: Name.A})
    expected = {"id": str(id), "owner": str(id), name: 1, "true": 1, "60": name}
    assert stored(cluster, name) == list(db[name].list({"owner": id})) == [expected]
    with db.lock(name), pytest.raises(Conflict), db.lock(Name.A, wait_seconds=0):
        pass
    queue = db.queue(Name.A)
    queue.push(1, id=Number.SIXTY)
    for job in queue:
        assert (job.id, len(stored(cluster, f"{name}.workers"))) == ("60", 1)
        break


def test_stored_times_can_be_converted(db, cluster, name):
    """This is the step for old times in docs/reference/upgrading.md."""
    old = ["2026-06-01T21:00:00+09:00", "2026-06-01T12:00:00.000250+00:00", "2026-06-01T12:00:00.000Z"]
    others = ["2026-06-01T12:00:00", "2026-06-01", "tomorrow", 5]
    bookings = db[name]
    bookings.add_all({"id": n, "ends": ends} for n, ends in enumerate(old + others))

    def in_utc(booking):
        if re.fullmatch(r"\d{4}-.*T.*[+-]\d\d:\d\d", str(booking.get("ends"))):
            booking["ends"] = datetime.fromisoformat(booking["ends"])
        return booking

    for found in bookings.list({"ends": contains("T")}, fields="id"):
        bookings.update(found["id"], in_utc)

    assert [booking["ends"] for booking in stored(cluster, name)] == 3 * [old[2]] + others
    assert bookings.count({"ends": datetime(2026, 6, 1, 7, tzinfo=timezone(timedelta(hours=-5)))}) == 3
    assert bookings.count({"ends": datetime(2026, 6, 1, 12)}) == 1


@pytest.mark.parametrize("padding", [0, 2000])
def test_the_type_of_numbers(cluster, name, padding):
    texts = ["19.99", "12345678901234567890.10", "1e400", "1E-400", "0.1234567890123456789"]
    for text, mixed in zip(texts, [float] + 4 * [Decimal]):
        cluster.leader.put("a", f'{{"n":{text},"whole":7,"text":"{"x" * padding}"}}', name)
        for option, kind in {None: mixed, Decimal: Decimal, float: float}.items():
            with Coracle(cluster.leader.url, parse_float=option) as db:
                document = db[name].get("a")
                assert (type(document["n"]), document["n"], type(document["whole"])) == (kind, kind(text), int)
                assert type(db[name].groups(avg="whole")[0]["avg"]["whole"]) is (option or float)


# ---- Requests and responses


def test_nothing_can_inject_a_line(ask, proxy):
    wrong = [
        ("GET /a HTTP/1.1\r\n\r\nGET", "/", {}), ("GET", "/a b", {}), ("GET", "/a\r\nX: 1", {}), ("GET", "/a\n", {}),
        ("GET", "/é", {}), ("GET", "/", {"X: 1\r\nY": "2"}), ("GET", "/", {"X": "secret\r\nY: 2"}),
        ("GET", "/", {"X": b"secret\n"}), ("GET", "/", {"X": None}), ("GET", "/", {"x": "1", "X": "2"}),
    ]
    for method, path, headers in wrong:
        with pytest.raises((TypeError, ValueError)) as caught:
            ask(proxy.url, {}, method, path, headers=headers)
        assert "secret" not in str(caught.value)
    assert proxy.seen == []


def test_names_of_headers_have_no_case(ask, cluster, name):
    headers = {"idempotency-key": name, "content-type": "application/json", "content-length": 1, "prefer": "a"}
    for _ in range(2):
        ask(cluster.leader.url, {}, "POST", f"/v1/collections/{name}", {"n": 1}, headers=headers)
    assert len(stored(cluster, name)) == 1


def test_no_message_has_a_password():
    for url in ("http://u:secret@a:1", "u:secret@a", "http://u:secret/x@a:1", "ftp://u:secret@a", "u:secret,x@a:1"):
        with pytest.raises(ValueError) as caught:
            Coracle(url)
        assert "secret" not in str(caught.value) and caught.value.__context__ is None


FRAMINGS = [
    b'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\ncontent-LENGTH:  7 \r\n\r\n{"n":1}',
    b'HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n2;a=b\r\n{"\r\n5\r\nn":1}\r\n0\r\nTrailer: 1\r\n\r\n',
    b'HTTP/1.0 200 OK\r\n\r\n{"n":1}',
]


def test_responses_of_proxies(ask):
    broken = [FRAMINGS[0][:-1], FRAMINGS[1][:-20], b"SSH-2.0\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n"]
    for response in FRAMINGS:
        with scripted(response) as address:
            assert ask(address, {"retry_seconds": 0}, "GET", "/").body == {"n": 1}
    for response in broken:
        with scripted(response) as address, pytest.raises(Unavailable, match="response"):
            ask(address, {"retry_seconds": 0}, "GET", "/")


def test_responses_may_be_split_anywhere():
    parser, bodies = _Parser(), []
    for byte in [*b"".join(FRAMINGS), None]:
        parser.buffer += b"" if byte is None else bytes([byte])
        parser.has_ended = byte is None
        if response := next(parser.responses):
            bodies.append(response[2])
    assert bodies == 3 * [b'{"n":1}']


@pytest.mark.parametrize("code", ["cluster_too_old", "write_conflict", "document_exists"])
def test_only_a_remembered_refusal_ends_the_doubt(ask, code):
    refusal = b'HTTP/1.0 409 Conflict\r\n\r\n{"code":"%s","detail":"No."}' % code.encode()
    with scripted(b"", *1000 * [refusal]) as address, pytest.raises(CoracleError) as caught:
        ask(address, {"retry_seconds": 0.1 if code == "write_conflict" else DEADLINE_S}, "DELETE", "/")
    assert caught.value.outcome_unknown == (code != "document_exists")


def test_a_frozen_first_node_does_not_cost_a_whole_attempt(ask, cluster, proxy, name):
    proxy.cut()
    nodes, options = [proxy.url, cluster.leader.url], {"attempt_seconds": 3 * DEADLINE_S}
    assert ask(nodes, options, "PUT", document_path(name, "a"), {}, retry="never").status == 201
    assert proxy.seen == ["GET /livez"]


def test_tls(ask, make_cluster, tmp_path):
    authority = Authority(tmp_path)
    node = make_cluster(1, authority.options(LOOPBACK)).start().nodes[0]
    url, trusting = f"https://{LOOPBACK}:{node.port}", {"tls": ssl.create_default_context(cafile=authority.file)}
    document = {"id": "a", "text": "x" * 500_000}
    assert ask(url, trusting, "PUT", document_path("c", "a"), document).body == document
    with pytest.raises(Unavailable, match="certificate") as caught:
        ask(url, {"retry_seconds": 0}, "DELETE", document_path("c", "a"))
    assert not caught.value.outcome_unknown


# ---- Threads, forks and event loops


@pytest.mark.parametrize("ending", [
    "warnings.simplefilter('default'); asyncio.run(main()); asyncio.run(main())",
    "asyncio.new_event_loop().run_until_complete(main())",
])
def test_a_client_that_is_not_closed_ends_silently(cluster, ending):
    program = f"""
import asyncio, warnings
from coracle import AsyncCoracle
db = AsyncCoracle("{cluster.leader.url}")
async def main():
    await db["unclosed"].count()
    async def hang(*_):
        await asyncio.Event().wait()
    asyncio.get_running_loop().sock_connect = hang  # The first connection must serve both calls.
    await asyncio.gather(db["unclosed"].count(), db["unclosed"].count())
{ending}
"""
    ended = subprocess.run([*DRIVERS["python"][:2], "-c", program], cwd=ROOT / "sdk/python", capture_output=True)
    assert (ended.returncode, ended.stderr) == (0, b"")


def test_threads_share_a_client(db, name):
    with ThreadPoolExecutor(8) as threads:
        counts = threads.map(lambda _: db[name].patch("a", {"n": increment()}, create=True)["n"], range(100))
        assert sorted(counts) == list(range(1, 101))


def test_a_forked_child_leaves_the_lock_and_the_job_alone(cluster, name):
    program = f"""
import os, sys
from coracle import Coracle
db = Coracle("{cluster.leader.url}")
queue = db.queue("{name}")
queue.push(1)
for job in queue:
    with db.lock("{name}"), job:
        if os.fork() == 0:
            db["locks"].count()
            continue
        os.wait()
        print(db["locks"].count({{"id": "{name}"}}), db["{name}.workers"].count(), queue.jobs.get(job.id)["state"])
        queue.stop()"""
    assert run_program(program) == ["1", "1", "running"]


def test_a_blocking_lock_does_not_hang_its_event_loop(db, name):
    async def hold():
        with db.lock(name):
            await asyncio.sleep(0)

    async def main():
        return await asyncio.gather(hold(), hold(), return_exceptions=True)

    first, second = run(main())
    assert first is None and isinstance(second, RuntimeError) and "AsyncCoracle" in str(second)


def test_tasks_take_turns_at_a_lock_and_a_cancelled_one_releases_it(cluster, name):
    async def main(db):
        async def count():
            async with db.lock(name):
                await db[name].put("a", {"n": (await db[name].get("a") or {"n": 0})["n"] + 1})

        async def stay(has_begun):
            async with db.lock(name, seconds=3600):
                has_begun.set()
                await asyncio.Event().wait()

        holder = asyncio.create_task(stay(has_begun := asyncio.Event()))
        await has_begun.wait()
        counting = asyncio.gather(*(count() for _ in range(5)))
        holder.cancel()
        await counting
        await db.close()

    db = AsyncCoracle(cluster.leader.url)
    for _ in range(2):  # A client outlives its first event loop.
        run(main(db))
    assert stored(cluster, name) == [{"id": "a", "n": 10}]


# ---- Many calls at once


class Relay:
    """Passes connections on to a node unchanged, so that the node's sign arrives. It keeps what each
    has sent, and passes on nothing that matches `held`."""

    def __init__(self, node, held=rb"$^"):
        self.node, self.held, self.sent = node, held, []

    async def __aenter__(self):
        self.server = await asyncio.start_server(self.serve, LOOPBACK, 0)
        self.url = f"{LOOPBACK}:{self.server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_):
        self.server.close()

    async def serve(self, reader, writer):
        async def pass_on(source, target, pieces):
            with suppress(ConnectionError):
                while data := await source.read(1 << 20):
                    pieces.append(data)
                    if not re.search(self.held, data):
                        target.write(data)
            target.close()

        self.sent.append(pieces := [])
        node_reader, node_writer = await asyncio.open_connection(LOOPBACK, self.node.port)
        with suppress(asyncio.CancelledError):
            await asyncio.gather(pass_on(reader, node_writer, pieces), pass_on(node_reader, writer, []))


def test_calls_of_one_turn_leave_in_one_write(cluster, name):
    async def main():
        async with Relay(cluster.leader) as relay, AsyncCoracle(relay.url) as db:
            await db[name].put("first", {})
            await asyncio.gather(*(db[name].put(n, {}) for n in range(50)))
            return relay.sent

    ((_, burst),) = run(main())
    assert burst.count(b"PUT /") == burst.count(b"Prefer: order=any\r\n") == 50


def test_a_proxy_gets_one_request_at_a_time(cluster, proxy, name):
    """This proxy closes each connection after one response, and would lose a second request."""

    async def main():
        async with AsyncCoracle(proxy.url, retry_seconds=0) as db:
            await asyncio.gather(*(db[name].put(n, {}) for n in range(5)))

    run(main())
    assert len(stored(cluster, name)) == len(proxy.seen) == 5


@pytest.mark.deadlines
def test_calls_that_hang_hold_back_no_other_lane(cluster, name):
    async def main():
        async with Relay(cluster.leader, rb"/hanging") as relay, AsyncCoracle(relay.url, attempt_seconds=600) as db:
            async with db.lock(name, seconds=4) as lock:
                calls = [call for n in range(1100) for call in (db["hanging"].put(n, {}), db["hanging"].count())]
                hanging = asyncio.gather(*calls)
                while (await db["locks"].read(name))[1] == lock.token:  # until a renewal
                    await asyncio.sleep(0.05)
            assert await db[name].count() == 0, "a list of another shape does not wait"
            hanging.cancel()
            await asyncio.gather(hanging, return_exceptions=True)
            assert sum(b"/hanging" in b"".join(pieces) for pieces in relay.sent) == 16 + 4
            assert await db[name].count() == 0, "cancelled calls give their places back"

    run(main())


def test_many_locks_share_few_connections(cluster, name):
    async def main():
        async with Relay(cluster.leader) as relay, AsyncCoracle(relay.url) as db:
            held, all_held = [], asyncio.Event()

            async def hold(n):
                async with db.lock(f"{name}-{n}", seconds=600):
                    held.append(n)
                    if len(held) == 100:
                        all_held.set()
                    await all_held.wait()

            await asyncio.gather(*map(hold, range(100)))
            assert await db["locks"].count({"id": prefix(name)}) == 0
            return len(relay.sent)

    assert run(main()) <= 4 + 4 + 1


@pytest.mark.parametrize("fault", ["kill", "pause"])
@pytest.mark.elections
def test_many_calls_outlast_failures_and_cancellations(make_cluster, fault):
    leader, followers = make_cluster(3).start().wait_formed()

    async def main():
        async with AsyncCoracle([node.url for node in (leader, *followers)]) as db:
            await db["known"].add_all({"id": n} for n in range(100))

            async def call(n):
                if n % 2:
                    assert await db["known"].get(n % 100) == {"id": n % 100}
                else:
                    assert await db["once"].patch(n, {"n": increment()}, create=True) == {"id": str(n), "n": 1}

            tasks = [asyncio.create_task(call(n)) for n in range(CALLS)]
            await tasks[2]
            for task in tasks[::7]:
                task.cancel()
            await asyncio.wait([tasks[CALLS // 6 * 2 - 2]])
            getattr(leader, fault)()
            results = await asyncio.gather(*tasks, return_exceptions=True)
            assert [result for result in results if isinstance(result, Exception)] == []
            assert await db["once"].count({"n": ne(1)}) == 0

    run(main())


def test_waiting_calls_share_one_outage():
    async def main(address):
        async with AsyncCoracle(address, retry_seconds=DEADLINE_S / 100, attempt_seconds=DEADLINE_S / 100) as db:
            return await asyncio.gather(*(db["c"].count() for _ in range(16 * 200)), return_exceptions=True)

    with socket.socket() as unused:
        unused.bind((LOOPBACK, 0))
        assert {error.code for error in run(main(f"{LOOPBACK}:{unused.getsockname()[1]}"))} == {"unavailable"}
