"""Clusters by host names: hosts come later than others, and come back with other addresses."""

import socket
import time

import hosts
import pytest
from client import document_path, wait_until
from documents import put_until_accepted
from named_hosts import NamedCluster

pytestmark = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))


@pytest.fixture
def named(network, make_cluster, tmp_path):
    return make_cluster.adopt(NamedCluster(tmp_path / "named", network))


@pytest.mark.elections
def test_hosts_come_later_and_move(named, measured):
    """Goal: a name without an address is named in the log and at /readyz, and is no obstacle once it has one;
    clients see names; a host that gets another address is a member again, and nobody is started anew."""
    a, b, c = named.nodes
    a.knows([b])
    a.start()
    b.start()
    a.wait_logged(r"WARN .*cannot resolve the name c\.test")
    wait_until("a says which name it is", lambda: b"cannot resolve the host name c.test:8000" in a.get("/readyz").body)
    a.knows([b, c])
    c.start()
    leader, (follower, other) = named.wait_formed()
    assert a.logged(r"the name c\.test now resolves to ")
    redirected = follower.request(
        "PUT", document_path("items", "x"), "{}", {"Host": f"{follower.name}.test:{follower.port}"}
    )
    assert redirected.status == 307 and redirected.header("location").startswith(f"{leader.url}/v1/")
    assert follower.put("x", "{}").status in (200, 201)  # sent on: it came by an address

    for number, moving in ((7, follower), (8, leader)):
        began = time.monotonic()
        moving.place.move(number)
        named.know_each_other()
        put_until_accepted([moving], f"from {number}", "{}")  # over no connection of before
        named.wait_formed()
        measured(f"a host with another address takes writes after {time.monotonic() - began:.1f} s")
        assert time.monotonic() - began < 20  # else a connection of before was waited for


@pytest.mark.elections
def test_all_come_back_elsewhere(named):
    """Goal: three hosts that were stopped and come back on each other's addresses are the same cluster."""
    named.start().wait_formed()
    put_until_accepted(named.nodes, "x", "{}")
    for node in named.nodes:
        assert node.stop() == 0
    numbers = [node.host.rsplit(".", 1)[1] for node in named.nodes]
    for number, node in zip(numbers[1:] + numbers[:1], named.nodes):
        node.place.move(number)
    named.network.forget()
    named.know_each_other()
    named.start().wait_formed()
    for node in named.nodes:
        assert node.get(document_path("items", "x")).status == 200


def test_a_name_that_others_cannot_reach(named):
    """Goal: --http with a name that is a loopback address on its host, as on Debian, is refused with the remedy."""
    node = named.nodes[0]
    wanted = {**node.addresses(), "--http": "a.test:8001"}
    del wanted["--advertise"]
    node.addresses = lambda: wanted
    assert node.start_to_fail() == 1
    assert node.logged(r"a\.test resolves to 127\.0\.1\.1:8001 .* --http 0\.0\.0\.0:8001 --advertise a\.test")


@pytest.mark.elections
def test_a_name_server_that_never_answers(named):
    """Goal: look-ups that hang hold up neither clients nor the end. Method: the test is the name server."""
    node = named.nodes[0]
    server = f"{named.network.prefix}.254"
    node.hosts_file.write_text("127.0.0.1 localhost\n")
    (node.folder / "resolv.conf").write_text(f"nameserver {server}\noptions timeout:30 attempts:5\n")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind((server, 53))
        silent.settimeout(30)
        node.start()
        assert b"test" in silent.recv(512)
        answer = wait_until("it answers", lambda: node.get("/readyz", timeout_s=2))
        assert b"cannot resolve the host name b.test:8000" in answer.body
        assert node.stop() == 0
