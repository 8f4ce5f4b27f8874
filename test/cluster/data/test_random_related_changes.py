"""Goal: bulk updates and deletes with `$has` give the counts and the final states of SQL's UPDATE and DELETE with
EXISTS, with their cascades and nulls. Method: each round draws five tables with nulls, and stores them twice: with only
the indexes of their references, and with further ones. Each copy gets each random change in another way.

    CORACLE_RELATED_CHANGES='5000 postgres'    changes, and the database (24 and sqlite; make torture NAME=joins)"""

import json
import os
import random
import re
from collections import Counter
from urllib.parse import quote

import pytest

from client import wait_until
from data.test_random_joins import literal, some
from databases import postgres, sqlite  # noqa: F401
from related import Database, command

CHANGES, DATABASE = os.environ.get("CORACLE_RELATED_CHANGES", "24 sqlite").split()
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 12  # changes of one database
COPIES = ("bare", "indexed")
TABLES = ("teams", "rooms", "members", "bookings", "notes")  # parents first
REFERENCES = [
    ("members", "team", "teams"), ("rooms", "team", "teams"), ("bookings", "member", "members"),
    ("bookings", "room", "rooms"), ("notes", "booking", "bookings"), ("notes", "member", "members"),
]
WORDS = ["mast", "oar", "rope", "sail"]
COMPARISONS = {"eq": "=", "lt": "<", "gte": ">="}
COUNT = [{"op": "increment", "path": "/visits", "value": 1}]


def references_from(table):
    return [(by, to) for children, by, to in REFERENCES if children == table]


def draw_rows(r):
    largest = r.choice([30, 300, 2600])  # the largest needs several batches
    rows = {}
    for table in TABLES:
        rows[table] = [
            {"id": id, "n": r.choice([None, *range(5)]), "s": r.choice(WORDS), "visits": 0} | {
                by: int(len(rows[to]) * r.random() ** 2) + 1 if r.random() < 0.85 else None
                for by, to in references_from(table)
            }
            for id in range(1, 1 + r.choice([3, largest // 3, largest]))
        ]
    return rows


def draw_has(r, table, own, depth):
    parts = [{"one": to, "by": by} for by, to in references_from(table) if to != own]
    parts += [{"many": children, "by": by} for children, by, to in REFERENCES if to == table and children != own]
    if not parts:
        return draw_filter(r, table, own, 0)
    part = r.choice(parts)
    has = {"$has": part | some(r, 0.7, filter=draw_filter(r, part.get("one") or part["many"], own, depth - 1))}
    return has if r.random() < 0.6 else {"$not": has}


def draw_filter(r, table, own, depth):
    choice = r.random() if depth > 0 else 1
    if choice < 0.4:
        return draw_has(r, table, own, depth)
    if choice < 0.6:
        return {r.choice(["$and", "$or"]): [draw_has(r, table, own, depth), draw_filter(r, table, own, depth - 1)]}
    if choice < 0.7:
        return {"$not": draw_filter(r, table, own, depth - 1)}
    return r.choice([
        {"n": {r.choice(list(COMPARISONS)): r.randrange(5)}}, {"n": {"ne": r.randrange(5)}},
        {"n": {"isNull": r.random() < 0.5}}, {"s": {r.choice(list(COMPARISONS)): r.choice(WORDS)}},
        {"id": {"lt": r.choice([3, 20, 1500])}},
    ])


def condition(filter, row, depth=0):
    """Unlike in SQL, a comparison with null is false, so its negation is true."""
    (key, value), = filter.items()
    if key == "$has":
        other = f"r{depth}"
        link = f"{other}.id = {row}.{value['by']}" if "one" in value else f"{other}.{value['by']} = {row}.id"
        inner = condition(value["filter"], other, depth + 1) if "filter" in value else "TRUE"
        return f"EXISTS (SELECT 1 FROM {value.get('one') or value['many']} {other} WHERE {link} AND {inner})"
    if key == "$not":
        return f"NOT ({condition(value, row, depth)})"
    if key in ("$and", "$or"):
        return "(" + f" {key[1:]} ".join(condition(each, row, depth) for each in value) + ")"
    (operator, operand), = value.items()
    if operator == "isNull":
        return f"({row}.{key} IS NULL) = {operand}"
    if operator == "ne":
        return f"({row}.{key} = {operand}) IS NOT TRUE"
    return f"({row}.{key} {COMPARISONS[operator]} {literal(operand)}) IS TRUE"


def store(r, sql, db, prefix, rows):
    for table in TABLES:
        actions = {by: r.choice(["cascade", "null"]) for by, _ in references_from(table)}
        keys = "".join(
            f", {by} int REFERENCES {to} ON DELETE {actions[by].replace('null', 'SET NULL')}"
            for by, to in references_from(table)
        )
        sql(f"CREATE TABLE {table} (id int PRIMARY KEY, n int, s text, visits int{keys})")
        values = ",".join(f"({','.join(map(literal, row.values()))})" for row in rows[table])
        sql(f"INSERT INTO {table} VALUES {values}")
        for by in actions:
            sql(f"CREATE INDEX {table}_{by} ON {table} ({by})")

        properties = dict.fromkeys(["n", *actions], {"type": ["integer", "null"]}) | {
            "id": {"type": "integer"} | some(r, 0.5, **{"x-serial": True}),
            "s": {"type": "string"}, "visits": {"type": "integer"},
        }
        for copy in COPIES:
            db.put(f"{prefix}{copy}_{table}/schema/current?table=true", {"properties": properties})
            db.load(f"{prefix}{copy}_{table}", rows[table])
            for by, to in references_from(table):
                db.refer(f"{prefix}{copy}_{table}", by, f"{prefix}{copy}_{to}", actions[by])
        indexes = ["n", "s", "s,n", *(f"{by},n" for by in actions), *(f"s,{by}" for by in actions)]
        for index in r.sample(indexes, 3):
            db.put(f"{prefix}indexed_{table}/indexes/{index}")


def change(r, db, table, filter, patch):
    """Returns the count, or None if a delete is refused for what it would do to a related collection."""
    method, text = "DELETE" if patch is None else "PATCH", json.dumps(filter)
    way = r.choice(["url", "body", "key", "limit", "command"])
    if way == "command":
        words = ["delete", table] if patch is None else ["patch", table, json.dumps(patch)]
        result = command(db.node, *words, "--where", text, "--yes", status=None)
        if "through the reference" in " ".join(result.stderr.split()):
            return None
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)["changed"]

    path, body = f"{table}?limit={9000 if way == 'limit' else 'all'}&filter={quote(text)}", patch
    if way == "body":
        path, body = f"{table}?limit=all&filter=body", {"filter": filter} | ({"patch": patch} if patch else {})
    foretold = db.send(method, f"{path}&dry_run=true", body)
    answer = (db.having("Idempotency-Key", str(r.random())) if way == "key" else db).send(method, path, body)
    if answer.status == foretold.status == 400 and b"through the reference" in answer.body:
        return None
    assert answer.status == foretold.status == 200, (answer.body, foretold.body)
    assert answer.json()["changed"] == foretold.json()["changed"]
    return answer.json()["changed"]


def compare_round(sql, nodes, number, seen):
    r = random.Random(f"{SEED} {number}")
    rows = draw_rows(r)
    store(r, sql, nodes[0], f"r{number}", rows)
    wait_until("all is built", lambda: all(i["state"] == "ready" for i in nodes[0].node.get("/v1/indexes").json()))

    for step in range(ROUND):
        table, patch = r.choice(TABLES), COUNT if r.random() < 0.6 else None
        filter = {r.choice(["$and", "$or"]): [draw_has(r, table, table, 3), draw_filter(r, table, table, 1)]}
        filter = r.choice([filter, draw_has(r, table, table, 3)])
        counts = []
        for copy in COPIES:
            names = re.sub(f'"({"|".join(TABLES)})"', rf'"r{number}{copy}_\1"', json.dumps([table, filter]))
            counts.append(change(r, r.choice(nodes), *json.loads(names), patch))

        where, case = condition(filter, table), f"seed {SEED}, round {number}: {table} {patch} {json.dumps(filter)}"
        if patch is None and counts == [None, None]:
            seen["refused"] += 1
        else:
            expected = sql(f"SELECT count(*) AS n FROM {table} WHERE {where}")[0]["n"]
            assert counts == [expected, expected], case
            sql((f"UPDATE {table} SET visits = visits + 1" if patch else f"DELETE FROM {table}") + f" WHERE {where}")
            seen.update(["updates" if patch else "deletes"] + ["not empty"] * (expected > 0))
            seen["several batches"] += expected > 1000
        for each in [table] if patch and step < ROUND - 1 else TABLES:
            expected = [dict(row) for row in sql(f"SELECT * FROM {each} ORDER BY id")]
            for copy in COPIES:
                lines = nodes[0].having("Accept", "application/x-ndjson").send("GET", f"r{number}{copy}_{each}").body
                assert sorted(map(json.loads, lines.splitlines()), key=lambda row: row["id"]) == expected, case

    for table in reversed(TABLES):
        sql(f"DROP TABLE {table}")
        for copy in COPIES:
            command(nodes[0].node, "drop", f"r{number}{copy}_{table}", "--declarations", "--yes")


@pytest.mark.limit_s(120 + int(CHANGES))
def test_changes_agree_with_sql(make_cluster, request, measured):
    leader, followers = make_cluster(3, ["--storage=memory", "--follower-writes=forward"]).start().wait_formed()
    sql, seen = request.getfixturevalue(DATABASE), Counter()
    if DATABASE == "sqlite":
        sql("PRAGMA foreign_keys = ON")
    for number in range(max(1, int(CHANGES) // ROUND)):
        compare_round(sql, [Database(leader), Database(followers[0])], number, seen)
    measured(f"changes with $has beside {DATABASE}, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["not empty"] > int(CHANGES) // 3
