"""Without --data-dir a node finds its data again, whatever has become of its hostname and its port, and takes
nobody else's. Method: a host of our own (network and hostname), on which commands are typed as users do;
HOME is a scratch folder."""

import json
import shutil
import sys
from pathlib import Path

import pytest
from pages import Terminal, own_network
from process import BINARY

FOREIGN = "import socket,time; s=socket.create_server(('127.0.0.1',8001)); time.sleep(600)"
CHOOSER = (
    "import fcntl,os,signal,socket,sys; signal.signal(signal.SIGTERM, lambda *_: (s.close(), os._exit(0))); "
    "fcntl.flock(os.open(sys.argv[1], os.O_RDONLY), fcntl.LOCK_EX); "
    "s=socket.socket(type=socket.SOCK_DGRAM); s.bind(('127.0.0.1',8000)); signal.pause()"
)
CLUSTER = "http://127.0.0.1:{}/v1/cluster"


class Host:
    """A host with a user who types; `home` is the user's folder."""

    def __init__(self, folder):
        folder.mkdir()
        self.home = folder
        self.terminal = Terminal(folder, Path(BINARY).parent, [*own_network(), "unshare", "--uts"])
        self.logs = 0
        self.rename("den")

    def run(self, command):
        output, status = self.terminal.run(command)
        assert status == 0, f"{command}: {output}"
        return output

    def rename(self, hostname):
        self.run(f"hostname {hostname}")

    def start(self, options="", home=None):
        """`coracle serve` in the background; (its process id, its log)."""
        self.logs += 1
        log = self.home / f"log{self.logs}"
        home = f"HOME={home} " if home else ""
        return self.run(f"{home}coracle serve {options} 2>{log} & echo $!").strip(), log

    def wait_ready(self, *ports):
        for port in ports:
            self.run(f"until curl -fs http://127.0.0.1:{port}/readyz; do sleep 0.05; done")

    def serve(self, port, options="", home=None):
        """The same, and waits until it serves on that port."""
        process, log = self.start(options, home)
        self.wait_ready(port)
        return process, log

    def stop(self, *processes):
        self.run(f"kill {' '.join(processes)}; wait {' '.join(processes)}")

    def take_port(self):
        """Another program has port 8001. Its process id."""
        process = self.run(f'{sys.executable} -c "{FOREIGN}" & echo $!').strip()
        self.run("until (: </dev/tcp/127.0.0.1/8001) 2>/dev/null; do sleep 0.02; done")
        return process

    def write(self, port, name):
        self.run(f"curl -fsSL --json '{{}}' -X PUT http://127.0.0.1:{port}/v1/collections/items/{name}")

    def items(self, port):
        found = json.loads(self.run(f"curl -fsS http://127.0.0.1:{port}/v1/collections/items"))
        return [item["id"] for item in found]

    def members(self, port):
        return {m["id"]: m["role"] for m in json.loads(self.run(f"curl -fsS {CLUSTER.format(port)}"))["members"]}

    def wait_members(self, port, n):
        """Until there are so many, which vote if they are three; their ids."""
        word = "voter" if n == 3 else "role"
        url = CLUSTER.format(port)
        self.run(f"until [ $(curl -fs {url} | grep -o '\"{word}\"' | wc -l) = {n} ]; do sleep 0.05; done")
        return self.members(port).keys()

    def folders(self):
        return sorted(f.name for f in (self.home / ".local/share/coracle").iterdir())


@pytest.fixture
def host(tmp_path):
    if own_network() is None:
        pytest.skip("no network of our own here")
    here = Host(tmp_path / "home")
    with here.terminal:
        yield here


def told(log):
    """What the log says of the data directory."""
    return [line.split(": ", 1)[1] for line in log.read_text().splitlines() if "data directory /" in line]


@pytest.mark.parametrize("options", ["", "--http 127.0.0.1:8001"])
def test_under_another_hostname(host, options):
    """Goal: a laptop in another network, and a container that is started again, have their data."""
    process, _ = host.serve(8001, options)
    host.write(8001, "a")
    host.stop(process)
    host.rename("cafe")
    process, log = host.serve(8001, options)
    assert host.items(8001) == ["a"]
    chosen = f"{host.home}/.local/share/coracle/den-8001"
    assert told(log) == [f"data directory {chosen} was chosen because directory cafe-8001 has no data"]
    host.stop(process)
    assert host.folders() == ["den-8001"]


def test_on_another_port(host):
    """Goal: a node that got another port, since a program had the first one, has its data; and again when that
    program is gone. A second node beside it is a new one."""
    process, _ = host.serve(8001)
    host.write(8001, "a")
    host.stop(process)
    foreign = host.take_port()
    process, _ = host.serve(8002)
    assert host.items(8002) == ["a"]
    host.run(f"kill {foreign}; wait {foreign}; true")
    second, _ = host.serve(8001)
    assert len(host.wait_members(8001, 2)) == 2
    host.stop(process, second)
    for port in (8001, 8002):
        host.start()
    host.wait_ready(8001, 8002)
    assert host.items(8002) == ["a"] and len(host.members(8002)) == 2
    assert host.folders() == ["den-8001", "den-8002"]


def test_three_terminals(host):
    """Goal: three nodes without options are the same three members when they start at one moment, on other
    ports and under another hostname."""
    started = [host.start()[0] for _ in range(3)]
    host.wait_ready(8001, 8002, 8003)
    members = host.wait_members(8001, 3)
    assert '"name":"den-8002"' in host.run(f"curl -fsS {CLUSTER.format(8001)}")
    host.write(8002, "a")
    host.stop(*started)
    host.take_port()
    host.rename("cafe")
    for _ in range(3):
        host.start()
    host.wait_ready(8002, 8003, 8004)
    assert host.members(8002).keys() == members and host.items(8004) == ["a"]
    assert host.folders() == ["den-8001", "den-8002", "den-8003"]


def test_beside_a_node_that_is_choosing(host):
    """Goal: a node finds its data while another one probes the election address. Method: a script does what that
    node does, and ends when this node waits for it, or has chosen."""
    process, _ = host.serve(8001)
    host.write(8001, "a")
    host.stop(process)
    host.rename("cafe")
    chooser = host.run(f'{sys.executable} -c "{CHOOSER}" {host.home}/.local/share/coracle & echo $!').strip()
    host.run("until grep -q ':1F40 ' /proc/net/udp; do sleep 0.02; done")
    process, log = host.start()
    is_choosing = f"readlink /proc/{process}/fd/* | grep -q 'share/coracle$'"
    host.run(f"until {is_choosing} || grep -qs 'data directory' {log}; do sleep 0.02; done")
    host.run(f"kill {chooser}; wait {chooser}; true")
    host.wait_ready(8001)
    assert host.items(8001) == ["a"] and host.folders() == ["den-8001"]


def test_two_clusters(host):
    """Goal: which cluster a node belongs to is said by its election address, not by the port it gets."""
    other = "--election 127.0.0.1:9000"
    started = [host.serve(8001)[0], host.serve(8002, other)[0]]
    host.write(8001, "first")
    host.write(8002, "second")
    host.stop(*started)
    host.serve(8001, other)
    host.serve(8002)
    assert (host.items(8001), host.items(8002)) == (["second"], ["first"])


def test_a_copied_home(host):
    """Goal: a home folder that was copied to another machine has its data; beside the original, on one
    machine, it is no second life of the same node."""
    process, _ = host.serve(8001)
    host.write(8001, "a")
    host.stop(process)
    copy = host.home / "copy"
    copy.mkdir()
    for folder in (".local", ".config"):
        shutil.copytree(host.home / folder, copy / folder)
    host.rename("new-laptop")
    process, _ = host.serve(8001, home=copy)
    assert host.items(8001) == ["a"]
    host.stop(process)

    original, _ = host.serve(8001)
    _, log = host.serve(8002, home=copy)
    assert len(host.wait_members(8001, 2)) == 2
    assert "is new; these existing data directories next to it are not used: den-8001" in told(log)[0]


def test_data_of_several_clusters(host):
    """Goal: where nothing says which data is meant, the node refuses and names it. Where the hostname does, it
    warns of the other."""
    for name in ("den-8001", "office-8001"):
        host.stop(host.serve(8001, f"--name {name}")[0])
    host.rename("cafe")
    output, status = host.terminal.run("coracle serve")
    assert status == 1 and output.count("\n") == 1
    assert "--data-dir" in output and "den-8001" in output and "office-8001" in output
    host.rename("office")
    (line,) = told(host.serve(8001)[1])
    assert "/office-8001; " in line and "not used: den-8001" in line
    assert host.folders() == ["den-8001", "office-8001"]


def test_a_new_directory_beside_data(host):
    """Goal: a port that the user names is no other port's node; but it is said that there is data."""
    process, _ = host.serve(8001)
    host.stop(process)
    _, log = host.serve(9001, "--http 127.0.0.1:9001")
    assert host.folders() == ["den-8001", "den-9001"]
    (line,) = told(log)
    assert "not used: den-8001" in line and "--data-dir" in line
    assert any("WARN" in warned and line in warned for warned in log.read_text().splitlines())
