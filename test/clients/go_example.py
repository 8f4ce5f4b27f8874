"""docs/examples/orders.go keeps its promise: each order is stored once, and the program learns each id."""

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

ORDERS = "/v1/collections/orders"
LOST, KILLS_AT = {3, 60}, 30  # numbers of orders


@pytest.fixture
def cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker(3, ["--follower-writes", "forward"]).start()
    maker.close()


def serve_lossy_proxy(leader, follower):
    """Passes writes on to the follower. It drops some first responses, and kills the leader after one write."""
    seen = set()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            answer = follower.request("POST", self.path, body, {"Idempotency-Key": self.headers["Idempotency-Key"]})
            number = json.loads(body)["number"]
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


def test_orders_survive_lost_responses_and_the_leader(cluster, tmp_path):
    environment = os.environ | {"GOCACHE": str(tmp_path / "go"), "GOPROXY": "off", "CGO_ENABLED": "0"}
    program = tmp_path / "orders"
    subprocess.run(["go", "build", "-o", program, ROOT / "docs/examples/orders.go"], env=environment, check=True)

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
