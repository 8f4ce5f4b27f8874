#!/usr/bin/env python3
"""What the clients of sdk/ cost: their requests a second, against those of the bare HTTP library beneath each.

    python3 -B test/bench/sdk.py BUILD/coracle [--rounds 15] [--seconds 0.5]

Three nodes on this machine; the leader is asked. The bare libraries, http.client and fetch(), also encode and parse
JSON, but send no idempotency key, and fetch() has no timeout. Shown are the medians, and the median of the ratios of
each round with the lowest and the highest. It needs Node.js."""

import argparse
import http.client
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from measure import ClusterMaker, Failure, in_turns, parser_of, run_benchmark

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "sdk/python"))

from coracle import Coracle  # noqa: E402

DOCUMENTS = 100
Rates = dict[str, list[list[float]]]  # for each title, the rounds of the bare library and those of the client


def document_of(n: int) -> dict[str, object]:
    return {"name": "abcdefgh", "price": 12.5, "n": n, "text": "x" * 80}


def rate(send: Callable[[int], object], seconds: float) -> float:
    began, sent = time.monotonic(), 0
    while time.monotonic() < began + seconds:
        send(sent % DOCUMENTS)
        sent += 1
    return sent / (time.monotonic() - began)


def measure_python(address: str, options: argparse.Namespace) -> Rates:
    items, connection = Coracle(address)["bench"], http.client.HTTPConnection(address)

    def bare(method: str, n: int, document: object = None) -> object:
        body = json.dumps(document).encode() if document else None
        headers = {"Content-Type": "application/json"} if document else {}
        connection.request(method, f"/v1/collections/bench/{n}", body, headers)
        response = connection.getresponse()
        if response.status >= 300:
            raise Failure(response.read())
        return json.loads(response.read())

    for n in range(DOCUMENTS):
        items.put(n, document_of(n))
    kinds = {
        "writes": [lambda n: bare("PUT", n, document_of(n)), lambda n: items.put(n, document_of(n))],
        "reads": [lambda n: bare("GET", n), items.get],
    }
    results: Rates = {}
    for kind, senders in kinds.items():
        rates = results[f"Python, {kind}, 1 at a time"] = [[], []]
        for i in in_turns([0, 1], options.rounds):
            rates[i].append(rate(senders[i], options.seconds))
    return results


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    leader, _ = make_cluster().start().wait_formed()
    results = measure_python(leader.url.removeprefix("http://"), options)
    command = ["node", HERE / "sdk.mjs", leader.url, str(options.rounds), str(options.seconds)]
    results |= json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    for title, (bare, client) in results.items():
        ratios = [b / a for a, b in zip(bare, client)]
        print(
            f"{title}: {statistics.median(bare):.0f} a second bare, {statistics.median(client):.0f} with the client: "
            f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        )


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=15, seconds=0.5).parse_args())
