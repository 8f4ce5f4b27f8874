"""The history on a real node's disk: its bounds, what the node says of it, damage, and a disk that fills."""

import json
import os
import shutil

import mounts
import pytest
from client import wait_until
from monitoring import parse
from process import run

MIB = 1 << 20
SEGMENT_BYTES = 16 * MIB
OPTIONS = ["--compact-bytes", "4000000"]
FILLING = "x" * 900_000
REASON = mounts.why_not()


def write(node, megabytes):
    """Replaces one document again and again, so that only the log grows. Returns the last revision."""
    with node.connect() as connection:
        for number in range(megabytes * MIB // len(FILLING)):
            body = f'{{"n":{number},"filling":"{FILLING}"}}'
            answer = connection.request("PUT", "/v1/collections/items/a", body, {"Prefer": "return=minimal"})
            assert answer.status // 100 == 2, answer
    return int(answer.header("etag").strip('"'))


def kept(node, suffix=None):
    return sorted((node.data_dir / "history").glob(f"*.{suffix}" if suffix else "*"))


def wait_history(node, what, condition):
    return wait_until(what, lambda: (history := node.view()["history"]) and condition(history) and history)


def inspect(node):
    return json.loads(run(node.folder, "inspect", "--json", node.data_dir).stdout)


def restart(node, *options):
    if node.is_running:
        assert node.stop() == 0
    node.options = [*OPTIONS, *options]
    node.start().wait_ready()


@pytest.fixture
def node(make_cluster):
    """A node with a segment in its history."""
    leader, _ = make_cluster(1, OPTIONS).start().wait_formed()
    write(leader, 24)
    wait_until("a segment has moved", lambda: kept(leader, "log"))
    return leader


def test_the_history_is_reported_and_expires(node):
    """Goal: the API, the metrics, `status` and `inspect` show the history, and an idle node deletes it in time."""
    history = wait_history(node, "it is measured", lambda it: it["bytes"] > SEGMENT_BYTES and it["since"])
    assert history["seconds"] == 86400 and history["bytes_max"] > 0
    metrics = parse(node.get("/metrics").body.decode())[1]
    assert metrics["coracle_history_bytes", ()] > SEGMENT_BYTES
    (shown,) = json.loads(run(node.folder, "status", "--node", node.address, "--output", "json").stdout)["nodes"]
    assert shown["history_bytes"] > SEGMENT_BYTES and shown["history_reach_s"] >= history["reach_s"]
    last = node.view()["commit"]
    assert node.stop() == 0
    found = inspect(node)
    assert found["sound"] and found["history"]["revisions"] == [{"first": 0, "last": last}]

    restart(node, "--history", "1s")
    wait_until("it has expired", lambda: not kept(node, "log") and not kept(node, "snapshot"))


def test_bytes_cut_it_short_and_off_deletes_it(node):
    restart(node, "--history-bytes", str(8 * MIB))
    wait_history(node, "it is cut", lambda it: it["limited_by"] == "bytes" and it["bytes"] <= 8 * MIB)
    node.wait_logged("the history has reached its limit of 8.4 MB")
    restart(node, "--history", "off")
    wait_until("nothing is left", lambda: not kept(node))
    assert node.view()["history"] is None and b"coracle_history" not in node.get("/metrics").body


def test_the_moment_before_a_drop_stays_beyond_the_bytes(node):
    """Goal: the node recognises the drop by itself, and still knows of it after a restart with a lower bound."""
    assert node.put("oar", "{}", "items").status == 201
    assert node.request("DELETE", "/v1/collections/items?drop=true").status == 204
    before = node.view()["commit"] - 1
    write(node, 2 * SEGMENT_BYTES // MIB)
    restart(node, "--history-bytes", str(MIB))
    wait_history(node, "it is measured", lambda it: it["bytes_max"] == MIB and it["bytes"] > SEGMENT_BYTES)
    assert node.stop() == 0
    assert inspect(node)["history"]["revisions"][0]["first"] <= before


@pytest.mark.long
def test_damage_does_not_stop_the_node(node):
    """Goal: a node starts with damaged files in its history, or a file in the folder's place, and says so. The folder
    may be deleted while it runs."""
    folder = node.data_dir / "history"
    assert node.stop() == 0
    for path in kept(node):
        with open(path, "r+b") as file:
            file.write(b"damage")
    os.mkfifo(folder / f"{99:016x}.times")
    (folder / "notes.txt").write_text("not the node's")
    found = inspect(node)
    assert not found["next_start"]["refused"] and "harmless to the node" in found["damage"][0]
    restart(node)
    node.wait_logged("the history may have a gap: history/0000000000000001.log is damaged")
    wait_until("the damaged files are deleted", lambda: not kept(node, "log"))
    assert (folder / "notes.txt").exists()

    shutil.rmtree(folder)
    wait_until("the history starts again", lambda: kept(node, "times"))
    assert node.stop() == 0
    shutil.rmtree(folder)
    folder.write_text("no folder")
    restart(node)
    node.wait_logged("the history may have a gap: cannot list history")
    assert node.put("b", "{}").status == 201


@pytest.mark.parametrize("value", ["24", "1w", "h", "-1h", "3651d", "99999999999999999999"])
def test_a_wrong_duration_is_rejected(tmp_path, value):
    assert "is not a duration with a unit" in run(tmp_path, "serve", f"--history={value}", status=2).stderr


@pytest.mark.skipif(REASON is not None, reason=str(REASON))
@pytest.mark.long
def test_the_history_goes_first_when_the_disk_fills(make_cluster, tmp_path, measured):
    """Goal: no write gets 507 because of the history, though its bound exceeds the disk. When another program needs
    the space, even an idle node gives it up."""
    megabytes = 160
    mounts.enter_namespace()
    cluster = make_cluster(1, [*OPTIONS, "--history-bytes", str(1 << 40)])
    (node,) = cluster.nodes
    with mounts.Tmpfs(tmp_path / "disk", megabytes) as disk:
        node.data_dir = disk.point / "data"
        try:
            cluster.start().wait_formed()
            write(node, 2 * megabytes)
            history = wait_history(node, "it has given way", lambda it: it["limited_by"] == "disk")
            assert kept(node, "log") and not node.logged("the disk is full")
            node.wait_logged("the disk is nearly full, so the history is cut shorter")
            for number in range(megabytes):
                wait_until("a tenth is free", lambda: disk.free_bytes >= megabytes * MIB // 10 or not kept(node, "log"))
                if not kept(node, "log"):
                    break
                (disk.point / f"other-{number}").write_bytes(bytes(15 * MIB))
            write(node, 48)
            measured(f"{2 * megabytes} MiB written to a disk of {megabytes}; the history had {history['bytes'] // MIB}")
        finally:
            cluster.kill_all()
