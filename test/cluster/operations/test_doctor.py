"""`coracle doctor`: what it says of a host that is fit, and of each thing that would keep a node from working. All that
it looks at is this test's own: ports, files, file systems and nodes."""

import contextlib
import json
import os
import pwd
import socket
import tempfile
from pathlib import Path

import mounts
import pytest
from certificates import Authority
from cluster import write_secret
from fake_node import VIEW, each_look
from process import ORDINARY_DEADLINES, free_port, run


class Host:
    """Where a node would be, and what the doctor says of it."""

    def __init__(self, folder):
        self.folder = folder
        write_secret(folder / "secret")
        self.options = {
            "election": f"127.0.0.1:{free_port()}",
            "http": f"127.0.0.1:{free_port()}",
            "secret-file": str(folder / "secret"),
            "data-dir": str(folder / "new" / "data"),
        }

    def examine(self, **environment):
        """(exit status, {check: (verdict, finding, remedy)}), the worst of each check."""
        options = [word for name, value in self.options.items() for word in (f"--{name}", value)]
        done = run(self.folder, "doctor", "--output", "json", *options, **environment)
        assert done.stderr == ""
        checks = sorted(json.loads(done.stdout)["checks"], key=lambda c: ["ok", "look", "wrong"].index(c["verdict"]))
        return done.returncode, {c["check"]: (c["verdict"], c["finding"], c["remedy"]) for c in checks}

    def check_wrong(self, check, finding, **environment):
        code, found = self.examine(**environment)
        assert (code, found[check][0]) == (1, "wrong"), found
        assert finding in found[check][1], found


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def test_a_host_that_is_fit(host, tmp_path):
    """Nothing is changed, and people can read it."""
    before = sorted(tmp_path.rglob("*"))
    code, found = host.examine()
    assert code == 0 and "wrong" not in {verdict for verdict, _, _ in found.values()}
    assert sorted(tmp_path.rglob("*")) == before
    options = [f"--{name}={value}" for name, value in host.options.items()]
    done = run(tmp_path, "doctor", *options)
    assert done.returncode == 0 and "\nNothing is wrong" in done.stdout
    assert done.stdout.startswith(f"ok     election port   UDP {host.options['election']} is free\n")


def test_ports_that_others_have(host):
    """Each by a program that is no node, in this case the test itself."""
    ip, port = host.options["election"].split(":")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
        taken.bind((ip, int(port)))
        host.check_wrong("election port", f"(process {os.getpid()})")
    with socket.create_server(("127.0.0.1", int(host.options["http"].split(":")[1]))):
        host.check_wrong("HTTP port", f"(process {os.getpid()})", **ORDINARY_DEADLINES)


@pytest.mark.skipif(os.geteuid() != 0, reason="a network of its own takes root")
def test_a_name_that_nobody_knows(host, tmp_path):
    """In a network where nobody can be asked."""
    host.options["peers"] = "db1.invalid:8000"
    options = [f"--{name}={value}" for name, value in host.options.items()]
    done = run(tmp_path, "doctor", *options, wrapper=["unshare", "--net"])
    assert done.returncode == 1
    assert "wrong  name            --peers db1.invalid:8000: cannot resolve the name db1.invalid: " in done.stdout


def test_addresses(host, tmp_path):
    """As the service's environment has them."""
    host.options["http"] = "203.0.113.7:8001"  # for documentation: no host has it
    host.check_wrong("HTTP port", "cannot be bound on this host")
    host.options["http"] = f"0.0.0.0:{free_port()}"
    host.check_wrong("addresses", "is a wildcard")
    host.check_wrong("addresses", "--peers does not", CORACLE_ADVERTISE="127.0.0.1", CORACLE_PEERS="127.0.0.1:1")
    done = run(tmp_path, "doctor", CORACLE_PEERS="a:1,b")
    assert done.returncode == 2 and done.stderr.startswith("coracle doctor: CORACLE_PEERS=a:1,b contains an entry")


def test_secret_files(host, tmp_path):
    """As `coracle serve` would judge them."""
    (tmp_path / "secret").chmod(0o644)
    host.check_wrong("secret", "has mode 644")
    (tmp_path / "secret").unlink()
    host.check_wrong("secret", "does not exist")


def test_certificates(host, tmp_path):
    """As clients and `coracle serve` would judge them."""
    authority = Authority(tmp_path)
    host.options |= {"advertise": "127.0.0.2", "http": f"0.0.0.0:{free_port()}"}
    certificate, key = authority.certify("127.0.0.2")
    host.options |= {"tls-cert": certificate, "tls-key": key}
    assert host.examine()[1]["certificate"][0] == "ok"
    host.options["advertise"] = "192.0.2.2"
    host.check_wrong("certificate", f"{certificate} is not valid for 192.0.2.2, the name by which others reach")
    os.chmod(key, 0o644)
    host.check_wrong("certificate", f"{key} has mode 644")
    authority.certify("192.0.2.2", ends_in_s=-60, name="127.0.0.2")
    os.chmod(key, 0o600)
    host.check_wrong("certificate", f"{certificate} expired on ")
    host.options["advertise"] = "127.0.0.2"
    authority.certify("127.0.0.2", has_names=False)
    host.check_wrong("certificate", f"{certificate} has no subjectAltName")
    del host.options["tls-key"]
    host.check_wrong("certificate", "pass --tls-key")


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a file takes root")
def test_a_host_with_its_own_name_at_loopback(host, tmp_path):
    """As Debian has it: the node learns from the others where it is. Another host's name must not be there."""
    mounts.enter_namespace()
    names = tmp_path / "hosts"
    names.write_text("127.0.0.1 localhost\n127.0.1.1 db1.test db3.test\n192.0.2.2 db2.test\n")
    mounts.command("mount", "--bind", names, "/etc/hosts")
    try:
        host.options |= {"election": f"db1.test:{free_port()}", "advertise": "db1.test"}
        port = host.options["http"].split(":")[1]
        host.options |= {"http": f"0.0.0.0:{port}", "peers": f"{host.options['election']},db2.test:8000"}
        code, found = host.examine()
        assert code == 0 and found["name"][0] == found["addresses"][0] == "ok", found
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", int(host.options["election"].split(":")[1])))  # the node binds all addresses
            host.check_wrong("election port", f"(process {os.getpid()})")
        host.options["peers"] += ",db3.test:8000"
        code, found = host.examine()
        assert (code, found["name"][0]) == (0, "look"), found
        assert "db3.test resolves to the loopback address 127.0.1.1, so the node would look" in found["name"][1]
        host.options["http"] = f"db1.test:{port}"
        host.check_wrong("addresses", f"--http db1.test:{port} resolves to 127.0.1.1 on this host")
    finally:
        mounts.command("umount", "/etc/hosts")


@pytest.fixture
def service():
    """A host whose service runs as nobody, with a folder for its data; root asks."""
    user = pwd.getpwnam("nobody")
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        host = Host(Path(folder))
        host.user = user
        data = host.folder / "data"
        (data / "snapshot").mkdir(parents=True)
        (data / "snapshot" / "000000000000000a").touch(0o600)
        (data / "lock").touch(0o600)
        host.options["data-dir"] = str(data)
        for path in (host.folder / "secret", data, *data.rglob("*")):
            os.chown(path, user.pw_uid, user.pw_gid)
        yield host


UNTRACED = {"LSAN_OPTIONS": "detect_leaks=0"}  # a process that has changed its user cannot be traced


@pytest.mark.skipif(os.geteuid() != 0, reason="becoming another user takes root")
def test_files_that_the_service_cannot_open(service):
    code, found = service.examine(**UNTRACED)
    assert (code, found["data directory"][0]) == (0, "ok"), found
    assert found["user"][1] == "the node runs as nobody, so the remaining checks run as that user"
    os.chown(f"{service.options['data-dir']}/snapshot/000000000000000a", 0, 0)
    service.check_wrong("data directory", "/snapshot/000000000000000a, which belongs to root", **UNTRACED)
    log = Path(service.options["data-dir"], "log")
    log.mkdir()
    os.chown(log, service.user.pw_uid, service.user.pw_gid)
    (log / "0000000000000001").touch()
    (log / "0000000000000001").chmod(0o644)  # to read it is not enough
    service.check_wrong("data directory", "/log/0000000000000001, which belongs to root", **UNTRACED)
    os.chown(f"{service.options['data-dir']}/lock", 0, 0)
    assert service.examine(**UNTRACED)[1]["user"][1].endswith("nobody, and a node has run in that directory as root")


@pytest.mark.skipif(os.geteuid() != 0, reason="becoming another user takes root")
def test_what_the_unit_allows(service):
    """Goal: the user may write in its folder, and its systemd unit decides whether the node may. Method: a systemctl of
    the test's own answers."""
    programs, data = service.folder / "bin", service.options["data-dir"]
    programs.mkdir()
    systemctl = programs / "systemctl"
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"} | UNTRACED
    unit = "LoadState=loaded\nUser=nobody\nProtectSystem=strict\nStateDirectory=coracle\nLimitNOFILE=65536\n"
    for lines, verdict, finding in (
        ("", "wrong", f"keeps a node from writing in {data}, because the unit has ProtectSystem=strict"),
        (f"ReadWritePaths=/srv -{service.folder}", "ok", f"coracle.service lets a node write in {data}"),
        (f"ReadWritePaths={service.folder}\nReadOnlyPaths={data}", "wrong", f"it has ReadOnlyPaths={data}"),
        (f"TemporaryFileSystem={data}", "wrong", "when the service stops, because the unit has TemporaryFileSystem="),
        (f"PrivateTmp=yes\nReadWritePaths={data}", "wrong", "keeps a node from seeing the secret file"),
        ("BindPaths=/srv:/data:rbind", "look", "was not checked"),
    ):
        systemctl.write_text(f"#!/bin/sh\ncat <<'END'\n{unit}{lines}\nEND\n")
        systemctl.chmod(0o755)
        _, found = service.examine(**environment)
        assert found["service"][0] == verdict and finding in found["service"][1], found
        assert found["data directory"][0] == "ok" and found["open files"][1] == "a process may open 65536 files"

    service.options["http"] = "127.0.0.1:443"  # in a network of its own, where only root may bind that
    options = [f"--{name}={value}" for name, value in service.options.items()]
    allowed = "AmbientCapabilities=cap_net_bind_service\nCapabilityBoundingSet=cap_net_bind_service"
    for lines, is_kept in (("", True), (allowed, False)):
        systemctl.write_text(f"#!/bin/sh\ncat <<'END'\n{unit}{lines}\nEND\n")
        done = run(service.folder, "doctor", *options, wrapper=["unshare", "--net"], **environment)
        assert ("keeps a node from binding --http 127.0.0.1:443" in done.stdout) == is_kept, done.stdout


@pytest.mark.elections
def test_variables_that_a_node_refuses_or_ignores(host):
    """Also those of options that the doctor does not have."""
    host.check_wrong("settings", "CORACLE_MAX_DATA_BYTES=1X is not a size", CORACLE_MAX_DATA_BYTES="1X")
    host.check_wrong("settings", "--heartbeat-ms 900 must be less than", CORACLE_HEARTBEAT_MS="900")
    code, found = host.examine(CORACLE_DATADIR="/srv")
    assert (code, found["settings"][0]) == (0, "look") and "did you mean CORACLE_DATA_DIR?" in found["settings"][1]
    assert "did you mean CORACLE_HTTP?" in host.examine(CORACLE_PORT="9000")[1]["settings"][1]
    assert "settings" not in host.examine(CORACLE_HEARTBEAT_MS="100", CORACLE_CA="", CORACLE_OUTPUT="json")[1]


def test_data_that_no_node_has_read(host):
    """It may be damaged, and the doctor says that it does not know."""
    data = Path(host.options["data-dir"])
    data.mkdir(parents=True)
    (data / "meta-1").write_text("damaged")
    verdict, finding, remedy = host.examine()[1]["data directory"]
    assert verdict == "look" and "was not checked" in finding and "coracle inspect" in remedy


def test_ipv4_alone_behind_an_ipv6_address(host):
    host.options |= {"http": f"0.0.0.0:{free_port()}", "advertise": "[2001:db8::1]"}
    verdict, finding, _ = host.examine()[1]["addresses"]
    assert verdict == "look" and "accepts only IPv4" in finding


def test_a_node_with_another_secret(host, fake_node):
    """Goal: a node that cannot open what the others say has a secret of its own, which its file does not show. A count
    that stands still is of earlier times."""
    node = fake_node("a")
    host.options["http"] = node.address
    for counts, verdict, deadlines in (((7, 7), "ok", ORDINARY_DEADLINES), ((7, 7, 8), "wrong", {})):
        views = [node.view([], datagrams_unopened=count) | {"leader": None} for count in counts]
        node.replies["GET", VIEW] = each_look(*views)
        assert host.examine(**deadlines)[1]["secret"][0] == verdict


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a file system takes root")
def test_disks_without_room(host, tmp_path):
    mounts.enter_namespace()
    with mounts.Tmpfs(tmp_path / "small", 1) as disk:
        host.options["data-dir"] = str(disk.point / "data")
        host.check_wrong("disk room", "is full")
        assert "in-memory file system" in host.examine()[1]["file system"][1]
        with open(disk.point / "ballast", "wb") as file, contextlib.suppress(OSError):
            file.write(bytes(2 << 20))
        host.check_wrong("disk syncs", "No space left on device")
        mounts.command("mount", "-o", "remount,ro", disk.point)
        host.check_wrong("data directory", "Read-only file system")
    mounts.command("mount", "-t", "ramfs", "none", tmp_path / "small")
    try:
        verdict, finding, _ = host.examine()[1]["disk room"]
        assert verdict == "look" and "does not report its free space" in finding
    finally:
        mounts.command("umount", tmp_path / "small")


@pytest.mark.limit_s(60)
def test_beside_nodes_that_run(make_cluster, tmp_path):
    """Goal: their ports and data count as taken by the right ones, and the cluster is looked at."""
    cluster = make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    host = Host(tmp_path)
    host.options |= {"http": leader.address, "data-dir": str(leader.data_dir)}
    host.options["election"] = f"127.0.0.1:{cluster.election_port}"
    code, found = host.examine()
    assert code == 0, found
    assert found["HTTP port"][1].startswith(f"the node {leader.name} (version ")
    assert found["data directory"][:2] == ("ok", f"{leader.data_dir} is in use by a node")
    assert found["cluster"][0] == "ok"
    assert found["cluster"][1].startswith(f"healthy: writes are taken, {leader.name} leads; ")
    assert found["reach"][1] == f"a, b, c respond to this host, and are in contact with the leader {leader.name}"
