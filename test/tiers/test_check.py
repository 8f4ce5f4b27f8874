"""Goal: `make check` runs the chosen tests and no others, builds only what they need, and explains a wrong choice.
Method: the choices are made in the real build. Other tests use that build meanwhile, so make runs in a small one."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test"))

import check  # noqa: E402

pytestmark = pytest.mark.long

BUILD = Path(os.environ["BUILD"]).resolve()
PROCESSES = ["coracle", "coracle-linearize"]

# ---- The project's tests ----


@pytest.mark.parametrize("path, names, targets", [
    ("unit/base/test_bytes.c", ["test_base_bytes"], ["unit_base_quick"]),
    ("unit/cluster/raft/test_memory.c", ["test_raft_memory"], ["unit_raft_memory"]),
    ("scenario/old_copy.txt", ["scenario_old_copy"], ["coracle-scenario"]),
    ("structure/test_links.py", ["structure_links_finds_violations"], []),
    ("cluster/upgrade/test_damaged_member_list.py",
     ["cluster_damaged_member_list", "cluster_damaged_member_list_long"], PROCESSES),
    ("cluster/api/test_api_reads.py", ["cluster_api_reads"], PROCESSES),
    ("clients/sdk/test_values.py", ["clients_py_sdk_values"], PROCESSES),
    ("clients/api/zod.test.js", ["clients_zod"], PROCESSES),
])
def test_a_file_chooses_its_entries_and_their_programs(path, names, targets):
    tests = check.tests_of_file(BUILD, str(ROOT / "test" / path))
    assert ([test.name for test in tests], check.targets_of(BUILD, tests)) == (names, targets)


def test_a_module_has_its_unit_tests_and_its_short_tests_with_processes():
    tests = check.tests_of_module(BUILD, "loader")
    names = {test.name for test in tests}
    assert "cluster_import_command" in names and any(name.startswith("test_loader_") for name in names)
    assert [name for name in names if name.endswith("_long") or name == "cluster_failover"] == []
    assert check.targets_of(BUILD, tests) == [*PROCESSES, "unit_loader"]


def test_each_file_with_processes_has_a_module_and_each_pattern_has_a_file():
    folder, patterns = check.MODULES.parent, check.patterns_of_modules()
    assert patterns.keys() <= check.unit_folders().keys()
    files = {pattern: set(folder.glob(pattern)) for each in patterns.values() for pattern in each}
    assert [pattern for pattern in files if not files[pattern]] == []
    assert set(folder.glob("*/test_*.py")).difference(*files.values()) == set(), f"add them to {check.MODULES}"


# ---- A small build ----

# Its entries stand for two files of the module `base`. The first passes only after its target has been built.
PROJECT = f"""
cmake_minimum_required(VERSION 3.22)
project(small NONE)
enable_testing()
add_custom_target(good COMMAND touch good)
add_custom_target(bad COMMAND touch bad)
add_test(NAME passes COMMAND ls good {ROOT}/test/unit/base/test_bytes.c)
add_test(NAME fails COMMAND sh -c "echo the reason; false" {ROOT}/test/unit/base/test_heap.c)
file(WRITE ${{PROJECT_BINARY_DIR}}/test/needs.txt "passes good\\nfails bad\\n")
"""


@pytest.fixture
def make_check(tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    subprocess.run(["cmake", "-G", "Ninja", "-S", tmp_path, "-B", tmp_path / "release"], check=True)

    def run(*words):
        command = ["make", "-C", ROOT, f"BUILD={tmp_path}", "check", *words]
        environment = {"PATH": os.environ["PATH"], "SETUP": "no"}
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        built = {name for name in ("good", "bad") if (tmp_path / "release" / name).exists()}
        return done.returncode == 0, done.stdout, built

    return run


def test_make_builds_and_runs_one_file_and_then_a_module(make_check):
    has_passed, output, built = make_check("TEST=test/unit/base/test_bytes.c")
    assert has_passed and "out of 1\n" in output and built == {"good"}, output
    has_passed, output, built = make_check("MODULE=base")
    assert not has_passed and "1 tests failed out of 2\n" in output and built == {"good", "bad"}, output
    assert "the reason" in output


@pytest.mark.parametrize("words, advice", [
    ([], "make check TEST=PATH, or make check MODULE=NAME. The modules are: api auth base"),
    (["TEST=test/unit/base/test_bytes.c", "MODULE=base"], "make check TEST=PATH, or make check MODULE=NAME"),
    (["MODULE=rafts"], "There is no module rafts. The modules are: api auth base"),
    (["TEST=test/unit/test_byte.c"], "no file test/unit/test_byte.c. Did you mean test/unit/base/test_bytes.c?"),
    (["TEST=nothing"], "There is no file nothing. Give its path"),
    (["TEST=test/unit/base"], "test/unit/base is a folder"),
    (["TEST=test/harness/node.py"], "No test runs test/harness/node.py"),
])
def test_a_wrong_choice_gets_advice_and_builds_nothing(make_check, words, advice):
    has_passed, output, built = make_check(*words)
    assert not has_passed and advice in output and built == set(), output
