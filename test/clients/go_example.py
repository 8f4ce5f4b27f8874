"""docs/examples/orders.go keeps its promises: each order is stored once, the program learns each id, and copies that
run at once do not conflict."""

import http.server
import json
import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test/harness"))

from client import LOOPBACK  # noqa: E402
from cluster import Maker  # noqa: E402
from process import die_with_parent  # noqa: E402

ORDERS = "/v1/collections/go_orders"
LOST, KILLS_AT = {3, 60}, 30  # numbers of orders


@pytest.fixture
def cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker(3, ["--follower-writes", "forward"]).start()
    maker.close()


def serve_lossy_proxy(leader, follower):
    """Passes requests on to the follower. It drops some first responses, and kills the leader after one write."""
    seen = set()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            headers = {name: self.headers[name] for name in ("Idempotency-Key", "Prefer") if name in self.headers}
            answer = follower.request("POST", self.path, body, headers)
            number = json.loads(body)["operations"][0]["body"]["number"] if self.path == "/v1/transactions" else None
            is_first = number not in seen
            seen.add(number)
            if is_first and number == KILLS_AT:
                leader.kill()
            if is_first and number in LOST:
                return
            self.send_response(504 if is_first and number == KILLS_AT else answer.status)
            self.send_header("Content-Length", str(len(answer.body)))
            self.end_headers()
            self.wfile.write(answer.body)

    proxy = http.server.HTTPServer((LOOPBACK, 0), Handler)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    return proxy


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    folder = tmp_path_factory.mktemp("go")
    environment = os.environ | {"GOCACHE": str(folder / "cache"), "GOPROXY": "off", "CGO_ENABLED": "0"}
    source = ROOT / "docs/examples/orders.go"
    subprocess.run(["go", "build", "-o", folder / "orders", source], env=environment, check=True)
    return folder / "orders"


def test_copies_at_all_nodes_do_not_conflict(cluster, program):
    """Without the lock, most attempts would conflict. A few may, where a busy machine lets a lock expire."""
    leader, _ = cluster.wait_formed()
    pipes = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE, "text": True, "preexec_fn": die_with_parent}
    copies = [subprocess.Popen([program, node.url], **pipes) for node in 2 * cluster.nodes]
    conflicts = "".join(copy.communicate()[1] for copy in copies).splitlines()
    assert [copy.returncode for copy in copies] == 6 * [0] and len(conflicts) < 30, conflicts
    assert [order["number"] for order in leader.get(ORDERS + "?limit=1000&sort=number").json()] == list(range(600))


def test_orders_survive_lost_responses_and_the_leader(cluster, program):
    # Go prints a float64 of this size with an exponent.
    leader, (follower, _) = cluster.wait_formed()
    table = {"properties": {"id": {"type": "integer", "x-serial": True}, "number": {"type": "integer"}}}
    assert leader.request("PUT", ORDERS + "/schema/current?table=true", json.dumps(table)).status < 300
    assert leader.request("POST", ORDERS + f"/ids/next?after={2**52}").status == 200

    # The program takes the next address after each failure: first the proxy again, and then the dead leader.
    proxy = serve_lossy_proxy(leader, follower)
    url = f"http://{LOOPBACK}:{proxy.server_port}"
    try:
        printed = subprocess.check_output([program, url, url, leader.url], text=True, preexec_fn=die_with_parent)
    finally:
        proxy.shutdown()
        proxy.server_close()

    stored = follower.get(ORDERS + "?limit=1000&sort=number").json()
    assert [order["number"] for order in stored] == list(range(100))
    assert printed.splitlines() == [f"order {order['number']} has the id {order['id']}" for order in stored]
    assert min(order["id"] for order in stored) > 2**52
