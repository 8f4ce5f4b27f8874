"""What a node tells a service manager such as systemd (sd_notify(3)): that it is open, its role and its leader, that
its loop turns, that it stops, and that a start takes longer. Method: sockets of the test's own take the manager's
place."""

import contextlib
import os
import re
import socket

import pytest
import strace
from client import DEADLINE_S, wait_until


class Manager:
    """The socket that NOTIFY_SOCKET names, and the lines that came to it."""

    def __init__(self, name):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(name.replace("@", "\0", 1) if name.startswith("@") else name)
        self.socket.settimeout(DEADLINE_S)
        self.environment = {"NOTIFY_SOCKET": name}
        self.lines = []

    def wait(self, pattern):
        """The first line from now on that is like this."""
        while True:
            lines = self.socket.recv(4096).decode().split("\n")
            self.lines += lines
            for line in lines:
                if re.fullmatch(pattern, line):
                    return line


@pytest.fixture
def manager_of(tmp_path):
    """A manager for each node: at a path, or at a name of Linux's own, by turns."""
    managers = []

    def make(node):
        names = [f"{tmp_path}/{node.name}.notify", f"@coracle-{os.getpid()}-{node.name}"]
        managers.append(Manager(names[len(managers) % 2]))
        node.environment |= managers[-1].environment | {"WATCHDOG_USEC": "400000"}
        return managers[-1]

    yield make
    for manager in managers:
        manager.socket.close()


@pytest.mark.elections
def test_ready_status_watchdog_and_end(make_cluster, manager_of):
    """Goal: READY comes when clients are answered; then each node tells what it is, and goes on to say that it lives;
    at the end it says that it stops."""
    cluster = make_cluster(3)
    managers = {node.name: manager_of(node) for node in cluster.nodes}
    cluster.start()
    for node in cluster.nodes:
        managers[node.name].wait("READY=1")
        assert node.get("/livez").status == 200
    leader, followers = cluster.wait_formed()
    managers[leader.name].wait("STATUS=leader, 3 of 3 voters up, 1 may fail")
    for follower in followers:
        managers[follower.name].wait(f"STATUS=follower of {leader.name} at {re.escape(leader.address)}")
        managers[follower.name].wait("WATCHDOG=1")
        managers[follower.name].wait("WATCHDOG=1")
        follower.terminate()
        managers[follower.name].wait("STOPPING=1")
    managers[leader.name].wait("STATUS=no leader: .*need 2 of 3 voters.*")


def test_a_long_start_asks_for_time(make_cluster, manager_of):
    """Goal: while the data directory is read, the manager hears how far that is, and waits. Method: strace makes each
    read take a third of a second."""
    (node,) = make_cluster(1).nodes
    node.start()
    wait_until("a write is taken", lambda: node.put("one", '{"text":"%s"}' % ("x" * 300000)).status == 201)
    assert node.stop() == 0
    manager = manager_of(node)
    node.wrapper = ["strace", "-D", "-f", "-qq", "-o", "/dev/null", "-e", "inject=pread64:delay_enter=300000"]
    node.start()
    manager.wait("EXTEND_TIMEOUT_USEC=[0-9]+")
    assert any(re.fullmatch(r"STATUS=reading the log: [0-9]+ % of [0-9.]+ MB", line) for line in manager.lines)
    manager.wait("READY=1")
    node.kill()  # while it is traced, nobody can look for leaks


@pytest.mark.long
@pytest.mark.skipif(strace.why_not() is not None, reason=str(strace.why_not()))
def test_a_repair_forbids_a_restart_and_prolongs_a_stop(make_cluster, manager_of):
    """Method: the open segment is deleted, and strace makes the repair slow."""
    (node,) = make_cluster(1).nodes
    strace.without_leak_check([node])
    manager = manager_of(node)
    assert node.start().wait_ready().put("kept", "{}").status == 201
    with strace.tampering(node, "fdatasync:delay_enter=2000000"):
        max(node.data_dir.glob("log/0*")).unlink()
        manager.wait("STATUS=do not restart: .*")
        node.terminate()
        for _ in range(3):
            manager.wait("EXTEND_TIMEOUT_USEC=[0-9]+")
    assert node.exit_status() == 0 and node.logged("scrub: repaired")


@pytest.mark.long
@pytest.mark.elections
@pytest.mark.skipif(strace.why_not() is not None, reason=str(strace.why_not()))
def test_a_sole_voter_names_its_frozen_disk(make_cluster, manager_of):
    (node,) = make_cluster(1).nodes
    strace.without_leak_check([node])
    manager = manager_of(node)
    assert node.start().wait_ready().put("kept", "{}").status == 201
    with strace.tampering(node, "fdatasync:delay_enter=60000000"):
        with contextlib.suppress(TimeoutError):
            node.put("frozen", "{}", timeout_s=0.5)
        assert "its disk hangs" in manager.wait("STATUS=no leader: .*")
