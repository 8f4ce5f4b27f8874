"""Goal: a client that has used a recovered cluster never goes back to the old one. Method: both clusters run without
contact, and the new one stops."""

from process import run
from test_cases import methods_of, stored


def test_the_old_cluster_is_refused(connect, cluster, make_cluster, name):
    successor = make_cluster(1)
    (node,) = successor.nodes
    run(node.folder, "recover", cluster.leader.data_dir, "--into", node.data_dir, "--fence", status=0)
    node.start().wait_ready()
    call, fail = methods_of(connect([node, cluster.leader], retry_seconds=0.5), name)
    call("put", "boat", {"guest": 1})
    make_cluster.end(successor)
    assert fail("put", "boat", {"guest": 2})["code"] == "unavailable"
    assert stored(cluster, name) == []
