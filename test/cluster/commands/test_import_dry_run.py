"""`coracle import --dry-run` writes nothing, and gives the counts and the exit status of a real run.

Method: each file is imported twice into a real node, first with the option."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from cluster import Maker
from commands.test_import_by import Keyed, products, server, table
from commands.test_import_into_tables import SERIAL, TEXT, TIME, Form, as_csv, as_json

__all__ = ["server", "table"]
FIELDS = {"name": {"type": "string"}, "v": {"type": "integer", "minimum": 0}, "unit": TEXT | {"default": "piece"}}


def revision(table: Keyed) -> str:
    return str(table.node.get(table.path).header("coracle-revision"))


def compare(table: Keyed, text: str, *options: str) -> dict[str, int]:
    """Returns the counts, on which both runs agree."""
    (table.folder / "rows").write_text(text)
    words = "import", "rows", "--collection", table.name, "--output=json", *options
    before = revision(table)
    dry = table.run(*words, "--dry-run", cwd=table.folder)
    assert revision(table) == before and not list(table.folder.glob("*.refused*")) and "undo" not in dry.stderr
    real = table.run(*words, cwd=table.folder)
    assert json.loads(dry.stdout) == json.loads(real.stdout) | {"dry_run": True}, dry.stderr + real.stderr
    assert dry.returncode == real.returncode
    assert re.findall(r"  line \d+", dry.stderr) == re.findall(r"  line \d+", real.stderr)
    return dict(json.loads(real.stdout))


@pytest.mark.parametrize("form", [as_csv, as_json, json.dumps])
@pytest.mark.parametrize("kind", ["table", "plain", "none"])
@pytest.mark.parametrize("existing", ["fail", "replace", "merge"])
def test_each_outcome(table: Keyed, form: Form, kind: str, existing: str) -> None:
    if kind == "table":
        table.declare("name", **FIELDS, made=TIME | {"x-timestamp": "created"})
    if kind == "plain":
        table.send("PUT", "/schema/current?strict=false", properties=FIELDS, required=["name"])
    rows = [{"id": key, "name": "x", "v": 1} for key in ("same", "changed", "spoilt")]
    table.load(form(rows))
    rows = [rows[0], rows[1] | {"v": 2}, rows[2] | {"v": -1}, {"id": "new", "name": "y", "v": 3},
            {"id": "bad", "name": "y", "v": -3}, {"id": "..", "name": "y", "v": 3}, {"id": "new", "name": "z", "v": 4}]
    counts = compare(table, form(rows), f"--existing={existing}")
    assert counts["created"] == (2 if kind == "none" else 1) and counts["refused"] > 0


def test_a_merge_is_checked_with_the_stored_fields(table: Keyed) -> None:
    table.declare("name", **FIELDS).send("POST", id="a", name="x")
    rows = [{"id": "a", "v": 1, "unit": None}, {"id": "b", "v": 1}, {"id": "a", "name": None}]
    counts = compare(table, as_json(rows), "--existing=merge")
    assert counts == {"created": 0, "replaced": 1, "unchanged": 0, "refused": 2}


def test_no_serial_id_is_used_up(table: Keyed) -> None:
    table.declare(id=SERIAL, **FIELDS).send("POST", name="x")
    assert compare(table, "name\ny\nz\n")["created"] == 2
    assert table.rows("id") == [(1,), (2,), (3,)]


def test_generated_ids(table: Keyed) -> None:
    assert compare(table, "name\ny\nz\n", "--new-ids")["created"] == 2


def test_a_large_document(make_cluster: Maker, tmp_path: Path) -> None:
    table = Keyed(make_cluster(1, ["--max-document-bytes", "2000"]).start().wait_leader(), tmp_path)
    assert compare(table, as_json([{"id": "a", "v": "x" * 1900}, {"id": "b", "v": "x" * 2000}]))["refused"] == 1


@pytest.mark.parametrize("existing", ["merge", "replace"])
def test_with_a_key_invalid_rows_are_counted_as_refused(table: Keyed, existing: Any) -> None:
    text = as_json([{"no": 1, "price": 1}, {"no": 2, "price": "x"}, {"no": 3, "price": 1}, {"no": 4, "price": "x"}])
    dry = products(table).upsert(text, "no", "--dry-run", existing=existing, status=1)
    real = table.upsert(text, "no", existing=existing, status=1)
    assert re.match(r"1 created, 1 \w+, 0 unchanged, 2 refused", dry.stdout)
    assert dry.stdout.startswith(real.stdout.splitlines()[0]) and "must be a number" in dry.stderr
