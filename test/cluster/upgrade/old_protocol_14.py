"""Tables beside the release of protocol version 14: 9ceb40b8, which is 0.7.0. It is run as old_nodes.py is, with that
program."""

import process
from old_data.make import declare_table, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, start_mixed
from old_protocol_11 import command, version
from process import BINARY
from test_old_data import check_tables


@EITHER
def test_each_version_fills_a_table(make_cluster, founder, other):
    """Goal: both versions enforce each other's tables, also for a write that the other version has forwarded."""
    cluster = start_mixed(make_cluster, founder, other, PATIENT)
    a, _, c = cluster.nodes
    for part, leader, follower in (("first", a, c), ("second", c, a)):
        cluster.make_leader(leader)
        declare_table(follower, part)
    for leader in (c, a):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            check_tables(node)
    compare_states(a)
    assert version(a) == 14


def test_tables_go_back(make_cluster, monkeypatch, tmp_path):
    """Goal: the old release reads today's tables from a snapshot and from the log. After the upgrade is finished, it
    still restores a backup."""
    cluster = of_old_nodes(make_cluster(1, COMPACT)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    declare_table(node, "first")
    write_until_snapshot(node, node, node.view()["applied"])
    declare_table(node, "second")
    restart_as(cluster, node, OLD_BINARY)
    check_tables(node)

    restart_as(cluster, node, BINARY)
    command(node, "upgrade", "--finish", status=0)
    command(node, "backup", tmp_path / "backup", status=0)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the command
    restored, _ = of_old_nodes(make_cluster(1)).start().wait_formed()
    command(restored, "restore", tmp_path / "backup", status=0)
    check_tables(restored)
