"""The lock of docs/reference/transactions.md while leaders die, or sleep for longer than anybody waits for them.

    CORACLE_TORTURE_ROUNDS=20     leaders lost (2 if not set; make torture NAME=locks)
    CORACLE_LOCK_CLIENTS=50       (5)
    CORACLE_TORTURE_SEED=7        (1)"""

import os
import random
import time

import pytest
from locks import LockWork

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "2"))
CLIENTS = int(os.environ.get("CORACLE_LOCK_CLIENTS", "5"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
TURNS = 3  # in a row between two losses
SLEEPS = 0.3  # of the leaders; the others are killed


def lose(cluster, leader, dice):
    """It comes back while another one leads, or before anybody has noticed."""
    if dice.random() < SLEEPS:
        leader.pause()
        time.sleep(dice.uniform(0, 1.5))
        leader.resume()
    else:
        leader.kill()
        time.sleep(dice.choice((0, dice.uniform(0, 0.5))))
        leader.start()
    cluster.wait_formed()


@pytest.mark.elections
@pytest.mark.limit_s(120 + 20 * ROUNDS)
def test_one_holder_at_a_time(make_cluster, measured):
    """Goal: whatever becomes of the leader, no two clients may be sure of the lock at the same moment, and the next
    one's token is greater."""
    dice = random.Random(SEED)
    cluster = make_cluster(3, ["--follower-writes=forward"]).start()
    cluster.wait_formed()
    begin = time.monotonic()
    work = LockWork(cluster.nodes, CLIENTS, SEED)
    with work:
        for _ in range(ROUNDS):
            work.wait_turns(TURNS)
            lose(cluster, cluster.wait_leader(), dice)
        work.wait_turns(TURNS)
    work.check()
    measured(
        f"{ROUNDS} leaders lost in {time.monotonic() - begin:.0f} s, seed {SEED}: {len(work.turns)} turns of {CLIENTS} "
        f"clients, {work.renewed} renewals, {work.died} holders died"
    )
