"""The datagrams of a real node, opened with the cluster's secret."""

import socket
import struct

import sealing
from client import LOOPBACK
from process import holding

MEMORY_STORAGE = 4  # a flag of a node's card
IP4 = 4


def test_what_a_node_sends_is_read(make_cluster, storage):
    """Goal: an ACCEPT has the layout of docs/internals/wire-format.md, with the node's name and address, each with a
    nonce of its own and the next counter. Method: the test holds the election address that the node wants."""
    cluster = make_cluster(1, storage)
    (node,) = cluster.nodes
    flags = MEMORY_STORAGE if cluster.forgets else 0
    with holding(cluster.election_port) as holder:
        node.start()
        seen, nonces = [], set()
        while len(seen) < 5:
            datagram, source = holder.recvfrom(65536)
            assert source == (LOOPBACK, node.own_udp_port())
            assert datagram[:8] == b"CRCL\1\1\0\0"
            nonces.add(datagram[8:32])
            seen.append(sealing.unseal(cluster.secret, datagram))
    assert len(nonces) == 5
    counters = []
    for content in seen:
        assert content[0] == sealing.ACCEPT and content[1:24] == b"\0" * 23
        sender, to, start, counter, term, round_ = struct.unpack_from("<6Q", content, 24)
        assert sender != 0 and start > 0 and (to, term, round_) == (0, 0, 0)
        counters.append(counter)
        name, address = node.name.encode(), struct.pack("<B4s12xH", IP4, socket.inet_aton(LOOPBACK), node.port)
        assert content[72:] == bytes([flags, len(name)]) + name + address
    assert counters == list(range(1, 6))
