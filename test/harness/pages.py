"""The command lines of the documentation, and what they are shown to print.

In a block, between ``` lines or indented, what stands behind "$ " is a command; the lines up to the next
one are its output: all of it. Where it differs each time the page has "…", which stands for anything within
a line, and on a line of its own for any lines; an id that a POST has made stands for any other. A Terminal
runs commands as they are, in one shell on a terminal, so that curl does what it does for a person."""

import contextlib
import fcntl
import functools
import os
import pty
import re
import select
import shutil
import socket
import subprocess
import time
from pathlib import Path

import pytest
from client import DEADLINE_S, LOOPBACK, wait_until
from process import BINARY, clean_environment, die_with_parent

PORTS = (8000, 8001, 8002, 8003)  # that the pages use
OWN_NETWORK = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]

ULID = re.compile(r"[0-7][0-9A-HJKMNP-TV-Z]{25}")
ESCAPES = re.compile(r"\x1b(?:\[[0-9;]*m|\]8;;.*?\x1b\\)")  # bold, and links: curl writes headers so
JOB_ENDED = re.compile(r"bash: line \d+: +\d+ Killed .*\n")  # shells say so each in their own way
BEGIN, MARK, END = "\x03\x01\x02"  # around what a command prints, and then its exit status
# Commands come on a file descriptor, the script's only argument, each ended by NUL; they have no input.
LOOP = r"""while IFS= read -r -d '' -u $1 line; do
  printf '\003'; eval "$line" </dev/null; printf '\001%s\002' $?
done"""


class Shown:
    """A command of a page."""

    def __init__(self, number, command):
        self.number = number  # of its line
        self.command = command
        self.output = []  # lines

    def pattern(self):
        parts = ["(?:.*\n)*?" if line == "…" else self._line(line) + r"\n" for line in self.output]
        return re.compile("".join(parts))

    def _line(self, line):
        pieces = [re.escape(piece).replace("…", ".*") for piece in ULID.split(line)]
        return ULID.pattern.join(pieces)

    def __repr__(self):
        return f"line {self.number}: {self.command}"


def is_whole(command):
    """A command goes on in the next line behind a backslash, or inside quotes."""
    return not command.endswith("\\") and command.count("'") % 2 == 0


def commands_of(page):
    """[Shown] of a page, in order."""
    found, current, fenced = [], None, False
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.startswith("```"):
            fenced, current = not fenced, None
        elif fenced or line.startswith("    "):
            text = line if fenced else line[4:]
            if current and not is_whole(current.command):
                current.command += "\n" + text
            elif text.startswith("$ "):
                current = Shown(number, text[2:])
                found.append(current)
            elif current:
                current.output.append(text)
        else:
            current = None
    return found


class Terminal:
    """A shell in a folder, with `path` in front of PATH. All that it started ends with the block."""

    def __init__(self, folder, path, wrapper=()):
        self.screen, terminal = pty.openpty()
        reader, self.commands = os.pipe()
        environment = clean_environment(folder)
        environment["PATH"] = f"{path}:{environment['PATH']}"
        self.process = subprocess.Popen(
            [*wrapper, "bash", "--noprofile", "--norc", "-c", LOOP, "bash", str(reader)],
            cwd=folder,
            env=environment | {"TERM": "dumb"},
            stdin=subprocess.DEVNULL,
            stdout=terminal,
            stderr=terminal,
            preexec_fn=die_with_parent,
            pass_fds=(reader,),
            start_new_session=True,
        )
        self.command, self.answer, self.seen = "", None, ""
        os.close(reader)
        os.close(terminal)

    def run(self, command, deadline_s=DEADLINE_S, answer=None):
        """(what it prints, its exit status). What the background says between two commands is left out. With an
        `answer`, the command reads from the terminal, and each of its questions gets that answer."""
        self.start(command, answer)
        return self.finish(deadline_s)

    def start(self, command, answer=None):
        self.command, self.answer, self.seen = command, answer, ""
        if answer is not None:
            command = f"{{ {command}\n}} <&1"
        os.write(self.commands, command.encode() + b"\0")

    def read_until(self, pattern, deadline_s=DEADLINE_S):
        """Reads the screen until it has that regular expression, or the command has ended."""
        end = time.monotonic() + deadline_s
        while END not in self.seen and not re.search(pattern, self.seen):
            ready = select.select([self.screen], [], [], max(0, end - time.monotonic()))[0]
            assert ready, f"{self.command}: no end in {deadline_s} s, after {self.seen!r}"
            self.seen += os.read(self.screen, 65536).decode(errors="replace")
            if self.answer is not None and self.seen.endswith(("[y/N] ", "[Y/n] ")):
                os.write(self.screen, f"{self.answer}\n".encode())

    def finish(self, deadline_s=DEADLINE_S):
        self.read_until(END, deadline_s)
        output, status = self.seen.partition(END)[0].rpartition(BEGIN)[2].split(MARK)
        return JOB_ENDED.sub("", ESCAPES.sub("", output.replace("\r", ""))), int(status)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.close(self.commands)
        try:
            os.killpg(self.process.pid, 9)
        except ProcessLookupError:
            pass
        self.process.wait(DEADLINE_S)
        os.close(self.screen)


def own_network():
    """What to put before a command so that it has a loopback of its own; None where that is not to be had."""
    if shutil.which("unshare") is None:
        return None
    for unshare in (["unshare", "--net"], ["unshare", "--net", "--map-root-user"]):
        command = [*unshare, *OWN_NETWORK]
        if subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0:
            return command
    return None


def taken(port):
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            if kind == socket.SOCK_STREAM:
                # As for a node, the connections of an earlier test in TIME-WAIT must not count.
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((LOOPBACK, port))
            except OSError:
                return True
    return False


@contextlib.contextmanager
def ports_of_this_machine():
    """Lets one test at a time use the pages' ports. It skips the test if another program has one of them."""
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if used := [port for port in PORTS if taken(port)]:
            pytest.skip(f"no network of our own here, and others use {used}")
        try:
            yield
        finally:
            # A killed node keeps its ports for a moment, and the next test would take it for another program.
            wait_until("the ports are free", lambda: not any(taken(port) for port in PORTS))


@contextlib.contextmanager
def open_terminal(folder):
    """In a new folder, with the binary on its PATH and nobody else on the pages' ports: in a network of its
    own where that can be had; otherwise the test is skipped if others have them."""
    wrapper = own_network()
    folder.mkdir(parents=True)
    ports = contextlib.nullcontext() if wrapper else ports_of_this_machine()
    with ports, Terminal(folder, Path(BINARY).parent, wrapper or ()) as terminal:
        yield terminal


@functools.cache
def curl_version():
    printed = subprocess.check_output(["curl", "--version"], text=True)
    return tuple(int(part) for part in printed.split()[1].split(".")[:2])


def for_this_curl(command):
    """The command as docs/quickstart.md tells the user of an old curl to type it."""
    if "%header{" in command and curl_version() < (7, 84):
        pytest.skip("the page needs curl 7.84, for %header")
    if "curl " in command and curl_version() < (7, 82):
        return command.replace("--json ", "-H 'Content-Type: application/json' -d ")
    return command


def run_page(terminal, shown):
    """Runs each, and holds what it prints against the page."""
    for one in shown:
        output, _ = terminal.run(for_this_curl(one.command))
        if output and not output.endswith("\n"):
            output += "\n"
        told = f"{one}\nprints\n{output}\nand the page has\n" + "\n".join(one.output)
        assert one.pattern().fullmatch(output), told
