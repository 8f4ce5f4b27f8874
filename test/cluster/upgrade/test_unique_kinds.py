"""A unique index keeps its exact kind: through an upgrade, a repeated declaration, a dump, a restore and an undo."""

import json

import pytest
from recovery.test_undo import undo
from related import Database, command
from test_old_data import unpack, wait_raised

OLD, NEW = ("ascii", "skip"), ("unicode", "refuse")


def kind_of(node, collection):
    index = Database(node).get(f"{collection}/indexes/lead.name")
    return index["folding"], index["arrays"]


def declare(node, collection, query="unique=caseless"):
    return Database(node).send("PUT", f"{collection}/indexes/lead.name?{query}")


def backup_of(node):
    command(node, "backup", "--overwrite", node.folder / "backup")
    lines = [json.loads(line) for line in (node.folder / "backup").read_text(encoding="utf-8").splitlines()]
    kinds = {line["collection"]: (line["unique"], line.get("arrays")) for line in lines if "unique" in line}
    return lines[0]["coracle_backup"], kinds


@pytest.fixture
def node(make_cluster):
    """Has an index of each kind, and documents that only the old kind allows."""
    leader, _ = make_cluster(1, ["--history", "1d"]).start().wait_formed()
    assert [declare(leader, "old", "unique=ascii&arrays=skip").status, declare(leader, "new").status] == [201, 201]
    for i, lead in enumerate([{"name": "Émile"}, {"name": "émile"}, [{"name": "Émile"}]]):
        Database(leader).put(f"old/{i}", {"lead": lead})
    return leader


def test_an_index_of_an_older_release_keeps_its_kind(make_cluster):
    cluster = make_cluster(1)
    unpack("history", cluster.nodes[0].data_dir)
    leader = wait_raised(cluster.start())
    assert Database(leader).send("PUT", "users/indexes/mail?unique=caseless").status == 200
    assert declare(leader, "new").status == 201
    assert backup_of(leader) == (11, {"users": ("ascii", None), "new": NEW})


def test_the_repeat_of_a_declaration_keeps_the_kind_and_a_change_is_checked(node):
    assert declare(node, "old").status == 200
    assert "caseless in ASCII, skips arrays" in command(
        node, "index", "add", "old", "lead.name", "--unique", "--caseless", "--output=text").stdout
    stricter = ["index", "add", "old", "lead.name", "--unique", "--caseless"]
    assert "1 has the same value as 0" in command(node, *stricter, "--folding=unicode", status=4).stderr
    assert "2 has an array where" in command(node, *stricter, "--arrays=refuse", status=4).stderr
    assert kind_of(node, "old") == OLD

    assert [Database(node).send("DELETE", f"old/{i}").status for i in (1, 2)] == [204, 204]
    command(node, *stricter, "--folding=unicode", "--arrays=refuse")
    assert kind_of(node, "old") == NEW


def test_a_new_index_refuses_an_array_in_its_path(node):
    refusal = Database(node).send("POST", "new", {"lead": [{"name": "Ada"}]})
    assert (refusal.status, refusal.code, refusal.json()["index"]) == (409, "array_in_path", "lead.name")
    assert "members.*.email" in refusal.json()["detail"]


def test_a_dump_and_a_backup_name_the_kind(node, make_cluster):
    dump = command(node, "declarations", "dump").stdout
    assert json.loads(dump)["collections"]["old"]["indexes"] == {"lead.name": {"arrays": "skip", "unique": "ascii"}}
    left_open = {"collections": {name: {"indexes": {"lead.name": {"unique": "caseless"}}} for name in ("old", "new")}}
    command(node, "declarations", "apply", "--prune", "-", input=json.dumps(left_open))
    assert command(node, "declarations", "dump").stdout == dump
    backup_of(node)

    for words, text in [(["declarations", "apply", "-"], dump), (["restore", node.folder / "backup"], "")]:
        other, _ = make_cluster(1).start().wait_formed()
        command(other, *words, input=text)
        assert (kind_of(other, "old"), kind_of(other, "new")) == (OLD, NEW)
    assert len(Database(other).get("old")) == 3


def test_an_undo_brings_back_the_kind(node):
    for name, kind in [("old", OLD), ("new", NEW)]:
        command(node, "index", "remove", name, "lead.name")
        undo(node, node.view()["applied"])
        assert kind_of(node, name) == kind


@pytest.mark.parametrize("unique, names", [("ascii", ["Émile", "émile"]), ("unicode", ["Émile"])])
def test_an_import_by_a_key_matches_by_the_rule_of_the_index(node, unique, names):
    Database(node).put(f"people/indexes/name?unique={unique}")
    for name in ("Émile", "ÉMILE", "émile", "éMILE"):
        (node.folder / "rows.ndjson").write_text(json.dumps({"name": name}), encoding="utf-8")
        command(node, "import", node.folder / "rows.ndjson", "--collection=people", "--by=name", "--existing=merge")
    assert sorted(row["name"] for row in Database(node).get("people")) == names
