"""Makes a SQLite database, imports it with the command, and reads the command's plan."""

import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

from client import Answer
from node import Node
from process import run

# An option as the command prints it. Its value is a word for a shell, perhaps with quotes and a printf.
OPTION = re.compile(r"""--[a-z-]+(?:=(?:'[^']*'|"\$\(printf '[^']*'\)"|\\.|[^\s'"\\])+)?""")


def advised_options(plan: str) -> list[str]:
    return OPTION.findall(plan.partition("Please check:")[2].partition("\ncoracle import: ")[0])


def questions(output: str) -> dict[str, list[str]]:
    """Maps each question that has stopped the import to the options that answer it."""
    asked = re.split(r"^coracle import: \d+ questions? needs? an answer.*\n", output, flags=re.M)[1:]
    blocks = re.findall(r"^(\S.*)\n((?:  --(?:.|\n')*\n)+)", "".join(asked), re.M)
    return {sentence: [OPTION.findall(line)[0] for line in re.split(r"\n(?=  --)", answers)]
            for sentence, answers in blocks}


def evidence(plan: str) -> dict[str, list[str]]:
    """Maps each column of times to its unit or zone, its earliest and latest time, and its stored value."""
    lines = plan.partition("\nTIMES ")[2].partition("\n\n")[0].splitlines()[1:]
    return {name: cells for name, *cells in (re.split("  +", line, maxsplit=4) for line in lines)}


class Move:
    """A database in a folder of its own, and the node that it moves to."""

    def __init__(self, node: Node, folder: Path) -> None:
        self.node = node
        self.file = folder / "source" / "shop #1?.db"
        self.file.parent.mkdir()

    def sql(self, script: str) -> None:
        with closing(sqlite3.connect(self.file)) as db:
            db.executescript("PRAGMA synchronous = OFF;" + script)

    def files(self) -> dict[str, tuple[int, int]]:
        """It opens no file, since closing one would release the locks of this process."""
        return {f.name: (0, 0) if f.name.endswith("-shm") else (f.stat().st_size, f.stat().st_mtime_ns)
                for f in self.file.parent.iterdir()}

    def run(self, *options: str, status: int = 0, **more: Any) -> str:
        """Returns all output, with single spaces."""
        before = self.files()
        done = run(self.node.folder, "import", self.file, "--node", self.node.address, *options, status=status, **more)
        assert self.files() == before
        return " ".join((done.stderr + done.stdout).split())

    def paste(self, options: str, status: int | None = 0, **more: Any) -> str:
        """Lets a shell read the options. Returns all output as it was printed."""
        shell = ["sh", "-c", f'exec "$@" {options}', "sh"]
        done = run(self.node.folder, "import", self.file, "--node", self.node.address, wrapper=shell, status=status,
                   **more)
        return done.stderr + done.stdout

    def answer(self, options: str = "", choice: int = -1) -> str:
        """Returns the options together with that answer to each question."""
        while asked := questions(self.paste(f"{options} --dry-run", status=None)):
            options = " ".join([options, *(answers[choice] for answers in asked.values())])
        return options

    def run_without_change(self, *options: str, status: int = 1, **more: Any) -> str:
        paths = "/v1/schemas", "/v1/collections", "/v1/references"
        before = [self.node.get(path).body for path in paths]
        output = self.run(*options, status=status, **more)
        assert [self.node.get(path).body for path in paths] == before
        return output

    def send(self, method: str, path: str, body: Any = None) -> Answer:
        text = None if body is None else json.dumps(body)
        return self.node.request(method, f"/v1/collections/{path}", text, {"Content-Type": "application/json"})

    def rows(self, table: str) -> list[dict[str, Any]]:
        return self.send("GET", f"{table}?limit=1000").json()

    def indexes(self, table: str) -> dict[str, Any]:
        return {i["member"]: i.get("unique") for i in self.node.get("/v1/indexes").json() if i["collection"] == table}
