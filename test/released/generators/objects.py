"""Stories of what programs do with the objects that a client returns: they copy, compare, cache and serialize them.
A story reads one object, whole or in part, and then tries each use in a step of its own."""

from itertools import product
from typing import Any

from generators.languages import Code, Writer
from generators.related_calls import step
from generators.shop import Shop
from programs import Step, Story, request

UNREAD = "unread"  # the default of each field that a read may leave out
TRIP_ID = 1

# `found` is what the call has returned, and `trip` is the document in it.
PYTHON_USES = [
    "copy.copy(found)", "copy.deepcopy(found)", "pickle.loads(pickle.dumps(found))", "found == copy.deepcopy(found)",
    "trip in [pickle.loads(pickle.dumps(trip))]", "bool(repr(found) and str(trip))",
]
DICT_USES = ["json.dumps(found, default=str)", "{**trip}", "type(trip).__name__", "sorted(trip['vessel'].items())"]
MODEL_USES = ["[isinstance(trip, Trip), isinstance(trip.vessel, Boat)]", "[trip.km, trip.vessel.name]"]
DATACLASS_USES = [
    "dataclasses.asdict(trip)", "json.dumps(found, default=dataclasses.asdict)", "dataclasses.astuple(trip.vessel)[0]",
    "dataclasses.replace(trip, km=1)", "dataclasses.replace(trip.vessel, name='Tern')",
    "dataclasses.asdict(copy.deepcopy(trip))", "[dataclasses.is_dataclass(trip), dataclasses.fields(trip)[0].name]",
    "[each.name for each in dataclasses.fields(trip.vessel)]",
    "['seats' in trip.vessel.__dataclass_fields__, list(trip.__dataclass_fields__)]",
]
PYDANTIC_USES = [
    "trip.dict()", "trip.json()", "trip.dict(exclude_unset=True)", "trip.copy(update={'km': 1})", "dict(trip.vessel)",
]
# The first line of a model's class, and the uses that it adds.
PYTHON_MODELS = {
    "@dataclasses.dataclass\nclass {}:": [*DATACLASS_USES, "vars(trip.vessel)"],
    "@dataclasses.dataclass(frozen=True)\nclass {}:": [*DATACLASS_USES, "len({trip, copy.copy(trip)})"],
    "@dataclasses.dataclass(slots=True)\nclass {}:": DATACLASS_USES,
    "class {}(pydantic.BaseModel):": PYDANTIC_USES,
}
# Unusual dataclasses for partly read boats: the decorator's options, further lines, and a use of the set `boats`.
UNUSUAL_BOATS = [
    ("frozen=True", ["model_config: Optional[str] = None"], "[each.name for each in boats]"),
    ("frozen=True", ["mark: UUID = dataclasses.field(default_factory=uuid4)"], "[each in boats for each in boats]"),
    ("frozen=True", ["seats: int = 0", "def __post_init__(self): built.append(self)"], "built[0].seats >= 0"),
    ("unsafe_hash=True", [
        "seats: int = 0", "def __setattr__(self, *pair): built.append(self); object.__setattr__(self, *pair)",
    ], "built[0].seats >= 0"),
]
JAVASCRIPT_USES = [
    "JSON.stringify(found)", "structuredClone(found)", "({ ...trip })", "Object.entries(trip.vessel)", "inspect(found)",
    "isDeepStrictEqual(found, structuredClone(found))", "Object.getPrototypeOf(trip) === Object.prototype",
    "Object.assign(trip, { km: 1 })", "delete trip.vessel.name",
]
# The fields that a read takes of the trip, and of its boat.
PARTS = list(product([{}, {"fields": ["km"]}], [{}, {"fields": "name"}]))


def read(shop: Shop, to: Writer, parts: tuple[dict[str, Any], dict[str, Any]], **options: Any) -> Step:
    of_trip, of_boat = parts
    options |= {"join": {"vessel": {"one": Code("boats"), "by": "boat", **of_boat}}, **of_trip}
    in_transaction = to.function("work(tx)", ["return " + to.awaited("tx.first", Code("trips"), {}, **options)])
    reads = [
        [f"found = {to.awaited('trips.first', {}, **options)}", "trip = found"],
        [f"found = {to.all_of(to.call('trips.list', {}, limit=2, **options))}", "trip = found[0]"],
        [f"found = {to.awaited('trips.page', {}, limit=2, **options)}", "trip = found.documents[0]"],
        [in_transaction, f"found = {to.wait}db.transaction(work)", "trip = found"],
    ]
    if not of_trip:  # `get` takes no fields.
        reads.append([f"found = {to.awaited('trips.get', TRIP_ID, **options)}", "trip = found"])
    return step(to, f"found = trip = {to.value(None)}", *shop.choice(reads), "result = found")


def steps_of(to: Writer, uses: list[str]) -> Story:
    return [Step(to.either("python", "javascript"), f"result = {use}") for use in uses]


def python_model(shop: Shop, to: Writer) -> Story:
    parts, (head, uses) = shop.in_turn(*product(PARTS[::-1], PYTHON_MODELS.items()))
    classes = Step("python", "\n".join([
        head.format("Boat"), "    name: str", f"    seats: Union[int, str] = '{UNREAD}'",
        head.format("Trip"), "    km: int", "    vessel: Boat", f"    boat: Union[int, str] = '{UNREAD}'",
    ]))
    return [classes, read(shop, to, parts, into=Code("Trip")), *steps_of(to, PYTHON_USES + MODEL_USES + uses)]


def python_unusual_model(shop: Shop, to: Writer) -> Story:
    options, lines, use = shop.in_turn(*UNUSUAL_BOATS)
    classes = Step("python", "\n".join([
        "from uuid import uuid4", "built = []",
        f"@dataclasses.dataclass({options})", "class Boat:", *(f"    {line}" for line in ["name: str", *lines]),
        "@dataclasses.dataclass", "class Fleet:", "    boats: frozenset[Boat]",
    ]))
    store = request("PUT", "fleets/north", body={"boats": [{"name": "Tern", "seats": 4}]})
    fields = ["boats.*.name", "boats.*.model_config"]
    found = to.awaited("db.collection('fleets').first", {}, fields=fields, into=Code("Fleet"))
    return [classes, store, step(to, f"boats = ({found}).boats", f"result = {use}")]


def python_dict(shop: Shop, to: Writer) -> Story:
    return [read(shop, to, shop.in_turn(*PARTS)), *steps_of(to, PYTHON_USES + DICT_USES)]


def python_error(shop: Shop, to: Writer) -> Story:
    """A pool of processes pickles the errors of its tasks."""
    call = shop.in_turn(
        to.awaited("trips.put", TRIP_ID, {"km": "far"}), to.awaited("trips.patch", TRIP_ID, {"km": 1}, if_revision=1),
    )
    catch = step(to, "found = None", f"try:\n    {call}\nexcept CoracleError as error:\n    found = error")
    copies = ["copy.copy(found)", "copy.deepcopy(found)", "pickle.loads(pickle.dumps(found))"]
    uses = [f"[(type(each).__name__, each.status, each.code, each.problem) for each in [{copy}]]" for copy in copies]
    return [catch, *steps_of(to, uses)]


def javascript_object(shop: Shop, to: Writer) -> Story:
    return [read(shop, to, shop.in_turn(*PARTS)), *steps_of(to, JAVASCRIPT_USES)]


PYTHON_STORIES = {
    python_model: len(PARTS) * len(PYTHON_MODELS), python_unusual_model: len(UNUSUAL_BOATS), python_dict: len(PARTS),
    python_error: 1,
}
JAVASCRIPT_STORIES = {javascript_object: 2 * len(PARTS)}
