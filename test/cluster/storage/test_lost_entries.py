"""Goal: a node whose log lacks an entry that its commit file names never helps to drop that entry, and `coracle status`
says how the cluster continues. Method: zeros over a stopped node's last write, and copies of running nodes. The
simulator has these faults too, and test_offline.py has the sole voter."""

import json
import re
import shutil
import struct

import pytest
from client import wait_until
from documents import wait_same
from members.test_standby import add_standby, wait_copied
from process import kill_together, run
from recovery.test_offline import inspect_json

pytestmark = pytest.mark.elections


def wait_noted(node, revision):
    def noted():
        return struct.unpack_from("<Q", (node.data_dir / "commit").read_bytes().ljust(48, b"\0"), 40)[0]

    wait_until(f"{node} notes the commit", lambda: (node.data_dir / "commit").exists() and noted() >= revision)


def write(leader, name, nodes):
    """Returns the document's revision, once the commit files of these nodes cover it."""
    response = leader.put(name, json.dumps({"mark": name}))
    assert response.status == 201
    revision = int(response.headers["etag"].strip('"'))
    for node in nodes:
        wait_noted(node, revision)
    return revision


def lose(node, name):
    """Writes zeros over the log, from the frame of that document on."""
    with open(node.data_dir / inspect_json(node)["segments"][-1]["file"], "r+b") as segment:
        content = segment.read()
        segment.seek(content.rindex(b"CRF\x01", 0, content.index(f'"mark": "{name}"'.encode())))
        segment.write(bytes(65536))


def lose_paid_order(cluster):
    """Kills all nodes. The first has the document "paid", the second has lost it, and the third never had it."""
    holder, (loser, behind) = cluster.wait_formed()
    write(holder, "first", cluster.nodes)
    behind.kill()
    revision = write(holder, "paid", [loser])
    kill_together([holder, loser])
    lose(loser, "paid")
    return holder, loser, behind, revision


def status_with(text, node):
    def look():
        done = run(node.folder, "status", "--node", node.address)
        return done if text in done.stdout else None

    return wait_until(f"the status says: {text}", look)


def test_the_cluster_waits_for_the_voter_that_has_the_entry(trio):
    holder, loser, behind, revision = lose_paid_order(trio)
    loser.start().wait_logged("but entries up to .* were committed")
    wait_until("it answers", lambda: loser.view()["lost_entry"]["index"] >= revision)
    assert loser.stop() == 0
    assert inspect_json(loser)["next_start"]["commit_index"] < revision  # the commit file no longer shows the loss

    loser.start()
    behind.start().wait_logged("step 8")
    done = status_with(f"Start the missing voters: {holder.name}.", behind)
    assert done.returncode == 1 and done.stdout.startswith(f"no writes: node {loser.name} has lost entry ")
    assert "recover" not in done.stdout
    loser.wait_logged("step 2: .*waiting for a leader that has the lost log entries")
    assert behind.get("/v1/collections/items/paid?wait_ms=0").status == 503

    holder.start()
    loser.wait_logged("has recovered all log entries")
    assert sorted(wait_same(trio.nodes)) == [("items", "first"), ("items", "paid")]
    assert "lost_entry" not in loser.view()
    trio.make_leader(loser)


@pytest.mark.long
def test_copies_of_running_nodes_are_recovered(trio):
    """Each copy has its commit file from a later moment than its log. The last one has one write more. The cluster is
    closed, and `status` has a token, which the nodes must know without a leader."""
    leader, _ = trio.wait_formed()
    *older, newest = trio.nodes
    secret = {"CORACLE_SECRET_FILE": str(trio.folder / "secret"), "CORACLE_NODE": leader.address}
    token = run(leader.folder, "token", "add", "check", "--may", "watch", "--yes", status=0, **secret).stdout.strip()
    for name, copied in ("first", older), ("second", [newest]), ("third", []):
        write(leader, name, trio.nodes)
        for node in copied:
            shutil.copytree(node.data_dir, node.folder / "image")
    for node in trio.nodes:
        shutil.copy(node.data_dir / "commit", node.folder / "image")
    for node in trio.nodes:
        node.restore_image()

    for node in older:
        node.start()
    assert "recover" not in status_with(f"Start the missing voters: {newest.name}.", older[0]).stdout
    newest.start()
    status_with(f"'coracle recover' on the data directory of node {newest.name},", older[0])
    check = run(leader.folder, "status", "--check", "--node", newest.address, status=1, CORACLE_TOKEN=token)
    assert "Every voter lacks entry" in check.stdout

    for node in trio.nodes:
        assert node.stop() == 0
    assert "has lost entries up to" in run(newest.folder, "recover", newest.data_dir, "--yes", status=0).stdout
    newest.start().wait_ready()
    for node in older:
        node.wipe()
        node.start().wait_ready()
    assert sorted(wait_same(trio.nodes)) == [("items", "first"), ("items", "second")]
    assert newest.put("after", "{}").status == 201


@pytest.mark.long
def test_a_standby_has_the_entry_that_every_voter_lacks(trio):
    leader, _ = trio.wait_formed()
    voters, standby = list(trio.nodes), add_standby(trio).start()
    wait_copied(leader, standby)
    write(leader, "paid", trio.nodes)
    kill_together(trio.nodes)
    for node in voters:
        lose(node, "paid")
        node.start()
    assert "a standby or a learner, it may have the lost writes" in status_with("Every voter lacks", leader).stdout

    kill_together(voters)
    newest = max(trio.nodes, key=lambda node: inspect_json(node)["next_start"]["last_index"])
    assert newest is standby
    run(standby.folder, "recover", standby.data_dir, "--yes", status=0)
    standby.options.remove("--standby")
    assert standby.start().wait_ready().get("/v1/collections/items/paid").status == 200


@pytest.mark.long
def test_a_survivor_whose_log_shows_a_sole_voter_is_recovered(make_cluster):
    """A node that knows of lost entries keeps waiting, even if a second loss leaves it as the only voter."""
    cluster = make_cluster(3)
    founder = cluster.nodes[0].start().wait_ready()
    write(founder, "alone", [founder])
    founder.save_image()
    cluster.start()
    leader, _ = cluster.wait_formed()
    revision = write(leader, "together", cluster.nodes)
    kill_together(cluster.nodes)
    lose(founder, "together")
    founder.start().wait_logged("step 8")
    shutil.copy(founder.data_dir / "acknowledged", founder.folder / "image")
    founder.restore_image()

    assert inspect_json(founder)["next_start"]["acknowledged_index"] >= revision
    run(founder.folder, "recover", founder.data_dir, "--yes", status=0)
    assert founder.start().wait_ready().get("/v1/collections/items/alone").status == 200


@pytest.mark.long
@pytest.mark.parametrize("frames_left", [1, 2], ids=["before its learners", "with a learner"])
def test_a_founder_that_has_lost_the_other_voters_waits_for_them(make_cluster, frames_left):
    cluster = make_cluster(3, ["--expect", "3"])
    founder, holder, behind = cluster.nodes
    founder.start().wait_logged("step 2")
    holder.start()
    behind.start()
    leader, _ = cluster.wait_formed()
    write(leader, "first", cluster.nodes)
    behind.kill()
    write(cluster.wait_leader([founder, holder]), "paid", [founder, holder])
    kill_together([founder, holder])
    with open(min(founder.data_dir.glob("log/0*")), "r+b") as segment:
        segment.seek([frame.start() for frame in re.finditer(b"CRF\x01", segment.read())][frames_left])
        segment.write(bytes(65536))

    status_with("Start all other nodes", founder.start())
    status_with(f"Start the missing voters: {holder.name}.", behind.start())
    holder.start()
    cluster.wait_formed()
    assert [node.get("/v1/collections/items/paid").status for node in cluster.nodes] == [200] * 3
