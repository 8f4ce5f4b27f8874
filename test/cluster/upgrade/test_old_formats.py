"""Stored schemas keep their meaning, with the mark `formats` and without it (old_data/formats.py)."""

import json
import tarfile

import pytest
from old_data.formats import HERE, PARTS, REFUSED_NOW
from old_data.make import OWNER, PHOTOS, TAKEN
from recovery.test_undo import undo
from related import Database, command
from test_old_data import CUT, check_formats, wait_raised


def start_stored(make_cluster, name):
    cluster = make_cluster(1, ["--history", "3650d"])
    with tarfile.open(HERE / f"{name}.tar.xz") as archive:
        archive.extractall(cluster.nodes[0].data_dir)
    return wait_raised(cluster.start())


def check_notes(node):
    db = Database(node)
    for part in PARTS:
        photo = {"id": "a", "owner": OWNER.upper(), "taken": CUT}
        assert db.get(f"photos-{part}?owner:eq={OWNER.upper()}&taken:eq={TAKEN}") == [photo]
        assert db.send("PUT", f"photos-{part}/a", photo | {"taken": TAKEN}).json() == photo
        for name, document in [("tasks", {}), ("goods", {"price": "free"}), ("visits", {"at": CUT}),
                               ("posts", {"tags": ["a", "b"]})]:
            assert db.get(f"{name}-{part}/schema/current") == REFUSED_NOW[name][1]
            assert db.send("PUT", f"{name}-{part}/a", document).json() == {"id": "a"} | document


def repeat_declarations(node):
    for name, (query, schema) in (REFUSED_NOW | {"photos": ("table=true", PHOTOS)}).items():
        assert Database(node).send("PUT", f"{name}-first/schema/current?{query}", schema).status == 200
    command(node, "declarations", "apply", "-", input=command(node, "declarations", "dump").stdout)


@pytest.mark.parametrize("name, check", [("notes", check_notes), ("formats", check_formats)])
def test_a_directory_and_its_backups(make_cluster, name, check):
    node = start_stored(make_cluster, name)
    check(node)
    if name == "notes":
        repeat_declarations(node)
        command(node, "upgrade", "--finish")
        repeat_declarations(node)
        check(node)

    for backup in ((HERE / f"{name}.backup").read_text(), command(node, "backup", "-").stdout):
        other, _ = make_cluster(1).start().wait_formed()
        command(other, "restore", "-", input=backup)
        check(other)


@pytest.mark.parametrize("is_finished", [False, True], ids=["unfinished", "finished"])
def test_an_undo_brings_back_what_would_be_refused_now(make_cluster, is_finished):
    node = start_stored(make_cluster, "notes")
    db = Database(node)
    if is_finished:
        command(node, "upgrade", "--finish")
    for name in [*REFUSED_NOW, "photos"]:
        before = node.view()["commit"]
        assert db.delete(f"{name}-second/schema/current").status == 204
        if name != "photos":
            query, schema = REFUSED_NOW[name]
            assert db.send("PUT", f"{name}-second/schema/current?{query}", schema).code == "invalid_schema"
        undo(node, f"{name}-second", "--to", before, "--declarations")
    check_notes(node)


def test_an_existing_table_gets_the_mark_only_on_request(make_cluster):
    node = start_stored(make_cluster, "notes")
    db, path = Database(node), "photos-first/schema/current"
    wider = {"properties": PHOTOS["properties"] | {"title": {}}}
    only_uuid = {"properties": {"owner": PHOTOS["properties"]["owner"]}}

    db.put("owners/schema/current?table=true&formats=false", only_uuid)
    report = db.send("PUT", "owners/schema/current", only_uuid | {"title": "Owners"}).json()
    assert report["formats"] is False and "formats=true" in report["warnings"][0]

    db.put("photos-first/a", {"owner": OWNER.upper(), "taken": TAKEN})
    assert "formats=true" in db.send("PUT", path, wider).json()["detail"]
    db.put(f"{path}?formats=false", wider)
    refused = db.send("PUT", f"{path}?formats=true&existing=keep", wider).json()
    assert (refused["code"], refused["documents"][0]["rule"]) == ("documents_violate_schema", "format")

    db.put("photos-first/a", {"owner": OWNER, "taken": TAKEN})
    command(node, "schema", "photos-first", "--set", "-", "--table", "--formats", "--fill", input=json.dumps(wider))
    assert db.get("photos-first/a")["taken"] == "2026-03-01T09:00:00.123000Z"
    assert db.send("PUT", "photos-first/b", {"owner": ""}).code == "schema_violated"
