"""Stories of commands. They reach the node through CORACLE_NODE; $NODE avoids the proxy, and $DATA is its directory."""

import contextlib
import shlex
import sqlite3
from typing import Any

from generators.shop import INDEXES, WORDS, Shop
from programs import Step, Story, request, to_json, to_word

OUTPUT_JSON = {"output": "json"}
BUILD_PATHS = ("/v1/collections/{collection}/indexes/{member}", "/v1/collections/{collection}/search/current")
LOCAL = ' --data-dir "$DATA"'


def command(words: list[Any], options: dict[str, Any] | None = None, rest: str = "", **traits: Any) -> Step:
    arguments = [each if isinstance(each, str) else to_json(each) for each in words]
    for name, value in (options or {}).items():
        option = "--" + name.replace("_", "-")
        arguments += [option] if value is True else [option, to_word(value)]
    return Step("shell", f"coracle {shlex.join(arguments)}{rest}", **traits)


def sqlite_files(script: str) -> dict[str, bytes]:
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.executescript(script)
        return {"old.sql": script.encode(), "old.db": database.serialize()}  # The script is for the report.


def selection(shop: Shop) -> list[Any]:
    return shop.in_turn(
        [], [shop.where()], [shop.where(), shop.where()], [shop.filter()], [f"--where={shop.where()}"],
        ["--search", shop.choice(WORDS)], ["--match", shop.choice(WORDS), "--words", shop.one("any", "typing")],
    )


def document(shop: Shop) -> Story:
    id = shop.one(shop.id(), shop.id(), shop.id(), "new")
    expiry = shop.some(expires_in=["7d", "200000", "50h", "5000m"])
    condition = shop.some(if_revision=["1", f"@revision(items/{id})"])
    common = shop.some(0.2, output=["text", "json"], timeout=["50s"])
    return [shop.one(
        command(["get", shop.one("items", "items", "private"), id], common | shop.some(with_revision=[True])),
        command(["add", "items"], common | expiry, body=to_json(shop.some(0.7, id=[id]) | shop.document()).encode()),
        command(["put", "items", id, shop.document()], common | expiry | (condition or shop.some(if_missing=[True]))),
        command(["patch", "items", id, shop.patch()], common | expiry | (condition or shop.some(0.5, create=[True]))),
        command(["delete", "items", id], common | condition),
    )]


def query(shop: Shop) -> Story:
    listing = shop.some(limit=[1, 3], fields=[shop.fields()], expand=["owner:users"], with_revision=[True])
    return [shop.one(
        command(["list", "items", *selection(shop)], listing | shop.order()),
        command(["list", "items", *selection(shop)], shop.grouping()),
        command(["count", "items", *selection(shop)]),
        shop.one(
            command(["list"]), command(["list", "items"], shop.ranked() | {"with_score": True}),
            command(["list", "items"], {"fields": "id,price,status", "output": "text"}),
            command(["list", "users", "name:eq=Ada", "--explain"], compared="fields"),
        ),
    )]


def watch(shop: Shop) -> Story:
    options = {"since": 0} | shop.in_turn({"where": shop.where()}, {"search": "oar"}, {"fields": shop.fields()})
    return [command(["watch", "items"], options, ' --node "$NODE" | sed /position/q')]


def export(shop: Shop) -> Story:
    name = shop.one("out.csv", "out.ndjson")
    options = shop.some(fields=[shop.fields()], limit=[2])
    to_file = {"file": name} | shop.some(0.5, overwrite=[True]) | shop.some(allow_empty=[True])
    old = shop.one({}, {name: b"old\n"})
    again = {"collection": "orders", "yes": True, **OUTPUT_JSON} | ({"exported": True} if "csv" in name else {})
    return shop.in_turn(
        [command(["export", "items", *selection(shop)], options | shop.one({}, {"format": "csv", "sort": "-price"}))],
        [command(["export", shop.one("items", "orders")], options | to_file, files=old, is_mistake=True)],
        [command(["export", "items"], {"file": name}), command(["import", name], again)],
    )


def bulk_update(shop: Shop) -> Story:
    chosen = shop.one({"where": shop.where()}, {"where": shop.filter()}, {"search": shop.choice(WORDS)})
    consent = shop.one({"yes": True}, {"yes": True}, {"yes": True}, {"dry_run": True}, {})
    words, options = shop.one(
        (["patch", "items", shop.patch()], chosen | shop.some(expires_in=["7d"])), (["delete", "items"], chosen),
        (["drop", shop.one("items", "users", "orders")], {}),
    )
    undo = Step("shell", f"@undo --yes --output json{LOCAL}")
    return [command(words, options | consent, is_mistake=not consent), undo]


def mistake(shop: Shop) -> Story:
    return [command(shop.in_turn(
        ["delete", "items", "--yes", "--where", shop.mistaken_where()], ["delete", "items"], ["put", "items", "a", "{"],
        ["list", "items", "--no-such-option"], ["lsit"], ["import", "missing.csv"], ["count", "items", "left"],
    ), is_mistake=True)]


def undo(shop: Shop) -> Story:
    def write() -> Step:
        left = {"left": shop.randrange(20, 999)}
        both = [{"method": "put", "path": path, "body": {"name": "x", **left}} for path in ("items/e", "orders/1")]
        return request(*shop.one(
            ("PATCH", "items", {"id:exists": True, "limit": 7}, left), ("DELETE", "items"),
            ("DELETE", "items", {"id:gt": "c", "limit": "all"}), ("PUT", "items/new", {}, shop.document(0)),
            ("PUT", "items/e", {}, shop.document(0)), ("POST", "/v1/transactions", {}, {"operations": both}),
        ))

    to = ["--to", "@start"]
    words = shop.one(
        ["--change", "@revision(items/e)"], ["items", *to], ["items", "e", *to], ["--token", "shop", *to],
        ["items", *to, "--until", "@latest", *shop.one([], ["--only-bulk"], ["--split-transactions"])],
    )
    flags = ["keep_changed", "delete_new", "keep_new", "include_expiring", "diff", "dry_run"]
    options = shop.in_turn({}, {"where": shop.where()}, *({flag: True} for flag in flags)) | OUTPUT_JSON
    shown = {"since": "@start", **OUTPUT_JSON} | shop.some(until=["@latest"], limit=[1], token=["shop"])
    return [
        request("PUT", "items/e", body=shop.document(0)), write(), write(),
        command(["history", *shop.one([], ["items"], ["items", "e"])], shown, LOCAL, compared="fields"),
        command(["undo", *words, "--yes"], options, LOCAL),
    ]


def index(shop: Shop) -> Story:
    words = shop.in_turn(
        ["items", shop.choice(INDEXES)], ["items", "--words"], ["items", "name,note", "--ranked", "--language=german"],
        [shop.one("items", "users"), "name", "--unique", *shop.one([], ["--caseless"])],
        ["items", "name", "--caseless-order"],
    )
    return [
        command(["index", "add", *words], polled_paths=BUILD_PATHS),
        command(["index", "list", *shop.one([], ["items"])]),
        command(["index", "remove", *shop.one(words[:2], ["items", "left"], ["items", "--ranked"])]),
    ]


def schema(shop: Shop) -> Story:
    level = shop.in_turn([], [], ["--strict"], ["--table"], ["--no-strict"], ["--no-table"], ["--table", "--fill"])
    options = shop.some(0.25, dry_run=[True], keep_existing=[True], nullable=[True]) | OUTPUT_JSON
    files = {"schema.json": to_json(shop.changed_schema()).encode()}
    return [
        command(["schema", "items", "--set", "schema.json", *level], options, files=files),
        command(["schema", "items", *shop.one([], ["--propose"], ["--remove"])], OUTPUT_JSON),
    ]


def declarations(shop: Shop) -> Story:
    items = {"indexes": {each: {} for each in shop.sample(INDEXES, 2)}} | shop.some(search=[{"fields": {"name": 2}}])
    if shop.chance(0.7):
        items |= {"schema": shop.changed_schema(), **shop.level_options()}
    users = shop.some(users=[{"indexes": {"email": {"unique": "caseless"}, "name": {"collation": "caseless"}}}])
    files = {"coracle.json": to_json({"collections": {"items": items, **users}}).encode()}
    extra = shop.one({}, {"prune": True}, {"allow_extra": True})
    existing = shop.in_turn({}, {"fill": True}, {"keep_existing": True})
    lenient = shop.some(allow_extra=[True])
    diff = command(["declarations", "diff", "coracle.json"], lenient, files=files, compared="status")
    apply = command(["declarations", "apply", "coracle.json"], extra | existing, compared="status")
    apply.polled_paths = BUILD_PATHS
    return [diff, apply, shop.one(diff, command(["declarations", "dump"]))]


def backup(shop: Shop) -> Story:
    options = shop.some(tokens=[True], overwrite=[True], then=["true", "false"]) | OUTPUT_JSON
    restoring = shop.one({"check": True}, {}, *[{"existing": "replace", "yes": True}] * 3)
    restoring |= shop.some(without_tokens=[True], edited=[True]) | OUTPUT_JSON
    return [
        command(["backup", "all.ndjson"], options, files=shop.one({}, {}, {"all.ndjson": b"old\n"})),
        shop.one(
            request("DELETE", "items"), request("PUT", "items/b", body={"name": "later"}),
            request("DELETE", "items/schema/current"), Step("shell", "sed -i s/ada/eve/ all.ndjson"),
            Step("shell", "mkdir kept && coracle backup --keep 1 kept >/dev/null && ls kept | wc -l"),
        ),
        command(["restore", "all.ndjson"], restoring),
    ]


def token(shop: Shop) -> Story:
    rights = {"may": shop.one("read", "write")} | shop.some(0.5, collections=["items", "us*,orders"], expires_in=["7d"])
    given = shop.one("CORACLE_TOKEN=@token", "echo @token >token; CORACLE_TOKEN= CORACLE_TOKEN_FILE=token")
    return [
        command(["token", "add", "app"], rights),
        Step("shell", f"{given} coracle {shop.one('get', 'delete')} items b"),
        command(["token", "set", "app"], shop.one({"may": "read"}, {"collections": "users"}, {"expires_in": "50h"})),
        command(["token", "renew", "app"]), command(["token", "renew", "app", shop.one("--done", "--undo")]),
        command(["token", "list"], OUTPUT_JSON), command(["token", "remove", "app", "--yes"]),
        Step("shell", "echo @token >token; coracle token add copy --may read --from token", compared="status"),
        command(["token", "remove", "copy", "--yes"]),
    ]


def lock(shop: Shop) -> Story:
    script = shop.in_turn("exit 7", 'echo "revision $CORACLE_FENCING_TOKEN"', "coracle lock job --wait 0 -- echo twice")
    return [command(["lock", "job", "--seconds", "200"], shop.some(wait=[0]), f" -- sh -c {shlex.quote(script)}")]


def about_node(shop: Shop) -> Story:
    fields = shop.in_turn(["status"], ["members"], ["upgrade"], ["top", "--once", "--all", "--rows=1000"])
    status = shop.in_turn(
        ["status", "--ready"], ["version"], ["help", "list"], ["secret", "generate", "secret"], ["lead", "a"],
        ["resize", "1", "--yes"], ["remove", "z", "--yes"], ["upgrade", "--finish", "--yes"], ["forget", "--check"],
    )
    return [command(fields, OUTPUT_JSON, compared="fields"), command(status, compared="status")]


def many(shop: Shop) -> Story:
    words = shop.in_turn(["list", "many"], ["export", "many"], ["delete", "many", "--where=n:gte=0", "--yes"])
    rows = {"many.csv": ("id,n\n" + "".join(f"{number},{number % 7}\n" for number in range(1100))).encode()}
    return [command(["import", "many.csv", "--yes"], files=rows), command(words), request("DELETE", "many")]


STORIES = {
    document: 24, query: 18, watch: 1, export: 7, bulk_update: 8, mistake: 3, undo: 7, index: 3, schema: 5,
    declarations: 3, backup: 4, token: 1, lock: 2, about_node: 3, many: 1,
}
