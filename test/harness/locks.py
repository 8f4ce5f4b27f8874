"""Clients that take one lock in turn, as docs/reference/transactions.md tells it, and the account of who held it when.

    work = LockWork(nodes, clients=5, seed=1)
    with work:
        work.wait_turns(10)     # and trouble
    work.check()

Each counts as the holder only for the time that it may be sure of: from the answer until `LASTS_S` after it
first sent the request. All of them read one clock, so that their times compare. Some hold the lock to the end of
their time and say nothing then, as one that has died: the next gets it when it has expired."""

import itertools
import random
import time

import client
from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, document_path

LOCK = document_path("locks", "report")
LASTS_S = 1
ANSWER_LIMIT_S = 3.0
RETRY_S = (0.005, 0.03)  # before the same request is sent again
TAKEN_S = (0.02, 0.1)  # before the next attempt, where another has it
WORK_S = (0, 0.02)
RENEWS, DIES = 0.3, 0.1  # of the holders


class Turn:
    """One holder's: sure of the lock from `begin` until `end`."""

    def __init__(self, name, token, begin, sure_until):
        self.name, self.token, self.begin = name, token, begin
        self.end = self.sure_until = sure_until

    def __repr__(self):
        return f"{self.name} with {self.token} from {self.begin:.4f} until {self.end:.4f}"


class LockClient:
    """Takes the lock, works, and releases it, again and again."""

    def __init__(self, work, number, seed):
        self.work = work
        self.name = f"c{number}"
        self.dice = random.Random(seed)
        self.numbers = itertools.count()

    def step(self):
        turn, etag = self._take()
        if turn is not None:
            self._hold(turn, etag)
            self.work.turns.append(turn)

    def _pause(self, between):
        time.sleep(self.dice.uniform(*between))

    def _take(self):
        begin = time.monotonic()
        answer = self._send("PUT", LOCK + f"?expires_in={LASTS_S}", '{"holder":"%s"}' % self.name, begin + LASTS_S,
                            {"If-None-Match": "*"})  # fmt: skip
        now = time.monotonic()
        if answer is None or answer.status == 412 or now >= begin + LASTS_S:
            self._pause(TAKEN_S)
            return None, None
        if answer.status != 201:
            raise AssertionError(f"{self.name} takes the lock: {answer}")
        etag = answer.header("etag")
        return Turn(self.name, int(etag.strip('"')), now, begin + LASTS_S), etag

    def _hold(self, turn, etag):
        self._pause(WORK_S)
        while self.dice.random() < RENEWS:
            etag = self._renew(turn, etag)
            if etag is None:
                return
        if self.dice.random() < DIES:
            self.work.died += 1
            time.sleep(max(0, turn.sure_until - time.monotonic()))
            return
        turn.end = min(turn.end, time.monotonic())
        answer = self._send("DELETE", LOCK, None, time.monotonic() + DEADLINE_S, {"If-Match": etag})
        if answer is None or answer.status not in (204, 404, 412):
            raise AssertionError(f"{turn} releases the lock: {answer}")

    def _renew(self, turn, etag):
        """Its new ETag, or None when the time was up before the answer came."""
        begin = time.monotonic()
        answer = self._send("PATCH", LOCK + f"?expires_in={LASTS_S}", "{}", turn.sure_until, {"If-Match": etag})
        if time.monotonic() >= turn.sure_until:
            return None
        if answer is None or answer.status != 200:
            raise AssertionError(f"{turn} renews the lock before its time is up: {answer}")
        turn.end = turn.sure_until = begin + LASTS_S
        self.work.renewed += 1
        return answer.header("etag")

    def _send(self, method, path, body, until, headers):
        """At any node, with one key until it is answered; None when the time is up."""
        headers = {"Idempotency-Key": f"{self.name}-{next(self.numbers)}", **headers}
        while (left_s := until - time.monotonic()) > 0:
            node = self.dice.choice(self.work.nodes)
            try:
                answer = client.request(node.port, method, path, body, headers, min(left_s, ANSWER_LIMIT_S), node.host)
                if answer.status < 500 and answer.code != "idempotency_key_in_flight":
                    return answer
            except NETWORK_ERRORS:
                pass
            self._pause(RETRY_S)
        return None


class LockWork(Background):
    """So many clients at work, until the block ends."""

    def __init__(self, nodes, clients, seed):
        self.nodes = nodes
        self.turns = []
        self.renewed = self.died = 0
        super().__init__([LockClient(self, number, seed * 1000 + number).step for number in range(clients)])

    def wait_turns(self, count):
        self.wait_for(count, lambda: len(self.turns))

    def check(self):
        """Never two holders, and each token is greater than the last."""
        turns = sorted(self.turns, key=lambda turn: turn.begin)
        for one, following in itertools.pairwise(turns):
            assert one.end <= following.begin, f"two holders at a time: {one}, {following}"
            assert one.token < following.token, f"a token that is no greater: {one}, {following}"
