"""Goal: in a serial table, every read and write with the same filter and limit takes the same rows, and an export that
is continued with `after` has each row once. Method: random tables, filters and limits, against a list in Python."""

import csv
import io
import json
import random
from collections.abc import Iterator
from urllib.parse import quote

import pytest
from cluster import Maker
from lines import NDJSON
from node import Node
from test_serial_ids import Table

FIELDS = {"id": {"type": "integer", "x-serial": True}, "n": {"type": "integer"}, "seen": {"type": "integer"}}
IDS = {
    "dense": lambda rng: range(1, rng.randrange(100, 1300)),
    "archived": lambda rng: range(rng.randrange(900, 990), 1200),
    "sparse": lambda rng: {rng.randrange(10 ** rng.randrange(1, 16)) for _ in range(300)},
    "huge": lambda rng: [*range(120), 2**53 + 1, 2**53, 2**64, 10**30 + 1, 10**30],
    "negative": lambda rng: range(-120, 120),
}
KEPT_IDS = ["5", "77", "1000000", "007", "12a", "01ARZ3NDEKTSV4RRFFQ69G5FAV", 'a "b"', "~z", "é"]


@pytest.fixture(scope="module")
def follower(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("serial_order"))
    yield maker(3, ["--follower-writes", "forward"]).start().wait_formed()[1][0]
    maker.close()


def exported(table, query):
    answer = table.send("GET", f"?{query}", headers={"Accept": NDJSON})
    assert answer.status == 200, answer
    return [json.loads(line)["id"] for line in answer.body.splitlines()]


def exported_as_csv(table, query):
    text = table.send("GET", f"?{query}&fields=id", headers={"Accept": "text/csv"}).body.decode("utf-8-sig")
    return [row["id"].removeprefix("'") for row in csv.DictReader(io.StringIO(text))]


def fill(table, rng, ids):
    """Returns the rows in the order of sort=id. Some have their id as the last field."""
    rows = [{"id": id, "n": rng.randrange(10)} for id in ids]
    rows = [dict(reversed(row.items())) if rng.random() < 0.2 else row for row in rows]
    rng.shuffle(rows)
    assert {line["status"] for line in table.add_all(rows)} == {201}
    assert table.declare(FIELDS, "table=true&existing=keep").status == 201
    return sorted(rows, key=lambda row: (isinstance(row["id"], str), row["id"]))


def random_filter(rng, rows):
    n = rng.randrange(10)
    least = rng.choice([row["id"] for row in rows if isinstance(row["id"], int)])
    return rng.choice([
        ("n:gte=0", lambda row: True),
        (f"n:eq={n}", lambda row: row["n"] == n),
        (f"n:ne={n}", lambda row: row["n"] != n),
        (f"n:lte={n}&id:gte={least}", lambda row: row["n"] <= n and isinstance(row["id"], int) and row["id"] >= least),
    ])


@pytest.mark.parametrize("kind", IDS)
def test_the_same_filter_and_limit_take_the_same_rows(follower, kind):
    rng, table = random.Random(kind), Table(follower, f"same-{kind}")
    rows = fill(table, rng, IDS[kind](rng))
    for turn in range(12):
        if turn == 6:
            assert table.send("PUT", "/indexes/n").status == 201
        condition, matches = random_filter(rng, rows)
        limit = rng.choice([1, 2, 9, 11, 15])
        query, wanted = f"{condition}&limit={limit}", [row["id"] for row in rows if matches(row)][:limit]
        assert table.ids(f"?{query}") == exported(table, query) == wanted, query
        assert exported_as_csv(table, query) == [str(id) for id in wanted], query

        assert table.send("PATCH", f"?{query}", {"seen": turn}).status == 200
        assert exported(table, f"seen:eq={turn}") == wanted, query
        assert table.send("DELETE", f"?{query}").status == 200
        rows = [row for row in rows if row["id"] not in wanted]
        assert exported(table, "") == [row["id"] for row in rows], query


@pytest.mark.parametrize("has_index", [True, False])
@pytest.mark.parametrize("kind", IDS)
def test_a_continued_export_has_each_row_once(follower, kind, has_index):
    rng, table = random.Random(kind), Table(follower, f"continued-{kind}-{has_index}")
    numbers = [id for id in IDS[kind](rng) if str(id) not in KEPT_IDS]
    rows = fill(table, rng, numbers + KEPT_IDS)
    if not has_index:
        assert table.send("DELETE", "/indexes/id").status == 204
    ids = [row["id"] for row in rows]
    assert exported(table, "") == exported(table, "fields=id") == ids

    for limit in (1, 9, 10, rng.randrange(1, len(ids)), *range(len(numbers), len(ids) + 1)):
        first, after = exported(table, f"limit={limit}"), f"after={quote(str(ids[limit - 1]))}"
        assert first + exported(table, after) == ids, limit
        assert first + exported(table, f"{after}&n:gte=0") == ids, limit
        assert exported(table, f"offset={limit}") == ids[limit:], limit

    link = table.send("GET", "?limit=11").header("link")
    assert exported(table, link[link.index("after="):link.index(">")]) == ids[11:]
    for last in (ids[20], "12a"):
        assert table.send("DELETE", f"/{last}").status == 204
        assert exported(table, f"after={last}") == [id for id in ids[ids.index(last) + 1:]]


def test_an_export_is_longer_than_one_sorted_pass(follower):
    table, count = Table(follower, "long"), 17_000
    assert table.declare(FIELDS).status == 201
    table.add_all([{"id": id, "n": id % 50} for id in range(1, count + 1)])
    ids = list(range(1, count + 1))
    assert exported(table, "") == ids
    assert exported(table, "after=9") == ids[9:]
    assert exported(table, "n:ne=0&offset=5&limit=16500") == [id for id in ids if id % 50][5:16505]
    assert exported(table, "limit=16384") == ids[:16384]
