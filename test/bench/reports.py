#!/usr/bin/env python3
"""Reports with joined and computed fields, beside PostgreSQL with typed columns and the same indexes.

This file starts the servers, as postgres.py does, and reports.mjs measures them. reports_wholesaler.mjs and
reports_help_desk.mjs have the two databases and their reads. The run fails if the node refuses a read, or if the
servers' answers differ. Sums must agree in every digit. For a quick trial, pass `--scale 0.1 --rounds 1`.

`--only` matches a row's name, with or without its prefix: `wholesaler: ` or `help desk: `. The variables ONLY=REGEX
and SHOW=1 stand for `--only` and `--plans`.

- A figure is the server's processor time for one read. Each call of a round has other values.
- "First" is a read's first call, although earlier reads may have cached some of its columns. "Repeated" is the best
  round after that. Some documents change before each round, so that no server can keep an answer.
- PostgreSQL's statements are prepared. In the rounds, it gets the better of one plan for all values, and a plan for
  each call."""

import argparse
import os

from measure import ClusterMaker, Failure, parser_of, run_benchmark
from postgres import NO_ROWS_STATUS, run_script


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    status = run_script("reports.mjs", make_cluster, options)
    if status != 0:
        no_rows = "--only matches no row. reports_wholesaler.mjs and reports_help_desk.mjs have their names."
        raise Failure(no_rows if status == NO_ROWS_STATUS else "see the messages above")


if __name__ == "__main__":
    parser = parser_of(__doc__, rounds=3, scale=1.0)
    parser.add_argument("--only", default=os.environ.get("ONLY", ""), help="a regular expression for rows, such as ^Q1")
    parser.add_argument("--plans", action="store_true", help="print each row's first read, its SQL, and both plans")
    parser.set_defaults(plans=os.environ.get("SHOW") == "1", growth=False)  # run_script() then starts PostgreSQL
    chosen = parser.parse_args()
    if min(chosen.rounds, chosen.scale) <= 0:
        parser.error("all numbers must be above 0")
    run_benchmark(measure, chosen)
