"""A data directory with a history, under 0.1.0-build3. It is run as old_nodes.py is, with that program."""

import pytest
from recovery import test_undo
from client import wait_until
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from process import BINARY, run
from recovery.test_history_command import history
from recovery.test_history_files import OPTIONS, inspect, kept, write


def test_downgraded_and_upgraded_again(make_cluster):
    """Goal: the old program starts beside the history and leaves it alone. After the next upgrade, the revisions
    before and after its time can be rebuilt."""
    cluster = of_old_nodes(make_cluster(1, OPTIONS)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    before = write(node, 40)
    wait_until("segments have moved", lambda: len(kept(node, "log")) == 2)

    restart_as(cluster, node, OLD_BINARY)
    files = kept(node)
    assert node.get("/v1/collections/items/a").header("etag") == f'"{before}"'
    write(node, 40)
    assert kept(node) == files

    restart_as(cluster, node, BINARY)
    after = write(node, 24)
    assert node.stop() == 0
    found = inspect(node)
    early, *_, late = found["history"]["revisions"]
    assert found["sound"] and early["first"] == 0 < early["last"] <= before < late["first"] < after == late["last"]


@pytest.fixture
def upgraded(make_cluster):
    """A node whose cluster can still go back, so its log names no request."""
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    return node


@pytest.mark.parametrize("indexes", [0, 1, 8])
def test_only_bulk_works_without_origins(upgraded, indexes):
    test_undo.test_only_the_bulk_change_is_taken_back(upgraded, indexes)


@pytest.mark.parametrize("index, size", [("n?unique=true", 2), ("n", 40)])
def test_a_similar_write_stays_without_origins(upgraded, index, size):
    test_undo.test_a_write_that_looks_like_the_bulk_change_stays(upgraded, index, size)


def test_no_proposal_rests_on_a_guess(upgraded):
    filled = test_undo.fill(upgraded, {f"d{n}": n for n in range(300)})
    refusal = run(upgraded.folder, *test_undo.words(upgraded, "--change", filled, "--yes"), status=1).stderr
    assert "does not name its request" in refusal
    text = history(upgraded).stdout
    assert "IN BULK" in text and "\n  coracle undo" not in text
    dropped = test_undo.revision_before(upgraded, "DELETE", test_undo.ITEMS) + 1
    wait_until("a proposal", lambda: f"coracle undo {dropped} " in history(upgraded).stdout)
    assert test_undo.undo(upgraded, "--change", dropped)["written"] == 300
