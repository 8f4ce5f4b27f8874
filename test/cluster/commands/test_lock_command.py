"""`coracle lock`: the command runs only while the lock is held, whatever happens to the nodes or to `coracle lock`."""

import json
import os
import shlex
import signal
import sys
from pathlib import Path

import pytest
from client import DEADLINE_S, wait_until
from fake_node import problem
from process import begin, free_port, run
from terminal import Terminal

TAKEN, LOST, UNAVAILABLE, FAILED = 121, 122, 123, 125
# It survives SIGTERM, as its child does. It prints the ids of its guard and of that child.
STUBBORN = "trap '' TERM; sleep 60 & trap 'echo TERM' TERM; echo $PPID $!; while :; do wait; done"
# Each of these wrappers takes its command out of the process group; setsid also out of the session.
WRAPPERS = ["", "timeout 60", "setsid --wait"]
# It prints its parent's id and its own, and then TERM for each SIGTERM that it gets, until SIGUSR2.
COUNTER = """
import os, signal
signals = {signal.SIGTERM, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
print(os.getppid(), os.getpid(), flush=True)
while signal.sigwait(signals) == signal.SIGTERM:
    print("TERM", flush=True)
print("TERM" * len(signal.sigpending()), end="")
"""


@pytest.fixture(scope="module")
def nodes(shared_trio):
    """The first address is of a node that is down."""
    return ",".join([f"127.0.0.1:{free_port()}", *(node.address for node in shared_trio.nodes)])


@pytest.fixture
def hold(tmp_path, nodes):
    """hold(name, script, options) starts a script under a lock, and returns the process and its first line."""
    started = []

    def start(name, script, *options, node=nodes):
        started.append(begin(tmp_path, "lock", name, "--node", node, *options, "--", "sh", "-c", script))
        return started[-1], started[-1].stdout.readline().split()

    yield start
    for process in started:
        process.kill()
        process.communicate(timeout=DEADLINE_S)


def state(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def is_running(pid):
    return state(pid) != "Z"


def stop(pid):
    os.kill(pid, signal.SIGSTOP)
    wait_until("it is stopped", lambda: state(pid) == "T")


def wrapped(wrapper):
    """A script that prints its guard's id, and that of a process below the wrapper which ignores SIGTERM."""
    return f"""{wrapper} sh -c "trap '' TERM; echo $PPID \\$\\$; exec sleep 60"; exit"""


def document(cluster, name):
    return cluster.nodes[0].get(f"/v1/collections/locks/{name}")


def test_status_input_and_fencing_token(tmp_path, nodes, shared_trio):
    def lock(*command, **settings):
        return run(tmp_path, "lock", "a/b%", "--wait", 0, "--", *command, CORACLE_NODE=nodes, **settings)

    first = lock("sh", "-c", "cat; echo $CORACLE_FENCING_TOKEN; exit 7", input="1", status=7)
    second = lock("sh", "-c", "echo 1$CORACLE_FENCING_TOKEN; kill -USR1 $$", status=128 + signal.SIGUSR1)
    assert 0 < int(first.stdout[1:]) < int(second.stdout[1:]) and first.stderr == second.stderr == ""
    assert "cannot run no-such-program" in lock("no-such-program", status=127).stderr
    assert "COMMAND is missing" in lock(status=2).stderr
    assert document(shared_trio, "a%2Fb%25").status == 404


def test_holders_take_turns(tmp_path, nodes):
    script = "mkdir inside && echo $CORACLE_FENCING_TOKEN >>tokens && sleep 0.05 && rmdir inside"
    jobs = [begin(tmp_path, "lock", "turns", "--node", nodes, "--", "sh", "-c", script) for _ in range(3)]
    assert [(job.communicate(timeout=DEADLINE_S), job.returncode) for job in jobs] == [(("", ""), 0)] * 3
    tokens = [int(line) for line in (tmp_path / "tokens").read_text().split()]
    assert len(tokens) == 3 and tokens == sorted(set(tokens))


def test_a_signal_is_forwarded_and_the_group_is_ended(tmp_path, nodes, hold, shared_trio):
    holder, (child,) = hold("signal", "sleep 60 & trap 'exit 9' HUP; echo $!; wait")
    refused = run(tmp_path, "lock", "signal", "--wait", 0, "--node", nodes, "--", "echo", "ran", status=TAKEN)
    assert (refused.stdout, refused.stderr) == ("", "coracle lock: the lock signal is taken\n")
    # This changes the ETag, as a renewal does whose response is lost.
    assert shared_trio.wait_leader().request("PATCH", "/v1/collections/locks/signal", "{}").status == 200
    holder.send_signal(signal.SIGHUP)
    assert holder.wait(DEADLINE_S) == 9 and not is_running(child)
    assert document(shared_trio, "signal").status == 404


def test_children_do_not_outlive_the_lock(hold):
    holder, (child,) = hold("children", "sleep 60 & echo $!")
    assert holder.wait(DEADLINE_S) == 0 and not is_running(child)


def test_another_group_is_ended_but_a_daemon_stays(hold):
    sleeper = "sh -c 'echo $$; exec sleep 60'"
    script = f"(timeout 60 {sleeper} &) | head -1; setsid -f {sleeper} | head -1"
    holder, (child,) = hold("daemon", f"exec 2>&-; {script}")
    daemon = int(holder.stdout.readline())
    try:
        assert holder.wait(DEADLINE_S) == 0 and not is_running(child) and is_running(daemon)
    finally:
        os.kill(daemon, signal.SIGKILL)


@pytest.mark.parametrize("wrapper", WRAPPERS[1:])
@pytest.mark.parametrize("fault", ["lost", "killed"])
def test_a_process_outside_the_group_ends_with_the_lock(hold, shared_trio, wrapper, fault):
    name = f"{fault}-{wrapper.split()[0]}"
    holder, (_, child) = hold(name, wrapped(wrapper), "--seconds", 4)
    if fault == "lost":
        shared_trio.wait_leader().put(name, '{"holder": "other"}', collection="locks")
        assert holder.wait(DEADLINE_S) == LOST and not is_running(child)
    else:
        holder.kill()
        wait_until("the command is gone", lambda: not is_running(child))


def test_a_signal_for_every_process_arrives_once(hold):
    """`coracle lock` and the guard are stopped meanwhile, so the test may take any time between the signals."""
    holder, pids = hold("once", f"exec {sys.executable} -c {shlex.quote(COUNTER)}")
    guard, command = map(int, pids)
    stop(holder.pid)
    stop(guard)
    for pid in holder.pid, guard, command:
        os.kill(pid, signal.SIGTERM)
    assert holder.stdout.readline() == "TERM\n"
    holder.send_signal(signal.SIGCONT)
    wait_until("the guard is continued", lambda: state(guard) != "T")
    holder.send_signal(signal.SIGUSR2)
    assert holder.stdout.read() == "" and holder.wait(DEADLINE_S) == 0


def test_a_child_gets_no_second_sigterm_when_the_script_exits(hold):
    """The script exits only when its child has taken the first signal, since two pending ones count as one."""
    script = f"trap : TERM; trap 'exit 9' USR1; {sys.executable} -c {shlex.quote(COUNTER)} & while :; do wait; done"
    holder, (shell, _) = hold("second", script, "--seconds", 9)
    holder.terminate()
    assert holder.stdout.readline() == "TERM\n"
    os.kill(int(shell), signal.SIGUSR1)
    assert holder.stdout.read() == "" and holder.wait(DEADLINE_S) == 9


def test_the_guard_does_not_look_like_the_holder(hold):
    _, (guard,) = hold("title", "echo $PPID; exec sleep 60")
    wait_until("it is renamed", lambda: Path(f"/proc/{guard}/cmdline").read_text().rstrip("\0") == "lock-guard")


@pytest.mark.deadlines
def test_it_renews_until_the_lock_is_replaced(hold, shared_trio):
    holder, (_, child) = hold("replaced", STUBBORN, "--seconds", 2)
    first = document(shared_trio, "replaced").headers["etag"]
    wait_until("it renews", lambda: document(shared_trio, "replaced").headers["etag"] != first)
    shared_trio.wait_leader().put("replaced", '{"holder": "other"}', collection="locks")
    out, err = holder.communicate(timeout=DEADLINE_S)
    assert (holder.returncode, out) == (LOST, "TERM\n") and "deleted or replaced" in err and not is_running(child)
    assert json.loads(document(shared_trio, "replaced").body)["holder"] == "other"


@pytest.mark.long
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
@pytest.mark.deadlines
def test_the_command_ends_before_the_next_begins(tmp_path, nodes, hold, fault):
    holder, (_, child) = hold(fault.name, STUBBORN, "--seconds", 2)
    holder.send_signal(fault)
    run(tmp_path, "lock", fault.name, "--node", nodes, "--", "test", "!", "-e", f"/proc/{child}", status=0)
    holder.send_signal(signal.SIGCONT)
    assert holder.communicate(timeout=DEADLINE_S)[0] == "TERM\n"
    assert holder.returncode == (LOST if fault == signal.SIGSTOP else -signal.SIGKILL)


@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_the_guard_is_killed(hold, wrapper):
    holder, (guard, child) = hold(f"guard{WRAPPERS.index(wrapper)}", wrapped(wrapper))
    os.kill(int(guard), signal.SIGKILL)
    assert holder.wait(DEADLINE_S) == FAILED
    wait_until("the command is gone", lambda: not is_running(child))


@pytest.mark.long
@pytest.mark.deadlines
def test_a_node_hangs(hold, shared_trio):
    """The holder's only node stops without closing a connection."""
    leader = shared_trio.wait_leader()
    holder, (_, child) = hold("hangs", STUBBORN, "--seconds", 2, node=leader.address)
    leader.send_signal(signal.SIGSTOP)
    try:
        out, err = holder.communicate(timeout=DEADLINE_S)
    finally:
        leader.send_signal(signal.SIGCONT)
    assert (holder.returncode, out) == (LOST, "TERM\n") and "timed out" in err and not is_running(child)
    shared_trio.wait_formed()


@pytest.mark.long
@pytest.mark.elections
def test_the_lock_outlives_a_leader_that_hangs(trio, hold):
    leader, followers = trio.wait_formed()
    addresses = ",".join(node.address for node in (leader, *followers))
    holder, _ = hold("kept", "echo; exec sleep 600", "--seconds", 15, node=addresses)
    leader.send_signal(signal.SIGSTOP)
    try:
        path = "/v1/collections/locks/kept"
        survivor = trio.wait_leader(followers)
        first = wait_until("the lock can be read", lambda: survivor.get(path).revision)
        wait_until("it renews", lambda: survivor.get(path).revision > first)
        holder.terminate()
        assert holder.wait(DEADLINE_S) == 128 + signal.SIGTERM and survivor.get(path).status == 404
    finally:
        leader.send_signal(signal.SIGCONT)


@pytest.mark.long
def test_no_cluster_and_no_right(tmp_path, fake_node):
    words = ["lock", "a", "--wait", 0, "--timeout", 1, "--", "echo", "ran"]
    assert run(tmp_path, *words, CORACLE_NODE=f"127.0.0.1:{free_port()}", status=UNAVAILABLE).stdout == ""
    node = fake_node("a")
    node.replies["PUT", "/v1/collections/locks/a?expires_in=30"] = problem(403, "not_allowed", "No.")
    assert run(tmp_path, *words, CORACLE_NODE=node.address, status=FAILED).stdout == ""


@pytest.mark.parametrize("wrapper", ["", "timeout --foreground 60"])
def test_the_command_can_read_the_terminal(tmp_path, nodes, shared_trio, wrapper):
    """timeout ignores SIGTTIN, so only its child stops when it reads."""
    script = "echo ready; read -r line; echo got $line; read -r line; echo got $line; read -r line"
    terminal = Terminal(tmp_path, "lock", "keys", "--node", nodes, "--", *wrapper.split(), "sh", "-c", script)
    terminal.wait("ready")
    os.write(terminal.fd, b"this\n")
    terminal.wait("got this")
    os.write(terminal.fd, b"\x1a")  # Ctrl-Z
    terminal.wait("^Z")
    os.write(terminal.fd, b"that\n")
    terminal.wait("got that")
    assert terminal.end(b"\x03")[0] == -signal.SIGINT and document(shared_trio, "keys").status == 404


@pytest.mark.parametrize("first", ["", "read -r line;"])
def test_ctrl_c_stops_the_script_around_it(tmp_path, nodes, first):
    """The terminal signals the script, or only the command once that has read from it."""
    words = ["lock", "script", "--node", nodes, "--", "sh", "-c", f"{first} echo ready; exec sleep 60"]
    terminal = Terminal(tmp_path, *words, wrapper=["bash", "-c", '"$@"; echo next step', "bash"])
    os.write(terminal.fd, b"\n")
    terminal.wait("ready")
    assert terminal.end(b"\x03")[0] == -signal.SIGINT and "next step" not in terminal.text


def test_the_script_gets_the_terminal_back(tmp_path, nodes):
    words = ["lock", "back", "--node", nodes, "--", "sh", "-c", "read -r line"]
    terminal = Terminal(tmp_path, *words, wrapper=["sh", "-c", '"$@"; read -r status; exit $status', "sh"])
    assert terminal.end(b"first\n7\n")[0] == 7
