"""Lists the jobs of the soak. Each has its full scale, and should end within 30 minutes on two cores.

Longer work is split into parts, each of which is a job. Parts pass on different machines and commits. So each part
builds what it needs, and a new test or mutant moves no other one into another part."""

import zlib
from pathlib import Path
from typing import NamedTuple

from release_check import ROOT, long_runs, make

MUTANT_PARTS = 4
# The options of ctest that split the tests with processes.
CLUSTER_PARTS = {
    "short": "-LE long",
    "long-1": "-L long -R '^cluster_[a-l]'",
    "long-2": "-L long -R '^cluster_[^a-l]'",
}
PAUSED_CLIENT_PARTS = {
    "medium": "-L medium",
    "long-1": "-L long -R '^clients_[a-o]'",
    "long-2": "-L long -R '^clients_[^a-o]'",
}
# These run whole Debian systems, which were not written to survive a pause.
NEVER_PAUSED = "clients_package_.*"


class Job(NamedTuple):
    name: str
    words: list[str]
    torture: str | None = None  # its name, if the job is a torture; it then gets SEED
    part: str = ""  # of that torture


def torture_jobs(build: Path) -> list[Job]:
    jobs = []
    for name, steps in long_runs.all_runs(build / "release", 1, 1).items():
        for part in long_runs.parts_of(steps) or [""]:
            title = f"torture-{name}-{part}" if part else f"torture-{name}"
            jobs.append(Job(title, make(build, "torture", f"NAME={name}", f"PART={part}"), name, part))
    return jobs


def mutant_jobs(build: Path) -> list[Job]:
    parts: list[list[str]] = [[] for _ in range(MUTANT_PARTS)]
    for file in sorted((ROOT / "test/mutants").glob("*.txt")):
        parts[zlib.crc32(file.stem.encode()) % MUTANT_PARTS].append(file.stem)
    return [
        Job(f"mutants-{number}", make(build, "mutants", f"ARGS={' '.join(names)}"))
        for number, names in enumerate(parts, 1)
    ]


def disturbed_jobs(build: Path) -> list[Job]:
    """These repeat the tests with processes, while single processes hesitate, or while all stand still."""
    paused_clients = make(build, "test-paused", "PAUSED=test-clients", f"LEFT_OUT={NEVER_PAUSED}")
    return [
        *(Job(f"jitter-{part}", make(build, "jitter", f"ARGS={tests}")) for part, tests in CLUSTER_PARTS.items()),
        Job("paused-medium", make(build, "test-paused", "PAUSED=test-medium")),
        *(Job(f"paused-clients-{part}", [*paused_clients, f"ARGS={tests}"])
          for part, tests in PAUSED_CLIENT_PARTS.items()),
    ]


def dist_jobs(build: Path) -> list[Job]:
    """Together, these do what `make dist` does."""
    dist = make(build, "CHECK=no", "dist")
    return [
        Job("dist-archives", [*dist, "test-archives"]),
        *(Job(f"dist-{part}", [*dist, "test-static", f"ARGS={tests}"]) for part, tests in CLUSTER_PARTS.items()),
    ]


def fuzz_jobs(build: Path) -> list[Job]:
    names = sorted(file.stem.removeprefix("fuzz_") for file in (ROOT / "test/fuzz").glob("fuzz_*.c"))
    return [Job(f"fuzz-{name}", make(build, "fuzz", f"NAME={name}")) for name in names]


def jobs_of(build: Path) -> list[Job]:
    """A first soak takes them in this order."""
    return [
        *torture_jobs(build),
        *mutant_jobs(build),
        Job("newcomer", ["test/debian/newcomer.sh", str(build / "release"), "trixie", "all"]),
        Job("guest", make(build, "test-guest", "CUTS=20")),  # the Makefile takes its seed from the clock
        Job("asan", make(build, "test-asan")),
        Job("lint", make(build, "lint")),
        Job("old-toolchain", make(build, "test-old-toolchain")),
        Job("benchmarks", make(build, "test-benchmarks")),
        *dist_jobs(build),
        *disturbed_jobs(build),
        *fuzz_jobs(build),
    ]
