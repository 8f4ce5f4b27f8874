"""Goal: reads that filter, sort, group or export by joined and computed fields give what PostgreSQL gives, with any
indexes. Method: each round draws some collections, and stores them in PostgreSQL and twice in a node: without indexes,
and with random ones. Each random report is also written as SQL with outer joins, and both answers are compared exactly.
`make setup-all` installs PostgreSQL.

    CORACLE_REPORTS=5000    the number of reports (200; make torture NAME=reports)"""

from __future__ import annotations

import csv
import io
import json
import os
import random
import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any
from urllib.parse import urlencode

import pytest

from client import Connection, wait_until
from databases import Sql, postgres  # noqa: F401
from lines import NDJSON
from node import Node

pytestmark = pytest.mark.long

REPORTS = int(os.environ.get("CORACLE_REPORTS", 200))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 100  # reports on one database
PAGES_MAX = 4  # of one report
COPIES = ("bare", "indexed")
MISSING = "(missing)"
TOTALS = ["sum", "avg", "min", "max", "count_distinct"]
COMPARISONS = {"eq": "=", "lt": "<", "lte": "<=", "gt": ">", "gte": ">="}
OPERATORS = {"plus": "({} + {})", "minus": "({} - {})", "times": "round({} * {}, 45)", "ifNull": "coalesce({}, {})"}
STORED = {"place": "number", "n": "number", "price": "number", "s": "string", "name": "string"}
INDEXES = ["a", "a", "b", "a,n", "a,price", "b,s", "s,a", "n", "s", "name", "price", "place", "n,price", "b,n,price"]
WORDS = ["oar", "Oar", "sail", "Rope", "mast"]
PRICES = [Decimal(text) for text in [
    "0", "0.1", "0.10", "-0.3", "19.99", "2.5", "1e2", "1.5e-7", "999999999.999999999", "-922337203.6854775808",
    "0.000000000000000001", "1234567.123456789012345678901234567", "0.333333333333333333333333333333333333333333335",
]]

# An average has 20 significant digits.
AVERAGE = """CREATE FUNCTION average(total numeric, n bigint) RETURNS numeric RETURN (
    SELECT CASE WHEN total = 0 THEN 0 ELSE round(exact, 19 - floor(log(abs(exact)))::int) END
    FROM (SELECT round(total, 99) / n AS exact) quotient)"""


def to_json(value: Any) -> str:
    return re.sub(r'"#([^"]*)"', r"\1", json.dumps(value, default=lambda number: f"#{number}"))


def from_json(text: bytes | str) -> Any:
    return json.loads(text, parse_float=Decimal)


def literal(value: Any) -> str:
    return "NULL" if value is None else f"'{value}'" if isinstance(value, str) else f"({value})"


def some(r: random.Random, chance: float, **values: Any) -> dict:
    return {name: value for name, value in values.items() if r.random() < chance}


# ---- Random data


@dataclass
class Collection:
    kind: str  # plain, table or serial
    documents: list[dict]


def draw_collection(r: random.Random, size: int, has_text_ids: bool) -> Collection:
    """All collections draw their ids from one set, so `a` and `b` can join any two of them, and often dangle."""
    kind = r.choice(["plain", "table"] + ["serial"] * (not has_text_ids))
    present, prices = r.choice([0.8, 0.95, 1]), r.choice([PRICES[:6], PRICES])
    reaches = {name: r.choice([4, 20, 150, 150]) for name in "ab"}

    def id_of(number: int) -> Any:
        return f"k{number}" if has_text_ids else number

    documents = []
    for place, number in enumerate(r.sample(range(1, size + size // 8 + 1), size)):
        values = {name: id_of(r.randrange(reach)) for name, reach in reaches.items()}
        values |= {"n": r.randrange(-1, 6), "price": r.choice(prices), "s": r.choice(WORDS)}
        values["name"] = f"{r.choice(WORDS)} {r.randrange(size)}"
        values = {name: value if r.random() < present else None for name, value in values.items()}
        documents.append({"id": id_of(number), "place": place} | some(r, present, **values))
    return Collection(kind, documents)


def create_table(sql: Sql, name: str, collection: Collection) -> None:
    types = {"number": "numeric", "string": "text"}
    columns = ", ".join(f"{each} {types[kind]}, lacks_{each} boolean" for each, kind in STORED.items())
    sql(f"CREATE TABLE {name} (key text PRIMARY KEY, serial int, a text, b text, {columns})")
    rows = []
    for each in collection.documents:
        ids = [None if each.get(path) is None else str(each[path]) for path in ("id", "a", "b")]
        row = [ids[0], each["id"] if collection.kind == "serial" else 0, *ids[1:]]
        row += [value for path in STORED for value in (each.get(path), path not in each)]
        rows.append(f"({','.join(map(literal, row))})")
    if rows:
        sql(f"INSERT INTO {name} VALUES {','.join(rows)}")
    sql(f"ANALYZE {name}")


def store(r: random.Random, node: Node, name: str, collection: Collection, has_text_ids: bool) -> None:
    def send(method: str, path: str, *body_and_headers: Any) -> None:
        answer = node.request(method, f"/v1/collections/{path}", *body_and_headers)
        assert answer.status < 300 and b'"code"' not in answer.body, (path, answer)

    id_type = "string" if has_text_ids else "integer"
    properties = {path: {"type": [kind, "null"]} for path, kind in (STORED | {"a": id_type, "b": id_type}).items()}
    properties["id"] = {"type": id_type} | ({"x-serial": True} if collection.kind == "serial" else {})
    for copy in COPIES:
        if collection.kind != "plain":
            send("PUT", f"{copy}_{name}/schema/current?table=true", json.dumps({"properties": properties}))
        if collection.documents:
            send("POST", f"{copy}_{name}", "\n".join(map(to_json, collection.documents)), {"Content-Type": NDJSON})
        else:  # a table's read refuses a collection that has nothing at all
            send("PUT", f"{copy}_{name}/indexes/place")
    for index in sorted(set(r.sample(INDEXES, r.choice([4, 12, 12])))):
        send("PUT", f"indexed_{name}/indexes/{index}" + "?collation=caseless" * (r.random() < 0.15))


# ---- Random reports. Each part is drawn in both languages at once.


@dataclass
class Field:
    path: str
    kind: str  # number or string
    value: str  # in SQL
    is_missing: str = "FALSE"  # in SQL, which has only null for both
    is_shared: bool = False  # it is found through `one`, so it has no sum
    is_product: bool = False  # a further product might have too many digits


def stored_fields(alias: str, prefix: str = "", is_shared: bool = False) -> list[Field]:
    return [
        Field(prefix + path, kind, f"{alias}.{path}", f"coalesce({alias}.lacks_{path}, TRUE)", is_shared)
        for path, kind in STORED.items()
    ]


def total_in_sql(kind: str, value: str) -> str:
    special = {"count": "count(*)", "sum": "coalesce(sum({0}), 0)", "avg": "average(sum({0}), count({0}))"}
    special["count_distinct"] = "count(DISTINCT {0})"
    return special.get(kind, kind + "({0})").format(value)


def draw_condition(r: random.Random, fields: list[Field]) -> tuple[dict, str]:
    """Unlike in SQL, a comparison with null is false, so its negation is true."""
    f = r.choice(fields)
    values = WORDS if f.kind == "string" else [*range(-1, 6), *PRICES[:6], 30]
    value, name = r.choice(values), r.choice([*COMPARISONS, "ne"])
    symbol, truth = ("=", "IS NOT TRUE") if name == "ne" else (COMPARISONS[name], "IS TRUE")
    choice, flag = r.random(), r.random() < 0.5
    if choice < 0.1:
        return {f.path: {"isNull": flag}}, f"({f.value} IS NULL) = {flag}"
    if choice < 0.15:
        return {f.path: {"exists": flag}}, f"({f.is_missing}) <> {flag}"
    if choice < 0.3:
        listed = r.sample(values, 3)
        condition = f"(({f.value} IN ({','.join(map(literal, listed))})) IS TRUE) = {flag}"
        return {f.path: {"in" if flag else "notIn": listed}}, condition
    if choice < 0.45:
        other = r.choice([each for each in fields if each.kind == f.kind])
        return {f.path: {f"{name}Field": other.path}}, f"({f.value} {symbol} {other.value}) {truth}"
    if choice < 0.55 and f.kind == "string":
        return {f.path: {"startsWith": value[:2]}}, f"({f.value} ILIKE '{value[:2]}%') IS TRUE"
    return {f.path: {name: value}}, f"({f.value} {symbol} {literal(value)}) {truth}"


def draw_filter(r: random.Random, fields: list[Field], depth: int) -> tuple[dict, str]:
    choice = r.random() if depth > 0 else 1
    if choice < 0.45:
        operator = r.choice(["and", "or"])
        filters, conditions = zip(*(draw_filter(r, fields, depth - 1) for _ in range(2)))
        return {f"${operator}": list(filters)}, f"(({conditions[0]}) {operator} ({conditions[1]}))"
    if choice < 0.55:
        filter, condition = draw_filter(r, fields, depth - 1)
        return {"$not": filter}, f"NOT ({condition})"
    return draw_condition(r, fields)


def order_in_sql(f: Field, descends: bool, options: dict) -> str:
    """`options` is the read or the join."""
    value = f"lower({f.value})" if "collation" in options and f.kind == "string" else f.value
    if "nulls" in options:
        return f"{value} {'DESC' if descends else 'ASC'} NULLS LAST"
    return f"({f.is_missing}) IS TRUE, {value} {'DESC NULLS LAST' if descends else 'NULLS FIRST'}"


def draw_sort(r: random.Random, fields: list[Field], options: dict) -> str:
    """Gives a read or a join an order, and returns that in SQL."""
    keys = [(f, r.random() < 0.5) for f in r.sample(fields, min(len(fields), r.choice([1, 1, 2])))]
    options |= some(r, 0.4, nulls="last")
    options["sort"] = ",".join("-" * descends + f.path for f, descends in keys)
    return ", ".join(order_in_sql(f, descends, options) for f, descends in keys)


@dataclass
class Report:
    read: dict
    source: str  # what follows FROM
    fields: list[Field] = field(default_factory=list)  # the joined and computed ones
    order: str = "root.serial, root.key"
    shown: list[Field] = field(default_factory=list)  # those that are compared


def draw_joins(r: random.Random, names: list[str], report: Report, outer: str, prefix: str, is_shared: bool) -> dict:
    joins = {}
    for label in "xyz"[:r.choice([1, 1, 2, 3] if outer == "root" else [1, 1, 2])]:
        kind = r.choice(["one"] * 6 + ["first", "first", "count", *TOTALS])
        name, by, alias, path = r.choice(names), r.choice("aab"), f"{outer}_{label}", prefix + label
        join = joins[label] = {kind: name, "by": by}
        rows = f"FROM {name} t"
        if r.random() < 0.3:
            join["filter"], condition = draw_filter(r, stored_fields("t"), 1)
            rows += f" WHERE {condition}"

        if kind == "one":
            report.source += f" LEFT JOIN (SELECT * {rows}) {alias} ON {alias}.key = {outer}.{by}"
        elif kind == "first":
            order = "t.serial"
            if r.random() < 0.8:
                order = draw_sort(r, stored_fields("t"), join)
            report.source += f" LEFT JOIN (SELECT DISTINCT ON ({by}) * {rows} ORDER BY {by}, {order}, key) {alias}"
            report.source += f" ON {alias}.{by} = {outer}.key"
        else:
            of = r.choice(["n", "price"] + ["name"] * (kind in ("min", "max", "count_distinct")))
            join |= {"of": of} if kind != "count" else {}
            totalled = of
            if kind in ("sum", "avg") and r.random() < 0.3:
                own = stored_fields("t")
                join["of"], totalled = draw_expression(r, own, 2, True)
                if not isinstance(join["of"], dict):
                    join["of"] = {"plus": [join["of"], 0]}
            total = total_in_sql(kind, totalled)
            report.source += f" LEFT JOIN (SELECT {by}, {total} AS total {rows} GROUP BY {by}) {alias}"
            report.source += f" ON {alias}.{by} = {outer}.key"
            value = f"coalesce({alias}.total, 0)" if kind in ("count", "sum", "count_distinct") else f"{alias}.total"
            is_missing = f"{outer}.key IS NULL"
            value = f"CASE WHEN NOT {is_missing} THEN {value} END"
            result_kind = "number" if kind == "count_distinct" else STORED[of]
            report.fields.append(Field(path, result_kind, value, is_missing, is_shared, " * " in totalled))
            continue

        report.fields += stored_fields(alias, f"{path}.", is_shared or kind == "one")
        if prefix.count(".") < 2 and r.random() < 0.35:
            join["join"] = draw_joins(r, names, report, alias, f"{path}.", is_shared or kind == "one")
    return joins


def draw_expression(r: random.Random, fields: list[Field], depth: int, may_multiply: bool) -> tuple[Any, str]:
    if depth == 0 or r.random() < 0.15:
        f = r.choice([f for f in fields if f.kind == "number" and (may_multiply or not f.is_product)])
        constant = r.choice([0, 1, -2, *PRICES])
        return (f.path, f"round({f.value}, 45)") if r.random() < 0.75 else (constant, f"{literal(constant)}::numeric")
    operator = r.choice(["plus", "minus", "ifNull", "if", "round"] + ["times"] * 2 * may_multiply)
    if operator == "round":
        (operand, value), digits = draw_expression(r, fields, depth - 1, may_multiply), r.choice([-1, 0, 1, 2, 8, 44])
        return {"round": [operand, digits]}, f"round({value}, {digits})"
    if operator == "if":
        filter, condition = draw_filter(r, fields, 1)
        branches = [draw_expression(r, fields, depth - 1, may_multiply) for _ in range(2)]
        if r.random() < 0.3:
            branches[r.randrange(2)] = (None, "NULL::numeric")
        (then, then_value), (otherwise, other_value) = branches
        return {"if": [filter, then, otherwise]}, f"CASE WHEN {condition} THEN {then_value} ELSE {other_value} END"
    n = 2 if operator == "minus" else r.choice([2, 2, 3])
    may_multiply &= operator != "times"
    operands, values = zip(*(draw_expression(r, fields, depth - 1, may_multiply) for _ in range(n)))
    value = values[0]
    for other in values[1:]:
        value = OPERATORS[operator].format(value, other)
    return {operator: list(operands)}, value


def draw_groups(r: random.Random, report: Report, fields: list[Field]) -> None:
    """Turns the report's source into its groups."""
    grouped = list({f.path: f for f in r.choices(fields, k=r.choice([0, 1, 1, 1, 2]))}.values())
    columns = [f"{f.value} AS g{i}, {f.is_missing} AS lacks_g{i}" for i, f in enumerate(grouped)] + ["count(*) AS size"]
    keys = [Field(f.path, f.kind, f"g{i}", f"lacks_g{i}") for i, f in enumerate(grouped)]
    totals = [Field("count", "number", "size")]
    for kind in r.sample(TOTALS, r.choice([1, 1, 2, 4])):
        f = r.choice([f for f in fields if kind not in ("sum", "avg") or (f.kind == "number" and not f.is_shared)])
        report.read[kind] = f.path
        columns.append(f"{total_in_sql(kind, f.value)} AS the_{kind}")
        totals.append(Field(f"{kind}.{f.path}", "number" if kind == "count_distinct" else f.kind, f"the_{kind}"))
    positions = ", ".join(str(i + 1) for i in range(2 * len(grouped))) or "()"
    report.source = f"(SELECT {', '.join(columns)} FROM {report.source} GROUP BY {positions}) groups"
    report.shown = keys + totals
    if grouped:
        report.read["group"] = ",".join(f.path for f in grouped)
    if r.random() < 0.35:
        report.read["having"], condition = draw_filter(r, report.shown, 1)
        report.source += f" WHERE {condition}"
    order = []
    if grouped and r.random() < 0.5:
        sorted_totals = [Field(f.path, f.kind, f.value, f"{f.value} IS NULL") for f in totals]  # null comes last
        order.append(draw_sort(r, keys + sorted_totals, report.read))

    # The fields decide ties. With nulls=last, the plain order then decides between null and a missing value.
    order += [order_in_sql(f, False, report.read) for f in keys]
    if "nulls" in report.read:
        sorted_paths = [path.lstrip("-") for path in report.read["sort"].split(",")]
        order += [f.is_missing for path in sorted_paths + [f.path for f in keys] for f in keys if f.path == path]
    report.order = ", ".join([*order, "size"])


def draw_report(r: random.Random, names: list[str]) -> Report:
    name = r.choice(names + names[-1:] * 4)
    report = Report({"path": name, "limit": r.choice([1, 3, 10, 10, 40, 1000])}, f"{name} root")
    read = report.read
    is_plain = r.random() < 0.2  # an index can give the order or the groups of stored fields
    if not is_plain and r.random() < 0.9:
        read["join"] = draw_joins(r, names, report, "root", "", False)
    for label in ["u", "v", "w"][:0 if is_plain else r.choice([0, 0, 1, 3]) or "join" not in read]:
        expression, value = draw_expression(r, stored_fields("root") + report.fields, 2, True)
        read.setdefault("compute", {})[label] = expression
        report.fields.append(Field(label, "number", value, is_product=" * " in value))

    fields = report.fields + r.sample(stored_fields("root")[1:], 4 if is_plain else 1) + stored_fields("root")[:1]
    if r.random() < 0.6:
        read["filter"], condition = draw_filter(r, fields if r.random() < 0.8 else stored_fields("root"), 2)
        report.source += f" WHERE {condition}"
    if r.random() < 0.35:
        draw_groups(r, report, fields)
    else:
        report.shown = stored_fields("root") + report.fields
        read |= some(r, 0.4, count=False)
        if r.random() < 0.8:
            read |= some(r, 0.2, collation="caseless")
            report.order = f"{draw_sort(r, fields, read)}, root.key"
    read |= some(r, 0.2, offset=r.randrange(30))
    if is_plain and "nulls" in read and not has_groups(read):
        read["limit"] = r.choice([40, 100, 300])  # so that the pages reach the nulls
    return report


# ---- The answers


def read_cell(f: Field, cell: str | None) -> Any:
    return Decimal(cell) if f.kind == "number" and cell not in (None, "", MISSING) else cell


def ask_sql(sql: Sql, report: Report) -> tuple[list[list], int]:
    """Returns the rows of the first pages, and the count."""
    cells = ", ".join(f"CASE WHEN {f.is_missing} THEN '{MISSING}' ELSE ({f.value})::text END" for f in report.shown)
    page = f"LIMIT {PAGES_MAX * report.read['limit']} OFFSET {report.read.get('offset', 0)}"
    rows = [
        [read_cell(f, cell) for f, cell in zip(report.shown, row["cells"])]
        for row in sql(f"SELECT ARRAY[{cells}] AS cells FROM {report.source} ORDER BY {report.order} {page}")
    ]
    return rows, sql(f"SELECT count(*) AS n FROM {report.source}")[0]["n"]


def has_groups(read: dict) -> bool:
    return any(kind in read for kind in TOTALS)


def value_at(row: dict, path: str, is_group: bool) -> Any:
    steps = path.split(".", 1 if is_group else -1)
    if is_group and steps[0] not in ("count", *TOTALS):
        steps = ["group", path]
    for step in steps:
        row = row.get(step, MISSING) if isinstance(row, dict) else MISSING
    return row


def post_read(connection: Connection, read: dict) -> dict:
    answer = connection.request("POST", "/v1/reads", to_json({"reads": [read]}))
    assert answer.status == 200, (to_json(read), answer.body)
    return from_json(answer.body)["results"][0]


def export(node: Node, read: dict, media_type: str) -> str:
    query = {name: each if isinstance(each, str) else to_json(each) for name, each in read.items() if name != "path"}
    answer = node.request("GET", f"/v1/collections/{read['path']}?{urlencode(query)}", None, {"Accept": media_type})
    assert answer.status == 200, (to_json(read), answer.body)
    return answer.body.decode()


def compare_pages(connection: Connection, read: dict, shown: list[Field], rows: list[list], count: int) -> None:
    read, found = dict(read), []
    for _ in range(PAGES_MAX):
        result = post_read(connection, read)
        found += [[value_at(each, f.path, has_groups(read)) for f in shown] for each in result["documents"]]
        assert result.get("count") == (None if "count" in read else count)
        if result["next"] is None:
            break
        offset = read.pop("offset", 0) + read["limit"]
        read |= {"offset": offset} if has_groups(read) else {"after": result["next"]}
    assert found == rows


def compare_exports(r: random.Random, node: Node, read: dict, shown: list[Field], rows: list[list]) -> None:
    read = {name: each for name, each in read.items() if name != "count"} | {"limit": PAGES_MAX * read["limit"]}
    if "sort" not in read:  # NDJSON has only the order of the ids
        lines = map(from_json, export(node, read, NDJSON).splitlines())
        assert [[value_at(each, f.path, False) for f in shown] for each in lines] == rows

    # CSV has the same empty cell for null and for a missing field.
    columns = range(len(shown))
    if r.random() < 0.5:
        columns = r.sample(columns, 4)
        read["fields"] = ",".join(shown[i].path for i in columns)
    found = [
        [read_cell(shown[i], line.get(shown[i].path, "").lstrip("'")) for i in columns]
        for line in csv.DictReader(io.StringIO(export(node, read, "text/csv").lstrip("\ufeff")))
    ]
    assert found == [["" if row[i] in (None, MISSING) else row[i] for i in columns] for row in rows]


def compare_round(node: Node, sql: Sql, number: int, seen: Counter) -> None:
    r = random.Random(f"{SEED} {number}")
    has_text_ids = number % 2 == 1
    sizes = [r.choice([0, 5, 5]), 20, r.choice([70, 150]), r.choice([400, 1200])]
    names = [f"c{number}_{i}" for i in range(len(sizes))]
    for name, size in zip(names, sizes):
        collection = draw_collection(r, size, has_text_ids)
        create_table(sql, name, collection)
        store(r, node, name, collection, has_text_ids)
    wait_until("all is built", lambda: all(index["state"] == "ready" for index in node.get("/v1/indexes").json()))

    with node.connect() as connection:
        for _ in range(ROUND):
            report = draw_report(r, names[:1] + names[1:] * 3)
            rows, count = ask_sql(sql, report)
            is_exported = not has_groups(report.read) and r.random() < (0.3 if "sort" in report.read else 0.8)
            for copy in COPIES:
                read = from_json(re.sub(r'"(c\d+_\d)"', rf'"{copy}_\1"', to_json(report.read)))
                try:
                    compare_pages(connection, read, report.shown, rows, count)
                    if is_exported:
                        compare_exports(r, node, read, report.shown, rows)
                except AssertionError:
                    print(f"seed {SEED}: {to_json(read)}\n{[f.path for f in report.shown]}")
                    raise
            plan = post_read(connection, read | {"explain": True})["plan"]
            seen.update({f"by {part['method']}" for part in plan.get("parts") or []})
            features = ("compute", "group", "having", "collation", "nulls", "count_distinct", "if", "round")
            seen.update(["reports", *(name for name in features if f'"{name}":' in to_json(read))])
            seen.update({"exported": is_exported, "not empty": bool(rows)})

    for name in names:
        for copy in COPIES:
            node.request("DELETE", f"/v1/collections/{copy}_{name}/schema/current")
            node.request("DELETE", f"/v1/collections/{copy}_{name}?drop=true")
    for index in node.get("/v1/indexes").json():
        node.request("DELETE", f"/v1/collections/{index['collection']}/indexes/{index['member']}")


@pytest.mark.limit_s(120 + REPORTS // 2)
def test_reports_agree_with_postgres(make_cluster: Callable, postgres: Sql, measured: Callable) -> None:  # noqa: F811
    node, seen = make_cluster(1, ["--storage=memory"]).start().wait_leader(), Counter()
    postgres(AVERAGE)
    for number in range(max(1, REPORTS // ROUND)):
        compare_round(node, postgres, number, seen)
    measured(f"reports beside PostgreSQL, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["not empty"] > seen["reports"] // 2
