"""`coracle demo`: it works with no set-up, tells the eight steps in order, undoes a delete, and leaves nothing
behind, however it ends.

By hand: CORACLE_BIN=BUILD/coracle python3 -m pytest -p no:cacheprovider test/cluster/commands/test_demo.py"""

import contextlib
import fcntl
import os
import pty
import re
import select
import shutil
import signal
import socket
import subprocess
import termios
import time
from pathlib import Path

import client
import pytest
from client import wait_until
from process import BINARY, clean_environment, die_with_parent, wait_state

pytestmark = pytest.mark.long

END_S = 120  # for a demo to end: its own deadlines are far below
LINES_MAX = 90  # of a demo with three nodes, from its start to its last line after Ctrl-C
GOES_ON = "See the cluster in a browser: "  # the last line of the tour
# `make demo` with the program under test, which is not built again.
MAKE_DEMO = ["make", "-s", "-C", str(Path(__file__).parents[3]), "-o", "build", "demo", f"CORACLE={BINARY}"]


def of_nodes(folder):
    """The processes that keep their data below that folder."""
    found = []
    for entry in Path("/proc").glob("[0-9]*"):
        try:
            arguments = (entry / "cmdline").read_bytes().split(b"\0")
        except OSError:
            continue  # it has ended
        if any(argument.startswith(f"{folder}/coracle-demo-".encode()) for argument in arguments):
            found.append(int(entry.name))
    return found


def as_from_a_shell():
    """Whatever started the tests may have ignored it, as nohup does."""
    die_with_parent()
    signal.signal(signal.SIGHUP, signal.SIG_DFL)


def as_from_a_terminal():
    """Its Ctrl-C is then a signal to the demo's process group."""
    as_from_a_shell()
    fcntl.ioctl(1, termios.TIOCSCTTY, 0)


class Demo:
    """A demo that runs, with a folder of its own for temporary files."""

    def __init__(self, folder, *options, command=(BINARY, "demo"), terminal=False, pipe_bytes=None, **environment):
        self.folder = folder / "tmp"
        self.folder.mkdir(exist_ok=True)
        self.text = ""
        self.reader, writer = pty.openpty() if terminal else os.pipe()
        if pipe_bytes is not None:
            fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, pipe_bytes)
        self.errors = open(folder / "err", "w+")
        self.process = subprocess.Popen(
            [*command, *options],
            stdin=writer if terminal else subprocess.DEVNULL,
            stdout=writer,
            stderr=self.errors,
            env=clean_environment(folder) | {"TMPDIR": str(self.folder), "TERM": "xterm"} | environment,
            start_new_session=terminal,
            preexec_fn=as_from_a_terminal if terminal else as_from_a_shell,
        )
        os.close(writer)

    def read(self):
        """More of its output; False at the end."""
        try:
            piece = os.read(self.reader, 65536)
        except OSError:  # how a terminal without a process behind it ends
            piece = b""
        self.text += piece.decode(errors="replace")
        return piece != b""

    def wait_for(self, words):
        while words not in self.text:
            assert self.read(), f"ended before {words!r}:\n{self.text}"
        return self

    def status(self):
        """Its exit status, all its output read."""
        while self.reader >= 0 and self.read():
            pass
        return self.process.wait(END_S)

    def stop_reading(self):
        os.close(self.reader)
        self.reader = -1

    def assert_nothing_left(self):
        assert of_nodes(self.folder) == []
        assert list(self.folder.iterdir()) == []

    def close(self):
        if self.process.poll() is None:
            self.process.kill()  # and its nodes die with it
        self.process.wait()
        if self.reader >= 0:
            os.close(self.reader)
        self.errors.close()


@pytest.fixture
def start_demo(tmp_path, request):
    """start_demo(*options, **environment) is a Demo that was started."""
    started = []

    def start(*options, **how):
        started.append(Demo(tmp_path, *options, **how))
        return started[-1]

    yield start
    for demo in started:
        print(demo.text)  # shown if the test failed
        demo.close()
    wait_until("the nodes of a killed demo end", lambda: of_nodes(tmp_path / "tmp") == [])


def freeze_a_node(demo):
    """Stops a follower with SIGSTOP, and returns its process id."""
    pid = int(re.findall(r"process (\d+)$", demo.text.split("== ")[-1], re.M)[0])
    os.kill(pid, signal.SIGSTOP)
    return pid


def headings(text):
    return re.findall(r"^== (.*)$", text, re.M)


def assert_whole_tour(text, nodes):
    """The tour of so many nodes, nothing of it failed."""
    assert "!!" not in text, text
    assert re.findall(r"-- Step (\d) of 8", text) == list("12345678")
    for step in range(1, 9):
        (told,) = re.findall(rf"-- Step {step} of 8.*\n((?:     .*\n)*)", text)
        assert re.search(rf"\b[a-g]: step {step}: ", told), told
    assert re.findall(r": step (\d): ", text) == list("12345678")
    assert len(headings(text)) >= 5
    assert f"ok: {nodes} voters" in text
    assert re.search(r"307 Temporary Redirect   Location: http://127\.0\.0\.1:\d+/v1/collections/", text)
    assert re.search(r"accepted a write \d+\.\d ms after the old leader was killed", text)
    assert re.search(r"403 Forbidden .*code: not_leader$", text, re.M)
    assert "token for writes" in text
    assert f"ok: the {nodes - 1} survivors have all 20 documents, byte for byte" in text
    assert "has its old id and the 20 documents" in text

    assert "elect a leader" in headings(text)[0]
    shop = text[text.index("== A sample shop"):text.index("ok: one undo brought back")]
    assert "\n== " not in shop and len(shop.splitlines()) < 30
    assert re.findall(r"^  \$ coracle (\w+)", shop, re.M) == ["list", "delete", "undo"]
    assert re.search(r"1 +Ada +ada@example.org +Leeds +3$", shop, re.M)
    printed, typed = re.findall(r"coracle undo (\d+)", shop)
    assert printed == typed and "Written: 8 of 8." in shop


def test_once(start_demo):
    """Goal: the whole tour goes well, in plain text where there is no terminal."""
    demo = start_demo("--once")
    assert demo.status() == 0, demo.text
    assert_whole_tour(demo.text, 3)
    assert "\033" not in demo.text
    demo.assert_nothing_left()
    demo.errors.seek(0)
    assert demo.errors.read() == ""


def test_it_is_short(start_demo):
    """Goal: each step is shown once. A slow machine may add the nodes' warnings, which are not counted."""
    demo = start_demo().wait_for(GOES_ON)
    demo.process.send_signal(signal.SIGINT)
    assert demo.status() == 0
    assert_whole_tour(demo.text, 3)
    logged = re.findall(r"^ +[\d:.]{12}  [a-c]: (.*)$", demo.text, re.M)
    warnings = [line for line in logged if not re.match(r"step \d: |became the leader |membership: |following ", line)]
    assert len(demo.text.splitlines()) - len(warnings) <= LINES_MAX


def test_five_nodes(start_demo):
    """Goal: as many nodes as asked for, and nothing of the user's own settings for servers reaches them."""
    demo = start_demo("--nodes", "5", "--once", CORACLE_LOG_LEVEL="error", CORACLE_MAX_CONNECTIONS="1")
    assert demo.status() == 0, demo.text
    assert_whole_tour(demo.text, 5)
    demo.assert_nothing_left()


def test_a_proxy_is_not_used(start_demo):
    """Goal: http_proxy is for others; the nodes are on this machine."""
    with socket.socket() as nobody:  # bound, and listening to no one
        nobody.bind(("127.0.0.1", 0))
        proxy = f"http://127.0.0.1:{nobody.getsockname()[1]}"
        assert start_demo("--once", http_proxy=proxy, ALL_PROXY=proxy).status() == 0


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP], ids=lambda n: n.name)
def test_goes_on_until_stopped(start_demo, number):
    """Goal: after the tour the nodes serve on, at the addresses that were told, until a signal ends all."""
    demo = start_demo().wait_for(GOES_ON)
    last_part = demo.text.split("== ")[-1]
    addresses = re.findall(r"^  [a-c]: http://127\.0\.0\.1:(\d+), process \d+", last_part, re.M)
    assert len(addresses) == 3
    for port in addresses:
        found = client.request(int(port), "GET", "/v1/collections/boats/boat-01")
        assert found.status == 200 and found.json()["name"] == "Boat 1"
        assert client.request(int(port), "DELETE", "/v1/collections/boats/none").status in (307, 404)
    (page,) = re.findall(rf"{GOES_ON}http://127\.0\.0\.1:(\d+)/$", demo.text, re.M)
    assert page in addresses
    assert b"<html" in client.request(int(page), "GET", "/", headers={"Accept": "application/xhtml+xml"}).body
    assert demo.process.poll() is None
    demo.process.send_signal(number)
    assert demo.status() == 0
    demo.assert_nothing_left()


def test_the_shop_stays(start_demo, tmp_path):
    """Goal: the console's address has the whole shop, and the printed command undoes a mistake of the user."""
    demo = start_demo().wait_for(GOES_ON)
    port = int(re.search(r"See the shop in a browser: +http://127\.0\.0\.1:(\d+)/#/c/orders$", demo.text, re.M)[1])

    def counts():
        return {one["name"]: one["count"] for one in client.request(port, "GET", "/v1/collections").json()}

    def type_line(line):
        done = subprocess.run(line, shell=True, env=clean_environment(tmp_path), capture_output=True, text=True)
        assert done.returncode == 0, done
        return done.stdout + done.stderr

    whole = counts()
    assert whole.items() >= {"customers": 8, "products": 10, "orders": 24}.items()
    options = f"--where city:eq=Cork --yes --output text --node 127.0.0.1:{port}"
    deleted = type_line(f"'{BINARY}' delete customers {options}")
    assert counts()["orders"] == 20

    undo = re.search(r"coracle (undo \d+.*)", deleted)[1]
    type_line(f"'{BINARY}' {undo} --yes")
    assert counts() == whole


def test_a_command_that_fails_is_told(start_demo):
    """Method: the restore refuses a table that has a document. A full pipe holds the tour until that is stored."""
    demo = start_demo("--once", pipe_bytes=4096).wait_for("== A document is")
    port = int(re.search(r":(\d+)/v1/collections/boats$", demo.wait_for("201 Created").text, re.M)[1])
    assert client.request(port, "PUT", "/v1/collections/customers/1", "{}").status == 201
    assert demo.status() == 1
    assert re.search(r"!! seen: +coracle restore exited with status 1\n.*already has documents", demo.text, re.S)
    assert "one undo brought back" not in demo.text
    demo.assert_nothing_left()


def test_stopped_in_the_shop(start_demo):
    """Goal: Ctrl-C also ends the commands that the demo runs. On a fast machine, the tour may end first."""
    demo = start_demo().wait_for("A sample shop")
    demo.process.send_signal(signal.SIGINT)
    assert demo.status() == (0 if GOES_ON in demo.text else 128 + signal.SIGINT)
    assert "!!" not in demo.text
    demo.assert_nothing_left()


@pytest.mark.parametrize(
    "moment", ["election address:", "A document is", "redirects writes", "kill -9", "comes back"]
)
def test_stopped_during_the_tour(start_demo, moment):
    """Goal: Ctrl-C at any moment ends the nodes, removes their data, and is no success."""
    demo = start_demo().wait_for(moment)
    demo.process.send_signal(signal.SIGINT)
    assert demo.status() == 128 + signal.SIGINT
    demo.assert_nothing_left()
    assert "!!" not in demo.text


def test_stopped_at_once(start_demo):
    """Goal: the same before there is anything to be seen: as soon as the first data directory is made."""
    demo = start_demo()
    wait_until("a directory", lambda: list(demo.folder.iterdir()))
    demo.process.send_signal(signal.SIGTERM)
    assert demo.status() == 128 + signal.SIGTERM
    demo.assert_nothing_left()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=lambda n: n.name)
@pytest.mark.parametrize(
    ("moment", "with_nodes"),
    [("election address:", False), (GOES_ON, False), (GOES_ON, True)],
    ids=["tour", "after it", "every process"],
)
def test_repeated_signals_blame_no_node(start_demo, moment, with_nodes, number):
    """Goal: timeout and make repeat a signal, and a service manager sends it to the nodes too."""
    demo = start_demo().wait_for(moment)
    nodes = [os.pidfd_open(pid) for pid in of_nodes(demo.folder) if with_nodes]

    def signal_again():
        demo.process.send_signal(number)
        for node in nodes:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(node, number)
        return demo.process.poll() is not None

    wait_until("the demo ends", signal_again)
    for node in nodes:
        os.close(node)
    assert demo.status() == (0 if GOES_ON in demo.text else 128 + number)
    assert "!!" not in demo.text
    demo.assert_nothing_left()


def test_a_second_signal_does_not_wait_for_a_slow_node(start_demo):
    demo = start_demo().wait_for(GOES_ON)
    slow = freeze_a_node(demo)
    demo.process.terminate()
    wait_until("the other nodes have ended", lambda: of_nodes(demo.folder) == [slow])
    demo.process.terminate()
    assert demo.status() == 0
    assert "!!" not in demo.text
    demo.assert_nothing_left()


def test_a_node_that_hangs_is_named(start_demo):
    demo = start_demo(CORACLE_DEADLINE_FACTOR="2").wait_for(GOES_ON)
    freeze_a_node(demo)
    demo.process.terminate()
    assert demo.status() == 1
    assert "did not exit cleanly after SIGTERM (timed out): killed by signal 9" in demo.text
    demo.assert_nothing_left()


def test_killed(start_demo):
    """Goal: not even SIGKILL of the demo leaves a node behind: the kernel ends them (PR_SET_PDEATHSIG)."""
    demo = start_demo().wait_for(GOES_ON)
    assert len(of_nodes(demo.folder)) == 3
    demo.process.kill()
    assert demo.status() == -signal.SIGKILL
    wait_until("no node is left", lambda: of_nodes(demo.folder) == [])


@pytest.mark.parametrize("moment", ["", "== ", GOES_ON], ids=["before it begins", "tour", "after it"])
def test_its_reader_goes(start_demo, moment):
    """Goal: `coracle demo | head` ends, and leaves nothing behind, even if nothing more is to be said."""
    demo = start_demo().wait_for(moment)
    demo.stop_reading()
    assert demo.status() == (0 if moment == GOES_ON else 1)
    demo.assert_nothing_left()


def test_its_reader_stops(start_demo):
    """Goal: a reader who no longer reads does not keep the demo from being stopped. Method: a pipe of
    one page, which takes the first line and no second."""
    demo = start_demo(pipe_bytes=4096)
    wait_until("a first line", lambda: select.select([demo.reader], [], [], 0)[0])
    wait_state(demo.process.pid, "S")  # nothing but the full pipe makes it sleep before its second line
    demo.process.send_signal(signal.SIGINT)
    assert demo.process.wait(END_S) == 128 + signal.SIGINT
    demo.assert_nothing_left()


def test_on_a_terminal(start_demo):
    """Goal: colours there, and Ctrl-C as typed, which the terminal sends to the demo's process group."""
    demo = start_demo("--pause", "0s", terminal=True).wait_for(GOES_ON)
    assert "\033[" in demo.text
    assert "!!" not in demo.text
    os.write(demo.reader, b"\x03")
    assert demo.status() == 0
    demo.assert_nothing_left()


def test_ctrl_c_ends_a_pause(start_demo):
    """Goal: a terminal shows the election step by step. Method: the pause outlasts the test."""
    demo = start_demo("--pause", "1h", terminal=True).wait_for("step 1: ")
    os.write(demo.reader, b"\x03")
    assert demo.status() == 128 + signal.SIGINT
    assert "Step 2 of 8" not in demo.text and "!!" not in demo.text
    demo.assert_nothing_left()


def test_a_terminal_gets_pauses_between_the_parts(start_demo):
    """Method: the last part cannot appear before all pauses are over, however fast the machine is."""
    begun = time.monotonic()
    demo = start_demo("--once", "--pause", "200ms", terminal=True, NO_COLOR="1").wait_for("== A sample shop")
    assert time.monotonic() - begun >= 0.2 * (len(headings(demo.text)) - 1)
    assert demo.status() == 0


def test_a_pipe_gets_no_pause(start_demo):
    """Method: a single pause would outlast the test."""
    assert start_demo("--once", "--pause", "1h").status() == 0


def test_make_demo_ends_without_a_terminal(start_demo, tmp_path):
    """Goal: a script gets status 0, and a last line that keeps the nodes, even if the program's path needs quotes."""
    program = shutil.copy(BINARY, tmp_path / "Ann's program")
    demo = start_demo(f'CORACLE="{program}"', command=MAKE_DEMO)
    assert demo.status() == 0
    assert_whole_tour(demo.text, 3)
    assert GOES_ON not in demo.text
    demo.assert_nothing_left()

    pasted = start_demo(command=["sh", "-c", "exec " + demo.text.splitlines()[-1]]).wait_for(GOES_ON)
    assert len(of_nodes(pasted.folder)) == 3
    pasted.process.terminate()
    assert pasted.status() == 0


@pytest.mark.parametrize(
    ("command", "terminal"),
    [
        (MAKE_DEMO, True),
        (["sh", "-c", '"$@" 2>&1 | cat', "sh", *MAKE_DEMO], True),
        (["nohup", *MAKE_DEMO], False),
        ([*MAKE_DEMO, "ARGS=--nodes 3"], False),
    ],
    ids=["terminal", "pipe", "nohup", "ARGS"],
)
def test_make_demo_keeps_the_nodes(start_demo, command, terminal):
    demo = start_demo(command=command, terminal=terminal, CORACLE_PAUSE="0s").wait_for(GOES_ON)
    assert len(of_nodes(demo.folder)) == 3
    if terminal:
        os.write(demo.reader, b"\x03")
    else:
        demo.process.terminate()  # make passes it on
    demo.status()
    wait_until("the data is removed", lambda: not list(demo.folder.iterdir()))
    assert "!!" not in demo.text


def test_no_color(start_demo):
    """Goal: NO_COLOR is obeyed on a terminal."""
    demo = start_demo("--once", "--pause", "0s", terminal=True, NO_COLOR="1")
    assert demo.status() == 0
    assert "\033" not in demo.text


def test_a_node_that_dies_is_told(start_demo):
    """Goal: the user kills the leader and reads about it, and about its successor; the demo goes on."""
    demo = start_demo().wait_for(GOES_ON)
    (leader,) = re.findall(r"process (\d+), leader$", demo.text, re.M)
    os.kill(int(leader), signal.SIGKILL)
    demo.wait_for(f"(pid {leader}) ended unexpectedly: killed by signal 9 (Killed)")
    demo.wait_for("; asking for votes")
    demo.text = demo.text.partition(GOES_ON)[2]  # the tour has had an election too
    demo.wait_for("became the leader in term")
    demo.process.send_signal(signal.SIGINT)
    assert demo.status() == 0
    demo.assert_nothing_left()


@pytest.mark.parametrize(
    "options",
    [["--nodes", "2"], ["--nodes", "8"], ["--nodes", "three"], ["--nodes"], ["--onc"], ["--once=1"], ["now"]],
    ids=" ".join,
)
def test_bad_options(options):
    """Goal: one line on stderr that names the option, exit status 2, nothing started."""
    done = subprocess.run([BINARY, "demo", *options], capture_output=True, text=True, timeout=END_S)
    assert done.returncode == 2
    assert done.stdout == ""
    assert re.fullmatch(r"coracle demo: .+\n", done.stderr)
    assert options[0].lstrip("-").split("=")[0] in done.stderr


def test_help():
    done = subprocess.run([BINARY, "demo", "--help"], capture_output=True, text=True, timeout=END_S)
    assert done.returncode == 0
    assert done.stderr == ""
    assert "--once" in done.stdout and "--nodes" in done.stdout
