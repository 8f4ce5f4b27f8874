"""Goal: an operator who follows docs/operations.md, monitoring.md, security.md and backups.md gets what they promise.
Method: harness/procedures.py types their blocks as they stand. test/debian/in_debian.sh types the block "sh debian".

All other pages are only read: each command that they name must exist, with its options, variables and targets."""

import contextlib
import functools
import http.client
import json
import re
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from machines import DEBIAN, Machines
from pages import commands_of, open_terminal, run_page
from procedures import follow, sections
from process import BINARY

ROOT = Path(__file__).resolve().parents[3]
PAGE, BACKUPS, SECURITY = (ROOT / "docs" / name for name in ("operations.md", "backups.md", "security.md"))
MONITORING, RECOVERY = ROOT / "docs/monitoring.md", ROOT / "docs/reference/recovery.md"
KEYS = ROOT / "docs/reference/security.md"
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md")), *sorted(ROOT.glob("docs/reference/*.md"))]

BY_HAND = ["Set up by hand", "Make an authority", "Add TLS to a running cluster", "Connect an application"]
ONLY_BY_HAND = {"Set up by hand", "Add TLS to a running cluster"}

# These need no other host, and stand in the order of the manual's index.
ON_ONE_HOST = ["Close a cluster", "Tokens", "Undo a mistake", "Back up", "Restore"]
MOORING = {"id": "north", "boat": "Tern"}


@contextlib.contextmanager
def client_without_token(machines):
    """Tries to read and to write at every host during the block, with and without TLS. It must never succeed."""
    has_ended, statuses = threading.Event(), set()
    with_tls = functools.partial(http.client.HTTPSConnection, context=ssl._create_unverified_context())
    requests = ("GET", "/v1/collections/items?consistency=stale", None), ("PUT", "/v1/collections/items/x", "{}")

    def keep_trying(address):
        while not has_ended.wait(0.7):
            for connect in (http.client.HTTPConnection, with_tls):
                for request in requests:
                    with contextlib.suppress(OSError, http.client.HTTPException):
                        with contextlib.closing(connect(address, 8001, timeout=2)) as connection:
                            connection.request(*request, {"Content-Type": "application/json"})
                            statuses.add(connection.getresponse().status)

    with ThreadPoolExecutor(len(machines.network.hosts)) as pool:
        clients = pool.map(keep_trying, [host.address for host in machines.network.hosts])
        try:
            yield
        finally:
            has_ended.set()
        list(clients)
    assert 401 in statuses and min(statuses) >= 401, statuses


def check_document(host, token):
    items = f"https://{host.name}:8001/v1/collections/items"
    output = host.type(f"curl -fs --retry 20 --cacert /etc/coracle/authority.pem --oauth2-bearer {token} {items}")
    assert json.loads(output) == [{"id": "oar", "price": 12.5}]


def number_in_header(host, token, name):
    oar = f"https://{host.name}:8001/v1/collections/items/oar"
    output = host.type(f"curl -fsi --cacert /etc/coracle/authority.pem --oauth2-bearer {token} {oar}")
    return int(re.search(rf'{name}: "?(\d+)', output, re.I)[1])


@pytest.mark.long
@pytest.mark.parametrize("early", [["A standby", "Every night"], []] if DEBIAN else [["A standby", "Every night"]])
@pytest.mark.elections
def test_the_life_of_a_cluster(tmp_path, early):
    """One cluster goes through all sections in order. Those in `early` come right after the set-up, so that each later
    step meets them. In the end, both the standby and the backup have given back the first document and token."""
    pages = PAGE, MONITORING, SECURITY, KEYS, BACKUPS, RECOVERY
    headings = [heading for heading in sections(*pages) if heading not in {*ONLY_BY_HAND, *early}]
    headings.remove("Stop the main site")  # This drill leads to the recovery, which stands on an earlier page.
    headings.insert(headings.index("From a standby"), "Stop the main site")
    begun_us = time.time_ns() // 1000
    with Machines(tmp_path, 7) as machines, client_without_token(machines):
        for heading in headings[:2]:
            follow(machines, heading)
        token = machines["db1"].type("coracle token add test --may read").strip()
        for heading in early + headings[2:]:
            follow(machines, heading)
        for name in ("db4", "db6", "db7"):
            check_document(machines[name], token)
            assert json.loads(machines[name].type("sudo coracle get moorings north")) == MOORING
        # The cluster from the backup counts its revisions from the clock, and so repeats none of the first cluster's.
        old, new = (functools.partial(number_in_header, machines[name], token) for name in ("db4", "db7"))
        assert old("ETag") < begun_us < new("ETag")
        assert int(machines["db7"].type("coracle lock report -- sh -c 'echo $CORACLE_FENCING_TOKEN'")) > new("ETag")
        assert old("Coracle-Protocol") == new("Coracle-Protocol")
        for name in ("db1", "db2", "db3"):  # The old hosts have returned, and are fenced.
            assert machines[name].run("coracle put items late {} --timeout 1s").returncode == 5  # unavailable
        assert "3 voters; 1 may fail" in machines["db4"].type("coracle status")
        assert '"oar"' in machines["db1"].type("cat /var/lib/offsite/coracle/*")


@pytest.mark.long
@pytest.mark.elections
def test_a_cluster_by_hand(tmp_path):
    """It gets TLS while it runs. Its backups continue, and `coracle setup` can then add a standby."""
    with Machines(tmp_path, 4) as machines, client_without_token(machines):
        for heading in [*BY_HAND, "A standby"]:
            follow(machines, heading)
        check_document(machines["db4"], machines["db1"].type("cat shop.token").strip())
        machines["db1"].type("systemctl stop coracle; systemctl start coracle-backup")
        assert '"oar"' in machines["db1"].type("cat /var/lib/coracle-backup/*")


def test_the_pages_on_the_cluster_of_the_quickstart(tmp_path):
    """A reader with one machine leaves out `sudo`, meets no error, and keeps the quickstart's documents."""
    quickstart = ROOT / "docs/quickstart.md"
    end = quickstart.read_text().splitlines().index("## Start over")
    with open_terminal(tmp_path / "here") as terminal:

        def type_in(command):
            output, status = terminal.run(f"(set -e -o pipefail; {command.replace('sudo ', '')}\n)", answer="y")
            assert status == 0, f"{command}\n{output}"
            return output

        run_page(terminal, [shown for shown in commands_of(quickstart) if shown.number < end])
        items, output = type_in("coracle export items | cat"), ""
        for heading in ON_ONE_HOST:
            for step, _ in sections()[heading]:
                number = "".join(re.findall(r"coracle undo (\d+)", output))
                output = type_in(re.sub(r"coracle undo \d+", f"coracle undo {number}", step.command))
            if heading in ("Undo a mistake", "Restore"):
                assert json.loads(type_in("coracle get moorings north --json")) == MOORING
        assert type_in("coracle status").startswith("healthy: ")
        assert type_in("coracle export items | cat") == items
        (reopen,) = re.findall(r"`(coracle token set anyone .*?)` opens", SECURITY.read_text())
        type_in(f"{reopen}; curl -f http://127.0.0.1:8001/v1/collections/items")


def test_the_number_of_commands():
    """From installed packages, three nodes take five commands. A standby and off-site backups take five more."""

    def count(*headings):
        text = "".join(step.command for heading in headings for step, _ in sections()[heading])
        text = re.sub(r"<<'END'.*?\nEND|sudo apt install [^\n]*\n", "", text, flags=re.S)
        return len(re.findall(r"\n|\||;|&&", text))

    assert count("Set up") <= 5 and count("Set up", "A standby", "Every night") <= 10


@functools.cache
def help_of(*command):
    return subprocess.run([BINARY, "help", *command], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_commands_are_there(page):
    """Goal: no page names a command or an option that Coracle does not have."""
    commands = re.findall(r"^  (\w+) ", help_of(), re.M)
    for command, rest in re.findall(r"(?<!-u )(?<!chgrp )(?<!lib/)\bcoracle ([a-z]+)\b([^`|;&\n]*)", page.read_text()):
        assert command in commands, f"coracle {command}{rest}"
        for option in re.findall(r" (--[a-z-]+)", rest):
            assert re.search(rf"{option}\b", help_of(command)), f"coracle {command}{rest}"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_targets_are_there(page):
    """Goal: the same of what is made with `make`."""
    rules = (ROOT / "Makefile").read_text() + (ROOT / "cmake/development.mk").read_text()
    targets = re.findall(r"^([a-z-]+):", rules, re.M)
    assert set(re.findall(r"(?:`|^    |sudo )make ([a-z-]+)", page.read_text(), re.M)) <= set(targets)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_curl_that_retries_prints_no_refusal(page):
    """Goal: each curl with --retry has -f. Without it, the body of every 503 is printed before the answer, and ends
    up in the reader's file. A run of the page shows that only when a node is slow to start."""
    for options in re.findall(r"\bcurl( [^|\n]*--retry\b[^|\n]*)", page.read_text()):
        assert re.search(r" -[a-zA-Z]*f| --fail\s", options), f"curl{options}"


def test_all_commands_are_listed():
    """Goal: the table at the head of docs/reference/options.md has the commands of `coracle help`, and no others."""
    table = (ROOT / "docs/reference/options.md").read_text().partition("| commands |")[2].partition("\n\n")[0]
    assert sorted(re.findall(r"`(\w+)`", table)) == sorted(re.findall(r"^  (\w+) ", help_of(), re.M))


def test_variables_are_there():
    """Goal: the same of the settings in the operators' pages."""
    known = "".join(help_of(command) for command in ("serve", "status", "backup"))
    pages = PAGE, BACKUPS, MONITORING, RECOVERY, ROOT / "docs/troubleshooting.md", ROOT / "docs/reference/hosts.md"
    pages += SECURITY, KEYS, ROOT / "docs/reference/history.md"
    text = "".join(page.read_text() for page in pages)
    for variable in re.findall(r"\bCORACLE_\w+", text):
        assert re.search(rf"\b{variable}\b", known), variable
