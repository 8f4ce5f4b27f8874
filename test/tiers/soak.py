"""Searches for new faults for some hours: soak.py BUILD HOURS

Each job has its full scale and a fresh seed. The job that has waited longest comes first, so short soaks take turns
through all jobs. A job that is still running at the end is stopped. The seed of a failed torture goes into
fixed_seeds.txt, so the release check repeats it from then on."""

import math
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from release_check import FIXED_SEEDS, ROOT, long_runs, make
from steps import Record

STOP_S = 60  # for a stopped job to end its nodes and unmount its disks


class Job(NamedTuple):
    name: str
    words: list[str]
    torture: str | None = None  # its name, if the job is one; it then gets SEED


def jobs_of(build: Path) -> list[Job]:
    tortures = long_runs.all_runs(build / "release", 1, 1)
    return [
        # These repeat checks of the earlier tiers, on another system or in more depth.
        Job("newcomer", ["test/debian/newcomer.sh", str(build / "release"), "trixie", "all"]),
        Job("asan", make(build, "test-asan")),
        Job("lint", make(build, "lint")),
        *(Job(f"torture {name}", make(build, "torture", f"NAME={name}"), name) for name in tortures),
        Job("mutants", make(build, "mutants")),
        Job("old clients", make(build, "test-clients", "ARGS=-L soak")),
        Job("old toolchain", make(build, "test-old-toolchain")),
        Job("dist", make(build, "dist")),
    ]


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends the job as Ctrl+C would, so that its tests clean up."""
    os.killpg(process.pid, signal.SIGINT)
    try:
        process.wait(STOP_S)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def run(words: list[str], log: Path, seconds: float) -> str:
    """Returns "ok", "FAILED" or "stopped"."""
    with log.open("w") as file:
        process = subprocess.Popen(
            words, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT, start_new_session=True)
    try:
        return "ok" if process.wait(seconds) == 0 else "FAILED"
    except subprocess.TimeoutExpired:
        return "stopped"
    finally:
        if process.poll() is None:
            stop(process)


def soak(jobs: list[Job], folder: Path, fixed_seeds: Path, seconds: float) -> bool:
    """Returns False if a job has failed. A job runs again only if it has a seed, and has not failed."""
    begun_at = Record(folder / "begun.json")
    end, seed, has_failed = time.monotonic() + seconds, 0, False
    while jobs and (begun := time.monotonic()) < end:
        job = min(jobs, key=lambda job: begun_at.values.get(job.name, 0))
        seed = max(seed + 1, int(time.time()))
        begun_at.set(job.name, time.time())
        title = f"{job.name} {seed}" if job.torture else job.name
        log = folder / (re.sub(r"\W", "-", title) + ".log")
        print(f"{title}: its output is in {log}", flush=True)
        outcome = run([*job.words, f"SEED={seed}"] if job.torture else job.words, log, end - begun)
        print(f"{outcome:7} {time.monotonic() - begun:5.0f} s  {title}", flush=True)
        if outcome == "FAILED" and job.torture:
            with fixed_seeds.open("a") as file:
                print(job.torture, seed, 1, file=file)
            print(f"Its seed is now in {fixed_seeds}", flush=True)
        if outcome == "FAILED" or not job.torture:
            jobs = [other for other in jobs if other is not job]
        has_failed |= outcome == "FAILED"
    return not has_failed


def main(folder: str, hours: str) -> int:
    build = Path(folder).resolve()
    if not re.fullmatch(r"\d*\.?\d+", hours) or not 0 < float(hours) < math.inf:
        sys.exit("HOURS must be a number above 0, such as 2 or 0.5")
    # A script's background job ignores SIGINT. The jobs would inherit that, and stop() could not end them cleanly.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        return 0 if soak(jobs_of(build), build / "soak", FIXED_SEEDS, 3600 * float(hours)) else 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
