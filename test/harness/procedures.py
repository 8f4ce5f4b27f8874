"""Types the blocks of "sh" and "console" of the operators' pages, on the hosts of machines.py.

The paragraph before a block says where: "On db2 and db3", or "On every host" for all that run a node. The default is
db1. If "new" follows the names, those hosts are replaced first. The hosts take turns, unless "at the same time"
follows."""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from client import wait_until
from pages import Shown, commands_of

DOCS = Path(__file__).resolve().parents[2] / "docs"
GUIDES = "operations.md", "security.md", "backups.md", "monitoring.md"
REFERENCES = "reference/hosts.md", "reference/security.md", "reference/recovery.md"
PAGES = [DOCS / name for name in (*GUIDES, *REFERENCES)]
WHERE = r"\bOn (every host|every other host|db\d(?:(?:,| and) db\d)*)(, (?:a|the) new)?(, at the same time)?"


def sections(*pages):
    """Returns {heading: [(Shown, the paragraph before its block)]}, in the order of the pages."""
    found = {}
    for page in pages or PAGES:
        text = page.read_text()
        blocks = [
            Shown(text.count("\n", 0, match.start()) + 2, match[1])
            for match in re.finditer(r"^```sh\n(.*?)^```$", text, re.M | re.S)
        ]
        for step in sorted(blocks + commands_of(page), key=lambda step: step.number):
            before = "\n".join(text.splitlines()[: step.number]).rpartition("\n\n```")[0]
            if not text.startswith(("\n\n```sh\n", "\n\n```console\n"), len(before)):
                continue  # test_manual_recovery.py types the other blocks, on one host.
            heading = re.findall(r"^##+ (.*)", before, re.M)[-1]
            found.setdefault(heading, []).append((step, " ".join(before.rpartition("\n\n")[2].split())))
    return found


def follow(machines, heading, instead=("", "")):
    """Types a section. `instead` is a name or an address of its example, and the one to use."""
    revision, running = "", []
    for step, paragraph in sections()[heading]:
        paragraph, step.command = paragraph.replace(*instead) + " On db1", step.command.replace(*instead)
        where = re.search(WHERE, paragraph)
        if where[1] == "every host":
            running = machines.running()
        groups = {"every host": running, "every other host": running[1:]}
        names = groups.get(where[1]) or re.findall(r"db\d", where[1])
        if where[3]:
            with ThreadPoolExecutor(len(names)) as pool:
                list(pool.map(lambda name: machines[name].type(step.command), names))
            continue
        for name in names:
            host = machines.replace(name) if where[2] else machines[name]
            if heading == "Upgrade":
                host.download_upgrade()
            # The page can only have an example of a revision, and nobody is there to confirm the undo.
            output = host.type(re.sub(r"coracle undo \d+", f"coracle undo {revision} --yes", step.command))
            revision = "".join(re.findall(r"coracle undo (\d+)", output))
            if heading == "Set up" and (token := re.search(r"^cor_\S+$", output, re.M)):
                host.type(f"export CORACLE_TOKEN={token[0]}")  # The page tells its reader to paste the token.
            if step.output:
                step.output = [re.sub(" +", " ", line) for line in step.output]
                wait_until(str(step), lambda: step.pattern().fullmatch(re.sub(" +", " ", host.type(step.command))))
