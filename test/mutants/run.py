#!/usr/bin/env python3
"""Puts known bugs back in, one at a time, and shows that the tests find each. Exits with 1 if one is not caught.

    run.py BUILD               all of them
    run.py BUILD NAME...       these; a single one is tried in all of its places
    run.py BUILD --sample N    N of them, evenly spread over the sorted names
    run.py --check-applies     builds nothing: does each mutant still fit the tree?

BUILD is a Ninja folder in which the tests are built and up to date. Its commands are repeated for the files that a
mutant changes, into a temporary folder. Neither BUILD nor the source tree is written to. README.md has the format."""

import argparse
import contextlib
import functools
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SEEDS = int(os.environ.get("CORACLE_MUTANT_SEEDS", "500"))
JOBS = int(os.environ.get("JOBS", "2"))
# A bug may be an endless loop that takes memory. These limits count processor time, so that a busy machine catches
# nothing by being slow. Real time is limited to five times as much, for a test that sleeps for ever.
TEST_PROCESSOR_S, SIM_PROCESSOR_S = 60, 60 + SEEDS
MEMORY_KIB = 1 << 20
PLACE = re.compile(r"scenario \w+|unit test_[a-z]+_\w+|sim( \w+)?|process \w+/test_\w+\.py( .+)?")
CHANGE = re.compile(r"^<<<<\n(.*?)^====\n(.*?)^>>>>$", re.M | re.S)
OUTPUT = re.compile(r" (?:-o|qc) (\S+)")  # in a command of the compiler, the linker or ar
DEPENDENCY_FILE = re.compile(r" -MD -MT \S+ -MF \S+| (?:-Wl,|-Xlinker )--dependency-file=\S+")
# This pattern finds the failure in the output of the simulator, a unit test, a scenario or a process test.
REASON = re.compile(r"^seed \d+, after .*|(?<=\[  FAILED  \] )[a-z]\w+$|\w+\.txt:\d+|(?<=\.py::)test_\S+", re.M)


class Unfit(Exception):
    """A mutant cannot be tried."""


def run(command: str, folder: Path, limit_s: int = 900) -> tuple[int, str]:
    """Returns the exit status and the output of a shell command. No process of it stays behind."""
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        process = subprocess.Popen(
            command, shell=True, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            start_new_session=True,
        )  # fmt: skip
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(limit_s)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        status = process.wait()
        output.seek(0)
        return status, output.read()


def output_of(command: str, folder: Path) -> str:
    status, output = run(command, folder)
    if status != 0:
        sys.exit(f"`{command}` failed in {folder}: {output}")
    return output


@functools.cache
def sources() -> dict[Path, str]:
    return {path.relative_to(ROOT): path.read_text() for path in (ROOT / "src").rglob("*.[ch]")}


def read_mutant(name: str) -> tuple[list[str], dict[Path, str]]:
    """Returns the places to look in, with the slow simulator last, and the new texts of the files that change."""
    text = (HERE / f"{name}.txt").read_text()
    places, changes = re.findall(r"^Look: (.+)$", text, re.M), CHANGE.findall(text)
    if not (re.search(r"^Pitfall: .", text, re.M) and places and all(map(PLACE.fullmatch, places)) and changes):
        raise Unfit("it needs a Pitfall, a Look and a change, in the format of test/mutants/README.md")
    changed: dict[Path, str] = {}
    for old, new in changes:
        pattern = re.compile(r"(?<!\S)" + r"\s+".join(map(re.escape, old.split())) + r"(?!\S)")
        longest = max(old.split(), key=len)  # a search for one word is fast, and few files have it
        texts = {path: text for path, text in (sources() | changed).items() if longest in text}
        matches = [(path, match) for path, text in texts.items() for match in pattern.finditer(text)]
        if len(matches) != 1:
            raise Unfit(f"these lines occur {len(matches)} times in src/: {' '.join(old.split())}")
        path, match = matches[0]
        changed[path] = texts[path][:match.start()] + new.strip() + texts[path][match.end():]
    return sorted(places, key=lambda place: place.startswith("sim")), changed


def test_of(place: str) -> tuple[str, str]:
    """Returns the build target of a place's program, and its arguments."""
    kind, _, name = place.partition(" ")
    if kind == "scenario":
        return "coracle-scenario", shlex.quote(str(ROOT / f"test/scenario/{name}.txt"))
    if kind == "sim":
        return "coracle-sim", f"--workload {name or 'mixed'} --jobs {JOBS} --first {SEEDS}"
    if kind == "process":
        file, _, expression = name.partition(" ")
        return "coracle", shlex.join([str(ROOT / "test/cluster" / file), "-k", expression])
    _, module, group = name.split("_", 2)  # test_MODULE_GROUP is a group of the program unit_MODULE
    return f"unit_{module}", group


class Build:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.objects_of: dict[Path, set[str]] = {}  # the objects that a source or header is compiled into
        resolve = functools.cache(lambda file: (folder / file).resolve())  # ccache makes the paths relative
        for paragraph in output_of("ninja -n -t deps", folder).strip().split("\n\n"):  # without -n it may write logs
            head, *files = paragraph.split("\n    ")
            for file in files:
                self.objects_of.setdefault(resolve(file), set()).add(head.partition(":")[0])
        cache = (folder / "CMakeCache.txt").read_text()
        self.python = re.findall(r"^CORACLE_PYTHON:\w+=(.*)", cache, re.M)[0]  # the one that has pytest
        # The commands spell the tree's path as CMake was given it, perhaps with symbolic links.
        self.root = Path(re.findall(r"CMAKE_HOME_DIRECTORY:\w+=(.*)", cache)[0])
        if self.root.resolve() != ROOT:
            sys.exit(f"{folder} was built from {self.root}, not from {ROOT}")

    @functools.cache
    def commands(self, target: str) -> dict[str, str]:
        """Returns the commands that build a program, by their outputs. Each follows its inputs; the program is last."""
        lines = output_of(f"ninja -n -t commands {target}", self.folder).splitlines()
        return {found[1]: DEPENDENCY_FILE.sub("", line) for line in lines if (found := OUTPUT.search(line))}

    def program(self, target: str) -> Path:
        return self.folder / list(self.commands(target))[-1]

    def mutated_program(self, target: str, changed: dict[Path, str], scratch: Path) -> Path:
        """Makes the objects, libraries and the program that depend on the changed files, at their paths in scratch."""
        objects = {name for path in changed for name in self.objects_of.get(ROOT / path, ())}
        if objects.isdisjoint(self.commands(target)):
            raise Unfit(f"it changes nothing that {target} is built from")
        remade: dict[str, Path] = {}
        for output, command in self.commands(target).items():
            if output in objects:
                command = command.replace(f"{self.root}/src", f"{scratch}/src") + " -O1 -g0 -w"
            elif remade.keys().isdisjoint(command.split()):
                continue
            remade[output] = scratch / "built" / output
            if remade[output].exists():
                continue
            remade[output].parent.mkdir(parents=True, exist_ok=True)
            status, said = run(re.sub(r"\S+", lambda word: str(remade.get(word[0], word[0])), command), self.folder)
            if status != 0:
                raise Unfit(f"it does not compile:\n{said[-1000:]}")
        return remade[list(self.commands(target))[-1]]

    def run_test(self, program: Path, arguments: str, folder: Path) -> tuple[int, str]:
        command = shlex.quote(str(program))
        if program.name == "coracle":
            pytest = [self.python, "-B", "-m", "pytest", "--exitfirst", f"--basetemp={folder / 'pytest'}"]
            command = f"env CORACLE_BIN={command} {shlex.join(pytest)}"
        limit_s = SIM_PROCESSOR_S if program.name == "coracle-sim" else TEST_PROCESSOR_S
        limits = f"ulimit -c 0; ulimit -v {MEMORY_KIB}; ulimit -t {limit_s}"
        return run(f"{limits}; exec {command} {arguments}", folder, 5 * limit_s)

    @functools.cache
    def passes(self, target: str, arguments: str) -> bool:
        with tempfile.TemporaryDirectory(prefix="coracle-mutant-") as scratch:
            return self.run_test(self.program(target), arguments, Path(scratch))[0] == 0


def look(build: Build, place: str, changed: dict[Path, str], scratch: Path) -> str | None:
    """Returns how the test of this place fails with the changes, or None if it passes."""
    target, arguments = test_of(place)
    if not build.program(target).exists():
        raise Unfit(f"{build.program(target)} is not built: run `make everything`")
    status, said = build.run_test(build.mutated_program(target, changed, scratch), arguments, scratch)
    if status == 0:
        return None
    if seed := re.search(r"^FAILED: seed (\d+)", said, re.M):
        arguments = arguments.replace(f"--first {SEEDS}", f"--seed {seed[1]} --hash")
    if not build.passes(target, arguments):
        raise Unfit(f"`{target} {arguments}` fails without the mutant too")
    reason = REASON.search(said) or seed
    return f"{place} ({reason[0][:150] if reason else f'status {status}'})"


def try_mutant(build: Build, name: str, everywhere: bool) -> tuple[bool, str]:
    """Returns whether the mutant was caught, and where or why not."""
    found: dict[str, str | None] = {}
    try:
        places, changed = read_mutant(name)
        with tempfile.TemporaryDirectory(prefix="coracle-mutant-") as folder:
            scratch = Path(folder)
            # The whole folder is needed, since the compiler first looks for a header beside the file that includes it.
            shutil.copytree(ROOT / "src", scratch / "src")
            for path, text in changed.items():
                (scratch / path).write_text(text)
            for place in places:
                found[place] = look(build, place, changed, scratch)
                if found[place] and not everywhere:
                    break
    except Unfit as error:
        return False, str(error)
    return any(found.values()), "; ".join(how or f"not by {place}" for place, how in found.items())


def try_all(build: Build, names: list[str]) -> int:
    began, escaped = time.monotonic(), 0
    with ThreadPoolExecutor(JOBS) as pool:
        for name, (caught, text) in zip(names, pool.map(lambda n: try_mutant(build, n, len(names) == 1), names)):
            print(f"{'caught ' if caught else 'ESCAPED'} {name}: {text}", flush=True)
            escaped += not caught
    print(f"{len(names) - escaped} of {len(names)} caught, in {time.monotonic() - began:.0f} s")
    return 1 if escaped else 0


def check_applies(names: list[str]) -> int:
    status = 0
    for name in names:
        try:
            read_mutant(name)
        except Unfit as error:
            print(f"test/mutants/{name}.txt does not fit: {error}")
            status = 1
    return status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", nargs="?", type=Path)
    parser.add_argument("names", metavar="NAME", nargs="*")
    parser.add_argument("--sample", metavar="N", type=int)
    parser.add_argument("--check-applies", action="store_true")
    options = parser.parse_intermixed_args()
    known = sorted(path.stem for path in HERE.glob("*.txt"))
    if unknown := sorted(set(options.names) - set(known)):
        parser.error(f"there is no {unknown[0]}.txt in {HERE}")
    names = options.names or known
    if options.sample is not None:
        if options.sample < 1:
            parser.error("--sample must be at least 1")
        names = names[::max(1, len(names) // options.sample)][:options.sample]
    if options.check_applies:
        return check_applies(names)
    if options.build is None or not (options.build / "build.ninja").exists():
        parser.error("BUILD must be a build folder, such as build/release after `make everything`")
    return try_all(Build(options.build.resolve()), names)


if __name__ == "__main__":
    sys.exit(main())
