"""A data directory is put back from an older copy, as a snapshot of a virtual machine is, or one made with rsync."""

import json
import shutil

from client import wait_until
from documents import wait_same
from process import run


def test_a_follower_gets_what_its_copy_lacks(trio):
    """Goal: the node has everything again, without another leader, and counts in full: writes go on without the
    third."""
    leader, (follower, other) = trio.wait_formed()
    copy = follower.folder / "copy"
    assert follower.stop() == 0
    shutil.copytree(follower.data_dir, copy)
    follower.start()
    trio.wait_formed()
    for number in range(20):
        assert leader.put(f"d{number}", "{}").status == 201
    wait_same(trio.nodes)
    term = leader.about()["term"]

    assert follower.stop() == 0
    follower.wipe()
    copy.rename(follower.data_dir)
    follower.start()
    follower.wait_logged(r"WARN .*an old copy: it lacks \d+ entries that the node had acknowledged")
    follower.wait_logged("INFO .*has recovered all log entries")
    leader.wait_logged(f"WARN .*the data directory of {follower.name} is an old copy")
    assert len(wait_same(trio.nodes)) == 20
    wait_until("the same leader", lambda: trio.wait_formed()[0] is leader)
    assert leader.about()["term"] == term

    other.kill()
    assert leader.put("after", "{}").status == 201


def test_a_survivor_keeps_its_history_after_the_leader_has_compacted(make_cluster):
    """Goal: a node that has seen two histories takes no snapshot, from another leader or after its own restart."""
    cluster = make_cluster(3, ["--compact-bytes", "65536"]).start()
    cluster.wait_formed()
    *restored, survivor = cluster.nodes

    def put(id, document="{}"):
        run(survivor.folder, "put", "items", id, document, "--node", restored[0].address, status=0)

    for node in restored:
        node.save_image().start()
    put("oar")
    wait_until("the survivor has it", lambda: survivor.get("/v1/collections/items/oar").status == 200)
    survivor.stop()
    for node in restored:
        node.restore_image()
    for node in restored:
        node.start()
    put("sail")
    survivor.start().wait_logged("refusing the leader")

    for _ in range(20):
        put("sail", json.dumps({"text": "x" * 30000}))
    for node in restored:
        run(node.folder, "lead", node.name, "--node", node.address, status=0)
        survivor.wait_logged(f"refusing the leader {node.name}")
    survivor.stop()
    survivor.start().wait_logged("refusing the leader")
    assert survivor.get("/v1/collections/items?consistency=stale").status == 503
    survivor.stop()
    run(survivor.folder, "recover", survivor.data_dir, "--yes", status=0)
    for node in restored:
        node.stop()
    survivor.start().wait_logged("ready: open")
    assert survivor.get("/v1/collections/items").json() == [{"id": "oar"}]
