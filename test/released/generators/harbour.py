"""The data of the programs with relations: two tables with serial ids, and references among them and to `users`.
The ids have one and two digits, so their order as text differs from their order as numbers."""

from typing import Any

from generators.shop import NDJSON, TEXT, USERS, Shop
from programs import Story, request, to_lines

NUMBERS = [1, 2, 3, 10, 11, 20]
NAMES = ["Ada", "Tern", "tern", "Gull"]
SERIAL = {"type": "integer", "x-serial": True}
TIME = {"type": ["string", "null"], "format": "date-time"}
BOAT = {
    "id": SERIAL, "name": TEXT, "seats": {"type": "integer", "default": 2}, "open": {"type": "boolean"},
    "since": TIME | {"x-timestamp": "default"}, "updated": TIME | {"x-timestamp": "updated"},
}
TRIP = {
    "id": SERIAL, "boat": {"type": "integer"}, "spare": {"type": ["integer", "null"]}, "km": {"type": "integer"},
    "skipper": {"type": ["string", "integer"]}, "crew": {"type": "array"},
}
REFERENCES = {"boat": ("boats", "cascade"), "spare": ("boats", "null"), "skipper": ("users", "refuse")}


def boat(shop: Shop) -> dict[str, Any]:
    return {"name": shop.choice(NAMES), **shop.some(0.5, seats=[1, 4], open=[True], since=["2024-03-01T11:00:00Z"])}


def trip(shop: Shop, odd: float = 0.2) -> dict[str, Any]:
    rest = shop.some(0.6, spare=[None, *NUMBERS], skipper=["ada", 7, "7"], crew=[[], ["bob", "nobody", 7]])
    orphan = shop.one({"boat": 99}, {"skipper": "eve"}) if shop.chance(odd) else {}
    return {"boat": shop.choice(NUMBERS[:4]), "km": shop.one(5, 10, 30), **rest, **orphan}


def row(shop: Shop) -> tuple[str, dict[str, Any]]:
    """Returns a table, and a document for it."""
    return shop.one(("boats", boat(shop)), ("trips", trip(shop)))


def declare(table: str, fields: dict[str, Any]) -> Story:
    return [request("PUT", f"{table}/schema/current", {"table": True, "existing": "fill"}, {"properties": fields})]


def refer(field: str) -> Story:
    return [request("PUT", f"trips/references/{field}", dict(zip(["to", "on_delete"], REFERENCES[field])))]


def setup(shop: Shop) -> Story:
    return [
        *declare("boats", BOAT), *declare("trips", TRIP),
        request("POST", "users", body=to_lines(USERS), headers=NDJSON),
        *(step for field in REFERENCES for step in refer(field)),
        request("POST", "boats", body=to_lines([{"id": id, **boat(shop)} for id in NUMBERS]), headers=NDJSON),
        request("POST", "trips", body=to_lines([{"id": id, **trip(shop, 0)} for id in range(1, 13)]), headers=NDJSON),
    ]


def migration(shop: Shop) -> tuple[dict[str, Any], Story]:
    """Returns a schema of the boats that renames or removes a field, and the steps that bring the old fields back."""
    def renamed(fields: dict[str, Any], old: str, new: str) -> dict[str, Any]:
        return {name: rule for name, rule in fields.items() if name != old} | {new: TEXT | {"x-renamed-from": old}}

    titled = renamed(BOAT, "name", "title")
    fewer = {name: rule for name, rule in BOAT.items() if name != "seats"}
    return shop.one(
        ({"properties": titled}, declare("boats", renamed(titled, "title", "name"))),
        ({"properties": fewer, "x-removed": ["seats"]}, declare("boats", BOAT)),
    )


def condition(shop: Shop, table: str) -> dict[str, Any]:
    of_boats = [{"name": shop.choice(NAMES)}, {"seats": {"gte": 2}}]
    of_trips = [{"km": {"lt": 30}}, {"boat": shop.choice(NUMBERS)}]
    return shop.one({"id": {"gt": shop.one(0, 2)}}, *(of_boats if table == "boats" else of_trips))


def related_filter(shop: Shop, table: str) -> dict[str, Any]:
    kind, other = ("many", "trips") if table == "boats" else ("one", "boats")
    inner = related_filter(shop, other) if shop.chance(0.2) else condition(shop, other)
    has = {"$has": {kind: other, "by": shop.one("boat", "spare"), **shop.some(0.7, filter=[inner])}}
    return shop.one(has, has, {"$not": has}, {"$or": [has, condition(shop, table)]}, has | condition(shop, table))


def join(shop: Shop, table: str) -> dict[str, Any]:
    other = "trips" if table == "boats" else "boats"
    part = {"by": shop.one("boat", "spare"), **shop.some(filter=[condition(shop, other)])}
    shown = shop.some(fields=["km" if other == "trips" else "name"])
    shown |= {"join": join(shop, other)} if shop.chance(0.2) else {}
    if table == "trips":
        user = {"one": "users", "by": shop.one("skipper", "crew.*")}
        return {"vessel": {"one": other, **part, **shown}} | shop.some(0.5, user=[user])
    order = shop.some(0.5, sort=["-km", "boat,-id"])
    return shop.one(
        {"all": {"many": other, **part, **shown, **order, **shop.some(limit=[1, 2])}},
        {"best": {"first": other, **part, **shown, **order}, "size": {"count": other, **part}},
    )
