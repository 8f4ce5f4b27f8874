#!/usr/bin/env python3
"""How soon the clients continue when the leader is frozen.

    python3 test/bench/client_failover.py BUILD/coracle [--rounds 5]

Nodes and clients have their default options, and each client has all three addresses. A figure is the longest time
from the new leader's first write to a call's result. The run fails if a write has not taken effect exactly once.
Last, a proxy holds a list back for five seconds, and counts what the client sends meanwhile."""

import argparse
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from measure import ClusterMaker, parser_of, run_benchmark

from cluster import Cluster
from process import ORDINARY_DEADLINES, clean_environment

sys.path.append(str(Path(__file__).resolve().parents[1] / "clients/sdk"))

from conftest import Client  # noqa: E402
from frozen import KINDS, VARIANTS, check_single_effects, seconds_to_continue, write_at_new_leader  # noqa: E402
from test_live import proxy_of  # noqa: E402

COMMANDS = {"get": ["items", "a"], "put": ["items", "a", "{}"], "lock": ["a", "--", "true"]}


def connect(stack: ExitStack, variant: str, urls: list[str]) -> Client:
    language, options = VARIANTS[variant]
    client = Client(language)
    stack.callback(client.process.wait)
    stack.callback(client.process.kill)
    client.connect(urls, **options)
    return client


def freeze_under_clients(cluster: Cluster, variant: str, name: str) -> dict[str, float]:
    leader, followers = cluster.wait_formed()
    urls = [node.url for node in cluster.nodes]
    with ExitStack() as stack:
        times = seconds_to_continue(lambda: connect(stack, variant, random.sample(urls, 3)), leader, followers, name)
    check_single_effects(cluster.wait_formed()[0], name)
    return times


def freeze_under_commands(cluster: Cluster, binary: str) -> dict[str, float]:
    leader, followers = cluster.wait_formed()
    nodes = ",".join(node.address for node in (leader, *followers))
    environment = {**clean_environment(cluster.folder), **ORDINARY_DEADLINES}

    def run(name: str) -> float:
        ended = subprocess.run([binary, name, "--node", nodes, *COMMANDS[name]], env=environment, capture_output=True)
        assert ended.returncode == 0, ended.stderr
        return time.monotonic() - began

    leader.put("a", "{}")
    leader.pause()
    began = time.monotonic()
    with ThreadPoolExecutor(len(COMMANDS)) as threads:
        ends = threads.map(run, COMMANDS)
        write_at_new_leader(followers, "items", "{}")
        times = {"cluster": time.monotonic() - began, **dict(zip(COMMANDS, ends))}
    leader.resume()
    return times


def print_row(name: str, kinds: list[str], rounds: list[dict[str, float]]) -> None:
    pauses = [times["cluster"] for times in rounds]
    delays = ", ".join(f"{kind} {max(times[kind] - times['cluster'] for times in rounds):.2f}" for kind in kinds)
    print(f"{name:11}{delays} (the cluster paused for {min(pauses):.2f} to {max(pauses):.2f})", flush=True)


def count_slow_lists(cluster: Cluster, variant: str) -> None:
    def delay(request: str) -> None:
        time.sleep(0 if request == "GET /livez" else 5)

    leader, followers = cluster.wait_formed()
    with ExitStack() as stack:
        proxies = [stack.enter_context(proxy_of(node, delay)) for node in (leader, *followers)]
        connect(stack, variant, [proxy.url for proxy in proxies]).collection("items", "list", {})
        seen = [request for proxy in proxies for request in proxy.seen]
    probes = seen.count("GET /livez")
    print(f"{variant:11}requests {len(seen) - probes}, probes {probes}", flush=True)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    cluster, rounds = make_cluster().start(), range(options.rounds)
    print(f"Seconds from the new leader's first write to the result, the longest of {options.rounds} rounds:")
    for variant in VARIANTS:
        print_row(variant, KINDS, [freeze_under_clients(cluster, variant, f"{variant}-{n}") for n in rounds])
    print_row("commands", list(COMMANDS), [freeze_under_commands(cluster, options.binary) for _ in rounds])
    print("A list that takes five seconds at a healthy leader:")
    for variant in VARIANTS:
        count_slow_lists(cluster, variant)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=5).parse_args(), elections=True)
