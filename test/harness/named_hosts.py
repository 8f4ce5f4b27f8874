"""Nodes that know each other by host names: each host has a hosts file of its own in which, as on Debian, its own
name is 127.0.1.1."""

import hosts
from cluster import Cluster
from node import Node

PEERS = ",".join(f"{name}.test:{hosts.ELECTION_PORT}" for name in "abc")
# The files are mounted for the node alone. There is no name server: what they lack has no address.
WITH_FILES = 'mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/resolv.conf && shift 2 && exec "$@"'


class NamedNode(Node):
    """A node that knows the others, and is known to clients, by name."""

    def __init__(self, folder, place, name, options=()):
        super().__init__(folder, hosts.ELECTION_PORT, name, options, hosts.HTTP_PORT)
        self.place = place
        self.hosts_file = self.folder / "hosts"
        self.hosts_file.write_text("")
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:1 attempts:1\n")

    @property
    def host(self):
        return self.place.address

    @property
    def url(self):
        return f"http://{self.name}.test:{self.port}"

    def knows(self, nodes):
        """From now on its host resolves the names of these. The file is written in place: it is mounted."""
        lines = ["127.0.0.1 localhost", f"127.0.1.1 {self.name}.test {self.name}"]
        lines += [f"{n.host} {n.name}.test" for n in nodes if n is not self]
        self.hosts_file.write_text("\n".join(lines) + "\n")

    def addresses(self):
        return {
            "--election": f"{self.name}.test:{self.election_port}",
            "--http": f"0.0.0.0:{self.port}",
            "--peers": PEERS,
            "--advertise": f"{self.name}.test:{self.port}",
        }

    def arguments(self):
        arguments = super().arguments()
        for option in ("--election", "--http"):
            at = arguments.index(option)
            del arguments[at], arguments[at]
        arguments += [word for option in self.addresses().items() for word in option]
        shell = ["unshare", "--mount", "sh", "-c", WITH_FILES, "sh", self.hosts_file, self.folder / "resolv.conf"]
        return [*hosts.entering(self.place.namespace), *map(str, shell), *arguments]


class NamedCluster(Cluster):
    def __init__(self, folder, network):
        self.network = network
        super().__init__(folder, len(network.hosts))
        self.know_each_other()

    def new_node(self, name, port=None, options=(), folder=None):
        place = self.network.hosts["abc".index(name)]
        return NamedNode(folder or self.folder / name, place, name, [*self.options, *options])

    def know_each_other(self):
        for node in self.nodes:
            node.knows(self.nodes)
