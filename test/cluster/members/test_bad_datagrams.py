"""Invalid datagrams on every UDP port of a cluster are dropped and never answered. These cases need real sockets;
test/unit/cluster/peers and test/unit/server/node have each kind of invalid content."""

import random
import re
import socket
import time

import kernel
import pytest
import sealing
from client import wait_until
from documents import Writer, wait_same
from sealing import ACCEPT

HUGE = (1 << 64) - 1
STRANGER = 0x5757575757575757
EXPECTED_LINE = re.compile(r"dropped a datagram|took \d+ ms")  # any request is slow if the machine pauses


class Stranger:
    """A socket that sends to all UDP ports of a cluster and wants no answer."""

    def __init__(self, cluster):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 0))
        ports = [cluster.election_port, *(n.own_udp_port() for n in cluster.nodes)]
        self.targets = [("127.0.0.1", port) for port in ports]
        self.nodes = cluster.nodes
        self.secret = cluster.secret
        self.counter = 0

    def send(self, data):
        for target in self.targets:
            self.socket.sendto(data, target)

    def sealed(self, kind, body=b"", **fields):
        """A datagram of this stranger's, the next of its counter, under the cluster's secret."""
        self.counter += 1
        fields = {"sender": STRANGER, "counter": self.counter} | fields
        return sealing.seal(self.secret, sealing.plain(kind, body, **fields))

    def settle(self):
        """Waits until the nodes have read everything that was sent."""
        wait_until("all is read", lambda: all(kernel.is_read(port) for _, port in self.targets), every_s=0.001)

    def heard(self):
        """The first answer, or None when there is none to come."""
        self.settle()
        for node in self.nodes * 2:  # an answer would have left in the turn before the second of these
            assert node.get("/livez").status == 200
        self.socket.setblocking(False)
        try:
            return self.socket.recvfrom(65536)
        except BlockingIOError:
            return None
        finally:
            self.socket.setblocking(True)


@pytest.fixture
def stranger(shared_trio):
    """Undisturbed means: the same leader, term, members and documents, and the log not flooded."""
    leader, _ = shared_trio.wait_formed()
    leader.put("kept", "{}")

    def state():
        view = leader.view()
        members = [(m["id"], m["name"], m["http"], m["role"]) for m in view["members"]]
        return view["term"], view["cluster_id"], members, wait_same(shared_trio.nodes)

    before = state()
    logged = {n: len(n.log()) for n in shared_trio.nodes}
    stranger = Stranger(shared_trio)
    yield stranger
    stranger.socket.close()
    assert shared_trio.wait_formed()[0] is leader
    assert state() == before
    lines = [line for n in shared_trio.nodes for line in n.log()[logged[n]:].splitlines()]
    assert len(lines) < 30 and all(EXPECTED_LINE.search(line) for line in lines), lines
    assert leader.put("kept", "{}").status == 200


@pytest.mark.parametrize("size", [0, 1, 4, 55, 119, 120, 121, 1199, 1200, 1201, 1500, 9000, 60000])
def test_sizes(stranger, size):
    """Goal: no size is a problem, whether random bytes, zeros, or the start of something valid."""
    dice = random.Random(size)
    valid = stranger.sealed(ACCEPT)
    for data in (dice.randbytes(size), b"\0" * size, b"\xff" * size, (valid + b"\0" * size)[:size]):
        stranger.send(data)
    assert stranger.heard() is None


def test_a_flood(shared_trio, stranger, measured):
    """Goal: 50,000 random datagrams, as fast as they can be sent, depose nobody and stop no write. Method: a
    third is random bytes, a third has a header but no right seal, a third is sealed and nonsense inside; a
    client writes meanwhile."""
    dice = random.Random(50)
    kinds = [dice.randbytes(dice.randrange(0, 1400)) for _ in range(200)]
    kinds += [b"CRCL\x01\x01\0\0" + dice.randbytes(dice.randrange(0, 1192)) for _ in range(200)]
    kinds += [stranger.sealed(dice.randrange(1, 25), dice.randbytes(dice.randrange(60, 300)),
                              cluster=b"\x57" * 16, sender=dice.randrange(1, HUGE)) for _ in range(200)]  # fmt: skip
    with Writer(shared_trio.nodes, collection="flooded") as writer:
        begin = time.monotonic()
        for number in range(50000 // len(stranger.targets)):
            stranger.send(kinds[number % len(kinds)])
        took_s = time.monotonic() - begin
        writer.wait_more()
    measured(f"a flood of 50,000 datagrams in {took_s:.2f} s deposed nobody")
    assert stranger.heard() is None
    leader, _ = shared_trio.wait_formed()
    found = wait_same(shared_trio.nodes)
    writer.check_kept(found)
    for collection, document_id in found:  # as it was, for the check of the fixture
        if collection == "flooded":
            assert leader.request("DELETE", f"/v1/collections/flooded/{document_id}").status == 204
