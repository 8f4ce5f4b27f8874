"""Goal: a table never changes what a model reads, takes each valid instance, and serves the model before a migration."""

import copy
import enum
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, List, Optional, Union
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic import BaseModel, Field, create_model
from test_model_faults import BY_NAME, before_validation, changed, db, needs_pydantic_2, of, plain  # noqa: F401

from coracle import CoracleError, exists, increment, json_schema, ne

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


def fill(plain: Any, model: Any) -> str:
    """Returns the warnings."""
    return " ".join(plain.schema(model, table=True, existing="fill").get("warnings", []))


@pytest.mark.parametrize("hint, default", [(str, ""), (Optional[str], None)])
def test_an_aliased_id_gets_no_default(of: Any, plain: Any, hint: Any, default: Any) -> None:
    model = create_model("User", id=(hint, Field(default, alias="_id")))
    plain.put("a", {})
    assert not fill(plain, model)
    assert of(model).get("a").id == "a"
    of(model).add(model())
    with pytest.raises(TypeError, match='only as "id"'):
        of(model).delete_all({"_id": ne("a")})
    assert of(model).delete_all({"id": ne("a")}) == 1


def root_validator(method: Any) -> Any:
    """pydantic 2 still has it, but wraps the method."""
    return pydantic.root_validator(pre=True, allow_reuse=True)(method)


def test_no_default_hides_another_name(of: Any, plain: Any) -> None:
    class Lamp(BaseModel, extra="allow", **BY_NAME):
        is_on: bool = Field(True, alias="isOn")
        max_watts: Optional[int] = Field(..., alias="maxWatts")
        roles: Optional[List[str]] = Field(default_factory=lambda: ["user"])
        size: int = 1

    stored = plain.put("a", {"is_on": False, "max_watts": 9})
    with pytest.raises(ValueError, match="Lamp.max_watts would get null.* Lamp.roles is Optional"):
        fill(plain, Lamp)
    required = create_model("Required", __base__=Lamp, max_watts=(int, Field(..., alias="maxWatts")), roles=(list, []))
    with pytest.raises(CoracleError, match="lack /"):
        fill(plain, required)
    assert set(json_schema(required)["required"]) == {"isOn", "maxWatts"}
    assert plain.get("a") == stored


@pytest.mark.filterwarnings("ignore:.*(validator|allow_reuse)")
@pytest.mark.parametrize("validator", [before_validation, root_validator])
def test_no_default_hides_the_value_of_a_validator(of: Any, plain: Any, validator: Any) -> None:
    class Fields(BaseModel):
        label: str
        size: int = 1
        room: Optional[str] = None

    derived = "label"  # No reading of the validator's code could find this name.

    class Lamp(Fields):
        label: str = "none"

        @validator
        def derive(cls, values: Any) -> Any:
            return {derived: values["room"], **values}

    class Hall(BaseModel):
        lamp: Fields
        enlarge = pydantic.validator("lamp", pre=True, allow_reuse=True)(lambda cls, lamp: {"size": 2, **lamp})

    stored = plain.put("a", {"room": "hall"})
    for model in (Lamp, create_model("House", lamp=(Lamp, ...)), Hall):
        with pytest.raises(ValueError, match="may fill .*size, [A-Za-z]+.room .* from a base class"):
            fill(plain, model)
    with pytest.raises(CoracleError, match="lack /label"):
        fill(plain, Fields)
    assert plain.get("a") == stored

    of(Lamp).update("a", lambda same: same)
    assert not fill(plain, Fields) and plain.get("a") == {"id": "a", "room": "hall", "label": "hall", "size": 1}
    assert of(Lamp).add({"room": "attic"}).label == "attic"


@needs_pydantic_2
def test_no_default_hides_a_choice_of_aliases(of: Any, plain: Any) -> None:
    class Box(BaseModel, extra="allow"):
        size: int = Field(1, validation_alias=pydantic.AliasChoices("size", "old"))

    plain.put("a", {"old": 5})
    with pytest.raises(CoracleError, match="lack /size"):
        fill(plain, Box)
    assert of(Box).get("a").size == 5


def test_round_times_and_declared_constants_are_filled(plain: Any) -> None:
    class Shop(BaseModel):
        opens: time = time(9)
        closes: Optional[time] = time(17, 30)
        since: date = Field(date(2020, 1, 1), json_schema_extra={"default": "2020-01-01"})
        tags: Optional[List[str]] = Field(default_factory=lambda: ["new"], json_schema_extra={"default": ["new"]})

    plain.put("a", {})
    assert not fill(plain, Shop)
    assert plain.count({"opens": "09:00:00", "closes": "17:30:00", "since": "2020-01-01"}) == 1
    assert plain.get("a")["tags"] == ["new"]


def test_the_advice_for_a_computed_field_works(of: Any, plain: Any) -> None:
    old = create_model("Old", size=(int, 1))
    new = create_model("New", __base__=old, link=(UUID, Field(default_factory=uuid4)))
    plain.put("a", {})
    fill(plain, old)
    with pytest.raises(CoracleError, match='lack /link.*existing="keep"'):
        fill(plain, new)
    plain.schema(new, existing="keep")
    assert plain.count({"link": exists(False)}) == 1
    assert of(new).update("a", lambda same: same) == of(new).get("a")
    assert not fill(plain, new)


def test_a_refused_declaration_names_the_field(plain: Any) -> None:
    plain.put("a", {"is_on": False})
    with pytest.raises(CoracleError, match="is_on"):
        fill(plain, create_model("Lamp", is_on=(bool, Field(True, alias="isOn"))))


def test_uuids(plain: Any) -> None:
    warnings = fill(plain, create_model("Eager", id=(str, uuid4().hex), link=(UUID, uuid4()), nil=(UUID, UUID(int=0))))
    assert "Eager.id" in warnings and "Eager.link" in warnings and "Eager.nil" not in warnings
    assert not fill(plain, create_model("Lazy", id=(UUID, Field(default_factory=uuid4))))
    with pytest.raises(CoracleError, match="id"):
        plain.add({})


def test_an_old_model_keeps_new_fields_in_arrays(of: Any, plain: Any) -> None:
    line = create_model("Line", sku=(str, ...))
    taxed = create_model("Taxed", __base__=line, tax=(int, 7))
    old, new = (create_model("Order", lines=(List[each], []), returned=(List[each], [])) for each in (line, taxed))

    def taxes_after(change: Any) -> list[Any]:
        plain.put("a", {"lines": [{"sku": "a", "tax": 19}, {"sku": "b", "tax": 0}]})
        of(old).update("a", lambda order: change(order) or order)
        stored = plain.get("a")
        return [each.get("tax") for each in stored["lines"] + stored["returned"]]

    assert taxes_after(lambda order: order.lines.reverse()) == [0, 19]
    fill(plain, new)
    assert taxes_after(lambda order: order.lines.reverse()) == [0, 19]
    assert taxes_after(lambda order: order.lines.append(line(sku="a"))) == [19, 0, 7]
    assert taxes_after(lambda order: setattr(order.lines[0], "sku", "c")) == [19, 0]
    assert taxes_after(lambda order: order.returned.append(order.lines.pop(0))) == [0, 19]
    assert taxes_after(lambda order: old(lines=copy.deepcopy(order.lines[1:]))) == [0]
    with pytest.raises(ValueError, match='may lose the stored "lines.*.tax"'):
        taxes_after(lambda order: old(lines=[changed(order.lines[0], sku="c"), order.lines[1]]))
    assert plain.get("a")["lines"][0] == {"sku": "a", "tax": 19}
    with pytest.raises(ValueError, match='may lose the stored "lines.*.tax"'):
        taxes_after(lambda order: old(lines=order.lines[1:], returned=[changed(order.lines[0])]))


def test_a_write_either_succeeds_or_stores_nothing(db: Any, of: Any, plain: Any) -> None:
    class Closed(BaseModel, extra="forbid"):
        link: Optional[UUID] = Field(...)

    fill(plain, create_model("Wider", __base__=Closed, size=(int, 1)))
    for write in (
        of(Closed).add, lambda document: of(Closed).put("a", document), lambda document: of(Closed).add_all([document]),
        lambda document: db.transaction(lambda tx: tx.add(of(Closed), document)),
    ):
        for document in ({"link": "x"}, Closed(link=None), {}):  # The table adds a field that the model forbids.
            with pytest.raises(pydantic.ValidationError):
                write(document)
    assert plain.count() == 0


@pytest.mark.parametrize("limits, fitting, others", [
    ({"max_digits": 5, "decimal_places": 2}, "999.99 -999.99 0.07", "0.195 1000 -1000"),
    ({"max_digits": 5, "decimal_places": 2, "gt": -1}, "999.99", "-1 1000"),
    ({"decimal_places": 0}, "1000000", "0.5"),
    ({"max_digits": 3}, "999 9.99 0.001", "1000 99.99 0.0001"),
])
def test_the_digits_of_a_decimal(of: Any, plain: Any, limits: Any, fitting: str, others: str) -> None:
    if pydantic.VERSION.startswith("1.8."):  # Its Field ignores limits on digits.
        model = create_model("Price", amount=(Optional[pydantic.condecimal(**limits)], Decimal(0)))
    else:
        model = create_model("Price", amount=(Optional[Decimal], Field(Decimal(0), **limits)))
    assert not fill(plain, model)
    for id, amount in enumerate(map(Decimal, fitting.split())):
        assert of(model).patch(id, {"amount": increment(amount)}, create=True).amount == amount
    for amount in map(Decimal, others.split()):
        with pytest.raises(CoracleError) as caught:
            plain.patch("a", {"amount": increment(amount)}, create=True)
        assert caught.value.code == "schema_violated"


def test_combined_flags(of: Any, plain: Any) -> None:
    rights = enum.IntFlag("Rights", "READ WRITE")
    model = create_model("File", may=(rights, rights.READ))
    assert not fill(plain, model)
    assert of(model).add(model(may=rights.READ | rights.WRITE)).may == 3


@needs_pydantic_2
def test_naive_times_and_skipped_types(of: Any, plain: Any) -> None:
    skip = pydantic.json_schema.SkipJsonSchema
    assert "Part.size" in fill(plain, create_model("Part", size=(Union[int, skip[None]], 1)))
    model = create_model("Alarm", at=(pydantic.NaiveDatetime, ...), tries=(skip[int], 1))
    assert not fill(plain, model)
    alarm = model(at=datetime(2020, 1, 1, microsecond=5), tries=2)
    assert of(model).add(alarm) == alarm
