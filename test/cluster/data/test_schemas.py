"""Schemas on real nodes: good and bad writes while schemas change and leaders are killed, and what must survive
restarts and recovery.

    CORACLE_TORTURE_ROUNDS=20       leaders that are killed (2 if not set; make torture NAME=schemas)
    CORACLE_SCHEMA_CLIENTS=64       (8)
    CORACLE_TORTURE_SEED=7          (1)"""

import collections
import itertools
import json
import os
import random
import time

import pytest
from background import Background
from client import NETWORK_ERRORS, wait_until
from documents import wait_same
from lines import NDJSON
from process import run

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "2"))
CLIENTS = int(os.environ.get("CORACLE_SCHEMA_CLIENTS", "8"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
ITEMS = "/v1/collections/items"
SCHEMA = f"{ITEMS}/schema/current"
OPTIONS = ["--compact-bytes", "20000", "--follower-writes", "forward"]  # so that nodes start from snapshots
WAYS = ("post", "put", "patch", "increment", "transaction", "claim", "filter", "ndjson", "merge", "csv")


def at_least(minimum):
    return json.dumps({"properties": {"n": {"type": "integer", "minimum": minimum}}})


class Writers(Background):
    """Clients that write numbers around the current minimum. Each document gets its number once, so the documents
    at the end show, by their revisions, which schema each number was written behind."""

    def __init__(self, nodes):
        self.nodes, self.minimum = nodes, 0
        self.numbers = itertools.count()
        self.accepted, self.rejected = [], []  # of (way, id)
        dice = [random.Random(f"{SEED} {client}") for client in range(CLIENTS)]
        super().__init__([lambda one=one: self.write_one(one) for one in dice])

    def write_one(self, dice):
        number = next(self.numbers)
        way, name = WAYS[number % len(WAYS)], f"d{number}"
        try:
            status, problem = self.write(dice.choice(self.nodes), way, name, self.minimum + dice.choice((-1, 0, 1)))
        except NETWORK_ERRORS:
            status = 503
        if status >= 500:  # it may have taken effect or not
            time.sleep(0.02)
        elif status in (200, 201):
            self.accepted.append((way, name))
        else:
            assert (status, problem["code"], problem.get("path")) == (422, "schema_violated", "/n"), (way, problem)
            self.rejected.append((way, name))

    @staticmethod
    def write(node, way, name, n):
        """Returns the status, and the object that describes a failure."""
        path, document = f"{ITEMS}/{name}", {"id": name, "n": n}
        text = json.dumps(document)
        if way in ("patch", "claim", "filter", "merge") and (empty := node.request("PUT", path, "{}")).status != 201:
            return empty.status, empty.json()
        operations = [{"method": "put", "path": f"items/{name}", "body": document}]
        increment = {"op": "increment", "path": "/n", "value": n, "from": 0}
        answer = node.request(*{
            "post": ("POST", ITEMS, text),
            "put": ("PUT", path, text),
            "patch": ("PATCH", path, text),
            "increment": ("PATCH", f"{path}?create=true", json.dumps([increment])),
            "transaction": ("POST", "/v1/transactions", json.dumps({"operations": operations})),
            "claim": ("PATCH", f"{ITEMS}?id:eq={name}&limit=1", text),
            "filter": ("PATCH", f"{ITEMS}?id:eq={name}&limit=all", text),
            "ndjson": ("POST", ITEMS, text + "\n", {"Content-Type": NDJSON}),
            "merge": ("POST", f"{ITEMS}?existing=merge", text + "\n", {"Content-Type": NDJSON}),
            "csv": ("POST", ITEMS, f"id,n\n{name},{n}\n", {"Content-Type": "text/csv"}),
        }[way])  # fmt: skip
        body = answer.json().get("problem", answer.json())
        return body.get("status", answer.status), body

    def wait_more(self):
        self.wait_for(4 * CLIENTS, lambda: len(self.accepted) + len(self.rejected))


def raise_minimum(cluster, work, declared):
    """Declares a higher minimum, and notes its revision."""
    minimum = work.minimum + 1

    def is_declared():
        leader = cluster.wait_leader([node for node in cluster.nodes if node.is_running])
        if leader.request("PUT", f"{SCHEMA}?existing=keep", at_least(minimum)).status not in (200, 201):
            return None
        listed = leader.get("/v1/schemas")
        return listed.status == 200 and listed.json()[0]["revision"]

    declared.append((wait_until("it is declared", is_declared), minimum))
    work.minimum = minimum
    work.wait_more()


@pytest.mark.elections
@pytest.mark.limit_s(120 + 30 * ROUNDS)
def test_writes_while_schemas_change_and_leaders_are_killed(make_cluster, measured):
    """Goal: no document violates the schema that it was written behind, and no refused write takes effect."""
    cluster = make_cluster(3, OPTIONS).start()
    cluster.wait_formed()
    declared = []  # of (revision, minimum)
    with Writers(cluster.nodes) as work:
        raise_minimum(cluster, work, declared)
        for _ in range(ROUNDS):
            leader, _ = cluster.wait_formed()
            leader.kill()
            raise_minimum(cluster, work, declared)
            leader.start()
            raise_minimum(cluster, work, declared)
        wait_until("each way is refused", lambda: work.failures or {way for way, _ in work.rejected} == set(WAYS))
    cluster.wait_formed()
    numbers = {}
    for (_, name), (body, etag) in wait_same(cluster.nodes).items():
        if (n := json.loads(body).get("n")) is not None:
            numbers[name] = n
            minimums = [minimum for revision, minimum in declared if revision < int(etag.strip('"'))]
            assert n >= max(minimums, default=n), (name, n, etag, declared)
    assert [write for write in work.accepted if write[1] not in numbers] == []
    assert [write for write in work.rejected if write[1] in numbers] == []
    ways = dict(collections.Counter(way for way, _ in work.rejected))
    measured(f"{CLIENTS} clients, {ROUNDS} leaders killed, seed {SEED}: {len(work.accepted)} written; refused {ways}")


def test_a_schema_survives_restarts_and_recovery(make_cluster, tmp_path):
    """Goal: the log, inspect, recover and the snapshot that it writes all know the schema."""
    node = make_cluster(1).start().wait_leader()
    assert node.put("a", '{"n":5}').status == 201
    assert node.request("PUT", SCHEMA, at_least(5)).status == 201
    until = node.view()["applied"]
    assert node.stop() == 0
    assert node.start().wait_ready().put("b", '{"n":4}').code == "schema_violated"
    assert node.request("DELETE", SCHEMA).status == 204
    node.wait_logged("removes the schema of items")
    assert node.stop() == 0
    log = run(tmp_path, "inspect", node.data_dir, "--log", status=0).stdout
    assert "declare-schema items" in log and "remove-schema items" in log

    run(tmp_path, "recover", node.data_dir, "--until", until, "--yes", status=0)
    snapshot = json.loads(run(tmp_path, "inspect", "--json", node.data_dir, status=0).stdout)["snapshots"][-1]
    assert (snapshot["documents"], snapshot["schemas"]) == (1, 1)
    assert node.start().wait_ready().put("b", '{"n":4}').code == "schema_violated"
    assert node.get(SCHEMA).body.decode() == at_least(5)
    assert "\ncoracle_documents 1\n" in node.get("/metrics").body.decode()


def test_an_inserted_id_is_an_integer_only_if_the_schema_needs_one(shared_trio):
    leader = shared_trio.wait_leader()

    def send(method, path, body):
        return leader.request(method, f"/v1/{path}", json.dumps(body)).json()

    def having(id, **more):
        return {"properties": {"id": id, "n": {"type": "number"}}, **more}

    integer = {"type": "integer", "maximum": 9}
    union = {"anyOf": [having(integer), having(integer, required=["m"])]}
    strings = having({"type": "string", "minLength": 2})
    by_value = having({"anyOf": [integer, {"type": "string", "pattern": "^[a-z]"}]})
    by_document = {"if": {"required": ["m"]}, "then": strings, "else": having(integer)}
    for name, schema, kind in (("ints", having(integer), int), ("union", union, int),
                               ("by-value", by_value, int), ("by-document", by_document, int),
                               ("either", having({"type": ["integer", "string"]}), str), ("strings", strings, str)):
        send("PUT", f"collections/{name}/schema/current", schema)
        results = send("POST", "transactions", {"operations": [
            {"method": "put", "path": f"{name}/-1", "body": {"n": 1, "id": None}},
            {"method": "patch", "path": f"{name}/-2", "create": True, "body": {}},
        ]})["results"]
        documents = [each["body"] for each in results]
        documents += [send("PUT", f"collections/{name}/-3", {})]
        documents += [send("PATCH", f"collections/{name}/-4?create=true", {})]
        overlay = [{"path": f"{name}/-5", "document": {}},
                   {"path": f"{name}/-6", "writes": [{"method": "patch", "body": {}}]}]
        reads = [{"path": entry["path"], "overlay": overlay} for entry in overlay]
        documents += [each["document"] for each in send("POST", "reads", {"reads": reads})["results"]]
        assert [each["id"] for each in documents] == [kind(id) for id in (-1, -2, -3, -4, -5, -6)]
    assert send("PUT", "collections/by-document/-7", {"m": 1})["id"] == "-7"

    for path, body, expected in (
        ("ints/5", {"id": "5"}, "/id type"), ("ints/05", {}, "/id type"), ("ints/-0", {}, "/id type"),
        ("ints/10", {}, "/id maximum"), ("ints/5", {"n": ""}, "/n type"), ("strings/5", {}, "/id minLength"),
        ("by-document/5", {"m": 1}, "/id minLength"),
    ):
        for method, query in (("PUT", ""), ("PATCH", "?create=true")):
            assert "{path} {rule}".format(**send(method, f"collections/{path}{query}", body)) == expected
