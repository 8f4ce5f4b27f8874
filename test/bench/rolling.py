#!/usr/bin/env python3
"""What clients notice of a rolling restart.

    python3 test/bench/rolling.py BUILD/coracle [--megabytes 400] [--clients 20] [--rounds 1]

Three nodes on this machine, each restarted in turn, the leader last: SIGTERM, so many megabytes written while the
node is away, a start, and the next one as soon as GET /readyz says 200. Meanwhile clients write and read over
connections that stay open, each at a node that is ready. They do what a careful client does: follow a 307, try a 503
again after two milliseconds, take another node when one refuses the connection. Anything else is a failed request: any
other status, an answer that never comes, an old value. The pause is the time from a request's first try to its
success. The exit status is 1 if one failed.

A write waits for the disks, which are busy with the megabytes. So two more figures are printed: the longest pause of
the requests that were under way while a node ended, and how long the same disk takes at most to sync 4 KiB of another
process."""

import http.client
import json
import multiprocessing
import os
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from measure import DEADLINE_S, Failure, parser_of, run_benchmark, wait

from background import Background
from client import JSON, NETWORK_ERRORS

RETRY_S = 0.002
PROBE_S = 0.02
DOCUMENT_BYTES = 1_000_000
WRITERS = 2


def is_ready(node):
    try:
        return node.get("/readyz", timeout_s=1).status == 200
    except NETWORK_ERRORS:
        return False


def leader_of(nodes):
    for node in nodes:
        try:
            if node.about()["role"] == "leader":
                return node
        except (*NETWORK_ERRORS, ValueError):
            continue
    return None


class Rotation(Background):
    """The nodes that clients are sent to, as a load balancer has them: whose last probe said 200."""

    def __init__(self, nodes):
        super().__init__([self._probe], PROBE_S)
        self.nodes, self.ready = nodes, list(nodes)

    def _probe(self):
        self.ready = [node for node in self.nodes if is_ready(node)] or self.ready


def sync_again_and_again(path, ended, longest_s):
    with open(path, "wb", buffering=0) as file:
        while not ended.wait(PROBE_S):
            begin = time.perf_counter()
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())
            longest_s.value = max(longest_s.value, time.perf_counter() - begin)


class Disk:
    """What another process notices of the disk, which shares no interpreter with the clients."""

    def __init__(self, folder):
        self.ended = multiprocessing.Event()
        self.longest_s = multiprocessing.Value("d", 0.0)
        arguments = (folder / "probe", self.ended, self.longest_s)
        self.process = multiprocessing.Process(target=sync_again_and_again, args=arguments, daemon=True)
        self.process.start()

    def end(self):
        self.ended.set()
        self.process.join()
        return self.longest_s.value


class Client:
    """Writes a number and reads it again, over and over."""

    def __init__(self, number, rotation):
        self.path = f"/v1/collections/clients/c{number}"
        self.rotation = rotation
        self.dice = random.Random(number)
        self.connection = None
        self.value = 0
        self.pauses = []  # when each request began and ended
        self.noticed, self.failures = Counter(), []

    def step(self):
        self.value += 1
        self.succeed("PUT", json.dumps({"n": self.value}))
        body = self.succeed("GET", None)
        if body and json.loads(body)["n"] != self.value:
            self.failures.append(f"GET gave {body!r}, not {self.value}")

    def leave(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def go_to(self, host, port):
        self.leave()
        self.connection = http.client.HTTPConnection(host, port, timeout=DEADLINE_S)

    def succeed(self, method, body):
        begin = time.perf_counter()
        answer = None
        while answer is None and time.perf_counter() < begin + DEADLINE_S:
            answer = self.try_once(method, body)
        self.pauses.append((begin, time.perf_counter()))
        return answer

    def try_once(self, method, body):
        """The body of a success, b"" after a failure, None to try again."""
        if self.connection is None:
            node = self.dice.choice(self.rotation.ready)
            self.go_to("127.0.0.1", node.port)
        try:
            if self.connection.sock is None:
                self.connection.connect()
        except OSError:
            self.noticed["refused connections"] += 1
            self.leave()
            return None
        try:
            self.connection.request(method, self.path, body, JSON if body else {})
            response = self.connection.getresponse()
            received = response.read()
        except NETWORK_ERRORS as error:
            self.failures.append(f"{method}: {error!r}")
            self.leave()
            return b""
        if response.status in (200, 201):
            return received
        self.noticed[f"{response.status}"] += 1
        if response.status == 307:
            where = urlsplit(response.headers["Location"])
            self.go_to(where.hostname, where.port)
            return None
        if response.status == 503:
            self.leave()
            time.sleep(RETRY_S)
            return None
        self.failures.append(f"{method}: {response.status} {received!r}")
        return b""


def write_much(nodes, megabytes):
    """Replaces so many documents of a megabyte each."""

    def write(number):
        body = json.dumps({"x": random.randbytes(DOCUMENT_BYTES // 2 - 50).hex()})
        while not (leader := leader_of(nodes)) or leader.put(f"d{number}", body, "large").status not in (200, 201):
            time.sleep(RETRY_S)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(megabytes)))


def restart(node, others, megabytes):
    """When it was told to end, and when it had."""
    begin = time.perf_counter()
    if node.stop() != 0:
        raise Failure(f"{node.name} ended with {node.process.returncode}")
    ended = time.perf_counter()
    write_much(others, megabytes)
    written = time.perf_counter()
    node.start()
    wait(f"{node.name} is ready", lambda: is_ready(node), every_s=PROBE_S)
    ready = time.perf_counter()
    print(
        f"{node.name}: ended in {ended - begin:.2f} s, {megabytes} MB written in {written - ended:.1f} s, "
        f"ready {ready - written:.2f} s after its start",
        flush=True,
    )
    return begin, ended


def longest_ms(pauses):
    return 1000 * max((end - begin for begin, end in pauses), default=0.0)


def measure(make_cluster, arguments):
    cluster = make_cluster().start()
    cluster.wait_formed()
    nodes = [node.wait_ready() for node in cluster.nodes]
    rotation, disk, ends = Rotation(nodes), Disk(cluster.folder), []
    clients = [Client(number, rotation) for number in range(arguments.clients)]
    with rotation, Background([client.step for client in clients]):
        for _ in range(arguments.rounds):
            leader = leader_of(nodes)
            for node in [*(n for n in nodes if n is not leader), leader]:
                ends.append(restart(node, [n for n in nodes if n is not node], arguments.megabytes))
        time.sleep(1)
    pauses = [pause for client in clients for pause in client.pauses]
    disturbed = [(b, e) for b, e in pauses if any(b < ended and e > told for told, ended in ends)]
    failures = [failure for client in clients for failure in client.failures]
    noticed = sum((client.noticed for client in clients), Counter())
    print(f"{len(pauses)} requests, {len(failures)} failed", end="")
    print("".join(f", {n} × {what}" for what, n in sorted(noticed.items())))
    print(f"longest pause {longest_ms(pauses):.0f} ms, while a node ended {longest_ms(disturbed):.0f} ms")
    print(f"longest sync of 4 KiB beside it {1000 * disk.end():.0f} ms")
    if failures:
        raise Failure("; ".join(failures[:5]))


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, megabytes=400, clients=20, rounds=1).parse_args(), elections=True)
