"""Stories of plain HTTP requests."""

import base64
from typing import Any
from urllib.parse import quote

from generators.shop import INDEXES, NDJSON, TIMES_TO_LIVE, Shop
from programs import Story, request, to_json, to_lines, to_word


def consistency(shop: Shop) -> dict[str, Any]:
    stale = {"consistency": "stale", "max_stale_ms": 600_000}
    return shop.one({}, {}, {}, stale, {"consistency": "linearizable"}, {"min_revision": "@latest", "wait_ms": 30_000})


def selection(shop: Shop) -> dict[str, Any]:
    name, value = shop.where().split("=", 1)
    alternatives = {f"{name}:or": value, "left:eq:or": 3}
    return shop.one({name: value}, {"where": shop.where()}, {"filter": shop.filter()}, alternatives) | shop.search()


def listing(shop: Shop) -> dict[str, Any]:
    return shop.order() | shop.some(
        0.25, limit=[1, 2, 3, 1000], offset=[0, 1, 3], fields=[shop.fields()], count=[False, True],
        expand=["owner:users", "lines.*.sku:items"], **{"with": ["revision", "expires_in", "revision,expires_in"]},
    )


def conditions(shop: Shop, path: str) -> dict[str, str]:
    current = f'"@revision({path})"'
    if shop.chance(0.6):
        return {}
    return {shop.one("If-Match", "If-Match", "If-None-Match"): shop.one("*", "*", current, '"1"', f'"1", {current}')}


def write(shop: Shop, method: str, path: str, query: dict[str, Any], body: Any, headers: dict[str, str]) -> Story:
    """Some writes have a key, and are sent twice."""
    headers = headers | shop.some(0.2, Prefer=["return=minimal"]) | shop.some(0.1, Origin=["http://shop.test"])
    query = query | shop.some(0.1, wait_ms=[30_000])
    if shop.chance(0.8):
        return [request(method, path, query, body, headers)]
    headers["Idempotency-Key"] = f"key-{shop.getrandbits(32)}".ljust(shop.one(0, 0, 255), "x")
    second = shop.one(body, body, body and {"name": "x"})
    return [request(method, path, query, each, headers) for each in (body, second)]


def read_document(shop: Shop) -> Story:
    path = f"{shop.one('items', 'items', 'items', 'users', 'private')}/{shop.id()}"
    return [request(shop.one("GET", "GET", "HEAD"), path, consistency(shop), headers=conditions(shop, path))]


def write_document(shop: Shop) -> Story:
    path = f"items/{shop.id()}"
    merge, patch = ({"Content-Type": f"application/{each}-patch+json"} for each in ("merge", "json"))
    spelt = b' {"name" : "\\u00e9\\/", "price":12.50,\n"left":1e1}\n'
    return write(shop, *shop.one(
        ("PUT", path, shop.expiry(), shop.document(0.5), conditions(shop, path)),
        ("PUT", path, {}, shop.one(spelt, {"id": "b", "name": "x"}, {"name": "x", "created": "2020-01-01T00:00:00Z"}),
         {"Content-Type": "application/json; charset=utf-8"}),
        ("POST", "items", shop.expiry(), shop.some(0.7, id=["a", "b", 7, 17, -1, "x/y", "x" * 255]) | shop.document(),
         shop.some(0.1, **{"If-None-Match": ["*"], "If-Match": ["*"]})),
        ("PATCH", path, shop.expiry() | shop.some(create=[True, False]), shop.patch(), conditions(shop, path)),
        ("PATCH", path, {}, shop.patch(), {}),
        ("PATCH", "items/new", shop.expiry() | {"create": True}, shop.document(), {}),
        ("PATCH", path, {}, *shop.one((shop.merge_patch(), merge), ({"a.b": 1}, merge), ([shop.operation()], patch))),
        ("DELETE", path, {}, None, conditions(shop, path)),
        ("PUT", shop.one("users/eve", "users/ada", "private/b", "My-shop_2.old/1"), {},
         {"email": shop.one("ada@example.org", "bob@example.org", None)}, {}),
    ))


def query(shop: Shop) -> Story:
    ranked = shop.ranked() | shop.some(0.5, limit=[2], **{"with": ["score"]})
    pages = shop.one({"_start": 1, "_end": 4}, {"_page": 2, "_limit": 3}, {"_page": 1})
    json_server = pages | {"_sort": "price"} | shop.some(
        _order=["DESC", "asc"], status=["open"], left_gte=[2], price_lte=[5], name_like=["oar"], owner_ne=["ada"],
    )
    parameters = shop.one(
        selection(shop), selection(shop), selection(shop) | listing(shop), listing(shop), ranked, json_server,
        shop.grouping(), shop.grouping() | selection(shop), shop.one({"after": shop.id()}, shop.order()) | {"limit": 3},
    )
    return [request("GET", "items", parameters | consistency(shop)), request("GET", "@next")]


def export(shop: Shop) -> Story:
    kind, order = shop.one(("text/csv", shop.order()), ("application/x-ndjson", {}))
    parameters = shop.one({}, selection(shop)) | order | shop.some(fields=[shop.fields()], limit=[3])
    return [request("GET", "items", parameters, headers={"Accept": kind})]


def bulk_update(shop: Shop) -> Story:
    options = {"limit": shop.one(1, 2, 100, "all")} | shop.order()
    options |= shop.some(0.2, fields=[shop.fields()], **{"with": ["revision"]})
    method, patch, expiry = shop.one(("PATCH", shop.patch(), shop.expiry()), ("DELETE", None, {}))
    if shop.chance(0.2):
        body = {"filter": shop.filter()} | ({"patch": patch} if patch else {})
        return write(shop, method, "items", options | {"filter": "body"}, body, {})
    return write(shop, method, "items", selection(shop) | options | expiry, patch, {})


def drop(shop: Shop) -> Story:
    return write(shop, "DELETE", shop.one("items", "users", "nothing"), {}, None, {})


def mistake(shop: Shop) -> Story:
    return [request(*shop.in_turn(
        ("DELETE", "items", {"where": shop.mistaken_where(), "limit": "all"}),
        ("PATCH", "items", {"where": shop.mistaken_where(), "limit": "all"}, {"left": 0}),
        ("DELETE", "items", shop.one({"limit": "all"}, {"left:gt": 0}, {"filter": {}, "limit": 5}, {"left": 1})),
        ("PUT", "items/a", {}, shop.one(b"{", b"[]", b'{"a":1,"a":2}', b'{"name":"\xff"}')),
        ("PATCH", "items/b", {}, shop.one({"$set": {"left": 1}}, {"address.city": "Rye"}, {"id": "z"})),
        ("PUT", "items/a", {}, {"name": "x"}, {"Origin": "http://other.test"}),
        shop.one(("GET", "/v1/nothing"), ("POST", "items/a", {}, {}), ("GET", "items", {"limit": "x"})),
    ), is_mistake=True)]


def operation(shop: Shop) -> dict[str, Any]:
    id = shop.id()
    path = {"path": f"items/{quote(id)}"}
    condition = shop.one({"if_match": shop.one("*", '"1"', f'"@revision(items/{id})"')}, {"if_none_match": "*"})
    target = path | shop.one({}, {}, {}, condition)
    writes = [{"method": "put", "body": shop.document()}, {"method": "patch", "body": shop.patch()}]
    return shop.one(
        {"method": "put", **target, "body": shop.document(), **shop.expiry()},
        {"method": "patch", **target, "body": shop.patch(), **shop.expiry(), **shop.some(create=[True])},
        {"method": "post", "path": shop.one("items", "orders"), "body": shop.some(0.7, id=["a", 8]) | shop.document()},
        {"method": "delete", **target},
        {"method": "put", **path, "writes": writes},
        {"method": "check", **path, **condition},
        {"method": "check", "path": "items", "filter": shop.filter(), shop.one("if_match", "if_none_match"): "*"},
    )


def transaction(shop: Shop) -> Story:
    operations = [operation(shop) for _ in range(shop.one(1, 2, 3))]
    return write(shop, "POST", "/v1/transactions", {}, {"operations": operations}, {})


def read(shop: Shop) -> dict[str, Any]:
    options = shop.one(listing(shop), shop.grouping()) | shop.search()
    options = {name: to_word(value) if isinstance(value, list) else value for name, value in options.items()}
    return shop.one(
        {"path": f"items/{quote(shop.id())}"} | shop.some(fields=["price"], expand=["owner:users"], etag=["content"]),
        {"path": "items", **options} | shop.some(filter=[shop.filter()], where=[[shop.where()]], etag=["content"]),
    )


def several_reads(shop: Shop) -> Story:
    overlay = [{"path": "items/b", "document": None}, {"path": "items/c", "document": shop.document(0)}]
    reads = [read(shop) | shop.some(0.2, overlay=[overlay]) for _ in range(shop.one(1, 3))]
    headers = shop.some(0.1, Prefer=["written-since=@latest"])
    return [request("POST", "/v1/reads", consistency(shop), {"reads": reads}, headers)]


def checked_read(shop: Shop) -> Story:
    first = read(shop)
    check = {"method": "check", **first, "if_match": '"@etag"'}
    operations = [check, {"method": "put", "path": "orders/1", "body": {}}]
    return [
        request("POST", "/v1/reads", body={"reads": [first]}),
        request("PATCH", "items", {"id:exists": True, "limit": shop.one(1, 5)}, {"left": shop.randrange(20, 999)}),
        request("POST", "/v1/transactions", body={"operations": operations}),
    ]


def changes(shop: Shop) -> Story:
    chosen = shop.in_turn({}, selection(shop), selection(shop), {"q": "boat", "search": "name"})
    options = {"collection": "items"} | chosen | shop.some(fields=[shop.fields()])
    stream = {"Accept": shop.one("text/event-stream", "application/x-ndjson"), "Last-Event-ID": "@position"}
    return [
        request("GET", "/v1/changes", options | shop.some(0.5, since=[0])),
        *shop.one(write_document, bulk_update, transaction, drop)(shop),
        request("GET", "/v1/changes", options | {"since": "@position", "wait_ms": 0}) if shop.chance(0.7)
        else request("GET", "/v1/changes", options, headers=stream),
    ]


def declaration(shop: Shop) -> Story:
    of_index = shop.some(unique=["true", "caseless"], collation=["caseless"])
    of_schema = shop.some(existing=["check", "keep", "fill", "fill"], dry_run=[True], nullable=[True])
    of_schema |= shop.some(0.2, strict=[True, False], table=[True, False])
    search = {"fields": shop.one({"name": 1}, {"note": 100, "tags": 2})} | shop.some(language=["german", "english"])
    path, all_path, options, body = shop.one(
        (f"items/indexes/{shop.choice(INDEXES)}", "/v1/indexes", of_index, None),
        ("items/schema/current", "/v1/schemas", of_schema, shop.changed_schema()),
        ("items/schema/current", "/v1/schemas", shop.some(0.8, existing=["fill", "keep"]), shop.changed_schema()),
        ("items/search/current", "/v1/searches", {}, search),
    )
    return [
        request("PUT", path, options, body), request("GET", path, consistency(shop)),
        request("GET", all_path, consistency(shop)), *shop.one(query, write_document)(shop),
        *[request("DELETE", path)] * shop.one(0, 0, 1, 2),
    ]


def backup(shop: Shop) -> Story:
    documents = [{"collection": "items", "document": {"id": "b", **shop.document()}}]
    lines = to_lines([{"coracle_backup": 1, "revision": 5, "documents": 1}, *documents, {"end": True, "documents": 1}])
    options = shop.some(0.7, existing=["replace", "replace", "fail"], edited=[True], tokens=[False])
    headers = {"Accept": "application/x-ndjson"} | shop.some(Prefer=["confirm-later"])
    return [
        request("GET", "/v1/collections", shop.some(0.5, limit=[1, 2], after=["items"]) | consistency(shop)),
        request("GET", "/v1/collections", shop.some(tokens=[True]), headers=headers),
        request("POST", "/v1/collections", options, lines.replace(b'": ', b'":').replace(b', "', b',"'), NDJSON),
    ]


def tokens(shop: Shop) -> Story:
    def rights() -> dict[str, Any]:
        limited = {"may": shop.one("read", "write"), "collections": shop.one(["items"], ["it*", "users"], ["item"])}
        return shop.one(limited, {"may": shop.one("watch", "read", "write")}) | shop.some(expires_in=TIMES_TO_LIVE)

    def uses() -> Story:
        steps = shop.one(query, write_document, transaction, several_reads, backup, declaration, about_node)(shop)
        for step in steps:
            step.headers["Authorization"] = "Bearer @token"
        return steps

    path = "/v1/tokens/app"
    unknown = {"Authorization": "Basic " + base64.b64encode(b"user:unknown").decode()}
    return [
        request("POST", "/v1/tokens", body={"name": "app", **rights()}), *uses(),
        request(shop.one("PUT", "PATCH"), path, body=rights()), *uses(),
        request("POST", path, body={}), request("DELETE", f"{path}/{shop.one('former', 'latter')}"),
        request("GET", "items/b", headers=shop.one({"Authorization": "Bearer @token"}, unknown)),
        request("GET", "/v1/tokens", consistency(shop)), request("DELETE", path),
    ]


def about_node(shop: Shop) -> Story:
    preflight = {"Origin": "http://shop.test", "Access-Control-Request-Method": "PUT"}
    pages = ["/", "/livez", "/metrics", "/v1/cluster", "/v1/cluster/events?after=1", "/v1/activity?after=a"]
    file = shop.one("/client.js", "/client.py", "/openapi.json", "/v1/activity?seconds=60")
    return [
        request("GET", shop.in_turn(*pages), compared="status" if shop.access == "follower" else "fields"),
        request("HEAD", file, headers=shop.some(0.5, **{"If-None-Match": ['"old"']}), compared="status"),
        request("GET", "/readyz", shop.one({"indexes": False}, {"consistency": "stale", "max_stale_ms": 600_000})),
        request("OPTIONS", shop.one("/", "items/a"), headers=preflight),
        request("GET", "users", {"explain": True, "name:eq": "Ada"}, compared="fields"),
    ]


def manage_cluster(shop: Shop) -> Story:
    if shop.access == "follower":
        return []
    return [request(*shop.in_turn(
        ("POST", "/v1/cluster/backups", {"age_ms": 5, "copied": True}), ("POST", "/v1/cluster/upgrade"),
        ("POST", "/v1/cluster/forget"), ("POST", "/v1/cluster/leader", {}, {"name": shop.one("a", "z")}),
        ("DELETE", "/v1/cluster/members/z"), ("PUT", "/v1/cluster/size", {}, {"size": shop.one(0, 1)}),
    ), compared="fields")]


def at_limits(shop: Shop) -> Story:
    deletes = [{"method": "delete", "path": f"many/{number}"} for number in range(1000)]
    largest = to_json({"id": "a", "text": ""}).encode()
    largest = largest.replace(b'""', b'"%s"' % (b" " * (2**20 - len(largest))))
    return [*shop.many(), request("GET", "many", shop.one({}, {"limit": 1000}, {"_page": 2})), request(*shop.in_turn(
        ("GET", "many", {"group": "id"}), ("GET", "many", {"id:in": list(range(200)), "sort": "n,-id,a,b"}),
        ("PATCH", "many", {"n:gte": 0, "limit": "all"}, {"n": 9}),
        ("POST", "/v1/transactions", {}, {"operations": deletes}),
        ("PUT", "many/a", {}, largest, {"Prefer": "return=minimal"}),
    )), request("DELETE", "many")]


STORIES = {
    read_document: 8, write_document: 40, query: 40, export: 5, bulk_update: 14, drop: 1, mistake: 5, transaction: 14,
    several_reads: 7, checked_read: 3, changes: 5, declaration: 7, backup: 2, tokens: 2, about_node: 3,
    manage_cluster: 3, at_limits: 1,
}
