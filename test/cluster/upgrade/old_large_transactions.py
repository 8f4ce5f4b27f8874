"""Goal: large transactions wait until no node of 0.3.0 is left, and nothing else raises the cluster's version. It is
run as old_protocol_11.py is."""

from client import wait_until
from documents import wait_same
from old_nodes import OLD_BINARY
from old_protocol_10 import PATIENT, start_mixed
from process import BINARY
from transactions.test_large_transactions import CHECKS, DELETES, NUMBERS, SHIFTS, transact
from recovery.test_undo import ITEMS, fill, ok, undo


def test_the_gate(make_cluster):
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    ok(new.request("PUT", ITEMS + "/indexes/n?unique=true"))
    fill(new, NUMBERS)
    for leader in (old, new):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            ok(transact(node, CHECKS[:128]))
            for operations in (DELETES[:129], CHECKS[:128] + DELETES[:1]):
                code = transact(node, operations).json()["code"]
                assert code == ("invalid_transaction" if node is old is leader else "cluster_too_old")

    assert old.stop() == 0
    old.binary = BINARY
    old.start().wait_ready()
    cluster.make_leader(new)
    wait_until("all are new", lambda: transact(new, CHECKS).status == 200)
    # The two transactions share a document, so the undo has a group that only a large transaction would hold.
    first = ok(transact(new, [each | {"body": {"m": 1}} for each in SHIFTS[:128]])).revision
    last = ok(transact(new, DELETES[127:255])).revision
    assert undo(new, "items", "--to", first - 1, "--until", last)["written"] == 255
    assert ok(new.request("PATCH", ITEMS + "?n:gte=0&limit=all", '{"m":2}')).json()["changed"] == len(NUMBERS)
    puts = [{"method": "put", "path": f"items/new{n}", "body": {}} for n in range(128)]
    for n, failing in enumerate((
        {"method": "put", "path": "items/d999", "body": {}, "if_none_match": "*"},
        {"method": "put", "path": "items/none", "body": {}, "if_match": "*"},
        {"method": "delete", "path": "items/d999", "if_match": '"1"'},
    )):
        small = transact(new, [puts[0], failing]).json()
        for key in (None, f"key{n}", f"key{n}"):
            large = transact(new, [*puts, failing], key).json()
            assert (large["code"], large["operation"]) == ("transaction_failed", 128)
            assert large["problem"]["code"] == small["problem"]["code"]
    assert new.view()["protocol_version"] == 10

    ok(transact(old, CHECKS + SHIFTS))
    assert new.view()["protocol_version"] == 12
    wait_same(cluster.nodes)
