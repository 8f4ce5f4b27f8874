"""Goal: a running node finds damage in its files, and repairs it from memory, so that a restart loses nothing.
Method: files are harmed under nodes that scrub all the time. `coracle inspect` and a restart then judge them."""

import contextlib
import fcntl
import os
import re
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import monitoring
import mounts
import pytest
import strace
from client import wait_until
from cluster import Cluster, Maker
from documents import Writer, documents, put_until_accepted, wait_same
from load import Load
from node import Node
from process import kill_together, run

SCRUBS = ["--scrub-interval", "1s"]
SCRUB_S = int(os.environ.get("CORACLE_SCRUB_SECONDS", "12"))
PASS_DEADLINE_S = 300  # a scrub slows down with the machine
LARGE = '{"pad":"%s"}' % ("x" * 900_000)
NO_MOUNTS, NO_STRACE = mounts.why_not(), strace.why_not()

# The newest file of each pattern is harmed.
FILES = [
    "meta-1", "meta-2", "commit", "log/spare", "log/0*", "snapshot/0*",
    "history/*.log", "history/*.snapshot", "history/*.times",
]  # fmt: skip


def flip(path: Path) -> None:
    with open(path, "r+b") as file:
        offset = min(600, path.stat().st_size // 2)  # in a segment, that is in the first frame
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)


def zero(path: Path) -> None:
    with open(path, "r+b") as file:
        file.write(bytes(min(path.stat().st_size, 1 << 20)))


def cut(path: Path) -> None:
    os.truncate(path, path.stat().st_size // 2)


def delete(path: Path) -> None:
    path.unlink()


def newest(node: Node, pattern: str) -> Path:
    return max(node.data_dir.glob(pattern))


def metric(node: Node, name: str) -> float:
    return monitoring.parse(node.get("/metrics").body.decode())[1][name, ()]


def findings(node: Node) -> set[str]:
    return {finding["code"] for finding in node.view()["health"]["findings"]}


def wait_scrubbed(nodes: list[Node]) -> None:
    """Waits for a pass that begins after this call, and for its repairs."""
    goals = {node: metric(node, "coracle_scrubs_total") + 2 for node in nodes}
    for node, goal in goals.items():
        wait_until(
            f"{node} has scrubbed and repaired its files",
            lambda: metric(node, "coracle_scrubs_total") >= goal and metric(node, "coracle_disk_damaged_files") == 0,
            PASS_DEADLINE_S,
            every_s=0.1,
        )


def wait_repaired(node: Node, path: Path) -> None:
    wait_until(f"{node} repairs {path}", lambda: node.logged(f"repaired {path.relative_to(node.data_dir)}"))


def restart_and_compare(cluster: Cluster, voters: list[Node] | None = None) -> dict:
    """All nodes are killed, have sound directories, and come back with the same documents."""
    before = wait_same(cluster.nodes)
    kill_together(cluster.nodes)
    for node in cluster.nodes:
        run(node.folder, "inspect", node.data_dir, status=0)
    cluster.start().wait_leader(voters)
    wait_until("all are ready", lambda: all(node.get("/readyz").status == 200 for node in cluster.nodes))
    assert wait_same(cluster.nodes) == before
    return before


def take_snapshot(cluster: Cluster, leader: Node) -> None:
    """A forget makes each node take one. It also deletes the history."""
    assert leader.put("kept", '{"n":1}').status in (200, 201)
    run(leader.folder, "forget", "--yes", "--node", leader.address, status=0)
    wait_until("each has a snapshot", lambda: all(any(node.data_dir.glob("snapshot/0*")) for node in cluster.nodes))


def test_all_voters_repair_their_snapshots_and_logs_and_say_so(make_cluster: Maker) -> None:
    """Goal: an idle cluster needs no write for a repair, and holds no election."""
    cluster = make_cluster(3, [*SCRUBS, "--history", "off"]).start()
    leader, _ = cluster.wait_formed()
    take_snapshot(cluster, leader)
    term = leader.view()["term"]
    assert not {"disk_damaged", "disk_repaired"} & findings(leader)
    harmed = [(node, newest(node, pattern)) for node in cluster.nodes for pattern in ("snapshot/0*", "log/0*")]
    for _, path in harmed:
        flip(path)
    for node, path in harmed:
        wait_repaired(node, path)
    wait_until("the repairs are counted", lambda: metric(leader, "coracle_disk_repairs_total") == 2)
    said = run(leader.folder, "status", "--node", leader.address).stdout
    assert all(f"Node {node.name} has repaired" in said for node in cluster.nodes), said
    assert leader.view()["term"] == term
    assert ("items", "kept") in restart_and_compare(cluster)


@pytest.mark.long
def test_deleted_files_are_replaced_without_waiting_for_a_scrub(make_cluster: Maker) -> None:
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    take_snapshot(cluster, node)
    assert node.put("later", "{}").status == 201
    paths = [path for pattern in ("meta-*", "log/*", "snapshot/*") for path in node.data_dir.glob(pattern)]
    for path in paths:
        path.unlink()
    for path in paths:
        wait_repaired(node, path)
    assert node.put("after", "{}").status == 201
    assert len(restart_and_compare(cluster)) == 3


@pytest.mark.long
def test_the_files_of_recoveries_and_backups_are_written_again(make_cluster: Maker) -> None:
    cluster = make_cluster(3, SCRUBS).start()
    node, _ = cluster.wait_formed()
    assert node.put("kept", "{}").status == 201
    kill_together(cluster.nodes)
    run(node.folder, "recover", node.data_dir, "--yes", status=0)
    run(node.folder, "backup", node.folder / "backup", "--node", node.start().wait_ready().address, status=0)
    wait_until("the backup is noted", lambda: (node.data_dir / "last-backup").stat().st_size > 0)
    for path in (newest(node, "fence-*"), node.data_dir / "last-backup"):
        content = path.read_bytes()
        for harm in (flip, delete):
            harm(path)
            wait_until(f"{path} is as before", lambda: path.exists() and path.read_bytes() == content)
    assert metric(node, "coracle_disk_repairs_total") == 2  # the time of the backup is not checked first


def fill_history(cluster: Cluster, leader: Node) -> None:
    """Writes until each node has every kind of file, and is at rest."""

    def has_all() -> bool:
        assert leader.put("large", LARGE).status in (200, 201)
        return all(any(node.data_dir.glob(pattern)) for node in cluster.nodes for pattern in FILES)

    wait_until("each node has every kind of file", has_all, PASS_DEADLINE_S)
    assert leader.put("large", "{}").status == 200
    wait_same(cluster.nodes)
    wait_scrubbed(cluster.nodes)


@pytest.mark.long
@pytest.mark.limit_s(900)
@pytest.mark.parametrize("harm", [flip, zero, cut, delete])
@pytest.mark.parametrize("victims", ["single node", "leader, follower and standby in turn", "all voters at once"])
def test_each_kind_of_file_is_repaired(make_cluster: Maker, victims: str, harm: Callable[[Path], None]) -> None:
    options = [*SCRUBS, "--compact-bytes", "4000000"]
    cluster = make_cluster(1 if victims == "single node" else 3, options).start()
    leader, followers = cluster.wait_formed()
    voters = list(cluster.nodes)
    turns = [voters]
    if "standby" in victims:
        standby = cluster.new_node("s", options=["--standby"])
        cluster.nodes.append(standby.start().wait_ready())
        turns = [[leader], [followers[0]], [standby]]
    fill_history(cluster, leader)
    assert all(metric(node, "coracle_disk_repairs_total") == 0 for node in cluster.nodes)

    with Writer(voters) as writer:
        for nodes in turns:
            writer.wait_more()
            harmed = [(node, pattern, newest(node, pattern)) for node in nodes for pattern in FILES]
            for _, _, path in harmed:
                harm(path)
            needed = [(node, path) for node, pattern, path in harmed if pattern in ("log/0*", "snapshot/0*")]
            for node, path in needed:
                wait_until(f"{node} drops {path}", lambda: not path.exists(), PASS_DEADLINE_S)
            wait_scrubbed(nodes)
            for node, path in needed:
                assert not (node.data_dir / f"history/{path.name}.{path.parent.name}").exists()
            assert all("disk_repaired" in findings(node) for node in nodes)
        writer.wait_more()
    writer.check_kept(restart_and_compare(cluster, voters))


@pytest.mark.long
@pytest.mark.elections
@pytest.mark.parametrize("how", ["deleted", "emptied", "replaced"])
def test_a_lost_data_directory_still_ends_its_node(make_cluster: Maker, how: str) -> None:
    """Goal: the scrub makes no file there either, so the node can start again."""
    cluster = make_cluster(3, SCRUBS).start()
    leader, (node, _) = cluster.wait_formed()
    assert leader.put("kept", "{}").status == 201
    wait_same(cluster.nodes)
    node.expected_down = True
    node.pause()
    if how == "deleted":
        shutil.rmtree(node.data_dir)
    elif how == "emptied":
        for path in [path for path in node.data_dir.rglob("*") if path.is_file()]:
            path.unlink()
    else:
        shutil.copytree(node.data_dir.rename(node.folder / "moved"), node.data_dir)
    node.resume()
    assert node.exit_status() == 1 and node.logged("was deleted, moved or unmounted")
    node.start()
    cluster.wait_formed()
    assert ("items", "kept") in wait_same(cluster.nodes)


def delete_while_paused(node: Node, names: list[str]) -> None:
    node.pause()
    for path in (node.data_dir / name for name in names):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    node.resume()


@pytest.mark.long
@pytest.mark.parametrize("names", ["lock", "lock meta-1", "log", "snapshot", "lock log snapshot history meta-2"])
def test_a_deleted_lock_or_folder_is_made_again(make_cluster: Maker, names: str) -> None:
    """Method: the large writes need a new segment and a snapshot, which must not end the only node."""
    cluster = make_cluster(1, ["--compact-bytes", "4000000"]).start()
    node = cluster.wait_leader()
    take_snapshot(cluster, node)
    delete_while_paused(node, names.split())
    for number in range(20):
        assert node.put(f"{number % 2}", LARGE).status in (200, 201)
    for name in {"lock", "log", "snapshot"} & set(names.split()):
        node.wait_logged(f"repaired {name}/?: it was missing")
    wait_until("all is repaired", lambda: findings(node) & {"disk_damaged", "disk_repaired"} == {"disk_repaired"})
    with open(node.data_dir / "lock") as lock, pytest.raises(BlockingIOError):
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert not node.logged("was deleted, moved or unmounted")
    assert len(restart_and_compare(cluster)) == 3


@pytest.mark.long
def test_an_idle_follower_rebuilds_its_folders(make_cluster: Maker) -> None:
    cluster = make_cluster(3).start()
    leader, (node, _) = cluster.wait_formed()
    take_snapshot(cluster, leader)
    paths = [newest(node, "log/0*"), newest(node, "snapshot/0*")]
    delete_while_paused(node, ["lock", "log", "snapshot"])
    for path in paths:
        wait_repaired(node, path)
    assert ("items", "kept") in restart_and_compare(cluster)


@pytest.mark.long
@pytest.mark.parametrize("names", ["log", "snapshot", "lock meta-1 meta-2", "log snapshot meta-1 meta-2"])
def test_a_sole_node_outlives_what_it_does_not_rebuild(make_cluster: Maker, names: str) -> None:
    """Goal: nothing is made without a scrub, or without a meta file. The process has the last copy, and stays."""
    cluster = make_cluster(1, SCRUBS if "meta" in names else ["--scrub-interval", "off"]).start()
    node = cluster.wait_leader()
    take_snapshot(cluster, node)
    delete_while_paused(node, names.split())
    node.wait_logged("keeps running only because")
    assert not any((node.data_dir / name).exists() for name in names.split())
    assert '"kept"' in run(node.folder, "backup", "--stale", "--node", node.address, status=0).stdout
    node.kill()


@pytest.mark.long
@pytest.mark.skipif(NO_MOUNTS is not None, reason=str(NO_MOUNTS))
def test_an_unmounted_directory_is_not_made_anew(make_cluster: Maker, tmp_path: Path) -> None:
    mounts.enter_namespace()
    cluster = make_cluster(1, SCRUBS)
    node = cluster.nodes[0]
    node.data_dir = tmp_path / "disk"
    node.data_dir.mkdir()
    mounts.command("mount", "-t", "tmpfs", "tmpfs", node.data_dir)
    try:
        assert cluster.start().wait_leader().put("kept", "{}").status == 201
    finally:
        mounts.command("umount", "--lazy", node.data_dir)
    node.wait_logged("keeps running only because")
    assert not any(node.data_dir.iterdir()) and not node.logged("repaired")
    node.kill()


@pytest.mark.long
def test_two_nodes_never_share_a_directory(make_cluster: Maker) -> None:
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    second = cluster.new_node("b")
    second.data_dir, second.expected_down = node.data_dir, True
    node.pause()
    (node.data_dir / "lock").unlink()
    assert second.start().exit_status() == 1 and second.logged("is in use by another process")

    # An older release locks only the file.
    with open(node.data_dir / "lock", "x") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        node.resume()
        node.wait_logged("another process uses the data directory")
        node.wait_logged("was deleted, moved or unmounted")
        assert node.put("after", "{}").status == 507
    node.kill()


@pytest.mark.long
@pytest.mark.elections
def test_a_repair_waits_for_a_majority(make_cluster: Maker) -> None:
    """Method: the leader has an entry in its damaged segment that it cannot commit."""
    cluster = make_cluster(3, SCRUBS).start()
    leader, followers = cluster.wait_formed()
    assert leader.put("kept", "{}").status == 201
    kill_together(followers)
    with contextlib.suppress(TimeoutError):
        leader.put("open", "{}", timeout_s=0.5)
    segment = newest(leader, "log/0*")
    flip(segment)
    wait_until("the damage is reported", lambda: {"disk_damaged", "no_leader"} <= findings(leader))

    node, file = ("--node", leader.address), leader.folder / "FILE"
    said = " ".join(run(leader.folder, "status", *node, status=None).stdout.split())
    (advice,) = re.findall(r"If this lasts, run 'coracle ([^']*) FILE'", said)
    run(leader.folder, *advice.split(), file, *node, status=0)
    assert '"kept"' in file.read_text() and '"open"' not in file.read_text()
    run(leader.folder, "restore", "--check", file, status=0)
    assert not (leader.data_dir / "last-backup").exists()
    assert "--stale saves" in run(leader.folder, "backup", *node, status=1).stderr
    assert "excludes --keep" in run(leader.folder, "backup", "--stale", "--keep", 1, ".", *node, status=1).stderr

    followers[0].start()
    wait_repaired(leader, segment)
    followers[1].start()
    cluster.wait_formed()
    assert "disk_damaged" not in findings(leader)
    assert ("items", "kept") in restart_and_compare(cluster)


@pytest.mark.long
def test_a_new_follower_gets_the_snapshot_that_is_being_repaired(make_cluster: Maker) -> None:
    cluster = make_cluster(1, SCRUBS).start()
    leader = cluster.wait_leader()
    for number in range(20):
        assert leader.put(f"{number}", LARGE).status == 201
    take_snapshot(cluster, leader)
    snapshot = newest(leader, "snapshot/0*")
    flip(snapshot)
    follower = cluster.new_node("b")
    cluster.nodes.append(follower.start())
    wait_repaired(leader, snapshot)
    follower.wait_logged("installed the leader's snapshot")
    follower.wait_ready()
    assert len(restart_and_compare(cluster)) == 21


@pytest.mark.long
@pytest.mark.skipif(NO_MOUNTS is not None, reason=str(NO_MOUNTS))
def test_a_repair_waits_for_space_and_writes_go_on(make_cluster: Maker, tmp_path: Path) -> None:
    """Method: a small file system has no room for a snapshot."""
    mounts.enter_namespace()
    with mounts.Tmpfs(tmp_path / "disk", 64) as disk:
        cluster = make_cluster(1, SCRUBS)
        node = cluster.nodes[0]
        node.data_dir = disk.point / "data"
        cluster.start().wait_leader()
        for number in range(5):
            assert node.put(f"{number}", LARGE).status == 201
        wait_until("it has a spare", (node.data_dir / "log/spare").exists)
        (disk.point / "ballast").write_bytes(bytes(disk.free_bytes - 1_000_000))
        wait_until("it sees that", lambda: metric(node, "coracle_disk_free_bytes") < 2_000_000)
        segment = newest(node, "log/0*")
        flip(segment)
        flip(node.data_dir / "meta-1")
        wait_repaired(node, node.data_dir / "meta-1")
        node.wait_logged(f"{segment.name} is damaged")
        passes = metric(node, "coracle_scrubs_total")
        wait_until("two more passes", lambda: metric(node, "coracle_scrubs_total") >= passes + 2)
        assert "disk_damaged" in findings(node) and node.put("meanwhile", "{}").status == 201
        (disk.point / "ballast").unlink()
        wait_repaired(node, segment)
        assert len(restart_and_compare(cluster)) == 6
        node.stop()


class Ramfs(mounts.Mount):
    def mount(self) -> None:
        mounts.command("mount", "-t", "ramfs", "ramfs", self.point)


@pytest.mark.long
@pytest.mark.skipif(NO_MOUNTS is not None, reason=str(NO_MOUNTS))
def test_a_file_system_without_direct_reads_and_without_a_size(make_cluster: Maker, tmp_path: Path) -> None:
    mounts.enter_namespace()
    with Ramfs(tmp_path / "disk") as disk:
        cluster = make_cluster(1, SCRUBS)
        node = cluster.nodes[0]
        node.data_dir = disk.point / "data"
        assert cluster.start().wait_leader().put("kept", "{}").status == 201
        flip(newest(node, "log/0*"))
        wait_scrubbed([node])
        assert metric(node, "coracle_disk_repairs_total") == 1
        assert len(restart_and_compare(cluster)) == 1
        node.stop()


@pytest.mark.long
@pytest.mark.skipif(NO_MOUNTS is not None, reason=str(NO_MOUNTS))
def test_damage_beneath_the_page_cache_is_found(make_cluster: Maker, tmp_path: Path) -> None:
    """Method: a byte of the file system's image changes, while the kernel still has the snapshot in memory."""
    mounts.enter_namespace()
    with mounts.Ext4(tmp_path / "disk", 128) as disk:
        cluster = make_cluster(1, [*SCRUBS, "--history", "off"])
        node = cluster.nodes[0]
        node.data_dir = disk.point / "data"
        cluster.start().wait_leader()
        take_snapshot(cluster, node)
        snapshot = newest(node, "snapshot/0*")
        content = snapshot.read_bytes()
        offset = disk.image.read_bytes().index(content)
        with open(disk.image, "r+b", buffering=0) as image:
            os.pwrite(image.fileno(), b"?", offset)
            os.fsync(image.fileno())
        wait_repaired(node, snapshot)
        restart_and_compare(cluster)
        node.stop()


@pytest.mark.long
@pytest.mark.skipif(NO_STRACE is not None, reason=str(NO_STRACE))
def test_a_file_that_cannot_be_read_is_replaced(make_cluster: Maker) -> None:
    cluster = make_cluster(1, SCRUBS)
    strace.without_leak_check(cluster.nodes)
    node = cluster.start().wait_leader()
    assert node.put("kept", "{}").status == 201
    segment = newest(node, "log/0*")
    with strace.tampering(node, "pread64:error=EIO", [segment]):
        wait_repaired(node, segment)
    assert node.logged(f"cannot read log/0+1: {strace.EIO_TEXT}")
    assert len(restart_and_compare(cluster)) == 1


@pytest.mark.long
@pytest.mark.limit_s(900)
@pytest.mark.skipif(NO_STRACE is not None, reason=str(NO_STRACE))
@pytest.mark.parametrize("call", ["pwrite64", "fdatasync", "fsync", "renameat", "unlinkat"])
def test_a_kill_at_each_call_of_a_repair(make_cluster: Maker, call: str) -> None:
    """Goal: the node then starts with all writes, or refuses for the same damage as before the repair."""
    for number in range(1, 50):
        cluster = make_cluster(1, [*SCRUBS, "--history", "off"])
        strace.without_leak_check(cluster.nodes)
        node = cluster.start().wait_leader()
        assert node.put("kept", "{}").status == 201
        wait_until("it has a spare", (node.data_dir / "log/spare").exists)
        segment = newest(node, "log/0*")
        node.expected_down = True
        with strace.tampering(node, f"{call}:{strace.KILL}:when={number}", strace.data_paths(node)):
            flip(segment)
            wait_until("it is killed or repaired", lambda: not node.is_running or node.logged("scrub: repaired"))
        was_killed = not node.is_running
        node.kill()
        if any(node.data_dir.glob("snapshot/0*")) and newest(node, "log/0*") != segment:
            assert list(documents(node.start().wait_ready())) == [("items", "kept")]
        else:
            assert node.start_to_fail() == 1 and node.logged(f"{segment.name} is damaged")
        make_cluster.end(cluster)
        if not was_killed:
            break
    assert number > 1 and not was_killed


@pytest.mark.long
@pytest.mark.limit_s(SCRUB_S + 600)
def test_writes_and_compaction_are_no_damage(make_cluster: Maker, measured: Callable[[str], None]) -> None:
    """Method: CORACLE_SCRUB_SECONDS of writes. Snapshots and segments come and go, also in the history."""
    options = ["--scrub-interval", "5s", "--compact-bytes", "4000000", "--history-bytes", "50000000"]
    cluster = make_cluster(3, options).start()
    cluster.wait_formed()
    end = time.monotonic() + SCRUB_S

    def segments() -> int:
        return int(newest(cluster.nodes[0], "log/0*").name, 16)

    def passes() -> list[int]:
        return [int(metric(node, "coracle_scrubs_total")) for node in cluster.nodes]

    with Load(cluster.nodes, clients=1) as load:
        while time.monotonic() < end or segments() < 4 or min(passes()) < 2:
            load.resume()
            put_until_accepted(cluster.nodes, "large", LARGE)
            load.wait_more()
            load.pause()
            time.sleep(0.5)
        put_until_accepted(cluster.nodes, "barrier", "{}")
        load.check(wait_same(cluster.nodes))
        load.resume()
    assert [node for node in cluster.nodes if node.logged("scrub:")] == []
    measured(f"{load.acknowledged} writes in {segments()} segments; {passes()} scrubs found no damage")


def test_the_interval_needs_a_unit_and_a_disk(tmp_path: Path) -> None:
    assert "or off" in run(tmp_path, "serve", "--scrub-interval", "24", status=2).stderr
    assert "keeps nothing on disk" in run(tmp_path, "serve", "--temporary", "--scrub-interval", "1h", status=2).stderr
