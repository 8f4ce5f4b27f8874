"""The README as a newcomer follows it: every line runs in order, and prints what the README shows."""

import json
import os
import re
from pathlib import Path

import pytest
from client import wait_until
from pages import commands_of, for_this_curl, open_terminal, own_network
from recovery.test_moments import can_fake_time, faketime

ROOT = Path(__file__).resolve().parents[3]
README = ROOT / "README.md"
LINES = README.read_text().splitlines()
SHOP = ROOT / "docs/examples/shop.ndjson"
SERVE = "build/release/coracle serve"
# These lines build the program and run its tests, so test/debian/newcomer.sh types them.
BUILD_LINES = [
    "make demo",
    "make test",
    "cmake -S . -B build/plain && cmake --build build/plain -j2",
    "ctest --test-dir build/plain -j6",
]
PROGRESS_BAR = re.compile(r"\[[#. -]+\] +\d+ %.*\x1b\[K")  # a terminal shows it only for a moment


def line_of(words):
    """The number of the only line that has these words."""
    (number,) = [number for number, line in enumerate(LINES, 1) if words in line]
    return number


class Reader:
    """Does what the README says, in a folder that looks like the source after `make demo`."""

    def __init__(self, terminal):
        self.terminal = terminal
        self.undo_number = None  # that the delete has printed
        self.shop = None  # its documents before the delete
        self.run('mkdir -p build/release docs/examples && ln -s "$(command -v coracle)" build/release/')
        self.run(f"cp '{SHOP}' docs/examples/")
        self.run("PATH=${PATH#*:}")  # the README itself must put the program on the PATH

    def run(self, command):
        output, status = self.terminal.run(command)
        assert status == 0, f"{command}\n{output}"
        return output

    def wait_for(self, what, port, path):
        wait_until(what, lambda: self.terminal.run(f"curl -fs http://127.0.0.1:{port}{path}")[1] == 0)

    def start(self, *ports):
        for port in ports:
            self.run(f"{SERVE} 2>>{port}.log & node{port}=$!")
            self.wait_for(f"{port} is ready", port, "/readyz")

    def stop(self, *ports):
        for port in ports:
            self.run(f"kill -INT $node{port}; wait $node{port}")

    def lose_the_leader(self):
        self.stop(8001)
        for port in 8002, 8003:
            # Only a live leader can confirm a read.
            self.wait_for(f"{port} has a new leader", port, "/v1/collections/items")

    def check_the_logs(self):
        logs = re.sub(r"\S+(?=-800\d)", "pc", self.run("cat 8001.log 8002.log"))
        steps = [re.sub("[0-9a-f]{32}", "[0-9a-f]+", re.escape(line)) for line in LINES if ": step " in line]
        assert len(steps) == 8 and [step for step in steps if not re.search(step + "\n", logs)] == []

    def read_shop(self):
        tables = "customers", "products", "orders"
        return [json.loads(self.run(f"curl -fs http://127.0.0.1:8001/v1/collections/{name}")) for name in tables]

    def remember_the_shop(self):
        self.shop = self.read_shop()
        assert all(self.shop)

    def check_the_loss(self):
        assert [len(before) - len(after) for before, after in zip(self.shop, self.read_shop())] == [2, 0, 6]

    def check_the_shop(self):
        assert self.read_shop() == self.shop

    def type(self, shown):
        command = for_this_curl(shown.command).replace("NUMBER", str(self.undo_number))
        output, status = self.terminal.run(command, answer="y")
        output = PROGRESS_BAR.sub("", output)
        if output and not output.endswith("\n"):
            output += "\n"

        # The README has a placeholder for the number of the undo.
        if printed := re.search(r"coracle undo (\d+)", output):
            self.undo_number = printed[1]
        shown.output = [line.replace("NUMBER", str(self.undo_number)) for line in shown.output]
        told = f"{shown}\nprints\n{output}\nand the README has\n" + "\n".join(shown.output)
        assert status == 0 and shown.pattern().fullmatch(output), told

    def follow(self, more_actions):
        """Types the commands, and acts on the sentences, in the README's order."""
        actions = {
            SERVE: lambda: self.start(8001),
            "in two more terminals": lambda: self.start(8002, 8003),
            "The nodes log": self.check_the_logs,
            "Stop the first node": self.lose_the_leader,
            "Start the first node again": lambda: self.start(8001),
            "You mean to delete": self.remember_the_shop,
            "you need the delete's": self.check_the_loss,
            "### Start over": self.check_the_shop,
            "stop every node": lambda: self.stop(8001, 8002, 8003),
        }
        steps = {line_of(words): action for words, action in (actions | more_actions).items()}
        commands = {shown.number: shown for shown in commands_of(README)}
        for number in sorted([*steps, *commands]):
            if number in commands:
                self.type(commands[number])
            else:
                steps[number]()
        assert self.run("ls -A ~/.local/share/coracle") == ""


def test_a_quick_reader(tmp_path):
    with open_terminal(tmp_path / "here") as terminal:
        Reader(terminal).follow({})


def test_a_reader_who_waits_eleven_minutes(tmp_path):
    """Goal: the failover also works when the first node has stopped waiting for two others. Method: all clocks jump."""
    if not can_fake_time(tmp_path):
        pytest.skip("this needs libfaketime, and a program that can load it")
    clock = tmp_path / "clock"
    clock.write_text("+0\n")
    variables = faketime() | {"FAKETIME_TIMESTAMP_FILE": clock, "FAKETIME_NO_CACHE": "1"}
    # A node measures its ten minutes on the monotonic clock.
    del variables["FAKETIME_DONT_FAKE_MONOTONIC"], variables["FAKETIME_FORCE_MONOTONIC_FIX"]

    with open_terminal(tmp_path / "here") as terminal:
        reader = Reader(terminal)
        reader.run("export " + " ".join(f"{name}='{value}'" for name, value in variables.items()))

        def wait_eleven_minutes():
            (tmp_path / "later").write_text("+11m\n")
            (tmp_path / "later").replace(clock)
            wait_until("the size is one", lambda: "size 1, 1 voter" in reader.run("build/release/coracle members"))

        reader.follow({"### Three nodes": wait_eleven_minutes})


def test_starting_over_after_a_fourth_node(tmp_path):
    """Goal: the README's line deletes the folders of all this host's nodes, and no others. A reader who has missed
    one gets advice that works."""
    if own_network() is None:
        pytest.skip("port 8004 needs a network of our own")
    place = "~/.local/share/coracle"
    (delete,) = [shown for shown in commands_of(README) if shown.command.startswith("rm ")]
    with open_terminal(tmp_path / "here") as terminal:
        reader = Reader(terminal)
        reader.start(8001, 8002, 8003, 8004)
        reader.run("build/release/coracle resize 3")
        reader.run(for_this_curl("curl -fsL --json '{}' http://127.0.0.1:8001/v1/collections/items"))
        reader.wait_for("8004 has the write", 8004, "/v1/collections/items")
        reader.stop(8004, 8003, 8002, 8001)

        reader.run(f"rm -r {place}/*-800[123]")
        reader.run(f"{SERVE} 2>old.log & node8001=$!")
        wait_until("the old learner runs", lambda: "step 4" in reader.run("cat old.log"))
        reader.run(f"{SERVE} 2>new.log & node8002=$!")
        wait_until("the new node advises", lambda: "-8001 is a member. If this lasts" in reader.run("cat new.log"))
        reader.stop(8001)
        reader.wait_for("the new node leads a new cluster", 8002, "/readyz")
        reader.stop(8002)
        assert re.search(r"data directory \S+-8004 ", reader.run("cat old.log"))

        others = ["a", "another-host-8001", f"{os.uname().nodename}-2-8001", f"{os.uname().nodename}-8001.saved"]
        reader.run(f"(cd {place} && mkdir {' '.join(others)})")
        reader.type(delete)
        assert sorted(reader.run(f"ls -1 {place}").split()) == sorted(others)


def test_the_shown_undo_is_harmless_to_paste(tmp_path):
    with open_terminal(tmp_path / "here") as terminal:
        lines = [line.strip(" $") for line in LINES if "coracle undo" in line]
        assert len(lines) == 2
        for line in lines:
            output, status = terminal.run(line)
            assert status == 2 and "replace NUMBER by the number" in output, output


def test_no_line_is_left_out():
    """Goal: each block either shows commands with their output, or has only lines that this file knows."""
    blocks = re.findall(r"(?<=\n\n)(?:    .*\n)+", README.read_text())
    others = [line for block in blocks if not block.startswith("    $ ") for line in block.splitlines()]
    assert sorted(line.partition("#")[0].strip() for line in others) == sorted([SERVE, *BUILD_LINES])
    newcomer = (ROOT / "test/debian/newcomer.sh").read_text()
    assert [line for line in BUILD_LINES if f"types '{line}'" not in newcomer] == []
    assert {line for line in LINES if line.startswith("```")} == {"```text", "```"}


def test_the_shop_can_be_made_again(tmp_path):
    """Goal: a restore and a backup, as src/tools/cmd/demo/shop.c advises, change only the first and last lines."""
    with open_terminal(tmp_path / "here") as terminal:
        reader = Reader(terminal)
        reader.start(8001)
        reader.run("build/release/coracle restore docs/examples/shop.ndjson")
        reader.run("build/release/coracle backup docs/examples/shop.ndjson --overwrite")
    saved = (tmp_path / "here/docs/examples/shop.ndjson").read_text()
    assert saved != SHOP.read_text() and saved.splitlines()[1:-1] == SHOP.read_text().splitlines()[1:-1]
