"""`coracle backup --then`, and backups from any node that answers."""

import json
import os
import signal
import socket
import threading

import pytest
from client import DEADLINE_S, LOOPBACK, wait_until
from process import begin, run

COPY = 'cp "$CORACLE_BACKUP_FILE" "$TO"'


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1).start().wait_leader()
    assert node.put("a", "{}").status == 201
    return node


def last_backup(node):
    return (node.view()["last_backup"] or {}).get("time")


def test_only_a_command_that_succeeds_counts(node, tmp_path):
    """Goal: the command gets the whole file, whatever its name. The cluster learns of the backup only afterwards."""
    name = "-a b:'\"$(touch injected)`touch injected`;\n*"

    def backup(command, status):
        words = "--node", node.address, "--overwrite", "--output=json", "--then", command, f"./{name}"
        return run(tmp_path, "backup", *words, cwd=tmp_path, status=status, TO="copy")

    for command, why in (("exit 7", "status 7"), ("kill -KILL $$", "signal 9"), ("no-such-program", "status 127")):
        assert why in backup(command, 1).stderr
        assert last_backup(node) is None
    done = backup(f'{COPY} && printf %s "$CORACLE_BACKUP_FILE"', 0)
    assert json.loads(done.stdout)["documents"] == 1 and done.stderr == str(tmp_path.resolve() / name)
    assert (tmp_path / "copy").read_bytes() == (tmp_path / name).read_bytes()
    assert not (tmp_path / "injected").exists()
    time = last_backup(node)
    backup("false", 1)
    assert last_backup(node) == time is not None
    assert "needs a file" in run(tmp_path, "backup", "--node", node.address, "--then", "true", status=1).stderr


def test_failures_neither_fill_the_directory_nor_replace_backups(node, tmp_path):
    folder = tmp_path / "backups"
    folder.mkdir()
    old = ["coracle-20010101T040000Z.ndjson", "coracle-20020101T040000Z.ndjson"]
    for name in (*old, "coracle-20030101T040000Z.unsent.ndjson"):
        (folder / name).write_text('{"coracle_backup":1,"documents":1}\n')
    words = "backup", "--node", node.address, "--keep", "2", folder

    failed = run(tmp_path, *words, status=1, CORACLE_THEN="false")
    *left, unsent = sorted(os.listdir(folder))
    assert left == old and unsent.endswith("Z.unsent.ndjson") and unsent in failed.stderr
    run(tmp_path, "restore", "--check", folder / unsent, status=0)

    (folder / unsent).rename(folder / "coracle-20040101T040000Z.unsent.ndjson")
    run(tmp_path, *words, status=0, CORACLE_THEN='test -z "$CORACLE_THEN"')
    assert sorted(os.listdir(folder))[:-1] == old[1:]


def test_an_interrupt_reaches_the_command(node, tmp_path):
    script = "trap 'touch ended; exit' TERM; touch begun; for i in $(seq 600); do sleep 0.05; done"
    command = begin(tmp_path, "backup", "--node", node.address, "--then", script, "all")
    wait_until("the command runs", (tmp_path / "begun").exists)
    command.terminate()
    command.communicate(timeout=DEADLINE_S)
    assert command.returncode == -signal.SIGTERM and (tmp_path / "ended").exists()
    assert last_backup(node) is None


@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 503 No leader\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
        b'HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\nContent-Length: 9999\r\n\r\n{"coracle' + b" " * 999,
    ],
    ids=["it has no leader", "it dies in the middle"],
)
def test_the_next_node_is_asked(node, tmp_path, response):
    """Method: the first address has a stand-in, which answers the probe like a node, and then fails."""
    with socket.create_server((LOOPBACK, 0)) as server:

        def serve():
            server.settimeout(DEADLINE_S)
            request = b""
            while not request.startswith(b"GET /v1/collections"):
                with server.accept()[0] as connection:
                    request = connection.recv(65536)
                    probed = b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}"
                    connection.sendall(response if request.startswith(b"GET /v1/collections") else probed)
            server.close()

        nodes = f"{LOOPBACK}:{server.getsockname()[1]},{node.address}"
        thread = threading.Thread(target=serve)
        thread.start()
        run(tmp_path, "backup", "--node", nodes, tmp_path / "all", status=0)
        thread.join()
    assert (tmp_path / "all").read_text().startswith('{"coracle_backup"')
    run(tmp_path, "restore", "--check", tmp_path / "all", status=0)
    assert last_backup(node) is not None


def test_another_node_records_the_backup(make_cluster, tmp_path):
    """Goal: the node that served the backup may die while the command runs."""
    leader, (asked, _) = make_cluster(3).start().wait_formed()
    script = "touch begun; for i in $(seq 3000); do test -e killed && exit; sleep 0.01; done; false"
    command = begin(tmp_path, "backup", "--node", f"{asked.address},{leader.address}", "--then", script, "all")
    wait_until("the command runs", (tmp_path / "begun").exists)
    asked.kill()
    (tmp_path / "killed").touch()
    assert command.communicate(timeout=DEADLINE_S)[1] == "" and command.returncode == 0
    assert last_backup(leader) is not None


def test_copies_do_not_end_in_silence(make_cluster, tmp_path):
    """Goal: the others warn when the host that copied the backups is lost, also after restarts, until copies resume."""
    cluster = make_cluster(3).start()
    leader, (lost, heir) = cluster.wait_formed()

    def backup(*words):
        run(tmp_path, "backup", "--node", heir.address, *words, status=0)

    def warns(node):
        return "backup_not_copied" in [finding["code"] for finding in node.view()["health"]["findings"]]

    backup("--then", "true", tmp_path / "by-hand")
    assert not warns(heir)
    assert lost.request("POST", f"/v1/cluster/backups?age_ms={27 * 3600_000}&copied=true").status == 204
    saved = heir.data_dir / "last-backup"
    wait_until("the time is saved", lambda: saved.exists() and any(map(int, saved.read_text().split()[3:])))
    cluster.kill_all()
    for node in (leader, heir):
        node.start()
    heir.wait_ready()
    backup("--keep", "7", tmp_path)
    wait_until("both warn", lambda: warns(leader) and warns(heir))
    assert "for 27 hours" in run(tmp_path, "status", "--node", heir.address).stdout
    backup("--keep", "7", "--then", "true", heir.folder)
    wait_until("neither warns", lambda: not warns(leader) and not warns(heir))
