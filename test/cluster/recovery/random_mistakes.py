"""The mistakes of test_undo_mistakes.py. Each function chooses one, and says what it may write."""

import json
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field

from lines import NDJSON
from recovery.busy_shop import FIELDS, RESTORED_NOTE, ROWS, SHOP, UNUSED_NOTE, WHOLE, WRONG, row
from related import Database, command
from shop_mistakes import file_of

WRONG_VIEWS = [{"op": "increment", "path": "/views", "value": 1000}]


@dataclass
class Mistake:
    words: list = None  # of a command
    request: tuple = None  # otherwise: the method, the path below /v1/, the body's text, and the headers
    writes: dict = field(default_factory=dict)  # by a pattern of paths: the fields that it may change, or WHOLE
    is_atomic: bool = False  # its writes are taken back together, or not at all
    may_run_twice: bool = False  # it only patches
    prints_undo: bool = True  # otherwise the history names its number


def http(method, path, body=None, **more):
    return Mistake(request=(method, f"collections/{path}", None if body is None else json.dumps(body), {}), **more)


def lines_of(documents):
    return "".join(json.dumps(document) + "\n" for document in documents)


def any_document(dice, collections=SHOP):
    collection = dice.choice(collections)
    return collection, dice.choice(ROWS[collection][:3])


def deletes(pattern):
    """Items go with their owners."""
    return {pattern: {WHOLE}} | ({"items/*": {WHOLE}} if pattern.startswith("owners") else {})


def wrong_rows(dice, collection):
    keys = ROWS[collection][:2] + [key for key in ROWS[collection][2:] if dice.random() < 0.7]
    return [row(collection, key) | {"price": WRONG} for key in keys]


# ---- Documents. These return a command or a request.


def add(dice, _, as_command):
    collection = dice.choice(SHOP)
    body = {"name": "wrong"} | ({"owner": 1} if collection == "items" else {})
    if as_command:
        return Mistake(["add", collection, json.dumps(body)], prints_undo=False)
    return http("POST", collection, body)


def put(dice, _, as_command):
    collection, key = dice.choice([any_document(dice), UNUSED_NOTE.split("/")])
    path, body = f"{collection}/{key}", row(collection, key) | {"price": WRONG}
    writes = {path: {WHOLE} if collection == "notes" else {"price", "views"}}
    if as_command:
        return Mistake(["put", collection, key, json.dumps(body)], writes=writes, prints_undo=False)
    return http("PUT", path, body, writes=writes)


def patch(dice, _, as_command):
    collection, key = any_document(dice)
    body = {"price": WRONG} | dice.choice([{}, {"name": "wrong"}])
    writes = {f"{collection}/{key}": set(body)}
    if as_command:
        return Mistake(["patch", collection, key, json.dumps(body)], writes=writes, prints_undo=False)
    return http("PATCH", f"{collection}/{key}", body, writes=writes)


def delete(dice, _, as_command):
    collection, key = any_document(dice)
    more = {"writes": deletes(f"{collection}/{key}"), "is_atomic": collection == "owners"}
    if as_command:
        return Mistake(["delete", collection, key], prints_undo=False, **more)
    return http("DELETE", f"{collection}/{key}", **more)


def patch_by_filter(collection: str, body: object, fields: set[str], as_command: bool) -> Mistake:
    more = {"writes": {f"{collection}/*": fields}, "may_run_twice": True}
    if as_command:
        return Mistake(["patch", collection, "--where=id:exists=true", json.dumps(body), "--yes"], **more)
    return http("PATCH", f"{collection}?id:exists=true&limit=all", body, **more)


def patch_all(dice, _, as_command):
    collection = dice.choice(SHOP)
    body = {"price": dice.choice([WRONG, None]) if collection == "notes" else WRONG}
    return patch_by_filter(collection, body, {"price"}, as_command)


def add_to_all_sums(dice, _, as_command):
    price = dice.choice([[], [{"op": "add", "path": "/price", "value": WRONG}]])
    return patch_by_filter(dice.choice(SHOP), WRONG_VIEWS + price, {"views", "price"}, as_command)


def add_to_sum(dice, *_):
    collection, key = any_document(dice)
    path = f"{collection}/{key}"
    return http("PATCH", path, WRONG_VIEWS, writes={path: {"views"}}, may_run_twice=True)


def delete_all(dice, _, as_command):
    collection = dice.choice(SHOP)
    more = {"writes": deletes(f"{collection}/*"), "is_atomic": collection == "owners"}
    if as_command:
        return Mistake(["delete", collection, "--where=price:gte=1", "--yes"], **more)
    return http("DELETE", f"{collection}?price:gte=1&limit=all", **more)


def drop(dice, _, as_command):
    collection = dice.choice(["items", "notes"])
    writes = deletes(f"{collection}/*")
    if as_command:
        return Mistake(["drop", collection, "--yes"], writes=writes)
    return http("DELETE", collection + "?drop=true", writes=writes)


def load(dice, node, as_command):
    collection, existing = dice.choice(SHOP), dice.choice(["replace", "merge"])
    rows = [*wrong_rows(dice, collection), row(collection, "n9" if collection == "notes" else 10**6)]
    writes = {f"{collection}/*": {WHOLE} if collection == "notes" else {"price", "views"}}
    if as_command:
        file = file_of(node, f"{collection}.ndjson", lines_of(rows))
        return Mistake(["import", file, "--collection", collection, f"--existing={existing}", "--yes"], writes=writes)
    request = "POST", f"collections/{collection}?existing={existing}", lines_of(rows), {"Content-Type": NDJSON}
    return Mistake(request=request, writes=writes)


def restore(dice, node, as_command):
    """The backup is from the shop's first moment."""
    Database(node).delete(RESTORED_NOTE)
    backup = node.folder.parent / "shop.ndjson"
    writes = {"*": {"price", "views"}} | deletes("notes/*") | deletes("items/*")
    if as_command:
        existing = dice.choice(["replace", "replace", "keep"])
        words = ["restore", backup, f"--existing={existing}", "--tables", ",".join(SHOP), "--yes"]
        return Mistake(words, writes=writes)
    request = "POST", "collections?existing=replace", backup.read_text(), {"Content-Type": NDJSON}
    return Mistake(request=request, writes=writes)


def transaction(dice, *_):
    paths = [f"{collection}/{dice.choice(ROWS[collection][:3])}" for collection in SHOP]
    operations = [{"method": "patch", "path": path, "body": {"price": WRONG}} for path in paths[:2]]
    operations.append({"method": "delete", "path": paths[2]})
    writes = dict.fromkeys(paths[:2], {"price"}) | deletes(paths[2])
    return Mistake(request=("POST", "transactions", json.dumps({"operations": operations}), {}), writes=writes,
                   is_atomic=True)


def import_by_key(dice, node, _):
    collection = dice.choice(["items", "notes"])
    names = [row(collection, key)["name"] for key in ROWS[collection]]
    file = file_of(node, "rows.csv", "name,price\n" + "".join(f"{n},{WRONG}\n" for n in names))
    words = ["import", file, "--collection", collection, "--by=name", "--existing=merge", "--yes"]
    return Mistake(words, writes={f"{collection}/*": {"price"}})


def import_database(_, node, __):
    path = node.folder / "pets.sqlite"
    path.unlink(missing_ok=True)
    with closing(sqlite3.connect(path)) as db:
        db.executescript(
            """CREATE TABLE breeds (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
               CREATE TABLE pets (id INTEGER PRIMARY KEY, breed INTEGER REFERENCES breeds);
               INSERT INTO breeds VALUES (1, 'Manx'); INSERT INTO pets VALUES (1, 1), (2, 1);"""
        )
    return Mistake(["import", path, "--yes"])


def undo(dice, node, _):
    """Takes back a good change, which this makes first."""
    collection = dice.choice(SHOP)
    good = json.dumps({"price": dice.randrange(11, 1000)})
    done = command(node, "patch", collection, "--where=id:exists=true", good, "--yes")
    words = ["undo", json.loads(done.stdout)["undo"].split()[2], "--yes", "--data-dir", node.data_dir]
    return Mistake(words, writes={f"{collection}/*": {"price"}}, prints_undo=False)


# ---- Declarations


def remove_tables(dice, *_):
    names = dice.choice([["items"], ["items", "notes"], ["owners", "items"], SHOP])
    writes = {f"{name}/*": {WHOLE} for name in names}
    return Mistake(["drop", ",".join(names), "--declarations", "--yes"], writes=writes)


def wrong_schema(dice):
    """Returns a schema for the items, and the fields whose values it changes."""
    fields, more = dict(FIELDS["items"]), {}
    changes = dice.sample(["remove", "rename", "add", "rule", "default"], dice.randint(1, 2))
    if "rule" in changes:
        fields["name"] = {"type": "string", "maxLength": 40}
    if "default" in changes:
        fields["state"] = {"type": "string", "default": "wrong"}
    if "add" in changes:
        fields["colour"] = {"type": "string", "default": "red"}
    if "remove" in changes:
        del fields["price"]
        more = {"x-removed": ["price"]}
    if "rename" in changes:
        fields["status"] = fields.pop("state") | {"x-renamed-from": "state"}
    return {"type": "object", "properties": fields, "required": ["name"]} | more, {"price"} if more else set()


def set_schema(dice, node, as_command):
    schema, lost = wrong_schema(dice)
    if as_command:
        file = file_of(node, "schema.json", json.dumps(schema))
        return Mistake(["schema", "items", "--set", file, "--table", "--fill"], writes={"items/*": lost})
    return http("PUT", "items/schema/current?table=true&extended=auto&existing=fill", schema, writes={"items/*": lost})


def one_of(*choices, prints_undo=True):
    """Each choice has a command line, and the method, path and body of a request with the same effect."""

    def choose(dice, _, as_command):
        line, *request = dice.choice(choices)
        return Mistake(line.split(), prints_undo=prints_undo) if as_command else http(*request)

    return choose


remove_schema = one_of(*((f"schema {name} --remove", "DELETE", f"{name}/schema/current") for name in FIELDS))
add_index = one_of(
    ("index add notes views", "PUT", "notes/indexes/views"),
    ("index add items name,state --unique", "PUT", "items/indexes/name,state?unique=true"),
    prints_undo=False,
)
remove_index = one_of(
    ("index remove owners name", "DELETE", "owners/indexes/name"),
    ("index remove items state", "DELETE", "items/indexes/state"),
)
set_search = one_of(
    *((f"index add {name} name,state --ranked", "PUT", f"{name}/search/current", {"fields": {"name": 1, "state": 1}})
      for name in ("items", "notes")),
    prints_undo=False,
)  # fmt: skip
remove_search = one_of(("index remove items --ranked", "DELETE", "items/search/current"))
set_reference = one_of(
    ("reference items owner --to owners --on-delete refuse", "PUT", "items/references/owner?to=owners"),
    ("reference notes owner --to owners --on-delete cascade", "PUT", "notes/references/owner?to=owners"),
    prints_undo=False,
)
remove_reference = one_of(("reference items owner --remove", "DELETE", "items/references/owner"))


def prune(dice, node, _):
    collections = {name: {} for name in dice.choice([["items"], ["items", "owners"]])}
    file = {"collections": collections | {"notes": {"indexes": {"price": {}}}}}
    return Mistake(["declarations", "apply", file_of(node, "wanted.json", json.dumps(file)), "--prune"])


# ---- All commands and routes

COMMANDS = {
    "add": [add],
    "put": [put],
    "patch": [patch, patch_all, add_to_all_sums],
    "delete": [delete, delete_all],
    "index": [add_index, remove_index, set_search, remove_search],
    "schema": [set_schema, remove_schema],
    "reference": [set_reference, remove_reference],
    "declarations": [prune],
    "import": [load, import_by_key, import_database],
    "drop": [drop, remove_tables],
    "restore": [restore],
    "undo": [undo],
}
# These only read, or change what no undo takes back: the cluster itself, tokens, and locks.
OTHER_COMMANDS = """serve setup demo get list count sql watch lock export csv status top doctor members remove resize
    lead upgrade token secret backup history forget inspect recover version help""".split()

ROUTES = {
    "POST /v1/collections": restore,
    "POST /v1/collections/{collection}": add,
    "PATCH /v1/collections/{collection}": patch_all,
    "DELETE /v1/collections/{collection}": drop,
    "PUT /v1/collections/{collection}/{id}": put,
    "PATCH /v1/collections/{collection}/{id}": patch,
    "DELETE /v1/collections/{collection}/{id}": delete,
    "PUT /v1/collections/{collection}/indexes/{member}": add_index,
    "DELETE /v1/collections/{collection}/indexes/{member}": remove_index,
    "PUT /v1/collections/{collection}/schema/current": set_schema,
    "DELETE /v1/collections/{collection}/schema/current": remove_schema,
    "PUT /v1/collections/{collection}/search/current": set_search,
    "DELETE /v1/collections/{collection}/search/current": remove_search,
    "PUT /v1/collections/{collection}/references/{field}": set_reference,
    "DELETE /v1/collections/{collection}/references/{field}": remove_reference,
    "POST /v1/transactions": transaction,
}
OTHER_ROUTES = ("/v1/cluster", "/v1/tokens", "/v1/reads", "/v1/collections/{collection}/ids/next")

# Each has a function, and whether that makes a command.
ALL_MISTAKES = [
    *((choose, True) for choices in COMMANDS.values() for choose in choices),
    *((choose, False) for choose in [*ROUTES.values(), load, delete_all, add_to_sum, add_to_all_sums]),
]
