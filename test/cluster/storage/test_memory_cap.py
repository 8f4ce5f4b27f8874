"""Nodes under LimitDATA= of systemd, which counts memory that is mapped, used or not."""

import itertools
import resource
import string

import pytest
from client import document_path, wait_until
from full_nodes import MIB, cap
from lines import check_created, collection_path, import_lines, make_lines
from process import is_sanitized

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]


def fill(node, collection, size):
    """Writes documents until one is refused, and returns their number."""
    body = '{"pad":"%s"}' % ("x" * size)
    for number in itertools.count():
        status = node.put(str(number), body, collection).status
        if status != 201:
            assert status in (503, 507)
            return number


def test_freed_memory_is_used_again_and_the_node_starts_with_what_it_took(make_cluster):
    """Method: the first documents lie in slots, and the second, which are larger, in the heap."""
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 64)
    cluster.start().wait_leader()
    assert fill(node, "first", 30_000) * 30_000 > 12 * MIB
    assert node.request("DELETE", collection_path("first") + "?drop=true").status == 204
    body = '{"pad":"%s"}' % ("x" * 200_000)
    for number in range(60):
        wait_until("there is room", lambda: node.put(str(number), body, "second").status == 201)
    fill(node, "third", 200_000)
    node.kill()
    node.start()
    cluster.wait_leader()
    wait_until("it serves", lambda: node.get(document_path("second", "59")).status == 200)


def test_the_log_leaves_room_for_updates(make_cluster):
    """Goal: a snapshot always ends the pause of writes, also under a cap below the usual size of the log."""
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 38)
    cluster.start().wait_leader()
    body = '{"pad":"%s"}' % ("x" * 600_000)
    for number in range(40):
        wait_until("there is room", lambda: node.put(str(number % 10), body).status in (200, 201))


def test_a_follower_outlives_the_sender_of_its_snapshot(make_cluster):
    """Method: the follower has no room for the snapshot, so the transfer stands until its limit is raised. Only the
    first leader compacts its log, so the second sends entries."""
    cluster = make_cluster(3)
    first, second, follower = cluster.nodes
    first.options = [*first.options, "--compact-bytes", str(MIB)]
    first.start()
    first.wait_logged("became the leader in term")
    second.start()
    follower.start()
    assert cluster.wait_formed()[0] is first
    assert first.put("old", "{}").status == 201
    wait_until("it has the first", lambda: follower.get(document_path("items", "old")).status == 200)
    follower.stop()
    lines = make_lines(600, filling=30_000)
    check_created(import_lines(first, "large", lines), 600)
    for _ in range(2):  # until the log is longer than a snapshot of all of them
        assert {result["status"] for result in import_lines(first, "large", lines, "existing=replace")} == {200}
    cap(follower, 24)
    follower.start()
    follower.wait_logged("memory is low")
    for _ in range(200):  # each is a turn of its loop, in which it might take more of the snapshot
        assert follower.get("/livez").status == 200
    first.kill()
    resource.prlimit(follower.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
    follower.wait_logged("restarting to reload the documents")
    wait_until("writes are taken", lambda: second.put("new", "{}").status in (200, 201))
    wait_until("it serves", lambda: follower.get(document_path("items", "new")).status == 200)
    assert follower.get(document_path("items", "old")).status == 200


def test_a_merging_import_is_refused_like_a_patch_when_memory_is_short(make_cluster):
    """Method: a patch of many small fields takes many times the memory of its text."""
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 24)
    cluster.start().wait_leader()
    assert node.put("a", '{"n":1}').status == 201
    names = itertools.islice(itertools.product(string.ascii_letters, repeat=3), 99_000)
    line = '{"id":"a",%s}' % ",".join('"%s":{}' % "".join(name) for name in names)
    result, = import_lines(node, "items", line.encode(), "existing=merge")
    assert (result["status"], result["code"]) == (413, "document_too_large")
    assert node.get(document_path("items", "a")).json() == {"id": "a", "n": 1}
