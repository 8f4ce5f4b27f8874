"""CSV imports read the collection's schema, in the command and over HTTP.

PostgreSQL 15, MariaDB 10.11 and SQLite 3 wrote the files csv/orders_*. INTO OUTFILE writes no header, so that was
added. The German file imitates a spreadsheet.
"""

import itertools
import json
import os
import re
import shlex
import subprocess
import zoneinfo
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import process
import pytest
from client import DEADLINE_S, wait_until
from cluster import Maker

Json = dict[str, Any]
SAMPLES = Path(__file__).parents[2] / "csv"
TEXT, NUMBER, INTEGER, BOOLEAN = ({"type": name} for name in ("string", "number", "integer", "boolean"))
TIME, DATE = {**TEXT, "format": "date-time"}, {**TEXT, "format": "date"}
BYTES = {**TEXT, "contentEncoding": "base64"}
TABLE, STRICT, PLAIN = "table=true", "strict=true", "strict=false"
ANY: Json = {"default": {}}
ALL_TYPES = ANY | {"type": ["object", "array", "string", "number", "boolean", "null"]}
REFUSED = "the row is refused"
NAMES = (f"sheet{i}" for i in itertools.count())


def nullable(field: Json) -> Json:
    return {"anyOf": [field, {"type": "null"}]}


def array(items: Json) -> Json:
    return {"type": "array", "items": items}


ORDER: Json = {"id": INTEGER, "name": TEXT, "zip": TEXT, "total": NUMBER, "units": nullable(INTEGER), "paid": BOOLEAN,
               "due": nullable(DATE), "at": TIME, "note": nullable(TEXT), "tags": nullable(array(TEXT))}
ORDER_ROWS: list[list[Any]] = [
    [1, "Säge, lang", "80331", 1234.5, 1250, True, "2026-03-01", "2026-03-01T11:00:00.000Z", "fragile", ["a", "b c"]],
    [2, "Ruder", "10115", 9, 3, False, None, "2026-07-02T22:30:00.000Z", None, []],
    [3, "Tau", "20095", -0.75, None, True, "2026-12-04", "2026-12-03T08:05:00.000Z", "gift", None],
]
ORDERS = [dict(zip(ORDER, row)) for row in ORDER_ROWS]


class Collection:
    """A new collection with a schema."""

    def __init__(self, node: Any, fields: Json, kind: str = TABLE, **keywords: Any) -> None:
        self.node, self.name = node, next(NAMES)
        self.path = f"/v1/collections/{self.name}"
        reply = node.request("PUT", f"{self.path}/schema/current?{kind}", json.dumps({"properties": fields} | keywords))
        assert reply.status == 201, reply.body

    def post(self, text: str, query: str = "") -> list[Json]:
        reply = self.node.request("POST", f"{self.path}?{query}", text.encode(), {"Content-Type": "text/csv"})
        return [json.loads(line) for line in reply.body.splitlines()]

    def run(self, file: Path, *options: str, status: int = 0, **variables: str) -> Any:
        words = ("import", file, "--collection", self.name, "--node", self.node.address, *options)
        return process.run("/nowhere", *words, status=status, **variables)

    def documents(self) -> Any:
        return self.node.get(self.path).json()


def column(cells: list[str]) -> str:
    return "id;v\n" + "".join(f"r{i};{cell}\n" for i, cell in enumerate(cells))


@pytest.fixture(scope="module")
def follower(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    maker = Maker(tmp_path_factory.mktemp("sheets"))
    yield maker(3, ["--follower-writes", "forward"]).start().wait_formed()[1][0]
    maker.close()


@pytest.mark.parametrize("kind", [TABLE, STRICT])
@pytest.mark.parametrize("name, zone", [
    ("postgresql.csv", None), ("mariadb_batch.tsv", "UTC"), ("mariadb_outfile.csv", "UTC"), ("sqlite.csv", "UTC"),
    ("german.csv", "Europe/Berlin"),
])
def test_other_programs_need_at_most_a_zone(follower: Any, kind: str, name: str, zone: str | None) -> None:
    file = SAMPLES / f"orders_{name}"
    text = file.read_text(encoding="utf-8")
    by_command, by_http = (Collection(follower, ORDER, kind, required=list(ORDER)) for _ in range(2))
    if zone:
        assert len(by_http.post(text)[0]["questions"]) == 1
        assert "--timezone=UTC" in by_command.run(file, status=1).stderr
        assert by_command.documents() == by_http.documents() == []
    by_command.run(file, *([f"--timezone={zone}"] if zone else []))
    by_http.post(text, f"timezone={zone}" if zone else "")
    assert by_command.documents() == by_http.documents() == ORDERS


@pytest.mark.parametrize("field, query, values", [
    (TEXT, "", {"1.250": "1.250", "true": "true", "7": "7", '""': "", "": REFUSED}),
    (TEXT, "escapes=backslash", {r"a\\n\n\;": "a\\n\n;", r'"\"b"""': '"b"', r"\N": REFUSED}),
    (nullable(TEXT), "", {" pad ": " pad ", "  ": "  ", " NULL": " NULL", "": None}),
    (TEXT, "text=v", {"  ": "  "}),
    (ANY, "", {'"{""a"": 1}"': {"a": 1}, "[1]": [1], '"""x"""': "x", "1.234": 1.234, "null": None, "": None}),
    (ALL_TYPES, "", {"5": 5, "true": True, "": None}),
    (ANY, "", {" a ": " a ", "[b]": "[b]", '""': "", "": None}),
    (ANY, "", {" 1,5 ": 1.5}),
    (ANY, "exported=true", {'"a"': "a", '"[1]"': [1], '""': "", "": None}),
    (TEXT, "escapes=none", {r"\\host": r"\\host"}),
    (BYTES, "", {r"\x00FF10": "AP8Q", r"\x": "", "AP8=": "AP8="}),
    (BYTES, "escapes=backslash", {r"\\x00ff": "AP8="}),
    (BYTES, "text=v", {r"\x00": r"\x00"}),
    (BOOLEAN, "", {"t": True, "0": False, "Yes": True, "nein": False, "2": REFUSED}),
    (INTEGER, "", {"007": 7, "-9007199254740993": -9007199254740993, "+5": 5, "1 200": 1200, "1.5": REFUSED}),
    (NUMBER, "", {"$1,200.50": 1200.5, "-$3": -3}),
    (DATE, "", {"1/3/2026": "2026-03-01", "13/3/2026": "2026-03-13", "29.02.2100": REFUSED, "0000-00-00": REFUSED}),
    (DATE, "", {"1/3/2026": "2026-01-03", "3/13/2026": "2026-03-13", "1.3.2026": "2026-03-01", "46082": REFUSED}),
    (DATE, "", dict.fromkeys(["1. März 2026", "Mar 1, 2026", "2026/3/1", "2026-03-01 00:00:00"], "2026-03-01")),
    (DATE, "century=1930", {"01.03.29": "2029-03-01", "01-Mar-30": "1930-03-01", "2026-03-01 11:00": REFUSED}),
    (TIME, "timezone=-05:00&dates=mdy", {
        "3/1/2026 12:05 AM": "2026-03-01T05:05:00.000Z", "3/1/2026 12:05 PM": "2026-03-01T17:05:00.000Z",
        "2026-03-01": "2026-03-01T05:00:00.000Z", "1880-01-01 00:53:28+00:53:28": "1880-01-01T00:00:00.000Z",
        "9999-12-31 23:00": REFUSED, "2026-03-01 11:00 CST": REFUSED, "0044-03-15 12:00:00+00 BC": REFUSED}),
    (TIME, "timezone=Europe/Berlin", {"29.03.2026 02:30": REFUSED, "25.10.2026 02:30": REFUSED}),
    (array(nullable(TEXT)), "", {r'{NULL,"NULL","","a\",b"}': [None, "NULL", "", 'a",b'], '{"a":"b"}': REFUSED,
                                 "{{a},{b}}": REFUSED, "{a,}": REFUSED, "a,b": REFUSED}),
    (array(NUMBER), "", {"{1,2.5}": [1, 2.5], "[3]": [3], "{NaN}": REFUSED}),
])
def test_spellings(follower: Any, field: Json, query: str, values: Json) -> None:
    sheet = Collection(follower, {"v": field}, required=["v"])
    assert len(sheet.post(column(list(values)), query)) == len(values)
    stored = {one["id"]: one["v"] for one in sheet.documents()}
    assert {cell: stored.get(f"r{i}", REFUSED) for i, cell in enumerate(values)} == values


@pytest.mark.parametrize("field, cells, parameter", [
    (DATE, ["01/03/2026"], "dates"), (DATE, ["13/03/2026", "03/13/2026"], "dates"), (DATE, ["03.13.2026"], "dates"),
    (DATE, ["01.03.26"], "century"), (TIME, ["2026-03-01"], "timezone"), (NUMBER, ["1.250"], "decimal"),
    (NUMBER, ["5 €", "(6 €)"], "numbers"), (NUMBER, ["12%"], "numbers"), (NUMBER, ["n/a"], "missing"),
    (TEXT, ["NULL"], "null"), (TEXT, ["'01067"], "exported"), (TEXT, [r"a\\b"], "escapes"),
    (TEXT, ["4.00638E+12"], "text"), (ANY, ["[1]", "a"], "text"), (ANY, ["[1]", "NULL"], "null"),
    (ANY, ["1.250"], "decimal"), (BYTES, [r"\x0"], "text"), (BYTES, ["X'00ff'"], "text"), (ANY, ["(1,x)"], "text"),
])
def test_a_doubt_is_asked_once(follower: Any, tmp_path: Path, field: Json, cells: list[str], parameter: str) -> None:
    sheet, file = Collection(follower, {"v": field}), tmp_path / "doubt.csv"
    [question] = sheet.post(column(cells))[0]["questions"]
    assert question["choices"][0]["parameter"] == parameter
    file.write_text(column(cells), encoding="utf-8")
    answer = re.findall(r"^  (--\S+)", sheet.run(file, status=1).stderr, re.M)[0]
    assert " created" in sheet.run(file, *shlex.split(answer), status=1 if "13" in cells[0] else 0).stdout


DAY, MOMENT = "2026-03-01", "2026-03-01T11:00:00.000Z"


@pytest.mark.parametrize("kind, field, right, doubtful, parameter", [
    (STRICT, DATE, DAY, "3/1/2026", "dates"), (STRICT, DATE, DAY, "03.13.2026", "dates"),
    (STRICT, DATE, DAY, "01.03.26", "century"), (STRICT, TIME, MOMENT, "2026-03-01 11:00", "timezone"),
    (PLAIN, NUMBER, "", "12%", "numbers"), (PLAIN, NUMBER, "", "n/a", "missing"),
])
def test_a_doubtful_cell_stops_the_import_outside_tables_too(
    follower: Any, tmp_path: Path, kind: str, field: Json, right: str, doubtful: str, parameter: str
) -> None:
    sheet, file = Collection(follower, {"v": field}, kind), tmp_path / "doubtful.csv"
    file.write_text(column([doubtful, right]))
    assert f"\n  --{parameter}" in sheet.run(file, status=1).stderr
    assert sheet.post(file.read_text())[0]["questions"][0]["choices"][0]["parameter"] == parameter
    assert sheet.documents() == []


def test_a_doubt_despite_the_decimal_option_has_an_answer(follower: Any) -> None:
    sheet, text = Collection(follower, {"v": NUMBER}, STRICT), column(["1,5", "2,5", "1,250"])
    [choice] = sheet.post(text, "decimal=point")[0]["questions"][0]["choices"]
    assert (choice["parameter"], choice["value"]) == ("decimal", "comma") and sheet.documents() == []
    sheet.post(text, "decimal=comma")
    assert len(sheet.documents()) == 3


def test_an_odd_number_costs_only_its_row(follower: Any) -> None:
    sheet = Collection(follower, {"v": NUMBER, "note": TEXT}, STRICT)
    sheet.post("id;v;note\na;;NULL\nb;007;x\nc;1,5;x\nd;NULL;x\n", "decimal=point")
    assert sheet.documents() == [{"id": "a"}, {"id": "b", "v": 7, "note": "x"}, {"id": "d", "note": "x"}]


def test_a_declared_number_may_have_leading_zeros(follower: Any, tmp_path: Path) -> None:
    sheet, file = Collection(follower, {"v": NUMBER}), tmp_path / "prices.csv"
    file.write_text("id;v\na;00,500\nb;12\n")
    sheet.run(file, status=1)
    file.write_text("id;v\na;09.50\nb;-00.25\nc;12\n")
    sheet.run(file)
    assert [document["v"] for document in sheet.documents()] == [9.5, -0.25, 12]


@pytest.mark.parametrize("cell", ["１２００", "١٢", "½"])
def test_other_digits_are_never_dropped_as_words(follower: Any, tmp_path: Path, cell: str) -> None:
    sheet, file = Collection(follower, {"v": NUMBER}), tmp_path / "prices.csv"
    file.write_text(column([cell, "350", "80"]))
    for options in [], ["--numbers=v"]:
        errors = sheet.run(file, *options, status=1).stderr
        assert "digits 0 to 9" in errors and "--" not in errors and sheet.documents() == []


@pytest.mark.parametrize("kind", [TABLE, STRICT, PLAIN])
@pytest.mark.parametrize("decimal, cells", [("point", ["1.125", "1,5", "2.125"]), ("comma", ["1,125", "1.5", "2,125"])])
def test_the_other_decimal_separator_costs_only_its_row(
    follower: Any, tmp_path: Path, kind: str, decimal: str, cells: list[str]
) -> None:
    by_command, by_http = (Collection(follower, {"v": NUMBER}, kind) for _ in range(2))
    file = tmp_path / "odd.csv"
    file.write_text(column(cells))
    assert "1 refused" in by_command.run(file, f"--decimal={decimal}", status=1).stdout
    by_http.post(column(cells), f"decimal={decimal}")
    assert by_command.documents() == by_http.documents() == [{"id": "r0", "v": 1.125}, {"id": "r2", "v": 2.125}]


@pytest.mark.parametrize("kind, first, query", [(TABLE, DAY, ""), (STRICT, "", ""), (STRICT, DAY, "century=2000")])
def test_a_question_stops_an_import_that_needs_conversions(follower: Any, kind: str, first: str, query: str) -> None:
    sheet = Collection(follower, {"v": DATE}, kind, required=["v"])
    assert sheet.post(column([first, "3/1/2026"]), query)[0]["questions"]
    assert sheet.documents() == []


def test_a_zone_that_cannot_apply_is_refused(follower: Any) -> None:
    sheet, text = Collection(follower, {"v": TIME}), column(["2026-03-01 11:00"])
    for zone in ("Europe/Berln", "Europe", "Europe/../UTC", "localtime", "-24:00"):
        assert "is unknown" in sheet.post(text, f"timezone={zone}")[0]["detail"]
    assert "strict schema" in Collection(follower, {"v": TIME}, PLAIN).post(text, "timezone=UTC")[0]["detail"]


def test_concurrent_imports_get_their_own_zones(follower: Any) -> None:
    sheet, text = Collection(follower, {"v": TIME}), column(["2026-03-01 11:00"])
    hours = {"Europe/Berlin": "10", "Asia/Tokyo": "02", "America/New_York": "16"}
    zones = list(hours) * 10
    with ThreadPoolExecutor(10) as pool:
        answers = pool.map(lambda zone: sheet.post(text, f"dry_run=true&timezone={zone}")[1], zones)
    assert [row["document"]["v"] for row in answers] == [f"2026-03-01T{hours[zone]}:00:00.000Z" for zone in zones]


def test_zones_agree_with_python(follower: Any) -> None:
    """The zone's file lists the changes of 1996, and has a rule for 2050. CORACLE_ALL_ZONES=1 tries every zone."""
    names = {"Europe/Dublin", "America/New_York", "Australia/Lord_Howe", "Asia/Kolkata"}
    if os.environ.get("CORACLE_ALL_ZONES"):
        names = zoneinfo.available_timezones() - {"localtime"}
    sheet = Collection(follower, {"v": TIME})
    times = [datetime(year, 1, 1, 2, 15) + timedelta(days=day) for year in (1996, 2050) for day in range(365)]
    for name in names:
        query = f"dry_run=true&rows={len(times)}&timezone={name.replace('+', '%2B')}"
        _, *rows = sheet.post(column([str(time) for time in times]), query)
        zone = zoneinfo.ZoneInfo(name)
        for time, row in zip(times, rows, strict=True):
            one, other = (time.replace(tzinfo=zone, fold=fold).astimezone(timezone.utc) for fold in (0, 1))
            assert row["document"]["v"] == (f"{one:%Y-%m-%dT%H:%M:%S}.000Z" if one == other else str(time)), name


def test_empty_cells(follower: Any, tmp_path: Path) -> None:
    fields = {"stock": {**INTEGER, "default": 5}, "limit": {**nullable(INTEGER), "default": 9}, "note": nullable(TEXT),
              "optional": nullable(TEXT), "created": {**TIME, "x-timestamp": "created"}}
    sheet, head = Collection(follower, fields, required=["note"]), "id,stock,limit,note,optional,created\n"
    sheet.post(head + 'a,,,,,\n"b","","","","",""\nc,1,2,x,"",2020-01-01T00:00Z\n')
    *empty, full = sheet.documents()
    assert full == {"id": "c", "stock": 1, "limit": 2, "note": "x", "optional": "",
                    "created": "2020-01-01T00:00:00.000Z"}
    assert all(one.pop("created") > full["created"] for one in empty)
    assert empty == [{"id": "a", "stock": 5, "limit": None, "note": None},
                     {"id": "b", "stock": 5, "limit": None, "note": "", "optional": ""}]
    file = tmp_path / "merge.csv"
    file.write_text(head + 'c,3,,"",,\n')
    sheet.run(file, "--existing=merge")
    assert sheet.post(file.read_text(), "existing=merge")[0]["status"] == 200
    assert sheet.documents()[2] == full | {"stock": 3}


@pytest.mark.parametrize("kind", [PLAIN, STRICT])
def test_a_file_that_needs_no_schema_is_read_as_without(follower: Any, kind: str) -> None:
    fields = {"a": {**nullable(TEXT), "default": "x"}, "b": {"type": ["string", "number"]}, "c": {}}
    text = 'id,a,b,c\n1,NULL,1,t\n2,"",2,[1]\n3,,3,\n4,01,4,\n5,\\\\n,5,\n6, x ,6,\n'
    sheet = Collection(follower, fields, kind)
    sheet.post(text)
    printed = process.run("/nowhere", "csv", "-", input=text, status=0).stdout
    assert sheet.documents() == [json.loads(line) for line in printed.splitlines()]


@pytest.mark.parametrize("text, value, note", [
    ('id,v\n"a",""\n', "", ""), ('"id","v"\n"a",""\n"b",\n', "", ""), ('"id","v"\n"a",""\n', None, "use --null=NULL"),
    ("id,v\na, x\n  \n", " x", "are kept"), ("id, v\na, x\n", "x", "are dropped"),
])
def test_text_is_kept_or_noted(follower: Any, tmp_path: Path, text: str, value: str | None, note: str) -> None:
    sheet, file = Collection(follower, {"v": nullable(TEXT)}, required=["v"]), tmp_path / "text.csv"
    file.write_text(text)
    told = sheet.run(file).stderr
    assert note in told if note else "text (" not in told
    assert sheet.documents()[0] == {"id": "a", "v": value}


@pytest.mark.parametrize("name, offered", [("note", "note"), ("a, b", "#2")])
def test_advice_names_the_column(follower: Any, name: str, offered: str) -> None:
    sheet = Collection(follower, {name: nullable(TEXT)})
    [question] = sheet.post(f"id;{name}\na;NULL\n", "separator=semicolon")[0]["questions"]
    assert [choice["value"] for choice in question["choices"]] == ["NULL", offered]


@pytest.mark.parametrize("row, value", [('"a","maybe",""', ""), ("a,maybe, x ", " x ")])
def test_refused_rows_keep_their_text(follower: Any, tmp_path: Path, row: str, value: str) -> None:
    sheet = Collection(follower, {"paid": BOOLEAN, "v": nullable(TEXT)})
    file, refused = tmp_path / "rows.csv", tmp_path / "rows.refused.csv"
    file.write_text(f"id,paid,v\n{row}\n")
    sheet.run(file, status=1)
    refused.write_text(refused.read_text().replace("maybe", "t"))
    sheet.run(refused)
    assert sheet.documents() == [{"id": "a", "paid": True, "v": value}]


@pytest.mark.parametrize("field, cell, reason", [
    (TIME, "2016-12-31T23:59:60Z", "leap second"), (TIME, "2026-02-30T10:00:00Z", "no such day"),
    (TIME, "2026-03-01T24:00Z", "00 to 23"), (TIME, "9999-12-31T23:59:59-01:00", "year in UTC"),
    (DATE, "2026-02-30", "no such day"), (DATE, "2026-13-01", "01 to 12"), (TIME, "soon", "Z or an offset"),
])
def test_an_impossible_time_is_explained(follower: Any, field: Json, cell: str, reason: str) -> None:
    sheet = Collection(follower, {"v": field})
    assert reason in sheet.post(column([cell]))[0]["detail"]
    assert reason in follower.request("POST", sheet.path, json.dumps({"v": cell})).json()["detail"]
    assert reason in follower.get(f"{sheet.path}?v:lt={cell}").json()["detail"]


def test_an_impossible_day_is_explained_in_any_spelling(follower: Any) -> None:
    results = Collection(follower, {"v": TIME}).post(column(["30.02.2026 10:00", "Apr 31, 2026"]), "timezone=UTC")
    assert ["no such day" in result["detail"] for result in results] == [True, True]


def test_a_plain_schema_gives_types_but_no_times(follower: Any) -> None:
    row = {"properties": {"zip": {"enum": ["1"]}, "note": nullable(TEXT)}, "required": ["note"]}
    keywords = {"$defs": {"row": row}, "allOf": [{"$ref": "#/$defs/row"}], "anyOf": [{"properties": {"n": TEXT}}, {}]}
    sheet = Collection(follower, {"at": TIME}, PLAIN, **keywords)
    sheet.post("id,zip,note,n,at\na,1,,2,2026-03-01 11:00\n")
    assert sheet.documents() == [{"id": "a", "zip": "1", "note": None, "n": 2, "at": "2026-03-01 11:00"}]


def test_cut_digits_are_counted_with_a_limited_token(follower: Any, tmp_path: Path) -> None:
    sheet, file = Collection(follower, {"v": TIME}, STRICT), tmp_path / "cut.csv"
    rights = json.dumps({"name": "importer", "may": "write", "collections": [sheet.name]})
    token = follower.request("POST", "/v1/tokens", rights).json()["token"]
    file.write_text(column(["2026-03-01 11:00:00.123999+00", "2026-03-01 11:00:00.123000+00"]))
    assert sheet.run(file, CORACLE_TOKEN=token).stdout.endswith("0 refused; 1 time cut to milliseconds\n")
    assert json.loads(sheet.run(file, "--output=json").stdout)["times_cut"] == 1
    assert sheet.post(file.read_text(), "summary=true&existing=replace")[-1]["summary"]["times_cut"] == 1
    assert [one["v"] for one in sheet.documents()] == ["2026-03-01T11:00:00.123Z"] * 2


def test_refused_rows_are_read_like_their_file(follower: Any, tmp_path: Path) -> None:
    sheet = Collection(follower, {"at": TIME, "paid": BOOLEAN, "note": nullable(TEXT), "path": TEXT}, required=["note"])
    file, refused = tmp_path / "rows.csv", tmp_path / "rows.refused.csv"
    file.write_text('id,at,paid,note,path\na,3/13/2026 1:00,NULL,"\\"",x\nb,3/1/2026 1:00,maybe,NULL,a\\\\b\n')
    told = sheet.run(file, "--timezone=+01:00", status=1).stderr
    refused.write_text(refused.read_text().replace("maybe", "t"))
    process.run(tmp_path, *shlex.split(told.splitlines()[-1])[1:], status=0)
    assert sheet.documents()[1] == {"id": "b", "at": "2026-03-01T00:00:00.000Z", "paid": True, "note": None,
                                    "path": "a\\b"}


@pytest.mark.parametrize("name, options", [("all.ndjson", []), ("all.csv", ["--exported"])])
def test_an_export_imports_to_the_same_documents(follower: Any, tmp_path: Path, name: str, options: list[str]) -> None:
    address = {"type": "object", "properties": {"city": nullable(TEXT), "since": array(TIME)}}
    fields = ORDER | {"address": {**nullable(address), "default": {}}, "updated": {**TIME, "x-timestamp": "updated"}}
    source, copy = (Collection(follower, fields, required=list(fields)) for _ in range(2))
    extras: list[Json] = [{"address": None, "zip": "01067", "note": ""}, {"name": '=a\\\\"\nb', "units": 2**60},
                          {"address": {"city": None, "since": [ORDERS[0]["at"]]}, "note": "NULL"}]
    for order, extra in zip(ORDERS, extras):
        assert follower.request("POST", source.path, json.dumps(order | extra)).status == 201
    process.run(tmp_path, "export", source.name, "--file", tmp_path / name, "--node", follower.address, status=0)
    copy.run(tmp_path / name, *options)
    assert copy.documents() == source.documents()


def test_the_word_of_r_does_not_stay_in_silence() -> None:
    def convert(*options: str) -> Any:
        return process.run("/nowhere", "csv", "-", *options, input="id,kg,sex\na,1,male\nb,NA,NA\n")

    assert re.findall(r"--\w+=NA", convert().stderr) == ["--null=NA", "--missing=NA"]
    assert convert("--null=NA").stdout.endswith('{"id":"b"}\n')
    assert "“sex” text (NA stays text; if it means no value, use --null=NA)" in convert("--missing=NA").stderr


def test_completed_documents_are_recognised(trio: Any, tmp_path: Path) -> None:
    """An import through a killed leader refuses nothing, and a second one only the row that differs."""
    count = int(os.environ.get("CORACLE_IMPORT_ROWS", "20000"))
    leader = trio.wait_leader()
    fields = {"v": INTEGER, "paid": {**BOOLEAN, "default": False}, "updated": {**TIME, "x-timestamp": "updated"}}
    sheet, file = Collection(leader, fields), tmp_path / "many.csv"
    file.write_text(column(["1"] * count))
    command = process.begin(tmp_path, "import", file, "--collection", sheet.name, "--node", leader.address)
    wait_until("the first rows are stored", sheet.documents)
    leader.kill()
    output, error = command.communicate(timeout=DEADLINE_S)
    assert output == f"{count:,} created, 0 replaced, 0 unchanged, 0 refused\n", error
    sheet.node = trio.wait_leader()
    file.write_text(column(["1", "2"]))
    assert sheet.run(file, status=1).stdout == "0 created, 0 replaced, 1 unchanged, 1 refused\n"


def test_an_import_into_a_full_node_ends_with_its_counts(make_cluster: Maker, tmp_path: Path) -> None:
    node = make_cluster(1, ["--max-data-bytes", "100K"]).start().wait_leader()
    file, address = tmp_path / "feed.csv", ["--node", node.address]
    file.write_text("sku,t\n" + "".join(f"S{i},{'x' * 60}\n" for i in range(2000)))
    process.run(tmp_path, "index", "add", "feed", "sku", "--unique", *address, status=0)
    done = process.run(tmp_path, "import", file, "--by=sku", "--existing=merge", *address,
                       stderr=subprocess.STDOUT, status=1)
    counts, advice, _ = done.stdout.splitlines()[-3:]
    stored = int(process.run(tmp_path, "count", "feed", *address, status=0).stdout)
    assert 0 < stored < 2000 and counts.startswith(f"{stored:,} created, ") and "not complete" in advice
