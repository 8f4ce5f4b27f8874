"""A node's two threads: the loop, and the disk's. `make tsan` runs this under ThreadSanitizer, `make test-all` too."""

import pytest
from client import document_path
from documents import documents, wait_same

pytestmark = pytest.mark.elections

SMALL_LOGS = ["--compact-bytes", "4096"]
ROUNDS, WINDOW, DOCUMENTS = 60, 64, 40


def write(leader, rounds, first=0):
    """Documents of many sizes, over and over: each round is more than the log may grow by."""
    with leader.connect() as connection:
        for number in range(first, first + rounds):
            puts = [
                ("PUT", document_path("items", f"{i % DOCUMENTS}"), '{"x":"%s"}' % ("y" * ((i * 7 + number) % 520)), {})
                for i in range(WINDOW)
            ]
            assert {answer.status for answer in connection.pipeline(puts)} <= {200, 201}


def test_snapshots_under_writes(make_cluster):
    """Goal: the loop writes to its log and its documents while the disk's thread writes one snapshot after the other,
    and neither changes what belongs to the other. Method: hundreds of snapshots, and a follower that is emptied and
    gets one. All nodes have the same documents then, also when they have read them from their disks."""
    cluster = make_cluster(3, SMALL_LOGS).start()
    leader, (follower, _) = cluster.wait_formed()
    write(leader, ROUNDS)
    assert follower.stop() == 0
    follower.wipe()
    follower.start()
    write(leader, ROUNDS, ROUNDS)
    cluster.wait_formed()
    kept = wait_same(cluster.nodes)
    assert len(kept) == DOCUMENTS
    for node in cluster.nodes:
        assert node.stop() == 0
    cluster.start().wait_formed()
    assert documents(leader) == kept
    assert wait_same(cluster.nodes) == kept
