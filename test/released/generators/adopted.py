"""Stories in which a Python model adopts a collection that another program has declared and filled. The stored form of
a field may differ from the model's own, and a validator may turn it into a class that JSON lacks."""

from itertools import product
from typing import Any, NamedTuple

from generators.languages import Code, Python
from generators.models import INSTANT, python_class
from generators.shop import TEXT, Shop
from programs import Step, Story, request

NUMBER, INTEGER = {"type": "number"}, {"type": "integer"}
PRICE = TEXT | {"pattern": r"^\d+\.\d\d$"}
PRICES = ["'20.90'", "Decimal('21.90')", "22.9"]
TIME = "2024-03-01T11:00:00.000Z"
UNKNOWN_CLASS = """
class Vector:
    def __init__(self, parts): self.parts = list(getattr(parts, 'parts', parts))
    def __repr__(self): return f'Vector({self.parts})'
"""


class Field(NamedTuple):
    name: str
    type: str
    rule: dict[str, Any]  # of the collection's schema
    stored: Any
    patches: list[str]
    conversion: str = ""  # a class that a validator calls with the value


def with_forms(name: str, type: str, patches: list[str], *forms: tuple[dict[str, Any], Any]) -> list[Field]:
    return [Field(name, type, rule, stored, patches) for rule, stored in forms]


def array_of(rule: dict[str, Any]) -> dict[str, Any]:
    return {"type": "array", "items": rule}


RETYPED = [
    *with_forms("price", "Decimal", PRICES, (PRICE, "19.90"), (NUMBER, 19.9),
                ({"type": ["string", "number"]}, "19.90")),
    *with_forms("fee", "Optional[Decimal]", [*PRICES, "None"], ({"anyOf": [PRICE, {"type": "null"}]}, "19.90")),
    *with_forms("rates", "list[Decimal]", [f"[{each}]" for each in PRICES], (array_of(PRICE), ["19.90"]),
                (array_of(NUMBER), [19.9])),
    *with_forms("taxes", "dict[str, Decimal]", [f"{{'vat': {each}}}" for each in PRICES],
                ({"type": "object", "additionalProperties": PRICE}, {"vat": "19.90"})),
    *with_forms("count", "int", ["'8'", "8", "8.0"], (TEXT, "7"), (NUMBER, 7)),
    *with_forms("weight", "float", ["'0.5'", "0.5", "2.0"], (TEXT, "1.5"), (INTEGER, 1)),
    *with_forms("paid", "bool", ["0", "False"], (INTEGER, 1)),
    *with_forms("sent", "datetime", [INSTANT, "'2024-03-02T12:00:00+01:00'", "1709290801"], (TEXT, TIME),
                (INTEGER, 1709290800)),
    *with_forms("day", "date", ["date(2024, 3, 2)", "'2024-03-02'"], (TEXT, "2024-03-01")),
    *with_forms("key", "UUID", ["UUID(int=7)", "UUID(int=7).hex"], (TEXT, "c" * 8 + "-cccc" * 3 + "-" + "c" * 12)),
    *with_forms("wait", "timedelta", ["timedelta(seconds=90)", "90"], (NUMBER, 60)),
]
CONVERTED = [
    Field("file", "Union[str, Path]", TEXT, "charts/firth.pdf", ["'a.pdf'", "Path('a.pdf')"], "Path"),
    Field("host", "Union[str, IPv4Address]", TEXT, "192.0.2.1", ["'192.0.2.2'"], "IPv4Address"),
    Field("share", "Any", TEXT, "1/3", ["'1/2'"], "Fraction"),
    Field("vector", "Any", array_of(NUMBER), [1, 2], ["[3]", "Vector([3])"], "Vector"),
    Field("amount", "Union[str, Decimal]", PRICE, "19.90", PRICES, "Decimal"),
]
FIELDS = RETYPED + CONVERTED


def story(shop: Shop, to: Python) -> Story:
    """The model has only one such field, since a value that it cannot read would hide the others."""
    field, is_pydantic = shop.in_turn(*product(FIELDS, [False, True]))
    rules = [f"self.{field.name} = {field.conversion}(self.{field.name})"] if field.conversion else []
    model = python_class("Order", ["id: str", "total: int", f"{field.name}: {field.type}"], rules, is_pydantic)

    def step(*lines: str) -> Step:
        return to.step("orders = db.collection('orders', model=Order)", *lines)

    def patch(value: Code) -> Step:
        changes = shop.one(*[{field.name: value}] * 2, [{"op": "replace", "path": f"/{field.name}", "value": value}])
        work = to.function("work(tx)", [to.call("tx.patch", Code("orders"), "a", changes)])
        return step(*shop.one(
            *[["result = " + to.awaited("orders.patch", "a", changes)]] * 2,
            ["result = " + to.awaited("orders.patch_all", {"id": "a"}, changes)],
            [work, f"{to.wait}db.transaction(work)"],
        ))

    schema = {"properties": {"total": INTEGER, field.name: field.rule}}
    declaration = [request("PUT", "orders/schema/current", shop.level_options(), schema)] * (shop.level != "none")
    change = to.function("change(order)", ["order.total += 1", "return order"])
    return [
        Step("python", UNKNOWN_CLASS + model), *declaration,
        request("PUT", "orders/a", body={"total": 1, field.name: field.stored}),
        step(change, "result = " + to.awaited("orders.update", "a", Code("change"))),
        *(patch(Code(value)) for value in field.patches),
        step("result = " + to.awaited("orders.put", "a", to.awaited("orders.get", "a"))),
        request("DELETE", "orders"), request("DELETE", "orders/schema/current"),
    ]
