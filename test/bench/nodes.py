"""What benchmarks of real processes share: the nodes, what they are asked over HTTP, and how it ends."""

import ctypes
import http.client
import json
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

DOCUMENT_BYTES = 140
NDJSON = "application/x-ndjson"
DEADLINE_S = 120.0
POLL_S = 0.001
LOOK_S = 0.003
LOG_LINES_SHOWN = 30

PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)


class Failure(Exception):
    pass


def free_ports(n, kind):
    """Below the range of outgoing connections, so that no client sits on the port of a node that is down."""
    held = []
    while len(held) < n:
        probe = socket.socket(socket.AF_INET, kind)
        try:
            probe.bind(("127.0.0.1", random.randrange(10000, 32768)))
            held.append(probe)
        except OSError:
            probe.close()
    ports = [probe.getsockname()[1] for probe in held]
    for probe in held:
        probe.close()
    return ports


class Process:
    """A server that logs to a file, and ends with the benchmark."""

    def __init__(self, folder: Path, name: str, port: int, arguments: list[str]) -> None:
        self.folder, self.name, self.port, self.arguments = folder, name, port, arguments
        self.process = None

    def start(self):
        with open(self.folder / f"{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(
                self.arguments,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0),
            )

    def end(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def log_tail(self):
        lines = (self.folder / f"{self.name}.log").read_text(errors="replace").splitlines()
        return "\n".join([f"---- {self.name}", *lines[-LOG_LINES_SHOWN:]])


class Node(Process):
    def __init__(self, binary: str, folder: Path, name: str, port: int, election: int) -> None:
        arguments = [
            binary, "serve", "--election", f"127.0.0.1:{election}", "--http", f"127.0.0.1:{port}",
            "--name", name, "--data-dir", str(folder / name), "--secret-file", str(folder / "secret"),
        ]  # fmt: skip
        super().__init__(folder, name, port, arguments)


def memory_bytes(node: Process, field: str = "VmRSS") -> int:
    """Resident memory; with VmHWM, the most that there has been."""
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return next(int(line.split()[1]) * 1024 for line in status.splitlines() if line.startswith(f"{field}:"))


def processor_s(node: Process) -> float:
    """Processor time of all threads, ended ones too. This clock counts nanoseconds; /proc/PID/stat counts ticks."""
    clock = ctypes.c_int()
    if LIBC.clock_getcpuclockid(node.process.pid, ctypes.byref(clock)) != 0:
        raise Failure(f"{node.name} has ended")
    return time.clock_gettime(clock.value)


def identifier(number):
    return f"d{number:08}"


def body_of(number, generation):
    """A document of exactly so many bytes."""
    start = f'{{"id":"{identifier(number)}","generation":{generation},"filling":"'
    return start + "x" * (DOCUMENT_BYTES - len(start) - 2) + '"}'


def put(number, generation):
    body = body_of(number, generation)
    return (
        f"PUT /v1/collections/d/{identifier(number)} HTTP/1.1\r\nHost: localhost\r\nPrefer: return=minimal\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    )


class Pipe:
    """A connection with many writes under way."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE_S)
        self.due = 0

    def send(self, requests):
        self.socket.sendall("".join(requests).encode())
        self.due += len(requests)

    def finish(self):
        """Waits for all answers; each must be a success."""
        received = b""
        while received.count(b"\r\n\r\n") < self.due:
            piece = self.socket.recv(1 << 18)
            if not piece:
                raise Failure("a node closed a connection")
            received += piece
        if received.count(b"HTTP/1.1 2") != self.due:
            raise Failure(f"a write was refused: {received[-400:]}")
        self.due = 0


def get(node, path, timeout_s=DEADLINE_S):
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=timeout_s)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read()
    finally:
        connection.close()


def view_of(node):
    return json.loads(get(node, "/v1/cluster")[1])


class Watch:
    """Looks all the time at a node's memory and at how old the state of others is."""

    def __init__(self, node, others):
        self.node, self.others = node, others
        self.before = self.peak = memory_bytes(node)
        self.staleness_ms, self.answers_ms = [], []
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self.begin = time.perf_counter()
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.took_s = time.perf_counter() - self.begin
        self.stopping.set()
        self.thread.join()

    def _run(self):
        connections = [http.client.HTTPConnection("127.0.0.1", other.port, timeout=30) for other in self.others]
        while not self.stopping.wait(LOOK_S):
            for connection in connections:
                begin = time.perf_counter()
                connection.request("GET", "/v1/collections/none?consistency=stale&limit=1")
                answer = connection.getresponse()
                answer.read()
                self.answers_ms.append((time.perf_counter() - begin) * 1000)
                self.staleness_ms.append(int(answer.getheader("Coracle-Staleness-Ms")))
            self.peak = max(self.peak, memory_bytes(self.node))

    def tell(self, what, documents, size):
        print(
            f"  {what}: {self.took_s:.2f} s, {documents / self.took_s:.0f} documents and "
            f"{size / self.took_s / 1e6:.0f} MB a second; memory grew by {(self.peak - self.before) / 2**20:.1f} MiB"
        )
        print(
            f"    {len(self.staleness_ms)} looks at other nodes: state at most {max(self.staleness_ms)} ms old, "
            f"slowest answer {max(self.answers_ms):.0f} ms",
            flush=True,
        )


def curl(*arguments):
    done = subprocess.run(["curl", "-sS", "--fail-with-body", *arguments], capture_output=True, check=False)
    if done.returncode != 0:
        raise Failure(f"curl: {done.stderr.decode()} {done.stdout[:300]}")
    return done.stdout


def new_folder(binary, purpose):
    """With a secret for a cluster."""
    folder = Path(tempfile.mkdtemp(prefix=f"coracle-{purpose}-"))
    subprocess.run([binary, "secret", "generate", str(folder / "secret")], check=True)
    return folder


def wait(what: str, look: Callable[[], Any]) -> Any:
    """Returns the first true result of look()."""
    deadline = time.perf_counter() + DEADLINE_S
    while True:
        try:
            found = look()
        except (OSError, http.client.HTTPException, ValueError, KeyError, TypeError):
            found = None
        if found:
            return found
        if time.perf_counter() > deadline:
            raise Failure(f"{what}: not within {DEADLINE_S:.0f} s")
        time.sleep(POLL_S)


class Cluster:
    """Up to three nodes, which are yet to be started."""

    def __init__(self, binary, folder, size):
        (self.election,) = free_ports(1, socket.SOCK_DGRAM)
        self.folder = folder
        self.nodes = [
            Node(binary, folder, name, port, self.election)
            for name, port in zip("abc"[:size], free_ports(size, socket.SOCK_STREAM))
        ]

    wait = staticmethod(wait)

    def wait_formed(self):
        """The leader, when all are voters."""

        def look():
            views = [view_of(node) for node in self.nodes]
            voters = [sorted(m["id"] for m in v["members"] if m["role"] == "voter") for v in views]
            leaders = {v["leader"]["id"] for v in views}
            if len(leaders) != 1 or any(v != sorted(w["self"] for w in views) for v in voters):
                return None
            (leader,) = [n for n, v in zip(self.nodes, views) if v["self"] in leaders]
            return leader if get(leader, "/readyz")[0] == 200 else None

        return self.wait("the nodes are one cluster", look)


def conclude(nodes, folder, measure):
    """Measures, and returns the status to exit with. Nothing is left of the nodes and the folder then."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    try:
        measure()
    except (Failure, subprocess.TimeoutExpired) as failure:
        print(f"failed: {failure}", *(node.log_tail() for node in nodes), sep="\n", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    finally:
        for node in nodes:
            node.end()
        shutil.rmtree(folder)
    return 0
