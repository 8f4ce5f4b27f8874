"""Goal: count_distinct and nulls=last work in each kind of request, refuse what has no meaning, and change no request
that has a field of their names. Method: small collections with known answers. test_random_reports.py compares random
uses with PostgreSQL, and the unit tests compare them under all plans."""

import json
from collections.abc import Iterator

import pytest
from client import wait_until
from cluster import Maker
from lines import NDJSON
from process import is_sanitized
from related import Database, command, refusal

# Each line has the spellings of one value.
SPELLINGS = [
    ["1", "1.0", "10e-1"], ["0", "-0", "-0.0"], ["9007199254740993"], ["9007199254740992"], ["1e-60", "0.1e-59"],
    ['"1"'], ['"a"', '"\\u0061"'], ['"A"'], ['""'], ['"null"'], ["true"], ["false"], ["{}", "{ }"],
]
TASKS = [{"id": "a", "due": None}, {"id": "b", "due": 2}, {"id": "c"}, {"id": "d", "due": 1}, {"id": "e", "due": None}]


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    maker = Maker(tmp_path_factory.mktemp("distinct"))
    database = Database(maker(1, ["--storage=memory"]).start().wait_leader())
    database.load("sites", [{"id": "s1"}, {"id": "s2"}])
    database.load("tasks", [task | {"site": "s1"} for task in TASKS])
    yield database
    maker.close()


def declare(db, collection, index):
    db.put(f"{collection}/indexes/{index}")
    wait_until("built", lambda: all(each["state"] == "ready" for each in db.node.get("/v1/indexes").json()))


def result_of(db, path, **parameters):
    answer = db.read(path, **parameters)
    assert answer.status == 200, answer.body
    return answer.json()["results"][0]


def ids_of(documents):
    return "".join(each["id"] for each in documents)


def commit(db, checks):
    body = json.dumps({"operations": [*checks, {"method": "put", "path": "marks/1", "body": {}}]})
    return db.node.request("POST", "/v1/transactions", body).status


# ---- count_distinct


@pytest.mark.parametrize("index", [None, "v", "site,v"])
def test_values_are_told_apart_as_groups_are(db, index):
    name = f"spelled{len(index or '')}"
    values = [each for line in SPELLINGS for each in line] * 20 + ["null", "[]", '[1,"a",null,"only here"]']
    lines = [f'{{"id":{n},"site":"s1","v":{value}}}' for n, value in enumerate(values)] + ['{"id":"x","site":"s1"}']
    assert db.node.request("POST", f"/v1/collections/{name}", "\n".join(lines), {"Content-Type": NDJSON}).status == 200
    if index:
        declare(db, name, index)

    expected = len(SPELLINGS) + 1
    assert result_of(db, name, group="v")["count"] == expected + 2  # null, and the group without a value
    for _ in range(3):  # later scans have cached columns
        for options in ({}, {"group": "site"}, {"group": "site", "limit": 1}):
            assert db.query(name, count_distinct="v", **options).json()[0]["count_distinct"] == {"v": expected}
        join = {"n": {"count_distinct": name, "by": "site", "of": "v"}}
        assert [site["n"] for site in db.query("sites", join=join).json()] == [expected, 0]


@pytest.mark.parametrize("query, counts", [
    ("count_distinct=site", [3]),
    ("count_distinct=site&site:in=0,2&visitor:in=1,2,3", [2]),  # each value lies in three ranges
    ("count_distinct=visitor", [500]),  # each value comes again for each site
    ("count_distinct=visitor&site:eq=1", [500]),
    ("count_distinct=visitor&site:in=0,1", [500]),
    ("count_distinct=visitor&group=site", [500, 500, 500]),
    ("count_distinct=visitor&group=site&limit=2", [500, 500]),
])
def test_an_index_counts_each_value_once(db, query, counts):
    if db.count("hits") == 0:
        db.load("hits", [{"id": n, "site": n % 3, "visitor": n % 500} for n in range(6000)])
        declare(db, "hits", "site,visitor")
    assert [n for group in db.get(f"hits?{query}") for n in group["count_distinct"].values()] == counts
    if "site" in query:
        assert db.get(f"hits?{query}&explain=true")["examined"] == 0


def test_the_top_pages_by_visitors_as_json_and_csv_and_at_the_terminal(db):
    db.load("visits", [{"id": n, "path": f"/{n % 3}", "visitor": n % 3 * (n % 5)} for n in range(30)] + [
        {"id": 30, "path": "/2", "visitor": 99}
    ])
    query = "group=path&count_distinct=visitor&sort=-count_distinct.visitor&limit=2"
    top = [{"group": {"path": "/2"}, "count": 11, "count_distinct": {"visitor": 6}},
           {"group": {"path": "/1"}, "count": 10, "count_distinct": {"visitor": 5}}]
    assert db.get(f"visits?{query}") == top
    having = {"count_distinct.visitor": {"gt": 5, "ltField": "count"}}
    assert db.query("visits", group="path", count_distinct="visitor", having=having).json() == top[:1]

    table = db.having("Accept", "text/csv").send("GET", f"visits?{query}").body.decode("utf-8-sig")
    assert table.replace('"', "").split() == ["path,count,count_distinct.visitor", "/2,11,6", "/1,10,5"]
    printed = command(db.node, "list", "visits", "--group", "path", "--count-distinct", "visitor", "--output", "text")
    assert printed.stdout.lower().split()[:6] == ["path", "count", "count_distinct.visitor", "/0", "10", "1"]


@pytest.mark.parametrize("value, words", [
    ({"city": "Rye"}, "has an object there"),
    ([[1]], "has an array within an array"),
    ("x" * 1025, "has a string of more than 1024 bytes. Leave it out"),
], ids=["object", "array", "string"])
def test_a_value_without_a_group_is_refused_with_its_document(db, value, words):
    db.put("odd/fine", {"site": "s1", "v": 1})
    db.put("odd/odd", {"site": "s2", "v": value})
    assert f'count_distinct=v: the document "odd" {words}' in refusal(db.query("odd", count_distinct="v"))
    join = {"n": {"count_distinct": "odd", "by": "site", "of": "v"}}
    assert f'the document "odd" of odd {words}' in refusal(db.query("sites", join=join))
    assert result_of(db, "sites/s1", join=join)["document"]["n"] == 1


def test_a_distinct_count_sees_an_overlay_and_its_checks_see_the_values(db):
    db.load("votes", [{"id": n, "by": by} for n, by in enumerate("aabc")])
    overlay = [{"path": "votes/0", "document": None}, {"path": "votes/3", "document": {"by": "b"}}]
    result = result_of(db, "votes", count_distinct="by", overlay=overlay)
    assert result["documents"][0]["count_distinct"] == {"by": 2}

    db.put("votes/1", {"by": "a", "note": "no change of the result"})
    assert commit(db, result["checks"]) == 200
    db.put("votes/2", {"by": "z"})  # the stored documents have three values, as before
    assert commit(db, result["checks"]) == 409


@pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")
def test_values_beyond_the_memory_of_a_query_are_refused(make_cluster):
    cluster = make_cluster(1, ["--storage=memory"])
    cluster.nodes[0].wrapper = ["prlimit", f"--data={600 << 20}:"]
    db = Database(cluster.start().wait_leader())
    db.load("sites", [{"id": n} for n in range(100)])
    db.load("wide", [
        {"id": n, "sites": list(range(100)), "v": [f"{n}-{k}".ljust(1000, "x") for k in range(10)]}
        for n in range(200)
    ])
    join = {"n": {"count_distinct": "wide", "by": "sites.*", "of": "v"}}
    for answer in (db.query("wide", group="sites", count_distinct="v"), db.query("sites", join=join)):
        assert "MiB" in refusal(answer)
    assert db.query("wide", count_distinct="v").json()[0]["count_distinct"] == {"v": 2000}

    # With an index, a join keeps only the values of one parent at a time.
    declare(db, "wide", "sites")
    assert [site["n"] for site in db.query("sites", join=join).json()] == [2000] * 100


# ---- nulls=last


def test_null_ties_with_missing_values_in_lists_joins_groups_and_exports(db):
    assert ids_of(db.get("tasks?sort=due")) == "aedbc"
    assert ids_of(db.get("tasks?sort=due&nulls=last")) == "dbace"
    assert ids_of(db.get("tasks?sort=-due,-id&nulls=last")) == "bdeca"
    join = {"tasks": {"many": "tasks", "by": "site", "sort": "due", "nulls": "last", "limit": 4}}
    assert ids_of(result_of(db, "sites/s1", join=join)["document"]["tasks"]) == "dbac"
    groups = [each["group"] for each in db.get("tasks?group=due&nulls=last")]
    assert groups == [{"due": 1}, {"due": 2}, {"due": None}, {}]

    options = ["tasks", "--sort", "due", "--nulls", "last", "--fields", "id"]
    assert ids_of(map(json.loads, command(db.node, "list", *options).stdout.splitlines())) == "dbace"
    assert command(db.node, "export", *options, "--format", "csv").stdout.replace('"', "").split()[1:] == list("dbace")


@pytest.mark.parametrize("sort", ["due", "-due", "due,-id"])
@pytest.mark.parametrize("undated", [[{"due": None}], [{"due": None}, {}, {}]], ids=["nulls", "mixed"])
def test_each_page_comes_from_the_index(db, sort, undated):
    name = f"dated{len(undated)}_{len(sort)}"
    tasks = [{"id": f"t{n:04}"} | ({"due": n % 7} if n % 2 else undated[n % len(undated)]) for n in range(2000)]
    db.load(name, tasks)
    declare(db, name, "due")
    tasks.sort(key=lambda task: task["id"], reverse=sort.endswith("-id"))
    tasks.sort(key=lambda task: 99 if task.get("due") is None else task["due"] * (-1 if sort == "-due" else 1))

    found, read = [], {"sort": sort, "nulls": "last", "limit": 90, "count": False, "after": None}
    while len(found) < len(tasks):
        assert result_of(db, name, **read, explain=True)["plan"]["examined"] <= 93
        page = result_of(db, name, **read)
        found += page["documents"]
        read["after"] = page["next"]
    assert found == tasks and read["after"] is None


def test_a_cursor_of_the_other_order_is_refused(db):
    plain, last = (result_of(db, "tasks", sort="due", limit=1, nulls=nulls)["next"] for nulls in (None, "last"))
    assert "from a query without nulls=last" in refusal(db.read("tasks", sort="due", nulls="last", after=plain))
    assert "from a query with nulls=last" in refusal(db.read("tasks", sort="due", after=last))


def test_claims_and_sorted_changes_take_the_dated_documents_first(db):
    db.load("jobs", TASKS)
    claim = db.send("PATCH", "jobs?taken:isNull=true&sort=due&nulls=last&limit=1", {"taken": True})
    assert claim.status == 200 and ids_of(db.get("jobs?taken:eq=true")) == "d"
    assert db.delete("jobs?id:exists=true&sort=due&nulls=last&limit=3").status == 200
    assert ids_of(db.get("jobs")) == "ce"


def test_an_overlay_and_its_checks_have_the_order_too(db):
    db.load("plans", TASKS)
    overlay = [{"path": "plans/0", "document": {"due": None}}]
    result = result_of(db, "plans", sort="due", nulls="last", limit=3, count=False, overlay=overlay)
    assert ids_of(result["documents"]) == "db0"
    for due, status in [(None, 200), (3, 409)]:
        db.put("plans/z", {"due": due})
        assert commit(db, result["checks"]) == status


def test_a_range_that_disagrees_with_its_order_is_still_refused(db):
    db.load("codes", [{"id": 1, "code": "9"}, {"id": 2, "code": "10"}, {"id": 3, "code": None}])
    message = refusal(db.send("GET", "codes?code:gt=5&sort=code&nulls=last"))
    assert "ordered by a field that its range compares in another way" in message


# ---- Both


@pytest.mark.parametrize("parameters, words", [
    ({"nulls": "last"}, "as in sort=due&nulls=last"),
    ({"sort": "due", "nulls": "first"}, "can only be last"),
    ({"join": {"t": {"first": "tasks", "by": "site", "nulls": "last"}}}, "Add sort"),
    ({"join": {"t": {"first": "tasks", "by": "site", "sort": "due", "nulls": True}}}, 'takes only "last"'),
    ({"join": {"t": {"count_distinct": "tasks", "by": "site"}}}, "needs the children's field in of"),
    ({"join": {"t": {"count_distinct": "tasks", "by": "site", "of": {"plus": [1, 2]}}}}, "Only sum and avg"),
    ({"count_distinct": "created:10"}, "group=created:10"),
    ({"count_distinct": "due", "having": {"count_distinct.due": "1"}}, "is a number"),
])
def test_a_request_without_a_meaning_is_refused(db, parameters, words):
    assert words in refusal(db.query("sites", **parameters))


def test_fields_of_these_names_are_filtered_as_before(db):
    db.load("named", [{"id": "a", "nulls": "last", "count_distinct": "v"}, {"id": "b", "nulls": 1, "v": 1}])
    for query in ("nulls=last&_sort=id", "nulls=last&sort=v&_limit=5", "count_distinct=v&_limit=5", "nulls:eq=last"):
        assert ids_of(db.get(f"named?{query}")) == "a", query
    assert db.get("named?group=count_distinct&sort=count_distinct&limit=1")[0]["group"] == {"count_distinct": "v"}
