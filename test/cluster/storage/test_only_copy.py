"""Goal: while memory is its only sound copy, a node acknowledges nothing that it cannot store, and neither exits
without need nor in silence. Method: files are harmed under running nodes. A read-only folder, a full file system or
strace then hinders the repair."""

import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import mounts
import pytest
import strace
from client import wait_until
from cluster import Maker
from documents import documents, put_until_accepted
from node import Node
from process import kill_together, run

LARGE = '{"pad":"%s"}' % ("x" * 900_000)
REMEDY = "ERROR .*not repaired yet.*coracle backup --stale --tokens FILE"
POSTINST = Path(__file__).resolve().parents[3] / "packaging/debian/postinst"
NO_MOUNTS, NO_STRACE = mounts.why_not(), strace.why_not()
needs_mounts = pytest.mark.skipif(NO_MOUNTS is not None, reason=str(NO_MOUNTS))
needs_strace = pytest.mark.skipif(NO_STRACE is not None, reason=str(NO_STRACE))


def segments(node: Node) -> list[Path]:
    return sorted(node.data_dir.glob("log/0*"))


def flip(path: Path, offset: int) -> None:
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def start_with_a_document(make_cluster: Maker, *options: str) -> Node:
    cluster = make_cluster(1, list(options))
    strace.without_leak_check(cluster.nodes)
    node = cluster.start().wait_leader()
    assert node.put("kept", "{}").status == 201
    return node


@contextlib.contextmanager
def without_snapshots(node: Node) -> Iterator[None]:
    """The node must have started after mounts.enter_namespace()."""
    folder = node.data_dir / "snapshot"
    mounts.command("mount", "--bind", "-o", "ro", folder, folder)
    try:
        yield
    finally:
        mounts.command("umount", "--lazy", folder)


def saves_documents(node: Node) -> bool:
    return '"kept"' in run(node.folder, "backup", "--stale", "--node", node.address, status=0).stdout


def ids_after_restart(node: Node) -> set[str]:
    node.kill()
    return {document_id for _, document_id in documents(node.start().wait_ready())}


@pytest.mark.long
@needs_mounts
def test_a_deleted_log_without_space_for_its_repair_takes_no_writes(make_cluster: Maker, tmp_path: Path) -> None:
    mounts.enter_namespace()
    with mounts.Tmpfs(tmp_path / "disk", 64) as disk:
        cluster = make_cluster(1, ["--history", "off"])
        node = cluster.nodes[0]
        node.data_dir = disk.point / "data"
        cluster.start().wait_leader()
        for number in range(5):
            assert node.put(f"{number}", LARGE).status == 201
        wait_until("it has a spare", (node.data_dir / "log/spare").exists)
        (disk.point / "ballast").write_bytes(bytes(disk.free_bytes - 1_000_000))
        segments(node)[-1].unlink()

        node.wait_logged(REMEDY)
        refused = node.put("refused", "{}")
        assert refused.status == 507 and b"backup --stale" in refused.body
        assert node.request("DELETE", "/v1/collections/items/0").status == 507

        (disk.point / "ballast").unlink()
        put_until_accepted([node], "later", "{}")
        node.wait_logged("scrub: repaired log/0")
        assert ids_after_restart(node) == {"0", "1", "2", "3", "4", "later"}
        node.stop()


@pytest.mark.long
@needs_mounts
def test_a_leader_that_cannot_store_hands_over(make_cluster: Maker) -> None:
    mounts.enter_namespace()
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    assert leader.put("kept", "{}").status == 201
    with without_snapshots(leader):
        segments(leader)[-1].unlink()
        leader.wait_logged("transferred leadership to .*damaged files cannot be repaired")
        put_until_accepted(followers, "later", "{}")
    leader.wait_logged("scrub: repaired log/0")
    assert ids_after_restart(leader) == {"kept", "later"}


@pytest.mark.long
@needs_mounts
def test_a_repair_that_cannot_write_is_tried_again(make_cluster: Maker) -> None:
    mounts.enter_namespace()
    node = start_with_a_document(make_cluster, "--scrub-interval", "1s")
    with without_snapshots(node):
        flip(segments(node)[-1], 600)
        node.wait_logged("cannot repair the damaged files yet: .*Read-only file system")
        node.wait_logged(REMEDY)
        assert saves_documents(node) and node.put("meanwhile", "{}").status == 201
    node.wait_logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept", "meanwhile"}


@pytest.mark.long
@needs_mounts
@needs_strace
def test_a_failed_sync_of_the_log_is_not_retried_and_ends_nothing(make_cluster: Maker) -> None:
    """Method: only the first sync fails, so a retry would let the write succeed."""
    mounts.enter_namespace()
    node = start_with_a_document(make_cluster, "--scrub-interval", "1s")
    with without_snapshots(node):
        flip(segments(node)[-1], 600)
        node.wait_logged(REMEDY)
        with strace.tampering(node, "fdatasync:error=EIO:when=1", segments(node)):
            with contextlib.suppress(TimeoutError):
                assert node.put("unknown", "{}", timeout_s=1).status != 201
            node.wait_logged("cannot sync log/0.*writes nothing more")
    node.wait_logged("the disk takes no writes")
    assert node.put("refused", "{}").status in (503, 507) and saves_documents(node)
    assert node.stop() == 1 and node.logged("will not start again")


@pytest.mark.long
@pytest.mark.parametrize("interval", ["24h", "off"])
def test_a_deleted_older_segment_is_noticed_without_a_pass(make_cluster: Maker, interval: str) -> None:
    node = start_with_a_document(make_cluster, "--scrub-interval", interval)
    while len(segments(node)) < 2:
        assert node.put("large", LARGE).status in (200, 201)
    segments(node)[0].unlink()
    node.wait_logged("scrub: repaired log/0+1")
    assert ids_after_restart(node) == {"kept", "large"}


def test_a_copy_in_the_place_of_the_open_segment_is_noticed(make_cluster: Maker) -> None:
    node = start_with_a_document(make_cluster)
    (segment,) = segments(node)
    Path(shutil.copy(segment, node.folder / "copy")).rename(segment)
    assert node.put("later", "{}").status == 201
    node.wait_logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept", "later"}


def test_a_stop_repairs_a_file_that_was_deleted_a_moment_ago(make_cluster: Maker) -> None:
    node = start_with_a_document(make_cluster)
    segments(node)[-1].unlink()
    assert node.stop() == 0 and node.logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept"}


def test_a_stop_repairs_a_folder_that_was_deleted_a_moment_ago(make_cluster: Maker) -> None:
    node = start_with_a_document(make_cluster)
    shutil.rmtree(node.data_dir / "log")
    assert node.stop() == 0 and node.logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept"}


@pytest.mark.parametrize("stops_at_once", [True, pytest.param(False, marks=pytest.mark.long)])
def test_an_old_copy_in_the_place_of_the_log_loses_no_write(make_cluster: Maker, stops_at_once: bool) -> None:
    node = start_with_a_document(make_cluster)
    copy = shutil.copytree(node.data_dir / "log", node.folder / "copy")
    copied = {path.name: path.read_bytes() for path in copy.iterdir()}
    assert node.put("later", "{}").status == 201
    node.pause()
    shutil.rmtree(node.data_dir / "log")
    copy.rename(node.data_dir / "log")
    node.resume()
    if stops_at_once:
        assert node.stop() == 0
    node.wait_logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept", "later"}
    assert {path.name: path.read_bytes() for path in (node.data_dir / "log.replaced-1").iterdir()} == copied


@pytest.mark.parametrize(
    "large_n, later_n", [(0, 0), (0, 5), pytest.param(20, 5, marks=pytest.mark.long)], ids=["idle", "busy", "older"]
)
def test_an_old_copy_over_the_log_loses_no_write(make_cluster: Maker, large_n: int, later_n: int) -> None:
    """Method: the files keep their identities and sizes. Large writes move the log to its next segment first."""
    node = start_with_a_document(make_cluster)
    copied = {path: path.read_bytes() for path in segments(node)}
    ids = ["missing", *(f"large{n}" for n in range(large_n)), *(f"later{n}" for n in range(later_n))]
    for id in ids[:1 + large_n]:
        assert node.put(id, "{}" if id == "missing" else LARGE).status == 201
    node.pause()
    for path, content in copied.items():
        path.write_bytes(content)
    time.sleep(0.02)  # The node looks before a write, but at most every 10 ms.
    node.resume()
    for id in ids[1 + large_n:]:
        assert node.put(id, "{}").status == 201
    assert node.stop() == 0 and node.logged("its last entries were overwritten")
    assert ids_after_restart(node) == {"kept", *ids}


@pytest.mark.long
def test_a_truncated_open_segment_is_noticed(make_cluster: Maker) -> None:
    node = start_with_a_document(make_cluster)
    os.truncate(segments(node)[-1], 0)
    assert node.put("later", "{}").status == 201
    node.wait_logged("scrub: repaired log/0")
    assert ids_after_restart(node) == {"kept", "later"}


@pytest.mark.long
@needs_mounts
@pytest.mark.parametrize("is_mended", [True, False])
def test_a_folder_that_cannot_be_made_again_is_damage(make_cluster: Maker, tmp_path: Path, is_mended: bool) -> None:
    """Method: the file system has no inode for the folder."""
    mounts.enter_namespace()
    with mounts.Tmpfs(tmp_path / "disk", 64) as disk:
        cluster = make_cluster(1)
        node = cluster.nodes[0]
        node.data_dir = disk.point / "data"
        assert cluster.start().wait_leader().put("kept", "{}").status == 201
        wait_until("it has a spare", (node.data_dir / "log/spare").exists)
        node.pause()
        (node.data_dir / "log").rename(disk.point / "moved")
        usage = os.statvfs(disk.point)
        mounts.command("mount", "-o", f"remount,nr_inodes={usage.f_files - usage.f_ffree}", disk.point)
        node.resume()

        node.wait_logged(REMEDY)
        assert node.put("refused", "{}").status == 507 and saves_documents(node)
        assert b'"storage":"full","files":"damaged"' in node.get("/v1/cluster").body
        if is_mended:
            mounts.command("mount", "-o", "remount,nr_inodes=1000", disk.point)
            assert node.stop() == 0 and ids_after_restart(node) == {"kept"}
            node.stop()
        else:
            assert node.stop() == 1 and node.logged("will not start again")
        assert not node.logged("was deleted, moved or unmounted")


def test_a_stop_tells_that_the_directory_was_emptied(make_cluster: Maker) -> None:
    node = start_with_a_document(make_cluster)
    node.pause()
    for path in node.data_dir.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    node.resume()
    assert node.stop() == 1 and node.logged("ERROR .*data is gone")
    assert not any(node.data_dir.iterdir())


@needs_mounts
def test_a_stop_that_abandons_a_repair_tells_that_the_next_start_fails(make_cluster: Maker) -> None:
    mounts.enter_namespace()
    node = start_with_a_document(make_cluster, "--scrub-interval", "1s")
    with without_snapshots(node):
        flip(segments(node)[-1], 600)  # in the first frame
        node.wait_logged(REMEDY)
        assert node.stop() == 1 and node.logged("will not start again")
    assert node.start_to_fail() == 1


@needs_mounts
def test_a_stop_that_abandons_a_repair_tells_that_the_next_start_loses_writes(make_cluster: Maker) -> None:
    """Method: the last frame is zeroed, so a start takes the log for a shorter one."""
    mounts.enter_namespace()
    node = start_with_a_document(make_cluster, "--scrub-interval", "1s")
    shorter_log = segments(node)[-1].read_bytes()
    assert node.put("last", "{}").status == 201
    with without_snapshots(node):
        with segments(node)[-1].open("r+b") as segment:
            segment.write(shorter_log)
        node.wait_logged(REMEDY)
        assert node.stop() == 1 and node.logged("can start again, but its log has lost the newest entries")
    assert ids_after_restart(node) == {"kept"}


@pytest.mark.deadlines
def test_a_second_signal_ends_a_repair(make_cluster: Maker) -> None:
    """Method: the snapshot waits for an entry that the leader cannot commit."""
    leader, followers = make_cluster(3).start().wait_formed()
    for follower in followers:
        follower.pause()
    with contextlib.suppress(TimeoutError):
        leader.put("open", "{}", timeout_s=0.2)
    wait_until("the entry is in the log", lambda: b"open" in segments(leader)[-1].read_bytes())
    segments(leader)[-1].unlink()
    leader.wait_logged("scrub: log/0+1 is missing")
    leader.terminate()
    leader.wait_logged("stops when it has repaired")
    assert leader.stop() == 143 and leader.logged("may not start again")
    kill_together(followers)


@needs_mounts
def test_the_package_does_not_restart_a_damaged_node(tmp_path: Path) -> None:
    """Method: the script finds only stand-ins for systemd's commands, and a /run of its own."""
    stand_ins = {
        "deb-systemd-helper": "",
        "deb-systemd-invoke": f'echo "$*" >>{tmp_path}/invoked',
        "systemctl": """case $* in
            list-units*) echo coracle@a.service; echo coracle@b.service ;;
            show*coracle@b.service) echo 'follower of a' ;;
            show*) echo 'do not restart: its files are damaged or missing; leader' ;;
            *is-enabled*) exit 1 ;;
            esac""",
    }
    for name, text in stand_ins.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    script = 'mount -t tmpfs run /run && mkdir -p /run/systemd/system && PATH=$1 /bin/sh "$2" abort-upgrade 0.9.0'
    said = subprocess.run(
        ["unshare", "--mount", "sh", "-c", script, "sh", tmp_path, POSTINST], capture_output=True, text=True, check=True
    )
    assert (tmp_path / "invoked").read_text() == "restart coracle@b.service\n"
    assert "coracle.service keeps running" in said.stderr and "coracle@a.service keeps running" in said.stderr
