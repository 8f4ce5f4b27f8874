"""Runs each benchmark at a tiny size, to show that it still works: tiny.py BUILD [NAME...]

Its figures mean nothing. It goes on after a failure, and ends with each benchmark's outcome and time."""

import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# These benchmarks fail when the leader changes, which a slow machine could cause with the default timeout.
STEADY_LEADER = "CORACLE_ELECTION_TIMEOUT_MS=10000"
BRIEFLY = "--rounds 1 --seconds 0.1"
COMPARISON = f"{BRIEFLY} --connections 4 --documents 2000 --few-documents 100"


def settings_of(build: Path) -> dict[str, list[str]]:
    """Returns the variables that make each NAME of `make bench` tiny."""
    return {
        "abuse": ["ARGS=--seconds 1 --connections 50"],
        "backup": ["ARGS=--documents 2000"],
        "breadth": ["ARGS=--size 1000"],
        "busy": [f"ARGS={COMPARISON}", STEADY_LEADER],
        "change": ["ARGS=--jobs 20000 --workers 2 --documents 2000 --rounds 1 --seconds 0.05"],
        "checks": [f"ARGS={COMPARISON}", STEADY_LEADER],
        "compare": [f"ARGS={COMPARISON} --overwrite-seconds 1 --kills 1 --link-ms 2", STEADY_LEADER],
        "contention": ["ARGS=--transactions 30 --scale 0.01"],
        "distance": [f"ARGS={COMPARISON} --link-ms 2", STEADY_LEADER],
        "export": ["ARGS=--documents 2000"],
        "failover": ["ARGS=--rounds 1"],
        "files": [f"ARGS=--rows 200 --rounds 1 --beside {build}/release/coracle"],
        "groups": ["ARGS=--documents 2000 --rounds 1"],
        "history_cost": ["ARGS=--rounds 1 --seconds 1 --connections 4"],
        "import_by": ["ARGS=--rows 2000"],
        "import_by_csv": [f"ARGS=--rows 2000 --beside {build}/release/coracle"],
        "index_build": ["ARGS=--documents 2000 --restarts 1"],
        "joins": ["ARGS=--rounds 1 --scale 0.01"],
        "lists": [f"ARGS={BRIEFLY} --documents 2000"],
        "overload": ["ARGS=--burst 20 --documents 2000 --rounds 1 --seconds 0.5", STEADY_LEADER],
        "page": ["DOCUMENTS=2000"],
        "postgres": ["ARGS=--rounds 1 --seconds 0.01 --every 100 --copies 1"],
        # This program takes the place of the last release here, and of the static program below.
        "previous": [f"ARGS=--beside {build}/release/coracle --documents 1000 --rounds 1 --work 0.02 --tolerance inf"],
        "reads": ["ARGS=--documents 2000 --rounds 1 --requests 5"],
        "references": ["ARGS=--rounds 1 --seconds 1 --cards 2000"],
        "reports": ["ARGS=--rounds 1 --scale 0.02"],
        "restart": ["ARGS=--documents 2000 --restarts 1"],
        "rolling": ["ARGS=--megabytes 4 --clients 2"],
        "schemas": [f"ARGS={BRIEFLY} --documents 2000"],
        "scrub": ["ARGS=--documents 2000 --rounds 1 --seconds 1 --connections 4", STEADY_LEADER],
        "sdk": ["ARGS=--rounds 1 --seconds 0.02"],
        "search": [f"ARGS={BRIEFLY} --documents 500 --searches 5"],
        "serial_ids": ["ARGS=--rounds 1 --seconds 1 --connections 4 --documents 2000"],
        "small_host": ["ARGS=--writes 2000 --documents 1000"],
        "sql_export": ["ARGS=--rows 2000 --rounds 1 --collections 100"],
        "sqlite": ["ARGS=--rows 2000 --rounds 1"],
        "standby": [f"ARGS={BRIEFLY} --connections 4 --documents 2000 --link-ms 2"],
        "static": [f"ARGS={COMPARISON}", f"STATIC={build}/release", STEADY_LEADER],
        "streams": ["ARGS=--streams 100 --writes 100 --seconds 0.5"],
        "strict": [f"ARGS={BRIEFLY} --documents 2000"],
        "sync": ["ARGS=--rows 2000 --rounds 1"],
        "tables": [f"ARGS={BRIEFLY} --documents 2000"],
        "tls": ["ARGS=--rounds 1 --seconds 1 --connections 4 --streams 100"],
        "turns": ["ARGS=5000 1"],
        "undo": ["ARGS=--rows 2000 --rounds 1 --history 1 --documents 2000"],
        "unique": [f"ARGS={BRIEFLY} --documents 2000"],
        "validator": ["ARGS=100 10000"],
        "word_parts": ["ARGS=--documents 2000 --rounds 1 --searches 2"],
        "year": ["ARGS=--mib 32 --months 2 --seconds 0.2 --rate 100 --burst 10 --rest 1"],
    }


def main(folder: str, *names: str) -> int:
    build = Path(folder).resolve()
    settings = settings_of(build)
    for name in names:
        if name not in settings:
            sys.exit(f"There is no benchmark {name}. The benchmarks are: {' '.join(settings)}")

    lines, has_failed = [], False
    for name in names or settings:
        print(f"== {name}", flush=True)
        begun = time.monotonic()
        # Make would pass on the ARGS of `make test-benchmarks`, which name benchmarks. A later ARGS wins.
        command = ["make", "--no-print-directory", f"BUILD={build}", "ARGS=", f"bench-{name}", *settings[name]]
        has_passed = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL).returncode == 0
        lines.append(f"{'ok' if has_passed else 'FAILED':6} {time.monotonic() - begun:5.0f} s  {name}")
        has_failed |= not has_passed

    print("== Benchmarks at a tiny size", *lines, sep="\n")
    return 1 if has_failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
