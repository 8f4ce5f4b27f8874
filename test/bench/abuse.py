#!/usr/bin/env python3
"""What other clients notice while somebody abuses the ports of a cluster.

    python3 -B test/bench/abuse.py BUILD/coracle [--seconds 30] [--only NAME]

Three nodes on this machine, with certificates, in a cluster that needs tokens. One client reads, over a new connection
each time, and one writes, over a connection that stays. Both have a token and ask the leader, which is also the node
that is abused. Shown are the milliseconds of their requests before and during each abuse (median, 99th percentile,
longest), how many of them failed, how long a follower went without a heartbeat, how often there was an election, and
how many datagrams the system threw away because the leader had not taken those before.

Nothing is aimed at any other process: all ports are those of nodes that this script has started."""

import argparse
import ctypes
import http.client
import json
import multiprocessing
import os
import random
import resource
import shutil
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from nodes import DEADLINE_S, Cluster, Failure, conclude, new_folder

sys.path.insert(0, str(Path(__file__).parents[1] / "harness"))
from certificates import Authority  # noqa: E402

PAUSE_S = 0.005  # of a client, between two requests
QUIET_S = 3.0  # before each abuse
CONNECTIONS = 10_000
DATAGRAMS_A_SECOND = 100_000
DATAGRAMS_AT_ONCE = 100
DATAGRAM_BYTES_MAX = 1200
GUESSERS = 64
SHAKERS = 64  # at a time
LOCALHOST = "127.0.0.1"


# ---- Kinds of abuse: each is a process of its own, and ends after so many seconds or when it is ended ----


def slowhttptest(*mode, path="/v1/collections/items/kept"):
    def abuse(target, seconds):
        command = ["slowhttptest", *mode, "-c", f"{CONNECTIONS}", "-r", "2000", "-l", f"{seconds}", "-v", "0"]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        subprocess.run([*command, "-u", f"http://{LOCALHOST}:{target.port}{path}"], **quiet, check=False)

    return abuse


def connect_and_send_nothing(target, seconds):
    """So many connections all the time: one that the node closes is followed by another."""
    end, held = time.monotonic() + seconds, []
    while time.monotonic() < end:
        while len(held) < CONNECTIONS and time.monotonic() < end:
            try:
                held.append(socket.create_connection((LOCALHOST, target.port), 1))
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
        each.connect((LOCALHOST, port))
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
            begun.append(socket.create_connection((LOCALHOST, target.port), DEADLINE_S))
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
        subprocess.run([*command, f"http://{LOCALHOST}:{target.port}"], stdout=subprocess.DEVNULL, check=True)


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


def udp_sockets():
    """[(port, inode, datagrams that found no room)]"""
    with open("/proc/net/udp") as sockets:
        rows = [line.split() for line in list(sockets)[1:]]
    return [(int(row[1].split(":")[1], 16), row[9], int(row[12])) for row in rows]


class Target:
    """The ports of a node of this script."""

    def __init__(self, node, election):
        self.port = node.port
        inodes = set()
        for descriptor in os.listdir(f"/proc/{node.process.pid}/fd"):
            try:
                inodes.add(os.readlink(f"/proc/{node.process.pid}/fd/{descriptor}"))
            except OSError:
                pass  # it was closed just now
        own = {port for port, inode, _ in udp_sockets() if f"socket:[{inode}]" in inodes}
        self.udp_ports = sorted({*own, election})

    def lost_datagrams(self):
        """Those for which its sockets had no room. As many of a hundred heartbeats were lost as of a hundred others."""
        return sum(lost for port, _, lost in udp_sockets() if port in self.udp_ports)


# ---- Other clients ----


class Client(threading.Thread):
    """Asks again and again, and notes how many milliseconds each request took."""

    def __init__(self, node, token, method):
        super().__init__(daemon=True)
        self.node, self.method = node, method
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self.took_ms, self.failed, self.stopping = [], 0, False
        self.connection = None
        self.start()

    def ask(self):
        self.connection = self.connection or http.client.HTTPConnection(LOCALHOST, self.node.port, timeout=10)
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

    def run(self):
        while not self.stopping:
            begin = time.perf_counter()
            try:
                self.ask()
            except (OSError, http.client.HTTPException):
                self.failed += 1
                self.forget()
            self.took_ms.append((time.perf_counter() - begin) * 1000)
            time.sleep(PAUSE_S)

    def take(self):
        took_ms, failed = sorted(self.took_ms), self.failed
        self.took_ms, self.failed = [], 0
        if not took_ms:
            return "none was answered"
        figures = statistics.median(took_ms), took_ms[len(took_ms) * 99 // 100], took_ms[-1]
        told = " / ".join(f"{figure:6.1f}" for figure in figures)
        return f"{told} ms, {failed} of {len(took_ms)} failed" if failed else f"{told} ms"


class Heartbeats(threading.Thread):
    """Looks at how old the state of a follower is: so long ago it heard its leader."""

    def __init__(self, node, token):
        super().__init__(daemon=True)
        self.node, self.headers = node, {"Authorization": f"Bearer {token}"}
        self.longest_ms, self.stopping = 0, False
        self.start()

    def run(self):
        connection = http.client.HTTPConnection(LOCALHOST, self.node.port, timeout=DEADLINE_S)
        while not self.stopping:
            connection.request("GET", "/v1/collections/none?consistency=stale&limit=1", headers=self.headers)
            answer = connection.getresponse()
            answer.read()
            self.longest_ms = max(self.longest_ms, int(answer.getheader("Coracle-Staleness-Ms") or 0))
            time.sleep(PAUSE_S)

    def take(self):
        longest_ms, self.longest_ms = self.longest_ms, 0
        return longest_ms


def ask(node, token, method, path, body=None):
    connection = http.client.HTTPConnection(LOCALHOST, node.port, timeout=DEADLINE_S)
    headers = {"Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {})}
    connection.request(method, path, json.dumps(body) if body is not None else None, headers)
    answer = connection.getresponse()
    text = answer.read()
    if answer.status // 100 != 2:
        raise Failure(f"{method} {path}: {answer.status} {text}")
    return json.loads(text) if text else None


def measure(cluster, kinds, seconds):
    leader = cluster.wait_formed()
    token = ask(leader, None, "POST", "/v1/tokens", {"name": "bench", "may": "manage"})["token"]
    ask(leader, token, "PUT", "/v1/tokens/anyone", {"may": "nothing"})
    ask(leader, token, "PUT", "/v1/collections/items/kept", {"n": 0})
    followers = [node for node in cluster.nodes if node is not leader]
    clients = {"reads": Client(leader, token, "GET"), "writes": Client(leader, token, "PUT")}
    heartbeats = [Heartbeats(node, token) for node in followers]
    for kind in kinds:
        term = ask(followers[0], token, "GET", "/v1/cluster")["term"]
        for seen in (*clients.values(), *heartbeats):
            seen.take()
        time.sleep(QUIET_S)
        before = {what: client.take() for what, client in clients.items()}
        quiet_ms = max(each.take() for each in heartbeats)
        target = Target(leader, cluster.election)
        lost = target.lost_datagrams()
        process = multiprocessing.Process(target=KINDS[kind], args=(target, seconds), daemon=True)
        process.start()
        process.join(seconds + DEADLINE_S)
        print(f"{kind}, for {seconds} s")
        for what, client in clients.items():
            print(f"  {what:7} before {before[what]}\n          during {client.take()}")
        terms = ask(followers[0], token, "GET", "/v1/cluster")["term"] - term
        longest_ms = max(each.take() for each in heartbeats)
        print(f"  longest without a heartbeat: {longest_ms} ms, before {quiet_ms} ms; elections: {terms}")
        print(f"  datagrams that found no room: {target.lost_datagrams() - lost}", flush=True)
    for each in (*clients.values(), *heartbeats):
        each.stopping = True
        each.join()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("binary")
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--only", choices=KINDS, help="one kind of abuse")
    options = parser.parse_args()
    for tool in ("slowhttptest", "wrk"):
        if shutil.which(tool) is None:
            print(f"{tool} is missing: apt install {tool}", file=sys.stderr)
            return 1
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    folder = new_folder(options.binary, "abuse")
    cluster = Cluster(options.binary, folder, 3)
    certificate, key = Authority(folder).certify(LOCALHOST)

    def work():
        for node in cluster.nodes:
            node.arguments += ["--tls-cert", certificate, "--tls-key", key]
            node.start()
        measure(cluster, [options.only] if options.only else list(KINDS), options.seconds)

    return conclude(cluster.nodes, folder, work)


if __name__ == "__main__":
    sys.exit(main())
