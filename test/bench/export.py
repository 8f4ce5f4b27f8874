#!/usr/bin/env python3
"""How fast a collection of many documents goes in and comes out as NDJSON, what memory that takes, and whether
anything is late by it.

    python3 test/bench/export.py BUILD/coracle [--documents 1000000]

Three nodes on this machine. curl imports a million documents of 140 bytes at the leader, and exports them again
from the leader and from a follower; what came out must be what went in. All the while the followers are asked
every few milliseconds how old their state is: a heartbeat that is late shows there. Memory is the resident one of
the node that imports or exports, beyond what it had before; an import's also beyond what it has when everything is
at rest again, the documents and their log. The exit status is 1 if the bytes differ."""

import filecmp
import time

from measure import Failure, import_documents, parser_of, print_watch, run_benchmark, write_documents

from lines import NDJSON, Watch, curl, wait_settled

REST_S = 2.0


def measure(make_cluster, options):
    folder, documents = make_cluster.folder, options.documents
    size = write_documents(folder / "in", documents)
    leader, others = make_cluster().start().wait_formed()
    print(f"{documents} documents, {size / 1e6:.0f} MB", flush=True)

    with Watch(leader, others) as watch:
        begin = time.perf_counter()
        import_documents(leader, folder / "in")
    print_watch(watch, "import", documents, size, time.perf_counter() - begin)
    wait_settled([leader, *others])
    time.sleep(REST_S)
    print(f"    of that {(watch.memory_peak - leader.memory_bytes()) / 2**20:.1f} MiB more than at rest afterwards")

    for role, node, asked in (("leader", leader, others), ("follower", others[0], others[1:])):
        with Watch(node, asked) as watch:
            begin = time.perf_counter()
            curl("-o", str(folder / "out"), "-H", f"Accept: {NDJSON}", f"{node.url}/v1/collections/d")
        print_watch(watch, f"export from the {role}", documents, size, time.perf_counter() - begin)
        if not filecmp.cmp(folder / "in", folder / "out", shallow=False):
            raise Failure("what came out is not what went in")


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000).parse_args())
