"""Transactions with checks, under load: many clients book overlapping hours in a few rooms, through all nodes.

    CORACLE_TORTURE_ROUNDS=50     faults of the leader (3 if not set; make torture NAME=bookings)
    CORACLE_TORTURE_SEED=7        (1)

The leader is killed, paused and cut off in turn. Cutting it off needs network namespaces; without them that fault is
left out."""

import bisect
import collections
import contextlib
import dataclasses
import itertools
import json
import math
import os
import random
import time

import hosts
import pytest
from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, Connection, request_bytes
from documents import wait_same
from lines import NDJSON

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "3"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
CLIENTS, ROOMS, HOURS = 64, 10, 48
BOOKINGS = "/v1/collections/bookings"
PATIENCE_S, RETRY_S = 1.0, 0.02
OPTIONS = ["--follower-writes", "forward"]


@dataclasses.dataclass
class Stay:
    """Some hours in a room. Times are those of time.monotonic()."""

    id: str
    room: int
    start: int
    end: int
    is_checked: bool  # an import closes a room without a check
    sent_at: float = dataclasses.field(default_factory=time.monotonic)
    revision: int = 0  # 0: not known to be stored
    stored_at: float = math.inf  # it was stored by then
    gone_at: float = math.inf  # it was removed by then
    refused_at: float | None = None

    def document(self):
        return {"id": self.id, "room": self.room, "start": self.start, "end": self.end, "checked": self.is_checked}

    def hours(self):
        return [(self.room, hour) for hour in range(self.start, self.end)]


class Client:
    """One connection, which moves to another node after a failure."""

    def __init__(self, hotel, number):
        self.hotel, self.dice, self.connection = hotel, random.Random(SEED * 1000 + number), None

    def close(self):
        if self.connection:
            self.connection.socket.close()
        self.connection = None

    def ask(self, *request):
        deadline, answer = time.monotonic() + DEADLINE_S, None
        while time.monotonic() < deadline:
            with contextlib.suppress(*NETWORK_ERRORS):
                node = self.dice.choice(self.hotel.nodes)
                self.connection = self.connection or Connection(node.port, PATIENCE_S, node.host)
                answer = self.connection.request(*request)
                if answer.status not in (503, 504) and answer.code != "idempotency_key_in_flight":
                    return answer
            self.close()
            time.sleep(RETRY_S)
        raise AssertionError(f"{request} was not answered; last: {answer}")

    def book(self):
        """Half of the bookings read first. A refusal is a read that finds the hours taken, or a failed check."""
        stay = self.hotel.new_stay(self.dice, is_checked=True)
        overlap = {"room": stay.room, "start": {"lt": stay.end}, "end": {"gt": stay.start}}
        read, condition = {"path": "bookings", "filter": overlap}, {"if_none_match": "*"}
        if self.dice.random() < 0.5:
            [result] = self.ask("POST", "/v1/reads", json.dumps({"reads": [read]})).json()["results"]
            if result["documents"]:
                stay.refused_at = time.monotonic()
                return
            condition = {"if_match": result["etag"]}
        put = {"method": "put", "path": f"bookings/{stay.id}", "body": stay.document()}
        if self.dice.random() < 0.2:
            put["expires_in"] = 1
        body = json.dumps({"operations": [{"method": "check", **read, **condition}, put]})
        answer = self.ask("POST", "/v1/transactions", body, {"Idempotency-Key": stay.id})
        if answer.status == 200:
            stay.revision, stay.stored_at = answer.revision, time.monotonic()
            self.hotel.booked.append(stay)
        else:
            assert answer.code == "transaction_failed" and answer.json()["problem"]["status"] == 412, answer
            stay.refused_at = time.monotonic()


class Hotel(Background):
    """The clients, and a manager who lists all stays before each change. No id is written twice, so a stay that a list
    shows was there since its revision."""

    def __init__(self, nodes):
        self.nodes, self.dice = nodes, random.Random(SEED)
        self.stays, self.booked, self.numbers = {}, [], itertools.count()
        self.last_seen = {}  # by id: the revision of the last list that had it
        self.present = {}  # by id: the stays that were stored, and that no list has missed since
        self.booked_n = 0  # so many of `booked` have been put into `present`
        self.changes = collections.Counter()
        self.kinds = itertools.cycle(("import", "delete", "patch", "delete", "index", "import", "delete", "drop"))
        self.clients = [Client(self, number) for number in range(CLIENTS)]
        super().__init__([self.manage, *(client.book for client in self.clients)])

    def __exit__(self, *exception):
        super().__exit__(*exception)
        for client in self.clients:
            client.close()

    def new_stay(self, dice, is_checked):
        start = dice.randrange(HOURS)
        stay = Stay(f"s{next(self.numbers)}", dice.randrange(ROOMS), start, start + dice.randint(1, 4), is_checked)
        self.stays[stay.id] = stay
        return stay

    def list_stays(self, node):
        sent_at, booked_n = time.monotonic(), len(self.booked)
        answer = node.request("GET", f"{BOOKINGS}?limit=1000&with=revision", None, None, PATIENCE_S)
        if answer.status != 200:
            return False
        now, rows = time.monotonic(), {row["document"]["id"]: row["revision"] for row in answer.json()}
        assert len(rows) == int(answer.header("x-total-count"))
        self.present |= {stay.id: stay for stay in self.booked[self.booked_n:booked_n]}
        self.booked_n = booked_n
        for stay in [stay for stay in self.present.values() if stay.id not in rows and stay.stored_at < sent_at]:
            self.present.pop(stay.id).gone_at = now
        for name, revision in rows.items():
            self.last_seen[name] = int(answer.header("coracle-revision"))
            if not (stay := self.stays[name]).is_checked:
                stay.revision, stay.stored_at, self.present[name] = revision, min(now, stay.stored_at), stay
        return True

    def draw_change(self, kind):
        room = self.dice.randrange(ROOMS)
        if kind == "import":
            lines = [json.dumps(self.new_stay(self.dice, is_checked=False).document()) for _ in range(5)]
            return "POST", f"{BOOKINGS}?existing=replace", "\n".join(lines), {"Content-Type": NDJSON}
        return {
            "delete": ("DELETE", f"{BOOKINGS}?room:lte={room}&limit=all", None, None),
            "patch": ("PATCH", f"{BOOKINGS}?room:gte={room}&checked:eq=true&limit=all", '{"paid":true}', None),
            "index": (self.dice.choice(("PUT", "DELETE")), f"{BOOKINGS}/indexes/room,start", None, None),
            "drop": ("DELETE", BOOKINGS + "?drop=true", None, None),
        }[kind]

    def manage(self):
        """A change is never sent again, and may fail."""
        node = self.dice.choice(self.nodes)
        with contextlib.suppress(*NETWORK_ERRORS):
            if self.list_stays(node):
                kind = next(self.kinds)
                answer = node.request(*self.draw_change(kind), PATIENCE_S)
                assert answer.status != 400, answer
                self.changes[kind] += answer.status < 300
        # Now and then the bookings get the time to expire.
        self.stopping.wait(1.5 if self.changes.total() % 50 == 49 else RETRY_S)

    def check(self):
        refused = [stay for stay in self.stays.values() if stay.refused_at]
        assert not [stay for stay in refused if stay.id in self.last_seen], "refused, but stored"
        by_hour = collections.defaultdict(list)
        for stay in self.stays.values():
            for hour in stay.hours() if not stay.refused_at else ():
                by_hour[hour].append(stay)
        for stays in by_hour.values():
            self.check_no_overlap(stays)
        # For each hour: when its stays were sent, and until when any of those so far may have been there.
        taken = {}
        for hour, stays in by_hour.items():
            stays.sort(key=lambda stay: stay.sent_at)
            taken[hour] = [s.sent_at for s in stays], list(itertools.accumulate((s.gone_at for s in stays), max))

        def may_be_taken(hour, stay):
            sent_at, until = taken.get(hour, ([], []))
            return (n := bisect.bisect(sent_at, stay.refused_at)) > 0 and until[n - 1] > stay.sent_at

        for stay in refused:
            assert any(may_be_taken(hour, stay) for hour in stay.hours()), f"free throughout, but refused: {stay}"
        return f"{len(self.booked)} booked, {len(refused)} refused; others: {dict(self.changes)}"

    def check_no_overlap(self, stays):
        """The stays share an hour. None that a later list still shows was there before a booking."""
        holder, held_until = None, 0
        for stay in sorted((stay for stay in stays if stay.revision), key=lambda stay: stay.revision):
            assert not stay.is_checked or held_until < stay.revision, f"{stay} overlaps {holder}"
            if self.last_seen.get(stay.id, 0) > held_until:
                holder, held_until = stay, self.last_seen[stay.id]


@pytest.fixture
def cluster(make_cluster, tmp_path):
    if hosts.why_not():
        yield make_cluster(3, OPTIONS).start()
        return
    with hosts.Network(3) as network:
        yield make_cluster.adopt(hosts.HostCluster(tmp_path / "nodes", network, OPTIONS)).start()


def faults_of(cluster, leader):
    """Returns pairs of functions: one begins a fault, and the other ends it."""
    faults = [(leader.kill, leader.start), (leader.pause, leader.resume)]
    if isinstance(cluster, hosts.HostCluster):
        faults.append((lambda: cluster.network.cut_off(leader.place), cluster.network.heal))
    return faults


@pytest.mark.elections
@pytest.mark.limit_s(120 + 20 * ROUNDS)
def test_bookings_while_leaders_are_lost(cluster, measured):
    """Goal: no booking overlaps another, and no hours are refused that were free throughout the request. Meanwhile
    bookings expire, and a manager imports, drops, and changes by filter."""
    cluster.wait_formed()
    with Hotel(cluster.nodes) as hotel:
        for number in range(ROUNDS):
            leader, followers = cluster.wait_formed()
            faults = faults_of(cluster, leader)
            begin, end = faults[number % len(faults)]
            hotel.wait_for(100, lambda: len(hotel.booked))
            begin()
            cluster.wait_leader(followers)
            hotel.wait_for(20, lambda: len(hotel.booked))
            end()
        leader = cluster.wait_formed()[0]
        hotel.wait_for(0 if hotel.changes["drop"] else 1, lambda: hotel.changes["drop"])
    assert hotel.list_stays(leader)
    measured(f"bookings: {CLIENTS} clients, {ROUNDS} leaders lost, seed {SEED}: {hotel.check()}")
    assert leader.request("DELETE", BOOKINGS + "?drop=true").status == 204  # expiry would keep changing the nodes
    wait_same(cluster.nodes)


BUSY_READS = {
    "other_room": {"filter": {"room": -1}},
    "count": {"filter": {"room": 1}, "limit": 0},
    "groups": {"filter": {"room": 1}, "group": "room"},
    "any": {"filter": {"room": 1}},
}


@pytest.mark.parametrize("name", BUSY_READS)
def test_a_check_on_a_busy_collection_gets_through(trio, measured, name):
    """Goal: writes that leave a check true neither refuse nor starve it. Method: the check counts a room's bookings
    without an index, which takes many slices. Two connections rewrite documents as fast as the leader takes them."""
    leader, documents, depth, checks = trio.wait_leader(), 20_000, 200, 5
    lines = "".join(f'{{"id":"d{n}","room":{n % ROOMS}}}\n' for n in range(documents))
    assert leader.request("POST", BOOKINGS, lines, {"Content-Type": NDJSON, "Prefer": "return=minimal"}).body == b""
    writes = b"".join(
        request_bytes("PUT", f"{BOOKINGS}/d{n}", f'{{"room":{n % ROOMS}}}', {"Prefer": "return=minimal"})
        for n in range(depth)
    )
    batches = []

    def flood(connection):
        connection.send(writes)
        received = b""
        while received.count(b"\r\n\r\n") < depth:
            assert (piece := connection.socket.recv(1 << 18)), "the leader has closed the connection"
            received += piece
        assert received.count(b"HTTP/1.1 2") == depth, received[-400:]
        batches.append(depth)

    read = {"path": "bookings", **BUSY_READS[name]}
    etag = leader.request("POST", "/v1/reads", json.dumps({"reads": [read]})).json()["results"][0]["etag"]
    check = {"method": "check", **read, "if_match": "*" if name == "any" else etag}
    operations = [check, {"method": "post", "path": "notes", "body": {}}]
    with leader.connect() as one, leader.connect() as two, Background([lambda: flood(one), lambda: flood(two)]) as load:
        load.wait_for(10, lambda: len(batches))
        before, began = sum(batches), time.monotonic()
        for _ in range(checks):
            answer = leader.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
            assert answer.status == 200, answer
        took_s = time.monotonic() - began
        rate = (sum(batches) - before) / took_s
    measured(f"a check of {documents} documents: {took_s / checks * 1000:.0f} ms, beside {rate:.0f} writes a second")
