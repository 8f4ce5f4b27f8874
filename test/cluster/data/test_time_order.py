"""Goal: times with zones have one order, that of their instants, in every kind of request, by scan and by every index.
Method: each case stores random times of one variety, without indexes and with some, and compares sorts, pages, totals
and joins with a small model. It also archives pages, and deletes up to their last values.

    CORACLE_TORTURE_SEED=7    another seed (1)"""

import json
import os
import random
from urllib.parse import quote

import pytest
from client import wait_until
from lines import NDJSON
from time_model import (MISSING, OTHER_ZONES, VARIETIES, draw_form, draw_time, draw_values, extreme_of, in_utc,
                        sort_documents, value_key)

pytestmark = pytest.mark.long

SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
COLLECTIONS = "/v1/collections/"
EVENTS_N, OWNERS_N = 600, 150
INDEXES = {  # of events, and of owners
    "bare": ([], []),
    "single": (["at", "owner"], ["at"]),
    "compound": (["kind,at", "at,kind", "owner,at", "tags,at"], ["at,id"]),
    "caseless": (["at?collation=caseless", "kind,at?collation=caseless", "owner"], ["at?collation=caseless"]),
}


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, ["--storage=memory"]).start().wait_leader()


def store(node, collection, documents, r=None):
    """.NET escapes each plus."""
    lines = [json.dumps(each).replace("+", "\\u002B" if r and r.random() < 0.1 else "+") for each in documents]
    answer = node.request("POST", f"{COLLECTIONS}{collection}?existing=replace", "\n".join(lines).encode(),
                          {"Content-Type": NDJSON})
    assert answer.status == 200 and b'"code"' not in answer.body, answer


def store_with_indexes(node, collection, documents, indexes, r):
    """Some indexes grow with the writes, and the others are built from the documents."""
    early = [index for index in indexes if r.random() < 0.5]
    for index in early:
        assert node.request("PUT", f"{COLLECTIONS}{collection}/indexes/{index}").status < 300
    store(node, collection, documents, r)
    for index in set(indexes) - set(early):
        assert node.request("PUT", f"{COLLECTIONS}{collection}/indexes/{index}").status < 300
    wait_until("the indexes are built", lambda: all(
        each["state"] == "ready" for each in node.get("/v1/indexes").json()))


def with_times(r, variety, documents):
    values = draw_values(r, variety, len(documents))
    return [document if at is MISSING else document | {"at": at} for document, at in zip(documents, values)]


def ids_of(documents):
    return [document["id"] for document in documents]


def fetch(node, path):
    answer = node.get(COLLECTIONS + path)
    assert answer.status == 200, (path, answer)
    return answer.json()


def next_path(answer):
    link = answer.header("Link")
    return link[1:link.index(">")] if link else None


def walk(node, path):
    found, path = [], COLLECTIONS + path
    while path:
        answer = node.get(path)
        assert answer.status == 200, (path, answer)
        found += answer.json()
        path = next_path(answer)
    return found


def check_order(r, node, path, wanted):
    """A limit of 200 keeps its matches in a large heap, which compares them in its own way."""
    path += r.choice(["", "&count=false"])
    assert ids_of(walk(node, f"{path}&limit={r.choice([17, 60, 200])}")) == ids_of(wanted), path
    offset = r.randrange(len(wanted))
    assert ids_of(fetch(node, f"{path}&offset={offset}&limit=5")) == ids_of(wanted[offset:offset + 5]), (path, offset)


def check_sorts(r, node, collection, events):
    filters = {"": events, "&kind:eq=1": [e for e in events if e["kind"] == 1],
               "&kind:in=0,2": [e for e in events if e["kind"] != 1],
               "&tags:contains=7": [e for e in events if 7 in e["tags"]]}
    for sort in ["at", "-at", "kind,-at", "-at,kind", "at,-id"]:
        for collation in ["", "&collation=caseless"]:
            where = r.choice(list(filters))
            wanted = sort_documents(filters[where], sort, is_caseless=bool(collation))
            check_order(r, node, f"{collection}?sort={sort}{collation}{where}", wanted)

    export = node.get(f"{COLLECTIONS}{collection}?sort=-at&fields=id", headers={"Accept": "text/csv"})
    assert [int(line) for line in export.body.split()[1:]] == ids_of(sort_documents(events, "-at"))


def check_foreign_cursor(r, node, collection, events):
    """The last document of a page may be gone, and with it the only time of its form."""
    last = {"id": "gone", "at": draw_time(r, draw_form(r, OTHER_ZONES))}
    after = quote("utc" + json.dumps([last["at"], last["id"]]))
    for sort in ["at", "-at"]:
        ordered = sort_documents([*events, last], sort)
        wanted = ordered[ordered.index(last) + 1:][:9]
        page = fetch(node, f"{collection}?sort={sort}&limit=9&count=false&after={after}")
        assert ids_of(page) == ids_of(wanted), last


def check_totals(node, collection, events):
    whole, = fetch(node, f"{collection}?min=at&max=at")
    for kind in ["min", "max"]:
        assert whole[kind]["at"] == extreme_of(kind, events, "at")

    groups = fetch(node, f"{collection}?group=owner&max=at&sort=-max.at&limit=1000")
    for group in groups:
        own = [e for e in events if e["owner"] == group["group"]["owner"]]
        assert group["max"]["at"] == extreme_of("max", own, "at")
    latest = [in_utc(group["max"]["at"]) for group in groups if isinstance(group["max"]["at"], str)]
    assert latest == sorted(latest, reverse=True)


def join(**joins):
    return "join=" + quote(json.dumps(joins))


def check_joins(r, node, copy, events, owners):
    children = {owner["id"]: [e for e in events if e["owner"] == owner["id"]] for owner in owners}
    kind, sort = r.choice(["min", "max"]), r.choice(["at", "-at"])
    total = {kind: f"events_{copy}", "by": "owner", "of": "at"}
    first = {"first": f"events_{copy}", "by": "owner", "sort": sort}
    many = {"many": f"events_{copy}", "by": "owner", "sort": sort, "limit": 3}
    for row in fetch(node, f"owners_{copy}?limit=1000&{join(total=total, first=first, many=many)}"):
        own = sort_documents(children[row["id"]], sort)
        assert (row["total"], row["first"], row["many"]) == (extreme_of(kind, own, "at"), own[0], own[:3]), row

    totalled = [owner | {"total": extreme_of(kind, children[owner["id"]], "at")} for owner in owners]
    by_total = sort.replace("at", "total")
    check_order(r, node, f"owners_{copy}?sort={by_total}&{join(total=total)}", sort_documents(totalled, by_total))

    # With an index on `owner`, short pages walk the parents in their order.
    times = {owner["id"]: {"parent.at": owner["at"]} if "at" in owner else {} for owner in owners}
    by_parent, is_caseless = sort.replace("at", "parent.at"), copy == "caseless"
    path = f"events_{copy}?sort={by_parent}&{join(parent={'one': f'owners_{copy}', 'by': 'owner'})}"
    wanted = sort_documents([e | times[e["owner"]] for e in events], by_parent, is_caseless)
    path += "&collation=caseless" * is_caseless
    assert ids_of(walk(node, path + "&limit=17")) == ids_of(wanted), path


def check_changes(node, collection, events):
    """A claim and a sorted bulk delete take the first documents of the order."""
    claim = node.request("PATCH", f"{COLLECTIONS}{collection}?kind:eq=1&sort=-at&limit=1", '{"taken":true}')
    assert claim.status == 200, claim
    wanted = sort_documents([e for e in events if e["kind"] == 1], "-at")[:1]
    assert ids_of(fetch(node, f"{collection}?taken:eq=true")) == ids_of(wanted)

    assert node.request("DELETE", f"{COLLECTIONS}{collection}?kind:gte=0&sort=at&limit=250").status == 200
    assert set(ids_of(fetch(node, f"{collection}?limit=1000"))) == set(ids_of(sort_documents(events, "at")[250:]))


@pytest.mark.parametrize("variety", VARIETIES)
def test_orders_agree_with_the_model(node, variety):
    print("seed", SEED)
    r = random.Random(f"{SEED} {variety}")
    owners = with_times(r, variety, [{"id": n} for n in range(OWNERS_N)])
    events = with_times(r, variety, [{"id": n, "kind": r.randrange(3), "owner": n % OWNERS_N,
                                      "tags": r.sample([6, 7, 8], r.randrange(3))} for n in range(EVENTS_N)])
    for copy, (of_events, of_owners) in INDEXES.items():
        store_with_indexes(node, f"events_{copy}", events, of_events, r)
        store_with_indexes(node, f"owners_{copy}", owners, of_owners, r)
        check_sorts(r, node, f"events_{copy}", events)
        check_foreign_cursor(r, node, f"events_{copy}", events)
        check_totals(node, f"events_{copy}", events)
        check_joins(r, node, copy, events, owners)
        check_changes(node, f"events_{copy}", events)


@pytest.mark.parametrize("collation", ["", "caseless"])
@pytest.mark.parametrize("form, method", [("2026-03-01T09:{:02}:00.000Z", "walk"),
                                          ("2026-03-01 09:{:02}:00+08", "walk"),
                                          ("2026-03-01T09:00:00+08:{:02}", "scan")])
def test_an_index_gives_the_order_of_times_in_one_form(node, form, method, collation):
    events = [{"id": n, "at": form.format(n % 60)} for n in range(EVENTS_N)]
    store_with_indexes(node, "events", events, ["at?collation=caseless"], random.Random(1))
    plan = fetch(node, "events?sort=-at&limit=5&count=false&explain=true" + (collation and "&collation=caseless"))
    assert plan["page"]["method"] == method, plan


# ---- Cursors

EARLY, LATE = "2026-03-01T10:30:00+02:00", "2026-03-01T09:00:00Z"


@pytest.mark.parametrize("indexes", [[], ["at"]])
@pytest.mark.parametrize("form", ["2026-03-01T09:{:02}:00Z", "2026-03-01T09:{:02}:00-01:00"])
def test_a_cursor_without_its_mark_is_refused_only_beside_several_forms(node, form, indexes):
    events = [{"id": f"e{n:03}", "at": form.format(n // 10)} for n in range(EVENTS_N)]
    store_with_indexes(node, "events", events, indexes, random.Random(1))
    path = f"events?sort=at&limit=3&count=false&after={quote(json.dumps([events[300]['at'], 'e300']))}"
    assert fetch(node, path) == events[301:304]

    # By its bytes, this time follows the cursor, so the earlier pages have not had it.
    store(node, "events", [{"id": "e555", "at": EARLY}])
    answer = node.get(COLLECTIONS + path)
    assert answer.status == 400 and "Start again at the first page" in answer.json()["detail"], answer
    assert ids_of(walk(node, "events?sort=at&limit=50"))[:2] == ["e555", "e000"]


def test_a_short_cursor_has_the_mark_too(node):
    store(node, "events", [{"id": "a", "at": LATE, "text": "x" * 9000}, {"id": "b", "at": EARLY, "text": "x" * 9000}])
    path = next_path(node.get(f"{COLLECTIONS}events?sort=at,text&limit=1"))
    assert "after=utc~" in path and ids_of(node.get(path).json()) == ["a"]
    assert node.get(path.replace("after=utc", "after=")).status == 400


# ---- Transactions

def test_an_overlay_and_its_checks_have_the_order_too(node):
    later = [{"id": n, "at": f"2026-03-01T08:0{n}:00-05:00"} for n in range(5)]
    store(node, "events", [{"id": "late", "at": LATE}, *later])
    read = {"path": "events", "sort": "at", "limit": 2, "count": False,
            "overlay": [{"path": "events/early", "document": {"at": EARLY}}]}
    result, = node.request("POST", "/v1/reads", json.dumps({"reads": [read]})).json()["results"]
    assert ids_of(result["documents"]) == ["early", "late"]

    # Only the second time belongs on the page. By their bytes, only the first would.
    transaction = json.dumps({"operations": [*result["checks"], {"method": "put", "path": "marks/1", "body": {}}]})
    for at, status in [("2026-03-01T07:00:00-11:00", 200), ("2026-03-01T20:00:00+14:00", 409)]:
        store(node, "events", [{"id": "new", "at": at}])
        assert node.request("POST", "/v1/transactions", transaction).status == status, at


# ---- Ids

@pytest.mark.parametrize("indexes", [[], ["id", "parent"]])
def test_ids_keep_the_order_of_their_bytes(node, indexes):
    r = random.Random(SEED)
    ids = sorted({draw_time(r, draw_form(r, OTHER_ZONES[3:7])) for _ in range(200)})
    store_with_indexes(node, "times", [{"id": id, "parent": id, "all": "one"} for id in ids], indexes, r)
    store(node, "wholes", [{"id": "one"}])
    assert ids_of(walk(node, "times?sort=id&limit=30")) == ids == ids_of(walk(node, "times?sort=-id&limit=150"))[::-1]
    assert ids_of(walk(node, f"times?sort=own.id&limit=7&{join(own={'one': 'times', 'by': 'parent'})}")) == ids
    greatest = join(own={"max": "times", "by": "parent", "of": "id"})
    assert ids_of(walk(node, f"times?sort=own&limit=70&{greatest}")) == ids

    store(node, "pair", [{"id": EARLY, "all": "one"}, {"id": LATE, "all": "one"}])
    joined, = fetch(node, f"wholes?{join(last={'max': 'pair', 'by': 'all', 'of': 'id'})}")
    assert joined["last"] == fetch(node, "pair?max=id")[0]["max"]["id"] == EARLY


def test_a_range_that_disagrees_with_the_order_of_ids_is_refused(node):
    store(node, "pair", [{"id": EARLY}, {"id": LATE}])
    for method, query in [("GET", f"id:gt={LATE}"), ("GET", f"id:lte={LATE}&sort=id"),
                          ("DELETE", f"id:lte={LATE}&limit=all")]:
        answer = node.request(method, f"{COLLECTIONS}pair?{query}")
        assert answer.status == 400 and "Ids sort by their text" in answer.json()["detail"], answer
    assert ids_of(fetch(node, f"pair?after={LATE}")) == [EARLY]
    assert ids_of(fetch(node, "pair?id:gt=2026-03-01T08:00:00Z")) == [LATE, EARLY]


# ---- Archiving

@pytest.mark.parametrize("field, variety", [("at", variety) for variety in VARIETIES] + [("id", "zones")])
def test_a_delete_up_to_the_last_value_of_a_page_takes_no_unread_document(node, field, variety):
    """Each value is the end of a page once. A dry run shows if the delete is refused, and a query what it takes."""
    print("seed", SEED)
    r = random.Random(f"{SEED} {variety}")
    accepted = 0
    for number in range(12):
        values = [value for value in draw_values(r, variety, r.choice([4, 12, 40])) if isinstance(value, str)]
        values += ["2026-03-01"] * (variety == "zones and dates")
        untied = {value_key(value)[1][0]: value for value in values if value}.values()
        collection = f"events{number}"
        documents = [{"id": n} | {field: value} for n, value in enumerate(untied)]
        store_with_indexes(node, collection, documents, [field] * (number % 2), r)

        for sort, operator in [(field, "lte"), (f"-{field}", "gte")]:
            for read_n, last in enumerate(fetch(node, f"{collection}?sort={sort}"), 1):
                path = f"{collection}?{field}:{operator}={quote(json.dumps(last[field]))}"
                answer = node.request("DELETE", f"{COLLECTIONS}{path}&limit=all&dry_run=true")
                assert answer.status in (200, 400), answer
                if answer.status == 400:
                    continue
                accepted += 1
                taken = fetch(node, f"{path}&sort=other")  # a query in the order of ids may be refused
                read = sort_documents(documents, sort)[:read_n]
                assert [each for each in taken if each not in read] == [], (operator, last)
    assert accepted > 0
