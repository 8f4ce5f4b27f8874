"""Related tables for the tests of taking mistakes back: customers have invoices, and refer to their last invoice."""

import json
from typing import Any

from node import Node
from related import Database, backup_of

ID = {"type": "integer", "x-serial": True}
CUSTOMER = {"id": ID, "email": {"type": "string"}, "last": {"type": ["integer", "null"]}}
INVOICE = {"id": ID, "customer": {"type": "integer"}, "total": {"type": "number"}}


def declare_table(node: Node, collection: str, fields: dict[str, Any], **keywords: Any) -> None:
    schema = {"type": "object", "properties": fields} | keywords
    Database(node).put(f"{collection}/schema/current?table=true&extended=auto&existing=fill", schema)


def make_shop(node: Node, invoices_n: int = 6) -> Database:
    """Invoice n belongs to customer n % 3 + 1. The collection `notes` has no declarations."""
    db = Database(node)
    declare_table(node, "customers", CUSTOMER)
    declare_table(node, "invoices", INVOICE)
    db.load("customers", ({"id": n, "email": f"c{n}@example.com"} for n in (1, 2, 3)))
    db.load("invoices", ({"id": n, "customer": n % 3 + 1, "total": n} for n in range(1, invoices_n + 1)))
    db.put("notes/a", {"text": "old"})
    db.put("customers/indexes/email?unique=true")
    db.put("customers/search/current", {"fields": {"email": 1}})
    db.refer("invoices", "customer", "customers", "cascade")
    db.refer("customers", "last", "invoices", "null")
    return db


def declarations_of(node: Node) -> list[Any]:
    """Returns the lines of a backup that declare something."""
    kinds = {"index", "schema", "search", "references"}
    return [line for line in backup_of(node) if kinds & line.keys()]


def new_token(node: Node, name: str, *collections: str) -> str:
    rights = {"name": name, "may": "write"} | ({"collections": collections} if collections else {})
    return node.request("POST", "/v1/tokens", json.dumps(rights)).json()["token"]
