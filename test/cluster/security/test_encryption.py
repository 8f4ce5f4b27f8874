"""What three hosts say to each other while clients write through a follower, recorded on the wire: who reads it
along finds no document, and no token but those with which a leader asks for its streams."""

import re
import socket
import threading

import hosts
import pytest

pytestmark = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))

ALL_PROTOCOLS = 3
PACKET_BYTES_MAX = 65535
BY_A_PROXY = {"Via": "1.1 proxy", "Content-Type": "application/json"}  # a follower passes on what comes by one
WITH_A_TOKEN = (
    rb"((?:GET|HEAD|PUT|POST|PATCH|DELETE) \S+) HTTP/1\.1\r\n"
    rb"(?:[^\r\n]+\r\n)*?Authorization: Bearer [0-9a-f]{64}\r\n"
)
SECRETS = [b"a patient's name", b"an imported line", b"an invoice's sum"]


class Recording:
    """All that goes to and from some hosts, but for what the test's own process says to them."""

    def __init__(self, network):
        self.own = socket.inet_aton(f"{network.prefix}.254")
        self.packets, self.ends = [], threading.Event()
        self.threads = [threading.Thread(target=self._listen, args=(host.outer,)) for host in network.hosts]

    def _listen(self, interface):
        # A socket made for all protocols would hear every interface until it is bound, and so other tests.
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as wire:
            wire.bind((interface, ALL_PROTOCOLS))
            wire.settimeout(0.1)
            while not self.ends.is_set():
                try:
                    packet = wire.recv(PACKET_BYTES_MAX)
                except TimeoutError:
                    continue
                if self.own not in (packet[26:30], packet[30:34]):  # the addresses of IPv4 behind Ethernet
                    self.packets.append(packet)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        for thread in self.threads:
            thread.join()

    def bytes(self):
        return b"\n".join(self.packets)


def test_nothing_can_be_read_along(network, make_cluster, tmp_path):
    """Goal: documents, imports, patches and their answers, written through a follower, cross the network sealed."""
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network))
    with Recording(network) as recording:
        cluster.start()
        _, (follower, _) = cluster.wait_formed()
        path = "/v1/collections/items/x"
        first, line, second = (secret.decode() for secret in SECRETS)
        assert follower.request("PUT", path, f'{{"a":"{first}"}}'.encode(), BY_A_PROXY).status == 201
        assert follower.request("PATCH", path, f'{{"b":"{second}"}}'.encode(), BY_A_PROXY).status == 200
        imported = follower.request(
            "POST",
            "/v1/collections/items",
            f'{{"id":"y","a":"{line}"}}\n'.encode(),
            BY_A_PROXY | {"Content-Type": "application/x-ndjson"},
        )
        assert imported.status == 200 and b'"status":201' in imported.body
        assert first in follower.get(path).body.decode()
    said = recording.bytes()
    assert said.count(b"GET /v1/replication HTTP/1.1") >= 4  # two for each follower: the wire was heard
    for secret in [*SECRETS, b"/v1/collections", b"HTTP/1.1 201", b"Coracle-Forwarded-By"]:
        assert secret not in said, secret
    asked = re.findall(WITH_A_TOKEN, said)
    assert set(asked) == {b"GET /v1/replication"}
    assert len(re.findall(rb"[0-9a-f]{64}", said)) == len(asked)
