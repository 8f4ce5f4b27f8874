#!/usr/bin/env python3
"""Measures what a declared search costs: the size of its index, and the rate of writes with it.

    python3 test/bench/search.py BUILD/coracle [--prose FILE] [--words 150] [--searches 300]

The prose is Coracle's manual, or an English text file. It is cut into texts of so many words. The size is measured
with each text stored once, since repeated texts would add nothing to the dictionary.

Then three nodes on this machine get two equal collections, of which one has a search. Patches change a number or the
text, in each collection in turn. Writes do not wait for the index, so a turn lasts until each node has indexed all.

At the end, known_items.py measures how well the search finds Debian's packages."""

import argparse
import json
import os
import time
from pathlib import Path

from known_items import measure_known_items
from measure import ClusterMaker, Failure, ask, compare_rates, import_documents, parser_of, run_benchmark, wait

from load_clients import wrk
from node import Node

CONNECTIONS = 64
MANUAL = Path(__file__).resolve().parents[2] / "docs"
PATCHES = {  # in Lua; `n` counts the requests
    "leave the text alone": """'{"views":' .. n .. '}'""",
    "change the text": """'{"text":' .. texts[math.random(#texts)] .. '}'""",
}
REQUESTS_PER_TURN = 10**7  # more than one turn can send


def read_texts(options: argparse.Namespace) -> list[str]:
    files = [Path(options.prose)] if options.prose else sorted(MANUAL.rglob("*.md"))
    words = [word for file in files for word in file.read_text(encoding="utf-8").split()]
    if len(words) < 100 * options.words:
        raise Failure(f"the prose has {len(words)} words, which is too few for 100 texts")
    return [" ".join(words[at:at + options.words]) for at in range(0, len(words), options.words)]


def import_texts(leader: Node, collection: str, texts: list[str], documents: int) -> None:
    path = leader.folder / "documents"
    with open(path, "w", encoding="utf-8") as lines:
        for n in range(documents):
            print(json.dumps({"id": n, "views": 0, "text": texts[n % len(texts)]}, ensure_ascii=False), file=lines)
    import_documents(leader, path, collection)


def wait_indexed(nodes: list[Node], collection: str) -> None:
    """A search waits for all earlier writes."""
    for node in nodes:
        wait("all is indexed", lambda: node.get(f"/v1/collections/{collection}?match=").status == 200)


def declare(leader: Node, nodes: list[Node], collection: str) -> int:
    """Returns the bytes of the finished index."""
    path = f"/v1/collections/{collection}/search/current"
    ask(leader, "PUT", path, {"fields": {"text": 1}, "language": "english"})
    wait_indexed(nodes, collection)
    return int(ask(leader, "GET", path)["memory_bytes"])


def measure_patches(leader: Node, nodes: list[Node], kind: str, texts: Path, options: argparse.Namespace) -> None:
    def rate(has_search: bool, turn: int) -> float:
        collection = "searched" if has_search else "plain"
        setup = f"""n = {turn * REQUESTS_PER_TURN + 1}; math.randomseed(n)
            local texts = {{}}
            for line in io.lines([[{texts}]]) do table.insert(texts, line) end"""
        request = f""""PATCH", "/v1/collections/{collection}/" .. n * 7919 % {options.documents},
            {{["Content-Type"] = "application/json", Prefer = "return=minimal"}}, {PATCHES[kind]}"""
        end = (turn + 1) * REQUESTS_PER_TURN
        load = wrk(texts.parent, leader.port, request, end, CONNECTIONS, options.seconds, setup)
        begin = time.perf_counter()
        wait_indexed(nodes, "searched")
        return load.requests / (load.seconds + time.perf_counter() - begin)

    compare_rates(f"  Patches that {kind}, with a search", rate, options.rounds)


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    texts = read_texts(options)
    cluster = make_cluster(3).start()
    leader = cluster.wait_formed()[0]
    import_texts(leader, "prose", texts, len(texts))
    text_bytes, index_bytes = len("".join(texts).encode()), declare(leader, cluster.nodes, "prose")
    print(f"{len(texts)} texts of {options.words} words have {text_bytes} bytes")
    print(f"  their index takes {index_bytes} bytes; ratio {index_bytes / text_bytes:.2f}", flush=True)

    for collection in ("plain", "searched"):
        import_texts(leader, collection, texts, options.documents)
    declare(leader, cluster.nodes, "searched")
    quoted = make_cluster.folder / "texts"
    quoted.write_text("".join(json.dumps(text, ensure_ascii=False) + "\n" for text in texts), encoding="utf-8")
    os.sync()  # the import's own snapshots are not to be measured
    print(f"{options.documents} such documents, at {CONNECTIONS} connections")
    for kind in PATCHES:
        measure_patches(leader, cluster.nodes, kind, quoted, options)
    measure_known_items(leader, options.searches)


if __name__ == "__main__":
    parser = parser_of(__doc__, prose="", words=150, documents=30_000, rounds=11, seconds=0.5, searches=300)
    run_benchmark(measure, parser.parse_args())
