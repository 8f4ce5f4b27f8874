"""Runs one of the long fault tests of `make torture`. Most are ordinary tests with larger numbers.

The scale multiplies rounds, seeds and documents, but not the number of clients. Below 1, it leaves out the sweeps
through all cases, and `limits` sends fewer requests at once. Each test's variables are printed before it runs. One
that is already set in the environment keeps its value. The main sizes also have short names, such as KILLS, which
make passes on from its command line."""

import argparse
import math
import os
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent


class Step(NamedTuple):
    command: list[str]
    variables: dict[str, str]
    files: tuple[Path, ...] = ()  # the test's own sources, where the command does not name them


def pytest(file: str, *options: str, **sizes: object) -> Step:
    """The sizes are the test's variables, without their prefix CORACLE_."""
    command = [sys.executable, "-B", "-m", "pytest", "-x", "-q", "-rs", str(HERE / file), *options]
    return Step(command, {f"CORACLE_{name}": str(value) for name, value in sizes.items()})


def size(name: str, default: int) -> str:
    return os.environ.get(name) or str(default)


def all_runs(build: Path, scale: float, seed: int) -> dict[str, list[Step]]:
    def scaled(full: int, least: int = 1) -> int:
        return max(least, round(full * scale))

    def rounds(full: int) -> int:
        return scaled(full, least=3)  # some tests take turns with three kinds of fault

    def kills(full: int) -> str:
        return size("KILLS", rounds(full))

    def seeds(full: int) -> list[str]:
        first = (seed + 2) * 1_000_000 + 1  # the simulator draws from all its workloads only from 3,000,000 on
        return ["--seeds", f"{first}..{first + scaled(full) - 1}"]

    def sweep(step: Step) -> list[Step]:
        """A sweep tries every case, so it cannot be scaled down. The long tier has a sample of its cases."""
        return [step] if scale >= 1 else []

    minutes = os.environ.get("MINUTES")
    sale = f"{size('ITEMS', 2000 * rounds(50))} {size('CLIENTS', 256)} {kills(50)}"
    calls = f"{size('CALLS', 10_000 * scaled(10))} {size('KILLS', scaled(10))}"
    transactions = size("TRANSACTIONS", scaled(5000))
    undone_documents = size("DOCUMENTS", 2000 * scaled(500))
    undo_room = pytest("cluster/recovery/test_undo_room.py", UNDO_DISK_MIB=size("DISK_MIB", 256))
    races = scaled(100_000, least=1000)
    faults = "cluster/clients/clients_under_faults.py"
    strict = [sys.executable, "-B", str(HERE / "bench/strict_queries.py"), str(build / "coracle"), "--seed", str(seed)]
    comparison = [sys.executable, "-B", str(HERE / "released/compare.py"), "--build", str(build)]
    checks = HERE / "unit/service/writes/test_checks.c"
    simulator = [str(build / "coracle-sim"), "--jobs", os.environ.get("JOBS", "2")]
    return {
        "processes": [
            pytest("cluster/storage/test_torture.py", TORTURE_ROUNDS=size("ROUNDS", scaled(300, least=8))),
            *sweep(pytest("cluster/storage/test_disk_calls.py", CALLS="all")),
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
        "fill": [pytest("cluster/storage/test_fill.py", "--maxfail=0", FILL_SEEDS=f"1..{scaled(30)}")],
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
            Step([*simulator, "--workload", "references", *seeds(1000)], {}),
        ],
        "joins": [pytest("cluster/data/test_random_joins.py", JOINS=f"{size('QUERIES', scaled(10_000))} postgres")],
        "filling": [
            pytest("cluster/api/test_filling.py", "-s", FILLING_DOCUMENTS=1000 * scaled(1000)),
            *sweep(pytest("cluster/storage/test_filling_room.py", FILLING_SWEEP="all")),
            pytest("cluster/data/test_rename_failover.py", "-s", RENAME_DOCUMENTS=1000 * scaled(1000)),
        ],
        "undo": [
            pytest("cluster/recovery/test_undo.py", "-k", "wrong_patch", UNDO_DOCUMENTS=undone_documents),
            pytest("cluster/commands/test_cascade_commands.py", "-k", "survives", DESCENDANTS=scaled(100_000, 10_500)),
            pytest("cluster/commands/test_cascade_commands.py", "-k", "random", CASCADE_SEEDS=scaled(200)),
            pytest("cluster/data/test_large_cascades.py", "-k", "undo", DESCENDANTS=100 * scaled(1000, 100)),
            *([undo_room] if os.environ.get("DISK_MIB") else sweep(undo_room)),
            pytest("cluster/recovery/test_undo_model.py", UNDO_SEEDS=f"1..{scaled(500)}"),
            pytest("cluster/recovery/test_undo_change_model.py", CHANGE_SEEDS=f"1..{scaled(300)}"),
            pytest("cluster/recovery/test_undo_series_model.py", SERIES_SEEDS=f"1..{scaled(500)}"),
            pytest("cluster/recovery/test_undo_declarations_model.py", DECLARATION_SEEDS=f"1..{scaled(350)}"),
        ],
        "year": [
            pytest("clients/year/test_year.py", YEARS=size("YEARS", scaled(10)), YEAR_ROUNDS=20, YEAR_ORDERS=3000,
                   YEAR_SURPRISES=2),
        ],
        "sqlite": [
            pytest("cluster/commands/test_import_sqlite_values.py", SQLITE_SEEDS=f"{seed}..{seed + scaled(1000) - 1}"),
        ],
        "moments": [pytest("cluster/recovery/test_moments.py", MOMENTS=size("MOMENTS", scaled(200)))],
        "released": [
            Step([*comparison, "--seed", str(seed), "--scale", str(20 * scale)], {}),
            Step(["ctest", "--test-dir", str(build), "-C", "clients", "-V", "-R", "released_typescript"], {}),
        ],
        "checks": [Step([str(build / "test/unit/unit_writes"), "checks"], {"CORACLE_RACES": str(races)}, (checks,))],
        "power": [pytest("cluster/storage/test_power_cuts.py", POWER_CUTS=size("CUTS", rounds(50)))],
        "sim": [Step([*simulator, *(["--minutes", minutes] if minutes else seeds(6000))], {})],
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", type=Path)
    parser.add_argument("name", metavar="NAME")
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if not 0 < options.scale < math.inf:
        parser.error("the scale must be a number above 0, such as 0.1 or 10")
    build = options.build.resolve()
    runs = all_runs(build, options.scale, options.seed)
    if options.name not in runs:
        parser.error(f"there is no run {options.name}. Choose one of: {' '.join(runs)}")

    for step in runs[options.name]:
        variables = {name: os.environ.get(name, value) for name, value in step.variables.items()}
        variables |= {"CORACLE_BIN": str(build / "coracle"), "CORACLE_TORTURE_SEED": str(options.seed)}
        assignments = [f"{name}={shlex.quote(value)}" for name, value in variables.items()]
        print(*assignments, shlex.join(step.command), flush=True)
        if subprocess.run(step.command, env=os.environ | variables, check=False).returncode != 0:
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
