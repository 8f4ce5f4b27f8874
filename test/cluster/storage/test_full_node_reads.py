"""A small and full node survives large reads, and ends none of them for its own defragmentation."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import NETWORK_ERRORS, wait_until
from full_nodes import cap, count, declare, fill
from lines import NDJSON, import_lines
from process import is_sanitized

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]

TINY = 50_000


def send_read(node, read):
    """Returns None if the node closed the connection, as it may while memory is short."""
    try:
        return node.request("POST", "/v1/reads", json.dumps({"reads": [read]}))
    except NETWORK_ERRORS:
        return None


def test_a_full_node_serves_large_lists_and_backups(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 64)
    declare(cluster.start().wait_leader())
    for first in range(0, TINY, 10_000):
        lines = b"".join(b'{"id":%d,"a":%d}\n' % (n + 1, n % 91) for n in range(first, first + 10_000))
        import_lines(node, "tiny", lines)
    stored = fill(node)
    words = " ".join(f"n{n}" for n in range(16))
    plain = {"path": "tiny", "limit": TINY}
    for read in (plain, plain | {"sort": "-a"}, plain | {"group": "id"},
                 {"path": "articles", "limit": TINY, "sort": "text"},
                 {"path": "articles", "limit": TINY, "match": words, "words": "any"},
                 {"path": "articles", "filter": {"title": "x"}, "sort": "text", "explain": True}):
        with ThreadPoolExecutor(16) as pool:
            answers = [answer for answer in pool.map(send_read, [node] * 16, [read] * 16) if answer]
        assert node.is_running, read
        assert all(answer.status in (200, 503) or b"more memory" in answer.body for answer in answers), read
        assert len({json.dumps(a.json()["results"][0].get("documents")) for a in answers if a.status == 200}) <= 1
    answer = wait_until("a long page fits", lambda: (a := send_read(node, plain)) and a.status == 200 and a)
    assert len(answer.json()["results"][0]["documents"]) == TINY
    assert node.request("GET", "/v1/collections/articles", None, {"Accept": NDJSON}).body.count(b"\n") == stored
    backup = node.request("GET", "/v1/collections", None, {"Accept": NDJSON}).body.splitlines()
    assert len(backup) > stored + TINY and json.loads(backup[-1])["end"]
    assert count(node) == stored and not node.logged("of outdated documents")
