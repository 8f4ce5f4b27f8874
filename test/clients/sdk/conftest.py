"""One cluster for all tests of this folder, the clients as processes, and a proxy that loses what it is told to."""

import atexit
import compileall
import functools
import http.server
import json
import os
import queue
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path.append(str(ROOT / "test/harness"))

from client import DEADLINE_S, LOOPBACK, request  # noqa: E402
from cluster import Maker  # noqa: E402
from process import LONG_ELECTION_TIMEOUT, die_with_parent  # noqa: E402

# The variables choose other versions of the languages, such as the oldest that are supported.
DRIVERS = {
    "js": [os.environ.get("CORACLE_SDK_NODE", "node"), HERE / "driver.js"],
    "python": [os.environ.get("CORACLE_SDK_PYTHON", sys.executable), "-B", HERE / "driver.py"],
}
DRIVERS["async"] = [*DRIVERS["python"], "async"]


def maker_fixture(scope):
    @pytest.fixture(scope=scope)
    def make(tmp_path_factory):
        maker = Maker(tmp_path_factory.mktemp("nodes"))
        yield maker
        maker.close()

    return make


# Nodes end with their scope. If all lived until pytest ends, dozens of idle nodes would slow down the later cases.
make_cluster = maker_fixture("function")
make_module_cluster = maker_fixture("module")
make_session_cluster = maker_fixture("session")


@pytest.fixture(scope="session")
def cluster(make_session_cluster):
    """It serves many tests, so it has the long election timeout even if the first of them is marked `elections`."""
    cluster = make_session_cluster(3)
    for node in cluster.nodes:
        node.environment |= LONG_ELECTION_TIMEOUT
    cluster.start()
    cluster.leader, cluster.followers = cluster.wait_formed()
    return cluster


@functools.cache
def served_clients():
    """Returns the variables by which drivers find their client. They get the single files, as nodes serve them, since
    the other tests have the packages."""
    folder = tempfile.mkdtemp()
    atexit.register(shutil.rmtree, folder)
    for source, joined in (("python/coracle/__init__.py", "coracle.py"), ("js/coracle.js", "coracle.mjs")):
        files = [f"-DINPUT=sdk/{source}", f"-DOUTPUT={folder}/{joined}"]
        subprocess.run(["cmake", *files, "-P", "cmake/join_sources.cmake"], cwd=ROOT, check=True)
    compileall.compile_dir(folder, quiet=1)  # or each driver would spend most of its time on that
    return {"PYTHONPATH": folder, "CORACLE_CLIENT_JS": f"{folder}/coracle.mjs"}


class Client:
    """A driver's process. Its attributes are the driver's commands. `release` is a folder with another release's
    clients and drivers."""

    def __init__(self, language, release=None):
        command = [release / word.relative_to(ROOT) if release and isinstance(word, Path) else word
                   for word in DRIVERS[language]]
        clients = {"PYTHONPATH": f"{release}/sdk/python"} if release else served_clients()
        environment = {**os.environ, **clients, "CORACLE_TOKEN": ""}
        environment.pop("PYTHONUNBUFFERED", None)  # with it, print() loses the rest of a write that a pause interrupts
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, text=True,
            preexec_fn=die_with_parent,
        )
        self.events = queue.Queue()
        threading.Thread(target=lambda: [self.events.put(line) for line in self.process.stdout], daemon=True).start()

    def send(self, value):
        print(json.dumps(value), file=self.process.stdin, flush=True)

    def begin(self, command, *values, **options):
        self.send([command, values, options])
        return self

    def event(self):
        return json.loads(self.events.get(timeout=DEADLINE_S))

    def result(self):
        event = self.event()
        assert "result" in event, event
        return event["result"]

    def error(self):
        event = self.event()
        assert "error" in event, event
        return event

    def __getattr__(self, command):
        return lambda *values, **options: self.begin(command, *values, **options).result()


@pytest.fixture(params=list(DRIVERS))
def language(request):
    return request.param


@pytest.fixture
def connect(language, cluster):
    """connect(nodes, **options) starts a client. With other=True it is in the other language."""
    clients = []

    def start(nodes=None, other=False, **options):
        clients.append(Client(("python" if language == "js" else "js") if other else language))
        # A follower comes first, so the first write is redirected.
        clients[-1].connect([node.url for node in nodes or [*cluster.followers, cluster.leader]], **options)
        return clients[-1]

    yield start
    for client in clients:
        client.process.kill()
        client.process.wait()


@pytest.fixture
def name(request):
    """The name of a collection, a lock or a queue that no other test uses."""
    return re.sub(r"\W", "-", request.node.name)


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests on to a node. The next request that matches a rule of once() gets its fault:

    lose     it takes effect, but the connection is closed in place of its response
    504      it takes effect, but the response is 504
    403      it is refused, and does not reach the node
    keep     the connection is closed, and the request waits in `kept` for the test to send it
    Bytes are sent as the body of a 200, in place of the response of the request, which has taken effect.
    A function is called after the request has taken effect, and then the response is lost.

    After cut(), no request gets a response. `seen` has the method and path of each request, and `bodies` its body.
    `after` is called with that method and path before each response. A request gets 403 if `refuses` its body."""

    def __init__(self, node):
        super().__init__((LOOPBACK, 0), ProxyHandler)
        self.node, self.url = node, f"http://{LOOPBACK}:{self.server_port}"
        self.rules, self.kept, self.is_cut, self.closed = [], queue.Queue(), False, threading.Event()
        self.seen, self.bodies = [], []
        self.after, self.refuses = lambda seen: None, lambda body: False

    def once(self, pattern, fault):
        self.rules.append((pattern, fault))

    def cut(self):
        self.is_cut = True

    def handle_error(self, *_):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # a client may give up
            super().handle_error(*_)


class ProxyHandler(http.server.BaseHTTPRequestHandler):
    def handle_any(self):
        proxy, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
        proxy.seen.append(f"{self.command} {self.path}")
        proxy.bodies.append(body)
        rule = next((rule for rule in proxy.rules if re.match(rule[0], f"{self.command} {self.path}")), None)
        fault = rule and proxy.rules.pop(proxy.rules.index(rule))[1]

        def forward():
            return request(proxy.node.port, self.command, self.path, body, dict(self.headers))

        if proxy.is_cut:
            return proxy.closed.wait()
        if fault == "keep":
            return proxy.kept.put(forward)
        if fault == 403 or proxy.refuses(body):
            return self.send_error(403)
        answer = forward()
        proxy.after(f"{self.command} {self.path}")
        if rule and b'"code":"stale_attempt"' in answer.body:  # The fault is for the attempt that runs.
            proxy.rules.insert(0, rule)
            fault = None
        if callable(fault):
            fault()
        elif fault == 504:
            self.send_error(504)
        elif isinstance(fault, bytes):
            self.send_response_only(200)
            self.send_header("Content-Length", len(fault))
            self.end_headers()
            self.wfile.write(fault)
        elif not fault:
            self.send_response_only(answer.status)
            for header in answer.headers.keys() - {"transfer-encoding", "connection"}:
                self.send_header(header, answer.headers[header])
            self.end_headers()
            self.wfile.write(answer.body)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = handle_any

    def log_message(self, *_):
        pass


@pytest.fixture
def proxy(cluster):
    with Proxy(cluster.leader) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        yield proxy
        proxy.closed.set()
        proxy.shutdown()
    assert not proxy.rules, "a fault did not happen"
