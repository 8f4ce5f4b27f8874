"""An import judges rows by their values and keys, however a program or a spreadsheet has spelled them.

Method: a real node, by command and over HTTP."""

import json
from typing import Any

import process
import pytest
from commands.test_import_by import Keyed, server, table
from commands.test_import_into_tables import INTEGER, SERIAL, TEXT
from commands.test_import_near_keys import paste_command, stock

__all__ = ["server", "table"]
CSV, LINES = "text/csv", "application/x-ndjson"


def post(table: Keyed, text: str, query: str, media: str = CSV) -> list[Any]:
    answer = table.node.request("POST", f"{table.path}?{query}", text.encode(), headers={"Content-Type": media})
    return [json.loads(line) for line in answer.body.splitlines()]


def load(table: Keyed, text: str, *words: str, status: int = 0) -> Any:
    (table.folder / "rows.csv").write_text(text)
    return process.run(table.folder, "import", "rows.csv", f"--collection={table.name}", "--yes",
                       f"--node={table.node.address}", *words, cwd=table.folder, status=status)


@pytest.mark.parametrize("existing", ["", "&existing=merge", "&existing=replace"])
@pytest.mark.parametrize("more", [{}, {"pilsēta": {"ī": ["ā", 1]}}], ids=["flat", "nested"])
def test_escapes_are_no_change(table: Keyed, existing: str, more: dict[str, Any]) -> None:
    row = {"sku": "ā", "t": 'Jānis 😀 "\n\\', "tags": ["ē", 2]} | more
    post(table.index("sku"), json.dumps(row), "by=sku", LINES)
    literal = json.dumps(row, ensure_ascii=False, separators=(",", ":"))
    assert post(table, literal, "by=sku" + existing, LINES)[0]["unchanged"] is True
    for other in (literal.replace("Jā", "Jē"), literal.replace("Jānis ", "Jānis"), literal.replace(",2]", ",2.0]")):
        assert "unchanged" not in post(table, other, "by=sku" + existing, LINES)[0]


def test_csv_writes_short_escapes(table: Keyed) -> None:
    load(table, 'id,t\na,"x\ny\tz"\n')
    assert b'"x\\ny\\tz"' in table.node.request("GET", table.path + "/a").body
    assert table.node.request("PUT", table.path + "/a", '{"t":"x\\u000ay\\u0009z"}').status == 200
    for words in ([], ["--dry-run"]):
        assert "1 unchanged" in load(table, 'id,t\na,"x\ny\tz"\n', "--by=id", "--existing=merge", *words).stdout


def test_an_option_keeps_a_table_from_taking_a_column_for_ids(table: Keyed) -> None:
    stock(table, "a", is_table=True)
    text = "ID,sku,v\n77,c,3\n"
    for words in (["--by=sku", "--existing=merge"], ["--new-ids"]):
        assert "--skip=ID" in load(table, text, *words, status=1).stderr
    assert "ID" in post(table, text, "by=sku&existing=merge")[0]["detail"]
    assert "--skip=ID" in table.upsert('{"ID":77,"sku":"c"}\n', "sku", status=1).stderr
    assert table.rows("id") == [(1,)]
    load(table, text, "--by=sku", "--existing=merge", "--id=ID")
    assert table.rows("id") == [(1,), (77,)]
    assert "1 unchanged" in load(table, text, "--by=id", "--existing=merge").stdout


def test_the_command_for_refused_rows_keeps_the_column_of_ids(table: Keyed) -> None:
    table.declare(id=SERIAL, v=INTEGER | {"maximum": 5})
    errors = load(table, "ID,v\n7,1\n,2\n5,9\n", status=1).stderr
    (table.folder / "rows.refused.csv").write_text("refused because,ID,v\nx,5,3\n")
    paste_command(table, errors, status=0)
    assert table.rows("id", "v") == [(5, 3), (7, 1), (8, 2)]


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("is_table", [True, False])
@pytest.mark.parametrize("name, words", [("id", []), ("No", ["--id=No"])])
def test_by_id(table: Keyed, existing: str, is_table: bool, name: str, words: list[str]) -> None:
    if is_table:
        table.declare(id=SERIAL, v=INTEGER)
    words = [*words, "--by=id", f"--existing={existing}"]
    assert "2 created" in load(table, f"{name},v\n1,1\n2,2\n", *words).stdout
    text = f"{name},v\n1,1\n2,3\n2,4\n,5\n"
    for more in (["--dry-run"], []):
        result = load(table, text, *words, *more, status=1)
        assert f"0 created, 1 {existing}d, 1 unchanged, 2 refused" in result.stdout
    assert "already used in line 3" in result.stderr and table.rows("v") == [(1,), (3,)]
    paste_command(table, result.stderr, status=1)
    assert table.rows("v") == [(1,), (4,)]


@pytest.mark.parametrize("existing", ["merge", "replace"])
def test_a_repeated_id_in_csv_is_refused(table: Keyed, existing: str) -> None:
    assert "already used in line 2" in load(table, "id,v\na,1\na,2\n", f"--existing={existing}", status=1).stderr
    results = post(table, "id,v\nb,1\nb,2\nc,3\n", f"existing={existing}")
    assert [each["status"] for each in results] == [201, 422, 201] and "key_repeated" in json.dumps(results[1])
    assert table.rows("id", "v") == [("a", 1), ("b", 1), ("c", 3)]


@pytest.mark.parametrize("is_table", [True, False])
@pytest.mark.parametrize("stored, cell, cause", [
    ("12E3", "1.20E+04", "scientific"), ("012e3", '"1,20E+004"', "scientific"), ("9996E2", "1.00E+06", "scientific"),
    ("4006381333931", "4.00638E+12", "scientific"), ("4006386333931", "4.00639E+12", "scientific"),
    (4006381333931, "4.00638E+12", "scientific"), ("00417", '="00417"', "formula"),
    ("A1", '"=""A1"""', "formula"),
])
def test_a_rewritten_key_is_refused(table: Keyed, is_table: bool, stored: Any, cell: str, cause: str) -> None:
    if is_table:
        table.declare(id=SERIAL, sku=TEXT if isinstance(stored, str) else INTEGER, v=INTEGER)
    stock(table, stored)
    text = f"sku,v\n{cell},1\n"
    assert cause in table.upsert(text, "sku", status=1).stderr
    assert cause in json.dumps(post(table, text, "by=sku&existing=merge"))
    assert table.rows("sku", "v") == [(stored, 0)]


@pytest.mark.parametrize("stored, cell", [("12E3", "1.30E+04"), ("12E3", "1.20E+05"), ("12E3", "12000"),
                                          ("12E3", "120E2"), ("12E3X", "1.20E+04"), ("12001", "1.20E+04")])
def test_other_numbers_are_other_keys(table: Keyed, stored: str, cell: str) -> None:
    stock(table, stored, is_table=True).upsert(f"sku,v\n{cell},1\n", "sku", status=0)
    assert table.rows("sku") == [(stored,), (cell,)]
