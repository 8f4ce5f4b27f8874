"""Stories of two calls that must take the same rows: a read and a write with one filter and limit, or some pages and
the whole list. Each story stores new rows, whose ids have one to three digits."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Any, NamedTuple

from generators import harbour
from generators.commands import command
from generators.languages import Code, JavaScript, Python, Writer
from generators.shop import NDJSON, Shop
from programs import Step, Story, request, to_lines

IDS = [*range(1, 25), *range(95, 107)]
PAGES_N = 4  # They hold all rows.
MEDIA_TYPES = {"json": "application/json", "csv": "text/csv", "ndjson": "application/x-ndjson"}


class Rows(NamedTuple):
    """What both calls select."""
    collection: str
    filter: dict[str, Any]
    options: dict[str, Any]  # a limit and an order

    def query(self) -> dict[str, Any]:
        return {"filter": self.filter, **self.options} if self.filter else self.options


Call = Callable[[Shop, Rows], Step]


def store_rows(shop: Shop, collection: str) -> Step:
    rows = [{"id": id, **harbour.trip(shop, 0)} for id in shop.sample(IDS, 20)]
    return request("POST", collection, {"existing": "replace"}, to_lines(rows), NDJSON | {"Prefer": "return=minimal"})


def choose_rows(shop: Shop, may_sort: bool) -> Rows:
    """`trips` has serial ids, and `orders` has no schema."""
    collection = shop.one("trips", "trips", "trips", "orders")
    related = [harbour.related_filter(shop, "trips")] if collection == "trips" else []
    chosen = shop.one(harbour.condition(shop, "trips"), {"km": {"gte": 5}}, *related)
    return Rows(collection, chosen, shop.some(sort=["km", "-km,boat", "-id"]) if may_sort else {})


# ---- Reads

def get(format: str, shop: Shop, rows: Rows) -> Step:
    return request("GET", rows.collection, rows.query(), headers={"Accept": MEDIA_TYPES[format]})


def post_read(shop: Shop, rows: Rows) -> Step:
    return request("POST", "/v1/reads", body={"reads": [{"path": rows.collection, **rows.query()}]})


def list_command(shop: Shop, rows: Rows) -> Step:
    return command(["list", rows.collection, rows.filter], rows.options)


def export_command(format: str, shop: Shop, rows: Rows) -> Step:
    return command(["export", rows.collection, rows.filter], rows.options | {"format": format})


def list_call(language: type[Writer], shop: Shop, rows: Rows) -> Step:
    to = language(shop)
    call = to.call(f"db.collection('{rows.collection}').list", rows.filter, **rows.options)
    return to.step(f"result = {to.all_of(call)}")


# Each tells whether it takes an order.
PLAIN_READS: list[tuple[Call, bool]] = [
    (partial(get, "ndjson"), False), (partial(get, "json"), True), (partial(get, "csv"), True), (post_read, True),
    (partial(export_command, "ndjson"), False), (partial(export_command, "csv"), True), (list_command, True),
]
CLIENT_READS: list[tuple[Call, bool]] = [(partial(list_call, language), True) for language in (Python, JavaScript)]


# ---- Writes

def new_distance(shop: Shop) -> dict[str, int]:
    """This patch changes every row."""
    return {"km": 1000 + shop.getrandbits(24)}


def delete(shop: Shop, rows: Rows) -> Step:
    return request("DELETE", rows.collection, rows.query())


def patch(shop: Shop, rows: Rows) -> Step:
    return request("PATCH", rows.collection, rows.query(), new_distance(shop))


def write_call(language: type[Writer], shop: Shop, rows: Rows) -> Step:
    to = language(shop)
    method, values = shop.one(("delete_all", [rows.filter]), ("patch_all", [rows.filter, new_distance(shop)]))
    alone = [to.awaited(f"db.collection('{rows.collection}').{method}", *values, **rows.options)]
    in_transaction = [
        to.function("work(tx)", [to.awaited(f"tx.{method}", rows.collection, *values, **rows.options)]),
        f"{to.wait}db.transaction(work)",
    ]
    return to.step(*shop.one(alone, in_transaction))


PLAIN_WRITES: list[Call] = [delete, patch]
CLIENT_WRITES: list[Call] = [partial(write_call, language) for language in (Python, JavaScript)]


# ---- Stories

def read_and_write(shop: Shop, reads: list[tuple[Call, bool]], writes: list[Call]) -> Story:
    write, (read, may_sort) = shop.in_turn(*product(writes, reads))
    rows = choose_rows(shop, may_sort)
    rows.options["limit"] = shop.one(2, 3, 5, 12)
    halves = [replace(read(shop, rows), pair="read"), replace(write(shop, rows), pair="write")]
    return [store_rows(shop, rows.collection), *halves]


def archive(shop: Shop) -> Story:
    return read_and_write(shop, PLAIN_READS + CLIENT_READS, PLAIN_WRITES + CLIENT_WRITES)


def archive_without_clients(shop: Shop) -> Story:
    return read_and_write(shop, PLAIN_READS, PLAIN_WRITES)


def pages_and_whole(shop: Shop, rows: Rows, pages: Story) -> Story:
    whole = replace(get(shop.choice(list(MEDIA_TYPES)), shop, rows._replace(options={})), pair="reread")
    return [store_rows(shop, rows.collection), *(replace(each, pair="read") for each in pages), whole]


def pages_after_ids(shop: Shop) -> Story:
    """The last page has no limit."""
    format, rows = shop.in_turn("ndjson", "json"), choose_rows(shop, may_sort=False)
    rows = shop.one(rows, rows._replace(filter={}))
    limit, after = {"limit": shop.one(1, 3, 7)}, {"after": "@last"}
    options = [limit, *[limit | after] * shop.one(0, 1, 2), after]
    return pages_and_whole(shop, rows, [get(format, shop, rows._replace(options=each)) for each in options])


def pages_by_links(shop: Shop) -> Story:
    rows = choose_rows(shop, may_sort=True)
    rows.options["limit"] = len(IDS) // PAGES_N
    return pages_and_whole(shop, rows, [get("json", shop, rows), *[request("GET", "@next")] * (PAGES_N - 1)])


def pages_by_cursors(shop: Shop) -> Story:
    to, rows = shop.in_turn(Python, JavaScript)(shop), choose_rows(shop, may_sort=True)
    paginate = partial(to.awaited, "rows.paginate", rows.filter, limit=shop.one(2, 7), **rows.options)
    first, following = paginate(), paginate(cursor=Code("page.next"))
    return pages_and_whole(shop, rows, [to.step(
        f"rows = db.collection('{rows.collection}')", f"page = {first}", "result = page.documents",
        to.either(
            f"while page.next:\n    page = {following}\n    result += page.documents",
            f"while (page.next) {{ page = {following}; result.push(...page.documents); }}",
        ),
    )])


STORIES = {archive: 24, pages_after_ids: 8, pages_by_links: 4, pages_by_cursors: 4}
