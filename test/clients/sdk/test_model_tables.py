"""Goal: a model becomes a table with exactly its constant defaults, and instances are written and read on tables as on
other collections. test_application_models.py has more kinds of defaults."""

import dataclasses
import itertools
import time
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, Dict, List, Optional, Set

import pydantic
import pytest
from application_models import ByCard, ByTransfer, Payment, Role, now
from pydantic import BaseModel, Field, create_model
from test_model_faults import BY_NAME, IS_NEW, changed, db, needs_exclude, needs_pydantic_2, of, plain  # noqa: F401

from coracle import Coracle, CoracleError, CreatedAt, UpdatedAt, increment, is_null, json_schema, set_to

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

LONG_AGO = datetime(2020, 3, 1, tzinfo=timezone.utc)


class OldInvoice(BaseModel):
    total: Decimal


class Invoice(OldInvoice):
    paid: bool = False
    days: Optional[int] = 30
    note: Optional[str] = None
    created: CreatedAt = None
    updated: UpdatedAt = None


def code_of(call: Any, *values: Any, **options: Any) -> str:
    with pytest.raises(CoracleError) as caught:
        call(*values, **options)
    return caught.value.code


# ---- Declaring


def test_a_new_default_is_warned_of_or_filled(of: Any, plain: Any) -> None:
    plain.schema(OldInvoice, strict=True)
    plain.put("a", {"total": 10})
    payable = create_model("Payable", __base__=OldInvoice, paid=(bool, False))
    assert "paid" in str(plain.schema(payable)["warnings"])
    assert code_of(plain.schema, Invoice, table=True) == "documents_need_filling"
    assert plain.schema(Invoice, table=True, existing="fill", dry_run=True)["incomplete"] == 1
    assert plain.count({"paid": False}) == 0
    check = plain.schema(Invoice, table=True, existing="fill")
    assert check["filled"] == 1 and "warnings" not in check
    assert list(of(Invoice).list({"paid": False, "created": is_null()})) == [Invoice(total=10)]


def test_the_rules_hold_as_long_as_the_table(plain: Any) -> None:
    model = create_model("Sale", total=(Decimal, Decimal("1.5")), at=(datetime, now()))
    for options in ({"table": True}, {}, {"strict": True}):
        assert plain.schema(model, **options)["table"]
        assert plain.get_schema() == json_schema(model)
        assert code_of(plain.add, {}) == code_of(plain.add, {"at": now(), "total": "99.50"}) == "schema_violated"
    for options in ({"table": False}, {"strict": False}):
        plain.schema(model, table=True)
        assert "table" not in plain.schema(model, **options)
        assert plain.get_schema() == json_schema(model, table=False)
        assert "default" in plain.get_schema()["properties"]["at"]


def test_misuse(plain: Any) -> None:
    for wrong in ({}, None, dataclasses.make_dataclass("Boat", ["name"])):
        with pytest.raises(TypeError, match="model of pydantic"):
            json_schema(wrong)
    with pytest.raises(TypeError, match="table"):
        plain.schema(Invoice, table="yes")
    with pytest.raises(CoracleError, match="table=true"):
        plain.schema(Invoice, existing="fill")


def test_defaults_have_their_stored_form(plain: Any) -> None:
    @dataclasses.dataclass
    class Fee:
        amount: Decimal = Decimal("0.30")

    class Terms(BaseModel):
        late_fee: Decimal = Field(Decimal("2.50"), alias="lateFee")
        days: Set[str] = set("edcba")

    class Plan(BaseModel):
        role: Role = Field(Role.STAFF, alias="Role")
        terms: Terms = Field(default_factory=Terms)
        others: List[Terms] = [Terms()]
        fees: Dict[str, Fee] = {}
        huge: Decimal = Decimal("12345678901234567890.12")

    plain.schema(Plan, table=True)
    terms = {"lateFee": 2.5, "days": list("abcde")}
    assert plain.put("a", {"fees": {"card": {}}}) == {
        "id": "a", "Role": "staff", "terms": terms, "others": [terms], "fees": {"card": {"amount": 0.3}},
        "huge": Plan().huge,
    }


def test_no_factory_with_effects_is_called() -> None:
    numbers = itertools.count()

    class Serial(BaseModel):
        number: int = Field(default_factory=lambda: next(numbers))
        prefix: str = "A"

    model = create_model("Receipt", serial=(Serial, Field(default_factory=Serial)))
    before = next(numbers)
    assert json_schema(model, table=True)["required"] == ["serial"]
    assert next(numbers) == before + 1


def test_a_model_that_does_not_repeat_is_no_default() -> None:
    numbers = itertools.count()

    class Serial(BaseModel):
        number: int

        def __init__(self) -> None:
            super().__init__(number=next(numbers))

    model = create_model("Receipt", serial=(Serial, Field(default_factory=Serial)))
    assert json_schema(model, table=True)["required"] == ["serial"]


def test_the_clock_is_told_from_constants() -> None:
    def has_default(value: object) -> bool:
        return "default" in json_schema(create_model("Any", x=(Any, value)), table=True)["properties"]["x"]

    texts = [f"{now():{form}}" for form in ("%d.%m.%Y", "%x", "%X", "%c", "%B %Y", "%Y-%m", "log-%Y%m%d%H%M%S")]
    times = [now().time(), LONG_AGO, time.time_ns(), time.time() + 86400 * 365, str(time.time()), [{"at": now()}]]
    assert list(filter(has_default, texts + times)) == []
    constants = [0, True, -1.5, 1e300, 10**400, 86400, 2**63 - 1, "1.2.3", "09:00", "00:00:00:00:00:00", "9" * 5000]
    constants += [2025, 2048, 2 * 10**9, 2**31 - 1]
    assert list(filter(has_default, constants)) == constants
    assert not any(map(has_default, (2026, 2071, 3_456_789_012))), "a model gives the same table in every year"


def test_only_factories_without_a_zone_are_warned_of(caplog: Any) -> None:
    def warning_of(factory: Any) -> str:
        caplog.clear()
        json_schema(create_model("Event", at=(datetime, Field(default_factory=factory))), table=True)
        return caplog.text

    zone = timezone.utc
    for factory in (datetime.now, datetime.utcnow):
        assert all(words in warning_of(factory) for words in ("Event.at", "CreatedAt", "datetime.now(UTC)"))
    for factory in (
        now, lambda: now(), lambda: datetime.now(zone), lambda: datetime.now().astimezone(),
        lambda: datetime.utcnow().replace(tzinfo=timezone.utc),
    ):
        assert not warning_of(factory)


@needs_pydantic_2
def test_serializers_and_stored_names(of: Any, plain: Any, caplog: Any) -> None:
    class Offer(BaseModel, ser_json_timedelta="float"):
        lasts: timedelta = Field(timedelta(minutes=1), serialization_alias="lastsFor")
        code: Annotated[str, pydantic.PlainSerializer(lambda text: text.upper())] = "new"
        price: Annotated[Decimal, pydantic.PlainSerializer(str, when_used="json")] = Decimal("1.5")

    assert "warnings" not in plain.schema(Offer, table=True)
    of(Offer).put("a", Offer())
    assert plain.get("a") == plain.put("a", {}) == {"id": "a", "lastsFor": 60, "code": "NEW", "price": 1.5}

    class Unfit(BaseModel):
        price: Annotated[Decimal, pydantic.PlainSerializer(str)]
        at: Annotated[datetime, pydantic.PlainSerializer(lambda at: at.timestamp())]

    json_schema(Unfit, table=True)
    assert "Unfit.price has a serializer" in caplog.text and "Unfit.at has a serializer" in caplog.text


@needs_exclude
def test_an_excluded_field_is_neither_required_nor_filled(of: Any, plain: Any) -> None:
    model = create_model("Cached", a=(int, Field(1, exclude=True)), b=(str, Field(default_factory=str, exclude=True)))
    plain.schema(model, table=True)
    of(model).put("a", model())
    assert plain.get("a") == {"id": "a"}


# ---- Timestamps


class Note(BaseModel):
    id: Optional[str] = None
    created: CreatedAt = None
    updated: UpdatedAt = None


class AliasedNote(BaseModel, **BY_NAME):
    id: Optional[str] = None
    created: Optional[CreatedAt] = Field(None, alias="createdAt")
    updated: "UpdatedAt" = Field(None, alias="updatedAt")


def with_keyword(event: str) -> Any:
    keywords = {"x-timestamp": event}
    return Field(None, json_schema_extra=keywords) if IS_NEW else Field(None, **keywords)


class KeywordNote(BaseModel):
    id: Optional[str] = None
    created: Optional[datetime] = with_keyword("created")
    updated: Optional[datetime] = with_keyword("updated")


@dataclasses.dataclass
class PlainNote:
    id: Optional[str] = None
    created: CreatedAt = None
    updated: "UpdatedAt" = None


@pytest.mark.parametrize("model", [Note, AliasedNote, KeywordNote, PlainNote, "SQLModel"])
def test_every_write_sets_the_timestamps(db: Any, of: Any, plain: Any, model: Any, caplog: Any) -> None:
    if model == "SQLModel":
        pytest.importorskip("sqlmodel")
        from application_sqlmodels import Ticket as model
    notes = of(model)
    plain.put("old", {})
    plain.schema(Note if model is PlainNote else model, table=True, existing="fill")
    old = notes.get("old")
    assert (old.created, old.updated) == (None, None)
    old = notes.update("old", lambda same: same)
    assert old.created is None and old.updated > LONG_AGO

    ids = [notes.add(model()).id, notes.put("a", model()).id, db.transaction(lambda tx: tx.add(notes, model()))]
    for existing in (None, "replace", "merge"):
        ids += notes.add_all([model(), model(id=str(existing))], existing=existing)
    assert all(note.created == note.updated > LONG_AGO for note in notes.get_many(ids))

    for write in (
        lambda: notes.put("b", model()), lambda: notes.update("b", lambda same: same),
        lambda: notes.add_all([model(id="b")], existing="replace"),
        lambda: notes.add_all([model(id="b")], existing="merge"),
    ):
        notes.delete("b")
        notes.add_all([model(id="b", created=LONG_AGO, updated=LONG_AGO)])
        assert notes.get("b").updated == LONG_AGO
        write()
        assert notes.get("b").created == LONG_AGO < notes.get("b").updated
    assert not caplog.messages


def test_a_nested_timestamp_is_refused(plain: Any) -> None:
    with pytest.raises(CoracleError, match="created"):
        plain.schema(create_model("Folder", note=(Note, ...)), table=True)


def test_times_in_isoformat(cluster: Any, name: str) -> None:
    model, at = create_model("Event", at=(datetime, ...)), LONG_AGO.replace(microsecond=123456)
    with Coracle(cluster.leader.url, time_format="isoformat") as db:
        events = db.collection(name, model=model)
        events.schema(model, table=True)
        assert events.add(model(at=at)).at.microsecond == 123000 and events.count({"at": at}) == 1


# ---- Writing instances


def test_an_old_model_updates_a_table_with_new_fields(of: Any, plain: Any) -> None:
    plain.schema(Invoice, table=True)
    first = of(Invoice).put("a", Invoice(total=1, paid=True, days=None))
    assert of(OldInvoice).update("a", lambda old: changed(old, total=Decimal(2))).total == 2
    assert changed(of(Invoice).get("a"), updated=first.updated) == changed(first, total=2)
    of(OldInvoice).put("a", OldInvoice(total=3))
    assert plain.count({"paid": False, "days": 30, "created": first.created}) == 1


def test_none_is_stored_where_it_is_allowed(of: Any, plain: Any, caplog: Any) -> None:
    invoices, nones = of(Invoice), {"days": None, "note": None}
    plain.schema(Invoice, table=True)
    with_id = create_model("WithId", __base__=Invoice, id=(str, "a"))
    for write in (
        lambda: invoices.patch("a", {**nones, "paid": False}),
        lambda: invoices.patch("a", {**nones, "paid": False, "total": increment(1)}),
        lambda: invoices.patch_all({"paid": True}, {**nones, "paid": False}),
        lambda: invoices.update("a", lambda old: changed(old, **nones, paid=False)),
        lambda: invoices.add_all([with_id(total=1, **nones, paid=False)], existing="merge"),
    ):
        invoices.put("a", Invoice(total=1, paid=True, days=7, note="soon"))
        write()
        assert {**nones, "paid": False}.items() <= plain.get("a").items()
    assert not caplog.messages


def test_a_patch_replaces_a_member_of_a_union(of: Any, plain: Any) -> None:
    plain.schema(Payment, table=True)
    of(Payment).put("a", Payment(method=ByCard(kind="card", digits="1234")))
    for reference in ("R1", None):
        of(Payment).patch("a", {"method": ByTransfer(kind="transfer", reference=reference)})
        assert plain.get("a")["method"] == {"kind": "transfer", "reference": reference}


@needs_pydantic_2
def test_a_patch_with_an_instance_that_has_other_names(db: Any, of: Any, plain: Any) -> None:
    part = create_model("Part", size=(int, Field(1, serialization_alias="Size")))
    model = create_model("Machine", part=(Optional[part], None))
    plain.schema(model, table=True)
    for stored in ({}, None):
        plain.put("a", {"part": stored})
        assert of(model).patch("a", {"part": part(size=2)}).part.size == 2
    db.transaction(lambda tx: tx.patch(of(model), "a", {"part": set_to(part(size=3))}))
    assert plain.get("a")["part"] == {"Size": 3}


def test_a_patch_reaches_into_a_null_object(of: Any, plain: Any) -> None:
    stats = create_model("Stats", views=(int, 0), by_day=(Dict[str, int], {}))
    model = create_model("Post", stats=(Optional[stats], None))
    plain.schema(model, table=True)
    for change in (stats(views=1), {"views": 1}, {"views": increment(1)}):
        plain.put("a", {})
        assert of(model).patch("a", {"stats": change}).stats == stats(views=1)


def test_an_unreadable_instance_is_not_written(of: Any, plain: Any) -> None:
    model = create_model("Price", __base__=Note, amount=(pydantic.condecimal(decimal_places=2), Decimal(1)))
    plain.schema(model, table=True)
    first = of(model).put("a", model())
    with pytest.raises(pydantic.ValidationError):
        of(model).update("a", lambda old: changed(old, amount=Decimal("1.234")))
    assert of(model).get("a") == first
