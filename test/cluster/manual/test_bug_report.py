"""Goal: the commands that docs/troubleshooting.md asks for in a bug report work, and print no document or token."""

import re
from pathlib import Path

from process import run

PAGE = Path(__file__).resolve().parents[3] / "docs/troubleshooting.md"


def test_the_commands_of_a_bug_report(trio, tmp_path):
    leader, _ = trio.wait_formed()
    add = ["token", "add", "admin", "--may", "manage", "--yes"]
    token = run(tmp_path, *add, status=0, CORACLE_NODE=leader.address).stdout.strip()
    assert token.startswith("cor_")
    variables = {"CORACLE_NODE": leader.address, "CORACLE_TOKEN": token}
    run(tmp_path, "put", "items", "oar", '{"note": "confidential"}', status=0, **variables)

    block = re.search(r"## Report a bug\n.*?```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)[1]
    commands = [line.split()[1:] for line in block.splitlines() if line.startswith("coracle ")]
    assert commands
    for arguments in commands:
        printed = run(tmp_path, *arguments, status=0, **variables).stdout
        assert printed and "confidential" not in printed and token not in printed, arguments
