"""A sale: many clients buy from one stock until it is sold out, through all nodes, while leaders are killed.

Every purchase has an idempotency key, and is sent again until it is answered. Half of the clients use a PATCH, and the
others a transaction that also leaves a receipt. The items may be divided into lots, which are sold one after the other.
The kills come at even distances, each just before a lot of that size would be sold out."""

import asyncio
import contextlib
import itertools
import json
import random
import time
from collections import Counter
from typing import NamedTuple

from client import DEADLINE_S, parse_answer, request_bytes
from documents import wait_same

OPTIONS = ["--follower-writes", "forward"]
TAKE_ONE = [{"op": "increment", "path": "/left", "value": -1, "min": 0}]
RETRY_S = 0.02


class Purchase(NamedTuple):
    revision: int  # 0: a transaction that 0.1.0 has answered
    left: int | None  # a replay has no document
    first_sent_at: float
    receipt: str | None


class Buyer:
    """One connection, which moves to another node after a failure."""

    def __init__(self, sale, node):
        self.sale, self.node = sale, node
        self.reader = self.writer = None

    def close(self):
        if self.writer:
            self.writer.close()
        self.reader = self.writer = None

    async def send(self, request):
        if not self.writer:
            self.reader, self.writer = await asyncio.open_connection(self.node.host, self.node.port)
        self.writer.write(request)
        received = b""
        while not (parsed := parse_answer(received)):
            if not (piece := await self.reader.read(1 << 16)):
                raise ConnectionError("closed before the end of the response")
            received += piece
        return parsed[0]

    async def ask(self, *request):
        deadline, answer = time.monotonic() + DEADLINE_S, None
        while time.monotonic() < deadline:
            with contextlib.suppress(OSError):
                answer = await self.send(request_bytes(*request))
                if answer.status not in (503, 504) and answer.code != "idempotency_key_in_flight":
                    return answer
            self.sale.counts["retries"] += 1
            self.close()
            self.node = self.sale.dice.choice(self.sale.cluster.nodes)
            await asyncio.sleep(RETRY_S)
        raise AssertionError(f"{request} was not answered; last: {answer}")

    async def buy(self, lot, key, with_receipt):
        """Returns the purchase, or None if the lot is sold out."""
        headers, sent_at = {"Idempotency-Key": key}, time.monotonic()
        if with_receipt:
            operations = [
                {"method": "patch", "path": f"stock/{lot}", "body": TAKE_ONE},
                {"method": "put", "path": f"receipts/{key}", "if_none_match": "*", "body": {}},
            ]
            answer = await self.ask("POST", "/v1/transactions", json.dumps({"operations": operations}), headers)
        else:
            answer = await self.ask("PATCH", f"/v1/collections/stock/{lot}", json.dumps(TAKE_ONE), headers)
        is_replay = answer.header("idempotency-replayed") == "true"
        self.sale.counts["replays"] += is_replay
        if answer.status != 200:
            problem = answer.json().get("problem", answer.json())
            assert problem["code"] == "increment_out_of_range", answer
            return None
        left = None if is_replay else (answer.json()["results"][0]["body"] if with_receipt else answer.json())["left"]
        return Purchase(answer.revision, left, sent_at, key if with_receipt else None)


class Sale:
    def __init__(self, cluster, items, clients, kills, lots=1, seed=1):
        assert items % lots == 0 and items // kills >= 4 * clients, "the kills are too close to each other"
        self.cluster, self.clients, self.lot_items = cluster, clients, items // lots
        self.dice = random.Random(seed)
        self.kill_at = [items * (n + 1) // kills - self.dice.randint(1, clients) for n in range(kills)]
        self.purchases = [[] for _ in range(lots)]
        self.first_refusal_at = {}  # by lot
        self.counts = Counter()

    def choose_victim(self, _number):
        return self.cluster.wait_formed()[0]

    async def run_buyer(self, number):
        buyer = Buyer(self, self.cluster.nodes[number % len(self.cluster.nodes)])
        keys = (f"c{number}-{n}" for n in itertools.count())
        with contextlib.closing(buyer):
            for lot, purchases in enumerate(self.purchases):
                while purchase := await buyer.buy(lot, next(keys), with_receipt=number % 2 == 0):
                    purchases.append(purchase)
                    await self.count_sale()
                self.first_refusal_at.setdefault(lot, time.monotonic())
                stock = await buyer.ask("GET", f"/v1/collections/stock/{lot}")
                assert stock.json()["left"] == 0, f"a purchase was refused, and then the stock was {stock}"

    async def count_sale(self):
        """Kills the leader when that is due. Shortly before, buyers wait until the last victim is back."""
        self.counts["sales"] += 1
        if not self.kill_at:
            return
        if self.counts["sales"] == self.kill_at[0]:
            self.kill_at.pop(0)
            self.is_armed.clear()
            self.victim.kill()
            self.has_killed.set()
            self.counts["kills"] += 1
        elif self.counts["sales"] >= self.kill_at[0] - 2 * self.clients:
            await self.is_armed.wait()

    async def restart_victims(self):
        for number in range(len(self.kill_at)):
            self.victim = await asyncio.to_thread(self.choose_victim, number)
            self.is_armed.set()
            await self.has_killed.wait()
            self.has_killed.clear()
            await asyncio.sleep(self.dice.choice((0, self.dice.uniform(0, 0.3))))
            self.victim.start()

    async def sell(self):
        self.is_armed, self.has_killed = asyncio.Event(), asyncio.Event()
        restarts = asyncio.create_task(self.restart_victims())
        buyers = asyncio.gather(*map(self.run_buyer, range(self.clients)))
        for done in asyncio.as_completed((restarts, buyers)):
            await done
            assert not self.kill_at, f"sold out after {self.counts['sales']} sales"

    def run(self):
        """Sells everything, checks the result, and returns a summary."""
        leader, begin = self.cluster.wait_formed()[0], time.monotonic()
        for lot in range(len(self.purchases)):
            assert leader.put(str(lot), json.dumps({"left": self.lot_items}), "stock").status == 201
        asyncio.run(self.sell())
        took_s = time.monotonic() - begin
        self.cluster.wait_formed()
        self.check(wait_same(self.cluster.nodes))
        return f"{self.clients} clients and {len(self.purchases)} lots in {took_s:.0f} s: {dict(self.counts)}"

    def check(self, found):
        receipts = {key: int(etag.strip('"')) for (name, key), (_, etag) in found.items() if name == "receipts"}
        answered = [p for purchases in self.purchases for p in purchases if p.receipt]
        assert not receipts.keys() ^ {p.receipt for p in answered}
        assert not [p for p in answered if p.revision not in (0, receipts[p.receipt])]
        for lot, purchases in enumerate(self.purchases):
            purchases = [p._replace(revision=receipts.get(p.receipt, p.revision)) for p in purchases]
            assert len(purchases) == len({p.revision for p in purchases}) == self.lot_items, f"sales of lot {lot}"
            # The order of the revisions gives each purchase its number, also one whose answer was a replay.
            for number, purchase in enumerate(sorted(purchases), 1):
                assert purchase.left in (None, self.lot_items - number), (lot, number, purchase)
                assert purchase.first_sent_at < self.first_refusal_at[lot], f"sold after a refusal: {purchase}"
            assert json.loads(found["stock", str(lot)][0])["left"] == 0
