"""Runs the checks of a release that continuous integration leaves out: release_check.py BUILD [STEP...]

`make release-check` builds the tests first. Every seed is fixed, so a repeat finds nothing new; soak.py searches with
fresh ones. STEP chooses the steps whose names begin so. To repeat all, delete BUILD/release-check."""

import os
import subprocess
import sys
from pathlib import Path

from steps import Command, Runner, Suite, list_tests

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test"))

import long_runs  # noqa: E402

FIXED_SEEDS = Path(__file__).with_name("fixed_seeds.txt")
MODEL_TESTS = "clients/sdk/test_*model*.py"
TORTURE_SEED, TORTURE_SCALE = 1, 0.02
# These show that the runner of mutants works. The soak tries all.
MUTANTS = """duplicate_vote_counted replay_moves_an_address clients_take_all_descriptors writes_to_anybody
    broken_chain_stays_a_base check_ignores_drops"""


def make(build: Path, *words: str) -> list[str]:
    """Make would pass on the ARGS of `make release-check`, which name steps. An ARGS among the words still wins."""
    return ["make", "--no-print-directory", f"BUILD={build}", "ARGS=", *words]


def files(*patterns: str) -> list[str]:
    """Returns the files of test/ that match, relative to the project."""
    return sorted(str(file.relative_to(ROOT)) for pattern in patterns for file in (ROOT / "test").glob(pattern))


def fixed_runs(file: Path) -> list[tuple[str, int, float, str]]:
    rows = [line.split() for line in file.read_text().splitlines() if line and not line.startswith("#")]
    return [(name, int(seed), float(scale), part[0] if part else "") for name, seed, scale, *part in rows]


def torture(build: Path, name: str, seed: int, scale: float, part: str) -> Command:
    steps = long_runs.all_runs(build / "release", scale, seed)[name]
    paths = {Path(word) for step in steps for word in [*step.command, *step.files]}
    own_files = [str(path.relative_to(ROOT)) for path in paths if path.is_relative_to(ROOT / "test") and path.is_file()]
    title = f"torture {name}" if seed == TORTURE_SEED else f"torture {name} {seed}"
    words = make(build, "torture", f"NAME={name}", f"SEED={seed}", f"SCALE={scale}", f"PART={part}")
    return Command(title, words, own_files)


def steps_of(build: Path) -> list[Command | Suite]:
    release, jobs = build / "release", int(os.environ.get("JOBS", "2"))
    # The tests find only the programs that the set-up installs.
    only_installed = ["python3", str(ROOT / "test/programs.py"), "all"]
    architecture = subprocess.run(["dpkg", "--print-architecture"], stdout=subprocess.PIPE, text=True).stdout.strip()
    static = build / f"static-{architecture}"
    runs = [(name, TORTURE_SEED, TORTURE_SCALE, "") for name in long_runs.all_runs(release, 1, 1)]
    runs += fixed_runs(FIXED_SEEDS)
    # The first steps leave a processor idle, which the builds of the last ones use. Those must not run in
    # build/release, where the tortures call Ninja.
    return [
        Command("bench", make(build, "bench", "NAME=previous"), ["test/bench/previous.py"]),
        *(torture(build, *run) for run in runs),
        Command("surroundings", make(build, "test-surroundings", f"SEED={TORTURE_SEED}"),
                ["test/cluster/clients/surroundings.py", "test/clients/surroundings/package.json"]),
        Command("guest", make(build, "test-guest", f"SEED={TORTURE_SEED}"), files("guest/*.sh", "guest/*.py")),
        Command("mutants", make(build, "mutants", f"ARGS={' '.join(MUTANTS.split())}"), ["test/mutants/run.py"]),
        Command("workflow", make(build, "lint-workflow"), [".github/workflows/readme.yml"]),
        Command("pydantic", make(build, "test-pydantic"), files(MODEL_TESTS, "cluster/data/test_strict_models.py")),
        # Continuous integration runs these only as an ordinary user.
        Suite("quick", release, ("quick",), launcher=only_installed, jobs=3 * jobs),
        Suite("long", release, ("long",), launcher=only_installed, jobs=3 * jobs),
        Command("dist", make(build, "test-archives"), files("dist/run.sh", "dist/test_*.py"),
                build=make(build, "dist", "CHECK=no")),
        # The tests look for their checker beside the program.
        Suite("static", release, ("quick",), "cluster", jobs=3 * jobs,
              build=["ln", "-sf", "../release/coracle-linearize", f"{static}/"],
              launcher=["env", f"CORACLE_TESTED={static}/coracle", *only_installed]),
        Suite("asan", build / "asan", ("quick", "medium"), "unit", build=make(build, "build-asan"), jobs=jobs),
        # ThreadSanitizer ends at once where the kernel spreads addresses wider than it knows.
        Suite("tsan", build / "tsan", ("quick", "medium", "long"), "threads", build=make(build, "build-tsan"),
              launcher=["setarch", "-R", *only_installed], jobs=3 * jobs),
        # The suites would build the last release too, but only once the processors are busy.
        Suite("clients", release, ("long",), "clients", "clients", jobs=2 * jobs,
              build=["test/cluster/upgrade/old_binary.sh", str(release)]),
    ]


def main(folder: str, *names: str) -> int:
    build = Path(folder).resolve()
    steps = steps_of(build)
    for name in names:
        if not any(step.name.startswith(name) for step in steps):
            sys.exit(f"There is no step {name}. The steps are: {', '.join(step.name for step in steps)}")
    all_tests = list_tests(build / "release", "all") + list_tests(build / "release", "clients")
    return 0 if Runner(ROOT, build / "release-check", steps, all_tests).run(list(names)) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
