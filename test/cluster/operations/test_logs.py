"""What nodes write to stderr: valid in each format whatever is in it, and enough to know what has happened."""

import json
import os
import re
import signal
import socket
import subprocess

import pytest
from client import DEADLINE_S, wait_until
from process import clean_environment, die_with_parent, run

# Keys, and values that are bare or quoted as strings of JSON: https://pkg.go.dev/github.com/go-logfmt/logfmt
LOGFMT_PAIR = re.compile(r'([^ ="]+)=("(?:[^"\\\x00-\x1f]|\\.)*"|[^ ="\x00-\x1f]*)(?: |$)')
ODD = b'a "b" c=\n\\d \xff\xfe \xe2\x82'  # quotes, a newline, a backslash, no UTF-8


def parse_logfmt(line):
    pairs, at = {}, 0
    while at < len(line):
        pair = LOGFMT_PAIR.match(line, at)
        assert pair, f"no pair at {at}: {line}"
        key, value = pair.groups()
        assert key not in pairs, line
        pairs[key] = json.loads(value) if value.startswith('"') else value
        at = pair.end()
    return pairs


PARSERS = {"json": json.loads, "logfmt": parse_logfmt}


def lines_of(data, log_format):
    """Each line of it, which must be UTF-8, parsed."""
    lines = [PARSERS[log_format](line) for line in data.decode("utf-8").splitlines()]
    assert all(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line["time"]) for line in lines), lines
    assert all(line["level"] in ("error", "warn", "info", "debug") and line["msg"] for line in lines), lines
    return lines


def stderr_of(node):
    return node.log_files()[-1].read_bytes()


@pytest.mark.parametrize("log_format", ["json", "logfmt"])
def test_lines_for_machines(make_cluster, log_format):
    """Goal: every line parses, also one that names a folder full of quotes, newlines and bytes that are no text; and
    so does the last one, of a start that fails."""
    cluster = make_cluster(1, ["--log-format", log_format])
    (node,) = cluster.nodes
    node.data_dir = os.fsdecode(os.fsencode(str(node.folder)) + b"/" + ODD)
    node.start()
    cluster.wait_leader()
    lines = lines_of(stderr_of(node), log_format)
    assert {line["node"] for line in lines} == {node.name}
    (folder,) = [line["msg"] for line in lines if line["msg"].startswith("data directory")]
    assert folder.endswith('a "b" c=\n\\d \ufffd\ufffd \ufffd\ufffd'), folder
    (leading,) = [line for line in lines if line.get("event") == "leading"]
    assert (str(leading["term"]), leading["leader"]) == ("1", node.name)

    arguments = ["127.0.0.1:0" if argument == node.address else argument for argument in node.arguments()[1:]]
    second = run(node.folder, *arguments, text=False)
    (last,) = lines_of(second.stderr, log_format)
    assert second.returncode == 1 and last["level"] == "error" and "in use by another process" in last["msg"]


def test_priorities_for_the_journal(make_cluster, tmp_path):
    """Goal: `journalctl -p err` finds errors, `-p warning` also warnings, and nobody else sees the priorities. SIGHUP,
    by which services are told to read files anew, ends nothing, nor do the signals of scripts that rotate logs.
    Method: stderr is a socket, as systemd has it."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    journal, stderr = socket.socketpair()
    about = os.fstat(stderr.fileno())
    environment = clean_environment(tmp_path) | {"JOURNAL_STREAM": f"{about.st_dev}:{about.st_ino}"}

    def serve(arguments):
        return subprocess.Popen(arguments, stderr=stderr, env=environment, preexec_fn=die_with_parent)

    process = serve([*node.arguments(), "--max-connections", "100000"])
    try:
        wait_until("it answers", node.about)
        for number in (signal.SIGUSR1, signal.SIGUSR2, signal.SIGHUP):
            process.send_signal(number)
        wait_until("it tells of SIGHUP", lambda: b"file is unchanged" in journal.recv(1 << 20, socket.MSG_PEEK))
        assert node.about()["role"] == "leader"
        process.terminate()
        assert process.wait(DEADLINE_S) == 0
        assert serve([*node.arguments(), "--bogus"]).wait(DEADLINE_S) == 2
    finally:
        process.kill()
        process.wait(DEADLINE_S)
    lines = journal.recv(1 << 20).decode().splitlines()
    assert all(re.match(r"<6>2.* INFO |<4>2.* WARN ", line) for line in lines[:-1]), lines
    assert lines[-1].startswith("<3>coracle serve: unknown option"), lines

    node.environment["JOURNAL_STREAM"] = environment["JOURNAL_STREAM"]  # inherited, and stderr is a file
    node.start()
    cluster.wait_leader()
    assert stderr_of(node).startswith(b"2")


def test_text_is_as_it_was(make_cluster):
    """Goal: people's lines have the time, the level and the node's name, and control characters are '?'."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.data_dir = os.fsdecode(os.fsencode(str(node.folder)) + b"/" + ODD)
    node.start()
    cluster.wait_leader()
    lines = stderr_of(node).splitlines()
    assert all(re.match(rb"\d{4}-\d\d-\d\dT[\d:.]{12}Z (INFO |WARN ) a: .", line) for line in lines), lines
    assert any(line.endswith(ODD.replace(b"\n", b"?")) for line in lines)

    # While there are tokens, it names who comes without one. That all may do so is no matter on loopback.
    assert node.request("POST", "/v1/tokens", '{"name":"ops","may":"watch"}').status == 201
    assert node.get("/v1/collections?limit=7", headers={"User-Agent": "reports/2.31 \xe9"}).status == 200
    told = r"INFO  a: received a request without a token from 127\.0\.0\.1: GET /v1/collections \(reports/2\.31 \?\)"
    node.wait_logged(told)
    assert "anyone who can reach" not in node.log()


def test_who_leads_and_why(make_cluster):
    """Goal: a leader that crashes, and returns, is told by the next one, with its name and for how long; a follower
    that is stopped is no warning."""
    cluster = make_cluster(3, ["--log-format", "json"]).start()
    former, followers = cluster.wait_formed()
    former.kill()
    leader = cluster.wait_leader(followers)

    def line(node, words):
        wait_until(f"{node} logs {words}", lambda: words in node.log())
        (found,) = [parsed for parsed in lines_of(stderr_of(node), "json") if words in parsed["msg"]]
        return found

    for node in followers:
        change = line(node, f" ms without a leader: {former.name} stopped or stepped down")
        assert (change["leader"], change["former_leader"]) == (leader.name, former.name)
        assert change["term"] > 1 and change["leaderless_ms"] >= 0 and change["level"] == "info"
    former.start()
    cluster.wait_formed()
    (other,) = [n for n in followers if n is not leader]
    assert other.stop() == 0
    lost = line(leader, f"lost follower {other.name}: the node was shut down")
    assert (lost["level"], lost["event"], lost["peer"]) == ("info", "lost", other.name)
    other.start()
    assert line(leader, f"{other.name} is back after ")["away_ms"] > 0


def test_nodes_that_were_renamed(make_cluster):
    """Goal: others call a node by its new name from then on, also the leader that has led since before they knew."""
    cluster = make_cluster(3).start()
    cluster.wait_formed()
    for node in cluster.nodes:
        assert node.stop() == 0
    for node in cluster.nodes:
        node.name = f"new-{node.name}"
    cluster.start()
    former, followers = cluster.wait_formed()
    wait_until("all names are new", lambda: all(m["name"].startswith("new-") for m in former.view()["members"]))
    assert former.stop() == 0
    for node in followers:
        node.wait_logged(f"ms without a leader: {former.name} transferred leadership")
