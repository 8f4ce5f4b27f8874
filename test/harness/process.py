"""Processes of tests and benchmarks: free ports, commands that run to their end, and servers.

A server dies with the process that started it (PDEATHSIG). Each start has its own files for stdout and stderr, which
are printed after a failure."""

import contextlib
import ctypes
import fcntl
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from client import DEADLINE_S, LOOPBACK, wait_until

BINARY = os.environ.get("CORACLE_BIN", "")
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)
LOG_LINES_SHOWN = 200  # the last lines of each file, after a failure
# The program's fixed deadlines are stretched, so that a busy machine misses none. A read's 5 s stay below DEADLINE_S.
LONG_DEADLINES = {"CORACLE_DEADLINE_FACTOR": "10"}
ORDINARY_DEADLINES = {"CORACLE_DEADLINE_FACTOR": "1"}  # for a test in which such a deadline must pass
# With the default timeout, a machine that stands still for a second elects another leader, and most tests keep asking
# the old one. Nodes on one host still replace a killed leader at once.
LONG_ELECTION_TIMEOUT = {"CORACLE_ELECTION_TIMEOUT_MS": "10000"}

_has_default_election_timeout = False
_ports_given = set()
# Test files run side by side, each in a process. A port looks free while its node is down, so each process locks its
# ports' bytes of this empty file until it ends.
_port_locks = os.open(Path(tempfile.gettempdir()) / f"coracle-test-ports-{os.getuid()}", os.O_RDWR | os.O_CREAT, 0o600)


def free_port():
    """Returns a port that is free for UDP and TCP, and that no other test was given. It lies below the ephemeral
    range, where any outgoing connection could take it while its node is down."""
    lowest_ephemeral = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    highest = lowest_ephemeral if lowest_ephemeral > 12000 else 65536
    for _ in range(1000):
        port = random.randrange(10240, highest)
        if port in _ports_given:
            continue
        try:
            fcntl.lockf(_port_locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
            for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                with socket.socket(socket.AF_INET, kind) as probe:
                    probe.bind(("127.0.0.1", port))
        except OSError:
            continue
        _ports_given.add(port)
        return port
    raise AssertionError("no free port found in 1000 tries")


def die_with_parent():
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


def use_default_election_timeout(is_default: bool = True) -> None:
    """Gives the nodes that start from now on the program's own timeout. Tests use the mark `elections` for this."""
    global _has_default_election_timeout
    _has_default_election_timeout = is_default


def election_variables() -> dict[str, str]:
    return {} if _has_default_election_timeout else LONG_ELECTION_TIMEOUT


def clean_environment(home):
    """Leaves out the caller's variables that could set an option, and keeps those of the sanitizers."""
    kept = {k: v for k, v in os.environ.items() if k in ("PATH", "LANG") or k.endswith("SAN_OPTIONS")}
    return kept | LONG_DEADLINES | election_variables() | {"HOME": str(home)}


@contextlib.contextmanager
def holding(port):
    """Binds a UDP port, such as an election address, so that no node gets it. Yields the socket."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as holder:
        holder.bind((LOOPBACK, port))
        holder.settimeout(DEADLINE_S)
        yield holder


def is_sanitized():
    """Tells whether the program was built with a sanitizer, which maps terabytes and keeps freed memory."""
    return b"san_init" in Path(BINARY).read_bytes()


def run(home, *arguments, wrapper=(), status=None, **settings):
    """Runs the program to its end, and checks its exit status if one is given. Settings in capitals are environment
    variables; the others go to subprocess.run()."""
    variables = {name: settings.pop(name) for name in list(settings) if name.isupper()}
    defaults = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "timeout": DEADLINE_S}
    defaults |= {"preexec_fn": die_with_parent} | ({} if "input" in settings else {"stdin": subprocess.DEVNULL})
    command = [*wrapper, BINARY, *map(str, arguments)]
    done = subprocess.run(command, env=clean_environment(home) | variables, check=False, **(defaults | settings))
    assert status in (None, done.returncode), done
    return done


def begin(home, *arguments):
    """Starts a command of the program in that folder, with pipes for its output."""
    return subprocess.Popen(
        [BINARY, *map(str, arguments)], cwd=home, env=clean_environment(home),
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    )  # fmt: skip


def wait_state(pid: int, state: str) -> None:
    """Waits for a state as ps shows it: S is sleeping, and T is stopped."""
    stat = Path(f"/proc/{pid}/stat")
    wait_until(f"process {pid} is in state {state}", lambda: stat.read_text().rsplit(")", 1)[1].split()[0] == state)


def kill_together(processes):
    """Kills them so that none sees another die. They are stopped first, since two nodes can elect a leader in the
    milliseconds between two signals."""
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    for process in processes:
        process.terminate(signal.SIGKILL)
    for process in processes:
        process.kill()


class Process:
    """A server that can be started any number of times. Start it from the main thread: the kernel sends PDEATHSIG
    when the thread that started it ends."""

    def __init__(self, folder, name, port, command=()):
        self.folder = Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.name, self.port, self.command = name, port, command
        self.environment = {}  # variables beside those of clean_environment()
        self.wrapper = []  # a command that gets the server's command as its arguments
        self.starts = 0
        self.process = None
        self.expected_down = True  # if the process ends while this is false, its test fails

    def __repr__(self):
        return f"<node {self.name} on {self.port}>"

    def arguments(self):
        return self.command

    def default_variables(self):
        return clean_environment(self.folder)

    def start(self, gate=None):
        """`gate` is the read end of a pipe: the process starts when all write ends are closed."""
        assert not self.is_running, self
        self.starts += 1
        command = [*self.wrapper, *self.arguments()]
        if gate is not None:
            command = ["/bin/sh", "-c", 'read -r line; exec "$@" </dev/null', "sh", *command]
        with open(self._file("out"), "wb") as out, open(self._file("err"), "wb") as err:
            self.process = subprocess.Popen(
                command,
                stdin=gate if gate is not None else subprocess.DEVNULL,
                stdout=out,
                stderr=err,
                env=self.default_variables() | self.environment,
                preexec_fn=die_with_parent,
            )
        self.expected_down = False
        return self

    @property
    def pid(self):
        return self.process.pid

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        """Sends SIGKILL, and returns when the process and its sockets are gone."""
        self.expected_down = True
        if self.is_running:
            self.process.kill()
        if self.process is not None:
            self.process.wait(DEADLINE_S)

    def start_to_fail(self):
        """Starts a process that is expected to end by itself, and returns its exit status."""
        self.start().expected_down = True
        return self.exit_status()

    def terminate(self, number=signal.SIGTERM):
        self.expected_down = True
        self.send_signal(number)

    def stop(self, number=signal.SIGTERM):
        """Signals the process and returns its exit status. A sanitizer that finds a leak changes that status."""
        self.terminate(number)
        return self.exit_status()

    def exit_status(self):
        return self.process.wait(DEADLINE_S)

    def pause(self):
        """Sends SIGSTOP, and waits until the process has stopped."""
        self.send_signal(signal.SIGSTOP)
        wait_state(self.pid, "T")

    def resume(self):
        self.send_signal(signal.SIGCONT)

    # ---- its log

    def _file(self, suffix, start=None):
        return self.folder / f"{start or self.starts}.{suffix}"

    def log(self, start=None):
        """Returns the stderr of the latest start, or of the given one."""
        return self._file("err", start).read_text(errors="replace")

    def log_files(self):
        return [self._file(suffix, s) for s in range(1, self.starts + 1) for suffix in ("out", "err")]

    def logged(self, pattern):
        return re.search(pattern, self.log())

    def wait_logged(self, pattern):
        return wait_until(f"{self} logs {pattern!r}", lambda: self.logged(pattern))

    def log_tails(self):
        """Yields a title and the last lines of each file that is not empty."""
        for file in self.log_files():
            if lines := file.read_text(errors="replace").splitlines():
                yield f"{self} {file.name}, {len(lines)} lines", "\n".join(lines[-LOG_LINES_SHOWN:])

    # ---- what it uses

    def memory_bytes(self, field="VmRSS"):
        """Returns a figure of /proc/PID/status: by default the resident memory, and with VmHWM its peak."""
        return int(re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{self.pid}/status").read_text())[1]) * 1024

    def processor_s(self):
        """Returns the processor time of all threads. This clock counts nanoseconds; /proc/PID/stat counts ticks."""
        clock = ctypes.c_int()
        assert LIBC.clock_getcpuclockid(self.pid, ctypes.byref(clock)) == 0, f"{self} has ended"
        return time.clock_gettime(clock.value)
