"""What changes with protocol version 16, beside 0.9.0: the order of serial tables' exports, and the renames in
snapshots. It is run as old_nodes.py is, with that program."""

import json
import subprocess
import sys
from pathlib import Path

import process
from changing_table import FLAG, create, declare, rows, table
from lines import NDJSON
from old_data.make import SERIAL, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, of_old_nodes, restart_as
from old_protocol_10 import PATIENT
from old_protocol_11 import command, version
from process import BINARY

ORDERS = "/v1/collections/orders"
IDS = list(range(1, 1251))  # The clients take them in several pages.
OLD_SDK = Path(OLD_BINARY).parents[1] / "source" / "sdk"
PYTHON_LIST = """
import json, sys
sys.path.insert(0, sys.argv[1] + "/python")
from coracle import Coracle
with Coracle(sys.argv[2:]) as db:
    print(json.dumps([order["id"] for order in db["orders"].list()]))
"""
JAVASCRIPT_LIST = """
const { Coracle } = await import(process.argv[1] + '/js/coracle.js');
const ids = [];
for await (const order of new Coracle(process.argv.slice(2)).collection('orders').list()) ids.push(order.id);
console.log(JSON.stringify(ids));
"""


def ids_of(lines):
    return [json.loads(line)["id"] for line in lines.splitlines()]


def export_in_pages(nodes):
    """Each page comes from the next node, and the last one has no limit."""
    ids = []
    for turn, limit in enumerate(["limit=20&"] * 4 + [""]):
        after = f"after={ids[-1]}" if ids else ""
        ids += ids_of(nodes[turn % len(nodes)].get(f"{ORDERS}?{limit}{after}", headers={"Accept": NDJSON}).body)
    return ids


def check_old_programs(nodes, node, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(process, "BINARY", OLD_BINARY)
        assert sorted(ids_of(command(node, "export", "orders", status=0).stdout)) == IDS
        listed = command(node, "list", "orders", "--output=json", status=0).stdout
        assert ids_of(listed) == IDS
    for program in ([sys.executable, "-B", "-c", PYTHON_LIST], ["node", "--input-type=module", "-e", JAVASCRIPT_LIST]):
        assert json.loads(subprocess.check_output([*program, OLD_SDK, node.url])) == IDS
    assert sorted(export_in_pages(nodes)) == IDS


def test_each_row_comes_once_through_a_rolling_upgrade(make_cluster, monkeypatch):
    cluster = of_old_nodes(make_cluster(3, PATIENT)).start()
    leader, _ = cluster.wait_formed()
    schema = json.dumps({"properties": {"id": SERIAL}})
    assert leader.request("PUT", f"{ORDERS}/schema/current?table=true", schema).status == 201
    leader.request("POST", ORDERS, "{}\n" * len(IDS), {"Content-Type": NDJSON})

    for node in cluster.nodes:
        restart_as(cluster, node, BINARY)
        check_old_programs(cluster.nodes, node, monkeypatch)
        assert export_in_pages(cluster.nodes) == sorted(IDS, key=str) and version(node) == 15
    warning = command(node, "export", "orders", "--limit=3", status=0).stderr
    assert "takes other documents" in warning and "%" not in warning

    notice = "These tables have serial ids: orders."
    assert notice in command(node, "upgrade", status=0).stdout
    assert notice in command(node, "upgrade", "--finish", status=0).stderr
    assert notice not in command(node, "upgrade", status=0).stdout
    check_old_programs(cluster.nodes, node, monkeypatch)
    assert export_in_pages(cluster.nodes) == IDS


def test_a_claim_outlives_a_restart_before_and_after_the_upgrade(make_cluster):
    """A page with a cursor does so only if the snapshot has all renames since the list began."""
    cluster = of_old_nodes(make_cluster(1, COMPACT)).start()
    node, _ = cluster.wait_formed()
    create(node, "jobs", rows(6))
    restart_as(cluster, node, BINARY)

    def add_field_and_restart(name):
        since = {"Prefer": f"fields-since={node.view()['applied']}"}
        declare(node, "jobs", table(**{name: FLAG}))
        changed = node.view()["applied"]
        node.put("large", json.dumps({"text": "x" * 50_000}))
        write_until_snapshot(node, node, changed)
        restart_as(cluster, node, BINARY)
        assert node.request("PATCH", "/v1/collections/jobs?keep:eq=true&limit=1", "{}", since).status == 200
        return node.get("/v1/collections/jobs?keep:eq=true&after=d00001", headers=since)

    assert add_field_and_restart("first").code == "schema_replaced" and version(node) == 15
    command(node, "upgrade", "--finish", status=0)
    assert add_field_and_restart("second").status == 200
