"""Runs one of the long fault tests of `make torture`. Most are ordinary tests with larger numbers.

The scale multiplies rounds, seeds and documents, but not the number of clients. Below 1, it leaves out the sweeps
through all cases, and `limits` sends fewer requests at once. Each test's variables are printed before it runs. One
that is already set in the environment keeps its value. The main sizes also have short names, such as KILLS, which
make passes on from its command line.

A run that may take over 30 minutes has named parts, which the soak takes one at a time."""

import argparse
import math
import os
import shlex
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
SHORT_NAMES = """CALLS CLIENTS CUTS DISK_MIB DOCUMENTS ITEMS KILLS MINUTES MOMENTS QUERIES ROUNDS SECONDS TRANSACTIONS
    WRITES YEARS""".split()


class Step(NamedTuple):
    command: list[str]
    variables: dict[str, str]
    files: tuple[Path, ...] = ()  # the test's own sources, where the command does not name them
    part: str = ""


def pytest(file: str, *options: str, **sizes: object) -> Step:
    """The sizes are the test's variables, without their prefix CORACLE_."""
    command = [sys.executable, "-B", "-m", "pytest", "-x", "-q", "-rs", str(HERE / file), *options]
    return Step(command, {f"CORACLE_{name}": str(value) for name, value in sizes.items()})


def size(name: str, default: int) -> str:
    assert name in SHORT_NAMES
    return os.environ.get(name) or str(default)


def part(name: str, *steps: Step) -> list[Step]:
    return [step._replace(part=name) for step in steps]


def numbered(name: str, steps: Iterable[Step]) -> list[Step]:
    """Makes each step a part: NAME-1, NAME-2 and so on."""
    return [step._replace(part=f"{name}-{number}") for number, step in enumerate(steps, 1)]


def parts_of(steps: list[Step]) -> list[str]:
    """A run has no parts, or each of its steps is in one."""
    parts = list(dict.fromkeys(step.part for step in steps if step.part))
    assert not parts or all(step.part for step in steps)
    return parts


def batches(first: int, count: int, most: int) -> list[range]:
    """Splits `count` seeds from `first` on into ranges of at most `most`."""
    return [range(start, min(start + most, first + count)) for start in range(first, first + count, most)]


def spans(first: int, count: int, most: int) -> list[str]:
    """The same, written as FIRST..LAST."""
    return [f"{batch[0]}..{batch[-1]}" for batch in batches(first, count, most)]


def by_cases(step: Step, *words: str) -> list[Step]:
    """Splits a step of pytest: one step for the cases whose names have each word, and a last one for all others."""
    choices = [*words, f"not ({' or '.join(words)})"]
    return [step._replace(command=[*step.command, "-k", choice]) for choice in choices]


def all_runs(build: Path, scale: float, seed: int) -> dict[str, list[Step]]:
    def scaled(full: int, least: int = 1) -> int:
        return max(least, round(full * scale))

    def rounds(full: int) -> int:
        return scaled(full, least=3)  # some tests take turns with three kinds of fault

    def kills(full: int) -> str:
        return size("KILLS", rounds(full))

    def simulations(full: int, *options: str) -> list[Step]:
        first = (seed + 2) * 1_000_000 + 1  # the simulator draws from all its workloads only from 3,000,000 on
        return [Step([*simulator, *options, "--seeds", span], {}) for span in spans(first, scaled(full), 1500)]

    def sweep(steps: list[Step]) -> list[Step]:
        """A sweep tries every case, so it cannot be scaled down. The long tier has a sample of its cases."""
        return steps if scale >= 1 else []

    def undo_model(name: str, file: str, variable: str, full: int) -> list[Step]:
        steps = (pytest(f"cluster/recovery/{file}", **{variable: span}) for span in spans(1, scaled(full), 250))
        return numbered(name, steps)

    def mistakes(seeds: str) -> Step:
        return pytest("cluster/recovery/test_undo_mistakes.py", "-k", "each_mistake", MISTAKE_SEEDS=seeds)

    def years(seeds: range) -> Step:
        sizes = {"YEAR_ROUNDS": 20, "YEAR_ORDERS": 3000, "YEAR_SURPRISES": 2}
        return pytest("clients/year/test_year.py", TORTURE_SEED=seeds[0], YEARS=len(seeds), **sizes)

    minutes = os.environ.get("MINUTES")
    sale = f"{size('ITEMS', 2000 * rounds(50))} {size('CLIENTS', 256)} {kills(50)}"
    calls = f"{size('CALLS', 10_000 * scaled(10))} {size('KILLS', scaled(10))}"
    transactions = size("TRANSACTIONS", scaled(5000))
    undone = size("DOCUMENTS", 2000 * scaled(500))
    undo_room = pytest("cluster/recovery/test_undo_room.py", UNDO_DISK_MIB=size("DISK_MIB", 256))
    undo_rooms = numbered("room", by_cases(undo_room, "drop", "delete", "patch"))
    filling_room = pytest("cluster/storage/test_filling_room.py", FILLING_SWEEP="all")
    cascades = "cluster/commands/test_cascade_commands.py"
    races = scaled(100_000, least=1000)
    faults = "cluster/clients/clients_under_faults.py"
    strict = [sys.executable, "-B", str(HERE / "bench/strict_queries.py"), str(build / "coracle"), "--seed", str(seed)]
    process_rounds = size("ROUNDS", scaled(300, least=8))
    checks = HERE / "unit/service/writes/test_checks.c"
    simulator = [str(build / "coracle-sim"), "--jobs", os.environ.get("JOBS", "2")]
    return {
        "processes": [
            *part("rounds", pytest("cluster/storage/test_torture.py", TORTURE_ROUNDS=process_rounds)),
            *sweep(part("calls", pytest("cluster/storage/test_disk_calls.py", CALLS="all"))),
        ],
        "scrub": [
            pytest(
                "cluster/storage/test_scrub.py", "-k", "no_damage", SCRUB_SECONDS=size("SECONDS", scaled(600, least=12))
            ),
        ],
        "once": [
            pytest("cluster/transactions/test_exactly_once.py", TORTURE_ROUNDS=size("KILLS", scaled(200, least=8))),
        ],
        "serial": [pytest("clients/sdk/test_serial_faults.py", "-s", TORTURE_ROUNDS=kills(50))],
        "sale": [pytest("cluster/transactions/test_sale.py", SALE=sale)],
        "bookings": [pytest("cluster/transactions/test_bookings.py", TORTURE_ROUNDS=kills(50))],
        "unique": [
            pytest(
                "cluster/data/test_unique.py", "-k", "sign_ups",
                TORTURE_ROUNDS=kills(20), UNIQUE_CLIENTS=64, UNIQUE_ADDRESSES=1000,
            ),
        ],
        "schemas": [
            pytest("cluster/data/test_schemas.py", "-k", "killed", TORTURE_ROUNDS=kills(20), SCHEMA_CLIENTS=64),
        ],
        "strict": [Step([*strict, "--queries", size("QUERIES", scaled(5000))], {})],
        "search": [pytest("cluster/data/test_search_model.py", SEARCH_SEEDS=scaled(30))],
        "limits": [pytest("cluster/api/test_routes_at_limits.py", "-s", AT_ONCE=32 if scale >= 1 else scaled(32, 3))],
        "fill": numbered("seeds", (
            pytest("cluster/storage/test_fill.py", "--maxfail=0", FILL_SEEDS=span) for span in spans(1, scaled(30), 10)
        )),
        "locks": [
            pytest("cluster/transactions/test_locks.py", TORTURE_ROUNDS=kills(20), LOCK_CLIENTS=size("CLIENTS", 50)),
        ],
        "desk": [pytest(faults, "-k", "help_desk", TORTURE_ROUNDS=kills(50))],
        "holders": [pytest(faults, "-k", "shared_lock", TORTURE_ROUNDS=kills(50))],
        "calls": [pytest("clients/javascript/calls_at_once.py", "-s", CALLS_AT_ONCE=calls)],
        "late": [pytest("clients/sdk/test_late_attempts.py", "-s", "-k", "random", LATE_SECONDS=scaled(60, least=6))],
        "replay": [
            pytest("clients/sdk/test_random_transactions.py", "-s", REPLAY=f"{transactions} postgres"),
            pytest(
                "clients/sdk/test_random_transactions.py", "-s", REPLAY=f"{scaled(1000)} postgres", REPLAY_LONG="0.3"
            ),
        ],
        "tables": [
            pytest("clients/sdk/test_random_tables.py", "-s", TABLE_WRITES=f"{scaled(5000)} postgres"),
            pytest(
                "clients/sdk/test_random_transactions.py", "-s",
                REPLAY=f"{scaled(1000)} postgres", REPLAY_TABLE="cards",
            ),
        ],
        "references": [
            pytest("cluster/data/test_random_references.py", REFERENCE_WRITES=size("WRITES", scaled(10_000))),
            *simulations(1000, "--workload", "references"),
        ],
        "upserts": [
            pytest("cluster/data/test_random_upserts.py", TORTURE_ROUNDS=kills(20)),
            *simulations(1000, "--workload", "upserts"),
        ],
        "filters": [pytest("cluster/data/test_random_filters.py", FILTERS=size("QUERIES", scaled(20_000)))],
        "joins": [
            pytest("cluster/data/test_random_joins.py", JOINS=f"{size('QUERIES', scaled(10_000))} postgres"),
            pytest("cluster/data/test_random_related_changes.py",
                   RELATED_CHANGES=f"{size('WRITES', scaled(2_400))} postgres"),
        ],
        "reports": [
            pytest("cluster/data/test_random_reports.py", REPORTS=size("QUERIES", scaled(10_000))),
            pytest("cluster/data/test_random_computes.py", REPORTS=size("QUERIES", scaled(2_000))),
        ],
        "filling": [
            *part(
                "large",
                pytest("cluster/api/test_filling.py", "-s", FILLING_DOCUMENTS=1000 * scaled(1000)),
                pytest("cluster/data/test_rename_failover.py", "-s", RENAME_DOCUMENTS=1000 * scaled(1000)),
            ),
            *sweep(numbered("room", by_cases(filling_room, "memory"))),
        ],
        "undo": [
            *part("large", pytest("cluster/recovery/test_undo.py", "-k", "wrong_patch", UNDO_DOCUMENTS=undone)),
            *part(
                "cascades",
                pytest(cascades, "-k", "survives", DESCENDANTS=scaled(100_000, 10_500)),
                pytest(cascades, "-k", "random", CASCADE_SEEDS=scaled(200)),
                pytest("cluster/data/test_large_cascades.py", "-k", "undo", DESCENDANTS=100 * scaled(1000, 100)),
            ),
            *(undo_rooms if os.environ.get("DISK_MIB") else sweep(undo_rooms)),
            *undo_model("model", "test_undo_model.py", "UNDO_SEEDS", 500),
            *undo_model("changes", "test_undo_change_model.py", "CHANGE_SEEDS", 300),
            *undo_model("series", "test_undo_series_model.py", "SERIES_SEEDS", 500),
            *undo_model("declarations", "test_undo_declarations_model.py", "DECLARATION_SEEDS", 350),
        ],
        "mistakes": numbered("seeds", map(mistakes, spans(seed, scaled(100), 25))),
        "year": numbered("seeds", map(years, batches(seed, int(size("YEARS", scaled(10))), 5))),
        "sqlite": [
            pytest("cluster/commands/test_import_sqlite_values.py", SQLITE_SEEDS=f"{seed}..{seed + scaled(1000) - 1}"),
        ],
        "moments": [pytest("cluster/recovery/test_moments.py", MOMENTS=size("MOMENTS", scaled(200)))],
        "checks": [Step([str(build / "test/unit/unit_writes"), "checks"], {"CORACLE_RACES": str(races)}, (checks,))],
        "power": [pytest("cluster/storage/test_power_cuts.py", POWER_CUTS=size("CUTS", rounds(50)))],
        "sim": [Step([*simulator, "--minutes", minutes], {})] if minutes else numbered("seeds", simulations(6000)),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", type=Path)
    parser.add_argument("name", metavar="NAME")
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--part", default="", help="runs only this part")
    options = parser.parse_args()
    if not 0 < options.scale < math.inf:
        parser.error("the scale must be a number above 0, such as 0.1 or 10")
    build = options.build.resolve()
    runs = all_runs(build, options.scale, options.seed)
    if options.name not in runs:
        parser.error(f"there is no run {options.name}. Choose one of: {' '.join(runs)}")

    steps = runs[options.name]
    if options.part:
        parts = parts_of(steps)
        if options.part not in parts:
            advice = f"Choose one of: {' '.join(parts)}" if parts else "It has no parts."
            parser.error(f"at this scale, the run {options.name} has no part {options.part}. {advice}")
        steps = [step for step in steps if step.part == options.part]

    for step in steps:
        variables = {"CORACLE_BIN": str(build / "coracle"), "CORACLE_TORTURE_SEED": str(options.seed)}
        variables |= {name: os.environ.get(name, value) for name, value in step.variables.items()}
        assignments = [f"{name}={shlex.quote(value)}" for name, value in variables.items()]
        print(*assignments, shlex.join(step.command), flush=True)
        if subprocess.run(step.command, env=os.environ | variables, check=False).returncode != 0:
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
