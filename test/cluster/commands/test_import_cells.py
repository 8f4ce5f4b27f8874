"""An ordinary file goes in at the first try, and no cell is dropped or overwritten in silence.

Method: a real node, by command and over HTTP. A question must store nothing, and each answer must have its result."""

import json
from typing import Any

import process
import pytest
from commands.test_import_by import Keyed, server, table
from commands.test_import_into_tables import INTEGER, SERIAL, TEXT
from commands.test_import_same_values import load, post

__all__ = ["server", "table"]


def answers_of(table: Keyed, text: str, query: str) -> list[list[str]]:
    """Returns the answers to each question of a request."""
    (problem,) = post(table, text, query)
    return [[f"{one['parameter']}={one['value']}" for one in question["choices"]] for question in problem["questions"]]


@pytest.mark.parametrize("text", ["n\n1\n2\n", '{"n":1}\n{"n":2}\n', '[{"n":1},{"n":2}]'])
def test_a_file_without_ids_goes_in_once(table: Keyed, text: str) -> None:
    def run(*words: str, status: int) -> Any:
        return process.run(table.folder, "import", "rows", f"--collection={table.name}", f"--node={table.node.address}",
                           *words, cwd=table.folder, status=status)

    (table.folder / "rows").write_text(text)
    run("--existing=replace", status=1)
    assert table.rows("n") == []
    run(status=0)
    errors = run(status=1).stderr
    assert "add its rows again" in errors and "--new-ids" in errors and table.rows("n") == [(1,), (2,)]
    run("--new-ids", status=0)
    assert len(table.rows("n")) == 4


def test_the_question_about_ids_comes_with_the_others(table: Keyed) -> None:
    assert "--new-ids" not in load(table, "n\n1.200\n", status=1).stderr
    table.send("POST", other=1)
    errors = load(table, "n\n1.200\n", status=1).stderr
    assert "--decimal=comma" in errors and "--new-ids" in errors
    load(table, "n\n1.200\n", "--decimal=comma", "--new-ids")
    assert table.rows("n") == [(None,), (1200,)]


def test_a_file_without_a_header_keeps_its_first_row(table: Keyed) -> None:
    text = "a,2026-03-02,-5\nb,2026-03-03,900\n"
    assert "--columns=NAME" in load(table, text, status=1).stderr
    assert "has a header" in load(table, "ID,Day,Sum\n" + text, "--columns=id,day,sum", status=1).stderr
    load(table, text, "--columns=id,day,sum")
    tabs = post(table, "c\t2026-03-04\t1\n", "columns=id,day,sum", "text/tab-separated-values; header=absent")
    assert tabs[0]["line"] == 1 and table.rows("id", "sum") == [("a", -5), ("b", 900), ("c", 1)]


@pytest.mark.parametrize("is_table", [True, False])
@pytest.mark.parametrize("word, options", [("NULL", []), ("NULL", ["null=NULL"]), ("NA", ["null=NA"])])
def test_a_merge_asks_about_null_beside_a_value(table: Keyed, is_table: bool, word: str, options: list[str]) -> None:
    if is_table:
        table.declare("sku", id=SERIAL, sku=TEXT, n=INTEGER, sale={"type": ["number", "null"]})
    table.index("sku").send("POST", sku="A1", n=0, sale=9.5)
    table.send("POST", sku="A2", n=0)
    words, text = [f"--{option}" for option in options], f"sku,n,sale\nA2,1,{word}\nA1,1,{word}\n"
    errors = table.upsert(text, "sku", *words, status=1).stderr
    assert f"line 3 has “{word}” in the column “sale”, where its stored document has “9.5”" in errors
    query = "&".join(["by=sku", "existing=merge", *options])
    assert any(answers[:2] == ["nulls=store", "nulls=ignore"] for answers in answers_of(table, text, query))
    assert table.rows("n", "sale") == [(0, 9.5), (0, None)]

    table.upsert(text, "sku", *words, "--nulls=ignore", status=0)
    assert table.rows("n", "sale") == [(1, 9.5), (1, None)]
    post(table, text, query + "&nulls=store")
    assert table.rows("n", "sale") == [(1, None), (1, None)]


def test_only_the_document_of_the_row_counts(table: Keyed) -> None:
    """Goal: a feed that agrees with its documents raises no question, also beyond the sample of the first documents."""
    rows = "".join(f"r{i:03},{'NULL' if i % 2 else 'x'},{i}\n" for i in range(600))
    load(table, "id,at.city,n\n" + rows, "--null=NULL")
    merge = "--null=NULL", "--existing=merge"
    load(table, "id,at.city,n\n" + rows, *merge)
    text = "id,at.city,n\nr599,NULL,1\nr598,NULL,1\n"
    assert "line 3 has “NULL”" in load(table, text, *merge, status=1).stderr
    assert answers_of(table, text, "null=NULL&existing=merge") == [["nulls=store", "nulls=ignore"]]
    load(table, text, *merge, "--nulls=store")
    assert table.rows("at", "n")[596:599] == [({"city": "x"}, 596), (None, 597), ({}, 1)]


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("is_table", [True, False])
@pytest.mark.parametrize("stored, cell, options", [
    ("2026-03-14", "3/14/2026", ["skip", "text"]),
    ("2026-03-14", "14.03.26", ["skip", "text"]),
    ("2026-03-14T09:00:00Z", "2026-03-14 09:00", ["times", "skip", "text"]),
])
def test_a_respelled_date_overwrites_no_iso_date(
    table: Keyed, existing: str, is_table: bool, stored: str, cell: str, options: list[str]
) -> None:
    if is_table:
        table.declare(due=TEXT, n=INTEGER)
    table.send("PUT", "/a", due=stored, n=0)
    text = f"id,due,n\na,{cell},1\n"
    for more in [], ["--exported"]:
        assert "--text=due" in load(table, text, f"--existing={existing}", *more, status=1).stderr
    assert answers_of(table, text, f"existing={existing}") == [[f"{option}=due" for option in options]]
    load(table, text, "--existing=merge", "--skip=due")
    assert table.rows("due", "n") == [(stored, 1)]

    load(table, "id,due\na,2026-03-15\n", f"--existing={existing}")
    load(table, text, f"--existing={existing}", "--text=due")
    load(table, text, f"--existing={existing}")
    assert table.rows("due") == [(cell,)]


@pytest.mark.parametrize("query", ["", "numbers=price"])
def test_no_option_drops_two_currencies(table: Keyed, query: str) -> None:
    table.declare(price=INTEGER)
    (question,) = post(table, "id,price\na,5 €\nb,6 $\n", query)[0]["questions"]
    assert "but line 2 has “5 €”" in question["detail"] and question["choices"] == []


@pytest.mark.parametrize("cell", ["0000-00-00 00:00:00", "2026-02-30 10:00", "31/31/26 10:00"])
def test_an_impossible_time_only_costs_its_row(table: Keyed, cell: str) -> None:
    table.declare(at={"type": "string", "format": "date-time"})
    results = post(table, f"id,at\na,2026-03-01T11:00:00Z\nb,{cell}\n", "")
    assert [result["status"] // 100 for result in results] == [2, 4], json.dumps(results)
