#!/usr/bin/env python3
"""What sums by group cost, beside SQLite on the same JSON.

    python3 test/bench/groups.py BUILD/coracle [--documents 1000000] [--rounds 3] [--nodes 3]

Coracle runs on this machine, and SQLite in this process. Neither has an index. They take turns within a round, and a
figure is the median of the rounds. Coracle's sums are exact, and SQLite's are floating point. The exit status is 1 if
their groups, their counts or their sums in cents differ."""

import argparse
import statistics
import time
from collections.abc import Callable
from typing import Any

from measure import ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark

from orders import ORDERS, Coracle, SQLite, column, write_orders

Groups = list[tuple[Any, int, int]]  # the value, the count, and the sum in cents

# Coracle's parameters, and for SQLite the group's value, its tables and its condition.
QUERIES = [
    ("group=status", column("status"), "orders", "true"),
    ("group=user", column("user"), "orders", "true"),
    ("group=id:5", f"substr({column('id')}, 1, 5)", "orders", "true"),
    ("status:eq=open&group=user", column("user"), "orders", f"{column('status')} = 'open'"),
    ("group=tags", "tag.value", "orders, json_each(body, '$.tags') tag", "true"),
]


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    lines = write_orders(make_cluster.folder / "orders", options.documents)
    sqlite = SQLite(lines)
    coracle = Coracle(make_cluster, options.nodes, lines)
    print(f"Milliseconds for the count and the sum of each group of {options.documents:,} orders\n")
    print(f"| request | groups | Coracle | {sqlite.version} | ratio |\n|---|---|---|---|---|")
    for parameters, value, tables, condition in QUERIES:

        def ask_coracle() -> Groups:
            rows = ask(coracle.leader, "GET", f"{ORDERS}?{parameters}&sum=total")
            return [(*row["group"].values(), row["count"], round(row["sum"]["total"] * 100)) for row in rows]

        def ask_sqlite() -> Groups:
            return sqlite.database.execute(f"""select {value}, count(*), round(sum({column('total')}) * 100)
                from {tables} where {condition} group by 1 order by 1""").fetchall()

        times_ms: dict[Callable[[], Groups], list[float]] = {ask_coracle: [], ask_sqlite: []}
        results = []
        for contestant in in_turns(list(times_ms), options.rounds):
            begin = time.perf_counter()
            results.append(contestant())
            times_ms[contestant].append((time.perf_counter() - begin) * 1000)
        if any(result != results[0] for result in results):
            raise Failure(f"the results of {parameters} differ")
        ours, theirs = (statistics.median(times) for times in times_ms.values())
        print(f"| `{parameters}&sum=total` | {len(results[0]):,} | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f} |",
              flush=True)


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000, rounds=3, nodes=3).parse_args())
