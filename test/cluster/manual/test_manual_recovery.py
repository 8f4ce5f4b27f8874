"""Goal: each example of docs/reference/history.md and recovery.md prints what the page shows.
Method: their commands run in order, with the nodes that the pages start. test_manual_operations.py types the drills."""

import re
from pathlib import Path

import pytest
from pages import commands_of, for_this_curl, open_terminal, own_network

REFERENCE = Path(__file__).resolve().parents[3] / "docs/reference"
# A command that runs long enough draws a bar, and erases it again.
PROGRESS = re.compile(r"(?:\[[^\x1b\n]*)?\x1b\[K")


@pytest.mark.parametrize(("page", "least"), [("history.md", 140), ("recovery.md", 70)])
def test_page(tmp_path, page, least):
    if own_network() is None:
        pytest.skip("the page's ports need a network of our own")
    commands = commands_of(REFERENCE / page)
    assert len(commands) >= least
    with open_terminal(tmp_path / "here") as terminal:
        terminal.run("export TMPDIR=$PWD")  # for the page's mktemp
        for shown in commands:
            output = PROGRESS.sub("", terminal.run(for_this_curl(shown.command))[0])
            if output and not output.endswith("\n"):
                output += "\n"
            assert shown.pattern().fullmatch(output), f"{shown}\nprints\n{output}"
