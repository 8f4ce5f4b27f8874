"""The data of all programs: a shop's documents, schemas, filters and patches. Values come from short lists, so that
filters meet their bounds, and writes collide."""

import copy
import random
from typing import Any

from programs import Story, request, to_lines, to_word

NDJSON = {"Content-Type": "application/x-ndjson"}
IDS = ["a", "b", "c", "d", "e", "f", "B", "7", "10", "é +%1"]
TIMES_TO_LIVE = [200_000, 500_000]
VALUES: dict[str, list[Any]] = {
    "name": ["Oar", "oar", "Red oars", "Café boat", "small boats", "Sail, \"big\"", "=1+1", "Wi-Fi", "a&b c", "150"],
    "price": [0, 0.1, 0.2, 5, 12.5, 19.99, 80, -3, 1200],
    "left": [0, 1, 2, 3, 10, -1],
    "status": ["open", "paid", "done"],
    "paid": [True, False],
    "note": [None, "", "for a small boat", "two\nlines", " spaced ", "東京 🚣"],
    "due": ["2024-03-01", "2024-02-29", "2023-12-31", "2024-03-15"],
    "seen": ["2024-03-01T11:00:00.000Z", "2024-02-29T23:30:00.250Z", "2024-03-31T22:15:09.999Z"],
    "owner": ["ada", "bob", "eve"],
    "tags": [[], ["sale"], ["wood", "sale"], ["new", "wood", "new"]],
    "address": [{"city": "Rye", "zip": "01067"}, {"city": "Ulm"}, {"city": "rye", "zip": "80331"}],
    "lines": [[], [{"sku": "a", "n": 1}], [{"sku": "b", "n": 2}, {"sku": "a", "n": 3}]],
}
NESTED = {"address.city": ["Rye", "Ulm"], "lines.*.sku": ["a", "b"], "lines.*.n": [1, 2, 3], "tags.0": ["sale", "new"]}
SCALARS = ["name", "price", "left", "status", "paid", "note", "due", "seen", "owner"]
ODD_VALUES = [
    ("price", "19.90"), ("price", 100_000), ("price", 100_001), ("price", -4), ("left", 2.5), ("left", 2.0),
    ("left", 12345678901234567890), ("status", "opne"), ("colour", "red"), ("name", ""), ("name", None), ("paid", 1),
    ("name", "é" * 20), ("name", "x" * 21), ("seen", "2024-03-01T12:00:00+01:00"), ("seen", "2024-03-01T12:00:00"),
    ("seen", "2024-03-01T12:00:00.123956-03:30"), ("due", "2023-02-29"), ("tags", list("abcd")),
    ("tags", list("abcde")), ("owner", "Ada"), ("address", {}), ("lines", [{"sku": "a", "n": 0}]), ("price", 0.001),
]
TEXT = {"type": "string"}
PROPERTIES = {
    "name": TEXT | {"minLength": 1, "maxLength": 20},
    "price": {"type": "number", "minimum": -3, "maximum": 100_000, "multipleOf": 0.01},
    "left": {"type": "integer", "default": 3},
    "status": {"enum": VALUES["status"], "default": "open"},
    "paid": {"type": "boolean"},
    "note": {"type": ["string", "null"]},
    "due": TEXT | {"format": "date"},
    "seen": TEXT | {"format": "date-time"},
    "owner": TEXT | {"pattern": "^[a-z]+$"},
    "tags": {"type": "array", "items": TEXT, "maxItems": 4, "default": []},
    "address": {"type": "object", "properties": {"city": TEXT, "zip": TEXT}, "required": ["city"]},
    "lines": {"type": "array", "items": {"$ref": "#/$defs/line"}},
}
LINE = {"type": "object", "properties": {"sku": TEXT, "n": {"type": "integer", "exclusiveMinimum": 0, "default": 1}}}
USERS = [{"id": "ada", "email": "ada@example.org"}, {"id": "bob", "email": "Bob@example.org"}, {"id": 7}]
INDEXES = ["price", "name", "status,left", "tags", "lines.*.sku", "seen", "owner,price", "*"]
WORDS = ["oar", "boat", "small boats", "cafe", '"red oars"', "wifi", "sma", "OAR sail"]


class Shop(random.Random):
    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        self.turn = 0  # how often this program and those before it have had the current story
        self.level = "none"
        self.access = "open"
        self.stock = [{"id": each, **self.document(odd=0)} for each in IDS[1:]]

    def one(self, *choices: Any) -> Any:
        return choices[int(self.random() * len(choices))]

    def in_turn(self, *choices: Any) -> Any:
        """Chooses for a rare story, where chance would leave out some choices in all of CI's programs."""
        return choices[self.turn % len(choices)]

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def some(self, probability: float = 0.3, /, **choices: list[Any]) -> dict[str, Any]:
        """Returns some of the options, each with one of its values."""
        return {name: self.choice(values) for name, values in choices.items() if self.chance(probability)}

    # ---- Declarations

    def schema(self) -> dict[str, Any]:
        schema = {"type": "object", "properties": PROPERTIES, "required": ["name"], "$defs": {"line": LINE}}
        schema = copy.deepcopy(schema)
        if self.level == "table":
            schema["required"].append("note")
            for event in ("created", "updated"):
                schema["properties"][event] = {"type": ["string", "null"], "format": "date-time", "x-timestamp": event}
        return schema

    def changed_schema(self) -> dict[str, Any]:
        schema = self.schema()
        schema["properties"] |= self.one(
            {}, {"urgent": {"type": "boolean", "default": False}}, {"rank": {"default": 1}},
            {"name": TEXT | {"maxLength": 5}}, {"note": TEXT | {"nullable": True}}, {"left": {"type": "whole"}},
            {"tags": {"type": "array", "uniqueItems": True}}, {"price": {"type": "number", "exclusiveMaximum": 80}},
            {"status": {"anyOf": [{"const": "open"}, {"const": "paid"}]}}, {"owner": TEXT | {"not": {"const": "eve"}}},
        )
        return schema

    def level_options(self) -> dict[str, bool]:
        return {self.level: True} if self.level in ("strict", "table") else {}

    def setup(self) -> Story:
        steps = [
            request("POST", "users", body=to_lines(USERS), headers=NDJSON),
            request("PUT", "users/indexes/email", {"unique": self.one("true", "caseless")}),
            request("PUT", "private/a", body={"name": "hidden from limited tokens"}),
            request("PUT", "items/search/current", body={"fields": {"name": 3, "note": 1}, "language": "english"}),
            *(request("PUT", f"items/indexes/{each}") for each in self.sample(INDEXES, self.one(0, 2, 5))),
        ]
        if self.level != "none":
            steps.append(request("PUT", "items/schema/current", self.level_options(), self.schema()))
        return [
            *steps,
            request("POST", "items", body=to_lines(self.stock[3:]), headers=NDJSON),
            request("POST", "items", {"expires_in": 900_000}, to_lines(self.stock[:3]), NDJSON),
        ]

    def many(self) -> Story:
        """Fills a collection beyond one page and one batch."""
        documents = [{"id": number, "n": number % 7} for number in range(1100)]
        return [request("POST", "many", body=to_lines(documents), headers=NDJSON | {"Prefer": "return=minimal"})]

    # ---- Writes

    def id(self) -> str:
        return self.choice(IDS)

    def document(self, odd: float = 0.2) -> dict[str, Any]:
        document = {"name": self.choice(VALUES["name"]), **self.some(0.75, **VALUES)}
        return document | dict([self.choice(ODD_VALUES)] if self.chance(odd) else [])

    def merge_patch(self) -> dict[str, Any]:
        patch = {name: self.one(None, *VALUES[name]) for name in self.sample(list(VALUES), self.one(1, 2, 3))}
        return patch | self.one({}, {}, {}, {}, {"address": {"zip": None}}, dict([self.choice(ODD_VALUES)]))

    def operation(self) -> dict[str, Any]:
        name = self.choice(list(VALUES))
        bounds = self.some(0.4, min=[0, 1], max=[3, 4], **{"from": [0, 2]})
        return self.one(
            {"op": self.one("add", "replace", "test"), "path": f"/{name}", "value": self.choice(VALUES[name])},
            {"op": "remove", "path": self.one(f"/{name}", "/tags/0")},
            {"op": "add", "path": self.one("/tags/-", "/tags/0", "/tags/1"), "value": "x"},
            {"op": self.one("copy", "move"), "from": "/owner", "path": "/note"},
            {"op": "increment", "path": "/left", "value": self.one(1, -1), **bounds},
            {"op": "increment", "path": self.one("/price", "/stats/n"), "value": 0.1, "from": 0, "parents": True},
            {"op": self.one("include", "exclude"), "path": "/tags", "value": self.one("sale", "new")},
        )

    def patch(self) -> Any:
        return self.merge_patch() if self.chance(0.5) else [self.operation() for _ in range(self.one(1, 1, 2))]

    def expiry(self) -> dict[str, Any]:
        given = {"expires_in": self.choice(TIMES_TO_LIVE)}
        return self.one({}, {}, {}, given, given | {"renew": False}, {"expires_in": "keep"})

    # ---- Queries

    def condition(self) -> tuple[str, str, Any]:
        name = self.choice([*SCALARS, *NESTED, "id"])
        values = (VALUES | NESTED | {"id": [*IDS, 7]})[name]
        ordered = self.one("price", "left", "due", "seen", "name")
        comparison = (ordered, self.one("lt", "lte", "gt", "gte"), self.choice(VALUES[ordered]))
        of_text = self.one("prefix", "startsWith", "endsWith", "eqCaseless", "contains", "notContains")
        return self.one(
            comparison, comparison,
            (name, self.one("eq", "eq", "ne"), self.choice(values)),
            (name, self.one("in", "notIn"), self.sample(values, 2)),
            (self.one(name, "note"), self.one("exists", "isNull"), self.chance(0.5)),
            ("name", of_text, self.one("oar", "OAR", "O", "s", "cafe", "Boat")),
            ("tags", self.one("contains", "notContains"), self.one("sale", "new")),
            self.one(
                ("tags", "containsAny", ["new", "sale"]), ("name", "inCaseless", ["OAR", "wi-fi"]), ("name", "eq", 150),
                ("seen", "gte", "2024-03"), ("seen", "lt", "2024-03-01T12:00:00+02:00"),
            ),
        )

    def where(self) -> str:
        name, operator, value = self.condition()
        return f"{name}:{operator}={to_word(value)}"

    def mistaken_where(self) -> str:
        return self.one("name:ne=", "stauts:ne=open", "status:ne=opne", "seen:lt=3/1/2020", "lines.sku:ne=a", "id:no=1")

    def filter(self) -> dict[str, Any]:
        if self.chance(0.2):
            both = [self.filter(), self.filter()]
            element = {"lines": {"any": {"sku": "a", "n": {"gt": 1}}}}
            whole = {"tags": {"eq": self.choice(VALUES["tags"])}}
            return self.one({"$or": both}, {"$and": both}, {"$not": both[0]}, both[0] | both[1], element, whole)
        name, operator, value = self.condition()
        return {name: value if operator == "eq" else {operator: value}}

    def order(self) -> dict[str, Any]:
        fields = [self.one("", "-") + name for name in self.sample([*SCALARS, "id", "address.city"], self.one(1, 2))]
        caseless = {"sort": [self.one("name", "-name")], "collation": "caseless"}
        return self.one({}, {"sort": fields}, {"sort": fields}, caseless)

    def fields(self) -> list[str]:
        return self.sample([*VALUES, "id", "address.city", "lines.*.n"], self.one(1, 2, 3))

    def search(self) -> dict[str, Any]:
        return {"q": self.choice(WORDS), **self.some(0.5, search=[["name"], ["note"]])} if self.chance(0.2) else {}

    def ranked(self) -> dict[str, Any]:
        return {"match": self.choice(WORDS), **self.some(0.6, words=["all", "any", "typing"])}

    def grouping(self) -> dict[str, Any]:
        groups = self.one(
            {"sum": "price"}, {"group": self.choice([*SCALARS, "tags", "seen:7", ["status", "paid"]])},
            {"group": "status", "sort": "-count", "limit": 2}, {"group": "price", "buckets": [0, 5, 80]},
        )
        return groups | self.some(0.4, sum=["price", ["left", "price"]], avg=["price", "left"], min=["name", "price"],
                                  max=["seen", "left"])
