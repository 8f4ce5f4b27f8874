"""Goal: `coracle undo NUMBER` takes back a change that has reused or swapped the names of fields. An undo says when it
cuts old times, and the commands that it prints work as printed.
Method: one real node, and a table for each case. test_undo_declarations_model.py has seeded changes of names."""

import json
import os
import random
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from client import DEADLINE_S, wait_until
from cluster import Cluster
from commands.test_table_commands import CONFLICT
from node import Node
from process import BINARY
from recovery.test_history_command import history
from related import Database, command, documents_of
from shop import ID, declarations_of

pytestmark = pytest.mark.long

NUMBER, TEXT = {"type": "integer", "default": 0}, {"type": ["string", "null"]}
TIME = {"type": "string", "format": "date-time"}
EXACT, MOMENT = TIME | {"x-digits": 6}, "2026-03-01T09:00:00.123456Z"
PLAIN = {"type": "number"}
FIELDS = {"name": TEXT, "price": NUMBER, "stock": NUMBER}


def renamed(old_name: str, rules: dict[str, Any] = NUMBER) -> dict[str, Any]:
    return rules | {"x-renamed-from": old_name}


class Goods:
    """The table `goods`. The requests of `mistake` are one change."""

    def __init__(self, node: Node) -> None:
        self.node, self.db = node, Database(node)
        self.mistake = self.db.having("Prefer", "change=the-mistake")

    def declare(self, db: Database, fields: dict[str, Any], *removed: str) -> str:
        schema = {"properties": fields} | ({"x-removed": removed} if removed else {})
        answer = db.send("PUT", "goods/schema/current?table=true&existing=fill", schema)
        assert answer.status in (200, 201), answer.body
        return answer.header("coracle-change")

    def stock_up(self) -> None:
        self.declare(self.db, FIELDS)
        self.db.load("goods", ({"id": f"g{n}", "name": f"N{n}", "price": 10 + n, "stock": 20 + n} for n in range(3)))
        self.db.put("goods/indexes/price?unique=true")

    def reuse_price(self) -> str:
        """Sends the two schemas with which the console renames `price`, adds a new one, and removes `stock`."""
        self.declare(self.mistake, {"name": TEXT, "old_price": renamed("price"), "price_new": NUMBER}, "stock")
        return self.declare(self.mistake, {"name": TEXT, "old_price": NUMBER, "price": renamed("price_new")}, "stock")

    def state(self) -> Any:
        return documents_of(self.node), declarations_of(self.node)

    def undo(self, *words: Any, status: int = 0) -> str:
        place = [] if "--data-dir" in words else ["--data-dir", self.node.data_dir]
        done = command(self.node, "undo", *words, *place, "--yes", status=status)
        return done.stdout + done.stderr

    def paste(self, shown: str) -> None:
        """Gives each printed command to a shell, word for word."""
        lines = re.findall(r"^ +(coracle .*)", shown, re.M)
        assert lines, shown
        environment = {"PATH": f"{Path(BINARY).parent}:{os.environ['PATH']}", "CORACLE_NODE": self.node.address}
        for line in lines:
            done = subprocess.run(["sh", "-c", line], cwd=self.node.folder, env=environment, text=True,
                                  capture_output=True, timeout=DEADLINE_S)
            assert done.returncode == 0, line + done.stdout + done.stderr


def number_of_undo(shown: str) -> str:
    return re.findall(r"This undo has the number (\d+)", shown)[0]


@pytest.fixture
def goods(make_cluster: Callable[..., Cluster]) -> Goods:
    return Goods(make_cluster(1).start().wait_leader())


def test_a_name_goes_back_to_its_old_field(goods: Goods) -> None:
    goods.stock_up()
    before = goods.state()
    number = goods.reuse_price()
    goods.db.send("PATCH", "goods/g1", {"old_price": 99, "price": 5})
    before[0]["goods/g1"]["price"] = 99
    mistaken = goods.state()

    shown = goods.undo(number, status=CONFLICT)
    assert "rename the field old_price back to price" in shown and "would delete 1 value " in shown
    assert "keep the default" not in shown and goods.state() == mistaken
    own = number_of_undo(goods.undo(number, "--delete-later-values"))
    assert goods.state() == before
    assert "nothing to write" in goods.undo(number)

    goods.undo(own)
    assert goods.state() == mistaken
    goods.undo(number, "--delete-later-values")
    assert goods.state() == before


def test_a_new_field_that_replaces_a_removed_one_stays_new_when_it_returns(goods: Goods) -> None:
    goods.stock_up()
    before = goods.state()
    goods.declare(goods.mistake, {"name": TEXT, "price": NUMBER, "stock_new": NUMBER}, "stock")
    number = goods.declare(goods.mistake, {"name": TEXT, "price": NUMBER, "stock": renamed("stock_new")})
    goods.mistake.put("goods/indexes/stock")
    mistaken = goods.state()
    goods.undo(number_of_undo(goods.undo(number)))
    assert goods.state() == mistaken
    goods.undo(number)
    assert goods.state() == before


def test_a_swap_that_ends_with_the_old_schema(goods: Goods) -> None:
    goods.stock_up()
    before = goods.state()
    goods.declare(goods.mistake, {"name": TEXT, "a": renamed("price"), "b": renamed("stock")})
    goods.declare(goods.mistake, {"name": TEXT, "stock": renamed("a"), "price": renamed("b")})
    number = goods.declare(goods.mistake, FIELDS)
    assert goods.db.get("goods/g0")["price"] == 20
    goods.undo(number)
    assert goods.state() == before


def test_a_later_swap_stays(goods: Goods) -> None:
    goods.stock_up()
    number = goods.declare(goods.mistake, FIELDS | {"note": TEXT})
    goods.declare(goods.db, {"name": TEXT, "a": renamed("price"), "b": renamed("stock")}, "note")
    goods.declare(goods.db, {"name": TEXT, "stock": renamed("a"), "price": renamed("b")})
    goods.declare(goods.db, FIELDS)
    swapped = goods.state()
    assert "was changed again" in goods.undo(number, status=CONFLICT) and goods.state() == swapped


def test_a_rename_is_undone_after_the_removal_of_its_field(goods: Goods) -> None:
    goods.declare(goods.db, {"b": PLAIN, "c": PLAIN})
    goods.db.put("goods/1", {"b": 1, "c": 2})
    before = goods.state()
    rename = goods.declare(goods.db, {"t": renamed("b", PLAIN), "c": PLAIN})
    goods.undo(goods.declare(goods.db, {"c": PLAIN}, "t"))
    assert "DELETE" not in goods.undo(rename) and goods.state() == before


def test_a_default_that_was_taken_back_does_not_return(goods: Goods) -> None:
    goods.declare(goods.db, {"c": PLAIN})
    goods.db.load("goods", ({"id": "1", "c": 1}, {"id": "2"}))
    before = goods.state()
    removal = goods.declare(goods.db, {}, "c")
    goods.undo(goods.declare(goods.db, {"c": PLAIN | {"default": 7}}))
    goods.undo(removal)
    assert goods.state() == before


def test_a_rename_is_undone_after_a_change_that_has_emptied_its_field(goods: Goods) -> None:
    goods.declare(goods.db, {"b": PLAIN})
    goods.db.load("goods", ({"id": "1", "b": 1}, {"id": "2"}))
    before = goods.state()
    rename = goods.declare(goods.db, {"t": renamed("b", PLAIN)})
    goods.declare(goods.mistake, {}, "t")
    goods.undo(goods.declare(goods.mistake, {"t": PLAIN | {"default": 7}}))
    goods.undo(rename)
    assert goods.state() == before


def change_fields(goods: Goods, db: Database, fields: dict[str, Any], chance: random.Random) -> str:
    """Makes one change of the table and of `fields`, and returns its number. Few names exist, so they are reused."""
    free = [name for name in "abcd" if name not in fields]
    kinds = ["remove"] * bool(fields) + ["add"] * bool(free) + ["rename"] * bool(fields and free)
    kind = chance.choice(kinds * 2 + ["swap"] * (len(fields) > 1))

    def rename(names: dict[str, str]) -> str:
        print("rename", names)
        fields.update({new: fields.pop(old) for old, new in names.items()})
        return goods.declare(db, fields | {new: renamed(old, fields[new]) for old, new in names.items()})

    if kind == "swap":
        first, second = chance.sample(sorted(fields), 2)
        rename({first: "x", second: "y"})
        return rename({"x": second, "y": first})
    if kind == "rename":
        return rename({chance.choice(sorted(fields)): chance.choice(free)})

    name = chance.choice(free if kind == "add" else sorted(fields))
    print(kind, name)
    if kind == "add":
        fields[name] = PLAIN | {"default": chance.randrange(100, 200)}
        return goods.declare(db, fields)
    del fields[name]
    return goods.declare(db, fields, name)


@pytest.mark.parametrize("seed", range(20))
def test_a_chain_of_changes_is_undone_newest_first(goods: Goods, seed: int) -> None:
    chance, fields = random.Random(seed), dict.fromkeys("abc", PLAIN)
    goods.declare(goods.db, fields)
    goods.db.load("goods", ({"id": "all", "a": 1, "b": 2, "c": 3}, {"id": "one", "b": 4}, {"id": "none"}))

    chain = []
    for step in range(chance.randint(2, 4)):
        before = goods.state()
        chain.append((change_fields(goods, goods.db.having("Prefer", f"change=step-{step}"), fields, chance), before))
    for number, before in reversed(chain):
        goods.undo(number)
        assert goods.state() == before


def test_an_older_mistake_is_undone_across_reused_names(goods: Goods) -> None:
    goods.stock_up()
    before = goods.state()
    older = goods.db.delete("goods/g0").header("coracle-change")
    number = goods.reuse_price()
    newer = goods.db.delete("goods/g1").header("coracle-change")
    for each in (number, older, newer):
        goods.undo(each)
    before[0]["goods/g1"]["stock"] = 0  # it was deleted without one
    assert goods.state() == before


def test_an_outdated_copy_takes_no_old_field_for_the_new_one(goods: Goods, tmp_path: Path) -> None:
    goods.stock_up()
    before = goods.state()
    number = goods.reuse_price()
    last = goods.node.view()["applied"]
    wait_until("the history has all", lambda: history(goods.node, "--until", last, status=None).returncode == 0)
    copy = shutil.copytree(goods.node.data_dir, tmp_path / "copy")
    goods.undo(number)
    assert "with a new copy" in goods.undo(number, "--data-dir", copy, status=CONFLICT)
    assert goods.state() == before


@pytest.mark.parametrize("new_name", ["extra", "price"])
def test_an_unfinished_filling_loses_no_value(goods: Goods, new_name: str) -> None:
    """Method: a restore declares the table as a filling leaves it that stops before its first document."""
    goods.stock_up()
    before, start = goods.state(), goods.node.view()["applied"]
    goods.declare(goods.db, {"name": TEXT, "old_price": renamed("price"), "stock": NUMBER})
    goods.declare(goods.db, {"name": TEXT, "old_price": NUMBER, "stock": NUMBER})
    schema = {"properties": {"name": TEXT, "old_price": NUMBER, new_name: NUMBER}, "x-removed": ["stock"]}
    line = {"collection": "goods", "strict": True, "table": "unfinished", "extended": True,
            "schema": json.dumps(schema)}
    lines = ({"coracle_backup": 10}, line, {"end": True, "documents": 0})
    done = command(goods.node, "restore", "-", "--existing=replace", "--edited", "--yes", status=None,
                   input="".join(json.dumps(each) + "\n" for each in lines))
    assert "unfinished" in goods.node.get("/v1/schemas").json()[0], done
    goods.undo("goods", "--to", start, "--until", goods.node.view()["applied"], "--declarations")
    assert goods.state() == before


def test_an_undo_lists_the_old_times_that_it_cuts(goods: Goods) -> None:
    goods.declare(goods.db, {"at": EXACT, "name": TEXT})
    goods.db.load("goods", ({"id": name, "at": MOMENT} for name in ("gone", "moved", "named")))
    goods.db.put("goods/round", {"at": "2026-03-01T09:00:00.123Z"})
    before = goods.state()
    goods.mistake.send("PATCH", "goods/moved", {"at": "2027-01-01T00:00:00Z"})
    goods.mistake.send("PATCH", "goods/named", {"name": "wrong"})
    number = [goods.mistake.delete(f"goods/{name}") for name in ("gone", "round")][0].header("coracle-change")
    cut = goods.declare(goods.db, {"at": TIME | {"x-digits": 3}, "name": TEXT})
    rename = goods.declare(goods.db, {"when": renamed("at", TIME), "name": TEXT})

    for words in ([number], ["goods", "--to", int(number) - 3]):
        report = json.loads(goods.undo(*words, "--dry-run", "--output=json"))
        assert [each["id"] for each in report["cut_times"]] == ["gone", "moved"]
    assert "first undo that change of the table" in goods.undo(number, "--dry-run")

    goods.undo(rename)
    goods.undo(cut)
    assert "digits" not in goods.undo(number) and goods.state() == before


def test_microseconds_return_to_a_table_that_was_empty_when_it_cut_them(goods: Goods) -> None:
    goods.declare(goods.db, {"at": EXACT})
    goods.db.put("goods/a", {"at": MOMENT})
    number = goods.db.delete("goods/a").header("coracle-change")
    goods.undo(goods.declare(goods.db, {"at": TIME | {"x-digits": 3}}))
    goods.undo(number)
    assert goods.db.get("goods/a")["at"] == MOMENT


def test_the_advice_declares_a_schema_with_a_void_rule_again(goods: Goods) -> None:
    goods.db.put("goods/a", {"price": 9})
    number = goods.db.delete("goods/a").header("coracle-change")
    schema = {"properties": {"price": {"type": "integer", "maximum": 5, "maxLength": 3}}}
    assert goods.db.send("PUT", "goods/schema/current?table=true", schema).code == "invalid_schema"
    goods.db.having("Prefer", "handling=lenient").put("goods/schema/current?table=true", schema)

    goods.paste(goods.undo(number, status=CONFLICT))
    assert goods.db.get("goods/a")["price"] == 9 and goods.db.get("goods/schema/current") == schema
    assert goods.node.get("/v1/schemas").json()[0]["table"]


def test_the_advice_on_a_removed_name_that_another_field_has_taken(goods: Goods) -> None:
    goods.stock_up()
    before = goods.state()
    number = goods.db.delete("goods/g0").header("coracle-change")
    goods.declare(goods.mistake, {"name": TEXT, "price": NUMBER}, "stock")
    goods.declare(goods.mistake, {"name": TEXT, "stock": renamed("price")})

    advice = re.findall(r"^  coracle undo .*", goods.undo(number, "--dry-run"), re.M)[0]
    goods.paste(advice + " --yes")
    goods.undo(number)
    assert goods.state() == before


def test_the_advice_on_text_ids(goods: Goods) -> None:
    goods.declare(goods.db, {"id": ID, "name": TEXT})
    goods.db.put("goods/1", {"name": "first"})
    number = goods.db.delete("goods/schema/current").header("coracle-change")
    goods.db.put("goods/word", {"name": "second"})
    shown = command(goods.node, "undo", number, "--yes", "--data-dir", goods.node.data_dir, status=None).stdout
    goods.paste(shown)
    assert sorted(documents_of(goods.node)) == ["goods/1", "goods/2"]
