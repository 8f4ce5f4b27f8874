#!/usr/bin/env python3
"""How soon a node serves again that was away, though nobody saw it go.

    PYTHONPATH=test/harness /usr/bin/python3 test/bench/absence.py BUILD/coracle [--silence 8] [--partition 110]

Three nodes on hosts of their own, in network namespaces, which takes root. Nothing is written. One host is cut off in
both directions, so that its peers see no connection end, and then

1. its node is killed, and returns with the network after some seconds;
2. the same, but with an empty disk, as a replacement of the same name;
3. nobody dies, and the network returns after some time.

What is measured is the time from the return to the first answer of /readyz with 200, and to the first linearizable
read; for the replacement, until it has its vote too. The exit status is 1 if one of them does not happen."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

import hosts
import node as nodes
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


def cut_off(network, node):
    network.partition([node.place], [host for host in network.hosts if host is not node.place])


def measure(cluster, network, arguments):
    cluster.start()
    _, followers = cluster.wait_formed()
    node = followers[0]
    read = "/v1/collections/items?wait_ms=0"

    for name, is_empty in (("killed", False), ("replaced by an empty one", True)):
        cut_off(network, node)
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

    cut_off(network, node)
    time.sleep(arguments.partition)
    network.heal()
    reads = seconds_until(serves(node, read))
    print(f"cut off for {arguments.partition} s: reads after {reads:.2f} s", end="")
    print(f", ready after {reads + seconds_until(serves(node, '/readyz')):.2f} s", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("binary")
    parser.add_argument("--silence", type=float, default=8)
    parser.add_argument("--partition", type=float, default=110)
    arguments = parser.parse_args()
    if hosts.why_not() is not None:
        print(f"not possible here: {hosts.why_not()}", file=sys.stderr)
        return 1
    nodes.BINARY = str(Path(arguments.binary).resolve())
    network = hosts.Network(3)
    with tempfile.TemporaryDirectory(prefix="coracle-absence-") as folder:
        cluster = hosts.HostCluster(Path(folder), network)
        try:
            measure(cluster, network, arguments)
        except AssertionError as error:
            print(f"failed: {error}", *(node.log() for node in cluster.nodes), sep="\n", file=sys.stderr)
            return 1
        finally:
            cluster.kill_all()
            network.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
