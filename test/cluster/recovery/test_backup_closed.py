"""Goal: a backup that saved nothing does not count, and a restore never opens a closed cluster's documents."""

import os
import pty
import socket

import pytest
from client import DEADLINE_S, LOOPBACK, wait_until
from process import run
from members.test_standby import command


@pytest.fixture
def source(make_cluster):
    cluster = make_cluster(1).start()
    node, _ = cluster.wait_formed()
    for name in "a", "b":
        assert node.put(name, "{}").status == 201
    return cluster, node


def test_only_a_saved_backup_counts(source, tmp_path):
    cluster, node = source
    screen, terminal = pty.openpty()
    with open(screen), open(terminal, "w") as shown, open(os.devnull, "w") as discarded:
        for output in shown, discarded:
            done = run(tmp_path, "backup", "--node", node.address, stdout=output, status=0)
            assert "nothing was saved" in done.stderr
    assert "status 7" in command(cluster, node, "backup", "--then", "exit 7 | cat", tmp_path / "a", status=1).stderr
    assert not node.view().get("last_backup")
    command(cluster, node, "backup", "--then", 'cat "$CORACLE_BACKUP_FILE" | wc', tmp_path / "b")
    assert node.view()["last_backup"]


def test_a_redirected_backup_is_not_for_all_users(source, tmp_path):
    with open(tmp_path / "all", "w") as output:
        os.fchmod(output.fileno(), 0o644)
        run(tmp_path, "backup", "--node", source[1].address, stdout=output, status=0)
    assert (tmp_path / "all").stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize("end, status", [("whole", 200), ("at a follower", 200), ("broken", None), ("revoked", 401)])
def test_a_restore_closes_the_cluster_first(source, make_cluster, tmp_path, end, status):
    command(*source, "token", "set", "anyone", "--may", "nothing", "--yes")
    command(*source, "backup", "--tokens", tmp_path / "all")
    lines = (tmp_path / "all").read_bytes().splitlines(keepends=True)
    cluster = make_cluster(3 if end == "at a follower" else 1).start()
    leader, followers = cluster.wait_formed()
    with socket.create_connection((LOOPBACK, [*followers, leader][0].port), DEADLINE_S) as upload:
        upload.sendall(
            b"POST /v1/collections?edited=true HTTP/1.1\r\n"  # so the node does not wait for a checksum
            b"Host: localhost\r\nContent-Type: application/x-ndjson\r\n"
            b"Content-Length: %d\r\n\r\n%s" % (sum(map(len, lines)), b"".join(lines[:-2]))
        )
        wait_until("a document", lambda: command(cluster, leader, "get", "items", "a", status=None).returncode == 0)
        assert leader.get("/v1/collections/items/a").status == 401
        if end == "revoked":
            command(cluster, leader, "token", "set", "anyone", "--may", "watch", "--yes")
        if status:
            upload.sendall(b"".join(lines[-2:]))
            assert upload.recv(4096).startswith(b"HTTP/1.1 %d " % status)
    assert leader.get("/v1/collections/items/a").status == 401
    assert "2 documents" in command(cluster, leader, "restore", tmp_path / "all", "--existing", "replace").stdout


def test_the_option_closed_holds_in_backups_and_restores(source, make_cluster, tmp_path):
    cluster = make_cluster(1, ["--closed"]).start()
    closed = (cluster, cluster.nodes[0])
    wait_until("it serves", lambda: closed[1].get("/readyz").status == 200)
    command(*source, "token", "set", "anyone", "--may", "write", "--yes")
    command(*source, "backup", "--tokens", tmp_path / "open")
    said = command(*closed, "restore", tmp_path / "open", "--existing", "replace", "--tokens", "--as-copy").stdout
    assert "skipped. To allow it, run:\n  coracle token set anyone --may write\n" in said
    assert closed[1].get("/v1/collections/items/a").status == 401

    command(*closed, "backup", "--tokens", tmp_path / "closed")
    for place in source, closed:
        command(*place, "restore", tmp_path / "closed", "--existing", "replace")
        assert place[1].get("/v1/collections/items/a").status == 401


@pytest.mark.parametrize("options", [[], ["--closed"]], ids=["stored", "option"])
def test_a_readers_backup_without_tokens_closes_another_cluster(make_cluster, tmp_path, options):
    cluster, other = make_cluster(1, options).start(), make_cluster(1).start()
    source, target = (cluster, cluster.nodes[0].wait_ready()), (other, other.wait_leader())
    command(*source, "put", "items", "a", "{}")
    reader = command(*source, "token", "add", "reader", "--may", "read").stdout.strip()
    if not options:
        command(*source, "token", "set", "anyone", "--may", "nothing", "--yes")
    run(tmp_path, "backup", "--node", source[1].address, tmp_path / "all", status=0, CORACLE_TOKEN=reader)
    assert "but no tokens" in run(tmp_path, "restore", "--check", tmp_path / "all", status=0).stdout

    done = command(*target, "restore", tmp_path / "all")
    assert "anyone now has: --may nothing" in done.stdout
    assert target[1].get("/v1/collections/items/a").status == 401

    # Its own cluster keeps what the operator has allowed since, so there the permission to write is enough.
    command(*source, "token", "set", "anyone", "--may", "write", "--yes")
    run(tmp_path, "restore", "--node", source[1].address, "--existing=replace", tmp_path / "all", status=0)
    assert source[1].get("/v1/collections/items/a").status == 200
