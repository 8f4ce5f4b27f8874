"""`coracle status` and `coracle lead`: whether the first line is true, whoever is asked and whoever is dead, and
whether the terminal is left as it was."""

import json
import os
import socket
import threading
import time

import mounts
import pytest
from client import wait_until
from fake_node import VIEW, check, each_look, member, ok, problem
from process import ORDINARY_DEADLINES, free_port, run
from terminal import Terminal

ENTER, LEAVE = "\x1b[?1049h", "\x1b[?1049l"


def status(folder, node, *options, **environment):
    """(exit status, first line, rows by the node's name, other lines)"""
    done = run(folder, "status", "--node", node.address, *options, **environment)
    assert done.stderr == ""
    verdict, head, *rest = done.stdout.splitlines()
    columns = head.split()
    rest = [line for line in rest if not line.startswith("Last backup: ")]
    notes = [line for line in rest if line[0].isupper()]
    rows = [dict(zip(columns, line.split())) for line in rest if line not in notes]
    return done.returncode, verdict, {row["NAME"]: row for row in rows}, notes


# ---- real nodes


@pytest.mark.limit_s(60)
def test_three_nodes_then_two_then_one(make_cluster, tmp_path):
    """Goal: the first line and the exit status are right at each step, and what is to be done is told."""
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    leader.put("x", "{}")

    def status_without_notes(node):
        """A busy machine can delay the confirmation that a follower is ready, which gives a note."""
        *result, notes = status(tmp_path, node)
        return result if notes == [] else None

    for node in cluster.nodes:
        code, verdict, rows = wait_until("there is no note", lambda: status_without_notes(node))
        assert code == 0
        assert verdict == f"healthy: writes are taken, {leader.name} leads; size 3, 3 voters; 1 may fail"
        assert rows[leader.name]["ROLE"] == "leader"
        assert {(row["HERE"], row["CONTACT"], row["DISK"], row["DOCUMENTS"]) for row in rows.values()} == {
            ("yes", "up", "ok", "1")
        }

    leader.kill()
    left = cluster.wait_leader(followers)
    # A new leader hears the other one a moment later.
    wait_until("it hears the other", lambda: sum(member["up"] for member in left.view()["members"]) == 2)
    code, verdict, rows, (finding, note) = status(tmp_path, left)
    assert (code, rows[leader.name]["HERE"]) == (0, "no")
    assert verdict.startswith(f"attention: writes are taken, {left.name} leads; size 3, 3 voters, 1 of them silent")
    assert finding.endswith(f"'coracle remove {leader.name}'.")
    assert note.startswith(f"Node {leader.name} cannot be reached from here: ")

    left.kill()
    (last,) = cluster.running
    wait_until("it has noticed", lambda: last.about()["leader"] is None)
    code, verdict, rows, notes = status(tmp_path, last)
    assert (code, verdict) == (1, "no writes: only 1 of 3 voters can be reached from here, and writes need 2")
    assert len(notes) == 3 and "coracle recover" in notes[-1]


@pytest.mark.limit_s(60)
def test_leadership_is_handed_on(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    node = ["--node", followers[0].address]
    done = run(tmp_path, "lead", followers[1].name, *node)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(f"{followers[1].name} is now the leader, after ")
    check(run(tmp_path, "lead", followers[1].name, *node), 0, f"{followers[1].name} is already the leader\n")
    cluster.wait_formed()
    done = run(tmp_path, "lead", *node, "--output", "json")
    next_leader = json.loads(done.stdout)["leader"]
    assert next_leader in {leader.name, followers[0].name}
    assert cluster.wait_leader().name == next_leader
    done = run(tmp_path, "lead", "zoe", *node)
    check(done, 1, "", "coracle lead: the cluster has no member zoe; its members are a, b, c\n")


# ---- the terminal


@pytest.mark.limit_s(60)
def test_watch_outlives_the_node_that_it_asks(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    terminal = Terminal(tmp_path, "status", "--watch", "--node", leader.address)
    seen = terminal.wait("healthy")
    leader.kill()
    terminal.wait("attention", seen)
    terminal.resize(3, 20)
    narrow = terminal.wait("attention", len(terminal.read()))
    terminal.wait("\x1b[H", narrow)
    last = terminal.text.rsplit("\x1b[H", 2)[1]
    assert last.count("\n") == 2, last  # a picture of three rows
    code, keys = terminal.end(b"\x03")
    assert code == 0
    assert terminal.text.count(ENTER) == 1 and terminal.text.count(LEAVE) == 1
    assert terminal.text.rindex(LEAVE) > terminal.text.rindex("attention")
    assert keys == terminal.keys


def test_colours_only_where_they_are_wanted(a, tmp_path):
    for environment, coloured in (({}, True), ({"NO_COLOR": "1"}, False)):
        terminal = Terminal(tmp_path, "status", "--watch", "--node", a.address, **environment)
        terminal.wait("healthy")
        assert terminal.end(b"q")[0] == 0
        assert ("\x1b[1;32mhealthy\x1b[0m" in terminal.text) == coloured
    assert "\x1b" not in run(tmp_path, "status", "--node", a.address).stdout


# ---- what is hard to have with real ones


def ready(node, *members, **more):
    """Answers all that `coracle status` asks, as a node that is well."""
    node.replies["GET", VIEW] = ok(
        node.view([node.member(), *members], size=1 + len(members), term=2, commit=7, applied=7, uptime_ms=5000)
        | {"writes_taken": True}
        | more
    )
    node.replies["GET", "/"] = ok({"version": "0.9"})
    node.replies["GET", "/readyz"] = ok({"status": "ok"})
    node.replies["GET", "/v1/collections?consistency=stale&limit=1000"] = ok([{"name": "x", "count": 4}])


@pytest.fixture
def a(fake_node):
    node = fake_node("a")
    ready(node)
    return node


@pytest.mark.deadlines
def test_the_leader_sees_it_and_this_host_does_not(a, tmp_path):
    """One refuses, the other says nothing: both are told, and a dead host costs no half minute."""
    with socket.create_server(("127.0.0.1", 0)) as mute:
        silent = member("b", http=f"http://127.0.0.1:{mute.getsockname()[1]}")
        refusing = member("c", http=f"http://127.0.0.1:{free_port()}")
        ready(a, silent, refusing)
        code, verdict, rows, notes = status(tmp_path, a, **ORDINARY_DEADLINES)
    assert (code, verdict) == (0, "attention: writes are taken, a leads; size 3, 3 voters; 1 may fail")
    assert [(row["HERE"], row["CONTACT"]) for row in rows.values()] == [("yes", "up"), ("no", "up"), ("no", "up")]
    assert len(notes) == 2
    for note, name in zip(notes, "bc"):
        assert note.startswith(f"Node {name} cannot be reached from here: ") and "The leader can reach" in note


@pytest.mark.skipif(os.geteuid() != 0, reason="being the name server takes root")
@pytest.mark.deadlines
def test_a_slow_name_server(a, tmp_path, fake_node):
    """Goal: a node is not taken for dead because its name takes longer than a node may. Method: the test is the name
    server, and says after two seconds that the name is 127.0.0.1."""

    def serve(server):
        while True:
            query, client = server.recvfrom(512)  # the last one waits for the end of the run
            is_ip4 = query.find(b"\0\0\x01\0\x01", 12) > 0  # the end of the name, type A, class IN
            end = query.index(b"\0", 12) + 5
            question = query[12:end]
            answer = b"\xc0\x0c\0\x01\0\x01\0\0\0\0\0\x04\x7f\0\0\x01" if is_ip4 else b""
            counts = bytes([0, 1, 0, is_ip4, 0, 0, 0, 0])
            reply = query[:2] + b"\x81\x80" + counts + question + answer
            threading.Timer(2, server.sendto, (reply, client)).start()

    b = fake_node("b")
    there = member("b", http=f"http://b.test:{b.address.rpartition(':')[2]}")
    for node in (a, b):
        ready(node, there)
        node.replies["GET", VIEW] = ok(node.view([a.member(), there], leader=a, size=2, commit=7, term=2))
    mounts.enter_namespace()
    (tmp_path / "resolv.conf").write_text("nameserver 127.53.0.1\noptions timeout:30\n")
    mounts.command("mount", "--bind", tmp_path / "resolv.conf", "/etc/resolv.conf")
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
            server.bind(("127.53.0.1", 53))
            threading.Thread(target=serve, args=(server,), daemon=True).start()
            began = time.monotonic()
            code, verdict, rows, _ = status(tmp_path, a, **ORDINARY_DEADLINES)
            assert time.monotonic() - began >= 2
    finally:
        mounts.command("umount", "/etc/resolv.conf")
    assert (code, rows["b"]["HERE"]) == (0, "yes") and verdict.startswith("healthy"), (verdict, rows)


def test_the_leader_takes_no_writes(a, tmp_path):
    """Programs learn the same."""
    ready(a, writes_taken=False, writes_refused="There is no room\x1b[2J.")
    code, verdict, _, _ = status(tmp_path, a)
    assert (code, verdict) == (1, "no writes: There is no room?[2J.")
    done = run(tmp_path, "status", "--node", a.address, "--output", "json")
    answer = json.loads(done.stdout)
    assert (done.returncode, answer["writes_taken"], answer["summary"]) == (1, False, "There is no room?[2J.")
    assert answer["nodes"][0]["documents"] == 4


def test_nobody_answers(tmp_path):
    address = f"127.0.0.1:{free_port()}"
    for command in ("status", "lead"):
        done = run(tmp_path, command, "--node", address)
        assert (done.returncode, done.stdout) == (1, "")
        assert done.stderr.startswith(f"coracle {command}: cannot connect to {address}: Connection refused\n")


def test_who_cannot_lead(a, tmp_path):
    behind = "b did not take over within an election timeout, so a leads on; try again."
    ready(a, member("b", match=3), member("c", "learner", waits_for="3 of 3 members vote."), member("d", up=False))
    a.replies["POST", "/v1/cluster/leader"] = problem(409, "cannot_lead", behind)
    for name, why in (
        ("b", f"{behind} b is 4 log entries behind: try again when it has caught up."),
        ("c", "c is a learner: only a voter can lead. 3 of 3 members vote."),
        ("d", "d is out of contact with the leader; start it, or choose another node"),
    ):
        check(run(tmp_path, "lead", name, "--node", a.address), 1, "", f"coracle lead: {why}\n")
    assert [request for request in a.asked if "POST" in request] == ['POST /v1/cluster/leader {"name":"b"}']


def test_nobody_says_who_leads_next(a, tmp_path):
    """Goal: the node that was asked has passed it on, and lost the leader by that: the command looks for itself."""
    before, after = (
        a.view([a.member(), member("b"), member("c")], term=term, commit=7)
        | {"leader": {"id": name * 16, "name": name, "http": f"http://127.0.0.1:{free_port()}"}}
        for name, term in (("b", 1), ("c", 2))
    )
    a.replies["GET", VIEW] = each_look(before, after)
    a.replies["POST", "/v1/cluster/leader"] = problem(504, "outcome_unknown", "The leader was lost.")
    done = run(tmp_path, "lead", "--node", a.address)
    assert (done.returncode, done.stderr) == (0, "") and done.stdout.startswith("c is now the leader, after ")
