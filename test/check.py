"""Builds and runs the tests of one file or of one module, for `make check`.

    check.py BUILD --test PATH       all cases of that file, also the long ones
    check.py BUILD --module NAME     the module's unit tests, and its files in cluster/modules.txt; no long cases

Ctest runs them, so they get the same environment as in their tier. BUILD/test/needs.txt has the targets that each
test needs; coracle_test() in CMakeLists.txt writes it."""

import argparse
import difflib
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent
sys.path.append(str(HERE / "tiers"))

from steps import Test, list_tests  # noqa: E402

MODULES = HERE / "cluster/modules.txt"
USAGE = "Choose the tests: make check TEST=PATH, or make check MODULE=NAME."


class Refusal(Exception):
    """Its text says what is wrong with the choice, and what to do."""


def unit_folders() -> dict[str, Path]:
    return {file.parent.name: file.parent for file in sorted(HERE.glob("unit/**/test_*.c"))}


def patterns_of_modules() -> dict[str, list[str]]:
    patterns: dict[str, list[str]] = {}
    for line in MODULES.read_text().splitlines():
        if line and not line.startswith("#"):
            module, *more = line.split()
            patterns.setdefault(module, []).extend(more)
    return patterns


def files_of_module(name: str) -> set[Path]:
    folders = unit_folders()
    if name not in folders:
        raise Refusal(f"There is no module {name}. The modules are: {' '.join(sorted(folders))}")
    with_processes = (file for each in patterns_of_modules().get(name, []) for file in MODULES.parent.glob(each))
    return {*folders[name].glob("test_*.c"), *with_processes}


def files_of(test: Test) -> set[Path]:
    """Returns the paths that the entry names. Words that are no path do no harm here."""
    words = test.command + test.list_of("REQUIRED_FILES")
    return {(Path(test.properties["WORKING_DIRECTORY"]) / word).resolve() for word in words if len(word) < 256}


def tests_of_module(build: Path, name: str) -> list[Test]:
    files = files_of_module(name)
    tests = (test for test in list_tests(build, "all") if "long" not in test.list_of("LABELS"))
    return [test for test in tests if files & files_of(test)]


def tests_of_file(build: Path, path: str) -> list[Test]:
    file = Path(path).resolve()
    if file.is_dir():
        raise Refusal(f"{path} is a folder. TEST takes one file, such as test/unit/base/test_bytes.c.")

    # Some suites of the clients repeat files of cluster/, which have entries of their own.
    candidates: set[Path] = set()
    for configuration in "all", "clients":
        listed = [(test, files_of(test)) for test in list_tests(build, configuration)]
        if tests := [test for test, files in listed if file in files and file.is_file()]:
            return tests
        candidates = candidates.union(*(files for _, files in listed))

    if file.exists():
        raise Refusal(f"No test runs {path}. If it has cases, test/README.md names the command for its folder.")
    names = {each.name: each for each in sorted(candidates) if each.is_relative_to(HERE) and each.is_file()}
    similar = difflib.get_close_matches(file.name, names, n=1, cutoff=0.8)
    if similar:
        raise Refusal(f"There is no file {path}. Did you mean {names[similar[0]].relative_to(ROOT)}?")
    raise Refusal(f"There is no file {path}. Give its path from the project's root.")


def targets_of(build: Path, tests: list[Test]) -> list[str]:
    needs = {name: targets for name, *targets in map(str.split, (build / "test/needs.txt").read_text().splitlines())}
    return sorted({target for test in tests for target in needs[test.name]})


def build_and_run(build: Path, tests: list[Test], ctest_options: list[str]) -> int:
    is_for_clients = any("clients" in test.list_of("LABELS") for test in tests)
    commands = []
    if is_for_clients:
        commands.append(["make", "--silent", "-C", str(ROOT), "test/clients/node_modules/.package-lock.json"])
    if targets := targets_of(build, tests):
        commands.append(["cmake", "--build", str(build), "--target", *targets])
    commands.append([
        "ctest", "--test-dir", str(build), "-C", "clients" if is_for_clients else "all", "--no-label-summary",
        "-R", f"^({'|'.join(test.name for test in tests)})$", *ctest_options,
    ])  # fmt: skip

    for command in commands:
        if subprocess.run(command, check=False).returncode != 0:
            return 1
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", type=Path)
    parser.add_argument("--test", metavar="PATH", default="")
    parser.add_argument("--module", metavar="NAME", default="")
    options, ctest_options = parser.parse_known_args()
    build = options.build.resolve()
    if bool(options.test) == bool(options.module):
        print(USAGE, f"The modules are: {' '.join(sorted(unit_folders()))}", file=sys.stderr)
        return 2

    # A new file gets its entry only when CMake has run again.
    if subprocess.run(["cmake", "--build", build, "--target", "build.ninja"], stdout=subprocess.DEVNULL).returncode:
        print(f"CMake has failed. To see why, run: cmake {os.path.relpath(build)}", file=sys.stderr)
        return 1

    try:
        tests = tests_of_file(build, options.test) if options.test else tests_of_module(build, options.module)
    except Refusal as refusal:
        print(refusal, file=sys.stderr)
        return 2
    return build_and_run(build, tests, ctest_options)


if __name__ == "__main__":
    sys.exit(main())
