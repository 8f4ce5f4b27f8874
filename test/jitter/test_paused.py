"""Goal: paused.py freezes a command's descendants, wakes none that was stopped, and leaves nothing behind.
Method: shell scripts run under it, and watch the clock and their children."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from client import DEADLINE_S, wait_until
from paused import own_group

TOOL = [sys.executable, Path(__file__).with_name("paused.py")]
# Its child is in another session, and ends when it has seen the clock jump.
SCRIPT = """
    sleep 600 & stopped=$!
    kill -STOP $stopped
    setsid --wait sh -c 'now=$(date +%s); while before=$now; sleep 0.05; now=$(date +%s); [ $((now - before)) -lt 2 ]
                         do :; done'
    echo $CORACLE_PAUSED $(cut -d ' ' -f 3 /proc/$stopped/stat)
    exit 7"""


@pytest.fixture
def parent() -> Path:
    if "cgroup2" not in Path("/proc/self/mounts").read_text() or not os.access(own_group(), os.W_OK):
        pytest.skip("creating a control group needs root and cgroup v2")
    return own_group()


def test_a_stopped_process_stays_stopped(parent: Path) -> None:
    tool = subprocess.Popen([*TOOL, "--every", "1", "sh", "-c", SCRIPT], stdout=subprocess.PIPE, text=True)
    output, _ = tool.communicate(timeout=DEADLINE_S)
    assert (tool.returncode, output) == (7, "1 T\n")
    assert not (parent / f"coracle-paused-{tool.pid}").exists()


def test_a_signal_during_a_pause_ends_everything(parent: Path) -> None:
    tool = subprocess.Popen([*TOOL, "--every", "0.1", "sleep", "600"])
    group = parent / f"coracle-paused-{tool.pid}"
    try:
        wait_until("a pause", lambda: "populated 1\nfrozen 1" in (group / "cgroup.events").read_text())
    finally:
        tool.terminate()
    assert tool.wait(DEADLINE_S) == 128 + signal.SIGTERM and not group.exists()
