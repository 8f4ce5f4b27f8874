"""An emulated Debian host whose power a test can cut. guest.sh makes its kernel and its disk, and the network.

A cut kills the emulator. That loses the guest's page cache, and keeps all that its kernel has sent to the disk. So a
cut tears no sector, and reorders no writes as a disk's own cache may; the simulator covers those."""

import os
import socket
import subprocess
from pathlib import Path

from client import Connection, wait_until

ADDRESS = "192.0.2.1"
SCRIPT_PORT = 7000  # system.sh makes the service behind it
DEADLINE_S = 300  # emulation is slow, and much slower on a busy machine

KERNEL_OPTIONS = [
    "root=/dev/nvme0n1", "rootwait", "console=ttyS0", "quiet", "panic=-1",
    # These only save time under emulation.
    "mitigations=off", "norandmaps", "cryptomgr.notests", "init_on_alloc=0", "audit=0", "apparmor=0", "selinux=0",
    # The kernel would distrust its timers whenever the emulator has to wait for a processor.
    "no_timer_check", "tsc=reliable",
]


class Script:
    """A script that runs in the guest's bash, as root. It ends at its first failed command."""

    def __init__(self, text: str) -> None:
        self.text = text
        with socket.create_connection((ADDRESS, SCRIPT_PORT), DEADLINE_S) as connection:
            connection.sendall(text.encode())
            connection.shutdown(socket.SHUT_WR)
            self.output = connection.makefile(errors="replace")  # this keeps the connection open

    def read_line(self) -> str:
        return self.output.readline().strip()

    def finish(self) -> str:
        """Returns the rest of the output."""
        with self.output:
            output, _, status = self.output.read().rpartition("\nstatus ")
        assert status == "0", f"`{self.text}` ended with {status}: {output}"
        return output.strip()


class Guest:
    """The harness takes this for a node, since it has `host`, `port` and connect()."""

    host, port = ADDRESS, 8001

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.emulator: subprocess.Popen[bytes] | None = None

    def boot(self) -> None:
        """Returns when the guest takes scripts. Starting the node is left to its systemd."""
        assert self.emulator is None
        command = [
            # With QEMU 7.2's threads on several processors, the disk sometimes stops answering during a boot.
            "taskset", "--cpu-list", str(max(os.sched_getaffinity(0))),
            "qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio",
            "-accel", "tcg", "-smp", "1", "-m", "512",  # freeze.sh relies on the single processor
            "-kernel", "kernel", "-append", " ".join(KERNEL_OPTIONS),
            # This machine keeps its power, so it need not sync the disk's file.
            "-drive", "id=disk,file=disk,format=raw,if=none,cache=unsafe", "-device", "nvme,drive=disk,serial=1",
            "-netdev", "tap,id=net,ifname=guest,script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
        ]
        console = self.folder / "console.log"
        with console.open("a") as log:
            self.emulator = emulator = subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

        wait_until(f"the guest boots (see {console})", lambda: emulator.poll() is not None or self.run("echo up"),
                   DEADLINE_S, every_s=0.5)
        assert emulator.poll() is None, f"the emulator has ended: {console.read_text(errors='replace')[-2000:]}"

    def cut_power(self) -> None:
        if self.emulator is not None:
            self.emulator.kill()
            self.emulator.wait()
        self.emulator = None

    def run(self, text: str) -> str:
        return Script(text).finish()

    def connect(self) -> Connection:
        return Connection(self.port, DEADLINE_S, self.host)

    def service(self) -> dict[str, str]:
        """Returns what systemd knows of the node."""
        lines = self.run("systemctl show --property SubState,Result,NRestarts coracle").splitlines()
        return dict(line.split("=") for line in lines)

    def journal(self) -> str:
        """Returns the node's last lines of this boot."""
        return self.run("journalctl --sync; journalctl --boot --output cat --lines 30 --unit coracle")

    def wait_for_start(self) -> bool:
        """Returns True when the node runs, and False when a start has failed."""
        def outcome() -> str | None:
            service = self.service()
            if service["NRestarts"] != "0" or service["Result"] != "success":
                return "failed"
            return "running" if service["SubState"] == "running" else None

        return wait_until("the node starts or fails", outcome, DEADLINE_S, every_s=0.5) == "running"

    def restart_node(self, **variables: str) -> None:
        """The variables replace those of the last call, and also hold after a cut."""
        lines = "".join(f"{name}={value}\n" for name, value in ({"CORACLE_OPEN": "1"} | variables).items())
        self.run(f"""
            printf 'CORACLE_HTTP=0.0.0.0:{self.port}\nCORACLE_ADVERTISE={self.host}\n{lines}' >/etc/coracle/coracle.env
            sync /etc/coracle/coracle.env
            systemctl restart coracle""")
