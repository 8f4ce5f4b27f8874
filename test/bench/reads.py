#!/usr/bin/env python3
"""What a read costs: a page of orders with their users and products, or one document at a follower.

    python3 test/bench/reads.py BUILD/coracle [--documents 1000000] [--rounds 7] [--requests 300] [--nodes 1]
    python3 test/bench/reads.py BUILD/coracle --followers [--beside PROGRAM] [--seconds 0.5] [--link-ms 5]
    python3 test/bench/reads.py BUILD/coracle --confirmation [--beside PROGRAM] [--requests 300]

The page is compared with a plain page, and with MongoDB's $lookup.

An order refers to a user and, in each of its two lines, to a product, so a page of 20 looks up 60 documents. Each
request is for another page, so few documents are in the processor's caches. Requests go one at a time, and the
contestants take turns within a round. A figure is the median of the rounds. The time of a request ends when its
response has arrived; the next column includes decoding it. MongoDB needs mongod on PATH and python3-pymongo.
The exit status is 1 if the pages differ.

With --followers, wrk reads one document at a time, in turns at the leader of three voters and at a follower. The nodes
run on one host, and then, as root, in network namespaces with a round trip of --link-ms. The client is close to the
node that it asks. A read's round trips are its median time, divided by that of a byte's echo over the same link.

With --confirmation, one connection reads one document at the leader of three voters, as the clients do. The table has
the processor time of all nodes, and the time of a read while each follower in turn is frozen. The programs take
turns, and a figure is the median of the rounds."""

import argparse
import contextlib
import itertools
import json
import os
import random
import statistics
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

from measure import ClusterMaker, Failure, ask, import_documents, in_turns, parser_of, run_benchmark

from cluster import Cluster
from distance import round_trip_ms
from hosts import HostCluster, Network, why_not
from load_clients import Load, wrk
from long_links import long_links
from node import Node
from orders import FIRST_CREATED, ORDERS, PAGE, Coracle, MongoDB, Page
from process import Process

EXPAND = "user:users,lines.*.product:products"
DOCUMENT = "/v1/collections/d/one"
LINK_BYTES_PER_S = 125e6


# ---- A page with its related documents


class Contestant(NamedTuple):
    name: str
    server: Process
    fetch: Callable[[int], Any]  # returns the undecoded page of the orders before that time
    decode: Callable[[Any], Page]


def write_lines(path: Path, documents: Iterable[str]) -> Path:
    with open(path, "w") as lines:
        lines.writelines(f"{document}\n" for document in documents)
    return path


def write_shop(folder: Path, orders: int) -> dict[str, Path]:
    users, products = orders // 10, orders // 100
    documents = {
        "orders": (
            f'{{"id":"o{n:07}","user":"u{n * 7919 % users}","status":"open","total":{n % 1000}.5,'
            f'"created":{FIRST_CREATED + n},"lines":[{{"product":"p{n * 31 % products}","count":1}},'
            f'{{"product":"p{(n * 31 + 1) % products}","count":2}}]}}'
            for n in range(orders)
        ),
        "users": (f'{{"id":"u{n}","name":"User {n}","mail":"user{n}@example.org"}}' for n in range(users)),
        "products": (f'{{"id":"p{n}","name":"Product {n}","price":{n % 100}.25}}' for n in range(products)),
    }
    return {name: write_lines(folder / name, lines) for name, lines in documents.items()}


def coracle_contestants(maker: ClusterMaker, options: argparse.Namespace, shop: dict[str, Path]) -> list[Contestant]:
    coracle = Coracle(maker, options.nodes, shop["orders"])
    for name in ("users", "products"):
        import_documents(coracle.leader, shop[name], name)
    coracle.declare(["created"])

    def get(before: int, more: str = "") -> bytes:
        return coracle.request("GET", f"{ORDERS}?created:lt={before}&sort=-created&limit={PAGE}{more}").body

    def post(before: int) -> bytes:
        read = f'"path":"orders","filter":{{"created":{{"lt":{before}}}}},"sort":"-created","limit":{PAGE}'
        return coracle.request("POST", "/v1/reads", f'{{"reads":[{{{read},"expand":"{EXPAND}"}}]}}').body

    node = coracle.leader
    return [
        Contestant("a plain page", node, get, json.loads),
        Contestant("`expand`", node, lambda before: get(before, f"&expand={EXPAND}"), json.loads),
        Contestant("`expand` in `/v1/reads`", node, post, lambda body: json.loads(body)["results"][0]["documents"]),
    ]


def mongodb_contestant(mongodb: MongoDB, shop: dict[str, Path]) -> Contestant:
    import bson.raw_bson

    mongodb.load(shop["orders"], ["created"])
    mongodb.declare(["created"])
    for name in ("users", "products"):
        lines = shop[name].read_text().replace('{"id":', '{"_id":').splitlines()
        mongodb.client.bench[name].insert_many(map(json.loads, lines))
    lookups = [
        {"$lookup": {"from": name, "localField": field, "foreignField": "_id", "as": name}}
        for name, field in (("users", "user"), ("products", "lines.product"))
    ]

    orders = mongodb.orders.with_options(bson.CodecOptions(bson.raw_bson.RawBSONDocument))

    def fetch(before: int) -> bytes:
        stages = [{"$match": {"created": {"$lt": before}}}, {"$sort": {"created": -1}}, {"$limit": PAGE}]
        return b"".join(order.raw for order in orders.aggregate(stages + lookups))

    return Contestant(f"`$lookup`, {mongodb.version}", mongodb.server, fetch, bson.decode_all)


def ids_of(row: dict[str, Any]) -> list[str]:
    """Returns the sorted ids of an order and of the documents that came with it."""
    if "expanded" in row:
        documents = [row["document"], row["expanded"]["user"], *row["expanded"]["lines.*.product"]]
        return sorted(document["id"] for document in documents)
    return sorted(document["_id"] for document in (row, *row["users"], *row["products"]))


def time_round(contestant: Contestant, times: list[int]) -> tuple[float, float, float]:
    """Returns the microseconds for a request: until it has arrived, until it is decoded, and in the server."""
    processor_s, begin = contestant.server.processor_s(), time.perf_counter()
    pages = [contestant.fetch(before) for before in times]
    arrived, processor_s = time.perf_counter(), contestant.server.processor_s() - processor_s
    if any(len(contestant.decode(page)) != PAGE for page in pages):
        raise Failure(f"a page of {contestant.name} is not full")
    scale = 1e6 / len(times)
    return (arrived - begin) * scale, (time.perf_counter() - begin) * scale, processor_s * scale


def measure_pages(maker: ClusterMaker, options: argparse.Namespace) -> None:
    shop = write_shop(maker.folder, options.documents)
    rng = random.Random(1)
    times = (FIRST_CREATED + rng.randrange(PAGE, options.documents) for _ in itertools.count())
    with contextlib.ExitStack() as stack:
        peers = []
        if MongoDB.is_installed():
            mongodb = MongoDB(maker.folder / "mongodb")
            stack.callback(mongodb.end)
            peers.append(mongodb_contestant(mongodb, shop))
        contestants = coracle_contestants(maker, options, shop) + peers
        before = next(times)
        first, *others = ([ids_of(row) for row in one.decode(one.fetch(before))] for one in contestants[1:])
        if any(other != first for other in others):
            raise Failure("the pages differ")
        rounds: dict[Contestant, list[tuple[float, float, float]]] = {one: [] for one in contestants}
        for one in in_turns(contestants, options.rounds):
            rounds[one].append(time_round(one, list(itertools.islice(times, options.requests))))

    medians = [[statistics.median(column) for column in zip(*rounds[one])] for one in contestants]
    print(f"Microseconds for {PAGE} of {options.documents:,} orders, and the ratio to a plain page\n")
    print("| page | request | with decoding | the server's processor |\n|---|---|---|---|")
    for one, figures in zip(contestants, medians):
        cells = (f"{figure:,.0f} ({figure / plain:.2f})" for figure, plain in zip(figures, medians[0]))
        print(f"| {one.name} | {' | '.join(cells)} |")


# ---- One document at a follower


def start_cluster(cluster: Cluster, binary: str) -> tuple[Node, Node]:
    """Returns the leader and a follower."""
    for node in cluster.nodes:
        node.binary = binary
    leader, (follower, _) = cluster.start().wait_formed()
    ask(leader, "PUT", DOCUMENT, {"name": "one"})
    return leader, follower


def compare_roles(maker: ClusterMaker, options: argparse.Namespace, network: Network | None) -> None:
    """Prints a row for each program. With a network, its clusters share the hosts, and have different ports."""
    programs = {"this": options.binary} | ({"beside": options.beside} if options.beside else {})
    pairs = {}
    for number, (name, binary) in enumerate(programs.items()):
        if network is None:
            cluster = maker(3)
        else:
            cluster = maker.adopt(HostCluster(maker.folder / name, network))
            for node in cluster.nodes:
                node.port, node.election_port = node.port + 2 * number, node.election_port + 2 * number
        pairs[name] = start_cluster(cluster, binary)

    loads: dict[Node, list[Load]] = {node: [] for pair in pairs.values() for node in pair}
    for node in in_turns(list(loads), options.rounds):
        loads[node].append(wrk(maker.folder, node.port, f'"GET", "{DOCUMENT}"', 1, 1, options.seconds, host=node.host))
    link_ms = round_trip_ms(network) if network else None
    for cluster in list(maker.made):
        maker.end(cluster)

    place = f"{link_ms:.1f} ms apart" if link_ms else "one host"
    for name, (leader, follower) in pairs.items():
        ratios = [ours.rate / leaders.rate for ours, leaders in zip(loads[follower], loads[leader])]
        cells = [place, name]
        for node in (leader, follower):
            median_ms = statistics.median(load.median_ms for load in loads[node])
            time_text = f"{median_ms / link_ms:.2f} round trips" if link_ms else f"{median_ms * 1000:.0f} µs"
            cells.append(f"{statistics.median(load.rate for load in loads[node]):,.0f} ({time_text})")
        cells.append(f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        print(f"| {' | '.join(cells)} |", flush=True)


def measure_followers(maker: ClusterMaker, options: argparse.Namespace) -> None:
    print("Reads a second, one at a time, and the median time of one\n")
    print("| nodes | program | at the leader | at a follower | follower ÷ leader |\n|---|---|---|---|---|")
    compare_roles(maker, options, None)
    if reason := why_not():
        print(f"\nThe long links are left out: {reason}")
        return
    with Network(3) as network, long_links(network, options.link_ms / 1000, LINK_BYTES_PER_S):
        compare_roles(maker, options, network)


# ---- The confirmation of a read at the leader


def time_reads(leader: Node, requests: int) -> list[float]:
    """Returns the microseconds of each read."""
    times = []
    with leader.connect() as connection:
        for _ in range(requests):
            begin = time.perf_counter()
            if (answer := connection.request("GET", DOCUMENT)).status != 200:
                raise Failure(f"a read has failed: {answer}")
            times.append((time.perf_counter() - begin) * 1e6)
    return times


def confirmation_round(cluster: Cluster, requests: int) -> list[float]:
    """Returns the cells of one row."""
    leader, followers = cluster.wait_formed()
    before = [node.processor_s() for node in (leader, *followers)]
    times = time_reads(leader, requests)
    spent = [(node.processor_s() - old) / requests * 1e6 for node, old in zip((leader, *followers), before)]

    frozen_times = []
    for follower in followers:
        follower.pause()
        frozen_times += time_reads(leader, requests)
        follower.resume()
        cluster.wait_formed()  # The follower has then worked off its heartbeats.
    medians = statistics.median(times), statistics.median(frozen_times)
    return [spent[0], sum(spent[1:]), sum(spent), *medians, max(frozen_times)]


def measure_confirmation(maker: ClusterMaker, options: argparse.Namespace) -> None:
    programs = {"this": options.binary} | ({"beside": options.beside} if options.beside else {})
    clusters = {name: maker(3) for name in programs}
    for name, cluster in clusters.items():
        start_cluster(cluster, programs[name])
    rounds: dict[str, list[list[float]]] = {name: [] for name in programs}
    for name in in_turns(list(programs), options.rounds):
        rounds[name].append(confirmation_round(clusters[name], options.requests))

    print("Microseconds for a linearizable read at the leader\n")
    print("| program | leader's processor | followers' | all | median time | with a frozen follower | slowest |")
    print("|---" * 7 + "|")
    for name, rows in rounds.items():
        print(f"| {name} | {' | '.join(f'{statistics.median(column):,.0f}' for column in zip(*rows))} |")
    if options.beside:
        ratios = [[ours / other for ours, other in zip(*pair)] for pair in zip(*rounds.values())]
        print(f"| this ÷ beside | {' | '.join(f'{statistics.median(column):.2f}' for column in zip(*ratios))} |")


if __name__ == "__main__":
    parser = parser_of(__doc__, documents=1_000_000, rounds=7, requests=300, nodes=1, seconds=0.5)
    parser.add_argument("--followers", action="store_true", help="compare a follower with the leader")
    parser.add_argument("--confirmation", action="store_true", help="the cost of a read at the leader of three voters")
    parser.add_argument("--beside", type=os.path.abspath, help="another program, for --followers and --confirmation")
    parser.add_argument("--link-ms", type=float, default=5, help="the round trip between the hosts (5)")
    arguments = parser.parse_args()
    measure = measure_followers if arguments.followers else measure_pages
    run_benchmark(measure_confirmation if arguments.confirmation else measure, arguments)
