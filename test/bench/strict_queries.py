#!/usr/bin/env python3
"""Compares random queries on strict collections with PostgreSQL's typed columns (make torture NAME=strict).

A third of the queries have a mistake, and both must refuse those. Each other query must return the same rows in the
same order, with and without indexes, at the leader and at a follower. The times lie around a change to summer time."""

import argparse
import json
import random
import subprocess
from collections import Counter
from datetime import datetime, timedelta, timezone
from typing import Any, NamedTuple
from urllib.parse import urlencode
from zoneinfo import ZoneInfo

from measure import ClusterMaker, Failure, ask, parser_of, run_benchmark, wait
from postgres import find_postgres, running_postgres

CHANGE = datetime(2026, 3, 29, 1, tzinfo=timezone.utc)
ZONES = [ZoneInfo(name) for name in ("UTC", "Europe/Berlin", "Europe/London", "Asia/Kathmandu", "America/St_Johns")]
COLUMNS = {"status": "text", "amount": "numeric", "paid": "boolean", "created": "timestamptz", "due": "date",
           "tags": "text[]", "seen": "timestamptz[]"}
SCHEMAS = {"text": {"type": "string"}, "numeric": {"type": "number"}, "boolean": {"type": "boolean"},
           "timestamptz": {"type": "string", "format": "date-time"}, "date": {"type": "string", "format": "date"}}
SIGNS = {"eq": "=", "lt": "<", "lte": "<=", "gt": ">", "gte": ">="}
OPPOSITES = {"ne": "eq", "notIn": "in", "notContains": "contains"}
ANSWER = """create function answer(query text) returns json language plpgsql as $$ declare ids json; begin
  execute 'select to_json(array(' || query || '))' into ids; return ids;
  exception when others then return to_json(sqlstate); end $$;"""
UNDEFINED_COLUMN = "42703"


class Condition(NamedTuple):
    tree: dict[str, Any]
    sql: str
    in_url: tuple[str, str] | None = None


def literal(value: object) -> str:
    if isinstance(value, list):
        value = "{" + ",".join(value) + "}"
    return "null" if value is None else f"'{value}'"


class Dice(random.Random):
    def moment(self) -> datetime:
        hours = self.choice((-2200, -673, -25, -1, -0.5, 0, 0.5, 1, 23, 71))
        return CHANGE + timedelta(hours=hours, milliseconds=self.choice((-1, 0, 0, 1, 500)))

    def stored(self, kind: str) -> Any:
        if kind.endswith("[]"):
            return [self.stored(kind[:-2]) for _ in range(self.randrange(4))]
        time = self.moment().isoformat(timespec="milliseconds").replace("+00:00", "Z")
        return {"text": self.choice(("open", "Open", "5", "10", "true")), "numeric": self.randrange(-4, 24) / 2,
                "boolean": self.random() < 0.5, "timestamptz": time, "date": time[:10]}[kind]

    def operand(self, kind: str) -> Any:
        if kind != "timestamptz":
            return self.stored(kind)
        moment = (self.moment() + timedelta(microseconds=self.choice((0, 0, 1, 999)))).astimezone(self.choice(ZONES))
        text = moment.isoformat(self.choice("TT "), self.choice(("auto", "minutes", "milliseconds", "microseconds")))
        return text.replace("+00:00", self.choice(("Z", "+00", "-0000")))

    def misspell(self, name: str) -> str:
        at = self.randrange(len(name))
        return self.choice((name[:at] + name[at + 1:], name[:at] + "x" + name[at:], name.title()))

    def condition(self, mistake: str) -> Condition:
        column = self.choice({"value": ["amount", "paid", "created", "due", "seen"], "array": ["tags", "seen"]}
                             .get(mistake, [*COLUMNS, "created", "created"]))
        kind = COLUMNS[column].removesuffix("[]")
        operators = ["eq", "ne", "in", "notIn", *(SIGNS if kind != "boolean" else ())]
        if kind != COLUMNS[column] and mistake != "array":
            operators = ["contains", "notContains", "containsAny"]
        operator = self.choice(operators if mistake else [*operators, "isNull"])
        is_list = operator in ("in", "notIn", "containsAny")
        values = [self.operand(kind) for _ in range(self.randint(1, 7) if is_list else 1)]
        if mistake == "value":
            values[-1] = self.choice(("maybe", "2026-02-30", "2026-13-01T00:00:00Z"))
        if mistake == "name":
            column = self.misspell(column)
        given = ",".join(map(literal, values))
        if operator in ("lt", "gte") and kind in ("date", "timestamptz") and not mistake and self.random() < 0.3:
            values = [values[0][:self.choice((4, 7, 10))]]
            given = literal(f"{values[0]}-01-01"[:10])
        positive = OPPOSITES.get(operator, operator)
        test = f"&& array[{given}]::{kind}[]" if "contains" in positive else f"{SIGNS.get(positive, 'in')} ({given})"
        if operator == "isNull":
            values, test = [True], "is null"
        texts = [value if isinstance(value, str) else json.dumps(value) for value in values]
        return Condition({column: {operator: values if is_list else values[0]}},
                         f'(("{column}" {test}) is {"not " * (operator in OPPOSITES)}true)',
                         (f"{column}:{operator}", ",".join(texts)))

    def filter(self, mistake: str, levels: int = 16) -> Condition:
        if self.random() < 0.65 or levels == 0:  # A node takes no deeper filter.
            return self.condition(mistake)
        word, first = self.choice(("and", "or", "not")), self.filter(mistake, levels - 1)
        if word == "not":
            return Condition({"$not": first.tree}, f"(not {first.sql})")
        a, b = self.sample([first, self.filter("", levels - 1)], 2)
        return Condition({f"${word}": [a.tree, b.tree]}, f"({a.sql} {word} {b.sql})")

    def query(self) -> tuple[str, str, str]:
        """Returns the kind of mistake, the query string and the SQL."""
        mistake = self.choice(("name", "name", "sort", "value", "array")) if self.random() < 1 / 3 else ""
        where = self.filter("" if mistake == "sort" else mistake)
        order, limit = self.choice(("status", "amount", "created", "due")), self.choice((10, 1000))
        if mistake == "sort":
            order = self.misspell(order)
        given = where.in_url if where.in_url and self.random() < 0.6 else ("filter", json.dumps(where.tree))
        return (mistake, urlencode([given, ("sort", order), ("limit", limit), ("fields", "id")]),
                f'select id from bills where {where.sql} order by "{order}" nulls first, id limit {limit}')


def ask_postgres(rows: list[dict[str, Any]], queries: list[str]) -> list[Any]:
    """Returns the ids of each query, or the code of its error."""
    columns = ",".join(f"{name} {kind}" for name, kind in COLUMNS.items())
    script = [f"set timezone = 'UTC'; create table bills (id text, {columns});", ANSWER]
    script += [f"insert into bills values ({','.join(map(literal, row.values()))});" for row in rows]
    script += [f"select answer($${query}$$);" for query in queries]
    with running_postgres() as server:
        settings = {f"PG{name.upper()}": str(value) for name, value in server.connection.items()}
        output = subprocess.check_output([find_postgres() / "psql", "-XqAt", "-vON_ERROR_STOP=1"], env=settings,
                                         input="\n".join(script), text=True)
    return [json.loads(line) for line in output.splitlines()]


def compare(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    dice = Dice(options.seed)
    rows = [{"id": f"{n:04}"}
            | {name: dice.stored(kind) if dice.random() < 0.9 else None for name, kind in COLUMNS.items()}
            for n in range(options.rows)]
    queries = [dice.query() for _ in range(options.queries)]
    answers = ask_postgres(rows, [sql for _, _, sql in queries])

    leader, (follower, _) = make_cluster(3).start().wait_formed()
    fields = {name: {"anyOf": [SCHEMAS.get(kind) or {"type": "array", "items": SCHEMAS[kind[:-2]]}, {"type": "null"}]}
              for name, kind in COLUMNS.items()}
    for name in ("scanned", "indexed"):
        ask(leader, "PUT", f"/v1/collections/{name}/schema/current?strict=true", {"properties": fields})
        puts = [{"method": "post", "path": name, "body": row} for row in rows]
        ask(leader, "POST", "/v1/transactions", {"operations": puts})
    for index in [*COLUMNS, "status,created"]:
        ask(leader, "PUT", f"/v1/collections/indexed/indexes/{index}")
    wait("the indexes are built", lambda: all(one["state"] == "ready" for one in ask(follower, "GET", "/v1/indexes")))

    counts: Counter[str] = Counter()
    for (mistake, query, sql), theirs in zip(queries, answers, strict=True):
        if isinstance(theirs, str) != bool(mistake) or (theirs == UNDEFINED_COLUMN) != (mistake in ("name", "sort")):
            raise Failure(f"seed {options.seed}: PostgreSQL answers {theirs} to {sql}")
        for node, name in ((leader, "scanned"), (follower, "indexed")):
            answer = node.get(f"/v1/collections/{name}?{query}")
            ours = [one["id"] for one in answer.json()] if answer.status == 200 else answer.code
            if ours != ("invalid_field" if mistake else theirs):
                raise Failure(f"seed {options.seed}: {name}?{query}\n{answer}\n{sql}\n{theirs}")
        counts[f"refused for their {mistake}" if mistake else "with rows" if theirs else "without rows"] += 1
    print(f"{len(queries)} queries agree:", ", ".join(f"{n} {what}" for what, n in counts.most_common()))


if __name__ == "__main__":
    run_benchmark(compare, parser_of(__doc__, queries=5000, rows=300, seed=1).parse_args())
