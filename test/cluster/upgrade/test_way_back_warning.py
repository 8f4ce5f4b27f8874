"""Goal: each command that ends the way back to an older release says so, and no other does.
Method: a node starts from a data directory of 0.4.0, whose protocol version is 12, or from an older one."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from cluster import Cluster
from commands.test_bulk_commands import Proxy
from node import Node
from related import command
from test_old_data import unpack

SERIAL = {"properties": {"id": {"type": "integer", "x-serial": True}}}
REFERENCE = {"references": {"owner": {"to": "owners"}}}


def start_upgraded(make_cluster: Callable[..., Cluster], data: str = "search") -> Node:
    cluster = make_cluster(1)
    unpack(data, cluster.nodes[0].data_dir)
    return cluster.start().wait_leader()


def lost_release(node: Node, *words: str, text: str = "", status: int = 0) -> str | None:
    """Runs a command, and returns the release to which it says that the cluster cannot go back."""
    done = command(node, *words, input=text, status=status)
    assert "go back" not in done.stdout and done.stderr.count("go back") <= 1
    _, found, rest = done.stderr.partition("warning: After this change, the cluster cannot go back to Coracle ")
    return rest.split()[0] if found else None


def test_declarations(make_cluster: Callable[..., Cluster]) -> None:
    node = start_upgraded(make_cluster)
    for declared, release in [
        ({"indexes": {"n": {}}}, None),
        ({"schema": {"properties": {"n": {}, "owner": {}}}, "strict": True}, "0.5.0"),
        ({"schema": {"properties": {"n": {}, "owner": {}}}, "table": True}, "0.6.0"),
        (REFERENCE, "0.7.0"),
        ({"schema": SERIAL, "table": True}, None),
    ]:
        name = f"at{node.view()['applied']}"
        file, before = json.dumps({"collections": {name: declared}}), node.view()["protocol_version"]
        assert lost_release(node, "declarations", "diff", "-", text=file, status=4) == release
        assert lost_release(node, "declarations", "apply", "-", text=file) == release
        assert (node.view()["protocol_version"] > before) == (release is not None)
        assert lost_release(node, "declarations", "apply", "-", text=file) is None


def test_schema_and_reference(make_cluster: Callable[..., Cluster]) -> None:
    node = start_upgraded(make_cluster)
    serial, plain = json.dumps(SERIAL), '{"properties": {"n": {}}}'
    assert lost_release(node, "schema", "one", "--set", "-", text=serial) is None
    assert lost_release(node, "schema", "two", "--set", "-", "--table", "--dry-run", text=serial) == "0.7.0"
    assert lost_release(node, "schema", "two", "--set", "-", "--strict", text=plain) == "0.5.0"
    assert lost_release(node, "schema", "two", "--set", "-", "--table", text=plain) == "0.6.0"
    refer = ("reference", "pets", "owner", "--to", "owners")
    assert [lost_release(node, *refer, *more) for more in (["--dry-run"], [], [])] == ["0.7.0", "0.7.0", None]


def test_a_proxy_that_hides_the_cluster_only_costs_the_warning(
    make_cluster: Callable[..., Cluster], fake_node: Any
) -> None:
    class WithoutCluster(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            return (403, "", {}) if request[1] == "/v1/cluster" else super().get(request, default)

    node = start_upgraded(make_cluster)
    proxy = ("--node", WithoutCluster(fake_node("p"), node, lambda _: False).address)
    assert lost_release(node, "schema", "pets", "--set", "-", "--strict", *proxy, text='{"properties": {}}') is None
    assert lost_release(node, "reference", "cats", "owner", "--to", "owners", *proxy) is None
    assert node.view()["protocol_version"] == 15


@pytest.mark.parametrize("option", ["--ranked", "--caseless-order"])
def test_index(make_cluster: Callable[..., Cluster], option: str) -> None:
    node = start_upgraded(make_cluster, "history")
    assert [lost_release(node, "index", "add", name, "title", option) for name in ("one", "two")] == ["0.3.0", None]


@pytest.mark.parametrize("is_pipe", [False, True])
def test_restore(make_cluster: Callable[..., Cluster], is_pipe: bool) -> None:
    source = make_cluster(1).start().wait_leader()
    assert lost_release(source, "reference", "pets", "owner", "--to", "owners") is None
    file = source.folder / "backup"
    command(source, "backup", file)
    node = start_upgraded(make_cluster)
    words = ("restore", "-" if is_pipe else str(file), "--existing=replace")
    assert [lost_release(node, *words, text=file.read_text()) for _ in range(2)] == ["0.7.0", None]
