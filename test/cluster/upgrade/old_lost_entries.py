"""Lost entries and `coracle status --check` with nodes of 0.8.0. It is run as old_nodes.py is, with that program."""

import pytest
from documents import wait_same
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from operations import test_status_check as checks
from process import BINARY
from storage.test_lost_entries import lose_paid_order, status_with


@pytest.mark.elections
def test_a_directory_with_a_lost_entry_goes_back(make_cluster):
    """Goal: the old release reads the file that today's start has installed, waits too, and catches up."""
    trio = of_old_nodes(make_cluster(3)).start()
    leader, _ = trio.wait_formed()
    assert leader.put("old", "{}").status == 201  # gives the cluster the old release's protocol version
    for node in trio.nodes:
        restart_as(trio, node, BINARY)

    holder, loser, behind, _ = lose_paid_order(trio)
    behind.binary = holder.binary = OLD_BINARY
    loser.start()
    behind.start()
    assert "recover" not in status_with(f"Start the missing voters: {holder.name}.", loser).stdout
    assert loser.stop() == 0
    loser.binary = OLD_BINARY
    loser.start().wait_logged("cannot become leader until then")
    holder.start()
    loser.wait_logged("has recovered all log entries")
    assert ("items", "paid") in wait_same(trio.nodes)


def test_the_check_of_lost_members(make_cluster):
    checks.lose_one_after_the_other(of_old_nodes(make_cluster(3)).start())


def test_the_check_with_tokens(make_cluster):
    checks.check_with_tokens_and_an_old_backup(of_old_nodes(make_cluster(1)).start())


def test_the_check_of_a_certificate(make_cluster, tmp_path):
    checks.check_a_certificate_that_runs_out(of_old_nodes(make_cluster(1)), tmp_path)
