"""Starting and ending: at the same instant, on signals, and when the data directory disappears."""

import os
import signal
import time

import pytest
from client import request_bytes, wait_until
from documents import wait_same
from process import holding


@pytest.mark.parametrize("size", [1, 2, 3, 5])
def test_started_at_the_same_instant(make_cluster, size):
    """Goal: whoever wins the address founds, the others join it, whatever their number; each holds what was
    written."""
    cluster = make_cluster(size)
    cluster.start_together()
    leader, _ = cluster.wait_formed()
    assert leader.put("one", "{}").status == 201
    assert list(wait_same(cluster.nodes)) == [("items", "one")]
    founded = [n for n in cluster.nodes if n.logged("created the new cluster")]
    assert founded == [leader]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_ends_each_node_with_0(trio, number):
    """Goal: SIGTERM and SIGINT are a clean end: exit status 0 (a sanitizer that found a leak would change
    it), for followers and for the leader, with clients connected and half-way through a request."""
    leader, followers = trio.wait_formed()
    for node in [*followers, leader]:
        with node.connect() as idle, node.connect() as half:
            assert idle.request("GET", "/livez").status == 200
            half.send(request_bytes("PUT", "/v1/collections/items/1", '{"n":1}')[:-3])
            assert node.stop(number) == 0
            assert idle.is_closed()
    assert trio.complaints() == []


def test_a_signal_before_the_handshake_ends_with_0(make_cluster):
    """Goal: the same for a node that waits for a leader, and for one that has only just started."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    with holding(cluster.election_port):
        for wait_s in (0.2, 0.8):
            node.start()
            node.wait_logged("step 4: sent ACCEPT")
            time.sleep(wait_s)
            assert node.stop() == 0
    node.start()
    node.wait_logged("step 1:")
    assert node.stop() == 0


def test_a_signal_while_it_reads_its_data_ends_with_0(make_cluster):
    """Goal: SIGTERM is a clean end from the beginning of the start on. Method: there is much to read, and the signal
    comes as soon as the node listens, which it does before it reads, or a little later."""
    cluster = make_cluster(1)
    (node,) = cluster.start().nodes
    cluster.wait_formed()
    for i in range(30):
        assert node.put(f"{i}", b'{"text":"%s"}' % (b"x" * 1_000_000)).status == 201
    for wait_ms in (0, 5, 10, 20, 40):
        assert node.stop() == 0
        node.start()
        wait_until(f"{node} listens", lambda: node.connect().socket.close() is None, every_s=0)
        time.sleep(wait_ms / 1000)
    assert node.stop() == 0


@pytest.mark.elections
def test_a_data_directory_that_goes_while_the_node_runs(make_cluster):
    """Goal: the node ends with a status after which a service manager starts it again, and then it has everything that
    the others have. Meanwhile the cluster takes writes."""
    cluster = make_cluster(3).start()
    _, (node, other) = cluster.wait_formed()
    assert other.put("before", "{}").status in (201, 307)
    node.data_dir.rename(node.folder / "moved")
    node.expected_down = True
    assert node.exit_status() == 1
    assert node.logged(f"the data directory {node.data_dir} was deleted, moved or unmounted")
    leader = cluster.wait_leader([other, *(n for n in cluster.nodes if n not in (node, other))])
    assert leader.put("after", "{}").status == 201
    node.start()
    cluster.wait_formed()
    assert ("items", "after") in wait_same(cluster.nodes)


@pytest.mark.parametrize("files", ["log/*", "meta-*", "snapshot/0*"])
def test_files_that_go_while_the_node_runs(make_cluster, files):
    """Goal: the node notices also when its folders stay. With a scrub, it would replace the files."""
    options = ["--compact-bytes", "4096"] if "snapshot" in files else []
    cluster = make_cluster(1, ["--scrub-interval", "off", *options]).start()
    node = cluster.wait_leader()

    def is_there():
        assert node.put("before", '{"pad":"%s"}' % ("x" * 5000)).status in (200, 201)
        return any(node.data_dir.glob(files))

    def is_missed():
        for file in node.data_dir.glob(files):  # another snapshot may have been under way
            file.unlink(missing_ok=True)
        return node.logged("was deleted, moved or unmounted")

    wait_until(f"there is {files}", is_there)
    wait_until(f"{node} misses {files}", is_missed, every_s=0.2)
    assert node.put("after", "{}").status == 507
    node.kill()


def test_started_without_standard_descriptors(make_cluster):
    """Goal: no file of the data directory takes the place of stderr, and gets the lines of the log."""
    node = make_cluster(1).nodes[0]
    node.wrapper = ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"]
    node.start()
    wait_until("it has made its files", (node.data_dir / "meta-2").exists)
    assert [os.readlink(f"/proc/{node.pid}/fd/{fd}") for fd in range(3)] == ["/dev/null"] * 3


def test_a_log_that_is_too_large_ends_no_node(make_cluster):
    """Goal: the limit on the size of files only cuts the log off. Method: the signal that the system sends then."""
    node = make_cluster(1, ["--storage", "memory"]).start().nodes[0]
    node.wait_logged("HTTP open")
    node.send_signal(signal.SIGXFSZ)
    assert node.get("/livez").status == 200
