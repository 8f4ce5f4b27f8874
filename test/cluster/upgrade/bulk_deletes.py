"""Goal: after an upgrade, a program's bulk delete takes the same documents as before, or is refused. Method: both
releases get the same random documents and deletes. If only this build accepts a delete, each document that it takes
must match by the model of the rules.

    CORACLE_FILTERS=20000    deletes (600)"""

import json
import os
import random
from collections import Counter

from filter_model import as_query, draw_documents, draw_filter, matches
from last_release import of_old_nodes
from lines import NDJSON

FILTERS = int(os.environ.get("CORACLE_FILTERS", "600"))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ITEMS = "/v1/collections/items"
# By whether the last release and this build have accepted the delete.
OUTCOMES = {
    (True, True): "accepted by both",
    (True, False): "refused only now",
    (False, True): "accepted only now",
    (False, False): "refused by both",
}


def taken_by(node, query, documents):
    """Returns the ids that the delete has taken, and whether it has succeeded."""
    lines = "\n".join(map(json.dumps, documents)).encode()
    assert node.request("POST", f"{ITEMS}?existing=replace", lines, {"Content-Type": NDJSON}).status == 200
    status = node.request("DELETE", f"{ITEMS}?{query}&limit=all").status
    left = {str(document["id"]) for document in node.get(f"{ITEMS}?limit=1000&fields=id").json()}
    return {str(document["id"]) for document in documents} - left, status == 200


def test_a_delete_keeps_its_result_or_is_refused(make_cluster, measured):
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
        seen[OUTCOMES[old_succeeded, new_succeeded]] += 1

        if not new_succeeded:
            assert not by_new, filter
        elif old_succeeded:
            assert by_new == by_old, filter
        else:
            assert by_new == {str(document["id"]) for document in documents if matches(filter, document)}, filter
    measured(f"bulk deletes beside the last release, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["accepted by both"] > 0 and seen["refused by both"] > 0
