"""Goal: the memory of documents that were deleted or have grown goes back to the system, with a cap and without."""

import re

import pytest
from client import wait_until
from lines import collection_path, import_lines
from process import is_sanitized

MIB = 1 << 20
pytestmark = pytest.mark.skipif(is_sanitized(), reason="sanitizers switch the allocator off")


def start(make_cluster, is_capped):
    """Returns the node, and a function for its memory as the cap would count it."""
    cluster = make_cluster(1, ["--compact-bytes", str(4 * MIB)])  # so that a snapshot holds the documents too
    node = cluster.nodes[0]
    node.wrapper = ["prlimit", f"--data={256 * MIB}"] if is_capped else []
    cluster.start().wait_leader()
    return node, lambda: node.memory_bytes("VmData" if is_capped else "VmRSS")


def write(node, numbers, size):
    lines = "".join('{"id":%d,"tenth":%d,"pad":"%s"}\n' % (n, n % 10, "x" * size) for n in numbers)
    assert import_lines(node, "items", lines.encode(), "existing=replace", ["-H", "Prefer: return=minimal"]) == []


@pytest.mark.parametrize("is_capped", [False, True])
@pytest.mark.parametrize("size", [4000, 100_000])  # in slabs, and larger than any slot
def test_deleting_nine_in_ten(make_cluster, size, is_capped):
    node, memory = start(make_cluster, is_capped)
    write(node, range(40 * MIB // size), size)
    full = memory()
    assert node.request("DELETE", collection_path("items", "tenth:gt=0&limit=all")).status == 200
    wait_until("most of the 36 MiB are given back", lambda: memory() < full - 24 * MIB)
    if size == 4000:
        assert re.search(rb"^coracle_memory_moves_total [1-9]", node.get("/metrics").body, re.MULTILINE)


@pytest.mark.long
def test_growing_documents_leave_no_trail(make_cluster):
    """Method: in each round a few documents stop growing. They would keep all 60 MiB of slabs alive."""
    node, memory = start(make_cluster, True)
    empty = memory()
    for step in range(12):
        write(node, [n for n in range(2000) if n % 40 >= step], 2000 + 200 * step)
    wait_until("the 7 MiB of documents are packed", lambda: memory() < empty + 28 * MIB)
