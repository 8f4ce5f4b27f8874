"""Counters without a loop of retries: "increment" in a JSON patch, by several clients at a time, and its sums
against Python's fractions."""

import json
import random
import threading
from fractions import Fraction

import pytest

CLIENTS = 10
STOCK = 300
BUYERS = 30
ITEMS = 100
ITEM = "/v1/collections/items/mast"
JSON_PATCH = {"Content-Type": "application/json-patch+json"}
TAKE_ONE = [{"op": "increment", "path": "/left", "value": -1}]
TAKE_ONE_IF_THERE_IS_ONE = [{**TAKE_ONE[0], "min": 0}]
SELL_ONE = {
    "operations": [
        {"method": "patch", "path": "items/mast", "body": TAKE_ONE},
        {"method": "post", "path": "sold", "body": {}},
    ]
}


@pytest.fixture(scope="module")
def leader(shared_trio):
    return shared_trio.wait_formed()[0]


def at_once(node, clients, answers_of):
    """All answers that so many clients get, each on a connection of its own."""
    answers, done = [], []

    def send():
        with node.connect() as connection:
            for answer in answers_of(connection):
                answers.append(answer)
        done.append(True)

    threads = [threading.Thread(target=send) for _ in range(clients)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(done) == clients  # none gave up
    return answers


def by_ten_clients(node, requests, *request):
    """Sends the request so many times, each client its share; the answers."""
    share = range(requests // CLIENTS)
    return at_once(node, CLIENTS, lambda connection: (connection.request(*request) for _ in share))


@pytest.mark.parametrize("way", ["patch", "transaction"])
def test_ten_clients_take_three_hundred_items(leader, measured, way):
    """Goal: 300 items are taken with 300 requests. None is refused, none is lost, and none is calculated in vain,
    which the log shows: it has one entry for each."""
    assert leader.put("mast", '{"left": %d}' % STOCK).status in (200, 201)
    before = leader.view()["applied"]
    if way == "patch":
        answers = by_ten_clients(leader, STOCK, "PATCH", ITEM, json.dumps(TAKE_ONE), JSON_PATCH)
        assert {a.json()["left"] for a in answers if a.status == 200} == set(range(STOCK))
    else:
        answers = by_ten_clients(leader, STOCK, "POST", "/v1/transactions", json.dumps(SELL_ONE))
    entries = leader.view()["applied"] - before
    assert [a for a in answers if a.status != 200] == []
    assert leader.get(ITEM).json()["left"] == 0
    assert entries < STOCK + CLIENTS  # a few may be the cluster's own
    measured(f"{way}: {STOCK} items taken by {CLIENTS} clients with {len(answers)} requests, {entries} entries")


def buy_until_refused(connection):
    status = 200
    while status == 200:
        answer = connection.request("PATCH", ITEM, json.dumps(TAKE_ONE_IF_THERE_IS_ONE), JSON_PATCH)
        status = answer.status
        yield answer


def test_thirty_clients_buy_a_hundred_items(leader, measured):
    """Goal: everybody buys until he is refused. Each item is sold once and with one request, and each client is told
    once that nothing is left."""
    leader.put("mast", '{"left": %d}' % ITEMS)
    answers = at_once(leader, BUYERS, buy_until_refused)
    sold = [a.json()["left"] for a in answers if a.status == 200]
    refused = [(a.status, a.code) for a in answers if a.status != 200]
    assert sorted(sold) == list(range(ITEMS))
    assert refused == [(422, "increment_out_of_range")] * BUYERS
    assert leader.get(ITEM).json()["left"] == 0
    measured(f"{len(sold)} of {ITEMS} items sold to {BUYERS} clients with {len(answers)} requests")


def test_sums_are_exact(leader):
    """Goal: a thousand sums of numbers of all sizes are exact. Python's fractions are the judge."""
    dice = random.Random(7)

    def number():
        digits = str(dice.randrange(10 ** dice.choice((1, 3, 20, 40))))
        decimals = dice.choice(("", "", f".{dice.randrange(1000):03}"))
        exponent = dice.choice(("", "", "", f"e{dice.randrange(-40, 40)}"))
        return dice.choice(("", "-")) + digits + decimals + exponent

    numbers = [(number(), number()) for _ in range(1000)]
    operations = ",".join(
        '{"op": "increment", "path": "/n/%d", "value": %s}' % (i, b) for i, (_, b) in enumerate(numbers)
    )
    leader.put("mast", '{"n": [%s]}' % ",".join(a for a, _ in numbers))
    answer = leader.request("PATCH", ITEM, f"[{operations}]", JSON_PATCH)
    assert answer.status == 200, answer
    sums = json.loads(answer.body, parse_float=str, parse_int=str)["n"]
    for (a, b), found in zip(numbers, sums):
        assert Fraction(found) == Fraction(a) + Fraction(b), f"{a} + {b} = {found}"
