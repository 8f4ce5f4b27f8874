#!/usr/bin/env python3
"""Measures how fast many documents go in and come out, what memory that takes, and how much it delays heartbeats.

    python3 test/bench/bulk.py BUILD/coracle export|backup [--documents 1000000]

Three nodes run on this machine, and curl imports documents of 140 bytes at the leader. `export` reads them as NDJSON,
and `backup` with `coracle backup`, from the leader and from a follower. `coracle restore` then puts the backup into
three new nodes. One client writes beside these two commands.

The followers are asked every few milliseconds how old their state is, which shows late heartbeats. Memory is the growth
of the asked node's resident memory. The exit status is 1 if other documents come back than were imported."""

import itertools
import time

from measure import Failure, check_export, import_documents, parser_of, run_benchmark, run_command, write_documents

from background import Background
from lines import NDJSON, Watch, curl, wait_settled

REST_S = 2.0


def measure(make_cluster, options):
    file, backup, documents = make_cluster.folder / "in", make_cluster.folder / "backup", options.documents
    size = write_documents(file, documents)
    cluster = make_cluster().start()
    leader, followers = cluster.wait_formed()
    print(f"{documents} documents, {size / 1e6:.0f} MB", flush=True)

    def watched(what, node, work):
        with Watch(node, [follower for follower in followers if follower is not node]) as watch:
            begin = time.perf_counter()
            work()
            took_s = time.perf_counter() - begin
        print(
            f"  {what}: {took_s:.2f} s, {documents / took_s:.0f} documents and {size / took_s / 1e6:.0f} MB a second; "
            f"memory grew by {watch.memory_growth / 2**20:.1f} MiB\n"
            f"    {len(watch.staleness_ms)} looks at other nodes: state at most {max(watch.staleness_ms, default=0)} "
            f"ms old, slowest answer {max(watch.answers_ms, default=0):.0f} ms",
            flush=True,
        )
        return watch, took_s

    def beside_writes(what, node, *arguments):
        connection, written, usage = leader.connect(), itertools.count(), []

        def write():
            answer = connection.request("PUT", f"/v1/collections/load/{next(written) % 100}", '{"x":1}')
            if answer.status >= 300:
                raise Failure(f"a write was refused: {answer}")

        with Background([write]):
            _, took_s = watched(what, node, lambda: usage.append(run_command(node, *arguments)))
        print(f"    the command:{usage[0]}; {next(written) / took_s:.0f} writes a second beside it", flush=True)

    watch, _ = watched("import", leader, lambda: import_documents(leader, file))
    wait_settled(cluster.nodes)
    time.sleep(REST_S)
    print(f"    of that {(watch.memory_peak - leader.memory_bytes()) / 2**20:.1f} MiB more than at rest afterwards")

    for role, node in (("leader", leader), ("follower", followers[0])):
        if options.kind == "export":
            words = ["-o", f"{file}.out", "-H", f"Accept: {NDJSON}", f"{node.url}/v1/collections/d"]
            watched(f"export from the {role}", node, lambda: curl(*words))
            check_export(node, file)
        else:
            beside_writes(f"backup from the {role}", node, "backup", "--overwrite", backup)
    if options.kind == "backup":
        cluster.kill_all()
        leader, followers = make_cluster().start().wait_formed()
        beside_writes("restore", leader, "restore", "--existing=replace", backup)
        check_export(followers[0], file)


if __name__ == "__main__":
    parser = parser_of(__doc__, documents=1_000_000)
    parser.add_argument("kind", choices=("export", "backup"))
    run_benchmark(measure, parser.parse_args(), elections=True)
