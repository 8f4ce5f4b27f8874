"""Mistaken declarations and drops. Each function makes one, and returns its undo.

The books never hear of these mistakes. So until the undo has ended, the clerks get no task whose outcome the missing
table or reference would change. All other tasks go on, also in the table of the mistake."""

import json
from collections.abc import Callable
from typing import Any

from administrator import Administrator, Undo
from business import Business, Task


def deletes(task: Task) -> bool:
    return any(step.call in ("delete", "deleteAll") for step in task)


def change_schema(admin: Administrator, business: Business) -> Undo:
    """The table may refuse a clerk who names the field. Removed values return one by one, so a removal takes only
    fields that no clerk reads."""
    unread = [("customers", "vip"), ("products", "picture"), ("articles", "unit"), ("orders", "note")]
    in_use = [("customers", "email"), ("customers", "last_order"), ("orders", "status"), ("lines", "product"),
              ("articles", "code"), ("articles", "wanted")]
    change = admin.dice.choice(["add", "remove", "rename"])
    table, field = admin.dice.choice(unread if change == "remove" else unread + in_use)
    schema: dict[str, Any] = json.loads(admin.declarations())["collections"][table]["schema"]
    business.is_migrating = True
    if change == "add":
        schema["properties"]["discount"] = {"type": "integer", "default": 5}
    else:
        rules = schema["properties"].pop(field)
        if change == "remove":
            schema["required"] = [name for name in schema["required"] if name != field]
            schema["x-removed"] = [*schema.get("x-removed", []), field]
        else:
            schema["required"] = ["misnamed" if name == field else name for name in schema["required"]]
            schema["properties"]["misnamed"] = rules | {"x-renamed-from": field}
    file = admin.cluster.folder / "mistake.json"
    file.write_text(json.dumps(schema))
    print(f"({change} {field})")
    return admin.by_mistake(table, "schema", table, "--set", file, "--fill")


def drop_index(admin: Administrator, business: Business) -> Undo:
    """The clients' upserts must keep their key unique without the index too. The node refuses its own."""
    table, index = admin.dice.choice([("orders", "status"), ("articles", "supplier,number")])
    business.lacks_index = table == "articles"
    return admin.by_mistake(table, "index", "remove", table, index)


def drop_reference(admin: Administrator, business: Business) -> Undo:
    business.suspend(deletes)
    table, field = admin.dice.choice([
        ("lines", "product"), ("orders", business.customer_field), ("customers", "last_order"),
        ("customers", "invited_by"), ("products", "shop_id"),
    ])
    return admin.by_mistake(table, "reference", table, field, "--remove")


def abandon_table(admin: Administrator, business: Business) -> str:
    """Returns a table that no clerk needs from now on."""
    table = admin.dice.choice(["lines", "articles"])
    business.suspend(lambda task: f'"{table}"' in json.dumps(task) or (table == "lines" and deletes(task)))
    return table


def drop_table(admin: Administrator, business: Business) -> Undo:
    table = abandon_table(admin, business)
    return admin.by_mistake(table, "drop", table, "--declarations", "--yes")


def drop_by_script(admin: Administrator, business: Business) -> Undo:
    """A script's URL has lost its id, which deletes nothing. Its author then adds what the refusal names."""
    table = abandon_table(admin, business)
    assert admin.request("DELETE", table).code == "invalid_parameter"
    assert admin.request("GET", f"{table}?limit=1").json()
    since = admin.revision()
    dropped = admin.request("DELETE", f"{table}?drop=true", headers={"Idempotency-Key": f"drop-{since}"})
    assert dropped.status == 204 and admin.request("GET", table).json() == [], dropped
    return Undo(["undo", dropped.header("coracle-change")], True, since, admin.revision())


MISTAKES: dict[str, Callable[[Administrator, Business], Undo]] = {
    "undone schemas": change_schema, "undone indexes": drop_index, "undone references": drop_reference,
    "undone tables": drop_table, "undone drops with drop=true": drop_by_script,
}
