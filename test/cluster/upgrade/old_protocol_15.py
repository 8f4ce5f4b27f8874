"""Serial ids, references and extended tables beside a release of protocol version 15: 0.8.0 or 0.9.0. It is run as
old_nodes.py is, with such a program."""

from pathlib import Path

import process
from background import Background
from client import DEADLINE_S, wait_until
from documents import wait_same
from lines import NDJSON
from old_data.make import SERIAL, declare_relations, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, start_mixed
from old_protocol_11 import command, version
from process import BINARY
from related import documents_of
from releases import protocol_of
from shop import declarations_of, make_shop
from test_old_data import check_relations

SDK = Path(__file__).parents[3] / "sdk"


@EITHER
def test_each_version_declares_relations(make_cluster, founder, other):
    """Goal: each version gets the other's declarations and counters from its snapshot, and enforces them as leader."""
    cluster = start_mixed(make_cluster, founder, other, PATIENT)
    a, _, c = cluster.nodes
    for part, leader, emptied in (("first", a, c), ("second", c, a)):
        cluster.make_leader(leader)
        declare_relations(leader, part)
        write_until_snapshot(leader, leader, leader.view()["applied"])
        assert emptied.stop() == 0
        emptied.wipe()
        emptied.start()
        cluster.wait_formed()
        assert emptied.logged("installed the leader's snapshot")
    for leader in (a, c):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            check_relations(node)
    compare_states(c)
    wait_same(cluster.nodes)


def check_turned_away(cluster, node, measured):
    """The old program says what to do, with the node's files and without them. Today's program then joins again."""
    leader = cluster.wait_leader()
    write_until_snapshot(leader, node, leader.view()["applied"])
    assert node.stop() == 0
    node.binary = OLD_BINARY
    assert node.start_to_fail() == 1
    told = node.log().splitlines()[-1]
    assert "a newer version of Coracle" in told and "upgrade this node" in told
    measured(f"with its files: {told}")

    node.wipe()
    node.start()
    advice = f"{node.name} runs an older version that cannot read this cluster's data: upgrade it"
    measured("without files: " + node.wait_logged(f".*{advice}.*")[0])
    wait_until("its readiness says so too", lambda: advice in node.get("/readyz").body.decode())
    restart_as(cluster, node, BINARY)


class Orders(Background):
    """Two clients place orders in serial tables, and delete every second one with a cascade."""

    def __init__(self, cluster, monkeypatch):
        monkeypatch.syspath_prepend(SDK / "python")
        import coracle

        super().__init__([self.keep_one_of_two] * 2, pause_s=0.01)
        self.db = db = coracle.Coracle([node.url for node in cluster.nodes], retry_seconds=DEADLINE_S)
        db["orders"].schema({"properties": {"id": SERIAL}}, table=True)
        db["lines"].schema({"properties": {"id": SERIAL, "order": {"type": "integer"}}}, table=True)
        db["lines"].reference("order", "orders", on_delete="cascade")
        self.kept = []

    def place_order(self):
        with self.db.transaction() as tx:
            order = tx.insert("orders", {})
            return tx.insert("lines", {"order": order["id"]})

    def keep_one_of_two(self):
        self.kept.append(self.place_order())
        assert self.db["orders"].delete(self.place_order()["order"])

    def wait_more(self):
        self.wait_for(5, lambda: len(self.kept))

    def check(self):
        assert list(self.db["lines"].list()) == sorted(self.kept, key=lambda line: line["id"])
        assert [order["id"] for order in self.db["orders"].list()] == sorted(line["order"] for line in self.kept)


def test_under_load_the_way_back_is_open_until_the_upgrade_is_finished(make_cluster, monkeypatch, measured):
    """Goal: in every mixture of versions, and under leaders of both, no serial id comes twice, no write is lost, and no
    cascade leaves an orphan. After a second upgrade has been finished, the old release is turned away."""
    cluster = of_old_nodes(make_cluster(3, [*PATIENT, *COMPACT, "--follower-writes=forward"])).start()
    cluster.wait_formed()
    with Orders(cluster, monkeypatch) as load:
        for binary in (BINARY, OLD_BINARY):
            for node in cluster.nodes:
                restart_as(cluster, node, binary)
                load.wait_more()
                cluster.make_leader(node)
                load.wait_more()
                assert version(node) == 15

        for node in cluster.nodes:
            restart_as(cluster, node, BINARY)
        # A leader that has just been elected refuses until it knows each member's version.
        wait_until("the upgrade is finished", lambda: command(node, "upgrade", "--finish").returncode == 0)
        wait_until("all know it", lambda: {version(node) for node in cluster.nodes} == {protocol_of(BINARY)})
        check_turned_away(cluster, cluster.wait_formed()[1][0], measured)
        load.wait_more()

    wait_same(cluster.nodes)
    load.check()


def test_relations_go_back(make_cluster, monkeypatch, tmp_path):
    """Goal: the old release reads today's relations from a snapshot, from the log and from a backup."""
    cluster = of_old_nodes(make_cluster(1, COMPACT)).start()
    node, _ = cluster.wait_formed()
    assert node.put("first", "{}").status == 201  # gives the cluster the old release's protocol version
    restart_as(cluster, node, BINARY)
    declare_relations(node, "first")
    write_until_snapshot(node, node, node.view()["applied"])
    declare_relations(node, "second")
    command(node, "backup", tmp_path / "backup", status=0)
    restart_as(cluster, node, OLD_BINARY)
    check_relations(node)

    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the command
    restored, _ = of_old_nodes(make_cluster(1)).start().wait_formed()
    command(restored, "restore", tmp_path / "backup", status=0)
    check_relations(restored)


@EITHER
def test_0_8_0_refuses_the_new_modes_of_a_restore(make_cluster, founder, other, tmp_path):
    """Goal: no node of the old version takes them for a plain restore, neither as leader nor as follower."""
    cluster = start_mixed(make_cluster, founder, other, PATIENT)
    old, new = (next(node for node in cluster.nodes if node.binary == binary) for binary in (OLD_BINARY, BINARY))
    cluster.make_leader(old)
    documents, declarations = documents_of(old), declarations_of(old)
    make_shop(old)
    file = tmp_path / "night.ndjson"
    process.run(tmp_path, "backup", file, "--node", old.address, status=0)
    drop = "drop", "customers,invoices,notes", "--declarations", "--yes"
    process.run(tmp_path, *drop, "--node", old.address, status=0)
    for node in (old, new):
        for option in ("--existing=keep", "--tables=notes", "--dry-run"):
            refused = process.run(tmp_path, "restore", file, option, "--node", node.address, status=1)
            assert "need 0.9.0" in refused.stderr
        for query in ("existing=keep", "collections=notes", "dry_run=true"):
            answer = node.request("POST", f"/v1/collections?{query}", file.read_text(), {"Content-Type": NDJSON})
            assert answer.code == "invalid_parameter"
    assert documents_of(old) == documents and declarations_of(old) == declarations
    cluster.make_leader(new)
    process.run(tmp_path, "restore", file, "--existing=keep", "--node", old.address, status=0)
    assert len(documents_of(old)) == len(documents) + 10
