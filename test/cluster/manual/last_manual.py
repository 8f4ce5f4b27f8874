"""Goal: a program that follows the last release's manual works with today's nodes and commands, or the changelog says
what to change.

Method: that release's own tests of its examples run in a copy of its tree, with its pages and its clients. Only the
program is today's. If a break is intended, add it to BREAKS: the example is then changed as the changelog's step says,
and must pass in that form. The tests need Node.js, so `make test-clients` runs this file."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest
from process import die_with_parent
from releases import LAST_RELEASE


class Break(NamedTuple):
    file: str  # below the last release's docs/: examples/client.py, or reference/queries for that page
    old: str  # a piece of a command, of a program or of its output, which the file has once
    new: str  # the same piece after the step
    step: str  # a sentence of CHANGELOG.md, from above the last release's section


BREAKS = [
    Break(
        "../test/clients/javascript/docs_client.test.js",  # it empties the cluster between two pages
        "await remove(name);",
        "await remove(`${name}?drop=true`);",
        "Add `?drop=true` to each `DELETE` that drops a collection.",
    ),
]

ROOT = Path(__file__).resolve().parents[3]
PYTEST = [sys.executable, "-B", "-m", "pytest", "-q", "-rfEs"]
RUNS = {
    "pages": [*PYTEST, "test/cluster/manual/test_manual_examples.py::test_page"],
    "quickstart": [*PYTEST, "test/cluster/manual/test_quickstart.py::test_quickstart"],
    "readme": [*PYTEST, "test/cluster/manual/test_readme_steps.py::test_the_readme"],
    "example_client": [*PYTEST, "test/cluster/manual/test_example_client.py"],
    "programs": ["node", "--test", "test/clients/javascript/docs_client.test.js"],  # JavaScript and Python
    "recipes": ["node", "--test", "test/clients/javascript/recipes.test.js"],
    "help_desk": ["node", "--test", "test/clients/javascript/help_desk.test.js"],
}


def take_step(manual, changelog, change):
    """A step of an earlier release excuses nothing, so BREAKS has to be emptied after each release."""
    unreleased, heading, _ = changelog.partition(f"\n## {LAST_RELEASE.version}\n")
    assert heading, f"CHANGELOG.md has no section {LAST_RELEASE.version}"
    step = " ".join(change.step.split())
    assert step.endswith("."), f"quote a whole sentence, not: {step}"
    assert step in " ".join(unreleased.split()), f"CHANGELOG.md lacks this step after {LAST_RELEASE.version}: {step}"

    # Pages are named without their ending. Today's manual may lack them, and the check of links would report that.
    file = manual / change.file
    file = file.with_suffix(file.suffix or ".md")
    text = file.read_text()
    assert text.count(change.old) == 1, f"{change.file} must have this once: {change.old}"
    file.write_text(text.replace(change.old, change.new))


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    """The last release's files, after the steps of BREAKS."""
    folder = tmp_path_factory.mktemp("release")
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", LAST_RELEASE.commit, ":!src"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    (folder / "test/clients/node_modules").symlink_to(ROOT / "test/clients/node_modules")
    for change in BREAKS:
        take_step(folder / "docs", (ROOT / "CHANGELOG.md").read_text(), change)
    return folder


@pytest.mark.parametrize("name", RUNS)
def test_the_examples_still_work(tree, tmp_path, name):
    done = subprocess.run(
        RUNS[name], cwd=tree, env=os.environ | {"PYTEST_DEBUG_TEMPROOT": str(tmp_path)}, preexec_fn=die_with_parent,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    )  # fmt: skip
    print(done.stdout)
    has_passed = done.returncode == 0
    assert has_passed, "An example fails. Mend the fault, or add its step to CHANGELOG.md and to BREAKS."
    if not re.search(r"\b[1-9]\d* passed|\bpass [1-9]", done.stdout):
        pytest.skip(f"the last release has skipped all its cases: {done.stdout}")


def test_only_a_new_step_of_the_changelog_excuses_an_example(tmp_path):
    changelog = f"# Changelog\n\n- Write `b`\n  for `a`.\n\n## {LAST_RELEASE.version}\n\n- An earlier step.\n"
    page = tmp_path / "queries.md"
    page.write_text("$ run a\n")
    change = Break("queries", "run a", "run b", "Write `b` for `a`.")

    for wrong in {"step": "An earlier step."}, {"step": "No such step."}, {"step": ""}, {"old": "run c"}:
        with pytest.raises(AssertionError):
            take_step(tmp_path, changelog, change._replace(**wrong))
    take_step(tmp_path, changelog, change)
    assert page.read_text() == "$ run b\n"
