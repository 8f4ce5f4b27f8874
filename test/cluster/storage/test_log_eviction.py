"""Applied entries leave the memory of real processes, and come back from their disks."""

import pytest
from client import document_path, wait_until
from documents import wait_same
from process import is_sanitized

DOCUMENT_BYTES = 100_000
FOLLOW = {"Accept": "application/json"}


def write(node, ids):
    body = '{"text":"%s"}' % ("x" * DOCUMENT_BYTES)
    minimal = {"Prefer": "return=minimal"}
    with node.connect() as connection:
        for document_id in ids:
            assert connection.request("PUT", document_path("c", document_id), body, minimal).status < 300


def falling(n):
    """Ids whose order in the log is not their order in the store."""
    return [f"d{i:03}" for i in range(n, 0, -1)]


def changed_since(node, position):
    ids = []
    while True:
        answer = node.get(f"/v1/changes?since={position}&wait_ms=0&fields=id", headers=FOLLOW).json()
        if not answer["changes"]:
            return ids
        ids += [change["id"] for change in answer["changes"]]
        position = answer["position"]


def test_a_follower_and_a_reader_catch_up(trio):
    """Goal: 8 MB behind, a follower needs no snapshot, and a reader gets the changes in the order of the log."""
    leader, (away, _) = trio.wait_formed()
    position = leader.get("/v1/changes?wait_ms=0", headers=FOLLOW).json()["position"]
    away.kill()
    write(leader, falling(80))
    away.start()
    wait_same(trio.running)
    assert not away.logged("installed the leader's snapshot")
    for node in trio.running:
        assert changed_since(node, position) == falling(80)


def test_a_damaged_segment_ends_nothing(trio):
    """Goal: the leader names the damage, leads on, and sends a snapshot in place of the entries."""
    leader, (away, other) = trio.wait_formed()
    away.kill()
    write(leader, falling(60))
    with open(leader.data_dir / "log" / "0000000000000001", "r+b") as segment:
        segment.seek(10 * DOCUMENT_BYTES)
        segment.write(b"damage")
    away.start()
    wait_same(trio.running)
    assert leader.logged(r"cannot read log entry \d+ from disk: log/0000000000000001 is damaged at offset")
    assert away.logged("installed the leader's snapshot")
    assert not other.logged("installed the leader's snapshot")


def test_the_log_does_not_stay_in_memory(make_cluster):
    """Goal: 50 MB of log, which is not compacted yet, leave a node with one document small; also after a start."""
    node, _ = make_cluster(1).start().wait_formed()
    if is_sanitized():
        pytest.skip("sanitizers keep memory that was released")
    write(node, ["one"] * 500)

    def is_small():
        return node.memory_bytes("RssAnon") < 20 << 20

    assert is_small()
    node.kill()
    node.start()
    node.wait_logged("became the leader in term")
    write(node, ["one"])
    wait_until("the log that the start has read is released", is_small)
