"""Whole hosts for tests of the service: db1, db2 and so on, each with its own network, name, /etc and /var/lib.

By default, small scripts stand in for apt, systemd, sudo, ssh and rclone. With CORACLE_DEBIAN, which
test/debian/manual.sh sets, each host boots a Debian system that has the real ones. Both kinds need root."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

import hosts
import pytest
from client import DEADLINE_S, wait_until
from process import BINARY, LONG_DEADLINES, die_with_parent, election_variables

ROOT = Path(__file__).resolve().parents[2]
DEBIAN = os.environ.get("CORACLE_DEBIAN")

STAND_INS = {
    "sudo": """
        unset CORACLE_TOKEN
        if [[ $* = "coracle remove db"[56] ]]; then export CORACLE_WAIT_MS=0; fi  # no successor will come
        if [ "$1" = -u ]; then exec setpriv --reuid "$2" --regid "$2" --init-groups "${@:3}"; fi
        exec "$@" """,
    "ssh": 'exec sudo nsenter -t "$(cat "$MACHINES/${1#root@}.pid")" -m -n -u sh -c "cd; ${*:2}"',
    "rclone": 'install -D -t "/var/lib/${3/://}" "$2"',
    "apt": """
        install -d -o coracle -g coracle /var/lib/coracle /var/lib/coracle-backup
        if [ ! -e /etc/coracle ]; then
          install -D -m 644 /var/lib/coracle.env /etc/coracle/coracle.env
          coracle secret generate | install -g coracle -m 640 /dev/stdin /etc/coracle/secret
        fi
        systemctl restart coracle""",
    "systemctl": r"""
        runs() { [ -e /run/node ] && grep -qs '^State:.[^Z]' "/proc/$(cat /run/node)/status"; }
        reloads() { grep -c 'secret file' /run/log || :; }
        set -a
        CORACLE_SECRET_FILE=/etc/coracle/secret
        if [ "$1" = --quiet ]; then shift; fi
        case $* in
        'show -p'*) echo 'EnvironmentFiles=/etc/coracle/coracle.env (ignore_errors=yes)' ;;
        'is-active coracle') runs ;;
        'enable --now coracle-backup.timer') touch /run/timer ;;
        'disable --now coracle-backup.timer') rm -f /run/timer ;;
        is-*' coracle-backup.timer') test -e /run/timer ;;
        'start coracle-backup')
          . /etc/coracle/backup.env
          sudo -u coracle coracle backup --tokens --keep 7 /var/lib/coracle-backup ;;
        'stop coracle' | 'disable --now coracle')
          if runs; then kill "$(cat /run/node)"; fi
          while runs; do sleep 0.05; done
          rm -f /run/node ;;
        'start coracle' | 'enable --now coracle')
          if runs; then exit; fi
          CORACLE_DATA_DIR=/var/lib/coracle/main CORACLE_HTTP=127.0.0.1:8001
          . /etc/coracle/coracle.env
          sudo -u coracle coracle serve </dev/null >>/run/log 2>&1 &
          echo $! >/run/node
          until curl -so /dev/null http://127.0.0.1:8001/livez; do runs; sleep 0.05; done ;;
        'restart coracle') systemctl stop coracle && systemctl start coracle ;;
        'reload coracle')
          before=$(reloads)
          kill -HUP "$(cat /run/node)"
          while [ "$(reloads)" = "$before" ]; do sleep 0.02; done ;;
        *) exit 1 ;;
        esac""",
    "journalctl": "cat /run/log",
}

# Runs in a new mount namespace. Its arguments: an empty folder, the stand-ins, the program and the package's settings.
MOUNT = """
    mount -t tmpfs -o mode=755 tmpfs "$1"
    cd "$1"
    mkdir etc work home
    cp -r "$2" bin
    cp "$4" .
    touch bin/coracle
    mount --bind "$3" bin/coracle
    mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work overlay /etc
    mount --rbind . /var/lib
    mount -t tmpfs tmpfs /run
    rm -rf /etc/coracle
    sed -i /^coracle:/d /etc/passwd /etc/group
    echo coracle:x:800:800::/var/lib/coracle:/bin/false >>/etc/passwd
    echo coracle:x:800: >>/etc/group
    echo mounted
    exec sleep infinity"""

# As on Debian, a host's own name is a loopback address. There is no name server.
CONFIGURE = """
    hostname {name}
    rm -f /etc/hosts /etc/resolv.conf
    echo '127.0.0.1 localhost\n127.0.1.1 {name}\n{others}' >/etc/hosts
    echo 'nameserver 127.0.0.1' >/etc/resolv.conf
    install -d -m 777 /var/lib/offsite
    echo '[offsite]\ntype = alias\nremote = /var/lib/offsite' >rclone.conf"""

# A token that was exported stays in the host's terminal.
TERMINAL = """
    cd; umask 022; set -e
    if [ -s token ]; then export CORACLE_TOKEN=$(cat token); fi
    trap 'printf %s "$CORACLE_TOKEN" >~/token' EXIT
"""

# Prints what `coracle setup` may change.
STATE = "sha256sum /etc/coracle/*; ls /var/lib/coracle; cat /run/node || :"


class Machine:
    """A host with stand-ins."""

    namespaces, home = ["--mount", "--net", "--uts"], "/var/lib/home"

    def __init__(self, folder, name, place):
        self.folder, self.name, self.place = folder, name, place
        (folder / name).mkdir(exist_ok=True)
        self.pid = self.boot()
        (folder / f"{name}.pid").write_text(str(self.pid))

    def boot(self):
        files = self.folder / self.name, self.folder / "bin", Path(BINARY).resolve(), ROOT / "packaging/coracle.env"
        words = [*hosts.entering(self.place.namespace), "unshare", "--mount", "--uts", "sh", "-ec", MOUNT, "sh", *files]
        self.process = subprocess.Popen(words, stdout=subprocess.PIPE, preexec_fn=die_with_parent, umask=0o022)
        with self.process.stdout:
            if not self.process.stdout.readline():
                pytest.skip(f"cannot mount an overlay on /etc: status {self.process.wait()}")
        return self.process.pid

    def run(self, command, stdin=""):
        """Runs a shell command as root, and returns the CompletedProcess."""
        path = "/var/lib/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        return subprocess.run(
            ["nsenter", "--target", str(self.pid), *self.namespaces, "bash", "-c", TERMINAL + command],
            env={"PATH": path, "HOME": self.home, "MACHINES": str(self.folder)} | LONG_DEADLINES | election_variables(),
            input=stdin, text=True, capture_output=True, timeout=4 * DEADLINE_S, check=False,
        )  # fmt: skip

    def type(self, command, stdin=""):
        """Runs a command that must succeed, and returns its output."""
        done = self.run(command, stdin)
        assert done.returncode == 0, f"on {self.name}:\n{command}\n{done.stdout}{done.stderr}\n{self.log()[-1500:]}"
        return done.stdout

    def log(self):
        return self.run("journalctl -u coracle -u coracle-backup").stdout

    def has_timer(self):
        return self.run("systemctl is-enabled coracle-backup.timer").returncode == 0

    def download_upgrade(self):
        """The stand-in for apt needs no file."""

    def power_off(self):
        for pid in hosts.command("ip", "netns", "pids", self.place.namespace).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        self.process.wait(DEADLINE_S)


class DebianMachine(Machine):
    """A host that runs systemd."""

    namespaces, home = ["--all"], "/root"

    def boot(self):
        network = f"/run/netns/{self.place.namespace}"
        script = ROOT / "test/debian/manual.sh"
        self.process = subprocess.Popen(["unshare", "--mount", script, "--boot", self.folder / self.name, network])
        self.pid = wait_until(f"{self.name} starts systemd", self.find_systemd)
        wait_until(f"{self.name} has booted", lambda: self.run("systemctl is-active multi-user.target").returncode == 0)
        return self.pid

    def find_systemd(self):
        for pid in hosts.command("ip", "netns", "pids", self.place.namespace).split():
            with contextlib.suppress(OSError):
                status = Path(f"/proc/{pid}/status").read_text()
                if status.startswith("Name:\tsystemd\n") and f"NSpid:\t{pid}\t1\n" in status:
                    return pid
        return None

    def download_upgrade(self):
        self.type("cp /srv/upgrade.deb coracle_*.deb")

    def power_off(self):
        os.kill(int(self.pid), signal.SIGKILL)
        self.process.wait(DEADLINE_S)


class Machines(dict):
    """The hosts by their names. Each starts when it is first used."""

    def __init__(self, folder, size):
        super().__init__()
        if reason := hosts.why_not():
            pytest.skip(reason)
        (folder / "bin").mkdir()
        (folder / "bin").chmod(0o755)
        for name, script in STAND_INS.items():
            (folder / "bin" / name).write_text(f"#!/bin/bash\nset -e\n{script}\n")
            (folder / "bin" / name).chmod(0o755)
        self.folder, self.network = folder, hosts.Network(size)
        self.places = {f"db{number}": place for number, place in enumerate(self.network.hosts, 1)}

    def __missing__(self, name):
        self[name] = (DebianMachine if DEBIAN else Machine)(self.folder, name, self.places[name])
        others = "\n".join(f"{place.address} {other}" for other, place in self.places.items() if other != name)
        self[name].type(CONFIGURE.format(name=name, others=others))
        return self[name]

    def replace(self, name):
        """Puts a newly installed host in that one's place."""
        if name in self:
            self.pop(name).power_off()
        return self[name]

    def clone(self, original, name):
        """Starts a host from an image of another. Only its host name and address differ."""
        files = "etc/coracle var/lib/coracle"
        self[original].type(f"systemctl stop coracle; tar -C / -cf $MACHINES/image.tar {files}")
        self[original].type("systemctl start coracle")
        self.replace(name).type("apt install ./coracle_*.deb; systemctl stop coracle")
        self[name].type(f"cd /; rm -r {files}; tar -xf $MACHINES/image.tar")
        # A copy of a sole voter asks only for two election timeouts, and a busy original may need longer to answer.
        self[name].run("CORACLE_ELECTION_TIMEOUT_MS=10000 systemctl start coracle")
        wait_until("the copy has stopped itself", lambda: name not in self.running())
        assert "this node is a copy" in self[name].log()
        return self[name]

    def running(self):
        return [name for name in sorted(self) if self[name].run("systemctl is-active coracle").returncode == 0]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.network:
            for machine in self.values():
                machine.power_off()


def refuses(host, command, reason, stdin="", status=1):
    """Checks that the command fails for that reason, and changes nothing."""
    before = host.type(STATE)
    done = host.run(command, stdin)
    assert (done.returncode, done.stdout) == (status, "") and reason in done.stderr, done.stderr
    assert host.type(STATE) == before
