"""Goal: a certificate that a node issues has the names by which clients reach it, as far as its authority permits."""

import socket
import ssl
import subprocess

import hosts
import pytest
from certificates import Authority
from client import DEADLINE_S

needs_hosts = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))


def names_of(node, ca, name):
    """Verifies the node's certificate for that name, and returns all of its names."""
    context = ssl.create_default_context(cafile=ca)
    with socket.create_connection((node.host, node.port), DEADLINE_S) as plain:
        with context.wrap_socket(plain, server_hostname=name) as connection:
            return {value for _, value in connection.getpeercert()["subjectAltName"]}


def make_authority(folder, extension, has_intermediate=False):
    """Returns the files of the root, which has the extension, and for --tls-authority."""
    make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30"
    make += " -addext keyUsage=critical,keyCertSign"
    script = f"umask 077; {make} -subj /CN=root -keyout root.key -out root.pem -addext '{extension}'\n"
    if has_intermediate:
        script += f"{make} -subj /CN=next -keyout next.key -out next.pem -CA root.pem -CAkey root.key\n"
    script += f"cat {'next.key next.pem' if has_intermediate else 'root.key'} root.pem >authority.key"
    subprocess.run(["sh", "-ec", script], cwd=folder, check=True, capture_output=True)
    return str(folder / "root.pem"), str(folder / "authority.key")


@pytest.mark.parametrize("has_intermediate", [False, True])
def test_names_that_the_authority_excludes_are_left_out(make_cluster, tmp_path, has_intermediate):
    root, key = make_authority(tmp_path, "nameConstraints=critical,permitted;DNS:localhost", has_intermediate)
    (node,) = make_cluster(1, ["--tls-authority", key]).nodes
    node.start().wait_logged("HTTP open")
    names = names_of(node, root, "localhost")
    assert "127.0.0.1" in names and "coracle" not in names and not node.logged("WARN .*certificate")


@needs_hosts
@pytest.mark.parametrize("extension, warning", [
    ("nameConstraints=critical,permitted;IP:127.0.0.0/255.0.0.0", "has name constraints that exclude this node's"),
    ("extendedKeyUsage=clientAuth", "issues certificates that clients reject"),
])
def test_a_node_says_why_clients_will_reject_it(make_cluster, tmp_path, extension, warning):
    _, key = make_authority(tmp_path, extension)
    with hosts.Network(1) as network:
        cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network, ["--tls-authority", key]))
        node = cluster.nodes[0].start()
        node.wait_logged(f"WARN .*authority.key {warning}")
        node.wait_logged("HTTP open")
        make_cluster.end(cluster)


@needs_hosts
def test_the_addresses_of_the_host_are_covered(make_cluster, tmp_path):
    authority = Authority(tmp_path)
    with hosts.Network(1) as network:
        options = ["--tls-authority", authority.with_key()]
        cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network, options))
        (node,), second = cluster.nodes, f"{network.prefix}.100"
        node.start().wait_logged("HTTP open")
        assert second not in names_of(node, authority.file, node.host)
        node.place.run("ip", "addr", "add", f"{second}/24", "dev", "eth0")
        node.kill()
        node.start().wait_logged("HTTP open")
        assert second in names_of(node, authority.file, node.host)
        make_cluster.end(cluster)
