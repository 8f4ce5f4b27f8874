"""Goal: a filter means what the manual says, by scan and by every index, in each kind of request. A bulk change is
refused exactly where the manual says, and has then changed nothing. Method: each round stores untidy documents
without indexes and with random ones, and compares random filters with a small model of the rules.

    CORACLE_FILTERS=20000    filters (160; make torture NAME=filters)"""

import json
import os
import random
from collections import Counter

import pytest
from client import wait_until
from filter_model import (INDEXES, RANGES, as_query, conditions_of, differs_as_text, draw_documents, draw_filter,
                          is_invalid, is_refused, matches, values_at)
from lines import NDJSON

FILTERS = int(os.environ.get("CORACLE_FILTERS", "160"))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 40  # filters for one set of documents
COPIES = ("bare", "indexed")
COLLECTIONS = "/v1/collections/"


def ids_of(documents):
    return sorted(str(document["id"]) for document in documents)


def store(r, node, collection, documents):
    """Some programs escape each character outside ASCII, and .NET also a plus."""
    lines = [json.dumps(each, ensure_ascii=r.random() < 0.2).replace("+", r.choice(["+"] * 9 + ["\\u002B"]))
             for each in documents]
    body = "\n".join(lines).encode()
    answer = node.request("POST", f"{COLLECTIONS}{collection}?existing=replace", body, {"Content-Type": NDJSON})
    assert answer.status == 200 and b'"code"' not in answer.body, answer


def set_up(r, node, name, documents):
    """Some indexes grow with the writes, and the others are built from the documents."""
    def declare(indexes):
        for index in indexes:
            assert node.request("PUT", f"{COLLECTIONS}indexed{name}/indexes/{index}").status < 300

    indexes = r.sample(INDEXES, r.choice([3, 8, 14]))
    declare(indexes[::2])
    for copy in COPIES:
        store(r, node, copy + name, documents)
    declare(indexes[1::2])
    wait_until("the indexes are built", lambda: all(
        each["state"] == "ready" for each in node.get("/v1/indexes").json()))
    return indexes


def order_may_be_refused(filter, sort, documents):
    def is_ordered_by(c):
        return c.field in sort.replace("-", "").split(",") if sort else c.field == "id" and c.operator in ("gt", "gte")

    ranges = [c for c, _ in conditions_of(filter) if getattr(c, "operator", "") in RANGES and is_ordered_by(c)]
    return any(differs_as_text(c, value) for c in ranges for document in documents
               for value in values_at(document, c.field.split(".")))


def check_pages(r, node, path, filter, documents, wanted, seen):
    sort = r.choice(["", "", "at", "-at", "n", "-n", "name", "id", "paid,at", "m.u"])
    counts = r.random() < 0.6
    path += f"&limit={r.choice([7, 50, 1000])}" + (f"&sort={sort}" if sort else "") + ("" if counts else "&count=false")
    found = []
    while path:
        answer = node.request("GET", path)
        if answer.status == 400 and order_may_be_refused(filter, sort, documents):
            assert "ordered by a field" in answer.json()["detail"]
            seen["refused lists"] += 1
            return
        assert answer.status == 200, answer
        assert not counts or int(answer.header("X-Total-Count")) == len(wanted), path
        found += answer.json()
        link = answer.header("Link")
        path = link[1:link.index(">")] if link else None
    assert ids_of(found) == ids_of(wanted), sort


def check_groups(r, node, path, wanted):
    field, total = r.choice([("paid", "m.k"), ("m.u", "n"), ("name", "n")])
    expected, sums, is_unfit = Counter(), Counter(), False
    for document in wanted:
        def elements(path):
            return [each for value in values_at(document, path.split("."))
                    for each in (value if isinstance(value, list) else [value])]
        is_unfit |= any(value is not None and type(value) not in (int, float) for value in elements(total))
        for group in {json.dumps({field: value}) for value in elements(field)} or {"{}"}:
            expected[group] += 1
            sums[group] += sum(value for value in elements(total) if type(value) in (int, float))
    answer = node.request("GET", f"{path}&group={field}&sum={total}")
    if is_unfit:
        assert answer.status == 400 and "takes only numbers" in answer.json()["detail"], answer
        return
    assert answer.status == 200, answer
    assert {json.dumps(g["group"]): (g["count"], round(g["sum"][total], 3)) for g in answer.json()} == \
        {group: (count, round(sums[group], 3)) for group, count in expected.items()}


def read_feed(node, query, position):
    """Returns the documents after all events, by id, and the last position."""
    documents = {}
    while True:
        answer = node.get(f"/v1/changes?since={position}&wait_ms=0&{query}")
        assert answer.status == 200, answer
        changes, position = answer.json()["changes"], answer.json()["position"]
        documents |= {change["id"]: change.get("document") for change in changes if "id" in change}
        if not any("id" in change for change in changes):
            return {id: document for id, document in documents.items() if document}, position


def check_feed(r, node, collection, query, documents, wanted):
    """The feed begins with a scan, and then tests each write."""
    found, position = read_feed(node, f"collection={collection}&{query}", 0)
    assert sorted(found) == ids_of(wanted)
    written = r.sample(documents, 10)
    for document in written:
        assert node.request("DELETE", f"{COLLECTIONS}{collection}/{document['id']}").status == 204
    store(r, node, collection, written)
    found, _ = read_feed(node, f"collection={collection}&{query}", position)
    assert sorted(found) == ids_of(document for document in written if document in wanted)


def check_change(r, node, collection, query, refused, documents, wanted, seen):
    """Takes the change back afterwards."""
    path = f"{COLLECTIONS}{collection}?{query}&limit={r.choice(['all', 'all', 1000])}"
    deletes = r.random() < 0.5
    dry_run = node.request("DELETE", path + "&dry_run=true")
    answer = node.request("DELETE", path) if deletes else node.request("PATCH", path, '{"taken":true}')
    assert dry_run.status == answer.status, (dry_run, answer)

    left = node.request("GET", f"{COLLECTIONS}{collection}?limit=1000&taken:exists=false").json()
    taken = [document for document in documents if str(document["id"]) not in set(ids_of(left))]
    if answer.status == 400 and "match nearly every document" in answer.json()["detail"]:
        assert taken == []
        return
    assert (answer.status, ids_of(taken)) == ((400, []) if refused else (200, ids_of(wanted))), answer
    seen["refused changes" if refused else "changes"] += 1
    if taken:
        store(r, node, collection, taken)


@pytest.mark.limit_s(300 + FILTERS)
def test_filters_agree_with_the_model(make_cluster, measured):
    node, seen = make_cluster(1, ["--storage=memory"]).start().wait_leader(), Counter()
    for number in range(max(1, FILTERS // ROUND)):
        r = random.Random(f"{SEED} {number}")
        documents = draw_documents(r, r.choice([12, 300, 300]))
        indexes = set_up(r, node, str(number), documents)
        for _ in range(ROUND):
            filter = draw_filter(r)
            query, refused = as_query(filter), is_refused(filter, documents)
            if is_invalid(filter):
                for method in ("GET", "DELETE"):
                    answer = node.request(method, f"{COLLECTIONS}bare{number}?{query}&limit=9")
                    assert answer.status == 400 and "with null" in answer.json()["detail"], (filter, answer)
                seen["filters with null"] += 1
                continue
            wanted = [document for document in documents if matches(filter, document)]
            seen["some, but not all"] += 0 < len(wanted) < len(documents)
            for collection in (f"{copy}{number}" for copy in COPIES):
                path = f"{COLLECTIONS}{collection}?{query}"
                try:
                    check_pages(r, node, path, filter, documents, wanted, seen)
                    check_groups(r, node, path, wanted)
                    check_feed(r, node, collection, query, documents, wanted)
                    check_change(r, node, collection, query, refused, documents, wanted, seen)
                except AssertionError as error:
                    raise AssertionError(f"seed {SEED}, {collection}, {indexes}: {filter}") from error
        for copy in COPIES:
            assert node.request("DELETE", f"{COLLECTIONS}{copy}{number}?drop=true").status < 300
        # A drop leaves the indexes, and a cluster has at most 1,024.
        for fields in {index.partition("?")[0] for index in indexes}:
            assert node.request("DELETE", f"{COLLECTIONS}indexed{number}/indexes/{fields}").status < 300
        assert node.get("/v1/indexes").json() == []
    measured(f"filters, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["some, but not all"] > FILTERS // 4 and seen["changes"] > FILTERS // 2
    assert seen["refused changes"] > FILTERS // 10
