"""Goal: without --node, a command finds the cluster of 127.0.0.1:8001 when that node is gone, and never another.
Method: nodes on the default ports, in a network of their own."""

import json
import re
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from client import wait_until
from pages import Terminal, open_terminal, own_network

pytestmark = pytest.mark.skipif(own_network() is None, reason="the test needs a network namespace")

TOKEN = "a-token-that-must-not-leak-0123456789"
# It writes each request to a file. Its arguments are the port, and its response; without one it is silent.
STRANGER = """
import socket, sys
server, connections = socket.create_server(("127.0.0.1", int(sys.argv[1]))), []
log = open("heard" + sys.argv[1], "wb", 0)
while True:
    connections.append(server.accept()[0])
    log.write(connections[-1].recv(9999))
    for body in sys.argv[2:]:
        connections[-1].sendall(f"HTTP/1.1 200 OK\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}".encode())
"""
# It acts like a node that has just been killed: the port closes after the first request has arrived.
KILLED = """
import socket
server = socket.create_server(("127.0.0.1", 8001))
open("listening", "w").close()
while not (connection := server.accept()[0]).recv(9999):
    pass
server.close()
"""


class Host:
    def __init__(self, terminal: Terminal, folder: Path) -> None:
        self.terminal, self.folder, self.pids = terminal, folder, {}

    def run(self, command: str, status: int = 0) -> str:
        output, found = self.terminal.run(command)
        assert found == status, output
        return output

    def wait(self, command: str) -> None:
        wait_until(command, lambda: self.terminal.run(command)[1] == 0)

    def start(self, *ports: int, election: int = 8000, options: str = "") -> None:
        """Starts a cluster, and waits until all its nodes vote."""
        for port in ports:
            name = f"n{election}-{port}"
            serve = f"coracle serve --name {name} --http 127.0.0.1:{port} --election 127.0.0.1:{election} {options}"
            self.pids[port] = int(self.run(f"{serve} 2>{name}.log & echo $!"))
            self.wait(f"curl -fs 127.0.0.1:{port}/readyz")
        if len(ports) == 3:
            self.wait(f"coracle status --node 127.0.0.1:{ports[0]} | grep '1 may fail'")

    def stop(self, port: int) -> None:
        self.run(f"kill {self.pids[port]}; wait {self.pids[port]}")

    def start_stranger(self, port: int, *body: str) -> None:
        self.run(shlex.join([sys.executable, "-c", STRANGER, str(port), *body]) + " &")
        self.wait(f"test -e heard{port}")

    def heard(self, port: int) -> str:
        return (self.folder / f"heard{port}").read_text()


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with open_terminal(tmp_path / "here") as terminal:
        yield Host(terminal, tmp_path / "here")


def test_every_command_survives_the_first_node(host: Host) -> None:
    host.start(8001, 8002, 8003)
    host.run("coracle put items oar '{}'")
    printed_undo = json.loads(host.run("coracle drop items --yes | cat").splitlines()[-1])["undo"]
    host.run("coracle watch marks --since 0 >watched & true")
    host.run("coracle put marks early '{}'")
    host.wait("grep early watched")
    host.run("coracle lock job -- sh -c 'touch held; until test -e done; do sleep 0.05; done' & holder=$!")
    host.wait("test -e held")
    host.stop(8001)

    host.run("coracle put marks late '{}'")
    host.wait("grep late watched")
    host.run("touch done; wait $holder")
    host.run(f"{printed_undo} --yes")
    host.run("echo id,n >rows.csv; echo a,1 >>rows.csv; echo true >any.json")
    for words in (
        "get items oar", "list", "status", "members", "top --once", "import rows.csv --yes", "backup all",
        "restore - --existing=replace <all", "schema rows --set any.json", "declarations dump", "index add rows n",
        "lock job --wait 0 -- true", "token list", "upgrade",
    ):  # fmt: skip
        host.run(f"coracle {words}")
    assert "--node 127.0.0.1:8002,127.0.0.1:8003" in host.run("coracle drop rows --yes")

    # These mean the one node.
    host.run("coracle status --ready", status=1)
    host.run("coracle members --node 127.0.0.1:8001", status=1)
    host.run("CORACLE_NODE=127.0.0.1:8001 coracle members", status=1)


def test_a_command_that_starts_while_the_first_node_dies(host: Host) -> None:
    host.start(8001, 8002, 8003)
    host.stop(8001)
    host.run("coracle put items oar '{}'; echo id,n >rows.csv; echo a,1 >>rows.csv; echo true >any.json")
    for words in (
        "list items", "put items mast '{}'", "status", "members", "top --once", "import rows.csv --yes", "backup all",
        "export items", "schema rows --set any.json", "declarations dump", "lock job --wait 0 -- true", "upgrade",
    ):  # fmt: skip
        host.run(f"rm -f listening; {shlex.join([sys.executable, '-c', KILLED])} & killed=$!")
        host.wait("test -e listening")
        host.run(f"coracle {words} && wait $killed")


def test_strangers_get_no_credentials_and_stop_nothing(host: Host) -> None:
    host.start(8001, 8004, 8005)
    host.start(8002, election=9000)
    host.start_stranger(8003, "<html>")
    host.start_stranger(8006)
    host.run("coracle put items oar '{}'")
    assert host.heard(8003) == ""
    host.stop(8001)
    host.run("CORACLE_DEADLINE_FACTOR=1 coracle get items oar")
    host.terminal.run(f"CORACLE_DEADLINE_FACTOR=1 CORACLE_TOKEN={TOKEN} coracle members")
    for port in (8003, 8006):
        assert "GET /v1/cluster" in host.heard(port) and "authorization" not in host.heard(port).lower()


def check_failures(host: Host, reason: str) -> None:
    for words, status in (("put items oar '{}' --timeout 1s", 5), ("status", 1), ("top --once", 1), ("members", 1)):
        assert re.search(f"127.0.0.1:8001.*{reason}.*--node", host.run(f"coracle {words}", status), re.S)


def test_another_cluster_is_not_used(host: Host) -> None:
    """Goal: also not through a tunnel, behind which a node has the address 127.0.0.1:8001 on its own host."""
    host.start(8002)
    member = {"id": "a" * 16, "name": "far", "http": "http://127.0.0.1:8001", "role": "voter"}
    host.start_stranger(8003, json.dumps({"cluster_id": "c" * 32, "self": member["id"], "members": [member]}))
    check_failures(host, "Start a node")
    assert "PUT" not in host.heard(8003)


def test_two_clusters_with_a_member_at_the_default_address(host: Host) -> None:
    host.start(8001, 8002, 8003)
    host.stop(8001)
    host.start(8001, 8004, 8005, election=9000)
    host.stop(8001)
    check_failures(host, "two clusters")


def test_a_closed_cluster_needs_the_option(host: Host) -> None:
    host.start(8001, 8002, 8003, options="--closed")
    host.stop(8001)
    check_failures(host, "127.0.0.1:8002 does not show its members")
    host.run("coracle put items oar '{}' --node 127.0.0.1:8002,127.0.0.1:8003")


def test_a_silent_default_node_is_not_replaced(host: Host) -> None:
    host.start(8001, 8002, 8003)
    host.stop(8001)
    host.start_stranger(8001)
    assert "--node" in host.run("coracle list --timeout 1s", status=5)
