"""The clients of sdk/ and `coracle lock` while the leader is killed, paused and cut off. Each node and each program
has a network namespace, and all programs report their events with the time of CLOCK_MONOTONIC. It needs root and
Node.js, so `make test-clients` runs it.

    CORACLE_TORTURE_ROUNDS=50     faults of the leader (3 if not set; make torture NAME=desk, NAME=holders)
    CORACLE_TORTURE_SEED=7        (1)"""

import collections
import itertools
import json
import os
import random
import shutil
import signal
import sys
import time
import types
from pathlib import Path

import hosts
import pytest
from client import wait_until
from process import BINARY, Process, run

ROOT = Path(__file__).resolve().parents[3]
ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "3"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
LOCK_S = 3  # a holder that is told has a fifth of this to report it
FAULTS = ("kill", "pause", "cut")

pytestmark = [
    pytest.mark.elections,
    pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not())),
    pytest.mark.limit_s(120 + 20 * ROUNDS),
]


class Program(Process):
    """A program of test/clients/faults on a host of its own."""

    def __init__(self, folder, name, host, command):
        super().__init__(folder / name, name, 0, [*hosts.entering(host.namespace), *map(str, command)])
        self.host = host
        self.seen = []
        self.output = open(self.start().log_files()[0], "rb")
        self.rest = b""

    def events(self, *kinds):
        assert self.is_running or self.expected_down, f"{self.name} has ended:\n{self.log()}"
        *lines, self.rest = (self.rest + self.output.read()).split(b"\n")
        self.seen += [types.SimpleNamespace(who=self.name, **json.loads(line)) for line in lines]
        return [event for event in self.seen if event.event in kinds]


class Site:
    """Three nodes, three hosts for programs, and a folder in which these find the clients."""

    def __init__(self, folder, network, cluster):
        self.network, self.cluster = network, cluster
        self.folder = shutil.copytree(ROOT / "test/clients/faults", folder)
        shutil.copytree(ROOT / "sdk/js", folder / "node_modules/coracle")
        shutil.copytree(ROOT / "sdk/python/coracle", folder / "coracle")
        shutil.copy(ROOT / "docs/examples/help_desk.mjs", folder)
        self.programs = []
        self.dice = random.Random(SEED)

    def start(self, name, script, *words):
        """Each program begins with another node."""
        number = len(self.programs)
        nodes = [node.address for node in self.cluster.nodes[number:] + self.cluster.nodes[:number]]
        command = [sys.executable if script.endswith(".py") else "node", self.folder / script, *words, LOCK_S, *nodes]
        self.programs.append(Program(self.folder, name, self.network.hosts[3 + number], command))

    def events(self, *kinds):
        return sorted((event for program in self.programs for event in program.events(*kinds)), key=lambda e: e.at)

    def wait(self, what, look):
        """Fails at once if a program has ended."""
        wait_until(what, lambda: any(not (p.is_running or p.expected_down) for p in self.programs) or look())
        self.events()

    def wait_more(self, kind, source=None):
        source = source or self
        before = len(source.events(kind))
        self.wait(f"another event {kind!r}", lambda: len(source.events(kind)) > before)

    def lose_leader(self, fault):
        """Returns after another node has taken over and the old leader is back. Programs can still reach a leader that
        is cut off from the other nodes, in every second case."""
        leader, followers = self.cluster.wait_formed()
        time.sleep(self.dice.uniform(0, 0.1))
        if fault == "kill":
            leader.kill()
        elif fault == "pause":
            leader.pause()
        elif self.dice.random() < 0.5:
            self.network.partition([leader.place], [node.place for node in followers])
        else:
            self.network.cut_off(leader.place)
        self.cluster.wait_leader(followers)
        time.sleep(self.dice.uniform(0, 0.3))
        if fault == "kill":
            leader.start()
        elif fault == "pause":
            leader.resume()
        else:
            self.reconnect()

    def reconnect(self):
        for host in self.network.hosts:
            if host.cut_from:
                host.cut([])

    def cut_off_holder(self, program):
        """Returns when another program has begun to hold the lock."""
        before = time.monotonic()
        self.network.cut_off(program.host)
        self.wait("another holder", lambda: any(e.at > before and e.who != program.name for e in self.events("begins")))
        self.reconnect()

    def check_holders(self):
        """No holder acts, or believes that it holds the lock, after the next has begun; and tokens grow. Returns the
        number of holders, and the shortest time from a holder's being told to the next one's beginning."""
        begins = self.events("begins")
        last = {event.token: event for event in self.events("acts", "told", "ends")}
        margins = []
        for one, following in itertools.pairwise(begins):
            end = last.get(one.token)
            assert end and end.at < following.at, f"two holders: {one} until {end}, and {following}"
            assert one.token < following.token, f"a token that is no greater: {one}, {following}"
            if end.event != "ends":
                margins.append(following.at - end.at)
        return len(begins), min(margins)


@pytest.fixture
def site(make_cluster, tmp_path):
    with hosts.Network(6) as network:
        three = types.SimpleNamespace(hosts=network.hosts[:3])
        cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "nodes", three)).start()
        cluster.wait_formed()
        site = Site(tmp_path / "programs", network, cluster)
        yield site
        for program in site.programs:
            program.kill()
            program.output.close()
            for title, tail in program.log_tails():
                print(title, tail, sep="\n")  # pytest shows it after a failure


def documents(node, collection):
    answer = node.get(f"/v1/collections/{collection}", headers={"Accept": "application/x-ndjson"})
    assert answer.status == 200, answer
    return [json.loads(line) for line in answer.body.splitlines()]


def test_help_desk(site, measured):
    """Goal: no error reaches a customer of three servers, each ticket is stored once, each mail job is finished once,
    and there are never two schedulers. Method: besides the leader's faults, the scheduler's server is cut off now and
    then, and at the end a server is killed in the middle of a job. The transaction that finishes a job counts it in
    its ticket."""
    began = time.monotonic()
    nodes = ",".join(node.address for node in site.cluster.nodes)
    run(site.folder, "declarations", "apply", ROOT / "docs/examples/help_desk.json", "--node", nodes,
        wrapper=hosts.entering(site.network.hosts[3].namespace), status=0)
    for name in ("one", "two", "six"):
        site.start(name, "desk_server.mjs", name)
    servers = {program.name: program for program in site.programs}
    for server in site.programs:
        site.wait_more("opens", server)
    site.wait("a scheduler", lambda: site.events("begins"))
    for number in range(ROUNDS):
        if number % 10 == 0:
            site.cut_off_holder(servers[site.events("begins")[-1].who])
        site.wait_more("opens")
        site.lose_leader(FAULTS[number % 3])

    # The victim is not the scheduler, which could not report its end.
    site.wait("a scheduler", lambda: site.events("begins", "told", "ends")[-1].event == "begins")
    victim = next(server for server in site.programs if server.name != site.events("begins")[-1].who)
    victim.send_signal(signal.SIGHUP)
    site.wait("a mail hangs", lambda: victim.events("hangs"))
    for server in site.programs:
        server.send_signal(signal.SIGUSR2)
    site.wait("the customers have left", lambda: len(site.events("leaves")) == 3)
    if site.events("begins")[-1].who == victim.name:
        site.cut_off_holder(victim)
    victim.kill()

    leader, _ = site.cluster.wait_formed()
    for path in ("tickets?status:eq=open&reminded:eq=false", "mail"):
        site.wait(f"{path} is empty", lambda: leader.get(f"/v1/collections/{path}").json() == [])
    tickets = documents(leader, "tickets")
    opened = [(event.id, event.subject, "closed" if event.closed else "open") for event in site.events("opens")]
    assert sorted((ticket["id"], ticket["subject"], ticket["status"]) for ticket in tickets) == sorted(opened)
    sent = collections.Counter(event.ticket for event in site.events("mails"))
    for ticket in tickets:
        assert sent[ticket["id"]] >= ticket["mails"] == 1 + ticket["reminded"], ticket
    schedulers, margin_s = site.check_holders()
    jobs = sum(ticket["mails"] for ticket in tickets)
    measured(
        f"help desk: {ROUNDS} leaders lost in {time.monotonic() - began:.0f} s, seed {SEED}: {len(tickets)} tickets, "
        f"{jobs} jobs finished, {sent.total() - jobs} mails sent twice, {schedulers} schedulers, each told at least "
        f"{margin_s:.2f} s before the next began"
    )


def test_shared_lock(site, measured):
    """Goal: a Python program, a JavaScript program and `coracle lock` never hold a lock together. A holder that is cut
    off is told, or ended, before another begins. Method: between faults of the leader, one of the three keeps
    the lock and is cut off; at least once each."""
    began = time.monotonic()
    site.start("python", "holder.py", "client", site.folder / "python.stay")
    site.start("javascript", "holder.mjs", site.folder / "javascript.stay")
    site.start("terminal", "holder.py", BINARY, site.folder / "terminal.stay")
    site.wait("each has held the lock", lambda: len({event.who for event in site.events("begins")}) == 3)
    in_turn = itertools.cycle(site.programs)
    for number in range(ROUNDS):
        site.lose_leader(FAULTS[number % 3])
        site.wait_more("begins")
        if number < 3 or number % 5 == 0:
            holder = next(in_turn)
            stay, before = site.folder / f"{holder.name}.stay", len(holder.events("stays"))
            stay.touch()
            site.wait(f"{holder.name} stays", lambda: len(holder.events("stays")) > before)
            stay.unlink()
            site.cut_off_holder(holder)
    for program in site.programs:
        site.wait_more("begins", program)
    holders, margin_s = site.check_holders()
    turns = collections.Counter(event.who for event in site.events("begins"))
    measured(
        f"shared lock: {ROUNDS} leaders lost in {time.monotonic() - began:.0f} s, seed {SEED}: {holders} turns "
        f"{dict(turns)}, {len(site.events('stays'))} holders cut off, each told or ended at least {margin_s:.2f} s "
        "before the next began"
    )
