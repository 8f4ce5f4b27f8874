"""Stories of upserts by a client that has had a response before. Only such a client knows the cluster's protocol
version, and so may choose another way than the releases did. harbour.py has the data."""

from itertools import product

from generators.languages import Code, Writer
from generators.related_calls import step
from generators.shop import Shop
from programs import Step, Story, request

SKUA = {"name": "Skua"}
BOAT_ID = 1


def informed_step(to: Writer, *lines: str) -> Step:
    return step(to, "users = db.collection('users')", to.awaited("boats.count"), *lines)


def three_calls(shop: Shop, to: Writer) -> Story:
    """The first call adds the document, and the second patches it. The third may pass the limit of its increment."""
    table, by = shop.in_turn(*product(["boats", "users"], ["id", "index", "no index"]))
    key = {"id": 40} if by == "id" else {"since": "2020-03-01T12:00:00Z"}
    update = shop.one({"seats": to.call("increment", 1, max=2)}, {"seats": to.call("increment", 1)}, {"seats": 5})
    upsert = to.awaited(f"{table}.upsert", key, create=SKUA | {"seats": 1}, update=update)
    call = informed_step(to, f"result = {upsert}")

    index = f"{table}/indexes/since"
    declare = request("PUT", index, {"unique": True}) if by == "index" else request("DELETE", index)
    clear = [request("DELETE", table, {name: value}) for name, value in key.items() if name != "id"]
    return [*clear, request("DELETE", f"{table}/40"), declare, call, call, call]


def passed_limit(shop: Shop, to: Writer) -> Story:
    """Even a token that only reads gets the increment's error."""
    update = {"seats": to.call("increment", 1, max=0)}
    return [informed_step(to, "result = " + to.awaited("boats.upsert", {"id": BOAT_ID}, create={}, update=update))]


def reused_arguments(shop: Shop, to: Writer) -> Story:
    """A call of JavaScript begins at once, so a loop may change its arguments for the next one."""
    lines = [
        "const key = {}, options = { create: {}, update: { points: 1 } }, calls = []",
        "for (key.nick of ['a', 'b']) { options.create.id = key.nick; calls.push(users.upsert(key, options)); }",
        "await Promise.allSettled(calls)",  # No call may outlast its step.
        "result = await Promise.all(calls)",
    ]
    return [informed_step(to, *lines)]


def order_of_fields(shop: Shop, to: Writer) -> Story:
    call = to.awaited("users.upsert", {"id": "new"}, create={"points": 1}, update={"points": 2})
    return [informed_step(to, f"result = list({call})")]


def rule_of_model(shop: Shop, to: Writer) -> Story:
    """Another client takes the last seat while the model checks the upsert's result."""
    model = Step("python", "\n".join([
        "@dataclasses.dataclass", "class Seats:", "    seats: int", "    def __post_init__(self):",
        "        if self.seats < 0: raise ValueError('sold out')", "        if pauses: pauses.pop()()",
    ]))
    boats = to.call("db.collection", "boats", model=Code("Seats"))
    take = to.awaited(f"{boats}.upsert", {"id": BOAT_ID}, create={}, update={"seats": to.call("increment", -1)})
    call = informed_step(to, "pauses = [meanwhile]", f"result = {take}")
    call.meanwhile = [request("PATCH", f"boats/{BOAT_ID}", body={"seats": 0})]
    return [model, request("PUT", f"boats/{BOAT_ID}", body=SKUA | {"seats": 1}), call]


PYTHON_STORIES = {three_calls: 6, passed_limit: 1, order_of_fields: 1, rule_of_model: 1}
JAVASCRIPT_STORIES = {three_calls: 6, passed_limit: 1, reused_arguments: 1}
