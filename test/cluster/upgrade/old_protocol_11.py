"""Clusters mixed with 0.3.0, or upgraded from it. It is run as old_nodes.py is, with that program."""

import json

from client import wait_until
from documents import wait_same
from lines import import_lines
from old_nodes import NDJSON, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, start_mixed
from process import BINARY, run
from releases import protocol_of
from terminal import Terminal
from data.test_declarations import NEW_DECLARATIONS, SEARCH, backup_of, declare, lines_of, restore
from members.test_standby import add_standby, shown, wait_copied
from recovery.test_undo import ITEMS, body_of, fill, ok, revision_before, undo

UPGRADE = "/v1/cluster/upgrade"
HINT = "'coracle upgrade --finish'"


def command(node, *arguments, status=None):
    return run(node.folder, *arguments, "--node", node.address, status=status)


def version(node):
    return node.view()["protocol_version"]


def write_in_every_way(node):
    """Leaves the collection `notes` empty."""
    notes, named = "/v1/collections/notes", {"Prefer": "change=one"}
    lines = "".join(f'{{"id":"{i}","n":{i}}}\n' for i in range(300)).encode()
    assert {result["status"] for result in import_lines(node, "notes", lines)} == {201}
    assert ok(node.request("POST", notes + "?existing=merge", lines, NDJSON | named)).body.count(b'us":200') == 300
    assert node.request("PATCH", notes + "?n:gte=10&limit=all", '{"m":1}', named).json()["changed"] == 290
    ok(node.request("POST", "/v1/transactions", '{"operations":[{"method":"delete","path":"notes/1"}]}'))
    ok(node.request("PUT", notes + "/brief?expires_in=100", "{}", {"Idempotency-Key": str(node.view()["applied"])}))
    ok(node.request("DELETE", notes))


@EITHER
def test_each_version_leads(make_cluster, founder, other):
    """Goal: all writes work through each node under either leader, and the upgrade cannot be finished."""
    cluster = start_mixed(make_cluster, founder, other, PATIENT)
    for leader in (cluster.nodes[0], cluster.nodes[2]):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            write_in_every_way(node)
            assert node.request("POST", UPGRADE).status == (404 if node.binary == OLD_BINARY else 409)
        refusal = command(leader, "upgrade", "--finish", status=1).stderr
        assert ("too old" if leader.binary == OLD_BINARY else "(older version)") in refusal
        for node in cluster.nodes:
            is_named = f"\n{node.name} has protocol version 11: upgrade it" in command(leader, "upgrade").stdout
            assert is_named == (node.binary == OLD_BINARY)
        assert HINT not in command(leader, "status").stdout
        compare_states(leader)
        wait_same(cluster.nodes)
        assert version(leader) == 10


def test_it_can_go_back_until_the_upgrade_is_finished(make_cluster):
    """Goal: a cluster with a schema and a standby keeps its version, and its older history, through all writes."""
    cluster = of_old_nodes(make_cluster(3, PATIENT)).start()
    leader, _ = cluster.wait_formed()
    voters, standby = list(cluster.nodes), add_standby(cluster)
    standby.binary = OLD_BINARY
    wait_copied(leader, standby.start())
    ok(leader.request("PUT", ITEMS + "/schema/current", '{"required":["n"]}'))
    fill(leader, {"a": 1, "b": 2})
    before = [revision_before(leader, "DELETE", f"{ITEMS}?n:eq={n}&limit=all") for n in (1, 2)]

    def restart(nodes, binary):
        for node in nodes:
            assert node.stop() == 0
            node.binary = binary
            node.start().wait_ready()
        leader = cluster.wait_leader(voters)
        wait_until("all are known", lambda: all(each.get("protocol_version") for each in leader.view()["members"]))
        write_in_every_way(leader)
        wait_copied(leader, standby)
        assert version(leader) == 11
        return leader

    leader = restart(cluster.nodes, BINARY)
    assert HINT in command(leader, "status").stdout and HINT in command(leader, "upgrade").stdout
    undo(leader, "items", "--to", before[1])
    assert body_of(leader, "b") and not body_of(leader, "a")
    restart(cluster.nodes, OLD_BINARY)

    leader = restart(voters, BINARY)
    assert "s (older version)" in command(leader, "upgrade", "--finish", status=1).stderr
    standby.pause()
    wait_until("the standby is away", lambda: not shown(leader).get("protocol_version"))
    assert "standby s is out of contact" in command(leader, "upgrade", "--finish", status=1).stderr
    standby.resume()
    leader = restart([standby], BINARY)
    for answer, status, expected in ((b"n\n", 1, 11), (b"y\n", 0, protocol_of(BINARY))):
        terminal = Terminal(leader.folder, "upgrade", "--finish", "--node", standby.address)
        terminal.wait("cannot be taken back.\r\nContinue? [y/N] ")
        assert (terminal.end(answer)[0], version(leader)) == (status, expected)

    told = json.loads(command(leader, "upgrade", "--output=json").stdout)
    assert told == {"protocol_version": protocol_of(BINARY), "finished": True}
    assert HINT not in command(leader, "status").stdout
    write_in_every_way(leader)
    undo(leader, "items", "--to", before[0])
    assert body_of(leader, "a")
    wait_copied(leader, standby)
    assert standby.stop() == 0
    standby.wipe()
    standby.binary = OLD_BINARY
    standby.start().wait_logged("upgrade it")


def test_neither_an_empty_nor_a_recovered_cluster_counts_as_new(make_cluster):
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()

    def recover_and_write():
        revision = str(node.view()["applied"] - 1)
        assert node.stop() == 0
        run(node.folder, "recover", node.data_dir, "--until", revision, "--yes", status=0)
        node.start().wait_ready()
        ok(node.request("DELETE", "/v1/collections/notes"))
        write_in_every_way(node)

    restart_as(cluster, node, BINARY)
    write_in_every_way(node)
    recover_and_write()
    assert version(node) == 10
    restart_as(cluster, node, OLD_BINARY)
    restart_as(cluster, node, BINARY)
    command(node, "upgrade", "--finish", status=0)
    write_in_every_way(node)
    recover_and_write()
    assert version(node) == protocol_of(BINARY)


def test_a_refused_ninth_index_stays_refused(make_cluster):
    """Goal: the duplicates that followed it are replayed, and asking for it again leaves the way back open."""
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()
    assert [node.request("PUT", f"{ITEMS}/indexes/f{i}?unique=true").status for i in range(9)] == 8 * [201] + [409]
    assert [node.put(id, '{"f8":1}').status for id in "ab"] == [201, 201]
    before = lines_of(node)
    restart_as(cluster, node, BINARY)
    refusal = node.request("PUT", ITEMS + "/indexes/f8")
    assert refusal.code == "too_many_indexes" and HINT in refusal.json()["detail"]
    assert node.request("DELETE", SEARCH).status == 404
    for binary in (OLD_BINARY, BINARY):
        assert (lines_of(node), version(node)) == (before, 10)
        restart_as(cluster, node, binary)

    ok(node.request("POST", UPGRADE))
    restart_as(cluster, node, BINARY)
    old = of_old_nodes(make_cluster(1)).start().wait_leader()
    ok(restore(old, backup_of(node)))
    assert lines_of(old) == before
    assert node.request("PUT", ITEMS + "/indexes/f8").status == 201
    assert "newer version" in restore(old, backup_of(node), "?existing=replace").json()["detail"]


def test_new_declarations_wait_for_all_nodes(make_cluster):
    """Goal: they change nothing while a node is old, whoever leads. Then a restore of them raises the version."""
    source = make_cluster(1).start().wait_leader()
    declare(source, "nine")
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    *upgraded, old = cluster.nodes
    before = lines_of(old)
    for leader in (old, upgraded[0]):
        cluster.make_leader(leader)
        for node in upgraded:
            for request in NEW_DECLARATIONS["search"] + NEW_DECLARATIONS["order"]:
                assert node.request("PUT", *request).code == "cluster_too_old"
            assert node.request("DELETE", SEARCH).status == (409 if leader is old else 404)
    assert restore(leader, backup_of(source), "?existing=replace").code == "cluster_too_old"
    assert (lines_of(old), version(leader)) == (before, 10)

    restart_as(cluster, old, BINARY)
    wait_until("all are known", lambda: restore(old, backup_of(source), "?existing=replace").status == 200)
    assert old.get(ITEMS + "/indexes/f8").status == 200 and version(old) == 12
    wait_same(cluster.nodes)


def test_an_old_leader_checks_a_translated_schema(make_cluster):
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    path = "/v1/collections/items/schema/current?nullable=true"
    pair = {"type": "array", "items": [{"type": "string"}], "additionalItems": False, "nullable": True}
    schema = json.dumps({"$schema": "http://json-schema.org/draft-07/schema#", "properties": {"v": pair}})
    cluster.make_leader(new)
    wait_until("all are known", lambda: new.request("PUT", path, schema).status in (200, 201))
    cluster.make_leader(old)
    values = (["a"], None, [1], ["a", "b"])
    assert [old.put(f"d{n}", json.dumps({"v": v})).status for n, v in enumerate(values)] == [201, 201, 422, 422]
    assert new.request("PUT", path, schema).code == "cluster_too_old" and version(old) == 11
