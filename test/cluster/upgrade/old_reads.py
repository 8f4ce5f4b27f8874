"""Linearizable reads in a cluster of 0.8.0 and this version. It is run as old_nodes.py is, with that program."""

import json

from history import Clients, History
from old_nodes import OLD_BINARY, start_mixed
from process import BINARY


def test_reads_see_all_writes_under_either_leader(make_cluster, tmp_path):
    """Goal: a follower of either version sees each acknowledged write, whichever version leads. Method: each node
    leads in turn, while clients read and write through all nodes; the checker looks for one order of their requests."""
    cluster, _ = start_mixed(make_cluster, BINARY, OLD_BINARY)
    history = History(tmp_path / "history.jsonl")
    with Clients(history, cluster.nodes, 4, seed=1) as clients:
        for leader in cluster.nodes:
            cluster.make_leader(leader)
            for number, reader in enumerate(cluster.nodes * 10):
                document = {"id": "a", "leader": leader.name, "number": number}
                assert leader.put("a", json.dumps(document)).status == 200
                assert reader.get("/v1/collections/items/a").json() == document
            clients.wait_more()
    history.check()
