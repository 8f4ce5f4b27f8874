"""Goal: each example of docs/reference/history.md and docs/reference/recovery.md prints what the page shows.
Method: their commands run in order, with the nodes that the pages start. test_manual_operations.py types the drills."""

import re
from pathlib import Path

import pytest
from pages import commands_of, for_this_curl, open_terminal, own_network

DOCS = Path(__file__).resolve().parents[3] / "docs"
# A command that runs long enough draws a bar, and erases it again.
PROGRESS = re.compile(r"(?:\[[^\x1b\n]*)?\x1b\[K")


@pytest.mark.parametrize(("page", "least"), [("reference/history.md", 140), ("reference/recovery.md", 70)])
def test_page(tmp_path, page, least):
    if own_network() is None:
        pytest.skip("the page's ports need a network of our own")
    commands = commands_of(DOCS / page)
    assert len(commands) >= least
    with open_terminal(tmp_path / "here") as terminal:
        terminal.run("export TMPDIR=$PWD")  # for the page's mktemp
        for shown in commands:
            output = PROGRESS.sub("", terminal.run(for_this_curl(shown.command))[0])
            if output and not output.endswith("\n"):
                output += "\n"
            assert shown.pattern().fullmatch(output), f"{shown}\nprints\n{output}"
