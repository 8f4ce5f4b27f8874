"""A price list updates its products however a spreadsheet has changed it: no twin, no changed type, and each refusal
names its cause.

Method: a real node. Each variant goes in as CSV and as JSON, by id and by key, with a table and without, and by the
command and over HTTP. Where a message advises options, the test pastes each of them."""

import csv
import io
import json
import re
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from commands.test_import_by import Keyed, server
from commands.test_import_into_tables import BOOLEAN, NUMBER, SERIAL, TEXT, Json, as_json

__all__ = ["server"]
LONG = "8900100200300407623"
KEYS = ["00417", "A1", "Café", LONG, "1.10", "4006381333931", "+4930123", "1418"]
PRODUCTS = [{"price": 5.5, "zip": "80331", "version": "1.10", "sold": True, "size": {"code": "42"}} for _ in KEYS]
FIELDS = {"price": NUMBER, "zip": TEXT, "version": TEXT, "sold": BOOLEAN,
          "size": {"type": "object", "properties": {"code": TEXT}}}


@dataclass
class Shop:
    """The stored products, and one way to update them."""
    table: Keyed
    key: str

    def load(self, text: str, *options: str) -> tuple[bool, str]:
        """Merges the file. Returns whether all of it is stored, and what the user is told."""
        if self.table.way == "command":
            (self.table.folder / "prices").write_bytes(text.encode())
            by = ["--by=sku"] if self.key == "sku" else []
            done = self.table.run("import", "prices", f"--collection={self.table.name}", "--existing=merge", *by,
                                  *options, cwd=self.table.folder)
            assert "warning" not in done.stderr
            return done.returncode == 0, done.stderr
        parameters = dict(option.split("=", 1) for option in options) | ({"by": "sku"} if self.key == "sku" else {})
        lines = self.table.post(text, {"existing": "merge", "summary": "true"} | parameters)
        summary = lines[-1].get("summary", {"failed": 1})
        assert "warnings" not in summary
        return summary["failed"] == 0, "\n".join(line.get("detail", "") for line in lines)

    def options_in(self, told: str) -> list[str]:
        if self.table.way == "command":
            found = re.findall(r"(?:^  |pass )(--[a-z-]+(?:=(?:'[^']*'|\S+))?)", told, re.M)
            return [shlex.split(option)[0] for option in found]
        return re.findall(r"(?:^  |pass )([a-z_]+=\S*?)\.?(?: |$)", told, re.M)

    def products(self) -> dict[Any, Json]:
        documents = json.loads(self.table.node.get(self.table.path).body)
        assert len({json.dumps(each[self.key]) for each in documents}) == len(documents)
        return {each[self.key]: {name: each.get(name) for name in FIELDS} for each in documents}


def open_shop(node: Any, folder: Path, way: str, key: str, is_table: bool) -> Shop:
    table = Keyed(node, folder, way)
    if is_table:
        table.declare(**({"id": TEXT} if key == "id" else {"id": SERIAL, "sku": TEXT}), **FIELDS)
    if key == "sku":
        table.index("sku")
    table.post(as_json([{key: each} | product for each, product in zip(KEYS, PRODUCTS)]), {})
    return Shop(table, key)


WAYS = [(way, key, is_table) for way in ("command", "http") for key in ("id", "sku") for is_table in (True, False)]


@pytest.fixture(params=WAYS, ids=lambda way: f"{way[0]} by {way[1]}, {'table' if way[2] else 'no schema'}")
def shop(server: Any, tmp_path: Path, request: pytest.FixtureRequest) -> Shop:
    return open_shop(server, tmp_path, *request.param)


def price_list(key: str, keys: list[str], price: str = "6.25", sold: str = "false", **dialect: Any) -> str:
    out = io.StringIO()
    rows = [[each, price, "80333", "1.20", sold, "44"] for each in keys]
    csv.writer(out, **dialect).writerows([[key, "price", "zip", "version", "sold", "size.code"], *rows])
    return out.getvalue()


def updated(*keys: str) -> str:
    """The products as JSON, so that their types count."""
    new = {"price": 6.25, "zip": "80333", "version": "1.20", "sold": False, "size": {"code": "44"}}
    return json.dumps(dict(zip(KEYS, PRODUCTS)) | dict.fromkeys(keys, new), sort_keys=True)


def stored(shop: Shop) -> str:
    return json.dumps(shop.products(), sort_keys=True)


@pytest.mark.parametrize("before, settings, after", [
    ("", {}, ""), ("\ufeff", {"lineterminator": "\n"}, ""), ("", {"quoting": csv.QUOTE_ALL}, ""),
    ("", {"delimiter": ";", "price": "6,25", "sold": "FALSCH"}, ""), ("", {"delimiter": "\t", "sold": "FALSE"}, ""),
    ("Prices for March,,,,,\r\n,,,,,\r\n", {}, ",,,,,\r\n\r\n"), ("sep=;\r\n", {"delimiter": ";"}, ""),
    ("", {"sold": "0"}, ""),
])
def test_any_saved_form_gives_the_same_products(shop: Shop, before: str, settings: Json, after: str) -> None:
    is_stored, told = shop.load(before + price_list(shop.key, [*KEYS, "4711"], **settings) + after)
    assert is_stored and stored(shop) == updated(*KEYS, "4711"), told


def test_keys_that_all_look_like_numbers(shop: Shop) -> None:
    assert shop.load(price_list(shop.key, ["1418", "1.10", "4711"]))[0]
    assert stored(shop) == updated("1418", "1.10", "4711")


def test_json_gives_the_same_products(shop: Shop) -> None:
    new = json.loads(updated("A1"))["A1"]
    assert shop.load(as_json([{shop.key: each} | new for each in [*KEYS, "4711"]]))[0]
    assert stored(shop) == updated(*KEYS, "4711")


@pytest.mark.parametrize("key, cause", [
    ("417", "leading zeros"), ("A1 ", "spaces"), ("\u00a0A1", "spaces"), ("A\u200b1", "invisible"),
    ("\ufeffA1", "invisible"), ("Cafe\u0301", "Unicode form"), ("Ａ１", "Unicode form"),
    ("8900100200300400000", "15 digits"), ("8900100200300410000", "15 digits"), ("1.1", "same number"),
    ("4930123", "plus"), ("1,418", "same number"), ("1418.00", "same number"),
])
def test_a_changed_key_makes_no_twin(shop: Shop, key: str, cause: str) -> None:
    text = price_list(shop.key, ["4006381333931", key, "B2"], quoting=csv.QUOTE_ALL)
    is_stored, told = shop.load(text)
    assert not is_stored and re.search(f"nearly matches the stored .*: .*{cause}", told), told
    assert stored(shop) == updated("4006381333931", "B2")

    option, = shop.options_in(told)
    assert shop.load(text, option)[0] and stored(shop) == updated("4006381333931", "B2", key)


def test_a_key_in_scientific_notation_stops_the_import(shop: Shop) -> None:
    is_stored, told = shop.load(price_list(shop.key, ["A1", "4.00638E+12"]))
    assert not is_stored and "lose the last digits" in told and stored(shop) == updated()
    assert shop.options_in(told) == []


@pytest.mark.parametrize("price, wanted", [("n/a", {"missing": 5.5, "numbers": 5.5, "text": "n/a"}),
                                           ("6.25 USD", {"numbers": 6.25, "text": "6.25 USD"}),
                                           ("1,250", {"decimal=comma": 1.25, "decimal=point": 1250, "text": "1,250"})])
def test_a_doubtful_price_stops_the_import(shop: Shop, price: str, wanted: Json) -> None:
    """Method: each advised option is pasted for another product."""
    def row(key: str) -> str:
        return f"{shop.key};price\n{key};{price}\n"

    is_stored, told = shop.load(row("A1"))
    assert not is_stored and f"“{price}” in the column “price”" in told and stored(shop) == updated()
    assert shop.options_in(told)
    for key, option in zip(KEYS, shop.options_in(told)):
        assert shop.load(row(key), option)[0], option
        name = option.lstrip("-").removesuffix("=price").removesuffix(f"={price}")
        assert shop.products()[key]["price"] == wanted[name]
