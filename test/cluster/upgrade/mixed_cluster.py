"""Today's nodes and commands in a cluster that has nodes of the last release."""

import itertools
import re
from urllib.parse import urlsplit

import client
import process
import pytest
from client import wait_until
from documents import Writer, documents, wait_same
from last_release import FORWARD, NEW_PROTOCOL, OLD_BINARY, OLD_PROTOCOL, WITH_NEW_PROTOCOL, compare_states
from last_release import finish_upgrade, of_old_nodes, restart_as, start_old_cluster, wait_protocol
from members.test_standby import add_standby, wait_copied
from old_data.make import use_every_feature, use_protocol_17, write_until_snapshot
from process import BINARY
from recovery.test_undo_later_patches import ALL, PAID, listed, values, write
from related import Database, command
from test_old_data import check_bulk_replays, check_formats, check_keys, check_searches, check_unique_kinds, unpack

EITHER = pytest.mark.parametrize("leading, other", [(OLD_BINARY, BINARY), (BINARY, OLD_BINARY)], ids=["old", "new"])


@EITHER
def test_a_new_cluster_with_an_old_first_voter_keeps_the_old_protocol(make_cluster, leading, other):
    """Goal: that holds whichever release founds it, and also after new nodes alone have elected a leader."""
    cluster = make_cluster(3, ["--expect=3"])
    founder, second, third = cluster.nodes
    founder.binary, second.binary = leading, other
    cluster.wait_leader([founder.start()])
    second.start()
    third.start()
    cluster.wait_formed()

    with Writer(cluster.nodes) as writer:
        writer.wait_more()
        wait_protocol(cluster.nodes, OLD_PROTOCOL)
        for binary in (BINARY, OLD_BINARY):
            for node in cluster.nodes:
                restart_as(cluster, node, binary)
            cluster.make_leader(cluster.wait_formed()[1][0])
            writer.wait_more()
            wait_protocol(cluster.nodes, OLD_PROTOCOL)
    writer.check_kept(wait_same(cluster.nodes))


@EITHER
def test_each_release_installs_the_snapshot_of_the_other(make_cluster, leading, other):
    cluster = make_cluster(1, ["--compact-bytes=20000"])
    leader = start_old_cluster(cluster)
    restart_as(cluster, leader, leading)
    parts = [use_every_feature(leader, "first", [])]
    write_until_snapshot(leader, leader, leader.view()["applied"])

    standby = add_standby(cluster)
    standby.binary = other
    wait_copied(leader, standby.start())
    assert standby.logged("installed the leader's snapshot")
    check_searches(standby, parts)
    compare_states(leader)
    wait_same(cluster.nodes)


@WITH_NEW_PROTOCOL
def test_no_node_pretends_to_have_document_locks_before_the_upgrade_is_finished(make_cluster):
    """Goal: an old node refuses a read with locks, and a new one says that it has none, whichever leads."""
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    old, *new = cluster.nodes
    for node in new:
        restart_as(cluster, node, BINARY)
    request = "POST", "/v1/reads?lock=new", '{"exclusive": ["items/old"], "reads": [{"path": "items/old"}]}'
    for leader in (old, new[0]):
        cluster.make_leader(leader)
        cluster.wait_formed()
        assert old.request(*request).code == "invalid_parameter"
        for node in new:
            read = node.request(*request).json()
            assert (read["locked"], read["results"][0]["status"]) == (False, 200)
            assert node.put("old", "{}", headers={"Prefer": f"unlock={read['lock']}"}).status == 200

    restart_as(cluster, old, BINARY)
    finish_upgrade(old)
    wait_until("locks are granted", lambda: new[1].request(*request).json()["locked"])


@WITH_NEW_PROTOCOL
@pytest.mark.parametrize("mode", ["forward", "redirect"])
def test_both_forms_drop_until_the_upgrade_is_finished(make_cluster, mode):
    """Goal: that holds at every new node, whichever release leads, and both forms share their idempotency keys."""
    cluster = make_cluster(3, [f"--follower-writes={mode}"])
    start_old_cluster(cluster)
    old, *new = cluster.nodes
    for node in new:
        restart_as(cluster, node, BINARY)

    def drop(node, query, key):
        headers = {"Idempotency-Key": key}
        answer = node.request("DELETE", f"/v1/collections/boats{query}", None, headers)
        if answer.status != 307:
            return answer
        url = urlsplit(answer.header("location"))
        return client.request(url.port, "DELETE", url._replace(scheme="", netloc="").geturl(), None, headers)

    for leader in (old, new[0]):
        cluster.make_leader(leader)
        cluster.wait_formed()
        for node, query in itertools.product(new, ("", "?drop=true", "?drop=true&wait_ms=9000")):
            assert leader.put("a", "{}", "boats").status == 201
            assert drop(node, query, f"{leader.name} {node.name} {query}").status == 204
            assert leader.get("/v1/collections/boats").json() == []

    restart_as(cluster, old, BINARY)
    finish_upgrade(old)
    assert cluster.wait_leader().put("a", "{}", "boats").status == 201
    for node in cluster.nodes:
        assert "add ?drop=true" in drop(node, "", "bare").json()["detail"]
        assert drop(node, "?drop=true", f"{old.name} {new[0].name} ").header("idempotency-replayed") == "true"
    assert old.get("/v1/collections/boats").json() == [{"id": "a"}]


@WITH_NEW_PROTOCOL
def test_status_upgrade_lead_and_backup_work_with_old_nodes(make_cluster, tmp_path):
    cluster = make_cluster(3)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    wait_until("all count", lambda: "3 voters; 1 may fail\n" in command(follower, "status", status=None).stdout)
    assert command(follower, "status").stdout.startswith("healthy")

    def older_nodes():
        shown = command(follower, "upgrade").stdout
        return sorted(re.findall(rf"(\w+) has protocol version {OLD_PROTOCOL}: upgrade it", shown))

    assert f"too old for {NEW_PROTOCOL}" in command(follower, "upgrade", "--finish", status=1).stderr
    assert older_nodes() == ["a", "b", "c"]

    command(leader, "lead", follower.name)
    assert cluster.wait_formed()[0] is follower

    command(leader, "backup", tmp_path / "backup")
    restored = make_cluster(1).start().wait_leader()
    command(restored, "restore", tmp_path / "backup")
    assert documents(restored).keys() == {("items", "old")}

    restart_as(cluster, leader, BINARY)
    assert older_nodes() == sorted(node.name for node in cluster.nodes if node is not leader)
    wait_until("the status names the versions", lambda: "versions differ" in command(follower, "status").stdout)


def test_a_new_node_waits_until_the_old_upgrade_is_finished(make_cluster):
    """Goal: in a cluster of the last release that has not finished its own upgrade, a new node copies the log. It is
    not ready, and names the remedy. Method: the cluster grows from a directory of the release before."""
    cluster = of_old_nodes(make_cluster(3, FORWARD))
    leader, upgraded, _ = cluster.nodes
    _, stored = unpack("upserts", leader.data_dir)
    leader.start().wait_ready()
    for node in cluster.nodes[1:]:
        node.start()
    assert leader.request("PUT", "/v1/cluster/size", '{"size": 3}').status == 200
    assert cluster.wait_formed()[0] is leader

    with Writer(cluster.nodes) as writer:
        writer.wait_more()
        assert upgraded.stop() == 0
        upgraded.binary = BINARY
        upgraded.start()
        wait_until("it names the remedy", lambda: b"coracle upgrade --finish" in upgraded.get("/readyz").body)
        writer.wait_more()
        revision = leader.view()["applied"]
        wait_until("it copies the log", lambda: upgraded.view()["applied"] >= revision)
        assert upgraded.get("/readyz").status == 503 and leader.view()["protocol_version"] < OLD_PROTOCOL

        # The leader raises the cluster to its own version, which is not yet that of today's command.
        told = command(leader, "upgrade", "--finish", status=None)
        assert f"the cluster has protocol version {OLD_PROTOCOL}" in told.stdout + told.stderr
        upgraded.wait_ready()
        writer.wait_more()

    found = wait_same(cluster.nodes)
    writer.check_kept(found)
    assert stored.items() <= found.items()
    wait_protocol(cluster.nodes, OLD_PROTOCOL)


def start_mixed(cluster, leading, other):
    """Returns the leader and a follower, which run these programs."""
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    restart_as(cluster, leader, leading)
    restart_as(cluster, follower, other)
    cluster.make_leader(leader)
    cluster.wait_formed()
    return leader, follower


@EITHER
def test_a_follower_passes_on_all_that_the_last_release_has(make_cluster, monkeypatch, leading, other):
    """Method: the writes go through a follower of the other release. The last release's command works with both."""
    cluster = make_cluster(3, FORWARD)
    _, follower = start_mixed(cluster, leading, other)

    keyed = []
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    summed = [use_protocol_17(follower, part, keyed) for part in ("first", "second")]
    check_unique_kinds(follower)
    check_formats(follower)

    # The other release replays what the first has logged.
    cluster.make_leader(follower)
    check_keys(follower, keyed)
    for noted in summed:
        check_bulk_replays(follower, keyed, noted)
    compare_states(follower)
    wait_same(cluster.nodes)


def test_an_old_leader_refuses_a_forwarded_write_with_nulls_last(make_cluster):
    """Goal: it does not delete in the order without that option."""
    _, follower = start_mixed(make_cluster(3, FORWARD), OLD_BINARY, BINARY)
    db = Database(follower)
    db.load("tasks", [{"id": "a", "due": None}, {"id": "b", "due": 1}])
    for limit in (1, 2):
        answer = db.delete(f"tasks?id:exists=true&sort=due&nulls=last&limit={limit}")
        assert answer.status == 400 and "nulls" in answer.json()["detail"]
    assert db.count("tasks") == 2


@EITHER
def test_each_release_restores_the_backup_of_the_other(make_cluster, leading, other):
    cluster = make_cluster(3, FORWARD)
    leader, follower = start_mixed(cluster, leading, other)

    backup = command(follower, "backup", "-").stdout
    assert leader.request("DELETE", "/v1/collections/items/old").status == 204
    restored = follower.request("POST", "/v1/collections", backup, {"Content-Type": "application/x-ndjson"})
    assert restored.json()["created"] == 1
    assert wait_same(cluster.nodes).keys() == {("items", "old")}


@pytest.mark.parametrize("is_finished", [False, True], ids=["unfinished", "finished"])
def test_the_history_of_the_last_release_is_undone(make_cluster, is_finished):
    """Goal: its bulk patches and imports have no notes, so they keep every field, until the user says otherwise."""
    cluster = make_cluster(1)
    node = start_old_cluster(cluster)
    write(node, "DELETE", "items/old")
    Database(node).load("items", [{"id": name, "status": "sent"} for name in ("bulk", "merge", "patch", "untouched")])
    mistake = write(node, "PATCH", ALL, PAID)
    write(node, "PATCH", "items?id:eq=bulk&limit=all", {"note": 1})
    Database(node).load("items?existing=merge", [{"id": "merge", "note": 1}])
    write(node, "PATCH", "items/patch", {"note": 1})

    restart_as(cluster, node, BINARY)
    if is_finished:
        finish_upgrade(node)
    assert listed(node, mistake, status=4) == {"later_writes": ["bulk", "merge"]}
    assert values(node, "status") == {"bulk": "paid", "merge": "paid", "patch": "sent", "untouched": "sent"}
    assert listed(node, mistake, "--revert-repeated") == {}
    assert values(node, "note") == {"bulk": 1, "merge": 1, "patch": 1, "untouched": None}
    assert values(node, "status")["bulk"] == values(node, "status")["merge"] == "sent"
