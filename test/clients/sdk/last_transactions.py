"""Goal: transactions give the same reads, errors and documents with today's clients as with the last release's, and
today's nodes serve both. Method: the two clients of a language run the same random transactions, each on a collection
of its own. The collections are plain, strict or tables.

    CORACLE_LAST_TRANSACTIONS=2000    transactions for each language and kind of collection (40)"""

import json
import os
import random
import subprocess
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from conftest import ROOT, Client
from test_cases import increment

from releases import LAST_RELEASE

TRANSACTIONS = int(os.environ.get("CORACLE_LAST_TRANSACTIONS", 40))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
DAY = 86400
IDS = ["a", "b", "7"]  # With so few, most transactions write a document several times.
TIMES = ["2026-03-01T11:00:00.000Z", "2026-03-01 14:00+03", "2026-03-02T00:00:00Z"]
FIELDS = {
    "n": {"type": "integer", "default": 5, "maximum": 12},
    "kind": {"enum": list("xyz"), "default": "x"},
    "at": {"type": "string", "format": "date-time"},
    "tags": {"type": "array", "items": {"type": "string"}},
    "home": {"type": "object", "properties": {"city": {"type": "string"}, "floor": {"type": "integer"}}},
}
DECLARATIONS = {"plain": None, "strict": "strict=true", "table": "table=true"}
SAME_CODES = {"patch_test_failed": "patch_not_applicable"}

Call = tuple[str, list, dict]


def draw_call(r: random.Random) -> Call:
    def some(chance: float = 0.4, **values: Any) -> dict:
        return {name: value for name, value in values.items() if r.random() < chance}

    id, home = r.choice(IDS), some(0.6, city=r.choice("pq"), floor=r.randrange(3))
    document = some(0.6, n=r.randrange(12), kind=r.choice("xyz"), at=r.choice(TIMES), tags=r.sample("pqr", 2))
    document |= some(0.6, home=home)
    counter = increment(r.randint(-4, 4), **some(0.3, min=0))
    tag = {r.choice(["$include", "$exclude"]): r.choice("pqr")}
    patch = some(**document) | some(n=counter) | some(0.2, tags=tag) | some(0.1, kind=None, at=None, home=None)
    operations = [
        {"op": "add", "path": "/kind", "value": "y"},
        r.choice([{"op": "test", "path": "/n", "value": 5}, {"op": "add", "path": "/tags/-", "value": "s"}]),
    ]
    where = r.choice([{"kind": r.choice("xyz")}, {"n": r.randrange(4, 8)}])
    expiry = r.choice([{}, {}, {"expires_in": DAY * r.randint(1, 9)} | some(renew=False)])
    calls = [
        (6, "put", [id, document], expiry),
        (0.4, "put", [id, document], r.choice([{"expires_in": "keep"}, {"if_missing": True}])),
        (6, "patch", [id, patch], expiry | some(0.8, create=True)),
        (0.5, "patch", [id, operations], {}),
        (0.4, r.choice(["add", "insert"]), [{"id": id, **document}], {}),
        (1, "upsert", [{"id": id}], {"create": document, "update": {"n": counter}}),
        (1, "delete", [id], {}),
        (1, "patch_all", [where, patch | {"kind": "z"}], {}),
        (0.5, "delete_all", [where], {}),
        (5, "get", [id], {}),
        (1, "get_many", [IDS], {}),
        (2, "list", [r.choice([where, {}])], some(sort="-n")),
        (1, "groups", [{}], {"by": "kind", "sum": "n"}),
    ]
    _, method, values, options = r.choices(calls, [call[0] for call in calls])[0]
    return method, values, options


def outcome_of(event: dict) -> dict:
    """Leaves out the texts of an error, which name the collection. Only an error of the whole transaction must number
    its operation. For a single patch, a node adds a number that the last release's clients could lack."""
    if "error" not in event:
        return event
    problem = event.get("problem") or {}
    cause = problem.get("problem", {}).get("code")
    operation = problem.get("operation") if event.get("code") in ("transaction_failed", "duplicate_operation") else None
    # For a test of a missing field, the last release's Python client had another code than a node.
    code, cause = (SAME_CODES.get(each, each) for each in (event.get("code"), cause))
    return {"error": event["error"], "code": code, "operation": operation, "cause": cause}


def transact(client: Client, name: str, calls: list[Call], combines: bool) -> list[dict]:
    """Returns the outcome of each call up to the first error, and of the commit."""
    assert client.begin("transact", combine_writes=combines).event() == {"run": 1}
    outcomes = []
    for method, values, options in calls:
        outcomes.append(outcome_of(client.begin("tx", method, name, *values, **options).event()))
        if "error" in outcomes[-1]:
            assert "error" in client.begin("end", fail="refused").event()
            return outcomes
    return [*outcomes, outcome_of(client.begin("end").event())]


def documents_with_days(node: Any, name: str) -> list[tuple[dict, int]]:
    rows = node.get(f"/v1/collections/{name}?with=expires_in").json()
    return [(row["document"], round((row["expires_in"] or 0) / DAY)) for row in rows]


@pytest.fixture(scope="module")
def last_release(tmp_path_factory: Any) -> Path:
    """Returns a folder with its clients and their drivers."""
    folder: Path = tmp_path_factory.mktemp("last")
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", LAST_RELEASE.commit, "sdk", "test/clients/sdk"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return folder


@pytest.mark.parametrize("kind", DECLARATIONS)
@pytest.mark.parametrize("language", ["js", "python"])
def test_the_same_as_with_the_last_clients(
    cluster: Any, last_release: Path, request: Any, name: str, language: str, kind: str
) -> None:
    print(f"\nseed {SEED}")
    node, r = cluster.leader, random.Random(f"{SEED} {language} {kind}")
    clients = {f"{name}last": Client(language, last_release), f"{name}today": Client(language)}
    for collection, client in clients.items():
        request.addfinalizer(client.process.kill)
        if DECLARATIONS[kind]:
            path = f"/v1/collections/{collection}/schema/current?{DECLARATIONS[kind]}"
            assert node.request("PUT", path, json.dumps({"type": "object", "properties": FIELDS})).status == 201
        client.connect([node.url])

    counts: Counter[str] = Counter()
    for _ in range(TRANSACTIONS):
        combines = r.random() < 0.8
        calls = [draw_call(r) for _ in range(r.randint(2, 8 if combines else 4))]
        last, today = (transact(client, collection, calls, combines) for collection, client in clients.items())
        assert today == last, (calls, combines)
        last_documents, documents = (documents_with_days(node, collection) for collection in clients)
        assert documents == last_documents, (calls, combines)
        counts[today[-1].get("cause") or today[-1].get("code") or today[-1].get("error", "committed")] += 1
    print(dict(counts))
    assert TRANSACTIONS / 3 < counts["committed"] < TRANSACTIONS
