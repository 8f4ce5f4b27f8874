"""Goal: three nodes of the last release upgrade one at a time under writes, go back, upgrade again, and finish. Their
data and their history stay whole. Method: each program uses every feature, and makes mistakes, which are undone later.
Before each round, all nodes write a snapshot. Each node leads after its restart."""

import json

import process
import pytest
from client import wait_until
from documents import Writer, documents, wait_same
from last_release import FORWARD, NEW_PROTOCOL, OLD_BINARY, OLD_PROTOCOL, WITH_NEW_PROTOCOL, compare_states
from last_release import finish_upgrade, restart_as, start_old_cluster, token_names, wait_protocol
from old_data.make import POSITIONS, TEN_YEARS_S, TOKEN, declare_features, fill, use_bulk_commands, use_every_feature
from old_data.make import use_protocol_17
from process import BINARY
from recovery.test_history_command import changes
from recovery.test_undo import undo
from recovery.test_undo_number import catch_up
from related import Database, command
from test_old_data import check_crew, check_declarations, check_keys, check_repaired, check_searches, undo_mistakes
from test_old_data import check_formats, check_unique_kinds, undo_mistakes_with_notes

# The writer alone reaches no snapshot while a node restarts, which would leave a gap in that node's history.
OPTIONS = [*FORWARD, "--compact-bytes=4000000"]
CHANGING = {"written", "items", "filler"}  # the collections of the writer, and of fillers
PACE_S = 0.01  # between the writer's requests; each round reads all its documents from each node


def resting(found):
    return {key: stored for key, stored in found.items() if key[0] not in CHANGING}


def take_snapshots(cluster):
    """Each node's program writes a snapshot, which the other program must then read."""
    leader = cluster.wait_leader()
    revision = leader.view()["applied"]

    def all_have_one():
        assert leader.put("large", json.dumps({"text": "x" * 400_000}), "filler").status in (200, 201)
        return all(any(int(p.name, 16) > revision for p in node.data_dir.glob("snapshot/0*")) for node in cluster.nodes)

    wait_until("all have a snapshot", all_have_one)


def check_token_and_expiry(node, part):
    intern = Database(node, {"Authorization": f"Bearer {TOKEN}-{part}"})
    assert [intern.send("GET", name).status for name in (f"articles-{part}", "users")] == [200, 403]
    assert TEN_YEARS_S - 3600 < int(node.get(f"/v1/collections/sessions/{part}").header("coracle-expires-in"))


def has_whole_log(node):
    return not any("installed the leader's snapshot" in node.log(start + 1) for start in range(node.starts))


def check_history(node, writer):
    """The history has no gap, and it has each write of the writer once, whichever program has logged it."""
    catch_up(node)
    rows = changes(node, "--limit=100000")
    assert [row for row in rows if row["kind"] == "unknown" or row.get("documents") and row["kind"] == "state"] == []
    created = sum(row.get("created", 0) for row in changes(node, writer.collection, "--limit=100000"))
    assert created == Database(node).count(writer.collection) >= len(writer.acknowledged)


class Upgrade:
    """A cluster with a writer, and notes of all else that was written to it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.leader = start_old_cluster(cluster)
        self.keyed, self.parts, self.bulk, self.summed = [], [], [], []
        self.writer = Writer(cluster.nodes)
        self.writer.pause_s = PACE_S

    def use_all_features(self, part):
        """The helpers take the newest revision for that of their own write, so the writer must rest meanwhile."""
        self.keyed += fill(self.leader, part)
        declare_features(self.leader, "repaired", part)
        self.bulk.append(use_bulk_commands(self.leader, part))
        self.summed.append(use_protocol_17(self.leader, part, self.keyed))
        self.parts.append(use_every_feature(self.leader, part, self.keyed))

    def change_each_node(self, change):
        """Nothing that rests may differ afterwards, down to its bytes and its revision."""
        expected, tokens = resting(documents(self.leader)), token_names(self.leader)
        with self.writer:
            take_snapshots(self.cluster)
            for node in self.cluster.nodes:
                change(node)
                self.cluster.make_leader(node)
                self.writer.wait_more()
            self.leader = node
            compare_states(self.leader)

        found = wait_same(self.cluster.nodes)
        self.writer.check_kept(found)
        assert resting(found) == expected
        check_keys(self.leader, self.keyed)
        for node in self.cluster.nodes:
            assert token_names(node) == tokens
            check_searches(node, self.parts)
            for noted in self.parts:
                check_token_and_expiry(node, noted["part"])

    def restart_all_as(self, binary):
        self.change_each_node(lambda node: restart_as(self.cluster, node, binary))

    def witness(self):
        """Returns a node with the whole history, after checking that."""
        node = next(filter(has_whole_log, self.cluster.nodes))
        check_history(node, self.writer)
        return node


def check_refused(cluster, node):
    """The old program says what to do, with a node's files and without any. It leaves the files unharmed."""
    assert node.stop() == 0
    node.binary = OLD_BINARY
    assert node.start_to_fail() == 1
    assert node.logged("this version of Coracle cannot read. Upgrade this node")
    node.binary = BINARY
    node.start()
    cluster.wait_formed()

    newcomer = cluster.new_node("d")
    newcomer.binary = OLD_BINARY
    newcomer.start()
    advice = "d runs an older version that cannot read this cluster's data: upgrade it"
    newcomer.wait_logged(advice)
    cluster.wait_leader().wait_logged(advice)
    assert newcomer.get("/readyz").status == 503
    assert newcomer.stop() == 0


@WITH_NEW_PROTOCOL
@pytest.mark.limit_s(800)
def test_all_features_go_up_and_back_and_up(make_cluster, monkeypatch):
    cluster = make_cluster(3, OPTIONS)
    upgrade = Upgrade(cluster)

    # The commands come from the release of the nodes.
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    upgrade.use_all_features("first")
    upgrade.restart_all_as(BINARY)
    monkeypatch.setattr(process, "BINARY", BINARY)
    upgrade.use_all_features("second")
    first, second = upgrade.bulk

    # The old release enforces all that today's program has declared, and undoes some of its mistakes.
    upgrade.restart_all_as(OLD_BINARY)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    check_repaired(upgrade.leader)
    check_formats(upgrade.leader)
    witness = upgrade.witness()
    assert undo(witness, *second["delete"]) == {"restore": POSITIONS, "written": POSITIONS}
    undo_mistakes_with_notes(witness, upgrade.summed[1], options=())  # it subtracts unasked
    monkeypatch.setattr(process, "BINARY", BINARY)

    def upgrade_and_finish_after_the_last(node):
        # The leader is old at the first node, and new at the others.
        reason = "leader is too old" if node is cluster.nodes[0] else f"{node.name} (older version)"
        wait_until("it gives the reason", lambda: reason in command(node, "upgrade", "--finish", status=1).stderr)
        restart_as(cluster, node, BINARY)
        wait_protocol(cluster.nodes, OLD_PROTOCOL)
        if node is cluster.nodes[-1]:
            finish_upgrade(node)

    upgrade.change_each_node(upgrade_and_finish_after_the_last)
    wait_protocol(cluster.nodes, NEW_PROTOCOL)
    check_declarations(upgrade.leader, upgrade.parts)
    check_repaired(upgrade.leader)
    check_unique_kinds(upgrade.leader)

    # Today's program undoes the other mistakes of both releases.
    witness = upgrade.witness()
    cluster.make_leader(witness)
    undo_mistakes(witness, upgrade.parts)
    undo_mistakes_with_notes(witness, upgrade.summed[0])
    assert undo(witness, *first["delete"]) == {"restore": POSITIONS, "written": POSITIONS}
    for noted in upgrade.bulk:
        undo(witness, *noted["drop"])
        check_crew(witness, f"crew-dropped-{noted['part']}")
        undo(witness, *noted["merge"])
        check_crew(witness, f"crew-merged-{noted['part']}")

    check_refused(cluster, cluster.wait_formed()[1][0])
    upgrade.writer.check_kept(wait_same(cluster.nodes))
