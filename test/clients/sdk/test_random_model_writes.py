"""Goal: each write through a model raises and has written nothing, or its document reads back as the call's instance,
and has lost no hidden value.

Method: each seed makes a model with some validators, aliases and excluded fields, and a collection with some of the
rules that it needs. The stored document also has fields that the model lacks. Each call then makes a random change.
The test works out the right document by itself. A collection with all its rules must take every valid change,
unless that moves or removes masks.

CORACLE_MODELS=2000 tries that many models of each library, and CORACLE_MODELS=17,40 only those with these seeds."""

import copy
import dataclasses
import importlib.util
import os
import random
import sys
from collections import Counter
from typing import Optional

import pydantic
import pytest
from conftest import ROOT

sys.path.append(str(ROOT / "sdk/python"))

from coracle import Coracle, CoracleError, increment  # noqa: E402

CHOSEN = os.environ.get("CORACLE_MODELS", "25")
SEEDS = [int(seed) for seed in CHOSEN.split(",") if seed] if "," in CHOSEN else range(int(CHOSEN))
IS_NEW = pydantic.VERSION >= "2"
LIBRARIES = ["dataclass", "pydantic", *["sqlmodel"] * bool(importlib.util.find_spec("sqlmodel"))]

# Each validator changes or refuses the dict of all fields, and needs this rule.
RULES = {
    "mask": ("masked", "card"), "hash": ("derived", "password"), "total": ("derived", "total"),
    "line mask": ("masked", "lines.*.code"), "limit": None, "version": None,
}


def validate(features, values):
    if "version" in features and values["version"] == 1:  # That version has its price in euros.
        values.update(version=2, price=values["price"] * 100)
    if "limit" in features and values["count"] > 50:
        raise ValueError("The count is too high.")
    if "mask" in features:
        values["card"] = "xx" + values["card"][-2:]
    if "hash" in features and not values["password"].startswith("#"):
        values["password"] = f"#{len(values['password'])}"
    if "total" in features:
        values["total"] = values["count"] * values["price"]


def validate_line(features, values):
    if "line mask" in features:
        values["code"] = "xx" + values["code"][-2:]


def make_class(library, name, fields, check, aliases=(), excluded=(), is_table=False):
    """`fields` has a hint and a default for each name. `check` is None for a class without a validator."""
    if library == "dataclass":
        namespace = {"__post_init__": lambda self: check(vars(self))} if check else {}
        described = [
            (field, hint, dataclasses.field(default_factory=lambda value=default: copy.copy(value)))
            if isinstance(default, list) else (field, hint, default) for field, (hint, default) in fields.items()
        ]
        return dataclasses.make_dataclass(name, described, namespace=namespace)

    base, field_of, options = pydantic.BaseModel, pydantic.Field, {}
    if is_table:
        import sqlmodel
        from sqlalchemy.orm import registry

        base = type(sqlmodel.SQLModel)("Base", (sqlmodel.SQLModel,), {}, registry=registry())
        field_of, options = sqlmodel.Field, {"table": True}
    namespace = {"__annotations__": {field: hint for field, (hint, _) in fields.items()}, "__module__": __name__}
    for field, (_, default) in fields.items():
        more = {"alias": aliases[field]} if field in aliases else {"exclude": True} if field in excluded else {}
        if is_table:
            more |= {"id": {"primary_key": True}, "lines": {"sa_type": sqlmodel.JSON}}.get(field, {})
        namespace[field] = field_of(default, **more)
    if check and IS_NEW:
        namespace["check"] = pydantic.model_validator(mode="after")(lambda self: check(vars(self)) or self)
    elif check:
        as_validator = pydantic.root_validator(skip_on_failure=True, allow_reuse=True)
        namespace["check"] = as_validator(lambda cls, values: check(values) or values)
    return type(base)(name, (base,), namespace, **options)


class Case:
    def __init__(self, db, library, seed):
        self.db, self.draw = db, random.Random(seed)
        draw = self.draw
        self.features = features = {name for name in RULES if seed % 5 and draw.random() < 0.45}
        has_options = library != "dataclass" and not pydantic.VERSION.startswith("1.8.")
        self.aliases = {name: f"{name}A" for name in ("name", "days") if has_options and draw.random() < 0.5}
        excluded = ["secret"] if has_options and seed % 5 and draw.random() < 0.5 else []
        self.is_plain = not features and not excluded

        check = (lambda values: validate_line(features, values)) if "line mask" in features else None
        self.Line = make_class(library, "Line", {"n": (int, 0), "code": (str, "")}, check)
        fields = {
            "id": (Optional[str], None), "name": (str, ""), "days": (Optional[int], 30), "card": (str, ""),
            "password": (str, "#0"), "count": (int, 0), "price": (int, 0), "total": (int, 0), "version": (int, 2),
            "lines": (list[self.Line], []), **dict.fromkeys(excluded, (str, "")),
        }
        check = (lambda values: validate(features, values)) if features - {"line mask"} else None
        self.Model = make_class(library, "Model", fields, check, self.aliases, excluded, library == "sqlmodel")

        needed = [RULES[name] for name in sorted(features) if RULES[name]]
        rules = needed if draw.random() < 0.6 else [rule for rule in needed if draw.random() < 0.5]
        self.rules, self.has_all_rules = rules, rules == needed
        options = {option: [field for kind, field in rules if kind == option] for option in ("masked", "derived")}
        self.plain = db[f"{library}{seed}"]
        self.models = db.collection(self.plain.name, model=self.Model, **options)

    def stored_names(self, fields):
        return {self.aliases.get(name, name): value for name, value in fields.items()}

    def store(self, lacks_days):
        """Stores a document without the model, and returns what it means in the current version."""
        price = self.draw.randint(1, 9)
        lines = [{"n": n, "code": f"{n}77{n}", "tax": n} for n in (1, 2)]
        meant = {
            "id": "a", "name": "Ada", "days": 7, "card": "4111", "password": "#3", "count": 2, "price": price * 100,
            "total": price * 200, "version": 2, "lines": lines, "secret": "hash", "newer": {"paid": True},
        }
        is_old = "version" in self.features and self.draw.random() < 0.5
        stored = {**meant, "version": 1, "price": price} if is_old else dict(meant)
        if lacks_days:
            meant["days"] = 30
            del stored["days"]
        self.plain.put("a", self.stored_names(stored))
        return copy.deepcopy(meant)

    def changes(self):
        values = {
            "name": "Bo", "days": None, "card": "5599", "password": "plain text", "count": self.draw.choice([3, 3, 99]),
            "price": 1234,
        }
        return {name: value for name, value in values.items() if self.draw.random() < 0.3}

    def edited(self, instance, changes, move):
        for name, value in changes.items():
            setattr(instance, name, value)
        instance.lines = move(instance.lines)
        return instance

    def right_document(self, meant):
        """Raises if the model refuses the document."""
        validate(self.features - {"mask"}, meant)
        return self.stored_names(meant)


def in_transaction(write):
    return lambda db, *values: db.transaction(lambda tx: write(tx, *values))


# Each takes a function that changes an instance, and may return the instance.
WHOLE_WRITES = {
    "update": lambda db, to, edit: to.update("a", edit),
    "put": lambda db, to, edit: to.put("a", edit(to.get("a"))),
    "replace": lambda db, to, edit: to.add_all([edit(to.get("a"))], existing="replace") and None,
    "merge": lambda db, to, edit: to.add_all([edit(to.get("a"))], existing="merge") and None,
    "tx.put": in_transaction(lambda tx, to, edit: tx.put(to, "a", edit(tx.get(to, "a"))) or tx.get(to, "a")),
    "blind tx.put": in_transaction(lambda tx, to, edit: tx.put(to, "a", edit(to.get("a")))),
}
PATCHES = {
    "patch": lambda db, to, changes: to.patch("a", changes),
    "claim": lambda db, to, changes: to.claim({"id": "a"}, changes)[0],
    "patch_all": lambda db, to, changes: to.patch_all({"id": "a"}, changes) and None,
    "upsert": lambda db, to, changes: to.upsert({"id": "a"}, create={}, update=changes),
    "tx.patch": in_transaction(lambda tx, to, changes: tx.patch(to, "a", changes)),
    "tx.patch_all": in_transaction(lambda tx, to, changes: tx.patch_all(to, {"id": "a"}, changes) and tx.get(to, "a")),
}
ADDS = {
    "add": lambda db, to, new: to.add(new),
    "new put": lambda db, to, new: to.put("a", new),
    "add_all": lambda db, to, new: to.add_all([new]) and None,
    "new merge": lambda db, to, new: to.add_all([new], existing="merge") and None,
    "new upsert": lambda db, to, new: to.upsert({"id": "a"}, create=new),
    "tx.add": in_transaction(lambda tx, to, new: tx.add(to, new) and None),
    "tx.insert": in_transaction(lambda tx, to, new: tx.insert(to, new)),
}
MOVES = [lambda lines: lines, lambda lines: lines, lambda lines: lines[::-1], lambda lines: lines[1:]]


def prepare(case, call):
    """Returns the call's argument, and the document that it means, or None if the call must raise."""
    changes, draw = case.changes(), case.draw
    if call in ADDS:
        case.plain.delete("a")
        fields = {"id": "a", "card": "4111", **changes}
        defaults = {"name": "", "days": 30, "password": "#0", "count": 0, "price": 0, "total": 0, "version": 2}
        meant = {**defaults, "lines": [], **fields}
        if ("masked", "card") in case.rules and draw.random() < 0.3:  # A constructor has lost the real value.
            return case.edited(case.Model(), {**fields, "card": "xx11"}, list), None
        if call != "new merge" and draw.random() < 0.5:
            return case.stored_names(fields), meant
        return case.edited(case.Model(), fields, list), meant

    lacks_days = call in PATCHES and "days" not in changes and draw.random() < 0.5
    meant = {**case.store(lacks_days), **changes}
    if call in PATCHES:
        if lacks_days:
            changes["days"], meant["days"] = increment(-1), meant["days"] - 1
        if "count" in changes and draw.random() < 0.5:  # A form gives its numbers as text.
            changes["count"] = str(changes["count"])
        if "price" not in changes and draw.random() < 0.5:
            changes["price"], meant["price"] = increment(5), meant["price"] + 5
        if draw.random() < 0.3:
            changes["lines"], meant["lines"][1]["n"] = {"1": {"n": 8}}, 8
        return case.stored_names(changes), meant

    move = draw.choice(MOVES)
    meant["lines"] = move(meant["lines"])
    if case.is_plain and call not in ("update", "merge"):  # These calls replace the document of a plain model.
        del meant["secret"], meant["newer"]
        meant["lines"] = [{"n": line["n"], "code": line["code"]} for line in meant["lines"]]
    moves_masks = "line mask" in case.features and move([1, 2]) != [1, 2]
    return lambda instance: case.edited(instance, changes, move), None if moves_masks else meant


def values_of(instance):
    fields = {name: value for name, value in vars(instance).items() if not name.startswith("_")}
    return {**fields, "lines": [vars(line) for line in instance.lines]}


def try_write(case, call, write):
    argument, meant = prepare(case, call)
    before = case.plain.read("a")
    try:
        right = meant and case.right_document(meant)
    except ValueError:
        right = None
    try:
        returned = write(case.db, case.models, argument)
    except (TypeError, ValueError, CoracleError) as error:
        assert case.plain.read("a") == before, "the call has raised after it has written"
        assert right is None or not case.has_all_rules, f"a valid change is refused: {error!r}"
        return "refused"

    stored = case.plain.get("a")
    if call in ADDS:
        stored.pop("secret", None)  # SQLModel stores its excluded column.
    assert stored == right
    assert returned is None or values_of(returned) == values_of(case.models.get("a"))
    return "stored"


@pytest.fixture(scope="module")
def node(make_module_cluster):
    return make_module_cluster(1).start().wait_formed()[0]


@pytest.mark.parametrize("library", LIBRARIES)
def test_each_write_obeys_its_model(node, library, caplog):
    results = Counter()
    with Coracle(node.url) as db:
        for seed in SEEDS:
            case = Case(db, library, seed)
            for call, write in {**ADDS, **WHOLE_WRITES, **PATCHES}.items():
                try:
                    results[try_write(case, call, write)] += 1
                except AssertionError as error:
                    raise AssertionError(f"seed {seed}, {call}, with {sorted(case.features)}") from error
            case.plain.drop()
    print(library, pydantic.VERSION, dict(results))
    assert results["stored"] > results["refused"] and not caplog.messages
