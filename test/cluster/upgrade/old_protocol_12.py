"""Clusters with a release of protocol version 12: fbb55ecb, which is 0.4.0, or bbb03b63, which is 0.5.0. It is run as
old_nodes.py is, with one of these programs. The tests with 0_4_0 in their names are only for that release."""

import json
import re

import process
import pytest
from client import NETWORK_ERRORS, wait_until
from documents import Writer, documents, wait_same
from old_data.make import TEN_YEARS_S, fill, use_every_feature, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, make_leader, start_mixed
from old_protocol_11 import HINT, command, version, write_in_every_way
from process import BINARY
from test_old_data import check_declarations, check_keys, check_searches, undo_mistakes
from commands.test_declarations_command import SAMPLE
from data.test_declarations import restore
from members.test_standby import add_standby, wait_copied
from recovery.test_forget import forget
from storage import test_unique_memory as unique_memory


@EITHER
def test_each_version_leads_and_sends_its_snapshot(make_cluster, founder, other):
    """Goal: every feature works under either leader, and a node of the other version has all of it from a snapshot.
    The nodes have the same state, and no write of a client that runs throughout is lost. The cluster has protocol
    version 12 from its start, and the upgrade cannot be finished."""
    cluster, keyed, parts = start_mixed(make_cluster, founder, other, PATIENT), [], []
    a, _, c = cluster.nodes
    assert version(a) == 12
    with Writer(cluster.nodes) as writer:
        for part, leader, emptied in (("first", a, c), ("second", c, a)):
            make_leader(cluster, leader)
            refusal = command(leader, "upgrade", "--finish", status=1).stderr
            assert ("leader is too old for 14" if leader.binary == OLD_BINARY else "(older version)") in refusal
            parts.append(use_every_feature(leader, part, keyed))
            for node in cluster.nodes:
                write_in_every_way(node)
            write_until_snapshot(leader, leader, leader.view()["applied"])
            assert emptied.stop() == 0
            emptied.wipe()
            emptied.start()
            cluster.wait_formed()
            assert emptied.logged("installed the leader's snapshot")
            check_searches(emptied, parts)
            check_keys(emptied, keyed)
            compare_states(leader)
            writer.wait_more()
    writer.check_kept(wait_same(cluster.nodes))

    assert version(c) == 12 and "versions differ" in command(c, "status").stdout
    older = re.findall(r"(\w+) has protocol version 12: upgrade it", command(c, "upgrade").stdout)
    assert sorted(older) == [node.name for node in cluster.nodes if node.binary == OLD_BINARY]


def test_searches_beside_0_4_0(make_cluster):
    """Goal: a node refuses the other version's cursor, whose scores differ from its own. Today's commands manage the
    searches of an old node, and do not call a search unused while such a node may use it."""
    cluster = start_mixed(make_cluster, OLD_BINARY, BINARY, PATIENT)
    old, _, new = cluster.nodes
    assert (old.binary, new.binary) == (OLD_BINARY, BINARY)
    make_leader(cluster, old)
    for number in range(3):
        assert old.put(f"p{number}", '{"title":"boat"}', "posts").status == 201
    for collection in ("posts", "empty"):
        command(old, "index", "add", collection, "title:2", "--ranked", status=0)
    for node in cluster.nodes:
        wait_until("it has built the index", lambda: node.get("/readyz?indexes=true").status == 200)
    assert "(ranked search)" not in command(new, "top", "--once", status=0).stdout

    for giver, taker in ((old, new), (new, old)):
        link = re.match("<(.*)>", giver.get("/v1/collections/posts?match=boat&limit=2").header("link"))[1]
        assert [post["id"] for post in giver.get(link).json()] == ["p2"]
        refused = taker.get(link)
        assert refused.status == 400 and "parameter after" in refused.json()["detail"]

    def listed(*words):
        lines = command(old, "index", "list", *words, "--output", "json", status=0).stdout.splitlines()
        return [(one["collection"], one["fields"]) for one in map(json.loads, lines) if "member" not in one]

    assert listed() == [("posts", {"title": 2})] and listed("empty") == [("empty", {"title": 2})]
    command(old, "index", "remove", "posts", "--ranked", status=0)
    assert listed() == listed("posts") == []


def test_declarations_at_a_node_of_0_4_0(make_cluster):
    """Goal: `coracle declarations` works without GET /v1/searches, and says what a dump may lack."""
    cluster = start_mixed(make_cluster, OLD_BINARY, BINARY, PATIENT)
    old, _, new = cluster.nodes
    make_leader(cluster, old)
    file = old.folder / "coracle.json"
    file.write_text(SAMPLE)
    command(old, "declarations", "apply", file, "--prune", status=0)
    command(old, "declarations", "diff", file, status=0)
    assert command(new, "declarations", "dump", status=0).stdout == SAMPLE
    dumped = command(old, "declarations", "dump", status=0)
    assert "searches of empty collections" in dumped.stderr and '"search"' not in dumped.stdout
    assert old.put("t", '{"subject":"Oar"}', "tickets").status == 201
    assert command(old, "declarations", "dump", status=0).stdout == SAMPLE


def replace_all(cluster, voters, binary):
    """Restarts one node after the other with that program, and returns the leader."""
    for node in cluster.nodes:
        assert node.stop() == 0
        node.binary = binary
        node.start().wait_ready()
        wait_until("all are in contact", lambda: all(m["up"] for m in cluster.wait_leader(voters).view()["members"]))
    return cluster.wait_leader(voters)


def token_names(node):
    return [entry["name"] for entry in node.get("/v1/tokens").json()["tokens"]]


def test_a_cluster_with_every_feature_goes_back(make_cluster, monkeypatch, tmp_path):
    """Goal: the old release has all that today's program wrote into snapshots, logs, histories and a backup. Its own
    commands restore that backup, and undo from that history."""
    cluster = make_cluster(3, [*PATIENT, *COMPACT])
    voters, standby = list(cluster.nodes), add_standby(cluster)
    of_old_nodes(cluster)
    for node in voters:
        node.start()
    writing, _ = cluster.wait_formed(voters)
    wait_copied(writing, standby.start())
    keyed = fill(writing, "first")
    writing = replace_all(cluster, voters, BINARY)
    forget(writing, "--yes")
    parts = [use_every_feature(writing, "first", keyed)]
    declared = writing.view()["applied"]
    for node in cluster.nodes:
        write_until_snapshot(writing, node, declared)
    keyed += fill(writing, "second")
    parts.append(use_every_feature(writing, "second", keyed))
    expected, tokens = wait_same(cluster.nodes), token_names(writing)
    command(writing, "backup", "--tokens", tmp_path / "backup", status=0)

    leader = replace_all(cluster, voters, OLD_BINARY)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the commands
    assert wait_same(cluster.nodes) == expected
    for node in cluster.nodes:
        assert node.about()["protocol_version"] == version(node) == 12 and token_names(node) == tokens
        check_searches(node, parts)
    check_keys(leader, keyed)

    restored = of_old_nodes(make_cluster(1)).start().wait_leader()
    command(restored, "restore", tmp_path / "backup", status=0)
    assert {key: body for key, (body, _) in documents(restored).items()} == {k: b for k, (b, _) in expected.items()}
    for node in (leader, restored):
        assert token_names(node) == tokens
        assert TEN_YEARS_S - 3600 < int(node.get("/v1/collections/sessions/first").header("coracle-expires-in"))
        check_declarations(node, parts)

    undo_mistakes(writing, parts)
    compare_states(leader)
    wait_copied(leader, standby)
    wait_same(cluster.nodes)


def test_only_finishing_closes_the_way_back(make_cluster, tmp_path):
    """Goal: the backup of a new cluster raises no other cluster, and the old release restores it too. After `coracle
    upgrade --finish` that release refuses the directory without harming it, and cannot join."""
    source = make_cluster(1).start().wait_leader()
    parts = [use_every_feature(source, "first", [])]
    assert version(source) == 14
    command(source, "backup", "--tokens", tmp_path / "backup", status=0)

    cluster = of_old_nodes(make_cluster(1)).start()
    cluster.wait_formed()
    for binary in (BINARY, OLD_BINARY, BINARY):
        node = replace_all(cluster, cluster.nodes, binary)
        assert restore(node, (tmp_path / "backup").read_bytes(), "?existing=replace").status == 200
        assert version(node) == 12
    assert HINT in command(node, "status").stdout
    assert "finished: the cluster has protocol version 14" in command(node, "upgrade", "--finish", status=0).stdout

    assert node.stop() == 0
    node.binary = OLD_BINARY
    assert node.start_to_fail() == 1 and node.logged("cannot read. Upgrade this node")
    node.binary = BINARY
    node.start().wait_ready()
    check_searches(node, parts)
    standby = add_standby(cluster)
    standby.binary = OLD_BINARY
    standby.start().wait_logged("upgrade it")


def test_a_directory_that_outgrew_0_4_0_opens_with_more_memory(make_cluster):
    """The old version commits a transaction whose unique values do not fit, and exits when it applies it."""
    cluster = of_old_nodes(make_cluster(1))
    (node,) = cluster.nodes
    unique_memory.cap(node, 32)
    cluster.start().wait_leader()
    unique_memory.declare(node)
    with pytest.raises(NETWORK_ERRORS):
        unique_memory.write(node, 0, 500)
    assert node.exit_status() == 1 and node.logged("out of memory")
    node.binary = BINARY
    unique_memory.wait_for_memory_and_continue(node, "to apply log entry", 499)


def test_a_strict_schema_needs_every_node(make_cluster):
    """Goal: no node takes a strict schema or its backup while one is older, whoever leads. Only a stored one raises
    the cluster's version."""
    strict, schema = "/v1/collections/items/schema/current?strict=true", '{"properties":{"n":true}}'
    lines = [{"coracle_backup": 8}, {"collection": "items", "strict": True, "schema": schema}, {"end": True}]
    backup = ("POST", "/v1/collections", "\n".join(map(json.dumps, lines)), {"Content-Type": "application/x-ndjson"})
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    for leader in (old, new):
        make_leader(cluster, leader)
        assert new.request("PUT", strict, schema).code == "cluster_too_old"
        assert old.request("PUT", strict, schema).code == "invalid_parameter"
        assert leader.request(*backup).code == ("invalid_backup" if leader is old else "cluster_too_old")
    told = process.run(old.folder, "schema", "items", "--set", "-", "--strict", "--node", old.address,
                       input=schema, status=2)
    assert "need 0.6.0" in told.stderr
    restart_as(cluster, old, BINARY)
    assert new.put("a", '{"m":1}').status == 201
    wait_until("all are known", lambda: new.request("PUT", strict, schema).code == "documents_violate_schema")
    assert new.put("a", "{}").status == new.request("PUT", f"{strict}&dry_run=true", schema).status == 200
    assert version(new) == 12
    assert new.request("PUT", strict, schema).status == 201 and version(new) == 13
