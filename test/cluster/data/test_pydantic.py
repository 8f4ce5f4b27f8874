"""Goal: with the schema of a pydantic model, a node takes exactly the documents that the model takes in strict mode.
The documents are random: good ones, most of which then get one or two small changes.

CORACLE_SCHEMA_DOCUMENTS sets their number, and CORACLE_SCHEMA_SEED the seed. Debian has pydantic 2 from release 13 on.
"""

import contextlib
import enum
import json
import os
import random
import re
import sys
from collections import Counter
from datetime import date
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated, Literal, Optional, Union
from uuid import UUID

import pytest

sys.path.append(str(Path(__file__).resolve().parents[3] / "sdk/python"))

from coracle import Coracle, CoracleError  # noqa: E402

DOCUMENTS = int(os.environ.get("CORACLE_SCHEMA_DOCUMENTS", 1000))
SEED = int(os.environ.get("CORACLE_SCHEMA_SEED", 1))
BATCH = 1000
# pydantic checks these formats without a pattern in its schema. Before 2.12 that is also so for a Decimal's text.
FORMAT_ERRORS = {"date_parsing", "uuid_parsing", "decimal_parsing"}


@pytest.fixture
def pydantic():
    return pytest.importorskip("pydantic", minversion="2")


def order_model(pydantic):
    Field = pydantic.Field

    class Strict(pydantic.BaseModel, extra="forbid", strict=True):
        pass

    class Status(enum.Enum):
        OPEN, PAID = "open", "paid"

    class Address(pydantic.BaseModel, strict=True):
        city: str = Field(min_length=2, max_length=5)
        zip: Optional[str] = Field(None, pattern="^[0-9]{5}$")

    class Line(Strict):
        price: Decimal
        n: int = Field(1, gt=0, le=100)
        weight: float = Field(ge=0, multiple_of=0.25)
        parts: list["Line"] = Field([], max_length=2)  # noqa: F821

    class Card(Strict):
        kind: Literal["card"]
        holder: Optional[Address]

    class Invoice(Strict):
        kind: Literal["invoice"]
        due: date

    class Order(Strict):
        key: UUID
        status: Status = Status.OPEN
        lines: list[Line] = Field(min_length=1)
        payment: Annotated[Union[Card, Invoice], Field(discriminator="kind")]
        ship_to: Optional[Address] = Field(None, alias="shipTo")
        place: tuple[float, str]
        marks: dict[str, Union[bool, int]]

    return Order


class Documents(random.Random):
    def text(self, letters, length):
        return "".join(self.choices(letters, k=length))

    def maybe(self, **fields):
        return self.choice([fields, {}])

    def address(self):
        zip = self.choice([None, self.text("0189", 5)])
        return self.choice([None, {"city": self.text("abé😀", self.randint(2, 5)), **self.maybe(zip=zip)}])

    def line(self, depth):
        price = self.choice([12, 19.99, "19.99", "-0.10", "12345678901234567890.10"])
        parts = self.maybe(parts=[self.line(depth - 1) for _ in range(self.randint(0, 2))]) if depth else {}
        return {"price": price, "weight": self.choice([0, 0.25, 3]), **self.maybe(n=self.choice([1, 100])), **parts}

    def order(self):
        payments = [{"kind": "card", "holder": self.address()}, {"kind": "invoice", "due": "2024-02-29"}]
        return {
            "key": str(UUID(int=self.getrandbits(128))), "lines": [self.line(1) for _ in range(self.randint(1, 2))],
            "payment": self.choice(payments), "place": [1.5, "north"], "marks": self.maybe(a=True, b=10**20),
            **self.maybe(status="paid"), **self.maybe(shipTo=self.address()),
        }

    def nearly(self, value):
        if self.random() < 0.15 or value is None or isinstance(value, bool):
            return self.choice([None, True, 0, 1.5, "", "7", [], {}])
        if isinstance(value, str):
            at = self.randint(0, len(value))
            return value[:at] + self.text("019ax.-+\n😀", self.randint(0, 1)) + value[at + self.randint(0, 1):]
        if isinstance(value, list):
            return self.choice([value[1:], value + value[:1]])
        if isinstance(value, dict):
            return {**value, "other": 1}
        return self.choice([value + 1, value - 1, -value, value % 1000 + 0.1, str(value)])

    def change(self, holder):
        field = self.choice(list(holder) if isinstance(holder, dict) else range(len(holder)))
        if isinstance(holder[field], (dict, list)) and holder[field] and self.random() < 0.75:
            self.change(holder[field])
        elif self.random() < 0.1:
            del holder[field]
        else:
            holder[field] = self.nearly(holder[field])

    def changed_order(self):
        order = self.order()
        for _ in range(self.randint(0, 2)):
            self.change(order)
        return order


def has_padded_decimal(value, path):
    """pydantic takes white space around a Decimal's text, although its own pattern forbids that."""
    for step in path.split("/")[1:]:
        value = value[int(step) if isinstance(value, list) else step]
    return path.endswith("/price") and isinstance(value, str) and value != value.strip()


def test_the_node_agrees_with_pydantic(pydantic, shared_trio):
    model, chance, outcomes = order_model(pydantic), Documents(SEED), Counter()

    def errors_of(document):
        try:
            model.model_validate_json(json.dumps(document))
            return []
        except pydantic.ValidationError as error:
            return error.errors()

    with Coracle(shared_trio.wait_leader().url) as db:
        orders = db["orders"]
        orders.schema(model, strict=False)
        first = model.model_validate_json(json.dumps(chance.order()))
        orders.add_all(first.model_dump(mode=mode, by_alias=True) for mode in ("python", "json"))
        for done in range(0, DOCUMENTS, BATCH):
            documents, failures = [chance.changed_order() for _ in range(min(BATCH, DOCUMENTS - done))], {}
            try:
                orders.add_all(documents)
            except CoracleError as error:
                failures = {failure["index"]: failure for failure in error.problem["failures"]}
            for index, document in enumerate(documents):
                ours, theirs = failures.get(index), errors_of(document)
                if theirs and not ours and {error["type"] for error in theirs} <= FORMAT_ERRORS:
                    outcomes["only a format is wrong"] += 1
                    continue
                if ours and not theirs and has_padded_decimal(document, ours["path"]):
                    outcomes["pydantic strips a Decimal"] += 1
                    continue
                expected = "schema_violated" if theirs else None
                assert (ours and ours["code"]) == expected, (SEED, document, ours, theirs)
                outcomes["rejected" if ours else "stored"] += 1
            orders.drop()
    print(f"pydantic {pydantic.VERSION}: {dict(outcomes)}")
    assert min(outcomes["rejected"], outcomes["stored"]) > DOCUMENTS / 4


PATTERNS = [r"^\w+$", r"^[\w\s-]+$", r"^[^\W\d_]+$", r"^\d\D?$", r"\A.\S", r"\bé\B", r"^(?P<x>[]a^])[\s\S]$"]
TEXTS = ["José", "a b-c", "a\n", "\ra", "٣", "é", "éa", "aéa", "]_", "x²", "e\u0301", "a\x85", "a\x1c", "abc", "😀", ""]


def accepted_texts(collection):
    try:
        collection.add_all({"name": text} for text in TEXTS)
    except CoracleError as error:
        assert {failure["rule"] for failure in error.problem["failures"]} == {"pattern"}
    return {document["name"] for document in collection.list()}


def test_patterns_keep_the_meaning_of_pydantic(pydantic, shared_trio):
    with Coracle(shared_trio.wait_leader().url) as db:
        for n, pattern in enumerate([*PATTERNS, "^[[:alpha:][:punct:]]+$", re.compile(r"^\w+$")]):
            model, valid = pydantic.create_model("Named", name=(str, pydantic.Field(pattern=pattern))), set()
            for text in TEXTS:
                with contextlib.suppress(pydantic.ValidationError):
                    valid.add(model(name=text).name)
            assert "warnings" not in db[f"rust{n}"].schema(model)
            assert accepted_texts(db[f"rust{n}"]) == valid, pattern


def test_patterns_keep_the_meaning_of_re(shared_trio):
    """This needs no pydantic: the model has only the two parts that the client reads."""
    def model_of(regex):
        schema = {"properties": {"name": {"type": "string", "pattern": regex.pattern}}}
        core = {"type": "str", "pattern": regex}
        return SimpleNamespace(model_json_schema=lambda: schema, __pydantic_core_schema__=core)

    with Coracle(shared_trio.wait_leader().url) as db:
        for n, regex in enumerate(map(re.compile, PATTERNS)):
            db[f"re{n}"].schema(model_of(regex))
            assert accepted_texts(db[f"re{n}"]) == set(filter(regex.search, TEXTS)), regex
        with pytest.raises(ValueError, match="another meaning"):
            db["flags"].schema(model_of(re.compile("^j", re.IGNORECASE)))
        assert db["flags"].get_schema() is None
