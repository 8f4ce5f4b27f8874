"""Tables beside the release of protocol version 14: 0.7.0. It is run as old_nodes.py is, with that program."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import process
from background import Background
from client import DEADLINE_S
from documents import wait_same
from old_data.make import AS_NOTES, TABLE_SCHEMA, declare_table, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, compare_states, of_old_nodes, restart_as
from old_protocol_10 import EITHER, PATIENT, start_mixed
from old_protocol_11 import command, version
from process import BINARY
from test_old_data import check_tables

SDK = Path(__file__).parents[3] / "sdk"
EXTENDED = [
    {"properties": {"id": {"type": "integer", "x-serial": True}}},
    {"properties": {"at": {"type": "string", "format": "date-time", "x-timestamp": "default"}}},
    {"properties": {"new": {"x-renamed-from": "old"}}},
    {"x-removed": ["old"]},
]
# Each client declares each schema at each address, and prints the codes of the errors.
JAVASCRIPT = f"""import {{ Coracle }} from '{SDK}/js/coracle.js';
for (const url of process.argv.slice(1))
  for (const schema of {json.dumps(EXTENDED)})
    await new Coracle([url]).collection('new').schema(schema, {{ table: true }}).catch((e) => console.log(e.code));"""
PYTHON = f"""import sys, coracle
for url in sys.argv[1:]:
    for schema in {EXTENDED}:
        try:
            coracle.Coracle([url]).collection("new").schema(schema, table=True)
        except coracle.CoracleError as error:
            print(error.code)"""


@EITHER
def test_each_version_fills_a_table(make_cluster, founder, other):
    """Goal: both versions enforce each other's tables, also for a write that the other version has forwarded."""
    cluster = start_mixed(make_cluster, founder, other, PATIENT)
    a, _, c = cluster.nodes
    for part, leader in (("first", a), ("second", c)):
        cluster.make_leader(leader)
        declare_table(leader, part, AS_NOTES if leader.binary == BINARY else "")
    for leader in (c, a):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            again = node.request("PUT", "/v1/collections/tasks-first/schema/current", json.dumps(TABLE_SCHEMA))
            assert again.status == 200
            check_tables(node)
    compare_states(a)
    assert version(a) == 14


def test_newer_keywords_are_refused_whoever_leads(make_cluster: Any, tmp_path: Path) -> None:
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, follower, old = cluster.nodes
    for leader in (new, old):
        cluster.make_leader(leader)
        for client in (["node", "--input-type=module", "-e", JAVASCRIPT], [sys.executable, "-B", "-c", PYTHON]):
            codes = subprocess.check_output([*client, follower.url, old.url], cwd=SDK / "python", text=True).split()
            assert codes == ["cluster_too_old"] * 2 * len(EXTENDED)
        for schema in EXTENDED:
            answer = follower.request("PUT", "/v1/collections/new/schema/current?table=true", json.dumps(schema))
            assert answer.code == "cluster_too_old"
            (tmp_path / "schema").write_text(json.dumps(schema))
            (tmp_path / "file").write_text(json.dumps({"collections": {"new": {"table": True, "schema": schema}}}))
            for node in (follower, old):
                for done in (command(node, "schema", "new", "--table", "--set", tmp_path / "schema"),
                             command(node, "declarations", "apply", tmp_path / "file")):
                    assert done.returncode != 0 and ("0.8.0" in done.stderr or "pgrade" in done.stderr), done.stderr
    assert "0.8.0" in command(old, "patch", "new", "a", "{}", "--create", "--keep-timestamps").stderr
    assert (new.get("/v1/schemas").json(), version(new)) == ([], 14)


def test_a_table_under_load_is_upgraded_and_goes_back(make_cluster: Any, monkeypatch: Any) -> None:
    """Goal: in every mixture of versions, and under leaders of both, a table completes each write, and loses none."""
    monkeypatch.syspath_prepend(SDK / "python")
    import coracle

    cluster = of_old_nodes(make_cluster(3, [*PATIENT, *COMPACT, "--follower-writes=forward"])).start()
    cluster.wait_formed()
    db = coracle.Coracle([node.url for node in cluster.nodes], retry_seconds=DEADLINE_S)
    time = {"type": "string", "format": "date-time"}
    fields = {"n": {"default": 0}, **{name: time | {"x-timestamp": name} for name in ("created", "updated")}}
    db["visits"].schema({"properties": fields}, table=True)
    total, added = db["visits"].add({"id": "total"}), []

    def visit() -> None:
        with db.transaction() as tx:
            tx.patch("visits", "total", {"n": coracle.increment(1)})
            new_id = tx.add("visits", {})
        added.append(new_id)

    with Background([visit] * 2, pause_s=0.01) as load:
        for binary in (BINARY, OLD_BINARY):
            for node in cluster.nodes:
                restart_as(cluster, node, binary)
                load.wait_for(10, lambda: len(added))
                cluster.make_leader(node)
                load.wait_for(10, lambda: len(added))
                assert version(node) == 14

    stored = {key[1]: json.loads(body) for key, (body, _) in wait_same(cluster.nodes).items() if key[0] == "visits"}
    assert stored.pop("total").items() >= {"n": len(added), "created": total["created"]}.items()
    assert sorted(stored) == sorted(added)
    assert all(each["n"] == 0 and each["updated"] == each["created"] for each in stored.values())


def test_tables_go_back(make_cluster, monkeypatch, tmp_path):
    """Goal: the old release reads today's tables from a snapshot and from the log. After the upgrade is finished, it
    still restores a backup."""
    cluster = of_old_nodes(make_cluster(1, COMPACT)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    declare_table(node, "first", AS_NOTES)
    write_until_snapshot(node, node, node.view()["applied"])
    declare_table(node, "second", AS_NOTES)
    restart_as(cluster, node, OLD_BINARY)
    check_tables(node)

    restart_as(cluster, node, BINARY)
    command(node, "upgrade", "--finish", status=0)
    command(node, "backup", tmp_path / "backup", status=0)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the command
    restored, _ = of_old_nodes(make_cluster(1)).start().wait_formed()
    command(restored, "restore", tmp_path / "backup", status=0)
    check_tables(restored)
