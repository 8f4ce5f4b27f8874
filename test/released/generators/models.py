"""Stories of calls with a random model: a dataclass, or a model of pydantic or zod. Its collection is `orders`."""

from textwrap import indent
from typing import NamedTuple

from generators.languages import Code, Writer
from generators.shop import Shop
from programs import Step, Story, request


class Field(NamedTuple):
    type: str
    values: list[str]  # In Python, the first is the default.


INSTANT = "datetime.fromisoformat('2024-03-01T12:00:00.123456+01:00')"
PYTHON_FIELDS = {
    "total": Field("int", ["100", "50", "200"]),
    "paid": Field("int", ["0", "50", "100", "200"]),
    "email": Field("str", ["''", "'Ada@Example.org'", "'bob@example.org'"]),
    "private": Field("bool", ["False", "True"]),
    "lines": Field("list[Line]", ["[]", "[Line(n=2)]", "[Line(n=1), Line(n=3)]"]),
    "price": Field("Decimal", ["Decimal('9.90')", "Decimal('0.1')", "Decimal('12345678901234567.89')"]),
    "weight": Field("float", ["1.0", "0.25", "3"]),
    "note": Field("Optional[str]", ["'none yet'", "None", "''"]),
    "day": Field("Optional[date]", ["None", "date(2024, 2, 29)"]),
    "sent": Field("Optional[datetime]", ["None", INSTANT]),
    "hour": Field("time", ["time(9)", "time(17, 30, 5)"]),
    "key": Field("Optional[UUID]", ["None", "UUID(int=7)"]),
    "size": Field("Size", ["Size.SMALL", "Size.LARGE"]),
    "kind": Field("Literal['web', 'shop']", ["'web'", "'shop'"]),
    "code": Field("Union[int, str]", ["0", "'x'", "7"]),
    "labels": Field("set[str]", ["set()", "{'b', 'a'}"]),
    "place": Field("tuple[int, int]", ["(0, 0)", "(1, 2)"]),
    "days": Field("dict[str, date]", ["{}", "{'a': date(2024, 1, 1)}"]),
    "gift": Field("Optional[Line]", ["None", "Line(n=4)"]),
}
ZOD_FIELDS = {
    "total": Field("z.int()", ["100", "50"]),
    "paid": Field("z.number().min(0).default(0)", ["0", "50.5", "100", "undefined"]),
    "email": Field("z.string().trim().toLowerCase().optional()", ["' Ada@Example.org'", "'bob@example.org'"]),
    "private": Field("z.boolean().default(true)", ["true", "false"]),
    "lines": Field("z.array(Line).default([])", ["[]", "[{}]", "[{ n: 2, at: new Date(0) }]"]),
    "note": Field("z.string().nullable().default('none yet')", ["null", "''", "'x'"]),
    "sent": Field("z.date().optional()", ["new Date('2024-03-01T11:00Z')", "'2024-03-01T11:00:00.000Z'"]),
    "until": Field("z.coerce.date().nullish()", ["null", "new Date(86400000)"]),
    "day": Field("z.iso.date().optional()", ["'2024-02-29'"]),
    "size": Field("z.enum(['s', 'l']).default('s')", ["'l'", "'s'", "'xl'"]),
    "code": Field("z.union([z.int(), z.string()]).optional()", ["7", "'7'"]),
    "days": Field("z.record(z.string(), z.date()).optional()", ["{}", "{ a: new Date(0) }"]),
    "gift": Field("Line.optional()", ["{}", "{ n: 4, at: new Date(0) }"]),
    "made": Field("z.date().default(() => new Date(5000))", ["new Date(0)"]),
    "weight": Field("z.number().refine((n) => n > 0).default(() => 1)", ["2", "-1"]),
}
COMMON_FIELDS_N = 5  # Every model has the first fields, which the validators use.
# The validators derive, normalise, cap, mask and refuse. Some bring a field of their own.
VALIDATORS = [
    ("owed: int = 0", "self.owed = self.total - self.paid"),
    ("pieces: int = 0", "self.pieces = sum(line.n for line in self.lines)"),
    ("status: str = 'open'", "if self.paid >= self.total: self.status = 'paid'"),
    ("most: int = 0", "self.most = max(self.most, self.paid)"),
    ("", "self.email = self.email.lower()"),
    ("", "self.paid = min(self.paid, self.total)"),
    ("", "if self.private: self.email = '***'"),
    ("", "if self.paid > 3 * self.total: raise ValueError('too much')"),
]


def python_class(name: str, fields: list[str], rules: list[str], is_pydantic: bool) -> str:
    if is_pydantic:
        head, method = f"class {name}(pydantic.BaseModel):", ["@validator", "def rules(self):"]
    else:
        head, method = f"@dataclasses.dataclass\nclass {name}:", ["def __post_init__(self):"]
    lines = [*filter(None, fields), *(method if rules else []), *(f"    {rule}" for rule in rules)]
    return head + "\n" + indent("\n".join(lines), "    ")


class Model:
    def __init__(self, shop: Shop, to: Writer) -> None:
        self.shop, self.to = shop, to
        fields = list(to.either(PYTHON_FIELDS, ZOD_FIELDS).items())
        self.fields = dict(fields[:COMMON_FIELDS_N] + shop.sample(fields[COMMON_FIELDS_N:], 5))
        self.is_pydantic = shop.chance(0.3 if shop.level == "none" else 0.7)
        self.has_option = to.either(True, shop.chance(0.7))  # A JavaScript program may only parse and declare.
        self.definitions = to.either(self.python_classes, self.zod_objects)()

    def python_classes(self) -> Step:
        shop, fields = self.shop, ["id: Optional[str] = None"]
        for name, (type, (default, *_)) in self.fields.items():
            if type.startswith(("list", "set", "dict")):
                function = "pydantic.Field" if self.is_pydantic else "dataclasses.field"
                default = f"{function}(default_factory={type.partition('[')[0]})"
            fields.append(f"{name}: {type} = {default}")
        if self.is_pydantic:
            fields.append(f"vat_id: str = pydantic.Field('x', {shop.one('exclude=True', 'alias=' + repr('vatId'))})")
            if shop.level == "table":
                fields += ["created: coracle.CreatedAt = None", "updated: coracle.UpdatedAt = None"]
        validators = [each for each in VALIDATORS if shop.chance(0.35)]
        fields += [each[0] for each in validators]
        line_rules = shop.one([], ["self.amount = 5 * self.n"])
        return Step("python", "\n".join([
            "Size = enum.Enum('Size', {'SMALL': 's', 'LARGE': 'l'})",
            python_class("Line", ["n: int = 1", "amount: int = 0"], line_rules, self.is_pydantic),
            python_class("Order", fields, [each[1] for each in validators], self.is_pydantic),
        ]))

    def zod_objects(self) -> Step:
        fields = [f"{name}: {field.type}" for name, field in self.fields.items()]
        if self.shop.level == "table":
            fields += ["created: createdAt(z.date())", "updated: updatedAt(z.date())"]
        line = "Line = z.object({ n: z.int().default(1), at: z.date().optional() })"
        return Step("javascript", f"{line};\nOrder = z.object({{ {', '.join(fields)} }})")

    def values(self, probability: float) -> dict[str, Code]:
        chosen = self.shop.some(probability, **{name: field.values for name, field in self.fields.items()})
        return {name: Code(value) for name, value in chosen.items()}

    def changes(self) -> dict[str, Code]:
        return {"total": Code(200)} | self.values(0.15)

    def instance(self, **given: str) -> Code:
        values = {"total": 100} | self.values(0.5) | given
        parsed = self.shop.one("{}", "{}", "Order.parse({})").format(self.to.value(values))
        return Code(self.to.either(self.to.call("Order", **values), parsed))

    def step(self, *lines: str) -> Step:
        options = {"model": Code("Order")} if self.has_option else {}
        return self.to.step("orders = " + self.to.call("db.collection", "orders", **options), *lines)

    def change(self) -> list[str]:
        """Returns statements that change `order`."""
        add_line = self.to.either("order.lines.append(Line(n=2))", "order.lines?.push({ n: 2 })")
        usual = self.shop.one("order.paid += 50", "order.paid += 100", add_line, "order.total = 50")
        return [usual, *(f"order.{name} = {value}" for name, value in self.values(0.15).items())]

    def use(self) -> Step:
        shop, to, id, orders = self.shop, self.to, self.shop.one("a", "b"), Code("orders")
        update = [
            to.function("change(order)", [*self.change(), "return order"]),
            "result = " + to.awaited("orders.update", id, Code("change")),
        ]
        write = shop.one(
            ["order = " + to.awaited("tx.get", orders, id), *self.change(), f"tx.put(orders, '{id}', order)"],
            [to.call("tx.add", orders, self.instance(id="t"))], [to.call("tx.patch", orders, id, self.changes())],
        )
        transaction = [
            to.function("work(tx)", [*write, "return " + to.awaited("tx.list", orders)]),
            f"result = {to.wait}db.transaction(work)",
        ]
        call = ["result = " + shop.one(
            to.awaited("orders.put", id, self.instance()), to.awaited("orders.add", self.instance()),
            to.awaited("orders.patch", id, self.changes()), to.awaited("orders.get_many", [id, "z"]),
            to.all_of(to.call("orders.list", self.values(0.1), sort="-total")), to.awaited("orders.get", id),
            to.awaited(f"orders.{shop.one('page', 'first', 'paginate')}", {}, **shop.some(fields=[["total", "lines"]])),
            to.awaited("orders.patch_all", {"total": 100}, self.changes()),
            to.awaited("items.get", "e", expand={"lines.*.sku": orders}),
        )]
        return self.step(*shop.one(update, update, transaction, call, call, call))

    def story(self) -> Story:
        shop, to, steps = self.shop, self.to, []
        if shop.level != "none" and to.either(self.is_pydantic, True):
            steps.append(self.step("result = " + to.awaited("orders.schema", Code("Order"), **shop.level_options())))
        documents = [self.instance(id="a"), self.instance(id="b")]
        steps.append(self.step("result = " + to.awaited("orders.add_all", documents)))
        # Another version of the application has stored more fields, or fewer.
        steps.append(request("PATCH", "orders/b", body=shop.one({"newer": 1}, {"paid": None}, {"total": 50})))
        return [self.definitions, *steps, *(self.use() for _ in range(8)),
                request("DELETE", "orders"), request("DELETE", "orders/schema/current")]
