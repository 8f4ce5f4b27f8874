"""Goal: the operation upsert waits for protocol version 16, and raises no version. Until then the clients' upsert()
works as a transaction. Method: a node of 0.9.0, whose program is CORACLE_OLD_BIN, is upgraded under a client."""

import json
import os
import subprocess

from process import BINARY
from test_cases import methods_of
from test_upsert import ADA, COUNT


def test_through_an_upgrade(connect, make_cluster):
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.binary = os.environ["CORACLE_OLD_BIN"]
    cluster.start().wait_formed()
    call, _ = methods_of(connect([node]), "users")
    call("index", "email", unique=True)

    def upsert_both_ways():
        operation = {"method": "upsert", "path": "users", "key": ADA, "create": {}}
        count = call("upsert", ADA, create={"n": 1}, update=COUNT)["n"]
        answer = node.request("POST", "/v1/transactions", json.dumps({"operations": [operation]}))
        return count, answer.status, answer.header("Coracle-Protocol")

    assert upsert_both_ways() == (1, 400, None)
    node.stop()
    node.binary = BINARY
    cluster.start().wait_formed()
    assert [upsert_both_ways() for _ in range(2)] == [(2, 409, "15"), (3, 409, "15")]
    subprocess.run([BINARY, "upgrade", "--finish", "--node", node.address], check=True)
    assert [upsert_both_ways() for _ in range(2)] == [(4, 200, "16"), (5, 200, "16")]
