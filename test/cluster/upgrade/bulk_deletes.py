"""Goal: after an upgrade, a program's bulk delete takes no document that its filter does not plainly mean. Method:
both releases get the same random documents and deletes. Each document that only this build takes must match by the
model of the rules, and not by accident. The output counts the rules that explain such documents.

    CORACLE_FILTERS=20000    deletes (600)"""

import json
import os
import random
from collections import Counter

from filter_model import (Any, RANGES, as_query, conditions_of, draw_documents, draw_filter, instant_of, is_ambiguous,
                          matches, text_of, values_at)
from last_release import of_old_nodes
from lines import NDJSON

FILTERS = int(os.environ.get("CORACLE_FILTERS", "600"))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ITEMS = "/v1/collections/items"


def taken_by(node, query, documents):
    """Returns the ids that the delete has taken, and whether it has succeeded."""
    lines = "\n".join(map(json.dumps, documents)).encode()
    assert node.request("POST", f"{ITEMS}?existing=replace", lines, {"Content-Type": NDJSON}).status == 200
    status = node.request("DELETE", f"{ITEMS}?{query}&limit=all").status
    left = {str(document["id"]) for document in node.get(f"{ITEMS}?limit=1000&fields=id").json()}
    return {str(document["id"]) for document in documents} - left, status == 200


def rules_that_apply(filter, document):
    """Yields the changelog's rules that can give a condition another result for this document."""
    for c, _ in conditions_of(filter):
        values = values_at(document, c.field.split("."))
        if c.field.startswith("m") and isinstance(document.get("m"), list):
            yield "a name looks into an array"
        if isinstance(c, Any):
            yield from (rule for value in values if isinstance(value, list) for element in value
                        for rule in rules_that_apply(c.filter, element if isinstance(element, dict) else {}))
            continue
        if None in c.values and not values:
            yield "null is missing"
        if c.field == "id" and c.operator not in RANGES:
            yield "17 and \"17\" are one id"
        if c.operator in ("startsWith", "endsWith", "eqCaseless") and not c.values[0].isascii():
            yield "case in every alphabet"
        if c.operator in RANGES and instant_of(text_of(c.values[0])) is not None:
            yield "times compare by instants"


def test_only_this_build_takes_what_the_filter_plainly_means(make_cluster, measured):
    old = of_old_nodes(make_cluster(1, ["--storage=memory"])).start().wait_leader()
    new = make_cluster(1, ["--storage=memory"]).start().wait_leader()
    seen = Counter()
    for number in range(FILTERS):
        r = random.Random(f"{SEED} {number}")
        documents, filter = draw_documents(r, 40), draw_filter(r)
        for node in (old, new):
            node.request("DELETE", ITEMS)
        by_old, old_succeeded = taken_by(old, as_query(filter), documents)
        by_new, new_succeeded = taken_by(new, as_query(filter), documents)
        seen["deletes"] += 1
        seen["refused only now"] += old_succeeded and not new_succeeded
        seen["documents that only the last release took"] += len(by_old - by_new)
        assert new_succeeded or not by_new, filter

        for document in (each for each in documents if str(each["id"]) in by_new - by_old):
            assert matches(filter, document) and not is_ambiguous(filter, document), (filter, document)
            rule = next(rules_that_apply(filter, document), None) if old_succeeded else "the last release stopped"
            assert rule, (filter, document)
            seen[rule] += 1
    measured(f"bulk deletes beside the last release, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["refused only now"] > 0 and seen["times compare by instants"] > 0
