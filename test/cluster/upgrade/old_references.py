"""References beside 0.7.0, which lacks them. It is run as old_nodes.py is, with that program."""

import json
from collections.abc import Callable

import process
import pytest
from cluster import Cluster
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from old_protocol_10 import PATIENT, start_mixed
from old_protocol_11 import version
from process import BINARY
from related import command, documents_of, indexes_of, refer, send, store

REFERENCE = "cards/references/list"


def test_an_old_member_keeps_references_out(make_cluster: Callable[..., Cluster]) -> None:
    cluster = start_mixed(make_cluster, OLD_BINARY, BINARY, PATIENT)
    old, _, new = cluster.nodes
    for leader in (new, old):
        cluster.make_leader(leader)
        assert send(new, "PUT", REFERENCE + "?to=lists", 409)["code"] == "cluster_too_old"
    assert send(new, "DELETE", REFERENCE, 409)["code"] == "cluster_too_old"
    assert "too old" in command(old, "reference", "cards", "list", "--to", "lists", status=1).stderr
    file = json.dumps({"collections": {"cards": {"indexes": {"n": {}}, "references": {"list": {"to": "lists"}}}}})
    for node in (old, new):
        command(node, "declarations", "apply", "-", input=file, status=1)
    assert version(old) == 14 and indexes_of(old, "cards") == []


def test_only_a_stored_reference_ends_the_way_back(
    make_cluster: Callable[..., Cluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = of_old_nodes(make_cluster(1)).start()
    node, _ = cluster.wait_formed()
    store(node, "lists", [{"id": 1}, {"id": 2}])
    created = node.view()["applied"]
    store(node, "cards", [{"id": 1, "list": 1}])
    restart_as(cluster, node, BINARY)
    send(node, "PUT", REFERENCE + "?to=lists&dry_run=true", 200)
    send(node, "PUT", REFERENCE + "?to=others", 409)
    send(node, "DELETE", REFERENCE, 404)
    restart_as(cluster, node, OLD_BINARY)
    for option, changed in (("--dry-run", 0), ("--atomic=false", 1)):
        assert json.loads(command(node, "delete", "lists", "2", option).stdout)["changed"] == changed

    restart_as(cluster, node, BINARY)
    refer(node, "cards", "list", "lists")
    assert version(node) == 15
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    assert command(node, "undo", "--change", created, "--data-dir", node.data_dir, "--yes", status=None).returncode != 0
    assert documents_of(node).keys() == {"lists/1", "cards/1"}
