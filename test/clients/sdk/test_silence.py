"""Goal: a call leaves a silent node early, but neither a slow node nor one that it may not leave. Method: nodes are
frozen, and proxies hold requests back. An attempt may last an hour, so only a probe can end it within a test."""

import socket
import threading
import time
from http.server import BaseHTTPRequestHandler
from types import SimpleNamespace

import pytest
from certificates import Authority
from client import DEADLINE_S, LOOPBACK, wait_until
from frozen import ADD_ONE, VARIANTS, check_single_effects, seconds_to_continue
from process import free_port
from test_live import Interrupting, proxy_of

PROBE = "GET /livez"


@pytest.fixture(params=list(VARIANTS))
def variant(request):
    return VARIANTS[request.param]


@pytest.fixture
def language(variant):
    return variant[0]


@pytest.fixture
def patient(connect, variant):
    return lambda nodes, **options: connect(nodes, attempt_seconds=3600, **variant[1], **options)


@pytest.mark.elections
def test_every_kind_of_call_leaves_a_frozen_leader(patient, make_cluster):
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    seconds_to_continue(lambda: patient([leader, *followers]), leader, followers, "c")
    check_single_effects(cluster.wait_formed()[0], "c")
    make_cluster.end(cluster)


def test_a_write_whose_node_falls_silent_takes_effect_once(patient, cluster, proxy, name):
    client = patient([proxy, cluster.leader])
    proxy.once("PATCH", lambda: proxy.cut() or proxy.closed.wait())
    assert client.collection(name, "patch", "a", ADD_ONE, create=True) == {"id": "a", "n": 1}


def test_an_import_leaves_a_frozen_follower(patient, cluster, name):
    client = patient(cluster.followers)
    client.request("GET", "/")
    cluster.followers[0].pause()
    try:
        client.collection(name, "add_all", [{}, {}])
    finally:
        cluster.followers[0].resume()
    assert client.collection(name, "count", {}) == 2


def test_a_host_that_drops_packets_is_left(patient, cluster):
    """A listener whose queue is full drops the packets of a new connection."""
    with proxy_of(cluster.leader) as proxy:
        client = patient([proxy, cluster.leader])
        client.request("GET", "/")
        proxy.shutdown()
        proxy.socket.listen(0)
        with socket.socket() as filler:
            filler.setblocking(False)  # fetch() may have filled the queue already.
            filler.connect_ex(proxy.server_address)
            assert client.request("GET", "/") == 200


def test_a_frozen_node_with_tls_is_left(patient, make_cluster, tmp_path, monkeypatch):
    """One client hangs on its open connection, and the other in the handshake of a new one."""
    authority = Authority(tmp_path)
    for variable in ("CORACLE_CA", "NODE_EXTRA_CA_CERTS"):
        monkeypatch.setenv(variable, str(authority.file))
    cluster = make_cluster(2, authority.options(LOOPBACK)).start()
    wait_until("the nodes listen", lambda: all(node.get("/livez") for node in cluster.nodes))
    clients = [patient(cluster.nodes), patient(cluster.nodes)]
    clients[0].request("GET", "/livez")
    cluster.nodes[0].pause()
    for client in [each.begin("request", "GET", "/livez") for each in clients]:
        assert client.result() == 200
    cluster.kill_all()


def holding(held, released, is_held):
    """Returns a function for proxy_of(). It notes each request that it holds back."""
    return lambda request: is_held(request) and (held.append(request), released.wait(DEADLINE_S))


class HoldingPatches(Interrupting):
    do_PATCH = Interrupting.handle_any


class Leaderless(BaseHTTPRequestHandler):
    """Answers probes, and refuses all else. The server's `seen` gets the time of each refusal."""

    def refuse(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_probe, body = self.path == "/livez", b'{"code": "no_leader", "status": 503}'
        if not is_probe:
            self.server.seen.append(time.monotonic())
        self.send_response_only(200 if is_probe else 503)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PATCH = refuse


@pytest.mark.deadlines
def test_a_slow_call_is_sent_once(patient, cluster, proxy, name):
    held, released = [], threading.Event()
    with proxy_of(cluster.leader, holding(held, released, lambda request: request != PROBE)) as slow:
        client = patient([slow, proxy]).begin("collection", name, "list", {})
        wait_until("several probes", lambda: slow.seen.count(PROBE) >= 4)
        released.set()
        assert (client.result(), len(held), set(proxy.seen) - {PROBE}) == ([], 1, set())


def test_overdue_calls_share_a_probe(patient, cluster, proxy, name):
    proxy.socket.listen(128)
    client = patient([proxy, cluster.leader])
    client.request("GET", "/")
    proxy.cut()
    proxy.seen.clear()
    client.increments(name, "a", 30)
    assert 1 <= proxy.seen.count(PROBE) < 10, "a slow machine needs further probes, and so does the leader's search"
    assert client.collection(name, "get", "a")["n"] == 30


def test_calls_that_cannot_go_elsewhere_keep_waiting(patient, cluster, name):
    """The node answers when a later call of another client has left it."""
    held, released, is_silent = [], threading.Event(), threading.Event()
    dead = SimpleNamespace(url=f"{LOOPBACK}:{free_port()}")
    with proxy_of(cluster.leader, holding(held, released, lambda _: is_silent.is_set())) as silent:
        nodes = [silent, cluster.leader]
        keyless, once, alone = patient(nodes), patient(nodes, retry_seconds=0), patient([silent, dead])
        for client in (keyless, once, alone):
            client.request("GET", "/")
        is_silent.set()
        keyless.begin("collection", name, "delete_all", {"n": 1})
        for client in (once, alone):
            client.begin("collection", name, "add", {})
        wait_until("the calls and their probes", lambda: len(held) >= 6)
        patient(nodes).request("GET", "/livez")
        released.set()
        for client in (keyless, once, alone):
            client.result()
        assert len(held) - held.count(PROBE) == 3


@pytest.mark.parametrize("call", [("add", {}), ("add_all", [{}]), ("claim", {"n": 0}, {"n": 1})], ids=lambda c: c[0])
@pytest.mark.deadlines
def test_a_call_that_has_left_a_paused_leader_outlasts_its_retries(patient, cluster, name, call):
    """The other node knows no leader during the pause, which ends once the call has outlasted its retry_seconds."""
    held, released, is_silent = [], threading.Event(), threading.Event()
    with proxy_of(cluster.leader, holding(held, released, lambda _: is_silent.is_set())) as paused:
        with proxy_of(cluster.leader) as other:
            paused.RequestHandlerClass, other.RequestHandlerClass = HoldingPatches, Leaderless
            client = patient([paused, other], retry_seconds=1.5)
            client.collection(name, "add", {"n": 0})
            is_silent.set()
            client.begin("collection", name, *call)
            try:
                wait_until("a retry after the deadline", lambda: other.seen and other.seen[-1] - other.seen[0] > 1.6)
            finally:
                other.RequestHandlerClass = HoldingPatches
                released.set()
            assert client.result()
