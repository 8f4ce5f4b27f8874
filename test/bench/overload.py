#!/usr/bin/env python3
"""What a cluster does with bursts, and with more requests than it can answer.

    python3 test/bench/overload.py BUILD/coracle [--burst 2000] [--documents 40000] [--seconds 6] [--rounds 2]

First a burst of indexed pages and one of changes by filter go to the leader, and then to a follower. Then the leader
gets lists without an index: from eight clients that wait for each answer, which gives its peak rate, and by the clock
at three times that rate. Each rate counts until its last answer. Both take turns, and a figure is the median of the
rounds. The exit status is 1 if a request of a burst is refused, or if there is an election."""

import argparse
import random
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from measure import ClusterMaker, Failure, allow_many_files, ask, import_documents, parser_of, run_benchmark

from arrivals import Arrival, Outcome, arrival_times, percentile_ms, print_outcomes, send_by_the_clock
from client import request_bytes, wait_until
from node import Node

ORDERS = "/v1/collections/orders"
SCAN = f"{ORDERS}?sort=-total&limit=20"
CLIENTS = 8


def send_bursts(node: Node, role: str, users: int) -> list[Outcome]:
    pages = [request_bytes("GET", f"{ORDERS}?user:eq={user}&sort=-created&limit=20") for user in range(users)]
    changes = [request_bytes("PATCH", f"{ORDERS}?user:eq={user}&limit=all", '{"seen":true}') for user in range(users)]
    outcomes = send_by_the_clock(Arrival(0, f"pages, {role}", node.port, page) for page in pages)
    return outcomes + send_by_the_clock(Arrival(0, f"changes, {role}", node.port, change) for change in changes)


def peak_rate(node: Node, seconds: float) -> float:
    def count_answers(_: int) -> int:
        answers = 0
        with node.connect() as connection:
            while time.monotonic() < start + seconds:
                answers += connection.request("GET", SCAN).status == 200
        return answers

    start = time.monotonic()
    with ThreadPoolExecutor(CLIENTS) as pool:
        return sum(pool.map(count_answers, range(CLIENTS))) / (time.monotonic() - start)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    allow_many_files()
    dice = random.Random(1)
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, followers = cluster.wait_formed()
    lines = make_cluster.folder / "orders"
    with lines.open("w") as file:
        for n in range(options.documents):
            print(f'{{"user":{n % options.burst},"created":{n},"total":{dice.randrange(10**6)}}}', file=file)
    ask(leader, "PUT", f"{ORDERS}/indexes/user,created")
    import_documents(leader, lines, "orders")
    wait_until("the index is built", lambda: all(n.get("/readyz?indexes=true").status == 200 for n in cluster.nodes))
    term = leader.about()["term"]

    print(f"Bursts of {options.burst:,} requests")
    bursts = send_bursts(leader, "leader", options.burst) + send_bursts(followers[0], "follower", options.burst)
    print_outcomes(bursts)

    peaks: list[float] = []
    ratios: list[float] = []
    scans: list[Outcome] = []
    for _ in range(options.rounds):
        peaks.append(peak_rate(leader, options.seconds / 2))
        times = arrival_times(dice, options.seconds, 3 * peaks[-1])
        outcomes = send_by_the_clock(Arrival(due, "scans", leader.port, request_bytes("GET", SCAN)) for due in times)
        ends_s = [each.due_s + each.latency_s for each in outcomes if not each.refusal]
        ratios.append(len(ends_s) / max(ends_s) / peaks[-1])
        scans += outcomes
    elections = leader.about()["term"] - term
    refusals = [each.latency_s for each in scans if each.refusal]
    print(f"\nThree times the peak of {statistics.median(peaks):,.0f} lists a second")
    print_outcomes(scans)
    print(f"  answers a second, of the peak: {statistics.median(ratios):.2f}")
    print(f"  ms until a refusal: median {percentile_ms(refusals, 50):.1f}, 99% {percentile_ms(refusals, 99):.1f}")
    print(f"  elections: {elections}")
    if elections > 0 or any(each.refusal for each in bursts):
        raise Failure("there was an election, or a request of a burst was refused")


if __name__ == "__main__":
    parser = parser_of(__doc__, burst=2000, documents=40_000, seconds=6.0, rounds=2)
    run_benchmark(measure, parser.parse_args(), elections=True)
