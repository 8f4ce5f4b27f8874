"""A sale in which leaders die: every item is sold once, and nobody is refused while one is left.

    CORACLE_SALE="100000 256 50"    items, clients and kills ("1200 32 3" if not set; make torture NAME=sale)
    CORACLE_TORTURE_SEED=7          (1)"""

import os

import pytest
from sale import OPTIONS, Sale

ITEMS, CLIENTS, KILLS = map(int, os.environ.get("CORACLE_SALE", "1200 32 3").split())
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))


@pytest.mark.limit_s(120 + 10 * KILLS)
def test_one_stock(make_cluster, measured):
    """Goal: there are as many sales as items, each with a number of its own, whatever the leaders' deaths did."""
    sale = Sale(make_cluster(3, OPTIONS).start(), ITEMS, CLIENTS, KILLS, seed=SEED)
    measured(f"seed {SEED}, {sale.run()}")


@pytest.mark.elections
@pytest.mark.long
@pytest.mark.limit_s(120 + 10 * KILLS)
def test_leaders_die_as_lots_sell_out(make_cluster, measured):
    """Goal: a leader that has proposed the last sales refuses nobody before they are committed. Method: small lots,
    and a kill at the end of each."""
    sale = Sale(make_cluster(3, OPTIONS).start(), 4 * CLIENTS * KILLS, CLIENTS, KILLS, lots=KILLS, seed=SEED)
    measured(f"seed {SEED}, {sale.run()}")
