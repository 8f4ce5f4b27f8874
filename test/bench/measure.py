"""The frame of a benchmark with real processes: its options, its clusters, its documents, and how it ends.

Nodes and clusters are those of test/harness. Importing this module puts that folder on the path, so benchmarks import
this module first."""

import argparse
import filecmp
import functools
import json
import os
import resource
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

sys.path.append(str(Path(__file__).resolve().parents[1] / "harness"))

from client import LOOPBACK, wait_until  # noqa: E402
from cluster import Maker  # noqa: E402
from lines import NDJSON, curl, import_file  # noqa: E402
from process import use_default_election_timeout  # noqa: E402

DOCUMENT_BYTES = 140
DEADLINE_S = 120.0

Item = TypeVar("Item")

wait = functools.partial(wait_until, deadline_s=DEADLINE_S, every_s=0.001)  # often enough to time what is awaited


class Failure(Exception):
    pass


FAILURES = (Failure, AssertionError, RuntimeError, subprocess.TimeoutExpired)  # the harness raises the last three


# ---- Documents and requests


def identifier(number):
    return f"d{number:08}"


def body_of(number, generation):
    """A document of exactly so many bytes."""
    start = f'{{"id":"{identifier(number)}","generation":{generation},"filling":"'
    return start + "x" * (DOCUMENT_BYTES - len(start) - 2) + '"}'


def write_documents(path, documents):
    """Writes a file for an import, and returns its size in bytes."""
    with open(path, "w") as lines:
        lines.writelines(body_of(number, 1) + "\n" for number in range(documents))
        lines.flush()
        os.fsync(lines.fileno())  # otherwise the kernel would write it during a measurement
    return path.stat().st_size


def import_documents(leader, path, collection="d", query=""):
    if failed := import_file(leader, collection, path, query, ["-H", "Prefer: return=minimal"]):
        raise Failure(f"lines failed: {failed[:3]}")


def check_export(node, imported):
    """The collection `d` must have the bytes of that file."""
    exported = imported.with_name("exported")
    curl("-o", str(exported), "-H", f"Accept: {NDJSON}", f"{node.url}/v1/collections/d")
    if not filecmp.cmp(imported, exported, shallow=False):
        raise Failure(f"{node} exports other documents than were imported")


def run_command(node, *arguments):
    """Runs a subcommand at that node, as run_measured() does."""
    return run_measured(node.binary, *arguments, "--node", node.address)


def run_measured(*arguments: object) -> str:
    """Runs a program, and returns a text with its peak of memory and its processor time."""
    words = list(map(str, arguments))
    command = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    output = command.stdout.read()
    _, status, usage = os.wait4(command.pid, 0)
    command.returncode = os.waitstatus_to_exitcode(status)
    if command.returncode != 0:
        raise Failure(f"{' '.join(words)}: {output.decode()}")
    return f"{usage.ru_maxrss / 1024:6.0f} MiB{usage.ru_utime + usage.ru_stime:6.2f} s of CPU"


def ask(node, method, path, body=None, headers=None):
    """Sends JSON and returns JSON. The request must succeed."""
    answer = node.request(method, path, None if body is None else json.dumps(body), headers, DEADLINE_S)
    if answer.status // 100 != 2:
        raise Failure(f"{method} {path}: {answer}")
    return answer.json() if answer.body else None


def put_request(path, body):
    return (
        f"PUT /v1/collections/{path} HTTP/1.1\r\nHost: localhost\r\nPrefer: return=minimal\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    )


def put(number, generation):
    return put_request(f"d/{identifier(number)}", body_of(number, generation))


def receive_until(connection, marker):
    received = b""
    while marker not in received:
        piece = connection.recv(1 << 16)
        if not piece:
            raise Failure(f"a connection was closed before {marker!r} came: {received[-300:]!r}")
        received += piece
    return received


class Pipe:
    """A connection with many writes under way."""

    def __init__(self, port):
        self.socket = socket.create_connection((LOOPBACK, port), DEADLINE_S)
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


# ---- Running


class ClusterMaker(Maker):
    """Makes clusters of this program. Unlike a test's nodes, they get the caller's environment."""

    def __init__(self, folder, binary):
        super().__init__(folder)
        self.binary = binary

    def adopt(self, cluster):
        for node in cluster.nodes:
            node.binary, node.environment = self.binary, dict(os.environ)
        return super().adopt(cluster)


def in_turns(items: list[Item], rounds: int) -> Iterator[Item]:
    """Every other round reverses the order, so a machine that changes its speed affects all items."""
    for number in range(rounds):
        yield from reversed(items) if number % 2 else items


def compare_rates(what: str, rate_of: Callable[[bool, int], float], rounds: int) -> None:
    """Prints a rate with a feature and without it. rate_of() gets whether to use it, and the number of the turn."""
    rates: dict[bool, list[float]] = {False: [], True: []}
    for turn, has_feature in enumerate(in_turns(list(rates), rounds)):
        rates[has_feature].append(rate_of(has_feature, turn))
    ratios = [rate / plain for rate, plain in zip(rates[True], rates[False])]
    print(
        f"{what}: {statistics.median(rates[True]):,.0f} a second, and {statistics.median(rates[False]):,.0f} without; "
        f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f} in {rounds} rounds)",
        flush=True,
    )


def logs_of(processes):
    return [f"---- {title}\n{lines}" for process in processes for title, lines in process.log_tails()]


def allow_many_files():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def parser_of(description, **defaults):
    """Returns a parser for the program's path, and for an option of each default's name and type."""
    parser = argparse.ArgumentParser(description=description.partition("\n\n")[0])
    parser.add_argument("binary", type=os.path.abspath, help="the program coracle")
    for name, default in defaults.items():
        parser.add_argument(f"--{name}", type=type(default), default=default, help=f"({default})")
    return parser


def run_benchmark(measure, options, elections=False):
    """Calls measure(make_cluster, options), and exits. No node and no file is left behind. With `elections`, the nodes
    have the default election timeout, so that failovers and needless elections show in the figures."""
    use_default_election_timeout(elections)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="coracle-bench-") as folder:
        make_cluster = ClusterMaker(Path(folder), options.binary)
        try:
            measure(make_cluster, options)
        except FAILURES as failure:
            nodes = [node for cluster in make_cluster.made for node in cluster.nodes]
            sys.exit("\n".join([f"failed: {failure}", *logs_of(nodes)]))
        except KeyboardInterrupt:
            sys.exit(128 + signal.SIGINT)
        finally:
            make_cluster.close(gently=False)
