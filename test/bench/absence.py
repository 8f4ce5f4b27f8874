#!/usr/bin/env python3
"""How soon a node serves again that was away, though nobody saw it go.

    python3 test/bench/absence.py BUILD/coracle [--silence 8] [--partition 110]

Three nodes on hosts of their own, in network namespaces, which takes root. Nothing is written. One host is cut off in
both directions, so that its peers see no connection end, and then

1. its node is killed, and returns with the network after some seconds;
2. the same, but with an empty disk, as a replacement of the same name;
3. nobody dies, and the network returns after some time.

What is measured is the time from the return to the first answer of /readyz with 200, and to the first linearizable
read; for the replacement, until it has its vote too. The exit status is 1 if one of them does not happen."""

import time

from measure import Failure, parser_of, run_benchmark

import hosts
from client import wait_until


def seconds_until(look):
    """From now on; a look that fails is one too early."""
    begin = time.perf_counter()
    wait_until("it serves again", look, every_s=0.01)
    return time.perf_counter() - begin


def serves(node, path):
    return lambda: node.get(path, timeout_s=1).status == 200


def is_voter(cluster, node):
    def look():
        members = cluster.wait_leader().view()["members"]
        return [m["role"] for m in members if m["name"] == node.name and m["up"]] == ["voter"]

    return look


def measure_on(cluster, network, arguments):
    _, followers = cluster.start().wait_formed()
    node = followers[0]
    read = "/v1/collections/items?wait_ms=0"

    for name, is_empty in (("killed", False), ("replaced by an empty one", True)):
        network.cut_off(node.place)
        node.kill()
        if is_empty:
            node.wipe()
        time.sleep(arguments.silence)
        network.heal()
        node.start()
        ready = seconds_until(serves(node, "/readyz"))
        found = f"{name}, back after {arguments.silence} s: ready after {ready:.2f} s"
        found += f", reads after {ready + seconds_until(serves(node, read)):.2f} s"
        print(found + f", votes after {ready + seconds_until(is_voter(cluster, node)):.2f} s", flush=True)
        cluster.wait_formed()

    network.cut_off(node.place)
    time.sleep(arguments.partition)
    network.heal()
    reads = seconds_until(serves(node, read))
    print(f"cut off for {arguments.partition} s: reads after {reads:.2f} s", end="")
    print(f", ready after {reads + seconds_until(serves(node, '/readyz')):.2f} s", flush=True)


def measure(make_cluster, arguments):
    if reason := hosts.why_not():
        raise Failure(reason)
    with hosts.Network(3) as network:
        measure_on(make_cluster.adopt(hosts.HostCluster(make_cluster.folder, network)), network, arguments)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, silence=8.0, partition=110.0).parse_args())
