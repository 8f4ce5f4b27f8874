"""Nodes that are killed, or fail, at one system call after the other that changes their data directory or reads
it: in a first start, in a recovery, in a forget, and under load. strace sees to it; the call is then not carried
out, and what came before it is all there is.

    CORACLE_CALLS=all    every call of a first start and of a recovery, and more rounds (make torture NAME=processes);
                         a part of them if not set"""

import contextlib
import os
import re
import shutil
import time
from pathlib import Path

import pytest
import strace
from client import NETWORK_ERRORS, wait_until
from cluster import Cluster
from documents import put_until_accepted, wait_same
from load import Load
from process import holding
from recovery.test_forget import FORGET, erase_address, forget, grep, write_address
from torture import OPTIONS, kill, torture

ALL = os.environ.get("CORACLE_CALLS") == "all"
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
STEP = 1 if ALL else 15
ROUNDS = 60 if ALL else 2
CALLS = (*strace.CHANGES, "mkdirat", *strace.READS)
CALLS_MAX = 300  # of one kind, in a start
EFFECTS = {"killed": "signal=KILL", "EIO": "error=EIO"}
# Each call with each effect, or with one of them in turn.
CASES = [(call, effect) for i, call in enumerate(CALLS) for j, effect in enumerate(EFFECTS) if ALL or i % 2 == j]
FAULT = re.compile(r"(meta-|log|snapshot|lock|commit|data director|the directory).*" + strace.EIO_TEXT)
HARMLESS_FAULT = "the history may have a gap|cannot read .*/last-backup|forgotten what it knew about recoveries"
COMES_TO_IT_S = 3.0  # a node under load, to the call
FAST = ["--heartbeat-ms", "20", "--election-timeout-ms", "200"]

REASON = strace.why_not()
pytestmark = pytest.mark.skipif(REASON is not None, reason=str(REASON))


def has_disk_thread(node):
    names = [comm.read_text().strip() for comm in Path(f"/proc/{node.pid}/task").glob("*/comm")]
    return "coracle-disk" in names


@contextlib.contextmanager
def from_the_first_call(node, injection):
    """The calls of the main thread, which opens the directory, are what counts here."""
    with strace.started(node, injection, strace.data_paths(node)):
        node.expected_down = True
        yield


@contextlib.contextmanager
def from_the_disk_thread_on(node, injection):
    """The directory is open already; the calls of the disk thread count."""
    with holding(node.election_port):
        node.start()
        node.expected_down = True
        wait_until("it has its disk thread", lambda: has_disk_thread(node), every_s=0.002)
        tracer = strace.attach(node, injection, strace.data_paths(node))
    try:
        yield
    finally:
        node.kill()
        strace.detach(tracer)


def try_to_write(node, document_id):
    """Until it is acknowledged, or the node has ended; true when it was acknowledged."""

    def look():
        if not node.is_running:
            return "ended"
        return node.put(document_id, "{}", timeout_s=5).status in (200, 201) and "written"

    return wait_until(f"{node} writes or ends", look, every_s=0.005) == "written"


def write_until_injected(node):
    """The node allocates its next segment when it has time, perhaps before strace is attached, or only after a short
    test has ended. Filling a segment forces the call."""
    large = '{"text":"%s"}' % ("x" * 500_000)

    def look():
        if not node.is_running or strace.was_injected(node):
            return True
        node.put("large", large, timeout_s=5)
        return False

    wait_until(f"{node} comes to the call", look, every_s=0.005)


def has_removed_unopened_file(node):
    """A node opens a needless file only to free its space in steps. If that fails, it removes the file at once."""
    trace = strace.trace_file(node).read_text(errors="replace")
    failed = re.search(r'openat\(\d+, "([^"]+)", O_RDWR\|(?!O_CREAT).*INJECTED', trace)
    return failed is not None and not (node.data_dir / failed[1]).exists()


def has_looked_again(node):
    """The disk thread regularly opens the snapshot for its size, to estimate the room for an undo. It also lists the
    log and opens its segments, to notice deleted and overwritten ones. If such a look fails, the next one makes up for
    it."""
    trace = strace.trace_file(node).read_text(errors="replace")
    look = r'openat\(\d+, (?:"snapshot/\w+", O_RDONLY|"log", O_RDONLY|"log/0(?=\w+", O_RDONLY))|getdents64\('
    failed = re.search(rf"^(\d+ +(?:{look})).*INJECTED", trace, re.M)
    if failed is None:
        return False
    thread_and_call, later_lines = failed[1], trace[failed.end():].splitlines()
    return any(line.startswith(thread_and_call) and re.search(r" = \d+$", line) for line in later_lines)


def check_ended(node, effect):
    """As the fault has it: killed, or with a message that names the file. False when it runs, since it has not
    come to that call. A call for a file that the node does not depend on may fail, with a warning."""
    if node.is_running and not strace.was_injected(node):
        node.kill()
        if not strace.was_injected(node):
            return False
    if effect == "killed":
        assert node.exit_status() == -9, node.log()
        return True
    wait_until(
        f"{node} ends or warns",
        lambda: not node.is_running or node.logged(HARMLESS_FAULT) or has_removed_unopened_file(node)
        or has_looked_again(node),
    )
    if node.is_running:
        node.kill()
    status = node.exit_status()
    if status == -9:
        return True  # by us, just when it came to the call
    assert status == 1, node.log()
    assert FAULT.search(node.log()), node.log()
    return True


def survivors_documents(cluster):
    """Started again, it leads and takes writes, and has these documents."""
    (node,) = cluster.nodes
    node.start()
    cluster.wait_formed()
    put_until_accepted([node], "after", "{}")
    return wait_same([node])


@pytest.mark.limit_s(900)
@pytest.mark.parametrize("call, effect", [case for case in CASES if case[0] != "pread64"])  # nothing to read yet
@pytest.mark.long
def test_first_start(make_cluster, call, effect, measured):
    """Goal: a node that dies at any call of its first start can be started again, and has what it acknowledged
    before."""
    count = 0
    for begin in (from_the_first_call, from_the_disk_thread_on):
        for number in range(1, CALLS_MAX, STEP):
            cluster = make_cluster(1, FAST)
            (node,) = cluster.nodes
            strace.without_leak_check([node])
            with begin(node, f"{call}:{EFFECTS[effect]}:when={number}"):
                written = [i for i in ("first", "second") if try_to_write(node, i)]
                if not check_ended(node, effect):
                    break
            found = {document_id for _, document_id in survivors_documents(cluster)}
            assert set(written) <= found, f"{set(written) - found} lost: {call} {number}"
            make_cluster.end(cluster)
            count += 1
    assert count > 0
    measured(f"{count} first starts: {effect} at {call}")


@pytest.fixture(scope="module")
def history(tmp_path_factory):
    """What a node left that was killed under load, and the load, which knows what must be in there."""
    cluster = Cluster(tmp_path_factory.mktemp("history"), 1, [*OPTIONS, *FAST])
    (node,) = cluster.nodes
    node.start()
    cluster.wait_formed()
    kept = cluster.folder / "kept"
    try:
        with Load([node], seed=SEED) as load:
            wait_until("segments and snapshots came and went", lambda: (node.data_dir / "log" / f"{3:016x}").exists())
            load.wait_more()
            kill([node], None)
            load.pause()
            shutil.copytree(node.data_dir, kept)
            load.check(survivors_documents(cluster))
        yield kept, load
    finally:
        cluster.kill_all()
        shutil.rmtree(cluster.folder)


@pytest.mark.limit_s(900)
@pytest.mark.parametrize("call, effect", [case for case in CASES if case[0] != "renameat"])
@pytest.mark.long
def test_recovery(make_cluster, history, call, effect, measured):
    """Goal: a node that dies at any call of its recovery can be started again, and has lost nothing."""
    kept, load = history
    count = 0
    for begin in (from_the_first_call, from_the_disk_thread_on):
        for number in range(1, CALLS_MAX, STEP):
            cluster = make_cluster(1, [*OPTIONS, *FAST])
            (node,) = cluster.nodes
            shutil.copytree(kept, node.data_dir)
            strace.without_leak_check([node])
            with begin(node, f"{call}:{EFFECTS[effect]}:when={number}"):
                try_to_write(node, "during")
                if call == "fallocate" and count == 0 and begin is from_the_disk_thread_on:
                    write_until_injected(node)
                if not check_ended(node, effect):
                    break
            faults = load.faults(survivors_documents(cluster))
            assert not faults, f"{call} {number}: {faults[:3]}"
            make_cluster.end(cluster)
            count += 1
    assert count > 0
    measured(f"{count} recoveries: {effect} at {call}")


@pytest.mark.limit_s(900)
@pytest.mark.parametrize("call, effect", [case for case in CASES if case[0] in strace.CHANGES])
@pytest.mark.long
def test_forget(make_cluster, call, effect, measured):
    """Goal: a node that dies at any call of a forget keeps its documents, and finishes after its restart if its log
    has the entry."""
    count = 0
    for number in range(1, CALLS_MAX, 1 if ALL else 3):
        cluster = make_cluster(1, FAST)
        strace.without_leak_check(cluster.nodes)
        node = cluster.start().wait_leader()
        write_address(node)
        forget(node)  # so that a snapshot has the address too
        erase_address(node)
        before, acknowledged = wait_same([node]), 0
        node.expected_down = True
        with strace.tampering(node, f"{call}:{EFFECTS[effect]}:when={number}"):
            with contextlib.suppress(*NETWORK_ERRORS):
                acknowledged = node.request("POST", FORGET).json()["revision"]
            wait_until("it has forgotten, or ended", lambda n=node: not n.is_running or n.view()["forget"]["done"])
            if not check_ended(node, effect):
                break
        assert wait_same([node.start().wait_ready()]) == before
        revision, _ = forget(node, "--check")
        assert revision >= acknowledged
        assert grep(node) == [] or revision < int(before["items", "order"][1].strip('"')), f"{call} {number}"
        make_cluster.end(cluster)
        count += 1
    assert count > 0
    measured(f"{count} forgets: {effect} at {call}")


@pytest.mark.long
def test_large_write(make_cluster):
    """Goal: a node that is killed between the writes of a large log frame starts again, and has lost nothing."""
    large = '{"text":"%s"}' % ("x" * 700_000)
    for number in range(1, CALLS_MAX):
        cluster = make_cluster(1, FAST)
        strace.without_leak_check(cluster.nodes)
        node = cluster.start().wait_leader()
        put_until_accepted([node], "before", "{}")
        node.expected_down = True
        with strace.tampering(node, f"pwrite64:signal=KILL:when={number}", strace.log_paths(node)):
            with contextlib.suppress(*NETWORK_ERRORS):
                assert node.put("large", large).status == 201
                break
            assert node.exit_status() == -9, node.log()
        assert ("items", "before") in survivors_documents(cluster)
        make_cluster.end(cluster)
    assert number > 3  # the frame's head, middle and tail


@pytest.mark.long
def test_a_failed_measurement_ends_no_node(make_cluster):
    node = make_cluster(1).start().wait_leader()
    write_address(node)
    forget(node)  # so that there is a snapshot
    tracer = strace.attach(node, "openat:error=EIO:when=1", strace.data_paths(node))
    try:
        wait_until("it has measured again", lambda: has_looked_again(node))
        assert try_to_write(node, "after")
    finally:
        node.kill()
        strace.detach(tracer)


def strike_at_calls(effect):
    """For torture(): each victim's next, or some later, call of one kind."""

    def strike(victims, dice):
        tracers = []
        for node in victims:
            call = dice.choice(strace.CHANGES)
            last = 400 if call in ("pwrite64", "fdatasync") else 2
            node.expected_down = True
            tracers.append(strace.attach(node, f"{call}:{EFFECTS[effect]}:when={dice.randint(1, last)}"))
        end = time.monotonic() + COMES_TO_IT_S
        while any(n.is_running for n in victims) and time.monotonic() < end:
            time.sleep(0.01)
        for node, tracer in zip(victims, tracers):
            check_ended(node, effect)
            strace.detach(tracer)

    strike.__name__ = effect
    return strike


@pytest.mark.limit_s(120 + 20 * ROUNDS)
@pytest.mark.parametrize("effect", EFFECTS)
@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.long
def test_under_load(make_cluster, size, effect, measured):
    """Goal: nothing acknowledged is lost, whatever call it is that nodes die at or fail at, all of them or
    some. Method: a few dozen calls of a kind that is frequent, or one of a kind that comes with a new segment
    or a snapshot."""
    cluster = make_cluster(size, [*OPTIONS, *FAST])
    strace.without_leak_check(cluster.nodes)
    cluster.start().wait_formed()
    torture(cluster, ROUNDS, SEED, strike_at_calls(effect), measured)


def test_the_name_of_a_new_data_directory_is_synced(make_cluster):
    """Goal: a power cut cannot take a new data directory away. Method: the sync of its parent fails."""
    node = make_cluster(1).nodes[0]
    with strace.started(node, "fsync:error=EIO", [node.data_dir.parent]):
        node.expected_down = True
        assert node.exit_status() != 0
    assert re.search("cannot create data directory .*" + strace.EIO_TEXT, node.log()), node.log()
