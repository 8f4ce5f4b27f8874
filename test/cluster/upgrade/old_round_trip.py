"""Goal: a cluster of 0.9.0 with all features upgrades under load, goes back, upgrades again, and finishes. Its data and
its history stay whole. Method: each program uses every feature, and makes mistakes, which are undone only at the end.
Clients write, place orders and take a lock throughout. It is run as old_nodes.py is, with that program."""

import json

import process
import pytest
from client import wait_until
from documents import Writer, documents, wait_same
from locks import LockWork
from old_data.make import FILLER, POSITIONS, TEN_YEARS_S, TOKEN, declare_features, fill, use_bulk_commands
from old_data.make import use_every_feature
from old_nodes import OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import PATIENT
from old_protocol_11 import command, version
from old_protocol_15 import Orders
from old_way_back import token_names
from process import BINARY
from recovery.test_history_command import changes
from recovery.test_undo import undo
from recovery.test_undo_number import catch_up
from related import Database
from releases import protocol_of
from test_old_data import check_crew, check_declarations, check_keys, check_repaired, check_searches, undo_mistakes

# The load seldom reaches a snapshot while a node restarts, which would leave a gap in that node's history.
OPTIONS = [*PATIENT, "--compact-bytes=4000000", "--follower-writes=forward"]
CHANGING = {"written", "orders", "lines", "locks", "items", "filler"}  # the collections of the load, and of fillers


def resting_documents(node):
    return {key: stored for key, stored in documents(node).items() if key[0] not in CHANGING}


def take_snapshots(cluster):
    """Each node's program writes a snapshot, which the other program must then read."""
    leader = cluster.wait_leader()
    revision = leader.view()["applied"]

    def all_have_one():
        assert leader.put("large", json.dumps({"text": FILLER * 1000}), "filler").status in (200, 201)
        return all(any(int(p.name, 16) > revision for p in node.data_dir.glob("snapshot/0*")) for node in cluster.nodes)

    wait_until("all have a snapshot", all_have_one)


def check_token_and_expiry(node, part):
    intern = Database(node, {"Authorization": f"Bearer {TOKEN}-{part}"})
    assert [intern.send("GET", name).status for name in (f"articles-{part}", "users")] == [200, 403]
    assert TEN_YEARS_S - 3600 < int(node.get(f"/v1/collections/sessions/{part}").header("coracle-expires-in"))


def has_whole_log(node):
    return not any("installed the leader's snapshot" in node.log(start + 1) for start in range(node.starts))


def history_of(node, until):
    """Returns the rows up to that revision, without their times."""
    catch_up(node)
    rows = changes(node, "--until", until, "--limit=100000")
    return [{name: value for name, value in row.items() if not name.endswith("unix_ms")} for row in rows]


def check_history(node, writer, until):
    """The history has no gap, and it has each write of the writer once, whichever program has logged it."""
    rows = history_of(node, until)
    assert [row for row in rows if row["kind"] == "unknown" or row.get("documents") and row["kind"] == "state"] == []
    created = sum(row.get("created", 0) for row in changes(node, writer.collection, "--limit=100000"))
    assert created == Database(node).count(writer.collection) >= len(writer.acknowledged)


@pytest.mark.limit_s(900)
def test_all_features_go_up_and_back_and_up(make_cluster, monkeypatch):
    cluster = of_old_nodes(make_cluster(3, OPTIONS)).start()
    leader, _ = cluster.wait_formed()
    keyed, parts, bulk = [], [], []
    orders, writer, locks = Orders(cluster, monkeypatch), Writer(cluster.nodes), LockWork(cluster.nodes, 2, seed=1)

    def use_all_features(part):
        """The helpers take the newest revision for that of their own write, so no client may write meanwhile."""
        keyed.extend(fill(leader, part))
        declare_features(leader, "repaired", part)
        bulk.append(use_bulk_commands(leader, part))
        parts.append(use_every_feature(leader, part, keyed))

    def under_load(change):
        """Returns the leader. Nothing that rests may differ afterwards, down to its bytes and its revision."""
        before = cluster.wait_leader()
        expected, tokens = resting_documents(before), token_names(before)
        with orders, writer, locks:
            take_snapshots(cluster)
            for node in cluster.nodes:
                change(node)
                cluster.make_leader(node)
                orders.wait_more()
                writer.wait_more()
                locks.wait_turns(1)
            compare_states(node)

        orders.check()
        locks.check()
        wait_until("the last lock has expired", lambda: node.get("/v1/collections/locks/report").status == 404)
        found = wait_same(cluster.nodes)
        writer.check_kept(found)
        assert {key: stored for key, stored in found.items() if key[0] not in CHANGING} == expected
        check_keys(node, keyed)
        for each in cluster.nodes:
            assert token_names(each) == tokens
            check_searches(each, parts)
            for noted in parts:
                check_token_and_expiry(each, noted["part"])
        return node

    def finish(node):
        # A leader that has just been elected refuses until it knows each member's version.
        wait_until("the upgrade is finished", lambda: command(node, "upgrade", "--finish").returncode == 0)
        restart_as(cluster, node, BINARY)

    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the commands
    use_all_features("first")
    leader = under_load(lambda node: restart_as(cluster, node, BINARY))

    monkeypatch.setattr(process, "BINARY", BINARY)
    use_all_features("second")
    revision = leader.view()["applied"]
    histories = {node: history_of(node, revision) for node in cluster.nodes}
    leader = under_load(lambda node: restart_as(cluster, node, OLD_BINARY))

    # The old release enforces all that today's program has declared, and undoes one of its mistakes.
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    check_repaired(leader)
    witness = next(filter(has_whole_log, cluster.nodes))
    check_history(witness, writer, leader.view()["applied"])
    assert undo(witness, *bulk[1]["delete"]) == {"restore": POSITIONS, "written": POSITIONS}

    monkeypatch.setattr(process, "BINARY", BINARY)
    leader = under_load(lambda node: restart_as(cluster, node, BINARY))
    assert [version(node) for node in cluster.nodes] == [protocol_of(OLD_BINARY)] * 3
    leader = under_load(finish)
    assert [version(node) for node in cluster.nodes] == [protocol_of(BINARY)] * 3

    check_declarations(leader, parts)
    check_repaired(leader)
    witnesses = [*filter(has_whole_log, cluster.nodes)]
    for witness in witnesses:
        check_history(witness, writer, leader.view()["applied"])
        assert history_of(witness, revision) == histories[witness]

    witness = witnesses[0]
    cluster.make_leader(witness)
    undo_mistakes(witness, parts)
    assert undo(witness, *bulk[0]["delete"]) == {"restore": POSITIONS, "written": POSITIONS}
    for noted in bulk:
        part = noted["part"]
        assert Database(witness).count(f"positions-{part}") == POSITIONS
        undo(witness, *noted["drop"])
        check_crew(witness, f"crew-dropped-{part}")
        undo(witness, *noted["merge"])
        check_crew(witness, f"crew-merged-{part}")
    wait_same(cluster.nodes)
