"""Goal: a table stores and refuses what SQL does with the same defaults and constraints, whichever way it is written.
Method: the clients take turns with random calls, and leaders are killed in the middle of some. SQL repeats each call,
and must give the same result, the same reads inside a transaction, and the same rows.

    CORACLE_TABLE_WRITES='5000 postgres'    writes, and the database (200 and sqlite; make torture NAME=tables)"""

from __future__ import annotations

import json
import os
import random
import sqlite3
import time
from collections import Counter
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from conftest import DRIVERS, Client
from operators import op
from test_cases import increment
from test_ordered_writes import TIME
from test_random_transactions import (  # noqa: F401
    IDS, READS, SEED, Refused, clauses, literal, postgres, require, sqlite,
)

from client import wait_until

WRITES, DATABASE = os.environ.get("CORACLE_TABLE_WRITES", "200 sqlite").split()
ROUND = 100  # writes, of which a transaction or an import is one; a leader dies in each round
ROUNDS_PER_IMPORT = 4  # A large import follows, and another leader dies in it.
IMPORTED = 2100  # three requests
IMPORT_KINDS = [{}, {"existing": "replace"}, {"existing": "merge"}]
NOON = "2026-03-01T12:00:00.000Z"

# Each field has its JSON Schema, its column, and the column's constraints.
FIELDS = {
    "name": ({"type": "string"}, "text", "NOT NULL"),
    "kind": ({"enum": list("xyz"), "default": "x"}, "text DEFAULT 'x'", "NOT NULL CHECK (kind IN ('x', 'y', 'z'))"),
    "n": ({"type": "integer", "minimum": 0, "default": 10}, "int DEFAULT 10", "NOT NULL CHECK (n >= 0)"),
    "price": ({"type": ["integer", "null"], "default": 2}, "int DEFAULT 2", ""),
    "code": ({"type": ["integer", "null"]}, "int", "UNIQUE"),
    "starts": (TIME | {"default": NOON}, f"timestamptz DEFAULT '{NOON}'", "NOT NULL"),
    "due": ({"anyOf": [TIME, {"type": "null"}]}, "timestamptz", ""),
}
NULLABLE = [field for field, (_, _, constraints) in FIELDS.items() if "NOT NULL" not in constraints]
TIMES, TIMESTAMPS = ("starts", "due"), ("created", "updated")
PROPERTIES = {field: FIELDS[field][0] for field in FIELDS} | {each: TIME | {"x-timestamp": each} for each in TIMESTAMPS}
REFUSALS = (
    "schema_violated", "not_unique", "document_exists", "document_not_found", "precondition_failed",
    "increment_out_of_range", "patch_test_failed", "patch_not_applicable",
)

Call = tuple[str, list, dict]


# ---- Random calls


class SpeltTime(str):
    """SQLite cannot read all spellings, so it takes the stored form from here."""

    stored: str


def draw_time(r: random.Random) -> SpeltTime:
    moment = datetime(2026, 3, 1, r.choice([0, 12, 12, 23]), tzinfo=timezone.utc)
    moment += timedelta(microseconds=r.choice([0, 0, 0, 500_000, 59_999_999, 123_456]))
    local = moment.astimezone(timezone(timedelta(minutes=r.choice([0, 0, 180, -480, 345, 840]))))
    seconds, offset = f"{local::%S.%f}", f"{local:%z}"
    shortest = seconds.rstrip("0").rstrip(".")
    zones = [offset, f"{offset[:3]}:{offset[3:]}", offset.removesuffix("00"), *("ZZz" if offset == "+0000" else "")]
    ending = r.choice([seconds, seconds[:7], shortest, shortest.removesuffix(":00")]) + r.choice(zones)
    spelt = SpeltTime(f"{local:%Y-%m-%d}{r.choice('TTt ')}{local:%H:%M}{ending}")
    spelt.stored = moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return spelt


def some(r: random.Random, chance: float, **values: Any) -> dict:
    return {name: value for name, value in values.items() if r.random() < chance}


def draw_valid_fields(r: random.Random) -> dict:
    fields = some(r, 0.3, kind=r.choice("xyz"), n=r.randrange(20), price=r.choice([None, 0, 5]), starts=draw_time(r))
    return fields | some(r, 0.3, due=r.choice([None, draw_time(r), draw_time(r)]))


def draw_document(r: random.Random, has_code: bool = True) -> dict:
    document = some(r, 0.96, name=f"n{r.getrandbits(40)}") | draw_valid_fields(r)
    if has_code:
        document |= some(r, 0.25, code=r.choice([None, *range(12)]))
    return document | some(r, 0.02, kind=r.choice(["w", None]), n=-1)


def draw_patch(r: random.Random, has_code: bool = True) -> Any:
    fields = draw_document(r, has_code)
    removed = r.sample([field for field in FIELDS if field != "name"], r.randrange(3))
    if r.random() < 0.7:
        counter = increment(r.randint(-6, 6), **some(r, 0.2, min=5))
        changes = fields | dict.fromkeys(removed) | some(r, 0.4, n=counter) | some(r, 0.1, price=counter)
        return changes | some(r, 0.02, name=None, kind={"$setTo": None}) or {"n": counter}
    operations = [{"op": "increment", "path": "/n", "value": r.randint(-2, 2)}]
    if r.random() < 0.2:
        operations.append({"op": "test", "path": "/starts", "value": draw_time(r)})
    if r.random() < 0.2:
        operations.append({"op": "copy", "from": "/starts", "path": "/due"})
    operations += [{"op": "add", "path": f"/{each}", "value": fields[each]} for each in fields if each not in removed]
    return operations + [{"op": "remove", "path": f"/{field}"} for field in removed]


def draw_call(r: random.Random, ids: list[str], is_in_transaction: bool) -> Call:
    id = r.choice(ids)
    where = r.choice([{"kind": r.choice("xxyz")}, {"n": op.gte(10)}, {r.choice(TIMES): op.gte(draw_time(r))}])
    order, limit = {"sort": r.choice(["n", "-n", "starts", "-starts,n"])}, some(r, 0.6, limit=r.randint(1, 3))
    forged = some(r, 0.1, created=draw_time(r), updated=draw_time(r))
    calls = [
        (0.5 if is_in_transaction else 3, "add", [{"id": id, **draw_document(r)}], {}),
        (4, "put", [id, draw_document(r) | forged], some(r, 0.05, if_missing=True)),
        (7, "patch", [id, draw_patch(r)], some(r, 0.8, create=True)),
        (1 if is_in_transaction else 3, "delete", [id], {}),
        (1.5, "patch_all", [where, draw_patch(r, has_code=False)], order | limit),
        (1, "delete_all", [where], order | limit),
    ]
    if is_in_transaction:
        part = some(r, 0.3, only_fields=r.sample(list(FIELDS), 2))
        calls += [
            (5, "get", [id], {}),
            (1, "get_many", [ids], {}),
            (1, "first", [where], order),
            (2, "list", [where], order | limit | part),
            (1, "count", [where], {}),
            (1, "groups", [where], {"by": "starts", "sum": "n"}),
        ]
    else:
        # Lines take effect in no promised order, so a line has a unique value only if it is alone.
        imported = r.sample(ids, r.randint(1, 4))
        lines = [{"id": each, **draw_document(r, has_code=len(imported) == 1)} for each in imported]
        calls += [(2, "claim", [where, draw_patch(r)], order), (4, "add_all", [lines], r.choice(IMPORT_KINDS))]
    return r.choices(calls, [call[0] for call in calls])[0][1:]


def draw_transaction(r: random.Random, combines: bool) -> list[Call]:
    """Without `combines`, it writes no document twice."""
    ids, calls, written = r.sample(IDS, 2 if combines else 3), [], set()
    while not written or r.random() < 0.82:
        method, values, options = draw_call(r, ids, is_in_transaction=True)
        targets = set(IDS) if method.endswith("_all") else set()
        if method not in READS:
            targets = {values[0]["id"] if method == "add" else values[0]}
        if targets & written and not combines:
            continue
        if method == "put" and any("only_fields" in call[2] for call in calls):
            calls.append(("get", values[:1], {}))  # The clients put no document that was read only in part.
        calls.append((method, values, options))
        written |= targets
    return calls


# ---- The same in SQL


class Expression(str):
    """literal() leaves it without quotes."""

    def __repr__(self) -> str:
        return str(self)


def with_sql_times(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: with_sql_times(each) for name, each in value.items()}
    if isinstance(value, list):
        return [with_sql_times(each) for each in value]
    if not isinstance(value, SpeltTime):
        return value
    if DATABASE == "sqlite":
        return value.stored
    return Expression(f"date_trunc('milliseconds', timestamptz '{value}')")  # A column would round the time instead.


def sql_value(value: Any) -> str:
    return literal(with_sql_times(value))


def default_of(field: str) -> str:
    return "DEFAULT" if DATABASE == "postgres" else f"(SELECT {field} FROM defaults)"


def selected(field: str) -> str:
    if field in TIMES and DATABASE == "postgres":
        return f"""to_char({field} AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')"""
    return field


class Model:
    """Has the clients' calls. Coracle checks only a transaction's final documents, but SQL cannot defer CHECK and
    NOT NULL. So the calls write to `draft`, which has only the defaults, and commit() copies its rows to `items`."""

    COPY = ["DELETE FROM items", "INSERT INTO items SELECT * FROM draft"]

    def __init__(self, sql: Callable[[str], Any]) -> None:
        self.sql = sql
        self.inserts = 0  # The column `born` has this number, which tells a new row from an earlier one with its id.
        for table in ("items", "draft", "defaults"):
            columns = [f"{name} {each[1]} {each[2] if table == 'items' else ''}" for name, each in FIELDS.items()]
            sql(f"CREATE TABLE {table} (id text UNIQUE, born int, {', '.join(columns)})")
        sql("INSERT INTO defaults DEFAULT VALUES")
        if DATABASE == "postgres":
            sql(f"""CREATE FUNCTION copy_draft() RETURNS boolean LANGUAGE plpgsql AS $$
                BEGIN {'; '.join(self.COPY)}; RETURN true;
                EXCEPTION WHEN integrity_constraint_violation THEN RETURN false; END $$""")

    def commit(self, work: Callable[..., Any], *values: Any, **options: Any) -> Any:
        """Returns the result of the work, or Refused."""
        self.sql("BEGIN")
        try:
            result = work(*values, **options)
            if DATABASE == "postgres":
                require(self.sql("SELECT copy_draft()")[0]["copy_draft"])
            else:
                for statement in self.COPY:
                    self.sql(statement)
        except (Refused, sqlite3.IntegrityError):
            self.sql("ROLLBACK")
            return Refused
        self.sql("COMMIT")
        return result

    def list(self, where: dict, only_fields: Any = FIELDS, limit: int = 2 * IMPORTED, **order: Any) -> list[dict]:
        fields = ["id", *only_fields]
        columns = ", ".join(f"{selected(field)} AS shown_{field}" for field in fields)
        rows = self.sql(f"SELECT {columns} FROM draft {clauses(with_sql_times(where), limit=limit, **order)}")
        # Inside a transaction, a document may still lack its name.
        return [{each: row[f"shown_{each}"] for each in fields if each != "name" or row["shown_name"]} for row in rows]

    def first(self, where: dict, **order: Any) -> dict | None:
        return next(iter(self.list(where, limit=1, **order)), None)

    def get(self, id: str) -> dict | None:
        return self.first({"id": id})

    def get_many(self, ids: Any) -> Any:
        return [self.get(id) for id in ids]

    def count(self, where: dict) -> int:
        return len(self.list(where))

    def groups(self, where: dict, by: str, sum: str) -> Any:
        columns = f"{selected(by)} AS value, count(*) AS count, sum({sum}) AS sum"
        rows = self.sql(f"SELECT {columns} FROM draft {clauses(with_sql_times(where), by=by)}")
        return [{"group": {by: row["value"]}, "count": row["count"], "sum": {sum: row["sum"]}} for row in rows]

    def insert(self, document: dict) -> None:
        self.inserts += 1
        row = {"born": self.inserts} | document
        self.sql(f"INSERT INTO draft ({', '.join(row)}) VALUES ({', '.join(map(sql_value, row.values()))})")

    def add(self, document: dict) -> dict | None:
        require(not self.get(document["id"]))
        self.insert(document)
        return self.get(document["id"])

    def put(self, id: str, document: dict, if_missing: bool = False) -> dict | None:
        old = self.first({"id": id}, only_fields=["born"])
        require(not (old and if_missing))
        self.sql(f"DELETE FROM draft WHERE id = '{id}'")
        return self.add((old or {"id": id}) | without_timestamps(document))

    def patch(self, id: str, changes: Any, create: bool = False) -> dict | None:
        if not self.get(id):
            require(create)
            self.insert({"id": id})
        for operation in changes if isinstance(changes, list) else map(operation_of_change, changes.items()):
            self.operate(id, operation)
        return self.get(id)

    def operate(self, id: str, operation: dict) -> None:
        op, field, value = operation["op"], operation["path"][1:], sql_value(operation.get("value"))
        row = f"WHERE id = '{id}'"
        if op == "test":
            require(self.sql(f"SELECT id FROM draft {row} AND {field} = {value}"))
        elif op == "increment":
            value = f"{field} + {value}"
            condition = f">= {operation['min']}" if "min" in operation else "IS NOT NULL"
            require(self.sql(f"SELECT id FROM draft {row} AND {value} {condition}"))
        elif op == "copy":
            value = operation["from"][1:]
        elif op == "remove":
            value = default_of(field)
        self.sql(f"UPDATE draft SET {field} = {value} {row}")

    def delete(self, id: str) -> bool:
        require(self.get(id))
        self.sql(f"DELETE FROM draft WHERE id = '{id}'")
        return True

    def patch_all(self, where: dict, changes: Any, **page: Any) -> int:
        return len([self.patch(each["id"], changes) for each in self.list(where, **page)])

    def delete_all(self, where: dict, **page: Any) -> int:
        return len([self.delete(each["id"]) for each in self.list(where, **page)])

    def claim(self, where: dict, changes: Any, **order: Any) -> dict | None:
        match = self.first(where, **order)
        return match and self.patch(match["id"], changes)

    def import_line(self, line: dict, existing: str | None = None) -> None:
        if existing == "merge":
            self.patch(line["id"], line, create=True)
        else:
            self.put(line["id"], line, if_missing=existing is None)


def operation_of_change(change: tuple[str, Any]) -> dict:
    field, value = change
    if value is None and field not in NULLABLE:
        return {"op": "remove", "path": f"/{field}"}
    if isinstance(value, dict) and "$increment" in value:
        amount, bounds = value["$increment"]
        return {"op": "increment", "path": f"/{field}", "value": amount, **bounds}
    return {"op": "add", "path": f"/{field}", "value": value["$setTo"] if isinstance(value, dict) else value}


# ---- The comparison


def without_timestamps(value: Any) -> Any:
    if isinstance(value, list):
        return [without_timestamps(each) for each in value]
    if isinstance(value, dict):
        return {field: each for field, each in value.items() if field not in TIMESTAMPS}
    return value


def outcome_of(event: dict) -> Any:
    """Returns the result of a client's call, or Refused."""
    if "result" in event:
        return without_timestamps(event["result"])
    assert "problem" in event and event["problem"].get("problem", event)["code"] in REFUSALS, event
    return Refused


class Comparison:
    def __init__(self, cluster: Any, model: Model) -> None:
        self.cluster, self.model = cluster, model
        self.leader, _ = cluster.wait_formed()
        self.counts: Counter[str] = Counter()
        self.timestamps: dict[int, tuple[str, str]] = {}  # by the column `born`
        self.before_kill: Callable[[], Any] | None = None  # If it is set, the leader dies in the next write.

    def send(self, client: Client, *command: Any, **options: Any) -> dict:
        client.begin(*command, **options)
        if not self.before_kill:
            return client.event()
        self.before_kill()
        self.before_kill = None
        self.leader.kill()
        self.counts["kills"] += 1
        self.counts["kills before the result"] += client.events.empty()
        event = client.event()
        self.leader.start()
        self.leader, _ = self.cluster.wait_formed()
        return event

    def documents(self) -> dict[str, dict]:
        body = json.dumps({"reads": [{"path": "items", "limit": 2 * IMPORTED}]})
        [page] = wait_until("a read", lambda: self.leader.request("POST", "/v1/reads", body).json().get("results"))
        return {each["id"]: each for each in page["documents"]}

    def compare_rows(self, calls: Any) -> None:
        documents = self.documents()
        for row in self.model.list({}, [*FIELDS, "born"]):
            born, document = row.pop("born"), documents.pop(row["id"], {})
            assert without_timestamps(document) == row, calls
            created, updated = self.timestamps.get(born, (document["created"], ""))
            assert document["created"] == created and document["updated"] >= updated, calls
            self.timestamps[born] = created, document["updated"]
        assert documents == {}, calls

    def count(self, kind: str, outcome: Any) -> None:
        self.counts[kind] += 1
        self.counts["refused"] += outcome is Refused

    def write(self, client: Client, call: Call) -> None:
        method, values, options = call
        event = self.send(client, "collection", "items", method, *values, **options)
        if method == "add_all":
            outcome = self.repeat_import(event, call)
        elif method.endswith("_all") and "error" in event:
            outcome = self.repeat_stopped_change(event, call)
        else:
            outcome = self.model.commit(getattr(self.model, method), *values, **options)
            self.compare_result(event, outcome, call)
        self.count(f"{method} {options.get('existing', '')}".strip(), outcome)
        self.compare_rows(call)

    def compare_result(self, event: dict, expected: Any, call: Call) -> None:
        method = call[0]
        if method == "claim" and event.get("code") == "outcome_unknown":  # Its retry has found nothing.
            assert expected is None, call
            return
        outcome = outcome_of(event)
        if method == "claim" and isinstance(outcome, list):
            outcome, _ = outcome
        if method == "delete" and outcome is False:
            outcome = Refused
        assert outcome == expected, (call, event)

    def repeat_import(self, event: dict, call: Call) -> Any:
        _, [lines], options = call
        outcomes = {line["id"]: self.model.commit(self.model.import_line, line, **options) for line in lines}
        ids = [id for id, outcome in outcomes.items() if outcome is not Refused]
        if len(ids) == len(lines):
            assert event == {"result": ids}, call
            return ids
        assert event.get("code") == "import_incomplete", (call, event)
        assert [id for id in event["problem"]["ids"] if id] == ids, (call, event)
        return Refused

    def repeat_stopped_change(self, event: dict, call: Call) -> Any:
        """A change by filter is no transaction. After a refusal or a lost leader, any of its matches may be changed."""
        method, [where, *changes], options = call
        if event.get("code") != "outcome_unknown":
            assert outcome_of(event) is self.model.commit(getattr(self.model, method), where, *changes, **options), call
        documents = self.documents()
        for match in self.model.list(where, **options):
            if without_timestamps(documents.get(match["id"])) != match:
                self.model.commit(getattr(self.model, method.removesuffix("_all")), match["id"], *changes)
        return Refused

    def transact(self, client: Client, calls: list[Call], combines: bool) -> None:
        assert client.begin("transact", combine_writes=combines).event() == {"run": 1}
        results = []
        for method, values, options in calls:
            results.append(outcome_of(client.begin("tx", method, "items", *values, **options).event()))
            if results[-1] is Refused:
                break
        if results[-1] is Refused:
            outcome = Refused
            assert "error" in client.begin("end", fail="refused").event()
        else:
            outcome = outcome_of(self.send(client, "end"))

        def repeat() -> None:
            for (method, values, options), result in zip(calls, results):
                expected = getattr(self.model, method)(*values, **options)
                if method in READS:
                    assert result == expected, (method, values, calls)
                    self.counts["reads in transactions"] += 1

        assert self.model.commit(repeat) is outcome, calls
        self.count("combined transaction" if combines else "transaction", outcome)
        self.compare_rows(calls)

    def import_through_kill(self, client: Client, r: random.Random, options: dict) -> None:
        lines = [{"id": f"line{n}", "name": "imported"} | draw_valid_fields(r) for n in range(IMPORTED)]
        feed = "/v1/changes?collection=items&fields=id"
        position = self.leader.get(feed).json()["position"]
        first_change = f"{feed}&wait_ms=1000&since={position}"
        self.before_kill = lambda: wait_until("a line", lambda: self.leader.get(first_change).json()["changes"])
        event = self.send(client, "collection", "items", "add_all", lines, **options)
        assert event == {"result": [line["id"] for line in lines]}
        self.count("large import", self.model.commit(lambda: [self.model.insert(line) for line in lines]))
        self.compare_rows(options)
        self.write(client, ("delete_all", [{"name": "imported"}], {}))


@pytest.mark.elections
def test_sql_gives_the_same(make_cluster: Any, request: Any) -> None:
    print(f"\nseed {SEED}, {DATABASE}")
    r, cluster = random.Random(SEED), make_cluster(3).start()
    comparison = Comparison(cluster, Model(request.getfixturevalue(DATABASE)))
    schema = json.dumps({"type": "object", "properties": PROPERTIES, "required": list(PROPERTIES)})
    for path, body in (("schema/current?table=true", schema), ("indexes/code?unique=true", None), ("indexes/n", None)):
        assert comparison.leader.request("PUT", f"/v1/collections/items/{path}", body).status == 201
    clients = [Client(language) for language in DRIVERS]
    for client in clients:
        request.addfinalizer(client.process.kill)
        client.connect([node.url for node in cluster.nodes], retry_seconds=300)

    for number in range(int(WRITES)):
        if number % (ROUND * ROUNDS_PER_IMPORT) == 0:
            kind, language = divmod(comparison.counts["large import"], len(clients))
            comparison.import_through_kill(clients[language], r, IMPORT_KINDS[kind % len(IMPORT_KINDS)])
        if number % ROUND == ROUND // 2:
            comparison.before_kill = lambda: time.sleep(r.uniform(0, 0.002))
        if r.random() < 0.4:
            combines = r.random() < 0.7
            comparison.transact(r.choice(clients), draw_transaction(r, combines), combines)
        else:
            comparison.write(r.choice(clients), draw_call(r, IDS, is_in_transaction=False))
    print(dict(sorted(comparison.counts.items())))
    assert 0 < comparison.counts["refused"] < int(WRITES) / 2
