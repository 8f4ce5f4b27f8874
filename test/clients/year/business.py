"""The daily business. In each round, five clerks get a task each, and carry them out at the same time. Four use the
clients, and one uses plain HTTP. SQLite must then give the same results and refusals for these tasks in some order.

A task is a list of steps, and a transaction if it has several. It reads each value that it overwrites, so all orders
that explain a round leave the same rows."""

import collections
import json
import os
import random
import sqlite3
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from books import HIGH_STREET, KEYS, TEXTS, TIMESTAMPS, Books, Row, article
from cluster import Cluster
from network import Network
from process import die_with_parent

HERE = Path(__file__).resolve().parent
CLERKS = [["node", "clerk.mjs"], [sys.executable, "-B", "clerk.py"]] * 2  # with a client
LANGUAGES = ["JavaScript", "Python", "JavaScript", "Python", "HTTP"]  # of all clerks
NEW = "$new"  # stands for the id of the task's first insert or upsert
REFUSALS = {"reference_missing", "still_referenced", "not_unique", "document_not_found"}
REFUSALS_IN_MIGRATIONS = {"field_being_filled", "invalid_field", "schema_violated", "unique_index_needed"}


class Step(NamedTuple):
    call: str
    table: str
    id: Any = None
    values: Row = {}  # a new row, a patch, a filter, or the key of an upsert
    options: Row = {}  # of the call; an upsert has "create", and the field "counter" that it increments
    sql: str = ""  # the same query or change for SQLite
    kind: str = ""  # under which it is counted, if it has found or changed something


Task = list[Step]
# "results" has one for each step, and so has "statuses" for upserts over HTTP. An error has "code" and "message".
# "has_locked" tells that the clerk has worked with document locks.
Outcome = dict[str, Any]


def account(customer: int, by: str) -> Step:
    """Reads a customer with the three latest orders, their lines, and the products of those."""
    product = {"one": "products", "by": "product", "fields": "id,price"}
    lines = {"many": "lines", "by": "order_id", "sort": "id", "fields": "id,quantity", "join": {"item": product}}
    latest = {"many": "orders", "by": by, "sort": "-id", "limit": 3, "fields": "id,status", "join": {"lines": lines}}
    options = {"fields": "id,last_order", "join": {"latest": latest, "total": {"count": "orders", "by": by}}}
    return Step("list", "customers", values={"id": customer}, options=options, sql=f"""
        SELECT json_object('id', id, 'last_order', last_order,
            'total', (SELECT count(*) FROM orders WHERE {by} = c.id),
            'latest', (
                SELECT json_group_array(json_object('id', id, 'status', status, 'lines', (
                    SELECT json_group_array(json_object('id', id, 'quantity', quantity, 'item', (
                        SELECT json_object('id', sku, 'price', json(quote(price))) FROM products WHERE sku = product)))
                    FROM (SELECT rowid AS id, * FROM lines WHERE order_id = o.id ORDER BY rowid))))
                FROM (SELECT * FROM orders WHERE {by} = c.id ORDER BY id DESC LIMIT 3) o))
        FROM customers c WHERE id = {customer}""")


def owner(order: int, by: str) -> Step:
    options = {"fields": "id,status", "join": {"owner": {"one": "customers", "by": by, "fields": "id,email"}}}
    return Step("list", "orders", values={"id": order}, options=options, sql=f"""
        SELECT json_object('id', o.id, 'status', status, 'owner', json_object('id', c.id, 'email', email))
        FROM orders o JOIN customers c ON c.id = {by} WHERE o.id = {order}""")


def waiting_for(product: str, by: str) -> Step:
    """Reads the customers who have an open order of a product."""
    has_product = {"status": "open", "$has": {"many": "lines", "by": "order_id", "filter": {"product": product}}}
    has_order = {"$has": {"many": "orders", "by": by, "filter": has_product}}
    return Step("list", "customers", values=has_order, options={"fields": "id,email"}, sql=f"""
        SELECT json_object('id', id, 'email', email) FROM customers WHERE id IN (
            SELECT {by} FROM orders JOIN lines ON order_id = id WHERE status = 'open' AND product = '{product}')
        ORDER BY id""")


def without_orders(by: str) -> Step:
    idle = {"shop_id": HIGH_STREET, "$not": {"$has": {"many": "orders", "by": by}}}
    return Step("list", "customers", values=idle, options={"fields": "id,email"}, sql=f"""
        SELECT json_object('id', id, 'email', email) FROM customers c
        WHERE shop_id = {HIGH_STREET} AND NOT EXISTS (SELECT * FROM orders WHERE {by} = c.id) ORDER BY id""")


def demand(product: str, by: str) -> Step:
    """Reports a product's lines by the status of their orders, with a sum over fields of both tables. The clerks
    leave out each group of one line."""
    options = {
        "join": {"ticket": {"one": "orders", "by": "order_id"}}, "by": "ticket.status", "sum": "weight",
        "compute": {"weight": {"times": ["quantity", f"ticket.{by}"]}}, "sort": "ticket.status",
    }
    return Step("groups", "lines", values={"product": product}, options=options, sql=f"""
        SELECT json_object('group', json_object('ticket.status', status), 'count', count(*),
            'sum', json_object('weight', sum(quantity * {by})))
        FROM lines JOIN orders ON id = order_id WHERE product = '{product}'
        GROUP BY status HAVING count(*) > 1 ORDER BY status""")


def reach(product: str, by: str) -> Step:
    """Reports how many customers have ordered a product, and how many pieces of it they still wait for."""
    options = {
        "join": {"ticket": {"one": "orders", "by": "order_id"}}, "by": "product", "count_distinct": f"ticket.{by}",
        "compute": {"due": {"if": [{"ticket.status": "open"}, "quantity", 0]}}, "sum": "due",
    }
    return Step("groups", "lines", values={"product": product}, options=options, kind="distinct counts", sql=f"""
        SELECT json_object('group', json_object('product', product), 'count', count(*),
            'count_distinct', json_object('ticket.{by}', count(DISTINCT {by})),
            'sum', json_object('due', sum(iif(status = 'open', quantity, 0))))
        FROM lines JOIN orders ON id = order_id WHERE product = '{product}' GROUP BY product HAVING count(*) > 1""")


def longest_absent() -> Step:
    """Reads the customers whose last order is the oldest. Those without one would otherwise fill the page."""
    options = {"sort": "last_order,id", "nulls": "last", "limit": 15, "fields": "id,last_order"}
    return Step("list", "customers", values={"shop_id": HIGH_STREET}, options=options, kind="nulls last", sql=f"""
        SELECT json_object('id', id, 'last_order', last_order) FROM customers WHERE shop_id = {HIGH_STREET}
        ORDER BY last_order NULLS LAST, id LIMIT 15""")


def label(order: int, by: str) -> Step:
    """Reads what a parcel's label shows. Only the query's own `fields` chooses among those of the joins."""
    join = {"owner": {"one": "customers", "by": by}, "lines": {"many": "lines", "by": "order_id", "sort": "id"}}
    options = {"fields": "id,owner.id,owner.email,lines.id,lines.quantity", "join": join}
    return Step("list", "orders", values={"id": order}, options=options, kind="fields of joins", sql=f"""
        SELECT json_object('id', o.id, 'owner', json_object('id', c.id, 'email', email), 'lines', (
            SELECT json_group_array(json_object('id', id, 'quantity', quantity))
            FROM (SELECT rowid AS id, * FROM lines WHERE order_id = o.id ORDER BY rowid)))
        FROM orders o JOIN customers c ON c.id = {by} WHERE o.id = {order}""")


def open_orders(customer: int, by: str) -> Step:
    return Step("list", "orders", values={by: customer, "status": "open"}, options={"fields": "id"}, sql=f"""
        SELECT json_object('id', id) FROM orders WHERE {by} = {customer} AND status = 'open' ORDER BY id""")


def ship(product: str, field: str, value: int) -> Step:
    """Sends the open orders that have a product. Outside of a transaction, that is atomic only for a single order."""
    has_product = {"$has": {"many": "lines", "by": "order_id", "filter": {"product": product}}}
    values, options = {field: value, "status": "open"} | has_product, {"set": {"status": "sent"}}
    return Step("patchAll", "orders", values=values, options=options, kind="updates with $has", sql=f"""
        UPDATE orders SET status = 'sent' WHERE {field} = {value} AND status = 'open'
        AND EXISTS (SELECT * FROM lines WHERE order_id = orders.id AND product = '{product}')""")


def discard_empty(field: str, value: int) -> Step:
    """Deletes orders without lines. An order that gets its first line meanwhile must stay."""
    values = {field: value, "$not": {"$has": {"many": "lines", "by": "order_id"}}}
    return Step("deleteAll", "orders", values=values, kind="deletes with $has", sql=f"""
        DELETE FROM orders WHERE {field} = {value} AND NOT EXISTS (SELECT * FROM lines WHERE order_id = orders.id)""")


def mark_down(product: str) -> Step:
    """Takes 15 % off, until the price is so low that it rises again. SQLite counts in cents, to round exactly."""
    formula = {
        "field": "price", "from": 10,
        "then": {"round": [{"times": ["price", 0.85]}, 2]}, "else": {"round": [{"plus": ["price", 12.5]}, 2]},
    }
    cents = "CAST(round(price * 100) AS INTEGER)"
    return Step("compute", "products", product, options={"formula": formula}, kind="computed prices", sql=f"""
        UPDATE products SET price = iif(price >= 10, ({cents} * 85 + 50) / 100, {cents} + 1250) / 100.0
        WHERE sku = '{product}' RETURNING price""")


def stamp(customer: int) -> Step:
    """Reads a loyalty card, and writes it back with one more visit. The result is the new number."""
    return Step("stamp", "customers", customer, kind="stamps", sql=f"""
        UPDATE customers SET visits = visits + 1 WHERE id = {customer} RETURNING visits""")


def upsert(table: str, key: Row, counter: str, **create: Any) -> Step:
    """The counter in the result tells the order of several calls with the same key."""
    return Step("upsert", table, values=key, options={"create": create | {counter: 1}, "counter": counter})


def needs_no_client(task: Task) -> bool:
    return all(step.call == "upsert" for step in task) or [step.call for step in task] in (["insert"], ["stamp"])


def upserted_rows(task: Task, outcome: Outcome, table: str) -> list[Row]:
    steps = zip(task, outcome.get("results", []))
    return [result for step, result in steps if (step.call, step.table) == ("upsert", table)]


def name_deleted_lines(tasks: list[Task], outcomes: list[Outcome]) -> None:
    """After a replay without a body, the HTTP clerk cannot find a line that was deleted with its order. All upserts
    of a round have the same line, so another clerk may know its id."""
    lines = [line for task, outcome in zip(tasks, outcomes) for line in upserted_rows(task, outcome, "lines")]
    for line in lines:
        line["id"] = line["id"] or next((other["id"] for other in lines if other["id"]), None)


def agrees_where_named(found: Any, expected: Any) -> bool:
    """Compares only the fields that both have."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return all(agrees_where_named(found[name], expected[name]) for name in found.keys() & expected.keys())
    if isinstance(found, list) and isinstance(expected, list):
        return len(found) == len(expected) and all(map(agrees_where_named, found, expected))
    return bool(found == expected)


class Business:
    def __init__(self, books: Books, cluster: Cluster, dice: random.Random) -> None:
        self.books, self.cluster, self.dice = books, cluster, dice
        self.clerks: list[subprocess.Popen[str]] = []
        self.customer_field = "cust"  # of orders, in the deployed version of the application
        self.is_migrating = False
        self.lacks_index = False  # of the articles' suppliers and numbers
        self.wrong_unit = ""  # that a mistaken patch gives to the articles, until its undo has ended
        self.price_rise = ""  # the new cents in SQL, while a bulk update gives them to the articles
        self.is_suspended: Callable[[Task], bool] = lambda task: False
        self.in_round = threading.Lock()
        self.month = 0
        self.articles_n = len(books.column("SELECT id FROM articles"))  # later numbers are new
        self.price_list: dict[str, Row] = {}  # by code, while it is being merged
        self.counts: collections.Counter[str] = collections.Counter()
        self.network = Network(cluster, random.Random(dice.random()), self.counts)

    def start_clerk(self, command: list[str], stdin: Any) -> subprocess.Popen[str]:
        variables = {"PYTHONPATH": str(HERE.parents[2] / "sdk/python"), "CORACLE_TOKEN": ""}
        return subprocess.Popen(
            command, cwd=HERE, text=True, env=os.environ | variables,
            stdin=stdin, stdout=subprocess.PIPE, preexec_fn=die_with_parent,
        )

    def open(self) -> None:
        commands = [[*program, *(node.url for node in self.dice.sample(self.cluster.nodes, 3))] for program in CLERKS]
        commands.append([sys.executable, "-B", "http_clerk.py", *self.network.addresses])
        self.clerks = [self.start_clerk(command, subprocess.PIPE) for command in commands]

    def start_bulk_call(self, program: list[str], step: Step) -> subprocess.Popen[str]:
        """A further clerk makes this one call beside the rounds, prints its outcome, and ends."""
        with tempfile.TemporaryFile("w+") as task:
            print(json.dumps([step._asdict()]), file=task)
            task.seek(0)
            return self.start_clerk([*program, *(node.url for node in self.cluster.nodes)], task)

    def close(self) -> None:
        while self.clerks:
            with self.clerks.pop() as clerk:
                clerk.kill()
        self.network.close()

    def suspend(self, is_suspended: Callable[[Task], bool]) -> None:
        """Returns when no clerk has such a task any more."""
        with self.in_round:
            self.is_suspended = is_suspended

    def are_articles_changing(self) -> bool:
        return bool(self.price_list or self.wrong_unit or self.price_rise)

    def draw_upserts(self, order: int, product: str) -> list[Task]:
        """Each call has a spelling of its own where the index ignores case."""
        dice, by = self.dice, self.customer_field
        # An address comes only in one month, so it never stands in the way of a restore.
        email = f"regular{self.month}.{self.counts['rounds'] // 3}@example.org"
        visits = [
            upsert("customers", {"email": spelling}, "visits", shop_id=HIGH_STREET)
            for spelling in (email, email.upper(), email.title())
        ]
        # A bulk update and its undo must meet documents that are written all the time.
        popular_n = 2 if self.wrong_unit or self.price_rise else self.articles_n
        keys = article(dice.choice([dice.randrange(popular_n), self.articles_n + dice.randrange(15)]))
        code, pair = {"code": keys["code"]}, {"supplier": keys["supplier"], "number": keys["number"]}
        wishes = [upsert("articles", code, "wanted", **pair), upsert("articles", pair, "wanted", **code)]
        line = upsert("lines", {"order_id": order, "product": product}, "quantity")
        order_of_visitor = Step("insert", "orders", values={by: NEW, "number": -20_000 - self.counts["rounds"]})
        if self.are_articles_changing():
            return [[wish] for wish in wishes] + [[wishes[0], line], [visits[0], wishes[1]]]
        return dice.choice([
            [[visit] for visit in visits] + [[visit, order_of_visitor] for visit in visits],
            [[wish] for wish in wishes] + [[wishes[0], visits[0]], [visits[1], wishes[1]]],
            [[wish] for wish in wishes] + [[wish, line] for wish in wishes],
            [[line], [line, visits[0]], [Step("delete", "orders", order)]],
        ])

    def draw_tidying(self, product: str) -> list[Task]:
        """Some clerks discard an empty order, while others give it a line."""
        by = self.customer_field
        order, customer = self.dice.choice(self.books.sql.execute(f"""
            SELECT o.id, c.id FROM orders o JOIN customers c ON c.id = {by}
            WHERE shop_id = {HIGH_STREET} AND o.id NOT IN (SELECT order_id FROM lines)""").fetchall() or [(0, 0)])
        return [
            [discard_empty("id", order)], [label(order, by), discard_empty(by, customer)],
            [Step("insert", "lines", values={"order_id": order, "product": product})], [stamp(customer)],
        ]

    def draw_tasks(self) -> list[Task]:
        """The tasks of a round are about the same few rows, so that they conflict."""
        dice, by = self.dice, self.customer_field

        def any_of(query: str) -> Any:
            return dice.choice(self.books.column(query) or [0])

        # Customers with many orders come more often.
        customer = any_of(f"SELECT c.id FROM customers c LEFT JOIN orders ON {by} = c.id WHERE shop_id = {HIGH_STREET}")
        other = any_of(f"SELECT id FROM customers WHERE shop_id = {HIGH_STREET} AND id != {customer}")
        product = str(any_of(f"SELECT sku FROM products WHERE shop_id = {HIGH_STREET}"))
        order = any_of(f"SELECT id FROM orders WHERE {by} = {customer}")
        # A unique value comes only in one round, so it never stands in the way of a restore.
        number = self.counts["rounds"] + 1
        email = f"n{number}@example.org"
        sale = [
            account(customer, by),
            Step("insert", "orders", values={by: customer, "number": number, "note": dice.choice(TEXTS)}),
            Step("insert", "lines", values={"order_id": NEW, "product": product, "quantity": dice.randint(1, 9)}),
            Step("patch", "customers", customer, {"last_order": NEW}),
        ]
        first_sale = [
            Step("insert", "customers", values={"shop_id": HIGH_STREET, "email": email.upper()}),
            Step("insert", "orders", values={by: NEW, "number": -10_000 - number}),
        ]
        move = [owner(order, by), Step("patch", "orders", order, {by: other})]
        invite = [Step("insert", "customers", values={"shop_id": HIGH_STREET, "email": email, "invited_by": customer})]
        pack = Step("patch", "orders", order, {"status": "packed"}, {"where": {by: customer, "status": "open"}})
        cancel = Step("delete", "orders", order, options={"where": {by: dice.choice([customer, other])}})
        ordered = str(any_of(f"SELECT product FROM lines WHERE order_id = {order}"))
        tasks = [
            [pack], [demand(product, by), pack], [cancel], [demand(product, by)],
            [ship(ordered, "id", order)], [open_orders(customer, by), ship(ordered, by, customer)],
            [label(order, by)], [reach(product, by)], [reach(ordered, by), pack],
            [longest_absent()], [*sale, longest_absent()], [mark_down(ordered)], [stamp(customer)],
            sale, sale, sale, first_sale, move, invite,
            [Step("insert", "lines", values={"order_id": order, "product": product})],
            [waiting_for(product, by), Step("patch", "orders", order, {"status": "sent"})],
            [Step("delete", "orders", order)],
            [Step("delete", "products", product)],
            [account(customer, by)], [waiting_for(product, by)], [without_orders(by)],
        ]
        if dice.random() < 0.25:  # or the shop would soon be empty
            tasks += [[Step("delete", "customers", customer)], [*move, Step("delete", "customers", customer)]] * 2
        upserts = self.draw_upserts(order, product)
        tasks = dice.choice([upserts if self.are_articles_changing() else tasks, tasks + upserts * 2, upserts])
        if dice.random() < 0.2 and not self.are_articles_changing():
            tasks = dice.choice([[[stamp(customer)]], self.draw_tidying(product)])  # all clerks want the same row
        tasks = [task for task in tasks if not self.is_suspended(task)] or [first_sale, move]
        return [*dice.choices(tasks, k=len(CLERKS)), dice.choice([*filter(needs_no_client, tasks)] or [invite])]

    def serve_round(self) -> None:
        with self.in_round:
            tasks = self.draw_tasks()
            self.network.others_are_done.clear()
            for clerk, task in zip(self.clerks, tasks):
                print(json.dumps([step._asdict() for step in task]), file=clerk.stdin, flush=True)
            outcomes = [json.loads(clerk.stdout.readline()) for clerk in self.clerks[:-1]]
            self.network.others_are_done.set()
            outcomes.append(json.loads(self.clerks[-1].stdout.readline()))
            self.network.judge(outcomes[-1])

        name_deleted_lines(tasks, outcomes)
        done, upserted = [], collections.Counter()
        for language, task, outcome in zip(LANGUAGES, tasks, outcomes):
            self.counts[outcome.get("code", "done")] += 1
            if self.is_migrating and outcome.get("code") in REFUSALS_IN_MIGRATIONS:
                continue
            if self.lacks_index and language == "HTTP" and outcome.get("code") == "unique_index_needed":
                continue
            assert "results" in outcome or outcome["code"] in REFUSALS, (language, outcome, task)
            self.counts["writes with where"] += any("where" in step.options for step in task)
            self.counts[f"document locks in {language}"] += outcome.get("has_locked", False)
            for step, result in zip(task, outcome.get("results", [])):
                self.counts["reports"] += step.call == "groups"
                if step.kind and result and not self.is_migrating:
                    self.counts[f"{step.kind} in {language}"] += 1
                if step.call == "insert":
                    assert (step.table, result) not in self.books.used_ids, f"{step.table}/{result} came twice"
                    self.books.used_ids.add((step.table, result))
                elif step.call == "upsert" and result["id"] is not None:
                    self.counts[f"upserts in {language} {'transactions' if task[1:] else 'alone'}"] += 1
                    upserted[step.table, result["id"]] += 1
            done.append((task, outcome))
        assert self.replay_in_some_order(done), "SQLite has other outcomes in every order:\n" + "\n".join(
            f"{[step[:4] for step in task]}\n    gave {outcome}" for task, outcome in done
        )
        self.books.used_ids |= {*upserted}
        self.counts["upserts that shared their key"] += sum(n for n in upserted.values() if n > 1)
        self.counts["upserts during a merge"] += bool(self.price_list) * sum(key[0] == "articles" for key in upserted)
        units = [row.get("unit") for task, outcome in done for row in upserted_rows(task, outcome, "articles")]
        self.counts["rounds in wrongly patched articles"] += self.wrong_unit in units
        self.counts["rounds"] += 1

    def replay_in_some_order(self, done: list[tuple[Task, Outcome]]) -> bool:
        """Leaves the books unchanged if no order fits."""
        for position, (task, outcome) in enumerate(done):
            self.books.sql.execute("SAVEPOINT attempt")
            fits = self.replay(task, outcome) and self.replay_in_some_order(done[:position] + done[position + 1:])
            if not fits:
                self.books.sql.execute("ROLLBACK TO attempt")
            self.books.sql.execute("RELEASE attempt")
            if fits:
                return True
        return not done

    def agrees(self, found: Any, expected: Any) -> bool:
        """Until a migration has finished, a read shows each document with the names that it has."""
        return agrees_where_named(found, expected) if self.is_migrating else bool(found == expected)

    def replay_upsert(self, step: Step, result: Row | None, status: int | None) -> Row | None:
        """Returns SQLite's row, or None if Coracle has returned another."""
        books, counter, new_id = self.books, step.options["counter"], result and result["id"]
        # Each list has new prices, so the result tells whether the merge has reached its row.
        price = self.price_list.get(result.get("code")) if result else None
        is_stored = books.column(f"SELECT 1 FROM {step.table} WHERE {KEYS[step.table]} = {new_id or 0}")
        if is_merged := price is not None and price["cents"] == result["cents"]:
            books.merge(price, new_id)
        create = step.options["create"] | {KEYS[step.table]: new_id}
        row = books.upsert(step.table, step.values, create, f"{counter} = {counter} + 1")
        if result is None:
            return row
        is_reused = not is_stored and (step.table, new_id) in books.used_ids
        if is_reused or status not in (None, 200 if is_stored or is_merged else 201):
            return None
        if result.keys() == {"id"}:  # the replay had no body
            return row

        found, expected = ({name: each[name] for name in each.keys() - TIMESTAMPS} for each in (result, row))
        if self.wrong_unit and found.get("unit") == self.wrong_unit:
            expected["unit"] = self.wrong_unit
        if self.price_rise and step.table == "articles":
            if [found.get("cents")] == books.column(f"SELECT {self.price_rise} FROM articles WHERE id = {new_id}"):
                expected["cents"] = found.get("cents")
        return row if self.agrees(found, expected) else None

    def replay(self, task: Task, outcome: Outcome) -> bool:
        """Runs a task in SQLite, with the ids that Coracle has given. Tells whether it has the same outcome."""
        books, first_id, unknown = self.books, None, [None] * len(task)
        try:
            for step, result, status in zip(task, outcome.get("results", unknown), outcome.get("statuses", unknown)):
                row = {name: first_id if value == NEW else value for name, value in step.values.items()}
                where = step.options.get("where", {})
                if step.call in ("list", "groups"):
                    expected = [json.loads(found) for found in books.column(step.sql)]
                    if result is not None and not self.agrees(result, expected):
                        return False
                elif step.call in ("patchAll", "deleteAll"):
                    if result not in (books.sql.execute(step.sql).rowcount, None):
                        return False
                elif step.call in ("compute", "stamp"):
                    if not (written := books.column(step.sql)):
                        raise sqlite3.IntegrityError("the written row is missing")
                    if result not in (written[0], None):
                        return False
                elif step.call == "insert":
                    new_id = books.insert(step.table, {KEYS[step.table]: result} | row)
                    first_id = first_id or new_id
                elif step.call == "upsert":
                    if (stored := self.replay_upsert(step, result, status)) is None:
                        return False
                    first_id = first_id or stored["id"]
                elif step.call == "delete":
                    is_deleted = books.has(step.table, step.id, where) and books.delete(step.table, step.id)
                    if not is_deleted and len(task) > 1:
                        raise sqlite3.IntegrityError("a transaction cannot delete a missing row")
                    if where and result is not None and result != is_deleted:
                        return False
                elif not (books.has(step.table, step.id, where) and books.update(step.table, step.id, row)):
                    raise sqlite3.IntegrityError("the patched row is missing")
        except sqlite3.IntegrityError:
            books.sql.execute("ROLLBACK TO attempt")
            return "code" in outcome
        return "results" in outcome
