"""Strict schemas beside the release of protocol version 13: 0.6.0. It is run as old_nodes.py is, with that program."""

from collections.abc import Callable
from pathlib import Path

import process
import pytest
from cluster import Cluster
from old_data.make import declare_strict_schema, write_until_snapshot
from old_nodes import COMPACT, OLD_BINARY, of_old_nodes, restart_as
from old_protocol_10 import PATIENT, start_mixed
from old_protocol_11 import command, version
from process import BINARY
from test_old_data import check_strict_schemas


def test_each_version_declares_a_strict_schema(make_cluster: Callable[..., Cluster]) -> None:
    """Goal: a new cluster with an old voter takes strict schemas, and both versions enforce each other's."""
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    cluster.make_leader(new)
    declare_strict_schema(new, "first")
    cluster.make_leader(old)
    declare_strict_schema(old, "second")
    for leader in (old, new):
        cluster.make_leader(leader)
        for node in cluster.nodes:
            check_strict_schemas(node)
    assert version(new) == 13


def test_strict_schemas_go_back(
    make_cluster: Callable[..., Cluster], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Goal: the old release reads today's strict schemas from a snapshot and from the log. After the upgrade is
    finished, it still restores a backup."""
    cluster = of_old_nodes(make_cluster(1, COMPACT)).start()
    node, _ = cluster.wait_formed()
    restart_as(cluster, node, BINARY)
    declare_strict_schema(node, "first")
    write_until_snapshot(node, node, node.view()["applied"])
    declare_strict_schema(node, "second")
    restart_as(cluster, node, OLD_BINARY)
    check_strict_schemas(node)

    restart_as(cluster, node, BINARY)
    command(node, "upgrade", "--finish", status=0)
    check_strict_schemas(node)
    command(node, "backup", tmp_path / "backup", status=0)
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)  # for the command
    restored, _ = of_old_nodes(make_cluster(1)).start().wait_formed()
    command(restored, "restore", tmp_path / "backup", status=0)
    check_strict_schemas(restored)


TABLE = ("PUT", "/v1/collections/items/schema/current?table=true&existing=fill", '{"properties":{"n":{"default":1}}}')


def test_an_old_member_prevents_a_table_whoever_leads(make_cluster: Callable[..., Cluster]) -> None:
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    for leader in (old, new):
        cluster.make_leader(leader)
        assert leader.put("a", "{}").status < 300
        assert new.request(*TABLE).code == "cluster_too_old"
        assert old.request(*TABLE).code in ("invalid_parameter", "cluster_too_old")
        assert (new.get("/v1/schemas").json(), new.get("/v1/collections/items").json()) == ([], [{"id": "a"}])
    assert version(new) == 13


def test_only_a_stored_table_ends_the_way_back(make_cluster: Callable[..., Cluster]) -> None:
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()
    node.put("a", "{}")
    restart_as(cluster, node, BINARY)
    method, path, schema = TABLE
    assert node.request(method, path + "&dry_run=true", schema).json()["incomplete"] == 1
    assert node.request(method, path.replace("fill", "check"), schema).code == "documents_need_filling"
    restart_as(cluster, node, OLD_BINARY)
    restart_as(cluster, node, BINARY)
    assert node.request(*TABLE).json()["filled"] == 1
    assert version(node) == 14
