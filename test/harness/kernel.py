"""What the kernel knows of a node's sockets, read from /proc: which process holds a UDP port, whether it has read
what came there, and which connections no process has accepted yet."""

import os
from contextlib import suppress
from pathlib import Path

TCP_ESTABLISHED = "01"


def _lines(name):
    """The fields of each line of /proc/net/NAME. The kernel writes the file a page at a time, and repeats or skips a
    line if a socket before it comes or goes in between. So this reads it twice, and keeps one line for each socket."""
    lines = [line.split() for _ in range(2) for line in Path(f"/proc/net/{name}").read_text().splitlines()[1:]]
    return {(field[1], field[2], field[9]): field for field in lines}.values()


def _table(name):
    """Rows of /proc/net/NAME as (local port, remote port, state, inode); IPv4 only, as the tests are."""
    for field in _lines(name):
        yield (int(field[1].split(":")[1], 16), int(field[2].split(":")[1], 16), field[3], int(field[9]))


def udp_inodes(port):
    """The sockets bound to that UDP port."""
    return [inode for local, _, _, inode in _table("udp") if local == port]


def is_read(port):
    """No socket of that UDP port holds a datagram that its process has not read."""
    return all(f[4].endswith(":00000000") for f in _lines("udp") if int(f[1].split(":")[1], 16) == port)


def _socket_inodes(pid):
    inodes = set()
    folder = f"/proc/{pid}/fd"
    with suppress(OSError):  # The process has ended.
        for descriptor in os.listdir(folder):
            with suppress(OSError):  # It has closed this one meanwhile.
                if (target := os.readlink(f"{folder}/{descriptor}")).startswith("socket:["):
                    inodes.add(int(target[8:-1]))
    return inodes


def udp_ports_of(pid):
    """The UDP ports that a process has bound."""
    mine = _socket_inodes(pid)
    return sorted(local for local, _, _, inode in _table("udp") if inode in mine)


def ports_connected_to(pid, port):
    """The local ports of a process's TCP connections to that port."""
    mine = _socket_inodes(pid)
    return [local for local, remote, _, inode in _table("tcp") if remote == port and inode in mine]


def holds_udp_port(pid, port):
    mine = _socket_inodes(pid)
    return any(inode in mine for inode in udp_inodes(port))


def is_unaccepted(server_port, client_port):
    """True while a connection is established but still waits in the listener's backlog: its server side
    belongs to no file descriptor, so the kernel shows inode 0."""
    return any(
        local == server_port and remote == client_port and state == TCP_ESTABLISHED and inode == 0
        for local, remote, state, inode in _table("tcp")
    )
