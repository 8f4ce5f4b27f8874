"""Goal: no attempt of a write takes effect after its call has succeeded, in the clients and the commands. Method:
proxies and frozen nodes hold requests back. After each call the test reverts its effect, which must not come back
when the held requests arrive.

CORACLE_LATE_SECONDS=60 adds a run with random faults, which holds requests for up to that long."""

import contextlib
import http.client
import http.server
import itertools
import json
import os
import random
import re
import threading
import time
from collections import Counter, namedtuple
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import DRIVERS, Client

from client import DEADLINE_S, LOOPBACK, request, wait_until
from process import run

LATE_S = float(os.environ.get("CORACLE_LATE_SECONDS", 0))
CALLERS = [*DRIVERS, "command"]
ADD_ONE = {"n": {"$increment": [1, {}]}}
CHANGED = {"id": "a", "n": 1}

# Each subject has the path that shows its state, and the requests that revert it. {} is the collection's name.
SUBJECTS = {
    "documents": ("collections/{}", [("PUT", "/a", {"n": 0}), ("DELETE", "?id:ne=a&limit=all", None)]),
    "no index": ("collections/{}/indexes/n", [("DELETE", "", None)]),
    "index": ("collections/{}/indexes/n", [("PUT", "", None)]),
    "schema": ("collections/{}/schema/current", [("PUT", "", {"title": "old"})]),
    "search": ("collections/{}/search/current", [("PUT", "", {"fields": {"old": 1}})]),
}


def method(*values, **options):
    return lambda client, name: client.begin("collection", name, *values, **options)


CALLS = {
    "add": ("documents", method("add", {"n": 1})),
    "put": ("documents", method("put", "a", {"n": 1})),
    "patch": ("documents", method("patch", "a", ADD_ONE)),
    "delete": ("documents", method("delete", "a")),
    "claim": ("documents", method("claim", {"n": 0}, ADD_ONE)),
    "drop": ("documents", method("drop")),
    "transaction": ("documents", lambda client, name: client.begin("increments", name, "a", 1)),
    "push": ("documents", lambda client, name: client.begin("push", name, 1)),
    "add_all": ("documents", method("add_all", [{"n": 1}])),
    "replace": ("documents", method("add_all", [CHANGED], existing="replace")),
    "merge": ("documents", method("add_all", [CHANGED], existing="merge")),
    "patch_all": ("documents", method("patch_all", {"n": 0}, ADD_ONE)),
    "delete_all": ("documents", method("delete_all", {"n": 0})),
    "index": ("no index", method("index", "n")),
    "unique": ("no index", method("index", "n", unique=True)),
    "request": ("index", lambda client, name: client.begin("request", "DELETE", f"/v1/collections/{name}/indexes/n")),
    "schema": ("schema", method("schema", {"title": "new"})),
    "remove_schema": ("schema", method("remove_schema")),
    "declare_search": ("search", method("declare_search", {"new": 1})),
    "remove_search": ("search", method("remove_search")),
}
# Each command has its subject, its words, and its input. BACKUP is a file with that input as its document.
COMMANDS = {
    "add": ("documents", "add NAME -", {"n": 1}),
    "put": ("documents", "put NAME a -", {"n": 1}),
    "patch": ("documents", "patch NAME a -", {"n": 1}),
    "delete": ("documents", "delete NAME a", None),
    "import": ("documents", "import - --collection NAME", {"id": "b"}),
    "replace": ("documents", "import - --collection NAME --existing=replace", CHANGED),
    "merge": ("documents", "import - --collection NAME --existing=merge", CHANGED),
    "restore": ("documents", "restore BACKUP --existing=replace", CHANGED),
    "large_restore": ("documents", "restore BACKUP --existing=replace", CHANGED | {"text": "x" * 300_000}),
    "index": ("no index", "index add NAME n", None),
    "remove_index": ("index", "index remove NAME n", None),
    "schema": ("schema", "schema NAME --set -", {"title": "new"}),
    "remove_schema": ("schema", "schema NAME --remove", None),
    "declarations": ("schema", "declarations apply -", {"collections": {"NAME": {"schema": {"title": "new"}}}}),
}


class Received(namedtuple("Received", "node verb path body headers")):
    def send(self):
        return request(self.node.port, self.verb, self.path, self.body, self.headers, DEADLINE_S + LATE_S)

    @property
    def asks_for_stamp(self):
        return bool(re.search(r"attempt=\w+\.\d+\.0\b", self.headers.get("Prefer", "")))


class HoldingProxy(http.server.ThreadingHTTPServer):
    """Passes requests on to a node. `holds(write)` sees each write, and may keep it to send it later.
    If it returns True, the write is not passed on now, and gets 504."""

    def __init__(self, node, holds):
        super().__init__((LOOPBACK, 0), HoldingHandler)
        self.node, self.holds, self.url = node, holds, f"http://{LOOPBACK}:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class HoldingHandler(http.server.BaseHTTPRequestHandler):
    def read_body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
            body += chunk
        return body

    def handle_any(self):
        body, node = self.read_body(), self.server.node
        names = set(self.headers) - {"Transfer-Encoding", "Expect"}
        headers = {name: self.headers[name] for name in names}  # Like some proxies, it keeps one line of a name.
        received = Received(node, self.command, self.path, body or None, headers)
        with contextlib.suppress(OSError, http.client.HTTPException):  # The client or the node may give up.
            if self.command != "GET" and self.path != "/v1/reads" and self.server.holds(received):
                return self.send_error(504)
            answer = received.send()
            self.send_response_only(answer.status)
            for header in answer.headers.keys() - {"transfer-encoding", "content-length", "connection", "keep-alive"}:
                self.send_header(header, answer.headers[header])
            # `coracle import` would otherwise find the node's own address.
            text = answer.body.replace(node.url.encode(), self.server.url.encode())
            self.send_header("Content-Length", len(text))
            self.end_headers()
            self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = handle_any

    def log_message(self, *_):
        pass


def write_backup(folder, collection, document):
    lines = [
        {"coracle_backup": 1, "revision": 1, "documents": 1},
        {"collection": collection, "document": document},
        {"end": True, "documents": 1},
    ]
    file = folder / f"{collection}.ndjson"
    file.write_text("".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines))
    return file


class Caller:
    """A client or the commands, with the same methods."""

    def __init__(self, language, nodes, folder):
        self.urls, self.folder, self.client = [node.url for node in nodes], folder, None
        self.kinds = COMMANDS if language == "command" else CALLS
        if language != "command":
            self.client = Client(language)
            self.client.connect(self.urls)

    def close(self):
        if self.client:
            self.client.process.kill()
            self.client.process.wait()

    def write(self, kind, name):
        """Returns the call's error, or None."""
        patience_s = DEADLINE_S + 4 * LATE_S
        if self.client:
            CALLS[kind][1](self.client, name)
            event = json.loads(self.client.events.get(timeout=patience_s))
            return None if "result" in event else event
        _, words, given = COMMANDS[kind]
        arguments = [*words.replace("NAME", name).split(), "--node", ",".join(self.urls)]
        if "BACKUP" in arguments:
            arguments[arguments.index("BACKUP")] = write_backup(self.folder, name, given)
        done = run(self.folder, *arguments, input=json.dumps(given).replace("NAME", name), timeout=patience_s)
        return done if done.returncode else None


def ask(nodes, verb, path, body=None):
    def look():
        answer = random.choice(nodes).request(verb, path, None if body is None else json.dumps(body))
        assert answer.status not in (400, 415), answer
        return answer.status in (200, 201, 204, 404) and answer

    return wait_until(f"{verb} {path}", look, DEADLINE_S + 2 * LATE_S)


def state_of(nodes, subject, name):
    answer = ask(nodes, "GET", "/v1/" + SUBJECTS[subject][0].format(name))
    if "index" in subject or answer.status == 404:
        return answer.status
    return answer.json()["fields"] if subject == "search" else answer.json()


def revert(nodes, subject, name):
    path, requests = SUBJECTS[subject]
    for verb, rest, body in requests:
        ask(nodes, verb, f"/v1/{path.format(name)}{rest}", body)
    return state_of(nodes, subject, name)


def keeping(held, most, loses=True):
    """Keeps the first writes that the leader would run."""

    def holds(write):
        if write.asks_for_stamp or len(held) >= most:
            return False
        held.append(write)
        return loses

    return holds


@pytest.fixture(scope="module")
def node(make_module_cluster):
    return make_module_cluster(1).start().wait_formed()[0]


@pytest.mark.parametrize("fault", ["lost", "copied"])
@pytest.mark.parametrize("language", CALLERS)
def test_a_late_attempt_has_no_effect(language, fault, node, tmp_path):
    """A proxy that repeats a request by itself makes a copy."""
    held, came_back = [], []
    proxy = HoldingProxy(node, keeping(held, 1, loses=fault == "lost"))
    with proxy, contextlib.closing(Caller(language, [proxy], tmp_path)) as caller:
        for kind, (subject, *_) in caller.kinds.items():
            collection = f"{language}-{fault}-{kind}"
            before = revert([node], subject, collection)
            assert caller.write(kind, collection) is None
            assert state_of([node], subject, collection) != before, kind
            revert([node], subject, collection)
            held.pop().send()
            if state_of([node], subject, collection) != before:
                came_back.append(kind)
    assert came_back == []


def test_an_import_that_finds_its_documents_ends_its_attempts(node, tmp_path):
    """The first attempt arrives while the second is held. The command then has nothing left to store."""
    held = []
    keeps = keeping(held, 2)

    def holds(write):
        is_held = keeps(write)
        if is_held and len(held) == 2:
            held[0].send()
        return is_held

    with HoldingProxy(node, holds) as proxy:
        assert Caller("command", [proxy], tmp_path).write("replace", "found") is None
    reverted = revert([node], "documents", "found")
    held[1].send()
    assert state_of([node], "documents", "found") == reverted


def test_a_large_backup_is_uploaded_once(node, tmp_path):
    writes = []
    with HoldingProxy(node, writes.append) as proxy:
        assert Caller("command", [proxy], tmp_path).write("large_restore", "large") is None
    assert [bool(write.body) for write in writes] == [False, True]


def test_a_late_claim_of_a_worker_takes_no_job(connect, node, name):
    held, has_repeated = [], threading.Event()

    def holds(write):
        if "limit=1" not in write.path or write.asks_for_stamp:
            return False
        if not held:  # Another worker takes the job meanwhile.
            held.append(write)
            ask([node], "DELETE", f"/v1/collections/{name}/a")
        elif not has_repeated.is_set():
            assert write.send().json()["changed"] == 0
            has_repeated.set()
        return True

    job = json.dumps({"data": 1, "state": "ready", "due": 0, "tries": 0})
    node.put("a", job, name)
    with HoldingProxy(node, holds) as proxy:
        connect([proxy]).serve(name)
        assert has_repeated.wait(DEADLINE_S)
        node.put("b", job, name)
        held[0].send()
        assert node.get(f"/v1/collections/{name}/b").json()["state"] == "ready"


def test_a_new_stamp_needs_no_retries(connect, node, name):
    """The body is larger than the buffers of the sockets."""
    client = connect([node], retry_seconds=0)
    assert len(client.collection(name, "add_all", [{"text": "x" * 500_000}] * 2)) == 2


@pytest.mark.skipif(not LATE_S, reason="`make torture NAME=late` runs it")
@pytest.mark.elections
def test_random_delays(make_cluster, tmp_path):
    seed = int(os.environ.get("CORACLE_TORTURE_SEED", 1))
    print("seed", seed)
    random.seed(seed)
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    cluster.wait_formed()
    ends_at, timers, awake, finished = time.monotonic() + 4 * LATE_S, [], list(cluster.nodes), []

    def deliver(write):
        with contextlib.suppress(OSError, http.client.HTTPException):
            write.send()

    def holds(write):
        if random.random() > 0.4:
            return False
        timer = threading.Timer(LATE_S * random.random() ** 2, deliver, [write])
        timer.start()
        timers.append(timer)
        return True

    def write_all_kinds(language, nodes, label):
        for turn in itertools.count():
            with contextlib.closing(Caller(language, random.sample(nodes, len(nodes)), tmp_path)) as caller:
                for kind in random.sample(list(caller.kinds), len(caller.kinds)):
                    if time.monotonic() > ends_at:
                        return
                    subject, collection = caller.kinds[kind][0], f"{label}-{language}-{kind}-{turn}"
                    before = revert(awake, subject, collection)
                    if caller.write(kind, collection) is None:  # A call that has failed may still take effect.
                        revert(awake, subject, collection)
                        finished.append((subject, collection, before))
                    time.sleep(LATE_S / 30)  # A cluster can have only so many declarations.

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(2 * len(CALLERS)) as threads:
        proxies = [stack.enter_context(HoldingProxy(each, holds)) for each in cluster.nodes]
        ways = {"direct": cluster.nodes, "proxy": proxies}
        writers = [threads.submit(write_all_kinds, language, ways[way], way) for language in CALLERS for way in ways]
        while time.monotonic() < ends_at:
            time.sleep(LATE_S / 20)
            frozen = awake.pop(random.randrange(len(awake)))
            frozen.pause()
            time.sleep(LATE_S * random.random() ** 2)
            frozen.resume()
            awake.append(frozen)
        for writer in writers:
            writer.result()
        for timer in timers:
            timer.join()

    cluster.wait_formed()
    print(len(timers), "held requests; successful calls:", Counter(name.split("-")[2] for _, name, _ in finished))
    assert finished and timers
    assert [name for subject, name, before in finished if state_of(awake, subject, name) != before] == []
