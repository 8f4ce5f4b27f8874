"""Stories of requests and commands with serial ids, references, joins and migrations, and of imports into such tables.
harbour.py has their data."""

from generators import harbour, pairs, whole_tables
from generators.commands import LOCAL, OUTPUT_JSON, command, sqlite_files
from generators.harbour import NUMBERS
from generators.plain_requests import write
from generators.shop import NDJSON, Shop
from programs import Step, Story, request, to_json, to_lines

KEEP = {"timestamps": "keep"}


def write_row(shop: Shop) -> Story:
    (table, document), id, options = harbour.row(shop), shop.one(*NUMBERS, 40), shop.one({}, KEEP)
    operations = [{"method": "post", "path": table, "body": document}, {"method": "delete", "path": f"boats/{id}"}]
    return write(shop, *shop.in_turn(
        ("POST", table, {}, document), ("PUT", f"{table}/{id}", options, document),
        ("PATCH", f"{table}/{id}", options, document),
        ("POST", "/v1/transactions", options, {"operations": operations}),
        ("DELETE", shop.one(f"boats/{id}", f"boats/{id}", "users/ada"), {}, None),
    ), {})


def reserve_ids(shop: Shop) -> Story:
    key = {"Idempotency-Key": f"key-{shop.getrandbits(32)}"}
    options = shop.in_turn({}, {"count": 3}, {"count": shop.one(0, 2), "after": shop.one(5, 50)})
    return [*[request("POST", "boats/ids/next", options, headers=key)] * 2, request("POST", "boats", body={})]


def query(shop: Shop) -> Story:
    table = shop.one("boats", "trips")
    chosen = shop.some(0.6, filter=[harbour.condition(shop, table), *[harbour.related_filter(shop, table)] * 2])
    joined = {"join": harbour.join(shop, table)}
    reads = [{"path": f"{table}/{shop.choice(NUMBERS)}", **joined}, {"path": table, **chosen, **joined}]
    return shop.in_turn(
        [request("GET", table, chosen | joined | shop.some(limit=[2], sort=["-id"])), request("GET", "@next")],
        [request("GET", table, chosen | shop.one({"limit": 4}, {"sum": "id"})), request("GET", "@next")],
        [request("POST", "/v1/reads", body={"reads": reads})],
        [command(["list", table, *chosen.values()], joined)],
        [request("GET", table, chosen, headers={"Accept": shop.one("text/csv", "application/x-ndjson")})],
    )


def bulk_update(shop: Shop) -> Story:
    boats, trips = ({"filter": harbour.condition(shop, table)} for table in ("boats", "trips"))
    limited = trips | {"limit": shop.one(1, 3)} | shop.some(sort=["-id", "km"])
    return [request(*shop.in_turn(
        ("DELETE", "boats", boats | {"limit": "all"} | shop.one({}, {"dry_run": True})),
        ("DELETE", "boats", boats | {"limit": "all", "atomic": False}),
        ("PATCH", "boats", boats | {"limit": "all"} | KEEP, {"seats": 9}),
        ("DELETE", "trips", limited), ("PATCH", "trips", limited, {"km": 7}),
    ))]


def bulk_command(shop: Shop) -> Story:
    id, where = str(shop.choice(NUMBERS)), {"where": harbour.condition(shop, "boats"), "yes": True}
    keep = {"keep_timestamps": True}
    step = command(*shop.in_turn(
        (["delete", "boats", id], shop.one({}, {"dry_run": True})), (["delete", "boats", id], {"atomic": "false"}),
        (["delete", "boats"], where), (["patch", "boats", {"seats": 9}], where | keep),
        (["drop", shop.one("boats", "trips")], {"yes": True}),
    ))
    undo = command(["undo", "--to", "@start", "boats", "--yes"], shop.one({}, keep) | OUTPUT_JSON, LOCAL)
    return [step, shop.one(undo, Step("shell", f"@undo --yes --output json{LOCAL}"))]


def forecast(shop: Shop) -> Story:
    delete = {"change": "delete", "documents": 2, "cascaded": 3, "nulled": 1, "batch": True}
    options = shop.in_turn({}, delete, {"change": "patch", "patch_bytes": 20})
    return [request("GET", "boats/undo/forecast", options, compared="fields")]


def reference(shop: Shop) -> Story:
    field = shop.choice(list(harbour.REFERENCES))
    path, words = f"trips/references/{field}", ["reference", "trips", field]
    parent = shop.one(harbour.REFERENCES[field][0], "users")
    options = {"to": parent, "on_delete": shop.one("refuse", "cascade", "null")}
    dry_run = {"dry_run": True}
    steps = shop.in_turn(
        [request("PUT", path, options | dry_run), request("PUT", path, options), request("GET", "/v1/references")],
        [command(words, options | dry_run), command(words, options), command(["reference"], {"verify": True})],
        [request("DELETE", path), request("GET", path), command(words, {"remove": True}), command(["reference"])],
    )
    return [*steps, *write_row(shop), *harbour.refer(field)]


def migration(shop: Shop) -> Story:
    schema, way_back = harbour.migration(shop)
    files = {"schema.json": to_json(schema).encode()}
    options = shop.some(0.8, existing=["fill"]) | shop.some(dry_run=[True]) | {"extended": shop.one("auto", True)}
    words = ["schema", "boats", "--set", "schema.json", "--table", "--extended", "--fill"]
    return [
        shop.in_turn(request("PUT", "boats/schema/current", options, schema), command(words, OUTPUT_JSON, files=files)),
        request("GET", "boats", {"name:eq": "Ada"}), *write_row(shop), command(["declarations", "dump"]), *way_back,
    ]


def backup(shop: Shop) -> Story:
    return [
        command(["backup", "all.ndjson"], OUTPUT_JSON), request("DELETE", f"boats/{shop.choice(NUMBERS)}"),
        command(["restore", "all.ndjson", "--existing=replace", "--yes"], OUTPUT_JSON),
    ]


def import_converted(shop: Shop) -> Story:
    """Another program has written the file, with its own names and forms."""
    unit, time = shop.one(("seconds", 1709290800), ("milliseconds", 1709290800123))
    rows = [{"Title": name, "Seats": 3.0, "open": 1, "since": time, "hull": "oak"} for name in harbour.NAMES[:2]]
    options = {"rename": "Title=name", "skip": "hull", "unix": unit, "times": "since"}
    text = "".join(",".join(map(str, line)) + "\n" for line in [rows[0], *(each.values() for each in rows)]).encode()
    name, data = shop.one(("boats.csv", text), ("boats.ndjson", to_lines(rows)))
    return [shop.in_turn(
        request("POST", "boats", options, text, {"Content-Type": "text/csv"}),
        request("POST", "boats", options | {"convert": True}, to_lines(rows), NDJSON),
        command(["import", name, "--yes"], options | OUTPUT_JSON, files={name: data}),
    )]


SQL_COLUMNS = {
    "name TEXT NOT NULL UNIQUE": ["'Ada'", "'Tern'"], "price REAL": ["19.9", "NULL"], "paid BOOLEAN": ["1", "0"],
    "day DATE": ["'2024-02-29'", "NULL"], "made DATETIME": ["'2024-03-01 11:00:00'", "'2024-07-01T11:00:00Z'"],
    "seen_at INTEGER": ["1709290800", "1709290801"], "extra JSON": ["'{\"a\":[1]}'", "'[]'"],
    "raw BLOB": ["x'00ff'"] * 2, "state TEXT DEFAULT 'new'": ["'new'", "'old'"], "mixed": ["1", "'one'"],
    "key CHAR(32)": [f"'{digit * 32}'" for digit in "ab"],
}


def import_sqlite(shop: Shop) -> Story:
    parents, children = f"boats_{shop.turn}", f"boats_{shop.turn}_parts"
    columns = shop.sample(list(SQL_COLUMNS), 6)
    rows = [f"({id}, {n}, 1700000000, {', '.join(SQL_COLUMNS[c][n] for c in columns)})" for n, id in enumerate([2, 10])]
    action = shop.one("CASCADE", "SET NULL", "RESTRICT")
    script = f"""
        CREATE TABLE {parents} (id INTEGER PRIMARY KEY, flag INTEGER, due INTEGER, {', '.join(columns)});
        CREATE TABLE {children} (n INT, boat INT REFERENCES {parents} ON DELETE {action}, PRIMARY KEY (n, boat));
        INSERT INTO {parents} VALUES {', '.join(rows)};
        INSERT INTO {children} VALUES (1, 2), (1, 10), (2, 10);
    """
    options = {"timezone": shop.one("UTC", "Europe/Berlin"), "yes": True, **OUTPUT_JSON} | shop.in_turn(
        {}, {"booleans": f"{parents}.flag", "times": f"{parents}.due"}, {"uuid_hyphens": True, "tables": parents},
        {"dry_run": True},
    )
    return [command(["import", "old.db"], options, files=sqlite_files(script)), request("DELETE", f"{parents}/10")]


STORIES = {
    write_row: 15, reserve_ids: 1, query: 20, bulk_update: 10, bulk_command: 5, forecast: 1, reference: 3, migration: 2,
    backup: 1, import_converted: 3, import_sqlite: 2, pairs.archive_without_clients: 4, pairs.pages_after_ids: 1,
    **whole_tables.STORIES,
}
