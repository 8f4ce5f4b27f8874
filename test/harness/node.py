"""A Node is one `coracle serve` process, with its options, its data directory and its ports."""

import re
import shutil

import client
import kernel
from client import DEADLINE_S, LOOPBACK, Connection, document_path, wait_until
from process import BINARY, Process, free_port


class Node(Process):
    host = LOOPBACK  # where its HTTP port is
    advertised = None  # another address of this host, by which its clients come: the node takes them for other hosts
    is_kept_open = True  # False: beyond loopback it requires tokens, as the program does by default
    binary = BINARY  # the program of the next start

    def __init__(self, folder, election_port, name, options=(), port=None):
        super().__init__(folder, name, port or free_port())
        self.election_port = election_port
        self.options = list(options)
        self.data_dir = self.folder / "data"

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def url(self):
        scheme = "https" if {"--tls-cert", "--tls-authority"} & set(self.options) else "http"
        return f"{scheme}://{f'{self.advertised}:{self.port}' if self.advertised else self.address}"

    def arguments(self):
        http = [f"0.0.0.0:{self.port}", "--advertise", self.advertised] if self.advertised else [self.address]
        return [
            self.binary, "serve", "--election", f"127.0.0.1:{self.election_port}", "--http", *http,
            "--name", self.name, "--data-dir", str(self.data_dir), *self.options,
        ]  # fmt: skip

    def default_variables(self):
        """Most tests on a network send no tokens."""
        is_on_network = re.search(r" --http[ =](?!127\.|\[::1\])", " ".join(map(str, self.arguments())))
        return super().default_variables() | ({"CORACLE_OPEN": "1"} if is_on_network and self.is_kept_open else {})

    def wipe(self):
        """As a disk that was replaced."""
        assert not self.is_running, self
        shutil.rmtree(self.data_dir)

    def save_image(self):
        """Stops the node, and copies its data directory as a snapshot of the machine would."""
        self.stop()
        shutil.copytree(self.data_dir, self.folder / "image")
        return self

    def restore_image(self):
        """Stops the node, and puts that copy back."""
        self.stop()
        self.wipe()
        (self.folder / "image").rename(self.data_dir)

    # ---- its HTTP port

    def request(self, method, path, body=None, headers=None, timeout_s=DEADLINE_S):
        return client.request(self.port, method, path, body, headers, timeout_s, self.host)

    def get(self, path, **options):
        return self.request("GET", path, **options)

    def put(self, document_id, body, collection="items", **options):
        return self.request("PUT", document_path(collection, document_id), body, **options)

    def connect(self):
        return Connection(self.port, host=self.host)

    def about(self):
        """GET /: the node's id, role and leader."""
        return self.get("/").json()

    def view(self):
        """GET /v1/cluster: the cluster as this node sees it."""
        return self.get("/v1/cluster").json()

    def wait_ready(self):
        wait_until(f"{self} is ready", lambda: self.get("/readyz").status == 200)
        return self

    # ---- its UDP sockets

    @property
    def holds_election_port(self):
        return kernel.holds_udp_port(self.pid, self.election_port)

    def own_udp_port(self):
        """The port of the socket that it has for life, beside the election address."""
        (port,) = [p for p in kernel.udp_ports_of(self.pid) if p != self.election_port]
        return port
