"""Goal: the cache of scans costs no capacity. Method: two nodes with the same limit are filled until they refuse. One
of them scans many fields between its imports."""

import itertools
import json
import re

import pytest
from lines import results_of
from process import is_sanitized

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]

ITEMS = "/v1/collections/items"
LIMIT_BYTES = 96 << 20
FIELDS = 20
BODY = json.dumps({f"f{i}": f"the text of field {i}" for i in range(FIELDS)})


def cache_bytes(node):
    return int(re.search(rb"^coracle_scan_cache_bytes (\d+)", node.get("/metrics").body, re.MULTILINE)[1])


def fill(cluster, scans):
    """Returns the number of documents that the node has taken, and the largest size of its cache."""
    node = cluster.nodes[0]
    node.wrapper = ["prlimit", f"--data={LIMIT_BYTES}:"]
    cluster.start().wait_formed()
    stored = largest = 0
    for step in itertools.count():
        answer = node.request("POST", ITEMS, f"{BODY}\n" * 500, headers={"Content-Type": "application/x-ndjson"})
        statuses = [line["status"] for line in results_of(answer.body)] if answer.status == 200 else [answer.status]
        stored += statuses.count(201)
        if 507 in statuses:
            break
        if scans and step % 4 == 0:
            groups = node.get(f"{ITEMS}?group=f{step // 4 % FIELDS}")
            assert [group["count"] for group in json.loads(groups.body)] == [stored], groups
            largest = max(largest, cache_bytes(node))
    return stored, largest


def test_a_full_node_holds_as_much_after_scans(make_cluster):
    without, _ = fill(make_cluster(1), scans=False)
    stored, largest = fill(make_cluster(1), scans=True)
    print(f"{without} documents without scans, and {stored} with a cache of up to {largest} bytes")
    assert LIMIT_BYTES / 32 < largest <= LIMIT_BYTES / 16
    assert stored > 0.97 * without  # a cache that stayed would take 7 %
