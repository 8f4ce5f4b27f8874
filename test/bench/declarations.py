#!/usr/bin/env python3
"""Measures what a unique index or a schema costs: the slowest write during its declaration, and the rate of writes.

    python3 test/bench/declarations.py BUILD/coracle unique|schemas|strict|tables [--documents 1000000]

Three nodes run on this machine, with two equal collections of orders. One of them gets a unique index on `created`, or
a schema for ten fields. Meanwhile one client writes small documents, one after the other; the same period before shows
the machine's own delays. Then PUTs replace orders in each collection in turn.

`strict` compares the processor time of one node under a strict schema and under the same plain one. `tables` compares
a table with a strict schema, under which the client sends the defaults and timestamps itself."""

import argparse
import json
import os
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from measure import ClusterMaker, ask, compare_rates, import_documents, in_turns, parser_of, run_benchmark, wait

import orders
from client import Connection, request_bytes
from lines import wait_settled
from load_clients import write_until, wrk
from node import Node

CONNECTIONS = 64
INDEX = "/v1/collections/unique/indexes/created"
SCHEMA = "/v1/collections/d/schema/current"  # write_until() writes to this collection
VALUES_PER_TURN = 10**8  # more than one turn of writes can use
FIELDS = (
    '"user":"u%d","status":"paid","total":%d.5,"count":3,"created":1700000000,"gift":false,"mail":"ada@example.org",'
    '"note":"Order by phone","tags":["t77","all"],"city":null'
)
PROPERTIES = {
    "user": {"type": "string", "minLength": 1, "maxLength": 40},
    "status": {"enum": ["open", "paid", "sent"]},
    "total": {"type": "number", "minimum": 0},
    "count": {"type": "integer", "minimum": 1, "maximum": 1000},
    "created": {"type": "integer"},
    "gift": {"type": "boolean"},
    "mail": {"type": "string", "pattern": "^[^@ ]+@[^@ ]+$"},
    "note": {"type": "string"},
    "tags": {"type": "array", "items": {"type": "string"}, "maxItems": 10},
    "city": {"type": ["string", "null"]},
}
ORDER = {"type": "object", "properties": PROPERTIES, "required": list(PROPERTIES), "additionalProperties": False}


def start(make_cluster: ClusterMaker, lines: Path, collection: str) -> list[Node]:
    """Imports the orders into that collection and into `plain`. Returns the nodes, the leader first."""
    leader, followers = make_cluster(3).start().wait_formed()
    for name in ("plain", collection):
        import_documents(leader, lines, name)
    wait_settled([leader, *followers])
    os.sync()  # the import's own snapshots are not to be measured
    return [leader, *followers]


def report_writes(period: str, leader: Node, is_done: Callable[[float], bool]) -> None:
    times_ms = [(end - start) * 1000 for start, end in zip(*write_until(leader.port, 1, 1, is_done))]
    median, slowest = statistics.median(times_ms), max(times_ms)
    print(f"  {period}: {len(times_ms)} other writes, median {median:.2f} ms, slowest {slowest:.1f} ms", flush=True)


def measure_declaration(leader: Node, declare: Callable[[], float], options: argparse.Namespace) -> None:
    """declare() returns the seconds until its response."""
    print(f"{options.documents} orders in each of two collections; {CONNECTIONS} connections", flush=True)
    end = time.perf_counter() + 3 * options.seconds
    report_writes("before", leader, lambda now: now > end)
    with ThreadPoolExecutor(1) as pool:
        declared = pool.submit(declare)
        report_writes("while declaring", leader, lambda _: declared.done())
    print(f"  the declaration took {declared.result():.2f} s", flush=True)


def put_rate(leader: Node, collection: str, body: str, options: argparse.Namespace) -> float:
    """`body` is Lua, in which `n` counts the requests."""
    request = f""""PUT", string.format("/v1/collections/{collection}/o%07d", n * 7919 % {options.documents}),
        {{["Content-Type"] = "application/json", Prefer = "return=minimal"}}, {body}"""
    return wrk(leader.folder, leader.port, request, VALUES_PER_TURN, CONNECTIONS, options.seconds).rate


def measure_unique(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    nodes = start(make_cluster, orders.write_orders(make_cluster.folder / "orders", options.documents), "unique")
    leader = nodes[0]

    def declare() -> float:
        """Ends when each node has also built the index for its lists."""
        begin = time.perf_counter()
        while (answer := leader.request("PUT", f"{INDEX}?unique=true")).code == "outcome_unknown":
            continue
        took_s = time.perf_counter() - begin
        assert answer.status in (200, 201), answer
        wait("it is built", lambda: all(ask(node, "GET", INDEX)["state"] == "ready" for node in nodes), every_s=0.05)
        return took_s

    def rate(has_index: bool, turn: int) -> float:
        """Each PUT gives an order a value that none has had."""
        first = orders.FIRST_CREATED + options.documents + turn * VALUES_PER_TURN
        body = f"""string.format('{{"user":"u%d","status":"paid","stage":"live","total":%d.5,"created":%d,'
          .. '"note":"Order x100077 by phone","tags":["t77","all"]}}', n % {orders.USERS}, n % 1000, {first} + n)"""
        return put_rate(leader, "unique" if has_index else "plain", body, options)

    measure_declaration(leader, declare, options)
    print(f"  the index takes {ask(leader, 'GET', INDEX)['memory_bytes'] / options.documents:.0f} bytes a document")
    compare_rates("  PUTs with the index", rate, options.rounds)


def measure_schema(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    lines = make_cluster.folder / "orders"
    with open(lines, "w") as file:
        file.writelines(f'{{"id":"o{n:07}",{FIELDS % (n % 1000, n % 977)}}}\n' for n in range(options.documents))
    leader = start(make_cluster, lines, "d")[0]

    def declare() -> float:
        """This schema also admits the documents of write_until()."""
        begin = time.perf_counter()
        ask(leader, "PUT", SCHEMA, {"anyOf": [ORDER, {"required": ["filling"]}]})
        return time.perf_counter() - begin

    def rate(has_schema: bool, _: int) -> float:
        body = f"string.format('{{{FIELDS}}}', n % 1000, n % 977)"
        return put_rate(leader, "d" if has_schema else "plain", body, options)

    measure_declaration(leader, declare, options)
    ask(leader, "PUT", f"{SCHEMA}?existing=keep", ORDER)
    compare_rates("  PUTs with a schema", rate, options.rounds)


def measure_strict(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    """The requests are pipelined, and the node has no disk, so that system calls hide little of the cost."""
    node, _ = make_cluster(1, ["--storage=memory"]).start().wait_formed()
    schema = ORDER | {"properties": PROPERTIES | {"created": {"type": "string", "format": "date-time"}}}
    ask(node, "PUT", "/v1/collections/d/indexes/status,created")

    def write(n: int, _: bool) -> bytes:
        fields = (FIELDS % (n, n)).replace("1700000000", f'"2026-03-01T09:00:00.{n:03}Z"')
        return request_bytes("PUT", f"/v1/collections/d/{n}", f"{{{fields}}}", {"Prefer": "return=minimal"})

    def page(n: int, is_strict: bool) -> bytes:
        since = f"2026-03-01T08:00:00.{n:03}-01:00" if is_strict else f"2026-03-01T09:00:00.{n:03}Z"
        return request_bytes("GET", f"/v1/collections/d?status:eq=paid&created:gte={since}&sort=created&limit=20")

    with Connection(node.port) as connection:
        for what, make in (("a small write", write), ("an indexed page", page)):
            times_us: dict[bool, list[float]] = {False: [], True: []}
            for is_strict in in_turns(list(times_us), 4 * options.rounds):
                ask(node, "PUT", f"{SCHEMA}?strict={str(is_strict).lower()}", schema)
                requests, before_s = [make(n, is_strict) for n in range(15 * CONNECTIONS)], node.processor_s()
                for first in range(0, len(requests), CONNECTIONS):
                    connection.send(b"".join(requests[first:first + CONNECTIONS]))
                    assert all(connection.answer().status < 300 for _ in range(CONNECTIONS))
                times_us[is_strict].append((node.processor_s() - before_s) * 1e6 / len(requests))
            ratio = statistics.median(strict / plain for plain, strict in zip(*times_us.values()))
            print(f"{what}: {statistics.median(times_us[False]):.1f} µs, and {ratio:.3f} times that if strict")


def measure_tables(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    """Measures as measure_strict() does. Both collections store documents of the same size."""
    node, _ = make_cluster(1, ["--storage=memory"]).start().wait_formed()
    times = {name: "2026-03-01T09:00:00.000Z" for name in ("created", "updated")}
    whole = json.loads("{" + FIELDS % (1, 1) + "}") | times
    defaults = {name: PROPERTIES[name] | {"default": whole[name]} for name in ("status", "gift", "tags")}
    short = {name: value for name, value in whole.items() if name not in defaults | times}

    def time_us(connection: Connection, method: str, prefer: str, name: str, document: object) -> float:
        paths = [f"/v1/collections/{name}" + (f"/{n}" if method == "PUT" else "") for n in range(15 * CONNECTIONS)]
        body, headers = json.dumps(document, separators=(",", ":")), {"Prefer": prefer}
        requests, before_s = [request_bytes(method, path, body, headers) for path in paths], node.processor_s()
        for first in range(0, len(requests), CONNECTIONS):
            connection.send(b"".join(requests[first:first + CONNECTIONS]))
            assert all(connection.answer().status < 300 for _ in range(CONNECTIONS))
        return (node.processor_s() - before_s) * 1e6 / len(requests)

    for name, query in (("strict", "strict=true"), ("table", "table=true"), ("stamped", "table=true")):
        fields = PROPERTIES | defaults | {field: {"type": "string", "format": "date-time"} for field in times}
        if name == "stamped":
            fields |= {field: fields[field] | {"x-timestamp": field} for field in times}
        ask(node, "PUT", f"/v1/collections/{name}/schema/current?{query}", ORDER | {"properties": fields})
    with Connection(node.port) as connection:
        # The clients send order=any. Without it, a pipelined PUT with timestamps waits for the commit before it.
        any_order = "return=minimal, order=any"
        for method, prefer in (("POST", any_order), ("PUT", any_order), ("PUT", "return=minimal")):
            runs: dict[str, list[float]] = {"strict": [], "table": [], "stamped": []}
            for name in in_turns(list(runs), 4 * options.rounds):
                runs[name].append(time_us(connection, method, prefer, name, short if name == "stamped" else whole))
            print(f"{method} ({prefer}) under a strict schema: {statistics.median(runs['strict']):.1f} µs")
            for name, what in (("table", "a complete document"), ("stamped", "three defaults and two timestamps")):
                low, ratio, high = statistics.quantiles(a / b for a, b in zip(runs[name], runs["strict"]))
                print(f"  to a table, {what}: {ratio:.2f} times that (quartiles {low:.2f} and {high:.2f})")


if __name__ == "__main__":
    parser = parser_of(__doc__, documents=1_000_000, rounds=15, seconds=1.0)
    kinds = {"unique": measure_unique, "schemas": measure_schema, "strict": measure_strict, "tables": measure_tables}
    parser.add_argument("kind", choices=kinds)
    arguments = parser.parse_args()
    run_benchmark(kinds[arguments.kind], arguments)
