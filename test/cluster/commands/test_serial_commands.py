"""Goal: the commands number documents once, and never lower a counter unannounced. Method: a real node."""

import json
from collections.abc import Iterator
from pathlib import Path
from subprocess import CompletedProcess
from typing import Any

import pytest
from cluster import Maker
from node import Node
from process import run

NOW = {"type": "string", "format": "date-time", "x-timestamp": "default"}
SCHEMA = {"properties": {"id": {"type": "integer", "x-serial": True}, "name": {"type": "string"}, "at": NOW}}


def command(node: Node, *words: Any, status: int = 0, **more: Any) -> CompletedProcess[str]:
    return run(node.folder, *words, status=status, cwd=node.folder, CORACLE_NODE=node.address, **more)


def declare(node: Node, name: str) -> str:
    assert node.request("PUT", f"/v1/collections/{name}/schema/current?table=true", json.dumps(SCHEMA)).status == 201
    return name


def names(node: Node, table: str) -> dict[int, str]:
    return {document["id"]: document["name"] for document in node.get(f"/v1/collections/{table}").json()}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("serial"))
    yield maker(1, ["--expect", "1"]).start().wait_leader()
    maker.close()


@pytest.mark.parametrize("form, text", [
    ("csv", "id,name\n,oar\n7,sail\n,mast\n"),
    ("json", '[{"name":"oar"},{"id":7,"name":"sail"},{"id":null,"name":"mast"}]'),
    ("pipe", '{"name":"oar"}\n' + " " * 600_000 + '\n{"id":7,"name":"sail"}\n{"name":"mast"}\n'),
], ids=["csv", "json", "pipe"])
def test_an_import_numbers_above_its_own_ids_and_resumes(node: Node, tmp_path: Path, form: str, text: str) -> None:
    table, file = declare(node, form), tmp_path / f"file.{form}"
    file.write_text(text)
    words = ("import", "-" if form == "pipe" else file, "--collection", table)
    assert "The first generated id is 8\n" in command(node, *words, input=text).stderr
    command(node, "delete", table, 9)
    assert command(node, "add", table, '{"name":"rope"}').stdout.startswith('{"id":"10",')
    assert "1 created, 0 replaced, 2 unchanged" in command(node, *words, "--first-id=8", input=text).stdout
    assert "greater than all ids" in command(node, *words, "--first-id=7", input=text, status=1).stderr
    assert names(node, table) == {7: "sail", 8: "oar", 9: "mast", 10: "rope"}


def test_an_import_explains_misspelt_ids(node: Node, tmp_path: Path) -> None:
    (file := tmp_path / "untidy.csv").write_text("id,name\n,oar\n2,rope\n3,keel\n007,sail\n8.000,mast\n")
    refused = command(node, "import", file, "--collection", declare(node, "untidy"), status=1).stderr
    assert "leading zeros" in refused and "has 8.000\n" in refused and "tx.insert" not in refused


def test_a_first_id_must_suit_the_collection(node: Node) -> None:
    for table, first, why in [(declare(node, "numbered"), "01HF7YAT8V3Q9QWJ7Y4ZK0M5TB", "must be a number"),
                              ("plain", "5", "has no serial ids")]:
        refused = command(node, "import", "-", "--collection", table, "--first-id", first, input="{}", status=1)
        assert why in refused.stderr and names(node, table) == {}


def test_an_undo_keeps_the_counter_and_a_recovery_warns(node: Node, tmp_path: Path) -> None:
    table = declare(node, "undone")
    command(node, "put", table, 4, '{"name":"oar"}')
    before = node.get(f"/v1/collections/{table}/4")
    command(node, "add", table, '{"name":"sail"}')
    command(node, "delete", table, 4)
    command(node, "undo", table, "--to", before.revision, "--delete-new", "--yes", "--data-dir", node.data_dir)
    assert node.get(f"/v1/collections/{table}").json() == [before.json()]
    assert command(node, "add", table, "{}").stdout.startswith('{"id":"6",')
    recovery = command(node, "recover", node.data_dir, "--into", tmp_path / "copy", "--yes")
    assert "serial ids of lost or removed writes" in recovery.stdout


def test_an_import_repeats_rows_that_refer_to_a_later_batch(node: Node) -> None:
    assert node.request("PUT", "/v1/collections/staff/references/boss?to=staff").status == 201
    # A batch ends at 4 MiB, so the chain of bosses spans three of them.
    rows = [{"id": n, "boss": n + 1, "text": "x" * 750_000} for n in range(7)] + [{"id": 7}, {"id": 8, "boss": 99}]
    done = command(node, "import", "-", "--collection=staff", input="\n".join(map(json.dumps, rows)), status=1)
    assert done.stdout == "8 created, 0 replaced, 0 unchanged, 1 refused\n" and "line 9:" in done.stderr


def test_the_index_of_serial_ids_is_no_difference(node: Node) -> None:
    file = json.dumps({"collections": {"declared": {"schema": SCHEMA, "table": True}}})
    for _ in range(2):
        command(node, "declarations", "apply", "-", "--prune", input=file)
    command(node, "declarations", "diff", "-", input=file)
    assert node.get("/v1/collections/declared/indexes/id").status == 200
