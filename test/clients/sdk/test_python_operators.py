"""Goal: Python's operators cannot lose a condition, and the call that an error shows works when it is pasted."""

import copy
import dataclasses
import pickle
import re
import sys
from typing import Any

import pytest
from conftest import ROOT

sys.path.append(str(ROOT / "sdk/python"))

import coracle  # noqa: E402
from coracle import Coracle, gt, gte, is_in, lt, some  # noqa: E402


@pytest.fixture
def things(cluster, name):
    with Coracle(cluster.leader.url) as db:
        db[name].add_all({"id": n, "n": n, "tags": [n], "lines": [{"sku": "oar", "n": n}]} for n in range(5))
        yield db[name]


def test_a_chain_stays_as_it_is(things):
    from_two = gte(2)
    assert [things.count({"n": each}) for each in (from_two.lt(3), from_two.lt(4), from_two, gte(0))] == [1, 2, 3, 5]
    assert copy.deepcopy(from_two) == pickle.loads(pickle.dumps(from_two)) == gte(2) != gt(2)


@pytest.mark.parametrize("mistake", [lambda: gt(1) and lt(5), lambda: gt(1) or lt(5), lambda: not is_in([1])])
def test_an_operator_is_no_truth_value(mistake):
    with pytest.raises(TypeError, match=re.escape("gt(1).lt(5)")):
        mistake()


def test_an_operator_is_not_stored_through_a_model(things):
    model = dataclasses.make_dataclass("Thing", [("n", Any)])
    typed = things._db.collection(things.name, model=model)
    for write in (lambda: typed.add(model(gt(1))), lambda: typed.patch(1, {"n": some(gt(1))})):
        with pytest.raises(TypeError, match="only in a filter"):
            write()
    assert [each["n"] for each in things.list()] == list(range(5))


@pytest.mark.parametrize("field, saved, count", [
    ("n", {"gte": 1, "lt": 3}, 2), ("n", {"notIn": [1, 2], "isNull": False}, 3), ("m", {"exists": False}, 5),
    ("n", {"eqField": "id", "exists": True}, 5), ("tags", {"any": {"$or": [{"gt": 3}, {"lt": 1}]}}, 2),
    ("lines", {"any": {"sku": "oar", "n": {"gt": 1}}}, 3),
])
def test_the_call_in_an_error_can_be_pasted(things, field, saved, count):
    with pytest.raises(TypeError) as refusal:
        things.count({field: saved})
    call = re.search("Write (.*), or eq", str(refusal.value))[1]
    assert things.count({field: eval(call, vars(coracle))}) == count


def test_where_guards_a_dotted_name_in_a_transaction(things):
    """The check of the name reads the document with the filter that the write has encoded."""
    things.put(1, {"n": 1, "a.b": 0})
    things._db.transaction(lambda tx: tx.patch(things, 1, {"a.b": coracle.set_to(1)}, where={"n": gt(0)}))
    assert things.get(1)["a.b"] == 1
