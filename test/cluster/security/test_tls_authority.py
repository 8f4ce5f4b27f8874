"""Goal: with --tls-authority, a node always has a certificate that strict clients accept.
Method: libfaketime sets the node's clock back, so that clients with the real clock can judge its certificates.
With CORACLE_RENEWALS set, the node gets no signal to renew, which takes a minute."""

import contextlib
import os
import signal
import socket
import ssl
import subprocess
import time
from http.client import HTTPSConnection

import hosts
import pytest
from background import Background
from certificates import Authority
from client import DEADLINE_S, JSON, LOOPBACK, wait_until
from process import run
from recovery.test_moments import can_fake_time, faketime

DAY_S = 86400


def write(connection):
    connection.request("PUT", "/v1/collections/items/a", "{}", JSON)
    response = connection.getresponse()
    assert response.read() and response.status in (200, 201)


def connect(node, ca):
    context = ssl.create_default_context(cafile=ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default from Python 3.13 on
    return contextlib.closing(HTTPSConnection(node.host, node.port, timeout=DEADLINE_S, context=context))


def days_left(node, ca):
    """Writes over a new connection, and looks at its certificate."""
    with connect(node, ca) as connection:
        write(connection)
        return (ssl.cert_time_to_seconds(connection.sock.getpeercert()["notAfter"]) - time.time()) / DAY_S


def test_renewal(make_cluster, tmp_path):
    if not can_fake_time(tmp_path):
        pytest.skip("this needs libfaketime, and a program that can load it")
    authority, clock = Authority(tmp_path, days=1000), tmp_path / "clock"

    def set_clock(days):
        (tmp_path / "next").write_text(f"{days:+}d\n")
        (tmp_path / "next").replace(clock)

    (node,) = make_cluster(1, ["--tls-authority", authority.with_key()]).nodes
    node.environment |= faketime() | {"FAKETIME_TIMESTAMP_FILE": str(clock), "FAKETIME_NO_CACHE": "1"}
    set_clock(-200)
    with pytest.raises(ssl.SSLCertVerificationError, match="expired"):
        days_left(node.start().wait_ready(), authority.file)
    node.stop()
    set_clock(-31)  # The node was off beyond the lifetime.
    assert days_left(node.start().wait_ready(), authority.file) < 58.5

    seen = []
    with connect(node, authority.file) as kept:
        clients = [lambda: write(kept), *[lambda: seen.append(days_left(node, authority.file))] * 3]
        with Background(clients, pause_s=0.01) as load:
            load.wait_for(20, lambda: len(seen))
            set_clock(0)
            if "CORACLE_RENEWALS" not in os.environ:
                node.send_signal(signal.SIGHUP)
            wait_until("the certificate is renewed", lambda: seen[-1] > 58.5, 60 + DEADLINE_S)
            node.send_signal(signal.SIGHUP)
            node.wait_logged("certificate .* is unchanged")
            (tmp_path / "authority.key").write_text("damaged")
            node.send_signal(signal.SIGHUP)
            node.wait_logged("the old one stays in use")
            load.wait_for(20, lambda: len(seen))


@pytest.mark.parametrize("kind", ["rsa:2048", "ed25519"])
def test_an_authority_of_ones_own_that_ends_soon(make_cluster, tmp_path, kind):
    script = f"""umask 077; openssl req -x509 -newkey {kind} -nodes -keyout key -out ca -days 5 -subj /CN=Own \
        -addext keyUsage=critical,keyCertSign && cat ca >>key"""
    subprocess.run(script, shell=True, cwd=tmp_path, check=True, capture_output=True)
    (node,) = make_cluster(1, ["--tls-authority", str(tmp_path / "key")]).nodes
    assert 4 < days_left(node.start().wait_ready(), tmp_path / "ca") <= 5
    node.wait_logged("key expires on")


def test_files_that_are_no_authority(make_cluster, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.certify(LOOPBACK)
    with open(key, "a") as both, open(certificate) as text:
        both.write(text.read())
    public = authority.with_key()
    (tmp_path / "authority.key").chmod(0o644)
    (node,) = make_cluster(1).nodes
    for options, reason in (
        ([authority.file], "needs both its certificate and its private key"),
        ([key], "is not a certificate authority"),
        ([public], "has mode 644"),
        ([key, "--tls-cert", key], "exclude each other"),
    ):
        node.options = ["--tls-authority", *options]
        assert node.start_to_fail() != 0 and reason in node.log()
        assert reason in run(tmp_path, "doctor", "--http", node.address, *node.options, status=1).stdout


@pytest.mark.parametrize("is_reloaded", [True, pytest.param(False, marks=pytest.mark.long)])
def test_an_address_that_comes_after_the_start(make_cluster, tmp_path, is_reloaded):
    if why := hosts.why_not():
        pytest.skip(why)
    authority = Authority(tmp_path, days=1000)
    context = ssl.create_default_context(cafile=authority.file)
    (node,) = make_cluster(1, ["--tls-authority", authority.with_key()]).nodes

    def is_certified(address):
        with socket.create_connection((address, node.port), DEADLINE_S) as connection:
            with contextlib.suppress(ssl.SSLCertVerificationError):
                context.wrap_socket(connection, server_hostname=address).close()
                return True
        return False

    with hosts.Network(1) as network:
        (host,), late = network.hosts, f"{network.prefix}.77"
        node.wrapper, node.advertised = hosts.entering(host.namespace), host.address
        node.start().wait_logged("ready: open")
        host.run("ip", "addr", "add", f"{late}/{hosts.PREFIX_BITS}", "dev", "eth0")
        if is_reloaded:
            node.send_signal(signal.SIGHUP)
        wait_until("the certificate has the new address", lambda: is_certified(late))
        assert is_certified(host.address)

        # An address that goes is no reason for a new certificate.
        host.run("ip", "addr", "del", f"{late}/{hosts.PREFIX_BITS}", "dev", "eth0")
        node.send_signal(signal.SIGHUP)
        node.wait_logged("certificate .* is unchanged")
        assert node.log().count("issued a certificate") == 2
        node.stop()
