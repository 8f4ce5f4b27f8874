"""Stories of commands that take whole tables: restores of some, drops, the undo of declarations, exports for SQL, and
imports by a unique field. harbour.py has their data."""

from generators import harbour
from generators.commands import LOCAL, OUTPUT_JSON, command
from generators.harbour import NUMBERS
from generators.shop import NDJSON, Shop
from programs import Step, Story, request, to_lines

CONSENT = {"yes": True, **OUTPUT_JSON}


def restore_missing(shop: Shop) -> Story:
    tables = shop.one("boats", "boats,trips")
    options = shop.in_turn(
        {"tables": tables, "dry_run": True}, {"declare": "boats"}, {}, {"tables": tables, "existing": "replace"},
    )
    return [
        command(["backup", "all.ndjson"], shop.in_turn({"stale": True}, {}) | OUTPUT_JSON),
        request("DELETE", f"boats/{shop.choice(NUMBERS)}"),
        command(["restore", "all.ndjson"], {"existing": "keep"} | options | CONSENT),
    ]


def backup_of(collection: str, documents: list[dict[str, object]]) -> bytes:
    count = {"documents": len(documents)}
    lines = [{"collection": collection, "document": each} for each in documents]
    text = to_lines([{"coracle_backup": 1, "revision": 5, **count}, *lines, {"end": True, **count}])
    return text.replace(b'": ', b'":').replace(b', "', b',"')


def post_backup(shop: Shop) -> Story:
    options = shop.in_turn({"collections": "boats"}, {"declare": "boats"}, {"dry_run": True})
    backup = backup_of("boats", [{"id": id, **harbour.boat(shop)} for id in (2, 40)])
    return [request("POST", "/v1/collections", {"existing": "keep"} | options, backup, NDJSON)]


def restore_rejected_line(shop: Shop) -> Story:
    """The table lacks the field, and the node's response repeats its name."""
    name = shop.in_turn("hull", "\0*\0hull", "船体", 'a"b\n')
    files = {"all.ndjson": backup_of("boats", [{"id": 41, name: "oak"}, {"id": 42, **harbour.boat(shop)}])}
    return [command(["restore", "all.ndjson"], {"existing": "replace"} | CONSENT, files=files)]


def drop_tables(shop: Shop) -> Story:
    drop = command(["drop", *shop.one(["trips"], ["trips", "boats"]), "--declarations", "--yes"])
    return [drop, Step("shell", f"@undo --yes --output json{LOCAL}")]


def undo_declaration(shop: Shop) -> Story:
    wider = harbour.BOAT | {"hull": {"type": "string", "default": "oak"}}
    options = shop.in_turn(
        {"keep_writes": True, "delete_later_values": True}, {"until": "@latest", "revisions": "@start-@latest"},
        {"delete_later_values": True}, {"keep_defaults": True},
    )
    undo = ["undo", "--declarations", "--to", "@start", "--tables", "boats"]
    return [
        *harbour.declare("boats", wider), request("PATCH", f"boats/{shop.choice(NUMBERS)}", body={"hull": "ash"}),
        command(undo, options | CONSENT, LOCAL),
    ]


def export_for_sql(shop: Shop) -> Story:
    target = shop.in_turn({"file": "all.db"}, {"format": "postgresql"}, {"format": "postgresql"}, {"file": "all.db"})
    return shop.in_turn(
        [command(["export"], target | shop.one({}, {"tables": "boats,trips"}))],
        [command(["backup", "all.ndjson"]), command(["export"], target | {"from": "all.ndjson", "tables": "boats"})],
    )


def import_by_key(shop: Shop) -> Story:
    rows = [{"email": "ada@example.org", "points": 5}, {"email": "lee@example.org", "points": 7}]
    table = "email,points\n" + "".join(f"{row['email']},{row['points']}\n" for row in rows)
    name, data = shop.in_turn(("users.csv", table.encode()), ("users.ndjson", to_lines(rows)))
    options = {"by": "email", "existing": shop.one("merge", "replace")} | shop.some(0.2, dry_run=[True])
    return [
        request("PUT", "users/indexes/email", {"unique": True}),
        command(["import", name], options | CONSENT, files={name: data}),
    ]


STORIES = dict.fromkeys([
    restore_missing, post_backup, restore_rejected_line, drop_tables, undo_declaration, export_for_sql, import_by_key,
], 1)
