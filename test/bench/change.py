#!/usr/bin/env python3
"""Measures changes by filter: claims beside PUT, and a patch of all documents beside their import.

    python3 test/bench/change.py BUILD/coracle [--jobs 100000] [--documents 1000000] [--only claims|patch]

Three nodes run on this machine. The queue has an index on state and due time, and as many finished jobs as ready
ones. Figures are medians of interleaved rounds. The run fails if a job is claimed twice or an edit is lost."""

import argparse
import time
from statistics import median

from measure import (
    ClusterMaker, Failure, ask, identifier, import_documents, in_turns, parser_of, run_benchmark, wait, write_documents,
)  # fmt: skip

from filtered_work import CLAIM, JOBS, claim_all, count, job_lines, patch_all_beside_others
from lines import wait_settled
from load_clients import wrk

JSON = '{["Content-Type"] = "application/json"}'
REQUESTS = {
    "PUT": f'"PUT", "/v1/collections/plain/job" .. n, {JSON}, \'{{"state":"running","due":1}}\'',
    "claim": f'"PATCH", "{CLAIM}", {JSON}, \'{{"state":"running"}}\'',
}


def measure_claims(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, followers = cluster.wait_formed()
    lines = make_cluster.folder / "jobs"
    lines.write_text(job_lines(options.jobs, "done") + job_lines(options.jobs, "ready", options.jobs))
    ask(leader, "PUT", f"{JOBS}/indexes/state,due")
    import_documents(leader, lines, "jobs")
    wait("the index is ready", lambda: ask(leader, "GET", f"{JOBS}/indexes/state,due")["state"] == "ready")

    nodes = {"at the leader": leader, "through a follower": followers[0]}
    rates: dict[tuple[str, str], list[float]] = {(where, kind): [] for where in nodes for kind in REQUESTS}
    for where, kind in in_turns(list(rates), options.rounds):
        wait_settled(cluster.nodes)
        port = nodes[where].port
        load = wrk(make_cluster.folder, port, REQUESTS[kind], options.jobs, options.workers, options.seconds)
        rates[where, kind].append(load.rate)
        if count(leader, f"{JOBS}?state:eq=ready") == 0:
            raise Failure("the queue ran empty; use more --jobs or fewer --seconds")
        ask(leader, "PATCH", f"{JOBS}?state:eq=running&limit=all", {"state": "ready"})
    for where in nodes:
        claims, puts = median(rates[where, "claim"]), median(rates[where, "PUT"])
        print(f"{where}: {claims:,.0f} claims a second, {claims / puts:.2f} of PUT's {puts:,.0f}", flush=True)

    claim_all(cluster.nodes, options.workers, options.jobs)
    print(f"{options.workers} workers at all nodes claimed {options.jobs:,} jobs, each once", flush=True)
    make_cluster.end(cluster)


def measure_patch(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    lines = make_cluster.folder / "documents"
    write_documents(lines, options.documents)
    ids = [identifier(number) for number in range(options.documents)]
    imports, patches, others = [], [], 0
    for _ in range(options.rounds):
        cluster = make_cluster(3).start()
        leader, _ = cluster.wait_formed()
        begin = time.perf_counter()
        import_documents(leader, lines)
        imports.append(options.documents / (time.perf_counter() - begin))
        wait_settled(cluster.nodes)
        seconds, writes = patch_all_beside_others(leader, "d", ids)
        patches.append(options.documents / seconds)
        others += writes
        make_cluster.end(cluster)
    print(
        f"a patch of {options.documents:,} documents: {median(patches):,.0f} a second, "
        f"{median(patches) / median(imports):.2f} of their import's {median(imports):,.0f}\n"
        f"{others:,} edits and deletes ran beside the patches: no edit was lost, no document came back"
    )


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    for name, part in (("claims", measure_claims), ("patch", measure_patch)):
        if name in options.only.split(","):
            part(make_cluster, options)


if __name__ == "__main__":
    defaults = {"jobs": 100_000, "workers": 32, "documents": 1_000_000, "rounds": 3, "seconds": 1.0}
    run_benchmark(measure, parser_of(__doc__, only="claims,patch", **defaults).parse_args())
