#!/usr/bin/env python3
"""What other clients notice while somebody abuses the ports of a cluster.

    python3 -B test/bench/abuse.py BUILD/coracle [--seconds 30] [--connections 10000] [--only NAME]

Three nodes on this machine, with certificates, in a cluster that needs tokens. One client reads, over a new connection
each time, and one writes, over a connection that stays. Both have a token and ask the leader, which is also the node
that is abused. Shown are the milliseconds of their requests before and during each abuse (median, 99th percentile,
longest), how many of them failed, how long a follower went without a heartbeat, how often there was an election, and
how many datagrams the system threw away because the leader had not taken those before.

Nothing is aimed at any other process: all ports are those of nodes that this script has started."""

import ctypes
import http.client
import multiprocessing
import os
import random
import shutil
import socket
import ssl
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from measure import DEADLINE_S, Failure, allow_many_files, ask, parser_of, run_benchmark

import kernel
from background import Background
from certificates import Authority
from client import LOOPBACK, NETWORK_ERRORS

PAUSE_S = 0.005  # of a client, between two requests
QUIET_S = 3.0  # before each abuse
DATAGRAMS_A_SECOND = 100_000
DATAGRAMS_AT_ONCE = 100
DATAGRAM_BYTES_MAX = 1200
GUESSERS = 64
SHAKERS = 64  # at a time


# ---- Kinds of abuse: each is a process of its own, and ends after so many seconds or when it is ended ----


def slowhttptest(*mode, path="/v1/collections/items/kept"):
    def abuse(target, seconds):
        command = ["slowhttptest", *mode, "-c", f"{target.connections}", "-r", "2000", "-l", f"{seconds}", "-v", "0"]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        subprocess.run([*command, "-u", f"http://{LOOPBACK}:{target.port}{path}"], **quiet, check=False)

    return abuse


def connect_and_send_nothing(target, seconds):
    """So many connections all the time: one that the node closes is followed by another."""
    end, held = time.monotonic() + seconds, []
    while time.monotonic() < end:
        while len(held) < target.connections and time.monotonic() < end:
            try:
                held.append(socket.create_connection((LOOPBACK, target.port), 1))
                held[-1].setblocking(False)
            except OSError:
                time.sleep(0.01)
        still = []
        for connection in held:
            try:
                ended = connection.recv(1) == b""
            except BlockingIOError:
                ended = False
            except OSError:
                ended = True
            if ended:
                connection.close()
            else:
                still.append(connection)
        held = still


class MessageHeader(ctypes.Structure):
    """struct msghdr, and the length that makes it a struct mmsghdr"""

    _fields_ = [
        ("name", ctypes.c_void_p), ("name_bytes", ctypes.c_uint32), ("parts", ctypes.c_void_p),
        ("parts_n", ctypes.c_size_t), ("control", ctypes.c_void_p), ("control_bytes", ctypes.c_size_t),
        ("flags", ctypes.c_int), ("unused", ctypes.c_int), ("sent_bytes", ctypes.c_uint),
    ]  # fmt: skip


class Part(ctypes.Structure):
    _fields_ = [("at", ctypes.c_void_p), ("n", ctypes.c_size_t)]


def forged_datagrams():
    """Random bytes, a right header with a wrong seal, and too many bytes."""
    for i in range(DATAGRAMS_AT_ONCE):
        size = random.randrange(121, DATAGRAM_BYTES_MAX)
        yield (os.urandom(size), b"CRCL\1\1\0\0" + os.urandom(size - 8), os.urandom(DATAGRAM_BYTES_MAX + 200))[i % 3]


def forge_datagrams(target, seconds):
    """Half go to the node's own socket, and half to the election address."""
    libc = ctypes.CDLL(None, use_errno=True)
    texts = [ctypes.create_string_buffer(text, len(text)) for text in forged_datagrams()]
    parts = [Part(ctypes.addressof(text), len(text)) for text in texts]
    messages = (MessageHeader * len(parts))()
    for message, part in zip(messages, parts):
        message.parts, message.parts_n = ctypes.addressof(part), 1
    sockets = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in target.udp_ports]
    for each, port in zip(sockets, target.udp_ports):
        each.connect((LOOPBACK, port))
    begin, sent, turn = time.monotonic(), 0, 0
    while (passed := time.monotonic() - begin) < seconds:
        if sent >= passed * DATAGRAMS_A_SECOND:
            time.sleep(0.0005)
            continue
        turn += 1
        # The count includes those for which the receiver has no room: the system drops them.
        libc.sendmmsg(sockets[turn % len(sockets)].fileno(), messages, len(parts), 0)
        sent += len(parts)


def shake_hands(target, seconds):
    """As many as one process can begin: it sends the same first bytes each time, so all the work is the node's."""
    outgoing = ssl.MemoryBIO()
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        context.wrap_bio(ssl.MemoryBIO(), outgoing).do_handshake()
    except ssl.SSLWantReadError:
        hello = outgoing.read()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        begun = []
        for _ in range(SHAKERS):
            begun.append(socket.create_connection((LOOPBACK, target.port), DEADLINE_S))
            begun[-1].sendall(hello)
        for connection in begun:
            try:
                connection.recv(1)
            except OSError:
                pass  # it was turned away
            connection.close()


GUESSES = """
local characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
function request()
  local token = "cor_"
  for i = 1, 36 do
    local at = math.random(#characters)
    token = token .. characters:sub(at, at)
  end
  return wrk.format("GET", "/v1/collections/items/kept", {Authorization = "Bearer " .. token})
end
"""


def guess_tokens(target, seconds):
    """As fast as it goes, over many connections."""
    with tempfile.NamedTemporaryFile("w", suffix=".lua") as script:
        script.write(GUESSES)
        script.flush()
        command = ["wrk", "-t1", f"-c{GUESSERS}", f"-d{seconds}s", "-s", script.name]
        subprocess.run([*command, f"http://{LOOPBACK}:{target.port}"], stdout=subprocess.DEVNULL, check=True)


# Another kind is a function above, which gets a Target and the seconds that it may take, and a line in this table.
KINDS = {
    "slow headers": slowhttptest("-H", "-i", "3"),
    "slow bodies": slowhttptest("-B", "-i", "3", "-s", "8192"),
    "many ranges": slowhttptest("-R"),
    "slow readers": slowhttptest("-X", "-k", "3", path="/openapi.json"),  # the largest answer without a token
    "silent connections": connect_and_send_nothing,
    "forged datagrams": forge_datagrams,
    "guessed tokens": guess_tokens,
    "handshakes": shake_hands,
}


class Target:
    """The ports of a node of this script, and how many slow or silent connections it gets."""

    def __init__(self, node, connections):
        self.port, self.connections = node.port, connections
        self.udp_ports = sorted({*kernel.udp_ports_of(node.pid), node.election_port})

    def lost_datagrams(self):
        """Those for which its sockets had no room. As many of a hundred heartbeats were lost as of a hundred others."""
        rows = [line.split() for line in Path("/proc/net/udp").read_text().splitlines()[1:]]
        return sum(int(row[12]) for row in rows if int(row[1].split(":")[1], 16) in self.udp_ports)


# ---- Other clients ----


class Client:
    """Asks again and again, and notes how many milliseconds each request took."""

    def __init__(self, node, token, method):
        self.node, self.method = node, method
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self.took_ms, self.failed = [], 0
        self.connection = None

    def ask(self):
        self.connection = self.connection or http.client.HTTPConnection(LOOPBACK, self.node.port, timeout=10)
        body = '{"n":1}' if self.method == "PUT" else None
        self.connection.request(self.method, "/v1/collections/items/kept", body, self.headers)
        answer = self.connection.getresponse()
        answer.read()
        if answer.status >= 300:
            raise OSError(f"{self.method}: {answer.status}")
        if self.method == "GET" or answer.will_close:
            self.forget()

    def forget(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def step(self):
        begin = time.perf_counter()
        try:
            self.ask()
        except NETWORK_ERRORS:
            self.failed += 1
            self.forget()
        self.took_ms.append((time.perf_counter() - begin) * 1000)

    def take(self):
        took_ms, failed = sorted(self.took_ms), self.failed
        self.took_ms, self.failed = [], 0
        if not took_ms:
            return "none was answered"
        figures = statistics.median(took_ms), took_ms[len(took_ms) * 99 // 100], took_ms[-1]
        told = " / ".join(f"{figure:6.1f}" for figure in figures)
        return f"{told} ms, {failed} of {len(took_ms)} failed" if failed else f"{told} ms"


class Heartbeats:
    """Looks at how old the state of a follower is: so long ago it heard its leader."""

    def __init__(self, node, token):
        self.connection, self.headers = node.connect(), {"Authorization": f"Bearer {token}"}
        self.longest_ms = 0

    def step(self):
        answer = self.connection.request("GET", "/v1/collections/none?consistency=stale&limit=1", None, self.headers)
        self.longest_ms = max(self.longest_ms, int(answer.header("Coracle-Staleness-Ms") or 0))

    def take(self):
        longest_ms, self.longest_ms = self.longest_ms, 0
        return longest_ms


def measure_kind(kind, options, leader, clients, heartbeats, look_at_term):
    seconds, term = options.seconds, look_at_term()
    for seen in (*clients.values(), *heartbeats):
        seen.take()
    time.sleep(QUIET_S)
    before = {what: client.take() for what, client in clients.items()}
    quiet_ms = max(each.take() for each in heartbeats)
    target = Target(leader, options.connections)
    lost = target.lost_datagrams()
    process = multiprocessing.Process(target=KINDS[kind], args=(target, seconds), daemon=True)
    process.start()
    process.join(seconds + DEADLINE_S)
    print(f"{kind}, for {seconds} s")
    for what, client in clients.items():
        print(f"  {what:7} before {before[what]}\n          during {client.take()}")
    terms = look_at_term() - term
    longest_ms = max(each.take() for each in heartbeats)
    print(f"  longest without a heartbeat: {longest_ms} ms, before {quiet_ms} ms; elections: {terms}")
    print(f"  datagrams that found no room: {target.lost_datagrams() - lost}", flush=True)


def measure(make_cluster, options):
    for tool in ("slowhttptest", "wrk"):
        if shutil.which(tool) is None:
            raise Failure(f"{tool} is missing: apt install {tool}")
    allow_many_files()
    leader, followers = make_cluster(3, Authority(make_cluster.folder).options(LOOPBACK)).start().wait_formed()
    token = ask(leader, "POST", "/v1/tokens", {"name": "bench", "may": "manage"})["token"]
    bearer = {"Authorization": f"Bearer {token}"}
    ask(leader, "PUT", "/v1/tokens/anyone", {"may": "nothing"}, bearer)
    ask(leader, "PUT", "/v1/collections/items/kept", {"n": 0}, bearer)
    clients = {"reads": Client(leader, token, "GET"), "writes": Client(leader, token, "PUT")}
    heartbeats = [Heartbeats(node, token) for node in followers]

    def look_at_term():
        return ask(followers[0], "GET", "/v1/cluster", None, bearer)["term"]

    with Background([each.step for each in (*clients.values(), *heartbeats)], PAUSE_S):
        for kind in [options.only] if options.only else KINDS:
            measure_kind(kind, options, leader, clients, heartbeats, look_at_term)


if __name__ == "__main__":
    parser = parser_of(__doc__, seconds=30, connections=10_000)
    parser.add_argument("--only", choices=KINDS, help="one kind of abuse")
    run_benchmark(measure, parser.parse_args(), elections=True)
