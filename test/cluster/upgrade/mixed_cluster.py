"""Today's nodes and commands in a cluster that has nodes of the last release."""

import json
import os
import re
import subprocess
from pathlib import Path
from urllib.parse import quote

import hosts
import pytest
from client import wait_until
from documents import Writer, documents, wait_same
from last_release import FORWARD, NEW_PROTOCOL, OLD_BINARY, OLD_PROTOCOL, WITH_NEW_PROTOCOL, compare_states
from last_release import finish_upgrade, of_old_nodes, restart_as, start_old_cluster, wait_protocol
from members.test_standby import add_standby, wait_copied
from old_data.formats import PHOTOS
from old_data.make import use_every_feature, write_until_snapshot
from process import BINARY, run
from related import Database, command
from test_old_data import check_searches, unpack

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


# ---- These concern only 0.10.0, and go with the next release ----


def test_a_new_node_waits_until_the_old_upgrade_is_finished(make_cluster):
    """Goal: in a cluster of 0.10.0 that still has protocol 15, a new node copies the log. It is not ready, and names
    the remedy. Method: the cluster grows from a directory of 0.9.0."""
    cluster = of_old_nodes(make_cluster(3, FORWARD))
    leader, upgraded, _ = cluster.nodes
    _, stored = unpack("repaired", leader.data_dir)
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
        assert upgraded.get("/readyz").status == 503 and leader.view()["protocol_version"] == 15

        # The leader raises the cluster to its own version, which is not yet that of today's command.
        told = command(leader, "upgrade", "--finish", status=None)
        assert "the cluster has protocol version 16" in told.stdout + told.stderr
        upgraded.wait_ready()
        writer.wait_more()

    found = wait_same(cluster.nodes)
    writer.check_kept(found)
    assert stored.items() <= found.items()
    wait_protocol(cluster.nodes, 16)


def test_a_write_that_an_old_leader_would_misread_is_refused(make_cluster):
    """0.10.0 takes this $not for the name of a field, which all documents lack. So it would delete them all."""
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    restart_as(cluster, follower, BINARY)
    assert cluster.wait_leader() is leader
    before = wait_same(cluster.nodes)

    def delete(condition):
        return follower.request("DELETE", "/v1/collections/items?limit=all&filter=" + quote(json.dumps(condition)))

    refusal = delete({"$not": {"exists": False}})
    assert (refusal.status, refusal.code) == (409, "cluster_too_old")
    where = ["items", "--where", json.dumps({"$not": {"exists": False}}), "--yes"]
    assert "runs Coracle 0.10.0" in command(leader, "delete", *where, status=1).stderr

    # An old follower would list other documents than a new leader deletes.
    cluster.make_leader(follower)
    cluster.wait_formed()
    assert delete({"$not": {"exists": False}}).code == "cluster_too_old"
    assert wait_same(cluster.nodes) == before
    assert delete({"$not": {"id": "other"}}).json()["changed"] == len(before) == 1


def test_an_old_leader_gets_no_write_of_a_stranger_behind_a_proxy(make_cluster):
    """0.10.0 would give an unknown token full rights."""
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    token = leader.request("POST", "/v1/tokens", '{"name":"shop","may":"write"}').json()["token"]
    restart_as(cluster, follower, BINARY)
    assert cluster.wait_leader() is leader
    assert follower.wait_ready().get("/v1/tokens").status == 200  # it knows the token then
    for sent, status in ("x" * 40, 401), (token, 201):
        headers = {"X-Forwarded-For": "192.0.2.1", "Authorization": f"Bearer {sent}"}
        assert follower.put("oar", "{}", headers=headers).status == status


def test_only_a_new_leader_restores(make_cluster, tmp_path):
    """0.10.0 would bring the backup's tokens back unasked. The backup itself stays as that release reads it."""
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    restart_as(cluster, follower, BINARY)
    assert cluster.wait_leader() is leader
    command(follower, "backup", file := tmp_path / "backup")
    assert json.loads(file.read_text().splitlines()[0]).keys().isdisjoint({"parts", "cluster"})

    restore = ("POST", "/v1/collections?existing=replace", file.read_text(), {"Content-Type": "application/x-ndjson"})
    assert follower.request(*restore).code == "cluster_too_old"
    command(follower, "restore", file, "--existing=replace", status=1)
    cluster.make_leader(follower)
    assert follower.request(*restore).json()["replaced"] == 1


def test_unique_indexes_keep_the_old_kinds_beside_an_old_leader(make_cluster):
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    restart_as(cluster, follower, BINARY)
    assert cluster.wait_leader() is leader
    assert follower.request("PUT", "/v1/collections/users/indexes/a.b?unique=unicode").code == "cluster_too_old"

    # A dump names the exact kind, but the command must not send that to the old leader.
    exact = {"collections": {"users": {"indexes": {"a.b": {"arrays": "skip", "unique": "ascii"}}}}}
    command(follower, "declarations", "apply", "-", input=json.dumps(exact))
    assert json.loads(command(follower, "declarations", "dump").stdout) == exact

    cluster.make_leader(follower)
    assert follower.request("PUT", "/v1/collections/users/indexes/c.d?unique=caseless").json()["folding"] == "ascii"
    assert follower.request("PUT", "/v1/collections/users/indexes/c.d?unique=unicode").code == "cluster_too_old"
    compare_states(follower)
    cluster.check_alive()


def test_a_new_follower_keeps_an_old_leader_from_lifting_a_tokens_limit(make_cluster):
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    assert leader.request("POST", "/v1/tokens", '{"name":"shop","may":"write","collections":["items"]}').status == 201
    restart_as(cluster, follower, BINARY)
    assert follower.get("/v1/tokens").status == 200

    assert follower.request("PUT", "/v1/tokens/shop", '{"may":"read"}').status == 400
    assert follower.request("PUT", "/v1/tokens/shop", '{"may":"read","collections":["items"]}').status == 200


@pytest.fixture
def open_cluster(request, make_cluster, tmp_path):
    """Three nodes of 0.10.0 on a network, which are open because that was the default."""
    if reason := hosts.why_not():
        pytest.skip(reason)
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", request.getfixturevalue("network"), FORWARD))
    for node in cluster.nodes:
        node.is_kept_open = False
    leader, _ = of_old_nodes(cluster).start().wait_formed()
    assert leader.put("old", "{}").status == 201
    wait_protocol(cluster.nodes, OLD_PROTOCOL)
    return cluster


def test_an_open_cluster_serves_through_an_upgrade_with_the_changelogs_step(open_cluster):
    leader, followers = open_cluster.wait_formed()
    step = [OLD_BINARY, "token", "set", "anyone", "--may", "manage", "--node", leader.address]
    subprocess.run(step, stdin=subprocess.DEVNULL, check=True)

    with Writer(open_cluster.nodes) as writer:
        for node in (*followers, leader):
            writer.wait_more()
            restart_as(open_cluster, node, BINARY)
            assert node.wait_ready().get("/v1/collections/items/old").status == 200
        finish_upgrade(leader)
        writer.wait_more()
    writer.check_kept(wait_same(open_cluster.nodes))


@pytest.mark.parametrize("may, status", [("manage", 200), ("nothing", 401)])
def test_a_node_that_would_close_the_cluster_is_not_ready(open_cluster, may, status):
    leader, (upgraded, _) = open_cluster.wait_formed()
    assert upgraded.stop() == 0
    upgraded.binary = BINARY
    upgraded.start().wait_logged("WARN .*not ready: .*coracle token set anyone --may manage")
    assert not upgraded.logged("ready: open")

    unknown = {"Authorization": "Bearer " + "x" * 40}
    for answer in upgraded.get("/readyz"), upgraded.put("oar", "{}"), upgraded.put("oar", "{}", headers=unknown):
        assert answer.status == 503 and b"coracle token set anyone --may manage" in answer.body
    assert leader.put("oar", "{}").status == 201

    secret = open_cluster.folder / "secret"
    run(upgraded.folder, "token", "set", "anyone", "--may", may, "--node", upgraded.address, "--secret-file", secret,
        status=0)  # fmt: skip
    assert upgraded.wait_ready().get("/v1/collections/items/oar").status == status
    upgraded.wait_logged("ready: open")


def test_the_package_does_not_close_a_cluster(open_cluster, tmp_path):
    """Method: its script runs on a node's host, with stand-ins for systemd's commands and a /run of its own."""
    node = open_cluster.nodes[0]
    settings, invoked, programs = tmp_path / "coracle.env", tmp_path / "invoked", tmp_path / "bin"
    stand_ins = {
        "coracle": f'exec {Path(BINARY).resolve()} "$@"',
        "sudo": 'exec "$@"',
        "deb-systemd-helper": "",
        "deb-systemd-invoke": f'echo "$*" >>{invoked}',
        "systemctl": f"""case $* in
            *=Environment\\ *) echo CORACLE_HTTP=127.0.0.1:8001 CORACLE_SECRET_FILE={open_cluster.folder}/secret ;;
            *=EnvironmentFiles*) echo '{settings} (ignore_errors=yes)' ;;
            *is-enabled*) exit 1 ;;
            esac""",
    }
    programs.mkdir()
    for name, text in stand_ins.items():
        (programs / name).write_text(f"#!/bin/sh\n{text}\n")
        (programs / name).chmod(0o755)

    def on_host(script):
        words = [*hosts.entering(node.place.namespace), "unshare", "--mount", "sh", "-ec", script]
        variables = {"PATH": f"{programs}:{os.environ['PATH']}"}
        return subprocess.run(words, env=variables, input="", capture_output=True, text=True, check=True)

    def upgrade(*lines):
        """Returns whether the node is restarted, and what the script says."""
        settings.write_text("\n".join(lines))
        invoked.write_text("")
        postinst = Path(__file__).resolve().parents[3] / "packaging/debian/postinst"
        done = on_host(f"mount -t tmpfs run /run; mkdir -p /run/systemd/system; sh {postinst} abort-remove 0.10.0")
        return invoked.read_text() == "restart coracle.service\n", done.stderr

    # Neither a token nor a document with that name is a permission of "anyone".
    assert node.request("POST", "/v1/tokens", '{"name":"shop","may":"write"}').status == 201
    assert node.put("anyone", '{"token":"anyone"}').status == 201
    on_network = f'CORACLE_HTTP="{node.address}"'
    assert upgrade(f"#{on_network}") == (True, "")
    assert upgrade(on_network, "CORACLE_OPEN=1") == upgrade(on_network, "CORACLE_CLOSED=true") == (True, "")
    assert not upgrade("CORACLE_HTTP=0.0.0.0:1")[0], "a node that does not answer may be open"

    is_restarted, said = upgrade(on_network, "CORACLE_OPEN=0")
    assert not is_restarted and "keeps running the old version" in said
    on_host(re.search("^ +(sudo .*)", said, re.M)[1])
    wait_until("the step is enough", lambda: upgrade(on_network) == (True, ""))
    assert node.view()["last_backup"] is None

    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    assert upgrade(on_network) == (True, "")


@WITH_NEW_PROTOCOL
def test_an_old_leader_gets_no_table_whose_microseconds_it_would_cut(make_cluster):
    cluster = make_cluster(3, FORWARD)
    start_old_cluster(cluster)
    leader, (follower, _) = cluster.wait_formed()
    Database(leader).put("photos/schema/current?table=true", PHOTOS)
    restart_as(cluster, follower, BINARY)
    cluster.make_leader(leader)

    db = Database(follower)
    assert db.send("PUT", "new/schema/current?table=true", PHOTOS).code == "cluster_too_old"
    db.put("photos/schema/current?table=true", PHOTOS)
    dumped = command(follower, "declarations", "dump").stdout
    assert db.delete("photos/schema/current").status == 204
    command(follower, "declarations", "apply", "-", input=dumped.replace('"x-digits"', '"x-note"'))
    assert db.get("photos/schema/current") is not None
