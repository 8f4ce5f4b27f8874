"""The static program works on whatever system it finds. Method: nodes and commands run as an ordinary user, with a
folder as their root: an empty one, the image's files, and minimal Debian systems."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from certificates import Authority
from client import DEADLINE_S, wait_until
from cluster import Cluster, write_secret
from node import Node
from process import free_port

USER = 800
DATA = "/var/lib/coracle"
DEBIAN_ROOTS = [Path(root) for root in os.environ["CORACLE_ROOTS"].split(":") if root]
BUNDLES = {
    "Debian, Ubuntu, Alpine, Arch": "/etc/ssl/certs/ca-certificates.crt",
    "Fedora": "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "RHEL 7, Amazon Linux": "/etc/pki/tls/certs/ca-bundle.crt",
    "SUSE": "/etc/ssl/ca-bundle.pem",
    "OpenSSL's own": "/etc/ssl/cert.pem",
}


class System:
    """A root with the program, and the files that a cluster of the hosts a.test, b.test and c.test needs."""

    def __init__(self, root, program, variables=()):
        self.root, self.program, self.variables = root, program, variables
        self.has_proc = (root / "proc").exists()
        self.write("/etc/hosts", "127.0.0.1 a.test b.test c.test\n")
        keys = self.path("/srv/keys")
        shutil.rmtree(keys, ignore_errors=True)
        keys.mkdir(parents=True)
        self.authority = Authority(keys)
        self.authority.certify("a.test", "b.test", "c.test", name="node")
        write_secret(keys / "secret")
        for file in keys.iterdir():
            os.chown(file, USER, USER)

    def path(self, name):
        return self.root / name.lstrip("/")

    def write(self, name, text):
        self.path(name).parent.mkdir(parents=True, exist_ok=True)
        self.path(name).write_text(text)

    def trust(self, bundle):
        self.write(bundle, Path(self.authority.file).read_text())

    def give_data_folder(self):
        self.path(DATA).mkdir(parents=True, exist_ok=True)
        os.chown(self.path(DATA), USER, USER)
        return self

    def command(self, *arguments):
        enter = [shutil.which("unshare"), f"--root={self.root}", f"--setuid={USER}", f"--setgid={USER}"]
        return ["env", "-i", *self.variables, *enter, *["--mount-proc"] * self.has_proc, self.program, *arguments]

    def run(self, *arguments, text=""):
        return subprocess.run(self.command(*arguments), input=text, capture_output=True, text=True, timeout=DEADLINE_S,
                              check=False)  # fmt: skip


class RootNode(Node):
    def __init__(self, folder, system, name, elections):
        super().__init__(folder, elections[name], name)
        self.system, self.elections = system, elections
        self.data_dir = system.path(f"{DATA}/{name}")

    @property
    def url(self):
        return f"https://{self.name}.test:{self.port}"

    def arguments(self):
        return self.system.command(
            "serve", f"--name={self.name}", f"--data-dir={DATA}/{self.name}", "--secret-file=/srv/keys/secret",
            f"--election={self.name}.test:{self.election_port}", f"--http=0.0.0.0:{self.port}",
            f"--peers={','.join(f'{name}.test:{port}' for name, port in self.elections.items())}",
            f"--advertise={self.name}.test", "--tls-cert=/srv/keys/node.pem", "--tls-key=/srv/keys/node.key",
            "--open",
        )  # fmt: skip


@pytest.fixture
def start(make_cluster, tmp_path):
    def run(system):
        cluster = make_cluster.adopt(Cluster(tmp_path / "cluster", 0))
        elections = {name: free_port() for name in "abc"}
        cluster.nodes = [RootNode(tmp_path / name, system, name, elections) for name in elections]
        return cluster.start()

    return run


def tour(system, cluster):
    """Three nodes find each other by name, and a write through TLS outlives the leader."""
    system.trust(BUNDLES["Debian, Ubuntu, Alpine, Arch"])

    def write(node, name):
        done = system.run("import", "-", "--collection=items", "--yes", "--node", node.url, text=f'{{"id":"{name}"}}\n')
        assert done.returncode == 0, done

    leader, followers = cluster.wait_formed()
    write(followers[0], "oar")
    leader.kill()
    write(cluster.wait_leader(), "sail")
    leader.start()
    cluster.wait_formed()
    for node in cluster.nodes:
        wait_until("it has both", lambda node=node: len(node.get("/v1/collections/items").json()) == 2)
        done = system.run("backup", f"{DATA}/{node.port}.ndjson", "--node", node.url)
        assert done.stdout.startswith("2 documents"), done
        assert bool(node.logged("/proc is not mounted")) != system.has_proc


@pytest.fixture
def empty(unpack, own, tmp_path):
    root = tmp_path / "root"
    root.mkdir()
    shutil.copy(unpack(own, tmp_path / "archive"), root)
    return System(root, "/coracle").give_data_folder()


@pytest.mark.elections
def test_an_empty_root(empty, start):
    tour(empty, start(empty))


def test_commands_say_when_they_miss_proc(empty):
    assert "/proc, which must be mounted" in empty.run("demo", "--once").stdout
    assert "/proc/net cannot be read" in " ".join(empty.run("doctor").stdout.split())


def test_root_certificates(empty, start):
    members = "members", "--node", start(empty).wait_formed()[0].url
    assert "does not trust" in empty.run(*members).stderr
    for systems, bundle in BUNDLES.items():
        empty.trust(bundle)
        assert empty.run(*members).returncode == 0, systems
        empty.path(bundle).unlink()


@pytest.mark.elections
def test_the_image(product, own, start, make_cluster, tmp_path):
    """Goal: its own command gives a healthy node, as its own user, and it serves for a cluster and the demo too."""
    layout = f"{tmp_path}/layout:copy"
    image = f"oci-archive:{product(f'*-image-{own}.tar')}"
    subprocess.run(["skopeo", "--insecure-policy", "copy", image, f"oci:{layout}"], check=True)
    subprocess.run(["umoci", "unpack", "--image", layout, tmp_path / "bundle"], check=True)
    config = json.loads(subprocess.check_output(["skopeo", "inspect", "--config", "--raw", image]))["config"]
    assert config["User"] == f"{USER}:{USER}"
    (tmp_path / "bundle/rootfs/proc").mkdir()  # a container engine mounts it
    assert config["WorkingDir"] == DATA
    program, *arguments = config["Entrypoint"] + config["Cmd"]
    system = System(tmp_path / "bundle/rootfs", program, config["Env"])

    alone = make_cluster(1).nodes[0]
    alone.port, alone.arguments = 8001, lambda: system.command(*arguments)
    # The image is closed, but the manual's `docker run` opens it.
    for variables, status in ([], 401), (["CORACLE_OPEN=1"], 201):
        system.variables = config["Env"] + variables
        assert alone.start().wait_ready().put("oar", "{}").status == status
        assert system.run(*config["Healthcheck"]["Test"][2:]).returncode == 0
        assert alone.stop() == 0
    system.variables = config["Env"]
    system.write("/dev/null", "")  # a container engine provides it, and the demo's nodes read it
    demo = system.run("demo", "--once")
    assert demo.returncode == 0, demo
    tour(system, start(system))


@pytest.mark.parametrize("origin", ["archive", "package"])
@pytest.mark.parametrize("root", DEBIAN_ROOTS, ids=lambda root: root.name)
@pytest.mark.elections
def test_debian(unpack, own, start, root, origin):
    """run.sh has installed the package."""
    if origin == "archive":
        unpack(own, root / "usr/local")
    system = System(root, {"archive": "/usr/local/bin/coracle", "package": "/usr/bin/coracle"}[origin])
    tour(system.give_data_folder(), start(system))
