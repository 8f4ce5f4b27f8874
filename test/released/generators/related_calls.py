"""Stories of the clients' calls with serial ids, references, joins and migrations. harbour.py has their data."""

from generators import harbour
from generators.harbour import NUMBERS
from generators.languages import Code, Writer
from generators.shop import Shop
from programs import Step, Story, request

BOATS, TRIPS = Code("boats"), Code("trips")


def step(to: Writer, *lines: str) -> Step:
    return to.step("boats = db.collection('boats')", "trips = db.collection('trips')", *lines)


def write(shop: Shop, to: Writer) -> Story:
    (table, document), id, options = harbour.row(shop), shop.choice(NUMBERS), shop.some(0.5, timestamps=["keep"])
    boats, trips = harbour.condition(shop, "boats"), harbour.condition(shop, "trips")
    claim = to.awaited("trips.claim", trips, {"km": 7}, **options)
    return [step(to, "result = " + shop.in_turn(
        to.awaited(f"{table}.add", document), to.awaited(f"{table}.add_all", [document, {"id": 30}, document]),
        to.awaited(f"{table}.put", id, document, **options), to.awaited(f"{table}.patch", id, document, **options),
        to.awaited("boats.update", id, Code(to.either("lambda old: old", "(old) => old")), **options),
        to.awaited("boats.patch_all", boats, {"seats": 9}, **options), to.either(f"with_revision({claim})", claim),
        to.awaited("boats.delete", id), to.awaited("boats.delete_all", boats, **shop.some(0.7, atomic=[False])),
        to.awaited("trips.delete_all", trips, limit=2), to.awaited("db.collection('users').delete", "ada"),
    ))]


def read_call(shop: Shop, table: str) -> tuple[str, list[object], dict[str, object]]:
    """Returns a method that collections and transactions share, with its arguments and options."""
    chosen = shop.one({}, harbour.condition(shop, table), harbour.related_filter(shop, table))
    joined = {"join": harbour.join(shop, table)}
    return shop.one(
        ("get", [shop.choice(NUMBERS)], joined), ("first", [chosen], joined),
        ("list", [chosen], joined | shop.some(limit=[3])), ("count", [harbour.related_filter(shop, table)], {}),
    )


def read(shop: Shop, to: Writer) -> Story:
    table = shop.one("boats", "trips")
    method, values, options = read_call(shop, table)
    method = shop.one("list", "page", "paginate") if method == "list" else method
    call = to.call(f"{table}.{method}", *values, **options)
    return [step(to, "result = " + (to.all_of(call) if method == "list" else to.wait + call))]


def read_with_model(shop: Shop, to: Writer) -> Story:
    python = "Trip = dataclasses.make_dataclass('Trip', [('id', int), ('km', int), ('vessel', Optional[dict], None)])"
    model = "z.object({ id: serial(z.int()), since: defaultNow(z.date()) })"
    javascript = f"boats = db.collection('boats', {{ model: {model} }})"
    joined = {"vessel": {"one": BOATS, "by": "boat"}}
    call = to.awaited("trips.get", shop.choice(NUMBERS), join=joined, **to.either({"into": Code("Trip")}, {}))
    return [step(to, to.either(python, javascript), f"result = {call}")]


def transaction(shop: Shop, to: Writer) -> Story:
    table = shop.one("boats", "trips")
    method, values, options = read_call(shop, table)
    first = shop.one([], [to.note(to.awaited(f"tx.{method}", Code(table), *values, **options))])
    children = [to.call("tx.insert", TRIPS, harbour.trip(shop, 0.1) | {"boat": Code("boat['id']")}) for _ in range(3)]
    one_by_one = [to.note(to.wait + each) for each in children]
    together = to.either("await asyncio.gather({})", "await Promise.all([{}])").format(", ".join(children))
    writes = shop.in_turn(
        *(["boat = " + to.awaited("tx.insert", BOATS, harbour.boat(shop)), to.note("boat"), *rest]
          for rest in (one_by_one, [to.note(together)] if to.wait else [])),
        [to.call("tx.delete", BOATS, shop.choice(NUMBERS)), to.call("tx.patch", TRIPS, 1, harbour.trip(shop))],
    )
    run = to.awaited("db.transaction", Code("work"), **shop.some(timestamps=["keep"]))
    return [step(to, "result = []", to.function("work(tx)", [*first, *writes]), run)]


def upsert(shop: Shop, to: Writer) -> Story:
    """The second call finds the document of the first. Some names match several boats."""
    key = shop.one({"name": "Skua"}, {"name": "Skua"}, {"name": shop.choice(harbour.NAMES)}, {"id": shop.one(2, 40)})
    create, update = {"create": {"seats": 1}}, {"update": {"seats": to.call("increment", 1)}}
    options = shop.in_turn(create | update, create, update, {}, {"create": {}} | update)
    alone = [f"result = {to.awaited('boats.upsert', key, **options)}"]
    in_transaction = [
        to.function("work(tx)", ["return " + to.awaited("tx.upsert", BOATS, key, **options)]),
        f"result = {to.wait}db.transaction(work)",
    ]
    return [step(to, *shop.one(alone, in_transaction)), step(to, *alone)]


def upsert_by_index(shop: Shop, to: Writer) -> Story:
    key = {"email": shop.in_turn("ADA@example.org", "ada@example.org", "lee@example.org")}
    call = to.awaited("db.collection('users').upsert", key, create={"id": "lee"}, update={"points": 5})
    index = request("PUT", "users/indexes/email", {"unique": shop.one("true", "caseless")})
    return [index, step(to, f"result = {call}")]


def add_all_with_key(shop: Shop, to: Writer) -> Story:
    """`by` is an option of imports. JavaScript ignores it, and Python refuses it."""
    return [step(to, "result = " + to.awaited("boats.add_all", [harbour.boat(shop)], by="name"))]


def reference(shop: Shop, to: Writer) -> Story:
    field = shop.choice(list(harbour.REFERENCES))
    options = shop.some(0.7, on_delete=["refuse", "cascade", "null"]) | shop.some(dry_run=[True])
    call = shop.in_turn(to.call("reference", field, BOATS, **options), to.call("remove_reference", field))
    calls = [call, to.call("get_references")]
    return [*(step(to, f"result = {to.wait}trips.{each}") for each in calls), *harbour.refer(field)]


def migration(shop: Shop, to: Writer) -> Story:
    schema, way_back = harbour.migration(shop)
    call = to.awaited("boats.schema", schema, **shop.some(0.8, existing=["fill"]))
    return [step(to, f"result = {call}"), *read(shop, to), *way_back]


STORIES = {
    write: 11, read: 10, read_with_model: 1, transaction: 6, upsert: 2, upsert_by_index: 1, add_all_with_key: 1,
    reference: 2, migration: 1,
}
