"""A user's terminal with running nodes and the sample shop, for the tests of help and advice."""

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

from client import wait_until
from pages import Terminal, open_terminal

SHOP = Path(__file__).resolve().parents[2] / "docs/examples/shop.ndjson"


class Session:
    """Commands get the terminal as their input too, so they ask their questions. Each gets a yes."""

    def __init__(self, terminal: Terminal, folder: Path) -> None:
        self.terminal, self.folder = terminal, folder

    def type(self, command: str, status: int = 0) -> str:
        """Runs a command to its end, and returns what it has printed."""
        output, found = self.terminal.run(command, answer="y")
        assert found == status, f"{command}\n{output}"
        return output

    def type_and_interrupt(self, command: str, pattern: str) -> str:
        """Runs a command that has no end, until it has printed the pattern."""
        self.terminal.start(f"(echo $BASHPID >pid; exec {command})", answer="y")
        self.terminal.read_until(pattern)
        with contextlib.suppress(ProcessLookupError):  # It has failed, which its status shows below.
            os.kill(int((self.folder / "pid").read_text()), signal.SIGTERM)
        output, status = self.terminal.finish()
        assert status in (0, 128 + signal.SIGTERM), f"{command}\n{output}"
        return output

    def start_node(self, name: str, options: str = "", logs: str = "ready: open") -> None:
        log = self.folder / f"{name}.log"
        log.touch()
        self.type(f"coracle serve --name {name} {options} </dev/null >{log.name} 2>&1 & pid_of_{name}=$!")
        wait_until(f"{name} logs {logs!r}", lambda: logs in log.read_text())

    def start_cluster(self, voters: int, learners: int = 0) -> None:
        """Starts db1, db2 and so on. The first three have the usual ports, and db1 leads."""
        for number in range(1, voters + learners + 1):
            self.start_node(f"db{number}", "--http 127.0.0.1:0" if number > 3 else "", logs="step 8")
        self.type(f"coracle resize {voters} --yes")
        wait_until("all voters vote", lambda: self.type("coracle members --json").count('"voter"') >= voters)

    def load_shop(self) -> None:
        self.type(f"coracle restore '{SHOP}' --tables customers,products,orders --yes")


@contextlib.contextmanager
def open_session(folder: Path) -> Iterator[Session]:
    with open_terminal(folder) as terminal:
        yield Session(terminal, folder)
