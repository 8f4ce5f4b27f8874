"""Goal: the manual's command for --then copies a backup with Debian's rclone to a WebDAV server, and only a copy that
has arrived counts as the last backup. With the manual's remote for encryption, the copy hides the documents."""

import re
import shutil
import socket
import subprocess
from contextlib import closing
from pathlib import Path

from client import LOOPBACK, wait_until
from cluster import Maker
from process import clean_environment, die_with_parent, free_port, run

PAGE = Path(__file__).resolve().parents[3] / "docs/backups.md"

assert shutil.which("rclone"), "there is no rclone here (Debian: rclone)"


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


def test_a_copy_counts_when_it_has_arrived(tmp_path):
    (command,) = re.findall(r"^CORACLE_THEN='(rclone .*)'$", PAGE.read_text(), re.M)
    far, port = tmp_path / "far", free_port()
    far.mkdir()
    (tmp_path / "rclone.conf").write_text(f"[offsite]\ntype = webdav\nurl = http://{LOOPBACK}:{port}\n")
    settings = {"RCLONE_CONFIG": str(tmp_path / "rclone.conf"), "RCLONE_RETRIES": "1", "RCLONE_LOW_LEVEL_RETRIES": "1"}
    with closing(Maker(tmp_path)) as make_cluster:
        node = make_cluster(1).start().wait_leader()
        assert node.put("a", "{}").status == 201
        backup = "backup", "--node", node.address, "--then", command
        with subprocess.Popen(
            ["rclone", "serve", "webdav", "--addr", f"{LOOPBACK}:{port}", far],
            env=clean_environment(tmp_path), preexec_fn=die_with_parent,
        ) as server:  # fmt: skip
            try:
                wait_until("the server listens", lambda: is_listening(port))
                run(tmp_path, *backup, "first: one", cwd=tmp_path, status=0, **settings)
            finally:
                server.kill()
        (copy,) = far.glob("*/*")
        assert copy.read_bytes() == (tmp_path / "first: one").read_bytes()
        time = node.view()["last_backup"]["time"]

        assert "does not count" in run(tmp_path, *backup, tmp_path / "second", status=1, **settings).stderr
        assert node.view()["last_backup"]["time"] == time


def test_an_encrypted_copy_comes_back(tmp_path):
    def rclone(*words, **more):
        environment = clean_environment(tmp_path) | settings
        return subprocess.check_output(["rclone", *words], env=environment, text=True, **more)

    (command,) = re.findall(r"^CORACLE_THEN='(rclone .*)'$", PAGE.read_text(), re.M)
    (remote,) = re.findall(r"^```ini\n(\[offsite\].*?)^```", PAGE.read_text(), re.M | re.S)
    settings = {"RCLONE_CONFIG": str(tmp_path / "rclone.conf")}
    remote = remote.replace("OBSCURED", rclone("obscure", "-", input="a long password\n"))
    (tmp_path / "rclone.conf").write_text(f"[storage]\ntype = alias\nremote = {tmp_path / 'far'}\n{remote}")
    with closing(Maker(tmp_path)) as make_cluster:
        node = make_cluster(1).start().wait_leader()
        assert node.put("a", '{"name": "Ada Lovelace"}').status == 201
        run(tmp_path, "backup", "--node", node.address, "--then", command, tmp_path / "nightly", status=0, **settings)
    (copy,) = (path for path in (tmp_path / "far").rglob("*") if path.is_file())
    assert b"Lovelace" in (tmp_path / "nightly").read_bytes() and b"Lovelace" not in copy.read_bytes()
    (tmp_path / "back").mkdir()
    rclone("copy", "offsite:coracle", ".", cwd=tmp_path / "back")
    assert (tmp_path / "back/nightly").read_bytes() == (tmp_path / "nightly").read_bytes()
