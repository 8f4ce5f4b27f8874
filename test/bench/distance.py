"""The part "distance" of `make bench`: large documents over long links, beside plain TCP over the same links.

Each node has a network namespace, so this needs root. The client is close to the node that it asks."""

import argparse
import contextlib
import math
import socket
import statistics
import threading
import time

from measure import DEADLINE_S, ClusterMaker, Failure, in_turns, wait

import report
from contestants import JSON_HEADER, Coracle
from hosts import HTTP_PORT, HostCluster, Network
from load_clients import Load, wrk
from long_links import long_links, socket_at
from node import Node
from report import CONNECTIONS, Figures

DOCUMENT_BYTES = 100_000
REQUEST = f'"PUT", "/v1/collections/b/"..n, {JSON_HEADER}, document'
SETUP = f"""local document = '{{"x":"' .. string.rep("x", {DOCUMENT_BYTES - 8}) .. '"}}'"""
LOAD_SECONDS = 4  # times --seconds: a load begins with a few round trips in which little arrives
TCP_PORT = 9000
ROUND_TRIPS = 101
COMPACT_BYTES = 4_000_000  # so that a snapshot leaves little of the log


def snapshot_index(node: Node) -> int:
    names = (path.name for path in (node.data_dir / "snapshot").iterdir())
    return max((int(name) for name in names if name.isdigit()), default=0)


class DistantCoracle(Coracle):
    """Its nodes have the ports of their number, so that several clusters share the hosts and their links."""

    def __init__(self, name: str, binary: str, network: Network, number: int, documents: int) -> None:
        super().__init__(name, binary)
        self.network, self.number, self.documents = network, number, documents
        self.written = 0

    def start(self) -> None:
        options = ["--follower-writes", "forward", "--compact-bytes", str(COMPACT_BYTES)]
        self.cluster = ClusterMaker(self.folder, self.binary).adopt(HostCluster(self.folder, self.network, options))
        self.nodes = self.cluster.nodes
        for node in self.nodes:
            node.port, node.election_port = HTTP_PORT + 2 * self.number, node.election_port + 2 * self.number
        self.cluster.start().wait_formed()

    def write_at(self, node: Node, seconds: float) -> Load:
        setup = f"{SETUP}; n = {self.written}"
        load = wrk(self.folder, node.port, REQUEST, self.documents, CONNECTIONS, seconds, setup, node.host)
        self.written += load.requests
        return load

    def write(self, is_forwarded: bool, seconds: float) -> float:
        """Returns bytes a second."""
        leader, followers = self.roles("write")
        term = leader.view()["term"]
        load = self.write_at(followers[0] if is_forwarded else leader, seconds)
        if leader.view()["term"] != term:
            raise Failure(f"{self.name}: the leader changed under load")
        self.settle()
        return load.requests * DOCUMENT_BYTES / load.seconds

    def send_snapshot(self) -> float:
        """A follower misses writes until it needs a snapshot. Returns the bytes a second of that transfer."""
        leader, (_, follower) = self.roles("write")
        missed_index = leader.view()["commit"] + COMPACT_BYTES // DOCUMENT_BYTES
        follower.kill()
        while snapshot_index(leader) < missed_index:
            self.write_at(leader, 1)
        follower.start()
        wait("the snapshot begins", lambda: (follower.data_dir / "snapshot" / "incoming").exists())
        begin = time.perf_counter()
        size = int(follower.wait_logged(r"installed the leader's snapshot of index \d+: (\d+) bytes")[1])
        took_s = time.perf_counter() - begin
        self.settle()
        return size / took_s


def plain_tcp(network: Network, seconds: float) -> float:
    """Returns the bytes a second of one connection. The first half of the time lets it reach its speed."""
    source, target = network.hosts[:2]

    def send() -> None:
        with contextlib.suppress(OSError):
            while True:
                sender.sendall(bytes(1 << 20))

    def receive(for_s: float) -> float:
        begin, n = time.perf_counter(), 0
        while time.perf_counter() < begin + for_s:
            n += len(receiver.recv(1 << 20))
        return n / (time.perf_counter() - begin)

    with socket_at(target) as listener, socket_at(source) as sender:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((target.address, TCP_PORT))
        listener.listen()
        sender.settimeout(DEADLINE_S)
        sender.connect((target.address, TCP_PORT))
        thread = threading.Thread(target=send)
        with listener.accept()[0] as receiver:
            receiver.settimeout(DEADLINE_S)
            thread.start()
            receive(seconds / 2)
            rate = receive(seconds / 2)
        thread.join()
    return rate


def round_trip_ms(network: Network) -> float:
    """Returns the median time in which a byte goes from one host to another and back, over plain TCP."""
    source, target = network.hosts[:2]
    times_ms = []
    with socket_at(target) as listener, socket_at(source) as caller:
        listener.bind((target.address, 0))
        listener.listen()
        caller.settimeout(DEADLINE_S)
        caller.connect(listener.getsockname())
        with listener.accept()[0] as echo:
            echo.settimeout(DEADLINE_S)
            for _ in range(ROUND_TRIPS):
                begin = time.perf_counter()
                caller.sendall(b"x")
                echo.sendall(echo.recv(1))
                caller.recv(1)
                times_ms.append((time.perf_counter() - begin) * 1000)
    return statistics.median(times_ms)


def measure_distance(options: argparse.Namespace, figures: Figures, rounds: int) -> None:
    seconds, bytes_per_s = LOAD_SECONDS * options.seconds, options.link_mbit * 1e6 / 8
    documents = math.ceil(bytes_per_s * seconds / DOCUMENT_BYTES)  # so a snapshot takes as long as a load
    leader_row, follower_row, snapshot_row = report.distance_rows(options)
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(Network(3))
        stack.enter_context(long_links(network, options.link_ms / 1000, bytes_per_s))
        coracles = [
            stack.enter_context(DistantCoracle(name, binary, network, number, documents))
            for number, (name, binary) in enumerate(options.coracles.items())
        ]
        tcp_mb = []
        for coracle in in_turns([*coracles, None], rounds):
            if coracle is None:
                tcp_mb.append(plain_tcp(network, seconds) / 1e6)
                continue
            figures.add(leader_row, coracle.name, mb=coracle.write(False, seconds) / 1e6)
            figures.add(follower_row, coracle.name, mb=coracle.write(True, seconds) / 1e6)
        for coracle in coracles:
            figures.add(snapshot_row, coracle.name, mb=coracle.send_snapshot() / 1e6)
        # TCP's best round counts: a round in which the relay lacked the processor would flatter the others.
        for row in (leader_row, follower_row, snapshot_row):
            for _ in figures.rounds(row, coracles[0].name, "mb"):
                figures.add(row, report.TCP, mb=max(tcp_mb))
