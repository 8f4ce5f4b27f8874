"""Long links between the hosts of a Network: each has a round trip and a rate, as between distant sites.

Not every kernel has netem. So each host routes its packets for the other hosts to a TUN device, and a process relays
them late. It sees IP packets only, so the hosts' own TCP works as over a real link. The caller's process still reaches
each host over the bridge, without delay."""

import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import socket
import struct
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from hosts import Host, Network, command
from process import LIBC, die_with_parent

TUNSETIFF, IFF_TUN, IFF_NO_PI, CLONE_NEWNET = 0x400454CA, 0x0001, 0x1000, 0x40000000
PACKET_BYTES = 9000  # jumbo frames, so that the relay leaves the processor to the nodes
QUEUE_S = 0.1  # a packet that would wait longer for the link is dropped
TICK_S = 0.0005  # of the relay while packets are under way


def relay(devices: dict[bytes, int], round_trip_s: float, bytes_per_s: float) -> None:
    """`devices` has the descriptor of each address. Each direction between two hosts has the whole rate."""
    die_with_parent()
    free_at: dict[bytes, float] = defaultdict(float)  # by source and destination
    under_way: list[tuple[float, int, bytes]] = []
    numbers = itertools.count()
    while True:
        if under_way:
            time.sleep(TICK_S)
        for device in select.select(list(devices.values()), [], [], 0 if under_way else None)[0]:
            while True:
                try:
                    packet = os.read(device, PACKET_BYTES)
                except BlockingIOError:
                    break
                now, way = time.monotonic(), packet[12:20]
                if packet[0] >> 4 == 4 and way[4:] in devices and free_at[way] < now + QUEUE_S:
                    free_at[way] = max(free_at[way], now) + len(packet) / bytes_per_s
                    heapq.heappush(under_way, (free_at[way] + round_trip_s / 2, next(numbers), packet))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = heapq.heappop(under_way)[2]
            os.write(devices[packet[16:20]], packet)


@contextmanager
def long_links(network: Network, round_trip_s: float, bytes_per_s: float, far: Host | None = None) -> Iterator[None]:
    """With `far`, only that host's links are long."""
    with ExitStack() as stack:
        devices = {}
        for number, host in enumerate(network.hosts):
            name, device = f"{network.name}t{number}", os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            stack.callback(os.close, device)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
            command("ip", "link", "set", name, "netns", host.namespace)
            host.run("ip", "link", "set", name, "mtu", str(PACKET_BYTES), "up")
            for other in (other for other in network.hosts if other is not host and far in (None, host, other)):
                host.run("ip", "route", "add", other.address, "dev", name, "src", host.address)
            devices[socket.inet_aton(host.address)] = device
        process = multiprocessing.get_context("fork").Process(target=relay, args=(devices, round_trip_s, bytes_per_s))
        process.start()
        stack.callback(process.join)
        stack.callback(process.kill)
        yield


def socket_at(host: Host) -> socket.socket:
    """A TCP socket of that host."""
    with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{host.namespace}") as other:
        assert LIBC.setns(other.fileno(), CLONE_NEWNET) == 0
        try:
            return socket.socket()
        finally:
            assert LIBC.setns(own.fileno(), CLONE_NEWNET) == 0
