"""Goal: of many calls that the JavaScript client gets at once, each gets its own response, each write takes effect
once, and memory and connections are bounded. Method: calls_at_once.mjs makes the calls and aborts some, while leaders
are killed and frozen; directly, and through the nginx.conf of packaging/proxies/.

    CORACLE_CALLS_AT_ONCE='100000 10'    calls and faults (3000 and 2 if not set; make torture NAME=calls)"""

import contextlib
import json
import os
import socketserver
import subprocess
import threading
from pathlib import Path

import pytest
from client import LOOPBACK, request, wait_until
from cluster import Maker
from nginx import shipped_nginx
from process import die_with_parent

HERE = Path(__file__).resolve().parent
CALLS, FAULTS = map(int, os.environ.get("CORACLE_CALLS_AT_ONCE", "3000 2").split())
HASTY = {"attemptSeconds": 1, "retrySeconds": 120}


@pytest.fixture
def cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker(3).start()
    maker.close()


@pytest.fixture
def nginx(tmp_path, cluster):
    server = shipped_nginx(tmp_path, [node.port for node in cluster.nodes])
    yield server
    server.kill()


@pytest.mark.parametrize("way, options", [("direct", {}), ("direct", HASTY), ("nginx", HASTY)])
@pytest.mark.elections
def test_calls_at_once(cluster, nginx, tmp_path, way, options):
    leader, followers = cluster.wait_formed()
    ports = [node.port for node in (leader, *followers)]
    if way == "nginx":
        ports = [nginx.start().port]
        wait_until("nginx answers", lambda: request(nginx.port, "GET", "/db/livez").status == 200)
    pipe = tmp_path / "fault"
    os.mkfifo(pipe)
    command = ["node", "--expose-gc", HERE / "calls_at_once.mjs", str(CALLS), str(FAULTS)]
    program = subprocess.Popen(
        [*command, *(f"{LOOPBACK}:{port}" for port in ports)],
        env={**os.environ, "FAULT_PIPE": str(pipe), "CLIENT_OPTIONS": json.dumps(options)},
        stdout=subprocess.PIPE, preexec_fn=die_with_parent,
    )
    for number in range(FAULTS):
        assert json.loads(program.stdout.readline()) == {"fault": number}
        leader, followers = cluster.wait_formed()
        begin, end = (leader.pause, leader.resume) if number % 2 == 0 else (leader.kill, leader.start)
        begin()
        pipe.write_bytes(b"")
        cluster.wait_leader(followers)
        end()
    found = json.loads(program.communicate()[0])
    print(f"\n{way}: {CALLS} calls, {FAULTS} leaders lost: {found}")

    assert program.returncode == 0 and found["wrong"] == [] and found["aborted"] > 0
    connections = 2 * 64 if way == "nginx" else 3 * 2 * 8  # for reads and for writes, at each address
    assert 0 < found["socketsMax"] <= 2 * connections, "as many again may still be closing"
    assert found["waitingBytes"] < 4_000_000 + 5000 * CALLS, "a call that waits takes a few kilobytes"
    assert found["keptBytes"] < 4_000_000 + 20 * CALLS, "a call that has ended leaves nothing"


def test_nginx_passes_on_deletes_by_filter(cluster, nginx):
    """Goal: they get no idempotency key that a node would refuse, and keep their body."""
    leader, _ = cluster.wait_formed()
    nginx.start()
    wait_until("nginx answers", lambda: request(nginx.port, "GET", "/db/livez").status == 200)
    for prefix in ("", "/db"):
        for number in range(6):
            assert leader.put(str(number), '{"old":true}').status == 201
        for limit, changed in ((1, 1), (2, 2), ("all", 3)):
            path = f"{prefix}/v1/collections/items?filter=body&limit={limit}"
            answer = request(nginx.port, "DELETE", path, '{"filter":{"old":true}}')
            assert (answer.status, answer.json().get("changed")) == (200, changed), answer


@pytest.mark.parametrize("limit, attempts", [(1, 3), (2, 1), ("all", 1)])
def test_nginx_repeats_no_delete_that_would_take_more(cluster, nginx, limit, attempts):
    """Method: servers take the nodes' ports, and close each connection when its request has arrived."""
    arrived = []

    class Loser(socketserver.StreamRequestHandler):
        def handle(self):
            arrived.append(self.rfile.readline())

    class Server(socketserver.TCPServer):
        allow_reuse_address = True

    cluster.kill_all()
    with contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            server = stack.enter_context(Server((LOOPBACK, node.port), Loser))
            threading.Thread(target=server.serve_forever, args=[0.01]).start()
            stack.callback(server.shutdown)
        nginx.start()
        wait_until("nginx answers", lambda: request(nginx.port, "GET", "/"))
        assert request(nginx.port, "DELETE", f"/v1/collections/items?old:eq=true&limit={limit}").status == 502
    assert len(arrived) == attempts
