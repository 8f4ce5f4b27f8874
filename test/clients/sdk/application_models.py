"""Models in the styles of public applications, for pydantic 1 and 2. A language model wrote them for these tests."""

import dataclasses
import enum
import secrets
import time
from collections.abc import Callable
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, Dict, List, Literal, NamedTuple, Optional, Set, Tuple, Union
from uuid import UUID, uuid4

import pydantic
from pydantic import BaseModel, Field
from test_model_faults import BY_NAME, IS_NEW
from typing_extensions import TypedDict

from coracle import CreatedAt, UpdatedAt


class Example(NamedTuple):
    values: dict[str, Any]  # of the smallest instance
    computed: set[str]  # These fields have a default in the model, but must have none in the table.
    warning: str  # a pattern; without it the declaration must not warn
    is_storable: bool
    write_error: str  # a pattern, if only the write tells what to change
    refusal: str  # a pattern, if the model cannot be declared


EXAMPLES: dict[type, Example] = {}


def example(
    computed: str = "", warns: str = "", must_change: str = "", refused: str = "", write_error: str = "", **values: Any
) -> Callable[[type], type]:
    """With `must_change`, the smallest instance is refused, and the declaration must have given that warning."""
    def register(model: type) -> type:
        is_storable = not (must_change or write_error)
        warning = warns or must_change
        EXAMPLES[model] = Example(values, set(computed.split()), warning, is_storable, write_error, refused)
        return model

    return register


def now() -> datetime:
    return datetime.now(timezone.utc)


def camel_case(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(map(str.title, others))


class Role(str, enum.Enum):
    GUEST = "guest"
    STAFF = "staff"


class Urgency(enum.IntEnum):
    LOW = 1
    HIGH = 2


class Address(BaseModel):
    town: Optional[str] = None
    country: str = "NZ"


class Audit(BaseModel):
    at: datetime = Field(default_factory=now)


@example(title="Sweep")
class Chore(BaseModel):
    title: str = Field(..., min_length=1, max_length=80)
    details: Optional[str] = Field(None, max_length=500)
    done: bool = False


@example(email="ada@example.org")
class Member(BaseModel):
    id: Optional[str] = None
    email: str
    role: Role = Role.GUEST
    roles: Set[Role] = {Role.STAFF, Role.GUEST}
    last_login: Optional[datetime] = None


@example(computed="_id joined")
class Subscriber(BaseModel, **BY_NAME):
    id: str = Field(default_factory=lambda: uuid4().hex, alias="_id")
    joined: datetime = Field(default_factory=now)
    topics: List[str] = Field(default_factory=list)


@example(computed="_id written", must_change="Remark.written .* without a zone", text="Hm")
class Remark(BaseModel):
    id: Optional[str] = Field(None, alias="_id")
    text: str
    written: datetime = Field(default_factory=datetime.utcnow)


@example(refused="Chat.began is Optional")
class Chat(BaseModel):
    began: Optional[datetime] = Field(default_factory=datetime.now)
    turns: List[Dict[str, str]] = []


@example(computed="code ends", write_error="ends.* an offset")
class Invitation(BaseModel):
    code: str = Field(default_factory=secrets.token_urlsafe)
    ends: datetime = Field(default_factory=lambda: datetime.utcnow() + timedelta(days=3))


@example(computed="published", warns="Article.published .* clock")
class Article(BaseModel):
    published: datetime = datetime.now(timezone.utc)
    views: int = 0


@example(refused="Visit.seen is Optional")
class Visit(BaseModel):
    seen: Optional[datetime] = datetime.now()


@example(computed="day year", warns="Expense.day .* clock", amount=Decimal("4.20"))
class Expense(BaseModel):
    amount: pydantic.condecimal(gt=0, decimal_places=2)
    day: date = date.today()
    year: int = date.today().year


@example(computed="seconds milliseconds", warns="Heartbeat.seconds .* clock")
class Heartbeat(BaseModel):
    seconds: float = time.time()
    milliseconds: int = int(time.time() * 1000)
    bytes_max: int = 2**30


@example(computed="made file", warns="Report.file .* clock")
class Report(BaseModel):
    made: str = datetime.now().isoformat()
    file: str = f"report_{datetime.now():%Y%m%d_%H%M%S}.pdf"


@example(sku="Ö-1")
class Product(BaseModel):
    sku: str = Field(..., **{"pattern" if IS_NEW else "regex": r"^\w-\d+$"})
    price: Decimal = Decimal("9.90")
    rebate: Optional[Decimal] = None
    taxes: Dict[str, Decimal] = {"food": Decimal("0.07")}


@example(display_name="Ada")
class Profile(BaseModel, alias_generator=camel_case, **BY_NAME):
    display_name: str
    is_public: bool = True
    home_page: Optional[pydantic.HttpUrl] = None


@example()
class Customer(BaseModel):
    billing: Address = Field(default_factory=Address)
    shipping: Optional[Address] = None
    pickup: Address = Address(town="Nelson")


@example(computed="audit")
class Contract(BaseModel):
    audit: Audit = Field(default_factory=Audit)
    state: Literal["draft", "signed"] = "draft"


@example(computed="audit", warns="Policy.audit .* clock")
class Policy(BaseModel):
    audit: Audit = Audit()


@example(label="Boats")
class Category(BaseModel):
    label: str
    children: List["Category"] = []
    sibling: Optional["Category"] = None
    created: Optional[datetime] = None


if not IS_NEW:
    Category.update_forward_refs()


@example(must_change=r"\bid\b")
class Pet(BaseModel):
    id: Optional[int] = None
    legs: int = 4


@example()
class Upload(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    folder: Path = Path("uploads")


@example(must_change="nickname" if IS_NEW else "")  # pydantic 1 makes the field optional.
class Contact(BaseModel):
    nickname: str = None


@example(source="shop")
class Webhook(BaseModel, extra="allow"):
    payload: Dict[str, Any] = Field(default_factory=dict)
    result: Any = None


@example()
class Incident(BaseModel, extra="forbid", use_enum_values=True):
    urgency: Urgency = Urgency.LOW
    assignee: Optional[Role] = Role.STAFF


@example(computed="stops")
class Assistant(BaseModel):
    engine: str = "talker-2019-08-06"
    api: Literal["2020-01-01"] = "2020-01-01"
    temperature: float = Field(0.7, ge=0, le=2)
    stops: List[str] = Field(default_factory=lambda: ["END"])


@example()
class Probe(BaseModel):
    host: IPv4Address = IPv4Address("127.0.0.1")
    every: timedelta = timedelta(minutes=5)
    port: Union[int, str, None] = 80


@example()
class Marker(BaseModel):
    place: Tuple[float, float] = (0.0, 0.0)
    heights: List[Optional[float]] = [None, 1.5]
    labels: Set[str] = Field(default_factory=set)


class ByCard(BaseModel):
    kind: Literal["card"]
    digits: Optional[str] = Field(...)


class ByTransfer(BaseModel):
    kind: Literal["transfer"]
    reference: Optional[str] = Field(...)


@example()
class Payment(BaseModel):
    method: Union[ByCard, ByTransfer] = ByCard(kind="card", digits=None)


@dataclasses.dataclass
class Margins:
    top: Decimal = Decimal("2.5")
    role: Role = Role.GUEST


class Colours(TypedDict, total=False):
    ink: str


@example()
class Template(BaseModel):
    margins: Margins = Field(default_factory=Margins)
    colours: Colours = {}


@example(must_change="Login.password is a secret", password="example")
class Login(BaseModel):
    password: pydantic.SecretStr


@example(computed="ceiling", must_change="Budget.ceiling .* JSON")
class Budget(BaseModel):
    ceiling: float = float("inf")


@example(computed="created updated")
class Memo(BaseModel):
    text: str = ""
    created: CreatedAt = None
    updated: UpdatedAt = None
