"""Runs a list of steps, goes on after a failure, and skips what has passed for the same files.

A step is one command, or a *suite* of ctest's tests. The record has a fingerprint for each command and each test that
has passed, and is saved at once. So an interrupted run continues where it stopped.

Many tests wait more than they compute. So the builds that later steps need run beside them, one after the other, at the
lowest priority."""

import hashlib
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from inputs import Inputs, Tree

TIERS = ("quick", "medium", "long")
CTEST_PASSED = re.compile(r" *\d+/\d+ Test +#\d+: (\S+) \.* +Passed +[\d.]+ sec")


class Command(NamedTuple):
    name: str
    words: list[str]
    own_files: list[str] | None = None  # relative to the project; None: every file can affect it
    build: list[str] = []  # builds what the command needs


class Suite(NamedTuple):
    """The tests of a build folder that have one of the tiers, and `label` if that is given."""

    name: str
    folder: Path
    tiers: tuple[str, ...]
    label: str | None = None
    configuration: str = "all"
    build: list[str] = []  # builds the tests' programs
    launcher: list[str] = []  # stands in front of ctest
    jobs: int = 1


class Test(NamedTuple):
    name: str
    number: int
    command: list[str]
    properties: dict[str, Any]

    def list_of(self, name: str) -> list[str]:
        return self.properties.get(name, [])

    def own_files(self, tree: Tree) -> set[Path]:
        words = self.command + self.list_of("REQUIRED_FILES")
        return tree.files_named_by(words, Path(self.properties["WORKING_DIRECTORY"]))


def list_tests(folder: Path, configuration: str) -> list[Test]:
    """A test whose program is not built yet has no command."""
    command = ["ctest", "--test-dir", str(folder), "-C", configuration, "--show-only=json-v1"]
    listed = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)["tests"]
    return [
        Test(test["name"], number, test.get("command", []),
             {each["name"]: each["value"] for each in test["properties"]})
        for number, test in enumerate(listed, 1)
    ]


class Record:
    """A JSON object in a file. An interruption leaves the old version or the new one."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.values: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {}

    def set(self, name: str, value: Any) -> None:
        self.values[name] = value
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.with_suffix(".new").write_text(json.dumps(self.values, indent=1))
        os.replace(self.path.with_suffix(".new"), self.path)


def run_logged(words: list[str], folder: Path, log: Path, take_line: Callable[[str], None] = lambda _: None) -> bool:
    """Shows the command's output, and appends it to the log. Returns True if the command succeeds."""
    log.parent.mkdir(parents=True, exist_ok=True)
    options: dict[str, Any] = dict(stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    with log.open("a") as file, subprocess.Popen(words, cwd=folder, text=True, errors="replace", **options) as process:
        assert process.stdout is not None
        for line in process.stdout:
            take_line(line)
            print(line, end="", flush=True)
            file.write(line)
    return process.returncode == 0


def digest_of(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


class Runner:
    """`all_tests` has the tests of every tier, since their own files concern no others."""

    def __init__(self, root: Path, folder: Path, steps: list[Command | Suite], all_tests: Iterable[Test]) -> None:
        self.root, self.folder, self.steps = root, folder, steps
        self.record = Record(folder / "passed.json")
        self.tree = Tree(root)
        own_files = set().union(*(test.own_files(self.tree) for test in all_tests))
        own_files |= {Path(name) for step in steps if isinstance(step, Command) for name in step.own_files or ()}
        self.inputs = Inputs(self.tree, own_files)
        self.is_interrupted = False

    def log_of(self, step: Command | Suite, ending: str = ".log") -> Path:
        return self.folder / (re.sub(r"\W", "-", step.name) + ending)

    def build(self, step: Command | Suite) -> bool:
        """Ctrl+C ends a build before the main thread can cancel the next ones, so they must not begin."""
        if self.is_interrupted:
            return False
        self.folder.mkdir(parents=True, exist_ok=True)
        with self.log_of(step, ".build.log").open("w") as log:
            options: dict[str, Any] = dict(stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
            status = subprocess.run(["nice", "-n", "19", *step.build], cwd=self.root, **options).returncode
        self.is_interrupted = status == -signal.SIGINT
        return status == 0

    def run_command(self, step: Command) -> tuple[bool, str]:
        if step.own_files is None:
            files = self.tree.fingerprint(self.tree.contents)
        else:
            files = self.inputs.fingerprint(set(map(Path, step.own_files)))
        fingerprint = digest_of(step.words, files)
        if self.record.values.get(step.name) == fingerprint:
            return True, "passed before"
        self.log_of(step).unlink(missing_ok=True)
        has_passed = run_logged(step.words, self.root, self.log_of(step))
        if has_passed:
            self.record.set(step.name, fingerprint)
        return has_passed, ""

    def fingerprints_of(self, tests: list[Test]) -> dict[str, str]:
        """A test that reads the results of others is repeated with them."""
        own = {
            test.name: digest_of(
                test.command, test.list_of("ENVIRONMENT"), self.inputs.fingerprint(test.own_files(self.tree)))
            for test in tests
        }
        return {test.name: digest_of([own[name] for name in (test.name, *test.list_of("DEPENDS"))]) for test in tests}

    def run_suite(self, step: Suite) -> tuple[bool, str]:
        self.log_of(step).unlink(missing_ok=True)
        tests = list_tests(step.folder, step.configuration)
        fingerprints = self.fingerprints_of(tests)
        passed = {name for name in fingerprints if self.record.values.get(f"{step.name}/{name}") == fingerprints[name]}
        names = {
            name for test in tests
            if set(step.tiers) & set(test.list_of("LABELS")) and step.label in (None, *test.list_of("LABELS"))
            for name in (test.name, *test.list_of("DEPENDS"))
        }
        if not names:
            return False, "it has no tests"
        due = [test for test in tests if test.name in names - passed]
        if not due:
            return True, f"all {len(names)} tests passed before"

        def take_line(line: str) -> None:
            if match := CTEST_PASSED.match(line):
                self.record.set(f"{step.name}/{match[1]}", fingerprints[match[1]])

        # A set-up that ran again could discard the results of tests that have passed.
        fixtures = [fixture for test in tests if test.name in passed for fixture in test.list_of("FIXTURES_SETUP")]
        words = [
            *step.launcher, "ctest", "--test-dir", str(step.folder), "-C", step.configuration, f"-j{step.jobs}",
            "--output-on-failure", "--no-label-summary", "--fixture-exclude-setup", f"^({'|'.join(fixtures)})$",
            "-I", ",".join(["0,0,0", *(str(test.number) for test in due)]),
        ]
        has_passed = run_logged(words, self.root, self.log_of(step), take_line)
        return has_passed, f"{len(due)} tests, and {len(names) - len(due)} passed before"

    def run_step(self, step: Command | Suite, build: Future[bool] | None) -> tuple[bool, str]:
        if build and not build.done():
            print(f"Waiting for its build, whose output is in {self.log_of(step, '.build.log')}", flush=True)
        if build and not build.result():
            return False, f"its build has failed; see {self.log_of(step, '.build.log')}"
        has_passed, note = self.run_command(step) if isinstance(step, Command) else self.run_suite(step)
        return has_passed, "; ".join(filter(None, [note, "" if has_passed else f"see {self.log_of(step)}"]))

    def run(self, names: list[str]) -> bool:
        """Runs the steps whose names begin with one of these, or all. Ends with each step's outcome and time."""
        steps = [step for step in self.steps if not names or step.name.startswith(tuple(names))]
        lines, has_failed, started = [], False, time.monotonic()
        builder = ThreadPoolExecutor(1)
        builds = {step.name: builder.submit(self.build, step) for step in steps if step.build}
        try:
            for step in steps:
                print(f"== {step.name}", flush=True)
                begun = time.monotonic()
                has_passed, note = self.run_step(step, builds.get(step.name))
                outcome = "ok" if has_passed else "FAILED"
                lines.append(f"{outcome:6} {time.monotonic() - begun:5.0f} s  {step.name}{note and ': '}{note}")
                has_failed |= not has_passed
        except KeyboardInterrupt:
            lines.append(f"Interrupted in {step.name}. The same command continues there.")
            has_failed = True
        finally:
            builder.shutdown(cancel_futures=True)
        print(f"== Steps, {time.monotonic() - started:.0f} s", *lines, sep="\n")
        return not has_failed
