"""Like application_models.py, for SQLModel."""

import time
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from functools import partial
from typing import Any, Optional
from uuid import UUID, uuid4

import pydantic
from application_models import Address, Role, Urgency, example, now
from sqlmodel import JSON, Boolean, Column, DateTime, Field, Relationship, SQLModel, Text, func

from coracle import CreatedAt, UpdatedAt


class Keyed(SQLModel):
    id: Optional[str] = Field(default=None, primary_key=True)


class Stamped(Keyed):
    created: CreatedAt = None
    updated: UpdatedAt = Field(default=None, index=True)


@example(must_change=r"\bid\b", name="Ada")
class Sailor(SQLModel, table=True):
    id: Optional[int] = Field(default=None, primary_key=True)
    name: str = Field(index=True)


@example(must_change=r"\bid\b")
class Shelf(SQLModel, table=True):
    id: int = Field(default=None, primary_key=True)
    slots: int = 12


@example(warns=r"\bid\b", id=7)
class BotUser(SQLModel, table=True):
    id: int = Field(primary_key=True)
    language: str = Field(default="en", max_length=2)


@example(email="ada@example.org")
class Account(SQLModel, table=True):
    id: UUID = Field(default_factory=uuid4, primary_key=True)
    email: str = Field(unique=True, max_length=200)
    is_enabled: bool = True


@example()
class Workspace(SQLModel, table=True):
    id: str = Field(default_factory=lambda: str(uuid4()), primary_key=True)
    owner_id: Optional[UUID] = Field(default=None, foreign_key="account.id")


@example(refused="Course.course_id is set by SQL, which Coracle does not run. A table numbers only")
class Course(SQLModel, table=True):
    course_id: Optional[int] = Field(default=None, primary_key=True)
    credits: int = Field(default=5, ge=1)


@example(course_id=1, sailor_id=2)
class Enrolment(SQLModel, table=True):
    course_id: Optional[int] = Field(default=None, primary_key=True, foreign_key="course.course_id")
    sailor_id: Optional[int] = Field(default=None, primary_key=True, foreign_key="sailor.id")


@example(key="theme")
class Setting(SQLModel, table=True):
    key: str = Field(primary_key=True)
    value: str = Field(default="", sa_column=Column(Text))


@example(computed="sent", must_change="Letter.sent .* without a zone")
class Letter(Keyed, table=True):
    sent: datetime = Field(default_factory=datetime.utcnow, nullable=False)


@example(refused="Draft.edited is set by SQL")
class Draft(Keyed, table=True):
    edited: Optional[datetime] = Field(default_factory=datetime.now, sa_column_kwargs={"onupdate": datetime.now})


@example(computed="began", write_error="began.* an offset")
class Shift(Keyed, table=True):
    began: datetime = Field(default_factory=lambda: datetime.now(timezone.utc).replace(tzinfo=None))


@example(computed="placed", must_change="Bid.placed .* clock")
class Bid(Keyed, table=True):
    placed: datetime = Field(default=datetime.now())


@example(computed="cast", warns="Vote.cast .* clock")
class Vote(Keyed, table=True):
    cast: datetime = Field(default=datetime.now(timezone.utc))


@example(computed="issued ends")
class Permit(Keyed, table=True):
    issued: datetime = Field(default_factory=partial(datetime.now, timezone.utc), sa_type=DateTime(timezone=True))
    ends: datetime = Field(default_factory=lambda: now() + timedelta(days=30))


@example(refused="Photo.taken is set by SQL")
class Photo(Keyed, table=True):
    taken: Optional[datetime] = Field(default=None, sa_column=Column(DateTime, server_default=func.now()))


@example(refused="Alarm.raised is set by SQL")
class Alarm(Keyed, table=True):
    raised: datetime = Field(sa_column_kwargs={"server_default": func.now()})


@example(refused="Feature.is_on is set by SQL")
class Feature(Keyed, table=True):
    is_on: bool = Field(sa_column=Column(Boolean, default=False))


@example(refused="WikiPage.changed is set by SQL")
class WikiPage(Keyed, table=True):
    changed: datetime = Field(default_factory=now, sa_column_kwargs={"onupdate": now})


@example(computed="created updated")
class Ticket(Stamped, table=True):
    urgency: Urgency = Urgency.LOW
    audience: Role = Field(default=Role.STAFF)


@example()
class Wallet(Keyed, table=True):
    balance: Decimal = Field(default=0, max_digits=12, decimal_places=2)
    fee: Decimal = Field(default=Decimal("0.30"), ge=0)
    rate: Decimal = 0.5


@example()
class Recipe(Keyed, table=True):
    steps: list[str] = Field(default_factory=list, sa_column=Column(JSON))
    facts: dict[str, Any] = Field(default={}, sa_type=JSON)
    origin: Optional[dict] = Field(default=None, sa_type=JSON)


@example()
class Depot(Keyed, table=True):
    address: Address = Field(default_factory=Address, sa_type=JSON)


@example()
class Album(Keyed, table=True):
    title: str = "Untitled"
    tracks: list["Track"] = Relationship(back_populates="album")


@example()
class Track(Keyed, table=True):
    length: timedelta = timedelta(0)
    album_id: Optional[str] = Field(default=None, foreign_key="album.id")
    album: Optional[Album] = Relationship(back_populates="tracks")


@example(must_change="album_id")
class Review(Keyed, table=True):
    album_id: str = Field(default=None, foreign_key="album.id")


@example(computed="lent")
class Loan(Keyed, table=True):
    lent: date = Field(default_factory=date.today)
    returned: Optional[date] = None


@example(computed="taken booted", warns="Sample.booted .* clock", value=1.5)
class Sample(Keyed, table=True):
    value: float
    taken: int = Field(default_factory=lambda: int(time.time()))
    booted: int = int(time.time())


@example()
class Device(Keyed, table=True):
    firmware: bytes = b""
    scratch: str = Field(default="", exclude=True)


@example(width=2)
class Room(Keyed, table=True):
    width: float
    depth: float = 3

    @pydantic.computed_field
    def area(self) -> float:
        return self.width * self.depth


@example(name="Ada")
class SailorForm(SQLModel):
    name: str = Field(min_length=1)
    rank: Optional[str] = Field(default="deckhand", description="None means a passenger.")
