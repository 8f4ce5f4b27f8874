#!/usr/bin/env python3
"""What the history costs: writes a second with it, against the same with --history off.

    python3 -B test/bench/history_cost.py BUILD/coracle [--rounds 15] [--seconds 4] [--connections 64] [--megabytes 64]

Two clusters of three nodes on this machine take turns. wrk replaces 10,000 documents. The nodes take a snapshot after
each 16 MiB of log, and the history is bounded to so many megabytes. Large documents fill it first, so that files are
moved and deleted all the time, as on a node that has run for long."""

import statistics

from measure import Failure, ask, in_turns, parser_of, run_benchmark, wait

from load_clients import wrk

LARGE = {"filling": "x" * 900_000}
DOCUMENTS = 10_000
# The arguments of wrk.format(), in Lua.
PUT = """"PUT", "/v1/collections/bench/" .. n, {["Content-Type"] = "application/json"},
  '{"name":"abcdefgh","price":12.5,"n":' .. n .. ',"text":"%s"}'""" % ("x" * 80)


def write_rate(folder, leader, options):
    load = wrk(folder, leader.port, PUT, DOCUMENTS, options.connections, options.seconds)
    return load.requests / load.seconds


def fill(leader, megabytes):
    for _ in range(megabytes + 64):
        ask(leader, "PUT", "/v1/collections/large/a", LARGE, {"Prefer": "return=minimal"})
    ask(leader, "DELETE", "/v1/collections/large")


def segments_written(leader):
    return max(int(path.name, 16) for path in (leader.data_dir / "log").glob("0*"))


def measure(make_cluster, options):
    common = ["--compact-bytes", str(16 << 20), "--election-timeout-ms", "5000"]
    settings = {"without": ["--history", "off"], "with": ["--history-bytes", str(options.megabytes << 20)]}
    clusters, rates = {}, {name: [] for name in settings}
    for name, setting in settings.items():
        leader, _ = make_cluster(3, [*common, *setting]).start().wait_formed()
        fill(leader, options.megabytes)
        if name == "with":
            wait("the history is at its bound", lambda: leader.view()["history"]["limited_by"])
        write_rate(make_cluster.folder, leader, options)  # creates the documents
        clusters[name] = leader, segments_written(leader)

    for name in in_turns(list(settings), options.rounds):
        leader, _ = clusters[name]
        rates[name].append(write_rate(make_cluster.folder, leader, options))

    leader, segments_before = clusters["with"]
    if not any((leader.data_dir / "history").glob("*.log")):
        raise Failure("the history has kept no segment")
    ratios = [b / a for a, b in zip(rates["without"], rates["with"])]
    print(
        f"writes a second: {statistics.median(rates['without']):.0f} without a history, "
        f"{statistics.median(rates['with']):.0f} with one: "
        f"{statistics.median(ratios):.3f} ({min(ratios):.3f} to {max(ratios):.3f}); "
        f"{segments_written(leader) - segments_before} segments passed through it"
    )


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=15, seconds=4, connections=64, megabytes=64).parse_args())
