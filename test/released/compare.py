"""Runs generated programs on releases and on a newer tree, step by step, and reports where the tree differs.
README.md has the rules."""

import argparse
import contextlib
import importlib.util
import math
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from textwrap import indent

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test/harness"))

from allowed import Difference, parts_that_differ, reason_for  # noqa: E402
from catalogues import CATALOGUES, catalogue  # noqa: E402
from generators import KINDS, generate  # noqa: E402
from outcomes import Outcome  # noqa: E402
from programs import ACCESS, Program, Step  # noqa: E402
from releases import releases_since  # noqa: E402
from sides import Side  # noqa: E402
from traffic import DATA_PATHS, START_PAGE  # noqa: E402

OLDEST_RELEASE = "0.6.0"  # The programs need its features.
STORIES_BETWEEN_RESETS = 12  # More would leave few documents and declarations.
DIFFERENCES_SHOWN = 4  # of one step
MISTAKES_OF_GENERATORS = {"SyntaxError", "NameError", "ReferenceError", "ModuleNotFoundError"}
# Users upgrade nodes and commands at different times. Each mixture has a pattern for the steps that it cannot run.
MIXTURES = {
    "old-commands": r"(coracle (history|undo)|@undo) .*\$DATA",  # They cannot read a newer log.
    "old-nodes": "coracle upgrade --finish",
    "unfinished": "coracle upgrade --finish",
}


class Comparison:
    def __init__(self, sides: list[Side], mixture: str | None, is_verbose: bool) -> None:
        self.mixture, self.is_verbose = mixture, is_verbose
        self.steps_n = self.failures_n = 0
        self.reasons: Counter[str] = Counter()
        # A release gets 403 for a hidden route, since 0.7.0 asks for half a minute if it gets a page.
        sides[-1].proxy.other_response = START_PAGE

    def run_program(self, program: Program, wanted: list[Side]) -> None:
        with contextlib.ExitStack() as running:
            for side in wanted:
                side.start(program)
                running.callback(side.stop)
            sides = [side for side in wanted if side.set_up(program)]
            assert wanted[-1] in sides, f"the new tree refuses the set-up of {program.name}"
            assert sides == wanted or program.schema == "table", f"a release refuses the set-up of {program.name}"
            if len(sides) == 1:
                return
            first_backup = sides[0].backup
            for number, story in enumerate(program.stories):
                for side in sides:
                    if number % STORIES_BETWEEN_RESETS == 0:
                        side.restore(first_backup)
                    side.begin_story()
                last_reset = None
                for step in story:
                    if last_reset == (step, sides[0].lines):
                        continue
                    if self.mixture and re.match(MIXTURES[self.mixture], step.text):
                        continue
                    if all(side.can_fill(step) for side in sides):
                        try:
                            self.run_step(program, story, step, sides)
                        except (AssertionError, OSError, subprocess.TimeoutExpired) as error:
                            self.report(program, story, step, [f"The program cannot continue: {error}"])
                            return
                    if step.is_reset:
                        last_reset = (step, sides[0].lines)

    def run_step(self, program: Program, story: list[Step], step: Step, sides: list[Side]) -> None:
        self.steps_n += 1
        time.sleep(0.001)  # Each step's timestamps differ from those before.
        outcomes: list[Outcome] = []
        for side in sides:
            side.proxy.loses_response = program.access == "lossy"
            side.proxy.passed_paths = None
            if program.access == "narrow" and (worked := [each for each in outcomes if each.status == "ok"]):
                side.proxy.passed_paths = DATA_PATHS | {route.split()[1] for route in worked[0].routes}
            outcomes.append(side.run(step))
        *olds, new = outcomes
        # All sides would fail alike, and the step would compare nothing.
        assert new.status not in MISTAKES_OF_GENERATORS, f"the step is no valid program: {new.message}"
        if self.is_verbose:
            print(f"{step}\n  => {new}\n")

        # A release's protocol version keeps the order of its reads, in which some pairs differ.
        has_old_protocol = self.mixture in ("old-nodes", "unfinished")
        complaints = [] if has_old_protocol else list(faults_of_pair(step, sides[-1], new))
        for position, (side, old) in enumerate(zip(sides, olds)):
            released = [part for later in olds[position + 1:] for part in parts_that_differ(step, old, later)]
            parts = list(parts_that_differ(step, old, new))
            differences = [Difference(program, step, old, new, *each, released) for each in parts]
            reasons = [reason_for(each, side.name) for each in differences]
            self.reasons.update({f"{side.name}: {reason}" for reason in reasons if reason})
            for path, was, now in [part for part, reason in zip(parts, reasons) if not reason][:DIFFERENCES_SHOWN]:
                complaints.append(f"{path}\n  {side.name}: {was!r:.500}\n  new:   {now!r:.500}")
        if complaints:
            messages = [f"{side.name} says: {each.message:.500}" for side, each in zip(sides, outcomes) if each.message]
            self.report(program, story, step, complaints + messages)

        # All sides continue with the same data, so that one difference causes no others. Generated ids are copied too,
        # since they decide the order of lists. Every version can read the oldest one's backup.
        if any(old.stored != new.stored for old in olds) or sides[0].has_new_ids:
            backup = sides[0].backup
            for side in sides:
                side.restore(backup)
            level_counters(sides)

    def report(self, program: Program, story: list[Step], step: Step, complaints: list[str]) -> None:
        self.failures_n += 1
        print(f"FAILED {program.name}, schema: {program.schema}, at {ACCESS[program.access]}")
        stands_alone = step is story[0] or program.name in CATALOGUES
        beginning = next((each for each in story if each.pair), story[0])
        shown = f"{step}" if stands_alone or step is beginning else f"{beginning}\n...\n{step}"
        print(indent(shown, "  | "), indent("\n".join(complaints), "  "), "", sep="\n", flush=True)


def level_counters(sides: list[Side]) -> None:
    """A restore lowers no counter of serial ids. So the sides that are behind skip the ids that another has used."""
    for table, counter in sorted({each for side in sides for each in side.counters().items()}):
        for side in sides:
            if side.counters().get(table, counter) < counter:
                side.skip_ids(table, counter)


def faults_of_pair(step: Step, side: Side, outcome: Outcome) -> Iterator[str]:
    """allowed.py judges each call alone. So it may excuse a change of one call that the other has not followed."""
    if step.pair not in ("reread", "write") or outcome.status != "ok" or side.read_ids is None:
        return
    taken = outcome.written_ids() if step.pair == "write" else outcome.read_ids()
    if sorted(taken) != sorted(side.read_ids):
        yield f"pair\n  read before: {sorted(side.read_ids)}\n  taken now:   {sorted(taken)}"


def names_of(kind: str, seed: int = 1, scale: float = 1) -> list[str]:
    return [f"{kind}-{seed}-{number}" for number in range(math.ceil(KINDS[kind].programs_n * scale))]


def built_releases(build: Path, last_n: int) -> list[tuple[Path, Path]]:
    """Returns the source and the program of the last releases, or of all for 0. It builds each once."""
    trees = []
    for release in releases_since(OLDEST_RELEASE)[-last_n:]:
        script = ROOT / "test/cluster/upgrade/old_binary.sh"
        binary = Path(subprocess.check_output([script, build, release.version], text=True).strip())
        trees.append((binary.parents[1] / "source", binary))
    return trees


def mix(sides: list[Side], mixture: str | None) -> None:
    *_, release, new = sides
    if mixture == "old-commands":
        new.commands = release.binary
    elif mixture == "old-nodes":
        new.binary = release.binary
    elif mixture == "unfinished":
        for side in sides:
            side.founder = side.binary  # All sides restart, so that their terms agree.
        new.founder = release.binary


def version_of(binary: Path) -> str:
    return re.search(r"\d+\.\d+\.\d+", subprocess.check_output([binary, "version"], text=True))[0]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    tree = {"nargs": 2, "metavar": ("SOURCE", "PROGRAM"), "type": lambda path: Path(path).resolve()}
    kinds = [*KINDS, "catalogues"]
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"a report's program, or a kind: {', '.join(kinds)}")
    parser.add_argument("--old", action="append", help="in place of releases.txt; repeat it, the oldest first", **tree)
    parser.add_argument("--last", type=int, default=0, metavar="N", help="only the last N releases of releases.txt")
    parser.add_argument("--new", help="in place of this tree", **tree)
    parser.add_argument("--mixed", choices=MIXTURES, help="puts a part of the last release into the new side")
    parser.add_argument("--build", type=Path, default=ROOT / "build/release", help="this tree's build folder")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of programs")
    parser.add_argument("--verbose", action="store_true", help="prints each step, and its outcome on the new tree")
    options = parser.parse_args()
    if not importlib.util.find_spec("sqlmodel"):
        if any(name.startswith("sqlmodel") for name in options.names):
            parser.error("this Python lacks SQLModel; use the one of `make test-pydantic`")
        kinds.remove("sqlmodel")
    names = []
    for name in options.names or kinds:
        if name in KINDS:
            names += names_of(name, options.seed, options.scale)
        elif name == "catalogues":
            names += CATALOGUES
        elif name in CATALOGUES or re.fullmatch(rf"({'|'.join(KINDS)})-\d+-\d+", name):
            names.append(name)
        else:
            parser.error(f"{name} is neither a kind nor a program such as python-1-7")

    releases = options.old or built_releases(options.build, options.last)
    trees = [(version_of(binary), source, binary) for source, binary in releases]
    trees.append(("new", *(options.new or (ROOT, options.build.resolve() / "coracle"))))
    with tempfile.TemporaryDirectory(prefix="coracle-released-") as folder:
        sides = [Side(*each, Path(folder, str(number))) for number, each in enumerate(trees)]
        mix(sides, options.mixed)
        comparison = Comparison(sides, options.mixed, options.verbose)
        for name in names:
            if name in CATALOGUES:
                comparison.run_program(catalogue(name), sides[-2:])  # They follow the last release's manual.
            else:
                comparison.run_program(generate(name), sides)
        for side in sides:
            side.close()
    for reason, count in sorted(comparison.reasons.items()):
        print(f"{count:5} allowed against {reason}")
    print(f"{len(names)} programs, {comparison.steps_n} steps, {comparison.failures_n} failed")
    return 1 if comparison.failures_n else 0


if __name__ == "__main__":
    sys.exit(main())
