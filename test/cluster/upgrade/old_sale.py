"""The sale of test_sale.py in a cluster mixed with 0.1.0-build3. It is run as old_nodes.py is, with that program."""

import json

import pytest
from client import wait_until
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from process import BINARY
from sale import OPTIONS, Sale

KILLS = 4


class MixedSale(Sale):
    def choose_victim(self, number):
        """The versions lead in turn."""
        node = self.dice.choice([n for n in self.cluster.nodes if n.binary == (OLD_BINARY, BINARY)[number % 2]])

        def leads():
            leader = self.cluster.wait_formed()[0]
            if leader is not node:
                leader.request("POST", "/v1/cluster/leader", json.dumps({"name": node.name}))
            return leader is node

        wait_until(f"{node} leads", leads)
        return node


@pytest.mark.parametrize("upgraded", [1, 2])
def test_each_version_leads_in_turn(make_cluster, measured, upgraded):
    cluster = of_old_nodes(make_cluster(3, OPTIONS))
    cluster.start().wait_formed()
    for node in cluster.nodes[:upgraded]:
        restart_as(cluster, node, BINARY)
    measured(MixedSale(cluster, items=400 * KILLS, clients=32, kills=KILLS, lots=KILLS, seed=upgraded).run())
