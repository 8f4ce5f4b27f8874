"""The network between the HTTP clerk and the nodes loses responses. It is a proxy for each node, and it sees the
responses that the clerk never gets. So it can compare each replay with the first response."""

import collections
import functools
import random
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from client import DEADLINE_S, LOOPBACK, NETWORK_ERRORS, Answer, request_following, wait_until
from cluster import Cluster
from node import Node

LOST_SHARE = 0.4  # of the responses to writes


def head_of(response: Answer) -> tuple[int, str, str | None]:
    return response.status, response.header("etag"), response.header("location")


class Proxy(ThreadingHTTPServer):
    def __init__(self, network: "Network", node: Node) -> None:
        super().__init__((LOOPBACK, 0), Handler)
        self.network, self.node = network, node
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    """Passes one request on. Returning without a response closes the connection."""

    server: Proxy

    def pass_on(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
        try:
            # The two rules need followers that forward writes. In the other years, the proxy does that for them.
            response = request_following(self.server.node, self.command, self.path, body, self.headers, DEADLINE_S)
            if response.status == 307 or self.server.network.loses(self.headers.get("Idempotency-Key"), response):
                return
            self.send_response_only(response.status)
            for name in response.headers.keys() - {"transfer-encoding", "connection"}:
                self.send_header(name, response.headers[name])
            self.end_headers()
            self.wfile.write(response.body)
        except NETWORK_ERRORS:
            pass  # the node is dead, or the clerk has stopped waiting

    do_GET = do_POST = pass_on


class Network:
    def __init__(self, cluster: Cluster, dice: random.Random, counts: collections.Counter[str]) -> None:
        self.cluster, self.dice, self.counts = cluster, dice, counts
        self.successes: dict[str, list[tuple[Answer, bool]]] = {}  # by key; true if the response was lost
        # A retry waits for the other clerks, who may write the same documents. The store cannot answer it then.
        self.others_are_done = threading.Event()
        self.proxies = [Proxy(self, node) for node in cluster.nodes]
        self.addresses = [f"{LOOPBACK}:{proxy.server_port}" for proxy in self.proxies]

    def close(self) -> None:
        for proxy in self.proxies:
            proxy.shutdown()
            proxy.server_close()

    def loses(self, key: str | None, response: Answer) -> bool:
        if key is None:
            return False
        is_lost = self.dice.random() < LOST_SHARE
        if response.status < 300:
            self.successes.setdefault(key, []).append((response, is_lost))
        if is_lost:
            self.others_are_done.wait(DEADLINE_S)
        return is_lost

    def has_snapshot(self, revision: int) -> bool:
        files = [path for node in self.cluster.nodes for path in node.data_dir.glob("snapshot/0*")]
        return any(int(path.name, 16) >= revision for path in files)

    def judge(self, outcome: dict[str, Any]) -> None:
        """Checks the responses of one round. The books then check that the write has taken effect once."""
        successes, self.successes = self.successes, {}
        assert bool(successes) == ("results" in outcome), f"the clerk has got {outcome} after {successes}"
        for responses in successes.values():
            originals = [(each, is_lost) for each, is_lost in responses if not each.header("idempotency-replayed")]
            replays = [each for each, _ in responses if each.header("idempotency-replayed")]
            assert len(originals) <= 1, f"a write has taken effect twice: {originals}"
            self.counts["responses lost with their node"] += not originals
            first, was_lost = originals[0] if originals else (replays[0], False)

            for replay in replays:
                assert head_of(replay) == head_of(first)
                if replay.body:
                    assert replay.body == first.body, f"the replay has {replay.body!r}, not {first.body!r}"
                    self.counts["replays of lost responses"] += was_lost
                else:
                    wait_until(f"a snapshot explains {replay}", functools.partial(self.has_snapshot, first.revision))
                    self.counts["replays without a body"] += 1
