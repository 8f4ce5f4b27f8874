#!/usr/bin/env python3
"""Runs a command, and now and then pauses all its processes for two seconds, as the host of a virtual machine may.

The command runs in a new control group, which the kernel freezes. Unlike SIGSTOP and SIGCONT, this reaches every
descendant at once, and wakes no node that a test has stopped. It needs cgroup v2, and root or a delegated group.
The command gets CORACLE_PAUSED=1, so that the tests of elections and deadlines are skipped."""

import argparse
import contextlib
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

PAUSE_S = 2


def own_group() -> Path:
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    roots = [point for _, point, kind, *_ in mounts if kind == "cgroup2"]
    if not roots:
        sys.exit("paused.py: cgroup v2 is not mounted, so processes cannot be frozen")
    (line,) = [line for line in Path("/proc/self/cgroup").read_text().splitlines() if line.startswith("0::/")]
    return Path(roots[0], line.removeprefix("0::/"))


@contextlib.contextmanager
def new_group() -> Iterator[Path]:
    """Yields an empty control group. At the end, its remaining processes are killed, even if they are frozen."""
    group = own_group() / f"coracle-paused-{os.getpid()}"
    try:
        group.mkdir()
    except OSError as error:
        sys.exit(f"paused.py: cannot create {group}: {error.strerror}. Run this as root.")
    try:
        yield group
    finally:
        (group / "cgroup.kill").write_text("1")
        while "populated 1" in (group / "cgroup.events").read_text():
            time.sleep(0.01)
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)


def run_with_pauses(command: list[str], group: Path, every_s: float) -> int:
    """Returns the command's exit status, as a shell would report it."""
    join_group = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
    process = subprocess.Popen([*join_group, *command], env=os.environ | {"CORACLE_PAUSED": "1"})
    pauses = 0
    while process.returncode is None:
        try:
            process.wait(every_s * random.uniform(0.5, 1.5))
        except subprocess.TimeoutExpired:
            (group / "cgroup.freeze").write_text("1")
            time.sleep(PAUSE_S)
            (group / "cgroup.freeze").write_text("0")
            pauses += 1
    print(f"paused.py: pauses of {PAUSE_S} s: {pauses}", file=sys.stderr)
    return process.returncode if process.returncode >= 0 else 128 - process.returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--every", metavar="SECONDS", type=float, default=20, help="the mean time between two pauses")
    parser.add_argument("command", metavar="COMMAND", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    if not options.command:
        parser.error("name the command to run")
    if options.every <= 0:
        parser.error("--every must be above 0")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # no process may stay frozen
    with new_group() as group:
        return run_with_pauses(options.command, group, options.every)


if __name__ == "__main__":
    sys.exit(main())
