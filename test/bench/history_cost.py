#!/usr/bin/env python3
"""What the history costs: writes a second with it, against the same with --history off.

    python3 -B test/bench/history_cost.py BUILD/coracle [--rounds 15] [--seconds 4] [--connections 64] [--megabytes 64]

Two clusters of three nodes on this machine take turns. wrk replaces 10,000 documents. The nodes take a snapshot after
each 16 MiB of log, and the history is bounded to so many megabytes. Large documents fill it first, so that files are
moved and deleted all the time, as on a node that has run for long."""

from measure import Failure, ask, compare_rates, parser_of, run_benchmark, wait

from load_clients import wrk

LARGE = {"filling": "x" * 900_000}
DOCUMENTS = 10_000
# The arguments of wrk.format(), in Lua.
PUT = """"PUT", "/v1/collections/bench/" .. n, {["Content-Type"] = "application/json"},
  '{"name":"abcdefgh","price":12.5,"n":' .. n .. ',"text":"%s"}'""" % ("x" * 80)


def fill(leader, megabytes):
    for _ in range(megabytes + 64):
        ask(leader, "PUT", "/v1/collections/large/a", LARGE, {"Prefer": "return=minimal"})
    ask(leader, "DELETE", "/v1/collections/large?drop=true")


def segments_written(leader):
    return max(int(path.name, 16) for path in (leader.data_dir / "log").glob("0*"))


def measure(make_cluster, options):
    common = ["--compact-bytes", str(16 << 20)]
    plain, leader = (
        make_cluster(3, [*common, *setting]).start().wait_formed()[0]
        for setting in (["--history", "off"], ["--history-bytes", str(options.megabytes << 20)])
    )

    def rate(has_history, _=None):
        port = (leader if has_history else plain).port
        return wrk(make_cluster.folder, port, PUT, DOCUMENTS, options.connections, options.seconds).rate

    for node in (plain, leader):
        fill(node, options.megabytes)
        rate(node is leader)  # creates the documents
    wait("the history is at its bound", lambda: leader.view()["history"]["limited_by"])
    segments_before = segments_written(leader)
    compare_rates("Writes with a history", rate, options.rounds)
    if not any((leader.data_dir / "history").glob("*.log")):
        raise Failure("the history has kept no segment")
    print(f"{segments_written(leader) - segments_before} segments passed through it")


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=15, seconds=4, connections=64, megabytes=64).parse_args())
