"""docs/quickstart.md as it stands: each of its command lines is run, in order, and prints what the page
shows. And the lines that docs/raft.md and the README quote are the demo's."""

import re
from pathlib import Path

import pytest
from pages import commands_of, open_terminal, run_page

PAGE = Path(__file__).resolve().parents[3] / "docs/quickstart.md"
TRIES = 3


def leads(terminal, name):
    output, _ = terminal.run("curl -s http://127.0.0.1:8002/")
    return '"leader":{"id":"' in output and f'"name":"{name}"' in output.split('"leader"')[1]


def test_quickstart(tmp_path):
    """Goal: whoever types what the page says sees what the page shows. On a machine that is slow at the
    wrong moment another than `a` may lead when it is killed; then all is done again."""
    shown = commands_of(PAGE)
    kill = next(i for i, one in enumerate(shown) if one.command.startswith("kill -9"))
    assert len(shown) > 20
    for number in range(TRIES):
        with open_terminal(tmp_path / str(number)) as here:
            run_page(here, shown[:kill])
            if leads(here, "a"):
                run_page(here, shown[kill:])
                return
    pytest.fail(f"a did not lead in {TRIES} tries")


def form_of(line):
    """A line of a node's log, without what differs between runs: ids, numbers but the step's, and who is who."""
    return re.sub(r"\b[0-9a-f]{16,}\b|(?<!step )\b\d+|\b[abc]\b", "*", line)


def test_raft_quotes_the_demo(tmp_path):
    """Goal: the demo prints each line that the page on Raft shows of it, and the eight steps for which that page
    refers to the README."""
    blocks = re.findall(r"^```text\n(.*?)^```", PAGE.with_name("raft.md").read_text(), re.M | re.S)
    readme = re.sub(r"pc-800\d", "a", (PAGE.parents[1] / "README.md").read_text())
    quoted = {form_of(line) for line in "".join(blocks).splitlines() + re.findall(r"^a: step .*", readme, re.M)}
    assert len(quoted) >= 10
    with open_terminal(tmp_path / "here") as here:
        output, status = here.run("set -o pipefail; TMPDIR=$PWD coracle demo --once | cat")
    printed = {form_of(line) for line in re.findall(r"^ +[\d:.]+  (.*)$", output, re.M)}
    assert status == 0 and quoted <= printed, f"{quoted - printed} is not in\n{output}"
