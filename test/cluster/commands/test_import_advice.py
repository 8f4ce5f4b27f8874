"""An import advises the right key, and each option or command that it advises works when it is pasted into a shell."""

import csv
import io
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
from client import DEADLINE_S
from commands.test_import_by import Keyed, products
from commands.test_import_command import converse
from commands.test_import_into_tables import INTEGER, SERIAL, TEXT, Json, as_json, server
from process import BINARY, clean_environment

__all__ = ["server"]
INDEXED_NAMES = ["it's $HOME `x` *", *(pytest.param(name, marks=pytest.mark.long)
                                       for name in ("-x=y.z", "#2", "a/b~", "Größe " * 9 + "!"))]
NAMES = ['a,b "c"', pytest.param("two\nlines", marks=pytest.mark.long), *INDEXED_NAMES]


@pytest.fixture
def table(server: Any, tmp_path: Path) -> Keyed:
    (tmp_path / "coracle").symlink_to(Path(BINARY).resolve())
    return Keyed(server, tmp_path)


def shell(table: Keyed, line: str) -> subprocess.CompletedProcess[str]:
    environment = clean_environment(table.folder)
    environment["PATH"] = f"{table.folder}:{environment['PATH']}"
    return subprocess.run(line, shell=True, cwd=table.folder, env=environment, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=DEADLINE_S, check=False)


def save(table: Keyed, form: str, rows: list[Json]) -> str:
    """Returns the command that imports the rows."""
    text = io.StringIO()
    csv.writer(text).writerows([rows[0], *(row.values() for row in rows)])
    (table.folder / f"rows.{form}").write_text(text.getvalue() if form == "csv" else as_json(rows))
    return f"coracle import rows.{form} --collection {table.name} --node {table.node.address}"


def offers(errors: str) -> list[str]:
    return re.findall(r"^  (--.+?)(?:  .*)?$", errors, re.MULTILINE)


def commands(errors: str) -> list[str]:
    return re.findall(r"^  ((?:coracle|sqlite3|iconv) .*)$", errors, re.MULTILINE)


@pytest.mark.parametrize("form", ["csv", "ndjson"])
@pytest.mark.parametrize("name", NAMES)
def test_an_old_key_is_offered_as_the_id(table: Keyed, form: str, name: str) -> None:
    table.declare(id=SERIAL, v=TEXT)
    command = save(table, form, [{name: 12, "v": "Ann"}, {name: 7, "v": "Bo"}])
    errors = shell(table, command).stderr
    as_id, skip, _ = offers(errors)
    assert as_id.startswith("--id=") and skip.startswith("--skip=")
    assert shell(table, f"{commands(errors)[0]} {skip}".replace("rows.refused", "rows")).returncode == 0
    table.send("DELETE", "?limit=all&id:gt=0")
    done = shell(table, f"{command} {as_id}")
    assert done.returncode == 0 and "warning" not in done.stderr, done
    assert table.documents() == [{"id": 7, "v": "Bo"}, {"id": 12, "v": "Ann"}]


@pytest.mark.parametrize("text", ["no,v\n1,a\n1,b\n", "no,v\n1,a\n,b\n", "no,v\n1,a\n1.5,b\n",
                                  "no,id\n1,2\n", '{"no":1,"id":2}\n'])
def test_other_columns_are_not_offered_as_the_id(table: Keyed, text: str) -> None:
    told = table.declare(id=SERIAL, v=TEXT).load(text)
    assert "--skip=no" in told and "--id=" not in told


@pytest.mark.parametrize("form", ["csv", "ndjson"])
@pytest.mark.parametrize("name", NAMES)
def test_advice_on_columns(table: Keyed, form: str, name: str) -> None:
    """Goal: each answer ends its question. The schema's field is one letter off, and wants no text."""
    table.declare(id=SERIAL, **{name + "s": TEXT})
    command = save(table, form, [{name: "a"}])
    answers = [offer for offer in offers(shell(table, command).stderr) if "COLUMN" not in offer]
    assert answers
    for answer in answers:
        done = shell(table, f"{command} {answer}")
        assert done.returncode == 0 and "warning" not in done.stderr, done


@pytest.mark.parametrize("form", ["csv", "ndjson"])
@pytest.mark.parametrize("name", INDEXED_NAMES)
def test_advice_leads_to_a_merge_by_a_field(table: Keyed, form: str, name: str) -> None:
    table.declare(id=SERIAL, v=INTEGER, **{name: INTEGER})
    table.send("POST", **{name: 2})
    command = save(table, form, [{name: 2, "v": 5}, {name: 1, "v": 6}, {name: 3, "v": 2.5}]) + " --existing=merge"
    errors = shell(table, command).stderr
    assert shell(table, commands(errors)[0]).returncode == 0
    by = re.findall(r"such as (--by=.*) after", errors)[0]
    assert f"pass {by}\n" in shell(table, command).stderr
    errors = shell(table, f"{command} {by}").stderr
    refused = table.folder / f"rows.refused.{form}"
    refused.write_text(refused.read_text().replace("2.5", "7"))
    assert shell(table, commands(errors)[-1]).returncode == 0
    assert table.rows("id", name, "v") == [(1, 2, 5), (2, 1, 6), (3, 3, 7)]


@pytest.mark.parametrize("name", INDEXED_NAMES)
def test_advice_on_the_index_and_the_type_of_a_key(table: Keyed, name: str) -> None:
    table.send("POST", **{name: "7"})
    command = save(table, "csv", [{name: 7, "v": 1}]) + " --existing=merge --by='#1'"
    assert shell(table, commands(shell(table, command).stderr)[0]).returncode == 0
    assert shell(table, command).returncode == 0 and table.rows(name, "v") == [("7", 1)]


def test_a_key_that_no_index_can_have(table: Keyed) -> None:
    command = save(table, "csv", [{"a,b": 7}]) + " --existing=merge --by=a,b"
    assert "no index can have a field of that name" in shell(table, command).stderr


@pytest.mark.parametrize(("form", "rows", "given", "advised"), [
    ("csv", [{"v": 1, "x": "a", "y": "b"}], "--skip=x", "--skip=y"),
    ("ndjson", [{"a": 1, "nam": "b"}], "--rename=a=v", "--rename=nam=name"),
    ("csv", [{"v": "?"}, {"v": "n/a"}, {"v": 1}], "--missing=n/a", "--missing='?'"),
    ("csv", [{"v": 1.5}, {"v": 1.0}], "--decimal=comma", "--decimal=point"),
    ("ndjson", [{"v": 1, "name_": "a"}], "--rename=name_=nme", "--rename=name_=name"),
])
def test_advice_on_top_of_the_same_option(table: Keyed, form: str, rows: list[Json], given: str, advised: str) -> None:
    table.declare(id=SERIAL, v={"type": "number"}, name=TEXT)
    command = f"{save(table, form, rows)} {given}"
    assert advised in offers(shell(table, command).stderr)
    done = shell(table, f"{command} {advised}")
    assert done.returncode == 0 and float(table.values()[-1]) == 1, done


@pytest.mark.parametrize("form", ["csv", "ndjson"])
@pytest.mark.parametrize(("name", "given"), [("id", ""), ("ID", "--id=ID"), ("old", "--rename=old=id"),
                                             ("old", "--id=old")])
def test_advice_to_ignore_the_ids(table: Keyed, form: str, name: str, given: str) -> None:
    command = save(products(table), form, [{name: 9, "no": 2, "price": 11}]) + " --existing=merge --by=no"
    replaces = given.startswith("--id")
    assert f"{'replace --id with' if replaces else 'pass'} --skip={name}\n" in shell(table, f"{command} {given}").stderr
    assert shell(table, f"{command} {'' if replaces else given} --skip={name}").returncode == 0
    assert table.rows("id", "price") == [(1, 11), (2, 20)]


def test_no_advice_on_a_key_that_would_fail(table: Keyed) -> None:
    command = save(products(table), "csv", [{"article": 2, "price": 11}]) + " --existing=merge --by=article"
    errors = shell(table, command).stderr
    assert "add --rename" in errors and commands(errors) == []
    assert "--id and --by name the same column" in shell(table, f"{command} --id=article").stderr
    assert shell(table, f"{command} --rename=article=no").returncode == 0


def test_the_command_after_a_merge_with_generated_ids(table: Keyed) -> None:
    words = save(products(table), "csv", [{"no": 2}]).split()[1:]
    text, _ = converse([BINARY, *words, "--existing=merge"], ["n", "", ""], table.folder)
    refused = table.folder / "rows.refused.csv"
    refused.write_text(refused.read_text().replace(",2\n", ",3\n"))
    assert shell(table, commands(text.replace("\r", ""))[0]).returncode == 0
    assert table.rows("no") == [(2,), (1,), (3,)]


@pytest.mark.parametrize("existing", ["merge", "replace"])
def test_enter_takes_the_unique_field(table: Keyed, existing: str) -> None:
    words = save(products(table), "csv", [{"no": 2, "price": 11}, {"no": 1, "price": 21}]).split()[1:]
    text, status = converse([BINARY, *words, f"--existing={existing}"], ["", ""], table.folder)
    assert status == 0 and "--by=no" in text and table.rows("no", "price") == [(2, 11), (1, 21)]


def test_a_field_is_not_proposed_as_a_serial_id(table: Keyed) -> None:
    table.declare(id=SERIAL, no=INTEGER)
    words = save(table, "csv", [{"no": 2}]).split()[1:]
    text, _ = converse([BINARY, *words, "--existing=merge"], ["", "n"], table.folder)
    assert "to generate ids [-]" in text and "--by=no" in text


@pytest.mark.parametrize("text", ["no,price\n2,11\n", '{"no":2,"price":11}\n'])
def test_warnings_on_serial_ids(table: Keyed, text: str) -> None:
    table.declare(id=SERIAL, no=INTEGER, price=INTEGER)
    table.way = "http"
    assert "none is merged" in table.load(text, existing="merge")
    assert "warnings" not in table.load(text)
    told = table.load(text.replace("no", "old"))
    assert told.index("old=id" if text[0] == "{" else "id=old") < told.index("skip=old")


DUMP = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE {0}(id integer primary key, v text);\n" \
       "INSERT INTO {0} VALUES(1,'Swallow');\nCOMMIT;\n"


def paste(table: Keyed, errors: str) -> subprocess.CompletedProcess[str]:
    return shell(table, "\n".join(commands(errors)))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_dump_of_sqlite(table: Keyed, encoding: str) -> None:
    text = DUMP.format(table.name).replace("v text", "v datetime").replace("Swallow", "2026-03-01 12:00")
    (table.folder / "my shop.sql").write_text(text, encoding=encoding)
    (table.folder / "my shop.db").write_text("another file")
    done = table.run("import", "my shop.sql", "--new-ids", "--timezone=+01:00", cwd=table.folder, status=1)
    if encoding == "utf-16":
        done = paste(table, done.stderr)
    assert paste(table, done.stderr).returncode == 0
    assert table.values() == ["2026-03-01T11:00:00.000Z"]


def test_a_dump_that_loads_in_part_is_not_imported(table: Keyed) -> None:
    (table.folder / "shop.sql").write_text(DUMP.format(table.name) + "INSERT INTO missing VALUES(1);\n")
    done = table.run("import", "shop.sql", cwd=table.folder, status=1)
    assert paste(table, done.stderr).returncode == 1 and table.documents() == []


POSTGRESQL = "--\n-- PostgreSQL database dump\n--\n\n\\restrict x\nSET statement_timeout = 0;\n"


@pytest.mark.parametrize(("text", "advice"), [
    (POSTGRESQL + "CREATE TABLE t ();\n-- PostgreSQL database dump complete\n", "from-postgres.sql"),
    (POSTGRESQL + "CREATE TABLE t ();\n", "end is missing"),
    (DUMP.format("t").replace("COMMIT;", ""), "end is missing"),
    ("/*M!999999\\- enable the sandbox mode */\n-- MariaDB dump 10.19\n", "MySQL or MariaDB"),
    ("SET client_encoding = 'UTF8';\nCREATE TABLE t ();\n", "psql"),
    ("CREATE TABLE t (a text);\nCOPY t FROM stdin;\nx\n\\.\n", "psql"),
    (DUMP.format("t").replace("Swallow", "COPY t FROM stdin;\n"), "sqlite3"),
    ("\ufeff/* x */ create table t (a);\r\n", "sqlite3"),
    ("BEGIN;\nINSERT INTO t VALUES (1);\n", "creates no tables"),
])
def test_other_dumps(table: Keyed, text: str, advice: str) -> None:
    assert advice in table.load(text)
    assert "dump of SQL" in json.dumps(table.post(text, {}))
    assert table.documents() == []


def test_the_script_of_an_export(table: Keyed) -> None:
    table.send("POST", v="Tern")
    script = table.run("export", table.name, "--format=postgresql", status=0).stdout
    advice = table.load(script)
    assert "createdb dump && psql" in advice and "sqlite3" not in advice
    assert "end is missing" in table.load(script.removesuffix("COMMIT;\n"))


@pytest.mark.parametrize(("statement", "roles"), [
    ('CREATE POLICY p ON t FOR SELECT TO clerk, "a, (b)", guest USING (f(1, 2))', ["clerk", "'a, (b)'", "guest"]),
    ('CREATE POLICY "Access TO rows" ON t TO clerk, guest', ["clerk", "guest"]),
    ("CREATE POLICY p ON t USING ((a IS DISTINCT FROM b))", []),
    ("CREATE POLICY p ON t WITH CHECK ((a = 'go TO bed'::text))", []),
    ('REVOKE ALL ON TABLE "A TO B" FROM guest', ["guest"]),
    ('ALTER TABLE "NEW OWNER TO BE" OWNER TO clerk', ["clerk"]),
])
def test_the_advice_creates_the_roles_that_a_dump_needs(table: Keyed, statement: str, roles: list[str]) -> None:
    statements = f"CREATE TABLE t ();\n{statement};\n"
    advice = table.load(POSTGRESQL + statements + "-- PostgreSQL database dump complete\n")
    assert "createdb" in advice and re.findall(r"createuser --no-login -- (.*) 2>", advice) == roles


@pytest.mark.parametrize("header", ["Set number;id", "Begin;id", "-- note;id", "Create table;id"])
def test_csv_that_begins_like_a_dump(table: Keyed, header: str) -> None:
    assert "1 created" in table.load(f"{header}\nINSERT (x);a\n")
