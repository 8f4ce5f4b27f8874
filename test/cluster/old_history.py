"""A data directory with a history, under e6aa1d38. It is run as old_nodes.py is, with that program."""

from client import wait_until
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from process import BINARY
from test_history_files import OPTIONS, inspect, kept, write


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
