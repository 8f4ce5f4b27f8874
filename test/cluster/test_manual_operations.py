"""docs/operations.md and docs/security.md as they stand: their shell commands are run on hosts that are addresses of
loopback. Each section gets a cluster of its own, made by the section "Set up", so a reader can begin anywhere.

Where a command is typed is in the paragraph before its block: "On db2", "On every host" (db1, db2 and db3); else it
is db1. What the page says of hosts is replaced in one way, by place(): db1 is 127.0.0.1, db2 is 127.0.0.2, and so on;
0.0.0.0 is the host's own address; each host has its own /etc and /var. A token that was exported on a host stays in its
terminal. Of what surrounds Coracle there are stand-ins: STANDINS.

A block that is marked with more than "sh" takes that to run; test/clients/in_debian.sh types "sh debian". Like all
other pages it is only read: every command of Coracle that is named anywhere must be there, with its options, variables
and make's targets."""

import functools
import json
import re
import subprocess
import time
from pathlib import Path

import pytest
from client import DEADLINE_S
from pages import Shown, commands_of, open_terminal
from process import BINARY

ROOT = Path(__file__).resolve().parents[2]
PAGE, SECURITY = ROOT / "docs/operations.md", ROOT / "docs/security.md"
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
HOSTS = ["db1", "db2", "db3"]

# Each is a script on PATH. $HOST is the address of the host, and $HERE the folder that has its /etc and /var.
STANDINS = {
    "hostname": 'echo "$HOST"',
    "sudo": """  # hands no variables on; and commands look for the secret and the authority in /etc
        unset CORACLE_TOKEN
        if [ "$1" = -u ]; then shift 2; fi
        if [ "$1 $2" != "coracle serve" ]; then export CORACLE_SECRET_FILE=$HERE/etc/coracle/secret; fi
        if [ -e "$HERE/etc/coracle/authority.pem" ]; then export CORACLE_CA=$HERE/etc/coracle/authority.pem; fi
        if [ "$1 $2" = "coracle undo" ]; then set -- "$@" --data-dir "$HERE/var/lib/coracle/main" --yes; fi
        if [ "$1 $2" = "coracle remove" ]; then export CORACLE_WAIT_MS=0; fi  # no successor will come
        exec "$@\"""",
    "scp": 'exec cp "$@"',
    "chgrp": "true",
    "apt": """  # makes the host a new one
        if [ -e "$HERE/pid" ]; then systemctl stop coracle; rm -r "$HERE"; fi
        mkdir -p "$HERE/etc/coracle" "$HERE/var/lib/coracle" "$HERE/var/tmp"
        printf 'CORACLE_HTTP=%s:8001\\nCORACLE_ELECTION=%s:8000\\n' "$HOST" "$HOST" >"$HERE/etc/coracle/coracle.env"
        coracle secret generate "$HERE/etc/coracle/secret"
        systemctl start coracle""",
    "systemctl": """
        case $1 in stop | restart)
          kill "$(cat "$HERE/pid")"
          while grep -qs '^State:.[^Z]' "/proc/$(cat "$HERE/pid")/status"; do sleep 0.05; done
        esac
        case $1 in start | restart)
          export CORACLE_DATA_DIR=$HERE/var/lib/coracle/main CORACLE_SECRET_FILE=$HERE/etc/coracle/secret
          set -a; . "$HERE/etc/coracle/coracle.env"
          coracle serve >>"$HERE/log" 2>&1 &
          echo $! >"$HERE/pid"
          until curl -s -o /dev/null "http://$HOST:8001/livez"; do kill -0 $!; sleep 0.02; done ;;
        reload)
          said=$(grep -c 'secret file .* has changed' "$HERE/log" || :)
          kill -HUP "$(cat "$HERE/pid")"
          while [ "$(grep -c 'secret file .* has changed' "$HERE/log")" = "$said" ]; do sleep 0.01; done
        esac""",
}


def address(host):
    return host.replace("db", "127.0.0.")


def place(text, host, folder):
    """What the page's text is on that host."""
    text = re.sub(r"(?:root@(db\d):|(?<![\w.]))/(etc|var)/", lambda m: f"{folder}/{m[1] or host}/{m[2]}/", text)
    text = text.replace("0.0.0.0", address(host)).replace("=DNS:", "=IP:")
    return re.sub(r"\bdb\d\b", lambda match: address(match[0]), text)


def hosts_of(lines, number):
    """Those that the paragraph before the block names in whose lines this command is."""
    while not lines[number - 1].startswith("```"):
        number -= 1
    paragraph = "\n".join(lines[: number - 1]).rstrip().rpartition("\n\n")[2]
    named = re.search(r"\bOn (every host|db\d(?: and db\d)*)\b", paragraph)
    return HOSTS if named and named[1] == "every host" else re.findall(r"db\d", named[1] if named else "db1")


def steps(page):
    """[Shown] of the page, in order: blocks of sh as a whole, and each line behind a "$" with what it prints."""
    text = page.read_text()
    blocks = [
        Shown(text.count("\n", 0, match.start()) + 2, match[1])
        for match in re.finditer(r"^```sh\n(.*?)^```$", text, re.M | re.S)
    ]
    return sorted(blocks + commands_of(page), key=lambda step: step.number)


class Hosts:
    """The hosts of the page, in one terminal."""

    def __init__(self, terminal, folder):
        self.terminal, self.folder = terminal, folder
        self.revision = ""  # that a command has said to go back to: the page can only have an example
        (folder / "bin").mkdir()
        for name, script in STANDINS.items():
            (folder / "bin" / name).write_text(f"#!/bin/bash\nset -e\n{script}\n")
            (folder / "bin" / name).chmod(0o755)
        terminal.run(f"PATH={folder}/bin:$PATH")

    def type(self, host, command):
        """What it prints there, with the page's names and single spaces; it has to succeed."""
        here, own = self.folder / address(host), address(host)
        settings = f"export HOST={own} HERE={here} CORACLE_NODE={own}:8001 CORACLE_TOKEN=$(cat {here}.token)"
        keeping = f"""trap 'printf %s "$CORACLE_TOKEN" >{here}.token' EXIT"""
        command = re.sub(r"(?<=--to )\d+", lambda match: self.revision, command)
        commands = f"touch {here}.token; {settings}; {keeping}; set -e\n{place(command, host, self.folder)}\n"
        output, status = self.terminal.run(f"({commands})")
        assert status == 0, f"on {host}:\n{command}\nends with {status}:\n{output}{self.logs()}"
        self.revision = "".join(re.findall(r"Coracle-Revision-Before: (\d+)", output)[-1:]) or self.revision
        return re.sub(" +", " ", re.sub(r"127\.0\.0\.(\d)\b", r"db\1", output))

    def logs(self):
        files = sorted(self.folder.glob("*/log"))
        return "".join(f"\n---- {file.parent.name}\n{file.read_text()[-4000:]}" for file in files)

    def follow(self, step, host):
        """Types it until it shows what the page has: clusters take a moment."""
        step.output = [re.sub(" +", " ", line) for line in step.output]
        end = time.monotonic() + DEADLINE_S
        while not step.pattern().fullmatch(output := self.type(host, step.command)) and step.output:
            told = f"{step}\non {host} prints\n{output}\nand the page has\n" + "\n".join(step.output)
            assert time.monotonic() < end, told
            time.sleep(0.1)


def sections():
    """{heading: [(Shown, its hosts)]}. The repairs are one section: each starts where another has ended. So is
    all of security.md, whose later examples use the token of the first."""
    found = {}
    for page, heading in ((PAGE, "## "), (SECURITY, "# ")):
        lines = page.read_text().splitlines()
        for step in steps(page):
            title = [line for line in lines[: step.number] if line.startswith(heading)][-1].removeprefix(heading)
            found.setdefault(title, []).append((step, hosts_of(lines, step.number)))
    return found


@pytest.mark.parametrize("section", [title for title in sections() if title != "Set up"])
def test_the_page(tmp_path, section):
    """Goal: whoever types what the page says, where it says so, has a cluster that does what the page shows, and in the
    end, after all that was lost and replaced, the document that was written first."""
    with open_terminal(tmp_path / "hosts") as terminal:
        hosts = Hosts(terminal, tmp_path / "hosts")
        for step, names in sections()["Set up"] + sections()[section]:
            for host in names:
                hosts.follow(step, host)
        items = "curl -s --retry 20 %s http://db3:8001/v1/collections/items"
        documents = hosts.type("db1", items % '-f -H "Authorization: Bearer $CORACLE_TOKEN"')
        assert json.loads(documents) == [{"id": "oar", "price": 12.5}]
        assert '"token_needed"' in hosts.type("db1", items % "")


@functools.cache
def help_of(*command):
    return subprocess.run([BINARY, *command, "--help"], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_commands_are_there(page):
    """Goal: no page names a command or an option that Coracle does not have."""
    commands = re.findall(r"^  (\w+) ", help_of(), re.M)
    for command, rest in re.findall(r"(?<!-u )(?<!chgrp )\bcoracle ([a-z]+)\b([^`|;&\n]*)", page.read_text()):
        assert command in commands, f"coracle {command}{rest}"
        for option in re.findall(r" (--[a-z-]+)", rest):
            assert re.search(rf"{option}\b", help_of(command)), f"coracle {command}{rest}"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_targets_are_there(page):
    """Goal: the same of what is made with `make`."""
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.M)
    assert set(re.findall(r"(?:`|^    |sudo )make ([a-z-]+)", page.read_text(), re.M)) <= set(targets)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_curl_that_retries_prints_no_refusal(page):
    """Goal: each curl with --retry has -f. Without it, the body of every 503 is printed before the answer, and ends
    up in the reader's file. A run of the page shows that only when a node is slow to start."""
    for options in re.findall(r"\bcurl( [^|\n]*--retry\b[^|\n]*)", page.read_text()):
        assert re.search(r" -[a-zA-Z]*f| --fail\s", options), f"curl{options}"


def test_all_commands_are_listed():
    """Goal: the table at the head of docs/options.md has the commands of `coracle help`, and no others."""
    listed = re.findall(r"^\| `(\w+)` \|", (ROOT / "docs/options.md").read_text(), re.M)
    assert listed[1:] == re.findall(r"^  (\w+) ", help_of(), re.M)


def test_variables_are_there():
    """Goal: the same of the settings in the operators' page."""
    known = "".join(help_of(command) for command in ("serve", "status"))
    for variable in re.findall(r"\bCORACLE_\w+", PAGE.read_text()):
        assert re.search(rf"\b{variable}\b", known), variable
