"""Goal: `coracle setup` answers each mistake with its cause, loses nothing, and shows no secret.
Method: hosts with their own /etc and network. test_manual_operations.py has the steps that succeed."""

import re

import pytest
from client import wait_until
from machines import STATE, Machines, refuses

pytestmark = pytest.mark.long

JOIN = "coracle setup --join -"
PUT = "coracle put items oar {}"


@pytest.fixture
def three(tmp_path):
    with Machines(tmp_path, 4) as machines:
        for name in ("db1", "db2", "db3"):
            machines[name].type("apt install")
        yield list(machines.values())


def test_a_recovered_node_keeps_its_secret_and_private_settings(three):
    db1 = three[0]
    db1.type(f"{PUT}; {PUT}; systemctl stop coracle")
    db1.type("sudo -u coracle coracle recover /var/lib/coracle/main --until 4 --yes")
    db1.type("install -m 600 /dev/null /etc/coracle/backup.env")
    kept = "sha256sum /etc/coracle/secret; stat -c %a /etc/coracle/backup.env"
    before = db1.type(kept)
    db1.type("coracle setup db1 db2 db3 --keep-data")
    assert db1.type(kept) == before


def test_a_cluster_that_replaces_a_lost_one(three):
    """Goal: its revisions have jumped on all hosts, and a cluster that is in use never pretends that they have."""
    db1, db2, db3 = three
    replaces = "--replaces-lost-cluster"
    db3.type(PUT)
    refuses(db3, f"coracle setup db3 --keep-data {replaces}", "needs a new cluster")
    db3.type("systemctl stop coracle; mv /var/lib/coracle/main /var/lib/coracle/old")

    for _ in range(2):
        db1.type(f"coracle setup db1 db2 db3 {replaces}")
    for host in (db2, db3):
        db1.type(f"coracle setup --invite | ssh root@{host.name} {JOIN} {replaces}")
    assert int(db3.type("coracle lock report -- sh -c 'echo $CORACLE_FENCING_TOKEN'")) > 2**32


def test_the_first_host(three):
    db1, db2, _ = three
    refuses(db1, "coracle setup", "give either the hosts", status=2)
    refuses(db1, "sudo -u coracle coracle setup db1", "run it with sudo")
    refuses(db1, "coracle setup --invite", "this host has no cluster")
    refuses(db1, "coracle setup db1 db2 bd3", "cannot resolve the name bd3")
    refuses(db1, "coracle setup db2 db3", "this host, db1, is not among")
    refuses(db1, "coracle setup db1 db2 DB2", "db2 is named twice")
    refuses(db1, f"coracle setup db1 {db1.place.address}", "seem to be this host")
    refuses(db1, "coracle setup db1 localhost", "other hosts cannot reach localhost")
    for bad in ("db1,db2", "db1:8000", "https://db1", "$'db1\\nX=1'"):
        refuses(db1, f"coracle setup {bad}", "is not a host name")

    db1.type(f"{PUT}; printf '%s\\n' 'CORACLE_HISTORY=\"7d\"' CORACLE_OPEN=1 >>/etc/coracle/coracle.env")
    refuses(db1, "coracle setup db1 db2 db3", "(documents: 1). Pass --keep-data")
    before = db1.type(STATE)
    plan = db1.type("coracle setup db1 db2 db3 --keep-data --dry-run")
    assert "+ CORACLE_PEERS=db1:8000,db2:8000,db3:8000" in plan and db1.type(STATE) == before
    done = db1.run("coracle setup db1 db2 db3 --keep-data")
    assert done.returncode == 0 and re.fullmatch(r"cor_\S{36}\n", done.stdout), done.stderr
    assert "oar" in db1.type(f"CORACLE_TOKEN={done.stdout.strip()} coracle get items oar --node https://db1:8001")
    assert 'CORACLE_HISTORY="7d"' in db1.type("cat /etc/coracle/coracle.env; systemctl is-active coracle-backup.timer")
    assert db1.type("cd /etc/coracle; stat -c %a secret authority.key authority.pem").split() == ["640", "640", "644"]
    public = plan + done.stderr + db1.log() + db1.type("cat /etc/coracle/*.env /etc/coracle/authority.pem")
    assert not re.search(r"cor_|PRIVATE KEY|[0-9a-f]{64}", public)

    before = db1.type(STATE)
    assert db1.type("coracle setup db1 db2 db3") == "" and db1.type(STATE) == before
    refuses(db2, "coracle setup db1 db2 db3", "db1 already runs a node")
    db2.type("coracle serve --data-dir /var/lib/coracle/b --election 127.0.0.1:9000 >/dev/null 2>&1 &")
    wait_until("a second node runs", lambda: db2.type("curl -f 127.0.0.1:8002/readyz"))
    refuses(db2, "coracle setup db2", "a second node runs on this host")
    db1.type("systemctl stop coracle; mv /var/lib/coracle/main /var/lib/coracle/lost")
    refuses(db1, "coracle setup db1 db2 db3", "Use --join to return")


def test_a_host_that_joins(three):
    db1, db2, db3 = three
    db1.type("coracle setup db1 db2 db3")
    foreign = db1.type("coracle setup --invite")
    db1.type("systemctl stop coracle; rm -r /etc/coracle /var/lib/coracle; apt install")
    db1.type("echo CORACLE_CORS_ORIGIN=https://shop.example >>/etc/coracle/coracle.env; coracle setup db1 db2 db3")
    outdated = db1.type("coracle setup --invite")
    db1.type("coracle secret generate >/etc/coracle/secret; systemctl reload coracle")
    assert db1.type("coracle setup --invite >join; stat -c %a join") == "600\n"
    good = db1.type("cat join")

    lines = good.splitlines(keepends=True)
    for text, reason in {
        "": "is empty",
        "CORACLE_NAME=a\n": "lacks the line",
        good[:900]: "is cut off",
        "".join(lines[:5] + lines[6:]): "is damaged",
        good + foreign: "several join files",
        foreign: "the join file is from another cluster",
        outdated: "db1 has another secret",
    }.items():
        refuses(db2, JOIN, reason, text)
    refuses(db2, "coracle setup --join /dev/zero", "File too large")
    refuses(db2, f"{JOIN} --standby", "expects a voter on db2", good)
    db2.type("hostname db-2")
    refuses(db2, JOIN, "still waits for hosts of other names", good)
    db2.type("hostname db2")
    db1.place.close_ports(8001)
    refuses(db2, JOIN, "cannot connect to https://db1:8001", good)
    db1.place.close_ports()

    db2.place.cut([db1.place], ["udp"])
    done = db2.run(f"{JOIN} --timeout 1s", good)
    assert done.returncode == 1 and "UDP 8000 and TCP 8001 must be open" in done.stderr
    db2.place.cut([])
    db2.type(f"iconv -t UTF-16 | {JOIN}", "Welcome to db1\n" + good.replace("\n", " \r\n  "))
    assert "CORACLE_CORS_ORIGIN=https://shop.example" in db2.type("cat /etc/coracle/coracle.env")

    db2.type("coracle forget --yes")  # The directory that was set aside does not hold it up.

    refuses(db3, f"{JOIN} --host db2", "already has a running node db2", good)
    db3.type(PUT)
    refuses(db3, JOIN, "data of another cluster (documents: 1)", good)
    db3.type("coracle get items oar; coracle delete items oar")  # The history still has it.
    refuses(db3, f"{JOIN} --standby --host db4", "data of another cluster (documents: 0)", good)


def test_addresses_and_no_systemd(three):
    """The printed command starts the node. A node that loses its data stays closed."""
    db1, db2, _ = three
    address = db1.place.address
    without_systemd = f"PATH=/none /var/lib/bin/coracle setup {address}"
    refuses(db1, without_systemd, "stop that node first")
    printed = db1.type(f"systemctl stop coracle; rm -r /etc/coracle /var/lib/coracle; {without_systemd} 2>&1")
    (command,) = re.findall(r"^  (sudo -u .*)", printed, re.M)
    db1.type(f"{command} >>/run/log 2>&1 & echo $! >/run/node")
    wait_until("the node takes writes", lambda: db1.type(f"{PUT} --node {address}:8001") is not None)

    file = db1.type("coracle setup --invite")
    refuses(db2, f"{JOIN} --standby", "its address with --host", file)
    db2.type(f"{JOIN} --standby --host {db2.place.address}; coracle get items oar", file)
    refuses(db2, JOIN, "as a standby: pass --standby", file)
    refuses(db2, f"coracle setup {db2.place.address}", "first make it the cluster")
    db2.type("systemctl stop coracle")

    db1.type("systemctl stop coracle; rm -r /var/lib/coracle/main; systemctl start coracle")
    wait_until("a new cluster takes writes", lambda: db1.type(PUT) is not None)
    assert "token_needed" in db2.type(f"curl -s --cacert /etc/coracle/authority.pem https://{address}:8001/v1/tokens")
