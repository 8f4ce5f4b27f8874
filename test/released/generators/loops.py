"""Stories of loops that outlast a deployment. Each loop waits once in `meanwhile()`. The collection then gets a field
or an index, the node restarts, or both happen. The loop must go on as it did in the releases."""

from collections.abc import Callable
from itertools import product
from typing import Any, NamedTuple

from generators.harbour import SERIAL
from generators.languages import Code, Writer
from generators.shop import NDJSON, TEXT, Shop
from programs import RESTART, SNAPSHOT, Step, Story, request, to_lines
from traffic import DATA_PATHS

ROWS_N = 1300  # Those that match fill more than a client's first page.
LAST_ID = 5000  # This row comes after the deployment, and ends the loops that follow changes.
OUTAGE_PATHS = (*DATA_PATHS, "/", "/readyz", "/v1/cluster")  # A client may ask for these while its node is down.
DEPLOYMENTS = [
    ["field"], ["snapshot", "restart"], ["field", "restart"], ["field", "snapshot", "restart"],
    ["snapshot", "restart", "field"], ["index", "snapshot", "restart"],
]


class Loop(NamedTuple):
    collection: str
    rows_n: int
    lines: list[str]


def pause_after(to: Writer, turns_n: int) -> str:
    return to.when(f"{to.length('result')} == {turns_n}", to.either("meanwhile()", "await meanwhile()"))


def selection(shop: Shop) -> dict[str, Any]:
    return shop.one({}, {"n": {"gte": 1}}, {"name": {"ne": "Gull"}})


def worker(shop: Shop, to: Writer) -> Loop:
    lines = [
        to.note("job.data"), pause_after(to, shop.one(1, 2)),
        to.when(f"{to.length('result')} == 3", to.either("queue.stop()", "worker.stop()")),
    ]
    return Loop("mail", 0, [
        "queue = db.queue('mail')", *(to.awaited("queue.push", name, id=name) for name in ("a", "b", "c")),
        to.function(to.either("handle(job)", "handle(data, job)"), lines),
        to.either(f"{to.wait}queue.work(handle, concurrency=1)", "worker = queue.work(handle); await worker.done"),
    ])


def long_list(shop: Shop, to: Writer) -> Loop:
    call = to.call("many.list", selection(shop), **shop.some(0.5, sort=["n", "-id"], fields=[["id", "name"]]))
    return Loop("many", ROWS_N, [to.loop("row", call, [to.note("row['id']"), pause_after(to, shop.one(1, 1000))])])


def pages(shop: Shop, to: Writer) -> Loop:
    chosen, options = selection(shop), {"limit": 4} | shop.some(0.5, sort=["n", "-id"])
    first = to.awaited("many.paginate", chosen, **options)
    second = to.awaited("many.paginate", chosen, **options, cursor=Code("result[0].next"))
    return Loop("many", 12, [to.note(first), pause_after(to, 1), to.note(second)])


def changes(shop: Shop, to: Writer) -> Loop:
    """Timing decides how the events are split into batches, so the result is only which ids have come."""
    ids, has_last, all_ids = to.either(
        ("[each['document']['id'] for each in batch.changes if 'document' in each]", f"{LAST_ID} in result[-1]",
         "sorted({id for ids in result for id in ids})"),
        ("batch.changes.flatMap((each) => each.document?.id ?? [])", f"result.at(-1).includes({LAST_ID})",
         "[...new Set(result.flat())].sort()"),
    )
    lines = [to.note(ids), pause_after(to, 1), to.when(has_last, "break")]
    call = to.call("many.changes", selection(shop), since=0)
    return Loop("many", 12, [to.loop("batch", call, lines), f"result = {all_ids}"])


def live_list(shop: Shop, to: Writer) -> Loop:
    chosen, options = selection(shop), shop.some(0.5, window=[{"sort": "-id", "limit": 3}])
    python = [
        to.loop("rows", to.call("many.live", chosen, **options), [
            to.note("rows"), pause_after(to, 1), to.when(f"any(row['id'] == {LAST_ID} for row in rows)", "break"),
        ]),
        "result = rows",
    ]
    show = Code(f"(rows) => {{ result = rows; shown(); if (rows.some((row) => row.id == {LAST_ID})) live.stop(); }}")
    javascript = [
        "first = new Promise((resolve) => { shown = resolve; })",
        f"live = {to.call('many.live', chosen, show, **options)}",
        "await Promise.race([first, live.done])", "await meanwhile()", "await live.done",
    ]
    return Loop("many", 12, to.either(python, javascript))


LOOPS: list[Callable[[Shop, Writer], Loop]] = [worker, long_list, pages, changes, live_list]


def declarations(shop: Shop, collection: str) -> tuple[Step, Step]:
    """Returns the requests that declare a schema, and then add a field to it."""
    level = shop.one({}, {"strict": True}, {"table": True}, {"table": True})
    if collection == "mail":
        schema: dict[str, Any] = {"properties": {"data": TEXT}, "additionalProperties": True}
    else:
        ids = shop.one({}, {"id": SERIAL}) if "table" in level else {}
        schema = {"properties": {**ids, "name": TEXT, "n": {"type": "integer"}}}

    rule, existing = shop.one(({"type": ["string", "null"]}, "keep"), (TEXT | {"default": "none"}, "fill"))
    wider = schema | {"properties": schema["properties"] | {"remark": rule}}
    path, filling = f"{collection}/schema/current", {"existing": existing} if "table" in level else {}
    return request("PUT", path, level, schema), request("PUT", path, level | filling, wider)


def story(shop: Shop, to: Writer) -> Story:
    make_loop, deployment = shop.in_turn(*product(LOOPS, DEPLOYMENTS))
    collection, rows_n, lines = make_loop(shop, to)
    declare, add_field = declarations(shop, collection)
    add_index = request("PUT", f"{collection}/indexes/n")
    events = {"field": add_field, "index": add_index, "snapshot": SNAPSHOT, "restart": RESTART}
    meanwhile = [events[name] for name in deployment]

    before = [declare]
    if rows_n:
        rows = [{"id": id, "name": "Tern" if id % 9 else "Gull", "n": id % 7} for id in range(1, rows_n + 1)]
        before.append(request("POST", collection, body=to_lines(rows), headers=NDJSON | {"Prefer": "return=minimal"}))
        meanwhile.append(request("PUT", f"{collection}/{LAST_ID}", body={"id": LAST_ID, "name": "Ada", "n": 6}))

    loop = to.step(
        "many = db.collection('many')", "result = []", *lines, meanwhile=meanwhile, polled_paths=OUTAGE_PATHS,
    )
    after = [request("DELETE", collection + part) for part in ("", "/schema/current", "/indexes/n")]
    return [*before, loop, *after]


STORIES = {story: len(LOOPS) * len(DEPLOYMENTS) // 3}
