"""The README and docs/election.md as a newcomer follows them: every line runs in order, and prints what is shown."""

import os
import re
from pathlib import Path

import pytest
from client import wait_until
from pages import commands_of, for_this_curl, open_terminal, own_network
from recovery.test_moments import can_fake_time, faketime

ROOT = Path(__file__).resolve().parents[3]
README = ROOT / "README.md"
ELECTION = ROOT / "docs/election.md"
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


def line_of(page, words):
    """The number of the only line that has these words."""
    (number,) = [number for number, line in enumerate(page.read_text().splitlines(), 1) if words in line]
    return number


class Reader:
    """Does what a page says, in a folder that looks like the source after `make demo`."""

    def __init__(self, terminal):
        self.terminal = terminal
        self.undo_number = None  # that the delete has printed
        self.run('mkdir -p build/release docs/examples && ln -s "$(command -v coracle)" build/release/')
        self.run(f"cp '{SHOP}' docs/examples/")
        self.run("PATH=${PATH#*:}")  # the page itself must put the program on the PATH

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
        self.wait_for_a_new_leader()

    def wait_for_a_new_leader(self):
        for port in 8002, 8003:
            # Only a live leader can confirm a read.
            self.wait_for(f"{port} has a new leader", port, "/v1/collections/items")

    def check_the_logs(self):
        logs = re.sub(r"\S+(?=-800\d)", "pc", self.run("cat 8001.log 8002.log"))
        lines = [line for line in ELECTION.read_text().splitlines() if ": step " in line]
        steps = [re.sub("[0-9a-f]{32}", "[0-9a-f]+", re.escape(line)) for line in lines]
        assert len(steps) == 8 and [step for step in steps if not re.search(step + "\n", logs)] == []

    def check_items(self, expected):
        assert self.run("curl -fs http://127.0.0.1:8002/v1/collections/items") == expected

    def type(self, shown):
        command = for_this_curl(shown.command).replace("NUMBER", str(self.undo_number))
        output, status = self.terminal.run(command)
        output = PROGRESS_BAR.sub("", output)
        if output and not output.endswith("\n"):
            output += "\n"

        # The README has a placeholder for the number of the undo.
        if printed := re.search(r"coracle undo (\d+)", output):
            self.undo_number = printed[1]
        told = f"{shown}\nprints\n{output}\nand the page has\n" + "\n".join(shown.output)
        assert status == 0 and shown.pattern().fullmatch(output), told

    def follow_the_election(self, more_actions):
        actions = {
            SERVE: lambda: self.start(8001),
            "in two more terminals": lambda: self.start(8002, 8003),
            "The nodes log": self.check_the_logs,
            "Stop the first node": self.lose_the_leader,
            "Start the first node again": lambda: self.start(8001),
            "stop every node": lambda: self.stop(8001, 8002, 8003),
        }
        self.follow(ELECTION, actions | more_actions)

    def follow(self, page, actions):
        """Types the commands in the page's order. An action comes before the line that has its words."""
        steps = {line_of(page, words): action for words, action in actions.items()}
        commands = {shown.number: shown for shown in commands_of(page)}
        for number in sorted({*steps, *commands}):
            if number in steps:
                steps[number]()
            if number in commands:
                self.type(commands[number])
        assert self.run("ls -A ~/.local/share/coracle") == ""


def test_the_readme(tmp_path):
    """Method: the test waits where a reader takes a moment to type."""
    with open_terminal(tmp_path / "here") as terminal:
        reader = Reader(terminal)
        actions = {
            "# write": lambda: reader.wait_for("8001 is ready", 8001, "/readyz"),
            "# and one on port 8003": lambda: reader.wait_for("8002 is ready", 8002, "/readyz"),
            "# wait until": lambda: reader.wait_for("8003 is ready", 8003, "/readyz"),
            "# read": reader.wait_for_a_new_leader,
            "$ coracle undo": lambda: reader.check_items("[]"),
            "When you are done": lambda: reader.check_items('[{"id":1,"name":"oar"}]'),
        }
        reader.follow(README, actions)


def test_the_election(tmp_path):
    with open_terminal(tmp_path / "here") as terminal:
        Reader(terminal).follow_the_election({})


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

        reader.follow_the_election({"## Three nodes": wait_eleven_minutes})


def test_starting_over_after_a_fourth_node(tmp_path):
    """Goal: the page's line deletes the folders of all this host's nodes, and no others. A reader who has missed
    one gets advice that works."""
    if own_network() is None:
        pytest.skip("port 8004 needs a network of our own")
    place = "~/.local/share/coracle"
    (delete,) = [shown for shown in commands_of(ELECTION) if shown.command.startswith("rm ")]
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
        (undo,) = [shown for shown in commands_of(README) if "coracle undo" in shown.command]
        output, status = terminal.run(undo.command)
        assert status == 2 and "replace NUMBER by the number" in output, output


def test_no_line_is_left_out():
    """Goal: each block either shows commands with their output, or has only lines that this file knows."""
    text = README.read_text() + ELECTION.read_text()
    blocks = re.findall(r"(?<=\n\n)(?:    .*\n)+", text)
    others = [line for block in blocks if not block.startswith("    $ ") for line in block.splitlines()]
    assert sorted(line.partition("#")[0].strip() for line in others) == sorted([SERVE, *BUILD_LINES])
    newcomer = (ROOT / "test/debian/newcomer.sh").read_text()
    assert [line for line in BUILD_LINES if f"types '{line}'" not in newcomer] == []
    assert {line for line in text.splitlines() if line.startswith("```")} == {"```text", "```"}


def test_the_shop_can_be_made_again(tmp_path):
    """Goal: a restore and a backup, as src/tools/cmd/demo/shop.c advises, change only the first and last lines."""
    with open_terminal(tmp_path / "here") as terminal:
        reader = Reader(terminal)
        reader.start(8001)
        reader.run("build/release/coracle restore docs/examples/shop.ndjson")
        reader.run("build/release/coracle backup docs/examples/shop.ndjson --overwrite")
    saved = (tmp_path / "here/docs/examples/shop.ndjson").read_text()
    assert saved != SHOP.read_text() and saved.splitlines()[1:-1] == SHOP.read_text().splitlines()[1:-1]
