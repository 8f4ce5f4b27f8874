"""Goal: after tables of an SQL database are imported, ids match the references to them, and odd times are named."""

import json
import shlex

import pytest
from process import run


@pytest.fixture
def convert(tmp_path):
    """Returns the documents of a table, and what the command says about it."""

    def call(table, *options):
        (tmp_path / "table.csv").write_text(table)
        done = run(tmp_path, "csv", tmp_path / "table.csv", *options)
        return [json.loads(line) for line in done.stdout.splitlines()], done.stderr

    return call


def test_ids_become_numbers_on_request(convert):
    table = 'id,boss_id\n1,-2\n"-2",1\n0,1\n'
    documents, told = convert(table)
    assert documents[1] == {"id": "-2", "boss_id": 1} and "use --numbers=id" in told
    documents, told = convert(table, "--numbers=id")
    assert [each["id"] for each in documents] == [1, -2, 0] and "--numbers" not in told
    assert "--numbers" not in convert(table, "--text=id")[1]
    assert "--numbers='#2'" in convert("name,No\nAda,7\n", "--id=No")[1]
    assert convert("name,No\nAda,7\n", "--id=No", "--numbers=#2")[0] == [{"name": "Ada", "id": 7}]


@pytest.mark.parametrize("odd", ["007", "ABC7", "$7", "7.0", "1 000", "-0", "n/a", "1234567890123456"])
def test_no_id_is_changed_to_make_it_a_number(convert, odd):
    for ids in ["1", odd], [odd, "1"]:
        table = "id,name\n" + "".join(f"{id},x\n" for id in ids)
        documents, told = convert(table, "--numbers=id")
        assert [each["id"] for each in documents] == ids and "the ids stay text" in told
        assert "--numbers" not in convert(table)[1]


def test_times_that_sort_wrongly_are_pointed_out(convert):
    odd = ["2026-03-01 23:30:00+00", "2026-03-01 23:30"]
    fine = ["2026-03-01T23:30:00.000Z", "2026-03-01T23:30:00.5+02:00", "2026-03-01T23:30-05", "2026-03-01",
            "2026-03-01 and later"]
    for time in odd + fine:
        documents, told = convert(f"id,at\na,2026-01-01T00:00:00.000Z\nb,{time}\n")
        assert documents[1]["at"] == time and ("sort wrongly" in told) == ("--times" in told) == (time in odd), time


def test_a_time_keeps_the_digits_behind_its_decimal_comma(convert):
    table = "id;at\na;2026-03-01T23:30:00,5+02:00\n"
    documents, told = convert(table)
    assert documents[0]["at"] == "2026-03-01T23:30:00,5+02:00" and "sort wrongly" in told


@pytest.mark.parametrize("word", ["NULL", "\\N"])
def test_the_word_for_null(convert, tmp_path, word):
    table = f'id,boss,name,left\na,{word},{word},{word}\nb,1,"{word}",2024-05-01\nc,,Cy,\n'
    advice = f"--null={shlex.quote(word)}"
    assert convert(table, f"--missing={word}")[1].count(advice) == 2
    assert advice in run(tmp_path, "csv", tmp_path / "table.csv", status=1).stderr
    documents, told = convert(table, *shlex.split(advice))
    assert documents == [{"id": "a"}, {"id": "b", "boss": 1, "name": word, "left": "2024-05-01"},
                         {"id": "c", "name": "Cy"}]
    assert "--null" not in told


def test_null_over_http(shared_trio):
    node = shared_trio.wait_leader()
    node.request("POST", "/v1/collections/staff?null=NULL", "id,name\na,NULL\nb,Bo\n", {"Content-Type": "text/csv"})
    assert node.get("/v1/collections/staff").json() == [{"id": "a"}, {"id": "b", "name": "Bo"}]


def test_rejected_rows_keep_the_type_of_their_ids(tmp_path, shared_trio):
    node = shared_trio.wait_leader()
    node.request("PUT", "/v1/collections/customers/2", '{"name": "taken"}')
    (tmp_path / "customers.csv").write_text("id,name\n1,Ada\n2,Bo\n")
    words = "import", tmp_path / "customers.csv", "--yes", "--numbers=id"
    done = run(tmp_path, *words, status=None, CORACLE_NODE=node.address)
    assert node.get("/v1/collections/customers/1").json() == {"id": 1, "name": "Ada"}
    assert "--numbers=id" in done.stderr.partition("coracle import ")[2]
    table = node.request("POST", "/v1/collections/new_customers?dry_run=true", "id\n1\n", {"Content-Type": "text/csv"})
    assert b"use numbers=id" in table.body


def test_json_from_copy_is_pointed_out(tmp_path, shared_trio):
    """The lines with advice are as PostgreSQL 15 copies the results of row_to_json() and json_agg()."""
    node = shared_trio.wait_leader()
    line_break, quote = r'{"id":1,"s":"a\\nb"}', r'{"id":2,"s":"say \\"hi\\""}'
    for name, lines, status, has_advice in (
        ("valid.json", [line_break, r'{"id":3,"s":"C:\\\\dir"}', '{"id":4}'], 0, True),
        ("some_refused.json", [line_break, quote], 1, True),
        ("first_refused.json", [quote, line_break], 1, True),
        ("all_refused.ndjson", [quote] * 11, 1, True),
        ("array.json", [r'[{"id":1}, \n {"id":2}]'], 1, True),
        ("ordinary.json", [line_break, r'{"id":2,"s":"a\nb"}'], 0, False),
        ("paths.json", [r'{"id":1,"s":"C:\\dir"}', r'{"id":2,"s":"C:\\new"}'], 0, False),
        ("cut.json", ['{"id":1,"s":"a\\'], 1, False),
    ):
        (tmp_path / name).write_text("\n".join(lines))
        done = run(tmp_path, "import", tmp_path / name, status=status, CORACLE_NODE=node.address)
        assert ("psql -XAtc" in done.stderr) == has_advice, name
    assert node.get("/v1/collections/valid/1").json() == json.loads(line_break)
