"""Writes random programs that define a model and two instances of it. The same seed gives the same program.

The models have the features of pydantic's manual, for the version that is installed. Every fourth is a dataclass."""

import random
import sys
import types
from typing import Callable, NamedTuple

import pydantic

IS_NEW = pydantic.VERSION >= "2"

PRELUDE = '''
import pydantic
from pydantic import *
import dataclasses, enum, typing
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, Optional, TypeVar, Union
from uuid import UUID
from typing_extensions import TypedDict

Level = enum.IntEnum("Level", "LOW HIGH")
Colour = enum.Enum("Colour", {"RED": "red", "BLUE": "blue"})
Size = enum.Enum("Size", {"S": 1, "L": 2})
Day = NewType("Day", date)
T = TypeVar("T")
EAST = timezone(timedelta(hours=2))

def camel(name):
    return name.title().replace("_", "")

def make(cls, **values):
    """The values are valid already, and a validator must not convert them again."""
    if dataclasses.is_dataclass(cls):
        return cls(**values)
    return getattr(cls, "model_construct" if hasattr(cls, "model_construct") else "construct")(**values)

@dataclasses.dataclass
class Box(Generic[T]):
    content: T

class Span(NamedTuple):
    start: date
    days: int

class Note(TypedDict):
    written_at: datetime
'''
NEW_PRELUDE = '''
Cents = Annotated[Decimal, PlainSerializer(lambda v: int(v * 100), when_used="json"),
                  BeforeValidator(lambda v: Decimal(v) / 100 if isinstance(v, int) else v)]
AlwaysCents = Annotated[Decimal, PlainSerializer(lambda v: int(v * 100), when_used="json"),
                        BeforeValidator(lambda v: Decimal(str(v)) / 100)]
Percent = Annotated[float, PlainSerializer(lambda v: f"{v * 100}%", when_used="json"),
                    BeforeValidator(lambda v: float(v[:-1]) / 100)]
Seconds = Annotated[datetime, PlainSerializer(lambda v: int(v.timestamp()), when_used="json")]
German = Annotated[datetime, PlainSerializer(lambda v: v.strftime("%d.%m.%Y %H:%M"), when_used="json"),
                   BeforeValidator(lambda v: datetime.strptime(v, "%d.%m.%Y %H:%M"))]
Joined = Annotated[list[str], PlainSerializer(",".join), BeforeValidator(lambda v: v.split(","))]
Lower = Annotated[str, AfterValidator(str.lower)]
Wrapped = Annotated[int, WrapSerializer(lambda v, inner: {"n": inner(v)}),
                    WrapValidator(lambda v, inner: inner(v["n"]))]

class Page(BaseModel, Generic[T]):
    first_item: T = Field(serialization_alias="firstItem")

class Frozen(BaseModel, frozen=True):
    the_day: date
'''

TIMES = ["datetime(2026, 6, 1, 14, tzinfo=EAST)", "datetime(1999, 12, 31, 23, 59, 59, 123456, tzinfo=timezone.utc)"]
DAYS = ["date(2026, 6, 1)", "date(1970, 1, 1)"]
PRICES = ["Decimal('20')", "Decimal('19.99')", "Decimal('0')", "Decimal('-3.50')"]
KEYS = {
    "str": ["''", "'5'", "'a.b'", "'Ünï \\n'", "'null'"], "int": ["0", "-7", "2 ** 70"], "date": DAYS,
    "Level": ["Level.LOW", "Level.HIGH"], "Colour": ["Colour.RED", "Colour.BLUE"], "UUID": ["UUID(int=5)"],
    "bool": ["True", "False"], "Size": ["Size.S", "Size.L"], "float": ["0.1", "2.0", "1e22"],
}
PLAIN = {
    **KEYS, "datetime": [*TIMES, "datetime(2026, 6, 1, 0, 0, 0, 1)"], "Day": DAYS, "Literal[1, 'a']": ["1", "'a'"],
    "Decimal": [*PRICES, "Decimal('0.10000000000000000001')", "Decimal('1E+3')"],
    "Any": ["None", "1", "'x'", "[1, {'a': None}]", "{'a': 1}", "{'b': {}}"], "Union[int, str]": ["5", "'5'"],
    "Union[datetime, date]": [*TIMES, *DAYS], "Union[list[int], list[str]]": ["[5]", "['5']", "[]"],
    "Union[float, int, None]": ["1.5", "2 ** 60 + 1", "None"],
}
OF_DATACLASSES = {"Box[date]": [f"Box({day})" for day in DAYS], "typing.AbstractSet[date]": [f"{{{DAYS[0]}}}"]}
OF_PYDANTIC = {
    "timedelta": ["timedelta(seconds=90)", "timedelta(days=-2)"], "time": ["time(9, 30)"], "bytes": ["b'abc'"],
    "Span": [f"Span({DAYS[0]}, 3)"], "Note": [f"{{'written_at': {TIMES[0]}}}"], "StrictInt": ["5"],
    "condecimal(max_digits=4)": PRICES, "Union[Decimal, str]": [*PRICES, "'free'"],
}
OF_NEW_PYDANTIC = {
    "Cents": PRICES, "AlwaysCents": PRICES, "Percent": ["0.5", "0.25"], "Seconds": TIMES[:1], "Lower": ["'a'"],
    "German": ["datetime(2026, 6, 1, 9, 30)"], "Joined": ["['a', 'b']"], "Wrapped": ["1", "2"],
    "Json[list[int]]": ["[1, 2]"], "Base64Bytes": ["b'\\xff\\x00'"], "AwareDatetime": TIMES,
    "Page[Cents]": [f"make(Page[Cents], first_item={price})" for price in PRICES],
    "RootModel[list[Decimal]]": [f"RootModel[list[Decimal]]([{PRICES[1]}])"],
    "frozenset[Frozen]": [f"frozenset([Frozen(the_day={DAYS[0]})])"], "Annotated[date, Strict()]": DAYS,
}
ALIASES = ["alias='{0}A'"] + IS_NEW * [
    "serialization_alias='{0}S'", "validation_alias='{0}V'", "serialization_alias='{0}S', validation_alias='{0}V'",
    "validation_alias=AliasChoices('{0}V', '{0}')", "validation_alias=AliasPath('{0}P', 'inner', 1)",
    "alias='{0}A', validation_alias=AliasChoices(AliasPath('{0}P', 0), '{0}V')",
]
CONFIGS = [["extra='forbid'", "extra='allow'"], ["alias_generator=camel"], ["frozen=True"]]
if IS_NEW:
    CONFIGS[1] += [f"alias_generator=AliasGenerator({kind}_alias=camel)" for kind in ("serialization", "validation")]
    CONFIGS += [["populate_by_name=True"], ["strict=True", "ser_json_timedelta='float'"]]
else:
    CONFIGS += [["allow_population_by_field_name=True"]]
    if hasattr(pydantic.BaseConfig, "smart_union"):  # since pydantic 1.9
        CONFIGS += [["smart_union=True"]]

# A document of version 1 has its amount in euros. The field "old" marks a document from before the versions.
# The field "hour" is derived from a time as it is stored, with its offset.
CONVERTER = '''
    version: int = Field(2, alias="version"{0})
    amount: int = Field(0, alias="amount"{0})
    seen: Optional[datetime] = Field(None, alias="seen"{0})
    hour: str = Field("", alias="hour"{0})

    {1}
    def local_hour(cls, old):
        return {{**old, "hour": str(old["seen"])[11:13]}} if isinstance(old, dict) and old.get("seen") else old

    {1}
    def to_cents(cls, old):
        if isinstance(old, dict) and (old.get("version") == 1 or "old" in old):
            return {{**{{k: v for k, v in old.items() if k != "old"}}, "version": 2, "amount": old["amount"] * 100}}
        return old
'''.format(
    ", alias_priority=2" * IS_NEW,
    "@model_validator(mode='before')" if IS_NEW else "@root_validator(pre=True, allow_reuse=True)",
)


class Type(NamedTuple):
    hint: str
    value: Callable[[], str]  # It returns a random expression of this type.


class Writer:
    def __init__(self, seed, has_aliases):
        self.has_aliases = has_aliases
        self.random, self.classes, self.is_dataclass = random.Random(seed), [], seed % 4 == 0
        self.scalars = {**PLAIN, **OF_DATACLASSES}
        if not self.is_dataclass:
            self.scalars = {**PLAIN, **OF_PYDANTIC, **(OF_NEW_PYDANTIC if IS_NEW else {})}

    def one_of(self, table):
        hint = self.random.choice(list(table))
        return Type(hint, lambda: self.random.choice(table[hint]))

    def some(self, make):
        return ", ".join(make() for _ in range(self.random.randrange(3)))

    def type(self, depth):
        choose = self.random.choice
        kind = choose(["scalar"] * 6 + ["list", "dict", "set", "tuple", "optional", "model", "union"] * (depth < 3))
        if kind == "scalar":
            return self.one_of(self.scalars)
        if kind == "model":
            return self.model(depth + 1)
        if kind == "union":
            return self.union(depth + 1)
        key = self.one_of(KEYS)
        if kind == "set":
            return Type(f"set[{key.hint}]", lambda: f"set([{self.some(key.value)}])")
        hint, value = self.type(depth + 1)
        return {
            "list": Type(f"list[{hint}]", lambda: f"[{self.some(value)}]"),
            "dict": Type(f"dict[{key.hint}, {hint}]", lambda: f"{{{self.some(lambda: f'{key.value()}: {value()}')}}}"),
            "tuple": Type(f"tuple[{key.hint}, {hint}]", lambda: f"({key.value()}, {value()})"),
            "optional": Type(f"Optional[{hint}]", lambda: choose(["None", value()])),
        }[kind]

    def union(self, depth):
        """The members have a tag, or one has the fields of the other and more."""
        shared = [("cents_paid", self.one_of(self.scalars))]
        if self.random.random() < 0.5:
            tags = [Type(f"Literal['{tag}']", lambda tag=tag: repr(tag)) for tag in "ab"]
            members = [self.model(depth, [*shared, ("kind", tag)]) for tag in tags]
        else:
            members = [self.model(depth, shared), self.model(depth, [*shared, ("charge_id", self.type(depth))])]
        self.random.shuffle(members)
        return Type(f"Union[{members[0].hint}, {members[1].hint}]", lambda: self.random.choice(members).value())

    def model(self, depth, fields=None):
        chance, choose = self.random.random, self.random.choice
        is_member = fields is not None
        fields = fields or [(f"field_{depth}_{n}", self.type(depth)) for n in range(self.random.randint(1, 4))]
        name, is_dataclass = f"Model{len(self.classes)}", self.is_dataclass or (depth > 0 and chance() < 0.15)
        config = [choose(each) for each in CONFIGS if chance() < 0.25 and not is_dataclass]
        config = [each for each in config if self.has_aliases or "camel" not in each]
        required, optional = [], []
        for field, (hint, value) in fields:
            default = "default_factory=lambda: " if is_dataclass or chance() < 0.5 else "default="
            options = [default + value()] if chance() < (0.8 if field == "kind" else 0.4) else []
            if not is_dataclass and chance() < 0.35:
                options += [choose(ALIASES).format(field)] * self.has_aliases
            line = f"    {field}: {hint} = {'dataclasses.field' if is_dataclass else 'Field'}({', '.join(options)})"
            (optional if default in line else required).append(line if options else f"    {field}: {hint}")
        lines, more = required + optional, [lambda: ""]
        if not is_member and not is_dataclass:
            if chance() < 0.2:
                lines.append(CONVERTER)
                more.append(lambda: f", version=2, amount={choose([0, 50, 2050])}, seen=None, hour=''")
            if chance() < 0.2 and IS_NEW:
                lines.append("    @computed_field\n    def size(self) -> int:\n        return 7")
            if "extra='allow'" in config and depth > 0:
                more.append(lambda: choose(["", ", other=[1]"]))
        if depth == 0:
            lines.append("    id: Optional[str] = None" if is_dataclass else "    id: Any = Field('', alias='id')")
            more.append(lambda: ", id='a'")
        head = f"class {name}(BaseModel, {', '.join(config)}):"
        head = f"@dataclasses.dataclass\nclass {name}:" if is_dataclass else head
        self.classes.append("\n".join([head, *lines, ""]))
        return Type(name, lambda: "make({}, {}{})".format(
            name, ", ".join(f"{field}={kind.value()}" for field, kind in fields), "".join(each() for each in more)
        ))


def program(seed, has_aliases=True):
    """It defines Model, its instances `first` and `second`, and Holder, whose field `inner` is a Model."""
    writer = Writer(seed, has_aliases)
    name, value = writer.model(0)
    holder = "@dataclasses.dataclass\nclass Holder:" if writer.is_dataclass else "class Holder(BaseModel):"
    ending = [f"Model, first, second = {name}, {value()}, {value()}", f"{holder}\n    inner: Model"]
    return "\n".join(writer.classes + ending)


def run(source):
    """Type hints are resolved by the name of their module, so the program gets a real one."""
    module = sys.modules["generated"] = types.ModuleType("generated")
    vars(module).update(vars(PRELUDE_MODULE), __name__="generated", source=source)
    exec(source, vars(module))
    return module


PRELUDE_MODULE = sys.modules["generated_prelude"] = types.ModuleType("generated_prelude")
exec(PRELUDE + NEW_PRELUDE * IS_NEW, vars(PRELUDE_MODULE))
