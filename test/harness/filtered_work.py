"""Concurrent work around changes by filter, with its checks. Tests and `make bench NAME=change` share it."""

import itertools
import json
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from node import Node

JOBS = "/v1/collections/jobs"
CLAIM = f"{JOBS}?state:eq=ready&sort=due&limit=1"
DEADLINE_S = 120.0


def count(node: Node, target: str) -> int:
    """Returns the number of documents that a list's filters select."""
    return int(node.request("GET", f"{target}&limit=1", None, None, DEADLINE_S).header("x-total-count"))


def job_lines(jobs: int, state: str = "ready", first: int = 0) -> str:
    return "".join(f'{{"id":"job{n}","state":"{state}","due":{n // 3}}}\n' for n in range(first, first + jobs))


def claim_all(nodes: list[Node], workers: int, jobs: int) -> None:
    """Workers at all nodes claim jobs until none is ready. Each job must go to exactly one of them."""

    def work(worker: int) -> list[str]:
        claimed = []
        with nodes[worker % len(nodes)].connect() as connection:
            for number in itertools.count():
                body = json.dumps({"state": "running", "worker": worker})
                answer = connection.request("PATCH", CLAIM, body, {"Idempotency-Key": f"{worker}-{number}"})
                assert answer.status == 200, answer
                documents = answer.json()["documents"]
                if not documents:
                    break
                assert documents[0]["worker"] == worker, answer
                claimed.append(documents[0]["id"])
        return claimed

    with ThreadPoolExecutor(workers) as pool:
        claims = Counter(itertools.chain.from_iterable(pool.map(work, range(workers))))
    assert (len(claims), claims.total()) == (jobs, jobs), claims.most_common(3)
    assert count(nodes[0], f"{JOBS}?state:eq=ready") == 0


def patch_all_beside_others(node: Node, collection: str, ids: list[str]) -> tuple[float, int]:
    """Patches a whole collection by filter, while one client edits documents and another deletes some. Checks that
    each document was patched once, no edit is lost and no document is back. Returns the patch's duration in seconds,
    and the number of other writes."""
    path = f"/v1/collections/{collection}"
    is_over = threading.Event()

    def increment(field: str) -> str:
        return json.dumps([{"op": "increment", "path": f"/{field}", "value": 1, "from": 0}])

    def write(method: str, body: str | None, among: list[str]) -> list[str]:
        """Jumps about in the collection, so that it writes ahead of the patch and behind it."""
        written = []
        with node.connect() as connection:
            while len(written) < len(among) and not (written and is_over.is_set()):
                written.append(among[len(written) * 1_000_003 % len(among)])
                answer = connection.request(method, f"{path}/{written[-1]}", body)
                assert answer.status in (200, 204), answer
        return written

    with ThreadPoolExecutor(2) as pool:
        editor = pool.submit(write, "PATCH", increment("edits"), ids[0::2])
        deleter = pool.submit(write, "DELETE", None, ids[1::2])
        begin = time.perf_counter()
        try:
            answer = node.request("PATCH", f"{path}?id:exists=true&limit=all", increment("patches"), None, DEADLINE_S)
        finally:
            seconds = time.perf_counter() - begin
            is_over.set()
    edits, left = len(editor.result()), len(ids) - len(deleter.result())
    assert answer.status == 200 and left <= answer.json()["changed"] <= len(ids), answer
    assert count(node, f"{path}?id:exists=true") == count(node, f"{path}?patches:eq=1") == left
    assert count(node, f"{path}?edits:eq=1") == edits
    return seconds, edits + len(ids) - left
