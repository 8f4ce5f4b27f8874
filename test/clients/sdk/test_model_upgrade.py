"""Goal: the check and the commands of the upgrade notes find what the Python client of 0.4.0 has stored wrongly."""

import re
from decimal import Decimal
from typing import Annotated

import pytest
from conftest import ROOT
from process import run
from test_model_faults import Item, Order, Sale, needs_pydantic_2, pydantic
from test_random_models import db, node, released  # noqa: F401

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

PAGE = ROOT / "docs/reference/upgrading.md"
NOTES = PAGE.read_text().partition("### Documents of Python models")[2].partition("\n## ")[0]


@pytest.fixture
def check(db, capsys):
    names = {}
    exec(re.search(r"```python\n(.*?)```", NOTES, re.DOTALL)[1], names)

    def printed(name, model):
        before = list(db[name].list())
        names["check"](db, name, model)
        assert list(db[name].list()) == before
        return capsys.readouterr().out.splitlines()

    return printed


def test_the_check_and_the_history(node, db, released, check):
    items, orders = released.collection("items", model=Item), released.collection("orders", model=Order)
    items.put("sail", Item(price=8000))
    db["items"].put("oar", {"version": 1, "price": 20})
    items.update("oar", lambda item: Item(price=item.price + 50))
    assert check("items", Item) == ["oar /version is 1, but is read as 2", "oar /price is 2050, but is read as 205000"]

    orders.add_all([Order(paid_at="2026-03-01") for _ in range(2)])
    orders.put("a", Order())
    orders.patch("a", {"paid_at": "today"})
    assert check("orders", Order) == ["a /paid_at is not written by the model"]
    assert orders.delete_all({"paid_at": {"isNull": True}}) == 2

    [id] = released.collection("sales", model=Sale).add_all([Sale()])
    assert check("sales", Sale) == [f"{id} does not fit"]

    def history(*words):
        return run(node.folder, "history", *words, "--data-dir", node.data_dir, status=0).stdout

    assert "coracle history items oar" in NOTES
    assert re.search(r"\b20\b.*\b2050\b", history("items", "oar"), re.DOTALL)
    assert re.search("delete-by-filter.*2 deleted", history("orders"))


@needs_pydantic_2
def test_the_check_finds_a_price_in_another_unit(released, check):
    class Offer(pydantic.BaseModel):
        price: Annotated[
            Decimal, pydantic.PlainSerializer(lambda v: int(v * 100), when_used="json"),
            pydantic.BeforeValidator(lambda v: Decimal(v) / 100 if isinstance(v, int) else v),
        ]

    for id, price in (("right", "19.99"), ("wrong", "20")):
        released.collection("offers", model=Offer).put(id, Offer(price=Decimal(price)))
    assert check("offers", Offer) == ["wrong /price is 20, but is read as 0.2"]
