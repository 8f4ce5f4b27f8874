"""One collection fills a small file system, beside data that must stay. Dropping it must bring writes back. A file
system may also run out of inodes, where more space is no remedy."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Iterator

import mounts
import pytest
from client import DEADLINE_S, document_path, request_following, wait_until
from cluster import Cluster, Maker
from documents import put_until_accepted
from node import Node
from process import run
from related import refer, send

REASON = mounts.why_not()
pytestmark = pytest.mark.skipif(REASON is not None, reason=str(REASON))

MEGABYTE = json.dumps({"text": "x" * 1_000_000})
KEPT = 20  # documents of a megabyte: more than a segment, so more than a full disk has free by chance
DISK_MIB = 110  # a fifth of it holds those
HINT = "Dropping the largest collection, logs, is also enough."


@contextlib.contextmanager
def started(make_cluster: Maker, folder: Path, sizes_mib: list[int]) -> Iterator[Cluster]:
    """A cluster with a node on a disk of each size."""
    mounts.enter_namespace()
    cluster = make_cluster(len(sizes_mib), ["--expect", str(len(sizes_mib))])
    with contextlib.ExitStack() as stack:
        for node, mib in zip(cluster.nodes, sizes_mib):
            node.data_dir = stack.enter_context(mounts.Tmpfs(folder / f"disk-{node.name}", mib)).point / "data"
        stack.callback(cluster.kill_all)
        cluster.start().wait_formed()
        yield cluster
        make_cluster.end(cluster)


def advice(node: Node) -> str:
    findings = node.view()["health"]["findings"]
    return "".join(finding["text"] for finding in findings if finding["code"] == "no_space_for_snapshot")


def store(node: Node, collection: str, number: int) -> bool:
    """Follows redirects, since the first leader whose disk is full transfers its leadership."""
    path = document_path(collection, str(number))
    answer = request_following(node, "PUT", path, MEGABYTE, {"Prefer": "return=minimal"}, DEADLINE_S)
    assert answer.status in (200, 201, 204, 507), answer
    return answer.status != 507


def fill(cluster: Cluster, collection: str, count_max: int = 400) -> int:
    """Returns how many documents were stored. No node lags, so that all begin their segments alike."""

    def all_have_stored() -> bool:
        return len({member["match"] for member in cluster.wait_leader().view()["members"]}) == 1

    for number in range(count_max):
        if not store(cluster.wait_leader(), collection, number):
            return number
        wait_until("all have stored it", all_have_stored, every_s=0.002)
    return count_max


def storage_states(cluster: Cluster) -> set[str]:
    return {member["storage"] for member in cluster.wait_leader().view()["members"]}


def have_hint(nodes: list[Node]) -> bool:
    return all(HINT in advice(node) for node in nodes)


def fill_until_hint(cluster: Cluster, nodes: list[Node]) -> None:
    """Fills the disks again if they have space. A node may have overestimated its queued writes, or it was writing a
    snapshot when it refused a write."""

    def attempt() -> bool:
        if storage_states(cluster) == {"ok"}:
            fill(cluster, "logs")
        return have_hint(nodes)

    wait_until("they name the collection", attempt)


def drop_and_check(cluster: Cluster) -> None:
    drop = "DELETE", "/v1/collections/logs?drop=true"
    wait_until("it is dropped", lambda: cluster.wait_leader().request(*drop).status == 204)
    check_recovered(cluster)


def check_recovered(cluster: Cluster) -> None:
    put_until_accepted(cluster.nodes, "order", "{}")
    wait_until("none is full", lambda: storage_states(cluster) == {"ok"})
    for node in cluster.nodes:
        assert len(node.get("/v1/collections/keep?fields=id").json()) == KEPT


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.long)])
def test_a_drop_brings_writes_back(make_cluster: Maker, tmp_path: Path, size: int) -> None:
    """Goal: it does so again when the disk fills a second time, and the nodes restart before the drop."""
    with started(make_cluster, tmp_path, [DISK_MIB] * size) as cluster:
        assert fill(cluster, "keep", KEPT) == KEPT
        assert fill(cluster, "logs") > 40
        fill_until_hint(cluster, cluster.nodes)
        assert HINT in cluster.wait_leader().put("refused", "{}").json()["detail"]
        token = cluster.wait_leader().request("POST", "/v1/tokens", '{"name":"w","may":"watch"}').json()["token"]
        watched = cluster.wait_leader().get("/v1/cluster", headers={"Authorization": f"Bearer {token}"}).body
        assert b"no_space_for_snapshot" in watched and b"collection, logs" not in watched
        drop_and_check(cluster)

        assert fill(cluster, "logs") > KEPT
        fill_until_hint(cluster, cluster.nodes)
        cluster.kill_all()
        cluster.start().wait_formed()
        wait_until("they name the collection again", lambda: have_hint(cluster.nodes))
        drop_and_check(cluster)


def test_references_do_not_bar_the_way_out(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: a full disk lets you remove the references that forbid the drop, but declare none."""
    with started(make_cluster, tmp_path, [64]) as cluster:
        (node,) = cluster.nodes
        send(node, "PUT", "logs/a", 201, {})
        send(node, "PUT", "alerts/1", 201, {"first": "a", "last": "a"})
        for field in ("first", "last"):
            refer(node, "alerts", field, "logs", "refuse")
        fill(cluster, "logs")
        wait_until("it names the references", lambda: HINT + " First remove the references" in advice(node))
        send(node, "PUT", "alerts/references/first?to=logs&on_delete=null", 507)
        for field in ("first", "last"):
            send(node, "DELETE", "logs?drop=true", 409)
            send(node, "DELETE", f"alerts/references/{field}", 204)
        send(node, "DELETE", "logs?drop=true", 204)
        put_until_accepted(cluster.nodes, "order", "{}")


def test_many_writers_and_collections_and_a_crash_after_the_drop(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: queued writes do not take the kept space, and the largest collection is found behind many others."""
    with started(make_cluster, tmp_path, [DISK_MIB]) as cluster:
        (node,) = cluster.nodes
        for number in range(100):
            assert node.put("1", "{}", f"a{number}").status == 201
        fill(cluster, "keep", KEPT)
        with ThreadPoolExecutor(8) as pool:
            assert not all(list(pool.map(lambda number: store(node, "logs", number), range(100))))
        fill_until_hint(cluster, [node])
        assert node.request("DELETE", "/v1/collections/logs?drop=true").status == 204
        node.kill()
        cluster.start().wait_formed()
        check_recovered(cluster)


@pytest.mark.long
def test_followers_that_are_fuller_than_their_leader(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: they stop the leader's writes, and still store the drop."""
    with started(make_cluster, tmp_path, [400, DISK_MIB, DISK_MIB]) as cluster:
        roomy, *small = cluster.nodes
        cluster.make_leader(roomy)
        fill(cluster, "keep", KEPT)
        fill(cluster, "logs")
        fill_until_hint(cluster, small)
        drop_and_check(cluster)


@pytest.mark.long
def test_a_full_follower_keeps_appending(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: it stores the others' writes in its kept space, and does not call itself healthy when that is gone."""
    with started(make_cluster, tmp_path, [400, 400, DISK_MIB]) as cluster:
        roomy, _, small = cluster.nodes
        cluster.make_leader(roomy)
        assert fill(cluster, "keep", KEPT) + fill(cluster, "logs", 70) == 90  # in the last of six segments
        small.wait_logged("the disk is full")
        assert HINT not in advice(small) and not small.logged("has free space again")


@pytest.mark.parametrize("kept", [0, 30])
def test_no_space_is_kept_for_nothing_or_for_too_much(make_cluster: Maker, tmp_path: Path, kept: int) -> None:
    """Goal: without other data, or with more than a fifth of the volume, the log gets all six segments that fit."""
    with started(make_cluster, tmp_path, [DISK_MIB]) as cluster:
        assert fill(cluster, "keep", kept) + fill(cluster, "logs") > 5 * 16


@pytest.mark.parametrize("disk_mib", [1000, 44])
def test_no_free_inodes(make_cluster: Maker, tmp_path: Path, disk_mib: int) -> None:
    """Goal: the error, the status and the log name the cause, and its remedy works."""
    with started(make_cluster, tmp_path, [disk_mib]) as cluster:
        (node,) = cluster.nodes
        disk = node.data_dir.parent
        assert store(node, "logs", 0)
        mounts.command("mount", "-o", "remount,nr_inodes=100", disk)
        with pytest.raises(OSError):
            for number in range(100):
                (disk / f"other{number}").touch()
        fill(cluster, "logs")
        detail = node.put("refused", "{}").json()["detail"]
        for text in (detail, run(tmp_path, "status", "--node", node.address).stdout):
            assert "no free inodes" in " ".join(text.split()) and "Add " not in text
        node.wait_logged("the disk is full: .*no free inodes")
        for file in disk.glob("other*"):
            file.unlink()
        mounts.command("mount", "-o", "remount,size=1000m", disk)  # The small disk lacks space too.
        put_until_accepted([node], "order", "{}")
