"""Goal: after `coracle recover` the old cluster does not come back unnoticed, a drill disturbs nothing, and no revision
is used twice. Method: real nodes lose their site. The unit test test_node_fencing has partitions and clocks."""

import pytest
from client import wait_until
from peers import PeerCluster
from process import kill_together, run
from members.test_standby import add_standby, command, wait_copied

BOAT = "/v1/collections/items/boat"


@pytest.fixture
def site(make_cluster, tmp_path):
    """One voter and a standby. A sole voter is the easiest to disturb."""
    cluster = make_cluster.adopt(PeerCluster(tmp_path / "site", ["127.0.0.2"]))
    voter, standby = cluster.lowest, add_standby(cluster)
    cluster.start_together()
    wait_until("a write", lambda: voter.put("boat", "{}").status < 300)
    wait_copied(voter, standby)
    return cluster, voter, standby


def recover(node, *options):
    return run(node.folder, "recover", node.data_dir, "--yes", *options, status=0).stdout


def promote(standby, peers=()):
    recover(standby)
    standby.options.remove("--standby")
    standby.peers = [standby.election, *peers]
    standby.start().wait_ready()


def warns(node):
    return any(finding["code"] == "two_clusters" for finding in node.view()["health"]["findings"])


def revision_of(response):
    return int(response.header("ETag").strip('"'))


@pytest.mark.elections
def test_the_old_voter_stops_keeps_its_data_and_can_be_unfenced(site, tmp_path):
    _, voter, standby = site
    old_cluster = voter.view()["cluster_id"]
    assert standby.stop() == 0
    lost = revision_of(voter.put("boat", '{"guest":1}'))
    voter.kill()
    promote(standby)
    booking = standby.put("boat", '{"guest":2}')
    assert lost + 10**9 < revision_of(booking) < 2**53 and booking.header("Coracle-Predecessor") == old_cluster

    assert voter.start_to_fail() == 3 and voter.logged("--unfence")
    assert standby.logged(f"still belongs to cluster {old_cluster}")
    for node in (voter, standby):  # Emptied nodes with their old list would found a third cluster.
        assert node.logged("--set-aside") and node.logged("set its --peers to the new cluster's nodes")
    assert voter.start_to_fail() == 3 and not voter.logged("step 1")
    assert "This node is fenced" in recover(voter, "--into", tmp_path / "copy")
    assert "no longer fences" in recover(voter, "--unfence")
    voter.start().wait_ready()
    wait_until("the warning", lambda: warns(voter))
    assert voter.get(BOAT).json()["guest"] == 1


@pytest.mark.elections
def test_a_drill_does_not_disturb_the_cluster(site):
    cluster, voter, standby = site
    drill = cluster.new_peer("d", "127.0.0.3")
    drill.peers = [drill.election, voter.election]
    cluster.nodes.append(drill)
    assert "will not stop the old one" in recover(standby, "--into", drill.data_dir)
    drill.start().wait_ready()
    wait_until("the clusters meet", lambda: voter.logged("two established clusters"))
    assert drill.get(BOAT).header("Coracle-Predecessor") is None
    assert voter.put("during", "{}").status == 201 and not warns(voter)

    # Even a recovery of the standby itself causes only a warning, also after the cluster's next restart.
    assert standby.stop() == 0
    promote(standby, [voter.election])
    for name in "before", "after":
        wait_until("the warning", lambda: voter.logged("two clusters take writes"))
        assert voter.put(name, "{}").status == 201
        assert voter.stop() == 0
        voter.start().wait_ready()


def test_a_standby_that_was_left_behind_is_reported(trio):
    survivor, others = trio.wait_formed()
    standby = add_standby(trio).start()
    wait_copied(survivor, standby)
    old_cluster = survivor.view()["cluster_id"]
    kill_together([survivor, *others])
    assert "The standby s copies nothing" in recover(survivor)
    survivor.start().wait_ready()
    wait_until("the standby refuses", lambda: b"has replaced" in standby.get(f"{BOAT}?consistency=stale").body)
    page = command(trio, survivor, "status", status=None).stdout
    assert page.startswith("attention") and old_cluster in page, page
    assert survivor.put("boat", "{}").status == 201

    assert standby.stop() == 0
    standby.wipe()
    wait_copied(survivor, standby.start())
    wait_until("new members know it too", lambda: standby.get(BOAT).header("Coracle-Predecessor") == old_cluster)


def test_the_history_replaces_a_damaged_snapshot_and_continues_after_the_jump(make_cluster, tmp_path):
    cluster = make_cluster(1, ["--compact-bytes", "100000"]).start()
    old, _ = cluster.wait_formed()
    for number in range(15):
        assert old.put(str(number), '{"text":"%s"}' % ("x" * 10000)).status == 201
    wait_until("a snapshot", lambda: list(old.data_dir.glob("snapshot/0*")))
    documents = old.get("/v1/collections/items").json()
    position = old.get("/v1/changes?wait_ms=0").json()["position"]
    assert old.stop() == 0
    new = cluster.new_node("b")
    cluster.nodes.append(new)
    for offset, into in (5000, tmp_path / "body"), (10, new.data_dir):  # in a document, and in the header too
        snapshot = max(old.data_dir.glob("snapshot/0*"))
        content = bytearray(snapshot.read_bytes())
        content[offset] ^= 1
        snapshot.write_bytes(content)
        assert "--into DIR --fence" in run(tmp_path, "recover", old.data_dir, "--yes", status=1).stderr
        assert "The history replaces it" in recover(old, "--into", into, "--fence")
    new.start().wait_ready()
    assert new.get("/v1/collections/items").json() == documents

    news = new.get(f"/v1/changes?since={position}").json()
    assert news["changes"][0] == {"reset": True}
    mistake = revision_of(new.put("0", "{}"))
    assert new.get(f"/v1/changes?since={news['position']}").json()["changes"][0]["revision"] == mistake
    command(cluster, new, "undo", "items", "--to", mistake - 1, "--data-dir", new.data_dir, "--yes")
    assert new.get("/v1/collections/items").json() == documents
    assert str(mistake) in run(tmp_path, "history", "items", "0", "--data-dir", new.data_dir, status=0).stdout
