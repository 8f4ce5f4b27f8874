"""Goal: no test is lost between the tiers, and the release check continues where it stopped and repeats only what a
change can affect. Method: the real tests' labels; then a small project with real ctest."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import release_check
import soak_jobs
from inputs import Inputs, Tree
from steps import TIERS, Command, Suite, list_tests

ROOT = release_check.ROOT
BUILD = Path(os.environ["BUILD"]).resolve()
pytestmark = pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone")

# ---- The project's tests ----


@pytest.fixture(scope="module")
def tests():
    return list({test.name: test for name in ("all", "clients") for test in list_tests(BUILD, name)}.values())


def tier_of(test):
    (tier,) = set(test.list_of("LABELS")) & set(TIERS)
    return tier


def test_each_test_has_one_tier_that_something_runs(tests, builds):
    """.ci/run runs the quick and medium tests, and the release check runs the long ones."""
    suites = [step for step in release_check.steps_of(builds) if isinstance(step, Suite)]
    in_release_check = {
        test.name for suite in suites if suite.name in ("long", "clients")
        for test in list_tests(BUILD, suite.configuration)
        if tier_of(test) in suite.tiers and suite.label in (None, *test.list_of("LABELS"))
    }
    assert in_release_check == {test.name for test in tests if tier_of(test) == "long"}
    assert {tier_of(test) for test in tests} == set(TIERS)


def test_no_test_needs_one_of_a_later_tier(tests):
    ranks = {test.name: TIERS.index(tier_of(test)) for test in tests}
    setups = {fixture: test.name for test in tests for fixture in test.list_of("FIXTURES_SETUP")}
    for test in tests:
        needed = test.list_of("DEPENDS") + [setups[fixture] for fixture in test.list_of("FIXTURES_REQUIRED")]
        assert [name for name in needed if ranks[name] > ranks[test.name]] == [], test.name


def test_each_torture_of_the_makefile_is_in_both_later_tiers(builds):
    names = re.search(r"^TORTURES = (.*)", (ROOT / "cmake/development.mk").read_text(), re.MULTILINE)[1].split()
    steps = release_check.steps_of(builds)
    assert {step.name.split()[1] for step in steps if step.name.startswith("torture")} == set(names)
    assert {job.torture for job in soak_jobs.jobs_of(builds) if job.torture} == set(names)


def test_each_file_with_cases_is_run(tests, builds):
    tree = Tree(ROOT)
    commands = [step for step in release_check.steps_of(builds) if isinstance(step, Command)]
    run = {Path(name) for step in commands for name in step.own_files or ()}
    run = run.union(*(test.own_files(tree) for test in tests))
    with_cases = {
        file for file in tree.contents if file.parts[0] == "test"
        and (re.fullmatch(r"test_\w+\.(py|c)|\w+\.test\.js", file.name) or "\ndef test_" in tree.script_text(file))
    }
    # Containers need Podman. The other two folders have the tests of projects that a test builds.
    others = {file for file in with_cases if {"containers", "surroundings", "project"} & set(file.parts[:-1])}
    assert with_cases - run - others == set()


def test_a_changed_test_affects_few_others(tests):
    tree = Tree(ROOT)
    inputs = Inputs(tree, set().union(*(test.own_files(tree) for test in tests)))
    files = {test.name: inputs.beyond_common(test.own_files(tree)) for test in tests}

    def affected_by(name):
        assert Path(name) in tree.contents
        return set(files) if Path(name) in inputs.common else {test for test in files if Path(name) in files[test]}

    assert affected_by("src/base/bytes.c") == affected_by("test/harness/node.py") == set(files)
    assert affected_by("test/unit/base/test_bytes.c") == {"test_base_bytes"}
    assert {"cluster_changes", "cluster_long_requests"} <= affected_by("test/cluster/data/test_changes.py")
    assert "cluster_manual_examples" in affected_by("docs/tables.md")
    assert "structure_finds_violations" in affected_by("test/structure/structure.py")
    for name in "test/cluster/data/test_changes.py", "docs/tables.md", "test/structure/structure.py":
        assert not {"sim_seeds", "cluster_memory_long", "clients_console_grid"} & affected_by(name)


# ---- A small project ----

SCRIPT = """
import pathlib, sys, time
{imports}
with open("ran", "a") as file:
    print(pathlib.Path(sys.argv[0]).stem, file=file)
if pathlib.Path(pathlib.Path(sys.argv[0]).stem + ".waits").exists():
    pathlib.Path("waiting").touch()
    time.sleep(600)
sys.exit(pathlib.Path(pathlib.Path(sys.argv[0]).stem + ".fails").exists())
"""
RUN = """
import sys
from pathlib import Path
from steps import Command, Runner, Suite, list_tests
root = Path.cwd()
builds = {name: ["sh", f"{name}.sh"] if Path(f"{name}.sh").exists() else [] for name in ("first", "second")}
steps = [
    Suite("suite", root / "build", ("long",)),
    Command("last", [sys.executable, "test/last.py"], ["test/last.py"], builds["first"]),
    *([Command("after", ["true"], build=builds["second"])] if builds["second"] else []),
]
sys.exit(not Runner(root, root / "build/check", steps, list_tests(root / "build", "all")).run([]))
"""


class Project:
    """Its long tests run in the order a, b, c, sum. b imports a file of the quick test, and sum reads a's results."""

    def __init__(self, root):
        self.root = root
        lines = []
        for name in "clear", "a", "b", "c", "sum", "quick", "last":
            imports = "if False:\n    import quick" if name == "b" else ""
            self.write(f"test/{name}.py", SCRIPT.format(imports=imports))
            lines.append(f"add_test({name} {sys.executable} {root}/test/{name}.py)")
            tier = "quick" if name in ("clear", "quick", "last") else "long"
            lines.append(f"set_tests_properties({name} PROPERTIES LABELS {tier} WORKING_DIRECTORY {root})")
        lines.append("set_tests_properties(clear PROPERTIES FIXTURES_SETUP results)")
        lines.append("set_tests_properties(a sum PROPERTIES FIXTURES_REQUIRED results)")
        lines.append("set_tests_properties(sum PROPERTIES DEPENDS a)")
        self.write("build/CTestTestfile.cmake", "\n".join(lines))
        self.write("src/program.c", "")
        self.write(".gitignore", "/build\n/ran\n/waiting\n*.waits\n*.fails\n")
        subprocess.run(["git", "init", "--quiet", root], check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(exist_ok=True)
        with (self.root / name).open("a") as file:
            file.write(text)

    def start(self):
        (self.root / "ran").write_text("")
        return subprocess.Popen(
            [sys.executable, "-c", RUN], cwd=self.root, env=os.environ | {"PYTHONPATH": str(Path(__file__).parent)},
            stdout=subprocess.PIPE, text=True, start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))

    def ran(self):
        return set((self.root / "ran").read_text().split())

    def check(self, status=0):
        process = self.start()
        self.output = process.communicate()[0]
        assert process.returncode == status, self.output
        return self.ran()


ALL = {"clear", "a", "b", "c", "sum", "last"}


def test_only_what_a_change_can_affect_is_repeated(tmp_path):
    project = Project(tmp_path.resolve())
    assert project.check() == ALL
    assert project.check() == set()
    for name, repeated in [("test/c.py", {"c"}), ("test/quick.py", {"b"}), ("test/a.py", {"a", "sum"}),
                           ("README.md", set()), ("test/last.py", {"last"}), ("src/program.c", ALL)]:
        project.write(name, "\n")
        assert project.check() == repeated, name


def test_it_goes_on_after_a_failure(tmp_path):
    project = Project(tmp_path.resolve())
    project.write("b.fails", "")
    assert project.check(status=1) == ALL
    assert re.search(r"^FAILED +\d+ s  suite.*\nok +\d+ s  last$", project.output, re.MULTILINE)
    (tmp_path / "b.fails").unlink()
    assert project.check() == {"b"}


def test_it_continues_after_an_interruption(tmp_path):
    project = Project(tmp_path.resolve())
    project.write("c.waits", "")
    process = project.start()
    next(line for line in process.stdout if re.match(r" *Start +\d+: c$", line))
    os.killpg(process.pid, signal.SIGINT)
    assert "Interrupted in suite" in process.communicate()[0] and process.returncode == 1
    before = project.ran() - {"c"}
    (tmp_path / "c.waits").unlink()
    assert {"clear", "a", "b"} <= before and project.check() == ALL - before


def test_a_step_waits_for_its_build_which_runs_beside_earlier_steps(tmp_path):
    project = Project(tmp_path.resolve())
    project.write("first.sh", "touch begun; until grep -qx sum ran; do sleep 0.01; done; echo built >>ran")
    (tmp_path / "test/a.py").write_text("import os, time\nwhile not os.path.exists('begun'):\n    time.sleep(0.01)")
    project.check()
    assert (tmp_path / "ran").read_text().split()[-2:] == ["built", "last"]


def test_a_step_does_not_run_if_its_build_fails(tmp_path):
    project = Project(tmp_path.resolve())
    project.write("first.sh", "echo no compiler; exit 1")
    assert project.check(status=1) == ALL - {"last"}
    log = re.search(r"^FAILED +\d+ s  last: its build has failed; see (.*)", project.output, re.MULTILINE)[1]
    assert Path(log).read_text() == "no compiler\n"


def test_no_build_begins_after_an_interruption(tmp_path):
    project = Project(tmp_path.resolve())
    os.mkfifo(tmp_path / "begun")
    project.write("first.sh", "exec sleep 600 >begun")
    project.write("second.sh", "echo built >>ran")
    project.write("c.waits", "")
    process = project.start()
    with (tmp_path / "begun").open():
        next(line for line in process.stdout if re.match(r" *Start +\d+: c$", line))
        os.killpg(process.pid, signal.SIGINT)
        assert "Interrupted in suite" in process.communicate()[0]
    assert "built" not in project.ran()
