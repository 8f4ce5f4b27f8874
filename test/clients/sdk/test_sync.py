"""Goal: add_all() with `by` syncs a feed in few requests, writes each row once, and is one change for the undo.
Method: a proxy counts the requests, and loses responses."""

import json
import threading
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Optional

import process
import pytest
from conftest import Proxy
from lines import export_lines
from pydantic import BaseModel, validator
from test_model_faults import db, plain  # noqa: F401

from coracle import Coracle, CoracleError, Serial, UpdatedAt

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

ROWS = 50_000


def declare(node, name, unique="true"):
    schema = {"properties": {"id": {"type": "integer", "x-serial": True}, "sku": {"type": "string"},
                             "price": {"type": "integer"}}}
    assert node.request("PUT", f"/v1/collections/{name}/schema/current?table=true", json.dumps(schema)).status == 201
    assert node.request("PUT", f"/v1/collections/{name}/indexes/sku?unique={unique}").status == 201


def documents(node, name):
    return [json.loads(line) for line in export_lines(node, name).splitlines()]


def revision(node, name):
    return int(node.get(f"/v1/collections/{name}?limit=1").header("coracle-revision"))


def feed(count, price):
    return [{"sku": f"p{n}", "price": price} for n in range(count)]


@pytest.mark.long
def test_a_feed_takes_few_requests(connect, cluster, name, proxy):
    declare(cluster.leader, name)
    client = connect([proxy])
    for existing in ("merge", "replace"):
        before, proxy.seen = revision(cluster.leader, name), []
        ids = client.collection(name, "add_all", feed(ROWS, 1), by="sku", existing=existing)
        assert ids == list(range(1, ROWS + 1)) and len(proxy.seen) <= 60
    assert revision(cluster.leader, name) == before


def test_a_refused_row_costs_only_itself(connect, cluster, name):
    declare(cluster.leader, name)
    client, rows = connect(), feed(2500, 1)
    assert client.collection(name, "add_all", [], by="sku", existing="merge") == []
    assert client.collection(name, "add_all", []) == []
    rows[1500]["price"] = "free"
    error = client.begin("collection", name, "add_all", rows, by="sku", existing="merge").error()
    assert [(each["index"], each["code"]) for each in error["problem"]["failures"]] == [(1500, "schema_violated")]
    ids = {each["sku"]: each["id"] for each in documents(cluster.leader, name)}
    assert error["problem"]["ids"] == [ids.get(row["sku"]) for row in rows] and len(ids) == 2499


def test_a_repeated_key_is_refused_in_any_batch(connect, cluster, name, proxy):
    declare(cluster.leader, name, "caseless")
    rows = [*feed(2500, 1), {"sku": "P0", "price": 2}, {"price": 2}, *[{"sku": "p1", "price": 2}] * 3]
    client = connect([proxy])
    proxy.once("POST /v1/collections", "lose")
    problem = client.begin("collection", name, "add_all", rows, by=["sku"], existing="merge").error()["problem"]
    codes = ["key_repeated", "key_missing", *["key_repeated"] * 3]
    assert [(each["index"], each["code"]) for each in problem["failures"]] == list(enumerate(codes, 2500))
    assert problem["ids"] == [*range(1, 2501), *[None] * 5]
    assert {each["price"] for each in documents(cluster.leader, name)} == {1}

    error = client.begin("collection", name, "add_all", rows, by="price", existing="merge").error()
    assert error["code"] == "unique_index_needed"


@pytest.mark.elections
@pytest.mark.long
def test_once_through_a_killed_leader(connect, make_cluster, name):
    """Method: the leader dies after it has stored a batch, and before the client has the response."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, (follower, _) = cluster.wait_formed()
    declare(leader, name)
    with Proxy(follower) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        client = connect([proxy])
        client.collection(name, "add_all", feed(ROWS // 2, 1), by="sku", existing="merge")
        before, since, proxy.seen = documents(leader, name), revision(leader, name), []

        def kill_in_the_middle(_):
            if len(proxy.seen) == 24:
                proxy.once("POST", leader.kill)

        proxy.after = kill_in_the_middle
        ids = client.collection(name, "add_all", feed(ROWS, 2), by="sku", existing="merge")
        proxy.shutdown()
    assert not leader.is_running
    assert documents(follower, name) == [{"id": id, **row} for id, row in zip(ids, feed(ROWS, 2))]

    leader = cluster.wait_leader()
    place = ["--data-dir", leader.data_dir]
    history = json.loads(process.run(leader.folder, "history", name, *place, "--output=json", status=0).stdout)
    (change,) = [each for each in history["changes"] if each["revision"] > since]
    assert change["replaced"] + change["created"] == ROWS, change
    process.run(leader.folder, "undo", change["revision"], *place, "--node", leader.address, "--yes", status=0)
    assert documents(leader, name) == before


class Product(BaseModel):
    id: Serial = None
    sku: str
    price: int
    unit: str = "piece"
    updated: UpdatedAt = None


class Checked(Product):
    @validator("price")
    def is_not_negative(cls, price):
        assert price >= 0
        return price


@dataclass
class Reading:
    at: datetime
    tags: list[str] = field(default_factory=list)
    id: Optional[str] = None


@pytest.mark.parametrize("model", [Product, Checked])
def test_a_model_merges_by_a_key(cluster, name, proxy, model):
    products = Coracle(proxy.url).collection(name, model=model)
    products.schema(model, table=True)
    products.index("sku", unique="caseless")
    products.add(model(sku="p1", price=0, unit="pair"))
    rows, proxy.seen = [model(sku=f"p{n}", price=n) for n in range(2000)], []
    ids = products.add_all(rows, by="sku", existing="merge")
    assert ids[:3] == [2, 1, 3] and len(proxy.seen) <= 8
    assert [(each.price, each.unit) for each in products.get_many([1, 2])] == [(1, "pair"), (0, "piece")]

    before = revision(cluster.leader, name)
    assert products.add_all(rows, by="sku", existing="merge") == ids and revision(cluster.leader, name) == before
    assert products.add_all([{"sku": "p5", "unit": "box"}], by="sku", existing="merge") == [ids[5]]
    with pytest.raises(ValueError, match="price"):
        products.add_all([{"sku": "p6", "price": 60}, {"sku": "new"}], by="sku", existing="merge")
    assert [(each.price, each.unit) for each in products.get_many(ids[5:7])] == [(5, "box"), (6, "piece")]

    with pytest.raises(CoracleError) as error:
        products.add_all([model(sku="p1", price=7), model(sku="P1", price=8)], by="sku", existing="replace")
    assert [each["code"] for each in error.value.problem["failures"]] == ["key_repeated"]
    assert (products.get(1).price, products.get(1).unit) == (7, "piece")
    before = revision(cluster.leader, name)
    products.add_all([model(sku="p1", price=7)], by="sku", existing="replace")
    assert revision(cluster.leader, name) == before


def test_a_document_that_appears_after_the_lookup_is_merged(cluster, name, proxy):
    products = Coracle(proxy.url).collection(name, model=Product)
    products.schema(Product, table=True)
    products.index("sku", unique=True)

    def add_rival(seen):
        if "find=" in seen:
            cluster.leader.request("POST", f"/v1/collections/{name}", '{"sku":"a","price":1,"unit":"pair"}')

    proxy.after = add_rival
    products.add_all([Product(sku="a", price=2)], by="sku", existing="merge")
    assert [(each.price, each.unit) for each in products.list()] == [(2, "pair")]


def test_instances_without_a_model(db, name):
    readings, at = db.collection(name), datetime(2026, 3, 1, tzinfo=timezone.utc)
    readings.index("at", unique=True)
    ids = readings.add_all([Reading(at, ["a"])], by="at", existing="merge")
    assert readings.add_all([Reading(at, ["b"])], by="at", existing="merge") == ids
    assert [each["tags"] for each in readings.list()] == [["b"]]
    for wrong in ([], 7, ""):
        with pytest.raises(TypeError, match="by"):
            readings.add_all([], by=wrong)


@pytest.mark.parametrize("model", [None, Product, Checked])
@pytest.mark.parametrize("existing", ["replace", "merge"])
def test_only_a_replacement_ends_the_time_to_live_of_an_equal_row(db, name, model, existing):
    products = db.collection(name, model=model)
    products.schema(Product, table=True)
    products.index("sku", unique=True)
    (id,) = products.add_all([{"sku": "a", "price": 1}], expires_in=86400)
    assert products.add_all([{"sku": "a", "price": 1}], by="sku", existing=existing) == [id]
    assert (products.time_left(id) > 86400) == (existing == "replace")
