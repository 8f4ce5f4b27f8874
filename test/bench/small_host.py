#!/usr/bin/env python3
"""Checks that a host of the size that the manual advises takes a client's writes, and can then undo an early one.

    python3 test/bench/small_host.py BUILD/coracle [--writes 1500000] [--documents 1000,300000,1500000]

One node gets the memory that docs/guarantees.md asks for, and the --history-bytes of docs/reference/history.md. The
JavaScript client writes the documents in turn, with idempotency keys and under a unique index. Two other documents are
deleted at the start, and one after two thirds of the writes. Each command then gets only the memory that the node has
left of its limit. The exit status is 1 if a write or a command fails, or if a document does not come back. It needs
Node.js."""

import argparse
import subprocess
from pathlib import Path

from measure import DOCUMENT_BYTES, ClusterMaker, Failure, ask, identifier, parser_of, run_benchmark, run_measured

from full_nodes import MIB, cap
from node import Node

KEYS_MAX = 1_000_000
CLIENT = Path(__file__).resolve().parents[2] / "sdk/js/coracle.js"
WRITER = """
const [client, url, ...numbers] = process.argv.slice(1);
let [next, end, documents, bytes] = numbers.map(Number);
const { Coracle } = await import(client);
const collection = new Coracle([url]).collection('d');
await Promise.all(Array.from({ length: 256 }, async () => {
  while (next < end) {
    const document = { id: `d${String(next % documents).padStart(8, '0')}`, number: next++, filling: '' };
    document.filling = 'x'.repeat(bytes - JSON.stringify(document).length);
    await collection.put(document.id, document);
  }
}));
"""


def write(node: Node, first: int, end: int, documents: int) -> None:
    arguments = map(str, [CLIENT.as_uri(), node.url, first, end, documents, DOCUMENT_BYTES])
    if subprocess.run(["node", "--input-type=module", "-e", WRITER, *arguments], check=False).returncode != 0:
        raise Failure("the client could not write")


def delete_by_mistake(node: Node, name: str) -> int:
    """Returns the revision of the deletion."""
    written = node.request("PUT", f"/v1/collections/d/{name}", f'{{"number":"{name}"}}')
    ask(node, "DELETE", f"/v1/collections/d/{name}")
    return int(written.header("etag").strip('"')) + 1


def measure_size(make_cluster: ClusterMaker, documents: int, writes: int) -> None:
    each_bytes, keys = DOCUMENT_BYTES + len("d" + identifier(0)), min(writes, KEYS_MAX)
    host_mib = max(100, ((2 * each_bytes + 150 + 81) * documents + 150 * keys) // MIB + 1)
    history_bytes = 5 * ((each_bytes + 15) * documents + 60 * keys) + 2 * (each_bytes + 150) * writes
    cluster = make_cluster(1, ["--history-bytes", str(history_bytes)])
    cap(cluster.nodes[0], host_mib)
    node, _ = cluster.start().wait_formed()
    ask(node, "PUT", "/v1/collections/d/indexes/number?unique=true")
    first, second = delete_by_mistake(node, "first"), delete_by_mistake(node, "second")
    write(node, 0, writes * 2 // 3, documents)
    late = delete_by_mistake(node, "late")
    write(node, writes * 2 // 3, writes, documents)

    node_mib = node.memory_bytes() // MIB
    kept_bytes = sum(file.stat().st_size for file in Path(node.data_dir, "history").iterdir())
    print(
        f"{documents:,} documents, {writes:,} writes: the node takes {node_mib} of {host_mib} MiB, "
        f"and its history {kept_bytes // MIB} of {history_bytes // MIB} MiB",
        flush=True,
    )
    program = ["prlimit", f"--data={(host_mib - node_mib) * MIB}", node.binary]
    for command in ["history", f"undo {first}", f"undo d second --to {second - 1}", f"undo {late}"]:
        options = [] if command == "history" else ["--yes", "--node", node.address]
        usage = run_measured(*program, *command.split(), *options, "--data-dir", node.data_dir)
        print(f"  {command:32}{usage}", flush=True)
    for name in ("first", "second", "late"):
        if ask(node, "GET", f"/v1/collections/d/{name}")["number"] != name:
            raise Failure(f"the document {name} has come back changed")
    make_cluster.end(cluster)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    for documents in options.documents.split(","):
        measure_size(make_cluster, int(documents), options.writes)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, writes=1_500_000, documents="1000,300000,1500000").parse_args())
