#!/usr/bin/env python3
"""Reads with `join` and `$has`, beside PostgreSQL with typed columns and the same indexes; and with ten times the data.

This file starts the servers, as postgres.py does, and joins.mjs measures them. joins_rows.mjs has the two databases and
their reads. The run fails if the servers' answers differ. For a quick trial, pass `--scale 0.1 --rounds 1`.

`--only` matches a row's name, with or without its prefix: `boards: `, `forum: `, `growth: boards: ` or
`growth: forum: `.

- A figure is the server's processor time for one read. It is that of the best round, after one that warms up. Each
  call of a round has other values.
- PostgreSQL's statements are prepared. It gets the better of one plan for all values, and a plan for each call.
- The rows `growth` measure Coracle alone, on a database of a tenth of the size. Then they add nine copies of it, whose
  ids lie between the first one's, and repeat the same reads. Reads that must scan a collection are left out."""

import argparse

from measure import ClusterMaker, Failure, parser_of, run_benchmark
from postgres import NO_ROWS_STATUS, run_script


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    status = run_script("joins.mjs", make_cluster, options)
    if status == NO_ROWS_STATUS:
        raise Failure("--only matches no row. joins_rows.mjs has their names.")
    if status != 0:
        raise Failure("see the messages above")


if __name__ == "__main__":
    parser = parser_of(__doc__, rounds=3)
    parser.add_argument("--only", default="", help="a regular expression for rows, such as ^boards: or a row's name")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the size of the databases (1)")
    parser.add_argument("--plans", action="store_true", help="print each row's first read, its SQL, and both plans")
    parser.set_defaults(growth=False)  # so that run_script() starts PostgreSQL
    chosen = parser.parse_args()
    if min(chosen.rounds, chosen.scale) <= 0:
        parser.error("all numbers must be above 0")
    run_benchmark(measure, chosen)
