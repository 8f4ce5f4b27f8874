"""What a release of protocol version 12 lacks: 0.4.0 or 0.5.0. It is run as old_nodes.py is, with one of these
programs. The tests with 0_4_0 in their names are only for that release."""

import json
import re

import process
import pytest
from client import NETWORK_ERRORS, wait_until
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from old_protocol_10 import PATIENT, start_mixed
from old_protocol_11 import command, version
from process import BINARY
from commands.test_declarations_command import SAMPLE
from storage import test_unique_memory as unique_memory


def test_searches_beside_0_4_0(make_cluster):
    """Goal: a node refuses the other version's cursor, whose scores differ from its own. Today's commands manage the
    searches of an old node, and do not call a search unused while such a node may use it."""
    cluster = start_mixed(make_cluster, OLD_BINARY, BINARY, PATIENT)
    old, _, new = cluster.nodes
    assert (old.binary, new.binary) == (OLD_BINARY, BINARY)
    cluster.make_leader(old)
    for number in range(3):
        assert old.put(f"p{number}", '{"title":"boat"}', "posts").status == 201
    for collection in ("posts", "empty"):
        command(old, "index", "add", collection, "title:2", "--ranked", status=0)
    for node in cluster.nodes:
        wait_until("it has built the index", lambda: node.get("/readyz?indexes=true").status == 200)
    assert "(ranked search)" not in command(new, "top", "--once", status=0).stdout

    for giver, taker in ((old, new), (new, old)):
        link = re.match("<(.*)>", giver.get("/v1/collections/posts?match=boat&limit=2").header("link"))[1]
        assert [post["id"] for post in giver.get(link).json()] == ["p2"]
        refused = taker.get(link)
        assert refused.status == 400 and "parameter after" in refused.json()["detail"]

    def listed(*words):
        lines = command(old, "index", "list", *words, "--output", "json", status=0).stdout.splitlines()
        return [(one["collection"], one["fields"]) for one in map(json.loads, lines) if "member" not in one]

    assert listed() == [("posts", {"title": 2})] and listed("empty") == [("empty", {"title": 2})]
    command(old, "index", "remove", "posts", "--ranked", status=0)
    assert listed() == listed("posts") == []


def test_declarations_at_a_node_of_0_4_0(make_cluster):
    """Goal: `coracle declarations` works without GET /v1/searches, and says what a dump may lack."""
    cluster = start_mixed(make_cluster, OLD_BINARY, BINARY, PATIENT)
    old, _, new = cluster.nodes
    cluster.make_leader(old)
    file = old.folder / "coracle.json"
    file.write_text(SAMPLE)
    command(old, "declarations", "apply", file, "--prune", status=0)
    command(old, "declarations", "diff", file, status=0)
    assert command(new, "declarations", "dump", status=0).stdout == SAMPLE
    dumped = command(old, "declarations", "dump", status=0)
    assert "searches of empty collections" in dumped.stderr and '"search"' not in dumped.stdout
    assert old.put("t", '{"subject":"Oar"}', "tickets").status == 201
    assert command(old, "declarations", "dump", status=0).stdout == SAMPLE


def test_a_directory_that_outgrew_0_4_0_opens_with_more_memory(make_cluster):
    """The old version commits a transaction whose unique values do not fit, and exits when it applies it."""
    cluster = of_old_nodes(make_cluster(1))
    (node,) = cluster.nodes
    unique_memory.cap(node, 32)
    cluster.start().wait_leader()
    unique_memory.declare(node)
    with pytest.raises(NETWORK_ERRORS):
        unique_memory.write(node, 0, 500)
    assert node.exit_status() == 1 and node.logged("out of memory")
    node.binary = BINARY
    unique_memory.wait_for_memory_and_continue(node, "to apply log entry", 499)


def test_a_strict_schema_needs_every_node(make_cluster):
    """Goal: no node takes a strict schema or its backup while one is older, whoever leads. Only a stored one raises
    the cluster's version."""
    strict, schema = "/v1/collections/items/schema/current?strict=true", '{"properties":{"n":true}}'
    lines = [{"coracle_backup": 8}, {"collection": "items", "strict": True, "schema": schema}, {"end": True}]
    backup = ("POST", "/v1/collections", "\n".join(map(json.dumps, lines)), {"Content-Type": "application/x-ndjson"})
    cluster = start_mixed(make_cluster, BINARY, OLD_BINARY, PATIENT)
    new, _, old = cluster.nodes
    for leader in (old, new):
        cluster.make_leader(leader)
        assert new.request("PUT", strict, schema).code == "cluster_too_old"
        assert old.request("PUT", strict, schema).code == "invalid_parameter"
        assert leader.request(*backup).code == ("invalid_backup" if leader is old else "cluster_too_old")
    told = process.run(old.folder, "schema", "items", "--set", "-", "--strict", "--node", old.address,
                       input=schema, status=2)
    assert "need 0.6.0" in told.stderr
    restart_as(cluster, old, BINARY)
    assert new.put("a", '{"m":1}').status == 201
    wait_until("all are known", lambda: new.request("PUT", strict, schema).code == "documents_violate_schema")
    assert new.put("a", "{}").status == new.request("PUT", f"{strict}&dry_run=true", schema).status == 200
    assert version(new) == 12
    assert new.request("PUT", strict, schema).status == 201 and version(new) == 13
