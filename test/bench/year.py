#!/usr/bin/env python3
"""Ages three nodes under a memory cap, and measures latencies, refusals, capacity, and memory after deletions.

    python3 test/bench/year.py BUILD/coracle [--mib 192] [--months 12] [--seconds 2] [--rest 60]

All requests have a token, and go through the followers. Accounts have 100 bytes to 500 KB, and a plain, a unique and a
word index. Each month brings new accounts, most active ones grow, and some of the others are deleted. Then requests
arrive by the clock and in bursts for --seconds. They prefer a few popular accounts, and create sessions that expire.

After the last month the cluster is filled until it refuses. So is a fresh cluster that got the same accounts at once.
Then nine in ten documents are deleted. After --rest seconds, each node's memory is compared with that after a restart.

For a short trial: --mib 96 --months 6 --seconds 0.5 --rest 20"""

import argparse
import http.client
import json
import random
import time
from collections.abc import Iterator

from measure import DEADLINE_S, ClusterMaker, Failure, allow_many_files, ask, parser_of, run_benchmark

import monitoring
from arrivals import Arrival, Outcome, arrival_times, print_outcomes, send_by_the_clock
from client import request_bytes, wait_until
from lines import NDJSON, wait_settled
from node import Node

MIB = 1 << 20
ACCOUNTS, SESSIONS = "/v1/collections/accounts", "/v1/collections/sessions"
INDEXES = ("region", "mail?unique=true", "*")
BYTES_MIN, BYTES_MAX = 100, 500_000
REGIONS = 100  # accounts are deleted by their region; the lowest regions stay
ACCOUNTS_PER_MIB = 100  # of the cap, in the first month
GROWTH_BYTES = 150  # of an active account in a month
PATIENCE_S = 3  # a refusal that ends sooner has only waited for a snapshot
TEXT = "signed in from the harbour office, and paid for two oars. "


def skewed_size(dice: random.Random) -> int:
    """Half of the sizes are below 200 bytes, but each doubling of the size holds the same share of all bytes."""
    return int(BYTES_MIN / dice.uniform(BYTES_MIN / BYTES_MAX, 1))


def account(number: int, size: int) -> str:
    start = f'{{"id":"a{number}","region":{number % REGIONS},"mail":"a{number}@example.org","visits":0,"events":"'
    return start + (TEXT * (size // len(TEXT) + 1))[: size - len(start) - 2] + '"}'


class Site:
    """A cluster with its indexes and the application's token."""

    def __init__(self, make_cluster: ClusterMaker, cap_mib: int) -> None:
        self.cluster = make_cluster(3)
        for node in self.cluster.nodes:
            node.wrapper = ["prlimit", f"--data={cap_mib * MIB}"]
        leader, self.followers = self.cluster.start().wait_formed()
        for index in INDEXES:
            ask(leader, "PUT", f"{ACCOUNTS}/indexes/{index}")
        rights = {"name": "site", "may": "write", "collections": ["accounts", "sessions"]}
        token = ask(leader, "POST", "/v1/tokens", rights)["token"]
        self.headers = {"Authorization": f"Bearer {token}", "Prefer": "return=minimal"}

    def write(self, sizes: dict[int, int]) -> bool:
        """Imports these accounts. Returns False if the cluster keeps refusing some for lack of memory."""
        lines = [account(number, size) + "\n" for number, size in sizes.items()]
        return all(self.import_lines("".join(lines[at:at + 1000])) for at in range(0, len(lines), 1000))

    def import_lines(self, lines: str) -> bool:
        target, headers = f"{ACCOUNTS}?existing=replace&summary=true", self.headers | {"Content-Type": NDJSON}
        for _ in range(1 + 2 * PATIENCE_S):
            try:
                answer = self.followers[0].request("POST", target, lines, headers, DEADLINE_S)
                if answer.status == 200 and b'"failed":0' in answer.body:
                    return True
                if answer.status // 100 == 4 or b'"status":4' in answer.body:
                    raise Failure(f"an import failed: {answer}")
            except (http.client.HTTPException, ConnectionError):
                pass  # a leader that lacks memory hands over, which breaks off its imports
            self.cluster.check_alive()
            time.sleep(0.5)
        return False

    def delete_regions(self, first: int) -> None:
        target = f"{ACCOUNTS}?region:gte={first}&limit=all"

        def is_done() -> bool:
            answer = self.followers[1].request("DELETE", target, None, self.headers, DEADLINE_S)
            if answer.status // 100 == 4:
                raise Failure(f"a deletion failed: {answer}")
            return bool(answer.status // 100 == 2)

        wait_until("the accounts are deleted", is_done, DEADLINE_S, 0.5)

    def fill(self) -> float:
        """Adds accounts until the cluster is full, and returns the MiB of all its documents."""
        dice, first = random.Random(2), 10**8
        while self.write({number: skewed_size(dice) for number in range(first, first + 1000)}):
            first += 1000
        return self.documents_mib()

    def documents_mib(self) -> float:
        _, values = monitoring.parse(self.cluster.wait_leader().get("/metrics").body.decode())
        return float(values["coracle_documents_bytes", ()] / MIB)


def traffic(site: Site, dice: random.Random, numbers: list[int], options: argparse.Namespace) -> Iterator[Arrival]:
    visit = json.dumps([{"op": "increment", "path": "/visits", "value": 1}])
    for due_s in arrival_times(dice, options.seconds, options.rate, options.burst, options.seconds):
        popular = f"{ACCOUNTS}/a{numbers[int(len(numbers) ** dice.random()) - 1]}"  # Zipf's law
        keyed = site.headers | {"Idempotency-Key": f"{dice.getrandbits(128):032x}"}
        kind = dice.choices(["read", "indexed page", "patch", "expiring write"], [4, 3, 2, 1])[0]
        if kind == "read":
            request = request_bytes("GET", popular, None, site.headers)
        elif kind == "indexed page":
            page = f"{ACCOUNTS}?region:eq={dice.randrange(REGIONS)}&limit=10"
            request = request_bytes("GET", page, None, site.headers)
        elif kind == "patch":
            request = request_bytes("PATCH", popular, visit, keyed | {"Content-Type": "application/json-patch+json"})
        else:
            session = json.dumps({"state": "x" * skewed_size(dice)})
            request = request_bytes("POST", f"{SESSIONS}?expires_in={dice.randint(1, 5)}", session, keyed)
        yield Arrival(due_s, kind, dice.choice(site.followers).port, request)


def age(site: Site, options: argparse.Namespace) -> dict[int, int]:
    """Prints the latencies, and returns the size of each account that the cluster should have now."""
    dice = random.Random(1)
    first_n = ACCOUNTS_PER_MIB * options.mib
    sizes: dict[int, int] = {}
    active: list[int] = []
    outcomes: list[Outcome] = []
    refused_months = 0
    for month in range(options.months):
        new = range(month * first_n, month * first_n + (first_n // 20 if month else first_n))
        changes = {number: min(sizes[number] + GROWTH_BYTES, BYTES_MAX) for number in active}
        changes |= {number: skewed_size(dice) for number in new}
        refused_months += not site.write(changes)
        regions = max(REGIONS - 2 * (month + 1), REGIONS // 2)
        site.delete_regions(regions)
        sizes = {number: size for number, size in (sizes | changes).items() if number % REGIONS < regions}
        active = [number for number in changes if number in sizes and dice.random() < 0.9]
        oldest = [number for number in sizes if number < first_n]  # these exist, whatever was refused later
        outcomes += send_by_the_clock(list(traffic(site, dice, oldest, options)))
    print_outcomes(outcomes)
    print(f"  months whose accounts were refused: {refused_months} of {options.months}")
    print(f"  after the last month: {site.documents_mib():.0f} MiB of documents", flush=True)
    return sizes


def resident_mib(nodes: list[Node]) -> list[float]:
    return [node.memory_bytes() / MIB for node in nodes]


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    allow_many_files()
    print(f"{options.mib} MiB for each node", flush=True)
    aged = Site(make_cluster, options.mib)
    sizes = age(aged, options)
    aged_mib = aged.fill()
    aged.delete_regions(REGIONS // 10)
    rested_at = time.monotonic() + options.rest

    fresh = Site(make_cluster, options.mib)
    fresh.write(sizes)
    fresh_mib = fresh.fill()
    fresh.cluster.kill_all()
    print(f"  when full: {aged_mib:.0f} MiB of documents aged, {fresh_mib:.0f} fresh; ratio {aged_mib / fresh_mib:.2f}")

    time.sleep(max(0, rested_at - time.monotonic()))
    print(f"  {options.rest:.0f} s after deleting nine in ten: {aged.documents_mib():.0f} MiB of documents", flush=True)
    nodes = aged.cluster.nodes
    before = resident_mib(nodes)
    aged.cluster.kill_all()
    aged.cluster.start().wait_formed(deadline_s=DEADLINE_S)
    wait_settled(nodes)
    time.sleep(options.rest / 6)  # a start repeats the deletions of its log, and must give that memory back too
    for node, kept, restarted in zip(nodes, before, resident_mib(nodes)):
        print(f"    node {node.name}: {kept:.0f} MiB resident, {restarted:.0f} restarted; ratio {kept / restarted:.2f}")


if __name__ == "__main__":
    parser = parser_of(__doc__, mib=192, months=12, seconds=2.0, rate=1000, burst=500, rest=60.0)
    run_benchmark(measure, parser.parse_args())
