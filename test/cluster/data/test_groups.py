"""Random filters and groups give what SQLite gives for the same documents, with exact decimals.

CORACLE_TEST_SEEDS=N runs the seeds from 1 to N, and CORACLE_TEST_SEED=N runs one seed.

SQLite parses the documents into a table with a row for each JSON value. A value is a digit for its type, followed by
its text. A collation orders these values, and compares numbers with Python's decimal."""

import decimal
import json
import operator as operators
import os
import random
import sqlite3
from decimal import Decimal
from urllib.parse import urlencode

import pytest
from client import wait_until

ONLY = os.environ.get("CORACLE_TEST_SEED")
SEEDS = [int(ONLY)] if ONLY else range(1, int(os.environ.get("CORACLE_TEST_SEEDS", 2)) + 1)
DOCUMENTS, REQUESTS = 100, 40
NDJSON = "application/x-ndjson"

NUMBERS = ["1", "1.0", "10", "1e1", "0", "-0", "0.1", "0.2", "-19.99", "9007199254740993", "1E-45", "-9.9e44", "2026"]
STRINGS = ["oar", "Oar", "board", "oars", "", "1", "true", "東京", "東北", "😀😀x", 'a"b\n', "2026-12-01", "2026-12-02"]
WORDS = ["null", "false", "true"]
FIELDS = ["a", "b", "n", "n", "tags", "tags", "tags.0", "tags.*", "c.x", "list.*.x", "list.*.y.*", "list.1.x"]
INDEXES = ["a", "b", "n", "tags", "c.x", "a,n", "tags,b", "list.*.x", "*"]
OPERATORS = "eq ne in notIn lt lte gt gte contains containsAny notContains prefix startsWith endsWith exists".split()
POSITIVE = {"ne": "eq", "notIn": "in", "notContains": "contains"}
COMPARISONS = {"lt": "<", "lte": "<=", "gt": ">", "gte": ">="}
NULL, FALSE, TRUE, NUMBER, STRING, CONTAINER, MISSING = "0123456"
EXACT = decimal.Context(prec=200, traps=[decimal.Inexact])
AVERAGE = decimal.Context(prec=20, rounding=decimal.ROUND_HALF_UP)


# ---- Documents


def random_number(rng):
    return rng.choice(NUMBERS) if rng.random() < 0.7 else f"{rng.randint(-10**25, 10**25)}e{rng.randint(-40, 10)}"


def random_value(rng, arrays=0.1):
    if rng.random() < arrays:
        return "[" + ", ".join(random_value(rng) for _ in range(rng.randrange(4))) + "]"
    string = json.dumps(rng.choice(STRINGS), ensure_ascii=rng.random() < 0.1)
    return rng.choices([string, random_number(rng), rng.choice(WORDS), '{"z":"oar"}'], [10, 6, 3, 1])[0]


def random_object(rng, fields):
    return ",".join(f'"{name}":{value}' for name, value in fields.items() if rng.random() < 0.85)


def random_document(rng, number):
    items = ["{" + random_object(rng, {"x": random_value(rng), "y": random_value(rng, 0.8)}) + "}" for _ in range(3)]
    fields = {
        "a": random_value(rng),
        "b": random_value(rng),
        "n": random_number(rng),
        "tags": random_value(rng, 0.9),
        "c": f'{{"x":{random_value(rng)}}}',
        "list": f'{{"*":{items[0]}}}' if rng.random() < 0.1 else "[" + ",".join(items[: rng.randrange(4)]) + "]",
    }
    return f'{{"id":"d{number:04}",{random_object(rng, fields)}'.rstrip(",") + "}"


# ---- SQLite


def order_of(value):
    return value[0], Decimal(value[1:]) if value[0] == NUMBER else value[1:]


def open_database(documents):
    database = sqlite3.connect(":memory:")
    database.create_collation("value", lambda a, b: (order_of(a) > order_of(b)) - (order_of(a) < order_of(b)))
    database.execute("create table documents (body)")
    database.executemany("insert into documents values (?)", zip(documents))
    database.executescript(f"""
        create table nodes as select documents.rowid as document, id, parent, key, type, fullkey, case type
            when 'null' then '{NULL}' when 'false' then '{FALSE}' when 'true' then '{TRUE}'
            when 'text' then '{STRING}' || atom when 'array' then '{CONTAINER}' when 'object' then '{CONTAINER}'
            else '{NUMBER}' || (body -> fullkey) end as value
        from documents, json_tree(body);
        create index children on nodes (document, parent)""")
    return database


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def children(parents, condition="true"):
    return f"""select child.* from ({parents}) parent join nodes child
        on child.document = parent.document and child.parent = parent.id where {condition}"""


def nodes_at(field):
    nodes = "select * from nodes where parent is null"
    for step in field.split("."):
        nodes = children(nodes, f"cast(child.key as text) = '{step}' or ('{step}' = '*' and parent.type = 'array')")
    return nodes


def elements_at(field):
    return children(nodes_at(field), "parent.type = 'array'")


def opened(field):
    return f"select * from ({nodes_at(field)}) where type != 'array' union all {elements_at(field)}"


def readings(operand):
    """An operand without quotes is a string, and may also be a number or a word."""
    if operand.startswith('"'):
        return [STRING + json.loads(operand)]
    if operand in WORDS:
        return [STRING + operand, str(WORDS.index(operand))]
    return [STRING + operand, NUMBER + operand] if operand in NUMBERS else [STRING + operand]


def having(nodes, conditions):
    return f"documents.rowid in (select document from ({nodes}) where {' or '.join(conditions)})"


def range_tests(comparison, bounds):
    """A number meets the string "1" by value, and a year meets the dates. A text meets all strings by bytes."""
    text, number = bounds[0][1:], next((bound for bound in bounds if bound[0] == NUMBER), None)
    is_date = f"value like '{STRING}2026-%'" if text == "2026" else "false"
    tests = [f"{is_date} and '2026' {comparison} '2026'"]
    if number is None:
        return [*tests, f"value like '{STRING}%' and not {is_date} and value {comparison} {literal(bounds[0])}"]
    return [*tests, f"value like '{NUMBER}%' and value {comparison} '{number}' collate value",
            f"value = '{STRING}1' and '{NUMBER}1' {comparison} '{number}' collate value"]


def filter_sql(field, operator, operands):
    if operator in POSITIVE:
        needs_field = operator != "notContains" and "null" in operands
        has_field = having(nodes_at(field), ["true"]) if needs_field else "true"
        return f"({has_field} and not {filter_sql(field, POSITIVE[operator], operands)})"
    if operator == "exists":
        return ("" if operands == ["true"] else "not ") + having(nodes_at(field), ["true"])
    values = [value for operand in operands for value in readings(operand)]
    texts = [literal(value[1:]) for value in values if value[0] == STRING]
    equal = [f"value = {literal(value)} collate value" for value in values]
    if operator in ("eq", "in"):
        return having(nodes_at(field), equal)
    if operator in COMPARISONS:
        return having(nodes_at(field), range_tests(COMPARISONS[operator], values))
    strings = f"select document, substr(value, 2) as text from ({nodes_at(field)}) where type = 'text'"
    if operator.startswith("contains"):
        parts = [f"instr(lower(text), lower({text}))" for text in texts]
        return f"({having(strings, parts)} or {having(elements_at(field), equal)})"
    test = {"prefix": f"instr(text, {texts[0]}) = 1", "startsWith": f"text like {texts[0]} || '%'",
            "endsWith": f"text like '%' || {texts[0]}"}[operator]
    return having(strings, [test])


def search_sql(word, fields):
    roots = " union all ".join(map(nodes_at, fields))
    strings = f"""select nodes.* from ({roots}) root join nodes using (document)
        where nodes.type = 'text' and (nodes.id = root.id or instr(nodes.fullkey, root.fullkey || '.') = 1
            or instr(nodes.fullkey, root.fullkey || '[') = 1)"""
    return having(strings, [f"instr(lower(substr(value, 2)), lower({literal(word)}))"])


def random_filters(rng):
    """Returns the parameters, and the same as a condition in SQL."""
    parameters, required, alternatives = [], [], []
    for suffix in [""] * rng.choice([0, 1, 1, 2]) + [":or"] * rng.choice([0, 0, 2, 3]):
        field, operator = rng.choice(FIELDS), rng.choice(OPERATORS)
        count = rng.choice((1, 2, 3, 4, 5, 12)) if operator in ("in", "notIn", "containsAny") else 1
        operands = [rng.choice(rng.choice([STRINGS, ["o", "OA", "東"], NUMBERS, WORDS])) for _ in range(count)]
        operands = [json.dumps(operand) if rng.random() < 0.1 else operand for operand in operands]
        if operator in ("eq", "in"):  # null is no value there
            operands = ['"null"' if operand == "null" else operand for operand in operands]
        if operator == "exists":
            operands = [rng.choice(["true", "false"])]
        parameters.append((f"{field}:{operator}{suffix}", ",".join(operands)))
        (alternatives if suffix else required).append(filter_sql(field, operator, operands))
    if rng.random() < 0.2:
        words, fields = rng.sample(["OAR", "ar", "東京", "12-0"], rng.randint(1, 2)), rng.sample(FIELDS, 2)
        parameters += [("q", " ".join(words)), ("search", ",".join(fields))]
        required += [search_sql(word, fields) for word in words]
    return parameters, " and ".join([*required, "(" + (" or ".join(alternatives) or "true") + ")"])


def expected_groups(database, condition, groups, total):
    """Returns each group's values, count, sum, min, max and avg."""
    joins, keys = "", []
    for number, (field, characters) in enumerate(groups):
        value = f"iif(type = 'text', substr(value, 1, {1 + (characters or 1000)}), value)"
        joins += f"""left join (select distinct document, {value} collate value as value from ({opened(field)}))
            g{number} on g{number}.document = documents.rowid """
        keys.append(f"coalesce(g{number}.value, '{MISSING}') collate value")
    order = f"group by {', '.join(keys)} order by {', '.join(keys)}" if keys else ""
    rows = database.execute(f"""
        select {''.join(key + ', ' for key in keys)} count(distinct documents.rowid),
            min(total.value collate value), max(total.value collate value),
            group_concat(iif(total.type = 'text', null, substr(total.value, 2)))
        from documents {joins} left join (select * from ({opened(total)}) where type in ('integer', 'real', 'text'))
            total on total.document = documents.rowid
        where {condition} {order}""")
    for *values, count, least, greatest, numbers in rows:
        numbers = [Decimal(number) for number in numbers.split(",")] if numbers else []
        with decimal.localcontext(EXACT):
            exact_sum = sum(numbers, Decimal(0))
        average = AVERAGE.divide(exact_sum, len(numbers)) if numbers else None
        yield [*map(order_of, values), count, exact_sum, order_of(least or NULL), order_of(greatest or NULL), average]


def random_choice_of_groups(rng, rows, total):
    """Returns having, sort, offset and limit as parameters, and the page that they leave of SQLite's rows."""
    columns = {"count": -5, f"sum.{total}": -4, f"avg.{total}": -1}
    tested, relation = rng.choice(list(columns)), rng.choice(list(COMPARISONS))
    meets = getattr(operators, relation.replace("te", "e"))
    bound = rng.choice([row[columns[tested]] or 1 for row in rows] or [1])
    rows = [row for row in rows if row[columns[tested]] is not None and meets(row[columns[tested]], bound)]

    key, descends = rng.choice(list(columns)), rng.random() < 0.5
    rows.sort(key=lambda row: row[columns[key]] or 0, reverse=descends)
    rows.sort(key=lambda row: row[columns[key]] is None)  # last in both directions
    offset, limit = rng.choice([0, 0, 2]), rng.choice([1, 3, 1000])
    parameters = {"having": f'{{"{tested}":{{"{relation}":{bound}}}}}', "sort": "-" * descends + key}
    return [*parameters.items(), ("offset", offset), ("limit", limit)], rows[offset:offset + limit]


# ---- Coracle


def typed(value):
    if isinstance(value, (Decimal, str)):
        return NUMBER if isinstance(value, Decimal) else STRING, value
    return str(WORDS.index(json.dumps(value))), ""


def actual_groups(body, groups, total):
    for row in json.loads(body, parse_float=Decimal, parse_int=Decimal):
        values = [typed(row["group"][field]) if field in row["group"] else (MISSING, "") for field, _ in groups]
        extremes = [typed(row[name][total]) for name in ("min", "max")]
        yield [*values, row["count"], row["sum"][total], *extremes, row["avg"][total]]


def get(node, path, parameters, accept="application/json"):
    answer = node.get(f"{path}?{urlencode(parameters)}", headers={"Accept": accept})
    assert answer.status == 200, (parameters, answer)
    return answer.body


def random_grouping(rng):
    """Returns fields with their number of characters, and the field of the totals. Only one of them has a *."""
    while True:
        fields, total = rng.sample(sorted(set(FIELDS)), rng.choice([0, 1, 1, 2])), rng.choice(FIELDS)
        if sum("*" in field for field in [*fields, total]) <= 1:
            return [(field, rng.choice([0, 0, 1, 2, 9])) for field in fields], total


@pytest.mark.parametrize("seed", SEEDS)
def test_filters_and_groups_agree_with_sqlite(shared_trio, seed):
    """Goal: any node gives SQLite's documents in a list, an export and changes, and SQLite's groups. A second
    collection has indexes, and gives the same bytes."""
    rng = random.Random(seed)
    documents = [random_document(rng, number) for number in range(DOCUMENTS)]
    database, leader = open_database(documents), shared_trio.wait_leader()
    plain, indexed = (f"/v1/collections/{name}{seed}" for name in ("plain", "indexed"))
    indexes = [f"{indexed}/indexes/{name}" for name in rng.sample(INDEXES, 7)]
    for path in (plain, indexed):
        assert leader.request("POST", path, "\n".join(documents).encode(), {"Content-Type": NDJSON}).status == 200
    assert all(leader.request("PUT", index).status == 201 for index in indexes)
    wait_until("the indexes are ready", lambda: all(
        index["state"] == "ready" for node in shared_trio.nodes for index in node.get("/v1/indexes").json()))

    for _ in range(REQUESTS):
        node, (filters, condition) = rng.choice(shared_trio.nodes), random_filters(rng)
        ids = [f"d{row - 1:04}" for (row,) in database.execute(f"select rowid from documents where {condition}")]
        page = json.loads(get(node, rng.choice([plain, indexed]), [*filters, ("limit", 1000)]))
        export = map(json.loads, get(node, indexed, filters, NDJSON).splitlines())
        since = [("collection", f"indexed{seed}"), ("since", 0), ("wait_ms", 0)]
        changes = json.loads(get(node, "/v1/changes", since + filters))["changes"][1:]  # after the reset
        for found in (page, export, changes):
            assert [document["id"] for document in found] == sorted(ids), filters

        groups, total = random_grouping(rng)
        parameters = filters + [(name, total) for name in ("sum", "min", "max", "avg")]
        if groups:
            parameters.append(("group", ",".join(f"{field}:{n}" if n else field for field, n in groups)))

        # Groups refuse objects and inner arrays, and sums all but numbers and null. The other documents are compared.
        refusals = [(field, "in ('object', 'array')") for field, _ in groups]
        extremes = [*filters, ("min", total), ("max", total)]
        [[*_, least, greatest, _]] = expected_groups(database, condition, [], total)
        for path in (plain, indexed):
            [row] = json.loads(get(node, path, extremes), parse_float=Decimal, parse_int=Decimal)
            assert [typed(row[name][total]) for name in ("min", "max")] == [least, greatest], extremes
        for field, types in [*refusals, (total, "not in ('integer', 'real', 'null')")]:
            rows = database.execute(f"""select rowid from documents where {condition} and rowid in
                (select document from ({opened(field)}) where type {types})""")
            if refused := [f"d{row - 1:04}" for (row,) in rows]:
                for path in (plain, indexed):
                    assert node.get(f"{path}?{urlencode(parameters)}").status == 400, parameters
                parameters.append(("id:notIn", ",".join(refused)))
                condition += f" and documents.rowid not in ({','.join(str(int(id[1:]) + 1) for id in refused)})"
        body = get(node, plain, parameters)
        expected = list(expected_groups(database, condition, groups, total))
        assert list(actual_groups(body, groups, total)) == expected, parameters
        assert get(node, indexed, parameters) == body, parameters

        choice, page = random_choice_of_groups(rng, expected, total)
        for path in (plain, indexed):
            assert list(actual_groups(get(node, path, parameters + choice), groups, total)) == page, parameters + choice

    for path in (*indexes, plain + "?drop=true", indexed + "?drop=true"):
        assert leader.request("DELETE", path).status == 204
