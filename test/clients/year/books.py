"""The company's books: the SQLite database that Coracle imports, and that then judges it for a year."""

import base64
import json
import random
import sqlite3
from pathlib import Path
from typing import Any

Row = dict[str, Any]
Rows = dict[tuple[str, Any], Row]  # by table and id

# Clerks work only in the first shop, and the administrator deletes only the others. So their order does not matter.
HIGH_STREET, KIOSK, WHOLESALE = 1, 2, 3
KEYS = {"shops": "id", "customers": "id", "products": "sku", "orders": "id", "lines": "rowid", "articles": "id"}
TIMESTAMPS = ("created_at", "updated_at")
TEXTS = ["Zoë", "O'Neil", 'a "b" \\', "two\nlines", " ", "", "007", "null", "船🛶"]
SCHEMA = """
CREATE TABLE shops (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
CREATE TABLE customers (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    shop_id INTEGER NOT NULL REFERENCES shops ON DELETE CASCADE,
    email TEXT COLLATE NOCASE UNIQUE,
    fax TEXT,
    vip BOOLEAN NOT NULL DEFAULT 0,
    visits INTEGER NOT NULL DEFAULT 0,
    invited_by INTEGER REFERENCES customers ON DELETE SET NULL,
    last_order INTEGER REFERENCES orders ON DELETE SET NULL,
    created_at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE products (
    sku TEXT PRIMARY KEY,
    shop_id INTEGER NOT NULL REFERENCES shops ON DELETE CASCADE,
    price REAL NOT NULL,
    picture BLOB,
    details JSON);
CREATE TABLE orders (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    cust INTEGER NOT NULL REFERENCES customers ON DELETE CASCADE,
    number INTEGER NOT NULL,
    status TEXT NOT NULL DEFAULT 'open',
    note,
    UNIQUE (cust, number));
CREATE TABLE lines (
    order_id INTEGER NOT NULL REFERENCES orders ON DELETE CASCADE,
    product TEXT NOT NULL REFERENCES products,
    quantity INTEGER NOT NULL DEFAULT 1,
    PRIMARY KEY (order_id, product));
CREATE TABLE articles (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    code TEXT NOT NULL COLLATE NOCASE UNIQUE,
    supplier TEXT NOT NULL,
    number INTEGER NOT NULL,
    cents INTEGER,
    unit TEXT NOT NULL DEFAULT 'piece',
    wanted INTEGER NOT NULL DEFAULT 0,
    UNIQUE (supplier, number));
CREATE INDEX orders_by_status ON orders (status);
CREATE INDEX lines_by_product ON lines (product);
CREATE INDEX customers_by_last_order ON customers (last_order);
CREATE VIEW open_orders AS SELECT id FROM orders WHERE status = 'open';
"""
CONVERSIONS = {"vip": bool, "details": json.loads, "picture": lambda blob: base64.b64encode(blob).decode()}


def article(number: int) -> Row:
    """Returns the two keys of an article in the suppliers' catalogue."""
    supplier = ("Ahoy", "Bøje")[number % 2]
    return {"code": f"{supplier}-{number // 2}x", "supplier": supplier, "number": number // 2}


class Books:
    def __init__(self) -> None:
        self.sql = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.sql.row_factory = sqlite3.Row
        self.sql.execute("PRAGMA foreign_keys = ON")
        self.used_ids: set[tuple[str, Any]] = set()

    def invent(self, dice: random.Random, wholesale_orders: int) -> None:
        """Makes untidy data: gaps, mixed types, odd keys, cycles, and references to later rows."""
        self.sql.executescript(SCHEMA)
        customer_ids = iter(dice.sample(range(1, 1000 + wholesale_orders), 100 + wholesale_orders))
        for shop, orders in ((HIGH_STREET, 40), (KIOSK, 150), (WHOLESALE, wholesale_orders)):
            self.insert("shops", {"id": shop, "name": dice.choice(TEXTS)})
            products = [f"{shop}{suffix}" for suffix in ("", "0", ".0", " oar", "-é", "%20", "?a&b", "-A", "-a")]
            for sku in products:
                self.insert("products", {
                    "sku": sku, "shop_id": shop, "price": dice.choice([0.1 + 0.2, 12, 1e-7, 19.99]),
                    "picture": dice.choice([None, dice.randbytes(5)]),
                    "details": dice.choice([None, '{"size": [1, null]}', "[]"]),
                })
            customers = [next(customer_ids) for _ in range(20 + orders // 20)]
            for position, customer in enumerate(customers):
                self.insert("customers", {
                    "id": customer, "shop_id": shop, "email": dice.choice([None, f"C{customer}@example.org"]),
                    "fax": dice.choice([None, *TEXTS]), "vip": dice.random() < 0.3,
                    "invited_by": dice.choice([None, *customers[:position + 1]]),
                })
            for number in range(orders):
                customer, note = dice.choice(customers), dice.choice([None, 7, 2.5, 2**62 + 1, *TEXTS])
                order = self.insert("orders", {"cust": customer, "number": -number, "note": note})
                self.update("customers", customer, {"last_order": order})
                for sku in dice.sample(products, 3):
                    self.insert("lines", {"order_id": order, "product": sku, "quantity": dice.randint(1, 9)})
        for number in range(wholesale_orders):
            self.insert("articles", article(number) | {"cents": number, "unit": dice.choice(["piece", "box"])})
        everybody = self.column("SELECT id FROM customers")
        for customer in self.column(f"SELECT id FROM customers WHERE shop_id = {HIGH_STREET}")[::2]:
            self.update("customers", customer, {"invited_by": dice.choice(everybody)})
        self.delete("orders", order)  # Only sqlite_sequence remembers the greatest id.
        self.used_ids = {*self.rows(), ("orders", order)}

    def save(self, file: Path) -> None:
        self.sql.execute("VACUUM INTO ?", [str(file)])

    def copy(self) -> "Books":
        other = Books()
        self.sql.backup(other.sql)
        return other

    def column(self, query: str) -> list[Any]:
        return [row[0] for row in self.sql.execute(query)]

    def has(self, table: str, key: Any, where: Row) -> bool:
        condition = " AND ".join(f"{name} = ?" for name in (KEYS[table], *where))
        return bool(self.sql.execute(f"SELECT 1 FROM {table} WHERE {condition}", [key, *where.values()]).fetchall())

    def insert(self, table: str, row: Row) -> Any:
        marks = ", ".join("?" * len(row))
        return self.sql.execute(f"INSERT INTO {table} ({', '.join(row)}) VALUES ({marks})", [*row.values()]).lastrowid

    def update(self, table: str, key: Any, changes: Row) -> bool:
        statement = f"UPDATE {table} SET {', '.join(f'{name} = ?' for name in changes)} WHERE {KEYS[table]} = ?"
        return self.sql.execute(statement, [*changes.values(), key]).rowcount == 1

    def upsert(self, table: str, key: Row, create: Row, assignment: str) -> Row:
        row = key | create
        statement = f"""
            INSERT INTO {table} ({", ".join(row)}) VALUES ({", ".join("?" * len(row))})
            ON CONFLICT ({", ".join(key)}) DO UPDATE SET {assignment} RETURNING {KEYS[table]} AS id, *"""
        return dict(self.sql.execute(statement, [*row.values()]).fetchall()[0])

    def merge(self, price: Row, new_id: int) -> None:
        """Stores a row of a price list."""
        self.upsert("articles", {"code": price["code"]}, price | {"id": new_id}, "cents = excluded.cents")

    def delete(self, table: str, key: Any) -> bool:
        return self.sql.execute(f"DELETE FROM {table} WHERE {KEYS[table]} = ?", [key]).rowcount == 1

    def rows(self) -> Rows:
        return {
            (table, row[0]): dict(zip(row.keys(), row))
            for table, key in KEYS.items()
            for row in self.sql.execute(f"SELECT {key}, * FROM {table}")
        }

    def documents(self) -> Rows:
        """Returns the rows as Coracle should have them, without timestamps."""
        return {
            (table, key): {"id": key} | {
                name: CONVERSIONS[name](value) if name in CONVERSIONS and value is not None else value
                for name, value in row.items() if name != KEYS[table] and name not in TIMESTAMPS
            }
            for (table, key), row in self.rows().items()
        }

    def restore(self, rows: Rows) -> None:
        """Overwrites or inserts these rows, and keeps all others."""
        self.sql.executescript("BEGIN; PRAGMA defer_foreign_keys = ON")
        for (table, key), row in rows.items():
            if not self.update(table, key, row):
                self.insert(table, row)
        self.sql.execute("COMMIT")

    def undo_delete(self, shop: int, before: "Books") -> None:
        """Brings back what the shop's delete does to `before`: the deleted rows, and the values that became null."""
        after = before.copy()
        after.delete("shops", shop)
        old, left = before.rows(), after.rows()
        self.restore({key: row for key, row in old.items() if key not in left})
        for key, row in left.items():
            if row != old[key]:
                self.update(*key, dict(old[key].items() - row.items()))
