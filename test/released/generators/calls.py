"""Stories of calls without a model. Each is written for either client, and leaves what it got in `result`."""

from typing import Any

from generators.languages import Code, Writer
from generators.shop import INDEXES, TIMES_TO_LIVE, Shop
from programs import Story, request

ITEMS = Code("items")
FEED = ("/v1/changes",)
LEASE_SECONDS = 3000


def native_value(shop: Shop, to: Writer) -> dict[str, Code]:
    """Returns a field with a value that JSON lacks."""
    name, python, javascript = shop.one(
        ("seen", "datetime.fromisoformat('2024-03-01T12:00:00.123956+01:00')", "new Date('2024-03-01T11:00:00.123Z')"),
        ("seen", "datetime.fromisoformat('2024-03-01T11:00:00+00:00')", "new Date('2024-03-01T11:00Z')"),
        ("seen", "datetime(2024, 3, 1, 11)", "new Date(2024, 2, 1)"), ("due", "date(2024, 3, 1)", "undefined"),
        ("price", "Decimal('12.50')", "new ExactNumber('12.50')"), ("left", "2**53 + 1", "2n ** 53n + 1n"),
        ("price", "Decimal('0.12345678901234567891')", "new ExactNumber('0.12345678901234567891')"),
        ("note", "UUID(int=5)", "new URL('http://shop.test')"), ("tags", "('a', 'b')", "new Set(['a'])"),
        ("status", "enum.Enum('Status', {'PAID': 'paid'}).PAID", "undefined"), ("price", "float('nan')", "NaN"),
    )
    return {name: Code(to.either(python, javascript))}


def document(shop: Shop, to: Writer) -> dict[str, Any]:
    return shop.document(0.1) | (native_value(shop, to) if shop.chance(0.3) else {})


def any_id(shop: Shop) -> Any:
    return shop.id() if shop.chance(0.8) else shop.one(7, 0, "new", "x/y?z#")


def selection(shop: Shop, to: Writer) -> dict[str, Any]:
    return native_value(shop, to) if shop.chance(0.08) else shop.one({}, shop.filter(), shop.filter())


def patch(shop: Shop, to: Writer) -> Any:
    change = shop.one(
        {"left": to.call("increment", shop.one(1, -1, -3, 0), **shop.some(0.5, min=[0], max=[0, 3]))},
        {"left": to.call("increment"), "price": to.call("increment", 0.1)},
        {"tags": to.call(shop.one("include", "exclude"), shop.one("sale", "new"))},
        {"note": to.call("set_to", None)}, {"address": to.call("set_to", {"city": "Ayr"})},
        shop.one({"lines": {"0": {"n": 5}}}, {"stats": {"a/b~": to.call("increment", 2)}}), native_value(shop, to),
    )
    checked = to.call("merge_patch", shop.merge_patch())
    return shop.one(change, change, shop.merge_patch() | change, shop.patch(), checked)


def write_call(shop: Shop, to: Writer, id: Any) -> tuple[str, list[Any], dict[str, Any]]:
    """Returns a method that collections and transactions share, with its arguments and options."""
    condition = shop.some(0.25, if_revision=[1, Code(f"@revision(items/{id})")])
    return shop.one(
        ("add", [shop.some(0.7, id=[id, "added"]) | document(shop, to)], shop.some(expires_in=TIMES_TO_LIVE)),
        ("put", [id, document(shop, to)], shop.expiry() | (condition or shop.some(if_missing=[True, False]))),
        ("patch", [id, patch(shop, to)], shop.expiry() | condition),
        ("patch", [shop.one(id, id, "new"), patch(shop, to)], shop.some(0.5, create=[True])),
        ("delete", [id], condition),
    )


def bulk_call(shop: Shop, to: Writer) -> tuple[str, list[Any], dict[str, Any]]:
    options = shop.order() | shop.search() | shop.some(0.5, limit=[1, 2, "all"])
    return shop.one(
        ("patch_all", [shop.filter(), patch(shop, to)], options | shop.expiry()),
        ("delete_all", [shop.filter()], options),
    )


def listing(shop: Shop) -> dict[str, Any]:
    return shop.order() | shop.search() | shop.some(0.25, fields=[shop.fields()], expand=[{"owner": "users"}])


def grouping(shop: Shop, to: Writer) -> dict[str, Any]:
    if shop.chance(0.7):
        return {"by" if name == "group" else name: value for name, value in shop.grouping().items()} | shop.search()
    periods = [shop.one("day", "week", "month", "year"), shop.one("UTC", "Europe/Berlin"), "2024-02-28", "2024-04-01"]
    named = dict(zip(["every", "timeZone", "from", "to"], periods))
    return {"by": "seen", "buckets": to.either(to.call("coracle.Periods", *periods), named)}


def read_call(shop: Shop, to: Writer, id: Any) -> tuple[str, list[Any], dict[str, Any]]:
    return shop.one(
        ("get", [id], {}), ("get_many", [[id, "missing", any_id(shop), id]], {}),
        ("first", [selection(shop, to)], listing(shop) | shop.some(offset=[1])),
        ("list", [selection(shop, to)], listing(shop) | shop.some(0.4, limit=[0, 1, 3], offset=[1, 2])),
        ("count", [selection(shop, to)], shop.search()), ("groups", [selection(shop, to)], grouping(shop, to)),
    )


def single_call(shop: Shop, to: Writer) -> Story:
    id = any_id(shop)
    method, values, options = shop.one(*[write_call(shop, to, id), read_call(shop, to, id)] * 3, bulk_call(shop, to))
    call = to.call(f"items.{method}", *values, **options)
    return [to.step("result = " + (to.all_of(call) if method == "list" else to.wait + call))]


def other_read(shop: Shop, to: Writer) -> Story:
    return [to.step("result = " + shop.in_turn(
        to.either("with_revision({})", "{}").format(to.awaited("items.read", any_id(shop))),
        to.value({"expires_in": to.awaited("items.time_left", any_id(shop))}),
        to.awaited("items.get", any_id(shop), expand={"owner": "users", "lines.*.sku": ITEMS}),
        to.awaited("items.page", selection(shop, to), **listing(shop), **shop.some(0.5, limit=[2], offset=[1])),
        to.all_of(to.call("items.list", {}, **shop.ranked(), **shop.some(0.5, with_score=[True]))),
        to.awaited(f"items.{shop.one('count', 'first', 'page')}", {}, **shop.ranked()),
        shop.one(
            to.awaited("db.collection('private').get", "a"),
            f"({to.awaited('items.explain', shop.filter())})['returned']",
            f"({to.awaited('db.request', 'PUT', '/v1/collections/items/a', body=shop.document())}).body",
        ),
    ))]


def paginate(shop: Shop, to: Writer) -> Story:
    chosen, options = selection(shop, to), listing(shop) | {"limit": shop.one(2, 5)}
    second = to.awaited("items.paginate", chosen, **options, cursor=Code("page.next"))
    return [to.step("page = " + to.awaited("items.paginate", chosen, **options), f"result = [page, {second}]")]


def several_reads(shop: Shop, to: Writer) -> Story:
    reads = {
        "one": to.call("view.get", ITEMS, any_id(shop)), "count": to.call("view.count", "items", shop.filter()),
        "page": to.call("view.page", ITEMS, selection(shop, to), **listing(shop)),
        "groups": to.call("view.groups", "items", {}, **grouping(shop, to)),
    }
    function = to.either("lambda view: {}", "(view) => ({})").format(to.value(shop.one(reads, list(reads.values()))))
    return [to.step(f"result = {to.wait}db.read({function})")]


def interference(to: Writer, id: Any) -> str:
    """Writes from outside during a function's first run, which must then run again."""
    write = to.awaited("items.patch", id, {"left": to.call("increment", 20)})
    return to.either("if len(result) == 1: ", "if (result.length === 1) ") + write


def update(shop: Shop, to: Writer) -> Story:
    id = any_id(shop)
    changed = to.either("{{**old, **{}}}", "{{...old, ...{}}}").format(to.value(shop.merge_patch()))
    lines = [to.note("old"), *shop.one([], [], [interference(to, id)]), f"return {changed}"]
    call = to.awaited("items.update", id, Code("change"), **shop.expiry())
    return [to.step("result = []", to.function("change(old)", lines), to.note(call))]


def optimistic_write(shop: Shop, to: Writer) -> Story:
    read = shop.one(to.awaited("items.read", "e"), to.awaited("items.claim", {"id": "e"}, {"left": 8}))
    write = to.awaited("items.put", "e", shop.document(), if_revision=Code(to.either("read[1]", "read.revision")))
    return [to.step(f"read = {read}", f"result = {write}")]


def claim(shop: Shop, to: Writer) -> Story:
    call = to.awaited("items.claim", shop.filter(), patch(shop, to), **shop.order(), **shop.expiry(), **shop.search())
    return [to.step("result = " + to.either(f"with_revision({call})", call))]


def add_all(shop: Shop, to: Writer) -> Story:
    ids = shop.sample(["b", "e", "n1", "n2", "n3", 31, 32], shop.one(0, 2, 3, 3))
    documents = [shop.some(0.9, id=[id]) | document(shop, to) for id in ids]
    options = shop.some(0.5, existing=["replace", "merge"], expires_in=TIMES_TO_LIVE)
    return [to.step("result = " + to.awaited("items.add_all", documents, **options))]


def transaction(shop: Shop, to: Writer) -> Story:
    ids, lines = [shop.id(), any_id(shop)], []
    if shop.chance(0.15):
        read = to.awaited("tx.get", ITEMS, ids[0], **shop.some(0.5, only_fields=[["name"], ["left"]]))
        lines += [to.note(read), interference(to, ids[0])]
    for _ in range(shop.one(1, 2, 3, 4)):
        write, read = write_call(shop, to, shop.choice(ids)), read_call(shop, to, shop.choice(ids))
        method, values, options = shop.one(write, write, write, read, read, read, bulk_call(shop, to))
        if method in ("get", "get_many", "first", "list") and "fields" not in options:
            options |= shop.some(0.2, only_fields=[shop.fields()])
        if method == "add":
            values[0].setdefault("id", "added")  # Later reads would sort two generated ids by chance.
        call = to.call(f"tx.{method}", shop.one(ITEMS, "items"), *values, **options)
        lines.append(to.note(call if method == write[0] else to.wait + call))
    cancel = to.either("raise LookupError()", "throw new RangeError()")
    lines += shop.one(*[[]] * 10, [cancel], [to.note(to.call("tx.add", "orders", {"n": 1}))])
    options = shop.some(0.6, combine_writes=[True])
    if to.either(shop.chance(0.3), False):
        return [to.step("result = []", to.block(f"with {to.call('db.transaction', **options)} as tx", lines))]
    run = to.awaited("db.transaction", Code("work"), **options)
    return [to.step("result = []", to.function("work(tx)", [*lines, "return 5"]), to.note(run))]


def declaration(shop: Shop, to: Writer) -> Story:
    of_schema = shop.some(0.25, existing=["keep", "fill"], dry_run=[True], nullable=[True], strict=[True, False])
    of_index = shop.some(0.4, unique=[True, "caseless", False], collation=["caseless"])
    calls = shop.in_turn(
        [to.call("schema", shop.changed_schema(), **of_schema, **shop.some(0.2, table=[True, False]))],
        [to.call("index", shop.choice(INDEXES).split(","), **of_index)],
        [to.call("declare_search", {"name": 2}, **shop.some(0.5, language=["german"])), to.call("get_search")],
        [to.call("schema", shop.changed_schema(), existing="fill", table=True, timeout_seconds=60)],
        [to.call("get_schema"), to.call("remove_schema")] * 2,
        [to.call("remove_search"), to.call("get_search"), to.call("remove_search"), to.call("drop")],
    )
    return [to.step(f"result = {to.wait}items.{call}") for call in calls]


def follow(shop: Shop, to: Writer) -> Story:
    chosen, options = shop.one({}, shop.filter()), shop.search() | shop.some(fields=[["id", "price"]])
    if shop.access != "reader" and shop.chance(0.5):
        return [
            to.step(to.first_of(to.call("items.changes", chosen, since=to.either("0", 0), **options))),
            request("PUT", "items/a", body={"name": f"n{shop.turn}"}), request("DELETE", "items/e"),
            to.step(to.first_of(to.call("items.changes", {}, since="@position"))),
        ]
    options |= shop.some(0.5, window=[{"sort": "-price", "limit": 3}])
    show = Code("(documents) => { result = documents; live.stop(); }")
    javascript = f"live = {to.call('items.live', chosen, show, **options)}; await live.done"
    return [to.step(to.either(to.first_of(to.call("items.live", chosen, **options)), javascript), polled_paths=FEED)]


def lock(shop: Shop, to: Writer) -> Story:
    options = {"wait_seconds": 0} | shop.in_turn({"seconds": LEASE_SECONDS}, {})
    lines = [
        to.note(to.value({"revision": Code("lock.token"), "lock": to.awaited("db.collection('locks').get", "job")})),
        *shop.one([], [], [to.awaited("db.collection('locks').delete", "job")]),
        to.function("work(tx)", ["tx.holding(lock)", to.call("tx.put", ITEMS, "a", shop.document())]),
        f"{to.wait}db.transaction(work)",
    ]
    call = to.call("db.lock", "job", **options)
    if to.either(True, False):
        locked = to.block(f"with {call} as lock", lines)
    else:
        locked = to.note(f"await {call[:-1]}, {to.function('(lock)', [*lines, 'return 5'])})")
    taken = [request("PUT", "locks/job", {"expires_in": 200_000}, {"holder": "other"})] if shop.chance(0.2) else []
    return [*taken, to.step("result = []", locked, polled_paths=FEED), request("DELETE", "locks")]


def queue(shop: Shop, to: Writer) -> Story:
    """A worker takes one of the due jobs, and stops."""
    limits = shop.some(0.5, seconds=[LEASE_SECONDS], tries=[1, 2])
    opening = "queue = " + to.call("db.queue", "mail", **to.either(limits, {}))
    later = {"delay_seconds": 172_800} | shop.some(0.7, id=["j1", "j2", "j3"])
    push = to.either(to.call("tx.push", "mail", [1], **later), to.call("tx.queue('mail').push", [1], **later))
    ending = shop.in_turn(
        [], *[[to.either("raise LookupError('no address')", "throw new Error('no address')")]] * 2,
        [to.function("work(tx)", [*to.either(["tx.finish(job)"], []), "tx.put('orders', 'sent', {})"]),
         to.wait + to.either("db.transaction(work)", "job.finish(work)")],
    )
    lines = [to.note("[job.id, job.data, job.tries]"), to.either("queue.stop()", "worker.stop()"), *ending]
    worker = to.call("worker = queue.work", Code("handle"), **limits, on_error=Code("() => {}"))
    earlier = {"data": "earlier", "state": "ready", "due": 5, "tries": 0 if "tries" in limits else shop.one(3, 4)}
    return [
        *shop.one([], [request("PUT", "mail/j9", body=earlier)]),
        to.step(
            opening, f"result = [{to.awaited('queue.push', shop.document(), id='j1')}]",
            to.function(to.either("handle(job)", "handle(data, job)"), lines),
            to.either(f"{to.wait}queue.work(handle, concurrency=1)", f"{worker}; await worker.done"), polled_paths=FEED,
        ),
        to.step(opening, to.function("work(tx)", [f"return {push}"]), "result = " + shop.one(
            to.awaited("queue.push", "text", **later), f"{to.wait}db.transaction(work)",
        )),
        to.step(opening, "result = " + shop.one(to.awaited("queue.retry", "j1"), to.awaited("queue.retry_all"))),
        request("DELETE", "mail"),
    ]


def mistake(shop: Shop, to: Writer) -> Story:
    nothing = Code(to.either("...", "undefined"))
    return [to.step("result = " + shop.in_turn(
        to.awaited("items.delete_all", shop.one({}, {"name": {"ne": ""}}, {"owner": nothing, "left": {"gte": 0}})),
        to.awaited("items.delete", shop.one("", None, "..")), to.awaited("items.delete", "b", dry_run=True),
        to.awaited("items.patch", "b", to.call("merge_patch", [{"op": "add", "path": "/paid", "value": True}])),
    ), is_mistake=True)]


def many(shop: Shop, to: Writer) -> Story:
    documents = to.either("[{'id': n} for n in range(1100)]", "Array.from({ length: 1100 }, (_, id) => ({ id }))")
    reads = [
        to.all_of(to.call("many.list", {}, **shop.some(0.5, limit=[1050], offset=[3], sort=["-id"]))),
        to.awaited("many.page"), to.awaited("many.paginate"), to.awaited("many.get_many", Code("ids")),
        to.awaited("many.patch_all", {"id": {"gte": 1}}, {"n": 1}), to.awaited("many.delete_all", {"n": 1}),
    ]
    adding = "ids = " + to.awaited("many.add_all", Code(documents))
    step = to.step("many = db.collection('many')", adding, f"result = [{', '.join(reads)}]")
    return [step, request("DELETE", "many")]


STORIES = {
    single_call: 80, other_read: 16, paginate: 4, several_reads: 4, update: 8, claim: 4, add_all: 8, transaction: 40,
    declaration: 10, follow: 5, lock: 3, queue: 5, optimistic_write: 2, mistake: 3, many: 1,
}
