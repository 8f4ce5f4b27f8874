"""docs/quickstart.md as it stands: each of its command lines is run, in order, and prints what the page
shows. And the lines that docs/concepts.md and the README quote are the demo's."""

import re
from pathlib import Path

from pages import commands_of, open_terminal, run_page

PAGE = Path(__file__).resolve().parents[3] / "docs/quickstart.md"


def test_quickstart(tmp_path):
    """Goal: whoever types what the page says sees what the page shows."""
    shown = commands_of(PAGE)
    assert len(shown) > 20
    with open_terminal(tmp_path / "here") as here:
        run_page(here, shown)


def form_of(line):
    """A line of a node's log, without what differs between runs: ids, numbers but the step's, and who is who."""
    return re.sub(r"\b[0-9a-f]{16,}\b|(?<!step )\b\d+|\b[abc]\b", "*", line)


def test_raft_quotes_the_demo(tmp_path):
    """Goal: the demo prints each line that the page on Raft shows of it, and the eight steps for which that page
    refers to the README."""
    blocks = re.findall(r"^```text\n(.*?)^```", PAGE.with_name("concepts.md").read_text(), re.M | re.S)
    readme = re.sub(r"pc-800\d", "a", (PAGE.parents[1] / "README.md").read_text())
    quoted = {form_of(line) for line in "".join(blocks).splitlines() + re.findall(r"^a: step .*", readme, re.M)}
    assert len(quoted) >= 10
    with open_terminal(tmp_path / "here") as here:
        output, status = here.run("set -o pipefail; TMPDIR=$PWD coracle demo --once | cat")
    printed = {form_of(line) for line in re.findall(r"^ +[\d:.]+  (.*)$", output, re.M)}
    assert status == 0 and quoted <= printed, f"{quoted - printed} is not in\n{output}"
