"""Goal: no write gives an object the masked value or the unknown field of another, or loses one.

Method: random changes move, copy, edit, add and remove the cards of a wallet. The same changes run on the stored dicts,
which gives the right document. A write through the model must store that, or raise and store nothing.

CORACLE_MODELS is the number of seeds."""

import copy
import os
import random
from collections import Counter
from dataclasses import dataclass
from typing import Optional

import pytest
from test_model_faults import db, of, plain  # noqa: F401

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

SEEDS = range(int(os.environ.get("CORACLE_MODELS", "150").split(",")[0]))
MASKS = {
    "none": None, "last digits": lambda text: "**" + text[-2:], "constant": lambda text: "hidden",
    "hash": lambda text: f"#{text[::-1]}", "cleared": lambda text: None,
}


def classes(mask):
    @dataclass
    class Card:
        label: str
        number: Optional[str]

        def __post_init__(self):
            self.number = mask(self.number) if mask else self.number

    @dataclass
    class Wallet:
        main: Card
        cards: list[Card]
        old: list[Card]

    return Wallet, Card


def change(wallet, seed, new_card):
    """Takes the dict of a stored wallet, or vars() of an instance."""
    draw = random.Random(seed)
    for step in range(draw.randint(1, 2)):
        cards, other = wallet["cards"], wallet[draw.choice(["cards", "old"])]
        at, kind = draw.randrange(len(cards)), draw.randrange(8)
        fields = cards[at] if isinstance(cards[at], dict) else vars(cards[at])
        if kind == 0:
            fields["label"] += " edited"
        elif kind == 1:
            fields["number"] = f"5555{step}9"
        elif kind == 2:
            cards.reverse()
        elif kind == 3:
            del cards[at]
        elif kind == 4:
            other.insert(draw.randint(0, len(other)), new_card(f"new {step}", f"6666{step}8"))
        elif kind == 5:
            other.append(cards.pop(at))
        elif kind == 6:
            cards[at] = copy.copy(cards[at])
        else:
            wallet["main"], cards[at] = cards[at], wallet["main"]


@pytest.mark.parametrize("write", ["update", "put"])
@pytest.mark.parametrize("mask", MASKS)
def test_each_write_is_right_or_refused(of, plain, mask, write):
    Wallet, Card = classes(MASKS[mask])
    wallets, results = of(Wallet, masked=["main.number", "cards.*.number", "old.*.number"]), Counter()

    def new_card(label, number):
        card = Card(label, number)
        card.number = number
        return card

    for seed in SEEDS:
        main, *cards = ({"label": label, "number": f"4111{n}{n}", "bank": n} for n, label in enumerate("abcde"))
        stored = plain.put("a", {"main": main, "cards": cards[:3], "old": cards[3:]})
        change(right := copy.deepcopy(stored), seed, lambda label, number: {"label": label, "number": number})

        def edit(wallet):
            change(vars(wallet), seed, new_card)
            return wallet

        try:
            wallets.update("a", edit) if write == "update" else wallets.put("a", edit(wallets.get("a")))
        except ValueError as error:
            assert plain.get("a") == stored and "without its model" in str(error), seed
            results["refused"] += 1
        else:
            assert plain.get("a") == right, seed
            results["stored"] += 1
    print(dict(results))
    assert results["stored"] > len(SEEDS) // (20 if write == "update" else 50)
