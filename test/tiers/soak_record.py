"""The soak's record: a text file with a line for each job that has run to its end.

    2027-01-04T09:00:00Z passed torture-locks c18b3a89d1e2 412 1799053200

A line has the time of the end, the outcome, the job, the commit, the seconds, and the seed or `-`. The order of the
lines does not matter, so `cat` joins the records of several machines."""

import re
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

LINE = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ) (passed|FAILED) (\S+) (\S+) (\d+) (\d+|-)")


class Result(NamedTuple):
    ended: str
    outcome: str
    job: str
    commit: str
    seconds: str
    seed: str


def git(root: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """The soak often runs as root, in a checkout that an ordinary user owns."""
    return subprocess.run(["git", "-c", f"safe.directory={root}", *words], cwd=root, capture_output=True, text=True)


def current_commit(root: Path) -> str:
    """The commit ends with -dirty if a file has changed since."""
    return git(root, "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*").stdout.strip() or "unknown"


class SoakRecord:
    """With `since`, only the results on that commit and its descendants count."""

    def __init__(self, path: Path, root: Path, since: str = "") -> None:
        self.path, self.root, self.since = path, root, since
        if since and git(root, "rev-parse", "--verify", f"{since}^{{commit}}").returncode != 0:
            sys.exit(f"SINCE={since} is no commit of this clone")

        results = sorted(self.read(), key=lambda result: result.ended)
        counted = set(filter(self.counts, {result.commit for result in results}))
        self.latest = {result.job: result for result in results if result.commit in counted}

    def read(self) -> list[Result]:
        results = []
        for number, line in enumerate(self.path.read_text().splitlines() if self.path.exists() else [], 1):
            match = LINE.fullmatch(line.strip())
            if match:
                results.append(Result(*match.groups()))
            elif line.strip():
                sys.exit(f"{self.path}:{number}: this line is no result of the soak. Correct it or delete it: {line}")
        return results

    def counts(self, commit: str) -> bool:
        if not self.since:
            return True
        return git(self.root, "merge-base", "--is-ancestor", self.since, commit.removesuffix("-dirty")).returncode == 0

    def add(self, job: str, outcome: str, commit: str, seconds: float, seed: int | None) -> None:
        ended = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        result = Result(ended, outcome, job, commit, f"{seconds:.0f}", "-" if seed is None else str(seed))
        assert LINE.fullmatch(" ".join(result)), result

        self.path.parent.mkdir(parents=True, exist_ok=True)
        with self.path.open("a") as file:
            print(*result, file=file)
        self.latest[job] = result

    def has_passed(self, job: str) -> bool:
        """A failure cancels an earlier pass."""
        return job in self.latest and self.latest[job].outcome == "passed"

    def turn_of(self, job: str) -> tuple[bool, str]:
        """Sorts the jobs: first those without a result, then the failed ones, then those that passed longest ago."""
        return self.has_passed(job), self.latest[job].ended if job in self.latest else ""

    def row_of(self, job: str) -> str:
        if job not in self.latest:
            return f"not run  {job}"
        result = self.latest[job]
        seed = "" if result.seed == "-" else f"  seed {result.seed}"
        return f"{result.outcome:8} {job:32} {result.commit}  {result.ended[:10]} {result.seconds:>5} s{seed}"
