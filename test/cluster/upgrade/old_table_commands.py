"""The commands of 0.6.0 at a table, and today's commands for tables at a node of 0.6.0. It is run as old_nodes.py is,
with that program."""

import json
from collections.abc import Callable

import process
import pytest
from cluster import Cluster
from commands.test_table_commands import NEW, OLD, USAGE, command, declarations, kind, set_schema
from old_nodes import OLD_BINARY, of_old_nodes


def test_old_commands_keep_a_table(make_cluster: Callable[..., Cluster], monkeypatch: pytest.MonkeyPatch) -> None:
    node = make_cluster(1).start().wait_leader()
    set_schema(node, OLD, "--table")
    monkeypatch.setattr(process, "BINARY", OLD_BINARY)
    file = json.loads(command(node, "declarations", "dump").stdout)["collections"]["items"]
    assert file == {"strict": True, "schema": OLD}
    declarations(node, "apply", file | {"schema": NEW}, "--prune")
    set_schema(node, NEW, "--strict")
    assert kind(node) == "table"
    command(node, "put", "items", "a", "{}")
    assert json.loads(command(node, "get", "items", "a").stdout) == {"id": "a", "paid": False}
    command(node, "status")


def test_an_old_node_refuses_only_tables(make_cluster: Callable[..., Cluster]) -> None:
    node = of_old_nodes(make_cluster(1)).start().wait_leader()
    assert "too old for tables" in set_schema(node, NEW, "--table", "--fill", status=USAGE).stderr
    assert "too old for tables" in declarations(node, "apply", {"table": True, "schema": NEW}, status=USAGE).stderr
    declarations(node, "apply", {"strict": True, "table": False, "schema": NEW}, "--fill", "--prune")
    assert kind(node) == "strict"
