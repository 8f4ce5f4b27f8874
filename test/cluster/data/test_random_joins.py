"""Goal: reads with `join` and `$has` give what SQL's joins and subqueries give, with any indexes and at any
node. Method: each round draws a database of untidy collections, and stores it twice: without indexes, and with
random ones. The leader answers each random read from one copy, and a follower from the other.

    CORACLE_JOINS='10000 postgres'    reads, and the database (200 and sqlite; make torture NAME=joins)"""

from __future__ import annotations

import json
import os
import random
import re
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode

import pytest

from client import Connection, wait_until
from cluster import Cluster
from databases import Sql, postgres, sqlite  # noqa: F401
from lines import NDJSON
from node import Node
from untidy_ids import TEXT_IDS, id_named_by, respell, to_json

READS, DATABASE = os.environ.get("CORACLE_JOINS", "200 sqlite").split()
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 100  # reads of one database
PAGES_MAX = 3  # of one read
DOCUMENTS_MAX = 5000  # A read that multiplies beyond that is drawn again. Other tests cover the limits.
COPIES = ("bare", "indexed")
KINDS = ("one", "many", "first", "count")
PATHS = ["a", "a", "a", "box.to", "only", "id", "tags.*", "lines.*.to"]
INDEXES = [
    "a", "a,n", "a,s", "a,s,n", "a,n,s", "a,id", "s,a", "n,a", "box.to", "box.to,n", "box.to,s", "tags", "tags,n",
    "tags.*", "tags.*,n", "lines.*.to", "lines.*.to,s", "n", "s", "id", "only,n",
]
UNIQUE_INDEXES = ["only", "a,place"]
WORDS = ["oar", "Oar", "sail", "rope", "mast"]
NO_IDS = [None, None, True, 1.5, "", "nobody", 99999, [1], [1, 2], [], {"id": 1}]
COMPARISONS = {"eq": "=", "lt": "<", "lte": "<=", "gt": ">", "gte": ">="}

INTEGER = {"type": ["integer", "null"]}
BOX = {"type": "object", "properties": {"to": INTEGER}}
PROPERTIES = dict.fromkeys(["a", "only", "n", "place"], INTEGER) | {
    "s": {"type": "string"}, "box": BOX,
    "tags": {"type": "array", "items": INTEGER}, "lines": {"type": "array", "items": BOX},
}


@dataclass
class Collection:
    kind: str  # plain, table or serial
    documents: dict[str, dict] = field(default_factory=dict)


Database = dict[str, Collection]


# ---- Random data and reads


def some(r: random.Random, chance: float, **values: Any) -> dict:
    return {name: value for name, value in values.items() if r.random() < chance}


def draw_collection(r: random.Random, size: int) -> Collection:
    """All collections draw their ids from one set, so any path can join any two of them."""
    collection = Collection(r.choice(["plain", "plain", "plain", "table", "serial"]))
    untidy = r.choice([0, 0.02, 0.3, 0.3]) if collection.kind == "plain" else 0
    reach, skew, present = r.choice([4, 20, 200]), r.choice([1, 4]), r.choice([0.8, 0.8, 1])
    words = WORDS + r.choice([[], [], TEXT_IDS[-2:]])  # an index cannot order such long ones

    def draw_reference() -> Any:
        if r.random() < untidy:
            return r.choice([r.choice(NO_IDS), respell(r, r.choice(TEXT_IDS))])
        number = int(reach * r.random() ** skew)
        return respell(r, number) if r.random() < 2 * untidy else number

    ids: list[Any] = r.sample(range(-1, size + size // 4), size)
    ids = [str(id) if r.random() < untidy else id for id in ids] + [id for id in TEXT_IDS if r.random() < 2 * untidy]
    for place, (id, only) in enumerate(zip(ids, r.sample(ids, len(ids)))):
        tags = [draw_reference() for _ in range(200 if r.random() < 0.005 else r.randrange(4))]
        lines = [some(r, present, to=draw_reference()) for _ in range(r.randrange(3))]
        collection.documents[str(id)] = {"id": id, "place": place, "s": r.choice(words)} | some(
            r, present, a=draw_reference(), box=some(r, present, to=draw_reference()), only=only,
            n=r.choice([None, *range(6)]), tags=r.randrange(3) if r.random() < untidy / 4 else tags, lines=lines,
        )
    return collection


def draw_filter(r: random.Random, names: list[str], depth: int) -> dict:
    choice = r.random() if depth > 0 else 1
    if choice < 0.4:
        has = {r.choice(["one", "many"]): r.choice(names), "by": r.choice(PATHS)}
        return some(r, 0.3, s=r.choice(WORDS)) | {"$has": has | some(r, 0.7, filter=draw_filter(r, names, depth - 1))}
    if choice < 0.6:
        return {r.choice(["$and", "$or"]): [draw_filter(r, names, depth - 1) for _ in range(2)]}
    if choice < 0.72:
        return {"$not": draw_filter(r, names, depth - 1)}
    return r.choice([
        {"n": {r.choice(list(COMPARISONS)): r.randrange(6)}}, {"n": {"ne": r.randrange(6)}},
        {"n": {"isNull": r.random() < 0.5}}, {"s": r.choice(WORDS)}, {"s": {"in": r.sample(WORDS, 3)}},
        {"s": r.choice(WORDS), "n": {"gte": r.randrange(4)}}, {"id": {"in": r.sample(range(12), 4)}},
        {"a": {r.choice(list(COMPARISONS)): r.randrange(4)}},
    ])


def draw_sort(r: random.Random) -> dict:
    fields = r.choice([["n"], ["s"], ["s", "n"], ["n", "s"], ["id"], ["n", "id"], ["place"]])
    return some(r, 0.6, sort=",".join(r.choice(["", "-"]) + name for name in fields))


def draw_fields(r: random.Random) -> dict:
    return some(r, 0.8, fields=r.choice(["id", "id", "id,n", "place,tags", "n"]))


def name_joins(r: random.Random, read: dict) -> dict:
    """Beside `fields`, a join of documents needs its own, which may move into the outer list, or its bare name."""
    for name, part in read.get("join", {}).items() if "fields" in read else []:
        if "count" not in part and "fields" not in part:
            read["fields"] += f",{name}"
        elif "count" not in part and r.random() < 0.3:
            read["fields"] += "".join(f",{name}.{path}" for path in part.pop("fields").split(","))
    return read


def draw_join(r: random.Random, names: list[str], depth: int) -> dict:
    join = {}
    for name in r.sample(["x", "y", "é z"], r.choice([1, 1, 2])):
        kind = r.choice(KINDS)
        part = join[name] = {kind: r.choice(names), "by": r.choice(PATHS)}
        part |= some(r, 0.4, filter=draw_filter(r, names, r.randrange(3)))
        if kind in ("many", "first"):
            part |= draw_sort(r)
        if kind == "many" or (kind == "one" and "*" in part["by"]):
            part |= some(r, 0.5, limit=r.choice([0, 1, 2, 2, 5, 70]))
        if kind != "count":
            part |= draw_fields(r)
            if depth > 1 and r.random() < 0.4:
                part["join"] = draw_join(r, names, depth - 1)
                name_joins(r, part)
    return join


def draw_read(r: random.Random, database: Database) -> dict:
    choice = r.random()
    names = [name for name, each in database.items() for _ in range(4 if len(each.documents) > 1 else 1)]
    name = r.choice(names)
    if choice < 0.1 and database[name].documents:
        id = r.choice(sorted(database[name].documents, key=len)[:30])
        return name_joins(r, {"path": name, "id": id, "join": draw_join(r, names, 4)} | draw_fields(r))
    read = {"path": name} | some(r, 0.7, filter=draw_filter(r, names, 3))
    if choice < 0.25:
        return read | {"group": "s", "sum": "n"}
    read |= {"limit": r.choice([1, 3, 10, 10, 40, 1000])} | draw_sort(r) | draw_fields(r)
    read |= some(r, 0.15, offset=r.randrange(9)) | some(r, 0.5, count=False, join=draw_join(r, names, 3))
    return name_joins(r, read)


# ---- The answers of SQL


def literal(value: Any) -> str:
    return "NULL" if value is None else "'" + value.replace("'", "''") + "'" if isinstance(value, str) else str(value)


def number_or_none(value: Any) -> Any:
    return value if type(value) in (int, float) else None


def values_at(value: Any, steps: list[str]) -> list:
    if not steps:
        return [value]
    if steps[0] == "*" and isinstance(value, list):
        return [found for element in value for found in values_at(element, steps[1:])]
    return values_at(value[steps[0]], steps[1:]) if isinstance(value, dict) and steps[0] in value else []


def create_tables(sql: Sql, name: str, collection: Collection) -> None:
    """One table has the fields that filters test. A second one has a row for each id that a document names."""
    rows = [
        (key, number_or_none(each["id"]), number_or_none(each.get("a")), each["place"], each["s"], each.get("n"),
         "n" not in each)
        for key, each in collection.documents.items()
    ]
    links = [
        (key, path, place, id_named_by(value))
        for key, each in collection.documents.items() for path in sorted(set(PATHS))
        for place, value in enumerate(values_at(each, path.split(".")))
    ]
    sql(f"CREATE TABLE {name} (key text PRIMARY KEY, id int, a float, place int, s text, n int, lacks_n boolean)")
    sql(f"CREATE TABLE {name}_links (child text, path text, place int, parent text, PRIMARY KEY (path, child, place))")
    for table, values in ((name, rows), (f"{name}_links", links)):
        if values:
            sql(f"INSERT INTO {table} VALUES " + ",".join(f"({','.join(map(literal, row))})" for row in values))
        sql(f"ANALYZE {table}")
    sql(f"CREATE INDEX {name}_parents ON {name}_links (path, parent)")


def relation(name: str, part: dict) -> tuple[str, str]:
    """Returns the FROM and WHERE of the rows that a part finds for a collection, and the column with its keys."""
    other = next(part[kind] for kind in KINDS if kind in part)
    holder, near, far = (name, "child", "parent") if "one" in part else (other, "parent", "child")
    links = f"(SELECT child, parent, place AS position FROM {holder}_links WHERE path = '{part['by']}') links"
    return f"FROM {links} JOIN {other} ON key = {far} WHERE {condition(other, part.get('filter', {}))}", near


def condition(name: str, filter: dict) -> str:
    """Unlike in SQL, a comparison with null is false, so its negation is true."""
    terms = []
    for key, value in filter.items():
        if key == "$has":
            rows, near = relation(name, value)
            terms.append(f"key IN (SELECT {near} {rows} AND {near} IS NOT NULL)")
        elif key == "$not":
            terms.append(f"NOT ({condition(name, value)})")
        elif key in ("$and", "$or"):
            terms.append("(" + f" {key[1:]} ".join(condition(name, each) for each in value) + ")")
        else:
            (operator, operand), = value.items() if isinstance(value, dict) else [("eq", value)]
            if key == "id":  # 7 and "7" are the same id
                terms.append(f"key IN ({','.join(literal(str(id)) for id in operand)})")
            elif operator == "in":
                terms.append(f"({key} IN ({','.join(map(literal, operand))})) IS TRUE")
            elif operator == "isNull":
                terms.append(f"({key} IS NULL) = {operand}")
            elif operator == "ne":
                terms.append(f"({key} = {operand}) IS NOT TRUE")
            else:
                terms.append(f"({key} {COMPARISONS[operator]} {literal(operand)}) IS TRUE")
    return " AND ".join(terms) or "TRUE"


def order(collection: Collection, read: dict) -> str:
    special = {
        "n": "lacks_n, n NULLS FIRST", "-n": "lacks_n, n DESC NULLS LAST",
        "id": "id NULLS LAST", "-id": "id DESC NULLS FIRST, key DESC",
    }
    sort = read.get("sort", "id" if collection.kind == "serial" else "key").split(",")
    return ", ".join(special.get(each, f"{each[1:]} DESC" if each[0] == "-" else each) for each in sort) + ", key"


class TooLarge(Exception):
    pass


def documents_of(sql: Sql, database: Database, name: str, keys: list[str], read: dict) -> dict[str, dict]:
    """Returns the documents with the read's fields and joins. A key comes as often as the response has its document."""
    if len(keys) > DOCUMENTS_MAX:
        raise TooLarge
    if not keys:
        return {}
    fields = read["fields"].split(",") if "fields" in read else ["id", *PROPERTIES]
    stored = database[name].documents
    documents = {key: {each: stored[key][each] for each in fields if each in stored[key]} for key in keys}
    for label, part in read.get("join", {}).items():
        kind = next(kind for kind in KINDS if kind in part)
        if named := [each.removeprefix(f"{label}.") for each in fields if each.startswith(f"{label}.")]:
            part = part | {"fields": ",".join(named)}
        rows, near = relation(name, part)
        rows += f" AND {near} IN ({','.join(map(literal, documents))}) GROUP BY {near}"
        if kind == "count":
            counts = {row[near]: row["n"] for row in sql(f"SELECT {near}, count(DISTINCT key) AS n {rows}")}
            for key, document in documents.items():
                document[label] = counts.get(key, 0)
            continue
        ranking = "position" if kind == "one" else order(database[part[kind]], part)
        ranked = f"SELECT {near}, key, row_number() OVER (PARTITION BY {near} ORDER BY {ranking}) AS rank {rows}, key"
        ranked += ", position" if kind == "one" else ""
        limit = 1 if kind == "first" else part.get("limit", DOCUMENTS_MAX)
        found = defaultdict(list)
        for row in sql(f"SELECT {near}, key FROM ({ranked}) ranked WHERE rank <= {limit} ORDER BY rank"):
            found[row[near]].append(row["key"])
        joined = documents_of(sql, database, part[kind], [each for key in keys for each in found[key]], part)
        is_array = kind == "many" or (kind == "one" and "*" in part["by"])
        for key, document in documents.items():
            array = [joined[each] for each in found[key]]
            document[label] = array if is_array else next(iter(array), None)
    return documents


def ask_sql(sql: Sql, database: Database, read: dict) -> tuple[list, int | None]:
    """Returns the documents of the first pages, and the count."""
    name = read["path"]
    if "id" in read:
        return list(documents_of(sql, database, name, [read["id"]], read).values()), None
    rows = f"FROM {name} WHERE {condition(name, read.get('filter', {}))}"
    if "group" in read:
        groups = sql(f"SELECT s, count(*) AS size, coalesce(sum(n), 0) AS total {rows} GROUP BY s ORDER BY s")
        return [{"group": {"s": g["s"]}, "count": g["size"], "sum": {"n": g["total"]}} for g in groups], len(groups)
    matches = [row["key"] for row in sql(f"SELECT key {rows} ORDER BY {order(database[name], read)}")]
    keys = matches[read.get("offset", 0):][:PAGES_MAX * read["limit"]]
    return list(documents_of(sql, database, name, keys, read).values()), None if "count" in read else len(matches)


# ---- The answers of Coracle


def store(r: random.Random, leader: Node, name: str, collection: Collection) -> None:
    """Some indexes grow with the writes, and the others are built from the documents."""
    def send(method: str, path: str, *body_and_headers: Any) -> None:
        answer = leader.request(method, f"/v1/collections/{path}", *body_and_headers)
        assert answer.status < 300 and b'"code"' not in answer.body, (path, answer)

    chosen = r.sample(INDEXES, r.choice([3, 8, 12, 12]))
    indexes = [each + "?collation=caseless" * (r.random() < 0.15) for each in chosen]
    indexes += [f"{each}?unique=true" for each in UNIQUE_INDEXES if r.random() < 0.5]
    print(f"{name}: {collection.kind}, {len(collection.documents)} documents, indexes {indexes}")
    lines = b"\n".join(to_json(r, document) for document in collection.documents.values())
    id = {"type": "integer"} | ({"x-serial": True} if collection.kind == "serial" else {})
    for index in indexes[::2]:
        send("PUT", f"indexed_{name}/indexes/{index}")
    for copy in COPIES:
        if collection.kind != "plain":
            send("PUT", f"{copy}_{name}/schema/current?table=true", json.dumps({"properties": PROPERTIES | {"id": id}}))
        if lines:
            send("POST", f"{copy}_{name}", lines, {"Content-Type": NDJSON})
        else:  # a table's read refuses a collection that has nothing at all
            send("PUT", f"{copy}_{name}/indexes/place")
    for index in indexes[1::2]:
        send("PUT", f"indexed_{name}/indexes/{index}")


def in_copy(copy: str, read: dict) -> dict:
    return json.loads(re.sub(r'"(c\d+_\d)"', rf'"{copy}_\1"', json.dumps(read)))


def post_read(connection: Connection, read: dict) -> dict:
    answer = connection.request("POST", "/v1/reads", json.dumps({"reads": [read]}))
    assert answer.status == 200, (json.dumps(read), answer.body)
    return answer.json()["results"][0]


def ask_node(connection: Connection, read: dict, uses_url: bool) -> tuple[list, int | None]:
    read = dict(read)
    if "id" in read:
        read["path"] += "/" + quote(read.pop("id"), safe="")
        return [post_read(connection, read)["document"]], None
    query = {name: each if isinstance(each, str) else json.dumps(each) for name, each in read.items() if name != "path"}
    following = f"/v1/collections/{read['path']}?{urlencode(query)}"
    documents, counts = [], set()
    while following and len(documents) < PAGES_MAX * read.get("limit", 1):
        if uses_url and "group" not in read:
            answer = connection.request("GET", following)
            assert answer.status == 200, (json.dumps(read), answer.body)
            page, count = answer.json(), json.loads(answer.header("x-total-count") or "null")
            following = (answer.header("link") or "")[1:].partition(">")[0]
        else:
            result = post_read(connection, read)
            page, count, following = result["documents"], result.get("count"), result["next"]
            read.pop("offset", None)
            read["after"] = following
        documents += page
        counts.add(count)
    assert len(counts) == 1, json.dumps(read)
    return documents, counts.pop()


# ---- The comparison


def compare_round(cluster: Cluster, sql: Sql, number: int, seen: Counter) -> None:
    r = random.Random(f"{SEED} {number}")
    leader, followers = cluster.wait_formed()
    sizes = [r.choice([0, 1, 5]), r.choice([8, 20]), r.choice([20, 70]), r.choice([100, 300, 300, 1500])]
    database = {f"c{number}_{i}": draw_collection(r, size) for i, size in enumerate(sizes)}
    for name, collection in database.items():
        create_tables(sql, name, collection)
        store(r, leader, name, collection)
    nodes = [leader, r.choice(followers)]
    wait_until("all is built", lambda: all(i["state"] == "ready" for n in nodes for i in n.get("/v1/indexes").json()))

    with nodes[0].connect() as at_leader, nodes[1].connect() as at_follower:
        while seen["reads"] < (number + 1) * ROUND:
            read = draw_read(r, database)
            if not 0 < str(read).count("'by'") <= 32:
                continue
            try:
                expected = ask_sql(sql, database, read)
            except TooLarge:
                seen["too large"] += 1
                continue
            for copy, connection in zip(COPIES, r.sample([at_leader, at_follower], 2)):
                sent = in_copy(copy, read)
                assert ask_node(connection, sent, r.random() < 0.25) == expected, f"seed {SEED}: {json.dumps(sent)}"
                if "id" not in read and r.random() < 0.1:
                    for part in post_read(connection, sent | {"explain": True})["plan"]["parts"]:
                        seen[f"explained by {part['method']}" + ", collected" * part["collected"]] += 1
            seen.update(["reads", *(word for word in ("join", "$has", "group") if f"'{word}'" in str(read))])
            seen["not empty"] += bool(expected[0])

        for name in database:
            for copy in COPIES:
                at_leader.request("DELETE", f"/v1/collections/{copy}_{name}/schema/current")
                at_leader.request("DELETE", f"/v1/collections/{copy}_{name}?drop=true")
        for index in leader.get("/v1/indexes").json():
            at_leader.request("DELETE", f"/v1/collections/{index['collection']}/indexes/{index['member']}")


@pytest.mark.limit_s(120 + int(READS) // 2)
def test_joins_agree_with_sql(make_cluster: Callable, request: pytest.FixtureRequest, measured: Callable) -> None:
    cluster, seen = make_cluster(3, ["--storage=memory"]).start(), Counter()
    for number in range(max(1, int(READS) // ROUND)):
        compare_round(cluster, request.getfixturevalue(DATABASE), number, seen)
    measured(f"joins beside {DATABASE}, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["not empty"] > seen["reads"] // 3
