"""Stories of calls with a random table of SQLModel. Much of what it tells SQL has no counterpart in a collection."""

from textwrap import indent

from generators.adopted import UNKNOWN_CLASS
from generators.languages import Code, Python
from generators.models import INSTANT
from generators.shop import Shop
from programs import Step, Story, request

# Each story has its own registry, since it defines the same tables again.
PREAMBLE = f"""
import sqlalchemy as sa
from sqlmodel import Field, Relationship, SQLModel
{UNKNOWN_CLASS}
class Base(SQLModel, registry=sa.orm.registry()):
    model_config = {{'arbitrary_types_allowed': True}}
class Buyer(Base, table=True):
    __tablename__ = 'users'
    id: str = Field(primary_key=True)
    email: str = ''
"""
# The type of a column, the options of its Field, and a value.
COLUMNS = {
    "note": ("Optional[str]", "default=None", "'x'"),
    "price": ("Decimal", "default=Decimal('9.90'), max_digits=8, decimal_places=2", "Decimal('0.10')"),
    "sent": ("Optional[datetime]", "default=None, sa_column_kwargs={'server_default': sa.func.now()}", INSTANT),
    "labels": ("list[str]", "default_factory=list, sa_column=sa.Column(sa.JSON)", "['a']"),
    "code": ("Optional[int]", "default=None, sa_column=sa.Column('order code', sa.Integer, unique=True)", "7"),
    "rank": ("int", "default=0, index=True, sa_column_kwargs={'onupdate': 1}", "3"),
    "file": ("Optional[Path]", "default=None", "Path('a.pdf')"),
}
EXCLUDED_COLUMNS = {
    "secret": ("str", "default='', exclude=True", "'hash'"),
    "vector": ("Optional[Vector]", "default=None, sa_type=sa.PickleType, exclude=True", "Vector([1])"),
    "raw": ("Optional[bytes]", "default=None, exclude=True", r"b'\xff'"),
    "cache": ("Any", "default=None, sa_type=sa.PickleType, exclude=True", "Vector([2])"),
    "vectors": ("list[Vector]", "default_factory=list, sa_type=sa.PickleType, exclude=True", "[Vector([3])]"),
}
CONSTRAINTS = [
    "sa.UniqueConstraint('email', 'total')",
    "sa.Index('i', sa.func.lower(sa.column('email')), unique=True)",
    "sa.Index('i', 'email', unique=True, sqlite_where=sa.text('total > 0'))",
    "sa.Index('i', sa.text('lower(email)'), 'total', unique=True)",
    "sa.CheckConstraint('total >= 0')",
    "sa.Index('i', sa.column('total').desc(), unique=True)",
    "sa.Index('i', sa.func.abs(sa.column('total')))",
]


def story(shop: Shop, to: Python) -> Story:
    excluded = shop.in_turn([], *([each] for each in EXCLUDED_COLUMNS.items()))
    columns = dict(shop.sample(list(COLUMNS.items()), 3) + excluded)
    lines = [
        "__tablename__ = 'orders'", f"__table_args__ = ({shop.in_turn(*CONSTRAINTS)},)",
        "id: str = Field(primary_key=True)", "email: str", "total: int = 0",
        "buyer_id: Optional[str] = Field(default=None, foreign_key='users.id')",
        "buyer: Optional[Buyer] = Relationship()",
        *(f"{name}: {type} = Field({options})" for name, (type, options, _) in columns.items()),
    ]
    definitions = Step("python", PREAMBLE + "class Order(Base, table=True):\n" + indent("\n".join(lines), "    "))

    def values() -> dict[str, Code]:
        return shop.some(0.6, **{name: [Code(value)] for name, (_, _, value) in columns.items()})

    def instance(id: str) -> Code:
        return to.call("Order", id=id, email=f"{id}@example.org", buyer_id="ada", **values())

    def step(call: str, *before: str) -> Step:
        return to.step("orders = db.collection('orders', model=Order)", *before, f"result = {call}")

    change = to.function("change(order)", ["order.total += 1", "return order"])
    work = to.function("work(tx)", [to.call("tx.put", Code("orders"), "c", instance("c"))])
    declaration = to.awaited("orders.schema", Code("Order"), **shop.level_options())
    return [
        definitions, step("coracle.json_schema(Order)" if shop.level == "none" else declaration),
        step(to.awaited("orders.add", instance("a"))), step(to.awaited("orders.add_all", [instance("b")])),
        step(f"{to.wait}db.transaction(work)", work), step(to.awaited("orders.update", "a", Code("change")), change),
        step(to.awaited("orders.patch", "a", {"total": 5} | values())), step(to.all_of("orders.list()")),
        step(to.awaited("orders.get", "a", join=["buyer"])), step("coracle.declarations(Order, Buyer)"),
        request("DELETE", "orders"), request("DELETE", "orders/schema/current"),
    ]
