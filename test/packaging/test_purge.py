"""Goal: a purge deletes the documents and the keys, also where their folders are disks of their own.
Method: the package's postrm runs in a mount namespace, in which /var, /run and /etc are empty."""

import subprocess
from pathlib import Path

import pytest

POSTRM = (Path(__file__).resolve().parents[2] / "packaging/debian/postrm").read_text()
NAMESPACE = ["unshare", "--mount", "--map-root-user"]
HOST = """
for folder in /var /run /etc; do mount -t tmpfs tmpfs $folder; done
for folder in $1; do mkdir -p $folder; mount -t tmpfs tmpfs $folder; done
mkdir -p /var/lib/coracle/main /var/lib/coracle-backup /etc/coracle
touch /var/lib/coracle/main/meta-1 /var/lib/coracle-backup/last /etc/coracle/secret /etc/coracle/authority.key
for folder in $2; do mount --bind -o ro $folder $folder; done
status=0
DPKG_MAINTSCRIPT_PACKAGE=coracle sh -c "$0" postrm purge || status=$?
echo $status $(find /etc /var/lib -type f -path '*/coracle*' | sort)
"""


def purge(disks, read_only=""):
    """Returns the exit status with the files that are left, and the messages."""
    probe = subprocess.run([*NAMESPACE, "mount", "-t", "tmpfs", "tmpfs", "/run"], capture_output=True, text=True)
    if probe.returncode != 0:
        pytest.skip(f"no mount namespaces here: {probe.stderr}")
    words = [*NAMESPACE, "sh", "-ec", HOST, POSTRM, disks, read_only]
    done = subprocess.run(words, capture_output=True, text=True, check=True)
    return done.stdout.strip(), done.stderr


@pytest.mark.parametrize("disks", ["", "/var/lib/coracle", "/var/lib/coracle/main", "/etc/coracle"])
def test_only_the_backups_stay(disks):
    assert purge(disks) == ("0 /var/lib/coracle-backup/last", "")


def test_a_read_only_disk_is_reported_and_keeps_no_key():
    left, said = purge("", read_only="/var/lib/coracle")
    assert left == "1 /var/lib/coracle-backup/last /var/lib/coracle/main/meta-1"
    assert "Make their disk writable, or unmount it" in said
