"""A node on a host with little memory: it takes no more documents, and lives. What the host has left is said by a
/proc/meminfo of the test's own, in a mount namespace, as containers have one. Where another node has more, that one
leads."""

import itertools
import os
import shutil

import mounts
import pytest
from client import document_path, wait_until
from process import is_sanitized, run

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a file takes root")


class Host:
    def __init__(self, path):
        self.path = path
        self.set_available(8 << 20)

    def set_available(self, kibibytes):
        """In one write, so that nobody reads half of it."""
        file = os.open(self.path, os.O_WRONLY | os.O_CREAT)
        os.pwrite(file, f"MemTotal: {16 << 20:12} kB\nMemAvailable: {kibibytes:12} kB\n".encode(), 0)
        os.close(file)


def on_host(host):
    """What to put before a command, so that its process is on that host."""
    script = 'mount --bind "$0" /proc/meminfo && exec "$@"'
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, str(host.path)]


@pytest.fixture
def host(tmp_path):
    host = Host(tmp_path / "meminfo")
    mounts.enter_namespace()
    try:
        mounts.command("mount", "--bind", host.path, "/proc/meminfo")
    except OSError as error:
        pytest.skip(f"no file can be mounted here: {error}")
    yield host
    mounts.command("umount", "--lazy", "/proc/meminfo")


def test_documents_do_not_grow_beyond_memory(make_cluster, host):
    cluster = make_cluster(1)
    cluster.start().wait_formed()
    node = cluster.nodes[0]
    assert node.put("old", '{"n":1}').status == 201
    assert node.put("older", "{}").status == 201

    host.set_available(64)
    ids = itertools.count()
    refused = wait_until("it refuses", lambda: (a := node.put(f"new{next(ids)}", "{}")).status == 507 and a)
    assert refused.code == "store_full", refused
    assert node.get(document_path("items", "old")).status == 200
    assert node.request("DELETE", document_path("items", "older")).status == 204

    host.set_available(8 << 20)
    wait_until("there is room again", lambda: node.put("newer", "{}").status == 201)


@pytest.mark.skipif(shutil.which("unshare") is None, reason="unshare is not installed")
def test_a_follower_without_memory_does_not_count(make_cluster, host, tmp_path):
    """Goal: who asks before a restart how many nodes may fail is told the truth, with the reason, by all that tell it.
    Method: one of three nodes sees a /proc/meminfo of its own."""
    own = Host(tmp_path / "own_meminfo")
    cluster = make_cluster(3)
    cluster.nodes[2].wrapper = on_host(own)
    cluster.start()
    leader, _ = cluster.wait_formed()
    follower = cluster.nodes[2]
    if leader is follower:
        assert run(tmp_path, "lead", cluster.nodes[0].name, "--node", leader.address).returncode == 0
        leader = cluster.wait_leader()

    def status():
        done = run(tmp_path, "status", "--node", follower.address)
        assert done.returncode == 0, done
        return done.stdout

    wait_until("all count", lambda: "3 voters; 1 may fail" in status())
    own.set_available(1)
    told = wait_until("it does not", lambda: "short of memory;" in (text := status()) and text)
    verdict = f"attention: writes are taken, {leader.name} leads; size 3, 3 voters"
    assert told.startswith(f"{verdict}, 1 of them short of memory; none of the others may fail\n")
    assert f"\nNode {follower.name} is short of memory." in told
    metrics = leader.get("/metrics").body.decode()
    assert "\ncoracle_voters_may_fail 0\n" in metrics
    assert f'\ncoracle_peer_counts{{peer="{follower.name}",' in metrics
    leader.wait_logged(f"{follower.name} is short of memory; the cluster now tolerates 0")
    own.set_available(8 << 20)
    wait_until("it counts again", lambda: "3 voters; 1 may fail" in status())


def test_a_leader_short_of_memory_hands_over(make_cluster, tmp_path):
    """Goal: another leads at once, and no write is refused."""
    cluster = make_cluster(3)
    hosts = {node: Host(tmp_path / f"meminfo_{node.name}") for node in cluster.nodes}
    for node, own in hosts.items():
        node.wrapper = on_host(own)
    cluster.start()
    leader, _ = cluster.wait_formed()
    hosts[leader].set_available(64)
    ids = itertools.count()
    while leader.about()["role"] == "leader":
        answer = leader.put(f"{next(ids)}", "{}")
        assert answer.status in (201, 307), answer
    assert leader.logged("transferring leadership to .: this node's memory is too low for writes")
    assert cluster.wait_leader().put("taken", "{}").status == 201


@pytest.mark.parametrize("limit", ["--data=150000000", "--as=400000000"])
@pytest.mark.long
def test_limits_of_the_process_itself(make_cluster, limit):
    """Goal: under LimitDATA= or LimitAS= of systemd a node refuses documents before an allocation fails."""
    if is_sanitized():
        pytest.skip("sanitizers map terabytes")
    cluster = make_cluster(1)
    cluster.nodes[0].wrapper = ["prlimit", limit]
    node = cluster.start().wait_leader()
    body = '{"pad":"%s"}' % ("x" * 900_000)
    answers = (node.put(f"{number}", body).status for number in range(500))
    assert next(status for status in answers if status != 201) in (503, 507)
    assert node.get(document_path("items", "0")).status == 200
