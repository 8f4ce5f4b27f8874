"""The clients of `make bench`. Each raises Failure when a request is refused or fails.

wrk loads whatever speaks HTTP, and redis-benchmark loads Redis. Neither tells when a request was under way, so
write_until() is a client of our own, for latencies during a snapshot."""

import csv
import gc
import json
import select
import signal
import socket
import subprocess
import time
from array import array
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from measure import DEADLINE_S, Failure, put, receive_until, wait

from process import die_with_parent

ANSWER_S_MAX = 30  # wrk counts a slower answer as an error
LOOK_S = 0.005  # between two calls of is_done() in write_until()

# wrk calls request() for each request and done() at the end. `n` cycles through the documents.
SCRIPT = """
local n = 0
%(setup)s
request = function()
  n = (n + 1) %% %(documents)d
  return wrk.format(%(request)s)
end
done = function(summary, latency)
  local e = summary.errors
  print(string.format('{"requests":%%d,"us":%%d,"median_us":%%d,"refused":%%d,"failed":%%d}', summary.requests,
    summary.duration, latency:percentile(50), e.status, e.connect + e.read + e.write + e.timeout))
end
"""


class Load(NamedTuple):
    requests: int
    seconds: float
    median_ms: float
    refused: int = 0

    @property
    def rate(self) -> float:
        return self.requests / self.seconds


def catches_interrupt(process: subprocess.Popen) -> bool:
    lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
    caught = next(int(line.split()[1], 16) for line in lines if line.startswith("SigCgt:"))
    return bool(caught >> (signal.SIGINT - 1) & 1)


def wrk(
    folder: Path, port: int, request: str, documents: int, connections: int, seconds: float,
    setup: str = "", host: str = "127.0.0.1", expects_refusals: bool | None = False,
) -> Load:  # fmt: skip
    """`request` is Lua: the arguments of wrk.format(). `setup` is Lua too, and runs once.

    With `expects_refusals`, every request must be refused. With None, refusals are only counted."""
    script = folder / "load.lua"
    script.write_text(SCRIPT % {"documents": documents, "request": request, "setup": setup})
    # wrk takes whole seconds only, but it reports at SIGINT too. So its own limit is just a deadline.
    arguments = [
        "wrk", "-t1", f"-c{connections}", f"-d{int(seconds + DEADLINE_S)}s", f"--timeout={ANSWER_S_MAX}s",
        "-s", str(script), f"http://{host}:{port}/",
    ]  # fmt: skip
    with subprocess.Popen(
        arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent
    ) as process:
        try:
            wait("wrk starts", lambda: process.poll() is not None or catches_interrupt(process))
            time.sleep(seconds)
            # A signal is lost if it comes just before wrk's main thread sleeps.
            wait("wrk ends", lambda: process.send_signal(signal.SIGINT) or has_ended(process))
            output = process.stdout.read()
        finally:
            process.kill()
    if process.returncode != 0 or not output.endswith("}\n"):
        raise Failure(f"wrk ended with {process.returncode}: {output}")
    summary = json.loads(output.splitlines()[-1])
    # A run of less than a second may see no answer on a busy machine. That is no failure.
    refusals = {True: summary["requests"], False: 0, None: summary["refused"]}[expects_refusals]
    if summary["refused"] != refusals or summary["failed"] or (summary["requests"] == 0 and seconds >= 1):
        raise Failure("of {requests} requests, {refused} were refused and {failed} failed".format(**summary))
    return Load(summary["requests"], summary["us"] / 1e6, summary["median_us"] / 1000, summary["refused"])


def has_ended(process: subprocess.Popen) -> bool:
    try:
        process.wait(1)
    except subprocess.TimeoutExpired:
        return False
    return True


def redis_benchmark(port: int, command: list[str], documents: int, connections: int, requests: int) -> Load:
    """It replaces __rand_int__ in the command with a number of 12 digits, and ends at the first error."""
    arguments = ["-p", str(port), "-c", str(connections), "-n", str(requests), "-r", str(documents), "--csv"]
    done = subprocess.run(
        ["redis-benchmark", *arguments, *command],
        capture_output=True, text=True, check=False, timeout=10 * DEADLINE_S, preexec_fn=die_with_parent,
    )  # fmt: skip
    if done.returncode != 0 or "Error" in done.stderr:
        raise Failure(f"redis-benchmark ended with {done.returncode}: {done.stderr}")
    # The first column repeats the command without escaping its quotes, so columns count from the end.
    names, values = done.stdout.splitlines()[0], done.stdout.splitlines()[-1]
    row = dict(zip(reversed(next(csv.reader([names]))), reversed(values.replace('"', "").split(","))))
    return Load(requests, requests / float(row["rps"]), float(row["p50_latency_ms"]))


def connect(port: int) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), DEADLINE_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def write_until(port: int, documents: int, connections: int, is_done: Callable[[float], bool]) -> tuple[array, array]:
    """Overwrites Coracle's imported documents, one at a time on each connection, until is_done(now).

    Returns when each write was sent and when it was answered, by time.perf_counter()."""
    sockets = {connection.fileno(): connection for connection in (connect(port) for _ in range(connections))}
    sent_at: dict[int, float] = {}
    starts, ends = array("d"), array("d")

    def send(descriptor: int) -> None:
        request = put((len(starts) + len(sent_at)) % documents, 2).encode()
        sent_at[descriptor] = time.perf_counter()
        sockets[descriptor].sendall(request)

    gc.disable()  # its pauses would count as the server's
    try:
        with select.epoll() as poll:
            for descriptor, connection in sockets.items():
                connection.settimeout(None)  # with a timeout Python polls before every call
                poll.register(descriptor, select.EPOLLIN)
                send(descriptor)
            next_look, is_ending = 0.0, False
            while sent_at:
                events = poll.poll(ANSWER_S_MAX)
                if not events:
                    raise Failure(f"no write was answered for {ANSWER_S_MAX} s")
                now = time.perf_counter()
                if now >= next_look and not is_ending:
                    next_look, is_ending = now + LOOK_S, is_done(now)
                for descriptor, _ in events:
                    answer = receive_until(sockets[descriptor], b"\r\n\r\n")
                    if not answer.startswith(b"HTTP/1.1 2"):
                        raise Failure(f"a write was refused: {answer!r}")
                    starts.append(sent_at.pop(descriptor))
                    ends.append(now)
                    if not is_ending:
                        send(descriptor)
    finally:
        gc.enable()
        for connection in sockets.values():
            connection.close()
    return starts, ends
