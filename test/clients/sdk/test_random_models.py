"""Goal: whatever pydantic can write and read back, the client returns equal, but for its documented forms of times and
numbers. So it does with dataclasses. The models are random, and pydantic is the installed one, in version 1 or 2.

CORACLE_MODELS=2000 tries that many models, and CORACLE_MODELS=17,40 only those with these seeds."""

import dataclasses
import os
import sys
from collections import Counter
from contextlib import suppress
from datetime import datetime
from decimal import Decimal

import pydantic
import pytest
from conftest import ROOT

sys.path.append(str(ROOT / "sdk/python"))

from coracle import Coracle, CoracleError  # noqa: E402
from random_models import IS_NEW, program, run  # noqa: E402

CHOSEN = os.environ.get("CORACLE_MODELS", "60")
SEEDS = [int(seed) for seed in CHOSEN.split(",") if seed] if "," in CHOSEN else range(int(CHOSEN))
if "CORACLE_MODELS" not in os.environ:
    SEEDS = [89, 973, 1715, *SEEDS]  # These have unions that are hard to read with pydantic 2.13.


def comparable(value):
    """== alone would overlook another class in pydantic 1, and take True for 1."""
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        return type(value), comparable({**vars(value), **(getattr(value, "model_extra", None) or {})})
    if isinstance(value, dict):
        return {(type(key), key): comparable(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return type(value), [comparable(inner) for inner in value]
    if isinstance(value, datetime) and value.tzinfo:
        return value.replace(microsecond=value.microsecond // 1000 * 1000)
    return Decimal(str(value)) if type(value) in (int, float, Decimal) else (type(value), value)


def pydantic_reads_back(generated):
    def read(instance):
        if dataclasses.is_dataclass(instance):
            return instance
        if IS_NEW:
            return instance.model_validate_json(instance.model_dump_json(by_alias=True, round_trip=True))
        return instance.parse_raw(instance.json(by_alias=True))

    with suppress(Exception):
        return all(comparable(read(each)) == comparable(each) for each in (generated.first, generated.second))
    return False


def each_program(check, seeds=SEEDS):
    """Runs the check for each program that pydantic reads back, and counts the results. pydantic 2 cannot read a field
    that it writes under another alias. The client must, so such a program is judged without its aliases."""
    results, failures = Counter(), []
    for seed in seeds:
        source = program(seed)
        try:
            is_judged = IS_NEW and pydantic_reads_back(run(program(seed, has_aliases=False)))
            generated = run(source)
        except (TypeError, RuntimeError):  # pydantic refuses some combinations of its features.
            results["invalid"] += 1
            continue
        try:
            is_judged = is_judged or pydantic_reads_back(generated)
            results[check(generated, f"m{seed}") if is_judged else "not read back by pydantic"] += 1
        except Exception as error:
            failures.append((len(source), f"seed {seed}: {error!r:.2000}\n{source}"))
    print(dict(results))
    shortest = "\n\n".join(text for _, text in sorted(failures)[:5])
    assert len(failures) == 0, f"{len(failures)} programs fail. The shortest:\n{shortest}"
    return results


@pytest.fixture(scope="module")
def node(make_module_cluster):
    return make_module_cluster(1).start().wait_formed()[0]


@pytest.fixture
def db(node):
    with Coracle(node.url) as db:
        yield db


def test_what_is_stored_is_read_back(db):
    def check(generated, name):
        first, second = generated.first, generated.second
        models, plain = db.collection(name, model=generated.Model), db[name]

        def expect(call, instance, *results):
            for found in (*results, models.get("a")):
                assert comparable(found) == comparable(instance), f"after {call}: {found!r}, of {plain.get('a')}"

        expect("put", first, models.put("a", first))
        models.add_all([second], existing="replace")
        expect("add_all", second)
        expect("a transaction", first, db.transaction(lambda tx: tx.put(models, "a", first) or tx.get(models, "a")))

        config = getattr(first, "model_config", None) or getattr(getattr(first, "__config__", None), "__dict__", {})
        unknown = {} if config.get("extra") in ("allow", "forbid") else {"unknown": "stays"}
        old = [{"version": 1, "amount": 20}] if hasattr(first, "to_cents") else []
        for earlier in ({}, *old):
            models.put("a", first)
            plain.patch("a", {**unknown, **earlier})
            expect(f"an update with {earlier}", second, models.update("a", lambda _: second))
            assert unknown.items() <= plain.get("a").items()
        if old:
            plain.patch("a", {"seen": "2026-03-01T23:30:00.000100-05:00"})
            assert models.update("a", lambda same: same).hour == "23"

            # No write removes a field that the model lacks, and this one would convert the new amount too.
            models.put("a", first)
            stored = plain.patch("a", {"old": True, "amount": 7})
            try:
                expect("an update with a mark", second, models.update("a", lambda _: second))
            except ValueError as error:
                assert '"amount"' in str(error) and plain.get("a") == stored

        if "extra='allow'" not in generated.source:  # Such a model shows the stored fields that a patch keeps.
            holders = db.collection(name, model=generated.Holder)
            holders.put("b", generated.make(generated.Holder, inner=first))
            assert comparable(holders.patch("b", {"inner": second}).inner) == comparable(second), f"{plain.get('b')}"
        plain.drop()
        return "equal"

    assert each_program(check)["equal"] >= len(SEEDS) // 2


def with_unset_defaults(value):
    """Marks each field that has its default as unset, as if the program had left it out."""
    if isinstance(value, pydantic.BaseModel):
        for name, field in (type(value).model_fields if IS_NEW else value.__fields__).items():
            if comparable(getattr(value, name)) == comparable((field.default_factory or (lambda: field.default))()):
                (value.model_fields_set if IS_NEW else value.__fields_set__).discard(name)
    for inner in children(value).values():
        with_unset_defaults(inner)
    return value


def children(value):
    is_model = isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value)
    return vars(value) if is_model else value if isinstance(value, dict) else {}


def has_none_in_dict(value):
    return any(
        (inner is None and isinstance(value, dict)) or has_none_in_dict(inner) for inner in children(value).values()
    )


def assert_merged(given, found):
    """Only an unset field may have kept its stored value."""
    assert type(found) is type(given) or comparable(found) == comparable(given)
    if not children(given):
        assert comparable(found) == comparable(given)
    for name, value in children(given).items():
        if isinstance(given, pydantic.BaseModel):
            is_set = name in (given.model_fields_set if IS_NEW else given.__fields_set__)
            if not is_set:
                continue
        assert_merged(value, children(found)[name])


def test_a_merging_import_is_read_back(db):
    """A new document reads as the instance. So does an existing one, if it would after a merge of all fields."""
    def check(generated, name):
        models, plain = db.collection(name, model=generated.Model), db[name]
        given, result = with_unset_defaults(generated.second), "only new"
        if has_none_in_dict(given):
            return "removes a key"
        models.add_all([given], existing="merge")
        assert comparable(models.get("a")) == comparable(given), f"{plain.get('a')}"
        all_fields = plain.get("a")
        for earlier in ({}, {"version": 1, "amount": 20})[:1 + hasattr(given, "to_cents")]:
            models.put("a", generated.first)
            stored, found = plain.patch("a", earlier), None
            try:
                plain.add_all([all_fields], existing="merge")
            except CoracleError as error:  # An object does not merge into a value of another type.
                assert "patch_not_applicable" in repr(error) and plain.get("a") == stored
                continue
            with suppress(TypeError, ValueError):
                found = models.get("a")
            if comparable(found) == comparable(given):
                plain.put("a", stored)
                models.add_all([given], existing="merge")
                assert_merged(given, models.get("a"))
                result = "merged"
        plain.drop()
        return result

    assert each_program(check)["merged"] >= len(SEEDS) // 4
