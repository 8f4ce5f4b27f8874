"""A node's two threads: the loop, and the disk's. `make tsan` runs this under ThreadSanitizer, `make test-all` too.

The nodes must keep the harness's long election timeout. Under the sanitizer on a busy machine, a round of votes with
its writes to the disks can take longer than the default timeout, and then no candidate ever wins."""

from client import document_path
from documents import documents, wait_same
from process import run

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
    leader, (follower, other) = cluster.wait_formed()
    write(leader, ROUNDS)

    # The leader would wait an election timeout before it replaces the follower by itself.
    assert follower.stop() == 0
    run(leader.folder, "remove", follower.name, "--wait-ms", "0", "--node", leader.address, status=0)
    follower.wipe()
    follower.start()
    write(leader, ROUNDS, ROUNDS)
    cluster.wait_formed()
    kept = wait_same(cluster.nodes)
    assert len(kept) == DOCUMENTS

    # The leader stops last, so it hands over to nobody. All logs stay equal, and the first candidate can win.
    for node in follower, other, leader:
        assert node.stop() == 0
    cluster.start().wait_formed()
    assert documents(leader) == kept
    assert wait_same(cluster.nodes) == kept
