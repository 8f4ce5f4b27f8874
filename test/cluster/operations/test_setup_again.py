"""Goal: `coracle setup` never makes two nodes of one id, or two clusters, on hosts that have a past.
Method: hosts with their own /etc and network. Each refusal is followed by the step that it names."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import wait_until
from machines import Machines, refuses
from procedures import follow

pytestmark = pytest.mark.long

JOIN = "coracle setup --join -"


@pytest.fixture
def machines(tmp_path):
    with Machines(tmp_path, 4) as machines:
        yield machines


def test_all_hosts_are_told_to_create_the_cluster(machines):
    hosts = [machines[name] for name in ("db1", "db2", "db3")]
    for host in hosts:
        host.type("apt install")
    with ThreadPoolExecutor(len(hosts)) as pool:
        results = list(pool.map(lambda host: host.run("coracle setup db1 db2 db3"), hosts))
    assert sorted(done.returncode for done in results) == [0, 1, 1], results
    for done in results:
        assert done.returncode == 0 or ("would create a second" in done.stderr and "Nothing was changed" in done.stderr)


def test_a_host_that_waits_for_the_first_acknowledges_no_write(machines):
    """db2 answers on its port while it asks db1, whose packets are lost."""
    db2, db3 = machines["db2"], machines["db3"]
    db2.place.cut([machines.places["db1"]])
    db2.type("apt install; coracle setup db1 db2 >/dev/null 2>&1 &")
    status = "curl -so /dev/null -w '%{http_code}' http://db2:8001"
    wait_until("db2 answers", lambda: db3.type(f"{status}/livez") == "202")
    assert db3.type(f"{status}/readyz; {status}/v1/collections/items/oar -X PUT --json {{}}") == "503503"


def test_copies_of_a_host(machines):
    """db2 is a copy of the leader, and db3 of a follower. Then db3's disk moves to db4. At last, db3 boots from an
    early image of db1."""
    db1 = machines["db1"]
    db1.type("apt install; coracle setup db1")
    # A copy asks for its original at the address in its log, which is a loopback address until this line.
    wait_until("db1 has logged its new address", lambda: f"udp {db1.place.address}:8000" in db1.log())
    db1.type("coracle put items oar {}")  # After this write, the address is on disk too.
    db2 = machines.clone("db1", "db2")
    db1.type("cp $MACHINES/image.tar $MACHINES/early.tar")
    db1.type("coracle setup db1 db2 db3")
    file = db1.type("coracle setup --invite")
    for command in (JOIN, f"{JOIN} --host db2", f"{JOIN} --set-aside", "coracle setup db1 db2 db3 --host db2"):
        refuses(db2, command, "db1 answers with the id of this host's node", file)
    assert db1.type(f"{JOIN} --set-aside; ls /var/lib/coracle", file) == "main\n"  # The original keeps its data.
    assert "Would move /var/lib/coracle/main" in db2.type(f"{JOIN} --set-aside --host db2 --dry-run", file)
    follow(machines, "Hosts from an image")
    db2.type(f"{JOIN} --set-aside", file)  # This run finds a member's data, and leaves it.
    assert len(db2.type("ls -d /var/lib/coracle/main.old-*/log").split()) == 1

    db3 = machines.clone("db2", "db3")
    db3.type("systemctl stop coracle")
    refuses(db3, JOIN, "db2 answers with the id of this host's node", file)
    db3.type("rm -r /var/lib/coracle/main")
    refuses(db3, JOIN, "already has a running node db2", file)
    db3.type(f"{JOIN} --host db3", file)

    db4 = machines.clone("db3", "db4")
    db3.type("systemctl stop coracle")
    db4.type("coracle recover /var/lib/coracle/main --unfence; systemctl start coracle")
    before = db4.type("ls /var/lib/coracle")
    refuses(db4, f"{JOIN} --host db4 --set-aside", "To rename the member, leave out --set-aside", file)
    db4.type(f"{JOIN} --host db4; coracle get items oar", file)
    assert db4.type("ls /var/lib/coracle") == before
    wait_until("three voters work", lambda: "3 voters; 1 may fail" in db1.type("coracle members"))

    db3.type("cd /; rm -r etc/coracle var/lib/coracle; tar -xf $MACHINES/early.tar; cp etc/hosts ~")
    db3.type("sed -i 's/.* db1$/127.0.1.1 db1/' /etc/hosts")  # The copy cannot reach its original.
    refuses(db3, f"{JOIN} --host db3 --timeout 1s", "the cluster hears from a node with its id", file)
    db3.type("cp ~/hosts /etc")
    db1.type("systemctl stop coracle")
    wait_until("db1 is silent", lambda: re.search(r"^db1 .* silent", db2.run("coracle members").stdout, re.M))
    refuses(db3, f"{JOIN} --host db3", "would lead a second cluster", file)
    assert "as learner" in db3.type(f"{JOIN} --host db3 --set-aside 2>&1", file)


@pytest.mark.elections  # A node reports its removal after ten election timeouts.
def test_the_first_host_becomes_a_standby(machines):
    """The backups move to the new first host. `setup` disables no timer, and enables none that the operator has
    disabled. It deletes what a killed run has left."""
    db1, db2 = machines["db1"], machines["db2"]
    db1.type("apt install; coracle setup db1")
    db2.type(f"apt install; {JOIN}", db1.type("coracle setup --invite"))
    assert not db2.has_timer()
    assert "set it again here" in db2.type("coracle setup db2 db1 2>&1") and db2.has_timer()
    db2.type("systemctl disable --now coracle-backup.timer")
    assert "timer is disabled" in db2.type("coracle setup db2 2>&1") and not db2.has_timer()
    assert "--join" not in db1.type("coracle setup db2 db1 2>&1") and db1.has_timer()

    file = db2.type("coracle setup --invite")
    db1.type("coracle resize 2; coracle lead db2")
    refuses(db1, f"{JOIN} --standby --set-aside --host db3", "first type 'sudo coracle remove db1'", file)
    assert "Set CORACLE_THEN again" in db2.type("coracle remove db1 2>&1; coracle resize 1")
    refuses(db1, f"{JOIN} --standby", "a member that the cluster has removed. Pass --set-aside", file)
    refuses(db1, "coracle setup db2 db1", "use 'coracle setup --join FILE --set-aside'")
    db1.type("cp /etc/coracle/authority.key /etc/coracle/authority.key.tmp-Ab12Cd")
    assert "as standby" in db1.type(f"{JOIN} --standby --set-aside 2>&1", file)
    assert "tmp" not in db1.type("ls /etc/coracle")

    db3 = machines["db3"]  # It has a cluster of its own, whose keys stay with its data.
    db3.type("apt install; coracle setup db3")
    keys = "sha256sum secret authority.*; stat -c '%a %U %G' secret authority.*"
    before = db3.type(f"cd /etc/coracle; {keys}")
    db3.type(f"{JOIN} --set-aside", file)
    assert db3.type(f"cd /var/lib/coracle/main.old-*; {keys}; coracle recover . --into ~/new --yes >&2") == before
