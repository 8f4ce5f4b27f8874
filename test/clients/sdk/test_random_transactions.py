"""Goal: transactions that read their writes, and write documents several times, are serializable. Method: all clients
run random ones at once while leaders are killed. SQL replays them in the order of their commits, and must give the same
reads and the same data. A transaction that was refused must fail in SQL too, at some moment while it ran.

    CORACLE_REPLAY='5000 postgres'    transactions, and the database (100 and sqlite; make torture NAME=replay)
    CORACLE_REPLAY_TABLE=cards        the collection that is declared as a table (lists)
    CORACLE_REPLAY_LONG=0.3           the share of transactions that are long enough to leave out reads (0)"""

import itertools
import json
import os
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import SimpleNamespace

import pytest
from conftest import Client
from operators import op

from client import wait_until
from databases import postgres, sqlite  # noqa: F401

TRANSACTIONS, DATABASE = os.environ.get("CORACLE_REPLAY", "100 sqlite").split()
DECLARED_TABLE = os.environ.get("CORACLE_REPLAY_TABLE", "lists")
LONG_SHARE = float(os.environ.get("CORACLE_REPLAY_LONG", 0))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 100  # transactions between two comparisons of the data; one leader dies in each round
TABLES, IDS = ["cards", "lists"], list("abcdefghijkl")
FIELDS = ["id", "kind", "n", "price", "code", "link"]  # `code` is unique, and `link` is expanded
DAY = 86400
COMPUTED_PRICE = {"if": [{"n": op.gte(10)}, {"round": [{"times": ["n", 0.25]}, 0]}, {"ifNull": ["price", 1]}]}
COMPUTED_PRICE_IN_SQL = "CASE WHEN n >= 10 THEN round(n * 0.25) ELSE coalesce(price, 1) END"
TOTALS = ("sum", "min", "max", "avg", "count_distinct")
READS = ("get", "get_many", "first", "list", "count", "groups", "patch_all", "delete_all")


# ---- Random transactions


def draw_call(r):
    def some(chance=0.4, **values):
        return {name: value for name, value in values.items() if r.random() < chance}

    table, id = r.choice([*TABLES, "cards"]), r.choice(IDS)
    fields = {"kind": r.choice("xyz"), "n": r.randrange(20)}
    document = fields | some(0.7, price=r.randrange(3), link=r.choice(IDS)) | some(0.3, code=r.randrange(30))
    counter = {"$increment": [r.randint(-3, 3), some(0.1, min=0)]}
    patch = some(**document) | some(n=counter) | some(0.1, price=None, code=None) | some(0.1, **{"7": None})
    if "n" not in patch:  # An expression may not read a field that its patch changes.
        patch |= some(0.3, price={"$compute": COMPUTED_PRICE})
    where = r.choice([{"kind": fields["kind"]}, {"n": op.lt(fields["n"])}, {"n": op.gte(fields["n"])}])
    anywhere = r.choice([where, {}])
    expiry = r.choice([{}, {}, {"expires_in": DAY * r.randint(1, 9)} | some(renew=False)])
    order, part = some(0.8, sort=r.choice(["n", "-n", "kind,-price"])), some(only_fields=[r.choice(FIELDS[1:])])
    offset, limit = some(offset=r.randint(1, 3)), some(0.7, limit=r.randint(1, 3))
    totals = some(sum="n", min="n", max="price") | some(0.2, avg="price", count_distinct="link")
    calls = [
        (6, "put", [id, document], expiry),
        (0.3, "put", [id, document], r.choice([{"expires_in": "keep"}, {"if_missing": True}])),
        (6, "patch", [id, patch], expiry | some(0.9, create=True)),
        (0.3, "add", [{"id": id, **document}], {}),
        (0.3, "add", [{"id": f"brief{r.getrandbits(60)}", **fields}], {"expires_in": 1}),
        (1, "delete", [id], {}),
        (2, "patch_all", [where, patch | {"code": None}], order | limit),
        (1, "delete_all", [where], order | limit),
        (2, "get", [id], part),
        (1, "get_many", [r.sample(IDS, 3)], part),
        (2, "first", [where], order | offset | part),
        (4, "list", [anywhere], order | offset | limit | part | some(expand={"link": r.choice(TABLES)})),
        (2, "count", [anywhere], {}),
        (3, "groups", [anywhere], {"by": "kind"} | totals | some(sort="-count", offset=1) | limit),
    ]
    _, method, values, options = r.choices(calls, [call[0] for call in calls])[0]
    return method, [table, *values], options


def draw_lookups(r: random.Random) -> list:
    """Returns many reads by equality, between writes that cannot fail."""
    table, calls = r.choice(TABLES), []
    for _ in range(40):
        id, where, document = r.choice(IDS), {"n": r.randrange(20)}, {"kind": r.choice("xyz"), "n": r.randrange(20)}
        calls.append((r.choice(["first", "list", "count"]), [table, where], {}))
        writes = [
            ("put", [table, id, document], {}), ("patch", [table, id, document], {"create": True}),
            ("patch_all", [table, where, document], {}), ("delete_all", [table, where], {}),
        ]
        if r.random() < 0.4:
            calls.append(r.choice(writes))
    return calls


def draw_calls(r):
    if LONG_SHARE and r.random() < LONG_SHARE:
        return draw_lookups(r)
    calls = []
    for method, values, options in (draw_call(r) for _ in range(r.randint(3, 9))):
        if method == "put" and any("only_fields" in call[2] for call in calls):
            calls.append(("get", values[:2], {}))  # The clients put no document that was read only in part.
        calls.append((method, values, options))
    return calls


def run_transaction(client, number):
    """The revision of its document in `commits` tells the order."""
    run = SimpleNamespace(id=str(number), calls=draw_calls(random.Random(f"{SEED} {number}")), began=time.monotonic())
    event = client.begin("transact").event()
    while "run" in event:
        run.results, run.attempts = [], event["run"]
        client.tx("put", "commits", run.id, {})
        for method, values, options in run.calls:
            event = client.begin("tx", method, *values, **options).event()
            if "error" in event:
                assert event["error"] == "Conflict", event
                break
            result = json.loads(json.dumps(event["result"]).replace('"countDistinct"', '"count_distinct"'))
            run.results.append(result if method in READS else None)
        event = client.begin("end").event() if "result" in event else client.begin("end", fail="refused").event()
    run.ended, run.is_refused = time.monotonic(), "error" in event
    assert not run.is_refused or event.get("code") == "transaction_failed" or "refused" in event["message"], event
    return run


# ---- The same in SQL


class Refused(Exception):
    pass


def require(condition):
    if not condition:
        raise Refused


def literal(value):
    return "NULL" if value is None else repr(value)


def clauses(where, sort=None, limit=1000, offset=0, by=None):
    conditions = ["1 = 1"]
    for field, test in where.items():
        [(operator, value)] = test["$operators"] if isinstance(test, dict) else [("eq", test)]
        conditions.append(f"{field} {dict(eq='=', lt='<', gte='>=')[operator]} {literal(value)}")
    keys = [*(sort.split(",") if sort else []), by or "id"]
    order = ", ".join(f"{key.lstrip('-')} {'DESC' if key[0] == '-' else 'ASC'} NULLS LAST" for key in keys)
    grouping = f"GROUP BY {by}" if by else ""
    return f"WHERE {' AND '.join(conditions)} {grouping} ORDER BY {order} LIMIT {limit} OFFSET {offset}"


def without_nulls(row, fields):
    return {field: row[field] for field in fields if row[field] is not None}


class Model:
    """Has the calls of a transaction. `sql` returns the rows of a statement."""

    def __init__(self, sql):
        self.sql = sql
        for table in TABLES:
            sql(f"CREATE TABLE {table} (id text UNIQUE, kind text, n int, price int, code int, link text, ttl int)")

    def list(self, table, where, only_fields=FIELDS, expand=None, **page):
        rows = self.sql(f"SELECT * FROM {table} {clauses(where, **page)}")
        documents = [without_nulls(row, ["id", *only_fields]) for row in rows]
        if not expand:
            return documents
        links = [self.get(expand["link"], row["link"]) for row in rows]
        return [{"document": document, "expanded": {"link": link}} for document, link in zip(documents, links)]

    def first(self, table, where, **options):
        return next(iter(self.list(table, where, limit=1, **options)), None)

    def get(self, table, id, **options):
        return self.first(table, {"id": id}, **options)

    def get_many(self, table, ids, **options):
        return [self.get(table, id, **options) for id in ids]

    def count(self, table, where):
        return len(self.list(table, where))

    def groups(self, table, where, **options):
        totals = {total: options.pop(total) for total in TOTALS if total in options}
        columns = "count(*) AS count, coalesce(sum(n), 0) AS sum, min(n) AS min, max(price) AS max, avg(price) AS avg"
        columns += ", count(DISTINCT link) AS count_distinct"
        return [
            {"group": without_nulls(row, ["kind"]), "count": row["count"]}
            | {total: {field: row[total] and pytest.approx(row[total])} for total, field in totals.items()}
            for row in self.sql(f"SELECT kind, {columns} FROM {table} {clauses(where, **options)}")
        ]

    def patch(self, table, id, changes, create=False, expires_in=None, renew=True):
        old, values = self.get(table, id), {"id": "id"}
        require(old or create)
        self.sql(f"INSERT INTO {table} (id, ttl) VALUES ('{id}', {literal(expires_in)}) ON CONFLICT DO NOTHING")
        for field in changes.keys() & {*FIELDS, "ttl"}:
            values[field] = literal(changes[field])
            if changes[field] == {"$compute": COMPUTED_PRICE}:
                values[field] = COMPUTED_PRICE_IN_SQL
            elif isinstance(changes[field], dict):
                amount, bounds = changes[field]["$increment"]
                require(not bounds or (old or {}).get(field, 0) + amount >= bounds["min"])
                values[field] = f"coalesce({field}, 0) + {amount}"
        if expires_in and renew:
            values["ttl"] = str(expires_in)
        self.sql(f"UPDATE {table} SET {', '.join(map(' = '.join, values.items()))} WHERE id = '{id}'")

    def put(self, table, id, document, if_missing=False, expires_in=None, renew=True):
        require(not (if_missing and self.get(table, id)))
        changes = dict.fromkeys(FIELDS[1:] + ([] if expires_in else ["ttl"])) | document
        keeps = expires_in == "keep"
        self.patch(table, id, changes, not keeps, None if keeps else expires_in, renew)

    def add(self, table, document, **options):
        self.put(table, document["id"], document, if_missing=True, **options)

    def delete(self, table, id):
        require(self.get(table, id))
        self.sql(f"DELETE FROM {table} WHERE id = '{id}'")

    def patch_all(self, table, where, changes, **page):
        return len([self.patch(table, each["id"], changes) for each in self.list(table, where, **page)])

    def delete_all(self, table, where, **page):
        return len([self.delete(table, each["id"]) for each in self.list(table, where, **page)])

    def replay(self, run):
        """Returns the results up to a refusal, and whether there is one. Unique values count at the end."""
        results = []
        self.sql("BEGIN")
        try:
            for method, values, options in run.calls:
                results.append(getattr(self, method)(*values, **options))
            for table in TABLES:
                require(not self.sql(f"SELECT code FROM {table} GROUP BY code HAVING count(code) > 1"))
        except Refused:
            return results, True
        finally:
            self.sql("ROLLBACK" if run.is_refused else "COMMIT")
        return results, False

    def refuses(self, run):
        results, is_refused = self.replay(run)
        return is_refused and all(ours == theirs for ours, theirs in zip(results, run.results))


# ---- The comparison


def read_state(node, runs, position):
    """Returns the tables, the runs by the revisions of their commits, the deletions since the position, and the next
    position. Returns None if a document has expired between these requests."""
    feed = f"/v1/changes?collection={','.join(TABLES)}&wait_ms=0&since="
    reads = [{"path": f"commits/{run.id}"} for run in runs]
    reads += [{"path": table, "with": "expires_in", "limit": 1000} for table in TABLES]
    news = node.get(feed + position).json()
    results = node.request("POST", "/v1/reads", json.dumps({"reads": reads})).json().get("results")
    if not results or "position" not in news or node.get(feed + news["position"]).json().get("changes") != []:
        return None
    assert [each["status"] == 404 for each in results[:len(runs)]] == [run.is_refused for run in runs]
    commits = {each["revision"]: run for each, run in zip(results, runs) if not run.is_refused}
    deletions = [each for each in news["changes"] if each.get("deleted")]
    return [each["documents"] for each in results[len(runs):]], commits, deletions, news["position"]


def replay_round(model, runs, commits, expiries):
    unexplained = [run for run in runs if run.is_refused]
    for revision in [*sorted({*commits, *(each["revision"] for each in expiries)}), 2**64]:
        earliest = max((run.began for at, run in commits.items() if at < revision), default=0)
        latest = min((run.ended for at, run in commits.items() if at >= revision), default=time.monotonic())
        unexplained = [
            run for run in unexplained if run.ended < earliest or run.began > latest or not model.refuses(run)
        ]
        if run := commits.get(revision):
            assert model.replay(run) == (run.results, False), run.calls
        for each in expiries:
            if each["revision"] == revision:
                model.sql(f"DELETE FROM {each['collection']} WHERE id = '{each['id']}' AND ttl = 1")
    assert unexplained == []


@pytest.mark.elections
def test_sql_gives_the_same(make_cluster, request):
    model, cluster = Model(request.getfixturevalue(DATABASE)), make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    for index in ("cards/indexes/kind,n", "cards/indexes/n", *(f"{name}/indexes/code?unique=true" for name in TABLES)):
        assert leader.request("PUT", f"/v1/collections/{index}").status == 201
    schema = json.dumps({"properties": dict.fromkeys(FIELDS[1:], True), "additionalProperties": True})
    assert leader.request("PUT", f"/v1/collections/{DECLARED_TABLE}/schema/current?table=true", schema).status == 201
    position = leader.get(f"/v1/changes?collection={','.join(TABLES)}").json()["position"]
    clients, counts = [Client(language) for language in ("js", "python", "js", "async")], Counter()
    for client in clients:
        request.addfinalizer(client.process.kill)
        client.connect([node.url for node in cluster.nodes], combine_writes=True, retry_seconds=300)

    def work(client, numbers, victim):
        for number in numbers:
            if number % ROUND == ROUND // 2:
                victim.kill()
            yield run_transaction(client, number)

    for first in range(0, int(TRANSACTIONS), ROUND):
        numbers = iter(range(first, first + ROUND))
        with ThreadPoolExecutor(len(clients)) as threads:
            runs = list(itertools.chain(*threads.map(list, [work(client, numbers, leader) for client in clients])))
        leader.start()
        leader, _ = cluster.wait_formed()
        tables, commits, deletions, position = wait_until("one state", partial(read_state, leader, runs, position))
        expiries = [each for each in deletions if each["revision"] not in commits]
        replay_round(model, runs, commits, expiries)
        for table, rows in zip(TABLES, tables):
            for row in rows:
                if row["expires_in"]:
                    row["document"]["ttl"] = round(row["expires_in"] / DAY) * DAY or 1
            assert [row["document"] for row in rows] == model.list(table, {}, [*FIELDS, "ttl"])
        counts.update(committed=len(commits), refused=ROUND - len(commits), expired=len(expiries), kills=1)
        counts.update(conflicts=sum(run.attempts - 1 for run in runs))
    print(f"\nseed {SEED}, {DATABASE}: {dict(counts)}")
    assert counts["committed"] > counts["refused"] > 0
