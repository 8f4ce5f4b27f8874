"""Goal: the features work together, also while leaders die and disks fail. Method: a company moves from SQLite to three
nodes, and keeps its books in both for a year. SQLite's foreign keys, upserts and ALTER TABLE say what the rows must be
after each month. Surprises come in random months. In the end, an export must equal the books (comparison.py).

    CORACLE_YEARS=20           years, each with its own seed (1 if not set; make torture NAME=year)
    CORACLE_YEAR_ROUNDS=20     the least rounds of business in a month (2 if not set)
    CORACLE_YEAR_SURPRISES=2   how often each kind of surprise comes (1 if not set)
    CORACLE_YEAR_ORDERS=3000   orders of the wholesale (150 if not set). From 2,500 on, it must be deleted in parts"""

import collections
import contextlib
import csv
import functools
import json
import os
import random
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from administrator import Administrator, Undo, has_number
from background import Background
from books import HIGH_STREET, KEYS, KIOSK, TIMESTAMPS, WHOLESALE, Books, Row, article
from business import CLERKS, LANGUAGES, Business, Step
from client import Answer, wait_until
from cluster import Maker
from comparison import compare
from lines import NDJSON, results_of
from mistakes import MISTAKES
from node import Node
from torture import count_logged

FIRST_SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
YEARS = int(os.environ.get("CORACLE_YEARS", "1"))
ROUNDS = int(os.environ.get("CORACLE_YEAR_ROUNDS", "2"))
ORDERS = int(os.environ.get("CORACLE_YEAR_ORDERS", "150"))
SURPRISES = int(os.environ.get("CORACLE_YEAR_SURPRISES", "1"))
REFERENCES = 7
CUSTOMERS_SCHEMA = "customers/schema/current"
# Each has the clerk's options, and the new cents in SQL.
PRICE_RISES: dict[str, tuple[Row, str]] = {
    "rise by an amount": ({"counter": "cents", "by": 7}, "cents + 7"),
    "rise by a formula": (
        {"formula": {
            "field": "cents", "from": 50,
            "then": {"round": [{"times": ["cents", 1.05]}, 0]}, "else": {"plus": ["cents", 3]},
        }},
        "iif(cents >= 50, (cents * 105 + 50) / 100, cents + 3)",
    ),
}
STEP_KINDS = [
    "updates with $has", "deletes with $has", "computed prices", "distinct counts", "nulls last", "fields of joins",
]
DAILY_EVENTS = [
    *(f"upserts in {language} {way}" for language in sorted({*LANGUAGES}) for way in ("alone", "transactions")),
    *(f"{kind} in {language}" for kind in STEP_KINDS for language in ("JavaScript", "Python")),
    *(f"{kind} in {language}" for kind in ("stamps", "document locks") for language in sorted({*LANGUAGES})),
    "upserts that shared their key", "replays of lost responses", "reports", "writes with where",
]
EVENTS = [
    *DAILY_EVENTS, *MISTAKES, "merges", "faults during merge", "upserts during a merge", "faults during sync",
    *(f"faults during {kind}" for kind in (*PRICE_RISES, "patchAll", "prune", "sql")),
    "orders in dry runs", "archived orders", "lines deleted with $has", "pruned articles", "rows of coracle sql",
    "schemas stored with If-Match", "schemas refused by If-Match",
    "damaged running nodes", "damaged stopped nodes", "flipped bytes", "deleted files",
    "repairs by the scrub", "refused starts", "stops during repairs", "undos by number beside writers", "exported rows",
]


def live_through(year: "Year") -> None:
    books, business, admin = year.books, year.business, year.admin

    with year.month("January: the company moves in"):
        year.cluster.start().wait_formed()
        books.save(year.folder / "shop.db")
        admin.under_fire("import", year.folder / "shop.db", "--timezone=UTC")
        business.open()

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
        year.awaits_undo = True

    with year.month("July: a referring field gets a better name"):
        with year.migration("orders", "RENAME COLUMN cust TO customer_id") as orders:
            renamed = json.dumps(orders).replace('"cust"', '"customer_id"').replace('"cust,', '"customer_id,')
            orders |= json.loads(renamed)
            orders["schema"]["properties"]["customer_id"]["x-renamed-from"] = "cust"
        business.customer_field = "customer_id"

    with year.month("August: nobody has a fax any more, and two developers edit the same table"):
        seen = admin.request("GET", CUSTOMERS_SCHEMA)
        assert year.add_to_customers("currency", "EUR", seen)
        assert not year.add_to_customers("country", "DK", seen)
        seen = admin.request("GET", CUSTOMERS_SCHEMA)
        assert year.add_to_customers("country", "DK", seen)
        seen = admin.request("GET", CUSTOMERS_SCHEMA)
        with year.migration("customers", "DROP COLUMN fax") as customers:
            schema = customers["schema"]
            del schema["properties"]["fax"]
            schema |= {"x-removed": ["fax"], "required": [name for name in schema["required"] if name != "fax"]}
        assert not year.add_to_customers("language", "da", seen)  # which would bring the fax back

    with year.month("September: June's mistake is undone, across both migrations"):
        year.undo(mistake)
        year.awaits_undo = False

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

    while not all(business.counts[event] for event in DAILY_EVENTS):
        business.serve_round()
    for node in year.cluster.nodes:
        year.audit(node)
    admin.under_fire("export", "--file", year.folder / "export.db", again_with=["--overwrite"])
    admin.counts["exported rows"] = compare(books, year.folder / "export.db")


def read(node: Node, path: str, headers: dict[str, str]) -> bytes:
    """A node that has just started may not be ready yet."""
    return wait_until(f"{node} serves {path}", lambda: (a := node.get(path, headers=headers)).status == 200 and a).body


def documents_of(node: Node, table: str) -> list[dict[str, Any]]:
    return results_of(read(node, f"/v1/collections/{table}", {"Accept": NDJSON}))


class Mistake(NamedTuple):
    shop: int
    books_before: Books
    undo: Undo


class Year:
    def __init__(self, folder: Path, seed: int) -> None:
        self.folder, self.dice, self.maker = folder, random.Random(seed), Maker(folder)
        self.books = Books()
        self.books.invent(self.dice, ORDERS)
        self.copies: list[Books] = []
        writes = self.dice.choice(["forward", "redirect"])
        self.cluster = self.maker(3, [f"--follower-writes={writes}", "--compact-bytes=65536", "--scrub-interval=1s"])
        self.business = Business(self.books, self.cluster, random.Random(self.dice.random()))
        self.admin = Administrator(self.cluster, self.dice, len(self.books.rows()))
        self.awaits_undo = False
        kinds = [self.damage_running_node, self.damage_stopped_node, self.stop_during_repair]
        kinds += [self.patch_and_undo, self.archive_orders, self.prune_and_undo, self.ask_under_fire]
        kinds += [functools.partial(self.raise_prices, kind) for kind in PRICE_RISES]
        kinds += [functools.partial(self.merge_prices, kind) for kind in ("merge", "sync")]
        kinds += [functools.partial(self.make_and_undo, kind) for kind in MISTAKES]
        self.surprises: list[tuple[int, Callable[[], None]]] = [
            (self.dice.randint(1, 12), kind) for kind in self.dice.sample(kinds * SURPRISES, len(kinds) * SURPRISES)
        ]  # with their months

    def copy_books(self) -> Books:
        """The copy keeps today's rows, but takes part in later migrations."""
        self.copies.append(self.books.copy())
        return self.copies[-1]

    def serving(self, pause_s: float = 0.05) -> Background:
        """The clerks work during this block, and only they may use the books."""
        return Background([self.business.serve_round], pause_s)

    @contextlib.contextmanager
    def month(self, title: str) -> Iterator[None]:
        print(f"\n{time.strftime('%T', time.gmtime())} {title}")
        self.business.month += 1
        yield
        for month, surprise in self.surprises:
            if month == self.business.month:
                if not self.awaits_undo:
                    self.admin.disks.victim = self.dice.choice(self.cluster.nodes)
                surprise()
        assert self.admin.next_id("orders") > max(key for table, key in self.books.used_ids if table == "orders")
        for _ in range(ROUNDS):
            self.business.serve_round()
        self.audit(self.dice.choice(self.cluster.nodes))
        self.report_sales(lambda *words: self.admin.calmly(*words).stdout)

    def delete_shop(self, shop: int, *options: str) -> Mistake:
        books_before = self.copy_books()
        with self.serving():
            undo = self.admin.in_bulk_by_mistake("delete", "shops", f"--where=id:eq={shop}", *options)
        self.books.delete("shops", shop)
        self.audit(self.cluster.wait_leader())
        return Mistake(shop, books_before, undo)

    def undo(self, mistake: Mistake) -> None:
        """A clerk may write or delete a customer whom the mistake has changed. The undo is then repeated."""
        with self.serving():
            self.admin.undo_bulk_changes(mistake.undo, may_conflict=True)
        self.books.undo_delete(mistake.shop, mistake.books_before)

    @contextlib.contextmanager
    def migration(self, table: str, alteration: str) -> Iterator[dict[str, Any]]:
        """The block edits the table's declarations. They are then applied while the old application keeps running."""
        declarations, file = json.loads(self.admin.declarations()), self.folder / "coracle.json"
        yield declarations["collections"][table]
        file.write_text(json.dumps(declarations))
        self.business.is_migrating = True
        with self.serving():
            self.admin.under_fire("declarations", "apply", file, "--fill")
        self.business.is_migrating = False
        self.admin.calmly("declarations", "diff", file)
        self.alter_books(table, alteration)

    def alter_books(self, table: str, alteration: str) -> None:
        for books in (self.books, *self.copies):
            books.sql.execute(f"ALTER TABLE {table} {alteration}")

    def add_to_customers(self, field: str, default: str, seen: Answer) -> bool:
        """A developer adds a field to the schema that they have seen. Returns false if that is outdated."""
        schema = seen.json()
        schema["properties"][field] = {"type": "string", "default": default}
        self.business.is_migrating = True
        with self.serving():
            condition = {"If-Match": seen.header("etag")}
            response = self.admin.request("PUT", f"{CUSTOMERS_SCHEMA}?existing=fill", schema, condition)
        self.business.is_migrating = False
        assert response.status in (200, 412), response
        if is_stored := response.status == 200:
            self.alter_books("customers", f"ADD COLUMN {field} TEXT NOT NULL DEFAULT '{default}'")
        self.audit(self.dice.choice(self.cluster.nodes))
        self.admin.counts[f"schemas {'stored with' if is_stored else 'refused by'} If-Match"] += 1
        return is_stored

    def report_sales(self, run_command: Callable[..., str]) -> None:
        """`coracle sql` and the books answer the same statement."""
        statement = f"""
            SELECT c.shop_id AS shop, status, count(DISTINCT c.id) AS buyers, max(email COLLATE BINARY) AS contact,
                sum(quantity * CAST(round(price * 100) AS INTEGER)) AS cents,
                rank() OVER (PARTITION BY c.shop_id ORDER BY sum(quantity) DESC) AS place
            FROM customers c JOIN orders o ON {self.business.customer_field} = c.id
                JOIN lines ON order_id = o.id JOIN products ON sku = product
            GROUP BY c.shop_id, status ORDER BY shop, status"""
        rows = [json.loads(line) for line in run_command("sql", statement).splitlines() if line.startswith("{")]
        assert rows == [dict(row) for row in self.books.sql.execute(statement)]
        self.admin.counts["rows of coracle sql"] += len(rows)

    def ask_under_fire(self) -> None:
        for _ in self.until_counted("faults during sql"):
            self.report_sales(self.admin.under_fire)

    def counts(self) -> collections.Counter[str]:
        return self.business.counts + self.admin.counts

    def until_counted(self, *events: str) -> Iterator[None]:
        """Runs a loop once, and again until the year has had each event. A fault can come too late, and damage can
        miss the files that a start needs."""
        yield
        while not all(self.counts()[event] for event in events):
            yield

    def call_under_fire(self, step: Step) -> Any:
        """Returns the result of a client's call. The client must get over the fault by itself."""
        start = functools.partial(self.business.start_bulk_call, self.dice.choice(CLERKS), step)
        status, output = self.admin.strike_during(step.kind or step.call, start, may_kill=False)
        assert status == 0 and "results" in json.loads(output), output
        return json.loads(output)["results"][0]

    def raise_prices(self, kind: str) -> None:
        """Each price rises once, also if the bulk update continues under another leader."""
        business, (options, rise) = self.business, PRICE_RISES[kind]
        step = Step("reprice", "articles", options=options, kind=kind)
        for _ in self.until_counted(f"faults during {kind}"):
            business.price_rise = rise
            with self.serving():
                changed = self.call_under_fire(step)
            business.price_rise = ""
            update = self.books.sql.execute(f"UPDATE articles SET cents = {rise} WHERE cents >= 0")
            assert changed == update.rowcount
            self.audit(self.dice.choice(self.cluster.nodes))

    def archive_orders(self) -> None:
        """A client archives the orders of one shop's ordinary customers, after a dry run. The administrator deletes
        their lines too, and regrets it."""
        admin, books, by = self.admin, self.books, self.business.customer_field
        for _ in self.until_counted("faults during patchAll"):
            shop = self.dice.choice(books.column(f"SELECT id FROM shops WHERE id != {HIGH_STREET}"))
            patch = {"status": f"archive {admin.revision():09}"}  # progress() watches the greatest
            ordinary = {"$has": {"one": "customers", "by": by, "filter": {"shop_id": shop, "vip": False}}}
            orders = books.column(f"""
                SELECT id FROM orders WHERE {by} IN (SELECT id FROM customers WHERE shop_id = {shop} AND NOT vip)""")
            with self.serving():
                body = {"filter": ordinary, "patch": patch}
                dry_run = admin.request("PATCH", "orders?limit=all&filter=body&dry_run=true", body)
            assert dry_run.json() == {"changed": len(orders), "dry_run": True}
            self.audit(self.dice.choice(self.cluster.nodes))
            admin.counts["orders in dry runs"] += len(orders)

            with self.serving():
                changed = self.call_under_fire(Step("patchAll", "orders", values=ordinary, options={"set": patch}))
            assert changed == sum(books.update("orders", order, patch) for order in orders)
            self.audit(self.dice.choice(self.cluster.nodes))
            admin.counts["archived orders"] += changed

        archived = json.dumps({"$has": {"one": "orders", "by": "order_id", "filter": patch}})
        with self.serving():
            undo = admin.in_bulk_by_mistake("delete", "lines", "--where", archived)
        with self.undoing(undo):
            delete = "DELETE FROM lines WHERE order_id IN (SELECT id FROM orders WHERE status = :status)"
            admin.counts["lines deleted with $has"] += books.sql.execute(delete, patch).rowcount

    @contextlib.contextmanager
    def undoing(self, undo: Undo) -> Iterator[None]:
        """The block makes the same mistake in the books. Both are then compared, undone, and compared again."""
        before = self.books.rows()
        yield
        after = self.books.rows()
        self.audit(self.dice.choice(self.cluster.nodes))
        with self.serving():
            self.admin.undo_bulk_changes(undo, may_conflict=False)
        for table, key in after.keys() - before.keys():
            self.books.delete(table, key)
        self.books.restore({key: row for key, row in before.items() if after.get(key) != row})
        self.audit(self.dice.choice(self.cluster.nodes))

    def prune_and_undo(self) -> None:
        """A supplier sends a wrong catalogue, which lacks articles, and has other prices and new articles. The clerks
        keep writing the articles that it leaves as they are, and those of the other supplier."""
        admin, books, business = self.admin, self.books, self.business
        for _ in self.until_counted("faults during prune"):
            first, *others = map(dict, books.sql.execute("""
                SELECT code, supplier, number, cents FROM articles
                WHERE supplier = 'Ahoy' AND cents IS NOT NULL ORDER BY id"""))  # progress() watches the first
            self.dice.shuffle(others)
            fifth = len(others) // 5
            dearer = [row | {"cents": row["cents"] + 1} for row in (first, *others[:fifth])]
            same = others[2 * fifth:]
            prices = [*dearer, *same, *(article(2 * (10**6 + number)) | {"cents": number} for number in range(fifth))]
            spared = {row["code"] for row in same}
            business.suspend(lambda task: any(
                row["supplier"] == "Ahoy" and row["code"] not in spared
                for row in (step.values | step.options["create"] for step in task if step.table == "articles")
            ))
            options = ["--collection=articles", "--by", "code", "--existing=merge", "--where=supplier:eq=Ahoy"]
            with self.serving():
                undo = admin.in_bulk_by_mistake("import", self.save_prices(prices), "--prune", *options)
            with self.undoing(undo):
                self.merge_in_books(prices)
                admin.counts["pruned articles"] += books.sql.execute(
                    "DELETE FROM articles WHERE supplier = 'Ahoy' AND code NOT IN (SELECT value FROM json_each(?))",
                    [json.dumps([row["code"] for row in prices])],
                ).rowcount
            business.suspend(lambda task: False)

    def save_prices(self, prices: list[Row]) -> Path:
        file = self.folder / "prices.csv"
        with open(file, "w", newline="", encoding="utf-8") as text:
            writer = csv.DictWriter(text, [*prices[0]])
            writer.writeheader()
            writer.writerows(prices)
        return file

    def import_prices(self, prices: list[Row], key: str) -> None:
        file = self.save_prices(prices)
        self.admin.under_fire("import", file, "--collection=articles", "--by", key, "--existing=merge", "--yes")

    def sync_prices(self, prices: list[Row], key: str) -> None:
        options = {"by": key.split(","), "existing": "merge"}
        assert self.call_under_fire(Step("sync", "articles", values={"rows": prices}, options=options)) == len(prices)

    def merge_prices(self, kind: str) -> None:
        """A command merges a list of prices, or a client syncs it. The list has old and new articles, and the clerks
        upsert both kinds meanwhile."""
        business, store = self.business, self.import_prices if kind == "merge" else self.sync_prices
        for _ in self.until_counted(f"faults during {kind}", "upserts during a merge"):
            self.admin.counts["merges"] += 1
            articles_n = business.articles_n + ORDERS // 10
            numbers = [0, *self.dice.sample(range(1, articles_n), articles_n * 9 // 10)]  # progress() watches the first
            prices = [article(number) | {"cents": 10**6 * self.admin.counts["merges"] + number} for number in numbers]
            business.price_list = {price["code"]: price for price in prices}
            key = self.dice.choice(["code", "number,supplier"])
            with self.serving():
                store(prices, key)
            business.price_list, business.articles_n = {}, articles_n
            self.merge_in_books(prices)
            self.audit(self.cluster.wait_leader())

    def merge_in_books(self, prices: list[Row]) -> None:
        """New articles get the ids that Coracle has given them."""
        leader, known = self.cluster.wait_leader(), self.books.column("SELECT code FROM articles")
        ids = {document["code"]: document["id"] for document in documents_of(leader, "articles")}
        new_ids = {("articles", ids[code]) for code in ids.keys() - known}
        assert not new_ids & self.books.used_ids, "the merge has given an id again"
        self.books.used_ids |= new_ids
        for price in prices:
            self.books.merge(price, ids[price["code"]])

    def make_and_undo(self, kind: str) -> None:
        business, declarations = self.business, json.loads(self.admin.declarations())
        for _ in self.until_counted(kind):
            with self.serving() as clerks:
                undo = MISTAKES[kind](self.admin, business)
                clerks.wait_for(2, lambda: business.counts["rounds"])
                self.admin.undo_declarations(undo)
            business.suspend(lambda task: False)
            business.is_migrating = business.lacks_index = False
            assert json.loads(self.admin.declarations()) == declarations
            self.audit(self.dice.choice(self.cluster.nodes))
            self.admin.counts[kind if undo.is_printed else "undos that no command printed"] += 1

    def patch_and_undo(self) -> None:
        """The books never hear of the patch. The clerks keep counting in the same documents, and lose no count."""
        admin, business = self.admin, self.business
        patch = ["patch", "articles", "--where=unit:ne=crate", '{"unit": "crate"}']
        clerks = self.serving(pause_s=0)

        def let_clerks_write() -> None:
            # The first round may have begun earlier.
            clerks.wait_for(2, lambda: business.counts["rounds in wrongly patched articles"])

        for _ in self.until_counted("undos by number beside writers"):
            business.wrong_unit = "crate"
            with clerks:
                undo = admin.in_bulk_by_mistake(*patch, is_calm=self.dice.random() < 0.5)
                if has_number(undo.words) and not admin.counts["undos by number beside writers"]:
                    admin.undo_at_terminal(undo, let_clerks_write)
                    admin.counts["undos by number beside writers"] += 1
                else:
                    let_clerks_write()
                    admin.undo_bulk_changes(undo, may_conflict=False)
            business.wrong_unit = ""
            self.audit(self.dice.choice(self.cluster.nodes))

    def stop_during_repair(self) -> None:
        disks = self.admin.disks
        for _ in self.until_counted("stops during repairs"):
            with self.serving():
                self.cluster.make_leader(self.dice.choice([disks.victim, self.dice.choice(self.cluster.nodes)]))
                disks.stop_during_repair()
            self.audit(disks.victim)

    def damage_running_node(self) -> None:
        disks = self.admin.disks
        for _ in self.until_counted("repairs by the scrub", "flipped bytes", "deleted files"):
            with self.serving():
                disks.harm()
                disks.wait_repaired()
            self.audit(disks.victim)

    def damage_stopped_node(self) -> None:
        disks = self.admin.disks
        for _ in self.until_counted("refused starts"):
            with self.serving():
                self.dice.choice([disks.victim.stop, disks.victim.kill])()
                disks.harm()
                disks.victim.start()
                disks.wait_repaired()
            self.audit(disks.victim)

    def audit(self, node: Node) -> None:
        expected, found = self.books.documents(), {}
        for table in KEYS:
            for document in documents_of(node, table):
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
    counts = year.counts()
    with capsys.disabled():
        print(f"\nseed {seed}: {dict(sorted(counts.items()))}")
    assert [event for event in EVENTS if not counts[event]] == []
