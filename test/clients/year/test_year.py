"""Goal: the features work together, also while leaders die. Method: a company moves from SQLite to three nodes, and
keeps its books in both for a year. SQLite's foreign keys and ALTER TABLE say what the rows must be after each month.

    CORACLE_YEARS=20           years, each with its own seed (1 if not set; make torture NAME=year)
    CORACLE_YEAR_ROUNDS=20     the least rounds of business in a month (2 if not set)
    CORACLE_YEAR_ORDERS=3000   orders of the wholesale (150 if not set). From 2,500 on, it must be deleted in parts"""

import contextlib
import json
import os
import random
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from administrator import Administrator
from background import Background
from books import KEYS, KIOSK, TIMESTAMPS, WHOLESALE, Books
from business import Business
from client import wait_until
from cluster import Maker
from lines import NDJSON, results_of
from node import Node
from torture import count_logged

FIRST_SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
YEARS = int(os.environ.get("CORACLE_YEARS", "1"))
ROUNDS = int(os.environ.get("CORACLE_YEAR_ROUNDS", "2"))
ORDERS = int(os.environ.get("CORACLE_YEAR_ORDERS", "150"))
REFERENCES = 7


def live_through(year: "Year") -> None:
    books, business, admin = year.books, year.business, year.admin

    with year.month("January: the company moves in"):
        year.cluster.start().wait_formed()
        books.save(year.folder / "shop.db")
        admin.under_fire("import", year.folder / "shop.db", "--timezone=UTC")
        business.open(year.cluster)

    with year.month("February: a backup"):
        admin.under_fire("backup", year.folder / "february", again_with=["--overwrite"])
        february = year.copy_books()

    with year.month("March: the kiosk is deleted by mistake, and comes back"):
        year.undo(year.delete_shop(KIOSK))

    with year.month("April: orders get two more fields"):
        with year.migration("orders", "ADD COLUMN channel TEXT NOT NULL DEFAULT 'till'") as orders:
            orders["schema"]["properties"] |= {
                "channel": {"type": "string", "default": "till"},
                "updated_at": {"type": ["string", "null"], "format": "date-time", "x-timestamp": "updated"},
            }

    with year.month("May: the same happens to the wholesale"):
        year.undo(year.delete_shop(WHOLESALE, "--atomic=false"))

    with year.month("June: the kiosk is deleted again, and nobody notices"):
        mistake = year.delete_shop(KIOSK)

    with year.month("July: a referring field gets a better name"):
        with year.migration("orders", "RENAME COLUMN cust TO customer_id") as orders:
            renamed = json.dumps(orders).replace('"cust"', '"customer_id"').replace('"cust,', '"customer_id,')
            orders |= json.loads(renamed)
            orders["schema"]["properties"]["customer_id"]["x-renamed-from"] = "cust"
        business.customer_field = "customer_id"

    with year.month("August: nobody has a fax any more"):
        with year.migration("customers", "DROP COLUMN fax") as customers:
            schema = customers["schema"]
            del schema["properties"]["fax"]
            schema |= {"x-removed": ["fax"], "required": [name for name in schema["required"] if name != "fax"]}

    with year.month("September: June's mistake is undone, across both migrations"):
        year.undo(mistake)

    with year.month("October: the wholesale closes, its data is erased, and a disk is replaced"):
        year.delete_shop(WHOLESALE, "--atomic=false")
        with year.serving():
            admin.under_fire("forget", "--yes")
            admin.replace_disks([year.dice.choice(year.cluster.nodes)])

    with year.month("November: the auditors want February's rows back"):
        admin.under_fire("restore", year.folder / "february", "--existing=replace")
        books.restore(february.rows())

    with year.month("December: all disks are lost, just after a cancelled order and a backup"):
        (newest,) = books.column("SELECT max(id) FROM orders")
        admin.calmly("delete", "orders", newest)
        books.delete("orders", newest)
        admin.under_fire("backup", year.folder / "december", again_with=["--overwrite"])
        admin.replace_disks(year.cluster.nodes)
        admin.under_fire("restore", year.folder / "december", again_with=["--existing=replace"])
        admin.calmly("declarations", "diff", year.folder / "coracle.json")

    for node in year.cluster.nodes:
        year.audit(node)


def read(node: Node, path: str, headers: dict[str, str]) -> bytes:
    """A node that has just started may not be ready yet."""
    return wait_until(f"{node} serves {path}", lambda: (a := node.get(path, headers=headers)).status == 200 and a).body


class Mistake(NamedTuple):
    shop: int
    books_before: Books
    since: int  # revisions
    until: int


class Year:
    def __init__(self, folder: Path, seed: int) -> None:
        self.folder, self.dice, self.maker = folder, random.Random(seed), Maker(folder)
        self.books = Books()
        self.books.invent(self.dice, ORDERS)
        self.copies: list[Books] = []
        self.business = Business(self.books, random.Random(self.dice.random()))
        writes = self.dice.choice(["forward", "redirect"])
        self.cluster = self.maker(3, [f"--follower-writes={writes}", "--compact-bytes=65536"])
        self.admin = Administrator(self.cluster, self.dice, len(self.books.rows()))

    def copy_books(self) -> Books:
        """The copy keeps today's rows, but takes part in later migrations."""
        self.copies.append(self.books.copy())
        return self.copies[-1]

    def serving(self) -> Background:
        """The clerks work during this block, and only they may use the books."""
        return Background([self.business.serve_round], pause_s=0.05)

    @contextlib.contextmanager
    def month(self, title: str) -> Iterator[None]:
        print(f"\n{time.strftime('%T', time.gmtime())} {title}")
        yield
        assert self.admin.next_id("orders") > max(key for table, key in self.books.used_ids if table == "orders")
        for _ in range(ROUNDS):
            self.business.serve_round()
        self.audit(self.dice.choice(self.cluster.nodes))

    def delete_shop(self, shop: int, *options: str) -> Mistake:
        books_before, since = self.copy_books(), self.admin.revision()
        with self.serving():
            self.admin.under_fire("delete", "shops", f"--where=id:eq={shop}", "--yes", *options)
        self.books.delete("shops", shop)
        self.audit(self.cluster.wait_leader())
        return Mistake(shop, books_before, since, self.admin.revision())

    def undo(self, mistake: Mistake) -> None:
        with self.serving():
            self.admin.undo_bulk_changes(mistake.since, mistake.until)
        self.books.undo_delete(mistake.shop, mistake.books_before)

    @contextlib.contextmanager
    def migration(self, table: str, alteration: str) -> Iterator[dict[str, Any]]:
        """The block edits the table's declarations. They are then applied while the old application keeps running."""
        declarations, file = json.loads(self.admin.calmly("declarations", "dump").stdout), self.folder / "coracle.json"
        yield declarations["collections"][table]
        file.write_text(json.dumps(declarations))
        self.business.is_migrating = True
        with self.serving():
            self.admin.under_fire("declarations", "apply", file, "--fill")
        self.business.is_migrating = False
        self.admin.calmly("declarations", "diff", file)
        for books in (self.books, *self.copies):
            books.sql.execute(f"ALTER TABLE {table} {alteration}")

    def audit(self, node: Node) -> None:
        expected, found = self.books.documents(), {}
        for table in KEYS:
            for document in results_of(read(node, f"/v1/collections/{table}", {"Accept": NDJSON})):
                found[table, document["id"]] = {name: document[name] for name in document.keys() - TIMESTAMPS}
        wrong = [key for key in expected | found if found.get(key) != expected.get(key)]
        assert not wrong, f"{len(wrong)} rows differ at {node}:\n" + "\n".join(
            f"{key}: {found.get(key)}, but SQLite has {expected.get(key)}" for key in wrong[:5]
        )
        references = json.loads(read(node, "/v1/references", {}))
        assert [each.get("unverified", False) for each in references] == [False] * REFERENCES, references


@pytest.mark.elections
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + YEARS))
def test_a_year(tmp_path: Path, seed: int, capsys: pytest.CaptureFixture[str]) -> None:
    year, has_passed = Year(tmp_path, seed), False
    try:
        live_through(year)
        has_passed = True
    finally:
        year.business.close()
        year.maker.close(gently=has_passed)
    year.admin.counts["starts from a snapshot"] = count_logged(year.cluster, "snapshot up to")
    with capsys.disabled():
        print(f"\nseed {seed}: {dict(year.business.counts)}, {dict(year.admin.counts)}")
