"""Searches for new faults for some hours, and records which jobs have passed on which commit.

The jobs that have not passed come first, so short soaks take turns through all jobs. A job that is still running at
the end is stopped, and counts as not run. Each torture gets a fresh seed. The seed of a failed one goes into
fixed_seeds.txt, so the release check repeats it from then on."""

import argparse
import math
import os
import signal
import subprocess
import sys
import textwrap
import time
from pathlib import Path

from release_check import FIXED_SEEDS, ROOT, long_runs
from soak_jobs import Job, jobs_of
from soak_record import SoakRecord, current_commit

STOP_S = 60  # for a stopped job to end its nodes and unmount its disks
POLL_S = 0.05


class Deadline:
    """Passes after the given time, or at a signal. A signal raises no exception: make forwards SIGTERM, so it may come
    twice, and the second one must not break off the stopping of a job."""

    def __init__(self, seconds: float) -> None:
        self.end = time.monotonic() + seconds
        self.signal: int | None = None

    def take_signal(self, number: int, _frame: object) -> None:
        self.signal = number

    def has_passed(self) -> bool:
        return self.signal is not None or time.monotonic() >= self.end


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends the job as Ctrl+C would, so that its tests clean up."""
    os.killpg(process.pid, signal.SIGINT)
    try:
        process.wait(STOP_S)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def run(words: list[str], log: Path, deadline: Deadline) -> str:
    """Returns "passed", "FAILED" or "stopped"."""
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("w") as file:
        process = subprocess.Popen(
            words, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT, start_new_session=True)

    while process.poll() is None:
        if deadline.has_passed():
            stop(process)
            return "stopped"
        time.sleep(POLL_S)
    return "passed" if process.returncode == 0 else "FAILED"


class Soak:
    def __init__(self, record: SoakRecord, logs: Path, fixed_seeds: Path, deadline: Deadline) -> None:
        self.record, self.logs, self.fixed_seeds, self.deadline = record, logs, fixed_seeds, deadline
        self.last_seed = 0

    def fresh_seed(self) -> int:
        self.last_seed = max(self.last_seed + 1, int(time.time()))
        return self.last_seed

    def run_job(self, job: Job) -> str:
        seed = self.fresh_seed() if job.torture else None
        words = [*job.words, f"SEED={seed}"] if job.torture else job.words
        log = self.logs / (f"{job.name}-{seed}.log" if job.torture else f"{job.name}.log")
        print(f"{job.name}: its output is in {log}", flush=True)

        commit, begun = current_commit(ROOT), time.monotonic()
        outcome = run(words, log, self.deadline)
        seconds = time.monotonic() - begun

        # A stopped job has shown nothing, so it keeps its turn.
        if outcome != "stopped":
            self.record.add(job.name, outcome, commit, seconds, seed)
        print(f"{outcome:7} {seconds:5.0f} s  {job.name}", flush=True)

        if outcome == "FAILED" and job.torture:
            with self.fixed_seeds.open("a") as file:
                print(f"{job.torture} {seed} 1 {job.part}".rstrip(), file=file)
            print(f"Its seed is now in {self.fixed_seeds}", flush=True)
        return outcome

    def run_once(self, jobs: list[Job]) -> bool:
        """Returns True if each job has passed before the deadline."""
        passed = 0
        for job in sorted(jobs, key=lambda job: self.record.turn_of(job.name)):
            if self.deadline.has_passed():
                break
            passed += self.run_job(job) == "passed"
        return passed == len(jobs)

    def run_until_deadline(self, jobs: list[Job]) -> bool:
        """Returns False if a job has failed. Only a torture that has passed runs again, with another seed."""
        waiting, has_failed = sorted(jobs, key=lambda job: self.record.turn_of(job.name)), False
        while waiting and not self.deadline.has_passed():
            job = waiting.pop(0)
            outcome = self.run_job(job)
            if outcome == "passed" and job.torture:
                waiting.append(job)
            has_failed |= outcome == "FAILED"
        return not has_failed


def print_summary(jobs: list[Job], record: SoakRecord) -> None:
    failed = [job.name for job in jobs if job.name in record.latest and not record.has_passed(job.name)]
    not_run = [job.name for job in jobs if job.name not in record.latest]
    since = f" since {record.since}" if record.since else ""

    print(f"== {len(jobs) - len(failed) - len(not_run)} of {len(jobs)} jobs have passed{since}, says {record.path}")
    for title, names in ("Failed", failed), ("Not run to the end", not_run):
        if names:
            print(textwrap.fill(f"{title}: {' '.join(names)}", 120, subsequent_indent="  ", break_on_hyphens=False))


def chosen_jobs(jobs: list[Job], names: list[str]) -> list[Job]:
    """A name chooses its job, or all parts: `mutants` stands for `mutants-1` and the others."""
    def is_named(job: Job, name: str) -> bool:
        return job.name == name or job.name.startswith(f"{name}-")

    for name in names:
        if not any(is_named(job, name) for job in jobs):
            sys.exit(f"There is no job {name}. `make soak-status` lists the jobs.")
    return [job for job in jobs if any(is_named(job, name) for name in names)]


def refuse_other_sizes(build: Path) -> None:
    """The jobs would inherit these variables, and a smaller run would go into the record as a whole one."""
    runs = long_runs.all_runs(build / "release", 1, 1).values()
    sizes = {name for steps in runs for step in steps for name in step.variables}
    sizes |= {"SCALE", "LEFT_OUT", *long_runs.SHORT_NAMES}
    given = sorted(name for name in sizes if os.environ.get(name))
    if given:
        sys.exit(f"The soak runs each job at its full scale. Unset {', '.join(given)}, or use `make torture`.")


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", type=Path)
    parser.add_argument("names", metavar="NAME", nargs="*", help="runs only these jobs, each once")
    parser.add_argument("--hours", type=float, default=2, help="(2)")
    parser.add_argument("--record", metavar="FILE", type=Path, help="(BUILD/soak/record.txt)")
    parser.add_argument("--since", metavar="COMMIT", default="", help="counts only results on it and its descendants")
    parser.add_argument("--status", action="store_true", help="prints each job's last result, and runs nothing")
    options = parser.parse_intermixed_args()
    if not 0 < options.hours < math.inf:
        parser.error("HOURS must be a number above 0, such as 2 or 0.5")
    return options


def main() -> int:
    options = read_options()
    build = options.build.resolve()
    record = SoakRecord(options.record or build / "soak/record.txt", ROOT, options.since)
    all_jobs = jobs_of(build)
    jobs = chosen_jobs(all_jobs, options.names) if options.names else all_jobs

    if options.status:
        print(*(record.row_of(job.name) for job in jobs), sep="\n")
        print_summary(jobs, record)
        return 0

    refuse_other_sizes(build)
    if os.geteuid() != 0:
        print("Without root, the jobs skip their power cuts, small disks and partitions, and the paused ones fail.")

    # A script's background job ignores SIGINT. With a handler here, the jobs do not inherit that, and stop() works.
    deadline = Deadline(3600 * options.hours)
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, deadline.take_signal)

    soak = Soak(record, build / "soak", FIXED_SEEDS, deadline)
    is_fine = soak.run_once(jobs) if options.names else soak.run_until_deadline(jobs)
    print_summary(all_jobs, record)
    if deadline.signal is not None:
        return 128 + deadline.signal
    return 0 if is_fine else 1


if __name__ == "__main__":
    sys.exit(main())
