"""Goal: a client can find out whether a transaction with a content etag has taken effect, although a leader of 0.4.0
answers 400 to it in either case. docs/internals/http.md has the method. This is run as old_protocol_12.py is."""

import json

from old_nodes import OLD_BINARY
from old_protocol_10 import PATIENT, start_mixed
from process import BINARY

READ = {"path": "items/a", "fields": "price", "etag": "content"}
SALE = {"method": "patch", "path": "items/a", "body": [{"op": "increment", "path": "/sold", "value": 1}]}
CLOSE_KEY = [
    {"method": "check", "path": "items/a", "if_match": "*"},
    {"method": "check", "path": "items/a", "if_none_match": "*"},
    {"method": "delete", "path": "items/a"},
]


def transact(node, key, operations):
    return node.request("POST", "/v1/transactions", json.dumps({"operations": operations}), {"Idempotency-Key": key})


def test_closing_the_key_tells_a_committed_transaction_from_a_rejected_one(make_cluster):
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    cluster.make_leader(new)
    assert new.request("PUT", "/v1/collections/items/a", '{"price":20,"sold":0}').status == 201
    reads = json.dumps({"reads": [READ]})
    assert old.request("POST", "/v1/reads", reads).code == "invalid_read"
    [result] = new.request("POST", "/v1/reads", reads).json()["results"]
    sale = [SALE, {"method": "check", **READ, "if_match": result["etag"]}]
    assert transact(old, "committed", sale).status == 200

    cluster.make_leader(old)
    for key, code in (("committed", "idempotency_key_reused"), ("rejected", "transaction_failed")):
        assert transact(new, key, sale).code == "invalid_read"
        for node in (new, old):
            assert transact(node, key, CLOSE_KEY).code == code

    cluster.make_leader(new)
    assert transact(new, "rejected", sale).code == "idempotency_key_reused"  # a late copy
    replay = transact(new, "committed", sale)
    assert (replay.status, replay.header("idempotency-replayed")) == (200, "true")
    assert new.get("/v1/collections/items/a").json() == {"id": "a", "price": 20, "sold": 1}
