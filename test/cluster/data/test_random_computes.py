"""Goal: bulk updates with the patch operation `compute` leave what PostgreSQL's UPDATE leaves, with any indexes.
Method: the collections, filters and expressions are those of test_random_reports.py. Each patch has up to three
operations, which SQL runs one after the other. If a result is null, the node must refuse, and change nothing.

    CORACLE_REPORTS=5000    the number of updates (200; make torture NAME=reports)"""

import random
from collections import Counter
from urllib.parse import urlencode

import pytest

from databases import postgres  # noqa: F401
from test_random_reports import (
    COPIES, MISSING, REPORTS, SEED, Report, ask_sql, create_table, draw_collection, draw_expression, draw_filter,
    from_json, stored_fields, store, to_json,
)

pytestmark = pytest.mark.long

ROUND = 20  # updates of one collection
FIELDS = stored_fields("t")
NUMBERS = [f for f in FIELDS if f.kind == "number"]


def draw_operation(r):
    """Rounds each result, and limits its size, so that no series of products gets too many digits."""
    condition_json, condition = draw_filter(r, FIELDS, 1)
    (first_json, first), (second_json, second) = (draw_expression(r, NUMBERS, depth, True) for depth in (2, 1))
    digits, field = r.choice([-1, 0, 1, 2, 2, 9, 20]), r.choice(["n", "price"])
    expression = {"round": [{"if": [condition_json, first_json, second_json]}, digits]}
    value = f"round(CASE WHEN {condition} THEN {first} ELSE {second} END, {digits})"
    if r.random() < 0.8:
        expression, value = {"ifNull": [expression, 3]}, f"coalesce({value}, 3)"
    limit = {"if": [{field: {"gt": -10**9, "lt": 10**9}}, field, 7]}
    return [(field, expression, value),
            (field, limit, f"CASE WHEN abs(t.{field}) < 1e9 THEN t.{field} ELSE 7 END")]


def update_in_sql(sql, name, condition, operations):
    """Returns the number of matches, or None if a result is null."""
    sql(f"DROP TABLE IF EXISTS matches; CREATE TABLE matches AS SELECT * FROM {name} t WHERE {condition}")
    for field, _, value in operations:
        sql(f"UPDATE matches t SET {field} = {value}, lacks_{field} = FALSE")
        if sql(f"SELECT count(*) AS n FROM matches WHERE {field} IS NULL")[0]["n"] > 0:
            return None
    sql(f"DELETE FROM {name} WHERE key IN (SELECT key FROM matches); INSERT INTO {name} SELECT * FROM matches")
    return sql("SELECT count(*) AS n FROM matches")[0]["n"]


def compare_round(node, sql, number, seen):
    r, name = random.Random(f"{SEED} {number}"), f"c{number}"
    collection = draw_collection(r, r.choice([20, 150, 400]), False)
    create_table(sql, name, collection)
    store(r, node, name, collection, False)

    for _ in range(ROUND):
        # A bulk update refuses a negation that would take a document without the field. All have a place.
        filter, condition = draw_filter(r, FIELDS[:1], 0)
        operations = [each for _ in range(r.choice([1, 1, 2])) for each in draw_operation(r)]
        patch = [{"op": "compute", "path": f"/{field}", "value": value} for field, value, _ in operations]
        query = urlencode({"filter": to_json(filter), "limit": "all"})
        answers = [node.request("PATCH", f"/v1/collections/{copy}_{name}?{query}", to_json(patch)) for copy in COPIES]
        case = (SEED, to_json(filter), to_json(patch), answers[0].body)
        if b"64 operands" in answers[0].body:
            seen["too long"] += 1
        elif b"To select all documents" in answers[0].body:  # the alternatives of an `if` take every value
            seen["always true"] += 1
        elif b"may hold by mistake" in answers[0].body:  # a negation has met a missing field
            seen["ambiguous"] += 1
        else:
            count = update_in_sql(sql, name, condition, operations)
            expected = (422, 0) if count is None else (200, count)
            assert [(each.status, each.json().get("changed", 0)) for each in answers] == [expected] * 2, case
            seen["null" if count is None else "changed" if count else "no match"] += 1

        rows, _ = ask_sql(sql, Report({"limit": 1000}, f"{name} t", order="t.place", shown=FIELDS))
        for copy in COPIES:
            documents = from_json(node.get(f"/v1/collections/{copy}_{name}?sort=place&limit=1000").body)
            assert [[each.get(f.path, MISSING) for f in FIELDS] for each in documents] == rows, case


@pytest.mark.limit_s(120 + REPORTS // 2)
def test_updates_agree_with_postgres(make_cluster, postgres, measured):  # noqa: F811
    node, seen = make_cluster(1, ["--storage=memory"]).start().wait_leader(), Counter()
    for number in range(max(1, REPORTS // ROUND)):
        compare_round(node, postgres, number, seen)
    measured(f"computing updates beside PostgreSQL, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["changed"] > sum(seen.values()) // 3
