"""`coracle undo --keep-timestamps` at a node of 0.7.0. It is run as old_nodes.py is, with that program."""

from collections.abc import Callable

from cluster import Cluster
from old_nodes import of_old_nodes
from process import run
from recovery.test_undo import fill, undo, words
from recovery.test_undo_tables import STAMPS, declare, write


def test_an_old_node_refuses_before_any_write(make_cluster: Callable[..., Cluster]) -> None:
    """Method: the documents are too large to share a request, so the first request only deletes."""
    node = of_old_nodes(make_cluster(1)).start().wait_leader()
    declare(node, **STAMPS)
    to = write(node, "PUT", "/a", '{"note":"%s"}' % ("x" * 300_000))
    write(node, "DELETE", "")
    last = write(node, "PUT", "/b", "{}")
    arguments = ("items", "--to", to, "--delete-new")
    refusal = run(node.folder, *words(node, *arguments, "--keep-timestamps", "--yes"), status=1).stderr
    assert "needs nodes of 0.8.0" in refusal and node.view()["applied"] == last
    assert undo(node, *arguments)["written"] == 2


def test_a_table_without_updated_needs_no_new_node(make_cluster: Callable[..., Cluster]) -> None:
    node = of_old_nodes(make_cluster(1)).start().wait_leader()
    declare(node)
    fill(node, {"a": 1})
    assert undo(node, "--change", write(node, "DELETE", ""), "--keep-timestamps")["written"] == 1
