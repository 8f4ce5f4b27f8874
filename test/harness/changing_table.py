"""A table whose schema changes while a command or a client works with its field `keep`."""

from typing import Any

from node import Node
from related import Database

FLAG = {"type": "boolean"}
FIELDS = {"keep": FLAG, "other": FLAG, "text": {"type": "string"}}


def table(**changes: Any) -> dict[str, Any]:
    """Returns a schema with these fields added, or left out for None."""
    return {"properties": {name: rules for name, rules in (FIELDS | changes).items() if rules is not None}}


def renamed_from(name: str) -> dict[str, Any]:
    return FLAG | {"x-renamed-from": name}


RENAMED = table(keep=None, hold=renamed_from("keep"))
# Each change is a series of schemas. None removes the schema.
BREAKING = {
    "rename": [RENAMED],
    "removal": [table(keep=None) | {"x-removed": ["keep"]}],
    "new_field": [RENAMED, table(hold=FLAG, keep=FLAG | {"default": False})],
    "swap": [
        RENAMED,
        table(keep=renamed_from("other"), other=None, hold=FLAG),
        table(other=renamed_from("hold")),
        table(),
    ],
}
HARMLESS = {
    "filling": [table(added=FLAG | {"default": True})],
    "replacement": [None, table(other=None, another=renamed_from("other"))],
}
CHANGES = BREAKING | HARMLESS


def rows(n: int, text: str = "") -> list[dict[str, Any]]:
    """`keep` and `other` are opposites, so after a swap every filter selects the wrong rows."""
    return [{"id": f"d{i:05}", "keep": i % 2 == 1, "other": i % 2 == 0, "text": text} for i in range(n)]


def declare(node: Node, name: str, schema: Any) -> None:
    path = f"{name}/schema/current"
    if schema is None:
        assert Database(node).delete(path).status == 204
    else:
        Database(node).put(f"{path}?table=true&existing=fill", schema)


def create(node: Node, name: str, documents: list[dict[str, Any]]) -> None:
    declare(node, name, table())
    Database(node).load(name, documents)


def change_schema(node: Node, name: str, change: str) -> None:
    for schema in CHANGES[change]:
        declare(node, name, schema)
