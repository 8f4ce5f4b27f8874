"""The part of contention.py that runs the five transactions of TPC-C, on Coracle and on PostgreSQL.

There are no think times or screens, so these are no TPC-C results. Each row has new servers and new data. Each client
is a process of its own.

There are two warehouses, and a tenth of the items and customers. Each client first warms up; Node.js needs some
thousand transactions in each process to reach its full speed. PostgreSQL uses typed tables, prepared statements and
row locks. Each rate is compared with PostgreSQL's for as many callers and clients, at the same distance. The parts of a
row's name mean:

- `plain`: the transactions read whole documents.
- `fields`: the transactions read warehouses, districts and customers with `onlyFields`.
- `1`, `20`: the number of concurrent callers (TPC-C's terminals), each with one transaction at a time.
- `apart`: the callers are spread over ten clients; other rows use one client.
- `three`: the cluster has three nodes; other rows have one node.
- `1ms`: a relay delays each request by about a millisecond.
- `python`: the callers use `AsyncCoracle`. PostgreSQL's callers still use Node.js.
- `beside`: the client comes from `--beside SDK`, such as the folder `sdk` of another commit.
- `faults`: four clients use three nodes. `--kill` kills the leader nine times, and `--old PROGRAM` runs an older
  release on one node.

The benchmark fails if a transaction throws, if the data breaks one of TPC-C's twelve consistency conditions, or if
a confirmed transaction has not taken effect exactly once. With one caller, all results and tables must also equal
PostgreSQL's."""

import argparse
import contextlib
import json
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from measure import ClusterMaker, Failure, in_turns

from client import LOOPBACK
from cluster import Cluster
from postgres import running_postgres
from process import die_with_parent

QUICK_ELECTIONS = ["--election-timeout-ms", "1000"]
SDK = str(Path(__file__).resolve().parents[2] / "sdk")

Outcome = dict[str, Any]  # as contention_tpcc.mjs prints it


class Row(NamedTuple):
    style: str
    terminals: int
    clients: int = 1
    nodes: int = 1
    is_distant: bool = False  # A round trip to the server takes a millisecond longer.
    python: str = ""  # This interpreter runs the transactions, with asyncio.
    sdk: str = SDK


ROWS = {
    "postgres-1": Row("postgres", 1),
    "plain-1": Row("plain", 1),
    "fields-1": Row("fields", 1),
    "postgres-20": Row("postgres", 20),
    "plain-20": Row("plain", 20),
    "fields-20": Row("fields", 20),
    "fields-20-three": Row("fields", 20, nodes=3),
    "plain-20-python": Row("plain", 20, python=sys.executable),
    "postgres-20-apart": Row("postgres", 20, clients=10),
    "plain-20-apart": Row("plain", 20, clients=10),
    "fields-20-apart": Row("fields", 20, clients=10),
    "fields-20-apart-three": Row("fields", 20, clients=10, nodes=3),
    "plain-20-apart-python": Row("plain", 20, clients=10, python=sys.executable),
    "postgres-20-1ms": Row("postgres", 20, is_distant=True),
    "plain-20-1ms": Row("plain", 20, is_distant=True),
    "fields-20-1ms": Row("fields", 20, is_distant=True),
}
FAULT_ROWS = {f"{style}-20-faults": Row(style, 20, clients=4, nodes=3) for style in ("plain", "fields")}


@contextlib.contextmanager
def running_nodes(make_cluster: ClusterMaker, row: Row, options: argparse.Namespace) -> Iterator[Cluster]:
    cluster = make_cluster(row.nodes, QUICK_ELECTIONS if options.kill else [])
    if options.old:
        cluster.nodes[0].binary = options.old
    cluster.start().wait_formed()
    yield cluster
    make_cluster.end(cluster)


@contextlib.contextmanager
def delayed_port(port: object) -> Iterator[int]:
    command = ["node", str(Path(__file__).with_name("contention_relay.mjs")), LOOPBACK, str(port)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as relay:
        try:
            yield int(relay.stdout.readline())
        finally:
            relay.kill()


def kill_leader(cluster: Cluster) -> None:
    """The next leader is the next node, so that an older node has its turn."""
    leader = cluster.wait_leader()
    leader.kill()
    cluster.wait_leader()
    leader.start()
    successor = cluster.nodes[(cluster.nodes.index(leader) + 1) % len(cluster.nodes)]
    cluster.wait_formed()[0].request("POST", "/v1/cluster/leader", json.dumps({"name": successor.name}))


def run_row(make_cluster: ClusterMaker, row: Row, options: argparse.Namespace) -> Outcome:
    settings = row._asdict() | {
        "transactions": options.transactions, "warmUp": row.clients * (options.warm_up or options.transactions // 6),
        "warehouses": options.warehouses, "kill": options.kill,
        "items": round(100_000 * options.scale), "customers": 30 * round(100 * options.scale),
    }
    with contextlib.ExitStack() as stack:
        if row.style == "postgres":
            server = stack.enter_context(running_postgres())
            settings |= {"connection": server.connection, "pids": [server.pid]}
            if row.is_distant:
                settings["connection"]["port"] = stack.enter_context(delayed_port(server.connection["port"]))
        else:
            cluster = stack.enter_context(running_nodes(make_cluster, row, options))
            leader, followers = cluster.wait_formed()
            settings |= {"urls": [node.url for node in (leader, *followers)], "pids": [n.pid for n in cluster.nodes]}
            if row.is_distant:
                settings["urls"] = [f"http://{LOOPBACK}:{stack.enter_context(delayed_port(leader.port))}"]
        command = ["node", Path(__file__).with_suffix(".mjs")]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        driver = stack.enter_context(subprocess.Popen(command, text=True, preexec_fn=die_with_parent, **pipes))
        stack.callback(driver.kill)
        with driver.stdin:
            json.dump(settings, driver.stdin)
        while (line := driver.stdout.readline()) == "kill\n":
            kill_leader(cluster)
            driver.send_signal(signal.SIGUSR2)
    if not line:
        raise Failure("see the messages above")
    outcome = json.loads(line)
    if outcome["errors"] or outcome["broken"]:
        errors = outcome["errors"]
        raise Failure(f"{row}: {len(errors)} transactions have thrown {errors[:3]}; broken are {outcome['broken']}")
    return outcome


def measure_tpcc(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    all_rows = FAULT_ROWS if options.kill or options.old else ROWS
    rows = {}
    for name, row in all_rows.items():
        if re.search(options.only, name):
            rows[name] = row
            if options.beside and row.style != "postgres":
                rows[f"{name}, beside"] = row._replace(sdk=options.beside)
    if not rows:
        raise Failure(f"--only matches none of these rows: {', '.join(all_rows)}")
    outcomes: dict[str, list[Outcome]] = {name: [] for name in rows}
    for name in in_turns(list(rows), options.rounds):
        outcomes[name].append(run_row(make_cluster, rows[name], options))

    print(f"{'TPC-C, for one transaction':<32}attempts  requests  client ms  server ms  a second  of PostgreSQL")
    outcomes_of_rows = {rows[name]: rounds for name, rounds in outcomes.items()}
    for name, rounds in outcomes.items():
        runs, requests, client, server, seconds = (
            median(each[quantity] for each in rounds) / options.transactions
            for quantity in ("runs", "requests", "clientMs", "serverMs", "seconds")
        )
        reference = outcomes_of_rows.get(rows[name]._replace(style="postgres", nodes=1, python="", sdk=SDK), [])
        ratios = [theirs["seconds"] / ours["seconds"] for ours, theirs in zip(rounds, reference)]
        cells = [f"{requests:.2f}" if requests else "", f"{client:.2f}", "" if options.kill else f"{server:.2f}"]
        ratio = f"{median(ratios):.2f}" if ratios else ""
        print(f"  {name:<30}{runs:8.2f}{cells[0]:>10}{cells[1]:>11}{cells[2]:>11}{1 / seconds:10,.0f}{ratio:>15}")
    digests = {each["digest"] for name, row in rows.items() if row.terminals == 1 for each in outcomes[name]}
    if len(digests) > 1:
        raise Failure("with one terminal, the results or the tables differ")
    print("All consistency conditions hold.", flush=True)
