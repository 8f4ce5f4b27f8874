#!/usr/bin/env python3
"""What the clients of sdk/ cost, beside a bare socket and the clients of MongoDB and Valkey.

    python3 -B test/bench/sdk.py BUILD/coracle [--rounds 7] [--seconds 0.25] [--packages FOLDER] [--released FOLDER]

It measures one node, and then the leader of three nodes with a token and TLS. Rounds are interleaved. Shown are the
medians, and the median of each round's ratio with the lowest and the highest. It needs Node.js.

MongoDB and Valkey take part, with durable writes, if mongod and valkey-server are on PATH and --packages names a folder
in which `npm install mongodb redis` was run. --released names the folder sdk/ of another version, to show beside."""

import argparse
import asyncio
import contextlib
import importlib.util
import json
import os
import shutil
import socket
import ssl
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from urllib.parse import urlsplit

from measure import ClusterMaker, Failure, ask, import_documents, in_turns, parser_of, run_benchmark, wait
from measure import write_documents

from certificates import Authority
from client import LOOPBACK
from process import Process, free_port

HERE = Path(__file__).resolve().parent
DOCUMENTS = 1000  # sdk.mjs writes them
LARGE_DOCUMENTS = 200_000  # the slow list reads them all

Round = tuple[float, float]  # seconds for a call: by the clock, and of the client's processor
Results = dict[str, dict[str, list[Round]]]  # by case and client

# Each ratio divides a figure of our client in one case by that of a client in another. None is our client again.
RATIOS = [
    ("get, 64 at once, of the socket", "rate", "get, 64 at once", "get, 64 at once", "socket"),
    ("put, 64 at once, of the socket", "rate", "put, 64 at once", "put, 64 at once", "socket"),
    ("get, 64 at once, of MongoDB's client", "rate", "get, 64 at once", "get, 64 at once", "MongoDB"),
    ("put, 64 at once, of MongoDB's client", "rate", "put, 64 at once", "put, 64 at once", "MongoDB"),
    ("get, 64 at once, of Valkey's client", "rate", "get, 64 at once", "get, 64 at once", "Valkey"),
    ("put, 64 at once, of Valkey's client", "rate", "put, 64 at once", "put, 64 at once", "Valkey"),
    ("a lone get, of the socket", "rate", "get, alone", "get, alone", "socket"),
    ("patch, 64 at once, of put", "rate", "patch, 64 at once", "put, 64 at once", None),
    ("a transaction, 64 at once, of put", "rate", "transaction, 64 at once", "put, 64 at once", None),
    ("a transfer that reads, of MongoDB's", "rate", "transfer, 64 at once", "transfer, 64 at once", "MongoDB"),
    ("Python's get, of the socket", "processor time", "Python, get", "Python, get", "socket"),
    ("AsyncCoracle, 64 at once, of the plain client", "rate", "Python, get, 64 at once", "Python, get", None),
    ("a get beside a slow list and a long poll, of one alone", "time", "get, beside slow calls", "get, alone", None),
    ("768 floats, of JSON.parse", "processor time", "768 floats", "768 floats", "JSON.parse"),
]
FIGURES: dict[str, Callable[[Round], float]] = {
    "rate": lambda times: 1 / times[0],
    "time": lambda times: times[0],
    "processor time": lambda times: times[1],
}


def python_client(sdk: Path, name: str) -> ModuleType:
    spec = importlib.util.spec_from_file_location(name, sdk / "python/coracle/__init__.py")
    sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules[name])
    return sys.modules[name]


def bare_get(connection: socket.socket, host: str, token: str | None) -> Callable[[str], object]:
    """The ceiling. It parses the JSON, and relies on a response that arrives in one piece."""
    rest = f" HTTP/1.1\r\nHost: {host}\r\n" + (f"Authorization: Bearer {token}\r\n" if token else "") + "\r\n"

    def get(id: str) -> object:
        connection.sendall(f"GET /v1/collections/bench/{id}{rest}".encode())
        head, _, body = connection.recv(1 << 16).partition(b"\r\n\r\n")
        if not head.startswith(b"HTTP/1.1 200"):
            raise Failure(body)
        return json.loads(body)

    return get


def time_calls(get: Callable[[str], object], seconds: float) -> Round:
    began, used, calls = time.monotonic(), time.process_time(), 0
    while time.monotonic() < began + seconds:
        get(f"d{calls % DOCUMENTS}")
        calls += 1
    return (time.monotonic() - began) / calls, (time.process_time() - used) / calls


async def time_async_calls(sdk: ModuleType, url: str, token: str | None, seconds: float) -> Round:
    async with sdk.AsyncCoracle([url], token=token) as db:
        items, calls = db["bench"], 0

        async def loop() -> None:
            nonlocal calls
            while time.monotonic() < began + seconds:
                calls += 1
                await items.get(f"d{calls % DOCUMENTS}")

        await items.get("d0")  # connects
        began, used = time.monotonic(), time.process_time()
        await asyncio.gather(*(loop() for _ in range(64)))
        return (time.monotonic() - began) / calls, (time.process_time() - used) / calls


def measure_python(url: str, token: str | None, options: argparse.Namespace) -> Results:
    parts, sdk = urlsplit(url), python_client(HERE.parents[1] / "sdk", "coracle")
    connection = socket.create_connection((parts.hostname, parts.port))
    if parts.scheme == "https":
        connection = ssl.create_default_context().wrap_socket(connection, server_hostname=parts.hostname)
    gets = {"socket": bare_get(connection, parts.netloc, token), "client": sdk.Coracle(url, token=token)["bench"].get}
    if options.released:
        gets["released"] = python_client(Path(options.released), "released").Coracle(url, token=token)["bench"].get
    runs = {("Python, get", name): lambda get=get: time_calls(get, options.seconds) for name, get in gets.items()}
    runs["Python, get, 64 at once", "client"] = lambda: asyncio.run(time_async_calls(sdk, url, token, options.seconds))
    results: Results = {}
    with connection:
        for case, name in in_turns(list(runs), options.rounds):
            results.setdefault(case, {}).setdefault(name, []).append(runs[case, name]())
    return results


@contextlib.contextmanager
def other_stores(folder: Path) -> Iterator[dict[str, str]]:
    """Starts those that are installed, and yields their addresses."""
    commands = {
        "mongodb": ["mongod", "--bind_ip", LOOPBACK, "--nounixsocket", "--dbpath"],
        "replicaSet": ["mongod", "--bind_ip", LOOPBACK, "--nounixsocket", "--replSet", "bench", "--dbpath"],
        "valkey": ["valkey-server", "--bind", LOOPBACK, "--appendonly", "yes", "--appendfsync", "always", "--dir"],
    }
    with contextlib.ExitStack() as stack:
        addresses = {}
        for name, (program, *words) in commands.items():
            if not shutil.which(program):
                print(f"Left out: there is no {program} on PATH.")
                continue
            port = free_port()
            command = [program, *words, str(folder / name), "--port", str(port)]
            stack.callback(Process(folder / name, name, port, command).start().kill)
            wait(f"{program} listens", lambda: socket.create_connection((LOOPBACK, port))).close()
            addresses[name] = f"{LOOPBACK}:{port}"
        yield addresses


def measure_clients(url: str, token: str | None, stores: dict[str, str], options: argparse.Namespace) -> None:
    settings = json.dumps({"url": url, "token": token, **stores, **vars(options)})
    output = subprocess.run(["node", HERE / "sdk.mjs", settings], stdout=subprocess.PIPE, check=True).stdout
    results: Results = json.loads(output) | measure_python(url, token, options)
    print("  Calls a second, and the client's processor time for each")
    for case, clients in sorted(results.items()):
        medians = {name: [statistics.median(each) for each in zip(*rounds)] for name, rounds in sorted(clients.items())}
        shown = [f"{name} {1 / took:,.0f}, {used * 1e6:.1f} µs" for name, (took, used) in medians.items()]
        print(f"    {case:<24} {';  '.join(shown)}")
    print("  Ratios")
    for title, figure, case, other_case, other in RATIOS:
        shown = []
        for name in ("client", "released"):
            pairs = zip(results.get(case, {}).get(name, []), results.get(other_case, {}).get(other or name, []))
            if ratios := [FIGURES[figure](ours) / FIGURES[figure](theirs) for ours, theirs in pairs]:
                shown.append(f"{name} {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        if shown:
            print(f"    {f'{title}: {figure}':<61} {';  '.join(shown)}", flush=True)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    folder = make_cluster.folder
    write_documents(folder / "large", LARGE_DOCUMENTS)
    authority = Authority(folder)
    os.environ.update(dict.fromkeys(["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "CURL_CA_BUNDLE"], authority.file))

    print("One node", flush=True)
    cluster = make_cluster(1).start()
    leader, _ = cluster.wait_formed()
    import_documents(leader, folder / "large", "large")
    with other_stores(folder) if options.packages else contextlib.nullcontext({}) as stores:
        measure_clients(leader.url, None, stores, options)
    make_cluster.end(cluster)

    print("Three nodes, a token and TLS", flush=True)
    cluster = make_cluster(3, authority.options(LOOPBACK)).start()
    leader = cluster.wait_leader()
    wait("three voters", lambda: [member["role"] for member in leader.view()["members"]] == 3 * ["voter"])
    import_documents(leader, folder / "large", "large")
    token = ask(leader, "POST", "/v1/tokens", {"name": "bench", "may": "write"})["token"]
    ask(leader, "PUT", "/v1/tokens/anyone", {"may": "nothing"})
    measure_clients(f"https://{LOOPBACK}:{leader.port}", token, {}, options)


if __name__ == "__main__":
    parser = parser_of(__doc__, rounds=7, seconds=0.25)
    parser.add_argument("--packages", type=os.path.abspath, help="a folder with the npm packages mongodb and redis")
    parser.add_argument("--released", type=os.path.abspath, help="the folder sdk/ of another version")
    run_benchmark(measure, parser.parse_args())
