"""Goal: an operator who types what docs/reference/hosts.md says keeps one cluster, its writes and its backups.
Method: harness/procedures.py types the page's blocks. test_setup_again.py follows "Hosts from an image"."""

import contextlib
import http.client
import itertools
import json
import re
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
from background import Background
from client import NETWORK_ERRORS, wait_until
from machines import Machines
from procedures import follow, sections


class Writer:
    """Writes a new document to each host in turn, whichever cluster that host belongs to."""

    def __init__(self, machines, token):
        self.places, self.numbers, self.acknowledged = machines.network.hosts, itertools.count(), []
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self.tls = ssl._create_unverified_context()

    def write(self):
        number = next(self.numbers)
        address = self.places[number % len(self.places)].address
        connection = http.client.HTTPSConnection(address, 8001, timeout=1, context=self.tls)
        with contextlib.suppress(*NETWORK_ERRORS), contextlib.closing(connection):
            connection.request("PUT", f"/v1/collections/writes/n{number}", "{}", self.headers)
            if connection.getresponse().status == 201:
                self.acknowledged.append(f"n{number}")


class Story:
    """A cluster under writes, and what must hold after each change of its hosts."""

    def __init__(self, machines, writer, background):
        self.machines, self.writer, self.background = machines, writer, background
        self.stages, self.may_be_lost = itertools.count(), set()

    def wait_for_writes(self):
        self.background.wait_for(3, lambda: len(self.writer.acknowledged))

    def check(self, first):
        """Three voters work. The first host's nightly backup has every write that any host has acknowledged."""
        host, stage = self.machines[first], next(self.stages)
        wait_until("three voters work", lambda: "size 3, 3 voters; 1 may fail" in host.type("coracle members"))
        self.wait_for_writes()

        def write_as_root(name):  # An empty cluster would refuse the writer's token, but not the secret.
            done = self.machines[name].run(f"coracle put writes {name}-{stage} {{}} --timeout 1s")
            return [f"{name}-{stage}"] * (done.returncode == 0)

        with ThreadPoolExecutor() as pool:
            expected = {*self.writer.acknowledged, *itertools.chain(*pool.map(write_as_root, self.machines.running()))}
        assert host.has_timer()
        backup = host.type('systemctl start coracle-backup >&2; cat "$(ls -t /var/lib/coracle-backup/* | head -n 1)"')
        lines = [json.loads(line) for line in backup.splitlines()]
        assert expected - {line["document"]["id"] for line in lines if "document" in line} <= self.may_be_lost

    def lose_site(self, voters, standby):
        """Only the writes that follow the last one which the standby is seen to have may be lost."""
        safe = len(self.writer.acknowledged)
        last = self.writer.acknowledged[safe - 1]
        standby.type(f"coracle get writes {last}")  # A confirmed read waits for all earlier writes.
        self.machines.network.cut_off(standby.place)
        self.wait_for_writes()
        for name in voters:
            self.machines[name].type("systemctl stop coracle")
        self.may_be_lost = set(self.writer.acknowledged[safe:])
        self.machines.network.heal()


def renumber(machines, first_number, domain=""):
    """Gives all hosts new addresses, and names in that domain."""
    for number, place in enumerate(machines.network.hosts, first_number):
        place.move(number)
    machines.network.forget()
    for name, host in machines.items():
        addresses = {other: place.address for other, place in machines.places.items()} | {name: "127.0.1.1"}
        lines = [f"{address} {other}{domain}\n" for other, address in addresses.items()]
        host.type("cat >/etc/hosts", "127.0.0.1 localhost\n" + "".join(lines))


@pytest.mark.long
@pytest.mark.elections
def test_the_second_year_of_a_cluster(tmp_path):
    """All hosts are replaced, the site is lost, the standby takes over, and the cluster moves back."""
    with Machines(tmp_path, 7) as machines:
        follow(machines, "Set up")
        follow(machines, "A standby")
        writer = Writer(machines, machines["db1"].type('echo "$CORACLE_TOKEN"').strip())
        with Background([writer.write], pause_s=0.02) as background:
            story = Story(machines, writer, background)
            story.check("db1")
            for name in ("db3", "db2"):
                follow(machines, "Replace a host", instead=("db3", name))
                story.check("db1")
            follow(machines, "Replace a host under another name")
            story.check("db2")

            lost = ("db2", "db3", "db7")
            story.lose_site(lost, machines["db4"])
            follow(machines, "From a standby")
            for name in lost:
                machines[name].run("systemctl start coracle")
            story.check("db4")

            follow(machines, "Back to the main site")
            story.check("db1")
            members = json.loads(machines["db1"].type("coracle members --output json"))["members"]
            assert sorted(member["name"] for member in members) == ["db1", "db2", "db3", "db4"]
            assert re.search(r"^db4 .* standby .* up ", machines["db1"].type("coracle members"), re.M)
            assert machines["db4"].has_timer()

            renumber(machines, 11)
            story.check("db1")
            renumber(machines, 21, ".example.org")
            follow(machines, "New addresses")
            file = machines["db1"].type("coracle setup --invite")
            machines["db4"].type("coracle setup --join - --standby --host db4.example.org", file)
            story.check("db1")


@pytest.mark.long
@pytest.mark.elections
def test_a_host_behind_nat(tmp_path):
    """`setup` and `doctor` name the remedy. With it, the host joins and can lead."""
    with Machines(tmp_path, 4) as machines:
        db1, db3 = machines["db1"], machines["db3"]
        machines.network.put_behind_nat(db3.place, router=machines.places["db4"])
        db1.type("apt install ./coracle_*.deb; coracle setup db1 db3")
        db3.type("apt install ./coracle_*.deb")
        done = db3.run("coracle setup --join - --timeout 1s", db1.type("coracle setup --invite"))
        assert done.returncode == 1 and "If this host is behind NAT" in done.stderr, done.stderr
        doctor = "set -a; . /etc/coracle/coracle.env; coracle doctor"
        assert "If this host is behind NAT" in db3.run(doctor).stdout

        db3.type("systemctl stop coracle")  # A running node sees the new line too, but only within ten seconds.
        follow(machines, "Behind NAT", instead=("192.0.2.3", db3.place.address))
        db1.type("coracle lead db3; coracle put items oar {}")
        assert "If this host is behind NAT" not in db3.run(doctor).stdout + db1.run(doctor).stdout


def ids_at(host):
    return re.findall(r'"id":"(\w+)"', host.type("coracle export items"))


def wait_for_three(host):
    wait_until("three voters work", lambda: re.match("healthy: .*1 may fail", host.run("coracle status").stdout))


@pytest.mark.long
@pytest.mark.elections
def test_a_copy_for_staging(tmp_path):
    with Machines(tmp_path, 6) as machines:
        follow(machines, "Set up")
        follow(machines, "Every night")
        production = machines["db1"]
        production.type("coracle put items old {}")
        staging, *_ = [machines.clone(f"db{n}", f"db{n + 3}") for n in (1, 2, 3)]
        assert "A copy of node db3 was started" in production.type("coracle status")
        follow(machines, "A copy for staging")
        for host, name in (production, "real"), (staging, "test"):
            wait_for_three(host)
            host.type(f"coracle put items {name} {{}}")
        assert (ids_at(machines["db2"]), ids_at(machines["db5"])) == (["old", "real"], ["old", "test"])
        keys = "sha256sum /etc/coracle/secret /etc/coracle/authority.key"
        for name in "db4", "db5", "db6":
            assert set(machines[name].type(keys).splitlines()).isdisjoint(production.type(keys).splitlines())
            assert not re.search("^CORACLE_.*(db[123]|offsite)", machines[name].type("cat /etc/coracle/*.env"), re.M)


@pytest.mark.long
@pytest.mark.parametrize("heading, kept", [("Keep the leader's history", "after"), ("Keep the other history", "lost")])
@pytest.mark.elections
def test_two_restored_machines(tmp_path, heading, kept):
    with Machines(tmp_path, 3) as machines:
        follow(machines, "Set up")
        db1, db2, db3 = machines["db1"], machines["db2"], machines["db3"]
        wait_for_three(db1)
        for host in db1, db2:
            host.type("systemctl stop coracle; cp -a /var/lib/coracle/main ~/image; systemctl start coracle")
        db3.type("coracle put items lost {}; coracle get items lost; systemctl stop coracle")
        for host in db1, db2:
            host.type("systemctl stop coracle; rm -r /var/lib/coracle/main; mv ~/image /var/lib/coracle/main")
        for host in db1, db2:
            host.type("systemctl start coracle")
        db1.type("coracle put items after {}")
        db3.type("systemctl start coracle")
        wait_until("db3 is named", lambda: "two histories: db3 has committed" in db1.run("coracle status").stdout)
        follow(machines, heading)
        wait_for_three(db1)
        assert [ids_at(host) for host in (db1, db2, db3)] == [[kept]] * 3


def test_the_way_back_takes_ten_commands():
    """A line counts once for each host on which it is typed."""
    steps = sections()["Back to the main site"]
    hosts = [re.search(r"On (db\d(?:(?:,| and) db\d)*)", paragraph)[1].count("db") for _, paragraph in steps]
    assert sum(n * step.command.count("\n") for n, (step, _) in zip(hosts, steps)) <= 10
