"""The servers that `make bench` compares: how each is started, filled, loaded and followed.

A contestant is a context manager. Its processes run inside the `with`, and nothing is left of them afterwards.
`abilities` names the measurements that it takes part in."""

import base64
import http.client
import json
import math
import shutil
import socket
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from types import TracebackType
from typing import Any

from measure import (
    DEADLINE_S, DOCUMENT_BYTES, FAILURES, ClusterMaker, Failure, body_of, identifier, import_documents, logs_of,
    receive_until, wait, write_documents,
)  # fmt: skip

import failover
from client import LOOPBACK
from lines import NDJSON
from load_clients import Load, connect, redis_benchmark, wrk
from peers import PeerCluster
from process import Process, free_port

# The document of reads and writes. It has members of several types, since checking JSON is part of a write.
DOCUMENT = '{"name":"a thing on a shelf","price":12.5,"left":3,"tags":["a","b"],"note":"' + "x" * 62 + '"}'
assert len(DOCUMENT) == DOCUMENT_BYTES
PAGE = 100  # documents in a list
JSON_HEADER = '{["Content-Type"]="application/json"}'  # in Lua

# The arguments of wrk.format() for each kind of request to Coracle and the ceilings.
REQUESTS = {
    "write": f'"PUT", "/v1/collections/b/"..n, {JSON_HEADER}, \'{DOCUMENT}\'',
    "stale": '"GET", "/v1/collections/b/"..n.."?consistency=stale"',
    "linearizable": '"GET", "/v1/collections/b/"..n',
    "list": f'"GET", "/v1/collections/b?limit={PAGE}&after=1"',
}
PATCH_HEADER = '{["Content-Type"]="application/json-patch+json"}'
TAKE_ONE = '[{"op":"increment","path":"/left","value":-1}]'
SALE = (
    f'{{"operations":[{{"method":"patch","path":"b/0","body":{TAKE_ONE}}},'
    '{"method":"post","path":"sales","body":{"item":"0"}}]}'
)
SOLD_OUT = '[{"op":"increment","path":"/left","value":-1,"min":3}]'  # no document has more than 3 left
KEYED_HEADERS = '{["Content-Type"]="application/json-patch+json", ["Idempotency-Key"]=new_key()}'
NEW_KEY = 'local keys = 0; new_key = function() keys = keys + 1; return "%s-"..keys end'  # %s names the run
# The requests of the part "patches". Each is compared with the PUT that goes to the same node.
PATCHES = {
    "put": REQUESTS["write"],
    "patch": f'"PATCH", "/v1/collections/b/"..n, {PATCH_HEADER}, \'{TAKE_ONE}\'',
    "counter": f'"PATCH", "/v1/collections/b/0", {PATCH_HEADER}, \'{TAKE_ONE}\'',
    "sale": f'"POST", "/v1/transactions", {JSON_HEADER}, \'{SALE}\'',
    "refusal": f'"PATCH", "/v1/collections/b/0", {KEYED_HEADERS}, \'{SOLD_OUT}\'',
}
FORWARDED = {f"forwarded {kind}": PATCHES[kind] for kind in ("put", "patch", "counter")}

# Writes the document with this number, and returns a marker that its event has.
Change = Callable[[int], bytes]


def ask(connection: http.client.HTTPConnection, method: str, path: str, body: str, media_type: str) -> bytes:
    connection.request(method, path, body.encode(), {"Content-Type": media_type, "Prefer": "return=minimal"})
    answer = connection.getresponse()
    content = answer.read()
    if answer.status // 100 != 2:
        raise Failure(f"{method} {path} was answered with {answer.status}: {content[:300]!r}")
    return content


def http_to(node: Process) -> closing[http.client.HTTPConnection]:
    return closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=DEADLINE_S))


class Contestant:
    abilities: frozenset[str] = frozenset()
    import_share = 1.0  # of the documents that the others import

    def __init__(self, name: str) -> None:
        self.name = name
        self.nodes: list[Process] = []
        self.documents = 1  # that load() cycles through

    def __enter__(self) -> "Contestant":
        self.folder = Path(tempfile.mkdtemp(prefix="coracle-bench-"))
        try:
            self.start()
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise
        return self

    def __exit__(self, _type: type | None, error: BaseException | None, _traceback: TracebackType | None) -> None:
        if isinstance(error, FAILURES):
            error.args = ("\n".join([str(error), f"==== {self.name}", *logs_of(self.nodes)]),)
        for node in self.nodes:
            node.kill()
        shutil.rmtree(self.folder)

    def start(self) -> None:
        """Returns when the servers take requests."""
        raise NotImplementedError

    def roles(self, kind: str) -> tuple[Process, list[Process]]:
        """The process that answers this kind of request, and its followers."""
        return self.nodes[0], self.nodes[1:]

    def fill(self, documents: int) -> None:
        """Stores the documents that load() reads and overwrites."""
        self.documents = documents

    def load(self, kind: str, connections: int, seconds: float) -> Load:
        leader, followers = self.roles(kind)
        node, request = followers[0] if kind in FORWARDED else leader, (REQUESTS | PATCHES | FORWARDED)[kind]
        return wrk(
            self.folder, node.port, request, self.documents, connections, seconds,
            setup=NEW_KEY % uuid.uuid4().hex, expects_refusals=kind == "refusal",
        )  # fmt: skip

    def settle(self) -> None:
        """Returns when the followers have everything, so that their work falls into no other measurement."""


class Coracle(Contestant):
    abilities = frozenset({*REQUESTS, *PATCHES, *FORWARDED, "changes", "import", "failover", "coracle"})

    def __init__(self, name: str, binary: str) -> None:
        super().__init__(name)
        self.binary = binary
        self.options: list[str] = []
        self.has_peers = False

    def start(self) -> None:
        maker = ClusterMaker(self.folder, self.binary)
        if self.has_peers:
            self.cluster = maker.adopt(PeerCluster(self.folder, [LOOPBACK] * 3, self.options))
        else:
            self.cluster = maker(3, self.options)
        self.nodes = self.cluster.nodes
        self.cluster.start().wait_formed()

    def roles(self, kind: str) -> tuple[Process, list[Process]]:
        return self.cluster.wait_formed(deadline_s=DEADLINE_S)

    def fill(self, documents: int) -> None:
        super().fill(documents)
        lines = "".join(f'{{"id":"{number}",{DOCUMENT[1:]}\n' for number in range(documents))
        with http_to(self.roles("write")[0]) as connection:
            if said := ask(connection, "POST", "/v1/collections/b", lines, NDJSON):
                raise Failure(f"lines failed: {said[:300]!r}")

    def load(self, kind: str, connections: int, seconds: float) -> Load:
        term = self.nodes[0].get("/v1/cluster").json()["term"]
        load = super().load(kind, connections, seconds)
        if self.nodes[0].get("/v1/cluster").json()["term"] != term:
            raise Failure("the leader changed under load, and wrk takes a redirect for a success")
        return load

    def timings(self) -> dict[str, tuple[float, float]]:
        """The seconds and the count of each stage of writes so far, from the nodes' own metrics."""
        leader, followers = self.roles("write")

        def total(node: Process, histogram: str, label: str = "") -> tuple[float, float]:
            lines = [line for line in node.get("/metrics").body.decode().splitlines() if label in line]
            seconds, count = (
                sum(float(line.split()[-1]) for line in lines if line.startswith(f"coracle_{histogram}_seconds_{part}"))
                for part in ("sum", "count")
            )
            return seconds, count

        return {
            "request": total(leader, "http_request_duration", 'method="PUT"'),
            "commit": total(leader, "commit_duration"),
            "leader_sync": total(leader, "disk_wal_fsync_duration"),
            "follower_sync": total(followers[0], "disk_wal_fsync_duration"),
        }

    def settle(self) -> None:
        commit = self.roles("write")[0].get("/v1/cluster").json()["commit"]
        wait(
            "all nodes are ready and have applied everything",
            lambda: all(node.get("/readyz").status == 200 and node.view()["applied"] >= commit for node in self.nodes),
        )

    def prepare_import(self, documents: int) -> Callable[[], None]:
        """Encodes the documents, which is not measured. The returned function sends them."""
        path = self.folder / "import"
        write_documents(path, documents)
        leader = self.roles("write")[0]
        return lambda: import_documents(leader, path, query="existing=replace")

    @contextmanager
    def changes(self) -> Iterator[tuple[socket.socket, Change]]:
        """A stream of changes from a follower, and a function that makes one at the leader."""
        leader, followers = self.roles("write")
        with connect(followers[0].port) as stream, http_to(leader) as writer:
            request = f"GET /v1/changes?collection=c HTTP/1.1\r\nHost: localhost\r\nAccept: {NDJSON}\r\n\r\n"
            stream.sendall(request.encode())
            receive_until(stream, b'"position"')

            def change(number: int) -> bytes:
                ask(writer, "PUT", f"/v1/collections/c/{identifier(number)}", DOCUMENT, "application/json")
                return identifier(number).encode()

            yield stream, change

    def failover_bench(self) -> failover.Bench:
        return failover.Bench(self.nodes)

    def snapshot_files(self) -> list[list[str]]:
        return [sorted(path.name for path in (node.data_dir / "snapshot").iterdir()) for node in self.nodes]


class Ceiling(Contestant):
    """Both ceilings of ceiling.c. The read ceiling is one process, so it stands for both kinds of reads."""

    abilities = frozenset({"write", "stale", "linearizable"})

    def __init__(self, binary: str, reserved_mib: int) -> None:
        super().__init__("ceiling")
        self.binary, self.reserved_mib = binary, reserved_mib

    def start(self) -> None:
        ports = {name: free_port() for name in ("reader", "b", "c", "a")}
        for name, port in ports.items():
            file = [str(self.folder / name / "log"), str(self.reserved_mib)]
            if name == "reader":
                arguments = ["read", str(port)]
            elif name == "a":
                arguments = ["lead", str(port), *file, str(ports["b"]), str(ports["c"])]
            else:
                arguments = ["follow", str(port), *file]
            node = Process(self.folder / name, name, port, [self.binary, *arguments])
            self.nodes.append(node)
            node.start()
            wait("the ceiling listens", lambda node=node: "listening" in "".join(logs_of([node])))

    def roles(self, kind: str) -> tuple[Process, list[Process]]:
        reader, *followers, leader = self.nodes
        return (leader, followers) if kind == "write" else (reader, [])


def redis_command(*words: str) -> bytes:
    return (f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode()


class Redis(Contestant):
    """A primary and two replicas, each with `appendfsync always`. The primary does not wait for the replicas."""

    abilities = frozenset({"write", "stale", "counter", "changes", "import"})
    programs = ("redis-server", "redis-benchmark")
    packages = "redis-server redis-tools"
    PIPELINE = 1000  # commands of an import in one piece; two pieces are under way

    def __init__(self) -> None:
        super().__init__("Redis")
        self.rates: dict[tuple[str, int], float] = {}  # the last one for each kind and number of connections

    @staticmethod
    def version() -> str:
        return subprocess.check_output(["redis-server", "--version"], text=True).split("v=")[1].split()[0]

    def start(self) -> None:
        ports = [free_port() for _ in range(3)]
        for name, port in zip("abc", ports):
            arguments = [
                "redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", str(self.folder / name),
                "--appendonly", "yes", "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0",
                *(["--replicaof", "127.0.0.1", str(ports[0])] if self.nodes else []),
            ]  # fmt: skip
            self.nodes.append(Process(self.folder / name, name, port, arguments))
            self.nodes[-1].start()
            wait("Redis answers", lambda: self.info(self.nodes[-1]))
        self.settle()

    def info(self, node: Process) -> dict[str, str]:
        with connect(node.port) as connection:
            connection.sendall(redis_command("INFO", "persistence", "replication") + redis_command("PING"))
            lines = receive_until(connection, b"PONG").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def settle(self) -> None:
        offset = int(self.info(self.nodes[0])["master_repl_offset"])

        def is_settled(info: dict[str, str]) -> bool:
            is_rewriting = info["aof_rewrite_in_progress"] != "0" or info["aof_rewrite_scheduled"] != "0"
            is_linked = info.get("master_link_status", "up") == "up"
            return is_linked and not is_rewriting and int(info["master_repl_offset"]) >= offset

        wait("the replicas have everything", lambda: all(is_settled(self.info(node)) for node in self.nodes))

    @staticmethod
    def expect_ok(connection: socket.socket, commands: int) -> None:
        expected = b"+OK\r\n" * commands
        while expected:
            piece = connection.recv(len(expected))
            if not piece or not expected.startswith(piece):
                raise Failure(f"Redis refused a command: {piece[:300]!r}")
            expected = expected[len(piece):]

    def prepare_pipeline(self, commands: list[bytes]) -> Callable[[], None]:
        pieces = [commands[at:at + self.PIPELINE] for at in range(0, len(commands), self.PIPELINE)]
        joined = [(b"".join(piece), len(piece)) for piece in pieces]

        def send() -> None:
            with connect(self.nodes[0].port) as connection:
                due = 0
                for piece, count in joined:
                    connection.sendall(piece)
                    self.expect_ok(connection, due)
                    due = count
                self.expect_ok(connection, due)

        return send

    def fill(self, documents: int) -> None:
        super().fill(documents)
        self.prepare_pipeline([redis_command("SET", f"b:{number:012}", DOCUMENT) for number in range(documents)])()

    def load(self, kind: str, connections: int, seconds: float) -> Load:
        """redis-benchmark takes a count and no duration. The count comes from the last rate."""
        command = {
            "write": ["SET", "b:__rand_int__", DOCUMENT],
            "stale": ["GET", "b:__rand_int__"],
            "counter": ["INCR", "counter"],
        }[kind]
        requests = int(self.rates.get((kind, connections), 0) * seconds)
        load = redis_benchmark(
            self.nodes[0].port, command, self.documents, connections, max(requests, 200 + 20 * connections)
        )
        self.rates[kind, connections] = load.requests / load.seconds
        return load

    def prepare_import(self, documents: int) -> Callable[[], None]:
        return self.prepare_pipeline([redis_command("SET", identifier(n), body_of(n, 1)) for n in range(documents)])

    @contextmanager
    def changes(self) -> Iterator[tuple[socket.socket, Change]]:
        """Keyspace notifications name the key, and do not carry the document."""
        with connect(self.nodes[1].port) as stream, connect(self.nodes[0].port) as writer:
            stream.sendall(redis_command("CONFIG", "SET", "notify-keyspace-events", "E$"))
            self.expect_ok(stream, 1)
            stream.sendall(redis_command("SUBSCRIBE", "__keyevent@0__:set"))
            receive_until(stream, b":1\r\n")

            def change(number: int) -> bytes:
                writer.sendall(redis_command("SET", f"c:{identifier(number)}", DOCUMENT))
                self.expect_ok(writer, 1)
                return identifier(number).encode()

            yield stream, change


def base64_of(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def etcd_put(key: str, value: str) -> dict[str, str]:
    return {"key": base64_of(key), "value": base64_of(value)}


class Etcd(Contestant):
    """Three members with default options, asked through their JSON gateway, which is slower than gRPC."""

    abilities = frozenset({*REQUESTS, "counter", "changes", "import", "failover"})
    programs = ("etcd",)
    packages = "etcd-server"
    import_share = 0.1  # all of them would take minutes
    IDLE_S = 0.02  # a pause in which idle members use little of a core
    TRANSACTION = 128  # puts; etcd's default limit
    # Letters and digits are base64 as they are, so Lua needs no encoder for a key.
    KEY = "bbbb%08d"

    def __init__(self) -> None:
        super().__init__("etcd")

    @staticmethod
    def version() -> str:
        return subprocess.check_output(["etcd", "--version"], text=True).split()[2]

    def start(self) -> None:
        ports = [free_port() for _ in range(6)]
        peers = {name: f"http://127.0.0.1:{port}" for name, port in zip("abc", ports[3:])}
        for (name, peer), port in zip(peers.items(), ports):
            url = f"http://127.0.0.1:{port}"
            arguments = [
                "etcd", "--name", name, "--data-dir", str(self.folder / name / "data"),
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", ",".join(f"{member}={address}" for member, address in peers.items()),
            ]  # fmt: skip
            self.nodes.append(Process(self.folder / name, name, port, arguments))
            self.nodes[-1].start()
        self.roles("write")

    @staticmethod
    def status(node: Process) -> dict[str, Any]:
        with http_to(node) as connection:
            try:
                return json.loads(ask(connection, "POST", "/v3/maintenance/status", "{}", "application/json"))
            except Failure:
                return {}  # it is still starting

    def roles(self, kind: str) -> tuple[Process, list[Process]]:
        def look() -> Process | None:
            statuses = {node: self.status(node) for node in self.nodes}
            (leader,) = {status["leader"] for status in statuses.values()}
            return next((node for node in self.nodes if statuses[node]["header"]["member_id"] == leader), None)

        leader = wait("etcd has a leader", look)
        return leader, [node for node in self.nodes if node is not leader]

    def settle(self) -> None:
        wait("etcd has applied everything", lambda: len({self.status(n)["raftAppliedIndex"] for n in self.nodes}) == 1)

        def is_idle() -> bool:
            before_s = sum(map(Process.processor_s, self.nodes))
            time.sleep(self.IDLE_S)
            return sum(map(Process.processor_s, self.nodes)) - before_s < self.IDLE_S / 5

        wait("etcd is done with the requests that wrk abandoned", is_idle)

    def prepare_transactions(self, puts: list[dict[str, str]]) -> Callable[[], None]:
        leader = self.roles("write")[0]
        bodies = [
            json.dumps({"success": [{"request_put": put} for put in puts[at:at + self.TRANSACTION]]})
            for at in range(0, len(puts), self.TRANSACTION)
        ]

        def send() -> None:
            with http_to(leader) as connection:
                for body in bodies:
                    ask(connection, "POST", "/v3/kv/txn", body, "application/json")

        return send

    def fill(self, documents: int) -> None:
        super().fill(documents)
        self.prepare_transactions([{"key": self.KEY % n, "value": base64_of(DOCUMENT)} for n in range(documents)])()

    def count(self, connections: int, seconds: float) -> Load:
        """etcd has no increment. A client writes on condition of the newest version that any client has seen, and
        reads the key in the same transaction. Only the writes that succeed are counted."""
        leader, key = self.roles("counter")[0], self.KEY % 0
        read = {"request_range": {"key": key}}
        body = {
            "compare": [{"key": key, "target": "VERSION", "version": "%d"}],
            "success": [{"request_put": {"key": key, "value": base64_of(DOCUMENT)}}, read],
            "failure": [read],
        }

        def version() -> int:
            with http_to(leader) as connection:
                found = ask(connection, "POST", "/v3/kv/range", json.dumps({"key": key}), "application/json")
            return int(json.loads(found)["kvs"][0]["version"])

        before = version()
        setup = f"""
            local seen = {before}
            response = function(_, _, body) seen = math.max(seen, tonumber(body:match('"version":"(%d+)"') or 0)) end"""
        request = f"\"POST\", \"/v3/kv/txn\", {JSON_HEADER}, string.format('{json.dumps(body)}', seen)"
        load = wrk(self.folder, leader.port, request, 1, connections, seconds, setup)
        return Load(version() - before, load.seconds, math.nan)

    def load(self, kind: str, connections: int, seconds: float) -> Load:
        if kind == "counter":
            return self.count(connections, seconds)
        path, body = {
            "write": ("put", {"key": self.KEY, "value": base64_of(DOCUMENT)}),
            "stale": ("range", {"key": self.KEY, "serializable": True}),
            "linearizable": ("range", {"key": self.KEY}),
            # With a limit in place of an end, etcd would walk all keys to count them.
            "list": ("range", {"key": self.KEY % 0, "range_end": self.KEY % PAGE}),
        }[kind]
        request = f"\"POST\", \"/v3/kv/{path}\", {JSON_HEADER}, string.format('{json.dumps(body)}', n)"
        return wrk(self.folder, self.roles(kind)[0].port, request, self.documents, connections, seconds)

    def prepare_import(self, documents: int) -> Callable[[], None]:
        return self.prepare_transactions([etcd_put(identifier(n), body_of(n, 1)) for n in range(documents)])

    @contextmanager
    def changes(self) -> Iterator[tuple[socket.socket, Change]]:
        leader, followers = self.roles("write")
        with connect(followers[0].port) as stream, http_to(leader) as writer:
            body = json.dumps({"create_request": {"key": base64_of("c:"), "range_end": base64_of("c;")}})
            head = f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n"
            stream.sendall((head + body).encode())
            receive_until(stream, b'"created"')

            def change(number: int) -> bytes:
                put = etcd_put(f"c:{identifier(number)}", DOCUMENT)
                ask(writer, "POST", "/v3/kv/put", json.dumps(put), "application/json")
                return put["key"].encode()

            yield stream, change

    def failover_bench(self) -> failover.Bench:
        return EtcdFailover(self)


class EtcdFailover(failover.Bench):
    # A follower forwards a write to the lost leader and waits seconds for it. So the client gives up early.
    WRITE_ANSWER_S = 0.05

    def __init__(self, etcd: Etcd) -> None:
        super().__init__(etcd.nodes, self.WRITE_ANSWER_S)
        self.etcd = etcd

    def write(self, node: Process) -> None:
        self.written += 1
        key = f"w{self.written:08}"
        body = json.dumps(etcd_put(key, DOCUMENT)).encode()
        self.writers[node].request("POST", "/v3/kv/put", body, lambda answer: self.on_written(node, key, body, answer))

    def wait_formed(self) -> Process:
        return self.etcd.roles("write")[0]

    def missing(self) -> list[str]:
        """Only Coracle's writes are checked."""
        return []
