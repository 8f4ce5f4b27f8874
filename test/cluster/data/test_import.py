"""Imports by real clients: what curl sends, what a careless client sends, and what becomes of the lines when the
client or the leader goes in the middle."""

import http.client
import json
import select
import socket
import threading
import time

import pytest
from client import DEADLINE_S, LOOPBACK, document_path, wait_until
from documents import wait_same
from lines import (
    NDJSON, ChunkedAnswer, check_created, chunk, collection_path, export_lines, import_file, import_head, import_lines,
    make_document, make_lines, results_of,
)  # fmt: skip

MANY = 30_000
LARGE = 100_000


@pytest.mark.long
def test_curl_imports_a_file(stored_trio, tmp_path, measured):
    """Goal: tens of thousands of lines in one request, over 100 Continue (curl waits for it, the file is large), each
    with its result in order and in little time; the documents are on every node, byte for byte."""
    leader, followers = stored_trio.wait_formed()
    lines = make_lines(MANY)
    file = tmp_path / "lines"
    file.write_bytes(lines)
    begin = time.monotonic()
    check_created(import_file(leader, "items", file), MANY)
    took_s = time.monotonic() - begin
    measured(f"import: {MANY} documents, {len(lines) >> 10} KiB in {took_s:.2f} s")
    for node in [leader, *followers]:
        assert export_lines(node, "items") == lines
    results = import_file(leader, "items", file, options=["-H", "Prefer: return=minimal"])
    assert len(results) == MANY and {r["status"] for r in results} == {409}
    assert import_file(leader, "items", file, "existing=replace", ["-H", "Prefer: return=minimal"]) == []
    assert {r["status"] for r in import_file(leader, "items", file, "existing=replace")} == {200}


@pytest.mark.parametrize("writes", ["auto", "redirect", "forward"])
def test_a_follower_sends_it_to_the_leader(make_cluster, tmp_path, writes):
    """Goal: `curl -L` with any node imports at the leader, whatever --follower-writes says but for reject. Where it is
    redirected, the body goes over the wire once: the follower answers before it comes."""
    trio = make_cluster(3, [f"--follower-writes={writes}"]).start()
    leader, followers = trio.wait_formed()
    file = tmp_path / "lines"
    file.write_bytes(make_lines(20_000))
    check_created(import_file(followers[0], "items", file), 20_000)
    if writes != "redirect":  # what is sent here by hand has a foreign Host
        return
    with followers[0].connect() as connection:
        connection.send(import_head("items", 1 << 20))
        answer = connection.answer()
        assert (answer.status, answer.closes) == (307, True)
        assert answer.header("location") == leader.url + collection_path("items")
        assert connection.is_closed()


def test_a_generator_at_a_follower(trio):
    """Goal: a client that makes the lines while it sends them has none left after a redirect, so a follower passes them
    on, as many as there are. (http.client sends an iterable in chunks, as Python's requests does.)"""
    leader, followers = trio.wait_formed()
    connection = http.client.HTTPConnection(LOOPBACK, followers[0].port, timeout=DEADLINE_S)
    lines = (b'{"id":"%d","x":"%s"}\n' % (i, b"x" * 900) for i in range(5000))
    connection.request("POST", collection_path("items"), lines, {"Content-Type": NDJSON}, encode_chunked=True)
    answer = connection.getresponse()
    assert answer.status == 200
    assert len([line for line in answer.read().splitlines() if b'"status":201' in line]) == 5000
    connection.close()
    assert leader.get(collection_path("items") + "?limit=1").header("x-total-count") == "5000"


def test_a_client_that_sends_before_it_reads(make_cluster):
    """Goal: a client that reads its answer only when it has sent everything, as most libraries do, is served, up to
    what the kernel and the server keep for it; with return=minimal that is any number of lines."""
    leader = make_cluster(1).start().wait_leader()
    connection = http.client.HTTPConnection(leader.host, leader.port, timeout=DEADLINE_S)
    connection.request("POST", collection_path("items"), make_lines(LARGE), {"Content-Type": NDJSON})
    response = connection.getresponse()
    assert response.status == 200
    check_created(results_of(response.read()), LARGE)  # five megabytes
    many = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
    connection.request("POST", collection_path("more"), make_lines(LARGE, filling=300), many)
    response = connection.getresponse()
    assert (response.status, response.read()) == (200, b"")
    assert leader.get(collection_path("more", "limit=1")).header("x-total-count") == str(LARGE)
    connection.close()


def test_a_client_that_goes(trio):
    """Goal: when the client goes in the middle, whole lines are there or not, a part of a line is not, and nothing of
    it is left behind: a hundred of them in a row, more than there may be at a time, and the next one is served."""
    leader, _ = trio.wait_formed()
    for round_number in range(100):
        lines = b"".join(make_document(round_number * 100 + i) + b"\n" for i in range(50))
        with leader.connect() as connection:
            connection.send(import_head("gone", 1 << 20) + lines + b'{"id":"part"')
            if round_number % 3 == 0:
                ChunkedAnswer(connection.socket).read_head()
            elif round_number % 3 == 1:
                connection.socket.shutdown(socket.SHUT_WR)
                while connection.socket.recv(1 << 16):
                    pass

    def is_quiet():
        return leader.get(collection_path("gone", "limit=1")).header("x-total-count")

    count = wait_until("the last lines are there", lambda: int(is_quiet()) >= 50 and is_quiet())
    assert int(count) % 50 == 0 or int(count) <= 5000
    assert leader.get(document_path("gone", "part")).status == 404
    for line in export_lines(leader, "gone").splitlines():
        document = json.loads(line)
        assert line == make_document(int(document["id"]))
    check_created(import_lines(leader, "items", make_lines(1000)), 1000)


def test_old_clients(trio, tmp_path):
    """Goal: one that speaks HTTP/1.0 gets results that end with the connection."""
    leader, _ = trio.wait_formed()
    file = tmp_path / "lines"
    file.write_bytes(make_lines(5000))
    check_created(import_file(leader, "items", file, options=["--http1.0"]), 5000)


def test_behind_a_proxy(trio):
    """Goal: a proxy's answer begins when all of the body has come, since nginx sends no more of it then."""
    leader, _ = trio.wait_formed()
    lines = [make_document(i) + b"\n" for i in range(2)]
    head = import_head("proxied", len(b"".join(lines)), headers=["X-Forwarded-For: 127.0.0.1"])
    with leader.connect() as connection:
        connection.send(head + lines[0])
        wait_until("the first line is stored", lambda: leader.get(document_path("proxied", "000000")).status == 200)
        assert not select.select([connection.socket], [], [], 0.05)[0]
        connection.send(lines[1])
        answer = ChunkedAnswer(connection.socket)
        assert answer.read_head() == 200
        check_created(results_of(answer.read_all()), 2)


class Importer:
    """Sends lines to the leader for as long as it is told, at some speed, and keeps the results."""

    def __init__(self, node, collection, first):
        self.connection = node.connect()
        self.collection, self.number = collection, first
        self.results = {}  # by id
        self.sent = []  # ids in the order of their lines
        self.stopping = threading.Event()
        self.broken = False
        self.threads = [threading.Thread(target=run, daemon=True) for run in (self._send, self._read)]

    def __enter__(self):
        self.connection.send(import_head(self.collection))
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join(DEADLINE_S)
            assert not thread.is_alive()
        self.connection.socket.close()

    def _send(self):
        try:
            while not self.stopping.is_set():
                documents = [make_document(self.number + i, width=8) for i in range(20)]
                self.number += len(documents)
                self.sent += [json.loads(d)["id"] for d in documents]
                self.connection.send(chunk(b"\n".join(documents) + b"\n"))
                time.sleep(0.001)
            self.connection.send(b"0\r\n\r\n")
        except OSError:
            self.broken = True

    def _read(self):
        answer = ChunkedAnswer(self.connection.socket)
        try:
            assert answer.read_head() == 200
            while part := answer.read_chunk():
                for result in results_of(part):
                    self.results[self.sent[result["line"] - 1]] = result
        except OSError:
            self.broken = True


def wait_more_results(importer):
    """Waits for the result of a line that has not been sent yet."""
    sent = len(importer.sent)
    wait_until("a later line has its result", lambda: len(importer.results) > sent)


def wait_told(importer):
    """Until lines fail for it."""
    results = importer.results
    wait_until("it is told of", lambda: any(r["status"] >= 500 for r in list(results.values())))
    wait_more_results(importer)


def kill(trio, leader, importer):
    leader.kill()


def pause(trio, leader, importer):
    leader.pause()
    trio.wait_leader([n for n in trio.nodes if n is not leader])
    leader.resume()
    wait_told(importer)


def leave_alone(trio, leader, importer):
    followers = [n for n in trio.nodes if n is not leader]
    for node in followers:
        node.pause()
    wait_told(importer)
    for node in followers:
        node.resume()
    trio.wait_leader()  # if it is the same again, it tries no line of this import all the same
    wait_more_results(importer)


def check_not_tried_again(importer):
    """First lines that are there, then those on their way when the lead was lost, then no more. Returns how many that
    were."""
    assert not importer.broken
    assert len(importer.results) == len(importer.sent)
    statuses = [importer.results[i]["status"] for i in importer.sent]
    assert statuses == sorted(statuses, key=(201, 504, 503).index)
    codes = {importer.results[i].get("code") for i in importer.sent}
    assert codes <= {None, "outcome_unknown", "not_leader", "no_leader"}, codes
    return statuses.count(503)


@pytest.mark.elections
@pytest.mark.parametrize("trouble", [kill, pause, leave_alone])
@pytest.mark.long
def test_the_lead_is_lost(make_cluster, trouble):
    """Goal: when the leader is killed, or stops for longer than an election takes, or loses both followers, in the
    middle of imports, every line that was answered 201 is there afterwards, on all nodes; a leader that lives on
    says of each further line that it does not lead, or that the outcome is unknown, and tries none."""
    trio = make_cluster(3).start()
    answered, not_tried = {}, 0
    for round_number in range(3):
        leader, _ = trio.wait_formed()
        with Importer(leader, "items", round_number * 1_000_000) as importer:
            wait_until("results come", lambda: len(importer.results) > 2000)
            trouble(trio, leader, importer)
        if leader.is_running:
            not_tried += check_not_tried_again(importer)
        else:
            assert importer.broken
            leader.start()
        answered |= {i: r for i, r in importer.results.items() if r["status"] == 201}
    trio.wait_formed()
    found = wait_same(trio.nodes)
    lost = [i for i in answered if ("items", i) not in found]
    assert not lost, (len(lost), lost[:5], len(answered))
    wanted = {i: (make_document(int(i), width=8), f'"{r["revision"]}"') for i, r in answered.items()}
    wrong = [i for i, document in wanted.items() if found["items", i] != document]
    assert not wrong, (len(wrong), wrong[:3])
    assert len(answered) > 6000
    assert trouble is kill or not_tried > 0
