"""Goal: the state that comes back for a time is one that existed then.

Method: one client writes to three nodes, one request at a time, and repeats each with its idempotency key until it is
answered. So it knows every state, and between which instants that existed. Meanwhile nodes are killed, paused and cut
off, and their wall clocks jump (libfaketime). Afterwards random instants are given, as a node's clock showed them, to
`coracle recover`, `coracle history` and `coracle undo` on that node. Each must refuse the time, or give a state from
at most STALE_S before it.

CORACLE_MOMENTS is the number of instants that must be answered, and sets the length of the run."""

import contextlib
import glob
import json
import math
import os
import random
import re
import time
from collections import Counter, namedtuple

import hosts
import pytest
from background import Background
from client import NETWORK_ERRORS, request_following
from process import run

MOMENTS = int(os.environ.get("CORACLE_MOMENTS", "0"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
STALE_S = 3.5  # a second between two notes, and as long as a node may stall or lag before it notes a gap
# A clock that has jumped back can show a time before the cluster's creation.
REFUSAL = re.compile(
    r"does not know the revision at|is ambiguous|(before|not in) this node's history|before the cluster was created"
)
OPTIONS = ["--compact-bytes", "1048576"]
C = "/v1/collections"

State = namedtuple("State", "documents sent answered")  # {(collection, id): n}, and when its write was under way


class Client:
    """Whether an order is written depends on the unique index of `users`, and on documents that expire."""

    def __init__(self, nodes):
        self.nodes, self.random, self.n = nodes, random.Random(SEED), 0
        self.states = [State({}, 0, 0)]
        self.sessions = {}  # id: [when its write was sent, when it was first seen to be gone]
        self.accepted, self.statuses = [], Counter()

    def send(self, method, path, body=None, headers=None):
        while True:
            with contextlib.suppress(*NETWORK_ERRORS):
                answer = request_following(self.random.choice(self.nodes), method, path, body, headers, 0.5)
                if answer.status < 500 and answer.status != 307 and answer.code != "idempotency_key_in_flight":
                    self.statuses[answer.code or answer.status] += 1
                    return answer
            time.sleep(0.02)

    def write(self, method, path, body, written=(), removed=(), headers=None):
        request = (method, path, body and json.dumps(body), {"Idempotency-Key": f"k{self.n}", **(headers or {})})
        sent = time.time()
        if self.send(*request).status >= 300:
            return
        kept = {key: n for key, n in self.states[-1].documents.items() if key not in removed}
        self.states.append(State(kept | dict.fromkeys(written, self.n), sent, time.time()))
        self.accepted = [*self.accepted[-20:], request]

    def step(self):
        self.n += 1
        draw = self.random.randrange
        order, user = ("orders", f"o{draw(6)}"), ("users", f"u{draw(6)}")
        body, person = {"n": self.n}, {"n": self.n, "email": draw(8)}
        put_order = {"method": "put", "path": "/".join(order), "body": body}
        kind = draw(100)
        if kind < 25:
            both = [put_order, {"method": "put", "path": "/".join(user), "body": person}]
            self.write("POST", "/v1/transactions", {"operations": both}, [order, user])
        elif kind < 35 and self.sessions:
            session = ("sessions", self.random.choice(list(self.sessions)[-8:]))
            renewal = {"method": "put", "path": "/".join(session), "body": body, "expires_in": "keep"}
            self.write("POST", "/v1/transactions", {"operations": [put_order, renewal]}, [order, session])
        elif kind < 45:
            self.sessions[f"s{self.n}"] = [time.time(), math.inf]
            self.write("PUT", f"{C}/sessions/s{self.n}?expires_in=1", body, [("sessions", f"s{self.n}")])
        elif kind < 50:
            present = {document["id"] for document in self.send("GET", f"{C}/sessions?limit=1000").json()}
            for name in self.sessions.keys() - present:
                self.sessions[name][1] = min(self.sessions[name][1], time.time())
        elif kind < 60:
            self.write("PUT", f"{C}/orders/{order[1]}", body, [order], headers={"If-None-Match": "*"})
        elif kind < 70:
            key = self.random.choice([order, user])
            self.write("DELETE", f"{C}/{'/'.join(key)}", None, removed=[key])
        elif kind < 74:
            name = self.random.choice(["orders", "users"])
            removed = [k for k in self.states[-1].documents if k[0] == name]
            self.write("DELETE", f"{C}/{name}?drop=true", None, removed=removed)
        elif kind < 82:
            self.send(*(("PUT", f"{C}/users/indexes/email?unique=true") if draw(4) else
                        ("DELETE", f"{C}/users/indexes/email")))  # fmt: skip
        elif kind < 90 and self.accepted:
            assert self.send(*self.random.choice(self.accepted)).header("idempotency-replayed")
        else:  # fills the log's segments, so that snapshots go into the history
            self.write("PUT", f"{C}/ballast/b", body | {"text": "x" * 300_000}, [("ballast", "b")])

    def matches(self, found, state, instant, is_wanted):
        """Tells whether `found` is that state, apart from sessions that may have expired by the instant."""
        expected = {key: n for key, n in state.documents.items() if is_wanted(key)}
        may_be_gone = {key for key in expected if key[0] == "sessions" and self.sessions[key[1]][0] + 1 < instant}
        is_gone = {key for key in may_be_gone if self.sessions[key[1]][1] < state.sent}
        return found.items() <= expected.items() and expected.keys() - found.keys() <= may_be_gone \
            and not is_gone & found.keys()

    def staleness(self, found, instant, is_wanted):
        """Returns for how long at least `found` was outdated at the instant; infinite if it had never existed."""
        outdated = math.inf
        for state in reversed(self.states):
            if state.sent <= instant and self.matches(found, state, instant, is_wanted):
                return max(0, instant - outdated)
            outdated = state.answered
        return math.inf


class Clock:
    """A node's wall clock. It is always behind the true time, so that no reading lies in the commands' future."""

    def __init__(self, node, can_jump):
        self.file, self.can_jump = node.folder / "clock", can_jump
        self.periods = []  # [from, until, offset]; the instant of a jump is not known exactly, so they overlap
        self.set(-10**6 if can_jump else 0)
        if can_jump:
            node.environment |= faketime() | {"FAKETIME_TIMESTAMP_FILE": str(self.file), "FAKETIME_NO_CACHE": "1"}

    def set(self, offset):
        begun = time.time()
        self.file.with_suffix(".new").write_text(f"{offset:+d}\n")
        self.file.with_suffix(".new").replace(self.file)
        if self.periods:
            self.periods[-1][1] = time.time()
        self.periods.append([begun, math.inf, offset])

    def jump(self, seconds):
        if self.can_jump:
            self.set(self.periods[-1][2] + seconds)

    def reading(self, instant):
        return next(instant + offset for _, until, offset in self.periods if instant <= until)

    def instants(self, reading):
        """Returns when the clock showed that reading, or jumped over it."""
        shown = [reading - offset for begun, until, offset in self.periods if begun <= reading - offset <= until]
        jumps = zip(self.periods, self.periods[1:])
        return shown + [at for (_, at, old), (_, _, new) in jumps if at + old < reading < at + new]


def faketime():
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    return {
        "LD_PRELOAD": "".join(libraries[:1]),
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # that fix ends each timed wait at once, so the disk thread would spin
        "NO_FAKE_STAT": "1",
    }


def can_fake_time(folder):
    """A static program ignores the library, and one with a sanitizer refuses it."""
    done = run(folder, "history", "c", "--since", "2999-01-01 00:00", **faketime(), FAKETIME="@2001-02-03 04:05:06")
    return "2001-02-03" in done.stderr


def disturb(cluster, clocks, network, faults, calm_s):
    draw = random.Random(SEED)
    for fault in faults:
        time.sleep(calm_s * draw.uniform(0.5, 1.5))
        node = draw.choice([cluster.wait_leader(), *cluster.nodes])
        if fault == "jump":
            for jumping in draw.choice([[node], cluster.nodes]):
                clocks[jumping].jump(draw.choice([-600, -5, -2, 2, 5, 600]))
            continue
        begin, end = {
            "kill": (node.kill, node.start),
            "pause": (node.pause, node.resume),
            "cut": (lambda: network.cut_off(node.place), lambda: network.heal()),
        }[fault]
        begin()
        time.sleep(calm_s * draw.uniform(0.2, 2.5))
        end()
    time.sleep(calm_s)


def numbers(node):
    """Reads each collection with one request, since a session may expire between two."""
    names = [collection["name"] for collection in node.get(C).json()]
    return {(name, d["id"]): d["n"] for name in names for d in node.get(f"{C}/{name}?limit=1000").json()}


def ask(node, *arguments):
    """Returns the command's output, or None if it refuses the time."""
    done = run(node.folder, *arguments)
    assert done.returncode == 0 or REFUSAL.search(done.stderr), done
    return done.stdout if done.returncode == 0 else None


def by_recover(make_cluster, node, when, _):
    if ask(node, "recover", node.data_dir, "--until", when, "--into", node.folder / "then") is None:
        return None
    alone = make_cluster(1)
    (node.folder / "then").rename(alone.nodes[0].data_dir)
    found = numbers(alone.start().wait_leader())
    make_cluster.end(alone)
    # The new node continues to delete sessions that are due, so they are left to `coracle history`.
    return found, lambda key: key[0] != "sessions"


def by_history(_, node, when, key):
    text = ask(node, "history", *key, "--since", when, "--until", when, "--output", "json", "--data-dir", node.data_dir)
    if text is None:
        return None
    (row,) = json.loads(text)["changes"]
    return {key: row["document"]["n"]} if row["documents"] else {}, lambda other: other == key


def by_undo(_, node, when, __):
    where = ["--data-dir", node.data_dir, "--node", node.address, "--secret-file", node.folder.parent / "secret"]
    if ask(node, "undo", "orders", "--to", when, "--delete-new", "--yes", *where) is None:
        return None
    return {("orders", d["id"]): d["n"] for d in node.get(f"{C}/orders").json()}, lambda key: key[0] == "orders"


WAYS = by_recover, by_history, by_undo


@pytest.mark.elections
@pytest.mark.limit_s(300 + 5 * MOMENTS)
def test_the_state_of_a_moment_existed_then(make_cluster, tmp_path, measured):
    can_jump, can_cut = can_fake_time(tmp_path), MOMENTS > 0 and hosts.why_not() is None
    assert MOMENTS == 0 or can_jump, "this needs libfaketime, and a program that can load it"
    with hosts.Network(3) if can_cut else contextlib.nullcontext() as network:
        cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network, OPTIONS)) if can_cut \
            else make_cluster(3, OPTIONS)
        clocks = {node: Clock(node, can_jump) for node in cluster.nodes}
        cluster.start().wait_formed()
        kinds = ["jump", "kill", "jump", "pause", *["cut"] * can_cut]
        faults = kinds * math.ceil(MOMENTS / 50) or ["jump", "kill"]
        client, begun = Client(cluster.nodes), time.time()
        with Background([client.step], pause_s=0.005) as writing:
            disturb(cluster, clocks, network, faults, 3 if MOMENTS else 0.4)
            writing.wait_for(10, lambda: client.n)
        ended = time.time()
        cluster.wait_formed()
        for clock in clocks.values():
            clock.jump(10**5)  # so that no reading comes again while `coracle undo` writes

        draw, answered, asked, stalest = random.Random(SEED), Counter(), 0, 0
        while min(answered[way] for way in WAYS) < (MOMENTS or 3):
            asked += 1
            assert asked < 100 + 10 * MOMENTS, f"seed {SEED}: nearly all times are refused"
            node, instant = draw.choice(cluster.nodes), draw.uniform(begun, ended)
            reading = clocks[node].reading(instant)
            recent = [state for state in client.states if state.sent <= instant + 0.5][-1].documents
            key = draw.choice([("orders", "o0"), *list(recent)[-12:]])
            for way in WAYS:
                if (answer := way(make_cluster, node, f"@{reading:.4f}", key)) is None:
                    continue
                found, is_wanted = {k: n for k, n in answer[0].items() if answer[1](k)}, answer[1]
                stale = min(client.staleness(found, at, is_wanted) for at in clocks[node].instants(reading))
                assert stale <= STALE_S, f"seed {SEED}: {way.__name__} on {node} at {reading}: {found}"
                answered[way] += 1
                stalest = max(stalest, stale)
        kept = [len(list(node.data_dir.glob("history/*.snapshot"))) for node in cluster.nodes]
        measured(
            f"seed {SEED}: {len(client.states)} states in {ended - begun:.0f} s, with {dict(Counter(faults))}"
            f"{'' if can_jump else ' (but the clocks cannot jump)'}; responses {dict(client.statuses)}; "
            f"snapshots in the history {kept}\nof {asked} moments, "
            + ", ".join(f"{way.__name__[3:]} answered {n}" for way, n in answered.items())
            + f"; the stalest state was {stalest:.2f} s old"
        )
        make_cluster.end(cluster)
