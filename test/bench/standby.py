#!/usr/bin/env python3
"""What a standby costs the cluster's writes, and what the loss of all voters costs. As root.

    python3 -B test/bench/standby.py BUILD/coracle [--rounds 7] [--seconds 2] [--connections 16] [--link-ms 40]

Two clusters of three voters take turns, and one of them has a standby behind a long link. The standby stands for
another machine, so it has a file system of its own, in memory, and the lowest priority. It still shares the processors,
so the voters' processor time for each write is printed too. The run fails if a write is refused."""

import contextlib
import itertools
import os
import statistics
import threading
import time

from measure import Failure, ask, import_documents, in_turns, parser_of, run_benchmark, wait, write_documents

from client import NETWORK_ERRORS, document_path
from cluster import Cluster
from history_cost import DOCUMENTS, LARGE, PUT
from hosts import HostNode, Network, why_not
from load_clients import wrk
from long_links import long_links
from mounts import Tmpfs
from process import kill_together, run

LINK_BYTES_PER_S = 125e6
DISK_MEGABYTES = 256
COMPACT_BYTES = 4_000_000


def add_node(cluster, name, host, voter_hosts, number, options=()):
    """Each cluster has the ports of its number, so that both share the hosts."""
    options = [*cluster.options, "--compact-bytes", str(COMPACT_BYTES), "--history", "off", *options]
    node = HostNode(cluster.folder / name, host, name, voter_hosts, options)
    node.port, node.election_port = node.port + 2 * number, node.election_port + 2 * number
    cluster.nodes.append(node)
    return node


def shown(leader):
    return next((member for member in leader.view()["members"] if member.get("standby")), {})


def wait_caught_up(leader):
    wait("the standby has all", lambda: shown(leader).get("match") == leader.view()["commit"])


def write(cluster, options):
    """Returns the writes a second, and the writes for each second of the voters' processor time."""
    voters = cluster.nodes[:3]
    leader = cluster.wait_leader(voters)
    used_s = sum(node.processor_s() for node in voters)
    load = wrk(cluster.folder, leader.port, PUT, DOCUMENTS, options.connections, options.seconds, host=leader.host)
    return load.requests / load.seconds, load.requests / (sum(node.processor_s() for node in voters) - used_s)


def compare(title, plain, copied, options, before=lambda: None, after=lambda: None):
    rates = {plain: [], copied: []}
    for cluster in in_turns([plain, copied], options.rounds):
        if cluster is copied:
            before()
        rates[cluster].append(write(cluster, options))
        if cluster is copied:
            after()
    wall, processor = ([a[i] / b[i] for a, b in zip(rates[copied], rates[plain])] for i in (0, 1))
    print(
        f"{title}: {statistics.median(wall):.2f} ({min(wall):.2f} to {max(wall):.2f}) of "
        f"{statistics.median(rate for rate, _ in rates[plain]):.0f} writes a second; "
        f"{statistics.median(processor):.2f} by processor time",
        flush=True,
    )


def write_until_lost(leader, number, acknowledged):
    connection = leader.connect()
    with contextlib.suppress(*NETWORK_ERRORS):
        for name in (f"{number}-{n}" for n in itertools.count()):
            if connection.request("PUT", document_path("last", name), "{}").status == 201:
                acknowledged[name] = time.monotonic()


def lose_the_site(cluster, options):
    *voters, standby = cluster.nodes
    leader, acknowledged = cluster.wait_leader(voters), {}
    writers = [threading.Thread(target=write_until_lost, args=(leader, n, acknowledged)) for n in range(4)]
    for writer in writers:
        writer.start()
    time.sleep(options.seconds)
    standby.place.cut([voter.place for voter in voters])  # what is still on the line is lost too
    kill_together(voters)
    for writer in writers:
        writer.join()

    begin = time.monotonic()
    standby.stop()
    run(cluster.folder, "recover", standby.data_dir, "--yes", status=0, executable=options.binary)
    standby.options.remove("--standby")
    standby.peers = [standby.place]
    standby.start()
    wait("the first new write", lambda: standby.put("new", "{}").status == 201)
    took_s = time.monotonic() - begin
    lost = [at for name, at in acknowledged.items() if standby.get(document_path("last", name)).status != 200]
    print(
        f"all voters lost: {len(lost)} of {len(acknowledged)} acknowledged writes are gone, those of the last "
        f"{max(acknowledged.values()) - min(lost) if lost else 0:.3f} s; stop, recover and start took {took_s:.2f} s "
        "to the first new write"
    )


def measure(make_cluster, options):
    if reason := why_not():
        raise Failure(reason)
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(Network(4))
        *near, far = network.hosts
        stack.enter_context(long_links(network, options.link_ms / 1000, LINK_BYTES_PER_S, far))
        disk = stack.enter_context(Tmpfs(make_cluster.folder / "far", DISK_MEGABYTES))
        plain, copied = clusters = [Cluster(make_cluster.folder / name, 0) for name in ("plain", "copied")]
        for number, cluster in enumerate(clusters):
            stack.callback(cluster.kill_all)
            for name, host in zip("abc", near):
                add_node(cluster, name, host, near, number, ["--election-timeout-ms", "2000"])
        standby = add_node(copied, "s", far, near, 1, ["--standby", "--election-timeout-ms", "2000"])
        standby.data_dir, standby.wrapper = disk.point / "data", ["nice", "-n", "19"]
        write_documents(make_cluster.folder / "documents", options.documents)
        for cluster in clusters:
            leader = make_cluster.adopt(cluster).start().wait_leader(cluster.nodes[:3])
            wait("three voters", lambda: leader.view()["may_fail"] == 1)
            import_documents(leader, make_cluster.folder / "documents")
            write(cluster, options)  # creates the documents
        wait_caught_up(leader)

        compare(f"a standby {options.link_ms} ms away", plain, copied, options, after=lambda: wait_caught_up(leader))
        standby.pause()
        compare("frozen", plain, copied, options)
        ballast = disk.point / "ballast"
        ballast.write_bytes(bytes(disk.free_bytes))
        standby.resume()

        def fill_last_segment():
            ask(leader, "PUT", "/v1/collections/large/a", LARGE, {"Prefer": "return=minimal"})
            return shown(leader)["storage"] == "full"

        wait("its disk is full", fill_last_segment, every_s=0.1)
        compare("full", plain, copied, options)
        standby.kill()
        ballast.unlink()

        def start_empty():
            standby.wipe()
            standby.start()
            wait("the snapshot begins", lambda: (standby.data_dir / "snapshot" / "incoming").exists())

        def stop_when_caught_up():
            wait_caught_up(leader)
            standby.kill()

        compare("while it gets a snapshot", plain, copied, options, start_empty, stop_when_caught_up)
        standby.start()
        standby.wait_ready()
        os.setpriority(os.PRIO_PROCESS, standby.pid, 0)
        lose_the_site(copied, options)


if __name__ == "__main__":
    parser = parser_of(__doc__, rounds=7, seconds=2.0, connections=16, documents=100_000)
    parser.add_argument("--link-ms", type=int, default=40, help="the round trip to the standby (40)")
    run_benchmark(measure, parser.parse_args())
