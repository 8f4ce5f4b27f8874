"""What a column of a CSV file becomes: its stored type, the id, or a field within an object. A doubt stores nothing.

Method: a real node, by the command and over HTTP. Each advised option is pasted."""

import json
import re
import shlex
from pathlib import Path
from typing import Any

import pytest
from commands.test_import_by import Keyed, server
from commands.test_import_command import converse
from commands.test_import_into_tables import DATE, INTEGER, SERIAL, TEXT, Json, as_json
from process import BINARY

__all__ = ["server"]


@pytest.fixture(params=["command", "http"])
def table(server: Any, tmp_path: Path, request: pytest.FixtureRequest) -> Keyed:
    return Keyed(server, tmp_path, request.param)


def fill(table: Keyed, *documents: Json) -> Keyed:
    assert table.post(as_json(list(documents)), {"summary": "true"})[-1]["summary"]["failed"] == 0
    return table


def load(table: Keyed, text: str, *options: str) -> str:
    """Returns "" if all rows are stored without a warning, and otherwise what the user is told."""
    if table.way == "command":
        (table.folder / "rows").write_text(text)
        done = table.run("import", "rows", f"--collection={table.name}", *(f"--{each}" for each in options),
                         cwd=table.folder)
        return "" if done.returncode == 0 and "warning" not in done.stderr else str(done.stderr)
    pairs = [option.split("=", 1) if "=" in option else (option, "true") for option in options]
    lines = table.post(text, dict(pairs) | {"summary": "true"})
    return "\n".join([line["detail"] for line in lines if "detail" in line] +
                     lines[-1].get("summary", {}).get("warnings", []))


def options_in(told: str) -> list[str]:
    return [shlex.split(each)[0] for each in re.findall(r"^  (?:--)?(?!coracle|line)(\S+)", told, re.M)]


def has(table: Keyed, *documents: Json) -> bool:
    """Compares JSON, since 1 equals both 1.0 and True in Python."""
    found = table.node.request("GET", table.path, headers={"Accept": "application/x-ndjson"}).body.splitlines()
    assert [json.dumps(json.loads(line), sort_keys=True) for line in found] == \
        [json.dumps(each, sort_keys=True) for each in documents]
    return True


# ---- Stored types ----

@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("stored, cell, wanted", [
    ("80331", "80333", "80333"), ("2.0b", "1.10", "1.10"), ("x", "1.250", "1.250"), ("yes", "true", "true"),
    (True, "0", False), (7, "12345678901234567890", 12345678901234567890), (["x"], '"[""y""]"', ["y"]),
    ({}, '"{""a"":1}"', {"a": 1}), (None, "7", 7), ("2026-03-01", "2026-04-01", "2026-04-01"),
])
def test_a_cell_gets_the_stored_type(table: Keyed, existing: str, stored: Any, cell: str, wanted: Any) -> None:
    """Goal: so do the ids, and the cells of a new row."""
    fill(table, {"id": 8, "v": stored})
    assert load(table, f"id,v\n8,{cell}\n9,{cell}\n", f"existing={existing}") == ""
    assert has(table, {"id": 8, "v": wanted}, {"id": 9, "v": wanted})


@pytest.mark.parametrize("stored, cell, cause", [
    (80331, "01067", "have numbers"), (7, "8 of 9", "have numbers"), (True, "maybe", "have a boolean"),
    (["x"], "x", "have an array"), ("2026-03-01", "46082", "count of days"),
])
def test_a_cell_of_another_type_is_a_doubt(table: Keyed, stored: Any, cell: str, cause: str) -> None:
    text = f"id,v\nb,\na,{cell}\n"
    told = load(fill(table, {"id": "a", "v": stored}), text, "existing=merge")
    assert f"line 3 has “{cell}” in the column “v”" in told and cause in told and has(table, {"id": "a", "v": stored})
    assert options_in(told) == ["text=v"] and load(table, text, "existing=merge", "text=v") == ""
    assert has(table, {"id": "a", "v": cell}, {"id": "b"})


def test_a_field_of_several_types(table: Keyed) -> None:
    fill(table, {"id": "a", "v": 42}, {"id": "b", "v": "XL"}, {"id": "c", "v": "7"})
    assert load(table, "id,v\na,44\nb,S\n", "existing=merge") == ""
    assert "may be either" in load(table, "id,v\na,46\nc,8\n", "existing=merge")
    assert load(table, "id,v\nc,9\n", "existing=merge") == ""
    assert has(table, {"id": "a", "v": 44}, {"id": "b", "v": "S"}, {"id": "c", "v": "9"})


@pytest.mark.parametrize("existing", ["merge", "replace"])
def test_each_id_keeps_its_type(table: Keyed, existing: str) -> None:
    fill(table, {"id": 1}, {"id": "2"}, {"id": 3})
    assert load(table, "id,v\n1,a\n2,b\n4,c\n5x,d\n", f"existing={existing}") == ""
    assert has(table, {"id": 1, "v": "a"}, {"id": "2", "v": "b"}, {"id": 3}, {"id": 4, "v": "c"},
               {"id": "5x", "v": "d"})


@pytest.mark.parametrize("text, options", [('{"id":"1","v":1}\n{"v":2,"id":2}\n', []),
                                           ("id,v\n1,1\n2,2\n", ["text=id"]), ("id,v\n1,1\n2,2\n", ["numbers=id"])])
def test_a_merge_never_rewrites_an_id(table: Keyed, text: str, options: list[str]) -> None:
    assert load(fill(table, {"id": 1}, {"id": "2"}), text, "existing=merge", *options) == ""
    assert has(table, {"id": 1, "v": 1}, {"id": "2", "v": 2})


def test_a_merge_by_a_key_never_rewrites_an_id(table: Keyed) -> None:
    fill(table.index("no"), {"id": 1, "no": "a", "v": 0})
    assert load(table, '{"id":"1","no":"a","v":1}\n', "existing=merge", "by=no") == ""
    assert has(table, {"id": 1, "no": "a", "v": 1})


@pytest.mark.parametrize("rows_n", [1, 400], ids=["look-ups", "one pass"])
def test_documents_beyond_the_sample(table: Keyed, rows_n: int) -> None:
    """Goal: a row's own document decides, a rare field is found, and so is a near id."""
    fill(table, *({"id": f"k{n}"} for n in range(1000)), {"id": "a", "v": 1}, {"id": "y", "rare": "1"},
         {"id": "z", "v": "5"}, {"id": "zz "})
    text = "id,v,rare\nz,6,2\nzz,,\n" + "".join(f"k{n},,\n" for n in range(rows_n))
    assert "nearly matches the stored id “zz ”" in load(table, text, "existing=merge")
    assert table.documents("id=z") == [{"id": "z", "v": "6", "rare": "2"}] and table.documents("id=zz") == []


def test_an_import_that_only_adds(table: Keyed) -> None:
    told = load(fill(table, {"id": "007", "zip": "01067"}), "id,zip\n7,80331\n8,80333\n")
    assert "leading zeros" in told and has(table, {"id": "007", "zip": "01067"}, {"id": "8", "zip": "80333"})


def test_long_ids_that_differ_only_at_their_end(table: Keyed) -> None:
    first = 8900100200300407123
    assert load(fill(table, {"id": first}), f"id,v\n{first + 1},1\n", "existing=merge") == ""
    assert "15 digits" in load(table, "id,v\n8900100200300400000,1\n", "existing=merge")
    assert has(table, {"id": first}, {"id": first + 1, "v": 1})


def test_an_export_that_a_spreadsheet_has_saved_again(table: Keyed) -> None:
    fill(table, {"id": "1", "zip": "80331", "n": 2.5})
    assert load(table, 'id,zip,n\n1,80333,"3.5"\n', "existing=merge", "exported") == ""
    assert "have a number" in load(table, "id,zip,n\n1,80333,many\n", "existing=merge", "exported")
    assert has(table, {"id": "1", "zip": "80333", "n": 3.5})


def test_another_spelling_of_a_stored_name_is_a_doubt(table: Keyed) -> None:
    text = "id,Unit Price\na,2\n"
    told = load(fill(table, {"id": "a", "unit_price": "1"}), text.replace(" ", "-"), "existing=merge")
    assert "stored documents have the field “unit_price”" in told
    for option in options_in(told):
        assert load(table, text.replace(" ", "-"), "existing=merge", option) == ""
    assert has(table, {"id": "a", "unit_price": "2", "Unit-Price": 2})


# ---- Which column has the ids ----

@pytest.mark.parametrize("name", ["ID", "Id"])
def test_a_column_named_id_in_capitals(table: Keyed, name: str) -> None:
    for _ in range(2):
        assert load(table, f"{name},v\na,1\n", "existing=replace") == ""
    assert has(table, {"id": "a", "v": 1})


@pytest.mark.parametrize("text, options", [("id,ID\na,b\n", []), ("no,ID\na,b\n", ["id=no"])])
def test_other_ids_come_first(table: Keyed, text: str, options: list[str]) -> None:
    assert load(table, text, *options) == "" and has(table, {"id": "a", "ID": "b"})


@pytest.mark.parametrize("stored, text, cause", [([], "ID,v\na,1\na,2\n", "line 3 has “a” in the column “ID”"),
                                                 ([{"id": "x", "ID": "a"}], "ID,v\na,1\nb,2\n", "field of that name")])
def test_a_doubtful_id_column(table: Keyed, stored: list[Json], text: str, cause: str) -> None:
    if stored:
        fill(table, *stored)
    told = load(table, text)
    assert cause in told and has(table, *stored)
    as_ids, as_field = options_in(told)
    assert load(table, text, as_field) == "" and len(table.documents("ID:exists=true")) == len(stored) + 2
    told = load(table, text, as_ids, "existing=merge")
    assert (told == "" if stored else "ine 2" in told) and len(table.documents("id=a")) == 1


@pytest.mark.parametrize("text", ["no,v\n2,9\n", '{"no":2,"v":9}\n'])
def test_a_field_of_a_serial_table_as_id_is_a_doubt(server: Any, tmp_path: Path, text: str) -> None:
    table = Keyed(server, tmp_path).declare("no", id=SERIAL, no=INTEGER, v=INTEGER).index("no")
    told = load(fill(table, {"no": 2, "v": 0}, {"no": 3, "v": 0}), text, "id=no", "existing=merge")
    assert "may change another row's document" in told and table.values() == [0, 0]
    by_key, as_ids = options_in(told)
    assert load(table, text, "id=no", "existing=merge", by_key) == "" and table.values() == [9, 0]
    assert load(table, text, "id=no", "existing=merge", as_ids) == ""
    assert has(table, {"id": 1, "no": 2, "v": 9}, {"id": 2, "no": 3, "v": 9})


@pytest.mark.parametrize("stored, text, option", [({"ID": "a"}, "ID,v\na,9\n", []),
                                                  ({"no": 2}, "no,v\n2,9\n", ["--id=no"]),
                                                  ({"no": 2}, '{"no":2,"v":9}\n', ["--id=no"])])
def test_a_terminal_asks_for_the_key(server: Any, tmp_path: Path, stored: Json, text: str, option: list[str]) -> None:
    table = Keyed(server, tmp_path)
    if option:
        table.declare(id=SERIAL, no=INTEGER, v=INTEGER)
    fill(table.index(*stored), stored | {"v": 0})
    (tmp_path / "rows").write_text(text)
    words = [BINARY, "import", "rows", f"--collection={table.name}", f"--node={server.address}", "--existing=merge"]
    told, _ = converse([*words, *option], ["1" if option else "2", "y"], tmp_path)
    assert "--by=" in told and table.values() == [9]


# ---- Nested fields ----

@pytest.mark.parametrize("existing", ["fail", "merge"])
def test_words_nest_and_abbreviations_do_not(table: Keyed, existing: str) -> None:
    flat = ["Art.-Nr.", "No.", "Preis inkl. MwSt", "a..b", "1.x", "/a/b", "x.$y"]
    text = (f"id,address.city,{','.join(flat)},address.geo.lat,Größe.Höhe_2\n"
            f"a,Kiel,{'x,' * len(flat)}54.3,1\nb,,{',' * len(flat)},\n")
    if existing == "merge":
        fill(table, {"id": "a"})
    assert load(table, text, f"existing={existing}") == ""
    nested = {"id": "a", "address": {"city": "Kiel", "geo": {"lat": 54.3}}, "Größe": {"Höhe_2": 1}}
    assert has(table, nested | dict.fromkeys(flat, "x"), {"id": "b"})


def test_stored_names_come_first(table: Keyed) -> None:
    fill(table, {"id": "a", "Art.Nr": "1", "sales": {"2024": 1, "last year": 2, "kept": 3}})
    assert load(table, "id,Art.Nr,sales.2024,sales.last year\na,2,4,5\n", "existing=merge") == ""
    assert has(table, {"id": "a", "Art.Nr": "2", "sales": {"2024": 4, "last year": 5, "kept": 3}})


def test_a_table_gives_names_and_types(table: Keyed) -> None:
    address = {"type": ["object", "null"], "properties": {"zip": TEXT, "floor": INTEGER, "since": DATE}}
    table.declare(id=TEXT, address=address, **{"Art.Nr": TEXT})
    assert load(table, "id,Art.Nr,address.zip,address.floor,address.since\na,1,80331,2.0,31.03.2026\nb,2,,,\n") == ""
    assert has(table, {"id": "a", "Art.Nr": "1", "address": {"zip": "80331", "floor": 2, "since": "2026-03-31"}},
               {"id": "b", "Art.Nr": "2"})


@pytest.mark.parametrize("name, other, stored, cause", [
    ("lines.*.price", "w", {}, "elements of an array"), ("tags.0", "w", {}, "elements of an array"),
    ("a.b", "a", {}, "within the column “a”"), ("a.b.c", "a.b", {}, "within the column “a.b”"),
    ("id.x", "w", {}, "names a field within"), ("lines.price", "w", {"lines": [{"price": 1}]}, "another value"),
])
def test_a_doubtful_path(table: Keyed, name: str, other: str, stored: Json, cause: str) -> None:
    text = f"id,{name},{other}\nx,1,\n"
    told = load(fill(table, {"id": "x"} | stored), text, "existing=merge")
    assert cause in told and has(table, {"id": "x"} | stored) and len(options_in(told)) == 3
    for option in options_in(told):
        assert load(table, text, "existing=merge", option) == ""
    assert has(table, {"id": "x", name: 1, name.replace(".*", "").replace(".", "_"): 1} | stored)


@pytest.mark.parametrize("fields", ["", "id,/a.b,/tags.0,Art,/~1x~1y,address.city,address.zip code,/address/p.o"])
def test_an_export_comes_back_equal(table: Keyed, fields: str) -> None:
    document = {"id": 1, "a.b": "1", "tags.0": 2, "Art": "x", "/x/y": 3,
                "address": {"city": "Kiel", "zip code": "01067", "p.o": True}}
    source = fill(Keyed(table.node, table.folder), document)
    text = source.run("export", source.name, "--format=csv", *([f"--fields={fields}"] if fields else [])).stdout
    assert "exported" in load(table, text) and has(table)
    assert load(table, text, "exported") == "" and has(table, document)


@pytest.mark.parametrize("index, column, stored", [
    ("contact.email", "contact.email", {"contact": {"email": "7"}}), ("%2FArt.Nr", "Art.Nr", {"Art.Nr": "7"}),
    ("contact.e%20mail", "contact.e mail", {"contact": {"e mail": "7"}})])
def test_the_index_decides_the_field_of_a_key(server: Any, tmp_path: Path, index: str, column: str,
                                              stored: Json) -> None:
    table = Keyed(server, tmp_path).index(index)
    for v in (1, 2):
        assert load(table, f"id,{column},v\na,7,{v}\n", f"by={column}", "existing=merge", f"text={column}") == ""
    assert has(table, {"id": "a", "v": 2} | stored)
